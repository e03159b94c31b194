/* What a cold message costs in memory and in a snapshot. */
#include "cold_bench.h"

#include "base/alloc.h"

enum {
    PLAIN_MAX = 16,
    KEYED_MAX = 96,
    WARM_UP_COUNT = 4000,
    COUNT = 24000,
    DAY = 86400000
};

struct shape {
    const char *name;
    uint32_t bytes_max;
    struct load load;
};

static int64_t memory_of(struct cold_bench *cold)
{
    rk_buf_fini(&cold->bench->log);
    rk_buf_init(&cold->bench->log);
    return rk_alloc_live();
}

/* Spills as a leader does, so that the machine's tables are sized for few hot messages. */
static void grow(struct cold_bench *cold, struct load load, uint32_t count)
{
    uint64_t before = cold_totals(cold).all.cold_count;
    load.count = WARM_UP_COUNT;
    for (uint32_t sent = 0; sent < count; sent += load.count) {
        cold_publish(cold, load);
        cold_spill_all(cold, RK_SPILL_BYTES_MAX);
    }
    assert_int_equal(cold_totals(cold).all.cold_count, before + count);
}

static void test_memory_per_cold_message(void **state)
{
    static const struct shape shapes[] = {
        {"64 B", PLAIN_MAX, {.body_size = 64}},
        {"1 KiB", PLAIN_MAX, {.body_size = 1024}},
        {"64 B, TTL", PLAIN_MAX, {.body_size = 64, .ttl_ms = DAY, .batch_count = 1}},
        {"1 KiB, TTL", PLAIN_MAX, {.body_size = 1024, .ttl_ms = DAY, .batch_count = 10}},
        {"8 topics in turn",
         PLAIN_MAX,
         {.body_size = 64, .topic_count = 8, .batch_count = 1}},
        {"10 priorities", PLAIN_MAX, {.body_size = 64, .priority_count = 10}},
        {"random TTLs", KEYED_MAX, {.body_size = 64, .ttl_ms = DAY, .spread_ms = DAY}},
        {"random delays", KEYED_MAX, {.body_size = 64, .delay_ms = DAY, .spread_ms = DAY}},
        {"8 groups", KEYED_MAX, {.body_size = 64, .group_count = 8}},
        {"2,000 groups", KEYED_MAX, {.body_size = 64, .group_count = 2000}},
        {"distinct groups", KEYED_MAX, {.body_size = 64, .group_count = UINT32_MAX}},
        {"unique, queued", KEYED_MAX, {.body_size = 64, .unique_scope = RK_UNIQUE_QUEUED}},
        {"unique, acked", KEYED_MAX, {.body_size = 64, .unique_scope = RK_UNIQUE_ACKED}},
        {"50 tenants", KEYED_MAX, {.body_size = 64, .tenant_count = 50}},
    };
    uint32_t excess_count = 0;
    (void)state;
    for (size_t i = 0; i < sizeof(shapes) / sizeof(*shapes); i++) {
        struct cold_bench cold;
        cold_init(&cold);
        grow(&cold, shapes[i].load, WARM_UP_COUNT);
        int64_t before = memory_of(&cold);
        uint64_t reported_before = cold_totals(&cold).all.index_bytes;
        grow(&cold, shapes[i].load, COUNT);
        double each = (double)(memory_of(&cold) - before) / COUNT;
        double reported =
            (double)(cold_totals(&cold).all.index_bytes - reported_before) / COUNT;
        print_message("%-17s %5.1f bytes per message, %5.1f reported\n", shapes[i].name,
                      each, reported);
        excess_count += each > shapes[i].bytes_max || each > 2 * reported + 2;
        cold_fini(&cold);
    }
    assert_int_equal(excess_count, 0);
}

static size_t snapshot_size(uint32_t body_size)
{
    struct cold_bench cold;
    struct rk_buf records = {0};
    cold_init(&cold);
    grow(&cold, (struct load){.body_size = body_size}, WARM_UP_COUNT);
    cold_snapshot(&cold, &records);
    size_t size = records.size;
    assert_true(rk_machine_bytes(cold.bench->machine) < WARM_UP_COUNT * 32);
    rk_buf_fini(&records);
    cold_fini(&cold);
    return size;
}

/* Only the page table depends on the size of the bodies. */
static void test_a_snapshot_holds_no_bodies(void **state)
{
    (void)state;
    size_t small = snapshot_size(64), large = snapshot_size(4096);
    print_message("%zu bytes with 64 B bodies, %zu with 4 KiB\n", small, large);
    assert_true(small <= WARM_UP_COUNT * PLAIN_MAX);
    assert_true(large <= small + WARM_UP_COUNT * 4096 / 1000);
}

static void test_draining_frees_the_index(void **state)
{
    struct cold_bench *cold = *state;
    const struct load load = {.body_size = 64, .group_count = UINT32_MAX};
    grow(cold, load, WARM_UP_COUNT);
    assert_int_equal(cold_drain(cold, "t", NULL, 0), WARM_UP_COUNT);
    int64_t before = memory_of(cold);
    grow(cold, load, COUNT);
    assert_int_equal(cold_drain(cold, "t", NULL, 0), COUNT);
    assert_true(memory_of(cold) - before < COUNT * PLAIN_MAX);
    assert_int_equal(cold_totals(cold).all.index_bytes, 0);
    assert_int_equal(cold_totals(cold).segment_count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_memory_per_cold_message),
        cmocka_unit_test(test_a_snapshot_holds_no_bodies),
        COLD_TEST(test_draining_frees_the_index),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
