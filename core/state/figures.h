/* figures.h - what there is most of in a machine, for metrics and people: topics with their
 * backlog, locks with their waiters, caches with their bytes.
 *
 * None of it is replicated, and no call looks at everything that the machine holds: totals
 * and ranks are kept while entries are applied. */
#ifndef RK_STATE_FIGURES_H
#define RK_STATE_FIGURES_H

#include "api/reply.h"
#include "state/machine.h"

enum { RK_SPREAD_BUCKETS = 14 };
extern const uint64_t rk_spread_bounds_ms[RK_SPREAD_BUCKETS];

/* How often something took how long. */
struct rk_spread {
    uint64_t counts[RK_SPREAD_BUCKETS + 1]; /* the last has no bound */
    uint64_t sum_ms;
};

void rk_spread_add(struct rk_spread *spread, uint64_t took_ms);

/* The counters are of this node, since it started. */
struct rk_lock_totals {
    uint64_t held, waiting; /* now: grants and waiting acquires */
    uint64_t granted, lost, deadlocks, timeouts;
    struct rk_spread waits; /* of grants that were waited for */
    struct rk_spread holds; /* of locks that were released or lost */
};

/* Entries up to index were applied before this node started: what happens in them again is
 * not to be counted as new. */
void rk_machine_counted(struct rk_machine *machine, uint64_t index);

/* Whether the timeouts and the delivery limit are those of a topic that nobody configured.
 */
bool rk_topic_has_default_settings(const struct rk_topic_settings *settings);

/* Fills out with at most max topics and returns how many: first those with the largest
 * backlogs and the most dead letters, about from 16 messages on, then those through which
 * most has passed. Within a factor of two the order is that of arrival. Dead letters count
 * for their topic. now is group time. */
uint32_t rk_machine_largest_topics(struct rk_machine *machine, uint64_t now, uint32_t max,
                                   struct rk_topic_line *out);
/* Of all topics, those that are gone included; *count: how many there are, those of dead
 * letters not. */
void rk_machine_topic_totals(struct rk_machine *machine, struct rk_topic_stats *out,
                             uint64_t *count);
/* Those topics that begin with prefix and come after that name, in the order of names. */
uint32_t rk_machine_topics_page(struct rk_machine *machine, uint64_t now,
                                struct rk_slice prefix, struct rk_slice after, uint32_t max,
                                struct rk_topic_line *out);

/* The same for caches, by their bytes in this group. */
uint32_t rk_machine_largest_caches(struct rk_machine *machine, uint32_t max,
                                   struct rk_cache_line *out);
/* Of one cache; false: this group has none of that name. */
bool rk_machine_cache_figures(const struct rk_machine *machine, struct rk_slice name,
                              struct rk_cache_line *out);

/* Of all caches. */
void rk_machine_cache_totals(struct rk_machine *machine, struct rk_cache_stats *out);

/* For locks: those with most waiters, and no others. */
uint32_t rk_machine_waited_locks(struct rk_machine *machine, uint32_t max,
                                 struct rk_listed *out);
/* Whether the lock is held, waited for or closed. */
bool rk_machine_has_lock(const struct rk_machine *machine, struct rk_slice name);
void rk_machine_lock_totals(const struct rk_machine *machine, struct rk_lock_totals *out);
#endif
