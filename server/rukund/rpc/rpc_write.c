/* Answers and notifications on their way to a client of RPC. */
#include "rukund/rpc/rpc_internal.h"

#include <stdarg.h>
#include <stdio.h>

static enum rk_reply_form form_of(const struct rpc_connection *connection)
{
    return connection->has_json ? RK_REPLY_MSGPACK_EXACT : RK_REPLY_MSGPACK;
}

/* [1, id, error, nil] or [1, id, nil, result], written in place. lines_at: NULL, or its
 * lines are left out and belong there. */
static void write_message(struct rpc_connection *connection, struct rk_buf *out,
                          size_t *lines_at, bool has_id, uint64_t id,
                          const struct rk_reply *reply)
{
    const struct rk_services *services = connection->rpc->services;
    rk_pack_array(out, 4);
    rk_pack_uint(out, 1);
    if (has_id)
        rk_pack_uint(out, id);
    else
        rk_pack_nil(out);
    size_t error_at = out->size;
    if (reply->status == RK_OK) rk_pack_nil(out);
    size_t body_at = out->size;
    rk_arena_reset(services->reply_arena);
    enum rk_status status;
    if (lines_at != NULL)
        status = rk_reply_frame_write(out, lines_at, reply, form_of(connection));
    else if (connection->has_json)
        status = rk_reply_to_msgpack_exact(out, reply, services->reply_arena);
    else
        status = rk_reply_to_msgpack(out, reply, services->reply_arena);
    if (status == RK_ECONVERT && reply->status == RK_OK) {
        /* The encoder left a problem document: it takes the error's place. */
        memmove(out->data + error_at, out->data + body_at, out->size - body_at);
        out->size -= body_at - error_at;
        body_at = error_at;
    }
    bool is_problem = reply->status != RK_OK || status != RK_OK;
    if (reply->position_history != 0 && !is_problem) {
        struct rk_position_item one;
        struct rk_position position = rk_reply_position(reply, &one);
        rk_buf_reset(services->reply_buf);
        rk_position_print(services->reply_buf, &position);
        rk_rpc_map_add_text(out, body_at, "position", rk_buf_slice(services->reply_buf));
    }
    if (is_problem) rk_pack_nil(out);
}

void rk_rpc_write_reply(struct rpc_connection *connection, bool has_id, uint64_t id,
                        const struct rk_reply *reply)
{
    struct rk_answers *answers = &connection->answers;
    struct rk_buf *out = &connection->base.stream.out;
    uint64_t lines_size = rk_answers_size(reply);
    bool is_large = (connection->rpc->turn_size + lines_size > RK_ANSWERS_PIECE &&
                     lines_size > RK_ANSWERS_SMALL) ||
                    rk_answers_is_costly(reply, form_of(connection));
    if (!is_large) connection->rpc->turn_size += lines_size;
    struct rk_answer *answer = NULL;
    uint64_t held = answers->size;
    if (is_large || rk_answers_wait(answers)) {
        answer = rk_answers_add(answers, is_large ? reply : NULL, form_of(connection));
        out = answer != NULL ? &answer->bytes : NULL;
    }
    size_t start = out != NULL ? out->size : 0;
    if (out != NULL)
        write_message(connection, out, is_large ? &answer->lines_at : NULL, has_id, id,
                      reply);
    if (out == NULL || out->is_failed) {
        /* Without memory for the answer only the end of the connection is left. */
        if (answer == NULL && out != NULL) out->size = start;
        rk_answers_fini(answers);
        rk_connection_finish(&connection->base, 0);
        return;
    }
    if (answer != NULL) rk_answer_count(answer);
    size_t size = out->size - start + (size_t)(answers->size - held);
    size_t faded = connection->reply_size / 8 * 7;
    connection->reply_size = size > faded ? size : faded;
    rk_stream_touch(&connection->base.stream);
}

void rk_rpc_refuse(struct rpc_connection *connection, const struct rk_rpc_message *message,
                   enum rk_op op, enum rk_status status, const char *field,
                   const char *format, ...)
{
    struct rk_reply reply;
    va_list arguments;
    rk_rpc_count_refused(connection);
    if (message != NULL && message->kind == RK_RPC_NOTIFICATION) return;
    rk_reply_problem(&reply, op, status, field, "%s", "");
    va_start(arguments, format);
    (void)vsnprintf(reply.text, sizeof(reply.text), format, arguments);
    va_end(arguments);
    rk_access_mask(connection->rpc->services->access, reply.text, strlen(reply.text));
    rk_rpc_write_reply(connection, message != NULL, message != NULL ? message->id : 0,
                       &reply);
}

struct rk_buf *rk_rpc_begin_message(struct rpc_connection *connection, size_t *start)
{
    struct rk_buf *out = &connection->base.stream.out;
    if (rk_answers_wait(&connection->answers)) {
        struct rk_answer *answer =
            rk_answers_add(&connection->answers, NULL, form_of(connection));
        out = answer != NULL ? &answer->bytes : NULL;
    }
    *start = out != NULL ? out->size : 0;
    return out;
}

void rk_rpc_end_message(struct rpc_connection *connection, struct rk_buf *out, size_t start)
{
    if (out == NULL || out->is_failed) {
        if (out != NULL) out->size = start;
        rk_answers_fini(&connection->answers);
        rk_connection_finish(&connection->base, 0);
        return;
    }
    if (out != &connection->base.stream.out)
        rk_answer_count(RK_CONTAINER(out, struct rk_answer, bytes));
    rk_stream_touch(&connection->base.stream);
}
