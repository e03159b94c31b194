#include "rukund/commands/sources.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/secrets/stderr.h"

enum rk_status rk_sources_open(struct rk_sources *sources, struct rk_fs *fs,
                               const char *const *dirs, uint32_t count,
                               struct rk_storage_error *error)
{
    for (uint32_t i = 0; i < count; i++) {
        struct rk_replay **replay = &sources->replays[sources->count];
        enum rk_status status = rk_replay_open(replay, fs, dirs[i], error);
        if (status == RK_ECORRUPT && (sources->count > 0 || i + 1 < count)) {
            (void)fprintf(rk_stderr(), "rukund: ignoring %s: %s\n", dirs[i],
                          error->message);
            continue;
        }
        if (status != RK_OK) return status;
        sources->dirs[sources->count++] = dirs[i];
        struct rk_backup_header a = rk_replay_header(sources->replays[0]);
        struct rk_backup_header b = rk_replay_header(*replay);
        if (a.cluster_high != b.cluster_high || a.cluster_low != b.cluster_low ||
            a.history != b.history)
            return rk_storage_fail(error, RK_EINVAL,
                                   "%s and %s belong to different clusters",
                                   sources->dirs[0], dirs[i]);
    }
    /* With several directories, another node's snapshot replaces a missing one. */
    return sources->count == 1 ? rk_replay_use_stored_snapshots(sources->replays[0], error)
                               : RK_OK;
}

void rk_sources_close(struct rk_sources *sources)
{
    for (uint32_t i = 0; i < sources->count; i++)
        rk_replay_free(sources->replays[i]);
    sources->count = 0;
}

/* Logs are compared as in an election (Raft thesis, section 3.6.1). Among a majority, the
 * winner has every acknowledged entry. A log with gaps loses to one that has all entries
 * that it knows to be committed. */
static bool is_better(const struct rk_replay *one, const struct rk_replay *other,
                      uint32_t group)
{
    struct rk_replay_group a = rk_replay_group(one, group);
    struct rk_replay_group b = rk_replay_group(other, group);
    if (a.lost_count == 0 && b.lost_count != 0 && a.last_index >= b.commit_index)
        return true;
    if (b.lost_count == 0 && a.lost_count != 0 && b.last_index >= a.commit_index)
        return false;
    if (a.last_term != b.last_term) return a.last_term > b.last_term;
    if (a.last_index != b.last_index) return a.last_index > b.last_index;
    return rk_replay_damage(one) == NULL && rk_replay_damage(other) != NULL;
}

static uint32_t best_log(const struct rk_sources *sources, uint32_t group, uint32_t tried)
{
    uint32_t best = sources->count;
    for (uint32_t i = 0; i < sources->count; i++)
        if ((tried >> i & 1) == 0 &&
            (best == sources->count ||
             is_better(sources->replays[i], sources->replays[best], group)))
            best = i;
    return best;
}

/* The best valid log has all that the other valid ones have committed, unless a node ran
 * from an older copy of its directory. Either choice would then lose acknowledged writes.
 */
static enum rk_status divergence_check(const struct rk_sources *sources, uint32_t group,
                                       struct rk_storage_error *error)
{
    uint32_t corrupt = 0;
    for (uint32_t i = 0; i < sources->count; i++)
        corrupt |= (uint32_t)(rk_replay_damage(sources->replays[i]) != NULL) << i;
    uint32_t best = best_log(sources, group, corrupt);
    for (uint32_t i = 0; i < sources->count; i++) {
        enum rk_log_match match;
        if (i == best || (corrupt >> i & 1) != 0) continue;
        enum rk_status status = rk_replay_compare(sources->replays[best], &match,
                                                  sources->replays[i], group, error);
        if (status != RK_OK) return status;
        if (match == RK_LOGS_COMPACTED)
            (void)fprintf(rk_stderr(),
                          "rukund: warning: group %" PRIu32
                          ": cannot verify that %s has the "
                          "writes of %s, because their logs do not overlap; if a node ever "
                          "ran from an older copy of its directory, recover from each "
                          "directory alone\n",
                          group, sources->dirs[best], sources->dirs[i]);
        if (match == RK_LOGS_DIVERGE)
            return rk_storage_fail(error, RK_EINVAL,
                                   "the logs of group %" PRIu32 " have diverged; recover "
                                   "from each directory alone: %s lacks committed entries "
                                   "of %s",
                                   group, sources->dirs[best], sources->dirs[i]);
    }
    return RK_OK;
}

static enum rk_status machine_new(struct rk_machine **out, uint32_t group)
{
    const struct rk_machine_options options = {.struct_size = sizeof(options),
                                               .group = group};
    return rk_machine_new(out, &options);
}

/* Tries the directory's own snapshot first. `corrupt` has a bit for each directory whose
 * snapshot has failed. RK_ECORRUPT: no state fits the log. */
static enum rk_status state_find(struct rk_source_choice *choice,
                                 struct rk_machine **machine,
                                 const struct rk_sources *sources, uint32_t group,
                                 uint32_t *corrupt, struct rk_storage_error *error)
{
    const struct rk_replay *log = sources->replays[choice->log];
    for (uint32_t i = 0; i < sources->count; i++) {
        choice->snapshot = (choice->log + i) % sources->count;
        const struct rk_replay *from = sources->replays[choice->snapshot];
        if ((*corrupt >> choice->snapshot & 1) != 0 ||
            !rk_replay_follows(log, group, rk_replay_group(from, group).snapshot_index))
            continue;
        enum rk_status status = rk_replay_load(from, machine, group, error);
        if (status != RK_ECORRUPT && status != RK_EIO) return status;
        (void)fprintf(rk_stderr(), "rukund: ignoring a snapshot: %s\n", error->message);
        *corrupt |= 1u << choice->snapshot;
    }
    choice->snapshot = choice->log;
    if (!rk_replay_follows(log, group, 0)) return RK_ECORRUPT;
    return machine_new(machine, group);
}

enum rk_status rk_sources_choose(struct rk_source_choice *out, struct rk_machine **machine,
                                 const struct rk_sources *sources, uint32_t group,
                                 struct rk_storage_error *error)
{
    uint32_t tried = 0, corrupt = 0;
    *out = (struct rk_source_choice){.is_lost = false};
    enum rk_status status = divergence_check(sources, group, error);
    if (status != RK_OK) return status;
    while ((out->log = best_log(sources, group, tried)) < sources->count) {
        status = state_find(out, machine, sources, group, &corrupt, error);
        if (status != RK_ECORRUPT) return status;
        tried |= 1u << out->log;
    }
    out->log = out->snapshot = best_log(sources, group, 0);
    out->is_lost = true;
    return machine_new(machine, group);
}

uint64_t rk_sources_committed(const struct rk_sources *sources, uint32_t group)
{
    uint64_t highest = 0;
    for (uint32_t i = 0; i < sources->count; i++) {
        uint64_t index = rk_replay_group(sources->replays[i], group).commit_index;
        if (highest < index) highest = index;
    }
    return highest;
}
