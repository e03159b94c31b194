/* A backup that cannot be made ends with an error, whatever holds it up. */
#include "cluster.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { TAKING_LANE = 0, TRANSFER_LANE = 1, LIMIT_MS = 45000, HANGS_MS = 1000000 };

/* Reads a backup from node 0, every step_ms, until it ends. Checks that it is counted. */
static enum rk_status backup_run(struct cluster *cluster, uint64_t step_ms, char error[256])
{
    struct rk_host *host = cluster->nodes[0].host;
    enum rk_status status = RK_OK;
    struct rk_buf out;
    bool is_done = false;
    uint64_t failures = rk_host_metrics(host)->backup_failures;
    rk_buf_init(&out);
    assert_int_equal(rk_host_backup_begin(host, "test"), RK_OK);
    for (uint64_t ms = 0; status == RK_OK && !is_done; ms += step_ms) {
        assert_true(ms < LIMIT_MS);
        status = rk_host_backup_read(host, &out, out.size + 5000, &is_done, error);
        cluster_run(cluster, step_ms);
    }
    rk_host_backup_end(host);
    rk_buf_fini(&out);
    assert_int_equal(rk_host_metrics(host)->backup_failures, failures + (status != RK_OK));
    return status;
}

static struct cluster *settled(void)
{
    struct cluster *cluster = cluster_new(
        (struct cluster_options){.nodes = 1, .groups = 1, .snapshot_bytes = 1 << 20});
    cluster_settle(cluster, 3000);
    cluster_run(cluster, 2000);
    return cluster;
}

static void check_stall(uint32_t lane, uint64_t step_ms, const char *reason)
{
    char error[256] = "";
    struct cluster *cluster = settled();
    cluster->nodes[0].work_ms[lane] = HANGS_MS;
    assert_int_equal(backup_run(cluster, step_ms, error), RK_EUNAVAILABLE);
    assert_non_null(strstr(error, reason));
    cluster_free(cluster);
}

static void test_a_disk_that_hangs(void **state)
{
    (void)state;
    check_stall(TAKING_LANE, 10, "timed out waiting for a snapshot");
    check_stall(TRANSFER_LANE, 10, "cannot read the snapshot");
}

/* Long turns of an overloaded loop are not a reader that pauses. */
static void test_a_disk_that_hangs_under_a_slow_loop(void **state)
{
    (void)state;
    check_stall(TAKING_LANE, 1500, "timed out waiting for a snapshot");
}

static void test_a_slow_disk_is_no_failure(void **state)
{
    (void)state;
    char error[256] = "";
    struct cluster *cluster = settled();
    cluster->nodes[0].work_ms[TAKING_LANE] = 4000;
    assert_int_equal(backup_run(cluster, 10, error), RK_OK);
    cluster_free(cluster);
}

/* The first allocations of a backup are those that begin its first snapshot. */
static void test_no_memory(void **state)
{
    (void)state;
    uint64_t failures = 0;
    for (uint64_t after = 0; failures < 2; after++) {
        char error[256] = "";
        struct cluster *cluster = settled();
        assert_true(after < 50);
        cluster_starve(cluster, 0, after, 1);
        enum rk_status status = backup_run(cluster, 10, error);
        if (rk_host_metrics(cluster->nodes[0].host)->snapshot_failures > 0) {
            assert_int_equal(status, RK_ENOMEM);
            failures++;
        }
        cluster_free(cluster);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_disk_that_hangs),
        cmocka_unit_test(test_a_disk_that_hangs_under_a_slow_loop),
        cmocka_unit_test(test_a_slow_disk_is_no_failure),
        cmocka_unit_test(test_no_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
