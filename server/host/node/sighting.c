/* Handles frames of another cluster that counts a node of this name among its members.
 *
 * --peers may name only some members of a cluster that has grown. If those nodes lose their
 * data, the connections of the other members are the only sign that the cluster exists. */
#include "host/node/node_internal.h"

#include <inttypes.h>

enum { WARN_AGAIN_MS = 60000, SIGHTING_FRESH_MS = 10000 };

void rk_node_cluster_sighted(struct rk_node *node, const char *from,
                             const struct rk_cluster_id *cluster)
{
    struct rk_loop *loop = node->loop;
    if (!loop->is_running) {
        /* A node of --peers also rejects the probes, which explains the wait. */
        struct rk_member *listed = rk_node_member_by_name(node, rk_slice_of_string(from));
        if (listed != NULL) listed->is_sighted = true;
        node->sighting_until_ms = rk_loop_now(loop) + SIGHTING_FRESH_MS;
        if (!node->has_sighted_cluster && listed == NULL)
            rk_loop_log(loop, RK_LOG_WARN,
                        "not bootstrapping a new cluster: %s is a member of the running "
                        "cluster of node %s",
                        loop->name, from);
        node->has_sighted_cluster = true;
        return;
    }
    if (cluster->high == node->cluster.high && cluster->low == node->cluster.low) return;
    if (rk_loop_now(loop) < node->sighting_warn_ms) return;
    node->sighting_warn_ms = rk_loop_now(loop) + WARN_AGAIN_MS;
    rk_loop_log(
        loop, RK_LOG_ERROR,
        "two clusters are running: node %s of cluster %016" PRIx64 "%016" PRIx64
        " counts %s as a member. Stop the nodes of the cluster that you do not want",
        from, cluster->high, cluster->low, loop->name);
}

/* The first node of --peers bootstraps once all others probe it. The running cluster may be
 * unable to reach that node, so a node that it does reach withholds its probes. */
bool rk_node_may_probe(const struct rk_node *node, const struct rk_member *member)
{
    return member->is_sighted || rk_loop_now(node->loop) >= node->sighting_until_ms;
}
