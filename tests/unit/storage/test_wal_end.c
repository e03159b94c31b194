/* The file "newest": a log that lost its end is corrupt, and no crash looks like that. */
#include "driver.h"

#include "storage/wal/wal_end.h"
#include "storage/wal/wal_private.h"
#include "storage/wal/wal_scan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

static void begin(struct driver *driver, uint64_t seed)
{
    driver_init(driver, seed);
    driver->options.notes_newest = true;
    assert_int_equal(driver_open(driver, NULL), RK_OK);
}

static void append(struct driver *driver)
{
    driver_append(driver, 0, 1, 1, 700);
    assert_int_equal(driver_write(driver), RK_OK);
}

static void crash(struct driver *driver, enum rk_memfs_crash_mode mode)
{
    rk_memfs_crash(driver->memfs, mode);
    driver_close(driver);
}

/* Opens a copy of the log in which the segment has zeros from the offset on. */
static enum rk_status open_zeroed(struct driver *driver,
                                  const struct rk_wal_segment *segment, uint64_t offset)
{
    struct rk_memfs *intact = driver->memfs;
    struct rk_file *file = NULL;
    driver->memfs = rk_memfs_clone(intact);
    struct rk_fs *fs = rk_memfs_fs(driver->memfs);
    assert_int_equal(fs->open(fs, &file, segment->path, RK_FS_WRITE), RK_OK);
    assert_int_equal(fs->truncate(file, offset), RK_OK);
    assert_int_equal(fs->truncate(file, segment->size), RK_OK);
    fs->close(file);
    enum rk_status status = driver_open(driver, NULL);
    driver_close(driver);
    rk_memfs_free(driver->memfs);
    driver->memfs = intact;
    return status;
}

static void test_zeros_over_any_durable_batch_are_corruption(void **state)
{
    (void)state;
    for (int count = 1; count <= 40; count++) {
        struct driver driver;
        bool is_power = count % 2 == 0;
        begin(&driver, 1);
        for (int i = 0; i < count; i++)
            append(&driver);
        const struct rk_wal_segment newest = *rk_wal_current(driver.wal);
        uint64_t end = driver.wal->offset;
        if (is_power) assert_int_equal(rk_wal_end_sync(driver.wal->fs, "wal", true), RK_OK);
        crash(&driver, is_power ? RK_MEMFS_CRASH_LOSE_ALL : RK_MEMFS_CRASH_KEEP_ALL);
        for (uint64_t offset = 0; offset < end; offset += RK_WAL_SECTOR)
            assert_int_equal(open_zeroed(&driver, &newest, offset), RK_ECORRUPT);
        assert_int_equal(open_zeroed(&driver, &newest, end), RK_OK);
        driver_fini(&driver);
    }
}

static void test_no_crash_causes_a_false_alarm(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct driver driver;
        begin(&driver, seed);
        for (uint64_t round = 0; round < 4; round++) {
            struct rk_storage_error error = {""};
            uint64_t at = rk_memfs_op_count(driver.memfs) + 1 + (seed + 31 * round) % 100;
            rk_memfs_crash_at(driver.memfs, at);
            while (driver_step(&driver) == RK_OK && !rk_memfs_is_down(driver.memfs))
                if (seed % 2 == 0) (void)!rk_wal_end_sync(driver.wal->fs, "wal", true);
            driver_close(&driver);
            rk_memfs_restart(driver.memfs, (enum rk_memfs_crash_mode)((seed + round) % 3));
            if (driver_open(&driver, &error) != RK_OK) fail_msg("%s", error.message);
            driver_check(&driver, true);
        }
        driver_fini(&driver);
    }
}

/* An older version appends without updating the file. */
static void test_a_start_records_the_end(void **state)
{
    (void)state;
    struct driver driver;
    begin(&driver, 1);
    append(&driver);
    driver.wal->options.notes_newest = false;
    uint64_t offset = driver.wal->offset;
    append(&driver);
    const struct rk_wal_segment newest = *rk_wal_current(driver.wal);
    driver_close(&driver);
    assert_int_equal(open_zeroed(&driver, &newest, offset), RK_OK);
    assert_int_equal(driver_open(&driver, NULL), RK_OK);
    driver_check(&driver, false);
    crash(&driver, RK_MEMFS_CRASH_KEEP_ALL);
    assert_int_equal(open_zeroed(&driver, &newest, offset), RK_ECORRUPT);
    driver_fini(&driver);
}

static void test_a_write_has_one_sync(void **state)
{
    (void)state;
    struct driver driver;
    begin(&driver, 1);
    append(&driver);
    rk_memfs_set_cost(driver.memfs, 1, 0);
    append(&driver);
    assert_int_equal(rk_memfs_take_cost_us(driver.memfs), 1);
    driver_fini(&driver);
}

static void test_the_positions_of_peers_survive_a_restart(void **state)
{
    (void)state;
    struct driver driver;
    begin(&driver, 1);
    driver.batch.peers.count = RK_WAL_PEERS_MAX;
    for (uint64_t i = 0; i < RK_WAL_PEERS_MAX; i++)
        driver.batch.peers.peers[i] = (struct rk_wal_peer){i + 2, 1000 + i};
    const struct rk_wal_peers peers = driver.batch.peers;
    append(&driver);
    crash(&driver, RK_MEMFS_CRASH_KEEP_ALL);
    struct rk_wal_end end =
        rk_wal_end_read(rk_memfs_fs(driver.memfs), "wal", driver.options.id);
    assert_int_equal(end.peers.count, peers.count);
    assert_memory_equal(end.peers.peers, peers.peers, sizeof(peers.peers));
    driver_fini(&driver);
}

static void test_an_outdated_log_opens_only_on_request(void **state)
{
    (void)state;
    struct driver driver;
    struct rk_storage_error error = {""};
    begin(&driver, 1);
    append(&driver);
    assert_int_equal(rk_wal_mark_outdated(driver.wal->fs, "wal"), RK_OK);
    crash(&driver, RK_MEMFS_CRASH_LOSE_ALL);
    assert_int_equal(driver_open(&driver, &error), RK_ECORRUPT);
    assert_non_null(strstr(error.message, "wal/outdated: the end of the log is missing"));
    driver.options.accepts_lost_end = true;
    assert_int_equal(driver_open(&driver, NULL), RK_OK);
    assert_true(driver.found.is_outdated);
    assert_int_equal(rk_wal_unmark_outdated(driver.wal->fs, "wal"), RK_OK);
    driver_close(&driver);
    assert_int_equal(driver_open(&driver, NULL), RK_OK);
    assert_false(driver.found.is_outdated);
    driver_fini(&driver);
}

/* Zeros the last of three batches. */
static void lose_end(struct driver *driver, uint32_t peer_count)
{
    struct rk_file *file = NULL;
    uint64_t offset = 0;
    begin(driver, 1);
    for (int i = 0; i < 3; i++) {
        offset = driver->wal->offset;
        driver->batch.peers = (struct rk_wal_peers){peer_count, {{2, 1000}}};
        append(driver);
    }
    const struct rk_wal_segment newest = *rk_wal_current(driver->wal);
    driver_close(driver);
    struct rk_fs *fs = rk_memfs_fs(driver->memfs);
    assert_int_equal(fs->open(fs, &file, newest.path, RK_FS_WRITE), RK_OK);
    assert_int_equal(fs->truncate(file, offset), RK_OK);
    assert_int_equal(fs->truncate(file, newest.size), RK_OK);
    fs->close(file);
    driver->options.accepts_lost_end = true;
}

static void test_a_log_with_peers_stays_outdated_across_restarts(void **state)
{
    (void)state;
    struct driver driver;
    lose_end(&driver, 1);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(driver_open(&driver, NULL), RK_OK);
        assert_true(driver.found.is_outdated && !driver.found.is_copy);
        crash(&driver, RK_MEMFS_CRASH_LOSE_ALL);
    }
    driver_fini(&driver);
}

static void test_without_peers_only_a_copy_may_lack_its_end(void **state)
{
    (void)state;
    struct driver driver;
    struct rk_buf bytes;
    lose_end(&driver, 0);
    assert_int_equal(driver_open(&driver, NULL), RK_ECORRUPT);
    struct rk_fs *fs = rk_memfs_fs(driver.memfs);
    rk_buf_init(&bytes);
    assert_int_equal(rk_fs_read_file(fs, &bytes, "wal/newest", 4096), RK_OK);
    assert_int_equal(rk_fs_write_file(fs, "wal", "newest", rk_buf_slice(&bytes)), RK_OK);
    rk_buf_fini(&bytes);
    assert_int_equal(driver_open(&driver, NULL), RK_OK);
    assert_true(driver.found.is_copy && !driver.found.is_outdated);
    assert_non_null(strstr(driver.found.loss.message, "the end of the log is missing"));
    driver_close(&driver);
    assert_int_equal(driver_open(&driver, NULL), RK_OK);
    assert_false(driver.found.is_copy);
    assert_string_equal(driver.found.loss.message, "");
    driver_fini(&driver);
}

static void test_a_log_without_segments_and_id_is_not_new(void **state)
{
    (void)state;
    struct driver driver;
    begin(&driver, 1);
    append(&driver);
    driver_close(&driver);
    rk_memfs_lose_file(driver.memfs, "wal/00000001.wal");
    rk_memfs_lose_file(driver.memfs, "wal/id");
    assert_int_equal(driver_open(&driver, NULL), RK_ECORRUPT);
    driver_fini(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_zeros_over_any_durable_batch_are_corruption),
        cmocka_unit_test(test_no_crash_causes_a_false_alarm),
        cmocka_unit_test(test_a_start_records_the_end),
        cmocka_unit_test(test_a_write_has_one_sync),
        cmocka_unit_test(test_the_positions_of_peers_survive_a_restart),
        cmocka_unit_test(test_an_outdated_log_opens_only_on_request),
        cmocka_unit_test(test_a_log_with_peers_stays_outdated_across_restarts),
        cmocka_unit_test(test_without_peers_only_a_copy_may_lack_its_end),
        cmocka_unit_test(test_a_log_without_segments_and_id_is_not_new),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
