/* Keeps fencing tokens increasing when nodes start from older copies of their data.
 *
 * Such a copy can go unnoticed, so each new leader of the lock group raises the counter to
 * a value from the members' clocks before it grants a lock. */
#include "host/node/node_internal.h"

#include "base/mutant.h"

/* The clock gets here in the year 2156. It leaves half of the tokens below 2^53 unused. */
static const uint64_t CLOCK_FLOOR_MAX = UINT64_C(1) << 52;

void rk_node_fence_floor_propose(struct rk_node_group *group)
{
    struct rk_loop *loop = group->loop;
    struct rk_request request = {.op = RK_OP_FENCE_FLOOR};
    uint64_t floor = rk_node_time_floor(group->node);
    RK_ASSERT(rk_group_is_serving(group->of));
    if (floor > CLOCK_FLOOR_MAX || RK_MUTANT(no_fence_floor)) floor = 0;
    request.fence_floor = loop->fence_floor > floor ? loop->fence_floor : floor;
    if (group->id != 0 ||
        request.fence_floor <= rk_machine_fence(rk_group_machine(group->of)))
        return;
    RK_SET(&request, FENCE_FLOOR);
    rk_buf_reset(&loop->scratch);
    rk_request_encode(&loop->scratch, &request);
    rk_group_own(group->of, &loop->scratch);
}
