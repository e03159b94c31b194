#include "topology/nodes.h"

#include "net/envelope.h"
#include "topology/discovery.h"

#include <string.h>

enum {
    REFRESH_MIN_MS = 40, /* between two requests for the cluster document */
    REFRESH_TROUBLE_MAX_MS = 500,
    REFRESH_PERIOD_MS = 5000,
    UNREACHABLE_MS = 500, /* of a leader, before other nodes forward to it */
};

static bool is_removed(const struct rk_link *link)
{
    return link->node[0] != '\0' && rk_topology_node(link->client, link->node) == NULL;
}

/* Prefers members to removed nodes, and nodes that serve to those that do not. */
static struct rk_link *any_open(struct rukun_client *client)
{
    const struct rk_transport *transport = client->transport;
    struct rk_link *best = NULL;
    for (uint32_t i = 0; i < transport->link_count; i++) {
        struct rk_link *link =
            transport->links[(client->health->asked + i) % transport->link_count];
        if (!rk_link_is_open(link)) continue;
        if (!is_removed(link) && link->failing_ms == 0) return link;
        if (best == NULL || (is_removed(best) && !is_removed(link))) best = link;
    }
    return best;
}

struct rk_link *rk_nodes_find(struct rukun_client *client, const struct rk_node *node)
{
    const struct rk_transport *transport = client->transport;
    struct rk_link *found = NULL;
    for (uint32_t i = 0; i < transport->link_count; i++) {
        struct rk_link *link = transport->links[i];
        if (!rk_link_is_open(link)) continue;
        if (strcmp(link->node, node->name) == 0) return link;
        if (strcmp(link->address, node->rpc) == 0) found = link;
    }
    return found;
}

static struct rk_link *select_leader(struct rukun_client *client,
                                     const struct rk_node *node, uint64_t now,
                                     bool *may_forward)
{
    struct rk_link *link = rk_nodes_find(client, node);
    if (link != NULL) {
        *may_forward = strcmp(link->node, node->name) != 0;
        return link;
    }
    link = rk_link_of(client, node->rpc);
    if (link == NULL) return NULL;
    rk_link_connect(link, now);
    if (link->failures > 0) client->health->refresh_ms = 0;
    /* The other nodes reach the leader, and this client does not. */
    *may_forward = client->is_forwarding && node->is_up && link->down_ms != 0 &&
                   now > link->down_ms + UNREACHABLE_MS;
    return *may_forward ? any_open(client) : NULL;
}

struct rk_link *rk_nodes_select(struct rukun_client *client, uint32_t group, uint64_t now,
                                bool *may_forward)
{
    const struct rk_topology *topology = client->topology;
    if (topology->group_count == 0) return NULL;
    const struct rk_node *leader =
        group < RK_GROUPS_MAX ? rk_topology_node(client, topology->leaders[group]) : NULL;
    struct rk_link *link = NULL;
    *may_forward = group == UINT32_MAX;
    if (group == UINT32_MAX)
        link = any_open(client);
    else if (leader != NULL)
        link = select_leader(client, leader, now, may_forward);
    else
        rk_nodes_doubt(client);
    *may_forward &= client->is_forwarding;
    if (link == NULL && client->health->trouble_ms == 0) rk_health_trouble(client, NULL);
    return link;
}

struct rk_link *rk_nodes_serving_leader(struct rukun_client *client, uint32_t group,
                                        uint64_t now)
{
    const struct rk_node *node = rk_topology_node(client, client->topology->leaders[group]);
    bool may_forward = false;
    struct rk_link *link =
        node != NULL ? select_leader(client, node, now, &may_forward) : NULL;
    return link != NULL && !may_forward && link->failing_ms == 0 ? link : NULL;
}

bool rk_nodes_reject_token(const struct rukun_client *client)
{
    const struct rk_transport *transport = client->transport;
    const struct rk_topology *topology = client->topology;
    uint32_t member_count = 0;
    bool has_endpoint = false;
    for (uint32_t i = 0; i < transport->link_count; i++) {
        const struct rk_link *link = transport->links[i];
        if (link->is_second || !link->is_unauthorized) continue;
        bool is_advertised = false;
        for (uint32_t k = 0; k < topology->node_count; k++)
            is_advertised |= strcmp(link->address, topology->nodes[k].rpc) == 0;
        member_count += is_advertised;
        /* An endpoint of all nodes, such as a load balancer. */
        has_endpoint |=
            !is_advertised || strcmp(topology->nodes[0].rpc,
                                     topology->nodes[topology->node_count - 1].rpc) == 0;
    }
    return 2 * member_count > topology->node_count ||
           (has_endpoint && client->health->connection.state == RUKUN_STATE_UNAVAILABLE);
}

static void connect_known(struct rukun_client *client, uint64_t now)
{
    const struct rk_transport *transport = client->transport;
    for (uint32_t i = 0; i < transport->link_count; i++)
        if (transport->links[i]->is_known) rk_link_connect(transport->links[i], now);
}

/* A node that is cut off from its peers still responds, but never names the new leader. The
 * client must therefore be able to ask nodes that it has not used so far. */
void rk_nodes_doubt(struct rukun_client *client)
{
    connect_known(client, rk_now_ms());
    client->health->refresh_ms = 0;
}

void rk_nodes_ask(struct rk_link *link)
{
    if (link->state != RK_LINK_READY || link->has_asked) return;
    struct rk_buf out;
    rk_buf_init(&out);
    rk_envelope_request(&out, RK_RPC_CLUSTER, "cluster.info");
    rk_pack_map(&out, 0);
    link->has_asked =
        rk_buf_check(&out) == RK_OK && rk_link_write(link, out.data, out.size);
    if (link->sent_count == 0 && !link->is_suspect) link->quiet_ms = rk_now_ms();
    rk_buf_fini(&out);
}

void rk_nodes_responded(struct rk_link *link, bool is_problem, struct rk_slice body)
{
    link->has_asked = false;
    const char *objection = is_problem ? NULL : rk_topology_take(link, body);
    if (objection != NULL) rk_link_close(link, objection);
}

void rk_nodes_closed(struct rk_link *link, bool was_ready)
{
    struct rukun_client *client = link->client;
    rk_discovery_failed(client, link->address, link->has_timed_out);
    if (was_ready) {
        client->discovery->member_ms = rk_now_ms();
        client->health->refresh_ms = 0;
    }
    if (any_open(client) == NULL) rk_health_trouble(client, NULL);
}

/* In trouble, the pause grows faster while no call needs the document. */
static uint64_t refresh_due(const struct rk_health *health, uint64_t now)
{
    bool is_doubted = health->refresh_ms == 0;
    if (health->trouble_ms == 0)
        return is_doubted ? health->asked_ms + REFRESH_MIN_MS : health->refresh_ms;
    uint64_t age_ms = now > health->trouble_ms ? now - health->trouble_ms : 0;
    uint64_t pause_ms =
        rk_sooner(REFRESH_MIN_MS + age_ms / (is_doubted ? 32 : 2), REFRESH_TROUBLE_MAX_MS);
    bool is_new = !is_doubted && health->trouble_ms > health->asked_ms;
    return (is_new ? health->trouble_ms : health->asked_ms) + pause_ms;
}

void rk_nodes_tick(struct rukun_client *client, uint64_t now)
{
    const struct rk_transport *transport = client->transport;
    struct rk_health *health = client->health;
    /* Brief trouble is normal while the first connection to a leader opens. */
    if (health->trouble_ms != 0 &&
        (now >= health->trouble_ms + REFRESH_MIN_MS || any_open(client) == NULL))
        connect_known(client, now);
    if (now < refresh_due(health, now)) return;
    if (rk_join_is_provisional(client)) connect_known(client, now);
    health->asked_ms = now;
    health->refresh_ms = now + REFRESH_PERIOD_MS;
    for (uint32_t i = 1; i <= transport->link_count; i++) {
        uint32_t place = (health->asked + i) % transport->link_count;
        struct rk_link *link = transport->links[place];
        if (!rk_link_is_open(link) || link->has_asked) continue;
        rk_nodes_ask(link);
        health->asked = place;
        if (is_removed(link)) connect_known(client, now);
        return;
    }
}

uint64_t rk_nodes_next(const struct rukun_client *client, uint64_t now)
{
    /* Dialing, discovery and the state are polled while the client is in trouble. */
    uint64_t due_ms = refresh_due(client->health, now);
    return client->health->trouble_ms != 0 ? rk_sooner(due_ms, now + REFRESH_MIN_MS)
                                           : due_ms;
}
