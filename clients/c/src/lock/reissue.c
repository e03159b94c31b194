/* reissue.c - follows a grant when the cluster gives it a new fencing token. */
#include "lock/reissue.h"

#include <string.h>

#include "base/alloc.h"

/* (lock) Shared by the calls that name one token, while an acquire is among them. */
struct rk_reissue {
    struct rk_list link; /* in locks->reissues */
    uint32_t call_count;
    uint32_t acquire_count;
    uint32_t missed_count; /* releases that were rejected, and not yet repeated */
    uint64_t fence;
    uint64_t new_fence; /* 0: unchanged, as far as the client knows */
    char session[RK_SESSION_ID_SIZE];
    char owner[RK_OWNER_SIZE];
    char resource[];
};

/* (lock) */
static struct rk_reissue *find(const struct rukun_lock *lock, uint64_t fence)
{
    rk_list_each (at, &lock->client->locks->reissues) {
        struct rk_reissue *reissue = RK_CONTAINER(at, struct rk_reissue, link);
        if (reissue->fence == fence && strcmp(reissue->owner, lock->owner) == 0 &&
            strcmp(reissue->resource, lock->resource) == 0)
            return reissue;
    }
    return NULL;
}

/* (lock) */
static struct rk_reissue *reissue_new(const struct rukun_lock *lock, uint64_t fence)
{
    size_t resource_size = strlen(lock->resource) + 1;
    struct rk_reissue *reissue = rk_calloc(1, sizeof(*reissue) + resource_size);
    if (reissue == NULL) return NULL;
    reissue->fence = fence;
    memcpy(reissue->session, lock->session, sizeof(reissue->session));
    memcpy(reissue->owner, lock->owner, sizeof(reissue->owner));
    memcpy(reissue->resource, lock->resource, resource_size);
    rk_list_push_back(&lock->client->locks->reissues, &reissue->link);
    return reissue;
}

enum rk_status rk_reissue_expect(struct rk_call *call, const struct rukun_lock *lock,
                                 uint64_t fence)
{
    pthread_mutex_lock(&call->client->lock);
    struct rk_reissue *reissue = find(lock, fence);
    if (reissue == NULL) reissue = reissue_new(lock, fence);
    if (reissue != NULL) {
        reissue->call_count++;
        reissue->acquire_count++;
    }
    call->reissue = reissue;
    pthread_mutex_unlock(&call->client->lock);
    return reissue != NULL ? RK_OK : RK_ENOMEM;
}

void rk_reissue_follow(struct rk_call *call, const struct rukun_lock *lock, uint64_t fence)
{
    pthread_mutex_lock(&call->client->lock);
    call->reissue = find(lock, fence);
    if (call->reissue != NULL) call->reissue->call_count++;
    pthread_mutex_unlock(&call->client->lock);
}

void rk_reissue_forget(struct rk_call *call)
{
    struct rk_reissue *reissue = call->reissue;
    if (reissue == NULL) return;
    pthread_mutex_lock(&call->client->lock);
    call->reissue = NULL;
    if (call->op == RK_OP_LOCK_ACQUIRE) reissue->acquire_count--;
    if (--reissue->call_count == 0) {
        rk_list_remove(&reissue->link);
        rk_free(reissue);
    }
    pthread_mutex_unlock(&call->client->lock);
}

static struct rk_request release_of(const struct rk_reissue *reissue, uint64_t fence)
{
    return rk_lock_release_request(reissue->resource, reissue->owner, reissue->session,
                                   fence);
}

/* Only the loop's thread uses missed_count and new_fence. */
static void repeat_missed(struct rukun_client *client, struct rk_reissue *reissue)
{
    for (; reissue->new_fence != 0 && reissue->missed_count > 0; reissue->missed_count--) {
        struct rk_request request = release_of(reissue, reissue->new_fence);
        struct rk_call *call = NULL;
        if (rk_lease_call_new(&call, client, &request, 0, RK_LEASE_COUNTED, NULL) == RK_OK)
            rk_call_start_persistent(call, rk_lock_released, NULL);
    }
}

void rk_reissue_granted(struct rk_call *call, uint64_t fence)
{
    struct rk_reissue *reissue = call->reissue;
    if (reissue == NULL || fence == reissue->fence) return;
    struct rk_request grant = release_of(reissue, reissue->fence);
    rk_lease_rename(call->client, &grant, fence);
    reissue->new_fence = fence;
    repeat_missed(call->client, reissue);
}

/* The grant has ended, unless another acquire has changed its token. */
static void acquire_rejected(struct rukun_client *client, const struct rk_reissue *reissue)
{
    pthread_mutex_lock(&client->lock);
    bool is_alone = reissue->acquire_count == 1;
    pthread_mutex_unlock(&client->lock);
    struct rk_request grant = release_of(reissue, reissue->fence);
    if (is_alone) rk_lease_revoke(client, &grant);
}

void rk_reissue_responded(struct rk_call *call)
{
    if (call->reissue == NULL) return;
    struct rk_arena arena;
    struct rk_reply reply = {0};
    rk_arena_init(&arena);
    enum rk_status status = rk_reply_from_msgpack(&reply, call->op, call->is_problem,
                                                  rk_buf_slice(&call->body), &arena);
    rk_arena_fini(&arena);
    if (status != RK_OK) return;
    bool is_acquire = call->op == RK_OP_LOCK_ACQUIRE;
    if (reply.status == RK_OK && is_acquire) {
        rk_reissue_granted(call, reply.fence);
    } else if (reply.status == RK_ENOTOWNER && is_acquire) {
        acquire_rejected(call->client, call->reissue);
    } else if (reply.status == RK_ENOTOWNER) {
        call->reissue->missed_count++;
        repeat_missed(call->client, call->reissue);
    }
}
