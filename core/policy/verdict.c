#include "policy/verdict.h"

#include "base/assert.h"
#include "base/mutant.h"

bool rk_can_replace(const struct rk_condition *other, const struct rk_condition *member,
                    enum rk_need need)
{
    const enum rk_host_level *levels = other->usage.levels;
    const struct rk_usage *own = &member->usage;
    /* A member that only lacks disk space still serves, unlike one that is slow. */
    bool serves = !other->is_catching_up ||
                  (other->impairment == RK_SYMPTOM_DISK_LOW && !other->is_paused &&
                   member->is_slow && !member->is_paused);
    if (need == RK_NEED_WRITES) return !other->is_disk_hung;
    if (need == RK_NEED_SERVICE) return serves;
    if (need == RK_NEED_SPEED) return serves && !other->is_slow && !other->is_disk_hung;
    if (need == RK_NEED_MEMORY) return serves && levels[RK_ROOM_MEMORY] < RK_LEVEL_FULL;
    if (need == RK_NEED_DISK || own->levels[RK_ROOM_DISK] == RK_LEVEL_FULL)
        return serves && levels[RK_ROOM_DISK] < RK_LEVEL_FULL;
    /* A disk that is less than a margin ahead will soon be low too. */
    uint64_t lead = rk_excess(other->usage.figures[RK_FIGURE_DISK_FREE],
                              own->figures[RK_FIGURE_DISK_FREE]);
    uint64_t margin = rk_disk_margin(own->figures[RK_FIGURE_DISK_SIZE]);
    return !other->is_catching_up && levels[RK_ROOM_DISK] == RK_LEVEL_CALM &&
           lead >= (member->impairment != RK_SYMPTOM_NONE ? margin / 2 : margin);
}

/* A single stall counts for at most one unit. An impaired member stays so while it has
 * symptoms a fifth of the time, and each relapse doubles the time that it must be well. */
void rk_detect(struct rk_detector *detector, struct rk_condition *own,
               const struct rk_observation *seen)
{
    enum { IMPAIRED_WEIGHT = 4 };
    uint64_t step = rk_smaller(seen->elapsed_ms, seen->unit_ms),
             *score = &detector->score_ms;
    uint64_t detection = RK_DETECTION_UNITS * seen->unit_ms;
    uint64_t longest = RK_RECOVERY_UNITS_MAX * seen->unit_ms;
    bool is_impaired = own->impairment != RK_SYMPTOM_NONE;
    detector->healthy_ms = is_impaired ? 0 : detector->healthy_ms + step;
    if (seen->symptom == RK_SYMPTOM_NONE) {
        *score = rk_excess(*score, step);
        if (*score == 0) own->impairment = RK_SYMPTOM_NONE;
    } else if (is_impaired) {
        *score = rk_smaller(*score + IMPAIRED_WEIGHT * step, detector->recovery_ms);
        own->impairment = seen->symptom;
    } else if (*score + step < detection || seen->is_shared || RK_MUTANT(never_impaired)) {
        /* The last member to recover from a shared fault gets time to follow. */
        *score =
            rk_smaller(*score + step, detection - (seen->is_shared ? seen->unit_ms : 0));
    } else {
        bool is_relapse = detector->recovery_ms != 0 && detector->healthy_ms < longest;
        *score = is_relapse ? rk_smaller(2 * detector->recovery_ms, longest) : detection;
        detector->recovery_ms = *score;
        own->impairment = seen->symptom;
    }
    if (seen->symptom != RK_SYMPTOM_NONE || *score == 0)
        own->is_slow = seen->symptom > RK_SYMPTOM_DISK_LOW &&
                       (own->is_slow || *score >= seen->unit_ms / RK_SLOW_DIVISOR);
    RK_ASSERT(*score <= longest && (own->impairment == RK_SYMPTOM_NONE || *score != 0));
}
