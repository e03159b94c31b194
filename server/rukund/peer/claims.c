/* claims.c - tells the host when another cluster treats this node as its member.
 *
 * A claim can take a cluster of one out of service (host/claims.h). A node with TLS
 * therefore ignores the claims of plaintext peers, even while it accepts their connections.
 */
#include "host/claims.h"
#include "rukund/peer/peers_internal.h"

static bool is_trusted(const struct peer_in *in)
{
    if (in->identity.kind == RK_IDENTITY_PLAINTEXT)
        return in->peers->listeners->secure.peers.tls == NULL;
    return rk_identity_may_be_node(in->identity, in->name);
}

static struct rk_host_dialer dialer_of(const struct peer_in *in)
{
    return (struct rk_host_dialer){in->name, in->has_other_cluster_name};
}

void rk_peer_claim_dial(const struct peer_in *in, struct rk_slice to,
                        struct rk_slice cluster)
{
    const struct rk_services *services = in->peers->services;
    char name[RK_NODE_NAME_MAX + 1] = "";
    if (to.size == 0 || to.size > RK_NODE_NAME_MAX) return;
    memcpy(name, to.data, to.size);
    if (!rk_node_name_is_valid(name) || !rk_node_name_is_valid(in->name) || !is_trusted(in))
        return;
    rk_reactor_touch(services->reactor);
    rk_host_claim_dial(services->host, dialer_of(in), name, cluster);
}

void rk_peer_claim_frame(const struct peer_in *in, struct rk_slice frame)
{
    /* The hello has already matched a certificate against the name. */
    if (in->identity.kind == RK_IDENTITY_CERTIFIED || is_trusted(in))
        rk_host_claim_frame(in->peers->services->host, dialer_of(in), frame);
}
