/* ending.h - inside core/state: the one function through which every job ends. */
#ifndef RK_STATE_ENDING_H
#define RK_STATE_ENDING_H

#include "state/queues/cold.h"
#include "state/queues/jobs.h"

struct rk_job_ref {
    const struct rk_topic *topic;
    uint64_t number;
    struct rk_ref message; /* none: it has gone to a dead_topic */
};

static inline struct rk_job_ref rk_job_at(struct rk_ref message)
{
    return (struct rk_job_ref){rk_ref_topic(message), rk_ref_number(message), message};
}

static inline struct rk_job_ref rk_job_of(struct rk_message *message)
{
    return (struct rk_job_ref){message->topic, message->object.id, {.hot = message}};
}

/* Updates the job's record, frees its unique key and reports the event. The caller then
 * discards or moves the message. RK_JOB_DONE takes the request's value as the result.
 * A job that ended as RK_JOB_DEAD can be redriven, and can end again. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_job_end(struct rk_machine *machine, struct rk_apply *apply,
                                        struct rk_job_ref job, enum rk_job_state state);
#endif
