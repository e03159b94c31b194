#include "rukund/protocols.h"

#include "rukund/http/http.h"
#include "rukund/peer/peers.h"
#include "rukund/rpc/rpc.h"
#include "rukund/sqs/sqs.h"

static const char *advertised_peer(const struct rk_config *config)
{
    for (uint32_t i = 0; config->advertise_peer[0] == '\0' && i < config->node_count; i++)
        if (strcmp(config->nodes[i].name, config->name) == 0) return config->nodes[i].peer;
    return config->advertise_peer;
}

bool rk_protocols_bind(struct rk_listeners *listeners, const struct rk_config *config)
{
    char own[RK_ADDRESS_MAX];
    const char *peer =
        rk_config_standalone_peer(own, config) ? own : advertised_peer(config);
    /* Peers come first: the other rows may advertise their host. */
    const struct rk_listener_options rows[] = {
        {&rk_peer_protocol, config->peer, peer, "advertise-peer", 0},
        {&rk_http_protocol, config->http, config->advertise_http, "advertise-http", 0},
        {&rk_rpc_protocol, config->rpc, config->advertise_rpc, "advertise-rpc",
         config->max_connections},
        {&rk_sqs_protocol, config->sqs, "", "advertise-peer", 0},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        if (!rk_listeners_bind(listeners, &rows[i])) return false;
    return true;
}
