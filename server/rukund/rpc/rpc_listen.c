/* What a connection wants to be told of, and what it is told. */
#include "rukund/rpc/rpc_internal.h"

static struct rpc_connection *connection_of(struct rk_rpc_stream *stream)
{
    return RK_CONTAINER(stream - stream->number, struct rpc_connection, streams[0]);
}

static bool on_event(struct rk_subscriber *listener, const struct rk_told *told)
{
    struct rk_rpc_stream *stream = RK_CONTAINER(listener, struct rk_rpc_stream, listener);
    struct rpc_connection *connection = connection_of(stream);
    size_t start;
    if (connection->base.is_closing) return true;
    size_t most = told->event != NULL ? RK_OUTPUT_PAUSE : RK_OUTPUT_PAUSE / 4;
    if (rk_stream_pending(&connection->base.stream) > most) return false;
    struct rk_buf *out = rk_rpc_begin_message(connection, &start);
    if (out != NULL) rk_rpc_write_event(out, &connection->rpc->events, stream, told);
    rk_rpc_end_message(connection, out, start);
    rk_connection_update(&connection->base);
    return true;
}

static void on_complete(struct rk_subscriber *listener, uint64_t age_us)
{
    struct rk_rpc_stream *stream = RK_CONTAINER(listener, struct rk_rpc_stream, listener);
    struct rpc_connection *connection = connection_of(stream);
    size_t start;
    if (connection->base.is_closing || !stream->is_asked) return;
    stream->is_asked = false;
    struct rk_buf *out = rk_rpc_begin_message(connection, &start);
    if (out != NULL)
        rk_rpc_write_complete(out, stream->asked, &connection->rpc->events, stream, age_us);
    rk_rpc_end_message(connection, out, start);
}

/* [0, id, "events", [wish]]: what this connection wants to be told of from now on. */
static void listen_for(struct rpc_connection *connection, struct rk_rpc_stream *stream,
                       const struct rk_rpc_message *message, const msgpack_object *params)
{
    const struct rk_services *services = connection->rpc->services;
    struct rk_events *events = &connection->rpc->events;
    struct rk_event_wish wish;
    struct rk_event_start start;
    const char *field = NULL;
    enum rk_status status = rk_rpc_read_wish(&wish, params, services->arena, &field);
    if (status != RK_OK) {
        rk_rpc_refuse(connection, message, RK_OP_NONE, status, field,
                      "%s: malformed value in the event subscription", field);
        return;
    }
    /* Like a keepalive, watching one's own locks is never rejected for a rate limit. */
    struct rk_reply refusal;
    if (wish.caches.count + wish.topics.count > 0 &&
        !rk_access_charge(&connection->base.login, &refusal)) {
        rk_rpc_count_refused(connection);
        if (message->kind == RK_RPC_REQUEST)
            rk_rpc_write_reply(connection, true, message->id, &refusal);
        return;
    }
    if (stream->is_asked) {
        struct rk_rpc_message old = {.kind = RK_RPC_REQUEST, .id = stream->asked};
        stream->is_asked = false;
        rk_rpc_refuse(connection, &old, RK_OP_NONE, RK_EINVAL, NULL,
                      "the subscription was replaced by a newer events request");
    }
    stream->listener.login = &connection->base.login;
    stream->listener.told = on_event;
    stream->listener.complete = on_complete;
    status = rk_events_listen(events, &stream->listener, &wish, &start);
    if (status != RK_OK) {
        rk_rpc_refuse(connection, message, RK_OP_NONE, status, NULL, "%s",
                      rk_events_refusal(status));
        return;
    }
    if (message->kind == RK_RPC_NOTIFICATION) return;
    size_t before;
    struct rk_buf *out = rk_rpc_begin_message(connection, &before);
    if (out != NULL) rk_rpc_write_start(out, message->id, events, stream, &start);
    rk_rpc_end_message(connection, out, before);
}

/* And [0, id, "events.complete", [{}]]: answered once it was told all that anybody was
 * answered before. */
static void handle(struct rpc_connection *connection, const struct rk_rpc_message *message,
                   const msgpack_object *params, bool is_question)
{
    uint32_t number;
    if (rk_rpc_read_stream(&number, params) != RK_OK) {
        rk_rpc_refuse(connection, message, RK_OP_NONE, RK_EINVAL, "stream",
                      "stream: must be 0 or 1");
        return;
    }
    struct rk_rpc_stream *stream = &connection->streams[number];
    stream->number = number;
    if (!is_question) {
        listen_for(connection, stream, message, params);
    } else if (stream->is_asked || stream->listener.name_count == 0) {
        rk_rpc_refuse(
            connection, message, RK_OP_NONE, RK_EINVAL, NULL,
            stream->is_asked
                ? "an events.complete request is already pending on this stream"
                : "this stream has no subscription; send an events request first");
    } else {
        stream->is_asked = message->kind == RK_RPC_REQUEST;
        stream->asked = message->id;
        rk_events_ask(&connection->rpc->events, &stream->listener);
    }
}

bool rk_rpc_take_events(struct rpc_connection *connection,
                        const struct rk_rpc_message *message)
{
    const struct rk_services *services = connection->rpc->services;
    bool is_question =
        rk_slice_is_equal(message->method, RK_SLICE_LITERAL("events.complete"));
    if (!rk_events_are_here(services, RK_PART_DATA) ||
        (!is_question && !rk_slice_is_equal(message->method, RK_SLICE_LITERAL("events"))))
        return false;
    rk_arena_reset(services->arena);
    msgpack_unpacked params;
    if (rk_rpc_unpack_params(&params, connection, message))
        handle(connection, message, &params.data, is_question);
    msgpack_unpacked_destroy(&params);
    return true;
}

void rk_rpc_close_listeners(struct rk_rpc *rpc)
{
    struct rk_list *first;
    while ((first = rk_list_first(&rpc->events.listeners)) != NULL) {
        struct rk_rpc_stream *stream =
            RK_CONTAINER(first, struct rk_rpc_stream, listener.link);
        struct rpc_connection *connection = connection_of(stream);
        rk_events_end(&rpc->events, &stream->listener);
        if (!connection->base.is_closing)
            rk_connection_finish(&connection->base, RK_LINGER_MS);
    }
}
