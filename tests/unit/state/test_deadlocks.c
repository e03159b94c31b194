/* Deadlocks that form without a new wait, and waits that only look like one. */
#include "state/locks/locks.h"
#include "world.h"

#include <stdio.h>
#include <time.h>

struct terms {
    uint64_t limit, scope;
    enum rk_mode mode;
    int32_t priority;
};

static struct world *open_at(uint32_t version)
{
    struct world *world = world_open();
    world_raise(world, version);
    return world;
}

/* Returns the request's seq. */
static uint64_t acquire(struct world *world, const char *owner, const char *resource,
                        struct terms terms)
{
    struct rk_request request = ask_acquire(resource, owner, terms.mode, 60000);
    request.limit = terms.limit;
    request.priority = terms.priority;
    request.number = terms.scope;
    if (terms.limit != 0) RK_SET(&request, LIMIT);
    if (terms.scope != 0) RK_SET(&request, NUMBER);
    world_send(world, "c", 0, &request);
    return world->seq;
}
#define ACQUIRE(owner, resource, ...)                                                      \
    acquire(world, owner, resource, (struct terms){__VA_ARGS__})

static const struct said *response(const struct world *world, uint64_t seq)
{
    const struct said *said = world_said(world, "c", seq, 0);
    assert_non_null(said);
    return said;
}
#define assert_waits(seq)   assert_true(response(world, seq)->is_pending)
#define assert_granted(seq) assert_true(response(world, seq)->reply.granted)
#define assert_deadlocked(seq)                                                             \
    assert_int_equal(response(world, seq)->reply.status, RK_EDEADLOCK)

static void release(struct world *world, const char *owner, const char *resource,
                    const char *to)
{
    struct rk_request request = ask_named(RK_OP_LOCK_RELEASE, resource, owner, 0);
    if (to != NULL) request.to = text(to);
    assert_int_equal(world_call(world, "c", &request)->status, RK_OK);
}

/* b waits for a permit, and a, which has one, for b. With limit 2, l's permit is enough. */
static uint64_t wait_for_each_other(struct world *world)
{
    ACQUIRE("a", "permits", .limit = 2);
    ACQUIRE("l", "permits", .limit = 2);
    ACQUIRE("b", "x", 0);
    uint64_t b = ACQUIRE("b", "permits", .limit = 2), a = ACQUIRE("a", "x", 0);
    assert_waits(b);
    assert_waits(a);
    return a;
}

static void test_a_lowered_limit_makes_a_deadlock(void **state)
{
    (void)state;
    struct world *world = open_at(6);
    uint64_t youngest = wait_for_each_other(world);
    uint64_t newcomer = ACQUIRE("new", "permits", .limit = 1);
    assert_deadlocked(youngest);
    assert_waits(newcomer);
    world_close(world);
}

/* Version 5 misses that deadlock. A request behind it must not stop the machine. */
static void test_a_wait_behind_an_old_deadlock(void **state)
{
    (void)state;
    for (uint32_t version = 5; version <= 6; version++) {
        struct world *world = open_at(5);
        uint64_t missed = wait_for_each_other(world);
        ACQUIRE("new", "permits", .limit = 1);
        release(world, "l", "permits", NULL);
        assert_waits(missed);
        world_raise(world, version);
        ACQUIRE("s", "pool", .limit = 2);
        ACQUIRE("m", "pool", .limit = 2);
        ACQUIRE("c", "y", 0);
        ACQUIRE("c", "pool", .limit = 2);
        assert_waits(ACQUIRE("s", "y", 0));
        assert_waits(ACQUIRE("s", "x", 0));
        world_close(world);
    }
}

static void test_a_handover_makes_a_deadlock(void **state)
{
    (void)state;
    struct world *world = open_at(6);
    ACQUIRE("leader", "seat", 0);
    ACQUIRE("first", "x", 0);
    uint64_t first = ACQUIRE("first", "seat", 0), heir = ACQUIRE("heir", "seat", 0);
    uint64_t other = ACQUIRE("heir", "x", 0);
    assert_waits(other);
    release(world, "leader", "seat", "heir");
    assert_granted(heir);
    assert_deadlocked(other);
    assert_waits(first);
    world_close(world);
}

static void test_a_thread_does_not_deadlock_with_itself(void **state)
{
    (void)state;
    struct world *world = open_at(6);
    ACQUIRE("holder", "x", 0);
    uint64_t writer = ACQUIRE("web/p.t1-1", "x", 0);
    uint64_t reader = ACQUIRE("web/p.t1-2", "x", .mode = RK_MODE_SHARED);
    assert_waits(writer);
    assert_waits(reader);
    world_close(world);
}

static void test_owners_of_other_scopes_are_others(void **state)
{
    (void)state;
    const char *const names[][4] = {{"w1", "w2", "w1", "w2"},
                                    {"p/x.t1-1", "p/x.t2-1", "p/x.t1-2", "p/x.t2-2"}};
    for (int i = 0; i < 4; i++) {
        const char *const *name = names[i / 2];
        uint64_t other_scope = 7 + (uint64_t)i % 2;
        struct world *world = open_at(6);
        ACQUIRE(name[0], "a/job", .scope = 7);
        ACQUIRE(name[1], "b/job", .scope = other_scope);
        ACQUIRE(name[2], "b/job", .scope = other_scope);
        uint64_t last = ACQUIRE(name[3], "a/job", .scope = 7);
        assert_int_equal(response(world, last)->is_pending, other_scope != 7);
        world_close(world);
    }
}

static void test_a_holder_keeps_its_lock_under_another_token(void **state)
{
    (void)state;
    struct world *world = open_at(6);
    uint64_t fence = response(world, ACQUIRE("w", "x", 0))->reply.fence;
    assert_int_equal(response(world, ACQUIRE("w", "x", .scope = 7))->reply.fence, fence);
    release(world, "w", "x", NULL);
    world_close(world);
}

static void test_a_long_cycle_has_few_victims_and_a_short_report(void **state)
{
    (void)state;
    enum { QUEUE = 2 * RK_CYCLE_SHOWN_MAX };
    struct world *world = open_at(6);
    world->restore_each = 0;
    world->hash_each = QUEUE;
    ACQUIRE("a", "x", 0);
    ACQUIRE("b", "y", 0);
    ACQUIRE("a", "y", 0);
    uint64_t first = world->seq + 1, victims = 0;
    for (int i = 0; i < QUEUE; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "w%d", i);
        ACQUIRE(name, "x", .priority = -1);
    }
    uint64_t closing = ACQUIRE("b", "x", 0);
    assert_deadlocked(closing);
    const struct rk_reply *reply = &response(world, closing)->reply;
    assert_int_equal(reply->edge_count, RK_CYCLE_SHOWN_MAX);
    for (uint32_t i = 0; i + 1 < reply->edge_count; i++)
        assert_true(rk_slice_is_equal(reply->edges[i].by, reply->edges[i + 1].owner));
    for (uint64_t seq = first; seq < closing; seq++)
        victims += !response(world, seq)->is_pending;
    assert_int_equal(victims, 16);
    world_close(world);
}

static void test_the_graph_connects_the_owners_of_a_thread(void **state)
{
    (void)state;
    struct world *world = open_at(6);
    ACQUIRE("a/p.t1-1", "orders", 0);
    ACQUIRE("b/p.t1-1", "invoices", 0);
    ACQUIRE("b/p.t1-2", "orders", 0);
    ACQUIRE("c/p.t1-1", "invoices", 0);
    struct rk_request request = ask(RK_OP_LOCK_GRAPH);
    struct rk_reply graph = world_query(world, &request);
    assert_int_equal(graph.edge_count, 2);
    assert_text(graph.edges[0].owner, "b/p.t1-2");
    assert_text(graph.edges[0].by, "a/p.t1-1");
    assert_text(graph.edges[1].by, "b/p.t1-2");
    world_close(world);
}

/* The least CPU time that one of the last requests took. */
static clock_t cost_after_waits(int count)
{
    struct world *world = open_at(6);
    clock_t least = 0;
    world->restore_each = 0;
    world->hash_each = 100000;
    ACQUIRE("holder", "x", 0);
    for (int i = -count; i < 20; i++) {
        clock_t start = clock();
        ACQUIRE("worker", "x", 0);
        clock_t took = clock() - start;
        if (i <= 0 || took < least) least = took;
    }
    /* The search still finds a cycle through these waits. */
    assert_granted(ACQUIRE("worker", "y", 0));
    assert_deadlocked(ACQUIRE("holder", "y", 0));
    world_close(world);
    return least;
}

/* 30 times as many waits must not cost 900 times as much. */
static void test_many_waits_of_one_owner_take_linear_time(void **state)
{
    (void)state;
    assert_true(cost_after_waits(1200) < 80 * (cost_after_waits(40) + 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_lowered_limit_makes_a_deadlock),
        cmocka_unit_test(test_a_wait_behind_an_old_deadlock),
        cmocka_unit_test(test_a_handover_makes_a_deadlock),
        cmocka_unit_test(test_a_thread_does_not_deadlock_with_itself),
        cmocka_unit_test(test_owners_of_other_scopes_are_others),
        cmocka_unit_test(test_a_holder_keeps_its_lock_under_another_token),
        cmocka_unit_test(test_a_long_cycle_has_few_victims_and_a_short_report),
        cmocka_unit_test(test_many_waits_of_one_owner_take_linear_time),
        cmocka_unit_test(test_the_graph_connects_the_owners_of_a_thread),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
