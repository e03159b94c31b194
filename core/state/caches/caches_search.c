/* The cache and key searches of state/search.h. */
#include "state/caches/caches.h"
#include "state/search.h"

struct rk_slice rk_machine_cache_next(const struct rk_machine *machine,
                                      struct rk_slice prefix, struct rk_slice after)
{
    const struct rk_name_node *node = rk_names_next(&machine->caches->names, prefix, after);
    return node != NULL ? node->name : RK_SLICE_EMPTY;
}

struct scan {
    uint64_t now;
    void (*visit)(void *context, const struct rk_entry_hit *hit);
    void *context;
};

static void show_entry(void *context, struct rk_map_node *node)
{
    const struct scan *scan = context;
    const struct rk_entry *entry = RK_CONTAINER(node, struct rk_entry, node);
    if (rk_entry_is_gone(entry, scan->now)) return;
    const struct rk_entry_hit hit = {.key = rk_entry_key(entry),
                                     .version = entry->version,
                                     .size = entry->value_size,
                                     .ttl_ms = rk_entry_expires_at(entry) != 0
                                                   ? rk_entry_expires_at(entry) - scan->now
                                                   : 0};
    scan->visit(scan->context, &hit);
}

uint64_t rk_machine_entries_scan(
    const struct rk_machine *machine, struct rk_slice cache, uint64_t now, uint64_t at,
    void (*visit)(void *context, const struct rk_entry_hit *hit), void *context)
{
    const struct rk_cache *found = rk_cache_find(machine, cache);
    struct scan scan = {now, visit, context};
    return found != NULL ? rk_map_scan(&found->entries, at, show_entry, &scan) : 0;
}
