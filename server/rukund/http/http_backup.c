/* GET /snapshot: a backup, as the host makes it, at the pace of its reader. */
#include "rukund/http/http_internal.h"

enum { PIECE_SIZE = 256 << 10 };

static const char type[] = "application/octet-stream";

static void end_backup(struct http_request *in)
{
    in->http->backup = NULL;
    in->http->is_backup_read = false;
    in->cancel = NULL;
    rk_broker_backup_end(in->http->services->broker);
}

static void on_cancel(struct http_request *in)
{
    if (!in->http->services->reactor->is_over)
        rk_log_line(in->http->services->log, RK_LOG_WARN,
                    "backup failed: the client disconnected");
    end_backup(in);
    if (in->has_begun && !in->is_chunked) rk_http_abort(in, true); /* see fail() */
}

static void on_drained(struct http_request *in)
{
    in->http->is_backup_drained = true;
}

/* A chunked response without its last chunk is an error to the client. HTTP/1.0 has no
 * chunks, and a close would look like the end of the body, so the connection is reset. */
static void fail(struct http_request *in, enum rk_status status, const char *text)
{
    rk_log_event(in->http->services->log, RK_LOG_ERROR, "backup failed",
                 RK_LOG_TEXT("reason", text));
    end_backup(in);
    if (in->has_begun)
        rk_http_abort(in, !in->is_chunked);
    else
        rk_http_problem(in, status, NULL, "%s", text);
}

static void on_logged_out(struct rk_login *login)
{
    fail(RK_CONTAINER(login, struct http_request, login), RK_EAUTH,
         "the token was revoked or has expired; authenticate again");
}

static void on_narrowed(struct rk_login *login)
{
    struct rk_reply reply;
    if (!rk_access_allows_right(login, RK_RIGHT_BACKUP, &reply))
        fail(RK_CONTAINER(login, struct http_request, login), reply.status, reply.text);
}

/* False: the reply says why the login's permission cannot be trusted. */
static bool is_recent(const struct http_request *in, struct rk_reply *reply)
{
    const struct rk_access *access = in->http->services->access;
    enum rk_age age = rk_access_age(access, &in->login);
    if (age == RK_AGE_CURRENT || age == RK_AGE_OPEN) return true;
    rk_access_reject_age(access, RK_OP_NONE, reply);
    return false;
}

/* Only the reader knows whether the file was stored and is valid. */
static bool is_confirmed_later(const struct http_request *in)
{
    return in->parser->query != NULL && strcmp(in->parser->query, "confirm=true") == 0;
}

/* False: the backup failed. */
static bool send_piece(struct http_request *in)
{
    struct rk_http *http = in->http;
    struct rk_buf *bytes = http->services->scratch;
    char error[256] = "";
    size_t size = rk_stream_pending(rk_http_stream(in)) > 0 ? 0 : PIECE_SIZE;
    rk_buf_reset(bytes);
    enum rk_status status = rk_broker_backup_read(http->services->broker, bytes, size,
                                                  &http->is_backup_read, error);
    if (status != RK_OK) {
        fail(in, status, error);
        return false;
    }
    if (bytes->size == 0 && !http->is_backup_read) return true;
    if (!in->has_begun) rk_http_begin(in, 200, type, HTTP_SIZE_UNKNOWN);
    rk_http_write(in, rk_buf_slice(bytes));
    return true;
}

void rk_http_backup_run(struct rk_http *http)
{
    struct http_request *in = http->backup;
    struct rk_reply reply;
    http->is_backup_drained = false;
    if (in == NULL) return;
    if (!is_recent(in, &reply)) {
        fail(in, reply.status, reply.text);
        return;
    }
    if (!http->is_backup_read && !send_piece(in)) return;
    /* The backup counts only when the socket has taken its last byte. */
    const struct rk_stream *stream = rk_http_stream(in);
    if (!http->is_backup_read || rk_stream_pending(stream) > 0 || stream->out.is_failed)
        return;
    end_backup(in);
    if (!is_confirmed_later(in)) rk_broker_backup_saved(http->services->broker);
    rk_http_end(in);
}

static void begin(struct http_request *in)
{
    struct rk_http *http = in->http;
    if (in->method == HTTP_HEAD) { /* the size is known when all has been read */
        rk_http_begin(in, 200, type, HTTP_SIZE_UNKNOWN);
        rk_http_end(in);
        return;
    }
    rk_reactor_touch(http->services->reactor);
    enum rk_status status =
        rk_broker_backup_begin(http->services->broker, "rukund " RK_VERSION);
    if (status != RK_OK) {
        rk_http_problem(
            in, status, NULL, "%s",
            status == RK_EBUSY
                ? "a backup is already in progress on this node; wait for it, or use "
                  "another node"
                : "this node is not a member of a running cluster; use another node");
        return;
    }
    rk_access_hold(&in->login, on_logged_out);
    in->login.narrowed = on_narrowed;
    rk_access_note_right(http->services->access, &in->login, RK_RIGHT_BACKUP);
    in->cancel = on_cancel;
    in->drained = on_drained;
    http->backup = in;
}

static void confirm(struct http_request *in)
{
    rk_reactor_touch(in->http->services->reactor);
    rk_broker_backup_saved(in->http->services->broker);
    rk_http_send(in, 202, NULL, RK_SLICE_EMPTY);
}

bool rk_http_backup(struct http_request *in)
{
    bool is_confirmation = strcmp(in->path, "/snapshot-confirm") == 0;
    if (!is_confirmation && strcmp(in->path, "/snapshot") != 0) return false;
    if (!rk_http_allow(in, is_confirmation ? "POST" : "GET, HEAD") ||
        !rk_http_may(in, RK_RIGHT_BACKUP))
        return true;
    const char *reason = in->http->services->engine->ops->no_backup_reason;
    struct rk_reply reply;
    if (reason != NULL)
        rk_http_problem(in, RK_EUNSUPPORTED, NULL, "%s", reason);
    else if (!is_recent(in, &reply))
        rk_http_reply(in, &reply);
    else if (is_confirmation)
        confirm(in);
    else
        begin(in);
    return true;
}
