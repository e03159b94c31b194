/* output.c - buffers what a link sends, and writes it to the socket. */
#include "transport/link.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <sys/socket.h>

enum { KEPT_MAX = 65536 }; /* bytes of memory that a link keeps for what it sends */

bool rk_link_write(struct rk_link *link, const void *data, size_t size)
{
    rk_buf_append(&link->out, data, size);
    return rk_buf_check(&link->out) == RK_OK;
}

/* Straight to the socket: by way of the loop it would be three more calls into the kernel.
 */
void rk_link_flush(struct rk_link *link)
{
    struct rk_buf *out = &link->out;
    size_t sent = 0;
    if (out->size == 0) return;
    if (link->channel != NULL && !rk_channel_seal(link->channel, out)) {
        (void)shutdown(bufferevent_getfd(link->stream), SHUT_RDWR); /* the stream tells */
        rk_buf_fini(out);
        return;
    }
    if (evbuffer_get_length(bufferevent_get_output(link->stream)) == 0) {
        ssize_t size = send(link->input.fd, out->data, out->size, MSG_NOSIGNAL);
        if (size > 0) sent = (size_t)size;
    }
    /* The rest when there is room; and errors are the stream's to tell. */
    if (sent < out->size &&
        bufferevent_write(link->stream, out->data + sent, out->size - sent) != 0) {
        /* The node would take the next request as the rest of this one. */
        (void)shutdown(bufferevent_getfd(link->stream), SHUT_RDWR);
    }
    rk_buf_reset(out);
    if (out->capacity > KEPT_MAX) rk_buf_fini(out);
}
