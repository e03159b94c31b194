/* strangers.h - limits on unauthenticated connections: how long the first request may take,
 * and how many connections one address may have.
 *
 * No limit applies while authentication is disabled. Loopback addresses are not counted. */
#ifndef RK_RUKUND_STRANGERS_H
#define RK_RUKUND_STRANGERS_H

#include "base/list.h"
#include "base/map.h"
#include "rukund/sys/address.h"

struct rk_listener;
struct rk_place;

/* Embedded in a connection, zeroed. */
struct rk_stranger {
    struct rk_list link;    /* in listener->silent */
    struct rk_place *place; /* the address it counts against, or NULL */
    uint64_t until_us;
    void (*overdue)(struct rk_stranger *stranger);
};

struct rk_strangers {
    struct rk_map places; /* struct rk_place: addresses with unauthenticated connections */
    struct rk_list refused; /* struct refusal: sockets that are being sent the rejection */
    uint32_t refused_count;
    uint64_t quiet_until_us; /* rate limit of the log message */
};

void rk_strangers_init(struct rk_strangers *strangers);
/* Call after all connections are closed. */
void rk_strangers_fini(struct rk_strangers *strangers);
/* Counts a new connection. Returns false if its address is at the limit. */
bool rk_strangers_take(struct rk_listener *listener, struct rk_stranger *stranger, int fd);
/* The connection authenticated or closed. Calling it twice is allowed. */
void rk_strangers_leave(struct rk_strangers *strangers, struct rk_stranger *stranger);
/* Sends the protocol's rejection, or a TLS alert, and closes. Takes ownership of fd. */
void rk_strangers_refuse(struct rk_listener *listener, int fd);
/* Closes the connections whose first request is overdue. */
void rk_strangers_expire(struct rk_listener *listener);
#endif
