/* rukund: a node of Rukun. */
#include "base/commit.h"
#include "base/secrets/stderr.h"
#include "rukund/commands/backups.h"
#include "rukund/config/config.h"
#include "rukund/reload.h"
#include "rukund/sys/hide.h"
#include "rukund/commands/inspect.h"
#include "rukund/commands/migrate.h"
#include "rukund/commands/recover.h"
#include "rukund/worker.h"

#include <stdio.h>

extern char **environ;

static int print(void (*printer)(struct rk_buf *out))
{
    struct rk_buf text;
    rk_buf_init(&text);
    printer(&text);
    (void)fwrite(text.data, 1, text.size, stdout);
    rk_buf_fini(&text);
    return 0;
}

/* A file is to be read as settings again, with all that they need. */
static int print_settings(const struct rk_config *config)
{
    struct rk_buf text;
    rk_buf_init(&text);
    bool has_passwords = rk_hide_is_needed(config->redis_url) && rk_hide_output();
    rk_config_print(&text, config, has_passwords);
    (void)fwrite(text.data, 1, text.size, stdout);
    rk_buf_fini(&text);
    return 0;
}

/* Of its own; those of callers come with the first token. */
static bool has_secrets(const struct rk_config *config)
{
    return rk_config_tls(config) != RK_CONFIG_TLS_OFF || config->admin_token[0] != '\0' ||
           config->sqs_key_file[0] != '\0' || rk_hide_is_needed(config->redis_url);
}

/* The exit code, or -1 if the arguments name no offline command. */
static int run_command(int argc, char **argv)
{
    static const struct {
        const char *name;
        int (*run)(int argc, char *const *argv);
    } commands[] = {{"inspect", rk_inspect_main},
                    {"verify", rk_verify_main},
                    {"restore", rk_restore_main},
                    {"recover", rk_recover_main},
                    {"migrate", rk_migrate_main}};
    for (size_t i = 0; argc > 1 && i < sizeof(commands) / sizeof(commands[0]); i++) {
        if (strcmp(argv[1], commands[i].name) != 0) continue;
        for (int at = 2; at < argc; at++)
            rk_hide_value(argv[at]);
        return commands[i].run(argc - 2, argv + 2);
    }
    return -1;
}

int main(int argc, char **argv)
{
    struct rk_config config;
    char error[RK_CONFIG_ERROR_MAX];
    rk_memory_prepare();
    rk_hide_errors();
    argv = rk_hide_arguments(argc, argv);
    int code = run_command(argc, argv);
    if (code >= 0) return code;
    code = 0;
    rk_reload_block_signals();
    if (rk_config_load(&config, argc, argv, environ, error) != RK_OK) {
        (void)fprintf(rk_stderr(), "rukund: %s\n", error);
        rk_config_fini(&config);
        return 2;
    }
    switch (config.action) {
    case RK_CONFIG_RUN:
        if (has_secrets(&config)) rk_hide_memory();
        code = rk_worker_run(&config);
        break;
    case RK_CONFIG_HELP: code = print(rk_config_print_help); break;
    case RK_CONFIG_REFERENCE: code = print(rk_config_print_reference); break;
    case RK_CONFIG_METRICS: code = print(rk_metrics_print_reference); break;
    case RK_CONFIG_MAN: code = print(rk_config_print_man); break;
    case RK_CONFIG_FILE: code = print(rk_config_print_file); break;
    case RK_CONFIG_VERSION:
        (void)printf("rukund %s (commit %s)\n", RK_VERSION, rk_commit);
        break;
    case RK_CONFIG_CHECK: code = print_settings(&config); break;
    }
    rk_config_fini(&config);
    return code;
}
