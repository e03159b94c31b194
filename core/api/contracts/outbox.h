/* outbox.h - what an engine provides so that messages can move between topics.
 *
 * An outbox is a FIFO list of messages for one destination topic. It belongs to a source
 * topic and is stored in that topic's group or Redis slot. Fan-out, queue.ack with
 * `publish`, dead-lettering to a `dead_topic` and queue.redrive append to it atomically.
 *
 * Each entry has a struct rk_origin. `source` is the outbox's topic and `stream` is the
 * history at the time of the append. `seq` is the larger of the previous seq plus one and
 * the engine's time in ms times 1000, so it also increases across idle periods and
 * restores. A delay is stored as `deliver_at`.
 *
 * The relay (server/broker) uses these internal operations:
 *
 * routes {topic, number, value}: stores the encoded struct rk_routes with the topic, unless
 *   the topic has routes with a higher version `number`. It creates the topic if the routes
 *   are not empty. A topic with routes or outbox entries is never removed as idle.
 * outbox_list {group, after, to}: one page of the outboxes with entries in the group's
 *   slots. With `to`, only those for that destination. A page can be empty and have
 * `after`. outbox_read {topic, to, number, limit}: the first entries with a seq above
 * `number`, as `count` messages in the form of rk_message_encode in `value`. It stops
 * before RK_OUTBOX_READ_MAX bytes, but always returns at least one entry if there is one.
 * outbox_trim {topic, to, number}: removes the entries with a seq up to `number`. An engine
 *   that needs several steps either continues by itself or responds with `more`.
 * deliver {topic, messages}: publishes messages that have an origin, in order. It drops
 *   those at or below the watermark of their source and stream, and stops at the first
 *   that exceeds a limit of a topic that is not empty. `count` is how many were stored,
 *   dropped or expired. With `objects_max`, it also stops before it would store more than
 *   that many. Expired messages and duplicates pass even if that is 0. From machine version
 *   13 on, if a message with a unique key was a duplicate, `value` has one byte for each
 *   message of the request, which is 1 for such a duplicate.
 * watermark {topic, name, number}: raises the topic's watermarks for the source `name` to
 *   `number`, in the current stream and in all others that have one. It does not create the
 *   topic. Together with outbox_trim, it discards what waits for a topic.
 *
 * All of them can be repeated, so they need no idempotency record. A watermark outlives
 * its topic, and expires RK_WATERMARK_MS after its last use.
 *
 * An entry whose TTL has passed is normally discarded by deliver. If it is still there
 * RK_OUTBOX_GRACE_MS later, the source discards it and counts it as expired. */
#ifndef RK_API_OUTBOX_H
#define RK_API_OUTBOX_H

#include "api/request.h"
#include "base/containers/arena.h"

enum {
    RK_OUTBOX_READ_MAX = 1 << 20,
    RK_WATERMARK_MS = 7 * 86400000,
    RK_OUTBOX_GRACE_MS = 3000,
    /* Limits on a batch for a topic with subscriptions, whatever their filters: the number
     * of messages, and the size of their data and headers, each multiplied by the number of
     * subscriptions. A single message always passes. A publish above a limit is rejected,
     * and a deliver stops there. */
    RK_FANOUT_COPIES_MAX = 20000,
    RK_FANOUT_SIZE_MAX = 64 << 20,
};

/* A message that a consume with `details` has delivered gets this header when it moves to
 * a dead_topic: "<deliveries> <message ID> <published_at> <first_delivered_at>". If it
 * moves on to another dead_topic, only the deliveries grow. A redrive removes the header.
 */
#define RK_HEADER_ORIGIN RK_SLICE_LITERAL("rukun-origin")

/* The ttl_ms of a message whose TTL has passed in the outbox. deliver only counts it. */
#define RK_OUTBOX_TTL_EXPIRED (UINT64_C(1) << 50)

/* outbox_read deducts the time since the append from each TTL. The source does this with
 * its own time, because the destination's can be ahead. */
void rk_outbox_age(struct rk_message_in *message, uint64_t now);

/* The values are stored. */
enum rk_condition_kind {
    RK_CONDITION_ONE_OF = 0, /* the header equals one of the values */
    RK_CONDITION_PREFIX = 1, /* it starts with one of the values */
    RK_CONDITION_EXISTS = 2,
    RK_CONDITION_ABSENT = 3,
};

struct rk_condition {
    struct rk_slice header;
    uint8_t kind; /* enum rk_condition_kind */
    struct rk_strings values;
};

/* A subscription. A message matches if it meets all conditions. */
struct rk_route {
    struct rk_slice to;
    struct rk_condition *conditions;
    uint32_t condition_count;
};

/* Where the messages of a topic go. */
struct rk_routes {
    struct rk_slice dead_topic; /* empty: <topic>/dead */
    struct rk_route *items;
    uint32_t count;
};

void rk_routes_encode(struct rk_buf *out, const struct rk_routes *routes);
/* The result borrows from bytes and the arena. RK_EPROTO, RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_routes_decode(struct rk_routes *out, struct rk_slice bytes,
                                              struct rk_arena *arena);
/* ignores_case: a condition whose header is absent uses one that differs only in ASCII
 * case. RK_CONDITION_ABSENT is always exact. */
bool rk_route_matches(const struct rk_route *route, struct rk_headers headers,
                      bool ignores_case);

/* Since machine version 9, a message whose last header has this name is copied only to the
 * subscribers that the value lists, each as "<size of the name>:<name>". The copies do not
 * have the header, and a topic without subscriptions discards the message. It lets a
 * protocol adapter apply filters of its own. The NUL keeps clients from using the name. */
#define RK_HEADER_DESTINATIONS "\0destinations"

bool rk_destinations_are_listed(struct rk_headers headers);
void rk_destinations_add(struct rk_buf *list, struct rk_slice topic);
/* A malformed list ends at the first malformed item. */
bool rk_destinations_have(struct rk_slice list, struct rk_slice topic);

/* A message with all its parts, as in version 3 of the request log format. */
void rk_message_encode(struct rk_buf *out, const struct rk_message_in *message);
/* The result borrows from the reader's bytes and the arena. RK_EPROTO, RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_decode(struct rk_message_in *out,
                                               struct rk_reader *reader,
                                               struct rk_arena *arena);
#endif
