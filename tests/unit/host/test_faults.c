/* Nodes that die, links that break, all of it under load. */
#include "cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct cluster *cluster;

static int setup(void **state)
{
    (void)state;
    cluster = cluster_new((struct cluster_options){.nodes = 3, .groups = 3});
    cluster_settle(cluster, 3000);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_settle(cluster, 5000);
    cluster_run(cluster, 2000);
    cluster_check_equal(cluster);
    cluster_free(cluster);
    return 0;
}

#define TAKE(resource, owner) "{\"resource\":\"" resource "\",\"owner\":\"" owner "\"}"

static void test_killed_leader_is_replaced_fast(void **state)
{
    (void)state;
    uint32_t fast = 0;
    for (uint32_t i = 0; i < 3; i++) {
        uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
        cluster_kill(cluster, leader, RK_MEMFS_CRASH_RANDOM);
        uint64_t call =
            cluster_call(cluster, (leader + 1) % 3, RK_OP_LOCK_ACQUIRE, TAKE("r", "a"));
        uint64_t took = cluster_settle(cluster, 3000);
        /* Reset and refused: early vote. The votes of a group are split now and then. */
        assert_true(took < 2000);
        if (took < 500) fast++;
        assert_int_equal(cluster_answer(cluster, call, 1000)->status, RK_OK);
        cluster_start(cluster, leader);
        cluster_settle(cluster, 3000);
        cluster_run(cluster, 1000);
    }
    assert_true(fast >= 2);
}

static void test_silent_leader_is_replaced(void **state)
{
    (void)state;
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
    uint32_t a = (leader + 1) % 3, b = (leader + 2) % 3;
    assert_true(cluster_ask(cluster, a, RK_OP_LOCK_ACQUIRE, TAKE("r", "a"))->granted);
    cluster_cut(cluster, leader, a, true);
    cluster_cut(cluster, leader, b, true);
    uint64_t read = cluster_call(cluster, leader, RK_OP_LOCK_CHECK, TAKE("r", "a"));
    uint64_t write = cluster_call(cluster, leader, RK_OP_LOCK_ACQUIRE, TAKE("s", "z"));
    cluster_run(cluster, 3000);
    assert_true(cluster_ask(cluster, a, RK_OP_LOCK_RELEASE, TAKE("r", "a"))->released);
    assert_true(cluster_ask(cluster, b, RK_OP_LOCK_ACQUIRE, TAKE("r", "b"))->granted);
    /* The cut-off node serves nothing that was true once. */
    assert_false(cluster_has_answer(cluster, read));
    assert_false(cluster_has_answer(cluster, write) && cluster->store == NULL);
    struct rk_host_status status;
    rk_host_status(cluster->nodes[leader].host, &status);
    assert_false(status.has_quorum);
    cluster_cut(cluster, leader, a, false);
    cluster_cut(cluster, leader, b, false);
    assert_false(cluster_answer(cluster, read, 3000)->held);
    /* A store that a cut-off leader still reached has it, and its successor knows. */
    const struct rk_reply *reply = cluster_answer(cluster, write, 3000);
    assert_true(reply->granted);
}

/* The setting bounds how long the others go without a leader: 1000 ms here. */
static void test_silent_leader_is_replaced_in_time(void **state)
{
    (void)state;
    uint64_t most = 0;
    for (int round = 0; round < 10; round++) {
        uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
        uint32_t a = (leader + 1) % 3, b = (leader + 2) % 3;
        cluster_cut(cluster, leader, a, true);
        cluster_cut(cluster, leader, b, true);
        uint64_t began = cluster->now_ms;
        uint64_t call = cluster_call(cluster, a, RK_OP_LOCK_ACQUIRE, TAKE("r", "a"));
        assert_int_equal(cluster_answer(cluster, call, 3000)->status, RK_OK);
        uint64_t took = cluster->now_ms - began;
        if (took > most) most = took;
        cluster_cut(cluster, leader, a, false);
        cluster_cut(cluster, leader, b, false);
        cluster_settle(cluster, 3000);
        cluster_run(cluster, 137); /* elsewhere between two heartbeats */
    }
    if (most > (cluster->store != NULL ? 1020 : 1000))
        fail_msg("took %u ms", (unsigned)most);
}

static void link_fail(uint32_t leader, enum rk_host_link link, bool is_refused)
{
    for (uint32_t i = 0; i < 3; i++)
        if (i != leader)
            rk_host_link_down(cluster->nodes[i].host, cluster->nodes[leader].name, link,
                              is_refused);
}

static void link_mend(uint32_t leader, enum rk_host_link link)
{
    for (uint32_t i = 0; i < 3; i++)
        if (i != leader)
            rk_host_link_up(cluster->nodes[i].host, cluster->nodes[leader].name, link);
}

/* One kind of link to the leader breaks, at all nodes at once, and stays away: as long as
 * there is another one it is no evidence that the leader is gone. */
static void test_a_broken_link_disturbs_nothing(void **state)
{
    (void)state;
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
    struct rk_host_status status;
    rk_host_status(cluster->nodes[leader].host, &status);
    uint64_t term = status.groups[0].term;
    for (int link = 0; link < RK_LINK_COUNT; link++) {
        link_fail(leader, (enum rk_host_link)link, false);
        for (uint32_t attempt = 0; attempt < 10; attempt++) {
            cluster_run(cluster, 37); /* elsewhere between two heartbeats */
            link_fail(leader, (enum rk_host_link)link, true);
        }
        cluster_run(cluster, 100);
        link_mend(leader, (enum rk_host_link)link);
        cluster_run(cluster, 100);
    }
    rk_host_status(cluster->nodes[leader].host, &status);
    assert_int_equal(status.groups[0].term, term);
    assert_int_equal(cluster_leader(cluster, 0), leader);
    /* With the last of the two that carry what a leader says they are sure. */
    link_fail(leader, RK_LINK_CONTROL, false);
    link_fail(leader, RK_LINK_BULK, false);
    cluster_cut(cluster, leader, (leader + 1) % 3, true);
    cluster_cut(cluster, leader, (leader + 2) % 3, true);
    uint64_t began = cluster->now_ms;
    link_fail(leader, RK_LINK_BULK, true);
    uint64_t call =
        cluster_call(cluster, (leader + 1) % 3, RK_OP_LOCK_ACQUIRE, TAKE("l", "a"));
    assert_int_equal(cluster_answer(cluster, call, 3000)->status, RK_OK);
    assert_true(cluster->now_ms - began < 300);
    cluster_cut(cluster, leader, (leader + 1) % 3, false);
    cluster_cut(cluster, leader, (leader + 2) % 3, false);
}

/* Who was never reached is not lost when the first attempts fail. */
static void test_a_link_that_never_was_is_not_lost(void **state)
{
    (void)state;
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
    uint32_t other = (leader + 1) % 3;
    cluster_kill(cluster, other, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_run(cluster, 50);
    /* It hears the others, and reaches nobody. */
    cluster->nodes[other].reaches_nobody = true;
    cluster_start(cluster, other);
    cluster_run(cluster, 500);
    uint32_t lost = 0;
    for (uint32_t attempt = 0; attempt < 20; attempt++) {
        for (int link = 0; link < RK_LINK_COUNT; link++)
            rk_host_link_down(cluster->nodes[other].host, cluster->nodes[leader].name,
                              (enum rk_host_link)link, true);
        for (int i = 0; i < 37; i++) {
            struct rk_host_status status;
            cluster_step(cluster);
            rk_host_status(cluster->nodes[other].host, &status);
            lost += status.groups[0].leader[0] == '\0';
        }
    }
    assert_int_equal(lost, 0);
    cluster->nodes[other].reaches_nobody = false;
    cluster_cut(cluster, other, leader, true);
    cluster_cut(cluster, other, leader, false);
}

static void test_deadline_tells_what_is_known(void **state)
{
    (void)state;
    /* Whoever decides on locks does so by now. */
    assert_true(cluster_ask(cluster, 0, RK_OP_LOCK_ACQUIRE, TAKE("w", "w"))->granted);
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
    uint32_t a = (leader + 1) % 3, b = (leader + 2) % 3;
    cluster_cut(cluster, leader, a, true);
    cluster_cut(cluster, leader, b, true);
    cluster_cut(cluster, a, b, true);
    struct rk_request *request =
        cluster_request(cluster, RK_OP_LOCK_ACQUIRE, TAKE("r", "a"));
    request->deadline_ms = 5000;
    if (cluster->store != NULL) cluster->store->is_away = true;
    uint64_t at_leader = cluster_send(cluster, leader, request);
    cluster_run(cluster, 3000); /* the others know no leader any more */
    request->deadline_ms = 1000;
    uint64_t elsewhere = cluster_send(cluster, a, request);
    const struct rk_reply *reply = cluster_answer(cluster, elsewhere, 1100);
    assert_int_equal(reply->status, RK_EUNAVAILABLE);
    assert_int_equal(reply->outcome, RK_OUTCOME_NOT_DONE);
    reply = cluster_answer(cluster, at_leader, 3000);
    assert_int_equal(reply->status, RK_EUNKNOWN);
    assert_int_equal(reply->outcome, RK_OUTCOME_UNKNOWN);
    if (cluster->store != NULL) cluster->store->is_away = false;
    cluster_cut(cluster, leader, a, false);
    cluster_cut(cluster, leader, b, false);
    cluster_cut(cluster, a, b, false);
}

/* Nobody is held until a deadline far off: what may be in a log is unknown, all else not
 * done. */
static void test_calls_end_with_the_majority(void **state)
{
    (void)state;
    static const struct {
        enum rk_op op;
        const char *json;
        enum rk_outcome outcome; /* at the leader and beside it */
    } asked[] = {
        {RK_OP_CACHE_PUT, "{\"key\":\"k\",\"value\":1}", RK_OUTCOME_UNKNOWN},
        {RK_OP_CACHE_GET, "{\"key\":\"k\"}", RK_OUTCOME_NOT_DONE},
        {RK_OP_CACHE_GET, "{\"key\":\"new\",\"fill_ms\":100}", RK_OUTCOME_NOT_DONE},
        {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"k\",\"data\":1}", RK_OUTCOME_UNKNOWN},
    };
    enum { COUNT = sizeof(asked) / sizeof(asked[0]), LATE_MS = 5000 };
    uint64_t calls[3][COUNT];
    cluster_run(cluster, 300); /* a new leader holds cache writes back */
    for (uint32_t node = 0; node < 3; node++)
        for (uint32_t i = 0; i < COUNT; i++)
            calls[node][i] = cluster_call(cluster, node, asked[i].op, asked[i].json);
    /* Who asks leaders alone can ask elsewhere, and is told when the leadership ends. */
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
    struct rk_request *request =
        cluster_request(cluster, RK_OP_LOCK_RELEASE, TAKE("r", "a"));
    request->forward = false;
    uint64_t direct = cluster_send(cluster, leader, request);
    cluster_step(cluster); /* all are on their way */
    for (uint32_t node = 0; node < 3; node++)
        cluster_cut(cluster, node, (node + 1) % 3, true);
    if (cluster->store == NULL)
        assert_int_equal(cluster_answer(cluster, direct, 2000)->status, RK_EUNKNOWN);
    for (uint32_t node = 0; node < 3; node++)
        for (uint32_t i = 0; i < COUNT; i++) {
            const struct rk_reply *reply = cluster_answer(cluster, calls[node][i], LATE_MS);
            assert_int_equal(reply->outcome, asked[i].outcome);
            assert_int_equal(reply->status, asked[i].outcome == RK_OUTCOME_UNKNOWN
                                                ? RK_EUNKNOWN
                                                : RK_EUNAVAILABLE);
        }
    for (uint32_t node = 0; node < 3; node++)
        cluster_cut(cluster, node, (node + 1) % 3, false);
}

/* Calls flow at all nodes while leaders die; what was answered must be there, once. */
static void test_nothing_answered_is_lost(void **state)
{
    (void)state;
    enum { ROUNDS = 12, CALLS = 30 };
    struct rk_random random;
    char text[128];
    uint64_t calls[ROUNDS * CALLS];
    uint32_t count = 0;
    rk_random_init(&random, 5);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        uint32_t dead = (uint32_t)rk_random_below(&random, 3);
        for (uint32_t i = 0; i < CALLS; i++) {
            uint32_t node = (uint32_t)rk_random_below(&random, 3);
            if (i == CALLS / 2) cluster_kill(cluster, dead, RK_MEMFS_CRASH_RANDOM);
            if (cluster->nodes[node].host == NULL) node = (node + 1) % 3;
            snprintf(text, sizeof(text), "{\"topic\":\"t%u\",\"data\":%u}", count % 5,
                     count);
            calls[count++] = cluster_call(cluster, node, RK_OP_QUEUE_PUBLISH, text);
            cluster_run(cluster, rk_random_below(&random, 5));
        }
        cluster_run(cluster, 1000);
        cluster_start(cluster, dead);
        cluster_run(cluster, 500);
    }
    cluster_settle(cluster, 5000);
    cluster_run(cluster, 12000);
    bool is_found[ROUNDS * CALLS] = {false};
    for (uint32_t topic = 0; topic < 5; topic++) {
        snprintf(text, sizeof(text), "{\"topic\":\"t%u\",\"max\":1000}", topic);
        const struct rk_reply *reply =
            cluster_ask(cluster, topic % 3, RK_OP_QUEUE_CONSUME, text);
        for (uint32_t i = 0; i < reply->message_count; i++) {
            uint32_t number = 0;
            struct rk_slice data = reply->messages[i].message.bytes;
            for (size_t k = 0; k < data.size; k++)
                number = number * 10 + (data.data[k] - '0');
            assert_true(number < count);
            assert_false(is_found[number]);
            is_found[number] = true;
        }
    }
    uint32_t answered = 0;
    for (uint32_t i = 0; i < count; i++) {
        /* A call at a node that died has no answer; all others were sent again. */
        if (!cluster_has_answer(cluster, calls[i])) continue;
        const struct rk_reply *reply = cluster_answer(cluster, calls[i], 0);
        assert_int_equal(reply->status, RK_OK);
        assert_true(is_found[i]);
        answered++;
    }
    assert_true(answered > count * 3 / 4);
}

static void test_all_restart_from_disk(void **state)
{
    (void)state;
    char text[128];
    for (uint32_t i = 0; i < 50; i++) {
        snprintf(text, sizeof(text), "{\"k\":\"key%u\",\"v\":%u}", i, i);
        assert_int_equal(cluster_ask(cluster, i % 3, RK_OP_CACHE_PUT, text)->status, RK_OK);
    }
    uint64_t fence = cluster_ask(cluster, 0, RK_OP_LOCK_ACQUIRE, TAKE("r", "a"))->fence;
    for (uint32_t i = 0; i < 3; i++)
        cluster_kill(cluster, i, RK_MEMFS_CRASH_LOSE_ALL);
    for (uint32_t i = 0; i < 3; i++)
        cluster_start(cluster, i);
    cluster_settle(cluster, 4000);
    for (uint32_t i = 0; i < 50; i++) {
        snprintf(text, sizeof(text), "{\"k\":\"key%u\"}", i);
        assert_true(cluster_ask(cluster, i % 3, RK_OP_CACHE_GET, text)->found);
    }
    assert_true(cluster_ask(cluster, 1, RK_OP_LOCK_CHECK, TAKE("r", "a"))->held);
    assert_true(cluster_ask(cluster, 1, RK_OP_LOCK_RELEASE, TAKE("r", "a"))->released);
    assert_true(cluster_ask(cluster, 2, RK_OP_LOCK_ACQUIRE, TAKE("r", "b"))->fence > fence);
}

/* Turns stay short while much is applied, as after a start: below 64 KiB they go on, by at
 * most as much, and small entries of other groups come on top. */
static void test_backlog_is_applied_in_slices(void **state)
{
    (void)state;
    enum { COUNT = 400, VALUE = 4000, SLICE = (64 << 10) / VALUE + 1 };
    static char text[VALUE + 64];
    uint64_t call = 0;
    for (uint32_t i = 0; i < COUNT; i++) {
        snprintf(text, sizeof(text), "{\"k\":\"key%u\",\"v\":\"%0*u\"}", i, VALUE, i);
        call = cluster_call(cluster, i % 3, RK_OP_CACHE_PUT, text);
    }
    assert_int_equal(cluster_answer(cluster, call, 5000)->status, RK_OK);
    cluster_run(cluster, 500);
    for (uint32_t i = 0; i < 3; i++)
        cluster_kill(cluster, i, RK_MEMFS_CRASH_KEEP_ALL);
    for (uint32_t i = 0; i < 3; i++)
        cluster_start(cluster, i);
    uint64_t before = 0, most = 0;
    for (int i = 0; i < 500; i++) {
        cluster_step(cluster);
        uint64_t applied = rk_host_metrics(cluster->nodes[0].host)->applied;
        if (applied - before > most) most = applied - before;
        before = applied;
    }
    assert_true(before >= COUNT);
    assert_in_range(most, 1, 3 * SLICE);
    cluster_settle(cluster, 1000);
}

static void test_graceful_stop_hands_over(void **state)
{
    (void)state;
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
    rk_host_stop(cluster->nodes[leader].host);
    uint64_t began = cluster->now_ms;
    while (!rk_host_is_idle(cluster->nodes[leader].host))
        cluster_step(cluster);
    assert_true(cluster->now_ms - began < 500);
    for (uint32_t group = 0; group <= 3; group++)
        assert_int_not_equal(cluster_leader(cluster, group), leader);
    cluster_kill(cluster, leader, RK_MEMFS_CRASH_KEEP_ALL);
    assert_true(cluster_settle(cluster, 1000) < 100);
    cluster_start(cluster, leader);
}

static void test_leaders_return_to_their_nodes(void **state)
{
    (void)state;
    cluster_kill(cluster, 1, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_settle(cluster, 3000);
    cluster_start(cluster, 1);
    cluster_run(cluster, 12000);
    /* It lost its group in an election, and might soon cause another one. */
    assert_int_not_equal(cluster_leader(cluster, 1), 1);
    cluster_run(cluster, RK_ELAPSED_FROM_MS - 8000);
    uint32_t led[3] = {0};
    for (uint32_t group = 0; group <= 3; group++) {
        int leader = cluster_leader(cluster, group);
        assert_true(leader >= 0);
        led[leader]++;
    }
    assert_true(led[0] == 2 && led[1] == 1 && led[2] == 1);
}

static void test_node_with_wrong_clock_does_not_lead(void **state)
{
    (void)state;
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
    cluster->nodes[leader].wall_lead_ms = 60000;
    cluster_run(cluster, 10000);
    for (uint32_t group = 0; group <= 3; group++)
        assert_int_not_equal(cluster_leader(cluster, group), leader);
    assert_true(cluster_ask(cluster, leader, RK_OP_LOCK_ACQUIRE, TAKE("r", "a"))->granted);
    cluster->nodes[leader].wall_lead_ms = 0;
    cluster_run(cluster, 10000);
}

static uint64_t terms(const struct cluster *of)
{
    struct rk_host_status status;
    uint64_t sum = 0;
    rk_host_status(of->nodes[2].host, &status);
    for (uint32_t group = 0; group < status.group_count; group++)
        sum += status.groups[group].term;
    return sum;
}

/* Two of five clocks are off alike: what their nodes lead goes to one of the others, not
 * from one to the other and back. */
static void test_nodes_with_wrong_clocks_do_not_lead(void **state)
{
    (void)state;
    struct cluster *five = cluster_new((struct cluster_options){.nodes = 5, .groups = 4});
    cluster_settle(five, 3000);
    cluster_run(five, 6000);
    uint64_t before = terms(five);
    five->nodes[0].wall_lead_ms = five->nodes[1].wall_lead_ms = 60000;
    cluster_run(five, 8000);
    for (uint32_t group = 0; group <= 4; group++)
        assert_true(cluster_leader(five, group) >= 2);
    assert_true(terms(five) - before <= 2 * 5);
    before = terms(five);
    cluster_run(five, 10000);
    assert_int_equal(terms(five), before);
    cluster_check_equal(five);
    cluster_free(five);
}

static void test_failed_disk_ends_the_node(void **state)
{
    (void)state;
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
    struct node *node = &cluster->nodes[leader];
    if (cluster->store != NULL) skip(); /* the call writes nothing to the disk */
    node->is_chatty = true;
    rk_memfs_fail_at(node->disk, rk_memfs_op_count(node->disk) + 1, RK_EIO, true);
    uint64_t call = cluster_call(cluster, leader, RK_OP_LOCK_ACQUIRE, TAKE("r", "a"));
    cluster_run(cluster, 100);
    assert_false(cluster_has_answer(cluster, call));
    assert_non_null(strstr(node->fatal, "io"));
    rk_memfs_fail_at(node->disk, 0, RK_OK, false);
    cluster_kill(cluster, leader, RK_MEMFS_CRASH_LOSE_ALL);
    cluster_settle(cluster, 3000);
    cluster_start(cluster, leader);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_killed_leader_is_replaced_fast),
        TEST(test_silent_leader_is_replaced),
        TEST(test_silent_leader_is_replaced_in_time),
        TEST(test_a_broken_link_disturbs_nothing),
        TEST(test_a_link_that_never_was_is_not_lost),
        TEST(test_deadline_tells_what_is_known),
        TEST(test_calls_end_with_the_majority),
        TEST(test_nothing_answered_is_lost),
        TEST(test_all_restart_from_disk),
        TEST(test_backlog_is_applied_in_slices),
        TEST(test_graceful_stop_hands_over),
        TEST(test_leaders_return_to_their_nodes),
        TEST(test_node_with_wrong_clock_does_not_lead),
        cmocka_unit_test(test_nodes_with_wrong_clocks_do_not_lead),
        TEST(test_failed_disk_ends_the_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
