/* A node that reports ready accepts every operation, from the first millisecond on. */
#include "cluster.h"
#include "host/hello.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <stdio.h>

#include <cmocka.h>

enum { GROUPS = 3 };

static bool is_ready(struct cluster *cluster, uint32_t node)
{
    struct rk_host_status status;
    rk_host_status(cluster->nodes[node].host, &status);
    return status.has_quorum && status.is_caught_up;
}

/* Stops in the step in which the node becomes ready. */
static void check_ready_at(struct cluster *cluster, uint32_t node, uint32_t version,
                           uint64_t max_ms)
{
    struct rk_host_status status;
    for (uint64_t ms = 0; !is_ready(cluster, node); ms++) {
        assert_true(ms < max_ms);
        cluster_step(cluster);
    }
    rk_host_status(cluster->nodes[node].host, &status);
    for (uint32_t group = 0; group <= GROUPS; group++)
        assert_int_equal(status.groups[group].machine_version, version);
}

static void check_accepts(struct cluster *cluster, uint32_t node, uint64_t max_ms)
{
    check_ready_at(cluster, node, RK_MACHINE_VERSION, max_ms);
    const struct rk_reply *reply =
        cluster_ask(cluster, node, RK_OP_QUEUE_DROP, "{\"topic\":\"t\"}");
    assert_int_equal(reply->status, RK_OK);
}

static struct cluster *open_cluster(uint32_t nodes, bool has_store)
{
    return cluster_new(
        (struct cluster_options){.nodes = nodes, .groups = GROUPS, .has_store = has_store});
}

static void restart_as(struct cluster *cluster, uint32_t node, uint32_t version)
{
    cluster_kill(cluster, node, RK_MEMFS_CRASH_KEEP_ALL);
    cluster->nodes[node].machine_version = version;
    cluster_start(cluster, node);
}

static void test_a_new_cluster(void **state)
{
    (void)state;
    for (uint32_t nodes = 1; nodes <= 3; nodes += 2)
        for (uint32_t i = 0; i < 2 * nodes; i++) {
            struct cluster *cluster = open_cluster(nodes, i >= nodes);
            check_accepts(cluster, i % nodes, 200);
            cluster_free(cluster);
        }
}

/* As when one node takes long to restore its backup. */
static void test_a_new_cluster_with_a_late_node(void **state)
{
    (void)state;
    struct cluster *cluster = open_cluster(3, false);
    struct rk_host_status status;
    do {
        cluster_step(cluster);
        rk_host_status(cluster->nodes[2].host, &status);
    } while (cluster->nodes[2].batch == NULL || status.nodes[0].number == 0);
    cluster->nodes[2].batch_done_ms = cluster->now_ms + 60000;
    check_accepts(cluster, 1, 3000);
    rk_host_status(cluster->nodes[2].host, &status);
    assert_string_equal(status.state, "joining");
    cluster_free(cluster);
}

static void test_a_restarted_and_a_joining_node(void **state)
{
    (void)state;
    struct cluster *cluster = open_cluster(3, false);
    check_accepts(cluster, 0, 200);
    restart_as(cluster, 1, 0);
    check_accepts(cluster, 1, 3000);
    for (uint32_t i = 0; i < 3; i++)
        restart_as(cluster, i, 0);
    check_accepts(cluster, 2, 3000);
    cluster_grow(cluster);
    cluster_call(cluster, 0, RK_OP_CLUSTER_ADD,
                 "{\"name\":\"n4\",\"peer\":\"127.0.0.1:7600\"}");
    check_accepts(cluster, 3, 5000);
    cluster_free(cluster);
}

/* The cluster has data of an earlier version, and all its nodes are stopped. */
static struct cluster *open_old_cluster(void)
{
    struct cluster *cluster = open_cluster(3, false);
    for (uint32_t i = 0; i < 3; i++)
        restart_as(cluster, i, RK_MACHINE_VERSION_SERVED - 1);
    cluster_run(cluster, 20000);
    for (uint32_t i = 0; i < 3; i++) {
        assert_false(is_ready(cluster, i));
        cluster_kill(cluster, i, RK_MEMFS_CRASH_KEEP_ALL);
        cluster->nodes[i].machine_version = 0;
    }
    return cluster;
}

static void test_a_majority_upgrades_without_the_other_nodes(void **state)
{
    (void)state;
    struct cluster *cluster = open_old_cluster();
    cluster_start(cluster, 0);
    cluster_start(cluster, 1);
    check_ready_at(cluster, 0, RK_MACHINE_VERSION_SERVED, 4000);
    check_ready_at(cluster, 1, RK_MACHINE_VERSION_SERVED, 4000);
    cluster_start(cluster, 2);
    check_accepts(cluster, 2, 4000);
    cluster_free(cluster);
}

static void test_a_running_node_of_an_old_release_holds_up_the_upgrade(void **state)
{
    (void)state;
    struct cluster *cluster = open_old_cluster();
    struct rk_host_hello old = {.name = "n3"};
    struct rk_host_status status;
    cluster_start(cluster, 0);
    cluster_start(cluster, 1);
    for (int attempt = 0; attempt < 20; attempt++) {
        for (uint32_t i = 0; i < 2; i++)
            assert_int_equal(rk_host_hello_judge(cluster->nodes[i].host, &old),
                             RK_HELLO_TOO_OLD);
        cluster_run(cluster, 1500);
    }
    rk_host_status(cluster->nodes[0].host, &status);
    assert_true(status.has_quorum && status.awaits_upgrade && !status.is_caught_up);
    assert_int_equal(status.groups[0].machine_version, RK_MACHINE_VERSION_SERVED - 1);
    assert_non_null(
        strstr(rk_host_start_problem(cluster->nodes[0].host), "n3 runs a release"));
    check_ready_at(cluster, 0, RK_MACHINE_VERSION_SERVED, 8000);
    cluster_free(cluster);
}

/* Its handshake is like that of a current node, so only its reports show the release. */
static void test_a_member_below_the_floor_gets_no_frames(void **state)
{
    (void)state;
    struct cluster *cluster = open_old_cluster();
    struct rk_host_status status;
    cluster->nodes[1].machine_version = RK_MACHINE_VERSION_SERVED - 1;
    cluster->nodes[2].machine_version = RK_MACHINE_VERSION_SERVED - 1;
    for (uint32_t i = 0; i < 3; i++)
        cluster_start(cluster, i);
    cluster_run(cluster, 20000);
    rk_host_status(cluster->nodes[0].host, &status);
    assert_true(status.awaits_upgrade && !status.has_quorum);
    assert_non_null(strstr(cluster->nodes[0].warning, "runs a release before"));
    rk_host_status(cluster->nodes[1].host, &status);
    assert_true(status.has_quorum && !status.nodes[0].is_up);

    restart_as(cluster, 1, 0);
    cluster_run(cluster, 20000);
    rk_host_status(cluster->nodes[1].host, &status);
    assert_true(status.awaits_upgrade && status.has_quorum);
    assert_int_equal(status.groups[0].machine_version, RK_MACHINE_VERSION_SERVED - 1);

    restart_as(cluster, 2, 0);
    for (uint32_t i = 0; i < 3; i++)
        check_accepts(cluster, i, 10000);
    cluster_free(cluster);
}

static void test_a_follower_that_cannot_send(void **state)
{
    (void)state;
    struct cluster *cluster = open_cluster(3, false);
    cluster_run(cluster, 5000);
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0), mute = (leader + 1) % 3;
    for (int is_cut = 1; is_cut >= 0; is_cut--) {
        for (uint32_t to = 0; to < 3; to++)
            cluster->cut[mute][to] = is_cut && to != mute;
        cluster_run(cluster, is_cut ? 3500 : 1500);
        for (uint32_t node = 0; node < 3; node++)
            assert_int_equal(is_ready(cluster, node), !is_cut || node != mute);
    }
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_new_cluster),
        cmocka_unit_test(test_a_new_cluster_with_a_late_node),
        cmocka_unit_test(test_a_restarted_and_a_joining_node),
        cmocka_unit_test(test_a_majority_upgrades_without_the_other_nodes),
        cmocka_unit_test(test_a_running_node_of_an_old_release_holds_up_the_upgrade),
        cmocka_unit_test(test_a_member_below_the_floor_gets_no_frames),
        cmocka_unit_test(test_a_follower_that_cannot_send),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
