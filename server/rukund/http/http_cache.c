/* /raw/cache/<cache>/<key>, "-" is the cache without a name; and conditions on its ETags.
 *
 * Apply checks one version, or that there is none. Of any other condition (lists of tags,
 * "*", "all but these") a read tells which version it would allow, and the write goes under
 * that one; when the entry was changed in between, both begin anew. */
#include "rukund/http/http_internal.h"

#include "rukund/http/etags.h"

#include <stdio.h>
#include <strings.h>

enum { ATTEMPTS_MAX = 16 };

/* No entry has it: the highest number that a request may name. */
#define NO_VERSION ((UINT64_C(1) << 53) - 1)

/* --- conditions */

static uint32_t count_headers(struct http_request *in, const char *name)
{
    uint32_t count = 0;
    rk_http_each_named (header, in, name)
        count++;
    return count;
}

/* The lines of one name are one list. */
static bool is_matched(struct http_request *in, const char *name, uint64_t version,
                       bool is_weak)
{
    rk_http_each_named (header, in, name)
        if (rk_etags_match(header->value, version, is_weak)) return true;
    return false;
}

static bool check_tags(struct http_request *in, const char *name)
{
    rk_http_each_named (header, in, name) {
        if (rk_etags_check(header->value) == RK_OK) continue;
        rk_http_problem(in, RK_EINVAL, name,
                        "%s: \"%.80s\" must be * or a list of quoted ETags", name,
                        header->value);
        return false;
    }
    return true;
}

/* The header that forbids to go on where the entry has this version, or NULL. */
static const char *find_obstacle(struct http_request *in, uint64_t version)
{
    if (rk_http_header(in, "If-Match") != NULL &&
        !is_matched(in, "If-Match", version, false))
        return "If-Match";
    return is_matched(in, "If-None-Match", version, true) ? "If-None-Match" : NULL;
}

static void refuse_version(struct http_request *in, const char *header, uint64_t version)
{
    if (version == 0)
        rk_http_problem(in, RK_EVERSION, header,
                        "%s: precondition failed: the entry does not exist", header);
    else
        rk_http_problem(in, RK_EVERSION, header,
                        "%s: precondition failed: the entry has version %llu", header,
                        (unsigned long long)version);
}

/* --- answers */

static void try_again(struct http_request *in, bool has_version, uint64_t version)
{
    in->attempt++;
    in->has_version = has_version;
    in->version = version;
    rk_list_push_back(&in->http->retries, &in->link); /* a reply must not start a call */
}

static void reply_version(struct http_request *in, const struct rk_reply *reply)
{
    try_again(in, true, reply->found ? reply->version : 0);
}

/* The answer of a write; that of a conditional one may be that its version is outdated. A
 * request with a key of its own gets the first answer of that key whenever it comes: it can
 * not begin anew. */
static void reply_written(struct http_request *in, const struct rk_reply *reply)
{
    bool is_chosen = in->attempt > 0;
    if (reply->status == RK_OK && reply->op == RK_OP_CACHE_PUT)
        rk_http_add_number(in, "ETag", reply->version, true);
    if (reply->status == RK_OK || !is_chosen)
        rk_http_reply(in, reply);
    else if (rk_http_header(in, "Idempotency-Key") != NULL)
        rk_http_problem(in, RK_EVERSION,
                        rk_http_header(in, "If-Match") != NULL ? "If-Match"
                                                               : "If-None-Match",
                        "precondition failed: the entry has a different version");
    else if (in->attempt >= ATTEMPTS_MAX)
        rk_http_problem(in, RK_EBUSY, NULL,
                        "the entry kept changing during the conditional request; retry");
    else
        try_again(in, false, 0);
}

static void reply_entry(struct http_request *in, const struct rk_reply *reply)
{
    if (!reply->found) {
        struct rk_reply problem;
        rk_reply_problem(&problem, reply->op, RK_ENOENT, "key",
                         "key not found in the cache");
        problem.position_group = reply->position_group;
        problem.position_index = reply->position_index;
        problem.position_history = reply->position_history;
        rk_http_reply(in, &problem);
        return;
    }
    const char *obstacle = find_obstacle(in, reply->version);
    rk_http_reply_headers(in, reply);
    rk_http_add_number(in, "Rukun-Version", reply->version, false);
    rk_http_add_number(in, "ETag", reply->version, true);
    if (reply->stale) rk_http_add_header(in, "Rukun-Stale", "true");
    if (obstacle == NULL)
        rk_http_raw_send(in, reply->value);
    else if (strcmp(obstacle, "If-Match") == 0)
        refuse_version(in, obstacle, reply->version);
    else
        rk_http_send(in, 304, NULL, RK_SLICE_EMPTY);
}

/* --- requests */

/* Asks which version the entry has; the answer begins the request anew. */
static void read_version(struct http_raw *raw)
{
    struct rk_request read;
    rk_request_init(&read, RK_OP_CACHE_GET);
    read.cache = raw->request->cache;
    read.key = raw->request->key;
    RK_SET(&read, KEY);
    if (read.cache.size > 0) RK_SET(&read, CACHE);
    /* Whatever position the client names: what it has seen may be long outdated. */
    read.consistency = RK_CONSISTENCY_LINEARIZABLE;
    RK_SET(&read, CONSISTENCY);
    struct http_raw reading = {.in = raw->in, .request = &read};
    rk_http_raw_start(&reading, reply_version);
}

/* Makes the conditions one that apply knows. False: that takes a read, or the request was
 * answered. */
static bool take_conditions(struct http_raw *raw)
{
    struct http_request *in = raw->in;
    struct rk_request *request = raw->request;
    const char *match = rk_http_header(in, "If-Match");
    const char *none = rk_http_header(in, "If-None-Match");
    in->has_conditions = true;
    if (raw->is_refused || !check_tags(in, "If-Match") || !check_tags(in, "If-None-Match"))
        return false;
    bool is_new = request->op == RK_OP_CACHE_PUT && none != NULL && strcmp(none, "*") == 0;
    if (match == NULL && (none == NULL || is_new)) {
        request->if_absent = is_new;
        if (is_new) RK_SET(request, IF_ABSENT);
        return true;
    }
    if (RK_HAS(request, IF_VERSION)) {
        rk_http_problem(
            in, RK_EINVAL, "Rukun-If-Version",
            "Rukun-If-Version cannot be combined with If-Match or If-None-Match");
        return false;
    }
    RK_SET(request, IF_VERSION);
    if (none == NULL && count_headers(in, "If-Match") == 1 &&
        rk_etags_single(match, &request->if_version))
        return true;
    if (!in->has_version) {
        read_version(raw);
        return false;
    }
    const char *obstacle = find_obstacle(in, in->version);
    request->if_version = in->version;
    if (obstacle == NULL) return true;
    if (rk_http_header(in, "Idempotency-Key") == NULL) {
        refuse_version(in, obstacle, in->version);
        return false;
    }
    /* It may have been done already, and the answer lost: the log knows. */
    request->if_version = NO_VERSION;
    return true;
}

static void take_put_fields(struct http_raw *raw)
{
    struct rk_request *request = raw->request;
    RK_SET(request, VALUE);
    if (rk_http_raw_number(raw, &request->ttl_ms, NULL, "Rukun-Ttl-Ms"))
        RK_SET(request, TTL_MS);
    if (rk_http_raw_number(raw, &request->soft_ttl_ms, NULL, "Rukun-Soft-Ttl-Ms"))
        RK_SET(request, SOFT_TTL_MS);
    if (rk_http_raw_text(raw, &request->fill_token, NULL, "Rukun-Fill-Token"))
        RK_SET(request, FILL_TOKEN);
    if (rk_http_raw_number(raw, &request->fence, NULL, "Rukun-Fence"))
        RK_SET(request, FENCE);
    if (rk_http_raw_text(raw, &request->fence_name, NULL, "Rukun-Fence-Name"))
        RK_SET(request, FENCE_NAME);
}

static bool take_key(struct http_raw *raw, const char *path)
{
    struct rk_arena *arena = raw->in->http->services->arena;
    struct rk_request *request = raw->request;
    const char *slash = strchr(path, '/');
    if (slash == NULL || slash == path) {
        rk_http_problem(raw->in, RK_ENOENT, NULL,
                        "the path must have the form /raw/cache/<cache>/<key>");
        return false;
    }
    if (!rk_http_decode(arena, &request->cache, rk_slice_of(path, (size_t)(slash - path)),
                        false) ||
        !rk_http_decode(arena, &request->key, rk_slice_of_string(slash + 1), false)) {
        rk_http_problem(raw->in, RK_EINVAL, "key", "the path has invalid percent-encoding");
        return false;
    }
    RK_SET(request, KEY);
    if (rk_slice_is_equal(request->cache, RK_SLICE_LITERAL("-")))
        request->cache = RK_SLICE_EMPTY;
    else
        RK_SET(request, CACHE);
    return true;
}

void rk_http_cache(struct http_raw *raw, const char *path)
{
    struct http_request *in = raw->in;
    struct rk_request *request = raw->request;
    if (!rk_http_allow(in, "PUT, POST, GET, HEAD, DELETE")) return;
    bool is_put = in->method == HTTP_POST || in->method == HTTP_PUT;
    bool is_delete = in->method == HTTP_DELETE;
    rk_request_init(request, is_put      ? RK_OP_CACHE_PUT
                             : is_delete ? RK_OP_CACHE_DELETE
                                         : RK_OP_CACHE_GET);
    if (!take_key(raw, path) || (is_put && !rk_http_is_plain(in))) return;
    if (!is_put && !is_delete) {
        if (check_tags(in, "If-Match") && check_tags(in, "If-None-Match"))
            rk_http_raw_start(raw, reply_entry);
        return;
    }
    /* As curl -C sends the rest of a file: stored alone it would pass for the whole. */
    if (is_put && rk_http_header(in, "Content-Range") != NULL) {
        rk_http_problem(
            in, RK_EINVAL, "Content-Range",
            "Content-Range: partial writes are not supported; send the whole value");
        return;
    }
    if (is_put && !rk_http_raw_value(raw, &request->value, "value")) return;
    if (is_put) take_put_fields(raw);
    if (rk_http_raw_number(raw, &request->if_version, NULL, "Rukun-If-Version"))
        RK_SET(request, IF_VERSION);
    if (take_conditions(raw)) rk_http_raw_start(raw, reply_written);
}
