/* Keeps fencing tokens and message numbers increasing when nodes start from older copies of
 * their data.
 *
 * Such a copy can go unnoticed, so each new leader raises its group's counter to a value
 * from the members' clocks before it grants a lock or accepts a message. */
#include "host/node/node_internal.h"

#include "base/mutant.h"

/* The clock gets here in the year 2156 for tokens, and in 2112 for message numbers. It
 * leaves half of the values below 2^53 unused. */
static const uint64_t CLOCK_FLOOR_MAX = UINT64_C(1) << 52;

/* 0: the counter needs no raise. */
static uint64_t fence_floor(const struct rk_node_group *group)
{
    uint64_t floor = rk_node_time_floor(group->node);
    if (floor > CLOCK_FLOOR_MAX || RK_MUTANT(no_fence_floor)) floor = 0;
    if (floor < group->loop->fence_floor) floor = group->loop->fence_floor;
    return floor > rk_machine_fence(rk_group_machine(group->of)) ? floor : 0;
}

/* Microseconds since 1970, the scale to which a restore raises the numbers too. */
static uint64_t number_floor(const struct rk_node_group *group)
{
    int64_t lead = 0;
    (void)rk_node_median_lead(group->node, &lead);
    uint64_t now_ms = group->loop->now.wall_ms + (uint64_t)lead;
    return now_ms <= CLOCK_FLOOR_MAX / 1000 ? now_ms * 1000 : 0;
}

void rk_node_fence_floor_propose(struct rk_node_group *group, uint32_t version)
{
    struct rk_loop *loop = group->loop;
    struct rk_request request = {.op = RK_OP_FENCE_FLOOR};
    RK_ASSERT(rk_group_is_serving(group->of));
    if (version < RK_MACHINE_VERSION_SERVED) return;
    request.fence_floor = group->id == 0 ? fence_floor(group) : number_floor(group);
    if (request.fence_floor == 0) return;
    RK_SET(&request, FENCE_FLOOR);
    rk_buf_reset(&loop->scratch);
    rk_request_encode(&loop->scratch, &request);
    rk_group_own(group->of, &loop->scratch);
}
