/* barrier.c - makes each grant of a lock a barrier for the client's cache reads.
 *
 * The previous holder's writes were acknowledged before the grant, but a follower or a near
 * cache may not have them yet. So the first read in each group after a grant sends no read
 * position, which makes it linearizable, and the position that it returns covers the grant.
 * Near caches serve no hits until their stream has caught up. A grant itself sends nothing.
 *
 * A linearizable read needs a quorum. During an outage, a client that holds no lock
 * therefore postpones the barrier, and reads as if it had never taken one. */
#include "cache/near.h"

#include "lock/locks.h"
#include "topology/health.h"

void rk_barrier_call_begin(struct rk_call *call, const struct rk_request *request)
{
    const struct rk_calls *calls = call->client->calls;
    if (call->op != RK_OP_CACHE_GET || request->consistency == RK_CONSISTENCY_LOCAL ||
        request->position.history != 0)
        return;
    call->may_be_stale = call->client->has_stale_reads && !RK_HAS(request, CONSISTENCY);
    if (call->group >= RK_GROUPS_MAX || calls->covered[call->group] < calls->grant_count)
        call->barrier = calls->grant_count;
}

void rk_barrier_prepare(struct rk_call *call)
{
    struct rukun_client *client = call->client;
    if (call->barrier == 0 || client->health->trouble_ms == 0) return;
    pthread_mutex_lock(&client->lock);
    if (client->calls->raw_grants == 0 && rk_list_is_empty(&client->locks->holds.due))
        call->barrier = 0;
    pthread_mutex_unlock(&client->lock);
}

/* (lock) */
static void close_near_caches(struct rukun_client *client)
{
    int open = RK_NEAR_OPEN;
    (void)atomic_compare_exchange_strong(&client->near->barrier, &open, RK_NEAR_CLOSED);
    rk_list_each (at, &client->near->all) {
        struct rukun_near *near = RK_CONTAINER(at, struct rukun_near, link);
        atomic_store(&near->table.board[0], 1); /* long ago; 0 marks the child of a fork */
    }
}

void rk_barrier_note(const struct rk_call *call, const struct rk_reply *reply)
{
    struct rukun_client *client = call->client;
    bool is_grant = call->op == RK_OP_LOCK_ACQUIRE;
    bool is_raw_release = call->is_raw && call->op == RK_OP_LOCK_RELEASE;
    if (reply->status != RK_OK || (!is_grant && !is_raw_release && call->barrier == 0))
        return;
    pthread_mutex_lock(&client->lock);
    if (is_grant) {
        client->calls->grant_count++;
        client->calls->raw_grants += call->is_raw;
        close_near_caches(client);
    } else if (is_raw_release) {
        client->calls->raw_grants -= client->calls->raw_grants > 0;
    } else if (call->group < RK_GROUPS_MAX && reply->position_group == call->group &&
               reply->position_index != 0 &&
               client->calls->covered[call->group] < call->barrier) {
        client->calls->covered[call->group] = call->barrier;
    }
    pthread_mutex_unlock(&client->lock);
}
