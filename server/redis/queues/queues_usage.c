/* internal.topic_usage: adds up the topics under a prefix, one page of names at a time.
 *
 * Writes under a quota wait for the result, so it leaves out missing shards. */
#include "redis/queues/queues_internal.h"

enum { PAGE_SIZE = 256 };

/* In the call's arena. */
struct usage {
    struct rk_topic_stats stats;
    uint64_t objects, spare_bytes, shrunk_bytes, marker_bytes;
    /* The topics that hold the most in spare job sets, and in shrunk ones. */
    struct rk_jobset_line largest[2];
    uint8_t largest_names[2][RK_NAME_MAX];
    struct rk_reply failure;
    bool has_more;
    size_t after_size;
    uint8_t after[RK_NAME_MAX + 32]; /* the name of dead letters can be longer */
};

static void page_ask(struct rk_ask *call);

static void page_done(struct rk_ask *call)
{
    struct usage *usage = call->gathered;
    struct rk_reply out = {.ok = true,
                           .count = usage->objects,
                           .version = usage->spare_bytes,
                           .number_value = (int64_t)usage->shrunk_bytes,
                           .lease_ms = usage->marker_bytes,
                           .jobsets = usage->largest,
                           .jobset_count = 2,
                           .topic_stats = &usage->stats};
    if (call->has_failed)
        rk_ask_answer(call, &usage->failure);
    else if (usage->has_more && !call->is_dropped)
        page_ask(call);
    else
        rk_ask_answer(call, &out);
}

static void note_holder(struct usage *usage, bool shrunk, const struct rk_ask *part,
                        uint64_t bytes)
{
    struct rk_slice name = part->topic->name;
    if (bytes <= usage->largest[shrunk].bytes || name.size > RK_NAME_MAX) return;
    memcpy(usage->largest_names[shrunk], name.data, name.size);
    usage->largest[shrunk] = (struct rk_jobset_line){
        .topic = rk_slice_of(usage->largest_names[shrunk], name.size),
        .bytes = bytes,
        .shrunk = shrunk};
}

static void part_done(struct rk_ask *whole, struct rk_ask *part,
                      const struct rk_reply *reply, bool is_last)
{
    struct usage *usage = whole->gathered;
    if (reply->status == RK_OK) {
        usage->objects += reply->count;
        usage->spare_bytes += reply->version;
        usage->shrunk_bytes += (uint64_t)reply->number_value;
        usage->marker_bytes += reply->lease_ms;
        note_holder(usage, false, part, reply->version);
        note_holder(usage, true, part, (uint64_t)reply->number_value);
        rk_topic_stats_merge(&usage->stats, reply->topic_stats);
    } else {
        rk_ask_part_failed(whole, &usage->failure, reply);
    }
    if (is_last) page_done(whole);
}

static void topic_counted(struct rk_ask *part, const struct redisReply *reply)
{
    if (!rk_script_ok(part, reply)) return;
    const struct rk_topic_stats stats = {
        .bytes = rk_answer_number(reply, RK_USAGE_BYTES),
        .outbox = rk_answer_number(reply, RK_USAGE_OUTBOX),
        .outbox_bytes = rk_answer_number(reply, RK_USAGE_OUTBOX_BYTES)};
    rk_ask_answer(
        part, &(struct rk_reply){
                  .count = rk_answer_number(reply, RK_USAGE_OBJECTS),
                  .version = rk_answer_number(reply, RK_USAGE_SPARE_BYTES),
                  .number_value = (int64_t)rk_answer_number(reply, RK_USAGE_SHRUNK_BYTES),
                  .lease_ms = rk_answer_number(reply, RK_USAGE_MARKER_BYTES),
                  .topic_stats = &stats});
}

static bool topic_skip(struct rk_ask *part)
{
    const struct rk_topic_stats nothing = {0};
    if (!rk_redis_is_missing(part->store->redis, part->topic->key)) return false;
    rk_ask_answer(part, &(struct rk_reply){.topic_stats = &nothing});
    return true;
}

static void topic_count(struct rk_ask *whole, struct rk_slice name)
{
    struct rk_args args;
    struct rk_ask *part = rk_ask_part_new(whole, &whole->request, 0);
    if (part == NULL) {
        rk_ask_part_failed(whole, &((struct usage *)whole->gathered)->failure, NULL);
    } else if (rk_topic_hold(part, name) == NULL) {
        rk_ask_fail(part, RK_ENOMEM, NULL, "out of memory");
    } else {
        rk_args_begin(&args, part, "usage", RK_QUOTA_USE_END, 0);
        rk_args_set(&args, RK_QUOTA_USE_PREFIX, whole->request.prefix);
        part->fallback = topic_skip;
        rk_args_eval(&args, part, RK_SCRIPT_READ, NULL, topic_counted);
    }
}

static void paged(struct rk_ask *call, const struct redisReply *reply)
{
    struct usage *usage = call->gathered;
    if (reply->type != REDIS_REPLY_ARRAY) {
        rk_ask_fail(call, RK_EIO, NULL, "cannot read the topic list from Redis");
        return;
    }
    usage->has_more = reply->elements > PAGE_SIZE;
    call->open_parts++; /* so that no part is the last one before all have started */
    for (size_t i = 0; i < reply->elements && i < PAGE_SIZE && !call->has_failed; i++) {
        struct rk_slice name = rk_answer_text(reply->element[i]);
        if (name.size == 0 || name.size > sizeof(usage->after)) continue;
        memcpy(usage->after, name.data, name.size);
        usage->after_size = name.size;
        if (rk_slice_has_prefix(rk_topic_base(name), call->request.prefix))
            topic_count(call, name);
    }
    if (--call->open_parts == 0) page_done(call);
}

/* Without the index, this counts the topics that the node has used or found in a scan. */
static bool known_count(struct rk_ask *call)
{
    struct usage *usage = call->gathered;
    struct rk_queue_store *queues = call->store->queues;
    struct rk_map_cursor cursor;
    size_t count = 0;
    if (!rk_redis_is_missing(call->store->redis, queues->topics_keys[0])) return false;
    /* A part that fails can remove its topic from the map, so the names come first. */
    struct rk_slice *names =
        rk_arena_calloc(&call->arena, queues->topics.count + 1, sizeof(*names));
    if (names == NULL) return false;
    rk_map_each (node, &queues->topics, &cursor) {
        struct rk_slice name = RK_CONTAINER(node, struct rk_store_topic, node)->name;
        if (rk_slice_has_prefix(rk_topic_base(name), call->request.prefix))
            names[count++] = name;
    }
    *usage = (struct usage){.has_more = false};
    call->open_parts++;
    for (size_t i = 0; i < count && !call->has_failed; i++)
        topic_count(call, names[i]);
    if (--call->open_parts == 0) page_done(call);
    return true;
}

static void page_ask(struct rk_ask *call)
{
    const struct usage *usage = call->gathered;
    call->fallback = known_count;
    rk_topic_page(call, call->request.prefix, rk_slice_of(usage->after, usage->after_size),
                  PAGE_SIZE, paged);
}

void rk_usage_start(struct rk_ask *call)
{
    call->gathered = rk_arena_calloc(&call->arena, 1, sizeof(struct usage));
    call->part_done = part_done;
    if (call->gathered == NULL)
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory");
    else
        page_ask(call);
}
