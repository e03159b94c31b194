/* civil.h - dates of the Gregorian calendar. A day number counts from 1970-01-01. */
#ifndef RK_CRON_CIVIL_H
#define RK_CRON_CIVIL_H

#include <stdbool.h>
#include <stdint.h>

enum { RK_DAY_SECONDS = 86400 };

struct rk_date {
    int year;
    int month; /* 1 to 12 */
    int day;   /* 1 to 31 */
};

/* All functions take dates from the year 1 on. */
int rk_month_length(int year, int month);
int64_t rk_day_number(struct rk_date date);
struct rk_date rk_date_of(int64_t day_number);
/* 0 is Sunday. */
int rk_weekday(int64_t day_number);
/* The day number of a time in seconds since 1970. */
int64_t rk_day_of(int64_t time);
#endif
