/* Finds settings by name, and reports names that are misspelt. */
#include "rukund/config/config.h"
#include "rukund/config/settings.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

bool rk_setting_is_name(const char *name, const char *typed)
{
    for (; *name != '\0'; name++, typed++) {
        char byte = *typed >= 'A' && *typed <= 'Z' ? (char)(*typed - 'A' + 'a') : *typed;
        if (*name != (byte == '_' ? '-' : byte)) return false;
    }
    return *typed == '\0';
}

const struct rk_setting *rk_setting_find(const char *name)
{
    for (size_t i = 0; i < rk_setting_count; i++)
        if (rk_setting_is_name(rk_settings[i].name, name)) return &rk_settings[i];
    return NULL;
}

/* Levenshtein distance of short names. */
static unsigned edit_distance(const char *a, const char *b)
{
    unsigned row[RK_SETTING_NAME_SIZE + 1];
    size_t b_size = strlen(b);
    if (strlen(a) > RK_SETTING_NAME_SIZE || b_size > RK_SETTING_NAME_SIZE)
        return RK_SETTING_NAME_SIZE;
    for (size_t j = 0; j <= b_size; j++)
        row[j] = (unsigned)j;
    for (size_t i = 0; a[i] != '\0'; i++) {
        unsigned diagonal = row[0];
        row[0] = (unsigned)i + 1;
        for (size_t j = 0; j < b_size; j++) {
            unsigned best = diagonal + (a[i] == b[j] ? 0 : 1);
            if (row[j + 1] + 1 < best) best = row[j + 1] + 1;
            if (row[j] + 1 < best) best = row[j] + 1;
            diagonal = row[j + 1];
            row[j + 1] = best;
        }
    }
    return row[b_size];
}

/* Whether `longer` is `shorter` with one more word, like "data-dir" and "data". */
static bool has_one_more_word(const char *longer, const char *shorter)
{
    const char *dash = strrchr(longer, '-');
    size_t size = strlen(shorter);
    return dash == longer + strnlen(longer, size) && strncmp(longer, shorter, size) == 0;
}

const char *rk_setting_nearest(const char *name)
{
    enum { DISTANCE_MAX = 3 };
    const char *nearest = NULL, *related = NULL;
    unsigned best = DISTANCE_MAX + 1;
    for (size_t i = 0; i < rk_setting_count; i++) {
        const char *candidate = rk_settings[i].name;
        unsigned distance = edit_distance(name, candidate);
        if (distance < best && distance < strlen(name)) {
            best = distance;
            nearest = candidate;
        }
        if (related == NULL &&
            (has_one_more_word(name, candidate) || has_one_more_word(candidate, name)))
            related = candidate;
        /* tls-clients is nearer to tls-client-auth than to tls. */
        if (related != NULL && strlen(related) + 1 < strlen(name) &&
            strncmp(name, candidate, strlen(name) - 1) == 0)
            related = candidate;
    }
    return nearest != NULL ? nearest : related;
}

/* Kubernetes sets these for every service in the namespace, such as one named "rukund". */
static bool is_service_variable(const char *variable)
{
    static const char *const patterns[] = {
        "*_SERVICE_HOST=*", "*_SERVICE_PORT=*",    "*_SERVICE_PORT_*=*",
        "*_PORT=*p://*",    "*_PORT_[0-9]*_*P*=*",
    };
    for (size_t i = 0; i < sizeof(patterns) / sizeof(patterns[0]); i++)
        if (fnmatch(patterns[i], variable, 0) == 0) return true;
    return false;
}

/* Spells the rest of the variable's name as a setting. False: it lacks the prefix. */
static bool name_after(char out[RK_SETTING_NAME_SIZE], const char *variable,
                       const char *prefix)
{
    if (strncmp(variable, prefix, strlen(prefix)) != 0) return false;
    const char *rest = variable + strlen(prefix);
    (void)snprintf(out, RK_SETTING_NAME_SIZE, "%.*s", (int)strcspn(rest, "="), rest);
    for (char *at = out; *at != '\0'; at++)
        *at = (char)(*at == '_' ? '-' : tolower((unsigned char)*at));
    return true;
}

enum rk_status rk_config_check_variables(char *const *environment,
                                         char error[RK_CONFIG_ERROR_MAX])
{
    for (; *environment != NULL; environment++) {
        const char *variable = *environment;
        int size = (int)strcspn(variable, "=");
        char name[RK_SETTING_NAME_SIZE];
        if (name_after(name, variable, "RUKUND_") && rk_setting_find(name) == NULL &&
            strncmp(variable, "RUKUND_CONFIG=", 14) != 0 &&
            !is_service_variable(variable)) {
            const char *nearest = rk_setting_nearest(name);
            (void)snprintf(error, RK_CONFIG_ERROR_MAX, "%.*s: unknown setting; %s%s%s",
                           size, variable, nearest != NULL ? "did you mean \"" : "",
                           nearest != NULL ? nearest : "see rukund --help",
                           nearest != NULL ? "\"?" : "");
            return RK_EINVAL;
        }
        /* RUKUN_CLUSTER is also a variable of the clients. */
        if (name_after(name, variable, "RUKUN_") && strcmp(name, "cluster") != 0 &&
            (rk_setting_find(name) != NULL || strcmp(name, "config") == 0)) {
            (void)snprintf(error, RK_CONFIG_ERROR_MAX,
                           "%.*s: the variables of rukund start with RUKUND_; rename it to "
                           "RUKUND%.*s, or unset it",
                           size, variable, size - 5, variable + 5);
            return RK_EINVAL;
        }
    }
    return RK_OK;
}
