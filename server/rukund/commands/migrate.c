#include "rukund/commands/migrate.h"

#include "base/random.h"
#include "base/secrets/stderr.h"
#include "base/text/shell.h"
#include "host/restore.h"
#include "redis/migrate/export.h"
#include "redis/migrate/import.h"
#include "rukund/commands/backup_file.h"
#include "rukund/commands/migrate_file.h"
#include "rukund/commands/migrate_numbers.h"
#include "rukund/commands/progress.h"
#include "state/contents.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static const char usage_text[] =
    "usage: rukund migrate FILE --to REDIS-URL [OPTIONS]\n"
    "       rukund migrate REDIS-URL --to FILE [OPTIONS]\n"
    "options: [--definitions FILE | --drop-definitions] [--forget-evicted-sets]\n"
    "         [--groups N] [--dry-run] [-o json]\n"
    "\n"
    "Copies data between a backup (see rukun snapshot save) and Redis.\n"
    "To Redis: the target prefix or database must be empty.\n"
    "From Redis: stop all nodes first. FILE must not exist.\n"
    "\n"
    "Subscriptions, dead_topic settings, schedules, quotas, tokens, roles and the\n"
    "definitions of SQS queues and SNS topics are not in Redis. --definitions moves\n"
    "them, and --drop-definitions leaves them behind.\n"
    "To Redis, --definitions names a backup to write, which the new nodes restore.\n"
    "From Redis, it names a backup that rukund recover made from an old node.\n"
    "\n"
    "The names of evicted job sets cannot be moved, so a repeated submit would run\n"
    "their jobs again. If there are any, --forget-evicted-sets accepts that.\n";

#define MARKERS_LEFT "names of evicted job sets (a repeated submit runs their jobs again)"

struct move {
    const char *from, *to;
    const char *definitions; /* a backup with group 0, or NULL */
    uint64_t groups;         /* of the file to write */
    bool may_drop;           /* the definitions */
    bool has_definitions;    /* the backup that is read has some */
    bool may_forget;         /* the names of evicted job sets */
    bool has_markers;        /* the backup that is read has such names */
    bool is_dry;
    bool is_json;
    struct rk_offline offline;
    struct rk_import *import;
    struct rk_migrate_file *file;
    struct rk_migrate_numbers numbers; /* of the group that goes to Redis */
    struct rk_migrate_source source;
    struct rk_storage_error *error;
    struct rk_progress_printer printer;
    uint64_t exported_bytes;
    uint64_t index_max; /* of the groups in the backup */
    bool has_written;
    uint64_t routes_left;        /* topics whose routes were left out */
    uint64_t markers_left;       /* of evicted job sets, in the backup */
    uint64_t fence;              /* the last one given */
    struct rk_restore_group old; /* counts of all groups, before they were retired */
};

/* The report for -o json. fence_floor is 0 where the new nodes do not need the setting. */
static void print_json(const struct move *move, const uint64_t taken[RK_CONTENT_KINDS],
                       uint64_t fence_floor)
{
    static const char *const keys[RK_CONTENT_KINDS] = {
        [RK_CONTENT_TOPIC] = "topics",
        [RK_CONTENT_MESSAGE] = "messages",
        [RK_CONTENT_WINDOW] = "dedup_keys",
        [RK_CONTENT_TOPIC_FENCE] = "topic_fences",
        [RK_CONTENT_CACHE] = "caches",
        [RK_CONTENT_ENTRY] = "entries",
        [RK_CONTENT_CACHE_FENCE] = "cache_fences",
        [RK_CONTENT_ROUTES] = "routes",
        [RK_CONTENT_OUTBOX] = "outbox_entries",
        [RK_CONTENT_WATERMARK] = "watermarks",
        [RK_CONTENT_JOBSET] = "jobsets",
        [RK_CONTENT_JOBSET_ROW] = "jobset_jobs",
        [RK_CONTENT_CONTROL] = "controls",
        [RK_CONTENT_BUCKET] = "rate_buckets",
    };
    (void)printf("{\"dry_run\":%s", move->is_dry ? "true" : "false");
    for (int i = 0; i < RK_CONTENT_KINDS; i++)
        (void)printf(",\"%s\":%" PRIu64, keys[i], taken[i]);
    if (fence_floor != 0) (void)printf(",\"fence_floor\":%" PRIu64, fence_floor);
    (void)printf("}\n");
}

/* Below 2^63, as histories of clusters; never 0. */
static uint64_t history_new(void)
{
    struct rk_random random;
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    rk_random_init(&random, (uint64_t)now.tv_nsec ^ (uint64_t)getpid() << 32);
    rk_random_init(&random, rk_random_next(&random) ^ (uint64_t)now.tv_sec);
    return rk_random_next(&random) >> 1 | 1;
}

static void print_count(uint64_t count, const char *what)
{
    if (count != 0) (void)printf("  %" PRIu64 " %s\n", count, what);
}

/* Routes without their definitions would copy messages where no subscription shows it. */
static struct rk_content without_undefined_routes(struct move *move,
                                                  const struct rk_content *content)
{
    struct rk_content kept = *content;
    enum { EMPTY_ROUTES_SIZE = 2 };
    if (content->kind != RK_CONTENT_ROUTES || move->definitions != NULL) return kept;
    move->routes_left += content->value.size > EMPTY_ROUTES_SIZE;
    kept.value = RK_SLICE_EMPTY;
    kept.routes.version = 0;
    return kept;
}

static void print_undefined(const struct move *move)
{
    if (move->definitions != NULL) return;
    print_count(move->routes_left, "routes of topics with subscriptions or a dead_topic");
    (void)printf("  subscriptions, schedules, quotas, tokens, roles and the definitions "
                 "of SQS queues and SNS topics, if there are any (use --definitions)\n");
}

/* Writes the file with this machine as its group 0. */
static enum rk_status write_with(struct move *move, const char *path,
                                 struct rk_machine *definitions)
{
    move->source.id = history_new();
    move->source.is_dry = move->is_dry;
    move->source.definitions = definitions;
    enum rk_status status =
        rk_migrate_file_write(move->file, path, &move->source, move->error);
    move->has_written = status == RK_OK && !move->is_dry;
    return status;
}

static enum rk_status check_is_new(const char *path, struct rk_storage_error *error)
{
    return path != NULL ? rk_backup_file_check_new(path, error) : RK_OK;
}

static enum rk_status check_definitions(const struct move *move, const char *why)
{
    if (move->definitions != NULL || move->may_drop) return RK_OK;
    return rk_storage_fail(
        move->error, RK_EINVAL,
        "%s tokens, roles, subscriptions, schedules, quotas or SQS "
        "queues; move them with --definitions FILE, or leave them behind "
        "with --drop-definitions",
        why);
}

static enum rk_status check_markers(const struct move *move, bool has_markers)
{
    if (!has_markers || move->may_forget) return RK_OK;
    return rk_storage_fail(
        move->error, RK_EINVAL,
        "the names of evicted job sets cannot be migrated, so a repeated "
        "submit would run their jobs again; wait until their keep has passed, "
        "or accept that with --forget-evicted-sets");
}

/* --- from a backup to Redis ----------------------------------------------------------- */

static enum rk_status content_import(void *context, const struct rk_content *content)
{
    struct move *move = context;
    struct rk_content kept = without_undefined_routes(move, content);
    enum rk_status status = rk_migrate_numbers_replace(&move->numbers, &kept);
    return status == RK_OK ? rk_import_take(move->import, &kept) : status;
}

static enum rk_status group_import(struct move *move, struct rk_machine *machine)
{
    move->markers_left += rk_machine_marker_count(machine);
    rk_migrate_numbers_init(&move->numbers, machine);
    enum rk_status status = rk_machine_contents(machine, content_import, move);
    rk_migrate_numbers_fini(&move->numbers);
    return status;
}

static enum rk_status group_move(void *context, struct rk_machine *machine,
                                 const struct rk_restore_group *found)
{
    struct move *move = context;
    for (int i = 0; i < RK_RESTORE_KINDS; i++) {
        if (found->kinds[i].count == 0) continue;
        move->old.kinds[i].name = found->kinds[i].name;
        move->old.kinds[i].count += found->kinds[i].count;
    }
    if (found->group != 0) return group_import(move, machine);
    move->fence = rk_machine_fence(machine);
    move->source = (struct rk_migrate_source){.history = found->history, .clock_us = 1};
    return move->definitions != NULL ? write_with(move, move->definitions, machine) : RK_OK;
}

/* Records that belong to the clients of the old history. */
static void print_ended(const struct move *move)
{
    static const struct {
        const char *kind, *text;
    } rows[] = {
        {"session", "sessions (clients open new ones)"},
        {"lock", "locks, with their holders and waiters (clients must acquire them again)"},
        {"answer", "idempotency records"},
        {"job", "job histories (keep_ms)"},
    };
    for (size_t row = 0; row < sizeof(rows) / sizeof(rows[0]); row++)
        for (int i = 0; i < RK_RESTORE_KINDS; i++)
            if (move->old.kinds[i].name != NULL &&
                strcmp(move->old.kinds[i].name, rows[row].kind) == 0)
                print_count(move->old.kinds[i].count, rows[row].text);
}

static void print_moved(const struct move *move)
{
    const struct rk_import_stats *stats = rk_import_stats(move->import);
    if (move->is_json) {
        print_json(move, stats->taken, move->fence);
        return;
    }
    (void)printf(move->is_dry ? "would be migrated:\n" : "migrated:\n");
    for (int i = 0; i < RK_CONTENT_KINDS; i++) {
        if (i == RK_CONTENT_MESSAGE)
            (void)printf("  %" PRIu64 " %s (%" PRIu64 " delayed, %" PRIu64
                         " dead letters)\n",
                         stats->taken[i], rk_import_kind((enum rk_content_kind)i),
                         stats->delayed, stats->dead);
        else
            (void)printf("  %" PRIu64 " %s\n", stats->taken[i],
                         rk_import_kind((enum rk_content_kind)i));
    }
    (void)printf("not migrated:\n");
    for (int i = 0; i < RK_IMPORT_LEFTS; i++)
        print_count(stats->left[i], rk_import_why((enum rk_import_left)i));
    print_ended(move);
    print_count(move->markers_left, MARKERS_LEFT);
    print_undefined(move);
    char word[RK_SHELL_WORD_SIZE(RK_FS_PATH_MAX)];
    if (move->definitions != NULL && !move->is_dry)
        (void)printf("on each new node, run: rukun snapshot restore %s --data DIR\n",
                     rk_shell_word(word, sizeof(word),
                                   rk_slice_of_string(move->definitions), "FILE"));
    (void)printf("start the nodes with --min-fencing-token %" PRIu64
                 " so that fencing tokens keep increasing\n",
                 move->fence);
    if (!move->is_dry) (void)printf("done\n");
}

static int complain(enum rk_status status, const char *text)
{
    (void)fflush(stdout);
    (void)fprintf(rk_stderr(), "rukund: %s: %s\n", rk_status_text(status), text);
    switch (status) {
    case RK_ECORRUPT:
    case RK_EUNSUPPORTED:
    case RK_ERANGE:
    case RK_ELIMIT:
    case RK_EBUSY:
    case RK_EEXIST: return 1;
    default: return 2;
    }
}

static void group_note(void *context, const struct rk_restore_group *found)
{
    struct move *move = context;
    static const char *const kinds[] = {"token",    "role",       "quota",
                                        "schedule", "definition", "route_source"};
    if (found->index > move->index_max) move->index_max = found->index;
    for (int i = 0; i < RK_RESTORE_KINDS; i++) {
        if (found->kinds[i].count == 0) continue;
        move->has_markers |= strcmp(found->kinds[i].name, "job set markers") == 0;
        for (size_t k = 0; k < sizeof(kinds) / sizeof(*kinds); k++)
            move->has_definitions |= strcmp(found->kinds[i].name, kinds[k]) == 0;
    }
}

static enum rk_status entry_try(void *trial, const struct rk_content *content)
{
    return content->kind == RK_CONTENT_ENTRY ? rk_import_take(trial, content) : RK_OK;
}

static enum rk_status group_try(void *trial, struct rk_machine *machine,
                                const struct rk_restore_group *found)
{
    return found->group != 0 ? rk_machine_contents(machine, entry_try, trial) : RK_OK;
}

/* Finds cache versions that are ahead of the Redis clock before anything is written. They
 * follow the log indexes, so the backup is read again only if an index is ahead. */
static enum rk_status check_versions(struct move *move, struct rk_storage_error *error)
{
    struct rk_import *trial = NULL;
    enum rk_status status = rk_import_begin(&trial, &move->offline, history_new(), true);
    if (status == RK_OK && rk_import_is_ahead(trial, move->index_max))
        status = rk_restore_load(rk_fs_posix(), move->from, group_try, trial,
                                 &move->printer.progress, error);
    if (status == RK_OK) status = rk_import_end(trial);
    rk_import_free(trial);
    return status;
}

static enum rk_status to_redis(struct move *move, struct rk_storage_error *error)
{
    struct rk_offline *offline = &move->offline;
    const struct rk_restore_report report = {
        .group = group_note, .context = move, .progress = &move->printer.progress};
    /* The file first: what is damaged is to be known before anything is written. */
    enum rk_status status = rk_restore_verify(rk_fs_posix(), move->from, &report, error);
    if (status == RK_OK) status = check_is_new(move->definitions, error);
    if (status == RK_OK && move->has_definitions)
        status = check_definitions(move, "the backup has");
    if (status == RK_OK) status = check_markers(move, move->has_markers);
    if (status != RK_OK) return status;
    status = rk_offline_open(offline, move->to, "rukun-migrate");
    if (status == RK_OK && !move->is_dry) status = check_versions(move, error);
    if (status == RK_OK)
        status = rk_import_begin(&move->import, offline, history_new(), move->is_dry);
    if (status == RK_OK)
        status = rk_restore_load(rk_fs_posix(), move->from, group_move, move,
                                 report.progress, error);
    if (status == RK_OK) status = rk_import_end(move->import);
    if (offline->status != RK_OK)
        (void)rk_storage_fail(error, offline->status, "%s", offline->error.text);
    if (status == RK_OK) print_moved(move);
    if (status != RK_OK && move->has_written) (void)unlink(move->definitions);
    return status;
}

/* --- from Redis to a backup ----------------------------------------------------------- */

static void print_written(const struct move *move, const struct rk_migrate_file *file,
                          const struct rk_export_stats *stats)
{
    if (move->is_json) {
        print_json(move, file->taken, move->fence);
        return;
    }
    (void)printf(move->is_dry ? "would be migrated:\n" : "migrated:\n");
    for (int i = 0; i < RK_CONTENT_KINDS; i++)
        (void)printf("  %" PRIu64 " %s\n", file->taken[i],
                     rk_import_kind((enum rk_content_kind)i));
    if (move->definitions == NULL)
        (void)printf(
            "  %" PRIu64
            " session and lock records (they expire when the backup is restored)\n",
            file->record_count);
    (void)printf("not migrated:\n");
    print_count(stats->answers, "idempotency records");
    print_count(stats->jobs, "job histories (keep_ms)");
    print_count(stats->markers, MARKERS_LEFT);
    print_count(stats->broken, "keys that were not written by Rukun or are malformed");
    print_undefined(move);
    if (move->definitions != NULL) {
        print_count(file->record_count, "session and lock records");
        (void)printf("start the nodes with --min-fencing-token %" PRIu64
                     " so that fencing tokens keep increasing\n",
                     move->fence);
    }
    if (!move->is_dry)
        (void)printf("wrote %s; restore it with: rukun snapshot restore FILE --data DIR\n",
                     move->to);
}

static enum rk_status content_export(void *context, const struct rk_content *content,
                                     struct rk_slice id)
{
    struct move *move = context;
    const struct rk_content kept = without_undefined_routes(move, content);
    move->exported_bytes += content->value.size;
    rk_progress_report(&move->printer.progress, "reading from Redis", move->exported_bytes,
                       0);
    return rk_migrate_file_take(move->file, &kept, id);
}

static enum rk_status record_export(void *context, uint64_t id, struct rk_slice record)
{
    struct move *move = context;
    return rk_migrate_file_record(move->file, id, record);
}

static enum rk_status definitions_take(void *context, struct rk_machine *machine,
                                       const struct rk_restore_group *found)
{
    struct move *move = context;
    if (found->group != 0) return RK_OK;
    enum rk_status status = write_with(move, move->to, machine);
    move->fence = rk_migrate_file_fence(move->file);
    return status;
}

static enum rk_status to_file(struct move *move, struct rk_storage_error *error)
{
    struct rk_offline *offline = &move->offline;
    struct rk_export *export = NULL;
    const struct rk_export_io io = {move, content_export, record_export};
    enum rk_status status = check_is_new(move->to, error);
    if (status == RK_OK) status = check_definitions(move, "the old nodes may have");
    if (status == RK_OK && move->definitions != NULL)
        status = rk_restore_verify(rk_fs_posix(), move->definitions, NULL, error);
    if (status != RK_OK) return status;
    status = rk_offline_open(offline, move->from, "rukun-migrate");
    if (status == RK_OK) status = rk_export_begin(&export, offline, &io);
    if (status == RK_OK) status = rk_export_run(export);
    if (offline->status != RK_OK)
        (void)rk_storage_fail(error, offline->status, "%s", offline->error.text);
    if (move->file->segments.write_status != RK_OK) *error = move->file->segments.error;
    if (status == RK_OK)
        status = check_markers(move, rk_export_stats(export)->markers != 0);
    if (status == RK_OK) {
        move->source = (struct rk_migrate_source){.history = rk_export_history(export),
                                                  .clock_us = rk_export_clock_us(export)};
        status = move->definitions != NULL
                     ? rk_restore_load(rk_fs_posix(), move->definitions, definitions_take,
                                       move, NULL, error)
                     : write_with(move, move->to, NULL);
    }
    if (status == RK_OK) print_written(move, move->file, rk_export_stats(export));
    rk_export_free(export);
    return status;
}

/* --- the command ---------------------------------------------------------------------- */

static bool is_url(const char *text)
{
    return strncmp(text, "redis", 5) == 0 && strstr(text, "://") != NULL;
}

/* 0: it is none. */
static uint64_t number_of(const char *text)
{
    char *end = NULL;
    uint64_t number = strtoull(text, &end, 10);
    return text[0] >= '0' && text[0] <= '9' && *end == '\0' ? number : 0;
}

static bool is_output_form(const char *text)
{
    return strcmp(text, "json") == 0 || strcmp(text, "table") == 0;
}

static bool parse(struct move *move, int argc, char *const *argv)
{
    for (int i = 0; i < argc; i++) {
        if (strcmp(argv[i], "--to") == 0 && i + 1 < argc)
            move->to = argv[++i];
        else if (strncmp(argv[i], "--to=", 5) == 0)
            move->to = argv[i] + 5;
        else if (strcmp(argv[i], "--definitions") == 0 && i + 1 < argc)
            move->definitions = argv[++i];
        else if (strcmp(argv[i], "--groups") == 0 && i + 1 < argc)
            move->groups = number_of(argv[++i]);
        else if (strcmp(argv[i], "--drop-definitions") == 0)
            move->may_drop = true;
        else if (strcmp(argv[i], "--forget-evicted-sets") == 0)
            move->may_forget = true;
        else if (strcmp(argv[i], "--dry-run") == 0)
            move->is_dry = true;
        else if (strcmp(argv[i], "-o") == 0 && i + 1 < argc && is_output_form(argv[i + 1]))
            move->is_json = strcmp(argv[++i], "json") == 0;
        else if (argv[i][0] != '-' && move->from == NULL)
            move->from = argv[i];
        else
            return false;
    }
    if (move->may_drop && move->definitions != NULL) return false;
    return move->from != NULL && move->to != NULL && is_url(move->from) != is_url(move->to);
}

int rk_migrate_main(int argc, char *const *argv)
{
    struct rk_storage_error error = {""};
    struct move move = {.groups = RK_MIGRATE_GROUPS, .error = &error};
    if (!parse(&move, argc, argv)) {
        (void)fputs(usage_text, rk_stderr());
        return 2;
    }
    if (move.groups == 0 || move.groups > RK_HOST_GROUPS_MAX) {
        (void)fprintf(rk_stderr(), "rukund: --groups must be a number from 1 to %d\n",
                      RK_HOST_GROUPS_MAX);
        return 2;
    }
    rk_progress_printer_init(&move.printer);
    enum rk_status status = rk_migrate_file_new(
        &move.file, (uint32_t)move.groups, move.is_dry || is_url(move.to) ? NULL : move.to);
    if (status != RK_OK) return complain(status, "out of memory");
    status = is_url(move.to) ? to_redis(&move, &error) : to_file(&move, &error);
    rk_migrate_file_free(move.file);
    rk_import_free(move.import);
    rk_offline_close(&move.offline);
    return status == RK_OK ? 0 : complain(status, error.message);
}
