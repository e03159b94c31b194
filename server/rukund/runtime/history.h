/* history.h - the last hour of queue and cache statistics, for the web UI's charts.
 *
 * Each node samples the cluster's totals and its largest topics and caches, and serves
 * queue.history and cache.history from its own memory. Loop thread only. */
#ifndef RK_RUKUND_HISTORY_H
#define RK_RUKUND_HISTORY_H

#include "api/reply.h"

struct rk_services;

enum {
    RK_HISTORY_STEP_MS = 5000,
    RK_HISTORY_SAMPLES_MAX = 720,
    RK_HISTORY_TOPICS = 40, /* sampled in each step */
    RK_HISTORY_CACHES = 10,
    /* Kept per kind. The spare ones hold names that have left the ranking. */
    RK_HISTORY_SERIES_MAX = 48,
};

/* The low half of the numbers of its engine requests. No client's request has it. */
#define RK_HISTORY_PLACE (UINT32_MAX - 1)

struct rk_history_series {
    struct rk_buf name;    /* empty: the totals, or an unused series */
    struct rk_buf samples; /* the oldest first */
    uint64_t sampled_ms;
};

struct rk_history_table {
    struct rk_history_series totals;
    struct rk_history_series named[RK_HISTORY_SERIES_MAX];
};

/* Zeroed: empty. */
struct rk_history {
    struct rk_history_table topics, caches;
    uint64_t step_ms; /* monotonic time of the latest step */
    uint64_t request_count;
};

void rk_history_fini(struct rk_history *history);
/* Requests the next samples from the engine if they are due. */
void rk_history_run(struct rk_history *history, const struct rk_services *services,
                    uint64_t now_ms);
/* Takes the engine's response to a request with RK_HISTORY_PLACE. */
void rk_history_take(struct rk_history *history, const struct rk_reply *reply);
/* Appends the JSON response to queue.history or cache.history. */
void rk_history_print(struct rk_buf *out, const struct rk_history *history,
                      const struct rk_request *request, uint64_t now_ms);
#endif
