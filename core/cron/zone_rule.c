#include "cron/zone_rule.h"

#include "cron/civil.h"

enum { HOUR = 3600, OFFSET_HOURS_MAX = 24, CHANGE_HOURS_MAX = 167 };

/* 0 at the end. */
static uint8_t peek(const struct rk_reader *in)
{
    return in->is_failed || rk_reader_left(in) == 0 ? 0 : *in->at;
}

static bool accept(struct rk_reader *in, uint8_t wanted)
{
    return peek(in) == wanted && rk_read_u8(in) == wanted;
}

static void expect(struct rk_reader *in, uint8_t wanted)
{
    if (!accept(in, wanted)) in->is_failed = true;
}

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static bool is_name_byte(uint8_t c, bool is_quoted)
{
    if ((c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z')) return true;
    return is_quoted && (is_digit(c) || c == '+' || c == '-');
}

static int take_number(struct rk_reader *in, int min, int max)
{
    int number = 0;
    if (!is_digit(peek(in))) in->is_failed = true;
    while (is_digit(peek(in)) && number <= max)
        number = number * 10 + (rk_read_u8(in) - '0');
    if (number < min || number > max) in->is_failed = true;
    return number;
}

static void skip_name(struct rk_reader *in)
{
    bool is_quoted = accept(in, '<');
    if (!is_name_byte(peek(in), is_quoted)) in->is_failed = true;
    while (is_name_byte(peek(in), is_quoted))
        (void)rk_read_u8(in);
    if (is_quoted) expect(in, '>');
}

/* [+-]hh[:mm[:ss]] */
static int32_t take_time(struct rk_reader *in, int hours_max)
{
    bool is_negative = !accept(in, '+') && accept(in, '-');
    int32_t time = take_number(in, 0, hours_max) * HOUR;
    if (accept(in, ':')) {
        time += take_number(in, 0, 59) * 60;
        if (accept(in, ':')) time += take_number(in, 0, 59);
    }
    return is_negative ? -time : time;
}

static struct rk_zone_change take_change(struct rk_reader *in)
{
    struct rk_zone_change change = {.form = 'n'};
    expect(in, ',');
    if (accept(in, 'M')) {
        change.form = 'M';
        change.month = take_number(in, 1, 12);
        expect(in, '.');
        change.week = take_number(in, 1, 5);
        expect(in, '.');
        change.day = take_number(in, 0, 6);
    } else if (accept(in, 'J')) {
        change.form = 'J';
        change.day = take_number(in, 1, 365);
    } else {
        change.day = take_number(in, 0, 365);
    }
    change.time = accept(in, '/') ? take_time(in, CHANGE_HOURS_MAX) : 2 * HOUR;
    return change;
}

bool rk_zone_rule_parse(struct rk_zone_rule *out, struct rk_slice text)
{
    struct rk_reader in;
    rk_reader_init(&in, text);
    skip_name(&in);
    /* POSIX counts offsets westward. */
    *out = (struct rk_zone_rule){.standard = -take_time(&in, OFFSET_HOURS_MAX)};
    if (peek(&in) != 0) {
        skip_name(&in);
        out->has_daylight = true;
        out->daylight =
            peek(&in) == ',' ? out->standard + HOUR : -take_time(&in, OFFSET_HOURS_MAX);
        out->start = take_change(&in);
        out->end = take_change(&in);
    }
    return rk_reader_check(&in, true) == RK_OK;
}

static int64_t change_day(const struct rk_zone_change *change, int year)
{
    if (change->form == 'M') {
        int64_t first = rk_day_number((struct rk_date){year, change->month, 1});
        int day = (change->day - rk_weekday(first) + 7) % 7 + (change->week - 1) * 7;
        return first + (day < rk_month_length(year, change->month) ? day : day - 7);
    }
    int64_t day = rk_day_number((struct rk_date){year, 1, 1}) + change->day;
    if (change->form == 'n') return day;
    return change->day >= 60 && rk_month_length(year, 2) == 29 ? day : day - 1;
}

struct rk_zone_span rk_zone_rule_span_at(const struct rk_zone_rule *rule, int64_t time)
{
    struct rk_zone_span span = {rule->standard, INT64_MAX};
    if (!rule->has_daylight) return span;
    /* A change can be up to a week outside its year, so the nearest changes before and
     * after the time can belong to two years earlier or later. */
    int this_year = rk_date_of(rk_day_of(time)).year;
    int64_t latest = INT64_MIN;
    for (int i = 0; i < 10; i++) {
        bool is_start = i % 2 == 0;
        const struct rk_zone_change *change = is_start ? &rule->start : &rule->end;
        int64_t at = change_day(change, this_year - 2 + i / 2) * RK_DAY_SECONDS +
                     change->time - (is_start ? rule->standard : rule->daylight);
        if (at > time) {
            if (at < span.end) span.end = at;
        } else if (at >= latest) {
            /* With permanent daylight saving time, a start coincides with the last end. */
            latest = at;
            span.offset = is_start ? rule->daylight : rule->standard;
        }
    }
    return span;
}
