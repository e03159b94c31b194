#include "operation/named.h"

#include "api/encoding/unreadable.h"
#include "base/alloc.h"
#include "lock/leases.h"

#include <string.h>

struct rukun_text {
    size_t size;
    char data[];
};

static enum rk_status text_new(rukun_text **out, struct rk_slice slice)
{
    rukun_text *text = rk_malloc(sizeof(*text) + slice.size + 1);
    if (text == NULL) return RK_ENOMEM;
    memcpy(text->data, slice.data, slice.size);
    text->data[slice.size] = '\0';
    text->size = slice.size;
    *out = text;
    return RK_OK;
}

static uint64_t wait_of(const struct rk_request *request)
{
    return request->wait_ms < RK_DEADLINE_MAX_MS ? request->wait_ms : RK_DEADLINE_MAX_MS;
}

enum rk_status rk_named_call(struct rk_call **out, struct rukun_client *client,
                             const char *operation, const char *json, rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return status;
    if (operation == NULL || json == NULL)
        return rk_error_set(err, RK_EINVAL, "operation or request is NULL");
    const struct rk_op_info *info = rk_op_by_name(rk_slice_of_string(operation));
    if (info == NULL || info->is_internal) {
        info = rk_op_near(rk_slice_of_string(operation));
        return rk_error_set(err, RK_ENOENT, "unknown operation \"%.80s\"%s%s%s", operation,
                            info != NULL ? "; did you mean " : "",
                            info != NULL ? info->name : "", info != NULL ? "?" : "");
    }
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_request request;
    struct rk_api_error problem;
    memset(&problem, 0, sizeof(problem));
    status = rk_request_from_json(&request, info->op, rk_slice_of_string(json), &arena,
                                  &problem);
    if (status == RK_OK) {
        status = rk_lease_call_new(out, client, &request, wait_of(&request), 0, err);
        if (status == RK_OK) (*out)->is_raw = true;
    } else {
        problem.status = status;
        (void)rk_error_of_api(err, &problem);
    }
    if (status != RK_OK && rk_op_settles(info->op))
        client->calls->features->invalid(client, json, rk_error_text(err, status));
    rk_arena_fini(&arena);
    return status;
}

static void on_settled(struct rk_call *call, void *context)
{
    (void)context;
    rk_call_free(call);
}

/* If a settling call cannot be made, the delivery times out instead. */
static void settle_omitted(struct rukun_client *client, const struct rk_omission *omission)
{
    for (uint32_t i = 0; i < omission->count; i++) {
        struct rk_request request;
        rk_omitted_settle_request(&request, &omission->items[i]);
        RK_UNSET(&request, IDS);
        (void)rk_call_background(client, &request, on_settled, NULL);
    }
}

enum rk_status rk_text_take(rukun_text **out, const struct rk_call *call,
                            struct rk_arena *arena, const struct rk_reply *reply,
                            rukun_error *err)
{
    struct rk_buf text;
    rk_buf_init(&text);
    enum rk_status status = rk_reply_to_json(&text, reply, arena);
    struct rk_omission omission;
    if (status == RK_ECONVERT && rk_omit_unreadable(&omission, reply, arena)) {
        settle_omitted(call->client, &omission);
        rk_buf_reset(&text);
        status = rk_reply_to_json(&text, &omission.readable, arena);
    }
    if (status == RK_OK) status = rk_buf_check(&text);
    if (status == RK_OK) status = text_new(out, rk_buf_slice(&text));
    if (status != RK_OK)
        (void)rk_error_set(err, status, "the response cannot be converted to JSON");
    rk_buf_fini(&text);
    return status;
}

rukun_status rukun_call(rukun_text **out, rukun_client *client, const char *operation,
                        const char *json, rukun_error *err)
{
    if (out == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "out is NULL");
    *out = NULL;
    struct rk_call *call = NULL;
    enum rk_status status = rk_named_call(&call, client, operation, json, err);
    if (status != RK_OK) return (rukun_status)status;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    status = rk_call_wait(call, &arena, &reply, err);
    if (status == RK_OK) {
        status = rk_text_take(out, call, &arena, &reply, err);
        if (status != RK_OK && call->is_write) rk_error_set_unknown(err);
        rk_call_free(call);
    }
    rk_arena_fini(&arena);
    return (rukun_status)status;
}

const char *rukun_text_data(const rukun_text *text)
{
    return text != NULL ? text->data : "";
}

size_t rukun_text_size(const rukun_text *text)
{
    return text != NULL ? text->size : 0;
}

void rukun_text_free(rukun_text *text)
{
    rk_free(text);
}

rukun_status rukun_client_cluster(rukun_text **out, rukun_client *client, rukun_error *err)
{
    return rukun_call(out, client, "cluster.info", "{}", err);
}
