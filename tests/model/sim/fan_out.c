/* The relay: fan-out, queue.ack with `publish`, dead_topic and delivery limits.
 *
 *     f -> fa                  small and limited; acks publish to fu, dead letters go to fd
 *     f -> fm -> fb            only messages with the header `copy`; limited per tenant
 *     f -> fx                  subscribed and unsubscribed all the time
 *
 * Every acknowledged message arrives exactly once in each of its topics, in the order of
 * its group. A rejected one arrives nowhere. */
#include "client.h"

#include "base/assert.h"
#include "base/slot.h"
#include "state/outbox.h"
#include "state/routes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum leaf { LEAF_A, LEAF_B, LEAF_FOLLOW_UP, LEAF_DEAD, LEAF_COUNT };
static const char *const leaf_names[LEAF_COUNT] = {"fa", "fb", "fu", "fd"};

enum { ITEMS_MAX = 4096, BACKLOG_MAX = 24, A_IN_FLIGHT_MAX = 3, TENANT_COUNT = 3 };

enum expectation { NEVER, MAYBE, SURELY };

struct copy {
    enum expectation expectation;
    bool is_settled;          /* or may be: its ack has an unknown outcome */
    uint64_t quiet_us;        /* until then it is certainly in flight */
    char id[CLIENT_TEXT_MAX]; /* "": never delivered */
};

/* A published message or a follow-up. Its data is its place in `items`. */
struct item {
    uint32_t previous; /* the last acknowledged one of its group, plus 1; 0: none */
    uint32_t tenant;
    struct copy copies[LEAF_COUNT];
};

struct held {
    bool is_held;
    enum leaf leaf;
    uint32_t item;
    char id[CLIENT_TEXT_MAX];
};

struct sim_fan_out {
    uint32_t setup_step;
    bool is_setting_up;
    uint32_t item_count;
    uint32_t last_published[SIM_CLIENTS_MAX]; /* as `previous` */
    struct held held[SIM_CLIENTS_MAX][CLIENT_DELIVERIES_MAX];
    struct rk_header header;
    struct item items[ITEMS_MAX];
};

/* A quarter of the seeds, and some of those that upgrade. */
void fan_out_init(struct sim *sim)
{
    if (sim->soak != NULL || (sim->seed % 4 != 3 && sim->seed % 32 != 1)) return;
    sim->fan_out = sim_alloc(1, sizeof(*sim->fan_out));
    sim->fan_out->header =
        (struct rk_header){RK_SLICE_LITERAL("copy"), RK_SLICE_LITERAL("1")};
}

static bool is_open(const struct copy *copy)
{
    return (copy->expectation == SURELY || copy->id[0] != '\0') && !copy->is_settled;
}

static uint32_t open_count(const struct sim_fan_out *fan, enum leaf leaf)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < fan->item_count; i++)
        count += is_open(&fan->items[i].copies[leaf]);
    return count;
}

/* --- routes and settings ------------------------------------------------------------- */

enum { SETUP_STEPS = 7 };

static void set_up(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                   const struct rk_reply *reply)
{
    (void)op;
    client->sim->fan_out->is_setting_up = false;
    client->sim->fan_out->setup_step += outcome == OP_ANSWERED && reply->status == RK_OK;
}

static void fill_settings(struct rk_request *request, enum leaf leaf)
{
    request->topic = rk_slice_of_string(leaf_names[leaf]);
    request->retry_ms = request->retry_max_ms = 20;
    RK_SET(request, RETRY_MS);
    RK_SET(request, RETRY_MAX_MS);
    RK_SET(request, DELIVERIES_MAX); /* unlimited */
    if (leaf == LEAF_A) {
        request->messages_max = 5;
        request->in_flight_max = A_IN_FLIGHT_MAX;
        request->dead_topic = rk_slice_of_string(leaf_names[LEAF_DEAD]);
        RK_SET(request, MESSAGES_MAX);
        RK_SET(request, IN_FLIGHT_MAX);
        RK_SET(request, DEAD_TOPIC);
    } else if (leaf == LEAF_B) {
        request->tenant_in_flight_max = 1;
        request->rate_max = 30;
        RK_SET(request, TENANT_IN_FLIGHT_MAX);
        RK_SET(request, RATE_MAX);
    }
}

static void setup_next(struct sim_client *client)
{
    static const char *const edges[][2] = {{"fm", "fb"}, {"f", "fa"}, {"f", "fm"}};
    uint32_t step = client->sim->fan_out->setup_step;
    struct sim_op *op = op_new(
        client, step < LEAF_COUNT ? RK_OP_QUEUE_CONFIGURE : RK_OP_QUEUE_SUBSCRIBE, set_up);
    client->sim->fan_out->is_setting_up = true;
    if (step < LEAF_COUNT) {
        fill_settings(&op->request, (enum leaf)step);
    } else {
        op->request.topic = rk_slice_of_string(edges[step - LEAF_COUNT][0]);
        op->request.to = rk_slice_of_string(edges[step - LEAF_COUNT][1]);
    }
    if (step == SETUP_STEPS - 1)
        op->request.filter =
            (struct rk_value){RK_SLICE_LITERAL("{\"copy\":\"1\"}"), RK_ENCODING_JSON};
    op_send(op);
}

static void toggled(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                    const struct rk_reply *reply)
{
    if (outcome == OP_ANSWERED && reply->status != RK_OK)
        sim_fail(client->sim, "%s fails: %s", rk_op_info(op->request.op)->name,
                 reply->text);
}

/* Only f has traffic. The other topics change rarely, so an interrupted install stays. */
static void toggle(struct sim_client *client)
{
    struct sim *sim = client->sim;
    struct sim_op *op = op_new(
        client, sim_chance(sim, 60) ? RK_OP_QUEUE_SUBSCRIBE : RK_OP_QUEUE_UNSUBSCRIBE,
        toggled);
    op->request.topic = sim_chance(sim, 50)
                            ? RK_SLICE_LITERAL("f")
                            : op_text(op, "g%u", (unsigned)sim_below(sim, 20));
    op->request.to = RK_SLICE_LITERAL("fx");
    op->request.deadline_ms = sim_between(sim, 1, 50);
    op_send(op);
    op->give_up_us = 0; /* a retry would complete the install */
}

/* --- publishing ---------------------------------------------------------------------- */

static struct item *item_new(struct sim_op *op)
{
    struct sim_fan_out *fan = op->client->sim->fan_out;
    op->extra = fan->item_count++;
    op->message.data.bytes = op_text(op, "%" PRIu64, op->extra);
    op->message.data.encoding = RK_ENCODING_RAW;
    op->request.messages = &op->message;
    op->request.message_count = 1;
    return &fan->items[op->extra];
}

static void decide(struct sim *sim, uint64_t item, enum leaf leaf, bool is_accepted)
{
    struct copy *copy = &sim->fan_out->items[item].copies[leaf];
    if (copy->expectation == NEVER) return;
    copy->expectation = is_accepted ? SURELY : NEVER;
    if (!is_accepted && copy->id[0] != '\0')
        sim_fail(sim, "item %" PRIu64 " was rejected, but arrived in %s", item,
                 leaf_names[leaf]);
}

static void published(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                      const struct rk_reply *reply)
{
    if (outcome != OP_ANSWERED) return;
    decide(client->sim, op->extra, LEAF_A, reply->status == RK_OK);
    decide(client->sim, op->extra, LEAF_B, reply->status == RK_OK);
    if (reply->status == RK_OK && op->message.group.size != 0)
        client->sim->fan_out->last_published[client->at] = (uint32_t)op->extra + 1;
}

static void publish(struct sim_client *client)
{
    struct sim *sim = client->sim;
    struct sim_op *op = op_new(client, RK_OP_QUEUE_PUBLISH, published);
    struct item *item = item_new(op);
    op->request.topic = RK_SLICE_LITERAL("f");
    item->tenant = client->at % TENANT_COUNT;
    op->message.tenant = op_text(op, "tenant%u", item->tenant);
    item->copies[LEAF_A].expectation = MAYBE;
    if (sim_chance(sim, 60)) {
        op->message.group = rk_slice_of_string(client->name);
        item->previous = sim->fan_out->last_published[client->at];
    }
    if (sim_chance(sim, 60)) {
        op->message.headers = (struct rk_headers){&sim->fan_out->header, 1};
        item->copies[LEAF_B].expectation = MAYBE;
    }
    op_send(op);
}

/* --- consuming ----------------------------------------------------------------------- */

/* A group delivers a message only after a client has settled the one before. */
static void check_order(struct sim *sim, uint32_t number, enum leaf leaf)
{
    const struct item *items = sim->fan_out->items;
    if (leaf != LEAF_A && leaf != LEAF_B) return;
    for (uint32_t at = items[number].previous; at != 0; at = items[at - 1].previous) {
        const struct copy *earlier = &items[at - 1].copies[leaf];
        if (earlier->expectation == SURELY && earlier->id[0] == '\0')
            sim_fail(sim, "item %u overtakes item %u of its group in %s", number, at - 1,
                     leaf_names[leaf]);
    }
}

static void check_limits(struct sim *sim, uint32_t tenant, enum leaf leaf)
{
    const struct sim_fan_out *fan = sim->fan_out;
    uint32_t count = 0;
    for (uint32_t i = 0; i < fan->item_count; i++)
        count += fan->items[i].copies[leaf].quiet_us > sim->now_us &&
                 (leaf == LEAF_A || fan->items[i].tenant == tenant);
    if ((leaf == LEAF_A && count > A_IN_FLIGHT_MAX) || (leaf == LEAF_B && count > 1))
        sim_fail(sim, "%u messages of %s are in flight, above its limit", count,
                 leaf_names[leaf]);
}

static void delivered(struct sim_op *op, const struct rk_delivery_out *out,
                      struct held *held)
{
    struct sim *sim = op->client->sim;
    char text[CLIENT_TEXT_MAX];
    (void)snprintf(text, sizeof(text), "%.*s", (int)out->message.bytes.size,
                   (const char *)out->message.bytes.data);
    *held =
        (struct held){true, (enum leaf)op->place, (uint32_t)strtoul(text, NULL, 10), ""};
    RK_ASSERT(held->item < sim->fan_out->item_count && out->id.size < sizeof(held->id));
    memcpy(held->id, out->id.data, out->id.size);
    struct item *item = &sim->fan_out->items[held->item];
    struct copy *copy = &item->copies[held->leaf];
    if (copy->expectation == NEVER)
        sim_fail(sim, "item %s must not be in %s", text, leaf_names[held->leaf]);
    if (copy->id[0] == '\0') {
        memcpy(copy->id, out->message_id.data, out->message_id.size);
        sim->counts.relayed++;
    }
    if (!rk_slice_is_equal(rk_slice_of_string(copy->id), out->message_id))
        sim_fail(sim, "item %s arrived twice in %s", text, leaf_names[held->leaf]);
    sim_say(sim, "%s: item %s of tenant %u in %s, attempt %u", op->client->name, text,
            item->tenant, leaf_names[held->leaf], out->attempt);
    check_order(sim, held->item, held->leaf);
    /* A tenth is for clock drift. */
    copy->quiet_us = op->start_us + op->request.visibility_ms * 900;
    check_limits(sim, item->tenant, held->leaf);
}

static void consumed(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                     const struct rk_reply *reply)
{
    for (uint32_t i = 0; outcome == OP_ANSWERED && i < reply->message_count; i++)
        delivered(op, &reply->messages[i], &client->sim->fan_out->held[client->at][i]);
}

static void consume(struct sim_client *client, enum leaf leaf)
{
    struct sim_op *op = op_new(client, RK_OP_QUEUE_CONSUME, consumed);
    op->place = leaf;
    op->request.topic = rk_slice_of_string(leaf_names[leaf]);
    op->request.max = sim_between(client->sim, 2, CLIENT_DELIVERIES_MAX);
    op->request.is_bulk = true;
    op->request.wait_ms = sim_below(client->sim, 2) * 100;
    op->request.visibility_ms = sim_between(client->sim, 200, 800);
    RK_SET(&op->request, MAX);
    RK_SET(&op->request, WAIT_MS);
    RK_SET(&op->request, VISIBILITY_MS);
    op_send(op);
}

static void settled(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                    const struct rk_reply *reply)
{
    struct sim *sim = client->sim;
    struct item *item = &sim->fan_out->items[op->number];
    bool is_accepted = outcome == OP_ANSWERED && reply->status == RK_OK;
    if (is_accepted || outcome == OP_UNKNOWN) item->copies[op->place].is_settled = true;
    if (is_accepted && op->request.dead) item->copies[LEAF_DEAD].expectation = SURELY;
    if (outcome == OP_ANSWERED && op->request.message_count != 0)
        decide(sim, op->extra, LEAF_FOLLOW_UP, is_accepted);
}

static void settle(struct sim_client *client, struct held *held)
{
    struct sim *sim = client->sim;
    struct item *item = &sim->fan_out->items[held->item];
    uint64_t pick = held->leaf == LEAF_A ? sim_below(sim, 100) : 100;
    struct sim_op *op =
        op_new(client, pick < 20 ? RK_OP_QUEUE_NACK : RK_OP_QUEUE_ACK, settled);
    op->number = held->item;
    op->place = held->leaf;
    op->request.id = op_text(op, "%s", held->id);
    item->copies[held->leaf].quiet_us = 0;
    held->is_held = false;
    if (pick < 20) {
        op->request.dead = true;
        if (item->copies[LEAF_DEAD].expectation == NEVER)
            item->copies[LEAF_DEAD].expectation = MAYBE;
    } else if (pick < 60 && sim->fan_out->item_count < ITEMS_MAX) {
        item_new(op)->copies[LEAF_FOLLOW_UP].expectation = MAYBE;
        op->message.topic = rk_slice_of_string(leaf_names[LEAF_FOLLOW_UP]);
        RK_SET(&op->request, PUBLISH);
    }
    op_send(op);
}

/* --- the workload -------------------------------------------------------------------- */

bool fan_out_next(struct sim_client *client)
{
    struct sim *sim = client->sim;
    struct sim_fan_out *fan = sim->fan_out;
    if (fan == NULL) return false;
    if (fan->setup_step < SETUP_STEPS) {
        if (fan->is_setting_up || sim->is_draining) return false;
        setup_next(client);
        return true;
    }
    /* Other work in between lets some deliveries expire. */
    if (!sim->is_draining && sim_chance(sim, 35)) return false;
    for (int i = 0; i < CLIENT_DELIVERIES_MAX; i++) {
        if (!fan->held[client->at][i].is_held) continue;
        settle(client, &fan->held[client->at][i]);
        return true;
    }
    enum leaf leaf = (enum leaf)sim_below(sim, LEAF_COUNT);
    uint64_t pick = sim->is_draining ? 100 : sim_below(sim, 100);
    for (int i = 0; i < LEAF_COUNT && open_count(fan, leaf) == 0; i++)
        leaf = (leaf + 1) % LEAF_COUNT;
    if (pick < 10)
        toggle(client);
    else if (pick < 55 && fan->item_count < ITEMS_MAX &&
             open_count(fan, LEAF_A) < BACKLOG_MAX)
        publish(client);
    else if (open_count(fan, leaf) != 0)
        consume(client, leaf);
    return client->op != NULL;
}

bool fan_out_is_done(const struct sim *sim)
{
    for (int leaf = 0; sim->fan_out != NULL && leaf < LEAF_COUNT; leaf++)
        if (open_count(sim->fan_out, (enum leaf)leaf) != 0) return false;
    return true;
}

void fan_out_end(struct sim *sim)
{
    for (uint32_t i = 0; sim->fan_out != NULL && i < sim->fan_out->item_count; i++)
        for (int leaf = 0; leaf < LEAF_COUNT; leaf++)
            if (is_open(&sim->fan_out->items[i].copies[leaf]))
                sim_broken(sim, SIM_RULE_KEPT, "item %u is lost on its way to %s", i,
                           leaf_names[leaf]);
}

/* Only fa can hold the relay up, with messages whose publish had an unknown outcome. */
static void check_outboxes(struct sim *sim, struct rk_host *host, uint32_t group)
{
    struct rk_request request;
    struct rk_reply reply;
    uint64_t now;
    struct rk_machine *machine = rk_host_figures(host, group, &now);
    rk_request_init(&request, RK_OP_OUTBOX_LIST);
    RK_ASSERT(rk_machine_query(machine, &request, now, &sim->arena, &reply) == RK_OK);
    for (uint32_t i = 0; i < reply.outbox_count; i++)
        if (!rk_slice_is_equal(reply.outboxes[i].to, RK_SLICE_LITERAL("fa")))
            sim_fail(sim, "the outbox to %.*s is not empty in the end",
                     (int)reply.outboxes[i].to.size,
                     (const char *)reply.outboxes[i].to.data);
}

void fan_out_left(struct sim *sim)
{
    if (sim->fan_out == NULL) return;
    struct rk_host *host = sim_some_leader(sim)->host;
    struct rk_routes_view routes = {0};
    while (rk_machine_routes_next(rk_host_machine(host, 0), routes.topic, &routes)) {
        uint32_t group = rk_host_group_of(host, rk_slot_of_topic(routes.topic));
        uint64_t version =
            rk_machine_routes_version(rk_host_machine(host, group), routes.topic);
        if (version != routes.version && !(routes.is_empty && version == 0))
            sim_fail(sim, "the routes of %.*s were never installed", (int)routes.topic.size,
                     (const char *)routes.topic.data);
    }
    for (uint32_t group = 1; group <= sim->config.groups; group++)
        check_outboxes(sim, host, group);
}
