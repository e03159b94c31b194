/* What a group holds under the prefixes of quotas. Each object is in an account of the
 * longest prefix that matches it, and a query adds up the nested prefixes. */
#include "state/quotas/quotas_internal.h"

#include "base/assert.h"
#include "base/slot.h"
#include "state/caches/caches.h"
#include "state/fences/fences.h"
#include "state/jobsets/jobsets.h"
#include "state/kernel/meter.h"
#include "state/kernel/owners.h"
#include "state/locks/locks.h"
#include "state/outbox/outboxes.h"
#include "state/queues/cold/cold.h"
#include "state/queues/tenants/flow.h"
#include "state/queues/jobs/jobs.h"
#include "state/routes/routes_internal.h"
#include "state/schedules/schedules_internal.h"

enum { TICK_STEPS = 512, QUERY_STEPS = 2048 };

/* The accounts of one prefix: one for each enum rk_holding that belongs to a name, and
 * these.
 */
enum area {
    AREA_COLD = RK_HOLDS_FIRST_OWNED, /* messages on disk */
    AREA_HOLDS,     /* holders and waiters add to the bytes of locks, but are not objects */
    AREA_UNCOUNTED, /* outbox entries, which their outboxes count, and tenants */
    AREA_MARKERS,   /* of evicted job sets; they add to the bytes of messages */
    AREA_COUNT
};

enum { COLD_INDEX_BYTES = 16 }; /* typical, per message */

_Static_assert((RK_QUOTAS_MAX + 1) * AREA_COUNT < UINT16_MAX, "an account has 16 bits");

/* RK_QUOTA_NONE has accounts too. */
static uint16_t account_at(int32_t rule, unsigned area)
{
    return (uint16_t)(1 + (uint32_t)(rule + 1) * AREA_COUNT + area);
}

static uint16_t account_of(const struct rk_machine *machine, unsigned area,
                           struct rk_slice cache, struct rk_slice name)
{
    return account_at(rk_quota_rules_match(&machine->quotas->counted, cache, name), area);
}

static uint16_t topic_account(const struct rk_machine *machine, unsigned area,
                              struct rk_slice topic)
{
    return account_of(machine, area, RK_SLICE_EMPTY, rk_topic_base(topic));
}

static uint16_t lock_account(const struct rk_machine *machine, unsigned area,
                             const struct rk_lock *lock)
{
    return account_of(machine, area, RK_SLICE_EMPTY, lock->node.key);
}

#define AS(type) RK_CONTAINER_CONST(object, struct type, object)

static uint16_t assign_record(const struct rk_machine *machine,
                              const struct rk_object *object)
{
    struct rk_slice cache = RK_SLICE_EMPTY, name = RK_SLICE_EMPTY;
    struct rk_origin origin;
    const struct rk_topic *topic;
    switch (object->kind) {
    case RK_OBJECT_DEDUP:
        topic = rk_dedup_topic(machine, AS(rk_dedup));
        if (topic != NULL) name = rk_topic_name(topic);
        return topic_account(machine, RK_HOLDS_PUBLISH_IDS, name);
    case RK_OBJECT_JOB:
        name = rk_job_text(AS(rk_job), RK_JOB_TOPIC);
        return topic_account(machine, RK_HOLDS_JOBS, name);
    case RK_OBJECT_WATERMARK:
        return topic_account(machine, RK_HOLDS_WATERMARKS,
                             rk_watermark_topic(AS(rk_watermark), &origin));
    case RK_OBJECT_FENCE:
        name = rk_fence_subject((const void *)object, &cache);
        return account_of(machine, RK_HOLDS_FENCES, cache, name);
    case RK_OBJECT_CACHE: cache = rk_cache_name(AS(rk_cache)); break;
    case RK_OBJECT_TOPIC: name = rk_topic_base(rk_topic_name(AS(rk_topic))); break;
    case RK_OBJECT_FLOW: name = rk_topic_base(rk_topic_name(AS(rk_flow)->topic)); break;
    case RK_OBJECT_SOURCE: name = rk_topic_base(AS(rk_source)->name_node.name); break;
    case RK_OBJECT_ROUTE_SOURCE: name = AS(rk_route_source)->order.name; break;
    case RK_OBJECT_SUBSCRIPTION: name = AS(rk_subscription)->source->order.name; break;
    case RK_OBJECT_SCHEDULE: name = AS(rk_schedule_object)->schedule.name; break;
    case RK_OBJECT_DEFINITION: break;
    default: return 0;
    }
    return account_of(machine, RK_HOLDS_SETTINGS, cache, name);
}

static uint16_t assign(const struct rk_machine *machine, const struct rk_object *object)
{
    const struct rk_topic *topic;
    switch (object->kind) {
    case RK_OBJECT_MESSAGE:
        topic = AS(rk_message)->topic;
        return topic_account(machine,
                             topic->outbox != NULL ? AREA_UNCOUNTED : RK_HOLDS_MESSAGES,
                             rk_topic_name(topic));
    case RK_OBJECT_RUN:
        topic = AS(rk_run)->topic;
        return topic->outbox != NULL
                   ? 0
                   : topic_account(machine, AREA_COLD, rk_topic_name(topic));
    case RK_OBJECT_JOBSET:
        return topic_account(machine, RK_HOLDS_MESSAGES,
                             rk_jobset_topic_name(AS(rk_jobset)));
    case RK_OBJECT_SET_PAGE:
    case RK_OBJECT_SET_VALUE:
    case RK_OBJECT_SET_KEYS:
        return topic_account(machine, RK_HOLDS_MESSAGES,
                             rk_jobset_topic_name(AS(rk_set_part)->set));
    case RK_OBJECT_SET_MARKERS:
        return topic_account(machine, AREA_MARKERS,
                             rk_topic_name(rk_markers_topic(machine, object)));
    case RK_OBJECT_OUTBOX_ENTRY:
        return topic_account(machine, AREA_UNCOUNTED,
                             AS(rk_outbox_entry)->outbox->source->name_node.name);
    case RK_OBJECT_TENANT:
        /* A bucket with a period of a second is gone too soon to count. */
        return topic_account(machine,
                             AS(rk_tenant)->bucket.period_ms != 0 ? RK_HOLDS_MESSAGES
                                                                  : AREA_UNCOUNTED,
                             rk_topic_name(AS(rk_tenant)->flow->topic));
    case RK_OBJECT_CONTROL:
        topic = (void *)rk_object_find(machine, RK_OBJECT_TOPIC, AS(rk_control)->topic_id);
        return topic_account(machine, RK_HOLDS_MESSAGES, rk_topic_name(topic));
    case RK_OBJECT_ENTRY:
        return account_of(machine, RK_HOLDS_CACHES, rk_cache_name(AS(rk_entry)->cache),
                          rk_entry_key(AS(rk_entry)));
    case RK_OBJECT_TAG:
        return account_of(machine, RK_HOLDS_CACHES, rk_cache_name(AS(rk_tag)->cache),
                          AS(rk_tag)->node.key);
    case RK_OBJECT_LOCK: return lock_account(machine, RK_HOLDS_LOCKS, AS(rk_lock));
    case RK_OBJECT_GRANT:
        if (AS(rk_grant)->hold_count == 0) return 0;
        return lock_account(machine, AREA_HOLDS, AS(rk_grant)->holds[0].lock);
    case RK_OBJECT_WAIT:
        return lock_account(machine, AREA_HOLDS, AS(rk_wait)->places[0].lock);
    default: return assign_record(machine, object);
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
             rk_meter_reset(machine, account_at((int32_t)rules->count, 0), assign) !=
                 RK_OK))
            rk_quotas_fini(machine);
    }
    return !rk_meter_advance(machine, TICK_STEPS);
}

static int32_t rule_of(const struct rk_machine *machine, struct rk_slice prefix)
{
    const struct rk_quota_rules *rules = &machine->quotas->counted;
    int32_t at = rk_quota_rules_match(rules, RK_SLICE_EMPTY, prefix);
    return at != RK_QUOTA_NONE && rules->items[at].prefix.size == prefix.size
               ? at
               : RK_QUOTA_NONE;
}

/* Follow-ups and dead letters that stay under the prefix count like its messages. Copies,
 * and whatever waits for a topic elsewhere, go into `outbox` and `outbox_bytes`. */
static void add_outboxes(const struct rk_machine *machine, struct rk_slice prefix,
                         struct rk_topic_stats *stats, uint64_t *count)
{
    struct rk_names_walk sources, outboxes;
    struct rk_name_node *node;
    if (machine->outboxes->entry_count == 0) return;
    rk_names_walk_begin(&sources, &machine->outboxes->sources, prefix, RK_SLICE_EMPTY);
    while ((node = rk_names_walk_next(&sources)) != NULL) {
        const struct rk_source *source = RK_CONTAINER(node, struct rk_source, name_node);
        if (source->entry_count == 0 ||
            !rk_slice_has_prefix(rk_topic_base(node->name), prefix))
            continue;
        stats->outbox += source->entry_count - source->retained.objects;
        stats->outbox_bytes += source->bytes - source->retained.bytes;
        rk_names_walk_begin(&outboxes, &source->outboxes, prefix, RK_SLICE_EMPTY);
        while (source->routes.count == 0 &&
               (node = rk_names_walk_next(&outboxes)) != NULL) {
            const struct rk_outbox *outbox =
                RK_CONTAINER(node, struct rk_outbox, name_node);
            stats->outbox -= outbox->entry_count - outbox->retained.objects;
            stats->outbox_bytes -= outbox->bytes - outbox->retained.bytes;
            *count += outbox->entry_count - outbox->retained.objects;
            stats->bytes += outbox->bytes - outbox->retained.bytes;
        }
    }
}

static enum rk_status query_usage(struct rk_machine *machine,
                                  const struct rk_request *request, uint64_t now,
                                  struct rk_arena *arena, struct rk_reply *reply)
{
    const struct rk_quota_rules *rules = &machine->quotas->counted;
    unsigned area = request->op == RK_OP_TOPIC_USAGE   ? RK_HOLDS_MESSAGES
                    : request->op == RK_OP_CACHE_USAGE ? RK_HOLDS_CACHES
                                                       : RK_HOLDS_LOCKS;
    int32_t at = rule_of(machine, request->prefix);
    (void)now;
    if (at == RK_QUOTA_NONE || !rk_meter_advance(machine, QUERY_STEPS)) return RK_OK;

    struct rk_topic_stats *stats = rk_arena_calloc(arena, 1, sizeof(*stats));
    if (stats == NULL) return RK_ENOMEM;
    for (; at < (int32_t)rules->count &&
           rk_slice_has_prefix(rules->items[at].prefix, request->prefix);
         at++) {
        const struct rk_account *accounts = &machine->meter.accounts[account_at(at, 0)];
        reply->count += accounts[area].objects;
        stats->bytes += accounts[area].bytes;
        if (area == RK_HOLDS_LOCKS) stats->bytes += accounts[AREA_HOLDS].bytes;
        if (area != RK_HOLDS_MESSAGES) continue;
        reply->count += accounts[AREA_COLD].objects;
        stats->bytes += accounts[AREA_COLD].bytes + accounts[AREA_MARKERS].bytes;
        reply->lease_ms += accounts[AREA_MARKERS].bytes;
    }
    if (area == RK_HOLDS_MESSAGES) {
        add_outboxes(machine, request->prefix, stats, &reply->count);
        enum rk_status status = rk_jobsets_usage(reply, machine, request->prefix, arena);
        if (status != RK_OK) return status;
    }
    reply->topic_stats = stats;
    reply->ok = true;
    return RK_OK;
}

void rk_machine_holdings(const struct rk_machine *machine, struct rk_holdings *sum)
{
    static const uint8_t holdings[][2] = {
        {RK_OBJECT_MESSAGE, RK_HOLDS_MESSAGES},
        {RK_OBJECT_OUTBOX_ENTRY, RK_HOLDS_MESSAGES},
        {RK_OBJECT_RUN, RK_HOLDS_MESSAGES},
        {RK_OBJECT_TENANT, RK_HOLDS_MESSAGES},
        {RK_OBJECT_CONTROL, RK_HOLDS_MESSAGES},
        {RK_OBJECT_JOBSET, RK_HOLDS_MESSAGES},
        {RK_OBJECT_SET_PAGE, RK_HOLDS_MESSAGES},
        {RK_OBJECT_SET_VALUE, RK_HOLDS_MESSAGES},
        {RK_OBJECT_SET_KEYS, RK_HOLDS_MESSAGES},
        {RK_OBJECT_SET_MARKERS, RK_HOLDS_MESSAGES},
        {RK_OBJECT_ENTRY, RK_HOLDS_CACHES},
        {RK_OBJECT_TAG, RK_HOLDS_CACHES},
        {RK_OBJECT_REMOVALS, RK_HOLDS_CACHES},
        {RK_OBJECT_LOCK, RK_HOLDS_LOCKS},
        {RK_OBJECT_GRANT, RK_HOLDS_LOCKS},
        {RK_OBJECT_WAIT, RK_HOLDS_LOCKS},
        {RK_OBJECT_DEDUP, RK_HOLDS_PUBLISH_IDS},
        {RK_OBJECT_JOB, RK_HOLDS_JOBS},
        {RK_OBJECT_WATERMARK, RK_HOLDS_WATERMARKS},
        {RK_OBJECT_FENCE, RK_HOLDS_FENCES},
        {RK_OBJECT_TOPIC, RK_HOLDS_SETTINGS},
        {RK_OBJECT_FLOW, RK_HOLDS_SETTINGS},
        {RK_OBJECT_SOURCE, RK_HOLDS_SETTINGS},
        {RK_OBJECT_CACHE, RK_HOLDS_SETTINGS},
        {RK_OBJECT_ROUTE_SOURCE, RK_HOLDS_SETTINGS},
        {RK_OBJECT_SUBSCRIPTION, RK_HOLDS_SETTINGS},
        {RK_OBJECT_SCHEDULE, RK_HOLDS_SETTINGS},
        {RK_OBJECT_DEFINITION, RK_HOLDS_SETTINGS},
        {RK_OBJECT_SESSION, RK_HOLDS_SESSIONS},
        {RK_OBJECT_KEYED_ARCHIVE, RK_HOLDS_KEYED_RESPONSES},
        {RK_OBJECT_ARCHIVE, RK_HOLDS_RESPONSES},
        {RK_OBJECT_CLIENT, RK_HOLDS_RESPONSES},
        {RK_OBJECT_ANSWER, RK_HOLDS_RESPONSES},
        {RK_OBJECT_PACK, RK_HOLDS_RESPONSES},
    };
    for (size_t i = 0; i < sizeof(holdings) / sizeof(holdings[0]); i++)
        sum->bytes[holdings[i][1]] += machine->kind_bytes[holdings[i][0]];
}

static void add_named(const struct rk_machine *machine, int32_t rule,
                      struct rk_holdings *sum)
{
    struct rk_holdings all = {{0}};
    const struct rk_account *accounts = machine->meter.accounts;
    if (accounts == NULL) rk_machine_holdings(machine, &all);
    for (unsigned kind = 0; kind < RK_HOLDS_FIRST_OWNED; kind++)
        sum->bytes[kind] +=
            accounts != NULL ? accounts[account_at(rule, kind)].bytes : all.bytes[kind];
    if (accounts == NULL) return;
    sum->bytes[RK_HOLDS_MESSAGES] +=
        accounts[account_at(rule, AREA_UNCOUNTED)].bytes +
        accounts[account_at(rule, AREA_MARKERS)].bytes +
        accounts[account_at(rule, AREA_COLD)].objects * COLD_INDEX_BYTES;
    sum->bytes[RK_HOLDS_LOCKS] += accounts[account_at(rule, AREA_HOLDS)].bytes;
}

void rk_machine_owner_holdings(const struct rk_machine *machine, struct rk_slice owner,
                               struct rk_holdings *sum)
{
    const struct rk_name_node *node = rk_names_find(&machine->owners, owner);
    for (unsigned kind = RK_HOLDS_FIRST_OWNED; node != NULL && kind < RK_HOLDING_COUNT;
         kind++)
        sum->bytes[kind] += RK_CONTAINER_CONST(node, struct rk_payer, name_node)
                                ->bytes[kind - RK_HOLDS_FIRST_OWNED];

    if (owner.size == 0) add_named(machine, RK_QUOTA_NONE, sum);
    if (owner.size == 0 || owner.data[0] != RK_OWNER_PREFIX) return;
    int32_t rule = rule_of(machine, rk_slice_of(owner.data + 1, owner.size - 1));
    if (rule != RK_QUOTA_NONE) add_named(machine, rule, sum);
}

uint64_t rk_machine_stored_bytes(const struct rk_machine *machine, struct rk_slice prefix)
{
    int32_t rule = rule_of(machine, prefix);
    if (rule == RK_QUOTA_NONE) return 0;
    const struct rk_account *accounts = &machine->meter.accounts[account_at(rule, 0)];
    struct rk_topic_stats waiting = {0};
    uint64_t count = 0;
    add_outboxes(machine, prefix, &waiting, &count);
    return accounts[RK_HOLDS_MESSAGES].bytes + accounts[AREA_COLD].bytes +
           accounts[AREA_MARKERS].bytes + accounts[RK_HOLDS_CACHES].bytes + waiting.bytes +
           waiting.outbox_bytes;
}

struct rk_slice rk_machine_token_owner_after(const struct rk_machine *machine,
                                             struct rk_slice after)
{
    const uint8_t letter = RK_OWNER_TOKEN;
    const struct rk_name_node *node =
        rk_names_next(&machine->owners, rk_slice_of(&letter, 1), after);
    return node != NULL ? node->name : RK_SLICE_EMPTY;
}

struct rk_slice rk_machine_quota_prefix(const struct rk_machine *machine,
                                        struct rk_slice cache, struct rk_slice name)
{
    const struct rk_quota_rules *rules = &machine->quotas->counted;
    int32_t rule =
        rules->count != 0 ? rk_quota_rules_match(rules, cache, name) : RK_QUOTA_NONE;
    return rule != RK_QUOTA_NONE ? rules->items[rule].prefix : RK_SLICE_EMPTY;
}

const struct rk_op_handler rk_usage_handlers[] = {
    {RK_OP_TOPIC_USAGE, NULL, query_usage},
    {RK_OP_CACHE_USAGE, NULL, query_usage},
    {RK_OP_LOCK_USAGE, NULL, query_usage},
    {RK_OP_NONE, NULL, NULL},
};
