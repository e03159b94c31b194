/* Random calls of every kind on the state machine and on Redis: tests/model/twin/twin.c
 * compares each answer. There is no model here; what either engine should say is tested
 * elsewhere.
 */
#include "dice.h"
#include "twin.h"

#include "api/contracts/outbox.h"
#include "api/table.h"
#include "base/slot.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { STEPS = 1000, SEEDS = 14, SEQS = 600, LATE = 40 };

static void learn(struct dice *dice, struct rk_slice id)
{
    if (id.size == 0 || id.size >= RK_DELIVERY_ID_SIZE) return;
    char *out = dice->ids[dice->id_count++ % IDS_MAX];
    memcpy(out, id.data, id.size);
    out[id.size] = '\0';
}

static void call(struct dice *dice, struct rk_request *request)
{
    struct bench *bench = dice->bench;
    const struct rk_reply *reply =
        dice->unanswered != 0
            ? bench_call_as(bench, request, ++bench->seq, dice->unanswered)
            : bench_call(bench, request);
    for (uint32_t i = 0; i < reply->ids.count; i++)
        learn(dice, reply->ids.items[i]);
    for (uint32_t i = 0; i < reply->message_count; i++)
        learn(dice, reply->messages[i].id);
}

/* Redis runs a timer with the next request. Which notices share an entry depends on when
 * that is, and so does the age of a set's notice. With those, it gets one for each timer.
 */
static void pass(struct dice *dice, uint64_t ms)
{
    struct bench *bench = dice->bench;
    struct rk_request request;
    uint64_t until = bench->now + ms, due;
    rk_request_init(&request, RK_OP_QUEUE_LIST);
    while ((dice->features & (DEAD_TOPICS | SETS)) != 0 &&
           (due = rk_machine_next_due(bench->machine)) <= until) {
        bench_pass(bench, due > bench->now ? due - bench->now : 0);
        (void)bench_query(bench, &request);
    }
    bench_pass(bench, until - bench->now);
}

static void any_message(struct dice *dice, struct rk_message_in *in,
                        struct rk_header *header)
{
    uint64_t now = dice->bench->now;
    *in = (struct rk_message_in){.data = {text_slice(dice->data), RK_ENCODING_JSON}};
    if (once_in(dice, 3)) in->priority = (uint8_t)pick(dice, 10);
    if (once_in(dice, 3)) in->group = any_name(dice);
    if (once_in(dice, 4)) in->delay_ms = 1 + pick(dice, 900);
    if (once_in(dice, 8)) in->deliver_at = now - 300 + pick(dice, 900);
    if (once_in(dice, 5)) in->ttl_ms = 1 + pick(dice, 2500);
    if (once_in(dice, 4)) in->publish_id = any_name(dice);
    if (once_in(dice, 4)) {
        in->unique_key = any_name(dice);
        in->unique_scope = (uint8_t)(1 + pick(dice, 3));
    }
    if ((dice->features & DEBOUNCE) != 0 && once_in(dice, 2)) {
        in->unique_key = any_name(dice);
        in->unique_scope = RK_UNIQUE_ACKED;
        in->group = RK_SLICE_EMPTY;
        in->replaces = true;
        if (in->deliver_at == 0 && once_in(dice, 2))
            in->delay_max_ms = in->delay_ms + 1 + pick(dice, 600);
    }
    if ((dice->features & TENANTS) != 0 && !once_in(dice, 4)) in->tenant = any_name(dice);
    if (!once_in(dice, (dice->features & RELAY) != 0 ? 2 : 4)) return;
    *header = (struct rk_header){any_name(dice), any_name(dice)};
    in->headers = (struct rk_headers){header, 1};
}

static void do_publish(struct dice *dice)
{
    struct rk_slice keys[BATCH], hashes[BATCH];
    struct rk_message_in messages[BATCH];
    struct rk_header headers[BATCH];
    struct rk_request request = request_of(dice, RK_OP_QUEUE_PUBLISH);
    request.is_bulk = once_in(dice, 3);
    request.messages = messages;
    request.message_count = request.is_bulk ? 1 + (uint32_t)pick(dice, BATCH) : 1;
    snprintf(dice->data, sizeof(dice->data), "%llu", (unsigned long long)dice->bench->seq);
    for (uint32_t i = 0; i < request.message_count; i++) {
        any_message(dice, &messages[i], &headers[i]);
        /* On Redis only, purging <topic>/dead frees the keys of messages that were
         * published there and then redriven. */
        if (rk_topic_base(request.topic).size != request.topic.size &&
            messages[i].unique_scope != RK_UNIQUE_NONE) {
            messages[i].unique_scope = RK_UNIQUE_WINDOW;
            messages[i].replaces = false;
            messages[i].delay_max_ms = 0;
        }
    }
    RK_SET(&request, MESSAGES);
    if ((dice->features & SETS) != 0 && !once_in(dice, 8)) {
        request.jobset = any_name(dice);
        if (once_in(dice, 3)) {
            request.added = pick(dice, 2) * pick(dice, 4);
            request.checksum = pick(dice, 99);
            RK_SET(&request, JOBSET_OFFSET);
        }
        if (once_in(dice, 2)) {
            for (uint32_t i = 0; i < request.message_count; i++)
                keys[i] = any_name(dice);
            request.jobset_keys = (struct rk_strings){keys, request.message_count};
            RK_SET(&request, JOBSET_KEYS);
        }
        if (once_in(dice, 2)) {
            for (uint32_t i = 0; i < request.message_count; i++)
                hashes[i] =
                    text_slice(once_in(dice, 2) ? "00000000000000a1" : "ff00000000000000");
            request.jobset_hashes = (struct rk_strings){hashes, request.message_count};
            RK_SET(&request, JOBSET_HASHES);
        }
    }
    if (once_in(dice, 6)) {
        request.fence = 1 + pick(dice, 40);
        RK_SET(&request, FENCE);
    }
    if (once_in(dice, 2) && RK_HAS(&request, FENCE)) {
        request.fence_name = any_name(dice);
        RK_SET(&request, FENCE_NAME);
    }
    call(dice, &request);
    if (once_in(dice, 10)) /* the same again */
        (void)bench_call_as(dice->bench, &request, dice->bench->seq,
                            dice->unanswered != 0 ? dice->unanswered : dice->bench->seq);
}

static void do_settle(struct dice *dice);
static void do_rule(struct dice *dice);

/* Some deliveries of the last consume may have ended when it is retried. */
static void retry_later(struct dice *dice, struct rk_request *request)
{
    uint64_t seq = dice->unanswered = dice->bench->seq;
    bench_pass(dice->bench, 0); /* a visibility timeout of 0 has passed on Redis */
    for (uint64_t left = pick(dice, 4); left > 0; left--) {
        do_settle(dice);
        pass(dice, pick(dice, 2) * pick(dice, 400));
    }
    if (once_in(dice, 4)) do_rule(dice);
    bench_pass(dice->bench, 0);
    dice->unanswered = 0;
    (void)bench_call_as(dice->bench, request, seq, seq);
}

static void do_consume(struct dice *dice)
{
    struct rk_request request = request_of(dice, RK_OP_QUEUE_CONSUME);
    if (once_in(dice, 2)) {
        request.max = 1 + pick(dice, BATCH);
        RK_SET(&request, MAX);
    }
    if (once_in(dice, 2)) {
        request.visibility_ms = once_in(dice, 5) ? 0 : 100 + pick(dice, 1500);
        RK_SET(&request, VISIBILITY_MS);
    }
    request.group_batch = once_in(dice, 2);
    request.details = once_in(dice, 2);
    if ((dice->features & DEBOUNCE) != 0) request.report_failures = once_in(dice, 2);
    call(dice, &request);
    while (twin_is_in_burst() && dice->bench->seq < dice->unanswered + BURST_MAX &&
           !once_in(dice, 3)) {
        bench_pass(dice->bench, 0);
        request.max = RK_HAS(&request, MAX) ? 1 + pick(dice, BATCH) : 0;
        call(dice, &request);
    }
    if (!twin_is_in_burst() && dice->bench->reply.message_count != 0 && once_in(dice, 3))
        retry_later(dice, &request);
}

static void follow_ups_fill(struct dice *dice, struct rk_request *request,
                            struct rk_header *headers)
{
    for (uint32_t i = 0; i < request->message_count; i++) {
        struct rk_message_in *message = &request->messages[i];
        any_message(dice, message, &headers[i]);
        message->topic = any_topic(dice);
        if ((dice->features & SETS) != 0 && once_in(dice, 2))
            message->jobset = any_name(dice);
        RK_SET(request, PUBLISH);
    }
}

static void do_settle(struct dice *dice)
{
    static const enum rk_op ops[] = {
        RK_OP_QUEUE_ACK,    RK_OP_QUEUE_ACK,    RK_OP_QUEUE_NACK,   RK_OP_QUEUE_NACK,
        RK_OP_QUEUE_EXTEND, RK_OP_QUEUE_RETURN, RK_OP_QUEUE_DELETE, RK_OP_QUEUE_PROGRESS};
    if (dice->id_count == 0) return;
    struct rk_slice ids[BATCH];
    struct rk_message_in follow_ups[2];
    struct rk_header headers[2];
    struct rk_request request;
    rk_request_init(&request, ops[pick(dice, twin_is_in_burst() ? 3 : 8)]);
    /* An ack with follow-ups may need a second script, so others could overtake it. */
    bool must_publish = twin_is_in_burst() && dice->unanswered % 2 == 0;
    if (must_publish) rk_request_init(&request, RK_OP_QUEUE_ACK);
    if ((dice->features & DEBOUNCE) != 0 && !must_publish && once_in(dice, 3))
        rk_request_init(&request, once_in(dice, 3) ? RK_OP_WAKE : RK_OP_QUEUE_WAIT_FOR);
    /* The lines of one call are of one topic: those of several are several calls on Redis.
     */
    request.is_bulk = !must_publish && once_in(dice, 3);
    if (request.op == RK_OP_QUEUE_RETURN || request.op == RK_OP_WAKE)
        request.is_bulk = true;
    if (request.op == RK_OP_QUEUE_WAIT_FOR) {
        request.is_bulk = false;
        request.to = any_topic(dice);
        request.jobset = any_name(dice);
        request.delay_ms = 1 + pick(dice, 3000);
        RK_SET(&request, TO);
        RK_SET(&request, JOBSET);
        RK_SET(&request, DELAY_MS);
    }
    uint32_t known = dice->id_count < IDS_MAX ? dice->id_count : IDS_MAX;
    uint32_t near = known < 12 || once_in(dice, 4) ? known : 12;
    ids[0] =
        text_slice(dice->ids[(dice->id_count - 1 - (uint32_t)pick(dice, near)) % IDS_MAX]);
    /* Most interactions with debounce need a delivery that is still valid. */
    for (int i = 0; i < 4 && (dice->features & DEBOUNCE) != 0 && ids[0].data[0] != 'd'; i++)
        ids[0] = text_slice(dice->ids[(dice->id_count - 1 - pick(dice, near)) % IDS_MAX]);
    request.ids = (struct rk_strings){ids, 1};
    if (request.is_bulk && once_in(dice, 2)) ids[request.ids.count++] = ids[0];
    if (request.is_bulk) RK_SET(&request, IDS);
    if (!request.is_bulk) {
        request.id = ids[0];
        RK_SET(&request, ID);
    }
    if ((request.op == RK_OP_QUEUE_NACK || request.op == RK_OP_QUEUE_RETURN) &&
        once_in(dice, 2)) {
        request.delay_ms = pick(dice, 2) * pick(dice, 600);
        RK_SET(&request, DELAY_MS);
    }
    if (request.op == RK_OP_QUEUE_NACK && once_in(dice, 4)) {
        request.dead = true;
        RK_SET(&request, DEAD);
    }
    if (request.op == RK_OP_QUEUE_NACK && once_in(dice, 2)) {
        request.reason = any_name(dice);
        RK_SET(&request, REASON);
    }
    if (request.op == RK_OP_QUEUE_PROGRESS ||
        (request.op == RK_OP_QUEUE_ACK && once_in(dice, 2))) {
        request.value = (struct rk_value){text_slice("[1,2]"), RK_ENCODING_JSON};
        RK_SET(&request, VALUE);
    }
    if (request.op == RK_OP_QUEUE_ACK && !request.is_bulk &&
        (dice->features & RELAY) != 0) {
        request.messages = follow_ups;
        request.message_count = twin_is_in_burst() ? must_publish : (uint32_t)pick(dice, 3);
        follow_ups_fill(dice, &request, headers);
    }
    if (request.op == RK_OP_QUEUE_EXTEND) {
        request.visibility_ms = once_in(dice, 4) ? 0 : 100 + pick(dice, 900);
        RK_SET(&request, VISIBILITY_MS);
    }
    if (request.op == RK_OP_QUEUE_ACK || request.op == RK_OP_QUEUE_EXTEND)
        request.if_in_flight = once_in(dice, 3);
    call(dice, &request);
}

static void do_configure(struct dice *dice)
{
    struct rk_request request = request_of(dice, RK_OP_QUEUE_CONFIGURE);
    MAYBE(visibility_ms, VISIBILITY_MS, 100 + pick(dice, 2000));
    MAYBE(deliveries_max, DELIVERIES_MAX, pick(dice, 5));
    MAYBE(retry_ms, RETRY_MS, pick(dice, 300));
    MAYBE(retry_max_ms, RETRY_MAX_MS, pick(dice, 1500));
    MAYBE(dedup_ms, DEDUP_MS, pick(dice, 2) * pick(dice, 3000));
    MAYBE(ttl_ms, TTL_MS, pick(dice, 2) * (1 + pick(dice, 4000)));
    MAYBE(messages_max, MESSAGES_MAX, pick(dice, 2) * (20 + pick(dice, 30)));
    if ((dice->features & DEAD_TOPICS) == 0)
        MAYBE(bytes_max, BYTES_MAX, pick(dice, 2) * (8000 + pick(dice, 9000)));
    MAYBE(keep_ms, KEEP_MS, pick(dice, 3) * (1 + pick(dice, 2000)));
    if ((dice->features & TENANTS) != 0) {
        MAYBE(in_flight_max, IN_FLIGHT_MAX, pick(dice, 2) * pick(dice, 8));
        MAYBE(rate_max, RATE_MAX, pick(dice, 2) * pick(dice, 8));
        MAYBE(tenant_in_flight_max, TENANT_IN_FLIGHT_MAX, pick(dice, 3));
    }
    if ((dice->features & CONTROLS) != 0)
        MAYBE(rate_period_ms, RATE_PERIOD_MS, 1000 + pick(dice, 2) * pick(dice, 2000));
    if ((dice->features & CONTROLS) != 0 && (dice->features & TENANT_RATES) != 0) {
        MAYBE(tenant_rate_max, TENANT_RATE_MAX, pick(dice, 4));
        MAYBE(tenant_rate_period_ms, TENANT_RATE_PERIOD_MS, any_tenant_period(dice));
    }
    call(dice, &request);
}

static void do_rule(struct dice *dice)
{
    static const enum rk_op ops[] = {RK_OP_QUEUE_PAUSE,   RK_OP_QUEUE_RESUME,
                                     RK_OP_QUEUE_RESUME,  RK_OP_QUEUE_PURGE,
                                     RK_OP_QUEUE_REDRIVE, RK_OP_QUEUE_REDRIVE};
    struct rk_request request = request_of(dice, ops[pick(dice, 6)]);
    struct rk_slice some;
    if (request.op == RK_OP_QUEUE_PURGE) MAYBE(dead, DEAD, true);
    if (request.op == RK_OP_QUEUE_REDRIVE) {
        MAYBE(limit, LIMIT, 1 + pick(dice, 5));
        if (dice->id_count != 0 && once_in(dice, 3)) {
            some = text_slice(dice->ids[pick(dice, dice->id_count) % IDS_MAX]);
            request.ids = (struct rk_strings){&some, 1};
            RK_SET(&request, IDS);
            MAYBE(value, NEW_DATA, ((struct rk_value){any_name(dice), RK_ENCODING_RAW}));
        }
        /* Only topics of the same tag, which slots that meet by chance do not tell. */
        bool is_tagged = request.topic.data[0] == 'b' || request.topic.data[0] == 'c';
        if (is_tagged) MAYBE(to, TO, text_slice(topics[1 + pick(dice, 3)]));
        if ((dice->features & RELAY) != 0) MAYBE(to, TO, any_topic(dice));
    }
    call(dice, &request);
}

static void do_job(struct dice *dice)
{
    struct rk_request request;
    if (dice->id_count == 0) return;
    uint32_t known = dice->id_count < IDS_MAX ? dice->id_count : IDS_MAX;
    rk_request_init(&request, RK_OP_QUEUE_JOB);
    request.id = text_slice(dice->ids[pick(dice, known)]);
    RK_SET(&request, ID);
    if (once_in(dice, 4)) MAYBE(topic, TOPIC, any_topic(dice));
    (void)bench_query(dice->bench, &request);
}

static void do_read(struct dice *dice)
{
    static const enum rk_op ops[] = {
        RK_OP_QUEUE_INFO, RK_OP_QUEUE_STATS,   RK_OP_QUEUE_PEEK,  RK_OP_QUEUE_PEEK,
        RK_OP_QUEUE_LIST, RK_OP_QUEUE_TENANTS, RK_OP_QUEUE_OUTBOX};
    struct rk_request request = request_of(dice, ops[pick(dice, 7)]);
    if (request.op == RK_OP_QUEUE_OUTBOX) MAYBE(after, AFTER, any_topic(dice));
    if (request.op == RK_OP_QUEUE_OUTBOX || request.op == RK_OP_QUEUE_TENANTS)
        MAYBE(limit, LIMIT, 1 + pick(dice, 3));
    if (request.op == RK_OP_QUEUE_STATS && once_in(dice, 2)) request.topic = RK_SLICE_EMPTY;
    if (request.op == RK_OP_QUEUE_LIST) {
        request.topic = RK_SLICE_EMPTY;
        MAYBE(prefix, PREFIX, text_slice("b:"));
        MAYBE(after, AFTER, any_topic(dice));
        MAYBE(limit, LIMIT, 1 + pick(dice, 4));
    }
    if (request.op == RK_OP_QUEUE_PEEK) {
        MAYBE(dead, DEAD, true);
        MAYBE(state, STATE, (uint8_t)(1 + pick(dice, 3)));
        MAYBE(limit, LIMIT, 1 + pick(dice, 4));
        if (dice->id_count != 0 && once_in(dice, 2))
            request.after = text_slice(dice->ids[pick(dice, dice->id_count) % IDS_MAX]);
    }
    (void)bench_query(dice->bench, &request);
}

static void do_set(struct dice *dice)
{
    static const enum rk_op ops[] = {
        RK_OP_JOBSET_OPEN,    RK_OP_JOBSET_OPEN,    RK_OP_JOBSET_OPEN,
        RK_OP_JOBSET_SEAL,    RK_OP_JOBSET_INFO,    RK_OP_JOBSET_LIST,
        RK_OP_JOBSET_RESULTS, RK_OP_JOBSET_RESULTS, RK_OP_JOBSET_HASHES};
    struct rk_request request =
        request_of(dice, once_in(dice, 50) ? RK_OP_JOBSET_CANCEL : ops[pick(dice, 9)]);
    struct rk_message_in steps[RK_JOBSET_STEPS];
    struct rk_header headers[RK_JOBSET_STEPS];
    if (request.op != RK_OP_JOBSET_LIST) request.name = any_name(dice);
    if (request.op == RK_OP_JOBSET_OPEN) {
        for (int i = 0; i < RK_JOBSET_STEPS; i++) {
            any_message(dice, &steps[i], &headers[i]);
            steps[i].topic = text_slice(topics[0]);
            steps[i].ttl_ms = 0; /* Redis counts it from when it runs a late timer */
        }
        if (!once_in(dice, 4)) request.on_complete = &steps[0];
        if (!once_in(dice, 4)) request.on_success = &steps[1];
        if (once_in(dice, 2)) request.on_abort = &steps[2];
        MAYBE(tenant, BY_TENANT, any_name(dice));
        MAYBE(checksum, ORIGIN, UINT32_MAX - pick(dice, 9));
        request.ttl_ms = 100 + pick(dice, 1500);
        request.keep_ms = 100 + pick(dice, 600);
    } else if (request.op == RK_OP_JOBSET_SEAL) {
        MAYBE(added, ADDED, pick(dice, 2));
        MAYBE(checksum, DIGEST, 1 + pick(dice, 9));
    } else if (request.op == RK_OP_JOBSET_RESULTS) {
        MAYBE(ending, ENDING, (uint8_t)(1 + pick(dice, 4)));
        MAYBE(after, AFTER, text_slice(once_in(dice, 9) ? "x" : "2"));
        MAYBE(limit, LIMIT, 1 + pick(dice, 3));
    } else if (request.op == RK_OP_JOBSET_HASHES) {
        MAYBE(after, AFTER, text_slice(once_in(dice, 9) ? "x" : "2"));
    } else if (request.op == RK_OP_JOBSET_LIST) {
        if (once_in(dice, 2)) request.topic = RK_SLICE_EMPTY;
        MAYBE(prefix, PREFIX, text_slice(once_in(dice, 2) ? "b:" : "k2"));
        MAYBE(after, AFTER, text_slice("b:{x}\037k1"));
        MAYBE(set_state, SET_STATE, (uint8_t)(1 + pick(dice, RK_FILTER_FAILED)));
        MAYBE(search, SEARCH, text_slice(once_in(dice, 2) ? "{x" : "2"));
        MAYBE(limit, LIMIT, 1 + pick(dice, 3));
    }
    if (rk_op_info(request.op)->is_write)
        call(dice, &request);
    else
        (void)bench_query(dice->bench, &request);
}

/* Any routes, also with cycles or an outdated version: the engines do not check them. */
static void do_routes(struct dice *dice)
{
    struct rk_slice values[] = {text_slice("k"), any_name(dice)};
    struct rk_condition condition = {any_name(dice), (uint8_t)pick(dice, 4), {values, 2}};
    struct rk_route items[] = {{text_slice(topics[pick(dice, 2)]), NULL, 0},
                               {text_slice(topics[2 + pick(dice, 2)]), NULL, 0}};
    struct rk_routes routes = {.items = items,
                               .count = (uint32_t)(pick(dice, 2) * pick(dice, 3))};
    struct rk_request request = request_of(dice, RK_OP_ROUTES);
    struct rk_buf bytes;
    if ((dice->features & SETS) != 0 && !once_in(dice, 4)) routes.count = 0;
    if (condition.kind >= RK_CONDITION_EXISTS) condition.values.count = 0;
    if (once_in(dice, 2)) items[0] = (struct rk_route){items[0].to, &condition, 1};
    if ((dice->features & DEAD_TOPICS) != 0 && !once_in(dice, 4))
        routes.dead_topic = text_slice(topics[pick(dice, 4)]);
    rk_buf_init(&bytes);
    rk_routes_encode(&bytes, &routes);
    dice->routes_version++;
    request.number =
        STEPS + (once_in(dice, 5) ? -dice->routes_version : dice->routes_version);
    request.value = (struct rk_value){rk_buf_slice(&bytes), RK_ENCODING_RAW};
    RK_SET(&request, NUMBER);
    RK_SET(&request, VALUE);
    call(dice, &request);
    rk_buf_fini(&bytes);
}

/* Delivers the head of an outbox. Without a trim, a later call repeats the delivery. */
static void relay_outbox(struct dice *dice, struct rk_outbox_line line,
                         struct rk_arena *arena)
{
    struct rk_message_in messages[BATCH];
    struct rk_request request, deliver;
    struct rk_reader reader;
    rk_request_init(&request, RK_OP_OUTBOX_READ);
    request.topic = rk_arena_copy(arena, line.topic);
    request.to = rk_arena_copy(arena, line.to);
    request.limit = 1 + pick(dice, BATCH);
    RK_SET(&request, TOPIC);
    RK_SET(&request, TO);
    RK_SET(&request, LIMIT);
    const struct rk_reply *reply = bench_query(dice->bench, &request);
    rk_reader_init(&reader, rk_arena_copy(arena, reply->value.bytes));
    rk_request_init(&deliver, RK_OP_DELIVER);
    deliver.topic = request.to;
    deliver.messages = messages;
    deliver.message_count = (uint32_t)reply->count;
    RK_SET(&deliver, TOPIC);
    RK_SET(&deliver, MESSAGES);
    for (uint32_t i = 0; i < deliver.message_count; i++)
        assert_int_equal(rk_message_decode(&messages[i], &reader, arena), RK_OK);
    if (once_in(dice, 4)) {
        deliver.objects_max = 0; /* a retry with more would store more */
        RK_SET(&deliver, OBJECTS_MAX);
    }
    uint64_t count = bench_call(dice->bench, &deliver)->count;
    if (count == 0) return;
    request.number = messages[count - 1].origin.seq;
    RK_SET(&request, NUMBER);
    (void)bench_query(dice->bench, &request);
    request.op = RK_OP_OUTBOX_TRIM;
    RK_UNSET(&request, LIMIT);
    if (!once_in(dice, 4)) call(dice, &request);
}

static void do_relay(struct dice *dice)
{
    struct rk_request request;
    struct rk_arena arena;
    rk_request_init(&request, RK_OP_OUTBOX_LIST);
    request.group_id = 1;
    RK_SET(&request, GROUP_ID);
    const struct rk_reply *reply = bench_query(dice->bench, &request);
    if (reply->outbox_count == 0) return;
    rk_arena_init(&arena);
    relay_outbox(dice, reply->outboxes[pick(dice, reply->outbox_count)], &arena);
    rk_arena_fini(&arena);
}

static void limit_tenants(struct dice *dice, struct rk_slice topic)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_CONFIGURE);
    request.topic = topic;
    request.tenant_rate_max = 1 + pick(dice, 3);
    RK_SET(&request, TOPIC);
    RK_SET(&request, TENANT_RATE_MAX);
    request.tenant_rate_period_ms = any_tenant_period(dice);
    RK_SET(&request, TENANT_RATE_PERIOD_MS);
    (void)bench_call(dice->bench, &request);
}

/* Requests of one kind, of which the store merges some. */
static void do_burst(struct dice *dice)
{
    static void (*const kinds[])(struct dice *) = {do_publish, do_consume, do_settle};
    void (*const request)(struct dice *) = kinds[pick(dice, 3)];
    dice->topic = any_topic(dice);
    dice->unanswered = dice->bench->seq + 1;
    twin_burst_begin(dice->bench);
    for (uint64_t left = 2 + pick(dice, BURST_MAX - 1); left > 0; left--) {
        request(dice);
        bench_pass(dice->bench, 0);
    }
    twin_burst_end(dice->bench);
    dice->topic = RK_SLICE_EMPTY;
    dice->unanswered = 0;
}

static void run(uint64_t seed)
{
    struct dice *dice = calloc(1, sizeof(*dice));
    assert_non_null(dice);
    dice->bench = bench_new();
    rk_random_init(&dice->random, seed);
    const unsigned features[] = {0,
                                 TENANTS | RELAY | DEAD_TOPICS,
                                 TENANTS | RELAY,
                                 TENANTS | TENANT_RATES,
                                 TENANTS,
                                 RELAY | DEAD_TOPICS,
                                 SETS | RELAY,
                                 SETS | TENANTS | RELAY | DEAD_TOPICS,
                                 CONTROLS | TENANTS,
                                 CONTROLS | TENANTS | TENANT_RATES,
                                 CONTROLS | DEBOUNCE,
                                 CONTROLS | DEBOUNCE | TENANTS | RELAY,
                                 CONTROLS | DEBOUNCE | TENANTS | RELAY | DEAD_TOPICS,
                                 CONTROLS | SETS | TENANTS | RELAY};
    dice->features = features[seed % SEEDS];
    for (int i = 0; i < 4 && (dice->features & TENANT_RATES) != 0; i++)
        limit_tenants(dice, text_slice(topics[i]));
    for (int step = 0; step < STEPS; step++) {
        uint64_t what = pick(dice, (dice->features & RELAY) != 0 ? 112 : 100);
        if ((dice->features & SETS) != 0 && once_in(dice, 4)) do_set(dice);
        if ((dice->features & CONTROLS) != 0 && once_in(dice, 4)) do_control(dice);
        if (getenv("RUKUN_TWIN_FAILS") == NULL && once_in(dice, 12)) do_burst(dice);
        if (what >= 102) {
            do_relay(dice);
        } else if (what >= 100) {
            do_routes(dice);
        } else if (what < 25) {
            do_publish(dice);
        } else if (what < 45) {
            do_consume(dice);
        } else if (what < 68) {
            do_settle(dice);
        } else if (what < 72) {
            do_configure(dice);
        } else if (what < 77) {
            do_rule(dice);
        } else if (what < 87) {
            do_read(dice);
        } else if (what < 92) {
            do_job(dice);
        } else {
            pass(dice, pick(dice, 400));
        }
        /* What is due already happens on Redis with the next call. */
        pass(dice, 0);
    }
    bench_free(dice->bench);
    free(dice);
}

static void test_two_engines_one_answer(void **state)
{
    (void)state;
    const char *only = getenv("RUKUN_SEED");
    if (only != NULL) {
        run(strtoull(only, NULL, 10));
        return;
    }
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        run(seed);
}

static void test_one_answer_without_memory(void **state)
{
    (void)state;
    (void)setenv("RUKUN_TWIN_FAILS", "1", 1);
    for (uint64_t seed = 2; seed <= 3; seed++)
        run(seed);
    run(7);
    run(11);
    (void)unsetenv("RUKUN_TWIN_FAILS");
}

/* --- requests that come in any order -------------------------------------------------- */

enum past { UNSEEN, PUBLISHED, CONSUMED };

/* Of one topic's client: what became of its requests. */
struct bounds {
    uint8_t past[SEQS + 8];
    uint64_t top;   /* the highest seq so far */
    uint64_t first; /* the highest first_unanswered so far */
};

/* A repeat brings no higher bound: Redis notes that with the next new request, the machine
 * at once. */
static uint64_t any_bound(struct dice *dice, const struct bounds *bounds, uint64_t seq)
{
    if (bounds->past[seq] != UNSEEN) return 1 + pick(dice, bounds->first);
    uint64_t least = seq > LATE ? seq - LATE : 1;
    return least + pick(dice, seq - least + 1);
}

static void ask_at(struct dice *dice, struct bounds *bounds, struct rk_request *request,
                   uint64_t seq)
{
    uint64_t first = any_bound(dice, bounds, seq);
    (void)bench_call_as(dice->bench, request, seq, first);
    if (seq > bounds->top) bounds->top = seq;
    if (first > bounds->first) bounds->first = first;
    if (bounds->past[seq] == UNSEEN && seq >= bounds->first)
        bounds->past[seq] =
            request->op == RK_OP_QUEUE_PUBLISH ? (uint8_t)PUBLISHED : (uint8_t)CONSUMED;
}

/* The next request, or one of before: a repeat, one that was overtaken, or one whose answer
 * the client does not need any more. */
static void do_late(struct dice *dice, struct bounds *bounds)
{
    struct rk_message_in message;
    struct rk_header header;
    struct rk_request request;
    uint64_t seq = bounds->top + 1 + pick(dice, 3);
    if (bounds->top != 0 && once_in(dice, 2))
        seq = bounds->top - pick(dice, bounds->top < LATE ? bounds->top : LATE);
    bool is_repeat = seq >= bounds->first && bounds->past[seq] != UNSEEN;
    bool is_consume = is_repeat ? bounds->past[seq] == CONSUMED : once_in(dice, 3);
    rk_request_init(&request, is_consume ? RK_OP_QUEUE_CONSUME : RK_OP_QUEUE_PUBLISH);
    request.topic = text_slice(topics[0]);
    RK_SET(&request, TOPIC);
    if (request.op == RK_OP_QUEUE_PUBLISH) {
        snprintf(dice->data, sizeof(dice->data), "%llu", (unsigned long long)seq);
        any_message(dice, &message, &header);
        request.messages = &message;
        request.message_count = 1;
        RK_SET(&request, MESSAGES);
    }
    ask_at(dice, bounds, &request, seq);
}

static void test_no_request_is_done_twice(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct bounds bounds = {.first = 1};
        struct dice *dice = calloc(1, sizeof(*dice));
        assert_non_null(dice);
        dice->bench = bench_new();
        rk_random_init(&dice->random, seed);
        while (bounds.top < SEQS)
            do_late(dice, &bounds);
        bench_free(dice->bench);
        free(dice);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_two_engines_one_answer),
                                       cmocka_unit_test(test_no_request_is_done_twice),
                                       cmocka_unit_test(test_one_answer_without_memory)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
