#include "cron/civil.h"

enum { DAYS_BEFORE_1970 = 719162, DAYS_IN_400_YEARS = 146097, THURSDAY = 4 };

int rk_month_length(int year, int month)
{
    static const uint8_t lengths[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    return month == 2 && is_leap ? 29 : lengths[month - 1];
}

static int64_t new_year(int year)
{
    int64_t past = year - 1;
    return past * 365 + past / 4 - past / 100 + past / 400 - DAYS_BEFORE_1970;
}

int64_t rk_day_number(struct rk_date date)
{
    int64_t number = new_year(date.year) + date.day - 1;
    for (int month = 1; month < date.month; month++)
        number += rk_month_length(date.year, month);
    return number;
}

struct rk_date rk_date_of(int64_t day_number)
{
    /* The average length of a year gives the right year or the one before it. */
    int year = (int)((day_number + DAYS_BEFORE_1970) * 400 / DAYS_IN_400_YEARS) + 1;
    if (new_year(year + 1) <= day_number) year++;
    struct rk_date date = {year, 1, (int)(day_number - new_year(year)) + 1};
    while (date.day > rk_month_length(year, date.month))
        date.day -= rk_month_length(year, date.month++);
    return date;
}

int rk_weekday(int64_t day_number)
{
    return (int)((day_number % 7 + 7 + THURSDAY) % 7);
}

int64_t rk_day_of(int64_t time)
{
    return time / RK_DAY_SECONDS - (time % RK_DAY_SECONDS < 0);
}
