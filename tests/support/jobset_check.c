#include "jobset_check.h"

#include "state/jobsets/jobsets.h"

static const char *rows_problem(const struct rk_machine *machine, struct rk_jobset *set,
                                const struct rk_topic *topic)
{
    uint32_t counts[RK_ENDINGS] = {0};
    for (struct rk_member_ref at = {set, 0}; at.ordinal < set->total; at.ordinal++) {
        const struct rk_set_row *row = rk_row_at(at);
        const struct rk_delivery_id id = {.slot = topic->slot, .message = row->number};
        const struct rk_ref ref = rk_message_find(machine, &id);
        bool is_queued = rk_ref_exists(ref) && rk_ref_topic(ref) == topic;
        counts[row->ending]++;
        if (row->ending == RK_ENDING_NONE && !is_queued && !rk_topic_has_purged(topic))
            return "a set waits for a job that has left its topic";
        if (row->ending != RK_ENDING_NONE && is_queued && !rk_jobset_is_stopped(set))
            return "a set has counted a job that is still in its topic";
    }
    return memcmp(counts, set->counts, sizeof(counts)) != 0
               ? "the counts of a set do not add up to its jobs"
               : NULL;
}

static const char *state_problem(const struct rk_jobset *set)
{
    bool has_pending = set->counts[RK_ENDING_NONE] != 0;
    if (set->state == RK_JOBSET_RUNNING)
        return has_pending ? NULL : "a set runs without a pending job";
    if (!rk_timer_is_armed(&set->object)) return "a set stays forever";
    if (rk_jobset_is_stopped(set) && !has_pending && set->steps[RK_ON_ABORT].size != 0)
        return "a stopped set still holds on_abort";
    if (set->state != RK_JOBSET_COMPLETE) return NULL;
    if (has_pending) return "a complete set has a pending job";
    if (set->steps[RK_ON_COMPLETE].size != 0 ||
        (set->steps[RK_ON_SUCCESS].size != 0 && set->counts[RK_ENDING_DONE] == set->total))
        return "a set still holds a next step that is due";
    return NULL;
}

const char *jobsets_problem(const struct rk_machine *machine)
{
    rk_list_each (link, &machine->objects) {
        struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (object->kind != RK_OBJECT_JOBSET) continue;
        struct rk_jobset *set = (void *)object;
        const struct rk_topic *topic = rk_jobset_topic(machine, set);
        if (topic == NULL) continue;
        const char *problem = rows_problem(machine, set, topic);
        if (problem == NULL) problem = state_problem(set);
        if (problem != NULL) return problem;
    }
    return NULL;
}
