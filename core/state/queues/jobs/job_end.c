/* The end of a job, and the retention of its record.
 *
 * Every job ends in rk_job_end, which notifies its job set or the source of its dead
 * letter. The record stays for keep_ms. The records of a group share RK_JOBS_ENDED bytes,
 * and the oldest are evicted above that. */
#include "state/queues/jobs/job_record.h"

#include "base/assert.h"
#include "state/queues/jobs/letters.h"

enum rk_status rk_jobs_give(struct rk_machine *machine, uint64_t room, uint32_t *steps)
{
    struct rk_queues *queues = machine->queues;
    enum rk_status status = RK_OK;
    for (; status == RK_OK && queues->ended_bytes > room && *steps > 0; (*steps)--)
        status = rk_job_remove(machine,
                               RK_CONTAINER(queues->ended_jobs.next, struct rk_job, ended));
    return status;
}

/* How long the record of an ended job stays. */
static uint64_t retention_ms(const struct rk_machine *machine, const struct rk_job *job)
{
    uint64_t least_ms = 0;
    if (rk_job_has_route(job) && machine->version >= RK_LIFECYCLE_VERSION)
        least_ms = RK_DEAD_JOB_MS;
    else if (rk_job_has_route(job) && (job->state != RK_JOB_DEAD || !rk_job_is_nacked(job)))
        least_ms = RK_LATE_ACK_MS;
    return job->keep_ms > least_ms ? job->keep_ms : least_ms;
}

/* The records of dead letters outlive their keep_ms, but not at the expense of a smaller
 * topic. */
static enum rk_status evict_overstayed(struct rk_machine *machine, uint64_t now,
                                       const struct rk_job *newest)
{
    struct rk_queues *queues = machine->queues;
    enum rk_status status = RK_OK;
    while (status == RK_OK && queues->ended_bytes > RK_JOBS_ENDED) {
        struct rk_job *oldest = RK_CONTAINER(queues->ended_jobs.next, struct rk_job, ended);
        if (oldest->ended_ms + oldest->keep_ms > now ||
            rk_job_topic_bytes(machine, rk_job_text(oldest, RK_JOB_TOPIC)) <=
                rk_job_topic_bytes(machine, rk_job_text(newest, RK_JOB_TOPIC)))
            break;
        status = rk_job_remove(machine, oldest);
    }
    return status;
}

enum rk_status rk_job_evictable_leave(struct rk_machine *machine, struct rk_job *job,
                                      bool pins)
{
    if (rk_job_is_evictable(job)) machine->queues->ended_bytes -= job->object.bytes;
    rk_job_ended_remove(job);
    return job->is_pinned != pins ? rk_job_pin(machine, job, pins) : RK_OK;
}

enum rk_status rk_job_evictable_join(struct rk_machine *machine, struct rk_apply *apply,
                                     struct rk_job *job)
{
    struct rk_queues *queues = machine->queues;
    enum rk_status status = RK_OK;
    queues->ended_bytes += job->object.bytes;
    rk_job_ended_insert(queues, job);
    if (machine->version >= RK_LIFECYCLE_VERSION)
        status = evict_overstayed(machine, apply->now, job);
    if (status != RK_OK) return status;

    /* A topic with many jobs displaces its own, and not those of other topics. */
    struct rk_slice topic = rk_job_text(job, RK_JOB_TOPIC);
    if (machine->version >= RK_RESOURCES_VERSION && queues->ended_bytes > RK_JOBS_ENDED &&
        rk_job_topic_bytes(machine, topic) > RK_JOBS_ENDED / 16) {
        status = rk_jobs_evict(machine, topic, queues->ended_bytes - RK_JOBS_ENDED, job);
        if (status != RK_OK) return status;
    }
    uint32_t steps = UINT32_MAX;
    return rk_jobs_give(machine, RK_JOBS_ENDED, &steps);
}

/* It may free the job. */
static enum rk_status record_close(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_job *job, enum rk_job_state state)
{
    if (rk_job_is_transient(job)) return rk_job_remove(machine, job);
    /* In <topic>/dead, the message has the state, and the record lasts as long as it does.
     */
    if (state == RK_JOB_DEAD && !rk_job_has_route(job)) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &job->object);
    if (status == RK_OK && state == RK_JOB_DONE && job->keep_ms != 0)
        status = rk_job_value_set(machine, apply, job, RK_JOB_RESULT);
    if (status != RK_OK) return status;
    bool pins = state == RK_JOB_DEAD && machine->version >= RK_JOBSETS_VERSION &&
                !rk_job_is_dropped(job);
    status = rk_job_evictable_leave(machine, job, pins);
    if (status != RK_OK) return status;
    job->state = (uint8_t)state;
    job->ended_ms = apply->now;
    rk_timer_start_at(machine, &job->object, apply->now + retention_ms(machine, job));
    return pins ? RK_OK : rk_job_evictable_join(machine, apply, job);
}

static enum rk_ending ending_of(enum rk_job_state state)
{
    if (state == RK_JOB_DONE) return RK_ENDING_DONE;
    return state == RK_JOB_DEAD ? RK_ENDING_DEAD : RK_ENDING_REMOVED;
}

static enum rk_status follow_tie(struct rk_machine *machine, struct rk_apply *apply,
                                 const struct rk_job_ref *job, enum rk_ending ending)
{
    const struct rk_tie tie = rk_job_tie(machine, job);
    enum rk_status status = RK_OK;
    if (ending != RK_ENDING_DEAD && !job->is_forwarded) {
        status = rk_notice_add(apply, job->topic, tie, ending == RK_ENDING_REMOVED);
        if (status == RK_OK) status = rk_notice_add_step(apply, job, tie);
    }
    return status == RK_OK ? machine->queues->sets->ended(machine, apply, job, tie, ending)
                           : status;
}

enum rk_status rk_job_end(struct rk_machine *machine, struct rk_apply *apply,
                          struct rk_job_ref job, enum rk_job_state state)
{
    RK_ASSERT(state != RK_JOB_LIVE);
    if (job.topic->outbox != NULL) return RK_OK; /* its entries are not jobs */
    struct rk_message *hot = job.message.hot;
    enum rk_status status = hot != NULL ? rk_dedup_release(machine, hot) : RK_OK;
    if (job.message.run != NULL) status = rk_slot_release_unique(machine, job.message);
    bool is_plain = hot != NULL && hot->source_size == 0 && job.topic->jobsets.all == 0 &&
                    !job.topic->is_dead && rk_message_tag(hot, RK_HEADER_STEP).size == 0;
    if (status == RK_OK && !is_plain)
        status = follow_tie(machine, apply, &job, ending_of(state));
    struct rk_job *record = rk_job_find(machine, job.number);
    if (status == RK_OK && record != NULL && rk_ref_exists(job.message))
        status =
            rk_job_note_tenant(machine, record, rk_ref_tenant_name(machine, job.message));
    if (status == RK_OK && record != NULL &&
        (record->state == RK_JOB_LIVE || !rk_ref_exists(job.message)))
        status = record_close(machine, apply, record, state);

    const struct rk_machine_output *output = apply->output;
    const struct rk_delivery_id id = {job.topic->slot, machine->history, job.number,
                                      hot != NULL ? hot->attempt : 0};
    if (status == RK_OK && output != NULL && output->job_ended != NULL)
        output->job_ended(output->context, &id, ending_of(state));
    return status;
}
