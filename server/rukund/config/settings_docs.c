/* How the documentation presents a row of settings.def. */
#include "rukund/config/settings.h"

/* The rows of settings.def in order: a title for each topic, NULL for each setting. */
static const char *const layout[] = {
#define RK_TOPIC(title) title,
#define RK_TEXT(...)    NULL,
#define RK_UINT(...)    NULL,
#define RK_SWITCH(...)  NULL,
#define RK_CHOICE(...)  NULL,
#include "rukund/config/settings.def"
#undef RK_TEXT
#undef RK_UINT
#undef RK_SWITCH
#undef RK_CHOICE
};

const char *rk_setting_topic(const struct rk_setting *row)
{
    const struct rk_setting *at = rk_settings;
    for (size_t i = 1; i < sizeof(layout) / sizeof(layout[0]); i++)
        if (layout[i] == NULL && at++ == row) return layout[i - 1];
    return NULL;
}

const char *rk_setting_argument(const struct rk_setting *row)
{
    if (row->kind == RK_SETTING_CHOICE) return row->words;
    if (strcmp(row->arg, "BYTES") == 0) return "SIZE";
    if (strcmp(row->arg, "MS") == 0 || strcmp(row->arg, "S") == 0) return "DURATION";
    return row->arg;
}

void rk_setting_print_number(struct rk_buf *out, const struct rk_setting *row,
                             uint64_t number)
{
    /* For each kind of argument, the largest unit first. */
    static const struct {
        const char *arg, *suffix;
        uint64_t factor;
    } units[] = {
        {"BYTES", "TiB", 1ULL << 40},
        {"BYTES", "MiB", 1 << 20},
        {"BYTES", "KiB", 1 << 10},
        {"MS", "h", 3600000},
        {"MS", "s", 1000},
        {"MS", "ms", 1},
        {"S", "d", 86400},
        {"S", "h", 3600},
        {"S", "s", 1},
    };
    for (size_t i = 0; number != 0 && i < sizeof(units) / sizeof(units[0]); i++) {
        if (strcmp(units[i].arg, row->arg) != 0 || number % units[i].factor != 0) continue;
        rk_buf_printf(out, "%llu%s", (unsigned long long)(number / units[i].factor),
                      units[i].suffix);
        return;
    }
    rk_buf_printf(out, "%llu", (unsigned long long)number);
}

bool rk_setting_has_default(const struct rk_setting *row)
{
    return row->kind == RK_SETTING_UINT || row->fallback[0] != '\0';
}

void rk_setting_print_default(struct rk_buf *out, const struct rk_setting *row)
{
    if (row->kind == RK_SETTING_UINT)
        rk_setting_print_number(out, row, row->fallback_number);
    else
        rk_buf_append_string(out, row->fallback);
}

void rk_setting_print_help(struct rk_buf *out, const struct rk_setting *row,
                           const char *prefix)
{
    enum { WIDTH = 80 };
    size_t column = 0;
    for (const char *at = row->help; *at != '\0'; at += strspn(at, " ")) {
        size_t size = strcspn(at, " ");
        if (column > 0 && column + 1 + size > WIDTH) {
            rk_buf_append_string(out, "\n");
            column = 0;
        }
        const char *before = column == 0 ? prefix : " ";
        rk_buf_printf(out, "%s%.*s", before, (int)size, at);
        column += strlen(before) + size;
        at += size;
    }
    rk_buf_append_string(out, "\n");
}
