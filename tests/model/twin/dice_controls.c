/* dice_controls.c - random plans, pauses, selections and requests by key. */
#include "dice.h"

#include "api/table.h"

#include <string.h>

static void select_any(struct dice *dice, struct rk_request *request)
{
    if (once_in(dice, 2)) {
        request->tenant = any_name(dice);
        RK_SET(request, BY_TENANT);
    } else {
        request->group = any_name(dice);
        RK_SET(request, BY_GROUP);
    }
}

/* Follows `after` for a few pages. */
static void send_pages(struct dice *dice, struct rk_request *request)
{
    char after[2 * RK_NAME_MAX];
    for (int page = 0; page < 3; page++) {
        const struct rk_reply *reply = rk_op_info(request->op)->is_write
                                           ? bench_call(dice->bench, request)
                                           : bench_query(dice->bench, request);
        if (reply->after.size == 0) return;
        memcpy(after, reply->after.data, reply->after.size);
        request->after = rk_slice_of(after, reply->after.size);
        RK_SET(request, AFTER);
    }
}

static void do_plan(struct dice *dice)
{
    struct rk_request request = request_of(dice, RK_OP_QUEUE_PLAN);
    request.tenant = any_name(dice);
    RK_SET(&request, BY_TENANT);
    MAYBE(in_flight_max, IN_FLIGHT_MAX, 1 + pick(dice, 3));
    if ((dice->features & TENANT_RATES) != 0) MAYBE(rate_max, RATE_MAX, 1 + pick(dice, 4));
    if (request.rate_max != 0) {
        request.rate_period_ms = any_tenant_period(dice);
        RK_SET(&request, RATE_PERIOD_MS);
    }
    send_pages(dice, &request);
}

static void do_pause(struct dice *dice)
{
    struct rk_request request =
        request_of(dice, once_in(dice, 2) ? RK_OP_QUEUE_PAUSE : RK_OP_QUEUE_RESUME);
    if (!once_in(dice, 5)) select_any(dice, &request);
    if (request.op == RK_OP_QUEUE_PAUSE && !once_in(dice, 4)) {
        request.for_ms = 1 + pick(dice, 1500);
        RK_SET(&request, FOR_MS);
    }
    send_pages(dice, &request);
}

static void do_selection(struct dice *dice)
{
    static const enum rk_op ops[] = {RK_OP_QUEUE_PEEK, RK_OP_QUEUE_REMOVE,
                                     RK_OP_QUEUE_REDRIVE};
    struct rk_request request = request_of(dice, ops[pick(dice, 3)]);
    select_any(dice, &request);
    request.limit = once_in(dice, 2) ? RK_BATCH_MAX : 1 + pick(dice, 3);
    RK_SET(&request, LIMIT);
    if (request.op != RK_OP_QUEUE_REDRIVE) {
        MAYBE(dead, DEAD, true);
        MAYBE(state, STATE, (uint8_t)(1 + pick(dice, 3)));
    }
    send_pages(dice, &request);
}

static void do_overview(struct dice *dice)
{
    static const enum rk_op ops[] = {RK_OP_QUEUE_CONTROLS, RK_OP_QUEUE_GROUPS,
                                     RK_OP_QUEUE_TENANTS};
    struct rk_request request = request_of(dice, ops[pick(dice, 3)]);
    MAYBE(limit, LIMIT, 1 + pick(dice, 3));
    if (request.op == RK_OP_QUEUE_TENANTS) MAYBE(tenant, BY_TENANT, any_name(dice));
    if (request.op == RK_OP_QUEUE_CONTROLS && once_in(dice, 3)) select_any(dice, &request);
    send_pages(dice, &request);
}

static void do_by_key(struct dice *dice)
{
    struct rk_request request =
        request_of(dice, once_in(dice, 3) ? RK_OP_QUEUE_DELETE : RK_OP_QUEUE_JOB);
    request.unique_key = any_name(dice);
    RK_SET(&request, BY_KEY);
    MAYBE(tenant, BY_TENANT, once_in(dice, 4) ? RK_SLICE_LITERAL("") : any_name(dice));
    send_pages(dice, &request);
}

void do_control(struct dice *dice)
{
    static void (*const kinds[])(struct dice *) = {do_plan,      do_pause,    do_pause,
                                                   do_selection, do_overview, do_by_key};
    kinds[pick(dice, sizeof(kinds) / sizeof(*kinds))](dice);
}
