/* Before a write is rejected, lookups correct its estimate and its standing. The write may
 * be a retry, replace a cache entry, concern a lock or a tenant that exists, or go to a
 * topic that is not the cause of the shortage. */
#include "broker/quotas/write.h"

static void set_cost(struct write *write, uint64_t bytes)
{
    for (uint32_t i = 0; i < write->charge_count; i++)
        write->charges[i].cost = (struct rk_amount){.bytes = bytes};
}

static void start(struct write *write, const struct rk_request *request,
                  rk_broker_done done)
{
    write->lookup_id = rk_broker_send(write->module->broker, request, done, write);
    write->lookup = write->lookup_id != 0 ? LOOKUP_RUNNING : LOOKUP_DONE;
}

static struct write *ended(void *context)
{
    struct write *write = context;
    write->lookup_id = 0;
    write->lookup = LOOKUP_DONE;
    return write;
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
static void on_lock(void *context, const struct rk_reply *info)
{
    struct write *write = ended(context);
    if (info->status != RK_OK) return;
    if (has_owner(info, write->request->owner))
        set_cost(write, 0);
    else if (write->request->resource_count == 1 &&
             info->holder_count + info->waiter_count > 0)
        set_cost(write, write->charges[0].cost.bytes);
}

static void look_up_lock(struct write *write)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_LOCK_INFO);
    request.resource = write->request->resources[0].resource;
    RK_SET(&request, RESOURCE);
    start(write, &request, on_lock);
}

static void on_entry(void *context, const struct rk_reply *reply)
{
    struct write *write = ended(context);
    if (reply->status == RK_OK &&
        reply->entry_count == rk_request_key_count(write->request))
        rk_write_charge_replacing(write, reply->entries);
}

static void look_up_entry(struct write *write)
{
    struct rk_slice keys[RK_BATCH_MAX];
    struct rk_request request;
    rk_request_init(&request, RK_OP_CACHE_GET);
    request.keys = (struct rk_strings){keys, rk_request_key_count(write->request)};
    for (uint32_t i = 0; i < request.keys.count; i++)
        keys[i] = rk_request_key(write->request, i);
    request.is_bulk = true;
    request.cache = write->request->cache;
    request.consistency = RK_CONSISTENCY_LINEARIZABLE;
    RK_SET(&request, KEYS);
    RK_SET(&request, CONSISTENCY);
    if (request.cache.size != 0) RK_SET(&request, CACHE);
    start(write, &request, on_entry);
}

static void look_up_topic(struct write *write);

static void on_jobset(void *context, const struct rk_reply *info)
{
    struct write *write = ended(context);
    if (info->status == RK_OK)
        set_cost(write, 0);
    else
        look_up_topic(write);
}

static void look_up_jobset(struct write *write)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_JOBSET_INFO);
    request.topic = write->request->topic;
    request.name = write->request->name;
    RK_SET(&request, TOPIC);
    RK_SET(&request, NAME);
    start(write, &request, on_jobset);
}

static void ask_for_selected(struct write *write, enum rk_op op, rk_broker_done done)
{
    struct rk_request request;
    rk_request_init(&request, op);
    request.topic = write->request->topic;
    request.tenant = write->request->tenant;
    request.group = write->request->group;
    request.limit = 1;
    RK_SET(&request, TOPIC);
    RK_SET(&request, LIMIT);
    rk_fields_add(request.given,
                  request.tenant.size != 0 ? RK_FIELD_BY_TENANT : RK_FIELD_BY_GROUP);
    start(write, &request, done);
}

static void on_messages(void *context, const struct rk_reply *reply)
{
    struct write *write = ended(context);
    if (reply->status == RK_OK && reply->tenant_count + reply->message_count != 0)
        set_cost(write, 0);
}

/* A full quota must not keep an operator from stopping whatever has filled it. */
static void on_control(void *context, const struct rk_reply *reply)
{
    struct write *write = ended(context);
    if (reply->status != RK_OK) return;
    if (reply->control_count != 0)
        set_cost(write, 0);
    else if (write->op == RK_OP_QUEUE_PAUSE)
        ask_for_selected(write,
                         write->request->tenant.size != 0 ? RK_OP_QUEUE_TENANTS
                                                          : RK_OP_QUEUE_PEEK,
                         on_messages);
}

static bool comes_from_quota(const struct write *write)
{
    return write->op == RK_OP_DELIVER &&
           rk_quotas_cover(write->module, write->request->messages[0].origin.source);
}

/* The outboxes of a topic with subscriptions hold what was delivered to it. Those of
 * another topic hold follow-ups and dead letters, which may wait for this very delivery. */
static bool is_drained(const struct rk_topic_stats *stats)
{
    return stats->ready + stats->delayed + stats->in_flight == 0 &&
           (stats->subscriptions == 0 || stats->outbox == 0);
}

/* NULL: the lookup has failed. */
static const struct rk_topic_stats *stats_of(const struct rk_reply *info)
{
    static const struct rk_topic_stats absent;
    return info->status == RK_ENOENT ? &absent : info->topic_stats;
}

static void ask_for_topic(struct write *write, struct rk_slice topic, rk_broker_done done)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_INFO);
    request.topic = topic;
    RK_SET(&request, TOPIC);
    start(write, &request, done);
}

/* An early stage can use up the reserve with its job sets, and only the later stages free
 * it. A set on a drained topic therefore gets a further one. */
static bool feeds_set(const struct write *write)
{
    return write->uses_reserve &&
           (write->op == RK_OP_JOBSET_OPEN || write->request->jobset.size != 0);
}

static void on_topic(void *context, const struct rk_reply *info)
{
    struct write *write = ended(context);
    const struct rk_topic_stats *stats = stats_of(info);
    if (stats == NULL) return;
    write->knows_outboxes = true;
    write->outboxes = (struct rk_amount){.waiting_bytes = stats->outbox_bytes,
                                         .waiting_objects = stats->outbox};
    write->feeds_drained_topic = comes_from_quota(write) && is_drained(stats);
    /* Open sets must not pile up in the space that their jobs need. */
    write->feeds_drained_set = feeds_set(write) && is_drained(stats) &&
                               (write->op != RK_OP_JOBSET_OPEN || stats->jobsets_open == 0);
}

static void look_up_topic(struct write *write)
{
    bool is_needed = comes_from_quota(write) || feeds_set(write);
    for (uint32_t i = 0; i < write->charge_count; i++)
        is_needed |= write->charges[i].cost.waiting_objects != 0;
    write->lookup = LOOKUP_DONE;
    write->knows_outboxes = false;
    if (!is_needed) return;

    const struct rk_quota_state *quota = write->charges[0].quota;
    write->admitted_before = quota->admitted;
    rk_amount_subtract(&write->admitted_before, quota->gauges[RK_QUOTA_TOPICS].in_flight);
    ask_for_topic(write, write->topic, on_topic);
}

/* An early stage of a pipeline can use up the reserve for acks. The later stages free it,
 * so an ack whose follow-ups go to drained topics gets a further one. */
static void on_next_stage(void *context, const struct rk_reply *info)
{
    struct write *write = ended(context);
    const struct rk_request *ack = write->request;
    if (stats_of(info) != NULL && is_drained(stats_of(info))) {
        struct rk_slice topic = ack->messages[write->drained_count].topic;
        while (write->drained_count < ack->message_count &&
               rk_slice_is_equal(ack->messages[write->drained_count].topic, topic))
            write->drained_count++;
        if (write->drained_count < ack->message_count) {
            ask_for_topic(write, ack->messages[write->drained_count].topic, on_next_stage);
            return;
        }
    }
    look_up_topic(write);
}

static void on_request_id(void *context, const struct rk_reply *reply)
{
    struct write *write = ended(context);
    if (reply->status == RK_OK && reply->found)
        set_cost(write, 0);
    else
        look_up_topic(write);
}

static void look_up(struct write *write)
{
    const struct rk_request *original = write->request;
    struct rk_request request;
    if (write->area == RK_QUOTA_LOCKS) {
        look_up_lock(write);
    } else if (write->area == RK_QUOTA_CACHES) {
        look_up_entry(write);
    } else if (write->op == RK_OP_JOBSET_OPEN) {
        look_up_jobset(write);
    } else if (write->op == RK_OP_QUEUE_PAUSE || write->op == RK_OP_QUEUE_PLAN) {
        ask_for_selected(write, RK_OP_QUEUE_CONTROLS, on_control);
    } else if (write->op == RK_OP_QUEUE_ACK && original->message_count == 0) {
        write->lookup = LOOKUP_DONE;
    } else if (write->op == RK_OP_QUEUE_ACK) {
        ask_for_topic(write, original->messages[0].topic, on_next_stage);
    } else if (rk_broker_watch_init(&request, original)) {
        start(write, &request, on_request_id);
    } else {
        look_up_topic(write);
    }
}

void rk_quota_look_up_held(struct rk_quota_state *quota)
{
    uint32_t steps = 0;
    rk_list_each (link, &quota->held) {
        struct write *write = RK_CONTAINER(link, struct write, link);
        if (steps++ == RK_QUOTA_STEPS_MAX) return;
        if (write->lookup == LOOKUP_NONE)
            look_up(write);
        else if (rk_write_is_outdated(write))
            look_up_topic(write);
    }
}
