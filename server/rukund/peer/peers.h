/* peers.h - the TCP links to the other nodes.
 *
 * For each peer and link (control, bulk, snapshot) this node connects out and only sends
 * there; what it receives comes on connections that the peer made. A lost connection is
 * made again with growing, jittered pauses, the first time at once: its refusal is what an
 * early election needs to know. The format is in docs/internals/peer-protocol.md. Loop
 * thread only. */
#ifndef RK_RUKUND_PEERS_H
#define RK_RUKUND_PEERS_H

#include "host/host.h"
#include "rukund/listener/listener.h"

struct rk_config;
struct rk_peers;

enum {
    RK_PEERS_INCOMING_MAX = 64, /* connections that peers made */
    RK_PEERS_HELLO_MAX = 4096,
};

/* The state of its listener is a struct rk_peers. */
extern const struct rk_protocol rk_peer_protocol;

/* How long the members of a running cluster may take to connect to a node that started. */
uint32_t rk_peers_bootstrap_wait_ms(const struct rk_config *config);

/* Why the last attempt to connect to that node failed; "" while the link is up. */
const char *rk_peers_error(struct rk_peers *peers, const char *name);

/* Queues one frame for the end of the turn, as rk_host_io.send wants it; counted as lost
 * when the link is down or has too much waiting. */
void rk_peers_send(struct rk_peers *peers, const char *name, enum rk_host_link link,
                   struct rk_buf *frame);
#endif
