/* Records the attempts of a job.
 *
 * If a topic has keep_ms, the first delivery of a message creates its job record. The
 * record then follows each attempt: its consumer, its progress and the reason for its
 * failure. Without keep_ms, the first progress creates a record that holds nothing else. */
#include "state/queues/jobs/job_record.h"

/* The touched job of a message, which is new if need be. NULL: its topic keeps none. */
static enum rk_status job_open(struct rk_job **out, struct rk_machine *machine,
                               const struct rk_topic *topic, uint64_t number)
{
    struct rk_job *job = *out = rk_job_find(machine, number);
    bool keeps = topic->settings.keep_ms != 0 && !topic->is_dead;
    if (job != NULL && !rk_job_is_dropped(job)) {
        enum rk_status status = rk_object_touch(machine, &job->object);
        if (status != RK_OK || !rk_job_is_transient(job)) return status;
        if (keeps)
            job->keep_ms = topic->settings.keep_ms;
        else
            *out = NULL;
        return RK_OK;
    }
    *out = NULL;
    /* The message of a dropped job was redriven elsewhere. */
    enum rk_status status = job != NULL ? rk_job_remove(machine, job) : RK_OK;
    if (status != RK_OK || !keeps) return status;
    status = rk_job_create(machine, number, 0, out);
    if (status != RK_OK) return status;
    (*out)->keep_ms = topic->settings.keep_ms;
    return rk_job_text_set(machine, *out, RK_JOB_TOPIC, rk_topic_name(topic));
}

enum rk_status rk_job_cancelled(struct rk_machine *machine, const struct rk_topic *topic,
                                uint64_t number)
{
    struct rk_job *job;
    if (machine->version < RK_WORKERS_VERSION) return RK_OK;
    return job_open(&job, machine, topic, number);
}

enum rk_status rk_job_taken(struct rk_machine *machine, struct rk_apply *apply,
                            const struct rk_message *message)
{
    uint64_t keep_ms = message->topic->settings.keep_ms;
    struct rk_job *job;
    enum rk_status status = job_open(&job, machine, message->topic, message->object.id);
    if (status != RK_OK || job == NULL) return status;
    if (keep_ms != 0) job->keep_ms = keep_ms;
    job->published_ms = message->published_ms;
    job->attempts = message->attempt;
    job->taken_ms = apply->now;
    struct rk_slice consumer = apply->request->consumer;
    if (consumer.size == 0) consumer = apply->command->client;
    status = rk_job_note_tenant(machine, job, rk_message_tenant(message));
    return status == RK_OK ? rk_job_text_set(machine, job, RK_JOB_CONSUMER, consumer)
                           : status;
}

/* Each: varint begin and end in group time, u8 enum rk_try_end, blobs consumer and reason.
 */
static enum rk_status try_add(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_job *job, enum rk_try_end end,
                              struct rk_slice reason)
{
    struct rk_slice old = rk_job_text(job, RK_JOB_TRIED);
    struct rk_buf all;
    struct rk_reader reader;
    uint32_t count = 0;
    size_t starts[RK_JOB_TRIES + 1];
    rk_reader_init(&reader, old);
    for (; rk_reader_left(&reader) != 0 && count <= RK_JOB_TRIES; count++) {
        starts[count] = old.size - rk_reader_left(&reader);
        (void)rk_read_varint(&reader);
        (void)rk_read_varint(&reader);
        (void)rk_read_u8(&reader);
        (void)rk_read_blob(&reader);
        (void)rk_read_blob(&reader);
    }
    size_t from = count == RK_JOB_TRIES ? starts[1] : 0;
    rk_buf_init(&all);
    if (old.size > from) rk_buf_append(&all, old.data + from, old.size - from);
    rk_buf_varint(&all, job->taken_ms);
    rk_buf_varint(&all, apply->now);
    rk_buf_u8(&all, (uint8_t)end);
    rk_buf_blob(&all, rk_job_text(job, RK_JOB_CONSUMER));
    rk_buf_blob(&all, reason);
    enum rk_status status = rk_buf_check(&all);
    if (status == RK_OK)
        status = rk_job_text_set(machine, job, RK_JOB_TRIED, rk_buf_slice(&all));
    rk_buf_fini(&all);
    return status;
}

enum rk_status rk_job_stop_waiting(struct rk_machine *machine, struct rk_message *message)
{
    if (rk_message_header(message, RK_HEADER_WAITING).size == 0) return RK_OK;
    return rk_message_set_header(machine, message,
                                 (struct rk_header){.name = RK_HEADER_WAITING});
}

enum rk_status rk_job_failed(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_message *message, enum rk_try_end end)
{
    struct rk_job *job = rk_job_find(machine, message->object.id);
    enum rk_status status = rk_job_stop_waiting(machine, message);
    if (status != RK_OK || job == NULL || rk_job_is_transient(job)) return status;
    struct rk_slice reason = end == RK_TRY_FAILED ? apply->request->reason : RK_SLICE_EMPTY;
    status = rk_object_touch(machine, &job->object);
    if (status == RK_OK) status = try_add(machine, apply, job, end, reason);
    if (status != RK_OK) return status;
    job->failures = message->failures;
    return rk_job_text_set(machine, job, RK_JOB_REASON, reason);
}

enum rk_status rk_job_refunded(struct rk_machine *machine, const struct rk_message *message)
{
    struct rk_job *job = rk_job_find(machine, message->object.id);
    if (job == NULL) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &job->object);
    if (status == RK_OK) job->failures = message->failures;
    return status;
}

enum rk_status rk_queue_progress_one(struct rk_machine *machine, struct rk_apply *apply,
                                     struct rk_message *message)
{
    struct rk_job *job = rk_job_find(machine, message->object.id);
    if (job == NULL && machine->version < RK_CONTROLS_VERSION) return RK_OK;
    bool is_new = job == NULL;
    enum rk_status status = is_new ? rk_job_create(machine, message->object.id, 0, &job)
                                   : rk_object_touch(machine, &job->object);
    if (status == RK_OK && is_new)
        status = rk_job_text_set(machine, job, RK_JOB_TOPIC, rk_topic_name(message->topic));
    rk_job_announce(apply, message->topic, message->object.id);
    return status == RK_OK ? rk_job_value_set(machine, apply, job, RK_JOB_PROGRESS)
                           : status;
}
