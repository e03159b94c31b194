#include "rukund/runtime/defrag.h"

#include "rukund/sys/clock.h"
#include "state/defrag.h"

enum {
    MEASURE_US = 100000,
    WASTE_MIN = 2 << 20, /* a pass begins above this much fragmentation, */
    WASTE_SHARE = 16,    /* and above this part of the allocated memory */
    GAIN_SHARE = 8,      /* of the fragmentation; a pass that frees less is not repeated */
    STUCK_US = 10000000, /* for this long, */
    STUCK_RESTS = 30,    /* plus this multiple of its duration */
    STEPS = 64,          /* between two readings of the clock */
    SLICE_US = 500,
    REST_US = 3 * SLICE_US,
};

static const struct rk_relocator relocator = {rk_heap_copy_if_sparse, rk_heap_release};

static void measure(struct rk_defrag *defrag, uint64_t now_us)
{
    defrag->usage = rk_heap_usage();
    defrag->measured_us = now_us;
    if (defrag->stuck_size > defrag->usage.fragmented_size)
        defrag->stuck_size = defrag->usage.fragmented_size;
}

static void begin_if_due(struct rk_defrag *defrag, uint64_t now_us)
{
    uint64_t size = defrag->usage.fragmented_size;
    if (now_us < defrag->stuck_until_us) size -= defrag->stuck_size;
    if (size < WASTE_MIN || size < defrag->usage.allocated_size / WASTE_SHARE) return;
    rk_heap_flush_cache();
    defrag->is_running = true;
    defrag->group = 0;
    defrag->start_size = defrag->usage.fragmented_size;
    defrag->start_us = now_us;
}

/* Buffers and shared values do not move, so some fragmentation can remain. If it has grown,
 * data was deleted behind the pass, and another one is due. */
static void finish(struct rk_defrag *defrag, uint64_t now_us)
{
    defrag->is_running = false;
    defrag->pass_count++;
    measure(defrag, now_us);
    uint64_t size = defrag->usage.fragmented_size, margin = defrag->start_size / GAIN_SHARE;
    if (size + margin < defrag->start_size || size > defrag->start_size + margin) return;
    defrag->stuck_size = size;
    defrag->stuck_until_us = now_us + STUCK_US + STUCK_RESTS * (now_us - defrag->start_us);
}

void rk_defrag_run(struct rk_defrag *defrag, struct rk_host *host)
{
    uint64_t now_us = rk_clock_us(), end_us = now_us + SLICE_US;
    if (now_us - defrag->measured_us >= MEASURE_US) {
        measure(defrag, now_us);
        if (!defrag->is_running) begin_if_due(defrag, now_us);
    }
    if (!defrag->is_running || now_us < defrag->rest_until_us) return;
    for (; now_us < end_us && defrag->group <= RK_HOST_GROUPS_MAX; now_us = rk_clock_us())
        defrag->group += !rk_host_defragment(host, defrag->group, &relocator, STEPS);
    defrag->rest_until_us = now_us + REST_US;
    if (defrag->group > RK_HOST_GROUPS_MAX) finish(defrag, now_us);
}

uint64_t rk_defrag_delay_ms(const struct rk_defrag *defrag)
{
    return defrag->is_running ? (REST_US + 999) / 1000 : UINT64_MAX;
}
