/* The leader's side of host/consumers.h: stores reports and serves queue.consumers. */
#include "host/shard/shard_internal.h"

#include "state/calendar.h"

#include "host/consumers.h"

#include <stdlib.h>

void rk_consumer_row_encode(struct rk_buf *out, const struct rk_consumer_row *row)
{
    rk_buf_blob(out, row->topic);
    rk_buf_blob(out, row->consumer);
    rk_buf_blob(out, row->address);
    rk_buf_varint(out, row->waiting);
    rk_buf_varint(out, row->idle_ms);
}

/* False at the end of the report, or at a malformed row. */
static bool row_decode(struct rk_consumer_row *out, struct rk_reader *in)
{
    if (rk_reader_left(in) == 0) return false;
    out->topic = rk_read_blob(in);
    out->consumer = rk_read_blob(in);
    out->address = rk_read_blob(in);
    out->waiting = rk_read_varint(in);
    out->idle_ms = rk_read_varint(in);
    return !in->is_failed;
}

void rk_group_report_consumers(struct rk_group *group, struct rk_slice report)
{
    struct rk_request request;
    struct rk_call *call;
    if (!rk_machine_can_serve(group->machine)) return;
    rk_request_init(&request, RK_OP_CONSUMERS_REPORT);
    request.forward = true;
    request.value = (struct rk_value){report, RK_ENCODING_RAW};
    RK_SET(&request, VALUE);
    if (rk_call_new(&call, group, &request) == RK_OK)
        rk_call_start(call, &request, rk_loop_now(group->loop) + RK_CONSUMERS_REPORT_MS);
}

/* Replaces the node's previous report, or else the oldest one. */
static void store(struct rk_group *group, uint64_t node, struct rk_slice rows)
{
    struct rk_consumer_report *report = &group->consumers[0];
    for (int i = 1; i < RK_HOST_PEERS_MAX && report->node != node; i++) {
        struct rk_consumer_report *other = &group->consumers[i];
        if (other->node == node || other->received_ms < report->received_ms) report = other;
    }
    report->node = node;
    report->received_ms = rk_loop_now(group->loop);
    rk_buf_fini(&report->rows);
    rk_buf_init(&report->rows);
    rk_buf_append_slice(&report->rows, rows);
}

/* Counts the topic's rows, and writes them unless `out` is NULL. */
static uint32_t collect(struct rk_consumer_line *out, const struct rk_group *group,
                        struct rk_slice topic)
{
    uint64_t time_ms = rk_calendar_time(group->machine, rk_group_time(group));
    uint32_t count = 0;
    for (int i = 0; i < RK_HOST_PEERS_MAX; i++) {
        const struct rk_consumer_report *report = &group->consumers[i];
        uint64_t age_ms = rk_loop_now(group->loop) - report->received_ms;
        struct rk_consumer_row row;
        struct rk_reader in;
        if (report->rows.size == 0 || age_ms > RK_CONSUMERS_REPORT_TTL_MS) continue;
        rk_reader_init(&in, rk_buf_slice(&report->rows));
        while (row_decode(&row, &in)) {
            if (!rk_slice_is_equal(row.topic, topic) || row.idle_ms > RK_CONSUMERS_IDLE_MS)
                continue;
            if (out != NULL)
                out[count] = (struct rk_consumer_line){.consumer = row.consumer,
                                                       .address = row.address,
                                                       .waiting = row.waiting,
                                                       .last_seen_at =
                                                           time_ms - age_ms - row.idle_ms};
            count++;
        }
    }
    return count;
}

static int line_compare(const void *left, const void *right)
{
    const struct rk_consumer_line *a = left, *b = right;
    int order = rk_slice_compare(a->consumer, b->consumer);
    return order != 0 ? order : rk_slice_compare(a->address, b->address);
}

/* A consumer has several rows if it uses several nodes or several lists of topics. */
static uint32_t merge(struct rk_consumer_line *lines, uint32_t count)
{
    uint32_t kept = 0;
    qsort(lines, count, sizeof(*lines), line_compare);
    for (uint32_t i = 0; i < count; i++) {
        if (kept == 0 || line_compare(&lines[kept - 1], &lines[i]) != 0) {
            lines[kept++] = lines[i];
            continue;
        }
        struct rk_consumer_line *sum = &lines[kept - 1];
        sum->waiting += lines[i].waiting;
        if (lines[i].last_seen_at > sum->last_seen_at)
            sum->last_seen_at = lines[i].last_seen_at;
    }
    return kept;
}

static enum rk_status list(struct rk_reply *reply, struct rk_group *group,
                           struct rk_slice topic)
{
    uint32_t count = collect(NULL, group, topic);
    reply->consumers =
        rk_arena_calloc(&group->loop->arena, count + 1, sizeof(*reply->consumers));
    if (reply->consumers == NULL) return RK_ENOMEM;
    count = merge(reply->consumers, collect(reply->consumers, group, topic));
    reply->consumer_count = count < RK_BATCH_MAX ? count : RK_BATCH_MAX;
    return RK_OK;
}

void rk_call_consumers(struct rk_call *call)
{
    struct rk_group *group = call->group;
    struct rk_request request;
    struct rk_reply reply;
    rk_host_reply_init(&reply, (enum rk_op)call->op);
    enum rk_status status =
        rk_request_decode(&request, rk_buf_slice(&call->request), &group->loop->arena);
    if (status == RK_OK && call->op == RK_OP_CONSUMERS_REPORT)
        store(group, call->home, request.value.bytes);
    else if (status == RK_OK)
        status = list(&reply, group, request.topic);
    if (status == RK_OK)
        rk_call_answer(call, &reply);
    else
        rk_call_fail(call, status, "cannot list the consumers: %s; retry later",
                     rk_status_text(status));
}

void rk_group_consumers_fini(struct rk_group *group)
{
    for (int i = 0; i < RK_HOST_PEERS_MAX; i++)
        rk_buf_fini(&group->consumers[i].rows);
}
