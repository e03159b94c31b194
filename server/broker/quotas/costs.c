/* What a write adds under each quota, less what it removes. */
#include "broker/quotas/write.h"

#include "api/contracts/dead_letter.h"
#include "api/contracts/outbox.h"
#include "api/contracts/selection.h"
#include "base/alloc.h"
#include "base/hash.h"
#include "base/slot.h"
#include "state/routes.h"

enum {
    /* Estimates of what the engines count in addition to names and values. */
    ITEM_BYTES = 320,
    LOCK_BYTES = 768,
    JOBSET_BYTES = 448,
    NEXT_STEP_BYTES = 1408,
    MEMBER_BYTES = 48,
    MEMBER_KEY_BYTES = 40,
    MEMBER_HASH_BYTES = 8,
    COUNTER_BYTES = 24,
    TAG_BYTES = 256,
    TAG_LINK_BYTES = 32,
};

static uint64_t padded(uint64_t size)
{
    return (size + 15) / 16 * 16;
}

static struct rk_amount stored(uint64_t bytes, uint64_t objects)
{
    return (struct rk_amount){.bytes = bytes, .objects = objects};
}

static struct rk_amount copies_of(struct rk_amount one, uint64_t stored_copies,
                                  uint64_t waiting_copies)
{
    return (struct rk_amount){.bytes = one.bytes * stored_copies,
                              .objects = one.objects * stored_copies,
                              .waiting_bytes = one.bytes * waiting_copies,
                              .waiting_objects = one.objects * waiting_copies};
}

static uint64_t member_bytes(struct rk_slice jobset)
{
    return jobset.size != 0 ? MEMBER_BYTES + jobset.size : 0;
}

static struct rk_amount message_cost(const struct rk_message_in *message)
{
    uint64_t size =
        message->data.bytes.size + rk_stored_group_size(message) + message->tenant.size;
    for (uint32_t i = 0; i < message->headers.count; i++)
        size +=
            message->headers.items[i].name.size + message->headers.items[i].value.size + 4;
    return stored(ITEM_BYTES + padded(size) + member_bytes(message->jobset), 1);
}

static void charge_messages(struct write *write, const struct rk_request *request,
                            uint32_t count)
{
    struct rk_amount sum =
        stored(count * member_bytes(request->jobset) +
                   (uint64_t)request->jobset_keys.count * MEMBER_KEY_BYTES +
                   (uint64_t)request->jobset_hashes.count * MEMBER_HASH_BYTES,
               0);
    for (uint32_t i = 0; i < count; i++)
        if (write->op != RK_OP_DELIVER ||
            (request->messages[i].ttl_ms != RK_OUTBOX_TTL_EXPIRED &&
             !rk_is_retraction(&request->messages[i])))
            rk_amount_add(&sum, message_cost(&request->messages[i]));
    write->one_copy = copies_of(sum, 0, 1);
    for (uint32_t i = 0; i < write->charge_count; i++) {
        struct charge *charge = &write->charges[i];
        charge->cost = copies_of(sum, charge->stored_copies, charge->waiting_copies);
    }
}

void rk_write_charge_first(struct write *write, uint32_t count)
{
    charge_messages(write, write->request, count);
}

/* False: no memory. */
static bool add_charge(struct write *write, struct charge charge)
{
    if (rk_amount_is_zero(charge.quota->max)) return true;
    for (uint32_t i = 0; i < write->charge_count; i++) {
        if (write->charges[i].quota != charge.quota) continue;
        rk_amount_add(&write->charges[i].cost, charge.cost);
        return true;
    }
    if (write->charge_count == write->charge_capacity) {
        uint32_t capacity = 2 * write->charge_capacity + 2;
        struct charge *charges =
            rk_realloc_array(write->charges, capacity, sizeof(*charges));
        if (charges == NULL) return false;
        write->charges = charges;
        write->charge_capacity = capacity;
    }
    write->charges[write->charge_count++] = charge;
    charge.quota->references++;
    return true;
}

static int32_t rule_of_topic(const struct rk_quotas_module *module, struct rk_slice topic)
{
    return rk_quota_rules_match(&module->rules, RK_SLICE_EMPTY, rk_topic_base(topic));
}

static bool is_under(const struct rk_quota_state *quota, struct rk_slice topic)
{
    return rk_slice_has_prefix(rk_topic_base(topic), quota->prefix);
}

bool rk_quotas_cover(const struct rk_quotas_module *module, struct rk_slice topic)
{
    for (int32_t rule = rule_of_topic(module, topic); rule != RK_QUOTA_NONE;
         rule = module->rules.items[rule].parent)
        if (!rk_amount_is_zero(module->states[rule]->max)) return true;
    return false;
}

/* Charges a rule and its parents, but none that covers `source`. */
static bool charge_rules(struct write *write, int32_t rule, struct rk_slice source,
                         struct rk_amount cost)
{
    const struct rk_quotas_module *module = write->module;
    for (; rule != RK_QUOTA_NONE; rule = module->rules.items[rule].parent) {
        struct rk_quota_state *quota = module->states[rule];
        if (is_under(quota, source)) break;
        if (!add_charge(write, (struct charge){.quota = quota, .cost = cost})) return false;
    }
    return true;
}

/* Filters are not evaluated, so each subscription counts. */
static struct charge topic_charge(const struct rk_machine *machine,
                                  struct rk_quota_state *quota, struct rk_slice topic,
                                  struct rk_slice source)
{
    struct charge charge = {.quota = quota, .is_move = is_under(quota, source)};
    charge.waiting_copies = rk_machine_subscription_count(machine, topic);
    /* The relay may use the reserve within a quota, so the publisher has to stop first. */
    charge.stored_copies =
        charge.waiting_copies == 0 ||
        (!charge.is_move && rk_machine_has_subscriber(machine, topic, quota->prefix));
    if (!charge.is_move) return charge;

    uint32_t *freed = rk_machine_subscription_count(machine, source) != 0
                          ? &charge.waiting_copies
                          : &charge.stored_copies;
    if (*freed != 0) --*freed;
    return charge;
}

static bool charge_topic(struct write *write, const struct rk_request *request)
{
    const struct rk_quotas_module *module = write->module;
    write->area = RK_QUOTA_TOPICS;
    if (request->message_count == 0) return true;
    for (int32_t rule = rule_of_topic(module, request->topic); rule != RK_QUOTA_NONE;
         rule = module->rules.items[rule].parent) {
        struct charge charge =
            topic_charge(rk_broker_definitions(module->broker), module->states[rule],
                         request->topic, request->messages[0].origin.source);
        if (charge.stored_copies + charge.waiting_copies != 0 && !add_charge(write, charge))
            return false;
    }
    if (write->charge_count != 0) charge_messages(write, request, request->message_count);
    return true;
}

static bool charge_redrive(struct write *write, const struct rk_request *request)
{
    write->area = RK_QUOTA_TOPICS;
    if (rk_request_repairs(request)) {
        /* The new data counts in any case, and the rest under quotas that it enters. */
        uint64_t size = request->value.bytes.size;
        struct rk_slice to = request->to.size != 0 ? request->to : request->destination;
        return charge_rules(write, rule_of_topic(write->module, request->topic),
                            RK_SLICE_EMPTY, stored(size, 0)) &&
               (to.size == 0 || charge_rules(write, rule_of_topic(write->module, to),
                                             request->topic, stored(ITEM_BYTES + size, 1)));
    }
    return charge_rules(write, rule_of_topic(write->module, request->to), request->topic,
                        stored(ITEM_BYTES, 1));
}

static bool charge_jobset(struct write *write, const struct rk_request *request)
{
    uint64_t bytes =
        JOBSET_BYTES + request->topic.size + request->name.size + request->tenant.size;
    for (int i = 0; i < RK_JOBSET_STEPS; i++) {
        const struct rk_message_in *step = rk_jobset_step_of(request, i);
        if (step != NULL) bytes += NEXT_STEP_BYTES + message_cost(step).bytes;
    }
    write->area = RK_QUOTA_TOPICS;
    return charge_rules(write, rule_of_topic(write->module, request->topic), RK_SLICE_EMPTY,
                        stored(bytes, 0));
}

static bool charge_control(struct write *write, const struct rk_request *request)
{
    uint8_t name[RK_CONTROL_NAME_MAX];
    write->area = RK_QUOTA_TOPICS;
    return charge_rules(write, rule_of_topic(write->module, request->topic), RK_SLICE_EMPTY,
                        stored(RK_CONTROL_BYTES + rk_control_name(name, request).size, 1));
}

static uint64_t entry_bytes(uint64_t value_size, struct rk_strings tags)
{
    return padded(value_size) + (tags.count != 0 ? (tags.count + 1) * TAG_LINK_BYTES : 0);
}

static bool charge_name(struct write *write, const struct rk_request *request,
                        struct rk_slice name, struct rk_amount cost)
{
    int32_t rule = rk_quota_rules_match(&write->module->rules, request->cache, name);
    return charge_rules(write, rule, RK_SLICE_EMPTY, cost);
}

/* The hashes of tags that were charged. A collision only charges one of them again. */
struct charged_tags {
    uint64_t hashes[RK_BATCH_MAX];
    uint32_t count; /* in use */
};

static bool is_new_tag(struct charged_tags *charged, struct rk_slice tag)
{
    uint64_t hash = rk_hash(tag), *slot = &charged->hashes[hash % charged->count];
    bool is_new = *slot != hash;
    *slot = hash;
    return is_new;
}

/* old: the entry that the write replaces, or NULL. */
static bool charge_entry(struct write *write, const struct rk_request *request, uint32_t at,
                         const struct rk_entry_out *old, struct charged_tags *charged)
{
    const struct rk_entry_in in = rk_request_entry(request, at);
    bool is_put = request->op == RK_OP_CACHE_PUT;
    uint64_t bytes = entry_bytes(is_put ? in.value.bytes.size : COUNTER_BYTES, in.tags);
    struct rk_amount cost = stored(ITEM_BYTES + padded(in.key.size) + bytes, 1);
    if (old != NULL) {
        uint64_t before = entry_bytes(old->value.bytes.size, old->tags);
        cost = stored(is_put && bytes > before ? bytes - before : 0, 0);
    }
    bool is_ok = charge_name(write, request, in.key, cost);
    for (uint32_t i = 0; is_ok && i < in.tags.count; i++) {
        struct rk_slice tag = in.tags.items[i];
        if (is_new_tag(charged, tag) && (old == NULL || !rk_strings_have(old->tags, tag)))
            is_ok =
                charge_name(write, request, tag, stored(TAG_BYTES + padded(tag.size), 1));
    }
    return is_ok;
}

/* old: what a read has found for each key, or NULL. */
static bool charge_entries(struct write *write, const struct rk_request *request,
                           const struct rk_entry_out *old)
{
    struct charged_tags charged;
    charged.count = request->entry_count != 0 ? RK_BATCH_MAX : RK_TAGS_MAX;
    memset(charged.hashes, 0, charged.count * sizeof(*charged.hashes));
    for (uint32_t i = 0; i < rk_request_key_count(request); i++)
        if (!charge_entry(write, request, i, old != NULL && old[i].found ? &old[i] : NULL,
                          &charged))
            return false;
    return true;
}

static bool charge_cache(struct write *write, const struct rk_request *request)
{
    write->area = RK_QUOTA_CACHES;
    return charge_entries(write, request, NULL);
}

void rk_write_charge_replacing(struct write *write, const struct rk_entry_out *old)
{
    for (uint32_t i = 0; i < write->charge_count; i++)
        write->charges[i].cost = stored(0, 0);
    /* It can lack memory only for a quota that was set after the write arrived. */
    (void)charge_entries(write, write->request, old);
}

static bool charge_locks(struct write *write, const struct rk_request *request)
{
    write->area = RK_QUOTA_LOCKS;
    for (uint32_t i = 0; i < request->resource_count; i++) {
        struct rk_slice name = request->resources[i].resource;
        int32_t rule = rk_quota_rules_match(&write->module->rules, RK_SLICE_EMPTY, name);
        if (!charge_rules(write, rule, RK_SLICE_EMPTY,
                          stored(LOCK_BYTES + name.size + request->owner.size, 1)))
            return false;
    }
    return true;
}

bool rk_ack_may_grow(const struct rk_request *request)
{
    return request->op == RK_OP_QUEUE_ACK && request->ids.count != 0 &&
           (request->message_count != 0 || request->value.bytes.size > ITEM_BYTES);
}

/* Follow-up messages go into the outboxes of the acked message's topic. Other quotas are
 * charged when the relay delivers them. */
bool rk_write_charge_ack(struct write *write, uint64_t freed_bytes, bool is_member)
{
    const struct rk_quotas_module *module = write->module;
    const struct rk_request *request = write->request;
    bool has_subscribers = rk_machine_subscription_count(
                               rk_broker_definitions(module->broker), write->topic) != 0;
    write->acked = stored(freed_bytes, 1);
    write->area = RK_QUOTA_TOPICS;
    for (int32_t rule = rule_of_topic(module, write->topic); rule != RK_QUOTA_NONE;
         rule = module->rules.items[rule].parent) {
        struct charge charge = {.quota = module->states[rule], .is_move = true};
        if (is_member) charge.cost.bytes = request->value.bytes.size;
        for (uint32_t i = 0; i < request->message_count; i++) {
            const struct rk_message_in *message = &request->messages[i];
            bool stays = message->jobset.size != 0 ||
                         (!has_subscribers && is_under(charge.quota, message->topic));
            rk_amount_add(&charge.cost, copies_of(message_cost(message), stays, !stays));
        }
        rk_amount_subtract(&charge.cost, write->acked);
        if (!rk_amount_is_zero(charge.cost) && !add_charge(write, charge)) return false;
    }
    return true;
}

rk_write_charger *rk_write_charger_of(const struct rk_request *request)
{
    switch (request->op) {
    case RK_OP_DELIVER:
        return RK_HAS(request, OBJECTS_MAX) && request->objects_max == 0 ? NULL
                                                                         : charge_topic;
    case RK_OP_QUEUE_PUBLISH: return charge_topic;
    case RK_OP_QUEUE_REDRIVE: return charge_redrive;
    case RK_OP_JOBSET_OPEN: return charge_jobset;
    case RK_OP_QUEUE_PAUSE: return rk_request_has_selector(request) ? charge_control : NULL;
    case RK_OP_QUEUE_PLAN:
        return request->in_flight_max != 0 || request->rate_max != 0 ? charge_control
                                                                     : NULL;
    case RK_OP_CACHE_PUT:
    case RK_OP_CACHE_ADD: return charge_cache;
    case RK_OP_LOCK_ACQUIRE: return charge_locks;
    default: return NULL;
    }
}
