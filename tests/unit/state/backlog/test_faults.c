/* Cold messages when pages are missing or lost, and when memory runs out. */
#include "cold_bench.h"

#include "base/alloc.h"
#include "state/contents.h"

enum { MIB = 1 << 20, COUNT = 200 };

/* --- missing and lost pages */

static void count_deliveries(void *context, struct rk_slice client, uint64_t seq,
                             const struct rk_reply *reply)
{
    (void)client;
    (void)seq;
    *(uint32_t *)context += reply->message_count;
}

static enum rk_status apply_consume(struct bench *bench,
                                    const struct rk_machine_output *output)
{
    struct rk_request request = q_consume_request("t", COUNT);
    struct rk_buf encoded = {0}, entry = {0};
    rk_request_encode(&encoded, &request);
    rk_command_encode(&entry, &(struct rk_command){.client = RK_SLICE_LITERAL("other"),
                                                   .seq = 1,
                                                   .stamp_ms = bench->now,
                                                   .request = rk_buf_slice(&encoded)});
    enum rk_status status = RK_ENOMEM;
    if (rk_buf_check(&encoded) == RK_OK && rk_buf_check(&entry) == RK_OK)
        status =
            rk_machine_apply(bench->machine, ++bench->index, rk_buf_slice(&entry), output);
    rk_buf_fini(&encoded);
    rk_buf_fini(&entry);
    return status;
}

static enum rk_status query(struct bench *bench, enum rk_op op)
{
    struct rk_request request = {
        .op = op, .topic = text_slice("t"), .key = text_slice("k")};
    request.keys = (struct rk_strings){&request.key, 1};
    return rk_machine_query(bench->machine, &request, bench->now, &bench->arena,
                            &bench->reply);
}

static void test_an_entry_waits_for_its_pages(void **state)
{
    struct cold_bench *cold = *state;
    struct bench *bench = cold->bench;
    uint32_t delivered = 0;
    const struct rk_machine_output output = {.context = &delivered,
                                             .reply = count_deliveries};
    cold_publish(cold, (struct load){.count = COUNT, .body_size = 1024});
    assert_true(cold_spill(cold, 100000));
    uint64_t hash = bench_hash(bench);
    cold->store.segments[0].image[RK_SEGMENT_HEADER_SIZE] ^= 1;
    assert_int_equal(q_json(bench, RK_OP_QUEUE_PEEK, "{'topic':'t'}")->message_count, 100);
    assert_int_equal(bench_hash(bench), hash);

    assert_int_equal(apply_consume(bench, &output), RK_PAGE_MISSING);
    assert_int_equal(rk_machine_resume(bench->machine, &output), RK_PAGE_MISSING);
    assert_int_equal(rk_machine_suspended(bench->machine), bench->index);
    assert_int_equal(query(bench, RK_OP_QUEUE_INFO), RK_PAGE_MISSING);
    assert_int_equal(query(bench, RK_OP_CACHE_GET), RK_OK);
    assert_int_equal(delivered, 0);

    cold->store.segments[0].image[RK_SEGMENT_HEADER_SIZE] ^= 1;
    assert_int_equal(rk_machine_resume(bench->machine, &output), RK_OK);
    assert_int_equal(delivered, COUNT);
    assert_int_equal(rk_machine_index(bench->machine), bench->index);
}

struct losses {
    uint32_t count;
    id_text ids[COUNT];
};

static void note_loss(void *context, struct rk_slice topic, struct rk_slice message_id)
{
    struct losses *losses = context;
    assert_true(is_text(topic, "t"));
    assert_true(losses->count < COUNT);
    q_keep(losses->ids[losses->count++], message_id);
}

static struct rk_page_id page_at(struct cold_bench *cold, uint32_t at)
{
    struct rk_page_id page;
    assert_true(rk_machine_segment_page(cold->bench->machine,
                                        cold->store.segments[0].id.number, at, &page));
    return page;
}

static void test_a_discarded_page_loses_only_the_reported_messages(void **state)
{
    static id_text ids[COUNT];
    static struct losses losses;
    struct cold_bench *cold = *state;
    uint64_t serials[COUNT];
    bool is_delivered[COUNT] = {false};
    cold_publish(cold, (struct load){.count = COUNT,
                                     .body_size = 1024,
                                     .group_count = 70,
                                     .tenant_count = 2,
                                     .unique_scope = RK_UNIQUE_ACKED,
                                     .ids = ids});
    assert_true(cold_spill(cold, MIB));
    struct rk_page_id page = page_at(cold, 1), other = page;
    other.segment.number++;
    assert_int_equal(
        rk_machine_discard_page(cold->bench->machine, &other, note_loss, &losses),
        RK_ENOENT);
    cold->store.segments[0].image[page.offset] ^= 1;
    assert_int_equal(
        rk_machine_discard_page(cold->bench->machine, &page, note_loss, &losses), RK_OK);
    assert_in_range(losses.count, 1, 40);
    assert_int_equal(q_info(cold->bench, "t")->ready, COUNT - losses.count);
    cold_restore(cold);
    uint32_t count = cold_drain(cold, "t", serials, COUNT);
    assert_int_equal(count, COUNT - losses.count);
    for (uint32_t i = 0; i < count; i++)
        is_delivered[serials[i]] = true;
    for (uint32_t i = 0; i < COUNT; i++) {
        bool is_reported = false;
        for (uint32_t k = 0; k < losses.count; k++)
            is_reported = is_reported || strcmp(losses.ids[k], ids[i]) == 0;
        assert_true(is_reported != is_delivered[i]);
    }
    assert_int_equal(cold_totals(cold).segment_count, 0);
}

static void test_discarding_a_page_unblocks_a_suspended_entry(void **state)
{
    static struct losses losses;
    struct cold_bench *cold = *state;
    uint32_t delivered = 0;
    const struct rk_machine_output output = {.context = &delivered,
                                             .reply = count_deliveries};
    cold_publish(cold, (struct load){.count = COUNT, .body_size = 1024});
    assert_true(cold_spill(cold, MIB));
    struct rk_page_id page = page_at(cold, 2);
    cold->store.segments[0].image[page.offset] ^= 1;
    assert_int_equal(apply_consume(cold->bench, &output), RK_PAGE_MISSING);
    assert_int_equal(
        rk_machine_discard_page(cold->bench->machine, &page, note_loss, &losses), RK_OK);
    assert_int_equal(rk_machine_resume(cold->bench->machine, &output), RK_OK);
    assert_true(losses.count > 0);
    assert_int_equal(delivered, COUNT - losses.count);
    cold_restore(cold);
}

enum { LATER = 20 };

/* The log after a consume of the only cold message. Without that message, the repeated
 * unique key is accepted, which uses up object IDs. */
static void run_log_tail(struct cold_bench *cold, bool is_lost, id_text deliveries[LATER])
{
    static struct losses losses;
    const struct rk_message_in unique = {.unique_key = RK_SLICE_LITERAL("k"),
                                         .unique_scope = RK_UNIQUE_ACKED};
    assert_int_equal(q_publish(cold->bench, "t", "1", unique)->status, RK_OK);
    assert_true(cold_spill(cold, MIB));
    struct rk_page_id page = page_at(cold, 0);
    cold->store.segments[0].image[page.offset] ^= is_lost;
    assert_int_equal(apply_consume(cold->bench, NULL), is_lost ? RK_PAGE_MISSING : RK_OK);
    if (is_lost) {
        struct rk_machine *machine = cold->bench->machine;
        assert_int_equal(rk_machine_discard_page(machine, &page, note_loss, &losses),
                         RK_OK);
        assert_int_equal(rk_machine_resume(machine, NULL), RK_OK);
    }
    assert_int_equal(q_publish(cold->bench, "t", "2", unique)->status, RK_OK);
    cold_publish(cold, (struct load){.topic = "u", .count = LATER, .body_size = 16});
    const struct rk_reply *reply = q_consume(cold->bench, "u", LATER);
    assert_int_equal(reply->message_count, LATER);
    for (uint32_t i = 0; i < LATER; i++)
        q_keep(deliveries[i], reply->messages[i].id);
}

static void test_acks_after_a_discarded_page_remove_no_other_message(void **state)
{
    static struct cold_bench original;
    struct cold_bench *recovered = *state;
    id_text logged[LATER], replayed[LATER];
    cold_init(&original);
    run_log_tail(&original, false, logged);
    cold_fini(&original);
    run_log_tail(recovered, true, replayed);
    for (uint32_t i = 0; i < LATER; i++)
        assert_int_equal(q_ack(recovered->bench, logged[i]), RK_EGONE);
    for (uint32_t i = 0; i < LATER; i++)
        assert_int_equal(q_ack(recovered->bench, replayed[i]), RK_OK);
    /* A publish that was acknowledged may now find the holder of its key still there. */
    const struct rk_message_in unique = {.unique_key = RK_SLICE_LITERAL("k"),
                                         .unique_scope = RK_UNIQUE_ACKED};
    assert_int_equal(q_publish(recovered->bench, "t", "3", unique)->status, RK_OK);
    assert_int_equal(q_consume(recovered->bench, "t", LATER)->message_count, 2);
    cold_restore(recovered);
}

/* --- allocation failures */

static void fill(struct cold_bench *cold)
{
    cold_publish(cold, (struct load){.count = 6, .body_size = 16, .priority_count = 3});
    cold_publish(cold, (struct load){.count = 6,
                                     .body_size = 16,
                                     .group_count = 4,
                                     .tenant_count = 2,
                                     .ttl_ms = 500,
                                     .spread_ms = 2000});
    cold_publish(cold, (struct load){.count = 6,
                                     .body_size = 16,
                                     .delay_ms = 100,
                                     .group_count = 5,
                                     .unique_scope = RK_UNIQUE_QUEUED});
    cold_publish(cold, (struct load){.topic = "u", .count = 3, .body_size = 16});
}

/* Each scenario returns whether it ran to its end. */
static bool spill(struct cold_bench *cold)
{
    return cold_spill(cold, MIB) && !cold->bench->is_broken;
}

static bool consume_with_suspensions(struct cold_bench *cold)
{
    cold->store.withhold_percent = 100;
    enum rk_status status = apply_consume(cold->bench, NULL);
    while (status == RK_PAGE_MISSING)
        status = rk_machine_resume(cold->bench->machine, NULL);
    assert_true(status == RK_OK || status == RK_ENOMEM);
    return status == RK_OK;
}

static bool compact(struct cold_bench *cold)
{
    cold_compact(cold, cold->store.segments[0].id.number);
    return !cold->bench->is_broken;
}

static bool fire_timers(struct cold_bench *cold)
{
    bench_pass(cold->bench, 3000);
    return !cold->bench->is_broken;
}

static bool purge(struct cold_bench *cold)
{
    (void)q_simple(cold->bench, RK_OP_QUEUE_PURGE, "t");
    return !cold->bench->is_broken;
}

/* A failed entry stops the node, which only frees the machine. An entry that succeeds
 * despite a failure must give the usual state. A snapshot runs, so records are set aside.
 */
static void sweep_entries(bool (*scenario)(struct cold_bench *cold))
{
    uint64_t expected = 0;
    for (int64_t at = -1, count = 0; at < count; at++) {
        struct cold_bench cold;
        int64_t live = rk_alloc_live();
        cold_init(&cold);
        fill(&cold);
        assert_true(cold_spill(&cold, 5000));
        assert_int_equal(rk_machine_snapshot_begin(cold.bench->machine), RK_OK);
        (void)rk_alloc_take_count();
        rk_alloc_fail(at, false);
        bool is_done = scenario(&cold);
        rk_alloc_fail(-1, false);
        if (at < 0) {
            count = (int64_t)rk_alloc_take_count();
            assert_true(is_done && count > 0);
            expected = bench_hash(cold.bench);
        }
        if (is_done) assert_int_equal(bench_hash(cold.bench), expected);
        cold_fini(&cold);
        assert_int_equal(rk_alloc_live(), live);
    }
}

static void test_entries_without_memory(void **state)
{
    (void)state;
    sweep_entries(spill);
    sweep_entries(consume_with_suspensions);
    sweep_entries(compact);
    sweep_entries(fire_timers);
    sweep_entries(purge);
}

static enum rk_status ignore_content(void *context, const struct rk_content *content)
{
    (void)context;
    (void)content;
    return RK_OK;
}

static enum rk_status restore(struct cold_bench *cold, const struct rk_buf *records)
{
    const struct rk_machine_options options = {.struct_size = sizeof(options), .group = 1};
    struct rk_machine *machine = NULL;
    struct rk_reader reader;
    rk_reader_init(&reader, rk_buf_slice(records));
    enum rk_status status = rk_machine_new(&machine, &options);
    while (status == RK_OK && rk_reader_left(&reader) != 0)
        status = rk_machine_restore(machine, rk_read_blob(&reader));
    if (status == RK_OK) status = rk_machine_restore_finish(machine, cold->bench->index);
    rk_machine_free(machine);
    return status;
}

static void test_reads_and_restores_without_memory(void **state)
{
    struct cold_bench *cold = *state;
    struct rk_buf records = {0};
    fill(cold);
    cold_spill_all(cold, 3000);
    cold_snapshot(cold, &records);
    uint64_t hash = bench_hash(cold->bench);
    int64_t at = 0;
    for (enum rk_status status = RK_ENOMEM; status != RK_OK; at++) {
        rk_arena_fini(&cold->bench->arena);
        rk_arena_init(&cold->bench->arena);
        int64_t live = rk_alloc_live();
        rk_alloc_fail(at, true);
        status = restore(cold, &records);
        if (status == RK_OK)
            status = rk_machine_contents(cold->bench->machine, ignore_content, NULL);
        assert_int_equal(rk_alloc_live(), live);
        if (status == RK_OK) status = query(cold->bench, RK_OP_QUEUE_PEEK);
        rk_alloc_fail(-1, false);
        assert_true(status == RK_OK || status == RK_ENOMEM);
    }
    assert_true(at > 10);
    assert_int_equal(bench_hash(cold->bench), hash);
    rk_buf_fini(&records);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COLD_TEST(test_an_entry_waits_for_its_pages),
        COLD_TEST(test_a_discarded_page_loses_only_the_reported_messages),
        COLD_TEST(test_discarding_a_page_unblocks_a_suspended_entry),
        COLD_TEST(test_acks_after_a_discarded_page_remove_no_other_message),
        cmocka_unit_test(test_entries_without_memory),
        COLD_TEST(test_reads_and_restores_without_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
