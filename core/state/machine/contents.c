#include "state/contents.h"

#include "base/alloc.h"
#include "state/caches/caches.h"
#include "state/jobsets/jobsets.h"
#include "state/queues/cold/cold.h"
#include "state/queues/tenants/flow.h"
#include "state/queues/outbox/outbox_queue.h"

enum {
    DEDUP_HEAD = 9, /* of a dedup's key: u64 topic id, u8 whether it is a unique key */
    FENCE_HEAD =
        6, /* of a fence's name: area, whether it is named, u32 size of the place */
};

/* --- out ------------------------------------------------------------------------------ */

static enum rk_status topic_give(const struct rk_machine *machine,
                                 const struct rk_topic *topic, rk_content_take *take,
                                 void *context)
{
    const struct rk_content content = {
        .kind = RK_CONTENT_TOPIC,
        .name = rk_topic_name(topic),
        .topic = {.settings = topic->settings,
                  .published = topic->published,
                  .delivered = topic->delivered,
                  .acked = topic->acked,
                  .failed = topic->failed,
                  .expired = topic->expired,
                  .last = machine->object_id,
                  .is_paused = topic->is_paused},
    };
    return take(context, &content);
}

static enum rk_status control_give(const struct rk_machine *machine,
                                   const struct rk_control *control, rk_content_take *take,
                                   void *context)
{
    const struct rk_topic *topic =
        (void *)rk_object_find(machine, RK_OBJECT_TOPIC, control->topic_id);
    const struct rk_content content = {
        .kind = RK_CONTENT_CONTROL,
        .name = rk_topic_name(topic),
        .key = control->name_node.name,
        .control = {.in_flight_max = control->plan.in_flight_max,
                    .rate_max = control->plan.rate.max,
                    .rate_period_ms = control->plan.rate.period_ms,
                    .resume_at = rk_control_resume_at(control),
                    .is_paused = control->is_paused},
    };
    return rk_control_is_dropped(control, topic) ? RK_OK : take(context, &content);
}

/* Of the flow itself if `tenant` is NULL. */
static enum rk_status bucket_give(const struct rk_flow *flow,
                                  const struct rk_tenant *tenant, rk_content_take *take,
                                  void *context)
{
    const struct rk_bucket *bucket = tenant != NULL ? &tenant->bucket : &flow->bucket;
    const struct rk_content content = {
        .kind = RK_CONTENT_BUCKET,
        .name = rk_topic_name(flow->topic),
        .key = tenant != NULL ? tenant->node.key : RK_SLICE_EMPTY,
        .bucket = {bucket->used, bucket->at_ms, bucket->period_ms, bucket->fill_ms,
                   bucket->count, bucket->age_ms, tenant != NULL},
    };
    return bucket->period_ms != 0 ? take(context, &content) : RK_OK;
}

static enum rk_status message_give(const struct rk_machine *machine,
                                   const struct rk_message *message, rk_content_take *take,
                                   void *context)
{
    struct rk_buf headers;
    rk_buf_init(&headers);
    rk_message_headers_encode(machine, message, &headers);
    const struct rk_timer *timer = &message->object.timer;
    const struct rk_dedup *unique = message->unique;
    struct rk_content content = {
        .kind = RK_CONTENT_MESSAGE,
        .name = rk_topic_name(message->topic),
        .value = rk_message_data(message),
        .encoding = message->encoding,
        .message = {.number = message->object.id,
                    .headers = rk_buf_slice(&headers),
                    .group = rk_message_group(message),
                    .tenant = rk_message_tenant(message),
                    .dead_source = rk_message_source(message),
                    .expires_at = rk_message_expiry(message),
                    .first_delivered_at = message->first_delivered_ms,
                    .attempt = message->attempt,
                    .deliveries = message->deliveries,
                    .failures = message->failures,
                    .timeouts = message->timeouts,
                    .priority = message->priority,
                    .is_delayed = message->state == RK_MESSAGE_DELAYED,
                    .is_settled = message->is_settled,
                    .has_topic_ttl =
                        message->has_topic_ttl && rk_message_expiry(message) != 0},
    };
    if (content.message.is_delayed) {
        content.message.delay = timer->is_calendar
                                    ? rk_calendar_group_time(machine, timer->duration_ms)
                                    : timer->duration_ms;
        content.message.is_absolute = timer->is_absolute;
    }
    if (unique != NULL) {
        content.message.unique_scope = unique->scope;
        content.message.unique_key = rk_dedup_key(unique);
    }
    enum rk_status status = rk_buf_check(&headers);
    if (status == RK_OK) status = take(context, &content);
    rk_buf_fini(&headers);
    return status;
}

static enum rk_status messages_give(const struct rk_machine *machine,
                                    const struct rk_topic *topic, rk_content_take *take,
                                    void *context)
{
    enum rk_status status = RK_OK;
    struct rk_walk walk = {.topic = topic, .order = topic->purged_order};
    struct rk_arena arena;
    rk_arena_init(&arena);
    while (status == RK_OK && rk_ref_exists(rk_walk_next(&walk))) {
        const struct rk_message *message;
        rk_arena_reset(&arena);
        status = rk_ref_view(&message, machine, walk.at, &arena);
        if (status == RK_OK) status = message_give(machine, message, take, context);
    }
    rk_arena_fini(&arena);
    return status;
}

/* Of those with a window: others go with their messages. */
static enum rk_status window_give(const struct rk_machine *machine,
                                  const struct rk_dedup *dedup, rk_content_take *take,
                                  void *context)
{
    if (dedup->expires_at == 0) return RK_OK;
    const struct rk_object *object =
        rk_object_find(machine, RK_OBJECT_TOPIC, rk_take_u64(dedup->key));
    if (object == NULL) return RK_OK;
    const struct rk_topic *topic = (const void *)object;
    if (dedup->object.id <= topic->dropped) return RK_OK;
    const struct rk_delivery_id id = {.slot = topic->slot, .message = dedup->message};
    const struct rk_ref held = rk_message_find(machine, &id);
    const struct rk_topic *home = rk_ref_exists(held) ? rk_ref_topic(held) : topic;
    const struct rk_content content = {
        .kind = RK_CONTENT_WINDOW,
        .name = rk_topic_name(topic),
        .key = rk_dedup_stored_name(dedup),
        .window = {.home = rk_topic_name(home),
                   .number = dedup->message & ~RK_FAN_OUT_BIT,
                   .expires_at = dedup->expires_at,
                   .is_unique = dedup->key[DEDUP_HEAD - 1] != 0},
    };
    return take(context, &content);
}

static enum rk_status routes_give(const struct rk_source *source, rk_content_take *take,
                                  void *context)
{
    const struct rk_content content = {
        .kind = RK_CONTENT_ROUTES,
        .name = source->name_node.name,
        .value = source->encoded,
        .routes = {.version = source->version,
                   .seq = source->seq,
                   .unrouted = source->unrouted},
    };
    return take(context, &content);
}

struct outbox_taker {
    const struct rk_outbox *outbox;
    rk_content_take *take;
    void *context;
};

static enum rk_status outbox_entry_give(void *context, const struct rk_message_in *message,
                                        uint64_t appended_ms)
{
    const struct outbox_taker *taker = context;
    struct rk_buf encoded;
    rk_buf_init(&encoded);
    rk_message_encode(&encoded, message);
    const struct rk_content content = {
        .kind = RK_CONTENT_OUTBOX,
        .name = taker->outbox->source->name_node.name,
        .key = taker->outbox->name_node.name,
        .value = rk_buf_slice(&encoded),
        .outbox = {.appended_at = appended_ms},
    };
    enum rk_status status = rk_buf_check(&encoded);
    if (status == RK_OK) status = taker->take(taker->context, &content);
    rk_buf_fini(&encoded);
    return status;
}

static enum rk_status outboxes_give(const struct rk_machine *machine, rk_content_take *take,
                                    void *context)
{
    struct rk_names_walk sources, outboxes;
    struct rk_name_node *node;
    enum rk_status status = RK_OK;
    rk_names_walk_begin(&sources, &machine->outboxes->sources, RK_SLICE_EMPTY,
                        RK_SLICE_EMPTY);
    while (status == RK_OK && (node = rk_names_walk_next(&sources)) != NULL) {
        rk_names_walk_begin(&outboxes,
                            &RK_CONTAINER(node, struct rk_source, name_node)->outboxes,
                            RK_SLICE_EMPTY, RK_SLICE_EMPTY);
        while (status == RK_OK && (node = rk_names_walk_next(&outboxes)) != NULL) {
            struct rk_outbox *outbox = RK_CONTAINER(node, struct rk_outbox, name_node);
            struct outbox_taker taker = {outbox, take, context};
            status = rk_outbox_visit(machine, outbox, 0, NULL, outbox_entry_give, &taker);
        }
    }
    return status;
}

static enum rk_status watermark_give(const struct rk_watermark *watermark,
                                     rk_content_take *take, void *context)
{
    struct rk_origin origin;
    struct rk_slice topic = rk_watermark_topic(watermark, &origin);
    const struct rk_content content = {
        .kind = RK_CONTENT_WATERMARK,
        .name = topic,
        .key = origin.source,
        .watermark = {.stream = origin.stream,
                      .seq = origin.seq,
                      .expires_at = watermark->object.timer.deadline_ms},
    };
    return take(context, &content);
}

static enum rk_status fence_give(const struct rk_fence *fence, rk_content_take *take,
                                 void *context)
{
    struct rk_slice name = rk_fence_name(fence);
    uint32_t size = name.size >= FENCE_HEAD ? rk_take_u32(name.data + 2) : 0;
    if (name.size < FENCE_HEAD || size > name.size - FENCE_HEAD) return RK_OK;
    const struct rk_content content = {
        .kind = name.data[0] == RK_FENCE_TOPIC ? RK_CONTENT_TOPIC_FENCE
                                               : RK_CONTENT_CACHE_FENCE,
        .name = rk_slice_of(name.data + FENCE_HEAD, size),
        .key = rk_slice_of(name.data + FENCE_HEAD + size, name.size - FENCE_HEAD - size),
        .fence = {.highest = rk_fence_highest(fence), .is_named = name.data[1] != 0},
    };
    return take(context, &content);
}

static enum rk_status cache_give(const struct rk_cache *cache, rk_content_take *take,
                                 void *context)
{
    const struct rk_content content = {
        .kind = RK_CONTENT_CACHE,
        .name = rk_cache_name(cache),
        .cache = {.ttl_ms = cache->ttl_ms,
                  .bytes_max =
                      cache->bytes_max != RK_CACHE_BYTES_MAX ? cache->bytes_max : 0,
                  .policy = cache->policy},
    };
    return take(context, &content);
}

static enum rk_status entry_give(const struct rk_entry *entry, rk_content_take *take,
                                 void *context)
{
    if (rk_entry_is_purged(entry) || rk_entry_is_gone(entry, 0)) return RK_OK;
    struct rk_slice tags[RK_TAGS_MAX];
    const struct rk_content content = {
        .kind = RK_CONTENT_ENTRY,
        .name = rk_cache_name(entry->cache),
        .key = rk_entry_key(entry),
        .value = rk_slice_of(entry->value, entry->value_size),
        .encoding = entry->encoding,
        .entry = {.version = entry->version,
                  .expires_at = rk_entry_expires_at(entry),
                  .soft_at = entry->soft_at,
                  .tags = rk_entry_tags(entry, tags)},
    };
    return take(context, &content);
}

static bool is_listed_topic(const struct rk_object *object)
{
    return object->kind == RK_OBJECT_TOPIC &&
           RK_CONTAINER_CONST(object, struct rk_topic, object)->outbox == NULL;
}

static enum rk_status object_give(const struct rk_machine *machine,
                                  const struct rk_object *object, rk_content_take *take,
                                  void *context)
{
    const void *as = object;
    switch (object->kind) {
    case RK_OBJECT_TOPIC:
        return is_listed_topic(object) ? topic_give(machine, as, take, context) : RK_OK;
    case RK_OBJECT_JOBSET: return rk_jobset_give(machine, as, take, context);
    case RK_OBJECT_CONTROL: return control_give(machine, as, take, context);
    case RK_OBJECT_FLOW: return bucket_give(as, NULL, take, context);
    case RK_OBJECT_TENANT:
        return bucket_give(((const struct rk_tenant *)as)->flow, as, take, context);
    case RK_OBJECT_DEDUP: return window_give(machine, as, take, context);
    case RK_OBJECT_SOURCE: return routes_give(as, take, context);
    case RK_OBJECT_WATERMARK: return watermark_give(as, take, context);
    case RK_OBJECT_FENCE: return fence_give(as, take, context);
    case RK_OBJECT_CACHE: return cache_give(as, take, context);
    default: return entry_give(as, take, context);
    }
}

static enum rk_status kind_give(const struct rk_machine *machine, uint8_t kind,
                                rk_content_take *take, void *context)
{
    if (kind == RK_OBJECT_OUTBOX_ENTRY) return outboxes_give(machine, take, context);
    enum rk_status status = RK_OK;
    rk_list_each (link, &machine->objects) {
        const struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (status != RK_OK) break;
        if (object->kind == kind) status = object_give(machine, object, take, context);
    }
    return status;
}

struct receiver {
    const struct rk_machine *machine;
    rk_content_take *take;
    void *context;
};

/* The other engine has only a wall clock. */
static enum rk_status in_calendar_time(void *context, const struct rk_content *stored)
{
    const struct receiver *receiver = context;
    struct rk_content content = *stored;
    uint64_t *times[3] = {NULL};
    switch (content.kind) {
    case RK_CONTENT_MESSAGE:
        times[0] = &content.message.expires_at;
        times[1] = &content.message.first_delivered_at;
        if (content.message.is_absolute) times[2] = &content.message.delay;
        break;
    case RK_CONTENT_ENTRY:
        times[0] = &content.entry.expires_at;
        times[1] = &content.entry.soft_at;
        break;
    case RK_CONTENT_JOBSET:
        times[0] = &content.jobset.created_at;
        times[1] = &content.jobset.ended_at;
        times[2] = &content.jobset.expires_at;
        break;
    case RK_CONTENT_CONTROL: times[0] = &content.control.resume_at; break;
    case RK_CONTENT_BUCKET: times[0] = &content.bucket.at; break;
    case RK_CONTENT_WINDOW: times[0] = &content.window.expires_at; break;
    case RK_CONTENT_OUTBOX: times[0] = &content.outbox.appended_at; break;
    case RK_CONTENT_WATERMARK: times[0] = &content.watermark.expires_at; break;
    default: break;
    }
    for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++)
        if (times[i] != NULL && *times[i] != 0)
            *times[i] = rk_calendar_time(receiver->machine, *times[i]);
    return receiver->take(receiver->context, &content);
}

static enum rk_status all_give(const struct rk_machine *machine, rk_content_take *take,
                               void *context)
{
    static const uint8_t kinds[] = {
        RK_OBJECT_DEDUP, RK_OBJECT_SOURCE, RK_OBJECT_OUTBOX_ENTRY, RK_OBJECT_WATERMARK,
        RK_OBJECT_CACHE, RK_OBJECT_ENTRY,  RK_OBJECT_FENCE};
    enum rk_status status = kind_give(machine, RK_OBJECT_TOPIC, take, context);
    if (status == RK_OK) status = kind_give(machine, RK_OBJECT_CONTROL, take, context);
    if (status == RK_OK) status = kind_give(machine, RK_OBJECT_FLOW, take, context);
    if (status == RK_OK) status = kind_give(machine, RK_OBJECT_TENANT, take, context);
    if (status == RK_OK) status = kind_give(machine, RK_OBJECT_JOBSET, take, context);
    rk_list_each (link, &machine->objects) {
        const struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (status != RK_OK) break;
        if (is_listed_topic(object))
            status = messages_give(machine, (const void *)object, take, context);
    }
    for (size_t i = 0; status == RK_OK && i < sizeof(kinds); i++)
        status = kind_give(machine, kinds[i], take, context);
    return status;
}

uint64_t rk_machine_marker_count(const struct rk_machine *machine)
{
    uint64_t count = 0;
    rk_list_each (link, &machine->objects) {
        const struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (object->kind == RK_OBJECT_SET_MARKERS) count += rk_markers_count(object);
    }
    return count;
}

enum rk_status rk_machine_contents(const struct rk_machine *machine, rk_content_take *take,
                                   void *context)
{
    struct receiver receiver = {machine, take, context};
    return all_give(machine, in_calendar_time, &receiver);
}
