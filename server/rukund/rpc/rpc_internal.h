/* rpc_internal.h - connections of the RPC door, for its own sources. */
#ifndef RK_RUKUND_RPC_INTERNAL_H
#define RK_RUKUND_RPC_INTERNAL_H

#include "rukund/auth/access.h"
#include "rukund/rpc/rpc.h"
#include "rukund/rpc/rpc_events.h"
#include "rukund/rpc/rpc_message.h"
#include "rukund/runtime/services.h"

enum {
    RK_RPC_PROTOCOL = 1,
    RK_RPC_HELLO_MAX = 16 << 10, /* bytes of the first message */
};

struct rk_rpc {
    const struct rk_services *services;
    struct rk_events events;
    struct rk_list ready; /* connections with answers that wait, and room for a piece */
    uint64_t turn_size;   /* bytes of values that were encoded in this turn */
    struct rk_list spare; /* freed calls, for the next */
    uint32_t spare_count;
    struct rk_buf hello_text, hello_packed; /* the last answer to a hello, as msgpack too */
};

/* What a message asks for. */
struct rpc_request {
    const struct rk_op_info *info; /* NULL: no operation, and the rest is not set */
    enum rk_status status;         /* of the request */
    struct rk_request request;
    struct rk_api_error error;
};

struct rpc_reading;

struct rpc_connection {
    struct rk_connection base;
    struct rk_rpc *rpc;
    struct rk_list ready; /* in rpc->ready */
    struct rk_list calls; /* struct rpc_call */
    struct rk_list rights;
    uint32_t right_count;
    struct rk_answers answers;
    uint32_t in_flight;
    size_t reply_size;           /* of the largest answers of late */
    struct rk_msgpack_scan scan; /* of the message that is coming in */
    struct rpc_reading *reading; /* a large one, or NULL */
    bool is_greeted;
    bool is_logged_out; /* it closes after the last response */
    bool has_json;      /* its client knows "<name>_json" */
    struct rk_rpc_stream streams[RK_RPC_STREAMS];
};

struct rpc_call {
    struct rk_call call;
    struct rk_list link; /* in connection->calls, or rpc->spare */
    struct rpc_connection *connection;
    uint64_t id;
    bool is_notification;
    bool is_wait;
    struct rpc_right *right; /* that it may get, or NULL */
};

/* --- rpc_rights.c */
void rk_rpc_right_ask(struct rpc_call *call, const struct rk_request *request);
void rk_rpc_right_done(struct rpc_call *call, const struct rk_reply *reply); /* or NULL */
/* is_told: they go to others. */
void rk_rpc_rights_end(struct rpc_connection *connection, bool is_told);

/* --- rpc_hello.c */
void rk_rpc_greet(struct rpc_connection *connection, const struct rk_rpc_message *message);
/* A request that becomes no call. */
void rk_rpc_count_refused(struct rpc_connection *connection);

/* --- rpc.c */

/* Drops the calls, which enters the host, and closes the connection. */
void rk_rpc_log_out(struct rpc_connection *connection);
void rk_rpc_write_reply(struct rpc_connection *connection, bool has_id, uint64_t id,
                        const struct rk_reply *reply);

/* For a message that is no call's answer: behind a large one that is leaving. NULL without
 * memory. */
struct rk_buf *rk_rpc_begin_message(struct rpc_connection *connection, size_t *start);
/* It is whole, or nothing of it leaves. */
void rk_rpc_end_message(struct rpc_connection *connection, struct rk_buf *out,
                        size_t start);
/* message: NULL if it could not be read. */
__attribute__((format(printf, 6, 7))) void
rk_rpc_refuse(struct rpc_connection *connection, const struct rk_rpc_message *message,
              enum rk_op op, enum rk_status status, const char *field, const char *format,
              ...);

/* Takes a message apart, but for those that are no operation. */
void rk_rpc_read_request(struct rpc_request *out, const struct rk_rpc_message *message,
                         struct rk_arena *arena);
void rk_rpc_start(struct rpc_connection *connection, const struct rk_rpc_message *message,
                  struct rpc_request *asked);
/* False: the message was rejected. Call msgpack_unpacked_destroy in either case. */
bool rk_rpc_unpack_params(msgpack_unpacked *out, struct rpc_connection *connection,
                          const struct rk_rpc_message *message);
/* What came is no message: the connection ends. */
void rk_rpc_refuse_message(struct rpc_connection *connection);

/* --- rpc_read.c */

/* bytes: one whole message. False: there is no memory for that. */
bool rk_rpc_read_aside(struct rpc_connection *connection, struct rk_slice bytes);
void rk_rpc_reading_drop(struct rpc_connection *connection);

/* --- rpc_listen.c */

/* False: it is another message. */
bool rk_rpc_take_events(struct rpc_connection *connection,
                        const struct rk_rpc_message *message);
/* Closes the connections that listen for events, so that their clients use another node. */
void rk_rpc_close_listeners(struct rk_rpc *rpc);
#endif
