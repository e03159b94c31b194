/* Generates the man page and the example configuration file. */
#include "rukund/config/config.h"
#include "rukund/config/settings.h"

static const char man_head[] =
    ".TH RUKUND 8 \"\" \"rukund " RK_VERSION "\" \"System Administration\"\n"
    ".SH NAME\n"
    "rukund \\- Rukun server for distributed locks, queues and caches\n"
    ".SH SYNOPSIS\n"
    ".B rukund\n"
    "[\\fB\\-\\-config\\fR \\fIFILE\\fR] [\\fISETTING\\fR ...]\n"
    ".br\n"
    ".B rukund\n"
    "\\fICOMMAND\\fR \\fIARGUMENT\\fR ...\n"
    ".SH DESCRIPTION\n"
    "rukund runs one node of a Rukun cluster. Start each node with its own \\-\\-name and\n"
    "the same \\-\\-peers list. Without \\-\\-peers, it runs a single\\-node cluster.\n"
    ".PP\n"
    "On SIGTERM, the node transfers leadership to other nodes and exits.\n"
    ".SH COMMANDS\n"
    ".TP\n"
    "\\fBinspect\\fR \\fIDIR\\fR|\\fIBACKUP\\fR [\\fB\\-\\-batches\\fR] "
    "[\\fB\\-\\-records\\fR] [\\fB\\-\\-group\\fR \\fIN\\fR]\n"
    "Print the contents of a data directory or a backup.\n"
    ".TP\n"
    "\\fBverify\\fR \\fIBACKUP\\fR [\\fB\\-\\-json\\fR]\n"
    "Check that a backup is complete and valid.\n"
    ".TP\n"
    "\\fBrestore\\fR \\fIBACKUP\\fR \\fB\\-\\-data\\fR \\fIDIR\\fR [\\fB\\-\\-json\\fR]\n"
    "Create the data directory of a new cluster's node from a backup.\n"
    ".TP\n"
    "\\fBrecover\\fR \\fIDIR\\fR ... \\fB\\-\\-to\\fR \\fIBACKUP\\fR [\\fB\\-\\-before\\fR "
    "\\fIGROUP\\fR:\\fIINDEX\\fR] ... [\\fB\\-\\-drop\\-corrupt\\fR]\n"
    "Build a backup from the data directories of stopped nodes, up to the log entry that\n"
    "crashes them. \\fB\\-\\-drop\\-corrupt\\fR drops and lists the messages of corrupt "
    "or\n"
    "missing backlog pages.\n"
    ".TP\n"
    "\\fBmigrate\\fR \\fIFROM\\fR \\fB\\-\\-to\\fR \\fITO\\fR [\\fB\\-\\-dry\\-run\\fR]\n"
    "Copy data between storage engines. One of FROM and TO is a backup, the other a Redis "
    "URL.\n"
    ".SH OPTIONS\n"
    ".TP\n"
    "\\fB\\-\\-config\\fR \\fIFILE\\fR\n"
    "Read settings from FILE. You can also set RUKUND_CONFIG.\n"
    ".TP\n"
    "\\fB\\-\\-check\\-config\\fR\n"
    "Validate the configuration, print each value with its source, and exit.\n"
    ".TP\n"
    "\\fB\\-\\-print\\-config\\fR\n"
    "Print an example configuration file and exit.\n"
    ".TP\n"
    "\\fB\\-\\-version\\fR, \\fB\\-\\-help\\fR\n"
    "Print the version or the usage and exit.\n"
    ".SH SETTINGS\n"
    "Each setting is a flag (\\-\\-log\\-level debug), an environment variable\n"
    "(RUKUND_LOG_LEVEL=debug) and a key in the configuration file (log\\-level = debug).\n"
    "Flags override the environment, and the environment overrides the file.\n"
    "A SIZE is written as 64MB or 64MiB, a DURATION as 250ms, 30s or 1h30m.\n";

/* Escapes hyphens and backslashes, and a first character that would start a request. */
static void print_roff(struct rk_buf *out, const char *text)
{
    if (*text == '.' || *text == '\'') rk_buf_append_string(out, "\\&");
    bool is_code = false;
    for (; *text != '\0'; text++) {
        if (*text == '`') {
            is_code = !is_code;
            rk_buf_append_string(out, is_code ? "\\fB" : "\\fR");
            continue;
        }
        if (*text == '-' || *text == '\\') rk_buf_append_string(out, "\\");
        rk_buf_u8(out, (uint8_t)(*text == '\\' ? 'e' : *text));
    }
}

static void print_roff_setting(struct rk_buf *out, const struct rk_setting *row)
{
    const char *topic = rk_setting_topic(row);
    if (topic != NULL) rk_buf_printf(out, ".SS %s\n", topic);
    rk_buf_append_string(out, ".TP\n\\fB\\-\\-");
    print_roff(out, row->name);
    rk_buf_append_string(out, "\\fR \\fI");
    print_roff(out, rk_setting_argument(row));
    rk_buf_append_string(out, "\\fR\n");
    print_roff(out, row->help);
    if (rk_setting_has_default(row)) {
        rk_buf_append_string(out, "\n.br\nDefault: ");
        rk_setting_print_default(out, row);
    }
    rk_buf_append_string(out, "\n");
}

void rk_config_print_man(struct rk_buf *out)
{
    rk_buf_append_string(out, man_head);
    for (size_t i = 0; i < rk_setting_count; i++)
        print_roff_setting(out, &rk_settings[i]);
    rk_buf_append_string(out, ".SH SEE ALSO\n.BR rukun (1)\n");
}

void rk_config_print_file(struct rk_buf *out)
{
    rk_buf_append_string(
        out,
        "# Configuration file for rukund. Each setting is shown with its default value.\n"
        "# To change a setting, remove the leading semicolon and edit the value.\n"
        "# Validate the file with: rukund --config FILE --check-config\n");
    for (size_t i = 0; i < rk_setting_count; i++) {
        const struct rk_setting *row = &rk_settings[i];
        const char *topic = rk_setting_topic(row);
        if (topic != NULL) rk_buf_printf(out, "\n# ---- %s ----\n", topic);
        rk_buf_append_string(out, "\n");
        rk_setting_print_help(out, row, "# ");
        if (row->kind == RK_SETTING_CHOICE)
            rk_buf_printf(out, "# Values: %s\n", rk_setting_argument(row));
        rk_buf_printf(out, ";%s =%s", row->name, rk_setting_has_default(row) ? " " : "");
        rk_setting_print_default(out, row);
        rk_buf_append_string(out, "\n");
    }
}
