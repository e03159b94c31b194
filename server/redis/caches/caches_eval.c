/* Runs the scripts of a call, and turns their failures into the call's. */
#include "redis/caches/caches_internal.h"

#include <inttypes.h>

extern const char rk_lua_cache_get[], rk_lua_cache_put[], rk_lua_cache_delete[],
    rk_lua_cache_touch[], rk_lua_cache_add[], rk_lua_cache_show[], rk_lua_cache_figures[],
    rk_lua_cache_mark[], rk_lua_cache_setting[], rk_lua_cache_barrier[],
    rk_lua_cache_release[], rk_lua_cache_fence[], rk_lua_cache_tag_keep[],
    rk_lua_cache_tag_invalidate[], rk_lua_cache_attempt[];

void rk_cache_scripts_init(struct rk_redis_caches *caches)
{
    caches->get = RK_REDIS_SCRIPT(cache_get);
    caches->put = RK_REDIS_SCRIPT(cache_put);
    caches->remove = RK_REDIS_SCRIPT(cache_delete);
    caches->touch = RK_REDIS_SCRIPT(cache_touch);
    caches->add = RK_REDIS_SCRIPT(cache_add);
    caches->show = RK_REDIS_SCRIPT(cache_show);
    caches->figures.script = RK_REDIS_SCRIPT(cache_figures);
    caches->mark = RK_REDIS_SCRIPT(cache_mark);
    caches->setting = RK_REDIS_SCRIPT(cache_setting);
    caches->barrier = RK_REDIS_SCRIPT(cache_barrier);
    caches->release = RK_REDIS_SCRIPT(cache_release);
    caches->fence = RK_REDIS_SCRIPT(cache_fence);
    caches->tag_keep = RK_REDIS_SCRIPT(cache_tag_keep);
    caches->tag_invalidate = RK_REDIS_SCRIPT(cache_tag_invalidate);
    caches->attempt = RK_REDIS_SCRIPT(cache_attempt);
    rk_redis_script_init(&caches->attempt);
    rk_redis_script_init(&caches->tag_keep);
    rk_redis_script_init(&caches->tag_invalidate);
    rk_redis_script_init(&caches->fence);
    rk_redis_script_init(&caches->release);
    rk_redis_script_init(&caches->barrier);
    rk_redis_script_init(&caches->setting);
    rk_redis_script_init(&caches->mark);
    rk_redis_script_init(&caches->show);
    rk_redis_script_init(&caches->figures.script);
    rk_redis_script_init(&caches->get);
    rk_redis_script_init(&caches->put);
    rk_redis_script_init(&caches->remove);
    rk_redis_script_init(&caches->touch);
    rk_redis_script_init(&caches->add);
}

static struct rk_redis_ask ask_of(struct rk_cache_part *part, rk_redis_done *done)
{
    const struct rk_cache_call *call = part->call;
    uint64_t now = part->asked_ms = rk_redis_caches_now();
    bool is_write = rk_op_info(call->request.op)->is_write;
    return (struct rk_redis_ask){
        .done = done,
        .context = part,
        .deadline_ms = call->deadline_ms > now ? (uint32_t)(call->deadline_ms - now) : 1,
        .may_repeat = !is_write || call->client.size != 0 ||
                      call->request.op == RK_OP_CACHE_TOUCH || rk_cache_is_sweep(call),
        .is_urgent = call->request.traffic == RK_TRAFFIC_LIGHT,
        .is_bulk = call->request.traffic == RK_TRAFFIC_BULK,
        .reply_size = (uint32_t)part->withheld_size,
        .wait_replicas = is_write ? call->caches->wait : 0};
}

static bool note_sent(struct rk_cache_part *part, uint64_t id)
{
    part->eval = id;
    if (id == 0) {
        rk_cache_call_fail(part->call, RK_EBUSY, NULL,
                           "too many Redis commands are in flight; retry later");
        return false;
    }
    part->call->open_count++;
    return true;
}

bool rk_cache_script_eval(struct rk_cache_part *part, struct rk_redis_script *script,
                          const struct rk_slice *keys, uint32_t key_count,
                          const struct rk_slice *args, uint32_t arg_count,
                          rk_redis_done *done)
{
    const struct rk_redis_eval eval = {.script = script,
                                       .keys = keys,
                                       .key_count = key_count,
                                       .args = args,
                                       .arg_count = arg_count,
                                       .ask = ask_of(part, done)};
    return note_sent(part, rk_redis_eval(part->call->caches->redis, &eval));
}

bool rk_cache_part_send(struct rk_cache_part *part, const struct rk_slice *args,
                        uint32_t count, rk_redis_done *done)
{
    const struct rk_redis_command command = {
        .args = args, .arg_count = count, .key = args[1], .ask = ask_of(part, done)};
    return note_sent(part, rk_redis_send(part->call->caches->redis, &command));
}

bool rk_cache_part_eval(struct rk_cache_part *part, struct rk_redis_script *script,
                        uint32_t key_count, const struct rk_slice *args, uint32_t arg_count,
                        rk_redis_done *done)
{
    struct rk_redis_caches *caches = part->call->caches;
    struct rk_slice keys[6];
    char rules[RK_REDIS_OWN_KEY_SIZE];
    bool is_failed = caches->text.is_failed;
    for (uint32_t i = 0; i < key_count; i++) {
        keys[i] = rk_buf_slice(&caches->keys[i]);
        is_failed = is_failed || caches->keys[i].is_failed;
    }
    if (is_failed) {
        rk_cache_call_fail(part->call, RK_ENOMEM, NULL, "out of memory");
        return false;
    }
    keys[key_count] = rk_cache_rules_key(rules, caches, rk_buf_slice(&caches->keys[0]));
    return rk_cache_script_eval(part, script, keys, key_count + 1, args, arg_count, done);
}

/* Whether the command of the call that ended so may have changed something. */
static bool may_be_done(const struct rk_redis_result *result)
{
    switch (result->status) {
    case RK_EUNAVAILABLE:
    case RK_EFULL:
    case RK_ESIZE: return false;
    default: return true;
    }
}

bool rk_cache_part_done(struct rk_cache_part *part, const struct rk_redis_result *result)
{
    struct rk_cache_call *call = part->call;
    bool is_write = rk_op_info(call->request.op)->is_write;
    part->eval = 0;
    call->open_count--;
    if (result->has_lost_copy) call->attempt.has_lost_command = true;
    if (result->status != RK_OK) {
        bool is_lost_read = result->status == RK_EUNKNOWN && !is_write;
        call->has_done = call->has_done || may_be_done(result);
        rk_cache_call_fail(call, is_lost_read ? RK_EUNAVAILABLE : result->status, NULL,
                           "%s%s",
                           result->status == RK_EFULL ? RK_REDIS_FULL_TEXT : "Redis: ",
                           result->status == RK_EFULL ? "" : result->text);
        return false;
    }
    if (!rk_redis_is_unconfirmed(result)) return true;
    call->has_done = true;
    if (result->replicas < 0)
        rk_cache_call_fail(call, RK_EUNKNOWN, NULL, RK_REDIS_UNCONFIRMED_TEXT);
    else
        rk_cache_call_fail(call, RK_EUNKNOWN, NULL,
                           "the write was applied, but only %" PRId32 " of %" PRIu32
                           " replicas acknowledged it; a failover may lose the write",
                           result->replicas, result->required_replicas);
    return false;
}

bool rk_cache_part_came(struct rk_cache_part *part, const struct rk_redis_result *result)
{
    struct rk_cache_call *call = part->call;
    if (!rk_cache_part_done(part, result)) return false;
    if (result->reply->type == REDIS_REPLY_ARRAY) return true;
    call->has_done = true;
    rk_cache_call_fail(call, RK_EIO, NULL,
                       "unexpected response from Redis: a script did not return a list");
    return false;
}
