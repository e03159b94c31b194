/* visibility.h - the visibility timeouts of a worker's topics.
 *
 * One of several topics can be unavailable, and must not hold up the others. They are
 * therefore read until the first one does not respond, and afterwards only when they have
 * delivered a job. */
#ifndef RUKUN_WORKER_VISIBILITY_H
#define RUKUN_WORKER_VISIBILITY_H

#include "api/table.h"
#include "call/call.h"

struct rk_topic_visibility {
    uint64_t timeout_ms; /* 0: unknown, so that of a new topic applies */
    uint64_t expires_ms;
    bool is_skipped; /* until it delivers a job after expires_ms */
};

/* Zeroed at first. Every call passes the same list of topics, which ends with NULL. */
struct rk_visibility {
    struct rk_topic_visibility topics[RK_CONSUME_TOPICS_MAX];
};

/* Reads the timeouts that are due. An outage is an error only for a single topic. */
enum rk_status rk_visibility_shortest(uint64_t *out_ms, struct rk_visibility *cache,
                                      rukun_client *client, const char *const *topics,
                                      rukun_error *err);
/* Records which topics have delivered a job. `deliveries` can be NULL. */
void rk_visibility_note(struct rk_visibility *cache, const char *const *topics,
                        const rukun_deliveries *deliveries);
#endif
