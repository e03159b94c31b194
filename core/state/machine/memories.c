#include "state/machine/memories.h"

#include "state/idempotency/dedup.h"
#include "state/fences/fences.h"
#include "state/queues/jobs.h"

enum { STEPS = 500 }; /* objects that one entry of the log removes */

static uint64_t less(uint64_t bytes, uint64_t by)
{
    return bytes > by ? bytes - by : 0;
}

bool rk_memories_can_give(const struct rk_machine *machine)
{
    return machine->queues->ended_bytes != 0 ||
           rk_fences_can_give(machine, machine->time_ms) ||
           rk_answers_can_give(machine, machine->time_ms);
}

enum rk_status rk_memories_give(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_queues *queues = machine->queues;
    uint64_t wanted = apply->request->number;
    uint32_t steps = rk_machine_step(machine, STEPS);
    uint64_t before = queues->ended_bytes;
    enum rk_status status = rk_jobs_give(machine, less(before, wanted), &steps);
    wanted = less(wanted, before - queues->ended_bytes);
    before = queues->fences.bytes;
    if (status == RK_OK)
        status = rk_fences_give(machine, apply->now, less(before, wanted), &steps);
    wanted = less(wanted, before - queues->fences.bytes);
    if (status == RK_OK)
        status = rk_answers_give(machine, apply->now, less(machine->dedup_bytes, wanted),
                                 &steps);
    return status;
}
