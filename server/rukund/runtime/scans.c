/* A timer drives each scan, because a response's callback must not start a request. */
#include "rukund/runtime/scans.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/slot.h"
#include "state/routes.h"

#include <event2/event.h>

enum {
    ROUTES_PER_STEP = 500,
    BUSY_PAUSE_MS = 200,
    OWN_PAUSE_MS = 10, /* between the requests of a scan for which no client waits */
};

struct rk_shared_scan {
    struct rk_list link; /* while further callers may join */
    struct rk_list waiters;
    const struct rk_services *services;
    struct rk_protocol_metrics *metrics;
    struct rk_login login; /* `who` is NULL in the node's own scan */
    bool is_full, is_ending;
    struct event *timer;
    struct rk_call call;
    struct rk_diagnosis result;
    struct rk_scan *scan;

    struct rk_buf route; /* the last topic whose dead_topic was read */
    bool has_routes;     /* all were read */
};

/* Frees the text. */
static json_t *parse(struct rk_buf *text)
{
    json_t *document = text->is_failed ? NULL
                                       : json_loadb((const char *)text->data, text->size,
                                                    JSON_ALLOW_NUL, NULL);
    rk_buf_fini(text);
    return document;
}

json_t *rk_scans_cluster(const struct rk_services *services)
{
    struct rk_buf text;
    rk_buf_init(&text);
    rk_document_members(&text, services);
    return parse(&text);
}

json_t *rk_scans_health(const struct rk_services *services, const struct rk_who *viewer)
{
    struct rk_buf text;
    rk_buf_init(&text);
    (void)rk_document_health(&text, services, viewer);
    return parse(&text);
}

static void shared_free(struct rk_shared_scan *shared)
{
    RK_ASSERT(rk_list_is_empty(&shared->waiters));
    rk_list_remove(&shared->link);
    rk_calls_drop(shared->services->calls, &shared->call);
    rk_access_logout(&shared->login);
    if (shared->timer != NULL) event_free(shared->timer);
    rk_scan_free(shared->scan);
    rk_diagnosis_fini(&shared->result);
    rk_buf_fini(&shared->route);
    rk_free(shared);
}

static void wake_after(struct rk_shared_scan *shared, int delay_ms)
{
    const struct timeval delay = {delay_ms / 1000, (suseconds_t)(delay_ms % 1000) * 1000};
    if (evtimer_add(shared->timer, &delay) != 0) event_active(shared->timer, EV_TIMEOUT, 0);
}

static bool may_always(const struct rk_shared_scan *shared, enum rk_op op)
{
    return shared->login.who == NULL || rk_rights_have(shared->login.who->rights.all, op);
}

static bool may_list(const struct rk_shared_scan *shared, struct rk_slice topic)
{
    return rk_rights_cover_topic(&shared->login.who->rights, RK_OP_QUEUE_TABLE, topic);
}

static bool is_dead_topic(void *context, struct rk_slice topic)
{
    const struct rk_shared_scan *shared = context;
    const struct rk_machine *machine = rk_host_machine(shared->services->host, 0);
    return machine != NULL && rk_machine_is_dead_topic(machine, topic);
}

static struct rk_slice next_cache_prefix(void *context, struct rk_slice previous)
{
    const struct rk_shared_scan *shared = context;
    struct rk_slice next = RK_SLICE_EMPTY;
    if (may_always(shared, RK_OP_CACHE_LIST)) return next;
    const struct rk_rights *rights = &shared->login.who->rights;
    for (uint32_t i = 0; i < rights->rule_count; i++) {
        const struct rk_right_rule *rule = &rights->rules[i];
        struct rk_slice prefix = rk_slice_of(rule->prefix, rule->prefix_size);
        bool is_listed = previous.size > 0 && (rk_slice_compare(prefix, previous) < 0 ||
                                               rk_slice_has_prefix(prefix, previous));
        if (rk_rights_have(rule->ops, RK_OP_CACHE_LIST) && !is_listed &&
            (next.size == 0 || rk_slice_compare(prefix, next) < 0))
            next = prefix;
    }
    return next;
}

/* No operation lists these settings, but group 0 has them with both engines. */
static void read_routes(struct rk_shared_scan *shared)
{
    const struct rk_machine *machine = rk_host_machine(shared->services->host, 0);
    struct rk_routes_view view = {.topic = rk_buf_slice(&shared->route)};
    for (int i = 0; i < ROUTES_PER_STEP; i++) {
        shared->has_routes = machine == NULL || may_always(shared, RK_OP_QUEUE_TABLE) ||
                             !rk_machine_routes_next(machine, view.topic, &view);
        if (shared->has_routes) return;
        if (view.dead_topic.size != 0 && !may_list(shared, view.dead_topic) &&
            may_list(shared, view.topic))
            rk_scan_hide_dead_topic(shared->scan, view.topic);
    }
    rk_buf_reset(&shared->route);
    rk_buf_append_slice(&shared->route, view.topic);
    shared->result.is_failed |= shared->route.is_failed;
}

/* A request that exceeded the token's limits is repeated. */
static void on_done(struct rk_call *call, const struct rk_reply *reply)
{
    struct rk_shared_scan *shared = RK_CONTAINER(call, struct rk_shared_scan, call);
    struct rk_reply named = *reply;
    named.op = (enum rk_op)call->op;
    if (reply->status != RK_EBUSY) rk_scan_take(shared->scan, &named);
    int pause_ms = call->is_internal ? OWN_PAUSE_MS : 0;
    wake_after(shared, reply->status == RK_EBUSY ? BUSY_PAUSE_MS : pause_ms);
}

static void time_out(struct rk_shared_scan *shared)
{
    struct rk_reply reply;
    rk_reply_problem(&reply, (enum rk_op)shared->call.op, RK_EUNAVAILABLE, NULL,
                     "no response within %d s", RK_SCAN_REQUEST_MS / 1000);
    rk_calls_reject(shared->services->calls, &shared->call, &reply);
}

/* One waiter per iteration, so that many of them do not delay other requests. */
static void respond(struct rk_shared_scan *shared)
{
    struct rk_scan_waiter *waiter =
        RK_CONTAINER(shared->waiters.next, struct rk_scan_waiter, link);
    shared->is_ending = true;
    rk_list_remove(&shared->link);
    rk_list_remove(&waiter->link);
    waiter->shared = NULL;
    waiter->done(waiter, &shared->result, shared->scan);
    if (rk_list_is_empty(&shared->waiters))
        shared_free(shared);
    else
        wake_after(shared, 0);
}

static void on_timer(evutil_socket_t fd, short what, void *context)
{
    struct rk_shared_scan *shared = context;
    const struct rk_services *services = shared->services;
    struct rk_request request;
    (void)fd;
    (void)what;
    RK_ASSERT(!rk_list_is_empty(&shared->waiters));
    rk_reactor_count(services->reactor);
    if (shared->call.number != 0) {
        time_out(shared);
    } else if (!shared->has_routes && !shared->result.is_failed) {
        read_routes(shared);
        wake_after(shared, 0);
    } else if (!shared->is_ending &&
               rk_scan_next(&request, shared->scan, rk_clock_us() / 1000)) {
        bool is_own = shared->login.who == NULL;
        shared->call = (struct rk_call){.done = on_done,
                                        .login = is_own ? NULL : &shared->login,
                                        .is_internal = is_own,
                                        .must_forward = true};
        if (is_own) request.consistency = RK_CONSISTENCY_LOCAL;
        wake_after(shared, RK_SCAN_REQUEST_MS);
        rk_arena_reset(services->arena);
        rk_calls_start(services->calls, &shared->call, shared->metrics, &request);
    } else {
        respond(shared);
    }
}

/* Later callers must not get what the scan has read with the former permissions. */
static void on_login_changed(struct rk_login *login)
{
    rk_list_remove(&RK_CONTAINER(login, struct rk_shared_scan, login)->link);
}

static struct rk_shared_scan *shared_new(const struct rk_scan_order *order)
{
    struct rk_shared_scan *shared = rk_calloc(1, sizeof(*shared));
    if (shared == NULL) return NULL;
    shared->services = order->services;
    shared->metrics = order->metrics;
    shared->is_full = order->is_full;
    if (order->login != NULL) {
        shared->login = *order->login;
        RK_ASSERT(shared->login.who != NULL);
        RK_ASSERT(!shared->login.is_connection && !shared->login.is_stream);
        rk_access_hold(&shared->login, on_login_changed);
        shared->login.narrowed = on_login_changed;
    }
    rk_list_init(&shared->waiters);
    rk_buf_init(&shared->route);
    rk_diagnosis_init(&shared->result);
    struct rk_store_memory store = rk_engine_store_memory(order->services->engine);
    const struct rk_scan_options options = {
        .cluster = order->cluster,
        .has_quorum = document_is_true(order->cluster, "quorum"),
        .is_full = order->is_full,
        .has_small_pages = order->login == NULL,
        .has_tokens = may_always(shared, RK_OP_TOKEN_LIST),
        .now_ms = rk_clock_us() / 1000,
        .wall_ms = rk_host_now(order->services->host).wall_ms,
        .heads = &order->services->documents->heads,
        .redis_used_size = store.used_size,
        .redis_max_size = store.has_reserves ? 0 : store.max_size,
        .is_redis_full = store.is_full,
        .is_dead_topic = is_dead_topic,
        .next_cache_prefix = next_cache_prefix,
        .context = shared};
    shared->scan = rk_scan_new(&shared->result, &options);
    shared->timer = evtimer_new(order->services->reactor->base, on_timer, shared);
    if (shared->scan == NULL || shared->timer == NULL) {
        shared_free(shared);
        return NULL;
    }
    wake_after(shared, 0);
    return shared;
}

static struct rk_shared_scan *find(struct rk_list *scans, const struct rk_scan_order *order)
{
    rk_list_each (link, scans) {
        struct rk_shared_scan *shared = RK_CONTAINER(link, struct rk_shared_scan, link);
        if (shared->login.who == order->login->who &&
            shared->login.secret == order->login->secret &&
            shared->is_full == order->is_full)
            return shared;
    }
    return NULL;
}

enum rk_status rk_scans_join(struct rk_list *scans, struct rk_scan_waiter *waiter,
                             const struct rk_scan_order *order)
{
    struct rk_shared_scan *shared = order->login != NULL ? find(scans, order) : NULL;
    if (shared == NULL) {
        shared = shared_new(order);
        if (shared == NULL) return RK_ENOMEM;
        rk_list_push_back(scans, &shared->link);
    }
    waiter->shared = shared;
    rk_list_push_back(&shared->waiters, &waiter->link);
    return RK_OK;
}

void rk_scans_leave(struct rk_scan_waiter *waiter)
{
    struct rk_shared_scan *shared = waiter->shared;
    if (shared == NULL) return;
    waiter->shared = NULL;
    rk_list_remove(&waiter->link);
    if (rk_list_is_empty(&shared->waiters)) shared_free(shared);
}
