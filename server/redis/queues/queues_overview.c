/* queue.tenants, queue.controls and queue.groups. See lua/topic/queue_overview.lua. */
#include "redis/queues/queues_internal.h"

static bool tenant_read(void *out, const struct redisReply *line)
{
    *(struct rk_tenant_line *)out = (struct rk_tenant_line){
        .tenant = rk_answer_text_at(line, RK_TENANT_OUT_NAME),
        .ready = rk_answer_number(line, RK_TENANT_OUT_READY),
        .delayed = rk_answer_number(line, RK_TENANT_OUT_DELAYED),
        .in_flight = rk_answer_number(line, RK_TENANT_OUT_IN_FLIGHT),
        .bytes = rk_answer_number(line, RK_TENANT_OUT_BYTES),
    };
    return line->elements == RK_TENANT_OUT_END;
}

static bool control_read(void *out, const struct redisReply *line)
{
    struct rk_control_line *control = out;
    *control = (struct rk_control_line){
        .in_flight_max = rk_answer_number(line, RK_CONTROL_OUT_IN_FLIGHT_MAX),
        .rate_max = rk_answer_number(line, RK_CONTROL_OUT_RATE_MAX),
        .paused = rk_answer_number(line, RK_CONTROL_OUT_PAUSED) != 0,
        .resume_at = rk_answer_number(line, RK_CONTROL_OUT_RESUME_AT),
    };
    if (control->rate_max != 0)
        control->rate_period_ms =
            rk_period_ms(rk_answer_number(line, RK_CONTROL_OUT_PERIOD_MS));
    return line->elements == RK_CONTROL_OUT_END &&
           rk_control_name_parse(control, rk_answer_text_at(line, RK_CONTROL_OUT_NAME));
}

static bool group_read(void *out, const struct redisReply *line)
{
    *(struct rk_group_line *)out = (struct rk_group_line){
        .group = rk_answer_text_at(line, RK_GROUP_OUT_NAME),
        .id = rk_answer_text_at(line, RK_GROUP_OUT_ID),
        .state = rk_answer_text_at(line, RK_GROUP_OUT_STATE),
        .reason = rk_answer_text_at(line, RK_GROUP_OUT_REASON),
        .tenant = rk_answer_text_at(line, RK_GROUP_OUT_TENANT),
        .messages = rk_answer_number(line, RK_GROUP_OUT_MESSAGES),
    };
    return line->elements == RK_GROUP_OUT_END;
}

/* The lines after the RESULT. NULL: the call has failed. */
static void *lines_read(uint32_t *count, struct rk_ask *call,
                        const struct redisReply *reply, size_t size,
                        bool (*read)(void *out, const struct redisReply *line))
{
    *count = (uint32_t)rk_answer_rest(reply, RK_RESULT_END);
    uint8_t *lines = rk_arena_calloc(&call->store->replies, *count + 1, size);
    enum rk_status status = lines != NULL ? RK_OK : RK_ENOMEM;
    for (uint32_t i = 0; status == RK_OK && i < *count; i++)
        if (!read(lines + i * size, reply->element[RK_RESULT_END + i])) status = RK_EPROTO;
    if (status == RK_OK) return lines;
    rk_ask_unreadable(call, status);
    return NULL;
}

static void shown(struct rk_ask *call, const struct redisReply *reply)
{
    if (!rk_script_ok(call, reply)) return;
    /* The result is a count for tenants, and otherwise a cursor. */
    struct rk_reply out = {.is_bulk = true,
                           .count = rk_answer_number(reply, RK_RESULT_VALUE),
                           .after = rk_answer_text_at(reply, RK_RESULT_VALUE)};
    const void *lines;
    if (call->request.op == RK_OP_QUEUE_TENANTS)
        lines = out.tenants =
            lines_read(&out.tenant_count, call, reply, sizeof(*out.tenants), tenant_read);
    else if (call->request.op == RK_OP_QUEUE_CONTROLS)
        lines = out.controls = lines_read(&out.control_count, call, reply,
                                          sizeof(*out.controls), control_read);
    else
        lines = out.groups =
            lines_read(&out.group_count, call, reply, sizeof(*out.groups), group_read);
    if (lines != NULL) rk_ask_answer(call, &out);
}

void rk_overview_start(struct rk_ask *call)
{
    const struct rk_request *request = &call->request;
    struct rk_args args;
    rk_args_begin(&args, call, rk_op_info(request->op)->verb, RK_OVERVIEW_END, 0);
    rk_args_number(&args, RK_OVERVIEW_LIMIT, request->limit != 0 ? request->limit : 100);
    rk_args_set(&args, RK_OVERVIEW_AFTER, request->after);
    rk_args_selector(&args, RK_OVERVIEW_SELECTOR, request);
    rk_args_eval(&args, call, RK_SCRIPT_READ, NULL, shown);
}
