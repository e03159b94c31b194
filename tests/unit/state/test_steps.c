/* Very many waits and locks that end together, or are served together: in steps, of which
 * each entry of the log takes one. */
#include "base/alloc.h"
#include "world.h"

#include <stdio.h>
#include <time.h>

enum { COUNT = 1000, STEPS_MIN = 3 };

static struct world *opened(uint32_t version)
{
    struct world *world = world_open();
    world_raise(world, version);
    world->restore_each = world->hash_each = 97;
    return world;
}

static const char *number_of(char out[static 32], int number)
{
    (void)snprintf(out, 32, "n%d", number);
    return out;
}

static uint64_t take(struct world *world, const char *resource, const char *owner)
{
    struct rk_request request = ask_acquire(resource, owner, RK_MODE_EXCLUSIVE, 0);
    const struct rk_reply *reply = world_call(world, "holder", &request);
    assert_int_equal(reply->status, RK_OK);
    return reply->fence;
}

static void crowd(struct world *world, const char *session)
{
    char name[32];
    for (int i = 0; i < COUNT; i++) {
        struct rk_request request =
            ask_acquire("r", number_of(name, i), RK_MODE_SHARED, 600000);
        if (session != NULL) request.session = text(session);
        if (session != NULL) RK_SET(&request, SESSION);
        assert_true(world_send(world, "crowd", (uint64_t)i + 1, &request)->is_pending);
    }
    world->first = 1;
}

/* How many of the crowd were answered since, in their order, each with that status. */
static uint64_t answered(const struct world *world, uint32_t since, enum rk_status status)
{
    uint64_t last = 0;
    for (uint32_t i = since; i < world->ear.said_count; i++) {
        const struct said *said = &world->ear.said[i];
        if (strcmp(said->client, "crowd") != 0) continue;
        assert_int_equal(said->seq, last + 1);
        assert_int_equal(said->reply.status, status);
        last++;
    }
    return last;
}

static struct rk_reply info(struct world *world, const char *resource)
{
    struct rk_request request = ask(RK_OP_LOCK_INFO);
    request.resource = text(resource);
    RK_SET(&request, RESOURCE);
    return world_query(world, &request);
}

static void test_shared_waiters_are_served_in_steps(void **state)
{
    (void)state;
    struct world *world = opened(4);
    uint64_t fence = take(world, "r", "writer");
    crowd(world, NULL);
    uint32_t since = world->ear.said_count;
    struct rk_request release = ask_named(RK_OP_LOCK_RELEASE, "r", "writer", fence);
    assert_true(world_call(world, "holder", &release)->released);
    uint64_t served = answered(world, since, RK_OK);
    assert_in_range(served, 1, COUNT / STEPS_MIN);
    /* Who comes meanwhile: readers in, writers behind all who waited before. */
    struct rk_request reader = ask_acquire("r", "late", RK_MODE_SHARED, 0);
    assert_true(world_call(world, "other", &reader)->granted);
    struct rk_request writer = ask_acquire("r", "writer", RK_MODE_EXCLUSIVE, 0);
    assert_int_equal(world_call(world, "holder", &writer)->status, RK_EHELD);
    int steps = 1;
    for (uint64_t before = 0; served > before; steps++) {
        before = served;
        (void)world_step(world, 1);
        served = answered(world, since, RK_OK);
    }
    assert_int_equal(served, COUNT);
    assert_true(steps >= STEPS_MIN);
    assert_int_equal(info(world, "r").holder_count != 0, true);
    world_close(world);
}

/* Nodes of an earlier version, beside this one, know no steps. */
static void test_earlier_versions_serve_all_at_once(void **state)
{
    (void)state;
    struct world *world = opened(3);
    uint64_t fence = take(world, "r", "writer");
    crowd(world, NULL);
    uint32_t since = world->ear.said_count;
    struct rk_request release = ask_named(RK_OP_LOCK_RELEASE, "r", "writer", fence);
    assert_true(world_call(world, "holder", &release)->released);
    assert_int_equal(answered(world, since, RK_OK), COUNT);
    world_close(world);
}

static void test_waits_of_a_session_end_in_steps(void **state)
{
    (void)state;
    struct world *world = opened(4);
    uint64_t fence = take(world, "r", "writer");
    const char *session = world_session(world, "c", 10000);
    crowd(world, session);
    uint32_t since = world->ear.said_count;
    struct rk_request close = ask(RK_OP_SESSION_CLOSE);
    close.session = text(session);
    RK_SET(&close, SESSION);
    assert_true(world_call(world, "c", &close)->closed);
    assert_in_range(answered(world, since, RK_ESESSION), 1, COUNT / STEPS_MIN);
    /* None of the others gets the lock any more, not even by name. */
    struct rk_request release = ask_named(RK_OP_LOCK_RELEASE, "r", "writer", fence);
    release.to = text("n999");
    RK_SET(&release, TO);
    assert_true(world_call(world, "holder", &release)->released);
    assert_true(world_pass(world, 0) >= STEPS_MIN - 1);
    assert_int_equal(answered(world, since, RK_ESESSION), COUNT);
    assert_int_equal(info(world, "r").holder_count, 0);
    world_close(world);
}

static void test_locks_of_a_session_go_in_steps(void **state)
{
    (void)state;
    char name[32];
    struct world *world = opened(4);
    const char *session = world_session(world, "c", 10000);
    for (int i = 0; i < COUNT; i++) {
        struct rk_request request =
            ask_acquire(number_of(name, i), "owner", RK_MODE_EXCLUSIVE, 0);
        request.session = text(session);
        RK_SET(&request, SESSION);
        assert_true(world_call(world, "c", &request)->granted);
    }
    world->now += 10000; /* it is silent */
    uint32_t heard = world->ear.heard_count;
    assert_int_equal(world_step(world, 1), 1);
    assert_in_range(world->ear.heard_count - heard, 1, COUNT / STEPS_MIN);
    /* It is over, whatever is still to go: the last lock is nobody's to renew. */
    uint64_t ttl_ms;
    assert_int_equal(
        rk_machine_keepalive(world->machine, text(session), world->now, &ttl_ms),
        RK_ESESSION);
    struct rk_request renew = ask_named(RK_OP_LOCK_RENEW, name, "owner", 0);
    assert_int_equal(world_call(world, "c", &renew)->status, RK_ENOTOWNER);
    struct rk_request wait = ask_acquire(name, "next", RK_MODE_EXCLUSIVE, 60000);
    assert_true(world_send(world, "next", 1, &wait)->is_pending);
    assert_true(world_pass(world, 0) >= STEPS_MIN - 1);
    assert_true(world_said(world, "next", 1, 0)->reply.granted);
    assert_int_equal(world->ear.heard_count - heard, COUNT + 1);
    assert_int_equal(world->ear.heard[world->ear.heard_count - 1].kind,
                     RK_EVENT_SESSION_ENDED);
    world_close(world);
}

/* COUNT readers hold "r", the last with that lock delay; then it is broken. */
static struct world *broken(uint32_t version, uint64_t delay_ms)
{
    struct world *world = opened(version);
    char name[32];
    for (int i = 0; i < COUNT; i++) {
        struct rk_request request = ask_acquire("r", number_of(name, i), RK_MODE_SHARED, 0);
        request.lock_delay_ms = i == COUNT - 1 ? delay_ms : 0;
        RK_SET(&request, LOCK_DELAY_MS);
        assert_true(world_call(world, "holder", &request)->granted);
    }
    struct rk_request request = ask(RK_OP_LOCK_BREAK);
    request.resource = text("r");
    RK_SET(&request, RESOURCE);
    assert_int_equal(world_call(world, "operator", &request)->count, COUNT);
    world->restore_each = world->hash_each = 1;
    return world;
}

static void test_a_broken_lock_is_lost_at_once_and_cleared_in_steps(void **state)
{
    (void)state;
    struct world *world = broken(5, 0);
    assert_in_range(info(world, "r").holder_count, COUNT / 2, COUNT - 1);
    assert_false(rk_machine_holds(world->machine, info(world, "r").fence));
    struct rk_request request = ask_named(RK_OP_LOCK_CHECK, "r", "n999", 0);
    assert_false(world_query(world, &request).held);
    request = ask_named(RK_OP_LOCK_RENEW, "r", "n999", 0);
    assert_int_equal(world_call(world, "holder", &request)->status, RK_ENOTOWNER);
    uint64_t fence = info(world, "r").fence;
    uint32_t since = world->ear.said_count;
    request = ask_acquire("r", "n999", RK_MODE_SHARED, 1000);
    assert_true(world_send(world, "again", 1, &request)->is_pending);
    for (int i = 0; i < 10; i++)
        (void)world_step(world, 1);
    assert_true(world_said(world, "again", 1, since)->reply.fence > fence);
    assert_int_equal(info(world, "r").holder_count, 1);
    world_close(world);
}

static void test_a_broken_lock_keeps_its_delay(void **state)
{
    (void)state;
    for (uint32_t version = 4; version <= 5; version++) {
        struct world *world = broken(version, 5000);
        struct rk_request request = ask_acquire("r", "next", RK_MODE_EXCLUSIVE, 0);
        assert_int_equal(info(world, "r").held, version == 5);
        for (int i = 0; i < 10; i++)
            (void)world_step(world, 1);
        assert_false(info(world, "r").held);
        (void)world_pass(world, 4900);
        assert_int_equal(world_call(world, "other", &request)->status, RK_EHELD);
        (void)world_pass(world, 200);
        assert_true(world_call(world, "other", &request)->granted);
        world_close(world);
    }
}

/* The owner waits for the shared locks n0 to n999. */
static void wait_for_all(struct world *world, const char *owner)
{
    static char names[COUNT][32];
    static struct rk_resource_in resources[COUNT];
    for (int i = 0; i < COUNT; i++)
        resources[i] =
            (struct rk_resource_in){text(number_of(names[i], i)), RK_MODE_SHARED};
    struct rk_request request = ask(RK_OP_LOCK_ACQUIRE);
    request.owner = text(owner);
    request.resources = resources;
    request.resource_count = COUNT;
    request.wait_ms = 10000;
    RK_SET(&request, OWNER);
    RK_SET(&request, RESOURCES);
    RK_SET(&request, WAIT_MS);
    assert_true(world_send(world, "c", 0, &request)->is_pending);
}

/* The CPU time for waits that time out while this lock is held. */
static clock_t cost_of_timeouts(const char *held)
{
    char owner[32];
    struct world *world = opened(6);
    (void)take(world, held, "holder");
    for (int i = 0; i < 10; i++)
        wait_for_all(world, number_of(owner, i));
    clock_t start = clock();
    assert_true(world_pass(world, 11000) >= 10);
    clock_t took = clock() - start;
    world_close(world);
    return took;
}

static void test_a_wait_costs_the_same_whichever_lock_blocks_it(void **state)
{
    (void)state;
    assert_true(cost_of_timeouts("n999") < 10 * cost_of_timeouts("n0"));
}

/* One release makes all waits ready, but an entry grants only one of them. */
static void test_a_postponed_wait_is_not_checked_for_each_of_its_locks(void **state)
{
    (void)state;
    enum { WAITS = 10 };
    static char names[WAITS * COUNT][32];
    static struct rk_resource_in resources[WAITS * COUNT];
    char owner[32];
    struct world *world = opened(6);
    const char *session = world_session(world, "c", 60000);
    for (int i = 0; i < WAITS * COUNT; i++)
        resources[i] =
            (struct rk_resource_in){text(number_of(names[i], i)), RK_MODE_EXCLUSIVE};
    clock_t start = clock();
    for (int i = 0; i < 2 * WAITS; i++) {
        struct rk_request request = ask(RK_OP_LOCK_ACQUIRE);
        request.owner = text(number_of(owner, i));
        request.resources = resources + i % WAITS * COUNT;
        request.resource_count = COUNT;
        request.wait_ms = 10000;
        RK_SET(&request, OWNER);
        RK_SET(&request, RESOURCES);
        RK_SET(&request, WAIT_MS);
        if (i < WAITS) request.session = text(session);
        if (i < WAITS) RK_SET(&request, SESSION);
        assert_int_equal(world_send(world, "c", 0, &request)->is_pending, i >= WAITS);
    }
    clock_t acquiring = clock() - start;
    struct rk_request close = ask(RK_OP_SESSION_CLOSE);
    close.session = text(session);
    RK_SET(&close, SESSION);
    start = clock();
    assert_int_equal(world_call(world, "c", &close)->status, RK_OK);
    clock_t closing = clock() - start;
    assert_true(closing < acquiring);
    world_close(world);
}

/* Waits are admitted by the memory that is free when they arrive. Their grants are not. */
static void test_grants_take_little_more_memory_than_their_waits(void **state)
{
    (void)state;
    enum { WAITS = 20 };
    char owner[RK_NAME_MAX + 1];
    struct world *world = opened(6);
    uint64_t fence = take(world, "n0", "holder");
    int64_t empty = rk_alloc_live();
    for (int i = 0; i < WAITS; i++) {
        (void)snprintf(owner, sizeof(owner), "%0*d", RK_NAME_MAX, i);
        wait_for_all(world, owner);
    }
    int64_t waiting = rk_alloc_live() - empty;
    struct rk_request release = ask_named(RK_OP_LOCK_RELEASE, "n0", "holder", fence);
    assert_int_equal(world_call(world, "holder", &release)->status, RK_OK);
    (void)world_pass(world, 200);
    struct rk_request check = ask_named(RK_OP_LOCK_CHECK, "n999", owner, 0);
    assert_true(world_query(world, &check).held);
    assert_true(rk_alloc_live() - empty < 3 * waiting);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_shared_waiters_are_served_in_steps),
        cmocka_unit_test(test_earlier_versions_serve_all_at_once),
        cmocka_unit_test(test_waits_of_a_session_end_in_steps),
        cmocka_unit_test(test_locks_of_a_session_go_in_steps),
        cmocka_unit_test(test_a_broken_lock_is_lost_at_once_and_cleared_in_steps),
        cmocka_unit_test(test_a_broken_lock_keeps_its_delay),
        cmocka_unit_test(test_a_wait_costs_the_same_whichever_lock_blocks_it),
        cmocka_unit_test(test_a_postponed_wait_is_not_checked_for_each_of_its_locks),
        cmocka_unit_test(test_grants_take_little_more_memory_than_their_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
