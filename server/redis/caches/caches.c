#include "redis/caches/caches_internal.h"

#include <event2/event.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>

enum {
    FREE_CALLS_MAX = 1024,
};

uint64_t rk_redis_caches_now(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* --- timers -------------------------------------------------------------------------- */

static bool wakes_before(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    const struct rk_cache_call *left = RK_CONTAINER_CONST(a, struct rk_cache_call, timer);
    const struct rk_cache_call *right = RK_CONTAINER_CONST(b, struct rk_cache_call, timer);
    return left->wake_ms < right->wake_ms;
}

void rk_caches_timer_set(struct rk_redis_caches *caches)
{
    uint64_t now = rk_redis_caches_now();
    uint64_t at = caches->tick_ms;
    if (caches->index.run_ms < at) at = caches->index.run_ms;
    const struct rk_cache_counting *counting = &caches->counting;
    if (counting->id == 0 && counting->open == 0 && counting->next_ms < at)
        at = counting->next_ms;
    const struct rk_heap_node *top = rk_heap_top(&caches->timers);
    if (top != NULL) {
        uint64_t wake = RK_CONTAINER_CONST(top, struct rk_cache_call, timer)->wake_ms;
        if (wake < at) at = wake;
    }
    uint64_t left = at > now ? at - now : 0;
    struct timeval delay = {(time_t)(left / 1000), (suseconds_t)(left % 1000 * 1000)};
    (void)event_add(caches->timer, &delay);
}

void rk_cache_call_wake_at(struct rk_cache_call *call, uint64_t at_ms)
{
    struct rk_redis_caches *caches = call->caches;
    call->wake_ms = at_ms;
    rk_heap_remove(&caches->timers, &call->timer);
    /* Room for every call was reserved when it came. */
    RK_ASSERT(rk_heap_push(&caches->timers, &call->timer) == RK_OK);
    if (rk_heap_top(&caches->timers) == &call->timer) rk_caches_timer_set(caches);
}

void rk_cache_call_sleep(struct rk_cache_call *call, uint64_t until_ms)
{
    call->clear.is_waiting = true;
    call->open_count++;
    rk_cache_call_wake_at(call, until_ms);
}

static void sleep_end(struct rk_cache_call *call)
{
    RK_ASSERT(call->clear.is_waiting && call->open_count == 1);
    call->clear.is_waiting = false;
    call->open_count = 0;
    rk_cache_call_check(call);
}

/* --- calls --------------------------------------------------------------------------- */

static struct rk_cache_call *call_take(struct rk_redis_caches *caches)
{
    struct rk_cache_call *call = caches->free_calls;
    if (call != NULL) {
        caches->free_calls = call->next_free;
        caches->free_count--;
        return call;
    }
    call = rk_calloc(1, sizeof(*call));
    if (call == NULL) return NULL;
    call->caches = caches;
    rk_arena_init(&call->arena);
    rk_buf_init(&call->copy);
    return call;
}

static void call_put(struct rk_cache_call *call)
{
    struct rk_redis_caches *caches = call->caches;
    struct rk_arena arena = call->arena;
    struct rk_buf copy = call->copy;
    if (caches->free_count >= FREE_CALLS_MAX || copy.capacity > 65536) {
        rk_arena_fini(&call->arena);
        rk_buf_fini(&call->copy);
        rk_free(call);
        return;
    }
    rk_arena_reset(&arena);
    rk_buf_reset(&copy);
    *call = (struct rk_cache_call){.caches = caches, .arena = arena, .copy = copy};
    call->next_free = caches->free_calls;
    caches->free_calls = call;
    caches->free_count++;
}

/* Takes it out of everything; what is under way for it is forgotten. */
static void call_end(struct rk_cache_call *call)
{
    struct rk_redis_caches *caches = call->caches;
    for (uint32_t i = 0; i < call->part_count; i++) {
        if (call->parts[i].eval != 0) rk_redis_forget(caches->redis, call->parts[i].eval);
        if (call->parts[i].round != NULL) rk_cache_tags_abandon(&call->parts[i]);
    }
    for (uint32_t i = 0; i < call->clock_count; i++)
        if (call->clocks[i].eval != 0) rk_redis_forget(caches->redis, call->clocks[i].eval);
    if (call->attempt.part.eval != 0)
        rk_redis_forget(caches->redis, call->attempt.part.eval);
    if (call->scan != 0) rk_redis_forget(caches->redis, call->scan);
    rk_free(call->batch);
    rk_free(call->removals.items);
    if (call->number != 0) rk_map_remove(&caches->calls, &call->node);
    rk_cache_rules_leave(call);
    rk_heap_remove(&caches->timers, &call->timer);
    rk_list_remove(&call->link);
    call_put(call);
}

static void respond(struct rk_redis_caches *caches, uint64_t number,
                    const struct rk_reply *reply)
{
    if (number == RK_CACHE_SWEEP_NUMBER)
        rk_cache_clears_swept(caches, reply->status);
    else if (number == RK_CACHE_LOAD_NUMBER)
        rk_caches_index_loaded(caches, reply->status);
    else if (number == RK_CACHE_RECLAIM_NUMBER)
        rk_cache_reclaim_found(caches, reply);
    else
        caches->io.reply(caches->io.context, number, reply);
}

void rk_cache_call_answer(struct rk_cache_call *call, struct rk_reply *reply)
{
    struct rk_redis_caches *caches = call->caches;
    uint64_t number = call->number;
    reply->op = call->request.op;
    if (reply->position_index != 0) reply->position_history = caches->history;
    rk_map_remove(&caches->calls, &call->node);
    call->number = 0; /* it is gone for the one who may drop it within the answer */
    rk_cache_read_abandon(call);
    respond(caches, number, reply);
    call_end(call);
}

void rk_cache_call_fail(struct rk_cache_call *call, enum rk_status status,
                        const char *field, const char *format, ...)
{
    va_list arguments;
    if (call->failure.status != RK_OK) return;
    struct rk_reply *reply = &call->failure;
    reply->status = status;
    if (field != NULL) reply->field = rk_slice_of_string(field);
    if (status == RK_EUNAVAILABLE) reply->retry_after_ms = 1000;
    va_start(arguments, format);
    (void)vsnprintf(reply->text, sizeof(reply->text), format, arguments);
    va_end(arguments);
}

/* What was changed of several keys stays, and so does what a script wrote before it failed.
 */
static void fail_whole(struct rk_cache_call *call)
{
    struct rk_reply *reply = &call->failure;
    bool is_open = rk_op_info(call->request.op)->is_write && call->has_done;
    if (is_open && reply->status == RK_EUNAVAILABLE) {
        reply->status = RK_EUNKNOWN;
        reply->retry_after_ms = 0;
    }
    reply->outcome =
        is_open || reply->status == RK_EUNKNOWN ? RK_OUTCOME_UNKNOWN : RK_OUTCOME_NOT_DONE;
    rk_cache_call_answer(call, reply);
}

void rk_cache_call_check(struct rk_cache_call *call)
{
    if (call->open_count != 0) return;
    if (call->failure.status != RK_OK) {
        fail_whole(call);
        return;
    }
    rk_redis_cache_handlers[call->request.op].done(call);
}

/* --- the face ------------------------------------------------------------------------ */

static void refuse(struct rk_redis_caches *caches, uint64_t number, enum rk_op op,
                   enum rk_status status, const char *text)
{
    struct rk_reply reply = {.op = op, .status = status};
    (void)snprintf(reply.text, sizeof(reply.text), "%s", text);
    respond(caches, number, &reply);
}

/* A call that waits outlives the memory of what came. */
static enum rk_status position_copy(struct rk_cache_call *call,
                                    const struct rk_position *position)
{
    struct rk_position *out = &call->request.position;
    *out = *position;
    if (position->count == 0) return RK_OK;
    out->items = rk_arena_calloc(&call->arena, position->count, sizeof(*out->items));
    if (out->items == NULL) return RK_ENOMEM;
    memcpy(out->items, position->items, position->count * sizeof(*out->items));
    return RK_OK;
}

static enum rk_status call_fill(struct rk_cache_call *call,
                                const struct rk_request *request)
{
    rk_request_encode(&call->copy, request);
    size_t size = call->copy.size;
    rk_buf_append_slice(&call->copy,
                        request->client); /* an invalidation resets the arena */
    enum rk_status status = rk_buf_check(&call->copy);
    if (status != RK_OK) return status;
    call->client = rk_slice_from(rk_buf_slice(&call->copy), size);
    status =
        rk_request_decode(&call->request, rk_slice_of(call->copy.data, size), &call->arena);
    if (status != RK_OK) return status;
    status = position_copy(call, &request->position);
    if (status != RK_OK) return status;
    /* Of searches: it is in no log, and so not in that form. */
    call->request.contains = rk_arena_copy(&call->arena, request->contains);
    if (call->request.contains.size != request->contains.size) return RK_ENOMEM;
    call->seq = request->seq;
    call->request.first_unanswered = request->first_unanswered;
    call->request.fingerprint = request->fingerprint;
    call->request.traffic = request->traffic;
    bool is_by_tags = request->op == RK_OP_CACHE_INVALIDATE && request->tags.count != 0;
    uint32_t count = is_by_tags ? request->tags.count : rk_request_key_count(request);
    call->parts = rk_arena_calloc(&call->arena, count, sizeof(*call->parts));
    call->entries = rk_arena_calloc(&call->arena, count, sizeof(*call->entries));
    call->results = rk_arena_calloc(&call->arena, count, sizeof(*call->results));
    if (call->parts == NULL || call->entries == NULL || call->results == NULL)
        return RK_ENOMEM;
    call->part_count = count;
    for (uint32_t i = 0; i < count; i++) {
        call->parts[i].call = call;
        call->parts[i].key =
            is_by_tags ? call->request.tags.items[i] : rk_request_key(&call->request, i);
    }
    return RK_OK;
}

/* Whose data Redis holds must be known first, and what a cache's entries live by default.
 */
static bool is_ready(const struct rk_cache_call *call)
{
    enum rk_op op = call->request.op;
    if (!call->caches->is_verified) return false;
    return call->caches->has_settings || (op != RK_OP_CACHE_PUT && op != RK_OP_CACHE_ADD);
}

void rk_redis_caches_call(struct rk_redis_caches *caches, uint64_t number,
                          const struct rk_request *request, uint32_t deadline_ms)
{
    if (request->op == RK_OP_CACHE_GET && rk_caches_read_now(caches, number, request))
        return;
    struct rk_cache_call *call =
        caches->calls.count < RK_CACHES_CALLS_MAX ? call_take(caches) : NULL;
    if (call == NULL) {
        refuse(caches, number, request->op, RK_EBUSY,
               "too many requests are in flight; retry later");
        return;
    }
    enum rk_status status = call_fill(call, request);
    rk_put_u64(call->number_key, number);
    call->node.key = rk_slice_of(call->number_key, sizeof(call->number_key));
    if (status == RK_OK) status = rk_heap_reserve(&caches->timers, caches->calls.count + 1);
    if (status == RK_OK) status = rk_map_insert(&caches->calls, &call->node);
    if (status != RK_OK) {
        call->part_count = 0;
        call_end(call);
        refuse(caches, number, request->op, status, "out of memory");
        return;
    }
    call->number = number;
    uint64_t now = rk_redis_caches_now();
    call->deadline_ms = now + deadline_ms;
    call->wait_ms = now + call->request.wait_ms;
    if (is_ready(call))
        rk_redis_cache_handlers[call->request.op].start(call);
    else
        rk_cache_call_postpone(call);
}

void rk_cache_call_postpone(struct rk_cache_call *call)
{
    rk_list_push_back(&call->caches->unready, &call->link);
    rk_cache_call_wake_at(call, call->deadline_ms);
}

/* Answers may let others come in: those who wait are put aside before the first one. */
static void take_unready(struct rk_redis_caches *caches, struct rk_list *out, bool is_now)
{
    rk_list_each_safe (link, &caches->unready) {
        if (is_ready(RK_CONTAINER(link, struct rk_cache_call, link)) != is_now) continue;
        rk_list_remove(link);
        rk_list_push_back(out, link);
    }
}

void rk_caches_start_ready(struct rk_redis_caches *caches)
{
    struct rk_list ready;
    rk_list_init(&ready);
    take_unready(caches, &ready, true);
    while (!rk_list_is_empty(&ready)) {
        struct rk_cache_call *call = RK_CONTAINER(ready.next, struct rk_cache_call, link);
        rk_list_remove(&call->link);
        rk_heap_remove(&caches->timers, &call->timer);
        rk_redis_cache_handlers[call->request.op].start(call);
    }
}

static struct rk_cache_call *call_find(const struct rk_redis_caches *caches,
                                       uint64_t number)
{
    uint8_t key[8];
    rk_put_u64(key, number);
    struct rk_map_node *node = rk_map_find(&caches->calls, rk_slice_of(key, sizeof(key)));
    return node != NULL ? RK_CONTAINER(node, struct rk_cache_call, node) : NULL;
}

void rk_redis_caches_drop(struct rk_redis_caches *caches, uint64_t number)
{
    struct rk_cache_call *call = call_find(caches, number);
    if (call == NULL) return;
    if (call->is_filling) caches->filling--;
    rk_cache_read_abandon(call);
    call_end(call);
}

void rk_redis_caches_history(struct rk_redis_caches *caches, uint64_t history)
{
    if (history == (caches->is_verified ? caches->history : 0)) return;
    caches->is_verified = history != 0;
    if (caches->is_verified) caches->history = history;
    rk_redis_caches_reset(caches);
    rk_caches_start_ready(caches);
}

void rk_redis_caches_refuse(struct rk_redis_caches *caches, const char *why)
{
    struct rk_list refused;
    rk_list_init(&refused);
    take_unready(caches, &refused, false);
    while (!rk_list_is_empty(&refused)) {
        struct rk_cache_call *call = RK_CONTAINER(refused.next, struct rk_cache_call, link);
        rk_list_remove(&call->link);
        rk_cache_call_fail(call, RK_EUNAVAILABLE, NULL, "%s", why);
        rk_cache_call_check(call);
    }
}

void rk_redis_caches_reset(struct rk_redis_caches *caches)
{
    rk_lru_empty(&caches->lru);
    rk_caches_index_gap(caches);
    caches->settings_ms = 0;
    caches->tick_ms = 0;
    rk_caches_timer_set(caches);
}

void rk_redis_caches_stats(const struct rk_redis_caches *caches,
                           struct rk_redis_caches_stats *out)
{
    *out = (struct rk_redis_caches_stats){
        .lru = caches->lru.stats,
        .silences = caches->silences,
        .index_bytes = rk_caches_index_size(caches),
        .calls = (uint32_t)caches->calls.count,
        .filling = caches->filling,
        .is_live = caches->is_live,
    };
}

/* Whoever's time has come: the wait for a value, or for the settings. */
static void on_timer(evutil_socket_t unused, short what, void *context)
{
    struct rk_redis_caches *caches = context;
    uint64_t now = rk_redis_caches_now();
    (void)unused;
    (void)what;
    for (;;) {
        struct rk_heap_node *top = rk_heap_top(&caches->timers);
        struct rk_cache_call *call =
            top != NULL ? RK_CONTAINER(top, struct rk_cache_call, timer) : NULL;
        if (call == NULL || call->wake_ms > now) break;
        rk_heap_remove(&caches->timers, top);
        if (call->is_filling) {
            rk_cache_read_wake(call);
        } else if (call->clear.is_waiting) {
            sleep_end(call);
        } else {
            rk_cache_call_fail(call, RK_EUNAVAILABLE, NULL, "Redis: %s",
                               rk_redis_is_up(caches->redis)
                                   ? "timed out checking which cluster owns the data"
                                   : rk_redis_reason(caches->redis));
            rk_cache_call_check(call);
        }
    }
    rk_caches_bus_run(caches, now);
    rk_caches_settings_run(caches, now);
    rk_cache_figures_run(caches, now);
    rk_cache_counting_run(caches, now);
    rk_cache_clears_run(caches, now);
    rk_cache_reclaim_run(caches, now);
    rk_caches_index_run(caches, now);
    rk_caches_timer_set(caches);
}

/* --- life ---------------------------------------------------------------------------- */

static char *prefixed(const char *prefix, const char *name)
{
    size_t size = strlen(prefix) + strlen(name) + 1;
    char *text = rk_malloc(size);
    if (text != NULL) (void)snprintf(text, size, "%s%s", prefix, name);
    return text;
}

enum rk_status rk_redis_caches_new(struct rk_redis_caches **out,
                                   const struct rk_redis_caches_options *options)
{
    struct rk_redis_caches *caches = rk_calloc(1, sizeof(*caches));
    if (caches == NULL) return RK_ENOMEM;
    caches->io = options->io;
    caches->redis = options->redis;
    caches->wait = options->wait;
    caches->last_reader = options->seed >> 1; /* it never wraps around to 0 */
    caches->database = options->database;
    caches->get_bytes = options->get_bytes;
    caches->index.size_max = options->index_bytes;
    rk_map_init(&caches->calls);
    rk_map_init(&caches->settings);
    rk_heap_init(&caches->timers, wakes_before);
    rk_list_init(&caches->unready);
    for (uint32_t i = 0; i < RK_CACHES_WAITING; i++)
        rk_list_init(&caches->waiting[i]);
    for (uint32_t i = 0; i < sizeof(caches->keys) / sizeof(caches->keys[0]); i++)
        rk_buf_init(&caches->keys[i]);
    rk_buf_init(&caches->text);
    rk_map_init(&caches->reclaim.tasks);
    rk_cache_figures_init(caches);
    rk_cache_usage_init(caches);
    rk_caches_index_init(caches);
    rk_map_init(&caches->counting.caches);
    rk_cache_scripts_init(caches);
    caches->node = rk_strdup(options->node);
    caches->prefix = rk_strdup(options->prefix);
    caches->channel = prefixed(options->prefix, "cache:cluster");
    caches->settings_key = prefixed(options->prefix, "cache:settings");
    caches->carried_key = prefixed(options->prefix, "cache:carried");
    caches->timer = event_new(options->base, -1, 0, on_timer, caches);
    bool is_whole = caches->node != NULL && caches->prefix != NULL &&
                    caches->channel != NULL && caches->settings_key != NULL &&
                    caches->carried_key != NULL && caches->timer != NULL;
    enum rk_status status =
        is_whole ? rk_lru_init(&caches->lru, options->lru_bytes) : RK_ENOMEM;
    if (status == RK_OK) status = rk_cache_figures_open(caches);
    if (status == RK_OK) status = rk_cache_clears_open(caches);
    if (status == RK_OK) status = rk_cache_reclaim_open(caches);
    rk_caches_settings_open(caches);
    if (status == RK_OK) status = rk_caches_bus_open(caches);
    if (status != RK_OK) {
        rk_redis_caches_free(caches);
        return status;
    }
    rk_caches_timer_set(caches);
    *out = caches;
    return RK_OK;
}

void rk_redis_caches_set_limits(struct rk_redis_caches *caches,
                                const struct rk_redis_caches_options *options)
{
    caches->get_bytes = options->get_bytes;
    rk_lru_resize(&caches->lru, options->lru_bytes);
    if (options->index_bytes < caches->index.size_max) rk_caches_index_discard(caches);
    caches->index.size_max = options->index_bytes;
}

void rk_redis_caches_free(struct rk_redis_caches *caches)
{
    if (caches == NULL) return;
    rk_caches_index_discard(caches);
    rk_caches_bus_close(caches);
    rk_caches_settings_close(caches);
    rk_cache_counting_end(caches);
    rk_cache_usage_fini(caches);
    rk_cache_clears_close(caches);
    rk_cache_figures_close(caches);
    struct rk_map_cursor cursor;
    rk_map_each (node, &caches->calls, &cursor)
        call_end(RK_CONTAINER(node, struct rk_cache_call, node));
    while (caches->free_calls != NULL) {
        struct rk_cache_call *call = caches->free_calls;
        caches->free_calls = call->next_free;
        rk_arena_fini(&call->arena);
        rk_buf_fini(&call->copy);
        rk_free(call);
    }
    if (caches->timer != NULL) event_free(caches->timer);
    rk_lru_fini(&caches->lru);
    rk_map_fini(&caches->calls);
    rk_heap_fini(&caches->timers);
    for (uint32_t i = 0; i < sizeof(caches->keys) / sizeof(caches->keys[0]); i++)
        rk_buf_fini(&caches->keys[i]);
    rk_buf_fini(&caches->text);
    rk_cache_reclaim_close(caches);
    rk_free(caches->node);
    rk_free(caches->prefix);
    rk_free(caches->channel);
    rk_free(caches->settings_key);
    rk_free(caches->carried_key);
    rk_free(caches);
}
