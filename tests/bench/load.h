/* load.h - the state that the files of the load generator share. */
#ifndef RK_BENCH_LOAD_H
#define RK_BENCH_LOAD_H

#include "base/random.h"
#include "base/slot.h"
#include "load_link.h"

enum {
    NODES_MAX = 9,
    GROUPS_MAX = 257,
    LATENCIES_MAX = 4000000,
    KEYS = 10000,
    VALUE_SIZE = 128,
    DRAIN_SECONDS_MAX = 30,
};

enum work {
    WORK_LOCK,
    WORK_LOCK1,
    WORK_QUEUE,
    WORK_PUBLISH,
    WORK_CACHE,
    WORK_GET,
    WORK_TAKE,
    WORK_PUT
};

struct connection {
    struct link link;
    size_t in_at;
    struct worker *worker;
    uint32_t *fifo; /* HTTP: steps in the order of their requests */
    uint32_t fifo_head, fifo_tail;
    bool is_writing;
};

/* One of a worker's `depth` chains of calls. */
struct step {
    uint32_t state; /* of its cycle */
    uint32_t group; /* of the call under way */
    uint64_t started_ns;
    uint32_t seq;   /* of the call under way; 0: it has no request ID */
    char id[80];    /* of the delivery */
    char topic[32]; /* where the cycle is */
};

struct worker {
    uint32_t number;
    char client[40];
    uint32_t seq; /* of its last request ID */
    struct connection connections[NODES_MAX];
    struct step *steps;
    char (*positions)[64]; /* by group; "" nothing seen yet */
};

struct bench {
    const char *http;
    char *sqs;               /* the SQS addresses of all nodes, or NULL */
    const char *token;       /* or NULL */
    char authorization[300]; /* a header line for HTTP, or "" */
    struct trust trust;
    enum work work;
    uint32_t workers, depth, topics;
    const char *topic_prefix;
    uint32_t priorities, tenants, ttl_ms; /* of published messages; 0: not set */
    double seconds, warm;
    bool is_json;
    bool is_query; /* SQS's Query protocol */
    bool is_linearizable, is_stale;
    bool has_one_node;
    bool is_paced;
    bool is_announcing;
    bool has_request_ids;
    bool is_over; /* end_ns has passed, so no further operation starts */
    uint32_t node_count;
    char rpc[NODES_MAX][64];
    char web[NODES_MAX][64];
    uint32_t leaders[GROUPS_MAX];
    uint16_t slots[RK_SLOT_COUNT];
    int epoll;
    struct worker *all;
    struct rk_random random;
    uint64_t measure_from_ns, end_ns;
    uint64_t operations, errors, empties;
    uint32_t busy_count; /* steps with a call under way */
    uint32_t *latencies_us;
    uint64_t latency_count;
    char value[VALUE_SIZE * 2];
};

struct field {
    const char *name;
    const char *text;  /* or */
    uint64_t number;   /* or */
    const char *value; /* JSON text of a value, sent as it is, or as msgpack str */
};

/* Reads the nodes, leaders and slots from bench->http. */
void cluster_learn(struct bench *bench);

/* Appends the first request of an RPC connection. Its message ID is 0xffff. */
void send_hello(struct rk_buf *out, const char *token);
/* Appends the publish of a step, with the configured priority, tenant and TTL. */
void send_publish(struct bench *bench, struct worker *worker, uint32_t step,
                  uint32_t group);
/* Appends the request of a step to the worker's connection for that group. */
void send_call(struct bench *bench, struct worker *worker, uint32_t step, uint32_t group,
               const char *operation, const struct field *fields, uint32_t count);

/* Makes the workers use these comma-separated SQS addresses, in the order of /cluster. */
void sqs_init(struct bench *bench, char *addresses);
/* Appends the signed request of the step's state in the queue cycle. */
void sqs_write(struct rk_buf *out, const struct bench *bench, const struct step *step,
               const char *header);
#endif
