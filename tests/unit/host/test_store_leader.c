/* Groups are led by a node that can use the external store, if there is one. */
#include "cluster.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct cluster *cluster;
static uint32_t leader;

static int setup(void **state)
{
    (void)state;
    cluster = cluster_new((struct cluster_options){
        .nodes = 3, .groups = 2, .has_store = true, .is_adaptive = true});
    cluster_settle(cluster, 3000);
    cluster_run(cluster, 10000);
    leader = (uint32_t)cluster_leader(cluster, 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_free(cluster);
    return 0;
}

/* Nodes are counted from the first leader. */
static void set_unusable(uint32_t offset, bool is_unusable)
{
    rk_host_set_store_unusable(cluster->nodes[(leader + offset) % 3].host, is_unusable);
}

static void test_the_only_node_with_the_store_takes_over_and_stays(void **state)
{
    (void)state;
    set_unusable(0, true);
    set_unusable(1, true);
    cluster_run(cluster, 9000);
    assert_int_equal(cluster_leader(cluster, 0), leader);
    for (int i = 0; i < 15; i++) {
        cluster_run(cluster, 2000);
        for (uint32_t group = 0; group <= 2; group++)
            assert_int_equal(cluster_leader(cluster, group), (leader + 2) % 3);
    }
}

static void test_an_outage_of_the_store_changes_no_leader(void **state)
{
    (void)state;
    for (uint32_t offset = 0; offset < 3; offset++) {
        set_unusable(offset, true);
        cluster_run(cluster, 3000); /* each node notices it at its own time */
    }
    for (int i = 0; i < 30; i++) {
        cluster_run(cluster, 1000);
        assert_int_equal(cluster_leader(cluster, 0), leader);
    }
}

/* Each node reconnects after its own backoff. */
static void test_the_leader_may_be_the_last_to_see_the_store_return(void **state)
{
    (void)state;
    for (uint32_t offset = 0; offset < 3; offset++)
        set_unusable(offset, true);
    cluster_run(cluster, 30000);
    for (uint32_t offset = 3; offset-- > 0;) {
        set_unusable(offset, false);
        cluster_run(cluster, 3000);
        assert_int_equal(cluster_leader(cluster, 0), leader);
    }
}

static void test_a_leader_that_stays_without_the_store_hands_over(void **state)
{
    (void)state;
    for (uint32_t offset = 0; offset < 3; offset++)
        set_unusable(offset, true);
    cluster_run(cluster, 30000);
    set_unusable(2, false);
    for (int i = 0; i < 6; i++) { /* a member whose connection flaps does not delay it */
        cluster_run(cluster, 2000);
        set_unusable(1, i % 2 != 0);
    }
    assert_int_not_equal(cluster_leader(cluster, 0), leader);
}

static void test_recurring_shared_outages_do_not_keep_such_a_leader(void **state)
{
    (void)state;
    set_unusable(0, true);
    for (int i = 0; i < 8; i++) {
        set_unusable(1, i % 2 == 0);
        set_unusable(2, i % 2 == 0);
        cluster_run(cluster, i % 2 == 0 ? 2000 : 4000);
    }
    assert_int_not_equal(cluster_leader(cluster, 0), leader);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_only_node_with_the_store_takes_over_and_stays),
        TEST(test_an_outage_of_the_store_changes_no_leader),
        TEST(test_the_leader_may_be_the_last_to_see_the_store_return),
        TEST(test_a_leader_that_stays_without_the_store_hands_over),
        TEST(test_recurring_shared_outages_do_not_keep_such_a_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
