/* lock.c - rukun lock ... */
#include "cli.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/terminal/progress.h"
#include "cli/process/spawn.h"

enum { BEAT_MS = 200 };

/* Until when the lock is held for certain, should nobody renew it any more. */
static uint64_t held_until(void *context)
{
    uint64_t now = spawn_now_ms(), left = rukun_lock_left_ms(context);
    return left > 0 ? now + left : 0;
}

int cli_run_holding(const struct cli *cli, rukun_lock *lock)
{
    char fence[32];
    (void)snprintf(fence, sizeof(fence), "%llu",
                   (unsigned long long)rukun_lock_fence(lock));
    setenv("RUKUN_FENCE", fence, 1);
    setenv("RUKUN_LOCK", rukun_lock_resource(lock), 1);
    const struct spawn spawn = {.command = cli->command,
                                .grace_ms = cli->grace_ms,
                                .until = held_until,
                                .context = lock,
                                .beat_ms = BEAT_MS};
    bool is_started = false;
    int code = spawn_run(&spawn, &is_started);
    rukun_error err;
    rukun_error_init(&err);
    if (rukun_lock_check(lock, &err) == RUKUN_OK) return code;
    (void)cli_fail(&err);
    return EXIT_LOST;
}

int cli_lock_take(struct cli *cli, const char *name, const rukun_lock_opts *opts,
                  rukun_lock **out, rukun_error *err)
{
    int code = EXIT_DONE;
    char what[160];
    (void)snprintf(what, sizeof(what), "waiting for lock %s", name);
    spawn_catch();
    spawn_wait_begin();
    if (!cli->is_quiet) progress_begin(what);
    rukun_client *client = cli_client(cli, &code);
    rukun_error_init(err);
    rukun_status status =
        client != NULL ? rukun_lock_acquire(out, client, name, opts, err) : RUKUN_OK;
    progress_end();
    if (status != RUKUN_OK)
        code = err->code == RUKUN_EHELD || err->code == RUKUN_ETIMEOUT ? EXIT_BUSY
                                                                       : cli_fail(err);
    spawn_wait_end();
    return code;
}

static int lock_run(struct cli *cli)
{
    rukun_lock_opts opts;
    rukun_lock_opts_init(&opts);
    opts.mode = cli->is_shared ? RUKUN_SHARED : RUKUN_EXCLUSIVE;
    opts.wait_ms = cli->wait_ms;
    rukun_error err;
    rukun_lock *lock = NULL;
    int code = cli_lock_take(cli, cli->arguments[0], &opts, &lock, &err);
    if (code == EXIT_BUSY && !cli->is_quiet) (void)cli_fail(&err);
    if (code != EXIT_DONE) return code;
    code = cli_run_holding(cli, lock);
    if (code != EXIT_LOST) {
        rukun_status status = rukun_lock_release(lock, &err);
        if (status != RUKUN_OK) (void)cli_fail(&err);
        /* Broken by an operator, say. Otherwise it ends with the session at the latest. */
        if (status == RUKUN_ENOTOWNER) code = EXIT_LOST;
    }
    rukun_lock_free(lock);
    return code;
}

static int lock_list(struct cli *cli)
{
    struct cli_field fields[] = {{"prefix", cli->prefix, 0, false},
                                 {"limit", NULL, cli->limit, false},
                                 {"after", cli->after, 0, false}};
    return cli_call_with(cli, "lock.list", fields, 3);
}

static int lock_info(struct cli *cli)
{
    struct cli_field fields[] = {{"resource", cli->arguments[0], 0, false}};
    return cli_call_with(cli, "lock.info", fields, 1);
}

static int lock_break(struct cli *cli)
{
    struct cli_field fields[] = {{"resource", cli->arguments[0], 0, false}};
    return cli_call_with(cli, "lock.break", fields, 1);
}

static int lock_graph(struct cli *cli)
{
    return cli_call(cli, "lock.graph", "{}");
}

const struct cli_command cli_lock_commands[] = {
    {"lock", "run", "NAME", "run a command while holding a lock",
     CLI_BIT(WAIT) | CLI_BIT(SHARED) | CLI_BIT(GRACE) | CLI_BIT(QUIET), 1, 1, true,
     lock_run},
    {"lock", "once", "NAME --every TIME", "run a command on only one machine per period",
     CLI_BIT(EVERY) | CLI_BIT(WAIT) | CLI_BIT(GRACE) | CLI_BIT(QUIET), 1, 1, true,
     cli_lock_once},
    {"lock", "list", "", "list locks", CLI_BIT(PREFIX) | CLI_BIT(LIMIT) | CLI_BIT(AFTER), 0,
     0, false, lock_list},
    {"lock", "info", "NAME", "show the holders and waiters of a lock", 0, 1, 1, false,
     lock_info},
    {"lock", "break", "NAME", "force the release of a lock", 0, 1, 1, false, lock_break},
    {"lock", "graph", "", "show which owners are waiting for each other", 0, 0, 0, false,
     lock_graph},
    {NULL, NULL, NULL, NULL, 0, 0, 0, false, NULL},
};
