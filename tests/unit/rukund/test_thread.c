/* A thread whose work first allocates when the address space is exhausted. */
#include "rukund/sys/thread.h"

#include "base/alloc.h"
#include "rukund/sys/heap.h"

#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>

#include <cmocka.h>

enum { BLOCKS_MAX = 1 << 16 };

static sem_t exhausted;

static void *allocate(void *context)
{
    (void)context;
    (void)sem_wait(&exhausted);
    return rk_malloc(4096);
}

static void test_the_allocation_fails_without_a_crash(void **state)
{
    struct rlimit limit;
    pthread_t thread;
    void *result, **blocks = NULL, **block;
    (void)state;
    rk_heap_prepare(); /* links the node's options, with one arena for all threads */
    assert_int_equal(sem_init(&exhausted, 0, 0), 0);
    assert_true(rk_thread_start(&thread, "test", allocate, NULL));
    assert_int_equal(getrlimit(RLIMIT_AS, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_AS, &(struct rlimit){0, limit.rlim_max}), 0);
    for (int i = 0; i < BLOCKS_MAX && (block = rk_malloc(4096)) != NULL; i++) {
        *block = blocks;
        blocks = block;
    }
    (void)sem_post(&exhausted);
    int error = pthread_join(thread, &result);
    assert_int_equal(setrlimit(RLIMIT_AS, &limit), 0);
    for (; (block = blocks) != NULL; rk_free(block))
        blocks = *block;
    assert_int_equal(error, 0);
    assert_null(result);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_allocation_fails_without_a_crash),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
