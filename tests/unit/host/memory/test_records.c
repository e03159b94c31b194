/* Job records and stored responses on a node that is short of memory. */
#include "../cluster.h"

#include "state/record_sizes.h"
#include "state/resources.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct cluster *cluster;

static int setup(void **state)
{
    (void)state;
    cluster = cluster_new((struct cluster_options){.nodes = 3, .groups = 3});
    cluster_settle(cluster, 5000);
    cluster_run(cluster, 3000); /* the newest machine version */
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_free(cluster);
    return 0;
}

static void report_use(uint64_t limit, uint64_t percent)
{
    const uint64_t figures[RK_FIGURE_COUNT] = {
        [RK_FIGURE_MEMORY_USED] = limit / 100 * percent, [RK_FIGURE_MEMORY_BOUND] = limit};
    rk_host_set_figures(cluster->nodes[1].host, figures);
    cluster_run(cluster, 20);
}

__attribute__((format(printf, 2, 3))) static const struct rk_reply *
ask(enum rk_op op, const char *format, ...)
{
    char text[4096];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    return cluster_ask(cluster, 0, op, text);
}

static void add_jobs(int count)
{
    assert_true(
        ask(RK_OP_QUEUE_CONFIGURE, "{\"topic\":\"t\",\"keep_ms\":600000}")->status ==
        RK_OK);
    for (int i = 0; i < count; i++)
        assert_true(ask(RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t\",\"data\":1}")->status ==
                    RK_OK);
}

static uint64_t held_bytes(enum rk_holding kind)
{
    struct rk_holdings held = {{0}};
    for (uint32_t id = 1; id <= cluster->groups; id++)
        rk_machine_holdings(rk_host_machine(cluster->nodes[0].host, id), &held);
    return held.bytes[kind];
}

static const struct rk_reply *take(int count)
{
    return ask(RK_OP_QUEUE_CONSUME, "{\"topic\":\"t\",\"max\":%d,\"visibility_ms\":5000}",
               count);
}

/* A consumer takes jobs and lets each one time out, so that none of them finishes. */
static void test_records_of_unfinished_jobs_are_limited(void **state)
{
    (void)state;
    enum { JOBS = 600, LIMIT = 1000000 };
    add_jobs(JOBS);
    for (int i = 0; i < JOBS / 40; i++)
        assert_int_equal(take(20)->message_count, 20);
    uint64_t before = held_bytes(RK_HOLDS_JOBS);
    report_use(LIMIT, 78);
    const struct rk_reply *reply = take(20);
    assert_int_equal(reply->status, RK_EFULL);
    assert_non_null(strstr(reply->text, "ack or nack the messages in flight"));
    assert_int_equal(held_bytes(RK_HOLDS_JOBS), before);
    cluster_run(cluster, 15000);
    assert_in_range(held_bytes(RK_HOLDS_JOBS), 1,
                    LIMIT / 100 * 7); /* what each owner may keep */
    assert_int_equal(take(20)->message_count, 20);
}

/* The request is too large for a flat reservation. */
static uint64_t start_ack_with_result(struct rk_slice id)
{
    char text[8192];
    (void)snprintf(text, sizeof(text), "{\"id\":\"%.*s\",\"value\":\"%04200d\"}",
                   (int)id.size, (const char *)id.data, 0);
    return cluster_call(cluster, 0, RK_OP_QUEUE_ACK, text);
}

static void add_results(int count)
{
    add_jobs(count);
    for (int i = 0; i < count; i++) {
        uint64_t ack = start_ack_with_result(take(1)->messages[0].id);
        assert_int_equal(cluster_answer(cluster, ack, 1000)->status, RK_OK);
    }
}

static void test_a_snapshot_counts_a_shared_result_once(void **state)
{
    (void)state;
    enum { JOBS = 20, RESULT = 4203 }; /* with its quotes and its encoding */
    struct rk_recent_results recent = {{0}};
    uint64_t shared = 0, now;
    add_results(JOBS);
    for (uint32_t id = 1; id <= cluster->groups; id++) {
        struct rk_machine *machine = rk_host_figures(cluster->nodes[0].host, id, &now);
        struct rk_buf records;
        struct rk_reader reader;
        rk_buf_init(&records);
        assert_int_equal(rk_machine_snapshot_begin(machine), RK_OK);
        for (bool is_done = false; !is_done;)
            assert_int_equal(rk_machine_snapshot_step(machine, &records, 1 << 20, &is_done),
                             RK_OK);
        rk_machine_snapshot_end(machine);
        for (rk_reader_init(&reader, rk_buf_slice(&records));
             rk_reader_left(&reader) != 0;) {
            const struct rk_slice record = rk_read_blob(&reader);
            shared += record.size - rk_record_unshared_size(&recent, record);
        }
        rk_buf_fini(&records);
    }
    assert_int_equal(shared, (JOBS - 1) * RESULT);
}

static void test_results_lose_their_guarantee_when_memory_is_critical(void **state)
{
    (void)state;
    enum { LIMIT = 1000000 };
    add_results(10);
    uint64_t before = held_bytes(RK_HOLDS_JOBS);
    report_use(LIMIT, RK_NEAR_FULL - 1);
    cluster_run(cluster, 1000);
    assert_int_equal(held_bytes(RK_HOLDS_JOBS), before);
    report_use(LIMIT, RK_NEAR_FULL + 1);
    cluster_run(cluster, 1000);
    assert_in_range(held_bytes(RK_HOLDS_JOBS), 0, LIMIT / 256);
}

static void report_disks(uint64_t size, uint64_t free_bytes, enum rk_host_level level)
{
    enum { LIMIT = 1000000 };
    const uint64_t figures[RK_FIGURE_COUNT] = {[RK_FIGURE_MEMORY_BOUND] = LIMIT,
                                               [RK_FIGURE_DISK_SIZE] = size,
                                               [RK_FIGURE_DISK_FREE] = free_bytes};
    for (uint32_t node = 0; node < 3; node++) {
        rk_host_set_figures(cluster->nodes[node].host, figures);
        rk_host_set_level(cluster->nodes[node].host, RK_ROOM_DISK, level);
    }
    cluster_run(cluster, 40);
}

static void report_full_disks(bool is_full)
{
    enum { DISK_SIZE = 1 << 30 };
    report_disks(DISK_SIZE, is_full ? 1000 : DISK_SIZE,
                 is_full ? RK_LEVEL_FULL : RK_LEVEL_CALM);
}

static void test_results_fit_a_small_disk_before_it_is_full(void **state)
{
    (void)state;
    enum { FREE = 120000 };
    add_results(50);
    add_jobs(1);
    struct rk_slice id = take(1)->messages[0].id;
    uint64_t before = held_bytes(RK_HOLDS_JOBS);
    report_disks(7 * before + UINT64_C(2000000000), FREE,
                 RK_LEVEL_CALM); /* as documented */
    cluster_run(cluster, 1000);
    assert_int_equal(held_bytes(RK_HOLDS_JOBS), before);

    const uint64_t by_size = 5 * FREE / 14; /* more than a quarter of the free space */
    report_disks(5 * FREE, FREE, RK_LEVEL_CALM);
    for (int i = 0; i < 300 && held_bytes(RK_HOLDS_JOBS) == before; i++)
        cluster_run(cluster, 10);
    uint64_t ack = start_ack_with_result(id);
    cluster_run(cluster, 50);
    assert_false(cluster_has_answer(cluster, ack));
    assert_int_equal(cluster_answer(cluster, ack, 1000)->status, RK_OK);
    cluster_run(cluster, 100);
    assert_in_range(held_bytes(RK_HOLDS_JOBS), by_size - 5000, by_size);
}

static void test_a_result_waits_while_older_ones_leave_a_full_disk(void **state)
{
    (void)state;
    add_results(50);
    add_jobs(2);
    const struct rk_reply *taken = take(2);
    report_full_disks(true);
    uint64_t ack = start_ack_with_result(taken->messages[0].id);
    cluster_run(cluster, 50);
    assert_false(cluster_has_answer(cluster, ack));
    report_full_disks(false);
    assert_int_equal(cluster_answer(cluster, ack, 100)->status, RK_OK);

    /* With nothing left to evict, the worker does not wait for its error. */
    report_full_disks(true);
    cluster_run(cluster, 1000);
    ack = start_ack_with_result(taken->messages[1].id);
    assert_int_equal(cluster_answer(cluster, ack, 50)->status, RK_EFULL);
}

static const struct rk_reply *keyed_write(const char *caller, uint32_t number)
{
    char key[32];
    struct rk_request *request =
        cluster_request(cluster, RK_OP_CACHE_PUT, "{\"k\":\"a\",\"v\":1}");
    snprintf(key, sizeof(key), "%s-%u", caller, number);
    request->client = rk_slice_of_string(key);
    request->caller = rk_slice_of_string(caller);
    request->seq = 1;
    request->is_kept = true;
    return cluster_answer(cluster, cluster_send(cluster, number % 3, request), 5000);
}

static void check_only_busy_is_rejected(uint32_t count_max)
{
    const struct rk_reply *reply;
    uint32_t count = 0;
    while ((reply = keyed_write("busy", count))->status == RK_OK)
        assert_true(++count < count_max);
    assert_int_equal(reply->status, RK_EFULL);
    assert_non_null(strstr(reply->text, "idempotency records of token \"busy\""));
    assert_int_equal(keyed_write("busy", 0)->status, RK_OK); /* a retry */
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(keyed_write("quiet", i)->status, RK_OK);
}

static void test_records_slow_only_their_owner(void **state)
{
    (void)state;
    report_use(400000, 10);
    check_only_busy_is_rejected(4000);
    for (int i = 0; i < 12; i++)
        assert_true(ask(RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t%d\",\"data\":1}", i)->status ==
                    RK_OK);
}

/* These writes replace a value, so only their responses take memory. */
static void test_responses_stop_when_other_data_has_taken_their_share(void **state)
{
    (void)state;
    assert_int_equal(keyed_write("first", 0)->status, RK_OK);
    report_use(1000000, 93);
    check_only_busy_is_rejected(100);
    assert_int_equal(ask(RK_OP_CACHE_PUT, "{\"k\":\"a\",\"v\":2}")->status, RK_OK);
}

static void set_quota(const char *prefix, const char *limit, int value)
{
    assert_int_equal(
        ask(RK_OP_QUOTA_SET, "{\"prefix\":\"%s\",\"%s\":%d}", prefix, limit, value)->status,
        RK_OK);
    cluster_run(cluster, 200);
}

/* Returns the size of all publish IDs at the first rejection. */
static uint64_t fill_with_publish_ids(void)
{
    static int number;
    const struct rk_reply *reply;
    while ((reply = ask(RK_OP_QUEUE_PUBLISH,
                        "{\"topic\":\"t\",\"data\":1,\"publish_id\":\"%0100d\"}", number++))
               ->status == RK_OK)
        assert_int_equal(ask(RK_OP_QUEUE_PURGE, "{\"topic\":\"t\"}")->status, RK_OK);
    assert_non_null(strstr(reply->text, "publish IDs exceed their share"));
    return held_bytes(RK_HOLDS_PUBLISH_IDS);
}

static void test_quotas_hold_back_only_what_they_can_use(void **state)
{
    (void)state;
    enum { PERCENT = 4000 };
    report_use(100 * PERCENT, 10);
    set_quota("a/", "bytes_max", 20 * PERCENT);
    set_quota("a/nested/", "bytes_max", 20 * PERCENT);
    set_quota("b/", "objects_max", 1000);
    assert_in_range(fill_with_publish_ids(), 20 * PERCENT, 24 * PERCENT);
    set_quota("a/", "bytes_max", PERCENT);
    assert_in_range(fill_with_publish_ids(), 36 * PERCENT, 40 * PERCENT);
    assert_int_equal(keyed_write("quiet", 0)->status, RK_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_records_of_unfinished_jobs_are_limited, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            test_results_lose_their_guarantee_when_memory_is_critical, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_a_result_waits_while_older_ones_leave_a_full_disk, setup, teardown),
        cmocka_unit_test_setup_teardown(test_results_fit_a_small_disk_before_it_is_full,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_snapshot_counts_a_shared_result_once, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_records_slow_only_their_owner, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            test_responses_stop_when_other_data_has_taken_their_share, setup, teardown),
        cmocka_unit_test_setup_teardown(test_quotas_hold_back_only_what_they_can_use, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
