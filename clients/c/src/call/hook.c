/* hook.c - reports each call of the application to its on_call function. */
#include "call/call.h"

uint64_t rk_hook_begin(const struct rukun_client *client)
{
    return client->on_call != NULL ? rk_now_us() : 0;
}

uint64_t rk_hook_begin_call(const struct rk_call *call)
{
    uint64_t now_us = rk_hook_begin(call->client);
    if (now_us == 0 || !call->is_delayed) return now_us;
    return now_us + (call->retry_ms - call->started_ms) * 1000;
}

void rk_hook_report(struct rukun_client *client, enum rk_op op, uint64_t began_us,
                    enum rk_status status, const rukun_error *err)
{
    if (client->on_call == NULL) return;
    uint64_t now_us = rk_now_us();
    const rukun_call_info call = {
        .client = client,
        .operation = rk_op_info(op)->name,
        .duration_us = now_us > began_us ? now_us - began_us : 0,
        .status = (rukun_status)status,
        .outcome = status == RK_OK ? RUKUN_NOT_DONE : (rukun_outcome)err->outcome,
    };
    client->on_call(client->context, &call);
}
