/* switching.c - decides which cluster a client joins, and whether another is its successor.
 */
#include "topology/discovery.h"
#include "net/cluster_id.h"

#include <string.h>

enum {
    SILENCE_MS = 2000, /* long enough to dial every known address several times */
    JOIN_MS = 500,     /* that a new client waits for a silent endpoint */
    MINORITY_JOIN_MS =
        5000, /* the same for a cluster without a majority of the endpoints */
};

static bool is_member_responding(const struct rukun_client *client)
{
    const struct rk_transport *transport = client->transport;
    for (uint32_t i = 0; i < transport->link_count; i++)
        if (transport->links[i]->state == RK_LINK_READY) return true;
    return rk_now_ms() < client->discovery->member_ms + SILENCE_MS;
}

static bool was_left(const struct rk_discovery *discovery, const char *cluster)
{
    for (uint32_t i = 0; i < RK_CLUSTERS_LEFT_MAX; i++)
        if (strcmp(discovery->left[i], cluster) == 0) return true;
    return false;
}

static bool advertises(const struct rk_topology *topology, const char *address)
{
    for (uint32_t i = 0; i < topology->node_count; i++)
        if (strcmp(topology->nodes[i].rpc, address) == 0) return true;
    return false;
}

/* Counting the nodes rules out an empty node behind an address that all nodes share. */
static bool has_replaced_all(const struct rukun_client *client,
                             const struct rk_topology *other)
{
    const struct rk_topology *own = client->topology;
    const struct rk_discovery *discovery = client->discovery;
    bool has_addresses = true, has_endpoints = true;
    for (uint32_t i = 0; i < own->node_count; i++)
        has_addresses &= advertises(other, own->nodes[i].rpc);
    for (uint32_t i = 0; i < discovery->endpoint_count; i++)
        has_endpoints &= strcmp(discovery->endpoints[i].cluster, other->cluster) == 0;
    return other->node_count >= own->node_count && (has_addresses || has_endpoints);
}

/* A stale endpoint may stay silent, so half of the deadline is left for connecting. */
static uint64_t join_wait_ms(const struct rukun_client *client,
                             const struct rk_topology *first)
{
    const struct rk_discovery *discovery = client->discovery;
    uint32_t covered = 0;
    for (uint32_t i = 0; i < discovery->endpoint_count; i++)
        covered += strcmp(discovery->endpoints[i].cluster, first->cluster) == 0;
    if (covered < first->node_count) covered = first->node_count;
    uint64_t half_ms = client->default_deadline_ms / 2;
    if (2 * covered > discovery->endpoint_count || half_ms < JOIN_MS) return JOIN_MS;
    return half_ms < MINORITY_JOIN_MS ? half_ms : MINORITY_JOIN_MS;
}

/* A cluster with fewer nodes than the client has endpoints may be an empty node at one of
 * them. The other endpoints get the chance to show a larger one. */
const char *rk_join_objection(struct rukun_client *client, const struct rk_topology *first)
{
    struct rk_discovery *discovery = client->discovery;
    if (discovery->pin[0] != '\0' || first->node_count >= discovery->endpoint_count)
        return NULL;
    if (discovery->joining_ms == 0) discovery->joining_ms = rk_now_ms();
    bool may_wait = rk_now_ms() < discovery->joining_ms + join_wait_ms(client, first);
    for (uint32_t i = 0; i < discovery->endpoint_count; i++) {
        const struct rk_known_endpoint *other = &discovery->endpoints[i];
        bool is_pending =
            other->node_count == 0 && (!other->has_failed || other->has_timed_out);
        if (other->node_count > first->node_count || (is_pending && may_wait))
            return "the node's cluster has fewer nodes than there are endpoints";
    }
    return NULL;
}

bool rk_join_is_provisional(const struct rukun_client *client)
{
    const struct rk_topology *own = client->topology;
    return own->switches == 0 && own->node_count == 1 &&
           client->discovery->endpoint_count > 1 && client->discovery->pin[0] == '\0';
}

const char *rk_switch_objection(struct rukun_client *client,
                                const struct rk_topology *other)
{
    const struct rk_topology *own = client->topology;
    if (rk_join_is_provisional(client) && other->node_count > 1) return NULL;
    bool is_related = rk_cluster_is_related(own->cluster, other->cluster);
    bool is_successor =
        is_related ? other->restored_at != 0 && other->restored_at >= own->restored_at
                   : has_replaced_all(client, other);
    if (!is_successor || was_left(client->discovery, other->cluster))
        return "the node does not belong to this client's cluster; to use its cluster, "
               "open a new client";
    return is_member_responding(client)
               ? "the node does not belong to this client's cluster"
               : NULL;
}
