#include "rukund/rpc/rpc_internal.h"

#include "base/alloc.h"

#include <errno.h>
#include <event2/event.h>
#include <event2/listener.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    SPARE_MAX = 4096,
    USER_TIMEOUT_MS = 30000,
    REPLY_SIZE_GUESS = 128 << 10, /* until answers tell */
    SHARE_CALLS = 32,             /* of one connection in a turn */
    ITEMS_MAX = 16384,            /* of a call that is read at once */
};

static void free_call(struct rk_rpc *rpc, struct rpc_call *call)
{
    rk_list_remove(&call->link);
    rk_rpc_right_done(call, NULL);
    if (rpc->spare_count == SPARE_MAX) {
        rk_free(call);
        return;
    }
    rk_list_push_front(&rpc->spare, &call->link);
    rpc->spare_count++;
}

static struct rpc_call *new_call(struct rk_rpc *rpc)
{
    struct rk_list *link = rk_list_first(&rpc->spare);
    struct rpc_call *call;
    if (link == NULL) return rk_calloc(1, sizeof(*call));
    call = RK_CONTAINER(link, struct rpc_call, link);
    rk_list_remove(link);
    rpc->spare_count--;
    memset(call, 0, sizeof(*call));
    return call;
}

void rk_rpc_drop_calls(struct rpc_connection *connection)
{
    rk_list_each_safe (link, &connection->calls) {
        struct rpc_call *call = RK_CONTAINER(link, struct rpc_call, link);
        rk_calls_drop(&connection->rpc->worker->calls, &call->call);
        free_call(connection->rpc, call);
    }
    connection->in_flight = connection->busy_count = 0;
}

static void close_connection(struct rpc_connection *connection)
{
    struct rk_rpc *rpc = connection->rpc;
    rk_rpc_drop_calls(connection);
    rk_rpc_rights_end(connection, false);
    for (int i = 0; i < RK_RPC_STREAMS; i++)
        rk_events_end(&rpc->events, &connection->streams[i].listener);
    rk_access_logout(&connection->login);
    rk_caller_leave(&rpc->worker->metrics.clients, connection->client);
    rk_list_remove(&connection->doubt.link);
    rk_strangers_leave(&rpc->worker->strangers, &connection->stranger);
    rk_list_remove(&connection->link);
    rk_list_remove(&connection->ready);
    rk_rpc_reading_drop(connection);
    rk_answers_fini(&connection->answers);
    if (connection->linger != NULL) event_free(connection->linger);
    rpc->worker->metrics.rpc_connections--;
    rk_stream_close(&connection->stream);
    rk_free(connection);
}

static void on_linger(evutil_socket_t fd, short what, void *context)
{
    struct rpc_connection *connection = context;
    struct linger reset = {1, 0};
    (void)fd;
    (void)what;
    (void)setsockopt(connection->stream.fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    close_connection(connection);
}

/* Ends a connection without entering the host: its calls are dropped when the client has
 * closed too, or when patience ends. Until then input is read and thrown away, since
 * closing over unread bytes would reset the connection and could destroy the answer that
 * says why. */
void rk_rpc_begin_close(struct rpc_connection *connection, unsigned patience_ms)
{
    struct timeval patience = {patience_ms / 1000,
                               (suseconds_t)(patience_ms % 1000 * 1000)};
    connection->is_closing = true;
    rk_stream_resume(&connection->stream);
    rk_stream_touch(&connection->stream);
    if (connection->linger == NULL)
        connection->linger =
            event_new(connection->rpc->worker->base, -1, 0, on_linger, connection);
    if (connection->linger == NULL || event_add(connection->linger, &patience) != 0)
        (void)shutdown(connection->stream.fd, SHUT_RDWR);
}

/* How many calls that do not wait may be under way: fewer where answers are large. */
static uint32_t busy_max(const struct rpc_connection *connection)
{
    uint64_t aim = connection->rpc->worker->buffers.limit / 4;
    if (aim > RK_RPC_OUT_AIM) aim = RK_RPC_OUT_AIM;
    return (uint32_t)(aim / (connection->reply_size + 1) + 8);
}

void rk_rpc_check_load(struct rpc_connection *connection)
{
    uint64_t most = connection->rpc->worker->config->max_in_flight;
    uint32_t busy_most = busy_max(connection);
    size_t pending = rk_stream_pending(&connection->stream);
    if (connection->is_closing || connection->reading != NULL) return;
    if (pending > RK_RPC_OUT_MAX) {
        rk_rpc_begin_close(connection, 0);
        return;
    }
    if (connection->in_flight >= most || connection->busy_count >= busy_most ||
        pending + connection->answers.size + connection->answers.own_size >
            RK_RPC_OUT_PAUSE ||
        connection->stream.account.is_waiting)
        rk_stream_pause(&connection->stream);
    else if (connection->in_flight <= most / 2 && connection->busy_count <= busy_most / 2)
        rk_stream_resume(&connection->stream);
}

static void end_call(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    connection->in_flight--;
    if (!call->is_wait) connection->busy_count--;
    free_call(connection->rpc, call);
    rk_rpc_check_load(connection);
}

static void on_done(struct rk_call *base, const struct rk_reply *reply)
{
    struct rpc_call *call = RK_CONTAINER(base, struct rpc_call, call);
    struct rpc_connection *connection = call->connection;
    rk_rpc_right_done(call, reply);
    if (!call->is_notification) rk_rpc_write_reply(connection, true, call->id, reply);
    end_call(call);
}

static struct rk_list *list_behind(struct rk_call *base)
{
    struct rpc_connection *connection =
        RK_CONTAINER(base, struct rpc_call, call)->connection;
    bool is_behind = rk_stream_pending(&connection->stream) > RK_BUFFERS_SMALL ||
                     rk_answers_wait(&connection->answers);
    return is_behind ? &connection->behind : NULL;
}

/* [2, "cancel", [id]]: nobody waits for that request any more. It gets no answer; what it
 * would have been given is kept for others. */
static void abandon(struct rpc_connection *connection, struct rk_slice params)
{
    uint64_t id;
    if (rk_rpc_read_uint(&id, params) != RK_OK) {
        connection->rpc->worker->metrics.bad_requests++;
        return;
    }
    rk_list_each_safe (link, &connection->calls) {
        struct rpc_call *call = RK_CONTAINER(link, struct rpc_call, link);
        if (call->is_notification || call->id != id) continue;
        rk_calls_drop(&connection->rpc->worker->calls, &call->call);
        end_call(call);
        return;
    }
}

/* [2, "close", [{"client": id}]]: the client with this id asks for nothing any more. */
static void client_closed(struct rpc_connection *connection, struct rk_slice params)
{
    struct rk_worker *worker = connection->rpc->worker;
    struct rk_request request;
    struct rk_api_error error;
    rk_arena_reset(&worker->arena);
    if (rk_request_from_msgpack(&request, RK_OP_LOCK_LIST, params, &worker->arena,
                                &error) == RK_OK &&
        rk_access_own_client(worker->access, &connection->login, &request.client))
        rk_host_client_closed(worker->host, request.client);
    else
        worker->metrics.bad_requests++;
}

void rk_rpc_read_request(struct rpc_request *out, const struct rk_rpc_message *message,
                         struct rk_arena *arena)
{
    *out = (struct rpc_request){.info = rk_op_by_name(message->method)};
    if (out->info == NULL || out->info->is_internal) {
        out->info = NULL;
        return;
    }
    struct rk_slice params =
        message->params.size > 0 ? message->params : RK_SLICE_LITERAL("\x80");
    out->status =
        rk_request_from_msgpack(&out->request, out->info->op, params, arena, &out->error);
}

/* True: it is none of an operation, and done. */
static bool take_other(struct rpc_connection *connection,
                       const struct rk_rpc_message *message)
{
    bool is_notification = message->kind == RK_RPC_NOTIFICATION;
    if (is_notification && rk_slice_is_equal(message->method, RK_SLICE_LITERAL("cancel"))) {
        abandon(connection, message->params);
        return true;
    }
    if (is_notification && rk_slice_is_equal(message->method, RK_SLICE_LITERAL("close"))) {
        client_closed(connection, message->params);
        return true;
    }
    return rk_rpc_take_events(connection, message);
}

void rk_rpc_start(struct rpc_connection *connection, const struct rk_rpc_message *message,
                  struct rpc_request *asked)
{
    struct rk_rpc *rpc = connection->rpc;
    const struct rk_request *request = &asked->request;
    if (asked->info == NULL) {
        if (take_other(connection, message)) return;
        rk_rpc_refuse(connection, message, RK_OP_NONE, RK_ENOENT, NULL,
                      "unknown method \"%.*s\"",
                      (int)(message->method.size < 64 ? message->method.size : 64),
                      (const char *)message->method.data);
        return;
    }
    struct rk_reply refusal;
    if (!rk_access_allows_right(&connection->login, asked->info->op, &refusal)) {
        rk_rpc_count_refused(connection);
        if (message->kind == RK_RPC_REQUEST)
            rk_rpc_write_reply(connection, true, message->id, &refusal);
        return;
    }
    if (asked->status != RK_OK) {
        rk_rpc_refuse(connection, message, asked->info->op, asked->status,
                      asked->error.field[0] != '\0' ? asked->error.field : NULL, "%s",
                      asked->error.text);
        return;
    }
    struct rpc_call *call = new_call(rpc);
    if (call == NULL) {
        rk_rpc_refuse(connection, message, asked->info->op, RK_ENOMEM, NULL,
                      "out of memory while reading the request; retry later");
        return;
    }
    call->call.done = on_done;
    call->call.behind = list_behind;
    call->call.login = &connection->login;
    call->call.client = connection->client;
    call->connection = connection;
    call->id = message->id;
    call->is_notification = message->kind == RK_RPC_NOTIFICATION;
    call->is_wait = request->wait_ms > 0 || request->fill_ms > 0;
    connection->in_flight++;
    if (!call->is_wait) connection->busy_count++;
    rk_list_push_back(&connection->calls, &call->link);
    rk_rpc_right_ask(call, request);
    rk_calls_start(&rpc->worker->calls, &call->call, RK_DOOR_RPC, &asked->request);
}

static void start(struct rpc_connection *connection, const struct rk_rpc_message *message)
{
    struct rk_arena *arena = &connection->rpc->worker->arena;
    struct rpc_request asked;
    rk_arena_reset(arena);
    rk_rpc_read_request(&asked, message, arena);
    rk_rpc_start(connection, message, &asked);
}

void rk_rpc_refuse_message(struct rpc_connection *connection)
{
    rk_rpc_refuse(connection, NULL, RK_OP_NONE, RK_EINVAL, NULL,
                  "the data received is not a msgpack-rpc request; check that the client "
                  "uses the right port");
    rk_rpc_begin_close(connection, RK_RPC_LINGER_MS);
}

/* One message of `in`; the bytes used, 0 when there is no whole one or no use going on. */
static size_t take_message(struct rpc_connection *connection, struct rk_slice in)
{
    const struct rk_config *config = connection->rpc->worker->config;
    struct rk_rpc_message message;
    uint64_t most = connection->is_greeted ? config->max_body_bytes : RK_RPC_HELLO_MAX;
    enum rk_status status = rk_msgpack_scan(&connection->scan, in, most);
    if (status == RK_EBUSY) {
        /* Its size is not known, and to move much of it later would fill a turn. Who had to
         * wait for room takes no more than he needs. */
        if (in.size >= 2 * RK_PREFAULT_LEAST && !connection->stream.account.is_let)
            connection->stream.in_wanted = RK_WAL_ENTRY_MAX;
        rk_worker_count(connection->rpc->worker);
        return 0;
    }
    rk_account_has_read(&connection->stream.account);
    struct rk_msgpack_scan scan = connection->scan;
    if (status == RK_OK &&
        !rk_worker_may_take(connection->rpc->worker, &connection->stream, scan.at))
        return 0;
    connection->scan = (struct rk_msgpack_scan){0};
    if (status == RK_ESIZE) {
        rk_rpc_refuse(connection, NULL, RK_OP_NONE, RK_ESIZE, NULL,
                      "the RPC message exceeds the limit of %llu bytes (--max-body-bytes)",
                      (unsigned long long)most);
        rk_rpc_begin_close(connection, RK_RPC_LINGER_MS);
        return 0;
    }
    if (status == RK_OK && scan.seen > ITEMS_MAX && connection->is_greeted &&
        rk_rpc_read_aside(connection, rk_slice_of(in.data, scan.at)))
        return scan.at;
    size_t size = scan.at;
    /* Few items cannot be nested too deep. */
    if (status == RK_OK && scan.seen > RK_DEPTH_MAX) status = rk_msgpack_measure(in, &size);
    if (status == RK_OK)
        status = rk_rpc_message_parse(&message, rk_slice_of(in.data, size));
    if (status != RK_OK) {
        rk_rpc_refuse_message(connection);
        return 0;
    }
    if (connection->is_greeted)
        start(connection, &message);
    else
        rk_rpc_greet(connection, &message);
    if (rk_list_is_linked(&connection->doubt.link)) return 0; /* it is shown again */
    return size;
}

static size_t on_data(struct rk_stream *stream, struct rk_slice in)
{
    struct rpc_connection *connection = RK_CONTAINER(stream, struct rpc_connection, stream);
    const struct rk_worker *worker = connection->rpc->worker;
    size_t at = 0;
    for (int taken = 0; at < in.size && !connection->is_closing && !stream->is_paused;
         taken++) {
        if (taken == SHARE_CALLS || (taken > 0 && worker->reactor.is_late)) {
            rk_stream_again(stream);
            break;
        }
        size_t used = take_message(connection, rk_slice_of(in.data + at, in.size - at));
        if (used == 0) break;
        at += used;
        rk_rpc_check_load(connection);
    }
    return connection->is_closing ? in.size : at;
}

static void on_gone(struct rk_stream *stream, int error_number)
{
    struct rpc_connection *connection = RK_CONTAINER(stream, struct rpc_connection, stream);
    struct rk_worker *worker = connection->rpc->worker;
    rk_secure_refused(worker, "rpc", stream, error_number);
    if (error_number == EPROTONOSUPPORT) {
        rk_rpc_refuse(connection, NULL, RK_OP_NONE, RK_EPROTO, NULL,
                      "this port accepts TLS only: use tls://");
        rk_rpc_begin_close(connection, RK_RPC_LINGER_MS);
        return;
    }
    rk_rpc_rights_end(connection, true);
    close_connection(connection);
    rk_worker_accepted(worker);
}

static void on_drained(struct rk_stream *stream)
{
    struct rpc_connection *connection = RK_CONTAINER(stream, struct rpc_connection, stream);
    if (!rk_answers_wait(&connection->answers))
        rk_calls_go_on(&connection->rpc->worker->calls, &connection->behind);
    if (rk_list_is_linked(&connection->ready) || rk_answers_rest(&connection->answers))
        return;
    if (rk_answers_wait(&connection->answers))
        rk_list_push_back(&connection->rpc->ready, &connection->ready);
    else if (connection->is_closing)
        rk_stream_finish(stream);
    else
        rk_rpc_check_load(connection);
}

/* What is still to leave is followed by the piece when it has left. */
static void on_piece(struct rk_answers *answers)
{
    struct rpc_connection *connection =
        RK_CONTAINER(answers, struct rpc_connection, answers);
    if (rk_stream_pending(&connection->stream) == 0) on_drained(&connection->stream);
}

static void on_resume(struct rk_account *account)
{
    struct rpc_connection *connection =
        RK_CONTAINER(account, struct rpc_connection, stream.account);
    rk_stream_resume(&connection->stream);
    rk_rpc_check_load(connection);
}

static void on_late(struct rk_stranger *stranger)
{
    struct rpc_connection *connection =
        RK_CONTAINER(stranger, struct rpc_connection, stranger);
    connection->rpc->worker->metrics.rpc_refused++;
    close_connection(connection);
}

void rk_rpc_run(struct rk_rpc *rpc)
{
    struct rk_list *first;
    size_t size = 0;
    rk_events_run(&rpc->events);
    if (rk_host_is_removed(rpc->worker->host)) rk_rpc_close_listeners(rpc);
    while (size < RK_ANSWERS_PIECE && (first = rk_list_first(&rpc->ready)) != NULL) {
        struct rpc_connection *connection =
            RK_CONTAINER(first, struct rpc_connection, ready);
        struct rk_stream *stream = &connection->stream;
        rk_list_remove(first);
        stream->is_busy = true;
        /* Half an answer can only be cut off. */
        if (rk_answers_next(&connection->answers, &stream->out) != RK_OK)
            (void)shutdown(stream->fd, SHUT_RDWR);
        stream->is_busy = rk_answers_wait(&connection->answers);
        size += stream->out.size;
        rk_stream_touch(stream);
    }
    rpc->turn_size = 0;
}

bool rk_rpc_has_more(const struct rk_rpc *rpc)
{
    return !rk_list_is_empty(&rpc->ready);
}

static const struct rk_stream_handler handler = {on_data, on_gone, on_drained};

static void on_accept(struct evconnlistener *listener, evutil_socket_t fd,
                      struct sockaddr *address, int size, void *context)
{
    struct rk_rpc *rpc = context;
    struct rk_metrics *metrics = &rpc->worker->metrics;
    (void)listener;
    (void)address;
    (void)size;
    struct rpc_connection *connection = NULL;
    if (fd < rpc->worker->descriptor_max &&
        metrics->rpc_connections < rpc->worker->config->max_connections)
        connection = rk_calloc(1, sizeof(*connection));
    if (connection == NULL) {
        metrics->rpc_refused++;
        (void)close(fd);
        return;
    }
    struct rk_strangers *strangers = &rpc->worker->strangers;
    if (!rk_strangers_take(strangers, RK_DOOR_RPC, &connection->stranger, fd)) {
        rk_strangers_refuse(strangers, RK_DOOR_RPC, fd);
        rk_free(connection);
        return;
    }
    connection->rpc = rpc;
    connection->reply_size = REPLY_SIZE_GUESS;
    rk_list_init(&connection->calls);
    rk_list_init(&connection->behind);
    rk_list_init(&connection->rights);
    rk_list_init(&connection->ready);
    rk_answers_init(&connection->answers, &rpc->worker->answers, fd);
    connection->answers.ready = on_piece;
    rk_socket_tune(fd, USER_TIMEOUT_MS);
    if (rk_stream_open(&connection->stream, &rpc->worker->streams, fd, &handler) != RK_OK) {
        rk_strangers_leave(strangers, &connection->stranger);
        (void)close(fd);
        rk_free(connection);
        return;
    }
    rk_stream_count(&connection->stream, &rpc->worker->buffers);
    connection->stream.account.resume = on_resume;
    rk_stream_expect(&connection->stream, &rpc->worker->secure.clients);
    rk_list_push_back(&rpc->connections, &connection->link);
    metrics->rpc_connections++;
    metrics->rpc_accepted++;
    rk_worker_accepted(rpc->worker);
}

enum rk_status rk_rpc_new(struct rk_rpc **out, struct rk_worker *worker, int listener)
{
    struct rk_rpc *rpc = rk_calloc(1, sizeof(*rpc));
    if (rpc == NULL) {
        (void)close(listener);
        return RK_ENOMEM;
    }
    rpc->worker = worker;
    rk_events_init(&rpc->events, &worker->services);
    rk_list_init(&rpc->connections);
    worker->strangers.late[RK_DOOR_RPC] = on_late;
    rk_list_init(&rpc->ready);
    rk_list_init(&rpc->spare);
    rpc->listener =
        evconnlistener_new(worker->base, on_accept, rpc,
                           LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, 0, listener);
    if (rpc->listener == NULL) {
        (void)close(listener);
        rk_free(rpc);
        return RK_ENOMEM;
    }
    rk_worker_guard(worker, rpc->listener);
    *out = rpc;
    return RK_OK;
}

void rk_rpc_stop(struct rk_rpc *rpc)
{
    if (rpc->listener == NULL) return;
    rk_worker_unguard(rpc->worker, rpc->listener);
    evconnlistener_free(rpc->listener);
    rpc->listener = NULL;
}

void rk_rpc_free(struct rk_rpc *rpc)
{
    if (rpc == NULL) return;
    rk_rpc_stop(rpc);
    rk_list_each_safe (link, &rpc->connections)
        close_connection(RK_CONTAINER(link, struct rpc_connection, link));
    rk_list_each_safe (link, &rpc->spare)
        rk_free(RK_CONTAINER(link, struct rpc_call, link));
    rk_events_fini(&rpc->events);
    rk_buf_fini(&rpc->hello_text);
    rk_buf_fini(&rpc->hello_packed);
    rk_free(rpc);
}
