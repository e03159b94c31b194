/* Job sets in the topic "parts". Any client continues the creation of the newest set.
 *
 * Jobs time out, are acked late, snoozed, deleted, purged, dead-lettered and redriven, and
 * some expire. The counts must agree with the acks. Each next step has a topic of its own,
 * which nobody consumes, and which must hold exactly one message if the step was due. */
#include "client.h"

#include "api/jobset.h"
#include "base/assert.h"
#include "base/slot.h"
#include "support/jobset_check.h"

#include <stdio.h>

enum {
    SETS_MAX = 100,
    UNFINISHED_MAX = 3,
    BATCH_COUNT = 3,
    JOB_COUNT = 6,
    BODY_SIZE = 600
};
#define TOPIC      RK_SLICE_LITERAL("parts")
#define STEP_TOPIC "next%u.%d"

struct set {
    bool is_opened, has_ended, was_complete;
    uint32_t added;
    uint32_t acked, maybe_acked; /* one bit for each job */
};

struct held {
    uint8_t set, job;
    char id[CLIENT_TEXT_MAX]; /* "": none */
};

struct sim_jobsets {
    bool is_configured, is_creating;
    uint32_t sealed_count; /* also the number of the set that is being created */
    struct set sets[SETS_MAX];
    struct held held[SIM_CLIENTS_MAX];
};

/* An eighth of the seeds, and some of those that upgrade. */
void jobsets_init(struct sim *sim)
{
    if (sim->soak == NULL && (sim->seed % 8 == 0 || sim->seed % 32 == 5))
        sim->jobsets = sim_alloc(1, sizeof(*sim->jobsets));
}

static bool has_dead_topic(const struct sim *sim)
{
    return sim->seed % 16 == 0;
}

/* The other seeds may run an older machine version. */
static bool has_abort_step(const struct sim *sim)
{
    return sim->seed % 8 == 0;
}

static struct sim_op *set_op(struct sim_client *client, enum rk_op kind, uint32_t set,
                             op_done done)
{
    struct sim_op *op = op_new(client, kind, done);
    op->place = set;
    op->request.topic = TOPIC;
    if (kind == RK_OP_QUEUE_PUBLISH)
        op->request.jobset = op_text(op, "%u", set);
    else
        op->request.name = op_text(op, "%u", set);
    return op;
}

/* --- creating */

static void created(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                    const struct rk_reply *reply)
{
    struct sim_jobsets *all = client->sim->jobsets;
    enum rk_op kind = op->request.op;
    all->is_creating = false;
    if (outcome != OP_ANSWERED) return;
    /* A mismatch means that an earlier attempt has added the batch. */
    if (reply->status != RK_OK &&
        (kind != RK_OP_QUEUE_PUBLISH || reply->status != RK_EVERSION))
        sim_fail(client->sim, "%s fails: %s", rk_op_info(kind)->name, reply->text);
    all->is_configured = true;
    if (kind == RK_OP_JOBSET_OPEN) all->sets[op->place].is_opened = true;
    if (kind == RK_OP_QUEUE_PUBLISH) all->sets[op->place].added += BATCH_COUNT;
    if (kind == RK_OP_JOBSET_SEAL) all->sealed_count++;
}

static void fill_settings(struct sim_op *op)
{
    op->request.topic = TOPIC;
    op->request.deliveries_max = 2;
    op->request.visibility_ms = 200;
    RK_SET(&op->request, DELIVERIES_MAX);
    RK_SET(&op->request, VISIBILITY_MS);
    if (!has_dead_topic(op->client->sim)) return;
    op->request.dead_topic = RK_SLICE_LITERAL("failed-parts");
    RK_SET(&op->request, DEAD_TOPIC);
}

static void fill_steps(struct sim_op *op)
{
    struct rk_message_in *steps =
        rk_arena_calloc(&op->arena, RK_JOBSET_STEPS, sizeof(*steps));
    for (int step = 0; step < RK_JOBSET_STEPS; step++)
        steps[step] =
            (struct rk_message_in){.topic = op_text(op, STEP_TOPIC, op->place, step),
                                   .data = {TOPIC, RK_ENCODING_RAW}};
    op->request.on_complete = &steps[RK_ON_COMPLETE];
    op->request.on_success = &steps[RK_ON_SUCCESS];
    if (has_abort_step(op->client->sim)) op->request.on_abort = &steps[RK_ON_ABORT];
}

static void fill_batch(struct sim_op *op, uint32_t offset)
{
    struct rk_request *request = &op->request;
    request->messages =
        rk_arena_calloc(&op->arena, BATCH_COUNT, sizeof(*request->messages));
    request->message_count = BATCH_COUNT;
    request->is_bulk = true;
    request->added = offset;
    RK_SET(request, JOBSET_OFFSET);
    for (uint32_t i = 0; i < BATCH_COUNT; i++) {
        uint8_t *body = rk_arena_calloc(&op->arena, 1, BODY_SIZE);
        body[0] = (uint8_t)op->place;
        body[1] = (uint8_t)(offset + i);
        request->messages[i].data = (struct rk_value){{body, BODY_SIZE}, RK_ENCODING_RAW};
        if (sim_chance(op->client->sim, 5)) request->messages[i].ttl_ms = 100;
    }
}

static void create(struct sim_client *client)
{
    struct sim_jobsets *all = client->sim->jobsets;
    uint32_t at = all->sealed_count;
    all->is_creating = true;
    if (!all->is_configured)
        fill_settings(op_new(client, RK_OP_QUEUE_CONFIGURE, created));
    else if (!all->sets[at].is_opened)
        fill_steps(set_op(client, RK_OP_JOBSET_OPEN, at, created));
    else if (all->sets[at].added < JOB_COUNT)
        fill_batch(set_op(client, RK_OP_QUEUE_PUBLISH, at, created), all->sets[at].added);
    else
        (void)set_op(client, RK_OP_JOBSET_SEAL, at, created);
}

/* --- working */

static void worked(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                   const struct rk_reply *reply)
{
    struct sim_jobsets *all = client->sim->jobsets;
    if (outcome != OP_ANSWERED || reply->status != RK_OK) return;
    if (op->request.op == RK_OP_QUEUE_ACK) all->sets[op->place].acked |= 1u << op->number;
    if (op->request.op != RK_OP_QUEUE_CONSUME || reply->message_count == 0) return;
    const struct rk_delivery_out *line = reply->messages;
    struct held *held = &all->held[client->at];
    *held = (struct held){line->message.bytes.data[0], line->message.bytes.data[1], ""};
    RK_ASSERT(line->id.size < sizeof(held->id));
    memcpy(held->id, line->id.data, line->id.size);
}

static void settle(struct sim_client *client, struct held *held)
{
    struct sim *sim = client->sim;
    uint64_t pick = sim->is_draining ? 100 : sim_below(sim, 100);
    enum rk_op kind = pick < 4    ? RK_OP_QUEUE_DELETE
                      : pick < 14 ? RK_OP_QUEUE_RETURN
                      : pick < 30 ? RK_OP_QUEUE_NACK
                                  : RK_OP_QUEUE_ACK;
    struct sim_op *op = op_new(client, kind, worked);
    op->place = held->set;
    op->number = held->job;
    op->request.id = op_text(op, "%s", held->id);
    op->request.dead = kind == RK_OP_QUEUE_NACK;
    op->request.snooze = kind == RK_OP_QUEUE_RETURN;
    op->request.delay_ms = kind == RK_OP_QUEUE_RETURN ? 100 : 0;
    if (kind == RK_OP_QUEUE_ACK)
        sim->jobsets->sets[held->set].maybe_acked |= 1u << held->job;
    held->id[0] = '\0';
}

/* --- checking */

static bool is_in(const struct rk_jobset_line *line, enum rk_jobset_state state)
{
    return rk_slice_is_equal(line->state, rk_jobset_state_text(state));
}

/* `acked` has the acks that succeeded before the request was sent. */
static void check_counts(struct sim *sim, uint32_t at, uint32_t acked,
                         const struct rk_reply *reply)
{
    struct set *set = &sim->jobsets->sets[at];
    const struct rk_jobset_line *line = reply->jobset;
    if (reply->status != RK_OK) sim_fail(sim, "set %u is lost: %s", at, reply->text);
    if (line->total != JOB_COUNT ||
        line->total != line->pending + line->done + line->dead + line->removed)
        sim_fail(sim, "the counts of set %u do not add up to its jobs", at);
    if ((int)line->done > __builtin_popcount(set->maybe_acked) ||
        ((int)line->done < __builtin_popcount(acked) && !is_in(line, RK_JOBSET_CANCELLED)))
        sim_fail(sim, "the done jobs of set %u are not the acked ones", at);
    set->has_ended = !is_in(line, RK_JOBSET_RUNNING);
    set->was_complete |= is_in(line, RK_JOBSET_COMPLETE);
}

static void shown(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                  const struct rk_reply *reply)
{
    if (outcome == OP_ANSWERED)
        check_counts(client->sim, op->place, (uint32_t)op->floor, reply);
}

static void ask(struct sim_client *client, enum rk_op kind, uint32_t at)
{
    struct sim_op *op = set_op(client, kind, at, shown);
    op->floor = client->sim->jobsets->sets[at].acked;
    if (kind == RK_OP_JOBSET_INFO) op->request.wait_ms = sim_below(client->sim, 2) * 100;
}

static uint32_t count_unfinished(const struct sim_jobsets *all, uint32_t *oldest)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < all->sealed_count; i++)
        if (!all->sets[i].has_ended && count++ == 0) *oldest = i;
    return count;
}

bool jobsets_next(struct sim_client *client)
{
    struct sim *sim = client->sim;
    struct sim_jobsets *all = sim->jobsets;
    /* Other work in between lets some deliveries time out. */
    if (all == NULL || (!sim->is_draining && sim_chance(sim, 40))) return false;
    uint32_t oldest = 0, unfinished = count_unfinished(all, &oldest);
    uint64_t pick = sim_below(sim, sim->is_draining ? 90 : 100);
    if (all->held[client->at].id[0] != '\0')
        settle(client, &all->held[client->at]);
    else if (!sim->is_draining && !all->is_creating && unfinished < UNFINISHED_MAX &&
             all->sealed_count < SETS_MAX)
        create(client);
    else if (unfinished == 0)
        return false;
    else if (pick < 20 || pick == 99)
        ask(client, pick < 20 ? RK_OP_JOBSET_INFO : RK_OP_JOBSET_CANCEL, oldest);
    else if (pick < 90 || pick == 98)
        op_new(client, pick < 90 ? RK_OP_QUEUE_CONSUME : RK_OP_QUEUE_PURGE, worked)
            ->request.topic = TOPIC;
    else
        op_new(client, RK_OP_QUEUE_REDRIVE, worked)->request.topic =
            has_dead_topic(sim) ? RK_SLICE_LITERAL("failed-parts") : TOPIC;
    op_send(client->op);
    return true;
}

bool jobsets_are_done(const struct sim *sim)
{
    uint32_t oldest;
    return sim->jobsets == NULL || count_unfinished(sim->jobsets, &oldest) == 0;
}

static struct rk_machine *machine_of(struct sim *sim, struct rk_slice topic, uint64_t *now)
{
    struct rk_host *host = sim_some_leader(sim)->host;
    return rk_host_figures(host, rk_host_group_of(host, rk_slot_of_topic(topic)), now);
}

static void check_step(struct sim *sim, uint32_t at, int step, bool is_due, bool may_be_due)
{
    char name[CLIENT_TEXT_MAX];
    uint64_t now;
    (void)snprintf(name, sizeof(name), STEP_TOPIC, at, step);
    const struct rk_slice topic = rk_slice_of_string(name);
    uint64_t count = rk_machine_ready_count(machine_of(sim, topic, &now), topic);
    if (count < is_due || count > may_be_due)
        sim_fail(sim, "the next step %s was published %u times", name, (unsigned)count);
    sim->counts.next_steps += count;
}

void jobsets_left(struct sim *sim)
{
    uint64_t now;
    if (sim->jobsets == NULL) return;
    struct rk_machine *machine = machine_of(sim, TOPIC, &now);
    for (uint32_t at = 0; at < sim->jobsets->sealed_count; at++) {
        const struct set *set = &sim->jobsets->sets[at];
        struct rk_reply reply;
        char name[16];
        (void)snprintf(name, sizeof(name), "%u", at);
        const struct rk_request request = {
            .op = RK_OP_JOBSET_INFO, .topic = TOPIC, .name = rk_slice_of_string(name)};
        RK_ASSERT(rk_machine_query(machine, &request, now, &sim->arena, &reply) == RK_OK);
        check_counts(sim, at, set->acked, &reply);
        bool has_succeeded = reply.jobset->done == JOB_COUNT;
        check_step(sim, at, RK_ON_COMPLETE, set->was_complete, true);
        check_step(sim, at, RK_ON_SUCCESS, has_succeeded, has_succeeded);
        bool has_aborted = has_abort_step(sim) && is_in(reply.jobset, RK_JOBSET_CANCELLED);
        check_step(sim, at, RK_ON_ABORT, has_aborted, has_aborted);
    }
    const char *problem = jobsets_problem(machine);
    if (problem != NULL) sim_fail(sim, "%s", problem);
}
