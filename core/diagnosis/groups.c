/* Finds ordering groups whose messages wait behind a job that does not end. */
#include "diagnosis/scan_internal.h"

#include "base/hash.h"

#include <stdio.h>

enum { HEADS_MAX = 100 }; /* the oldest ones, among which the group's head is */

/* The first request finds the oldest ready message. The next ones look for the job before
 * it, among the running and then among the delayed ones. */
void rk_groups_request(struct rk_request *out, const struct rk_scan *scan,
                       const struct scan_lookup *lookup)
{
    bool is_first = scan->waiting_group.size == 0;
    rk_request_init(out, RK_OP_QUEUE_PEEK);
    out->topic = scan_name_slice(&lookup->topic);
    out->state = is_first ? RK_STATE_READY : scan->head_state;
    out->limit = is_first ? 1 : HEADS_MAX;
}

/* Records the head, and returns whether it has changed recently. */
static bool has_advanced(struct rk_group_heads *heads, struct rk_slice topic,
                         struct rk_slice job, uint64_t now_ms)
{
    struct rk_group_head found = {rk_hash(topic), rk_hash(job), now_ms, 0};
    struct rk_group_head *head = heads->items;
    for (size_t i = 0; i < sizeof(heads->items) / sizeof(heads->items[0]); i++) {
        struct rk_group_head *one = &heads->items[i];
        if (head->topic != found.topic &&
            (one->topic == found.topic || one->seen_ms < head->seen_ms))
            head = one;
    }
    if (head->topic == found.topic)
        found.changed_ms = head->job != found.job ? now_ms : head->changed_ms;
    *head = found;
    return found.changed_ms != 0 && now_ms < found.changed_ms + SCAN_STUCK_MS;
}

static void report(struct rk_scan *scan, struct rk_slice topic, struct rk_slice job)
{
    bool is_running = scan->head_state == RK_STATE_IN_FLIGHT;
    const char *advice =
        is_running ? "Run rukun queue job with that ID. If its handler hangs, stop the "
                     "worker or delete the job."
                   : "Run rukun queue job with that ID. Fix its error, or delete the job.";
    char what[RK_FINDING_TEXT_SIZE], span[RK_FIGURE_TEXT_SIZE];
    (void)snprintf(what, sizeof(what),
                   "an ordering group of topic %.*s is blocked by the %s job %.*s; its "
                   "next message was published %s ago",
                   (int)topic.size, (const char *)topic.data,
                   is_running ? "running" : "retrying", (int)job.size,
                   (const char *)job.data, rk_span_text(span, (double)scan->waited_ms));
    rk_data_report(scan,
                   (struct finding){SCAN_GROUPS, (double)scan->waited_ms, false, "topic",
                                    topic, advice},
                   what);
}

static bool take_first_ready(struct rk_scan *scan, const struct rk_reply *reply)
{
    const struct rk_delivery_out *first = reply->messages;
    uint64_t now_ms = scan->options.wall_ms;
    if (reply->message_count == 0 || first->group.size == 0 ||
        first->group.size > sizeof(scan->waiting_group.bytes) ||
        first->published_at + SCAN_STUCK_MS > now_ms)
        return false;
    scan->waited_ms = now_ms - first->published_at;
    scan->head_state = RK_STATE_IN_FLIGHT;
    scan->waiting_group.size = first->group.size;
    memcpy(scan->waiting_group.bytes, first->group.data, first->group.size);
    return true;
}

bool rk_groups_take(struct rk_scan *scan, const struct scan_lookup *lookup,
                    const struct rk_reply *reply)
{
    struct rk_slice topic = scan_name_slice(&lookup->topic);
    if (scan->waiting_group.size == 0) return take_first_ready(scan, reply);
    for (uint32_t i = 0; i < reply->message_count; i++) {
        const struct rk_delivery_out *head = &reply->messages[i];
        if (head->attempt == 0 ||
            !rk_slice_is_equal(head->group, scan_name_slice(&scan->waiting_group)))
            continue;
        if (!has_advanced(scan->options.heads, topic, head->message_id,
                          scan->options.now_ms))
            report(scan, topic, head->message_id);
        return false;
    }
    if (scan->head_state == RK_STATE_DELAYED) return false;
    scan->head_state = RK_STATE_DELAYED;
    return true;
}
