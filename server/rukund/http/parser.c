/* llhttp 8 and 9 disagree on bare LF, folded headers, non-ASCII targets and the line ends
 * in a chunked body. Lines are therefore normalized while they are copied, and llhttp sees
 * only input that both versions treat alike. */
#include "rukund/http/parser.h"

#include <ctype.h>
#include <stddef.h>

enum state { HEAD, DATA, CHUNK_SIZE, CHUNK_END, TRAILERS, COMPLETE };

enum { KEEP_SIZE = 4 << 10 }; /* larger buffers are freed between requests */

static const char MESSAGE_HEADER[] = "rukun-header-";

static int on_name(llhttp_t *llhttp, const char *text, size_t size)
{
    struct rk_http_parser *parser = llhttp->data;
    const struct rk_http_header header = {text, "", (uint32_t)size, 0};
    /* llhttp 8 allows both, and either can hide a framing header from a proxy. */
    if (size == 0 || memchr(text, ' ', size) != NULL) return -1;
    rk_buf_append(&parser->headers, &header, sizeof(header));
    return parser->headers.is_failed ? -1 : 0;
}

static int on_value(llhttp_t *llhttp, const char *text, size_t size)
{
    struct rk_buf *headers = &((struct rk_http_parser *)llhttp->data)->headers;
    struct rk_http_header *end = (void *)(headers->data + headers->size);
    if (size > 0) end[-1].value = text;
    end[-1].value_size = (uint32_t)size;
    return 0;
}

static int on_complete(llhttp_t *llhttp)
{
    ((struct rk_http_parser *)llhttp->data)->state = COMPLETE;
    return 0;
}

static bool feed(struct rk_http_parser *parser, const void *data, size_t size)
{
    llhttp_errno_t error = llhttp_execute(&parser->llhttp, data, size);
    return error == HPE_OK || error == HPE_PAUSED_UPGRADE; /* upgrades are ignored */
}

static bool is_space(uint8_t byte)
{
    return byte == ' ' || byte == '\t';
}

static struct rk_slice trim(struct rk_slice text)
{
    while (text.size > 0 && is_space(text.data[text.size - 1]))
        text.size--;
    while (text.size > 0 && is_space(text.data[0]))
        text = rk_slice_from(text, 1);
    return text;
}

static bool starts_with(struct rk_slice text, const char *lower)
{
    return text.size >= strlen(lower) && (text.data[0] | 0x20) == lower[0] &&
           strncasecmp((const char *)text.data, lower, strlen(lower)) == 0;
}

/* Accepts origin form and absolute form, whose scheme and authority are ignored. */
static void split_target(struct rk_http_parser *parser, char *target)
{
    target[strcspn(target, "#")] = '\0';
    char *query = strchr(target, '?');
    if (query != NULL) *query++ = '\0';
    size_t scheme = target[0] == '/' ? 0 : strcspn(target, ":/");
    char *rest = target[scheme] == ':' ? target + scheme + 1 : target;
    if (rest[0] == '/' && rest[1] == '/') target = rest + 2 + strcspn(rest + 2, "/");
    parser->path = target[0] != '\0' && parser->method != HTTP_CONNECT ? target : "/";
    parser->query = query;
}

static bool has_connection_option(const struct rk_http_parser *parser, const char *option)
{
    const struct rk_http_header *header = NULL;
    while ((header = rk_http_parser_find(parser, "Connection", header)) != NULL)
        for (const char *at = header->value; *at != '\0'; at += strspn(at, ", \t")) {
            size_t size = strcspn(at, ", \t");
            if (size == strlen(option) && strncasecmp(at, option, size) == 0) return true;
            at += size;
        }
    return false;
}

/* Replaces the colon and the CR behind each name and value with a NUL. */
static void terminate_headers(struct rk_http_parser *parser)
{
    char *text = (char *)parser->head.data;
    const struct rk_http_header *header = NULL;
    while ((header = rk_http_parser_next(parser, header)) != NULL) {
        text[header->name - text + header->name_size] = '\0';
        if (header->value_size > 0) text[header->value - text + header->value_size] = '\0';
    }
}

/* The NAME in Rukun-Header-NAME may have any visible characters, but llhttp accepts only
 * tokens. It parses the lines with letters in place of each NAME, which is then restored.
 */
static bool feed_headers(struct rk_http_parser *parser, uint8_t *text, size_t size)
{
    if (!parser->has_message_header) return feed(parser, text, size);
    struct rk_buf original;
    rk_buf_init(&original);
    rk_buf_append(&original, text, size);
    if (original.is_failed) return false;
    for (size_t at = 1; at < size; at++) {
        if (text[at - 1] != '\n' ||
            !starts_with(rk_slice_of(text + at, size - at), MESSAGE_HEADER))
            continue;
        for (; text[at] > ' ' && text[at] != ':'; at++)
            text[at] = 'x';
    }
    bool is_valid = feed(parser, text, size);
    memcpy(text, original.data, size);
    rk_buf_fini(&original);
    return is_valid;
}

static enum rk_http_event parse_head(struct rk_http_parser *parser)
{
    llhttp_t *llhttp = &parser->llhttp;
    char *line = (char *)parser->head.data;
    char *target = memchr(line, ' ', parser->request_line_size);
    char *version = memrchr(line, ' ', parser->request_line_size);
    if (version == target || version == target + 1 || strncmp(version, " HTTP/", 6) != 0 ||
        version[6] > '1')
        return RK_HTTP_MALFORMED;
    if (!feed(parser, line, (size_t)(++target - line))) return RK_HTTP_BAD_METHOD;
    enum llhttp_method method = llhttp->method;
    if (method > HTTP_TRACE && method != HTTP_PATCH) return RK_HTTP_BAD_METHOD;
    /* llhttp 9 rejects targets that clients do send, such as unescaped UTF-8. */
    if (!feed(parser, method == HTTP_CONNECT ? "x" : "/", 1) ||
        !feed_headers(parser, (uint8_t *)version,
                      parser->head.size - (size_t)(version - line)))
        return RK_HTTP_MALFORMED;
    terminate_headers(parser);
    *version = '\0';
    parser->method = method;
    split_target(parser, target);
    parser->is_http_1_0 = llhttp->http_major == 0 || llhttp->http_minor == 0;
    if (parser->is_chunked && parser->is_http_1_0) return RK_HTTP_BAD_FRAMING;

    parser->left = llhttp->content_length;
    bool has_body = parser->is_chunked || parser->left > 0;
    parser->has_unread_body = method == HTTP_CONNECT ||
                              (has_body && (method == HTTP_HEAD || method == HTTP_TRACE));
    parser->is_keep_alive =
        !parser->has_unread_body && !has_connection_option(parser, "close") &&
        (!parser->is_http_1_0 || has_connection_option(parser, "keep-alive"));
    if (!has_body || parser->has_unread_body) return RK_HTTP_COMPLETE;
    parser->state = parser->is_chunked ? CHUNK_SIZE : DATA;
    return RK_HTTP_HEAD;
}

/* A request has at most one framing header, and the only transfer coding is chunked. */
static bool check_framing(struct rk_http_parser *parser, struct rk_slice line)
{
    static const char coding[] = "transfer-encoding:";
    bool is_coding = starts_with(line, coding);
    if (!is_coding && !starts_with(line, "content-length:")) return true;
    bool is_first = !parser->has_framing;
    parser->has_framing = true;
    parser->may_be_folded = false;
    if (!is_coding) return is_first;
    struct rk_slice value = trim(rk_slice_from(line, sizeof(coding) - 1));
    parser->is_chunked = true;
    return is_first && value.size == 7 && starts_with(value, "chunked");
}

/* Adds a line of the head or of the trailers. */
static enum rk_http_event add_line(struct rk_http_parser *parser, struct rk_slice line)
{
    struct rk_buf *lines = parser->state == HEAD ? &parser->head : &parser->trailers;
    bool is_request_line = parser->head.size == 0, is_end = line.size == 0;
    bool is_folded = !is_end && is_space(line.data[0]);
    if (is_request_line && is_end) return RK_HTTP_MORE; /* RFC 9112, section 2.2 */
    parser->head_size += line.size;
    if (parser->head_size > parser->head_max || (is_folded && !parser->may_be_folded))
        return RK_HTTP_MALFORMED;
    line = trim(line);
    if (is_folded) {
        if (line.size == 0) return RK_HTTP_MORE;
        lines->size -= 2;
        rk_buf_u8(lines, ' ');
    } else {
        parser->may_be_folded = !is_request_line && !is_end;
        parser->has_message_header |= starts_with(line, MESSAGE_HEADER);
        if (is_request_line) parser->request_line_size = line.size;
        if (parser->may_be_folded && !check_framing(parser, line))
            return RK_HTTP_BAD_FRAMING;
    }
    uint8_t *to = rk_buf_extend(lines, line.size + 2);
    if (to == NULL) return RK_HTTP_NO_MEMORY;
    memcpy(to, line.data, line.size);
    to[line.size] = '\r';
    to[line.size + 1] = '\n';
    if (!is_end) return RK_HTTP_MORE;
    if (parser->state == HEAD) return parse_head(parser);
    size_t headers_size = parser->headers.size;
    bool is_valid = feed(parser, lines->data, lines->size);
    parser->headers.size = headers_size; /* trailers are checked, then ignored */
    return is_valid ? RK_HTTP_COMPLETE : RK_HTTP_MALFORMED;
}

/* The size line of a chunk, whose extensions are ignored, or the line end after its data.
 */
static bool add_chunk_line(struct rk_http_parser *parser, struct rk_slice line)
{
    if (parser->state == CHUNK_END) {
        parser->state = CHUNK_SIZE;
        return line.size == 0 && feed(parser, "\r\n", 2);
    }
    size_t digits = 0;
    while (digits < line.size && isxdigit(line.data[digits]))
        digits++;
    struct rk_slice rest = trim(rk_slice_from(line, digits));
    if (digits == 0 || (rest.size > 0 && rest.data[0] != ';') ||
        !feed(parser, line.data, digits) || !feed(parser, "\r\n", 2))
        return false;
    parser->left = parser->llhttp.content_length;
    parser->state = parser->left > 0 ? DATA : TRAILERS;
    return true;
}

/* RK_HTTP_MORE without consuming input: the line is incomplete. */
static enum rk_http_event read_line(struct rk_http_parser *parser, struct rk_slice *input)
{
    bool is_chunk = parser->state == CHUNK_SIZE || parser->state == CHUNK_END;
    enum rk_http_event error = is_chunk ? RK_HTTP_BAD_CHUNK : RK_HTTP_MALFORMED;
    size_t most = parser->head_max - (is_chunk ? 0 : parser->head_size) + 2;
    const uint8_t *end = memchr(input->data, '\n', input->size < most ? input->size : most);
    if (end == NULL) return input->size < most ? RK_HTTP_MORE : error;
    struct rk_slice line = rk_slice_of(input->data, (size_t)(end - input->data));
    *input = rk_slice_from(*input, line.size + 1);
    bool has_cr = line.size > 0 && end[-1] == '\r';
    line.size -= has_cr;
    if (memchr(line.data, '\r', line.size) != NULL ||
        memchr(line.data, 0, line.size) != NULL)
        return error;
    if (!is_chunk) return add_line(parser, line);
    /* A proxy may take a bare LF for part of a chunk extension. */
    return has_cr && add_chunk_line(parser, line) ? RK_HTTP_MORE : error;
}

static enum rk_http_event read_data(struct rk_http_parser *parser, struct rk_slice *input)
{
    size_t size = input->size < parser->left ? input->size : (size_t)parser->left;
    rk_buf_append(&parser->body, input->data, size);
    if (parser->body.is_failed) return RK_HTTP_NO_MEMORY;
    if (!feed(parser, input->data, size)) return RK_HTTP_MALFORMED;
    *input = rk_slice_from(*input, size);
    parser->left -= size;
    if (parser->state == COMPLETE) return RK_HTTP_COMPLETE;
    if (parser->left == 0) parser->state = CHUNK_END;
    return RK_HTTP_MORE;
}

enum rk_http_event rk_http_parse(struct rk_http_parser *parser, struct rk_slice *input)
{
    for (;;) {
        size_t before = input->size;
        if (parser->left > parser->body_max - parser->body.size) return RK_HTTP_TOO_LARGE;
        if (before == 0) return RK_HTTP_MORE;
        enum rk_http_event event =
            parser->state == DATA ? read_data(parser, input) : read_line(parser, input);
        if (parser->headers.is_failed) return RK_HTTP_NO_MEMORY;
        if (event != RK_HTTP_MORE || input->size == before) return event;
    }
}

void rk_http_parser_init(struct rk_http_parser *parser, size_t head_max)
{
    *parser = (struct rk_http_parser){.head_max = head_max};
    rk_http_parser_reset(parser);
}

static void release(struct rk_http_parser *parser, size_t keep_size)
{
    struct rk_buf *buffers[] = {&parser->body, &parser->headers, &parser->head,
                                &parser->trailers};
    for (size_t i = 0; i < sizeof(buffers) / sizeof(buffers[0]); i++) {
        if (buffers[i]->capacity > keep_size) rk_buf_fini(buffers[i]);
        rk_buf_reset(buffers[i]);
    }
}

void rk_http_parser_fini(struct rk_http_parser *parser)
{
    release(parser, 0);
}

void rk_http_parser_reset(struct rk_http_parser *parser)
{
    static const llhttp_settings_t settings = {.on_header_field = on_name,
                                               .on_header_value = on_value,
                                               .on_message_complete = on_complete};
    const size_t at = offsetof(struct rk_http_parser, path);
    release(parser, KEEP_SIZE);
    memset((char *)parser + at, 0, sizeof(*parser) - at);
    parser->method = HTTP_GET;
    llhttp_init(&parser->llhttp, HTTP_REQUEST, &settings);
    parser->llhttp.data = parser;
    llhttp_set_lenient_headers(&parser->llhttp, 1); /* control characters in values */
    /* HTTP/1.2 is served as HTTP/1.1. llhttp 8.1 declares no setter for this flag. */
    parser->llhttp.lenient_flags |= LENIENT_VERSION;
}
