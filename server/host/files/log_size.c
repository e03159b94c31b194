/* log_size.c - fits the write-ahead log to the disk.
 *
 * A log of four times the state keeps the cost of snapshots low. On a small disk it would
 * take the space that those snapshots need, and nothing could shorten it any more. */
#include "host/files/files_internal.h"

enum { ROOM_DIVISOR = 4 }; /* of the space that the log has or could take */

static const double FACTOR_MIN = 0.5;

uint64_t rk_files_log_basis(struct rk_files *files, uint64_t state_bytes)
{
    const struct rk_member *self = rk_node_self(files->node);
    uint64_t space = self->figures[RK_FIGURE_DISK_FREE] + files->loop->metrics.log_space;
    uint64_t reserve = self->bounds[RK_ROOM_DISK];
    uint64_t room = space > reserve ? (space - reserve) / ROOM_DIVISOR : 0;
    files->log_factor = RK_WAL_LIVE_FACTOR;
    if (self->figures[RK_FIGURE_DISK_SIZE] == 0 || room >= RK_WAL_LIVE_FACTOR * state_bytes)
        return state_bytes;
    double factor = (double)room / (double)state_bytes;
    files->log_factor = factor > FACTOR_MIN ? factor : FACTOR_MIN;
    return (uint64_t)((double)state_bytes * files->log_factor / RK_WAL_LIVE_FACTOR);
}
