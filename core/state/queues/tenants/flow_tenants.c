/* Flows and tenants: when they exist, and their records. */
#include "state/queues/tenants/flow.h"

#include "base/alloc.h"
#include "state/kernel/snapshot.h"
#include "state/queues/relocate.h"

_Static_assert(sizeof(struct rk_flow) <= RK_FLOW_BYTES, "logical bytes follow memory");
_Static_assert(sizeof(struct rk_tenant) <= RK_TENANT_BYTES, "logical bytes follow memory");

static enum rk_status flow_enter(struct rk_machine *machine, struct rk_topic *topic,
                                 uint64_t id)
{
    struct rk_flow *flow = rk_calloc(1, sizeof(*flow));
    if (flow == NULL) return RK_ENOMEM;
    if (rk_object_enter(machine, &flow->object, RK_OBJECT_FLOW, id) != RK_OK) {
        rk_free(flow);
        return RK_ENOMEM;
    }
    rk_object_count(machine, &flow->object, RK_FLOW_BYTES);
    rk_map_init(&flow->by_name);
    rk_list_init(&flow->tenants);
    rk_heap_init(&flow->returned, rk_tenant_is_before);
    rk_heap_init(&flow->by_size, rk_tenant_is_larger);
    rk_flow_purge(flow);
    flow->topic = topic;
    topic->flow = flow;
    return RK_OK;
}

static void flow_free(struct rk_object *object)
{
    struct rk_flow *flow = RK_CONTAINER(object, struct rk_flow, object);
    rk_map_fini(&flow->by_name);
    flow->returned.count = flow->by_size.count = 0; /* the members may be freed already */
    rk_heap_fini(&flow->returned);
    rk_heap_fini(&flow->by_size);
    rk_free(flow);
}

static enum rk_status tenant_enter(struct rk_tenant **out, struct rk_machine *machine,
                                   struct rk_flow *flow, struct rk_slice name, uint64_t id)
{
    if (rk_heap_reserve(&flow->returned, flow->by_name.count + 1) != RK_OK ||
        rk_heap_reserve(&flow->by_size, flow->by_name.count + 1) != RK_OK)
        return RK_ENOMEM;
    struct rk_tenant *tenant = rk_calloc(1, sizeof(*tenant) + name.size);
    if (tenant == NULL) return RK_ENOMEM;
    if (name.size != 0) memcpy(tenant->name, name.data, name.size);
    tenant->node.key = rk_slice_of(tenant->name, name.size);
    enum rk_status status = rk_map_insert(&flow->by_name, &tenant->node);
    if (status == RK_OK) {
        status = rk_object_enter(machine, &tenant->object, RK_OBJECT_TENANT, id);
        if (status != RK_OK) rk_map_remove(&flow->by_name, &tenant->node);
    }
    if (status != RK_OK) {
        rk_free(tenant);
        return status == RK_EEXIST ? RK_EPROTO : status;
    }
    rk_object_count(machine, &tenant->object, (uint32_t)(RK_TENANT_BYTES + name.size));
    rk_list_push_back(&flow->tenants, &tenant->link);
    rk_ready_init(&tenant->own_ready);
    tenant->ready = name.size != 0 ? &tenant->own_ready : &flow->topic->ready;
    tenant->flow = flow;
    tenant->control = rk_control_of_tenant(flow->topic, name);
    tenant->purged_order = flow->topic->purged_order;
    flow->named_count += name.size != 0;
    *out = tenant;
    return RK_OK;
}

static void tenant_free(struct rk_object *object)
{
    struct rk_tenant *tenant = RK_CONTAINER(object, struct rk_tenant, object);
    rk_ready_fini(&tenant->own_ready);
    rk_free(tenant);
}

/* Puts a tenant without messages last at every priority. */
static enum rk_status tenant_start(struct rk_machine *machine, struct rk_tenant *tenant)
{
    struct rk_flow *flow = tenant->flow;
    enum rk_status status = rk_object_touch(machine, &flow->object);
    if (status == RK_OK) status = rk_object_touch(machine, &tenant->object);
    if (status != RK_OK) return status;
    flow->turn++;
    for (int i = 0; i < RK_PRIORITY_COUNT; i++)
        tenant->turns[i] = flow->turn;
    return RK_OK;
}

static enum rk_status tenant_create(struct rk_tenant **out, struct rk_machine *machine,
                                    struct rk_flow *flow, struct rk_slice name)
{
    enum rk_status status = tenant_enter(out, machine, flow, name, 0);
    return status == RK_OK ? tenant_start(machine, *out) : status;
}

static enum rk_status tenant_remove(struct rk_machine *machine, struct rk_tenant *tenant)
{
    enum rk_status status = rk_object_touch(machine, &tenant->object);
    if (status != RK_OK) return status;
    rk_tenant_refresh(tenant);
    rk_tenant_unschedule(tenant);
    rk_heap_remove(&tenant->flow->by_size, &tenant->size_node);
    tenant->flow->named_count -= tenant->node.key.size != 0;
    rk_map_remove(&tenant->flow->by_name, &tenant->node);
    rk_list_remove(&tenant->link);
    rk_object_leave(machine, &tenant->object);
    tenant_free(&tenant->object);
    return RK_OK;
}

/* Removes the oldest tenants, at most `count`. */
static enum rk_status tenants_remove(struct rk_machine *machine, struct rk_flow *flow,
                                     uint32_t count)
{
    rk_list_each_safe (link, &flow->tenants) {
        if (count-- == 0) break;
        enum rk_status status =
            tenant_remove(machine, RK_CONTAINER(link, struct rk_tenant, link));
        if (status != RK_OK) return status;
    }
    return RK_OK;
}

enum rk_status rk_flow_ensure(struct rk_machine *machine, struct rk_topic *topic)
{
    if (topic->flow != NULL) return RK_OK;
    enum rk_status status = flow_enter(machine, topic, 0);
    if (status != RK_OK || topic->message_count == 0) return status;
    struct rk_tenant *unnamed;
    status = tenant_create(&unnamed, machine, topic->flow, RK_SLICE_EMPTY);
    if (status != RK_OK) return status;
    memcpy(unnamed->state_counts, topic->state_counts, sizeof(unnamed->state_counts));
    unnamed->bytes = topic->bytes;
    rk_tenant_schedule(unnamed);
    return RK_OK;
}

/* Keeps an object until `at`, unless its timer will look at it anyway. */
static enum rk_status keep_until(struct rk_machine *machine, struct rk_object *object,
                                 uint64_t at)
{
    if (rk_timer_is_armed(object)) return RK_OK;
    enum rk_status status = rk_object_touch(machine, object);
    if (status == RK_OK) rk_timer_start_at(machine, object, at);
    return status;
}

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

enum rk_status rk_flow_release(struct rk_machine *machine, struct rk_topic *topic)
{
    struct rk_flow *flow = topic->flow;
    if (flow->named_count != 0 || rk_flow_has_limits(topic) ||
        (topic->settings.rate_period_ms | topic->settings.tenant_rate_period_ms) != 0)
        return RK_OK;
    const struct rk_tenant *unnamed = rk_tenant_find(topic, RK_SLICE_EMPTY);
    uint64_t full_at = later(rk_bucket_full_at(&flow->bucket),
                             unnamed != NULL ? rk_bucket_full_at(&unnamed->bucket) : 0);
    if (machine->version >= RK_CONTROLS_VERSION && full_at > machine->time_ms)
        return keep_until(machine, &flow->object, full_at);
    enum rk_status status = tenants_remove(machine, flow, 1);
    if (status == RK_OK) status = rk_object_touch(machine, &flow->object);
    if (status != RK_OK) return status;
    topic->flow = NULL;
    rk_object_leave(machine, &flow->object);
    flow_free(&flow->object);
    return RK_OK;
}

enum rk_status rk_topic_reset(struct rk_machine *machine, struct rk_topic *topic)
{
    struct rk_flow *flow = topic->flow;
    enum rk_status status = flow != NULL ? rk_object_touch(machine, &flow->object) : RK_OK;
    if (status != RK_OK) return status;
    topic->settings = rk_topic_settings_usual(topic->is_dead);
    if (flow == NULL) return RK_OK;
    if (machine->version >= RK_CONTROLS_VERSION) {
        flow->bucket = (struct rk_bucket){0};
        rk_timer_stop(machine, &flow->object);
    }
    status = tenants_remove(machine, flow, rk_machine_step(machine, RK_PURGE_SLICE));
    return status == RK_OK ? rk_flow_release(machine, topic) : status;
}

enum rk_status rk_tenants_sweep(struct rk_machine *machine, struct rk_topic *topic,
                                bool *has_more)
{
    uint32_t left = rk_machine_step(machine, RK_PURGE_SLICE);
    if (topic->flow == NULL || machine->version < RK_CONTROLS_VERSION) return RK_OK;
    rk_list_each_safe (link, &topic->flow->tenants) {
        struct rk_tenant *tenant = RK_CONTAINER(link, struct rk_tenant, link);
        if (tenant->object.id > topic->dropped) break;
        rk_tenant_refresh(tenant);
        if (rk_tenant_message_count(tenant) != 0) continue; /* it is in use again */
        if (left-- == 0) {
            *has_more = true;
            break;
        }
        enum rk_status status = tenant_remove(machine, tenant);
        if (status != RK_OK) return status;
    }
    return rk_flow_release(machine, topic);
}

void rk_tenant_refresh(struct rk_tenant *tenant)
{
    if (tenant->purged_order == tenant->flow->topic->purged_order) return;
    tenant->purged_order = tenant->flow->topic->purged_order;
    rk_list_init(&tenant->waiting_link);
    tenant->waiting_node.position = tenant->size_node.position = 0;
    tenant->offered = tenant->bytes = tenant->ranked_count = tenant->cold_count = 0;
    tenant->messages.root = NULL;
    memset(tenant->state_counts, 0, sizeof(tenant->state_counts));
    rk_ready_clear(&tenant->own_ready);
}

struct rk_tenant *rk_tenant_find(const struct rk_topic *topic, struct rk_slice name)
{
    if (topic->flow == NULL) return NULL;
    struct rk_map_node *node = rk_map_find(&topic->flow->by_name, name);
    if (node == NULL) return NULL;
    struct rk_tenant *tenant = RK_CONTAINER(node, struct rk_tenant, node);
    rk_tenant_refresh(tenant);
    return tenant;
}

enum rk_status rk_tenant_join(struct rk_tenant **out, struct rk_machine *machine,
                              struct rk_topic *topic, struct rk_slice name)
{
    *out = rk_tenant_find(topic, name);
    if (*out == NULL) {
        if (machine->is_restoring) return RK_EPROTO;
        enum rk_status status = rk_flow_ensure(machine, topic);
        if (status == RK_OK) status = tenant_create(out, machine, topic->flow, name);
        if (status != RK_OK) return status;
    } else if (!machine->is_restoring && rk_tenant_message_count(*out) == 0) {
        /* It was kept for its bucket or is left from a purge, and returns as a new one. */
        enum rk_status status = tenant_start(machine, *out);
        if (status != RK_OK) return status;
    }
    topic->flow->active_count += name.size != 0 && rk_tenant_message_count(*out) == 0;
    return RK_OK;
}

enum rk_status rk_tenant_release(struct rk_machine *machine, struct rk_tenant *tenant)
{
    if (rk_tenant_message_count(tenant) != 0) return RK_OK;
    struct rk_topic *topic = tenant->flow->topic;
    const struct rk_rate rate = rk_tenant_limits(tenant).rate;
    uint64_t now = machine->time_ms, full_at = rk_bucket_full_at(&tenant->bucket);
    bool is_full = machine->version >= RK_CONTROLS_VERSION
                       ? full_at <= now
                       : rate.max == 0 || rk_bucket_is_full(&tenant->bucket, rate, now);
    /* Waiting at least a second saves a busy tenant log entries. */
    if (!is_full) return keep_until(machine, &tenant->object, later(full_at, now + 1000));
    enum rk_status status = tenant_remove(machine, tenant);
    return status == RK_OK ? rk_flow_release(machine, topic) : status;
}

enum rk_status rk_flow_fill_bucket(struct rk_machine *machine, struct rk_topic *topic,
                                   const struct rk_slice *name, struct rk_bucket bucket)
{
    enum rk_status status = rk_flow_ensure(machine, topic);
    if (status != RK_OK) return status;
    struct rk_flow *flow = topic->flow;
    if (name == NULL) {
        flow->bucket = bucket;
        rk_timer_start_at(machine, &flow->object, machine->time_ms); /* see rk_flow_due */
        return RK_OK;
    }
    struct rk_tenant *tenant = rk_tenant_find(topic, *name);
    if (tenant == NULL) status = tenant_create(&tenant, machine, flow, *name);
    if (status != RK_OK) return status;
    tenant->bucket = bucket;
    status = rk_tenant_reconsider(machine, tenant);
    return status == RK_OK ? rk_tenant_release(machine, tenant) : status;
}

/* --- records */

static void bucket_encode(struct rk_buf *out, const struct rk_bucket *bucket)
{
    rk_buf_varint(out, bucket->used);
    rk_buf_varint(out, bucket->at_ms);
}

static void bucket_decode(struct rk_bucket *out, struct rk_reader *body)
{
    out->used = rk_read_varint(body);
    out->at_ms = rk_read_varint(body);
}

/* The rest of a bucket, which ends a record since machine version 25. */
static void period_encode(struct rk_buf *out, const struct rk_bucket *bucket)
{
    if (bucket->period_ms == 0 && bucket->count == 0) return;
    rk_buf_varint(out, bucket->period_ms);
    rk_buf_varint(out, bucket->fill_ms);
    if (bucket->count == 0) return;
    rk_buf_varint(out, bucket->count);
    rk_buf_varint(out, bucket->age_ms);
}

static enum rk_status period_decode(struct rk_bucket *out, struct rk_reader *body)
{
    if (rk_reader_left(body) == 0) return RK_OK;
    out->period_ms = rk_record_u32(body);
    out->fill_ms = rk_record_u32(body);
    bool has_count = rk_reader_left(body) != 0; /* since machine version 26 */
    if (has_count) {
        out->count = rk_record_u32(body);
        out->age_ms = rk_record_u32(body);
    }
    bool is_needed = has_count ? out->count != 0 : out->period_ms != 0;
    return is_needed && rk_period_is_valid(out->period_ms) && out->age_ms <= out->at_ms
               ? RK_OK
               : RK_EPROTO;
}

static void flow_encode(const struct rk_machine *machine, const struct rk_object *object,
                        struct rk_buf *out)
{
    (void)machine;
    const struct rk_flow *flow = (const void *)object;
    rk_buf_varint(out, flow->topic->object.id);
    rk_buf_varint(out, flow->topic->settings.in_flight_max);
    rk_buf_varint(out, flow->topic->settings.rate_max);
    rk_buf_varint(out, flow->topic->settings.tenant_in_flight_max);
    rk_buf_varint(out, flow->topic->settings.tenant_rate_max);
    rk_buf_varint(out, flow->turn);
    bucket_encode(out, &flow->bucket);
    const struct rk_topic_settings *settings = &flow->topic->settings;
    if ((settings->rate_period_ms | settings->tenant_rate_period_ms |
         flow->bucket.period_ms | flow->bucket.count) == 0)
        return;
    rk_buf_varint(out, settings->rate_period_ms);
    rk_buf_varint(out, settings->tenant_rate_period_ms);
    period_encode(out, &flow->bucket);
}

static enum rk_status flow_restore(struct rk_machine *machine, struct rk_reader *body,
                                   uint64_t id, struct rk_object **out)
{
    struct rk_topic *topic =
        (void *)rk_object_find(machine, RK_OBJECT_TOPIC, rk_read_varint(body));
    if (topic == NULL || topic->flow != NULL) return RK_EPROTO;
    enum rk_status status = flow_enter(machine, topic, id);
    if (status != RK_OK) return status;
    struct rk_flow *flow = topic->flow;
    topic->settings.in_flight_max = rk_read_varint(body);
    topic->settings.rate_max = rk_read_varint(body);
    topic->settings.tenant_in_flight_max = rk_read_varint(body);
    topic->settings.tenant_rate_max = rk_read_varint(body);
    flow->turn = rk_read_varint(body);
    bucket_decode(&flow->bucket, body);
    *out = &flow->object;
    if (rk_reader_left(body) == 0) return RK_OK;
    topic->settings.rate_period_ms = rk_read_varint(body); /* since machine version 25 */
    topic->settings.tenant_rate_period_ms = rk_read_varint(body);
    if (!rk_period_is_valid(topic->settings.rate_period_ms) ||
        !rk_period_is_valid(topic->settings.tenant_rate_period_ms))
        return RK_EPROTO;
    return period_decode(&flow->bucket, body);
}

static void tenant_encode(const struct rk_machine *machine, const struct rk_object *object,
                          struct rk_buf *out)
{
    (void)machine;
    const struct rk_tenant *tenant = (const void *)object;
    rk_buf_varint(out, tenant->flow->object.id);
    rk_buf_blob(out, tenant->node.key);
    for (int i = 0; i < RK_PRIORITY_COUNT; i++)
        rk_buf_varint(out, tenant->turns[i]);
    bucket_encode(out, &tenant->bucket);
    rk_buf_u8(out, tenant->is_throttled);
    period_encode(out, &tenant->bucket);
}

static enum rk_status tenant_restore(struct rk_machine *machine, struct rk_reader *body,
                                     uint64_t id, struct rk_object **out)
{
    struct rk_flow *flow =
        (void *)rk_object_find(machine, RK_OBJECT_FLOW, rk_read_varint(body));
    struct rk_slice name = rk_read_blob(body);
    if (flow == NULL) return RK_EPROTO;
    struct rk_tenant *tenant;
    enum rk_status status = tenant_enter(&tenant, machine, flow, name, id);
    if (status != RK_OK) return status;
    for (int i = 0; i < RK_PRIORITY_COUNT; i++)
        tenant->turns[i] = rk_read_varint(body);
    bucket_decode(&tenant->bucket, body);
    tenant->is_throttled = rk_record_flags(body, 1) != 0;
    *out = &tenant->object;
    return period_decode(&tenant->bucket, body);
}

const struct rk_object_class rk_flow_classes[] = {
    {RK_OBJECT_FLOW, "flow control", flow_encode, flow_restore, .due = rk_flow_due,
     .free = flow_free, .relocate = rk_flow_relocate},
    {RK_OBJECT_TENANT, "tenant", tenant_encode, tenant_restore, .due = rk_tenant_due,
     .free = tenant_free, .relocate = rk_tenant_relocate},
    {0},
};
