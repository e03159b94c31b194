/* Compares what the plain and the cold machine report. */
#include "twins.h"

#include "state/contents.h"
#include "state/figures.h"
#include "state/outbox.h"
#include "state/quotas/quotas_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void describe_reply(struct rk_buf *out, const struct rk_reply *reply)
{
    struct rk_arena arena;
    rk_arena_init(&arena);
    expect_ok(rk_reply_to_json(out, reply, &arena), "writing a response");
    rk_buf_u8(out, 0);
    rk_reply_encode(out, reply);
    rk_arena_fini(&arena);
}

static void print_around(const char *label, const struct rk_buf *text, size_t at)
{
    printf("%s", label);
    for (size_t i = at > 300 ? at - 300 : 0; i < text->size && i < at + 300; i++)
        putchar(text->data[i] >= ' ' && text->data[i] < 127 ? text->data[i] : '.');
    putchar('\n');
}

void expect_equal(const struct rk_buf *plain, const struct rk_buf *cold, const char *what)
{
    if (rk_slice_is_equal(rk_buf_slice(plain), rk_buf_slice(cold))) return;
    size_t at = 0;
    while (at < plain->size && at < cold->size && plain->data[at] == cold->data[at])
        at++;
    print_around("plain: ", plain, at);
    print_around("cold:  ", cold, at);
    fail("%s differ at byte %zu", what, at);
}

/* --- queries */

static void count_usage(struct rk_machine *machine)
{
    static struct rk_quota_rule items[] = {
        {.prefix = {(const uint8_t *)"c", 1}, .parent = RK_QUOTA_NONE},
        {.prefix = {(const uint8_t *)"{t}", 3}, .parent = RK_QUOTA_NONE},
        {.prefix = {(const uint8_t *)"{t}a", 4}, .parent = 1}};
    struct rk_quota_rules rules;
    expect_ok(rk_quota_rules_copy(&rules, &(struct rk_quota_rules){items, 3, 0}),
              "copying quotas");
    while (rk_machine_count_usage(machine, &rules)) {
    }
    rk_quota_rules_fini(&rules);
}

static void query(struct twins *twins, struct rk_machine *machine,
                  const struct rk_request *request, struct rk_arena *arena,
                  struct rk_reply *out)
{
    if (request->op == RK_OP_TOPIC_USAGE) count_usage(machine);
    memory_store_evict(&twins->store, 0);
    enum rk_status status = rk_machine_query(machine, request, twins->now, arena, out);
    for (uint32_t i = 0; status == RK_PAGE_MISSING && i < RK_QUERY_PAGES_MAX; i++) {
        twins->coverage->repeated_queries++;
        rk_arena_reset(arena);
        status = rk_machine_query(machine, request, twins->now, arena, out);
    }
    expect_ok(status, rk_op_info(request->op)->name);
    /* A cold message has waited since it was published, as after a restart. */
    for (uint32_t i = 0; i < out->topic_count; i++)
        out->topics[i].oldest_ms = 0;
}

/* The search of the runs has other candidates than the indexes in memory, so its pages end
 * elsewhere. Together, they have the same lines. */
static void describe_groups(struct rk_buf *out, struct twins *twins,
                            struct rk_machine *machine, struct rk_request request)
{
    struct rk_arena arena;
    rk_arena_init(&arena);
    uint8_t cursor[RK_NAME_MAX];
    do {
        struct rk_reply page;
        query(twins, machine, &request, &arena, &page);
        if (page.status != RK_OK) describe_reply(out, &page);
        for (uint32_t i = 0; i < page.group_count; i++)
            describe_reply(out, &(struct rk_reply){.op = page.op,
                                                   .is_bulk = true,
                                                   .groups = &page.groups[i],
                                                   .group_count = 1});
        if (page.after.size != 0) memcpy(cursor, page.after.data, page.after.size);
        request.after = rk_slice_of(cursor, page.after.size);
    } while (request.after.size != 0);
    rk_arena_fini(&arena);
}

static void compare_groups(struct twins *twins, const struct rk_request *request)
{
    struct rk_buf plain = {0}, cold = {0};
    describe_groups(&plain, twins, twins->plain, *request);
    describe_groups(&cold, twins, twins->cold, *request);
    expect_equal(&plain, &cold, "blocked groups");
    rk_buf_fini(&plain);
    rk_buf_fini(&cold);
}

void compare_query(struct twins *twins, const struct rk_request *request)
{
    if (request->op == RK_OP_QUEUE_GROUPS) {
        compare_groups(twins, request);
        return;
    }
    struct rk_arena arenas[2];
    struct rk_reply plain, cold;
    struct rk_buf texts[2] = {0};
    rk_arena_init(&arenas[0]);
    rk_arena_init(&arenas[1]);
    query(twins, twins->plain, request, &arenas[0], &plain);
    query(twins, twins->cold, request, &arenas[1], &cold);
    /* A peek may end early after many pages. Its cursor must then skip nothing. */
    if (request->op == RK_OP_QUEUE_PEEK && cold.message_count >= RK_QUERY_PAGES_MAX &&
        cold.message_count < plain.message_count && cold.after.size != 0) {
        struct rk_request rest = *request;
        struct rk_reply next;
        rest.after = cold.after;
        query(twins, twins->plain, &rest, &arenas[0], &next);
        if (next.message_count == 0 ||
            !rk_slice_is_equal(next.messages[0].id, plain.messages[cold.message_count].id))
            fail("the cursor of a short peek skips or repeats messages");
        plain.message_count = cold.message_count;
        plain.after = cold.after;
    }
    describe_reply(&texts[0], &plain);
    describe_reply(&texts[1], &cold);
    expect_equal(&texts[0], &texts[1], rk_op_info(request->op)->name);
    for (int i = 0; i < 2; i++) {
        rk_buf_fini(&texts[i]);
        rk_arena_fini(&arenas[i]);
    }
}

static void describe_counters(struct rk_buf *out, struct rk_machine *machine)
{
    struct rk_topic_stats all;
    uint64_t count;
    rk_machine_topic_totals(machine, &all, &count);
    rk_buf_printf(
        out,
        "topics %" PRIu64 " ready %" PRIu64 " delayed %" PRIu64 " in flight %" PRIu64
        " dead %" PRIu64 " bytes %" PRIu64 " expired %" PRIu64,
        count, all.ready, all.delayed, all.in_flight, all.dead, all.bytes, all.expired);
    for (uint32_t i = 0; i < TOPIC_COUNT; i++) {
        struct rk_slice topic = rk_slice_of_string(topic_names[i]);
        rk_buf_printf(out, ", %s deliverable %" PRIu64, topic_names[i],
                      rk_machine_ready_count(machine, topic));
    }
}

static void compare(struct twins *twins, const char *what,
                    void (*describe)(struct rk_buf *out, struct rk_machine *machine))
{
    struct rk_buf plain = {0}, cold = {0};
    describe(&plain, twins->plain);
    describe(&cold, twins->cold);
    expect_equal(&plain, &cold, what);
    rk_buf_fini(&plain);
    rk_buf_fini(&cold);
}

void compare_counters(struct twins *twins)
{
    compare(twins, "counters", describe_counters);
}

void compare_message_topic(struct twins *twins, const char *id)
{
    struct rk_delivery_id parsed;
    struct rk_slice plain = {0}, cold = {0};
    if (rk_delivery_id_parse(&parsed, rk_slice_of_string(id)) != RK_OK) return;
    if (rk_machine_message_topic(twins->plain, &parsed, &plain) !=
            rk_machine_message_topic(twins->cold, &parsed, &cold) ||
        !rk_slice_is_equal(plain, cold))
        fail("the topics of message %" PRIu64 " differ", parsed.message);
}

/* --- contents */

static void describe_message(struct rk_buf *out, const struct rk_content_message *message)
{
    rk_buf_printf(out,
                  " number %" PRIu64 " expires %" PRIu64 " first %" PRIu64 " delay %" PRIu64
                  " counts %u %u %u priority %u scope %u flags %d%d%d ",
                  message->number, message->expires_at, message->first_delivered_at,
                  message->delay, message->attempt, message->deliveries, message->failures,
                  message->priority, message->unique_scope, message->is_delayed,
                  message->is_absolute, message->is_settled);
    rk_buf_blob(out, message->headers);
    rk_buf_blob(out, message->group);
    rk_buf_blob(out, message->tenant);
    rk_buf_blob(out, message->dead_source);
    rk_buf_blob(out, message->unique_key);
}

static enum rk_status describe_content(void *context, const struct rk_content *content)
{
    struct rk_buf *out = context;
    rk_buf_printf(out, " | kind %d encoding %u ", content->kind, content->encoding);
    rk_buf_blob(out, content->name);
    rk_buf_blob(out, content->key);
    rk_buf_blob(out, content->value);
    if (content->kind == RK_CONTENT_MESSAGE) describe_message(out, &content->message);
    if (content->kind == RK_CONTENT_TOPIC)
        rk_buf_append(out, &content->topic, offsetof(struct rk_content_topic, is_paused));
    if (content->kind == RK_CONTENT_WINDOW) {
        rk_buf_blob(out, content->window.home);
        rk_buf_printf(out, " %" PRIu64 " %" PRIu64, content->window.number,
                      content->window.expires_at);
    }
    return RK_OK;
}

static void describe_contents(struct rk_buf *out, struct rk_machine *machine)
{
    expect_ok(rk_machine_contents(machine, describe_content, out), "listing the contents");
}

void compare_contents(struct twins *twins)
{
    uint32_t percent = twins->store.withhold_percent;
    twins->store.withhold_percent = 0;
    compare(twins, "contents", describe_contents);
    twins->store.withhold_percent = percent;
}

/* --- statistics */

static void check_segments(struct twins *twins, const struct rk_backlog_totals *totals)
{
    struct rk_segment_info segment = {0};
    uint64_t count = 0, size = 0, message_count = 0, stored_count = 0;
    while (rk_machine_next_segment(twins->cold, segment.id.number, &segment)) {
        const struct stored_segment *stored = memory_store_find(&twins->store, &segment.id);
        if (stored == NULL || stored->is_removed) fail("the store lacks a segment");
        if (segment.message_count == 0) fail("an empty segment stays");
        if (segment.live_size > segment.id.size) fail("a live size exceeds its segment");
        count++;
        size += segment.id.size;
        message_count += segment.message_count;
    }
    for (size_t i = 0; i < twins->store.segment_count; i++)
        stored_count += !twins->store.segments[i].is_removed;
    if (stored_count != count) fail("the store was not notified of a removed segment");
    if (twins->store.removed_read_count != 0) fail("a removed segment was read");
    if (count != totals->segment_count || size != totals->segment_bytes ||
        message_count != totals->all.cold_count)
        fail("the segments do not add up to the totals");
}

static void add_residency(struct rk_residency *sum, struct rk_machine *machine,
                          struct rk_slice key)
{
    struct rk_residency topic;
    if (!rk_machine_topic_residency(machine, key, &topic)) return;
    sum->hot_bytes += topic.hot_bytes;
    sum->spillable_bytes += topic.spillable_bytes;
    sum->cold_count += topic.cold_count;
    sum->cold_bytes += topic.cold_bytes;
    sum->index_bytes += topic.index_bytes;
    sum->disk_bytes += topic.disk_bytes;
}

/* A spill names the queue of an outbox by a zero byte and its ID. */
static void add_outboxes(struct rk_residency *sum, struct rk_machine *machine)
{
    uint8_t key[1 + sizeof(uint64_t)] = {0};
    rk_list_each (link, &machine->objects) {
        const struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (object->kind != RK_OBJECT_TOPIC) continue;
        rk_put_u64(key + 1, object->id);
        add_residency(sum, machine, rk_slice_of(key, sizeof(key)));
    }
}

void check_residency(struct twins *twins)
{
    struct rk_backlog_totals totals, follower;
    struct rk_residency sum = {0};
    struct rk_topic_stats stats;
    uint64_t topic_count;
    rk_machine_backlog_totals(twins->cold, &totals);
    rk_machine_backlog_totals(twins->follower, &follower);
    rk_machine_topic_totals(twins->cold, &stats, &topic_count);
    for (uint32_t i = 0; i < TOPIC_COUNT; i++)
        add_residency(&sum, twins->cold, rk_slice_of_string(topic_names[i]));
    if (sum.hot_bytes + sum.cold_bytes != stats.bytes ||
        sum.spillable_bytes > sum.hot_bytes)
        fail("hot and cold bytes do not add up to the bytes of the topics");
    add_outboxes(&sum, twins->cold);
    if (memcmp(&sum, &totals.all, sizeof(sum)) != 0)
        fail("the residency of the topics does not add up to the totals");
    if (sum.cold_count == 0 && sum.cold_bytes + sum.index_bytes + sum.disk_bytes != 0)
        fail("bytes are counted without a cold message");
    if (memcmp(&totals, &follower, sizeof(totals)) != 0 ||
        rk_machine_bytes(twins->cold) != rk_machine_bytes(twins->follower))
        fail("the follower has other statistics");
    check_segments(twins, &totals);
}
