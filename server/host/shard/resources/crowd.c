#include "host/shard/shard_internal.h"

#include "state/figures.h"

#include <stdio.h>

/* Calls that wait, by what they wait for. None may have more than what is left of the room
 * for all: one name gets up to half of it, two a third each, and there is always some for
 * the next (Choudhury and Hahne's dynamic thresholds). Calls that do not wait have room of
 * their own. */

enum { CLIENT_AREA = 'c' }; /* the others are the first letters of fields */

struct rk_crowd {
    struct rk_map_node node; /* shard->crowds */
    uint32_t count;
    uint8_t name[];
};

/* What it waits for, and the name of the field that says so. */
static struct rk_slice name_of(const struct rk_request *request, const char **field)
{
    switch (request->op) {
    case RK_OP_LOCK_ACQUIRE:
        *field = "resource";
        return request->resource_count > 0 ? request->resources[0].resource
                                           : request->resource;
    case RK_OP_TOPIC_WATCH:
    case RK_OP_QUEUE_CONSUME: *field = "topic"; return request->topic;
    default:
        *field = "key";
        return request->keys.count > 0 ? request->keys.items[0] : request->key;
    }
}

static struct rk_crowd *crowd_take(struct rk_shard *shard, char area, struct rk_slice name)
{
    uint8_t key[RK_NAME_MAX + 1];
    if (name.size > RK_NAME_MAX) name.size = RK_NAME_MAX;
    key[0] = (uint8_t)area;
    if (name.size > 0) memcpy(key + 1, name.data, name.size);
    struct rk_slice slice = rk_slice_of(key, name.size + 1);
    struct rk_map_node *node = rk_map_find(&shard->crowds, slice);
    if (node != NULL) return RK_CONTAINER(node, struct rk_crowd, node);
    struct rk_crowd *crowd = rk_calloc(1, sizeof(*crowd) + slice.size);
    if (crowd == NULL) return NULL;
    memcpy(crowd->name, slice.data, slice.size);
    crowd->node.key = rk_slice_of(crowd->name, slice.size);
    if (rk_map_insert(&shard->crowds, &crowd->node) == RK_OK) return crowd;
    rk_free(crowd);
    return NULL;
}

static void crowd_put(struct rk_shard *shard, struct rk_crowd *crowd)
{
    if (crowd->count > 0) return;
    rk_map_remove(&shard->crowds, &crowd->node);
    rk_free(crowd);
}

/* Each node limits the waits of its own clients, but a leader holds those of all nodes. */
static uint32_t waits_max(const struct rk_call *call)
{
    enum { FORWARDED_WAIT_SIZE = 1280 };
    if (call->origin == NULL) return RK_HOST_WAITS_MAX;
    const struct rk_outlook *outlook = &call->group->shard->account.outlook;
    rk_shard_survey(call->group->shard);
    uint64_t share = call->op == RK_OP_LOCK_ACQUIRE
                         ? rk_waiters_share(outlook->limit_bytes, outlook->used_bytes)
                         : rk_polls_share(outlook->limit_bytes, outlook->used_bytes);
    uint64_t count = share / FORWARDED_WAIT_SIZE;
    return count < RK_HOST_WAITS_MAX ? (uint32_t)count : RK_HOST_WAITS_MAX;
}

/* Whether the topic has a message for the request, or all its locks are free. */
static bool needs_no_wait(const struct rk_call *call, const struct rk_request *request,
                          const struct rk_crowd *crowd)
{
    const struct rk_machine *machine = call->group->machine;
    if (request->op == RK_OP_QUEUE_CONSUME || request->op == RK_OP_TOPIC_WATCH)
        return rk_machine_ready_count(machine, request->topic) > crowd->count;
    if (request->op != RK_OP_LOCK_ACQUIRE || crowd->count != 0) return false;
    for (uint32_t i = 0; i < request->resource_count; i++)
        if (rk_machine_has_lock(machine, request->resources[i].resource)) return false;
    return true;
}

/* The call waits in the reserve, where it counts for its client instead of its name. */
static bool join_reserve(struct rk_call *call, struct rk_slice client)
{
    struct rk_shard *shard = call->group->shard;
    /* Each request without an ID of its own gets a different one from its node. */
    if (call->has_node_id) client = rk_slice_of(call->caller, call->caller_size);
    struct rk_crowd *crowd = crowd_take(shard, CLIENT_AREA, client);
    if (crowd == NULL) return false;
    if (!rk_waiters_reserve_admits(shard->account.outlook.limit_bytes, shard->reserve_count,
                                   crowd->count)) {
        crowd_put(shard, crowd);
        return false;
    }
    crowd->count++;
    shard->waiting += call->wait_count;
    shard->reserve_count++;
    call->crowd = crowd;
    return true;
}

enum rk_status rk_crowd_join(struct rk_call *call, const struct rk_request *request,
                             struct rk_reply *error)
{
    struct rk_shard *shard = call->group->shard;
    struct rk_loop *loop = call->group->loop;
    const char *field;
    if (request->wait_ms == 0) return RK_OK;
    call->wait_count = call->is_hint ? (uint8_t)rk_watch_topic_count(request) : 1;
    struct rk_slice name = name_of(request, &field);
    struct rk_crowd *crowd = crowd_take(shard, field[0], name);
    if (crowd == NULL) return RK_ENOMEM;
    uint32_t most = waits_max(call);
    uint32_t room = shard->waiting < most ? most - shard->waiting : 0;
    struct rk_slice client = rk_slice_of(call->key, call->client_size);
    /* What stands in the log already waits, whatever is said here. */
    if (crowd->count >= room && !needs_no_wait(call, request, crowd) &&
        !rk_machine_remembers(call->group->machine, client, call->seq)) {
        if (most < RK_HOST_WAITS_MAX && join_reserve(call, client)) {
            crowd_put(shard, crowd);
            return RK_OK;
        }
        rk_host_reply_init(error, request->op);
        error->status = RK_EBUSY;
        error->outcome = RK_OUTCOME_NOT_DONE;
        error->retry_after_ms = RK_HOST_FULL_AGAIN_MS;
        error->field = rk_slice_of_string(field);
        if (most < RK_HOST_WAITS_MAX)
            (void)snprintf(error->text, sizeof(error->text),
                           "node %s lacks the memory (--memory-bytes) for another waiting "
                           "request; retry later, or without wait_ms",
                           loop->name);
        else
            (void)snprintf(
                error->text, sizeof(error->text),
                "%u requests are already waiting for %s \"%.*s\" on node %s; retry later",
                crowd->count, field, (int)(name.size < 64 ? name.size : 64),
                (const char *)name.data, loop->name);
        crowd_put(shard, crowd);
        return RK_EBUSY;
    }
    crowd->count++;
    shard->waiting += call->wait_count;
    call->crowd = crowd;
    return RK_OK;
}

void rk_crowd_leave(struct rk_call *call)
{
    struct rk_crowd *crowd = call->crowd;
    if (crowd == NULL) return;
    call->crowd = NULL;
    crowd->count--;
    call->group->shard->waiting -= call->wait_count;
    call->group->shard->reserve_count -= crowd->name[0] == CLIENT_AREA;
    crowd_put(call->group->shard, crowd);
}

void rk_crowds_free(struct rk_shard *shard)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &shard->crowds, &cursor)
        rk_free(RK_CONTAINER(node, struct rk_crowd, node));
    rk_map_fini(&shard->crowds);
}
