/* One history. The primary machine applies every entry and takes snapshots in small steps
 * meanwhile. The replica is replaced again and again by a machine restored from a snapshot.
 */
#include "generative.h"

#include "base/alloc.h"
#include "base/hash.h"
#include "state/caches/caches.h"
#include "state/locks/locks.h"
#include "state/members.h"
#include "state/resources.h"
#include "state/outbox.h"
#include "support/relocator.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    REQUESTS = 1000,       /* in a history, unless it uses up */
    WORK_MAX = 400 << 20,  /* so many bytes of entries, responses and copied state */
    STATE_MAX = 150 << 20, /* or grows to this size */
    ENTRY_ALLOCATION_MAX = 24 << 20,
    SNAPSHOT_ALLOCATION_MAX = 96 << 20, /* with the old records that a snapshot keeps */
    CHEAP_STATE = 4 << 10,              /* a smaller state is checked after every entry */
    CHEAP_RESPONSE = 64 << 10,          /* a smaller response is also written as JSON */
    DEADLOCKS_VERSION = 6,              /* from which no deadlock stays undetected */
    CONSUME_LIMIT_VERSION = 6,
    DRAIN_ENTRIES_MAX = 1000000,
};

struct history {
    struct rk_random random;
    const struct settings *settings;
    struct totals *totals;
    struct generator *generator;
    struct rk_machine *primary, *replica;
    struct store store;
    struct delivery_watch deliveries;
    uint64_t index, now, work;
    uint32_t pace_ms;      /* the most time between two requests */
    uint32_t spill_share;  /* of 20 proposals by the leader */
    bool is_deadlock_free; /* no wait of an older version is left */
    struct rk_buf entry;
    struct rk_buf retry;    /* an earlier entry of a client */
    struct rk_buf proposal; /* of the machine, not applied yet */
    struct {
        bool is_running;
        uint64_t index, hash;
        struct rk_buf records;
        struct rk_buf tail; /* since it began: digest and bytes of each entry */
    } snapshot;
};

/* --- what a machine puts out */

struct listener {
    struct history *history; /* NULL: only the digest is wanted */
    uint64_t digest;
};

static void digest_bytes(struct listener *listener, struct rk_slice bytes)
{
    listener->digest = rk_hash_seeded(bytes, listener->digest);
}

/* Older versions did not count the headers of the messages that a consume returns. */
static bool is_unlimited(const struct rk_machine *machine, enum rk_op op)
{
    return op == RK_OP_QUEUE_CONSUME && machine->version < CONSUME_LIMIT_VERSION;
}

/* An ack stores its result once for each member of a job set, and admission counts all. */
static uint64_t admitted_set_results(const struct rk_machine *machine,
                                     const struct rk_command *command)
{
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_request request;
    struct rk_growth growth = {0};
    if (rk_request_op(command->request) == RK_OP_QUEUE_ACK &&
        rk_request_decode(&request, command->request, &arena) == RK_OK &&
        request.ids.count > 1)
        rk_machine_growth(machine, command, &request, &growth);
    rk_arena_fini(&arena);
    return growth.purpose == RK_FOR_SET_RESULTS ? growth.bytes : 0;
}

/* A client must be able to read every response. */
static void check_response(struct history *history, const struct rk_reply *reply,
                           size_t size)
{
    history->work += size;
    history->totals->successes[reply->op] += reply->status == RK_OK;
    generator_learn(history->generator, reply);
    if (history->settings->is_verbose)
        printf("    -> %s %s\n", rk_status_text(reply->status), reply->text);
    if (size > RK_ANSWER_MAX && !is_unlimited(history->primary, reply->op))
        fail("a response is larger than clients accept");
    if (size > CHEAP_RESPONSE) return;
    struct rk_buf json;
    struct rk_arena arena;
    struct rk_api_error error;
    rk_buf_init(&json);
    rk_arena_init(&arena);
    if (rk_reply_to_json(&json, reply, &arena) != RK_OK ||
        rk_value_check((struct rk_value){rk_buf_slice(&json), RK_ENCODING_JSON}, &error) !=
            RK_OK)
        fail("a response of %s is not valid JSON", rk_op_info(reply->op)->name);
    rk_arena_fini(&arena);
    rk_buf_fini(&json);
}

static void on_reply(void *context, struct rk_slice client, uint64_t seq,
                     const struct rk_reply *reply)
{
    struct listener *listener = context;
    struct rk_buf encoded;
    allocations_ignore(true);
    rk_buf_init(&encoded);
    rk_buf_blob(&encoded, client);
    rk_buf_varint(&encoded, seq);
    rk_reply_encode(&encoded, reply);
    digest_bytes(listener, rk_buf_slice(&encoded));
    size_t size = encoded.size;
    rk_buf_fini(&encoded);
    struct history *history = listener->history;
    if (history != NULL) {
        check_response(history, reply, size);
        check_deliveries(&history->deliveries, reply, history->now);
    }
    allocations_ignore(false);
}

static void on_pending(void *context, struct rk_slice client, uint64_t seq, uint64_t home)
{
    struct listener *listener = context;
    digest_bytes(listener, client);
    listener->digest = rk_hash_mix(rk_hash_mix(listener->digest, seq), home);
}

static void on_event(void *context, const struct rk_event *event)
{
    struct listener *listener = context;
    const struct rk_slice texts[] = {event->owner, event->session, event->resource,
                                     event->topic, event->cache,   event->key,
                                     event->bytes};
    const uint64_t numbers[] = {event->kind,  event->index,   event->ordinal,
                                event->fence, event->version, event->is_stored};
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++)
        digest_bytes(listener, texts[i]);
    digest_bytes(listener, rk_slice_of(numbers, sizeof(numbers)));
}

/* Returns the digest of the responses and events. */
static uint64_t apply_to(struct history *history, struct rk_machine *machine,
                         uint64_t index, struct rk_slice entry)
{
    struct listener listener = {.history = machine == history->primary ? history : NULL};
    const struct rk_machine_output output = {&listener, on_reply, on_pending, on_event,
                                             NULL};
    bool has_snapshot = machine->snapshot.is_running;
    struct rk_command command;
    uint64_t limit = has_snapshot ? SNAPSHOT_ALLOCATION_MAX : ENTRY_ALLOCATION_MAX;
    if (rk_command_decode(&command, entry) == RK_OK) {
        limit += admitted_set_results(machine, &command);
        if (is_unlimited(machine, rk_request_op(command.request))) limit = 0;
    }
    (void)allocations_watch(limit);
    segments.withhold_percent = machine == history->primary ? 0 : 50;
    enum rk_status status = rk_machine_apply(machine, index, entry, &output);
    while (status == RK_PAGE_MISSING && segments.loaded_count != 0) {
        uint64_t miss_count = segments.miss_count;
        status = rk_machine_resume(machine, &output);
        if (segments.miss_count == miss_count) break;
    }
    segments.withhold_percent = 0;
    memory_store_evict(&segments, 0);
    uint64_t allocated = allocations_watch(0);
    if (status != RK_OK) fail("apply fails: %s", rk_status_text(status));
    if (limit == ENTRY_ALLOCATION_MAX && allocated > history->totals->allocation_max)
        history->totals->allocation_max = allocated;
    history->work += entry.size;
    return listener.digest;
}

/* --- snapshots */

static void replace_replica(struct history *history, struct rk_machine *machine)
{
    rk_machine_free(history->replica);
    history->replica = machine;
    history->totals->restores++;
    history->work += 2 * machine->bytes;
}

static void snapshot_begin(struct history *history)
{
    if (rk_machine_snapshot_begin(history->primary) != RK_OK)
        fail("a snapshot cannot start");
    history->snapshot.is_running = true;
    history->snapshot.index = history->index;
    history->snapshot.hash = state_hash(history->primary);
    rk_buf_reset(&history->snapshot.records);
    rk_buf_reset(&history->snapshot.tail);
}

static void snapshot_step(struct history *history, size_t budget)
{
    bool is_done = false;
    struct rk_buf *records = &history->snapshot.records;
    if (rk_machine_snapshot_step(history->primary, records, budget, &is_done) != RK_OK)
        fail("a snapshot step fails");
    if (!is_done) return;
    rk_machine_snapshot_end(history->primary);
    history->snapshot.is_running = false;
    uint64_t index = history->snapshot.index;
    struct rk_machine *machine =
        state_restore(history->primary, rk_buf_slice(records), index);
    if (state_hash(machine) != history->snapshot.hash)
        fail("a snapshot taken in steps is not the state at its start");
    struct rk_reader tail;
    rk_reader_init(&tail, rk_buf_slice(&history->snapshot.tail));
    while (rk_reader_left(&tail) != 0) {
        uint64_t digest = rk_read_u64(&tail);
        if (apply_to(history, machine, ++index, rk_read_blob(&tail)) != digest)
            fail("a replay after a restore gives other responses or events");
    }
    replace_replica(history, machine);
}

static void check_state(struct history *history)
{
    struct rk_random *random = &history->random;
    if (state_hash(history->primary) != state_hash(history->replica))
        fail("the restored machine has another state");
    check_queues(history->primary);
    check_queues(history->replica);
    check_usage(history->primary, history->replica);
    if (chance(random, 10))
        replace_replica(history, state_copy(history->replica));
    else if (chance(random, 90))
        rk_machine_free(state_copy(history->replica));
    else
        check_backup(history->replica);
    if (history->primary->changes.is_on && chance(random, 20))
        check_store(&history->store, history->primary);
    if (!history->snapshot.is_running && chance(random, 20)) snapshot_begin(history);
    history->work += history->primary->bytes;
}

/* --- entries */

static void append(struct history *history, const struct rk_command *command)
{
    struct rk_machine *primary = history->primary;
    struct rk_random *random = &history->random;
    rk_buf_reset(&history->entry);
    rk_command_encode(&history->entry, command);
    struct rk_slice entry = rk_buf_slice(&history->entry);
    history->index++;
    history->totals->entries++;
    if (history->settings->is_verbose)
        printf("entry %" PRIu64 " at %" PRIu64 ": %s\n", history->index, history->now,
               rk_op_info(rk_request_op(command->request))->name);
    relocate_some(primary);
    struct cache_marks marks = cache_marks_take(primary);
    uint64_t floor = unrelated_floor(primary, command->request);
    delivery_watch_begin(&history->deliveries, primary, command->request);
    uint64_t digest = apply_to(history, primary, history->index, entry);
    check_cache_marks(primary, marks, rk_request_op(command->request));
    if (unrelated_floor(primary, command->request) != floor)
        fail("an invalidation voids the fill tokens of another prefix");
    if (apply_to(history, history->replica, history->index, entry) != digest)
        fail("the restored machine gives other responses or events");
    if (primary->version >= DEADLOCKS_VERSION && primary->locks->totals.waiting == 0)
        history->is_deadlock_free = true;
    if (history->is_deadlock_free) check_no_deadlock(primary);
    if (primary->changes.is_on) store_update(&history->store, primary);
    if (history->snapshot.is_running) {
        rk_buf_u64(&history->snapshot.tail, digest);
        rk_buf_blob(&history->snapshot.tail, entry);
        snapshot_step(history, 1 + below(random, 1 + primary->bytes / 64));
    }
    if (below(random, primary->bytes + 1) < CHEAP_STATE || below(random, 200) == 0)
        check_state(history);
}

static void append_own(struct history *history, struct rk_slice request)
{
    append(history, &(struct rk_command){.stamp_ms = history->now, .request = request});
}

static void append_internal(struct history *history, struct rk_request *request)
{
    struct rk_buf encoded;
    rk_buf_init(&encoded);
    if (rk_request_check(request, NULL) != RK_OK) fail("an internal request is not valid");
    rk_request_encode(&encoded, request);
    append_own(history, rk_buf_slice(&encoded));
    rk_buf_fini(&encoded);
}

/* Random writes rarely fill a cache before another request drops or reconfigures it. */
static void fill_default_cache(struct history *history)
{
    static const uint8_t filler[RK_CACHE_BYTES_MIN / 8 - RK_ENTRY_BYTES - 16];
    struct rk_request request = {.op = RK_OP_CACHE_CONFIGURE,
                                 .bytes_max = RK_CACHE_BYTES_MIN,
                                 .policy = RK_SLICE_LITERAL("none")};
    RK_SET(&request, BYTES_MAX);
    RK_SET(&request, POLICY);
    append_internal(history, &request);
    for (const char *key = "abcdefgh"; *key != '\0'; key++) {
        request = (struct rk_request){
            .op = RK_OP_CACHE_PUT,
            .key = rk_slice_of(key, 1),
            .value = {rk_slice_of(filler, sizeof(filler)), RK_ENCODING_RAW}};
        RK_SET(&request, KEY);
        RK_SET(&request, VALUE);
        append_internal(history, &request);
    }
}

static void raise_version(struct history *history, uint32_t version)
{
    struct rk_request request = {.op = RK_OP_MACHINE_VERSION, .number = version};
    append_internal(history, &request);
    if (version >= 7 && history->primary->group != 0 && chance(&history->random, 25))
        fill_default_cache(history);
}

static void write_request(struct history *history, struct rk_slice request)
{
    struct rk_random *random = &history->random;
    uint64_t seq = history->index + 1;
    const struct rk_command command = {
        .client = generator_client(history->generator),
        .seq = seq,
        .first_unanswered =
            chance(random, 20) ? 0 : seq - below(random, seq < 20 ? seq : 20),
        .stamp_ms = history->now,
        .deadline_ms = chance(random, 50) ? 0 : history->now + below(random, 10000),
        .home = below(random, 3),
        .request = request,
        .is_kept = chance(random, 5),
        .is_held = chance(random, 30)};
    append(history, &command);
    if (!chance(random, 30)) return;
    rk_buf_reset(&history->retry);
    rk_buf_append_slice(&history->retry, rk_buf_slice(&history->entry));
}

static void retry(struct history *history)
{
    struct rk_command command;
    if (rk_command_decode(&command, rk_buf_slice(&history->retry)) != RK_OK) return;
    command.stamp_ms = history->now;
    command.home = below(&history->random, 3);
    append(history, &command);
}

/* These responses also depend on what only one node knows: timers, hits, ranks. */
static bool is_local(enum rk_op op)
{
    return op == RK_OP_LOCK_INFO || op == RK_OP_LOCK_TOP || op == RK_OP_QUEUE_TOP ||
           op == RK_OP_QUEUE_TABLE || op == RK_OP_CACHE_STATS || op == RK_OP_CACHE_TOP;
}

/* A restored machine starts visibility timeouts again, and knows no abandoned waits. */
static void forget_unstored_times(struct rk_reply *reply)
{
    for (uint32_t i = 0; i < reply->listed_count; i++)
        reply->listed[i].abandoned_ms = 0;
    for (uint32_t i = 0; i < reply->message_count; i++)
        if (rk_slice_is_equal(reply->messages[i].state, RK_SLICE_LITERAL("in_flight")))
            reply->messages[i].due_at = 0;
}

static uint64_t read_from(struct history *history, struct rk_machine *machine,
                          const struct rk_request *request)
{
    struct rk_arena arena;
    struct rk_reply reply;
    struct rk_buf packed;
    rk_arena_init(&arena);
    rk_buf_init(&packed);
    usage_count(machine);
    enum rk_status status =
        rk_machine_query(machine, request, history->now, &arena, &reply);
    forget_unstored_times(&reply);
    if (status != RK_OK || rk_reply_to_msgpack(&packed, &reply, &arena) != RK_OK)
        fail("%s fails", rk_op_info(request->op)->name);
    uint64_t digest = rk_hash(rk_buf_slice(&packed));
    if (machine == history->primary) check_response(history, &reply, packed.size);
    rk_buf_fini(&packed);
    rk_arena_fini(&arena);
    return digest;
}

static void print_request(const struct rk_request *request)
{
    struct rk_buf json;
    rk_buf_init(&json);
    rk_request_to_json(&json, request);
    printf("%s %.*s\n", rk_op_info(request->op)->name,
           json.size < 400 ? (int)json.size : 400, (const char *)json.data);
    rk_buf_fini(&json);
}

static void send_request(struct history *history)
{
    struct rk_request request;
    struct rk_slice encoded = generator_draw(history->generator, &request);
    history->totals->requests++;
    history->totals->is_drawn[request.op] = true;
    if (history->settings->is_verbose) print_request(&request);
    if (rk_op_info(request.op)->is_write || request.op == RK_OP_LIMIT_TAKE) {
        write_request(history, encoded);
        return;
    }
    uint64_t digest = read_from(history, history->primary, &request);
    if (read_from(history, history->replica, &request) != digest && !is_local(request.op))
        fail("the restored machine responds differently to %s",
             rk_op_info(request.op)->name);
}

static void propose_backlog(struct history *history, struct rk_machine *leader)
{
    struct rk_segment_info segment;
    uint64_t bytes = UINT64_C(256) << below(&history->random, 15);
    if (chance(&history->random, 85))
        (void)rk_machine_spill_request(leader, bytes, &history->proposal);
    else if (rk_machine_sparse_segment(leader, 0, &segment))
        rk_compact_request(segment.id.number, &history->proposal);
}

static bool is_eligible(void *context, struct rk_slice topic)
{
    (void)topic;
    return chance(context, 80);
}

static void propose_eviction(struct history *history, struct rk_machine *leader)
{
    struct rk_random *random = &history->random;
    struct rk_buf *out = &history->proposal;
    uint64_t bytes = 1 + below(random, 5000);
    switch (below(random, 4)) {
    case 0: (void)rk_machine_evict_caches(leader, 0, bytes, out); break;
    case 1: (void)rk_machine_evict_records(leader, history->now, 0, bytes, out); break;
    case 2: (void)rk_machine_evict_jobs(leader, bytes, is_eligible, random, out); break;
    default: (void)rk_machine_convert_request(leader, bytes, out);
    }
}

/* What a leader does between requests. Other entries may overtake its proposal. */
static void lead(struct history *history)
{
    struct rk_random *random = &history->random;
    struct rk_machine *leader = chance(random, 80) ? history->primary : history->replica;
    struct rk_buf *proposal = &history->proposal;
    if (chance(random, 1)) rk_machine_lead(leader, history->now);
    if (proposal->size == 0) {
        uint64_t task = below(random, 20);
        if (task == 0)
            (void)rk_machine_touch_take(leader, proposal);
        else if (task == 1)
            propose_eviction(history, leader);
        else if (task < 2 + history->spill_share)
            propose_backlog(history, leader);
        else
            (void)rk_machine_due(leader, history->now, chance(random, 50) ? 1 : 256,
                                 proposal);
    }
    if (proposal->size == 0 || chance(random, 30)) return;
    append_own(history, rk_buf_slice(proposal));
    rk_buf_reset(proposal);
}

/* --- the whole history */

static void set_members(struct history *history)
{
    struct rk_member_table table = {
        .version = 1, .next_number = 2, .birth_count = 1, .count = 1};
    struct rk_buf encoded;
    table.rows[0] = (struct rk_member_row){.number = 1,
                                           .name = RK_SLICE_LITERAL("n0"),
                                           .peer = RK_SLICE_LITERAL("localhost:1")};
    rk_buf_init(&encoded);
    rk_member_table_encode(&encoded, &table);
    struct rk_request request = {.op = RK_OP_MEMBERS,
                                 .value = {rk_buf_slice(&encoded), RK_ENCODING_RAW}};
    append_internal(history, &request);
    rk_buf_fini(&encoded);
}

static void begin(struct history *history)
{
    static const uint32_t steps[] = {0, 1, 1, 2, 5}, paces_ms[] = {1, 20, 20, 500, 30000};
    struct rk_random *random = &history->random;
    struct rk_machine_options options = {.struct_size = sizeof(options)};
    options.group = chance(random, 60);
    options.step_max = steps[below(random, 5)];
    history->pace_ms = paces_ms[below(random, 5)];
    history->spill_share = 3 * (uint32_t)below(random, 3);
    history->now = UINT64_C(1800000000000);
    if (rk_machine_new(&history->primary, &options) != RK_OK ||
        rk_machine_new(&history->replica, &options) != RK_OK ||
        (options.group == 0 && rk_machine_changes_all(history->primary) != RK_OK))
        fail("the test is out of memory");
    rk_machine_check_growth(history->primary);
    memory_store_attach(&segments, history->primary);
    memory_store_attach(&segments, history->replica);
    history->generator = generator_new(random, history->primary);
    append_internal(history, &(struct rk_request){.op = RK_OP_BIRTH, .history = 77});
    if (options.group == 0) set_members(history);
    uint32_t newest = history->settings->version;
    uint32_t older = FIRST_VERSION + (uint32_t)below(random, newest - FIRST_VERSION + 1);
    raise_version(history, chance(random, 75) ? newest : older);
    rk_machine_lead(history->primary, history->now);
}

/* Long after the last request, every stepped operation has finished and nobody waits. */
static void drain(struct history *history)
{
    struct rk_machine *primary = history->primary;
    rk_machine_lead(primary, history->now);
    history->now += 2 * (uint64_t)RK_DEADLINE_MAX_MS;
    for (uint32_t i = 0; rk_machine_next_due(primary) <= history->now; i++) {
        if (i == DRAIN_ENTRIES_MAX) fail("timers keep firing although no time passes");
        if (history->work > 2 * (uint64_t)WORK_MAX) return;
        rk_buf_reset(&history->proposal);
        if (rk_machine_due(primary, history->now, 256, &history->proposal) != 0)
            append_own(history, rk_buf_slice(&history->proposal));
    }
    if (primary->locks->totals.waiting != 0) fail("a lock request waits forever");
}

void history_run(uint64_t seed, const struct settings *settings, struct totals *totals)
{
    struct history history = {.settings = settings, .totals = totals};
    struct rk_random *random = &history.random;
    rk_random_init(random, seed);
    begin(&history);
    for (uint32_t i = 0; i < REQUESTS && history.work < WORK_MAX; i++) {
        if (history.primary->bytes > STATE_MAX) break;
        history.now += below(random, history.pace_ms + 1);
        if (below(random, 500) == 0) history.now += RK_KEY_MS;
        if (history.primary->version < settings->version && below(random, 300) == 0)
            raise_version(&history, history.primary->version + 1);
        send_request(&history);
        if (chance(random, 3)) retry(&history);
        lead(&history);
    }
    drain(&history);
    check_state(&history);
    if (history.snapshot.is_running) snapshot_step(&history, SIZE_MAX);
    generator_free(history.generator);
    rk_machine_free(history.primary);
    rk_machine_free(history.replica);
    store_fini(&history.store);
    memory_store_fini(&segments);
    rk_buf_fini(&history.entry);
    rk_buf_fini(&history.retry);
    rk_buf_fini(&history.proposal);
    rk_buf_fini(&history.snapshot.records);
    rk_buf_fini(&history.snapshot.tail);
}
