/* jobset.open, jobset.seal, jobset.retain and jobset.cancel. */
#include "state/jobsets/jobsets.h"

#include "api/contracts/outbox.h"
#include "state/outbox/outboxes.h"

bool rk_jobset_refuses_fanout(const struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_source *source = rk_source_find(machine, apply->request->topic);
    if (source == NULL || source->routes.count == 0) return false;
    (void)rk_refuse(apply->reply, RK_ERROR(JOBSET_FANOUT));
    return true;
}

struct rk_jobset *rk_jobset_expect(const struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    bool is_seal = request->op == RK_OP_JOBSET_SEAL;
    const char *field = is_seal ? "name" : "jobset";
    const char *position_field = is_seal ? "added" : "jobset_offset";
    struct rk_jobset *set =
        rk_jobset_find(machine, request->topic, is_seal ? request->name : request->jobset);
    if (set == NULL ||
        (request->incarnation != 0 && request->incarnation != set->incarnation))
        (void)rk_refuse(apply->reply, RK_ERROR_IN(JOBSET_UNKNOWN, field));
    else if (rk_jobset_is_stopped(set))
        (void)rk_refuse(apply->reply, RK_ERROR_IN(JOBSET_ENDED, field));
    else if ((RK_HAS(request, ADDED) || RK_HAS(request, JOBSET_OFFSET)) &&
             (request->jobset_keys.count != 0 ? request->added > set->added
                                              : request->added != set->added))
        (void)rk_refuse(apply->reply, RK_ERROR_IN(JOBSET_ADDED, position_field),
                        (unsigned long long)set->added, (unsigned long long)request->added);
    else
        return set;
    return NULL;
}

/* It follows the time, so that it stays unique after a restore or a migration. */
static uint64_t next_incarnation(const struct rk_machine *machine, struct rk_slice topic)
{
    uint64_t incarnation = machine->time_ms * 1000 + machine->object_id % 1000 + 1;
    while (rk_jobset_find_incarnation(machine, topic, incarnation) != NULL)
        incarnation++;
    return incarnation;
}

static enum rk_status create(struct rk_jobset **out, struct rk_machine *machine,
                             struct rk_apply *apply, uint64_t fingerprint)
{
    const struct rk_request *request = apply->request;
    uint8_t key[RK_JOBSET_KEY_MAX];
    struct rk_name_node *dropped = rk_names_find(
        &machine->jobsets->names, rk_jobset_key(key, request->topic, request->name));
    struct rk_topic *topic = rk_topic_find(machine, request->topic);
    enum rk_status status =
        topic == NULL ? rk_topic_enter(machine, request->topic, 0, &topic) : RK_OK;
    if (status == RK_OK && dropped != NULL)
        status = rk_jobset_delete(machine, apply,
                                  RK_CONTAINER(dropped, struct rk_jobset, name_node));

    struct rk_content content = {
        .name = request->topic,
        .key = request->name,
        .jobset = {.incarnation = next_incarnation(machine, request->topic),
                   .fingerprint = fingerprint,
                   .tenant = request->tenant,
                   .ttl_ms = request->ttl_ms,
                   .keep_ms = request->keep_ms,
                   .created_at = apply->now,
                   .expires_at = apply->now + request->ttl_ms}};
    for (int step = 0; step < RK_JOBSET_STEPS; step++) {
        if (rk_jobset_step_of(request, step) == NULL) continue;
        rk_buf_reset(&machine->scratch);
        rk_message_encode(&machine->scratch, rk_jobset_step_of(request, step));
        if (machine->scratch.is_failed) return RK_ENOMEM;
        content.jobset.steps[step] =
            rk_arena_copy(apply->arena, rk_buf_slice(&machine->scratch));
        if (content.jobset.steps[step].size == 0) return RK_ENOMEM;
    }
    if (status == RK_OK) status = rk_jobset_enter(out, machine, &content, topic, 0);
    if (status != RK_OK) return status;
    (*out)->origin = (uint32_t)request->checksum;
    return rk_jobset_settle(machine, apply, *out);
}

static enum rk_status open_set(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_jobset *set = rk_jobset_find_reopened(machine, request, apply->now);
    uint64_t fingerprints[RK_FINGERPRINTS];
    uint32_t first = machine->version >= RK_COMPOSITION_VERSION ? 0 : RK_FINGERPRINTS - 1;
    rk_jobset_fingerprints(fingerprints, request);
    if (set != NULL && request->tenant.size != 0 && set->tenant_size != 0 &&
        !rk_slice_is_equal(request->tenant, rk_jobset_tenant(set)))
        return rk_refuse(apply->reply, RK_ERROR(JOBSET_TENANT));
    bool has_same_steps = set == NULL || fingerprints[0] == 0;
    for (uint32_t i = first; !has_same_steps && i < RK_FINGERPRINTS; i++)
        has_same_steps = fingerprints[i] == set->fingerprint;
    if (!has_same_steps) return rk_refuse(apply->reply, RK_ERROR(JOBSET_STEPS));
    if (set == NULL) {
        if (!rk_jobset_topic_is_valid(request->topic))
            return rk_refuse(apply->reply, RK_ERROR(JOBSET_TOPIC));
        if (rk_jobset_refuses_fanout(machine, apply)) return RK_OK;
        if (rk_jobset_is_marked(machine, request->topic, request->name, apply->now))
            return rk_refuse(apply->reply, RK_ERROR(JOBSET_EVICTED));
        enum rk_status status = create(&set, machine, apply, fingerprints[first]);
        if (status != RK_OK) return status;
        apply->reply->created = true;
    }
    return rk_jobset_show(apply->reply, machine, set, apply->arena);
}

static enum rk_status seal(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_jobset *set = rk_jobset_expect(machine, apply);
    enum rk_status status = RK_OK;
    if (set == NULL) return RK_OK;
    if (set->state == RK_JOBSET_OPEN) {
        status = rk_jobset_change(machine, apply, set, RK_JOBSET_RUNNING);
        set->digest = apply->request->checksum;
    }
    return status == RK_OK ? rk_jobset_show(apply->reply, machine, set, apply->arena)
                           : status;
}

static enum rk_status retain(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_jobset *set =
        rk_jobset_find(machine, apply->request->topic, apply->request->name);
    if (set == NULL) return rk_refuse(apply->reply, RK_ERROR_IN(JOBSET_UNKNOWN, "name"));
    enum rk_status status = rk_object_touch(machine, &set->object);
    if (status == RK_OK) status = rk_set_owners_note(machine, apply, set);
    if (status != RK_OK) return status;
    uint64_t until_ms = apply->now + apply->request->ttl_ms;
    uint32_t retainer = rk_jobset_retainer(apply->request->owner);
    if (set->retained_ms <= apply->now || set->retainer == RK_RETAINER_ANY)
        set->retainer = retainer;
    if (set->retainer == retainer || set->retained_ms < until_ms)
        set->retained_ms = until_ms;
    if (set->retainer != retainer && retainer != RK_RETAINER_ANY)
        set->retainer = RK_RETAINERS_SEVERAL;
    apply->reply->ok = true;
    return rk_jobset_settle(machine, apply, set);
}

static enum rk_status change_keep(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_jobset *set)
{
    enum rk_status status = rk_object_touch(machine, &set->object);
    set->expires_ms = apply->now + apply->request->keep_ms;
    set->is_released = machine->version >= RK_SET_KEYS_VERSION;
    return status == RK_OK ? rk_jobset_settle(machine, apply, set) : status;
}

static enum rk_status cancel(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_jobset *set =
        rk_jobset_find(machine, apply->request->topic, apply->request->name);
    if (set == NULL) return rk_refuse(apply->reply, RK_ERROR_IN(JOBSET_UNKNOWN, "name"));
    bool is_final = rk_jobset_is_stopped(set) ||
                    (set->state == RK_JOBSET_COMPLETE && set->counts[RK_ENDING_DEAD] == 0);
    enum rk_status status =
        is_final ? RK_OK : rk_jobset_change(machine, apply, set, RK_JOBSET_CANCELLED);
    if (status == RK_OK && apply->request->keep_ms != 0)
        status = change_keep(machine, apply, set);
    return status == RK_OK ? rk_jobset_show(apply->reply, machine, set, apply->arena)
                           : status;
}

const struct rk_op_handler rk_jobset_handlers[] = {
    {RK_OP_JOBSET_OPEN, open_set, NULL},
    {RK_OP_JOBSET_SEAL, seal, NULL},
    {RK_OP_JOBSET_RETAIN, retain, NULL},
    {RK_OP_JOBSET_CANCEL, cancel, NULL},
    {RK_OP_SETS_RECLAIM, rk_jobsets_reclaim, NULL},
    {RK_OP_NONE, NULL, NULL},
};
