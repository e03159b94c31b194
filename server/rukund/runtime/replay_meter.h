/* replay_meter.h - estimates how much memory the node needs to replay its log.
 *
 * Only applying an entry shows what it adds, so the meter extends the recent growth per
 * byte of log to the rest of the log. */
#ifndef RK_RUKUND_REPLAY_METER_H
#define RK_RUKUND_REPLAY_METER_H

#include "host/host.h"

struct rk_replay_sample {
    uint64_t live_size; /* of allocated memory */
    struct rk_host_replay log;
};

/* Zeroed: no sample yet. */
struct rk_replay_meter {
    struct rk_replay_sample older, newer; /* memory use doubles between them */
    struct rk_replay_sample last;
    uint64_t level_size; /* the memory use when it last doubled */
};

void rk_replay_meter_add(struct rk_replay_meter *meter, struct rk_replay_sample sample);
/* The memory in use at the end of the log, in bytes. At least the current use. */
uint64_t rk_replay_meter_estimate(const struct rk_replay_meter *meter);
#endif
