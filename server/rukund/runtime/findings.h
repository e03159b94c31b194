/* findings.h - the diagnosis as metrics.
 *
 * A scrape never waits. It evaluates the scopes "node" and "cluster", which need no quorum.
 * On the leader of group 0, it also reports the last scan of the scope "data", and starts
 * the next one if that is due. A node that nobody scrapes does not scan. Loop thread only.
 */
#ifndef RK_RUKUND_FINDINGS_H
#define RK_RUKUND_FINDINGS_H

#include "rukund/runtime/services.h"

struct rk_findings;

/* The services are borrowed. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_findings_new(struct rk_findings **out,
                                             const struct rk_services *services);
/* Ends the scan, so the broker and the event base must still exist. NULL is fine. */
void rk_findings_free(struct rk_findings *findings);
/* Appends the metrics. Without memory, it marks `out` as failed. */
void rk_findings_print(struct rk_buf *out, struct rk_findings *findings);
#endif
