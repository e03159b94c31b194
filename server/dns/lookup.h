/* lookup.h - resolves a host name as the system does, without blocking the event loop.
 *
 * getaddrinfo follows nsswitch.conf, the hosts file and the current resolv.conf, and can
 * take many seconds. Each lookup therefore runs in a thread of its own. A cancelled lookup
 * continues, and the next start for that address takes it over. A caller can thus limit
 * each attempt, and still gets a result that takes longer. Call these functions in the
 * loop's thread. */
#ifndef RK_DNS_LOOKUP_H
#define RK_DNS_LOOKUP_H

#include <netdb.h>
#include <stdint.h>

struct event_base;
struct rk_dns_lookup;

/* `found` is borrowed. If it is NULL, `why` has the reason. The lookup is gone by then. */
typedef void rk_dns_done(void *context, const struct addrinfo *found, const char *why);

/* The TCP addresses of a numeric host, for freeaddrinfo. NULL: it is a name. */
struct addrinfo *rk_dns_numeric(const char *host, uint16_t port);
/* Calls `done` in a later iteration of the loop. NULL: the lookup cannot start; see errno.
 */
struct rk_dns_lookup *rk_dns_start(struct event_base *base, const char *host, uint16_t port,
                                   rk_dns_done *done, void *context);
/* `done` is not called. NULL is allowed. */
void rk_dns_cancel(struct rk_dns_lookup *lookup);
#endif
