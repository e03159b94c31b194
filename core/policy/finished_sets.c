#include "policy/finished_sets.h"

#include "base/assert.h"
#include "policy/pressure.h"

struct rk_set_eviction rk_set_eviction_of(struct rk_finished_sets held, uint64_t capacity,
                                          uint64_t wanted)
{
    /* Old names must not displace the results of every new set, so their excess goes first.
     * Each of those sets has already lost its results. */
    bool retain = held.shrunk_bytes <= capacity / 2;
    uint64_t excess =
        rk_excess(held.shrunk_bytes + (retain ? held.spare_bytes : 0), capacity / 2);
    RK_ASSERT(excess <= (retain ? held.spare_bytes : held.shrunk_bytes));
    return (struct rk_set_eviction){rk_smaller(excess, wanted), retain};
}
