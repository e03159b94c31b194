/* A second, naive deadlock detector. It does not use the wait-for graph: it plays the
 * future in which every thread releases everything once its requests are granted. */
#include "generative.h"

#include "state/locks/parties.h"

enum { WAITS_MAX = 64 }; /* larger states are not checked: the search is cubic */

struct future {
    const struct rk_wait *waits[WAITS_MAX];
    bool is_granted[WAITS_MAX];
    uint32_t count;
};

static bool is_granted(const struct future *future, const struct rk_wait *wait)
{
    uint32_t i = 0;
    while (future->waits[i] != wait)
        i++;
    return future->is_granted[i];
}

static bool has_released(const struct future *future, const struct rk_owner *owner)
{
    for (uint32_t i = 0; i < future->count; i++)
        if (!future->is_granted[i] && rk_owner_is_one(future->waits[i]->owner, owner))
            return false;
    return true;
}

static bool can_get(const struct future *future, const struct rk_place *place)
{
    const struct rk_lock *lock = place->lock;
    const struct rk_owner *self = place->wait->owner;
    bool is_exclusive = place->mode == RK_MODE_EXCLUSIVE;
    uint64_t own = 0, others = 0; /* in the way */
    rk_list_each (link, &lock->holds) {
        const struct rk_hold *hold = rk_hold_at(link);
        if (!is_exclusive && hold->mode == RK_MODE_SHARED) continue;
        if (rk_owner_is_one(hold->grant->owner, self))
            own++;
        else
            others += !has_released(future, hold->grant->owner);
    }
    for (struct rk_list *link = lock->places.next; link != &place->link;
         link = link->next) {
        const struct rk_place *earlier = rk_place_at(link);
        if (!is_exclusive && earlier->mode == RK_MODE_SHARED) continue;
        if (rk_owner_is_one(earlier->wait->owner, self)) continue;
        if (!is_granted(future, earlier->wait)) return false;
        others += !has_released(future, earlier->wait->owner);
    }
    /* A thread that waits only for itself is no deadlock: another may release its lock. */
    return others == 0 || own + others < lock->limit;
}

static bool can_be_granted(const struct future *future, const struct rk_wait *wait)
{
    for (uint32_t i = 0; i < wait->place_count; i++)
        if (!can_get(future, &wait->places[i])) return false;
    return true;
}

void check_no_deadlock(const struct rk_machine *machine)
{
    struct future future = {.count = 0};
    if (machine->locks->totals.waiting > WAITS_MAX) return;
    rk_list_each (link, &machine->locks->waits)
        future.waits[future.count++] = RK_CONTAINER(link, struct rk_wait, link);
    for (bool has_changed = true; has_changed;) {
        has_changed = false;
        for (uint32_t i = 0; i < future.count; i++)
            if (!future.is_granted[i] && can_be_granted(&future, future.waits[i]))
                future.is_granted[i] = has_changed = true;
    }
    for (uint32_t i = 0; i < future.count; i++)
        if (!future.is_granted[i]) fail("a deadlock stays undetected");
}
