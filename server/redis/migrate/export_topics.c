/* Topics and their messages, in publish order. */
#include "redis/migrate/export_internal.h"
#include "api/contracts/keys.h"
#include "redis/queues/queues_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

extern const char rk_lua_queue_export[];

/* --- the list of topics --------------------------------------------------------------- */

static enum rk_status topic_add(struct rk_export *export, struct rk_slice name)
{
    rk_buf_reset(&export->text);
    rk_topic_key(&export->text, export->prefix, "q:", name);
    struct rk_slice key = rk_buf_slice(&export->text);
    if (rk_buf_check(&export->text) != RK_OK) return rk_export_memory(export);
    if (rk_map_find(&export->by_key, key) != NULL) return RK_OK;
    struct rk_export_topic *topic = rk_calloc(1, sizeof(*topic) + name.size + key.size);
    if (topic == NULL) return rk_export_memory(export);
    memcpy(topic->bytes, name.data, name.size);
    memcpy(topic->bytes + name.size, key.data, key.size);
    topic->name = rk_slice_of(topic->bytes, name.size);
    topic->key = topic->node.key = rk_slice_of(topic->bytes + name.size, key.size);
    if (rk_map_insert(&export->by_key, &topic->node) != RK_OK) {
        rk_free(topic);
        return rk_export_memory(export);
    }
    *export->last = topic;
    export->last = &topic->next;
    return RK_OK;
}

void rk_export_topics_free(struct rk_export *export)
{
    while (export->topics != NULL) {
        struct rk_export_topic *topic = export->topics;
        export->topics = topic->next;
        rk_free(topic);
    }
    rk_map_fini(&export->by_key);
}

/* The topic of its dead letters may exist before it is listed. */
static enum rk_status dead_add(struct rk_export *export, struct rk_slice name)
{
    if (rk_topic_base(name).size != name.size) return RK_OK;
    rk_buf_reset(&export->key);
    rk_buf_append(&export->key, name.data, name.size);
    rk_buf_append(&export->key, RK_TOPIC_DEAD_SUFFIX.data, RK_TOPIC_DEAD_SUFFIX.size);
    if (rk_buf_check(&export->key) != RK_OK) return rk_export_memory(export);
    return topic_add(export, rk_buf_slice(&export->key));
}

static void on_names(void *context, const struct redisReply *reply)
{
    struct rk_export *export = context;
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2) return;
    const struct redisReply *pairs = reply->element[1];
    export->cursor = rk_export_number(reply->element[0]);
    for (size_t i = 0; i + 1 < pairs->elements; i += 2) {
        struct rk_slice name = rk_export_text(pairs->element[i]);
        /* The sets of a topic come before its dead letters, which can be members. */
        if (topic_add(export, rk_topic_base(name)) != RK_OK) return;
        if (topic_add(export, name) != RK_OK) return;
        if (dead_add(export, name) != RK_OK) return;
    }
}

/* --- a topic -------------------------------------------------------------------------- */

/* Runs queue_export.lua on export->topic, and waits for the response. */
static enum rk_status script_run(struct rk_export *export, const char *op,
                                 rk_offline_heard *heard)
{
    const struct rk_export_topic *topic = export->topic;
    char prefix_size[24], after[24];
    (void)snprintf(prefix_size, sizeof(prefix_size), "%zu", export->prefix_size);
    (void)snprintf(after, sizeof(after), "%llu", (unsigned long long)export->cursor);
    const struct rk_slice args[RK_EXPORT_END] = {
        [RK_ARG_OP] = rk_slice_of_string(op),
        [RK_ARG_PREFIX_SIZE] = rk_slice_of_string(prefix_size),
        [RK_EXPORT_AFTER] = rk_slice_of_string(after)};
    rk_buf_reset(&export->key);
    rk_buf_append_slice(&export->key, topic->key);
    rk_buf_append_string(&export->key, RK_TOPIC_NONE_SUFFIX);
    if (rk_buf_check(&export->key) != RK_OK) return rk_export_memory(export);
    /* The missing key makes Redis Cluster postpone the script while the slot migrates. */
    const struct rk_slice keys[] = {topic->key, rk_buf_slice(&export->key)};
    const struct rk_redis_eval eval = {.script = &export->script,
                                       .keys = keys,
                                       .key_count = 2,
                                       .args = args,
                                       .arg_count = RK_EXPORT_END};
    enum rk_status status = rk_offline_eval(export->offline, &eval, heard, export);
    return status == RK_OK ? rk_offline_drain(export->offline) : status;
}

static uint64_t number_of(const struct redisReply *info, const char *name)
{
    return rk_export_number(rk_export_field(info, name));
}

/* A topic lacks the later settings that were never changed. */
#define SETTING_OF(FIELD, name, unit, usual, ...)                                          \
    .name = rk_export_field(info, #name) != NULL ? number_of(info, #name) : (usual),

/* What is in flight was not handed out, as after a restore. */
static void on_info(void *context, const struct redisReply *info)
{
    struct rk_export *export = context;
    uint64_t delivered = number_of(info, "delivered"),
             in_flight = number_of(info, "in_flight");
    struct rk_content content = {
        .kind = RK_CONTENT_TOPIC,
        .name = export->topic->name,
        .topic = {.settings = {RK_TOPIC_SETTINGS(SETTING_OF)},
                  .published = number_of(info, "published"),
                  .delivered = delivered > in_flight ? delivered - in_flight : 0,
                  .acked = number_of(info, "acked"),
                  .failed = number_of(info, "failed"),
                  .expired = number_of(info, "expired"),
                  .last = number_of(info, "last"),
                  .is_paused = number_of(info, "paused") != 0},
    };
    export->routes =
        (struct rk_content_routes){.version = number_of(info, "routes_version"),
                                   .seq = number_of(info, "seq"),
                                   .unrouted = number_of(info, "unrouted")};
    export->is_extended = false;
    if (rk_export_field(info, "order") == NULL) return; /* it was listed, and never made */
    export->is_extended = number_of(info, "extended") != 0;
    rk_export_give(export, &content, RK_SLICE_EMPTY);
    rk_export_topic_limits(export, info);
}

/* --- messages ------------------------------------------------------------------------- */

/* What message_tail of queue.lua writes. A migration renumbers the messages, so the
 * position at which one is requeued is left out. */
static void tail_parse(const char *at, const char *end, struct rk_content_message *out)
{
    const char *tenant = memchr(at, '\0', (size_t)(end - at));
    if (tenant == NULL) return;
    tenant++;
    const char *source = memchr(tenant, '\0', (size_t)(end - tenant));
    if (source == NULL) return;
    out->tenant = rk_slice_of(tenant, (size_t)(source - tenant));
    source++;
    const char *delivery = memchr(source, '\0', (size_t)(end - source));
    out->dead_source =
        rk_slice_of(source, (size_t)((delivery != NULL ? delivery : end) - source));
    const char *first =
        delivery != NULL ? memchr(delivery, ' ', (size_t)(end - delivery)) : NULL;
    while (first != NULL && ++first < end && *first >= '0' && *first <= '9')
        out->first_delivered_at = out->first_delivered_at * 10 + (uint64_t)(*first - '0');
    if (first != NULL && end - first == 2) out->timeouts = (uint8_t)(first[1] - '0');
}

/* What message_save of queue.lua writes: four letters, twelve numbers, then group, unique
 * key and home with the sizes that the last two numbers say. */
static bool state_parse(struct rk_slice text, struct rk_content_message *out, char *state)
{
    enum { LETTERS = 4, NUMBERS = 12 };
    const char *at = (const char *)text.data, *end = at + text.size;
    uint64_t numbers[NUMBERS];
    if (text.size < LETTERS + 1) return false;
    *state = at[0];
    out->is_settled = at[2] == 's';
    at += LETTERS;
    for (int i = 0; i < NUMBERS; i++) {
        if (at >= end || *at++ != ' ') return false;
        const char *from = at;
        numbers[i] = 0;
        for (; at < end && *at >= '0' && *at <= '9'; at++)
            numbers[i] = numbers[i] * 10 + (uint64_t)(*at - '0');
        if (at == from || at - from > 18) return false;
        if (i == 3) out->has_topic_ttl = *from == '0' && numbers[i] != 0;
    }
    if (at >= end || *at++ != ' ') return false;
    uint64_t left = (uint64_t)(end - at);
    if (numbers[10] > left || numbers[11] > left - numbers[10]) return false;
    out->number = numbers[0];
    out->priority = (uint8_t)(numbers[2] < 10 ? numbers[2] : 9);
    out->expires_at = numbers[3];
    out->attempt = (uint32_t)numbers[4];
    out->deliveries = (uint32_t)numbers[5];
    out->failures = (uint32_t)numbers[6];
    out->unique_scope = (uint8_t)numbers[9];
    out->group = rk_slice_of(at, numbers[10]);
    out->unique_key = rk_key_name(rk_slice_of(at + numbers[10], numbers[11]));
    tail_parse(at + numbers[10] + numbers[11], end, out);
    return true;
}

static bool body_parse(struct rk_slice body, struct rk_content *out)
{
    struct rk_reader reader;
    rk_reader_init(&reader, body);
    out->encoding = rk_read_u8(&reader);
    out->value = rk_read_blob(&reader);
    if (rk_reader_check(&reader, false) != RK_OK) return false;
    size_t left = rk_reader_left(&reader);
    out->message.headers = rk_slice_of(body.data + body.size - left, left);
    return true;
}

static void line_give(struct rk_export *export, const struct redisReply *line)
{
    struct rk_content content = {.kind = RK_CONTENT_MESSAGE, .name = export->topic->name};
    struct rk_content_message *message = &content.message;
    struct rk_slice id = rk_answer_text_at(line, RK_EXPORTED_ID);
    char state = '\0';
    if (line->elements != RK_EXPORTED_END ||
        !state_parse(rk_answer_text_at(line, RK_EXPORTED_STATE), message, &state) ||
        !body_parse(rk_answer_text_at(line, RK_EXPORTED_BODY), &content)) {
        (void)rk_offline_fail(export->offline, RK_ECORRUPT, "message %.*s is malformed",
                              (int)id.size, (const char *)id.data);
        return;
    }
    if (state == 'D') {
        message->is_delayed = message->is_absolute = true;
        message->delay = rk_export_number(line->element[RK_EXPORTED_DUE_AT]);
    } else if (state == 'F') {
        message->is_settled = true;
        if (message->deliveries > 0) message->deliveries--;
    }
    export->cursor = rk_answer_number(line, RK_EXPORTED_ORDER);
    rk_export_give(export, &content, id);
}

/* The cursor is 0 after the last page. */
static void on_page(void *context, const struct redisReply *reply)
{
    struct rk_export *export = context;
    export->cursor = 0;
    for (size_t i = 0; i < reply->elements; i++)
        line_give(export, reply->element[i]);
}

enum rk_status rk_export_pages(struct rk_export *export, const char *op,
                               rk_offline_heard *heard)
{
    enum rk_status status;
    export->cursor = 0;
    do
        status = script_run(export, op, heard);
    while (status == RK_OK && export->cursor != 0);
    return status;
}

static enum rk_status topic_read(struct rk_export *export)
{
    enum rk_status status = script_run(export, "topic", on_info);
    if (status == RK_OK && export->is_extended) status = rk_export_controls(export);
    if (status == RK_OK) status = rk_export_jobsets(export);
    if (status == RK_OK) status = rk_export_pages(export, "messages", on_page);
    return status == RK_OK ? rk_export_outboxes(export) : status;
}

enum rk_status rk_export_topics(struct rk_export *export)
{
    export->script = RK_REDIS_SCRIPT(queue_export);
    rk_redis_script_init(&export->script);
    enum rk_status status = rk_export_hash(export, "{q:topics}", on_names);
    export->topic = export->topics;
    for (; status == RK_OK && export->topic != NULL; export->topic = export->topic->next)
        status = topic_read(export);
    return status;
}
