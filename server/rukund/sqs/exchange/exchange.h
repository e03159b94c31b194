/* exchange.h - one SQS or SNS request in flight, as its handler sees it.
 *
 * A handler is a chain of steps and sees neither wire protocol. Input and output have the
 * shape of the JSON protocol: blobs are base64 strings, and SNS uses the member names of
 * its model. The input has the right JSON types, its required members and no unknown or
 * null members. Its strings are UTF-8 but may contain NUL. Output strings may be any bytes
 * (json_stringn_nocheck): invalid characters become U+FFFD. Loop thread only. */
#ifndef RK_RUKUND_SQS_EXCHANGE_H
#define RK_RUKUND_SQS_EXCHANGE_H

#include "rukund/runtime/services.h"
#include "rukund/sqs/wire/errors.h"

#include <jansson.h>

#define RK_SQS_ACCOUNT "000000000000"
#define RK_SQS_NO_ENCRYPTION                                                               \
    "Rukun does not encrypt stored messages. Encrypt the disks instead."

struct rk_sqs_node; /* the adapter's state on this node */

/* It ends with its response, or when the client disconnects, after which no step runs. Its
 * memory is released later, so it stays valid until the current step returns. */
struct rk_sqs_exchange {
    json_t *input;          /* QueueUrl is filled in from the request path if absent */
    struct rk_arena arena;  /* lives as long as the exchange */
    void *state;            /* the handler's */
    const char *action;     /* such as "SendMessage" */
    bool is_query;          /* the Query protocol; some error texts differ */
    const char *base_url;   /* "https://host:port" as the client sees it */
    const char *region;     /* of the signature; all regions share one namespace */
    const char *token_name; /* of the caller; "" without authentication */
    const struct rk_services *services;
    struct rk_sqs_node *node;
    struct rk_slice trace_id; /* the X-Amzn-Trace-Id header, or empty */
    /* Optional, set by the handler. Runs once when the exchange is released, also after a
     * disconnect. It must not use the functions below. */
    void (*released)(struct rk_sqs_exchange *exchange);
};

typedef void (*rk_sqs_step)(struct rk_sqs_exchange *exchange);
/* The reply is borrowed, and may be an error. */
typedef void (*rk_sqs_done)(struct rk_sqs_exchange *exchange, const struct rk_reply *reply);

/* Every step and callback ends with exactly one of the following seven functions. */

/* Takes the reference. NULL means out of memory. Use json_object() for no output. */
void rk_sqs_respond(struct rk_sqs_exchange *exchange, json_t *output);
__attribute__((format(printf, 3, 4))) void rk_sqs_fail(struct rk_sqs_exchange *exchange,
                                                       enum rk_sqs_error error,
                                                       const char *format, ...);
/* Reports a failed native request: see rk_sqs_error_of_status. */
void rk_sqs_fail_reply(struct rk_sqs_exchange *exchange, const struct rk_reply *reply);
/* Runs a native request under the caller's login. The request comes from rk_request_init
 * and is borrowed. It is checked with rk_request_check, whose errors also go to `done`.
 * `done` may run before this returns. */
void rk_sqs_call(struct rk_sqs_exchange *exchange, struct rk_request *request,
                 rk_sqs_done done);
/* The same without access control, limits and auditing. Allows internal operations. */
void rk_sqs_call_internal(struct rk_sqs_exchange *exchange, struct rk_request *request,
                          rk_sqs_done done);
/* Makes this node's definitions current and runs `next`, or fails the exchange. */
void rk_sqs_sync(struct rk_sqs_exchange *exchange, rk_sqs_step next);
/* Runs `next` after a delay. With 0, it runs outside of any engine callback. */
void rk_sqs_sleep(struct rk_sqs_exchange *exchange, unsigned delay_ms, rk_sqs_step next);

/* Whether the caller may run the operation on the topic. */
bool rk_sqs_allows(const struct rk_sqs_exchange *exchange, enum rk_op op,
                   struct rk_slice topic);
/* For an action that runs no rk_sqs_call: charges the token's rate limit. Returns false
 * after failing the exchange. */
bool rk_sqs_charge(struct rk_sqs_exchange *exchange);
/* For a change that runs no rk_sqs_call: audits it as that operation on the topic. */
void rk_sqs_audit(struct rk_sqs_exchange *exchange, enum rk_op op, struct rk_slice topic);
/* Gives the request an ID derived from amz-sdk-invocation-id and the HTTP request, if the
 * client sent that header, so that an SDK's retry is applied once. The nth use in an
 * exchange gives the same ID in every retry. */
void rk_sqs_identify(struct rk_sqs_exchange *exchange, struct rk_request *request);
/* Takes the reference and releases it with the exchange. Returns the value, or NULL if it
 * is NULL or memory is short. */
json_t *rk_sqs_keep(struct rk_sqs_exchange *exchange, json_t *value);
/* For long polls. From now on, `changed` runs after each change of this node's definitions.
 * It may do nothing, or respond or fail, which cancels the native request in flight. */
void rk_sqs_watch(struct rk_sqs_exchange *exchange, rk_sqs_step changed);

/* A string as a slice. Its data is NULL if the value is absent or not a string. */
static inline struct rk_slice rk_sqs_slice(const json_t *string)
{
    return rk_slice_of(json_string_value(string), json_string_length(string));
}

/* State that a directory keeps per node. List it in actions.def with RK_SQS_MODULE. */
struct rk_sqs_module {
    size_t state_size; /* zeroed at first */
    /* Optional. Runs about every 100 ms while the cluster supports the adapter. */
    void (*tick)(struct rk_sqs_node *node, void *state);
    /* Optional. Releases what the state owns. All exchanges are already released. */
    void (*close)(void *state);
};

void *rk_sqs_module_state(struct rk_sqs_node *node, const struct rk_sqs_module *module);
const struct rk_services *rk_sqs_services(const struct rk_sqs_node *node);
/* This node's replica of group 0. Never NULL during a step or a tick. */
const struct rk_machine *rk_sqs_machine(const struct rk_sqs_node *node);
/* An exchange without a client or input, for background work. Call it from a tick, then run
 * the first step. It may do everything, and responding or failing only ends it. NULL if out
 * of memory. */
struct rk_sqs_exchange *rk_sqs_background(struct rk_sqs_node *node);
#endif
