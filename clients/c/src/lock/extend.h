/* extend.h - extending and upgrading a held lock, one request at a time.
 *
 * The blocking functions and the completion queue share these steps: begin, then
 * alternate between creating a call and reporting its result until is_done. */
#ifndef RUKUN_EXTEND_H
#define RUKUN_EXTEND_H

#include "lock/locks.h"

struct rk_extend {
    struct rukun_lock *lock; /* borrowed */
    uint64_t lease_ms;       /* of the renewal; 0 keeps the current lease */
    uint64_t wait_ms;        /* of the whole upgrade */
    uint64_t started_ms;
    bool is_upgrading; /* the next request is the upgrade, not the renewal */
    bool is_partial;   /* the current request covers only a part of wait_ms */
    bool is_upgraded;
    bool is_done;
};

enum rk_status rk_extend_begin(struct rk_extend *out, struct rukun_lock *lock,
                               uint64_t lease_ms, rukun_error *err);
enum rk_status rk_extend_begin_upgrade(struct rk_extend *out, struct rukun_lock *lock,
                                       uint64_t wait_ms, rukun_error *err);
/* Creates the next call without submitting it. */
enum rk_status rk_extend_call(struct rk_call **out, struct rk_extend *extend,
                              rukun_error *err);
/* Applies the result of that call to the lock, and sets is_done unless another call must
 * follow. call and reply are read only for RK_OK. err must not be NULL. Returns status, or
 * RK_ELOST if the lock was lost before its upgrade completed. */
enum rk_status rk_extend_finish(struct rk_extend *extend, enum rk_status status,
                                const struct rk_call *call, const struct rk_reply *reply,
                                rukun_error *err);
#endif
