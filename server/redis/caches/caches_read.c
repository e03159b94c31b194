#include "redis/caches/caches_internal.h"
#include "api/delivery_id.h"
#include "api/contracts/fill_wait.h"
#include "redis/keys/names.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Redis buffers a whole pipeline's replies and serves nobody else meanwhile. So a get
 * asks for about this many bytes at a time: first the small values and the
 * sizes of the others, then those in rounds. */
enum { ROUND_BYTES = 8 << 20 };
/* A stalled Redis issues the token when it continues, so a release must outlast the stall.
 */
enum { RELEASE_DEADLINE_MS = RK_CACHES_KEEP_MS };

/* What cache_get.lua answers. */
enum answer {
    ANSWER_NOW,
    ANSWER_FOUND,
    ANSWER_VALUE,
    ANSWER_ENCODING,
    ANSWER_VERSION,
    ANSWER_TTL,
    ANSWER_SOFT,
    ANSWER_TOKEN,
    ANSWER_BUSY,
    ANSWER_TAGS,
    ANSWER_IS_UNCHECKED,
};

static uint8_t encoding_of(struct rk_slice word)
{
    if (rk_slice_is_equal(word, RK_SLICE_LITERAL("json"))) return RK_ENCODING_JSON;
    if (rk_slice_is_equal(word, RK_SLICE_LITERAL("msgpack"))) return RK_ENCODING_MSGPACK;
    return RK_ENCODING_RAW;
}

/* As the state machine has it, so that a token fits no other key. */
static uint32_t key_hash(struct rk_slice cache, struct rk_slice key)
{
    return (uint32_t)rk_hash_seeded(key, rk_hash(cache));
}

/* Fails the call if it cannot return `more` bytes besides those it has read. */
static bool has_room(struct rk_cache_call *call, uint64_t more)
{
    uint64_t most = call->caches->get_bytes;
    if (most == 0 || call->part_count == 1 || call->value_bytes + more <= most) return true;
    rk_cache_call_fail(call, RK_ESIZE, "keys",
                       "the values exceed %" PRIu64
                       " bytes, a quarter of --memory-bytes: get fewer keys at a time",
                       most);
    return false;
}

/* Copies the entry's value into the call's memory. */
static void value_keep(struct rk_cache_call *call, struct rk_entry_out *entry)
{
    struct rk_slice value = entry->value.bytes;
    if (!has_room(call, value.size)) return;
    call->value_bytes += value.size;
    entry->value.bytes = rk_arena_copy(&call->arena, value);
    if (entry->value.bytes.size != value.size)
        rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory");
}

/* Copies tags, as of rk_redis_tags_join, into the call's memory. */
static void tags_keep(struct rk_cache_call *call, struct rk_entry_out *entry,
                      struct rk_slice joined)
{
    if (joined.size == 0) return;
    struct rk_slice *names = rk_arena_alloc(&call->arena, RK_TAGS_MAX * sizeof(*names));
    joined = rk_arena_copy(&call->arena, joined);
    if (names != NULL && joined.size != 0)
        entry->tags =
            (struct rk_strings){names, rk_redis_tags_split(names, RK_TAGS_MAX, joined)};
    else
        rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory");
}

/* In caches->text. */
static struct rk_slice tags_join(struct rk_cache_call *call, struct rk_slice tags)
{
    struct rk_buf *out = &call->caches->text;
    if (tags.size == 0) return RK_SLICE_EMPTY;
    rk_buf_reset(out);
    if (rk_redis_tags_join(out, tags) != RK_OK || out->is_failed)
        rk_cache_call_fail(call, RK_EIO, NULL, "cannot read the tags of an entry in Redis");
    return rk_buf_slice(out);
}

/* --- from copies --------------------------------------------------------------------- */

/* Whether a copy may answer, and since when it must have been read. */
static bool may_copy(const struct rk_redis_caches *caches, const struct rk_request *request,
                     struct rk_slice key, uint64_t *after_us)
{
    const struct rk_position *position = &request->position;
    *after_us = 0;
    if (!caches->is_live || !caches->is_verified) return false;
    if (request->consistency == RK_CONSISTENCY_LOCAL) return true;
    if (request->consistency != RK_CONSISTENCY_POSITION) return false;
    if (position->history != caches->history) return false;
    uint32_t group = caches->io.group(caches->io.context, key);
    for (uint32_t i = 0; i < position->count; i++)
        if (position->items[i].group == group) *after_us = position->items[i].index;
    return true;
}

static const struct rk_lru_copy *find_copy(struct rk_redis_caches *caches,
                                           const struct rk_request *request,
                                           struct rk_slice cache, struct rk_slice key,
                                           struct rk_entry_out *out, uint64_t *position)
{
    uint64_t now = rk_redis_caches_now();
    uint64_t after_us;
    if (!may_copy(caches, request, key, &after_us)) return NULL;
    const struct rk_lru_copy *copy = rk_lru_find(&caches->lru, cache, key, after_us, now);
    if (copy == NULL) return NULL;
    bool is_stale = now >= copy->soft_ms;
    bool is_found = copy->encoding != RK_ENCODING_NONE;
    /* Who takes part in filling is settled in Redis. */
    if (RK_HAS(request, FILL_TOKEN) || (request->fill_ms != 0 && (!is_found || is_stale)))
        return NULL;
    *out = (struct rk_entry_out){.key = key, .found = is_found, .stale = is_stale};
    if (is_found) {
        out->value = (struct rk_value){copy->value, copy->encoding};
        out->version = copy->version;
    }
    *position = is_found ? copy->version : copy->read_us;
    return copy;
}

/* 0: there is no end, or it came. */
static uint64_t left_of(uint64_t end_ms, uint64_t now_ms)
{
    return end_ms != UINT64_MAX && end_ms > now_ms ? end_ms - now_ms : 0;
}

static void reply_lives(struct rk_reply *reply, uint64_t expires_ms, uint64_t soft_ms)
{
    uint64_t now_ms = rk_redis_caches_now();
    if (!reply->found) return;
    reply->ttl_ms = left_of(expires_ms, now_ms);
    /* One that ends in this moment has an end, too. */
    if (reply->ttl_ms == 0 && expires_ms != UINT64_MAX) reply->ttl_ms = 1;
    reply->lease_ms = left_of(soft_ms, now_ms);
}

static void reply_single(struct rk_reply *reply, const struct rk_entry_out *entry)
{
    reply->found = entry->found;
    reply->stale = entry->stale;
    reply->value = entry->value;
    reply->version = entry->version;
    reply->tags = entry->tags;
}

static void count_reads(struct rk_redis_caches *caches, struct rk_slice cache,
                        const struct rk_entry_out *entries, uint32_t count)
{
    struct rk_cache_change change = {0};
    for (uint32_t i = 0; i < count; i++)
        change.hits += entries[i].found;
    change.misses = count - change.hits;
    rk_cache_tally(caches, cache, &change);
}

bool rk_caches_read_now(struct rk_redis_caches *caches, uint64_t number,
                        const struct rk_request *request)
{
    struct rk_slice cache = request->cache;
    struct rk_entry_out entry;
    struct rk_reply reply = {.op = RK_OP_CACHE_GET, .entries = &entry, .entry_count = 1};
    if (request->is_bulk || request->keys.count > 1) return false;
    struct rk_slice key = request->keys.count == 1 ? request->keys.items[0] : request->key;
    if (rk_slice_is_equal(cache, RK_SLICE_LITERAL("default"))) cache = RK_SLICE_EMPTY;
    const struct rk_lru_copy *copy =
        find_copy(caches, request, cache, key, &entry, &reply.position_index);
    if (copy == NULL) return false;
    struct rk_slice tags[RK_TAGS_MAX];
    entry.tags =
        (struct rk_strings){tags, rk_redis_tags_split(tags, RK_TAGS_MAX, copy->tags)};
    reply_single(&reply, &entry);
    reply_lives(&reply, copy->expires_ms, copy->soft_ms);
    count_reads(caches, cache, &entry, 1);
    reply.position_group = caches->io.group(caches->io.context, key);
    reply.position_history = caches->history;
    caches->io.reply(caches->io.context, number, &reply);
    return true;
}

/* --- from Redis ---------------------------------------------------------------------- */

static uint64_t time_left(const struct redisReply *reply, size_t at, uint64_t from_ms)
{
    const struct redisReply *item = at < reply->elements ? reply->element[at] : NULL;
    if (item == NULL || item->type != REDIS_REPLY_INTEGER || item->integer < 0)
        return UINT64_MAX;
    return from_ms + (uint64_t)item->integer;
}

/* What Redis has, kept as a copy and, for the answer, in the call's memory. */
static void take_entry(struct rk_cache_part *part, const struct redisReply *reply)
{
    struct rk_cache_call *call = part->call;
    struct rk_redis_caches *caches = call->caches;
    struct rk_entry_out *entry = &call->entries[part - call->parts];
    bool is_found = rk_cache_reply_number(reply, ANSWER_FOUND) != 0;
    struct rk_lru_copy copy = {
        .value = rk_cache_reply_text(reply, ANSWER_VALUE),
        .tags = tags_join(call, rk_cache_reply_text(reply, ANSWER_TAGS)),
        .version = rk_cache_reply_number(reply, ANSWER_VERSION),
        .read_us = rk_cache_reply_number(reply, ANSWER_NOW),
        /* From when it was asked: not later than Redis counted. */
        .expires_ms = time_left(reply, ANSWER_TTL, part->asked_ms),
        .soft_ms = time_left(reply, ANSWER_SOFT, part->asked_ms),
        .encoding = is_found ? encoding_of(rk_cache_reply_text(reply, ANSWER_ENCODING))
                             : RK_ENCODING_NONE,
    };
    /* In a Cluster, a tag's invalidation comes from another master than the entry's. */
    if ((copy.tags.size == 0 || !rk_redis_has_slots(caches->redis)) &&
        call->failure.status == RK_OK &&
        rk_caches_hears(caches, rk_cache_call_cache(call), part->key))
        rk_lru_keep(&caches->lru, part->ticket, rk_cache_call_cache(call), part->key,
                    &copy);
    *entry = (struct rk_entry_out){.key = part->key, .found = is_found};
    part->position = is_found ? copy.version : copy.read_us;
    part->read_us = copy.read_us;
    part->expires_ms = copy.expires_ms;
    part->soft_ms = copy.soft_ms;
    if (!is_found) return;
    entry->version = copy.version;
    entry->stale = copy.soft_ms == part->asked_ms;
    entry->value = (struct rk_value){copy.value, copy.encoding};
    value_keep(call, entry);
    tags_keep(call, entry, copy.tags);
}

static bool part_ask(struct rk_cache_part *part, uint64_t size_max);

/* Redis has issued no fill token for the entry yet, and has not deleted it. */
static void tags_checked(struct rk_cache_part *part)
{
    struct rk_cache_call *call = part->call;
    const struct rk_entry_out *entry = &call->entries[part - call->parts];
    if (part->verdict.data[0] == '+' && !(entry->stale && call->request.fill_ms != 0))
        return;
    call->value_bytes -= entry->value.bytes.size;
    (void)part_ask(part, RK_REDIS_REPLY_SMALL);
}

static void on_read(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    struct rk_cache_call *call = part->call;
    bool has_come = rk_cache_part_came(part, result);
    if (has_come && result->reply->elements == 1) {
        part->withheld_size = rk_cache_reply_number(result->reply, 0);
    } else if (has_come) {
        take_entry(part, result->reply);
        part->token = rk_cache_reply_number(result->reply, ANSWER_TOKEN);
        part->busy_ms = rk_cache_reply_number(result->reply, ANSWER_BUSY);
        if (rk_cache_reply_number(result->reply, ANSWER_IS_UNCHECKED) != 0)
            rk_cache_tags_check(part, rk_cache_reply_text(result->reply, ANSWER_TAGS),
                                tags_checked);
    }
    if (has_come ? part->token == 0 : result->status == RK_EUNAVAILABLE) call->reader = 0;
    rk_cache_call_check(call);
}

static struct rk_list *waiting_of(struct rk_redis_caches *caches, struct rk_slice cache,
                                  struct rk_slice key)
{
    return &caches->waiting[key_hash(cache, key) % RK_CACHES_WAITING];
}

/* Notifications use another connection and can overtake the reply to a read. A call that
 * may have to wait therefore watches its key from before the read. */
static void watch_key(struct rk_cache_call *call)
{
    call->is_outdated = false;
    if (rk_list_is_linked(&call->link)) return;
    rk_list_push_back(
        waiting_of(call->caches, rk_cache_call_cache(call), call->parts[0].key),
        &call->link);
}

/* A value above size_max is withheld. */
static bool part_ask(struct rk_cache_part *part, uint64_t size_max)
{
    struct rk_cache_call *call = part->call;
    struct rk_redis_caches *caches = call->caches;
    struct rk_slice cache = rk_cache_call_cache(call);
    struct rk_cache_number fill, takeover, most, token, reader;
    uint64_t fill_ms = call->request.is_bulk ? 0 : call->request.fill_ms;
    struct rk_slice args[RK_UNFILL_END] = {
        [RK_GET_FILL_MS] = rk_cache_number(&fill, fill_ms),
        [RK_GET_SIZE_MAX] = rk_cache_number(&most, size_max),
        [RK_GET_VERDICT] = rk_cache_verdict(part)};
    if (call->request.takeover_ms != 0 && !call->has_waited)
        args[RK_GET_TAKEOVER_MS] = rk_cache_number(&takeover, call->request.takeover_ms);
    args[RK_GET_HAS_WAITED] = rk_slice_of("1", call->has_waited);
    (void)rk_caches_key(caches, 0, cache, part->key, "");
    (void)rk_caches_key(caches, 1, cache, part->key, ":fill");
    uint32_t count = RK_GET_END;
    uint64_t time_us;
    if (!call->request.is_bulk && !call->has_waited && part->verdict.size == 0 &&
        RK_HAS(&call->request, FILL_TOKEN) && rk_cache_token_time(call, &time_us)) {
        args[RK_UNFILL_TOKEN] = rk_cache_number(&token, time_us);
        args[RK_UNFILL_MESSAGE] = rk_caches_message(caches, cache, part->key, false);
        count = RK_UNFILL_END;
    }
    if (fill_ms != 0 || count == RK_UNFILL_END)
        args[RK_GET_CHANNEL] = rk_caches_channel(caches);
    if (fill_ms != 0) {
        args[RK_GET_MUST_CHECK] = rk_cache_check_flag(part);
        call->reader = ++caches->last_reader;
        args[RK_GET_READER] = rk_cache_number(&reader, call->reader);
        watch_key(call);
    }
    part->ticket = rk_lru_ticket(&caches->lru, cache, part->key);
    if (rk_cache_part_eval(part, &caches->get, 2, args, count, on_read)) return true;
    call->reader = 0;
    return false;
}

void rk_cache_read_abandon(struct rk_cache_call *call)
{
    struct rk_redis_caches *caches = call->caches;
    if (call->reader == 0) return;
    const struct rk_cache_part *part = &call->parts[0];
    if (part->eval != 0 && !rk_redis_was_sent(caches->redis, part->eval)) return;
    struct rk_slice cache = rk_cache_call_cache(call);
    struct rk_cache_number reader;
    const struct rk_slice keys[] = {rk_caches_key(caches, 0, cache, part->key, ""),
                                    rk_caches_key(caches, 1, cache, part->key, ":fill")};
    const struct rk_slice args[] = {
        [RK_RELEASE_CHANNEL] = rk_caches_channel(caches),
        [RK_RELEASE_MESSAGE] = rk_caches_message(caches, cache, part->key, false),
        [RK_RELEASE_READER] = rk_cache_number(&reader, call->reader)};
    /* It follows the read on its connection. If it cannot be sent, the token expires. */
    const struct rk_redis_eval eval = {
        .script = &caches->release,
        .keys = keys,
        .key_count = 2,
        .args = args,
        .arg_count = RK_RELEASE_END,
        .ask = {.deadline_ms = RELEASE_DEADLINE_MS, .may_repeat = true}};
    if (!caches->keys[0].is_failed && !caches->keys[1].is_failed && !caches->text.is_failed)
        (void)rk_redis_eval(caches->redis, &eval);
}

void rk_cache_read_start(struct rk_cache_call *call)
{
    struct rk_redis_caches *caches = call->caches;
    struct rk_slice cache = rk_cache_call_cache(call);
    uint64_t size_max = ROUND_BYTES / call->part_count;
    if (size_max > RK_REDIS_REPLY_SMALL) size_max = RK_REDIS_REPLY_SMALL;
    for (uint32_t i = 0; i < call->part_count && call->failure.status == RK_OK; i++) {
        struct rk_cache_part *part = &call->parts[i];
        struct rk_entry_out *entry = &call->entries[i];
        const struct rk_lru_copy *copy = call->part_count > 1
                                             ? find_copy(caches, &call->request, cache,
                                                         part->key, entry, &part->position)
                                             : NULL;
        if (copy != NULL) {
            value_keep(call, entry);
            tags_keep(call, entry, copy->tags);
            continue;
        }
        if (!part_ask(part, size_max)) break;
    }
    rk_cache_call_check(call);
}

/* Begins the next round, or fails the call. False: no value is withheld. */
static bool withheld_ask(struct rk_cache_call *call)
{
    uint64_t left = 0, asked = 0;
    for (uint32_t i = 0; i < call->part_count; i++)
        left += call->parts[i].withheld_size;
    if (left == 0) return false;
    bool is_ok = has_room(call, left);
    for (uint32_t i = 0; is_ok && i < call->part_count && asked < ROUND_BYTES; i++) {
        struct rk_cache_part *part = &call->parts[i];
        uint64_t size = part->withheld_size;
        if (size == 0) continue;
        asked += size;
        is_ok = part_ask(part, 2 * size); /* it may have been replaced meanwhile */
        part->withheld_size = 0;
    }
    rk_cache_call_check(call);
    return true;
}

/* --- filling ------------------------------------------------------------------------- */

/* Another caller fills the key: its value, its end or our own wakes the call. */
static void wait_for_value(struct rk_cache_call *call, uint64_t busy_ms)
{
    struct rk_redis_caches *caches = call->caches;
    uint64_t again = rk_redis_caches_now() + busy_ms + 1;
    struct rk_fill_times times = {call->wait_ms, call->deadline_ms, again};
    if (!call->has_waited) call->wait_ms = rk_fill_wait_end(&call->request, times);
    call->has_waited = true;
    RK_ASSERT(rk_list_is_linked(&call->link));
    call->is_filling = true;
    caches->filling++;
    if (call->is_outdated) again = rk_redis_caches_now();
    rk_cache_call_wake_at(call, again < call->wait_ms ? again : call->wait_ms);
}

void rk_cache_read_wake(struct rk_cache_call *call)
{
    struct rk_redis_caches *caches = call->caches;
    rk_list_remove(&call->link);
    rk_heap_remove(&caches->timers, &call->timer);
    call->is_filling = false;
    caches->filling--;
    call->parts[0].verdict = RK_SLICE_EMPTY;
    if (!caches->is_verified) {
        rk_cache_call_postpone(call);
        if (caches->io.verify != NULL) caches->io.verify(caches->io.context);
        return;
    }
    (void)part_ask(&call->parts[0], RK_REDIS_REPLY_SMALL);
    rk_cache_call_check(call);
}

void rk_caches_wake(struct rk_redis_caches *caches, struct rk_slice cache,
                    struct rk_slice key)
{
    struct rk_list woken;
    rk_list_init(&woken);
    rk_list_each_safe (link, waiting_of(caches, cache, key)) {
        struct rk_cache_call *call = RK_CONTAINER(link, struct rk_cache_call, link);
        if (!rk_slice_is_equal(call->parts[0].key, key) ||
            !rk_slice_is_equal(rk_cache_call_cache(call), cache))
            continue;
        call->is_outdated = true;
        if (!call->is_filling) continue;
        rk_list_remove(link);
        rk_list_push_back(&woken, link);
    }
    while (!rk_list_is_empty(&woken))
        rk_cache_read_wake(RK_CONTAINER(woken.next, struct rk_cache_call, link));
}

/* It uses the timer, so that no list of waiting calls changes. */
static void read_again_soon(struct rk_cache_call *call)
{
    call->is_outdated = true;
    if (call->is_filling) rk_cache_call_wake_at(call, rk_redis_caches_now());
}

void rk_caches_wake_prefix(struct rk_redis_caches *caches, struct rk_slice cache,
                           struct rk_slice prefix)
{
    for (uint32_t i = 0; i < RK_CACHES_WAITING; i++)
        rk_list_each (link, &caches->waiting[i]) {
            struct rk_cache_call *call = RK_CONTAINER(link, struct rk_cache_call, link);
            if (rk_slice_is_equal(rk_cache_call_cache(call), cache) &&
                rk_slice_has_prefix(call->parts[0].key, prefix))
                read_again_soon(call);
        }
}

void rk_caches_wake_after_gap(struct rk_redis_caches *caches)
{
    for (uint32_t i = 0; i < RK_CACHES_WAITING; i++)
        rk_list_each (link, &caches->waiting[i]) {
            struct rk_cache_call *call = RK_CONTAINER(link, struct rk_cache_call, link);
            if (rk_caches_hears(caches, rk_cache_call_cache(call), call->parts[0].key))
                read_again_soon(call);
        }
}

void rk_redis_caches_wake(struct rk_redis_caches *caches)
{
    for (uint32_t i = 0; i < RK_CACHES_WAITING; i++)
        rk_list_each (link, &caches->waiting[i])
            read_again_soon(RK_CONTAINER(link, struct rk_cache_call, link));
}

static void give_token(const struct rk_cache_call *call, struct rk_reply *reply,
                       char text[RK_DELIVERY_ID_SIZE])
{
    struct rk_slice cache = rk_cache_call_cache(call);
    struct rk_fill_token token = {
        .key_hash = key_hash(cache, call->parts[0].key),
        .history = call->caches->history,
        .index = call->parts[0].token,
    };
    reply->fill_token = rk_slice_of(text, rk_fill_token_print(text, &token));
}

/* --- the answer ---------------------------------------------------------------------- */

static int by_group(const void *a, const void *b)
{
    uint32_t left = ((const struct rk_position_item *)a)->group;
    uint32_t right = ((const struct rk_position_item *)b)->group;
    return left < right ? -1 : left > right;
}

void rk_cache_positions_fill(struct rk_cache_call *call, struct rk_reply *reply)
{
    struct rk_redis_caches *caches = call->caches;
    struct rk_position_item *items =
        rk_arena_calloc(&call->arena, call->part_count, sizeof(*items));
    if (items == NULL) return; /* without a position the next read asks Redis */
    for (uint32_t i = 0; i < call->part_count; i++) {
        items[i].group = caches->io.group(caches->io.context, call->parts[i].key);
        items[i].index = call->parts[i].position;
    }
    qsort(items, call->part_count, sizeof(*items), by_group);
    uint32_t count = 0;
    for (uint32_t i = 0; i < call->part_count; i++) {
        if (count == 0 || items[count - 1].group != items[i].group)
            items[count++] = items[i];
        else if (items[count - 1].index < items[i].index)
            items[count - 1].index = items[i].index;
    }
    reply->positions = items;
    reply->position_count = count;
    reply->position_group = items[0].group;
    reply->position_index = items[0].index;
}

static bool is_in_one_group(const struct rk_cache_call *call)
{
    const struct rk_redis_caches_io *io = &call->caches->io;
    for (uint32_t i = 1; i < call->part_count; i++)
        if (io->group(io->context, call->parts[i].key) !=
            io->group(io->context, call->parts[0].key))
            return false;
    return true;
}

void rk_cache_read_done(struct rk_cache_call *call)
{
    const struct rk_cache_part *first = &call->parts[0];
    const struct rk_entry_out *entry = &call->entries[0];
    if (withheld_ask(call)) return;
    bool is_missing = !entry->found && first->busy_ms != 0;
    if (is_missing && rk_redis_caches_now() < call->wait_ms) {
        wait_for_value(call, first->busy_ms);
        return;
    }
    char text[RK_DELIVERY_ID_SIZE];
    count_reads(call->caches, rk_cache_call_cache(call), call->entries, call->part_count);
    struct rk_reply reply = {
        .entries = call->entries,
        .entry_count = call->part_count,
        .is_bulk = call->request.is_bulk,
    };
    if (!reply.is_bulk) {
        reply_single(&reply, entry);
        reply_lives(&reply, first->expires_ms, first->soft_ms);
        if (first->token != 0) give_token(call, &reply, text);
        call->reader = 0; /* the token is the client's */
    }
    /* A read in one group that has no position returns one that covers all writes so far,
     * which clients use as a barrier. Other positions stay low, so that more copies serve.
     */
    if (call->request.position.history == 0 && is_in_one_group(call) &&
        first->position < first->read_us)
        call->parts[0].position = first->read_us;
    rk_cache_positions_fill(call, &reply);
    rk_cache_call_answer(call, &reply);
}
