#include "host/shard/shard_internal.h"

#include "base/mutant.h"

/* What a leader gives to raft: calls, and requests of its own, as for its timers. */

void rk_group_own(struct rk_group *group, const struct rk_buf *request)
{
    size_t before = group->own.size;
    RK_ASSERT(request->size <= RK_HOST_REQUEST_MAX);
    if (!request->is_failed) rk_buf_blob(&group->own, rk_buf_slice(request));
    if (request->is_failed || group->own.is_failed) {
        /* Half a request would be an entry that no node can apply. All of them are proposed
         * again after a while. */
        group->own.size = before;
        group->own.is_failed = false;
        rk_loop_log(group->loop, RK_LOG_WARN,
                    "group %u: out of memory for internal log entries", group->id);
    }
    rk_group_wake(group);
}

static void own_encode(struct rk_group *group)
{
    struct rk_reader in;
    RK_ASSERT(group->sizes.size == 0);
    rk_reader_init(&in, rk_buf_slice(&group->own));
    while (rk_reader_left(&in) > 0) {
        struct rk_command command = {.stamp_ms = rk_group_time(group),
                                     .request = rk_read_blob(&in)};
        size_t before = group->proposals.size;
        rk_command_encode(&group->proposals, &command);
        rk_buf_u32(&group->sizes, (uint32_t)(group->proposals.size - before));
        group->own_count++;
    }
}

static enum rk_status propose(struct rk_group *group, size_t count)
{
    struct rk_slice *slices =
        rk_arena_alloc(&group->loop->replies, (count + 1) * sizeof(*slices));
    if (slices == NULL || rk_buf_check(&group->proposals) != RK_OK ||
        rk_buf_check(&group->sizes) != RK_OK)
        return RK_ENOMEM;
    size_t at = 0;
    for (size_t i = 0; i < count; i++) {
        uint32_t size = rk_take_u32(group->sizes.data + 4 * i);
        slices[i] = rk_slice_of(group->proposals.data + at, size);
        at += size;
    }
    return rk_raft_propose(rk_group_mutable_raft(group), slices, count, NULL);
}

void rk_group_propose(struct rk_group *group)
{
    struct rk_loop *loop = group->loop;
    size_t count = group->own_count + group->batch_calls;
    if (count == 0) return;
    enum rk_status status = propose(group, count);
    if (status == RK_OK) {
        loop->metrics.proposals += count;
        rk_group_given(group, group->proposals.size);
        if (group->proposals.size >= RK_HOST_PROPOSE_MAX)
            loop->flush_size += group->proposals.size;
        if (group->own_count > 0) rk_buf_reset(&group->own);
    } else {
        /* Nothing was appended: the calls wait for their next turn, in their order. */
        for (; group->batch_calls > 0; group->batch_calls--) {
            struct rk_call *call = RK_CONTAINER(group->proposed.prev, struct rk_call, link);
            call->sends--;
            rk_call_consumed(call);
            call->state = RK_CALL_ROUTING;
            call->retry_ms = rk_loop_now(loop) + loop->tick_ms;
            rk_list_remove(&call->link);
            rk_list_push_front(&group->routing, &call->link);
        }
    }
    group->batch_calls = 0;
    group->own_count = 0;
    if (group->proposals.capacity >= RK_PREFAULT_LEAST) rk_buf_fini(&group->proposals);
    rk_buf_reset(&group->proposals);
    rk_buf_reset(&group->sizes);
}

/* The leader's timers: only what a majority would still let it do. */
void rk_group_timers(struct rk_group *group)
{
    struct rk_loop *loop = group->loop;
    if (!group->is_serving &&
        (!RK_MUTANT(expiry_before_noop) || !rk_group_is_leader(group)))
        return;
    rk_group_calendar_check(group);
    uint64_t time = rk_group_time(group);
    uint64_t now = time > RK_HOST_DUE_LATE_MS ? time - RK_HOST_DUE_LATE_MS : 0;
    if (RK_MUTANT(expiry_early)) now += 1000;
    if (rk_machine_next_due(group->machine) <= now && rk_group_has_contact(group)) {
        for (int i = 0; i < RK_HOST_DUE_BATCHES; i++) {
            rk_buf_reset(&loop->scratch);
            if (rk_machine_due(group->machine, now, RK_HOST_DUE_MAX, &loop->scratch) == 0)
                break;
            rk_group_own(group, &loop->scratch);
        }
    }
}

void rk_group_own_encode(struct rk_group *group)
{
    if (group->own.size > 0 && group->own_count == 0) own_encode(group);
}
