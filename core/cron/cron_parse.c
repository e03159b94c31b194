/* Parses a cron expression into sets of values. */
#include "cron/cron.h"

#include <stdarg.h>
#include <stdio.h>

enum field_id { SECOND, MINUTE, HOUR, DAY, MONTH, WEEKDAY, FIELD_COUNT };

/* Longer text is not quoted in errors, because it could be a secret pasted by mistake. */
enum { QUOTE_MAX = 32, NAME_SIZE = 3, NUMBER_MAX = 100000 };

static const struct field {
    const char *name;
    int min, max;
    const char *words; /* the names of the values from `min` on */
    const char *allowed;
} fields[FIELD_COUNT] = {
    {"second", 0, 59, "", "0-59"},
    {"minute", 0, 59, "", "0-59"},
    {"hour", 0, 23, "", "0-23"},
    {"day-of-month", 1, 31, "", "1-31, L or LW"},
    {"month", 1, 12, "JANFEBMARAPRMAYJUNJULAUGSEPOCTNOVDEC", "1-12 or JAN-DEC"},
    {"day-of-week", 0, 7, "SUNMONTUEWEDTHUFRISAT", "0-7 or SUN-SAT"},
};

static const struct {
    const char *name, *expression;
} shortcuts[] = {
    {"@YEARLY", "0 0 1 1 *"}, {"@ANNUALLY", "0 0 1 1 *"}, {"@MONTHLY", "0 0 1 * *"},
    {"@WEEKLY", "0 0 * * 0"}, {"@DAILY", "0 0 * * *"},    {"@MIDNIGHT", "0 0 * * *"},
    {"@HOURLY", "0 * * * *"},
};

struct parser {
    struct rk_cron *cron;
    enum field_id field;
    struct rk_slice term; /* the list item being parsed */
    uint64_t values[FIELD_COUNT];
    char *error;
    bool is_new; /* the expression is not stored yet */
};

__attribute__((format(printf, 2, 3))) static bool fail(const struct parser *parser,
                                                       const char *format, ...)
{
    struct rk_slice term = parser->term;
    if (term.size > QUOTE_MAX) term = RK_SLICE_LITERAL("...");
    int size = snprintf(parser->error, RK_CRON_ERROR_SIZE,
                        "invalid %s \"%.*s\": ", fields[parser->field].name, (int)term.size,
                        (const char *)term.data);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(parser->error + size, RK_CRON_ERROR_SIZE - (size_t)size, format,
                    arguments);
    va_end(arguments);
    return false;
}

static bool is_word(struct rk_slice text, const char *word, size_t size)
{
    for (size_t i = 0; text.size == size && i < size; i++) {
        uint8_t c = text.data[i];
        if ((c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c) != word[i]) return false;
    }
    return text.size == size;
}

/* Cuts *text at its first separator and sets *rest to what follows. False if it has none.
 */
static bool split(struct rk_slice *text, char separator, struct rk_slice *rest)
{
    const uint8_t *at = memchr(text->data, separator, text->size);
    if (at == NULL) return false;
    size_t size = (size_t)(at - text->data);
    *rest = rk_slice_of(at + 1, text->size - size - 1);
    text->size = size;
    return true;
}

/* -1 if the text is not a number. A very large number is capped. */
static int number_of(struct rk_slice text)
{
    int number = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') return -1;
        if (number < NUMBER_MAX) number = number * 10 + (text.data[i] - '0');
    }
    return text.size == 0 ? -1 : number;
}

static bool parse_value(int *out, const struct parser *parser, struct rk_slice text)
{
    const struct field *field = &fields[parser->field];
    *out = number_of(text);
    for (size_t i = 0; field->words[i * NAME_SIZE] != '\0'; i++)
        if (is_word(text, &field->words[i * NAME_SIZE], NAME_SIZE))
            *out = field->min + (int)i;
    return (*out >= field->min && *out <= field->max) ||
           fail(parser, "use %s", field->allowed);
}

/* A star, a value or a range, with an optional step. */
static bool parse_range(struct parser *parser, struct rk_slice text)
{
    const struct field *field = &fields[parser->field];
    struct rk_slice rest;
    bool has_step = split(&text, '/', &rest);
    int first = field->min, last = field->max, step = has_step ? number_of(rest) : 1;
    if (step < 1) return fail(parser, "the step after / must be a number above 0");
    /* The values of a weekday are 0 to 7, but there are only seven days. */
    int value_count = field->max - field->min + (parser->field != WEEKDAY);
    if (parser->is_new && step > value_count)
        return fail(parser,
                    "the step can be at most %d; use every_ms for a longer interval",
                    value_count);
    if (!is_word(text, "*", 1)) {
        bool has_last = split(&text, '-', &rest);
        if (!parse_value(&first, parser, text)) return false;
        if (has_last && !parse_value(&last, parser, rest)) return false;
        if (!has_last && !has_step) last = first;
    }
    if (last < first && parser->field == WEEKDAY && last == 0)
        return fail(parser, "Sunday is 7 at the end of a range; write %d-7", first);
    if (last < first)
        return fail(parser, "a range cannot wrap around; write %d-%d,%d-%d", first,
                    field->max, field->min, last);
    for (int value = first; value <= last; value += step)
        parser->values[parser->field] |= UINT64_C(1) << value;
    return true;
}

static bool parse_weekday(struct parser *parser, struct rk_slice text)
{
    struct rk_slice rest;
    int weekday;
    if (split(&text, '#', &rest)) {
        int week = number_of(rest);
        if (week < 1 || week > 5) return fail(parser, "the number after # must be 1-5");
        if (!parse_value(&weekday, parser, text)) return false;
        parser->cron->weekdays[week - 1] |= (uint8_t)(1 << weekday % 7);
        return true;
    }
    if (text.size < 2 || !is_word(rk_slice_of(text.data + text.size - 1, 1), "L", 1))
        return parse_range(parser, text);
    if (!parse_value(&weekday, parser, rk_slice_of(text.data, text.size - 1))) return false;
    parser->cron->last_weekdays |= (uint8_t)(1 << weekday % 7);
    return true;
}

static bool parse_term(struct parser *parser, struct rk_slice text)
{
    parser->term = text;
    if (is_word(text, "?", 1))
        return fail(parser, "use *; if the line is from Quartz or AWS, also remove the "
                            "year and write weekdays as names");
    if (parser->field == WEEKDAY) return parse_weekday(parser, text);
    if (parser->field == DAY && is_word(text, "L", 1))
        parser->cron->has_last_day = true;
    else if (parser->field == DAY && is_word(text, "LW", 2))
        parser->cron->has_last_workday = true;
    else
        return parse_range(parser, text);
    return true;
}

static bool parse_list(struct parser *parser, struct rk_slice text)
{
    for (struct rk_slice rest; split(&text, ',', &rest); text = rest)
        if (!parse_term(parser, text)) return false;
    return parse_term(parser, text);
}

static bool is_space(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

/* Returns the number of words, and stores the first FIELD_COUNT of them. */
static size_t split_words(struct rk_slice out[FIELD_COUNT], struct rk_slice text)
{
    size_t count = 0;
    for (size_t at = 0; at < text.size; at++) {
        size_t start = at;
        while (at < text.size && !is_space(text.data[at]))
            at++;
        if (at == start) continue;
        if (count < FIELD_COUNT) out[count] = rk_slice_of(text.data + start, at - start);
        count++;
    }
    return count;
}

static bool parse_fields(struct parser *parser, const struct rk_slice *words, size_t count)
{
    struct rk_slice texts[FIELD_COUNT] = {RK_SLICE_LITERAL("0")};
    memcpy(&texts[FIELD_COUNT - count], words, count * sizeof(*words));
    for (parser->field = SECOND; parser->field < FIELD_COUNT; parser->field++)
        if (!parse_list(parser, texts[parser->field])) return false;
    struct rk_cron *cron = parser->cron;
    cron->seconds = parser->values[SECOND];
    cron->minutes = parser->values[MINUTE];
    cron->hours = parser->values[HOUR];
    cron->days = parser->values[DAY];
    cron->months = parser->values[MONTH];
    /* Both 0 and 7 are Sunday. */
    uint64_t weekdays = (parser->values[WEEKDAY] | parser->values[WEEKDAY] >> 7) & 0x7f;
    for (size_t week = 0; week < sizeof(cron->weekdays); week++)
        cron->weekdays[week] |= (uint8_t)weekdays;
    /* Debian's cron looks only at the first character of these fields. */
    cron->needs_both_days = texts[DAY].data[0] == '*' || texts[WEEKDAY].data[0] == '*';
    cron->is_fixed_time = texts[MINUTE].data[0] != '*' && texts[HOUR].data[0] != '*';
    return true;
}

static enum rk_status reject(char *error, const char *text)
{
    (void)snprintf(error, RK_CRON_ERROR_SIZE, "%s", text);
    return RK_EINVAL;
}

static enum rk_status parse(struct rk_cron *out, struct rk_slice text, bool is_new,
                            char *error)
{
    struct rk_slice words[FIELD_COUNT];
    size_t count = split_words(words, text);
    for (size_t i = 0; count == 1 && i < sizeof(shortcuts) / sizeof(shortcuts[0]); i++)
        if (is_word(words[0], shortcuts[i].name, strlen(shortcuts[i].name)))
            count = split_words(words, rk_slice_of_string(shortcuts[i].expression));
    if (count > 0 && words[0].data[0] == '@')
        return reject(error, "unknown shortcut; use @yearly, @annually, @monthly, @weekly, "
                             "@daily, @midnight or @hourly, or every_ms for an interval");
    if (count > 0 && memchr(words[0].data, '=', words[0].size) != NULL)
        return reject(
            error, "a prefix such as CRON_TZ= is not supported; pass the zone in timezone");
    if (count != FIELD_COUNT - 1 && count != FIELD_COUNT) {
        (void)snprintf(error, RK_CRON_ERROR_SIZE,
                       "expected 5 fields (minute hour day-of-month month day-of-week), or "
                       "6 with the second first, but found %zu",
                       count);
        return RK_EINVAL;
    }
    *out = (struct rk_cron){0};
    struct parser parser = {.cron = out, .error = error, .is_new = is_new};
    if (!parse_fields(&parser, words, count)) return RK_EINVAL;
    if (rk_cron_next(out, NULL, 0) == 0)
        return reject(error, "the expression never fires: no date matches its "
                             "day-of-month, month and day-of-week");
    return RK_OK;
}

enum rk_status rk_cron_parse(struct rk_cron *out, struct rk_slice text,
                             char error[RK_CRON_ERROR_SIZE])
{
    return parse(out, text, true, error);
}

enum rk_status rk_cron_parse_stored(struct rk_cron *out, struct rk_slice text,
                                    char error[RK_CRON_ERROR_SIZE])
{
    return parse(out, text, false, error);
}
