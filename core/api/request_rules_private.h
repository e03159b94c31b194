/* request_rules_private.h - the request fields of operations.def as constant tables.
 *
 * They are in a header so that the compiler can fold them into the codecs. */
#ifndef RK_API_REQUEST_RULES_PRIVATE_H
#define RK_API_REQUEST_RULES_PRIVATE_H

#include "api/jobset.h"
#include "api/rights.h"
#include "api/table.h"

#include <stddef.h>

static const char *const rk_words_mode[] = {"exclusive", "shared", NULL};
static const char *const rk_words_consistency[] = {"", "local", "linearizable", "position",
                                                   NULL};
static const char *const rk_words_scope[] = {"", "queued", "acked", "window", NULL};
static const char *const rk_words_sort[] = {"name", "ready", "in_flight", "delayed",
                                            "dead", "bytes", NULL};
static const char *const rk_words_order[] = {"strict", "round_robin", "rotate", NULL};
static const char *const rk_words_state[] = {"", "ready", "delayed", "in_flight", NULL};
static const char *const rk_words_ending[] = {"",        "done",    "dead",
                                              "removed", "pending", NULL};
static const char *const rk_words_set_state[] = {
    "", "open", "running", "complete", "cancelled", "expired", "failed", NULL};
static const char *const rk_words_missed[] = {"once", "skip", "all", NULL};
static const char *const rk_words_overlap[] = {"allow", "skip", NULL};
/* In the order of enum rk_cache_policy. */
static const char *const rk_words_policy[] = {"s3fifo", "lru", "none", NULL};

#define FIELD_INFO(id, owner, member, kind_, wire, alias_, words_)                         \
    [RK_FIELD_##id] = {.name = (wire),                                                     \
                       .alias = (alias_),                                                  \
                       .words = (words_),                                                  \
                       .offset = offsetof(struct owner, member),                           \
                       .name_size = sizeof(wire) - 1,                                      \
                       .alias_size = sizeof(alias_) - 1,                                   \
                       .kind = RK_KIND_##kind_,                                            \
                       .field = RK_FIELD_##id},

#define RK_UINT(name, flags_, min_, max_, fallback_, ...)                                  \
    {                                                                                      \
        .field = RK_FIELD_##name, .flags = (flags_), .min = (uint64_t)(min_),              \
        .max = (uint64_t)(max_), .fallback = (uint64_t)(fallback_), __VA_ARGS__            \
    }
#define RK_INT                              RK_UINT
#define RK_TEXT(name, flags, min, max, ...) RK_UINT(name, flags, min, max, 0, __VA_ARGS__)
#define RK_BYTES                            RK_TEXT
#define RK_LIST                             RK_TEXT
#define RK_NAME(name, flags, ...)           RK_TEXT(name, flags, 1, RK_NAME_MAX, __VA_ARGS__)
#define RK_BOOL(name, flags, ...)           RK_UINT(name, flags, 0, 1, __VA_ARGS__)
#define RK_WORD(name, flags, ...)           RK_UINT(name, flags, 0, UINT8_MAX, __VA_ARGS__)

#define RK_NEEDS(name)                      .needs = {RK_PARTNER(name)}
#define RK_NEEDS_EITHER(first, second)      .needs = {RK_PARTNER(first), RK_PARTNER(second)}
#define RK_EXCLUDES(name)                   .excludes = RK_PARTNER(name)

#define RULE_RANGE(min_, max_)              .min = (min_), .max = (max_)
#define RULE_SINCE(setting, zero)                                                          \
    .version = (zero) > 1 ? (zero) : 0, .is_zero_new = (zero) != (setting)
#define RK_SETTING_RULE(FIELD, name, unit, initial, range, since, ...)                     \
    {.field = RK_FIELD_##FIELD, RULE_##range, RULE_##since},

#define RK_MESSAGE_OPTIONS RK_MESSAGE_OPTIONS_WITH(RK_HEADERS_MAX)
#define RK_MESSAGE_OPTIONS_WITH(headers_max)                                               \
    RK_NAME(PUBLISH_ID, 0), {.field = RK_FIELD_UNIQUE},                                    \
        RK_UINT(MESSAGE_DELAY_MS, 0, 0, RK_MONTH_MS, 0, RK_EXCLUDES(DELIVER_AT)),          \
        RK_UINT(DELIVER_AT, 0, 0, RK_EXACT_MAX, 0), RK_UINT(MESSAGE_PRIORITY, 0, 0, 9, 0), \
        RK_NAME(MESSAGE_GROUP, 0), RK_UINT(MESSAGE_TTL_MS, 0, 0, RK_YEAR_MS, 0),           \
        RK_LIST(HEADERS, 0, 0, headers_max), RK_NAME(TENANT, 0, .version = 8)

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

static const struct rk_field_rule call_rules[] = {
    /* A read has no idempotency record, so it may have either alone. */
    RK_TEXT(CLIENT, 0, 1, RK_CLIENT_MAX, RK_NEEDS(SEQ)),
    RK_UINT(SEQ, 0, 1, RK_EXACT_MAX, 0, RK_NEEDS(CLIENT)),
    RK_UINT(FIRST_UNANSWERED, 0, 0, RK_EXACT_MAX, 0),
    RK_UINT(DEADLINE_MS, 0, 0, RK_DEADLINE_MAX_MS, 0),
    RK_TEXT(POSITION, 0, 0, RK_POSITION_TEXT_MAX),
    RK_BOOL(FORWARD, 0, true),
};
static const struct rk_field_rule message_rules[] = {
    RK_BYTES(DATA, RK_RULE_REQUIRED, 0, RK_VALUE_MAX),
    RK_MESSAGE_OPTIONS,
};
static const struct rk_field_rule follow_up_rules[] = {
    RK_NAME(MESSAGE_TOPIC, RK_RULE_REQUIRED),
    RK_BYTES(DATA, RK_RULE_REQUIRED, 0, RK_VALUE_MAX),
    RK_NAME(MESSAGE_JOBSET, 0, .version = 17),
    RK_MESSAGE_OPTIONS,
};
static const struct rk_field_rule next_step_rules[] = {
    RK_NAME(MESSAGE_TOPIC, RK_RULE_REQUIRED),
    RK_BYTES(DATA, RK_RULE_REQUIRED, 0, RK_JOBSET_STEP_SIZE_MAX),
    RK_MESSAGE_OPTIONS_WITH(RK_HEADERS_MAX - RK_JOBSET_STEP_HEADERS),
};
static const struct rk_field_rule resource_rules[] = {
    RK_NAME(ITEM_RESOURCE, RK_RULE_REQUIRED),
    RK_WORD(ITEM_MODE, 0, RK_MODE_EXCLUSIVE),
};
static const struct rk_field_rule entry_rules[] = {
    RK_NAME(ENTRY_KEY, RK_RULE_REQUIRED),
    RK_BYTES(ENTRY_VALUE, RK_RULE_REQUIRED, 0, RK_VALUE_MAX),
    RK_UINT(ENTRY_TTL_MS, 0, 1, RK_YEAR_MS, 0),
    RK_UINT(ENTRY_SOFT_TTL_MS, 0, 1, RK_YEAR_MS, 0),
    RK_LIST(ENTRY_TAGS, 0, 1, RK_TAGS_MAX),
};
static const struct rk_field_rule unique_rules[] = {
    RK_NAME(UNIQUE_KEY, RK_RULE_REQUIRED),
    RK_WORD(UNIQUE_SCOPE, 0, RK_UNIQUE_QUEUED),
    RK_BOOL(UNIQUE_REPLACE, 0, false, .version = 25),
    RK_UINT(UNIQUE_DELAY_MAX_MS, 0, 1, RK_MONTH_MS, 0, .version = 25,
            RK_NEEDS(UNIQUE_REPLACE)),
};

#define UNWRAP(...) __VA_ARGS__
#define RK_OPERATION(id, number, area, verb, since, effect, route, permission, audit,      \
                     engines, fields, reply)                                               \
    _Static_assert((number) > RK_OP_NONE && (number) < RK_OP_MAX &&                        \
                       (number) != RK_RIGHT_METRICS && (number) != RK_RIGHT_BACKUP,        \
                   "number of " #id);                                                      \
    static const struct rk_field_rule rules_##id[] = {UNWRAP fields};
#include "api/operations.def"
#endif
