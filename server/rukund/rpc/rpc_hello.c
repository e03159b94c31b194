/* How an RPC connection begins: who it is of, and what it is told. */
#include "rukund/rpc/rpc_internal.h"

#include "base/token.h"
#include "rukund/runtime/documents.h"

/* With its slots the document is large, and after a failure many clients ask at once: what
 * has not changed is not converted again. */
static struct rk_value hello_document(struct rk_rpc *rpc)
{
    struct rk_worker *worker = rpc->worker;
    struct rk_value packed;
    rk_buf_reset(&worker->scratch);
    rk_document_cluster(&worker->scratch, &worker->services, true);
    struct rk_value text = {rk_buf_slice(&worker->scratch), RK_ENCODING_JSON};
    if (!rk_slice_is_equal(text.bytes, rk_buf_slice(&rpc->hello_text))) {
        rk_buf_reset(&rpc->hello_text);
        rk_buf_reset(&rpc->hello_packed);
        rk_arena_reset(&worker->reply_arena);
        if (rk_value_convert(&packed, text, RK_ENCODING_MSGPACK, &worker->reply_arena) !=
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
    connection->rpc->worker->metrics.bad_requests++;
    rk_caller_refused(connection->client);
    if (connection->client != NULL) rk_caller_refused(connection->login.who->caller);
}

/* What was asked with this login is nobody's business any more. */
static void on_logged_out(struct rk_login *login)
{
    struct rpc_connection *connection = RK_CONTAINER(login, struct rpc_connection, login);
    rk_rpc_drop_calls(connection);
    for (int i = 0; i < RK_RPC_STREAMS; i++)
        rk_events_end(&connection->rpc->events, &connection->streams[i].listener);
    if (!connection->is_closing) rk_rpc_begin_close(connection, RK_RPC_LINGER_MS);
}

static void on_settled(struct rk_doubt *doubt)
{
    struct rpc_connection *connection = RK_CONTAINER(doubt, struct rpc_connection, doubt);
    connection->is_sure = true;
    rk_stream_resume(&connection->stream);
}

/* False: it was refused, or the hello is to be read again in a while. */
static bool log_in(struct rpc_connection *connection, const struct rk_rpc_message *message)
{
    struct rk_access *access = connection->rpc->worker->access;
    struct rk_slice value, token = RK_SLICE_EMPTY;
    struct rk_reply reply;
    if (rk_rpc_map_find(message->params, "token", &value) &&
        rk_rpc_read_text(&token, value) != RK_OK)
        token = RK_SLICE_LITERAL("?");
    token = rk_token_trim(token);
    const struct rk_tls_link *tls = connection->stream.tls;
    enum rk_status status =
        token.size == 0 && tls != NULL
            ? rk_access_login_tls(access, &connection->login, tls, connection->is_sure)
            : rk_access_login(access, &connection->login, token, connection->is_sure);
    if (status == RK_EBUSY) {
        connection->doubt.settled = on_settled;
        connection->doubt.fd = connection->stream.fd;
        rk_access_doubt(access, &connection->doubt);
        rk_stream_pause(&connection->stream);
        return false;
    }
    connection->login.fd = connection->stream.fd;
    if (status != RK_OK)
        rk_access_refuse(access, connection->stream.fd, connection->doubt.is_answered,
                         &reply);
    else if (rk_access_allows_right(&connection->login, RK_OP_CLUSTER_INFO, &reply) &&
             rk_access_connect(&connection->login, &reply))
        rk_access_hold(&connection->login, on_logged_out);
    else
        status = reply.status;
    if (status == RK_OK) return true;
    rk_rpc_write_reply(connection, true, message->id, &reply);
    rk_rpc_begin_close(connection, RK_RPC_LINGER_MS);
    return false;
}

static void take_name(struct rpc_connection *connection,
                      const struct rk_rpc_message *message)
{
    struct rk_slice value, name = RK_SLICE_EMPTY;
    if (rk_rpc_map_find(message->params, "client", &value) &&
        rk_rpc_read_text(&name, value) != RK_OK)
        name = RK_SLICE_EMPTY;
    connection->client =
        rk_callers_take_program(&connection->rpc->worker->metrics.clients, name);
}

void rk_rpc_greet(struct rpc_connection *connection, const struct rk_rpc_message *message)
{
    struct rk_slice protocol;
    if (!rk_slice_is_equal(message->method, RK_SLICE_LITERAL("hello")) ||
        message->kind != RK_RPC_REQUEST) {
        rk_rpc_refuse(connection, message, RK_OP_NONE, RK_EPROTO, NULL,
                      "the first request on a connection must be hello");
        rk_rpc_begin_close(connection, RK_RPC_LINGER_MS);
        return;
    }
    if (!rk_rpc_map_find(message->params, "protocol", &protocol) || protocol.size != 1 ||
        protocol.data[0] != RK_RPC_PROTOCOL) {
        rk_rpc_refuse(connection, message, RK_OP_NONE, RK_EPROTO, "protocol",
                      "unsupported RPC protocol version; send protocol %d in hello",
                      (int)RK_RPC_PROTOCOL);
        rk_rpc_begin_close(connection, RK_RPC_LINGER_MS);
        return;
    }
    if (!log_in(connection, message)) return;
    struct rk_slice json;
    connection->has_json = rk_rpc_map_find(message->params, "json", &json) &&
                           json.size == 1 && json.data[0] == 0xc3;
    connection->is_greeted = true;
    take_name(connection, message);
    rk_strangers_leave(&connection->rpc->worker->strangers, &connection->stranger);
    struct rk_reply reply;
    rk_reply_problem(&reply, RK_OP_CLUSTER_INFO, RK_OK, NULL, "%s", "");
    reply.document = hello_document(connection->rpc);
    rk_rpc_write_reply(connection, true, message->id, &reply);
}
