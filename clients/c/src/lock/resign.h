/* resign.h - passing a leadership to a chosen candidate, one request at a time.
 *
 * The first request finds the candidate's owner name, and the second releases the lock to
 * it. The blocking function and the completion queue both alternate between creating a call
 * and reporting its result, until is_done. */
#ifndef RUKUN_RESIGN_H
#define RUKUN_RESIGN_H

#include "lock/locks.h"

struct rk_resign {
    struct rukun_lock *lock; /* borrowed */
    char *successor;         /* owned; the candidate's owner name, once it is known */
    bool is_releasing;       /* the second call exists, and the handle is released */
    bool is_done;
    char value[]; /* of the candidate */
};

enum rk_status rk_resign_new(struct rk_resign **out, struct rukun_lock *lock,
                             const char *value, rukun_error *err);
void rk_resign_free(struct rk_resign *resign); /* NULL is allowed */
/* Creates the next call without submitting it. */
enum rk_status rk_resign_call(struct rk_call **out, struct rk_resign *resign,
                              rukun_error *err);
/* Applies the result of that call, and sets is_done unless another call must follow. An
 * error with the outcome not_done leaves the lock held, and any other makes it lost. reply
 * is read only for RK_OK. err must not be NULL. */
enum rk_status rk_resign_finish(struct rk_resign *resign, enum rk_status status,
                                const struct rk_reply *reply, rukun_error *err);
/* Ends it without a result. The lock is lost if its release may have been sent. */
void rk_resign_abandon(struct rk_resign *resign);
#endif
