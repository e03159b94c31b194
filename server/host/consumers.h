/* consumers.h - how queue.consumers learns who consumes a topic.
 *
 * Each node reports its own consumers to the leaders of their topics' groups. A leader
 * keeps the latest report of each node in memory. Nothing is logged, so a new leader knows
 * no consumer until the next reports arrive. */
#ifndef RK_HOST_CONSUMERS_H
#define RK_HOST_CONSUMERS_H

#include "base/bytes.h"

struct rk_host;

enum {
    RK_CONSUMERS_REPORT_MS = 1000,     /* between the reports of a node */
    RK_CONSUMERS_REPORT_TTL_MS = 5000, /* an older report is from a node that is gone */
    RK_CONSUMERS_IDLE_MS = 60000,      /* a consumer is listed this long after a request */
};

struct rk_consumer_row {
    struct rk_slice topic, consumer, address;
    uint64_t waiting; /* long polls in progress */
    uint64_t idle_ms; /* since its last request */
};

/* Appends a row to a report. */
void rk_consumer_row_encode(struct rk_buf *out, const struct rk_consumer_row *row);
/* Replaces this node's report for a data group, on a best-effort basis. The report is
 * borrowed. Does nothing before machine version 8. */
void rk_host_report_consumers(struct rk_host *host, uint32_t group, struct rk_slice report);
#endif
