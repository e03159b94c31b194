/* The redis engine as the twin of the state machine in the tests of queues: each call is
 * made on both, and their answers must be the same bytes, ids aside, of which each has its
 * own. Redis is a real one; only the time is the test's. */
#include "twin.h"

#include "api/contracts/dead_letter.h"
#include "api/contracts/outbox.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "base/slot.h"
#include "redis/queues/queues_internal.h"

#include <errno.h>
#include <event2/event.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { IDS_MAX = 1 << 16, WAIT_S = 20, RUSH_MS = 1000 };

static const char clock_lua[] =
    "local now_us = tonumber(redis.call('GET', 'test:now')) * 1000\n"
    "local function keep_ms(ms) return string.format('%.0f', ms + 600000) end\n";

/* One for the process; a bench empties it. */
struct twin {
    pid_t server;
    struct event_base *base;
    struct rk_redis_url url;
    struct rk_redis *redis;
    struct rk_store *store;
    struct rk_arena arena;
    struct rk_reply reply; /* of the store, in arena */
    bool has_reply, is_up, is_done;
    uint64_t numbers[IDS_MAX][2]; /* the machine's number of a message, the store's */
    uint32_t number_count;
    uint64_t history; /* the store's, learnt from its ids */
    uint64_t calls;
    int64_t integer;    /* the response to the last command */
    uint64_t failed;    /* for want of memory */
    char position[128]; /* the store's `after` in the last selection */
};

static struct twin *twin;

/* --- the server -------------------------------------------------------------------- */

/* Below those of outgoing connections; the number of the process keeps two tests apart. */
static uint16_t free_port(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    for (uint16_t i = 0; i < 10000; i++) {
        uint16_t port = (uint16_t)(10000 + ((uint32_t)getpid() + i) % 10000);
        int probe = socket(AF_INET, SOCK_STREAM, 0);
        RK_ASSERT(probe >= 0);
        address.sin_port = htons(port);
        bool is_free = bind(probe, (struct sockaddr *)&address, sizeof(address)) == 0;
        (void)close(probe);
        if (is_free) return port;
    }
    RK_ASSERT(!"a port is free");
    return 0;
}

static void server_start(uint16_t port)
{
    char text[8];
    (void)snprintf(text, sizeof(text), "%u", port);
    twin->server = fork();
    RK_ASSERT(twin->server >= 0);
    if (twin->server != 0) return;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)freopen("/dev/null", "w", stdout);
    (void)execlp("redis-server", "redis-server", "--port", text, "--bind", "127.0.0.1",
                 "--save", "", "--appendonly", "no", (char *)NULL);
    perror("redis-server");
    _exit(127);
}

static void run_until(const bool *is_done)
{
    (void)alarm(WAIT_S);
    while (!*is_done)
        twin_run_once();
}

void twin_run_once(void)
{
    RK_ASSERT(event_base_loop(twin->base, EVLOOP_ONCE) == 0);
}

static void on_redis_log(void *context, enum rk_redis_level level, const char *text)
{
    (void)context;
    if (level == RK_REDIS_ERROR) (void)fprintf(stderr, "redis: %s\n", text);
}

static void on_state(void *context, bool is_up)
{
    (void)context;
    twin->is_up = is_up;
}

static void at_end(void)
{
    rk_store_free(twin->store);
    rk_redis_free(twin->redis);
    rk_redis_url_fini(&twin->url);
    event_base_free(twin->base);
    rk_arena_fini(&twin->arena);
    (void)kill(twin->server, SIGTERM);
    (void)waitpid(twin->server, NULL, 0);
    free(twin);
}

static void twin_start(void)
{
    char text[64];
    uint16_t port = free_port();
    twin = calloc(1, sizeof(*twin));
    RK_ASSERT(twin != NULL);
    server_start(port);
    twin->base = event_base_new();
    RK_ASSERT(twin->base != NULL);
    rk_arena_init(&twin->arena);
    (void)snprintf(text, sizeof(text), "redis://127.0.0.1:%u", port);
    enum rk_status status = rk_redis_url_parse(&twin->url, text, NULL);
    RK_ASSERT(status == RK_OK);
    struct rk_redis_options options = {
        .struct_size = sizeof(options),
        .base = twin->base,
        .url = &twin->url,
        .seed = 1,
        .io = {.log = on_redis_log, .state = on_state},
    };
    status = rk_redis_new(&twin->redis, &options, NULL);
    RK_ASSERT(status == RK_OK);
    run_until(&twin->is_up);
    (void)atexit(at_end);
}

static void on_done(void *context, const struct rk_redis_result *result)
{
    (void)context;
    RK_ASSERT(result->status == RK_OK);
    twin->integer = result->reply->integer;
    twin->is_done = true;
}

static void command(const struct rk_slice *args, uint32_t count)
{
    struct rk_redis_command one = {
        .args = args, .arg_count = count, .ask = {.done = on_done}};
    twin->is_done = false;
    RK_ASSERT(rk_redis_send(twin->redis, &one) != 0);
    run_until(&twin->is_done);
}

/* --- the store --------------------------------------------------------------------- */

static void on_reply(void *context, uint64_t number, const struct rk_reply *reply)
{
    struct rk_buf buf;
    (void)context;
    rk_alloc_fail(-1, 0);
    if (twin_is_in_burst()) {
        twin_burst_receive(number, reply);
        return;
    }
    rk_buf_init(&buf);
    rk_reply_encode(&buf, reply);
    struct rk_slice copy = rk_arena_copy(&twin->arena, rk_buf_slice(&buf));
    RK_ASSERT(rk_reply_decode(&twin->reply, copy, &twin->arena) == RK_OK);
    rk_buf_fini(&buf);
    twin->has_reply = true;
}

static const char *on_cluster(void *context)
{
    (void)context;
    return "twin";
}

static bool on_leads(void *context, uint32_t slot)
{
    (void)context;
    (void)slot;
    return true;
}

static uint32_t on_group_of(void *context, uint32_t slot)
{
    (void)context;
    (void)slot;
    return 1;
}

static uint32_t on_common_format(void *context)
{
    const struct bench *bench = context;
    return rk_machine_can_serve(bench->machine) ? RK_STORE_FORMAT : 0;
}

void twin_set_time(const struct bench *bench)
{
    char text[24];
    (void)snprintf(text, sizeof(text), "%llu", (unsigned long long)bench->now);
    struct rk_slice args[] = {RK_SLICE_LITERAL("SET"), RK_SLICE_LITERAL("test:now"),
                              rk_slice_of_string(text)};
    command(args, 3);
}

static void twin_open(struct bench *bench)
{
    if (twin == NULL) twin_start();
    struct rk_slice flush[] = {RK_SLICE_LITERAL("FLUSHALL")};
    command(flush, 1);
    twin_outbox_reset();
    twin_sets_reset();
    twin->number_count = 0;
    twin->history = 0;
    twin_set_time(bench);
    struct rk_store_options options = {
        .struct_size = sizeof(options),
        .base = twin->base,
        .redis = twin->redis,
        .prefix = "",
        .seed = 7,
        .clock = clock_lua,
        .io = {.context = bench,
               .reply = on_reply,
               .log = on_redis_log,
               .cluster = on_cluster,
               .leads = on_leads,
               .group_of = on_group_of,
               .common_format = on_common_format},
    };
    RK_ASSERT(rk_store_new(&twin->store, &options) == RK_OK);
}

static void twin_close(struct bench *bench)
{
    (void)bench;
    /* Redis expires keys by the real clock, which must not overtake the test's. */
    int64_t is_expiring =
        twin_eval("for _, key in ipairs(redis.call('KEYS', '*:table:*')) do\n"
                  "    local left_ms = redis.call('PTTL', key)\n"
                  "    if left_ms >= 0 and left_ms < 300000 then return 1 end\n"
                  "end\n"
                  "return 0");
    RK_ASSERT(!is_expiring);
    rk_store_free(twin->store);
    twin->store = NULL;
}

/* Until the call is answered, and what it set going by the way is done too. */
static void run_store(void)
{
    struct rk_store_stats stats;
    run_until(&twin->has_reply);
    for (;;) {
        rk_store_stats(twin->store, &stats);
        if (stats.open == 0) return;
        twin_run_once();
    }
}

void twin_sweep(struct bench *bench)
{
    twin_set_time(bench);
    run_store();
    rk_buf_reset(&twin->store->queues->sweep_after);
    do {
        rk_sweep(twin->store, rk_store_now());
        run_store();
    } while (twin->store->queues->sweep_after.size != 0);
    twin->store->queues->watching.next_ms = 0;
    rk_watch_tick(twin->store, rk_store_now());
    run_store();
}

int64_t twin_eval(const char *script)
{
    const struct rk_slice args[] = {RK_SLICE_LITERAL("EVAL"), rk_slice_of_string(script),
                                    RK_SLICE_LITERAL("0")};
    command(args, 3);
    return twin->integer;
}

uint64_t twin_lasting_items(void)
{
    return (uint64_t)twin_eval(
        "local sizes = {hash = 'HLEN', zset = 'ZCARD', list = 'LLEN', string = 'EXISTS'}\n"
        "local count = 0\n"
        "for _, key in ipairs(redis.call('KEYS', '*')) do\n"
        "    if redis.call('PTTL', key) == -1 then\n"
        "        count = count + redis.call(sizes[redis.call('TYPE', key).ok], key)\n"
        "    end\n"
        "end\n"
        "return count");
}

void twin_remember(const char *topic, uint64_t number)
{
    rk_topic_numbered(twin->store, rk_topic_make(twin->store, text_slice(topic)), number);
}

void twin_reconnect(void)
{
    rk_store_forget(twin->store);
}

/* --- ids --------------------------------------------------------------------------- */

static struct rk_slice id_print(const struct rk_delivery_id *id)
{
    char text[RK_DELIVERY_ID_SIZE];
    return rk_arena_copy(&twin->arena, rk_slice_of(text, rk_delivery_id_print(text, id)));
}

/* Of one side (0 the machine's, 1 the store's) as the other side has it. */
static uint64_t number_across(uint64_t number, int side)
{
    for (uint32_t i = 0; i < twin->number_count; i++)
        if (twin->numbers[i][side] == number) return twin->numbers[i][!side];
    return (UINT64_C(1) << 40) + 99999999;
}

static struct rk_slice id_across(const struct bench *bench, struct rk_slice text, int side)
{
    struct rk_delivery_id id;
    if (text.size == 0 || rk_delivery_id_parse(&id, text) != RK_OK) return text;
    uint64_t machine = rk_machine_history(bench->machine);
    uint64_t from = side == 0 ? machine : twin->history;
    uint64_t to = side == 0 ? twin->history : machine;
    id.message = number_across(id.message, side);
    id.history = id.history == from ? to : id.history + 1;
    return id_print(&id);
}

/* What was published has a number on either side. */
void twin_learn(struct rk_slice machine, struct rk_slice store)
{
    struct rk_delivery_id ids[2];
    RK_ASSERT(rk_delivery_id_parse(&ids[0], machine) == RK_OK);
    RK_ASSERT(rk_delivery_id_parse(&ids[1], store) == RK_OK);
    RK_ASSERT(ids[0].slot == ids[1].slot);
    twin->history = ids[1].history;
    for (uint32_t i = 0; i < twin->number_count; i++) {
        bool is_known = twin->numbers[i][0] == ids[0].message;
        RK_ASSERT(is_known == (twin->numbers[i][1] == ids[1].message));
        if (is_known) return;
    }
    RK_ASSERT(twin->number_count < IDS_MAX);
    twin->numbers[twin->number_count][0] = ids[0].message;
    twin->numbers[twin->number_count++][1] = ids[1].message;
}

static bool is_id(struct rk_slice text)
{
    struct rk_delivery_id id;
    return rk_delivery_id_parse(&id, text) == RK_OK;
}

/* --- a call ------------------------------------------------------------------------ */

/* The store lists IDs where the machine lists numbers. */
static struct rk_slice notice_across(struct rk_slice topic, struct rk_slice numbers)
{
    struct rk_delivery_id id = {(uint16_t)rk_slot_of_topic(topic), twin->history, 0, 0};
    struct rk_buf out;
    rk_buf_init(&out);
    for (size_t at = 0; at < numbers.size; at += sizeof(uint64_t)) {
        uint64_t number = rk_take_u64(numbers.data + at);
        if (!twin_step_token(&out, number)) {
            id.message = number_across(number, 0);
            rk_buf_append_slice(&out, id_print(&id));
        }
        rk_buf_u8(&out, ' ');
    }
    const struct rk_slice ids = rk_arena_copy(&twin->arena, rk_buf_slice(&out));
    rk_buf_fini(&out);
    return ids;
}

/* Both engines are given the machine's outbox entries. A returning one names a job. */
static void returns_across(const struct bench *bench, struct rk_request *request)
{
    struct rk_message_in *messages =
        rk_arena_calloc(&twin->arena, request->message_count + 1, sizeof(*messages));
    for (uint32_t i = 0; i < request->message_count; i++) {
        messages[i] = request->messages[i];
        struct rk_headers *headers = &messages[i].headers;
        struct rk_letter letter = {0};
        struct rk_slice id =
            rk_identity_take(&letter, rk_headers_last(*headers, RK_HEADER_RETURN));
        if (headers->count == 0) continue;
        size_t size = headers->count * sizeof(*headers->items);
        headers->items = memcpy(rk_arena_alloc(&twin->arena, size), headers->items, size);
        if (id.size != 0) {
            struct rk_buf value = {0};
            rk_buf_append_slice(&value, id_across(bench, id, 0));
            if (letter.identity.size != 0) rk_buf_append_slice(&value, letter.identity);
            headers->items[headers->count - 1].value =
                rk_arena_copy(&twin->arena, rk_buf_slice(&value));
            rk_buf_fini(&value);
        }
        twin_tag_across(*headers, &twin->arena);
        if (rk_is_notice(&messages[i]))
            messages[i].data.bytes = notice_across(request->topic, messages[i].data.bytes);
    }
    request->messages = messages;
}

static bool has_position(const struct rk_request *request)
{
    if (request->op == RK_OP_QUEUE_GROUPS) return true;
    return request->op != RK_OP_QUEUE_CONTROLS && rk_request_has_selector(request);
}

/* Positions are opaque. Each engine continues from its own. */
static void position_across(const struct rk_reply *expected, struct rk_reply *reply)
{
    (void)snprintf(twin->position, sizeof(twin->position), "%.*s", (int)reply->after.size,
                   reply->after.size != 0 ? (const char *)reply->after.data : "");
    if (reply->after.size != 0 && expected->after.size != 0) reply->after = expected->after;
}

/* Texts that are no ids are refused before either engine: their lines are left out. */
static void request_across(const struct bench *bench, struct rk_request *request)
{
    struct rk_slice *ids =
        rk_arena_calloc(&twin->arena, request->ids.count + 1, sizeof(*ids));
    uint32_t count = 0;
    for (uint32_t i = 0; i < request->ids.count; i++)
        if (is_id(request->ids.items[i]))
            ids[count++] = id_across(bench, request->ids.items[i], 0);
    request->ids = (struct rk_strings){ids, count};
    if (RK_HAS(request, ID)) request->id = count > 0 ? ids[0] : request->id;
    request->incarnation = twin_incarnation(request->incarnation);
    if (request->op == RK_OP_DELIVER) returns_across(bench, request);
    if (has_position(request) && request->after.size != 0)
        request->after = rk_slice_of_string(twin->position);
    if (request->op != RK_OP_QUEUE_PEEK && request->op != RK_OP_QUEUE_JOB) return;
    request->id = id_across(bench, request->id, 0);
    request->after = id_across(bench, request->after, 0);
}

static bool has_message_ids(const struct rk_reply *reply)
{
    return reply->op != RK_OP_JOBSET_HASHES;
}

static void reply_across(const struct bench *bench, struct rk_reply *reply)
{
    reply->id = id_across(bench, reply->id, 1);
    for (uint32_t i = 0; has_message_ids(reply) && i < reply->ids.count; i++)
        reply->ids.items[i] = id_across(bench, reply->ids.items[i], 1);
    for (uint32_t i = 0; i < reply->message_count; i++) {
        reply->messages[i].id = id_across(bench, reply->messages[i].id, 1);
        reply->messages[i].message_id = id_across(bench, reply->messages[i].message_id, 1);
    }
    for (uint32_t i = 0; i < reply->result_count; i++)
        reply->results[i].id = id_across(bench, reply->results[i].id, 1);
    for (uint32_t i = 0; i < reply->group_count; i++)
        reply->groups[i].id = id_across(bench, reply->groups[i].id, 1);
    if (reply->job != NULL) {
        struct rk_job_out *job = rk_arena_alloc(&twin->arena, sizeof(*job));
        *job = *reply->job;
        job->replaced_by = id_across(bench, job->replaced_by, 1);
        reply->job = job;
    }
    if (reply->op == RK_OP_QUEUE_PEEK) reply->after = id_across(bench, reply->after, 1);
}

/* The machine's reply without the lines that the twin was not asked for. */
static struct rk_reply expected_of(const struct rk_reply *reply)
{
    struct rk_reply out = *reply;
    out.results =
        rk_arena_calloc(&twin->arena, reply->result_count + 1, sizeof(*out.results));
    out.result_count = 0;
    for (uint32_t i = 0; i < reply->result_count; i++)
        if (is_id(reply->results[i].id))
            out.results[out.result_count++] = reply->results[i];
    if (out.result_count != reply->result_count) {
        bool is_all = true;
        for (uint32_t i = 0; i < out.result_count; i++)
            is_all = is_all && out.results[i].status == RK_OK;
        out.ack = reply->op == RK_OP_QUEUE_ACK && is_all;
        out.ok =
            (reply->op == RK_OP_QUEUE_NACK || reply->op == RK_OP_QUEUE_EXTEND) && is_all;
        out.deleted = reply->op == RK_OP_QUEUE_DELETE && is_all;
    }
    return out;
}

static void print(struct rk_buf *out, const struct rk_reply *reply, bool as_json)
{
    struct rk_arena arena;
    rk_arena_init(&arena);
    enum rk_status status = RK_OK;
    if (as_json)
        status = rk_reply_to_json(out, reply, &arena);
    else
        rk_reply_encode(out, reply);
    RK_ASSERT(status == RK_OK || status == RK_ECONVERT);
    rk_arena_fini(&arena);
}

static bool is_same(const struct rk_reply *expected, const struct rk_reply *reply,
                    bool as_json, bool is_loud)
{
    struct rk_buf bufs[2];
    rk_buf_init(&bufs[0]);
    rk_buf_init(&bufs[1]);
    print(&bufs[0], expected, as_json);
    print(&bufs[1], reply, as_json);
    bool is_equal = rk_slice_is_equal(rk_buf_slice(&bufs[0]), rk_buf_slice(&bufs[1]));
    if (is_loud)
        (void)fprintf(stderr, "machine: %.*s\nredis:   %.*s\n", (int)bufs[0].size,
                      (const char *)bufs[0].data, (int)bufs[1].size,
                      (const char *)bufs[1].data);
    rk_buf_fini(&bufs[0]);
    rk_buf_fini(&bufs[1]);
    return is_equal;
}

/* A topic gives its messages numbers that rise, one a millisecond, and knows by these when
 * they were published: of several at once all but the first seem to be a little younger. */
static void forgive_rush(struct rk_reply *expected, const struct rk_reply *reply)
{
    if (expected->job == NULL || reply->job == NULL) return;
    uint64_t at = expected->job->published_at, seen = reply->job->published_at;
    if (seen < at || seen > at + RUSH_MS) return;
    struct rk_job_out *job = rk_arena_calloc(&twin->arena, 1, sizeof(*job));
    *job = *expected->job;
    job->published_at = seen;
    expected->job = job;
}

/* The same for queue.peek. */
static void forgive_peek(const struct rk_reply *expected, struct rk_reply *reply)
{
    for (uint32_t i = 0; i < reply->message_count && i < expected->message_count; i++) {
        struct rk_delivery_out *seen = &reply->messages[i];
        uint64_t at = expected->messages[i].published_at;
        if (seen->published_at >= at && seen->published_at <= at + RUSH_MS)
            seen->published_at = at;
    }
}

/* Redis has one clock, so its outboxes need not mark which times are delays. */
static struct rk_slice without_delay_marks(struct rk_slice messages)
{
    struct rk_reader in;
    struct rk_buf out;
    rk_reader_init(&in, messages);
    rk_buf_init(&out);
    while (rk_reader_left(&in) != 0) {
        struct rk_message_in message;
        enum rk_status status = rk_message_decode(&message, &in, &twin->arena);
        RK_ASSERT(status == RK_OK);
        message.delay_ms = 0;
        rk_message_encode(&out, &message);
    }
    messages = rk_arena_copy(&twin->arena, rk_buf_slice(&out));
    rk_buf_fini(&out);
    return messages;
}

/* A refusal is what a client sees of it; else all that is in the reply counts. */
static void compare(const struct rk_reply *expected, const struct rk_reply *reply)
{
    struct rk_reply plain = *expected;
    if (plain.op == RK_OP_OUTBOX_READ && plain.value.bytes.size != 0)
        plain.value.bytes = without_delay_marks(plain.value.bytes);
    /* Only the first attempt of a delivery reports duplicates. */
    if (plain.op == RK_OP_DELIVER && getenv("RUKUN_TWIN_FAILS") != NULL &&
        reply->value.bytes.size == 0)
        plain.value = reply->value;
    if (plain.op == RK_OP_QUEUE_REDRIVE)
        plain.is_bulk = reply->is_bulk; /* it has one form */
    expected = &plain;
    if (is_same(expected, reply, expected->status != RK_OK, false)) return;
    (void)fprintf(stderr, "call %llu, %s: two engines, two answers\n",
                  (unsigned long long)twin->calls, rk_op_info(expected->op)->name);
    (void)is_same(expected, reply, true, true);
    RK_ASSERT(!"two answers");
}

static void ask_once(const struct rk_request *request, int64_t fail_after)
{
    twin->has_reply = false;
    twin->calls++;
    rk_alloc_fail(fail_after, 0);
    rk_store_call(twin->store, twin->calls, request);
    run_until(&twin->has_reply);
    rk_alloc_fail(-1, 0);
    run_store();
}

/* With RUKUN_TWIN_FAILS an allocation fails on the way, another one each time. Whatever the
 * store says then, the same request is answered as if nothing had been. */
static void ask_store(const struct rk_request *request)
{
    /* These deliveries end at once, so on both engines a retry has another response. */
    bool is_fleeting = request->op == RK_OP_QUEUE_CONSUME &&
                       RK_HAS(request, VISIBILITY_MS) && request->visibility_ms == 0;
    if (getenv("RUKUN_TWIN_FAILS") != NULL && !is_fleeting) {
        ask_once(request, (int64_t)(twin->calls % 53));
        enum rk_status status = twin->reply.status;
        if (status == RK_ENOMEM || status == RK_EBUSY || status == RK_EIO) twin->failed++;
    }
    ask_once(request, -1);
}

/* The sums have what was due once somebody looked at the topics; what found no memory to be
 * noted is missing until then, too. */
static void ask_store_of_all(const struct rk_request *request)
{
    struct rk_request table;
    rk_request_init(&table, RK_OP_QUEUE_TABLE);
    table.limit = RK_BATCH_MAX;
    table.client = RK_SLICE_LITERAL("c");
    ask_store(request);
    for (int i = 0; i < 2; i++)
        ask_once(&table, -1);
    ask_once(request, -1);
}

const struct rk_reply *twin_store_reply(void)
{
    return &twin->reply;
}

/* Only Redis reads such a topic as empty. */
static bool has_ended_idle(const struct rk_request *request,
                           const struct rk_reply *expected)
{
    const struct rk_slice args[] = {
        RK_SLICE_LITERAL("EVAL"),
        RK_SLICE_LITERAL(
            "return redis.call('ZSCORE', '{q:topics}:idle', ARGV[1]) and 1 or 0"),
        RK_SLICE_LITERAL("0"), request->topic};
    if (expected->status != RK_ENOENT ||
        !rk_slice_is_equal(expected->field, RK_SLICE_LITERAL("topic")))
        return false;
    command(args, 4);
    return twin->integer == 1;
}

/* Compares twin->reply with the machine's response. */
static void check(struct bench *bench, const struct rk_request *request,
                  const struct rk_reply *reply)
{
    for (uint32_t i = 0;
         has_message_ids(reply) && i < reply->ids.count && i < twin->reply.ids.count; i++)
        twin_learn(reply->ids.items[i], twin->reply.ids.items[i]);
    /* These may be the first to name a relayed message. */
    if (reply->op == RK_OP_QUEUE_JOB && reply->id.size != 0 && twin->reply.id.size != 0)
        twin_learn(reply->id, twin->reply.id);
    if (reply->job != NULL && twin->reply.job != NULL &&
        reply->job->replaced_by.size != 0 && twin->reply.job->replaced_by.size != 0)
        twin_learn(reply->job->replaced_by, twin->reply.job->replaced_by);
    for (uint32_t i = 0; i < reply->group_count && i < twin->reply.group_count; i++)
        twin_learn(reply->groups[i].id, twin->reply.groups[i].id);
    twin_outbox_reply(reply, &twin->reply, &twin->arena);
    twin_sets_reply(reply, &twin->reply, &twin->arena);
    if (request->op == RK_OP_SETS_RECLAIM) twin->reply.count = reply->count; /* bytes */
    /* With a filter, only Redis looks beyond a full page for another match. */
    if (request->op == RK_OP_JOBSET_LIST && twin->reply.after.size == 0 &&
        (request->set_state != 0 || request->search.size != 0))
        twin->reply.after = reply->after;
    reply_across(bench, &twin->reply);
    if (has_position(request)) position_across(reply, &twin->reply);
    struct rk_reply expected = expected_of(reply);
    forgive_rush(&expected, &twin->reply);
    forgive_peek(&expected, &twin->reply);
    compare(&expected, &twin->reply);
}

void twin_check(struct bench *bench, const struct rk_reply *expected,
                const struct rk_reply *seen)
{
    twin->has_reply = true;
    run_store();
    twin->reply = *seen;
    check(bench, &(struct rk_request){.op = expected->op}, expected);
}

static void twin_call(struct bench *bench, const struct rk_request *request, uint64_t seq,
                      uint64_t first_unanswered, const struct rk_reply *reply)
{
    if (bench->is_broken || request->op < RK_OP_QUEUE_PUBLISH) return;
    struct rk_request across = *request;
    rk_arena_reset(&twin->arena);
    request_across(bench, &across);
    twin_outbox_request(&across);
    if (request->ids.count != 0 && across.ids.count == 0) return;
    across.client = RK_SLICE_LITERAL("c");
    across.seq = seq;
    across.first_unanswered = first_unanswered;
    if (twin_is_in_burst()) {
        twin_burst_expect(++twin->calls, reply);
        rk_store_call(twin->store, twin->calls, &across);
        return;
    }
    twin_set_time(bench);
    ask_store(&across);
    /* Time went by without a sweep: what became dead letters meanwhile is listed after the
     * first look at it. */
    if (request->op == RK_OP_QUEUE_LIST) ask_store(&across);
    if (has_ended_idle(request, reply)) return;
    if (request->op == RK_OP_QUEUE_STATS) ask_store_of_all(&across);
    check(bench, request, reply);
}

const struct bench_twin *bench_twin(void)
{
    static const struct bench_twin engine = {twin_open, twin_close, twin_call};
    return &engine;
}
