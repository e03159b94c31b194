/* metrics.h - what the node counts, and /metrics in the Prometheus text format. */
#ifndef RK_RUKUND_METRICS_H
#define RK_RUKUND_METRICS_H

#include "api/api.h"
#include "rukund/metrics/callers.h"

enum {
    RK_METRICS_CLASSES = 5, /* session, lock, queue, cache, cluster */
    RK_METRICS_BUCKETS = 16,
    RK_METRICS_STATUSES = 64,      /* RK_OK and the codes -1 .. -63 */
    RK_METRICS_HALF_US = 30000000, /* of the window of what was longest */
};

struct rk_histogram {
    uint64_t buckets[RK_METRICS_BUCKETS + 1]; /* the last has no bound */
    uint64_t sum_us;
};

/* The longest of a moving window: of its present half, and of the one before. */
struct rk_longest {
    uint64_t present_us, before_us;
};

/* The counters of one client protocol. Its listener owns them. */
struct rk_protocol_metrics {
    struct rk_list link; /* in rk_metrics.protocols */
    const char *name;
    /* Optional. Prints the metrics that only this protocol has. */
    void (*print)(struct rk_buf *out, const struct rk_protocol_metrics *metrics);
    uint64_t connections, accepted, refused;
    uint64_t calls[RK_OP_MAX][RK_METRICS_STATUSES];
};

struct rk_metrics {
#define RK_METRIC(field, name) uint64_t field;
#include "rukund/metrics/metrics.def"
#undef RK_METRIC
    uint64_t started_s;       /* Unix time */
    struct rk_list protocols; /* struct rk_protocol_metrics */
    struct rk_histogram latency[RK_METRICS_CLASSES];
    struct rk_histogram turn, turn_run; /* of the event loop, waiting excluded */
    struct rk_longest turn_wall, turn_cpu;
    uint64_t turn_half_us; /* when the present half of their window began */
    struct rk_callers clients, tokens;
};

/* One answered call. */
void rk_metrics_call(struct rk_metrics *metrics, struct rk_protocol_metrics *protocol,
                     enum rk_op op, enum rk_status status, uint64_t duration_us);
/* One turn of the event loop that ended at now_us: how long it took, and how long this
 * thread ran in it, which is less where the machine is short of processors. */
void rk_metrics_turn(struct rk_metrics *metrics, uint64_t now_us, uint64_t wall_us,
                     uint64_t cpu_us);
/* HELP and TYPE of a metric, from metrics_catalog.def. False if it is not listed there. */
bool rk_metrics_head(struct rk_buf *out, const char *name);
/* docs/reference/metrics.md */
void rk_metrics_print_reference(struct rk_buf *out);
/* A name as the value of a label: it may hold anything. */
void rk_metrics_label(struct rk_buf *out, struct rk_slice name);
/* A metric with one sample and no labels. */
void rk_metrics_print_one(struct rk_buf *out, const char *name, uint64_t value);
/* The request and event loop metrics, with at most name_count clients and tokens. */
void rk_metrics_print_requests(struct rk_buf *out, struct rk_metrics *metrics,
                               uint32_t name_count);
void rk_metrics_print_process(struct rk_buf *out);
/* The text of /metrics as OpenMetrics 1.0. */
void rk_metrics_open(struct rk_buf *out, struct rk_slice text);
#endif
