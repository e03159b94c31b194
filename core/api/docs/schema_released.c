/* Schemas whose released form made a false statement. The compatibility promise pins what a
 * released schema name says, so the routes use a corrected schema under a new name, and the
 * released name stays, deprecated and unused. It is a copy of the corrected schema with
 * only the statements below put back: any other change shows in the compatibility tests. */
#include "api/docs/schema.h"

#include <stdio.h>

/* The fallback and the limit of the rule, which field_notes.def corrects. */
static void restore_rules(json_t *schema, enum rk_op op)
{
    const struct rk_op_info *info = rk_op_info(op);
    for (uint32_t i = 0; i < info->rule_count; i++) {
        const struct rk_field_rule *rule = &info->rules[i];
        const struct rk_field_info *field = rk_rule_info(rule);
        struct rk_field_note note = rk_field_note(op, rule);
        json_t *member =
            json_object_get(json_object_get(schema, "properties"), field->name);
        if (note.http_max != 0)
            json_object_set_new(member, "maximum", json_integer((json_int_t)rule->max));
        if (note.has_no_default)
            json_object_set_new(member, "default",
                                field->words != NULL
                                    ? json_string(field->words[rule->fallback])
                                    : json_integer((json_int_t)rule->fallback));
    }
}

static void require(json_t *schema, const char *name)
{
    if (json_object_get(schema, "required") == NULL)
        json_object_set_new(schema, "required", json_array());
    json_array_append_new(json_object_get(schema, "required"), json_string(name));
}

/* Raw bytes come as message_base64 instead. */
static void restore_message(json_t *schema, enum rk_op op)
{
    (void)op;
    json_t *messages = json_object_get(json_object_get(schema, "properties"), "messages");
    require(json_object_get(messages, "items"), "message");
}

/* No response ever had a member with an empty name. */
static void restore_empty_name(json_t *schema, enum rk_op op)
{
    (void)op;
    json_object_set_new(json_object_get(schema, "properties"), "", json_object());
    require(schema, "");
}

static const struct {
    enum rk_op op;
    bool is_response;
    void (*restore)(json_t *schema, enum rk_op op);
} corrected[] = {
    {RK_OP_LOCK_ACQUIRE, false, restore_rules},
    {RK_OP_LOCK_RENEW, false, restore_rules},
    {RK_OP_QUEUE_CONSUME, false, restore_rules},
    {RK_OP_CACHE_GET, false, restore_rules},
    {RK_OP_QUEUE_CONSUME, true, restore_message},
    {RK_OP_QUEUE_PEEK, true, restore_message},
    {RK_OP_CLUSTER_INFO, true, restore_empty_name},
    {RK_OP_QUEUE_FIND, true, restore_empty_name},
    {RK_OP_CACHE_LIST, true, restore_empty_name},
    {RK_OP_CACHE_FIND, true, restore_empty_name},
};
enum { CORRECTED_COUNT = sizeof(corrected) / sizeof(corrected[0]) };

static void released_name(char out[RK_SCHEMA_NAME_SIZE], size_t row)
{
    (void)snprintf(out, RK_SCHEMA_NAME_SIZE, "%s%s", rk_op_info(corrected[row].op)->name,
                   corrected[row].is_response ? ".reply" : "");
}

void rk_schema_current_name(char out[RK_SCHEMA_NAME_SIZE], const char *name)
{
    for (size_t i = 0; i < CORRECTED_COUNT; i++) {
        released_name(out, i);
        if (strcmp(out, name) != 0) continue;
        (void)snprintf(out, RK_SCHEMA_NAME_SIZE, "%s.%s", rk_op_info(corrected[i].op)->name,
                       corrected[i].is_response ? "response" : "request");
        return;
    }
    (void)snprintf(out, RK_SCHEMA_NAME_SIZE, "%s", name);
}

void rk_schema_deprecate_released(json_t *schemas)
{
    for (size_t i = 0; i < CORRECTED_COUNT; i++) {
        char name[RK_SCHEMA_NAME_SIZE], current[RK_SCHEMA_NAME_SIZE];
        released_name(name, i);
        rk_schema_current_name(current, name);
        json_t *schema = json_object_get(schemas, name);
        json_object_set_new(schemas, current, json_deep_copy(schema));
        corrected[i].restore(schema, corrected[i].op);
        json_object_set_new(schema, "deprecated", json_true());
        json_object_set_new(
            schema, "description",
            json_sprintf("Deprecated: use `%s`. This schema is inaccurate and is kept only "
                         "for compatibility. No route uses it.",
                         current));
    }
}
