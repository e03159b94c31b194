/* sources.h - which data directories `rukund recover` takes a group from.
 *
 * The state at a committed index is the same on every node. The log of one directory can
 * therefore continue the snapshot of another. */
#ifndef RK_RUKUND_SOURCES_H
#define RK_RUKUND_SOURCES_H

#include "host/replay.h"

enum { RK_SOURCES_MAX = 16 };

struct rk_sources {
    const char *dirs[RK_SOURCES_MAX];
    struct rk_replay *replays[RK_SOURCES_MAX]; /* owned */
    uint32_t count;
};

struct rk_source_choice {
    uint32_t log;      /* the directory whose log is replayed */
    uint32_t snapshot; /* and the one with the snapshot */
    bool is_lost;      /* no directory has a state that a log continues */
};

/* Opens the directories. It leaves out, with a warning, those of which too little is left,
 * unless that applies to all. RK_EINVAL: they belong to different clusters. */
RK_MUST_CHECK enum rk_status rk_sources_open(struct rk_sources *sources, struct rk_fs *fs,
                                             const char *const *dirs, uint32_t count,
                                             struct rk_storage_error *error);
void rk_sources_close(struct rk_sources *sources);
/* Loads the state from which the best possible log continues. If the group is lost, the
 * machine is empty. The caller frees the machine. RK_EINVAL: the logs have diverged. */
RK_MUST_CHECK enum rk_status rk_sources_choose(struct rk_source_choice *out,
                                               struct rk_machine **machine,
                                               const struct rk_sources *sources,
                                               uint32_t group,
                                               struct rk_storage_error *error);
/* The highest index that any directory knows to be committed. */
uint64_t rk_sources_committed(const struct rk_sources *sources, uint32_t group);
#endif
