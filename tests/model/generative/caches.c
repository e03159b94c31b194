/* Checks the promises of invalidations, and of caches with the policy "none", around each
 * log entry. */
#include "generative.h"

#include "state/caches/caches.h"
#include "state/resources.h"

struct cache_marks cache_marks_take(struct rk_machine *machine)
{
    struct cache_marks marks = {0};
    uint64_t evictable = 0;
    struct rk_map_cursor cursor;
    rk_map_each (node, &machine->caches->by_name, &cursor) {
        const struct rk_cache *cache = RK_CONTAINER(node, struct rk_cache, node);
        uint64_t bytes = rk_cache_bytes(cache);
        if (cache->policy != RK_CACHE_NO_EVICTION) {
            evictable += bytes;
            if (rk_cache_has_default_policy(cache))
                evictable -= cache->queue_bytes[RK_CACHE_COUNTERS];
            continue;
        }
        marks.evicted += cache->evicted;
        if (bytes > cache->bytes_max) marks.excess += bytes - cache->bytes_max;
    }
    if (evictable != rk_machine_evictable_bytes(machine))
        fail("the total of evictable bytes is wrong");
    return marks;
}

void check_cache_marks(struct rk_machine *machine, struct cache_marks before, enum rk_op op)
{
    struct cache_marks after = cache_marks_take(machine);
    if (op == RK_OP_CACHE_CONFIGURE) return; /* it changes limits and policies */
    if (after.evicted > before.evicted) fail("a cache with the policy none has evicted");
    if (after.excess > before.excess)
        fail("a cache with the policy none has grown beyond its limit");
}

uint64_t unrelated_floor(const struct rk_machine *machine, struct rk_slice encoded)
{
    const struct rk_slice key = RK_SLICE_LITERAL("unrelated");
    struct rk_request request;
    struct rk_arena arena;
    uint64_t floor = 0;
    if (machine->version < RK_PREFIXES_VERSION ||
        rk_request_op(encoded) != RK_OP_CACHE_INVALIDATE)
        return 0;
    rk_arena_init(&arena);
    if (rk_request_decode(&request, encoded, &arena) == RK_OK &&
        !rk_slice_has_prefix(key, request.prefix)) {
        const struct rk_cache *cache = rk_cache_find(machine, rk_cache_name_of(&request));
        floor = cache != NULL ? rk_cache_floor(cache, key) : machine->gone.cache_floor;
    }
    rk_arena_fini(&arena);
    return floor;
}
