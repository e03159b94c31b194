#include "topology/health.h"

#include "topology/topology.h"

#include <stdio.h>
#include <string.h>

enum {
    UNAVAILABLE_MS = 2000, /* of trouble; longer than a failover */
    LEAVE_FIRST_MS = 1000,
    LEAVE_DOUBLINGS_MAX = 2,
};

void rk_health_init(struct rukun_client *client)
{
    client->health->trouble_ms = rk_now_ms();
    rukun_connection_init(&client->health->connection);
}

void rk_health_trouble(struct rukun_client *client, const char *why)
{
    struct rk_health *health = client->health;
    if (health->trouble_ms == 0) health->trouble_ms = rk_now_ms();
    (void)snprintf(health->reason, sizeof(health->reason), "%s", why != NULL ? why : "");
}

/* Dialing again cannot lead elsewhere if only this node advertises the address. */
static bool may_lead_elsewhere(const struct rk_link *link)
{
    const struct rk_topology *topology = link->client->topology;
    bool is_own = false;
    for (uint32_t i = 0; i < topology->node_count; i++) {
        if (strcmp(topology->nodes[i].rpc, link->address) != 0) continue;
        if (strcmp(topology->nodes[i].name, link->node) != 0) return true;
        is_own = true;
    }
    return !is_own;
}

static void fail(struct rk_link *link, const char *why)
{
    uint64_t now = rk_now_ms();
    uint32_t doublings =
        link->leaves < LEAVE_DOUBLINGS_MAX ? link->leaves : LEAVE_DOUBLINGS_MAX;
    if (link->failing_ms == 0) link->failing_ms = now;
    if (now - link->failing_ms >= (uint64_t)LEAVE_FIRST_MS << doublings &&
        may_lead_elsewhere(link)) {
        link->leaves++;
        rk_link_close(link, why);
    }
    rk_health_trouble(link->client, why);
}

void rk_health_failed(struct rk_link *link, const char *why)
{
    link->has_rejected = true;
    fail(link, why);
}

void rk_health_served(struct rk_link *link)
{
    if (link->lacks_quorum) return; /* a node can still write to Redis */
    link->failing_ms = 0;
    link->has_rejected = false;
    link->leaves = 0;
    link->client->health->trouble_ms = 0;
}

void rk_health_quorum(struct rk_link *link, bool has_quorum)
{
    link->lacks_quorum = !has_quorum && may_lead_elsewhere(link);
    if (!has_quorum) {
        char why[128];
        (void)snprintf(why, sizeof(why), "node %s has no quorum", link->node);
        fail(link, why);
    } else if (link->has_rejected) {
        link->client->health->trouble_ms = 0;
    } else {
        rk_health_served(link);
    }
}

static void set_state(struct rukun_client *client, rukun_state state)
{
    struct rk_health *health = client->health;
    rukun_connection *connection = &health->connection;
    const char *reason =
        health->reason[0] != '\0' ? health->reason : client->transport->failure.text;
    if (reason[0] == '\0') reason = "no node responds";
    if (state != connection->state || connection->switches != client->topology->switches)
        health->is_unreported = client->on_state != NULL;
    pthread_mutex_lock(&client->lock);
    connection->state = state;
    connection->switches = client->topology->switches;
    (void)snprintf(connection->cluster, sizeof(connection->cluster), "%s",
                   client->topology->cluster);
    (void)snprintf(connection->reason, sizeof(connection->reason), "%s",
                   state == RUKUN_STATE_UNAVAILABLE ? reason : "");
    pthread_cond_broadcast(&client->changed);
    pthread_mutex_unlock(&client->lock);
}

void rk_health_update(struct rukun_client *client, uint64_t now)
{
    const struct rk_health *health = client->health;
    rukun_state before = health->connection.state, state = before;
    if (health->trouble_ms == 0)
        state = RUKUN_STATE_CONNECTED;
    else if (now >= health->trouble_ms + UNAVAILABLE_MS)
        state = RUKUN_STATE_UNAVAILABLE;
    if (state != before ||
        strcmp(health->connection.cluster, client->topology->cluster) != 0)
        set_state(client, state);
}

void rk_health_close(struct rukun_client *client)
{
    set_state(client, RUKUN_STATE_CLOSED);
}

void rk_health_report(struct rukun_client *client)
{
    if (!client->health->is_unreported) return;
    client->health->is_unreported = false;
    client->on_state(client->context, &client->health->connection);
}

rukun_status rukun_client_connection(rukun_client *client, rukun_connection *connection,
                                     rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return (rukun_status)status;
    if (connection == NULL || connection->struct_size < sizeof(*connection))
        return (rukun_status)rk_error_set(err, RK_EINVAL,
                                          "connection: call rukun_connection_init first");
    pthread_mutex_lock(&client->lock);
    *connection = client->health->connection;
    pthread_mutex_unlock(&client->lock);
    return RUKUN_OK;
}

const char *rukun_state_name(rukun_state state)
{
    switch (state) {
    case RUKUN_STATE_CONNECTING: return "connecting";
    case RUKUN_STATE_CONNECTED: return "connected";
    case RUKUN_STATE_UNAVAILABLE: return "unavailable";
    case RUKUN_STATE_CLOSED: return "closed";
    }
    return "unknown";
}
