/* generative.h - the generative test of the state machine; see docs/internals/testing.md.
 *
 * One seed is one history of one group. Requests are drawn from the operations table, so a
 * new operation or field is covered without a change here. */
#ifndef RK_TEST_GENERATIVE_H
#define RK_TEST_GENERATIVE_H

#include "base/random.h"
#include "support/memory_store.h"

/* Reports the broken rule with the seed and the current entry, and exits. */
__attribute__((format(printf, 1, 2))) _Noreturn void fail(const char *format, ...);

static inline uint64_t below(struct rk_random *random, uint64_t bound)
{
    return rk_random_below(random, bound);
}

static inline bool chance(struct rk_random *random, uint32_t percent)
{
    return below(random, 100) < percent;
}

/* --- requests.c, mix.c: valid requests */

struct generator;

/* Each generator has its own mix of operations, fields, names and sizes (swarm testing,
 * Groce et al. 2012). It draws the operations that `machine` handles in its group. */
struct generator *generator_new(struct rk_random *random, const struct rk_machine *machine);
void generator_free(struct generator *generator);
/* A request that passes rk_request_check, and its log form. Both are valid until the next
 * call. */
struct rk_slice generator_draw(struct generator *generator, struct rk_request *out);
/* Later requests refer to the IDs, sessions, fences and versions in this response. */
void generator_learn(struct generator *generator, const struct rk_reply *reply);
/* One of a few client IDs, which cancellations name too. */
struct rk_slice generator_client(struct generator *generator);

/* --- snapshots.c: copies of a machine */

/* The segments of all machines of the current history. */
extern struct memory_store segments;

uint64_t state_hash(struct rk_machine *machine);
/* A new machine like `model` from a stream of records; fails the test if it is rejected. */
struct rk_machine *state_restore(const struct rk_machine *model, struct rk_slice records,
                                 uint64_t index);
/* Snapshot and restore, with equal hashes. No other snapshot of `machine` may be running.
 */
struct rk_machine *state_copy(struct rk_machine *machine);
/* Does with a copy what restoring a backup and migrating to Redis do. */
void check_backup(struct rk_machine *machine);

/* What the Redis engine stores of group 0: the records of the change feed, by ID. */
struct store {
    struct stored *records;
    size_t count;
};
void store_update(struct store *store, struct rk_machine *machine);
void check_store(const struct store *store, struct rk_machine *machine);
void store_fini(struct store *store);

/* --- deadlocks.c */

/* Fails if a lock request waits that could never be granted, even if every owner released
 * its locks as soon as its own requests were granted. */
void check_no_deadlock(const struct rk_machine *machine);

/* --- caches.c */

/* Sums over the caches with the policy "none". Only cache.configure may raise them. */
struct cache_marks {
    uint64_t evicted; /* entries */
    uint64_t excess;  /* bytes above the limit */
};
/* Also fails if the machine's total of evictable bytes is wrong. */
struct cache_marks cache_marks_take(struct rk_machine *machine);
void check_cache_marks(struct rk_machine *machine, struct cache_marks before,
                       enum rk_op op);
/* For an invalidation by prefix: the floor of the fill tokens for a key without that
 * prefix, which must not change. 0 for other requests. */
uint64_t unrelated_floor(const struct rk_machine *machine, struct rk_slice encoded);

/* --- queues.c */

enum { METERS_MAX = 64 };

/* What was delivered since limits last changed. Zeroed, it is empty. */
struct delivery_watch {
    const struct rk_topic *topic; /* of the consume that is being applied, or NULL */
    uint64_t delivered;           /* its count before that consume */
    struct meter {
        uint64_t key; /* of a topic or tenant */
        uint64_t due; /* GCRA's theoretical arrival time, in ms times the rate */
    } meters[METERS_MAX];
    uint32_t meter_count;
};
/* Before each entry, with its request. */
void delivery_watch_begin(struct delivery_watch *watch, const struct rk_machine *machine,
                          struct rk_slice encoded);
/* Fails if the response to that entry exceeds a limit on delivery. */
void check_deliveries(struct delivery_watch *watch, const struct rk_reply *reply,
                      uint64_t now);
/* Fails if the derived state of tenants, outboxes or job sets is wrong, or would stay
 * forever. */
void check_queues(const struct rk_machine *machine);

/* --- quotas.c */

/* Makes the machine count its usage under the prefixes that requests name. */
void usage_count(struct rk_machine *machine);
/* Fails if two machines with the same state report different usage. */
void check_usage(struct rk_machine *machine, struct rk_machine *restored);

/* --- allocations.c */

/* Until the next call, fails when the memory in use rises by more than `limit` bytes above
 * its lowest point. 0: no limit. Returns the highest rise since the previous call. */
uint64_t allocations_watch(uint64_t limit);
/* Around the test's own temporary memory. */
void allocations_ignore(bool is_on);

/* --- history.c */

enum { FIRST_VERSION = 4 }; /* the oldest machine version that a history starts with */

struct settings {
    uint32_t version; /* the highest machine version to reach */
    bool is_verbose;
};

struct totals {
    uint64_t requests, entries, restores;
    uint64_t allocation_max; /* of one entry, without a running snapshot */
    uint64_t successes[RK_OP_MAX];
    bool is_drawn[RK_OP_MAX];
};

void history_run(uint64_t seed, const struct settings *settings, struct totals *totals);
#endif
