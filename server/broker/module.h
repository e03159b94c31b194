/* module.h - how a feature plugs into the broker, and what the broker offers to it.
 *
 * To add a module, define a struct rk_broker_module and list it in modules.def. Every
 * function below can be called from every hook and callback: requests and cancellations are
 * queued, and reach the engine in order at the end of the next rk_broker_run. */
#ifndef RK_BROKER_MODULE_H
#define RK_BROKER_MODULE_H

#include "broker/broker.h"
#include "state/machine.h"

/* Only `open` and `close` are required. Modules are called in the order of modules.def. */
struct rk_broker_module {
    enum rk_status (*open)(void **state, struct rk_broker *broker);
    /* Frees the state. No callback of a request in flight runs afterwards. */
    void (*close)(void *state);
    /* The operations that `intercept` sees, ending with RK_OP_NONE. NULL: all. */
    const enum rk_op *operations;
    /* Sees each such client request, which is borrowed.
     * True: the module took it, and will call rk_broker_respond or
     * rk_broker_pass. False: it goes on to the next module, then to the engine. */
    bool (*intercept)(void *state, uint64_t number, const struct rk_request *request);
    /* Any request of a client or a module is about to get this response. */
    void (*responded)(void *state, uint64_t number, const struct rk_reply *reply);
    /* Sees each response to a client, after `responded`. True: the module withholds it, and
     * will call rk_broker_respond again. */
    bool (*intercept_response)(void *state, uint64_t number, const struct rk_reply *reply);
    /* Any request of a client or a module was dropped. Unless it was cancelled, it may be
     * retried under its request ID. */
    void (*dropped)(void *state, uint64_t number, bool is_cancelled);
    /* See rk_broker_job_ended. It must not call the engine. */
    void (*job_ended)(void *state, const struct rk_delivery_id *id, enum rk_ending ending);
    /* Runs at least once per event loop iteration, once rk_broker_is_active.
     * Returns the latest rk_broker_now for the next tick, or UINT64_MAX. A tick follows
     * every callback and every applied entry anyway. */
    uint64_t (*tick)(void *state);
    /* Like `intercept`, for each request of a module that stores or redrives data. */
    bool (*admit)(void *state, uint64_t number, const struct rk_request *request);
    /* Files that the module has cached may have changed. */
    void (*reload)(void *state);
    void (*metrics)(void *state, rk_broker_emit emit, void *context);
};

#define RK_BROKER_OPERATIONS(...)                                                          \
    (const enum rk_op[])                                                                   \
    {                                                                                      \
        __VA_ARGS__, RK_OP_NONE                                                            \
    }

#define RK_BROKER_MODULE(name) extern const struct rk_broker_module rk_##name##_module;
#include "broker/modules.def"
#undef RK_BROKER_MODULE

/* Client requests. */

/* Responds to an intercepted request, unless its client has disconnected. */
void rk_broker_respond(struct rk_broker *broker, uint64_t number,
                       const struct rk_reply *reply);
/* Clears `out` and makes it an error with the outcome not_done. `field` may be NULL. */
__attribute__((format(printf, 5, 6))) void
rk_broker_error(struct rk_reply *out, enum rk_op op, enum rk_status status,
                const char *field, const char *format, ...);
/* Copies an intercepted request, possibly changed, for the engine. The response goes
 * straight to the client. Later modules do not see the request. */
void rk_broker_pass(struct rk_broker *broker, uint64_t number,
                    const struct rk_request *request);
/* Like rk_broker_pass, but the modules after `module` see the request first. */
void rk_broker_continue(struct rk_broker *broker, const struct rk_broker_module *module,
                        uint64_t number, const struct rk_request *request);

/* The module's own requests. */

/* The reply is borrowed. */
typedef void (*rk_broker_done)(void *context, const struct rk_reply *reply);

/* Copies a request for the engine, bypassing all modules. The request is a client's, or was
 * made with rk_request_init and either rk_request_check or RK_SET. Internal operations are
 * allowed. They leave no idempotency record and may be applied twice. A quota can
 * shorten the batch of an internal.deliver, or fail it with RK_EFULL.
 *
 * `done` (may be NULL) is called once, by the request's deadline and never from within this
 * function. Returns an ID for rk_broker_cancel, or 0 without memory: `done` is not called.
 */
RK_MUST_CHECK uint64_t rk_broker_send(struct rk_broker *broker,
                                      const struct rk_request *request, rk_broker_done done,
                                      void *context);
/* `done` is not called any more. A write may still take effect, but messages that a consume
 * took are returned. An ID that is 0 or finished is ignored. */
void rk_broker_cancel(struct rk_broker *broker, uint64_t id);
/* Like rk_broker_cancel, for a request with a request ID that may be retried. Messages that
 * a consume took stay in flight, because the retry receives them. */
void rk_broker_abandon(struct rk_broker *broker, uint64_t id);

/* Requeues deliveries. No consumer may have them, or be able to get them by a retry. */
void rk_broker_return(struct rk_broker *broker, const struct rk_delivery_out *messages,
                      uint32_t count);

/* Makes an internal.topic_watch whose `found` says whether the engine has already recorded
 * a request to a topic. False: the request has no request ID. */
bool rk_broker_watch_init(struct rk_request *out, const struct rk_request *request);

/* The client ID for one part of a client's request, so that each part has its own
 * idempotency record. The result points into `out`. */
enum { RK_BROKER_CLIENT_SIZE = RK_CLIENT_NAME_MAX + 1 };
struct rk_slice rk_broker_derive_client(char out[static RK_BROKER_CLIENT_SIZE],
                                        struct rk_slice client, uint64_t part);

/* The node. */

/* Asks for a tick at once. */
void rk_broker_wake(struct rk_broker *broker);
/* For the functions of host.h that only read. */
struct rk_host *rk_broker_host(const struct rk_broker *broker);
bool rk_broker_has_store(const struct rk_broker *broker);
rk_zone_reader rk_broker_zone_reader(const struct rk_broker *broker);
/* Whether all groups have RK_MACHINE_VERSION_SERVED, as far as this node knows. Until then,
 * no request reaches a module. */
bool rk_broker_is_active(struct rk_broker *broker);
/* The state of another module. */
void *rk_broker_state(const struct rk_broker *broker,
                      const struct rk_broker_module *module);
/* This node's replica of group 0, which may lag. NULL before bootstrap. Keep no pointer
 * into it after the hook returns. */
const struct rk_machine *rk_broker_definitions(const struct rk_broker *broker);
/* The term in which this node leads the group, or 0. A leader has applied all entries of
 * earlier terms. A different value means that another node may have led in between. */
uint64_t rk_broker_leads(const struct rk_broker *broker, uint32_t group);
uint32_t rk_broker_group_of_topic(const struct rk_broker *broker, struct rk_slice topic);
/* Monotonic ms, for timeouts and the result of `tick`. */
uint64_t rk_broker_now(const struct rk_broker *broker);
/* Cluster time: ms since 1970 in the time of group 0. A follower's value may lag. */
uint64_t rk_broker_time(const struct rk_broker *broker);
__attribute__((format(printf, 3, 4))) void
rk_broker_log(struct rk_broker *broker, enum rk_log_level level, const char *format, ...);
#endif
