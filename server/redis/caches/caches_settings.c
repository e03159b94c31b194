/* The settings of caches: the node's copy of them, and their changes by cache.configure and
 * cache.drop. */
#include "redis/caches/caches_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void settings_clear(struct rk_redis_caches *caches)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &caches->settings, &cursor)
        rk_free(RK_CONTAINER(node, struct rk_cache_setting, node));
    rk_map_fini(&caches->settings);
    rk_map_init(&caches->settings);
}

static enum rk_status setting_add(struct rk_redis_caches *caches, struct rk_slice name,
                                  struct rk_slice ttl)
{
    char text[24] = "";
    struct rk_cache_setting *setting = rk_calloc(1, sizeof(*setting) + name.size);
    if (setting == NULL) return RK_ENOMEM;
    if (ttl.size < sizeof(text)) memcpy(text, ttl.data, ttl.size);
    setting->ttl_ms = strtoull(text, NULL, 10);
    memcpy(setting->name, name.data, name.size);
    setting->node.key = rk_slice_of(setting->name, name.size);
    enum rk_status status = rk_map_insert(&caches->settings, &setting->node);
    if (status != RK_OK) rk_free(setting);
    return status == RK_EEXIST ? RK_OK : status;
}

static enum rk_status settings_take(struct rk_redis_caches *caches,
                                    const struct redisReply *reply)
{
    enum rk_status status = RK_OK;
    settings_clear(caches);
    if (reply->type != REDIS_REPLY_ARRAY) return RK_EPROTO;
    for (size_t i = 0; i + 1 < reply->elements && status == RK_OK; i += 2)
        if (rk_cache_reply_text(reply, i).size != 0)
            status = setting_add(caches, rk_cache_reply_text(reply, i),
                                 rk_cache_reply_text(reply, i + 1));
    return status;
}

static void on_settings(void *context, const struct redisReply *hash)
{
    struct rk_redis_caches *caches = context;
    if (hash == NULL || settings_take(caches, hash) != RK_OK) {
        caches->settings_ms = rk_redis_caches_now() + RK_CACHES_TICK_MS;
        return;
    }
    rk_redis_mirror_replace(&caches->settings_mirror, hash);
    caches->has_settings = true;
    rk_caches_start_ready(caches);
}

uint64_t rk_caches_setting_ttl(const struct rk_redis_caches *caches, struct rk_slice cache)
{
    if (cache.size == 0) cache = RK_SLICE_LITERAL("default");
    struct rk_map_node *node = rk_map_find(&caches->settings, cache);
    return node != NULL ? RK_CONTAINER(node, struct rk_cache_setting, node)->ttl_ms : 0;
}

void rk_caches_settings_run(struct rk_redis_caches *caches, uint64_t now_ms)
{
    if (now_ms >= caches->settings_ms && caches->settings_mirror.id == 0 &&
        caches->is_verified) {
        caches->settings_ms = now_ms + RK_CACHES_SETTINGS_MS;
        (void)rk_redis_mirror_read(&caches->settings_mirror, !caches->has_settings);
    }
}

void rk_caches_settings_open(struct rk_redis_caches *caches)
{
    caches->settings_mirror =
        (struct rk_redis_mirror){.redis = caches->redis,
                                 .key = rk_slice_of_string(caches->settings_key),
                                 .name = "cache-settings",
                                 .marker = "", /* no cache has this name */
                                 .done = on_settings,
                                 .context = caches};
}

void rk_caches_settings_close(struct rk_redis_caches *caches)
{
    rk_redis_mirror_cancel(&caches->settings_mirror);
    settings_clear(caches);
    rk_map_fini(&caches->settings);
}

/* --- cache.configure ----------------------------------------------------------------- */

/* Whether Redis has stored the setting. After a late command, the call starts over. */
static bool is_stored(struct rk_cache_call *call, const struct rk_redis_result *result)
{
    if (result->status != RK_OK) return false;
    if (result->reply->integer != 0) return true;
    rk_cache_attempt_expire(call);
    call->has_sent_settings = false;
    return false;
}

static void on_configured(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    struct rk_cache_call *call = part->call;
    struct rk_redis_caches *caches = call->caches;
    struct rk_slice name = rk_cache_call_name(call);
    (void)rk_cache_part_done(part, result);
    if (is_stored(call, result)) {
        struct rk_map_node *node;
        char text[24];
        call->has_done = true;
        if (call->request.op == RK_OP_CACHE_DROP)
            rk_cache_figures_drop(caches, rk_cache_call_cache(call));
        node = rk_map_find(&caches->settings, name);
        if (node != NULL) {
            RK_CONTAINER(node, struct rk_cache_setting, node)->ttl_ms =
                call->request.ttl_ms;
        } else {
            int size = snprintf(text, sizeof(text), "%" PRIu64, call->request.ttl_ms);
            (void)setting_add(caches, name, rk_slice_of(text, (size_t)size));
        }
        rk_caches_publish(caches, RK_SLICE_LITERAL("{\"op\":\"configure\"}"));
    }
    rk_cache_call_check(call);
}

/* An empty value deletes the field. `deleted` is another field to delete, or empty. */
static void hash_send(struct rk_cache_call *call, const char *hash, struct rk_slice field,
                      struct rk_slice value, struct rk_slice deleted, rk_redis_done *done)
{
    struct rk_redis_caches *caches = call->caches;
    struct rk_cache_number version, until;
    const struct rk_slice key = rk_slice_of_string(hash);
    const struct rk_slice args[RK_CACHE_SETTING_END] = {
        [RK_CACHE_SETTING_FIELD] = field,
        [RK_CACHE_SETTING_VALUE] = value,
        [RK_CACHE_SETTING_VERSION] =
            rk_cache_number(&version, caches->settings_mirror.version),
        [RK_CACHE_SETTING_DELETED] = deleted,
        [RK_CACHE_SETTING_UNTIL_US] = rk_cache_attempt_until(&until, call),
    };
    (void)rk_cache_script_eval(&call->parts[0], &caches->setting, &key, 1, args,
                               RK_CACHE_SETTING_END, done);
}

struct rk_slice rk_cache_call_name(const struct rk_cache_call *call)
{
    struct rk_slice name = rk_cache_call_cache(call);
    return name.size != 0 ? name : RK_SLICE_LITERAL("default");
}

static void ttl_send(struct rk_cache_call *call)
{
    bool is_drop = call->request.op == RK_OP_CACHE_DROP;
    struct rk_cache_number ttl;
    if (!is_drop && !RK_HAS(&call->request, TTL_MS)) return;
    hash_send(call, call->caches->settings_key, rk_cache_call_name(call),
              is_drop ? RK_SLICE_EMPTY : rk_cache_number(&ttl, call->request.ttl_ms),
              RK_SLICE_EMPTY, on_configured);
}

static void on_carried(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    if (rk_cache_part_done(part, result) && is_stored(part->call, result)) {
        part->call->has_done = true;
        ttl_send(part->call);
    }
    rk_cache_call_check(part->call);
}

/* No cache in Redis evicts, so the policy is stored only for a migration to the embedded
 * engine. Its hash can be in another slot than the TTLs, which therefore follow. */
static void carried_send(struct rk_cache_call *call)
{
    bool is_drop = call->request.op == RK_OP_CACHE_DROP;
    struct rk_buf *fields = call->caches->keys;
    static const char *const settings[] = {"policy ", "bytes_max "};
    for (size_t i = 0; i < 2; i++) {
        rk_buf_reset(&fields[i]);
        rk_buf_append_string(&fields[i], settings[i]);
        rk_buf_append_slice(&fields[i], rk_cache_call_name(call));
        if (rk_buf_check(&fields[i]) == RK_OK) continue;
        rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory");
        return;
    }
    hash_send(call, call->caches->carried_key, rk_buf_slice(&fields[0]),
              call->request.policy, is_drop ? rk_buf_slice(&fields[1]) : RK_SLICE_EMPTY,
              on_carried);
}

bool rk_cache_settings_continue(struct rk_cache_call *call)
{
    if (call->has_sent_settings) return false;
    if (rk_cache_attempt_renew(call) || !rk_cache_parts_renew(call, 1)) return true;
    call->has_sent_settings = true;
    if (call->request.op == RK_OP_CACHE_DROP || RK_HAS(&call->request, POLICY))
        carried_send(call);
    else
        ttl_send(call);
    return true;
}

const char *rk_caches_unverified_master(const struct rk_redis_caches *caches)
{
    for (uint32_t i = 1; i <= rk_redis_node_count(caches->redis); i++) {
        const struct rk_redis_server *master = rk_redis_master(caches->redis, i);
        if (master != NULL && strcmp(master->policy, "noeviction") != 0)
            return master->address;
    }
    return NULL;
}

/* Redis's own maxmemory limits memory, so there is no size limit and no eviction. */
static void support_check(struct rk_cache_call *call)
{
    const char *field = NULL;
    const char *why = rk_redis_refusal(&call->request, &field);
    const char *master = rk_caches_unverified_master(call->caches);
    if (why != NULL)
        rk_cache_call_fail(call, RK_EUNSUPPORTED, field,
                           "%s: not supported by the Redis engine: %s", field, why);
    else if (master != NULL && RK_HAS(&call->request, POLICY))
        rk_cache_call_fail(call, RK_EUNSUPPORTED, "policy",
                           "policy \"none\": cannot verify that Redis at %s has "
                           "maxmemory-policy noeviction; allow the INFO command",
                           master);
}

void rk_cache_configure_start(struct rk_cache_call *call)
{
    support_check(call);
    rk_cache_call_check(call);
}

void rk_cache_configure_done(struct rk_cache_call *call)
{
    if ((!call->attempt.is_complete && rk_cache_settings_continue(call)) ||
        rk_cache_attempt_finish(call))
        rk_cache_call_check(call);
    else
        rk_cache_call_answer(call, &(struct rk_reply){.ok = true});
}
