/* The table of quotas, the search for a prefix, and the count of usage. */
#include "world.h"

#include "base/random.h"
#include "state/quotas.h"

#include <stdio.h>

static const char *const prefixes[] = {"a", "a/", "a/b", "a/bb", "ab", "b/", "b/a/a"};
enum { PREFIXES = sizeof(prefixes) / sizeof(prefixes[0]), NAME_SIZE = 8 };

static enum rk_status quota_set(struct world *world, const char *prefix)
{
    struct rk_request request = ask(RK_OP_QUOTA_SET);
    request.prefix = text(prefix);
    RK_SET(&request, PREFIX);
    return world_call(world, "admin", &request)->status;
}

static int setup(void **state)
{
    struct world *world = *state = world_open();
    world_raise(world, RK_MACHINE_VERSION);
    for (int i = PREFIXES - 1; i >= 0; i--)
        assert_int_equal(quota_set(world, prefixes[i]), RK_OK);
    return 0;
}

static int teardown(void **state)
{
    world_close(*state);
    return 0;
}

static void draw_name(char out[NAME_SIZE], struct rk_random *random)
{
    size_t size = 1 + rk_random_below(random, 5);
    for (size_t i = 0; i < size; i++)
        out[i] = "ab/"[rk_random_below(random, 3)];
    out[size] = '\0';
}

static void test_a_name_matches_all_its_prefixes(void **state)
{
    struct world *world = *state;
    struct rk_quota_rules rules;
    struct rk_random random;
    rk_random_init(&random, 1);
    assert_int_equal(rk_quota_rules_init(&rules, world->machine), RK_OK);
    for (int round = 0; round < 2000; round++) {
        char name[NAME_SIZE];
        draw_name(name, &random);
        int32_t rule = rk_quota_rules_match(&rules, RK_SLICE_EMPTY, text(name));
        for (int i = PREFIXES - 1; i >= 0; i--) {
            if (!rk_slice_has_prefix(text(name), text(prefixes[i]))) continue;
            assert_int_equal(rule, i);
            rule = rules.items[rule].parent;
        }
        assert_int_equal(rule, RK_QUOTA_NONE);
    }
    assert_int_equal(rk_quota_rules_match(&rules, text("b"), text("a/a")), 6);
    assert_int_equal(rk_quota_rules_match(&rules, text("default"), text("ab")), 4);
    rk_quota_rules_fini(&rules);
}

static void test_the_number_of_quotas_is_limited(void **state)
{
    struct world *world = *state;
    char prefix[16];
    world->hash_each = RK_QUOTAS_MAX;
    world->restore_each = 0;
    for (int i = PREFIXES; i <= RK_QUOTAS_MAX; i++) {
        (void)snprintf(prefix, sizeof(prefix), "%d", i);
        assert_int_equal(quota_set(world, prefix), i < RK_QUOTAS_MAX ? RK_OK : RK_ELIMIT);
    }
    assert_int_equal(quota_set(world, "a"), RK_OK);
}

static struct rk_reply lock_usage(struct world *world, const char *prefix)
{
    struct rk_request request = ask(RK_OP_LOCK_USAGE);
    request.prefix = text(prefix);
    return world_query(world, &request);
}

static void change_lock(struct world *world, int number, bool is_acquire)
{
    char name[16];
    (void)snprintf(name, sizeof(name), "a/%c%d", number % 2 == 0 ? 'b' : 'c', number);
    struct rk_request request = is_acquire ? ask_acquire(name, "o", RK_MODE_EXCLUSIVE, 0)
                                           : ask_named(RK_OP_LOCK_RELEASE, name, "o", 0);
    assert_int_equal(world_call(world, "client", &request)->status, RK_OK);
}

/* Objects on both sides of the cursor, and at it, go away while the count is in progress.
 */
static void test_usage_is_counted_in_steps(void **state)
{
    enum { LOCKS = 2000, RELEASED = 600 };
    struct world *world = *state;
    struct rk_quota_rules rules, none = {0};
    world->hash_each = LOCKS;
    world->restore_each = 0;
    for (int i = 0; i < LOCKS; i++)
        change_lock(world, i, true);
    assert_int_equal(rk_quota_rules_init(&rules, world->machine), RK_OK);
    assert_true(rk_machine_count_usage(world->machine, &rules));
    for (int i = 0; i < RELEASED; i++)
        change_lock(world, i, false);
    assert_false(lock_usage(world, "a/").ok);
    change_lock(world, LOCKS, true);
    for (int i = 0; i < LOCKS && rk_machine_count_usage(world->machine, &rules); i++)
        continue;
    assert_int_equal(lock_usage(world, "a").count, LOCKS - RELEASED + 1);
    assert_int_equal(lock_usage(world, "a/b").count, (LOCKS - RELEASED) / 2 + 1);
    assert_int_equal(lock_usage(world, "ab").count, 0);

    for (int i = RELEASED; i <= LOCKS; i++)
        change_lock(world, i, false);
    assert_int_equal(lock_usage(world, "a").topic_stats->bytes, 0);
    assert_false(rk_machine_count_usage(world->machine, &none));
    assert_false(lock_usage(world, "a").ok);
    rk_quota_rules_fini(&rules);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_name_matches_all_its_prefixes),
        TEST(test_the_number_of_quotas_is_limited),
        TEST(test_usage_is_counted_in_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
