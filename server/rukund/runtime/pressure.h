/* pressure.h - watches free memory, disk space and CPU use.
 *
 * A change of level is logged and reported to the host, which rejects writes and informs
 * the other nodes. Loop thread only. */
#ifndef RK_RUKUND_PRESSURE_H
#define RK_RUKUND_PRESSURE_H

#include "rukund/net/buffers.h"
#include "rukund/runtime/replay_meter.h"
#include "rukund/sys/cpu.h"
#include "rukund/sys/disk.h"
#include "rukund/sys/log.h"
#include "rukund/sys/memory.h"

struct rk_pressure {
    /* Set by the owner. */
    struct rk_log *log;
    struct rk_host *host;
    const struct rk_disk *disk;
    struct rk_memory *memory;
    struct rk_buffers *buffers; /* their limit follows the free memory */
    uint64_t body_size_max, value_size_max;
    uint64_t disk_bound; /* with less free space, writes that add data are rejected */
    uint64_t warm_size;  /* see rk_alloc_keep_warm */

    bool is_disk_full; /* as reported to the host */
    uint64_t logged_cut_count, logged_cut_us;
    struct rk_cpu_meter cpu;
    struct rk_replay_meter replay;
    bool is_replaying;
    uint64_t replay_warned_size; /* the memory use at the last warning */
};

/* Warns if the largest allowed values could take the node past its memory limit. */
void rk_pressure_check_value_size(const struct rk_pressure *pressure);
/* Whether the free memory holds the copies that a request of this size needs. If not, the
 * caller rejects it with RK_EFULL and rk_pressure_too_large. */
bool rk_pressure_may_decode(const struct rk_pressure *pressure, uint64_t size);
extern const char rk_pressure_too_large[];
/* Runs at the start of each iteration. live: bytes in use by all threads. */
void rk_pressure_check(struct rk_pressure *pressure, uint64_t now_us, int64_t live);
/* Writes which memory limit lets the node replay its log. False: it has done that. */
bool rk_pressure_replay_advice(const struct rk_pressure *pressure,
                               char out[RK_HOST_ADVICE_SIZE]);
#endif
