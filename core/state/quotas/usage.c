/* What a group holds under the prefixes of quotas. Each object is in an account of the
 * longest prefix that matches it, and a query adds up the nested prefixes. */
#include "state/quotas/quotas_internal.h"

#include "base/assert.h"
#include "base/slot.h"
#include "state/caches/caches.h"
#include "state/kernel/meter.h"
#include "state/locks/locks.h"
#include "state/outbox/outboxes.h"
#include "state/queues/cold.h"
#include "state/queues/jobs.h"

enum { TICK_STEPS = 512, QUERY_STEPS = 2048 };

/* The accounts of one prefix. */
enum area {
    AREA_TOPICS,
    AREA_CACHES,
    AREA_LOCKS,
    AREA_HOLDS, /* holders and waiters add to the bytes of locks, but are not objects */
    AREA_COUNT
};
_Static_assert((RK_QUOTAS_MAX + 1) * AREA_COUNT <= UINT16_MAX, "an account has 16 bits");

static uint16_t account_at(int32_t rule, enum area area)
{
    return rule == RK_QUOTA_NONE ? 0 : (uint16_t)((rule + 1) * AREA_COUNT + (int32_t)area);
}

static uint16_t account_of(const struct rk_machine *machine, enum area area,
                           struct rk_slice name)
{
    if (area == AREA_TOPICS) name = rk_topic_base(name);
    return account_at(rk_quota_rules_match(&machine->quotas->counted, RK_SLICE_EMPTY, name),
                      area);
}

static uint16_t account_of_entry(const struct rk_machine *machine,
                                 const struct rk_entry *entry)
{
    return account_at(rk_quota_rules_match(&machine->quotas->counted,
                                           entry->cache->node.key, rk_entry_key(entry)),
                      AREA_CACHES);
}

#define AS(type) RK_CONTAINER_CONST(object, struct type, object)

static uint16_t assign(const struct rk_machine *machine, const struct rk_object *object)
{
    switch (object->kind) {
    case RK_OBJECT_MESSAGE:
        return account_of(machine, AREA_TOPICS, rk_topic_name(AS(rk_message)->topic));
    case RK_OBJECT_RUN:
        return account_of(machine, AREA_TOPICS, rk_topic_name(AS(rk_run)->topic));
    case RK_OBJECT_JOB: {
        const struct rk_text *topic = &AS(rk_job)->texts[RK_JOB_TOPIC];
        return account_of(machine, AREA_TOPICS, rk_slice_of(topic->data, topic->size));
    }
    case RK_OBJECT_OUTBOX_ENTRY:
        return account_of(machine, AREA_TOPICS,
                          AS(rk_outbox_entry)->outbox->source->name_node.name);
    case RK_OBJECT_ENTRY: return account_of_entry(machine, AS(rk_entry));
    case RK_OBJECT_LOCK: return account_of(machine, AREA_LOCKS, AS(rk_lock)->node.key);
    case RK_OBJECT_GRANT:
        if (AS(rk_grant)->hold_count == 0) return 0;
        return account_of(machine, AREA_HOLDS, AS(rk_grant)->holds[0].lock->node.key);
    case RK_OBJECT_WAIT:
        return account_of(machine, AREA_HOLDS, AS(rk_wait)->places[0].lock->node.key);
    default: return 0;
    }
}

void rk_quotas_fini(struct rk_machine *machine)
{
    enum rk_status status = rk_meter_reset(machine, 0, NULL);
    RK_ASSERT(status == RK_OK);
    rk_quota_rules_fini(&machine->quotas->counted);
}

bool rk_machine_count_usage(struct rk_machine *machine, const struct rk_quota_rules *rules)
{
    struct rk_quota_rules *counted = &machine->quotas->counted;
    if (counted->prefix_hash != rules->prefix_hash) {
        rk_quotas_fini(machine);
        /* Without memory the queries report no result, and the next call tries again. */
        if (rules->count > 0 &&
            (rk_quota_rules_copy(counted, rules) != RK_OK ||
             rk_meter_reset(machine, (rules->count + 1) * AREA_COUNT, assign) != RK_OK))
            rk_quotas_fini(machine);
    }
    return !rk_meter_advance(machine, TICK_STEPS);
}

static enum rk_status query_usage(struct rk_machine *machine,
                                  const struct rk_request *request, uint64_t now,
                                  struct rk_arena *arena, struct rk_reply *reply)
{
    const struct rk_quota_rules *rules = &machine->quotas->counted;
    enum area area = request->op == RK_OP_TOPIC_USAGE   ? AREA_TOPICS
                     : request->op == RK_OP_CACHE_USAGE ? AREA_CACHES
                                                        : AREA_LOCKS;
    int32_t at = rk_quota_rules_match(rules, RK_SLICE_EMPTY, request->prefix);
    (void)now;
    if (at == RK_QUOTA_NONE || rules->items[at].prefix.size != request->prefix.size ||
        !rk_meter_advance(machine, QUERY_STEPS))
        return RK_OK;
    struct rk_topic_stats *stats = rk_arena_calloc(arena, 1, sizeof(*stats));
    if (stats == NULL) return RK_ENOMEM;
    const struct rk_account *accounts = machine->meter.accounts;
    for (; at < (int32_t)rules->count &&
           rk_slice_has_prefix(rules->items[at].prefix, request->prefix);
         at++) {
        reply->count += accounts[account_at(at, area)].objects;
        stats->bytes += accounts[account_at(at, area)].bytes;
        if (area == AREA_LOCKS) stats->bytes += accounts[account_at(at, AREA_HOLDS)].bytes;
    }
    reply->topic_stats = stats;
    reply->ok = true;
    return RK_OK;
}

const struct rk_op_handler rk_usage_handlers[] = {
    {RK_OP_TOPIC_USAGE, NULL, query_usage},
    {RK_OP_CACHE_USAGE, NULL, query_usage},
    {RK_OP_LOCK_USAGE, NULL, query_usage},
    {RK_OP_NONE, NULL, NULL},
};
