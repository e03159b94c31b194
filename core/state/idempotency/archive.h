/* archive.h - inside core/state: stored responses that belong to no client record.
 *
 * A request with an Idempotency-Key, or without first_unanswered, usually has a client ID
 * of its own and never confirms its response. Since machine version 11, such responses are
 * collected in archives, which take a fifth of the memory of a client and an answer. An
 * archive has the responses of one owner and topic from a short period, and expires whole.
 */
#ifndef RK_STATE_ARCHIVE_H
#define RK_STATE_ARCHIVE_H

#include "state/kernel/object.h"

struct rk_archives {
    struct rk_map responses; /* by a digest of the request ID */
    struct rk_names names;   /* by topic, kind and owner, and then the newest first */
    struct rk_list keyed;    /* about in the order of their last use */
};

struct rk_archived;

void rk_archives_init(struct rk_archives *archives);
void rk_archives_fini(struct rk_archives *archives);

/* Stores the response to the entry's request, which may be retried until until_ms.
 * RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_archive_add(struct rk_machine *machine,
                                            const struct rk_apply *apply,
                                            struct rk_slice response, uint64_t until_ms);
/* NULL if there is none. */
const struct rk_archived *rk_archive_find(const struct rk_machine *machine,
                                          struct rk_slice client, uint64_t seq);
struct rk_slice rk_archived_response(const struct rk_archived *archived);
/* Keeps a response longer, because its request was repeated. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_archived_use(struct rk_machine *machine,
                                             const struct rk_archived *archived,
                                             uint64_t until_ms);

/* The keyed responses of a dropped topic stay only for retries that are in flight, and are
 * evicted first. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_archives_drop(struct rk_machine *machine,
                                              struct rk_slice topic);
/* Lists up to `max` keyed archives that may be evicted. */
uint32_t rk_archives_idle(const struct rk_machine *machine, uint64_t now,
                          struct rk_due_in *out, uint32_t max);
/* Removes all. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_archives_clear(struct rk_machine *machine);

extern const struct rk_object_class rk_archive_classes[];

#endif
