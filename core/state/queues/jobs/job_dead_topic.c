/* Jobs whose dead letter has moved to a dead_topic.
 *
 * The letter is a new message, possibly in another group. The job's record stays in the
 * source, with a route that names both topics. That lets a late ack or a delete find the
 * letter, and gives a redriven job its ID back. api/contracts/dead_letter.h has the rules.
 */
#include "state/queues/jobs/job_record.h"

#include "state/calendar.h"
#include "state/outbox/outboxes.h"
#include "state/queues/jobs/letters.h"

static enum rk_status route_set(struct rk_machine *machine, struct rk_late_job late)
{
    struct rk_buf *route = &machine->scratch;
    rk_buf_reset(route);
    rk_buf_append_slice(route, rk_topic_name(late.topic));
    rk_buf_u8(route, 0);
    rk_buf_append_slice(route, late.to);
    if (late.is_nacked) rk_buf_u8(route, 0);
    if (rk_buf_check(route) != RK_OK) return RK_ENOMEM;
    return rk_job_text_set(machine, late.job, RK_JOB_ROUTE, rk_buf_slice(route));
}

enum rk_status rk_job_buried(struct rk_machine *machine, const struct rk_message *message,
                             struct rk_slice to, bool *has_job)
{
    const struct rk_slice topic = rk_topic_name(message->topic);
    struct rk_job *job = rk_job_find(machine, message->object.id);
    bool is_complete = machine->version >= RK_LIFECYCLE_VERSION;
    if (job != NULL && rk_job_is_transient(job)) {
        enum rk_status status = rk_job_remove(machine, job);
        if (status != RK_OK) return status;
        job = NULL;
    }
    *has_job = job != NULL || !message->is_settled || is_complete;
    if (!*has_job) return RK_OK;
    bool is_new = job == NULL;
    enum rk_status status = is_new ? rk_job_create(machine, message->object.id, 0, &job)
                                   : rk_object_touch(machine, &job->object);
    if (status == RK_OK && is_new)
        status = rk_job_text_set(machine, job, RK_JOB_TOPIC, topic);
    if (status != RK_OK) return status;
    job->attempts = message->attempt;
    const struct rk_tie tie = rk_message_tie(machine, message);
    job->incarnation = tie.incarnation;
    job->ordinal = tie.incarnation != 0 ? (uint32_t)tie.number : 0;
    if (is_complete) {
        job->failures = message->failures;
        job->published_ms = message->published_ms;
    }
    status = route_set(machine,
                       (struct rk_late_job){job, message->topic, to, message->is_settled});
    if (status != RK_OK || (message->is_settled && !is_new)) return status;
    return rk_job_text_set(machine, job, RK_JOB_REASON,
                           rk_message_header(message, RK_HEADER_REASON));
}

enum rk_status rk_job_settle(struct rk_machine *machine, struct rk_late_job late)
{
    enum rk_status status = rk_object_touch(machine, &late.job->object);
    late.is_nacked = true;
    return status == RK_OK ? route_set(machine, late) : status;
}

struct rk_late_job rk_job_find_late(const struct rk_machine *machine,
                                    const struct rk_delivery_id *id)
{
    const struct rk_late_job none = {0};
    if (machine->queues->late_count == 0 || id->history != machine->history) return none;
    struct rk_job *job = rk_job_find(machine, id->message);
    if (job == NULL || !rk_job_has_route(job) || job->state == RK_JOB_DONE ||
        job->state == RK_JOB_RETRACTED || rk_job_is_dropped(job))
        return none;
    const struct rk_job_route route = rk_job_route(job);
    struct rk_topic *topic = route.to.size != 0 ? rk_topic_find(machine, route.from) : NULL;
    if (topic == NULL || topic->slot != id->slot) return none;
    return (struct rk_late_job){job, topic, route.to, rk_job_is_nacked(job)};
}

enum rk_status rk_job_returned(struct rk_machine *machine, struct rk_slice id,
                               bool *is_done)
{
    struct rk_delivery_id parsed;
    struct rk_job *job =
        rk_delivery_id_parse(&parsed, id) == RK_OK && parsed.history == machine->history
            ? rk_job_find(machine, parsed.message)
            : NULL;
    if (job == NULL || rk_job_is_dropped(job)) return RK_OK;
    *is_done = job->state == RK_JOB_RETRACTED ||
               (job->state == RK_JOB_DONE && rk_job_has_route(job));
    if (job->state != RK_JOB_DEAD || machine->version >= RK_LIFECYCLE_VERSION) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &job->object);
    if (status == RK_OK) job->state = RK_JOB_REMOVED; /* it goes on under a new ID */
    return status;
}

enum rk_status rk_job_letter_ended(struct rk_machine *machine, struct rk_apply *apply,
                                   uint64_t number)
{
    struct rk_job *job = rk_job_find(machine, number);
    if (job == NULL || !rk_job_has_route(job) || rk_job_is_dropped(job)) return RK_OK;
    uint64_t least_ms =
        job->state == RK_JOB_DEAD && !rk_job_is_nacked(job) ? RK_LATE_ACK_MS : 0;
    uint64_t until = job->ended_ms + (job->keep_ms > least_ms ? job->keep_ms : least_ms);
    if (until <= apply->now) return rk_job_remove(machine, job);
    enum rk_status status = rk_object_touch(machine, &job->object);
    if (status == RK_OK) status = rk_job_evictable_leave(machine, job, false);
    if (status != RK_OK) return status;
    job->released_ms = apply->now;
    rk_timer_start_at(machine, &job->object, until);
    return rk_job_evictable_join(machine, apply, job);
}

static bool was_evicted(const struct rk_machine *machine, const struct rk_topic *topic,
                        const struct rk_delivery_id *id)
{
    return topic != NULL && id->history == machine->history && id->slot == topic->slot &&
           rk_job_find(machine, id->message) == NULL &&
           !rk_object_has(machine, id->message) &&
           rk_forwarding_covers(machine, rk_topic_name(topic), id->message);
}

enum rk_status rk_job_resume(struct rk_job_identity *out, struct rk_machine *machine,
                             struct rk_apply *apply, const struct rk_topic *topic,
                             struct rk_slice returned)
{
    struct rk_delivery_id parsed;
    struct rk_letter letter = {0};
    const struct rk_slice id = rk_identity_take(&letter, returned);
    *out = (struct rk_job_identity){0};
    if (machine->version < RK_LIFECYCLE_VERSION ||
        rk_delivery_id_parse(&parsed, id) != RK_OK)
        return RK_OK;
    if (letter.identity.size != 0 && was_evicted(machine, topic, &parsed)) {
        uint64_t published_ms = rk_calendar_group_time(machine, letter.published_at);
        *out = (struct rk_job_identity){
            parsed.message, published_ms <= apply->now ? published_ms : 0, letter.attempts};
        return RK_OK;
    }
    const struct rk_late_job late = rk_job_find_late(machine, &parsed);
    struct rk_job *job = late.job;
    if (job == NULL || job->state != RK_JOB_DEAD) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &job->object);
    if (status != RK_OK) return status;
    if (late.topic != topic || rk_object_has(machine, job->number)) {
        job->state = RK_JOB_REMOVED;
        return job->is_pinned ? rk_job_letter_ended(machine, apply, job->number) : RK_OK;
    }
    *out = (struct rk_job_identity){job->number, job->published_ms, job->attempts};
    if (job->keep_ms == 0) return rk_job_remove(machine, job);
    status = rk_job_evictable_leave(machine, job, false);
    if (status != RK_OK) return status;
    rk_timer_stop(machine, &job->object);
    job->state = RK_JOB_LIVE;
    job->ended_ms = job->released_ms = job->incarnation = job->ordinal = 0;
    return rk_job_text_set(machine, job, RK_JOB_ROUTE, RK_SLICE_EMPTY);
}
