/* backlog_usage.h - how much of the queue backlog is in memory and how much is on disk, for
 * /metrics, /health and queue.find. Only the embedded engine has these figures. */
#ifndef RK_RUKUND_BACKLOG_USAGE_H
#define RK_RUKUND_BACKLOG_USAGE_H

#include "api/encoding/found.h"

struct rk_host;
struct rk_host_backlog;

struct rk_node_backlog {
    struct rk_topic_usage
        all; /* of all topics, with the page cache and unwritten segments */
    struct rk_topic_usage led; /* of those in the groups that this node leads */
    bool can_spill;            /* every data group has reached RK_MACHINE_VERSION_SERVED */
};

/* O(groups). */
void rk_node_backlog(struct rk_node_backlog *out, struct rk_host *host,
                     const struct rk_host_backlog *store);
/* A topic together with its dead letters and outboxes. Zero if there are none. */
void rk_topic_usage(struct rk_topic_usage *out, const struct rk_host *host,
                    struct rk_slice topic);
#endif
