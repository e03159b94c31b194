/* fetch.h - GET /cluster of a node with TLS; evhttp, which asks the others, has none. */
#ifndef RUKUN_FETCH_H
#define RUKUN_FETCH_H

#include "base/bytes.h"

struct addrinfo;
struct rk_fetch;
struct rukun_client;

/* Called once, never from rk_fetch_new: status 200 and the document, or another status; 0
 * and why there is none. */
typedef void (*rk_fetch_done)(void *context, int status, struct rk_slice body,
                              const char *why);

enum { RK_FETCH_AUTHORIZATION_SIZE = 272 };

/* The value of the Authorization header for the client's token; "" if it has none. */
void rk_fetch_authorization(char out[RK_FETCH_AUTHORIZATION_SIZE],
                            const struct rukun_client *client);

/* address: "host:port", of which `to` is one. NULL: no memory, or no socket. */
struct rk_fetch *rk_fetch_new(struct rukun_client *client, const char *address,
                              const struct addrinfo *to, uint64_t limit_ms,
                              rk_fetch_done done, void *context);
/* Not from the callback. NULL is fine. */
void rk_fetch_free(struct rk_fetch *fetch);
/* Whether it failed with a TLS mismatch, see mismatch.h. */
bool rk_fetch_is_mismatch(const struct rk_fetch *fetch);
#endif
