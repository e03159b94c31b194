/* leases.c - the effect of requests on the lock handles that share a grant. */
#include "lock/locks.h"

#include <string.h>

#include "base/alloc.h"
#include "base/hash.h"

#define NO_LEASE UINT64_MAX

enum { LEASE_DEFAULT_MS = 30000 }; /* of lock.acquire without a session */

/* A request that may change a grant. */
struct rk_lease_change {
    struct rk_list unresolved;
    uint64_t seq;      /* set when its call ends unresolved */
    uint64_t lease_ms; /* the lease that it sets, or NO_LEASE */
    uint64_t fence;    /* a release ends the grants up to this fence; otherwise 0 */
    bool is_resolved;
    /* The same two, over all other requests that may be applied after this one. */
    uint64_t rival_lease_ms;
    uint64_t rival_fence;
    uint32_t link_count;
    struct rk_lease_link links[];
};

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t key_of(struct rk_slice owner, struct rk_slice resource)
{
    return rk_hash_seeded(resource, rk_hash(owner));
}

static struct rk_list *bucket_of(struct rukun_client *client, uint64_t key)
{
    return &client->locks->leases.buckets[key % RK_LEASE_BUCKETS];
}

static struct rk_lease_link *link_at(struct rk_list *at)
{
    return RK_CONTAINER(at, struct rk_lease_link, bucket);
}

void rk_leases_init(struct rk_leases *leases)
{
    for (int i = 0; i < RK_LEASE_BUCKETS; i++)
        rk_list_init(&leases->buckets[i]);
    rk_list_init(&leases->unresolved);
}

static void change_free(struct rk_lease_change *change)
{
    rk_list_remove(&change->unresolved);
    for (uint32_t i = 0; i < change->link_count; i++)
        rk_list_remove(&change->links[i].bucket);
    rk_free(change);
}

/* Every request carries the lowest open number, and the cluster rejects numbers below it.
 * So an unresolved request below that number cannot be applied after any future request. */
static void drop_unresolved(struct rk_leases *leases, uint64_t first_open)
{
    rk_list_each_safe (at, &leases->unresolved) {
        struct rk_lease_change *change =
            RK_CONTAINER(at, struct rk_lease_change, unresolved);
        if (change->seq < first_open) change_free(change);
    }
}

void rk_leases_fini(struct rk_leases *leases)
{
    drop_unresolved(leases, UINT64_MAX);
}

/* --- handles; the static functions run under the client's lock */

static bool is_held(const struct rukun_lock *lock, struct rk_slice session)
{
    if (atomic_load(&lock->is_released) || atomic_load(&lock->hold.is_lost) ||
        !rk_slice_is_equal(session, rk_slice_of_string(lock->session)))
        return false;
    return session.size != 0 || lock->safe_until_ms > rk_now_ms();
}

static struct rukun_lock *find_held(struct rukun_client *client, uint64_t key,
                                    struct rk_slice session, bool must_be_counted)
{
    rk_list_each (at, bucket_of(client, key)) {
        struct rukun_lock *lock = link_at(at)->lock;
        if (link_at(at)->key == key && lock != NULL && is_held(lock, session) &&
            (lock->is_counted || !must_be_counted))
            return lock;
    }
    return NULL;
}

/* Returns whether the I/O thread must look for losses earlier than it planned. */
static bool set_safe_until(struct rukun_lock *lock, uint64_t until_ms)
{
    struct rk_holds *holds = &lock->client->locks->holds;
    lock->safe_until_ms = until_ms;
    bool is_watched = lock->on_lost != NULL || !rk_list_is_empty(&lock->loss_waits);
    bool is_sooner = is_watched && until_ms < holds->look_ms;
    if (is_sooner) holds->look_ms = until_ms;
    return is_sooner;
}

static void lower_handle(struct rukun_lock *lock, const struct rk_lease_change *change)
{
    if (atomic_load(&lock->is_released)) return;
    if (lock->fence <= change->fence)
        rk_holds_drop(&lock->client->locks->holds, &lock->hold);
    if (change->lease_ms == NO_LEASE || lock->session[0] != '\0') return;
    uint64_t until_ms = rk_now_ms() + rk_lease_safe_ms(change->lease_ms);
    /* Submitting the call wakes the I/O thread. */
    if (until_ms < lock->safe_until_ms) (void)set_safe_until(lock, until_ms);
}

/* A grant of several resources changes as a whole, so the walk follows them all. */
static void lower_handles(struct rukun_client *client, uint64_t key,
                          const struct rk_lease_change *change)
{
    rk_list_each (at, bucket_of(client, key)) {
        struct rukun_lock *lock = link_at(at)->lock;
        if (link_at(at)->key != key || lock == NULL ||
            lock->visit == client->locks->leases.visit)
            continue;
        lock->visit = client->locks->leases.visit;
        lower_handle(lock, change);
        for (uint32_t i = 0; i < lock->item_count; i++)
            lower_handles(client, lock->links[i].key, change);
    }
}

static uint32_t link_count_of(const struct rukun_lock *lock)
{
    return lock->items != NULL ? lock->item_count : 1;
}

enum rk_status rk_lease_prepare(struct rukun_lock *lock)
{
    lock->links = rk_calloc(link_count_of(lock), sizeof(*lock->links));
    if (lock->links == NULL) return RK_ENOMEM;
    for (uint32_t i = 0; i < link_count_of(lock); i++) {
        struct rk_slice resource = lock->items != NULL ? lock->items[i].resource
                                                       : rk_slice_of_string(lock->resource);
        lock->links[i].key = key_of(rk_slice_of_string(lock->owner), resource);
        lock->links[i].lock = lock;
    }
    return RK_OK;
}

/* Another handle of the same grant, even one that has run out by this client's clock. */
static const struct rukun_lock *find_same_grant(const struct rukun_lock *lock)
{
    uint64_t key = lock->links[0].key;
    rk_list_each (at, bucket_of(lock->client, key)) {
        const struct rukun_lock *other = link_at(at)->lock;
        if (link_at(at)->key == key && other != NULL && other->fence == lock->fence)
            return other;
    }
    return NULL;
}

bool rk_lease_is_being_released(const struct rk_call *call, uint64_t fence)
{
    if (call->change == NULL) return false;
    pthread_mutex_lock(&call->client->lock);
    bool is_released = fence <= call->change->rival_fence;
    pthread_mutex_unlock(&call->client->lock);
    return is_released;
}

void rk_lease_granted(struct rukun_lock *lock, const struct rk_call *call,
                      bool is_reentrant)
{
    struct rukun_client *client = lock->client;
    pthread_mutex_lock(&client->lock);
    const struct rukun_lock *same = find_same_grant(lock);
    /* An upgrade repeats a grant too, under a new fence. */
    bool is_repeated = same != NULL || call->reissue != NULL ||
                       find_held(client, lock->links[0].key,
                                 rk_slice_of_string(lock->session), false) != NULL;
    lock->is_counted = is_reentrant || !is_repeated;
    /* A repeated acquire does not restart max_hold. */
    lock->hold.end_ms = same != NULL ? same->hold.end_ms : UINT64_MAX;
    lock->hold.end_max_ms = same != NULL ? same->hold.end_max_ms : UINT64_MAX;
    if (call->change != NULL && !is_reentrant && lock->fence <= call->change->rival_fence)
        atomic_store(&lock->hold.is_lost, true);
    atomic_store(&lock->is_released, false);
    for (uint32_t i = 0; i < link_count_of(lock); i++)
        rk_list_push_back(bucket_of(client, lock->links[i].key), &lock->links[i].bucket);
    pthread_mutex_unlock(&client->lock);
}

void rk_lease_confirmed(struct rukun_lock *lock, const struct rk_call *call,
                        uint64_t lease_ms)
{
    struct rukun_client *client = lock->client;
    if (lock->session[0] != '\0') return;
    pthread_mutex_lock(&client->lock);
    lock->lease_ms = lease_ms;
    if (call->change != NULL) lease_ms = least(lease_ms, call->change->rival_lease_ms);
    bool is_sooner = set_safe_until(lock, call->started_ms + rk_lease_safe_ms(lease_ms));
    pthread_mutex_unlock(&client->lock);
    if (is_sooner) rk_client_wake(client);
}

void rk_lease_forget(struct rukun_lock *lock)
{
    for (uint32_t i = 0; lock->links != NULL && i < link_count_of(lock); i++)
        rk_list_remove(&lock->links[i].bucket);
}

bool rk_lease_is_in_use(struct rukun_client *client, const struct rk_request *release)
{
    pthread_mutex_lock(&client->lock);
    const struct rukun_lock *lock = find_held(
        client, key_of(release->owner, release->resource), release->session, false);
    bool is_in_use = lock != NULL && lock->fence == release->fence;
    pthread_mutex_unlock(&client->lock);
    return is_in_use;
}

uint64_t rk_lease_held_fence(const struct rukun_lock *lock)
{
    uint64_t key = lock->links[0].key, fence = 0;
    pthread_mutex_lock(&lock->client->lock);
    rk_list_each (at, bucket_of(lock->client, key)) {
        const struct rukun_lock *other = link_at(at)->lock;
        if (link_at(at)->key == key && other != NULL && other->fence > fence &&
            is_held(other, rk_slice_of_string(lock->session)))
            fence = other->fence;
    }
    pthread_mutex_unlock(&lock->client->lock);
    return fence;
}

/* The handle at this place in a bucket, if it belongs to the grant. */
static struct rukun_lock *handle_at(struct rk_list *at, uint64_t key, uint64_t fence)
{
    struct rukun_lock *lock = link_at(at)->lock;
    return link_at(at)->key == key && lock != NULL && lock->fence == fence ? lock : NULL;
}

void rk_lease_rename(struct rukun_client *client, const struct rk_request *release,
                     uint64_t fence)
{
    struct rk_holds *holds = &client->locks->holds;
    uint64_t key = key_of(release->owner, release->resource);
    pthread_mutex_lock(&client->lock);
    rk_list_each (at, bucket_of(client, key)) {
        struct rukun_lock *lock = handle_at(at, key, release->fence);
        if (lock == NULL) continue;
        lock->fence = lock->hold.fence = fence;
        if (!rk_list_is_linked(&lock->hold.link)) continue;
        rk_holds_remove(&lock->hold);
        rk_holds_add(holds, &lock->hold, rk_now_ms() + client->session_ttl_ms / 3);
        if (atomic_load(&lock->hold.is_lost)) rk_holds_drop(holds, &lock->hold);
    }
    pthread_mutex_unlock(&client->lock);
}

void rk_lease_revoke(struct rukun_client *client, const struct rk_request *release)
{
    uint64_t key = key_of(release->owner, release->resource);
    pthread_mutex_lock(&client->lock);
    rk_list_each (at, bucket_of(client, key)) {
        struct rukun_lock *lock = handle_at(at, key, release->fence);
        if (lock != NULL && !atomic_load(&lock->is_unsure))
            rk_holds_drop(&client->locks->holds, &lock->hold);
    }
    pthread_mutex_unlock(&client->lock);
}

void rk_lease_doubt(struct rukun_lock *lock)
{
    uint64_t key = lock->links[0].key;
    pthread_mutex_lock(&lock->client->lock);
    atomic_store(&lock->is_unsure, true);
    rk_list_each (at, bucket_of(lock->client, key)) {
        struct rukun_lock *other = handle_at(at, key, lock->fence);
        if (other != NULL) atomic_store(&other->is_unsure, true);
    }
    pthread_mutex_unlock(&lock->client->lock);
}

/* --- requests */

static void add_rival(struct rk_lease_change *change, const struct rk_lease_change *rival)
{
    change->rival_lease_ms = least(change->rival_lease_ms, rival->lease_ms);
    if (rival->fence > change->rival_fence) change->rival_fence = rival->fence;
}

/* (lock) Before the request is sent. */
static void announce(struct rukun_client *client, struct rk_lease_change *change)
{
    const struct rk_list *first = rk_list_first(&client->calls->unanswered);
    if (first != NULL)
        drop_unresolved(&client->locks->leases,
                        RK_CONTAINER_CONST(first, struct rk_open, link)->seq);
    change->is_resolved = false;
    change->rival_lease_ms = NO_LEASE;
    change->rival_fence = 0;
    client->locks->leases.visit++;
    for (uint32_t i = 0; i < change->link_count; i++) {
        uint64_t key = change->links[i].key;
        lower_handles(client, key, change);
        rk_list_each (at, bucket_of(client, key)) {
            struct rk_lease_change *other = link_at(at)->change;
            if (link_at(at)->key != key || other == NULL || other == change) continue;
            add_rival(other, change);
            if (!other->is_resolved) add_rival(change, other);
        }
    }
}

static uint64_t lease_of(const struct rk_request *request, unsigned flags)
{
    if (request->session.size != 0 || (flags & RK_LEASE_IN_SESSION) != 0) return NO_LEASE;
    if (RK_HAS(request, LEASE_MS)) return request->lease_ms;
    return request->op == RK_OP_LOCK_ACQUIRE ? LEASE_DEFAULT_MS : NO_LEASE;
}

static enum rk_status change_begin(struct rk_call *call, const struct rk_request *request,
                                   unsigned flags)
{
    struct rukun_client *client = call->client;
    bool is_several = request->op == RK_OP_LOCK_ACQUIRE && request->resource_count > 0;
    uint32_t count = is_several ? request->resource_count : 1;
    struct rk_lease_change *change =
        rk_calloc(1, sizeof(*change) + count * sizeof(change->links[0]));
    if (change == NULL) return RK_ENOMEM;
    change->lease_ms = lease_of(request, flags);
    change->link_count = count;
    pthread_mutex_lock(&client->lock);
    for (uint32_t i = 0; i < count; i++) {
        struct rk_lease_link *link = &change->links[i];
        link->key = key_of(request->owner,
                           is_several ? request->resources[i].resource : request->resource);
        link->change = change;
        rk_list_push_back(bucket_of(client, link->key), &link->bucket);
    }
    /* A reentrant grant outlives a release while another counted hold remains. */
    if (request->op == RK_OP_LOCK_RELEASE &&
        ((flags & RK_LEASE_COUNTED) == 0 ||
         find_held(client, change->links[0].key, request->session, true) == NULL))
        change->fence = request->fence != 0 ? request->fence : UINT64_MAX;
    call->change = change;
    announce(client, change);
    pthread_mutex_unlock(&client->lock);
    return RK_OK;
}

enum rk_status rk_lease_call_new(struct rk_call **out, struct rukun_client *client,
                                 struct rk_request *request, uint64_t wait_ms,
                                 unsigned flags, rukun_error *err)
{
    enum rk_status status = rk_call_new(out, client, request, wait_ms, err);
    if (status != RK_OK) return status;
    if (request->op == RK_OP_SESSION_CLOSE) {
        pthread_mutex_lock(&client->lock);
        rk_holds_drop_session(&client->locks->holds, request->session);
        pthread_mutex_unlock(&client->lock);
    }
    bool is_change = request->op == RK_OP_LOCK_ACQUIRE || request->op == RK_OP_LOCK_RENEW ||
                     request->op == RK_OP_LOCK_RELEASE;
    if (!is_change || change_begin(*out, request, flags) == RK_OK) return RK_OK;
    rk_call_free(*out);
    *out = NULL;
    return rk_error_set(err, RK_ENOMEM, "out of memory");
}

void rk_lease_call_resolved(struct rk_call *call)
{
    if (call->change != NULL) call->change->is_resolved = true;
}

void rk_lease_call_repeated(struct rk_call *call)
{
    if (call->change != NULL) announce(call->client, call->change);
}

void rk_lease_call_end(struct rk_call *call)
{
    struct rk_lease_change *change = call->change;
    if (change == NULL) return;
    call->change = NULL;
    if (change->is_resolved || !call->was_sent) {
        change_free(change);
        return;
    }
    change->seq = call->open.seq;
    rk_list_push_back(&call->client->locks->leases.unresolved, &change->unresolved);
}
