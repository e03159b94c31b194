/* Connections of evhttp: what it does not tell of them by itself, and how they end.
 *
 * A socket that is closed while its client still sends is reset, and the reset overtakes
 * the answer: a client whose body is too large sees a broken pipe, not the 413. So where
 * something was left unread a second descriptor keeps the socket open. The first one ends
 * the answer; what comes after that is read and thrown away, within bounds. */
#include "rukund/http/http_internal.h"

#include "base/alloc.h"

#include <errno.h>
#include <event2/bufferevent.h>
#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    UNREAD_MAX = 64, /* at a time; others are closed at once */
    UNREAD_SECONDS = 30,
    UNREAD_IDLE_SECONDS = 5,
    UNREAD_BYTES_MAX = 256 << 20,
    UNREAD_TURN_BYTES = 1 << 20, /* then others have their turn */
};

/* The unread rest of a connection whose answer is out. */
struct http_unread {
    struct rk_list link; /* in http->unread */
    struct rk_http *http;
    struct event *event;
    int fd;
    size_t size;
    uint64_t until_us;
};

static void unread_free(struct http_unread *unread)
{
    rk_list_remove(&unread->link);
    unread->http->unread_count--;
    if (unread->event != NULL) event_free(unread->event);
    (void)close(unread->fd);
    rk_free(unread);
}

static void on_unread(evutil_socket_t fd, short what, void *context)
{
    struct http_unread *unread = context;
    char bytes[1 << 16];
    ssize_t size = 0;
    if ((what & EV_TIMEOUT) != 0 || rk_worker_us() > unread->until_us) {
        unread_free(unread);
        return;
    }
    for (size_t turn = 0; turn < UNREAD_TURN_BYTES; turn += (size_t)size) {
        size = recv(fd, bytes, sizeof(bytes), 0);
        if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
        if (size > 0) unread->size += (size_t)size;
        if (size > 0 && unread->size < UNREAD_BYTES_MAX) continue;
        unread_free(unread);
        return;
    }
}

static void take_unread(struct rk_http *http, int fd)
{
    static const struct timeval idle = {UNREAD_IDLE_SECONDS, 0};
    if (http->unread_count >= UNREAD_MAX) return;
    struct http_unread *unread = rk_calloc(1, sizeof(*unread));
    if (unread == NULL) return;
    unread->http = http;
    unread->until_us = rk_worker_us() + UNREAD_SECONDS * UINT64_C(1000000);
    unread->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (unread->fd < 0) {
        rk_free(unread);
        return;
    }
    rk_list_push_back(&http->unread, &unread->link);
    http->unread_count++;
    unread->event =
        event_new(http->worker->base, unread->fd, EV_READ | EV_PERSIST, on_unread, unread);
    if (unread->event == NULL || event_add(unread->event, &idle) != 0) unread_free(unread);
}

static void connection_free(struct http_connection *connection)
{
    rk_list_remove(&connection->link);
    rk_list_remove(&connection->doubt.link);
    rk_http_relay_leave(connection);
    rk_account_fini(&connection->account);
    rk_http_forget_token(connection);
    rk_caller_leave(&connection->http->worker->metrics.clients, connection->client);
    rk_strangers_leave(&connection->http->worker->listeners->strangers,
                       &connection->stranger);
    if (connection->node.key.size > 0)
        rk_map_remove(&connection->http->made, &connection->node);
    if (connection->first != NULL) event_free(connection->first);
    rk_free(connection);
}

static void on_closed(struct evhttp_connection *of, void *context)
{
    struct http_connection *connection = context;
    struct bufferevent *buffer = evhttp_connection_get_bufferevent(of);
    if (connection->closed != NULL) connection->closed(of, connection->closed_context);
    /* evhttp would close the socket first, and take its number out of epoll later, when it
     * may be another thread's. */
    (void)bufferevent_disable(buffer, EV_READ | EV_WRITE);
    if (connection->is_refused || evbuffer_get_length(bufferevent_get_input(buffer)) > 0)
        take_unread(connection->http, bufferevent_getfd(buffer));
    rk_listeners_charge(connection->http->listener->listeners);
    rk_http_buffers_leave(connection);
    connection_free(connection);
}

/* Takes the socket out of evhttp's hands, which would end what is said on it: there is
 * something else in its place. -1: it can not be done. */
static int take_socket(struct bufferevent *buffer)
{
    int fd = bufferevent_getfd(buffer), own = -1, other = eventfd(0, EFD_CLOEXEC);
    (void)bufferevent_disable(buffer, EV_READ | EV_WRITE);
    if (other >= 0) own = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (own >= 0 && dup3(other, fd, O_CLOEXEC) != fd) {
        (void)close(own);
        own = -1;
    }
    if (other >= 0) (void)close(other);
    return own;
}

/* False: it was one too many, and is gone. */
static bool admit(struct http_connection *connection)
{
    struct rk_listener *listener = connection->http->listener;
    struct bufferevent *buffer = evhttp_connection_get_bufferevent(connection->of);
    connection->stranger.overdue = rk_http_late;
    if (rk_strangers_take(listener, &connection->stranger, bufferevent_getfd(buffer)))
        return true;
    int fd = take_socket(buffer);
    evhttp_connection_free(connection->of);
    if (fd >= 0) rk_strangers_refuse(listener, fd);
    return false;
}

void rk_http_late(struct rk_stranger *stranger)
{
    struct http_connection *connection =
        RK_CONTAINER(stranger, struct http_connection, stranger);
    /* evhttp sees the end, and frees what it has. */
    struct bufferevent *buffer = evhttp_connection_get_bufferevent(connection->of);
    (void)shutdown(bufferevent_getfd(buffer), SHUT_RDWR);
}

/* evhttp has made its connection of the bufferevent, and is what that calls back. */
static void on_made(evutil_socket_t fd, short what, void *context)
{
    struct http_connection *connection = context;
    void *of = NULL;
    (void)fd;
    (void)what;
    bufferevent_getcb(connection->buffer, NULL, NULL, NULL, &of);
    (void)bufferevent_decref(connection->buffer);
    connection->buffer = NULL;
    connection->of = of;
    if (of == NULL) {
        connection_free(connection);
        return;
    }
    connection->number = (uintptr_t)of;
    connection->node.key = rk_slice_of(&connection->number, sizeof(connection->number));
    if (rk_map_insert(&connection->http->made, &connection->node) != RK_OK)
        connection->node.key = RK_SLICE_EMPTY;
    evhttp_connection_set_closecb(of, on_closed, connection);
    rk_http_buffers_watch(connection);
    if (admit(connection)) rk_http_expect(connection);
}

struct bufferevent *rk_http_bufferevent(struct event_base *base, void *context)
{
    struct rk_http *http = context;
    struct bufferevent *buffer = bufferevent_socket_new(base, -1, 0);
    struct http_connection *connection = rk_calloc(1, sizeof(*connection));
    /* Made for a connection that was just accepted: the moment to look whether that was
     * the last one there is room for. */
    rk_listener_check_descriptors(http->listener);
    if (buffer == NULL || connection == NULL ||
        event_base_once(base, -1, EV_TIMEOUT, on_made, connection, NULL) != 0) {
        if (buffer != NULL) bufferevent_free(buffer);
        rk_free(connection);
        return NULL;
    }
    connection->http = http;
    connection->buffer = buffer;
    bufferevent_incref(buffer);
    rk_list_push_back(&http->connections, &connection->link);
    http->listener->metrics.accepted++;
    rk_listeners_charge(http->listener->listeners);
    rk_http_watch_pages(connection, bufferevent_get_output(buffer));
    rk_http_watch_stranger(connection, buffer);
    return buffer;
}

static struct http_connection *find(const struct rk_http *http,
                                    struct evhttp_connection *of)
{
    uintptr_t number = (uintptr_t)of;
    struct rk_map_node *node =
        rk_map_find(&http->made, rk_slice_of(&number, sizeof(number)));
    return node != NULL ? RK_CONTAINER(node, struct http_connection, node) : NULL;
}

struct http_connection *rk_http_connection(const struct http_request *in)
{
    return find(in->http, evhttp_request_get_connection(in->request));
}

struct rk_caller *rk_http_caller(const struct http_request *in)
{
    struct http_connection *connection = rk_http_connection(in);
    if (connection == NULL) return NULL;
    if (connection->client == NULL) {
        const char *name = rk_http_header(in->request, "User-Agent");
        connection->client =
            rk_callers_take_program(&in->http->worker->metrics.clients,
                                    rk_slice_of_string(name != NULL ? name : ""));
    }
    return connection->client;
}

void rk_http_on_close(struct rk_http *http, struct evhttp_connection *of,
                      void (*closed)(struct evhttp_connection *of, void *context),
                      void *context)
{
    struct http_connection *connection = find(http, of);
    if (connection == NULL) return;
    connection->closed = closed;
    connection->closed_context = context;
}

/* EV_READ reports a reset at once, and needs no timer. */
struct event *rk_http_watch_client(struct rk_http *http, struct evhttp_request *request,
                                   event_callback_fn callback, void *context)
{
    struct evhttp_connection *of = evhttp_request_get_connection(request);
    int fd = bufferevent_getfd(evhttp_connection_get_bufferevent(of));
    struct event *watch =
        event_new(http->worker->base, fd, EV_READ | EV_CLOSED, callback, context);
    if (watch != NULL) (void)event_add(watch, NULL);
    return watch;
}

bool rk_http_has_left(struct event *watch, short what)
{
    int fd = event_get_fd(watch);
    if (rk_socket_is_gone(fd, what)) return true;
    /* A pipelined request keeps the socket readable. */
    (void)event_assign(watch, event_get_base(watch), fd, EV_CLOSED,
                       event_get_callback(watch), event_get_callback_arg(watch));
    rk_socket_watch(watch);
    return false;
}

void rk_http_connections_free(struct rk_http *http)
{
    rk_list_each_safe (link, &http->connections) {
        struct http_connection *connection =
            RK_CONTAINER(link, struct http_connection, link);
        if (connection->buffer != NULL) (void)bufferevent_decref(connection->buffer);
        connection_free(connection);
    }
    rk_map_fini(&http->made);
    rk_list_each_safe (link, &http->unread)
        unread_free(RK_CONTAINER(link, struct http_unread, link));
}
