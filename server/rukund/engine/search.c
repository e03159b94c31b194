#include "rukund/engine/search.h"

#include "base/alloc.h"
#include "rukund/metrics/backlog_usage.h"
#include "rukund/sys/problem.h"
#include "state/search.h"

#include <inttypes.h>

enum {
    LOOKS = 2000, /* topics or keys in one call: well below a millisecond */
    CACHE_LOOKS = 200,
};

static enum rk_status find_topics(const struct rk_host *host,
                                  const struct rk_request *request, uint64_t group,
                                  struct rk_slice after, struct rk_buf *out)
{
    struct rk_topic_search search = {.prefix = request->prefix,
                                     .scope = request->scope,
                                     .contains = request->contains,
                                     .sort = (enum rk_topic_sort)request->sort,
                                     .has_usage = true,
                                     .looks = LOOKS,
                                     .limit = (uint32_t)request->limit};
    if (request->below.size != 0 &&
        !rk_place_read(request->below, &search.below, &search.below_name))
        return RK_EINVAL;
    search.hits = rk_calloc(request->limit + 1, sizeof(*search.hits));
    if (search.hits == NULL) return RK_ENOMEM;
    const struct rk_machine *machine;
    bool is_done = true;
    while (is_done && (machine = rk_host_machine(host, (uint32_t)group)) != NULL) {
        is_done = rk_machine_topics_search(machine, &search, &after);
        if (!is_done) break;
        after = RK_SLICE_EMPTY;
        group++;
    }
    for (uint32_t i = 0; i < search.count; i++)
        rk_topic_usage(&search.hits[i].usage, host, search.hits[i].name);
    rk_topic_search_print(out, &search);
    rk_free(search.hits);
    if (!is_done) rk_place_print(out, "after", group, after);
    rk_buf_append_string(out, "}");
    return RK_OK;
}

/* --- caches: each has a share in every group */

static struct rk_slice cache_next(const struct rk_host *host, struct rk_slice prefix,
                                  struct rk_slice after)
{
    struct rk_slice next = RK_SLICE_EMPTY;
    const struct rk_machine *machine;
    for (uint32_t id = 1; (machine = rk_host_machine(host, id)) != NULL; id++) {
        struct rk_slice name = rk_machine_cache_next(machine, prefix, after);
        if (name.size != 0 && (next.size == 0 || rk_slice_compare(name, next) < 0))
            next = name;
    }
    return next;
}

static void print_cache(struct rk_buf *out, const struct rk_host *host,
                        struct rk_slice name, bool is_first)
{
    struct rk_cache_stats sum;
    struct rk_cache_fullest fullest = {0};
    const struct rk_machine *machine;
    memset(&sum, 0, sizeof(sum));
    for (uint32_t id = 1; (machine = rk_host_machine(host, id)) != NULL; id++)
        rk_machine_cache_add(machine, name, &sum, &fullest);
    rk_cache_found_print(out, is_first, name, &sum, fullest);
}

static void list_caches(const struct rk_host *host, const struct rk_request *request,
                        struct rk_buf *out)
{
    struct rk_slice name = request->after;
    uint64_t count = 0;
    uint32_t looks = CACHE_LOOKS;
    rk_buf_append_string(out, "{\"caches\":[");
    for (; looks > 0 && count < request->limit; looks--) {
        struct rk_slice next = cache_next(host, request->prefix, name);
        if (next.size == 0) break;
        name = next;
        if (!rk_name_contains(name, request->contains)) continue;
        print_cache(out, host, name, count++ == 0);
    }
    rk_buf_append_string(out, "]");
    if (cache_next(host, request->prefix, name).size != 0 && name.size != 0) {
        rk_buf_append_string(out, ",\"after\":");
        rk_json_string(out, name);
    }
    rk_buf_append_string(out, "}");
}

/* --- keys of a cache */

struct keys {
    struct rk_buf *out;
    const struct rk_request *request;
    uint32_t looks;
    uint32_t count;
};

static void take_key(void *context, const struct rk_entry_hit *hit)
{
    struct keys *keys = context;
    keys->looks++;
    if (!rk_slice_has_prefix(hit->key, keys->request->prefix) ||
        !rk_name_contains(hit->key, keys->request->contains))
        return;
    rk_entry_found_print(keys->out, keys->count++ == 0, hit);
}

static enum rk_status find_keys(const struct rk_host *host,
                                const struct rk_request *request, uint64_t group,
                                struct rk_slice after, struct rk_buf *out)
{
    struct keys keys = {out, request, 0, 0};
    struct rk_slice cache =
        request->cache.size != 0 ? request->cache : RK_SLICE_LITERAL("default");
    const struct rk_machine *machine;
    uint64_t at = 0;
    for (size_t i = 0; i < after.size; i++) {
        if (after.data[i] < '0' || after.data[i] > '9') return RK_EINVAL;
        at = at * 10 + (after.data[i] - '0');
    }
    rk_buf_append_string(out, "{\"keys\":[");
    while ((machine = rk_host_machine(host, (uint32_t)group)) != NULL &&
           keys.looks < LOOKS && keys.count < request->limit) {
        at = rk_machine_entries_scan(machine, cache, rk_machine_time(machine), at, take_key,
                                     &keys);
        keys.looks++; /* empty places are looked at, too */
        if (at == 0) group++;
    }
    rk_buf_append_string(out, "]");
    if (machine != NULL)
        rk_buf_printf(out, ",\"after\":\"%" PRIu64 ":%" PRIu64 "\"", group, at);
    rk_buf_append_string(out, "}");
    return RK_OK;
}

bool rk_search_call(struct rk_engine *engine, uint64_t number,
                    const struct rk_request *request)
{
    bool is_find = request->op == RK_OP_QUEUE_FIND || request->op == RK_OP_CACHE_FIND;
    if (!is_find && request->op != RK_OP_CACHE_LIST) return false;
    uint64_t group = 1;
    struct rk_slice after = RK_SLICE_EMPTY;
    struct rk_buf out;
    rk_buf_init(&out);
    enum rk_status status = RK_OK;
    if (is_find && request->after.size != 0 &&
        (!rk_place_read(request->after, &group, &after) || group == 0 ||
         group > UINT16_MAX))
        status = RK_EINVAL;
    else if (request->op == RK_OP_QUEUE_FIND)
        status = find_topics(engine->host, request, group, after, &out);
    else if (request->op == RK_OP_CACHE_FIND)
        status = find_keys(engine->host, request, group, after, &out);
    else
        list_caches(engine->host, request, &out);
    if (status == RK_OK && out.is_failed) status = RK_ENOMEM;
    struct rk_reply reply = {
        .op = request->op,
        .document = {.bytes = rk_buf_slice(&out), .encoding = RK_ENCODING_JSON}};
    if (status != RK_OK)
        rk_reply_problem(&reply, request->op, status, NULL,
                         status == RK_ENOMEM
                             ? "out of memory while building the response; retry later"
                             : "invalid cursor: pass \"after\" or \"below\" exactly as the "
                               "previous response returned it");
    engine->respond(engine->context, number, &reply);
    rk_buf_fini(&out);
    return true;
}
