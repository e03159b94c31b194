#include "net/http.h"

#include <stdio.h>

static size_t format(char out[RK_GET_REQUEST_SIZE], bool is_post, const char *address,
                     const char *path, const char *token)
{
    char safe[256];
    (void)snprintf(safe, sizeof(safe), "%s", token);
    /* A line break would end the header. No valid token has one, so the node rejects it. */
    for (char *at = safe; *at != '\0'; at++)
        if ((unsigned char)*at < ' ') *at = '?';
    return (size_t)snprintf(
        out, RK_GET_REQUEST_SIZE,
        "%s %.200s HTTP/1.1\r\nHost: %.263s%s%s%s\r\nConnection: close\r\n\r\n",
        is_post ? "POST" : "GET", path, address,
        safe[0] != '\0' ? "\r\nAuthorization: Bearer " : "", safe,
        is_post ? "\r\nContent-Length: 0" : "");
}

size_t rk_get_format(char out[RK_GET_REQUEST_SIZE], const char *address, const char *path,
                     const char *token)
{
    return format(out, false, address, path, token);
}

size_t rk_post_format(char out[RK_GET_REQUEST_SIZE], const char *address, const char *path,
                      const char *token)
{
    return format(out, true, address, path, token);
}

static int on_headers_complete(llhttp_t *parser)
{
    struct rk_get_response *response = parser->data;
    int status = parser->status_code;
    response->is_http_1_0 = parser->http_major == 1 && parser->http_minor == 0;
    if (status / 100 != 1) { /* an interim response precedes the final one */
        response->status = status;
        response->state =
            llhttp_message_needs_eof(parser) ? RK_GET_BODY_UNTIL_CLOSE : RK_GET_BODY;
    }
    /* These have no body even with a Content-Length (RFC 9112, section 6.3). */
    return status / 100 == 1 || status == 204 || status == 304;
}

static int on_body(llhttp_t *parser, const char *data, size_t size)
{
    struct rk_get_response *response = parser->data;
    rk_buf_append(&response->body, data, size);
    return 0;
}

static int on_message_complete(llhttp_t *parser)
{
    struct rk_get_response *response = parser->data;
    if (response->state == RK_GET_HEADERS) return 0;
    response->state = RK_GET_DONE;
    return HPE_PAUSED;
}

void rk_get_init(struct rk_get_response *response)
{
    static const llhttp_settings_t settings = {.on_headers_complete = on_headers_complete,
                                               .on_body = on_body,
                                               .on_message_complete = on_message_complete};
    *response = (struct rk_get_response){.state = RK_GET_HEADERS};
    rk_buf_init(&response->body);
    llhttp_init(&response->parser, HTTP_RESPONSE, &settings);
    /* Or `Connection: close` in an interim response makes llhttp skip the final one. */
    llhttp_set_lenient_keep_alive(&response->parser, 1);
    response->parser.data = response;
}

void rk_get_fini(struct rk_get_response *response)
{
    rk_buf_fini(&response->body);
}

const char *rk_get_parse(struct rk_get_response *response, struct rk_slice input)
{
    llhttp_t *parser = &response->parser;
    llhttp_errno_t result = llhttp_execute(parser, (const char *)input.data, input.size);
    if (response->body.is_failed) return "out of memory";
    if (result == HPE_OK || result == HPE_PAUSED) return NULL;
    if (parser->status_code == 0) return RK_GET_NOT_HTTP;
    (void)snprintf(response->error, sizeof(response->error), "invalid HTTP response: %s",
                   llhttp_get_error_reason(parser));
    return response->error;
}
