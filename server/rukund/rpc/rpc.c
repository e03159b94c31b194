#include "rukund/rpc/rpc_internal.h"

#include "host/claims.h"
#include "base/alloc.h"

#include <sys/socket.h>

enum {
    SPARE_MAX = 4096,
    OUT_AIM = 32 << 20, /* with large responses, fewer calls in flight keep it below this */
    REPLY_SIZE_GUESS = 128 << 10, /* until answers tell */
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

static void set_busy_count(struct rpc_connection *connection, uint32_t count)
{
    connection->base.busy_count = count;
    connection->base.stream.expects_output = count > 0;
}

static void remove_call(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    connection->in_flight--;
    if (!call->is_wait) set_busy_count(connection, connection->base.busy_count - 1);
    free_call(connection->rpc, call);
}

/* Dropping a call can run the host's timers, which may end any of the others. */
static void drop_calls(struct rpc_connection *connection, bool keeps_changes)
{
    struct rk_list dropped;
    rk_list_init(&dropped);
    rk_list_each_safe (link, &connection->calls) {
        if (keeps_changes && RK_CONTAINER(link, struct rpc_call, link)->call.is_unpublished)
            continue;
        rk_list_remove(link);
        rk_list_push_back(&dropped, link);
    }
    while (!rk_list_is_empty(&dropped)) {
        struct rpc_call *call = RK_CONTAINER(dropped.next, struct rpc_call, link);
        rk_calls_drop(connection->rpc->services->calls, &call->call);
        remove_call(call);
    }
}

static void finish_if_logged_out(struct rpc_connection *connection)
{
    if (connection->is_logged_out && connection->in_flight == 0 &&
        !connection->base.is_closing)
        rk_connection_finish(&connection->base, RK_LINGER_MS);
}

/* The response to a rotation of the connection's own token has the only copy of the secret.
 */
void rk_rpc_log_out(struct rpc_connection *connection)
{
    drop_calls(connection, true);
    connection->is_logged_out = true;
    finish_if_logged_out(connection);
}

static struct rpc_connection *connection_of(struct rk_connection *base)
{
    return RK_CONTAINER(base, struct rpc_connection, base);
}

static void on_closed(struct rk_connection *base, bool is_lost)
{
    struct rpc_connection *connection = connection_of(base);
    rk_rpc_rights_end(connection, is_lost);
    drop_calls(connection, false);
    for (int i = 0; i < RK_RPC_STREAMS; i++)
        rk_events_end(&connection->rpc->events, &connection->streams[i].listener);
    rk_list_remove(&connection->ready);
    rk_rpc_reading_drop(connection);
    rk_answers_fini(&connection->answers);
}

/* How many calls that do not wait may be under way: fewer where answers are large. */
static uint32_t busy_max(const struct rpc_connection *connection)
{
    uint64_t aim = connection->rpc->services->buffers->limit / 4;
    if (aim > OUT_AIM) aim = OUT_AIM;
    return (uint32_t)(aim / (connection->reply_size + 1) + 8);
}

static enum rk_flow flow(struct rk_connection *base)
{
    const struct rpc_connection *connection = connection_of(base);
    uint64_t most = connection->rpc->services->config->max_in_flight;
    uint32_t busy_most = busy_max(connection);
    if (connection->reading != NULL) return RK_FLOW_KEEP;
    if (connection->in_flight >= most || connection->base.busy_count >= busy_most ||
        rk_stream_pending(&base->stream) + connection->answers.size +
                connection->answers.own_size >
            RK_OUTPUT_PAUSE)
        return RK_FLOW_PAUSE;
    /* Waits may last for minutes, so reading resumes at half of the room that they leave.
     */
    uint64_t room = most - (connection->in_flight - connection->base.busy_count);
    bool is_low = connection->base.busy_count <= (room < busy_most ? room : busy_most) / 2;
    return is_low ? RK_FLOW_READ : RK_FLOW_KEEP;
}

/* A watch ends with the worker's ack, which a paused connection would never read. */
static bool is_excess_watch(const struct rpc_connection *connection,
                            const struct rk_request *request)
{
    return request->op == RK_OP_QUEUE_WATCH && request->wait_ms > 0 &&
           connection->in_flight - connection->base.busy_count >=
               connection->rpc->services->config->max_in_flight / 2;
}

static void end_call(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    remove_call(call);
    finish_if_logged_out(connection);
    rk_connection_update(&connection->base);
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
    bool is_behind = rk_stream_pending(&connection->base.stream) > RK_BUFFERS_SMALL ||
                     rk_answers_wait(&connection->answers);
    return is_behind ? &connection->base.behind : NULL;
}

/* [2, "cancel", [id]]: nobody waits for that request any more. It gets no answer; what it
 * would have been given is kept for others. */
static void abandon(struct rpc_connection *connection, struct rk_slice params)
{
    uint64_t id;
    msgpack_unpacked number;
    bool is_valid =
        rk_unpack(&number, params) == RK_OK && rk_unpack_uint(&id, &number.data);
    msgpack_unpacked_destroy(&number);
    if (!is_valid) {
        connection->rpc->services->metrics->bad_requests++;
        return;
    }
    rk_list_each_safe (link, &connection->calls) {
        struct rpc_call *call = RK_CONTAINER(link, struct rpc_call, link);
        if (call->is_notification || call->id != id) continue;
        rk_calls_cancel(connection->rpc->services->calls, &call->call);
        end_call(call);
        return;
    }
}

/* [2, "close", [{"client": id}]]: the client with this id asks for nothing any more. */
static void client_closed(struct rpc_connection *connection, struct rk_slice params)
{
    const struct rk_services *services = connection->rpc->services;
    struct rk_request request;
    struct rk_api_error error;
    rk_arena_reset(services->arena);
    if (rk_request_from_msgpack(&request, RK_OP_LOCK_LIST, params, services->arena,
                                &error) == RK_OK &&
        rk_access_own_client(services->access, &connection->base.login, &request.client))
        rk_host_client_closed(services->host, request.client);
    else
        services->metrics->bad_requests++;
}

void rk_rpc_read_request(struct rpc_request *out, const struct rk_rpc_message *message,
                         struct rk_arena *arena)
{
    out->info = rk_op_by_name(message->method);
    if (out->info == NULL) return;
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
    if (!rk_access_allows_right(&connection->base.login, asked->info->op, &refusal)) {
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
    if (is_excess_watch(connection, request)) {
        rk_rpc_refuse(connection, message, request->op, RK_ELIMIT, NULL,
                      "waiting requests use half of --max-in-flight; retry later");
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
    call->call.login = &connection->base.login;
    call->call.client = connection->base.client;
    call->call.address = connection->base.address;
    call->call.is_bulk =
        rk_connection_note_request(&connection->base, message->params.size);
    call->call.other_waits = connection->in_flight - connection->base.busy_count;
    call->connection = connection;
    call->id = message->id;
    call->is_notification = message->kind == RK_RPC_NOTIFICATION;
    call->is_wait =
        request->wait_ms > 0
            ? rk_calls_may_wait(rpc->services->calls, request->op, call->call.other_waits)
            : request->fill_ms > 0;
    connection->in_flight++;
    if (!call->is_wait) set_busy_count(connection, connection->base.busy_count + 1);
    rk_list_push_back(&connection->calls, &call->link);
    rk_rpc_right_ask(call, request);
    rk_calls_start(rpc->services->calls, &call->call, &connection->base.listener->metrics,
                   &asked->request);
}

static void start(struct rpc_connection *connection, const struct rk_rpc_message *message)
{
    struct rk_arena *arena = connection->rpc->services->arena;
    struct rpc_request asked;
    rk_arena_reset(arena);
    rk_rpc_read_request(&asked, message, arena);
    rk_rpc_start(connection, message, &asked);
}

bool rk_rpc_unpack_params(msgpack_unpacked *out, struct rpc_connection *connection,
                          const struct rk_rpc_message *message)
{
    enum rk_status status = rk_unpack(out, message->params);
    if (status == RK_OK || message->params.size == 0) return true;
    rk_rpc_refuse(connection, message, RK_OP_NONE, status, NULL, "%s",
                  status == RK_ENOMEM
                      ? "out of memory while reading the request; retry later"
                      : "the parameters are too deeply nested or too large");
    return false;
}

void rk_rpc_refuse_message(struct rpc_connection *connection)
{
    rk_rpc_refuse(connection, NULL, RK_OP_NONE, RK_EINVAL, NULL,
                  "the data received is not a msgpack-rpc request; check that the client "
                  "uses the right port");
    rk_connection_finish(&connection->base, RK_LINGER_MS);
}

static bool refuse_for_memory(struct rpc_connection *connection, struct rk_slice bytes)
{
    struct rk_rpc_message message;
    if (rk_pressure_may_decode(connection->rpc->services->pressure, bytes.size) ||
        rk_rpc_message_parse(&message, bytes) != RK_OK)
        return false;
    rk_rpc_refuse(connection, &message, RK_OP_NONE, RK_EFULL, NULL, "%s",
                  rk_pressure_too_large);
    return true;
}

/* One message of `in`; the bytes used, 0 when there is no whole one or no use going on. */
static size_t take_message(struct rk_connection *base, struct rk_slice in)
{
    struct rpc_connection *connection = connection_of(base);
    const struct rk_config *config = connection->rpc->services->config;
    struct rk_rpc_message message;
    uint64_t most = connection->is_greeted ? config->max_body_bytes : RK_RPC_HELLO_MAX;
    enum rk_status status = rk_msgpack_scan(&connection->scan, in, most);
    if (status == RK_EBUSY) {
        /* Its size is not known, and to move much of it later would fill a turn. Who had to
         * wait for room takes no more than he needs. */
        if (in.size >= 2 * RK_PREFAULT_LEAST && !connection->base.stream.account.is_let)
            connection->base.stream.in_wanted = RK_WAL_ENTRY_MAX;
        /* Growing can copy the buffer. Past this size, both copies would exceed a request.
         */
        else if (in.size >= 2 * RK_PREFAULT_LEAST && in.size >= most / 2)
            connection->base.stream.in_wanted = most + most / 8;
        rk_reactor_count(connection->rpc->services->reactor);
        return 0;
    }
    rk_account_has_read(&connection->base.stream.account);
    struct rk_msgpack_scan scan = connection->scan;
    if (status == RK_OK && !rk_reactor_may_take(connection->rpc->services->reactor,
                                                &connection->base.stream, scan.at))
        return 0;
    connection->scan = (struct rk_msgpack_scan){0};
    if (status == RK_ESIZE) {
        rk_rpc_refuse(connection, NULL, RK_OP_NONE, RK_ESIZE, NULL,
                      "the RPC message exceeds the limit of %llu bytes (--max-body-bytes)",
                      (unsigned long long)most);
        rk_connection_finish(&connection->base, RK_LINGER_MS);
        return 0;
    }
    if (status == RK_OK && refuse_for_memory(connection, rk_slice_of(in.data, scan.at)))
        return scan.at;
    if (status == RK_OK && scan.seen > ITEMS_MAX && connection->is_greeted &&
        rk_rpc_read_aside(connection, rk_slice_of(in.data, scan.at)))
        return scan.at;
    size_t size = scan.at;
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
    if (rk_list_is_linked(&connection->base.doubt.link)) return 0; /* it is shown again */
    return size;
}

static bool on_drained(struct rk_connection *base)
{
    struct rpc_connection *connection = connection_of(base);
    if (!rk_answers_wait(&connection->answers)) return false;
    if (!rk_list_is_linked(&connection->ready) && !rk_answers_rest(&connection->answers))
        rk_list_push_back(&connection->rpc->ready, &connection->ready);
    return true;
}

/* What is still to leave is followed by the piece when it has left. */
static void on_piece(struct rk_answers *answers)
{
    struct rpc_connection *connection =
        RK_CONTAINER(answers, struct rpc_connection, answers);
    if (rk_stream_pending(&connection->base.stream) == 0)
        (void)on_drained(&connection->base);
}

/* Sends events, and encodes the next piece of large responses whose readers are ready. */
static void run(struct rk_listener *listener)
{
    struct rk_rpc *rpc = listener->state;
    struct rk_list *first;
    size_t size = 0;
    rk_events_run(&rpc->events);
    if (rk_host_out_of_service(rpc->services->host) != NULL) rk_rpc_close_listeners(rpc);
    while (size < RK_ANSWERS_PIECE && (first = rk_list_first(&rpc->ready)) != NULL) {
        struct rpc_connection *connection =
            RK_CONTAINER(first, struct rpc_connection, ready);
        struct rk_stream *stream = &connection->base.stream;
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

static bool has_more(const struct rk_listener *listener)
{
    const struct rk_rpc *rpc = listener->state;
    return !rk_list_is_empty(&rpc->ready);
}

static void on_accepted(struct rk_connection *base)
{
    struct rpc_connection *connection = connection_of(base);
    connection->rpc = base->listener->state;
    connection->reply_size = REPLY_SIZE_GUESS;
    rk_list_init(&connection->calls);
    rk_list_init(&connection->rights);
    rk_list_init(&connection->ready);
    rk_answers_init(&connection->answers, connection->rpc->services->answers,
                    base->stream.fd);
    connection->answers.ready = on_piece;
}

/* [1, nil, problem, nil] */
static enum rk_status reject(struct rk_listener *listener, struct rk_buf *out,
                             const struct rk_reply *problem)
{
    const struct rk_services *services = listener->services;
    if (problem->status == RK_EPROTO) services->metrics->bad_requests++;
    rk_arena_reset(services->reply_arena);
    rk_pack_array(out, 4);
    rk_pack_uint(out, 1);
    rk_pack_nil(out);
    enum rk_status status = rk_reply_to_msgpack(out, problem, services->reply_arena);
    rk_pack_nil(out);
    return status;
}

static enum rk_status open_rpc(struct rk_listener *listener)
{
    struct rk_rpc *rpc = listener->state;
    rpc->services = listener->services;
    rk_events_init(&rpc->events, listener->services);
    rk_list_init(&rpc->ready);
    rk_list_init(&rpc->spare);
    return RK_OK;
}

static void close_rpc(struct rk_listener *listener)
{
    struct rk_rpc *rpc = listener->state;
    rk_list_each_safe (link, &rpc->spare)
        rk_free(RK_CONTAINER(link, struct rpc_call, link));
    rk_events_fini(&rpc->events);
    rk_buf_fini(&rpc->hello_text);
    rk_buf_fini(&rpc->hello_packed);
}

const struct rk_protocol rk_rpc_protocol = {
    .name = "rpc",
    .state_size = sizeof(struct rk_rpc),
    .connection_size = sizeof(struct rpc_connection),
    .first_request_ms = 5000,
    .user_timeout_ms = 30000,
    .plaintext_status = RK_EPROTO,
    .tls_scheme = "tls",
    .open = open_rpc,
    .close = close_rpc,
    .run = run,
    .has_more = has_more,
    .reject = reject,
    .accepted = on_accepted,
    .read = take_message,
    .flow = flow,
    .drained = on_drained,
    .closed = on_closed,
};
