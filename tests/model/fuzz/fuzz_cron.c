/* Cron expressions: every accepted one fires, and no firing time is skipped. */
#include "fuzz.h"

#include "cron/cron.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char error[RK_CRON_ERROR_SIZE] = "";
    struct rk_cron cron;
    if (rk_cron_parse(&cron, rk_slice_of(data, size), error) != RK_OK) {
        RK_ASSERT(error[0] != '\0');
        return 0;
    }
    uint64_t time = UINT64_C(1800000000000) + size * 86400777;
    for (int i = 0; i < 3; i++) {
        uint64_t next = rk_cron_next(&cron, NULL, time);
        RK_ASSERT(next > time && next % 1000 == 0);
        RK_ASSERT(rk_cron_next(&cron, NULL, next - 1) == next);
        RK_ASSERT(rk_cron_next(&cron, NULL, time + (next - time) / 2) == next);
        time = next;
    }
    return 0;
}
