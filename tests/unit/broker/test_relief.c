/* A quota's eviction of job sets. This file replaces the rest of the broker. */
#include "broker/quotas/quotas.h"

#include "state/machine.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { LIMIT = 1000000 };

/* The request in flight. `done` is NULL if there is none. */
static struct {
    struct rk_request request;
    rk_broker_done done;
    void *context;
} sent;

uint64_t rk_broker_send(struct rk_broker *broker, const struct rk_request *request,
                        rk_broker_done done, void *context)
{
    (void)broker;
    assert_null(sent.done);
    sent.request = *request;
    sent.done = done;
    sent.context = context;
    return 1;
}

uint64_t rk_broker_now(const struct rk_broker *broker)
{
    (void)broker;
    return 1;
}

struct rk_amount rk_quota_usage(const struct rk_quota_state *quota)
{
    return quota->max;
}

void rk_gauge_want(struct rk_gauge *gauge)
{
    gauge->is_wanted = true;
}

bool rk_gauge_await(struct rk_gauge *gauge, uint64_t epoch)
{
    return gauge->epoch <= epoch;
}

static void respond(enum rk_op op, struct rk_reply reply)
{
    rk_broker_done done = sent.done;
    assert_non_null(done);
    assert_int_equal(sent.request.op, op);
    sent.done = NULL;
    done(sent.context, &reply);
}

static struct rk_quota_state quota;

/* A full quota in which the topic `results` has most spare sets, and `names` most shrunk
 * ones. */
static void measure(uint64_t spare_bytes, uint64_t shrunk_bytes)
{
    static struct rk_quotas_module module;
    struct rk_jobset_line holders[] = {
        {.topic = RK_SLICE_LITERAL("few"), .bytes = 1},
        {.topic = RK_SLICE_LITERAL("names"), .bytes = 9, .shrunk = true},
        {.topic = RK_SLICE_LITERAL("results"), .bytes = 5},
        {.topic = RK_SLICE_LITERAL("few"), .bytes = 2, .shrunk = true},
    };
    module.epoch = 1;
    quota = (struct rk_quota_state){
        .module = &module,
        .max.bytes = LIMIT,
        .gauges[RK_QUOTA_TOPICS] = {.epoch = 1, .measured.bytes = LIMIT}};
    sent.done = NULL;
    rk_quota_note_sets(&quota, &(struct rk_reply){.version = spare_bytes,
                                                  .number_value = (int64_t)shrunk_bytes,
                                                  .jobsets = holders,
                                                  .jobset_count = 4});
}

static void check_sent(const char *topic, bool retain, uint64_t bytes)
{
    assert_non_null(sent.done);
    assert_true(rk_slice_is_equal(sent.request.topic, rk_slice_of_string(topic)));
    assert_int_equal(sent.request.retain, retain);
    assert_int_equal(sent.request.number, bytes);
}

static void
test_sets_within_half_of_the_quota_lose_results_only_to_other_areas(void **state)
{
    (void)state;
    measure(LIMIT / 4, LIMIT / 4);
    quota.gauges[RK_QUOTA_TOPICS].measured.bytes = LIMIT / 2;
    assert_true(rk_quota_awaits_relief(&quota, 100));
    check_sent("results", true, 100 + LIMIT / RK_QUOTA_SLICES);
    measure(LIMIT / 4, LIMIT / 4);
    assert_false(rk_quota_awaits_relief(&quota, 100));
    assert_null(sent.done);
}

static void test_the_topic_with_the_most_gives_way(void **state)
{
    (void)state;
    measure(LIMIT / 2, LIMIT / 2);
    assert_true(rk_quota_awaits_relief(&quota, 100));
    check_sent("results", true, 100 + LIMIT / RK_QUOTA_SLICES);
    measure(LIMIT / 4, LIMIT / 2 + 700);
    assert_true(rk_quota_awaits_relief(&quota, 100));
    check_sent("names", false, 700);
}

static void test_the_next_eviction_needs_a_new_measurement(void **state)
{
    (void)state;
    measure(LIMIT, 0);
    assert_true(rk_quota_awaits_relief(&quota, 100));
    respond(RK_OP_SETS_RECLAIM, (struct rk_reply){.count = 1});
    assert_true(rk_quota_awaits_relief(&quota, 100));
    assert_null(sent.done);
    quota.gauges[RK_QUOTA_TOPICS].epoch++;
    assert_true(rk_quota_awaits_relief(&quota, 100));
    assert_non_null(sent.done);
}

static void test_a_failed_request_ends_the_eviction(void **state)
{
    (void)state;
    measure(LIMIT, 0);
    assert_true(rk_quota_awaits_relief(&quota, 100));
    respond(RK_OP_SETS_RECLAIM, (struct rk_reply){.status = RK_EBUSY});
    assert_false(rk_quota_awaits_relief(&quota, 100));
    assert_null(sent.done);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(
            test_sets_within_half_of_the_quota_lose_results_only_to_other_areas),
        cmocka_unit_test(test_the_topic_with_the_most_gives_way),
        cmocka_unit_test(test_the_next_eviction_needs_a_new_measurement),
        cmocka_unit_test(test_a_failed_request_ends_the_eviction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
