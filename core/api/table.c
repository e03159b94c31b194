#include "api/table.h"

#include "api/request_rules_private.h"
#include "api/request_parts.h"
#include "api/rights.h"
#include "base/text/near.h"

#include <stddef.h>

const struct rk_field_info rk_field_infos[RK_FIELD_END] = {
#define RK_FIELD(id, number, ...) FIELD_INFO(id, __VA_ARGS__)
#define RK_FIELD_PLAIN            FIELD_INFO
#include "api/fields.def"
};

const struct rk_field_info *rk_field_info(enum rk_field field)
{
    if ((unsigned)field >= RK_FIELD_END || rk_field_infos[field].name == NULL) return NULL;
    return &rk_field_infos[field];
}

#define RULES(name, list) const struct rk_rules name = {list, COUNT_OF(list)}
RULES(rk_rules_call, call_rules);
RULES(rk_rules_message, message_rules);
RULES(rk_rules_resource, resource_rules);
RULES(rk_rules_entry, entry_rules);
RULES(rk_rules_unique, unique_rules);

struct rk_rules rk_item_rules(const struct rk_field_rule *rule)
{
    if (rule->field == RK_FIELD_PUBLISH)
        return (struct rk_rules){follow_up_rules, COUNT_OF(follow_up_rules)};
    if (rk_rule_info(rule)->kind == RK_KIND_MESSAGE)
        return (struct rk_rules){next_step_rules, COUNT_OF(next_step_rules)};
    if (rule->field == RK_FIELD_ENTRIES) return rk_rules_entry;
    return rule->field == RK_FIELD_MESSAGES ? rk_rules_message : rk_rules_resource;
}

/* Each column is pasted to its own prefix, so it compiles only in its own position. */
#define VERSION_SINCE(number) .version = (number)
#define GROUP_ROUTE(kind)     .group = RK_GROUP_##kind
#define ROLE_PERMISSION(role_, names_, rate_)                                              \
    .role = RK_ROLE_##role_, .names = RK_NAMES_##names_, .rate = RK_RATE_##rate_,          \
    .is_internal = RK_ROLE_##role_ == RK_ROLE_INTERNAL
#define POOL_AUDIT(pool)                                                                   \
    .audit = RK_AUDIT_##pool, .is_noted = RK_AUDIT_##pool != RK_AUDIT_NONE
#define SUPPORT_ENGINES(embedded_, redis_)                                                 \
    .embedded = RK_EMBEDDED_##embedded_, .redis = RK_ON_REDIS_##redis_

static const struct rk_op_info op_infos[RK_OP_MAX] = {
#define RK_OPERATION(id, number, area, verb_, since, effect_, route, permission, audit,    \
                     engines, fields, reply)                                               \
    [number] = {.op = RK_OP_##id,                                                          \
                .name = area "." verb_,                                                    \
                .verb = verb_,                                                             \
                .path = "/" area "/" verb_,                                                \
                .effect = RK_EFFECT_##effect_,                                             \
                .is_write = RK_EFFECT_##effect_ >= RK_EFFECT_WRITE,                        \
                .grows = RK_EFFECT_##effect_ >= RK_EFFECT_GROWS,                           \
                .rules = rules_##id,                                                       \
                .rule_count = COUNT_OF(rules_##id),                                        \
                .name_size = sizeof(area verb_),                                           \
                .area_size = sizeof(area) - 1,                                             \
                VERSION_##since,                                                           \
                GROUP_##route,                                                             \
                ROLE_##permission,                                                         \
                POOL_##audit,                                                              \
                SUPPORT_##engines},
#include "api/operations.def"
};

const struct rk_op_info *rk_op_info(enum rk_op op)
{
    if ((unsigned)op >= RK_OP_MAX || op_infos[op].name == NULL) return NULL;
    return &op_infos[op];
}

/* "<area><separator><verb>". The compiler turns this into comparisons with constants. */
static const struct rk_op_info *op_find(struct rk_slice text, uint8_t separator)
{
#define RK_OPERATION(id, number, area, verb, ...)                                          \
    if (text.size == sizeof(area verb) && text.data[sizeof(area) - 1] == separator &&      \
        memcmp(text.data, area, sizeof(area) - 1) == 0 &&                                  \
        memcmp(text.data + sizeof(area), verb, sizeof(verb) - 1) == 0)                     \
        return op_infos[number].is_internal ? NULL : &op_infos[number];
#include "api/operations.def"
    return NULL;
}

const struct rk_op_info *rk_op_by_name(struct rk_slice name)
{
    return op_find(name, '.');
}

const struct rk_op_info *rk_op_by_path(struct rk_slice path)
{
    static const struct rk_slice version = {(const uint8_t *)"/v1/", 4};
    size_t skip = rk_slice_has_prefix(path, version) ? 4 : 1;
    if (path.size <= skip || path.data[0] != '/') return NULL;
    return op_find(rk_slice_of(path.data + skip, path.size - skip), '/');
}

const struct rk_op_info *rk_op_near(struct rk_slice text)
{
    const struct rk_op_info *best = NULL;
    uint32_t least = RK_NEAR_NONE;
    if (rk_slice_has_prefix(text, RK_SLICE_LITERAL("/")))
        text = rk_slice_of(text.data + 1, text.size - 1);
    for (size_t i = 0; i < RK_OP_MAX; i++) {
        const struct rk_op_info *info = &op_infos[i];
        if (info->name == NULL || info->is_internal) continue;
        uint32_t far = rk_near_distance(text, rk_slice_of(info->name, info->name_size));
        if (far >= least) continue;
        best = info;
        least = far;
    }
    return best;
}

/* These functions are called with constant lists of rules. The compiler unrolls their loops
 * and keeps about one comparison for each rule. */

RK_TEMPLATE bool is_valued(const struct rk_field_info *info, const void *base)
{
    const void *at = (const uint8_t *)base + info->offset;
    const struct rk_request *request = base;
    const struct rk_message_in *message = base;
    switch (info->kind) {
    case RK_KIND_TEXT: return ((const struct rk_slice *)at)->data != NULL;
    case RK_KIND_VALUE: return ((const struct rk_value *)at)->encoding != RK_ENCODING_NONE;
    case RK_KIND_STRINGS: return ((const struct rk_strings *)at)->count != 0;
    case RK_KIND_MESSAGES: return request->message_count != 0;
    case RK_KIND_MESSAGE: return *(struct rk_message_in *const *)at != NULL;
    case RK_KIND_RESOURCES: return request->resource_count != 0;
    case RK_KIND_ENTRIES: return request->entry_count != 0;
    case RK_KIND_DUE: return request->due_count != 0;
    case RK_KIND_POSITION: return request->position.history != 0;
    case RK_KIND_HEADERS: return message->headers.count != 0;
    case RK_KIND_UNIQUE: return message->unique_key.data != NULL;
    case RK_KIND_U64:
    case RK_KIND_I64: return *(const uint64_t *)at != 0;
    case RK_KIND_I32: return *(const int32_t *)at != 0;
    default: return *(const uint8_t *)at != 0;
    }
}

RK_TEMPLATE uint64_t rules_in_use(const struct rk_field_rule *rules, uint32_t count,
                                  enum rk_owner owner, const void *base)
{
    const struct rk_request *request = base;
    uint64_t used = 0;
    RK_UNROLLED
    for (uint32_t i = 0; i < count; i++) {
        const struct rk_field_rule *rule = &rules[i];
        if (rule->flags != 0 || rule->fallback != 0 ||
            (rk_field_is_tracked(rule->field) &&
             rk_fields_have(request->given, rule->field)) ||
            (rk_field_owner(rule->field) == owner && is_valued(rk_rule_info(rule), base)))
            used |= UINT64_C(1) << i;
    }
    return used;
}

uint64_t rk_op_rules_in_use(const struct rk_request *request)
{
    switch (request->op) {
#define RK_OPERATION(id, ...)                                                              \
    case RK_OP_##id:                                                                       \
        return rules_in_use(rules_##id, COUNT_OF(rules_##id), RK_OWNER_REQUEST, request);
#include "api/operations.def"
    default: return 0;
    }
}

RK_TEMPLATE void add_carried(uint64_t out[RK_FIELD_WORDS],
                             const struct rk_field_rule *rules, uint32_t count,
                             const struct rk_request *request)
{
    uint64_t known[RK_FIELD_WORDS] = {0}, valued[RK_FIELD_WORDS] = {0};
    RK_UNROLLED
    for (uint32_t i = 0; i < count; i++) {
        if (!rk_field_is_tracked(rules[i].field)) continue;
        rk_fields_add(known, rules[i].field);
        if (is_valued(rk_rule_info(&rules[i]), request))
            rk_fields_add(valued, rules[i].field);
    }
    for (uint32_t i = 0; i < RK_FIELD_WORDS; i++)
        out[i] |= valued[i] | (known[i] & request->given[i]);
}

void rk_op_add_carried(uint64_t out[RK_FIELD_WORDS], const struct rk_request *request)
{
    const struct rk_op_info *info = &op_infos[request->op];
#define CASE(id)                                                                           \
    case RK_OP_##id: add_carried(out, rules_##id, COUNT_OF(rules_##id), request); return;
    switch (request->op) {
        RK_CODEC_OPERATIONS(CASE)
    default: break;
    }
    for (uint32_t i = 0; i < info->rule_count; i++) {
        uint16_t field = info->rules[i].field;
        if (rk_field_is_tracked(field) && rk_request_carries(request, field))
            rk_fields_add(out, field);
    }
}

uint64_t rk_rules_in_use(struct rk_rules list, const void *base)
{
    if (list.rules == call_rules)
        return rules_in_use(call_rules, COUNT_OF(call_rules), RK_OWNER_REQUEST, base);
    if (list.rules == message_rules)
        return rules_in_use(message_rules, COUNT_OF(message_rules), RK_OWNER_MESSAGE, base);
    return (UINT64_C(1) << list.count) - 1;
}

/* A request also has the plural of its single ID, key or resource. */
RK_TEMPLATE bool is_set(uint32_t field, const void *base)
{
    if (field == RK_FIELD_IDS || field == RK_FIELD_KEYS || field == RK_FIELD_RESOURCES)
        return ((const struct rk_request *)base)->is_bulk;
    return is_valued(&rk_field_infos[field], base);
}

RK_TEMPLATE struct rk_conflict find_conflict(const struct rk_field_rule *rules,
                                             uint32_t count, enum rk_owner owner,
                                             const void *base)
{
    const struct rk_request *request = base;
    RK_UNROLLED
    for (uint32_t i = 0; i < count; i++) {
        const struct rk_field_rule *rule = &rules[i];
        if ((rule->needs[0] == 0 && rule->excludes == 0) ||
            rk_field_owner(rule->field) != owner)
            continue;
        if (!is_set(rule->field, base) &&
            !(rule->is_zero_set && rk_fields_have(request->given, rule->field)))
            continue;
        if (rule->excludes != 0 && is_set(rule->excludes - 1u, base))
            return (struct rk_conflict){rule, .is_excluded = true};
        if (rule->needs[0] != 0 && !is_set(rule->needs[0] - 1u, base) &&
            (rule->needs[1] == 0 || !is_set(rule->needs[1] - 1u, base)))
            return (struct rk_conflict){.rule = rule};
    }
    return (struct rk_conflict){0};
}

struct rk_conflict rk_request_conflict(const struct rk_request *request)
{
    struct rk_conflict conflict =
        find_conflict(call_rules, COUNT_OF(call_rules), RK_OWNER_REQUEST, request);
    bool has_record = op_infos[request->op].is_write || request->op == RK_OP_LIMIT_TAKE;
    if (conflict.rule != NULL && has_record) return conflict;
    switch (request->op) {
#define RK_OPERATION(id, ...)                                                              \
    case RK_OP_##id:                                                                       \
        return find_conflict(rules_##id, COUNT_OF(rules_##id), RK_OWNER_REQUEST, request);
#include "api/operations.def"
    default: return (struct rk_conflict){0};
    }
}

struct rk_conflict rk_message_conflict(const struct rk_message_in *message)
{
    return find_conflict(message_rules, COUNT_OF(message_rules), RK_OWNER_MESSAGE, message);
}

struct rk_conflict rk_unique_conflict(const struct rk_message_in *message)
{
    return find_conflict(unique_rules, COUNT_OF(unique_rules), RK_OWNER_MESSAGE, message);
}

RK_TEMPLATE enum rk_status check_fields(const struct rk_field_rule *rules, uint32_t count,
                                        const uint64_t fields[RK_FIELD_WORDS])
{
    uint64_t known[RK_FIELD_WORDS] = {0}, unknown = 0;
    uint8_t found = 0, missing = 0; /* RK_RULE_* */
    RK_UNROLLED
    for (uint32_t i = 0; i < count; i++) {
        if (!rk_field_is_tracked(rules[i].field)) continue;
        rk_fields_add(known, rules[i].field);
        if (rk_fields_have(fields, rules[i].field))
            found |= rules[i].flags;
        else
            missing |= rules[i].flags;
    }
    for (uint32_t i = 0; i < RK_FIELD_WORDS; i++)
        unknown |= fields[i] & ~known[i];
    if (unknown != 0) return RK_EUNSUPPORTED;
    return (missing & ~(found & RK_RULE_ONE_OF)) != 0 ? RK_EPROTO : RK_OK;
}

enum rk_status rk_op_check_fields(enum rk_op op, const uint64_t fields[RK_FIELD_WORDS])
{
    switch (op) {
#define RK_OPERATION(id, ...)                                                              \
    case RK_OP_##id:                                                                       \
        return check_fields(rules_##id, COUNT_OF(rules_##id), fields);
#include "api/operations.def"
    default: return RK_EUNSUPPORTED;
    }
}

bool rk_request_carries(const struct rk_request *request, enum rk_field field)
{
    return rk_fields_have(request->given, field) ||
           rk_field_is_valued(&rk_field_infos[field], request);
}

bool rk_request_has_new_word(const struct rk_request *request,
                             const struct rk_field_rule *rule)
{
    const void *at = (const uint8_t *)request + rk_rule_info(rule)->offset;
    return rule->new_word != NULL && rk_slice_is_equal(*(const struct rk_slice *)at,
                                                       rk_slice_of_string(rule->new_word));
}

/* Whether the request uses what the rule's version added. */
static bool uses_rule(const struct rk_request *request, const struct rk_field_rule *rule)
{
    const struct rk_field_info *info = rk_rule_info(rule);
    if (rk_field_owner(rule->field) == RK_OWNER_MESSAGE) {
        for (uint32_t i = 0; i < request->message_count; i++)
            if (rk_field_is_valued(info, &request->messages[i])) return true;
        return false;
    }
    if (rule->new_word != NULL) return rk_request_has_new_word(request, rule);
    return rk_request_carries(request, rule->field) &&
           !(rule->is_zero_new && rk_field_is_valued(info, request));
}

static uint32_t version_of(const struct rk_request *request, struct rk_rules list,
                           uint32_t version)
{
    for (uint32_t i = 0; i < list.count; i++) {
        const struct rk_field_rule *rule = &list.rules[i];
        if (rule->version > version && uses_rule(request, rule)) version = rule->version;
        if (rule->field == RK_FIELD_UNIQUE && uses_rule(request, rule))
            version = version_of(request, rk_rules_unique, version);
    }
    return version;
}

uint32_t rk_request_version(const struct rk_request *request)
{
    const struct rk_op_info *info = &op_infos[request->op];
    uint32_t version = version_of(request, (struct rk_rules){info->rules, info->rule_count},
                                  info->version);
    /* Older nodes cannot decode these words, although they know their fields. */
    enum { ROTATE_VERSION = 17, PENDING_VERSION = 20 };
    if (request->ending == RK_ENDING_PENDING) version = PENDING_VERSION;
    if (request->order == RK_ORDER_ROTATE && version < ROTATE_VERSION)
        version = ROTATE_VERSION;
    if (!RK_HAS(request, PUBLISH)) return version;
    return version_of(
        request, (struct rk_rules){follow_up_rules, COUNT_OF(follow_up_rules)}, version);
}

void rk_request_init(struct rk_request *request, enum rk_op op)
{
    memset(request, 0, sizeof(*request));
    request->op = op;
    request->forward = true;
}

uint64_t rk_field_number(const struct rk_field_info *info, const void *base)
{
    const uint8_t *at = (const uint8_t *)base + info->offset;
    switch (info->kind) {
    case RK_KIND_U64:
    case RK_KIND_I64: {
        uint64_t value;
        memcpy(&value, at, sizeof(value));
        return value;
    }
    case RK_KIND_I32: {
        int32_t value;
        memcpy(&value, at, sizeof(value));
        return (uint64_t)(int64_t)value;
    }
    default: return *at;
    }
}

void rk_field_set_number(const struct rk_field_info *info, void *base, uint64_t number)
{
    uint8_t *at = (uint8_t *)base + info->offset;
    switch (info->kind) {
    case RK_KIND_U64:
    case RK_KIND_I64: memcpy(at, &number, sizeof(number)); return;
    case RK_KIND_I32: {
        int32_t value = (int32_t)(int64_t)number;
        memcpy(at, &value, sizeof(value));
        return;
    }
    default: *at = (uint8_t)number;
    }
}

bool rk_field_is_number(const struct rk_field_info *info)
{
    switch (info->kind) {
    case RK_KIND_U64:
    case RK_KIND_U8:
    case RK_KIND_I64:
    case RK_KIND_I32:
    case RK_KIND_BOOL:
    case RK_KIND_WORD: return true;
    default: return false;
    }
}

bool rk_field_is_valued(const struct rk_field_info *info, const void *base)
{
    return is_valued(info, base);
}

int rk_field_word(const struct rk_field_info *info, struct rk_slice text)
{
    if (text.size == 0) return -1;
    for (int i = 0; info->words[i] != NULL; i++)
        if (rk_slice_is_equal(text, rk_slice_of_string(info->words[i]))) return i;
    return -1;
}
