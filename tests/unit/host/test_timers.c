/* Timers across leadership transfers and pauses, with locks in the log or in a store. */
#include "cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { LEASE_MS = 6000 };

static struct cluster *cluster;
static char keepalive[128];

static void open_cluster(uint32_t nodes)
{
    cluster = cluster_new(
        (struct cluster_options){.nodes = nodes, .groups = 1, .is_adaptive = true});
    cluster_settle(cluster, 3000);
    cluster_run(cluster, 1500);
}

static int setup(void **state)
{
    (void)state;
    open_cluster(3);
    return 0;
}

static int setup_single(void **state)
{
    (void)state;
    open_cluster(1);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_free(cluster);
    return 0;
}

static const struct rk_reply *ask(enum rk_op op, const char *json)
{
    const struct rk_reply *reply = cluster_ask(cluster, 0, op, json);
    if (reply->status != RK_OK) fail_msg("%s: %s", json, reply->text);
    return reply;
}

/* The lock "lease" has a lease, and "session" belongs to a session, both of LEASE_MS. */
static void take_locks(void)
{
    char json[192];
    struct rk_slice id = ask(RK_OP_SESSION_OPEN, "{\"ttl_ms\":6000}")->session;
    (void)snprintf(keepalive, sizeof(keepalive), "{\"session\":\"%.*s\"}", (int)id.size,
                   (const char *)id.data);
    (void)snprintf(json, sizeof(json), "{\"resource\":\"session\",\"owner\":\"a\",%s",
                   keepalive + 1);
    ask(RK_OP_LOCK_ACQUIRE, json);
    ask(RK_OP_LOCK_ACQUIRE, "{\"resource\":\"lease\",\"owner\":\"a\",\"lease_ms\":6000}");
}

static void expect_held(bool by_lease, bool by_session)
{
    assert_int_equal(ask(RK_OP_LOCK_INFO, "{\"resource\":\"lease\"}")->holder_count,
                     by_lease);
    assert_int_equal(ask(RK_OP_LOCK_INFO, "{\"resource\":\"session\"}")->holder_count,
                     by_session);
}

static void transfer(void)
{
    char json[64];
    uint32_t to = ((uint32_t)cluster_leader(cluster, 0) + 1) % 3;
    (void)snprintf(json, sizeof(json), "{\"group\":0,\"to\":\"%s\"}",
                   cluster->nodes[to].name);
    ask(RK_OP_CLUSTER_TRANSFER, json);
}

static void test_transfers_carry_the_remaining_time(void **state)
{
    (void)state;
    take_locks();
    for (int i = 0; i < 3; i++) {
        cluster_run(cluster, 1000);
        transfer();
    }
    ask(RK_OP_SESSION_KEEPALIVE, keepalive); /* only this leader knows of it */
    cluster_run(cluster, 1000);
    transfer();
    cluster_run(cluster, 1800);
    expect_held(true, true);
    cluster_run(cluster, 1000);
    expect_held(false, true);
    cluster_run(cluster, 2000);
    expect_held(false, true);
    cluster_run(cluster, 700);
    expect_held(false, false);
}

static void test_a_graceful_stop_carries_it_too(void **state)
{
    (void)state;
    if (cluster_leader(cluster, 0) == 0) transfer();
    take_locks();
    cluster_run(cluster, 4000);
    rk_host_stop(cluster->nodes[cluster_leader(cluster, 0)].host);
    cluster_run(cluster, 1800);
    expect_held(true, true);
    cluster_run(cluster, 600);
    expect_held(false, false);
}

static bool has_timers(const struct packet *packet)
{
    enum { HEADER_SIZE = 1 + 6 * 8, SECTION_TIMERS = 15 };
    struct rk_reader in;
    rk_reader_init(&in, rk_buf_slice(&packet->bytes));
    (void)rk_read_bytes(&in, HEADER_SIZE);
    (void)rk_read_blob(&in);
    while (rk_reader_left(&in) > 0 && !in.is_failed) {
        if (rk_read_u16(&in) == SECTION_TIMERS) return true;
        (void)rk_read_bytes(&in, rk_read_u32(&in));
    }
    return false;
}

static void delay_timers(struct cluster *of, struct packet *packet)
{
    if (!has_timers(packet)) return;
    packet->due_ms = of->now_ms + 500;
    of->spoiled++;
}

static void test_a_late_list_shortens_no_renewal(void **state)
{
    (void)state;
    take_locks();
    cluster_run(cluster, 5000);
    cluster->spoil = delay_timers;
    transfer();
    ask(RK_OP_SESSION_KEEPALIVE, keepalive);
    assert_int_equal(cluster->spoiled, 1);
    cluster_run(cluster, LEASE_MS - 200);
    expect_held(false, true);
}

static void test_an_election_restarts_them(void **state)
{
    (void)state;
    if (cluster_leader(cluster, 0) == 0) transfer();
    take_locks();
    cluster_run(cluster, 4000);
    cluster_kill(cluster, (uint32_t)cluster_leader(cluster, 0), RK_MEMFS_CRASH_KEEP_ALL);
    cluster_run(cluster, LEASE_MS - 200);
    expect_held(true, true);
    cluster_run(cluster, 700);
    expect_held(false, false);
}

static void test_short_disk_stalls_move_no_leader(void **state)
{
    (void)state;
    cluster_run(cluster, 8000); /* placement gathers the groups */
    struct node *leader = &cluster->nodes[cluster_leader(cluster, 0)];
    for (int i = 0; i < 10; i++) {
        cluster_call(cluster, 0, RK_OP_CACHE_PUT, "{\"key\":\"k\",\"value\":1}");
        while (leader->batch == NULL)
            cluster_step(cluster);
        leader->batch_done_ms = cluster->now_ms + 900;
        cluster_run(cluster, 3100);
        assert_true(rk_host_leads(leader->host, 0) && rk_host_leads(leader->host, 1));
    }
}

static void test_a_long_pause_is_like_a_restart(void **state)
{
    (void)state;
    take_locks();
    cluster_run(cluster, 5000);
    cluster->now_ms += 8000;
    cluster_run(cluster, 300);
    cluster->now_ms += 300; /* a node that thaws is often slow at first */
    cluster_run(cluster, LEASE_MS - 600);
    expect_held(true, true);
    cluster_run(cluster, 500);
    expect_held(false, false);
}

static void test_recurring_pauses_only_postpone(void **state)
{
    (void)state;
    take_locks();
    for (int i = 0; i < 6; i++) {
        expect_held(true, true);
        cluster_run(cluster, 1000);
        cluster->now_ms += 600;
    }
    cluster_run(cluster, 100);
    expect_held(false, false);
}

/* Stops one follower of group 0, so that each commit needs the other, which it returns.
 * Locks in a store need no commit, so that variant skips the test. */
static struct node *last_follower(uint32_t *leader)
{
    if (cluster->store != NULL) skip();
    cluster_run(cluster, 8000); /* placement gathers the groups */
    *leader = (uint32_t)cluster_leader(cluster, 0);
    cluster_kill(cluster, *leader == 1 ? 2 : 1, RK_MEMFS_CRASH_KEEP_ALL);
    return &cluster->nodes[*leader != 0 ? 0 : 2];
}

/* Sends a write, whose sync takes that long on the follower. */
static enum rk_status write_slowly(struct node *follower, uint32_t leader, enum rk_op op,
                                   const char *json, uint64_t sync_ms)
{
    uint64_t call = cluster_call(cluster, leader, op, json);
    while (follower->batch == NULL)
        cluster_step(cluster);
    follower->batch_done_ms = cluster->now_ms + sync_ms;
    return cluster_answer(cluster, call, 2 * sync_ms)->status;
}

static void test_slow_commits_do_not_keep_a_dead_lease(void **state)
{
    (void)state;
    static const char other[] = "{\"resource\":\"other\",\"owner\":\"b\"}";
    uint32_t leader;
    struct node *follower = last_follower(&leader);
    take_locks();
    enum { SYNC_MS = 4400 };
    /* The expiry is proposed after two leases and one stall, and then needs a commit. */
    for (int i = 0; i < 2 * LEASE_MS / SYNC_MS + 3; i++)
        assert_int_equal(write_slowly(follower, leader, RK_OP_LOCK_ACQUIRE, other, SYNC_MS),
                         RK_OK);
    expect_held(false, false);
}

static void test_one_long_stall_expires_no_lease(void **state)
{
    (void)state;
    static const char other[] =
        "{\"resource\":\"other\",\"owner\":\"b\",\"deadline_ms\":60000}";
    uint32_t leader;
    struct node *follower = last_follower(&leader);
    take_locks();
    assert_int_equal(
        write_slowly(follower, leader, RK_OP_LOCK_ACQUIRE, other, 5 * LEASE_MS), RK_OK);
    cluster_run(cluster, LEASE_MS - 500);
    expect_held(true, true);
    cluster_run(cluster, 1000);
    expect_held(false, false);
}

static void test_a_renewed_lease_outlasts_any_number_of_long_stalls(void **state)
{
    (void)state;
    static const char renewal[] =
        "{\"resource\":\"lease\",\"owner\":\"a\",\"deadline_ms\":60000}";
    uint32_t leader;
    struct node *follower = last_follower(&leader);
    take_locks();
    for (int i = 0; i < 3; i++) {
        assert_int_equal(
            write_slowly(follower, leader, RK_OP_LOCK_RENEW, renewal, 3 * LEASE_MS), RK_OK);
        cluster_run(cluster, LEASE_MS / 2);
    }
    expect_held(true, false);
}

int main(void)
{
#define TEST(name, setup) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_transfers_carry_the_remaining_time, setup),
        TEST(test_a_graceful_stop_carries_it_too, setup),
        TEST(test_a_late_list_shortens_no_renewal, setup),
        TEST(test_an_election_restarts_them, setup),
        TEST(test_short_disk_stalls_move_no_leader, setup),
        TEST(test_slow_commits_do_not_keep_a_dead_lease, setup),
        TEST(test_one_long_stall_expires_no_lease, setup),
        TEST(test_a_renewed_lease_outlasts_any_number_of_long_stalls, setup),
        TEST(test_a_long_pause_is_like_a_restart, setup_single),
        TEST(test_recurring_pauses_only_postpone, setup_single),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
