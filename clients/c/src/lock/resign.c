/* resign.c - passes a leadership to a chosen candidate. */
#include "lock/resign.h"

#include <string.h>

#include "base/alloc.h"
#include "util/unwind.h"

enum rk_status rk_resign_new(struct rk_resign **out, struct rukun_lock *lock,
                             const char *value, rukun_error *err)
{
    *out = NULL;
    enum rk_status status = (enum rk_status)rukun_lock_check(lock, err);
    if (status != RK_OK) return status;
    size_t size = strlen(value) + 1;
    struct rk_resign *resign = rk_calloc(1, sizeof(*resign) + size);
    if (resign == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    resign->lock = lock;
    memcpy(resign->value, value, size);
    *out = resign;
    return RK_OK;
}

void rk_resign_free(struct rk_resign *resign)
{
    if (resign != NULL) rk_free(resign->successor);
    rk_free(resign);
}

enum rk_status rk_resign_call(struct rk_call **out, struct rk_resign *resign,
                              rukun_error *err)
{
    struct rukun_lock *lock = resign->lock;
    if (resign->successor == NULL)
        return rk_election_info_call(out, lock->client, lock->resource, err);
    enum rk_status status =
        rk_transfer_call(out, lock, rk_slice_of_string(resign->successor), err);
    resign->is_releasing = status == RK_OK;
    return status;
}

static enum rk_status find_successor(struct rk_resign *resign, const struct rk_reply *info,
                                     rukun_error *err)
{
    for (uint32_t i = 0; i < info->waiter_count; i++) {
        struct rk_slice owner = info->waiters[i].owner;
        if (owner.size == 0 ||
            !rk_slice_is_equal(rk_election_value(owner), rk_slice_of_string(resign->value)))
            continue;
        resign->successor = rk_calloc(1, owner.size + 1);
        if (resign->successor == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
        memcpy(resign->successor, owner.data, owner.size);
        return RK_OK;
    }
    return rk_error_set(err, RK_ENOENT, "no candidate has the value %.128s", resign->value);
}

enum rk_status rk_resign_finish(struct rk_resign *resign, enum rk_status status,
                                const struct rk_reply *reply, rukun_error *err)
{
    if (resign->is_releasing)
        rk_transfer_end(resign->lock, status,
                        status != RK_OK && err->outcome == RUKUN_OUTCOME_UNKNOWN);
    else if (status == RK_OK)
        status = find_successor(resign, reply, err);
    resign->is_done = resign->is_releasing || status != RK_OK;
    resign->is_releasing = false;
    return status;
}

void rk_resign_abandon(struct rk_resign *resign)
{
    if (resign->is_releasing) rk_transfer_end(resign->lock, RK_ECANCELLED, true);
    resign->is_releasing = false;
    resign->is_done = true;
}

static enum rk_status run_step(struct rk_resign *resign, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_resign_call(&call, resign, err);
    if (status != RK_OK) return status;
    struct rk_arena arena;
    struct rk_reply reply;
    rk_arena_init(&arena);
    status = rk_call_wait(call, &arena, &reply, err);
    if (status != RK_OK) call = NULL;
    status = rk_resign_finish(resign, status, &reply, err);
    rk_call_free(call);
    rk_arena_fini(&arena);
    return status;
}

rukun_status rukun_election_resign(rukun_lock *leadership, const char *to, rukun_error *err)
{
    if (to == NULL || leadership == NULL) return rukun_lock_release(leadership, err);
    struct rk_resign *resign = NULL;
    enum rk_status status = rk_resign_new(&resign, leadership, to, err);
    if (resign == NULL) return (rukun_status)status;
    rukun_error own;
    rukun_error_init(&own);
    int state = rk_cancel_disable(); /* as in rukun_lock_release */
    while (status == RK_OK && !resign->is_done)
        status = run_step(resign, &own);
    rk_cancel_restore(state);
    if (status != RK_OK) rk_error_copy(err, &own);
    rk_resign_free(resign);
    return (rukun_status)status;
}
