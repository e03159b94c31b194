#include "host/node/misplaced.h"

#include "host/node/node_internal.h"

#include <stdio.h>

/* A member dials or sends its status at least every 1.5 s. One attempt opens three
 * connections at once, so only claims that are apart show that it keeps dialing. */
enum { APART_MS = 400, CLAIMS_MIN = 3, LASTING_MS = 2000, EXPIRY_MS = 5000 };

/* After the bootstrap, nodes without a number are no members. */
static bool is_alone(const struct rk_node *node)
{
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        if (member != node->self && (member->number != 0 || !node->loop->is_running))
            return false;
    }
    return !node->is_removed;
}

static bool is_foreign(const struct rk_node *node, const struct rk_cluster_id *cluster)
{
    return cluster->high != 0 &&
           (cluster->high != node->cluster.high || cluster->low != node->cluster.low);
}

void rk_node_claims_check(struct rk_node *node)
{
    struct rk_claims *claims = &node->claims;
    const struct rk_loop *loop = node->loop;
    if (claims->count == 0) return;
    if (rk_loop_now(loop) - claims->last_ms >= EXPIRY_MS || !is_alone(node)) {
        if (rk_node_misplaced(node) != NULL)
            rk_loop_log(
                loop, RK_LOG_WARN,
                "the other cluster no longer dials this node, which serves requests again");
        *claims = (struct rk_claims){0};
        return;
    }
    /* A node that has never served loses nothing by waiting for the series to end. */
    bool is_certain =
        claims->began_before_bootstrap ||
        (claims->count >= CLAIMS_MIN && claims->last_ms - claims->first_ms >= LASTING_MS);
    if (!is_certain || !loop->is_running || claims->verdict[0] != '\0') return;
    (void)snprintf(claims->verdict, sizeof(claims->verdict),
                   "is a cluster of one, but node %s of another cluster dials its address "
                   "as member %s",
                   claims->from, claims->to);
    if (claims->is_only_reported) {
        rk_loop_log(loop, RK_LOG_WARN,
                    "this node keeps serving, although it %s; stop that node, or remove "
                    "member %s from its cluster",
                    claims->verdict, claims->to);
        return;
    }
    rk_loop_log(
        loop, RK_LOG_ERROR,
        "this node rejects all requests: it %s; to join that cluster, start it with "
        "--name %s, --peers and an empty data directory, and run: rukun cluster "
        "replace %s; to keep it apart, set --peers to this node alone, or change its "
        "addresses",
        claims->verdict, claims->to, claims->to);
}

void rk_node_claimed(struct rk_node *node, struct rk_host_dialer from, const char *to,
                     const struct rk_cluster_id *cluster)
{
    struct rk_claims *claims = &node->claims;
    const struct rk_loop *loop = node->loop;
    if (loop->is_dead || !loop->has_time || !is_alone(node)) return;
    if (cluster != NULL && !is_foreign(node, cluster)) return;
    uint64_t now = rk_loop_now(loop);
    if (claims->count == 0) {
        claims->first_ms = now;
        claims->began_before_bootstrap = !loop->is_running;
    }
    if (claims->verdict[0] == '\0')
        claims->is_only_reported = node->beginning.digest != 0 || node->has_peers_setting ||
                                   from.has_other_cluster_name;
    if (claims->count == 0 || now - claims->counted_ms >= APART_MS) {
        claims->counted_ms = now;
        if (claims->count < CLAIMS_MIN) claims->count++;
    }
    claims->last_ms = now;
    (void)snprintf(claims->from, sizeof(claims->from), "%s", from.name);
    (void)snprintf(claims->to, sizeof(claims->to), "%s", to);
    rk_node_claims_check(node);
}

const char *rk_node_misplaced(const struct rk_node *node)
{
    const struct rk_claims *claims = &node->claims;
    return claims->verdict[0] != '\0' && !claims->is_only_reported ? claims->verdict : NULL;
}

const char *rk_node_dialed(const struct rk_node *node)
{
    const struct rk_claims *claims = &node->claims;
    return claims->verdict[0] != '\0' && claims->is_only_reported ? claims->verdict : NULL;
}

void rk_node_claim_encode(const struct rk_node *node, const char *to, struct rk_buf *out)
{
    const struct rk_member *member = rk_node_member_by_name(node, rk_slice_of_string(to));
    bool is_member = node->loop->is_running && !node->is_removed && member != NULL &&
                     member->number != 0;
    rk_buf_u64(out, is_member ? node->cluster.high : 0);
    rk_buf_u64(out, is_member ? node->cluster.low : 0);
}

void rk_node_claim_frame(struct rk_node *node, struct rk_host_dialer from,
                         struct rk_slice frame)
{
    struct rk_cluster_id cluster;
    if (is_alone(node) && rk_node_frame_is_for_member(&cluster, frame))
        rk_node_claimed(node, from, node->loop->name, &cluster);
}
