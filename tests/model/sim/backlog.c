/* A workload that builds backlogs: consumers pause while producers publish in batches.
 *
 *     fifo      plain messages, whose first deliveries are in publish order
 *     mixed     delays, priorities, groups, tenants, unique keys, TTLs and dead letters
 *     scratch   purged now and then
 *     archive   mostly deleted, which leaves sparse segments, and consumed only at the end
 *
 * The body of a message is a function of its number, and is checked on every delivery and
 * peek. Every acknowledged message arrives, unless it was removed on request. */
#include "client.h"

#include "api/delivery_id.h"
#include "base/assert.h"
#include "base/hash.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum topic { FIFO, MIXED, SCRATCH, ARCHIVE, TOPIC_COUNT };
static const char *const topic_names[TOPIC_COUNT] = {"fifo", "mixed", "scratch", "archive"};

enum {
    ITEMS_MAX = 1500,
    BATCH_MAX = 12,
    GROUPS_PER_CLIENT = 2,
    KEEP_EVERY = 7, /* of the archive's messages, one in so many is never deleted */
    BODY_MAX = 16384,
    DRAIN_US = 60000000,
};

enum publish { PUBLISH_OPEN, PUBLISH_OK, PUBLISH_FAILED };

struct item {
    enum publish publish;
    enum topic topic;
    uint8_t priority;
    uint32_t group, tenant; /* 0: none */
    uint32_t previous;      /* the last acknowledged item of its group, plus 1; 0: none */
    bool may_be_removed;    /* by a request that was sent, or by its TTL */
    bool may_be_dead;       /* a dead letter and its redriven copy have new IDs */
    bool is_settled;        /* removed, or perhaps removed, so no client waits for it */
    uint64_t published_us, removed_us; /* when the response arrived; 0: it has not */
    char id[RK_DELIVERY_ID_SIZE];
};

struct held {
    uint32_t count;
    uint32_t items[BATCH_MAX];
    char ids[BATCH_MAX][RK_DELIVERY_ID_SIZE];
};

struct sim_backlog {
    uint32_t item_count;
    uint32_t open_purges;  /* whose outcome is unknown: they may still happen */
    uint64_t fifo_highest; /* the highest message number that a client has received */
    uint32_t group_last[SIM_CLIENTS_MAX * GROUPS_PER_CLIENT + 1]; /* as `previous` */
    struct held held[SIM_CLIENTS_MAX + 2];
    struct item items[ITEMS_MAX];
};

void backlog_init(struct sim *sim)
{
    if (sim->config.backlog.is_on) sim->backlog = sim_alloc(1, sizeof(*sim->backlog));
}

static bool is_open(const struct item *item)
{
    return item->publish == PUBLISH_OK && !item->is_settled;
}

static bool has_open(const struct sim *sim, enum topic topic)
{
    for (uint32_t i = 0; i < sim->backlog->item_count; i++)
        if (sim->backlog->items[i].topic == topic && is_open(&sim->backlog->items[i]))
            return true;
    return false;
}

static void *op_alloc(struct sim_op *op, size_t count, size_t size)
{
    void *memory = rk_arena_calloc(&op->arena, count, size);
    RK_ASSERT(memory != NULL);
    return memory;
}

static struct rk_slice op_copy(struct sim_op *op, const void *data, size_t size)
{
    return rk_slice_of(memcpy(op_alloc(op, size, 1), data, size), size);
}

static struct rk_slice op_label(struct sim_op *op, char letter, uint32_t number)
{
    char text[16];
    return op_copy(op, text, (size_t)snprintf(text, sizeof(text), "%c%u", letter, number));
}

static struct sim_op *topic_op(struct sim_client *client, enum rk_op kind, op_done done,
                               enum topic topic)
{
    struct sim_op *op = op_new(client, kind, done);
    op->place = topic;
    op->request.topic = rk_slice_of_string(topic_names[topic]);
    return op;
}

/* --- messages ------------------------------------------------------------------------ */

static size_t body_fill(const struct sim *sim, uint32_t number, uint8_t out[BODY_MAX])
{
    uint64_t state = rk_hash_mix(sim->seed, number);
    size_t size = 4 + state % sim->config.backlog.body_max;
    RK_ASSERT(size <= BODY_MAX);
    rk_put_u32(out, number);
    for (size_t i = 4; i < size; i++)
        out[i] = (uint8_t)((state >> i % 8 * 8) + i / 8);
    return size;
}

static bool is_label(struct rk_slice text, char letter, uint32_t number)
{
    char label[16] = "";
    if (number != 0) (void)snprintf(label, sizeof(label), "%c%u", letter, number);
    return rk_slice_is_equal(text, rk_slice_of_string(label));
}

static void check_id(struct sim *sim, uint32_t number, struct rk_slice id)
{
    struct item *item = &sim->backlog->items[number];
    RK_ASSERT(id.size < sizeof(item->id));
    if (item->may_be_dead) return;
    if (item->id[0] == '\0') memcpy(item->id, id.data, id.size);
    if (!rk_slice_is_equal(rk_slice_of_string(item->id), id))
        sim_fail(sim, "backlog message %u exists twice", number);
}

/* Checks a message that a consume or peek returned, and returns its number. */
static uint32_t check_message(const struct sim_op *op, const struct rk_delivery_out *out)
{
    struct sim *sim = op->client->sim;
    uint8_t body[BODY_MAX];
    uint32_t number =
        out->message.bytes.size >= 4 ? rk_take_u32(out->message.bytes.data) : UINT32_MAX;
    if (number >= sim->backlog->item_count ||
        !rk_slice_is_equal(out->message.bytes,
                           rk_slice_of(body, body_fill(sim, number, body))))
        sim_fail(sim, "a message of %s has a corrupt body", topic_names[op->place]);
    const struct item *item = &sim->backlog->items[number];
    if (item->publish == PUBLISH_FAILED || item->topic != op->place)
        sim_fail(sim, "backlog message %u must not be in %s", number,
                 topic_names[op->place]);
    if (out->priority != item->priority || !is_label(out->group, 'g', item->group) ||
        !is_label(out->tenant, 't', item->tenant))
        sim_fail(sim, "backlog message %u has another priority, group or tenant", number);
    if (item->removed_us != 0 && item->removed_us < op->start_us)
        sim_fail(sim, "backlog message %u is back after it was removed", number);
    check_id(sim, number, out->message_id);
    return number;
}

/* --- publishing ---------------------------------------------------------------------- */

static void published(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                      const struct rk_reply *reply)
{
    struct sim_backlog *backlog = client->sim->backlog;
    for (uint32_t i = 0; outcome == OP_ANSWERED && i < op->request.message_count; i++) {
        uint32_t number = (uint32_t)op->number + i;
        struct item *item = &backlog->items[number];
        item->publish = reply->status == RK_OK ? PUBLISH_OK : PUBLISH_FAILED;
        if (reply->status != RK_OK) continue;
        RK_ASSERT(reply->ids.count == op->request.message_count);
        check_id(client->sim, number, reply->ids.items[i]);
        item->published_us = client->sim->now_us;
        if (item->group != 0) backlog->group_last[item->group] = number + 1;
    }
}

static void pick_options(struct sim_op *op, struct item *item,
                         struct rk_message_in *message)
{
    struct sim *sim = op->client->sim;
    uint32_t number = (uint32_t)(item - sim->backlog->items);
    if (sim_chance(sim, 25)) message->delay_ms = sim_between(sim, 1, 3000);
    if (sim_chance(sim, 30))
        item->priority = message->priority = (uint8_t)sim_below(sim, 10);
    if (sim_chance(sim, 15)) {
        message->unique_key = op_label(op, 'u', number);
        message->unique_scope = RK_UNIQUE_ACKED;
    }
    if (sim_chance(sim, 10)) {
        message->ttl_ms = message->delay_ms + sim_between(sim, 100, 5000);
        item->may_be_removed = item->is_settled = true;
    }
    if (sim_chance(sim, 35)) {
        item->group = 1 + op->client->at * GROUPS_PER_CLIENT +
                      (uint32_t)sim_below(sim, GROUPS_PER_CLIENT);
        message->group = op_label(op, 'g', item->group);
        item->previous = sim->backlog->group_last[item->group];
        for (uint32_t i = (uint32_t)op->number; i < number; i++)
            if (sim->backlog->items[i].group == item->group) item->previous = i + 1;
    }
    /* Old nodes do not know tenants. */
    if (!sim_programs_are_mixed(sim) && sim_chance(sim, 40)) {
        item->tenant = 1 + (item->group != 0 ? item->group : number) % 3;
        message->tenant = op_label(op, 't', item->tenant);
    }
}

static void publish(struct sim_client *client, enum topic topic)
{
    struct sim *sim = client->sim;
    struct sim_backlog *backlog = sim->backlog;
    struct sim_op *op = topic_op(client, RK_OP_QUEUE_PUBLISH, published, topic);
    uint32_t count = (uint32_t)sim_between(sim, 1, BATCH_MAX);
    uint8_t body[BODY_MAX];
    op->number = backlog->item_count;
    op->request.messages = op_alloc(op, count, sizeof(*op->request.messages));
    op->request.message_count = count;
    op->request.is_bulk = true;
    for (uint32_t i = 0; i < count; i++) {
        struct rk_message_in *message = &op->request.messages[i];
        struct item *item = &backlog->items[backlog->item_count];
        message->data.bytes =
            op_copy(op, body, body_fill(sim, backlog->item_count++, body));
        message->data.encoding = RK_ENCODING_RAW;
        item->topic = topic;
        if (topic == MIXED) pick_options(op, item, message);
        if (topic == SCRATCH && backlog->open_purges != 0)
            item->may_be_removed = item->is_settled = true;
    }
    op_send(op);
}

/* --- consuming ----------------------------------------------------------------------- */

static void check_group_order(struct sim *sim, uint32_t number)
{
    const struct item *items = sim->backlog->items;
    for (uint32_t at = items[number].previous; at != 0; at = items[at - 1].previous)
        if (!items[at - 1].may_be_removed && !items[at - 1].may_be_dead)
            sim_fail(sim, "backlog message %u overtakes message %u of its group", number,
                     at - 1);
}

/* op->floor: the highest message number that any client had before the request. */
static void check_fifo(struct sim_op *op, const struct rk_delivery_out *out)
{
    struct sim *sim = op->client->sim;
    struct rk_delivery_id id;
    RK_ASSERT(rk_delivery_id_parse(&id, out->id) == RK_OK);
    if (id.message <= op->extra || (out->attempt == 1 && id.message < op->floor))
        sim_fail(sim, "backlog message %u is delivered out of order",
                 rk_take_u32(out->message.bytes.data));
    op->extra = id.message;
    if (sim->backlog->fifo_highest < id.message) sim->backlog->fifo_highest = id.message;
}

static void consumed(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                     const struct rk_reply *reply)
{
    struct sim *sim = client->sim;
    struct held *held = &sim->backlog->held[client->at];
    if (outcome != OP_ANSWERED || reply->status != RK_OK) return;
    RK_ASSERT(reply->message_count <= BATCH_MAX);
    for (held->count = 0; held->count < reply->message_count; held->count++) {
        const struct rk_delivery_out *out = &reply->messages[held->count];
        uint32_t number = check_message(op, out);
        sim_say(sim, "%s: backlog message %u, attempt %u", client->name, number,
                out->attempt);
        check_group_order(sim, number);
        if (op->place == FIFO) check_fifo(op, out);
        held->items[held->count] = number;
        (void)snprintf(held->ids[held->count], RK_DELIVERY_ID_SIZE, "%.*s",
                       (int)out->id.size, (const char *)out->id.data);
        sim->counts.bodies++;
    }
}

static void consume(struct sim_client *client, enum topic topic)
{
    struct sim *sim = client->sim;
    struct sim_op *op = topic_op(client, RK_OP_QUEUE_CONSUME, consumed, topic);
    op->floor = sim->backlog->fifo_highest;
    op->request.max = sim->is_draining ? BATCH_MAX : sim_between(sim, 2, BATCH_MAX);
    op->request.is_bulk = true;
    op->request.wait_ms = sim_below(sim, 2) * 100;
    op->request.visibility_ms = sim_between(sim, 200, 1500);
    RK_SET(&op->request, MAX);
    RK_SET(&op->request, WAIT_MS);
    RK_SET(&op->request, VISIBILITY_MS);
    op_send(op);
}

/* --- acks, nacks and deletes --------------------------------------------------------- */

static void removed(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                    const struct rk_reply *reply)
{
    struct sim *sim = client->sim;
    for (uint32_t i = 0; i < op->request.ids.count; i++) {
        struct item *item = &sim->backlog->items[op->numbers[i]];
        if (outcome == OP_UNKNOWN) item->is_settled = true;
        if (outcome == OP_UNKNOWN || i >= reply->result_count ||
            reply->results[i].status != RK_OK)
            continue;
        item->is_settled = true;
        if (item->removed_us == 0) item->removed_us = sim->now_us;
    }
}

static void ignored(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                    const struct rk_reply *reply)
{
    (void)client;
    (void)op;
    (void)outcome;
    (void)reply;
}

static struct sim_op *ids_op(struct sim_client *client, enum rk_op kind)
{
    struct sim_op *op = op_new(client, kind, kind == RK_OP_QUEUE_NACK ? ignored : removed);
    op->request.ids.items = op_alloc(op, BATCH_MAX, sizeof(*op->request.ids.items));
    op->numbers = op_alloc(op, BATCH_MAX, sizeof(*op->numbers));
    op->request.is_bulk = true;
    return op;
}

static void ids_add(struct sim_op *op, uint32_t number, const char *id)
{
    struct item *item = &op->client->sim->backlog->items[number];
    op->numbers[op->request.ids.count] = number;
    op->request.ids.items[op->request.ids.count++] = op_copy(op, id, strlen(id));
    if (op->request.op != RK_OP_QUEUE_NACK) item->may_be_removed = true;
    if (op->request.dead) item->may_be_dead = true;
}

/* False: the client abandons its deliveries, or settles them late. */
static bool settle(struct sim_client *client, struct held *held)
{
    struct sim *sim = client->sim;
    uint64_t pick = sim->is_draining ? 100 : sim_below(sim, 100);
    if (pick < 10) held->count = 0;
    if (pick < 30) return false;
    struct sim_op *op = ids_op(client, pick < 55 ? RK_OP_QUEUE_NACK : RK_OP_QUEUE_ACK);
    op->request.dead = pick < 45 && sim->backlog->items[held->items[0]].topic == MIXED;
    if (pick < 55 && !op->request.dead) {
        op->request.delay_ms = sim_below(sim, 1500);
        RK_SET(&op->request, DELAY_MS);
    }
    for (uint32_t i = 0; i < held->count; i++)
        ids_add(op, held->items[i], held->ids[i]);
    held->count = 0;
    op_send(op);
    return true;
}

static void delete_some(struct sim_client *client, enum topic topic)
{
    struct sim *sim = client->sim;
    struct sim_op *op = NULL;
    uint32_t count = sim->backlog->item_count, from = (uint32_t)sim_below(sim, count + 1);
    for (uint32_t i = 0; i < count && (op == NULL || op->request.ids.count < BATCH_MAX);
         i++) {
        uint32_t number = (from + i) % count;
        const struct item *item = &sim->backlog->items[number];
        if (item->topic != topic || !is_open(item) || item->may_be_dead ||
            number % KEEP_EVERY == 0)
            continue;
        if (op == NULL) op = ids_op(client, RK_OP_QUEUE_DELETE);
        ids_add(op, number, item->id);
    }
    if (op != NULL) op_send(op);
}

/* --- whole topics -------------------------------------------------------------------- */

static void purged(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                   const struct rk_reply *reply)
{
    struct sim *sim = client->sim;
    if (outcome != OP_ANSWERED) return;
    sim->backlog->open_purges--;
    for (uint32_t i = 0; reply->status == RK_OK && i < sim->backlog->item_count; i++) {
        struct item *item = &sim->backlog->items[i];
        if (item->topic == SCRATCH && item->removed_us == 0 && item->published_us != 0 &&
            item->published_us < op->start_us)
            item->removed_us = sim->now_us;
    }
}

static void purge(struct sim_client *client)
{
    struct sim_backlog *backlog = client->sim->backlog;
    backlog->open_purges++;
    for (uint32_t i = 0; i < backlog->item_count; i++)
        if (backlog->items[i].topic == SCRATCH)
            backlog->items[i].may_be_removed = backlog->items[i].is_settled = true;
    op_send(topic_op(client, RK_OP_QUEUE_PURGE, purged, SCRATCH));
}

static void redrive(struct sim_client *client)
{
    struct sim_op *op = topic_op(client, RK_OP_QUEUE_REDRIVE, ignored, MIXED);
    op->request.limit = sim_between(client->sim, 1, 40);
    RK_SET(&op->request, LIMIT);
    op_send(op);
}

static void peeked(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                   const struct rk_reply *reply)
{
    struct sim *sim = client->sim;
    const struct item *item = &sim->backlog->items[op->number];
    if (outcome != OP_ANSWERED) return;
    for (uint32_t i = 0; reply->status == RK_OK && i < reply->message_count; i++) {
        (void)check_message(op, &reply->messages[i]);
        sim->counts.bodies++;
    }
    if (op->request.id.size != 0 && reply->status != RK_OK && !item->may_be_removed &&
        !item->may_be_dead)
        sim_broken(sim, SIM_RULE_KEPT, "%s does not find backlog message %" PRIu64,
                   rk_op_info(op->request.op)->name, op->number);
}

/* Looks up one message, the messages after it, or the first ones of its topic. */
static void peek(struct sim_client *client)
{
    struct sim *sim = client->sim;
    uint32_t number = (uint32_t)sim_below(sim, sim->backlog->item_count + 1);
    const struct item *item = &sim->backlog->items[number];
    uint64_t pick = sim_below(sim, 100);
    if (item->publish != PUBLISH_OK || item->id[0] == '\0') return;
    struct sim_op *op = topic_op(client, pick < 20 ? RK_OP_QUEUE_JOB : RK_OP_QUEUE_PEEK,
                                 peeked, item->topic);
    op->number = number;
    if (pick < 5) {
        op->request.wait_ms = 100 * (pick + 1);
        RK_SET(&op->request, WAIT_MS);
    }
    if (pick < 50) {
        op->request.id = op_text(op, "%s", item->id);
    } else {
        if (pick < 75) op->request.after = op_text(op, "%s", item->id);
        op->request.dead = pick >= 75 && item->may_be_dead;
        op->request.limit = sim_between(sim, 1, 50);
        RK_SET(&op->request, LIMIT);
    }
    op_send(op);
}

/* --- the workload -------------------------------------------------------------------- */

static void drain_next(struct sim_client *client)
{
    struct sim *sim = client->sim;
    enum topic topic = (enum topic)sim_below(sim, ARCHIVE);
    for (int i = 0; i < ARCHIVE && !has_open(sim, topic); i++)
        topic = (topic + 1) % ARCHIVE;
    if (!has_open(sim, topic)) return;
    if (topic == MIXED && sim_chance(sim, 15))
        redrive(client);
    else
        consume(client, topic);
}

bool backlog_next(struct sim_client *client)
{
    struct sim *sim = client->sim;
    struct sim_backlog *backlog = sim->backlog;
    if (backlog == NULL || sim_chance(sim, 40)) return false;
    struct held *held = &backlog->held[client->at];
    if (held->count != 0) return settle(client, held);
    /* The script needs a backlog that arises while its late node is down, and stays. */
    if (sim->expected == SIM_QUORUM_NEEDS_REFETCH &&
        sim->counts.situations[sim->expected] == 0) {
        if (!sim_node_is_up(&sim->nodes[0]) &&
            backlog->item_count + BATCH_MAX < sim->config.backlog.messages_max)
            publish(client, ARCHIVE);
        return client->op != NULL;
    }
    /* Consumers are down for two of every three periods. */
    bool has_consumers = sim->now_us / sim->config.backlog.period_us % 3 == 0;
    enum topic topic = (enum topic)sim_below(sim, TOPIC_COUNT);
    uint64_t pick = sim_below(sim, 100);
    if (sim->is_draining)
        drain_next(client);
    else if (has_consumers && topic != ARCHIVE && sim_chance(sim, 80))
        consume(client, topic);
    else if (pick < 55 &&
             backlog->item_count + BATCH_MAX < sim->config.backlog.messages_max)
        publish(client, topic);
    else if (pick >= 55 && pick < 75)
        delete_some(client, pick < 70 ? ARCHIVE : topic);
    else if (pick >= 75 && pick < 94)
        peek(client);
    else if (pick >= 94 && pick < 98)
        redrive(client);
    else if (pick >= 98)
        purge(client);
    return client->op != NULL;
}

bool backlog_is_done(const struct sim *sim)
{
    for (int topic = 0; sim->backlog != NULL && topic < ARCHIVE; topic++)
        if (has_open(sim, (enum topic)topic)) return false;
    return true;
}

static void check_nothing_lost(struct sim *sim, enum topic end)
{
    for (uint32_t i = 0; i < sim->backlog->item_count; i++) {
        const struct item *item = &sim->backlog->items[i];
        if (item->topic < end && is_open(item))
            sim_broken(sim, SIM_RULE_KEPT, "backlog message %u of %s is lost", i,
                       topic_names[item->topic]);
    }
}

void backlog_end(struct sim *sim)
{
    if (sim->backlog != NULL) check_nothing_lost(sim, ARCHIVE);
}

void sim_backlog_drain_archive(struct sim *sim)
{
    if (sim->backlog == NULL) return;
    struct sim_client *probe = &sim->clients[sim->config.clients + 1];
    struct held *held = &sim->backlog->held[probe->at];
    uint64_t end_us = sim->now_us + DRAIN_US;
    while (sim->now_us < end_us && (probe->op != NULL || has_open(sim, ARCHIVE))) {
        if (probe->op == NULL && held->count != 0)
            (void)settle(probe, held);
        else if (probe->op == NULL)
            consume(probe, ARCHIVE);
        sim_run_until(sim, sim->now_us + 5000);
    }
    check_nothing_lost(sim, TOPIC_COUNT);
}
