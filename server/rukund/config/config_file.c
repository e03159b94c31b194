#include "rukund/config/config_file.h"

#include "base/alloc.h"
#include "base/text/encoding.h"
#include "rukund/sys/hide.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

static const char blanks[] = " \t\r\n\v\f";

__attribute__((format(printf, 2, 3))) static enum rk_status refuse(char *why,
                                                                   const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(why, RK_CONFIG_WHY_MAX, format, arguments);
    va_end(arguments);
    return RK_EINVAL;
}

static bool is_blank(char byte)
{
    return byte != '\0' && strchr(blanks, byte) != NULL;
}

static char *trim(char *text)
{
    text += strspn(text, blanks);
    size_t size = strlen(text);
    while (size > 0 && is_blank(text[size - 1]))
        size--;
    text[size] = '\0';
    return text;
}

/* --- values -----------------------------------------------------------------------------
 */

/* What looks like a blank or a quote and is none, as word processors and web pages have. */
static const char *strange_sign(const char *text)
{
    static const struct {
        const char *bytes, *name;
    } signs[] = {
        {"\xc2\xa0", "a no-break space"},
        {"\xef\xbb\xbf", "a byte-order mark"},
        {"\xe2\x80\x8b", "a zero-width space"},
        {"\xe2\x80\x8e", "a text direction mark"},
        {"\xe2\x80\x8f", "a text direction mark"},
        {"\xe2\x80\xaf", "a no-break space"},
        {"\xe2\x80\xa8", "a line separator"},
        {"\xe2\x81\xa0", "a word joiner"},
        {"\xe2\x80\x9c", "a typographic quote"},
        {"\xe2\x80\x9d", "a typographic quote"},
        {"\xe2\x80\x9e", "a typographic quote"},
        {"\xc2\xab", "a typographic quote"},
        {"\xc2\xbb", "a typographic quote"},
    };
    for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
        if (strstr(text, signs[i].bytes) != NULL) return signs[i].name;
    return NULL;
}

static char *find_remark(char *text, const char *signs)
{
    for (char *at = text; *at != '\0'; at++)
        if (strchr(signs, *at) != NULL && (at == text || is_blank(at[-1]))) return at;
    return NULL;
}

static enum rk_status clean_quoted(char **text, enum rk_value_place place, char *why)
{
    char quote = **text;
    char *end = strchr(*text + 1, quote);
    if (end == NULL) return refuse(why, "the opening %c has no closing quote", quote);
    const char *behind = end + 1 + strspn(end + 1, blanks);
    bool is_remark =
        behind > end + 1 && (*behind == '#' || *behind == ';') && place != RK_VALUE_OF_FLAG;
    if (*behind != '\0' && !is_remark)
        return refuse(why, "unexpected text after the closing quote");
    *end = '\0';
    (*text)++;
    return RK_OK;
}

static enum rk_status clean(char **text, enum rk_value_place place, char *why)
{
    *text = trim(*text);
    if (**text == '"' || **text == '\'') return clean_quoted(text, place, why);
    const char *sign = strange_sign(*text);
    if (sign != NULL)
        return refuse(
            why, "the value contains %s; remove it, or quote the value to keep it", sign);
    if (place == RK_VALUE_OF_FLAG) return RK_OK;
    char *remark = find_remark(*text, place == RK_VALUE_OF_FILE ? "#;" : "#");
    if (remark == NULL) return RK_OK;
    if (place == RK_VALUE_OF_VARIABLE)
        return refuse(
            why, "the value contains #; remove it if it is a comment, or quote the value");
    *remark = '\0';
    *text = trim(*text);
    return RK_OK;
}

enum rk_status rk_value_clean(char **text, enum rk_value_place place,
                              char why[RK_CONFIG_WHY_MAX])
{
    enum rk_status status = clean(text, place, why);
    if (status == RK_OK && place == RK_VALUE_OF_FILE &&
        !rk_slice_is_utf8(rk_slice_of_string(*text)))
        return refuse(why, "the value is not valid UTF-8; save the file as UTF-8");
    return status;
}

/* --- files ------------------------------------------------------------------------------
 */

struct reading {
    const struct rk_config_reader *reader;
    char *why;
    uint32_t line;
    char section[64];
    /* The setting that may go on below. */
    const char *name;
    struct rk_buf value;
    uint32_t name_line;
    size_t indent;
};

static enum rk_status load(struct rk_buf *out, const char *path, char *why)
{
    FILE *file = fopen(path, "re");
    if (file == NULL) return refuse(why, "%s", strerror(errno));
    enum rk_status status = RK_OK;
    while (status == RK_OK && out->size <= RK_CONFIG_FILE_MAX) {
        char part[4096];
        size_t size = fread(part, 1, sizeof(part), file);
        rk_buf_append(out, part, size);
        status = rk_buf_check(out);
        if (size == 0) break;
    }
    if (status == RK_OK && ferror(file)) status = refuse(why, "%s", strerror(errno));
    if (status == RK_OK && out->size > RK_CONFIG_FILE_MAX)
        status = refuse(why, "the file is larger than %d bytes", (int)RK_CONFIG_FILE_MAX);
    (void)fclose(file);
    return status;
}

static enum rk_status decode(struct rk_buf *text, struct rk_slice file, char *why)
{
    enum rk_status status = rk_encoding_decode(text, file);
    if (status == RK_EINVAL)
        return refuse(why, "the file is not valid UTF-16; save it as UTF-8");
    if (status != RK_OK) return status;
    if (text->size > 0 && memchr(text->data, 0, text->size) != NULL)
        return refuse(why, "the file contains a NUL byte; save it as UTF-8 text");
    rk_buf_u8(text, 0);
    return rk_buf_check(text);
}

/* Hands over the setting whose lines have all been seen. */
static enum rk_status finish(struct reading *reading)
{
    if (reading->name == NULL) return RK_OK;
    uint32_t last = reading->line;
    rk_buf_u8(&reading->value, 0);
    enum rk_status status = rk_buf_check(&reading->value);
    reading->line = reading->name_line;
    if (status == RK_OK)
        status =
            reading->reader->take(reading->reader->context, reading->line, reading->section,
                                  reading->name, (char *)reading->value.data);
    reading->name = NULL;
    if (status == RK_OK) reading->line = last;
    return status;
}

static enum rk_status begin_section(struct reading *reading, char *text)
{
    char *end = strchr(text, ']');
    char *name = text + 1;
    if (end == NULL) return refuse(reading->why, "the section header has no closing ]");
    char *behind = trim(end + 1);
    if (*behind != '\0' && *behind != '#' && *behind != ';')
        return refuse(reading->why, "unexpected text after the section header");
    *end = '\0';
    rk_hide_value(name);
    (void)snprintf(reading->section, sizeof(reading->section), "%s", trim(name));
    return RK_OK;
}

static enum rk_status read_line(struct reading *reading, char *text)
{
    size_t indent = strspn(text, blanks);
    text = trim(text);
    if (*text == '\0' || *text == '#' || *text == ';') return RK_OK;
    if (reading->name != NULL && indent > reading->indent &&
        reading->reader->is_list(reading->name)) {
        enum rk_status status = rk_value_clean(&text, RK_VALUE_OF_FILE, reading->why);
        rk_buf_u8(&reading->value, ' ');
        rk_buf_append_string(&reading->value, text);
        return status;
    }
    enum rk_status status = finish(reading);
    if (status != RK_OK) return status;
    if (*text == '[') return begin_section(reading, text);
    char *between = strpbrk(text, "=:");
    if (between == NULL || between == text)
        return refuse(reading->why, "expected `name = value`");
    *between = '\0';
    reading->name = trim(text);
    reading->name_line = reading->line;
    const char *strange = strange_sign(reading->name);
    if (strange != NULL)
        return refuse(reading->why, "the setting name contains %s; remove it", strange);
    reading->indent = indent;
    rk_buf_reset(&reading->value);
    char *value = between + 1;
    /* A list is cleaned line by line: each may have its remark. */
    if (reading->reader->is_list(reading->name))
        status = rk_value_clean(&value, RK_VALUE_OF_FILE, reading->why);
    rk_buf_append_string(&reading->value, value);
    return status;
}

/* The error may quote any of the parts into which parsing has cut the line. */
static void hide_line(const char *line, const char *end)
{
    for (; line < end; line += strlen(line) + 1)
        rk_hide_value(line);
}

enum rk_status rk_config_file_read(const char *path, const struct rk_config_reader *reader,
                                   uint32_t *line, char why[RK_CONFIG_WHY_MAX])
{
    struct reading reading = {.reader = reader, .why = why};
    struct rk_buf file, text;
    rk_buf_init(&file);
    rk_buf_init(&text);
    rk_buf_init(&reading.value);
    enum rk_status status = load(&file, path, why);
    if (status == RK_OK) status = decode(&text, rk_buf_slice(&file), why);
    char *at = (char *)text.data;
    while (status == RK_OK && at != NULL && *at != '\0') {
        char *end = at + strcspn(at, "\r\n");
        bool is_pair = end[0] == '\r' && end[1] == '\n';
        char *next = *end == '\0' ? end : end + (is_pair ? 2 : 1);
        *end = '\0';
        reading.line++;
        status = read_line(&reading, at);
        if (status != RK_OK) hide_line(at, end);
        at = next;
    }
    if (status == RK_OK) status = finish(&reading);
    *line = reading.line;
    rk_buf_fini(&reading.value);
    rk_buf_fini(&text);
    rk_buf_fini(&file);
    return status;
}
