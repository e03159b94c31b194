/* settings.h - the table of settings, from which they are read and printed. */
#ifndef RK_RUKUND_SETTINGS_H
#define RK_RUKUND_SETTINGS_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum rk_setting_kind {
    RK_SETTING_TEXT,
    RK_SETTING_UINT,
    RK_SETTING_SWITCH,
    RK_SETTING_CHOICE
};

struct rk_setting {
    enum rk_setting_kind kind;
    const char *name;
    size_t offset; /* in struct rk_config */
    const char *fallback;
    uint64_t fallback_number;
    uint64_t min;
    uint64_t max;
    const char *words;
    const char *arg;
    const char *help;
};

extern const struct rk_setting rk_settings[];
extern const uint32_t rk_setting_count;

enum { RK_SETTING_NAME_SIZE = 64 };

/* Whether the word is one of the choices of this setting. */
bool rk_setting_has_word(const struct rk_setting *row, const char *word);

/* Masks a secret that does not belong in this setting in all later output. */
void rk_setting_hide(const struct rk_setting *row, const char *value);

/* settings_docs.c */
const char *rk_setting_topic(const struct rk_setting *row); /* NULL unless it starts one */
const char *rk_setting_argument(const struct rk_setting *row);
bool rk_setting_has_default(const struct rk_setting *row);
void rk_setting_print_default(struct rk_buf *out, const struct rk_setting *row);
/* With the largest unit that divides it. */
void rk_setting_print_number(struct rk_buf *out, const struct rk_setting *row,
                             uint64_t number);
/* Wrapped to 80 columns, with the prefix on each line. */
void rk_setting_print_help(struct rk_buf *out, const struct rk_setting *row,
                           const char *prefix);

/* config_names.c. A typed name may be spelt as in a file, a flag or a variable. */
bool rk_setting_is_name(const char *name, const char *typed);
const struct rk_setting *rk_setting_find(const char *name); /* NULL: unknown */
const char *rk_setting_nearest(const char *name);           /* NULL: none is similar */
#endif
