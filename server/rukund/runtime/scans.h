/* scans.h - runs the data checks of a diagnosis with a caller's permissions, or for
 * the node itself.
 *
 * Concurrent callers with the same token share a scan, and a scan has one request in flight
 * at a time. Loop thread only. */
#ifndef RK_RUKUND_SCANS_H
#define RK_RUKUND_SCANS_H

#include "diagnosis/scan.h"
#include "rukund/runtime/services.h"

struct rk_scan_waiter {
    /* Called once, never within rk_scans_join, after the waiter has left. */
    void (*done)(struct rk_scan_waiter *waiter, const struct rk_diagnosis *result,
                 const struct rk_scan *scan);
    struct rk_list link;
    struct rk_shared_scan *shared; /* NULL: it does not wait */
};

struct rk_scan_order {
    const struct rk_services *services;
    struct rk_protocol_metrics *metrics; /* where its requests are counted */
    /* Both NULL: the node's own scan, which sees everything and reads the local replicas.
     */
    const struct rk_login *login;
    const json_t *cluster;
    bool is_full;
};

/* The documents of GET /cluster and GET /health, for the rules. NULL: out of memory. */
json_t *rk_scans_cluster(const struct rk_services *services);
json_t *rk_scans_health(const struct rk_services *services, const struct rk_who *viewer);

/* Adds the waiter to a scan of the list, or to a new one. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_scans_join(struct rk_list *scans,
                                           struct rk_scan_waiter *waiter,
                                           const struct rk_scan_order *order);
/* A scan ends when its last waiter leaves. A waiter that does not wait is fine. */
void rk_scans_leave(struct rk_scan_waiter *waiter);
#endif
