/* GET /diagnosis: what is wrong, as far as the caller's token may know. */
#include "rukund/http/http_internal.h"

#include "base/alloc.h"
#include "rukund/runtime/scans.h"

struct query {
    struct rk_scan_waiter waiter;
    struct http_request *in;
    bool has_node, has_cluster, has_data, is_full;
    struct rk_diagnosis diagnosis;
};

static void query_free(struct query *query)
{
    rk_scans_leave(&query->waiter);
    rk_diagnosis_fini(&query->diagnosis);
    rk_free(query);
}

static void reject_memory(struct http_request *in)
{
    rk_http_problem(in, RK_ENOMEM, NULL, "out of memory during the diagnosis; retry later");
}

static int append(const char *text, size_t size, void *context)
{
    rk_buf_append(context, text, size);
    return 0;
}

/* Frees the query. dead_count may be NULL, and is consumed. */
static void respond(struct query *query, json_t *dead_count)
{
    struct http_request *in = query->in;
    const struct rk_services *services = in->http->services;
    const struct rk_diagnosis *diagnosis = &query->diagnosis;
    struct rk_buf *text = services->scratch;
    for (size_t i = 0; i < json_array_size(diagnosis->findings); i++) {
        json_t *finding = json_array_get(diagnosis->findings, i);
        if (json_is_null(json_object_get(finding, "node")))
            (void)json_object_del(finding, "node"); /* the API omits what has no value */
    }
    json_t *document = json_pack("{s:s,s:O,s:O,s:o*}", "node", services->config->name,
                                 "findings", diagnosis->findings, "unchecked",
                                 diagnosis->unchecked, "dead_letters", dead_count);
    rk_buf_reset(text);
    bool is_done = !diagnosis->is_failed &&
                   json_dump_callback(document, append, text, JSON_COMPACT) == 0;
    json_decref(document);
    in->cancel = NULL;
    query_free(query);
    if (is_done && !text->is_failed)
        rk_http_send_document(in, 200, rk_buf_slice(text));
    else
        reject_memory(in);
}

/* Runs after the scan, so that it names an outage that made the scan fail. */
static void check_nodes(struct query *query)
{
    const struct rk_services *services = query->in->http->services;
    struct rk_diagnosis *diagnosis = &query->diagnosis;
    if (!query->has_node && !query->has_cluster) return;
    json_t *cluster = rk_scans_cluster(services);
    json_t *health = rk_scans_health(services, query->in->login.who);
    diagnosis->is_failed |= cluster == NULL || health == NULL;
    if (query->has_node)
        rk_diagnose_node(diagnosis, cluster, health,
                         (int64_t)(rk_host_now(services->host).wall_ms / 1000));
    if (query->has_cluster) rk_diagnose_cluster(diagnosis, cluster, health);
    json_decref(cluster);
    json_decref(health);
}

static void on_scanned(struct rk_scan_waiter *waiter, const struct rk_diagnosis *result,
                       const struct rk_scan *scan)
{
    struct query *query = RK_CONTAINER(waiter, struct query, waiter);
    struct rk_diagnosis *diagnosis = &query->diagnosis;
    uint64_t count;
    check_nodes(query);
    diagnosis->is_failed |= result->is_failed ||
                            json_array_extend(diagnosis->findings, result->findings) != 0 ||
                            json_array_extend(diagnosis->unchecked, result->unchecked) != 0;
    respond(query,
            rk_scan_dead_letters(&count, scan) ? json_integer((json_int_t)count) : NULL);
}

static void on_cancel(struct http_request *in)
{
    in->cancel = NULL;
    query_free(in->context);
}

static void on_logged_out(struct rk_login *login)
{
    struct http_request *in = RK_CONTAINER(login, struct http_request, login);
    on_cancel(in);
    rk_http_problem(in, RK_EAUTH, NULL,
                    "the token was revoked or has expired; authenticate again");
}

static void run(struct query *query)
{
    struct http_request *in = query->in;
    const struct rk_services *services = in->http->services;
    struct rk_diagnosis *diagnosis = &query->diagnosis;
    rk_reactor_count(services->reactor);
    rk_diagnosis_init(diagnosis);
    if (query->has_data) {
        json_t *cluster = rk_scans_cluster(services);
        const struct rk_scan_order order = {services,
                                            &in->connection->base.listener->metrics,
                                            &in->login, cluster, query->is_full};
        diagnosis->is_failed |=
            cluster == NULL ||
            rk_scans_join(&in->http->scans, &query->waiter, &order) != RK_OK;
        json_decref(cluster);
    }
    if (query->waiter.shared == NULL) {
        check_nodes(query);
        respond(query, NULL);
        return;
    }
    rk_access_hold(&in->login, on_logged_out);
    in->context = query;
    in->cancel = on_cancel;
    in->is_watched = true;
}

/* False: the request was rejected. */
static bool read_parameters(struct query *out, struct http_request *in)
{
    const char *scope = rk_http_field(in, "scope", "Rukun-Scope");
    const char *full = rk_http_field(in, "full", "Rukun-Full");
    *out = (struct query){.waiter.done = on_scanned,
                          .in = in,
                          .has_node = scope == NULL || strcmp(scope, "node") == 0,
                          .has_cluster = scope == NULL || strcmp(scope, "cluster") == 0,
                          .has_data = scope == NULL || strcmp(scope, "data") == 0,
                          .is_full = full != NULL && strcmp(full, "true") == 0};
    if (!out->has_node && !out->has_cluster && !out->has_data)
        rk_http_problem(in, RK_EINVAL, "scope", "scope: must be node, cluster or data");
    else if (full != NULL && !out->is_full && strcmp(full, "false") != 0)
        rk_http_problem(in, RK_EINVAL, "full", "full: must be true or false");
    else
        return rk_http_fields_check(in);
    return false;
}

bool rk_http_diagnosis(struct http_request *in)
{
    struct query asked;
    if (strcmp(in->path, "/diagnosis") != 0) return false;
    if (!rk_http_allow(in, "GET, HEAD") || !rk_http_may(in, RK_OP_CLUSTER_INFO) ||
        !read_parameters(&asked, in))
        return true;
    struct query *query = rk_malloc(sizeof(*query));
    if (query == NULL) {
        reject_memory(in);
        return true;
    }
    *query = asked;
    run(query);
    return true;
}
