#include "state/machine/memories.h"

#include "state/caches/caches.h"
#include "state/idempotency/archive.h"
#include "state/idempotency/dedup.h"
#include "state/jobsets/jobsets.h"
#include "state/outbox/outboxes.h"
#include "state/fences/fences.h"
#include "state/queues/jobs/jobs.h"

enum {
    STEPS = 500, /* objects that one entry of the log removes */
    ARCHIVES_MAX = 32,
};

static uint64_t less(uint64_t bytes, uint64_t by)
{
    return bytes > by ? bytes - by : 0;
}

static enum rk_status evict_records(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_queues *queues = machine->queues;
    uint64_t wanted = apply->request->number;
    uint32_t steps = rk_machine_step(machine, STEPS);
    uint64_t before = queues->ended_bytes;
    enum rk_status status = machine->version < RK_RESOURCES_VERSION
                                ? rk_jobs_give(machine, less(before, wanted), &steps)
                                : RK_OK;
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
    const struct rk_request *request = apply->request;
    apply->reply->ok = true;
    if (request->topic.size != 0)
        return rk_jobs_evict(machine, request->topic, request->number, NULL);
    return request->keys.count == 0 ? evict_records(machine, apply)
                                    : rk_caches_evict(machine, apply);
}

static bool evict_request(struct rk_request *request, uint64_t bytes, struct rk_buf *out)
{
    request->op = RK_OP_EVICT;
    request->number = bytes;
    request->is_bulk = true;
    RK_SET(request, NUMBER);
    rk_request_encode(out, request);
    return true;
}

bool rk_machine_evict_caches(struct rk_machine *machine, uint64_t keep, uint64_t bytes,
                             struct rk_buf *out)
{
    struct rk_slice names[RK_EVICT_CACHES_MAX];
    uint64_t excess = less(rk_machine_evictable_bytes(machine), keep);
    if (machine->version < 4 || bytes == 0 || excess == 0) return false;
    struct rk_request request = {.keys = {names, rk_caches_to_evict(machine, names)}};
    RK_SET(&request, KEYS);
    return request.keys.count != 0 &&
           evict_request(&request, bytes < excess ? bytes : excess, out);
}

/* Archives and watermarks go through their timers, which the leader lets expire early. */
bool rk_machine_evict_records(struct rk_machine *machine, uint64_t now, uint64_t keep,
                              uint64_t bytes, struct rk_buf *out)
{
    struct rk_due_in due[STEPS];
    struct rk_request request = {0};
    if (machine->version < 4 || bytes == 0) return false;
    uint32_t count = rk_archives_idle(machine, now, due, ARCHIVES_MAX);
    if (count == 0 && (rk_answers_can_give(machine, now) ||
                       (machine->fences->bytes > keep && rk_fences_can_give(machine, now))))
        return evict_request(&request, bytes, out);
    if (count == 0 && machine->kind_bytes[RK_OBJECT_WATERMARK] > keep)
        count = rk_watermarks_idle(machine, now, due, STEPS);
    request.due = due;
    request.due_count = count;
    if (request.due_count == 0) return false;
    request.op = RK_OP_DUE;
    RK_SET(&request, DUE);
    rk_request_encode(out, &request);
    return true;
}

bool rk_machine_evict_spare_jobs(struct rk_machine *machine, uint64_t bytes,
                                 struct rk_buf *out)
{
    struct rk_request request = {0};
    if (bytes == 0 || !rk_jobs_spare_topic(machine, &request.topic)) return false;
    RK_SET(&request, TOPIC);
    return evict_request(&request, bytes, out);
}

bool rk_machine_evict_jobs(struct rk_machine *machine, uint64_t bytes,
                           rk_name_filter *is_eligible, void *context, struct rk_buf *out)
{
    struct rk_request request = {0};
    struct rk_slice topic;
    if (bytes == 0 || !rk_jobs_largest_topic(machine, is_eligible, context, &topic))
        return false;
    if (machine->version < RK_RESOURCES_VERSION)
        return machine->queues->ended_bytes != 0 && evict_request(&request, bytes, out);
    request.topic = topic;
    RK_SET(&request, TOPIC);
    return evict_request(&request, bytes, out);
}

uint64_t rk_machine_marker_bytes(const struct rk_machine *machine)
{
    return machine->kind_bytes[RK_OBJECT_SET_MARKERS];
}

uint64_t rk_machine_set_bytes(const struct rk_machine *machine, bool retain)
{
    const struct rk_shelved_sets *held = &machine->jobsets->shelved;
    return retain ? held->spare_bytes : held->shrunk_bytes;
}

bool rk_machine_evict_sets(struct rk_machine *machine, bool retain, uint64_t bytes,
                           struct rk_buf *out)
{
    struct rk_request request = {
        .op = RK_OP_SETS_RECLAIM, .number = bytes, .retain = retain};
    if (bytes == 0 || !rk_jobsets_can_reclaim(machine, retain)) return false;
    RK_SET(&request, NUMBER);
    rk_request_encode(out, &request);
    return true;
}
