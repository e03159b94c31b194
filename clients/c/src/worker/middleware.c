/* middleware.c - calls a handler inside its middleware. See rukun_middleware. */
#include "worker/worker.h"

static bool is_settled(struct rk_work *work)
{
    pthread_mutex_lock(&work->shown.client->lock);
    bool result = work->is_settled;
    pthread_mutex_unlock(&work->shown.client->lock);
    return result;
}

static rukun_status leave(const rukun_middleware *layer, struct rk_work *work, void *state,
                          rukun_status inner, rukun_error *err)
{
    if (layer->after == NULL) return inner;
    const rukun_error inner_error = *err;
    rukun_status own = layer->after(&work->shown, layer->context, state, inner, err);
    if (own != RUKUN_OK) return own;
    *err = inner_error;
    if (inner == RUKUN_OK || !is_settled(work)) return inner;
    rukun_error_init(err);
    return RUKUN_OK;
}

rukun_status rk_middleware_call(const struct rk_runner *runner, rukun_handler handler,
                                struct rk_work *work, rukun_error *err)
{
    const rukun_middleware *layers = runner->opts.middleware;
    void *states[RK_MIDDLEWARE_MAX];
    rukun_status status = RUKUN_OK;
    size_t entered = 0;
    for (; entered < runner->opts.middleware_count; entered++) {
        const rukun_middleware *layer = &layers[entered];
        states[entered] = NULL;
        if (layer->before == NULL) continue;
        status = layer->before(&work->shown, layer->context, &states[entered], err);
        if (status != RUKUN_OK || is_settled(work)) break;
    }
    if (entered == runner->opts.middleware_count)
        status = handler(&work->shown, runner->context, err);
    /* A child that the handler has forked must not take the client's lock. */
    if (entered != 0 && rk_client_check(runner->client, NULL) != RK_OK) return status;
    while (entered-- != 0)
        status = leave(&layers[entered], work, states[entered], status, err);
    return status;
}
