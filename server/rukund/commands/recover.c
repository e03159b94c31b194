/* The work is done in a child process. If that dies in a log entry, shared memory tells the
 * parent which one, and the parent starts another child that stops before it. */
#include "rukund/commands/recover.h"

#include "base/hash.h"
#include "base/secrets/stderr.h"
#include "base/text/shell.h"
#include "rukund/commands/backup_file.h"
#include "rukund/commands/backups.h"
#include "rukund/sys/hide.h"
#include "rukund/commands/progress.h"
#include "rukund/commands/read_only_fs.h"
#include "rukund/commands/salvage.h"
#include "rukund/commands/sources.h"
#include "state/tokens.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <unistd.h>

enum { GROUPS = RK_HOST_GROUPS_MAX + 1, TOPICS_SHOWN = 1000 };

struct recovery {
    const char *dirs[RK_SOURCES_MAX];
    uint32_t dir_count;
    const char *path;
    uint64_t before[GROUPS]; /* the first entry that is left out; UINT64_MAX: none */
    uint64_t *applying;      /* shared with the child */
    struct rk_salvage salvage;
    bool has_lost_tokens; /* group 0 lacks even its first entries */
    /* In the child. */
    struct rk_sources sources;
    struct rk_source_choice choices[GROUPS];
    struct rk_machine *machine;
};

/* Fails if the choice loses acknowledged writes that --drop-corrupt has not given up. */
static enum rk_status loss_check(const struct recovery *recovery, uint32_t group,
                                 struct rk_storage_error *error)
{
    const struct rk_source_choice *choice = &recovery->choices[group];
    const struct rk_replay *replay = recovery->sources.replays[choice->log];
    const struct rk_replay_group log = rk_replay_group(replay, group);
    const char *damage = rk_replay_damage(replay);
    /* The end of a corrupt log is certain only if a valid log confirms it. */
    bool is_confirmed = damage == NULL;
    for (uint32_t i = 0; i < recovery->sources.count; i++)
        is_confirmed |= rk_replay_damage(recovery->sources.replays[i]) == NULL;
    if (recovery->salvage.may_drop ||
        (!choice->is_lost && is_confirmed && log.lost_count == 0 &&
         log.last_index >= rk_sources_committed(&recovery->sources, group)))
        return RK_OK;
    return rk_storage_fail(error, RK_ECORRUPT,
                           "group %" PRIu32 " has no complete copy: %.200s; add the data "
                           "directory of another node, or pass --drop-corrupt to keep what "
                           "is readable",
                           group,
                           damage != NULL ? damage : "its snapshot is corrupt or missing");
}

static enum rk_status group_replay(void *context, struct rk_machine **out, uint64_t *index,
                                   uint32_t group, struct rk_storage_error *error)
{
    struct recovery *recovery = context;
    struct rk_segments *segments = &recovery->salvage.segments;
    struct rk_source_choice *choice = &recovery->choices[group];
    const struct rk_replay_pages pages = {rk_segments_store(segments), rk_salvage_page,
                                          &recovery->salvage};
    rk_machine_free(recovery->machine);
    recovery->machine = NULL;
    enum rk_status status =
        rk_sources_choose(choice, &recovery->machine, &recovery->sources, group, error);
    if (status == RK_OK) status = loss_check(recovery, group, error);
    if (status == RK_OK && !choice->is_lost)
        status =
            rk_replay_run(recovery->sources.replays[choice->log], recovery->machine, group,
                          recovery->before[group], recovery->applying, &pages, error);
    if (status == RK_OK && group == 0) {
        recovery->has_lost_tokens = rk_machine_history(recovery->machine) == 0 &&
                                    rk_machine_token_count(recovery->machine) == 0;
        if (recovery->has_lost_tokens &&
            rk_salvage_require_tokens(recovery->machine) != RK_OK)
            return rk_storage_fail(error, RK_ENOMEM, "out of memory");
    }
    if (status == RK_OK)
        status = rk_salvage_machine(&recovery->salvage, recovery->machine, error);
    if (segments->write_status != RK_OK) {
        *recovery->applying = 0; /* the entry is not to blame, so it must not be omitted */
        return rk_storage_fail(error, segments->write_status, "%s",
                               segments->error.message);
    }
    if (status != RK_OK) return status;
    *out = recovery->machine;
    *index = rk_machine_index(*out) != 0 ? rk_machine_index(*out) : 1;
    return RK_OK;
}

/* The digests of the topics that were printed. */
struct shown {
    uint64_t digests[TOPICS_SHOWN];
    uint32_t count;
};

static void topic_show(void *context, struct rk_slice topic)
{
    struct shown *shown = context;
    uint64_t digest = rk_hash(topic);
    for (uint32_t i = 0; i < shown->count; i++)
        if (shown->digests[i] == digest) return;
    if (shown->count == TOPICS_SHOWN) return;
    shown->digests[shown->count++] = digest;
    rk_salvage_print("  lost:", topic, RK_SLICE_EMPTY);
}

static enum rk_status lost_report(struct rk_replay *replay, uint32_t group,
                                  struct rk_storage_error *error)
{
    struct shown shown = {.count = 0};
    (void)printf("group %" PRIu32 ": LOST, because no directory has a valid snapshot\n"
                 "  lost: %s\n",
                 group,
                 group == 0 ? "all tokens, roles, subscriptions, schedules, quotas, SQS "
                              "definitions and the audit log"
                            : "all topics and cache entries of this group");
    return rk_replay_topics(replay, group, topic_show, &shown, error);
}

static enum rk_status group_report(const struct recovery *recovery, uint32_t group,
                                   struct rk_storage_error *error)
{
    uint64_t counts[RK_OP_MAX] = {0}, before = recovery->before[group];
    const struct rk_sources *sources = &recovery->sources;
    const struct rk_source_choice *choice = &recovery->choices[group];
    struct rk_replay *replay = sources->replays[choice->log];
    if (choice->is_lost) return lost_report(replay, group, error);
    struct rk_replay_group log = rk_replay_group(replay, group);
    uint64_t last = before <= log.last_index ? before - 1 : log.last_index;
    uint64_t committed = rk_sources_committed(sources, group);
    bool is_complete = last == log.last_index && last >= committed && log.lost_count == 0 &&
                       !log.has_lost_end;
    (void)printf("group %" PRIu32 ": %s up to entry %" PRIu64 ", from %s", group,
                 is_complete ? "complete" : "INCOMPLETE", last, sources->dirs[choice->log]);
    if (choice->snapshot != choice->log)
        (void)printf(" with the snapshot of %s", sources->dirs[choice->snapshot]);
    if (last > log.commit_index)
        (void)printf(" (the last %" PRIu64 " may not have been acknowledged)",
                     last - log.commit_index);
    (void)printf("\n");
    if (log.lost_count != 0)
        (void)printf("  lost: %" PRIu64 " of its entries, in the corrupt part of the log; "
                     "later messages may be delivered again\n",
                     log.lost_count);
    if (log.has_lost_end)
        (void)printf("  lost: any later entries, because the end of the log is missing\n");
    if (log.last_index < committed)
        (void)printf("  lost: entries %" PRIu64 " to %" PRIu64 "\n", log.last_index + 1,
                     committed);
    if (last == log.last_index) return RK_OK;
    enum rk_status status = rk_replay_count(replay, counts, group, before, error);
    if (status != RK_OK) return status;
    (void)printf("  omitted: entries %" PRIu64 " to %" PRIu64, before, log.last_index);
    for (int op = 0; op < RK_OP_MAX; op++) {
        if (counts[op] == 0) continue;
        (void)printf(", %" PRIu64 " %s", counts[op],
                     op == RK_OP_NONE ? "other" : rk_op_info((enum rk_op)op)->name);
    }
    (void)printf("\n");
    return RK_OK;
}

static enum rk_status dirs_open(struct recovery *recovery, struct rk_fs *fs,
                                struct rk_storage_error *error)
{
    enum rk_status status =
        rk_sources_open(&recovery->sources, fs, recovery->dirs, recovery->dir_count, error);
    if (status != RK_OK) return status;
    for (uint32_t i = 0; i < recovery->sources.count; i++) {
        const char *damage = rk_replay_damage(recovery->sources.replays[i]);
        if (damage != NULL)
            (void)fprintf(rk_stderr(), "rukund: skipping the corrupt part of a log: %s\n",
                          damage);
    }
    uint32_t count = rk_replay_header(recovery->sources.replays[0]).group_count;
    for (uint32_t group = count; group < GROUPS; group++)
        if (recovery->before[group] != UINT64_MAX)
            return rk_storage_fail(error, RK_EINVAL,
                                   "--before: there is no group %" PRIu32
                                   "; the cluster has groups 0 to %" PRIu32,
                                   group, count - 1);
    return RK_OK;
}

static enum rk_status backup_write(struct recovery *recovery,
                                   struct rk_storage_error *error)
{
    struct rk_backup_header header = rk_replay_header(recovery->sources.replays[0]);
    header.node = RK_SLICE_LITERAL("recover");
    if (getrandom(&header.id, sizeof(header.id), 0) != sizeof(header.id))
        return rk_storage_fail(error, RK_EIO, "getrandom: %s", strerror(errno));
    header.id |= 1;
    enum rk_status status = rk_backup_file_write(
        recovery->path, header, group_replay, recovery, &recovery->salvage.segments, error);
    for (uint32_t group = 0; status == RK_OK && group < header.group_count; group++)
        status = group_report(recovery, group, error);
    if (status != RK_OK) return status;
    if (recovery->has_lost_tokens)
        (void)printf(
            "Any tokens are lost, so the restored cluster requires one. Start it with "
            "--admin-token-file, create an admin token, and revoke " RK_SALVAGE_TOKEN
            ".\n");
    if (recovery->salvage.may_drop)
        (void)printf("Dropped %" PRIu64 " messages in corrupt or missing backlog pages.\n",
                     recovery->salvage.dropped_count);
    char word[RK_SHELL_WORD_SIZE(RK_FS_PATH_MAX)];
    (void)printf(
        "Wrote and verified %s. Restore it on every node: rukund restore %s --data DIR\n"
        "Unless you passed the directories of a majority, writes stored only on other "
        "nodes are missing.\n"
        "With the Redis engine, queues, caches and locks are in Redis and not in this "
        "backup.\n",
        recovery->path,
        rk_shell_word(word, sizeof(word), rk_slice_of_string(recovery->path), "FILE"));
    return RK_OK;
}

static int child_run(struct recovery *recovery)
{
    struct rk_storage_error error = {""};
    struct rk_fs fs;
    struct rk_progress_printer printer;
    rk_read_only_fs_init(&fs);
    rk_progress_printer_init(&printer);
    recovery->salvage.progress = &printer.progress;
    rk_segments_init(&recovery->salvage.segments, recovery->path, recovery->dirs,
                     recovery->dir_count);
    enum rk_status status = dirs_open(recovery, &fs, &error);
    if (status == RK_OK) status = backup_write(recovery, &error);
    rk_machine_free(recovery->machine);
    rk_segments_fini(&recovery->salvage.segments);
    recovery->salvage.progress = NULL;
    rk_sources_close(&recovery->sources);
    return status == RK_OK ? 0 : rk_backup_fail(status, &error);
}

/* Each attempt but the last lowers the limit of one group. */
static int attempts_run(struct recovery *recovery)
{
    char part[RK_FS_PATH_MAX];
    (void)snprintf(part, sizeof(part), "%s.part", recovery->path);
    (void)signal(SIGCHLD, SIG_DFL);
    for (;;) {
        int status = 0;
        *recovery->applying = 0;
        pid_t child = fork();
        if (child == 0) {
            (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
            return child_run(recovery);
        }
        if (child < 0 || waitpid(child, &status, 0) < 0) {
            fprintf(rk_stderr(), "rukund: cannot start the log replay: %s\n",
                    strerror(errno));
            return 2;
        }
        uint64_t entry = *recovery->applying;
        int number = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
        if (number != 0) {
            (void)unlink(part);
            (void)fprintf(rk_stderr(), "rukund: the log replay crashed: %s\n",
                          strsignal(number));
        }
        if (number == SIGINT || number == SIGTERM || number == SIGHUP) return 2;
        if (entry == 0) return number != 0 ? 2 : WEXITSTATUS(status);
        recovery->before[rk_host_entry_group(entry)] = rk_host_entry_index(entry);
        (void)fprintf(rk_stderr(),
                      "rukund: trying again with --before %" PRIu32 ":%" PRIu64 "\n",
                      rk_host_entry_group(entry), rk_host_entry_index(entry));
    }
}

/* The locks are held until the process exits. A copy of a directory may have no lock file.
 */
static bool dirs_lock(const struct recovery *recovery)
{
    for (uint32_t i = 0; i < recovery->dir_count; i++) {
        char path[RK_FS_PATH_MAX];
        if (rk_fs_join(path, recovery->dirs[i], "lock") != RK_OK) continue;
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0 || flock(fd, LOCK_SH | LOCK_NB) == 0 || errno != EWOULDBLOCK) continue;
        (void)fprintf(rk_stderr(), "rukund: %s is in use: stop its node first\n",
                      recovery->dirs[i]);
        return false;
    }
    return true;
}

static bool before_parse(struct recovery *recovery, const char *text)
{
    char *end = NULL;
    if (text[0] < '0' || text[0] > '9') return false;
    errno = 0;
    unsigned long group = strtoul(text, &end, 10);
    if (group >= GROUPS || end[0] != ':' || end[1] < '1' || end[1] > '9') return false;
    uint64_t index = strtoull(end + 1, &end, 10);
    if (index < recovery->before[group]) recovery->before[group] = index;
    return errno == 0 && end[0] == '\0';
}

static bool arguments_parse(struct recovery *recovery, int argc, char *const *argv)
{
    for (uint32_t group = 0; group < GROUPS; group++)
        recovery->before[group] = UINT64_MAX;
    for (int i = 0; i < argc; i++) {
        const char *value = NULL;
        if ((value = rk_backup_option("--to", argc, argv, &i)) != NULL) {
            recovery->path = value;
        } else if ((value = rk_backup_option("--before", argc, argv, &i)) != NULL) {
            if (!before_parse(recovery, value)) return false;
        } else if (strcmp(argv[i], "--drop-corrupt") == 0) {
            recovery->salvage.may_drop = true;
        } else if (argv[i][0] != '-' && recovery->dir_count < RK_SOURCES_MAX) {
            recovery->dirs[recovery->dir_count++] = argv[i];
        } else {
            return false;
        }
    }
    return recovery->dir_count > 0 && recovery->path != NULL && recovery->path[0] != '\0' &&
           strlen(recovery->path) + sizeof(".part") <= RK_FS_PATH_MAX;
}

int rk_recover_main(int argc, char *const *argv)
{
    struct recovery recovery = {0};
    if (!arguments_parse(&recovery, argc, argv)) {
        (void)fputs("usage: rukund recover DIR... --to FILE [--before GROUP:INDEX]... "
                    "[--drop-corrupt]\n",
                    rk_stderr());
        return 2;
    }
    struct rk_storage_error error;
    if (rk_backup_file_check_new(recovery.path, &error) != RK_OK) {
        (void)fprintf(rk_stderr(), "rukund: %s\n", error.message);
        return 1;
    }
    if (!dirs_lock(&recovery)) return 1;
    rk_hide_memory(); /* a crash is expected, and its core dump would hold all the data */
    recovery.applying = mmap(NULL, sizeof(*recovery.applying), PROT_READ | PROT_WRITE,
                             MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (recovery.applying != MAP_FAILED) return attempts_run(&recovery);
    fprintf(rk_stderr(), "rukund: mmap: %s\n", strerror(errno));
    return 2;
}
