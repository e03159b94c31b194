/* reply_shapes_private.h - the response fields of operations.def, the items of their lists
 * and their stored form, as constant tables.
 *
 * They are in a header so that the compiler can fold them into the codecs. */
#ifndef RK_API_REPLY_SHAPES_PRIVATE_H
#define RK_API_REPLY_SHAPES_PRIVATE_H

#include "api/table.h"

#include <stddef.h>

#define PART_OF(owner, kind_, member, wire, when_)                                         \
    {                                                                                      \
        .name = (wire), .offset = offsetof(struct owner, member),                          \
        .name_size = sizeof(wire) - 1, .kind = RK_PART_##kind_, .when = RK_WHEN_##when_    \
    }
#define COUNT_OF(array)          (sizeof(array) / sizeof((array)[0]))
#define SHAPE(name_, owner, ...) GROWN_SHAPE(name_, owner, 0, __VA_ARGS__)
#define GROWN_SHAPE(name_, owner, added, ...)                                              \
    static const struct rk_part parts_##name_[] = {__VA_ARGS__};                           \
    static const struct rk_shape shape_##name_ = {                                         \
        .name = #name_,                                                                    \
        .parts = parts_##name_,                                                            \
        .count = COUNT_OF(parts_##name_),                                                  \
        .item_size = sizeof(struct owner),                                                 \
        .added_count = (added),                                                            \
    }

#define HOLDER(kind, member, when) PART_OF(rk_holder, kind, member, #member, when)
#define HOLDER_PARTS                                                                       \
    HOLDER(TEXT, owner, ALWAYS), HOLDER(MODE, mode, ALWAYS), HOLDER(U64, fence, ALWAYS),   \
        HOLDER(TEXT, session, SET), HOLDER(U64, lease_left_ms, SET),                       \
        HOLDER(U32, count, SET)
#define HOLDER_ADDED HOLDER(U64, granted_at, SET), HOLDER(TEXT, session_name, SET)
SHAPE(holder, rk_holder, HOLDER_PARTS, HOLDER_ADDED);

#define WAITER(kind, member, when) PART_OF(rk_waiter, kind, member, #member, when)
SHAPE(waiter, rk_waiter, WAITER(TEXT, owner, ALWAYS), WAITER(MODE, mode, ALWAYS),
      WAITER(U64, waited_ms, ALWAYS), WAITER(I32, priority, SET));

#define LISTED(kind, member, wire, when) PART_OF(rk_listed, kind, member, wire, when)
SHAPE(session_line, rk_listed, LISTED(TEXT, name, "session", ALWAYS),
      LISTED(U64, ttl_ms, "ttl_ms", ALWAYS), LISTED(U64, holder_count, "locks", ALWAYS));
#define LOCK_AGES                                                                          \
    LISTED(TEXT, owner, "owner", SET), LISTED(U64, held_ms, "held_ms", SET),               \
        LISTED(U64, waited_ms, "waited_ms", SET),                                          \
        LISTED(U64, abandoned_ms, "abandoned_ms", SET),                                    \
        LISTED(U64, newest_ms, "newest_ms", SET)
SHAPE(lock_line, rk_listed, LISTED(TEXT, name, "resource", ALWAYS),
      LISTED(MODE, mode, "mode", ALWAYS), LISTED(U64, fence, "fence", ALWAYS),
      LISTED(U64, holder_count, "holders", ALWAYS),
      LISTED(U64, waiter_count, "waiters", ALWAYS), LOCK_AGES);
SHAPE(topic_line, rk_listed, LISTED(TEXT, name, "topic", ALWAYS),
      LISTED(U64, message_count, "messages", ALWAYS));

#define EDGE(kind, member, when) PART_OF(rk_wait_edge, kind, member, #member, when)
SHAPE(edge, rk_wait_edge, EDGE(TEXT, owner, ALWAYS), EDGE(TEXT, resource, ALWAYS),
      EDGE(TEXT, by, ALWAYS));

#define DELIVERY(kind, member, when) PART_OF(rk_delivery_out, kind, member, #member, when)
#define DELIVERY_EXTRAS                                                                    \
    DELIVERY(U32, attempt, ALWAYS), DELIVERY(U8, priority, SET),                           \
        DELIVERY(TEXT, group, SET), DELIVERY(HEADERS, headers, SET)
SHAPE(delivery, rk_delivery_out, DELIVERY(TEXT, id, ALWAYS),
      DELIVERY(TEXT, message_id, ALWAYS), DELIVERY(VALUE, message, ALWAYS), DELIVERY_EXTRAS,
      DELIVERY(TEXT, tenant, SET), DELIVERY(TEXT, topic, SET),
      DELIVERY(U64, published_at, SET), DELIVERY(U64, first_delivered_at, SET),
      DELIVERY(U32, deliveries, SET), DELIVERY(BOOL, alone, SET),
      DELIVERY(BOOL, last_attempt, SET), DELIVERY(U32, failures, SET),
      DELIVERY(TEXT, jobset, SET), DELIVERY(BOOL, is_final, SET));
SHAPE(peek_line, rk_delivery_out, DELIVERY(TEXT, id, SET),
      DELIVERY(TEXT, message_id, ALWAYS), DELIVERY(VALUE, message, ALWAYS),
      DELIVERY(TEXT, state, ALWAYS), DELIVERY_EXTRAS, DELIVERY(TEXT, tenant, SET),
      DELIVERY(U64, published_at, SET), DELIVERY(U64, due_at, SET),
      DELIVERY(U64, failed_at, SET), DELIVERY(U32, failures, SET),
      DELIVERY(BOOL, alone, SET), DELIVERY(TEXT, jobset, SET),
      DELIVERY(TEXT, unique_key, SET), DELIVERY(HEADERS, waiting_for, SET));

#define RESULT(kind, member, wire, when) PART_OF(rk_result, kind, member, wire, when)
#define RESULT_ID                        RESULT(TEXT, id, "id", ALWAYS)
#define RESULT_CODE                      RESULT(CODE, status, "code", SET)
SHAPE(ack_line, rk_result, RESULT_ID, RESULT(IS_OK, status, "ack", ALWAYS), RESULT_CODE);
SHAPE(ok_line, rk_result, RESULT_ID, RESULT(IS_OK, status, "ok", ALWAYS), RESULT_CODE);
SHAPE(delete_line, rk_result, RESULT_ID, RESULT(BOOL, deleted, "deleted", ALWAYS),
      RESULT_CODE);
SHAPE(held_line, rk_result, RESULT(U64, version, "fence", ALWAYS));
SHAPE(publish_line, rk_result, RESULT_ID, RESULT(BOOL, deleted, "duplicate", ALWAYS),
      RESULT(BOOL, replaced, "replaced", SET));
SHAPE(key_line, rk_result, RESULT(TEXT, id, "key", ALWAYS),
      RESULT(BOOL, deleted, "deleted", ALWAYS), RESULT(U64, version, "version", SET),
      RESULT_CODE);
SHAPE(put_line, rk_result, RESULT(TEXT, id, "key", ALWAYS),
      RESULT(U64, version, "version", SET), RESULT_CODE);

#define ENTRY(kind, member, when) PART_OF(rk_entry_out, kind, member, #member, when)
GROWN_SHAPE(entry, rk_entry_out, 1, ENTRY(TEXT, key, ALWAYS), ENTRY(BOOL, found, ALWAYS),
            ENTRY(VALUE, value, LINE_FOUND), ENTRY(U64, version, LINE_FOUND),
            ENTRY(BOOL, stale, SET), ENTRY(STRINGS, tags, SET));

#define TOPIC(kind, member) PART_OF(rk_topic_stats, kind, member, #member, ALWAYS)
#define TOPIC_STATE                                                                        \
    TOPIC(U64, ready), TOPIC(U64, delayed), TOPIC(U64, in_flight), TOPIC(U64, dead),       \
        TOPIC(U64, bytes)
#define TOPIC_COUNTS                                                                       \
    TOPIC(U64, published), TOPIC(U64, delivered), TOPIC(U64, acked), TOPIC(U64, failed),   \
        TOPIC(U64, expired)
#define TOPIC_SET(kind, member) PART_OF(rk_topic_stats, kind, member, #member, SET)
#define TOPIC_OUTBOX            TOPIC_SET(U64, outbox), TOPIC_SET(U64, outbox_bytes)
#define TOPIC_ROUTES            TOPIC_SET(U64, subscriptions), TOPIC_SET(U64, tenants)
#define TOPIC_JOBSETS           TOPIC_SET(U64, jobsets_open), TOPIC_SET(U64, jobsets_running)
#define TOPIC_CONTROLS          TOPIC_SET(U64, plans), TOPIC_SET(U64, pauses)
/* A setting that the first release lacks is left out while it is 0. */
#define SHOWN_SETTING(FIELD, member, unit, initial, range, since, ...)                     \
    {.name = #member,                                                                      \
     .offset = offsetof(struct rk_topic_stats, settings.member),                           \
     .name_size = sizeof(#member) - 1,                                                     \
     .kind = RK_PART_U64,                                                                  \
     .when = RK_TOPIC_SETTING_##since == 1 ? RK_WHEN_ALWAYS : RK_WHEN_SET},
SHAPE(topic_info, rk_topic_stats, TOPIC_STATE, TOPIC(BOOL, paused),
      RK_TOPIC_SETTINGS(SHOWN_SETTING) TOPIC_SET(TEXT, dead_topic), TOPIC_OUTBOX,
      TOPIC_ROUTES, TOPIC_CONTROLS, TOPIC_SET(U64, resume_at));
SHAPE(topic_counts, rk_topic_stats, TOPIC_STATE, TOPIC_COUNTS, TOPIC_OUTBOX,
      TOPIC_SET(U64, unrouted), TOPIC_JOBSETS, TOPIC_CONTROLS);

#define RIGHT(kind, member, when) PART_OF(rk_right_out, kind, member, #member, when)
#define RIGHT_TIMES                                                                        \
    RIGHT(U64, created_at, ALWAYS), RIGHT(U64, rotated_at, SET),                           \
        RIGHT(U64, expires_at, SET), RIGHT(U64, former_until, SET)
SHAPE(token_line, rk_right_out, RIGHT(TEXT, name, ALWAYS), RIGHT(TEXT, role, ALWAYS),
      RIGHT_TIMES, RIGHT(TEXT, limits, SET));
SHAPE(role_line, rk_right_out, RIGHT(TEXT, name, ALWAYS), RIGHT(STRINGS, rules, ALWAYS));

#define NOTE(kind, member) PART_OF(rk_note_out, kind, member, #member, ALWAYS)
#define NOTE_PARTS                                                                         \
    NOTE(U64, at), NOTE(TEXT, token), NOTE(TEXT, operation), NOTE(TEXT, name),             \
        NOTE(TEXT, from), PART_OF(rk_note_out, TEXT, tenant, "tenant", SET),               \
        PART_OF(rk_note_out, TEXT, group, "group", SET)
SHAPE(note_line, rk_note_out, NOTE_PARTS);

#define CACHE(member) PART_OF(rk_cache_stats, U64, member, #member, ALWAYS)
SHAPE(cache_counts, rk_cache_stats, CACHE(entries), CACHE(bytes), CACHE(bytes_max),
      CACHE(hits), CACHE(misses), CACHE(evicted), CACHE(expired));

#define TOPIC_LINE(kind, member, wire) PART_OF(rk_topic_line, kind, member, wire, ALWAYS)
#define TOPIC_NUMBER(member)           TOPIC_LINE(U64, stats.member, #member)
#define TOPIC_NUMBERS                                                                      \
    TOPIC_LINE(TEXT, name, "topic"), TOPIC_NUMBER(ready), TOPIC_NUMBER(delayed),           \
        TOPIC_NUMBER(in_flight), TOPIC_NUMBER(dead), TOPIC_NUMBER(bytes),                  \
        TOPIC_LINE(U64, oldest_ms, "oldest_ms"), TOPIC_NUMBER(published),                  \
        TOPIC_NUMBER(delivered), TOPIC_NUMBER(acked), TOPIC_NUMBER(failed),                \
        TOPIC_NUMBER(expired), TOPIC_LINE(BOOL, stats.paused, "paused")
#define TOPIC_NUMBERS_ADDED                                                                \
    PART_OF(rk_topic_line, U64, stats.outbox, "outbox", SET),                              \
        PART_OF(rk_topic_line, U64, stats.outbox_bytes, "outbox_bytes", SET)
SHAPE(topic_numbers, rk_topic_line, TOPIC_NUMBERS, TOPIC_NUMBERS_ADDED);

#define CACHE_LINE(kind, member, wire) PART_OF(rk_cache_line, kind, member, wire, ALWAYS)
#define CACHE_NUMBER(member)           CACHE_LINE(U64, stats.member, #member)
#define CACHE_NUMBERS                                                                      \
    CACHE_LINE(TEXT, name, "cache"), CACHE_NUMBER(entries), CACHE_NUMBER(bytes),           \
        CACHE_NUMBER(bytes_max), CACHE_NUMBER(hits), CACHE_NUMBER(misses),                 \
        CACHE_LINE(U64, fills, "fills"), CACHE_NUMBER(evicted), CACHE_NUMBER(expired)
SHAPE(cache_numbers, rk_cache_line, CACHE_NUMBERS);

#define JOB(kind, member, when) PART_OF(rk_job_out, kind, member, #member, when)
GROWN_SHAPE(job, rk_job_out, 3, JOB(TEXT, topic, ALWAYS), JOB(TEXT, state, ALWAYS),
            JOB(U32, attempts, ALWAYS), JOB(U32, failures, ALWAYS),
            JOB(U64, published_at, ALWAYS), JOB(TEXT, consumer, SET),
            JOB(U64, taken_at, SET), JOB(U64, ended_at, SET), JOB(TEXT, reason, SET),
            JOB(VALUE, progress, SET), JOB(VALUE, result, SET), JOB(TEXT, tenant, SET),
            JOB(TEXT, replaced_by, SET), JOB(HEADERS, waiting_for, SET));
GROWN_SHAPE(finished_line, rk_job_out, 1, JOB(TEXT, id, ALWAYS), JOB(TEXT, state, ALWAYS),
            JOB(U32, attempts, ALWAYS), JOB(U64, published_at, ALWAYS),
            JOB(TEXT, consumer, SET), JOB(U64, taken_at, SET), JOB(U64, ended_at, ALWAYS),
            JOB(VALUE, result, SET), JOB(TEXT, tenant, SET));

#define TRY(kind, member, when) PART_OF(rk_try_out, kind, member, #member, when)
SHAPE(try_line, rk_try_out, TRY(TEXT, consumer, ALWAYS), TRY(U64, taken_at, ALWAYS),
      TRY(U64, ended_at, ALWAYS), TRY(TEXT, end, ALWAYS), TRY(TEXT, reason, SET));

#define JOBSET(kind, member, when) PART_OF(rk_jobset_line, kind, member, #member, when)
#define JOBSET_STEP(step, wire)                                                            \
    PART_OF(rk_jobset_line, TEXT, steps[step], wire, SET),                                 \
        PART_OF(rk_jobset_line, TEXT, step_topics[step], wire "_topic", SET)
/* Also the log form, so new parts go at the end. */
GROWN_SHAPE(jobset_line, rk_jobset_line, 12, JOBSET(TEXT, topic, ALWAYS),
            JOBSET(TEXT, name, ALWAYS), JOBSET(TEXT, state, ALWAYS),
            JOBSET(U64, total, ALWAYS), JOBSET(U64, pending, ALWAYS),
            JOBSET(U64, done, ALWAYS), JOBSET(U64, dead, ALWAYS),
            JOBSET(U64, removed, ALWAYS), JOBSET(U64, added, ALWAYS),
            JOBSET(U64, checksum, ALWAYS), JOBSET(U64, incarnation, ALWAYS),
            JOBSET(U64, created_at, ALWAYS), JOBSET(U64, ended_at, SET),
            JOBSET(U64, expires_at, SET), JOBSET(U64, bytes, ALWAYS),
            JOBSET(BOOL, keyed, SET), JOBSET(U64, digest, SET), JOBSET(BOOL, shrunk, SET),
            JOBSET(U64, idle_ms, SET), JOBSET_STEP(RK_ON_COMPLETE, "on_complete"),
            JOBSET_STEP(RK_ON_SUCCESS, "on_success"), JOBSET_STEP(RK_ON_ABORT, "on_abort"),
            JOBSET(U64, origin, SET), JOBSET(TEXT, tenant, SET));

#define MEMBER(kind, member, when) PART_OF(rk_member_line, kind, member, #member, when)
SHAPE(member_line, rk_member_line, MEMBER(TEXT, id, ALWAYS), MEMBER(I32, index, ALWAYS),
      MEMBER(TEXT, state, ALWAYS), MEMBER(VALUE, result, SET), MEMBER(TEXT, reason, SET));

#define SUBSCRIPTION(kind, member, when)                                                   \
    PART_OF(rk_subscription_line, kind, member, #member, when)
SHAPE(subscription_line, rk_subscription_line, SUBSCRIPTION(TEXT, topic, ALWAYS),
      SUBSCRIPTION(TEXT, to, ALWAYS), SUBSCRIPTION(VALUE, filter, SET),
      SUBSCRIPTION(U64, created_at, ALWAYS));

#define OUTBOX(kind, member, when) PART_OF(rk_outbox_line, kind, member, #member, when)
SHAPE(outbox_line, rk_outbox_line, OUTBOX(TEXT, topic, ALWAYS), OUTBOX(TEXT, to, ALWAYS),
      OUTBOX(U64, count, ALWAYS), OUTBOX(U64, bytes, ALWAYS),
      OUTBOX(U64, oldest_ms, ALWAYS));

#define TENANT(kind, member, when) PART_OF(rk_tenant_line, kind, member, #member, when)
SHAPE(tenant_line, rk_tenant_line, TENANT(TEXT, tenant, ALWAYS), TENANT(U64, ready, ALWAYS),
      TENANT(U64, delayed, ALWAYS), TENANT(U64, in_flight, ALWAYS),
      TENANT(U64, bytes, ALWAYS));

#define CONTROL(kind, member, when) PART_OF(rk_control_line, kind, member, #member, when)
SHAPE(control_line, rk_control_line, CONTROL(TEXT, tenant, SET), CONTROL(TEXT, group, SET),
      CONTROL(U64, in_flight_max, SET), CONTROL(U64, rate_max, SET),
      CONTROL(U64, rate_period_ms, SET), CONTROL(BOOL, paused, ALWAYS),
      CONTROL(U64, resume_at, SET));

#define GROUP(kind, member, when) PART_OF(rk_group_line, kind, member, #member, when)
SHAPE(group_line, rk_group_line, GROUP(TEXT, group, ALWAYS), GROUP(TEXT, id, ALWAYS),
      GROUP(TEXT, state, ALWAYS), GROUP(TEXT, reason, SET), GROUP(TEXT, tenant, SET),
      GROUP(U64, messages, ALWAYS));

#define CONSUMER(kind, member, when) PART_OF(rk_consumer_line, kind, member, #member, when)
SHAPE(consumer_line, rk_consumer_line, CONSUMER(TEXT, consumer, ALWAYS),
      CONSUMER(TEXT, address, SET), CONSUMER(U64, waiting, ALWAYS),
      CONSUMER(U64, last_seen_at, ALWAYS));

#define SCHEDULE(kind, member, when) PART_OF(rk_schedule_line, kind, member, #member, when)
GROWN_SHAPE(schedule_line, rk_schedule_line, 2, SCHEDULE(TEXT, name, ALWAYS),
            SCHEDULE(TEXT, cron, SET), SCHEDULE(U64, every_ms, SET),
            SCHEDULE(TEXT, timezone, ALWAYS), SCHEDULE(TEXT, topic, ALWAYS),
            SCHEDULE(VALUE, data, ALWAYS), SCHEDULE(HEADERS, headers, SET),
            SCHEDULE(U8, priority, SET), SCHEDULE(TEXT, group, SET),
            SCHEDULE(TEXT, tenant, SET), SCHEDULE(U64, ttl_ms, SET),
            SCHEDULE(TEXT, missed, ALWAYS), SCHEDULE(TEXT, overlap, ALWAYS),
            SCHEDULE(BOOL, paused, ALWAYS), SCHEDULE(U64, next_at, SET),
            SCHEDULE(U64, last_at, SET), SCHEDULE(U64, fired, ALWAYS),
            SCHEDULE(U64, skipped, ALWAYS), SCHEDULE(BOOL, blocked, ALWAYS));

#define QUOTA(kind, member, when) PART_OF(rk_quota_line, kind, member, #member, when)
#define QUOTA_PARTS                                                                        \
    QUOTA(TEXT, prefix, ALWAYS), QUOTA(U64, bytes_max, ALWAYS),                            \
        QUOTA(U64, objects_max, ALWAYS), QUOTA(U64, bytes, ALWAYS),                        \
        QUOTA(U64, objects, ALWAYS)
SHAPE(quota_line, rk_quota_line, QUOTA_PARTS, QUOTA(U64, waiting_bytes, ALWAYS),
      QUOTA(U64, waiting_objects, ALWAYS));

#define MEMORY(kind, member, when) PART_OF(rk_memory_line, kind, member, #member, when)
#define HOLDS(kind, wire)                                                                  \
    PART_OF(rk_memory_line, U64, holdings.bytes[RK_HOLDS_##kind], wire, SET)
SHAPE(memory_line, rk_memory_line, MEMORY(TEXT, prefix, SET), MEMORY(TEXT, token, SET),
      MEMORY(U64, bytes, ALWAYS), HOLDS(MESSAGES, "messages"), HOLDS(CACHES, "caches"),
      HOLDS(LOCKS, "locks"), HOLDS(PUBLISH_IDS, "publish_ids"), HOLDS(JOBS, "jobs"),
      HOLDS(WATERMARKS, "watermarks"), HOLDS(FENCES, "fences"), HOLDS(SETTINGS, "settings"),
      HOLDS(SESSIONS, "sessions"), HOLDS(KEYED_RESPONSES, "keyed_responses"),
      HOLDS(RESPONSES, "responses"));
_Static_assert(COUNT_OF(parts_memory_line) == 3 + RK_HOLDING_COUNT, "every kind is shown");

/* Replies. */
#define RK_SHOW_AS(kind, member, wire, when) PART_OF(rk_reply, kind, member, wire, when)
#define RK_SHOW(kind, member, when)          RK_SHOW_AS(kind, member, #member, when)
#define RK_SHOW_FORM(kind, member, form)     RK_SHOW_AS(kind, member, #member, form)
#define RK_SHOW_FOUND(kind, member)          RK_SHOW_AS(kind, member, #member, FOUND)
#define LIST_OF(kind_, member, count_, wire, lines_, when_)                                \
    {                                                                                      \
        .name = (wire), .offset = offsetof(struct rk_reply, member),                       \
        .count_offset = offsetof(struct rk_reply, count_), .name_size = sizeof(wire) - 1,  \
        .kind = RK_PART_##kind_, .when = RK_WHEN_##when_, .shape = &shape_##lines_         \
    }
#define RK_SHOW_LIST(member, count, wire, shape, when)                                     \
    LIST_OF(LIST, member, count, wire, shape, when)
#define RK_SHOW_FIRST(member, count, shape) LIST_OF(FIRST, member, count, "", shape, SINGLE)
#define RK_SHOW_STATS(member, shape)        LIST_OF(INLINE, member, edge_count, "", shape, SET)
#define RK_SHOW_DOCUMENT                    RK_SHOW_AS(DOCUMENT, document, "", ALWAYS)

#define UNWRAP(...)                         __VA_ARGS__
#define RK_OPERATION(id, number, area, verb, since, effect, route, permission, audit,      \
                     engines, fields, reply)                                               \
    static const struct rk_part reply_##id[] = {UNWRAP reply};
#include "api/operations.def"

/* The log form: everything of every line. Places are fixed for ever; add at the end. */
GROWN_SHAPE(log_holder, rk_holder, 2, HOLDER_PARTS, HOLDER_ADDED);
GROWN_SHAPE(log_listed, rk_listed, 4, LISTED(TEXT, name, "name", ALWAYS),
            LISTED(U8, mode, "mode", ALWAYS), LISTED(U64, holder_count, "holders", ALWAYS),
            LISTED(U64, waiter_count, "waiters", ALWAYS),
            LISTED(U64, fence, "fence", ALWAYS), LISTED(U64, ttl_ms, "ttl_ms", ALWAYS),
            LISTED(U64, message_count, "messages", ALWAYS), LOCK_AGES);
GROWN_SHAPE(log_delivery, rk_delivery_out, 14, DELIVERY(TEXT, id, ALWAYS),
            DELIVERY(TEXT, message_id, ALWAYS), DELIVERY(VALUE, message, ALWAYS),
            DELIVERY_EXTRAS, DELIVERY(TEXT, state, ALWAYS), DELIVERY(TEXT, tenant, SET),
            DELIVERY(TEXT, topic, SET), DELIVERY(U64, published_at, SET),
            DELIVERY(U64, due_at, SET), DELIVERY(U64, first_delivered_at, SET),
            DELIVERY(U32, deliveries, SET), DELIVERY(BOOL, alone, SET),
            DELIVERY(BOOL, last_attempt, SET), DELIVERY(U64, failed_at, SET),
            DELIVERY(U32, failures, SET), DELIVERY(TEXT, jobset, SET),
            DELIVERY(BOOL, is_final, SET), DELIVERY(TEXT, unique_key, SET),
            DELIVERY(HEADERS, waiting_for, SET));
GROWN_SHAPE(log_result, rk_result, 1, RESULT_ID, RESULT(STATUS, status, "status", ALWAYS),
            RESULT(U64, version, "version", ALWAYS),
            RESULT(BOOL, deleted, "deleted", ALWAYS),
            RESULT(BOOL, replaced, "replaced", SET));
SHAPE(log_right, rk_right_out, RIGHT(TEXT, name, ALWAYS), RIGHT(TEXT, role, ALWAYS),
      RIGHT(STRINGS, rules, ALWAYS), RIGHT_TIMES, RIGHT(TEXT, limits, ALWAYS));
GROWN_SHAPE(log_topic, rk_topic_line, 5, TOPIC_NUMBERS, TOPIC_NUMBERS_ADDED,
            TOPIC_LINE(TEXT, limited_tenant, "limited_tenant"),
            TOPIC_LINE(TEXT, limit, "limit"), TOPIC_LINE(U64, limited_ms, "limited_ms"));
#define SETTING(member) PART_OF(rk_topic_stats, U64, settings.member, #member, SET)
GROWN_SHAPE(topic_all, rk_topic_stats, 18, TOPIC_STATE, TOPIC_COUNTS, TOPIC(BOOL, paused),
            SETTING(visibility_ms), SETTING(deliveries_max), SETTING(retry_ms),
            SETTING(retry_max_ms), SETTING(dedup_ms), SETTING(ttl_ms),
            SETTING(messages_max), SETTING(bytes_max), TOPIC_OUTBOX,
            TOPIC_SET(U64, unrouted), TOPIC_ROUTES, SETTING(in_flight_max),
            SETTING(rate_max), SETTING(tenant_in_flight_max), SETTING(tenant_rate_max),
            TOPIC_SET(TEXT, dead_topic), SETTING(retry_jitter_ms), TOPIC_JOBSETS,
            SETTING(rate_period_ms), SETTING(tenant_rate_period_ms), TOPIC_CONTROLS,
            TOPIC_SET(U64, resume_at));
SHAPE(log_cache, rk_cache_line, CACHE_NUMBERS);
SHAPE(log_quota, rk_quota_line, QUOTA_PARTS);
GROWN_SHAPE(log_note, rk_note_out, 2, NOTE_PARTS);

#define LOG(kind, member)              RK_SHOW_AS(kind, member, #member, SET)
#define LOG_LIST(member, count, shape) LIST_OF(LIST, member, count, #member, shape, SET)
#define LOG_INLINE(member, shape)      LIST_OF(INLINE, member, edge_count, #member, shape, SET)
/* The list below is full, so new parts go here. */
SHAPE(log_further, rk_reply, LOG(BOOL, created), LOG_INLINE(jobset, jobset_line),
      LOG_LIST(jobsets, jobset_count, jobset_line),
      LOG_LIST(members, member_count, member_line),
      LOG_LIST(finished, finished_count, finished_line), LOG(U32, fingerprint),
      LOG(STRINGS, tags), LOG(BOOL, replaced),
      LOG_LIST(controls, control_count, control_line),
      LOG_LIST(groups, group_count, group_line));
static const struct rk_part reply_log_parts[] = {
    LOG(BOOL, granted),
    LOG(BOOL, ok),
    LOG(BOOL, ack),
    LOG(BOOL, found),
    LOG(BOOL, released),
    LOG(U64, fence),
    LOG(U64, lease_ms),
    LOG(U64, version),
    LOG(VALUE, value),
    LOG(TEXT, id),
    LOG_LIST(messages, message_count, log_delivery),
    LOG(STRINGS, ids),
    LOG_LIST(results, result_count, log_result),
    LOG_LIST(entries, entry_count, entry),
    LOG(BOOL, is_bulk),
    LOG(BOOL, renewed),
    LOG(BOOL, held),
    LOG(BOOL, closed),
    LOG(BOOL, stale),
    LOG(BOOL, deleted),
    LOG(BOOL, touched),
    LOG(BOOL, cancelled),
    LOG(U8, mode),
    LOG(U64, ttl_ms),
    LOG(U64, visibility_ms),
    LOG(U64, count),
    LOG(I64, number_value),
    LOG(TEXT, session),
    LOG(TEXT, resource),
    LOG(TEXT, topic),
    LOG(TEXT, fill_token),
    LOG(TEXT, after),
    LOG_LIST(holders, holder_count, log_holder),
    LOG_LIST(waiters, waiter_count, waiter),
    LOG_LIST(edges, edge_count, edge),
    LOG_LIST(listed, listed_count, log_listed),
    LOG_INLINE(topic_stats, topic_all),
    LOG_INLINE(cache_stats, cache_counts),
    LOG(VALUE, document),
    LOG(LINE, text),
    LOG(TEXT, field),
    LOG(U8, outcome),
    LOG(U64, retry_after_ms),
    LOG(TEXT, leader),
    LOG(U32, position_group),
    LOG(U64, position_index),
    LOG(U64, position_history),
    LOG(TEXT, hash),
    LOG_LIST(rights, right_count, log_right),
    LOG_LIST(topics, topic_count, log_topic),
    LOG_LIST(caches, cache_count, log_cache),
    LOG_INLINE(job, job),
    LOG_LIST(tries, try_count, try_line),
    LOG(U64, logged_keep_ms),
    LOG_LIST(notes, note_count, log_note),
    LOG(TEXT, policy),
    LOG_LIST(subscriptions, subscription_count, subscription_line),
    LOG_LIST(outboxes, outbox_count, outbox_line),
    LOG_LIST(tenants, tenant_count, tenant_line),
    LOG_LIST(consumers, consumer_count, consumer_line),
    LOG_LIST(schedules, schedule_count, schedule_line),
    LOG_LIST(quotas, quota_count, log_quota),
    LOG(BOOL, more),
    {.name = "", .kind = RK_PART_FURTHER, .shape = &shape_log_further},
};
_Static_assert(COUNT_OF(reply_log_parts) == 64, "the set of parts is one word");
#endif
