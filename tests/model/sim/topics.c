/* sim --topics: consumes from several topics, which clients repeat at another node under
 * the same request ID. The repeat has the same deliveries. queues.c checks that none is
 * requeued early. */
#include "client.h"

enum { TOPICS = 4 };

static struct rk_slice names[TOPICS];

/* Every other seed has no faults, because slow followers are enough to confuse a repeat. */
void sim_topics_config(struct sim *sim)
{
    static const char *const texts[TOPICS] = {"t0", "t1", "t2", "t3"};
    for (int i = 0; i < TOPICS; i++)
        names[i] = rk_slice_of_string(texts[i]);
    sim->config.is_topics = true;
    sim->config.topics = TOPICS;
    sim->config.gap_ms = sim_between(sim, 1, 5);
    if (sim->seed % 2 == 0) sim->config.faults = 0;
}

void topics_widen(struct sim_op *op)
{
    struct sim *sim = op->client->sim;
    struct rk_request *request = &op->request;
    request->topic = (struct rk_slice){NULL, 0};
    request->topics = (struct rk_strings){.items = names, .count = TOPICS};
    request->order = (uint8_t)sim_below(sim, RK_ORDER_ROTATE + 1);
    RK_SET(request, TOPICS);
    RK_SET(request, ORDER);
}

uint32_t topics_place(struct sim *sim, struct rk_slice name)
{
    for (uint32_t i = 0; i < TOPICS; i++)
        if (rk_slice_is_equal(names[i], name)) return i;
    sim_fail(sim, "a delivery names an unknown topic");
}

void topics_answered(struct sim_op *op, const struct rk_reply *reply)
{
    struct sim_client *client = op->client;
    /* Two attempts that ran together may each have taken from other topics. */
    if (op->is_anonymous || op->was_asked_twice || reply->message_count == 0) return;
    client->repeat = op->request;
    client->repeat_until_us = op->start_us + op->request.visibility_ms * 900;
}

static bool holds(const struct sim_client *client, struct rk_slice id)
{
    for (int i = 0; i < CLIENT_DELIVERIES_MAX; i++)
        if (client->deliveries[i].message != 0 &&
            rk_slice_is_equal(rk_slice_of_string(client->deliveries[i].id), id))
            return true;
    return false;
}

static void repeated(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                     const struct rk_reply *reply)
{
    struct sim *sim = client->sim;
    uint32_t held = 0;
    if (outcome != OP_ANSWERED || reply->status != RK_OK || sim->now_us >= op->floor)
        return;
    for (int i = 0; i < CLIENT_DELIVERIES_MAX; i++)
        held += client->deliveries[i].message != 0;
    if (reply->message_count != held)
        sim_fail(sim, "the repeat of a consume with %u deliveries has %u", held,
                 reply->message_count);
    for (uint32_t i = 0; i < held; i++)
        if (!holds(client, reply->messages[i].id))
            sim_fail(sim, "the repeat of a consume has another delivery");
    sim->counts.repeats++;
}

bool topics_repeat(struct sim_client *client)
{
    if (client->repeat_until_us == 0) return false;
    struct sim_op *op = op_new(client, RK_OP_QUEUE_CONSUME, repeated);
    op->is_anonymous = false;
    op->request = client->repeat;
    op->floor = client->repeat_until_us;
    client->repeat_until_us = 0;
    client->favourite = (uint32_t)sim_below(client->sim, client->sim->config.slots);
    op_send(op);
    return true;
}
