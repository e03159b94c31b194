/* durations.h - keeps a leader's timers accurate across pauses and leadership transfers.
 *
 * A lease, session, visibility timeout or wait counts only time in which its holder could
 * have reached the leader. Nothing here is replicated, and absolute times are unaffected.
 * `now` is group time. See docs/internals/decisions/consensus.md. */
#ifndef RK_STATE_DURATIONS_H
#define RK_STATE_DURATIONS_H

#include "base/bytes.h"

struct rk_machine;

/* They limit the time and the memory that a transfer takes. */
enum { RK_CARRY_VISITS_MAX = 1 << 18, RK_CARRY_TIMERS_MAX = 1 << 16 };

struct rk_pause {
    uint64_t lost_ms;  /* every duration ends this much later */
    uint64_t grace_ms; /* and has at least this much left, or its full length */
    /* Commits have stalled. That can recur without end, so between two renewals all stalls
     * add at most the length of a duration and that of the last stall. */
    bool is_stall;
};

/* The leader could not serve until `now`. Takes constant time. */
void rk_machine_pause(struct rk_machine *machine, uint64_t now, struct rk_pause pause);

/* Appends the remaining time of the durations, roughly those that end soonest first. Call
 * it only after the leadership has ended, because a later renewal would be missing. */
void rk_machine_durations_encode(struct rk_machine *machine, uint64_t now,
                                 struct rk_buf *out);
/* After rk_machine_lead in the very next term: shortens the listed durations to their
 * remaining time from `now`. Those that were set or renewed since the list was made are
 * left alone, and so is everything after malformed input. */
void rk_machine_durations_resume(struct rk_machine *machine, uint64_t now,
                                 struct rk_slice list);
#endif
