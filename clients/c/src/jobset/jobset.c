/* jobset.c - waits for a job set, lists its results, and redrives or cancels it. */
#include "jobset/jobset.h"

#include <stdio.h>
#include <string.h>

#include "shared/options.h"

enum { OUTAGE_MIN_MS = 100 }; /* a request that fails sooner is not repeated */

void rk_set_request(struct rk_request *out, enum rk_op op, const char *topic,
                    const char *name)
{
    *out = (struct rk_request){.op = op, .forward = true};
    RK_SET_TEXT(out, TOPIC, topic, topic);
    RK_SET_TEXT(out, NAME, name, name);
}

static void state_take(struct rk_set_state *out, const struct rk_reply *reply)
{
    const struct rk_jobset_line *set = reply->jobset;
    *out = (struct rk_set_state){.info = {.has_ended = set->ended_at != 0,
                                          .created = reply->created,
                                          .total = set->total,
                                          .pending = set->pending,
                                          .done = set->done,
                                          .dead = set->dead,
                                          .removed = set->removed},
                                 .added = set->added,
                                 .checksum = set->checksum,
                                 .incarnation = set->incarnation,
                                 .digest = set->digest,
                                 .created_at_ms = set->created_at,
                                 .is_keyed = set->keyed};
    (void)snprintf(out->info.state, sizeof(out->info.state), "%.*s", (int)set->state.size,
                   (const char *)set->state.data);
}

enum rk_status rk_set_call(struct rk_set_state *out, rukun_client *client,
                           struct rk_request *request, rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return status;
    struct rk_call *call = NULL;
    struct rk_reply reply;
    struct rk_arena arena;
    rk_arena_init(&arena);
    status = rk_call_run(&call, client, request, request->wait_ms, &arena, &reply, err);
    if (status == RK_OK && reply.jobset == NULL)
        status = rk_error_set(err, RK_EPROTO, "the node's response has no job set");
    else if (status == RK_OK)
        state_take(out, &reply);
    rk_call_free(call);
    rk_arena_fini(&arena);
    return status;
}

rukun_status rukun_jobset_wait(rukun_client *client, const char *topic, const char *name,
                               uint64_t wait_ms, rukun_jobset_info *info, rukun_error *err)
{
    if (info == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "info is NULL");
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return (rukun_status)status;
    struct rk_set_state set = {0};
    uint64_t now = rk_now_ms(), end_ms = now + rk_sooner(wait_ms, UINT64_MAX - now);
    struct rk_awaited awaited = {.topic = topic, .jobset = name};
    RK_GUARD(guard, rk_await_end, &awaited);
    rk_await_begin(&awaited, client);
    for (bool continues = true; continues;) {
        struct rk_request request;
        rk_set_request(&request, RK_OP_JOBSET_INFO, topic, name);
        request.wait_ms = rk_sooner(end_ms - now, RK_DEADLINE_MAX_MS / 2);
        if (request.wait_ms != 0) RK_SET(&request, WAIT_MS);
        uint64_t began_ms = now;
        status = rk_set_call(&set, client, &request, err);
        now = rk_now_ms();
        continues = now < end_ms && (status == RK_OK ? !set.info.has_ended
                                                     : rk_status_is_outage(status) &&
                                                           now - began_ms >= OUTAGE_MIN_MS);
    }
    if (status == RK_OK) *info = set.info;
    return (rukun_status)status;
}

static enum rk_status state_filter(struct rk_request *request, const char *state,
                                   rukun_error *err)
{
    if (state == NULL) return RK_OK;
    for (int ending = RK_ENDING_DONE; ending <= RK_ENDING_PENDING; ending++) {
        if (!rk_slice_is_equal(rk_ending_text((enum rk_ending)ending),
                               rk_slice_of_string(state)))
            continue;
        request->ending = (uint8_t)ending;
        RK_SET(request, ENDING);
        return RK_OK;
    }
    return rk_error_set(err, RK_EINVAL,
                        "state: expected done, dead, removed or pending, got \"%.64s\"",
                        state);
}

rukun_status rukun_jobset_results(rukun_list **out, rukun_client *client, const char *topic,
                                  const char *name, const char *state,
                                  const rukun_list_opts *opts, rukun_error *err)
{
    rukun_list_opts own;
    rukun_list_opts_init(&own);
    struct rk_request request;
    struct rk_call *call = NULL;
    rk_set_request(&request, RK_OP_JOBSET_RESULTS, topic, name);
    enum rk_status status = RK_OPTIONS_TAKE(&own, opts, "opts", err);
    if (status == RK_OK) status = state_filter(&request, state, err);
    RK_SET_TEXT(&request, AFTER, after, own.after);
    request.limit = own.limit != 0 ? own.limit : RK_BATCH_MAX;
    RK_SET(&request, LIMIT);
    if (status == RK_OK) status = rk_request_call(&call, client, &request, err);
    return rk_wait_list(out, status, call, err);
}

/* `out` stays empty if the topic has none, or if the token may not ask. */
static enum rk_status dead_topic_of(char out[RK_NAME_MAX + 1], rukun_client *client,
                                    const char *topic, rukun_error *err)
{
    struct rk_request request;
    struct rk_reply reply;
    struct rk_call *call = NULL;
    struct rk_arena arena;
    rk_arena_init(&arena);
    rk_request_about(&request, RK_OP_QUEUE_INFO, topic);
    enum rk_status status = rk_call_run(&call, client, &request, 0, &arena, &reply, err);
    if (status == RK_OK && reply.topic_stats != NULL &&
        reply.topic_stats->dead_topic.size != 0)
        (void)snprintf(out, RK_NAME_MAX + 1, "%.*s",
                       (int)reply.topic_stats->dead_topic.size,
                       (const char *)reply.topic_stats->dead_topic.data);
    rk_call_free(call);
    rk_arena_fini(&arena);
    return status == RK_EDENIED ? RK_OK : status;
}

/* Jobs that died before a dead_topic was set are in the topic's own dead-letter queue. */
static rukun_status redrive_page(uint64_t *total, rukun_client *client,
                                 const char *const sources[2], const rukun_list *page,
                                 rukun_error *err)
{
    const char *ids[RK_BATCH_MAX + 1] = {0};
    size_t count = rk_sooner(rukun_list_count(page), RK_BATCH_MAX);
    for (size_t i = 0; i < count; i++)
        ids[i] = rukun_list_jobset_result(page, i)->id;
    rukun_redrive_opts opts;
    rukun_redrive_opts_init(&opts);
    opts.ids = ids;
    uint64_t wanted = *total + count;
    for (int i = 0; i < 2 && *total < wanted; i++) {
        if (sources[i][0] == '\0') continue;
        uint64_t moved = 0;
        rukun_status status = rukun_queue_redrive(client, sources[i], &opts, &moved, err);
        *total += moved;
        /* A dead_topic exists only after its first message. */
        if (status != RUKUN_OK && status != RUKUN_ENOENT) return status;
    }
    return RUKUN_OK;
}

rukun_status rukun_jobset_redrive(rukun_client *client, const char *topic, const char *name,
                                  uint64_t *moved, rukun_error *err)
{
    char dead_topic[RK_NAME_MAX + 1] = "";
    const char *const sources[2] = {dead_topic, topic};
    uint64_t total = 0;
    rukun_list *page = NULL;
    rukun_list_opts opts;
    rukun_list_opts_init(&opts);
    rukun_status status = (rukun_status)rk_client_check(client, err);
    if (status == RUKUN_OK)
        status = (rukun_status)dead_topic_of(dead_topic, client, topic, err);
    while (status == RUKUN_OK && (page == NULL || opts.after != NULL)) {
        rukun_list *previous = page; /* it owns opts.after */
        status = rukun_jobset_results(&page, client, topic, name, "dead", &opts, err);
        rukun_list_free(previous);
        if (status == RUKUN_OK) status = redrive_page(&total, client, sources, page, err);
        opts.after = rukun_list_after(page);
    }
    rukun_list_free(page);
    if (status != RUKUN_OK && total != 0) rk_error_set_unknown(err);
    if (moved != NULL) *moved = total;
    return status;
}

rukun_status rukun_jobset_cancel(rukun_client *client, const char *topic, const char *name,
                                 uint64_t keep_ms, rukun_jobset_info *info,
                                 rukun_error *err)
{
    struct rk_request request;
    struct rk_set_state set = {0};
    rk_set_request(&request, RK_OP_JOBSET_CANCEL, topic, name);
    request.keep_ms = keep_ms;
    if (keep_ms != 0) RK_SET(&request, KEEP_MS);
    enum rk_status status = rk_set_call(&set, client, &request, err);
    if (status == RK_OK && info != NULL) *info = set.info;
    return (rukun_status)status;
}
