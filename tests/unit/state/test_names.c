#include "state/kernel/names.h"

#include "base/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { COUNT = 400 };

struct item {
    struct rk_name_node node;
    char text[8];
    bool is_in;
};

static const struct item *naive_next(const struct item *items, const char *prefix,
                                     const char *after)
{
    const struct item *best = NULL;
    for (int i = 0; i < COUNT; i++) {
        const struct item *item = &items[i];
        if (!item->is_in || strncmp(item->text, prefix, strlen(prefix)) != 0) continue;
        if (strcmp(item->text, after) <= 0) continue;
        if (best == NULL || strcmp(item->text, best->text) < 0) best = item;
    }
    return best;
}

static void test_agrees_with_a_search(void **state)
{
    (void)state;
    static struct item items[COUNT];
    struct rk_random random;
    rk_random_init(&random, 3);
    struct rk_names names = {NULL};
    for (int i = 0; i < COUNT; i++) {
        snprintf(items[i].text, sizeof(items[i].text), "%x", i * 7);
        items[i].node.name = rk_slice_of_string(items[i].text);
    }
    for (int step = 0; step < 5000; step++) {
        struct item *item = &items[rk_random_below(&random, COUNT)];
        if (item->is_in)
            rk_names_remove(&names, &item->node);
        else
            rk_names_insert(&names, &item->node);
        item->is_in = !item->is_in;
        const char *prefix = items[rk_random_below(&random, COUNT)].text;
        char head[2] = {prefix[0], '\0'};
        const char *after =
            step % 3 == 0 ? "" : items[rk_random_below(&random, COUNT)].text;
        if (step % 2 == 0) head[0] = '\0';
        const struct rk_name_node *node =
            rk_names_next(&names, rk_slice_of_string(head), rk_slice_of_string(after));
        const struct item *expected = naive_next(items, head, after);
        if (expected == NULL)
            assert_null(node);
        else
            assert_ptr_equal(node, &expected->node);
    }
}

/* Also where a path is longer than the walk has room for. */
static void test_walk_is_in_order(void **state)
{
    (void)state;
    enum { MANY = 3000 };
    static struct item items[MANY];
    struct rk_names names = {NULL};
    for (int i = 0; i < MANY; i++) {
        snprintf(items[i].text, sizeof(items[i].text), "%05d", i);
        items[i].node.name = rk_slice_of_string(items[i].text);
        rk_names_insert(&names, &items[i].node);
    }
    for (int is_deep = 0; is_deep < 2; is_deep++) {
        static const char *const ends[][2] = {
            {"", ""}, {"", "01234"}, {"01", ""}, {"01", "01990"}};
        for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++) {
            struct rk_slice prefix = rk_slice_of_string(ends[i][0]);
            struct rk_slice after = rk_slice_of_string(ends[i][1]);
            struct rk_names_walk walk;
            struct rk_name_node *node;
            rk_names_walk_begin(&walk, &names, prefix, after);
            do {
                node = rk_names_walk_next(&walk);
                assert_ptr_equal(node, rk_names_next(&names, prefix, after));
                if (node != NULL) after = node->name;
            } while (node != NULL);
        }
        /* The worst tree: each one hangs on the left of the next. */
        for (int i = 0; i < MANY; i++) {
            items[i].node.left = i > 0 ? &items[i - 1].node : NULL;
            items[i].node.right = NULL;
        }
        names.root = &items[MANY - 1].node;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_agrees_with_a_search),
        cmocka_unit_test(test_walk_is_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
