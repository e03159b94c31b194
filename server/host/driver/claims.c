#include "host/claims.h"

#include "host/driver/host_internal.h"
#include "host/node/duplicate.h"
#include "host/node/misplaced.h"

void rk_host_claim_dial(struct rk_host *host, struct rk_host_dialer from, const char *to,
                        struct rk_slice cluster)
{
    struct rk_cluster_id id;
    struct rk_reader in;
    rk_reader_init(&in, cluster);
    id.high = rk_read_u64(&in);
    id.low = rk_read_u64(&in);
    if (cluster.size == 0 || !in.is_failed)
        rk_node_claimed(host->node, from, to, cluster.size == 0 ? NULL : &id);
}

void rk_host_claim_frame(struct rk_host *host, struct rk_host_dialer from,
                         struct rk_slice frame)
{
    rk_node_claim_frame(host->node, from, frame);
}

void rk_host_claim_encode(const struct rk_host *host, const char *to, struct rk_buf *out)
{
    rk_node_claim_encode(host->node, to, out);
}

const char *rk_host_out_of_service(const struct rk_host *host)
{
    const char *duplicate = rk_duplicate_reason(host->node);
    if (rk_node_is_removed(host->node))
        return "was removed from the cluster; use another node";
    return duplicate != NULL ? duplicate : rk_node_misplaced(host->node);
}
