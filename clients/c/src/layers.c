/* layers.c - connects the layers. A lower one reaches a higher one only through the tables
 * in this file. */
#include "layers.h"

#include "base/alloc.h"
#include "cache/cache.h"
#include "cache/near.h"
#include "call/drive.h"
#include "exit.h"
#include "lock/reissue.h"
#include "pem/trust.h"
#include "queue/acks.h"
#include "queue/keepalive.h"
#include "queue/queue.h"
#include "queue/unreceived.h"
#include "topology/discovery.h"
#include "worker/worker.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* --- what links report */

static bool stream_responded(struct rk_link *link, uint64_t id, bool is_problem,
                             struct rk_slice body)
{
    msgpack_unpacked result;
    bool is_read = rk_unpack(&result, body) == RK_OK;
    if (is_read && id == RK_RPC_EVENTS)
        rk_told_answer(link, is_problem, &result.data);
    else if (is_read)
        rk_near_answer(link, id, is_problem, &result.data);
    msgpack_unpacked_destroy(&result);
    return is_read;
}

static bool link_responded(struct rk_link *link, uint64_t id, bool is_problem,
                           struct rk_slice body)
{
    if (id >= RK_RPC_EVENTS && id < RK_RPC_FIRST)
        return stream_responded(link, id, is_problem, body);
    if (id == RK_RPC_CLUSTER) {
        rk_nodes_responded(link, is_problem, body);
    } else if (!rk_route_response(link, id, is_problem, body)) {
        if (rk_by_id_take_left(link->client, id) && !is_problem)
            (void)rk_queue_hand_back(link->client, body, NULL, NULL);
        rk_fills_respond(link->client, id, is_problem, body);
    }
    return true;
}

static void link_notified(struct rk_link *link, const msgpack_object *event)
{
    if (rk_unpack_uint_at(event, "stream") != 0)
        rk_near_event(link, event);
    else
        rk_told_event(link, event);
}

static void link_closed(struct rk_link *link, bool was_ready, const char *why)
{
    rk_near_closed(link);
    rk_told_closed(link);
    rk_unreceived_closed(link);
    rk_route_closed(link, why);
    rk_nodes_closed(link, was_ready);
}

static const struct rk_link_events link_events = {
    .greeted = rk_topology_take,
    .responded = link_responded,
    .notified = link_notified,
    .oversized = rk_link_oversized,
    .limited = rk_link_limited,
    .unauthorized = rk_route_unauthorized,
    .silent = rk_nodes_ask,
    .mismatched = rk_discovery_mismatched,
    .not_rpc = rk_discovery_not_rpc,
    .closed = link_closed,
};

static void cluster_switched(struct rukun_client *client)
{
    pthread_mutex_lock(&client->lock);
    uint64_t session_number = client->session->number;
    client->calls->position_history = 0;
    pthread_mutex_unlock(&client->lock);
    rk_session_lose(client, session_number);
    rk_told_reset(client);
    rk_near_reset(client);
}

/* --- what sessions, locks, queues and caches add to calls */

static void call_created(struct rk_call *call, const struct rk_request *request)
{
    rk_merging_init(call, request);
    rk_barrier_call_begin(call, request);
    rk_keepalive_call_begin(call, request);
    rk_acks_call_begin(call);
    rk_drain_call_begin(call, request);
}

static bool call_prepare(struct rk_call *call)
{
    if (rk_drain_ends(call)) return false;
    rk_barrier_prepare(call);
    bool is_ready =
        call->session != NULL ? rk_session_give(call) : !rk_unreceived_holds_back(call);
    return is_ready && rk_acquire_prepare(call);
}

static enum rk_status call_responded(struct rk_call *call)
{
    enum rk_status status = rk_keepalive_start(call);
    rk_acks_responded(call);
    rk_reissue_responded(call);
    return status;
}

static void call_decoded(struct rk_call *call, const struct rk_reply *reply)
{
    rk_near_note(call, reply);
    rk_barrier_note(call, reply);
    rk_work_note(call, reply);
    if (call->change == NULL ||
        (reply->status != RK_OK && reply->outcome == RK_OUTCOME_UNKNOWN))
        return;
    pthread_mutex_lock(&call->client->lock);
    rk_lease_call_resolved(call);
    pthread_mutex_unlock(&call->client->lock);
}

static void call_abandoned(const struct rk_call *call)
{
    if (rk_call_is_fill(call)) rk_fills_abandon(call);
}

static void call_discarded(const struct rk_call *call)
{
    if (call->op == RK_OP_QUEUE_CONSUME)
        (void)rk_queue_hand_back(call->client, rk_buf_slice(&call->body), NULL, NULL);
    if (rk_call_is_fill(call)) rk_fills_release(call);
}

static void call_freed(struct rk_call *call)
{
    if (call->change != NULL) {
        pthread_mutex_lock(&call->client->lock);
        rk_lease_call_end(call);
        pthread_mutex_unlock(&call->client->lock);
    }
    rk_reissue_forget(call);
    rk_keepalive_call_end(call);
}

static void tick(struct rukun_client *client, uint64_t now, bool is_thread)
{
    rk_drain_tick(client, now);
    rk_drain_limit_tick(client, now);
    rk_pools_tick(client, now);
    rk_session_tick(client, now);
    rk_keepalive_tick(client, now);
    rk_acks_tick(client, now);
    rk_unreceived_tick(client);
    rk_near_tick(client, now);
    rk_told_tick(client, now);
    if (is_thread) rk_lost_tick(client, now);
}

static uint64_t next_tick(struct rukun_client *client)
{
    uint64_t jobs_ms = rk_sooner(rk_keepalive_next(client), rk_acks_next(client));
    jobs_ms = rk_sooner(jobs_ms, rk_drain_limit_next(client));
    jobs_ms = rk_sooner(jobs_ms, rk_pools_next(client));
    return rk_sooner(rk_sooner(rk_session_next(client), jobs_ms),
                     rk_sooner(rk_near_next(client), rk_told_next(client)));
}

static const struct rk_features features = {
    .created = call_created,
    .repeated = rk_lease_call_repeated,
    .prepare = call_prepare,
    .merge = rk_merge,
    .left_carrier = rk_merge_leave,
    .responded = call_responded,
    .invalid = rk_work_note_invalid,
    .decoded = call_decoded,
    .abandoned = call_abandoned,
    .failed = rk_unreceived_adopt,
    .discarded = call_discarded,
    .freed = call_freed,
    .tick = tick,
    .next = next_tick,
    .next_callback = rk_lost_next,
};

/* --- the client */

struct layers {
    struct rukun_client client;
    struct rk_transport transport;
    struct rk_topology topology;
    struct rk_discovery discovery;
    struct rk_health health;
    struct rk_calls calls;
    struct rk_session session;
    struct rk_keepalives keepalives;
    struct rk_unreceived unreceived;
    struct rk_fills fills;
    struct rk_near_stream near;
    struct rk_locks locks;
    struct rk_workers workers;
};

static void destroy(struct rukun_client *client)
{
    rk_leases_fini(&client->locks->leases);
    rk_buf_fini(&client->locks->told.after);
    rk_fills_fini(client);
    rk_workers_fini(client->workers);
    rk_set_names_free(&client->unowned_sets);
    rk_keepalives_fini(client->keepalives);
    rk_calls_fini(client->calls);
    rk_free(client->transport->token.file);
    struct rk_exit_watch watch;
    if (client->transport->trust != NULL && rk_exit_hold(&watch)) {
        rk_trust_free(client->transport->trust);
        rk_exit_release(&watch);
    }
    rk_wakeup_fini(&client->wakeup);
    pthread_mutex_destroy(&client->lock);
    pthread_cond_destroy(&client->changed);
    rk_drive_fini(&client->drive);
    rk_free(client);
}

struct rukun_client *rk_client_new(void)
{
    struct layers *all = rk_calloc(1, sizeof(*all));
    if (all == NULL) return NULL;
    struct rukun_client *client = &all->client;
    client->transport = &all->transport;
    client->topology = &all->topology;
    client->discovery = &all->discovery;
    client->health = &all->health;
    client->calls = &all->calls;
    client->session = &all->session;
    client->keepalives = &all->keepalives;
    client->unreceived = &all->unreceived;
    client->fills = &all->fills;
    client->near = &all->near;
    client->locks = &all->locks;
    client->workers = &all->workers;

    atomic_init(&client->references, 1);
    client->destroy = destroy;
    client->process = rukun_process_id();
    client->wakeup.fd = -1;
    rk_drive_init(&client->drive);
    pthread_mutex_init(&client->lock, NULL);
    rk_cond_init(&client->changed);
    uint64_t seeds[2] = {0, 0};
    if (!rk_entropy(seeds, sizeof(seeds)))
        seeds[0] = rk_now_ms() ^ ((uint64_t)getpid() << 32);
    rk_random_init(&client->random, seeds[0]);
    (void)snprintf(client->id, sizeof(client->id), "c%016llx",
                   (unsigned long long)(seeds[1] ^ seeds[0]));

    all->transport.events = &link_events;
    rk_list_init(&all->transport.found);
    all->discovery.on_switch = cluster_switched;
    rk_health_init(client);
    rk_calls_init(&all->calls, &features, seeds[1]);
    rk_keepalives_init(&all->keepalives);
    rk_unreceived_init(&all->unreceived);
    rk_workers_init(&all->workers);
    rk_list_init(&client->awaited);
    rk_list_init(&client->unowned_sets);
    rk_list_init(&all->fills.abandoned);
    rk_list_init(&all->near.all);
    rk_holds_init(&all->locks.holds);
    all->session.holds = &all->locks.holds;
    rk_leases_init(&all->locks.leases);
    rk_list_init(&all->locks.reissues);
    rk_buf_init(&all->locks.told.after);
    return client;
}
