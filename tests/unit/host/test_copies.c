/* Nodes that start from older copies of their disks. These disks record no positions, so no
 * peer reports a rollback. tests/model/sim/restores.c covers those reports. */
#include "host/hello.h"
#include "load.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static const int64_t YEAR_MS = INT64_C(365) * 86400 * 1000;

static void put_some(struct cluster *cluster, uint32_t node, const char *prefix, int count)
{
    char text[256];
    for (int i = 0; i < count; i++) {
        (void)snprintf(text, sizeof(text), "{\"k\":\"%s%d\",\"v\":\"%0100d\"}", prefix, i,
                       i);
        assert_int_equal(cluster_ask(cluster, node, RK_OP_CACHE_PUT, text)->status, RK_OK);
    }
    cluster_run(cluster, 500);
}

static void restore(struct cluster *cluster, uint32_t node, struct rk_memfs *copy)
{
    cluster_kill(cluster, node, RK_MEMFS_CRASH_KEEP_ALL);
    rk_memfs_free(cluster->nodes[node].disk);
    cluster->nodes[node].disk = copy;
}

static uint64_t next_token(struct cluster *cluster)
{
    static const char lock[] = "{\"resource\":\"ledger\",\"owner\":\"job\"}";
    uint64_t fence = cluster_ask(cluster, 0, RK_OP_LOCK_ACQUIRE, lock)->fence;
    assert_int_equal(cluster_ask(cluster, 0, RK_OP_LOCK_RELEASE, lock)->status, RK_OK);
    return fence;
}

static void restart_with_clock(struct cluster *cluster, int64_t lead_ms)
{
    cluster_kill(cluster, 0, RK_MEMFS_CRASH_KEEP_ALL);
    cluster->nodes[0].wall_lead_ms = lead_ms;
    cluster_start(cluster, 0);
}

static void test_a_snapshot_replaces_no_entries_that_the_leader_lacks(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(
        (struct cluster_options){.nodes = 3, .groups = 1, .snapshot_bytes = 16384});
    cluster_settle(cluster, 5000);
    put_some(cluster, 0, "first", 10);
    cluster_kill(cluster, 2, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_settle(cluster, 5000);
    struct rk_memfs *copy = rk_memfs_clone(cluster->nodes[0].disk);
    put_some(cluster, 0, "only", 10);
    cluster_kill(cluster, 1, RK_MEMFS_CRASH_KEEP_ALL);
    restore(cluster, 0, copy);
    /* The terms must also outlast a restart. */
    for (int round = 0; round < 2; round++) {
        cluster_start(cluster, 0);
        cluster_start(cluster, 2);
        cluster_settle(cluster, 10000);
        put_some(cluster, 0, "other", 1000);
        if (round == 1) break;
        cluster_kill(cluster, 0, RK_MEMFS_CRASH_KEEP_ALL);
        cluster_kill(cluster, 2, RK_MEMFS_CRASH_KEEP_ALL);
    }
    struct node *intact = &cluster->nodes[1];
    intact->is_chatty = true;
    cluster_start(cluster, 1);
    cluster_run(cluster, 5000);
    assert_non_null(strstr(intact->fatal, "group 1: the leader lacks committed entries"));
    assert_true(rk_machine_index(rk_host_machine(intact->host, 1)) < 100);
    cluster_kill(cluster, 1, RK_MEMFS_CRASH_KEEP_ALL);
    put_some(cluster, 0, "later", 1);
    cluster_free(cluster);
}

static void test_tokens_rise_after_a_restore(void **state)
{
    (void)state;
    struct cluster *cluster =
        cluster_new((struct cluster_options){.nodes = 1, .groups = 1});
    uint64_t highest = 0;
    cluster_settle(cluster, 5000);
    struct rk_memfs *copy = rk_memfs_clone(cluster->nodes[0].disk);
    for (int i = 0; i < 100; i++)
        highest = next_token(cluster);
    restore(cluster, 0, copy);
    cluster_start(cluster, 0);
    assert_true(next_token(cluster) > highest); /* sent before there is a leader */
    cluster_free(cluster);
}

static void test_a_wrong_clock_does_not_use_up_the_tokens(void **state)
{
    (void)state;
    struct cluster *cluster =
        cluster_new((struct cluster_options){.nodes = 1, .groups = 1});
    const int64_t leads_ms[] = {8000 * YEAR_MS, 264 * YEAR_MS, -50 * YEAR_MS, 0,
                                100 * YEAR_MS};
    cluster_settle(cluster, 5000);
    uint64_t previous = next_token(cluster);
    for (size_t i = 0; i < sizeof(leads_ms) / sizeof(leads_ms[0]); i++) {
        restart_with_clock(cluster, leads_ms[i]);
        uint64_t fence = next_token(cluster);
        assert_in_range(fence, previous + 1, UINT64_C(1) << 52);
        previous = fence;
    }
    cluster_free(cluster);
}

/* The fast node wins the election, because it alone has the last entry. */
static void test_one_fast_clock_does_not_move_the_tokens(void **state)
{
    (void)state;
    const uint64_t tokens_per_hour = UINT64_C(3600) << 20;
    struct cluster *cluster =
        cluster_new((struct cluster_options){.nodes = 3, .groups = 1});
    cluster_settle(cluster, 5000);
    cluster_run(cluster, 2000);
    uint64_t before = next_token(cluster);
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
    uint32_t fast = leader == 2 ? 1 : 2, other = 3 - leader - fast;
    cluster->nodes[fast].wall_lead_ms = 8 * 3600 * 1000;
    cluster->nodes[fast].is_chatty = true;
    cluster_kill(cluster, other, RK_MEMFS_CRASH_KEEP_ALL);
    assert_true(cluster_ask(cluster, leader, RK_OP_LOCK_ACQUIRE,
                            "{\"resource\":\"last\",\"owner\":\"o\"}")
                    ->granted);
    cluster_kill(cluster, leader, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_start(cluster, other);
    cluster_settle(cluster, 20000);
    cluster_start(cluster, leader);
    cluster_settle(cluster, 20000);
    assert_in_range(next_token(cluster), before + 1, before + tokens_per_hour);
    cluster_free(cluster);
}

/* A node that has just started knows no incumbent. A copy could greet it first. */
static void test_a_starting_node_first_tries_the_stored_address(void **state)
{
    (void)state;
    struct cluster *cluster =
        cluster_new((struct cluster_options){.nodes = 3, .groups = 1});
    cluster_settle(cluster, 5000);
    cluster_kill(cluster, 0, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_cut(cluster, 0, 1, true);
    cluster_start(cluster, 0);
    struct rk_host *host = cluster->nodes[0].host;
    struct rk_host_hello copy = {.name = cluster->nodes[1].name, .process = 7};
    struct rk_host_hello original = {.name = copy.name, .process = 8, .is_dialed = true};
    assert_int_equal(rk_host_hello_judge(host, &copy), RK_HELLO_PENDING);
    assert_int_equal(rk_host_hello_judge(host, &original), RK_HELLO_ACCEPTED);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_snapshot_replaces_no_entries_that_the_leader_lacks),
        cmocka_unit_test(test_tokens_rise_after_a_restore),
        cmocka_unit_test(test_a_wrong_clock_does_not_use_up_the_tokens),
        cmocka_unit_test(test_one_fast_clock_does_not_move_the_tokens),
        cmocka_unit_test(test_a_starting_node_first_tries_the_stored_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
