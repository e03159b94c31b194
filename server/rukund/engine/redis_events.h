/* redis_events.h - what the redis engine hears of changes, in the form in which nodes that
 * hold the state themselves have it: a feed for each group.
 *
 * An event's index is the version that the change gave its key, Redis's clock in
 * microseconds. Nodes hear changes in nearly the same order, so who goes on at another node
 * goes back a little. What was published while a node was not connected it never hears: its
 * feeds begin anew then, and all listeners are told of a gap. Loop thread only. */
#ifndef RK_RUKUND_REDIS_EVENTS_H
#define RK_RUKUND_REDIS_EVENTS_H

#include "host/feed.h"
#include "host/host.h"

struct rk_redis_caches;

struct rk_redis_events {
    struct rk_redis_caches *caches; /* which marks are sent through */
    struct rk_feed feeds[RK_HOST_GROUPS_MAX + 1];
    /* Marks: the last one that was wanted, that is under way, that was heard. */
    uint64_t asked, running, seen;
    uint64_t sent_ms;
    uint64_t place_us; /* all up to there was heard: see PLACE_US */
    uint64_t first;    /* from this mark on the feeds are whole; 0: it is not sent yet */
    bool is_whole;
};

void rk_redis_events_init(struct rk_redis_events *events);
void rk_redis_events_fini(struct rk_redis_events *events);
/* Nothing is heard, or Redis may be another one. */
void rk_redis_events_lost(struct rk_redis_events *events);
void rk_redis_events_put(struct rk_redis_events *events, uint32_t group,
                         const struct rk_event *event);
void rk_redis_events_marked(struct rk_redis_events *events, uint64_t mark, uint64_t at_us);
/* All of the group up to there is in its feed. */
uint64_t rk_redis_events_index(const struct rk_redis_events *events, uint32_t group);
/* The number of a mark that is sent after this call: see rk_host_fresh_ask. */
uint64_t rk_redis_events_ask(struct rk_redis_events *events);
/* Up to which number they were heard; sends again what was lost. */
uint64_t rk_redis_events_seen(struct rk_redis_events *events);

/* --- Events
 *
 * Redis does not store pub/sub messages, so a node reports a gap after a broken
 * connection or a failover. To confirm that a stream is complete, it publishes a marker
 * and waits to receive it. Redis Cluster silently loses messages between its servers, so
 * events are not available there. */

#endif
