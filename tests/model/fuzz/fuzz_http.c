/* The requests of one HTTP connection. However the bytes are split, the parser must find
 * the same requests and the same error, and stay within its limits. fuzz_door sends such
 * bytes through a socket to the handlers.
 *
 * The input: a seed byte for the split, then the bytes of the connection. */
#include "fuzz.h"

#include "rukund/http/parser.h"

#include <stdlib.h>

enum { HEAD_MAX = 512, BODY_MAX = 256 };

static void describe_request(struct rk_buf *out, const struct rk_http_parser *parser)
{
    const struct rk_http_header *header = NULL, *length = NULL;
    size_t framing_count = 0;
    RK_ASSERT(parser->path[0] != '\0' && parser->body.size <= BODY_MAX);
    rk_buf_printf(out, "%d %s?%s %d %d\n", (int)parser->method, parser->path,
                  parser->query != NULL ? parser->query : "", parser->is_http_1_0,
                  parser->is_keep_alive);
    while ((header = rk_http_parser_next(parser, header)) != NULL) {
        RK_ASSERT(header->name_size > 0 && strlen(header->name) == header->name_size);
        RK_ASSERT(strcspn(header->name, " \t\r\n:") == header->name_size);
        RK_ASSERT(strlen(header->value) == header->value_size);
        RK_ASSERT(strcspn(header->value, "\r\n") == header->value_size);
        if (strcasecmp(header->name, "Content-Length") == 0) length = header;
        framing_count +=
            length == header || strcasecmp(header->name, "Transfer-Encoding") == 0;
        rk_buf_printf(out, "%s: %s\n", header->name, header->value);
    }
    RK_ASSERT(framing_count == (size_t)(length != NULL) + parser->is_chunked);
    RK_ASSERT(framing_count <= 1);
    if (parser->has_unread_body)
        RK_ASSERT(!parser->is_keep_alive);
    else if (!parser->is_chunked)
        RK_ASSERT(parser->body.size ==
                  (length != NULL ? strtoull(length->value, NULL, 10) : 0));
    rk_buf_blob(out, rk_buf_slice(&parser->body));
}

/* Parses all of `bytes`: at once if seed is 0, otherwise in pieces. */
static void describe_connection(struct rk_buf *out, struct rk_slice bytes, uint32_t seed)
{
    struct rk_http_parser parser;
    size_t used = 0, arrived = 0, piece_max = seed % 64 + 1;
    enum rk_http_event event = RK_HTTP_MORE;
    rk_http_parser_init(&parser, HEAD_MAX);
    parser.body_max = BODY_MAX;
    while (event <= RK_HTTP_COMPLETE && (event != RK_HTTP_MORE || arrived < bytes.size)) {
        if (event == RK_HTTP_MORE) {
            arrived += seed == 0 ? bytes.size : (seed >> 16) % piece_max + 1;
            if (arrived > bytes.size) arrived = bytes.size;
            if (seed != 0) seed = (seed * 1103515245 + 12345) | 1;
        }
        /* A copy of the exact size exposes reads beyond the input, and pointers into it. */
        size_t size = arrived - used;
        uint8_t *copy = malloc(size > 0 ? size : 1);
        memcpy(copy, bytes.data + used, size);
        struct rk_slice input = rk_slice_of(copy, size);
        event = rk_http_parse(&parser, &input);
        used += size - input.size;
        free(copy);
        RK_ASSERT(event != RK_HTTP_MORE || input.size <= HEAD_MAX + 1);
        if (event != RK_HTTP_MORE)
            rk_buf_printf(out, "event %d at %zu\n", (int)event, used);
        if (event == RK_HTTP_COMPLETE) {
            describe_request(out, &parser);
            rk_http_parser_reset(&parser);
        }
    }
    rk_http_parser_fini(&parser);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rk_buf whole = {0}, split = {0};
    if (size == 0) return 0;
    describe_connection(&whole, rk_slice_of(data + 1, size - 1), 0);
    describe_connection(&split, rk_slice_of(data + 1, size - 1), data[0] + 256U);
    RK_ASSERT(rk_slice_is_equal(rk_buf_slice(&whole), rk_buf_slice(&split)));
    rk_buf_fini(&whole);
    rk_buf_fini(&split);
    return 0;
}
