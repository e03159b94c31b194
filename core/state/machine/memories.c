#include "state/machine/memories.h"

#include "state/caches/caches.h"
#include "state/idempotency/dedup.h"
#include "state/fences/fences.h"
#include "state/queues/jobs.h"

enum { STEPS = 500 }; /* objects that one entry of the log removes */

static uint64_t less(uint64_t bytes, uint64_t by)
{
    return bytes > by ? bytes - by : 0;
}

static bool can_evict_records(const struct rk_machine *machine)
{
    return machine->queues->ended_bytes != 0 ||
           rk_fences_can_give(machine, machine->time_ms) ||
           rk_answers_can_give(machine, machine->time_ms);
}

static enum rk_status evict_records(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_queues *queues = machine->queues;
    uint64_t wanted = apply->request->number;
    uint32_t steps = rk_machine_step(machine, STEPS);
    uint64_t before = queues->ended_bytes;
    enum rk_status status = rk_jobs_give(machine, less(before, wanted), &steps);
    wanted = less(wanted, before - queues->ended_bytes);
    before = machine->fences->bytes;
    if (status == RK_OK)
        status = rk_fences_give(machine, apply->now, less(before, wanted), &steps);
    wanted = less(wanted, before - machine->fences->bytes);
    if (status == RK_OK)
        status = rk_answers_give(machine, apply->now, less(machine->dedup_bytes, wanted),
                                 &steps);
    return status;
}

enum rk_status rk_memories_evict(struct rk_machine *machine, struct rk_apply *apply)
{
    apply->reply->ok = true;
    return apply->request->keys.count == 0 ? evict_records(machine, apply)
                                           : rk_caches_evict(machine, apply);
}

bool rk_machine_make_room(struct rk_machine *machine, uint64_t keep, uint64_t bytes,
                          struct rk_buf *out)
{
    struct rk_slice names[RK_EVICT_CACHES_MAX];
    struct rk_request request = {.op = RK_OP_EVICT, .number = bytes, .is_bulk = true};
    if (machine->version < 4 || bytes == 0) return false;
    if (!can_evict_records(machine)) {
        uint64_t evictable = rk_machine_evictable_bytes(machine);
        if (evictable <= keep) return false;
        if (bytes > evictable - keep) request.number = evictable - keep;
        request.keys = (struct rk_strings){names, rk_caches_to_evict(machine, names)};
        if (request.keys.count == 0) return false;
        RK_SET(&request, KEYS);
    }
    RK_SET(&request, NUMBER);
    rk_request_encode(out, &request);
    return true;
}
