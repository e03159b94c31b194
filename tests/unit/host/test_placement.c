/* Leader placement: when leaders stay together, spread and gather again. */
#include "load.h"

#include "host/node/member.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { NODES = 3, GROUPS = 6 /* with group 0 */, MOVE_MS = 14000 };

static struct cluster *open_cluster(void)
{
    struct cluster *cluster = cluster_new((struct cluster_options){
        .nodes = NODES, .groups = GROUPS - 1, .is_adaptive = true});
    cluster_settle(cluster, 3000);
    return cluster;
}

static uint32_t led_count(const struct cluster *cluster, uint32_t node)
{
    uint32_t count = 0;
    for (uint32_t id = 0; cluster->nodes[node].host != NULL && id < GROUPS; id++)
        count += rk_host_leads(cluster->nodes[node].host, id);
    return count;
}

static uint64_t term_sum(const struct cluster *cluster, uint32_t node)
{
    uint64_t sum = 0;
    for (uint32_t id = 0; id < GROUPS; id++)
        sum += rk_host_term(cluster->nodes[node].host, id);
    return sum;
}

static void expect_reason(struct cluster *cluster, enum rk_placement_reason reason)
{
    for (uint32_t i = 0; i < NODES; i++)
        if (cluster->nodes[i].host != NULL)
            assert_int_equal(cluster_status(cluster, i).placement.reason, reason);
}

/* Returns the node that leads all groups. */
static uint32_t expect_together(struct cluster *cluster)
{
    int leader = cluster_leader(cluster, 0);
    assert_true(leader >= 0);
    assert_int_equal(led_count(cluster, (uint32_t)leader), GROUPS);
    return (uint32_t)leader;
}

static void expect_spread(const struct cluster *cluster)
{
    for (uint32_t i = 0; i < NODES; i++)
        assert_int_equal(led_count(cluster, i), GROUPS / NODES);
}

static void expect_no_election(struct cluster *cluster, uint64_t ms)
{
    uint64_t before = term_sum(cluster, 1);
    cluster_run(cluster, ms);
    assert_int_equal(term_sum(cluster, 1), before);
}

/* The node `busy` reports `cpu`, and all others report `others`. */
static void set_cpu(struct cluster *cluster, uint32_t busy, struct rk_host_cpu cpu,
                    struct rk_host_cpu others)
{
    for (uint32_t i = 0; i < NODES; i++)
        rk_host_set_cpu(cluster->nodes[i].host, i == busy ? cpu : others);
}

static void set_all(struct cluster *cluster, uint32_t used_permille)
{
    struct rk_host_cpu cpu = {used_permille, 0};
    set_cpu(cluster, 0, cpu, cpu);
}

static void overload(struct cluster *cluster, struct rk_host_cpu cpu)
{
    set_cpu(cluster, expect_together(cluster), cpu, (struct rk_host_cpu){200, 10});
    cluster_run(cluster, MOVE_MS);
    expect_reason(cluster, RK_PLACED_BY_HIGH_LOAD);
    expect_spread(cluster);
}

static void restart(struct cluster *cluster, uint32_t node,
                    enum rk_placement_setting setting)
{
    cluster_kill(cluster, node, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_run(cluster, 500);
    cluster->nodes[node].placement = setting;
    cluster_start(cluster, node);
    cluster_run(cluster, MOVE_MS);
}

static void test_leaders_follow_the_load(void **state)
{
    (void)state;
    struct cluster *cluster = open_cluster();
    assert_int_equal(expect_together(cluster), 0);
    overload(cluster, (struct rk_host_cpu){900, 0});
    assert_int_equal(rk_host_metrics(cluster->nodes[2].host)->leaders_spread, 1);
    set_all(cluster, 250); /* each node has CPU to spare, but one would not have enough */
    expect_no_election(cluster, 40000);
    set_all(cluster, 100);
    expect_no_election(cluster, 25000);
    cluster_run(cluster, MOVE_MS);
    expect_reason(cluster, RK_PLACED_BY_LOW_LOAD);

    /* A second overload so soon doubles the time before the next gathering. */
    overload(cluster, (struct rk_host_cpu){900, 0});
    set_all(cluster, 100);
    expect_no_election(cluster, 55000);
    cluster_run(cluster, MOVE_MS);
    expect_together(cluster);
    assert_int_equal(rk_host_metrics(cluster->nodes[2].host)->leaders_spread, 0);
    cluster_free(cluster);
}

static void test_bursts_and_shared_cpus_move_nothing(void **state)
{
    (void)state;
    struct cluster *cluster = open_cluster();
    for (int burst = 0; burst < 3; burst++) {
        set_cpu(cluster, 0, (struct rk_host_cpu){950, 0}, (struct rk_host_cpu){200, 0});
        expect_no_election(cluster, 3000);
        set_all(cluster, 100);
        expect_no_election(cluster, 2000);
    }
    set_cpu(cluster, 0, (struct rk_host_cpu){700, 250}, (struct rk_host_cpu){200, 150});
    expect_no_election(cluster, MOVE_MS);
    set_cpu(cluster, 0, (struct rk_host_cpu){950, 0}, (struct rk_host_cpu){700, 0});
    expect_no_election(cluster, MOVE_MS);
    cluster_free(cluster);
}

static void test_a_throttled_node_gathers_only_what_its_quota_carries(void **state)
{
    (void)state;
    struct cluster *cluster = open_cluster();
    overload(cluster, (struct rk_host_cpu){300, 650});
    set_all(cluster, 150);
    expect_no_election(cluster, 40000);
    set_all(cluster, 50);
    cluster_run(cluster, 30000 + MOVE_MS);
    expect_together(cluster);
    cluster_free(cluster);
}

static void test_the_decision_survives_a_restart_of_its_author(void **state)
{
    (void)state;
    struct cluster *cluster = open_cluster();
    overload(cluster, (struct rk_host_cpu){900, 0});
    set_all(cluster, 400);
    restart(cluster, 0, RK_PLACEMENT_AUTO);
    expect_reason(cluster, RK_PLACED_BY_HIGH_LOAD);
    cluster_run(cluster, RK_ELAPSED_FROM_MS); /* it lost its groups in an election */
    expect_spread(cluster);
    cluster_free(cluster);
}

static void test_a_failover_elects_one_node_which_stays(void **state)
{
    (void)state;
    struct cluster *cluster = open_cluster();
    for (int round = 0; round < 6; round++) {
        cluster_run(cluster, 2500);
        uint32_t old = expect_together(cluster);
        bool is_crash = round % 2 == 0;
        if (is_crash) cluster_kill(cluster, old, RK_MEMFS_CRASH_KEEP_ALL);
        for (uint32_t i = 0; i < NODES && !is_crash; i++)
            if (i != old) cluster_cut(cluster, old, i, true);
        cluster_run(cluster, is_crash ? 100 : 1500);
        if (is_crash) cluster_start(cluster, old);
        for (uint32_t i = 0; i < NODES && !is_crash; i++)
            if (i != old) cluster_cut(cluster, old, i, false);
        cluster_settle(cluster, 3000);
        assert_int_not_equal(expect_together(cluster), old);
    }
    expect_no_election(cluster, MOVE_MS);
    cluster_free(cluster);
}

static void test_differing_settings_give_one_placement(void **state)
{
    (void)state;
    struct cluster *cluster = open_cluster();
    restart(cluster, 1, RK_PLACEMENT_TOGETHER);
    set_cpu(cluster, 0, (struct rk_host_cpu){950, 0}, (struct rk_host_cpu){200, 0});
    expect_no_election(cluster, MOVE_MS);
    expect_reason(cluster, RK_PLACED_BY_TOGETHER);
    restart(cluster, 2, RK_PLACEMENT_SPREAD);
    expect_reason(cluster, RK_PLACED_BY_SPREAD);
    expect_spread(cluster);
    expect_no_election(cluster, MOVE_MS);
    cluster_free(cluster);
}

/* Node 1 never hears of the setting of node 2, and must not undo what node 0 does. */
static void test_nodes_that_disagree_do_not_fight(void **state)
{
    (void)state;
    struct cluster *cluster = open_cluster();
    cluster_cut(cluster, 1, 2, true);
    restart(cluster, 2, RK_PLACEMENT_SPREAD);
    assert_true(cluster_status(cluster, 0).placement.is_spread);
    assert_false(cluster_status(cluster, 1).placement.is_spread);
    uint64_t before = term_sum(cluster, 0);
    cluster_run(cluster, MOVE_MS);
    assert_int_equal(term_sum(cluster, 0), before);
    cluster_free(cluster);
}

static void test_a_manual_transfer_moves_only_its_group(void **state)
{
    (void)state;
    struct cluster *cluster = open_cluster();
    const struct rk_reply *reply =
        cluster_ask(cluster, 0, RK_OP_CLUSTER_TRANSFER, "{\"group\":0,\"to\":\"n3\"}");
    assert_int_equal(reply->status, RK_OK);
    cluster_run(cluster, 100);
    expect_no_election(cluster, MOVE_MS);
    assert_int_equal(cluster_leader(cluster, 0), 2);
    assert_int_equal(led_count(cluster, 0), GROUPS - 1);
    cluster_free(cluster);
}

static void test_leaders_leave_a_skewed_clock_together(void **state)
{
    (void)state;
    struct cluster *cluster = open_cluster();
    cluster->nodes[0].wall_lead_ms = 60000;
    cluster_run(cluster, MOVE_MS);
    assert_int_not_equal(expect_together(cluster), 0);
    cluster_free(cluster);
}

static void test_a_node_that_leads_nothing_knows_the_lag(void **state)
{
    (void)state;
    struct cluster *cluster = open_cluster();
    cluster_run(cluster, 500);
    cluster_kill(cluster, 2, RK_MEMFS_CRASH_KEEP_ALL);
    for (int i = 0; i < 20; i++)
        cluster_ask(cluster, 0, RK_OP_CACHE_PUT, "{\"k\":\"a\",\"v\":1}");
    cluster_run(cluster, 1500);
    assert_int_equal(led_count(cluster, 1), 0);
    struct rk_host_status status = cluster_status(cluster, 1);
    assert_int_equal(cluster_node(&status, "n2")->behind, 0);
    assert_in_range(cluster_node(&status, "n3")->behind, 20, 60);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_leaders_follow_the_load),
        cmocka_unit_test(test_bursts_and_shared_cpus_move_nothing),
        cmocka_unit_test(test_a_throttled_node_gathers_only_what_its_quota_carries),
        cmocka_unit_test(test_the_decision_survives_a_restart_of_its_author),
        cmocka_unit_test(test_a_failover_elects_one_node_which_stays),
        cmocka_unit_test(test_differing_settings_give_one_placement),
        cmocka_unit_test(test_nodes_that_disagree_do_not_fight),
        cmocka_unit_test(test_a_manual_transfer_moves_only_its_group),
        cmocka_unit_test(test_leaders_leave_a_skewed_clock_together),
        cmocka_unit_test(test_a_node_that_leads_nothing_knows_the_lag),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
