/* The light team uses a queue, a cache, a lock and a session, and holds almost nothing.
 *
 * If the quotas fit the node, all its requests must succeed. Otherwise the cluster may be
 * full, but reads and the requests that free something must still succeed. */
#include "overload.h"

enum { GAP_US = 25000, LEASE_MS = 60000 };

static const struct step {
    enum rk_op op;
    uint32_t dependent_count; /* the next steps, which are skipped after a rejection */
    bool always_works;
} steps[] = {
    {RK_OP_QUEUE_PUBLISH, 0, false}, {RK_OP_QUEUE_CONSUME, 1, false},
    {RK_OP_QUEUE_ACK, 0, true},      {RK_OP_CACHE_PUT, 0, false},
    {RK_OP_CACHE_GET, 0, true},      {RK_OP_CACHE_DELETE, 0, true},
    {RK_OP_SESSION_OPEN, 1, false},  {RK_OP_SESSION_CLOSE, 0, true},
    {RK_OP_LOCK_ACQUIRE, 2, false},  {RK_OP_LOCK_RENEW, 0, true},
    {RK_OP_LOCK_RELEASE, 0, true},
};
enum { STEP_COUNT = sizeof(steps) / sizeof(steps[0]) };

static void fill(struct load_client *client, struct rk_request *request)
{
    struct rk_value value = load_value(client, client->team->body_size);
    switch (request->op) {
    case RK_OP_QUEUE_PUBLISH:
        load_messages(client, 1)->data = value;
        request->topic = load_name(client, "jobs");
        break;
    case RK_OP_QUEUE_CONSUME:
        request->topic = load_name(client, "jobs");
        request->visibility_ms = LEASE_MS;
        break;
    case RK_OP_QUEUE_ACK: load_name_held(client, 0); break;
    case RK_OP_CACHE_PUT: request->value = value; /* fall through */
    case RK_OP_CACHE_GET:
    case RK_OP_CACHE_DELETE:
        request->cache = load_name(client, "c0");
        request->key = RK_SLICE_LITERAL("key");
        break;
    case RK_OP_SESSION_OPEN: request->ttl_ms = LEASE_MS; break;
    case RK_OP_SESSION_CLOSE: request->session = rk_slice_of_string(client->session); break;
    default:
        request->resource = load_name(client, "lock");
        request->owner = rk_slice_of_string(client->name);
        if (request->op != RK_OP_LOCK_RELEASE) request->lease_ms = LEASE_MS;
    }
}

static void judge(struct load_client *client)
{
    struct sim *sim = client->sim;
    const struct step *step = &steps[client->step];
    const struct outcome *outcome = &client->outcome;
    bool is_excused = !sim->overload->plan.quotas_fit && !step->always_works &&
                      load_is_rejection(outcome->status);
    if (outcome->status != RK_OK && !is_excused) {
        check_print_state(sim);
        sim_fail(sim, "isolation: %s%s of the light team fails: %s",
                 client->request.is_kept ? "keyed " : "", rk_op_info(step->op)->name,
                 outcome->text);
    }
    bool is_empty = step->op == RK_OP_QUEUE_CONSUME && client->held_count == 0;
    if (is_excused || is_empty) client->step += step->dependent_count;
    client->step = (client->step + 1) % STEP_COUNT;
}

static void light_user(struct load_client *client)
{
    struct sim *sim = client->sim;
    if (client->outcome.op != RK_OP_NONE) {
        judge(client);
        load_sleep(client, sim->overload->phase == PHASE_LOAD ? GAP_US : 4 * GAP_US);
        return;
    }
    if (sim->overload->phase == PHASE_QUIET && client->step == 0) return;
    fill(client, load_begin(client, steps[client->step].op));
    load_send(client, sim_chance(sim, 10));
}

/* A slow subscriber may have these publishes rejected, but no other request of the team. */
static void news_producer(struct load_client *client)
{
    if (client->sim->overload->phase != PHASE_LOAD) return;
    if (client->outcome.op != RK_OP_NONE) {
        load_sleep(client, GAP_US);
        return;
    }
    struct rk_request *request = load_begin(client, RK_OP_QUEUE_PUBLISH);
    request->topic = load_name(client, "news");
    load_messages(client, 1)->data = load_value(client, 4 * client->team->body_size);
    load_send(client, false);
}

void light_start(struct sim *sim)
{
    const struct plan *plan = &sim->overload->plan;
    (void)load_client_new(sim, &plan->teams[LIGHT_TEAM], light_user);
    if (plan->has_news) (void)load_client_new(sim, &plan->teams[LIGHT_TEAM], news_producer);
}
