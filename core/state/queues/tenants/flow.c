/* Which tenant is next, and whether the limits allow a delivery. */
#include "state/queues/tenants/flow.h"

#include "base/assert.h"
#include "state/kernel/meter.h"
#include "state/queues/cold/cold.h"

static uint64_t min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static struct rk_rate rate_of(const struct rk_topic_settings *settings)
{
    return (struct rk_rate){settings->rate_max, settings->rate_period_ms};
}

/* If the topic's bucket is empty, sets the timer to its next token and returns true. */
static bool wait_for_token(struct rk_machine *machine, struct rk_flow *flow)
{
    uint64_t at =
        rk_bucket_wake_at(&flow->bucket, rate_of(&flow->topic->settings), machine->time_ms);
    if (at != 0) rk_timer_start_at(machine, &flow->object, at);
    return at != 0;
}

/* The same for a touched tenant. Its wait counts from the bucket's own time, so the result
 * does not depend on when this is called. */
static void throttle(struct rk_machine *machine, struct rk_tenant *tenant,
                     struct rk_rate rate)
{
    uint64_t at = rk_bucket_wake_at(&tenant->bucket, rate, tenant->bucket.at_ms);
    tenant->is_throttled = at > machine->time_ms;
    if (tenant->is_throttled) rk_timer_start_at(machine, &tenant->object, at);
}

/* --- the schedule */

static bool is_before(const struct rk_tenant *a, const struct rk_tenant *b)
{
    if (a->priority != b->priority) return a->priority > b->priority;
    return a->turns[a->priority] < b->turns[b->priority];
}

bool rk_tenant_is_before(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    return is_before(RK_CONTAINER_CONST(a, struct rk_tenant, waiting_node),
                     RK_CONTAINER_CONST(b, struct rk_tenant, waiting_node));
}

static struct rk_tenant *tenant_at(struct rk_list *link)
{
    return RK_CONTAINER(link, struct rk_tenant, waiting_link);
}

static uint64_t in_flight_left(uint64_t max, const uint64_t state_counts[3])
{
    return max != 0 ? max - min(max, state_counts[RK_MESSAGE_IN_FLIGHT]) : UINT64_MAX;
}

/* It depends on no clock, so that a restored machine has the same schedule. */
static uint64_t offer_of(const struct rk_tenant *tenant)
{
    if (rk_tenant_is_paused(tenant)) return 0;
    const struct rk_limits limits = rk_tenant_limits(tenant);
    uint64_t count = min(tenant->ready->count,
                         in_flight_left(limits.in_flight_max, tenant->state_counts));
    if (limits.rate.max == 0) return count;
    if (tenant->is_throttled) return 0;
    uint64_t tokens = rk_bucket_tokens(&tenant->bucket, limits.rate, tenant->bucket.at_ms);
    return min(count, tokens != 0 ? tokens : 1);
}

void rk_tenant_unschedule(struct rk_tenant *tenant)
{
    rk_list_remove(&tenant->waiting_link);
    rk_heap_remove(&tenant->flow->returned, &tenant->waiting_node);
    tenant->flow->offered -= tenant->offered;
    tenant->offered = 0;
}

static void schedule_insert(struct rk_flow *flow, struct rk_tenant *tenant)
{
    struct rk_list *list = &flow->waiting[tenant->priority];
    if (rk_list_is_empty(list) || is_before(tenant_at(list->prev), tenant)) {
        rk_list_push_back(list, &tenant->waiting_link);
    } else {
        enum rk_status status = rk_heap_push(&flow->returned, &tenant->waiting_node);
        RK_ASSERT(status == RK_OK); /* reserved when the tenant was created */
    }
}

void rk_tenant_schedule(struct rk_tenant *tenant)
{
    struct rk_flow *flow = tenant->flow;
    uint64_t offered = offer_of(tenant);
    rk_tenant_rank(tenant);
    uint8_t priority = offered != 0 ? rk_ref_priority(rk_ready_first(tenant->ready)) : 0;
    if (offered == 0 || priority != tenant->priority) rk_tenant_unschedule(tenant);
    tenant->priority = priority;
    if (offered != 0 && tenant->offered == 0) schedule_insert(flow, tenant);
    flow->offered += offered - tenant->offered;
    tenant->offered = offered;
}

enum rk_status rk_tenant_reconsider(struct rk_machine *machine, struct rk_tenant *tenant)
{
    rk_tenant_refresh(tenant);
    if (machine->version >= RK_CONTROLS_VERSION &&
        rk_bucket_full_at(&tenant->bucket) != 0) {
        enum rk_status status = rk_object_touch(machine, &tenant->object);
        if (status != RK_OK) return status;
        throttle(machine, tenant, rk_tenant_limits(tenant).rate);
    }
    rk_tenant_schedule(tenant);
    return RK_OK;
}

struct rk_ref rk_flow_next(const struct rk_flow *flow)
{
    struct rk_heap_node *top = rk_heap_top(&flow->returned);
    const struct rk_tenant *next =
        top != NULL ? RK_CONTAINER(top, struct rk_tenant, waiting_node) : NULL;
    for (int priority = RK_PRIORITY_COUNT - 1; priority >= 0; priority--) {
        struct rk_list *link = rk_list_first(&flow->waiting[priority]);
        if (link == NULL) continue;
        if (next == NULL || is_before(tenant_at(link), next)) next = tenant_at(link);
        break;
    }
    return next != NULL ? rk_ready_first(next->ready) : (struct rk_ref){0};
}

void rk_flow_purge(struct rk_flow *flow)
{
    for (int i = 0; i < RK_PRIORITY_COUNT; i++)
        rk_list_init(&flow->waiting[i]);
    flow->returned.count = flow->by_size.count = 0;
    flow->offered = flow->active_count = 0;
}

/* --- limits */

bool rk_flow_has_limits(const struct rk_topic *topic)
{
    const struct rk_topic_settings *limits = &topic->settings;
    return (limits->in_flight_max | limits->rate_max | limits->tenant_in_flight_max |
            limits->tenant_rate_max) != 0;
}

enum rk_status rk_topic_configure(struct rk_machine *machine, struct rk_topic *topic,
                                  const struct rk_topic_settings *next)
{
    const struct rk_topic_settings old = topic->settings;
    bool changes_tenants = old.tenant_in_flight_max != next->tenant_in_flight_max ||
                           old.tenant_rate_max != next->tenant_rate_max ||
                           old.tenant_rate_period_ms != next->tenant_rate_period_ms;
    if (!changes_tenants && old.in_flight_max == next->in_flight_max &&
        old.rate_max == next->rate_max && old.rate_period_ms == next->rate_period_ms) {
        topic->settings = *next;
        return RK_OK;
    }
    enum rk_status status = rk_flow_ensure(machine, topic);
    if (status == RK_OK) status = rk_object_touch(machine, &topic->flow->object);
    if (status != RK_OK) return status;
    struct rk_flow *flow = topic->flow;
    topic->settings = *next;
    if (machine->version >= RK_CONTROLS_VERSION)
        rk_timer_stop(machine, &flow->object);
    else if (old.rate_max != 0)
        rk_bucket_take(&flow->bucket, rate_of(&old), machine->time_ms, 0);
    (void)wait_for_token(machine, flow);
    for (struct rk_list *link = flow->tenants.next;
         changes_tenants && status == RK_OK && link != &flow->tenants; link = link->next)
        status = rk_tenant_reconsider(machine, RK_CONTAINER(link, struct rk_tenant, link));
    return status == RK_OK ? rk_flow_release(machine, topic) : status;
}

uint64_t rk_flow_headroom(const struct rk_flow *flow, uint64_t now)
{
    const struct rk_topic_settings *limits = &flow->topic->settings;
    uint64_t count = in_flight_left(limits->in_flight_max, flow->topic->state_counts);
    if (limits->rate_max == 0) return count;
    return min(count, rk_bucket_tokens(&flow->bucket, rate_of(limits), now));
}

uint64_t rk_flow_allowance(const struct rk_flow *flow, uint64_t now)
{
    return min(flow->offered, rk_flow_headroom(flow, now));
}

bool rk_flow_admits(const struct rk_message *message)
{
    const struct rk_topic *topic = message->topic;
    const struct rk_tenant *tenant = rk_tenant_find(topic, rk_message_tenant(message));
    if (tenant == NULL) return true;
    return in_flight_left(topic->settings.in_flight_max, topic->state_counts) != 0 &&
           in_flight_left(rk_tenant_limits(tenant).in_flight_max, tenant->state_counts) !=
               0;
}

const char *rk_tenant_limit_reached(const struct rk_tenant *tenant)
{
    const struct rk_limits limits = rk_tenant_limits(tenant);
    const struct rk_control *control = rk_tenant_control(tenant);
    const struct rk_limits plan = control != NULL ? control->plan : (struct rk_limits){0};
    if (in_flight_left(limits.in_flight_max, tenant->state_counts) == 0)
        return plan.in_flight_max != 0 ? "in_flight_max" : "tenant_in_flight_max";
    if (limits.rate.max == 0 || !tenant->is_throttled) return NULL;
    return plan.rate.max != 0 ? "rate_max" : "tenant_rate_max";
}

static void take_one(const struct rk_machine *machine, struct rk_bucket *bucket,
                     struct rk_rate rate)
{
    rk_bucket_take(bucket, rate, machine->time_ms, 1);
    if (machine->version >= RK_COMPOSITION_VERSION) rk_bucket_count(bucket);
}

enum rk_status rk_flow_charge(struct rk_machine *machine, const struct rk_message *message)
{
    struct rk_flow *flow = message->topic->flow;
    struct rk_tenant *tenant = rk_tenant_find(message->topic, rk_message_tenant(message));
    enum rk_status status = rk_object_touch(machine, &flow->object);
    if (status == RK_OK) status = rk_object_touch(machine, &tenant->object);
    if (status != RK_OK) return status;
    rk_tenant_unschedule(tenant);
    tenant->turns[message->priority] = ++flow->turn;
    struct rk_rate rate = rate_of(&flow->topic->settings);
    if (rate.max != 0) {
        take_one(machine, &flow->bucket, rate);
        if (!rk_timer_is_armed(&flow->object)) (void)wait_for_token(machine, flow);
    }
    rate = rk_tenant_limits(tenant).rate;
    tenant->is_throttled = false;
    if (rate.max == 0) return RK_OK;
    bool changes_account = (tenant->bucket.period_ms != 0) != (rate.period_ms != 0);
    take_one(machine, &tenant->bucket, rate);
    if (changes_account) rk_meter_reassign(machine, &tenant->object);
    throttle(machine, tenant, rate);
    return RK_OK;
}

enum rk_status rk_tenant_refund(struct rk_machine *machine, struct rk_tenant *tenant)
{
    if (tenant == NULL || rk_tenant_limits(tenant).rate.max == 0) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &tenant->object);
    if (status != RK_OK) return status;
    rk_bucket_refund(&tenant->bucket);
    throttle(machine, tenant, rk_tenant_limits(tenant).rate);
    rk_tenant_schedule(tenant);
    return RK_OK;
}

enum rk_status rk_flow_due(struct rk_machine *machine, struct rk_apply *apply,
                           struct rk_object *object)
{
    struct rk_flow *flow = RK_CONTAINER(object, struct rk_flow, object);
    if (!wait_for_token(machine, flow)) rk_topic_tell_ready(apply, flow->topic);
    return rk_flow_release(machine, flow->topic);
}

enum rk_status rk_tenant_due(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_object *object)
{
    struct rk_tenant *tenant = RK_CONTAINER(object, struct rk_tenant, object);
    const struct rk_rate rate = rk_tenant_limits(tenant).rate;
    /* At a high rate, several tokens have arrived, and the offer has to show them. */
    if (rate.max != 0 && rate.period_ms == 0 && tenant->bucket.period_ms == 0)
        rk_bucket_take(&tenant->bucket, rate, apply->now, 0);
    throttle(machine, tenant, rate);
    rk_tenant_refresh(tenant);
    rk_tenant_schedule(tenant);
    if (tenant->offered != 0) rk_topic_tell_ready(apply, tenant->flow->topic);
    return rk_tenant_release(machine, tenant);
}
