#include "rukund/budget.h"

#include "base/alloc.h"
#include "rukund/sys/memory_limit.h"
#include "rukund/worker.h"

enum {
    POLL_US = 1000000,
    SIDE_SHARE = 16, /* old values that a snapshot in progress keeps */
    SIDE_MIN = 8 << 20,
    SIDE_MAX = 256 << 20,
    WARM_SHARE = 16, /* free blocks that are kept for reuse */
    WARM_MAX = 64 << 20,
    HELD_SHARE = 16, /* values that only slow readers still hold */
    HELD_MIN = 16 << 20,
    HELD_MAX = 256 << 20,
    OPEN_SHARE = 64, /* a group's uncommitted proposals */
    OPEN_MIN = 8 << 20,
    OPEN_MAX = 64 << 20,
};

static uint64_t part_of_memory(const struct rk_worker *worker, uint64_t share,
                               uint64_t least, uint64_t most)
{
    uint64_t part = worker->memory.limit / share;
    if (part < least) return least;
    return part < most ? part : most;
}

struct rk_host_memory rk_budget_divide(struct rk_worker *worker)
{
    worker->pressure.warm_size = part_of_memory(worker, WARM_SHARE, 0, WARM_MAX);
    if (worker->memory.level == RK_LEVEL_CALM)
        rk_alloc_keep_warm(worker->pressure.warm_size);
    worker->answers_most = part_of_memory(worker, HELD_SHARE, HELD_MIN, HELD_MAX);
    worker->engine.memory_bound = worker->memory.limit;
    return (struct rk_host_memory){
        .limit_bytes = worker->memory.limit,
        .side_bytes = part_of_memory(worker, SIDE_SHARE, SIDE_MIN, SIDE_MAX),
        .uncommitted_bytes = part_of_memory(worker, OPEN_SHARE, OPEN_MIN, OPEN_MAX),
    };
}

static void log_change(struct rk_worker *worker, uint64_t previous)
{
    const struct rk_memory *memory = &worker->memory;
    rk_log_event(&worker->log, RK_LOG_INFO, "the memory limit has changed",
                 RK_LOG_NUMBER("limit", memory->limit),
                 RK_LOG_NUMBER("previous", previous));
    if (memory->limits[RK_MEMORY_RESIDENT] < memory->configured)
        rk_log_event(
            &worker->log, RK_LOG_WARN,
            "--memory-bytes does not fit the cgroup's memory limit, so the node uses "
            "less; raise the cgroup's limit, or lower the setting",
            RK_LOG_NUMBER("configured", memory->configured),
            RK_LOG_NUMBER("cgroup", worker->budget.group_limit));
    rk_pressure_check_value_size(&worker->pressure);
}

static void read_limit(void *job)
{
    struct rk_budget *budget = job;
    budget->group_limit = rk_memory_group_limit("");
}

static void on_read(void *context, void *job)
{
    struct rk_worker *worker = context;
    struct rk_budget *budget = job;
    uint64_t previous = worker->memory.limit;
    budget->due_us = rk_clock_us() + POLL_US;
    if (!rk_memory_set_group_limit(&worker->memory, budget->group_limit)) return;
    log_change(worker, previous);
    rk_reactor_touch(&worker->reactor);
    const struct rk_host_memory memory = rk_budget_divide(worker);
    rk_host_set_memory(worker->host, &memory);
    if (worker->engine.ops->resize != NULL) worker->engine.ops->resize(&worker->engine);
}

enum rk_status rk_budget_open(struct rk_worker *worker)
{
    const struct rk_background_options options = {worker->reactor.base, "cgroup", worker,
                                                  on_read};
    return rk_background_new(&worker->budget.reader, &options);
}

void rk_budget_close(struct rk_worker *worker)
{
    rk_background_free(worker->budget.reader);
    worker->budget.reader = NULL;
}

void rk_budget_poll(struct rk_worker *worker)
{
    struct rk_budget *budget = &worker->budget;
    if (worker->reactor.start_us < budget->due_us) return;
    budget->due_us = UINT64_MAX;
    rk_background_run(budget->reader, read_limit, budget);
}
