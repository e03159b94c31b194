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

/* Compares the sums that decide on evictions with the sets and their rows. */
static const char *sums_problem(const struct rk_machine *machine)
{
    struct rk_shelved_sets of_sets = {0}, of_topics = {0};
    rk_list_each (link, &machine->objects) {
        const struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        const struct rk_jobset *set = (const void *)object;
        const struct rk_set_part *part = (const void *)object;
        const struct rk_topic *topic = (const void *)object;
        if (object->kind == RK_OBJECT_TOPIC) {
            of_topics.spare_bytes += topic->jobsets.shelved.spare_bytes;
            of_topics.shrunk_bytes += topic->jobsets.shelved.shrunk_bytes;
        } else if (object->kind == RK_OBJECT_JOBSET) {
            if (set->shelf == RK_SHELF_SPARE) of_sets.spare_bytes += object->bytes;
            if (set->shelf == RK_SHELF_SHRUNK) of_sets.shrunk_bytes += object->bytes;
        } else if (object->kind == RK_OBJECT_SET_PAGE ||
                   object->kind == RK_OBJECT_SET_VALUE) {
            if (part->set->shelf == RK_SHELF_SPARE) of_sets.spare_bytes += object->bytes;
        }
    }
    return memcmp(&of_sets, &of_topics, sizeof(of_sets)) != 0 ||
                   memcmp(&of_sets, &machine->jobsets->shelved, sizeof(of_sets)) != 0
               ? "the sums of spare and shrunk sets differ from what they hold"
               : NULL;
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
    return sums_problem(machine);
}
