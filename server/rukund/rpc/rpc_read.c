/* Calls with very many items in them: they are read aside, one of a connection at a time,
 * and what follows them on it waits. */
#include "rukund/rpc/rpc_internal.h"

#include "base/alloc.h"

struct rpc_reading {
    struct rk_conversion conversion;
    struct rpc_connection *connection; /* NULL: it ended meanwhile */
    struct rk_buf bytes;
    struct rk_rpc_message message;
    struct rk_arena arena;
    struct rpc_request request;
    enum rk_status status; /* of the message */
};

static void run(struct rk_conversion *conversion)
{
    struct rpc_reading *reading = RK_CONTAINER(conversion, struct rpc_reading, conversion);
    reading->status =
        rk_rpc_message_parse(&reading->message, rk_buf_slice(&reading->bytes));
    if (reading->status == RK_OK)
        rk_rpc_read_request(&reading->request, &reading->message, &reading->arena);
}

static void on_read(struct rk_conversion *conversion)
{
    struct rpc_reading *reading = RK_CONTAINER(conversion, struct rpc_reading, conversion);
    struct rpc_connection *connection = reading->connection;
    if (connection != NULL) {
        connection->reading = NULL;
        rk_reactor_touch(connection->rpc->services->reactor);
        if (reading->status != RK_OK)
            rk_rpc_refuse_message(connection);
        else if (!connection->base.is_closing)
            rk_rpc_start(connection, &reading->message, &reading->request);
        rk_connection_update(&connection->base);
    }
    rk_buf_fini(&reading->bytes);
    rk_arena_fini(&reading->arena);
    rk_free(reading);
}

bool rk_rpc_read_aside(struct rpc_connection *connection, struct rk_slice bytes)
{
    struct rpc_reading *reading = rk_calloc(1, sizeof(*reading));
    if (reading == NULL) return false;
    rk_buf_append_slice(&reading->bytes, bytes);
    if (rk_buf_check(&reading->bytes) != RK_OK) {
        rk_buf_fini(&reading->bytes);
        rk_free(reading);
        return false;
    }
    reading->conversion.run = run;
    reading->conversion.done = on_read;
    reading->conversion.copy_size = bytes.size;
    reading->connection = connection;
    connection->reading = reading;
    rk_stream_pause(&connection->base.stream);
    rk_converter_start(connection->rpc->services->converter, &reading->conversion);
    return true;
}

void rk_rpc_reading_drop(struct rpc_connection *connection)
{
    if (connection->reading != NULL) connection->reading->connection = NULL;
    connection->reading = NULL;
}
