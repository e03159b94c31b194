/* A pass over the topics on the masters of a Cluster, which stands in for the topic index
 * and the watch list, and rebuilds them.
 *
 * A node scans for an ID that the index cannot resolve, unless queues_trust.c says that it
 * is complete. It also scans while the index is missing, and after it has bypassed it. The
 * leader of the first slot also scans after it connects to a master, and every hour in case
 * a node died before its own pass. */
#include "redis/queues/queues_internal.h"

#include <stdlib.h>

enum {
    PAGE_PAUSE_MS = 10,  /* unless a request waits */
    REST_MS = 100,       /* between passes, plus the duration of the last one */
    IDLE_REST_MS = 1000, /* in addition, unless a request waits */
    ROUTINE_MS = 3600000,
    DEADLINE_MS = 5000,
};

static bool has_waiters(const struct rk_scan *scan)
{
    return !rk_list_is_empty(&scan->early) || !rk_list_is_empty(&scan->late);
}

static void resume_all(struct rk_list *calls, struct rk_slice name)
{
    while (!rk_list_is_empty(calls)) {
        struct rk_ask *call = RK_CONTAINER(calls->next, struct rk_ask, link);
        rk_list_remove(&call->link);
        rk_heap_remove(&call->store->timers, &call->timer);
        call->index.found(call, name);
    }
}

static void resume_matching(struct rk_list *calls, uint64_t identity, struct rk_slice name)
{
    struct rk_list matching;
    rk_list_init(&matching);
    rk_list_each_safe (link, calls) {
        if (RK_CONTAINER(link, struct rk_ask, link)->index.identity != identity) continue;
        rk_list_remove(link);
        rk_list_push_back(&matching, link);
    }
    resume_all(&matching, name);
}

static void step_ended(struct rk_store *store)
{
    struct rk_scan *scan = &store->queues->scan;
    RK_ASSERT(scan->open > 0);
    if (--scan->open != 0) return;
    scan->next_ms = rk_store_now() + (has_waiters(scan) ? 0 : PAGE_PAUSE_MS);
    rk_store_tick_by(store, scan->next_ms);
}

/* A key of another type can match the pattern, which gives RK_EIO. */
static void topic_ended(struct rk_ask *job, const struct rk_reply *reply)
{
    struct rk_scan *scan = &job->store->queues->scan;
    if (reply->status != RK_OK && job->topic != NULL)
        scan->is_wanted = scan->has_index_failed = true;
    else if (reply->status != RK_OK && reply->status != RK_EIO)
        scan->has_gaps = true;
    step_ended(job->store);
}

static void topic_done(struct rk_ask *job, const struct redisReply *reply)
{
    (void)reply;
    rk_ask_answer(job, &(struct rk_reply){.status = RK_OK});
}

static uint64_t number_at(const struct redisReply *reply, size_t at)
{
    return rk_answer_text_at(reply, at).size != 0
               ? strtoull(reply->element[at]->str, NULL, 10)
               : 0;
}

static void on_topic(struct rk_ask *job, const struct redisReply *reply)
{
    struct rk_store *store = job->store;
    struct rk_scan *scan = &store->queues->scan;
    struct rk_slice name = rk_answer_text_at(reply, 0);
    uint64_t number = number_at(reply, 1);
    if (name.size == 0 || number == 0) {
        topic_done(job, reply);
        return;
    }
    if (rk_topic_hold(job, name) == NULL) {
        rk_ask_fail(job, RK_ENOMEM, NULL, "out of memory");
        return;
    }
    rk_topic_numbered(store, job->topic, number);
    resume_matching(&scan->early, rk_topic_identity(job->topic->slot, number), name);
    resume_matching(&scan->late, rk_topic_identity(job->topic->slot, number), name);
    if (number_at(reply, 2) != 0) {
        rk_watch_repair(store, name);
        rk_watch_poll(store, name, 0);
    }
    if (scan->has_index_failed)
        topic_done(job, reply);
    else
        rk_index_restore(job, number, topic_done);
}

/* A step of the pass, which counts in `open`. NULL: there is no memory. */
static struct rk_ask *step_new(struct rk_store *store,
                               void (*finished)(struct rk_ask *, const struct rk_reply *))
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_LIST);
    struct rk_ask *job =
        rk_ask_own(store, &request, rk_store_now() + DEADLINE_MS, finished, NULL);
    store->queues->scan.open += job != NULL;
    return job;
}

static void topic_read(struct rk_store *store, struct rk_slice key)
{
    const struct rk_slice args[] = {RK_SLICE_LITERAL("HMGET"), key,
                                    RK_SLICE_LITERAL("topic"), RK_SLICE_LITERAL("number"),
                                    RK_SLICE_LITERAL("watched")};
    struct rk_ask *job = step_new(store, topic_ended);
    if (job == NULL) {
        store->queues->scan.has_gaps = true;
        return;
    }
    rk_ask_command(job, args, sizeof(args) / sizeof(args[0]), on_topic);
}

static void on_page(void *context, const struct rk_redis_result *result)
{
    struct rk_store *store = context;
    struct rk_scan *scan = &store->queues->scan;
    const struct redisReply *reply = result->reply;
    bool is_read =
        result->status == RK_OK && reply->type == REDIS_REPLY_ARRAY && reply->elements == 2;
    scan->page_id = 0;
    scan->cursor = is_read ? number_at(reply, 0) : 0;
    if (scan->cursor == 0) scan->master++;
    if (!is_read) scan->has_gaps = true;
    for (size_t i = 0; is_read && i < reply->element[1]->elements; i++)
        topic_read(store, rk_answer_text_at(reply->element[1], i));
    step_ended(store);
}

/* Without memory, the next tick tries again. */
static void page_read(struct rk_store *store)
{
    struct rk_scan *scan = &store->queues->scan;
    struct rk_buf *pattern = &store->scratch;
    rk_buf_reset(pattern);
    for (size_t i = 0; i < store->prefix_size; i++)
        rk_buf_printf(pattern, "\\%c", store->prefix[i]);
    rk_buf_append_string(pattern, "q:{*:info");
    rk_arena_reset(&store->args);
    const struct rk_slice args[] = {
        RK_SLICE_LITERAL("SCAN"),  rk_store_text(store, scan->cursor),
        RK_SLICE_LITERAL("MATCH"), rk_buf_slice(pattern),
        RK_SLICE_LITERAL("COUNT"), RK_SLICE_LITERAL("1000")};
    const struct rk_redis_command command = {
        .args = args,
        .arg_count = sizeof(args) / sizeof(args[0]),
        .ask = {.done = on_page,
                .context = store,
                .deadline_ms = rk_redis_patience_ms(store->redis),
                .is_optional = true,
                .node = scan->master},
    };
    if (pattern->is_failed || args[1].size == 0) return;
    scan->page_id = rk_redis_send(store->redis, &command);
    scan->open += scan->page_id != 0;
}

/* Once the index is complete, it can answer the calls that came too late for this pass. */
static void trust_ended(struct rk_ask *job, const struct rk_reply *reply)
{
    struct rk_list late;
    rk_list_init(&late);
    if (reply->ok) rk_list_splice_back(&late, &job->store->queues->scan.late);
    while (!rk_list_is_empty(&late)) {
        struct rk_ask *call = RK_CONTAINER(late.next, struct rk_ask, link);
        rk_list_remove(&call->link);
        rk_heap_remove(&call->store->timers, &call->timer);
        rk_index_find(call, call->index.identity, call->index.found);
    }
    RK_ASSERT(job->store->queues->scan.open > 0);
    job->store->queues->scan.open--;
    rk_store_tick_by(job->store, job->store->queues->scan.next_ms);
}

static void pass_begin(struct rk_store *store, uint64_t now)
{
    struct rk_scan *scan = &store->queues->scan;
    rk_list_splice_back(&scan->early, &scan->late);
    scan->master = 1;
    scan->cursor = 0;
    scan->masters_seen = rk_redis_masters_seen(store->redis);
    scan->began_ms = now;
    scan->routine_ms = now + ROUTINE_MS;
    scan->is_wanted = scan->has_index_failed = false;
    scan->has_gaps = rk_redis_shard_problem(store->redis, 0) != NULL;
    store->queues->trust.token[0] = '\0';
    struct rk_ask *job = step_new(store, trust_ended);
    if (job != NULL) rk_index_trust_begin(job);
}

/* Only a pass over all shards shows that a topic does not exist. */
static void pass_end(struct rk_store *store, uint64_t now)
{
    struct rk_scan *scan = &store->queues->scan;
    scan->master = 0;
    scan->next_ms = now + REST_MS + (now - scan->began_ms);
    if (scan->has_gaps)
        scan->is_wanted = true;
    else
        resume_all(&scan->early, RK_SLICE_EMPTY);
    if (scan->has_gaps || scan->has_index_failed) return;
    struct rk_ask *job = step_new(store, trust_ended);
    if (job != NULL) rk_index_trust_grant(job);
}

static bool is_due(const struct rk_store *store, uint64_t now)
{
    const struct rk_scan *scan = &store->queues->scan;
    if (has_waiters(scan)) return true;
    if (now < scan->next_ms + IDLE_REST_MS) return false;
    /* A node that starts may have bypassed the index just before it stopped. */
    return scan->is_wanted || scan->began_ms == 0 ||
           rk_redis_is_missing(store->redis, store->queues->topics_keys[0]) ||
           (now >= scan->routine_ms && store->io.leads(store->io.context, 0));
}

uint64_t rk_scan_tick(struct rk_store *store, uint64_t now)
{
    struct rk_scan *scan = &store->queues->scan;
    if (!rk_redis_is_cluster(store->redis) || scan->open != 0) return UINT64_MAX;
    if (now < scan->next_ms) return scan->next_ms;
    /* The cursor of one master means nothing to its successor. */
    if (scan->master == 0 ? is_due(store, now)
                          : scan->masters_seen != rk_redis_masters_seen(store->redis))
        pass_begin(store, now);
    if (scan->open != 0) return UINT64_MAX;
    if (scan->master > rk_redis_node_count(store->redis))
        pass_end(store, now);
    else if (scan->master != 0)
        page_read(store);
    return UINT64_MAX;
}

void rk_scan_await(struct rk_ask *call)
{
    RK_ASSERT(rk_redis_is_cluster(call->store->redis));
    rk_list_push_back(&call->store->queues->scan.late, &call->link);
    rk_ask_wake_at(call, call->deadline_ms);
    rk_store_tick_by(call->store, rk_store_now());
}

void rk_scan_want(struct rk_store *store)
{
    store->queues->scan.is_wanted = true;
    rk_index_trust_doubt(store);
}

void rk_scan_connected(struct rk_store *store)
{
    store->queues->scan.routine_ms = 0;
    rk_index_trust_doubt(store);
}
