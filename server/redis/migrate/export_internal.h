/* export_internal.h - what export*.c share. */
#ifndef RK_REDIS_EXPORT_INTERNAL_H
#define RK_REDIS_EXPORT_INTERNAL_H

#include "base/alloc.h"
#include "base/containers/map.h"
#include "redis/migrate/export.h"

struct rk_export_topic {
    struct rk_map_node node; /* by key */
    struct rk_export_topic *next;
    struct rk_slice name, key; /* they stand in bytes */
    uint8_t bytes[];
};

struct rk_export {
    struct rk_offline *offline;
    struct rk_export_io io;
    const char *prefix;
    size_t prefix_size;
    uint64_t history;
    uint64_t clock_us;
    struct rk_map by_key;
    struct rk_export_topic *topics, **last;
    struct rk_export_topic *topic;   /* whose messages are read */
    struct rk_content_routes routes; /* of that topic */
    bool is_extended;                /* likewise; only such a topic has controls */
    struct rk_redis_script script;
    uint64_t cursor;
    uint32_t node; /* being scanned */
    struct rk_buf text, key;
    struct rk_export_stats stats;
};

/* Gives one thing on; a failure ends it all. */
void rk_export_give(struct rk_export *export, const struct rk_content *content,
                    struct rk_slice id);
enum rk_status rk_export_memory(struct rk_export *export);
/* Runs a command whose second word is a key. */
enum rk_status rk_export_ask(struct rk_export *export, const struct rk_slice *args,
                             uint32_t count, rk_offline_heard *heard, void *context);
/* Reads a hash with HSCAN. `heard` receives each page and sets export->cursor. */
enum rk_status rk_export_hash(struct rk_export *export, const char *name,
                              rk_offline_heard *heard);
/* The value in an answer to HGETALL; NULL: there is none. */
const struct redisReply *rk_export_field(const struct redisReply *hash, const char *name);
struct rk_slice rk_export_text(const struct redisReply *reply);
uint64_t rk_export_number(const struct redisReply *reply); /* 0: it is none */

/* export_topics.c: all topics and their messages. */
enum rk_status rk_export_topics(struct rk_export *export);
void rk_export_topics_free(struct rk_export *export);
/* Runs queue_export.lua on export->topic until `heard` sets export->cursor to 0. */
enum rk_status rk_export_pages(struct rk_export *export, const char *op,
                               rk_offline_heard *heard);
/* export_controls.c: the plans, pauses and token buckets of export->topic. Those of the
 * topic as a whole are in its `:info`. */
void rk_export_topic_limits(struct rk_export *export, const struct redisReply *info);
enum rk_status rk_export_controls(struct rk_export *export);
/* export_jobsets.c: the job sets of export->topic. */
enum rk_status rk_export_jobsets(struct rk_export *export);
/* export_outboxes.c: the routes and outbox entries of export->topic. */
enum rk_status rk_export_outboxes(struct rk_export *export);
/* export_scan.c: windows, fences, watermarks, caches. */
enum rk_status rk_export_scan(struct rk_export *export);
#endif
