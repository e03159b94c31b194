/* request_parts.h - what the readers, the check and the writers of requests share.
 * Private to core/api. */
#ifndef RK_API_REQUEST_PARTS_H
#define RK_API_REQUEST_PARTS_H

#include "api/fault.h"
#include "base/containers/arena.h"

/* A field's number in its owner, whatever its width; signed ones in two's complement. */
uint64_t rk_field_number(const struct rk_field_info *info, const void *base);
void rk_field_set_number(const struct rk_field_info *info, void *base, uint64_t number);
bool rk_field_is_number(const struct rk_field_info *info);
/* Not zero; of texts and values: not NULL. */
bool rk_field_is_valued(const struct rk_field_info *info, const void *base);
/* Whether the request has the field, as a bit in `given` or as a value. */
bool rk_request_carries(const struct rk_request *request, enum rk_field field);
/* Adds each field of its operation that the request carries to a set. */
void rk_op_add_carried(uint64_t out[RK_FIELD_WORDS], const struct rk_request *request);
/* A request uses few of its operation's rules. These functions return a set of rules, with
 * bit i for rule i, so that loops can skip the others: those of optional fields that are
 * absent and have no default. For an operation, the fields of its single message count as
 * absent. `base` is the object that has the list's fields. */
uint64_t rk_op_rules_in_use(const struct rk_request *request);
uint64_t rk_rules_in_use(struct rk_rules list, const void *base);
/* The first rule whose `needs` or `excludes` is violated. `rule` is NULL if there is none.
 */
struct rk_conflict {
    const struct rk_field_rule *rule;
    bool is_excluded;
};
struct rk_conflict rk_request_conflict(const struct rk_request *request);
struct rk_conflict rk_message_conflict(const struct rk_message_in *message);
struct rk_conflict rk_unique_conflict(const struct rk_message_in *message);
/* Checks a decoded set of fields against the operation's rules. RK_EUNSUPPORTED: one has no
 * rule, so a newer version wrote it. RK_EPROTO: a required field is missing, or both the
 * single and the plural form are. */
enum rk_status rk_op_check_fields(enum rk_op op, const uint64_t fields[RK_FIELD_WORDS]);
/* Whether the request gives the rule's field the value new_word. */
bool rk_request_has_new_word(const struct rk_request *request,
                             const struct rk_field_rule *rule);
/* The word's number, -1 if it is none. */
int rk_field_word(const struct rk_field_info *info, struct rk_slice text);

/* rk_request_check with more known about where the request comes from. */
enum rk_status rk_request_check_at(const struct rk_place *place,
                                   struct rk_request *request);
enum rk_status rk_fault_words(const struct rk_place *place,
                              const struct rk_field_info *info, struct rk_slice given);
enum rk_status rk_check_number(const struct rk_place *place,
                               const struct rk_field_rule *rule, bool is_negative,
                               uint64_t number);
enum rk_status rk_check_text(const struct rk_place *place, const struct rk_field_rule *rule,
                             struct rk_slice text);
enum rk_status rk_check_headers(const struct rk_place *place,
                                const struct rk_field_rule *rule,
                                const struct rk_headers *headers);
/* The checks that involve several fields. */
enum rk_status rk_check_together(const struct rk_place *place, struct rk_request *request);

/* The array of a field of the kind MESSAGES, RESOURCES or ENTRIES. */
struct rk_items {
    uint8_t *first;
    uint32_t count;
    size_t item_size;
};

static inline struct rk_items rk_request_items(const struct rk_request *request,
                                               enum rk_field_kind kind)
{
    if (kind == RK_KIND_MESSAGES)
        return (struct rk_items){(uint8_t *)request->messages, request->message_count,
                                 sizeof(*request->messages)};
    if (kind == RK_KIND_ENTRIES)
        return (struct rk_items){(uint8_t *)request->entries, request->entry_count,
                                 sizeof(*request->entries)};
    return (struct rk_items){(uint8_t *)request->resources, request->resource_count,
                             sizeof(*request->resources)};
}

enum {
    RK_PLURAL_FIELDS = RK_FIELD_BIT_IDS | RK_FIELD_BIT_KEYS | RK_FIELD_BIT_MESSAGES |
                       RK_FIELD_BIT_RESOURCES
};

/* Whether the fields that a reader has just stored ask for a response in the plural. */
static inline bool rk_request_has_plural(const struct rk_request *request)
{
    return (request->present & RK_PLURAL_FIELDS) != 0 || RK_HAS(request, ENTRIES) ||
           (request->op == RK_OP_QUEUE_CONSUME && RK_HAS(request, MAX));
}
#endif
