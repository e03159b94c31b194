/* A value as the body of a raw answer, in the form that its reader accepts. A large one is
 * converted aside. */
#include "rukund/http/http_internal.h"

#include "base/alloc.h"

struct wish {
    enum rk_encoding encoding;
    bool names_json; /* whoever does, and gets bytes that are JSON, is told so */
};

struct http_value {
    struct rk_conversion conversion;
    struct rk_list link; /* in http->values */
    struct rk_http *http;
    struct evhttp_request *request; /* NULL: its connection ended meanwhile */
    struct wish wish;
    struct rk_arena arena;
    struct rk_value value; /* in arena */
};

static bool is_packed_binary(struct rk_value value)
{
    return value.encoding == RK_ENCODING_MSGPACK && value.bytes.size > 0 &&
           value.bytes.data[0] >= 0xc4 && value.bytes.data[0] <= 0xc6;
}

/* Who names no type gets what was stored; who takes any, as curl does, is taken for
 * somebody who reads JSON. */
static struct wish wish_of(const char *accept, struct rk_value value)
{
    struct wish wish = {(enum rk_encoding)value.encoding, false};
    struct rk_media media;
    if (accept == NULL || accept[0] == '\0') return wish;
    if (value.encoding != RK_ENCODING_RAW &&
        rk_media_of_accept(&media, accept, &rk_media_json) == RK_OK &&
        media.encoding != value.encoding)
        wish.encoding =
            is_packed_binary(value) ? RK_ENCODING_RAW : (enum rk_encoding)media.encoding;
    wish.names_json =
        wish.encoding == RK_ENCODING_RAW && strcasestr(accept, rk_media_json.type) != NULL;
    return wish;
}

static struct rk_value convert(struct rk_value value, struct wish wish,
                               struct rk_arena *arena)
{
    struct rk_value other;
    if (wish.encoding != value.encoding &&
        rk_value_convert(&other, value, wish.encoding, arena) == RK_OK)
        value = other;
    const struct rk_value json = {value.bytes, RK_ENCODING_JSON};
    bool is_json = wish.names_json && value.encoding == RK_ENCODING_RAW &&
                   rk_value_convert(&other, json, RK_ENCODING_MSGPACK, arena) == RK_OK;
    return is_json ? json : value;
}

static const char *type_of(struct rk_value value)
{
    return value.encoding == RK_ENCODING_JSON      ? rk_media_json.type
           : value.encoding == RK_ENCODING_MSGPACK ? rk_media_msgpack.type
                                                   : "application/octet-stream";
}

static void value_free(const void *data, size_t size, void *context)
{
    struct http_value *aside = context;
    (void)data;
    (void)size;
    rk_arena_fini(&aside->arena);
    rk_free(aside);
}

static struct evhttp_request *take_request(struct http_value *aside)
{
    struct evhttp_request *request = aside->request;
    struct evhttp_connection *connection = evhttp_request_get_connection(request);
    if (connection != NULL) rk_http_on_close(aside->http, connection, NULL, NULL);
    rk_list_remove(&aside->link);
    aside->request = NULL;
    return request;
}

/* evhttp frees only a request that it still knows of. */
static void on_closed(struct evhttp_connection *connection, void *context)
{
    struct evhttp_request *request = take_request(context);
    (void)connection;
    if (evhttp_request_get_connection(request) == NULL) evhttp_request_free(request);
}

static void run(struct rk_conversion *conversion)
{
    struct http_value *aside = RK_CONTAINER(conversion, struct http_value, conversion);
    aside->value = convert(aside->value, aside->wish, &aside->arena);
}

static void on_converted(struct rk_conversion *conversion)
{
    struct http_value *aside = RK_CONTAINER(conversion, struct http_value, conversion);
    const struct rk_value value = aside->value;
    bool is_lent = false;
    if (aside->request != NULL) {
        struct evhttp_request *request = take_request(aside);
        is_lent = evhttp_request_get_command(request) != EVHTTP_REQ_HEAD &&
                  evbuffer_add_reference(evhttp_request_get_output_buffer(request),
                                         value.bytes.data, value.bytes.size, value_free,
                                         aside) == 0;
        rk_http_send(request, 200, type_of(value), is_lent ? RK_SLICE_EMPTY : value.bytes);
    }
    if (!is_lent) value_free(NULL, 0, aside);
}

/* False: there is no memory for that, or nobody who reads it. */
static bool convert_aside(struct http_call *call, struct rk_value value, struct wish wish)
{
    struct evhttp_connection *connection = evhttp_request_get_connection(call->request);
    struct http_value *aside = connection != NULL ? rk_malloc(sizeof(*aside)) : NULL;
    if (aside == NULL) return false;
    *aside = (struct http_value){.conversion = {.run = run, .done = on_converted},
                                 .http = call->http,
                                 .request = call->request,
                                 .wish = wish,
                                 .value = value};
    aside->value.bytes = rk_arena_copy(&aside->arena, value.bytes);
    if (aside->value.bytes.size == 0) {
        rk_free(aside);
        return false;
    }
    rk_list_push_back(&call->http->values, &aside->link);
    rk_http_on_close(call->http, connection, on_closed, aside);
    rk_converter_start(call->http->worker->converter, &aside->conversion);
    return true;
}

void rk_http_raw_send(struct http_call *call, struct rk_value value)
{
    struct rk_arena *arena = &call->http->worker->reply_arena;
    struct wish wish = wish_of(rk_http_header(call->request, "Accept"), value);
    bool is_costly = value.bytes.size >= RK_ANSWERS_COSTLY &&
                     (wish.encoding != value.encoding || wish.names_json);
    if (is_costly && convert_aside(call, value, wish)) return;
    rk_arena_reset(arena);
    value = convert(value, wish, arena);
    rk_http_send(call->request, 200, type_of(value), value.bytes);
}

void rk_http_values_drop(struct rk_http *http)
{
    rk_list_each_safe (link, &http->values)
        (void)take_request(RK_CONTAINER(link, struct http_value, link));
}
