/* Draws valid requests from the operations table. The kind and the limits of a field come
 * from the table. A few fields also get values that mean something, such as delivery IDs.
 */
#include "generator.h"

#include "api/delivery_id.h"
#include "api/request_parts.h"
#include "api/table.h"
#include "base/hash.h"
#include "host/host.h"
#include "state/caches/caches.h"

#include <stdio.h>

/* --- texts */

static struct rk_slice copy(struct generator *generator, const char *text)
{
    return rk_arena_copy(&generator->arena, rk_slice_of_string(text));
}

/* `size` bytes that end with `tail`; two-byte characters show texts that are cut badly. */
static struct rk_slice padded(struct generator *generator, size_t size, const char *tail)
{
    size_t tail_size = strlen(tail) < size ? strlen(tail) : size;
    size_t pad = size - tail_size;
    uint8_t *text = must(rk_arena_alloc(&generator->arena, size));
    text[0] = 'x';
    for (size_t i = pad % 2; i < pad; i += 2) {
        text[i] = 0xc3;
        text[i + 1] = 0xa9;
    }
    for (size_t i = 0; i < tail_size; i++)
        text[pad + i] = (uint8_t)tail[i];
    generator->bytes_left -= size < generator->bytes_left ? size : generator->bytes_left;
    return rk_slice_of(text, size);
}

static struct rk_slice draw_name(struct generator *generator,
                                 const struct rk_field_rule *rule, uint64_t count)
{
    size_t max = rk_field_info(rule->field)->kind == RK_KIND_TEXT ? rule->max : RK_NAME_MAX;
    static const char *const reserved[] = {"default", "/dead",        "{t}a",
                                           "{t}b",    "{}",           "admin",
                                           "app",     "n0/dead/dead", "rukun-reason"};
    struct rk_random *random = generator->random;
    char name[32];
    bool is_dead = chance(random, generator->reserved_percent);
    if (chance(random, generator->reserved_percent / 4))
        return copy(generator,
                    reserved[below(random, sizeof(reserved) / sizeof(*reserved))]);
    (void)snprintf(name, sizeof(name), "n%u%s", (unsigned)below(random, count),
                   is_dead ? "/dead" : "");
    if (generator->bytes_left >= max && chance(random, generator->largest[rule->field]))
        return padded(generator, max, name);
    return copy(generator, name);
}

static struct rk_slice draw_owner(struct generator *generator,
                                  const struct rk_field_rule *rule)
{
    /* The second and third are one thread; see state/locks/parties.h. */
    static const char *const threads[] = {"p/x.t2", "p/x.t1-1", "p/x.t1-2"};
    if (generator->salt % 3 == 0 && chance(generator->random, 40))
        return copy(generator, threads[below(generator->random, 3)]);
    return draw_name(generator, rule, generator->owner_count);
}

static struct rk_slice draw_id(struct generator *generator,
                               const struct rk_request *request, uint64_t age)
{
    bool takes_messages =
        request->op == RK_OP_QUEUE_DELETE || request->op == RK_OP_QUEUE_JOB ||
        request->op == RK_OP_QUEUE_REDRIVE || request->op == RK_OP_QUEUE_PEEK;
    bool is_message = chance(generator->random, takes_messages ? 50 : 1);
    return recent_at(is_message ? &generator->messages : &generator->deliveries, age);
}

static struct rk_slice draw_fill_token(struct generator *generator,
                                       const struct rk_request *request)
{
    char text[RK_DELIVERY_ID_SIZE];
    const struct rk_fill_token token = {
        .key_hash = rk_cache_key_hash(rk_cache_name_of(request), request->key),
        .history = rk_machine_history(generator->machine),
        .index = rk_machine_index(generator->machine) - below(generator->random, 2)};
    (void)rk_fill_token_print(text, &token);
    return copy(generator, text);
}

static uint32_t word_count(const struct rk_field_info *info)
{
    uint32_t count = 0;
    while (info->words[count] != NULL)
        count++;
    return count;
}

static struct rk_slice draw_text(struct generator *generator,
                                 const struct rk_request *request,
                                 const struct rk_field_rule *rule)
{
    struct rk_random *random = generator->random;
    const struct rk_field_info *info = rk_field_info(rule->field);
    uint64_t count = generator->name_count;
    if (info->words != NULL)
        return copy(generator, info->words[below(random, word_count(info))]);
    switch (chance(random, 2) ? RK_FIELD_END : rule->field) {
    case RK_FIELD_SESSION: return recent_at(&generator->sessions, below(random, 3));
    case RK_FIELD_AFTER: /* a copy: the response replaces it */
        return rk_arena_copy(&generator->arena, recent_at(&generator->cursors, 0));
    case RK_FIELD_ID:
        generator->delivered_count = 0;
        return draw_id(generator, request, chance(random, 50) ? 0 : below(random, 4));
    case RK_FIELD_FILL_TOKEN: return draw_fill_token(generator, request);
    case RK_FIELD_OWNER: return draw_owner(generator, rule);
    case RK_FIELD_TO:
        if (request->op == RK_OP_LOCK_RELEASE) return draw_owner(generator, rule);
        break;
    case RK_FIELD_TARGET_CLIENT:
        return rk_arena_copy(&generator->arena, generator_client(generator));
    case RK_FIELD_PREFIX: return copy(generator, chance(random, 50) ? "n" : "n1");
    case RK_FIELD_ROLE:
        if (chance(random, 60)) return copy(generator, "admin");
        break;
    case RK_FIELD_HASH:
        return copy(generator,
                    "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff");
    case RK_FIELD_PEER:
    case RK_FIELD_HTTP:
    case RK_FIELD_RPC: return copy(generator, "localhost:1");
    case RK_FIELD_BY_TENANT:
    case RK_FIELD_TENANT: count = 4; break;
    case RK_FIELD_KEY:
    case RK_FIELD_PUBLISH_ID:
    case RK_FIELD_BY_KEY:
    case RK_FIELD_UNIQUE_KEY: count *= ONE_OF(random, 2, 30); break;
    default: break;
    }
    return draw_name(generator, rule, count);
}

/* --- numbers and values */

static uint64_t draw_number(struct generator *generator, const struct rk_field_rule *rule)
{
    struct rk_random *random = generator->random;
    const struct rk_field_info *info = rk_field_info(rule->field);
    if (info->kind == RK_KIND_WORD) return below(random, word_count(info));
    if (info->kind == RK_KIND_BOOL) return below(random, 2);
    if (chance(random, generator->extreme_percent))
        return chance(random, 30) ? rule->min : rule->max;
    if (info->kind == RK_KIND_I64 || info->kind == RK_KIND_I32) return below(random, 5) - 2;
    uint64_t number = rule->min + below(random, 3);
    switch (rule->field) {
    case RK_FIELD_FENCE: return generator->fence + 1 - below(random, 4);
    case RK_FIELD_IF_VERSION: return chance(random, 70) ? generator->version : 0;
    case RK_FIELD_TARGET_SEQ:
        return rk_machine_index(generator->machine) + 2 - below(random, 8);
    case RK_FIELD_DELIVER_AT:
        return rk_machine_time(generator->machine) + below(random, 2000) - 500;
    case RK_FIELD_VISIBILITY_MS:
        if (chance(random, 15)) return 0;
        break;
    case RK_FIELD_MAX: return chance(random, generator->bulk_percent) ? rule->max : number;
    default: break;
    }
    if (strstr(info->name, "_ms") != NULL)
        number = chance(random, generator->long_percent)
                     ? 200000
                     : rule->min + ONE_OF(random, 0, 1, 100, 5000);
    else if (strstr(info->name, "bytes") != NULL)
        number = ONE_OF(random, 0, 1000, 70000, 4000000);
    return number < rule->max ? number : rule->max;
}

/* The size of one of `count` items, so that all fit in the request. */
static size_t draw_size(struct generator *generator, const struct rk_field_rule *rule,
                        size_t count)
{
    size_t max = rule->max;
    struct rk_random *random = generator->random;
    size_t size = chance(random, generator->largest[rule->field])
                      ? max
                      : ONE_OF(random, 0, 8, 8, 600, 4000);
    if (size > max) size = max;
    return size < generator->bytes_left / count ? size : generator->bytes_left / count;
}

static struct rk_value draw_value(struct generator *generator,
                                  const struct rk_field_rule *rule, size_t count)
{
    size_t size = draw_size(generator, rule, count);
    generator->bytes_left -= size;
    if (size == 0) return (struct rk_value){RK_SLICE_LITERAL("7"), RK_ENCODING_JSON};
    if (size < 9) return (struct rk_value){RK_SLICE_LITERAL("\x07"), RK_ENCODING_MSGPACK};
    return (struct rk_value){rk_slice_of(generator->filler, size), RK_ENCODING_RAW};
}

static uint32_t draw_count(struct generator *generator, const struct rk_field_rule *rule)
{
    struct rk_random *random = generator->random;
    uint64_t count = chance(random, generator->bulk_percent)
                         ? ONE_OF(random, 12, 60, UINT32_MAX)
                         : 1 + below(random, 3);
    return (uint32_t)(count < rule->max ? count : rule->max);
}

static struct rk_strings draw_strings(struct generator *generator,
                                      const struct rk_request *request,
                                      const struct rk_field_rule *rule)
{
    struct rk_strings list = {.count = draw_count(generator, rule)};
    uint64_t age = below(generator->random, 2),
             names = 2 * generator->name_count + list.count;
    if (rule->field == RK_FIELD_IDS && generator->delivered_count != 0) {
        list.count = generator->delivered_count;
        generator->delivered_count = 0;
    }
    list.items = must(rk_arena_calloc(&generator->arena, list.count, sizeof(*list.items)));
    for (uint32_t i = 0; i < list.count; i++)
        list.items[i] = rule->field == RK_FIELD_IDS ? draw_id(generator, request, age + i)
                                                    : draw_name(generator, rule, names);
    return list;
}

static struct rk_headers draw_headers(struct generator *generator,
                                      const struct rk_field_rule *rule, size_t count)
{
    bool is_large = chance(generator->random, generator->largest[rule->field]);
    struct rk_headers headers = {.count = is_large ? (uint32_t)rule->max : 2};
    size_t room = generator->bytes_left / count / headers.count;
    if (room < 32) return (struct rk_headers){NULL, 0};
    size_t size = is_large ? RK_HEADER_VALUE_MAX : 4;
    if (size > room - 32) size = room - 32;
    headers.items =
        must(rk_arena_calloc(&generator->arena, headers.count, sizeof(*headers.items)));
    for (uint32_t i = 0; i < headers.count; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "h%u", i);
        bool is_reserved = i == 1 && chance(generator->random, generator->reserved_percent);
        headers.items[i].name = copy(generator, is_reserved ? "rukun-reason" : name);
        headers.items[i].value = rk_slice_of(generator->filler, size);
        generator->bytes_left -= size + 16;
    }
    return headers;
}

/* --- requests */

/* Requests about one name mostly have the same optional fields, as those of one program
 * do. Otherwise a lock would hardly ever stay a semaphore. */
static bool is_given(struct generator *generator, const struct rk_field_rule *rule)
{
    uint32_t percent = generator->presence[rule->field];
    if ((rule->flags & RK_RULE_REQUIRED) != 0) return true;
    if (rule->version > rk_machine_version(generator->machine) && !rule->is_zero_new)
        return false;
    if (generator->salt % 2 == 0 || chance(generator->random, 5))
        return chance(generator->random, percent);
    return rk_hash_mix(generator->subject ^ generator->salt, rule->field) % 100 < percent;
}

static void draw_unique(struct generator *generator, const struct rk_request *request,
                        struct rk_message_in *message)
{
    const struct rk_field_rule *key = &rk_rules_unique.rules[0];
    message->unique_key = draw_text(generator, request, key);
    message->unique_scope = (uint8_t)(1 + below(generator->random, 3));
    message->replaces =
        rk_machine_version(generator->machine) >= RK_CONTROLS_VERSION &&
        chance(generator->random, generator->presence[RK_FIELD_UNIQUE_REPLACE]);
    if (message->replaces && chance(generator->random, 50))
        message->delay_max_ms = ONE_OF(generator->random, 100, 200000);
}

/* Removes what a debounced message cannot have. */
static void reconcile(struct rk_message_in *message)
{
    if (!message->replaces) return;
    message->unique_scope = RK_UNIQUE_ACKED;
    message->group = message->jobset = RK_SLICE_EMPTY;
    if (message->delay_ms > message->delay_max_ms) message->delay_max_ms = 0;
}

/* A field that is no list of objects. `base` is one of `count` objects of its kind. */
static void draw_field(struct generator *generator, struct rk_request *request,
                       const struct rk_field_rule *rule, void *base, size_t count)
{
    const struct rk_field_info *info = rk_field_info(rule->field);
    void *at = (uint8_t *)base + info->offset;
    if (rk_field_is_number(info)) {
        rk_field_set_number(info, base, draw_number(generator, rule));
    } else if (info->kind == RK_KIND_TEXT) {
        struct rk_slice text = draw_text(generator, request, rule);
        *(struct rk_slice *)at = text;
        if (generator->subject == 0) generator->subject = rk_hash(text);
    } else if (info->kind == RK_KIND_VALUE) {
        *(struct rk_value *)at = draw_value(generator, rule, count);
    } else if (info->kind == RK_KIND_STRINGS) {
        *(struct rk_strings *)at = draw_strings(generator, request, rule);
    } else if (info->kind == RK_KIND_HEADERS) {
        *(struct rk_headers *)at = draw_headers(generator, rule, count);
    } else if (info->kind == RK_KIND_MESSAGE) {
        const struct rk_rules rules = rk_item_rules(rule);
        struct rk_message_in **message = at;
        *message = must(rk_arena_calloc(&generator->arena, 1, sizeof(**message)));
        for (uint32_t i = 0; i < rules.count; i++)
            if (is_given(generator, &rules.rules[i]))
                draw_field(generator, request, &rules.rules[i], *message, 2);
    } else if (info->kind == RK_KIND_UNIQUE) {
        draw_unique(generator, request, base);
    } else {
        fail("the generator cannot draw the field %s", info->name);
    }
}

static void draw_messages(struct generator *generator, struct rk_request *request,
                          struct rk_rules rules, uint32_t count)
{
    request->message_count = count;
    request->messages =
        must(rk_arena_calloc(&generator->arena, count, sizeof(*request->messages)));
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t j = 0; j < rules.count; j++)
            if (is_given(generator, &rules.rules[j]))
                draw_field(generator, request, &rules.rules[j], &request->messages[i],
                           count - i);
        reconcile(&request->messages[i]);
    }
}

/* Consecutive names, because a lock must not be named twice. */
static void draw_resources(struct generator *generator, struct rk_request *request,
                           uint32_t count)
{
    uint64_t names = count > generator->name_count ? count : generator->name_count;
    uint64_t first = below(generator->random, names);
    bool is_large = chance(generator->random, generator->largest[RK_FIELD_ITEM_RESOURCE]);
    request->resource_count = count;
    request->resources =
        must(rk_arena_calloc(&generator->arena, count, sizeof(*request->resources)));
    for (uint32_t i = 0; i < count; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "n%u", (unsigned)((first + i) % names));
        request->resources[i].resource =
            is_large ? padded(generator, RK_NAME_MAX, name) : copy(generator, name);
        request->resources[i].mode =
            chance(generator->random, generator->presence[RK_FIELD_MODE]);
    }
}

/* Consecutive keys, because an entry must not be named twice. */
static void draw_entries(struct generator *generator, struct rk_request *request,
                         uint32_t count)
{
    uint64_t names = count > generator->name_count ? count : generator->name_count;
    uint64_t first = below(generator->random, names);
    request->entry_count = count;
    request->entries =
        must(rk_arena_calloc(&generator->arena, count, sizeof(*request->entries)));
    for (uint32_t i = 0; i < count; i++) {
        struct rk_entry_in *entry = &request->entries[i];
        char name[16];
        for (uint32_t j = 0; j < rk_rules_entry.count; j++)
            if (is_given(generator, &rk_rules_entry.rules[j]))
                draw_field(generator, request, &rk_rules_entry.rules[j], entry, count - i);
        (void)snprintf(name, sizeof(name), "n%u", (unsigned)((first + i) % names));
        entry->key = copy(generator, name);
        if (entry->soft_ttl_ms > entry->ttl_ms) entry->soft_ttl_ms = entry->ttl_ms;
    }
}

static void draw_fields(struct generator *generator, struct rk_request *request)
{
    const struct rk_op_info *op = rk_op_info(request->op);
    uint32_t form = chance(generator->random, 25 + generator->bulk_percent / 2), forms = 0;
    if (request->op == RK_OP_QUEUE_CONSUME) form = 0; /* the broker resolves `topics` */
    if (request->op == RK_OP_QUEUE_DELETE && chance(generator->random, 15)) form = 2;
    if (request->op == RK_OP_SCHEDULE_SET)
        draw_messages(generator, request, rk_rules_message, 1);
    for (uint32_t i = 0; i < op->rule_count; i++) {
        const struct rk_field_rule *rule = &op->rules[i];
        uint8_t kind = rk_field_info(rule->field)->kind;
        bool is_form = (rule->flags & RK_RULE_ONE_OF) != 0; /* the single one comes first */
        bool is_value = request->op == RK_OP_CACHE_PUT && rule->field == RK_FIELD_VALUE;
        if (request->entry_count != 0 && rule->excludes == RK_PARTNER(ENTRIES)) continue;
        if (is_form ? forms++ != form : !is_value && !is_given(generator, rule)) continue;
        if (is_form)
            request->is_bulk =
                form == 1 && kind != RK_KIND_TEXT && request->op != RK_OP_SCHEDULE_SET;
        if (rk_field_owner(rule->field) == RK_OWNER_MESSAGE) {
            if (is_form) draw_messages(generator, request, rk_rules_message, 1);
            continue;
        }
        if (kind == RK_KIND_MESSAGES)
            draw_messages(generator, request, rk_item_rules(rule),
                          draw_count(generator, rule));
        else if (kind == RK_KIND_ENTRIES)
            draw_entries(generator, request, draw_count(generator, rule));
        else if (kind == RK_KIND_RESOURCES)
            draw_resources(generator, request, draw_count(generator, rule));
        else
            draw_field(generator, request, rule, request, 1);
        if (rk_field_is_tracked(rule->field)) rk_fields_add(request->given, rule->field);
    }
}

struct rk_slice generator_draw(struct generator *generator, struct rk_request *out)
{
    for (;;) {
        enum rk_op op = mix_next_operation(generator);
        rk_arena_reset(&generator->arena);
        generator->subject = 0;
        generator->bytes_left = RK_HOST_REQUEST_MAX - (64 << 10);
        rk_request_init(out, op);
        out->has_wide_limits = true;
        draw_fields(generator, out);
        mix_make_plausible(generator, out);
        if (rk_request_check(out, NULL) != RK_OK)
            continue; /* fields that exclude each other */
        if (rk_request_version(out) > rk_machine_version(generator->machine)) continue;
        if (op == RK_OP_LOCK_ACQUIRE &&
            chance(generator->random, generator->presence[RK_FIELD_NUMBER] / 2)) {
            out->number = 1 + below(generator->random, 2); /* the scope of a token */
            RK_SET(out, NUMBER);
        }
        rk_buf_reset(&generator->encoded);
        rk_request_encode(&generator->encoded, out);
        if (generator->encoded.size <= RK_HOST_REQUEST_MAX)
            return rk_buf_slice(&generator->encoded);
    }
}
