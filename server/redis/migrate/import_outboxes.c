/* Routes, outbox entries and watermarks. */
#include "redis/migrate/import_internal.h"

#include <inttypes.h>

static enum rk_status malformed(struct rk_import *import, enum rk_status status,
                                const struct rk_content *content)
{
    if (status == RK_ENOMEM) return rk_import_memory(import);
    return rk_offline_fail(import->offline, RK_ECORRUPT, "topic \"%.*s\" has malformed %s",
                           content->name.size < 128 ? (int)content->name.size : 128,
                           (const char *)content->name.data, rk_import_kind(content->kind));
}

enum rk_status rk_import_routes(struct rk_import *import, const struct rk_content *content)
{
    struct rk_routes routes = {0};
    struct rk_args args;
    enum rk_status status = content->value.size == 0
                                ? RK_OK
                                : rk_routes_decode(&routes, content->value, &import->arena);
    if (status != RK_OK) return malformed(import, status, content);
    if (import->is_dry) return RK_OK;
    rk_import_topic_args(import, &args, "routes", content->name, RK_ROUTED_END, 0);
    rk_args_number(&args, RK_ROUTING_VERSION, content->routes.version);
    rk_args_set(&args, RK_ROUTING_ENCODED, content->value);
    rk_args_set(&args, RK_ROUTING_DEAD_TOPIC, routes.dead_topic);
    rk_args_number(&args, RK_ROUTING_COUNT, routes.count);
    rk_args_number(&args, RK_ROUTED_SEQ, content->routes.seq);
    rk_args_number(&args, RK_ROUTED_UNROUTED, content->routes.unrouted);
    status = rk_import_topic_run(import, &args, content->name);
    if (status != RK_OK || content->routes.seq == 0) return status;
    return rk_import_list(import, content->name, true); /* for the relay */
}

enum rk_status rk_import_outbox(struct rk_import *import, const struct rk_content *content)
{
    struct rk_message_in in;
    struct rk_args args;
    struct rk_reader reader;
    rk_reader_init(&reader, content->value);
    enum rk_status status = rk_message_decode(&in, &reader, &import->arena);
    if (status != RK_OK) return malformed(import, status, content);
    if (import->is_dry) return RK_OK;
    rk_import_topic_args(import, &args, "entry", content->name, RK_ENTRY_END, RK_MSG_END);
    rk_args_set(&args, RK_ENTRY_TO, content->key);
    rk_args_number(&args, RK_ENTRY_STREAM, in.origin.stream);
    rk_args_number(&args, RK_ENTRY_SEQ, in.origin.seq);
    rk_args_number(&args, RK_ENTRY_IS_DEAD, in.origin.is_dead_letter);
    rk_args_number(&args, RK_ENTRY_AT, content->outbox.appended_at);
    rk_args_message(&args, rk_args_grow(&args, RK_MSG_END), &in, &import->text);
    return rk_import_topic_run(import, &args, content->name);
}

enum rk_status rk_import_watermark(struct rk_import *import,
                                   const struct rk_content *content)
{
    if (import->is_dry) return RK_OK;
    rk_buf_reset(&import->text);
    rk_buf_printf(&import->text, ":mark:%" PRIu64 ":", content->watermark.stream);
    rk_buf_append_slice(&import->text, content->key);
    return rk_import_mark(import, content->name, content->watermark.seq, RK_WATERMARK_MS);
}
