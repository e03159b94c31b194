#include "rukund/config/settings.h"

#include "rukund/config/config.h"
#include "rukund/sys/hide.h"

const struct rk_setting rk_settings[] = {
#define AT(field) offsetof(struct rk_config, field)
#define RK_TEXT(field, name, fallback, arg, help)                                          \
    {RK_SETTING_TEXT, name, AT(field), fallback, 0, 0, 0, NULL, arg, help},
#define RK_UINT(field, name, fallback, min, max, arg, help)                                \
    {RK_SETTING_UINT, name, AT(field), NULL, fallback, min, max, NULL, arg, help},
#define RK_SWITCH(field, name, fallback, help)                                             \
    {RK_SETTING_SWITCH, name, AT(field), (fallback) ? "on" : "off", 0, 0, 0, NULL,         \
     "on|off",          help},
#define RK_CHOICE(field, name, fallback, words, help)                                      \
    {RK_SETTING_CHOICE, name, AT(field), fallback, 0, 0, 0, words, words, help},
#include "rukund/config/settings.def"
#undef RK_TEXT
#undef RK_UINT
#undef RK_SWITCH
#undef RK_CHOICE
};

const uint32_t rk_setting_count = sizeof(rk_settings) / sizeof(rk_settings[0]);

struct alias {
    size_t offset;
    const char *name, *words;
};

static const struct alias aliases[] = {
#define RK_DEPRECATED(field, name, words) {AT(field), name, words},
#define RK_TEXT(...)
#define RK_UINT(...)
#define RK_SWITCH(...)
#define RK_CHOICE(...)
#include "rukund/config/settings.def"
#undef RK_TEXT
#undef RK_UINT
#undef RK_SWITCH
#undef RK_CHOICE
};

static const struct alias *alias_of(const struct rk_setting *row)
{
    for (size_t i = 0; i < sizeof(aliases) / sizeof(aliases[0]); i++)
        if (aliases[i].offset == row->offset) return &aliases[i];
    return NULL;
}

const char *rk_setting_name(const struct rk_setting *row, bool is_deprecated)
{
    const struct alias *alias = is_deprecated ? alias_of(row) : NULL;
    return alias != NULL ? alias->name : row->name;
}

const char *rk_setting_words(const struct rk_setting *row, bool is_deprecated)
{
    const struct alias *alias = is_deprecated ? alias_of(row) : NULL;
    return alias != NULL && alias->words != NULL ? alias->words : row->words;
}

struct rk_slice rk_setting_translate(const char *word, const char *from, const char *to)
{
    for (;;) {
        size_t from_size = strcspn(from, "|"), to_size = strcspn(to, "|");
        if (from_size == strlen(word) && memcmp(from, word, from_size) == 0)
            return rk_slice_of(to, to_size);
        if (from[from_size] == '\0' || to[to_size] == '\0') return RK_SLICE_EMPTY;
        from += from_size + 1;
        to += to_size + 1;
    }
}

void rk_setting_hide(const struct rk_setting *row, const char *value)
{
    /* No message quotes a valid Redis URL, and its password may be an ordinary word. */
    if (row->kind == RK_SETTING_TEXT && row->offset != AT(redis_url)) rk_hide_value(value);
}
