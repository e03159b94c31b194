/* The requests of one seed. Each seed has its own mix of operations and message options. */
#include "twins.h"

#include "api/contracts/outbox.h"
#include "base/slot.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum { STEPS = 400, BATCH_MAX = 300, BODY_MAX = 20000 };

const char *const topic_names[TOPIC_COUNT] = {"{t}a",      "{t}b",      "c",
                                              "{t}a/dead", "{t}b/dead", "c/dead"};

struct workload {
    struct twins *twins;
    struct rk_arena arena; /* of one step */
    uint32_t topic_count, key_count, batch_max, body_max, spill_max, time_scale_ms;
    /* Percent of the messages with each option. */
    uint32_t delayed, expiring, prioritized, grouped, with_tenant, unique, with_headers;
    uint32_t limited;   /* percent of the settings that hold messages back */
    uint32_t debounced; /* percent of the unique keys */
    bool has_progress;
    uint64_t serial;
};

#define ONE_OF(twins, ...)                                                                 \
    ((const uint32_t[]){__VA_ARGS__})[below(                                               \
        twins, sizeof((const uint32_t[]){__VA_ARGS__}) / sizeof(uint32_t))]

/* --- values. Each statement draws at most once, so that all compilers run the same seed.
 */

__attribute__((format(printf, 2, 3))) static struct rk_slice text(struct workload *work,
                                                                  const char *format, ...)
{
    char buffer[64];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(buffer, sizeof(buffer), format, arguments);
    va_end(arguments);
    return rk_arena_copy(&work->arena, rk_slice_of_string(buffer));
}

static struct rk_slice any_topic(struct workload *work, uint32_t dead_percent)
{
    uint64_t at = below(work->twins, work->topic_count);
    if (chance(work->twins, dead_percent)) at += TOPIC_COUNT / 2;
    return rk_slice_of_string(topic_names[at]);
}

static uint64_t any_duration(struct workload *work)
{
    uint64_t scale = work->time_scale_ms * ONE_OF(work->twins, 1, 10, 100);
    return 1 + below(work->twins, scale);
}

static const char *id_at(const struct recent_ids *ids, uint64_t age)
{
    if (ids->count == 0) return "none";
    age %= ids->count < IDS_KEPT ? ids->count : IDS_KEPT;
    return ids->texts[(ids->count - 1 - age) % IDS_KEPT];
}

static const char *any_id(struct workload *work, const struct recent_ids *ids)
{
    uint32_t range = ONE_OF(work->twins, 4, 30, IDS_KEPT);
    return id_at(ids, below(work->twins, range));
}

static struct rk_request request_on(enum rk_op op, struct rk_slice topic)
{
    struct rk_request request;
    rk_request_init(&request, op);
    request.topic = topic;
    return request;
}

/* Mostly neighbors, sometimes with repeats. */
static void add_ids(struct workload *work, struct rk_request *request,
                    const struct recent_ids *ids)
{
    struct twins *twins = work->twins;
    uint32_t count = ONE_OF(twins, 1, 2, 5, 30);
    uint64_t age = chance(twins, 60) ? 0 : below(twins, IDS_KEPT);
    request->ids.items = rk_arena_calloc(&work->arena, count, sizeof(struct rk_slice));
    request->ids.count = count;
    request->is_bulk = request->op != RK_OP_QUEUE_REDRIVE;
    for (uint32_t i = 0; i < count; i++)
        request->ids.items[i] =
            text(work, "%s", chance(twins, 80) ? id_at(ids, age + i) : any_id(work, ids));
}

static struct rk_slice any_group(struct workload *work)
{
    return text(work, "g%" PRIu64, below(work->twins, work->key_count));
}

static struct rk_slice any_tenant(struct workload *work)
{
    return text(work, "t%" PRIu64, below(work->twins, 1 + work->key_count % 7));
}

static struct rk_slice any_key(struct workload *work)
{
    return text(work, "u%" PRIu64, below(work->twins, work->key_count));
}

static struct rk_message_in any_message(struct workload *work)
{
    static struct rk_header header = {{(const uint8_t *)"h", 1}, {(const uint8_t *)"v", 1}};
    struct twins *twins = work->twins;
    size_t size = 8 + below(twins, work->body_max);
    uint8_t *body = memset(rk_arena_alloc(&work->arena, size), 'x', size);
    rk_put_u64(body, ++work->serial);
    struct rk_message_in in = {.data = {rk_slice_of(body, size), RK_ENCODING_RAW}};
    if (chance(twins, 10))
        in.data = (struct rk_value){text(work, "%" PRIu64, work->serial), RK_ENCODING_JSON};
    if (chance(twins, work->delayed)) in.delay_ms = any_duration(work);
    if (chance(twins, work->expiring)) in.ttl_ms = 4 * any_duration(work);
    if (chance(twins, work->prioritized)) in.priority = (uint8_t)ONE_OF(twins, 1, 5, 9);
    if (chance(twins, work->grouped)) in.group = any_group(work);
    if (chance(twins, work->with_tenant)) in.tenant = any_tenant(work);
    if (chance(twins, work->with_headers)) in.headers = (struct rk_headers){&header, 1};
    if (chance(twins, work->unique)) {
        in.unique_key = text(work, "u%" PRIu64, below(twins, 20 * work->key_count));
        in.unique_scope =
            (uint8_t)ONE_OF(twins, RK_UNIQUE_QUEUED, RK_UNIQUE_ACKED, RK_UNIQUE_WINDOW);
    }
    if (in.unique_key.size != 0 && chance(twins, work->debounced)) {
        in.unique_key = any_key(work);
        in.unique_scope = RK_UNIQUE_ACKED;
        in.group = RK_SLICE_EMPTY;
        in.replaces = true;
        if (chance(twins, 50)) in.delay_max_ms = in.delay_ms + any_duration(work);
    }
    if (chance(twins, work->unique / 4))
        in.publish_id = text(work, "p%" PRIu64, below(twins, 20 * work->key_count));
    return in;
}

static struct rk_request any_batch(struct workload *work, enum rk_op op)
{
    struct rk_request request = request_on(op, any_topic(work, 0));
    request.is_bulk = true;
    request.message_count = 1 + (uint32_t)below(work->twins, work->batch_max);
    request.messages =
        rk_arena_calloc(&work->arena, request.message_count, sizeof(*request.messages));
    for (uint32_t i = 0; i < request.message_count; i++)
        request.messages[i] = any_message(work);
    return request;
}

/* --- steps */

static void publish(struct workload *work)
{
    struct rk_request request = any_batch(work, RK_OP_QUEUE_PUBLISH);
    twins_call(work->twins, &request);
}

/* What the relay does with the dead letters of a topic that has a dead_topic. */
static void deliver(struct workload *work)
{
    struct rk_request request = any_batch(work, RK_OP_DELIVER);
    for (uint32_t i = 0; i < request.message_count; i++) {
        struct rk_message_in *in = &request.messages[i];
        in->delay_ms = 0;
        in->origin = (struct rk_origin){
            .source = any_topic(work, 0), .stream = 1, .seq = ++work->serial};
        in->origin.is_dead_letter = chance(work->twins, 70);
    }
    twins_call(work->twins, &request);
}

static void consume(struct workload *work)
{
    struct twins *twins = work->twins;
    struct rk_request request = request_on(RK_OP_QUEUE_CONSUME, any_topic(work, 10));
    request.max = chance(twins, 20) ? 0 : 1 + below(twins, work->batch_max);
    request.group_batch = chance(twins, 30);
    request.details = chance(twins, 30);
    request.visibility_ms = chance(twins, 15) ? 0 : 99 + any_duration(work);
    if (chance(twins, 80)) RK_SET(&request, VISIBILITY_MS);
    if (chance(twins, 30)) request.consumer = RK_SLICE_LITERAL("worker");
    twins_call(twins, &request);
}

static void settle(struct workload *work)
{
    struct twins *twins = work->twins;
    enum rk_op op =
        (enum rk_op)ONE_OF(twins, RK_OP_QUEUE_ACK, RK_OP_QUEUE_ACK, RK_OP_QUEUE_NACK,
                           RK_OP_QUEUE_NACK, RK_OP_QUEUE_EXTEND, RK_OP_QUEUE_PROGRESS,
                           RK_OP_QUEUE_RETURN, RK_OP_QUEUE_WAIT_FOR, RK_OP_WAKE);
    struct rk_request request = request_on(op, (struct rk_slice){0});
    add_ids(work, &request, &twins->deliveries);
    if (op == RK_OP_QUEUE_WAIT_FOR) {
        request.ids.count = 1;
        request.id = request.ids.items[0];
        request.is_bulk = false;
        request.to = request.jobset = RK_SLICE_LITERAL("children");
        request.delay_ms = 1 + any_duration(work);
    }
    work->has_progress |= op == RK_OP_QUEUE_PROGRESS;
    if (op == RK_OP_QUEUE_PROGRESS || (op == RK_OP_QUEUE_ACK && chance(twins, 30)))
        request.value = (struct rk_value){RK_SLICE_LITERAL("7"), RK_ENCODING_JSON};
    if (op == RK_OP_QUEUE_ACK || op == RK_OP_QUEUE_EXTEND)
        request.if_in_flight = chance(twins, 15);
    if (op == RK_OP_QUEUE_EXTEND) {
        request.visibility_ms = chance(twins, 15) ? 0 : 99 + any_duration(work);
        RK_SET(&request, VISIBILITY_MS);
    }
    if (op == RK_OP_QUEUE_NACK) {
        request.dead = chance(twins, 35);
        request.delay_ms = chance(twins, 50) ? 0 : any_duration(work);
        if (request.dead) request.delay_ms = 0;
        if (chance(twins, 70)) RK_SET(&request, DELAY_MS);
        if (chance(twins, 40))
            request.reason = text(work, "failed at %" PRIu64, twins->seq);
    }
    twins_call(twins, &request);
}

static void delete_messages(struct workload *work)
{
    struct rk_request request = request_on(RK_OP_QUEUE_DELETE, (struct rk_slice){0});
    add_ids(work, &request, &work->twins->messages);
    twins_call(work->twins, &request);
}

static void redrive(struct workload *work)
{
    struct twins *twins = work->twins;
    struct rk_request request = request_on(RK_OP_QUEUE_REDRIVE, any_topic(work, 30));
    if (chance(twins, 30)) request.to = any_topic(work, 0);
    if (chance(twins, 40))
        add_ids(work, &request, &twins->messages);
    else
        request.limit = ONE_OF(twins, 0, 1, 7);
    twins_call(twins, &request);
}

static void configure(struct workload *work)
{
    struct twins *twins = work->twins;
    struct rk_request request = request_on(RK_OP_QUEUE_CONFIGURE, any_topic(work, 15));
    if (rk_topic_base(request.topic).size == request.topic.size) {
        request.deliveries_max = ONE_OF(twins, 0, 1, 2, 3);
        request.retry_ms = any_duration(work);
        request.dedup_ms = any_duration(work);
    }
    if (chance(twins, work->expiring)) request.ttl_ms = 10 * any_duration(work);
    if (chance(twins, 30)) request.keep_ms = 10 * any_duration(work);
    if (chance(twins, work->limited)) request.messages_max = 1 + below(twins, 300);
    if (chance(twins, work->limited)) request.bytes_max = 1 + below(twins, 200000);
    if (chance(twins, work->limited)) request.in_flight_max = 1 + below(twins, 20);
    if (chance(twins, work->limited)) request.rate_max = 1 + below(twins, 50);
    if (chance(twins, work->limited)) request.tenant_in_flight_max = 1 + below(twins, 5);
    if (chance(twins, work->limited)) request.tenant_rate_max = 1 + below(twins, 20);
    RK_SET(&request, TTL_MS);
    RK_SET(&request, MESSAGES_MAX);
    RK_SET(&request, BYTES_MAX);
    RK_SET(&request, IN_FLIGHT_MAX);
    RK_SET(&request, RATE_MAX);
    RK_SET(&request, TENANT_IN_FLIGHT_MAX);
    RK_SET(&request, TENANT_RATE_MAX);
    twins_call(twins, &request);
}

static void set_dead_topic(struct workload *work)
{
    struct rk_request request = request_on(RK_OP_ROUTES, any_topic(work, 0));
    struct rk_routes routes = {0};
    struct rk_buf encoded = {0};
    if (chance(work->twins, 50)) routes.dead_topic = RK_SLICE_LITERAL("elsewhere");
    rk_routes_encode(&encoded, &routes);
    request.number = ++work->serial;
    request.value = (struct rk_value){rk_buf_slice(&encoded), RK_ENCODING_RAW};
    twins_call(work->twins, &request);
    rk_buf_fini(&encoded);
}

static void administer(struct workload *work)
{
    struct twins *twins = work->twins;
    enum rk_op op =
        (enum rk_op)ONE_OF(twins, RK_OP_QUEUE_PURGE, RK_OP_QUEUE_DROP, RK_OP_QUEUE_PAUSE,
                           RK_OP_QUEUE_RESUME, RK_OP_QUEUE_RESUME, RK_OP_QUEUE_RESUME);
    /* A drop takes an object ID if job records outlast its first step. Progress records end
     * with their messages, which the twins sweep in a different order. */
    if (op == RK_OP_QUEUE_DROP && work->has_progress) op = RK_OP_QUEUE_PURGE;
    struct rk_request request = request_on(op, any_topic(work, 15));
    request.dead = op == RK_OP_QUEUE_PURGE && chance(twins, 30);
    twins_call(twins, &request);
    twins_pass(twins, 0);
}

static void peek(struct workload *work)
{
    struct twins *twins = work->twins;
    struct rk_request request = request_on(RK_OP_QUEUE_PEEK, any_topic(work, 15));
    request.dead = chance(twins, 10);
    if (chance(twins, 25)) {
        request.id = text(work, "%s", any_id(work, &twins->messages));
    } else {
        request.limit = ONE_OF(twins, 1, 3, 20, RK_BATCH_MAX);
        request.state = (uint8_t)ONE_OF(twins, RK_STATE_ANY, RK_STATE_ANY, RK_STATE_READY,
                                        RK_STATE_DELAYED, RK_STATE_IN_FLIGHT);
        if (chance(twins, 50))
            request.after = text(work, "%s", any_id(work, &twins->messages));
    }
    twins_call(twins, &request);
}

static void read_job(struct workload *work)
{
    struct rk_request request = request_on(RK_OP_QUEUE_JOB, (struct rk_slice){0});
    const char *id = any_id(work, &work->twins->messages);
    request.id = rk_slice_of_string(id);
    twins_call(work->twins, &request);
    compare_message_topic(work->twins, id);
}

static void control(struct workload *work)
{
    struct twins *twins = work->twins;
    enum rk_op op = (enum rk_op)ONE_OF(
        twins, RK_OP_QUEUE_PLAN, RK_OP_QUEUE_PAUSE, RK_OP_QUEUE_RESUME, RK_OP_QUEUE_RESUME,
        RK_OP_QUEUE_REMOVE, RK_OP_QUEUE_REDRIVE, RK_OP_QUEUE_PEEK, RK_OP_QUEUE_GROUPS);
    struct rk_request request = request_on(op, any_topic(work, 15));
    if (op == RK_OP_QUEUE_PLAN || (op != RK_OP_QUEUE_GROUPS && chance(twins, 50))) {
        request.tenant = any_tenant(work);
        RK_SET(&request, BY_TENANT);
    } else if (op != RK_OP_QUEUE_GROUPS) {
        request.group = any_group(work);
        RK_SET(&request, BY_GROUP);
    }
    if (op == RK_OP_QUEUE_PLAN) {
        request.in_flight_max = below(twins, 4);
        request.rate_max = chance(twins, 50) ? 0 : 1 + below(twins, 20);
        request.rate_period_ms = request.rate_max != 0 ? ONE_OF(twins, 1000, 60000) : 0;
    } else if (op == RK_OP_QUEUE_PAUSE) {
        request.for_ms = chance(twins, 30) ? 0 : any_duration(work);
    } else if (op != RK_OP_QUEUE_RESUME) {
        request.limit = ONE_OF(twins, 1, 7, RK_BATCH_MAX);
    }
    twins_call(twins, &request);
}

static void find_by_key(struct workload *work)
{
    enum rk_op op = chance(work->twins, 30) ? RK_OP_QUEUE_DELETE : RK_OP_QUEUE_JOB;
    struct rk_request request = request_on(op, any_topic(work, 0));
    request.unique_key = any_key(work);
    RK_SET(&request, BY_KEY);
    if (chance(work->twins, 50)) request.tenant = any_tenant(work);
    twins_call(work->twins, &request);
}

static void read_statistics(struct workload *work)
{
    static const char *const prefixes[] = {"c", "{t}", "{t}a"};
    struct twins *twins = work->twins;
    enum rk_op op = (enum rk_op)ONE_OF(
        twins, RK_OP_QUEUE_INFO, RK_OP_QUEUE_TENANTS, RK_OP_QUEUE_OUTBOX, RK_OP_QUEUE_LIST,
        RK_OP_QUEUE_TABLE, RK_OP_QUEUE_STATS, RK_OP_TOPIC_USAGE, RK_OP_TOPIC_USAGE);
    struct rk_request request = request_on(op, (struct rk_slice){0});
    if (op == RK_OP_QUEUE_INFO || op == RK_OP_QUEUE_TENANTS || op == RK_OP_QUEUE_OUTBOX)
        request.topic = any_topic(work, 20);
    if (op == RK_OP_TOPIC_USAGE)
        request.prefix = rk_slice_of_string(prefixes[below(twins, 3)]);
    twins_call(twins, &request);
}

static void trim(struct workload *work, struct rk_slice topic, struct rk_slice to,
                 uint64_t seq, bool retain)
{
    struct rk_request request = request_on(RK_OP_OUTBOX_TRIM, topic);
    request.to = to;
    request.number = seq;
    request.retain = retain;
    twins_call(work->twins, &request);
    twins_pass(work->twins, 0);
}

/* What the relay does at a source. The seq of an entry is its time in microseconds. */
static void read_and_trim(struct workload *work)
{
    struct twins *twins = work->twins;
    struct rk_request request = request_on(RK_OP_OUTBOX_READ, any_topic(work, 0));
    request.to = chance(twins, 70) ? RK_SLICE_LITERAL("elsewhere") : any_topic(work, 0);
    request.number = chance(twins, 50) ? 0 : (twins->now - any_duration(work)) * 1000;
    request.limit = 1; /* a longer read may end at a page that is not loaded */
    twins_call(twins, &request);
    if (request.number != 0 && chance(twins, 30))
        trim(work, request.topic, request.to, request.number, chance(twins, 30));
}

static void retry(struct workload *work)
{
    twins_retry(work->twins);
}

static void spill(struct workload *work)
{
    for (uint32_t count = ONE_OF(work->twins, 1, 1, 3, 10); count > 0; count--)
        twins_spill(work->twins, 1 + below(work->twins, work->spill_max));
}

static void compact(struct workload *work)
{
    twins_compact(work->twins);
}

static void pass_time(struct workload *work)
{
    twins_pass(work->twins, any_duration(work) / 4);
}

/* A request that overtakes the timers meets messages that are expired but not removed. */
static void consume_late(struct workload *work)
{
    struct twins *twins = work->twins;
    uint64_t due = rk_machine_next_due(twins->plain);
    if (due <= twins->now || due - twins->now > 100 * (uint64_t)work->time_scale_ms) return;
    twins_pass(twins, due - 1 - twins->now);
    twins->now++;
    consume(work);
    twins_pass(twins, 0);
}

static void restart(struct workload *work)
{
    twins_restart(work->twins, chance(work->twins, 20));
}

static void check_all(struct workload *work)
{
    compare_contents(work->twins);
    twins_check_follower(work->twins);
}

/* --- one seed */

static const struct step {
    void (*run)(struct workload *work);
    uint32_t weight;
    bool is_optional; /* some seeds leave it out */
} steps[] = {
    {publish, 30, false},    {consume, 20, false},       {settle, 20, false},
    {spill, 25, false},      {pass_time, 12, false},     {check_all, 3, false},
    {peek, 8, false},        {read_job, 4, false},       {read_statistics, 6, false},
    {deliver, 5, true},      {delete_messages, 5, true}, {redrive, 6, true},
    {configure, 3, true},    {set_dead_topic, 1, true},  {administer, 2, true},
    {retry, 4, true},        {compact, 5, true},         {restart, 1, true},
    {consume_late, 5, true}, {read_and_trim, 6, true},   {control, 12, true},
    {find_by_key, 3, true},
};
enum { STEP_KINDS = sizeof(steps) / sizeof(*steps) };

static void pick_options(struct workload *work)
{
    struct twins *twins = work->twins;
    uint32_t *const percents[] = {&work->delayed,      &work->expiring, &work->prioritized,
                                  &work->grouped,      &work->unique,   &work->with_tenant,
                                  &work->with_headers, &work->debounced};
    for (size_t i = 0; i < sizeof(percents) / sizeof(*percents); i++)
        *percents[i] = ONE_OF(twins, 0, 0, 10, 50, 100);
    work->limited = ONE_OF(twins, 0, 0, 10, 40);
    work->topic_count = ONE_OF(twins, 1, 2, 3);
    work->key_count = ONE_OF(twins, 1, 3, 12, 1000);
    work->time_scale_ms = ONE_OF(twins, 3, 100, 3000);
    work->body_max = chance(twins, 15) ? BODY_MAX : 40;
    work->batch_max = ONE_OF(twins, 1, 3, 3, 12);
    if (work->body_max != BODY_MAX && chance(twins, 4)) work->batch_max = BATCH_MAX;
    work->spill_max = (400 + work->body_max / 2) * ONE_OF(twins, 1, 4, 30, 1000);
}

/* Without messages, nothing of the backlog remains. */
static void drop_all(struct workload *work)
{
    struct rk_backlog_totals totals;
    for (uint32_t i = 0; i < TOPIC_COUNT; i++) {
        struct rk_request request =
            request_on(RK_OP_QUEUE_DROP, rk_slice_of_string(topic_names[i]));
        twins_call(work->twins, &request);
        trim(work, request.topic, RK_SLICE_LITERAL("elsewhere"), UINT64_C(1) << 52, false);
        for (uint32_t to = 0; to < TOPIC_COUNT; to++)
            trim(work, request.topic, rk_slice_of_string(topic_names[to]),
                 UINT64_C(1) << 52, false);
    }
    check_residency(work->twins);
    rk_machine_backlog_totals(work->twins->cold, &totals);
    if (totals.segment_count != 0 ||
        rk_machine_bytes(work->twins->cold) != rk_machine_bytes(work->twins->plain))
        fail("a part of the backlog outlives its messages");
}

void workload_run(struct twins *twins)
{
    struct workload work = {.twins = twins};
    uint32_t weights[STEP_KINDS], weight_sum = 0;
    rk_arena_init(&work.arena);
    pick_options(&work);
    for (uint32_t i = 0; i < STEP_KINDS; i++) {
        weights[i] = steps[i].weight * ONE_OF(twins, 1, 2);
        if (steps[i].is_optional && chance(twins, 30)) weights[i] = 0;
        weight_sum += weights[i];
    }
    for (uint32_t i = 0; i < (work.batch_max == BATCH_MAX ? STEPS / 4 : STEPS); i++) {
        uint64_t pick = below(twins, weight_sum), at = 0;
        for (; pick >= weights[at]; at++)
            pick -= weights[at];
        steps[at].run(&work);
        rk_arena_reset(&work.arena);
        compare_counters(twins);
        check_residency(twins);
    }
    check_all(&work);
    drop_all(&work);
    rk_arena_fini(&work.arena);
}
