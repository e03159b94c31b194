/* The leader of group 0 keeps the engine's routes equal to those of group 0.
 *
 * They differ if a node failed between logging a change and installing it, if Redis lost
 * data, or if a route changed during the backup that was restored. The leader sweeps over
 * all topics with routes. It compares versions with its replicas of the data groups, and
 * installs blindly in Redis. The Redis engine reports the routes that an install does not
 * replace, because they come from an abandoned history. */
#include "broker/routes.h"

#include "base/alloc.h"
#include "base/mutant.h"
#include "state/outbox.h"

enum {
    PAUSE_MS = 2000, /* between sweeps */
    STEP_MS = 50,
    LOOKS_MAX = 256,    /* topics per step */
    INSTALLS_MAX = 32,  /* in flight */
    FORGET_MS = 600000, /* longer than a delayed install of older routes can take */
};

struct install {
    struct repair *repair;
    uint64_t request; /* 0: this slot is free */
    uint64_t version;
    bool is_obsolete; /* the topic has had no routes for FORGET_MS */
    size_t topic_size;
    uint8_t topic[RK_NAME_MAX];
};

struct repair {
    struct rk_broker *broker;
    uint64_t step_ms;
    uint32_t group; /* being swept: 0, then the data groups for routes that 0 lacks */
    size_t after_size;
    uint8_t after[RK_NAME_MAX];
    struct install installs[INSTALLS_MAX];
};

/* A failure is made up for by the next sweep. */
static void tell_group_0(struct repair *repair, enum rk_op op, struct rk_slice topic,
                         uint64_t version)
{
    struct rk_request request;
    rk_request_init(&request, op);
    request.topic = topic;
    request.number = version;
    RK_SET(&request, TOPIC);
    if (version != 0) RK_SET(&request, NUMBER);
    if (rk_broker_send(repair->broker, &request, NULL, NULL) == 0)
        rk_broker_log(repair->broker, RK_LOG_WARN, "out of memory: cannot repair routes");
}

/* The change has a higher version, so the next sweep installs it. */
void rk_broker_routes_found(struct rk_broker *broker, struct rk_slice topic,
                            uint64_t version, bool has_routes)
{
    struct rk_routes_view routes;
    if (rk_broker_leads(broker, 0) == 0 || !rk_broker_is_active(broker)) return;
    bool is_listed = rk_machine_routes_find(rk_broker_definitions(broker), topic, &routes);
    if (is_listed ? version <= routes.version : !has_routes) return;
    rk_broker_log(broker, RK_LOG_WARN,
                  "Redis has routes for a topic that this cluster does not know, as after "
                  "a restore; replacing them");
    tell_group_0(rk_broker_state(broker, &rk_repair_module), RK_OP_ROUTES_CHANGE, topic, 0);
}

static void on_installed(void *context, const struct rk_reply *reply)
{
    struct install *install = context;
    install->request = 0;
    if (reply->status == RK_OK && install->is_obsolete)
        tell_group_0(install->repair, RK_OP_ROUTES_FORGET,
                     rk_slice_of(install->topic, install->topic_size), install->version);
}

static bool is_installed(const struct repair *repair, const struct rk_routes_view *routes)
{
    if (rk_broker_has_store(repair->broker)) return false;
    uint32_t group = rk_broker_group_of_topic(repair->broker, routes->topic);
    uint64_t version = rk_machine_routes_version(
        rk_host_machine(rk_broker_host(repair->broker), group), routes->topic);
    return version >= routes->version || (routes->is_empty && version == 0);
}

/* False: too many installs are in flight. */
static bool check(struct repair *repair, const struct rk_routes_view *routes)
{
    bool is_obsolete = routes->is_empty &&
                       routes->version / 1000 + FORGET_MS < rk_broker_time(repair->broker);
    if (!is_obsolete && (is_installed(repair, routes) || RK_MUTANT(routes_not_repaired)))
        return true;
    for (struct install *at = repair->installs; at < repair->installs + INSTALLS_MAX;
         at++) {
        if (at->request != 0) continue;
        *at = (struct install){.repair = repair,
                               .version = routes->version,
                               .is_obsolete = is_obsolete,
                               .topic_size = routes->topic.size};
        memcpy(at->topic, routes->topic.data, routes->topic.size);
        at->request = rk_routes_install(repair->broker, routes, 0, on_installed, at);
        return true;
    }
    return false;
}

enum progress { NEXT_TOPIC, WAIT, NEXT_GROUP };

static enum progress look(struct repair *repair)
{
    const struct rk_machine *definitions = rk_broker_definitions(repair->broker);
    struct rk_slice after = rk_slice_of(repair->after, repair->after_size);
    struct rk_routes_view routes;
    struct rk_slice topic;
    if (repair->group == 0) {
        if (!rk_machine_routes_next(definitions, after, &routes)) return NEXT_GROUP;
        if (!check(repair, &routes)) return WAIT;
        topic = routes.topic;
    } else {
        const struct rk_machine *data =
            rk_host_machine(rk_broker_host(repair->broker), repair->group);
        bool has_routes;
        if (!rk_machine_source_next(data, after, &topic, &has_routes)) return NEXT_GROUP;
        /* The new entry has no routes and a higher version, so the next sweep clears them.
         */
        if (has_routes && !rk_machine_routes_find(definitions, topic, &routes))
            tell_group_0(repair, RK_OP_ROUTES_CHANGE, topic, 0);
    }
    if (topic.size > sizeof(repair->after)) return NEXT_GROUP;
    memcpy(repair->after, topic.data, topic.size);
    repair->after_size = topic.size;
    return NEXT_TOPIC;
}

static uint64_t tick(void *state)
{
    struct repair *repair = state;
    uint64_t now = rk_broker_now(repair->broker);
    if (rk_broker_leads(repair->broker, 0) == 0) return UINT64_MAX;
    if (now < repair->step_ms) return repair->step_ms;
    repair->step_ms = now + STEP_MS;
    for (int i = 0; i < LOOKS_MAX; i++) {
        enum progress progress = look(repair);
        if (progress == WAIT) break;
        if (progress == NEXT_TOPIC) continue;
        repair->after_size = 0;
        if (++repair->group <= rk_host_group_count(rk_broker_host(repair->broker)))
            continue;
        repair->group = 0;
        repair->step_ms = now + PAUSE_MS;
        break;
    }
    return repair->step_ms;
}

static enum rk_status open_repair(void **state, struct rk_broker *broker)
{
    struct repair *repair = *state = rk_calloc(1, sizeof(*repair));
    if (repair == NULL) return RK_ENOMEM;
    repair->broker = broker;
    return RK_OK;
}

const struct rk_broker_module rk_repair_module = {
    .open = open_repair,
    .close = rk_free,
    .tick = tick,
};
