/* Finds settings by name, and reports names that are misspelt. */
#include "rukund/config/config.h"
#include "rukund/config/settings.h"

#include <ctype.h>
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
        if (rk_setting_is_name(rk_settings[i].name, name) ||
            rk_setting_is_name(rk_setting_name(&rk_settings[i], true), name))
            return &rk_settings[i];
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
        if (distance < best) {
            best = distance;
            nearest = candidate;
        }
        if (related == NULL &&
            (has_one_more_word(name, candidate) || has_one_more_word(candidate, name)))
            related = candidate;
    }
    return nearest != NULL ? nearest : related;
}

/* Kubernetes and Docker set such variables for a service whose name starts with "rukund".
 */
static bool is_service_link(const char *name)
{
    return strstr(name, "service-") != NULL || strncmp(name, "port", 4) == 0 ||
           strstr(name, "-port") != NULL;
}

void rk_config_warn_unknown(char *const *environment, FILE *out)
{
    static const char prefix[] = "RUKUND_";
    for (; *environment != NULL; environment++) {
        if (strncmp(*environment, prefix, sizeof(prefix) - 1) != 0) continue;
        const char *typed = *environment + sizeof(prefix) - 1;
        int size = (int)strcspn(typed, "=");
        char name[RK_SETTING_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "%.*s", size, typed);
        for (char *at = name; *at != '\0'; at++)
            *at = (char)(*at == '_' ? '-' : tolower((unsigned char)*at));
        if (rk_setting_find(name) != NULL || strcmp(name, "config") == 0 ||
            is_service_link(name))
            continue;
        const char *nearest = rk_setting_nearest(name);
        (void)fprintf(out, "rukund: ignoring %s%.*s: unknown setting", prefix, size, typed);
        if (nearest != NULL) (void)fprintf(out, "; did you mean \"%s\"?", nearest);
        (void)fputc('\n', out);
    }
}

void rk_config_warn_deprecated(const struct rk_config *config, FILE *out)
{
    for (size_t i = 0; i < rk_setting_count; i++) {
        const struct rk_setting *row = &rk_settings[i];
        if (!config->origins[i].is_deprecated) continue;
        (void)fprintf(out, "rukund: the setting %s is deprecated (%s); use %s",
                      rk_setting_name(row, true), config->origins[i].source, row->name);
        if (rk_setting_words(row, true) != row->words)
            (void)fprintf(out, ", with %s for %s", row->words, rk_setting_words(row, true));
        (void)fputc('\n', out);
    }
}
