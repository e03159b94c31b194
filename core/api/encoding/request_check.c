/* Bounds, defaults and the forms that belong together: the same for every encoding. */
#include "api/request_parts.h"

#include "api/contracts/outbox.h"
#include "api/contracts/selection.h"
#include "api/reply.h"
#include "api/delivery_id.h"
#include "api/encoding/json.h"
#include "api/jobset.h"
#include "base/hash.h"

#include <inttypes.h>
#include <stdio.h>

/* What was read has its bit; what was built in C may have a value only. */
static inline bool is_given(const struct rk_place *place, const struct rk_field_rule *rule,
                            const void *base)
{
    if (rk_field_is_tracked(rule->field)) {
        bool is_present =
            rk_fields_have(((const struct rk_request *)base)->given, rule->field);
        if (is_present || place->is_read) return is_present;
    }
    return rk_field_is_valued(rk_rule_info(rule), base);
}

enum rk_status rk_check_number(const struct rk_place *place,
                               const struct rk_field_rule *rule, bool is_negative,
                               uint64_t number)
{
    const struct rk_field_info *info = rk_rule_info(rule);
    if (info->kind == RK_KIND_I64 || info->kind == RK_KIND_I32) {
        int64_t value = (int64_t)number, min = (int64_t)rule->min, max = (int64_t)rule->max;
        bool fits = is_negative || number <= INT64_MAX;
        if (fits && value >= min && value <= max) return RK_OK;
        char text[32];
        snprintf(text, sizeof(text), fits ? "%" PRId64 : "%" PRIu64, number);
        return rk_fault(place, RK_ERANGE, info->name,
                        "%s is outside the allowed range of %" PRId64 " to %" PRId64, text,
                        min, max);
    }
    if (!is_negative && number >= rule->min && number <= rule->max) return RK_OK;
    if (number == 0 && rule->is_zero_new && place->has_wide_limits) return RK_OK;
    char text[32];
    snprintf(text, sizeof(text), is_negative ? "%" PRId64 : "%" PRIu64, number);
    return rk_fault(place, RK_ERANGE, info->name,
                    "%s is outside the allowed range of %" PRIu64 " to %" PRIu64, text,
                    rule->min, rule->max);
}

static enum rk_status check_count(const struct rk_place *place,
                                  const struct rk_field_rule *rule, uint64_t count,
                                  const char *unit)
{
    if (count >= rule->min && count <= rule->max) return RK_OK;
    return rk_fault(place, RK_ERANGE, rk_rule_info(rule)->name,
                    "%" PRIu64 " %s given, but the allowed range is %" PRIu64
                    " to %" PRIu64,
                    count, unit, rule->min, rule->max);
}

enum rk_status rk_check_text(const struct rk_place *place, const struct rk_field_rule *rule,
                             struct rk_slice text)
{
    const struct rk_field_info *info = rk_rule_info(rule);
    enum rk_status status = check_count(place, rule, text.size, "bytes");
    if (status != RK_OK) return status;
    if (!rk_slice_is_utf8(text))
        return rk_fault(place, RK_EINVAL, info->name,
                        "must be valid UTF-8 without NUL bytes");
    if (info->words == NULL || rk_field_word(info, text) >= 0) return RK_OK;
    return rk_fault_words(place, info, text);
}

enum rk_status rk_fault_words(const struct rk_place *place,
                              const struct rk_field_info *info, struct rk_slice given)
{
    char list[80] = "", quoted[RK_FAULT_QUOTE_SIZE];
    size_t used = 0;
    for (int i = 0; info->words[i] != NULL && used < sizeof(list); i++) {
        if (info->words[i][0] == '\0') continue;
        used += (size_t)snprintf(list + used, sizeof(list) - used, "%s%s",
                                 used == 0 ? "" : ", ", info->words[i]);
    }
    return rk_fault(place, RK_ERANGE, info->name, "must be one of %s, not %s", list,
                    rk_fault_quote(quoted, given));
}

static uint32_t word_count(const struct rk_field_info *info)
{
    uint32_t count = 0;
    while (info->words[count] != NULL)
        count++;
    return count;
}

static enum rk_status check_strings(const struct rk_place *place,
                                    const struct rk_field_rule *rule,
                                    const struct rk_strings *strings)
{
    enum rk_status status = check_count(place, rule, strings->count, "items");
    const char *name = rk_rule_info(rule)->name;
    for (uint32_t i = 0; status == RK_OK && i < strings->count; i++) {
        struct rk_slice text = strings->items[i];
        bool is_sized = text.size >= 1 && text.size <= RK_NAME_MAX;
        if (is_sized && rk_slice_is_utf8(text)) continue;
        char item[40];
        snprintf(item, sizeof(item), "%s[%u]", name, i);
        if (!is_sized)
            return rk_fault(place, RK_ERANGE, item,
                            "%zu bytes given, but the allowed range is 1 to %d", text.size,
                            RK_NAME_MAX);
        return rk_fault(place, RK_EINVAL, item, "must be valid UTF-8 without NUL bytes");
    }
    return status;
}

enum rk_status rk_check_headers(const struct rk_place *place,
                                const struct rk_field_rule *rule,
                                const struct rk_headers *headers)
{
    enum rk_status status = check_count(place, rule, headers->count, "headers");
    size_t value_max = place->has_wide_limits ? RK_VALUE_MAX : RK_HEADER_VALUE_MAX;
    for (uint32_t i = 0; status == RK_OK && i < headers->count; i++) {
        struct rk_slice name = headers->items[i].name, value = headers->items[i].value;
        if (name.size < 1 || name.size > RK_NAME_MAX || value.size > value_max)
            return rk_fault(place, RK_ERANGE, "headers",
                            "header %u has a %zu-byte name and a %zu-byte value, but the "
                            "allowed sizes are 1 to %d and 0 to %zu bytes",
                            i, name.size, value.size, RK_NAME_MAX, value_max);
        bool is_internal = place->has_wide_limits && i + 1 == headers->count &&
                           rk_destinations_are_listed(*headers);
        if ((!is_internal && !rk_slice_is_utf8(name)) || !rk_slice_is_utf8(value))
            return rk_fault(place, RK_EINVAL, "headers",
                            "header %u must be valid UTF-8 without NUL bytes", i);
        for (uint32_t j = 0; j < i; j++)
            if (rk_slice_is_equal(name, headers->items[j].name))
                return rk_fault(
                    place, RK_EINVAL, "headers",
                    "headers %u and %u have the same name; names must be unique", j, i);
    }
    return status;
}

static enum rk_status check_rules(const struct rk_place *place, struct rk_rules list,
                                  void *base);

/* Most languages tell the time in seconds, some in microseconds. Taken for milliseconds,
 * today is a day of 1970, at which a message comes at once, or one that nobody lives to
 * see. Neither range has a time in milliseconds that anybody means. */
static enum rk_status check_time(const struct rk_place *place, uint64_t time)
{
    static const struct {
        uint64_t from, to;
        const char *unit;
    } units[] = {
        {UINT64_C(100000000), UINT64_C(100000000000), "seconds"},
        {UINT64_C(1000000000000000), UINT64_C(4200000000000000), "microseconds"},
    };
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
        if (time >= units[i].from && time < units[i].to)
            return rk_fault(place, RK_ERANGE, "deliver_at",
                            "%" PRIu64 " looks like a Unix time in %s; pass milliseconds",
                            time, units[i].unit);
    return RK_OK;
}

static enum rk_status check_conflict(const struct rk_place *place,
                                     struct rk_conflict conflict)
{
    const struct rk_field_rule *rule = conflict.rule;
    if (rule == NULL) return RK_OK;
    const char *name = rk_rule_info(rule)->name;
    if (conflict.is_excluded)
        return rk_fault(place, RK_EINVAL, name,
                        "cannot be combined with %s; remove one of them",
                        rk_field_infos[rule->excludes - 1].name);
    return rk_fault(place, RK_EINVAL, rk_field_infos[rule->needs[0] - 1].name,
                    "required when %s is set", name);
}

static enum rk_status check_unique(const struct rk_place *place,
                                   struct rk_message_in *message)
{
    struct rk_place inner = *place;
    inner.sub = rk_field_infos[RK_FIELD_UNIQUE].name;
    if (message->replaces && message->unique_scope == RK_UNIQUE_NONE)
        message->unique_scope = RK_UNIQUE_ACKED;
    enum rk_status status = check_rules(&inner, rk_rules_unique, message);
    if (status == RK_OK) status = check_conflict(&inner, rk_unique_conflict(message));
    if (status != RK_OK || !message->replaces) return status;
    if (message->unique_scope != RK_UNIQUE_ACKED)
        return rk_fault(&inner, RK_EINVAL, "scope",
                        "must be acked with replace; leave it out");
    if (message->group.size != 0 || message->jobset.size != 0)
        return rk_fault(&inner, RK_EINVAL, "replace",
                        "cannot be combined with %s; remove one of them",
                        message->group.size != 0 ? "group" : "jobset");
    if (message->delay_max_ms != 0 && message->delay_ms > message->delay_max_ms)
        return rk_fault(&inner, RK_EINVAL, "delay_max_ms",
                        "%" PRIu64 " must not be less than delay_ms (%" PRIu64 ")",
                        message->delay_max_ms, message->delay_ms);
    return RK_OK;
}

static enum rk_status check_message(const struct rk_place *place, struct rk_rules rules,
                                    struct rk_message_in *message)
{
    enum rk_status status = check_rules(place, rules, message);
    if (status == RK_OK) status = check_time(place, message->deliver_at);
    return status == RK_OK ? check_conflict(place, rk_message_conflict(message)) : status;
}

static enum rk_status check_items(const struct rk_place *place, struct rk_request *request,
                                  const struct rk_field_rule *rule)
{
    enum rk_field_kind kind = rk_rule_info(rule)->kind;
    const struct rk_items items = rk_request_items(request, kind);
    enum rk_status status = check_count(place, rule, items.count, "items");
    struct rk_place item = *place;
    if (request->is_bulk || rule->field == RK_FIELD_PUBLISH)
        item.list = rk_rule_info(rule)->name;
    for (uint32_t i = 0; status == RK_OK && i < items.count; i++) {
        item.index = i;
        status = kind == RK_KIND_MESSAGES
                     ? check_message(&item, rk_item_rules(rule), &request->messages[i])
                     : check_rules(&item, rk_item_rules(rule),
                                   items.first + i * items.item_size);
    }
    return status;
}

static enum rk_status check_next_step(const struct rk_place *place,
                                      const struct rk_field_rule *rule,
                                      struct rk_message_in *step)
{
    struct rk_place inner = *place;
    inner.object = rk_rule_info(rule)->name;
    if (step == NULL) return rk_fault(&inner, RK_EINVAL, "", "must be an object");
    if (step->replaces)
        return rk_fault(&inner, RK_EINVAL, "unique",
                        "the next step of a job set cannot use replace; leave it out");
    for (uint32_t i = 0; i < step->headers.count; i++)
        if (rk_slice_has_prefix(step->headers.items[i].name,
                                RK_SLICE_LITERAL(RK_JOBSET_HEADER_PREFIX)))
            return rk_fault(&inner, RK_EINVAL, "headers",
                            "names that start with %s are reserved; rename header %u",
                            RK_JOBSET_HEADER_PREFIX, i);
    return check_message(&inner, rk_item_rules(rule), step);
}

static enum rk_status check_value(const struct rk_place *place,
                                  const struct rk_field_rule *rule,
                                  const struct rk_value *value)
{
    const char *name = rk_rule_info(rule)->name;
    if (value->encoding > RK_ENCODING_RAW || value->encoding == RK_ENCODING_NONE)
        return rk_fault(place, RK_EINVAL, name,
                        "the value has no encoding; set it to JSON, msgpack or raw");
    if (value->bytes.size > rule->max)
        return rk_fault(place, RK_ESIZE, name,
                        "%zu bytes given, but at most %" PRIu64 " are allowed",
                        value->bytes.size, rule->max);
    /* Each level has a byte at least; whoever reads JSON looks at its depth himself. */
    bool may_be_deep =
        value->encoding == RK_ENCODING_MSGPACK && value->bytes.size > RK_DEPTH_MAX;
    if (!may_be_deep || rk_msgpack_depth(value->bytes) <= RK_DEPTH_MAX) return RK_OK;
    return rk_fault(place, RK_EINVAL, name,
                    "must be a single msgpack object, nested no deeper than %d levels",
                    RK_DEPTH_MAX);
}

static enum rk_status check_field(const struct rk_place *place,
                                  const struct rk_field_rule *rule, void *base)
{
    const struct rk_field_info *info = rk_rule_info(rule);
    const void *at = (const uint8_t *)base + info->offset;
    switch (info->kind) {
    case RK_KIND_TEXT: return rk_check_text(place, rule, *(const struct rk_slice *)at);
    case RK_KIND_VALUE: return check_value(place, rule, at);
    case RK_KIND_STRINGS: return check_strings(place, rule, at);
    case RK_KIND_HEADERS: return rk_check_headers(place, rule, at);
    case RK_KIND_MESSAGES:
    case RK_KIND_ENTRIES:
    case RK_KIND_RESOURCES: return check_items(place, base, rule);
    case RK_KIND_MESSAGE:
        return check_next_step(place, rule, *(struct rk_message_in *const *)at);
    case RK_KIND_DUE:
        return check_count(place, rule, ((struct rk_request *)base)->due_count, "items");
    case RK_KIND_POSITION: return RK_OK;
    case RK_KIND_UNIQUE: return check_unique(place, base);
    case RK_KIND_BOOL: return RK_OK;
    case RK_KIND_WORD:
        if (rk_field_number(info, base) < word_count(info)) return RK_OK;
        return rk_fault_words(place, info, RK_SLICE_LITERAL("?"));
    default: {
        uint64_t number = rk_field_number(info, base);
        bool is_signed = info->kind == RK_KIND_I64 || info->kind == RK_KIND_I32;
        return rk_check_number(place, rule, is_signed && (int64_t)number < 0, number);
    }
    }
}

/* Checks a field that is given. One that is absent gets its default, or is an error. */
static inline enum rk_status check_rule(const struct rk_place *place,
                                        const struct rk_field_rule *rule, void *base)
{
    if (is_given(place, rule, base)) {
        /* The reader has checked the range of each number. */
        bool is_checked = place->is_read && rk_rule_info(rule)->kind == RK_KIND_U64;
        return is_checked ? RK_OK : check_field(place, rule, base);
    }
    if ((rule->flags & RK_RULE_REQUIRED) != 0)
        return rk_fault(place, RK_EINVAL, rk_rule_info(rule)->name,
                        "required field is missing");
    /* forward, the one flag whose default is true, begins so: see rk_request_init. */
    if (rule->fallback != 0 && rk_rule_info(rule)->kind != RK_KIND_BOOL)
        rk_field_set_number(rk_rule_info(rule), base, rule->fallback);
    return RK_OK;
}

/* base is the object that all the rules' fields are in. */
static enum rk_status check_rules(const struct rk_place *place, struct rk_rules list,
                                  void *base)
{
    enum rk_status status = RK_OK;
    for (uint64_t left = rk_rules_in_use(list, base); status == RK_OK && left != 0;
         left &= left - 1)
        status = check_rule(place, &list.rules[__builtin_ctzll(left)], base);
    return status;
}

/* Those rules of an operation that are about the request itself. The fields of a single
 * message are checked as an item of `messages`. */
static enum rk_status check_request_rules(const struct rk_place *place,
                                          const struct rk_op_info *info,
                                          struct rk_request *request)
{
    for (uint64_t left = rk_op_rules_in_use(request); left != 0; left &= left - 1) {
        const struct rk_field_rule *rule = &info->rules[__builtin_ctzll(left)];
        if (rk_field_owner(rule->field) != RK_OWNER_REQUEST) continue;
        enum rk_status status = check_rule(place, rule, request);
        if (status != RK_OK) return status;
    }
    return check_rules(place, rk_rules_call, request);
}

/* id is ids[0], key is keys[0], resource is resources[0]. */
static void fill_plural(struct rk_request *request)
{
    if (request->ids.count == 0 && request->id.data != NULL)
        request->ids = (struct rk_strings){&request->id, 1};
    if (request->keys.count == 0 && request->key.data != NULL)
        request->keys = (struct rk_strings){&request->key, 1};
    bool is_own =
        request->resource_count == 0 || request->resources == &request->single_resource;
    if (is_own && request->resource.data != NULL) {
        request->single_resource =
            (struct rk_resource_in){.resource = request->resource, .mode = request->mode};
        request->resources = &request->single_resource;
        request->resource_count = 1;
    }
}

/* Given in either form is given in the plural. */
static void note_plural(struct rk_request *request)
{
    if (request->ids.count > 0) RK_SET(request, IDS);
    if (request->keys.count > 0) RK_SET(request, KEYS);
    if (request->resource_count > 0) RK_SET(request, RESOURCES);
    if (request->entry_count > 0) RK_SET(request, ENTRIES);
    if (request->message_count == 0) return;
    if (request->op == RK_OP_QUEUE_ACK)
        RK_SET(request, PUBLISH);
    else
        RK_SET(request, MESSAGES);
}

static bool has_plural(const struct rk_op_info *info)
{
    for (uint32_t i = 0; i < info->rule_count; i++) {
        uint16_t field = info->rules[i].field;
        if (field == RK_FIELD_IDS || field == RK_FIELD_KEYS || field == RK_FIELD_RESOURCES)
            return true;
    }
    return false;
}

/* Of the alternative forms of an operation, exactly one is given. */
static enum rk_status check_one_of(const struct rk_place *place,
                                   const struct rk_op_info *info,
                                   struct rk_request *request)
{
    const char *names[2] = {NULL, NULL}, *passed[2] = {NULL, NULL};
    size_t given = 0, known = 0;
    for (uint32_t i = 0; i < info->rule_count; i++) {
        const struct rk_field_rule *rule = &info->rules[i];
        if ((rule->flags & RK_RULE_ONE_OF) == 0) continue;
        if (known < 2) names[known++] = rk_rule_info(rule)->name;
        if (rk_field_owner(rule->field) == RK_OWNER_REQUEST &&
            is_given(place, rule, request))
            passed[given++ != 0] = rk_rule_info(rule)->name;
    }
    if (known == 0 || given == 1) return RK_OK;
    /* In C the plural may be filled beside the single form that it stands for. */
    if (given == 2 && !request->is_bulk && has_plural(info)) return RK_OK;
    if (given > 1)
        return rk_fault(place, RK_EINVAL, passed[1],
                        "cannot be combined with %s; pass only one of them", passed[0]);
    return rk_fault(place, RK_EINVAL, names[0], "required field is missing; pass %s or %s",
                    names[0], names[1]);
}

static struct rk_slice item_name(const struct rk_request *request, uint32_t at)
{
    return request->entry_count != 0 ? request->entries[at].key
                                     : request->resources[at].resource;
}

/* Finds a resource or an entry that is named twice by way of a table on the stack. */
static enum rk_status check_duplicates(const struct rk_place *place,
                                       const struct rk_request *request)
{
    enum { SLOTS = 2048 };
    _Static_assert(SLOTS > 2 * RK_BATCH_MAX, "the table stays half empty");
    uint16_t slots[SLOTS];
    bool is_entries = request->entry_count != 0;
    uint32_t count = is_entries ? request->entry_count : request->resource_count;
    memset(slots, 0, sizeof(slots));
    for (uint32_t i = 0; i < count; i++) {
        struct rk_slice name = item_name(request, i);
        uint32_t at = rk_hash(name) % SLOTS;
        for (; slots[at] != 0; at = (at + 1) % SLOTS) {
            if (!rk_slice_is_equal(name, item_name(request, slots[at] - 1u))) continue;
            struct rk_place item = *place;
            item.list = is_entries ? "entries" : "resources";
            item.index = i;
            char quoted[RK_FAULT_QUOTE_SIZE];
            return rk_fault(&item, RK_EINVAL, is_entries ? "key" : "resource",
                            "%s is a duplicate; list each %s once",
                            rk_fault_quote(quoted, name), is_entries ? "key" : "lock");
        }
        slots[at] = (uint16_t)(i + 1);
    }
    return RK_OK;
}

static enum rk_status check_soft_ttls(const struct rk_place *place,
                                      const struct rk_request *request)
{
    for (uint32_t i = 0; i < rk_request_key_count(request); i++) {
        const struct rk_entry_in entry = rk_request_entry(request, i);
        if (entry.soft_ttl_ms <= entry.ttl_ms || entry.ttl_ms == 0) continue;
        struct rk_place item = *place;
        item.list = request->entry_count != 0 ? "entries" : NULL;
        item.index = i;
        return rk_fault(&item, RK_ERANGE, "soft_ttl_ms",
                        "%" PRIu64 " must not be greater than ttl_ms (%" PRIu64 ")",
                        entry.soft_ttl_ms, entry.ttl_ms);
    }
    return RK_OK;
}

static enum rk_status check_results(const struct rk_place *place,
                                    const struct rk_request *request)
{
    const char *name = rk_field_info(RK_FIELD_RESULTS)->name;
    if (request->results.count != request->ids.count)
        return rk_fault(place, RK_EINVAL, name, "needs one item for each of ids");
    for (uint32_t i = 0; i < request->results.count; i++) {
        struct rk_json json;
        const struct rk_slice text = request->results.items[i];
        if (text.size > RK_BATCHED_RESULT_MAX)
            return rk_fault(place, RK_ERANGE, name,
                            "item %u has %zu bytes, but at most %d are allowed; use value",
                            i, text.size, RK_BATCHED_RESULT_MAX);
        enum rk_status status = rk_json_open(&json, text);
        rk_json_close(&json);
        if (status != RK_OK) return rk_fault(place, status, name, "item %u is not JSON", i);
    }
    return RK_OK;
}

static enum rk_status check_hashes(const struct rk_place *place,
                                   const struct rk_request *request)
{
    const struct rk_strings *hashes = &request->jobset_hashes;
    if (hashes->count != request->message_count)
        return rk_fault(place, RK_EINVAL, "jobset_hashes",
                        "%u hashes given for %u messages; pass one for each", hashes->count,
                        request->message_count);
    for (uint32_t i = 0; i < hashes->count; i++)
        if (rk_member_hash_parse(hashes->items[i]) == 0)
            return rk_fault(place, RK_EINVAL, "jobset_hashes",
                            "item %u must be %d lowercase hexadecimal digits, not all 0", i,
                            RK_JOBSET_HASH_DIGITS);
    return RK_OK;
}

/* The engines check the holders of keys before they store anything, so they would not see a
 * holder that the same batch stores. */
static enum rk_status check_replacements(const struct rk_place *place,
                                         const struct rk_request *request)
{
    const struct rk_message_in *end = request->messages + request->message_count;
    for (const struct rk_message_in *in = request->messages; in < end; in++) {
        if (in->group.size == 0 || in->unique_key.size == 0) continue;
        for (const struct rk_message_in *later = in + 1; later < end; later++)
            if (later->replaces && rk_slice_is_equal(later->unique_key, in->unique_key) &&
                rk_slice_is_equal(later->tenant, in->tenant))
                return rk_fault(place, RK_EINVAL, "messages",
                                "item %td cannot replace item %td, which has a group; "
                                "remove that group",
                                later - request->messages, in - request->messages);
    }
    return RK_OK;
}

static enum rk_status check_jobs(const struct rk_place *place,
                                 const struct rk_request *request)
{
    uint32_t key_count = request->jobset_keys.count;
    if (key_count != 0 && key_count != request->message_count)
        return rk_fault(place, RK_EINVAL, "jobset_keys",
                        "%u keys given for %u messages; pass one for each", key_count,
                        request->message_count);
    for (uint32_t i = 0; request->jobset.size != 0 && i < request->message_count; i++)
        if (request->messages[i].replaces)
            return rk_fault(place, RK_EINVAL, "jobset",
                            "cannot be combined with unique.replace; remove one of them");
    if (request->jobset_hashes.count != 0) return check_hashes(place, request);
    if (request->op == RK_OP_QUEUE_PUBLISH && request->message_count > 1)
        return check_replacements(place, request);
    if (request->other_topics.count != request->other_jobsets.count)
        return rk_fault(place, RK_EINVAL, "other_topics",
                        "%u topics given for %u other_jobsets; pass one for each",
                        request->other_topics.count, request->other_jobsets.count);
    if (rk_request_repairs(request) && request->ids.count != 1)
        return rk_fault(place, RK_EINVAL, "data", "needs exactly one ID in ids");
    return request->results.count != 0 ? check_results(place, request) : RK_OK;
}

static enum rk_status check_selection(const struct rk_place *place,
                                      const struct rk_request *request)
{
    struct rk_selection_position position;
    struct rk_delivery_id id;
    struct rk_control_line control;
    char quoted[RK_FAULT_QUOTE_SIZE];
    if (request->op == RK_OP_QUEUE_CONTROLS) {
        if (rk_control_name_parse(&control, request->after)) return RK_OK;
    } else if ((!rk_request_has_selector(request) && request->op != RK_OP_QUEUE_GROUPS) ||
               rk_selection_position_parse(&position, request->after) ||
               (request->op == RK_OP_QUEUE_PEEK &&
                rk_delivery_id_parse(&id, request->after) == RK_OK)) {
        return RK_OK;
    }
    return rk_fault(
        place, RK_EINVAL, "after",
        "%s is not a position; pass it exactly as the last response returned it",
        rk_fault_quote(quoted, request->after));
}

/* What is about more than one field. */
enum rk_status rk_check_together(const struct rk_place *place, struct rk_request *request)
{
    if (request->op == RK_OP_LOCK_ACQUIRE && request->max_hold_ms != 0 &&
        request->max_hold_ms < request->min_hold_ms)
        return rk_fault(place, RK_ERANGE, "max_hold_ms",
                        "%" PRIu64 " must not be less than min_hold_ms (%" PRIu64 ")",
                        request->max_hold_ms, request->min_hold_ms);
    enum rk_status status = check_conflict(place, rk_request_conflict(request));
    if (status == RK_OK && request->op == RK_OP_CACHE_PUT)
        status = check_soft_ttls(place, request);
    if (status == RK_OK) status = check_jobs(place, request);
    if (status == RK_OK && request->after.size != 0)
        status = check_selection(place, request);
    if (status != RK_OK) return status;
    if (request->op == RK_OP_SCHEDULE_SET)
        return request->message_count == 1
                   ? check_message(place, rk_rules_message, request->messages)
                   : rk_fault(place, RK_EINVAL, "data", "required field is missing");
    bool is_list = request->entry_count > 1 || request->resource_count > 1;
    return is_list ? check_duplicates(place, request) : RK_OK;
}

enum rk_status rk_request_check_at(const struct rk_place *place, struct rk_request *request)
{
    const struct rk_op_info *info = rk_op_info(request->op);
    if (info == NULL)
        return rk_fault(place, RK_EINVAL, "op", "unknown operation %d", (int)request->op);
    enum rk_status status = check_one_of(place, info, request);
    if (status != RK_OK) return status;

    bool has_single = request->id.data != NULL || request->key.data != NULL ||
                      request->resource.data != NULL;
    if (has_single && has_plural(info)) fill_plural(request);
    note_plural(request);
    status = check_request_rules(place, info, request);
    if (status != RK_OK) return status;
    return rk_check_together(place, request);
}

enum rk_status rk_request_check(struct rk_request *request, struct rk_api_error *error)
{
    struct rk_api_error ignored;
    struct rk_place place = {.error = error == NULL ? &ignored : error,
                             .has_wide_limits = request->has_wide_limits};
    return rk_request_check_at(&place, request);
}
