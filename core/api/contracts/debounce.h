/* debounce.h - the rules of `unique.replace`, on both engines.
 *
 * A debounced job is in a hidden ordering group: a mark and its key. Deliveries of one key
 * therefore never overlap, and keep their order. With RK_GROUP_OF_TENANT, each tenant has
 * its own group. Jobs without a tenant have RK_GROUP_OF_TOPIC, as all jobs have before
 * RK_COMPOSITION_VERSION. A tenant's new job joins that group while the tenant has an
 * earlier job in it, so that the two do not overlap.
 *
 * A publish changes the key's holder in place if that has never been delivered. Otherwise a
 * new job, the successor, takes the key. The earlier job stays while it is busy, which is
 * in flight or with RK_HEADER_WAITING, and is superseded meanwhile. Otherwise it ends as
 * removed, and its record names the successor. So do the key's letters in <topic>/dead.
 *
 * A holder that was published without `replace` ends in the same way, unless it is busy, or
 * has a group or a job set. Those make the publish fail. A copy or a follow-up cannot fail,
 * so it only takes the key from any such holder.
 *
 * When a debounced dead letter returns to a key that a debounced job holds, the one with
 * the later RK_HEADER_PUBLISHED supersedes the other. Numbers decide between equal times.
 *
 * Before machine version 26, a publish changes any debounced holder that is not in flight,
 * and leaves other holders and dead letters. If the job was delivered before, it keeps its
 * delivery numbers, and RK_HEADER_ATTEMPTS restarts its `attempt` and its `delay_max_ms`.
 */
#ifndef RK_API_DEBOUNCE_H
#define RK_API_DEBOUNCE_H

#include "api/contracts/keys.h"

enum {
    RK_GROUP_MAX = 1 + RK_NAME_MAX, /* bytes of a stored group, which may be hidden */
    RK_GROUP_SEARCHED_MAX = 64, /* jobs of a group among which that earlier one is found */
};

/* Hidden; see dead_letter.h. The time of a debounced job's last publish, in ms since 1970.
 * The number of digits is fixed, so that the cost of a message is known beforehand. */
#define RK_HEADER_PUBLISHED RK_SLICE_LITERAL("\0at")
enum { RK_PUBLISHED_DIGITS = 13 };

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
