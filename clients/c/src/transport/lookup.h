/* lookup.h - the addresses of a host, found without holding up the I/O thread.
 *
 * getaddrinfo says what every other program on the machine is told (nsswitch.conf, hosts
 * files, Docker's DNS), and may take many seconds for it: names are looked up in threads of
 * their own, which outlive the client if need be. I/O thread only. */
#ifndef RUKUN_LOOKUP_H
#define RUKUN_LOOKUP_H

#include <netdb.h>

struct rk_lookup;
struct rukun_client;

/* found: all addresses, in the order in which they are to be tried, to be given to
 * freeaddrinfo; or NULL, and why. */
typedef void (*rk_lookup_done)(void *context, struct addrinfo *found, const char *why);

/* Calls done once: before it returns if that needs no lookup or fails, and then *out is
 * NULL; else from rk_lookup_take, unless the lookup is cancelled before. */
void rk_lookup_start(struct rk_lookup **out, struct rukun_client *client,
                     const char *address, rk_lookup_done done, void *context);
void rk_lookup_cancel(struct rk_lookup *lookup); /* NULL is fine */
/* Hands out what was found since the last call. */
void rk_lookup_take(struct rukun_client *client);
#endif
