/* prefix_floors.h - the prefixes that were invalidated in a cache, and when.
 *
 * A fill token is void if a prefix of its key was invalidated after the token was issued.
 * The newer half of the table is exact. When the table is full, two older records become
 * one for their common prefix. That can void more tokens than necessary, but never fewer.
 */
#ifndef RK_STATE_PREFIX_FLOORS_H
#define RK_STATE_PREFIX_FLOORS_H

#include "base/bytes.h"
#include "base/status.h"

#include <stdint.h>

/* Changing these limits needs a new machine version. */
enum {
    RK_PREFIX_FLOORS_MAX = 128,
    RK_PREFIX_FLOORS_SIZE_MAX = 8192,
};

/* All zero: the table is empty. */
struct rk_prefix_floors {
    uint8_t *records; /* owned, oldest first: u64 log index, u16 size, prefix */
    uint32_t size;
};

/* Empties the table. */
void rk_prefix_floors_fini(struct rk_prefix_floors *floors);
/* The index of the last invalidation that covers the key, or 0. */
uint64_t rk_prefix_floors_at(const struct rk_prefix_floors *floors, struct rk_slice key);
uint64_t rk_prefix_floors_highest(const struct rk_prefix_floors *floors);
/* Records an invalidation, whose index is above all earlier ones. RK_ENOMEM: the table is
 * unchanged. */
RK_MUST_CHECK enum rk_status rk_prefix_floors_raise(struct rk_prefix_floors *floors,
                                                    struct rk_slice prefix, uint64_t index);
/* Copies the records of a snapshot into an empty table. RK_EPROTO, RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_prefix_floors_restore(struct rk_prefix_floors *floors,
                                                      struct rk_slice records);
#endif
