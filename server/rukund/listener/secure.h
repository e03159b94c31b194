/* secure.h - TLS of a running node: what its doors take, and its files as they change. */
#ifndef RK_RUKUND_SECURE_H
#define RK_RUKUND_SECURE_H

#include "rukund/net/stream.h"

struct event;
struct rk_listeners;

struct rk_secure {
    struct rk_tls *tls; /* NULL: plain text only */
    struct event *timer;
    struct rk_stream_door clients;
    struct rk_stream_door peers;
    bool is_reviewing;
    int64_t warn_at;            /* seconds since 1970: the certificate ends soon */
    uint64_t quiet_until_us[2]; /* about refused connections: with TLS, with plain text */
};

/* By the settings; false after logging what is wrong with the files. */
bool rk_secure_open(struct rk_listeners *listeners);
/* After all connections. */
void rk_secure_close(struct rk_listeners *listeners);
/* Counts a connection that came to nothing, and logs why, in bounds. */
void rk_secure_refused(struct rk_listeners *listeners, const char *protocol,
                       const struct rk_stream *stream, int error_number);
#endif
