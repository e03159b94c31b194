/* health.h - the connection state that applications see, and the nodes that fail to serve.
 * I/O thread only. */
#ifndef RUKUN_TOPOLOGY_HEALTH_H
#define RUKUN_TOPOLOGY_HEALTH_H

#include "transport/link.h"

struct rk_health {
    uint64_t trouble_ms; /* since when no node serves; 0: one does */
    char reason[256];    /* the newest sign of trouble */
    uint64_t refresh_ms; /* when to ask for the cluster document; 0: it is in doubt */
    uint64_t asked_ms;   /* when it was last requested */
    uint32_t asked;      /* the link that was asked */
    bool is_unreported;  /* on_state has not seen `connection` yet */
    rukun_connection connection; /* written by the I/O thread (lock) */
};

void rk_health_init(struct rukun_client *client);
/* The client finds no node that serves. why may be NULL for the last failure to connect. */
void rk_health_trouble(struct rukun_client *client, const char *why);
/* The node has rejected a request as unavailable, or left it without a response. This may
 * close the link. */
void rk_health_failed(struct rk_link *link, const char *why);
/* The node has given any other response to a write. Reads need no quorum. */
void rk_health_served(struct rk_link *link);
/* The node has sent a cluster document. This may close a link that is ready. */
void rk_health_quorum(struct rk_link *link, bool has_quorum);
void rk_health_update(struct rukun_client *client, uint64_t now);
void rk_health_close(struct rukun_client *client);
/* Calls on_state if there is news. Only the I/O thread itself may do that. */
void rk_health_report(struct rukun_client *client);

/* --- Unresponsive nodes
 *
 * The client pings a node that has not responded for 0.4 s, or for 2 s if all pending
 * calls are long polls. One second later, it resends the calls to other nodes. Requests
 * above 64 KiB use a separate connection, so they do not delay keepalives.
 *
 * A consume whose topics are in several groups goes to the leader of its first topic, so
 * a frozen node that leads nothing does not delay it. Until that connection works, any
 * node gets the request. */

#endif
