/* TZif files: every accepted one gives sane offsets, and firing times that move forward. */
#include "fuzz.h"

#include "cron/cron.h"

static void check_firings(const struct rk_zone *zone, const char *expression, uint64_t time)
{
    char error[RK_CRON_ERROR_SIZE];
    struct rk_cron cron;
    RK_ASSERT(rk_cron_parse(&cron, rk_slice_of_string(expression), error) == RK_OK);
    uint64_t next = rk_cron_next(&cron, zone, time);
    RK_ASSERT(next == 0 || next > time);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rk_zone *zone;
    if (rk_zone_new(&zone, rk_slice_of(data, size)) != RK_OK) return 0;
    int64_t time = 1;
    for (int i = 0; i < 8 && time < INT64_C(200000000000); i++) {
        struct rk_zone_span span = rk_zone_span_at(zone, time);
        RK_ASSERT(span.end > time);
        RK_ASSERT(span.offset > -RK_ZONE_OFFSET_MAX && span.offset < RK_ZONE_OFFSET_MAX);
        check_firings(zone, "30 2 * * *", (uint64_t)time * 1000 - 1);
        check_firings(zone, "*/20 0 * * 0", (uint64_t)time * 1000 - 1);
        time = span.end;
    }
    rk_zone_free(zone);
    return 0;
}
