/* input.c - reads a link's socket into one contiguous buffer, and decrypts it. */
#include "transport/input.h"

#include <errno.h>
#include <sys/socket.h>

enum {
    READ_MIN = 16384,
    SMALL_MAX = 65536,    /* a buffer that is kept, and one read of TLS records */
    BURST_MAX = 2 << 20,  /* bytes, after which other connections and timers get a turn */
    LARGE_KEPT_MS = 1000, /* growing a new buffer costs more than reading into it */
};

bool rk_input_start(struct rk_input *input, struct rukun_client *client, int fd,
                    const struct timeval *limit, event_callback_fn ready, void *context)
{
    input->fd = fd;
    input->event = event_new(client->base, fd, EV_READ | EV_PERSIST, ready, context);
    if (input->event == NULL || event_add(input->event, limit) != 0) return false;
    input->is_on_standby = rk_standby_add(&client->drive.standby, fd);
    return true;
}

void rk_input_stop(struct rk_input *input, struct rukun_client *client)
{
    if (input->is_on_standby) rk_standby_remove(&client->drive.standby, input->fd);
    if (input->event != NULL) event_free(input->event);
    rk_buf_fini(&input->bytes);
    *input = (struct rk_input){0};
}

/* *is_full: the read filled its buffer, so more has probably arrived. */
static enum rk_input_result read_once(struct rk_input *input, struct rk_channel *channel,
                                      bool *is_full)
{
    struct rk_buf *bytes = &input->bytes;
    if (rk_buf_reserve(bytes, READ_MIN) != RK_OK) {
        errno = ENOMEM;
        return RK_INPUT_FAILED;
    }
    uint8_t *end = bytes->data + bytes->size;
    size_t free_size = bytes->capacity - bytes->size;
    if (channel != NULL && free_size > SMALL_MAX) free_size = SMALL_MAX;
    ssize_t size = recv(input->fd, end, free_size, 0);
    if (size == 0) return RK_INPUT_CLOSED;
    if (size < 0)
        return errno == EAGAIN || errno == EINTR ? RK_INPUT_NONE : RK_INPUT_FAILED;
    *is_full = (size_t)size == free_size;
    if (channel == NULL) {
        bytes->size += (size_t)size;
        return RK_INPUT_READ;
    }
    enum rk_status status = rk_channel_open(channel, rk_slice_of(end, (size_t)size), bytes);
    if (status == RK_EBUSY) return RK_INPUT_HANDSHAKE;
    return status == RK_OK ? RK_INPUT_READ : RK_INPUT_TLS_FAILED;
}

enum rk_input_result rk_input_read(struct rk_input *input, struct rk_channel *channel,
                                   uint64_t now)
{
    size_t limit = input->bytes.size + BURST_MAX;
    bool is_full = false;
    enum rk_input_result result = read_once(input, channel, &is_full);
    /* A socket that has closed or failed stays readable, so the next read reports it. */
    while (result == RK_INPUT_READ && is_full && input->bytes.size < limit) {
        is_full = false;
        if (read_once(input, channel, &is_full) == RK_INPUT_TLS_FAILED)
            result = RK_INPUT_TLS_FAILED;
    }
    if (input->bytes.size > SMALL_MAX - READ_MIN) input->large_ms = now;
    return result;
}

void rk_input_trim(struct rk_input *input, uint64_t now)
{
    if (input->bytes.size == 0 && input->bytes.capacity > SMALL_MAX &&
        now >= input->large_ms + LARGE_KEPT_MS)
        rk_buf_fini(&input->bytes);
}
