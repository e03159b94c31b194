/* defrag.h - decides when to defragment the heap, and does it a little per iteration. */
#ifndef RK_RUKUND_DEFRAG_H
#define RK_RUKUND_DEFRAG_H

#include "host/host.h"
#include "rukund/sys/heap.h"

/* Zeroed, it is ready. */
struct rk_defrag {
    struct rk_heap_usage usage; /* as last measured */
    uint64_t pass_count;
    bool is_running;
    uint32_t group;      /* that the pass has reached */
    uint64_t start_size; /* fragmented when the pass began */
    uint64_t start_us;
    uint64_t stuck_size;     /* fragmented after a pass that gained little, */
    uint64_t stuck_until_us; /* and for how long that amount starts no other */
    uint64_t measured_us, rest_until_us;
};

/* Call it once per iteration, where the host could also apply entries. */
void rk_defrag_run(struct rk_defrag *defrag, struct rk_host *host);
/* The time until the pass continues. UINT64_MAX: there is none. */
uint64_t rk_defrag_delay_ms(const struct rk_defrag *defrag);
#endif
