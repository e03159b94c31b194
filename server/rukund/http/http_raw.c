/* Raw bytes: /raw/queue/<topic>, /raw/consume/<topic> and /raw/cache/<cache>/<key>.
 *
 * The body is the value, as it is; what JSON would carry beside it is in headers
 * (Rukun-*) or, where the body is none, in the query. */
#include "rukund/http/http_internal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

bool rk_http_raw_number(struct http_raw *raw, uint64_t *out, const char *parameter,
                        const char *header)
{
    const char *text = rk_http_field(raw->in, parameter, header);
    char *end;
    if (text == NULL) return false;
    errno = 0;
    *out = strtoull(text, &end, 10);
    if (text[0] >= '0' && text[0] <= '9' && *end == '\0' && errno == 0) return true;
    if (!raw->is_refused)
        rk_http_problem(raw->in, RK_EINVAL, parameter != NULL ? parameter : header,
                        "%s: \"%.80s\" is not a valid number",
                        parameter != NULL ? parameter : header, text);
    raw->is_refused = true;
    return false;
}

bool rk_http_raw_text(struct http_raw *raw, struct rk_slice *out, const char *parameter,
                      const char *header)
{
    const char *text = rk_http_field(raw->in, parameter, header);
    if (text == NULL) return false;
    *out = rk_slice_of_string(text);
    return true;
}

bool rk_http_raw_value(struct http_raw *raw, struct rk_value *out, const char *field)
{
    uint64_t most = raw->in->http->services->config->max_value_bytes;
    size_t size = rk_http_body(raw->in).size;
    if (size <= most) {
        *out = (struct rk_value){rk_http_body(raw->in), RK_ENCODING_RAW};
        return true;
    }
    rk_http_problem(
        raw->in, RK_ESIZE, field,
        "%s: %zu bytes exceeds the limit of %llu (--max-value-bytes); send a smaller value",
        field, size, (unsigned long long)most);
    return false;
}

void rk_http_raw_start(struct http_raw *raw,
                       void (*reply)(struct http_request *in, const struct rk_reply *reply))
{
    struct rk_api_error error = {RK_OK, "", ""};
    if (raw->is_refused) return;
    enum rk_status status = rk_request_check(raw->request, &error);
    if (status != RK_OK)
        rk_http_problem(raw->in, status, error.field[0] != '\0' ? error.field : NULL, "%s",
                        error.text);
    else
        rk_http_start(raw->in, raw->request, reply);
}

/* --- answers */

static void add_id(struct http_request *in, const char *name, struct rk_slice id)
{
    char text[RK_NAME_MAX + 1];
    (void)snprintf(text, sizeof(text), "%.*s", (int)id.size, (const char *)id.data);
    rk_http_add_header(in, name, text);
}

static void reply_message(struct http_request *in, const struct rk_reply *reply)
{
    rk_http_reply_headers(in, reply);
    if (reply->message_count == 0) {
        rk_http_send(in, 204, NULL, RK_SLICE_EMPTY);
        return;
    }
    const struct rk_delivery_out *message = &reply->messages[0];
    add_id(in, "Rukun-Id", message->id);
    add_id(in, "Rukun-Message-Id", message->message_id);
    rk_http_add_number(in, "Rukun-Attempt", message->attempt, false);
    rk_http_add_message_headers(in, message->headers);
    rk_http_raw_send(in, message->message);
}

/* --- queues */

static void publish(struct http_raw *raw)
{
    struct rk_request *request = raw->request;
    struct rk_message_in *message =
        rk_arena_calloc(raw->in->http->services->arena, 1, sizeof(*message));
    uint64_t priority = 0;
    if (message == NULL) {
        rk_http_problem(raw->in, RK_ENOMEM, NULL,
                        "out of memory while reading the request; retry later");
        return;
    }
    if (!rk_http_is_plain(raw->in)) return;
    if (!rk_http_raw_value(raw, &message->data, "data")) return;
    if (rk_http_raw_number(raw, &priority, NULL, "Rukun-Priority"))
        message->priority = (uint8_t)(priority > 255 ? 255 : priority);
    (void)rk_http_raw_number(raw, &message->delay_ms, NULL, "Rukun-Delay-Ms");
    (void)rk_http_raw_number(raw, &message->deliver_at, NULL, "Rukun-Deliver-At");
    (void)rk_http_raw_number(raw, &message->ttl_ms, NULL, "Rukun-Ttl-Ms");
    (void)rk_http_raw_text(raw, &message->publish_id, NULL, "Rukun-Publish-Id");
    (void)rk_http_raw_text(raw, &message->group, NULL, "Rukun-Group");
    (void)rk_http_raw_text(raw, &message->tenant, NULL, "Rukun-Tenant");
    if (!raw->is_refused && !rk_http_message_headers(raw, &message->headers)) return;
    request->messages = message;
    request->message_count = 1;
    RK_SET(request, MESSAGES);
    rk_http_raw_start(raw, NULL);
}

static void consume(struct http_raw *raw)
{
    struct rk_request *request = raw->request;
    if (rk_http_raw_number(raw, &request->wait_ms, "wait_ms", "Rukun-Wait-Ms"))
        RK_SET(request, WAIT_MS);
    if (rk_http_raw_number(raw, &request->visibility_ms, "visibility_ms",
                           "Rukun-Visibility-Ms"))
        RK_SET(request, VISIBILITY_MS);
    if (rk_http_raw_text(raw, &request->consumer, "consumer", "Rukun-Consumer"))
        RK_SET(request, CONSUMER);
    rk_http_raw_start(raw, reply_message);
}

static void acknowledge(struct http_raw *raw)
{
    if (rk_http_raw_text(raw, &raw->request->id, "id", "Rukun-Id"))
        RK_SET(raw->request, ID);
    rk_http_raw_start(raw, NULL);
}

static bool take_topic(struct http_raw *raw, enum rk_op op, const char *topic)
{
    rk_request_init(raw->request, op);
    if (!rk_http_decode(raw->in->http->services->arena, &raw->request->topic,
                        rk_slice_of_string(topic), false)) {
        rk_http_problem(raw->in, RK_EINVAL, "topic",
                        "the path has invalid percent-encoding");
        return false;
    }
    RK_SET(raw->request, TOPIC);
    return true;
}

static void serve_queue(struct http_raw *raw, const char *topic)
{
    struct http_request *in = raw->in;
    if (!rk_http_allow(in, "POST, PUT, GET, DELETE")) return;
    bool is_publish = in->method == HTTP_POST || in->method == HTTP_PUT;
    enum rk_op op = is_publish               ? RK_OP_QUEUE_PUBLISH
                    : in->method == HTTP_GET ? RK_OP_QUEUE_CONSUME
                                             : RK_OP_QUEUE_ACK;
    if (!take_topic(raw, op, topic)) return;
    if (is_publish)
        publish(raw);
    else if (op == RK_OP_QUEUE_CONSUME)
        consume(raw);
    else
        acknowledge(raw);
}

/* What GET of the topic does, by the method for what may not be repeated unasked. */
static void serve_consume(struct http_raw *raw, const char *topic)
{
    if (!rk_http_allow(raw->in, "POST")) return;
    if (rk_http_body(raw->in).size > 0)
        rk_http_problem(
            raw->in, RK_EINVAL, NULL,
            "a consume request must not have a body; to publish, use /raw/queue/<topic>");
    else if (take_topic(raw, RK_OP_QUEUE_CONSUME, topic))
        consume(raw);
}

bool rk_http_raw(struct http_request *in)
{
    static const struct {
        const char *path;
        void (*serve)(struct http_raw *raw, const char *rest);
    } routes[] = {
        {"/raw/queue/", serve_queue},
        {"/raw/consume/", serve_consume},
        {"/raw/cache/", rk_http_cache},
    };
    struct rk_request request;
    struct http_raw raw = {.in = in, .request = &request};
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        size_t size = strlen(routes[i].path);
        if (strncmp(in->path, routes[i].path, size) != 0) continue;
        /* A form or script of another site can send any body here: only without an Origin.
         */
        if (rk_http_header(in, "Origin") != NULL)
            rk_http_problem(in, RK_EDENIED, "Origin",
                            "/raw/ paths reject browser requests that have an Origin "
                            "header; use the JSON API");
        else
            routes[i].serve(&raw, in->path + size);
        return true;
    }
    return false;
}
