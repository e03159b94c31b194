/* lock.break. A lock with very many holders is broken at once and cleared in steps: until
 * the last one it is closed, and its grants are void. */
#include "state/locks/locks.h"

bool rk_grant_is_void(const struct rk_grant *grant)
{
    for (uint32_t i = 0; i < grant->hold_count; i++)
        if (grant->holds[i].lock->is_broken) return true;
    return false;
}

static enum rk_status lose_holds(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_lock *lock, uint32_t most)
{
    enum rk_status status = RK_OK;
    for (; status == RK_OK && most > 0 && lock->hold_count > 0; most--)
        status = rk_grant_lose(machine, apply, rk_hold_at(lock->holds.next)->grant);
    return status;
}

/* How many of the lock's oldest grants the next step removes. */
static uint32_t grants_per_step(const struct rk_machine *machine,
                                const struct rk_lock *lock)
{
    uint32_t most = rk_machine_step(machine, RK_LOCK_STEP), count = 0;
    int64_t locks_left = rk_locks_per_step(machine);
    for (struct rk_list *link = lock->holds.next;
         link != &lock->holds && count < most && locks_left > 0; link = link->next) {
        locks_left -= rk_hold_at(link)->grant->hold_count;
        count++;
    }
    return count;
}

enum rk_status rk_lock_break_step(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_lock *lock)
{
    enum rk_status status =
        lose_holds(machine, apply, lock, grants_per_step(machine, lock));
    if (status != RK_OK) return status;
    lock->is_broken = lock->hold_count > 0;
    uint64_t duration_ms = lock->is_broken ? 0 : lock->delay_ms;
    lock->closed_until = apply->now + duration_ms;
    rk_timer_start(machine, &lock->object, apply->now, duration_ms);
    return RK_OK;
}

/* Ends the minimum holds of grants that have ended. */
static enum rk_status reopen(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_lock *lock)
{
    if (lock->reopens_at == 0) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &lock->object);
    if (status != RK_OK) return status;
    apply->reply->released = true;
    lock->closed_until = lock->reopens_at;
    lock->reopens_at = 0;
    lock->is_closed = lock->closed_until > apply->now;
    if (lock->is_closed)
        rk_timer_start(machine, &lock->object, apply->now, lock->closed_until - apply->now);
    else
        rk_timer_stop(machine, &lock->object);
    rk_lock_mark(machine, lock);
    return RK_OK;
}

static enum rk_status break_all(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_lock *lock)
{
    enum rk_status status = reopen(machine, apply, lock);
    if (status != RK_OK) return status;
    apply->reply->count = lock->hold_count;
    if (machine->version < 5 || lock->hold_count <= grants_per_step(machine, lock))
        return lose_holds(machine, apply, lock, UINT32_MAX);
    status = rk_object_touch(machine, &lock->object);
    if (status != RK_OK) return status;
    bool is_delayed = lock->is_closed && lock->closed_until > apply->now;
    lock->delay_ms = is_delayed ? lock->closed_until - apply->now : 0;
    lock->is_broken = lock->is_closed = true;
    return rk_lock_break_step(machine, apply, lock);
}

static enum rk_status break_one(struct rk_machine *machine, struct rk_apply *apply,
                                const struct rk_lock *lock)
{
    struct rk_grant *grant = rk_grant_find(machine, apply->request->fence);
    if (grant == NULL) return RK_OK;
    const struct rk_hold *hold = rk_hold_of(machine, lock, grant->owner);
    if (hold == NULL || hold->grant != grant) return RK_OK;
    apply->reply->count = 1;
    return rk_grant_lose(machine, apply, grant);
}

enum rk_status rk_lock_break(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_lock *lock = rk_lock_find(machine, apply->request->resource);
    if (lock == NULL || lock->is_broken) return RK_OK;
    enum rk_status status = apply->request->fence != 0 ? break_one(machine, apply, lock)
                                                       : break_all(machine, apply, lock);
    if (status != RK_OK) return status;
    if (apply->reply->count > 0) apply->reply->released = true;
    if (apply->reply->released) apply->reply->fence = ++machine->fence;
    return rk_locks_settle(machine, apply);
}
