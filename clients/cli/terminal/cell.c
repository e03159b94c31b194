#include "cli/terminal/cell.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/terminal/screen.h"

enum { TEXT_SIZE = 48, PREVIEW_SIZE = 8192 /* more than fits a line of a terminal */ };

/* jansson rounds numbers, so they pass through it as strings that start with MARK. */
#define MARK "\\u0001"

json_t *cell_load(struct rk_slice json)
{
    static const char number[] = "+-.0123456789eE";
    struct rk_buf text;
    rk_buf_init(&text);
    bool is_string = false, is_word = false;
    for (size_t i = 0; i < json.size; i++) {
        if (is_string) {
            size_t from = i;
            while (i + 1 < json.size && json.data[i] != '"' && json.data[i] != '\\')
                i++;
            rk_buf_append(&text, json.data + from, i - from);
        }
        uint8_t byte = json.data[i];
        bool was_word = is_word;
        is_word = !is_string &&
                  memchr(was_word ? number : number + 1, byte, was_word ? 15 : 12) != NULL;
        if (is_word && !was_word) rk_buf_append_string(&text, "\"" MARK);
        if (!is_word && was_word) rk_buf_append_string(&text, "\"");
        rk_buf_u8(&text, byte);
        if (is_string && byte == '\\' && i + 1 < json.size) {
            /* A C string cannot hold NUL, so it is shown as the symbol for NUL. */
            bool is_nul = json.size - i > 5 && memcmp(json.data + i + 1, "u0000", 5) == 0;
            if (is_nul)
                rk_buf_append_string(&text, "u2400");
            else
                rk_buf_u8(&text, json.data[i + 1]);
            i += is_nul ? 5 : 1;
        } else if (byte == '"') {
            is_string = !is_string;
        }
    }
    json_t *value =
        text.is_failed ? NULL : json_loadb((const char *)text.data, text.size, 0, NULL);
    rk_buf_fini(&text);
    return value;
}

static int append_to_preview(const char *bytes, size_t size, void *context)
{
    struct rk_buf *text = context;
    size_t space = PREVIEW_SIZE - text->size;
    rk_buf_append(text, bytes, size < space ? size : space);
    return size < space ? 0 : -1;
}

/* The start of the value's JSON. */
static char *dump_preview(const json_t *value)
{
    struct rk_buf text;
    rk_buf_init(&text);
    (void)json_dump_callback(value, append_to_preview, &text,
                             JSON_ENCODE_ANY | JSON_COMPACT);
    char *copy = text.size == 0 ? NULL : strndup((const char *)text.data, text.size);
    rk_buf_fini(&text);
    return copy;
}

/* Removes the marks of numbers from JSON text, in place. */
static char *without_marks(char *text)
{
    const char *from = text;
    char *to = text;
    bool is_number = false;
    while (from != NULL && *from != '\0') {
        if (strncmp(from, "\"" MARK, sizeof(MARK)) == 0) {
            from += sizeof(MARK);
            is_number = true;
        } else if (is_number && *from == '"') {
            from++;
            is_number = false;
        } else {
            *to++ = *from++;
        }
    }
    if (to != NULL) *to = '\0';
    return text;
}

static bool is_marked(const json_t *value)
{
    const char *text = json_string_value(value);
    return text != NULL && text[0] == '\1' && text[1] != '\0' &&
           text[1 + strspn(text + 1, "+-.0123456789eE")] == '\0';
}

double cell_number(const json_t *value)
{
    return is_marked(value) ? strtod(json_string_value(value) + 1, NULL) : 0;
}

/* The two largest units, in the syntax of the options: 250ms, 1.5s, 1h30m. */
static void format_duration(char out[TEXT_SIZE], double ms)
{
    static const struct {
        unsigned long long seconds;
        char name;
    } units[] = {{86400, 'd'}, {3600, 'h'}, {60, 'm'}, {1, 's'}};
    if (ms < 60000) {
        (void)snprintf(out, TEXT_SIZE, ms < 1000 && ms != 0 ? "%.0fms" : "%.3gs",
                       ms < 1000 ? ms : ms / 1000);
        return;
    }
    unsigned long long seconds = (unsigned long long)(ms / 1000);
    size_t i = 0;
    while (i < 2 && seconds < units[i].seconds)
        i++;
    unsigned long long rest = seconds % units[i].seconds / units[i + 1].seconds;
    int size =
        snprintf(out, TEXT_SIZE, "%llu%c", seconds / units[i].seconds, units[i].name);
    if (rest > 0)
        (void)snprintf(out + size, TEXT_SIZE - (size_t)size, "%llu%c", rest,
                       units[i + 1].name);
}

static void format_time(char out[TEXT_SIZE], double ms, enum cell_kind kind)
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm parts;
    if (localtime_r(&seconds, &parts) == NULL) return;
    (void)strftime(out, TEXT_SIZE, "%Y-%m-%dT%H:%M:%S%z", &parts);
    time_t now = time(NULL);
    struct tm today;
    if (kind == CELL_NEAR && localtime_r(&now, &today) != NULL &&
        today.tm_year == parts.tm_year && today.tm_yday == parts.tm_yday)
        (void)strftime(out, TEXT_SIZE, "%H:%M:%S", &parts);
    else if (kind == CELL_MINUTE || kind == CELL_NEAR)
        out[sizeof("2000-01-01T00:00") - 1] = '\0';
    if (kind == CELL_DATE) out[sizeof("2000-01-01") - 1] = '\0';
}

/* Leaves `out` empty if the number is to be shown as it is. */
static void format_number(char out[TEXT_SIZE], double number, enum cell_kind kind)
{
    bool is_limit =
        kind == CELL_COUNT_LIMIT || kind == CELL_BYTES_LIMIT || kind == CELL_DURATION_LIMIT;
    if (is_limit && number == 0)
        (void)snprintf(out, TEXT_SIZE, "none");
    else if (number < 0 || number > 0x1p53)
        return;
    else if (kind == CELL_BYTES || kind == CELL_BYTES_LIMIT)
        screen_bytes(out, number);
    else if (kind == CELL_DURATION || kind == CELL_DURATION_LIMIT)
        format_duration(out, number);
    else if (number > 0 && kind >= CELL_TIME && kind <= CELL_DATE)
        format_time(out, number, kind);
}

static char *list_text(const json_t *list)
{
    struct rk_buf text;
    rk_buf_init(&text);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *item = json_string_value(json_array_get(list, i));
        if (i > 0) rk_buf_append_string(&text, ", ");
        if (item != NULL) rk_buf_append_string(&text, item);
    }
    rk_buf_u8(&text, 0);
    char *joined = text.is_failed ? NULL : strdup((const char *)text.data);
    rk_buf_fini(&text);
    return joined;
}

char *cell_text(const json_t *value, enum cell_kind kind)
{
    char formatted[TEXT_SIZE] = "";
    const char *string = json_string_value(value);
    if (value == NULL) return strdup("-");
    if (is_marked(value)) {
        format_number(formatted, cell_number(value), kind);
        return strdup(formatted[0] != '\0' ? formatted : string + 1);
    }
    if (kind == CELL_LIST && json_is_array(value)) return list_text(value);
    if (kind == CELL_PREVIEW) return without_marks(dump_preview(value));
    if (string == NULL)
        return without_marks(json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT));
    return strdup(string[0] != '\0' || kind == CELL_EXACT ? string : "-");
}
