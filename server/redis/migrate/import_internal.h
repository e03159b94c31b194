/* import_internal.h - what import*.c share. Private to server/redis. */
#ifndef RK_REDIS_IMPORT_INTERNAL_H
#define RK_REDIS_IMPORT_INTERNAL_H

#include "base/alloc.h"
#include "base/containers/arena.h"
#include "base/assert.h"
#include "base/containers/map.h"
#include "redis/migrate/import.h"
#include "redis/queues/queues_internal.h"

struct rk_import_name {
    struct rk_map_node node;
    uint64_t number;
    uint8_t name[];
};

struct rk_import {
    struct rk_offline *offline;
    const char *prefix;
    uint64_t history;
    bool is_dry;
    uint64_t clock_us;    /* Redis's, as it was at the beginning */
    uint64_t highest;     /* version of an entry */
    uint64_t answer;      /* a number that Redis gave */
    uint32_t row_count;   /* of the last job set */
    char whose[128];      /* what import.lua said */
    struct rk_map topics; /* rk_import_name, as caches */
    struct rk_map caches; /* counted, though several groups hold them */
    struct rk_redis_script meta, list, queue, cache, watch;
    struct rk_buf keys, text;
    struct rk_arena arena; /* of the content being written */
    struct rk_import_stats stats;
};

/* Sets a key to import->keys and a suffix. */
void rk_import_key(struct rk_import *import, struct rk_args *keys, uint32_t at,
                   const char *suffix);
enum rk_status rk_import_eval(struct rk_import *import, struct rk_redis_script *script,
                              const struct rk_args *keys, const struct rk_args *args,
                              void (*heard)(void *, const struct redisReply *));
/* Adds a topic to the list of topics or to the watch list. */
enum rk_status rk_import_list(struct rk_import *import, struct rk_slice name,
                              bool is_watch);
enum rk_status rk_import_memory(struct rk_import *import); /* there is none */
/* The prefix and that, in import->keys, which is to be checked. */
struct rk_slice rk_import_plain_key(struct rk_import *import, const char *name);
/* Heard with an rk_import: import->answer is that number, or 0. */
void rk_import_on_number(void *context, const struct redisReply *reply);
enum rk_status rk_import_name_enter(struct rk_import *import, struct rk_map *map,
                                    struct rk_slice name, uint64_t number);

/* Starts the arguments of queue_import.lua, and runs it on the topic. */
void rk_import_topic_args(struct rk_import *import, struct rk_args *args, const char *what,
                          struct rk_slice name, uint32_t count, uint32_t more);
enum rk_status rk_import_topic_run(struct rk_import *import, const struct rk_args *args,
                                   struct rk_slice name);
/* Stores a fencing token or watermark under the key suffix in import->text. */
enum rk_status rk_import_mark(struct rk_import *import, struct rk_slice name,
                              uint64_t value, uint64_t keep_ms);

/* import_topics.c: one thing of that kind, counted already. */
enum rk_status rk_import_topic(struct rk_import *import, const struct rk_content *content);
enum rk_status rk_import_message(struct rk_import *import,
                                 const struct rk_content *content);
enum rk_status rk_import_window(struct rk_import *import, const struct rk_content *content);
enum rk_status rk_import_topic_fence(struct rk_import *import,
                                     const struct rk_content *content);
/* Prints a message ID, and returns its size. 0: the topic does not exist. */
size_t rk_import_id_print(const struct rk_import *import, char out[RK_DELIVERY_ID_SIZE],
                          struct rk_slice name, uint64_t number);
/* import_controls.c: likewise. */
enum rk_status rk_import_control(struct rk_import *import,
                                 const struct rk_content *content);
enum rk_status rk_import_bucket(struct rk_import *import, const struct rk_content *content);
/* import_jobsets.c: likewise. */
enum rk_status rk_import_jobset(struct rk_import *import, const struct rk_content *content);
enum rk_status rk_import_jobset_row(struct rk_import *import,
                                    const struct rk_content *content);
/* import_outboxes.c: likewise. */
enum rk_status rk_import_routes(struct rk_import *import, const struct rk_content *content);
enum rk_status rk_import_outbox(struct rk_import *import, const struct rk_content *content);
enum rk_status rk_import_watermark(struct rk_import *import,
                                   const struct rk_content *content);
/* import_caches.c: likewise. */
enum rk_status rk_import_cache(struct rk_import *import, const struct rk_content *content);
/* RK_ERANGE if the highest cache version so far is too far ahead of the Redis clock. */
enum rk_status rk_import_versions_check(struct rk_import *import);
enum rk_status rk_import_entry(struct rk_import *import, const struct rk_content *content);
enum rk_status rk_import_cache_fence(struct rk_import *import,
                                     const struct rk_content *content);
#endif
