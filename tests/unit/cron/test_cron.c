/* The zones are built here, so the tests do not depend on the installed tzdata. */
#include "cron/civil.h"
#include "cron/cron.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))
#define BERLIN          "CET-1CEST,M3.5.0,M10.5.0/3"
#define LORD_HOWE       "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0"
#define HAVANA          "CST5CDT,M3.2.0/0,M11.1.0/1"

static void put_integer(struct rk_buf *out, int64_t value, int size)
{
    while (size-- > 0)
        rk_buf_u8(out, (uint8_t)((uint64_t)value >> size * 8));
}

/* The offset changes from 3600 to 7200 at the time 1000. */
static void put_block(struct rk_buf *out, uint8_t version, int time_size, int leap_count)
{
    const int counts[] = {0, 0, leap_count, 1, 2, 1};
    rk_buf_append_string(out, "TZif");
    rk_buf_u8(out, version);
    rk_buf_append(out, (uint8_t[15]){0}, 15);
    for (size_t i = 0; i < COUNT_OF(counts); i++)
        put_integer(out, counts[i], 4);
    put_integer(out, 1000, time_size);
    rk_buf_u8(out, 1);
    put_integer(out, 3600 << 16, 6);
    put_integer(out, 7200 << 16, 6);
    rk_buf_append(out, (uint8_t[13]){0}, leap_count == 0 ? 1 : 5 + (size_t)time_size);
}

static struct rk_buf zone_file(const char *footer, int leap_count)
{
    struct rk_buf file;
    rk_buf_init(&file);
    put_block(&file, footer != NULL ? '2' : 0, 4, leap_count);
    if (footer == NULL) return file;
    put_block(&file, '2', 8, leap_count);
    rk_buf_printf(&file, "\n%s\n", footer);
    return file;
}

static struct rk_zone *zone_of(const char *footer, enum rk_status expected)
{
    struct rk_zone *zone = NULL;
    struct rk_buf file = zone_file(footer, 0);
    assert_int_equal(rk_zone_new(&zone, rk_buf_slice(&file)), expected);
    rk_buf_fini(&file);
    return zone;
}

/* "2027-03-28 01:00" or "2027-03-28 01:00:05", in UTC. */
static int64_t time_of(const char *text)
{
    long parts[6] = {0};
    for (size_t i = 0; i < COUNT_OF(parts) && *text != '\0'; i++) {
        char *end;
        parts[i] = strtol(text, &end, 10);
        text = *end != '\0' ? end + 1 : end;
    }
    struct rk_date date = {(int)parts[0], (int)parts[1], (int)parts[2]};
    return rk_day_number(date) * RK_DAY_SECONDS + parts[3] * 3600 + parts[4] * 60 +
           parts[5];
}

static void test_dates(void **state)
{
    (void)state;
    assert_int_equal(time_of("2027-03-28 01:00"), 1806195600);
    assert_int_equal(rk_weekday(rk_day_of(1806195600)), 0);
    int64_t number = rk_day_number((struct rk_date){1900, 1, 1});
    for (struct rk_date date = {1900, 1, 1}; date.year < 2400; date.year++)
        for (date.month = 1; date.month <= 12; date.month++)
            for (date.day = 1; date.day <= rk_month_length(date.year, date.month);
                 date.day++) {
                struct rk_date found = rk_date_of(number++);
                assert_memory_equal(&found, &date, sizeof(date));
            }
}

static const struct {
    const char *expression, *zone;
    const char *times[4]; /* each is the next firing time after the one before it */
} firings[] = {
    {"*/20 9-10 * * *",
     "UTC0",
     {"2027-01-01 10:21", "2027-01-01 10:40", "2027-01-02 09:00"}},
    {"10/25 * * * * *",
     "UTC0",
     {"2027-01-01", "2027-01-01 00:00:10", "2027-01-01 00:00:35"}},
    {" @Weekly ", "UTC0", {"2027-01-01", "2027-01-03", "2027-01-10"}},
    {"0 0 * feb-MAR 7", "UTC0", {"2027-03-22", "2027-03-28", "2028-02-06"}},
    {"0 0 13 * fri", "UTC0", {"2027-01-02", "2027-01-08", "2027-01-13", "2027-01-15"}},
    {"0 0 */2 * fri", "UTC0", {"2027-01-02", "2027-01-15", "2027-01-29"}},
    {"0 0 L * *", "UTC0", {"2028-01-31", "2028-02-29", "2028-03-31"}},
    {"0 0 LW * *", "UTC0", {"2027-01-01", "2027-01-29", "2027-02-26", "2027-03-31"}},
    {"0 0 * * 5L,MON#2", "UTC0", {"2027-01-01", "2027-01-11", "2027-01-29"}},
    {"0 0 29 2 */7", "UTC0", {"2060-03-01", "2088-02-29", "2128-02-29"}},
    /* A fixed time that is skipped fires when the clock jumps, and only once. */
    {"15,30 2 * * *", BERLIN, {"2027-03-27 12:00", "2027-03-28 01:00", "2027-03-29 00:15"}},
    {"15 2 * * *", BERLIN, {"2027-03-28 00:59:59", "2027-03-28 01:00"}},
    {"15 2 * * *", LORD_HOWE, {"2027-10-02", "2027-10-02 15:30", "2027-10-03 15:15"}},
    {"@daily", HAVANA, {"2027-03-13 12:00", "2027-03-14 05:00", "2027-03-15 04:00"}},
    /* A fixed time that is repeated fires the first time. */
    {"30 2 * * *", BERLIN, {"2027-10-30 12:00", "2027-10-31 00:30", "2027-11-01 01:30"}},
    {"30 2 * * *", BERLIN, {"2027-10-31 01:10", "2027-11-01 01:30"}},
    /* Seconds change neither rule. */
    {"5 30 2 * * *",
     BERLIN,
     {"2027-03-27 12:00", "2027-03-28 01:00", "2027-03-29 00:30:05"}},
    {"0 30 2 * * *", BERLIN, {"2027-10-31", "2027-10-31 00:30", "2027-11-01 01:30"}},
    {"*/30 30 2 * * *",
     BERLIN,
     {"2027-10-31 00:30", "2027-10-31 00:30:30", "2027-11-01 01:30"}},
    /* With a wildcard in the minute or hour, the clock decides. */
    {"*/30 2 * * *", BERLIN, {"2027-03-27 12:00", "2027-03-29 00:00"}},
    {"30 * * * *", BERLIN, {"2027-10-31", "2027-10-31 00:30", "2027-10-31 01:30"}},
    {"0 30 * * * *", BERLIN, {"2027-10-31", "2027-10-31 00:30", "2027-10-31 01:30"}},
    {"0 */3 * * *", LORD_HOWE, {"2027-04-03 13:00", "2027-04-03 16:30"}},
    {"0 */4 * * SUN", HAVANA, {"2027-03-13 12:00", "2027-03-14 08:00"}},
    {"* 2 * 3 0L", BERLIN, {"2027-01-01", "1970-01-01"}},
};

static void test_firing_times(void **state)
{
    (void)state;
    char error[RK_CRON_ERROR_SIZE];
    struct rk_cron cron;
    for (size_t i = 0; i < COUNT_OF(firings); i++) {
        const char *const *times = firings[i].times;
        struct rk_zone *zone = zone_of(firings[i].zone, RK_OK);
        assert_int_equal(
            rk_cron_parse(&cron, rk_slice_of_string(firings[i].expression), error), RK_OK);
        for (size_t j = 1; j < COUNT_OF(firings[i].times) && times[j] != NULL; j++) {
            uint64_t next =
                rk_cron_next(&cron, zone, (uint64_t)time_of(times[j - 1]) * 1000 + 999);
            if (next != (uint64_t)time_of(times[j]) * 1000)
                fail_msg("\"%s\" fires at %llu instead of %s", firings[i].expression,
                         (unsigned long long)next, times[j]);
        }
        assert_int_equal(rk_cron_next(&cron, zone, UINT64_MAX), 0);
        rk_zone_free(zone);
    }
}

static void test_errors(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"* * * *", "but found 4"},
        {"* * * * * * *", "but found 7"},
        {"@reboot", "unknown shortcut"},
        {"60 * * * *", "invalid minute \"60\": use 0-59"},
        {"60 * * * * *", "invalid second \"60\""},
        {"0 1,24 * * *", "invalid hour \"24\""},
        {"0 1, * * *", "invalid hour \"\""},
        {"0 0 0 * *", "invalid day-of-month \"0\": use 1-31, L or LW"},
        {"0 0 1 june *", "invalid month \"june\": use 1-12 or JAN-DEC"},
        {"0 0 * * 4294967297", "invalid day-of-week \"4294967297\""},
        {"0 22-2 * * *", "write 22-23,0-2"},
        {"0 9 * * MON-SUN", "write 1-7"},
        {"0 9 * * FRI-MON", "write 5-7,0-1"},
        {"0 0 12 * * ?", "invalid day-of-week \"?\": use *"},
        {"CRON_TZ=Europe/Berlin 0 2 * * *", "pass the zone in timezone"},
        {"TZ=UTC @daily", "pass the zone in timezone"},
        {"*/0 * * * *", "the step"},
        {"*/61 * * * * *", "at most 60"},
        {"5-50/61 * * * *", "at most 60"},
        {"0 */25 * * *", "at most 24"},
        {"0 0 */32 * *", "at most 31"},
        {"0 0 1 */13 *", "at most 12"},
        {"0 0 * * */8", "at most 7"},
        {"0 0 * * 1#6", "must be 1-5"},
        {"0 0 30 2 *", "never fires"},
        {"0 0 */20 * 1#2", "never fires"},
    };
    char error[RK_CRON_ERROR_SIZE];
    struct rk_cron cron;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        assert_int_equal(rk_cron_parse(&cron, rk_slice_of_string(cases[i][0]), error),
                         RK_EINVAL);
        if (strstr(error, cases[i][1]) == NULL) fail_msg("%s: %s", cases[i][0], error);
    }
}

static void test_large_steps(void **state)
{
    (void)state;
    char error[RK_CRON_ERROR_SIZE];
    struct rk_cron cron;
    struct rk_slice largest = RK_SLICE_LITERAL("*/60 */60 */24 */31 */12 */7");
    assert_int_equal(rk_cron_parse(&cron, largest, error), RK_OK);
    struct rk_slice stored = RK_SLICE_LITERAL("*/90 * * * *");
    assert_int_equal(rk_cron_parse_stored(&cron, stored, error), RK_OK);
    assert_int_equal(cron.minutes, 1);
}

static void test_zone_rules(void **state)
{
    (void)state;
    static const struct {
        const char *footer, *time;
        int offset;
        const char *end;
    } cases[] = {
        {BERLIN, "1970-01-01", 3600, "1970-01-01 00:16:40"},
        {"IST-1GMT0,M10.5.0,M3.5.0/1", "2027-01-01", 0, "2027-03-28 01:00"},
        {"<-02>2<-01>,M3.5.0/-1,M10.5.0/0", "2027-01-01", -7200, "2027-03-28 01:00"},
        {"IST-2IDT,M3.4.4/26,M10.5.0", "2027-01-01", 7200, "2027-03-26 00:00"},
        {"AAA0BBB,J60/0,300", "2028-01-01", 0, "2028-03-01"},
        {"AAA0BBB,59/0,300", "2028-01-01", 0, "2028-02-29"},
        {"EST5EDT,0/0,J365/25", "2027-01-01 05:00", -14400, "2028-01-01 05:00"},
        {"<+0545>-5:45", "2027-01-01", 20700, NULL},
        {"", "2027-01-01", 7200, NULL},
        {NULL, "2027-01-01", 7200, NULL},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct rk_zone *zone = zone_of(cases[i].footer, RK_OK);
        struct rk_zone_span span = rk_zone_span_at(zone, time_of(cases[i].time));
        assert_int_equal(span.offset, cases[i].offset);
        assert_int_equal(span.end,
                         cases[i].end != NULL ? time_of(cases[i].end) : INT64_MAX);
        rk_zone_free(zone);
    }
}

static void test_bad_zones(void **state)
{
    (void)state;
    static const char *const footers[] = {
        "CET", "CET-25", "CET-1CEST", "<A-1", "A1B,M13.1.0,M1.1.0", "A1B,0,1x"};
    for (size_t i = 0; i < COUNT_OF(footers); i++)
        (void)zone_of(footers[i], RK_EPROTO);
    struct rk_zone *zone;
    struct rk_buf file = zone_file(BERLIN, 0), leaping = zone_file(BERLIN, 1);
    for (size_t size = 0; size < file.size; size++)
        assert_int_equal(rk_zone_new(&zone, rk_slice_of(file.data, size)), RK_EPROTO);
    assert_int_equal(rk_zone_new(&zone, rk_buf_slice(&leaping)), RK_EUNSUPPORTED);
    rk_buf_fini(&file);
    rk_buf_fini(&leaping);
}

static void test_zone_names(void **state)
{
    (void)state;
    static const char *const valid[] = {"Etc/GMT+5", "America/Port-au-Prince", "EST5EDT",
                                        "America/Argentina/Rio_Gallegos"};
    static const char *const invalid[] = {"",        "/UTC",      "../UTC",    "Etc/../UTC",
                                          "Europe/", "Etc//UTC",  "localtime", "right/UTC",
                                          "A.B",     "Europe/A B"};
    for (size_t i = 0; i < COUNT_OF(valid); i++)
        assert_true(rk_zone_name_is_valid(rk_slice_of_string(valid[i])));
    for (size_t i = 0; i < COUNT_OF(invalid); i++)
        assert_false(rk_zone_name_is_valid(rk_slice_of_string(invalid[i])));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_dates),      cmocka_unit_test(test_firing_times),
        cmocka_unit_test(test_errors),     cmocka_unit_test(test_large_steps),
        cmocka_unit_test(test_zone_rules), cmocka_unit_test(test_bad_zones),
        cmocka_unit_test(test_zone_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
