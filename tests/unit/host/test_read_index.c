/* Everything that needs a ReadIndex round completes, whenever the response arrives. */
#include "cluster.h"

#include "host/claims.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum {
    HEARTBEAT_MS = 100,
    DELAY_MS = 200, /* one way, so a round trip outlasts the retry interval */
};

static const char key[] = "{\"key\":\"k\"}";

static void delay(struct cluster *cluster, struct packet *packet)
{
    packet->due_ms = cluster->now_ms + DELAY_MS;
}

static struct cluster *start(uint32_t nodes)
{
    struct cluster *cluster =
        cluster_new((struct cluster_options){.nodes = nodes, .groups = 1});
    cluster_settle(cluster, 5000);
    cluster_run(cluster, 10000);
    cluster->spoil = delay;
    return cluster;
}

static void back_up(struct cluster *cluster, uint32_t node, uint64_t limit_ms)
{
    struct rk_host *host = cluster->nodes[node].host;
    struct rk_buf out;
    char error[256] = "";
    bool is_done = false;
    rk_buf_init(&out);
    assert_int_equal(rk_host_backup_begin(host, "test"), RK_OK);
    for (uint64_t ms = 0; !is_done && ms < limit_ms; ms++) {
        assert_int_equal(rk_host_backup_read(host, &out, SIZE_MAX, &is_done, error), RK_OK);
        cluster_step(cluster);
    }
    assert_true(is_done);
    rk_host_backup_end(host);
    rk_buf_fini(&out);
}

static void test_a_single_node_backs_up_at_any_heartbeat_phase(void **state)
{
    (void)state;
    struct cluster *cluster = start(1);
    for (uint64_t phase = 0; phase < HEARTBEAT_MS; phase++) {
        while (cluster->now_ms % HEARTBEAT_MS != phase)
            cluster_step(cluster);
        back_up(cluster, 0, HEARTBEAT_MS);
    }
    cluster_free(cluster);
}

static void test_reads_over_slow_links(void **state)
{
    (void)state;
    struct cluster *cluster = start(3);
    for (uint32_t node = 0; node < 3; node++) {
        uint64_t call = cluster_call(cluster, node, RK_OP_CACHE_GET, key);
        assert_int_equal(cluster_answer(cluster, call, 5 * DELAY_MS)->status, RK_OK);
    }
    cluster_free(cluster);
}

/* The second read starts while responses to the first one and its retries are in flight. */
static void test_a_late_response_does_not_confirm_a_newer_read(void **state)
{
    (void)state;
    struct cluster *cluster = start(3);
    uint32_t follower = (uint32_t)(cluster_leader(cluster, 1) + 1) % 3;
    cluster_call(cluster, follower, RK_OP_CACHE_GET, key);
    for (int i = 0; i < 2; i++) {
        cluster_run(cluster, DELAY_MS / 2);
        uint64_t call = cluster_call(cluster, follower, RK_OP_CACHE_GET, key);
        cluster_run(cluster, 4 * DELAY_MS - 1);
        assert_false(cluster_has_answer(cluster, call));
        assert_int_equal(cluster_answer(cluster, call, DELAY_MS)->status, RK_OK);
    }
    cluster_free(cluster);
}

static void test_a_retry_does_not_confirm_a_newer_freshness_check(void **state)
{
    (void)state;
    struct cluster *cluster = start(3);
    struct rk_host *host = cluster->nodes[(cluster_leader(cluster, 1) + 1) % 3].host;
    uint64_t first = rk_host_fresh_ask(host, 1);
    cluster_run(cluster, 3 * DELAY_MS);
    uint64_t second = rk_host_fresh_ask(host, 1);
    cluster_run(cluster, 2 * DELAY_MS);
    assert_int_not_equal(first, second);
    assert_int_equal(rk_host_fresh_seen(host, 1), first);
    cluster_run(cluster, 5 * DELAY_MS);
    assert_int_equal(rk_host_fresh_seen(host, 1), second);
    cluster_free(cluster);
}

static void test_backups_over_slow_links(void **state)
{
    (void)state;
    struct cluster *cluster = start(3);
    for (uint32_t node = 0; node < 3; node++)
        back_up(cluster, node, 10 * DELAY_MS);
    cluster_free(cluster);
}

static void test_a_restarted_node_catches_up_over_slow_links(void **state)
{
    (void)state;
    struct cluster *cluster = start(3);
    struct rk_host_status status;
    cluster_kill(cluster, 2, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_start(cluster, 2);
    cluster_run(cluster, 15000);
    rk_host_status(cluster->nodes[2].host, &status);
    assert_true(status.is_caught_up);
    cluster_free(cluster);
}

static void test_a_member_is_removed_over_slow_links(void **state)
{
    (void)state;
    struct cluster *cluster = start(4);
    assert_int_equal(
        cluster_ask(cluster, 0, RK_OP_CLUSTER_REMOVE, "{\"name\":\"n4\"}")->status, RK_OK);
    cluster_run(cluster, 20000);
    assert_non_null(rk_host_out_of_service(cluster->nodes[3].host));
    cluster_free(cluster);
}

/* The acks of a put and the gets of other clients arrive in the same iteration. */
static void test_a_commit_that_nobody_knows_of_costs_a_get_no_round(void **state)
{
    (void)state;
    struct cluster *cluster = start(3);
    cluster->spoil = NULL;
    uint32_t leader = (uint32_t)cluster_leader(cluster, 1);
    struct rk_host *host = cluster->nodes[leader].host;
    const struct rk_reply *miss = cluster_ask(cluster, leader, RK_OP_CACHE_GET, key);
    struct rk_position_item seen = {1, miss->position_index};
    const struct rk_position position = {
        .history = miss->position_history, .items = &seen, .count = 1};
    uint64_t put =
        cluster_call(cluster, leader, RK_OP_CACHE_PUT, "{\"key\":\"k\",\"value\":1}");
    for (int i = 0; i < 20 && !cluster_has_answer(cluster, put); i++) {
        /* The next step delivers these packets again, which Raft tolerates. */
        for (const struct packet *at = cluster->first; at != NULL; at = at->next)
            if (at->to == leader)
                rk_host_receive(host, cluster->nodes[at->from].name, at->link,
                                rk_buf_slice(&at->bytes));
        struct rk_request *get = cluster_request(cluster, RK_OP_CACHE_GET, key);
        get->position = position;
        assert_true(cluster_has_answer(cluster, cluster_send(cluster, leader, get)));
        cluster_step(cluster);
    }
    assert_true(cluster_has_answer(cluster, put));
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_single_node_backs_up_at_any_heartbeat_phase),
        cmocka_unit_test(test_reads_over_slow_links),
        cmocka_unit_test(test_a_late_response_does_not_confirm_a_newer_read),
        cmocka_unit_test(test_a_retry_does_not_confirm_a_newer_freshness_check),
        cmocka_unit_test(test_backups_over_slow_links),
        cmocka_unit_test(test_a_restarted_node_catches_up_over_slow_links),
        cmocka_unit_test(test_a_member_is_removed_over_slow_links),
        cmocka_unit_test(test_a_commit_that_nobody_knows_of_costs_a_get_no_round),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
