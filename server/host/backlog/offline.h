/* offline.h - a blocking segment store over directories, for tools that run without a node.
 */
#ifndef RK_HOST_BACKLOG_OFFLINE_H
#define RK_HOST_BACKLOG_OFFLINE_H

#include "state/backlog.h"
#include "storage/backlog_file.h"

struct rk_offline_store;

/* Pages are read from write_dir, then from read_dir. Either may be NULL. New segments are
 * written to write_dir, which must exist, and deleted from there when the machine removes
 * them. Without write_dir they stay in memory until then. A different read_dir is never
 * changed. The caller makes new names durable with rk_fs_sync_names. RK_ENOMEM, RK_ERANGE.
 */
RK_MUST_CHECK enum rk_status rk_offline_store_new(struct rk_offline_store **out,
                                                  struct rk_fs *fs, const char *read_dir,
                                                  const char *write_dir);
void rk_offline_store_free(struct rk_offline_store *store); /* may be NULL */
/* Several machines of different groups may share one store. */
void rk_offline_store_attach(struct rk_offline_store *store, struct rk_machine *machine);
/* Why the machine last returned RK_PAGE_MISSING, or failed to create a segment. RK_OK:
 * neither has happened. `page` may be NULL. Its size is 0 after a failed write. */
enum rk_status rk_offline_store_failure(const struct rk_offline_store *store,
                                        struct rk_page_id *page,
                                        struct rk_storage_error *error);
/* A whole verified segment from wherever the store has it, as rk_backlog_file_read. */
RK_MUST_CHECK enum rk_status rk_offline_store_read(struct rk_offline_store *store,
                                                   const uint8_t **out,
                                                   const struct rk_segment_id *id,
                                                   struct rk_storage_error *error);
#endif
