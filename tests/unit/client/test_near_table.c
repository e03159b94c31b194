/* What a near cache keeps: never a copy from before a change that it was told of, whatever
 * comes first. */
#include "cache/near_table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define SIZE_MAX_BYTES (RK_NEAR_SHARDS * 16384)

static struct rk_slice key_of(const char *key)
{
    return rk_slice_of_string(key);
}

/* The version that is kept; 0: it is known that there is none; -1: nothing is known. */
static int64_t look(struct rk_near_table *table, const char *key, uint64_t now,
                    struct rk_near_mark *mark)
{
    struct rukun_value *value;
    struct rk_near_mark other;
    if (!rk_near_table_find(table, key_of(key), now, &value, mark != NULL ? mark : &other))
        return -1;
    int64_t version = value != NULL ? (int64_t)value->version : 0;
    rukun_value_free(value);
    return version;
}

static void put(struct rk_near_table *table, const char *key,
                const struct rk_near_mark *mark, uint64_t version, uint64_t index)
{
    struct rukun_value value = {.data = RK_SLICE_LITERAL("some bytes"),
                                .encoding = RUKUN_RAW,
                                .version = version,
                                .until_ms = 1000};
    rk_near_table_put(table, key_of(key), mark, version != 0 ? &value : NULL, index);
}

static struct rk_near_table *fresh(void)
{
    struct rk_near_table *table = calloc(1, sizeof(*table));
    assert_non_null(table);
    assert_int_equal(rk_near_table_init(table, SIZE_MAX_BYTES), RK_OK);
    return table;
}

static void done(struct rk_near_table *table)
{
    rk_near_table_fini(table);
    free(table);
}

static void test_copies_go_when_they_change(void **state)
{
    (void)state;
    struct rk_near_table *table = fresh();
    struct rk_near_mark mark;
    assert_int_equal(look(table, "a", 0, &mark), -1);
    put(table, "a", &mark, 5, 7);
    assert_int_equal(look(table, "a", 0, NULL), 5);
    assert_int_equal(look(table, "a", 1000, NULL), -1); /* its time is over */
    rk_near_table_change(table, key_of("a"), 7);        /* the read has seen that one */
    assert_int_equal(look(table, "a", 0, NULL), 5);
    rk_near_table_change(table, key_of("a"), 8);
    assert_int_equal(look(table, "a", 0, &mark), -1);
    put(table, "a", &mark, 0, 9);
    assert_int_equal(look(table, "a", 0, NULL), 0);
    rk_near_table_clear(table, RK_SLICE_EMPTY);
    assert_int_equal(look(table, "a", 0, NULL), -1);
    done(table);
}

static void test_a_prefix_drops_only_its_keys(void **state)
{
    (void)state;
    struct rk_near_table *table = fresh();
    struct rk_near_mark mark;
    char key[16];
    for (int i = 0; i < 200; i++) {
        (void)snprintf(key, sizeof(key), "%c/%d", 'a' + i % 2, i);
        (void)look(table, key, 0, &mark);
        put(table, key, &mark, 5, 7);
    }
    (void)look(table, "a/late", 0, &mark);
    rk_near_table_clear(table, key_of("a/"));
    put(table, "a/late", &mark, 5, 7);
    assert_int_equal(look(table, "a/late", 0, NULL), -1);
    for (int i = 0; i < 200; i++) {
        (void)snprintf(key, sizeof(key), "%c/%d", 'a' + i % 2, i);
        assert_int_equal(look(table, key, 0, NULL), i % 2 == 0 ? -1 : 5);
    }
    done(table);
}

static void test_a_tag_drops_only_its_copies(void **state)
{
    (void)state;
    struct rk_near_table *table = fresh();
    struct rk_near_mark mark, late;
    struct rukun_value value = {
        .tags = {(const uint8_t *)"t\0u", 4}, .version = 5, .until_ms = 1000};
    (void)look(table, "plain", 0, &mark);
    put(table, "plain", &mark, 5, 7);
    (void)look(table, "a", 0, &mark);
    (void)look(table, "late", 0, &late);
    rk_near_table_put(table, key_of("a"), &mark, &value, 7);
    rk_near_table_untag(table, key_of("other"));
    assert_int_equal(look(table, "a", 0, NULL), 5);
    uint64_t before = table->board[rk_near_table_place(key_of("a"))];
    rk_near_table_untag(table, key_of("u"));
    assert_true(table->board[rk_near_table_place(key_of("a"))] > before);
    rk_near_table_put(table, key_of("late"), &late, &value, 7);
    assert_int_equal(look(table, "late", 0, NULL), -1);
    assert_int_equal(look(table, "plain", 0, NULL), 5);
    assert_int_equal(look(table, "a", 0, &mark), -1);
    rk_near_table_put(table, key_of("a"), &mark, &value, 8);
    assert_int_equal(look(table, "a", 0, NULL), 5);
    done(table);
}

static void test_a_read_that_was_overtaken_is_not_kept(void **state)
{
    (void)state;
    struct rk_near_table *table = fresh();
    struct rk_near_mark mark;
    (void)look(table, "a", 0, &mark);
    rk_near_table_change(table, key_of("a"), 9);
    put(table, "a", &mark, 5, 8);
    assert_int_equal(look(table, "a", 0, NULL), -1);
    put(table, "a", &mark, 9, 9); /* it saw the change, which was told first */
    assert_int_equal(look(table, "a", 0, NULL), 9);

    (void)look(table, "b", 0, &mark);
    rk_near_table_clear(table, RK_SLICE_EMPTY);
    put(table, "b", &mark, 5, 8);
    assert_int_equal(look(table, "b", 0, NULL), -1);

    (void)look(table, "c", 0, &mark);
    rk_near_table_change(table, key_of("c"), UINT64_MAX); /* a write of unknown outcome */
    put(table, "c", &mark, 50, 80);
    assert_int_equal(look(table, "c", 0, &mark), -1);
    rk_near_table_change(table, key_of("c"), 90);
    put(table, "c", &mark, 50, 80);
    assert_int_equal(look(table, "c", 0, &mark), -1);
    put(table, "c", &mark, 90, 95);
    assert_int_equal(look(table, "c", 0, NULL), 90);
    done(table);
}

static void test_a_copy_never_goes_back(void **state)
{
    (void)state;
    struct rk_near_table *table = fresh();
    struct rk_near_mark slow, quick;
    (void)look(table, "a", 0, &slow);
    (void)look(table, "a", 0, &quick);
    put(table, "a", &quick, 6, 9);
    put(table, "a", &slow, 5, 8);
    assert_int_equal(look(table, "a", 0, NULL), 6);
    done(table);
}

/* Changes of other keys that take a note's place must not hide one in between. */
static void test_notes_of_other_keys(void **state)
{
    (void)state;
    struct rk_near_table *table = fresh();
    struct rk_near_mark mark;
    char name[32];
    (void)look(table, "a", 0, &mark);
    rk_near_table_change(table, key_of("a"), 20);
    for (int i = 0; i < 100000; i++) {
        (void)snprintf(name, sizeof(name), "other%d", i);
        rk_near_table_change(table, key_of(name), (uint64_t)i);
    }
    rk_near_table_change(table, key_of("a"), 10); /* of before, told late */
    put(table, "a", &mark, 5, 15);
    assert_int_equal(look(table, "a", 0, NULL), -1);
    done(table);
}

static void test_memory_is_bounded_and_what_is_used_stays(void **state)
{
    (void)state;
    struct rk_near_table *table = fresh();
    struct rk_near_mark mark;
    struct rk_near_counts counts;
    struct rukun_value *held = NULL;
    char name[32];
    (void)look(table, "hot", 0, &mark);
    put(table, "hot", &mark, 1, 1);
    assert_true(rk_near_table_find(table, key_of("hot"), 0, &held, &mark));
    for (int i = 0; i < 20000; i++) {
        (void)snprintf(name, sizeof(name), "cold%d", i);
        mark = rk_near_table_mark(table, key_of(name));
        put(table, name, &mark, 1, 1);
        assert_int_equal(look(table, "hot", 0, NULL), 1);
    }
    rk_near_table_count(table, &counts);
    assert_true(counts.size <= SIZE_MAX_BYTES && counts.size > SIZE_MAX_BYTES / 2);
    assert_true(counts.entries < 20000 && counts.hits == 20001);
    done(table);
    assert_int_equal(rukun_value_version(held), 1); /* callers keep what they were given */
    rukun_value_free(held);
}

/* Who reads a mark before a value may keep the value until the mark is another one. */
static void test_marks_rise_after_changes(void **state)
{
    (void)state;
    struct rk_near_table *table = fresh();
    const atomic_uint_fast64_t *mark = &table->board[rk_near_table_place(key_of("a"))];
    uint64_t before = atomic_load(mark);
    rk_near_table_change(table, key_of("a"), 5);
    assert_true(atomic_load(mark) > before);
    before = atomic_load(mark);
    rk_near_table_change(table, key_of("a"), 5); /* told once more */
    assert_int_equal(atomic_load(mark), before);
    rk_near_table_clear(table, RK_SLICE_EMPTY);
    assert_true(atomic_load(mark) > before);
    done(table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_copies_go_when_they_change),
        cmocka_unit_test(test_a_prefix_drops_only_its_keys),
        cmocka_unit_test(test_a_tag_drops_only_its_copies),
        cmocka_unit_test(test_a_read_that_was_overtaken_is_not_kept),
        cmocka_unit_test(test_a_copy_never_goes_back),
        cmocka_unit_test(test_notes_of_other_keys),
        cmocka_unit_test(test_memory_is_bounded_and_what_is_used_stays),
        cmocka_unit_test(test_marks_rise_after_changes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
