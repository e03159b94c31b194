/* Contents come into a fresh machine, which is then saved as any other. */
#include "api/table.h"
#include "base/slot.h"
#include "state/caches/caches.h"
#include "state/contents.h"
#include "state/jobsets/jobsets.h"
#include "state/outbox/outboxes.h"
#include "state/queues/tenants/flow.h"

void rk_machine_fill_begin(struct rk_machine *machine, uint64_t index, uint64_t now_ms)
{
    machine->index = index;
    machine->time_ms = now_ms;
}

void rk_machine_fill_above(struct rk_machine *machine, uint64_t number)
{
    if (machine->object_id < number) machine->object_id = number;
}

static bool is_topic_name(struct rk_slice name)
{
    return name.size != 0 && name.size <= RK_NAME_MAX + RK_TOPIC_DEAD_SUFFIX.size;
}

static enum rk_status topic_fill(struct rk_machine *machine,
                                 const struct rk_content *content)
{
    const struct rk_content_topic *from = &content->topic;
    struct rk_topic *topic = NULL;
    if (!is_topic_name(content->name) || from->settings.rate_max > RK_FLOW_MAX ||
        from->settings.tenant_rate_max > RK_FLOW_MAX ||
        from->settings.retry_jitter_ms > RK_DAY_MS ||
        !rk_period_is_valid(from->settings.rate_period_ms) ||
        !rk_period_is_valid(from->settings.tenant_rate_period_ms))
        return RK_ERANGE;
    if (rk_topic_find(machine, content->name) != NULL) return RK_OK;
    enum rk_status status = rk_topic_enter(machine, content->name, 0, &topic);
    if (status != RK_OK) return status;
    topic->published = from->published;
    topic->delivered = from->delivered;
    topic->acked = from->acked;
    topic->failed = from->failed;
    topic->expired = from->expired;
    topic->is_paused = from->is_paused;
    return rk_topic_configure(machine, topic, &from->settings);
}

static enum rk_status control_fill(struct rk_machine *machine,
                                   const struct rk_content *content)
{
    const struct rk_content_control *from = &content->control;
    const struct rk_control_state state = {
        {from->in_flight_max, {from->rate_max, from->rate_period_ms}},
        from->is_paused,
        from->resume_at};
    struct rk_topic *topic = rk_topic_find(machine, content->name);
    if (topic == NULL || !rk_control_is_valid(content->key, &state)) return RK_ERANGE;
    rk_topic_uncount(machine, topic);
    return rk_control_set(machine, NULL, topic, content->key, state);
}

static enum rk_status bucket_fill(struct rk_machine *machine,
                                  const struct rk_content *content)
{
    const struct rk_content_bucket *from = &content->bucket;
    struct rk_topic *topic = rk_topic_find(machine, content->name);
    if (topic == NULL || content->key.size > RK_NAME_MAX || from->period_ms == 0 ||
        !rk_period_is_valid(from->period_ms) || from->fill_ms > UINT32_MAX ||
        from->count > UINT32_MAX || from->age_ms > from->period_ms ||
        from->age_ms > from->at)
        return RK_ERANGE;
    const struct rk_bucket bucket = {from->used,
                                     from->at,
                                     (uint32_t)from->period_ms,
                                     (uint32_t)from->fill_ms,
                                     (uint32_t)from->count,
                                     (uint32_t)from->age_ms};
    return rk_flow_fill_bucket(machine, topic, from->is_tenant ? &content->key : NULL,
                               bucket);
}

static void message_time(struct rk_machine *machine, struct rk_message *message,
                         const struct rk_content_message *from)
{
    struct rk_object *object = &message->object;
    if (from->is_delayed && from->is_absolute)
        rk_timer_start_at(machine, object, from->delay);
    else if (from->is_delayed)
        rk_timer_start(machine, object, machine->time_ms, from->delay);
    else if (from->expires_at != 0)
        rk_timer_start_at(machine, object, from->expires_at);
}

static enum rk_status message_fill(struct rk_machine *machine,
                                   const struct rk_content *content, uint64_t *number)
{
    const struct rk_content_message *from = &content->message;
    const struct rk_message_parts parts = {content->value, from->headers,     from->group,
                                           from->tenant,   from->dead_source, false};
    struct rk_topic *topic = rk_topic_find(machine, content->name);
    bool is_held = from->unique_scope != RK_UNIQUE_NONE;
    if (topic == NULL || !rk_message_parts_are_valid(&parts) ||
        from->unique_key.size > RK_NAME_MAX || from->priority >= RK_PRIORITY_COUNT ||
        content->encoding > RK_ENCODING_RAW || content->value.size > UINT32_MAX ||
        from->timeouts > RK_TIMEOUTS_ALONE ||
        (is_held && from->unique_scope != RK_UNIQUE_QUEUED &&
         from->unique_scope != RK_UNIQUE_ACKED))
        return RK_ERANGE;
    const struct rk_message fields = {
        .order = topic->order + 1,
        /* The time of the publish is not carried over, but must not follow a delivery. */
        .published_ms =
            from->first_delivered_at != 0 ? from->first_delivered_at : machine->time_ms,
        .first_delivered_ms = from->first_delivered_at,
        .expires_at = from->expires_at,
        .attempt = from->attempt,
        .deliveries = from->deliveries,
        .failures = from->failures,
        .timeouts = from->timeouts,
        .state = from->is_delayed ? RK_MESSAGE_DELAYED : RK_MESSAGE_READY,
        .is_settled = from->is_settled,
        .has_topic_ttl = from->has_topic_ttl,
        .priority = from->priority,
        .encoding = content->encoding,
    };
    struct rk_message *message;
    enum rk_status status = rk_message_enter(&message, machine, &fields, &parts, 0);
    if (status != RK_OK) return status;
    rk_topic_uncount(machine, topic); /* the caller spills by the totals */
    topic->order++;
    *number = message->object.id;
    if (from->is_delayed && rk_message_header(message, RK_HEADER_WAITING).size != 0)
        message->requeue_order = RK_ORDER_WAITING;
    message_time(machine, message, from);
    status = rk_message_attach(machine, NULL, message, topic);
    if (status == RK_OK) status = rk_jobset_claim_row(machine, message);
    if (status == RK_OK && is_held)
        status = rk_dedup_remember(
            machine, NULL, topic, (enum rk_unique_scope)from->unique_scope,
            (struct rk_key){from->unique_key, from->tenant}, *number, message);
    return status;
}

static enum rk_status window_fill(struct rk_machine *machine,
                                  const struct rk_content *content, uint64_t *number)
{
    struct rk_topic *topic = rk_topic_find(machine, content->name);
    if (topic == NULL || content->key.size > RK_STORED_KEY_MAX ||
        content->window.expires_at == 0)
        return RK_ERANGE;
    if (*number == 0) *number = ++machine->object_id; /* that no message gets any more */
    return rk_dedup_fill(machine, topic, content->window.is_unique, content->key, *number,
                         content->window.expires_at);
}

/* A topic with routes or outbox entries always exists. */
static enum rk_status source_filled(struct rk_machine *machine, struct rk_source *source)
{
    struct rk_topic *topic = rk_topic_find(machine, source->name_node.name);
    rk_source_watch(machine, source);
    if (topic != NULL || !rk_source_is_used(source)) return RK_OK;
    return rk_topic_enter(machine, source->name_node.name, 0, &topic);
}

static enum rk_status routes_fill(struct rk_machine *machine,
                                  const struct rk_content *content)
{
    const struct rk_content_routes *from = &content->routes;
    struct rk_source *source;
    if (!is_topic_name(content->name)) return RK_ERANGE;
    if (rk_source_find(machine, content->name) != NULL) return RK_OK;
    enum rk_status status = rk_source_ensure(&source, machine, content->name);
    if (status != RK_OK) return status;
    source->version = from->version;
    source->seq = from->seq;
    rk_source_count_unrouted(machine, source, from->unrouted);
    if (content->value.size != 0)
        status = rk_source_set_routes(machine, source, from->version, content->value);
    if (status == RK_OK) status = source_filled(machine, source);
    return status == RK_EPROTO ? RK_ERANGE : status;
}

static enum rk_status outbox_entry_fill(struct rk_machine *machine,
                                        const struct rk_content *content)
{
    struct rk_reader reader;
    struct rk_message_in message;
    rk_reader_init(&reader, content->value);
    rk_arena_reset(&machine->arena);
    enum rk_status status = rk_message_decode(&message, &reader, &machine->arena);
    if (status == RK_ENOMEM) return status;
    if (status != RK_OK || !is_topic_name(content->name) || !is_topic_name(content->key))
        return RK_ERANGE;
    struct rk_source *source;
    struct rk_outbox_body body;
    status = rk_topic_body_init(&body, message, NULL, machine->time_ms);
    if (status == RK_OK) status = rk_source_ensure(&source, machine, content->name);
    if (status == RK_OK)
        status = rk_outbox_fill(machine, source, content->key, &body, &message.origin,
                                content->outbox.appended_at);
    rk_outbox_body_fini(&body);
    return status == RK_OK ? source_filled(machine, source) : status;
}

static enum rk_status watermark_fill(struct rk_machine *machine,
                                     const struct rk_content *content)
{
    const struct rk_content_watermark *from = &content->watermark;
    const struct rk_origin origin = {.source = content->key, .stream = from->stream};
    if (!is_topic_name(content->name) || content->key.size == 0) return RK_ERANGE;
    uint64_t ttl_ms = from->expires_at > machine->time_ms
                          ? from->expires_at - machine->time_ms
                          : RK_WATERMARK_MS;
    struct rk_watermark *watermark;
    enum rk_status status =
        rk_watermark_use(&watermark, machine, content->name, &origin, ttl_ms);
    if (status == RK_OK && from->seq > watermark->seq) watermark->seq = from->seq;
    return status;
}

static enum rk_status cache_fill(struct rk_machine *machine,
                                 const struct rk_content *content)
{
    struct rk_cache *cache = rk_cache_find(machine, content->name);
    if (content->name.size == 0 || content->name.size > RK_NAME_MAX) return RK_ERANGE;
    enum rk_status status = RK_OK;
    if (cache == NULL) status = rk_cache_enter(machine, content->name, 0, &cache);
    if (status != RK_OK) return status;
    /* What is told of a cache may come in parts. */
    uint64_t bytes = content->cache.bytes_max;
    if (content->cache.ttl_ms != 0) cache->ttl_ms = content->cache.ttl_ms;
    if (content->cache.policy != RK_CACHE_S3FIFO) cache->policy = content->cache.policy;
    if (bytes != 0)
        cache->bytes_max = bytes < RK_CACHE_BYTES_MIN ? RK_CACHE_BYTES_MIN : bytes;
    return RK_OK;
}

/* Nothing that came is evicted for want of room, nor what is put in its place. */
static void cache_grow(struct rk_cache *cache, const struct rk_entry *entry)
{
    uint64_t bytes = rk_cache_bytes(cache);
    uint64_t least = (uint64_t)entry->object.bytes * RK_CACHE_ITEM_DIVISOR;
    if (bytes > cache->bytes_max / 4 * 3) cache->bytes_max += cache->bytes_max / 2;
    if (least > cache->bytes_max) cache->bytes_max = least;
}

static enum rk_status entry_fill(struct rk_machine *machine,
                                 const struct rk_content *content)
{
    struct rk_cache *cache = rk_cache_find(machine, content->name);
    struct rk_entry *entry = NULL;
    const struct rk_strings tags = content->entry.tags;
    if (cache == NULL || content->key.size > RK_NAME_MAX ||
        content->encoding > RK_ENCODING_RAW || content->value.size > UINT32_MAX ||
        tags.count > RK_TAGS_MAX)
        return RK_ERANGE;
    for (uint32_t i = 0; i < tags.count; i++)
        if (tags.items[i].size > RK_NAME_MAX) return RK_ERANGE;
    if (rk_entry_find(cache, content->key) != NULL) return RK_OK;
    enum rk_status status =
        rk_entry_enter(machine, content->key, content->value, tags.count != 0, 0, &entry);
    if (status != RK_OK) return status;
    entry->cache = cache;
    status = rk_map_insert(&cache->entries, &entry->node);
    if (status != RK_OK) return status;
    rk_cache_admit(cache, entry);
    if (tags.count != 0) status = rk_entry_tag(machine, entry, tags);
    if (status != RK_OK) return status;
    cache_grow(cache, entry);
    entry->version = content->entry.version;
    entry->soft_at = content->entry.soft_at;
    entry->encoding = content->encoding;
    if (content->entry.expires_at != 0)
        rk_timer_start_at(machine, &entry->object, content->entry.expires_at);
    return RK_OK;
}

enum rk_status rk_machine_fill(struct rk_machine *machine, const struct rk_content *content,
                               uint64_t *number)
{
    switch (content->kind) {
    case RK_CONTENT_TOPIC: return topic_fill(machine, content);
    case RK_CONTENT_CONTROL: return control_fill(machine, content);
    case RK_CONTENT_BUCKET: return bucket_fill(machine, content);
    case RK_CONTENT_MESSAGE: return message_fill(machine, content, number);
    case RK_CONTENT_WINDOW: return window_fill(machine, content, number);
    case RK_CONTENT_ROUTES: return routes_fill(machine, content);
    case RK_CONTENT_OUTBOX: return outbox_entry_fill(machine, content);
    case RK_CONTENT_WATERMARK: return watermark_fill(machine, content);
    case RK_CONTENT_JOBSET: return rk_jobset_fill(machine, content);
    case RK_CONTENT_JOBSET_ROW: return rk_jobset_fill_row(machine, content);
    case RK_CONTENT_CACHE: return cache_fill(machine, content);
    case RK_CONTENT_ENTRY: return entry_fill(machine, content);
    default: break;
    }
    bool is_topic = content->kind == RK_CONTENT_TOPIC_FENCE;
    return rk_fence_fill(machine, is_topic ? RK_FENCE_TOPIC : RK_FENCE_CACHE,
                         content->fence.is_named, content->name, content->key,
                         content->fence.highest);
}
