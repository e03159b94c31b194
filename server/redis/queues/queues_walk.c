/* What goes over the topics: queue.list and queue.table, and the sweep, by which each node
 * moves on what is due in the topics whose groups it leads. */
#include "redis/queues/queues_internal.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    SWEEP_PAGE = 64,
    SWEEP_PAGE_MAX =
        512, /* while numbers of many topics are missing, as after an upgrade */
    SWEEP_DEADLINE_MS = 5000,
};

/* In the call's arena. */
struct walk {
    struct rk_listed *listed;    /* of list: by part */
    struct rk_topic_line *lines; /* of table: likewise */
    bool *is_there;
    uint32_t count;
    bool has_more;
    struct rk_slice after;
    struct rk_reply failure;
};

static void walk_answer(struct rk_ask *call)
{
    struct walk *walk = call->gathered;
    struct rk_reply out = {0};
    if (call->has_failed) {
        rk_ask_answer(call, &walk->failure);
        return;
    }
    out.is_bulk = true;
    /* A name whose topic was never made is none. */
    uint32_t count = 0;
    for (uint32_t i = 0; i < walk->count; i++) {
        if (!walk->is_there[i]) continue;
        walk->lines[count] = walk->lines[i];
        walk->listed[count++] = walk->listed[i];
    }
    out.listed = walk->listed;
    out.topics = walk->lines;
    if (call->request.op == RK_OP_QUEUE_TABLE)
        out.topic_count = count;
    else
        out.listed_count = count;
    if (walk->has_more) out.after = walk->after;
    rk_ask_answer(call, &out);
}

static void part_done(struct rk_ask *whole, struct rk_ask *part,
                      const struct rk_reply *reply, bool is_last)
{
    struct walk *walk = whole->gathered;
    const struct rk_topic_stats *stats = reply->topic_stats;
    if (reply->status == RK_OK && stats != NULL) {
        walk->is_there[part->part] = true;
        walk->listed[part->part].message_count =
            stats->ready + stats->delayed + stats->in_flight;
        struct rk_topic_line *line = &walk->lines[part->part];
        *line = reply->topics[0];
        line->stats.dead_topic = RK_SLICE_EMPTY; /* lent, and not shown */
        line->name = walk->listed[part->part].name;
        /* Without memory, the diagnosis only lacks these names. */
        line->limited_tenant = rk_arena_copy(&whole->arena, line->limited_tenant);
        line->limit = rk_arena_copy(&whole->arena, line->limit);
    } else if (reply->status != RK_ENOENT) {
        rk_ask_part_failed(whole, &walk->failure, reply);
    }
    if (is_last) walk_answer(whole);
}

static bool part_start(struct rk_ask *whole, uint32_t part, struct rk_slice name)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_INFO);
    request.topic = name;
    RK_SET(&request, TOPIC);
    struct rk_ask *call = rk_ask_part_new(whole, &request, part);
    if (call == NULL) return false;
    rk_ask_begin(call);
    return true;
}

static uint64_t page_size(const struct rk_ask *call)
{
    return call->request.limit != 0 ? call->request.limit : 100;
}

static bool page_init(struct rk_ask *call, const struct redisReply *reply)
{
    struct walk *walk = call->gathered;
    uint64_t limit = page_size(call);
    walk->has_more = reply->elements > limit;
    walk->count = (uint32_t)(walk->has_more ? limit : reply->elements);
    walk->listed = rk_arena_calloc(&call->arena, walk->count + 1, sizeof(*walk->listed));
    walk->lines = rk_arena_calloc(&call->arena, walk->count + 1, sizeof(*walk->lines));
    walk->is_there = rk_arena_calloc(&call->arena, walk->count + 1, sizeof(bool));
    if (walk->listed == NULL || walk->lines == NULL || walk->is_there == NULL) return false;
    for (uint32_t i = 0; i < walk->count; i++) {
        struct rk_slice name = rk_answer_text(reply->element[i]);
        walk->listed[i].name = rk_arena_copy(&call->arena, name);
        if (walk->listed[i].name.size != name.size) return false;
    }
    if (walk->count != 0) walk->after = walk->listed[walk->count - 1].name;
    return true;
}

static void paged(struct rk_ask *call, const struct redisReply *reply)
{
    struct walk *walk = call->gathered;
    if (reply->type != REDIS_REPLY_ARRAY || !page_init(call, reply)) {
        rk_ask_fail(call, RK_EIO, NULL, "cannot read the topic list from Redis");
        return;
    }
    call->part_done = part_done;
    call->open_parts++; /* so that no answer is the last one before all have begun */
    for (uint32_t i = 0; i < walk->count; i++) {
        if (part_start(call, i, walk->listed[i].name)) continue;
        rk_ask_part_failed(call, &walk->failure, NULL);
        break;
    }
    call->open_parts--;
    if (call->open_parts == 0) walk_answer(call);
}

void rk_walk_start(struct rk_ask *call)
{
    struct walk *walk = rk_arena_calloc(&call->arena, 1, sizeof(*walk));
    if (walk == NULL) {
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory");
        return;
    }
    call->gathered = walk;
    rk_topic_page(call, call->request.prefix, call->request.after, page_size(call), paged);
}

/* --- topics that scripts made ------------------------------------------------------ */

struct rk_ask *rk_topic_job(struct rk_store *store, struct rk_slice name,
                            void (*finished)(struct rk_ask *, const struct rk_reply *))
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_INFO);
    request.topic = name;
    RK_SET(&request, TOPIC);
    struct rk_ask *job =
        rk_ask_own(store, &request, rk_store_now() + SWEEP_DEADLINE_MS, finished, store);
    if (job != NULL && rk_topic_hold(job, job->request.topic) == NULL) {
        rk_ask_free(job);
        return NULL;
    }
    return job;
}

static void job_done(struct rk_ask *job, const struct redisReply *reply)
{
    struct rk_reply out = {0};
    if (!rk_script_ok(job, reply)) return;
    rk_ask_answer(job, &out);
}

static void announced(struct rk_ask *job, uint64_t number)
{
    struct rk_args args;
    rk_topic_numbered(job->store, job->topic, number);
    rk_args_begin(&args, job, "number", RK_ADMIN_END, 0);
    rk_args_number(&args, RK_MADE_NUMBER, number);
    rk_args_eval(&args, job, RK_SCRIPT_ADMIN, NULL, job_done);
}

/* Dead letters came to be: their topic is listed under a number like every other. */
static void announce(struct rk_store *store, const struct rk_store_topic *topic)
{
    struct rk_slice suffix = RK_TOPIC_DEAD_SUFFIX;
    uint8_t name[2 * RK_NAME_MAX];
    if (topic->name.size + suffix.size > sizeof(name)) return;
    size_t size = topic->name.size;
    memcpy(name, topic->name.data, size);
    if (!topic->is_dead) {
        memcpy(name + size, suffix.data, suffix.size);
        size += suffix.size;
    }
    struct rk_ask *job = rk_topic_job(store, rk_slice_of(name, size), NULL);
    if (job != NULL) rk_topic_list(job, job->topic->name, announced);
}

static void tasks_step(struct rk_ask *job);

static void tasks_stepped(struct rk_ask *job, const struct redisReply *reply)
{
    if (!rk_script_ok(job, reply)) return;
    rk_topic_changed(job->store, job->topic);
    if ((rk_answer_number(reply, RK_REPLY_UNLISTED) & RK_JOBS_UNFINISHED) != 0)
        tasks_step(job);
    else
        rk_ask_answer(job, &(struct rk_reply){.status = RK_OK});
}

static void tasks_step(struct rk_ask *job)
{
    struct rk_args args;
    job->deadline_ms = rk_store_now() + SWEEP_DEADLINE_MS;
    rk_args_begin(&args, job, "tasks", RK_ADMIN_END, 0);
    rk_args_eval(&args, job, RK_SCRIPT_ADMIN, NULL, tasks_stepped);
}

static void tasks_ended(struct rk_ask *job, const struct rk_reply *reply)
{
    (void)reply; /* after an error, the topic's next reply starts them again */
    job->topic->runs_tasks = false;
}

static void tasks_run(struct rk_store *store, struct rk_slice name)
{
    struct rk_ask *job = rk_topic_job(store, name, tasks_ended);
    if (job == NULL) return;
    if (job->topic->runs_tasks) {
        rk_ask_free(job);
        return;
    }
    job->topic->runs_tasks = true;
    tasks_step(job);
}

void rk_topic_follow(struct rk_store *store, const struct rk_store_topic *topic,
                     const struct redisReply *reply)
{
    uint64_t flags = topic != NULL ? rk_answer_number(reply, RK_REPLY_UNLISTED) : 0;
    if (flags % RK_JOBS_UNFINISHED != 0) announce(store, topic);
    if ((flags & RK_JOBS_UNWATCHED) != 0)
        rk_watch_repair(store, rk_topic_base(topic->name));
    if ((flags & RK_JOBS_UNFINISHED) != 0) tasks_run(store, rk_topic_base(topic->name));
}

/* --- the sweep --------------------------------------------------------------------- */

static void sweep_ended(struct rk_ask *job, const struct rk_reply *reply)
{
    (void)reply;
    job->store->queues->is_sweeping = false;
}

/* Asking for its numbers carries out what is due there. */
static void sweep_topic(struct rk_store *store, struct rk_slice name)
{
    if (store->io.leads(store->io.context, rk_slot_of_topic(name)) &&
        rk_topic_note(store, name, true))
        store->stats.swept++;
}

static void swept(struct rk_ask *job, const struct redisReply *reply)
{
    struct rk_store *store = job->store;
    struct rk_queue_store *queues = store->queues;
    rk_buf_reset(&queues->sweep_after);
    if (reply->type == REDIS_REPLY_ARRAY) {
        size_t page = queues->sweep_page;
        size_t count = reply->elements > page ? page : reply->elements;
        for (size_t i = 0; i < count; i++)
            sweep_topic(store, rk_answer_text(reply->element[i]));
        if (reply->elements > page)
            rk_buf_append_slice(&queues->sweep_after,
                                rk_answer_text(reply->element[count - 1]));
    }
    struct rk_reply out = {0};
    rk_ask_answer(job, &out);
}

void rk_sweep(struct rk_store *store, uint64_t now)
{
    struct rk_queue_store *queues = store->queues;
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_LIST);
    if (!rk_index_is_connected(store)) return;
    struct rk_ask *job =
        rk_ask_own(store, &request, now + SWEEP_DEADLINE_MS, sweep_ended, store);
    if (job == NULL) return;
    /* Where many topics end, the pages grow until the sweep keeps up with them. */
    uint64_t missing = queues->noting.missing + 4 * (uint64_t)queues->ended_count;
    queues->ended_count = 0;
    queues->is_sweeping = true;
    queues->sweep_page = missing <= SWEEP_PAGE       ? SWEEP_PAGE
                         : missing <= SWEEP_PAGE_MAX ? (uint32_t)missing
                                                     : SWEEP_PAGE_MAX;
    rk_topic_page(job, RK_SLICE_EMPTY, rk_buf_slice(&queues->sweep_after),
                  queues->sweep_page, swept);
}
