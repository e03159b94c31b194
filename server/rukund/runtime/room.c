/* How full this node is: the log, the host and the other nodes are told. */
#include "base/alloc.h"
#include "rukund/runtime/worker.h"
#include "storage/reserve.h"

enum {
    BUFFERS_PERCENT = 70, /* of the bound: buffers end before caches give way to them */
    BUFFERS_SHARE = 16,   /* of it they have at least, */
    BUFFERS_BODIES = 3,   /* and room for the largest request */
    SAY_US = 10000000,
};

uint64_t rk_worker_disk_bound(const struct rk_worker *worker)
{
    uint64_t reserve = worker->config->reserve_bytes;
    return reserve != 0 ? reserve : RK_RESERVE_DEFAULT;
}

static void disk_look(struct rk_worker *worker)
{
    bool is_full = rk_disk_is_full(worker->disk);
    struct rk_fs_space space;
    if (is_full == worker->is_full) return;
    worker->is_full = is_full;
    rk_disk_space(worker->disk, &space);
    rk_log_event(&worker->log, RK_LOG_WARN,
                 is_full
                     ? "disk is full; rejecting writes that add data until space is freed"
                     : "disk space is available again; accepting all writes",
                 RK_LOG_NUMBER("free", space.free_bytes),
                 RK_LOG_NUMBER("bound", rk_worker_disk_bound(worker)));
    rk_host_set_level(worker->host, RK_ROOM_DISK, is_full ? RK_LEVEL_FULL : RK_LEVEL_CALM);
}

/* When memory was just measured. */
static void buffers_limit(struct rk_worker *worker)
{
    const struct rk_memory *memory = &worker->memory;
    struct rk_buffers *buffers = &worker->buffers;
    if (memory->bound == 0) return;
    uint64_t least = BUFFERS_BODIES * worker->config->max_body_bytes;
    if (least < memory->bound / BUFFERS_SHARE) least = memory->bound / BUFFERS_SHARE;
    uint64_t end = memory->bound / 100 * BUFFERS_PERCENT;
    uint64_t others = memory->used > buffers->size ? memory->used - buffers->size : 0;
    buffers->limit = end > others + least ? end - others : least;
}

static void buffers_look(struct rk_worker *worker)
{
    const struct rk_buffers *buffers = &worker->buffers;
    if (worker->memory.looked_us == worker->turn_us) buffers_limit(worker);
    if (buffers->cut_count == worker->cuts_said ||
        worker->turn_us - worker->cuts_said_us < SAY_US)
        return;
    rk_log_event(&worker->log, RK_LOG_WARN,
                 "closed connections because their buffers exceeded the limit; check for "
                 "slow clients, or raise --memory-bytes",
                 RK_LOG_NUMBER("ended", buffers->cut_count - worker->cuts_said),
                 RK_LOG_NUMBER("limit", buffers->limit));
    worker->cuts_said = buffers->cut_count;
    worker->cuts_said_us = worker->turn_us;
}

static void memory_look(struct rk_worker *worker)
{
    static const char *const said[] = {
        [RK_LEVEL_CALM] = "memory usage is back to normal; accepting all writes",
        [RK_LEVEL_HIGH] = ("memory is near the limit (--memory-bytes); rejecting new "
                           "messages and cache entries"),
        [RK_LEVEL_FULL] =
            "memory is at the limit (--memory-bytes); rejecting all writes that add data",
    };
    struct rk_memory *memory = &worker->memory;
    rk_alloc_cool(worker->turn_us / 1000);
    int64_t live = rk_alloc_live() + rk_disk_live(worker->disk);
    for (int i = 0; i < RK_HOST_LANES; i++)
        live += rk_background_live(worker->lanes[i]);
    live += rk_converter_live(worker->converter);
    if (!rk_memory_look(memory, worker->turn_us, live)) return;
    rk_alloc_keep_warm(memory->level == RK_LEVEL_CALM ? worker->warm_most : 0);
    rk_log_event(&worker->log, memory->level == RK_LEVEL_CALM ? RK_LOG_INFO : RK_LOG_WARN,
                 said[memory->level], RK_LOG_NUMBER("used", memory->used),
                 RK_LOG_NUMBER("bound", memory->bound));
    rk_host_set_level(worker->host, RK_ROOM_MEMORY, memory->level);
}

/* For people at any node. */
static void figures_look(struct rk_worker *worker)
{
    struct rk_fs_space space;
    rk_disk_space(worker->disk, &space);
    const uint64_t figures[RK_FIGURE_COUNT] = {
        [RK_FIGURE_MEMORY_USED] = worker->memory.used,
        [RK_FIGURE_MEMORY_BOUND] = worker->memory.bound,
        [RK_FIGURE_DISK_FREE] = space.free_bytes,
        [RK_FIGURE_DISK_SIZE] = space.total_bytes,
    };
    rk_host_set_figures(worker->host, figures);
}

void rk_worker_look(struct rk_worker *worker)
{
    disk_look(worker);
    memory_look(worker);
    buffers_look(worker);
    figures_look(worker);
}
