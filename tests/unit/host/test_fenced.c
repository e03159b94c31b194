/* A lock store that is ahead of the nodes: after a restore, and beside a live copy. */
#include "cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { NODES = 3, SILENCE_MS = 5000, RECOVERY_MS = 10000 };

#define TAKE(resource, owner)                                                              \
    "{\"resource\":\"" resource "\",\"owner\":\"" owner "\",\"lease_ms\":600000}"

/* Both use one store. The copy has the original's disks of an earlier time, and its nodes
 * reach only each other. */
static struct cluster *original, *copy;
static struct fake_store *store;

static void kill_all(struct cluster *cluster)
{
    for (uint32_t i = 0; i < NODES; i++)
        cluster_kill(cluster, i, RK_MEMFS_CRASH_KEEP_ALL);
}

static int setup(void **state)
{
    (void)state;
    const struct cluster_options options = {.nodes = NODES, .groups = 1, .has_store = true};
    original = cluster_new(options);
    copy = cluster_new(options);
    kill_all(copy);
    fake_store_free(copy->store);
    store = copy->store = original->store;
    cluster_settle(original, 3000);
    cluster_run(original, 1000);
    for (uint32_t i = 0; i < NODES; i++) {
        rk_memfs_free(copy->nodes[i].disk);
        copy->nodes[i].disk = rk_memfs_clone(original->nodes[i].disk);
    }
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    copy->store = NULL;
    cluster_free(copy);
    cluster_free(original);
    return 0;
}

static void start_copy(void)
{
    copy->now_ms = original->now_ms;
    for (uint32_t i = 0; i < NODES; i++)
        cluster_start(copy, i);
}

static bool holds_store(const struct cluster *cluster)
{
    for (uint32_t i = 0; i < NODES; i++) {
        struct rk_host_store_status status;
        if (cluster->nodes[i].host != NULL &&
            rk_host_store_status(cluster->nodes[i].host, &status) && status.is_keeping)
            return true;
    }
    return false;
}

static void expect_fenced(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        cluster_step(original);
        cluster_step(copy);
        assert_false(holds_store(copy));
    }
}

static void expect_takeover(void)
{
    for (uint64_t i = 0; !holds_store(copy); i++) {
        assert_true(i < RECOVERY_MS);
        cluster_step(copy);
    }
}

static void advance_terms(int count)
{
    for (uint64_t goal = store->state.term + (uint64_t)count; store->state.term < goal;) {
        uint32_t leader = (uint32_t)cluster_leader(original, 0);
        cluster_kill(original, leader, RK_MEMFS_CRASH_KEEP_ALL);
        cluster_settle(original, 5000);
        cluster_start(original, leader);
        cluster_run(original, 500);
        cluster_settle(original, 5000);
    }
}

static uint64_t term_of(struct cluster *cluster)
{
    struct rk_host_status status;
    int leader = cluster_leader(cluster, 0);
    assert_true(leader >= 0);
    rk_host_status(cluster->nodes[leader].host, &status);
    return status.groups[0].term;
}

static void test_restored_nodes_take_over_the_locks(void **state)
{
    (void)state;
    advance_terms(6);
    uint64_t fence = cluster_ask(original, 0, RK_OP_LOCK_ACQUIRE, TAKE("r", "x"))->fence;
    uint64_t abandoned = store->state.term;
    kill_all(original);
    start_copy();
    expect_fenced(SILENCE_MS);
    expect_takeover();
    assert_true(store->state.term > abandoned);
    assert_int_equal(store->state.term, term_of(copy));
    assert_int_equal(cluster_ask(copy, 0, RK_OP_LOCK_ACQUIRE, TAKE("r", "y"))->status,
                     RK_EHELD);
    assert_true(cluster_ask(copy, 0, RK_OP_LOCK_ACQUIRE, TAKE("s", "y"))->fence > fence);
}

static void test_a_copy_stays_fenced_while_an_idle_holder_lives(void **state)
{
    (void)state;
    advance_terms(6);
    start_copy();
    expect_fenced(6 * SILENCE_MS);
    assert_true(holds_store(original));
    assert_true(store->fenced_claims > 0);
    kill_all(original);
    expect_takeover();
}

static void test_a_copy_with_the_same_term_is_fenced(void **state)
{
    (void)state;
    advance_terms(6);
    store->is_away = true;
    start_copy();
    for (cluster_run(copy, 3000); term_of(copy) < store->state.term;
         cluster_run(copy, 3000)) {
        const char *next =
            copy->nodes[((uint32_t)cluster_leader(copy, 0) + 1) % NODES].name;
        char text[64];
        (void)snprintf(text, sizeof(text), "{\"group\":0,\"to\":\"%s\"}", next);
        assert_int_equal(cluster_ask(copy, 0, RK_OP_CLUSTER_TRANSFER, text)->status, RK_OK);
    }
    store->is_away = false;
    original->now_ms = copy->now_ms;
    expect_fenced(3 * SILENCE_MS);
    assert_int_equal(term_of(copy), term_of(original));
    kill_all(original);
    expect_takeover();
}

/* The holder is slower than the copy to use the store again. */
static void test_an_outage_of_the_store_is_no_silence(void **state)
{
    (void)state;
    advance_terms(6);
    start_copy();
    expect_fenced(SILENCE_MS);
    uint64_t term = store->state.term;
    for (uint64_t i = 0; i < 1500; i++) { /* so that the copy has seen the last change */
        cluster_step(copy);
        original->now_ms++;
    }
    store->is_away = true;
    expect_fenced(2 * SILENCE_MS);
    store->is_away = false;
    cluster_run(copy, SILENCE_MS / 2);
    assert_true(term_of(copy) < term);
}

static void test_a_leader_without_a_quorum_raises_no_term(void **state)
{
    (void)state;
    advance_terms(6);
    kill_all(original);
    start_copy();
    while (store->fenced_claims == 0)
        cluster_step(copy);
    cluster_run(copy, SILENCE_MS);
    /* The rejection that ends the wait is on its way to the leader. */
    for (uint64_t count = store->fenced_claims; store->fenced_claims == count;)
        cluster_step(copy);
    uint32_t leader = (uint32_t)cluster_leader(copy, 0);
    uint64_t term = term_of(copy);
    for (uint32_t i = 1; i < NODES; i++)
        cluster_cut(copy, leader, (leader + i) % NODES, true);
    cluster_run(copy, SILENCE_MS);
    struct rk_host_status status;
    rk_host_status(copy->nodes[leader].host, &status);
    assert_int_equal(status.groups[0].term, term);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_restored_nodes_take_over_the_locks),
        TEST(test_a_copy_stays_fenced_while_an_idle_holder_lives),
        TEST(test_a_copy_with_the_same_term_is_fenced),
        TEST(test_an_outage_of_the_store_is_no_silence),
        TEST(test_a_leader_without_a_quorum_raises_no_term),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
