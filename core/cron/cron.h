/* cron.h - cron expressions and their firing times.
 *
 * The syntax and the handling of daylight saving time are those of Debian's cron, with the
 * extensions of the Python package cronsim. docs/concepts/schedules.md describes both. */
#ifndef RK_CRON_CRON_H
#define RK_CRON_CRON_H

#include "cron/zone.h"

enum { RK_CRON_ERROR_SIZE = 192 };

/* Bit n of a set stands for the value n. */
struct rk_cron {
    uint64_t seconds, minutes, hours, days, months;
    uint8_t weekdays[5];   /* per week of the month: days 1 to 7, 8 to 14, and so on */
    uint8_t last_weekdays; /* 5L */
    bool has_last_day;     /* L */
    bool has_last_workday; /* LW */
    bool needs_both_days; /* the day of the month and the day of the week must both match */
    bool is_fixed_time;   /* fires once even if its local time is skipped or repeated */
};

/* RK_EINVAL: the expression is malformed or matches no date, and `error` says why. */
RK_MUST_CHECK enum rk_status rk_cron_parse(struct rk_cron *out, struct rk_slice text,
                                           char error[RK_CRON_ERROR_SIZE]);
/* Also accepts a step above the number of its field's values, which a stored schedule can
 * have. Such a step selects the first value of its range. */
RK_MUST_CHECK enum rk_status rk_cron_parse_stored(struct rk_cron *out, struct rk_slice text,
                                                  char error[RK_CRON_ERROR_SIZE]);

/* The first firing time after `after_ms`, in ms since 1970. Returns 0 if there is none
 * within 50 years or before the year 10000. */
uint64_t rk_cron_next(const struct rk_cron *cron, const struct rk_zone *zone,
                      uint64_t after_ms);
#endif
