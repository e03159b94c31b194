/* The schedules in group 0, driven as the scheduler drives them. */
#include "world.h"

#include "state/schedules.h"

#include <stdio.h>

static int open_world(void **state)
{
    struct world *world = *state = world_open();
    world_raise(world, 8);
    world->restore_each = 1;
    return 0;
}

static int close_world(void **state)
{
    world_close(*state);
    return 0;
}

/* Without an expression, it fires every second. */
static const struct rk_reply *set(struct world *world, const char *name, const char *cron,
                                  size_t data_size)
{
    static const uint8_t data[RK_SCHEDULE_MESSAGE_MAX];
    struct rk_message_in message = {
        .data = {rk_slice_of(data, data_size), RK_ENCODING_RAW}};
    struct rk_request request = ask(RK_OP_SCHEDULE_SET);
    request.name = request.topic = text(name);
    request.messages = &message;
    request.message_count = 1;
    if (cron != NULL)
        request.cron = text(cron);
    else
        request.every_ms = 1000;
    assert_int_equal(rk_request_check(&request, NULL), RK_OK);
    return world_call(world, "client", &request);
}

static const struct rk_reply *change(struct world *world, enum rk_op op, const char *name)
{
    struct rk_request request = ask(op);
    request.name = text(name);
    RK_SET(&request, NAME);
    return world_call(world, "client", &request);
}

static void advance(struct world *world, const struct rk_schedule_timing *timing,
                    uint64_t fired, uint64_t next_at)
{
    const struct rk_schedule_advance item = {timing->id, timing->revision, next_at,
                                             &fired,     fired != 0,       NULL};
    struct rk_request request = ask(RK_OP_SCHEDULE_ADVANCE);
    struct rk_buf value;
    rk_buf_init(&value);
    rk_schedule_advance_encode(&value, &item);
    request.value = (struct rk_value){rk_buf_slice(&value), RK_ENCODING_RAW};
    RK_SET(&request, VALUE);
    (void)world_send(world, NULL, 0, &request);
    rk_buf_fini(&value);
}

static struct rk_reply list(struct world *world)
{
    struct rk_request request = ask(RK_OP_SCHEDULE_LIST);
    return world_query(world, &request);
}

static void test_an_interval_keeps_its_phase(void **state)
{
    struct world *world = *state;
    uint64_t first = world->now + 1000;
    assert_int_equal(set(world, "a", NULL, 1)->number_value, first);
    (void)world_pass(world, 2300);
    assert_int_equal(set(world, "a", NULL, 2)->number_value, first);
    assert_true(change(world, RK_OP_SCHEDULE_RESUME, "a")->ok);
    assert_int_equal(rk_schedules_next_due(world->machine), first);
    assert_true(change(world, RK_OP_SCHEDULE_PAUSE, "a")->ok);
    assert_int_equal(rk_schedules_next_due(world->machine), UINT64_MAX);
    assert_true(change(world, RK_OP_SCHEDULE_RESUME, "a")->ok);
    assert_int_equal(rk_schedules_next_due(world->twin), first + 2000);
}

static void test_repeated_and_outdated_entries_are_harmless(void **state)
{
    struct world *world = *state;
    struct rk_schedule_timing hourly, daily;
    uint64_t now = world->now;
    assert_true(
        rk_schedule_timing_decode(&hourly, set(world, "a", "@hourly", 1)->value.bytes));
    assert_int_equal(hourly.since, now);
    assert_int_equal(rk_schedules_next_due(world->machine), now + RK_SCHEDULE_PLAN_WAIT_MS);
    advance(world, &hourly, now + 10, now + 20);
    advance(world, &hourly, now + 10, now + 20);
    advance(world, &hourly, 0, now + 10);
    assert_int_equal(list(world).schedules->fired, 1);
    assert_int_equal(set(world, "a", "@hourly", 1)->number_value, now + 20);

    assert_true(
        rk_schedule_timing_decode(&daily, set(world, "a", "@daily", 1)->value.bytes));
    assert_int_equal(daily.since, now + 10);
    advance(world, &hourly, now + 20, now + 30);
    assert_int_equal(list(world).schedules->fired, 2);
    assert_int_equal(list(world).schedules->next_at, 0);

    assert_true(change(world, RK_OP_SCHEDULE_DELETE, "a")->deleted);
    assert_true(set(world, "a", "@daily", 1)->ok);
    advance(world, &hourly, now + 30, now + 40);
    assert_int_equal(list(world).schedules->fired, 0);
}

/* The leader may have sent a firing, although it has recorded neither that nor a plan. */
static void test_a_step_back_does_not_repeat_an_unplanned_firing(void **state)
{
    struct world *world = *state;
    world_raise(world, 14);
    uint64_t since = world->now;
    assert_true(set(world, "a", "* * * * * *", 1)->ok);
    (void)world_pass(world, 1500);
    struct rk_request request = ask(RK_OP_CALENDAR);
    request.delta = -5000;
    RK_SET(&request, DELTA);
    (void)world_send(world, NULL, 0, &request);
    const struct rk_schedule *schedule = rk_schedules_take(world->machine, UINT64_MAX);
    assert_non_null(rk_fired_spans_find(&schedule->spans, since + 1000));
    assert_null(rk_fired_spans_find(&schedule->spans, since));
    assert_null(rk_fired_spans_find(&schedule->spans, since + 2000));
}

static void test_a_taken_schedule_is_not_due_until_it_is_released(void **state)
{
    struct world *world = *state;
    uint64_t first = (uint64_t)set(world, "a", NULL, 1)->number_value;
    assert_null(rk_schedules_take(world->machine, first - 1));
    uint64_t id = rk_schedules_take(world->machine, first)->timing.id;
    assert_true(set(world, "a", NULL, 2)->ok);
    assert_null(rk_schedules_take(world->machine, UINT64_MAX));
    rk_schedules_release(world->machine, id, first + 7);
    assert_int_equal(rk_schedules_next_due(world->machine), first + 7);
}

static enum rk_status fill(struct world *world, uint32_t count, size_t data_size)
{
    char name[16];
    enum rk_status status = RK_OK;
    world->restore_each = 0;
    world->hash_each = UINT32_MAX;
    for (uint32_t i = 0; status == RK_OK && i < count; i++) {
        (void)snprintf(name, sizeof(name), "%u", i);
        world->ear.said_count = world->twin_ear.said_count = 0;
        rk_arena_reset(&world->arena);
        status = set(world, name, NULL, data_size)->status;
    }
    return status;
}

static void test_the_number_is_limited(void **state)
{
    struct world *world = *state;
    assert_int_equal(fill(world, RK_SCHEDULES_MAX + 1, 1), RK_ELIMIT);
    assert_int_equal(rk_schedules_count(world->machine), RK_SCHEDULES_MAX);
    assert_true(set(world, "0", NULL, 2)->ok);
}

static void test_the_size_is_limited(void **state)
{
    struct world *world = *state;
    assert_int_equal(fill(world, 1, RK_SCHEDULE_MESSAGE_MAX), RK_ESIZE);
    assert_int_equal(fill(world, 600, RK_SCHEDULE_MESSAGE_MAX - 16), RK_ELIMIT);
    assert_int_equal(rk_schedules_count(world->machine), 511);
    assert_int_equal(list(world).schedule_count, 5);
    assert_text(list(world).after, "101");
    assert_int_equal(fill(world, 600, 1), RK_OK);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_world, close_world)
    const struct CMUnitTest tests[] = {
        TEST(test_an_interval_keeps_its_phase),
        TEST(test_repeated_and_outdated_entries_are_harmless),
        TEST(test_a_step_back_does_not_repeat_an_unplanned_firing),
        TEST(test_a_taken_schedule_is_not_due_until_it_is_released),
        TEST(test_the_number_is_limited),
        TEST(test_the_size_is_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
