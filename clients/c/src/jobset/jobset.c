/* jobset.c - waits for a job set, lists its results, and cancels it. */
#include "jobset/jobset.h"

#include <stdio.h>
#include <string.h>

enum { OUTAGE_MIN_MS = 100 }; /* a request that fails sooner is not repeated */

void rk_set_request(struct rk_request *out, enum rk_op op, const char *topic,
                    const char *name)
{
    *out = (struct rk_request){.op = op, .forward = true};
    RK_SET_TEXT(out, TOPIC, topic, topic);
    RK_SET_TEXT(out, NAME, name, name);
}

enum rk_status rk_set_state_take(struct rk_set_state *out, enum rk_status status,
                                 const struct rk_reply *reply, rukun_error *err)
{
    if (status != RK_OK) return status;
    const struct rk_jobset_line *set = reply->jobset;
    if (set == NULL)
        return rk_error_set(err, RK_EPROTO, "the node's response has no job set");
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
                                 .is_keyed = set->keyed};
    (void)snprintf(out->info.state, sizeof(out->info.state), "%.*s", (int)set->state.size,
                   (const char *)set->state.data);
    return RK_OK;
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
    status = rk_set_state_take(out, status, &reply, err);
    rk_call_free(call);
    rk_arena_fini(&arena);
    return status;
}

struct watch {
    const char *topic, *name;
    uint64_t asked_ms, end_ms;
    struct rk_set_state set;
};

static enum rk_status on_state(struct rk_steps *steps, enum rk_status status,
                               const struct rk_reply *reply)
{
    struct watch *watch = steps->state;
    steps->jobset = &watch->set.info;
    return rk_set_state_take(&watch->set, status, reply, &steps->err);
}

static enum rk_status ask(struct rk_steps *steps, uint64_t now, rk_step then)
{
    struct watch *watch = steps->state;
    struct rk_request request;
    rk_set_request(&request, RK_OP_JOBSET_INFO, watch->topic, watch->name);
    request.wait_ms = rk_sooner(watch->end_ms - now, RK_DEADLINE_MAX_MS / 2);
    if (request.wait_ms != 0) RK_SET(&request, WAIT_MS);
    watch->asked_ms = now;
    return rk_steps_send(steps, &request, then);
}

static enum rk_status on_waited(struct rk_steps *steps, enum rk_status status,
                                const struct rk_reply *reply)
{
    const struct watch *watch = steps->state;
    uint64_t now = rk_now_ms();
    status = on_state(steps, status, reply);
    bool is_open = status == RK_OK ? !watch->set.info.has_ended
                                   : rk_status_is_outage(status) &&
                                         now - watch->asked_ms >= OUTAGE_MIN_MS;
    return is_open && now < watch->end_ms ? ask(steps, now, on_waited) : status;
}

enum rk_status rk_jobset_wait_begin(struct rk_steps *steps, const char *topic,
                                    const char *name, uint64_t wait_ms)
{
    struct watch *watch = rk_steps_state(steps, sizeof(*watch));
    if (watch == NULL) return rk_steps_no_memory(steps);
    uint64_t now = rk_now_ms();
    *watch = (struct watch){
        .topic = topic, .name = name, .end_ms = now + rk_sooner(wait_ms, UINT64_MAX - now)};
    enum rk_status status = rk_steps_keep_text(steps, &watch->topic);
    if (status == RK_OK) status = rk_steps_keep_text(steps, &watch->name);
    return status == RK_OK ? ask(steps, now, on_waited) : status;
}

rukun_status rukun_jobset_wait(rukun_client *client, const char *topic, const char *name,
                               uint64_t wait_ms, rukun_jobset_info *info, rukun_error *err)
{
    if (info == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "info is NULL");
    rukun_status status = (rukun_status)rk_client_check(client, err);
    if (status != RUKUN_OK) return status;
    struct rk_awaited awaited = {.topic = topic, .jobset = name};
    RK_GUARD(guard, rk_await_end, &awaited);
    rk_await_begin(&awaited, client);
    RK_BLOCKING_STEPS(steps, client);
    status = rk_steps_run(&steps, rk_jobset_wait_begin(&steps, topic, name, wait_ms), err);
    if (status == RUKUN_OK) *info = *steps.jobset;
    return status;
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

enum rk_status rk_jobset_results_call(struct rk_call **out, rukun_client *client,
                                      const char *topic, const char *name,
                                      const char *state, const rukun_list_opts *opts,
                                      rukun_error *err)
{
    struct rk_request request;
    rk_set_request(&request, RK_OP_JOBSET_RESULTS, topic, name);
    enum rk_status status = rk_page_fill(&request, opts, err);
    if (status == RK_OK) status = state_filter(&request, state, err);
    if (request.limit == 0) request.limit = RK_BATCH_MAX;
    RK_SET(&request, LIMIT);
    return status == RK_OK ? rk_request_call(out, client, &request, err) : status;
}

rukun_status rukun_jobset_results(rukun_list **out, rukun_client *client, const char *topic,
                                  const char *name, const char *state,
                                  const rukun_list_opts *opts, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status =
        rk_jobset_results_call(&call, client, topic, name, state, opts, err);
    return rk_wait_list(out, status, call, err);
}

enum rk_status rk_jobset_cancel_begin(struct rk_steps *steps, const char *topic,
                                      const char *name, uint64_t keep_ms)
{
    if (rk_steps_state(steps, sizeof(struct watch)) == NULL)
        return rk_steps_no_memory(steps);
    struct rk_request request;
    rk_set_request(&request, RK_OP_JOBSET_CANCEL, topic, name);
    request.keep_ms = keep_ms;
    if (keep_ms != 0) RK_SET(&request, KEEP_MS);
    return rk_steps_send(steps, &request, on_state);
}

rukun_status rukun_jobset_cancel(rukun_client *client, const char *topic, const char *name,
                                 uint64_t keep_ms, rukun_jobset_info *info,
                                 rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    rukun_status status =
        rk_steps_run(&steps, rk_jobset_cancel_begin(&steps, topic, name, keep_ms), err);
    if (status == RUKUN_OK && info != NULL) *info = *steps.jobset;
    return status;
}
