#include "base/prefault.h"

#include "base/alloc.h"
#include "sanitized.h"

#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/resource.h>

#include <cmocka.h>

enum { MIB = 1 << 20, SIZE = 3000000, FEW = 40 };

static long faults(void)
{
    struct rusage usage;
    assert_int_equal(getrusage(RUSAGE_SELF, &usage), 0);
    return usage.ru_minflt;
}

static int setup(void **state)
{
    (void)state;
    rk_alloc_keep_warm(64 * MIB);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    rk_alloc_keep_warm(0);
    return rk_alloc_live() != 0;
}

static void test_neither_a_step_nor_the_copies_meet_many_new_pages(void **state)
{
    (void)state;
#ifdef IS_SANITIZED
    skip(); /* it has an allocator of its own */
#endif
    assert_int_equal(mallopt(M_MMAP_THRESHOLD, MIB), 1);
    assert_int_equal(mallopt(M_TRIM_THRESHOLD, 6 * MIB), 1);
    struct rk_prefault prefault = {0};
    struct rk_buf empty = {0}, begun = {0};
    void *parts[300];
    rk_buf_append_string(&begun, "kept");
    const struct rk_prefault_need need = {SIZE, 2, true, &begun};
    for (long before = faults(); rk_prefault_step(&prefault, need); before = faults())
        assert_in_range(faults() - before, 0, FEW);
    rk_prefault_end(&prefault);

    long before = faults();
    void *block = memset(rk_malloc(SIZE), 1, SIZE);
    memset(rk_buf_extend(&empty, SIZE), 1, SIZE);
    memset(rk_buf_extend(&begun, SIZE), 1, SIZE);
    for (int i = 0; i < 300; i++)
        parts[i] = memset(rk_malloc(SIZE / 300), 1, SIZE / 300);
    assert_in_range(faults() - before, 0, FEW);
    assert_memory_equal(begun.data, "kept", 4);
    for (int i = 0; i < 300; i++)
        rk_free(parts[i]);
    rk_free(block);
    rk_buf_fini(&empty);
    rk_buf_fini(&begun);
}

static void test_it_ends_while_others_append(void **state)
{
    (void)state;
    struct rk_prefault prefault = {0};
    struct rk_buf buf = {0};
    while (rk_prefault_step(&prefault, (struct rk_prefault_need){SIZE, 1, false, &buf})) {
        assert_true(buf.size < 10 * SIZE);
        memset(rk_buf_extend(&buf, 70000), 1, 70000);
    }
    rk_prefault_end(&prefault);
    assert_true(buf.data != NULL && memchr(buf.data, 0, buf.size) == NULL);
    rk_buf_fini(&buf);
}

static void test_nothing_is_taken_where_memory_is_short(void **state)
{
    (void)state;
    struct rk_prefault prefault = {0};
    rk_alloc_keep_warm(0);
    assert_false(
        rk_prefault_step(&prefault, (struct rk_prefault_need){SIZE, 2, true, NULL}));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_neither_a_step_nor_the_copies_meet_many_new_pages),
        TEST(test_it_ends_while_others_append),
        TEST(test_nothing_is_taken_where_memory_is_short),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
