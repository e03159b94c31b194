/* Finds the next firing time: first in local time, then across the zone's offsets. */
#include "cron/civil.h"
#include "cron/cron.h"

/* The rarest date, February 29 on a given weekday, recurs within 40 years. */
static const int64_t HORIZON = INT64_C(50) * 366 * RK_DAY_SECONDS;
static const int64_t YEAR_10000 = INT64_C(253402300800);
static const int64_t NEVER = INT64_MAX;

enum { SUNDAY = 0, FRIDAY = 5, SATURDAY = 6 };

static bool has(uint64_t set, int value)
{
    return (set >> value & 1) != 0;
}

static bool matches_day(const struct rk_cron *cron, int day, int weekday, int month_length)
{
    int left = month_length - day;
    bool is_last_workday = weekday == FRIDAY
                               ? left <= 2
                               : left == 0 && weekday != SATURDAY && weekday != SUNDAY;
    bool by_date = has(cron->days, day) || (cron->has_last_day && left == 0) ||
                   (cron->has_last_workday && is_last_workday);
    bool by_weekday = has(cron->weekdays[(day - 1) / 7], weekday) ||
                      (left < 7 && has(cron->last_weekdays, weekday));
    return cron->needs_both_days ? by_date && by_weekday : by_date || by_weekday;
}

/* The first matching second of a day that is not before `from`, or -1. */
static int next_in_day(const struct rk_cron *cron, int from)
{
    for (int at = from; at < RK_DAY_SECONDS;) {
        uint64_t seconds = cron->seconds >> at % 60;
        if (!has(cron->hours, at / 3600))
            at += 3600 - at % 3600;
        else if (!has(cron->minutes, at / 60 % 60) || seconds == 0)
            at += 60 - at % 60;
        else
            return at + __builtin_ctzll(seconds);
    }
    return -1;
}

/* The first matching local time from `from` on. Gives up after the month of `until`. */
static int64_t next_local(const struct rk_cron *cron, int64_t from, int64_t until)
{
    int64_t day = rk_day_of(from);
    int second = (int)(from - day * RK_DAY_SECONDS);
    struct rk_date date = rk_date_of(day);
    while (day * RK_DAY_SECONDS <= until) {
        int length = rk_month_length(date.year, date.month);
        int64_t next_month = day + length - date.day + 1;
        for (; has(cron->months, date.month) && day < next_month; day++, second = 0) {
            if (!matches_day(cron, date.day++, rk_weekday(day), length)) continue;
            second = next_in_day(cron, second);
            if (second >= 0) return day * RK_DAY_SECONDS + second;
        }
        day = next_month;
        second = 0;
        date = (struct rk_date){date.year + date.month / 12, date.month % 12 + 1, 1};
    }
    return NEVER;
}

/* Fires whenever the local clock shows a matching time. */
static int64_t next_wildcard(const struct rk_cron *cron, const struct rk_zone *zone,
                             int64_t after)
{
    int64_t until = after + HORIZON;
    for (int64_t time = after + 1; time < until;) {
        struct rk_zone_span span = rk_zone_span_at(zone, time);
        int64_t end = span.end < until ? span.end : until;
        int64_t local = next_local(cron, time + span.offset, end + span.offset);
        if (local != NEVER && local - span.offset < end) return local - span.offset;
        time = end;
    }
    return NEVER;
}

/* The first time at which the local clock shows `local` or has jumped past it. */
static int64_t first_reached(const struct rk_zone *zone, int64_t local)
{
    for (int64_t time = local - RK_ZONE_OFFSET_MAX;;) {
        struct rk_zone_span span = rk_zone_span_at(zone, time);
        if (time + span.offset >= local) return time;
        if (local - span.offset < span.end) return local - span.offset;
        time = span.end;
    }
}

static int64_t next_fixed(const struct rk_cron *cron, const struct rk_zone *zone,
                          int64_t after)
{
    int64_t local = after + rk_zone_span_at(zone, after).offset;
    while ((local = next_local(cron, local + 1, after + HORIZON)) != NEVER) {
        int64_t time = first_reached(zone, local);
        if (time > after) return time;
    }
    return NEVER;
}

uint64_t rk_cron_next(const struct rk_cron *cron, const struct rk_zone *zone,
                      uint64_t after_ms)
{
    int64_t after = (int64_t)(after_ms / 1000);
    if (after >= YEAR_10000) return 0;
    int64_t time = cron->is_fixed_time ? next_fixed(cron, zone, after)
                                       : next_wildcard(cron, zone, after);
    return time < YEAR_10000 ? (uint64_t)time * 1000 : 0;
}
