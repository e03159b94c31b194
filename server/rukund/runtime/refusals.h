/* refusals.h - notices from the node's counters that it keeps rejecting clients. */
#ifndef RK_RUKUND_REFUSALS_H
#define RK_RUKUND_REFUSALS_H

#include "rukund/metrics/metrics.h"

enum { RK_REFUSAL_REASONS = 3, RK_REFUSAL_SAMPLES = 7 };

struct rk_refusals { /* zeroed */
    uint64_t next_ms;
    uint64_t totals[RK_REFUSAL_SAMPLES][RK_REFUSAL_REASONS]; /* the newest first */
};

/* Call it in each iteration. It reads the counters every 10 s. */
void rk_refusals_sample(struct rk_refusals *refusals, const struct rk_metrics *metrics,
                        uint64_t now_ms);
/* Appends a JSON member to /health for each reason that has recurred in the last minute. */
void rk_refusals_print(struct rk_buf *out, const struct rk_refusals *refusals);
#endif
