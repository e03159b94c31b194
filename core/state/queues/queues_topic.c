#include "base/alloc.h"
#include "base/assert.h"
#include "base/slot.h"
#include "state/kernel/meter.h"
#include "state/queues/cold/cold.h"
#include "state/queues/tenants/flow.h"
#include "state/queues/jobs/jobs.h"
#include "state/queues/outbox/outbox_queue.h"

struct rk_topic *rk_topic_find(const struct rk_machine *machine, struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&machine->queues->topics, name);
    return node != NULL ? RK_CONTAINER(node, struct rk_topic, node) : NULL;
}

struct rk_topic_settings rk_topic_settings_usual(bool is_dead)
{
#define DEFAULT(FIELD, name, unit, initial, ...) .name = (initial),
    struct rk_topic_settings settings = {RK_TOPIC_SETTINGS(DEFAULT)};
    if (is_dead) settings.deliveries_max = 0;
    return settings;
}

enum rk_status rk_topic_enter_unlisted(struct rk_machine *machine, struct rk_slice name,
                                       uint64_t id, struct rk_topic **out)
{
    struct rk_topic *topic = rk_calloc(1, sizeof(*topic) + name.size);
    if (topic == NULL) return RK_ENOMEM;
    if (rk_object_enter(machine, &topic->object, RK_OBJECT_TOPIC, id) != RK_OK) {
        rk_free(topic);
        return RK_ENOMEM;
    }
    memcpy(topic->name, name.data, name.size);
    topic->name_size = (uint32_t)name.size;
    topic->slot = (uint16_t)rk_slot_of_topic(name);
    rk_list_init(&topic->windows);
    rk_map_init(&topic->groups);
    rk_ready_init(&topic->ready);
    rk_object_count(machine, &topic->object, (uint32_t)(RK_TOPIC_BYTES + name.size));
    rk_topic_uncount(machine, topic);
    if (id == 0) rk_topic_watch(machine, topic);
    *out = topic;
    return RK_OK;
}

enum rk_status rk_topic_enter(struct rk_machine *machine, struct rk_slice name, uint64_t id,
                              struct rk_topic **out)
{
    struct rk_topic *topic;
    enum rk_status status = rk_topic_enter_unlisted(machine, name, id, &topic);
    if (status != RK_OK) return status;
    topic->node.key = topic->name_node.name = rk_topic_name(topic);
    topic->is_dead = rk_topic_base(name).size != name.size;
    topic->settings = rk_topic_settings_usual(topic->is_dead);
    status = rk_map_insert(&machine->queues->topics, &topic->node);
    if (status != RK_OK) {
        rk_topic_leave(machine, topic);
        return status == RK_EEXIST ? RK_EPROTO : status;
    }
    rk_names_insert(&machine->queues->names, &topic->name_node);
    machine->queues->live_count += !topic->is_dead;
    *out = topic;
    return RK_OK;
}

/* Windows that remain stay linked to each other until they expire. */
void rk_topic_leave(struct rk_machine *machine, struct rk_topic *topic)
{
    RK_ASSERT(topic->controls == NULL);
    rk_topic_forget_figures(machine, topic);
    rk_object_leave(machine, &topic->object);
    rk_list_remove(&topic->windows);
    rk_map_fini(&topic->groups);
    rk_ready_fini(&topic->ready);
    rk_free(topic->ttl_steps);
    rk_free(topic);
}

enum rk_status rk_topic_count_expired(struct rk_machine *machine, struct rk_topic *topic)
{
    if (topic->outbox != NULL) topic = rk_topic_find(machine, rk_topic_name(topic));
    if (topic == NULL) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &topic->object);
    if (status == RK_OK) topic->expired++;
    return status;
}

struct rk_topic *rk_topic_dead(const struct rk_machine *machine,
                               const struct rk_topic *topic)
{
    if (topic->is_dead) return NULL;
    struct rk_slice suffix = RK_TOPIC_DEAD_SUFFIX;
    uint8_t name[2 * RK_NAME_MAX];
    RK_ASSERT(topic->name_size + suffix.size <= sizeof(name));
    memcpy(name, topic->name, topic->name_size);
    memcpy(name + topic->name_size, suffix.data, suffix.size);
    return rk_topic_find(machine, rk_slice_of(name, topic->name_size + suffix.size));
}

static uint32_t cost_of(size_t size)
{
    return (uint32_t)(RK_MESSAGE_BYTES + (size + 15) / 16 * 16);
}

uint32_t rk_message_cost(const struct rk_message *message)
{
    if (message->encoding == RK_MESSAGE_ENTRY) return rk_outbox_message_cost(message);
    return cost_of(message->data_size + rk_message_headers_size(message) +
                   message->group_size + message->tenant_size + message->source_size);
}

uint32_t rk_publish_cost(const struct rk_message_in *in)
{
    return cost_of(in->data.bytes.size + rk_headers_size(in->headers) +
                   rk_stored_group_size(in) + in->tenant.size +
                   (in->origin.is_dead_letter ? in->origin.source.size : 0));
}

/* NULL if the topic has no flow. */
static struct rk_tenant *tenant_of(const struct rk_message *message)
{
    const struct rk_topic *topic = message->topic;
    return topic->flow != NULL ? rk_tenant_find(topic, rk_message_tenant(message)) : NULL;
}

void rk_message_recount(struct rk_machine *machine, struct rk_message *message)
{
    uint64_t before = message->object.bytes;
    rk_object_count(machine, &message->object, rk_message_cost(message));
    if (message->topic == NULL) return;
    message->topic->bytes += message->object.bytes - before;
    if (message->topic->cost_max < message->object.bytes)
        message->topic->cost_max = message->object.bytes;
    if (message->is_spillable)
        message->topic->spillable_bytes += message->object.bytes - before;
    struct rk_tenant *tenant = tenant_of(message);
    if (tenant != NULL) tenant->bytes += message->object.bytes - before;
}

void rk_message_forget_source(struct rk_machine *machine, struct rk_message *message)
{
    if (message->source_size == 0) return;
    message->source_size = 0;
    rk_message_recount(machine, message);
}

uint64_t rk_topic_deliverable(const struct rk_topic *topic, uint64_t now)
{
    if (topic->is_paused) return 0;
    return topic->flow != NULL ? rk_flow_allowance(topic->flow, now) : topic->ready.count;
}

void rk_topic_tell_ready(struct rk_apply *apply, struct rk_topic *topic)
{
    if (apply == NULL || topic->event_index == apply->index ||
        rk_topic_deliverable(topic, apply->now) == 0)
        return;
    topic->event_index = apply->index;
    struct rk_event event = {.kind = RK_EVENT_TOPIC_READY, .topic = rk_topic_name(topic)};
    rk_event_emit(apply, &event);
}

struct rk_ref rk_message_first_ready(const struct rk_topic *topic)
{
    return topic->flow != NULL ? rk_flow_next(topic->flow) : rk_ready_first(&topic->ready);
}

static struct rk_ready *ready_of(const struct rk_message *message, struct rk_tenant *tenant)
{
    return tenant != NULL ? tenant->ready : &message->topic->ready;
}

static enum rk_status ready_insert(struct rk_apply *apply, struct rk_message *message,
                                   struct rk_tenant *tenant)
{
    enum rk_status status = rk_ready_insert(ready_of(message, tenant), message);
    if (status != RK_OK) return status;
    if (tenant != NULL) rk_tenant_schedule(tenant);
    message->ready_ms = apply != NULL ? apply->now : message->published_ms;
    rk_topic_tell_ready(apply, message->topic);
    return RK_OK;
}

void rk_topic_count(struct rk_topic *topic, struct rk_tenant *tenant,
                    enum rk_message_state state, uint64_t sign, uint64_t bytes)
{
    topic->message_count += sign;
    topic->bytes += sign * bytes;
    topic->state_counts[state] += sign;
    if (topic->message_count == 0) topic->cost_max = 0;
    if (sign == 1 && topic->cost_max < bytes) topic->cost_max = (uint32_t)bytes;
    if (topic->outbox != NULL) rk_outbox_count(topic->outbox, sign, sign * bytes);
    if (tenant == NULL) return;
    tenant->bytes += sign * bytes;
    tenant->state_counts[state] += sign;
}

/* The index of cold messages has no timers that restart with a new leader. */
static bool can_spill(const struct rk_message *message)
{
    return message->state == RK_MESSAGE_READY ||
           (message->state == RK_MESSAGE_DELAYED && message->object.timer.is_absolute);
}

/* sign is that of rk_topic_count. */
static void count(struct rk_message *message, struct rk_tenant *tenant, uint64_t sign)
{
    struct rk_topic *topic = message->topic;
    rk_topic_count(topic, tenant, (enum rk_message_state)message->state, sign,
                   message->object.bytes);
    rk_outbox_count_retained(topic, (struct rk_ref){.hot = message}, sign);
    if (rk_message_may_block(message))
        rk_index_change(&topic->blocking, message, RK_INDEX_BLOCKING, sign);
    if (message->is_spillable) topic->spillable_bytes -= message->object.bytes;
    message->is_spillable = sign == 1 && can_spill(message);
    if (message->is_spillable) topic->spillable_bytes += message->object.bytes;
}

/* After a message of the tenant left the state `before`. The end of a delivery can make
 * other messages deliverable. */
static void reschedule(struct rk_apply *apply, struct rk_tenant *tenant, uint8_t before)
{
    const struct rk_flow *flow = tenant->flow;
    rk_tenant_schedule(tenant);
    if (before == RK_MESSAGE_IN_FLIGHT && (flow->topic->settings.in_flight_max != 0 ||
                                           rk_tenant_limits(tenant).in_flight_max != 0))
        rk_topic_tell_ready(apply, flow->topic);
}

static bool is_poppable(const struct rk_message *message)
{
    return message->state == RK_MESSAGE_READY && !rk_message_is_purged(message) &&
           (message->group == NULL ||
            (rk_group_next(message->topic, message->group->digest, 0).hot == message &&
             !rk_group_is_paused(message->topic, message->group->digest)));
}

enum rk_status rk_message_attach(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_message *message, struct rk_topic *topic)
{
    message->topic = topic;
    rk_meter_reassign(machine, &message->object);
    message->topic_id = topic->object.id;
    enum rk_status status = rk_order_insert(message);
    if (status != RK_OK || rk_message_is_purged(message)) return status;
    struct rk_tenant *tenant = NULL;
    if (topic->flow != NULL || message->tenant_size != 0) {
        status = rk_tenant_join(&tenant, machine, topic, rk_message_tenant(message));
        if (status != RK_OK) return status;
        if (message->tenant_size != 0)
            rk_index_change(&tenant->messages, message, RK_INDEX_TENANT, 1);
    }
    count(message, tenant, 1);
    if (is_poppable(message)) return ready_insert(apply, message, tenant);
    if (tenant != NULL) rk_tenant_schedule(tenant); /* a restored one may be in flight */
    return RK_OK;
}

enum rk_status rk_message_arrive(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_message *message, struct rk_topic *topic)
{
    message->order = ++topic->order;
    message->requeue_order = 0;
    message->state = RK_MESSAGE_READY;
    rk_ttl_take(machine, message, topic, 0);
    if (message->expires_at != 0)
        rk_timer_start_at(machine, &message->object, message->expires_at);
    else
        rk_timer_stop(machine, &message->object);
    rk_job_announce(apply, topic, message->object.id);
    enum rk_status status = rk_message_attach(machine, apply, message, topic);
    if (status != RK_OK || topic->jobsets.all == 0) return status;
    return machine->queues->sets->arrived(machine, apply, message);
}

enum rk_status rk_group_unblock(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_topic *topic, struct rk_digest digest)
{
    const struct rk_ref first = rk_group_next(topic, digest, 0);
    if (first.run != NULL) rk_slot_unblock(machine, apply, first);
    if (first.hot != NULL && rk_message_is_overdue(first.hot) && apply != NULL &&
        first.hot->object.timer.duration_ms != 0) {
        enum rk_status status = rk_object_touch(machine, &first.hot->object);
        if (status == RK_OK) rk_timer_start(machine, &first.hot->object, apply->now, 0);
        return status;
    }
    if (first.hot == NULL || first.hot->state != RK_MESSAGE_READY ||
        rk_message_is_purged(first.hot) || rk_ready_has(first.hot) ||
        rk_group_is_paused(topic, digest))
        return RK_OK;
    return ready_insert(apply, first.hot, tenant_of(first.hot));
}

void rk_group_block(const struct rk_machine *machine, struct rk_topic *topic,
                    struct rk_digest digest)
{
    const struct rk_ref first = rk_group_next(topic, digest, 0);
    if (!rk_ref_exists(first) || rk_ref_is_purged(first)) return;
    struct rk_tenant *tenant = rk_ref_tenant(machine, first);
    struct rk_ready *ready = tenant != NULL ? tenant->ready : &topic->ready;
    if (first.hot != NULL)
        rk_ready_remove(ready, first.hot);
    else if ((first.run->flags[first.slot] & RK_SLOT_POPPABLE) != 0)
        rk_ready_remove_cold(ready, rk_slot_lane(first), first.slot);
    if (tenant != NULL) rk_tenant_schedule(tenant);
}

static enum rk_status detach(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_message *message, bool unblocks_group)
{
    struct rk_tenant *tenant = tenant_of(message);
    bool has_group = unblocks_group && message->group != NULL;
    const struct rk_digest digest =
        has_group ? message->group->digest : (struct rk_digest){0};
    rk_order_remove(message);
    if (!rk_message_is_purged(message)) {
        rk_ready_remove(ready_of(message, tenant), message);
        count(message, tenant, UINT64_MAX);
        if (tenant != NULL) reschedule(apply, tenant, message->state);
        if (message->tenant_size != 0) {
            rk_index_change(&tenant->messages, message, RK_INDEX_TENANT, UINT64_MAX);
            tenant->flow->active_count -= rk_tenant_message_count(tenant) == 0;
        }
    }
    enum rk_status status =
        has_group ? rk_group_unblock(machine, apply, message->topic, digest) : RK_OK;
    message->topic = NULL;
    return status == RK_OK && tenant != NULL ? rk_tenant_release(machine, tenant) : status;
}

enum rk_status rk_message_detach(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_message *message)
{
    return detach(machine, apply, message, true);
}

enum rk_status rk_message_lift(struct rk_machine *machine, struct rk_apply *apply,
                               struct rk_message *message)
{
    return detach(machine, apply, message, false);
}

enum rk_status rk_message_move(struct rk_apply *apply, struct rk_message *message,
                               enum rk_message_state state)
{
    struct rk_tenant *tenant = tenant_of(message);
    uint8_t before = message->state;
    rk_ready_remove(ready_of(message, tenant), message);
    count(message, tenant, UINT64_MAX);
    message->state = (uint8_t)state;
    count(message, tenant, 1);
    rk_job_announce(apply, message->topic, message->object.id);
    if (is_poppable(message)) return ready_insert(apply, message, tenant);
    if (tenant != NULL) reschedule(apply, tenant, before);
    return RK_OK;
}

enum rk_status rk_message_discard(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_message *message)
{
    enum rk_status status = rk_object_touch(machine, &message->object);
    if (status == RK_OK) status = rk_dedup_release(machine, message);
    if (status == RK_OK) status = rk_message_detach(machine, apply, message);
    if (status != RK_OK) return status;
    rk_object_leave(machine, &message->object);
    rk_message_free(&message->object);
    return RK_OK;
}

enum rk_status rk_message_remove(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_message *message)
{
    enum rk_status status = rk_job_end(machine, apply, rk_job_of(message), RK_JOB_REMOVED);
    return status == RK_OK ? rk_message_discard(machine, apply, message) : status;
}

void rk_message_time_expiry(struct rk_machine *machine, struct rk_message *message)
{
    uint64_t expires_at = rk_message_expiry(message);
    if (expires_at != 0)
        rk_timer_start_at(machine, &message->object, expires_at);
    else
        rk_timer_stop(machine, &message->object);
}

enum rk_status rk_message_make_ready(struct rk_machine *machine, struct rk_apply *apply,
                                     struct rk_message *message)
{
    rk_message_time_expiry(machine, message);
    if (message->requeue_order == RK_ORDER_SNOOZED)
        message->requeue_order = ++message->topic->order;
    if (message->requeue_order == RK_ORDER_WAITING) {
        message->requeue_order = message->order;
        enum rk_status status = rk_tenant_refund(machine, tenant_of(message));
        if (status != RK_OK) return status;
    }
    return rk_message_move(apply, message, RK_MESSAGE_READY);
}

/* The ready structures forget their members without looking at them: nobody asks a purged
 * message where it stands. */
void rk_topic_purge(struct rk_topic *topic)
{
    topic->purged_order = topic->order;
    rk_ready_clear(&topic->ready);
    topic->blocking.root = NULL;
    if (topic->flow != NULL) rk_flow_purge(topic->flow);
    topic->message_count = topic->bytes = topic->spillable_bytes = 0;
    topic->cold.count = topic->cold.bytes = 0;
    topic->cost_max = 0;
    memset(topic->state_counts, 0, sizeof(topic->state_counts));
}

bool rk_topic_has_purged(const struct rk_topic *topic)
{
    struct rk_walk walk = {.topic = topic};
    return rk_ref_exists(rk_walk_next(&walk)) && walk.order <= topic->purged_order;
}

enum rk_status rk_topic_sweep(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_topic *topic)
{
    uint64_t order = 0;
    for (uint32_t left = rk_machine_step(machine, RK_PURGE_SLICE); left > 0;) {
        struct rk_walk walk = {.topic = topic, .order = order};
        if (!rk_ref_exists(rk_walk_next(&walk)) || walk.order > topic->purged_order)
            return RK_OK;
        order = walk.order;
        if (walk.at.hot != NULL) left--;
        /* A run is emptied at once, because each step of a walk may search many runs. */
        enum rk_status status = walk.at.hot != NULL
                                    ? rk_message_remove(machine, apply, walk.at.hot)
                                    : rk_run_sweep(machine, apply, walk.at, &left);
        if (status != RK_OK) return status;
    }
    if (rk_topic_has_purged(topic)) rk_timer_start(machine, &topic->object, apply->now, 0);
    return RK_OK;
}
