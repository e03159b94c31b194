/* The life of a client connection, whatever its protocol. */
#include "rukund/listener/listener_internal.h"

#include "base/alloc.h"

#include <errno.h>
#include <event2/event.h>
#include <unistd.h>

enum {
    REQUESTS_PER_ITERATION = 32,    /* of one connection */
    BYTES_PER_ITERATION = 32 << 10, /* likewise, plus the rest of the last request */
    BULK_US = 100000,  /* how long a connection that exceeded these counts as bulk */
    REJECTED_MAX = 64, /* that are sent the reason at a time; others are closed at once */
    RETRY_AFTER_MS = 1000,
    CROWD_COUNT = 256, /* of connections; see rk_streams.is_crowded */
};

static void send_rejection(struct rk_connection *connection, const struct rk_reply *problem)
{
    struct rk_listener *listener = connection->listener;
    struct rk_buf *out = &connection->stream.out;
    if (listener->protocol->reject(listener, out, problem) != RK_OK || out->is_failed)
        rk_buf_reset(out);
    rk_connection_finish(connection, RK_LINGER_MS);
}

/* A TLS client gets an alert, which costs no handshake. */
static void reject_over_limit(struct rk_connection *connection, bool is_tls)
{
    static const uint8_t user_canceled[] = {21, 3, 1, 0, 2, 2, 90};
    struct rk_reply problem;
    if (connection->listener->listeners->secure.tls != NULL && is_tls) {
        rk_buf_append(&connection->stream.out, user_canceled, sizeof(user_canceled));
        rk_connection_finish(connection, RK_LINGER_MS);
        return;
    }
    rk_reply_problem(&problem, RK_OP_NONE, RK_EBUSY, NULL,
                     "too many unauthenticated connections from this address; authenticate "
                     "or close some, then retry");
    problem.retry_after_ms = RETRY_AFTER_MS;
    send_rejection(connection, &problem);
}

/* Replaces the real protocol for a client that is over the limit for its address. It has no
 * hooks, and its gate admits nobody. */
static const struct rk_protocol rejected = {.name = "rejected"};
static const struct rk_gate closed_gate;

static struct rk_connection *connection_of(struct rk_stream *stream)
{
    return RK_CONTAINER(stream, struct rk_connection, stream);
}

static void client_count_add(struct rk_listeners *listeners, int change)
{
    listeners->client_count += (uint32_t)change;
    listeners->services->streams->is_crowded = listeners->client_count > CROWD_COUNT;
}

void rk_connection_close(struct rk_connection *connection, bool is_lost)
{
    struct rk_listener *listener = connection->listener;
    if (connection->protocol->closed != NULL)
        connection->protocol->closed(connection, is_lost);
    rk_access_logout(&connection->login);
    rk_caller_leave(&listener->services->metrics->clients, connection->client);
    rk_connection_trust(connection);
    rk_list_remove(&connection->doubt.link);
    rk_list_remove(&connection->link);
    if (connection->timer != NULL) event_free(connection->timer);
    if (connection->protocol == &rejected)
        listener->listeners->rejected_count--;
    else
        listener->metrics.connections--;
    client_count_add(listener->listeners, -1);
    listener->listeners->unread_count -= !connection->has_input;
    rk_stream_close(&connection->stream);
    rk_free(connection);
}

static void on_timeout(evutil_socket_t fd, short what, void *context)
{
    static const struct linger reset = {.l_onoff = 1};
    struct rk_connection *connection = context;
    (void)fd;
    (void)what;
    if (!connection->is_closing && connection->protocol->timed_out != NULL &&
        connection->protocol->timed_out(connection))
        return;
    if (connection->is_closing && connection->protocol != &rejected)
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
    const struct rk_protocol *protocol = connection->protocol;
    struct rk_stream *stream = &connection->stream;
    size_t pending = rk_stream_pending(stream);
    if (connection->is_closing || connection->is_reading) return;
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
    const struct rk_protocol *protocol = connection->protocol;
    connection->is_login_final = true;
    if (protocol->login_ready != NULL) protocol->login_ready(connection);
    rk_connection_update(connection);
}

enum rk_status rk_connection_login(struct rk_connection *connection, struct rk_login *out,
                                   struct rk_slice token, struct rk_reply *problem)
{
    struct rk_access *access = connection->listener->services->access;
    const struct rk_tls_link *tls = connection->identity.certificate;
    bool is_final = connection->is_login_final;
    enum rk_status status = token.size == 0 && tls != NULL
                                ? rk_access_login_tls(access, out, tls, is_final)
                                : rk_access_login(access, out, token, is_final);
    return rk_connection_login_ended(connection, out, status, problem);
}

enum rk_status rk_connection_login_ended(struct rk_connection *connection,
                                         struct rk_login *login, enum rk_status status,
                                         struct rk_reply *problem)
{
    struct rk_access *access = connection->listener->services->access;
    struct rk_stream *stream = &connection->stream;
    bool is_final = connection->is_login_final;
    connection->is_login_final = false;
    if (status == RK_OK) {
        login->fd = stream->fd;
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

static void defer(struct rk_connection *connection)
{
    struct rk_reactor *reactor = connection->listener->services->reactor;
    reactor->bulk_until_us = connection->bulk_until_us = reactor->start_us + BULK_US;
    rk_stream_defer(&connection->stream);
}

bool rk_connection_note_request(struct rk_connection *connection, size_t size)
{
    const struct rk_reactor *reactor = connection->listener->services->reactor;
    connection->has_bulk_requests =
        (connection->has_bulk_requests && connection->busy_count > 0) ||
        connection->busy_count >= REQUESTS_PER_ITERATION || size > RK_CALL_LIGHT_SIZE ||
        reactor->start_us < connection->bulk_until_us;
    return connection->has_bulk_requests;
}

static void note_input(struct rk_connection *connection)
{
    connection->listener->listeners->unread_count -= !connection->has_input;
    connection->has_input = true;
}

static size_t on_data(struct rk_stream *stream, struct rk_slice in)
{
    struct rk_connection *connection = connection_of(stream);
    const struct rk_listener *listener = connection->listener;
    struct rk_reactor *reactor = listener->services->reactor;
    size_t at = 0;
    note_input(connection);
    /* If the bottleneck is behind this node, a bulk client sends few requests at a time. */
    if (reactor->is_bulk_limited && !stream->is_deferred &&
        connection->busy_count >= REQUESTS_PER_ITERATION) {
        defer(connection);
        return 0;
    }
    for (int count = 0; at < in.size && !connection->is_closing && !stream->is_paused;
         count++) {
        if (count == REQUESTS_PER_ITERATION || at >= BYTES_PER_ITERATION) {
            defer(connection);
            break;
        }
        if (count > 0 && reactor->is_late) {
            rk_stream_again(stream);
            break;
        }
        connection->is_reading = true;
        size_t used =
            connection->protocol->read(connection, rk_slice_of(in.data + at, in.size - at));
        connection->is_reading = false;
        rk_connection_update(connection);
        if (used == 0) break;
        at += used;
    }
    if (at > 0 && connection->busy_count < REQUESTS_PER_ITERATION &&
        reactor->start_us >= connection->bulk_until_us &&
        reactor->start_us < reactor->bulk_until_us)
        reactor->has_light_input = true;
    return connection->is_closing ? in.size : at;
}

static rk_stream_reader *on_admitted(struct rk_stream *stream, struct rk_identity identity)
{
    connection_of(stream)->identity = identity;
    return on_data;
}

/* The response is fixed. Nothing that the client has sent is parsed. */
static void on_rejected(struct rk_stream *stream, enum rk_gate_verdict verdict)
{
    struct rk_connection *connection = connection_of(stream);
    const struct rk_protocol *protocol = connection->protocol;
    struct rk_reply problem;
    note_input(connection);
    if (protocol == &rejected) {
        reject_over_limit(connection, verdict == RK_GATE_NO_TLS);
        return;
    }
    rk_secure_refused(connection->listener->listeners, protocol->name, stream,
                      EPROTONOSUPPORT);
    rk_reply_problem(&problem, RK_OP_NONE, protocol->plaintext_status, NULL,
                     "this port accepts TLS only: use %s://", protocol->tls_scheme);
    send_rejection(connection, &problem);
}

static void on_gone(struct rk_stream *stream, int error_number)
{
    struct rk_connection *connection = connection_of(stream);
    const struct rk_protocol *protocol = connection->protocol;
    struct rk_listeners *listeners = connection->listener->listeners;
    rk_secure_refused(listeners, protocol->name, stream, error_number);
    if (error_number == 0 && protocol->input_ended != NULL &&
        protocol->input_ended(connection)) {
        connection->is_input_ended = true;
        /* A close_notify without a FIN would not make the socket readable again. */
        (void)shutdown(stream->fd, SHUT_RD);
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
    if (connection->protocol->drained != NULL && connection->protocol->drained(connection))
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

static bool has_capacity(const struct rk_listener *listener, int fd)
{
    uint64_t max = listener->connections_max;
    return (listener->protocol->defers_accept ||
            (rk_listeners_admit_descriptor(listener->listeners, fd) &&
             rk_listeners_have_memory(listener->listeners))) &&
           (max == 0 || listener->metrics.connections < max);
}

void rk_connection_accept(struct rk_listener *listener, int fd)
{
    static const struct rk_stream_handler handler = {on_admitted, on_rejected, on_gone,
                                                     on_drained};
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
    bool is_admitted = rk_unauthenticated_admit(connection, fd);
    const struct rk_gate *gate =
        is_admitted ? &listener->listeners->secure.clients : &closed_gate;
    rk_socket_tune(fd, protocol->user_timeout_ms);
    rk_socket_probe_idle(fd);
    if ((!is_admitted && listener->listeners->rejected_count == REJECTED_MAX) ||
        rk_stream_open(&connection->stream, services->streams, fd, gate, &handler) !=
            RK_OK) {
        rk_connection_trust(connection);
        (void)close(fd);
        rk_free(connection);
        return;
    }
    connection->protocol = is_admitted ? protocol : &rejected;
    rk_stream_count(&connection->stream, services->buffers);
    connection->stream.account.resume = on_buffer_space;
    rk_ip_print_peer(connection->address, fd);
    rk_list_init(&connection->behind);
    rk_list_push_back(&listener->connections, &connection->link);
    client_count_add(listener->listeners, 1);
    listener->listeners->unread_count++;
    if (!is_admitted) {
        listener->listeners->rejected_count++;
        rk_connection_set_timeout(connection, RK_LINGER_MS);
        return;
    }
    listener->metrics.connections++;
    listener->metrics.accepted++;
    if (protocol->accepted != NULL) protocol->accepted(connection);
    /* This slows accepting, so a burst waits in the kernel and not ahead of peer frames. */
    rk_stream_shake_now(&connection->stream);
}
