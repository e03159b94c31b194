/* The documents of the node: GET endpoints. */
#include "rukund/http/http_internal.h"

#include "rukund/runtime/documents.h"

struct page {
    const char *path;
    /* Appends the document; false: status 503. NULL: the health, which depends on
     * the caller. */
    bool (*print)(struct rk_buf *out, const struct rk_services *services);
    const char *type; /* NULL: JSON, or msgpack where that is asked for */
    uint32_t right;   /* needed to see it; 0: none */
};

static bool print_raft(struct rk_buf *out, const struct rk_services *services)
{
    rk_document_raft(out, services);
    return true;
}

static bool print_cluster(struct rk_buf *out, const struct rk_services *services)
{
    rk_document_cluster(out, services, false);
    return true;
}

static bool print_live(struct rk_buf *out, const struct rk_services *services)
{
    rk_buf_append_string(out, "{\"status\":\"ok\",\"node\":");
    rk_json_text(out, services->config->name);
    rk_buf_append_string(out, "}");
    return true;
}

static bool print_metrics(struct rk_buf *out, const struct rk_services *services)
{
    rk_document_metrics(out, services);
    return true;
}

static const char open_metrics[] = "application/openmetrics-text";

/* Who can read both names both; then it is what Prometheus itself prefers. */
static bool print_open_metrics(struct rk_buf *out, const struct rk_services *services)
{
    struct rk_buf text;
    rk_buf_init(&text);
    rk_document_metrics(&text, services);
    rk_metrics_open(out, rk_buf_slice(&text));
    if (text.is_failed) out->is_failed = true;
    rk_buf_fini(&text);
    return true;
}

static bool print_openapi(struct rk_buf *out, const struct rk_services *services)
{
    (void)services;
    rk_api_print_openapi(out);
    return true;
}

static bool print_ui(struct rk_buf *out, const struct rk_services *services)
{
    (void)services;
    rk_buf_append_slice(out, rk_document_ui());
    return true;
}

static const struct page pages[] = {
    {"/raft/state", print_raft, NULL, RK_OP_CLUSTER_INFO},
    {"/health", NULL, NULL, 0},
    {"/readyz", NULL, NULL, 0},
    {"/livez", print_live, NULL, 0},
    {"/cluster", print_cluster, NULL, RK_OP_CLUSTER_INFO},
    {"/metrics", print_metrics, "text/plain; version=0.0.4; charset=utf-8",
     RK_RIGHT_METRICS},
    {"/openapi.json", print_openapi, "application/json", 0},
    {"/ui", print_ui, "text/html; charset=utf-8", 0},
    {"/", print_ui, "text/html; charset=utf-8", 0},
};

void rk_http_send_document(struct http_request *in, int code, struct rk_slice json)
{
    struct rk_arena *arena = in->http->services->reply_arena;
    struct rk_value value = {json, RK_ENCODING_JSON}, packed;
    rk_arena_reset(arena);
    if (in->answer.encoding == RK_ENCODING_MSGPACK &&
        rk_value_convert(&packed, value, RK_ENCODING_MSGPACK, arena) == RK_OK)
        rk_http_send(in, code, in->answer.type, packed.bytes);
    else
        rk_http_send(in, code, rk_media_json.type, json);
}

static void send_page(struct http_request *in, const struct page *page)
{
    const struct rk_services *services = in->http->services;
    struct rk_buf *text = services->scratch;
    rk_buf_reset(text);
    bool is_ok = page->print != NULL
                     ? page->print(text, services)
                     : rk_document_health(text, services, rk_http_viewer(in));
    struct rk_slice body = rk_buf_slice(text);
    if (text->is_failed) {
        rk_http_problem(in, RK_ENOMEM, NULL,
                        "out of memory while generating %s; retry later", page->path);
        return;
    }
    if (page->print == print_ui)
        rk_http_add_header(in, "Content-Security-Policy", rk_ui_policy);
    if (!is_ok) rk_http_add_header(in, "Retry-After", "1");
    if (page->type == NULL)
        rk_http_send_document(in, is_ok ? 200 : 503, body);
    else
        rk_http_send(in, is_ok ? 200 : 503, page->type, body);
}

static bool may_see(struct http_request *in, const struct page *page)
{
    bool is_open = page->right == 0 || (page->right == RK_RIGHT_METRICS &&
                                        in->http->services->config->open_metrics);
    return is_open || (rk_http_login(in) && rk_http_may(in, page->right));
}

static const struct page open_metrics_page = {
    "/metrics", print_open_metrics,
    "application/openmetrics-text; version=1.0.0; charset=utf-8", RK_RIGHT_METRICS};

static const struct page *page_for(struct http_request *in, const struct page *page)
{
    const char *accept = rk_http_header(in, "Accept");
    bool is_open = page->print == print_metrics && accept != NULL &&
                   strstr(accept, open_metrics) != NULL;
    return is_open ? &open_metrics_page : page;
}

bool rk_http_page(struct http_request *in)
{
    size_t size = strlen(in->path);
    if (size > 1 && in->path[size - 1] == '/') size--; /* as people type it */
    for (size_t i = 0; i < sizeof(pages) / sizeof(pages[0]); i++) {
        if (strlen(pages[i].path) != size || memcmp(in->path, pages[i].path, size) != 0)
            continue;
        if (rk_http_allow(in, "GET, HEAD") && may_see(in, &pages[i]))
            send_page(in, page_for(in, &pages[i]));
        return true;
    }
    return false;
}
