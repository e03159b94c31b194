/* Committed entries that the host gives back, and skipping ahead to a snapshot. */
#include "cluster.h"

#include "raft/internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct cluster cluster;

/* Commits three entries. The node applies `kept` of them and gives the others back. */
static void suspend_after(struct node *node, size_t kept)
{
    struct rk_raft_ready ready;
    rk_raft_hold_apply(node->raft, true);
    for (int i = 0; i < 3; i++)
        assert_int_equal(cluster_propose(cluster_node(&cluster, 1), "entry"), RK_OK);
    cluster_tick(&cluster, 4);
    rk_raft_hold_apply(node->raft, false);
    assert_int_equal(rk_raft_ready(node->raft, &ready), RK_OK);
    assert_int_equal(ready.committed_count, 3);
    rk_raft_suspend_apply(node->raft, ready.committed + kept, 3 - kept);
    node->applied += kept;
    if (kept > 0) rk_raft_applied(node->raft, node->applied);
}

/* The cluster checks that every node applies the same entries without a gap. */
static void test_returned_entries_come_again(void **state)
{
    (void)state;
    for (size_t kept = 0; kept < 3; kept++) {
        cluster_open(&cluster, 3, 3, NULL);
        cluster_elect(&cluster, 1);
        struct node *leader = cluster_node(&cluster, 1);
        uint64_t before = leader->applied;
        suspend_after(leader, kept);
        assert_int_equal(cluster_propose(leader, "later"), RK_OK);
        rk_raft_hold_apply(leader->raft, false); /* another user of the hold */
        cluster_tick(&cluster, 30);
        assert_true(rk_raft_is_leader(leader->raft));
        assert_false(rk_raft_has_ready(leader->raft));
        assert_int_equal(leader->applied, before + kept);
        assert_int_equal(cluster_node(&cluster, 2)->applied, before + 4);
        rk_raft_resume_apply(leader->raft);
        cluster_settle(&cluster);
        assert_int_equal(leader->applied, before + 4);
        assert_int_equal(leader->raft->log.applying_bytes, 0);
        assert_int_equal(leader->raft->uncommitted_bytes, 0);
        assert_int_equal(leader->raft->batch_count, 0);
        cluster_close(&cluster);
    }
}

static struct rk_raft_snapshot snapshot_of(const struct node *node)
{
    struct rk_raft_status status = cluster_status(node);
    return (struct rk_raft_snapshot){status.applied, status.hard_state.term, status.conf};
}

static void skip_to(struct node *node, const struct rk_raft_snapshot *snapshot)
{
    assert_int_equal(rk_raft_skip(node->raft, snapshot), RK_OK);
    node->applied = snapshot->index;
    rk_raft_resume_apply(node->raft);
}

static void test_skipping_takes_the_membership(void **state)
{
    (void)state;
    cluster_open(&cluster, 4, 4, NULL);
    cluster_elect(&cluster, 1);
    struct node *leader = cluster_node(&cluster, 1), *node = cluster_node(&cluster, 2);
    suspend_after(node, 1);
    assert_int_equal(cluster_change(leader, RK_RAFT_REMOVE, 4), RK_OK);
    cluster_tick(&cluster, 4);
    struct rk_raft_snapshot snapshot = snapshot_of(leader);
    assert_int_equal(cluster_propose(leader, "behind it"), RK_OK);
    cluster_tick(&cluster, 4);
    assert_int_equal(cluster_status(node).conf.voters.count, 4);
    skip_to(node, &snapshot);
    assert_int_equal(cluster_status(node).conf.voters.count, 3);
    assert_int_equal(rk_raft_may_skip(node->raft, &snapshot), RK_EGONE);
    cluster_settle(&cluster);
    assert_int_equal(node->applied, snapshot.index + 1);
    cluster_close(&cluster);
}

static void test_a_leader_that_skips_steps_down(void **state)
{
    (void)state;
    cluster_open(&cluster, 3, 3, NULL);
    cluster_elect(&cluster, 1);
    struct node *leader = cluster_node(&cluster, 1);
    suspend_after(leader, 0);
    struct rk_raft_snapshot snapshot = snapshot_of(cluster_node(&cluster, 2));
    skip_to(leader, &snapshot);
    assert_false(rk_raft_is_leader(leader->raft));
    cluster_tick(&cluster, 60);
    assert_non_null(cluster_leader(&cluster));
    assert_true(leader->applied > snapshot.index);
    cluster_close(&cluster);
}

static void test_only_durable_committed_entries_are_skipped(void **state)
{
    (void)state;
    cluster_open(&cluster, 3, 3, NULL);
    cluster_elect(&cluster, 1);
    struct node *leader = cluster_node(&cluster, 1), *node = cluster_node(&cluster, 2);
    suspend_after(node, 0);
    node->is_disk_slow = true;
    assert_int_equal(cluster_propose(leader, "not durable"), RK_OK);
    cluster_tick(&cluster, 4);
    struct rk_raft_snapshot snapshot = snapshot_of(leader);
    assert_int_equal(rk_raft_skip(node->raft, &snapshot), RK_EBUSY);
    node->is_disk_slow = false;
    cluster_tick(&cluster, 4);
    assert_int_equal(rk_raft_may_skip(node->raft, &snapshot), RK_OK);
    snapshot.term++;
    assert_int_equal(rk_raft_skip(node->raft, &snapshot), RK_ECORRUPT);
    snapshot.index++;
    assert_int_equal(rk_raft_skip(node->raft, &snapshot), RK_EBUSY);
    assert_int_equal(cluster_status(node).applied, node->applied);
    cluster_close(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_returned_entries_come_again),
        cmocka_unit_test(test_skipping_takes_the_membership),
        cmocka_unit_test(test_a_leader_that_skips_steps_down),
        cmocka_unit_test(test_only_durable_committed_entries_are_skipped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
