/* From an HTTP request to a call, and from its reply to the answer. */
#include "rukund/http/http_internal.h"

#include "api/log/fingerprint.h"
#include "api/http_limits.h"
#include "base/hash.h"
#include "rukund/runtime/call_log.h"
#include "rukund/metrics/callers.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

/* As the table of operations bounds `client` and `seq`. */
enum { CLIENT_MAX = 64 };
#define SEQ_MAX ((UINT64_C(1) << 53) - 1)

/* Leaders are known by their RPC address; who speaks HTTP is told the HTTP one. (Asking
 * for the status within an answer is no event: it changes nothing of the host.) */
static void reply_not_leader(struct http_request *in, const struct rk_reply *reply)
{
    const struct rk_services *services = in->http->services;
    struct rk_reply told = *reply;
    struct rk_host_status status;
    rk_engine_status(services->engine, &status);
    for (uint32_t i = 0; i < status.node_count; i++)
        if (rk_slice_is_equal(reply->leader, rk_slice_of_string(status.nodes[i].rpc)))
            told.leader = rk_slice_of_string(status.nodes[i].http);
    rk_http_reply(in, &told);
}

static void on_done(struct rk_call *call, const struct rk_reply *reply)
{
    struct http_request *in = RK_CONTAINER(call, struct http_request, call);
    rk_access_logout(&in->login);
    in->login.who = NULL;
    in->cancel = NULL;
    in->is_watched = false;
    if (in->reply != NULL && (reply->status == RK_OK || reply->status == RK_EVERSION))
        in->reply(in, reply);
    else if (reply->status == RK_ENOTLEADER)
        reply_not_leader(in, reply);
    else
        rk_http_reply(in, reply);
}

static void on_cancel(struct http_request *in)
{
    rk_calls_drop(in->http->services->calls, &in->call);
}

/* Whoever waits with a token that was revoked waits for nothing. */
static void on_logged_out(struct rk_login *login)
{
    struct http_request *in = RK_CONTAINER(login, struct http_request, login);
    struct rk_reply reply;
    if (!in->is_watched) return; /* it is answered soon */
    on_cancel(in);
    rk_reply_problem(&reply, RK_OP_NONE, RK_EAUTH, NULL,
                     "the token was revoked or has expired; authenticate again");
    on_done(&in->call, &reply);
}

static bool take_number(const char *text, uint64_t *out)
{
    char *end;
    if (text[0] < '0' || text[0] > '9') return false;
    *out = strtoull(text, &end, 10);
    return *end == '\0' && end - text <= 19;
}

/* "<client>/<seq>" with both in their bounds. "a/007" is another key than "a/7". */
static bool split_key(struct rk_request *request, const char *key)
{
    const char *slash = strrchr(key, '/');
    uint64_t seq;
    if (slash == NULL || slash == key || slash - key > CLIENT_MAX) return false;
    if (slash[1] == '0' || !take_number(slash + 1, &seq) || seq > SEQ_MAX) return false;
    request->client = rk_slice_of(key, (size_t)(slash - key));
    request->seq = seq;
    return true;
}

/* Any other text is a client of its own with one request; a long one by its digest. */
static bool take_idempotency_key(struct http_request *in, struct rk_request *request,
                                 const char *key)
{
    struct rk_slice text = rk_slice_of_string(key);
    request->is_kept = true;
    if (text.size == 0 || text.size > RK_NAME_MAX) {
        rk_http_problem(in, RK_ERANGE, "Idempotency-Key",
                        "Idempotency-Key: the key has %zu bytes; it must have 1 to %d",
                        text.size, (int)RK_NAME_MAX);
        return false;
    }
    if (!rk_slice_is_utf8(text)) {
        rk_http_problem(in, RK_EINVAL, "Idempotency-Key",
                        "Idempotency-Key: the key is not valid UTF-8");
        return false;
    }
    if (request->client.size != 0 || request->seq != 0) {
        rk_http_problem(in, RK_EINVAL, "Idempotency-Key",
                        "Idempotency-Key: cannot be combined with client and seq");
        return false;
    }
    if (split_key(request, key)) return true;
    char *client = rk_arena_alloc(in->http->services->arena, CLIENT_MAX + 1);
    if (client == NULL) {
        rk_http_problem(in, RK_ENOMEM, NULL,
                        "out of memory while reading the request; retry later");
        return false;
    }
    int size = text.size + 4 <= CLIENT_MAX
                   ? snprintf(client, CLIENT_MAX + 1, "key:%s", key)
                   : snprintf(client, CLIENT_MAX + 1, "key#%016llx%016llx",
                              (unsigned long long)rk_hash_seeded(text, 1),
                              (unsigned long long)rk_hash_seeded(text, 2));
    request->client = rk_slice_of(client, (size_t)size);
    request->seq = 1;
    return true;
}

/* Lets a client without a handshake notice that an address leads to another cluster. */
static bool check_cluster(struct http_request *in, const char *expected)
{
    struct rk_host_status status;
    uint32_t node_count = 0;
    rk_host_status(in->http->services->host, &status);
    for (uint32_t i = 0; i < status.node_count; i++)
        node_count += strcmp(status.nodes[i].role, "removed") != 0;
    if (status.cluster[0] != '\0')
        rk_buf_printf(&in->connection->response_headers,
                      "Rukun-Cluster: %s;nodes=%u;restored_at=%llu\r\n", status.cluster,
                      node_count, (unsigned long long)status.restored_at);
    static const char by_size[] = "nodes=";
    if (strncmp(expected, by_size, strlen(by_size)) == 0
            ? strtoul(expected + strlen(by_size), NULL, 10) <= node_count
            : strcmp(expected, status.cluster) == 0)
        return true;
    rk_http_problem(in, RK_EUNAVAILABLE, "Rukun-Cluster",
                    "the cluster of node %s does not match \"%.40s\"; use another node",
                    status.name, expected);
    return false;
}

/* A write that ignored a precondition would overwrite what its caller wants to protect. */
static bool check_conditions(struct http_request *in, enum rk_op op)
{
    static const char *const names[] = {"If-Unmodified-Since", "If-Match", "If-None-Match"};
    if (rk_op_info(op)->effect == RK_EFFECT_READ) return true;
    size_t count = in->has_conditions ? 1 : sizeof(names) / sizeof(names[0]);
    for (size_t i = 0; i < count; i++) {
        if (rk_http_header(in, names[i]) == NULL) continue;
        rk_http_problem(in, RK_EINVAL, names[i],
                        "%s: not supported here; to write a cache entry conditionally, use "
                        "the field if_version, or If-Match on /raw/cache",
                        names[i]);
        return false;
    }
    return true;
}

/* What headers say about the call; answers and returns false when one is wrong. */
static bool take_headers(struct http_request *in, struct rk_request *request)
{
    const char *key = rk_http_field(in, NULL, "Idempotency-Key");
    const char *deadline = rk_http_field(in, NULL, "Rukun-Deadline-Ms");
    const char *position = rk_http_field(in, NULL, "Rukun-Position");
    const char *forward = rk_http_field(in, NULL, "Rukun-Forward");
    const char *cluster = rk_http_field(in, NULL, "Rukun-Cluster");
    if (cluster != NULL && !check_cluster(in, cluster)) return false;
    if (key != NULL && !take_idempotency_key(in, request, key)) return false;
    if (deadline != NULL &&
        (!take_number(deadline, &request->deadline_ms) || request->deadline_ms == 0 ||
         request->deadline_ms > RK_DEADLINE_MAX_MS)) {
        rk_http_problem(in, RK_ERANGE, "Rukun-Deadline-Ms",
                        "Rukun-Deadline-Ms: \"%.40s\" must be a number from 1 to %d",
                        deadline, RK_DEADLINE_MAX_MS);
        return false;
    }
    if (position != NULL &&
        rk_position_parse(&request->position, rk_slice_of_string(position),
                          in->http->services->arena) != RK_OK) {
        rk_http_problem(in, RK_EINVAL, "Rukun-Position",
                        "Rukun-Position: \"%.80s\" is not a valid read position; pass it "
                        "exactly as a response returned it",
                        position);
        return false;
    }
    /* The header exists only to allow a read from the node's own copy. */
    if (position != NULL && request->consistency == RK_CONSISTENCY_DEFAULT)
        request->consistency = RK_CONSISTENCY_POSITION;
    if (forward != NULL) {
        bool is_on = strcasecmp(forward, "on") == 0 || strcasecmp(forward, "true") == 0;
        bool is_off = strcasecmp(forward, "off") == 0 || strcasecmp(forward, "false") == 0;
        if (!is_on && !is_off) {
            rk_http_problem(in, RK_EINVAL, "Rukun-Forward",
                            "Rukun-Forward: \"%.40s\" must be on or off", forward);
            return false;
        }
        request->forward = is_on;
    }
    return true;
}

/* This precedes the fields that the node adds, which can differ between attempts. */
static bool take_fingerprint(struct http_request *in, struct rk_request *request)
{
    if (!request->is_kept) return true;
    struct rk_request sent = *request;
    /* A conditional header became the version that the node has just read. */
    if (in->has_version) sent.if_version = 0;
    if (rk_request_fingerprint(&request->fingerprint, &sent, in->http->services->arena) ==
        RK_OK)
        return true;
    rk_http_problem(in, RK_ENOMEM, NULL,
                    "out of memory while reading the request; retry later");
    return false;
}

/* Who had a message is asked afterwards. Whoever gives no name is known by his program's:
 * the number under which the node makes the call says nothing to anybody. */
static void name_consumer(const struct rk_caller *client, struct rk_request *request)
{
    if (request->op != RK_OP_QUEUE_CONSUME || request->consumer.size != 0) return;
    bool has_name = client != NULL && client->name[0] != '\0';
    request->consumer =
        has_name ? rk_slice_of_string(client->name) : RK_SLICE_LITERAL("HTTP");
    RK_SET(request, CONSUMER);
}

void rk_http_start(struct http_request *in, struct rk_request *request,
                   void (*reply)(struct http_request *in, const struct rk_reply *reply))
{
    struct rk_http *http = in->http;
    if (request->wait_ms > RK_HTTP_WAIT_MAX_MS || request->fill_ms > RK_HTTP_WAIT_MAX_MS) {
        rk_http_problem(
            in, RK_ERANGE, request->wait_ms > RK_HTTP_WAIT_MAX_MS ? "wait_ms" : "fill_ms",
            "the wait must be at most %d ms over HTTP; repeat the request to wait longer",
            (int)RK_HTTP_WAIT_MAX_MS);
        return;
    }
    if (!check_conditions(in, request->op) || !take_headers(in, request) ||
        !rk_http_fields_check(in) || !take_fingerprint(in, request))
        return;
    struct rk_call *call = &in->call;
    *call = (struct rk_call){.done = on_done,
                             .login = &in->login,
                             .client = rk_http_caller(in),
                             .address = in->connection->base.address};
    rk_access_hold(&in->login, on_logged_out);
    in->reply = reply;
    in->cancel = on_cancel;
    in->is_watched = request->wait_ms > 0 || request->fill_ms > 0;
    rk_http_trace(in, request);
    name_consumer(call->client, request);
    if (rk_call_is_traced(http->services, request->op))
        call->trace = rk_http_trace_parent(in);
    rk_calls_start(http->services->calls, call, &in->connection->base.listener->metrics,
                   request);
}

bool rk_http_operation(struct http_request *in)
{
    const struct rk_op_info *info = rk_op_by_path(rk_slice_of_string(in->path));
    struct rk_media asked;
    if (info == NULL || info->is_internal) return false;
    if (!rk_http_allow(in, "POST") || !rk_http_may(in, info->op) || !rk_http_is_plain(in))
        return true;
    in->has_body_fields = true;
    struct rk_slice body = rk_http_body(in);
    const char *type = rk_http_header(in, "Content-Type");
    if (rk_media_of_body(&asked, type, rk_http_header(in, "Origin"), body) != RK_OK) {
        rk_http_problem(in, RK_EMEDIA, "Content-Type",
                        "%.80s is not supported; send Content-Type: application/json or "
                        "application/vnd.msgpack (without a Content-Type, a JSON body must "
                        "start with {)",
                        type != NULL ? type : "a body without Content-Type");
        return true;
    }
    if (rk_media_of_accept(&in->answer, rk_http_header(in, "Accept"), &asked) != RK_OK) {
        rk_http_problem(
            in, RK_ECONVERT, "Accept",
            "the Accept header must allow application/json or application/vnd.msgpack");
        return true;
    }
    if (body.size == 0 && asked.encoding == RK_ENCODING_JSON && type == NULL)
        body = RK_SLICE_LITERAL("{}");
    rk_http_read(in, info->op, (enum rk_encoding)asked.encoding, body);
    return true;
}
