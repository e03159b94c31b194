/* The quota module: this node's copy of the table, and the measurements of usage. */
#include "broker/quotas/quotas.h"

#include "base/alloc.h"

enum {
    POLL_MS = 10,        /* between ticks while something waits */
    RETRY_MS = 200,      /* after a failed measurement */
    REFRESH_MS = 500,    /* the age at which a write causes a new measurement */
    SLOW_MS = 500,       /* see rk_gauge_is_slow */
    PATIENCE_MS = 1000,  /* likewise, for a measurement that has not finished */
    FIRST_SCAN_MS = 250, /* likewise, for the first count of the entries in Redis */
    REST_FROM_MS = 100,  /* a measurement this long is followed by an equal pause */
    REST_FACTOR = 20,    /* routine measurements take 1/20 of the time at most */
    STARTS_MAX = 32,     /* measurements that one tick starts */
};

static uint64_t now_of(const struct rk_gauge *gauge)
{
    return rk_broker_now(gauge->quota->module->broker);
}

void rk_quota_activate(struct rk_quota_state *quota)
{
    if (rk_list_is_linked(&quota->active)) return;
    rk_list_push_back(&quota->module->active, &quota->active);
    quota->references++;
}

void rk_quota_release(struct rk_quota_state *quota)
{
    if (--quota->references > 0) return;
    for (int area = 0; area < RK_QUOTA_AREAS; area++)
        rk_broker_cancel(quota->module->broker, quota->gauges[area].request_id);
    rk_broker_cancel(quota->module->broker, quota->relief.request_id);
    rk_free(quota);
}

static void deactivate(struct rk_quota_state *quota)
{
    rk_list_remove(&quota->active);
    rk_quota_release(quota);
}

struct rk_amount rk_quota_usage(const struct rk_quota_state *quota)
{
    struct rk_amount sum = {0};
    for (int area = 0; area < RK_QUOTA_AREAS; area++)
        rk_amount_add(&sum, quota->gauges[area].measured);
    return sum;
}

void rk_gauge_want(struct rk_gauge *gauge)
{
    gauge->is_wanted = true;
    if (gauge->awaited_ms == 0) gauge->awaited_ms = now_of(gauge);
    rk_quota_activate(gauge->quota);
}

bool rk_gauge_scans(const struct rk_gauge *gauge)
{
    return gauge == &gauge->quota->gauges[RK_QUOTA_CACHES] &&
           rk_broker_has_store(gauge->quota->module->broker);
}

bool rk_gauge_is_slow(const struct rk_gauge *gauge)
{
    uint64_t patience_ms =
        gauge->epoch == 0 && rk_gauge_scans(gauge) ? FIRST_SCAN_MS : PATIENCE_MS;
    return gauge->took_ms >= SLOW_MS ||
           (gauge->awaited_ms != 0 && now_of(gauge) - gauge->awaited_ms >= patience_ms);
}

bool rk_gauge_refresh(struct rk_gauge *gauge)
{
    uint64_t age_ms = gauge->epoch == 0 ? UINT64_MAX : now_of(gauge) - gauge->began_ms;
    uint64_t refresh_ms = REFRESH_MS + REST_FACTOR * gauge->usual_ms;
    if (age_ms > refresh_ms && gauge->request_id == 0) rk_gauge_want(gauge);
    return age_ms > refresh_ms + REFRESH_MS;
}

bool rk_gauge_await(struct rk_gauge *gauge, uint64_t epoch)
{
    if (gauge->epoch > epoch) return false;
    if (gauge->request_id == 0 || gauge->request_epoch <= epoch) rk_gauge_want(gauge);
    return !rk_gauge_is_slow(gauge);
}

static void on_measured(void *context, const struct rk_reply *reply)
{
    struct rk_gauge *gauge = context;
    uint64_t now = now_of(gauge);
    gauge->request_id = 0;
    if (reply->status == RK_OK && reply->ok && reply->topic_stats != NULL) {
        gauge->measured =
            (struct rk_amount){.bytes = reply->topic_stats->bytes,
                               .objects = reply->count,
                               .waiting_bytes = reply->topic_stats->outbox_bytes,
                               .waiting_objects = reply->topic_stats->outbox};
        gauge->epoch = gauge->request_epoch;
        gauge->began_ms = gauge->request_ms;
        uint64_t took_ms = now - gauge->request_ms;
        gauge->usual_ms = took_ms < gauge->took_ms ? took_ms : gauge->took_ms;
        gauge->took_ms = took_ms;
        gauge->awaited_ms = gauge->is_wanted ? now : 0;
        gauge->rest_ms = gauge->took_ms >= REST_FROM_MS ? now + gauge->took_ms : 0;
        if (gauge == &gauge->quota->gauges[RK_QUOTA_TOPICS])
            rk_quota_note_sets(gauge->quota, reply);
    } else {
        rk_amount_add(&gauge->settled, gauge->measuring);
        gauge->rest_ms = now + (reply->status == RK_OK ? POLL_MS : RETRY_MS);
    }
    gauge->measuring = (struct rk_amount){0};
}

static void measure(struct rk_gauge *gauge)
{
    static const enum rk_op operations[RK_QUOTA_AREAS] = {
        RK_OP_TOPIC_USAGE, RK_OP_CACHE_USAGE, RK_OP_LOCK_USAGE};
    struct rk_quota_state *quota = gauge->quota;
    struct rk_broker *broker = quota->module->broker;
    struct rk_request request;
    rk_request_init(&request, operations[gauge - quota->gauges]);
    request.prefix = quota->prefix;
    RK_SET(&request, PREFIX);
    if (rk_broker_has_store(broker) && request.op != RK_OP_LOCK_USAGE)
        request.deadline_ms = RK_DEADLINE_MAX_MS;
    gauge->request_id = rk_broker_send(broker, &request, on_measured, gauge);
    if (gauge->request_id == 0) return;
    gauge->is_wanted = false;
    gauge->request_epoch = ++quota->module->epoch;
    gauge->request_ms = now_of(gauge);
    gauge->measuring = gauge->settled;
    gauge->settled = (struct rk_amount){0};
}

static struct rk_quota_state *state_new(struct rk_quotas_module *module,
                                        struct rk_slice prefix)
{
    struct rk_quota_state *quota = rk_calloc(1, sizeof(*quota) + prefix.size);
    if (quota == NULL) return NULL;
    quota->module = module;
    memcpy(quota->bytes, prefix.data, prefix.size);
    quota->prefix = rk_slice_of(quota->bytes, prefix.size);
    rk_list_init(&quota->held);
    for (int area = 0; area < RK_QUOTA_AREAS; area++)
        quota->gauges[area].quota = quota;
    return quota;
}

static void states_free(struct rk_quota_state **states, uint32_t count)
{
    for (uint32_t i = 0; i < count && states[i] != NULL; i++)
        rk_quota_release(states[i]);
    rk_free(states);
}

/* A quota that stays in the table keeps its state. NULL: no memory. */
static struct rk_quota_state **states_new(struct rk_quotas_module *module,
                                          const struct rk_quota_rules *rules)
{
    struct rk_quota_state **states =
        rk_calloc(rules->count + 1, sizeof(struct rk_quota_state *));
    for (uint32_t i = 0; states != NULL && i < rules->count; i++) {
        struct rk_slice prefix = rules->items[i].prefix;
        int32_t old = rk_quota_rules_match(&module->rules, RK_SLICE_EMPTY, prefix);
        bool stays =
            old != RK_QUOTA_NONE && module->states[old]->prefix.size == prefix.size;
        states[i] = stays ? module->states[old] : state_new(module, prefix);
        if (states[i] == NULL) {
            states_free(states, i);
            return NULL;
        }
        states[i]->references++;
    }
    return states;
}

bool rk_quotas_sync(struct rk_quotas_module *module)
{
    const struct rk_machine *machine = rk_broker_definitions(module->broker);
    struct rk_quota_rules rules;
    if (machine == NULL || rk_machine_quotas_revision(machine) == module->revision)
        return true;
    if (rk_quota_rules_init(&rules, machine) != RK_OK) return false;
    struct rk_quota_state **states = states_new(module, &rules);
    if (states == NULL) {
        rk_quota_rules_fini(&rules);
        return false;
    }
    for (uint32_t i = 0; i < module->rules.count; i++)
        module->states[i]->max = (struct rk_amount){0};
    module->has_limits = false;
    for (uint32_t i = 0; i < rules.count; i++) {
        const struct rk_quota_rule *rule = &rules.items[i];
        states[i]->max = (struct rk_amount){.bytes = rule->bytes_max,
                                            .objects = rule->objects_max,
                                            .waiting_bytes = rule->bytes_max,
                                            .waiting_objects = rule->objects_max};
        module->has_limits |= !rk_amount_is_zero(states[i]->max);
    }
    states_free(module->states, module->rules.count);
    rk_quota_rules_fini(&module->rules);
    module->rules = rules;
    module->states = states;
    module->revision = rk_machine_quotas_revision(machine);
    return true;
}

/* True: a replica has more objects to count. */
static bool count_usage(struct rk_quotas_module *module)
{
    struct rk_host *host = rk_broker_host(module->broker);
    bool has_more = false;
    if (module->rules.count == 0 && !module->is_counting) return false;
    module->is_counting = module->rules.count > 0;
    for (uint32_t group = 0; group <= rk_host_group_count(host); group++) {
        uint64_t time_ms;
        struct rk_machine *machine = rk_host_figures(host, group, &time_ms);
        if (machine != NULL && rk_machine_count_usage(machine, &module->rules))
            has_more = true;
    }
    return has_more;
}

/* Quotas that started a measurement go to the back, so that all get their turn. */
static void run_active(struct rk_quotas_module *module)
{
    uint64_t now = rk_broker_now(module->broker);
    uint32_t starts = 0;
    struct rk_list served;
    rk_list_init(&served);
    rk_list_each_safe (link, &module->active) {
        struct rk_quota_state *quota = RK_CONTAINER(link, struct rk_quota_state, active);
        uint32_t starts_before = starts;
        rk_quota_decide_held(quota);
        bool has_work = !rk_list_is_empty(&quota->held);
        for (int area = 0; area < RK_QUOTA_AREAS; area++) {
            struct rk_gauge *gauge = &quota->gauges[area];
            if (gauge->is_wanted && gauge->request_id == 0 && now >= gauge->rest_ms &&
                starts < STARTS_MAX) {
                measure(gauge);
                starts++;
            }
            has_work = has_work || gauge->is_wanted;
        }
        if (!has_work) {
            deactivate(quota);
        } else if (starts > starts_before) {
            rk_list_remove(link);
            rk_list_push_back(&served, link);
        }
    }
    rk_list_splice_back(&module->active, &served);
}

static uint64_t tick(void *state)
{
    struct rk_quotas_module *module = state;
    (void)rk_quotas_sync(module); /* the next tick tries again */
    bool has_more = count_usage(module);
    rk_quotas_settle_due(module);
    rk_quotas_api_tick(module);
    if (!rk_list_is_empty(&module->active)) run_active(module);
    if (has_more) return 0;
    bool is_idle =
        rk_list_is_empty(&module->active) && rk_list_is_empty(&module->api_calls);
    return is_idle ? UINT64_MAX : rk_broker_now(module->broker) + POLL_MS;
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    switch (request->op) {
    case RK_OP_QUOTA_SET:
    case RK_OP_QUOTA_DELETE:
    case RK_OP_QUOTA_LIST: rk_quotas_api_start(state, number, request); return true;
    default: return rk_quotas_admit(state, number, request);
    }
}

static void responded(void *state, uint64_t number, const struct rk_reply *reply)
{
    rk_quotas_write_ended(state, number, reply);
}

static void dropped(void *state, uint64_t number, bool is_cancelled)
{
    (void)is_cancelled;
    rk_quotas_write_ended(state, number, NULL);
    rk_quotas_api_drop(state, number);
}

static bool is_measured(struct rk_quota_state *quota)
{
    bool has_all = true;
    for (int area = 0; area < RK_QUOTA_AREAS; area++) {
        (void)rk_gauge_refresh(&quota->gauges[area]);
        has_all = has_all && quota->gauges[area].epoch != 0;
    }
    return has_all;
}

/* Only the leader of group 0 measures for the sake of metrics. */
static void report(void *state, rk_broker_emit emit, void *context)
{
    static const char *const names[] = {
        "rukun_quota_rejected_total", "rukun_quota_limit_bytes",
        "rukun_quota_limit_objects", "rukun_quota_bytes", "rukun_quota_objects"};
    enum { FIRST_MEASURED = 3 };
    struct rk_quotas_module *module = state;
    size_t count =
        rk_broker_leads(module->broker, 0) != 0 ? sizeof(names) / sizeof(names[0]) : 1;
    emit(context, &(struct rk_broker_sample){.name = "rukun_quota_waiting",
                                             .value = module->held_count});
    for (size_t k = 0; k < count; k++) {
        for (uint32_t i = 0; i < module->rules.count; i++) {
            struct rk_quota_state *quota = module->states[i];
            struct rk_amount usage = rk_quota_usage(quota);
            const uint64_t values[] = {quota->rejected, quota->max.bytes,
                                       quota->max.objects, usage.bytes, usage.objects};
            if (k < FIRST_MEASURED || is_measured(quota))
                emit(context, &(struct rk_broker_sample){names[k], "prefix", quota->prefix,
                                                         values[k]});
        }
    }
}

static enum rk_status open_module(void **state, struct rk_broker *broker)
{
    struct rk_quotas_module *module = rk_calloc(1, sizeof(*module));
    if (module == NULL) return RK_ENOMEM;
    module->broker = broker;
    rk_list_init(&module->active);
    rk_list_init(&module->settling);
    rk_list_init(&module->api_calls);
    rk_map_init(&module->writes);
    *state = module;
    return RK_OK;
}

static void close_module(void *state)
{
    struct rk_quotas_module *module = state;
    rk_quotas_writes_free(module);
    rk_quotas_api_free(module);
    rk_list_each_safe (link, &module->active)
        deactivate(RK_CONTAINER(link, struct rk_quota_state, active));
    states_free(module->states, module->rules.count);
    rk_quota_rules_fini(&module->rules);
    rk_free(module);
}

const struct rk_broker_module rk_quotas_module = {
    .open = open_module,
    .close = close_module,
    .intercept = intercept,
    .admit = intercept,
    .responded = responded,
    .dropped = dropped,
    .tick = tick,
    .metrics = report,
};
