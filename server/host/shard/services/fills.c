#include "host/shard/shard_internal.h"

#include "api/delivery_id.h"
#include "api/contracts/fill_wait.h"
#include "base/hash.h"
#include "base/mutant.h"

/* Who fills a missing or stale key of a cache. The leader of the key's group knows it, in
 * memory alone: another leader may let another one fill, which costs work and harms
 * nothing, since the token that is put is checked in the log. */

/* A key that someone fills. */
struct rk_fill {
    struct rk_map_node node;   /* group->fills */
    struct rk_heap_node timer; /* group->fill_ends, by until_ms */
    struct rk_list changed;    /* in group->fills_changed while it is to be looked at */
    struct rk_list waiting;    /* struct rk_call, first come first */
    uint64_t until_ms;         /* boot time; then it is the next one's turn */
    uint64_t first_index;      /* of the first token */
    uint64_t index;            /* of the latest token */
    uint64_t issued_ms;        /* boot time of that token */
    uint32_t failure_count;    /* tokens that were released without a value */
    uint32_t offer_count;      /* tokens that the woken waiters may still take */
    bool is_vacant;            /* no token was issued since the last one ended */
    bool is_void;              /* a tag of its value has made that token void */
    size_t cache_size;
    size_t name_size;
    uint8_t name[]; /* cache, NUL, key */
};

enum { FILL_NAME_MAX = 2 * RK_NAME_MAX + 1 };

static struct rk_slice key_of(const struct rk_request *request)
{
    return request->keys.count == 1 ? request->keys.items[0] : request->key;
}

/* As events name it. */
static struct rk_slice cache_of(const struct rk_request *request)
{
    return request->cache.size != 0 ? request->cache : RK_SLICE_LITERAL("default");
}

static struct rk_slice name_put(uint8_t out[FILL_NAME_MAX], struct rk_slice cache,
                                struct rk_slice key)
{
    RK_ASSERT(cache.size <= RK_NAME_MAX && key.size <= RK_NAME_MAX);
    if (cache.size != 0) memcpy(out, cache.data, cache.size);
    out[cache.size] = 0;
    if (key.size != 0) memcpy(out + cache.size + 1, key.data, key.size);
    return rk_slice_of(out, cache.size + 1 + key.size);
}

static struct rk_fill *fill_find(const struct rk_group *group, struct rk_slice cache,
                                 struct rk_slice key)
{
    uint8_t name[FILL_NAME_MAX];
    if (group->fills.count == 0) return NULL;
    struct rk_map_node *node = rk_map_find(&group->fills, name_put(name, cache, key));
    return node != NULL ? RK_CONTAINER(node, struct rk_fill, node) : NULL;
}

static bool ends_before(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    return RK_CONTAINER_CONST(a, struct rk_fill, timer)->until_ms <
           RK_CONTAINER_CONST(b, struct rk_fill, timer)->until_ms;
}

void rk_group_fills_init(struct rk_group *group)
{
    rk_map_init(&group->fills);
    rk_heap_init(&group->fill_ends, ends_before);
    rk_list_init(&group->fills_changed);
    rk_list_init(&group->fills_over);
}

static void fill_free(struct rk_group *group, struct rk_fill *fill)
{
    rk_map_remove(&group->fills, &fill->node);
    rk_heap_remove(&group->fill_ends, &fill->timer);
    rk_list_remove(&fill->changed);
    rk_free(fill);
}

/* NULL: there is no room, so others may fill the key as well. */
static struct rk_fill *fill_new(struct rk_group *group, struct rk_slice cache,
                                struct rk_slice key, uint64_t until_ms)
{
    uint8_t bytes[FILL_NAME_MAX];
    struct rk_slice name = name_put(bytes, cache, key);
    if (group->fills.count >= RK_HOST_FILLS_MAX) return NULL;
    struct rk_fill *fill = rk_calloc(1, sizeof(*fill) + name.size);
    if (fill == NULL) return NULL;
    memcpy(fill->name, name.data, name.size);
    fill->name_size = name.size;
    fill->cache_size = cache.size;
    fill->node.key = rk_slice_of(fill->name, name.size);
    fill->until_ms = until_ms;
    fill->issued_ms = rk_loop_now(group->loop);
    fill->first_index = fill->index = rk_machine_index(group->machine);
    rk_list_init(&fill->changed);
    rk_list_init(&fill->waiting);
    if (rk_heap_push(&group->fill_ends, &fill->timer) != RK_OK) {
        rk_free(fill);
        return NULL;
    }
    if (rk_map_insert(&group->fills, &fill->node) == RK_OK) return fill;
    rk_heap_remove(&group->fill_ends, &fill->timer);
    rk_free(fill);
    return NULL;
}

/* --- calls --------------------------------------------------------------------------- */

bool rk_request_is_fill(const struct rk_request *request)
{
    return request->op == RK_OP_CACHE_GET && !request->is_bulk &&
           (request->fill_ms != 0 || RK_HAS(request, FILL_TOKEN));
}

bool rk_fill_is_done(const struct rk_group *group, const struct rk_request *request)
{
    return !RK_HAS(request, FILL_TOKEN) &&
           rk_machine_cache_need(group->machine, cache_of(request), key_of(request),
                                 rk_group_time(group)) == RK_CACHE_FRESH;
}

static void answer(struct rk_call *call, struct rk_request *request, bool has_token)
{
    struct rk_group *group = call->group;
    struct rk_reply reply;
    if (!has_token) request->fill_ms = 0;
    rk_host_reply_init(&reply, RK_OP_CACHE_GET);
    enum rk_status status = rk_machine_query(group->machine, request, rk_group_time(group),
                                             &group->loop->replies, &reply);
    group->loop->metrics.reads++;
    if (status != RK_OK) {
        rk_host_reply_init(&reply, RK_OP_CACHE_GET);
        reply.status = status;
    }
    rk_call_answer(call, &reply);
}

static void wait_in(struct rk_fill *fill, struct rk_call *call)
{
    call->state = RK_CALL_FILLING;
    rk_list_remove(&call->link);
    rk_list_push_back(&fill->waiting, &call->link);
    rk_call_wake_at(call,
                    call->wait_ms < call->deadline_ms ? call->wait_ms : call->deadline_ms);
}

/* Each who waited gets the value, or the next one fills and the others wait for that one.
 */
static void go_on(struct rk_group *group)
{
    while (!rk_list_is_empty(&group->fills_over) &&
           rk_group_may_step(group, &group->wakes_left))
        rk_call_fill(RK_CONTAINER(group->fills_over.next, struct rk_call, link));
}

static void fill_end(struct rk_group *group, struct rk_fill *fill)
{
    rk_list_splice_back(&group->fills_over, &fill->waiting);
    fill_free(group, fill);
    go_on(group);
}

static void end_at(struct rk_group *group, struct rk_fill *fill, uint64_t until_ms)
{
    fill->until_ms = until_ms;
    rk_heap_update(&group->fill_ends, &fill->timer);
}

/* Wakes the waiters, of which the first `count` get a token. The others wait again. */
static void offer(struct rk_group *group, struct rk_fill *fill, uint32_t count)
{
    fill->offer_count = count;
    fill->is_vacant = true;
    end_at(group, fill, rk_loop_now(group->loop) + RK_FILL_STREAK_MS);
    rk_list_splice_back(&group->fills_over, &fill->waiting);
    go_on(group);
}

/* Whether the request gets a token although the key has had one before. */
static bool has_turn(const struct rk_call *call, const struct rk_fill *fill,
                     const struct rk_request *request, enum rk_cache_need need)
{
    if (fill->is_vacant) return true;
    if (need != RK_CACHE_MISSING) return false;
    if (call->state == RK_CALL_FILLING && fill->offer_count > 0) return true;
    return request->takeover_ms != 0 &&
           rk_loop_now(call->group->loop) - fill->issued_ms >= request->takeover_ms;
}

static void issue(struct rk_group *group, struct rk_fill *fill, uint64_t fill_ms)
{
    if (fill->offer_count > 0) fill->offer_count--;
    fill->is_vacant = fill->is_void = false;
    fill->issued_ms = rk_loop_now(group->loop);
    fill->index = rk_machine_index(group->machine);
    end_at(group, fill, fill->issued_ms + fill_ms);
}

/* The holder of a token reports that it will not store a value. */
static void give_back(struct rk_group *group, const struct rk_request *request)
{
    struct rk_fill_token token;
    struct rk_fill *fill = fill_find(group, cache_of(request), key_of(request));
    if (fill == NULL || rk_fill_token_parse(&token, request->fill_token) != RK_OK ||
        token.key_hash !=
            (uint32_t)rk_hash_seeded(key_of(request), rk_hash(cache_of(request))) ||
        token.history != rk_machine_history(group->machine) ||
        token.index < fill->first_index)
        return;
    if (fill->failure_count < UINT32_MAX) fill->failure_count++;
    /* A slow holder has a successor already, which is all that one failure justifies. */
    if (fill->failure_count > 1 || token.index == fill->index)
        offer(group, fill, rk_fill_fan_out(fill->failure_count));
}

void rk_call_fill(struct rk_call *call)
{
    struct rk_group *group = call->group;
    struct rk_loop *loop = group->loop;
    struct rk_request request;
    if (!group->is_serving) {
        rk_call_route(call);
        return;
    }
    if (rk_request_decode(&request, rk_buf_slice(&call->request), &loop->arena) != RK_OK) {
        rk_call_fail(call, RK_EPROTO, "internal error: cannot decode the pending request");
        return;
    }
    if (RK_HAS(&request, FILL_TOKEN) && call->state != RK_CALL_FILLING)
        give_back(group, &request);
    struct rk_slice cache = cache_of(&request), key = key_of(&request);
    enum rk_cache_need need =
        rk_machine_cache_need(group->machine, cache, key, rk_group_time(group));
    struct rk_fill *fill = fill_find(group, cache, key);
    bool may_fill = need != RK_CACHE_FRESH && request.fill_ms != 0;
    uint64_t now = rk_loop_now(loop);
    bool is_awaited = may_fill && fill != NULL && need == RK_CACHE_MISSING;
    if (may_fill && fill != NULL && has_turn(call, fill, &request, need)) {
        issue(group, fill, request.fill_ms);
        answer(call, &request, true);
        return;
    }
    if (is_awaited && call->wait_ms > now) {
        struct rk_fill_times times = {call->wait_ms, call->deadline_ms, fill->until_ms};
        if (call->state != RK_CALL_FILLING)
            call->wait_ms = rk_fill_wait_end(&request, times);
        wait_in(fill, call);
        return;
    }
    bool is_filler = may_fill && fill == NULL;
    if (is_filler) (void)fill_new(group, cache, key, now + request.fill_ms);
    answer(call, &request, is_filler);
}

void rk_call_fill_waited(struct rk_call *call)
{
    struct rk_request request;
    if (rk_request_decode(&request, rk_buf_slice(&call->request),
                          &call->group->loop->arena) == RK_OK)
        answer(call, &request, false);
    else
        rk_call_fail(call, RK_EPROTO, "internal error: cannot decode the pending request");
}

/* --- what happens to the keys -------------------------------------------------------- */

static void look_at(struct rk_group *group, struct rk_fill *fill)
{
    if (!rk_list_is_linked(&fill->changed))
        rk_list_push_back(&group->fills_changed, &fill->changed);
}

void rk_group_cache_changed(struct rk_group *group, struct rk_slice cache,
                            struct rk_slice key)
{
    struct rk_map_cursor cursor;
    if (group->fills.count == 0) return;
    if (key.size != 0) {
        struct rk_fill *fill = fill_find(group, cache, key);
        if (fill != NULL) look_at(group, fill);
        return;
    }
    rk_map_each (node, &group->fills, &cursor)
        look_at(group, RK_CONTAINER(node, struct rk_fill, node));
}

/* Only the put shows which tags the value has. */
void rk_call_fill_void(const struct rk_call *call)
{
    struct rk_group *group = call->group;
    struct rk_request request;
    struct rk_fill_token token;
    if (group->fills.count == 0 ||
        rk_request_decode(&request, rk_buf_slice(&call->request), &group->loop->arena) !=
            RK_OK ||
        request.tags.count == 0 || rk_fill_token_parse(&token, request.fill_token) != RK_OK)
        return;
    struct rk_fill *fill = fill_find(group, cache_of(&request), request.key);
    if (fill == NULL || token.index != fill->index) return;
    fill->is_void = true;
    look_at(group, fill);
}

/* Whether the one who fills it can still do so. */
static bool is_good(const struct rk_group *group, const struct rk_fill *fill)
{
    struct rk_slice cache = rk_slice_of(fill->name, fill->cache_size);
    struct rk_slice key = rk_slice_of(fill->name + fill->cache_size + 1,
                                      fill->name_size - fill->cache_size - 1);
    return !fill->is_void &&
           rk_machine_cache_need(group->machine, cache, key, rk_group_time(group)) !=
               RK_CACHE_FRESH &&
           rk_machine_may_fill(group->machine, cache, key, fill->index);
}

void rk_group_fills_run(struct rk_group *group)
{
    go_on(group);
    while (!rk_list_is_empty(&group->fills_changed) &&
           rk_group_may_step(group, &group->wakes_left)) {
        struct rk_fill *fill =
            RK_CONTAINER(group->fills_changed.next, struct rk_fill, changed);
        rk_list_remove(&fill->changed);
        if (!is_good(group, fill)) fill_end(group, fill);
    }
    for (;;) {
        struct rk_heap_node *top = rk_heap_top(&group->fill_ends);
        if (top == NULL) return;
        struct rk_fill *fill = RK_CONTAINER(top, struct rk_fill, timer);
        if (fill->until_ms > rk_loop_now(group->loop) || RK_MUTANT(dead_filler_awaited) ||
            !rk_group_may_step(group, &group->wakes_left))
            return;
        if (fill->is_vacant)
            fill_end(group, fill);
        else
            offer(group, fill, 1);
    }
}

void rk_group_fills_drop(struct rk_group *group, struct rk_list *calls)
{
    struct rk_heap_node *node;
    rk_list_splice_back(calls, &group->fills_over);
    while ((node = rk_heap_top(&group->fill_ends)) != NULL) {
        struct rk_fill *fill = RK_CONTAINER(node, struct rk_fill, timer);
        rk_list_splice_back(calls, &fill->waiting);
        fill_free(group, fill);
    }
}

/* The calls are freed already. */
void rk_group_fills_fini(struct rk_group *group)
{
    struct rk_map_cursor cursor;
    rk_heap_fini(&group->fill_ends); /* it looks at its members */
    rk_map_each (node, &group->fills, &cursor)
        rk_free(RK_CONTAINER(node, struct rk_fill, node));
    rk_map_fini(&group->fills);
}
