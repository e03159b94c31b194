/* Members whose log is older than it has been. */
#include "cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct cluster cluster;

static struct rk_raft *raft_of(uint64_t id)
{
    return cluster_node(&cluster, id)->raft;
}

static void propose(uint64_t id, int count)
{
    for (int i = 0; i < count; i++)
        assert_int_equal(cluster_propose(cluster_node(&cluster, id), "x"), RK_OK);
    cluster_tick(&cluster, 4);
}

/* The node restarts with an empty log, and has forgotten its term and its vote. */
static void roll_back(uint64_t id)
{
    struct node *node = cluster_node(&cluster, id);
    cluster_crash(&cluster, node);
    node->durable.count = 1;
    node->durable_hard = (struct rk_raft_hard_state){0};
    cluster_restart(&cluster, node);
    rk_raft_mark_outdated(node->raft);
}

static void test_it_catches_up_from_a_leader_that_counted_on_it(void **state)
{
    (void)state;
    cluster_open(&cluster, 3, 3, NULL);
    cluster_elect(&cluster, 1);
    propose(1, 5);
    uint64_t term = rk_raft_term(raft_of(1));
    roll_back(2);
    cluster_tick(&cluster, 10);
    assert_false(rk_raft_is_outdated(raft_of(2)));
    assert_int_equal(rk_raft_term(raft_of(1)), term);
    cluster_isolate(&cluster, 3, true);
    propose(1, 1);
    assert_int_equal(rk_raft_committed(raft_of(2)), rk_raft_last_index(raft_of(1)));
    cluster_close(&cluster);
}

static void test_it_elects_no_lagging_peer(void **state)
{
    (void)state;
    cluster_open(&cluster, 3, 3, NULL);
    cluster_elect(&cluster, 1);
    cluster_isolate(&cluster, 3, true);
    propose(1, 5);
    uint64_t committed = rk_raft_committed(raft_of(1));
    cluster_crash(&cluster, cluster_node(&cluster, 1));
    roll_back(2);
    cluster_isolate(&cluster, 3, false);
    cluster_tick(&cluster, 200);
    assert_null(cluster_leader(&cluster));
    cluster_restart(&cluster, cluster_node(&cluster, 1));
    cluster_tick(&cluster, 200);
    assert_true(rk_raft_is_leader(raft_of(1)));
    assert_true(rk_raft_committed(raft_of(2)) > committed);
    cluster_close(&cluster);
}

/* The absent voter could be following a later leader, which this node has forgotten. */
static void test_it_confirms_nothing_for_a_leader_without_a_majority(void **state)
{
    (void)state;
    cluster_open(&cluster, 3, 3, NULL);
    cluster_elect(&cluster, 1);
    propose(1, 1);
    uint64_t committed = rk_raft_committed(raft_of(1));
    cluster_isolate(&cluster, 3, true);
    roll_back(2);
    assert_int_equal(rk_raft_read_index(raft_of(1), 7), RK_OK);
    propose(1, 1);
    assert_int_equal(rk_raft_last_index(raft_of(2)), rk_raft_last_index(raft_of(1)));
    cluster_tick(&cluster, 40);
    assert_int_equal(rk_raft_committed(raft_of(1)), committed);
    assert_int_equal(cluster_node(&cluster, 1)->lost_reads, 1);
    assert_true(rk_raft_is_outdated(raft_of(2)));
    assert_null(cluster_leader(&cluster));
    cluster_close(&cluster);
}

static void test_all_voters_elect_the_newest_log(void **state)
{
    (void)state;
    for (uint64_t voters = 1; voters <= 5; voters++) {
        cluster_open(&cluster, voters, voters, NULL);
        cluster_elect(&cluster, 1);
        propose(1, 5);
        uint64_t committed = rk_raft_committed(raft_of(1));
        rk_raft_mark_outdated(raft_of(1));
        for (uint64_t id = 2; id <= voters; id++)
            roll_back(id);
        if (voters > 1) {
            cluster_isolate(&cluster, voters, true);
            cluster_tick(&cluster, 200);
            assert_null(cluster_leader(&cluster));
            cluster_isolate(&cluster, voters, false);
        }
        cluster_tick(&cluster, 400);
        assert_true(rk_raft_is_leader(raft_of(1)));
        for (uint64_t id = 1; id <= voters; id++) {
            assert_false(rk_raft_is_outdated(raft_of(id)));
            assert_true(rk_raft_committed(raft_of(id)) > committed);
        }
        cluster_close(&cluster);
    }
}

static void test_a_confirmation_for_another_process_is_ignored(void **state)
{
    (void)state;
    cluster_open(&cluster, 3, 3, NULL);
    roll_back(2);
    const struct rk_raft_message heartbeat = {.type = RK_RAFT_MSG_HEARTBEAT,
                                              .from = 1,
                                              .term = 1,
                                              .commit = 9,
                                              .outdated = UINT64_MAX};
    assert_int_equal(cluster_step(cluster_node(&cluster, 2), heartbeat), RK_OK);
    assert_true(rk_raft_is_outdated(raft_of(2)));
    assert_int_equal(rk_raft_committed(raft_of(2)), 0);
    cluster_close(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_it_catches_up_from_a_leader_that_counted_on_it),
        cmocka_unit_test(test_it_elects_no_lagging_peer),
        cmocka_unit_test(test_it_confirms_nothing_for_a_leader_without_a_majority),
        cmocka_unit_test(test_all_voters_elect_the_newest_log),
        cmocka_unit_test(test_a_confirmation_for_another_process_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
