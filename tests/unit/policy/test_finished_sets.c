/* What finished job sets give up for a write that does not fit. */
#include "policy/finished_sets.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { ABOUT_TO = false, REJECTS = true, DELETE = false, SHRINK = true };

/* The limit is 1,000, of which data can fill 900. */
static const struct situation {
    const char *name;
    struct rk_finished_sets held;
    uint64_t live_bytes;
    bool is_rejected;
    struct rk_set_eviction step; /* if 900 bytes are wanted */
} situations[] = {
    /* Above half, without waiting for a rejection. */
    {"sets have filled the memory", {800, 0}, 0, ABOUT_TO, {350, SHRINK}},
    {"sets hold just half", {450, 0}, 0, ABOUT_TO, {0, SHRINK}},
    {"sets hold one byte more", {451, 0}, 0, ABOUT_TO, {1, SHRINK}},
    {"names count toward the half", {400, 450}, 0, ABOUT_TO, {400, SHRINK}},
    {"sets without results have filled it", {10, 800}, 0, ABOUT_TO, {350, DELETE}},
    {"names go before new results", {400, 470}, 0, REJECTS, {20, DELETE}},

    /* Below half. */
    {"a report beside a cache that rejects nothing", {100, 0}, 0, ABOUT_TO, {0, SHRINK}},
    {"uploads beside a cache that holds half", {420, 0}, 5, REJECTS, {370, SHRINK}},
    {"a few results beside a full cache", {50, 0}, 0, REJECTS, {0, SHRINK}},
    {"a few results beside many names", {50, 300}, 0, REJECTS, {0, SHRINK}},
    {"names beside a full cache", {0, 450}, 0, REJECTS, {0, SHRINK}},
    {"a burst of messages", {400, 0}, 500, REJECTS, {0, SHRINK}},
    {"sets that outweigh a backlog", {300, 100}, 200, REJECTS, {200, SHRINK}},

    /* Sets that are running, abandoned or retained for a waiting job, or that have dead
     * letters or unacked steps, are live data. */
    {"only live sets have filled it", {0, 0}, 900, REJECTS, {0, SHRINK}},
    {"a finished stage beside live sets", {100, 50}, 750, REJECTS, {0, SHRINK}},
};

static void test_each_situation(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(situations) / sizeof(situations[0]); i++) {
        const struct situation *one = &situations[i];
        const struct rk_set_shortage shortage = {1000, 900, one->held, one->live_bytes,
                                                 one->is_rejected};
        struct rk_set_eviction step = rk_set_eviction_of(&shortage, 900);
        if (step.bytes != one->step.bytes || step.retain != one->step.retain)
            fail_msg("%s: %d bytes, retain %d", one->name, (int)step.bytes, step.retain);
        assert_int_equal(rk_set_eviction_of(&shortage, 1).bytes, step.bytes != 0);
        assert_int_equal(rk_set_eviction_of(&shortage, 0).bytes, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_situation)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
