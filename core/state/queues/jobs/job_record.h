/* job_record.h - how the files of this directory change a job record.
 *
 * A function that changes a job expects that rk_object_touch was called for it. Each one
 * that returns a status can fail with RK_ENOMEM. */
#ifndef RK_STATE_JOB_RECORD_H
#define RK_STATE_JOB_RECORD_H

#include "state/queues/jobs/jobs.h"

/* Whether the job has gone to a dead_topic. */
static inline bool rk_job_has_route(const struct rk_job *job)
{
    return job->text_sizes[RK_JOB_ROUTE] != 0;
}

/* Whether a nack ended the last delivery of such a job. */
static inline bool rk_job_is_nacked(const struct rk_job *job)
{
    const struct rk_slice route = rk_job_text(job, RK_JOB_ROUTE);
    return route.size != 0 && route.data[route.size - 1] == 0;
}

/* Whether the record only holds progress, and goes when its job ends. */
static inline bool rk_job_is_transient(const struct rk_job *job)
{
    return job->keep_ms == 0 && job->state == RK_JOB_LIVE && !rk_job_has_route(job);
}

/* Whether the job is in rk_queues.ended_jobs. */
static inline bool rk_job_is_evictable(const struct rk_job *job)
{
    return job->state != RK_JOB_LIVE && !job->is_pinned;
}

/* `id` is the object ID from a snapshot, or 0. RK_EPROTO: the number is in use. */
RK_MUST_CHECK enum rk_status rk_job_create(struct rk_machine *machine, uint64_t number,
                                           uint64_t id, struct rk_job **out);
void rk_job_free(struct rk_object *object);

/* The job takes over the caller's reference to the blob. */
void rk_job_text_take(struct rk_machine *machine, struct rk_job *job,
                      enum rk_job_text which, uint8_t *blob, size_t size);
/* Stores a copy of the text. */
RK_MUST_CHECK enum rk_status rk_job_text_set(struct rk_machine *machine, struct rk_job *job,
                                             enum rk_job_text which, struct rk_slice text);
/* Stores the tenant of its message, unless the job has it. This touches the job. */
RK_MUST_CHECK enum rk_status rk_job_note_tenant(struct rk_machine *machine,
                                                struct rk_job *job, struct rk_slice tenant);
/* Stores the request's value. One request can give megabytes to a thousand jobs, so they
 * share one copy. */
RK_MUST_CHECK enum rk_status rk_job_value_set(struct rk_machine *machine,
                                              struct rk_apply *apply, struct rk_job *job,
                                              enum rk_job_text which);

/* Takes the job out of the evictable ones before its state changes, and pins or unpins it.
 */
RK_MUST_CHECK enum rk_status rk_job_evictable_leave(struct rk_machine *machine,
                                                    struct rk_job *job, bool pins);
/* Adds the job to them, and evicts the oldest. This can free the job. */
RK_MUST_CHECK enum rk_status rk_job_evictable_join(struct rk_machine *machine,
                                                   struct rk_apply *apply,
                                                   struct rk_job *job);
#endif
