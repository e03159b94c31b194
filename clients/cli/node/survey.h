/* survey.h - probes the endpoints, and then every node that they name. */
#ifndef RUKUN_CLI_SURVEY_H
#define RUKUN_CLI_SURVEY_H

#include "cli/node/probe.h"

enum { SURVEY_ENDPOINTS_MAX = 64, SURVEY_NODES_MAX = 64 };
enum survey_port { SURVEY_RPC, SURVEY_HTTP, SURVEY_PORTS };

struct survey {
    struct connection_settings settings;
    /* The cluster as seen by the leader of group 0, or else by the node that reaches the
     * most others. NULL: no node responded with it. */
    json_t *cluster;
    json_t *nodes;          /* the nodes that were probed, in the order of `ports` */
    bool lacks_mapped_http; /* the only node has mapped ports, and no endpoint is HTTP */
    size_t endpoint_count;
    const char *pin; /* see rk_cluster_pin */
    struct probe endpoints[SURVEY_ENDPOINTS_MAX];
    struct probe ports[SURVEY_NODES_MAX * SURVEY_PORTS]; /* hello and /health of each */
};

/* endpoints: NULL for the environment's or this machine's. NULL: error says which setting
 * is invalid. */
struct survey *survey_new(const char *endpoints, const char *cluster,
                          char error[CONNECTION_ERROR_SIZE]);
void survey_free(struct survey *survey);

/* Never NULL. The address is "" if the node's port is unknown and was not probed. */
const struct probe *survey_probe(const struct survey *survey, const char *node,
                                 enum survey_port port);
bool survey_has_response(const struct survey *survey, const char *node);
/* The entry of "nodes" in survey->cluster, or NULL. */
const json_t *survey_node(const struct survey *survey, const char *name);
/* Whether a client that is pinned to this ID may use the cluster. */
bool survey_is_allowed(const char *pin, const json_t *cluster);
bool survey_is_bootstrapped(const json_t *cluster);
/* The name of the leader of group 0; "" if there is none. */
const char *survey_leader(const json_t *cluster);
#endif
