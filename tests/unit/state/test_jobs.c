/* What a topic with keep_ms tells of its jobs, during their life and after it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/alloc.h"
#include "queue_bench.h"
#include "state/queues/jobs/jobs.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEEP_MS = 60000 };

static int setup(void **state)
{
    int failed = queue_setup(state);
    bench_raise(*state, 4);
    struct rk_request request = q_configure_request("t");
    request.keep_ms = KEEP_MS;
    RK_SET(&request, KEEP_MS);
    assert_int_equal(bench_call(*state, &request)->status, RK_OK);
    return failed;
}

#define JOB_TEST(name) cmocka_unit_test_setup_teardown(name, setup, queue_teardown)

static const struct rk_reply *ask(struct bench *bench, const char *id)
{
    struct rk_request request = {.op = RK_OP_QUEUE_JOB, .id = text_slice(id)};
    RK_SET(&request, ID);
    return bench_query(bench, &request);
}

static enum rk_status with_value(struct bench *bench, enum rk_op op, const char *id,
                                 const char *json)
{
    struct rk_request more = {.value = {text_slice(json), RK_ENCODING_JSON}};
    RK_SET(&more, VALUE);
    return q_by_id(bench, op, id, more)->status;
}

static void take_as(struct bench *bench, const char *consumer, char *out)
{
    struct rk_request request = q_consume_request("t", 0);
    request.consumer = text_slice(consumer);
    RK_SET(&request, CONSUMER);
    const struct rk_reply *reply = bench_call(bench, &request);
    assert_int_equal(reply->message_count, 1);
    q_keep(out, reply->messages[0].id);
}

static void test_a_life(void **state)
{
    struct bench *bench = *state;
    id_text id, message;
    struct rk_request why = {.reason = text_slice("not an image")};
    q_keep(message, q_publish(bench, "t", "1", (struct rk_message_in){0})->id);
    assert_true(is_text(ask(bench, message)->job->state, "ready"));
    take_as(bench, "worker-1", id);
    RK_SET(&why, REASON);
    assert_int_equal(q_by_id(bench, RK_OP_QUEUE_NACK, id, why)->status, RK_OK);
    bench_pass(bench, 2000);
    take_as(bench, "worker-2", id);
    assert_int_equal(with_value(bench, RK_OP_QUEUE_PROGRESS, id, "0.4"), RK_OK);
    for (int i = 0; i < 2; i++) {
        const struct rk_reply *reply = ask(bench, message);
        assert_true(is_text(reply->job->state, "in_flight"));
        assert_true(is_text(reply->job->consumer, "worker-2"));
        assert_true(is_text(reply->job->progress.bytes, "0.4"));
        assert_true(is_text(reply->job->reason, "not an image"));
        assert_int_equal(reply->job->attempts, 2);
        assert_int_equal(reply->try_count, 1);
        assert_true(is_text(reply->tries[0].consumer, "worker-1"));
        assert_true(is_text(reply->tries[0].end, "failed"));
        bench_restore(bench);
    }
    assert_int_equal(with_value(bench, RK_OP_QUEUE_ACK, id, "[7]"), RK_OK);
    bench_pass(bench, KEEP_MS - 1);
    bench_restore(bench);
    const struct rk_reply *reply = ask(bench, id);
    assert_true(is_text(reply->job->state, "done"));
    assert_true(is_text(reply->job->result.bytes, "[7]"));
    assert_true(is_text(reply->job->topic, "t"));
    bench_pass(bench, 2);
    assert_int_equal(ask(bench, message)->status, RK_ENOENT);
    assert_int_equal(bench->machine->queues->ended_bytes, 0);
}

static void test_many_failures_keep_the_last(void **state)
{
    struct bench *bench = *state;
    id_text id, message;
    q_keep(message, q_publish(bench, "t", "1", (struct rk_message_in){0})->id);
    for (int i = 0; i < 12; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "w%d", i);
        take_as(bench, name, id);
        if (i % 2 == 0)
            assert_int_equal(q_nack_after(bench, id, 0), RK_OK);
        else
            bench_pass(bench, 40000); /* nobody hears of it */
    }
    const struct rk_reply *reply = ask(bench, message);
    assert_int_equal(reply->try_count, RK_JOB_TRIES);
    assert_true(is_text(reply->tries[0].consumer, "w4"));
    assert_true(is_text(reply->tries[7].consumer, "w11"));
    assert_true(is_text(reply->tries[7].end, "timed_out"));
}

static void test_the_oldest_go_for_room(void **state)
{
    struct bench *bench = *state;
    enum { SIZE = 2 << 20, COUNT = 40 };
    static id_text ids[COUNT];
    char *large = malloc(SIZE + 1);
    assert_non_null(large);
    memset(large, '1', SIZE);
    large[SIZE] = '\0';
    for (int i = 0; i < COUNT; i++) {
        q_put(bench, "1");
        q_take(bench, "t", "1", ids[i]);
        assert_int_equal(with_value(bench, RK_OP_QUEUE_ACK, ids[i], large), RK_OK);
    }
    free(large);
    assert_int_equal(ask(bench, ids[0])->status, RK_ENOENT);
    assert_true(is_text(ask(bench, ids[COUNT - 1])->job->state, "done"));
    assert_in_range(bench->machine->queues->ended_bytes, RK_JOBS_ENDED - 2 * SIZE,
                    RK_JOBS_ENDED);
}

static void test_the_oldest_go_where_memory_is_short(void **state)
{
    struct bench *bench = *state;
    if (bench_twin() != NULL) return; /* Redis has a memory of its own */
    static id_text ids[10];
    for (int i = 0; i < 10; i++) {
        q_put(bench, "1");
        q_take(bench, "t", "1", ids[i]);
        assert_int_equal(q_ack(bench, ids[i]), RK_OK);
    }
    assert_true(bench_make_room(bench, UINT64_MAX, 1));
    assert_int_equal(ask(bench, ids[0])->status, RK_ENOENT);
    assert_true(is_text(ask(bench, ids[1])->job->state, "done"));
    assert_true(bench_make_room(bench, UINT64_MAX, 1 << 20));
    assert_int_equal(ask(bench, ids[9])->status, RK_ENOENT);
    assert_false(bench_make_room(bench, UINT64_MAX, 1 << 20));
}

static void test_what_goes_unacknowledged_was_removed(void **state)
{
    struct bench *bench = *state;
    id_text id, other;
    q_put(bench, "1");
    q_take(bench, "t", "1", id);
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_PURGE, "t"), RK_OK);
    assert_true(is_text(ask(bench, id)->job->state, "removed"));
    /* A topic that keeps nothing tells of a message while it is there. */
    assert_int_equal(q_publish(bench, "u", "2", (struct rk_message_in){0})->status, RK_OK);
    q_take(bench, "u", "2", other);
    assert_int_equal(with_value(bench, RK_OP_QUEUE_PROGRESS, other, "1"), RK_OK);
    assert_true(is_text(ask(bench, other)->job->state, "in_flight"));
    assert_int_equal(with_value(bench, RK_OP_QUEUE_ACK, other, "1"), RK_OK);
    assert_int_equal(ask(bench, other)->status, RK_ENOENT);
    assert_int_equal(with_value(bench, RK_OP_QUEUE_PROGRESS, other, "1"), RK_EGONE);
}

/* Publishes and delivers so many; the caller frees the delivery IDs. */
static id_text *deliver_many(struct bench *bench, uint32_t count,
                             struct rk_message_in message)
{
    id_text *ids = calloc(count, sizeof(*ids));
    assert_non_null(ids);
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(q_publish(bench, "t", "1", message)->status, RK_OK);
        q_take(bench, "t", "1", ids[i]);
    }
    return ids;
}

/* Returns by how many bytes the memory in use grew, without the bench's copy of the log. */
static int64_t call_with_ids(struct bench *bench, struct rk_request request, id_text *ids,
                             uint32_t count)
{
    struct rk_slice items[RK_BATCH_MAX];
    for (uint32_t i = 0; i < count; i++)
        items[i] = text_slice(ids[i]);
    request.ids = (struct rk_strings){items, count};
    request.is_bulk = true;
    RK_SET(&request, IDS);
    int64_t before = rk_alloc_live() - (int64_t)bench->log.capacity;
    assert_int_equal(bench_call(bench, &request)->result_count, count);
    return rk_alloc_live() - (int64_t)bench->log.capacity - before;
}

static void test_one_result_for_many_jobs_is_stored_once(void **state)
{
    enum { COUNT = 200, SIZE = 1000000 };
    struct bench *bench = *state;
    id_text *ids = deliver_many(bench, COUNT, (struct rk_message_in){0});
    uint8_t *result = calloc(1, SIZE);
    struct rk_request ack = {.op = RK_OP_QUEUE_ACK,
                             .value = {rk_slice_of(result, SIZE), RK_ENCODING_RAW}};
    RK_SET(&ack, VALUE);
    assert_true(call_with_ids(bench, ack, ids, COUNT) < 10 * SIZE);
    assert_int_equal(q_info(bench, "t")->acked, COUNT);
    uint32_t kept = RK_JOBS_ENDED / (SIZE + 512);
    assert_int_equal(ask(bench, ids[COUNT - kept])->job->result.bytes.size, SIZE);
    assert_int_equal(ask(bench, ids[COUNT - kept - 1])->status, RK_ENOENT);
    free(result);
    free(ids);
}

static int64_t growth_by_restore(struct bench *bench)
{
    int64_t before = rk_alloc_live();
    bench_restore(bench);
    return rk_alloc_live() - before;
}

static void test_jobs_share_their_values_after_a_restore(void **state)
{
    enum { COUNT = 100, SIZE = 4096 };
    struct bench *bench = *state;
    static const uint8_t value[SIZE] = {1};
    static const enum rk_op ops[] = {RK_OP_QUEUE_PROGRESS, RK_OP_QUEUE_ACK};
    id_text *ids = deliver_many(bench, COUNT, (struct rk_message_in){0});
    for (int i = 0; i < 2; i++) {
        struct rk_request request = {.op = ops[i],
                                     .value = {rk_slice_of(value, SIZE), RK_ENCODING_RAW}};
        RK_SET(&request, VALUE);
        (void)call_with_ids(bench, request, ids, COUNT);
        assert_true(growth_by_restore(bench) < COUNT * SIZE / 4);
    }
    assert_memory_equal(ask(bench, ids[COUNT - 1])->job->result.bytes.data, value, SIZE);
    free(ids);
}

static void test_responses_share_a_deleted_message_after_a_restore(void **state)
{
    enum { COUNT = 50, SIZE = 50000 };
    struct bench *bench = *state;
    static char data[SIZE + 1];
    if (bench_twin() != NULL) return; /* its responses store no messages */
    memset(data, '1', SIZE);
    q_put(bench, data);
    uint64_t first = bench->seq + 1; /* the client acknowledges no response from here on */
    struct rk_request consume = q_consume_request("t", 0);
    for (int i = 1; i <= COUNT; i++) {
        id_text id;
        q_keep(id, bench_call_as(bench, &consume, ++bench->seq, first)->messages[0].id);
        struct rk_request end = {.op = i < COUNT ? RK_OP_QUEUE_RETURN : RK_OP_QUEUE_ACK};
        struct rk_slice item = text_slice(id);
        end.ids = (struct rk_strings){&item, 1};
        end.is_bulk = true;
        RK_SET(&end, IDS);
        assert_int_equal(bench_call_as(bench, &end, ++bench->seq, first)->status, RK_OK);
    }
    assert_true(growth_by_restore(bench) < COUNT * SIZE / 4);
    const struct rk_reply *again = bench_call_as(bench, &consume, first, first);
    assert_true(is_text(again->messages[0].message.bytes, data));
}

/* Neither the reason nor a running snapshot may copy all the headers. */
static void test_a_nack_copies_no_headers(void **state)
{
    enum { COUNT = 40, HEADERS = 64, SIZE = 4096 };
    struct bench *bench = *state;
    static char value[SIZE + 1], names[HEADERS][16];
    struct rk_header headers[HEADERS];
    memset(value, 'v', SIZE);
    for (int i = 0; i < HEADERS; i++) {
        (void)snprintf(names[i], sizeof(names[i]), i == 30 ? "rukun-reason" : "h%d", i);
        headers[i] = (struct rk_header){text_slice(names[i]), text_slice(value)};
    }
    id_text *ids =
        deliver_many(bench, COUNT, (struct rk_message_in){.headers = {headers, HEADERS}});
    struct rk_request nack = {.op = RK_OP_QUEUE_NACK, .reason = text_slice("why")};
    RK_SET(&nack, REASON);
    assert_int_equal(rk_machine_snapshot_begin(bench->machine), RK_OK);
    assert_true(call_with_ids(bench, nack, ids, COUNT) < COUNT * HEADERS * SIZE / 10);
    rk_machine_snapshot_end(bench->machine);
    bench_pass(bench, 2000);
    const struct rk_headers *found = &q_consume(bench, "t", 0)->messages[0].headers;
    assert_int_equal(found->count, HEADERS);
    assert_true(is_text(found->items[30].name, "h31"));
    assert_true(is_text(found->items[HEADERS - 1].value, "why"));
    bench_restore(bench);
    free(ids);
}

static void test_a_drop_forgets_the_jobs_of_its_topic(void **state)
{
    enum { COUNT = 5 };
    struct bench *bench = *state;
    id_text other, later;
    bench_raise(bench, 6);
    struct rk_request keep = q_configure_request("u");
    keep.keep_ms = KEEP_MS;
    RK_SET(&keep, KEEP_MS);
    assert_int_equal(bench_call(bench, &keep)->status, RK_OK);
    assert_int_equal(q_publish(bench, "u", "2", (struct rk_message_in){0})->status, RK_OK);
    q_take(bench, "u", "2", other);
    assert_int_equal(q_ack(bench, other), RK_OK);
    id_text *ids = deliver_many(bench, COUNT, (struct rk_message_in){0});
    assert_int_equal(q_ack(bench, ids[0]), RK_OK);
    assert_int_equal(q_ack(bench, ids[1]), RK_OK);
    struct rk_request dead = {.dead = true};
    RK_SET(&dead, DEAD);
    assert_int_equal(q_by_id(bench, RK_OP_QUEUE_NACK, ids[2], dead)->status, RK_OK);
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "t"), RK_OK);
    keep.topic = text_slice("t");
    assert_int_equal(bench_call(bench, &keep)->status, RK_OK);
    q_put(bench, "3");
    q_take(bench, "t", "3", later);
    assert_int_equal(q_ack(bench, later), RK_OK);
    for (int i = 0; i < COUNT; i++)
        assert_int_equal(ask(bench, ids[i])->status, RK_ENOENT);
    assert_int_equal(ask(bench, other)->status, RK_OK);
    assert_int_equal(ask(bench, later)->status, RK_OK);
    free(ids);
}

static void test_a_drop_of_many_jobs_goes_in_steps(void **state)
{
    enum { COUNT = RK_PURGE_SLICE + 10 };
    struct bench *bench = *state;
    if (bench_twin() != NULL) return; /* Redis removes them at once */
    bench_raise(bench, 6);
    id_text *ids = deliver_many(bench, COUNT, (struct rk_message_in){0});
    for (int i = 0; i < COUNT; i++)
        assert_int_equal(q_ack(bench, ids[i]), RK_OK);
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "t"), RK_OK);
    bench_restore(bench);
    assert_int_equal(bench->machine->queues->jobs.count, 10);
    assert_int_equal(ask(bench, ids[COUNT - 1])->status, RK_ENOENT);
    bench_pass(bench, 1);
    assert_int_equal(bench->machine->queues->jobs.count, 0);
    assert_int_equal(bench->machine->queues->job_topics.count, 0);
    free(ids);
}

static void test_finished_jobs_keep_their_order_after_a_restore(void **state)
{
    struct bench *bench = *state;
    if (bench_twin() != NULL) return; /* Redis breaks ties by the order of the acks */
    bench_raise(bench, RK_MACHINE_VERSION);
    id_text *ids = deliver_many(bench, 3, (struct rk_message_in){0});
    assert_int_equal(with_value(bench, RK_OP_QUEUE_ACK, ids[2], "2"), RK_OK);
    assert_int_equal(with_value(bench, RK_OP_QUEUE_ACK, ids[1], "1"), RK_OK);
    bench_pass(bench, 5);
    assert_int_equal(with_value(bench, RK_OP_QUEUE_ACK, ids[0], "0"), RK_OK);
    for (int round = 0; round < 2; round++) {
        const struct rk_reply *reply = q_json(bench, RK_OP_QUEUE_FINISHED, "{'topic':'t'}");
        assert_int_equal(reply->finished_count, 3);
        for (int i = 0; i < 3; i++)
            assert_int_equal(reply->finished[i].result.bytes.data[0], "021"[i]);
        bench_restore(bench);
    }
    free(ids);
}

/* False: no record is spare. */
static bool evict_spare(struct bench *bench)
{
    struct rk_buf encoded = {0};
    struct rk_arena arena;
    struct rk_request request;
    rk_arena_init(&arena);
    bool is_found = rk_machine_evict_spare_jobs(bench->machine, 1 << 20, &encoded);
    if (is_found) {
        assert_int_equal(rk_request_decode(&request, rk_buf_slice(&encoded), &arena),
                         RK_OK);
        assert_int_equal(bench_call(bench, &request)->status, RK_OK);
    }
    rk_arena_fini(&arena);
    rk_buf_fini(&encoded);
    return is_found;
}

static uint32_t forwarding_count(struct bench *bench, const char *id)
{
    struct rk_request request = {.op = RK_OP_FORWARDINGS, .id = text_slice(id)};
    RK_SET(&request, ID);
    return bench_query(bench, &request)->ids.count;
}

static id_text *bury_many(struct bench *bench, uint32_t count)
{
    id_text *ids = deliver_many(bench, count, (struct rk_message_in){0});
    for (uint32_t i = 0; i < count; i++)
        assert_true(q_json(bench, RK_OP_QUEUE_NACK, "{'id':'%s','dead':true}", ids[i])->ok);
    return ids;
}

static void test_a_record_is_spare_once_its_dead_letter_replaces_it(void **state)
{
    enum { SPARE = 5, UNSENT = 3, COUNT = RK_DEAD_JOBS_KEPT + SPARE };
    struct bench *bench = *state;
    if (bench_twin() != NULL) return; /* Redis evicts by its own measure */
    bench_raise(bench, RK_MACHINE_VERSION);
    q_set_dead_topic(bench, "failed");
    id_text *ids = bury_many(bench, COUNT);
    while (q_relay(bench, "t", "failed"))
        continue;
    assert_false(evict_spare(bench)); /* the topic's keep_ms has not passed */
    bench_pass(bench, KEEP_MS);
    free(bury_many(bench, UNSENT));
    assert_true(evict_spare(bench));
    assert_false(evict_spare(bench));
    bench_restore(bench);
    assert_int_equal(bench->machine->queues->jobs.count, RK_DEAD_JOBS_KEPT + UNSENT);
    assert_int_equal(forwarding_count(bench, ids[SPARE - 1]), 1);
    assert_int_equal(forwarding_count(bench, ids[SPARE]), 0);
    bench_pass(bench, RK_DEAD_JOB_MS);
    assert_int_equal(forwarding_count(bench, ids[0]), 0);
    free(ids);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        JOB_TEST(test_a_life),
        JOB_TEST(test_a_record_is_spare_once_its_dead_letter_replaces_it),
        JOB_TEST(test_one_result_for_many_jobs_is_stored_once),
        JOB_TEST(test_jobs_share_their_values_after_a_restore),
        JOB_TEST(test_responses_share_a_deleted_message_after_a_restore),
        JOB_TEST(test_a_nack_copies_no_headers),
        JOB_TEST(test_a_drop_forgets_the_jobs_of_its_topic),
        JOB_TEST(test_a_drop_of_many_jobs_goes_in_steps),
        JOB_TEST(test_finished_jobs_keep_their_order_after_a_restore),
        JOB_TEST(test_many_failures_keep_the_last),
        JOB_TEST(test_the_oldest_go_for_room),
        JOB_TEST(test_the_oldest_go_where_memory_is_short),
        JOB_TEST(test_what_goes_unacknowledged_was_removed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
