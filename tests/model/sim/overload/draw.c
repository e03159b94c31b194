/* Draws requests from the operations table, so a new operation or field is covered
 * automatically. Names stay under the team's prefix, and durations stay short. */
#include "overload.h"

#include "api/request_parts.h"
#include "api/table.h"

enum { OPTIONAL_PERCENT = 25, TRIES_MAX = 1000 };

bool draw_is_possible(enum rk_op op, bool is_admin)
{
    const struct rk_op_info *info = rk_op_info(op);
    /* rukund serves the operations without a group, above the broker. */
    if (info == NULL || info->is_internal || info->group == RK_GROUP_NONE) return false;
    if (strncmp(info->name, "cluster.", info->area_size + 1) == 0) return false;
    return is_admin || (info->role != RK_ROLE_ADMIN && info->role != RK_ROLE_CREDENTIALS);
}

static uint64_t word_count(const struct rk_field_info *info)
{
    uint64_t count = 0;
    while (info->words[count] != NULL)
        count++;
    return count;
}

/* client->stage is the stage of the request's topic, and destinations come after it. */
static struct rk_slice draw_text(struct load_client *client, enum rk_field field)
{
    struct sim *sim = client->sim;
    unsigned pick = (unsigned)sim_below(sim, NAME_COUNT);
    switch (field) {
    case RK_FIELD_TOPIC:
    case RK_FIELD_TOPICS: return load_name(client, "s%u", client->stage);
    case RK_FIELD_TO:
    case RK_FIELD_DEAD_TOPIC:
    case RK_FIELD_MESSAGE_TOPIC:
        return load_name(client, "s%u",
                         (unsigned)sim_between(sim, client->stage + 1, STAGE_COUNT - 1));
    case RK_FIELD_ID:
    case RK_FIELD_IDS:
        if (client->held_count == 0) break;
        return load_text(client, "%s", client->held[sim_below(sim, client->held_count)]);
    case RK_FIELD_SESSION:
        if (client->session[0] == '\0') break;
        return load_text(client, "%s", client->session);
    case RK_FIELD_CACHE: return load_name(client, "c%u", pick);
    case RK_FIELD_CRON: return RK_SLICE_LITERAL("* * * * *");
    case RK_FIELD_TIMEZONE: return RK_SLICE_LITERAL("UTC");
    case RK_FIELD_RULES: return RK_SLICE_LITERAL("queue.publish");
    default: break;
    }
    return load_name(client, "n%u", pick);
}

static uint64_t draw_number(struct load_client *client, const struct rk_field_rule *rule)
{
    struct sim *sim = client->sim;
    const struct rk_field_info *info = rk_field_info(rule->field);
    if (info->kind == RK_KIND_WORD) return sim_below(sim, word_count(info));
    if (info->kind == RK_KIND_BOOL) return sim_below(sim, 2);
    if (info->kind == RK_KIND_I64 || info->kind == RK_KIND_I32) return sim_below(sim, 3);
    uint64_t number = rule->min + sim_below(sim, 3);
    if (rule->field == RK_FIELD_BYTES_MAX)
        number = sim->overload->plan.memory_bytes / PICK(sim, 1, 16);
    else if (rule->field == RK_FIELD_DELIVERIES_MAX)
        number = PICK(sim, 0, 3);
    else if (strstr(info->name, "_ms") != NULL)
        number = rule->min + PICK(sim, 0, 100, 3000);
    else if (strstr(info->name, "_max") != NULL)
        number = PICK(sim, 0, 200, 2000);
    return number < rule->max ? number : rule->max;
}

static void draw_field(struct load_client *client, const struct rk_field_rule *rule,
                       void *base)
{
    static struct rk_header header = {{(const uint8_t *)"h", 1}, {(const uint8_t *)"1", 1}};
    struct sim *sim = client->sim;
    const struct rk_field_info *info = rk_field_info(rule->field);
    void *at = (uint8_t *)base + info->offset;
    uint64_t size = client->team->body_size;
    if (rk_field_is_number(info)) {
        rk_field_set_number(info, base, draw_number(client, rule));
    } else if (info->kind == RK_KIND_TEXT) {
        *(struct rk_slice *)at =
            info->words != NULL
                ? rk_slice_of_string(info->words[sim_below(sim, word_count(info))])
                : draw_text(client, rule->field);
    } else if (rule->field == RK_FIELD_FILTER) {
        *(struct rk_value *)at =
            (struct rk_value){RK_SLICE_LITERAL("{\"h\":\"1\"}"), RK_ENCODING_JSON};
    } else if (info->kind == RK_KIND_VALUE) {
        *(struct rk_value *)at = load_value(client, size < rule->max ? size : rule->max);
    } else if (info->kind == RK_KIND_STRINGS) {
        struct rk_slice *item = rk_arena_alloc(&client->arena, sizeof(*item));
        *item = draw_text(client, rule->field);
        *(struct rk_strings *)at = (struct rk_strings){item, 1};
    } else if (info->kind == RK_KIND_HEADERS) {
        *(struct rk_headers *)at = (struct rk_headers){&header, 1};
    } else if (info->kind == RK_KIND_MESSAGE) {
        const struct rk_rules rules = rk_item_rules(rule);
        struct rk_message_in **message = at;
        *message = rk_arena_calloc(&client->arena, 1, sizeof(**message));
        for (uint32_t i = 0; i < rules.count; i++)
            if ((rules.rules[i].flags & RK_RULE_REQUIRED) != 0)
                draw_field(client, &rules.rules[i], *message);
    } else if (info->kind == RK_KIND_UNIQUE) {
        for (uint32_t i = 0; i < rk_rules_unique.count; i++)
            draw_field(client, &rk_rules_unique.rules[i], base);
    } else {
        sim_fail(sim, "draw.c cannot draw the field %s", info->name);
    }
}

/* The defaults of some fields would outlast the run, or leave the team's prefix. */
static bool is_given(struct load_client *client, const struct rk_field_rule *rule)
{
    return (rule->flags & RK_RULE_REQUIRED) != 0 || rule->field == RK_FIELD_CACHE ||
           rule->field == RK_FIELD_LEASE_MS || rule->field == RK_FIELD_VISIBILITY_MS ||
           rule->field == RK_FIELD_DATA || sim_chance(client->sim, OPTIONAL_PERCENT);
}

static void draw_messages(struct load_client *client, struct rk_rules rules, uint32_t count)
{
    struct rk_message_in *messages = load_messages(client, count);
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t k = 0; k < rules.count; k++)
            if (is_given(client, &rules.rules[k]))
                draw_field(client, &rules.rules[k], &messages[i]);
}

static void draw_entries(struct load_client *client, struct rk_request *request)
{
    request->entry_count = 2;
    request->entries = rk_arena_calloc(&client->arena, 2, sizeof(*request->entries));
    for (uint32_t i = 0; i < request->entry_count; i++)
        for (uint32_t k = 0; k < rk_rules_entry.count; k++)
            if (is_given(client, &rk_rules_entry.rules[k]))
                draw_field(client, &rk_rules_entry.rules[k], &request->entries[i]);
}

static void draw_fields(struct load_client *client, struct rk_request *request)
{
    const struct rk_op_info *info = rk_op_info(request->op);
    uint32_t form = sim_chance(client->sim, 30), form_count = 0;
    if (request->op == RK_OP_SCHEDULE_SET) (void)load_messages(client, 1);
    for (uint32_t i = 0; i < info->rule_count; i++) {
        const struct rk_field_rule *rule = &info->rules[i];
        uint8_t kind = rk_field_info(rule->field)->kind;
        bool is_form = (rule->flags & RK_RULE_ONE_OF) != 0; /* the single one comes first */
        bool is_value = request->op == RK_OP_CACHE_PUT && rule->field == RK_FIELD_VALUE;
        if (request->entry_count != 0 && rule->excludes == RK_PARTNER(ENTRIES)) continue;
        if (is_form ? form_count++ != form : !is_value && !is_given(client, rule)) continue;
        if (is_form) request->is_bulk = form == 1 && request->op != RK_OP_SCHEDULE_SET;
        if (rk_field_owner(rule->field) == RK_OWNER_MESSAGE) {
            if (is_form) draw_messages(client, rk_rules_message, 1);
            if (request->op == RK_OP_SCHEDULE_SET)
                draw_field(client, rule, request->messages);
            continue;
        }
        if (kind == RK_KIND_MESSAGES) {
            draw_messages(client, rk_item_rules(rule), 2);
        } else if (kind == RK_KIND_ENTRIES) {
            draw_entries(client, request);
        } else if (kind == RK_KIND_RESOURCES) {
            request->single_resource.resource = draw_text(client, RK_FIELD_RESOURCE);
            request->resources = &request->single_resource;
            request->resource_count = 1;
        } else {
            draw_field(client, rule, request);
        }
        if (rk_field_is_tracked(rule->field)) rk_fields_add(request->given, rule->field);
    }
}

void draw_request(struct load_client *client, enum rk_op op)
{
    struct rk_api_error error = {0};
    for (int i = 0; i < TRIES_MAX; i++) {
        struct rk_request *request = load_begin(client, op);
        client->stage = (uint32_t)sim_below(client->sim, STAGE_COUNT - 1);
        draw_fields(client, request);
        /* A check fills in defaults, so only load_send may check the request itself. */
        struct rk_request copy = *request;
        if (rk_request_check(&copy, &error) == RK_OK) return;
    }
    sim_fail(client->sim, "draw.c cannot draw a valid %s: %s", rk_op_info(op)->name,
             error.text);
}
