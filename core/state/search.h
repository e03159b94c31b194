/* search.h - topics, caches and keys as people look for them: by a part of the name, the
 * largest first.
 *
 * Nothing of it is replicated. A call looks at a bounded number of things and says where to
 * go on, so a search through very many is as many short calls. */
#ifndef RK_STATE_SEARCH_H
#define RK_STATE_SEARCH_H

#include "api/encoding/found.h"
#include "state/machine.h"

/* Looks at the topics after `after`, in the order of names. True: that was all that can
 * count; else `after` is the last one looked at, lent. */
bool rk_machine_topics_search(const struct rk_machine *machine,
                              struct rk_topic_search *search, struct rk_slice *after);

/* The first cache after that name whose name begins with prefix; empty: there is none. */
struct rk_slice rk_machine_cache_next(const struct rk_machine *machine,
                                      struct rk_slice prefix, struct rk_slice after);
/* Adds the share of this machine. */
void rk_machine_cache_add(const struct rk_machine *machine, struct rk_slice name,
                          struct rk_cache_stats *sum, struct rk_cache_fullest *fullest);

/* Visits some entries, expired ones left out; cursors as those of rk_map_scan. */
uint64_t rk_machine_entries_scan(
    const struct rk_machine *machine, struct rk_slice cache, uint64_t now, uint64_t at,
    void (*visit)(void *context, const struct rk_entry_hit *hit), void *context);
#endif
