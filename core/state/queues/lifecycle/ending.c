#include "state/queues/lifecycle/ending.h"

#include "base/assert.h"

enum rk_status rk_job_end(struct rk_machine *machine, struct rk_apply *apply,
                          struct rk_job_ref job, enum rk_job_state state)
{
    RK_ASSERT(state != RK_JOB_LIVE);
    if (job.topic->outbox != NULL) return RK_OK; /* its entries are not jobs */
    struct rk_job *record = rk_job_find(machine, job.number);
    enum rk_status status = RK_OK;
    if (record != NULL && (record->state == RK_JOB_LIVE || !rk_ref_exists(job.message)))
        status = rk_job_close(machine, apply, record, state);
    if (status == RK_OK && job.message.hot != NULL)
        status = rk_dedup_release(machine, job.message.hot);
    if (status == RK_OK && job.message.run != NULL)
        status = rk_slot_release_unique(machine, job.message);

    const struct rk_machine_output *output = apply->output;
    const struct rk_delivery_id id = {job.topic->slot, machine->history, job.number, 0};
    if (status == RK_OK && output != NULL && output->job_ended != NULL)
        output->job_ended(output->context, &id);
    return status;
}
