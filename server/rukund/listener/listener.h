/* listener.h - the interface between a wire protocol and the node's ports.
 *
 * A protocol parses requests and writes responses. This module does the rest: accepting,
 * TLS, connection limits, backpressure, authentication state and shutdown. To add a
 * protocol, define a struct rk_protocol and add a row to protocols.c. Loop thread only. */
#ifndef RK_RUKUND_LISTENER_H
#define RK_RUKUND_LISTENER_H

#include "rukund/runtime/services.h"
#include "rukund/sys/address.h"

struct evconnlistener;
struct rk_connection;
struct rk_listener;
struct rk_source;

enum {
    RK_OUTPUT_PAUSE = 4 << 20, /* reading stops while more output than this is unsent */
    RK_OUTPUT_MAX = 256 << 20, /* above this the connection is reset */
    RK_LINGER_MS = 1000,       /* for a client to read an error and close */
};

/* Whether a protocol wants more input from a connection. */
enum rk_flow {
    RK_FLOW_READ,
    RK_FLOW_KEEP,  /* between its low and high watermarks: no change */
    RK_FLOW_PAUSE, /* stop reading, but notice if the client disconnects */
};

/* Hooks marked "optional" may be NULL. A connection is never freed during a hook. */
struct rk_protocol {
    const char *name;          /* in the log, and the protocol label of metrics */
    size_t state_size;         /* of listener->state */
    size_t connection_size;    /* of a struct that starts with a struct rk_connection */
    unsigned first_request_ms; /* time limit for it, if authentication is enabled */
    unsigned user_timeout_ms;  /* TCP_USER_TIMEOUT */
    /* Out of descriptors, leave new clients in the backlog instead of closing them. */
    bool defers_accept;
    /* The error for a plaintext client on a port that requires TLS. */
    enum rk_status plaintext_status;
    const char *tls_scheme;

    /* Initializes listener->state, which is zeroed. `close` follows even after an error. */
    enum rk_status (*open)(struct rk_listener *listener);
    /* Optional. Releases what the state owns. All connections are already closed. */
    void (*close)(struct rk_listener *listener);
    /* Optional. Once per iteration: before the host is flushed, and after it. */
    void (*prepare)(struct rk_listener *listener);
    void (*run)(struct rk_listener *listener);
    /* Optional. True if `run` has work left, so that the loop must not sleep. */
    bool (*has_more)(const struct rk_listener *listener);
    /* Appends a complete error message for a client that is rejected before its first
     * request is read. The connection closes afterwards. */
    enum rk_status (*reject)(struct rk_listener *listener, struct rk_buf *out,
                             const struct rk_reply *problem);

    /* Optional. Initializes the protocol's part of a new connection, which is zeroed. */
    void (*accepted)(struct rk_connection *connection);
    /* Handles at most one request and returns the number of bytes consumed. After 0, the
     * same bytes are offered again when more arrive or a paused connection resumes. */
    size_t (*read)(struct rk_connection *connection, struct rk_slice in);
    /* Optional. Asked by rk_connection_update. */
    enum rk_flow (*flow)(struct rk_connection *connection);
    /* Optional. All output was sent. Returns true if a response is still to be written,
     * which a closing connection waits for. */
    bool (*drained)(struct rk_connection *connection);
    /* Optional. The client stopped sending. Return true to keep the connection until the
     * next rk_connection_update, after which the end of input is reported again. */
    bool (*input_ended)(struct rk_connection *connection);
    /* Optional. The time of rk_connection_set_timeout is up. Return true to keep the
     * connection. */
    bool (*timed_out)(struct rk_connection *connection);
    /* Optional. The wait of rk_connection_login is over. Buffered input is offered to
     * `read` again in any case. */
    void (*login_ready)(struct rk_connection *connection);
    /* Optional. Drops the connection's calls and releases the protocol's part of it.
     * is_lost: the client or the network closed the connection, not this node. */
    void (*closed)(struct rk_connection *connection, bool is_lost);

    /* Set only by the protocol between nodes, which manages its own sockets and has no
     * connection hooks. Client limits do not apply, and it accepts during shutdown. */
    void (*adopt)(struct rk_listener *listener, int fd);
};

/* One row of the protocol table. The strings must outlive the listener. */
struct rk_listener_options {
    const struct rk_protocol *protocol;
    const char *address;   /* "host:port"; "" disables the listener */
    const char *advertise; /* the address for others; "" derives it from `address` */
    const char *advertise_setting; /* named in the log if it cannot be derived */
    uint64_t connections_max;      /* 0: limited only by descriptors */
};

/* The node's TLS configuration. Its files are reloaded when they change. */
struct rk_secure {
    struct rk_tls *tls;            /* NULL: plaintext only */
    struct rk_gate clients, peers; /* they admit nobody before rk_secure_open */
    struct event *timer;
    bool has_peers;                /* the certificate must then be valid for a node */
    char logged[RK_TLS_ERROR_MAX]; /* the last problem with the files */
    bool is_reviewing; /* open connections are being checked against reloaded files */
    int64_t warn_at;   /* Unix time of the next expiry warning */
    uint64_t quiet_until_us[2]; /* log rate limits: failed handshakes, plaintext clients */
};

/* All listeners of a node, and what they share. */
struct rk_listeners {
    const struct rk_services *services;
    struct rk_list all; /* struct rk_listener, in table order */
    struct rk_secure secure;
    struct rk_map sources;   /* struct rk_source: addresses with unauthenticated clients */
    uint32_t rejected_count; /* connections that are being sent a rejection */
    uint64_t quiet_until_us; /* log rate limit for those */
    uint32_t client_count;   /* connections of all client protocols */
    uint32_t unread_count;   /* those without input so far, or in their TLS handshake */
    uint64_t memory_quiet_until_us;      /* log rate limit for lack of memory */
    uint64_t descriptors_quiet_until_us; /* and for lack of descriptors */
    int descriptor_max; /* for clients; higher ones are reserved for files and peers */
    bool is_throttled;  /* this iteration has no time left to accept */
};

/* One port. */
struct rk_listener {
    const struct rk_protocol *protocol;
    void *state; /* the protocol's; NULL until it is opened */
    const struct rk_services *services;
    struct rk_listeners *listeners;
    struct rk_list link;        /* in listeners->all */
    struct rk_list connections; /* struct rk_connection */
    struct rk_list silent;      /* those without a first request, oldest first */
    uint64_t connections_max;
    int fd; /* until `socket` owns it */
    struct evconnlistener *socket;
    bool is_deferring; /* out of descriptors or memory: see rk_protocol.defers_accept */
    struct rk_address bound; /* with the actual port */
    char advertised[RK_ADDRESS_MAX];
    struct rk_protocol_metrics metrics; /* pass to rk_calls_start */
};

/* One client. To respond, append to stream.out and call rk_stream_touch. */
struct rk_connection {
    struct rk_stream stream;
    const struct rk_protocol *protocol;
    struct rk_listener *listener;
    struct rk_identity identity; /* from the gate */
    struct rk_list link;         /* in listener->connections */
    struct rk_list behind;       /* for rk_call.behind; released when the output drains */
    struct rk_list silent;       /* in listener->silent, until rk_connection_heard */
    uint64_t deadline_us;        /* for the first request */
    uint64_t bulk_until_us;      /* until then, its requests do not count as light */
    uint32_t busy_count;      /* requests in flight that do not wait; set by the protocol */
    bool has_bulk_requests;   /* some of those may be bulk requests */
    struct rk_source *source; /* the address it counts against while unauthenticated */
    struct rk_login login;    /* the protocol may hold one here; closing logs it out */
    struct rk_doubt doubt;    /* while rk_connection_login waits */
    struct rk_caller *client; /* by the name it gives, or NULL; released on closing */
    struct event *timer;
    char address[RK_IP_TEXT_MAX]; /* of the client, for rk_call.address */
    bool is_login_final;          /* the next login does not wait again */
    bool is_closing;              /* input is discarded */
    bool is_reading;              /* inside the `read` hook */
    bool is_input_ended;
    bool has_input; /* see rk_listeners.unread_count */
};

/* For the top level. */

/* Also raises the descriptor limit. NULL if out of memory. */
struct rk_listeners *rk_listeners_new(const struct rk_services *services);
/* Binds the row's address. With a wildcard address, it advertises the host of the first
 * row. Returns false after logging the reason. */
bool rk_listeners_bind(struct rk_listeners *listeners,
                       const struct rk_listener_options *options);
/* NULL if the protocol is disabled. */
struct rk_listener *rk_listeners_find(struct rk_listeners *listeners,
                                      const struct rk_protocol *protocol);
/* Sets up the gates, and loads the TLS files if there are any. Returns false after logging
 * the reason. */
bool rk_secure_open(struct rk_listeners *listeners);
/* Reads the TLS files again now, even if they look unchanged. */
void rk_secure_reload(struct rk_listeners *listeners);
/* Opens the protocols and starts accepting. The host and access control must be open. */
RK_MUST_CHECK enum rk_status rk_listeners_open(struct rk_listeners *listeners);
/* The per-iteration hooks of all protocols. rk_listeners_run also closes connections whose
 * first request is overdue. */
void rk_listeners_prepare(struct rk_listeners *listeners);
void rk_listeners_run(struct rk_listeners *listeners);
bool rk_listeners_have_more(const struct rk_listeners *listeners);
/* Accepts again on listeners that paused for lack of time or descriptors. */
void rk_listeners_resume(struct rk_listeners *listeners);
/* Starts a graceful shutdown: closes the client ports. Open connections keep working. */
void rk_listeners_stop(struct rk_listeners *listeners);
/* Closes all connections without responses, then the protocols. NULL is allowed. */
void rk_listeners_free(struct rk_listeners *listeners);

/* For protocols. */

/* Applies backpressure: pauses or resumes reading. It runs after each `read` and when the
 * output drains. Call it whenever else the result of `flow` may have changed. */
void rk_connection_update(struct rk_connection *connection);
/* Call this before counting a request in busy_count. Returns whether it is bulk traffic.
 * The requests after it are too while any are in flight, so that they do not overtake it.
 */
bool rk_connection_note_request(struct rk_connection *connection, size_t size);
/* Authenticates by token, or by client certificate if the token is empty. On RK_OK, *out
 * may still be an anonymous login. RK_EBUSY: this node may not know the token yet, so
 * reading pauses; call again after `login_ready`. Otherwise *problem has the response. */
RK_MUST_CHECK enum rk_status rk_connection_login(struct rk_connection *connection,
                                                 struct rk_login *out,
                                                 struct rk_slice token,
                                                 struct rk_reply *problem);
/* The second half of rk_connection_login, for a protocol that checks other credentials with
 * auth/access.h. Pass is_login_final to that check, and its result as `status`. */
RK_MUST_CHECK enum rk_status rk_connection_login_ended(struct rk_connection *connection,
                                                       struct rk_login *login,
                                                       enum rk_status status,
                                                       struct rk_reply *problem);
/* A complete request arrived: the time limit for the first request no longer applies. */
void rk_connection_heard(struct rk_connection *connection);
/* The client authenticated: no limit for unauthenticated connections applies any more. */
void rk_connection_trust(struct rk_connection *connection);
/* Closes the connection after timeout_ms, unless this is called again before. */
void rk_connection_set_timeout(struct rk_connection *connection, unsigned timeout_ms);
/* Closes gracefully, and is safe in any callback. The output is sent, and input is
 * discarded until the client closes, because closing with unread input would reset the
 * connection and lose the response. After timeout_ms the connection is reset. */
void rk_connection_finish(struct rk_connection *connection, unsigned timeout_ms);
/* For a protocol with `adopt`: counts and logs the error if it is a TLS failure. */
void rk_secure_refused(struct rk_listeners *listeners, const char *protocol,
                       const struct rk_stream *stream, int error_number);
#endif
