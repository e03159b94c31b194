/* Random histories of one topic and its dead letters, checked against a model of each job.
 *
 * The same rules hold with <topic>/dead, and with a dead_topic whose relay lags. The test
 * also runs with the Redis engine as a twin. Without one, it spills and restores. */
#include "../../unit/state/backlog/cold_bench.h"

#include "api/contracts/dead_letter.h"
#include "api/table.h"
#include "base/random.h"

#include <stdio.h>
#include <stdlib.h>

enum { STEPS = 400, SEEDS = 60, TWIN_SEEDS = 4, JOBS_IN_TOPIC = 8 };

struct job {
    uint32_t group, key; /* 0: none */
    uint32_t deliveries, timeouts, failures;
    uint32_t departure; /* orders the dead letters; 0: it has always been in its topic */
    bool is_in_topic, is_in_flight, holds_key, is_done;
    bool is_open; /* its last delivery can be acked */
    id_text id, delivery;
};

struct model {
    struct cold_bench cold;
    struct bench *bench; /* that of `cold` */
    struct rk_random random;
    const char *dead;
    uint32_t deliveries_max, departures, late_acks, keep_ms;
    uint32_t deletes; /* of nacked jobs */
    struct job jobs[STEPS];
    uint32_t job_count;
    struct job *in_topic[STEPS]; /* oldest first */
    uint32_t in_topic_count;
};

static uint32_t pick(struct model *model, uint32_t bound)
{
    return (uint32_t)rk_random_below(&model->random, bound);
}

static bool has_dead_topic(const struct model *model)
{
    return strcmp(model->dead, "t/dead") != 0;
}

static struct job *job_of(struct model *model, const struct rk_delivery_out *line)
{
    char text[16];
    snprintf(text, sizeof(text), "%.*s", (int)line->message.bytes.size,
             (const char *)line->message.bytes.data);
    for (uint32_t i = 0; i < line->headers.count; i++)
        assert_int_not_equal(line->headers.items[i].name.data[0], '\0');
    return &model->jobs[strtoul(text, NULL, 10)];
}

static bool is_key_held(const struct model *model, uint32_t key)
{
    for (uint32_t i = 0; i < model->job_count; i++)
        if (model->jobs[i].holds_key && model->jobs[i].key == key) return true;
    return false;
}

static const struct rk_reply *peek(struct model *model, const char *topic)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_PEEK);
    request.topic = text_slice(topic);
    request.limit = RK_BATCH_MAX;
    RK_SET(&request, TOPIC);
    RK_SET(&request, LIMIT);
    return bench_query(model->bench, &request);
}

/* Dead letters of one group keep their order, in both directions. */
static void check_order(uint32_t last[3], const struct job *job)
{
    if (job->group != 0) assert_true(job->departure > last[job->group]);
    last[job->group] = job->departure;
}

/* Follows the jobs that have left the topic or returned. `settled` may leave out of order.
 */
static void observe(struct model *model, const struct job *settled)
{
    bool is_there[STEPS] = {false}, has_older[3] = {false};
    uint32_t last[3] = {0};
    bench_pass(model->bench, 0);
    const struct rk_reply *reply = peek(model, "t");
    for (uint32_t i = 0; i < reply->message_count; i++)
        is_there[job_of(model, &reply->messages[i]) - model->jobs] = true;
    for (uint32_t i = 0; i < model->in_topic_count; i++) {
        struct job *job = model->in_topic[i];
        if (is_there[job - model->jobs]) {
            has_older[job->group] = job->group != 0;
            continue;
        }
        assert_true(job == settled || !has_older[job->group]);
        assert_true(job == settled || job->deliveries == model->deliveries_max);
        job->is_in_topic = job->is_in_flight = job->holds_key = false;
        job->departure = ++model->departures;
    }
    model->in_topic_count = reply->message_count;
    for (uint32_t i = 0; i < reply->message_count; i++) {
        struct job *job = model->in_topic[i] = job_of(model, &reply->messages[i]);
        assert_false(job->is_done);
        assert_true(is_text(reply->messages[i].message_id, job->id));
        job->is_in_flight = is_text(reply->messages[i].state, "in_flight");
        if (job->is_in_topic) continue;
        check_order(last, job);
        if (is_key_held(model, job->key)) job->key = 0; /* a redrive discards nothing */
        job->holds_key = job->key != 0;
        job->deliveries = job->timeouts = job->failures = 0;
        job->is_in_topic = true;
        job->is_open = false;
    }
}

static void do_publish(struct model *model)
{
    static const char *const names[] = {"", "a", "b"};
    if (model->in_topic_count >= JOBS_IN_TOPIC) return;
    struct job *job = &model->jobs[model->job_count];
    *job = (struct job){.group = pick(model, 3), .key = pick(model, 2) * pick(model, 3)};
    const struct rk_message_in in = {.group = text_slice(names[job->group]),
                                     .unique_key = text_slice(names[job->key]),
                                     .unique_scope = job->key != 0 ? RK_UNIQUE_ACKED : 0};
    char data[16];
    snprintf(data, sizeof(data), "%u", model->job_count);
    bool is_duplicate = is_key_held(model, job->key);
    const struct rk_reply *reply = q_publish(model->bench, "t", data, in);
    assert_int_equal(reply->status, RK_OK);
    q_keep(job->id, reply->id);
    assert_int_equal(peek(model, "t")->message_count,
                     model->in_topic_count + !is_duplicate);
    if (is_duplicate) return;
    job->is_in_topic = true;
    job->holds_key = job->key != 0;
    model->job_count++;
}

static void do_consume(struct model *model)
{
    struct rk_request request = q_consume_request("t", 1 + pick(model, 4));
    request.group_batch = request.details = request.report_failures = true;
    request.visibility_ms = 100 + pick(model, 400);
    RK_SET(&request, VISIBILITY_MS);
    const struct rk_reply *reply = bench_call(model->bench, &request);
    for (uint32_t i = 0; i < reply->message_count; i++) {
        const struct rk_delivery_out *line = &reply->messages[i];
        struct job *job = job_of(model, line);
        job->timeouts += job->is_open;
        job->failures += job->is_open;
        assert_int_equal(line->failures, job->failures);
        job->is_open = true;
        assert_int_equal(line->deliveries, ++job->deliveries);
        assert_true(job->deliveries <= model->deliveries_max);
        bool is_last = job->timeouts != 0 && job->deliveries == model->deliveries_max;
        assert_int_equal(line->last_attempt, is_last);
        assert_int_equal(line->alone, is_last || job->timeouts >= 2);
        q_keep(job->delivery, line->id);
    }
}

static struct job *do_ack(struct model *model)
{
    uint32_t recent = model->job_count < 16 ? model->job_count : 16;
    struct job *job =
        &model->jobs[recent != 0 ? model->job_count - 1 - pick(model, recent) : 0];
    if (recent == 0 || job->delivery[0] == '\0') return NULL;
    assert_int_equal(q_ack(model->bench, job->delivery) == RK_OK, job->is_open);
    if (!job->is_open) return NULL;
    model->late_acks += !job->is_in_topic;
    job->is_done = true;
    job->is_open = false;
    return job;
}

static bool is_reported_as(struct model *model, const struct job *job, const char *state)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_JOB);
    request.id = text_slice(job->delivery);
    RK_SET(&request, ID);
    const struct rk_reply *reply = bench_query(model->bench, &request);
    return reply->status == RK_OK && is_text(reply->job->state, state);
}

/* Deletes a job that has left the topic, by its original ID. */
static void do_delete(struct model *model)
{
    uint32_t recent = model->job_count < 16 ? model->job_count : 16;
    if (recent == 0) return;
    struct job *job = &model->jobs[model->job_count - 1 - pick(model, recent)];
    if (job->is_in_topic) return;
    bool is_dead = is_reported_as(model, job, "dead");
    const struct rk_reply *reply =
        q_json(model->bench, RK_OP_QUEUE_DELETE, "{'id':'%s'}", job->delivery);
    assert_int_equal(is_dead, !job->is_done);
    assert_int_equal(reply->status, is_dead ? RK_OK : RK_EGONE);
    if (reply->status != RK_OK) return;
    if (is_dead && model->keep_ms != 0) assert_true(is_reported_as(model, job, "removed"));
    model->deletes += !job->is_open;
    job->is_done = true;
    job->is_open = false;
}

/* Extends, snoozes or nacks a delivery in flight. */
static struct job *do_settle(struct model *model)
{
    if (model->in_topic_count == 0) return NULL;
    struct job *job = model->in_topic[pick(model, model->in_topic_count)];
    uint32_t what = pick(model, 4);
    if (!job->is_in_flight) return NULL;
    if (what < 2) {
        assert_int_equal(q_extend(model->bench, job->delivery, 900), RK_OK);
        return NULL;
    }
    bool is_snooze = what == 2 && model->bench->now % 2 == 0;
    const struct rk_reply *reply =
        q_json(model->bench, what == 2 ? RK_OP_QUEUE_RETURN : RK_OP_QUEUE_NACK,
               "{'id':'%s','delay_ms':%u%s}", job->delivery, pick(model, 300),
               is_snooze ? ",'snooze':true" : "");
    assert_int_equal(reply->status, RK_OK);
    job->is_open = false;
    if (what == 2) job->deliveries--;
    if (what == 3) job->failures++;
    if (what == 3 || is_snooze) job->timeouts = 0;
    return what == 3 ? job : NULL;
}

static bool relay(struct model *model, const char *from, const char *to)
{
    return has_dead_topic(model) && q_relay(model->bench, from, to);
}

/* Once the relay has caught up, each unfinished job is in exactly one place. */
static void check_dead_letters(struct model *model)
{
    uint32_t last[3] = {0}, unfinished = 0;
    while (relay(model, "t", model->dead) || relay(model, model->dead, "t"))
        observe(model, NULL);
    const struct rk_reply *reply = peek(model, model->dead);
    for (uint32_t i = 0; i < reply->message_count; i++) {
        struct rk_delivery_out line = reply->messages[i];
        const struct job *job = job_of(model, &line);
        assert_false(job->is_done || job->is_in_topic);
        assert_int_not_equal(line.failed_at, 0);
        assert_int_equal(rk_slice_is_equal(rk_headers_take(&line.headers, RK_HEADER_REASON),
                                           RK_REASON_TIMEOUT),
                         job->is_open);
        check_order(last, job);
    }
    for (uint32_t i = 0; i < model->job_count; i++)
        unfinished += !model->jobs[i].is_done;
    assert_int_equal(unfinished, model->in_topic_count + reply->message_count);
}

static void set_up(struct model *model)
{
    assert_true(q_json(model->bench, RK_OP_QUEUE_CONFIGURE,
                       "{'topic':'t','deliveries_max':%u,'keep_ms':%u}",
                       model->deliveries_max, model->keep_ms)
                    ->ok);
    assert_true(
        q_json(model->bench, RK_OP_QUEUE_CONFIGURE, "{'topic':'%s'}", model->dead)->ok);
    if (has_dead_topic(model)) q_set_dead_topic(model->bench, model->dead);
}

static void step(struct model *model)
{
    const struct job *settled = NULL;
    uint32_t what = pick(model, 110);
    if (what < 18)
        do_publish(model);
    else if (what < 38)
        do_consume(model);
    else if (what < 50)
        settled = do_ack(model);
    else if (what < 65)
        settled = do_settle(model);
    else if (what < 80)
        bench_pass(model->bench, what == 79 ? 150000 : pick(model, 500));
    else if (what < 86)
        (void)q_json(model->bench, RK_OP_QUEUE_REDRIVE, "{'topic':'%s','limit':3}",
                     model->dead);
    else if (what < 93)
        (void)relay(model, "t", model->dead);
    else if (what < 96)
        (void)relay(model, model->dead, "t");
    else if (what < 99)
        check_dead_letters(model);
    else if (what >= 104)
        do_delete(model);
    else if (bench_twin() == NULL && what == 99)
        cold_restore(&model->cold);
    else if (bench_twin() == NULL)
        (void)cold_spill(&model->cold, 1 << 20);
    observe(model, settled);
}

static void run(const char *dead)
{
    uint32_t late_acks = 0, deletes = 0;
    for (uint32_t seed = 1; seed <= (bench_twin() != NULL ? TWIN_SEEDS : SEEDS); seed++) {
        struct model *model = calloc(1, sizeof(*model));
        assert_non_null(model);
        cold_init(&model->cold);
        model->bench = model->cold.bench;
        model->dead = dead;
        model->deliveries_max = 1 + seed % 4;
        model->keep_ms = seed % 3 == 0 ? 0 : seed % 3 == 1 ? 60000 : 1000;
        rk_random_init(&model->random, seed);
        set_up(model);
        for (int i = 0; i < STEPS; i++)
            step(model);
        check_dead_letters(model);
        late_acks += model->late_acks;
        deletes += model->deletes;
        cold_fini(&model->cold);
        free(model);
    }
    assert_true(late_acks >= 5);
    assert_int_not_equal(deletes, 0);
}

static void test_with_the_dead_letter_queue_of_the_topic(void **state)
{
    (void)state;
    run("t/dead");
}

static void test_with_a_dead_topic(void **state)
{
    (void)state;
    run("failed");
}

static void test_a_dead_topic_allows_late_acks_for_an_hour(void **state)
{
    struct model *model = calloc(1, sizeof(*model));
    id_text ids[2];
    (void)state;
    assert_non_null(model);
    cold_init(&model->cold);
    model->bench = model->cold.bench;
    model->dead = "failed";
    model->deliveries_max = 1;
    rk_random_init(&model->random, 1);
    set_up(model);
    for (int i = 0; i < 2; i++) {
        q_put(model->bench, "1");
        q_take(model->bench, "t", "1", ids[i]);
    }
    bench_pass(model->bench, q_info(model->bench, "t")->settings.visibility_ms);
    assert_true(relay(model, "t", "failed"));
    bench_pass(model->bench, RK_LATE_ACK_MS - 1000);
    assert_int_equal(q_ack(model->bench, ids[0]), RK_OK);
    bench_pass(model->bench, 2000);
    assert_int_equal(q_ack(model->bench, ids[1]), RK_EGONE);
    assert_true(relay(model, "t", "failed"));
    assert_int_equal(q_info(model->bench, "failed")->ready, 1);
    cold_fini(&model->cold);
    free(model);
}

/* Job 1 times out, and its dead letter in "failed" moves to disk. */
static void bury(struct cold_bench *cold, const struct rk_request *consume, id_text id)
{
    struct rk_request request = *consume;
    struct bench *bench = cold->bench;
    assert_true(q_json(bench, RK_OP_QUEUE_CONFIGURE,
                       "{'topic':'t','deliveries_max':1,'keep_ms':60000}")
                    ->ok);
    q_set_dead_topic(bench, "failed");
    q_put(bench, "1");
    q_keep(id, bench_call_as(bench, &request, 1000, 1)->messages[0].id);
    bench_pass(bench, q_info(bench, "t")->settings.visibility_ms);
    assert_true(q_relay(bench, "t", "failed"));
    if (bench_twin() != NULL) return;
    cold_spill_all(cold, 1 << 20);
    assert_int_equal(cold_totals(cold).all.cold_count, 1);
    cold_restore(cold);
}

static void test_a_refund_recalls_a_letter_from_disk(void **state)
{
    struct bench *bench = ((struct cold_bench *)*state)->bench;
    struct rk_request request = q_consume_request("t", 1);
    id_text id;
    bury(*state, &request, id);
    assert_int_equal(bench_call_as(bench, &request, 1000, 1)->message_count, 0);
    assert_true(q_relay(bench, "t", "failed"));
    assert_true(q_relay(bench, "failed", "t"));
    assert_int_equal(q_info(bench, "failed")->ready, 0);
    q_take(bench, "t", "1", NULL);
}

static void test_purging_a_letter_on_disk_removes_its_job(void **state)
{
    struct bench *bench = ((struct cold_bench *)*state)->bench;
    const struct rk_request request = q_consume_request("t", 1);
    id_text id;
    bury(*state, &request, id);
    assert_true(
        is_text(q_json(bench, RK_OP_QUEUE_JOB, "{'id':'%s'}", id)->job->state, "dead"));
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_PURGE, "failed"), RK_OK);
    bench_pass(bench, 1);
    assert_true(q_relay(bench, "failed", "t"));
    assert_true(
        is_text(q_json(bench, RK_OP_QUEUE_JOB, "{'id':'%s'}", id)->job->state, "removed"));
}

/* Delays a message past its TTL, with a publish, a snooze or a nack. */
static void check_expiry(enum rk_op op, struct rk_message_in in, bool spills)
{
    struct cold_bench cold;
    id_text id;
    cold_init(&cold);
    in.ttl_ms = 600;
    in.group = text_slice("g");
    assert_int_equal(q_publish(cold.bench, "t", "1", in)->status, RK_OK);
    in = (struct rk_message_in){.group = in.group};
    assert_int_equal(q_publish(cold.bench, "t", "2", in)->status, RK_OK);
    if (op != RK_OP_QUEUE_PUBLISH) {
        q_take(cold.bench, "t", "1", id);
        assert_true(q_json(cold.bench, op, "{'id':'%s','delay_ms':3600000}", id)->ok);
    }
    if (spills) (void)cold_spill(&cold, 1 << 20);
    bench_pass(cold.bench, 599);
    assert_int_equal(q_info(cold.bench, "t")->delayed, 1);
    bench_pass(cold.bench, 1);
    assert_int_equal(q_info(cold.bench, "t")->delayed, 0);
    assert_int_equal(q_info(cold.bench, "t")->expired, 1);
    q_take(cold.bench, "t", "2", id);
    cold_fini(&cold);
}

static void test_a_delay_ends_with_the_ttl(void **state)
{
    const struct rk_message_in plain = {0}, delayed = {.delay_ms = 3600000},
                               scheduled = {.deliver_at = UINT64_C(4000000000000)};
    (void)state;
    for (int spills = 0; spills <= (bench_twin() == NULL); spills++) {
        check_expiry(RK_OP_QUEUE_RETURN, plain, spills);
        check_expiry(RK_OP_QUEUE_NACK, plain, spills);
        check_expiry(RK_OP_QUEUE_PUBLISH, delayed, spills);
        check_expiry(RK_OP_QUEUE_PUBLISH, scheduled, spills);
    }
}

/* Retries of a consume keep its delivery in flight, and refund it after a timeout. */
static void check_refund(const char *dead, uint32_t deliveries_max)
{
    struct model *model = calloc(1, sizeof(*model));
    assert_non_null(model);
    cold_init(&model->cold);
    struct bench *bench = model->bench = model->cold.bench;
    model->dead = dead;
    model->deliveries_max = deliveries_max;
    set_up(model);
    q_put(bench, "1");
    struct rk_request request = q_consume_request("t", 1);
    request.details = request.report_failures = true;
    assert_int_equal(bench_call(bench, &request)->message_count, 1);
    const uint64_t seq = bench->seq,
                   visibility_ms = q_info(bench, "t")->settings.visibility_ms;
    for (int i = 0; i < 4; i++) {
        bench_pass(bench, i < 2 ? visibility_ms - 1 : visibility_ms);
        assert_int_equal(bench_call_as(bench, &request, seq, seq)->message_count, i < 2);
        if (bench_twin() == NULL) cold_restore(&model->cold);
    }
    (void)relay(model, "t", dead);
    (void)relay(model, dead, "t");
    assert_int_equal(peek(model, dead)->message_count, 0);
    const struct rk_reply *reply = bench_call(bench, &request);
    assert_int_equal(reply->message_count, 1);
    assert_int_equal(reply->messages[0].deliveries, 1);
    assert_int_equal(reply->messages[0].failures, 0);
    assert_false(reply->messages[0].alone);
    cold_fini(&model->cold);
    free(model);
}

static void test_an_unreceived_delivery_uses_no_attempt(void **state)
{
    (void)state;
    check_refund("t/dead", 2);
    check_refund("t/dead", 1);
    check_refund("failed", 1);
}

/* Returns message 1, whose group also has 2. Message 3 is published before it is due, and 4
 * after. */
static void check_order_after_return(const char *snooze, const char *order, bool spills)
{
    struct cold_bench cold;
    id_text id;
    const struct rk_message_in grouped = {.group = text_slice("g")};
    cold_init(&cold);
    assert_true(q_publish(cold.bench, "t", "1", grouped)->ok);
    assert_true(q_publish(cold.bench, "t", "2", grouped)->ok);
    q_take(cold.bench, "t", "1", id);
    assert_true(q_json(cold.bench, RK_OP_QUEUE_RETURN,
                       "{'id':'%s','delay_ms':60000,'snooze':%s}", id, snooze)
                    ->ok);
    if (spills) (void)cold_spill(&cold, 1 << 20);
    if (bench_twin() == NULL) cold_restore(&cold);
    q_put(cold.bench, "3");
    bench_pass(cold.bench, 60000);
    q_put(cold.bench, "4");
    for (; *order != '\0'; order++) {
        const char data[] = {*order, '\0'};
        q_take(cold.bench, "t", data, id);
        if (bench_twin() == NULL) cold_restore(&cold);
        assert_int_equal(q_ack(cold.bench, id), RK_OK);
    }
    cold_fini(&cold);
}

static void test_a_snooze_goes_behind_the_jobs_that_were_ready_first(void **state)
{
    (void)state;
    for (int spills = 0; spills <= (bench_twin() == NULL); spills++) {
        check_order_after_return("true", "3124", spills);
        check_order_after_return("false", "1234", spills);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_with_the_dead_letter_queue_of_the_topic),
        cmocka_unit_test(test_with_a_dead_topic),
        cmocka_unit_test(test_an_unreceived_delivery_uses_no_attempt),
        cmocka_unit_test(test_a_snooze_goes_behind_the_jobs_that_were_ready_first),
        COLD_TEST(test_a_refund_recalls_a_letter_from_disk),
        COLD_TEST(test_purging_a_letter_on_disk_removes_its_job),
        cmocka_unit_test(test_a_delay_ends_with_the_ttl),
        cmocka_unit_test(test_a_dead_topic_allows_late_acks_for_an_hour)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
