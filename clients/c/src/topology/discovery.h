/* discovery.h - the client's endpoints, and the rule for following another cluster.
 * I/O thread only. */
#ifndef RUKUN_TOPOLOGY_DISCOVERY_H
#define RUKUN_TOPOLOGY_DISCOVERY_H

#include "topology/topology.h"

enum { RK_ENDPOINTS_MAX = 32, RK_CLUSTERS_LEFT_MAX = 16 };

struct rk_learner;

struct rk_known_endpoint {
    char address[RK_ADDRESS_SIZE];
    char cluster[RK_CLUSTER_ID_SIZE]; /* that last responded there */
    uint32_t node_count;              /* of that cluster */
    bool has_failed;                  /* an attempt, at least once */
    bool has_timed_out;               /* likewise */
    struct rk_learner *learner;       /* NULL: the port is not known to speak HTTP */
};

struct rk_discovery {
    struct rk_known_endpoint endpoints[RK_ENDPOINTS_MAX];
    uint32_t endpoint_count;
    char pin[RK_CLUSTER_ID_SIZE]; /* see rk_cluster_pin */
    uint64_t joining_ms;          /* when the first cluster responded */
    uint64_t member_ms; /* when a member last had a connection or responded over HTTP */
    char left[RK_CLUSTERS_LEFT_MAX][RK_CLUSTER_ID_SIZE]; /* the newest former clusters */
    /* Makes the layers above drop what belonged to the former cluster. */
    void (*on_switch)(struct rukun_client *client);
};

/* discovery.c */
/* At most RK_ENDPOINTS_MAX times. Returns false without memory. */
bool rk_discovery_add(struct rukun_client *client, const struct rk_endpoint *endpoint);
/* NULL: the address is not an endpoint. */
struct rk_known_endpoint *rk_discovery_find(struct rukun_client *client,
                                            const char *address);
/* An attempt to connect to this address has failed. */
void rk_discovery_failed(struct rukun_client *client, const char *address, bool is_timeout);
/* Tries HTTP too at an endpoint that did not respond to RPC. */
void rk_discovery_not_rpc(struct rk_link *link);
/* Gives up the first connection if every endpoint has a TLS mismatch. */
void rk_discovery_mismatched(struct rukun_client *client);
/* Asks the HTTP endpoints for the cluster document while the client is in trouble. */
void rk_discovery_tick(struct rukun_client *client, uint64_t now);
void rk_discovery_stop(struct rukun_client *client);

/* switching.c */
/* Whether the client's first cluster may be an empty node that hides a larger cluster. */
bool rk_join_is_provisional(const struct rukun_client *client);
/* Returns NULL if a client without a cluster may join this one now, or else the reason. */
const char *rk_join_objection(struct rukun_client *client, const struct rk_topology *first);
/* Returns NULL if the client may follow this other cluster now, or else the reason. */
const char *rk_switch_objection(struct rukun_client *client,
                                const struct rk_topology *other);
#endif
