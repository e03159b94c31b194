/* eviction.c - keeps caches from using the memory that other writes need.
 *
 * Leaders propose evictions when a member's memory use is high. A client can fill a cache
 * faster than that, so cache writes wait while evictions are behind (backpressure). A write
 * that would be rejected for lack of memory waits as well, as long as caches can free some.
 * Caches with the policy "none" cannot, so their entries and writes count like messages and
 * publishes.
 */
#include "host/shard/shard_internal.h"

enum {
    CHECK_MS = 100,
    URGENT_CHECK_MS = 10,
    PARTS = 4,        /* one round evicts a part of the excess: the measurement lags */
    LEAST_PARTS = 16, /* caches may always grow to this part of their guaranteed size */
    SETTLE_MS = 1000, /* for the last eviction to show in every member's memory use */
    WAIT_MAX_MS = 5000,
};

/* Caches keep their guaranteed size while other data fills the memory. If they grow while
 * it is nearly full, they are the cause, and each byte of growth lowers that guarantee. */
static uint64_t keep_of(struct rk_group *group, const struct rk_cache_pressure *pressure)
{
    struct rk_eviction *eviction = &group->eviction;
    uint64_t bytes = rk_machine_evictable_bytes(group->machine);
    uint64_t keep = pressure->keep / group->loop->group_count;
    uint64_t grown = bytes > eviction->bytes ? bytes - eviction->bytes : 0;
    bool was_short = eviction->is_short;
    eviction->bytes = bytes;
    eviction->is_short = true;
    if (!was_short) eviction->allowed = bytes < keep ? bytes : keep;
    if (!pressure->is_urgent) return keep;
    if (was_short)
        eviction->allowed -= grown < eviction->allowed ? grown : eviction->allowed;
    return eviction->allowed > keep / LEAST_PARTS ? eviction->allowed : keep / LEAST_PARTS;
}

/* Followers check too: their leaders evict, and writes to other groups wait for that. */
static void evict(struct rk_group *group, const struct rk_cache_pressure *pressure)
{
    struct rk_loop *loop = group->loop;
    if (!rk_list_is_empty(&group->routing)) rk_group_wake(group);
    rk_buf_reset(&loop->scratch);
    if (!rk_machine_make_room(group->machine, keep_of(group, pressure),
                              pressure->wanted / PARTS / loop->group_count + 1,
                              &loop->scratch))
        return;
    group->eviction.is_behind = true;
    group->shard->evictable_ms = rk_loop_now(loop);
    if (!group->is_serving) return;
    group->eviction.index = rk_raft_last_index(group->raft) + 1;
    rk_group_own(group, &loop->scratch);
}

static bool is_evicting(const struct rk_group *group)
{
    return group->is_serving && rk_machine_index(group->machine) < group->eviction.index;
}

void rk_shard_evict(struct rk_shard *shard)
{
    const struct rk_shard_outside *outside = &shard->outside;
    struct rk_cache_pressure pressure = outside->cache_pressure(outside->context);
    uint64_t now = rk_loop_now(shard->loop);
    for (uint32_t id = 0; id <= shard->loop->group_count; id++) {
        struct rk_group *group = shard->groups[id];
        uint64_t passed_ms = now - group->eviction.checked_ms;
        bool is_hasty = pressure.is_urgent && !is_evicting(group);
        if (passed_ms < (is_hasty ? URGENT_CHECK_MS : CHECK_MS)) continue;
        group->eviction.is_behind = false;
        group->eviction.checked_ms = now;
        if (pressure.wanted > 0)
            evict(group, &pressure);
        else
            group->eviction.is_short = false;
    }
}

static bool writes_evictable(const struct rk_call *call)
{
    struct rk_request request;
    if (call->op != RK_OP_CACHE_PUT && call->op != RK_OP_CACHE_ADD) return false;
    return rk_request_decode(&request, rk_buf_slice(&call->request),
                             &call->group->loop->arena) != RK_OK ||
           rk_machine_cache_evicts(call->group->machine, &request);
}

static bool must_wait(const struct rk_call *call, bool is_full)
{
    const struct rk_shard *shard = call->group->shard;
    if (!is_full && !call->group->eviction.is_behind) return false;
    bool is_cache_write = writes_evictable(call);
    /* Waiting cache writes hold memory too. They give up first, which frees it for others.
     */
    uint64_t settle_ms = is_cache_write ? SETTLE_MS : 2 * SETTLE_MS;
    if (is_full)
        return shard->evictable_ms != 0 &&
               rk_loop_now(shard->loop) - shard->evictable_ms <= settle_ms;
    return is_cache_write &&
           shard->outside.cache_pressure(shard->outside.context).is_urgent;
}

bool rk_call_may_wait(struct rk_call *call)
{
    uint64_t now = rk_loop_now(call->group->loop);
    if (call->memory_ms == 0) {
        uint64_t half_ms = call->deadline_ms > now ? (call->deadline_ms - now) / 2 : 0;
        call->memory_ms = now + (half_ms < WAIT_MAX_MS ? half_ms : WAIT_MAX_MS);
    }
    return now < call->memory_ms;
}

bool rk_call_awaits_memory(struct rk_call *call, bool is_full)
{
    if (!must_wait(call, is_full) || !rk_call_may_wait(call)) return false;
    call->retry_ms = rk_loop_now(call->group->loop) + URGENT_CHECK_MS;
    return true;
}
