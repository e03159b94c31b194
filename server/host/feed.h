/* feed.h - the last events of a group, in the order in which they came about.
 *
 * Who is told of events reads them by number. Numbers are this node's own and go up by one;
 * an event's place in the history of its group, the same on every node, is (index,
 * ordinal), and so is the place from which somebody goes on at another node. What is
 * missing is known to be missing. */
#ifndef RK_HOST_FEED_H
#define RK_HOST_FEED_H

#include "state/machine.h"

enum { RK_FEED_EVENTS = 4096 }; /* kept at most */

/* Zeroed: empty, from the beginning of the history on. */
struct rk_feed {
    struct rk_feed_record **records; /* owned, or NULL; number n at n % RK_FEED_EVENTS */
    uint64_t first, next;            /* numbers of those that are here: first <= n < next */
    uint64_t gone_index; /* the place of the last one that is not here any more */
    uint32_t gone_ordinal;
    uint64_t bytes, bytes_max; /* of the records; a limit of 0: none */
};

/* Events with long names then go before their number is reached. A memory limit of 0: none.
 */
void rk_feed_limit(struct rk_feed *feed, uint64_t memory_bytes, uint32_t data_group_count);
void rk_feed_fini(struct rk_feed *feed);
/* The group's state is now that of `index`, and nobody was told how it came to that. */
void rk_feed_jump(struct rk_feed *feed, uint64_t index);
/* Copies the event. Without memory it is missing. */
void rk_feed_put(struct rk_feed *feed, const struct rk_event *event);
/* The number of the first event behind a place. False: some between are missing. */
bool rk_feed_find(const struct rk_feed *feed, uint64_t index, uint32_t ordinal,
                  uint64_t *number);
/* The texts are borrowed until the next event. False: the feed has no such event. */
bool rk_feed_get(struct rk_event *out, const struct rk_feed *feed, uint64_t number);
#endif
