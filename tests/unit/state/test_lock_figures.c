/* Who waits and holds, for how long, and what ended badly. */
#include "state/figures.h"
#include "world.h"

static struct rk_lock_totals totals(const struct world *world)
{
    struct rk_lock_totals out;
    rk_machine_lock_totals(world->machine, &out);
    return out;
}

static enum rk_status acquire(struct world *world, const char *resource, const char *owner,
                              uint64_t wait_ms)
{
    struct rk_request request = ask_acquire(resource, owner, RK_MODE_EXCLUSIVE, wait_ms);
    request.lease_ms = 60000;
    RK_SET(&request, LEASE_MS);
    const struct said *said = world_send(world, owner, 0, &request);
    return said->is_pending ? RK_EBUSY : said->reply.status;
}

static uint64_t count_of(const struct rk_spread *spread)
{
    uint64_t count = 0;
    for (int i = 0; i <= RK_SPREAD_BUCKETS; i++)
        count += spread->counts[i];
    return count;
}

static void test_waits_and_holds(void **state)
{
    (void)state;
    struct world *world = world_open();
    struct rk_listed waited[2];
    assert_int_equal(acquire(world, "a", "ada", 0), RK_OK);
    assert_int_equal(acquire(world, "a", "bob", 20000), RK_EBUSY);
    assert_int_equal(acquire(world, "a", "eve", 1000), RK_EBUSY);
    assert_int_equal(totals(world).held, 1);
    assert_int_equal(totals(world).waiting, 2);
    assert_int_equal(rk_machine_waited_locks(world->machine, 2, waited), 1);
    assert_text(waited[0].name, "a");
    assert_int_equal(waited[0].waiter_count, 2);
    world_pass(world, 3000);
    assert_int_equal(totals(world).timeouts, 1);
    struct rk_request release = ask_named(RK_OP_LOCK_RELEASE, "a", "ada", 0);
    assert_int_equal(world_call(world, "ada", &release)->status, RK_OK);
    struct rk_lock_totals now = totals(world);
    assert_int_equal(now.granted, 2);
    assert_int_equal(now.waiting, 0);
    assert_int_equal(now.waits.sum_ms, 3000);
    assert_int_equal(count_of(&now.waits), 1);
    assert_int_equal(now.waits.counts[7], 1); /* above 1 s, up to 5 s */
    assert_int_equal(now.holds.sum_ms, 3000);
    assert_int_equal(rk_machine_waited_locks(world->machine, 2, waited), 0);
    world_pass(world, 61000); /* bob's lease */
    assert_int_equal(totals(world).lost, 1);
    assert_int_equal(totals(world).held, 0);
    now = totals(world);
    assert_int_equal(count_of(&now.holds), 2);
    world_close(world);
}

static void test_lines_have_ages(void **state)
{
    (void)state;
    struct world *world = world_open();
    assert_int_equal(acquire(world, "a", "ada", 0), RK_OK);
    world_pass(world, 300);
    assert_int_equal(acquire(world, "a", "bob", 20000), RK_EBUSY);
    world_pass(world, 200);
    assert_int_equal(acquire(world, "a", "eve", 20000), RK_EBUSY);
    struct rk_request list = ask(RK_OP_LOCK_LIST), top = ask(RK_OP_LOCK_TOP);
    struct rk_listed line = world_query(world, &list).listed[0];
    assert_text(line.owner, "ada");
    assert_int_equal(line.held_ms, 500);
    assert_int_equal(line.waited_ms, 200);
    assert_int_equal(world_query(world, &top).listed[0].waited_ms, 200);
    world_close(world);
}

static struct rk_reply top_with_stuck(struct world *world, uint64_t stuck_ms)
{
    struct rk_request top = ask(RK_OP_LOCK_TOP);
    top.stuck_ms = stuck_ms;
    return world_query(world, &top);
}

static void test_abandoned_waits_are_listed_on_request(void **state)
{
    (void)state;
    struct world *world = world_open();
    struct rk_request list = ask(RK_OP_LOCK_LIST);
    assert_int_equal(acquire(world, "a", "ada", 0), RK_OK);
    assert_int_equal(acquire(world, "b", "ada", 0), RK_OK);
    assert_int_equal(acquire(world, "c", "ada", 0), RK_OK);
    assert_int_equal(acquire(world, "a", "bob", 1000), RK_EBUSY);
    assert_int_equal(acquire(world, "c", "bob", 1000), RK_EBUSY);
    assert_int_equal(acquire(world, "b", "eve", 50000), RK_EBUSY);
    struct rk_request cancel = ask_cancel("eve", world->seq);
    assert_int_equal(acquire(world, "c", "ian", 50000), RK_EBUSY);
    assert_int_equal(world_pass(world, 3000), 2);
    world_pass(world, 1000);
    world_raise(world, RK_MACHINE_VERSION);
    assert_int_equal(world_call(world, "eve", &cancel)->status, RK_OK);
    world_pass(world, 500);

    assert_int_equal(top_with_stuck(world, 0).listed_count, 1);
    assert_int_equal(top_with_stuck(world, 500).listed_count, 1);
    assert_int_equal(top_with_stuck(world, 501).listed_count, 2);
    assert_int_equal(top_with_stuck(world, 4501).listed_count, 1); /* no hold is that old */
    struct rk_reply top = top_with_stuck(world, 4500);
    assert_int_equal(top.listed_count, 3);
    assert_text(top.listed[0].name, "c");
    assert_text(top.listed[1].name, "b");
    assert_int_equal(top.listed[1].abandoned_ms, 500);
    assert_text(top.listed[2].name, "a");
    assert_int_equal(world_query(world, &list).listed[0].abandoned_ms, 1500);

    /* The lock a gets a new holder, and b ceases to exist. */
    assert_int_equal(acquire(world, "a", "bob", 1000), RK_EBUSY);
    for (const char *const *name = (const char *[]){"a", "b", NULL}; *name != NULL;
         name++) {
        struct rk_request release = ask_named(RK_OP_LOCK_RELEASE, *name, "ada", 0);
        assert_int_equal(world_call(world, "ada", &release)->status, RK_OK);
    }
    assert_int_equal(top_with_stuck(world, 4500).listed_count, 1);
    world_close(world);
}

static void test_a_reader_that_passes_does_not_hide_a_hung_one(void **state)
{
    (void)state;
    struct world *world = world_open();
    struct rk_request hung = ask_acquire("a", "ada", RK_MODE_SHARED, 0);
    struct rk_request reader = ask_acquire("a", "eve", RK_MODE_SHARED, 20000);
    world_raise(world, RK_MACHINE_VERSION);
    assert_int_equal(world_call(world, "ada", &hung)->status, RK_OK);
    assert_int_equal(acquire(world, "a", "bob", 1000), RK_EBUSY);
    assert_true(world_send(world, "eve", 0, &reader)->is_pending);
    assert_int_equal(world_pass(world, 3000), 1);
    struct rk_reply top = top_with_stuck(world, 2000);
    assert_int_equal(top.listed_count, 1);
    assert_int_equal(top.listed[0].holder_count, 2);
    world_close(world);
}

static void test_deadlocks_count_once(void **state)
{
    (void)state;
    struct world *world = world_open();
    assert_int_equal(acquire(world, "a", "ada", 0), RK_OK);
    assert_int_equal(acquire(world, "b", "bob", 0), RK_OK);
    assert_int_equal(acquire(world, "b", "ada", 20000), RK_EBUSY);
    assert_int_equal(acquire(world, "a", "bob", 20000), RK_EDEADLOCK);
    assert_int_equal(totals(world).deadlocks, 1);
    assert_int_equal(totals(world).waiting, 1);
    world_close(world);
}

/* What the log brings once more after a restart was counted before. */
static void test_what_is_replayed_is_no_news(void **state)
{
    (void)state;
    struct world *world = world_open();
    rk_machine_counted(world->machine, world->index + 1);
    assert_int_equal(acquire(world, "a", "ada", 0), RK_OK);
    assert_int_equal(totals(world).granted, 0);
    assert_int_equal(totals(world).held, 1);
    assert_int_equal(acquire(world, "b", "ada", 0), RK_OK);
    assert_int_equal(totals(world).granted, 1);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_waits_and_holds),
        cmocka_unit_test(test_lines_have_ages),
        cmocka_unit_test(test_abandoned_waits_are_listed_on_request),
        cmocka_unit_test(test_a_reader_that_passes_does_not_hide_a_hung_one),
        cmocka_unit_test(test_deadlocks_count_once),
        cmocka_unit_test(test_what_is_replayed_is_no_news),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
