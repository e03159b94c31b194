/* The embedded engine: every call goes to this node's host. */
#include "rukund/engine/engine.h"
#include "rukund/engine/search.h"

static void call(struct rk_engine *engine, uint64_t number,
                 const struct rk_request *request)
{
    if (rk_search_call(engine, number, request)) return;
    rk_reactor_touch(engine->reactor);
    rk_host_call(engine->host, number, request);
}

static void drop(struct rk_engine *engine, uint64_t number, bool is_cancelled)
{
    rk_reactor_touch(engine->reactor);
    rk_host_drop(engine->host, number, is_cancelled);
}

static void print_durability(struct rk_engine *engine, struct rk_buf *out)
{
    (void)engine;
    rk_buf_append_string(out, "fsync on a majority");
}

static void figures(struct rk_engine *engine, struct rk_figures *out, uint32_t max)
{
    rk_figures_add_data(out, engine->host, max);
}

const struct rk_engine_ops rk_engine_embedded = {
    .name = "embedded",
    .has_host_data = true,
    .call = call,
    .drop = drop,
    .figures = figures,
    .print_durability = print_durability,
};
