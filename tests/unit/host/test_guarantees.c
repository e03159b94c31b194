/* Guarantees that involve several groups or several leaders: delays, the fencing floor, the
 * outcome of an error, and calls at a node that is being removed. */
#include "cluster.h"

#include "host/driver/host_internal.h"
#include "host/shard/shard_internal.h"
#include "state/kernel/object.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { GROUPS = 2, HOUR_MS = 3600000 };

static struct cluster *cluster;

static int open_cluster(bool has_store)
{
    cluster = cluster_new(
        (struct cluster_options){.nodes = 3, .groups = GROUPS, .has_store = has_store});
    cluster_settle(cluster, 3000);
    cluster_run(cluster, 2000); /* the machine version is raised */
    return 0;
}

static int setup(void **state)
{
    (void)state;
    return open_cluster(false);
}

static int setup_store(void **state)
{
    (void)state;
    return open_cluster(true);
}

static int teardown(void **state)
{
    (void)state;
    cluster_free(cluster);
    return 0;
}

__attribute__((format(printf, 3, 4))) static uint64_t start(uint32_t node, enum rk_op op,
                                                            const char *format, ...)
{
    char json[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(json, sizeof(json), format, arguments);
    va_end(arguments);
    return cluster_call(cluster, node, op, json);
}

static const struct rk_reply *finish(uint64_t call)
{
    return cluster_answer(cluster, call, 15000);
}

static const struct rk_reply *succeed(uint64_t call)
{
    const struct rk_reply *reply = finish(call);
    assert_int_equal(reply->status, RK_OK);
    return reply;
}

static void lead(uint32_t group, uint32_t node)
{
    succeed(start(node, RK_OP_CLUSTER_TRANSFER, "{\"group\":%u,\"to\":\"n%u\"}", group,
                  node + 1));
    cluster_settle(cluster, 3000);
}

static void lead_data(uint32_t node)
{
    for (uint32_t group = 1; group <= GROUPS; group++)
        lead(group, node);
}

static void move_clocks(int64_t by_ms)
{
    for (uint32_t node = 0; node < 3; node++)
        cluster->nodes[node].wall_lead_ms += by_ms;
    cluster_run(cluster, 200);
}

/* --- delays -------------------------------------------------------------------------- */

static uint64_t ready_count(void)
{
    uint64_t count = 0;
    for (uint32_t group = 1; group <= GROUPS; group++)
        count += rk_machine_ready_count(rk_host_machine(cluster->nodes[0].host, group),
                                        RK_SLICE_LITERAL("t"));
    return count;
}

static void nack_new_message(const char *fields)
{
    succeed(start(0, RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t\",\"data\":1}"));
    struct rk_slice id =
        succeed(start(0, RK_OP_QUEUE_CONSUME, "{\"topic\":\"t\"}"))->messages[0].id;
    succeed(start(0, RK_OP_QUEUE_NACK, "{\"id\":\"%.*s\"%s}", (int)id.size,
                  (const char *)id.data, fields));
}

/* A nack's delay, a backoff and a publish delay of 20 s each. Returns when they end. */
static uint64_t delay_three_messages(void)
{
    uint64_t due_ms = cluster->now_ms + 20000;
    succeed(start(0, RK_OP_QUEUE_CONFIGURE, "{\"topic\":\"t\",\"retry_ms\":20000}"));
    nack_new_message(",\"delay_ms\":20000");
    nack_new_message("");
    succeed(
        start(0, RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t\",\"data\":1,\"delay_ms\":20000}"));
    return due_ms;
}

static void expect_ready_at(uint64_t due_ms)
{
    assert_true(cluster->now_ms < due_ms - 10);
    cluster_run(cluster, due_ms - 10 - cluster->now_ms);
    assert_int_equal(ready_count(), 0);
    cluster_run(cluster, 500);
    assert_int_equal(ready_count(), 3);
}

static void change_leaders_five_times(void)
{
    for (uint32_t i = 1; i <= 5; i++) {
        cluster_run(cluster, 3000);
        lead_data(i % 3);
    }
}

static void test_delays_continue_over_elections(void **state)
{
    (void)state;
    uint64_t due_ms = delay_three_messages();
    change_leaders_five_times();
    expect_ready_at(due_ms);
}

static void test_delays_continue_while_all_nodes_are_down(void **state)
{
    (void)state;
    uint64_t due_ms = delay_three_messages();
    cluster_run(cluster, 8000);
    for (uint32_t node = 0; node < 3; node++)
        cluster_kill(cluster, node, RK_MEMFS_CRASH_LOSE_ALL);
    cluster_run(cluster, 5000);
    for (uint32_t node = 0; node < 3; node++)
        cluster_start(cluster, node);
    expect_ready_at(due_ms);
}

static void test_delays_continue_when_the_clocks_are_set_back(void **state)
{
    (void)state;
    uint64_t due_ms = delay_three_messages();
    move_clocks(-HOUR_MS);
    change_leaders_five_times();
    expect_ready_at(due_ms);
}

static void test_a_leader_whose_clock_is_ahead_ends_no_delay_early(void **state)
{
    (void)state;
    lead_data(0);
    cluster->nodes[1].wall_lead_ms = 4000;
    uint64_t due_ms = delay_three_messages();
    cluster_run(cluster, 5000);
    lead_data(1);
    expect_ready_at(due_ms);
}

/* The steps come at different times between a peer's last frame and the leader's check. */
static void test_a_step_of_the_leaders_clock_alone_moves_no_calendar(void **state)
{
    (void)state;
    for (uint32_t count = 0; count < 100; count++) {
        uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
        cluster->nodes[leader].wall_lead_ms = count % 2 == 0 ? 4000 : -4000;
        cluster_run(cluster, 310);
        cluster->nodes[leader].wall_lead_ms = 0;
        cluster_run(cluster, 300);
        assert_null(rk_host_machine(cluster->nodes[leader].host, 0)->calendar);
    }
}

static void test_a_visibility_timeout_restarts_with_the_leader(void **state)
{
    (void)state;
    lead_data(0);
    succeed(start(0, RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t\",\"data\":1}"));
    succeed(start(0, RK_OP_QUEUE_CONSUME, "{\"topic\":\"t\",\"visibility_ms\":5000}"));
    move_clocks(HOUR_MS);
    lead_data(1);
    cluster_run(cluster, 4500);
    assert_int_equal(ready_count(), 0);
    cluster_run(cluster, 3000);
    assert_int_equal(ready_count(), 1);
}

/* --- the fencing floor --------------------------------------------------------------- */

#define LOCK "{\"resource\":\"r\",\"owner\":\"o\"}"
#define HUGE "9000000000000000"

/* n1 leads the locks and n2 the data. Another tenant has shown a huge token in each group.
 */
static void write_huge_tokens(void)
{
    lead(0, 0);
    lead_data(0);
    for (int i = 0; i < 8; i++)
        succeed(start(0, RK_OP_CACHE_PUT,
                      "{\"key\":\"o%d\",\"value\":1,\"fence\":" HUGE "}", i));
}

static void let_time_pass_for_data(int64_t ms)
{
    /* A step of the wall clocks alone would move only the calendar. */
    for (uint32_t group = 1; group <= GROUPS; group++)
        cluster->nodes[0].host->shard->groups[group]->lead_base_ms += (uint64_t)ms;
    move_clocks(ms);
    lead_data(1);
    cluster_run(cluster, 200);
}

static void start_fenced_writes(uint64_t calls[static 3], uint64_t fence)
{
    calls[0] = start(1, RK_OP_CACHE_PUT,
                     "{\"key\":\"a\",\"value\":1,\"fence\":%" PRIu64 "}", fence);
    calls[1] = start(
        2, RK_OP_CACHE_PUT,
        "{\"key\":\"{b}\",\"value\":1,\"fence_name\":\"r\",\"fence\":%" PRIu64 "}", fence);
    calls[2] = start(1, RK_OP_QUEUE_PUBLISH,
                     "{\"topic\":\"t\",\"data\":1,\"fence\":%" PRIu64 "}", fence);
}

static void expect_all(const uint64_t calls[static 3], enum rk_status status,
                       uint64_t max_ms)
{
    for (int i = 0; i < 3; i++)
        assert_int_equal(cluster_answer(cluster, calls[i], max_ms)->status, status);
}

static void heal_soon(void)
{
    cluster_run(cluster, 100);
    cluster_cut(cluster, 0, 1, false);
}

static void test_a_holder_writes_at_a_node_that_has_not_seen_its_grant(void **state)
{
    (void)state;
    uint64_t calls[3];
    write_huge_tokens();
    let_time_pass_for_data(25 * HOUR_MS);
    cluster_cut(cluster, 0, 1, true);
    start_fenced_writes(calls, succeed(start(0, RK_OP_LOCK_ACQUIRE, LOCK))->fence);
    heal_soon();
    expect_all(calls, RK_OK, 3000);
}

static void test_the_check_of_a_holder_takes_one_round_trip(void **state)
{
    (void)state;
    uint64_t calls[3];
    write_huge_tokens();
    let_time_pass_for_data(25 * HOUR_MS);
    cluster_run(cluster, 300); /* a new leader holds cache writes back */
    start_fenced_writes(calls, succeed(start(0, RK_OP_LOCK_ACQUIRE, LOCK))->fence);
    uint64_t began_ms = cluster->now_ms;
    expect_all(calls, RK_OK, 3000);
    assert_in_range(cluster->now_ms - began_ms, 1, 20);
}

static void test_a_former_holder_fails_at_a_node_that_has_not_seen_the_release(void **state)
{
    (void)state;
    uint64_t calls[3];
    write_huge_tokens();
    let_time_pass_for_data(25 * HOUR_MS);
    uint64_t fence = succeed(start(0, RK_OP_LOCK_ACQUIRE, LOCK))->fence;
    cluster_run(cluster, 200);
    cluster_cut(cluster, 0, 1, true);
    succeed(start(0, RK_OP_LOCK_RELEASE, LOCK));
    start_fenced_writes(calls, fence);
    heal_soon();
    expect_all(calls, RK_EFENCE, 3000);
}

static void test_a_holder_writes_while_the_locks_have_no_leader(void **state)
{
    (void)state;
    uint64_t calls[3];
    write_huge_tokens();
    let_time_pass_for_data(25 * HOUR_MS);
    uint64_t fence = succeed(start(0, RK_OP_LOCK_ACQUIRE, LOCK))->fence;
    cluster_run(cluster, 200);
    cluster_kill(cluster, 0, RK_MEMFS_CRASH_LOSE_ALL);
    for (int i = 0;
         i < 3000 && rk_group_has_leader(cluster->nodes[1].host->shard->groups[0]); i++)
        cluster_step(cluster);
    start_fenced_writes(calls, fence);
    expect_all(calls, RK_OK, 5000);
}

/* The entry that forgets the huge tokens is in the log, ahead of the holder's writes. */
static void test_a_holder_writes_while_the_floor_rises(void **state)
{
    (void)state;
    uint64_t calls[3];
    write_huge_tokens();
    let_time_pass_for_data(24 * HOUR_MS - 10000);
    cluster->disk_ms = 30;
    struct rk_machine *machine = cluster->nodes[1].host->shard->groups[1]->machine;
    struct rk_group *group = cluster->nodes[1].host->shard->groups[1];
    uint64_t due_ms = rk_machine_time(machine) + 10000;
    rk_list_each (link, &machine->objects) {
        const struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (object->kind == RK_OBJECT_FENCE) due_ms = object->timer.deadline_ms;
    }
    cluster_run(cluster, due_ms - rk_group_time(group) - 300);
    cluster_cut(cluster, 0, 1, true);
    uint64_t fence = succeed(start(0, RK_OP_LOCK_ACQUIRE, LOCK))->fence;
    uint64_t last = rk_raft_last_index(group->raft);
    for (int i = 0; i < 500 && rk_raft_last_index(group->raft) == last; i++)
        cluster_step(cluster);
    assert_int_equal(machine->fence_floor, 0);
    start_fenced_writes(calls, fence);
    heal_soon();
    expect_all(calls, RK_OK, 3000);
    assert_true(machine->fence_floor > fence);
}

/* --- outcomes ------------------------------------------------------------------------ */

static void isolate(uint32_t node)
{
    for (uint32_t other = 0; other < 3; other++)
        if (other != node) cluster_cut(cluster, node, other, true);
}

static void expect_error(uint64_t call, enum rk_status status, enum rk_outcome outcome)
{
    const struct rk_reply *reply = finish(call);
    assert_int_equal(reply->status, status);
    assert_int_equal(reply->outcome, outcome);
}

#define KEYS "\"keys\":[\"k1\",\"k2\",\"k3\",\"k4\",\"k5\",\"k6\",\"k7\",\"k8\"]"

/* One group has the part in its log, without a majority. The other never gets its part. */
static void split_with_one_part_in_doubt(uint32_t led_here)
{
    lead(led_here, 0);
    lead(GROUPS + 1 - led_here, 1);
    isolate(0);
    const uint64_t writes[] = {
        start(0, RK_OP_CACHE_DELETE, "{" KEYS ",\"deadline_ms\":500}"),
        start(0, RK_OP_CACHE_INVALIDATE, "{\"deadline_ms\":500}"),
        start(0, RK_OP_CACHE_DROP, "{\"cache\":\"c\",\"deadline_ms\":500}"),
        start(0, RK_OP_CACHE_CONFIGURE,
              "{\"cache\":\"c\",\"ttl_ms\":5,\"deadline_ms\":500}")};
    uint64_t read = start(0, RK_OP_CACHE_GET, "{" KEYS ",\"deadline_ms\":500}");
    for (int i = 0; i < 4; i++)
        expect_error(writes[i], RK_EUNKNOWN, RK_OUTCOME_UNKNOWN);
    expect_error(read, RK_EUNAVAILABLE, RK_OUTCOME_NOT_DONE);

    cluster_run(cluster, 2000); /* now no part reaches a log */
    expect_error(start(0, RK_OP_CACHE_DELETE, "{" KEYS ",\"deadline_ms\":500}"),
                 RK_EUNAVAILABLE, RK_OUTCOME_NOT_DONE);
}

static void test_a_split_write_whose_first_part_may_be_done(void **state)
{
    (void)state;
    split_with_one_part_in_doubt(1);
}

static void test_a_split_write_whose_last_part_may_be_done(void **state)
{
    (void)state;
    split_with_one_part_in_doubt(GROUPS);
}

static void test_a_redirect_after_the_write_entered_the_log(void **state)
{
    (void)state;
    lead_data(0);
    isolate(0);
    struct rk_request *request =
        cluster_request(cluster, RK_OP_CACHE_PUT, "{\"key\":\"a\",\"value\":1}");
    request->forward = false;
    uint64_t call = cluster_send(cluster, 0, request);
    /* The others elect a leader before n1 notices that it is alone. */
    for (uint32_t node = 1; node < 3; node++)
        for (uint32_t group = 1; group <= GROUPS; group++)
            rk_raft_leader_lost_evidence(
                cluster->nodes[node].host->shard->groups[group]->raft);
    cluster_run(cluster, 400);
    cluster_cut(cluster, 0, 1, false);
    cluster_cut(cluster, 0, 2, false);
    expect_error(call, RK_ENOTLEADER, RK_OUTCOME_UNKNOWN);
}

/* The store has the grant, but the leader dies before it responds. Its successor cannot
 * read the store. */
static void test_a_new_leader_cannot_deny_what_the_old_one_stored(void **state)
{
    (void)state;
    lead(0, 0);
    succeed(start(0, RK_OP_LOCK_ACQUIRE, "{\"resource\":\"other\",\"owner\":\"o\"}"));
    cluster->store->delay_ms = 40;
    uint32_t records = cluster->store->state.count;
    const uint64_t calls[] = {
        start(1, RK_OP_LOCK_ACQUIRE, LOCK),
        start(2, RK_OP_LOCK_ACQUIRE, "{\"resource\":\"s\",\"owner\":\"o\"}")};
    for (int i = 0; i < 500 && cluster->store->state.count == records; i++)
        cluster_step(cluster);
    cluster_kill(cluster, 0, RK_MEMFS_CRASH_LOSE_ALL);
    cluster->store->is_away = true;
    for (int i = 0; i < 2; i++) /* one of them is forwarded to the new leader */
        expect_error(calls[i], RK_EUNKNOWN, RK_OUTCOME_UNKNOWN);
}

/* --- removal ------------------------------------------------------------------------- */

static void test_open_calls_leave_a_removed_node(void **state)
{
    (void)state;
    lead(0, 0);
    lead(1, 0);
    lead(2, 2);
    succeed(start(0, RK_OP_LOCK_ACQUIRE, LOCK));
    uint64_t calls[10];
    calls[0] = start(2, RK_OP_LOCK_ACQUIRE,
                     "{\"resource\":\"r\",\"owner\":\"w\",\"wait_ms\":60000}");
    succeed(start(0, RK_OP_CACHE_GET, "{\"key\":\"k\",\"fill_ms\":60000}"));
    calls[1] =
        start(2, RK_OP_CACHE_GET, "{\"key\":\"k\",\"fill_ms\":60000,\"wait_ms\":60000}");
    for (int i = 2; i < 10; i++)
        calls[i] =
            start(2, RK_OP_QUEUE_CONSUME, "{\"topic\":\"t%d\",\"wait_ms\":60000}", i);
    cluster_run(cluster, 200);
    succeed(start(0, RK_OP_CLUSTER_REMOVE, "{\"name\":\"n3\"}"));
    cluster_run(cluster, 2500);
    assert_true(rk_node_is_removed(cluster->nodes[2].host->node));
    assert_true(cluster_has_answer(cluster, calls[0]));
    for (int i = 2; i < 10; i++) {
        assert_true(cluster_has_answer(cluster, calls[i]));
        assert_true(rk_status_info(finish(calls[i])->status)->is_retryable);
    }
    assert_true(cluster_has_answer(cluster, calls[1]));

    /* No message and no grant goes to a client that was turned away. */
    succeed(start(0, RK_OP_LOCK_RELEASE, LOCK));
    succeed(start(0, RK_OP_LOCK_ACQUIRE, "{\"resource\":\"r\",\"owner\":\"next\"}"));
    for (int i = 2; i < 10; i++) {
        succeed(start(0, RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t%d\",\"data\":1}", i));
        cluster_run(cluster, 50);
        assert_int_equal(
            succeed(start(0, RK_OP_QUEUE_CONSUME, "{\"topic\":\"t%d\"}", i))->message_count,
            1);
    }
}

/* Without n1 the removal of n3 would cost the majority, so it waits. */
static void test_a_node_serves_while_its_removal_waits(void **state)
{
    (void)state;
    succeed(start(1, RK_OP_CLUSTER_REMOVE, "{\"name\":\"n3\"}"));
    cluster_kill(cluster, 0, RK_MEMFS_CRASH_LOSE_ALL);
    cluster_run(cluster, 5000);
    succeed(start(2, RK_OP_CACHE_DELETE, "{" KEYS "}"));
    succeed(start(2, RK_OP_LOCK_ACQUIRE, LOCK));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_delays_continue_over_elections),
        TEST(test_delays_continue_while_all_nodes_are_down),
        TEST(test_delays_continue_when_the_clocks_are_set_back),
        TEST(test_a_leader_whose_clock_is_ahead_ends_no_delay_early),
        TEST(test_a_step_of_the_leaders_clock_alone_moves_no_calendar),
        TEST(test_a_visibility_timeout_restarts_with_the_leader),
        TEST(test_a_holder_writes_at_a_node_that_has_not_seen_its_grant),
        TEST(test_the_check_of_a_holder_takes_one_round_trip),
        TEST(test_a_former_holder_fails_at_a_node_that_has_not_seen_the_release),
        TEST(test_a_holder_writes_while_the_locks_have_no_leader),
        TEST(test_a_holder_writes_while_the_floor_rises),
        TEST(test_a_split_write_whose_first_part_may_be_done),
        TEST(test_a_split_write_whose_last_part_may_be_done),
        TEST(test_a_redirect_after_the_write_entered_the_log),
        cmocka_unit_test_setup_teardown(
            test_a_new_leader_cannot_deny_what_the_old_one_stored, setup_store, teardown),
        TEST(test_open_calls_leave_a_removed_node),
        TEST(test_a_node_serves_while_its_removal_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
