/* replay.h - the state in a stopped node's data directory, rebuilt from its snapshots and
 * its log up to a chosen entry. */
#ifndef RK_HOST_REPLAY_H
#define RK_HOST_REPLAY_H

#include "host/host.h"
#include "state/backlog.h"
#include "storage/backup/backup.h"

struct rk_replay;

/* What the log holds of one group. */
struct rk_replay_group {
    uint64_t snapshot_index;
    uint64_t commit_index; /* entries above it may or may not have been acknowledged */
    uint64_t last_index, last_term;
    uint64_t lost_count; /* entries in between that a corrupt log lacks */
    bool has_lost_end;   /* later entries may have existed */
};

/* Reads the log. Opening a log repairs its tail, so pass a file system that discards writes
 * to leave the directory as it is. RK_ENOENT: no node of a bootstrapped cluster has used
 * the directory. RK_ECORRUPT: too little of the log is left. RK_EUNSUPPORTED, RK_EIO,
 * RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_replay_open(struct rk_replay **out, struct rk_fs *fs,
                                            const char *data,
                                            struct rk_storage_error *error);
void rk_replay_free(struct rk_replay *replay); /* NULL is fine */

/* If the log names a snapshot that is missing, continues the snapshot files that exist. An
 * archive of a running node can have an older or a newer one. RK_EIO, RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_replay_use_stored_snapshots(struct rk_replay *replay,
                                                            struct rk_storage_error *error);

/* Why batches of the log are lost, or NULL if none is. */
const char *rk_replay_damage(const struct rk_replay *replay);
/* The cluster, its history and its number of groups. The other members are zero. */
struct rk_backup_header rk_replay_header(const struct rk_replay *replay);
struct rk_replay_group rk_replay_group(const struct rk_replay *replay, uint32_t group);

/* Where a replay finds the pages of cold messages. */
struct rk_replay_pages {
    struct rk_segment_store store; /* blocks */
    /* The store could not read a page. RK_OK: the suspended entry
     * no longer needs that page. Otherwise the replay ends with this status and error. */
    enum rk_status (*failed)(void *context, struct rk_machine *machine,
                             struct rk_storage_error *error);
    void *context;
};

/* Whether the group's log continues a state at this index. */
bool rk_replay_follows(const struct rk_replay *replay, uint32_t group, uint64_t index);

enum rk_log_match { RK_LOGS_AGREE, RK_LOGS_DIVERGE, RK_LOGS_COMPACTED };

/* Looks in the log for the last entry that `other` knows to be committed. Neither may be
 * corrupt. RK_EIO, RK_ECORRUPT, RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_replay_compare(const struct rk_replay *replay,
                                               enum rk_log_match *out,
                                               const struct rk_replay *other,
                                               uint32_t group,
                                               struct rk_storage_error *error);
/* Loads the group's snapshot, or makes an empty machine if it has none. RK_ECORRUPT,
 * RK_EIO, RK_EUNSUPPORTED, RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_replay_load(const struct rk_replay *replay,
                                            struct rk_machine **out, uint32_t group,
                                            struct rk_storage_error *error);
/* Applies the entries after the machine's index and below the index `before`. The machine
 * may come from another directory if rk_replay_follows it. It diverges at a lost entry.
 * While an entry is applied, *applying names it (see rk_host_entry). It still does if that
 * entry fails, unless the status is RK_EUNSUPPORTED, since a newer version can apply that
 * entry, or a page is unreadable.
 * RK_EINVAL: the machine already includes the entry `before`. */
RK_MUST_CHECK enum rk_status rk_replay_run(struct rk_replay *replay,
                                           struct rk_machine *machine, uint32_t group,
                                           uint64_t before, uint64_t *applying,
                                           const struct rk_replay_pages *pages,
                                           struct rk_storage_error *error);
/* Calls `visit` with the topic of each publish in the group's log. */
RK_MUST_CHECK enum rk_status
rk_replay_topics(struct rk_replay *replay, uint32_t group,
                 void (*visit)(void *context, struct rk_slice topic), void *context,
                 struct rk_storage_error *error);
/* Adds the entries from the index `from` on to counts, by operation. Entries without a
 * known operation count as RK_OP_NONE. */
RK_MUST_CHECK enum rk_status rk_replay_count(struct rk_replay *replay,
                                             uint64_t counts[RK_OP_MAX], uint32_t group,
                                             uint64_t from, struct rk_storage_error *error);
#endif
