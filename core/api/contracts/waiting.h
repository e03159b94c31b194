/* waiting.h - the rules of a job that waits for a job set, on both engines.
 *
 * queue.wait_for delays the job, and records the set in RK_HEADER_WAITING. The broker of
 * the node that took the request ends the delay with internal.wake when the set has ended.
 * However the delay ends, the job keeps its place, and its tenant gets one delivery of its
 * rate back, so that the rerun needs no allowance.
 *
 * The header stays through the rerun, until the job fails or ends. For that long, a
 * debounced job is not removed in favor of its successor: see debounce.h. */
#ifndef RK_API_WAITING_H
#define RK_API_WAITING_H

#include "api/jobset.h"

/* Hidden; see dead_letter.h. Its value is the rk_jobset_key of the set. */
#define RK_HEADER_WAITING RK_SLICE_LITERAL("\0waiting")

/* Makes `waiting_for` of a response from that value, which it borrows. The result is empty
 * if the value is. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_waiting_show(struct rk_headers *out, struct rk_slice value,
                                             struct rk_arena *arena);
#endif
