/* The life of a client connection, whatever its protocol. */
#include "rukund/listener/listener.h"

#include "base/alloc.h"

#include <errno.h>
#include <event2/event.h>
#include <unistd.h>

enum { REQUESTS_PER_ITERATION = 32 }; /* of one connection */

static struct rk_connection *connection_of(struct rk_stream *stream)
{
    return RK_CONTAINER(stream, struct rk_connection, stream);
}

void rk_connection_close(struct rk_connection *connection, bool is_lost)
{
    struct rk_listener *listener = connection->listener;
    if (listener->protocol->closed != NULL) listener->protocol->closed(connection, is_lost);
    rk_access_logout(&connection->login);
    rk_caller_leave(&listener->services->metrics->clients, connection->client);
    rk_connection_trust(connection);
    rk_list_remove(&connection->doubt.link);
    rk_list_remove(&connection->link);
    if (connection->timer != NULL) event_free(connection->timer);
    listener->metrics.connections--;
    rk_stream_close(&connection->stream);
    rk_free(connection);
}

static void on_timeout(evutil_socket_t fd, short what, void *context)
{
    static const struct linger reset = {.l_onoff = 1};
    struct rk_connection *connection = context;
    (void)fd;
    (void)what;
    if (connection->is_closing)
        (void)setsockopt(connection->stream.fd, SOL_SOCKET, SO_LINGER, &reset,
                         sizeof(reset));
    rk_connection_close(connection, false);
}

void rk_connection_set_timeout(struct rk_connection *connection, unsigned timeout_ms)
{
    struct timeval timeout = {timeout_ms / 1000, (suseconds_t)(timeout_ms % 1000 * 1000)};
    if (connection->timer == NULL)
        connection->timer =
            event_new(connection->stream.streams->base, -1, 0, on_timeout, connection);
    if (connection->timer == NULL || event_add(connection->timer, &timeout) != 0)
        (void)shutdown(connection->stream.fd, SHUT_RDWR);
}

void rk_connection_finish(struct rk_connection *connection, unsigned timeout_ms)
{
    connection->is_closing = true;
    rk_stream_resume(&connection->stream);
    rk_stream_touch(&connection->stream);
    rk_connection_set_timeout(connection, timeout_ms);
}

void rk_connection_update(struct rk_connection *connection)
{
    const struct rk_protocol *protocol = connection->listener->protocol;
    struct rk_stream *stream = &connection->stream;
    size_t pending = rk_stream_pending(stream);
    if (connection->is_closing) return;
    if (pending > RK_OUTPUT_MAX) {
        rk_connection_finish(connection, 0);
        return;
    }
    enum rk_flow flow = protocol->flow != NULL ? protocol->flow(connection) : RK_FLOW_READ;
    if (pending > RK_OUTPUT_PAUSE || stream->account.is_waiting ||
        rk_list_is_linked(&connection->doubt.link))
        flow = RK_FLOW_PAUSE;
    if (flow == RK_FLOW_READ)
        rk_stream_resume(stream);
    else if (flow == RK_FLOW_PAUSE && connection->is_input_ended)
        rk_stream_hold(stream);
    else if (flow == RK_FLOW_PAUSE)
        rk_stream_pause(stream);
}

static void on_login_ready(struct rk_doubt *doubt)
{
    struct rk_connection *connection = RK_CONTAINER(doubt, struct rk_connection, doubt);
    const struct rk_protocol *protocol = connection->listener->protocol;
    connection->is_login_final = true;
    if (protocol->login_ready != NULL) protocol->login_ready(connection);
    rk_connection_update(connection);
}

enum rk_status rk_connection_login(struct rk_connection *connection, struct rk_login *out,
                                   struct rk_slice token, struct rk_reply *problem)
{
    struct rk_access *access = connection->listener->services->access;
    struct rk_stream *stream = &connection->stream;
    bool is_final = connection->is_login_final;
    connection->is_login_final = false;
    enum rk_status status = token.size == 0 && stream->tls != NULL
                                ? rk_access_login_tls(access, out, stream->tls, is_final)
                                : rk_access_login(access, out, token, is_final);
    if (status == RK_OK) {
        out->fd = stream->fd;
    } else if (status == RK_EBUSY) {
        connection->doubt = (struct rk_doubt){.fd = stream->fd, .settled = on_login_ready};
        rk_access_doubt(access, &connection->doubt);
        rk_connection_update(connection);
    } else {
        rk_access_refuse(access, stream->fd, is_final && connection->doubt.is_answered,
                         problem);
    }
    return status;
}

void rk_connection_heard(struct rk_connection *connection)
{
    rk_list_remove(&connection->stranger.link);
}

void rk_connection_trust(struct rk_connection *connection)
{
    rk_strangers_leave(&connection->listener->listeners->strangers, &connection->stranger);
}

static size_t on_data(struct rk_stream *stream, struct rk_slice in)
{
    struct rk_connection *connection = connection_of(stream);
    const struct rk_listener *listener = connection->listener;
    size_t at = 0;
    for (int count = 0; at < in.size && !connection->is_closing && !stream->is_paused;
         count++) {
        if (count == REQUESTS_PER_ITERATION ||
            (count > 0 && listener->services->reactor->is_late)) {
            rk_stream_again(stream);
            break;
        }
        size_t used =
            listener->protocol->read(connection, rk_slice_of(in.data + at, in.size - at));
        if (used == 0) break;
        at += used;
        rk_connection_update(connection);
    }
    return connection->is_closing ? in.size : at;
}

static void reject_plaintext(struct rk_connection *connection)
{
    const struct rk_protocol *protocol = connection->listener->protocol;
    struct rk_reply problem;
    rk_reply_problem(&problem, RK_OP_NONE, protocol->plaintext_status, NULL,
                     "this port accepts TLS only: use %s://", protocol->tls_scheme);
    if (protocol->reject(connection->listener, &connection->stream.out, &problem) != RK_OK)
        rk_buf_reset(&connection->stream.out);
    rk_connection_finish(connection, RK_LINGER_MS);
}

static void on_gone(struct rk_stream *stream, int error_number)
{
    struct rk_connection *connection = connection_of(stream);
    const struct rk_protocol *protocol = connection->listener->protocol;
    struct rk_listeners *listeners = connection->listener->listeners;
    rk_secure_refused(listeners, protocol->name, stream, error_number);
    if (error_number == EPROTONOSUPPORT) {
        reject_plaintext(connection);
    } else if (error_number == 0 && protocol->input_ended != NULL &&
               protocol->input_ended(connection)) {
        connection->is_input_ended = true;
        rk_stream_hold(stream);
    } else {
        rk_connection_close(connection, true);
        rk_listeners_charge(listeners);
    }
}

static void on_drained(struct rk_stream *stream)
{
    struct rk_connection *connection = connection_of(stream);
    const struct rk_listener *listener = connection->listener;
    if (listener->protocol->drained != NULL && listener->protocol->drained(connection))
        return;
    rk_calls_go_on(listener->services->calls, &connection->behind);
    if (!connection->is_closing) {
        rk_connection_update(connection);
        return;
    }
    rk_stream_finish(stream);
    rk_stream_resume(stream);
}

static void on_buffer_space(struct rk_account *account)
{
    struct rk_connection *connection =
        RK_CONTAINER(account, struct rk_connection, stream.account);
    rk_stream_resume(&connection->stream);
    rk_connection_update(connection);
}

static void on_overdue(struct rk_stranger *stranger)
{
    struct rk_connection *connection =
        RK_CONTAINER(stranger, struct rk_connection, stranger);
    connection->listener->metrics.refused++;
    rk_connection_close(connection, false);
}

static bool has_capacity(const struct rk_listener *listener, int fd)
{
    uint64_t max = listener->connections_max;
    return (listener->protocol->defers_accept ||
            fd < listener->listeners->descriptor_max) &&
           (max == 0 || listener->metrics.connections < max);
}

void rk_connection_accept(struct rk_listener *listener, int fd)
{
    static const struct rk_stream_handler handler = {on_data, on_gone, on_drained};
    const struct rk_protocol *protocol = listener->protocol;
    const struct rk_services *services = listener->services;
    struct rk_connection *connection =
        has_capacity(listener, fd) ? rk_calloc(1, protocol->connection_size) : NULL;
    if (connection == NULL) {
        listener->metrics.refused++;
        (void)close(fd);
        return;
    }
    connection->listener = listener;
    connection->stranger.overdue = on_overdue;
    if (!rk_strangers_take(listener, &connection->stranger, fd)) {
        rk_strangers_refuse(listener, fd);
        rk_free(connection);
        return;
    }
    rk_socket_tune(fd, protocol->user_timeout_ms);
    if (rk_stream_open(&connection->stream, services->streams, fd, &handler) != RK_OK) {
        rk_connection_trust(connection);
        (void)close(fd);
        rk_free(connection);
        return;
    }
    rk_stream_count(&connection->stream, services->buffers);
    connection->stream.account.resume = on_buffer_space;
    rk_stream_expect(&connection->stream, &listener->listeners->secure.clients);
    rk_list_init(&connection->behind);
    rk_list_push_back(&listener->connections, &connection->link);
    listener->metrics.connections++;
    listener->metrics.accepted++;
    if (protocol->accepted != NULL) protocol->accepted(connection);
}
