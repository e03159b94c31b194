/* TLS for evhttp, which reads and writes plain text only.
 *
 * Its descriptor of a connection becomes one end of a pair of sockets, and the other end
 * stands for the client. So whatever else is done with that descriptor (to see that a
 * client left, to end an answer) means the same as without TLS. What is said goes past
 * them, from buffer to buffer, which saves four system calls a request. Only where evhttp
 * does not read, or has written by itself, it goes through them, and then all behind it
 * does until they are empty. */
#include "rukund/http/http_internal.h"

#include "base/alloc.h"

#include <errno.h>
#include <event2/bufferevent.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    FIRST_SECONDS = 10,   /* for the first byte */
    PASS_MAX = 256 << 10, /* bytes that wait on either side */
    PIECE = 64 << 10,     /* of an answer; a larger one goes on as evhttp writes it */
    USER_TIMEOUT_MS = 30000,
};

struct http_relay {
    struct rk_list link; /* in http->relays */
    struct rk_http *http;
    struct http_connection *connection; /* evhttp's; NULL: it is gone */
    struct rk_list answer;              /* in http->answered: there is some of it to pass */
    struct rk_stream client;
    struct rk_stream server; /* to evhttp */
    bool has_sent;           /* something of the client through the pair of sockets */
    bool has_answered;       /* likewise evhttp */
    bool is_taking;
};

const struct rk_stream *rk_http_client(const struct http_connection *connection)
{
    return connection->relay != NULL ? &connection->relay->client : NULL;
}

static struct bufferevent *buffer_of(const struct http_relay *relay)
{
    return evhttp_connection_get_bufferevent(relay->connection->of);
}

static void on_answer(struct evbuffer *output, const struct evbuffer_cb_info *info,
                      void *context)
{
    struct http_relay *relay = context;
    (void)output;
    relay->has_answered |= info->n_deleted > 0 && !relay->is_taking;
    if (info->n_added > 0 && !rk_list_is_linked(&relay->answer))
        rk_list_push_back(&relay->http->answered, &relay->answer);
}

void rk_http_relay_leave(struct http_connection *connection)
{
    struct http_relay *relay = connection->relay;
    if (relay == NULL) return;
    (void)evbuffer_remove_cb(bufferevent_get_output(buffer_of(relay)), on_answer, relay);
    rk_list_remove(&relay->answer);
    relay->connection = NULL;
    connection->relay = NULL;
}

void rk_http_relay_resume(const struct http_connection *connection)
{
    if (connection->relay != NULL) rk_stream_resume(&connection->relay->client);
}

static void relay_free(struct http_relay *relay)
{
    if (relay->connection != NULL) rk_http_relay_leave(relay->connection);
    rk_list_remove(&relay->link);
    rk_stream_close(&relay->client);
    rk_stream_close(&relay->server);
    rk_free(relay);
}

/* Small answers leave together at the end of the turn; most of the rest at once. */
static size_t pass(struct rk_stream *to, struct rk_slice in)
{
    bool can_wait = to->tls != NULL && in.size <= RK_TLS_AHEAD_SIZE_MAX &&
                    rk_buf_reserve(&to->out, in.size) == RK_OK;
    size_t done = can_wait ? 0 : rk_stream_write(to, in), left = in.size - done;
    size_t room = rk_stream_pending(to) < PASS_MAX ? PASS_MAX - rk_stream_pending(to) : 0;
    size_t size = left < room ? left : room;
    if (size == 0 || rk_buf_reserve(&to->out, size) != RK_OK) return done;
    rk_buf_append(&to->out, in.data + done, size);
    rk_stream_touch(to);
    return done + size;
}

/* Whether there are bytes between the sockets: those that were sent, or those to be read.
 */
static bool holds(const struct rk_stream *stream, unsigned long which)
{
    int size = 0;
    return ioctl(stream->fd, which, &size) != 0 || size > 0;
}

/* False: evhttp does not read, or has to read other bytes before. */
static bool hand_over(struct http_relay *relay, struct rk_slice in)
{
    if (relay->connection == NULL) return false;
    struct bufferevent *buffer = buffer_of(relay);
    struct evbuffer *input = bufferevent_get_input(buffer);
    if ((bufferevent_get_enabled(buffer) & EV_READ) == 0) return false;
    if (relay->has_sent &&
        (rk_stream_pending(&relay->server) > 0 || holds(&relay->server, SIOCOUTQ)))
        return false;
    relay->has_sent = false;
    (void)bufferevent_enable(buffer, EV_READ); /* its time for reading begins anew */
    /* A bufferevent keeps the end of its input frozen but for its own reads. */
    (void)evbuffer_unfreeze(input, 0);
    bool is_taken = evbuffer_add(input, in.data, in.size) == 0;
    (void)evbuffer_freeze(input, 0);
    if (!is_taken) return false;
    bufferevent_trigger(buffer, EV_READ, 0);
    return true;
}

static size_t from_client(struct rk_stream *stream, struct rk_slice in)
{
    struct http_relay *relay = RK_CONTAINER(stream, struct http_relay, client);
    if (relay->connection != NULL && relay->connection->account.is_waiting) {
        rk_stream_pause(stream);
        return 0;
    }
    if (hand_over(relay, in)) return in.size;
    relay->has_sent = true;
    size_t size = pass(&relay->server, in);
    if (size < in.size) rk_stream_pause(stream);
    return size;
}

/* Before evhttp has a chance to write. It finds out when it tries to, and what is left then
 * goes its way. */
static void pass_answer(struct http_relay *relay)
{
    struct rk_buf *bytes = &relay->http->worker->scratch;
    struct evbuffer *output = bufferevent_get_output(buffer_of(relay));
    size_t size = evbuffer_get_length(output);
    if (!rk_stream_is_open(&relay->client) || size == 0 ||
        (relay->has_answered &&
         (relay->server.in.size > 0 || holds(&relay->server, FIONREAD))))
        return;
    relay->has_answered = false;
    if (size > PIECE) size = PIECE;
    rk_buf_reset(bytes);
    uint8_t *to = rk_buf_extend(bytes, size);
    /* Likewise the front of its output. */
    (void)evbuffer_unfreeze(output, 1);
    relay->is_taking = true;
    if (to != NULL && evbuffer_copyout(output, to, size) == (ssize_t)size)
        (void)evbuffer_drain(output, pass(&relay->client, rk_slice_of(to, size)));
    relay->is_taking = false;
    (void)evbuffer_freeze(output, 1);
}

void rk_http_relays_run(struct rk_http *http)
{
    while (!rk_list_is_empty(&http->answered)) {
        struct rk_list *first = rk_list_first(&http->answered);
        rk_list_remove(first);
        pass_answer(RK_CONTAINER(first, struct http_relay, answer));
    }
}

static size_t from_server(struct rk_stream *stream, struct rk_slice in)
{
    struct http_relay *relay = RK_CONTAINER(stream, struct http_relay, server);
    if (!rk_stream_is_open(&relay->client)) return in.size; /* nobody reads it */
    size_t size = pass(&relay->client, in);
    if (size < in.size) rk_stream_hold(stream);
    return size;
}

/* What the client said before it left is still said to evhttp. */
static void client_gone(struct rk_stream *stream, int error_number)
{
    struct http_relay *relay = RK_CONTAINER(stream, struct http_relay, client);
    struct rk_worker *worker = relay->http->worker;
    rk_secure_refused(worker->listeners, "http", stream, error_number);
    rk_stream_close(stream);
    if (rk_stream_is_open(&relay->server) && rk_stream_pending(&relay->server) > 0)
        rk_stream_resume(&relay->server);
    else
        relay_free(relay);
}

static void server_gone(struct rk_stream *stream, int error_number)
{
    struct http_relay *relay = RK_CONTAINER(stream, struct http_relay, server);
    (void)error_number;
    rk_stream_close(stream);
    if (!rk_stream_is_open(&relay->client) || rk_stream_pending(&relay->client) == 0)
        relay_free(relay);
}

static void client_drained(struct rk_stream *stream)
{
    struct http_relay *relay = RK_CONTAINER(stream, struct http_relay, client);
    if (rk_stream_is_open(&relay->server))
        rk_stream_resume(&relay->server);
    else
        relay_free(relay);
}

static void server_drained(struct rk_stream *stream)
{
    struct http_relay *relay = RK_CONTAINER(stream, struct http_relay, server);
    if (rk_stream_is_open(&relay->client))
        rk_stream_resume(&relay->client);
    else
        relay_free(relay);
}

static const struct rk_stream_handler client_handler = {from_client, client_gone,
                                                        client_drained};
static const struct rk_stream_handler server_handler = {from_server, server_gone,
                                                        server_drained};

/* Takes both descriptors over, also when it fails. */
static bool relay_open(struct http_connection *connection, int client, int server)
{
    struct rk_http *http = connection->http;
    struct rk_worker *worker = http->worker;
    struct http_relay *relay = rk_calloc(1, sizeof(*relay));
    if (relay == NULL || rk_stream_open(&relay->client, &worker->streams, client,
                                        &client_handler) != RK_OK) {
        (void)close(client);
        (void)close(server);
        rk_free(relay);
        return false;
    }
    relay->http = http;
    relay->connection = connection;
    connection->relay = relay;
    rk_list_init(&relay->answer);
    (void)evbuffer_add_cb(bufferevent_get_output(buffer_of(relay)), on_answer, relay);
    rk_list_push_back(&http->relays, &relay->link);
    enum rk_status status =
        rk_stream_open(&relay->server, &worker->streams, server, &server_handler);
    if (status != RK_OK) (void)close(server);
    if (status == RK_OK)
        status = rk_stream_secure(&relay->client, worker->listeners->secure.tls,
                                  RK_TLS_TAKES_CLIENT, NULL);
    if (status != RK_OK) {
        relay_free(relay);
        return false;
    }
    rk_stream_count(&relay->client, &worker->buffers);
    rk_stream_count(&relay->server, &worker->buffers);
    return true;
}

/* fd stays evhttp's, and is another socket from now on. */
static bool begin(struct http_connection *connection, int fd)
{
    int pair[2];
    int client = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (client < 0) return false;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0) {
        (void)close(client);
        return false;
    }
    bool is_moved = dup3(pair[0], fd, O_CLOEXEC) == fd;
    (void)close(pair[0]);
    rk_socket_tune(client, USER_TIMEOUT_MS);
    return relay_open(connection, client, pair[1]) && is_moved;
}

static void refuse(struct http_connection *connection, int fd)
{
    static const char head[] = "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n"
                               "Content-Type: application/problem+json\r\n\r\n";
    struct rk_worker *worker = connection->http->worker;
    struct rk_buf *text = &worker->reply_buf;
    struct rk_reply reply;
    rk_secure_refused(worker->listeners, "http", NULL, EPROTONOSUPPORT);
    rk_reply_problem(&reply, RK_OP_NONE, RK_EINVAL, NULL, "%s",
                     "this port accepts TLS only: use https://");
    rk_buf_reset(text);
    rk_arena_reset(&worker->reply_arena);
    rk_buf_append_string(text, head);
    if (rk_reply_to_json(text, &reply, &worker->reply_arena) == RK_OK)
        (void)send(fd, text->data, text->size, MSG_NOSIGNAL);
    connection->is_refused = true;
}

static void on_first(evutil_socket_t fd, short what, void *context)
{
    struct http_connection *connection = context;
    struct evhttp_connection *of = connection->of;
    const struct rk_stream_door *door =
        &connection->http->worker->listeners->secure.clients;
    bool is_late = (what & EV_TIMEOUT) != 0, is_good = !is_late;
    enum rk_tls_first first = is_late ? RK_TLS_FIRST_END : rk_tls_peek(fd);
    if (first == RK_TLS_FIRST_NONE) return;
    event_free(connection->first);
    connection->first = NULL;
    if (first == RK_TLS_FIRST_TLS) {
        is_good = begin(connection, fd);
    } else if (first == RK_TLS_FIRST_PLAIN) {
        connection->http->worker->streams.plain_count++;
        is_good = door->takes_plain;
        if (!is_good) refuse(connection, fd);
    }
    if (is_good)
        (void)bufferevent_enable(evhttp_connection_get_bufferevent(of), EV_READ);
    else
        evhttp_connection_free(of);
}

void rk_http_expect(struct http_connection *connection)
{
    static const struct timeval patience = {FIRST_SECONDS, 0};
    struct bufferevent *buffer = evhttp_connection_get_bufferevent(connection->of);
    struct rk_worker *worker = connection->http->worker;
    if (worker->listeners->secure.tls == NULL) return;
    (void)bufferevent_disable(buffer, EV_READ);
    connection->first = event_new(worker->base, bufferevent_getfd(buffer),
                                  EV_READ | EV_PERSIST, on_first, connection);
    if (connection->first == NULL || event_add(connection->first, &patience) != 0)
        evhttp_connection_free(connection->of);
}

void rk_http_relays_free(struct rk_http *http)
{
    rk_list_each_safe (link, &http->relays)
        relay_free(RK_CONTAINER(link, struct http_relay, link));
}
