/* Which locks a client believes in: never one that is lost for longer than it takes to hear
 * of it, and never none that it has. */
#include "util/holds.h"

#include "api/api.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define PERIOD_MS 100

static void begin(struct rk_hold *hold, const char *resource, const char *owner,
                  uint64_t fence)
{
    *hold = (struct rk_hold){.resource = resource,
                             .owner = owner,
                             .session = "s1",
                             .fence = fence,
                             .is_told = true};
}

static void lose(struct rk_holds *holds, const char *resource, const char *owner,
                 uint64_t fence)
{
    rk_holds_lose(holds, rk_slice_of_string(resource), rk_slice_of_string(owner),
                  RK_SLICE_LITERAL("s1"), fence);
}

static void answer(struct rk_holds *holds, const struct rk_hold *hold, uint64_t epoch,
                   bool is_held)
{
    rk_holds_answer(holds, rk_slice_of_string(hold->resource), hold->fence, epoch, is_held);
}

/* Losses of what was granted after the fence 10 are told. */
static void live(struct rk_holds *holds)
{
    *holds = (struct rk_holds){0};
    rk_holds_init(holds);
    rk_holds_gap(holds, 10);
    holds->is_live = true;
}

static void test_a_loss_is_of_one_grant(void **state)
{
    (void)state;
    struct rk_holds holds;
    struct rk_hold lock, neighbour, other_owner;
    live(&holds);
    begin(&lock, "a", "o1", 11);
    begin(&neighbour, "b", "o1", 12);
    begin(&other_owner, "a", "o2", 13);
    rk_holds_add(&holds, &lock, 0);
    rk_holds_add(&holds, &neighbour, 0);
    rk_holds_add(&holds, &other_owner, 0);
    lose(&holds, "a", "o1", 11);
    assert_true(lock.is_lost);
    assert_false(neighbour.is_lost || other_owner.is_lost);
}

static void test_an_old_loss_spares_what_was_granted_since(void **state)
{
    (void)state;
    struct rk_holds holds;
    struct rk_hold again;
    live(&holds);
    begin(&again, "a", "o1", 15);
    rk_holds_add(&holds, &again, 0);
    lose(&holds, "a", "o1", 11); /* told twice, by another node */
    assert_false(again.is_lost);
}

static void test_a_lock_that_was_made_exclusive_is_lost_as_such(void **state)
{
    (void)state;
    struct rk_holds holds;
    struct rk_hold shared, exclusive;
    live(&holds);
    begin(&shared, "a", "o1", 11);
    rk_holds_add(&holds, &shared, 0);
    lose(&holds, "a", "o1", 14);
    assert_true(shared.is_lost);
    begin(&exclusive, "a", "o1", 14); /* the answer comes late */
    rk_holds_add(&holds, &exclusive, 0);
    assert_true(exclusive.is_lost);
}

static void test_a_loss_may_come_before_the_grant(void **state)
{
    (void)state;
    struct rk_holds holds;
    struct rk_hold lock, next;
    live(&holds);
    lose(&holds, "a", "o1", 11);
    begin(&lock, "a", "o1", 11);
    rk_holds_add(&holds, &lock, PERIOD_MS);
    assert_true(lock.is_lost);
    begin(&next, "a", "o1", 12);
    rk_holds_add(&holds, &next, PERIOD_MS);
    assert_false(next.is_lost);
    assert_null(rk_holds_next(&holds, PERIOD_MS, 2 * PERIOD_MS));
}

static void test_who_may_have_missed_something_asks(void **state)
{
    (void)state;
    struct rk_holds holds;
    struct rk_hold lock;
    live(&holds);
    for (uint64_t fence = 20; fence < 20 + 2 * RK_HOLDS_EARLY; fence++)
        lose(&holds, "x", "y", fence); /* more than are kept */
    begin(&lock, "a", "o1", 21);
    rk_holds_add(&holds, &lock, PERIOD_MS);
    assert_false(lock.is_lost);
    assert_ptr_equal(rk_holds_next(&holds, PERIOD_MS, 2 * PERIOD_MS), &lock);
}

static void test_nobody_asks_where_losses_are_told(void **state)
{
    (void)state;
    struct rk_holds holds;
    struct rk_hold lock, untold;
    live(&holds);
    begin(&lock, "a", "o1", 11);
    begin(&untold, "b", "mine", 12);
    untold.is_told = false;
    rk_holds_add(&holds, &lock, PERIOD_MS);
    assert_null(rk_holds_next(&holds, PERIOD_MS, 2 * PERIOD_MS));
    rk_holds_add(&holds, &untold, 2 * PERIOD_MS);
    assert_ptr_equal(rk_holds_next(&holds, 2 * PERIOD_MS, 3 * PERIOD_MS), &untold);
    assert_null(rk_holds_next(&holds, 2 * PERIOD_MS, 3 * PERIOD_MS));

    holds.is_live = false; /* the connection ended */
    assert_null(rk_holds_next(&holds, 2 * PERIOD_MS, 3 * PERIOD_MS));
    assert_non_null(rk_holds_next(&holds, 3 * PERIOD_MS, 4 * PERIOD_MS));
    assert_non_null(rk_holds_next(&holds, 3 * PERIOD_MS, 4 * PERIOD_MS));
    assert_null(rk_holds_next(&holds, 3 * PERIOD_MS, 4 * PERIOD_MS));
}

static void test_after_a_gap_each_is_asked_for_once(void **state)
{
    (void)state;
    struct rk_holds holds;
    struct rk_hold kept, lost, later;
    live(&holds);
    begin(&kept, "a", "o1", 11);
    begin(&lost, "b", "o1", 12);
    begin(&later, "c", "o1", 13);
    rk_holds_add(&holds, &kept, 1000);
    rk_holds_add(&holds, &lost, 1000);
    rk_holds_add(&holds, &later, 1000);
    uint64_t before = holds.epoch;
    rk_holds_gap(&holds, 12);
    assert_ptr_equal(rk_holds_next(&holds, 1, PERIOD_MS), &kept);
    assert_ptr_equal(rk_holds_next(&holds, 1, PERIOD_MS), &lost);
    assert_null(rk_holds_next(&holds, 1, PERIOD_MS)); /* of the third it is told */

    answer(&holds, &kept, before, true); /* to a question from before the gap */
    answer(&holds, &lost, holds.epoch, false);
    assert_true(lost.is_lost);
    assert_ptr_equal(rk_holds_next(&holds, PERIOD_MS, 2 * PERIOD_MS), &kept);
    answer(&holds, &kept, holds.epoch, true);
    assert_null(rk_holds_next(&holds, 2 * PERIOD_MS, 3 * PERIOD_MS));
    assert_false(kept.is_lost || later.is_lost);
}

static void test_an_answer_for_what_was_given_back_does_nothing(void **state)
{
    (void)state;
    struct rk_holds holds;
    struct rk_hold lock, again;
    live(&holds);
    begin(&lock, "a", "o1", 11);
    rk_holds_add(&holds, &lock, 0);
    rk_holds_remove(&lock);
    begin(&again, "a", "o1", 12);
    rk_holds_add(&holds, &again, 0);
    answer(&holds, &lock, holds.epoch, false);
    assert_false(lock.is_lost || again.is_lost);
}

static void test_a_keepalive_ends_the_holds_that_it_leaves_out(void **state)
{
    (void)state;
    struct rk_holds holds;
    struct rk_hold listed, broken, later, leased;
    struct rk_result lines[] = {{.version = 9}, {.version = 11}, {.version = 14}};
    live(&holds);
    begin(&listed, "a", "o1", 11);
    begin(&broken, "b", "o1", 12);
    begin(&leased, "c", "o1", 13);
    begin(&later, "d", "o1", 15);
    leased.session = "";
    struct rk_hold *all[] = {&listed, &broken, &leased, &later};
    for (int i = 0; i < 4; i++)
        rk_holds_add(&holds, all[i], 0);
    rk_holds_keep(&holds, RK_SLICE_LITERAL("s1"), &(struct rk_reply){.ok = true});
    assert_false(broken.is_lost);
    rk_holds_keep(&holds, RK_SLICE_LITERAL("s1"),
                  &(struct rk_reply){.fence = 14, .results = lines, .result_count = 3});
    assert_true(broken.is_lost);
    assert_false(listed.is_lost || later.is_lost || leased.is_lost);
    rk_holds_keep(&holds, RK_SLICE_LITERAL("s1"), &(struct rk_reply){.fence = 14});
    assert_true(listed.is_lost);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_loss_is_of_one_grant),
        cmocka_unit_test(test_an_old_loss_spares_what_was_granted_since),
        cmocka_unit_test(test_a_lock_that_was_made_exclusive_is_lost_as_such),
        cmocka_unit_test(test_a_keepalive_ends_the_holds_that_it_leaves_out),
        cmocka_unit_test(test_a_loss_may_come_before_the_grant),
        cmocka_unit_test(test_who_may_have_missed_something_asks),
        cmocka_unit_test(test_nobody_asks_where_losses_are_told),
        cmocka_unit_test(test_after_a_gap_each_is_asked_for_once),
        cmocka_unit_test(test_an_answer_for_what_was_given_back_does_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
