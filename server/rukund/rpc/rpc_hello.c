/* How an RPC connection begins: who it is of, and what it is told. */
#include "rukund/rpc/rpc_internal.h"

#include "rukund/runtime/documents.h"

/* With its slots the document is large, and after a failure many clients ask at once: what
 * has not changed is not converted again. */
static struct rk_value hello_document(struct rk_rpc *rpc)
{
    const struct rk_services *services = rpc->services;
    struct rk_value packed;
    rk_buf_reset(services->scratch);
    rk_document_cluster(services->scratch, services, true);
    struct rk_value text = {rk_buf_slice(services->scratch), RK_ENCODING_JSON};
    if (!rk_slice_is_equal(text.bytes, rk_buf_slice(&rpc->hello_text))) {
        rk_buf_reset(&rpc->hello_text);
        rk_buf_reset(&rpc->hello_packed);
        rk_arena_reset(services->reply_arena);
        if (rk_value_convert(&packed, text, RK_ENCODING_MSGPACK, services->reply_arena) !=
            RK_OK)
            return text;
        rk_buf_append_slice(&rpc->hello_packed, packed.bytes);
        rk_buf_append_slice(&rpc->hello_text, text.bytes);
        if (rpc->hello_text.is_failed || rpc->hello_packed.is_failed) {
            rk_buf_reset(&rpc->hello_text);
            return text;
        }
    }
    return (struct rk_value){rk_buf_slice(&rpc->hello_packed), RK_ENCODING_MSGPACK};
}

void rk_rpc_count_refused(struct rpc_connection *connection)
{
    connection->rpc->services->metrics->bad_requests++;
    rk_caller_refused(connection->base.client);
    if (connection->base.client != NULL)
        rk_caller_refused(connection->base.login.who->caller);
}

/* What was asked with this login is nobody's business any more. */
static void on_logged_out(struct rk_login *login)
{
    struct rpc_connection *connection =
        RK_CONTAINER(login, struct rpc_connection, base.login);
    for (int i = 0; i < RK_RPC_STREAMS; i++)
        rk_events_end(&connection->rpc->events, &connection->streams[i].listener);
    rk_rpc_log_out(connection);
}

/* A near cache must not keep entries whose invalidations it no longer receives. */
static void on_narrowed(struct rk_login *login)
{
    struct rpc_connection *connection =
        RK_CONTAINER(login, struct rpc_connection, base.login);
    for (int i = 0; i < RK_RPC_STREAMS; i++)
        rk_events_interrupt(&connection->rpc->events, &connection->streams[i].listener);
}

/* False: it was refused, or the hello is to be read again in a while. */
static bool log_in(struct rpc_connection *connection, const struct rk_rpc_message *message,
                   const msgpack_object *params)
{
    struct rk_login *login = &connection->base.login;
    const msgpack_object *value = rk_unpack_find(params, "token");
    struct rk_slice token = RK_SLICE_EMPTY;
    struct rk_reply reply;
    if (value != NULL && !rk_unpack_text(&token, value)) token = RK_SLICE_LITERAL("?");
    enum rk_status status =
        rk_connection_login(&connection->base, login, rk_slice_trim(token), &reply);
    if (status == RK_EBUSY) return false;
    if (status == RK_OK && rk_access_allows_right(login, RK_OP_CLUSTER_INFO, &reply) &&
        rk_access_connect(login, &reply)) {
        rk_access_hold(login, on_logged_out);
        login->narrowed = on_narrowed;
        return true;
    }
    if (reply.status == RK_EBUSY) connection->base.listener->metrics.refused++;
    rk_rpc_write_reply(connection, true, message->id, &reply);
    rk_connection_finish(&connection->base, RK_LINGER_MS);
    return false;
}

static void greet(struct rpc_connection *connection, const struct rk_rpc_message *message,
                  const msgpack_object *params)
{
    if (rk_unpack_uint_at(params, "protocol") != RK_RPC_PROTOCOL) {
        rk_rpc_refuse(connection, message, RK_OP_NONE, RK_EPROTO, "protocol",
                      "unsupported RPC protocol version; send protocol %d in hello",
                      (int)RK_RPC_PROTOCOL);
        rk_connection_finish(&connection->base, RK_LINGER_MS);
        return;
    }
    if (!log_in(connection, message, params)) return;
    connection->has_json = rk_unpack_is_true_at(params, "json");
    connection->is_greeted = true;
    connection->base.client = rk_callers_take_program(
        &connection->rpc->services->metrics->clients, rk_unpack_text_at(params, "client"));
    rk_connection_trust(&connection->base);
    struct rk_reply reply;
    rk_reply_problem(&reply, RK_OP_CLUSTER_INFO, RK_OK, NULL, "%s", "");
    reply.document = hello_document(connection->rpc);
    rk_rpc_write_reply(connection, true, message->id, &reply);
}

void rk_rpc_greet(struct rpc_connection *connection, const struct rk_rpc_message *message)
{
    if (!rk_slice_is_equal(message->method, RK_SLICE_LITERAL("hello")) ||
        message->kind != RK_RPC_REQUEST) {
        rk_rpc_refuse(connection, message, RK_OP_NONE, RK_EPROTO, NULL,
                      "the first request on a connection must be hello");
        rk_connection_finish(&connection->base, RK_LINGER_MS);
        return;
    }
    msgpack_unpacked params;
    if (rk_rpc_unpack_params(&params, connection, message))
        greet(connection, message, &params.data);
    else
        rk_connection_finish(&connection->base, RK_LINGER_MS);
    msgpack_unpacked_destroy(&params);
}
