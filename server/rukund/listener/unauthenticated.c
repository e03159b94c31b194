/* Limits on unauthenticated connections: how long the first request may take, and how many
 * connections one address may have. None applies while authentication is disabled. */
#include "rukund/listener/listener_internal.h"

#include "base/alloc.h"

#include <netdb.h>

struct rk_source {
    struct rk_map_node node; /* in listeners->sources */
    struct rk_network network;
    uint32_t count;
};

/* NULL if out of memory. */
static struct rk_source *source_of(struct rk_map *sources, const struct rk_network *network)
{
    struct rk_slice key = rk_slice_of(network->bytes, sizeof(network->bytes));
    struct rk_map_node *node = rk_map_find(sources, key);
    if (node != NULL) return RK_CONTAINER(node, struct rk_source, node);
    struct rk_source *source = rk_calloc(1, sizeof(*source));
    if (source == NULL) return NULL;
    source->network = *network;
    source->node.key = rk_slice_of(source->network.bytes, key.size);
    if (rk_map_insert(sources, &source->node) == RK_OK) return source;
    rk_free(source);
    return NULL;
}

static void report_rejection(struct rk_listeners *listeners, int fd)
{
    const struct rk_services *services = listeners->services;
    struct sockaddr_storage address;
    socklen_t size = sizeof(address);
    char host[NI_MAXHOST] = "";
    uint64_t now_us = rk_clock_us();
    services->metrics->strangers_refused++;
    if (now_us < listeners->quiet_until_us) return;
    listeners->quiet_until_us = now_us + RK_LISTENER_QUIET_US;
    if (getpeername(fd, (struct sockaddr *)&address, &size) == 0)
        (void)getnameinfo((struct sockaddr *)&address, size, host, sizeof(host), NULL, 0,
                          NI_NUMERICHOST);
    rk_log_event(
        services->log, RK_LOG_WARN,
        "rejecting connections: too many unauthenticated connections from one "
        "address (--max-unauthenticated-connections)",
        RK_LOG_TEXT("address", host),
        RK_LOG_NUMBER("max-unauthenticated-connections", services->config->max_strangers));
}

bool rk_unauthenticated_admit(struct rk_connection *connection, int fd)
{
    struct rk_listener *listener = connection->listener;
    uint64_t max = listener->services->config->max_strangers;
    struct rk_network network;
    if (rk_access_is_open(listener->services->access)) return true;
    if (max > 0 && rk_network_of_peer(&network, fd) && !network.is_loopback) {
        struct rk_source *source = source_of(&listener->listeners->sources, &network);
        if (source == NULL || source->count >= max) {
            report_rejection(listener->listeners, fd);
            return false;
        }
        source->count++;
        connection->source = source;
    }
    connection->deadline_us =
        rk_clock_us() + listener->protocol->first_request_ms * UINT64_C(1000);
    rk_list_push_back(&listener->silent, &connection->silent);
    return true;
}

void rk_connection_heard(struct rk_connection *connection)
{
    rk_list_remove(&connection->silent);
}

void rk_connection_trust(struct rk_connection *connection)
{
    struct rk_source *source = connection->source;
    rk_list_remove(&connection->silent);
    connection->source = NULL;
    if (source == NULL || --source->count > 0) return;
    rk_map_remove(&connection->listener->listeners->sources, &source->node);
    rk_free(source);
}

void rk_unauthenticated_expire(struct rk_listener *listener)
{
    struct rk_list *link;
    while ((link = rk_list_first(&listener->silent)) != NULL) {
        struct rk_connection *connection = RK_CONTAINER(link, struct rk_connection, silent);
        if (connection->deadline_us > listener->services->reactor->start_us) break;
        listener->metrics.refused++;
        rk_connection_close(connection, false);
    }
}
