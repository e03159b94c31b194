/* link.h - msgpack-rpc connections to nodes: dialing, TLS, the handshake, framing and
 * liveness. This layer knows neither the cluster nor calls. I/O thread only. */
#ifndef RUKUN_TRANSPORT_LINK_H
#define RUKUN_TRANSPORT_LINK_H

#include "api/encoding/unpack.h"
#include "base/containers/list.h"
#include "net/channel.h"
#include "net/endpoint.h"
#include "transport/failure.h"
#include "transport/input.h"
#include "transport/lookup.h"
#include "transport/mismatch.h"
#include "transport/token.h"

enum {
    RK_LINKS_MAX = 256,
    RK_CONNECT_MS = 1000,
    RK_CONNECT_HASTY_MS = 250, /* while the name has further addresses */
    RK_HELLO_MS = 1000,        /* from the connection to the node's greeting */
    RK_RPC_HELLO = 0,          /* rpc ids below RK_RPC_FIRST belong to no call */
    RK_RPC_CLUSTER = 1,
    RK_RPC_PING = 2,
    RK_RPC_EVENTS = 3,
    RK_RPC_NEAR = 4, /* and all up to */
    RK_RPC_FIRST = 16,
};

/* One connection for each address, and others for large calls and for many waits. */
enum rk_link_state { RK_LINK_IDLE = 0, RK_LINK_CONNECTING, RK_LINK_HELLO, RK_LINK_READY };

/* What the node at the other end takes; more would end the connection. */
struct rk_link_bounds {
    uint64_t message_size;
    uint32_t message_depth;
};

struct rk_link {
    struct rukun_client *client;
    struct rk_link *large; /* another one to the same address; NULL: not needed yet */
    struct rk_link *waits; /* another one for calls that wait, which may have the next */
    bool is_second;        /* this is such a one */
    struct rk_link_bounds bounds;
    enum rk_link_state state;
    struct rk_lookup *lookup;   /* of its addresses, while it is under way */
    struct addrinfo *found;     /* owned; all addresses */
    struct addrinfo *next;      /* of them, to be tried when this one fails */
    struct bufferevent *stream; /* NULL while idle and during the lookup */
    uint64_t close_count;       /* changes whenever the stream is replaced */
    struct rk_input input;
    uint32_t socket_slot;        /* of rk_process_socket_add */
    struct rk_buf out;           /* leaves before the loop rests */
    struct rk_channel *channel;  /* NULL: plain text, or not connected */
    struct rk_msgpack_scan scan; /* of the answer that is coming in */
    bool is_skipping;            /* it is too large, and thrown away */
    char address[RK_ADDRESS_SIZE];
    char node[64]; /* from its hello; before that, the node that advertises the address */
    uint64_t token_version; /* of the token in its hello */
    uint64_t retry_ms;      /* no connect before */
    uint64_t down_ms;       /* since when it cannot be reached; 0: it can */
    bool lacks_quorum; /* by its last document, and another node may be at its address */
    uint32_t failures;
    uint32_t slow_handshakes; /* each doubles RK_HELLO_MS */
    struct rk_mismatch mismatch;
    uint64_t quiet_ms;    /* since when the node owes an answer and says nothing */
    uint64_t pinged_ms;   /* when it was asked whether it is there; 0: not since then */
    uint64_t reading_ms;  /* until when the node may still be reading a burst of waits */
    bool is_suspect;      /* a call was abandoned, and the node has been silent since */
    size_t pending_size;  /* bytes not yet sent or confirmed at the last look */
    bool has_timed_out;   /* an attempt to connect, at least once */
    bool has_greeted;     /* a hello has left on this connection */
    bool is_unauthorized; /* the last attempt ended with a rejected token */
    bool is_known;        /* named by the newest cluster document or by the options */
    bool is_endpoint;     /* named by the options */
    bool has_asked;       /* a cluster.info of ours is under way on it */
    bool has_events;      /* the node sends events */
    bool has_changes;     /* of those of caches and topics at least */
    uint64_t asked_ms;
    uint64_t failing_ms; /* since when it fails to serve; 0: it serves */
    bool has_rejected;   /* a request, so a document alone does not show that it serves */
    uint32_t leaves;     /* times in a row that it was closed for failing to serve */
    struct rk_list sent; /* calls without an answer */
    uint32_t sent_count;
    uint32_t wait_count; /* of them, those that wait for something to happen */
};

/* How links report to the layers above. */
struct rk_link_events {
    /* Returns NULL to accept the node, or the reason to reject it. */
    const char *(*greeted)(struct rk_link *link, struct rk_slice document);
    /* Returns false if the body cannot be decoded. */
    bool (*responded)(struct rk_link *link, uint64_t id, bool is_problem,
                      struct rk_slice body);
    void (*notified)(struct rk_link *link, const msgpack_object *event);
    /* The response to this request is too large, and is being skipped. */
    void (*oversized)(struct rk_link *link, uint64_t id);
    /* The node has lowered link->bounds, and did not read the larger requests. */
    void (*limited)(struct rk_link *link);
    /* The node has rejected the token, and there is no other one. */
    void (*unauthorized)(struct rk_link *link, const char *why);
    /* A response is overdue. */
    void (*silent)(struct rk_link *link);
    /* An attempt has ended in a TLS mismatch. */
    void (*mismatched)(struct rukun_client *client);
    /* The port may speak HTTP. */
    void (*not_rpc)(struct rk_link *link);
    void (*closed)(struct rk_link *link, bool was_ready, const char *why);
};

struct rk_transport {
    const struct rk_link_events *events;
    struct rk_trust *trust; /* NULL: plaintext */
    struct rk_link *links[RK_LINKS_MAX];
    uint32_t link_count;
    uint64_t message_count; /* received on all links */
    struct rk_list found;   /* (lock) lookups that are done */
    struct rk_token token;
    struct rk_failure failure;
};

static inline bool rk_link_is_open(const struct rk_link *link)
{
    return !link->is_second && link->state == RK_LINK_READY;
}

/* link.c */
/* Finds or creates the link. NULL: no memory, or too many links. */
struct rk_link *rk_link_of(struct rukun_client *client, const char *address);
/* Another one to the same node, in link->large or link->waits; NULL: no memory, or too many
 * links. */
struct rk_link *rk_link_second(const struct rk_link *link, struct rk_link **place);
void rk_link_connect(struct rk_link *link, uint64_t now);
void rk_link_close(struct rk_link *link, const char *why);
/* Handles the input of a link whose socket is readable. */
void rk_link_read(struct rk_link *link);
void rk_link_free(struct rk_link *link);

/* output.c */
/* Bytes to the node, of whole messages; they leave with the next flush. False: no memory.
 */
bool rk_link_write(struct rk_link *link, const void *data, size_t size);
void rk_link_flush(struct rk_link *link);
/* watch.c */
void rk_watch_heard(struct rk_link *link, uint64_t now);
void rk_watch_tick(struct rukun_client *client, uint64_t now);
uint64_t rk_watch_next(const struct rukun_client *client);
#endif
