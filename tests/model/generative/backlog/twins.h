/* twins.h - the differential test of cold messages; see docs/internals/testing.md.
 *
 * Three machines run one seeded workload. `plain` never spills. `cold` also gets spills and
 * compactions, and its store withholds pages. `follower` applies the log of `cold`, and is
 * replaced again and again by a machine restored from a snapshot. */
#ifndef RK_TEST_TWINS_H
#define RK_TEST_TWINS_H

#include "support/memory_store.h"

enum { TOPIC_COUNT = 6, IDS_KEPT = 512 }; /* the second half are dead-letter queues */
extern const char *const topic_names[TOPIC_COUNT];

/* What the seeds have exercised. */
struct coverage {
    uint64_t requests, spills, compactions, suspensions, repeated_queries, restores;
    uint64_t cold_count_max;
    uint64_t cold_effects[RK_OP_MAX]; /* entries that lowered the number of cold messages */
};

struct recent_ids {
    uint64_t count;
    char texts[IDS_KEPT][RK_DELIVERY_ID_SIZE];
};

struct twins {
    struct rk_random random;
    struct coverage *coverage;
    bool is_verbose;
    struct rk_machine_options options;
    struct rk_machine *plain, *cold, *follower;
    struct memory_store store, follower_store;
    uint64_t index, now, seq;
    struct rk_buf retry; /* the log entry of a recent request */
    struct recent_ids messages, deliveries;
    struct {
        bool is_running;
        uint64_t index, hash;
        struct rk_buf records;
        struct rk_buf
            tail; /* the entries since it began, with the digests of their output */
    } snapshot;   /* of `cold` */
};

static inline uint64_t below(struct twins *twins, uint64_t limit)
{
    return rk_random_below(&twins->random, limit);
}

static inline bool chance(struct twins *twins, uint32_t percent)
{
    return below(twins, 100) < percent;
}

/* --- main.c */

/* Reports the broken rule and the seed, and exits. */
__attribute__((format(printf, 1, 2))) _Noreturn void fail(const char *format, ...);
void expect_ok(enum rk_status status, const char *what);

/* --- twins.c: the log */

void twins_init(struct twins *twins);
void twins_fini(struct twins *twins);
/* Sends a request to the machines and compares their responses. */
void twins_call(struct twins *twins, struct rk_request *request);
void twins_retry(struct twins *twins);
/* These apply an entry to `cold` and `follower` only. */
void twins_spill(struct twins *twins, uint64_t bytes);
void twins_compact(struct twins *twins);
/* Lets time pass, and applies each machine's own timer entries. */
void twins_pass(struct twins *twins, uint64_t ms);
/* Replaces all machines by restored ones. `is_backup` also starts a new history. */
void twins_restart(struct twins *twins, bool is_backup);
/* Compares hashes, and may replace the follower or start a snapshot. */
void twins_check_follower(struct twins *twins);

/* --- compare.c: what `plain` and `cold` report */

/* Appends the response as JSON and in its log form. */
void describe_reply(struct rk_buf *out, const struct rk_reply *reply);
void expect_equal(const struct rk_buf *plain, const struct rk_buf *cold, const char *what);
void compare_query(struct twins *twins, const struct rk_request *request);
void compare_counters(struct twins *twins);
void compare_contents(struct twins *twins);
void compare_message_topic(struct twins *twins, const char *id);
/* The statistics of `cold` add up, and agree with its store and with the follower. */
void check_residency(struct twins *twins);

/* --- workload.c */

void workload_run(struct twins *twins);
#endif
