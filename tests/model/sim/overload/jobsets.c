/* One client runs job sets, one after the other, while the teams fill the cluster. It
 * repeats rejected requests. In the end each set must have published its next step exactly
 * once. */
#include "overload.h"

#include "support/jobset_check.h"

#include <inttypes.h>

enum { JOB_COUNT = 6, PAUSE_US = 100000, FINISH_US = 60 * SECOND_US };
#define TOPIC RK_SLICE_LITERAL("sets/parts")

/* client->step. client->stage counts the sets. */
enum { IDLE, OPENING, ADDING, SEALING, WORKING };

static struct rk_topic_stats stats_of(struct sim *sim, struct rk_slice topic)
{
    uint32_t count;
    const struct rk_topic_line *lines = topics_list(sim, (const char *)topic.data, &count);
    return count != 0 ? lines->stats : (struct rk_topic_stats){0};
}

static void create(struct load_client *client)
{
    static const enum rk_op ops[] = {[OPENING] = RK_OP_JOBSET_OPEN,
                                     [ADDING] = RK_OP_QUEUE_PUBLISH,
                                     [SEALING] = RK_OP_JOBSET_SEAL};
    struct rk_request *request = load_begin(client, ops[client->step]);
    request->topic = TOPIC;
    *(client->step == ADDING ? &request->jobset : &request->name) =
        load_text(client, "%u", client->stage);
    if (client->step == OPENING) {
        request->on_complete =
            rk_arena_alloc(&client->arena, sizeof(*request->on_complete));
        *request->on_complete = (struct rk_message_in){.topic = NEXT_STEPS_TOPIC,
                                                       .data = load_value(client, 100)};
    } else if (client->step == ADDING) {
        struct rk_message_in *messages = load_messages(client, JOB_COUNT);
        request->is_bulk = true;
        for (uint32_t i = 0; i < JOB_COUNT; i++)
            messages[i] = (struct rk_message_in){.data = load_value(client, 100),
                                                 .ttl_ms = PICK(client->sim, 0, 0, 0, 300)};
    }
}

static void work(struct load_client *client)
{
    struct sim *sim = client->sim;
    enum rk_op op =
        (enum rk_op)(client->held_count != 0
                         ? PICK(sim, RK_OP_QUEUE_ACK, RK_OP_QUEUE_ACK, RK_OP_QUEUE_NACK,
                                RK_OP_QUEUE_RETURN, RK_OP_QUEUE_DELETE)
                     : sim_chance(sim, 85) ? RK_OP_QUEUE_CONSUME
                                           : PICK(sim, RK_OP_QUEUE_REDRIVE,
                                                  RK_OP_QUEUE_REDRIVE, RK_OP_QUEUE_PURGE));
    struct rk_request *request = load_begin(client, op);
    request->topic = TOPIC;
    request->dead = op == RK_OP_QUEUE_NACK;
    request->snooze = op == RK_OP_QUEUE_RETURN;
    if (op == RK_OP_QUEUE_CONSUME) request->visibility_ms = PICK(sim, 100, 2000);
    if (op == RK_OP_QUEUE_ACK) request->value = load_value(client, PICK(sim, 4, 300));
    if (client->held_count != 0) load_name_held(client, 0);
    client->held_count = 0;
}

static void run_sets(struct load_client *client)
{
    struct sim *sim = client->sim;
    if (client->outcome.op != RK_OP_NONE) {
        client->step += client->step != WORKING && client->outcome.status == RK_OK;
        load_sleep(client, PAUSE_US);
        return;
    }
    const struct rk_topic_stats stats = stats_of(sim, TOPIC);
    if (client->step == WORKING && stats.ready + stats.delayed + stats.in_flight == 0)
        client->step = IDLE;
    if (client->step == IDLE) {
        if (sim->overload->phase != PHASE_LOAD) return;
        client->step = OPENING;
        client->stage++;
    }
    if (client->step == WORKING)
        work(client);
    else
        create(client);
    load_send(client, false);
}

void sets_start(struct sim *sim)
{
    sim->overload->sets_client =
        load_client_new(sim, &sim->overload->plan.teams[0], run_sets);
}

void sets_check(struct sim *sim)
{
    const struct load_client *client = sim->overload->sets_client;
    uint64_t end_us = sim->now_us + FINISH_US, count, now;
    do {
        sim_run_until(sim, sim->now_us + SECOND_US / 2);
        count = stats_of(sim, NEXT_STEPS_TOPIC).ready;
    } while ((client->step != IDLE || count < client->stage) && sim->now_us < end_us);
    if (count != client->stage)
        sim_fail(sim, "%u job sets have published %" PRIu64 " next steps", client->stage,
                 count);
    sim->counts.next_steps += count;
    for (uint32_t group = 1; group <= sim->config.groups; group++) {
        const char *problem = jobsets_problem(topics_machine(sim, group, &now));
        if (problem != NULL) sim_fail(sim, "%s", problem);
    }
}
