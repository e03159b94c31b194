/* Recovery from a full disk, on nodes whose memory is much larger.
 *
 * A seed stores one kind of data in numbered units. Data that can be evicted must never
 * stop the cluster. Other data is stored until it is rejected. Deleting half of it must
 * then restore full service, including space for more of it. */
#include "overload.h"

#include <inttypes.h>

enum {
    MEMORY_BYTES = 256 << 20,
    DISK_BYTES = 12 << 20,
    UNIT_ITEMS = 8,
    ITEM_BYTES = 16 << 10,
    COUNTER_ITEMS = 64,
    COUNTER_KEY_BYTES = 500,
    UNITS_MAX = 2 * DISK_BYTES / (UNIT_ITEMS * ITEM_BYTES), /* of evictable data */
    PATIENCE_US = 10 * SECOND_US,
    PAUSE_US = 200000,
    DAY_MS = 86400000,
};

enum kind {
    JOB_RESULTS,
    FINISHED_SETS,
    RUNNING_SETS, /* the first kind that cannot be evicted */
    CACHE_ENTRIES,
    COUNTERS,
    MESSAGES,
    KIND_COUNT
};

static const char *const names[KIND_COUNT] = {"job results",  "finished sets",
                                              "running sets", "cache entries",
                                              "counters",     "messages"};

void full_disk_plan(struct sim *sim)
{
    struct plan *plan = &sim->overload->plan;
    plan->memory_bytes = MEMORY_BYTES;
    plan->disk_bytes = DISK_BYTES;
    plan->has_news = false;
    for (uint32_t i = 0; i < HEAVY_TEAMS; i++) {
        struct team plain = {0};
        memcpy(plain.prefix, plan->teams[i].prefix, sizeof(plain.prefix));
        plan->teams[i] = plain;
    }
    sim->config.snapshot_bytes = DISK_BYTES / 16;
    sim->config.segment_bytes = DISK_BYTES / 64;
    sim->config.reserve_bytes = DISK_BYTES / 8;
}

/* Sends the client's request again while it is rejected. False: that has lasted too long.
 */
static bool is_accepted(struct load_client *client)
{
    struct sim *sim = client->sim;
    uint64_t end_us = sim->now_us + PATIENCE_US;
    while (load_call(client, false) != RK_OK) {
        if (!load_is_rejection(client->outcome.status))
            sim_fail(sim, "full disk: %s fails: %s", rk_op_info(client->request.op)->name,
                     client->outcome.text);
        if (sim->now_us > end_us) return false;
        sim_run_until(sim, sim->now_us + PAUSE_US);
    }
    return true;
}

static struct rk_request *begin_on(struct load_client *client, enum rk_op op, uint32_t unit)
{
    struct rk_request *request = load_begin(client, op);
    request->topic = load_name(client, "results");
    if (op == RK_OP_QUEUE_PUBLISH) request->is_bulk = true;
    if (op == RK_OP_JOBSET_OPEN || op == RK_OP_JOBSET_SEAL || op == RK_OP_JOBSET_CANCEL)
        request->name = load_text(client, "%u", unit);
    return request;
}

/* A running set keeps one delayed job. */
static bool store_results(struct load_client *client, enum kind kind, uint32_t unit)
{
    bool has_set = kind != JOB_RESULTS;
    begin_on(client, has_set ? RK_OP_JOBSET_OPEN : RK_OP_QUEUE_CONFIGURE, unit)->keep_ms =
        DAY_MS;
    if (!is_accepted(client)) return false;
    struct rk_request *request = begin_on(client, RK_OP_QUEUE_PUBLISH, unit);
    if (has_set) request->jobset = load_text(client, "%u", unit);
    struct rk_message_in *jobs = load_messages(client, UNIT_ITEMS + (kind == RUNNING_SETS));
    for (uint32_t i = 0; i < request->message_count; i++)
        jobs[i] = (struct rk_message_in){.data = load_value(client, 1),
                                         .delay_ms = i == UNIT_ITEMS ? DAY_MS : 0};
    if (!is_accepted(client)) return false;
    (void)begin_on(client, RK_OP_JOBSET_SEAL, unit);
    if (has_set && !is_accepted(client)) return false;
    for (uint32_t i = 0; i < UNIT_ITEMS; i++) {
        begin_on(client, RK_OP_QUEUE_CONSUME, unit)->visibility_ms = DAY_MS / 24;
        if (!is_accepted(client)) return false;
        load_begin(client, RK_OP_QUEUE_ACK)->value = load_value(client, ITEM_BYTES);
        load_name_held(client, 0);
        if (!is_accepted(client)) return false;
    }
    return true;
}

static bool store_entries(struct load_client *client, enum kind kind, uint32_t unit)
{
    struct rk_request *request = load_begin(client, RK_OP_CACHE_CONFIGURE);
    request->cache = load_name(client, "c%u", unit);
    request->policy = RK_SLICE_LITERAL("none");
    if (kind == CACHE_ENTRIES && !is_accepted(client)) return false;
    for (uint32_t i = 0; i < (kind == COUNTERS ? COUNTER_ITEMS : UNIT_ITEMS); i++) {
        request = load_begin(client, kind == COUNTERS ? RK_OP_CACHE_ADD : RK_OP_CACHE_PUT);
        request->cache = load_name(client, "c%u", unit);
        request->key = load_text(client, "%u", i);
        if (kind == COUNTERS) {
            char *key = rk_arena_alloc(&client->arena, COUNTER_KEY_BYTES);
            memset(key, 'k', COUNTER_KEY_BYTES);
            memcpy(key, request->key.data, request->key.size);
            request->key = rk_slice_of(key, COUNTER_KEY_BYTES);
            request->delta = 1;
        } else {
            request->value = load_value(client, ITEM_BYTES);
        }
        if (!is_accepted(client)) return false;
    }
    return true;
}

static bool store_messages(struct load_client *client, uint32_t unit)
{
    begin_on(client, RK_OP_QUEUE_PUBLISH, unit)->topic = load_name(client, "m%u", unit);
    struct rk_message_in *messages = load_messages(client, UNIT_ITEMS);
    for (uint32_t i = 0; i < UNIT_ITEMS; i++)
        messages[i].data = load_value(client, ITEM_BYTES);
    return is_accepted(client);
}

static bool store(struct load_client *client, enum kind kind, uint32_t unit)
{
    return kind == MESSAGES        ? store_messages(client, unit)
           : kind >= CACHE_ENTRIES ? store_entries(client, kind, unit)
                                   : store_results(client, kind, unit);
}

static bool delete_unit(struct load_client *client, enum kind kind, uint32_t unit)
{
    if (kind == RUNNING_SETS)
        begin_on(client, RK_OP_JOBSET_CANCEL, unit)->keep_ms = 100;
    else if (kind == MESSAGES)
        load_begin(client, RK_OP_QUEUE_PURGE)->topic = load_name(client, "m%u", unit);
    else
        load_begin(client, RK_OP_CACHE_DROP)->cache = load_name(client, "c%u", unit);
    return is_accepted(client);
}

static void expect(struct sim *sim, bool is_served, const char *what)
{
    if (is_served) return;
    check_print_state(sim);
    sim_fail(sim, "full disk: %s: %s: %s", names[sim->seed % KIND_COUNT], what,
             sim->overload->last_rejection);
}

void full_disk_run(struct sim *sim)
{
    enum kind kind = (enum kind)(sim->seed % KIND_COUNT);
    struct load_client *client = sim->overload->admins[0];
    uint32_t count = 0;
    sim_say(sim, "phase: %s fill the disks", names[kind]);
    while ((kind >= RUNNING_SETS || count < UNITS_MAX) && store(client, kind, count))
        count++;
    sim_say(sim, "phase: recovery after %u units", count);
    if (kind < RUNNING_SETS) {
        expect(sim, count == UNITS_MAX, "they do not give way");
    } else {
        expect(sim, count >= UNITS_MAX / 16, "the disk holds too little");
        for (uint32_t unit = 0; unit < (count + 1) / 2; unit++)
            expect(sim, delete_unit(client, kind, unit), "deleting is rejected");
    }
    expect(sim, store(client, kind, count + 1), "no more can be stored");
    sim->overload->phase = PHASE_QUIET;
    admin_try_every_operation(sim, false);
    check_accounts(sim);
}
