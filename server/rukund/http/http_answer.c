/* A large answer over HTTP, at the pace of its reader. Its lines are encoded twice: once to
 * know that all can be, and how long it gets, before its first byte leaves. */
#include "rukund/http/http_internal.h"

#include "base/alloc.h"

struct http_answer {
    struct http_request *in;
    struct rk_answers answers; /* one */
    struct rk_answer *answer;
    uint32_t checked; /* lines */
    uint64_t size;    /* of the frame and of those */
};

static void answer_free(struct http_request *in)
{
    struct http_answer *answer = in->context;
    in->cancel = in->drained = NULL;
    rk_answers_fini(&answer->answers);
    rk_free(answer);
}

static void schedule(struct http_request *in)
{
    if (!rk_list_is_linked(&in->link)) rk_list_push_back(&in->http->answers, &in->link);
}

static void on_piece(struct rk_answers *answers)
{
    schedule(RK_CONTAINER(answers, struct http_answer, answers)->in);
}

static void refuse(struct http_answer *answer, enum rk_status status, struct rk_slice body)
{
    struct http_request *in = answer->in;
    in->cancel = in->drained = NULL;
    if (status != RK_ECONVERT || !rk_http_omit_unreadable(in, &answer->answer->reply))
        rk_http_send(in, rk_status_info(status)->http, in->answer.problem, body);
    rk_answers_fini(&answer->answers);
    rk_free(answer);
}

/* The first piece follows when the headers have been written. */
static void begin(struct http_answer *answer)
{
    answer->in->drained = schedule;
    rk_http_begin(answer->in, 200, answer->in->answer.type, answer->size);
}

/* As below, of one that is encoded aside. What one piece holds is encoded once. */
static void check_piece(struct http_answer *answer)
{
    struct rk_slice bytes;
    enum rk_status status =
        rk_answer_piece(answer->answer, answer->checked, &bytes, &answer->checked);
    if (status == RK_EBUSY) return;
    if (status != RK_OK) {
        struct rk_buf *problem = answer->in->http->services->scratch;
        rk_buf_reset(problem);
        if (status == RK_ECONVERT) rk_buf_append_slice(problem, bytes);
        refuse(answer, status, rk_buf_slice(problem));
        return;
    }
    answer->size += bytes.size;
    if (answer->checked == rk_reply_line_count(&answer->answer->reply))
        begin(answer);
    else
        schedule(answer->in);
}

static void check(struct http_answer *answer)
{
    struct rk_buf *line = answer->in->http->services->scratch;
    const struct rk_reply *reply = &answer->answer->reply;
    enum rk_status status = RK_OK;
    for (size_t size = 0; size < RK_ANSWERS_PIECE && status == RK_OK; size += line->size) {
        if (answer->checked == rk_reply_line_count(reply)) {
            begin(answer);
            return;
        }
        rk_buf_reset(line);
        status = rk_reply_line_write(line, reply, answer->checked++, answer->answer->form);
        answer->size += line->size;
    }
    if (status == RK_OK)
        schedule(answer->in);
    else
        refuse(answer, status, status == RK_ECONVERT ? rk_buf_slice(line) : RK_SLICE_EMPTY);
}

static void send_piece(struct http_answer *answer)
{
    struct http_request *in = answer->in;
    struct rk_stream *stream = rk_http_stream(in);
    if (rk_answers_next(&answer->answers, &stream->out) != RK_OK) {
        rk_http_abort(in, false);
        return;
    }
    stream->is_busy = rk_answers_wait(&answer->answers);
    if (rk_stream_pending(stream) > 0) rk_stream_touch(stream);
    rk_connection_update(&in->connection->base);
    if (stream->is_busy) return;
    answer_free(in);
    rk_http_end(in);
}

bool rk_http_answer_start(struct http_request *in, const struct rk_reply *reply)
{
    struct http_answer *answer = rk_calloc(1, sizeof(*answer));
    if (answer == NULL) return false;
    bool is_msgpack = in->answer.encoding == RK_ENCODING_MSGPACK;
    rk_answers_init(&answer->answers, in->http->services->answers, rk_http_stream(in)->fd);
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
    answer->in = in;
    answer->size = of->bytes.size;
    in->context = answer;
    in->cancel = answer_free;
    schedule(in);
    return true;
}

void rk_http_answers_run(struct rk_http *http)
{
    struct rk_list *first = rk_list_first(&http->answers);
    if (first == NULL) return;
    struct http_answer *answer = RK_CONTAINER(first, struct http_request, link)->context;
    rk_list_remove(first);
    if (answer->in->has_begun)
        send_piece(answer);
    else if (answer->answer->is_aside)
        check_piece(answer);
    else
        check(answer);
}
