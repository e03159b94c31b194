/* Finished job sets on a node that is short of memory. The reported use does not fall, so
 * each test shows all that the sets ever give up. */
#include "../cluster.h"

#include "api/jobset.h"
#include "state/resources.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum {
    LIMIT = 500000,
    HALF = LIMIT / 100 * RK_HIGH / 2,
    SET_BYTES_MAX = 5000,
    TEXT_SIZE = 8192,
};

static struct cluster *cluster;

static int setup(void **state)
{
    (void)state;
    cluster = cluster_new((struct cluster_options){.nodes = 3, .groups = 3});
    cluster_settle(cluster, 5000);
    cluster_run(cluster, 3000); /* the newest machine version */
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_free(cluster);
    return 0;
}

static void report_use(uint64_t percent)
{
    const uint64_t figures[RK_FIGURE_COUNT] = {
        [RK_FIGURE_MEMORY_USED] = LIMIT / 100 * percent, [RK_FIGURE_MEMORY_BOUND] = LIMIT};
    rk_host_set_figures(cluster->nodes[1].host, figures);
    cluster_run(cluster, 3000);
}

__attribute__((format(printf, 2, 3))) static const struct rk_reply *
ask(enum rk_op op, const char *format, ...)
{
    char text[TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    return cluster_ask(cluster, 0, op, text);
}

static const struct rk_reply *on_set(enum rk_op op, const char *topic, int number)
{
    return ask(op, "{\"topic\":\"%s\",\"name\":\"%d\"}", topic, number);
}

/* Each set has one job with a result of that size. */
static void run_sets(const char *topic, int count, int size, bool is_sealed)
{
    for (int i = 0; i < count; i++) {
        assert_true(on_set(RK_OP_JOBSET_OPEN, topic, i)->created);
        ask(RK_OP_QUEUE_PUBLISH, "{\"topic\":\"%s\",\"jobset\":\"%d\",\"data\":1}", topic,
            i);
        if (is_sealed) assert_int_equal(on_set(RK_OP_JOBSET_SEAL, topic, i)->status, RK_OK);
        struct rk_slice id =
            ask(RK_OP_QUEUE_CONSUME, "{\"topic\":\"%s\"}", topic)->messages->id;
        assert_int_equal(ask(RK_OP_QUEUE_ACK, "{\"id\":\"%.*s\",\"value\":\"%0*d\"}",
                             (int)id.size, (const char *)id.data, size, 0)
                             ->status,
                         RK_OK);
    }
}

static uint64_t held_bytes(bool is_spare)
{
    uint64_t bytes = 0;
    for (uint32_t id = 1; id <= cluster->groups; id++)
        bytes +=
            rk_machine_set_bytes(rk_host_machine(cluster->nodes[0].host, id), is_spare);
    return bytes;
}

static void check_sets(const char *topic, int count, enum rk_op op)
{
    for (int i = 0; i < count; i++)
        assert_int_equal(on_set(op, topic, i)->status, RK_OK);
}

static void test_sets_below_half_stay_on_a_full_node(void **state)
{
    (void)state;
    run_sets("parts", 69, 2000, true);
    run_sets("running", 50, 4000, false);
    assert_in_range(held_bytes(true), HALF - SET_BYTES_MAX, HALF);
    report_use(RK_FULL);
    assert_int_equal(ask(RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t\",\"data\":1}")->status,
                     RK_EFULL);
    check_sets("parts", 69, RK_OP_JOBSET_RESULTS);
}

static void test_sets_beside_other_data_lose_results_only_to_a_write(void **state)
{
    (void)state;
    run_sets("parts", 69, 2000, true);
    report_use(RK_HIGH);
    check_sets("parts", 69, RK_OP_JOBSET_RESULTS);
    for (int i = 0; i < 3; i++)
        ask(RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t\",\"data\":\"%07000d\"}", 0);
    assert_in_range(held_bytes(true), LIMIT / 20 - SET_BYTES_MAX, LIMIT / 20);
    check_sets("parts", 69, RK_OP_JOBSET_INFO);
}

static void test_results_go_only_just_before_writes_are_rejected(void **state)
{
    (void)state;
    run_sets("parts", 120, 2000, true);
    report_use(RK_NEAR_HIGH - 1);
    check_sets("parts", 120, RK_OP_JOBSET_RESULTS);
    report_use(RK_NEAR_HIGH + 1);
    assert_in_range(held_bytes(true) + held_bytes(false), HALF - SET_BYTES_MAX, HALF);
    check_sets("parts", 120, RK_OP_JOBSET_INFO);
    assert_int_equal(on_set(RK_OP_JOBSET_RESULTS, "parts", 0)->status, RK_EGONE);
    assert_int_equal(on_set(RK_OP_JOBSET_RESULTS, "parts", 119)->status, RK_OK);
}

static void test_a_write_that_does_not_fit_waits_for_sets(void **state)
{
    (void)state;
    run_sets("parts", 120, 2000, true);
    report_use(RK_NEAR_HIGH - 1);
    char text[TEXT_SIZE];
    (void)snprintf(text, sizeof(text), "{\"topic\":\"t\",\"data\":\"%07000d\"}", 0);
    uint64_t call = cluster_call(cluster, 0, RK_OP_QUEUE_PUBLISH, text);
    cluster_run(cluster, 500);
    assert_false(cluster_has_answer(cluster, call));
    assert_int_not_equal(held_bytes(false), 0);
    report_use(RK_BUSY);
    assert_int_equal(cluster_answer(cluster, call, 1000)->status, RK_OK);
}

static void test_names_go_only_as_far_as_they_alone_exceed_half(void **state)
{
    (void)state;
    run_sets("parts", 600, 1, true);
    report_use(RK_HIGH);
    assert_in_range(held_bytes(false), HALF - SET_BYTES_MAX, HALF);
    assert_int_equal(on_set(RK_OP_JOBSET_INFO, "parts", 0)->status, RK_ENOENT);
    assert_true(on_set(RK_OP_JOBSET_INFO, "parts", 200)->jobset->shrunk);
    report_use(RK_NEAR_HIGH - 1);
    assert_int_equal(on_set(RK_OP_JOBSET_OPEN, "parts", 0)->status, RK_EGONE);
}

static void test_markers_stop_new_sets_but_no_publisher(void **state)
{
    (void)state;
    enum { KEPT = HALF + RK_JOBSET_KEPT_SIZE };
    int count = 0;
    for (; on_set(RK_OP_JOBSET_OPEN, "parts", count)->status == RK_OK; count++) {
        assert_in_range(count, 0, 8000);
        assert_int_equal(on_set(RK_OP_JOBSET_SEAL, "parts", count)->status, RK_OK);
        if (count % 1000 != 999) continue;
        for (int i = 0; i < 100 && held_bytes(false) + held_bytes(true) > KEPT; i++)
            report_use(RK_HIGH);
        report_use(RK_NEAR_HIGH / 2);
    }
    assert_in_range(count, 4000, 8000);
    assert_int_equal(on_set(RK_OP_JOBSET_OPEN, "other", 0)->status, RK_EFULL);
    assert_int_equal(on_set(RK_OP_JOBSET_OPEN, "parts", 0)->status, RK_EGONE);
    assert_int_equal(on_set(RK_OP_JOBSET_OPEN, "parts", count - 1)->status, RK_OK);
    assert_int_equal(ask(RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t\",\"data\":1}")->status,
                     RK_OK);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_sets_below_half_stay_on_a_full_node),
        TEST(test_sets_beside_other_data_lose_results_only_to_a_write),
        TEST(test_results_go_only_just_before_writes_are_rejected),
        TEST(test_a_write_that_does_not_fit_waits_for_sets),
        TEST(test_names_go_only_as_far_as_they_alone_exceed_half),
        TEST(test_markers_stop_new_sets_but_no_publisher),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
