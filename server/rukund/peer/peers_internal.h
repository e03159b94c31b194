/* peers_internal.h - shared by the sending and the receiving half of peers.h. */
#ifndef RK_RUKUND_PEERS_INTERNAL_H
#define RK_RUKUND_PEERS_INTERNAL_H

#include "dns/lookup.h"
#include "host/hello.h"
#include "rukund/peer/peers.h"
#include "rukund/runtime/services.h"

#include <event2/event.h>
#include <event2/util.h>

enum {
    PEER_FRAME_HEAD = 8, /* u32 size, u32 crc32c */
    PEER_MAGIC = 0x4c504b52,
    PEER_VERSION = 1,
};

enum out_state { OUT_WAITING, OUT_RESOLVING, OUT_CONNECTING, OUT_GREETING, OUT_UP };
enum in_state {
    IN_GREETING,
    IN_PENDING, /* its hello waits for the host's verdict */
    IN_ACCEPTED,
    IN_REJECTED, /* it closes once the response has left */
};

/* The first byte of the response to a hello. */
enum peer_code {
    PEER_ACCEPTED,
    PEER_REJECTED,
    PEER_PENDING, /* another response follows; only for hellos with a process ID */
    PEER_DUPLICATE,
};

/* The slices point into the decoded frame. */
struct peer_response {
    uint8_t code; /* an unknown one is a rejection */
    uint64_t process;
    struct rk_slice text, evidence;
};

/* The address from which a peer last connected to this node. See source.c. */
struct peer_source {
    char host[RK_ADDRESS_MAX]; /* numeric; empty: unknown */
    enum { SOURCE_UNUSED, SOURCE_AFTER_FAILURE, SOURCE_NEXT } use;
    bool is_dialed; /* by the current attempt or connection */
};

/* A connection that this node makes; sends only. */
struct peer_out {
    struct rk_stream stream;
    struct rk_peers *peers;
    struct rk_list link_out;         /* in peers->outs */
    struct rk_config_peer node;      /* as the host knows it now */
    char configured[RK_ADDRESS_MAX]; /* of --peers; "": not there */
    enum rk_host_link link;
    enum out_state state;
    struct event *timer;   /* next attempt, or the attempt's time limit */
    struct event *connect; /* writable: connected or failed */
    struct rk_dns_lookup *resolving;
    int fd; /* while connecting */
    uint32_t backoff_ms;
    uint32_t attempts; /* since the last success */
    char reason[160];
    char logged[160]; /* the last reason that was logged */
    bool is_plain;    /* this attempt: TLS has just failed, and is only preferred */
    char tls_reason[160];
    struct peer_source source;
    struct rk_host_hello hello; /* from the first response on */
};

/* A connection that a peer made; receives only. */
struct peer_in {
    struct rk_stream stream;
    struct rk_peers *peers;
    struct rk_list link_in;      /* in peers->incoming */
    struct rk_identity identity; /* from the gate */
    enum in_state state;
    struct rk_host_hello hello;
    bool has_other_cluster_name; /* see struct rk_host_dialer */
    enum rk_host_link link;
    char name[RK_NODE_NAME_MAX + 1];
};

struct rk_peers {
    const struct rk_services *services;
    struct rk_listeners *listeners;
    struct rk_list outs;
    uint64_t members_seen; /* rk_host_members_version */
    struct rk_list incoming;
    uint32_t incoming_count;
};

/* Appends one frame: head and payload. */
void rk_peer_frame(struct rk_buf *out, struct rk_slice payload);
/* Takes the first frame of in, which has *used bytes. RK_EBUSY: not all of it is there;
 * RK_ESIZE: above max; RK_ECORRUPT: the checksum is wrong. */
RK_MUST_CHECK enum rk_status rk_peer_unframe(struct rk_slice *payload, size_t *used,
                                             struct rk_slice in, size_t max);
const char *rk_peer_link_name(enum rk_host_link link);

void rk_peer_accept(struct rk_listener *listener, int fd);
void rk_peer_in_close(struct peer_in *in);
/* A peer has connected and was accepted, so it is up. Links to it that wait for their next
 * attempt make it now. */
void rk_peers_wake(const struct peer_in *in);
/* Responds to the pending hellos that now have a verdict. */
void rk_peers_settle(struct rk_peers *peers);
/* Ends the attempt or connection, for a reason that does not show the peer to be down. */
void rk_peer_out_end(struct peer_out *out, const char *reason);

/* handshake.c */
void rk_peer_hello_send(struct peer_out *out);
/* `tail` is what follows the engine in a hello. 0: it has no process ID. */
uint64_t rk_peer_hello_process(struct rk_slice tail);
void rk_peer_response_send(struct peer_in *in, enum peer_code code, const char *text);
/* False: it is malformed. */
bool rk_peer_response_decode(struct peer_response *out, struct rk_slice payload);
/* Asks the host. If it accepts, closes the connections with other processes of the name. */
enum rk_hello_verdict rk_peer_judge(struct rk_peers *peers, struct rk_host_hello *hello);

/* source.c */
/* Records the source of the socket. Returns whether the peer has moved. */
bool rk_peer_source_note(struct peer_source *source, int fd);
/* The host that a new attempt dials in place of a host name, or NULL. */
const char *rk_peer_source_take(struct peer_source *source);
/* An attempt or a connection has ended. */
void rk_peer_source_ended(struct peer_source *source);
void rk_peer_source_connected(struct peer_source *source);

/* claims.c */
/* A well-formed hello for the node `to` was rejected. `cluster` is its last field. */
void rk_peer_claim_dial(const struct peer_in *in, struct rk_slice to,
                        struct rk_slice cluster);
void rk_peer_claim_frame(const struct peer_in *in, struct rk_slice frame);
#endif
