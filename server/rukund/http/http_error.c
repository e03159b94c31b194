/* evhttp answers what it can not parse, and what is over its bounds, by itself, with an
 * HTML page and without asking anybody. This turns those pages into problem documents: a
 * watcher on each connection's output sees the page, complete, before it leaves. */
#include "rukund/http/http_internal.h"

#include <event2/bufferevent.h>
#include <stdio.h>
#include <stdlib.h>

static const char page_end[] = "</BODY></HTML>\n";
enum { PAGE_MAX = 1024, PAGE_END = sizeof(page_end) - 1 };

/* The problem that stands for an HTTP code of evhttp's own. It says 413 of chunks that it
 * can not read, too. */
static enum rk_status problem_of(struct rk_reply *reply, struct http_connection *connection,
                                 long code)
{
    const struct rk_config *config = connection->http->worker->config;
    enum rk_status status = RK_EINVAL;
    switch (code) {
    case 413:
        if (rk_http_refuse_body(connection, reply)) return reply->status;
        status = RK_ESIZE;
        rk_reply_problem(reply, RK_OP_NONE, status, "Content-Length",
                         "the request body is larger than %llu bytes (--max-body-bytes), "
                         "or its chunked encoding is malformed",
                         (unsigned long long)config->max_body_bytes);
        break;
    case 417:
        rk_reply_problem(reply, RK_OP_NONE, status, "Expect",
                         "the Expect header supports only 100-continue");
        break;
    case 501:
        status = RK_EMETHOD;
        rk_reply_problem(reply, RK_OP_NONE, status, NULL, "unsupported HTTP method");
        break;
    default:
        rk_reply_problem(reply, RK_OP_NONE, status, NULL,
                         "the request line or a header is malformed, or the headers exceed "
                         "%llu bytes (--max-header-bytes)",
                         (unsigned long long)config->max_header_bytes);
    }
    return status;
}

static void replace_page(struct http_connection *connection, struct evbuffer *output,
                         long code)
{
    struct rk_worker *worker = connection->http->worker;
    struct rk_reply reply;
    enum rk_status status = problem_of(&reply, connection, code);
    const char *more = status == RK_EAUTH          ? "WWW-Authenticate: Bearer\r\n"
                       : status == RK_EUNAVAILABLE ? "Retry-After: 1\r\n"
                                                   : "";
    rk_buf_reset(&worker->reply_buf);
    rk_arena_reset(&worker->reply_arena);
    if (rk_reply_to_json(&worker->reply_buf, &reply, &worker->reply_arena) != RK_OK) return;
    worker->metrics.bad_requests++;
    /* A bufferevent keeps the front of its output frozen but for its own writes. */
    (void)evbuffer_unfreeze(output, 1);
    (void)evbuffer_drain(output, evbuffer_get_length(output));
    (void)evbuffer_freeze(output, 1);
    (void)evbuffer_add_printf(output,
                              "HTTP/1.1 %u %s\r\nContent-Type: %s\r\nConnection: close\r\n"
                              "%sContent-Length: %zu\r\n\r\n",
                              rk_status_info(status)->http, rk_status_info(status)->title,
                              rk_media_json.problem, more, worker->reply_buf.size);
    (void)evbuffer_add(output, worker->reply_buf.data, worker->reply_buf.size);
}

/* The first bytes without touching them, which also a frozen buffer allows. */
static bool peek(struct evbuffer *output, char *out, size_t size)
{
    struct evbuffer_iovec parts[8];
    int count = evbuffer_peek(output, (ssize_t)size, NULL, parts, 8);
    size_t used = 0;
    for (int i = 0; i < count && i < 8 && used < size; i++) {
        size_t part = parts[i].iov_len < size - used ? parts[i].iov_len : size - used;
        memcpy(out + used, parts[i].iov_base, part);
        used += part;
    }
    return used == size;
}

static void on_output(struct evbuffer *output, const struct evbuffer_cb_info *info,
                      void *context)
{
    char page[PAGE_MAX + 1];
    size_t size = evbuffer_get_length(output);
    if (info->n_added < PAGE_END || info->orig_size == 0 || size > PAGE_MAX ||
        size < PAGE_END)
        return;
    if (!peek(output, page, size)) return;
    page[size] = '\0';
    if (strncmp(page, "HTTP/1.", 7) != 0 || page[7] == '\0') return;
    if (strcmp(page + size - PAGE_END, page_end) != 0) return;
    if (strstr(page, "<HTML><HEAD>\n<TITLE>") == NULL) return;
    struct http_connection *connection = context;
    connection->is_refused = true;
    replace_page(connection, output, strtol(page + 9, NULL, 10));
}

void rk_http_watch_pages(struct http_connection *connection, struct evbuffer *output)
{
    (void)evbuffer_add_cb(output, on_output, connection);
}
