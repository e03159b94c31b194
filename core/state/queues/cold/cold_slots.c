/* What happens to a cold message without its record: it becomes ready, or it is removed. */
#include "state/queues/cold/cold.h"

#include "state/kernel/meter.h"
#include "state/queues/tenants/flow.h"
#include "state/queues/outbox/outbox_queue.h"
#include "state/queues/jobs/jobs.h"

/* NULL if the topic has no flow. The tenant of a purged run may be gone. */
static struct rk_tenant *tenant_of(const struct rk_machine *machine,
                                   const struct rk_lane *lane)
{
    const struct rk_topic *topic = lane->run->topic;
    if (lane->tenant_id == 0) return rk_tenant_find(topic, RK_SLICE_EMPTY);
    struct rk_tenant *tenant =
        (void *)rk_object_find(machine, RK_OBJECT_TENANT, lane->tenant_id);
    if (tenant == NULL || tenant->flow != topic->flow || tenant->node.key.size == 0)
        return NULL;
    rk_tenant_refresh(tenant);
    return tenant;
}

struct rk_tenant *rk_ref_tenant(const struct rk_machine *machine, struct rk_ref ref)
{
    return ref.hot != NULL ? rk_tenant_find(ref.hot->topic, rk_message_tenant(ref.hot))
                           : tenant_of(machine, rk_slot_lane(ref));
}

struct rk_slice rk_ref_tenant_name(const struct rk_machine *machine, struct rk_ref ref)
{
    if (ref.hot != NULL) return rk_message_tenant(ref.hot);
    const struct rk_tenant *tenant = tenant_of(machine, rk_slot_lane(ref));
    return tenant != NULL ? tenant->node.key : RK_SLICE_EMPTY;
}

bool rk_ref_has_tenant(const struct rk_machine *machine, struct rk_ref ref,
                       struct rk_slice name)
{
    return rk_slice_is_equal(rk_ref_tenant_name(machine, ref), name);
}

static struct rk_ready *ready_of(struct rk_ref ref, struct rk_tenant *tenant)
{
    return tenant != NULL ? tenant->ready : &ref.run->topic->ready;
}

/* sign is 1 to add the message to the counts of its topic and tenant, or UINT64_MAX. */
static void count(struct rk_ref ref, struct rk_tenant *tenant, uint64_t sign)
{
    struct rk_topic *topic = ref.run->topic;
    uint64_t cost = rk_run_cost(ref.run, ref.slot);
    rk_topic_count(topic, tenant, rk_ref_state(ref), sign, cost);
    rk_outbox_count_retained(topic, ref, sign);
    if (rk_slot_lane(ref)->tenant_id != 0 && tenant != NULL) tenant->cold_count += sign;
    topic->cold.count += sign;
    topic->cold.bytes += sign * cost;
}

/* Adds the message to the ready ones if it may be delivered and is not there yet. */
static void offer(struct rk_ref ref, struct rk_tenant *tenant)
{
    uint8_t flags = ref.run->flags[ref.slot];
    if ((flags & (RK_SLOT_DELAYED | RK_SLOT_POPPABLE)) != 0) return;
    if ((flags & RK_SLOT_GROUP) != 0) {
        struct rk_digest digest = ref.run->groups[ref.slot].digest;
        if (rk_ref_order(rk_group_next(ref.run->topic, digest, 0)) < rk_ref_order(ref) ||
            rk_group_is_paused(ref.run->topic, digest))
            return;
    }
    rk_ready_insert_cold(ready_of(ref, tenant), rk_slot_lane(ref), ref.slot);
}

enum rk_status rk_run_activate(struct rk_machine *machine, struct rk_run *run)
{
    struct rk_topic *topic = run->topic;
    if (rk_run_is_purged(run)) return RK_OK;
    for (uint32_t slot = 0; slot < run->count; slot++) {
        if (run->flags[slot] == 0) continue;
        const struct rk_ref ref = {NULL, run, slot};
        const struct rk_lane *lane = rk_slot_lane(ref);
        struct rk_tenant *tenant = NULL;
        if (topic->flow != NULL || lane->tenant_id != 0) {
            tenant = tenant_of(machine, lane);
            if (tenant == NULL) return RK_EPROTO;
            if (lane->tenant_id != 0 && rk_tenant_message_count(tenant) == 0)
                tenant->flow->active_count++;
        }
        count(ref, tenant, 1);
        offer(ref, tenant);
        if (tenant != NULL) rk_tenant_schedule(tenant);
    }
    return RK_OK;
}

void rk_slot_unblock(struct rk_machine *machine, struct rk_apply *apply, struct rk_ref ref)
{
    if (rk_run_is_purged(ref.run)) return;
    struct rk_tenant *tenant = tenant_of(machine, rk_slot_lane(ref));
    uint8_t before = ref.run->flags[ref.slot];
    offer(ref, tenant);
    if (ref.run->flags[ref.slot] == before) return;
    if (tenant != NULL) rk_tenant_schedule(tenant);
    rk_topic_tell_ready(apply, ref.run->topic);
}

enum rk_status rk_slot_release_unique(struct rk_machine *machine, struct rk_ref ref)
{
    enum rk_status status = rk_object_touch(machine, &ref.run->object);
    if (status != RK_OK || (ref.run->flags[ref.slot] & RK_SLOT_UNIQUE) == 0) return status;
    rk_tree_remove(&machine->queues->cold.uniques, &ref.run->uniques[ref.slot].node,
                   rk_cold_unique_key);
    ref.run->flags[ref.slot] &= (uint8_t)~RK_SLOT_UNIQUE;
    return RK_OK;
}

/* Subtracts the message from its run and its segment. */
static void vacate(struct rk_machine *machine, struct rk_ref ref)
{
    struct rk_run *run = ref.run;
    uint64_t cost = rk_run_cost(run, ref.slot);
    if ((run->flags[ref.slot] & RK_SLOT_DEAD_LETTER) != 0 && --run->dead_letter_count == 0)
        rk_span_remove(&run->topic->cold.runs, &run->dead_letters);
    run->flags[ref.slot] = 0;
    run->live_count--;
    run->live_bytes -= cost;
    rk_meter_subtract(machine, &run->object, (struct rk_account){cost, 1});
    run->segment->live_count--;
    run->segment->live_weight -= rk_cold_weight(1, cost);
    machine->queues->cold.live_weight -= rk_cold_weight(1, cost);
}

enum rk_status rk_slot_clear(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_ref ref)
{
    struct rk_run *run = ref.run;
    struct rk_topic *topic = run->topic;
    struct rk_lane *lane = rk_slot_lane(ref);
    struct rk_tenant *tenant = tenant_of(machine, lane);
    enum rk_status status = rk_slot_release_unique(machine, ref);
    if (status != RK_OK) return status;
    uint8_t flags = run->flags[ref.slot];
    if (!rk_run_is_purged(run)) {
        if ((flags & RK_SLOT_POPPABLE) != 0)
            rk_ready_remove_cold(ready_of(ref, tenant), lane, ref.slot);
        count(ref, tenant, UINT64_MAX);
        if (tenant != NULL) rk_tenant_schedule(tenant);
        if (lane->tenant_id != 0 && tenant != NULL && rk_tenant_message_count(tenant) == 0)
            tenant->flow->active_count--;
    }
    vacate(machine, ref);
    if ((flags & RK_SLOT_GROUP) != 0) {
        struct rk_cold_key *key = &run->groups[ref.slot];
        rk_tree_remove(&topic->cold.groups, &key->node, rk_cold_group_key);
        status = rk_group_unblock(machine, apply, topic, key->digest);
    }
    if (status == RK_OK && run->live_count == 0) status = rk_run_remove(machine, run);
    return status == RK_OK && tenant != NULL ? rk_tenant_release(machine, tenant) : status;
}

enum rk_status rk_ref_remove(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_ref ref)
{
    if (ref.hot != NULL) return rk_message_remove(machine, apply, ref.hot);
    enum rk_status status = rk_job_end(machine, apply, rk_job_at(ref), RK_JOB_REMOVED);
    return status == RK_OK ? rk_slot_clear(machine, apply, ref) : status;
}

enum rk_status rk_run_sweep(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_ref first, uint32_t *steps_left)
{
    enum rk_status status = RK_OK;
    uint32_t left = first.run->live_count; /* the last one frees the run */
    for (struct rk_ref ref = first; status == RK_OK && left > 0 && *steps_left > 0;
         ref.slot++) {
        if (ref.run->flags[ref.slot] == 0) continue;
        left--;
        --*steps_left;
        status = rk_ref_remove(machine, apply, ref);
    }
    return status;
}

/* --- timers */

/* When the timer of a hot message would expire, or UINT64_MAX. */
static uint64_t due_at(const struct rk_machine *machine, const struct rk_run *run,
                       uint32_t slot)
{
    if (run->flags[slot] == 0) return UINT64_MAX;
    if ((run->flags[slot] & RK_SLOT_DELAYED) != 0)
        return rk_run_ready_at(machine, run, slot);
    uint64_t expires_at = rk_run_expires_at(run, slot);
    return expires_at != 0 ? expires_at : UINT64_MAX;
}

/* Makes the floor of a block exact. Returns whether it was exact already. */
static bool raise_floor(const struct rk_machine *machine, struct rk_run *run,
                        uint32_t block)
{
    uint64_t before = run->due_floors[block], earliest = UINT64_MAX;
    uint32_t end = (block + 1) * RK_RUN_BLOCK_SLOTS;
    for (uint32_t slot = end - RK_RUN_BLOCK_SLOTS; slot < end && slot < run->count;
         slot++) {
        uint64_t at = due_at(machine, run, slot);
        if (at < earliest) earliest = at;
    }
    run->due_floors[block] = earliest;
    return earliest == before;
}

/* Floors differ between nodes, but the timer is replicated, so it needs the exact minimum.
 * It is not updated when a message leaves, so it may find nothing to do. */
void rk_run_start_timer(struct rk_machine *machine, struct rk_run *run)
{
    uint32_t lowest;
    do {
        lowest = 0;
        for (uint32_t block = 1; block < rk_run_block_count(run); block++)
            if (run->due_floors[block] < run->due_floors[lowest]) lowest = block;
    } while (!raise_floor(machine, run, lowest));
    if (run->due_floors[lowest] != UINT64_MAX)
        rk_timer_start_at(machine, &run->object, run->due_floors[lowest]);
}

enum rk_status rk_run_calendar_moved(struct rk_machine *machine, struct rk_object *object,
                                     struct rk_calendar_step step)
{
    struct rk_run *run = RK_CONTAINER(object, struct rk_run, object);
    const uint8_t waiting = RK_SLOT_DELAYED | RK_SLOT_CALENDAR;
    uint32_t slot = 0;
    (void)step;
    while (slot < run->count && (run->flags[slot] & waiting) != waiting)
        slot++;
    if (slot == run->count || rk_run_is_purged(run)) return RK_OK;
    enum rk_status status = rk_object_touch(machine, object);
    memset(run->due_floors, 0, rk_run_block_count(run) * sizeof(*run->due_floors));
    rk_run_start_timer(machine, run);
    return status;
}

static enum rk_status end_delay(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_ref ref)
{
    struct rk_tenant *tenant = tenant_of(machine, rk_slot_lane(ref));
    if (rk_slot_lane(ref)->requeue_order == RK_ORDER_WAITING) {
        rk_slot_lane(ref)->requeue_order = rk_ref_order(ref);
        enum rk_status status = rk_tenant_refund(machine, tenant);
        if (status != RK_OK) return status;
    }
    count(ref, tenant, UINT64_MAX);
    ref.run->flags[ref.slot] &= (uint8_t)~RK_SLOT_DELAYED;
    if (rk_slot_lane(ref)->requeue_order == RK_ORDER_SNOOZED)
        rk_slot_lane(ref)->requeue_order = ++ref.run->topic->order;
    count(ref, tenant, 1);
    rk_job_announce(apply, ref.run->topic, rk_ref_number(ref));
    rk_slot_unblock(machine, apply, ref);
    return RK_OK;
}

enum rk_status rk_run_due(struct rk_machine *machine, struct rk_apply *apply,
                          struct rk_object *object)
{
    struct rk_run *run = RK_CONTAINER(object, struct rk_run, object);
    const uint32_t steps_max = rk_machine_step(machine, RK_PURGE_SLICE);
    if (rk_run_is_purged(run)) return RK_OK;
    if (apply->cold_steps >= steps_max) { /* left to a later entry */
        rk_timer_start_at(machine, object, apply->now);
        return RK_OK;
    }
    enum rk_status status = rk_object_touch(machine, &run->topic->object);
    for (uint32_t slot = 0; slot < run->count && apply->cold_steps < steps_max; slot++) {
        const struct rk_ref ref = {NULL, run, slot};
        if (status != RK_OK) return status;
        if (run->due_floors[slot / RK_RUN_BLOCK_SLOTS] > apply->now) {
            slot |= RK_RUN_BLOCK_SLOTS - 1; /* continues with the next block */
            continue;
        }
        if (due_at(machine, run, slot) > apply->now) continue;
        apply->cold_steps++;
        if (!rk_ref_is_expired(ref, apply->now)) {
            status = end_delay(machine, apply, ref);
            continue;
        }
        status = rk_topic_count_expired(machine, run->topic);
        if (status != RK_OK) return status;
        if (run->live_count == 1) return rk_ref_remove(machine, apply, ref);
        status = rk_ref_remove(machine, apply, ref);
    }
    rk_run_start_timer(machine, run);
    return status;
}
