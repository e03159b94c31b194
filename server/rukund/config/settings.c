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

bool rk_setting_has_word(const struct rk_setting *row, const char *word)
{
    for (const char *at = row->words;; at++) {
        size_t size = strcspn(at, "|");
        if (size == strlen(word) && memcmp(at, word, size) == 0) return true;
        at += size;
        if (*at == '\0') return false;
    }
}

void rk_setting_hide(const struct rk_setting *row, const char *value)
{
    /* No message quotes a valid Redis URL, and its password may be an ordinary word. */
    if (row->kind == RK_SETTING_TEXT && row->offset != AT(redis_url)) rk_hide_value(value);
}
