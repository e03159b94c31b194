/* host_internal.h - the host: its rooms, the log that they share, and the turn.
 *
 * host.c open, close, turn; outside.c how the rooms reach each other; status.c what others
 * see. Each room is a folder with a header that says what may be asked of it: shard/shard.h
 * groups and their calls, node/node.h the other nodes, files/files.h snapshots and backups;
 * loop/loop.h is what they have in common. `./dev check layers` enforces the order. */
#ifndef RK_HOST_HOST_INTERNAL_H
#define RK_HOST_HOST_INTERNAL_H

#include "host/backlog/backlog.h"
#include "host/files/files.h"
#include "host/loop/loop.h"
#include "host/node/node.h"
#include "host/shard/shard.h"

struct rk_host {
    struct rk_loop loop;
    struct rk_shard *shard;
    struct rk_node *node;
    struct rk_files *files;

    struct rk_fs *fs;
    struct rk_file *lock;
    char wal_dir[RK_FS_PATH_MAX], snapshot_dir[RK_FS_PATH_MAX];
    struct rk_wal *wal;
    struct rk_wal_batch batches[2]; /* see loop.filling, loop.writing */

    uint64_t ticked_ms; /* boot time up to which raft was ticked */
    uint64_t beat_ms;   /* boot time of the next work of each heartbeat */
    uint64_t beat_work_count, earlier_work_count; /* at the last two heartbeats */
    uint64_t second_ms;                           /* and of each second */
    uint64_t stop_ms;
    enum rk_host_level disk_level; /* from rk_host_set_level */
    bool has_memory_advice;        /* the error of rk_host_open says how much is needed */
    bool was_sated;                /* the last flush began with too much done already */

    /* They never move, so one status stays valid while another is taken. */
    struct rk_host_group_status group_status[RK_HOST_GROUPS_MAX + 1];
    struct rk_host_node_status node_status[RK_HOST_PEERS_MAX];
    char cluster_text[40];
    char state_text[384];
    char problem_text[RK_HOST_WHY_SIZE];
};

/* asked.c */
/* Reports the higher of disk_level and what the backlog store needs. */
void rk_host_disk_level_update(struct rk_host *host);

/* outside.c */
extern const struct rk_shard_outside rk_host_shard_outside; /* context: the host */
extern const struct rk_node_outside rk_host_node_outside;
#endif
