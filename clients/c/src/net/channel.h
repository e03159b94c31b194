/* channel.h - TLS of the client's connections.
 *
 * Between a bufferevent, which carries what is on the wire, and those who read and write:
 * so time limits and the books on what waits to leave are the same with TLS and without. */
#ifndef RUKUN_CHANNEL_H
#define RUKUN_CHANNEL_H

#include "base/bytes.h"

struct bufferevent;
struct evbuffer;
struct rk_trust;
struct rk_channel; /* one connection */

enum { RK_CHANNEL_ERROR_MAX = 220 };

/* Begins on a stream that has just connected; address is "host:port", and the certificate
 * must be of that host. Files that have changed are read again first. NULL: no memory. */
struct rk_channel *rk_channel_new(struct rk_trust *trust, const char *address,
                                  struct bufferevent *stream);
/* NULL is fine; before the stream. */
void rk_channel_free(struct rk_channel *channel);
/* Takes in what the stream has read. RK_EBUSY: hands are still being shaken. RK_EPROTO: it
 * has failed, or ended; rk_channel_reason says why. */
enum rk_status rk_channel_read(struct rk_channel *channel);
/* The same for a caller that reads the socket itself: appends the plaintext to `plain`.
 * `wire` may lie in the unused capacity of that buffer. */
enum rk_status rk_channel_open(struct rk_channel *channel, struct rk_slice wire,
                               struct rk_buf *plain);
/* What was said to the client; the reader drains it. */
struct evbuffer *rk_channel_input(struct rk_channel *channel);
/* Once hands are shaken. */
bool rk_channel_write(struct rk_channel *channel, const void *data, size_t size);
/* The same for somebody who sends by himself: the bytes become those for the wire. */
bool rk_channel_seal(struct rk_channel *channel, struct rk_buf *bytes);
const char *rk_channel_reason(const struct rk_channel *channel);
/* Whether the failure is a TLS mismatch, see mismatch.h. */
bool rk_channel_is_mismatch(const struct rk_channel *channel);
#endif
