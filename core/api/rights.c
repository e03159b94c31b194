#include "api/rights.h"

#include "api/jobset.h"
#include "api/fault.h"
#include "base/alloc.h"
#include "base/slot.h"

#include <stdio.h>

const char *rk_right_name(uint32_t op)
{
    if (op == RK_RIGHT_METRICS) return "cluster.metrics";
    if (op == RK_RIGHT_BACKUP) return "cluster.backup";
    const struct rk_op_info *info = rk_op_info((enum rk_op)op);
    return info != NULL && !info->is_internal ? info->name : NULL;
}

void rk_rights_fini(struct rk_rights *rights)
{
    for (uint32_t i = 0; i < rights->rule_count; i++)
        rk_free(rights->rules[i].prefix);
    rk_free(rights->rules);
    *rights = (struct rk_rights){.rule_count = 0};
}

/* --- rules --------------------------------------------------------------------------- */

static void set(uint64_t ops[RK_RIGHT_WORDS], uint32_t op)
{
    ops[op / 64] |= UINT64_C(1) << (op % 64);
}

static enum rk_op_names names_of(uint32_t op)
{
    const struct rk_op_info *info = rk_op_info((enum rk_op)op);
    return info != NULL ? info->names : RK_NAMES_NONE;
}

static void add_role(struct rk_rights *rights, enum rk_op_role role)
{
    for (uint32_t op = 0; op < RK_OP_MAX; op++) {
        const struct rk_op_info *info = rk_op_info((enum rk_op)op);
        if (info != NULL && info->role == role) set(rights->all, op);
    }
}

/* "lock.*", "*" or the whole name. */
static bool is_meant(struct rk_slice pattern, const char *name)
{
    struct rk_slice text = rk_slice_of_string(name);
    if (pattern.size == 0 || pattern.data[pattern.size - 1] != '*')
        return rk_slice_is_equal(pattern, text);
    if (pattern.size > 1 && pattern.data[pattern.size - 2] != '.') return false;
    return rk_slice_has_prefix(text, rk_slice_of(pattern.data, pattern.size - 1));
}

/* Who holds or waits for locks does so in a session, and may give it up; everybody may know
 * the nodes. */
static void add_company(struct rk_rights *rights, const uint64_t ops[RK_RIGHT_WORDS])
{
    add_role(rights, RK_ROLE_ANYONE);
    if (rk_rights_have(ops, RK_OP_LOCK_ACQUIRE)) add_role(rights, RK_ROLE_HOLDER);
}

bool rk_rights_builtin(struct rk_rights *rights, struct rk_slice role)
{
    bool is_admin = rk_slice_is_equal(role, RK_SLICE_LITERAL("admin"));
    bool is_app = rk_slice_is_equal(role, RK_SLICE_LITERAL("app"));
    if (!is_admin && !is_app && !rk_slice_is_equal(role, RK_SLICE_LITERAL("observer")))
        return false;
    if (rights == NULL) return true;
    for (uint32_t op = 0; is_admin && op < RK_OP_MAX; op++)
        if (rk_right_name(op) != NULL) set(rights->all, op);
    if (!is_app) set(rights->all, RK_RIGHT_METRICS);
    add_role(rights, is_app ? RK_ROLE_APP : RK_ROLE_OBSERVER);
    add_role(rights, RK_ROLE_READER);
    add_company(rights, rights->all);
    return true;
}

static enum rk_status add_prefixed(struct rk_rights *rights,
                                   const uint64_t ops[RK_RIGHT_WORDS],
                                   struct rk_slice prefix)
{
    struct rk_right_rule *rules =
        rk_realloc_array(rights->rules, rights->rule_count + 1, sizeof(*rules));
    if (rules == NULL) return RK_ENOMEM;
    rights->rules = rules;
    struct rk_right_rule *rule = &rules[rights->rule_count];
    rule->prefix = rk_memdup(prefix.data, prefix.size);
    rule->prefix_size = prefix.size;
    if (rule->prefix == NULL) return RK_ENOMEM;
    for (int i = 0; i < RK_RIGHT_WORDS; i++) {
        rule->ops[i] = ops[i];
        rights->some[i] |= ops[i];
    }
    rights->rule_count++;
    return RK_OK;
}

static struct rk_slice trim(struct rk_slice text)
{
    while (text.size > 0 && text.data[0] <= ' ')
        text = rk_slice_of(text.data + 1, text.size - 1);
    while (text.size > 0 && text.data[text.size - 1] <= ' ')
        text.size--;
    return text;
}

/* The operation or area, and all before the first blank. */
static struct rk_slice pattern_of(struct rk_slice rule)
{
    size_t size = 0;
    while (size < rule.size && rule.data[size] > ' ' && rule.data[size] != ',')
        size++;
    return rk_slice_of(rule.data, size);
}

/* "mail, lock.* orders/" would be a prefix that no name has. */
static bool has_second_rule(struct rk_slice prefix)
{
    const uint8_t *comma = prefix.size > 0 ? memchr(prefix.data, ',', prefix.size) : NULL;
    for (; comma != NULL; comma = memchr(prefix.data, ',', prefix.size)) {
        size_t size = (size_t)(comma - prefix.data) + 1;
        prefix = trim(rk_slice_of(prefix.data + size, prefix.size - size));
        struct rk_slice pattern = pattern_of(prefix);
        for (uint32_t op = 0; op < RK_OP_MAX; op++)
            if (rk_right_name(op) != NULL && is_meant(pattern, rk_right_name(op)))
                return true;
        if (prefix.size == 0) return false;
    }
    return false;
}

/* What somebody types now, and would mean otherwise. */
static enum rk_status check_prefix(const struct rk_place *place, struct rk_slice rule,
                                   struct rk_slice prefix)
{
    int shown = (int)(rule.size < 80 ? rule.size : 80);
    if (prefix.size > 0 && prefix.data[prefix.size - 1] == '*')
        return rk_fault(place, RK_EINVAL, "rules",
                        "\"%.*s\": a prefix is not a pattern; write it without *", shown,
                        (const char *)rule.data);
    if (has_second_rule(prefix))
        return rk_fault(
            place, RK_EINVAL, "rules",
            "\"%.*s\": found several rules in one string; pass each rule separately", shown,
            (const char *)rule.data);
    return RK_OK;
}

enum rk_status rk_rights_add(struct rk_rights *rights, struct rk_slice rule,
                             struct rk_api_error *error)
{
    struct rk_api_error ignored;
    const struct rk_place place = {.error = error != NULL ? error : &ignored};
    /* A blank at the end stays: "lock.* $PREFIX" without a value is not "lock.*". */
    while (rule.size > 0 && rule.data[0] <= ' ')
        rule = rk_slice_of(rule.data + 1, rule.size - 1);
    const uint8_t *blank = rule.size > 0 ? memchr(rule.data, ' ', rule.size) : NULL;
    size_t size = blank != NULL ? (size_t)(blank - rule.data) : rule.size;
    struct rk_slice pattern = rk_slice_of(rule.data, size), prefix = RK_SLICE_EMPTY;
    uint64_t ops[RK_RIGHT_WORDS] = {0};
    bool is_known = false, has_some = false;
    if (blank != NULL) prefix = trim(rk_slice_of(blank, rule.size - size));
    if (error != NULL && check_prefix(&place, rule, prefix) != RK_OK) return RK_EINVAL;
    for (uint32_t op = 0; op < RK_OP_MAX; op++) {
        const char *name = rk_right_name(op);
        if (name == NULL || !is_meant(pattern, name)) continue;
        is_known = true;
        if (blank != NULL && names_of(op) == RK_NAMES_NONE) continue;
        has_some = true;
        set(ops, op);
    }
    int shown = (int)(rule.size < 80 ? rule.size : 80);
    if (!is_known || (blank != NULL && prefix.size == 0))
        return rk_fault(
            &place, RK_EINVAL, "rules",
            "\"%.*s\" is not a valid rule: use an operation (lock.info), an area (lock.*) "
            "or *, optionally followed by a space and a name prefix",
            shown, (const char *)rule.data);
    if (!has_some)
        return rk_fault(
            &place, RK_EINVAL, "rules",
            "\"%.*s\": these operations do not accept a prefix; remove the prefix", shown,
            (const char *)rule.data);
    if (rk_rights_have(ops, RK_OP_QUEUE_CONSUME)) set(ops, RK_OP_QUEUE_WATCH);
    if (rk_rights_have(ops, RK_OP_QUEUE_RETURN)) set(ops, RK_OP_QUEUE_WAIT_FOR);
    add_company(rights, ops);
    if (blank != NULL) return add_prefixed(rights, ops, prefix);
    for (int i = 0; i < RK_RIGHT_WORDS; i++)
        rights->all[i] |= ops[i];
    return RK_OK;
}

bool rk_rights_are_wide(const struct rk_rights *rights)
{
    /* Later operations do not count, so that an upgrade changes nothing for a role. */
    enum { LAST_VERSION = 7 };
    /* Every request with an ID asks this, so the compiler computes the set. */
    uint64_t needed[RK_RIGHT_WORDS] = {0}, missing = 0;
#define IS_OLD_SINCE(version)                 ((version) <= LAST_VERSION)
#define HAS_NAMES_PERMISSION(role, kind, ...) (RK_NAMES_##kind != RK_NAMES_NONE)
#define RK_OPERATION(id, number, area, verb, since, effect, route, permission, ...)        \
    if (IS_OLD_##since && HAS_NAMES_##permission)                                          \
        needed[(number) / 64] |= UINT64_C(1) << (number) % 64;
#include "api/operations.def"
    for (size_t i = 0; i < RK_RIGHT_WORDS; i++)
        missing |= needed[i] & ~rights->all[i];
    return missing == 0;
}

/* --- names --------------------------------------------------------------------------- */

static struct rk_slice prefix_of(const struct rk_right_rule *rule)
{
    return rk_slice_of(rule->prefix, rule->prefix_size);
}

/* "<space>/<name>", or the name alone, begins with the prefix. */
static bool begins(struct rk_slice space, struct rk_slice name,
                   const struct rk_right_rule *rule)
{
    struct rk_slice prefix = prefix_of(rule);
    if (space.size == 0) return rk_slice_has_prefix(name, prefix);
    if (prefix.size <= space.size) return rk_slice_has_prefix(space, prefix);
    return rk_slice_has_prefix(prefix, space) && prefix.data[space.size] == '/' &&
           rk_slice_has_prefix(name, rk_slice_of(prefix.data + space.size + 1,
                                                 prefix.size - space.size - 1));
}

struct rk_slice rk_rights_space(struct rk_slice cache)
{
    return rk_slice_is_equal(cache, RK_SLICE_LITERAL("default")) ? RK_SLICE_EMPTY : cache;
}

bool rk_rights_cover(const struct rk_rights *rights, uint32_t op, struct rk_slice space,
                     struct rk_slice name)
{
    if (rk_rights_have(rights->all, op)) return true;
    for (uint32_t i = 0; i < rights->rule_count; i++)
        if (rk_rights_have(rights->rules[i].ops, op) &&
            begins(space, name, &rights->rules[i]))
            return true;
    return false;
}

/* server/redis/lua/operations/queue_settle.lua has the same rule. */
static bool begins_topic(struct rk_slice topic, struct rk_slice prefix)
{
    return rk_slice_has_prefix(rk_topic_base(topic), prefix) ||
           rk_slice_is_equal(topic, prefix);
}

bool rk_rights_cover_topic(const struct rk_rights *rights, uint32_t op,
                           struct rk_slice topic)
{
    if (rk_rights_have(rights->all, op)) return true;
    for (uint32_t i = 0; i < rights->rule_count; i++)
        if (rk_rights_have(rights->rules[i].ops, op) &&
            begins_topic(topic, prefix_of(&rights->rules[i])))
            return true;
    return false;
}

bool rk_rights_reach_cache(const struct rk_rights *rights, uint32_t op,
                           struct rk_slice cache, struct rk_slice start)
{
    struct rk_slice space = rk_rights_space(cache);
    if (rk_rights_cover(rights, op, space, start)) return true;
    for (uint32_t i = 0; i < rights->rule_count; i++) {
        struct rk_slice prefix = prefix_of(&rights->rules[i]);
        if (!rk_rights_have(rights->rules[i].ops, op)) continue;
        if (space.size != 0) {
            if (prefix.size <= space.size || !rk_slice_has_prefix(prefix, space) ||
                prefix.data[space.size] != '/')
                continue;
            prefix =
                rk_slice_of(prefix.data + space.size + 1, prefix.size - space.size - 1);
        }
        if (rk_slice_has_prefix(prefix, start)) return true;
    }
    return false;
}

/* A rule covers every name of a longer prefix exactly if it covers that prefix as a name.
 */
static bool includes_rule(const struct rk_rights *rights, uint32_t op,
                          struct rk_slice prefix)
{
    return strncmp(rk_right_name(op), "queue.", 6) == 0
               ? rk_rights_cover_topic(rights, op, prefix)
               : rk_rights_cover(rights, op, RK_SLICE_EMPTY, prefix);
}

bool rk_rights_include(const struct rk_rights *rights, const struct rk_rights *other,
                       uint32_t *op, struct rk_slice *prefix)
{
    for (*op = 0; *op < RK_OP_MAX; ++*op) {
        *prefix = RK_SLICE_EMPTY;
        if (rk_rights_have(rights->all, *op)) continue;
        if (rk_rights_have(other->all, *op)) return false;
        for (uint32_t i = 0; i < other->rule_count; i++) {
            *prefix = prefix_of(&other->rules[i]);
            if (rk_rights_have(other->rules[i].ops, *op) &&
                !includes_rule(rights, *op, *prefix))
                return false;
        }
    }
    return true;
}

enum rk_status rk_rights_scope(struct rk_strings *out, const struct rk_rights *rights,
                               uint32_t op, struct rk_arena *arena)
{
    struct rk_slice *items = rk_arena_calloc(arena, rights->rule_count + 1, sizeof(*items));
    if (items == NULL) return RK_ENOMEM;
    *out = (struct rk_strings){items, 0};
    for (uint32_t i = 0; i < rights->rule_count; i++)
        if (rk_rights_have(rights->rules[i].ops, op))
            items[out->count++] = prefix_of(&rights->rules[i]);
    return RK_OK;
}

bool rk_scope_has_topic(struct rk_strings scope, struct rk_slice topic)
{
    for (uint32_t i = 0; i < scope.count; i++)
        if (begins_topic(topic, scope.items[i])) return true;
    return scope.count == 0;
}

struct covering {
    const struct rk_rights *rights;
    uint32_t op;
    struct rk_arena *arena;
    struct rk_slice *name;
};

static bool covers(const struct covering *covering, struct rk_slice space,
                   struct rk_slice name)
{
    if (rk_rights_cover(covering->rights, covering->op, space, name)) return true;
    if (covering->name == NULL) return false;
    size_t size = space.size + (space.size > 0 ? 1 : 0) + name.size;
    uint8_t *text = rk_arena_calloc(covering->arena, size + 1, 1);
    if (text == NULL) return false;
    if (space.size > 0) {
        memcpy(text, space.data, space.size);
        text[space.size] = '/';
    }
    if (name.size > 0) memcpy(text + size - name.size, name.data, name.size);
    *covering->name = rk_slice_of(text, size);
    return false;
}

static bool covers_tags(const struct covering *covering, struct rk_slice space,
                        struct rk_strings tags)
{
    for (uint32_t i = 0; i < tags.count; i++)
        if (!covers(covering, space, tags.items[i])) return false;
    return true;
}

static bool covers_cache(const struct covering *covering, const struct rk_request *request)
{
    struct rk_slice space = rk_rights_space(request->cache);
    if (rk_request_key(request, 0).size == 0) /* many keys */
        return request->tags.count != 0 ? covers_tags(covering, space, request->tags)
                                        : covers(covering, space, request->prefix);
    for (uint32_t i = 0; i < rk_request_key_count(request); i++)
        if (!covers(covering, space, rk_request_key(request, i)) ||
            !covers_tags(covering, space, rk_request_entry(request, i).tags))
            return false;
    return true;
}

static bool covers_topic(const struct covering *covering, struct rk_slice topic)
{
    if (rk_rights_cover_topic(covering->rights, covering->op, topic)) return true;
    /* The rule that is missing is the one for the topic that owns the dead letters. */
    if (covering->name != NULL) *covering->name = rk_topic_base(topic);
    return false;
}

/* A redrive writes to `to`, and without it to the topic of the dead letters. With ids it
 * also makes delayed messages of that topic ready. */
static bool covers_queue(const struct covering *covering, const struct rk_request *request)
{
    for (uint32_t i = 0; i < request->topics.count; i++)
        if (!covers_topic(covering, request->topics.items[i])) return false;
    if (request->topics.count > 0) return true;
    if (!covers_topic(covering, request->topic)) return false;
    if (request->op != RK_OP_QUEUE_REDRIVE) return true;
    if (request->to.size > 0 && !covers_topic(covering, request->to)) return false;
    return (request->to.size > 0 && request->ids.count == 0) ||
           covers_topic(covering, rk_topic_base(request->topic));
}

bool rk_rights_cover_request(const struct rk_rights *rights,
                             const struct rk_request *request, struct rk_arena *arena,
                             struct rk_slice *name)
{
    const struct covering covering = {rights, request->op, arena, name};
    const struct rk_slice none = RK_SLICE_EMPTY;
    /* Fences seen under a name bind all who show that name. */
    if (request->fence_name.size > 0 && !covers(&covering, none, request->fence_name))
        return false;
    switch (names_of(request->op)) {
    case RK_NAMES_NONE: return false;
    case RK_NAMES_PREFIX:
        return request->op == RK_OP_JOBSET_LIST && request->topic.size != 0
                   ? covers_topic(&covering, request->topic)
                   : covers(&covering, none, request->prefix);
    case RK_NAMES_NAME: return covers(&covering, none, request->name);
    case RK_NAMES_CACHE: return covers_cache(&covering, request);
    case RK_NAMES_TOPIC:
    case RK_NAMES_IDS: return covers_queue(&covering, request);
    case RK_NAMES_LOCK: break;
    }
    if (request->resource_count == 0) return covers(&covering, none, request->resource);
    for (uint32_t i = 0; i < request->resource_count; i++)
        if (!covers(&covering, none, request->resources[i].resource)) return false;
    return true;
}

static bool may_publish(const struct rk_rights *rights, struct rk_slice topic,
                        struct rk_slice *missing)
{
    *missing = rk_topic_base(topic);
    return topic.size == 0 || rk_rights_cover_topic(rights, RK_OP_QUEUE_PUBLISH, topic);
}

bool rk_rights_cover_destinations(const struct rk_rights *rights,
                                  const struct rk_request *request, struct rk_slice *topic)
{
    *topic = RK_SLICE_EMPTY;
    if (rk_rights_have(rights->all, RK_OP_QUEUE_PUBLISH)) return true;
    switch (request->op) {
    case RK_OP_QUEUE_SUBSCRIBE: return may_publish(rights, request->to, topic);
    case RK_OP_QUEUE_UNSUBSCRIBE:
        /* The owner of a topic may remove any subscriber, and a subscriber only itself. */
        return rk_rights_cover_topic(rights, RK_OP_QUEUE_DROP, request->topic) ||
               may_publish(rights, request->to, topic);
    case RK_OP_QUEUE_CONFIGURE: return may_publish(rights, request->dead_topic, topic);
    case RK_OP_SCHEDULE_SET: return may_publish(rights, request->topic, topic);
    case RK_OP_SCHEDULE_RUN: return rk_rights_have(rights->some, RK_OP_QUEUE_PUBLISH);
    case RK_OP_JOBSET_OPEN:
        for (int i = 0; i < RK_JOBSET_STEPS; i++) {
            const struct rk_message_in *step = rk_jobset_step_of(request, i);
            if (step != NULL && !may_publish(rights, step->topic, topic)) return false;
        }
        return true;
    case RK_OP_QUEUE_REDRIVE:
        /* Without `to`, the engine finds the destination, and checks it against `scope`. */
        return !rk_request_repairs(request) || may_publish(rights, request->to, topic);
    case RK_OP_QUEUE_ACK:
        for (uint32_t i = 0; i < request->message_count; i++)
            if (!may_publish(rights, request->messages[i].topic, topic)) return false;
        return true;
    default: return true;
    }
}
