/* The clients of the heavy teams. Under load they follow the plan. In a recovery by
 * consumers, every topic has a worker that acks each message, with the same follow-ups. */
#include "overload.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    BACKOFF_US = 100000,
    IDLE_US = 250000,
    SWEEPER_COUNT = 3,
    LOCKS_AT_ONCE = 100,
    KEYS_AT_ONCE = 500,
    KEY_SIZE = 200,
    MESSAGE_OVERHEAD = 300,
    /* In a recovery no delivery expires, so dead-lettering cannot hide a stuck pipeline. */
    RECOVERY_VISIBILITY_MS = 3600000,
};

static bool is_loading(const struct load_client *client)
{
    return client->sim->overload->phase == PHASE_LOAD;
}

static bool is_draining(const struct load_client *client)
{
    const struct sim_overload *overload = client->sim->overload;
    return overload->phase == PHASE_RECOVERY && overload->plan.remedy == REMEDY_CONSUME;
}

static bool has_ended(const struct load_client *client)
{
    return !is_loading(client) && !is_draining(client);
}

static void send(struct load_client *client)
{
    load_send(client,
              is_loading(client) && sim_chance(client->sim, client->team->keyed_percent));
}

static uint64_t body_size(struct load_client *client)
{
    return sim_between(client->sim, client->team->body_size / 2, client->team->body_size);
}

/* --- producers ----------------------------------------------------------------------- */

static void add_option(struct load_client *client, struct rk_message_in *message)
{
    struct sim *sim = client->sim;
    uint64_t serial = ++sim->overload->serial;
    switch (sim_below(sim, 7)) {
    case 0: message->delay_ms = sim_below(sim, 3000); break;
    case 1: message->ttl_ms = sim_between(sim, 100, 20000); break;
    case 2: message->priority = (uint8_t)sim_below(sim, 10); break;
    case 3: message->group = load_text(client, "g%" PRIu64, serial % 64); break;
    case 4: message->tenant = load_text(client, "t%" PRIu64, serial % 8); break;
    case 5: message->publish_id = load_text(client, "p%" PRIu64, serial); break;
    default:
        message->unique_key = load_text(client, "u%" PRIu64, serial % 512);
        message->unique_scope = (uint8_t)sim_between(sim, 1, RK_UNIQUE_WINDOW);
    }
}

/* After a response, counts what was accepted and pauses. False: it is time to send. */
static bool producer_rests(struct load_client *client, uint64_t bytes)
{
    struct sim_overload *overload = client->sim->overload;
    if (!is_loading(client)) return true;
    if (client->outcome.op == RK_OP_NONE &&
        overload->accepted_bytes < overload->plan.load_bytes)
        return false;
    bool is_accepted = client->outcome.op != RK_OP_NONE && client->outcome.status == RK_OK;
    if (is_accepted) overload->accepted_bytes += bytes;
    load_sleep(client, is_accepted ? client->team->gap_us : BACKOFF_US);
    return true;
}

static void publish(struct load_client *client, const char *topic, uint64_t copy_count)
{
    struct sim *sim = client->sim;
    const struct team *team = client->team;
    uint64_t count = client->request.message_count;
    uint64_t message_size = team->body_size * 3 / 4 + MESSAGE_OVERHEAD;
    if (producer_rests(client, copy_count * count * message_size)) return;
    struct rk_request *request = load_begin(client, RK_OP_QUEUE_PUBLISH);
    count = sim_chance(sim, 70) ? team->batch_count : 1;
    struct rk_message_in *messages = load_messages(client, (uint32_t)count);
    request->topic = load_name(client, "%s", topic);
    request->is_bulk = count > 1;
    for (uint32_t i = 0; i < count; i++) {
        messages[i].data = load_value(client, body_size(client));
        if (sim_chance(sim, team->option_percent)) add_option(client, &messages[i]);
    }
    send(client);
}

static void pipeline_producer(struct load_client *client)
{
    publish(client, "s0", 1);
}

static void fan_out_producer(struct load_client *client)
{
    publish(client, "fan", client->team->subscriber_count);
}

static void cache_writer(struct load_client *client)
{
    if (producer_rests(client, client->request.value.bytes.size)) return;
    struct rk_request *request = load_begin(client, RK_OP_CACHE_PUT);
    request->cache = load_name(client, "c0");
    request->key = load_text(client, "k%" PRIu64, sim_below(client->sim, 4000));
    request->value = load_value(client, 4 * body_size(client));
    send(client);
}

static void lock_hoarder(struct load_client *client)
{
    if (producer_rests(client, 0)) return;
    struct rk_request *request = load_begin(client, RK_OP_LOCK_ACQUIRE);
    request->is_bulk = true;
    request->resource_count = LOCKS_AT_ONCE;
    request->resources =
        rk_arena_calloc(&client->arena, LOCKS_AT_ONCE, sizeof(*request->resources));
    for (uint32_t i = 0; i < LOCKS_AT_ONCE; i++)
        request->resources[i].resource =
            load_name(client, "lock%" PRIu64, ++client->sim->overload->serial);
    request->owner = rk_slice_of_string(client->name);
    request->lease_ms = 3000;
    send(client);
}

/* These requests add no data, but each stored response lists all their keys. */
static void response_hoarder(struct load_client *client)
{
    if (!is_loading(client)) return;
    if (client->outcome.op != RK_OP_NONE) {
        load_sleep(client, client->outcome.status == RK_OK ? 1000 : BACKOFF_US);
        return;
    }
    struct rk_request *request = load_begin(client, RK_OP_CACHE_DELETE);
    struct rk_slice *keys = rk_arena_calloc(&client->arena, KEYS_AT_ONCE, sizeof(*keys));
    for (uint32_t i = 0; i < KEYS_AT_ONCE; i++) {
        char *key = rk_arena_alloc(&client->arena, KEY_SIZE + 1);
        (void)snprintf(key, KEY_SIZE + 1, "%0*u", KEY_SIZE, i);
        keys[i] = rk_slice_of(key, KEY_SIZE);
    }
    request->cache = load_name(client, "c0");
    request->keys = (struct rk_strings){keys, KEYS_AT_ONCE};
    request->is_bulk = true;
    load_send(client, true);
}

static void drawer(struct load_client *client)
{
    enum rk_op op = RK_OP_NONE;
    if (!is_loading(client)) return;
    if (client->outcome.op != RK_OP_NONE) {
        load_sleep(client, 20000);
        return;
    }
    while (!draw_is_possible(op, false))
        op = (enum rk_op)sim_below(client->sim, RK_OP_MAX);
    draw_request(client, op);
    send(client);
}

/* --- consumers ----------------------------------------------------------------------- */

static void consume(struct load_client *client, struct rk_slice topic, uint64_t wait_ms)
{
    struct rk_request *request = &client->request;
    request->topic = topic;
    request->max = HELD_MAX;
    if (is_loading(client) && client->team->batch_count < HELD_MAX)
        request->max = client->team->batch_count;
    request->is_bulk = true;
    request->wait_ms = wait_ms;
    request->visibility_ms =
        is_loading(client) ? PICK(client->sim, 2000, 10000) : RECOVERY_VISIBILITY_MS;
    send(client);
}

/* Only a single ack can have follow-ups. */
static void ack(struct load_client *client, const struct stage *stage)
{
    struct rk_request *request = load_begin(client, RK_OP_QUEUE_ACK);
    bool has_follow_ups = stage != NULL && stage->next_stage != 0;
    load_name_held(client, has_follow_ups ? client->held_count - 1 : 0);
    if (stage != NULL && stage->keep_ms != 0) request->value = load_value(client, 200);
    if (has_follow_ups) {
        uint32_t count = stage->follow_up_count;
        struct rk_message_in *messages = load_messages(client, count);
        for (uint32_t i = 0; i < count; i++) {
            messages[i].topic = load_name(client, "s%u", stage->next_stage);
            messages[i].data = load_value(client, body_size(client) / (count > 1 ? 2 : 1));
        }
        RK_SET(request, PUBLISH);
    }
    send(client);
}

static void nack(struct load_client *client)
{
    struct rk_request *request = load_begin(client, RK_OP_QUEUE_NACK);
    load_name_held(client, 0);
    request->dead = sim_chance(client->sim, 50);
    request->reason = RK_SLICE_LITERAL("the handler failed");
    send(client);
}

/* Forgets the deliveries that were settled. True: the client backs off or has ended. */
static bool consumer_rests(struct load_client *client)
{
    const struct outcome *outcome = &client->outcome;
    if (has_ended(client)) return true;
    if (outcome->op == RK_OP_NONE) return false;
    bool is_settling = outcome->op != RK_OP_QUEUE_CONSUME;
    if (load_is_rejection(outcome->status) || (!is_settling && outcome->status != RK_OK)) {
        load_sleep(client, BACKOFF_US);
        return true;
    }
    if (!is_settling) return false;
    client->held_count -= client->request.ids.count;
    client->sim->overload->progress_us = client->sim->now_us;
    return false;
}

static void worker(struct load_client *client)
{
    const struct stage *stage = &client->team->stages[client->stage];
    enum habit habit = is_loading(client) ? stage->habit : HABIT_FAST;
    if (consumer_rests(client)) return;
    if (habit == HABIT_STALLS) client->held_count = 0;
    bool has_worked = client->outcome.op != RK_OP_NONE;
    if (habit == HABIT_ABSENT || (habit == HABIT_SLOW && has_worked)) {
        load_sleep(client, IDLE_US);
    } else if (client->held_count == 0) {
        (void)load_begin(client, RK_OP_QUEUE_CONSUME);
        consume(client, load_name(client, "s%u", client->stage), 2000);
    } else if (habit == HABIT_FAILS && sim_chance(client->sim, 80)) {
        nack(client);
    } else {
        ack(client, stage);
    }
}

/* Stands for the workers of all subscribers and dead-letter queues of its team. */
static void sweeper(struct load_client *client)
{
    struct sim *sim = client->sim;
    size_t prefix_size = strlen(client->team->prefix);
    uint32_t count = 0;
    if (consumer_rests(client)) return;
    if (client->held_count != 0) {
        ack(client, NULL);
        return;
    }
    const struct rk_topic_line *lines = NULL;
    if (is_draining(client) || client->team->has_sweepers)
        lines = topics_list(sim, client->team->prefix, &count);
    for (uint64_t i = 0, first = sim_below(sim, TOPICS_MAX); i < count; i++) {
        const struct rk_topic_line *line = &lines[(first + i) % count];
        bool is_ready = line->stats.ready != 0 && line->name.data[prefix_size] != 's';
        if (!is_ready && (line->stats.dead == 0 || sim_chance(sim, 50))) continue;
        (void)load_begin(client, RK_OP_QUEUE_CONSUME);
        consume(client,
                load_text(client, "%.*s%s", (int)line->name.size,
                          (const char *)line->name.data, is_ready ? "" : "/dead"),
                0);
        return;
    }
    load_sleep(client, IDLE_US);
}

/* Waits for a topic that never gets a message. */
static void poller(struct load_client *client)
{
    if (consumer_rests(client) || !is_loading(client)) return;
    (void)load_begin(client, RK_OP_QUEUE_CONSUME);
    consume(client, load_name(client, "idle"), PICK(client->sim, 1000, 20000));
}

static void team_start(struct sim *sim, const struct team *team)
{
    struct load_client *first_worker = NULL;
    for (uint32_t at = 0; at < STAGE_COUNT; at++) {
        struct load_client *client = load_client_new(sim, team, worker);
        client->stage = at;
        if (at == 0) first_worker = client;
    }
    for (uint32_t i = 0; i < SWEEPER_COUNT; i++)
        (void)load_client_new(sim, team, sweeper);
    for (uint32_t i = 0; i < team->poller_count; i++) {
        struct load_client *client = load_client_new(sim, team, poller);
        if (i != 0) continue;
        client->sibling = first_worker;
        first_worker->sibling = client;
    }
    for (uint32_t i = 0; i < 2; i++) {
        (void)load_client_new(sim, team, pipeline_producer);
        if (team->subscriber_count != 0) (void)load_client_new(sim, team, fan_out_producer);
        if (team->cache_use != CACHE_UNUSED) (void)load_client_new(sim, team, cache_writer);
    }
    if (team->hoards_locks) (void)load_client_new(sim, team, lock_hoarder);
    if (team->hoards_responses) (void)load_client_new(sim, team, response_hoarder);
    if (team->draws) (void)load_client_new(sim, team, drawer);
}

void teams_start(struct sim *sim)
{
    for (uint32_t i = 0; i < HEAVY_TEAMS; i++)
        team_start(sim, &sim->overload->plan.teams[i]);
}
