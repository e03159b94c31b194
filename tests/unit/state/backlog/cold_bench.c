#include "cold_bench.h"

#include "base/hash.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

void cold_init(struct cold_bench *cold)
{
    *cold = (struct cold_bench){.bench = bench_new()};
    bench_raise(cold->bench, RK_MACHINE_VERSION);
    memory_store_attach(&cold->store, cold->bench->machine);
}

void cold_fini(struct cold_bench *cold)
{
    bench_free(cold->bench);
    memory_store_fini(&cold->store);
}

static struct rk_slice key_of(struct rk_arena *arena, uint64_t number)
{
    char text[32];
    (void)snprintf(text, sizeof(text), "customer-%07" PRIu64, number);
    return rk_arena_copy(arena, text_slice(text));
}

static struct rk_message_in message_of(const struct load *load, uint64_t serial,
                                       struct rk_arena *arena)
{
    uint8_t *body = rk_arena_alloc(arena, load->body_size);
    uint64_t spread = load->spread_ms != 0 ? rk_hash_mix(serial, 1) % load->spread_ms : 0;
    assert_non_null(body);
    memset(body, (uint8_t)serial, load->body_size);
    rk_put_u64(body, serial);
    struct rk_message_in in = {
        .data = {rk_slice_of(body, load->body_size), RK_ENCODING_RAW},
        .unique_scope = load->unique_scope};
    if (load->delay_ms != 0) in.delay_ms = load->delay_ms + spread;
    if (load->ttl_ms != 0) in.ttl_ms = load->ttl_ms + spread;
    if (load->group_count != 0) in.group = key_of(arena, serial % load->group_count);
    if (load->tenant_count != 0) in.tenant = key_of(arena, serial % load->tenant_count);
    if (load->priority_count != 0) in.priority = (uint8_t)(serial % load->priority_count);
    if (load->unique_scope != RK_UNIQUE_NONE) in.unique_key = key_of(arena, serial);
    return in;
}

void cold_publish(struct cold_bench *cold, struct load load)
{
    static struct rk_message_in messages[RK_BATCH_MAX];
    uint32_t batch_count = load.batch_count != 0 ? load.batch_count : RK_BATCH_MAX;
    struct rk_arena arena;
    char topic[16];
    rk_arena_init(&arena);
    for (uint32_t sent = 0, turn = 0; sent < load.count; turn++) {
        struct rk_request request = {.op = RK_OP_QUEUE_PUBLISH,
                                     .topic = text_slice(load.topic ? load.topic : "t"),
                                     .messages = messages,
                                     .is_bulk = true};
        if (load.topic_count != 0) {
            (void)snprintf(topic, sizeof(topic), "t%u", turn % load.topic_count);
            request.topic = text_slice(topic);
        }
        RK_SET(&request, TOPIC);
        RK_SET(&request, MESSAGES);
        do
            messages[request.message_count++] =
                message_of(&load, cold->published_count++, &arena);
        while (request.message_count < batch_count &&
               sent + request.message_count < load.count &&
               request.message_count * load.body_size < RK_VALUE_MAX);
        const struct rk_reply *reply = bench_call(cold->bench, &request);
        assert_int_equal(reply->status, RK_OK);
        for (uint32_t i = 0; load.ids != NULL && i < reply->ids.count; i++)
            q_keep(load.ids[sent + i], reply->ids.items[i]);
        sent += request.message_count;
        cold->bench->now++;
        rk_buf_reset(&cold->bench->log);
        rk_arena_reset(&arena);
    }
    rk_arena_fini(&arena);
}

static void propose(struct cold_bench *cold, struct rk_buf *encoded)
{
    struct rk_arena arena;
    struct rk_request request;
    rk_arena_init(&arena);
    enum rk_status status = rk_buf_check(encoded);
    if (status == RK_OK)
        status = rk_request_decode(&request, rk_buf_slice(encoded), &arena);
    if (status == RK_OK) (void)bench_call(cold->bench, &request);
    if (status == RK_ENOMEM)
        cold->bench->is_broken = true;
    else
        assert_int_equal(status, RK_OK);
    rk_arena_fini(&arena);
}

bool cold_spill(struct cold_bench *cold, uint64_t bytes)
{
    struct rk_buf encoded = {0};
    bool has_work = rk_machine_spill_request(cold->bench->machine, bytes, &encoded);
    if (has_work) propose(cold, &encoded);
    rk_buf_fini(&encoded);
    return has_work;
}

void cold_spill_all(struct cold_bench *cold, uint64_t bytes)
{
    for (uint64_t count = cold_totals(cold).all.cold_count; cold_spill(cold, bytes);) {
        assert_true(cold_totals(cold).all.cold_count > count);
        count = cold_totals(cold).all.cold_count;
    }
}

void cold_compact(struct cold_bench *cold, uint64_t number)
{
    struct rk_buf encoded = {0};
    rk_compact_request(number, &encoded);
    propose(cold, &encoded);
    rk_buf_fini(&encoded);
}

void cold_restore(struct cold_bench *cold)
{
    bench_restore(cold->bench);
    memory_store_attach(&cold->store, cold->bench->machine);
}

struct rk_backlog_totals cold_totals(struct cold_bench *cold)
{
    struct rk_backlog_totals totals;
    rk_machine_backlog_totals(cold->bench->machine, &totals);
    return totals;
}

void cold_snapshot(struct cold_bench *cold, struct rk_buf *out)
{
    bool is_done = false;
    assert_int_equal(rk_machine_snapshot_begin(cold->bench->machine), RK_OK);
    assert_int_equal(
        rk_machine_snapshot_step(cold->bench->machine, out, SIZE_MAX, &is_done), RK_OK);
    assert_true(is_done);
    rk_machine_snapshot_end(cold->bench->machine);
}

uint32_t cold_drain(struct cold_bench *cold, const char *topic, uint64_t *serials,
                    uint32_t serial_max)
{
    static id_text texts[RK_BATCH_MAX];
    static struct rk_slice ids[RK_BATCH_MAX];
    for (uint32_t count = 0;;) {
        const struct rk_reply *reply = q_consume(cold->bench, topic, RK_BATCH_MAX);
        if (reply->message_count == 0) return count;
        for (uint32_t i = 0; i < reply->message_count; i++, count++) {
            struct rk_slice body = reply->messages[i].message.bytes;
            uint64_t serial = rk_take_u64(body.data);
            assert_int_equal(body.data[body.size - 1], (uint8_t)serial);
            if (count < serial_max) serials[count] = serial;
            q_keep(texts[i], reply->messages[i].id);
            ids[i] = text_slice(texts[i]);
        }
        struct rk_request ack = {
            .op = RK_OP_QUEUE_ACK, .ids = {ids, reply->message_count}, .is_bulk = true};
        RK_SET(&ack, IDS);
        assert_true(bench_call(cold->bench, &ack)->ack);
    }
}

int cold_setup(void **state)
{
    *state = malloc(sizeof(struct cold_bench));
    assert_non_null(*state);
    cold_init(*state);
    return 0;
}

int cold_teardown(void **state)
{
    cold_fini(*state);
    free(*state);
    return 0;
}
