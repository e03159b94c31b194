/* Prints --help and --check-config. */
#include "rukund/config/config.h"

#include "base/alloc.h"
#include "rukund/sys/hide.h"
#include "rukund/config/settings.h"

static const char usage[] =
    "usage: rukund [--config FILE] [SETTING]...\n"
    "       rukund inspect DIR|BACKUP [--batches] [--records] [--group N]\n"
    "       rukund verify BACKUP [--json]\n"
    "       rukund restore BACKUP --data DIR [--json]\n"
    "       rukund recover DIR... --to BACKUP [--before GROUP:INDEX]... [--drop-corrupt]\n"
    "       rukund migrate BACKUP|REDIS-URL --to REDIS-URL|BACKUP [--dry-run]\n"
    "\n"
    "Runs one node of Rukun, a distributed lock, queue and cache service.\n"
    "\n"
    "Commands:\n"
    "  inspect   Print the contents of a data directory or a backup\n"
    "  verify    Check that a backup is complete and valid\n"
    "  restore   Create a node's data directory from a backup\n"
    "  recover   Build a backup from the data directories of stopped nodes\n"
    "  migrate   Copy data between a backup and Redis\n"
    "\n"
    "Options:\n"
    "  --config FILE    Read settings from FILE (or set RUKUND_CONFIG)\n"
    "  --check-config   Validate and print the effective settings, then exit\n"
    "  --print-config   Print an example configuration file\n"
    "  --version        Print the version\n"
    "  -h, --help       Print this help\n"
    "\n"
    "Each setting is a flag (--log-level debug), an environment variable\n"
    "(RUKUND_LOG_LEVEL=debug) and a key in the file (log-level = debug), in that\n"
    "order of precedence. Write a SIZE as 64MiB and a DURATION as 250ms or 1h30m.\n";

void rk_config_print_help(struct rk_buf *out)
{
    static const char indent[] = "      ";
    rk_buf_append_string(out, usage);
    for (size_t i = 0; i < rk_setting_count; i++) {
        const struct rk_setting *row = &rk_settings[i];
        const char *topic = rk_setting_topic(row);
        if (topic != NULL) rk_buf_printf(out, "\n%s:\n", topic);
        rk_buf_printf(out, "  --%s %s", row->name, rk_setting_argument(row));
        if (rk_setting_has_default(row)) {
            rk_buf_append_string(out, " (default: ");
            rk_setting_print_default(out, row);
            rk_buf_append_string(out, ")");
        }
        rk_buf_append_string(out, "\n");
        rk_setting_print_help(out, row, indent);
    }
}

/* What a reader of the file takes for the same text. */
static void print_text(struct rk_buf *out, const char *text)
{
    bool is_bare = text[0] != '"' && text[0] != '\'' && strpbrk(text, ";#") == NULL;
    const char *quote = is_bare ? "" : strchr(text, '"') == NULL ? "\"" : "'";
    rk_buf_printf(out, "%s%s%s", quote, text, quote);
}

/* Whether there was something to hide. */
static bool print_hidden(struct rk_buf *out, const char *text)
{
    char *copy = rk_strdup(text);
    if (copy == NULL) return false;
    (void)rk_secret_cover(copy);
    rk_hide_text(copy, strlen(copy));
    bool is_hidden = strcmp(copy, text) != 0;
    print_text(out, copy);
    rk_free(copy);
    return is_hidden;
}

/* A key or token that was given instead of its file names no file. */
static bool may_be_secret(const struct rk_config *config, char *const *field)
{
    bool is_of_secret = field == &config->admin_token || field == &config->sqs_key_file ||
                        field == &config->tls_key || field == &config->tls_peer_key;
    return is_of_secret && rk_path_may_be_secret(*field);
}

void rk_config_print(struct rk_buf *out, const struct rk_config *config, bool has_secrets)
{
    for (size_t i = 0; i < rk_setting_count; i++) {
        const char *base = (const char *)config;
        const void *field = base + rk_settings[i].offset;
        bool is_hidden = false;
        rk_buf_printf(out, "%s = ", rk_settings[i].name);
        if (rk_settings[i].kind == RK_SETTING_UINT)
            rk_buf_printf(out, "%llu", (unsigned long long)*(const uint64_t *)field);
        else if (rk_settings[i].kind == RK_SETTING_SWITCH)
            rk_buf_append_string(out, *(const bool *)field ? "on" : "off");
        else if (rk_settings[i].kind == RK_SETTING_CHOICE)
            rk_buf_append_string(out, *(char *const *)field);
        else if (has_secrets)
            print_text(out, *(char *const *)field);
        else if (may_be_secret(config, field))
            rk_buf_append_string(out, "(no such file)");
        else
            is_hidden = print_hidden(out, *(char *const *)field);
        rk_buf_printf(out, " ; %s%s\n", config->sources[i],
                      is_hidden ? ", password hidden" : "");
    }
}
