/* The embedded engine's side of api/contracts/outbox.h. The test plays the relay. */
#include "queue_bench.h"

#include "api/contracts/outbox.h"
#include "base/slot.h"
#include "state/contents.h"
#include "state/outbox.h"
#include "state/resources.h"
#include "state/backlog.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { DROPPED_WATERMARK_MS = 600000 };

/* The result of the last read_outbox. */
static struct {
    struct rk_arena arena;
    struct rk_message_in messages[RK_BATCH_MAX];
    uint32_t count;
} batch;

static void install(struct bench *bench, const char *topic, uint64_t version,
                    struct rk_routes routes)
{
    struct rk_buf encoded;
    rk_buf_init(&encoded);
    rk_routes_encode(&encoded, &routes);
    struct rk_request request = {.op = RK_OP_ROUTES,
                                 .topic = text_slice(topic),
                                 .number = version,
                                 .value = {rk_buf_slice(&encoded), RK_ENCODING_RAW}};
    assert_true(bench_call(bench, &request)->ok);
    rk_buf_fini(&encoded);
}

/* "all" gets every message of "t", and "eu" those whose region starts with "eu". */
static void subscribe(struct bench *bench)
{
    struct rk_slice prefix = text_slice("eu");
    struct rk_condition condition = {
        text_slice("region"), RK_CONDITION_PREFIX, {&prefix, 1}};
    struct rk_route items[] = {{text_slice("all"), NULL, 0}, {prefix, &condition, 1}};
    install(bench, "t", 5, (struct rk_routes){.items = items, .count = 2});
}

static uint32_t read_outbox(struct bench *bench, const char *topic, const char *to,
                            uint64_t after)
{
    const struct rk_request request = {.op = RK_OP_OUTBOX_READ,
                                       .topic = text_slice(topic),
                                       .to = text_slice(to),
                                       .number = after};
    const struct rk_reply *reply = bench_query(bench, &request);
    struct rk_reader reader;
    rk_arena_reset(&batch.arena);
    rk_reader_init(&reader, rk_arena_copy(&batch.arena, reply->value.bytes));
    for (batch.count = 0; batch.count < reply->count; batch.count++)
        assert_int_equal(
            rk_message_decode(&batch.messages[batch.count], &reader, &batch.arena), RK_OK);
    assert_int_equal(rk_reader_left(&reader), 0);
    return batch.count;
}

static const struct rk_reply *send_batch(struct bench *bench, enum rk_op op, const char *to)
{
    struct rk_request request = {.op = op,
                                 .topic = text_slice(to),
                                 .messages = batch.messages,
                                 .message_count = batch.count,
                                 .is_bulk = true};
    return bench_call(bench, &request);
}

static uint64_t deliver(struct bench *bench, const char *to)
{
    return send_batch(bench, RK_OP_DELIVER, to)->count;
}

static void trim(struct bench *bench, const char *topic, const char *to, uint64_t seq)
{
    struct rk_request request = {.op = RK_OP_OUTBOX_TRIM,
                                 .topic = text_slice(topic),
                                 .to = text_slice(to),
                                 .number = seq};
    assert_true(bench_call(bench, &request)->ok);
}

/* Moves the whole outbox, which must have `count` entries. */
static void relay(struct bench *bench, const char *topic, const char *to, uint32_t count)
{
    assert_int_equal(read_outbox(bench, topic, to, 0), count);
    assert_int_equal(deliver(bench, to), count);
    trim(bench, topic, to, batch.messages[count - 1].origin.seq);
}

static void fill_batch(uint32_t count, size_t size)
{
    static const uint8_t data[RK_VALUE_MAX];
    for (batch.count = 0; batch.count < count; batch.count++)
        batch.messages[batch.count] =
            (struct rk_message_in){.data = {rk_slice_of(data, size), RK_ENCODING_RAW}};
}

static bool has_header(struct rk_headers headers, const char *name, const char *value)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < headers.count; i++)
        if (is_text(headers.items[i].name, name))
            count += is_text(headers.items[i].value, value) ? 1 : 2;
    return count == 1;
}

static bool exists(struct bench *bench, const char *topic)
{
    return q_json(bench, RK_OP_QUEUE_INFO, "{'topic':'%s'}", topic)->status == RK_OK;
}

static void test_fanout_copies_to_matching_subscriptions(void **state)
{
    struct bench *bench = *state;
    id_text first;
    q_put(bench, "0");
    subscribe(bench);
    (void)q_json(bench, RK_OP_QUEUE_CONFIGURE, "{'topic':'t','ttl_ms':9000}");
    const char *body = "{'topic':'t','data':1,'publish_id':'p','tenant':'a','delay_ms':500,"
                       "'unique':{'key':'u'},'headers':{'region':'eu-1'}}";
    q_keep(first, q_json(bench, RK_OP_QUEUE_PUBLISH, "%s", body)->id);
    assert_true(is_text(q_json(bench, RK_OP_QUEUE_PUBLISH, "%s", body)->id, first));
    (void)q_json(bench, RK_OP_QUEUE_PUBLISH,
                 "{'topic':'t','data':2,'tenant':'a','unique':{'key':'u'}}");
    bench_restore(bench);
    assert_int_equal(q_info(bench, "t")->outbox, 3);
    assert_int_equal(q_info(bench, "t")->subscriptions, 2);
    q_take(bench, "t", "0", NULL);
    q_take(bench, "t", NULL, NULL);

    relay(bench, "t", "eu", 1);
    const struct rk_message_in *copy = &batch.messages[0];
    assert_true(is_text(copy->tenant, "a") && is_text(copy->origin.source, "t"));
    assert_true(copy->publish_id.size == 0 && copy->delay_ms == 1 &&
                copy->ttl_ms == 500 + 9000);
    assert_int_equal(copy->deliver_at, bench->now + 500);
    assert_true(copy->origin.stream == 77 && copy->origin.seq > bench->now * 1000);
    relay(bench, "t", "all", 2);
    assert_int_equal(q_info(bench, "all")->published, 1); /* the unique key applies here */
    assert_int_equal(q_info(bench, "t")->outbox_bytes, 0);
}

static void test_unrouted_messages_are_counted(void **state)
{
    struct bench *bench = *state;
    struct rk_condition condition = {.header = text_slice("h"),
                                     .kind = RK_CONDITION_EXISTS};
    struct rk_route route = {text_slice("u"), &condition, 1};
    install(bench, "t", 1, (struct rk_routes){.items = &route, .count = 1});
    q_put(bench, "1");
    assert_int_equal(q_info(bench, "t")->unrouted, 1);
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "t"), RK_OK);
    bench_restore(bench);
    assert_int_equal(q_info(bench, "t")->unrouted, 0);
    assert_int_equal(q_json(bench, RK_OP_QUEUE_STATS, "{}")->topic_stats->unrouted, 1);
}

static void publish_listed(struct bench *bench, const char *region, const char *list)
{
    struct rk_header headers[] = {
        {RK_SLICE_LITERAL("region"), rk_slice_of_string(region)},
        {RK_SLICE_LITERAL(RK_HEADER_DESTINATIONS), rk_slice_of_string(list)},
    };
    struct rk_message_in message = {.data = {RK_SLICE_LITERAL("1"), RK_ENCODING_RAW},
                                    .headers = {.items = headers, .count = 2}};
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_PUBLISH);
    request.topic = RK_SLICE_LITERAL("t");
    request.messages = &message;
    request.message_count = 1;
    request.has_wide_limits = true;
    RK_SET(&request, TOPIC);
    RK_SET(&request, MESSAGES);
    assert_true(bench_call(bench, &request)->ok);
}

static void test_a_message_can_list_its_destinations(void **state)
{
    static const struct {
        const char *list, *region;
        uint32_t all, eu; /* entries in the outboxes afterwards */
    } steps[] = {
        {"3:all", "eu", 1, 0},        {"1:x2:eu", "eu", 1, 1},
        {"3:all2:eu", "us", 2, 1},    {"", "eu", 2, 1},
        {"2:eu4:all", "eu", 2, 2},    {"all", "eu", 2, 2},
        {"0003:all2:eu", "eu", 2, 2},
    };
    struct bench *bench = *state;
    publish_listed(bench, "eu", "3:all");
    assert_int_equal(q_info(bench, "t")->ready, 0);
    subscribe(bench);
    for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++) {
        publish_listed(bench, steps[i].region, steps[i].list);
        assert_int_equal(read_outbox(bench, "t", "eu", 0), steps[i].eu);
        assert_int_equal(read_outbox(bench, "t", "all", 0), steps[i].all);
    }
    assert_int_equal(batch.messages[0].headers.count, 1);
    assert_true(has_header(batch.messages[0].headers, "region", "eu"));
    assert_int_equal(q_info(bench, "t")->unrouted, 3);
}

static void test_repeated_deliveries_are_dropped(void **state)
{
    struct bench *bench = *state;
    subscribe(bench);
    for (int i = 0; i < 3; i++)
        q_put(bench, "1");
    (void)q_json(bench, RK_OP_QUEUE_CONFIGURE, "{'topic':'all','messages_max':2}");
    assert_int_equal(read_outbox(bench, "t", "all", 0), 3);
    assert_int_equal(deliver(bench, "all"), 2);
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "all"), RK_OK);
    bench_restore(bench);
    assert_int_equal(deliver(bench, "all"), 3);
    assert_int_equal(q_info(bench, "all")->ready, 1);
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "all"), RK_OK);
    bench_pass(bench, DROPPED_WATERMARK_MS - 1);
    assert_int_equal(deliver(bench, "all"), 3);
    bench_pass(bench, RK_WATERMARK_MS - 1);
    assert_int_equal(deliver(bench, "all"), 3);
    assert_false(exists(bench, "all"));
    batch.messages[0].origin.stream++;
    assert_int_equal(deliver(bench, "all"), 3);
    assert_int_equal(q_info(bench, "all")->ready, 1);
    bench_pass(bench, RK_WATERMARK_MS);
    assert_int_equal(deliver(bench, "all"), 3);
    assert_int_equal(q_info(bench, "all")->ready, 4);
}

static void test_a_copy_keeps_the_rest_of_its_ttl(void **state)
{
    struct bench *bench = *state;
    subscribe(bench);
    (void)q_json(bench, RK_OP_QUEUE_PUBLISH, "{'topic':'t','data':1,'ttl_ms':9000}");
    bench_pass(bench, 5000);
    relay(bench, "t", "all", 1);
    bench_pass(bench, 3000);
    assert_int_equal(q_info(bench, "all")->ready, 1);
    bench_pass(bench, 2000);
    assert_int_equal(q_info(bench, "all")->ready, 0);
}

static void test_routes_and_entries_keep_their_topic(void **state)
{
    struct bench *bench = *state;
    subscribe(bench);
    install(bench, "t", 4, (struct rk_routes){0});
    bench_pass(bench, 3600000);
    assert_int_equal(q_info(bench, "t")->subscriptions, 2);
    q_put(bench, "1");
    install(bench, "t", 6, (struct rk_routes){0});
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "t"), RK_OK);
    bench_pass(bench, 3600000);
    assert_true(exists(bench, "t"));
    trim(bench, "t", "all", bench->now * 1000);
    subscribe(bench); /* its version is outdated */
    assert_int_equal(rk_machine_routes_version(bench->machine, text_slice("t")), 6);
    bench_pass(bench, 3600000);
    assert_int_equal(rk_machine_object_count(bench->machine), 0);
}

static void test_seq_keeps_rising_after_a_drop(void **state)
{
    struct bench *bench = *state;
    id_text delivery;
    for (int i = 0; i < 2; i++) {
        q_put(bench, "1");
        q_take(bench, "t", "1", delivery);
        (void)q_json(bench, RK_OP_QUEUE_ACK,
                     "{'id':'%s','publish':[{'topic':'u','data':2}]}", delivery);
        relay(bench, "t", "u", 1);
        assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "t"), RK_OK);
    }
    assert_int_equal(q_info(bench, "u")->ready, 2);
}

static void test_only_an_accepted_ack_publishes(void **state)
{
    struct bench *bench = *state;
    id_text delivery;
    (void)q_json(bench, RK_OP_QUEUE_CONFIGURE, "{'topic':'t','messages_max':1}");
    q_put(bench, "1");
    q_take(bench, "t", "1", delivery);
    for (int i = 0; i < 2; i++)
        assert_int_equal(q_json(bench, RK_OP_QUEUE_ACK,
                                "{'id':'%s','publish':[{'topic':'u','data':2,"
                                "'publish_id':'p'},{'topic':'t','data':3}]}",
                                delivery)
                             ->status,
                         i == 0 ? RK_OK : RK_EGONE);
    assert_int_equal(q_publish(bench, "t", "4", (struct rk_message_in){0})->status,
                     RK_EBUSY);
    relay(bench, "t", "t", 1); /* its own outboxes do not block a delivery */
    relay(bench, "t", "u", 1);
    assert_true(is_text(batch.messages[0].publish_id, "p"));
}

static void test_dead_letters_return_to_their_source(void **state)
{
    struct bench *bench = *state;
    id_text id, delivery;
    install(bench, "t", 1, (struct rk_routes){.dead_topic = text_slice("failed")});
    q_keep(id, q_json(bench, RK_OP_QUEUE_PUBLISH,
                      "{'topic':'t','data':1,'tenant':'a','ttl_ms':500,"
                      "'headers':{'rukun-source':'forged'}}")
                   ->id);
    q_take(bench, "t", "1", delivery);
    (void)q_json(bench, RK_OP_QUEUE_NACK, "{'id':'%s','dead':true,'reason':'why'}",
                 delivery);
    assert_false(exists(bench, "t/dead"));
    bench_restore(bench);
    relay(bench, "t", "failed", 1);
    struct rk_headers headers = batch.messages[0].headers;
    assert_true(has_header(headers, "rukun-source", "t"));
    assert_true(has_header(headers, "rukun-source-id", id));
    assert_true(has_header(headers, "rukun-reason", "why"));
    (void)q_json(bench, RK_OP_QUEUE_PUBLISH,
                 "{'topic':'failed','data':2,'headers':{'rukun-source':'t'}}");
    bench_pass(bench, 1000);

    /* It fails again, and needs one redrive for each step back. */
    q_take(bench, "failed", "1", delivery);
    (void)q_json(bench, RK_OP_QUEUE_NACK, "{'id':'%s','dead':true}", delivery);
    bench_restore(bench);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(q_json(bench, RK_OP_QUEUE_REDRIVE, "{'topic':'failed'}")->count,
                         i < 2);
        assert_int_equal(q_info(bench, "failed")->ready, i == 0 ? 2 : 1);
    }
    relay(bench, "failed", "t", 1);
    assert_false(batch.messages[0].origin.is_dead_letter);
    assert_true(is_text(q_consume(bench, "t", 1)->messages[0].tenant, "a"));
}

static void test_redrive_to_any_topic(void **state)
{
    struct bench *bench = *state;
    assert_int_not_equal(rk_slot_of_topic(text_slice("t")),
                         rk_slot_of_topic(text_slice("u")));
    q_put(bench, "9");
    for (int i = 0; i < 3; i++)
        (void)q_json(bench, RK_OP_QUEUE_PUBLISH, "{'topic':'t/dead','data':%d}", i);
    (void)q_json(bench, RK_OP_QUEUE_REDRIVE, "{'topic':'t','to':'{t}x','limit':1}");
    q_take(bench, "{t}x", "0", NULL);
    assert_int_equal(
        q_json(bench, RK_OP_QUEUE_REDRIVE, "{'topic':'t/dead','to':'u','limit':1}")->count,
        1);
    relay(bench, "t/dead", "u", 1);
    q_take(bench, "u", "1", NULL);
    subscribe(bench);
    assert_int_equal(q_json(bench, RK_OP_QUEUE_REDRIVE, "{'topic':'t'}")->count, 1);
    relay(bench, "t", "t", 1);
    relay(bench, "t", "all", 1);
    q_take(bench, "all", "2", NULL);
}

static void test_deliveries_can_be_unlimited(void **state)
{
    struct bench *bench = *state;
    id_text delivery;
    (void)q_json(bench, RK_OP_QUEUE_CONFIGURE, "{'topic':'t','deliveries_max':0}");
    q_put(bench, "1");
    for (int i = 0; i < 40; i++) {
        q_take(bench, "t", "1", delivery);
        assert_int_equal(q_nack_after(bench, delivery, 0), RK_OK);
    }
}

static void test_the_work_of_one_request_is_limited(void **state)
{
    enum { ROUTES = 40 };
    struct bench *bench = *state;
    char names[ROUTES][8];
    struct rk_route items[ROUTES] = {0};
    for (int i = 0; i < ROUTES; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "u%02d", i);
        items[i].to = text_slice(names[i]);
    }
    install(bench, "t", 1, (struct rk_routes){.items = items, .count = ROUTES});
    fill_batch(RK_FANOUT_COPIES_MAX / ROUTES + 1, 1);
    assert_int_equal(send_batch(bench, RK_OP_QUEUE_PUBLISH, "t")->status, RK_ERANGE);
    assert_int_equal(deliver(bench, "t"), RK_FANOUT_COPIES_MAX / ROUTES);
    fill_batch(2, RK_FANOUT_SIZE_MAX / ROUTES / 2 + 1);
    assert_int_equal(send_batch(bench, RK_OP_QUEUE_PUBLISH, "t")->status, RK_ERANGE);
    assert_int_equal(q_info(bench, "t")->outbox, RK_FANOUT_COPIES_MAX);
}

static void test_reads_are_paged(void **state)
{
    struct bench *bench = *state;
    subscribe(bench);
    fill_batch(3, RK_OUTBOX_READ_MAX / 2 - 100);
    batch.messages[2].data.bytes.size = RK_OUTBOX_READ_MAX + 1;
    assert_true(send_batch(bench, RK_OP_QUEUE_PUBLISH, "t")->ok);
    assert_int_equal(read_outbox(bench, "t", "all", 0), 2);
    assert_int_equal(read_outbox(bench, "t", "all", batch.messages[1].origin.seq), 1);
    assert_int_equal(read_outbox(bench, "t", "all", batch.messages[0].origin.seq), 0);

    static char names[RK_BATCH_MAX][8];
    id_text delivery;
    (void)q_publish(bench, "s", "1", (struct rk_message_in){0});
    q_take(bench, "s", "1", delivery);
    fill_batch(RK_BATCH_MAX, 1);
    for (int i = 0; i < RK_BATCH_MAX; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "%03d", i);
        batch.messages[i].topic = text_slice(names[i]);
    }
    struct rk_request more = {.messages = batch.messages, .message_count = batch.count};
    assert_true(q_by_id(bench, RK_OP_QUEUE_ACK, delivery, more)->ack);
    bench_pass(bench, 70);
    const struct rk_reply *reply =
        q_json(bench, RK_OP_QUEUE_OUTBOX, "{'topic':'s','limit':2,'after':'500'}");
    assert_true(reply->outbox_count == 2 && is_text(reply->after, "502"));
    assert_true(reply->outboxes[0].count == 1 && reply->outboxes[0].oldest_ms == 70);
    struct rk_request list = {.op = RK_OP_OUTBOX_LIST, .group_id = 1};
    assert_int_equal(bench_query(bench, &list)->outbox_count, RK_BATCH_MAX);
    list.after = rk_arena_copy(&batch.arena, bench->reply.after);
    reply = bench_query(bench, &list);
    assert_true(reply->outbox_count == 1 && reply->after.size == 0);
    assert_true(is_text(reply->outboxes[0].topic, "t") && reply->outboxes[0].count == 3);
}

static void test_the_relay_learns_of_new_entries(void **state)
{
    struct bench *bench = *state;
    struct rk_slice topic, to;
    subscribe(bench);
    for (int round = 0; round < 3; round++) {
        assert_false(rk_machine_outbox_take(bench->machine, &topic, &to));
        if (round < 2)
            q_put(bench, "1");
        else
            bench_restore(bench);
        assert_true(rk_machine_outbox_take(bench->machine, &topic, &to));
        assert_true(is_text(topic, "t") && is_text(to, "all"));
    }
}

static enum rk_status fill(void *context, const struct rk_content *content)
{
    uint64_t number = 0;
    return rk_machine_fill(context, content, &number);
}

static void test_a_restored_backup_migrates_with_everything(void **state)
{
    struct bench *from = bench_new(), *to = bench_new();
    (void)state;
    bench_raise(from, RK_MACHINE_VERSION);
    bench_raise(to, RK_MACHINE_VERSION);
    subscribe(from);
    (void)q_json(from, RK_OP_QUEUE_CONFIGURE, "{'topic':'all','tenant_rate_max':7}");
    (void)q_json(from, RK_OP_QUEUE_PUBLISH, "{'topic':'t','data':1,'tenant':'a'}");
    assert_int_equal(read_outbox(from, "t", "all", 0), 1);
    batch.messages[0].origin.is_dead_letter = true;
    assert_int_equal(deliver(from, "all"), 1);
    q_take(from, "all", "1", NULL);
    assert_int_equal(rk_machine_retire(from->machine), RK_OK);
    assert_int_equal(rk_machine_contents(from->machine, fill, to->machine), RK_OK);
    bench_restore(to);

    q_put(to, "2");
    relay(to, "t", "all", 2);
    const struct rk_topic_stats *stats = q_info(to, "all");
    assert_true(stats->ready == 2 && stats->tenants == 1 &&
                stats->settings.tenant_rate_max == 7);
    assert_int_equal(q_json(to, RK_OP_QUEUE_REDRIVE, "{'topic':'all'}")->count, 1);
    assert_int_equal(read_outbox(to, "all", "t", 0), 1);
    bench_free(from);
    bench_free(to);
}

static uint64_t held(struct bench *bench, enum rk_holding kind)
{
    struct rk_holdings holdings = {{0}};
    rk_machine_holdings(bench->machine, &holdings);
    return holdings.bytes[kind];
}

static void test_a_dropped_topic_loses_its_watermarks(void **state)
{
    struct bench *bench = *state;
    subscribe(bench);
    q_put(bench, "1");
    assert_int_equal(read_outbox(bench, "t", "all", 0), 1);
    assert_int_equal(deliver(bench, "all"), 1);
    assert_true(held(bench, RK_HOLDS_WATERMARKS) > 0);
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "all"), RK_OK);
    bench_pass(bench, DROPPED_WATERMARK_MS);
    assert_int_equal(held(bench, RK_HOLDS_WATERMARKS), 0);
}

static void test_entries_expire_behind_the_head(void **state)
{
    struct bench *bench = *state;
    subscribe(bench);
    q_put(bench, "1");
    assert_int_equal(
        q_publish(bench, "t", "2", (struct rk_message_in){.ttl_ms = 50})->status, RK_OK);
    q_put(bench, "3");
    bench_pass(bench, 50 + RK_OUTBOX_GRACE_MS);
    assert_int_equal(read_outbox(bench, "t", "all", 0), 2);
    assert_true(is_text(batch.messages[1].data.bytes, "3"));
    assert_int_equal(q_info(bench, "t")->outbox, 2);
}

static void test_a_watermark_discards_a_delivery_in_flight(void **state)
{
    struct bench *bench = *state;
    subscribe(bench);
    for (int i = 0; i < 3; i++)
        q_put(bench, "1");
    assert_int_equal(read_outbox(bench, "t", "all", 0), 3);
    struct rk_request raise = {.op = RK_OP_WATERMARK,
                               .topic = text_slice("all"),
                               .name = text_slice("t"),
                               .number = batch.messages[1].origin.seq};
    assert_true(bench_call(bench, &raise)->ok);
    assert_int_equal(deliver(bench, "all"), 3);
    assert_int_equal(q_info(bench, "all")->ready, 1);
}

static void test_old_entries_can_spill_after_their_conversion(void **state)
{
    struct bench *bench = *state;
    struct rk_backlog_totals totals;
    struct rk_buf encoded = {0};
    struct rk_request request;
    char data[8];
    bench_raise(bench, RK_RESOURCES_VERSION - 1);
    subscribe(bench);
    for (int i = 0; i < 40; i++) {
        if (i == 30) bench_raise(bench, RK_RESOURCES_VERSION);
        (void)snprintf(data, sizeof(data), "%d", i);
        q_put(bench, data);
    }
    rk_machine_backlog_totals(bench->machine, &totals);
    uint64_t before = totals.all.spillable_bytes, steps = 0;
    for (; rk_machine_convert_request(bench->machine, 2000, &encoded); steps++) {
        assert_int_equal(rk_request_decode(&request, rk_buf_slice(&encoded), &batch.arena),
                         RK_OK);
        assert_int_equal(bench_call(bench, &request)->status, RK_OK);
        bench_restore(bench);
        rk_buf_reset(&encoded);
    }
    rk_buf_fini(&encoded);
    assert_in_range(steps, 2, 30);
    rk_machine_backlog_totals(bench->machine, &totals);
    assert_true(totals.all.spillable_bytes > 3 * before);
    assert_int_equal(read_outbox(bench, "t", "all", 0), 40);
    for (int i = 0; i < 40; i++) {
        (void)snprintf(data, sizeof(data), "%d", i);
        assert_true(is_text(batch.messages[i].data.bytes, data));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        NEWEST_TEST(test_fanout_copies_to_matching_subscriptions),
        NEWEST_TEST(test_unrouted_messages_are_counted),
        NEWEST_TEST(test_a_message_can_list_its_destinations),
        NEWEST_TEST(test_repeated_deliveries_are_dropped),
        NEWEST_TEST(test_a_copy_keeps_the_rest_of_its_ttl),
        NEWEST_TEST(test_routes_and_entries_keep_their_topic),
        NEWEST_TEST(test_seq_keeps_rising_after_a_drop),
        NEWEST_TEST(test_only_an_accepted_ack_publishes),
        NEWEST_TEST(test_dead_letters_return_to_their_source),
        NEWEST_TEST(test_redrive_to_any_topic),
        NEWEST_TEST(test_deliveries_can_be_unlimited),
        NEWEST_TEST(test_the_work_of_one_request_is_limited),
        NEWEST_TEST(test_reads_are_paged),
        NEWEST_TEST(test_the_relay_learns_of_new_entries),
        NEWEST_TEST(test_a_dropped_topic_loses_its_watermarks),
        NEWEST_TEST(test_entries_expire_behind_the_head),
        NEWEST_TEST(test_a_watermark_discards_a_delivery_in_flight),
        QUEUE_TEST(test_old_entries_can_spill_after_their_conversion),
        cmocka_unit_test(test_a_restored_backup_migrates_with_everything),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    rk_arena_fini(&batch.arena);
    return failed;
}
