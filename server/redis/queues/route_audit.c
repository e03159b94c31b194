#include "redis/queues/route_audit.h"

#include "redis/queues/queues_internal.h"

#include <stdlib.h>

enum {
    PAGE = 64, /* topics per step */
    FAST_STEP_MS = 20,
    STEP_MS = 1000,
    REST_MS = 5000, /* between rounds */
    INACTIVE_MS = 250,
    DEADLINE_MS = 5000,
    AHEAD_MS = 1000, /* a version of this history is never so far ahead of group 0 */
};

extern const char rk_lua_routes_reset[];

struct rk_route_audit {
    struct rk_store *store;
    struct rk_route_audit_io io;
    struct rk_redis_script reset;
    struct event *timer;
    uint32_t open_count; /* requests in flight */
    bool is_in_index;    /* the round has passed the topics of group 0 */
    bool is_first_round;
    struct rk_buf after;
};

static void wake_in(struct rk_route_audit *audit, uint32_t ms)
{
    struct timeval span = {.tv_sec = ms / 1000, .tv_usec = (suseconds_t)(ms % 1000) * 1000};
    (void)evtimer_add(audit->timer, &span);
}

/* The next round makes up for any failure. */
static void job_ended(struct rk_ask *job, const struct rk_reply *reply)
{
    struct rk_route_audit *audit = job->context;
    (void)reply;
    RK_ASSERT(audit->open_count > 0);
    audit->open_count--;
}

static struct rk_ask *job_new(struct rk_route_audit *audit, struct rk_slice topic)
{
    struct rk_request request;
    rk_request_init(&request, topic.size != 0 ? RK_OP_QUEUE_INFO : RK_OP_QUEUE_LIST);
    request.topic = topic;
    if (topic.size != 0) RK_SET(&request, TOPIC);
    struct rk_ask *job =
        rk_ask_own(audit->store, &request, rk_store_now() + DEADLINE_MS, job_ended, audit);
    audit->open_count += job != NULL;
    return job;
}

/* Lent until the store's scratch buffer is used again. Empty without memory. */
static struct rk_slice info_key(struct rk_store *store, struct rk_slice topic)
{
    rk_buf_reset(&store->scratch);
    rk_topic_key(&store->scratch, store->prefix, "q:", topic);
    rk_buf_append_string(&store->scratch, ":info");
    return store->scratch.is_failed ? RK_SLICE_EMPTY : rk_buf_slice(&store->scratch);
}

/* No change in group 0 could outrank a version from a history whose clock was ahead. */
static void version_reset(struct rk_route_audit *audit, struct rk_slice topic,
                          struct rk_slice version)
{
    const struct rk_slice key = info_key(audit->store, topic);
    const struct rk_redis_eval eval = {.script = &audit->reset,
                                       .keys = &key,
                                       .key_count = 1,
                                       .args = &version,
                                       .arg_count = 1,
                                       .ask = {.is_optional = true}};
    if (key.size != 0) (void)rk_redis_eval(audit->store->redis, &eval);
}

static uint64_t number_of(struct rk_slice text)
{
    return text.size != 0 ? strtoull((const char *)text.data, NULL, 10) : 0;
}

static void on_topic(struct rk_ask *job, const struct redisReply *reply)
{
    struct rk_route_audit *audit = job->context;
    const struct rk_route_audit_io *io = &audit->io;
    struct rk_slice version = rk_answer_text_at(reply, 0);
    bool has_routes = number_of(rk_answer_text_at(reply, 1)) != 0 ||
                      rk_answer_text_at(reply, 2).size != 0;
    if ((number_of(version) != 0 || has_routes) && io->is_active(io->context)) {
        if (number_of(version) / 1000 > io->time_ms(io->context) + AHEAD_MS)
            version_reset(audit, job->request.topic, version);
        io->found(io->context, job->request.topic, number_of(version), has_routes);
    }
    rk_ask_answer(job, &(struct rk_reply){.status = RK_OK});
}

static void visit(struct rk_route_audit *audit, struct rk_slice topic)
{
    rk_buf_reset(&audit->after);
    rk_buf_append_slice(&audit->after, topic);
    const struct rk_slice args[] = {
        RK_SLICE_LITERAL("HMGET"), info_key(audit->store, topic),
        RK_SLICE_LITERAL("routes_version"), RK_SLICE_LITERAL("subscriptions"),
        RK_SLICE_LITERAL("dead_topic")};
    struct rk_ask *job = args[1].size != 0 ? job_new(audit, topic) : NULL;
    if (job != NULL) rk_ask_command(job, args, sizeof(args) / sizeof(args[0]), on_topic);
}

static void on_page(struct rk_ask *job, const struct redisReply *reply)
{
    struct rk_route_audit *audit = job->context;
    size_t count = reply->type == REDIS_REPLY_ARRAY ? reply->elements : 0;
    for (size_t i = 0; i < count && i < PAGE; i++)
        visit(audit, rk_answer_text_at(reply, i));
    if (count <= PAGE) {
        rk_buf_reset(&audit->after);
        audit->is_in_index = audit->is_first_round = false;
        wake_in(audit, REST_MS);
    }
    rk_ask_answer(job, &(struct rk_reply){.status = RK_OK});
}

static void step_listed(struct rk_route_audit *audit)
{
    for (int i = 0; i < PAGE; i++) {
        struct rk_slice topic =
            audit->io.next_listed(audit->io.context, rk_buf_slice(&audit->after));
        if (topic.size == 0) {
            rk_buf_reset(&audit->after);
            audit->is_in_index = true;
            return;
        }
        visit(audit, topic);
    }
}

/* Without the index, the round starts again, so that the listed topics are still visited.
 */
static void step_index(struct rk_route_audit *audit)
{
    if (!rk_index_is_connected(audit->store)) {
        rk_buf_reset(&audit->after);
        audit->is_in_index = false;
        wake_in(audit, REST_MS);
        return;
    }
    struct rk_ask *job = job_new(audit, RK_SLICE_EMPTY);
    if (job != NULL)
        rk_topic_page(job, RK_SLICE_EMPTY, rk_buf_slice(&audit->after), PAGE, on_page);
}

static void on_timer(evutil_socket_t fd, short what, void *context)
{
    struct rk_route_audit *audit = context;
    (void)fd;
    (void)what;
    bool is_active = audit->io.is_active(audit->io.context);
    if (!is_active || audit->open_count != 0 || !rk_store_is_known(audit->store)) {
        if (!is_active) {
            rk_buf_reset(&audit->after);
            audit->is_in_index = false;
            audit->is_first_round = true;
        }
        wake_in(audit, INACTIVE_MS);
        return;
    }
    wake_in(audit, audit->is_first_round ? FAST_STEP_MS : STEP_MS);
    if (audit->is_in_index)
        step_index(audit);
    else
        step_listed(audit);
}

enum rk_status rk_route_audit_new(struct rk_route_audit **out, struct rk_store *store,
                                  const struct rk_route_audit_io *io)
{
    struct rk_route_audit *audit = rk_calloc(1, sizeof(*audit));
    if (audit == NULL) return RK_ENOMEM;
    *audit = (struct rk_route_audit){.store = store,
                                     .io = *io,
                                     .reset = RK_REDIS_SCRIPT(routes_reset),
                                     .timer = evtimer_new(store->base, on_timer, audit),
                                     .is_first_round = true};
    if (audit->timer == NULL) {
        rk_free(audit);
        return RK_ENOMEM;
    }
    rk_redis_script_init(&audit->reset);
    rk_buf_init(&audit->after);
    wake_in(audit, INACTIVE_MS);
    *out = audit;
    return RK_OK;
}

void rk_route_audit_free(struct rk_route_audit *audit)
{
    if (audit == NULL) return;
    event_free(audit->timer);
    rk_buf_fini(&audit->after);
    rk_free(audit);
}
