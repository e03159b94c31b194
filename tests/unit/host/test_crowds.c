/* What people do in large numbers costs only what is theirs: waits, clients that come once,
 * fences. */
#include "cluster.h"

#include "host/driver/host_internal.h"
#include "host/shard/shard_internal.h"
#include "state/kernel/object.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct cluster *cluster;

static int setup(void **state)
{
    (void)state;
    cluster = cluster_new((struct cluster_options){.nodes = 3, .groups = 2});
    cluster_settle(cluster, 3000);
    cluster_run(cluster, 2000); /* the version is raised */
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_run(cluster, 1000);
    cluster_check_equal(cluster);
    cluster_free(cluster);
    return 0;
}

#define TAKE(resource, owner) "{\"resource\":\"" resource "\",\"owner\":\"" owner "\"}"
#define WAIT(resource, owner)                                                              \
    "{\"resource\":\"" resource "\",\"owner\":\"" owner "\",\"wait_ms\":30000}"

static void refused_by_name(uint64_t call)
{
    const struct rk_reply *reply = cluster_answer(cluster, call, 1000);
    assert_int_equal(reply->status, RK_EBUSY);
    assert_int_equal(reply->outcome, RK_OUTCOME_NOT_DONE);
    assert_true(reply->retry_after_ms > 0);
    assert_non_null(strstr(reply->text, "resource \"hot\""));
}

/* At the node itself, and at the leader for calls that come from another node. */
static void test_a_crowd_leaves_room(void **state)
{
    (void)state;
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0), other = (leader + 1) % 3;
    struct rk_host *host = cluster->nodes[leader].host;
    uint64_t calls[2];
    assert_true(
        cluster_ask(cluster, leader, RK_OP_LOCK_ACQUIRE, TAKE("hot", "a"))->granted);
    host->shard->waiting += RK_HOST_WAITS_MAX - 3;
    for (uint32_t i = 0; i < 2; i++)
        calls[i] = cluster_call(cluster, i == 0 ? leader : other, RK_OP_LOCK_ACQUIRE,
                                i == 0 ? WAIT("hot", "b") : WAIT("hot", "c"));
    cluster_run(cluster, 200);
    refused_by_name(cluster_call(cluster, leader, RK_OP_LOCK_ACQUIRE, WAIT("hot", "d")));
    refused_by_name(cluster_call(cluster, other, RK_OP_LOCK_ACQUIRE, WAIT("hot", "e")));
    assert_true(
        cluster_ask(cluster, leader, RK_OP_LOCK_ACQUIRE, WAIT("cold", "d"))->granted);
    assert_true(
        cluster_ask(cluster, other, RK_OP_LOCK_RELEASE, TAKE("hot", "a"))->released);
    assert_true(cluster_answer(cluster, calls[0], 1000)->granted);
    assert_true(
        cluster_ask(cluster, other, RK_OP_LOCK_RELEASE, TAKE("hot", "b"))->released);
    assert_true(cluster_answer(cluster, calls[1], 1000)->granted);
    assert_int_equal(host->shard->waiting, RK_HOST_WAITS_MAX - 3);
    host->shard->waiting = 0;
    assert_int_equal(host->shard->crowds.count, 0);
}

/* The limit falls below the number of requests that wait already. */
static void check_ready_messages_are_delivered(uint32_t leader, uint64_t limit)
{
    const uint64_t figures[RK_FIGURE_COUNT] = {
        [RK_FIGURE_MEMORY_USED] = limit / 100 * 89, [RK_FIGURE_MEMORY_BOUND] = limit};
    const struct rk_reply *reply =
        cluster_ask(cluster, 0, RK_OP_QUEUE_PUBLISH, "{\"topic\":\"other\",\"data\":1}");
    uint32_t follower = ((uint32_t)cluster_leader(cluster, reply->position_group) + 1) % 3;
    rk_host_set_figures(cluster->nodes[leader].host, figures);
    cluster_run(cluster, 20);
    const char *consume = "{\"topic\":\"other\",\"wait_ms\":100}";
    assert_int_equal(
        cluster_ask(cluster, follower, RK_OP_QUEUE_CONSUME, consume)->message_count, 1);
    assert_int_equal(cluster_ask(cluster, follower, RK_OP_QUEUE_CONSUME, consume)->status,
                     RK_EBUSY);
}

/* Each follower stays within its own limit, but the leader holds the waits of both. */
static void test_memory_limits_the_waits_that_a_leader_holds(void **state)
{
    (void)state;
    enum { WAITS = 6000, LIMIT = 8 << 20 };
    const uint64_t figures[RK_FIGURE_COUNT] = {[RK_FIGURE_MEMORY_BOUND] = LIMIT};
    uint32_t leader = (uint32_t)cluster_leader(cluster, 1), rejected = 0;
    const struct rk_shard *shard = cluster->nodes[leader].host->shard;
    uint64_t first = 0;
    char text[64];
    rk_host_set_figures(cluster->nodes[leader].host, figures);
    cluster_run(cluster, 200);
    for (uint32_t i = 0; i < 2 * WAITS; i++) {
        (void)snprintf(text, sizeof(text), "{\"topic\":\"t%u\",\"wait_ms\":3000}", i % 64);
        uint64_t call =
            cluster_call(cluster, (leader + 1 + i / 64 % 2) % 3, RK_OP_QUEUE_CONSUME, text);
        if (i == 0) first = call;
    }
    cluster_run(cluster, 500);
    assert_in_range(shard->waiting * sizeof(struct rk_call), LIMIT / 8, LIMIT / 4);
    const char *light = "{\"topic\":\"t0\",\"wait_ms\":10,\"client\":\"light\",\"seq\":1}";
    assert_int_equal(
        cluster_ask(cluster, (leader + 1) % 3, RK_OP_QUEUE_CONSUME, light)->status, RK_OK);
    check_ready_messages_are_delivered(leader, LIMIT);
    for (uint64_t call = first; call < first + 2 * WAITS; call++) {
        const struct rk_reply *reply = cluster_answer(cluster, call, 5000);
        if (reply->status == RK_OK) continue;
        assert_int_equal(reply->status, RK_EBUSY);
        assert_non_null(strstr(reply->text, "--memory-bytes"));
        rejected++;
    }
    assert_in_range(rejected, 1, WAITS);
    cluster_run(cluster, 200);
    for (uint32_t node = 0; node < 3; node++)
        assert_in_range(cluster->nodes[node].host->shard->spare_count, 0, 1024);
    assert_true(cluster_ask(cluster, 0, RK_OP_LOCK_ACQUIRE, WAIT("free", "a"))->granted);
}

static void test_a_free_lock_is_granted_when_no_request_may_wait(void **state)
{
    (void)state;
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0), other = (leader + 1) % 3;
    cluster->nodes[leader].host->shard->waiting += RK_HOST_WAITS_MAX;
    assert_true(cluster_ask(cluster, other, RK_OP_LOCK_ACQUIRE, WAIT("r", "a"))->granted);
    assert_int_equal(
        cluster_ask(cluster, other, RK_OP_LOCK_ACQUIRE, WAIT("r", "b"))->status, RK_EBUSY);
    cluster->nodes[leader].host->shard->waiting -= RK_HOST_WAITS_MAX;
}

static bool is_known(uint32_t group, const char *client)
{
    const struct rk_machine *machine = rk_host_machine(cluster->nodes[0].host, group);
    return rk_machine_knows(machine, rk_slice_of_string(client));
}

static void test_a_client_that_closes_is_forgotten(void **state)
{
    (void)state;
    struct rk_request *request =
        cluster_request(cluster, RK_OP_LOCK_ACQUIRE, TAKE("mine", "a"));
    request->client = rk_slice_of_string("visitor");
    request->seq = request->first_unanswered = 1;
    assert_true(cluster_answer(cluster, cluster_send(cluster, 1, request), 1000)->granted);
    cluster_run(cluster, 500);
    assert_true(is_known(0, "visitor"));
    for (uint32_t i = 0; i < 3; i++)
        rk_host_client_closed(cluster->nodes[i].host, rk_slice_of_string("visitor"));
    cluster_run(cluster, RK_CLOSED_MS + 1000);
    assert_false(is_known(0, "visitor"));
}

/* What it reads first may be older than anything that is remembered. */
static uint64_t object_count(uint32_t node)
{
    return cluster->nodes[node].host->shard->groups[0]->machine->object_count;
}

/* Few entries end all, but no turn takes them all. */
static void test_leases_that_end_together_take_turns(void **state)
{
    (void)state;
    enum { LOCKS = 5000, MOST = 1500 }; /* objects: a lock and its grant each */
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
    uint64_t call = 0, left[3], most = 0;
    char text[100];
    for (int i = 0; i < LOCKS; i++) {
        (void)snprintf(text, sizeof(text),
                       "{\"resource\":\"r%d\",\"owner\":\"o\",\"lease_ms\":%d}", i,
                       10000 - i / 1000);
        call = cluster_call(cluster, leader, RK_OP_LOCK_ACQUIRE, text);
        if (i % 1000 == 999) (void)cluster_answer(cluster, call, 5000);
    }
    for (uint32_t node = 0; node < 3; node++)
        left[node] = object_count(node);
    assert_true(left[leader] >= 2 * LOCKS);
    for (int step = 0; step < 12000; step++) {
        cluster_step(cluster);
        for (uint32_t node = 0; node < 3; node++) {
            uint64_t now = object_count(node);
            if (left[node] > now + most) most = left[node] - now;
            left[node] = now;
        }
    }
    assert_true(left[leader] < LOCKS);
    assert_in_range(most, 1, MOST);
}

static void test_a_node_that_stood_still_takes_nothing_old(void **state)
{
    (void)state;
    struct rk_request *request =
        cluster_request(cluster, RK_OP_CACHE_ADD, "{\"key\":\"k\",\"delta\":1}");
    struct rk_host *host = cluster->nodes[1].host;
    request->client = rk_slice_of_string("patient");
    request->seq = 1;
    host->shard->stood_ms = 3 * RK_RETRY_MARGIN_MS;
    host->shard->stood_at_ms = rk_loop_now(&host->loop);
    const struct rk_reply *reply =
        cluster_answer(cluster, cluster_send(cluster, 1, request), 1000);
    assert_int_equal(reply->status, RK_EUNAVAILABLE);
    assert_int_equal(reply->outcome, RK_OUTCOME_NOT_DONE);
    cluster_run(cluster, 1100);
    reply = cluster_answer(cluster, cluster_send(cluster, 1, request), 1000);
    assert_int_equal(reply->number_value, 1);
}

/* A name that is not known refuses low fences, unless the lock is held, as each node knows.
 */
static void test_who_holds_a_lock_writes_under_its_fence(void **state)
{
    (void)state;
    char json[128];
    uint64_t fence = cluster_ask(cluster, 0, RK_OP_LOCK_ACQUIRE, TAKE("mine", "a"))->fence;
    cluster_run(cluster, 300);
    for (uint32_t i = 0; i < 3; i++)
        for (uint32_t group = 1; group <= 2; group++)
            cluster->nodes[i].host->shard->groups[group]->machine->fence_floor = fence + 1;
    for (uint32_t i = 0; i < 3; i++) {
        (void)snprintf(json, sizeof(json),
                       "{\"key\":\"k%u\",\"value\":1,\"fence\":%" PRIu64 "}", i, fence);
        assert_int_equal(cluster_ask(cluster, i, RK_OP_CACHE_PUT, json)->status, RK_OK);
    }
    assert_true(cluster_ask(cluster, 0, RK_OP_LOCK_RELEASE, TAKE("mine", "a"))->released);
    cluster_run(cluster, 300);
    (void)snprintf(json, sizeof(json),
                   "{\"key\":\"new\",\"value\":1,\"fence\":%" PRIu64 "}", fence);
    assert_int_equal(cluster_ask(cluster, 0, RK_OP_CACHE_PUT, json)->status, RK_EFENCE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_crowd_leaves_room, setup, teardown),
        cmocka_unit_test_setup_teardown(test_memory_limits_the_waits_that_a_leader_holds,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_a_free_lock_is_granted_when_no_request_may_wait, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_client_that_closes_is_forgotten, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_leases_that_end_together_take_turns, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_who_holds_a_lock_writes_under_its_fence, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_node_that_stood_still_takes_nothing_old,
                                        setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
