/* tag_floors.h - the tags that were last invalidated in a cache, and when. Only machine
 * version 25 adds to this table, and removals.h replaces it.
 *
 * A put with a fill token fails if one of its tags was invalidated after the token was
 * issued. A tag need not have any entry for that. When the table is full, its oldest record
 * applies to all tags. That can void more tokens than necessary, but never fewer. */
#ifndef RK_STATE_TAG_FLOORS_H
#define RK_STATE_TAG_FLOORS_H

#include "base/bytes.h"
#include "base/status.h"

#include <stdint.h>

enum { RK_TAG_FLOORS_MAX = 4096 }; /* changing it needs a new machine version */

struct rk_tag_floor {
    uint64_t index; /* of the invalidation in the log */
    uint64_t hash;  /* of the tag */
};

/* All zero: the table is empty. */
struct rk_tag_floors {
    struct rk_tag_floor *items; /* owned; oldest first */
    uint32_t count;
};

/* Empties the table. */
void rk_tag_floors_fini(struct rk_tag_floors *floors);
/* Whether the tag counts as invalidated after that log index. */
bool rk_tag_floors_void(const struct rk_tag_floors *floors, struct rk_slice tag,
                        uint64_t index);
uint64_t rk_tag_floors_highest(const struct rk_tag_floors *floors);
/* Records an invalidation, whose index is not below any earlier one. RK_ENOMEM: the table
 * is unchanged. */
RK_MUST_CHECK enum rk_status rk_tag_floors_raise(struct rk_tag_floors *floors,
                                                 struct rk_slice tag, uint64_t index);
void rk_tag_floors_encode(struct rk_buf *out, const struct rk_tag_floors *floors);
/* Reads a table into an empty one. RK_EPROTO, RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_tag_floors_decode(struct rk_tag_floors *floors,
                                                  struct rk_reader *in);
#endif
