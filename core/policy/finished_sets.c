#include "policy/finished_sets.h"

#include "base/assert.h"
#include "policy/pressure.h"

#include <stddef.h>

static const struct rule {
    enum { WHEN_SHORT, WHEN_REJECTED } when;
    enum { LOSES_NAMES, LOSES_RESULTS } loses;
    uint32_t of_capacity, of_live, floor;
} rules[] = {
#define RK_SET_RULE(when, loses, ...) {WHEN_##when, LOSES_##loses, __VA_ARGS__},
#include "policy/finished_sets.def"
#undef RK_SET_RULE
};

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

struct rk_finished_sets rk_sets_kept(const struct rk_set_shortage *shortage)
{
    struct rk_finished_sets kept = {UINT64_MAX, UINT64_MAX};
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        const struct rule *rule = &rules[i];
        if (rule->when == WHEN_REJECTED && !shortage->is_rejected) continue;
        uint64_t share = larger(rk_percent(shortage->capacity, rule->of_capacity),
                                rk_percent(shortage->live_bytes, rule->of_live));
        if (rule->loses == LOSES_RESULTS)
            share = rk_excess(share, shortage->held.shrunk_bytes);
        uint64_t *bytes =
            rule->loses == LOSES_NAMES ? &kept.shrunk_bytes : &kept.spare_bytes;
        *bytes =
            rk_smaller(*bytes, larger(share, rk_percent(shortage->limit, rule->floor)));
    }
    RK_ASSERT(kept.spare_bytes <= shortage->capacity &&
              kept.shrunk_bytes <= shortage->capacity);
    return kept;
}

struct rk_set_eviction rk_set_eviction_of(const struct rk_set_shortage *shortage,
                                          uint64_t wanted)
{
    const struct rk_finished_sets kept = rk_sets_kept(shortage);
    uint64_t names = rk_excess(shortage->held.shrunk_bytes, kept.shrunk_bytes);
    uint64_t results = rk_excess(shortage->held.spare_bytes, kept.spare_bytes);
    return (struct rk_set_eviction){rk_smaller(names != 0 ? names : results, wanted),
                                    names == 0};
}

bool rk_markers_are_full(uint64_t marker_bytes, uint64_t capacity)
{
    return capacity != 0 && marker_bytes > capacity / 4;
}
