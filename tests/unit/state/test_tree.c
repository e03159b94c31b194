#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/containers/list.h"
#include "base/random.h"
#include "state/kernel/tree.h"

enum { FEW = 100, MANY = 50000, DIGITS = 4, KEYS = DIGITS * DIGITS * DIGITS };

struct item {
    struct rk_tree_node node;
    uint64_t value;
    bool is_in;
};

static struct item items[MANY];

/* The digits of the value, so that all three parts of a key decide. */
static struct rk_tree_key key_at(uint64_t value)
{
    return (struct rk_tree_key){value / DIGITS / DIGITS, value / DIGITS % DIGITS,
                                value % DIGITS};
}

static struct rk_tree_key key_of(const struct rk_tree_node *node)
{
    return key_at(RK_CONTAINER_CONST(node, struct item, node)->value);
}

static void check_searches(const struct rk_tree *tree, uint64_t value)
{
    struct item *from = NULL, *below = NULL;
    for (struct item *item = items; item < items + FEW; item++) {
        if (!item->is_in) continue;
        if (item->value >= value && (from == NULL || item->value < from->value))
            from = item;
        if (item->value < value && (below == NULL || item->value >= below->value))
            below = item;
    }
    assert_ptr_equal(rk_tree_seek(tree, key_at(value), key_of), from);
    assert_ptr_equal(rk_tree_below(tree, key_at(value), key_of), below);
}

static void check_order(const struct rk_tree *tree)
{
    const struct rk_tree_node *node = rk_tree_first(tree);
    for (uint64_t value = 0; value < KEYS; value++) {
        for (const struct item *item = items; item < items + FEW; item++) {
            if (!item->is_in || item->value != value) continue;
            assert_ptr_equal(node, &item->node);
            node = rk_tree_next(tree, node, key_of);
        }
    }
    assert_null(node);
}

static void test_it_agrees_with_a_scan(void **state)
{
    struct rk_tree tree = {0};
    struct rk_random random;
    (void)state;
    rk_random_init(&random, 1);
    for (int i = 0; i < 5000; i++) {
        check_searches(&tree, rk_random_below(&random, KEYS + 1));
        if (i % 20 == 0) check_order(&tree);
        struct item *item = &items[rk_random_below(&random, FEW)];
        if (item->is_in) {
            rk_tree_remove(&tree, &item->node, key_of);
        } else {
            item->value = rk_random_below(&random, KEYS);
            rk_tree_insert(&tree, &item->node, key_of);
        }
        item->is_in = !item->is_in;
    }
}

static uint32_t depth_of(const struct rk_tree *tree, const struct item *item)
{
    uint32_t depth = 0;
    for (const struct rk_tree_node *node = tree->root; node != &item->node; depth++)
        node = RK_CONTAINER_CONST(node, struct item, node)->value < item->value
                   ? node->right
                   : node->left;
    return depth;
}

/* A queue inserts rising keys at rising addresses, and removes the lowest. The expected
 * depth is about 20. */
static void test_a_queue_keeps_it_shallow(void **state)
{
    struct rk_tree tree = {0};
    uint64_t depth_sum = 0;
    (void)state;
    for (uint32_t i = 0; i < MANY; i++) {
        items[i].value = i;
        rk_tree_insert(&tree, &items[i].node, key_of);
    }
    for (uint32_t i = 0; i < MANY; i++)
        depth_sum += depth_of(&tree, &items[i]);
    assert_in_range(depth_sum / MANY, 14, 45);
    for (uint32_t i = 0; i < MANY; i++) {
        assert_ptr_equal(rk_tree_first(&tree), &items[i].node);
        rk_tree_remove(&tree, &items[i].node, key_of);
    }
    assert_null(tree.root);
}

static void check_same_shape(const struct rk_tree_node *node, const struct item *expected)
{
    for (; node != NULL; node = node->right) {
        const struct item *item = RK_CONTAINER_CONST(node, struct item, node);
        assert_memory_equal(node, &expected[item - items].node, sizeof(*node));
        check_same_shape(node->left, expected);
    }
}

static void test_appending_builds_the_same_tree(void **state)
{
    static struct item inserted[MANY];
    struct rk_tree trees[2] = {{0}};
    (void)state;
    for (int is_append = 0; is_append <= 1; is_append++) {
        struct rk_tree *tree = &trees[is_append];
        struct rk_tree_node *finger = NULL;
        struct rk_random random;
        rk_random_init(&random, 2);
        for (uint32_t i = 0; i < MANY; i++) {
            items[i] = (struct item){.value = i, .is_in = true};
            if (is_append)
                rk_tree_append(tree, &finger, &items[i].node);
            else
                rk_tree_insert(tree, &items[i].node, key_of);
            struct item *gone = &items[i - rk_random_below(&random, i < FEW ? i + 1 : FEW)];
            if (!gone->is_in || i % 3 != 0) continue;
            if (finger == &gone->node) finger = NULL;
            rk_tree_remove(tree, &gone->node, key_of);
            gone->is_in = false;
        }
        if (!is_append) memcpy(inserted, items, sizeof(items));
    }
    assert_ptr_equal(trees[1].root, trees[0].root);
    check_same_shape(trees[1].root, inserted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_it_agrees_with_a_scan),
        cmocka_unit_test(test_a_queue_keeps_it_shallow),
        cmocka_unit_test(test_appending_builds_the_same_tree),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
