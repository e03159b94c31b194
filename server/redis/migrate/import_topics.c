/* Topics and what stands in them, written by the script that the engine's own calls share.
 */
#include "redis/migrate/import_internal.h"

#include "redis/queues/queues_internal.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    MESSAGE_BYTES = 320, /* as core/state counts them beside body, headers and group */
    FENCE_IDLE_MS = 86400000,
};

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

static enum rk_status topic_number(struct rk_import *import, struct rk_slice name,
                                   uint64_t *out)
{
    static const char *const names[] = {"{q:topics}", "{q:topics}:numbers",
                                        "{q:topics}:names"};
    struct rk_import_args args = {.count = 0};
    struct rk_slice keys[3];
    size_t ends[3];
    rk_buf_reset(&import->keys);
    for (int i = 0; i < 3; i++) {
        rk_buf_printf(&import->keys, "%s%s", import->prefix, names[i]);
        ends[i] = import->keys.size;
    }
    if (rk_buf_check(&import->keys) != RK_OK) return rk_import_memory(import);
    for (int i = 0; i < 3; i++)
        keys[i] = rk_slice_of(import->keys.data + (i > 0 ? ends[i - 1] : 0),
                              ends[i] - (i > 0 ? ends[i - 1] : 0));
    rk_import_add_text(&args, "add");
    rk_import_add(&args, name);
    rk_import_add_number(&args, RK_STORE_TOPICS_MAX);
    const struct rk_redis_eval eval = {.script = &import->list,
                                       .keys = keys,
                                       .key_count = 3,
                                       .args = args.items,
                                       .arg_count = args.count};
    enum rk_status status =
        rk_offline_eval(import->offline, &eval, rk_import_on_number, import);
    if (status == RK_OK) status = rk_offline_drain(import->offline);
    if (status == RK_OK && import->answer == 0)
        status = rk_offline_fail(import->offline, RK_ELIMIT,
                                 "too many topics: the redis engine supports at most %d",
                                 RK_STORE_TOPICS_MAX);
    *out = import->answer;
    return status;
}

/* The arguments that all scripts of topics take. */
void rk_import_topic_args(struct rk_import *import, struct rk_import_args *args,
                          const char *what, struct rk_slice name)
{
    args->count = 0;
    rk_import_add_text(args, what);
    rk_import_add_text(args, is_dead(name) ? "1" : "0");
    rk_import_add_number(args, strlen(import->prefix));
    rk_import_add_text(args, ""); /* nobody waits */
    rk_import_add_text(args, ""); /* no client: three more of it */
    for (int i = 0; i < 3; i++)
        rk_import_add_text(args, "0");
}

enum rk_status rk_import_topic_run(struct rk_import *import,
                                   const struct rk_import_args *args, struct rk_slice name)
{
    rk_buf_reset(&import->keys);
    rk_topic_key(&import->keys, import->prefix, "q:", name);
    size_t size = import->keys.size;
    rk_topic_key(&import->keys, import->prefix, "q:inflight:", name);
    size_t none = import->keys.size;
    rk_topic_key(&import->keys, import->prefix, "q:", name);
    rk_buf_append_slice(&import->keys, RK_TOPIC_NONE_SUFFIX);
    if (rk_buf_check(&import->keys) != RK_OK || rk_buf_check(&import->text) != RK_OK)
        return rk_import_memory(import);
    const struct rk_slice keys[] = {
        rk_slice_of(import->keys.data, size),
        rk_slice_of(import->keys.data + size, none - size),
        rk_slice_of(import->keys.data + none, import->keys.size - none)};
    const struct rk_redis_eval eval = {.script = &import->queue,
                                       .keys = keys,
                                       .key_count = 3,
                                       .args = args->items,
                                       .arg_count = args->count};
    return rk_offline_eval(import->offline, &eval, NULL, NULL);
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
    struct rk_import_args args;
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
    rk_import_topic_args(import, &args, "topic", content->name);
    rk_import_add(&args, content->name);
    rk_import_add_number(&args, number);
    rk_import_add_number(&args, import->history);
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        rk_import_add_text(&args, fields[i].name);
        rk_import_add_number(&args, fields[i].value);
    }
    return rk_import_topic_run(import, &args, content->name);
}

/* The text of a message id; 0: its topic is not there. */
static size_t id_print(const struct rk_import *import, char out[RK_DELIVERY_ID_SIZE],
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
    struct rk_import_args args;
    size_t id_size = id_print(import, id, content->name, message->number);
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
    rk_import_topic_args(import, &args, "message", content->name);
    rk_import_add(&args, rk_slice_of(id, id_size));
    rk_import_add(&args, rk_buf_slice(&import->text));
    rk_import_add_number(&args, message->number);
    rk_import_add_text(&args, message->is_delayed ? "D" : "R");
    rk_import_add_number(&args, message->is_delayed ? due_of(import, message) : 0);
    rk_import_add_number(&args, message->priority);
    rk_import_add_number(&args, message->expires_at);
    rk_import_add_number(&args, message->attempt);
    rk_import_add_number(&args, message->deliveries);
    rk_import_add_number(&args, message->failures);
    rk_import_add_text(&args, message->is_settled ? "s" : "-");
    rk_import_add_number(&args, MESSAGE_BYTES + (size + 15) / 16 * 16);
    rk_import_add_number(&args, content->value.size);
    rk_import_add(&args, message->group);
    rk_import_add_number(&args, message->unique_scope);
    rk_import_add(&args, message->unique_key);
    rk_import_add_text(&args,
                       is_dead(content->name) &&
                               topic_find(import, rk_topic_base(content->name)) == NULL
                           ? "1"
                           : "0");
    rk_import_add(&args, message->tenant);
    rk_import_add(&args, message->dead_source);
    rk_import_add_number(&args, message->first_delivered_at);
    return rk_import_topic_run(import, &args, content->name);
}

enum rk_status rk_import_window(struct rk_import *import, const struct rk_content *content)
{
    const struct rk_content_window *window = &content->window;
    char id[RK_DELIVERY_ID_SIZE];
    struct rk_import_args args;
    size_t id_size = id_print(import, id, window->home, window->number);
    if (id_size == 0) return homeless(import, window->home);
    if (import->is_dry) return RK_OK;
    rk_buf_reset(&import->text);
    rk_buf_append_string(&import->text, window->is_unique ? ":window:" : ":id:");
    rk_buf_append(&import->text, content->key.data, content->key.size);
    rk_import_topic_args(import, &args, "window", content->name);
    rk_import_add(&args, rk_buf_slice(&import->text));
    rk_import_add(&args, rk_slice_of(id, id_size));
    rk_import_add_number(&args, window->expires_at);
    return rk_import_topic_run(import, &args, content->name);
}

enum rk_status rk_import_topic_fence(struct rk_import *import,
                                     const struct rk_content *content)
{
    struct rk_import_args args;
    if (import->is_dry) return RK_OK;
    rk_buf_reset(&import->text);
    rk_buf_append_string(&import->text, content->fence.is_named ? ":fence:" : ":fence");
    if (content->fence.is_named)
        rk_buf_append(&import->text, content->key.data, content->key.size);
    rk_import_topic_args(import, &args, "fence", content->name);
    rk_import_add(&args, rk_buf_slice(&import->text));
    rk_import_add_number(&args, content->fence.highest);
    rk_import_add_number(&args, FENCE_IDLE_MS);
    return rk_import_topic_run(import, &args, content->name);
}
