#include "state/queues/queues.h"

#include "api/table.h"
#include "base/alloc.h"
#include "base/containers/blob.h"
#include "base/slot.h"
#include "state/queues/cold/cold.h"
#include "state/queues/tenants/flow.h"
#include "state/queues/jobs/jobs.h"
#include "state/queues/operations/selection.h"
#include "state/queues/outbox/outbox_queue.h"
#include "state/kernel/shared_values.h"
#include "state/kernel/snapshot.h"
#include "state/queues/relocate.h"

_Static_assert(sizeof(struct rk_message) <= RK_MESSAGE_BYTES,
               "logical bytes follow memory");
_Static_assert(sizeof(struct rk_topic) <= RK_TOPIC_BYTES + RK_TOPIC_BYTES / 3,
               "logical bytes follow memory");
_Static_assert(sizeof(struct rk_dedup) <= RK_DEDUP_BYTES, "logical bytes follow memory");

void rk_queues_init(struct rk_queues *queues)
{
    rk_map_init(&queues->topics);
    rk_map_init(&queues->dedups);
    rk_map_init(&queues->jobs);
    rk_map_init(&queues->job_topics);
    rk_list_init(&queues->ended_jobs);
    rk_list_init(&queues->changed);
    rk_list_init(&queues->cold.lost);
    rk_buf_init(&queues->cold.foreseen);
    rk_ranks_init(&queues->by_size);
    rk_ranks_init(&queues->by_traffic);
    rk_ranks_init(&queues->by_spillable);
    rk_ranks_init(&queues->by_job_bytes);
}

/* The objects are freed by the machine, before or after: neither looks at the other. */
void rk_queues_fini(struct rk_queues *queues)
{
    rk_map_fini(&queues->topics);
    rk_map_fini(&queues->dedups);
    rk_map_fini(&queues->jobs);
    rk_buf_fini(&queues->cold.foreseen);
    rk_job_topics_free(queues);
}

/* --- records */

static void settings_encode(struct rk_buf *out, const struct rk_topic_settings *settings)
{
    rk_buf_varint(out, settings->visibility_ms);
    rk_buf_varint(out, settings->deliveries_max);
    rk_buf_varint(out, settings->retry_ms);
    rk_buf_varint(out, settings->retry_max_ms);
    rk_buf_varint(out, settings->dedup_ms);
    rk_buf_varint(out, settings->ttl_ms);
    rk_buf_varint(out, settings->messages_max);
    rk_buf_varint(out, settings->bytes_max);
}

static void settings_decode(struct rk_reader *body, struct rk_topic_settings *settings)
{
    settings->visibility_ms = rk_read_varint(body);
    settings->deliveries_max = rk_read_varint(body);
    settings->retry_ms = rk_read_varint(body);
    settings->retry_max_ms = rk_read_varint(body);
    settings->dedup_ms = rk_read_varint(body);
    settings->ttl_ms = rk_read_varint(body);
    settings->messages_max = rk_read_varint(body);
    settings->bytes_max = rk_read_varint(body);
}

static void topic_encode(const struct rk_machine *machine, const struct rk_object *object,
                         struct rk_buf *out)
{
    (void)machine;
    const struct rk_topic *topic = (const void *)object;
    rk_buf_blob(out, rk_topic_name(topic));
    rk_buf_u8(out, topic->is_paused);
    settings_encode(out, &topic->settings);
    rk_buf_varint(out, topic->order);
    rk_buf_varint(out, topic->purged_order);
    rk_buf_varint(out, topic->published);
    rk_buf_varint(out, topic->delivered);
    rk_buf_varint(out, topic->acked);
    rk_buf_varint(out, topic->failed);
    rk_buf_varint(out, topic->expired);
    uint64_t keep_ms = topic->settings.keep_ms;
    uint64_t jitter_ms = topic->settings.retry_jitter_ms;
    bool has_more = topic->dropped != 0 || topic->outbox != NULL || jitter_ms != 0 ||
                    topic->ttl_steps != NULL;
    if (topic->mark != 0 || keep_ms != 0 || has_more) rk_buf_varint(out, topic->mark);
    if (keep_ms != 0 || has_more) rk_buf_varint(out, keep_ms);
    if (!has_more) return;
    rk_buf_varint(out, topic->dropped);
    rk_buf_blob(out,
                topic->outbox != NULL ? topic->outbox->name_node.name : RK_SLICE_EMPTY);
    if (topic->outbox != NULL && topic->outbox->retained_seq != 0)
        rk_buf_varint(out, topic->outbox->retained_seq);
    /* An outbox has no settings. */
    if (jitter_ms != 0 || topic->ttl_steps != NULL) rk_buf_varint(out, jitter_ms);
    if (topic->ttl_steps != NULL) rk_ttl_steps_encode(out, topic->ttl_steps);
}

static enum rk_status topic_restore(struct rk_machine *machine, struct rk_reader *body,
                                    uint64_t id, struct rk_object **out)
{
    struct rk_slice name = rk_read_blob(body);
    uint8_t is_paused = rk_read_u8(body);
    struct rk_topic_settings settings = {0};
    settings_decode(body, &settings);
    uint64_t counts[7];
    for (int i = 0; i < 7; i++)
        counts[i] = rk_read_varint(body);
    bool has_mark = rk_reader_left(body) != 0; /* since machine version 2 */
    uint64_t mark = has_mark ? rk_read_varint(body) : 0;
    bool has_keep = rk_reader_left(body) != 0; /* since machine version 4 */
    settings.keep_ms = has_keep ? rk_read_varint(body) : 0;
    bool has_more = rk_reader_left(body) != 0; /* since machine version 11 */
    uint64_t dropped = has_more ? rk_read_varint(body) : 0;
    struct rk_slice to = has_more ? rk_read_blob(body) : RK_SLICE_EMPTY;
    bool has_retained = to.size != 0 && rk_reader_left(body) != 0; /* since version 15 */
    uint64_t retained_seq = has_retained ? rk_read_varint(body) : 0;
    bool has_jitter = to.size == 0 && rk_reader_left(body) != 0; /* since version 16 */
    settings.retry_jitter_ms = has_jitter ? rk_read_varint(body) : 0;
    struct rk_ttl_steps steps; /* since version 23 */
    enum rk_status status = rk_ttl_steps_decode(&steps, body);
    if (status != RK_OK) return status;
    if (name.size == 0 || name.size > RK_NAME_MAX + RK_TOPIC_DEAD_SUFFIX.size ||
        is_paused > 1 || counts[1] > counts[0] || has_mark != (mark != 0 || has_keep) ||
        has_keep != (settings.keep_ms != 0 || has_more) ||
        has_more != (dropped != 0 || to.size != 0 || has_jitter) ||
        has_jitter != (settings.retry_jitter_ms != 0 || steps.count != 0) ||
        settings.retry_jitter_ms > RK_DAY_MS || has_retained != (retained_seq != 0))
        return RK_EPROTO;
    struct rk_topic *topic;
    status = to.size != 0 ? rk_outbox_queue_enter(&topic, machine,
                                                  rk_source_find(machine, name), to, id)
                          : rk_topic_enter(machine, name, id, &topic);
    if (status == RK_OK) status = rk_ttl_steps_store(machine, topic, &steps);
    if (status != RK_OK) return status;
    if (has_retained) topic->outbox->retained_seq = retained_seq;
    topic->dropped = dropped;
    topic->is_paused = is_paused;
    topic->settings = settings;
    topic->order = counts[0];
    topic->purged_order = counts[1];
    topic->published = counts[2];
    topic->delivered = counts[3];
    topic->acked = counts[4];
    topic->failed = counts[5];
    topic->expired = counts[6];
    topic->mark = mark;
    *out = &topic->object;
    return RK_OK;
}

static void topic_free(struct rk_object *object)
{
    struct rk_topic *topic = RK_CONTAINER(object, struct rk_topic, object);
    struct rk_map_cursor cursor;
    struct rk_map_node *node = rk_map_first(&topic->groups, &cursor);
    while (node != NULL) {
        struct rk_order_group *group = RK_CONTAINER(node, struct rk_order_group, node);
        node = rk_map_next(&topic->groups, &cursor);
        rk_free(group);
    }
    rk_map_fini(&topic->groups);
    rk_ready_fini(&topic->ready);
    rk_controls_free(topic->controls);
    rk_free(topic->ttl_steps);
    rk_free(topic);
}

void rk_message_encode_record(const struct rk_machine *machine,
                              const struct rk_object *object, struct rk_buf *out)
{
    const struct rk_message *message = (const void *)object;
    rk_buf_varint(out, message->topic_id);
    rk_buf_varint(out, message->order);
    rk_buf_varint(out, message->published_ms);
    rk_buf_varint(out, message->expires_at);
    rk_buf_varint(out, message->attempt);
    rk_buf_varint(out, message->deliveries);
    rk_buf_varint(out, message->failures);
    rk_buf_u8(out, message->state);
    rk_buf_u8(out, (uint8_t)(message->is_settled | message->timeouts << 1 |
                             message->has_topic_ttl << 3));
    rk_buf_u8(out, message->priority);
    rk_buf_u8(out, message->encoding);
    const struct rk_slice data = rk_message_data(message);
    rk_record_value(machine, out, data,
                    message->is_shared ? (const void *)data.data : message);
    rk_buf_varint(out, rk_message_headers_size(message));
    rk_message_headers_encode(machine, message, out);
    rk_buf_blob(out, rk_message_group(message));
    bool has_delivery = message->requeue_order != 0 || message->first_delivered_ms != 0;
    if (message->tenant_size == 0 && message->source_size == 0 && !has_delivery) return;
    rk_buf_blob(out, rk_message_tenant(message));
    rk_buf_blob(out, rk_message_source(message));
    if (!has_delivery) return;
    rk_buf_varint(out, message->requeue_order);
    rk_buf_varint(out, message->first_delivered_ms);
}

bool rk_message_parts_are_valid(const struct rk_message_parts *parts)
{
    size_t group_max = rk_group_is_hidden(parts->group) ? RK_GROUP_MAX : RK_NAME_MAX;
    return parts->group.size <= group_max && parts->tenant.size <= RK_NAME_MAX &&
           parts->source.size <= RK_NAME_MAX;
}

static uint8_t *copy_part(uint8_t *at, struct rk_slice part)
{
    if (part.size != 0) memcpy(at, part.data, part.size);
    return at + part.size;
}

size_t rk_message_size(const struct rk_message_parts *parts)
{
    if (parts->is_shared) return sizeof(struct rk_message) + sizeof(parts->data.data);
    size_t size = sizeof(struct rk_message) + parts->data.size + parts->headers.size +
                  parts->group.size + parts->tenant.size + parts->source.size;
    size_t links = rk_index_link_count(parts, RK_INDEXES);
    if (links == 0) return size;
    return size + _Alignof(struct rk_index_link) + links * sizeof(struct rk_index_link);
}

void rk_message_init(struct rk_message *message, const struct rk_message *fields,
                     const struct rk_message_parts *parts)
{
    *message = *fields;
    message->data_size = (uint32_t)parts->data.size;
    message->headers_size = (uint32_t)parts->headers.size;
    message->group_size = (uint16_t)parts->group.size;
    message->tenant_size = (uint16_t)parts->tenant.size;
    message->source_size = (uint16_t)parts->source.size;
    message->is_shared = parts->is_shared;
    if (parts->is_shared) {
        memcpy(message->bytes, &parts->data.data, sizeof(parts->data.data));
        return;
    }
    uint8_t *at = copy_part(message->bytes, parts->data);
    at = copy_part(at, parts->headers);
    at = copy_part(at, parts->group);
    at = copy_part(at, parts->tenant);
    (void)copy_part(at, parts->source);
}

enum rk_status rk_message_enter(struct rk_message **out, struct rk_machine *machine,
                                const struct rk_message *fields,
                                const struct rk_message_parts *parts, uint64_t id)
{
    struct rk_message *message = rk_blob_alloc(rk_message_size(parts));
    if (message == NULL) return RK_ENOMEM;
    rk_message_init(message, fields, parts);
    enum rk_status status =
        rk_object_insert(machine, &message->object, RK_OBJECT_MESSAGE, id);
    if (status != RK_OK) {
        rk_blob_drop(message);
        return status;
    }
    if (parts->is_shared) rk_blob_hold(parts->data.data);
    rk_object_count(machine, &message->object, rk_message_cost(message));
    *out = message;
    return RK_OK;
}

bool rk_message_decode_record(struct rk_message *fields, struct rk_message_parts *parts,
                              struct rk_reader *body)
{
    memset(fields, 0, sizeof(*fields));
    memset(parts, 0, sizeof(*parts));
    fields->topic_id = rk_read_varint(body);
    fields->order = rk_read_varint(body);
    fields->published_ms = rk_read_varint(body);
    fields->expires_at = rk_read_varint(body);
    fields->attempt = rk_record_u32(body);
    fields->deliveries = rk_record_u32(body);
    fields->failures = rk_record_u32(body);
    fields->state = rk_read_u8(body);
    uint8_t flags = rk_record_flags(body, 15);
    fields->is_settled = (flags & 1) != 0;
    fields->timeouts = flags >> 1 & 3;
    fields->has_topic_ttl = (flags & 8) != 0;
    fields->priority = rk_read_u8(body);
    fields->encoding = rk_read_u8(body);
    parts->data = rk_read_blob(body);
    parts->headers = rk_read_blob(body);
    parts->group = rk_read_blob(body);
    if (rk_reader_left(body) != 0) { /* since machine version 8 */
        parts->tenant = rk_read_blob(body);
        parts->source = rk_read_blob(body);
        if (parts->tenant.size == 0 && parts->source.size == 0 && rk_reader_left(body) == 0)
            return false;
    }
    if (rk_reader_left(body) != 0) { /* since machine version 9 */
        fields->requeue_order = rk_read_varint(body);
        fields->first_delivered_ms = rk_read_varint(body);
        if (fields->requeue_order == 0 && fields->first_delivered_ms == 0) return false;
    }
    return rk_reader_check(body, true) == RK_OK && rk_message_parts_are_valid(parts) &&
           fields->state <= RK_MESSAGE_IN_FLIGHT && fields->priority < RK_PRIORITY_COUNT &&
           fields->order != 0 &&
           (fields->encoding <= RK_ENCODING_RAW ||
            rk_outbox_record_is_valid(fields, parts));
}

static enum rk_status message_restore(struct rk_machine *machine, struct rk_reader *body,
                                      uint64_t id, struct rk_object **out)
{
    struct rk_message fields;
    struct rk_message_parts parts;
    if (!rk_message_decode_record(&fields, &parts, body)) return RK_EPROTO;
    if (fields.encoding == RK_MESSAGE_ENTRY && parts.data.size >= RK_SHARED_VALUE_MIN) {
        parts.data.data = rk_shared_value(&machine->restored_values, parts.data);
        parts.is_shared = true;
        if (parts.data.data == NULL) return RK_ENOMEM;
    }
    struct rk_message *message;
    enum rk_status status = rk_message_enter(&message, machine, &fields, &parts, id);
    if (status == RK_OK) *out = &message->object;
    return status;
}

void rk_message_free(struct rk_object *object)
{
    struct rk_message *message = RK_CONTAINER(object, struct rk_message, object);
    rk_free(message->overrides);
    if (message->is_shared) rk_blob_drop(rk_message_data(message).data);
    rk_blob_drop(message);
}

/* --- after a restore */

static int by_topic_and_order(const void *a, const void *b)
{
    const struct rk_message *left = *(struct rk_message *const *)a;
    const struct rk_message *right = *(struct rk_message *const *)b;
    if (left->topic_id != right->topic_id) return left->topic_id < right->topic_id ? -1 : 1;
    if (left->order != right->order) return left->order < right->order ? -1 : 1;
    return 0;
}

static enum rk_status attach_restored(struct rk_machine *machine,
                                      struct rk_object *restored)
{
    struct rk_message *message = RK_CONTAINER(restored, struct rk_message, object);
    struct rk_object *object = rk_object_find(machine, RK_OBJECT_TOPIC, message->topic_id);
    if (object == NULL) return RK_EPROTO;
    struct rk_topic *topic = RK_CONTAINER(object, struct rk_topic, object);
    bool is_snoozed =
        message->requeue_order >= RK_ORDER_WAITING && message->state == RK_MESSAGE_DELAYED;
    if (message->order > topic->order ||
        (message->requeue_order > topic->order && !is_snoozed) ||
        (message->encoding == RK_MESSAGE_ENTRY) != (topic->outbox != NULL))
        return RK_EPROTO;
    if (rk_topic_hot_after(topic, message->order - 1) != NULL) return RK_EPROTO;
    return rk_message_attach(machine, NULL, message, topic);
}

/* Messages are attached in publish order, whatever order their records stood in: one that
 * was moved to the dead letters is older than the topic in which it stands. */
static enum rk_status messages_restored(struct rk_machine *machine)
{
    return rk_restore_attach(machine, RK_OBJECT_MESSAGE, by_topic_and_order,
                             attach_restored);
}

/* --- tables */

const struct rk_op_handler rk_queue_handlers[] = {
    {RK_OP_QUEUE_PUBLISH, rk_queue_publish, NULL},
    {RK_OP_QUEUE_CONSUME, rk_queue_consume, NULL},
    {RK_OP_QUEUE_ACK, rk_queue_ack, NULL},
    {RK_OP_QUEUE_NACK, rk_queue_nack, NULL},
    {RK_OP_QUEUE_EXTEND, rk_queue_extend, NULL},
    {RK_OP_QUEUE_RETURN, rk_queue_return, NULL},
    {RK_OP_QUEUE_WAIT_FOR, rk_queue_wait_for, NULL},
    {RK_OP_WAKE, rk_queue_wake, NULL},
    {RK_OP_QUEUE_DELETE, rk_queue_delete, NULL},
    {RK_OP_QUEUE_CONFIGURE, rk_queue_configure, NULL},
    {RK_OP_QUEUE_PAUSE, rk_queue_pause, NULL},
    {RK_OP_QUEUE_RESUME, rk_queue_resume, NULL},
    {RK_OP_QUEUE_PLAN, rk_queue_plan, NULL},
    {RK_OP_QUEUE_REMOVE, rk_queue_remove, NULL},
    {RK_OP_QUEUE_CONTROLS, NULL, rk_queue_controls},
    {RK_OP_QUEUE_GROUPS, NULL, rk_queue_groups},
    {RK_OP_QUEUE_PURGE, rk_queue_purge, NULL},
    {RK_OP_QUEUE_REDRIVE, rk_queue_redrive, NULL},
    {RK_OP_QUEUE_DROP, rk_queue_drop, NULL},
    {RK_OP_QUEUE_PEEK, NULL, rk_queue_peek},
    {RK_OP_QUEUE_INFO, NULL, rk_queue_info},
    {RK_OP_QUEUE_LIST, NULL, rk_queue_list},
    {RK_OP_QUEUE_STATS, NULL, rk_queue_stats},
    {RK_OP_QUEUE_PROGRESS, rk_queue_progress, NULL},
    {RK_OP_QUEUE_JOB, NULL, rk_queue_job},
    {RK_OP_QUEUE_FINISHED, NULL, rk_queue_finished},
    {RK_OP_FORWARDINGS, NULL, rk_job_forwardings},
    {RK_OP_LETTER_FIND, NULL, rk_job_of_letter},
    {RK_OP_QUEUE_TOP, NULL, rk_queue_top},
    {RK_OP_QUEUE_TABLE, NULL, rk_queue_table},
    {RK_OP_QUEUE_TENANTS, NULL, rk_queue_tenants},
    {RK_OP_MESSAGE_USAGE, NULL, rk_message_usage},
    {RK_OP_ROUTES, rk_queue_routes, NULL},
    {RK_OP_DELIVER, rk_queue_accept, NULL},
    {RK_OP_SPILL, rk_queue_spill, NULL},
    {RK_OP_COMPACT, rk_queue_compact, NULL},
    {RK_OP_SALVAGE, rk_queue_salvage, NULL},
    {RK_OP_QUEUE_DISCARD_LOST, rk_queue_discard_lost, NULL},
    {RK_OP_NONE, NULL, NULL},
};

static void topic_touch(struct rk_machine *machine, struct rk_object *object)
{
    rk_topic_uncount(machine, RK_CONTAINER(object, struct rk_topic, object));
}

static struct rk_slice message_payload(const struct rk_object *object)
{
    return rk_message_data(RK_CONTAINER_CONST(object, struct rk_message, object));
}

const struct rk_object_class rk_queue_classes[] = {
    {RK_OBJECT_TOPIC, "topic", topic_encode, topic_restore, .due = rk_topic_due,
     .free = topic_free, .touch = topic_touch, .relocate = rk_topic_relocate},
    {RK_OBJECT_MESSAGE, "message", rk_message_encode_record, message_restore,
     .due = rk_message_due, .free = rk_message_free, .restored = messages_restored,
     .payload = message_payload, .redeliver = rk_message_redeliver,
     .collect = rk_message_collect, .relocate = rk_message_relocate},
    {0},
};
