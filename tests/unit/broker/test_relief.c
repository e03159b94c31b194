/* The passes of a quota's eviction of job sets. This file replaces the rest of the broker.
 */
#include "broker/quotas/quotas.h"

#include "state/machine.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { LIMIT = 1 << 20 };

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

uint32_t rk_broker_version(struct rk_broker *broker)
{
    (void)broker;
    return RK_SET_KEYS_VERSION;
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

static void list_topic(void)
{
    struct rk_jobset_line set = {.topic = RK_SLICE_LITERAL("parts")};
    respond(RK_OP_JOBSET_LIST, (struct rk_reply){.jobsets = &set, .jobset_count = 1});
}

/* Runs an eviction in a full quota up to its first request to shrink sets. */
static void start_shrinking(void)
{
    static struct rk_quotas_module module;
    static struct rk_quota_state quota;
    quota =
        (struct rk_quota_state){.module = &module,
                                .max.bytes = LIMIT,
                                .gauges[RK_QUOTA_TOPICS].epoch = 1,
                                .relief = {.set_bytes = LIMIT / 2, .row_bytes = LIMIT / 2}};
    sent.done = NULL;
    assert_true(rk_quota_awaits_relief(&quota, 100));
    list_topic();
    assert_true(sent.request.retain);
}

static void test_sets_are_deleted_when_none_can_shrink(void **state)
{
    (void)state;
    start_shrinking();
    respond(RK_OP_SETS_RECLAIM, (struct rk_reply){.count = 0});
    respond(RK_OP_JOBSET_LIST, (struct rk_reply){.jobset_count = 0});
    list_topic();
    assert_int_equal(sent.request.op, RK_OP_SETS_RECLAIM);
    assert_false(sent.request.retain);
}

static void test_a_failed_request_ends_the_eviction(void **state)
{
    (void)state;
    start_shrinking();
    respond(RK_OP_SETS_RECLAIM, (struct rk_reply){.status = RK_EBUSY});
    assert_null(sent.done);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sets_are_deleted_when_none_can_shrink),
        cmocka_unit_test(test_a_failed_request_ends_the_eviction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
