/* Which waiting calls a link sends next.
 *
 * Redis executes the commands of a connection in order, so an urgent call waits for all
 * that were sent before it. While a link has urgent calls, it therefore keeps few bulk
 * calls in flight, and the others wait here. Each lane has its own window, so neither can
 * starve. */
#include "redis/client/redis_internal.h"

enum { NARROW_US = 50000 }; /* how long an urgent call narrows the bulk window */

/* The limit on a lane's calls in flight. A single call may be larger. */
struct window {
    uint32_t count;
    size_t size;
};

static const struct window wide = {1024, 16 << 20};
/* One batch. A smaller window would cost throughput wherever Redis is on another host. */
static const struct window narrow = {64, 128 << 10};

static bool fits(const struct rk_redis_lane *lane, const struct rk_redis_call *call,
                 const struct window *window)
{
    return lane->sent_count == 0 ||
           (lane->sent_count < window->count &&
            lane->sent_bytes + rk_redis_call_size(call) <= window->size);
}

static bool may_send(struct rk_redis_link *link, const struct rk_redis_call *call)
{
    const struct rk_redis_lane *lane = rk_redis_lane_of(link, call);
    if (fits(lane, call, &narrow)) return true;
    return fits(lane, call, &wide) &&
           (call->is_urgent || rk_redis_now() >= link->urgent_us + NARROW_US);
}

static struct rk_redis_call *first_call(struct rk_list *calls)
{
    return RK_CONTAINER(rk_list_first(calls), struct rk_redis_call, link_in);
}

static void pump_lane(struct rk_redis_link *link, struct rk_redis_lane *lane)
{
    while (!rk_list_is_empty(&lane->waiting)) {
        struct rk_redis_call *call = first_call(&lane->waiting);
        if (!may_send(link, call)) return;
        rk_list_remove(&call->link_in);
        if (!rk_redis_link_send(link, call)) {
            rk_list_push_front(&lane->waiting, &call->link_in);
            rk_redis_wake_at(link->redis, &link->timer, rk_redis_now() + SHORT_US);
            return;
        }
        if (call->is_urgent) link->urgent_us = call->sent_us;
    }
}

void rk_redis_link_pump(struct rk_redis_link *link)
{
    if (link->state != LINK_UP || link->is_leaving) return;
    pump_lane(link, &link->urgent);
    pump_lane(link, &link->bulk);
}

void rk_redis_link_give(struct rk_redis_link *link, struct rk_redis_call *call)
{
    call->link = link;
    call->place = CALL_WAITING;
    rk_list_push_back(&rk_redis_lane_of(link, call)->waiting, &call->link_in);
    rk_redis_link_pump(link);
}

static void take_lane(struct rk_redis_lane *lane, struct rk_list *to)
{
    while (!rk_list_is_empty(&lane->waiting)) {
        struct rk_list *first = rk_list_first(&lane->waiting);
        rk_list_remove(first);
        rk_list_push_back(to, first);
    }
}

void rk_redis_link_take_waiting(struct rk_redis_link *link, struct rk_list *to)
{
    take_lane(&link->urgent, to);
    take_lane(&link->bulk, to);
}

void rk_redis_route_all(struct rk_redis *redis, struct rk_list *calls)
{
    while (!rk_list_is_empty(calls)) {
        struct rk_redis_call *call = first_call(calls);
        rk_redis_call_unlink(redis, call);
        call->is_asking = false;
        rk_redis_route(redis, call);
    }
}
