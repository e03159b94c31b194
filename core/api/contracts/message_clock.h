/* message_clock.h - the scale on which message numbers of both engines are compared.
 *
 * The scale is microseconds since 1970. A restored embedded cluster numbers its messages
 * from the time of the restore, in that unit. Redis numbers them by the millisecond of the
 * publish. A message therefore ranks above those of every earlier cluster, on either
 * engine. docs/internals/decisions/storage.md has the reasons. */
#ifndef RK_API_MESSAGE_CLOCK_H
#define RK_API_MESSAGE_CLOCK_H

#include "api/delivery_id.h"

/* The start of 2020. Log indexes and embedded message numbers below it are plain counts. */
#define RK_CLOCK_EPOCH_US UINT64_C(1577836800000000)

/* A message ID from Redis has its topic's number above these bits. */
enum { RK_NUMBER_BITS = 40 };

/* A Redis history is odd. An ID that has this bit cleared ranks by its time, and any other
 * by its topic's number first, as nodes before machine version 12 rank all IDs. */
#define RK_HISTORY_BY_TOPIC UINT64_C(1)

static inline uint64_t rk_clock_of_redis_number(uint64_t number)
{
    return RK_CLOCK_EPOCH_US + (number & ((UINT64_C(1) << RK_NUMBER_BITS) - 1)) * 1000;
}

/* The lowest Redis number that ranks above `clock_us`. */
static inline uint64_t rk_redis_number_above(uint64_t clock_us)
{
    return clock_us < RK_CLOCK_EPOCH_US ? 0 : (clock_us - RK_CLOCK_EPOCH_US) / 1000 + 1;
}

/* Orders the messages of one topic across restores and migrations. */
static inline uint64_t rk_message_rank(const struct rk_delivery_id *id, bool is_of_redis)
{
    /* Above the messages of a million topics that rank by their topic's number. */
    const uint64_t by_clock = UINT64_C(2000000000000000000);
    if (!is_of_redis)
        return id->message < RK_CLOCK_EPOCH_US ? id->message : by_clock + id->message;
    if ((id->history & RK_HISTORY_BY_TOPIC) != 0) return id->message;
    return by_clock + rk_clock_of_redis_number(id->message);
}
#endif
