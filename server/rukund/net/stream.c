#include "rukund/net/stream.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <errno.h>
#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    READ_CHUNK_FIRST = 4 << 10,
    READ_CHUNK = 64 << 10,
    READ_CHUNK_LARGE = 256 << 10, /* once the buffer holds part of something big */
    WRITE_SHARE = 256 << 10,      /* given to a socket in a turn */
    KEEP_BYTES = 256 << 10,       /* empty buffers above this are given back */
    GIVE_BYTES = 16 << 10,        /* from here on a buffer changes hands */
    RESET_CHECK_US = 200000,
};

struct queued {
    struct rk_list link; /* in stream->queue */
    struct rk_buf bytes;
};

void rk_streams_init(struct rk_streams *streams, struct event_base *base)
{
    memset(streams, 0, sizeof(*streams));
    streams->base = base;
    rk_list_init(&streams->urgent);
    rk_list_init(&streams->dirty);
    rk_list_init(&streams->left);
    rk_list_init(&streams->bulk);
}

static void give_back(const struct rk_stream *stream, struct rk_buf *buf)
{
    rk_buf_reset(buf);
    size_t client_size = stream->streams->is_crowded ? 0 : RK_BUFFERS_SMALL / 2;
    if (buf->capacity > (stream->is_counted ? client_size : KEEP_BYTES)) rk_buf_fini(buf);
}

static void note_size(struct rk_stream *stream, bool has_moved)
{
    size_t out_size = stream->is_busy ? stream->out.capacity : stream->out.size;
    size_t in_size = stream->in.capacity;
    /* The buffer doubles as it grows, which must not take its reader over the limit. */
    if (stream->account.is_let && in_size > stream->in.size + READ_CHUNK_LARGE)
        in_size = stream->in.size + READ_CHUNK_LARGE;
    rk_account_set(&stream->account,
                   in_size + stream->held_size + out_size + stream->queue_size, has_moved);
}

static void show_input(struct rk_stream *stream)
{
    if (stream->in.size == 0 || stream->is_paused) return;
    stream->in_wanted = 0;
    size_t size = stream->in.size - stream->in_at;
    size_t used =
        stream->reader(stream, rk_slice_of(stream->in.data + stream->in_at, size));
    if (!rk_stream_is_open(stream) || used == 0) return;
    RK_ASSERT(used <= size);
    stream->in_at = used < size ? stream->in_at + used : 0;
    if (used == size) give_back(stream, &stream->in);
    note_size(stream, true);
}

/* Bytes that were taken from the socket already, so that it will not tell of them. */
static bool has_more(const struct rk_stream *stream)
{
    return stream->tls != NULL && !stream->is_paused && rk_tls_has_more(stream->tls);
}

/* A step of a handshake costs as much as many requests. */
static void charge_handshake(const struct rk_streams *streams)
{
    if (streams->shaken != NULL) streams->shaken(streams->context);
}

static ssize_t read_secure(struct rk_stream *stream, void *to, size_t size)
{
    ssize_t result = rk_tls_read(stream->tls, to, size);
    int error_number = errno;
    /* A write may have waited for what has just come. */
    if (rk_stream_pending(stream) > 0 && !stream->is_write_armed) rk_stream_touch(stream);
    errno = error_number;
    return result;
}

static ssize_t write_secure(struct rk_stream *stream, const void *from, size_t size)
{
    bool was_ready = rk_tls_is_ready(stream->tls);
    ssize_t result = rk_tls_write(stream->tls, from, size);
    int error_number = errno;
    if (!was_ready) charge_handshake(stream->streams);
    errno = error_number;
    return result;
}

static size_t discard(struct rk_stream *stream, struct rk_slice in)
{
    (void)stream;
    return in.size;
}

/* Gives the stream its reader, once. Only an admitted connection gets the protocol's.
 * Returns whether there is something to read now. */
static bool pass_gate(struct rk_stream *stream)
{
    struct rk_identity identity = {RK_IDENTITY_NONE, NULL};
    enum rk_gate_verdict verdict =
        rk_gate_check(&identity, &stream->tls, &stream->gate, stream->fd);
    int error_number = errno;
    if (stream->tls != NULL) charge_handshake(stream->streams);
    if (verdict == RK_GATE_WAIT) return false;
    if (stream->gate.tls != NULL &&
        (verdict == RK_GATE_NO_PLAINTEXT || identity.kind == RK_IDENTITY_PLAINTEXT))
        stream->streams->plain_count++;
    if (verdict == RK_GATE_ADMIT) {
        stream->reader = stream->handler->admitted(stream, identity);
        if (rk_stream_pending(stream) > 0) rk_stream_touch(stream);
        return true;
    }
    stream->reader = discard;
    if (verdict == RK_GATE_CLOSE || stream->handler->rejected == NULL)
        stream->handler->gone(stream,
                              verdict == RK_GATE_CLOSE ? error_number : EPROTONOSUPPORT);
    else
        stream->handler->rejected(stream, verdict);
    return false;
}

/* Most of what comes is small, and many who come say little or nothing. */
static size_t chunk_of(const struct rk_stream *stream)
{
    size_t room = stream->in.capacity - stream->in.size;
    if (stream->held_size >= READ_CHUNK) return READ_CHUNK_LARGE;
    if (stream->in.size >= READ_CHUNK)
        return room > 0 && room < READ_CHUNK_LARGE ? room : READ_CHUNK_LARGE;
    if (stream->in.capacity == 0) return READ_CHUNK_FIRST;
    bool is_enough = !stream->is_filled && room >= READ_CHUNK_FIRST / 2;
    return is_enough && room < READ_CHUNK ? room : READ_CHUNK;
}

/* realloc would also copy the unused end of the old buffer, and make it resident. */
static enum rk_status reserve_input(struct rk_stream *stream, size_t chunk)
{
    struct rk_buf *in = &stream->in, larger;
    if (stream->in_wanted <= in->size + chunk || stream->in_wanted <= in->capacity)
        return rk_buf_reserve(in, chunk);
    rk_buf_init(&larger);
    enum rk_status status = rk_buf_reserve(&larger, stream->in_wanted);
    if (status != RK_OK) return status;
    rk_buf_append_slice(&larger, rk_buf_slice(in));
    rk_buf_fini(in);
    *in = larger;
    return RK_OK;
}

static void receive(struct rk_stream *stream)
{
    if (stream->reader == NULL && !pass_gate(stream)) return;
    if (stream->in_at > 0) {
        stream->in.size -= stream->in_at;
        memmove(stream->in.data, stream->in.data + stream->in_at, stream->in.size);
        stream->in_at = 0;
    }
    if (stream->account.resume != NULL &&
        !rk_account_may_read(&stream->account, stream->in.size + stream->held_size)) {
        rk_stream_pause(stream);
        return;
    }
    size_t chunk = chunk_of(stream);
    if (reserve_input(stream, chunk) != RK_OK) {
        stream->handler->gone(stream, ENOMEM);
        return;
    }
    uint8_t *to = stream->in.data + stream->in.size;
    ssize_t size = stream->tls == NULL ? recv(stream->fd, to, chunk, 0)
                                       : read_secure(stream, to, chunk);
    stream->is_filled = size == (ssize_t)chunk;
    if (size > 0) {
        stream->in.size += (size_t)size;
        stream->streams->bytes_in += (uint64_t)size;
    } else if (size == 0 || (errno != EAGAIN && errno != EINTR)) {
        stream->handler->gone(stream, size == 0 ? 0 : errno);
        return;
    }
    if (stream->in.size == 0) give_back(stream, &stream->in);
    note_size(stream, size > 0);
    show_input(stream);
    if (rk_stream_is_open(stream) && has_more(stream)) rk_stream_again(stream);
}

/* The stream is deferred, and was not served in the last iteration. */
static bool awaits_turn(const struct rk_stream *stream)
{
    return stream->is_deferred && stream->left_in + 1 < stream->streams->turn;
}

static void on_read(evutil_socket_t fd, short what, void *context)
{
    struct rk_stream *stream = context;
    (void)fd;
    (void)what;
    /* Otherwise every poll would report the socket again. */
    if (awaits_turn(stream)) (void)event_del(stream->read_event);
    if (rk_list_is_linked(&stream->left)) return;
    receive(stream);
}

void rk_stream_shake_now(struct rk_stream *stream)
{
    if (stream->gate.tls != NULL && rk_tls_peek(stream->fd) == RK_TLS_FIRST_TLS)
        receive(stream);
}

/* libevent never reports a reset as EV_CLOSED, so a paused stream also polls for one. */
static void watch_closed(struct rk_stream *stream)
{
    static const struct timeval interval = {0, RESET_CHECK_US};
    (void)event_add(stream->closed_event, &interval);
}

static void on_closed(evutil_socket_t fd, short what, void *context)
{
    struct rk_stream *stream = context;
    if (stream->is_paused && ((what & EV_CLOSED) != 0 || rk_socket_is_gone(fd)))
        stream->handler->gone(stream, 0);
}

static ssize_t write_some(struct rk_stream *stream, const void *from, size_t size)
{
    return stream->tls == NULL ? send(stream->fd, from, size, MSG_NOSIGNAL)
                               : write_secure(stream, from, size);
}

/* Small things join; nothing large is moved. */
static bool enqueue(struct rk_stream *stream, struct rk_buf *bytes)
{
    struct queued *last = NULL;
    size_t size = bytes->size;
    if (stream->queue_size > 0)
        last = RK_CONTAINER(stream->queue.prev, struct queued, link);
    if (last != NULL && last->bytes.size + size <= KEEP_BYTES) {
        if (rk_buf_reserve(&last->bytes, size) != RK_OK) return false;
        rk_buf_append_slice(&last->bytes, rk_buf_slice(bytes));
        rk_buf_reset(bytes);
    } else {
        last = rk_calloc(1, sizeof(*last));
        if (last == NULL) return false;
        last->bytes = *bytes;
        rk_buf_init(bytes);
        rk_list_push_back(&stream->queue, &last->link);
    }
    stream->queue_size += size;
    return true;
}

/* The first of the queue takes the place of `out`. */
static void dequeue(struct rk_stream *stream)
{
    struct queued *first = RK_CONTAINER(stream->queue.next, struct queued, link);
    rk_buf_fini(&stream->out);
    stream->out = first->bytes;
    stream->out_at = 0;
    stream->queue_size -= first->bytes.size;
    rk_list_remove(&first->link);
    rk_free(first);
}

static void drop_output(struct rk_stream *stream)
{
    while (stream->queue_size > 0)
        dequeue(stream);
    rk_buf_fini(&stream->out);
    stream->out_at = 0;
}

bool rk_stream_give(struct rk_stream *stream, struct rk_buf *bytes)
{
    struct rk_buf *out = &stream->out;
    RK_ASSERT(bytes->size > 0);
    if (stream->queue_size > 0 || (out->size > 0 && out->size + bytes->size > KEEP_BYTES))
        return enqueue(stream, bytes);
    if (out->size == 0 && bytes->size >= GIVE_BYTES) {
        struct rk_buf empty = *out;
        *out = *bytes;
        *bytes = empty;
        return true;
    }
    if (rk_buf_reserve(out, bytes->size) != RK_OK) return false;
    rk_buf_append_slice(out, rk_buf_slice(bytes));
    rk_buf_reset(bytes);
    return true;
}

static void write_out(struct rk_stream *stream)
{
    size_t end = stream->out.size;
    bool has_moved = false;
    if (end - stream->out_at > WRITE_SHARE) end = stream->out_at + WRITE_SHARE;
    while (stream->out_at < end) {
        const uint8_t *from = stream->out.data + stream->out_at;
        size_t left = end - stream->out_at;
        ssize_t size = write_some(stream, from, left);
        if (size < 0 && errno == EINTR) continue;
        if (size < 0) {
            if (errno == EAGAIN) break;
            /* The reader sees the end in the next turn and tells the owner. */
            (void)shutdown(stream->fd, SHUT_RDWR);
            if (stream->is_paused) watch_closed(stream);
            drop_output(stream);
            note_size(stream, false);
            return;
        }
        stream->out_at += (size_t)size;
        stream->streams->bytes_out += (uint64_t)size;
        has_moved = true;
    }
    if (stream->out_at == stream->out.size && stream->queue_size > 0) dequeue(stream);
    if (stream->out_at < stream->out.size) {
        bool awaits_read = stream->tls != NULL && rk_tls_awaits_read(stream->tls);
        if (awaits_read && stream->is_write_armed) {
            (void)event_del(stream->write_event);
            stream->is_write_armed = false;
        }
        if (!awaits_read && !stream->is_write_armed &&
            event_add(stream->write_event, NULL) == 0)
            stream->is_write_armed = true;
        note_size(stream, has_moved);
        return;
    }
    if (stream->is_busy)
        rk_buf_reset(&stream->out);
    else
        give_back(stream, &stream->out);
    stream->out_at = 0;
    note_size(stream, has_moved);
    if (stream->is_write_armed) (void)event_del(stream->write_event);
    stream->is_write_armed = false;
    if (stream->handler->drained != NULL) stream->handler->drained(stream);
}

static void on_write(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    write_out(context);
}

static void queue_input(struct rk_stream *stream, struct rk_list *list)
{
    if (rk_list_is_linked(&stream->left)) return;
    rk_list_push_back(list, &stream->left);
    stream->left_in = stream->streams->turn;
    stream->is_deferred = list == &stream->streams->bulk;
}

void rk_stream_again(struct rk_stream *stream)
{
    if (rk_stream_is_open(stream)) queue_input(stream, &stream->streams->left);
}

void rk_stream_defer(struct rk_stream *stream)
{
    if (rk_stream_is_open(stream)) queue_input(stream, &stream->streams->bulk);
}

static void serve_queue(struct rk_list *list, const bool *is_late, uint32_t count_max)
{
    for (uint32_t count = 0; count < count_max && (count == 0 || !*is_late); count++) {
        struct rk_list *first = rk_list_first(list);
        if (first == NULL) break;
        struct rk_stream *stream = RK_CONTAINER(first, struct rk_stream, left);
        if (stream->left_in == stream->streams->turn) break; /* it had its share */
        rk_list_remove(first);
        show_input(stream);
        if (!rk_stream_is_open(stream) || rk_list_is_linked(&stream->left)) continue;
        stream->is_deferred = false;
        if (!stream->is_paused) (void)event_add(stream->read_event, NULL);
        if (has_more(stream)) receive(stream);
    }
}

void rk_streams_look(struct rk_streams *streams, const bool *is_late, uint32_t bulk_max)
{
    serve_queue(&streams->left, is_late, UINT32_MAX);
    serve_queue(&streams->bulk, is_late, bulk_max);
    streams->turn++;
}

bool rk_streams_have_input(const struct rk_streams *streams)
{
    return !rk_list_is_empty(&streams->left);
}

bool rk_streams_have_bulk(const struct rk_streams *streams)
{
    return !rk_list_is_empty(&streams->bulk);
}

/* For the first streams of the list. Returns how many it has looked at. */
static size_t write_ahead(struct rk_list *list)
{
    struct rk_tls_piece pieces[RK_TLS_AHEAD_COUNT_MAX];
    size_t count = 0, seen = 0;
    rk_list_each_safe (at, list) {
        const struct rk_stream *stream = RK_CONTAINER(at, struct rk_stream, dirty);
        size_t size = stream->out.size - stream->out_at;
        if (stream->tls != NULL && !stream->is_write_armed && size > 0 &&
            size <= RK_TLS_AHEAD_SIZE_MAX)
            pieces[count++] = (struct rk_tls_piece){
                stream->tls, rk_slice_of(stream->out.data + stream->out_at, size)};
        if (++seen == RK_TLS_AHEAD_COUNT_MAX) break;
    }
    if (count > 1) rk_tls_write_ahead(pieces, count);
    return seen;
}

static void flush(struct rk_list *list)
{
    for (size_t ahead = 0; !rk_list_is_empty(list); ahead--) {
        if (ahead == 0) ahead = write_ahead(list);
        struct rk_stream *stream =
            RK_CONTAINER(rk_list_first(list), struct rk_stream, dirty);
        rk_list_remove(&stream->dirty);
        /* While the socket is full its own event writes. */
        if (!stream->is_write_armed) write_out(stream);
    }
}

void rk_streams_flush_first(struct rk_streams *streams)
{
    flush(&streams->urgent);
}

static void flush_unless(struct rk_streams *streams,
                         bool (*may_wait)(const struct rk_stream *stream))
{
    struct rk_list due;
    rk_list_init(&due);
    rk_list_each_safe (at, &streams->dirty) {
        if (may_wait(RK_CONTAINER(at, struct rk_stream, dirty))) continue;
        rk_list_remove(at);
        rk_list_push_back(&due, at);
    }
    flush(&due);
}

static bool expects_output(const struct rk_stream *stream)
{
    return stream->expects_output;
}

void rk_streams_flush_early(struct rk_streams *streams)
{
    flush_unless(streams, expects_output);
}

static bool may_await_turn(const struct rk_stream *stream)
{
    return awaits_turn(stream) && rk_stream_pending(stream) < GIVE_BYTES;
}

void rk_streams_flush_due(struct rk_streams *streams)
{
    flush(&streams->urgent);
    flush_unless(streams, may_await_turn);
}

void rk_streams_flush(struct rk_streams *streams)
{
    flush(&streams->urgent);
    flush(&streams->dirty);
}

enum rk_status rk_stream_open(struct rk_stream *stream, struct rk_streams *streams, int fd,
                              const struct rk_gate *gate,
                              const struct rk_stream_handler *handler)
{
    memset(stream, 0, sizeof(*stream));
    stream->streams = streams;
    stream->handler = handler;
    stream->gate = *gate;
    stream->fd = -1;
    rk_list_init(&stream->dirty);
    rk_list_init(&stream->left);
    rk_list_init(&stream->queue);
    rk_buf_init(&stream->in);
    rk_buf_init(&stream->out);
    stream->read_event =
        event_new(streams->base, fd, EV_READ | EV_PERSIST, on_read, stream);
    stream->write_event =
        event_new(streams->base, fd, EV_WRITE | EV_PERSIST, on_write, stream);
    stream->closed_event =
        event_new(streams->base, fd, EV_CLOSED | EV_PERSIST, on_closed, stream);
    if (stream->read_event == NULL || stream->write_event == NULL ||
        stream->closed_event == NULL || event_add(stream->read_event, NULL) != 0 ||
        rk_gate_begin(&stream->tls, gate, fd) != RK_OK) {
        rk_stream_close(stream);
        return RK_ENOMEM;
    }
    stream->fd = fd;
    return RK_OK;
}

void rk_stream_count(struct rk_stream *stream, struct rk_buffers *buffers)
{
    rk_account_init(&stream->account, buffers, stream->fd);
    stream->is_counted = true;
}

void rk_stream_finish(struct rk_stream *stream)
{
    if (stream->tls != NULL) rk_tls_finish(stream->tls);
    (void)shutdown(stream->fd, SHUT_WR);
}

static void free_event(struct event **event)
{
    if (*event != NULL) event_free(*event);
    *event = NULL;
}

void rk_stream_close(struct rk_stream *stream)
{
    if (stream->streams == NULL) return;
    free_event(&stream->read_event);
    free_event(&stream->write_event);
    free_event(&stream->closed_event);
    rk_list_remove(&stream->dirty);
    rk_list_remove(&stream->left);
    rk_account_fini(&stream->account);
    rk_prefault_end(&stream->prefault);
    rk_buf_fini(&stream->in);
    drop_output(stream);
    rk_tls_free_link(stream->tls);
    stream->tls = NULL;
    if (stream->fd >= 0) (void)close(stream->fd);
    stream->fd = -1;
    stream->streams = NULL;
}

void rk_stream_touch(struct rk_stream *stream)
{
    if (!rk_stream_is_open(stream)) return;
    note_size(stream, false);
    if (!rk_list_is_linked(&stream->dirty))
        rk_list_push_back(&stream->streams->dirty, &stream->dirty);
}

void rk_stream_touch_first(struct rk_stream *stream)
{
    if (!rk_stream_is_open(stream)) return;
    rk_list_remove(&stream->dirty);
    rk_list_push_front(&stream->streams->urgent, &stream->dirty);
}

void rk_stream_pause(struct rk_stream *stream)
{
    if (stream->is_paused || !rk_stream_is_open(stream)) return;
    stream->is_paused = true;
    (void)event_del(stream->read_event);
    watch_closed(stream);
}

void rk_stream_hold(struct rk_stream *stream)
{
    if (!rk_stream_is_open(stream)) return;
    stream->is_paused = true;
    (void)event_del(stream->read_event);
    (void)event_del(stream->closed_event);
}

void rk_stream_resume(struct rk_stream *stream)
{
    if (!stream->is_paused || !rk_stream_is_open(stream)) return;
    stream->is_paused = false;
    (void)event_del(stream->closed_event);
    (void)event_add(stream->read_event, NULL);
    if (stream->in.size > 0 || has_more(stream)) rk_stream_again(stream);
}

bool rk_socket_is_gone(int fd)
{
    struct pollfd state = {.fd = fd}; /* POLLERR and POLLHUP need no request */
    return poll(&state, 1, 0) == 1;
}

void rk_socket_probe_idle(int fd)
{
    /* With TCP_USER_TIMEOUT, Linux ignores TCP_KEEPCNT, and closes the connection once that
     * time has passed without a response. */
    int idle_s = 15, interval_s = 5;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
}

void rk_socket_tune(int fd, unsigned user_timeout_ms)
{
    int yes = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &yes, sizeof(yes));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &user_timeout_ms,
                     sizeof(user_timeout_ms));
}
