#include "rukund/net/reactor.h"

#include <event2/event.h>

enum {
    PREFAULT_US = 400,   /* per iteration, for the pages of one large copy */
    COPY_SIZE = 1 << 20, /* after copying this much, an iteration starts no large copy */
};

void rk_reactor_touch(struct rk_reactor *reactor)
{
    if (reactor->is_open) return;
    reactor->is_open = true;
    reactor->start_us = rk_clock_us();
    reactor->begin(reactor->context);
}

static void end_input(struct rk_reactor *reactor)
{
    reactor->is_late = true;
    /* Active events stay active, in their order. */
    (void)event_base_loopbreak(reactor->base);
}

void rk_reactor_pace(struct rk_reactor *reactor, uint64_t now_us)
{
    if (reactor->is_open && !reactor->is_late &&
        now_us - reactor->start_us >= RK_REACTOR_INPUT_US)
        end_input(reactor);
}

void rk_reactor_count(struct rk_reactor *reactor)
{
    if (reactor->is_over) return; /* `begin` would use subsystems that are being closed */
    rk_reactor_touch(reactor);
    rk_reactor_pace(reactor, rk_clock_us());
}

uint32_t rk_reactor_bulk_max(struct rk_reactor *reactor, enum rk_host_intake intake)
{
    reactor->is_bulk_limited = intake != RK_INTAKE_ALL;
    if (intake == RK_INTAKE_BUSY && reactor->bulk_skips++ < RK_REACTOR_BULK_SKIPS) return 0;
    if (intake == RK_INTAKE_BLOCKED &&
        reactor->start_us - reactor->bulk_us < RK_REACTOR_BULK_WAIT_US)
        return 0;
    reactor->bulk_skips = 0;
    reactor->bulk_us = reactor->start_us;
    return intake == RK_INTAKE_ALL ? UINT32_MAX : 1;
}

/* A group sends no heartbeat while it waits, so a long iteration is better than a long
 * wait. */
bool rk_reactor_prefault(struct rk_reactor *reactor, struct rk_prefault *prefault,
                         struct rk_prefault_need need)
{
    uint64_t now_us = rk_clock_us();
    if (prefault->since_us == 0) prefault->since_us = now_us;
    if (now_us - prefault->since_us < reactor->copy_wait_us) {
        if (reactor->copy_size >= COPY_SIZE) return false;
        while (rk_prefault_step(prefault, need))
            if (rk_clock_us() - now_us >= PREFAULT_US) return false;
    }
    reactor->copy_size += need.size;
    return true;
}

bool rk_reactor_may_take(struct rk_reactor *reactor, struct rk_stream *stream, size_t size)
{
    const struct rk_prefault_need need = {.size = size, .count = 1};
    if (size < RK_PREFAULT_LEAST || reactor->is_over) return true;
    rk_reactor_touch(reactor);
    end_input(reactor);
    uint64_t iteration = stream->streams->turn;
    bool is_done = iteration >= reactor->copy_iteration &&
                   rk_reactor_prefault(reactor, &stream->prefault, need);
    if (is_done && size >= COPY_SIZE) reactor->copy_iteration = iteration + 2;
    if (is_done)
        rk_prefault_end(&stream->prefault);
    else
        rk_stream_again(stream);
    return is_done;
}
