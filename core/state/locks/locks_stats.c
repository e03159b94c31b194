/* Lock statistics for metrics and lock.top. They are not replicated. */
#include "state/locks/locks.h"

const uint64_t rk_spread_bounds_ms[RK_SPREAD_BUCKETS] = {
    1, 5, 10, 50, 100, 500, 1000, 5000, 10000, 30000, 60000, 300000, 1800000, 7200000,
};

void rk_spread_add(struct rk_spread *spread, uint64_t took_ms)
{
    int bucket = 0;
    while (bucket < RK_SPREAD_BUCKETS && took_ms > rk_spread_bounds_ms[bucket])
        bucket++;
    spread->counts[bucket]++;
    spread->sum_ms += took_ms;
}

uint32_t rk_machine_waited_locks(struct rk_machine *machine, uint32_t max,
                                 struct rk_listed *out)
{
    const struct rk_ranks *ranks = &machine->locks->by_waiters;
    uint32_t count = 0;
    struct rk_rank *rank = rk_ranks_next(ranks, NULL);
    for (; rank != NULL && count < max; rank = rk_ranks_next(ranks, rank)) {
        const struct rk_lock *lock = RK_CONTAINER(rank, struct rk_lock, by_waiters);
        out[count++] = rk_lock_line(lock);
    }
    return count;
}

static void list_stuck(const struct rk_machine *machine, uint64_t now, uint64_t stuck_ms,
                       uint32_t limit, struct rk_reply *reply)
{
    const struct rk_list *abandoned = &machine->locks->abandoned;
    for (const struct rk_list *link = abandoned->prev;
         link != abandoned && reply->listed_count < limit; link = link->prev) {
        const struct rk_lock *lock =
            RK_CONTAINER_CONST(link, struct rk_lock, abandoned_link);
        struct rk_list *first = rk_list_first(&lock->holds);
        if (lock->abandoned_at + stuck_ms <= now) break;
        if (lock->place_count == 0 && first != NULL &&
            rk_hold_at(first)->grant->granted_ms + stuck_ms <= now)
            reply->listed[reply->listed_count++] = rk_lock_line(lock);
    }
}

bool rk_machine_has_lock(const struct rk_machine *machine, struct rk_slice name)
{
    return rk_lock_find(machine, name) != NULL;
}

void rk_machine_lock_totals(const struct rk_machine *machine, struct rk_lock_totals *out)
{
    *out = machine->locks->totals;
}

enum rk_status rk_lock_top(struct rk_machine *machine, const struct rk_request *request,
                           uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    uint32_t limit = (uint32_t)rk_list_limit(request);
    reply->is_bulk = true;
    reply->listed = rk_arena_calloc(arena, limit, sizeof(*reply->listed));
    if (reply->listed == NULL) return RK_ENOMEM;
    reply->listed_count = rk_machine_waited_locks(machine, limit, reply->listed);
    if (request->stuck_ms != 0) list_stuck(machine, now, request->stuck_ms, limit, reply);
    rk_lock_lines_add_ages(machine, now, reply);
    return RK_OK;
}
