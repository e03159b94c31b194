/* extend.c - what a holder asks for while it holds its lock. */
#include "lock/extend.h"

#include "base/alloc.h"
#include "lock/reissue.h"

static void note_not_held(struct rukun_lock *lock)
{
    struct rukun_client *client = lock->client;
    pthread_mutex_lock(&client->lock);
    rk_holds_answer(&client->locks->holds, rk_slice_of_string(lock->resource), lock->fence,
                    0, false);
    pthread_mutex_unlock(&client->lock);
}

enum rk_status rk_extend_begin(struct rk_extend *out, struct rukun_lock *lock,
                               uint64_t lease_ms, rukun_error *err)
{
    *out = (struct rk_extend){.lock = lock, .lease_ms = lease_ms};
    return (enum rk_status)rukun_lock_check(lock, err);
}

enum rk_status rk_extend_begin_upgrade(struct rk_extend *out, struct rukun_lock *lock,
                                       uint64_t wait_ms, rukun_error *err)
{
    *out = (struct rk_extend){
        .lock = lock, .wait_ms = wait_ms, .started_ms = rk_now_ms(), .is_upgrading = true};
    enum rk_status status = (enum rk_status)rukun_lock_check(lock, err);
    if (status != RK_OK || lock->items == NULL) return status;
    return rk_error_set(err, RK_EUNSUPPORTED,
                        "cannot upgrade a lock on multiple resources");
}

/* One request waits at most RK_DEADLINE_MAX_MS, so a longer wait takes several. */
static uint64_t next_wait_ms(struct rk_extend *extend)
{
    uint64_t waited_ms = rk_now_ms() - extend->started_ms, left_ms = extend->wait_ms;
    if (left_ms != RUKUN_WAIT_FOREVER)
        left_ms = left_ms > waited_ms ? left_ms - waited_ms : 0;
    extend->is_partial = left_ms > RK_DEADLINE_MAX_MS;
    return extend->is_partial ? RK_DEADLINE_MAX_MS : left_ms;
}

enum rk_status rk_extend_call(struct rk_call **out, struct rk_extend *extend,
                              rukun_error *err)
{
    struct rukun_lock *lock = extend->lock;
    struct rk_request request =
        rk_lock_release_request(lock->resource, lock->owner, lock->session, lock->fence);
    struct rk_resource_in item = {request.resource, RK_MODE_EXCLUSIVE};
    request.op = extend->is_upgrading ? RK_OP_LOCK_ACQUIRE : RK_OP_LOCK_RENEW;
    if (lock->session[0] == '\0' || extend->lease_ms != 0) {
        request.lease_ms = extend->lease_ms != 0 ? extend->lease_ms : lock->lease_ms;
        RK_SET(&request, LEASE_MS);
    }
    if (extend->is_upgrading) {
        request.resources = &item;
        request.resource_count = 1;
        request.wait_ms = next_wait_ms(extend);
        if (request.wait_ms != 0) RK_SET(&request, WAIT_MS);
    }
    enum rk_status status =
        rk_lease_call_new(out, lock->client, &request, request.wait_ms, 0, err);
    if (status != RK_OK && extend->is_upgraded) rk_error_set_unknown(err);
    if (status != RK_OK || !extend->is_upgrading) return status;
    if (rk_reissue_expect(*out, lock, request.fence) == RK_OK) return RK_OK;
    rk_call_free(*out);
    *out = NULL;
    return rk_error_set(err, RK_ENOMEM, "out of memory");
}

enum rk_status rk_extend_finish(struct rk_extend *extend, enum rk_status status,
                                const struct rk_call *call, const struct rk_reply *reply,
                                rukun_error *err)
{
    struct rukun_lock *lock = extend->lock;
    extend->is_done = true;
    if (status == RK_ENOTOWNER) note_not_held(lock);
    if (!extend->is_upgrading) {
        if (status == RK_OK)
            rk_lease_confirmed(lock, call, reply->lease_ms);
        else if (extend->is_upgraded)
            rk_error_set_unknown(err); /* the upgrade itself was done */
    } else if (status == RK_OK) {
        extend->is_upgrading = false;
        extend->is_upgraded = true;
        /* A lease restarted with the grant, at an unknown time. A renewal gives it a known
         * start. */
        extend->is_done = lock->session[0] != '\0';
    } else {
        if (err->outcome == RUKUN_OUTCOME_UNKNOWN) rk_lease_doubt(lock);
        extend->is_done = status != RK_ETIMEOUT || !extend->is_partial;
    }
    if (status != RK_OK || !extend->is_upgraded || !extend->is_done) return status;
    status = (enum rk_status)rukun_lock_check(lock, err); /* lost during the wait? */
    if (status != RK_OK) rk_error_set_unknown(err);
    return status;
}

static enum rk_status run(struct rk_extend *extend, rukun_error *err)
{
    enum rk_status status = RK_OK;
    rukun_error own;
    while (!extend->is_done) {
        struct rk_call *call = NULL;
        rukun_error_init(&own);
        status = rk_extend_call(&call, extend, &own);
        if (status != RK_OK) break;
        struct rk_arena arena;
        struct rk_reply reply;
        rk_arena_init(&arena);
        int state = rk_cancel_disable(); /* the handle must learn the outcome */
        status = rk_call_wait(call, &arena, &reply, &own);
        rk_cancel_restore(state);
        bool has_response = status == RK_OK;
        status = rk_extend_finish(extend, status, call, &reply, &own);
        if (has_response) rk_call_free(call);
        rk_arena_fini(&arena);
    }
    if (status != RK_OK) rk_error_copy(err, &own);
    return status;
}

rukun_status rukun_lock_extend(rukun_lock *lock, uint64_t lease_ms, rukun_error *err)
{
    struct rk_extend extend;
    enum rk_status status = rk_extend_begin(&extend, lock, lease_ms, err);
    return (rukun_status)(status == RK_OK ? run(&extend, err) : status);
}

rukun_status rukun_lock_upgrade(rukun_lock *lock, uint64_t wait_ms, rukun_error *err)
{
    struct rk_extend extend;
    enum rk_status status = rk_extend_begin_upgrade(&extend, lock, wait_ms, err);
    return (rukun_status)(status == RK_OK ? run(&extend, err) : status);
}
