/* input.h - reads a link's socket into one contiguous buffer, and decrypts it.
 *
 * A bufferevent of libevent 2.1 reads at most 4 KiB per event loop iteration, with three
 * system calls. Links therefore use theirs only to connect and to write. (io) */
#ifndef RUKUN_TRANSPORT_INPUT_H
#define RUKUN_TRANSPORT_INPUT_H

#include "net/channel.h"
#include "shared/client.h"

#include <event2/event.h>

struct rk_input {
    struct event *event; /* NULL: not started */
    int fd;
    bool is_on_standby;  /* the socket is in the client's rk_standby */
    struct rk_buf bytes; /* plaintext that the link has not consumed */
    uint64_t large_ms;   /* when it last held more than a small buffer does */
};

enum rk_input_result {
    RK_INPUT_NONE,       /* nothing has arrived */
    RK_INPUT_READ,       /* with TLS, also means that the handshake is complete */
    RK_INPUT_HANDSHAKE,  /* a part of the TLS handshake has arrived */
    RK_INPUT_TLS_FAILED, /* see rk_channel_reason; the bytes before it are valid */
    RK_INPUT_CLOSED,     /* by the node */
    RK_INPUT_FAILED,     /* see errno */
};

/* Calls `ready` when the socket is readable, or after `limit` without input. False: no
 * memory. */
bool rk_input_start(struct rk_input *input, struct rukun_client *client, int fd,
                    const struct timeval *limit, event_callback_fn ready, void *context);
/* Call this before the socket is closed. Allowed for one that has not started. */
void rk_input_stop(struct rk_input *input, struct rukun_client *client);
/* Appends what has arrived to input->bytes. channel: NULL for plaintext. */
enum rk_input_result rk_input_read(struct rk_input *input, struct rk_channel *channel,
                                   uint64_t now);
/* Frees a large buffer that has not been needed for a second. */
void rk_input_trim(struct rk_input *input, uint64_t now);
#endif
