/* Moves caches and their entries to other addresses. */
#include "state/caches/caches.h"
#include "state/kernel/relocate.h"

void rk_entry_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_entry *from = RK_CONTAINER(object, struct rk_entry, object);
    from->value = rk_relocate_blob(move, from->value);
    struct rk_entry *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_map(&to->cache->entries, &to->node, &from->node);
    rk_relink_list(&to->queue_link, &from->queue_link);
    rk_cache_sample_relink(to);
    if (to->is_tagged) rk_entry_tags_relink(to);
    rk_cache_sweeps_relink(to, from);
    rk_cache_index_relocate(move, to);
}

void rk_cache_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_cache *from = RK_CONTAINER(object, struct rk_cache, object);
    from->entries.slots = rk_relocate_bytes(move, from->entries.slots);
    from->floors.few = rk_relocate_bytes(move, from->floors.few);
    from->hashed_tags.few = rk_relocate_bytes(move, from->hashed_tags.few);
    from->prefix_floors.records = rk_relocate_bytes(move, from->prefix_floors.records);
    if (from->entries.count > RK_RELOCATE_REFERRERS_MAX ||
        !rk_list_is_empty(&from->sweeps) || from->tag_count != 0)
        return;
    for (int i = 0; i < RK_CACHE_QUEUES; i++)
        if (!rk_list_is_empty(&from->purged[i])) return;
    struct rk_cache *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_map(&move->machine->caches->by_name, &to->node, &from->node);
    rk_relink_names(&move->machine->caches->names, &to->name_node, &from->name_node);
    rk_relink_list(&to->sweeps, &from->sweeps);
    rk_relink_list(&to->by_size.link, &from->by_size.link);
    rk_relink_list(&to->by_evictable.link, &from->by_evictable.link);
    rk_relink_list(&to->changed, &from->changed);
    rk_relink_list(&to->sampled_link, &from->sampled_link);
    for (int i = 0; i < RK_CACHE_QUEUES; i++) {
        rk_relink_list(&to->purged[i], &from->purged[i]);
        rk_relink_list(&to->queues[i], &from->queues[i]);
        rk_list_each (link, &to->queues[i])
            RK_CONTAINER(link, struct rk_entry, queue_link)->cache = to;
    }
}
