/* Segments and pages: what a spill takes, when pages are read, and how space comes back. */
#include "cold_bench.h"

#include "base/crc32c.h"
#include "base/hash.h"

enum { MIB = 1 << 20 };

static struct rk_segment_info first_segment(struct cold_bench *cold)
{
    struct rk_segment_info segment;
    assert_true(rk_machine_next_segment(cold->bench->machine, 0, &segment));
    return segment;
}

static void test_an_older_machine_version_does_not_spill(void **state)
{
    struct bench *bench = *state;
    struct rk_buf encoded = {0};
    bench_raise(bench, RK_BACKLOG_VERSION - 1);
    q_put(bench, "1");
    assert_false(rk_machine_spill_request(bench->machine, MIB, &encoded));
    assert_int_equal(rk_machine_spill(bench->machine, MIB), RK_ENOENT);
    bench_raise(bench, RK_BACKLOG_VERSION);
    assert_true(rk_machine_spill_request(bench->machine, MIB, &encoded));
    rk_buf_fini(&encoded);
}

static void test_a_spill_takes_the_newest_waiting_messages(void **state)
{
    struct cold_bench *cold = *state;
    cold_publish(cold, (struct load){.count = 100, .body_size = 1024});
    uint64_t each = q_info(cold->bench, "t")->bytes / 100;
    assert_true(cold_spill(cold, 30 * each));
    assert_int_equal(cold_totals(cold).all.cold_count, 30);
    assert_int_equal(q_consume(cold->bench, "t", 70)->message_count, 70);
    assert_int_equal(cold->store.read_count, 0);
    assert_int_equal(cold_totals(cold).all.spillable_bytes, 0);
    assert_false(cold_spill(cold, MIB));
}

/* Otherwise consumers that crash would move a whole FIFO backlog into memory. */
static void test_requeued_groups_spill_and_keep_their_turn(void **state)
{
    enum { COUNT = 100, FAILED = 30 };
    struct cold_bench *cold = *state;
    uint64_t serials[COUNT];
    cold_publish(cold,
                 (struct load){.count = COUNT, .body_size = 64, .group_count = COUNT});
    const struct rk_reply *reply =
        q_json(cold->bench, RK_OP_QUEUE_CONSUME,
               "{'topic':'t','max':%d,'group_batch':true,'visibility_ms':1000}", FAILED);
    assert_int_equal(reply->message_count, FAILED);
    bench_pass(cold->bench, 1000);
    cold_spill_all(cold, MIB);
    assert_int_equal(cold_totals(cold).all.cold_count, COUNT);
    cold_restore(cold);
    assert_int_equal(cold_drain(cold, "t", serials, COUNT), COUNT);
    for (uint32_t i = 0; i < COUNT; i++)
        assert_int_equal(serials[i], (i + FAILED) % COUNT);
}

static void test_pages_cover_the_segment(void **state)
{
    struct cold_bench *cold = *state;
    cold_publish(
        cold,
        (struct load){.count = 300, .body_size = 1024, .topic_count = 3, .batch_count = 7});
    assert_true(cold_spill(cold, MIB));
    struct rk_segment_info segment = first_segment(cold);
    const uint8_t *image = memory_store_find(&cold->store, &segment.id)->image;
    assert_int_equal(segment.message_count, 300);
    assert_memory_equal(image, "RKBL", 4);
    assert_int_equal(rk_take_u64(image + 8), segment.id.number);
    struct rk_page_id page;
    uint32_t end = RK_SEGMENT_HEADER_SIZE;
    for (uint32_t i = 0;
         rk_machine_segment_page(cold->bench->machine, segment.id.number, i, &page); i++) {
        assert_int_equal(page.offset, end);
        assert_in_range(page.size, 1, 40 << 10);
        assert_int_equal(rk_crc32c(0, image + page.offset, page.size), page.crc);
        end += page.size;
    }
    assert_int_equal(end, segment.id.size);
}

static void test_a_snapshot_names_its_segments(void **state)
{
    struct cold_bench *cold = *state;
    struct rk_buf records = {0};
    struct rk_reader reader;
    struct rk_segment_id id;
    uint64_t count = 0;
    cold_publish(cold, (struct load){.count = 100, .body_size = 64});
    cold_spill_all(cold, 4000);
    cold_snapshot(cold, &records);
    rk_reader_init(&reader, rk_buf_slice(&records));
    while (rk_reader_left(&reader) != 0) {
        if (!rk_record_segment(&id, 1, rk_read_blob(&reader))) continue;
        assert_non_null(memory_store_find(&cold->store, &id));
        count++;
    }
    assert_true(count > 5);
    assert_int_equal(count, cold->store.segment_count);
    rk_buf_fini(&records);
}

static void test_only_bodies_need_pages(void **state)
{
    struct cold_bench *cold = *state;
    struct bench *bench = cold->bench;
    id_text ids[10];
    cold_publish(cold, (struct load){.count = 10, .body_size = 64, .ttl_ms = 1000});
    cold_publish(cold, (struct load){.count = 10,
                                     .body_size = 64,
                                     .delay_ms = 1000,
                                     .group_count = 2,
                                     .unique_scope = RK_UNIQUE_ACKED,
                                     .ids = ids});
    cold_spill_all(cold, MIB);
    bench_pass(bench, 2000);
    assert_int_equal(q_info(bench, "t")->expired, 10);
    assert_int_equal(q_ready(bench, "t"), 2);
    assert_true(q_json(bench, RK_OP_QUEUE_DELETE, "{'id':'%s'}", ids[0])->deleted);
    (void)q_json(
        bench, RK_OP_QUEUE_PUBLISH,
        "{'topic':'t','data':1,'unique':{'key':'customer-0000011','scope':'acked'}}");
    assert_int_equal(q_info(bench, "t")->ready, 9);
    assert_int_equal(q_json(bench, RK_OP_QUEUE_PURGE, "{'topic':'t'}")->count, 9);
    bench_pass(bench, 0);
    assert_int_equal(cold->store.read_count, 0);
    assert_int_equal(cold_totals(cold).segment_count, 0);
    assert_true(cold->store.segments[0].is_removed);
}

static void test_deleted_messages_leave_job_records_without_pages(void **state)
{
    enum { COUNT = 10 };
    struct cold_bench *cold = *state;
    struct bench *bench = cold->bench;
    id_text ids[COUNT];
    (void)q_json(bench, RK_OP_QUEUE_CONFIGURE, "{'topic':'t','keep_ms':1000}");
    cold_publish(cold, (struct load){.count = COUNT, .body_size = 64, .ids = ids});
    cold_spill_all(cold, MIB);
    assert_int_equal(cold_totals(cold).all.cold_count, COUNT);
    assert_true(q_json(bench, RK_OP_QUEUE_DELETE, "{'id':'%s'}", ids[0])->deleted);
    assert_int_equal(cold->store.read_count, 0);
    cold_restore(cold);
    const struct rk_reply *reply = q_json(bench, RK_OP_QUEUE_JOB, "{'id':'%s'}", ids[0]);
    assert_int_equal(reply->status, RK_OK);
    assert_true(is_text(reply->job->state, "removed"));
    bench_pass(bench, 1000);
    reply = q_json(bench, RK_OP_QUEUE_JOB, "{'id':'%s'}", ids[0]);
    assert_int_equal(reply->status, RK_ENOENT);
}

static void test_an_older_machine_version_keeps_no_deleted_job(void **state)
{
    struct bench *bench = *state;
    id_text id;
    bench_raise(bench, RK_WORKERS_VERSION - 1);
    (void)q_json(bench, RK_OP_QUEUE_CONFIGURE, "{'topic':'t','keep_ms':1000}");
    q_keep(id, q_json(bench, RK_OP_QUEUE_PUBLISH, "{'topic':'t','data':1}")->id);
    assert_true(q_json(bench, RK_OP_QUEUE_DELETE, "{'id':'%s'}", id)->deleted);
    assert_int_equal(q_json(bench, RK_OP_QUEUE_JOB, "{'id':'%s'}", id)->status, RK_ENOENT);
}

static void test_a_drain_is_in_order_and_prefetches(void **state)
{
    enum { COUNT = 10000 };
    static uint64_t serials[COUNT];
    struct cold_bench *cold = *state;
    for (int i = 0; i < 4; i++) {
        cold_publish(cold, (struct load){.count = COUNT / 4, .body_size = 256});
        assert_true(cold_spill(cold, MIB));
    }
    cold_restore(cold);
    assert_int_equal(cold_drain(cold, "t", serials, COUNT), COUNT);
    for (uint64_t i = 0; i < COUNT; i++)
        assert_int_equal(serials[i], i);
    assert_true(cold->store.prefetch_count > 0);
    assert_int_equal(cold_totals(cold).segment_count, 0);
}

/* A spill of a growing queue leaves a few hot messages between its runs. */
static void test_reading_ahead_passes_hot_messages(void **state)
{
    enum { RUNS = 4, EACH = 200 };
    struct cold_bench *cold = *state;
    uint64_t page_count = 0;
    for (int i = 0; i < RUNS; i++) {
        cold_publish(cold, (struct load){.count = EACH + 1, .body_size = 1024});
        assert_true(cold_spill(cold, (uint64_t)EACH * (1024 + 320)));
    }
    struct rk_page_id page;
    for (struct rk_segment_info segment = {0};
         rk_machine_next_segment(cold->bench->machine, segment.id.number, &segment);)
        for (uint32_t at = 0;
             rk_machine_segment_page(cold->bench->machine, segment.id.number, at, &page);
             at++)
            page_count++;
    assert_int_equal(cold_totals(cold).all.cold_count, RUNS * EACH);
    assert_int_equal(q_consume(cold->bench, "t", 2)->message_count, 2);
    assert_int_equal(cold->store.prefetch_count, page_count);
}

/* Each message needs a unique key check, so hash collisions in the index would show. */
static void test_cold_unique_keys_reject_only_their_own_duplicates(void **state)
{
    struct cold_bench *cold = *state;
    const struct load load = {
        .count = 5000, .body_size = 16, .unique_scope = RK_UNIQUE_ACKED};
    cold_publish(cold, load);
    cold_spill_all(cold, MIB);
    cold_restore(cold);
    cold->published_count = 2500;
    cold_publish(cold, load);
    assert_int_equal(q_info(cold->bench, "t")->ready, 7500);
}

static void test_compaction_frees_sparse_segments(void **state)
{
    enum { COUNT = 12000, KEPT_EACH = 1000 };
    static id_text ids[COUNT];
    struct cold_bench *cold = *state;
    struct rk_machine *machine = cold->bench->machine;
    struct rk_segment_info segment;
    uint64_t serials[COUNT / KEPT_EACH];
    cold_publish(cold, (struct load){.count = COUNT, .body_size = 256, .ids = ids});
    cold_spill_all(cold, MIB);
    uint64_t full_size = cold_totals(cold).segment_bytes;
    assert_false(rk_machine_sparse_segment(machine, 0, &segment));
    for (uint32_t i = 0; i < COUNT; i++)
        if (i % KEPT_EACH != 0)
            assert_true(
                q_by_id(cold->bench, RK_OP_QUEUE_DELETE, ids[i], (struct rk_request){0})
                    ->deleted);
    assert_false(rk_machine_sparse_segment(machine, 2 * full_size, &segment));
    for (int i = 0; rk_machine_sparse_segment(machine, 0, &segment); i++) {
        assert_true(i < 20);
        cold_compact(cold, segment.id.number);
        assert_true(memory_store_find(&cold->store, &segment.id)->is_removed);
        cold_compact(cold, segment.id.number); /* a repeated proposal does nothing */
        cold_spill_all(cold, MIB);
    }
    assert_true(cold_totals(cold).segment_bytes < 2 * 256 * COUNT / KEPT_EACH);
    assert_int_equal(cold_drain(cold, "t", serials, COUNT / KEPT_EACH), COUNT / KEPT_EACH);
    for (uint32_t i = 0; i < COUNT / KEPT_EACH; i++)
        assert_int_equal(serials[i], i * KEPT_EACH);
}

/* The live size must follow the bytes, not the number of messages. */
static void test_a_segment_without_its_large_messages_is_sparse(void **state)
{
    struct cold_bench *cold = *state;
    struct rk_segment_info segment;
    cold_publish(cold, (struct load){.count = 100, .body_size = 16});
    cold_publish(cold, (struct load){.count = 2, .body_size = MIB / 2, .ttl_ms = 1000});
    assert_true(cold_spill(cold, RK_SPILL_BYTES_MAX));
    bench_pass(cold->bench, 2000);
    assert_true(rk_machine_sparse_segment(cold->bench->machine, 0, &segment));
    assert_int_equal(segment.message_count, 100);
}

static void test_one_entry_loads_at_most_4_mib(void **state)
{
    enum { COUNT = 12, SIZE = MIB / 2 };
    struct cold_bench *cold = *state;
    struct bench *bench = cold->bench;
    uint64_t serials[COUNT];
    cold_publish(cold, (struct load){.count = COUNT, .body_size = SIZE});
    for (int i = 0; i < COUNT; i++) {
        id_text id;
        q_keep(id, q_consume(bench, "t", 0)->messages[0].id);
        assert_true(q_json(bench, RK_OP_QUEUE_NACK, "{'id':'%s','dead':true}", id)->ok);
    }
    cold_spill_all(cold, RK_SPILL_BYTES_MAX);
    uint64_t first = q_json(bench, RK_OP_QUEUE_REDRIVE, "{'topic':'t'}")->count;
    assert_in_range(first, 4 * MIB / SIZE - 2, 4 * MIB / SIZE);
    assert_true(cold_totals(cold).all.hot_bytes <= 4 * MIB + SIZE);
    assert_int_equal(q_json(bench, RK_OP_QUEUE_REDRIVE, "{'topic':'t'}")->count,
                     COUNT - first);
    assert_int_equal(cold_drain(cold, "t", serials, COUNT), COUNT);
    for (uint64_t i = 0; i < COUNT; i++)
        assert_int_equal(serials[i], i);
}

/* A restored machine has no cached deadlines, and must still set the same timers. */
static void test_scattered_delays_end_on_time(void **state)
{
    enum { COUNT = 1000, SPREAD_MS = 500 };
    static id_text ids[COUNT];
    struct cold_bench *cold = *state, other;
    struct cold_bench *both[] = {cold, &other};
    cold_init(&other);
    for (int i = 0; i < 2; i++) {
        cold_publish(both[i], (struct load){.count = COUNT,
                                            .body_size = 16,
                                            .delay_ms = 2,
                                            .spread_ms = SPREAD_MS,
                                            .ids = ids});
        cold_spill_all(both[i], MIB);
        for (uint32_t k = 0; k < COUNT; k += 2)
            assert_true(
                q_json(both[i]->bench, RK_OP_QUEUE_DELETE, "{'id':'%s'}", ids[k])->deleted);
    }
    for (uint64_t ms = 0; ms < SPREAD_MS; ms++) {
        uint64_t due_count = 0;
        for (uint64_t serial = 1; serial < COUNT; serial += 2)
            due_count += rk_hash_mix(serial, 1) % SPREAD_MS <= ms;
        cold_restore(&other);
        bench_pass(cold->bench, 1);
        bench_pass(other.bench, 1);
        assert_int_equal(q_ready(cold->bench, "t"), due_count);
        assert_int_equal(bench_hash(cold->bench), bench_hash(other.bench));
    }
    cold_fini(&other);
}

/* Messages that fail in a random order end up in runs that each span the whole topic. */
static void interleave_runs(struct cold_bench *cold, uint32_t count, uint32_t run_count)
{
    cold_publish(cold, (struct load){.count = count,
                                     .body_size = 16,
                                     .delay_ms = 100,
                                     .spread_ms = run_count});
    cold_spill_all(cold, RK_SPILL_BYTES_MAX);
    for (uint32_t failed = 0; failed < count;) {
        bench_pass(cold->bench, 1);
        for (; q_ready(cold->bench, "t") != 0; failed++) {
            id_text id;
            q_keep(id, q_consume(cold->bench, "t", 0)->messages[0].id);
            assert_int_equal(q_nack_after(cold->bench, id, 1000000), RK_OK);
        }
        cold_spill_all(cold, RK_SPILL_BYTES_MAX);
    }
}

static void test_interleaved_runs_are_searched_and_purged_in_steps(void **state)
{
    enum { COUNT = 6000 };
    struct cold_bench *cold = *state;
    struct bench *bench = cold->bench;
    uint32_t page_count = 1;
    interleave_runs(cold, COUNT, 60);
    q_put(bench, "1");
    const struct rk_reply *reply =
        q_json(bench, RK_OP_QUEUE_PEEK, "{'topic':'t','state':'ready'}");
    for (; reply->message_count == 0; page_count++) {
        id_text after;
        q_keep(after, reply->after);
        reply = q_json(bench, RK_OP_QUEUE_PEEK,
                       "{'topic':'t','state':'ready','after':'%s'}", after);
    }
    assert_true(is_text(reply->messages[0].message.bytes, "1"));
    assert_in_range(page_count, 2, 5);

    assert_int_equal(q_json(bench, RK_OP_QUEUE_PURGE, "{'topic':'t'}")->count, COUNT + 1);
    assert_in_range(cold_totals(cold).segment_count, 1, 30);
    cold_restore(cold);
    bench_pass(bench, 0);
    assert_int_equal(cold_totals(cold).segment_count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        QUEUE_TEST(test_an_older_machine_version_does_not_spill),
        COLD_TEST(test_a_spill_takes_the_newest_waiting_messages),
        COLD_TEST(test_requeued_groups_spill_and_keep_their_turn),
        COLD_TEST(test_pages_cover_the_segment),
        COLD_TEST(test_a_snapshot_names_its_segments),
        COLD_TEST(test_only_bodies_need_pages),
        COLD_TEST(test_deleted_messages_leave_job_records_without_pages),
        QUEUE_TEST(test_an_older_machine_version_keeps_no_deleted_job),
        COLD_TEST(test_a_drain_is_in_order_and_prefetches),
        COLD_TEST(test_reading_ahead_passes_hot_messages),
        COLD_TEST(test_cold_unique_keys_reject_only_their_own_duplicates),
        COLD_TEST(test_compaction_frees_sparse_segments),
        COLD_TEST(test_a_segment_without_its_large_messages_is_sparse),
        COLD_TEST(test_one_entry_loads_at_most_4_mib),
        COLD_TEST(test_scattered_delays_end_on_time),
        COLD_TEST(test_interleaved_runs_are_searched_and_purged_in_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
