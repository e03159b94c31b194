/* intake.c - limits the requests that move cold messages back into memory.
 *
 * Messages in flight or in an outbox are never cold, so consuming or redriving a backlog
 * can fill the memory. A leader limits what the requests in its log may still bring in, and
 * rejects further ones when memory is short. Consumers that ack still make progress, unless
 * the shortage is severe (see may_trickle). */
#include "host/shard/shard_internal.h"

#include "base/slot.h"
#include "state/backlog.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    CONSUME_BYTES = 1 << 20,  /* about the most that one consume delivers */
    REDRIVE_BYTES = 32 << 20, /* the most that one entry moves into memory */
    /* Fractions of the memory limit. */
    HELD_DIVISOR = 2,   /* for messages in flight */
    SMALL_DIVISOR = 32, /* for those even when memory is short, and for proposed requests */
    TOPIC_DIVISOR = 1024, /* for those of each topic, whatever the others hold */
    REDRIVE_DIVISOR = 8,  /* the most that a redrive needs to be free */
    RECORDS_DIVISOR = 8,  /* from which idempotency records are the cause of a shortage */
};

/* Logical bytes, of all data groups. */
struct usage {
    uint64_t hot, held, pending, remembered;
};

static uint64_t held_of(const struct rk_residency *residency)
{
    return residency->hot_bytes - residency->spillable_bytes;
}

static struct usage usage_of(const struct rk_group *asking)
{
    struct usage usage = {0};
    for (uint32_t id = 1; id <= asking->loop->group_count; id++) {
        const struct rk_group *group = asking->shard->groups[id];
        struct rk_backlog_totals totals;
        rk_machine_backlog_totals(group->machine, &totals);
        usage.hot += totals.all.hot_bytes;
        usage.held += held_of(&totals.all);
        usage.remembered += rk_machine_remembered_bytes(group->machine);
        if (group == asking || !rk_group_is_stalled(group))
            usage.pending += group->intake_bytes;
    }
    return usage;
}

/* The size of `count` average cold messages: at most `max_bytes`, but at least one. */
static uint64_t cold_bytes_of(const struct rk_residency *topic, uint64_t count,
                              uint64_t max_bytes)
{
    if (topic->cold_count == 0) return 0;
    uint64_t each = topic->cold_bytes / topic->cold_count;
    uint64_t all = each * (count < topic->cold_count ? count : topic->cold_count);
    if (all <= max_bytes) return all;
    return each > max_bytes ? each : max_bytes;
}

static uint64_t redrive_cost(const struct rk_group *group, const struct rk_request *request,
                             const struct rk_residency *topic)
{
    const struct rk_slice base = rk_topic_base(request->topic);
    const struct rk_slice suffix = RK_TOPIC_DEAD_SUFFIX;
    uint8_t name[2 * RK_NAME_MAX];
    struct rk_residency dead;
    uint64_t count = request->limit != 0 ? request->limit : RK_BATCH_MAX;
    if (request->ids.count != 0) count = request->ids.count;
    if (base.size + suffix.size > sizeof(name)) return 0;
    memcpy(name, base.data, base.size);
    memcpy(name + base.size, suffix.data, suffix.size);
    if (rk_machine_topic_residency(group->machine,
                                   rk_slice_of(name, base.size + suffix.size), &dead) &&
        dead.cold_count > 0)
        return cold_bytes_of(&dead, count, REDRIVE_BYTES);
    /* Its own messages are rarely dead letters of other topics, so they count for less. */
    return cold_bytes_of(topic, count, CONSUME_BYTES);
}

/* An estimate of what the request moves into memory; 0: nothing. */
static uint64_t cost_of(const struct rk_call *call, struct rk_residency *topic)
{
    struct rk_group *group = call->group;
    struct rk_backlog_totals totals;
    struct rk_request request;
    *topic = (struct rk_residency){0};
    if (call->op != RK_OP_QUEUE_CONSUME && call->op != RK_OP_QUEUE_REDRIVE) return 0;
    rk_machine_backlog_totals(group->machine, &totals);
    if (totals.all.cold_count == 0 ||
        rk_request_decode(&request, rk_buf_slice(&call->request), &group->loop->arena) !=
            RK_OK)
        return 0;
    (void)rk_machine_topic_residency(group->machine, request.topic, topic);
    if (call->op == RK_OP_QUEUE_REDRIVE) return redrive_cost(group, &request, topic);
    return cold_bytes_of(topic, RK_HAS(&request, MAX) ? request.max : 1, CONSUME_BYTES);
}

/* Memory is short. A consumer that acks holds little, so a little is still allowed. */
static bool may_trickle(const struct rk_memory_outlook *memory, const struct usage *usage,
                        const struct rk_residency *topic)
{
    uint64_t small = memory->limit_bytes / SMALL_DIVISOR;
    bool is_small = usage->held + usage->pending <= small;
    /* The topic is not the cause, even if a crashed consumer has left a few in flight. */
    bool is_modest = held_of(topic) <= memory->limit_bytes / TOPIC_DIVISOR;
    if (memory->used_percent < RK_HOST_TIGHT_PERCENT) return is_small || is_modest;
    /* The record of a consume keeps its messages in memory, also after their ack. */
    if (usage->remembered > memory->limit_bytes / RECORDS_DIVISOR) return false;
    return is_small && (memory->used_percent < RK_HOST_LAST_PERCENT || usage->hot <= small);
}

/* The record of a consume with an Idempotency-Key lasts ten minutes or more. A trickle of
 * those would take the memory that publishes and other consumers need. */
static bool hoards(const struct rk_call *call, const struct rk_memory_outlook *memory,
                   const struct usage *usage)
{
    return call->is_kept && usage->remembered > memory->limit_bytes / RECORDS_DIVISOR;
}

static bool fits(const struct rk_call *call, const struct rk_memory_outlook *memory,
                 const struct usage *usage, const struct rk_residency *topic, uint64_t cost)
{
    uint64_t limit = memory->limit_bytes;
    if (call->op == RK_OP_QUEUE_REDRIVE)
        return (cost < limit / REDRIVE_DIVISOR ? cost : limit / REDRIVE_DIVISOR) <=
               memory->free_bytes;
    uint64_t added = usage->pending + cost;
    return (added <= memory->free_bytes && usage->held + added <= limit / HELD_DIVISOR) ||
           (!hoards(call, memory, usage) && may_trickle(memory, usage, topic));
}

static void explain(char why[RK_HOST_WHY_SIZE], const struct rk_call *call,
                    const struct rk_memory_outlook *memory, const struct usage *usage)
{
    const char *advice = "ack or nack the messages in flight, or raise --memory-bytes";
    if (call->op == RK_OP_QUEUE_REDRIVE)
        advice = "retry with a smaller limit, or consume the redriven messages first";
    else if (usage->remembered > usage->held && call->is_kept)
        advice = "omit the Idempotency-Key, or retry when idempotency records have expired";
    else if (usage->remembered > usage->held)
        advice = "retry when idempotency records have expired, or raise --memory-bytes";
    (void)snprintf(why, RK_HOST_WHY_SIZE,
                   "%s rejected: node %s has too little free memory to load messages from "
                   "disk (--memory-bytes=%" PRIu64 "); %s",
                   call->op == RK_OP_QUEUE_REDRIVE ? "redrive" : "consume", memory->node,
                   memory->node_limit_bytes, advice);
}

enum rk_intake rk_call_intake(struct rk_call *call, char why[RK_HOST_WHY_SIZE])
{
    struct rk_shard *shard = call->group->shard;
    struct rk_residency topic;
    uint64_t cost = cost_of(call, &topic);
    call->intake_bytes = 0;
    if (cost == 0) return RK_INTAKE_NOW;
    struct rk_memory_outlook memory = shard->outside.memory(shard->outside.context);
    if (memory.limit_bytes == 0) return RK_INTAKE_NOW;
    struct usage usage = usage_of(call->group);
    call->intake_bytes = (uint32_t)cost;
    if (usage.pending > 0 && usage.pending + cost > memory.limit_bytes / SMALL_DIVISOR) {
        shard->has_intake_waiters = true;
        return RK_INTAKE_LATER;
    }
    if (fits(call, &memory, &usage, &topic, cost)) return RK_INTAKE_NOW;
    explain(why, call, &memory, &usage);
    return RK_INTAKE_FULL;
}

void rk_call_intake_begin(struct rk_call *call)
{
    RK_ASSERT(!call->is_intake);
    call->is_intake = call->intake_bytes > 0;
    call->group->intake_bytes += call->intake_bytes;
}

void rk_call_intake_end(struct rk_call *call)
{
    struct rk_shard *shard = call->group->shard;
    if (!call->is_intake) return;
    call->is_intake = false;
    call->group->intake_bytes -= call->intake_bytes;
    if (!shard->has_intake_waiters) return;
    shard->has_intake_waiters = false;
    for (uint32_t id = 1; id <= shard->loop->group_count; id++)
        rk_group_wake(shard->groups[id]);
}
