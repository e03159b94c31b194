#include "base/alloc.h"
#include "sanitized.h"

#include <malloc.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum { MIB = 1 << 20 };

static void test_sizes(void **state)
{
    (void)state;
    void *nothing = rk_malloc(0);
    assert_non_null(nothing);
    nothing = rk_realloc(nothing, 0);
    assert_non_null(nothing);
    rk_free(nothing);
    rk_free(NULL);

    nothing = rk_calloc(0, 8);
    assert_non_null(nothing);
    rk_free(nothing);

    assert_null(rk_calloc(SIZE_MAX / 2, 4));
    assert_null(rk_realloc_array(NULL, SIZE_MAX / 2, 4));
}

static void test_copies(void **state)
{
    (void)state;
    char *text = rk_strdup("rukun");
    assert_string_equal(text, "rukun");
    rk_free(text);

    uint8_t *data = rk_memdup("a\0b", 3);
    assert_memory_equal(data, "a\0b", 3);
    rk_free(data);

    data = rk_memdup(NULL, 0);
    assert_non_null(data);
    rk_free(data);

    uint32_t *zeros = rk_calloc(4, sizeof(*zeros));
    for (int i = 0; i < 4; i++)
        assert_int_equal(zeros[i], 0);
    rk_free(zeros);
}

static void test_fails_once(void **state)
{
    (void)state;
    rk_alloc_fail(1, 0);
    void *first = rk_malloc(8);
    void *second = rk_malloc(8);
    void *third = rk_malloc(8);
    assert_non_null(first);
    assert_null(second);
    assert_non_null(third);
    rk_free(first);
    rk_free(third);
}

static void test_fails_for_ever(void **state)
{
    (void)state;
    char *old = rk_strdup("kept");
    rk_alloc_fail(0, 1);
    assert_null(rk_malloc(1));
    assert_null(rk_calloc(1, 1));
    assert_null(rk_realloc(old, 64));
    assert_null(rk_memdup("a", 1));
    assert_null(rk_strdup("a"));
    rk_alloc_fail(-1, 0);
    assert_string_equal(old, "kept");
    rk_free(old);
}

static void test_counts(void **state)
{
    (void)state;
    rk_alloc_take_count();
    rk_free(rk_malloc(1));
    rk_free(rk_strdup("a"));
    assert_int_equal(rk_alloc_take_count(), 2);
    assert_int_equal(rk_alloc_take_count(), 0);
}

static void test_live_bytes(void **state)
{
    (void)state;
    int64_t before = rk_alloc_live();
    char *block = rk_malloc(100000);
    int64_t with_block = rk_alloc_live();
    assert_in_range(with_block - before, 100000, 110000);
    block = rk_realloc(block, 300000);
    assert_in_range(rk_alloc_live() - before, 300000, 310000);
    rk_free(block);
    assert_int_equal(rk_alloc_live(), before);
    rk_free(rk_calloc(10, 1000));
    rk_free(rk_strdup("a"));
    assert_int_equal(rk_alloc_live(), before);
}

static uint64_t address_space(void)
{
    unsigned long long pages = 0;
    FILE *file = fopen("/proc/self/statm", "r");
    assert_non_null(file);
    char text[64];
    assert_non_null(fgets(text, sizeof(text), file));
    (void)fclose(file);
    pages = strtoull(text, NULL, 10);
    return pages * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* Where the system gives no more, what was kept back is found by the allocation that needs
 * it, and by none that is larger. */
static void test_reserve(void **state)
{
    (void)state;
#ifdef IS_SANITIZED
    skip(); /* its shadow takes all address space */
#endif
    struct rlimit before, tight;
    assert_false(rk_alloc_has_reserve());
    assert_true(rk_alloc_reserve(64 * MIB));
    assert_int_equal(getrlimit(RLIMIT_AS, &before), 0);
    tight = before;
    tight.rlim_cur = address_space() + 8 * MIB;
    assert_int_equal(setrlimit(RLIMIT_AS, &tight), 0);
    assert_int_equal(getrlimit(RLIMIT_AS, &tight), 0);
    if (tight.rlim_cur == RLIM_INFINITY) { /* qemu-user ignores the limit */
        (void)rk_alloc_reserve(0);
        skip();
    }
    void *too_large = rk_malloc(65 * MIB);
    bool is_kept = rk_alloc_has_reserve();
    void *first = rk_malloc(32 * MIB);
    bool is_used = !rk_alloc_has_reserve();
    void *second = rk_malloc(63 * MIB);
    bool is_again = rk_alloc_reserve(64 * MIB);
    assert_int_equal(setrlimit(RLIMIT_AS, &before), 0);
    assert_null(too_large);
    assert_true(is_kept);
    assert_non_null(first);
    assert_true(is_used);
    assert_null(second);
    assert_false(is_again);
    rk_free(first);
    assert_true(rk_alloc_reserve(64 * MIB));
    assert_false(rk_alloc_reserve(0));
    assert_false(rk_alloc_has_reserve());
}

/* Whether the next block of that size is one that was written to before. */
static bool is_warm(size_t size)
{
    uint8_t *block = rk_malloc(size);
    assert_non_null(block);
    bool is_used = block[size / 2] == 7;
    memset(block, 7, size);
    rk_free(block);
    return is_used;
}

static void test_large_blocks_stay_for_a_while(void **state)
{
    (void)state;
#ifdef IS_SANITIZED
    skip(); /* it has an allocator of its own */
#endif
    int64_t before = rk_alloc_live();
    assert_int_equal(mallopt(M_MMAP_THRESHOLD, MIB), 1);
    (void)is_warm(2 * MIB);
    assert_false(is_warm(2 * MIB));
    rk_alloc_keep_warm(16 * MIB);
    rk_alloc_cool(5000);
    (void)is_warm(2 * MIB);
    assert_true(is_warm(2 * MIB));
    assert_false(is_warm(MIB));     /* it would waste half */
    assert_false(is_warm(5 * MIB)); /* above a quarter of all */
    assert_false(is_warm(5 * MIB));
    assert_int_equal(rk_alloc_live(), before);
    uint8_t *grown = rk_malloc(MIB);
    memset(grown, 9, MIB);
    grown = rk_realloc(grown, 2 * MIB);
    assert_int_equal(grown[MIB - 1], 9);
    assert_int_equal(grown[2 * MIB - 1], 7);
    memset(grown, 7, 2 * MIB);
    rk_free(grown);
    rk_alloc_cool(14999);
    assert_true(is_warm(2 * MIB));
    for (int i = 0; i < 4; i++)
        rk_alloc_cool(25000);
    assert_false(is_warm(2 * MIB));
    rk_alloc_keep_warm(0);
    assert_false(is_warm(2 * MIB));
}

static void test_large_blocks_go_back_in_turns(void **state)
{
    (void)state;
#ifdef IS_SANITIZED
    skip();
#endif
    void *blocks[10];
    size_t before = mallinfo2().hblks;
    for (int i = 0; i < 10; i++)
        blocks[i] = rk_malloc(40 * MIB);
    assert_false(rk_alloc_turn(MIB));
    for (int i = 0; i < 10; i++)
        rk_free(blocks[i]);
    rk_free(rk_malloc(40 * MIB)); /* it takes the place of one that waits */
    for (size_t left = 9; left > 0; left--) {
        assert_int_equal(mallinfo2().hblks, before + left);
        assert_true(rk_alloc_turn(MIB));
    }
    assert_int_equal(mallinfo2().hblks, before);
    assert_false(rk_alloc_turn(MIB));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sizes),
        cmocka_unit_test(test_copies),
        cmocka_unit_test(test_fails_once),
        cmocka_unit_test(test_fails_for_ever),
        cmocka_unit_test(test_counts),
        cmocka_unit_test(test_live_bytes),
        cmocka_unit_test(test_reserve),
        cmocka_unit_test(test_large_blocks_stay_for_a_while),
        cmocka_unit_test(test_large_blocks_go_back_in_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
