/* The log of the three machines, and their snapshots. */
#include "twins.h"

#include "base/hash.h"
#include "state/resources.h"
#include "support/relocator.h"

#include <inttypes.h>
#include <stdio.h>

enum { RESUMES_MAX = 100000, TIMER_ENTRIES_MAX = 100000 };

/* --- the output of a machine */

struct output {
    struct twins *learner; /* if not NULL, it keeps the IDs in the responses */
    struct rk_buf replies;
    uint32_t ready_topics; /* a bit for each topic with an event */
};

static void remember(struct recent_ids *ids, struct rk_slice id)
{
    if (id.size == 0) return;
    (void)snprintf(ids->texts[ids->count++ % IDS_KEPT], RK_DELIVERY_ID_SIZE, "%.*s",
                   (int)id.size, (const char *)id.data);
}

static void on_reply(void *context, struct rk_slice client, uint64_t seq,
                     const struct rk_reply *reply)
{
    struct output *output = context;
    struct twins *twins = output->learner;
    (void)client;
    (void)seq;
    describe_reply(&output->replies, reply);
    if (twins == NULL) return;
    for (uint32_t i = 0; i < reply->ids.count; i++)
        remember(&twins->messages, reply->ids.items[i]);
    for (uint32_t i = 0; i < reply->message_count; i++) {
        remember(&twins->deliveries, reply->messages[i].id);
        remember(&twins->messages, reply->messages[i].message_id);
    }
}

static void on_event(void *context, const struct rk_event *event)
{
    struct output *output = context;
    for (uint32_t i = 0; i < TOPIC_COUNT; i++)
        if (rk_slice_is_equal(event->topic, rk_slice_of_string(topic_names[i])))
            output->ready_topics |= 1u << i;
}

static struct rk_machine_output callbacks_of(struct output *output)
{
    return (struct rk_machine_output){
        .context = output, .reply = on_reply, .event = on_event};
}

static uint64_t digest_of(const struct output *output)
{
    return rk_hash_seeded(rk_buf_slice(&output->replies), output->ready_topics);
}

/* A bit for each topic with a deliverable message. */
static uint32_t deliverable_topics(const struct twins *twins)
{
    uint32_t topics = 0;
    for (uint32_t i = 0; i < TOPIC_COUNT; i++)
        if (rk_machine_ready_count(twins->plain, rk_slice_of_string(topic_names[i])) != 0)
            topics |= 1u << i;
    return topics;
}

/* A waiting consumer must wake up. More events than that do no harm. */
static void compare_events(struct twins *twins, uint32_t plain, uint32_t cold)
{
    uint32_t missed = plain & ~cold & deliverable_topics(twins);
    if (missed != 0)
        fail("no event reports that %s is ready", topic_names[__builtin_ctz(missed)]);
}

/* --- snapshots */

static uint64_t hash_of(struct rk_machine *machine)
{
    uint64_t hash = 0;
    expect_ok(rk_machine_hash(machine, &hash), "hashing");
    return hash;
}

static struct rk_machine *restore(struct twins *twins, const struct rk_buf *records,
                                  uint64_t index)
{
    struct rk_machine *machine = NULL;
    struct rk_reader reader;
    expect_ok(rk_machine_new(&machine, &twins->options), "making a machine");
    rk_reader_init(&reader, rk_buf_slice(records));
    while (rk_reader_left(&reader) != 0) {
        struct rk_slice record = rk_read_blob(&reader);
        if (rk_machine_restore(machine, record) != RK_OK)
            fail("a record of kind \"%s\" is rejected",
                 rk_machine_record_name(machine, record));
    }
    expect_ok(rk_machine_restore_finish(machine, index), "finishing a restore");
    twins->coverage->restores++;
    return machine;
}

static void restart(struct twins *twins, struct rk_machine **machine)
{
    struct rk_buf records;
    bool is_done = false;
    uint64_t hash = hash_of(*machine);
    rk_buf_init(&records);
    expect_ok(rk_machine_snapshot_begin(*machine), "starting a snapshot");
    expect_ok(rk_machine_snapshot_step(*machine, &records, SIZE_MAX, &is_done),
              "a snapshot");
    rk_machine_free(*machine);
    *machine = restore(twins, &records, twins->index);
    rk_buf_fini(&records);
    if (hash_of(*machine) != hash) fail("a restored machine has another hash");
}

static void follow(struct twins *twins, uint64_t index, struct rk_slice entry,
                   uint64_t digest)
{
    struct output output = {0};
    const struct rk_machine_output callbacks = callbacks_of(&output);
    rk_buf_init(&output.replies);
    expect_ok(rk_machine_apply(twins->follower, index, entry, &callbacks),
              "an entry on the follower");
    if (digest_of(&output) != digest)
        fail("the follower has other responses or events at entry %" PRIu64, index);
    rk_buf_fini(&output.replies);
}

/* At the end of the snapshot, the follower starts from it and replays the tail. */
static void snapshot_step(struct twins *twins, size_t budget)
{
    bool is_done = false;
    if (!twins->snapshot.is_running) return;
    expect_ok(
        rk_machine_snapshot_step(twins->cold, &twins->snapshot.records, budget, &is_done),
        "a snapshot step");
    if (!is_done) return;
    rk_machine_snapshot_end(twins->cold);
    twins->snapshot.is_running = false;
    rk_machine_free(twins->follower);
    twins->follower = restore(twins, &twins->snapshot.records, twins->snapshot.index);
    if (hash_of(twins->follower) != twins->snapshot.hash)
        fail("a snapshot taken in steps is not the state at its start");
    memory_store_attach(&twins->follower_store, twins->follower);
    struct rk_reader tail;
    rk_reader_init(&tail, rk_buf_slice(&twins->snapshot.tail));
    for (uint64_t index = twins->snapshot.index + 1; rk_reader_left(&tail) != 0; index++) {
        uint64_t digest = rk_read_u64(&tail);
        follow(twins, index, rk_read_blob(&tail), digest);
    }
}

void twins_check_follower(struct twins *twins)
{
    uint64_t hash = hash_of(twins->cold);
    if (hash_of(twins->follower) != hash) fail("the follower has another hash");
    if (chance(twins, 40)) {
        restart(twins, &twins->follower);
        memory_store_attach(&twins->follower_store, twins->follower);
    }
    if (twins->snapshot.is_running || chance(twins, 50)) return;
    expect_ok(rk_machine_snapshot_begin(twins->cold), "starting a snapshot");
    twins->snapshot.is_running = true;
    twins->snapshot.index = twins->index;
    twins->snapshot.hash = hash;
    rk_buf_reset(&twins->snapshot.records);
    rk_buf_reset(&twins->snapshot.tail);
}

/* --- entries */

static void check_suspended(struct twins *twins, const struct output *output)
{
    uint64_t hash;
    struct rk_backlog_totals totals;
    twins->coverage->suspensions++;
    if (rk_machine_suspended(twins->cold) != twins->index ||
        rk_machine_index(twins->cold) != twins->index - 1)
        fail("a suspended machine reports wrong indexes");
    if (output->replies.size != 0) fail("a suspended entry has responded");
    if (rk_machine_hash(twins->cold, &hash) != RK_EBUSY ||
        rk_machine_snapshot_begin(twins->cold) != RK_EBUSY)
        fail("a suspended machine shows a partly applied entry");
    rk_machine_backlog_totals(twins->cold, &totals);
    if (chance(twins, 30)) snapshot_step(twins, 1 + below(twins, 500));
}

static uint64_t cold_count_of(struct twins *twins)
{
    struct rk_backlog_totals totals;
    rk_machine_backlog_totals(twins->cold, &totals);
    if (totals.all.cold_count > twins->coverage->cold_count_max)
        twins->coverage->cold_count_max = totals.all.cold_count;
    return totals.all.cold_count;
}

/* The entry must complete with a cache of one page, and with its own copy of the data. */
static void apply_cold(struct twins *twins, struct rk_slice entry, struct output *output)
{
    const struct rk_machine_output callbacks = callbacks_of(output);
    struct rk_command command;
    struct rk_buf copy;
    uint64_t cold_count = cold_count_of(twins);
    rk_buf_init(&copy);
    rk_buf_append_slice(&copy, entry);
    relocate_some(twins->cold);
    memory_store_evict(&twins->store, 0);
    enum rk_status status =
        rk_machine_apply(twins->cold, twins->index, rk_buf_slice(&copy), &callbacks);
    if (copy.size != 0) memset(copy.data, 0xdd, copy.size);
    rk_buf_fini(&copy);
    for (uint32_t i = 0; status == RK_PAGE_MISSING && i < RESUMES_MAX; i++) {
        check_suspended(twins, output);
        relocate_some(twins->cold);
        memory_store_evict(&twins->store, 1);
        status = rk_machine_resume(twins->cold, &callbacks);
    }
    expect_ok(status, "an entry on the cold machine");
    if (rk_machine_suspended(twins->cold) != 0) fail("a complete entry is still suspended");
    if (cold_count_of(twins) < cold_count && rk_command_decode(&command, entry) == RK_OK)
        twins->coverage->cold_effects[rk_request_op(command.request)]++;
}

/* Appends one entry to each log. An empty entry is a no-op. Returns the topics with events
 * in `ready_topics`, first for the plain machine. */
static void append(struct twins *twins, struct rk_slice for_plain, struct rk_slice for_cold,
                   uint32_t ready_topics[2])
{
    struct output plain = {.learner = twins}, cold = {0};
    const struct rk_machine_output callbacks = callbacks_of(&plain);
    rk_buf_init(&plain.replies);
    rk_buf_init(&cold.replies);
    twins->index++;
    expect_ok(rk_machine_apply(twins->plain, twins->index, for_plain, &callbacks),
              "an entry on the plain machine");
    apply_cold(twins, for_cold, &cold);
    expect_equal(&plain.replies, &cold.replies, "responses");
    if (twins->is_verbose && plain.replies.size != 0)
        printf("    -> %.600s\n", (const char *)plain.replies.data);
    follow(twins, twins->index, for_cold, digest_of(&cold));
    if (twins->snapshot.is_running) {
        rk_buf_u64(&twins->snapshot.tail, digest_of(&cold));
        rk_buf_blob(&twins->snapshot.tail, for_cold);
        snapshot_step(twins, 1 + below(twins, 500));
    }
    ready_topics[0] |= plain.ready_topics;
    ready_topics[1] |= cold.ready_topics;
    rk_buf_fini(&plain.replies);
    rk_buf_fini(&cold.replies);
}

static void append_command(struct twins *twins, const struct rk_command *command)
{
    struct rk_buf entry;
    uint32_t ready_topics[2] = {0};
    rk_buf_init(&entry);
    rk_command_encode(&entry, command);
    append(twins, rk_buf_slice(&entry), rk_buf_slice(&entry), ready_topics);
    compare_events(twins, ready_topics[0], ready_topics[1]);
    if (command->seq == twins->seq && chance(twins, 20)) {
        rk_buf_reset(&twins->retry);
        rk_buf_append_slice(&twins->retry, rk_buf_slice(&entry));
    }
    rk_buf_fini(&entry);
}

/* Both machines must see the same times, so the one without a request gets an idle one. */
static void append_own(struct twins *twins, const struct rk_buf requests[2],
                       uint32_t ready_topics[2])
{
    struct rk_buf entries[2], idle;
    struct rk_request request = {.op = RK_OP_MACHINE_VERSION, .number = RK_MACHINE_VERSION};
    RK_SET(&request, NUMBER);
    rk_buf_init(&idle);
    rk_request_encode(&idle, &request);
    for (int i = 0; i < 2; i++) {
        const struct rk_command command = {
            .stamp_ms = twins->now,
            .request = rk_buf_slice(requests[i].size != 0 ? &requests[i] : &idle)};
        rk_buf_init(&entries[i]);
        rk_command_encode(&entries[i], &command);
    }
    append(twins, rk_buf_slice(&entries[0]), rk_buf_slice(&entries[1]), ready_topics);
    rk_buf_fini(&entries[0]);
    rk_buf_fini(&entries[1]);
    rk_buf_fini(&idle);
}

void twins_call(struct twins *twins, struct rk_request *request)
{
    struct rk_buf encoded;
    struct rk_api_error error;
    rk_buf_init(&encoded);
    request->has_wide_limits = true;
    if (rk_request_check(request, &error) != RK_OK)
        fail("the test made an invalid request: %s: %s", error.field, error.text);
    if (twins->is_verbose) {
        rk_request_to_json(&encoded, request);
        printf("%" PRIu64 ": %s %.*s\n", twins->now, rk_op_info(request->op)->name,
               encoded.size < 1500 ? (int)encoded.size : 1500, (const char *)encoded.data);
        rk_buf_reset(&encoded);
    }
    twins->coverage->requests++;
    if (rk_op_info(request->op)->is_write) {
        uint64_t seq = ++twins->seq;
        rk_request_encode(&encoded, request);
        append_command(twins,
                       &(struct rk_command){.client = RK_SLICE_LITERAL("c"),
                                            .seq = seq,
                                            .first_unanswered = seq > 12 ? seq - 12 : 1,
                                            .stamp_ms = twins->now,
                                            .request = rk_buf_slice(&encoded)});
    } else {
        compare_query(twins, request);
    }
    rk_buf_fini(&encoded);
}

void twins_retry(struct twins *twins)
{
    struct rk_command command;
    if (rk_command_decode(&command, rk_buf_slice(&twins->retry)) != RK_OK) return;
    if (twins->is_verbose) printf("retry of request %" PRIu64 "\n", command.seq);
    command.stamp_ms = twins->now;
    append_command(twins, &command);
}

void twins_spill(struct twins *twins, uint64_t bytes)
{
    struct rk_buf requests[2] = {0};
    uint32_t ready_topics[2] = {0};
    if (rk_machine_spill_request(twins->cold, bytes, &requests[1])) {
        uint64_t before = cold_count_of(twins);
        append_own(twins, requests, ready_topics);
        if (cold_count_of(twins) <= before) fail("a proposed spill takes no message");
        if (twins->is_verbose)
            printf("spill of %" PRIu64 " messages\n", cold_count_of(twins) - before);
        twins->coverage->spills++;
    }
    rk_buf_fini(&requests[1]);
}

void twins_compact(struct twins *twins)
{
    struct rk_buf requests[2] = {0};
    uint32_t ready_topics[2] = {0};
    struct rk_segment_info segment, next;
    if (!rk_machine_next_segment(twins->cold, 0, &segment)) return;
    if (chance(twins, 50) || !rk_machine_sparse_segment(twins->cold, 0, &segment))
        for (uint64_t seen = 2, at = 0; rk_machine_next_segment(twins->cold, at, &next);
             at = next.id.number)
            if (below(twins, seen++) == 0 || at == 0) segment = next;
    if (twins->is_verbose) printf("compaction of segment %" PRIu64 "\n", segment.id.number);
    rk_compact_request(segment.id.number, &requests[1]);
    append_own(twins, requests, ready_topics);
    if (rk_machine_next_segment(twins->cold, segment.id.number - 1, &next) &&
        next.id.number == segment.id.number)
        fail("a compaction leaves its segment");
    twins->coverage->compactions++;
    rk_buf_fini(&requests[1]);
}

/* Cold messages share timers, so timers that are due together fire in another order. Time
 * therefore stops at each deadline. */
void twins_pass(struct twins *twins, uint64_t ms)
{
    struct rk_machine *machines[2] = {twins->plain, twins->cold};
    struct rk_buf requests[2] = {0};
    /* A message may be ready only between two timers, depending on their order. That needs
     * no event if its topic had other messages. */
    uint32_t ready_topics[2] = {0, deliverable_topics(twins)};
    uint64_t end = twins->now + ms;
    for (uint32_t count = 0;; count++) {
        uint64_t plain = rk_machine_next_due(twins->plain);
        uint64_t cold = rk_machine_next_due(twins->cold);
        uint64_t next = plain < cold ? plain : cold;
        if (next > twins->now) {
            compare_events(twins, ready_topics[0], ready_topics[1]);
            ready_topics[0] = 0;
            ready_topics[1] = deliverable_topics(twins);
            if (next > end) break;
            twins->now = next;
        }
        if (count == TIMER_ENTRIES_MAX) fail("timers keep firing");
        uint32_t due[2];
        for (int i = 0; i < 2; i++) {
            rk_buf_reset(&requests[i]);
            due[i] = rk_machine_due(machines[i], twins->now, 256, &requests[i]);
        }
        if (twins->is_verbose)
            printf("%" PRIu64 ": %u and %u timers\n", twins->now, due[0], due[1]);
        /* Other entries may overtake a proposal. */
        if (due[1] != 0 && chance(twins, 3)) twins_spill(twins, RK_SPILL_BYTES_MAX);
        if (due[1] != 0 && chance(twins, 2)) twins_compact(twins);
        if (due[0] + due[1] != 0) append_own(twins, requests, ready_topics);
    }
    twins->now = end;
    rk_buf_fini(&requests[0]);
    rk_buf_fini(&requests[1]);
}

/* --- the machines */

static void append_internal(struct twins *twins, struct rk_request request)
{
    struct rk_buf encoded;
    rk_buf_init(&encoded);
    expect_ok(rk_request_check(&request, NULL), "an internal request");
    rk_request_encode(&encoded, &request);
    const struct rk_buf requests[2] = {encoded, encoded};
    append_own(twins, requests, (uint32_t[2]){0});
    rk_buf_fini(&encoded);
}

static void start(struct twins *twins)
{
    memory_store_attach(&twins->store, twins->cold);
    memory_store_attach(&twins->follower_store, twins->follower);
    if (rk_machine_history(twins->plain) == 0)
        append_internal(
            twins, (struct rk_request){.op = RK_OP_BIRTH, .history = twins->index + 1});
    rk_machine_lead(twins->plain, twins->now);
    rk_machine_lead(twins->cold, twins->now);
}

void twins_restart(struct twins *twins, bool is_backup)
{
    struct rk_machine **machines[] = {&twins->plain, &twins->cold, &twins->follower};
    if (twins->is_verbose) puts(is_backup ? "restore of a backup" : "restart");
    snapshot_step(twins, SIZE_MAX);
    for (int i = 0; i < 3; i++) {
        restart(twins, machines[i]);
        if (is_backup) expect_ok(rk_machine_retire(*machines[i]), "retiring");
    }
    start(twins);
}

void twins_init(struct twins *twins)
{
    static const uint32_t withheld[] = {0, 10, 50, 100}, steps[] = {0, 0, 1, 3};
    twins->options =
        (struct rk_machine_options){.struct_size = sizeof(twins->options), .group = 1};
    twins->options.step_max = steps[below(twins, 4)];
    twins->now = UINT64_C(1800000000000);
    twins->store.withhold_percent = withheld[below(twins, 4)];
    rk_random_init(&twins->store.random, below(twins, UINT64_MAX));
    expect_ok(rk_machine_new(&twins->plain, &twins->options), "making a machine");
    expect_ok(rk_machine_new(&twins->cold, &twins->options), "making a machine");
    expect_ok(rk_machine_new(&twins->follower, &twins->options), "making a machine");
    rk_machine_check_growth(twins->cold);
    start(twins);
    append_internal(twins, (struct rk_request){.op = RK_OP_MACHINE_VERSION,
                                               .number = RK_MACHINE_VERSION});
}

void twins_fini(struct twins *twins)
{
    rk_machine_free(twins->plain);
    rk_machine_free(twins->cold);
    rk_machine_free(twins->follower);
    memory_store_fini(&twins->store);
    memory_store_fini(&twins->follower_store);
    rk_buf_fini(&twins->retry);
    rk_buf_fini(&twins->snapshot.records);
    rk_buf_fini(&twins->snapshot.tail);
}
