/* record_sizes.h - estimates the memory of a snapshot's records without restoring them.
 *
 * The jobs of one ack share its result in memory, but each of their records has a copy. */
#ifndef RK_STATE_RECORD_SIZES_H
#define RK_STATE_RECORD_SIZES_H

#include "base/bytes.h"

enum { RK_RECENT_RESULTS = 1024 };

/* Zero it before the first record of a snapshot. */
struct rk_recent_results {
    uint64_t hashes[RK_RECENT_RESULTS];
};

/* The size of a record, less a large job result that a recent record has had too. */
size_t rk_record_unshared_size(struct rk_recent_results *recent, struct rk_slice record);
#endif
