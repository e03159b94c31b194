/* steps.c - the state of an operation between its requests, and the blocking way to run it.
 */
#include "jobs/steps.h"

#include <string.h>

void rk_steps_init(struct rk_steps *steps, struct rukun_client *client, bool is_blocking)
{
    *steps = (struct rk_steps){.client = client,
                               .is_blocking = is_blocking,
                               .deadline_ms = rukun_deadline_use(0),
                               .retry = rukun_retry_use(RUKUN_RETRY_UNTIL_DEADLINE)};
    (void)rukun_deadline_use(steps->deadline_ms);
    (void)rukun_retry_use(steps->retry);
    rk_arena_init(&steps->arena);
}

void rk_steps_fini(void *context)
{
    struct rk_steps *steps = context;
    if (steps->fini != NULL) steps->fini(steps->state);
    rk_call_free(steps->call);
    rukun_list_free(steps->list);
    rk_arena_fini(&steps->arena);
}

enum rk_status rk_steps_no_memory(struct rk_steps *steps)
{
    return rk_error_set(&steps->err, RK_ENOMEM, "out of memory");
}

void *rk_steps_state(struct rk_steps *steps, size_t size)
{
    return steps->state = rk_arena_calloc(&steps->arena, 1, size);
}

enum rk_status rk_steps_keep(struct rk_steps *steps, struct rk_slice *bytes)
{
    if (steps->is_blocking || bytes->size == 0) return RK_OK;
    *bytes = rk_arena_copy(&steps->arena, *bytes);
    return bytes->size != 0 ? RK_OK : rk_steps_no_memory(steps);
}

enum rk_status rk_steps_keep_text(struct rk_steps *steps, const char **text)
{
    if (*text == NULL) return RK_OK;
    struct rk_slice bytes = rk_slice_of(*text, strlen(*text) + 1);
    enum rk_status status = rk_steps_keep(steps, &bytes);
    *text = (const char *)bytes.data;
    return status;
}

enum rk_status rk_steps_keep_request(struct rk_steps *steps, struct rk_request *request)
{
    if (steps->is_blocking) return RK_OK;
    struct rk_call *call = NULL;
    struct rk_request checked = *request;
    enum rk_status status = rk_client_check(steps->client, &steps->err);
    if (status == RK_OK)
        status = rk_call_new(&call, steps->client, &checked, 0, &steps->err);
    if (status == RK_OK && !rk_call_request(request, call, &steps->arena))
        status = rk_steps_no_memory(steps);
    rk_call_free(call);
    return status;
}

enum rk_status rk_steps_send(struct rk_steps *steps, const struct rk_request *request,
                             rk_step then)
{
    struct rk_request own = *request;
    steps->then = then;
    enum rk_status status = rk_client_check(steps->client, &steps->err);
    if (status != RK_OK) return status;
    return rk_call_new(&steps->call, steps->client, &own, own.wait_ms, &steps->err);
}

void rk_steps_pause(struct rk_steps *steps, uint64_t pause_ms)
{
    struct rk_call *call = steps->call;
    call->is_delayed = true;
    call->retry_ms = call->started_ms + pause_ms;
    call->deadline_ms += rk_sooner(pause_ms, UINT64_MAX - call->deadline_ms);
}

enum rk_status rk_steps_advance(struct rk_steps *steps, const struct rk_call *call,
                                enum rk_status status, const struct rk_reply *reply)
{
    uint64_t deadline_ms = rukun_deadline_use(steps->deadline_ms);
    rukun_retry retry = rukun_retry_use(steps->retry);
    steps->ended = call;
    status = steps->then(steps, status, reply);
    (void)rukun_deadline_use(deadline_ms);
    (void)rukun_retry_use(retry);
    return status;
}

enum rk_status rk_steps_end(const struct rk_steps *steps, enum rk_status status,
                            rukun_error *err)
{
    if (status == RK_OK) return RK_OK;
    rk_error_copy(err, &steps->err);
    if (steps->has_effect) rk_error_set_unknown(err);
    return status;
}

rukun_status rk_steps_run(struct rk_steps *steps, enum rk_status status, rukun_error *err)
{
    while (status == RK_OK && steps->call != NULL) {
        struct rk_call *call = steps->call;
        struct rk_arena arena;
        struct rk_reply reply;
        steps->call = NULL;
        rk_arena_init(&arena);
        status = rk_call_wait(call, &arena, &reply, &steps->err);
        if (status != RK_OK) call = NULL;
        status = rk_steps_advance(steps, call, status, &reply);
        rk_call_free(call);
        rk_arena_fini(&arena);
    }
    return (rukun_status)rk_steps_end(steps, status, err);
}

rukun_status rk_steps_run_list(rukun_list **out, struct rk_steps *steps,
                               enum rk_status status, rukun_error *err)
{
    if (out == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "out is NULL");
    *out = NULL;
    rukun_status result = rk_steps_run(steps, status, err);
    if (result != RUKUN_OK) return result;
    *out = steps->list;
    steps->list = NULL;
    return RUKUN_OK;
}
