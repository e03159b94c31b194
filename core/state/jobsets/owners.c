/* The jobs that need a retained set.
 *
 * After its keep_ms, a retained set keeps its name only for a job that will run again and
 * submit it once more. The set therefore lists the owners of jobset.retain that are job
 * IDs, until they release it. server/broker/set_owners.c releases it for jobs that have
 * ended. A set that an earlier version has retained has no list, so its name stays. So it
 * does after a restore, which gives the jobs new IDs, and once the list has overflowed. */
#include "state/jobsets/jobsets.h"

#include "base/containers/blob.h"

enum { LATEST_MAX = 64 }; /* before machine version 24, a list had only the latest jobs */

void rk_set_owners_forget(struct rk_machine *machine, struct rk_jobset *set)
{
    if (set->owners.data == NULL) return;
    rk_blob_drop(set->owners.data);
    set->owners = (struct rk_slice){NULL, 0};
    rk_jobset_recount(machine, set);
}

enum rk_status rk_set_owners_replace(struct rk_machine *machine, struct rk_jobset *set,
                                     struct rk_slice list)
{
    const uint8_t *copy = rk_blob_new(list);
    if (copy == NULL) return RK_ENOMEM;
    rk_blob_drop(set->owners.data);
    set->owners = (struct rk_slice){copy, list.size};
    rk_jobset_recount(machine, set);
    return RK_OK;
}

static bool is_job(const struct rk_machine *machine, struct rk_slice owner)
{
    struct rk_delivery_id id;
    return rk_jobset_owner_is_job(owner) && rk_delivery_id_parse(&id, owner) == RK_OK &&
           id.history == machine->history;
}

/* All IDs in a list are from the same history. */
static bool has_list(const struct rk_machine *machine, const struct rk_jobset *set)
{
    size_t size = 0;
    while (size < set->owners.size && set->owners.data[size] != ' ')
        size++;
    return set->owners.data != NULL &&
           (size == 0 || is_job(machine, rk_slice_of(set->owners.data, size)));
}

enum rk_status rk_set_owners_note(struct rk_machine *machine, const struct rk_apply *apply,
                                  struct rk_jobset *set)
{
    const struct rk_slice owner = apply->request->owner;
    bool is_release = apply->request->ttl_ms <= RK_JOBSET_RELEASE_MS;
    bool is_retained = set->retained_ms > apply->now && set->retainer != RK_RETAINER_ANY;
    /* A release does not show who else needs a set without a list. */
    if (machine->version < RK_SET_OWNERS_VERSION ||
        (is_retained && !has_list(machine, set) &&
         (is_release || rk_jobset_retainer(owner) == RK_RETAINER_ANY)))
        return RK_OK;
    struct rk_strings ids = {0};
    enum rk_status status = is_retained && has_list(machine, set)
                                ? rk_jobset_owners_split(&ids, set->owners, apply->arena)
                                : RK_OK;
    if (status != RK_OK) return status;

    bool joins = !is_release && is_job(machine, owner);
    uint32_t count = joins;
    for (uint32_t i = 0; i < ids.count; i++)
        count += !rk_slice_is_equal(ids.items[i], owner);
    struct rk_buf *list = &machine->scratch;
    rk_buf_reset(list);
    bool keeps_all = machine->version >= RK_SAFE_DEFAULTS_VERSION;
    bool overflows = count > RK_JOBSET_OWNERS_MAX;
    joins &= !overflows;
    if (overflows || (is_retained && set->owners.size != 0 && set->owners.data[0] == ' '))
        rk_buf_u8(list, ' ');
    for (uint32_t i = !keeps_all && count > LATEST_MAX; i < ids.count + joins; i++) {
        if (i < ids.count && rk_slice_is_equal(ids.items[i], owner)) continue;
        rk_buf_append_slice(list, i < ids.count ? ids.items[i] : owner);
        rk_buf_u8(list, ' ');
    }
    return list->is_failed ? RK_ENOMEM
                           : rk_set_owners_replace(machine, set, rk_buf_slice(list));
}

enum rk_status rk_set_owners_read(struct rk_machine *machine,
                                  const struct rk_request *request, uint64_t now,
                                  struct rk_arena *arena, struct rk_reply *reply)
{
    const struct rk_jobset *set = rk_jobset_find(machine, request->topic, request->name);
    if (set == NULL || set->owners.size == 0 || !has_list(machine, set) ||
        !rk_jobset_is_past_keep(machine, set, now) ||
        !rk_jobset_outlasts_keep(machine, set, now))
        return RK_OK;
    const struct rk_slice list = rk_arena_copy(arena, set->owners);
    return list.size != 0 ? rk_jobset_owners_split(&reply->ids, list, arena) : RK_ENOMEM;
}
