/* migrate_ids.h - the new numbers of migrated messages, by their old numbers.
 *
 * Deduplication windows name their messages by number. Both numbers usually advance evenly,
 * so the table stores runs, and takes almost no memory for a plain queue. */
#ifndef RK_RUKUND_MIGRATE_IDS_H
#define RK_RUKUND_MIGRATE_IDS_H

#include "base/bytes.h"

/* All zero when empty. */
struct rk_migrate_ids {
    struct rk_buf runs;
    bool is_sorted;
};

void rk_migrate_ids_fini(struct rk_migrate_ids *ids);
/* RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_migrate_ids_add(struct rk_migrate_ids *ids, uint64_t old,
                                                uint64_t number);
/* 0: there is no such message. The first call after an add sorts the table. */
uint64_t rk_migrate_ids_find(struct rk_migrate_ids *ids, uint64_t old);
#endif
