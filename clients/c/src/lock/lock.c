/* lock.c - locks: handles with an owner of their own, known to be held by this clock. */
#include "lock/locks.h"
#include "lock/loss_waits.h"
#include "lock/reissue.h"
#include "shared/options.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "util/unwind.h"

struct rk_request rk_lock_release_request(const char *resource, const char *owner,
                                          const char *session, uint64_t fence)
{
    struct rk_request request;
    memset(&request, 0, sizeof(request));
    request.op = RK_OP_LOCK_RELEASE;
    request.resource = rk_slice_of_string(resource);
    RK_SET(&request, RESOURCE);
    request.owner = rk_slice_of_string(owner);
    RK_SET(&request, OWNER);
    if (session[0] != '\0') {
        request.session = rk_slice_of_string(session);
        RK_SET(&request, SESSION);
    }
    if (fence != 0) {
        request.fence = fence;
        RK_SET(&request, FENCE);
    }
    request.forward = true;
    return request;
}

void rk_lock_released(struct rk_call *call, void *context)
{
    (void)context;
    if (!rk_call_resume(call)) rk_call_free(call);
}

/* What a thread holds re-entrantly it may take again under any handle, so its owner is the
 * thread. Threads are numbered: the system's numbers come back. */
static uint64_t thread_number(void)
{
    static _Atomic uint64_t count;
    static _Thread_local uint64_t number;
    if (number == 0) number = atomic_fetch_add(&count, 1) + 1;
    return number;
}

static enum rk_status opts_check(const rukun_lock_opts *opts, rukun_error *err)
{
    if (opts->mode != RUKUN_EXCLUSIVE && opts->mode != RUKUN_SHARED)
        return rk_error_set(err, RK_ERANGE,
                            "mode: must be RUKUN_EXCLUSIVE or RUKUN_SHARED, got %d",
                            (int)opts->mode);
    if (opts->owner != NULL && strlen(opts->owner) >= RK_OWNER_SIZE)
        return rk_error_set(err, RK_ERANGE, "owner: longer than %d bytes", RK_NAME_MAX);
    return RK_OK;
}

/* By default each handle is an owner of its own, which holds one lock. In its name stands
 * the thread that waits for it: so nodes find out when threads wait for each other. */
static void owner_print(struct rukun_lock *lock, const rukun_lock_opts *opts,
                        bool is_blocking)
{
    struct rukun_client *client = lock->client;
    char thread[32] = "";
    if (opts->holder != 0) /* the leading zero keeps it apart from thread numbers */
        (void)snprintf(thread, sizeof(thread), "t0%llu", (unsigned long long)opts->holder);
    else if (opts->reentrant || is_blocking)
        (void)snprintf(thread, sizeof(thread), "t%llu",
                       (unsigned long long)thread_number());
    pthread_mutex_lock(&client->lock);
    uint64_t number = ++client->locks->owner_count;
    pthread_mutex_unlock(&client->lock);
    int size = snprintf(lock->owner, sizeof(lock->owner), "%s/%s.%s", client->name,
                        client->id, thread);
    if (opts->reentrant || size < 0 || (size_t)size >= sizeof(lock->owner)) return;
    (void)snprintf(lock->owner + size, sizeof(lock->owner) - (size_t)size, "%s%llu",
                   thread[0] != '\0' ? "-" : "", (unsigned long long)number);
}

static struct rukun_lock *lock_alloc(struct rukun_client *client, const char *resource,
                                     const rukun_lock_opts *opts, bool is_blocking)
{
    struct rukun_lock *lock = rk_calloc(1, sizeof(*lock));
    if (lock == NULL) return NULL;
    lock->resource = rk_strdup(resource);
    if (lock->resource == NULL) {
        rk_free(lock);
        return NULL;
    }
    lock->client = client;
    rk_client_retain(client);
    rk_list_init(&lock->loss_waits);
    lock->on_lost = opts->on_lost;
    lock->lost_context = opts->context;
    atomic_init(&lock->is_released, true); /* nothing to give back yet */
    if (opts->owner != NULL)
        (void)snprintf(lock->owner, sizeof(lock->owner), "%s", opts->owner);
    else
        owner_print(lock, opts, is_blocking);
    return lock;
}

/* From here on what is said of it counts. */
void rk_lock_hold(struct rukun_lock *lock, const rukun_lock_opts *opts, uint64_t end_ms,
                  uint64_t end_max_ms)
{
    struct rukun_client *client = lock->client;
    uint64_t now = rk_now_ms();
    lock->hold.resource = lock->resource;
    lock->hold.owner = lock->owner;
    lock->hold.session = lock->session;
    lock->hold.is_told = lock->session[0] != '\0' || opts->owner == NULL;
    pthread_mutex_lock(&client->lock);
    lock->hold.fence = lock->fence;
    if (opts->max_hold_ms != 0 && end_ms < lock->hold.end_ms) lock->hold.end_ms = end_ms;
    if (opts->max_hold_ms != 0 && end_max_ms < lock->hold.end_max_ms)
        lock->hold.end_max_ms = end_max_ms;
    if (!atomic_load(&lock->hold.is_lost))
        rk_holds_add(&client->locks->holds, &lock->hold, now + client->session_ttl_ms / 3);
    pthread_mutex_unlock(&client->lock);
}

static void hold_end(struct rukun_lock *lock)
{
    rk_lost_forget(lock);
    pthread_mutex_lock(&lock->client->lock);
    rk_holds_remove(&lock->hold);
    rk_lease_forget(lock);
    lock->has_ended = true;
    bool is_awaited = !rk_list_is_empty(&lock->loss_waits);
    pthread_mutex_unlock(&lock->client->lock);
    if (is_awaited) rk_loss_waits_release(lock);
}

void rk_lock_destroy(struct rukun_lock *lock)
{
    struct rukun_client *client = lock->client;
    hold_end(lock);
    rk_free(lock->resource);
    rk_free(lock->items);
    rk_free(lock->links);
    rk_free(lock);
    rk_client_release(client);
}

void rk_lock_ask(struct rk_request *request, const struct rukun_lock *lock,
                 const rukun_lock_opts *opts, struct rk_resource_in *item)
{
    memset(request, 0, sizeof(*request));
    request->op = RK_OP_LOCK_ACQUIRE;
    request->forward = true;
    request->owner = rk_slice_of_string(lock->owner);
    RK_SET(request, OWNER);
    if (lock->items != NULL) {
        request->resources = lock->items;
        request->resource_count = lock->item_count;
        request->is_bulk = true;
        RK_SET(request, RESOURCES);
    } else {
        request->resource = rk_slice_of_string(lock->resource);
        RK_SET(request, RESOURCE);
        *item = (struct rk_resource_in){request->resource, (uint8_t)opts->mode};
        request->resources = item;
        request->resource_count = 1;
        request->mode = (uint8_t)opts->mode;
        RK_SET(request, MODE);
    }
    if (lock->session[0] != '\0') {
        request->session = rk_slice_of_string(lock->session);
        RK_SET(request, SESSION);
    } else if (opts->lease_ms != 0) {
        request->lease_ms = opts->lease_ms;
        RK_SET(request, LEASE_MS);
    }
    if (opts->wait_ms != 0) {
        request->wait_ms =
            opts->wait_ms < RK_DEADLINE_MAX_MS ? opts->wait_ms : RK_DEADLINE_MAX_MS;
        RK_SET(request, WAIT_MS);
    }
#define TAKE(member, NAME)                                                                 \
    if (opts->member != 0) {                                                               \
        request->member = opts->member;                                                    \
        RK_SET(request, NAME);                                                             \
    }
    TAKE(priority, PRIORITY)
    TAKE(min_hold_ms, MIN_HOLD_MS)
    TAKE(max_hold_ms, MAX_HOLD_MS)
    TAKE(lock_delay_ms, LOCK_DELAY_MS)
    TAKE(limit, LIMIT)
    TAKE(reentrant, REENTRANT)
#undef TAKE
}

static enum rk_status lock_new(struct rukun_lock **out, struct rukun_client *client,
                               const char *resource, const rukun_lock_opts *opts,
                               bool is_blocking, rukun_error *err)
{
    *out = NULL;
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return status;
    if (resource == NULL) return rk_error_set(err, RK_EINVAL, "resource is NULL");
    status = opts_check(opts, err);
    if (status != RK_OK) return status;
    *out = lock_alloc(client, resource, opts, is_blocking);
    return *out != NULL ? RK_OK : rk_error_set(err, RK_ENOMEM, "out of memory");
}

/* The names of all of them, and behind these the texts. */
static enum rk_status items_take(struct rukun_lock *lock, const rukun_resource *resources,
                                 size_t count, rukun_error *err)
{
    size_t size = count * sizeof(lock->items[0]);
    for (size_t i = 0; i < count; i++) {
        if (resources[i].name == NULL)
            return rk_error_set(err, RK_EINVAL, "resources[%zu]: name is NULL", i);
        size += strlen(resources[i].name);
    }
    lock->items = rk_calloc(1, size);
    if (lock->items == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    lock->item_count = (uint32_t)count;
    uint8_t *at = (uint8_t *)&lock->items[count];
    for (size_t i = 0; i < count; i++) {
        size_t name_size = strlen(resources[i].name);
        memcpy(at, resources[i].name, name_size);
        lock->items[i].resource = rk_slice_of(at, name_size);
        lock->items[i].mode = (uint8_t)resources[i].mode;
        at += name_size;
    }
    return RK_OK;
}

enum rk_status rk_lock_prepare(struct rukun_lock **out, struct rukun_client *client,
                               const struct rk_wanted *wanted, rukun_lock_opts *own,
                               rukun_error *err)
{
    *out = NULL;
    size_t count = wanted->count;
    bool is_several = wanted->resource == NULL && wanted->resources != NULL;
    if (is_several && (count == 0 || count > RK_BATCH_MAX))
        return rk_error_set(err, RK_ERANGE, "resources: %zu is out of range (1 to %d)",
                            count, RK_BATCH_MAX);
    rukun_lock_opts_init(own);
    enum rk_status status = RK_OPTIONS_TAKE(own, wanted->opts, "opts", err);
    struct rukun_lock *lock = NULL;
    const char *resource = is_several ? wanted->resources[0].name : wanted->resource;
    if (status == RK_OK)
        status = lock_new(&lock, client, resource, own, wanted->is_blocking, err);
    if (status != RK_OK) return status;
    if (is_several && own->mode != RUKUN_EXCLUSIVE)
        status =
            rk_error_set(err, RK_EINVAL,
                         "mode: set it on each resource when acquiring multiple resources");
    else if (is_several)
        status = items_take(lock, wanted->resources, count, err);
    if (status == RK_OK && rk_lease_prepare(lock) != RK_OK)
        status = rk_error_set(err, RK_ENOMEM, "out of memory");
    if (status == RK_OK)
        *out = lock;
    else
        rk_lock_destroy(lock);
    return status;
}

static rukun_status acquire(rukun_lock **out, rukun_client *client,
                            const struct rk_wanted *wanted, rukun_error *err)
{
    if (out == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "out is NULL");
    rukun_lock_opts own;
    rukun_lock *lock = *out = NULL; /* a cancelled thread leaves *out so */
    enum rk_status status = rk_lock_prepare(&lock, client, wanted, &own, err);
    if (status == RK_OK) status = rk_lock_acquire(lock, &own, err);
    if (status == RK_OK)
        *out = lock;
    else if (lock != NULL)
        rk_lock_destroy(lock);
    return (rukun_status)status;
}

rukun_status rukun_lock_acquire(rukun_lock **out, rukun_client *client,
                                const char *resource, const rukun_lock_opts *opts,
                                rukun_error *err)
{
    return acquire(out, client, &(struct rk_wanted){resource, NULL, 0, opts, true}, err);
}

rukun_status rukun_lock_acquire_many(rukun_lock **out, rukun_client *client,
                                     const rukun_resource *resources, size_t count,
                                     const rukun_lock_opts *opts, rukun_error *err)
{
    return acquire(out, client, &(struct rk_wanted){NULL, resources, count, opts, true},
                   err);
}

uint64_t rukun_lock_fence(const rukun_lock *lock)
{
    return lock != NULL ? lock->fence : 0;
}

const char *rukun_lock_resource(const rukun_lock *lock)
{
    return lock != NULL ? lock->resource : "";
}

const char *rukun_lock_owner(const rukun_lock *lock)
{
    return lock != NULL ? lock->owner : "";
}

static uint64_t lease_left_ms(const struct rukun_lock *lock, uint64_t now)
{
    if (lock->session[0] != '\0')
        return rk_session_left_ms(lock->client, lock->session_number);
    return lock->safe_until_ms > now ? lock->safe_until_ms - now : 0;
}

uint64_t rukun_lock_left_ms(const rukun_lock *lock)
{
    if (lock == NULL || atomic_load(&lock->is_released) ||
        atomic_load(&lock->hold.is_lost) || rk_client_check(lock->client, NULL) != RK_OK)
        return 0;
    uint64_t now = rk_now_ms();
    uint64_t end_ms = lock->hold.end_ms;
    uint64_t most = end_ms > now ? end_ms - now : 0;
    uint64_t left = lease_left_ms(lock, now);
    return left < most ? left : most;
}

rukun_lock_state rukun_lock_state_now(const rukun_lock *lock)
{
    if (lock == NULL) return RUKUN_LOCK_RELEASED;
    if (atomic_load(&lock->is_released)) return RUKUN_LOCK_RELEASED;
    if (rukun_lock_left_ms(lock) == 0) return RUKUN_LOCK_LOST;
    uint64_t span =
        lock->session[0] != '\0' ? lock->client->session_ttl_ms : lock->lease_ms;
    return lease_left_ms(lock, rk_now_ms()) < span / 3 ? RUKUN_LOCK_JEOPARDY
                                                       : RUKUN_LOCK_SAFE;
}

rukun_status rukun_lock_check(const rukun_lock *lock, rukun_error *err)
{
    if (lock == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "lock is NULL");
    enum rk_status status = rk_client_check(lock->client, err);
    if (status != RK_OK) return (rukun_status)status;
    if (rukun_lock_left_ms(lock) > 0) return RUKUN_OK;
    const char *how = "lost: its lease expired";
    if (atomic_load(&lock->hold.is_lost)) how = "lost: the cluster revoked it";
    if (rk_now_ms() >= lock->hold.end_ms) how = "lost: max_hold elapsed";
    if (rk_client_is_closing(lock->client)) how = "lost: its client is closed";
    if (atomic_load(&lock->is_released)) how = "released";
    return (rukun_status)rk_error_set(err, RK_ELOST, "lock %.128s with fence %llu is %s",
                                      lock->resource, (unsigned long long)lock->fence, how);
}

static struct rk_request give_back(const struct rukun_lock *lock)
{
    return rk_lock_release_request(lock->resource, lock->owner, lock->session,
                                   atomic_load(&lock->is_unsure) ? 0 : lock->fence);
}

static enum rk_status release_call_new(struct rk_call **out, const struct rukun_lock *lock,
                                       struct rk_request *request, rukun_error *err)
{
    enum rk_status status = rk_lease_call_new(out, lock->client, request, 0,
                                              lock->is_counted ? RK_LEASE_COUNTED : 0, err);
    if (status == RK_OK && lock->is_counted) rk_reissue_follow(*out, lock, request->fence);
    return status;
}

/* Returns RK_OK to the first caller only. */
static enum rk_status mark_released(struct rukun_lock *lock, rukun_error *err)
{
    if (!atomic_exchange(&lock->is_released, true)) return RK_OK;
    return rk_error_set(err, RK_ENOTOWNER, "lock %.128s is already released",
                        lock->resource);
}

enum rk_status rk_transfer_call(struct rk_call **out, struct rukun_lock *lock,
                                struct rk_slice to, rukun_error *err)
{
    /* The successor may hold the lock as soon as the request is sent. */
    enum rk_status status = mark_released(lock, err);
    if (status != RK_OK) return status;
    struct rk_request request = give_back(lock);
    request.to = to;
    RK_SET(&request, TO);
    status = release_call_new(out, lock, &request, err);
    if (status != RK_OK) rk_transfer_end(lock, status, false);
    return status;
}

void rk_transfer_end(struct rukun_lock *lock, enum rk_status status, bool is_unknown)
{
    struct rukun_client *client = lock->client;
    if (status == RK_OK) {
        hold_end(lock);
        return;
    }
    /* If the request never arrived, the session would keep a lock that nobody uses. */
    struct rk_request request = give_back(lock);
    struct rk_call *call = NULL;
    if (is_unknown && release_call_new(&call, lock, &request, NULL) == RK_OK)
        rk_call_start_persistent(call, rk_lock_released, NULL);
    pthread_mutex_lock(&client->lock);
    if (is_unknown || status == RK_ENOTOWNER)
        rk_holds_drop(&client->locks->holds, &lock->hold);
    atomic_store(&lock->is_released, false);
    rk_client_wake(client);
    pthread_mutex_unlock(&client->lock);
}

enum rk_status rk_release_call(struct rk_call **out, struct rukun_lock *lock,
                               rukun_error *err)
{
    enum rk_status status = rk_client_check(lock->client, err);
    if (status == RK_OK) status = mark_released(lock, err);
    if (status != RK_OK) return status;
    struct rk_request request = give_back(lock);
    status = release_call_new(out, lock, &request, err);
    /* The handle is released even if the caller stops waiting. */
    if (status == RK_OK) (*out)->is_resumable = true;
    hold_end(lock);
    return status;
}

rukun_status rukun_lock_release(rukun_lock *lock, rukun_error *err)
{
    if (lock == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "lock is NULL");
    struct rk_call *call = NULL;
    enum rk_status status = rk_release_call(&call, lock, err);
    if (status != RK_OK) return (rukun_status)status;
    /* C++ programs call this in destructors, where a cancellation ends the process. */
    int state = rk_cancel_disable();
    status = rk_call_wait_status(call, err);
    rk_cancel_restore(state);
    return (rukun_status)status;
}

bool rk_lock_let_go(struct rukun_lock *lock, rk_call_done done, void *context)
{
    if (atomic_exchange(&lock->is_released, true)) return false;
    struct rk_request request = give_back(lock);
    struct rk_call *call = NULL;
    if (release_call_new(&call, lock, &request, NULL) != RK_OK) return false;
    rk_call_start_persistent(call, done, context);
    return true;
}

void rukun_lock_free(rukun_lock *lock)
{
    if (lock == NULL || rk_client_check(lock->client, NULL) != RK_OK) return;
    if (atomic_fetch_sub(&lock->pins, 1) > 0) return;
    (void)rk_lock_let_go(lock, rk_lock_released, NULL);
    rk_lock_destroy(lock);
}
