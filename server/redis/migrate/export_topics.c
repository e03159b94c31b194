/* Topics and their messages, in publish order. */
#include "redis/migrate/export_internal.h"
#include "redis/queues/queues_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PAGE = 256, SUFFIX_SIZE = 16, BODIES_BYTES = 4 << 20 };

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
        if (topic_add(export, name) != RK_OK) return;
        if (dead_add(export, name) != RK_OK) return;
    }
}

/* --- a topic -------------------------------------------------------------------------- */

static void on_flight(void *context, const struct redisReply *reply)
{
    struct rk_export *export = context;
    export->cursor = rk_export_number(reply);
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
    uint64_t delivered = number_of(info, "delivered");
    struct rk_content content = {
        .kind = RK_CONTENT_TOPIC,
        .name = export->topic->name,
        .topic = {.settings = {RK_TOPIC_SETTINGS(SETTING_OF)},
                  .published = number_of(info, "published"),
                  .delivered = delivered > export->cursor ? delivered - export->cursor : 0,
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
    if (rk_export_field(info, "order") == NULL) return; /* it was listed, and never made */
    rk_export_give(export, &content, RK_SLICE_EMPTY);
}

static enum rk_status topic_read(struct rk_export *export)
{
    struct rk_slice args[] = {RK_SLICE_LITERAL("HLEN"), RK_SLICE_EMPTY};
    rk_buf_reset(&export->key);
    rk_topic_key(&export->key, export->prefix, "q:inflight:", export->topic->name);
    args[1] = rk_buf_slice(&export->key);
    if (rk_buf_check(&export->key) != RK_OK) return rk_export_memory(export);
    enum rk_status status = rk_export_ask(export, args, 2, on_flight, export);
    if (status == RK_OK) status = rk_offline_drain(export->offline);
    if (status != RK_OK) return status;
    rk_buf_reset(&export->key);
    rk_buf_append(&export->key, export->topic->key.data, export->topic->key.size);
    rk_buf_append_string(&export->key, ":info");
    args[0] = RK_SLICE_LITERAL("HGETALL");
    args[1] = rk_buf_slice(&export->key);
    if (rk_buf_check(&export->key) != RK_OK) return rk_export_memory(export);
    status = rk_export_ask(export, args, 2, on_info, export);
    return status == RK_OK ? rk_offline_drain(export->offline) : status;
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
static bool state_parse(struct rk_slice text, struct rk_content_message *out, char *state,
                        uint64_t *cost)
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
    *cost = numbers[7];
    out->unique_scope = (uint8_t)numbers[9];
    out->group = rk_slice_of(at, numbers[10]);
    out->unique_key = rk_slice_of(at + numbers[10], numbers[11]);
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

/* One message: its id, state, body, and when it is due. */
struct line {
    struct rk_export *export;
    struct rk_buf id, state, body;
    uint64_t due;
};

static void on_due(void *context, const struct redisReply *reply)
{
    struct line *line = context;
    line->due = reply->type == REDIS_REPLY_STRING ? strtoull(reply->str, NULL, 10) : 0;
}

static void hold(struct rk_buf *out, const struct redisReply *reply)
{
    struct rk_slice text = rk_export_text(reply);
    rk_buf_reset(out);
    rk_buf_append(out, text.data, text.size);
}

static void on_ids(void *context, const struct redisReply *reply)
{
    struct line *lines = context;
    for (size_t i = 0; i < PAGE; i++)
        hold(&lines[i].id, i < reply->elements ? reply->element[i] : NULL);
}

static void on_states(void *context, const struct redisReply *reply)
{
    struct line *lines = context;
    for (size_t i = 0; i < PAGE && i < reply->elements; i++)
        hold(&lines[i].state, reply->element[i]);
}

static void on_body(void *context, const struct redisReply *reply)
{
    struct line *line = context;
    hold(&line->body, reply);
}

static struct rk_slice part_key(struct rk_export *export, const char *suffix)
{
    rk_buf_reset(&export->key);
    rk_buf_append(&export->key, export->topic->key.data, export->topic->key.size);
    rk_buf_append_string(&export->key, suffix);
    return rk_buf_slice(&export->key);
}

static void line_give(struct rk_export *export, const struct line *line)
{
    struct rk_content content = {.kind = RK_CONTENT_MESSAGE, .name = export->topic->name};
    struct rk_content_message *message = &content.message;
    char state = '\0';
    uint64_t cost = 0;
    if (!state_parse(rk_buf_slice(&line->state), message, &state, &cost) ||
        !body_parse(rk_buf_slice(&line->body), &content)) {
        (void)rk_offline_fail(export->offline, RK_ECORRUPT, "message %.*s is malformed",
                              (int)line->id.size, (const char *)line->id.data);
        return;
    }
    if (state == 'D') {
        message->is_delayed = message->is_absolute = true;
        message->delay = line->due;
    } else if (state == 'F') {
        message->is_settled = true;
        if (message->deliveries > 0) message->deliveries--;
    }
    rk_export_give(export, &content, rk_buf_slice(&line->id));
}

static enum rk_status states_fetch(struct rk_export *export, struct line *lines,
                                   uint32_t count)
{
    struct rk_slice args[PAGE + 2] = {RK_SLICE_LITERAL("HMGET"),
                                      part_key(export, ":state")};
    for (uint32_t i = 0; i < count; i++)
        args[i + 2] = rk_buf_slice(&lines[i].id);
    if (rk_buf_check(&export->key) != RK_OK) return rk_export_memory(export);
    enum rk_status status = rk_export_ask(export, args, count + 2, on_states, lines);
    return status == RK_OK ? rk_offline_drain(export->offline) : status;
}

/* How many of the messages are read at once. Their states include their sizes. */
static uint32_t batch_count(const struct line *lines, uint32_t count)
{
    uint32_t taken = 0;
    for (uint64_t bytes = 0; taken < count && bytes < BODIES_BYTES; taken++) {
        struct rk_content_message message = {0};
        uint64_t cost = 0;
        char state = '\0';
        if (state_parse(rk_buf_slice(&lines[taken].state), &message, &state, &cost))
            bytes += cost;
    }
    return taken;
}

static enum rk_status bodies_fetch(struct rk_export *export, struct line *lines,
                                   uint32_t count)
{
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < count; i++) {
        const struct rk_slice body[] = {RK_SLICE_LITERAL("HGET"), part_key(export, ":msg"),
                                        rk_buf_slice(&lines[i].id)};
        status = rk_export_ask(export, body, 3, on_body, &lines[i]);
        if (status != RK_OK || lines[i].state.size == 0 || lines[i].state.data[0] != 'D')
            continue;
        const struct rk_slice due[] = {RK_SLICE_LITERAL("ZSCORE"), part_key(export, ":due"),
                                       rk_buf_slice(&lines[i].id)};
        status = rk_export_ask(export, due, 3, on_due, &lines[i]);
    }
    return status == RK_OK ? rk_offline_drain(export->offline) : status;
}

static enum rk_status batch_give(struct rk_export *export, struct line *lines,
                                 uint32_t count)
{
    enum rk_status status = bodies_fetch(export, lines, count);
    for (uint32_t i = 0; status == RK_OK && i < count; i++) {
        if (rk_buf_check(&lines[i].state) != RK_OK || rk_buf_check(&lines[i].body) != RK_OK)
            return rk_export_memory(export);
        line_give(export, &lines[i]);
        rk_buf_fini(&lines[i].body);
        status = export->offline->status;
    }
    return status;
}

static enum rk_status page_read(struct rk_export *export, struct line *lines,
                                uint64_t first, uint32_t *count)
{
    char from[24], to[24];
    int from_size = snprintf(from, sizeof(from), "%llu", (unsigned long long)first);
    int to_size = snprintf(to, sizeof(to), "%llu", (unsigned long long)first + PAGE - 1);
    const struct rk_slice args[] = {RK_SLICE_LITERAL("ZRANGE"), part_key(export, ":order"),
                                    rk_slice_of(from, (size_t)from_size),
                                    rk_slice_of(to, (size_t)to_size)};
    if (rk_buf_check(&export->key) != RK_OK) return rk_export_memory(export);
    enum rk_status status = rk_export_ask(export, args, 4, on_ids, lines);
    if (status == RK_OK) status = rk_offline_drain(export->offline);
    *count = 0;
    while (*count < PAGE && lines[*count].id.size != 0)
        ++*count;
    if (status == RK_OK && *count > 0) status = states_fetch(export, lines, *count);
    for (uint32_t at = 0, batch; status == RK_OK && at < *count; at += batch) {
        batch = batch_count(lines + at, *count - at);
        status = batch_give(export, lines + at, batch);
    }
    return status;
}

static enum rk_status messages_read(struct rk_export *export, struct line *lines)
{
    uint64_t first = 0;
    for (;;) {
        uint32_t count = 0;
        enum rk_status status = page_read(export, lines, first, &count);
        if (status != RK_OK || count < PAGE) return status;
        first += count;
    }
}

enum rk_status rk_export_topics(struct rk_export *export)
{
    struct line *lines = rk_calloc(PAGE, sizeof(*lines));
    if (lines == NULL) return rk_export_memory(export);
    for (uint32_t i = 0; i < PAGE; i++) {
        rk_buf_init(&lines[i].id);
        rk_buf_init(&lines[i].state);
        rk_buf_init(&lines[i].body);
    }
    enum rk_status status = rk_export_hash(export, "{q:topics}", on_names);
    export->topic = export->topics;
    for (; status == RK_OK && export->topic != NULL; export->topic = export->topic->next) {
        status = topic_read(export);
        if (status == RK_OK) status = messages_read(export, lines);
        if (status == RK_OK) status = rk_export_outboxes(export);
    }
    for (uint32_t i = 0; i < PAGE; i++) {
        rk_buf_fini(&lines[i].id);
        rk_buf_fini(&lines[i].state);
        rk_buf_fini(&lines[i].body);
    }
    rk_free(lines);
    return status;
}
