/* documents.h - what the node tells about itself, as JSON texts. */
#ifndef RK_RUKUND_DOCUMENTS_H
#define RK_RUKUND_DOCUMENTS_H

#include "diagnosis/scan.h"
#include "rukund/runtime/refusals.h"
#include "base/bytes.h"

struct rk_services;
struct rk_who;

struct rk_documents {
    /* For /health, set by the owner. */
    const struct rk_tls *tls;                                   /* or NULL */
    const char *(*peer_error)(void *context, const char *node); /* "": the link is up */
    void *context;

    struct rk_buf slots_text; /* owned: the rendered slot map of slots_version */
    uint64_t slots_version;
    struct rk_findings *findings; /* owned; see findings.h */
    struct rk_group_heads heads;
    struct rk_refusals refusals;
};

/* Nodes, groups with their leaders, and the slot map: GET /cluster, cluster.info and, with
 * `node` and `protocol`, the answer to an RPC hello. */
void rk_document_cluster(struct rk_buf *out, const struct rk_services *services,
                         bool is_hello);
/* The same without the slot map. */
void rk_document_members(struct rk_buf *out, const struct rk_services *services);
/* GET /raft/state: group 0 on top, then all groups. */
void rk_document_raft(struct rk_buf *out, const struct rk_services *services);
/* GET /health and /readyz: true when the node has a quorum, has caught up and is not
 * stopping. Without a viewer, it has only the status. */
bool rk_document_health(struct rk_buf *out, const struct rk_services *services,
                        const struct rk_who *viewer);
/* GET /metrics, in the Prometheus text format. */
void rk_document_metrics(struct rk_buf *out, const struct rk_services *services);
/* The page for operators, and the content security policy that lets it run and nothing
 * else. */
struct rk_slice rk_document_ui(void);
extern const char rk_ui_policy[];
#endif
