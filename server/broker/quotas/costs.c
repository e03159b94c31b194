/* What a write adds under each quota. Before a write is rejected, a lookup corrects the
 * estimate: the write may be a retry, replace a cache entry, or concern a lock that exists.
 */
#include "broker/quotas/write.h"

#include "base/alloc.h"
#include "base/slot.h"

enum {
    /* Estimates of what the engines count in addition to names and values. */
    ITEM_BYTES = 320,
    LOCK_BYTES = 768,
    COUNTER_BYTES = 24,
};

static uint64_t padded(uint64_t size)
{
    return (size + 15) / 16 * 16;
}

struct rk_amount rk_quota_message_cost(const struct rk_message_in *message)
{
    uint64_t size = message->data.bytes.size + message->group.size + message->tenant.size;
    for (uint32_t i = 0; i < message->headers.count; i++)
        size +=
            message->headers.items[i].name.size + message->headers.items[i].value.size + 4;
    return (struct rk_amount){ITEM_BYTES + padded(size), 1};
}

static struct rk_amount cost_of_messages(const struct rk_request *request)
{
    struct rk_amount sum = {0};
    for (uint32_t i = 0; i < request->message_count; i++)
        rk_amount_add(&sum, rk_quota_message_cost(&request->messages[i]));
    return sum;
}

static bool add_charge(struct write *write, struct rk_quota_state *quota,
                       struct rk_amount cost)
{
    for (uint32_t i = 0; i < write->charge_count; i++) {
        if (write->charges[i].quota != quota) continue;
        rk_amount_add(&write->charges[i].cost, cost);
        return true;
    }
    if (write->charge_count == write->charge_capacity) {
        uint32_t capacity = 2 * write->charge_capacity + 2;
        struct charge *charges =
            rk_realloc_array(write->charges, capacity, sizeof(*charges));
        if (charges == NULL) return false;
        write->charges = charges;
        write->charge_capacity = capacity;
    }
    write->charges[write->charge_count++] = (struct charge){quota, cost};
    quota->references++;
    return true;
}

/* Charges a rule and its parents. A move from `source` is free within one quota: otherwise
 * a quota that outboxes have filled could never drain. False: no memory. */
static bool charge_rules(struct write *write, int32_t rule, struct rk_slice source,
                         struct rk_amount cost)
{
    const struct rk_quotas_module *module = write->module;
    for (; rule != RK_QUOTA_NONE; rule = module->rules.items[rule].parent) {
        struct rk_quota_state *quota = module->states[rule];
        if (rk_slice_has_prefix(rk_topic_base(source), quota->prefix)) break;
        if (!rk_amount_is_zero(quota->max) && !add_charge(write, quota, cost)) return false;
    }
    return true;
}

static int32_t match(const struct write *write, struct rk_slice cache, struct rk_slice name)
{
    return rk_quota_rules_match(&write->module->rules, cache, name);
}

static bool charge_topic(struct write *write, const struct rk_request *request)
{
    bool is_redrive = request->op == RK_OP_QUEUE_REDRIVE;
    struct rk_slice topic = rk_topic_base(is_redrive ? request->to : request->topic);
    int32_t rule = match(write, RK_SLICE_EMPTY, topic);
    write->area = RK_QUOTA_TOPICS;
    if (rule == RK_QUOTA_NONE) return true;
    if (is_redrive)
        return charge_rules(write, rule, request->topic, (struct rk_amount){ITEM_BYTES, 1});
    return request->message_count == 0 ||
           charge_rules(write, rule, request->messages[0].origin.source,
                        cost_of_messages(request));
}

static uint64_t value_size_of(const struct rk_request *request)
{
    return padded(request->op == RK_OP_CACHE_ADD ? COUNTER_BYTES
                                                 : request->value.bytes.size);
}

static bool charge_entry(struct write *write, const struct rk_request *request)
{
    struct rk_amount cost = {
        ITEM_BYTES + padded(request->key.size) + value_size_of(request), 1};
    write->area = RK_QUOTA_CACHES;
    return charge_rules(write, match(write, request->cache, request->key), RK_SLICE_EMPTY,
                        cost);
}

static bool charge_locks(struct write *write, const struct rk_request *request)
{
    write->area = RK_QUOTA_LOCKS;
    for (uint32_t i = 0; i < request->resource_count; i++) {
        struct rk_slice name = request->resources[i].resource;
        struct rk_amount cost = {LOCK_BYTES + name.size + request->owner.size, 1};
        if (!charge_rules(write, match(write, RK_SLICE_EMPTY, name), RK_SLICE_EMPTY, cost))
            return false;
    }
    return true;
}

/* The relay moves follow-up messages freely within a quota, so jobs that each start several
 * others have to be stopped here. */
static bool charge_follow_ups(struct write *write, const struct rk_request *request)
{
    write->area = RK_QUOTA_TOPICS;
    write->uses_reserve = true;
    for (uint32_t i = 0; i < request->message_count; i++) {
        const struct rk_message_in *message = &request->messages[i];
        int32_t rule = match(write, RK_SLICE_EMPTY, rk_topic_base(message->topic));
        if (!charge_rules(write, rule, RK_SLICE_EMPTY, rk_quota_message_cost(message)))
            return false;
    }
    return true;
}

rk_write_charger *rk_write_charger_of(const struct rk_request *request)
{
    switch (request->op) {
    /* A single follow-up message replaces the acked one. */
    case RK_OP_QUEUE_ACK: return request->message_count > 1 ? charge_follow_ups : NULL;
    case RK_OP_QUEUE_PUBLISH:
    case RK_OP_QUEUE_REDRIVE:
    case RK_OP_DELIVER: return charge_topic;
    case RK_OP_CACHE_PUT:
    case RK_OP_CACHE_ADD: return charge_entry;
    case RK_OP_LOCK_ACQUIRE: return charge_locks;
    default: return NULL;
    }
}

static void set_cost(struct write *write, struct rk_amount cost)
{
    for (uint32_t i = 0; i < write->charge_count; i++)
        write->charges[i].cost = cost;
}

void rk_write_cut(struct write *write, uint32_t count)
{
    write->request->message_count = count;
    set_cost(write, cost_of_messages(write->request));
}

static bool has_owner(const struct rk_reply *info, struct rk_slice owner)
{
    for (uint32_t i = 0; i < info->holder_count; i++)
        if (rk_slice_is_equal(info->holders[i].owner, owner)) return true;
    for (uint32_t i = 0; i < info->waiter_count; i++)
        if (rk_slice_is_equal(info->waiters[i].owner, owner)) return true;
    return false;
}

/* The engine grants no set of locks of which the owner already holds only some. */
static void discount_lock(struct write *write, const struct rk_reply *info)
{
    if (has_owner(info, write->request->owner))
        set_cost(write, (struct rk_amount){0});
    else if (write->request->resource_count == 1 &&
             info->holder_count + info->waiter_count > 0)
        set_cost(write, (struct rk_amount){write->charges[0].cost.bytes, 0});
}

static void discount_entry(struct write *write, const struct rk_reply *entry)
{
    uint64_t before = padded(entry->value.bytes.size),
             after = value_size_of(write->request);
    bool grows = write->request->op == RK_OP_CACHE_PUT && after > before;
    set_cost(write, (struct rk_amount){grows ? after - before : 0, 0});
}

/* The outboxes of a topic with subscriptions hold what was delivered to it. Those of
 * another topic hold follow-ups and dead letters, which may wait for this very delivery. */
static bool is_drained(const struct rk_reply *info)
{
    const struct rk_topic_stats *stats = info->topic_stats;
    if (info->status != RK_OK || stats == NULL) return info->status == RK_ENOENT;
    return stats->ready + stats->delayed + stats->in_flight == 0 &&
           (stats->subscriptions == 0 || stats->outbox == 0);
}

static bool comes_from_quota(const struct write *write)
{
    const struct rk_quota_rules *rules = &write->module->rules;
    struct rk_slice source = rk_topic_base(write->request->messages[0].origin.source);
    for (int32_t rule = match(write, RK_SLICE_EMPTY, source); rule != RK_QUOTA_NONE;
         rule = rules->items[rule].parent)
        if (!rk_amount_is_zero(write->module->states[rule]->max)) return true;
    return false;
}

static void on_looked_up(void *context, const struct rk_reply *reply)
{
    struct write *write = context;
    write->lookup_id = 0;
    write->lookup = LOOKUP_DONE;
    if (write->request->op == RK_OP_DELIVER) {
        write->may_be_deadlocked = is_drained(reply);
        return;
    }
    if (reply->status != RK_OK) return;
    if (write->area == RK_QUOTA_LOCKS)
        discount_lock(write, reply);
    else if (reply->found && write->area == RK_QUOTA_CACHES)
        discount_entry(write, reply);
    else if (reply->found)
        set_cost(write, (struct rk_amount){0});
}

/* False: no lookup could change the decision. */
static bool lookup_init(struct rk_request *out, const struct write *write)
{
    struct rk_request *request = write->request;
    if (write->area == RK_QUOTA_LOCKS) {
        rk_request_init(out, RK_OP_LOCK_INFO);
        out->resource = request->resources[0].resource;
        RK_SET(out, RESOURCE);
    } else if (write->area == RK_QUOTA_CACHES) {
        rk_request_init(out, RK_OP_CACHE_GET);
        out->keys = (struct rk_strings){&request->key, 1};
        out->cache = request->cache;
        out->consistency = RK_CONSISTENCY_LINEARIZABLE;
        RK_SET(out, KEYS);
        RK_SET(out, CONSISTENCY);
        if (out->cache.size != 0) RK_SET(out, CACHE);
    } else if (request->op == RK_OP_DELIVER) {
        rk_request_init(out, RK_OP_QUEUE_INFO);
        out->topic = request->topic;
        RK_SET(out, TOPIC);
        return comes_from_quota(write);
    } else {
        rk_request_init(out, RK_OP_TOPIC_WATCH);
        out->topic = request->topic;
        out->target_client = request->client;
        out->target_seq = request->seq;
        RK_SET(out, TOPIC);
        RK_SET(out, TARGET_CLIENT);
        RK_SET(out, TARGET_SEQ);
        return request->topic.size != 0 && request->client.size != 0 && request->seq != 0;
    }
    return true;
}

void rk_quota_look_up_held(struct rk_quota_state *quota)
{
    uint32_t steps = 0;
    rk_list_each (link, &quota->held) {
        struct write *write = RK_CONTAINER(link, struct write, link);
        struct rk_request request;
        if (steps++ == RK_QUOTA_STEPS_MAX) return;
        if (write->lookup != LOOKUP_NONE) continue;
        if (lookup_init(&request, write))
            write->lookup_id =
                rk_broker_send(write->module->broker, &request, on_looked_up, write);
        write->lookup = write->lookup_id != 0 ? LOOKUP_RUNNING : LOOKUP_DONE;
    }
}
