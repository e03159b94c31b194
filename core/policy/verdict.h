/* verdict.h - whether a member is impaired, and whether the others can do without it.
 *
 * Each member judges itself, because one that is set aside must also protect its own memory
 * and disk. See docs/internals/decisions/consensus.md. */
#ifndef RK_POLICY_VERDICT_H
#define RK_POLICY_VERDICT_H

#include "policy/pressure.h"

/* The numbers are part of the peer protocol. */
enum rk_symptom {
    RK_SYMPTOM_NONE,
    RK_SYMPTOM_DISK_LOW,
    RK_SYMPTOM_DISK_SLOW,
    RK_SYMPTOM_THROTTLED,
    RK_SYMPTOM_LAG, /* also stands for the symptoms of later versions */
};

/* What a member reports about itself. */
struct rk_condition {
    struct rk_usage usage;
    enum rk_symptom impairment;
    bool is_slow;        /* it has had a symptom other than a low disk for a while */
    bool is_disk_hung;   /* a log write has outlasted an election timeout */
    bool is_catching_up; /* after a start, snapshot or pause, and while impaired */
    bool is_paused;      /* it drops log entries */
};

enum rk_need {
    RK_NEED_DISK = RK_ROOM_DISK, /* that is not full */
    RK_NEED_MEMORY = RK_ROOM_MEMORY,
    RK_NEED_MORE_DISK,
    RK_NEED_WRITES,
    RK_NEED_SERVICE,
    RK_NEED_SPEED,
};

/* Whether `other` counts toward a majority that does without `member`. */
bool rk_can_replace(const struct rk_condition *other, const struct rk_condition *member,
                    enum rk_need need);

/* Filters a member's symptoms over time. */
struct rk_detector {
    uint64_t score_ms;    /* rises during a symptom, and falls otherwise */
    uint64_t recovery_ms; /* the highest score of the current or last impairment */
    uint64_t healthy_ms;  /* since that has ended */
};

struct rk_observation {
    enum rk_symptom symptom;
    bool is_shared; /* no majority is free of symptoms */
    uint64_t elapsed_ms, unit_ms;
};

/* Updates own->impairment and own->is_slow. */
void rk_detect(struct rk_detector *detector, struct rk_condition *own,
               const struct rk_observation *seen);
#endif
