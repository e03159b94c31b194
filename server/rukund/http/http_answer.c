/* A large answer over HTTP, at the pace of its reader. Its lines are encoded twice: once to
 * know that all can be, and how long it gets, before its first byte leaves. */
#include "rukund/http/http_internal.h"

#include "base/alloc.h"

#include <event2/bufferevent.h>
#include <stdio.h>

struct http_answer {
    struct rk_list link; /* in http->answers: it can go on */
    struct rk_list all;  /* in http->all_answers */
    struct rk_http *http;
    struct evhttp_request *request;
    struct rk_media media;
    struct rk_answers answers; /* one */
    struct rk_answer *answer;
    uint32_t checked; /* lines */
    uint64_t size;    /* of the frame and of those */
    bool has_begun;   /* the status line is out */
};

static void answer_free(struct http_answer *answer)
{
    struct evhttp_connection *connection = evhttp_request_get_connection(answer->request);
    if (connection != NULL) rk_http_on_close(answer->http, connection, NULL, NULL);
    rk_list_remove(&answer->link);
    rk_list_remove(&answer->all);
    rk_answers_fini(&answer->answers);
    rk_free(answer);
}

/* The client left. evhttp frees what it still knows of; a request that was being answered
 * it has let go of. */
static void on_closed(struct evhttp_connection *connection, void *context)
{
    struct http_answer *answer = context;
    struct evhttp_request *request = answer->request;
    (void)connection;
    bool is_ours = evhttp_request_get_connection(request) == NULL;
    answer_free(answer);
    if (is_ours) evhttp_request_free(request);
}

static void on_left(struct evhttp_connection *connection, void *context)
{
    struct http_answer *answer = context;
    (void)connection;
    rk_list_push_back(&answer->http->answers, &answer->link);
}

static void refuse(struct http_answer *answer, enum rk_status status, struct rk_slice body)
{
    struct evhttp_request *request = answer->request;
    const char *type = answer->media.problem;
    answer_free(answer);
    rk_http_send(request, rk_status_info(status)->http, type, body);
}

static void begin(struct http_answer *answer)
{
    struct evkeyvalq *headers = evhttp_request_get_output_headers(answer->request);
    char size[24];
    (void)snprintf(size, sizeof(size), "%llu", (unsigned long long)answer->size);
    (void)evhttp_add_header(headers, "Content-Type", answer->media.type);
    (void)evhttp_add_header(headers, "Cache-Control", "no-store");
    (void)evhttp_add_header(headers, "Content-Length", size);
    answer->has_begun = true;
    evhttp_send_reply_start(answer->request, 200, "OK");
}

static void on_piece(struct rk_answers *answers)
{
    struct http_answer *answer = RK_CONTAINER(answers, struct http_answer, answers);
    rk_list_push_back(&answer->http->answers, &answer->link);
}

/* As below, of one that is encoded aside. What one piece holds is encoded once. */
static void check_piece(struct http_answer *answer)
{
    struct rk_slice bytes;
    enum rk_status status =
        rk_answer_piece(answer->answer, answer->checked, &bytes, &answer->checked);
    if (status == RK_EBUSY) return;
    if (status != RK_OK) {
        struct rk_buf *problem = &answer->http->worker->scratch;
        rk_buf_reset(problem);
        if (status == RK_ECONVERT) rk_buf_append_slice(problem, bytes);
        refuse(answer, status, rk_buf_slice(problem));
        return;
    }
    answer->size += bytes.size;
    if (answer->checked == rk_reply_line_count(&answer->answer->reply)) begin(answer);
    rk_list_push_back(&answer->http->answers, &answer->link);
}

static void check(struct http_answer *answer)
{
    struct rk_buf *line = &answer->http->worker->scratch;
    const struct rk_reply *reply = &answer->answer->reply;
    enum rk_status status = RK_OK;
    for (size_t size = 0; size < RK_ANSWERS_PIECE && status == RK_OK; size += line->size) {
        if (answer->checked == rk_reply_line_count(reply)) {
            begin(answer);
            break;
        }
        rk_buf_reset(line);
        status = rk_reply_line_write(line, reply, answer->checked++, answer->answer->form);
        answer->size += line->size;
    }
    if (status == RK_OK)
        rk_list_push_back(&answer->http->answers, &answer->link);
    else
        refuse(answer, status, status == RK_ECONVERT ? rk_buf_slice(line) : RK_SLICE_EMPTY);
}

static void send_piece(struct http_answer *answer)
{
    struct evhttp_request *request = answer->request;
    struct rk_buf *bytes = &answer->http->worker->scratch;
    rk_buf_reset(bytes);
    enum rk_status status = rk_answers_next(&answer->answers, bytes);
    if (status == RK_OK && bytes->size == 0 && rk_answers_rest(&answer->answers)) return;
    struct evbuffer *piece = evbuffer_new();
    if (piece == NULL || status != RK_OK ||
        evbuffer_add(piece, bytes->data, bytes->size) != 0) {
        answer_free(answer); /* half an answer can only be cut off */
        evhttp_connection_free(evhttp_request_get_connection(request));
    } else if (rk_answers_wait(&answer->answers)) {
        evhttp_send_reply_chunk_with_cb(request, piece, on_left, answer);
    } else {
        answer_free(answer);
        evhttp_send_reply_chunk(request, piece);
        evhttp_send_reply_end(request);
    }
    if (piece != NULL) evbuffer_free(piece);
}

bool rk_http_answer_start(struct rk_http *http, struct evhttp_request *request,
                          const struct rk_media *media, const struct rk_reply *reply)
{
    struct http_answer *answer = rk_calloc(1, sizeof(*answer));
    if (answer == NULL) return false;
    bool is_msgpack = media->encoding == RK_ENCODING_MSGPACK;
    struct bufferevent *buffer =
        evhttp_connection_get_bufferevent(evhttp_request_get_connection(request));
    rk_answers_init(&answer->answers, &http->worker->answers, bufferevent_getfd(buffer));
    answer->answers.ready = on_piece;
    answer->answer = rk_answers_add(&answer->answers, reply,
                                    is_msgpack ? RK_REPLY_MSGPACK : RK_REPLY_JSON);
    struct rk_answer *of = answer->answer;
    if (of == NULL ||
        rk_reply_frame_write(&of->bytes, &of->lines_at, reply, of->form) != RK_OK) {
        rk_answers_fini(&answer->answers);
        rk_free(answer);
        return false;
    }
    rk_answer_count(of);
    answer->http = http;
    answer->request = request;
    answer->media = *media;
    answer->size = of->bytes.size;
    rk_list_push_back(&http->answers, &answer->link);
    rk_list_push_back(&http->all_answers, &answer->all);
    rk_http_on_close(http, evhttp_request_get_connection(request), on_closed, answer);
    return true;
}

void rk_http_answers_run(struct rk_http *http)
{
    struct rk_list *first = rk_list_first(&http->answers);
    if (first == NULL) return;
    struct http_answer *answer = RK_CONTAINER(first, struct http_answer, link);
    rk_list_remove(first);
    if (answer->has_begun)
        send_piece(answer);
    else if (answer->answer->is_aside)
        check_piece(answer);
    else
        check(answer);
}

bool rk_http_has_more(const struct rk_http *http)
{
    return !rk_list_is_empty(&http->answers);
}

void rk_http_answers_free(struct rk_http *http)
{
    rk_list_each_safe (link, &http->all_answers)
        answer_free(RK_CONTAINER(link, struct http_answer, all));
}
