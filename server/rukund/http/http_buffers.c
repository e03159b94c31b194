/* What evhttp holds for a connection counts among the node's buffers (buffers.h). */
#include "rukund/http/http_internal.h"

#include <event2/bufferevent.h>

static struct bufferevent *buffer_of(const struct http_connection *connection)
{
    return evhttp_connection_get_bufferevent(connection->of);
}

static void note(struct http_connection *connection, bool has_moved)
{
    size_t out_size = evbuffer_get_length(bufferevent_get_output(buffer_of(connection)));
    /* What was added in one piece is freed when its last byte has left. */
    if (out_size == 0) connection->piece_size = 0;
    if (out_size < connection->piece_size) out_size = connection->piece_size;
    rk_account_set(&connection->account, connection->in_size + out_size, has_moved);
}

/* What came is counted, not what is there: evhttp moves chunks out of this buffer. */
static void on_input(struct evbuffer *input, const struct evbuffer_cb_info *info,
                     void *context)
{
    struct http_connection *connection = context;
    (void)input;
    if (info->n_added == 0) return;
    connection->in_size += info->n_added;
    note(connection, true);
    /* Who is doubted is not read anyway, and is resumed when that is settled. */
    if (!rk_list_is_linked(&connection->doubt.link) &&
        !rk_account_may_read(&connection->account, connection->in_size))
        (void)bufferevent_disable(buffer_of(connection), EV_READ);
}

static void on_output(struct evbuffer *output, const struct evbuffer_cb_info *info,
                      void *context)
{
    struct http_connection *connection = context;
    (void)output;
    if (info->n_added > connection->piece_size) connection->piece_size = info->n_added;
    note(connection, info->n_deleted > 0);
}

/* No request of it is being served, during which evhttp must not read: one that is whole
 * ends the wait. */
static void on_resume(struct rk_account *account)
{
    struct http_connection *connection =
        RK_CONTAINER(account, struct http_connection, account);
    (void)bufferevent_enable(buffer_of(connection), EV_READ);
    rk_http_relay_resume(connection);
}

void rk_http_buffers_watch(struct http_connection *connection)
{
    struct bufferevent *buffer = buffer_of(connection);
    rk_account_init(&connection->account, &connection->http->worker->buffers,
                    bufferevent_getfd(buffer));
    connection->account.resume = on_resume;
    (void)evbuffer_add_cb(bufferevent_get_input(buffer), on_input, connection);
    (void)evbuffer_add_cb(bufferevent_get_output(buffer), on_output, connection);
}

void rk_http_buffers_heard(struct http_connection *connection)
{
    if (connection->account.is_waiting) rk_http_relay_resume(connection);
    rk_account_has_read(&connection->account);
    connection->in_size = evbuffer_get_length(bufferevent_get_input(buffer_of(connection)));
    note(connection, true);
}

void rk_http_buffers_leave(struct http_connection *connection)
{
    struct bufferevent *buffer = buffer_of(connection);
    (void)evbuffer_remove_cb(bufferevent_get_input(buffer), on_input, connection);
    (void)evbuffer_remove_cb(bufferevent_get_output(buffer), on_output, connection);
}
