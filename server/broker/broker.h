/* broker.h - the layer between access control and the storage engine.
 *
 * Features that span topics or groups are built here once for both engines, as the modules
 * of module.h. Every client request passes through. The broker is deterministic: it reads
 * time and leadership from the host, and does all I/O through struct rk_broker_io. */
#ifndef RK_BROKER_BROKER_H
#define RK_BROKER_BROKER_H

#include "cron/zone.h"
#include "host/host.h"

struct rk_broker;

struct rk_broker_io {
    void *context;
    /* Starts a request in the engine, which responds through rk_broker_reply, possibly
     * before this returns. The request is borrowed. */
    void (*call)(void *context, uint64_t number, const struct rk_request *request);
    void (*drop)(void *context, uint64_t number, bool is_cancelled);
    /* The response to a client's request. It must not call the broker. */
    void (*respond)(void *context, uint64_t number, const struct rk_reply *reply);
    /* Optional. */
    void (*log)(void *context, enum rk_log_level level, const char *text);
};

struct rk_broker_options {
    struct rk_host *host; /* borrowed; it outlives the broker */
    struct rk_broker_io io;
    bool has_store; /* queues and caches are in Redis, not in the host's data groups */
    rk_zone_reader read_zone; /* NULL: schedules can only use UTC */
};

/* One value for /metrics. The samples of one metric are reported consecutively. */
struct rk_broker_sample {
    const char *name;  /* a row of metrics_catalog.def */
    const char *label; /* NULL: it has no label */
    struct rk_slice label_value;
    uint64_t value;
};
typedef void (*rk_broker_emit)(void *context, const struct rk_broker_sample *sample);

/* RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_broker_new(struct rk_broker **out,
                                           const struct rk_broker_options *options);
/* Requests in flight get no response. NULL is fine. */
void rk_broker_free(struct rk_broker *broker);

/* A client's request, checked and authorized. It is borrowed. `number` is unique among the
 * requests in flight and not 0. Its bits 31 and 30 must not be 1 and 0, which marks the
 * broker's own requests. io.respond is called once, possibly before this returns. */
void rk_broker_call(struct rk_broker *broker, uint64_t number,
                    const struct rk_request *request);
/* The client cancelled the request or disconnected. See rk_host_drop. */
void rk_broker_drop(struct rk_broker *broker, uint64_t number, bool is_cancelled);
/* A response of the engine. The broker does not call the engine from within. */
void rk_broker_reply(struct rk_broker *broker, uint64_t number,
                     const struct rk_reply *reply);

/* Ticks the modules and starts their requests. Call it before and after rk_host_flush, and
 * never from a callback of the host or the engine. True: it called the engine. */
bool rk_broker_run(struct rk_broker *broker);
/* The next time (boot_ms) at which rk_broker_run has work. */
uint64_t rk_broker_next_run(const struct rk_broker *broker);

/* The node is shutting down, so the broker wakes the jobs that wait for job sets. */
void rk_broker_stop(struct rk_broker *broker);
bool rk_broker_has_stopped(const struct rk_broker *broker);

/* Time zones are read again when they are next used. */
void rk_broker_reload(struct rk_broker *broker);

/* For an external store: an outbox in a group that this node leads has entries. */
void rk_broker_outbox_ready(struct rk_broker *broker, struct rk_slice topic,
                            struct rk_slice to);

/* For an external store: it has this version of a topic's routes. If group 0 did not issue
 * them, it logs a change that overrules them. This does not call the engine. */
void rk_broker_routes_found(struct rk_broker *broker, struct rk_slice topic,
                            uint64_t version, bool has_routes);

/* A job has ended. These two do not call the engine, so its callbacks may call them. */
void rk_broker_job_ended(struct rk_broker *broker, const struct rk_delivery_id *id,
                         enum rk_ending ending);
/* Any number of the topic's jobs have ended. */
void rk_broker_topic_emptied(struct rk_broker *broker, struct rk_slice topic);

/* The topic of the job that a request waits for. Empty until the job has been read. */
struct rk_slice rk_broker_awaited_topic(const struct rk_broker *broker, uint64_t number);

/* A copy of a request with its ID, deadline and position. The decoded request borrows from
 * the bytes and the arena. RK_ENOMEM. */
void rk_broker_request_encode(struct rk_buf *out, const struct rk_request *request);
RK_MUST_CHECK enum rk_status rk_broker_request_decode(struct rk_request *out,
                                                      struct rk_slice bytes,
                                                      struct rk_arena *arena);

/* Like rk_host_backup_begin, _read and _end. The backup also has every message that was
 * acknowledged before it began and is on its way to another topic. */
RK_MUST_CHECK enum rk_status rk_broker_backup_begin(struct rk_broker *broker,
                                                    const char *program);
RK_MUST_CHECK enum rk_status rk_broker_backup_read(struct rk_broker *broker,
                                                   struct rk_buf *out, size_t size,
                                                   bool *is_done, char *error);
void rk_broker_backup_end(struct rk_broker *broker);
/* Records in the background that a backup is complete, if all nodes support that. */
void rk_broker_backup_saved(struct rk_broker *broker);

void rk_broker_metrics(struct rk_broker *broker, rk_broker_emit emit, void *context);
#endif
