/* debounce.h - the rules of `unique.replace`, on both engines.
 *
 * A debounced job is in a hidden ordering group: a mark and its key. Deliveries of one key
 * therefore never overlap, and keep their order. With RK_GROUP_OF_TENANT, each tenant has
 * its own group. Jobs without a tenant have RK_GROUP_OF_TOPIC, as all jobs have before
 * RK_COMPOSITION_VERSION. A tenant's new job joins that group while the tenant has an
 * earlier job in it, so that the two do not overlap.
 *
 * A publish replaces the key's holder if that is a waiting, debounced job of the same
 * tenant. Otherwise a new job takes the key. A debounced job is superseded once another one
 * of its tenant holds its key. It then ends as removed instead of being retried or buried.
 *
 * A debounced dead letter that is redriven is removed if a newer job has superseded it. It
 * takes the key from an older one.
 *
 * A replaced job keeps its delivery numbers, so that earlier deliveries are stale. If it
 * was delivered before, RK_HEADER_ATTEMPTS restarts its `attempt`, and also holds the time
 * from which `delay_max_ms` counts. Otherwise that is the time of its publish. */
#ifndef RK_API_DEBOUNCE_H
#define RK_API_DEBOUNCE_H

#include "api/contracts/keys.h"

enum {
    RK_GROUP_MAX = 1 + RK_NAME_MAX, /* bytes of a stored group, which may be hidden */
    RK_GROUP_SEARCHED_MAX = 64, /* jobs of a group among which that earlier one is found */
};

/* No name starts with either byte. */
enum rk_group_mark { RK_GROUP_OF_TOPIC = 0x00, RK_GROUP_OF_TENANT = 0xff };

static inline bool rk_group_is_hidden(struct rk_slice group)
{
    return group.size != 0 &&
           (group.data[0] == RK_GROUP_OF_TOPIC || group.data[0] == RK_GROUP_OF_TENANT);
}

static inline struct rk_slice rk_hidden_group_key(struct rk_slice group)
{
    return rk_slice_of(group.data + 1, group.size - 1);
}

/* The size of the group with which a message is stored. */
static inline size_t rk_stored_group_size(const struct rk_message_in *message)
{
    return message->replaces ? 1 + message->unique_key.size : message->group.size;
}

static inline struct rk_slice rk_hidden_group(uint8_t out[RK_GROUP_MAX],
                                              enum rk_group_mark mark, struct rk_slice key)
{
    out[0] = (uint8_t)mark;
    memcpy(out + 1, key.data, key.size);
    return rk_slice_of(out, 1 + key.size);
}
#endif
