/* Schedules: clients set them again and again, and pause and resume one of them. Nobody
 * consumes, so at the end their topic holds every message that was ever published. */
#include "client.h"

#include "base/slot.h"
#include "state/calendar.h"

#include <inttypes.h>

#define TOPIC RK_SLICE_LITERAL("scheduled")

enum { PAUSES_MAX = 256, OFFSETS_MAX = 256, CRON_FIRINGS_MAX = 16384 };
enum { CRON = 1, TOGGLED = 2, COUNT = 3, LATE_MAX_MS = 5000 };

/* With these periods, no clock jump of a run exceeds the limit of catch-up. */
static const struct {
    const char *name, *cron;
    uint64_t period_ms;
} definitions[COUNT] = {
    {"a", NULL, 1100},
    {"b", "* * * * * *", 1000},
    {"c", NULL, 900},
};

struct period { /* in group time: after `from`, up to `to` */
    uint64_t from, to;
};

struct sim_schedules {
    bool is_on;
    uint64_t seen_at; /* the group time of the last state that was seen */
    struct period created[COUNT];
    uint64_t planned[COUNT]; /* the group time of the first firing that was seen as next */
    bool is_paused;
    struct period pauses[PAUSES_MAX];
    uint32_t pause_count;
    int64_t offsets[OFFSETS_MAX]; /* of the calendar, in the order of the log */
    uint32_t correction_count;    /* offsets[0] is 0 */
    uint64_t cron_times[CRON_FIRINGS_MAX];
    uint32_t cron_count;
    uint64_t calendar_max;  /* the latest calendar time of an entry */
    uint64_t gapless_until; /* see schedules_expect_no_gap */
};

void schedules_init(struct sim *sim)
{
    sim->schedules = sim_alloc(1, sizeof(*sim->schedules));
    sim->schedules->is_on = sim->config.days == 0 && sim_chance(sim, 40);
    sim->schedules->is_on |= sim->expected == SIM_FIRING_MEETS_CORRECTION ||
                             sim->expected == SIM_CORRECTION_MEETS_ELECTION;
}

bool schedules_have_cron(const struct sim *sim)
{
    return sim->schedules->planned[CRON] != 0;
}

void schedules_expect_no_gap(struct sim *sim)
{
    sim->schedules->gapless_until = sim->schedules->calendar_max;
}

static void answered(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                     const struct rk_reply *reply)
{
    if (outcome == OP_ANSWERED && reply->status != RK_OK &&
        (op->request.op == RK_OP_SCHEDULE_SET || reply->status != RK_ENOENT))
        sim_fail(client->sim, "a schedule request failed: %s", reply->text);
}

bool schedules_next(struct sim_client *client)
{
    struct sim *sim = client->sim;
    if (!sim->schedules->is_on || !sim_chance(sim, 4)) return false;
    uint64_t pick = sim_below(sim, COUNT + 2);
    struct sim_op *op = op_new(client,
                               pick < COUNT    ? RK_OP_SCHEDULE_SET
                               : pick == COUNT ? RK_OP_SCHEDULE_PAUSE
                                               : RK_OP_SCHEDULE_RESUME,
                               answered);
    op->request.name = rk_slice_of_string(definitions[pick < COUNT ? pick : TOGGLED].name);
    if (pick < COUNT) {
        if (definitions[pick].cron != NULL)
            op->request.cron = rk_slice_of_string(definitions[pick].cron);
        else
            op->request.every_ms = definitions[pick].period_ms;
        op->request.topic = TOPIC;
        op->request.missed = RK_MISSED_ALL;
        op->message.data =
            (struct rk_value){op_text(op, "%u", client->at), RK_ENCODING_JSON};
        op->request.messages = &op->message;
        op->request.message_count = 1;
    }
    op_send(op);
    return true;
}

static struct rk_reply query(struct sim_node *node, uint32_t group,
                             struct rk_request *request, struct rk_arena *arena)
{
    struct rk_reply reply;
    enum rk_status status = rk_request_check(request, NULL);
    if (status == RK_OK) status = sim_segments_query(&reply, node, group, request, arena);
    if (status != RK_OK)
        sim_fail(node->sim, "%s cannot be read on %s: %s", rk_op_info(request->op)->name,
                 node->name, rk_status_text(status));
    return reply;
}

static struct rk_reply list(struct sim_node *node, struct rk_arena *arena)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_SCHEDULE_LIST);
    return query(node, 0, &request, arena);
}

static uint32_t index_of(struct rk_slice name)
{
    return (uint32_t)(name.data[0] - 'a');
}

/* A pause takes effect when it is applied, which is later than its entry's time `now`. */
static void note_pause(struct sim_schedules *schedules, bool is_paused, uint64_t now,
                       uint64_t applied_at)
{
    if (is_paused && !schedules->is_paused) {
        if (schedules->pause_count == PAUSES_MAX) return;
        schedules->pauses[schedules->pause_count++].from = applied_at;
    }
    if (is_paused) schedules->pauses[schedules->pause_count - 1].to = now;
    schedules->is_paused = is_paused;
}

/* `now` is the time of the entry that has changed the offset. */
static void note_correction(struct sim_node *node, int64_t offset, uint64_t now)
{
    struct sim_schedules *schedules = node->sim->schedules;
    int64_t former = schedules->offsets[schedules->correction_count];
    uint64_t period_ms = definitions[CRON].period_ms;
    uint64_t proposed_at = now + (uint64_t)former;
    uint64_t applied_at = rk_host_group_time(node->host, 0) + (uint64_t)former;
    if (offset < former && schedules->created[CRON].to != 0 &&
        applied_at / period_ms > proposed_at / period_ms)
        sim_situation_record(node->sim, SIM_FIRING_MEETS_CORRECTION);
    if (++schedules->correction_count == OFFSETS_MAX)
        sim_fail(node->sim, "the calendar is corrected again and again");
    schedules->offsets[schedules->correction_count] = offset;
}

void schedules_state(struct sim_node *node)
{
    struct sim_schedules *schedules = node->sim->schedules;
    const struct rk_machine *machine = rk_host_machine(node->host, 0);
    uint64_t now = rk_machine_time(machine);
    if (!schedules->is_on) return;
    if (rk_calendar_offset(machine) != schedules->offsets[schedules->correction_count])
        note_correction(node, rk_calendar_offset(machine), now);
    if (rk_calendar_time(machine, now) > schedules->calendar_max)
        schedules->calendar_max = rk_calendar_time(machine, now);
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply = list(node, &arena);
    for (uint32_t i = 0; i < reply.schedule_count; i++) {
        uint32_t at = index_of(reply.schedules[i].name);
        if (schedules->created[at].to == 0)
            schedules->created[at] = (struct period){schedules->seen_at, now};
        if (schedules->planned[at] == 0 && reply.schedules[i].next_at != 0)
            schedules->planned[at] =
                rk_calendar_group_time(machine, reply.schedules[i].next_at);
        if (at == TOGGLED)
            note_pause(schedules, reply.schedules[i].paused, now,
                       rk_host_group_time(node->host, 0));
    }
    rk_arena_fini(&arena);
    schedules->seen_at = now;
}

/* `last` is the previous firing of the same schedule in the topic, or 0. */
static void check_firing(struct sim *sim, uint32_t at, uint64_t last, uint64_t time)
{
    const struct sim_schedules *schedules = sim->schedules;
    const char *name = definitions[at].name;
    uint64_t period_ms = definitions[at].period_ms;
    if (time <= last || time <= schedules->created[at].from)
        sim_broken(sim, SIM_RULE_FIRINGS,
                   "schedule %s fired for %" PRIu64 " after %" PRIu64, name, time, last);
    if (last != 0 && (time - last) % period_ms != 0)
        sim_broken(sim, SIM_RULE_FIRINGS, "schedule %s drifted at %" PRIu64, name, time);
    if (at != TOGGLED && time > (last != 0 ? last : schedules->created[at].to) + period_ms)
        sim_broken(sim, SIM_RULE_FIRINGS, "schedule %s skipped a firing before %" PRIu64,
                   name, time);
    for (uint32_t i = 0; at == TOGGLED && i < schedules->pause_count; i++)
        if (time > schedules->pauses[i].from && time <= schedules->pauses[i].to)
            sim_broken(sim, SIM_RULE_FIRINGS, "schedule %s fired for paused time %" PRIu64,
                       name, time);
}

/* The firing of an interval is reported with one of the calendar's offsets. */
static uint64_t group_time_of(const struct sim_schedules *schedules, uint32_t at,
                              uint64_t last, uint64_t reported,
                              const struct rk_machine *machine)
{
    uint64_t best = UINT64_MAX, period_ms = definitions[at].period_ms;
    uint64_t in_phase = last != 0 ? last : schedules->planned[at];
    /* Of two corrections in one iteration, schedules_state sees only the second. */
    for (uint64_t time = in_phase + (last != 0 ? period_ms : 0);
         in_phase != 0 && time <= rk_machine_time(machine); time += period_ms)
        if (rk_calendar_timestamp(machine, time) == reported) return time;
    for (uint32_t i = 0; i <= schedules->correction_count; i++) {
        uint64_t time = reported - (uint64_t)schedules->offsets[i];
        bool is_next = time > (last != 0 ? last : schedules->created[at].from) &&
                       (in_phase == 0 || time % period_ms == in_phase % period_ms);
        /* A correction can be applied after the firing that follows it was sent. */
        if (is_next && rk_calendar_timestamp(machine, time) == reported) return time;
        if (is_next && time < best) best = time;
    }
    return best != UINT64_MAX ? best : reported;
}

/* After a correction, cron times may go back or have gaps, but none fires twice. */
static void check_corrected_cron(struct sim *sim, uint64_t time)
{
    struct sim_schedules *schedules = sim->schedules;
    for (uint32_t i = 0; i < schedules->cron_count; i++)
        if (schedules->cron_times[i] == time)
            sim_broken(sim, SIM_RULE_FIRINGS, "the cron schedule fired twice for %" PRIu64,
                       time);
    if (schedules->cron_count < CRON_FIRINGS_MAX)
        schedules->cron_times[schedules->cron_count++] = time;
}

static void check_no_gap(struct sim *sim)
{
    const struct sim_schedules *schedules = sim->schedules;
    for (uint64_t time = schedules->cron_times[0]; time < schedules->gapless_until;
         time += definitions[CRON].period_ms) {
        uint32_t at = 0;
        while (at < schedules->cron_count && schedules->cron_times[at] != time)
            at++;
        if (at == schedules->cron_count)
            sim_broken(sim, SIM_RULE_FIRINGS, "the cron schedule never fired for %" PRIu64,
                       time);
    }
}

static void check_topic(struct sim_node *node, uint64_t last[COUNT], struct rk_arena *arena)
{
    uint32_t group = rk_host_group_of(node->host, rk_slot_of_topic(TOPIC));
    const struct sim_schedules *schedules = node->sim->schedules;
    struct rk_reply page = {0};
    do {
        struct rk_request request;
        rk_request_init(&request, RK_OP_QUEUE_PEEK);
        request.topic = TOPIC;
        request.after = page.after;
        page = query(node, group, &request, arena);
        for (uint32_t i = 0; i < page.message_count; i++) {
            const struct rk_header *headers = page.messages[i].headers.items;
            uint32_t at = index_of(headers[0].value);
            uint64_t time = 0;
            for (size_t digit = 0; digit < headers[1].value.size; digit++)
                time = time * 10 + (uint64_t)(headers[1].value.data[digit] - '0');
            if (at != CRON)
                time = group_time_of(schedules, at, last[at], time,
                                     rk_host_machine(node->host, 0));
            if (at == CRON && schedules->correction_count != 0)
                check_corrected_cron(node->sim, time);
            else
                check_firing(node->sim, at, last[at], time);
            if (time > last[at]) last[at] = time;
            node->sim->counts.firings++;
        }
    } while (page.after.size != 0);
}

void schedules_left(struct sim *sim)
{
    struct sim_node *node = sim->nodes;
    uint64_t last[COUNT] = {0};
    if (!sim->schedules->is_on) return;
    while (!sim_members_has(sim, node))
        node++;
    struct rk_arena arena;
    rk_arena_init(&arena);
    check_topic(node, last, &arena);
    check_no_gap(node->sim);
    struct rk_reply reply = list(node, &arena);
    for (uint32_t i = 0; i < reply.schedule_count; i++) {
        const struct rk_schedule_line *line = &reply.schedules[i];
        uint32_t at = index_of(line->name);
        uint64_t now = rk_host_group_time(node->host, 0);
        if (at == CRON) now = rk_calendar_time(rk_host_machine(node->host, 0), now);
        if (!line->paused && last[at] + LATE_MAX_MS < now)
            sim_broken(sim, SIM_RULE_FIRINGS, "schedule %s has stopped firing",
                       definitions[at].name);
    }
    rk_arena_fini(&arena);
}
