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
    struct http_request *in; /* NULL: the connection closed meanwhile */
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

static void on_cancel(struct http_request *in)
{
    ((struct http_value *)in->context)->in = NULL;
}

static void run(struct rk_conversion *conversion)
{
    struct http_value *aside = RK_CONTAINER(conversion, struct http_value, conversion);
    aside->value = convert(aside->value, aside->wish, &aside->arena);
}

static void on_converted(struct rk_conversion *conversion)
{
    struct http_value *aside = RK_CONTAINER(conversion, struct http_value, conversion);
    if (aside->in != NULL)
        rk_http_send(aside->in, 200, type_of(aside->value), aside->value.bytes);
    rk_arena_fini(&aside->arena);
    rk_free(aside);
}

/* False: out of memory. */
static bool convert_aside(struct http_request *in, struct rk_value value, struct wish wish)
{
    struct http_value *aside = rk_malloc(sizeof(*aside));
    if (aside == NULL) return false;
    *aside = (struct http_value){.conversion = {.run = run, .done = on_converted},
                                 .in = in,
                                 .wish = wish,
                                 .value = value};
    aside->value.bytes = rk_arena_copy(&aside->arena, value.bytes);
    if (aside->value.bytes.size == 0) {
        rk_free(aside);
        return false;
    }
    in->context = aside;
    in->cancel = on_cancel;
    rk_converter_start(in->http->services->converter, &aside->conversion);
    return true;
}

void rk_http_raw_send(struct http_request *in, struct rk_value value)
{
    struct rk_arena *arena = in->http->services->reply_arena;
    struct wish wish = wish_of(rk_http_header(in, "Accept"), value);
    bool is_costly = value.bytes.size >= RK_ANSWERS_COSTLY &&
                     (wish.encoding != value.encoding || wish.names_json);
    if (is_costly && convert_aside(in, value, wish)) return;
    rk_arena_reset(arena);
    value = convert(value, wish, arena);
    rk_http_send(in, 200, type_of(value), value.bytes);
}
