/* Routes, outbox entries and watermarks. lua/queue_import.lua lists the arguments. */
#include "redis/migrate/import_internal.h"

#include "redis/queues/queues_internal.h"

#include <inttypes.h>

static enum rk_status malformed(struct rk_import *import, enum rk_status status,
                                const struct rk_content *content)
{
    if (status == RK_ENOMEM) return rk_import_memory(import);
    return rk_offline_fail(import->offline, RK_ECORRUPT, "topic \"%.*s\" has malformed %s",
                           content->name.size < 128 ? (int)content->name.size : 128,
                           (const char *)content->name.data, rk_import_kind(content->kind));
}

/* Puts the topic on the watch list, so that the relay finds its outboxes. */
static enum rk_status watch(struct rk_import *import, struct rk_slice name)
{
    rk_buf_reset(&import->keys);
    rk_buf_printf(&import->keys, "%s{q:topics}:watched", import->prefix);
    size_t size = import->keys.size;
    rk_buf_append_string(&import->keys, ":names");
    if (rk_buf_check(&import->keys) != RK_OK) return rk_import_memory(import);
    const struct rk_slice keys[] = {rk_slice_of(import->keys.data, size),
                                    rk_buf_slice(&import->keys)};
    const struct rk_slice args[] = {RK_SLICE_LITERAL("add"), name, RK_SLICE_LITERAL("0")};
    const struct rk_redis_eval eval = {.script = &import->watch,
                                       .keys = keys,
                                       .key_count = 2,
                                       .args = args,
                                       .arg_count = 3};
    return rk_offline_eval(import->offline, &eval, NULL, NULL);
}

enum rk_status rk_import_routes(struct rk_import *import, const struct rk_content *content)
{
    struct rk_routes routes = {0};
    struct rk_import_args args;
    rk_arena_reset(&import->arena);
    enum rk_status status = content->value.size == 0
                                ? RK_OK
                                : rk_routes_decode(&routes, content->value, &import->arena);
    if (status != RK_OK) return malformed(import, status, content);
    if (import->is_dry) return RK_OK;
    rk_import_topic_args(import, &args, "routes", content->name);
    rk_import_add_number(&args, content->routes.version);
    rk_import_add(&args, content->value);
    rk_import_add(&args, routes.dead_topic);
    rk_import_add_number(&args, routes.count);
    rk_import_add_number(&args, content->routes.seq);
    rk_import_add_number(&args, content->routes.unrouted);
    status = rk_import_topic_run(import, &args, content->name);
    return status == RK_OK && content->routes.seq != 0 ? watch(import, content->name)
                                                       : status;
}

enum rk_status rk_import_outbox(struct rk_import *import, const struct rk_content *content)
{
    struct rk_message_in in;
    struct rk_import_args args;
    struct rk_reader reader;
    rk_arena_reset(&import->arena);
    rk_reader_init(&reader, content->value);
    enum rk_status status = rk_message_decode(&in, &reader, &import->arena);
    if (status != RK_OK) return malformed(import, status, content);
    if (import->is_dry) return RK_OK;
    rk_buf_reset(&import->text);
    rk_body_encode(&import->text, &in);
    rk_import_topic_args(import, &args, "entry", content->name);
    rk_import_add(&args, content->key);
    rk_import_add_number(&args, in.origin.stream);
    rk_import_add_number(&args, in.origin.seq);
    rk_import_add_number(&args, in.origin.is_dead_letter);
    rk_import_add_number(&args, content->outbox.appended_at);
    rk_import_add(&args, rk_buf_slice(&import->text));
    rk_import_add_number(&args, rk_message_in_cost(&in));
    rk_import_add_number(&args, in.data.bytes.size);
    rk_import_add_number(&args, in.priority);
    rk_import_add(&args, in.group);
    rk_import_add_number(&args, in.delay_ms);
    rk_import_add_number(&args, in.deliver_at);
    rk_import_add_number(&args, in.ttl_ms);
    rk_import_add(&args, in.publish_id);
    rk_import_add_number(&args, in.unique_scope);
    rk_import_add(&args, in.unique_key);
    rk_import_add(&args, in.tenant);
    return rk_import_topic_run(import, &args, content->name);
}

enum rk_status rk_import_watermark(struct rk_import *import,
                                   const struct rk_content *content)
{
    struct rk_import_args args;
    if (import->is_dry) return RK_OK;
    rk_buf_reset(&import->text);
    rk_buf_printf(&import->text, ":mark:%" PRIu64 ":", content->watermark.stream);
    rk_buf_append_slice(&import->text, content->key);
    rk_import_topic_args(import, &args, "fence", content->name);
    rk_import_add(&args, rk_buf_slice(&import->text));
    rk_import_add_number(&args, content->watermark.seq);
    rk_import_add_number(&args, RK_WATERMARK_MS);
    return rk_import_topic_run(import, &args, content->name);
}
