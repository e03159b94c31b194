/* Answers whose values are converted on a thread of their own. */
#include "rukund/net/answers.h"

#include "base/alloc.h"

#include <event2/event.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { LINES = 9, SIZE = 200000 };

struct bench {
    struct event_base *base;
    struct rk_answers_all all;
    struct rk_answers answers;
    int ready_count;
};

static void on_ready(struct rk_answers *answers)
{
    RK_CONTAINER(answers, struct bench, answers)->ready_count++;
}

static void bench_open(struct bench *bench)
{
    *bench = (struct bench){.base = event_base_new()};
    assert_non_null(bench->base);
    rk_answers_all_init(&bench->all);
    assert_int_equal(rk_converter_new(&bench->all.converter, bench->base), RK_OK);
    rk_answers_init(&bench->answers, &bench->all, -1);
    bench->answers.ready = on_ready;
}

static void bench_close(struct bench *bench)
{
    rk_answers_fini(&bench->answers);
    rk_converter_free(bench->all.converter);
    event_base_free(bench->base);
}

/* A list of numbers as JSON, each line with others. */
static struct rk_value list_of(struct rk_arena *arena, uint32_t seed)
{
    char *text = rk_arena_alloc(arena, SIZE + 32);
    size_t size = 0;
    assert_non_null(text);
    for (uint32_t i = 0; size < SIZE; i++)
        size += (size_t)snprintf(text + size, 24, "%c%u", i == 0 ? '[' : ',', i * seed);
    text[size++] = ']';
    return (struct rk_value){rk_slice_of(text, size), RK_ENCODING_JSON};
}

static struct rk_reply messages_of(struct rk_arena *arena, uint32_t count, bool is_bulk)
{
    struct rk_delivery_out *messages = rk_arena_calloc(arena, count, sizeof(*messages));
    assert_non_null(messages);
    for (uint32_t i = 0; i < count; i++) {
        messages[i].id = messages[i].message_id = RK_SLICE_LITERAL("m");
        messages[i].message = list_of(arena, i + 1);
        messages[i].attempt = i + 1;
    }
    return (struct rk_reply){.op = RK_OP_QUEUE_CONSUME,
                             .is_bulk = is_bulk,
                             .messages = messages,
                             .message_count = count};
}

static struct rk_answer *ask(struct bench *bench, const struct rk_reply *reply)
{
    assert_true(rk_answers_is_costly(reply, RK_REPLY_MSGPACK));
    assert_false(rk_answers_is_costly(reply, RK_REPLY_JSON));
    struct rk_answer *answer = rk_answers_add(&bench->answers, reply, RK_REPLY_MSGPACK);
    assert_non_null(answer);
    assert_int_equal(
        rk_reply_frame_write(&answer->bytes, &answer->lines_at, reply, answer->form),
        RK_OK);
    return answer;
}

static void check_same(uint32_t count, bool is_bulk)
{
    struct rk_arena arena;
    struct rk_buf whole, out;
    struct bench bench;
    rk_arena_init(&arena);
    rk_buf_init(&whole);
    rk_buf_init(&out);
    bench_open(&bench);
    struct rk_reply reply = messages_of(&arena, count, is_bulk);
    assert_int_equal(rk_reply_to_msgpack(&whole, &reply, &arena), RK_OK);
    (void)ask(&bench, &reply);
    int pieces = 0;
    while (rk_answers_wait(&bench.answers)) {
        size_t size = out.size;
        assert_int_equal(rk_answers_next(&bench.answers, &out), RK_OK);
        if (!rk_answers_rest(&bench.answers)) continue;
        assert_int_equal(out.size, size); /* nothing leaves until it is there */
        int before = bench.ready_count;
        while (bench.ready_count == before)
            assert_int_equal(event_base_loop(bench.base, EVLOOP_ONCE), 0);
        pieces++;
    }
    assert_int_equal(pieces, is_bulk ? 2 : 1);
    assert_int_equal(bench.answers.size, 0);
    assert_int_equal(out.size, whole.size);
    assert_memory_equal(out.data, whole.data, whole.size);
    bench_close(&bench);
    rk_buf_fini(&whole);
    rk_buf_fini(&out);
    rk_arena_fini(&arena);
}

static void test_the_same_bytes_leave_as_at_once(void **state)
{
    (void)state;
    check_same(LINES, true);
    check_same(1, false);
}

/* The thread may be at work, or another one before it. Leaks are for the sanitizers. */
static void test_readers_that_leave(void **state)
{
    (void)state;
    struct rk_arena arena;
    struct bench bench;
    rk_arena_init(&arena);
    struct rk_reply reply = messages_of(&arena, LINES, true);
    for (int turns = 0; turns < 4; turns++) {
        struct rk_buf out;
        rk_buf_init(&out);
        bench_open(&bench);
        (void)ask(&bench, &reply);
        assert_int_equal(rk_answers_next(&bench.answers, &out), RK_OK);
        assert_true(rk_answers_rest(&bench.answers));
        for (int i = 0; i < turns; i++)
            (void)event_base_loop(bench.base, EVLOOP_NONBLOCK);
        int before = bench.ready_count;
        rk_answers_fini(&bench.answers);
        assert_false(rk_answers_wait(&bench.answers));
        (void)event_base_loop(bench.base, EVLOOP_NONBLOCK);
        assert_int_equal(bench.ready_count, before);
        bench_close(&bench);
        rk_buf_fini(&out);
    }
    rk_arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_same_bytes_leave_as_at_once),
        cmocka_unit_test(test_readers_that_leave),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
