/* Weeks of ordinary use: callers who come once, do one thing and are never seen again. What
 * is remembered of them ends by itself, so every table is on the last day as large as on
 * the second, and empty a while after the last one left. The cluster lives by slow clocks,
 * since of a week most is waiting. */
#include "client.h"

#include "state/kernel/object.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    DAY_MS = 86400000,
    SAMPLE_MS = 600000,
    ELECTION_MS = 100000,
    REST_MS = 26 * 3600000, /* longer than anything is remembered for */
    LATE_DAYS = 3,          /* after that nobody knows a page's fences by name */
    PAGES_MAX = 64,
    CHANCE = 100, /* objects more than twice those of the first day */
};

enum errand {
    ERRAND_LOCK,
    ERRAND_CROWD,
    ERRAND_LATE,
    ERRAND_MAIL,
    ERRAND_CACHE,
    ERRAND_COUNT
};

struct page {             /* of a ledger: one a day, written by who holds its lock */
    uint64_t first, last; /* fences under which it was written */
};

struct sim_soak {
    struct page pages[PAGES_MAX]; /* by day */
    uint64_t visitors;
    uint64_t days;
    uint64_t most[SIM_GROUPS_MAX];  /* objects at once, in the first day */
    uint64_t today[SIM_GROUPS_MAX]; /* since its beginning */
};

void sim_soak_config(struct sim_config *config, uint64_t days)
{
    config->days = days;
    config->nodes = config->slots = 3;
    config->groups = 1;
    config->clients = 10;
    config->election_ms = ELECTION_MS;
    config->heartbeat_ms = ELECTION_MS / 10;
    config->fault_ms = 4 * 3600000;
    config->faults = sim_faults_daily();
    config->isolates_leaders = false;
    config->uncommitted_bytes = 0;
    config->snapshot_bytes = 400001;
    config->segment_bytes = 1 << 20;
    config->reserve_bytes = 8 * config->segment_bytes;
    config->drift_ppm = 100;
    config->gap_ms = 60000;
    config->topics = 0;
    config->run_ms = days * DAY_MS;
}

/* --- one visit ------------------------------------------------------------------------ */

static void leave(struct sim_client *client)
{
    struct sim *sim = client->sim;
    bool says_so = sim_chance(sim, 50);
    for (uint32_t i = 0; i < sim->config.slots && says_so; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (!sim_node_is_up(node) || node->is_paused) continue;
        sim_node_touch(node);
        rk_host_client_closed(node->host, rk_slice_of_string(client->name));
    }
    client->seq = 0;
}

static uint64_t today(const struct sim *sim)
{
    return sim->now_us / 1000 / DAY_MS;
}

static void text_keep(char out[CLIENT_TEXT_MAX], struct rk_slice text)
{
    (void)snprintf(out, CLIENT_TEXT_MAX, "%.*s", (int)text.size, (const char *)text.data);
}

/* Whether there is something to do after it. */
static bool goes_on(struct sim_client *client, const struct sim_op *op,
                    const struct rk_reply *reply)
{
    switch (op->request.op) {
    case RK_OP_LOCK_ACQUIRE:
        client->hold.fence = reply->fence;
        text_keep(client->hold.owner, op->request.resource);
        return !sim_chance(client->sim, 10); /* else its lease ends it */
    case RK_OP_CACHE_PUT: return client->errand <= ERRAND_CROWD;
    case RK_OP_QUEUE_PUBLISH: return true;
    case RK_OP_QUEUE_CONSUME:
        if (reply->message_count == 0) return false;
        text_keep(client->deliveries[0].id, reply->messages[0].id);
        return true;
    default: return false;
    }
}

static void done(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                 const struct rk_reply *reply)
{
    bool is_ok = outcome == OP_ANSWERED && reply->status == RK_OK;
    struct page *page = op->extra != 0 ? &client->sim->soak->pages[op->extra] : NULL;
    if (is_ok && page != NULL) {
        if (client->errand == ERRAND_LATE)
            sim_broken(client->sim, SIM_RULE_LATE,
                       "page %" PRIu64 " is written under fence %" PRIu64
                       ", and was under %" PRIu64,
                       op->extra, op->request.fence, page->last);
        if (page->first == 0) page->first = op->request.fence;
        if (page->last < op->request.fence) page->last = op->request.fence;
    }
    if (is_ok && goes_on(client, op, reply))
        client->cycle++;
    else
        leave(client);
}

static void put(struct sim_client *client, uint64_t page, uint64_t fence)
{
    struct sim_op *op = op_new(client, RK_OP_CACHE_PUT, done);
    op->request.key =
        page != 0 ? op_text(op, "page%" PRIu64, page) : op_text(op, "%s", client->name);
    op->request.value = (struct rk_value){op_text(op, "here"), RK_ENCODING_RAW};
    op->request.ttl_ms = 300000;
    RK_SET(&op->request, TTL_MS);
    op->request.fence = fence;
    if (fence != 0) RK_SET(&op->request, FENCE);
    if (page == 0 && fence == 0) op->request.cache = op_text(op, "of-%s", client->name);
    op->extra = page;
    op_send(op);
}

/* Takes a lock, writes what it protects, gives it back. */
static void lock(struct sim_client *client, const char *name, uint64_t wait_ms)
{
    if (client->cycle == 1) {
        put(client, client->errand == ERRAND_CROWD ? today(client->sim) : 0,
            client->hold.fence);
        return;
    }
    bool is_first = client->cycle == 0;
    struct sim_op *op =
        op_new(client, is_first ? RK_OP_LOCK_ACQUIRE : RK_OP_LOCK_RELEASE, done);
    op->request.resource = op_text(op, "%s", is_first ? name : client->hold.owner);
    op->request.owner = op_text(op, "%s", client->name);
    if (is_first) {
        op->request.lease_ms = 60000;
        RK_SET(&op->request, LEASE_MS);
        op->request.wait_ms = wait_ms;
        if (wait_ms != 0) RK_SET(&op->request, WAIT_MS);
    } else {
        op->request.fence = client->hold.fence;
        RK_SET(&op->request, FENCE);
    }
    op_send(op);
}

/* The first who wrote a page comes back when all but the fences' floor has forgotten it. */
static void late(struct sim_client *client)
{
    const struct sim *sim = client->sim;
    uint64_t day = today(sim) > LATE_DAYS ? today(sim) - LATE_DAYS : 0;
    const struct page *page = &sim->soak->pages[day];
    bool is_late = day != 0 && page->first < page->last;
    put(client, is_late ? day : 0, is_late ? page->first : 0);
}

static void mail(struct sim_client *client)
{
    static const enum rk_op steps[] = {RK_OP_QUEUE_PUBLISH, RK_OP_QUEUE_CONSUME,
                                       RK_OP_QUEUE_ACK};
    struct sim_op *op = op_new(client, steps[client->cycle], done);
    op->request.topic = op_text(op, "reply-%s", client->name);
    if (client->cycle == 0) {
        op->message.data = (struct rk_value){op_text(op, "letter"), RK_ENCODING_RAW};
        op->message.ttl_ms = 3600000; /* some are read by nobody */
        op->request.messages = &op->message;
        op->request.message_count = 1;
    } else if (client->cycle == 2) {
        op->request.id = op_text(op, "%s", client->deliveries[0].id);
    }
    op_send(op);
}

void sim_soak_next(struct sim_client *client)
{
    struct sim *sim = client->sim;
    struct sim_soak *soak = sim->soak;
    if (client->seq == 0) {
        client->cycle = 0;
        client->errand = (uint32_t)sim_below(sim, ERRAND_COUNT);
        (void)snprintf(client->name, sizeof(client->name), "v%" PRIu64, ++soak->visitors);
    }
    switch ((enum errand)client->errand) {
    case ERRAND_LOCK: lock(client, client->name, 0); return;
    case ERRAND_CROWD: lock(client, "hot", sim_between(sim, 1, 200000)); return;
    case ERRAND_MAIL: mail(client); return;
    case ERRAND_LATE: late(client); return;
    default: put(client, 0, 0); return;
    }
}

/* --- what stays ----------------------------------------------------------------------- */

/* Of the node that has applied most. */
static const struct rk_machine *machine_of(const struct sim *sim, uint32_t group)
{
    const struct rk_machine *most = NULL;
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        const struct sim_node *node = &sim->nodes[i];
        const struct rk_machine *machine =
            sim_node_is_up(node) ? rk_host_machine(node->host, group) : NULL;
        if (machine != NULL &&
            (most == NULL || rk_machine_index(machine) > rk_machine_index(most)))
            most = machine;
    }
    return most;
}

static void day_ends(struct sim *sim)
{
    struct sim_soak *soak = sim->soak;
    soak->days++;
    for (uint32_t group = 0; group <= sim->config.groups; group++) {
        uint64_t today = soak->today[group], most = soak->most[group];
        sim_say(sim, "day %" PRIu64 ": group %u had up to %" PRIu64 " objects", soak->days,
                group, today);
        if (soak->days == 1)
            soak->most[group] = today;
        else if (today > 2 * most + CHANCE)
            sim_broken(sim, SIM_RULE_ENDS,
                       "group %u had up to %" PRIu64 " objects on day %" PRIu64
                       ", and %" PRIu64 " on the first",
                       group, today, soak->days, most);
        soak->today[group] = 0;
    }
}

static void sample(struct sim *sim, struct sim_node *node, void *context, uint64_t number)
{
    struct sim_soak *soak = sim->soak;
    (void)node;
    (void)context;
    for (uint32_t group = 0; group <= sim->config.groups; group++) {
        const struct rk_machine *machine = machine_of(sim, group);
        uint64_t count = machine != NULL ? rk_machine_object_count(machine) : 0;
        if (count > soak->today[group]) soak->today[group] = count;
    }
    if (number % (DAY_MS / SAMPLE_MS) == 0) day_ends(sim);
    sim_world_after(sim, UINT64_C(1000) * SAMPLE_MS, NULL, sample, NULL, number + 1);
}

void sim_soak_start(struct sim *sim)
{
    sim->soak = sim_alloc(1, sizeof(*sim->soak));
    sim_world_after(sim, UINT64_C(1000) * SAMPLE_MS, NULL, sample, NULL, 1);
}

void sim_soak_end(struct sim *sim)
{
    sim_run_until(sim, sim->now_us + UINT64_C(1000) * REST_MS);
    for (uint32_t group = 0; group <= sim->config.groups; group++) {
        const struct rk_machine *machine = machine_of(sim, group);
        uint64_t kept = group == 0 ? 0 : 2; /* what probes.c put: an entry, and its cache */
        kept += machine->calendar != NULL;
        if (rk_machine_object_count(machine) > kept)
            sim_broken(sim, SIM_RULE_ENDS,
                       "group %u has %" PRIu64 " objects long after the last caller left",
                       group, rk_machine_object_count(machine));
    }
}
