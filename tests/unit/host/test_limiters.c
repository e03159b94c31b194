/* The arithmetic, the idempotency records and the memory limits of rate limiters. */
#include "host/shard/services/limiters.h"

#include "base/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { MEMORY = 1 << 20, BILLION = 1000000000 };
#define MONTH_MS UINT64_C(2592000000)

static int setup(void **state)
{
    static struct rk_limiters limiters;
    rk_limiters_init(&limiters, MEMORY);
    *state = &limiters;
    return 0;
}

static int teardown(void **state)
{
    struct rk_limiters *limiters = *state;
    rk_limiters_fini(limiters);
    return limiters->bytes != 0 || limiters->receipt_bytes != 0;
}

static struct rk_take take_of(uint64_t rate, uint64_t per_ms, uint64_t burst)
{
    return (struct rk_take){
        .name = RK_SLICE_LITERAL("api"), .limit = {rate, per_ms, burst, 1}, .now_ms = 5000};
}

static struct rk_take_result run(void **state, const struct rk_take *take)
{
    struct rk_take_result result;
    assert_int_equal(rk_limiters_take(&result, *state, take), RK_OK);
    return result;
}

static uint64_t drain(void **state, const struct rk_take *take)
{
    uint64_t count = 0;
    while (count <= take->limit.burst && run(state, take).is_allowed)
        count++;
    return count;
}

static void test_retry_after_is_exact(void **state)
{
    struct rk_take take = take_of(3, 1000, 2);
    assert_int_equal(run(state, &take).remaining, 1);
    assert_int_equal(run(state, &take).remaining, 0);
    assert_int_equal(run(state, &take).retry_after_ms, 334);
    take.now_ms += 333;
    assert_int_equal(run(state, &take).retry_after_ms, 1);
    take.now_ms++;
    assert_int_equal(drain(state, &take), 1);
}

static void test_rates_do_not_drift(void **state)
{
    const uint64_t rates[] = {7, 999, 1001, 2500, 33333};
    for (size_t i = 0; i < sizeof(rates) / sizeof(rates[0]); i++) {
        struct rk_take take = take_of(rates[i], 1000, 50);
        uint64_t granted = 0;
        take.name = rk_slice_of(&rates[i], sizeof(rates[i]));
        for (int ms = 0; ms <= 3000; ms++, take.now_ms++)
            granted += drain(state, &take);
        assert_int_equal(granted, 50 + 3 * rates[i]);
    }
}

static void test_largest_numbers(void **state)
{
    struct rk_take take = take_of(1, MONTH_MS, BILLION);
    take.limit.cost = BILLION;
    assert_true(run(state, &take).is_allowed);
    assert_int_equal(run(state, &take).retry_after_ms, MONTH_MS * BILLION);
    take.limit.rate = BILLION;
    assert_int_equal(run(state, &take).retry_after_ms, MONTH_MS);
    take.now_ms += 100 * MONTH_MS;
    assert_true(run(state, &take).is_allowed);
}

static void test_cost_zero_only_reads(void **state)
{
    struct rk_limiters *limiters = *state;
    struct rk_take take = take_of(1, 1000, 2), read = take;
    read.limit.cost = 0;
    assert_int_equal(run(state, &read).remaining, 2);
    assert_int_equal(limiters->by_name.count, 0);
    assert_int_equal(drain(state, &take), 2);
    assert_false(run(state, &read).is_allowed);
    assert_int_equal(run(state, &read).retry_after_ms, 1000);
}

static void test_changed_parameters_keep_taken_tokens(void **state)
{
    struct rk_take take = take_of(10, 1000, 10);
    assert_int_equal(drain(state, &take), 10);
    take = take_of(10, 1000, 15);
    assert_int_equal(drain(state, &take), 5);
    /* The wait is at most what the previous parameters need to refill. */
    take = take_of(1, 1000, 1);
    assert_int_equal(run(state, &take).retry_after_ms, 1500);
    take.now_ms += 1500;
    assert_int_equal(drain(state, &take), 1);
}

/* A granted take refills the time since the previous grant at its own rate, so a slower one
 * forfeits the difference. The limiter grants all other tokens of the highest rate. */
static void test_mixed_parameters_stay_below_the_largest(void **state)
{
    struct rk_random random;
    uint64_t granted = 0, granted_ms = 0, forfeited = 0; /* in 1/700 of a token */
    rk_random_init(&random, 1);
    for (uint64_t ms = 0; ms <= 10000; ms++) {
        uint64_t scale = 1 + rk_random_next(&random) % 7;
        struct rk_take take =
            take_of(ms % 2 == 0 ? 70 : 10 * scale, 700, 1 + rk_random_next(&random) % 50);
        take.now_ms += ms;
        uint64_t count = drain(state, &take);
        if (count == 0) continue;
        granted += 700 * count;
        forfeited += (70 - take.limit.rate) * (ms - granted_ms);
        granted_ms = ms;
    }
    assert_in_range((granted + forfeited) / 700, 1000, 1000 + 50);
}

static void test_each_period_has_its_own_limiter(void **state)
{
    struct rk_take second = take_of(100, 1000, 100), day = take_of(5, 86400000, 5);
    uint64_t passed = 0;
    for (int i = 0; i < 30; i++) {
        second.now_ms = day.now_ms += 100;
        passed += run(state, &second).is_allowed && run(state, &day).is_allowed;
    }
    assert_int_equal(passed, 5);
}

static void test_a_fifth_period_waits_for_a_refilled_one(void **state)
{
    struct rk_take_result result;
    for (uint64_t n = 1; n <= RK_LIMIT_PERIODS_MAX; n++) {
        const struct rk_take take = take_of(1, n * 10000, 1);
        assert_int_equal(drain(state, &take), 1);
    }
    struct rk_take fifth = take_of(1, 90000, 1), second = take_of(1, 20000, 1);
    assert_int_equal(rk_limiters_take(&result, *state, &fifth), RK_ERANGE);
    second.now_ms = fifth.now_ms += 10000 + RK_LIMITERS_LATE_MS;
    assert_int_equal(drain(state, &fifth), 1);
    assert_int_equal(drain(state, &second), 0);
}

static void test_a_retry_takes_once(void **state)
{
    struct rk_limiters *limiters = *state;
    struct rk_take take = take_of(1, MONTH_MS, 10000);
    const uint64_t seqs[] = {3, 1, 2, 1, 3, 2},
                   left[] = {9999, 9998, 9997, 9998, 9999, 9997};
    take.client = RK_SLICE_LITERAL("c");
    for (size_t i = 0; i < 6; i++) {
        take.seq = seqs[i];
        assert_int_equal(run(state, &take).remaining, left[i]);
    }
    take.limit.cost = 2; /* another request under the same ID */
    assert_int_equal(run(state, &take).remaining, 9995);
    uint64_t bytes = limiters->receipt_bytes;
    for (take.seq = 4; take.seq < 1000; take.seq++) {
        take.first_unanswered = take.seq;
        assert_true(run(state, &take).is_allowed);
    }
    assert_true(limiters->receipt_bytes < bytes);
    rk_limiters_sweep(limiters, take.now_ms + RK_LIMITERS_RECEIPT_MS, 10);
    assert_int_equal(limiters->receipt_bytes, 0);
}

static void test_an_owner_cannot_push_out_another(void **state)
{
    struct rk_limiters *limiters = *state;
    struct rk_take quiet = take_of(1, 1000, 5), noisy = quiet;
    struct rk_take_result result;
    enum rk_status status = RK_OK;
    char name[16];
    quiet.client = RK_SLICE_LITERAL("quiet");
    quiet.seq = noisy.seq = noisy.owner = 1;
    assert_int_equal(run(state, &quiet).remaining, 4);
    for (int i = 0; i < MEMORY && status == RK_OK; i++) {
        noisy.name = rk_slice_of(name, (size_t)snprintf(name, sizeof(name), "%d", i));
        noisy.client = noisy.name;
        status = rk_limiters_take(&result, limiters, &noisy);
    }
    assert_int_equal(status, RK_EFULL);
    assert_in_range(limiters->bytes, MEMORY / 2 - 1000, MEMORY / 2 + 1000);
    assert_true(limiters->receipt_bytes < MEMORY / 4);
    assert_int_equal(run(state, &quiet).remaining, 4);
    quiet.seq++;
    assert_int_equal(run(state, &quiet).remaining, 3);
    quiet.name = RK_SLICE_LITERAL("another");
    assert_true(run(state, &quiet).is_allowed);

    rk_limiters_sweep(limiters, quiet.now_ms + 1000 + RK_LIMITERS_LATE_MS, MEMORY);
    assert_int_equal(limiters->by_name.count, 1); /* "api" needs two seconds to refill */
    assert_true(run(state, &noisy).is_allowed);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_retry_after_is_exact),
        TEST(test_rates_do_not_drift),
        TEST(test_largest_numbers),
        TEST(test_cost_zero_only_reads),
        TEST(test_changed_parameters_keep_taken_tokens),
        TEST(test_mixed_parameters_stay_below_the_largest),
        TEST(test_each_period_has_its_own_limiter),
        TEST(test_a_fifth_period_waits_for_a_refilled_one),
        TEST(test_a_retry_takes_once),
        TEST(test_an_owner_cannot_push_out_another),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
