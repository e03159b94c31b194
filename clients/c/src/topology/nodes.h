/* nodes.h - keeps connections to the nodes, and selects the one for a request.
 * I/O thread only. */
#ifndef RUKUN_TOPOLOGY_NODES_H
#define RUKUN_TOPOLOGY_NODES_H

#include "topology/health.h"
#include "topology/topology.h"

/* The connection for a request to this group, or to any node for UINT32_MAX. NULL: there is
 * none yet. *may_forward: the node may not be the leader. */
struct rk_link *rk_nodes_select(struct rukun_client *client, uint32_t group, uint64_t now,
                                bool *may_forward);
/* The open connection to the group's leader, if that serves. Otherwise NULL, and the client
 * starts to connect. */
struct rk_link *rk_nodes_serving_leader(struct rukun_client *client, uint32_t group,
                                        uint64_t now);
/* The open connection to this node, or else to its advertised address, or NULL. */
struct rk_link *rk_nodes_find(struct rukun_client *client, const struct rk_node *node);
/* Whether the cluster rejects the token. A node that does so does not name its cluster, so
 * one of several proves nothing. */
bool rk_nodes_reject_token(const struct rukun_client *client);
/* Asks for the cluster document soon, because the known one seems to be wrong. */
void rk_nodes_doubt(struct rukun_client *client);
/* Asks this node for the cluster document. */
void rk_nodes_ask(struct rk_link *link);
void rk_nodes_responded(struct rk_link *link, bool is_problem, struct rk_slice body);
void rk_nodes_closed(struct rk_link *link, bool was_ready);
void rk_nodes_tick(struct rukun_client *client, uint64_t now);
uint64_t rk_nodes_next(const struct rukun_client *client, uint64_t now);
#endif
