#include "host/node/latency.h"

#include "host/node/node_internal.h"

void rk_latency_encode(const struct rk_node *node, const struct rk_member *to,
                       struct rk_buf *out)
{
    const struct rk_member_latency *latency = &to->latency;
    uint64_t now = rk_loop_now(node->loop), held_ms = now - latency->received_ms;
    struct rk_numbers slow = {0};
    for (uint32_t i = 0; i < node->member_count; i++)
        if (node->members[i]->latency.is_slow)
            rk_numbers_add(&slow, node->members[i]->number);
    rk_buf_varint(out, now);
    rk_buf_varint(out, latency->stamp_ms != 0 ? latency->stamp_ms + held_ms : 0);
    rk_numbers_encode(out, &slow);
}

void rk_latency_receive(const struct rk_node *node, struct rk_member *from,
                        struct rk_reader *in)
{
    uint64_t now = rk_loop_now(node->loop);
    uint64_t limit_ms = (uint64_t)rk_loop_quorum_ticks(node->loop) * node->loop->tick_ms;
    struct rk_member_latency next = {.stamp_ms = rk_read_varint(in), .received_ms = now};
    uint64_t echo_ms = rk_read_varint(in);
    next.slow = rk_numbers_decode(in);
    if (echo_ms != 0 && echo_ms < now && now - echo_ms >= limit_ms) {
        next.late_ms = from->latency.late_ms != 0 ? from->latency.late_ms : now;
        next.is_slow = now - next.late_ms > rk_health_window_ms(node);
    }
    from->latency = in->is_failed ? (struct rk_member_latency){0} : next;
}

static bool finds_slow(const struct rk_node *node, const struct rk_member *from,
                       const struct rk_member *to)
{
    return from == node->self ? to->latency.is_slow
                              : rk_numbers_have(&from->latency.slow, to->number);
}

bool rk_latency_is_slow(const struct rk_node *node, const struct rk_member *one,
                        const struct rk_member *other)
{
    return finds_slow(node, one, other) || finds_slow(node, other, one);
}
