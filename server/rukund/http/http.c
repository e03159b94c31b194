/* Routes a request to its handler, and rejects what no handler accepts. */
#include "rukund/http/http_internal.h"

#include <stdarg.h>
#include <stdio.h>

struct rk_caller *rk_http_caller(const struct http_request *in)
{
    struct rk_connection *base = &in->connection->base;
    if (base->client == NULL) {
        const char *name = rk_http_header(in, "User-Agent");
        base->client =
            rk_callers_take_program(&in->http->services->metrics->clients,
                                    rk_slice_of_string(name != NULL ? name : ""));
    }
    return base->client;
}

void rk_http_refused(const struct http_request *in)
{
    in->http->services->metrics->bad_requests++;
    rk_caller_refused(rk_http_caller(in));
    if (in->login.who != NULL) rk_caller_refused(in->login.who->caller);
}

void rk_http_problem(struct http_request *in, enum rk_status status, const char *field,
                     const char *format, ...)
{
    struct rk_reply reply;
    va_list arguments;
    rk_reply_problem(&reply, RK_OP_NONE, status, field, "%s", "");
    va_start(arguments, format);
    (void)vsnprintf(reply.text, sizeof(reply.text), format, arguments);
    va_end(arguments);
    rk_access_mask(in->http->services->access, reply.text, strlen(reply.text));
    rk_http_refused(in);
    rk_http_reply(in, &reply);
}

bool rk_http_allow(struct http_request *in, const char *allow)
{
    const char *name = llhttp_method_name(in->method);
    for (const char *at = allow; *at != '\0'; at += strspn(at, ", ")) {
        size_t size = strcspn(at, ",");
        if (size == strlen(name) && memcmp(at, name, size) == 0) return true;
        at += size;
    }
    rk_http_add_header(in, "Allow", allow);
    if (in->method == HTTP_OPTIONS)
        rk_http_send(in, 204, NULL, RK_SLICE_EMPTY);
    else
        rk_http_problem(in, RK_EMETHOD, NULL, "method not allowed for %.200s; use %s",
                        in->path, allow);
    return false;
}

bool rk_http_is_plain(struct http_request *in)
{
    const char *encoding = rk_http_header(in, "Content-Encoding");
    if (encoding == NULL || encoding[0] == '\0' || strcasecmp(encoding, "identity") == 0 ||
        rk_http_body(in).size == 0)
        return true;
    rk_http_add_header(in, "Accept-Encoding", "identity");
    rk_http_problem(in, RK_EMEDIA, "Content-Encoding",
                    "Content-Encoding: %.40s is not supported; send the body uncompressed",
                    encoding);
    return false;
}

static void refuse_path(struct http_request *in)
{
    const struct rk_op_info *near = rk_op_near(rk_slice_of_string(in->path));
    rk_http_problem(in, RK_ENOENT, NULL, "no endpoint at %.120s%s%s%s", in->path,
                    near != NULL ? "; did you mean " : "", near != NULL ? near->path : "",
                    near != NULL ? "?" : "");
}

void rk_http_serve(struct http_request *in)
{
    const char *query = in->parser->query;
    struct rk_arena *arena = in->http->services->arena;
    in->path = in->parser->path;
    in->parameters.count = in->asked_count = 0;
    if (strncmp(in->path, "/v1/", 4) == 0) in->path += 3;
    /* Errors before the body is looked at speak what the client said it understands. */
    if (rk_media_of_accept(&in->answer, rk_http_header(in, "Accept"), &rk_media_json) !=
        RK_OK)
        in->answer = rk_media_json;
    if (strcmp(in->path, "*") == 0) {
        if (rk_http_allow(in, "GET, HEAD, POST, PUT, DELETE"))
            rk_http_problem(in, RK_ENOENT, NULL,
                            "the request target * is valid only with OPTIONS");
        return;
    }
    if (!rk_http_check_browser(in)) return;
    if (rk_http_login_page(in) || rk_http_page(in) || !rk_http_login(in) ||
        rk_http_backup(in))
        return;
    rk_arena_reset(arena);
    if (query != NULL && !rk_http_parameters(arena, &in->parameters, query)) {
        rk_http_problem(in, RK_EINVAL, NULL,
                        "the query string has invalid percent-encoding");
        return;
    }
    if (rk_http_events(in) || rk_http_operation(in) || rk_http_raw(in) ||
        rk_http_diagnosis(in))
        return;
    refuse_path(in);
}
