/* fetch.h - GET /cluster on the client's event loop, with or without TLS. */
#ifndef RUKUN_FETCH_H
#define RUKUN_FETCH_H

#include "base/bytes.h"

struct addrinfo;
struct event_base;
struct rk_fetch;
struct rk_trust;

struct rk_fetch_result {
    int status; /* 0: there is no response, and `why` has the reason */
    struct rk_slice body;
    const char *why;
    bool was_connected;
    bool is_timeout;
    bool is_mismatch; /* of the TLS settings, see mismatch.h */
};

/* The pointers must outlive the fetch. */
struct rk_fetch_options {
    struct event_base *base;
    struct rk_trust *trust; /* NULL: plaintext */
    const char *token;
    const char *address; /* "host:port" */
    uint64_t timeout_ms;
    /* Called once, never from rk_fetch_new. */
    void (*done)(void *context, const struct rk_fetch_result *result);
    void *context;
};

/* `to` is one of the addresses of the host. NULL: no memory, or no socket. */
struct rk_fetch *rk_fetch_new(const struct rk_fetch_options *options,
                              const struct addrinfo *to);
/* Not from the callback. NULL is fine. */
void rk_fetch_free(struct rk_fetch *fetch);
#endif
