/* Which commands a link sends while bulk commands are waiting. */
#include "client_world.h"

#include "redis/client/redis_internal.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>

#include <cmocka.h>

static const struct rk_redis_ask normal = {.deadline_ms = 60000};
static const struct rk_redis_ask bulk = {.deadline_ms = 60000, .is_bulk = true};

static void answer(struct fake_link *link, const char *text)
{
    struct world *world = link->fake->context;
    if (strcmp(text, "NORMAL") == 0) world->step = link->fake->commands;
    fake_write(link, "+OK\r\n");
}

static struct rk_redis_link *connected(struct world *world, const char *query)
{
    world_init(world, "redis", query, answer);
    (void)send_words(world, "FIRST", NULL, normal, NULL);
    finish(world);
    return world->redis->nodes[0];
}

static void send_many(struct world *world, const char *verb, struct rk_redis_ask ask,
                      int count)
{
    for (int i = 0; i < count; i++)
        assert_non_null(send_words(world, verb, NULL, ask, NULL));
}

static void test_other_commands_overtake(void **state)
{
    static struct world world;
    (void)state;
    (void)connected(&world, "");
    send_many(&world, "BULK", bulk, 3000);
    send_many(&world, "NORMAL", normal, 1);
    finish(&world);
    assert_int_equal(world.step, 1 + 1024 + 1);
    assert_int_equal(world.fake.commands, 3002);
    world_fini(&world);
}

static void test_bulk_does_not_starve(void **state)
{
    static struct world world;
    (void)state;
    const struct rk_redis_link *link = connected(&world, "");
    send_many(&world, "NORMAL", normal, 2000);
    send_many(&world, "BULK", bulk, 10);
    assert_int_equal(link->bulk.sent_count, 10);
    finish(&world);
    world_fini(&world);
}

static void test_the_narrow_window(void **state)
{
    static struct world world;
    (void)state;
    struct rk_redis_link *link = connected(&world, "");
    assert_int_not_equal(link->round_trip_us, 0);
    assert_int_equal(link->urgent_us, 0);
    send_many(&world, "URGENT", (struct rk_redis_ask){.is_urgent = true}, 1);
    assert_int_not_equal(link->urgent_us, 0);
    link->urgent_us +=
        600 * (uint64_t)SECOND_US; /* a slow machine must not end the period */

    link->round_trip_us = 100;
    send_many(&world, "BULK", bulk, 65);
    assert_int_equal(link->bulk.sent_count, 64);

    link->round_trip_us = link->wait_us = 1000;
    send_many(&world, "BULK", bulk, 256);
    assert_int_equal(link->bulk.sent_count, 5 * 64);

    RK_CONTAINER(rk_list_first(&link->bulk.waiting), struct rk_redis_call, link_in)
        ->sent_us -= SECOND_US;
    rk_redis_link_pump(link);
    assert_int_equal(link->bulk.sent_count, 5 * 64 + 1);
    finish(&world);
    world_fini(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_other_commands_overtake),
        cmocka_unit_test(test_bulk_does_not_starve),
        cmocka_unit_test(test_the_narrow_window),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
