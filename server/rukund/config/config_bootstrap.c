/* Checks the settings that only a node without data acts on. */
#include "rukund/config/config.h"

#include "rukund/config/settings.h"
#include "rukund/sys/address.h"
#include "state/members.h"

#include <string.h>

_Static_assert(RK_MEMBERS_NODES_MAX == 7, "the message below has this number");

static const char *source_of(const struct rk_config *config, const char *setting)
{
    return config->sources[rk_setting_find(setting) - rk_settings];
}

/* A member that is rebuilt without its list of peers would start as another cluster, and
 * grant the locks that are held in the real one. */
static bool looks_like_member(const struct rk_config *config)
{
    static const char *const signs[] = {"name", "cluster", "advertise-peer", "tls-cert",
                                        "tls-peer-cert"};
    struct rk_address address;
    if (rk_address_parse(&address, config->peer) == RK_OK &&
        rk_address_is_loopback(&address))
        return false;
    for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
        if (strcmp(source_of(config, signs[i]), "default") != 0) return true;
    return false;
}

const char *rk_config_bootstrap_error(const struct rk_config *config)
{
    if (config->node_count > RK_MEMBERS_NODES_MAX)
        return "peers: a cluster has at most 7 nodes; remove the others from the list";
    if (config->node_count == 0 && strcmp(source_of(config, "peers"), "environment") == 0)
        return "RUKUND_PEERS is empty; set it to the list of peers, or unset it to "
               "bootstrap a single-node cluster";
    if (config->node_count == 0 && looks_like_member(config))
        return "peers is not set, although other nodes can reach this one; list the "
               "cluster's nodes, or only this one as NAME=HOST:PORT for a cluster of one";
    return NULL;
}
