/* The crash file names an entry for as long as it keeps the loop's thread busy. */
#include "rukund/sys/crash_loop.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

enum { SLOW_OFFSET = 8, ENTRY = 77, PATIENCE_SECONDS = 60 };

static uint64_t slow_entry(int fd)
{
    uint8_t bytes[8];
    assert_int_equal(pread(fd, bytes, sizeof(bytes), SLOW_OFFSET), sizeof(bytes));
    return rk_take_u64(bytes);
}

/* Without pause_us, this thread is as busy as one that applies an entry. */
static void await_slow_entry(int fd, uint64_t entry, useconds_t pause_us)
{
    for (time_t end = time(NULL) + PATIENCE_SECONDS; slow_entry(fd) != entry;) {
        assert_true(time(NULL) < end);
        if (pause_us != 0) (void)usleep(pause_us);
    }
}

static void test_a_slow_entry_is_recorded_until_it_ends(void **state)
{
    (void)state;
    static uint64_t applying;
    char folder[] = "/tmp/rukun-crash-XXXXXX", path[64];
    struct rk_log log;
    assert_non_null(mkdtemp(folder));
    (void)snprintf(path, sizeof(path), "%s/crash", folder);
    rk_log_init(&log, "error", false, "n1");
    rk_crash_loop_watch(&log, folder, &applying);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    assert_int_equal(slow_entry(fd), 0);

    __atomic_store_n(&applying, ENTRY, __ATOMIC_RELAXED);
    await_slow_entry(fd, ENTRY, 0);
    __atomic_store_n(&applying, 0, __ATOMIC_RELAXED);
    await_slow_entry(fd, 0, 100000);

    __atomic_store_n(&applying, ENTRY + 1, __ATOMIC_RELAXED);
    await_slow_entry(fd, ENTRY + 1, 0);
    rk_crash_loop_stop();
    assert_int_equal(slow_entry(fd), 0);

    rk_log_fini(&log);
    assert_int_equal(close(fd) | unlink(path) | rmdir(folder), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_slow_entry_is_recorded_until_it_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
