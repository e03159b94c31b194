#include "rukund/runtime/replay_meter.h"

void rk_replay_meter_add(struct rk_replay_meter *meter, struct rk_replay_sample sample)
{
    uint64_t level = meter->level_size;
    meter->last = sample;
    if (sample.live_size >= 2 * level) {
        meter->older = level != 0 ? meter->newer : sample;
        meter->newer = sample;
        meter->level_size = sample.live_size;
    } else if (sample.live_size <= level + level / 8) {
        /* Entries that add nothing must not hide the growth that follows them. */
        meter->newer = sample;
    }
}

uint64_t rk_replay_meter_estimate(const struct rk_replay_meter *meter)
{
    const struct rk_replay_sample *from = &meter->older, *to = &meter->last;
    if (to->live_size <= from->live_size || to->log.done_size <= from->log.done_size)
        return to->live_size;
    double per_byte = (double)(to->live_size - from->live_size) /
                      (double)(to->log.done_size - from->log.done_size);
    double size = (double)to->live_size + per_byte * (double)to->log.left_size;
    return size < (double)(UINT64_MAX / 4) ? (uint64_t)size : UINT64_MAX / 4;
}
