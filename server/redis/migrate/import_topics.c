/* Topics and what stands in them, written by the script that the engine's own calls share.
 */
#include "redis/migrate/import_internal.h"

#include <inttypes.h>
#include <stdio.h>

static const struct rk_import_name *topic_find(const struct rk_import *import,
                                               struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&import->topics, name);
    return node != NULL ? RK_CONTAINER(node, struct rk_import_name, node) : NULL;
}

static bool is_dead(struct rk_slice name)
{
    return rk_topic_base(name).size != name.size;
}

/* The topic whose number the ids of a topic's messages have: dead letters keep those of the
 * topic in which they died. NULL: it is not there. */
static const struct rk_import_name *maker_of(const struct rk_import *import,
                                             struct rk_slice name)
{
    const struct rk_import_name *base = topic_find(import, rk_topic_base(name));
    return base != NULL ? base : topic_find(import, name);
}

enum rk_status rk_import_list(struct rk_import *import, struct rk_slice name, bool is_watch)
{
    struct rk_args keys, args;
    rk_args_init(&keys, &import->arena, 0, 3);
    (void)rk_import_plain_key(import, is_watch ? "{q:topics}:watched" : "{q:topics}");
    rk_import_key(import, &keys, rk_args_grow(&keys, 1), "");
    if (!is_watch) rk_import_key(import, &keys, rk_args_grow(&keys, 1), ":numbers");
    rk_import_key(import, &keys, rk_args_grow(&keys, 1), ":names");
    rk_args_init(&args, &import->arena, is_watch ? RK_WATCHED_END : RK_NAMED_END, 0);
    rk_args_set(&args, RK_INDEX_OP, RK_SLICE_LITERAL("add"));
    if (is_watch) {
        rk_args_set(&args, RK_WATCHED_TOPIC, name);
        rk_args_number(&args, RK_WATCHED_TOKEN, 0);
    } else {
        rk_args_set(&args, RK_NAMED_TOPIC, name);
        rk_args_number(&args, RK_NAMED_TOPICS_MAX, RK_STORE_TOPICS_MAX);
    }
    /* Nobody waits for a watch, so its response could replace a later topic's number. */
    return is_watch
               ? rk_import_eval(import, &import->watch, &keys, &args, NULL)
               : rk_import_eval(import, &import->list, &keys, &args, rk_import_on_number);
}

static enum rk_status topic_number(struct rk_import *import, struct rk_slice name,
                                   uint64_t *out)
{
    enum rk_status status = rk_import_list(import, name, false);
    if (status == RK_OK) status = rk_offline_drain(import->offline);
    if (status == RK_OK && import->answer == 0)
        status = rk_offline_fail(import->offline, RK_ELIMIT,
                                 "too many topics: the redis engine supports at most %d",
                                 RK_STORE_TOPICS_MAX);
    *out = import->answer;
    return status;
}

/* The arguments that all scripts of topics take. */
void rk_import_topic_args(struct rk_import *import, struct rk_args *args, const char *what,
                          struct rk_slice name, uint32_t count, uint32_t more)
{
    rk_args_init(args, &import->arena, count, more);
    rk_args_set(args, RK_ARG_OP, rk_slice_of_string(what));
    rk_args_number(args, RK_ARG_IS_DEAD, is_dead(name));
    rk_args_number(args, RK_ARG_PREFIX_SIZE, strlen(import->prefix));
}

enum rk_status rk_import_topic_run(struct rk_import *import, const struct rk_args *args,
                                   struct rk_slice name)
{
    struct rk_args keys;
    rk_args_init(&keys, &import->arena, RK_KEYS_END, 0);
    rk_buf_reset(&import->keys);
    rk_topic_key(&import->keys, import->prefix, "q:", name);
    rk_import_key(import, &keys, RK_KEYS_TOPIC, "");
    rk_import_key(import, &keys, RK_KEYS_NONE, RK_TOPIC_NONE_SUFFIX);
    rk_buf_reset(&import->keys);
    rk_topic_key(&import->keys, import->prefix, "q:inflight:", name);
    rk_import_key(import, &keys, RK_KEYS_FLIGHT, "");
    return rk_import_eval(import, &import->queue, &keys, args, NULL);
}

enum rk_status rk_import_topic(struct rk_import *import, const struct rk_content *content)
{
    const struct rk_content_topic *topic = &content->topic;
    const struct {
        const char *name;
        uint64_t value;
    } fields[] = {{"published", topic->published}, {"delivered", topic->delivered},
                  {"acked", topic->acked},         {"failed", topic->failed},
                  {"expired", topic->expired},     {"last", topic->last},
                  {"paused", topic->is_paused},
#define SETTING(FIELD, name, ...) {#name, topic->settings.name},
                  RK_TOPIC_SETTINGS(SETTING)};
    enum { FIELDS = sizeof(fields) / sizeof(fields[0]) };
    struct rk_args args;
    uint64_t number = 1;
    if (topic->last >> RK_NUMBER_BITS != 0)
        return rk_offline_fail(import->offline, RK_ERANGE,
                               "message numbers exceed 2^%d, the limit of the redis engine",
                               RK_NUMBER_BITS);
    enum rk_status status =
        import->is_dry ? RK_OK : topic_number(import, content->name, &number);
    if (status == RK_OK)
        status = rk_import_name_enter(import, &import->topics, content->name, number);
    if (status != RK_OK || import->is_dry) return status;
    rk_import_topic_args(import, &args, "topic", content->name, RK_MADE_END,
                         FIELDS * RK_SETTING_END);
    rk_args_set(&args, RK_MADE_NAME, content->name);
    rk_args_number(&args, RK_MADE_NUMBER, number);
    rk_args_number(&args, RK_MADE_HISTORY, import->history);
    for (size_t i = 0; i < FIELDS; i++)
        rk_args_setting(&args, fields[i].name, fields[i].value);
    return rk_import_topic_run(import, &args, content->name);
}

size_t rk_import_id_print(const struct rk_import *import, char out[RK_DELIVERY_ID_SIZE],
                          struct rk_slice name, uint64_t number)
{
    const struct rk_import_name *maker = maker_of(import, name);
    if (maker == NULL) return 0;
    const struct rk_delivery_id id = {.slot = (uint16_t)rk_slot_of_topic(name),
                                      .history = import->history & ~RK_HISTORY_BY_TOPIC,
                                      .message = maker->number << RK_NUMBER_BITS | number};
    return rk_delivery_id_print(out, &id);
}

static enum rk_status homeless(struct rk_import *import, struct rk_slice name)
{
    return rk_offline_fail(import->offline, RK_ECORRUPT, "topic \"%.*s\" does not exist",
                           name.size < 128 ? (int)name.size : 128, (const char *)name.data);
}

/* A delay that counts from now, as after a restore, ends by Redis's clock. */
static uint64_t due_of(const struct rk_import *import,
                       const struct rk_content_message *message)
{
    return message->is_absolute ? message->delay : import->clock_us / 1000 + message->delay;
}

enum rk_status rk_import_message(struct rk_import *import, const struct rk_content *content)
{
    const struct rk_content_message *message = &content->message;
    char id[RK_DELIVERY_ID_SIZE];
    struct rk_args args;
    size_t id_size = rk_import_id_print(import, id, content->name, message->number);
    size_t size = content->value.size + message->headers.size + message->group.size +
                  message->tenant.size + message->dead_source.size;
    if (id_size == 0) return homeless(import, content->name);
    import->stats.delayed += message->is_delayed;
    import->stats.dead += is_dead(content->name);
    if (import->is_dry) return RK_OK;
    rk_buf_reset(&import->text);
    rk_buf_u8(&import->text, content->encoding);
    rk_buf_blob(&import->text, content->value);
    rk_buf_append(&import->text, message->headers.data, message->headers.size);
    rk_import_topic_args(import, &args, "message", content->name, RK_SAVED_END, 0);
    rk_args_set(&args, RK_SAVED_ID, rk_slice_of(id, id_size));
    rk_args_set(&args, RK_SAVED_BODY, rk_buf_slice(&import->text));
    rk_args_number(&args, RK_SAVED_NUMBER, message->number);
    rk_args_set(&args, RK_SAVED_STATE, rk_slice_of_string(message->is_delayed ? "D" : "R"));
    rk_args_number(&args, RK_SAVED_DUE_AT,
                   message->is_delayed ? due_of(import, message) : 0);
    rk_args_number(&args, RK_SAVED_PRIORITY, message->priority);
    rk_args_number(&args, RK_SAVED_EXPIRES_AT, message->expires_at);
    rk_args_number(&args, RK_SAVED_TOPIC_TTL, message->has_topic_ttl);
    rk_args_number(&args, RK_SAVED_ATTEMPT, message->attempt);
    rk_args_number(&args, RK_SAVED_DELIVERIES, message->deliveries);
    rk_args_number(&args, RK_SAVED_FAILURES, message->failures);
    rk_args_set(&args, RK_SAVED_SETTLED,
                rk_slice_of_string(message->is_settled ? "s" : "-"));
    rk_args_number(&args, RK_SAVED_COST, RK_STORE_COST(size));
    rk_args_number(&args, RK_SAVED_SIZE, content->value.size);
    rk_args_set(&args, RK_SAVED_GROUP, message->group);
    rk_args_number(&args, RK_SAVED_SCOPE, message->unique_scope);
    rk_args_set(&args, RK_SAVED_UNIQUE, message->unique_key);
    rk_args_number(&args, RK_SAVED_IS_HOME,
                   is_dead(content->name) &&
                       topic_find(import, rk_topic_base(content->name)) == NULL);
    rk_args_set(&args, RK_SAVED_TENANT, message->tenant);
    rk_args_set(&args, RK_SAVED_SOURCE, message->dead_source);
    rk_args_number(&args, RK_SAVED_FIRST_AT, message->first_delivered_at);
    rk_args_number(&args, RK_SAVED_TIMEOUTS, message->timeouts);
    return rk_import_topic_run(import, &args, content->name);
}

enum rk_status rk_import_window(struct rk_import *import, const struct rk_content *content)
{
    const struct rk_content_window *window = &content->window;
    char id[RK_DELIVERY_ID_SIZE];
    struct rk_args args;
    size_t id_size = rk_import_id_print(import, id, window->home, window->number);
    if (id_size == 0) return homeless(import, window->home);
    if (import->is_dry) return RK_OK;
    rk_buf_reset(&import->text);
    rk_buf_append_string(&import->text, window->is_unique ? ":window:" : ":id:");
    rk_buf_append(&import->text, content->key.data, content->key.size);
    rk_import_topic_args(import, &args, "window", content->name, RK_WINDOW_END, 0);
    rk_args_set(&args, RK_WINDOW_SUFFIX, rk_buf_slice(&import->text));
    rk_args_set(&args, RK_WINDOW_ID, rk_slice_of(id, id_size));
    rk_args_number(&args, RK_WINDOW_EXPIRES_AT, window->expires_at);
    return rk_import_topic_run(import, &args, content->name);
}

enum rk_status rk_import_mark(struct rk_import *import, struct rk_slice name,
                              uint64_t value, uint64_t keep_ms)
{
    struct rk_args args;
    rk_import_topic_args(import, &args, "fence", name, RK_FLOOR_END, 0);
    rk_args_set(&args, RK_FLOOR_SUFFIX, rk_buf_slice(&import->text));
    rk_args_number(&args, RK_FLOOR_VALUE, value);
    rk_args_number(&args, RK_FLOOR_TTL_MS, keep_ms);
    return rk_import_topic_run(import, &args, name);
}

enum rk_status rk_import_topic_fence(struct rk_import *import,
                                     const struct rk_content *content)
{
    if (import->is_dry) return RK_OK;
    rk_buf_reset(&import->text);
    rk_buf_append_string(&import->text, content->fence.is_named ? ":fence:" : ":fence");
    if (content->fence.is_named)
        rk_buf_append(&import->text, content->key.data, content->key.size);
    return rk_import_mark(import, content->name, content->fence.highest,
                          RK_TOPIC_FENCE_IDLE_MS);
}
