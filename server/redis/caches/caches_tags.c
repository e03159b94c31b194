/* The invalidation of tags, and the commands on an entry's tags that a script cannot run
 * itself in a Cluster. lua/caches/cache_tags.lua explains the data.
 *
 * A generation never returns, so a verdict that an entry is invalid stays true. One that it
 * is valid was true after the request arrived, which is all that the request needs. */
#include "redis/caches/caches_internal.h"
#include "redis/keys/names.h"

struct tag_command {
    struct rk_cache_part part; /* first */
    struct rk_cache_tag_round *round;
    struct rk_slice name; /* escaped, in the call's arena */
    char generation[24];
};

/* One command for each tag of an entry. */
struct rk_cache_tag_round {
    struct rk_cache_part *part;
    rk_cache_step *next;
    struct rk_slice checked; /* the tags that need a verdict; empty: they are a put's */
    bool is_full;
    uint32_t count, open_count;
    struct tag_command commands[];
};

struct rk_slice rk_cache_verdict(const struct rk_cache_part *part)
{
    if (part->verdict.size != 0) return part->verdict;
    return rk_redis_has_slots(part->call->caches->redis) ? RK_SLICE_LITERAL("?")
                                                         : RK_SLICE_EMPTY;
}

void rk_cache_tags_abandon(struct rk_cache_part *part)
{
    for (uint32_t i = 0; i < part->round->count; i++)
        if (part->round->commands[i].part.eval != 0)
            rk_redis_forget(part->call->caches->redis, part->round->commands[i].part.eval);
    rk_free(part->round);
    part->round = NULL;
}

/* Sets the part's verdict or tags. False: the part has failed. */
static bool round_conclude(const struct rk_cache_tag_round *round)
{
    struct rk_cache_part *part = round->part;
    struct rk_cache_call *call = part->call;
    struct rk_buf *text = &call->caches->text;
    if (call->failure.status != RK_OK) return false;
    if (round->is_full && round->checked.size == 0) {
        rk_cache_part_full(part);
        return false;
    }
    rk_buf_reset(text);
    for (uint32_t i = 0; i < round->count; i++) {
        rk_buf_append_string(text, round->commands[i].generation);
        rk_buf_u8(text, '{');
        rk_buf_append_slice(text, round->commands[i].name);
        rk_buf_u8(text, '}');
    }
    bool is_failed = text->is_failed;
    if (round->checked.size != 0) {
        bool is_valid = rk_slice_is_equal(rk_buf_slice(text), round->checked);
        rk_buf_reset(text);
        rk_buf_u8(text, is_valid ? '+' : '-');
        rk_buf_append_slice(text, round->checked);
    }
    struct rk_slice *out = round->checked.size != 0 ? &part->verdict : &part->tags;
    *out = rk_arena_copy(&call->arena, rk_buf_slice(text));
    if (!is_failed && !text->is_failed && out->size != 0) return true;
    rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory");
    return false;
}

static void round_end(struct rk_cache_tag_round *round)
{
    struct rk_cache_part *part = round->part;
    rk_cache_step *next = round_conclude(round) ? round->next : NULL;
    rk_cache_tags_abandon(part);
    if (next != NULL) next(part);
}

static void on_tag(void *context, const struct rk_redis_result *result)
{
    struct tag_command *command = context;
    struct rk_cache_tag_round *round = command->round;
    struct rk_cache_call *call = command->part.call;
    if (rk_cache_part_came(&command->part, result)) {
        struct rk_slice generation = rk_cache_reply_text(result->reply, 0);
        uint64_t invalidated_us = rk_cache_reply_number(result->reply, 1);
        if (rk_cache_reply_is(result->reply, "full"))
            round->is_full = true;
        else if (generation.size != 0 && generation.size < sizeof(command->generation))
            memcpy(command->generation, generation.data, generation.size);
        if (invalidated_us > round->part->invalidated_us)
            round->part->invalidated_us = invalidated_us;
    }
    if (--round->open_count == 0) round_end(round);
    rk_cache_call_check(call);
}

/* ttl_ms: of the entry that is about to be written; 0 only reads the tag. */
static bool command_send(struct tag_command *command, struct rk_redis_tag tag,
                         uint64_t ttl_ms)
{
    struct rk_cache_part *part = command->round->part;
    struct rk_cache_call *call = part->call;
    struct rk_redis_caches *caches = call->caches;
    struct rk_slice entry =
        rk_caches_key(caches, 1, rk_cache_part_cache(part), part->key, "");
    rk_buf_reset(&caches->keys[0]);
    rk_redis_tag_key(&caches->keys[0], entry, tag);
    if (caches->keys[0].is_failed || caches->keys[1].is_failed) {
        rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory");
        return false;
    }
    const struct rk_slice key = rk_buf_slice(&caches->keys[0]);
    if (ttl_ms == 0) {
        const struct rk_slice words[] = {RK_SLICE_LITERAL("HMGET"), key,
                                         RK_SLICE_LITERAL("generation")};
        return rk_cache_part_send(&command->part, words, 3, on_tag);
    }
    /* The entry's TTL can start as late as the deadline. */
    uint64_t now = rk_redis_caches_now();
    struct rk_cache_number keep_ms;
    const struct rk_slice args[RK_TAG_KEEP_END] = {
        [RK_TAG_KEEP_MS] = rk_cache_number(
            &keep_ms, ttl_ms + (call->deadline_ms > now ? call->deadline_ms - now : 0)),
        [RK_TAG_KEEP_MUST_CHECK] = rk_cache_check_flag(part)};
    return rk_cache_script_eval(&command->part, &caches->tag_keep, &key, 1, args,
                                RK_TAG_KEEP_END, on_tag);
}

/* tags: in the call's arena, or empty if it had no memory for them. */
static void round_begin(struct rk_cache_part *part, struct rk_slice tags, bool is_check,
                        uint64_t ttl_ms, rk_cache_step *next)
{
    struct rk_redis_tag tag;
    uint32_t count = 0;
    RK_ASSERT(part->round == NULL);
    for (struct rk_slice rest = tags;
         count < RK_TAGS_MAX && rk_redis_tag_take(&tag, &rest);)
        count++;
    struct rk_cache_tag_round *round =
        tags.size != 0 ? rk_calloc(1, sizeof(*round) + count * sizeof(*round->commands))
                       : NULL;
    if (round == NULL) {
        rk_cache_call_fail(part->call, RK_ENOMEM, NULL, "out of memory");
        return;
    }
    part->round = round;
    round->part = part;
    round->next = next;
    if (is_check) round->checked = tags;
    while (round->count < count && rk_redis_tag_take(&tag, &tags)) {
        struct tag_command *command = &round->commands[round->count++];
        command->part.call = part->call;
        command->round = round;
        command->name = tag.name;
        if (!command_send(command, tag, ttl_ms)) break;
        round->open_count++;
    }
    if (round->open_count == 0) round_end(round);
}

void rk_cache_tags_check(struct rk_cache_part *part, struct rk_slice tags,
                         rk_cache_step *next)
{
    struct rk_cache_call *call = part->call;
    bool is_touch = call->request.op == RK_OP_CACHE_TOUCH;
    round_begin(part, rk_arena_copy(&call->arena, tags), true,
                is_touch ? call->request.ttl_ms : 0, next);
}

bool rk_cache_tags_intercept(struct rk_cache_part *part,
                             const struct rk_redis_result *result, rk_cache_step *next)
{
    if (result->status != RK_OK || !rk_cache_reply_is(result->reply, "tags")) return false;
    if (rk_cache_part_came(part, result))
        rk_cache_tags_check(part, rk_cache_reply_text(result->reply, 1), next);
    rk_cache_call_check(part->call);
    return true;
}

void rk_cache_tags_keep(struct rk_cache_part *part, uint64_t ttl_ms, rk_cache_step *next)
{
    RK_ASSERT(ttl_ms != 0);
    round_begin(part, part->tags, false, ttl_ms, next);
}

/* --- cache.invalidate: each part is a tag --------------------------------------------- */

static void on_invalidated(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    struct rk_cache_call *call = part->call;
    if (rk_cache_change_came(part, result)) {
        call->has_done = true;
        if (rk_cache_reply_number(result->reply, 2) != 0) call->needs_reclaim = true;
        part->position = rk_cache_reply_number(result->reply, 1);
        rk_lru_invalidate_tag(&call->caches->lru, rk_cache_call_cache(call), part->key);
    }
    rk_cache_call_check(call);
}

static void invalidations_send(struct rk_cache_call *call)
{
    struct rk_redis_caches *caches = call->caches;
    struct rk_cache_number latest;
    for (uint32_t i = 0; i < call->part_count && call->failure.status == RK_OK; i++) {
        struct rk_cache_part *part = &call->parts[i];
        struct rk_slice args[RK_TAG_INVALIDATE_END] = {
            [RK_TAG_INVALIDATE_LATEST_US] = rk_cache_number(&latest, call->latest_us)};
        (void)rk_caches_key(caches, 0, rk_cache_call_cache(call), part->key,
                            RK_REDIS_TAG_SUFFIX);
        rk_caches_request_key(call, 1, ":request:");
        (void)rk_cache_change_eval(part, &caches->tag_invalidate, 2, args,
                                   RK_TAG_INVALIDATE_END, on_invalidated);
    }
    rk_cache_call_check(call);
}

static void on_clock(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    struct rk_cache_call *call = part->call;
    part->eval = 0;
    if (result->status == RK_OK && rk_cache_reply_time_us(result->reply) > call->latest_us)
        call->latest_us = rk_cache_reply_time_us(result->reply);
    if (--call->open_count == 0) invalidations_send(call);
}

/* A fill token is a time on the master of its entry, which can be ahead of the tag's. So
 * the invalidation takes the latest clock of all masters. One that fails is left out,
 * because it must not keep the entries of the others valid. */
void rk_cache_tags_invalidate(struct rk_cache_call *call)
{
    enum { CLOCK_DEADLINE_MS = 500 };
    struct rk_redis *redis = call->caches->redis;
    const struct rk_slice time = RK_SLICE_LITERAL("TIME");
    uint32_t count = rk_redis_node_count(redis);
    if (count > 1)
        call->clocks = rk_arena_calloc(&call->arena, count, sizeof(*call->clocks));
    for (uint32_t i = 0; call->clocks != NULL && i < count; i++) {
        struct rk_cache_part *part = &call->clocks[call->clock_count++];
        const struct rk_redis_ask ask = {.done = on_clock,
                                         .context = part,
                                         .deadline_ms = CLOCK_DEADLINE_MS,
                                         .may_repeat = true,
                                         .is_optional = true,
                                         .node = i + 1};
        part->call = call;
        part->eval = rk_redis_send(
            redis, &(struct rk_redis_command){.args = &time, .arg_count = 1, .ask = ask});
        call->open_count += part->eval != 0;
    }
    if (call->open_count == 0) invalidations_send(call);
}

/* The position covers every group, so that the caller's next read skips older copies. */
void rk_cache_tags_invalidated(struct rk_cache_call *call)
{
    const struct rk_redis_caches_io *io = &call->caches->io;
    struct rk_reply reply = {.ok = true, .is_bulk = true, .position_group = 1};
    if (rk_cache_reclaim_store(call)) return;
    for (uint32_t i = 0; i < call->part_count; i++)
        if (call->parts[i].position > reply.position_index)
            reply.position_index = call->parts[i].position;
    reply.position_count = io->group_count(io->context);
    reply.positions =
        rk_arena_calloc(&call->arena, reply.position_count, sizeof(*reply.positions));
    if (reply.positions == NULL) {
        rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory");
        rk_cache_call_check(call);
        return;
    }
    for (uint32_t i = 0; i < reply.position_count; i++)
        reply.positions[i] = (struct rk_position_item){i + 1, reply.position_index};
    rk_cache_call_answer(call, &reply);
}
