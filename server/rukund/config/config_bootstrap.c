/* Checks the settings that only a node without data acts on. */
#include "rukund/config/config.h"

#include "rukund/config/settings.h"
#include "state/members.h"

#include <string.h>

_Static_assert(RK_MEMBERS_NODES_MAX == 7, "the message below has this number");

const char *rk_config_bootstrap_error(const struct rk_config *config)
{
    const char *source = config->origins[rk_setting_find("peers") - rk_settings].source;
    if (config->node_count > RK_MEMBERS_NODES_MAX)
        return "peers: a cluster has at most 7 nodes; remove the others from the list";
    if (config->node_count == 0 && strcmp(source, "environment") == 0)
        return "RUKUND_PEERS is empty; set it to the list of peers, or unset it to "
               "bootstrap a single-node cluster";
    return NULL;
}
