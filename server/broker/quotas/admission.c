/* Admits, delays or rejects the writes that add data under a quota. Delayed writes keep
 * their order. The writes that a full quota needs in order to drain may use a reserve above
 * its limits. */
#include "broker/quotas/write.h"

#include "base/alloc.h"

#include <inttypes.h>

enum {
    /* A write whose response may never come is assumed to be applied after this time. */
    SETTLE_MS = 100,
    RETRY_AFTER_MS = 1000,
    RESERVE_FACTOR = 2, /* the limits including the reserve, as a multiple */
};

enum verdict { ADMIT, HOLD, REJECT };
static bool exceeds_one(uint64_t used, uint64_t cost, uint64_t max)
{
    return max != 0 && cost != 0 && used + cost > max;
}

static bool exceeds(struct rk_amount used, struct rk_amount cost, struct rk_amount max)
{
    return exceeds_one(used.bytes, cost.bytes, max.bytes) ||
           exceeds_one(used.objects, cost.objects, max.objects);
}

static struct rk_amount share_of(struct rk_amount max, uint64_t parts)
{
    return (struct rk_amount){(max.bytes + parts - 1) / parts,
                              (max.objects + parts - 1) / parts};
}

static struct rk_amount limit_for(const struct write *write,
                                  const struct rk_quota_state *quota)
{
    uint64_t factor = write->uses_reserve ? RESERVE_FACTOR : 1;
    return (struct rk_amount){factor * quota->max.bytes, factor * quota->max.objects};
}

static struct rk_amount unmeasured_of(const struct rk_quota_state *quota)
{
    struct rk_amount sum = {0};
    for (int area = 0; area < RK_QUOTA_AREAS; area++) {
        rk_amount_add(&sum, quota->gauges[area].in_flight);
        rk_amount_add(&sum, quota->gauges[area].settled);
        rk_amount_add(&sum, quota->gauges[area].measuring);
    }
    return sum;
}

static void measure_settled(struct rk_quota_state *quota)
{
    for (int area = 0; area < RK_QUOTA_AREAS; area++)
        if (!rk_amount_is_zero(quota->gauges[area].settled))
            rk_gauge_want(&quota->gauges[area]);
}

static enum verdict judge_charge(const struct write *write, const struct charge *charge)
{
    struct rk_quota_state *quota = charge->quota;
    struct rk_amount used = rk_quota_usage(quota), unmeasured = unmeasured_of(quota);
    if (rk_amount_is_zero(quota->max) || rk_amount_is_zero(charge->cost)) return ADMIT;
    struct rk_amount limit = limit_for(write, quota);
    bool is_full = exceeds(used, charge->cost, limit);
    bool must_wait = quota->gauges[write->area].epoch == 0;
    for (int area = 0; area < RK_QUOTA_AREAS; area++) {
        struct rk_gauge *gauge = &quota->gauges[area];
        if (rk_gauge_refresh(gauge) && !rk_gauge_is_slow(gauge)) must_wait = true;
        /* The client may have just freed space. */
        if (is_full && !rk_amount_is_zero(gauge->measured) &&
            rk_gauge_await(gauge, write->epoch))
            must_wait = true;
    }
    if (must_wait) return HOLD;
    if (is_full) return REJECT;
    if (rk_amount_is_zero(unmeasured)) return ADMIT;
    rk_amount_add(&used, unmeasured);
    bool fits = !exceeds(used, charge->cost, limit) &&
                !exceeds(unmeasured, charge->cost, share_of(quota->max, RK_QUOTA_SLICES));
    /* Measuring at half of the slice keeps a steady producer from waiting. */
    if (!fits ||
        exceeds(unmeasured, charge->cost, share_of(quota->max, 2 * RK_QUOTA_SLICES)))
        measure_settled(quota);
    return fits ? ADMIT : HOLD;
}

/* *worst is the charge that decided. */
static enum verdict judge(const struct write *write, const struct charge **worst)
{
    enum verdict verdict = ADMIT;
    for (uint32_t i = 0; i < write->charge_count; i++) {
        enum verdict one = judge_charge(write, &write->charges[i]);
        if (one <= verdict) continue;
        verdict = one;
        *worst = &write->charges[i];
    }
    return verdict;
}

static void set_held(struct write *write, bool is_held)
{
    if (write->is_held == is_held) return;
    write->is_held = is_held;
    write->module->held_count += is_held ? 1 : UINT64_MAX;
    for (uint32_t i = 0; i < write->charge_count; i++)
        write->charges[i].quota->held_count += is_held ? 1 : UINT32_MAX;
    rk_list_remove(&write->link);
    if (!is_held) return;
    rk_list_push_back(&write->charges[0].quota->held, &write->link);
    rk_quota_activate(write->charges[0].quota);
}

static void copy_free(struct write *write)
{
    rk_broker_cancel(write->module->broker, write->lookup_id);
    write->lookup_id = 0;
    write->request = NULL;
    rk_arena_fini(&write->arena);
    rk_arena_init(&write->arena);
    rk_buf_fini(&write->bytes);
    rk_buf_init(&write->bytes);
}

static void charges_free(struct write *write)
{
    for (uint32_t i = 0; i < write->charge_count; i++)
        rk_quota_release(write->charges[i].quota);
    rk_free(write->charges);
}

static void write_free(struct write *write, bool may_be_applied)
{
    set_held(write, false);
    for (uint32_t i = 0; write->is_admitted && i < write->charge_count; i++) {
        struct rk_gauge *gauge = &write->charges[i].quota->gauges[write->area];
        gauge->in_flight.bytes -= write->charges[i].cost.bytes;
        gauge->in_flight.objects -= write->charges[i].cost.objects;
        if (may_be_applied) rk_amount_add(&gauge->settled, write->charges[i].cost);
    }
    rk_list_remove(&write->link);
    rk_map_remove(&write->module->writes, &write->node);
    copy_free(write);
    charges_free(write);
    rk_free(write);
}

static void settle_later(struct write *write)
{
    write->due_ms = rk_broker_now(write->module->broker) + SETTLE_MS;
    rk_list_remove(&write->link);
    rk_list_push_back(&write->module->settling, &write->link);
}

static void mark_admitted(struct write *write, const struct rk_request *request)
{
    set_held(write, false);
    write->is_admitted = true;
    for (uint32_t i = 0; i < write->charge_count; i++)
        rk_amount_add(&write->charges[i].quota->gauges[write->area].in_flight,
                      write->charges[i].cost);
    if (request->wait_ms > 0) settle_later(write);
}

static void pass_held(struct write *write)
{
    struct rk_broker *broker = write->module->broker;
    struct rk_request request = *write->request;
    struct rk_arena arena = write->arena;
    struct rk_buf bytes = write->bytes;
    rk_arena_init(&write->arena);
    rk_buf_init(&write->bytes);
    copy_free(write);
    request.deadline_ms = write->due_ms - rk_broker_now(broker);
    if (request.deadline_ms > RK_DEADLINE_MAX_MS) request.deadline_ms = RK_DEADLINE_MAX_MS;
    mark_admitted(write, &request);
    rk_broker_pass(broker, write->number, &request);
    rk_arena_fini(&arena);
    rk_buf_fini(&bytes);
}

/* The length of the prefix in an error, which must not split a UTF-8 sequence. */
static int shown_size(struct rk_slice prefix)
{
    size_t size = prefix.size < 80 ? prefix.size : 80;
    while (size > 0 && size < prefix.size && (prefix.data[size] & 0xc0) == 0x80)
        size--;
    return (int)size;
}

static void reject(struct write *write, const struct charge *charge)
{
    struct rk_quota_state *quota = charge->quota;
    struct rk_amount used = rk_quota_usage(quota), cost = charge->cost, max = quota->max;
    bool is_bytes = exceeds_one(used.bytes, cost.bytes, limit_for(write, quota).bytes);
    const char *unit = is_bytes ? "bytes" : "objects";
    struct rk_reply reply;
    rk_broker_error(&reply, write->request->op, RK_EFULL, NULL,
                    "quota \"%.*s\" exceeded: %" PRIu64 " of %" PRIu64
                    " %s are in use and this write adds %" PRIu64
                    "; consume or delete data under the prefix, or raise %s_max",
                    shown_size(quota->prefix), (const char *)quota->prefix.data,
                    is_bytes ? used.bytes : used.objects,
                    is_bytes ? max.bytes : max.objects, unit,
                    is_bytes ? cost.bytes : cost.objects, unit);
    reply.retry_after_ms = RETRY_AFTER_MS;
    quota->rejected++;
    rk_broker_respond(write->module->broker, write->number, &reply);
}

static void time_out(struct write *write)
{
    struct rk_slice prefix = write->charges[0].quota->prefix;
    struct rk_reply reply;
    rk_broker_error(&reply, write->request->op, RK_EUNAVAILABLE, NULL,
                    "the usage of quota \"%.*s\" was not measured before the deadline; "
                    "retry, or raise deadline_ms",
                    shown_size(prefix), (const char *)prefix.data);
    rk_broker_respond(write->module->broker, write->number, &reply);
}

/* Cuts a delivery to the messages that fit. False: not even the first one does. */
static bool shorten(struct write *write, const struct rk_quota_state *quota)
{
    struct rk_request *request = write->request;
    struct rk_amount used = rk_quota_usage(quota);
    uint32_t count = 0;
    for (; count < request->message_count; count++) {
        struct rk_amount cost = rk_quota_message_cost(&request->messages[count]);
        if (exceeds(used, cost, quota->max)) break;
        rk_amount_add(&used, cost);
    }
    if (count == 0) return false;
    rk_write_cut(write, count);
    return true;
}

/* Quotas that are full of outbox entries for each other would wait forever, although their
 * consumers are idle. One message at a time gets them moving. False: it does not apply. */
static bool break_deadlock(struct write *write)
{
    if (!write->may_be_deadlocked || write->uses_reserve) return false;
    write->uses_reserve = true;
    rk_write_cut(write, 1);
    return true;
}

/* False: the write has to wait on. */
static bool decide(struct rk_quota_state *quota, struct write *write)
{
    const struct charge *worst = NULL;
    if (rk_broker_now(write->module->broker) >= write->due_ms) {
        time_out(write);
        return true;
    }
    enum verdict verdict = judge(write, &worst);
    if (verdict == ADMIT) {
        pass_held(write);
        return true;
    }
    bool may_skip_scan = write->area == RK_QUOTA_CACHES &&
                         rk_broker_has_store(write->module->broker) &&
                         worst->quota->gauges[RK_QUOTA_CACHES].rest_ms != 0;
    if (write->lookup == LOOKUP_NONE && (verdict == REJECT || may_skip_scan))
        rk_quota_look_up_held(quota);
    if (verdict == HOLD || write->lookup != LOOKUP_DONE) return false;
    if (write->request->op != RK_OP_DELIVER ||
        !(shorten(write, worst->quota) || break_deadlock(write)))
        reject(write, worst);
    return true;
}

void rk_quota_decide_held(struct rk_quota_state *quota)
{
    for (uint32_t i = 0; i < RK_QUOTA_STEPS_MAX && !rk_list_is_empty(&quota->held); i++)
        if (!decide(quota, RK_CONTAINER(quota->held.next, struct write, link))) return;
}

static bool hold(struct write *write, const struct rk_request *request)
{
    rk_broker_request_encode(&write->bytes, request);
    write->request = rk_arena_alloc(&write->arena, sizeof(*write->request));
    if (write->request == NULL || rk_buf_check(&write->bytes) != RK_OK ||
        rk_broker_request_decode(write->request, rk_buf_slice(&write->bytes),
                                 &write->arena) != RK_OK)
        return false;
    write->due_ms = rk_broker_now(write->module->broker) +
                    (request->deadline_ms != 0 ? request->deadline_ms
                                               : request->wait_ms + RK_QUOTA_DEADLINE_MS);
    set_held(write, true);
    return true;
}

static bool must_queue(const struct write *write)
{
    for (uint32_t i = 0; i < write->charge_count; i++)
        if (write->charges[i].quota->held_count > 0) return true;
    return false;
}

/* Takes over the charges of the draft. NULL: no memory. */
static struct write *write_new(const struct write *draft)
{
    struct write *write = rk_malloc(sizeof(*write));
    if (write == NULL) return NULL;
    *write = *draft;
    write->node.key = rk_slice_of(&write->number, sizeof(write->number));
    if (rk_map_insert(&write->module->writes, &write->node) == RK_OK) return write;
    rk_free(write);
    return NULL;
}

static bool reject_for_memory(struct rk_quotas_module *module, uint64_t number,
                              enum rk_op op)
{
    struct rk_reply reply;
    rk_broker_error(&reply, op, RK_ENOMEM, NULL, "out of memory");
    rk_broker_respond(module->broker, number, &reply);
    return true;
}

bool rk_quotas_admit(struct rk_quotas_module *module, uint64_t number,
                     const struct rk_request *request)
{
    const struct charge *worst;
    rk_write_charger *charge = rk_write_charger_of(request);
    if (charge == NULL) return false;
    if (!rk_quotas_sync(module)) return reject_for_memory(module, number, request->op);
    if (module->rules.count == 0) return false;

    struct write draft = {.module = module, .number = number, .epoch = module->epoch};
    bool is_charged = charge(&draft, request);
    if (is_charged && draft.charge_count == 0) return false;
    struct write *write = is_charged ? write_new(&draft) : NULL;
    if (write == NULL) {
        charges_free(&draft);
        return reject_for_memory(module, number, request->op);
    }
    if (!must_queue(write) && judge(write, &worst) == ADMIT) {
        mark_admitted(write, request);
        return false;
    }
    return hold(write, request) || reject_for_memory(module, number, request->op);
}

void rk_quotas_write_ended(struct rk_quotas_module *module, uint64_t number,
                           const struct rk_reply *reply)
{
    if (module->writes.count == 0) return;
    struct rk_map_node *node =
        rk_map_find(&module->writes, rk_slice_of(&number, sizeof(number)));
    if (node == NULL) return;
    struct write *write = RK_CONTAINER(node, struct write, node);
    if (write->is_admitted && (reply == NULL || reply->outcome == RK_OUTCOME_UNKNOWN))
        settle_later(write);
    else
        write_free(write, reply != NULL && reply->status == RK_OK);
}

void rk_quotas_settle_due(struct rk_quotas_module *module)
{
    rk_list_each_safe (link, &module->settling) {
        struct write *write = RK_CONTAINER(link, struct write, link);
        if (write->due_ms > rk_broker_now(module->broker)) return;
        write_free(write, true);
    }
}

void rk_quotas_writes_free(struct rk_quotas_module *module)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &module->writes, &cursor)
        write_free(RK_CONTAINER(node, struct write, node), false);
    rk_map_fini(&module->writes);
}
