/* The requests of an operator, one at a time: setup, remedies and cleanup. */
#include "overload.h"

#include "base/assert.h"

#include <stdio.h>

enum { ACCEPT_US = 30 * SECOND_US }; /* for freed memory and disk space to become usable */

static void must_succeed(struct load_client *admin)
{
    if (load_call(admin, false) == RK_OK) return;
    check_print_state(admin->sim);
    sim_fail(admin->sim, "service: %s of the operator fails: %s",
             rk_op_info(admin->request.op)->name, admin->outcome.text);
}

/* --- setup --------------------------------------------------------------------------- */

static void configure_stage(struct load_client *admin, uint32_t at)
{
    const struct stage *stage = &admin->team->stages[at];
    struct rk_request *request = load_begin(admin, RK_OP_QUEUE_CONFIGURE);
    request->topic = load_name(admin, "s%u", at);
    request->messages_max = stage->messages_max;
    request->bytes_max = stage->bytes_max;
    request->in_flight_max = stage->in_flight_max;
    request->keep_ms = stage->keep_ms;
    request->retry_ms = request->retry_max_ms = 200;
    request->deliveries_max = stage->deliveries_max;
    RK_SET(request, DELIVERIES_MAX);
    if (stage->dead_stage != 0)
        request->dead_topic = load_name(admin, "s%u", stage->dead_stage);
    must_succeed(admin);
}

static void subscribe(struct load_client *admin, const char *prefix, uint32_t number)
{
    struct rk_request *request = load_begin(admin, RK_OP_QUEUE_SUBSCRIBE);
    request->topic = load_name(admin, "fan");
    request->to = load_text(admin, "%sleaf%u", prefix, number);
    must_succeed(admin);
    if (admin->team->subscriber_messages_max == 0 || number % 2 == 0) return;
    request = load_begin(admin, RK_OP_QUEUE_CONFIGURE);
    request->topic = load_text(admin, "%sleaf%u", prefix, number);
    request->messages_max = admin->team->subscriber_messages_max;
    must_succeed(admin);
}

static void set_up_team(struct load_client *admin, const struct team *neighbour)
{
    const struct team *team = admin->team;
    for (uint32_t at = 0; at < STAGE_COUNT; at++)
        configure_stage(admin, at);
    for (uint32_t i = 0; i < team->subscriber_count; i++)
        subscribe(admin, i == 1 && team->feeds_neighbour ? neighbour->prefix : team->prefix,
                  i);
    if (team->cache_use != CACHE_NEVER_EVICTS) return;
    struct rk_request *request = load_begin(admin, RK_OP_CACHE_CONFIGURE);
    request->cache = load_name(admin, "c0");
    request->policy = RK_SLICE_LITERAL("none");
    must_succeed(admin);
}

static void subscribe_to_news(struct load_client *admin)
{
    struct rk_request *request = load_begin(admin, RK_OP_QUEUE_CONFIGURE);
    request->topic = load_name(admin, "news");
    request->messages_max = 2;
    must_succeed(admin);
    request = load_begin(admin, RK_OP_QUEUE_SUBSCRIBE);
    request->topic =
        load_text(admin, "%snews", admin->sim->overload->plan.teams[LIGHT_TEAM].prefix);
    request->to = load_name(admin, "news");
    must_succeed(admin);
}

void admin_set_up(struct sim *sim)
{
    struct sim_overload *overload = sim->overload;
    const struct team *teams = overload->plan.teams;
    for (uint32_t i = 0; i < TEAM_COUNT; i++) {
        struct load_client *admin = load_client_new(sim, &teams[i], NULL);
        struct rk_request *request = load_begin(admin, RK_OP_QUOTA_SET);
        overload->admins[i] = admin;
        request->prefix = rk_slice_of_string(teams[i].prefix);
        request->bytes_max = teams[i].bytes_max;
        request->objects_max = teams[i].objects_max;
        must_succeed(admin);
        if (i != LIGHT_TEAM) set_up_team(admin, &teams[(i + 1) % HEAVY_TEAMS]);
    }
    if (overload->plan.has_news) subscribe_to_news(overload->admins[0]);
}

/* --- remedies ------------------------------------------------------------------------ */

static void delete_schedules(struct load_client *admin)
{
    for (uint32_t k = 0; k < NAME_COUNT; k++) {
        struct rk_request *request = load_begin(admin, RK_OP_SCHEDULE_DELETE);
        request->name = load_name(admin, "n%u", k);
        must_succeed(admin);
    }
}

void admin_stop_schedules(struct sim *sim)
{
    for (uint32_t i = 0; i < HEAVY_TEAMS; i++)
        if (sim->overload->plan.teams[i].draws) delete_schedules(sim->overload->admins[i]);
}

typedef bool topic_filter(const struct rk_topic_line *line);

/* Copies, because the state changes with each request. */
struct names {
    char items[TOPICS_MAX][32];
    uint32_t count;
};

static void names_add(struct names *names, struct rk_slice name)
{
    char *item = names->items[names->count];
    (void)snprintf(item, sizeof(names->items[0]), "%.*s", (int)name.size,
                   (const char *)name.data);
    for (uint32_t i = 0; i < names->count; i++)
        if (strcmp(names->items[i], item) == 0) return;
    RK_ASSERT(++names->count < TOPICS_MAX);
}

static void add_topics(struct names *names, struct sim *sim, const char *prefix,
                       topic_filter *is_wanted)
{
    uint32_t count;
    const struct rk_topic_line *lines = topics_list(sim, prefix, &count);
    for (uint32_t i = 0; i < count; i++)
        if (is_wanted(&lines[i])) names_add(names, lines[i].name);
}

static void send_for_each(struct sim *sim, const struct names *names, enum rk_op op,
                          bool is_dead)
{
    struct load_client *admin = sim->overload->admins[0];
    for (uint32_t i = 0; i < names->count; i++) {
        struct rk_request *request = load_begin(admin, op);
        request->topic = load_text(admin, "%s", names->items[i]);
        request->dead = is_dead;
        must_succeed(admin);
    }
}

static bool is_any(const struct rk_topic_line *line)
{
    (void)line;
    return true;
}

static bool is_paused(const struct rk_topic_line *line)
{
    return line->stats.paused;
}

static bool has_dead_letters(const struct rk_topic_line *line)
{
    return line->stats.dead != 0;
}

void admin_resume_topics(struct sim *sim)
{
    struct names names = {.count = 0};
    add_topics(&names, sim, "", is_paused);
    send_for_each(sim, &names, RK_OP_QUEUE_RESUME, false);
}

void admin_empty_topics(struct sim *sim, enum rk_op op)
{
    struct names names = {.count = 0};
    for (uint32_t i = 0; i < HEAVY_TEAMS; i++)
        add_topics(&names, sim, sim->overload->plan.teams[i].prefix, is_any);
    /* A destination does not exist before the relay's first delivery. */
    for (uint32_t group = 1, count; group <= sim->config.groups; group++) {
        const struct rk_outbox_line *lines = topics_outboxes(sim, group, &count);
        for (uint32_t i = 0; i < count; i++)
            if (!rk_slice_is_equal(lines[i].to, NEXT_STEPS_TOPIC))
                names_add(&names, lines[i].to);
    }
    send_for_each(sim, &names, op, false);
    if (op != RK_OP_QUEUE_PURGE) return;
    names.count = 0;
    add_topics(&names, sim, "", has_dead_letters);
    send_for_each(sim, &names, op, true);
}

void admin_drop_caches(struct sim *sim)
{
    for (uint32_t i = 0; i < TEAM_COUNT * NAME_COUNT; i++) {
        struct load_client *admin = sim->overload->admins[i / NAME_COUNT];
        struct rk_request *request = load_begin(admin, RK_OP_CACHE_DROP);
        request->cache = load_name(admin, "c%u", i % NAME_COUNT);
        must_succeed(admin);
    }
}

/* --- afterwards ---------------------------------------------------------------------- */

/* A drawn request may fail for its contents, such as an unknown ID, but not for a shortage.
 */
static void try_operation(struct load_client *admin, enum rk_op op, bool is_keyed,
                          uint64_t end_us)
{
    struct sim *sim = admin->sim;
    for (;;) {
        draw_request(admin, op);
        if (!load_is_rejection(load_call(admin, is_keyed))) return;
        if (sim->now_us > end_us) break;
        sim_run_until(sim, sim->now_us + SECOND_US / 2);
    }
    check_print_state(sim);
    sim_fail(sim, "recovery: %s%s of team %s is still rejected: %s",
             is_keyed ? "keyed " : "", rk_op_info(op)->name, admin->team->prefix,
             admin->outcome.text);
}

/* Each team tries the operations that add data, and one team tries the others. */
void admin_try_every_operation(struct sim *sim, bool is_keyed)
{
    uint64_t end_us = sim->now_us + ACCEPT_US;
    uint64_t chosen = sim_below(sim, HEAVY_TEAMS);
    for (uint32_t i = 0; i < TEAM_COUNT; i++) {
        for (enum rk_op op = RK_OP_NONE; op < RK_OP_MAX; op++) {
            if (!draw_is_possible(op, true)) continue;
            if (rk_op_info(op)->grows || op == RK_OP_QUEUE_CONSUME || i == chosen)
                try_operation(sim->overload->admins[i], op, is_keyed, end_us);
        }
    }
}

static void unsubscribe_all(struct load_client *admin)
{
    struct sim *sim = admin->sim;
    char from[32], to[32];
    for (;;) {
        struct rk_request *request = load_begin(admin, RK_OP_QUEUE_SUBSCRIPTIONS);
        struct rk_reply reply;
        uint64_t now;
        request->limit = 1;
        struct rk_machine *machine = topics_machine(sim, 0, &now);
        if (rk_machine_query(machine, request, now, &admin->arena, &reply) != RK_OK ||
            reply.subscription_count == 0)
            return;
        const struct rk_subscription_line *line = reply.subscriptions;
        (void)snprintf(from, sizeof(from), "%.*s", (int)line->topic.size,
                       (const char *)line->topic.data);
        (void)snprintf(to, sizeof(to), "%.*s", (int)line->to.size,
                       (const char *)line->to.data);
        request = load_begin(admin, RK_OP_QUEUE_UNSUBSCRIBE);
        request->topic = rk_slice_of_string(from);
        request->to = rk_slice_of_string(to);
        must_succeed(admin);
    }
}

void admin_remove_everything(struct sim *sim)
{
    struct names names = {.count = 0};
    for (uint32_t i = 0; i < TEAM_COUNT; i++)
        delete_schedules(sim->overload->admins[i]);
    unsubscribe_all(sim->overload->admins[0]);
    sim_run_until(sim, sim->now_us + SECOND_US);
    add_topics(&names, sim, "", is_any);
    send_for_each(sim, &names, RK_OP_QUEUE_DROP, false);
    admin_drop_caches(sim);
}
