/* Checks tenants, limits on delivery and outboxes against slow, obvious computations. */
#include "generative.h"

#include "api/contracts/dead_letter.h"
#include "api/contracts/debounce.h"
#include "base/hash.h"
#include "state/outbox/outboxes.h"
#include "state/queues/cold/cold.h"
#include "state/queues/tenants/flow.h"
#include "state/queues/outbox/outbox_queue.h"
#include "support/jobset_check.h"

enum { SCAN_MAX = 300 }; /* larger topics are too slow to check against every tenant */

static uint64_t count_in_flight(const struct rk_topic *topic, const struct rk_slice *tenant)
{
    uint64_t count = 0;
    const struct rk_message *message = rk_topic_hot_after(topic, topic->purged_order);
    for (; message != NULL; message = rk_topic_hot_after(topic, message->order))
        count += message->state == RK_MESSAGE_IN_FLIGHT &&
                 (tenant == NULL || rk_slice_is_equal(*tenant, rk_message_tenant(message)));
    return count;
}

/* From the topic's table of controls, and not from the tenant's link to it. */
static struct rk_limits limits_of(const struct rk_topic *topic, struct rk_slice tenant)
{
    const struct rk_control *control = rk_control_of_tenant(topic, tenant);
    const struct rk_topic_settings *settings = &topic->settings;
    struct rk_limits limits = control != NULL ? control->plan : (struct rk_limits){0};
    if (limits.in_flight_max == 0) limits.in_flight_max = settings->tenant_in_flight_max;
    if (limits.rate.max == 0)
        limits.rate =
            (struct rk_rate){settings->tenant_rate_max, settings->tenant_rate_period_ms};
    return limits;
}

static bool is_paused(struct rk_ref ref, struct rk_slice tenant)
{
    const struct rk_topic *topic = rk_ref_topic(ref);
    const struct rk_control *control = rk_control_of_tenant(topic, tenant);
    return (control != NULL && control->is_paused) ||
           (rk_ref_group(ref) != NULL && rk_group_is_paused(topic, *rk_ref_group(ref)));
}

/* --- around each delivery */

void delivery_watch_begin(struct delivery_watch *watch, const struct rk_machine *machine,
                          struct rk_slice encoded)
{
    enum rk_op op = rk_request_op(encoded);
    struct rk_request request;
    struct rk_arena arena;
    watch->topic = NULL;
    if (op == RK_OP_QUEUE_CONFIGURE || op == RK_OP_QUEUE_PLAN || op == RK_OP_QUEUE_DROP)
        watch->meter_count = 0;
    if (op != RK_OP_QUEUE_CONSUME) return;
    rk_arena_init(&arena);
    if (rk_request_decode(&request, encoded, &arena) == RK_OK)
        watch->topic = rk_topic_find(machine, request.topic);
    if (watch->topic != NULL) watch->delivered = watch->topic->delivered;
    rk_arena_fini(&arena);
}

/* GCRA, which is a different algorithm from the machine's. */
static void check_rate(struct delivery_watch *watch, uint64_t key, struct rk_rate limit,
                       uint64_t now)
{
    uint64_t rate = limit.max, period_ms = rk_period_ms(limit.period_ms);
    uint32_t at = 0;
    while (at < watch->meter_count && watch->meters[at].key != key)
        at++;
    if (rate == 0 || at == METERS_MAX) return;
    if (at == watch->meter_count)
        watch->meters[watch->meter_count++] = (struct meter){key, 0};
    uint64_t *due = &watch->meters[at].due;
    *due = (*due > now * rate ? *due : now * rate) + period_ms;
    if (*due > (now + period_ms) * rate) fail("deliveries exceed a rate limit");
}

/* Within a response, the messages of a group are its oldest, in order and without gaps. */
static void check_group_order(const struct rk_topic *topic, const struct rk_reply *reply)
{
    uint64_t order = 0;
    for (uint32_t i = 0; i < reply->message_count; i++) {
        const struct rk_delivery_out *line = &reply->messages[i];
        if (line->group.size == 0) continue;
        bool is_follower = i != 0 && rk_slice_is_equal(line->group, line[-1].group);
        const struct rk_ref next =
            rk_group_next(topic, rk_digest_of(line->group), is_follower ? order : 0);
        if (next.hot == NULL || next.hot != line->blob)
            fail("a consume breaks the order of a group");
        order = next.hot->order;
    }
}

static void check_nothing_hidden(const struct rk_reply *reply)
{
    for (uint32_t i = 0; i < reply->message_count; i++) {
        const struct rk_headers headers = reply->messages[i].headers;
        for (uint32_t j = 0; j < headers.count; j++)
            if (rk_slice_has_prefix(headers.items[j].name, RK_SLICE_LITERAL("\0")))
                fail("a consumer sees a hidden header");
    }
}

void check_deliveries(struct delivery_watch *watch, const struct rk_reply *reply,
                      uint64_t now)
{
    const struct rk_topic *topic = watch->topic;
    if (topic == NULL || topic->delivered == watch->delivered) return; /* a retry */
    check_group_order(topic, reply);
    check_nothing_hidden(reply);
    const struct rk_topic_settings limits = topic->settings;
    if (limits.in_flight_max != 0 && count_in_flight(topic, NULL) > limits.in_flight_max)
        fail("a consume exceeds in_flight_max");
    for (uint32_t i = 0; i < reply->message_count; i++) {
        const struct rk_slice *tenant = &reply->messages[i].tenant;
        const struct rk_limits own = limits_of(topic, *tenant);
        struct rk_message *message = (void *)(uintptr_t)reply->messages[i].blob;
        if (is_paused((struct rk_ref){.hot = message}, *tenant) || topic->is_paused)
            fail("a paused message is delivered");
        if (rk_group_is_hidden(rk_message_group(message)) && message->group != NULL &&
            rk_group_next(topic, message->group->digest, 0).hot != message)
            fail("debounced deliveries overlap");
        check_rate(watch, topic->object.id,
                   (struct rk_rate){limits.rate_max, limits.rate_period_ms}, now);
        check_rate(watch, rk_hash_seeded(*tenant, topic->object.id), own.rate, now);
        if (own.in_flight_max != 0 && topic->message_count <= SCAN_MAX &&
            count_in_flight(topic, tenant) > own.in_flight_max)
            fail("a consume exceeds the in_flight_max of a tenant");
    }
}

/* --- the whole state */

static bool is_blocked_by_group(struct rk_ref ref)
{
    if (ref.hot != NULL ? ref.hot->group == NULL
                        : (ref.run->flags[ref.slot] & RK_SLOT_GROUP) == 0)
        return false;
    struct rk_digest digest =
        ref.hot != NULL ? ref.hot->group->digest : ref.run->groups[ref.slot].digest;
    return rk_ref_order(rk_group_next(rk_ref_topic(ref), digest, 0)) != rk_ref_order(ref);
}

static bool is_deliverable(struct rk_ref ref, const struct rk_tenant *tenant)
{
    const struct rk_limits limits = limits_of(rk_ref_topic(ref), tenant->node.key);
    if (rk_ref_state(ref) != RK_MESSAGE_READY || is_blocked_by_group(ref) ||
        is_paused(ref, tenant->node.key))
        return false;
    if (limits.rate.max != 0 && tenant->is_throttled) return false;
    return limits.in_flight_max == 0 ||
           count_in_flight(rk_ref_topic(ref), &tenant->node.key) < limits.in_flight_max;
}

static const struct rk_lane *lane_of(struct rk_ref ref)
{
    return &ref.run->lanes[rk_run_value(ref.run, RK_COLUMN_LANE, ref.slot)];
}

static uint64_t rank_of(struct rk_ref ref)
{
    uint64_t order = ref.hot != NULL ? ref.hot->requeue_order : lane_of(ref)->requeue_order;
    return order != 0 ? order : rk_ref_order(ref);
}

static const struct rk_tenant *tenant_of(const struct rk_machine *machine,
                                         struct rk_ref ref)
{
    if (ref.hot != NULL) return rk_tenant_find(ref.hot->topic, rk_message_tenant(ref.hot));
    uint64_t id = lane_of(ref)->tenant_id;
    return id != 0 ? (const void *)rk_object_find(machine, RK_OBJECT_TENANT, id)
                   : rk_tenant_find(ref.run->topic, RK_SLICE_EMPTY);
}

/* The next message has the highest priority, and then the tenant that waited longest. */
static void check_next(const struct rk_machine *machine, const struct rk_topic *topic)
{
    struct rk_ref next = {0};
    uint64_t next_turn = 0;
    struct rk_walk walk = {.topic = topic, .order = topic->purged_order};
    while (rk_ref_exists(rk_walk_next(&walk))) {
        const struct rk_tenant *tenant = tenant_of(machine, walk.at);
        if (tenant == NULL) fail("a message has no tenant");
        uint8_t priority = rk_ref_priority(walk.at);
        uint64_t turn = tenant->turns[priority];
        if (rk_ref_exists(next) &&
            (priority != rk_ref_priority(next) ? priority < rk_ref_priority(next)
             : turn != next_turn               ? turn > next_turn
                                               : rank_of(walk.at) > rank_of(next)))
            continue;
        if (!is_deliverable(walk.at, tenant)) continue;
        next = walk.at;
        next_turn = turn;
    }
    const struct rk_ref chosen = rk_message_first_ready(topic);
    if (next.hot != chosen.hot || next.run != chosen.run || next.slot != chosen.slot)
        fail("the wrong tenant is next");
    uint64_t in_flight_max = topic->settings.in_flight_max;
    bool is_blocked = !rk_ref_exists(next) || topic->is_paused ||
                      (in_flight_max != 0 && count_in_flight(topic, NULL) >= in_flight_max);
    bool is_offered = rk_topic_deliverable(topic, machine->time_ms) != 0;
    if (is_blocked && is_offered) fail("a topic offers messages that it cannot deliver");
    if (!is_blocked && !is_offered && !rk_timer_is_armed(&topic->flow->object))
        fail("a topic holds back messages, and no timer will wake its consumers");
}

static void check_tenants(const struct rk_topic *topic)
{
    uint64_t count = 0, bytes = 0, active = 0;
    rk_list_each (link, &topic->flow->tenants) {
        struct rk_tenant *tenant = RK_CONTAINER(link, struct rk_tenant, link);
        rk_tenant_refresh(tenant);
        uint64_t own = rk_tenant_message_count(tenant);
        count += own;
        bytes += tenant->bytes;
        active += own != 0 && tenant->node.key.size != 0;
        if (rk_timer_is_armed(&tenant->object)) continue;
        if (tenant->is_throttled) fail("a tenant is throttled forever");
        if (own == 0 && !rk_topic_has_purged(topic)) fail("an empty tenant stays forever");
    }
    if (count != topic->message_count || bytes != topic->bytes ||
        active != topic->flow->active_count)
        fail("the tenants do not add up to their topic");
    bool has_periods =
        (topic->settings.rate_period_ms | topic->settings.tenant_rate_period_ms) != 0;
    if (topic->flow->named_count == 0 && !rk_flow_has_limits(topic) && !has_periods &&
        !rk_timer_is_armed(&topic->flow->object))
        fail("a topic without tenants and limits still pays for them");
}

struct outbox_sum {
    uint64_t count, bytes, seq, notices;
};

static enum rk_status add_entry(void *context, const struct rk_message_in *message,
                                uint64_t appended_ms)
{
    struct outbox_sum *sum = context;
    struct rk_message_in bare = *message;
    (void)appended_ms;
    if (message->origin.seq <= sum->seq) fail("an outbox is out of order");
    bare.origin = (struct rk_origin){0};
    sum->seq = message->origin.seq;
    sum->count++;
    sum->notices += message->headers.count != 0 &&
                    rk_slice_is_equal(message->headers.items[0].name, RK_HEADER_NOTICE);
    sum->bytes += rk_publish_cost(&bare);
    return RK_OK;
}

/* Entries that are cold, or trimmed and not yet removed, are not visited. */
static void check_outbox(const struct rk_machine *machine, struct rk_outbox *outbox)
{
    const struct rk_topic *queue = outbox->queue;
    struct outbox_sum sum = {0};
    if (outbox->entry_count == 0 && (queue == NULL || !rk_timer_is_armed(&queue->object)))
        fail("an empty outbox stays");
    if (queue != NULL && (queue->cold.count != 0 || rk_timer_is_armed(&queue->object)))
        return;
    if (rk_outbox_visit(machine, outbox, 0, NULL, add_entry, &sum) != RK_OK) return;
    if (sum.seq > outbox->source->seq) fail("an outbox is ahead of its topic");
    if (sum.count != outbox->entry_count || sum.bytes != outbox->bytes)
        fail("the entries do not add up to their outbox");
    /* A drop reports the end of the topic's dead letters. */
    if (sum.notices != sum.count &&
        rk_topic_find(machine, outbox->source->name_node.name) == NULL)
        fail("an outbox outlives its topic");
}

/* Returns the bytes of the entries that stay only for a backup. */
static uint64_t check_retained(const struct rk_outbox *outbox)
{
    struct rk_walk walk = {.topic = outbox->queue};
    struct rk_account sum = {0};
    while (outbox->queue != NULL && rk_ref_exists(rk_walk_next(&walk)) &&
           walk.order <= outbox->retained_seq) {
        sum.objects++;
        sum.bytes += rk_ref_cost(walk.at);
    }
    if (sum.objects != outbox->retained.objects || sum.bytes != outbox->retained.bytes)
        fail("the retained entries of an outbox are miscounted");
    return sum.bytes;
}

static uint64_t check_source(const struct rk_machine *machine,
                             const struct rk_source *source)
{
    uint64_t count = 0, bytes = 0, retained = 0;
    struct rk_name_node *node = rk_names_first(&source->outboxes);
    for (; node != NULL;
         node = rk_names_next(&source->outboxes, RK_SLICE_EMPTY, node->name)) {
        struct rk_outbox *outbox = RK_CONTAINER(node, struct rk_outbox, name_node);
        check_outbox(machine, outbox);
        count += outbox->entry_count;
        bytes += outbox->bytes;
        retained += check_retained(outbox);
    }
    if (count != source->entry_count || bytes != source->bytes ||
        retained != source->retained.bytes)
        fail("the outboxes do not add up to their topic");
    if (!rk_source_is_used(source) && !rk_timer_is_armed(&source->object))
        fail("an unused source stays");
    if ((source->routes.count != 0 || source->routes.dead_topic.size != 0) &&
        rk_topic_find(machine, source->name_node.name) == NULL)
        fail("routes outlive their topic");
    return count;
}

void check_queues(const struct rk_machine *machine)
{
    uint64_t entry_count = 0;
    rk_list_each (link, &machine->objects) {
        const struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (object->kind == RK_OBJECT_SOURCE)
            entry_count += check_source(machine, (const void *)object);
        if (object->kind != RK_OBJECT_FLOW) continue;
        const struct rk_topic *topic =
            RK_CONTAINER_CONST(object, struct rk_flow, object)->topic;
        check_tenants(topic);
        if (topic->message_count <= SCAN_MAX) check_next(machine, topic);
    }
    if (entry_count != machine->outboxes->entry_count)
        fail("the total of outboxes is wrong");
    const char *problem = jobsets_problem(machine);
    if (problem != NULL) fail("%s", problem);
}
