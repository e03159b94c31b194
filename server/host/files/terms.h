/* terms.h - the terms of committed entries that a snapshot has replaced.
 *
 * Raft assumes that a leader has every committed entry. That fails if nodes were restored
 * from older copies and elected a leader before another node could report the rollback. An
 * append then reveals the conflict, but a snapshot would replace that node's data. Each
 * snapshot therefore comes with the indexes at which its last terms began. */
#ifndef RK_HOST_FILES_TERMS_H
#define RK_HOST_FILES_TERMS_H

#include "storage/wal/entry_log.h"

enum { RK_TERMS_MAX = 128 }; /* older terms are forgotten */

struct rk_terms {
    uint32_t count;
    struct {
        uint64_t index, term; /* the first known entry of the term; both ascend */
    } starts[RK_TERMS_MAX];
    uint64_t end; /* the last index whose term is known; 0: none is */
};

/* Adds the log's entries up to `end`, which must be committed. */
void rk_terms_extend(struct rk_terms *terms, const struct rk_entry_log *log, uint64_t end);
/* Whether the log has another term for one of its entries up to `commit`. */
bool rk_terms_contradict(const struct rk_terms *terms, const struct rk_entry_log *log,
                         uint64_t commit);

void rk_terms_encode(struct rk_buf *out, const struct rk_terms *terms);
/* Input that is empty, as from an older release, or invalid gives an empty list. */
void rk_terms_decode(struct rk_terms *out, struct rk_reader *in);

/* --- Terms
 *
 * In a `mark` or `install` record, the configuration can be followed by the terms of the
 * entries up to the snapshot: `varint last index, varint count`, and for each of at most
 * 128 terms `varint first index, varint term`. A node that receives a snapshot compares
 * them with its committed entries. */

#endif
