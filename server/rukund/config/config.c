#include "rukund/config/config.h"

#include "base/alloc.h"
#include "base/text/units.h"
#include "redis/client/url.h"
#include "rukund/config/config_file.h"
#include "rukund/sys/hide.h"
#include "rukund/config/settings.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

enum {
    MEMORY_MIN = 64 << 20,
};

struct loading {
    struct rk_config *config;
    char *error;
    const char *source;
};

/* No message quotes a value that is invalid, because it may be a misplaced password. */
__attribute__((format(printf, 3, 4))) static enum rk_status
fail(struct loading *loading, enum rk_status status, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(loading->error, RK_CONFIG_ERROR_MAX, format, arguments);
    va_end(arguments);
    return status;
}

static enum rk_status unknown_setting(struct loading *loading, const char *name)
{
    const char *nearest = rk_setting_nearest(name);
    rk_hide_value(name);
    if (nearest == NULL)
        return fail(loading, RK_EINVAL, "unknown setting \"%.64s\"; see rukund --help (%s)",
                    name, loading->source);
    return fail(loading, RK_EINVAL, "unknown setting \"%.64s\"; did you mean \"%s\"? (%s)",
                name, nearest, loading->source);
}

static bool parse_switch(bool *out, const char *text)
{
    bool is_on = strcasecmp(text, "on") == 0 || strcasecmp(text, "true") == 0 ||
                 strcasecmp(text, "yes") == 0 || strcmp(text, "1") == 0;
    bool is_off = strcasecmp(text, "off") == 0 || strcasecmp(text, "false") == 0 ||
                  strcasecmp(text, "no") == 0 || strcmp(text, "0") == 0;
    *out = is_on;
    return is_on || is_off;
}

/* In the unit that the setting's name has, or in one that is typed. What it should have
 * been if it is none; else NULL. */
static const char *parse_uint(uint64_t *out, const struct rk_setting *row, const char *text)
{
    if (strcmp(row->arg, "BYTES") == 0)
        return rk_size_parse(out, text) == RK_OK ? NULL : "a size such as 64MB or 64MiB";
    bool is_seconds = strcmp(row->arg, "S") == 0;
    if (is_seconds || strcmp(row->arg, "MS") == 0) {
        enum rk_status status = rk_duration_parse(out, text, is_seconds ? 1000 : 1);
        if (status != RK_OK) return "a duration such as 30s or 1h30m";
        if (is_seconds && *out % 1000 != 0) return "a whole number of seconds";
        if (is_seconds) *out /= 1000;
        return NULL;
    }
    char *end;
    errno = 0;
    *out = strtoull(text, &end, 10);
    bool is_number = text[0] >= '0' && text[0] <= '9' && *end == '\0' && errno == 0;
    return is_number ? NULL : "a number";
}

static enum rk_status set_uint(struct loading *loading, const struct rk_setting *row,
                               uint64_t *field, const char *text)
{
    uint64_t number = 0;
    const char *wanted = parse_uint(&number, row, text);
    if (wanted != NULL)
        return fail(loading, RK_EINVAL, "%s: must be %s (%s)", row->name, wanted,
                    loading->source);
    if (number < row->min || number > row->max)
        return fail(loading, RK_EINVAL, "%s: must be between %llu and %llu (%s)", row->name,
                    (unsigned long long)row->min, (unsigned long long)row->max,
                    loading->source);
    *field = number;
    return RK_OK;
}

/* A text that a line of a file can hold, if need be in quotes. */
static bool is_plain(const char *text)
{
    size_t size = strlen(text);
    for (size_t i = 0; i < size; i++)
        if ((unsigned char)text[i] < ' ' || text[i] == 0x7f) return false;
    if (strchr(text, '"') != NULL && strchr(text, '\'') != NULL) return false;
    return size == 0 || (text[0] != ' ' && text[size - 1] != ' ');
}

static bool is_list(const char *name)
{
    return rk_setting_is_name("peers", name);
}

/* The line ends of a list are blanks; those around it are no part of it. */
static char *list_trim(char *text)
{
    for (char *at = text; *at != '\0'; at++)
        if (strchr("\t\r\n", *at) != NULL) *at = ' ';
    text += strspn(text, " ");
    for (size_t size = strlen(text); size > 0 && text[size - 1] == ' '; size--)
        text[size - 1] = '\0';
    return text;
}

static enum rk_status set_text(struct loading *loading, const struct rk_setting *row,
                               char **field, const char *text)
{
    char *copy = rk_strdup(text);
    if (copy == NULL) return fail(loading, RK_ENOMEM, "out of memory");
    char *value = is_list(row->name) ? list_trim(copy) : copy;
    if (row->kind == RK_SETTING_TEXT && !is_plain(value)) {
        rk_free(copy);
        return fail(loading, RK_EINVAL,
                    "%s: the value must not contain control characters or both kinds of "
                    "quotes, or start or end with a space (%s)",
                    row->name, loading->source);
    }
    memmove(copy, value, strlen(value) + 1);
    rk_free(*field);
    *field = copy;
    return RK_OK;
}

static enum rk_status set_choice(struct loading *loading, const struct rk_setting *row,
                                 char **field, const char *text)
{
    if (!rk_setting_has_word(row, text))
        return fail(loading, RK_EINVAL, "%s: must be one of %s (%s)", row->name, row->words,
                    loading->source);
    return set_text(loading, row, field, text);
}

static enum rk_status set_value(struct loading *loading, const struct rk_setting *row,
                                const char *text)
{
    char *base = (char *)loading->config;
    void *field = base + row->offset;
    loading->config->sources[row - rk_settings] = loading->source;
    switch (row->kind) {
    case RK_SETTING_UINT: return set_uint(loading, row, field, text);
    case RK_SETTING_SWITCH:
        if (parse_switch(field, text)) return RK_OK;
        return fail(loading, RK_EINVAL, "%s: must be on or off (%s)", row->name,
                    loading->source);
    case RK_SETTING_CHOICE: return set_choice(loading, row, field, text);
    case RK_SETTING_TEXT: break;
    }
    return set_text(loading, row, field, text);
}

static enum rk_status set_defaults(struct loading *loading)
{
    for (size_t i = 0; i < rk_setting_count; i++) {
        char number[24];
        (void)snprintf(number, sizeof(number), "%llu",
                       (unsigned long long)rk_settings[i].fallback_number);
        enum rk_status status = set_value(
            loading, &rk_settings[i],
            rk_settings[i].kind == RK_SETTING_UINT ? number : rk_settings[i].fallback);
        if (status != RK_OK) return status;
    }
    return RK_OK;
}

/* The first release took quotes for a part of the name: data that lie there are not to be
 * left behind for an empty folder. */
static enum rk_status check_former_folder(struct loading *loading, const char *typed,
                                          const char *folder)
{
    char former[1024];
    typed += strspn(typed, " \t");
    (void)snprintf(former, sizeof(former), "%s", typed);
    char *remark = strstr(former, " ;");
    if (remark != NULL) *remark = '\0';
    for (size_t size = strlen(former); size > 0 && (uint8_t)former[size - 1] <= ' '; size--)
        former[size - 1] = '\0';
    if (strcmp(former, folder) == 0 || access(former, F_OK) != 0 ||
        access(folder, F_OK) == 0)
        return RK_OK;
    return fail(loading, RK_EINVAL,
                "data: an earlier version included the quotes or comment in the directory "
                "name; rename %.190s to %.190s (%s)",
                former, folder, loading->source);
}

/* A value as a person typed it. */
static enum rk_status take_typed(struct loading *loading, const struct rk_setting *row,
                                 const char *typed, enum rk_value_place place)
{
    char why[RK_CONFIG_WHY_MAX];
    /* Only a flag can be repeated, so that a wrapper can override those before its own. */
    if (place != RK_VALUE_OF_FLAG &&
        strcmp(loading->config->sources[row - rk_settings], loading->source) == 0)
        return fail(loading, RK_EINVAL, "%s: is set twice; remove one of them (%s)",
                    row->name, loading->source);
    char *copy = rk_strdup(typed);
    if (copy == NULL) return fail(loading, RK_ENOMEM, "out of memory");
    char *value = copy;
    enum rk_status status = rk_value_clean(&value, place, why);
    if (status != RK_OK)
        (void)fail(loading, status, "%s: %s (%s)", row->name, why, loading->source);
    if (status == RK_OK && strcmp(row->name, "data") == 0)
        status = check_former_folder(loading, typed, value);
    if (status == RK_OK) status = set_value(loading, row, value);
    if (status == RK_OK) rk_setting_hide(row, value);
    rk_free(copy);
    return status;
}

static enum rk_status take_line(void *context, uint32_t line, const char *section,
                                const char *name, char *value)
{
    struct loading *loading = context;
    (void)line;
    if (section[0] != '\0' && strcmp(section, "rukund") != 0)
        return fail(loading, RK_EINVAL, "unknown section [%.64s]; only [rukund] is allowed",
                    section);
    const struct rk_setting *row = rk_setting_find(name);
    if (row == NULL) return unknown_setting(loading, name);
    return take_typed(loading, row, value, RK_VALUE_OF_FILE);
}

static enum rk_status load_file(struct loading *loading, const char *path)
{
    const struct rk_config_reader reader = {loading, is_list, take_line};
    char why[RK_CONFIG_ERROR_MAX] = "";
    uint32_t line = 0;
    rk_hide_value(path);
    loading->source = "file";
    loading->error[0] = '\0';
    enum rk_status status = rk_config_file_read(path, &reader, &line, why);
    if (status == RK_OK) return RK_OK;
    if (loading->error[0] != '\0') (void)snprintf(why, sizeof(why), "%s", loading->error);
    if (why[0] == '\0') return fail(loading, status, "out of memory");
    if (line == 0) return fail(loading, status, "%.200s: %.280s", path, why);
    return fail(loading, status, "%.200s: line %u: %.280s", path, (unsigned)line, why);
}

static bool has_text(const struct rk_config *config, const struct rk_setting *row)
{
    const void *field = (const char *)config + row->offset;
    return row->kind == RK_SETTING_TEXT && (*(char *const *)field)[0] != '\0';
}

static enum rk_status load_environment(struct loading *loading, char *const *environment)
{
    loading->source = "environment";
    for (; *environment != NULL; environment++) {
        static const char prefix[] = "RUKUND_";
        const char *at = *environment;
        const char *equals = strchr(at, '=');
        char name[RK_SETTING_NAME_SIZE];
        if (equals == NULL || strncmp(at, prefix, sizeof(prefix) - 1) != 0) continue;
        at += sizeof(prefix) - 1;
        (void)snprintf(name, sizeof(name), "%.*s", (int)(equals - at), at);
        const struct rk_setting *row = rk_setting_find(name);
        if (row == NULL) continue;
        bool is_in_file =
            strcmp(loading->config->sources[row - rk_settings], "file") == 0 &&
            has_text(loading->config, row);
        enum rk_status status = take_typed(loading, row, equals + 1, RK_VALUE_OF_VARIABLE);
        if (status != RK_OK) return status;
        /* Compose and shells expand an unset variable to nothing. Only for `sqs` is that a
         * documented value. */
        if (is_in_file && !has_text(loading->config, row) && strcmp(row->name, "sqs") != 0)
            return fail(loading, RK_EINVAL,
                        "%s%s is empty and would hide the value of %s in the configuration "
                        "file; unset the variable, or remove the line",
                        prefix, name, row->name);
    }
    return RK_OK;
}

static bool take_action(struct rk_config *config, const char *flag)
{
    static const struct {
        const char *flag;
        enum rk_config_action action;
    } actions[] = {
        {"--help", RK_CONFIG_HELP},
        {"-h", RK_CONFIG_HELP},
        {"--version", RK_CONFIG_VERSION},
        {"--check-config", RK_CONFIG_CHECK},
        {"--print-reference", RK_CONFIG_REFERENCE},
        {"--print-metrics-reference", RK_CONFIG_METRICS},
        {"--print-man", RK_CONFIG_MAN},
        {"--print-config", RK_CONFIG_FILE},
    };
    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++) {
        if (strcmp(flag, actions[i].flag) != 0) continue;
        config->action = actions[i].action;
        return true;
    }
    return false;
}

static bool is_switch_word(const char *text)
{
    bool ignored;
    return text != NULL && parse_switch(&ignored, text);
}

/* Splits argv[*at] (and the next) into name and value; false at the end of the flags. */
static enum rk_status take_flag(struct loading *loading, int argc, char *const *argv,
                                int *at, char name[RK_SETTING_NAME_SIZE],
                                const char **value)
{
    const char *flag = argv[*at];
    if (strncmp(flag, "--", 2) != 0)
        return fail(loading, RK_EINVAL,
                    "unexpected argument at position %d; see rukund --help", *at);
    const char *equals = strchr(flag, '=');
    size_t size = equals != NULL ? (size_t)(equals - flag) - 2 : strlen(flag) - 2;
    if (size >= RK_SETTING_NAME_SIZE) size = RK_SETTING_NAME_SIZE - 1;
    memcpy(name, flag + 2, size);
    name[size] = '\0';
    const struct rk_setting *row = rk_setting_find(name);
    const char *next = *at + 1 < argc ? argv[*at + 1] : NULL;
    if (equals != NULL) {
        *value = equals + 1;
    } else if (row != NULL && row->kind == RK_SETTING_SWITCH && !is_switch_word(next)) {
        *value = "on";
    } else if (row == NULL && strcmp(name, "config") != 0) {
        *value = "";
    } else if (next == NULL) {
        return fail(loading, RK_EINVAL, "--%s needs a value", name);
    } else {
        *value = next;
        (*at)++;
    }
    return RK_OK;
}

/* Two passes: the first finds --config and the actions, the second sets values. */
static enum rk_status walk_flags(struct loading *loading, int argc, char *const *argv,
                                 const char **config_path)
{
    bool has_config = false;
    loading->source = "flag";
    for (int i = 1; i < argc; i++) {
        char name[RK_SETTING_NAME_SIZE];
        const char *value = "";
        if (take_action(loading->config, argv[i])) continue;
        enum rk_status status = take_flag(loading, argc, argv, &i, name, &value);
        if (status != RK_OK) return status;
        if (strcmp(name, "config") == 0) {
            if (has_config)
                return fail(loading, RK_EINVAL,
                            "--config is given twice; rukund reads only one file");
            has_config = true;
            if (config_path != NULL) *config_path = value;
            continue;
        }
        const struct rk_setting *row = rk_setting_find(name);
        /* The name may be cut from a whole "--flag value" that a program passed as one
         * word. */
        if (row == NULL) rk_hide_value(argv[i]);
        if (row == NULL) return unknown_setting(loading, name);
        if (config_path != NULL) continue;
        status = take_typed(loading, row, value, RK_VALUE_OF_FLAG);
        if (status != RK_OK) return status;
    }
    return RK_OK;
}

static enum rk_status check_bind(struct loading *loading, const char *name,
                                 const char *text)
{
    struct rk_address address;
    if (rk_address_parse(&address, text) != RK_OK)
        return fail(loading, RK_EINVAL, "%s: is not a valid HOST:PORT address", name);
    if (loading->config->insecure || rk_address_is_loopback(&address)) return RK_OK;
    const char *missing = rk_config_open_needs(loading->config);
    if (missing != NULL)
        return fail(loading, RK_EINVAL,
                    "%s: %.200s is reachable from other machines and must be secured: set "
                    "%s, or pass --insecure",
                    name, text, missing);
    return RK_OK;
}

static enum rk_status check_advertised(struct loading *loading, const char *name,
                                       const char *text)
{
    struct rk_address address;
    if (text[0] == '\0') return RK_OK;
    if (rk_address_parse(&address, text) != RK_OK)
        return fail(loading, RK_EINVAL, "%s: is not a valid HOST:PORT address", name);
    if (rk_address_is_any(&address) || address.port == 0)
        return fail(
            loading, RK_EINVAL,
            "%s: cannot advertise %.200s; use a specific host and a port other than 0",
            name, text);
    return RK_OK;
}

static enum rk_status parse_peer(struct loading *loading, char *item)
{
    struct rk_config *config = loading->config;
    char *equals = strchr(item, '=');
    if (equals == NULL)
        return fail(loading, RK_EINVAL, "peers: entry %u must have the form NAME=HOST:PORT",
                    (unsigned)config->node_count + 1);
    *equals = '\0';
    if (!rk_node_name_is_valid(item))
        return fail(loading, RK_EINVAL,
                    "peers: entry %u has an invalid node name; use 1 to 64 letters, "
                    "digits, '.', '_' or '-'",
                    (unsigned)config->node_count + 1);
    if (config->node_count == RK_HOST_PEERS_MAX)
        return fail(loading, RK_EINVAL, "peers: too many nodes; the maximum is %d",
                    (int)RK_HOST_PEERS_MAX);
    for (uint32_t i = 0; i < config->node_count; i++)
        if (strcmp(config->nodes[i].name, item) == 0)
            return fail(loading, RK_EINVAL, "peers: %s is listed twice", item);
    char label[32];
    (void)snprintf(label, sizeof(label), "peers: entry %u",
                   (unsigned)config->node_count + 1);
    enum rk_status status = check_advertised(loading, label, equals + 1);
    if (status != RK_OK) return status;
    if (equals[1] == '\0')
        return fail(loading, RK_EINVAL, "peers: %s has no address; use NAME=HOST:PORT",
                    item);
    struct rk_config_peer *peer = &config->nodes[config->node_count++];
    memcpy(peer->name, item, strlen(item) + 1);
    memcpy(peer->peer, equals + 1, strlen(equals + 1) + 1);
    return RK_OK;
}

static enum rk_status parse_peers(struct loading *loading)
{
    struct rk_config *config = loading->config;
    bool has_self = config->peers[0] == '\0';
    char *copy = rk_strdup(config->peers);
    if (copy == NULL) return fail(loading, RK_ENOMEM, "out of memory");
    char *rest = copy;
    enum rk_status status = RK_OK;
    for (char *item; status == RK_OK && (item = strsep(&rest, ",; \t\r\n")) != NULL;)
        if (item[0] != '\0') status = parse_peer(loading, item);
    rk_free(copy);
    for (uint32_t i = 0; i < config->node_count; i++)
        if (strcmp(config->nodes[i].name, config->name) == 0) has_self = true;
    if (status == RK_OK && !has_self)
        status = fail(
            loading, RK_EINVAL,
            "peers: the list does not include this node (%s); add it, or correct --name",
            config->name);
    return status;
}

static enum rk_status check_engine(struct loading *loading)
{
    const struct rk_config *config = loading->config;
    struct rk_redis_error error = {""};
    struct rk_redis_url url;
    if (strcmp(config->engine, "redis") != 0) {
        if (config->redis_url[0] == '\0') return RK_OK;
        return fail(loading, RK_EINVAL, "redis-url: requires --engine redis");
    }
    if (config->redis_url[0] == '\0')
        return fail(
            loading, RK_EINVAL,
            "redis-url: required with --engine redis, for example redis://host:6379");
    enum rk_status status = rk_redis_url_parse(&url, config->redis_url, &error);
    if (status != RK_OK) return fail(loading, status, "redis-url: %s", error.text);
    rk_redis_url_fini(&url);
    return RK_OK;
}

static enum rk_status check_all(struct loading *loading)
{
    struct rk_config *config = loading->config;
    if (!rk_node_name_is_valid(config->name))
        return fail(
            loading, RK_EINVAL,
            "name: invalid node name; use 1 to 64 letters, digits, '.', '_' or '-'");
    if (config->data[0] == '\0')
        return fail(loading, RK_EINVAL,
                    "data: must not be empty; set it to the data directory");
    /* Files, units and env files leave these as they are: an empty node would start. */
    if ((config->data[0] == '~' || config->data[0] == '$' ||
         strstr(config->data, "/$") != NULL) &&
        access(config->data, F_OK) != 0)
        return fail(loading, RK_EINVAL,
                    "data: \"%.80s\": ~ and $ are not expanded; use the full path, or "
                    "create the directory first if the name is meant literally",
                    config->data);
    const struct {
        const char *name, *text;
    } binds[] = {{"http", config->http}, {"rpc", config->rpc}, {"peer", config->peer}},
      told[] = {{"advertise-http", config->advertise_http},
                {"advertise-rpc", config->advertise_rpc},
                {"advertise-peer", config->advertise_peer}};
    for (int i = 0; i < 3; i++) {
        enum rk_status status = check_bind(loading, binds[i].name, binds[i].text);
        if (status == RK_OK) status = check_advertised(loading, told[i].name, told[i].text);
        if (status != RK_OK) return status;
    }
    if (config->heartbeat_ms * 3 > config->election_timeout_ms)
        return fail(
            loading, RK_EINVAL,
            "heartbeat-ms: %llu must be at most a third of election-timeout-ms (%llu)",
            (unsigned long long)config->heartbeat_ms,
            (unsigned long long)config->election_timeout_ms);
    if (config->memory_bytes != 0 && config->memory_bytes < MEMORY_MIN)
        return fail(loading, RK_EINVAL,
                    "memory-bytes: %llu is below the minimum of %u; raise it, or use 0 for "
                    "an automatic limit",
                    (unsigned long long)config->memory_bytes, MEMORY_MIN);
    enum rk_status status = rk_config_check_tls(config, loading->error);
    if (status == RK_OK && config->sqs[0] != '\0')
        status = check_bind(loading, "sqs", config->sqs);
    if (status == RK_OK) status = rk_config_check_sqs_url(config, loading->error);
    if (status == RK_OK) status = check_engine(loading);
    return status == RK_OK ? parse_peers(loading) : status;
}

enum rk_status rk_config_load(struct rk_config *config, int argc, char *const *argv,
                              char *const *environment, char error[RK_CONFIG_ERROR_MAX])
{
    struct loading loading = {config, error, "default"};
    const char *path = NULL;
    memset(config, 0, sizeof(*config));
    error[0] = '\0';
    config->sources = rk_calloc(rk_setting_count, sizeof(*config->sources));
    if (config->sources == NULL) return fail(&loading, RK_ENOMEM, "out of memory");
    enum rk_status status = set_defaults(&loading);
    if (status != RK_OK) return status;

    for (char *const *at = environment; *at != NULL; at++)
        if (strncmp(*at, "RUKUND_CONFIG=", 14) == 0) path = *at + 14;
    status = walk_flags(&loading, argc, argv, &path);
    if (status != RK_OK) return status;
    if (config->action != RK_CONFIG_RUN && config->action != RK_CONFIG_CHECK) return RK_OK;
    status = rk_config_check_variables(environment, error);
    if (status == RK_OK && path != NULL) status = load_file(&loading, path);
    if (status == RK_OK) status = load_environment(&loading, environment);
    if (status == RK_OK) status = walk_flags(&loading, argc, argv, NULL);
    if (status == RK_OK) status = check_all(&loading);
    if (status == RK_OK && rk_config_standalone_sqs(config) != RK_OK)
        return fail(&loading, RK_ENOMEM, "out of memory");
    return status;
}

void rk_config_fini(struct rk_config *config)
{
    for (size_t i = 0; i < rk_setting_count; i++) {
        if (rk_settings[i].kind != RK_SETTING_TEXT &&
            rk_settings[i].kind != RK_SETTING_CHOICE)
            continue;
        char *base = (char *)config;
        char **owned = (void *)(base + rk_settings[i].offset);
        rk_free(*owned);
        *owned = NULL;
    }
    rk_free(config->sources);
    config->sources = NULL;
}

enum rk_placement_setting rk_config_placement(const struct rk_config *config)
{
    if (strcmp(config->leader_placement, "together") == 0) return RK_PLACEMENT_TOGETHER;
    if (strcmp(config->leader_placement, "spread") == 0) return RK_PLACEMENT_SPREAD;
    return RK_PLACEMENT_AUTO;
}
