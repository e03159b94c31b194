/* Invalidation by prefix in a cache with very many entries: gone at once, removed in steps.
 */
#include "world.h"

#include "state/caches/caches.h"
#include "state/queues/queues.h"

#include <stdio.h>

enum { COUNT = RK_PURGE_SLICE + 2054, OLD = COUNT / 3 };

static const char *key_of(char out[static 32], int number)
{
    (void)snprintf(out, 32, number % 3 == 0 ? "old:%d" : "new:%d", number);
    return out;
}

static struct rk_request ask_cache(enum rk_op op, const char *key)
{
    struct rk_request request = ask(op);
    request.key = text(key);
    RK_SET(&request, KEY);
    return request;
}

static uint64_t put(struct world *world, const char *key, uint64_t ttl_ms)
{
    struct rk_request request = ask_cache(RK_OP_CACHE_PUT, key);
    request.value = (struct rk_value){text("1"), RK_ENCODING_JSON};
    RK_SET(&request, VALUE);
    request.ttl_ms = ttl_ms;
    if (ttl_ms != 0) RK_SET(&request, TTL_MS);
    const struct rk_reply *reply = world_call(world, "writer", &request);
    assert_int_equal(reply->status, RK_OK);
    return reply->version;
}

static bool has(struct world *world, const char *key)
{
    struct rk_request get = ask_cache(RK_OP_CACHE_GET, key);
    return world_query(world, &get).found;
}

static struct world *filled(void)
{
    char key[32];
    struct world *world = world_open();
    world_raise(world, 4);
    world->restore_each = 0;
    world->hash_each = 100000;
    for (int i = 0; i < COUNT; i++) {
        (void)put(world, key_of(key, i), 0);
        if (i % 1000 == 0) rk_arena_reset(&world->arena), world->ear.said_count = 0;
        if (i % 1000 == 0) world->twin_ear.said_count = 0;
        if (i % 1000 == 0) world->ear.heard_count = world->twin_ear.heard_count = 0;
    }
    world->restore_each = world->hash_each = 1;
    return world;
}

static const struct said *invalidate(struct world *world, const char *client)
{
    struct rk_request request = ask(RK_OP_CACHE_INVALIDATE);
    request.prefix = text("old:");
    RK_SET(&request, PREFIX);
    return world_send(world, client, 7, &request);
}

static uint64_t entry_count(const struct world *world)
{
    return rk_cache_find(world->machine, text("default"))->entries.count;
}

/* Steps until the answer is there; how many. */
static int finish(struct world *world, const char *client, struct rk_reply *out)
{
    uint32_t since = world->ear.said_count;
    const struct said *said = NULL;
    int steps = 0;
    for (; said == NULL; steps++) {
        assert_true(steps < 1000);
        assert_int_equal(world_step(world, 1), 1);
        said = world_said(world, client, 7, since);
    }
    *out = said->reply;
    return steps;
}

static void test_gone_at_once_and_counted_at_the_end(void **state)
{
    (void)state;
    struct world *world = filled();
    struct rk_reply reply;
    assert_true(invalidate(world, "c")->is_pending);
    assert_int_equal(entry_count(world), COUNT);
    assert_false(has(world, "old:0"));
    assert_false(has(world, "old:4998"));
    assert_true(has(world, "new:1"));
    /* What is written from now on is another entry, whatever was there. */
    struct rk_request add = ask_cache(RK_OP_CACHE_ADD, "old:4998");
    add.delta = 5;
    RK_SET(&add, DELTA);
    assert_int_equal(world_call(world, "writer", &add)->number_value, 5);
    (void)put(world, "old:fresh", 0);
    struct rk_request drop = ask_cache(RK_OP_CACHE_DELETE, "old:30");
    assert_false(world_call(world, "writer", &drop)->deleted);
    /* Asked again it waits still, at whichever node. */
    assert_true(invalidate(world, "c")->is_pending);
    assert_true(finish(world, "c", &reply) >= 10);
    assert_int_equal(reply.status, RK_OK);
    assert_int_equal(reply.count, OLD);
    assert_int_equal(entry_count(world), COUNT - OLD + 2);
    assert_true(has(world, "old:4998") && has(world, "old:fresh") && has(world, "new:1"));
    assert_int_equal(invalidate(world, "c")->reply.count, OLD);
    world_close(world);
}

static void test_entries_that_move_or_go_meanwhile(void **state)
{
    (void)state;
    struct world *world = filled();
    struct rk_reply reply;
    char key[32];
    assert_true(invalidate(world, "c")->is_pending);
    world->restore_each = world->hash_each = 7;
    for (int i = COUNT - 1; i > COUNT - 200; i--)
        (void)put(world, key_of(key, i), 0);
    struct rk_request configure = ask(RK_OP_CACHE_CONFIGURE);
    configure.policy = text("lru");
    RK_SET(&configure, POLICY);
    assert_int_equal(world_call(world, "writer", &configure)->status, RK_OK);
    for (int i = 0; i < 100; i++)
        (void)put(world, key_of(key, i), 0);
    assert_int_equal(world_step(world, 1), 1);
    configure.bytes_max = (uint64_t)rk_entry_cost(10, 1) * (COUNT - 500);
    RK_SET(&configure, BYTES_MAX);
    assert_int_equal(world_call(world, "writer", &configure)->status, RK_OK);
    (void)finish(world, "c", &reply);
    assert_int_equal(reply.count, OLD);
    assert_true(has(world, key_of(key, COUNT - 3)) && has(world, "old:99"));
    assert_false(has(world, "old:300"));
    world_close(world);
}

static void test_nobody_waits_any_more(void **state)
{
    (void)state;
    struct world *world = filled();
    assert_true(invalidate(world, "c")->is_pending);
    struct rk_request cancel = ask_cancel("c", 7);
    uint32_t since = world->ear.said_count;
    assert_true(world_call(world, "other", &cancel)->cancelled);
    assert_int_equal(world_said(world, "c", 7, since)->reply.status, RK_ECANCELLED);
    assert_false(has(world, "old:0"));
    assert_true(world_pass(world, 1) > 3);
    assert_int_equal(entry_count(world), COUNT - OLD);
    world_close(world);
}

/* The whole cache goes, or the history ends, while it is under way. */
static void test_what_ends_it(void **state)
{
    (void)state;
    struct world *world = filled();
    assert_true(invalidate(world, "c")->is_pending);
    assert_true(invalidate(world, "d")->is_pending);
    uint32_t since = world->ear.said_count;
    assert_int_equal(world_step(world, 1), 1);
    struct rk_request drop = ask(RK_OP_CACHE_DROP);
    drop.cache = text("default");
    RK_SET(&drop, CACHE);
    assert_int_equal(world_call(world, "writer", &drop)->status, RK_OK);
    assert_int_equal(world_said(world, "c", 7, since)->reply.status, RK_OK);
    assert_int_equal(world_said(world, "d", 7, since)->reply.status, RK_OK);
    world_close(world);

    world = filled();
    assert_true(invalidate(world, "c")->is_pending);
    assert_int_equal(rk_machine_retire(world->machine), RK_OK);
    assert_int_equal(entry_count(world), COUNT - OLD);
    assert_int_equal(rk_machine_retire(world->twin), RK_OK);
    assert_int_equal(world_hash(world->machine), world_hash(world->twin));
    world_close(world);
}

static const struct said *invalidate_prefix(struct world *world, const char *client,
                                            const char *prefix)
{
    struct rk_request request = ask(RK_OP_CACHE_INVALIDATE);
    if (prefix != NULL) request.prefix = text(prefix);
    if (prefix != NULL) RK_SET(&request, PREFIX);
    return world_send(world, client, 7, &request);
}

/* Each step is also applied to a machine that was restored from a snapshot. */
static void test_an_index_limits_the_work_to_the_prefix(void **state)
{
    (void)state;
    struct world *world = filled();
    struct rk_reply reply;
    world_raise(world, RK_KEY_INDEX_VERSION);
    assert_true(invalidate_prefix(world, "first", "none:")->is_pending);
    (void)put(world, "new:1000-during", 0);
    assert_true(finish(world, "first", &reply) >= COUNT / 1024);
    (void)put(world, "new:1000-after", 0);

    const struct said *said = invalidate_prefix(world, "few", "new:1000");
    assert_false(said->is_pending);
    assert_int_equal(said->reply.count, 3);
    assert_false(has(world, "new:1000") || has(world, "new:1000-during"));
    assert_true(has(world, "new:100") && has(world, "new:1001"));

    /* The entries that are written meanwhile fill more than a step, and stay. */
    assert_true(invalidate_prefix(world, "many", "old:1")->is_pending);
    assert_false(has(world, "old:1998"));
    world->restore_each = world->hash_each = 100;
    for (int i = 0; i < 210; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "old:1-%d", i);
        (void)put(world, key, 0);
    }
    world->restore_each = world->hash_each = 1;
    assert_int_equal(finish(world, "many", &reply), 3);
    assert_int_equal(reply.count, 369);
    assert_int_equal(entry_count(world), COUNT - 1 - 369 + 210);

    assert_int_equal(invalidate_prefix(world, "all", NULL)->reply.status, RK_OK);
    (void)put(world, "old:0", 0);
    assert_int_equal(world_step(world, 1), 1);
    assert_int_equal(invalidate_prefix(world, "last", "old:")->reply.count, 1);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_gone_at_once_and_counted_at_the_end),
        cmocka_unit_test(test_entries_that_move_or_go_meanwhile),
        cmocka_unit_test(test_nobody_waits_any_more),
        cmocka_unit_test(test_what_ends_it),
        cmocka_unit_test(test_an_index_limits_the_work_to_the_prefix),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
