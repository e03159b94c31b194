/* mismatch.h - fails rukun_client_open early when the client's TLS settings fit no
 * endpoint.
 *
 * A mismatch is a failure that retrying does not fix: an untrusted certificate, TLS at a
 * plaintext port, or the reverse. Opening fails early only if every address of every
 * endpoint shows one repeatedly. An endpoint that is down or slow may still turn out to
 * fit, so the client then waits until its deadline. An open client never gives up this way.
 */
#ifndef RUKUN_MISMATCH_H
#define RUKUN_MISMATCH_H

#include <stdbool.h>
#include <stdint.h>

struct addrinfo;
struct rukun_client;

#define RK_MISMATCH_TLS_REQUIRED                                                           \
    "the port requires TLS; use tls:// or https:// in RUKUN_ENDPOINTS and set RUKUN_CA"

/* The recent connection attempts to one endpoint over one protocol. */
struct rk_mismatch {
    uint32_t count;      /* consecutive attempts that ended in a mismatch */
    bool is_confirmed;   /* enough of them to give up on the endpoint */
    bool is_in_progress; /* an attempt has begun and has shown no mismatch so far */
};

/* (io) Call before each attempt. An attempt without rk_mismatch_report resets the count. */
void rk_mismatch_attempt(struct rk_mismatch *mismatch, const struct addrinfo *to);
/* (io) The current attempt ended in a mismatch. found: all addresses of the endpoint. */
void rk_mismatch_report(struct rk_mismatch *mismatch, struct rukun_client *client,
                        const struct addrinfo *found, const char *endpoint,
                        const char *why);
#endif
