#include "rukund/runtime/pressure.h"

#include "policy/admission.h"
#include "base/alloc.h"

enum {
    BUFFERS_SHARE = 16, /* buffers get at least this fraction of the limit, */
    BUFFERS_BODIES = 3, /* and space for this many of the largest requests */
    VALUE_SHARE = 128,  /* of the memory limit, for which the reserves are sized */
    /* A batch of acks or deletes must pass, however small --max-value-bytes is. */
    DECODE_ALWAYS_SIZE = 3 << 19,
    LOG_INTERVAL_US = 10000000,
};

/* The host shares these numbers with the other nodes, for /cluster. */
static struct rk_fs_space report_usage(struct rk_pressure *pressure)
{
    struct rk_fs_space space;
    rk_disk_space(pressure->disk, &space);
    const uint64_t figures[RK_FIGURE_COUNT] = {
        [RK_FIGURE_MEMORY_USED] = pressure->memory->used,
        [RK_FIGURE_MEMORY_BOUND] = pressure->memory->bound,
        [RK_FIGURE_DISK_FREE] = space.free_bytes,
        [RK_FIGURE_DISK_SIZE] = space.total_bytes,
        [RK_FIGURE_DISK_LACKS_INODES] = space.lacks_inodes,
    };
    rk_host_set_figures(pressure->host, figures);
    return space;
}

static void check_disk(struct rk_pressure *pressure)
{
    bool is_full = rk_disk_is_full(pressure->disk);
    if (is_full == pressure->is_disk_full) return;
    pressure->is_disk_full = is_full;
    const struct rk_fs_space space = report_usage(pressure);
    rk_log_event(pressure->log, RK_LOG_WARN,
                 is_full
                     ? "disk is full; rejecting writes that add data until space is freed"
                     : "disk space is available again; accepting all writes",
                 RK_LOG_NUMBER("free", space.free_bytes),
                 RK_LOG_NUMBER("bound", pressure->disk_bound),
                 RK_LOG_TEXT("limited_by", space.lacks_inodes ? "inodes" : "bytes"));
    rk_host_set_level(pressure->host, RK_ROOM_DISK,
                      is_full ? RK_LEVEL_FULL : RK_LEVEL_CALM);
}

void rk_pressure_check_value_size(const struct rk_pressure *pressure)
{
    uint64_t size_max = pressure->value_size_max;
    uint64_t limit = pressure->memory->limit;
    if (size_max <= limit / VALUE_SHARE) return;
    rk_log_event(pressure->log, RK_LOG_WARN,
                 "--max-value-bytes is too large for the memory limit, which many such "
                 "values at once can exceed; lower it, or raise --memory-bytes",
                 RK_LOG_NUMBER("limit", limit),
                 RK_LOG_NUMBER("required", size_max * VALUE_SHARE));
}

const char rk_pressure_too_large[] =
    "request rejected: this node is too near its memory limit (--memory-bytes) for a "
    "request of this size; send less in one request, or consume or delete data";

bool rk_pressure_may_decode(const struct rk_pressure *pressure, uint64_t size)
{
    const struct rk_memory *memory = pressure->memory;
    return memory->level == RK_LEVEL_CALM || size <= DECODE_ALWAYS_SIZE ||
           rk_request_fits(size, pressure->value_size_max,
                           memory->bound + pressure->buffers->size, memory->used);
}

/* When memory was just measured. If the free memory does not hold several large requests,
 * fewer are read at a time. There is always space for one. */
static void limit_buffers(struct rk_pressure *pressure)
{
    const struct rk_memory *memory = pressure->memory;
    struct rk_buffers *buffers = pressure->buffers;
    if (memory->bound == 0) return;
    uint64_t body = pressure->body_size_max, least = BUFFERS_BODIES * body;
    uint64_t one = body + body / 4;
    uint64_t others = memory->used > buffers->size ? memory->used - buffers->size : 0;
    uint64_t spare = memory->bound > others ? (memory->bound - others) / 2 : 0;
    if (least > spare) least = spare > one ? spare : one;
    if (least < memory->bound / BUFFERS_SHARE) least = memory->bound / BUFFERS_SHARE;
    uint64_t end = rk_percent(memory->bound, RK_NEAR_EVICTING);
    buffers->limit = end > others + least ? end - others : least;
    buffers->readers_max = (uint32_t)rk_smaller(buffers->limit / one, RK_BUFFERS_READERS);
}

static void check_buffers(struct rk_pressure *pressure, uint64_t now_us)
{
    const struct rk_buffers *buffers = pressure->buffers;
    if (pressure->memory->looked_us == now_us) limit_buffers(pressure);
    if (buffers->cut_count == pressure->logged_cut_count ||
        now_us - pressure->logged_cut_us < LOG_INTERVAL_US)
        return;
    rk_log_event(pressure->log, RK_LOG_WARN,
                 "closed connections because their buffers exceeded the limit; check for "
                 "slow clients, or raise --memory-bytes",
                 RK_LOG_NUMBER("ended", buffers->cut_count - pressure->logged_cut_count),
                 RK_LOG_NUMBER("limit", buffers->limit));
    pressure->logged_cut_count = buffers->cut_count;
    pressure->logged_cut_us = now_us;
}

static void check_memory(struct rk_pressure *pressure, uint64_t now_us, int64_t live)
{
    static const char *const messages[] = {
        [RK_LEVEL_CALM] = "memory usage is back to normal; accepting all writes",
        [RK_LEVEL_HIGH] = ("memory is near the limit (--memory-bytes); rejecting new "
                           "messages and cache entries"),
        [RK_LEVEL_FULL] =
            "memory is at the limit (--memory-bytes); rejecting all writes that add data",
    };
    struct rk_memory *memory = pressure->memory;
    rk_alloc_cool(now_us / 1000);
    if (!rk_memory_look(memory, now_us, live)) return;
    rk_alloc_keep_warm(memory->level == RK_LEVEL_CALM ? pressure->warm_size : 0);
    rk_log_event(pressure->log, memory->level == RK_LEVEL_CALM ? RK_LOG_INFO : RK_LOG_WARN,
                 messages[memory->level], RK_LOG_NUMBER("used", memory->used),
                 RK_LOG_NUMBER("bound", memory->bound));
    rk_host_set_level(pressure->host, RK_ROOM_MEMORY, memory->level);
}

bool rk_pressure_replay_advice(const struct rk_pressure *pressure,
                               char out[RK_HOST_ADVICE_SIZE])
{
    if (!pressure->is_replaying) return false;
    uint64_t size = rk_replay_meter_estimate(&pressure->replay);
    uint64_t limit = pressure->memory->bound;
    rk_host_memory_advice(out, size > limit ? size : limit);
    return true;
}

/* The node goes on, because it may get the memory. If the kernel kills it instead, this
 * warning is all that the operator has. */
static void check_replay(struct rk_pressure *pressure, int64_t live)
{
    const struct rk_memory *memory = pressure->memory;
    struct rk_replay_sample sample = {.live_size = live > 0 ? (uint64_t)live : 0};
    char advice[RK_HOST_ADVICE_SIZE];
    pressure->is_replaying = rk_host_replay(pressure->host, &sample.log);
    if (!pressure->is_replaying) return;
    rk_replay_meter_add(&pressure->replay, sample);
    if (memory->bound == 0 || memory->used <= memory->bound || sample.log.left_size == 0 ||
        memory->used < 2 * pressure->replay_warned_size)
        return;
    pressure->replay_warned_size = memory->used;
    (void)rk_pressure_replay_advice(pressure, advice);
    rk_log_event(pressure->log, RK_LOG_ERROR,
                 "replaying the log needs more memory than the limit",
                 RK_LOG_NUMBER("used", memory->used), RK_LOG_NUMBER("bound", memory->bound),
                 RK_LOG_TEXT("advice", advice));
}

void rk_pressure_check(struct rk_pressure *pressure, uint64_t now_us, int64_t live)
{
    check_disk(pressure);
    check_memory(pressure, now_us, live);
    check_replay(pressure, live);
    check_buffers(pressure, now_us);
    if (pressure->memory->looked_us == now_us) report_usage(pressure);
    struct rk_cpu_meter *cpu = &pressure->cpu;
    if (rk_cpu_meter_sample(cpu, now_us))
        rk_host_set_cpu(pressure->host,
                        (struct rk_host_cpu){cpu->used_permille, cpu->wait_permille});
}
