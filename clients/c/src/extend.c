/* extend.c - what a holder asks for while it holds its lock. */
#include "locks.h"

#include "base/alloc.h"

static void note_not_held(struct rukun_lock *lock)
{
    struct rukun_client *client = lock->client;
    pthread_mutex_lock(&client->lock);
    rk_holds_answer(&client->holds, rk_slice_of_string(lock->resource), lock->fence, 0,
                    false);
    pthread_mutex_unlock(&client->lock);
}

/* Like rk_call_run. */
static enum rk_status run(struct rk_call **out, struct rukun_lock *lock,
                          struct rk_request *request, struct rk_arena *arena,
                          struct rk_reply *reply, rukun_error *err)
{
    enum rk_status status =
        rk_lease_call_new(out, lock->client, request, request->wait_ms, 0, err);
    if (status == RK_OK) status = rk_call_wait(*out, arena, reply, err);
    if (status != RK_OK) *out = NULL;
    if (status == RK_ENOTOWNER) note_not_held(lock);
    return status;
}

static enum rk_status renew(struct rukun_lock *lock, uint64_t lease_ms, rukun_error *err)
{
    struct rk_request request =
        rk_lock_release_request(lock->resource, lock->owner, lock->session, lock->fence);
    request.op = RK_OP_LOCK_RENEW;
    if (lock->session[0] == '\0' || lease_ms != 0) {
        request.lease_ms = lease_ms != 0 ? lease_ms : lock->lease_ms;
        RK_SET(&request, LEASE_MS);
    }
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    struct rk_call *call = NULL;
    enum rk_status status = run(&call, lock, &request, &arena, &reply, err);
    if (status == RK_OK) rk_lease_confirmed(lock, call, reply.lease_ms);
    rk_call_free(call);
    rk_arena_fini(&arena);
    return status;
}

rukun_status rukun_lock_extend(rukun_lock *lock, uint64_t lease_ms, rukun_error *err)
{
    enum rk_status status = (enum rk_status)rukun_lock_check(lock, err);
    return (rukun_status)(status == RK_OK ? renew(lock, lease_ms, err) : status);
}

/* --- from shared to exclusive */

static enum rk_status upgrade_once(struct rukun_lock *lock, uint64_t wait_ms,
                                   rukun_error *err)
{
    struct rk_request request =
        rk_lock_release_request(lock->resource, lock->owner, lock->session, lock->fence);
    struct rk_resource_in item = {request.resource, RK_MODE_EXCLUSIVE};
    request.op = RK_OP_LOCK_ACQUIRE;
    request.resources = &item;
    request.resource_count = 1;
    if (lock->session[0] == '\0') {
        request.lease_ms = lock->lease_ms;
        RK_SET(&request, LEASE_MS);
    }
    if (wait_ms != 0) {
        request.wait_ms = wait_ms;
        RK_SET(&request, WAIT_MS);
    }
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    struct rk_call *call = NULL;
    rukun_error own;
    rukun_error_init(&own);
    enum rk_status status = run(&call, lock, &request, &arena, &reply, &own);
    if (status == RK_OK)
        rk_lock_renamed(lock, reply.fence);
    else
        rk_error_copy(err, &own);
    if (own.outcome == RUKUN_OUTCOME_UNKNOWN) atomic_store(&lock->is_unsure, true);
    rk_call_free(call);
    rk_arena_fini(&arena);
    return status;
}

rukun_status rukun_lock_upgrade(rukun_lock *lock, uint64_t wait_ms, rukun_error *err)
{
    enum rk_status status = (enum rk_status)rukun_lock_check(lock, err);
    if (status != RK_OK) return (rukun_status)status;
    if (lock->items != NULL)
        return (rukun_status)rk_error_set(err, RK_EUNSUPPORTED,
                                          "cannot upgrade a lock on multiple resources");
    uint64_t started_ms = rk_now_ms();
    for (;;) {
        uint64_t waited_ms = rk_now_ms() - started_ms, left_ms = wait_ms;
        if (wait_ms != RUKUN_WAIT_FOREVER)
            left_ms = wait_ms > waited_ms ? wait_ms - waited_ms : 0;
        bool is_partial = left_ms > RK_DEADLINE_MAX_MS;
        status = upgrade_once(lock, is_partial ? RK_DEADLINE_MAX_MS : left_ms, err);
        if (status != RK_ETIMEOUT || !is_partial) break;
    }
    /* A lease of its own began anew with the grant, of which only the answer is known. */
    if (status != RK_OK || lock->session[0] != '\0') return (rukun_status)status;
    status = renew(lock, 0, err);
    if (status != RK_OK) rk_error_set_unknown(err); /* the upgrade itself was done */
    return (rukun_status)status;
}
