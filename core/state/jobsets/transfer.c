/* Job sets on their way to and from the Redis engine. */
#include "state/jobsets/jobsets.h"

enum rk_status rk_jobset_give(const struct rk_machine *machine, const struct rk_jobset *set,
                              rk_content_take *take, void *context)
{
    if (rk_jobset_topic(machine, set) == NULL) return RK_OK;
    struct rk_content content = rk_jobset_content(set);
    enum rk_status status = take(context, &content);
    content.kind = RK_CONTENT_JOBSET_ROW;
    for (uint32_t i = 0; status == RK_OK && !set->is_shrunk && i < set->total; i++) {
        const struct rk_set_row *row =
            &set->pages[i / RK_SET_PAGE_ROWS]->rows[i % RK_SET_PAGE_ROWS];
        const struct rk_value value = rk_row_value(row);
        content.row = (struct rk_content_jobset_row){row->number, row->index, row->ending};
        content.value = value.bytes;
        content.encoding = value.encoding;
        status = take(context, &content);
    }
    return status;
}

enum rk_status rk_jobset_fill(struct rk_machine *machine, const struct rk_content *content)
{
    struct rk_topic *topic = rk_topic_find(machine, content->name);
    struct rk_jobset *set;
    if (topic == NULL) return RK_ERANGE;
    enum rk_status status = rk_jobset_enter(&set, machine, content, topic, 0);
    /* The first leader settles it, in case the messages of its pending rows are gone. */
    if (status == RK_OK) rk_timer_start(machine, &set->object, machine->time_ms, 0);
    return status == RK_EPROTO ? RK_ERANGE : status;
}

enum rk_status rk_jobset_fill_row(struct rk_machine *machine,
                                  const struct rk_content *content)
{
    struct rk_jobset *set = rk_jobset_find(machine, content->name, content->key);
    enum rk_ending ending = (enum rk_ending)content->row.ending;
    if (set == NULL || set->total == RK_JOBSET_JOBS_MAX || ending >= RK_ENDINGS ||
        content->encoding > RK_ENCODING_RAW || content->value.size > RK_VALUE_MAX)
        return RK_ERANGE;
    /* No message gets this number. */
    enum rk_status status =
        rk_row_append(machine, set, ++machine->object_id, content->row.index, 0);
    if (status != RK_OK) return status;
    return rk_row_set(machine, (struct rk_member_ref){set, set->total - 1},
                      ending != RK_ENDING_NONE ? ending : RK_ENDING_REMOVED,
                      (struct rk_value){content->value, content->encoding});
}

enum rk_status rk_jobset_claim_row(struct rk_machine *machine, struct rk_message *message)
{
    const struct rk_member_ref at = rk_member_named(machine, message);
    bool is_dead = message->topic->is_dead;
    if (at.set == NULL ||
        rk_row_at(at)->ending != (is_dead ? RK_ENDING_DEAD : RK_ENDING_REMOVED))
        return RK_OK;
    rk_row_at(at)->number = message->object.id;
    return is_dead ? RK_OK : rk_row_set(machine, at, RK_ENDING_NONE, (struct rk_value){0});
}
