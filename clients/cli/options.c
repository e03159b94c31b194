/* options.c - the table of options, and how words of the command line are read by it. */
#include "options.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/text/near.h"
#include "base/secrets/stderr.h"
#include "base/text/units.h"
#include "cli.h"

const struct cli_option_info cli_options[CLI_OPTIONS] = {
#define CLI_OPTION(id, name, alias, kind, field, value, doc)                               \
    {name, alias, CLI_KIND_##kind, offsetof(struct cli, field), value, doc},
#include "options.def"
#undef CLI_OPTION
};

/* The message omits the value, which may be a misplaced password. */
static int refuse(const char *option, const char *expected)
{
    fprintf(rk_stderr(), "rukun: invalid value for %.*s: expected %s\n",
            (int)strcspn(option, "="), option, expected);
    return EXIT_USAGE;
}

static int take_span(uint64_t *ms, const char *option, const char *value)
{
    if (rk_duration_parse(ms, value, 1000) == RK_OK) return EXIT_DONE;
    return refuse(option, "a duration such as 250ms, 5s or 1h30m");
}

static bool is_word(const char *value, const char *word, size_t size)
{
    for (size_t i = 0; i < size; i++)
        if (word[i] != (value[i] == '-' ? '_' : value[i])) return false;
    return value[size] == '\0';
}

/* Accepts "in-flight" for "in_flight", and corrects it in place. */
static int take_word(const char **out, const char *words, const char *option, char *value)
{
    *out = value;
    for (const char *at = words; *at != '\0'; at += *at == '|') {
        size_t size = strcspn(at, "|");
        if (is_word(value, at, size)) {
            memcpy(value, at, size);
            return EXIT_DONE;
        }
        at += size;
    }
    return refuse(option, words);
}

static int take_another(struct cli_texts *texts, const struct cli_option_info *option,
                        const char *value)
{
    if (value[0] == '\0') return refuse(option->name, "a text that is not empty");
    const char **items = realloc(texts->items, ((size_t)texts->count + 2) * sizeof(*items));
    if (items == NULL) {
        fprintf(rk_stderr(), "rukun: out of memory\n");
        return EXIT_ERROR;
    }
    texts->items = items;
    items[texts->count++] = value;
    items[texts->count] = NULL;
    return EXIT_DONE;
}

/* Splits the value in place. */
static int take_pair(struct cli_pairs *pairs, const struct cli_option_info *option,
                     char *value)
{
    char *equals = strchr(value, '=');
    if (equals == NULL || equals == value) return refuse(option->name, option->value);
    if (pairs->count == CLI_PAIRS_MAX) {
        fprintf(rk_stderr(), "rukun: %s can be given at most %d times\n", option->name,
                CLI_PAIRS_MAX);
        return EXIT_USAGE;
    }
    *equals = '\0';
    pairs->items[pairs->count++] = (rukun_header){value, equals + 1};
    return EXIT_DONE;
}

static bool is_no_limit(const char *value)
{
    return strcmp(value, "none") == 0 || strcmp(value, "unlimited") == 0;
}

static int take_size_limit(uint64_t *bytes, const char *option, const char *value)
{
    if (rk_size_parse(bytes, is_no_limit(value) ? "0" : value) == RK_OK) return EXIT_DONE;
    return refuse(option, "a size such as 500MB or 2GiB, or none");
}

static int take_value(struct cli *cli, enum cli_option id, const char *word, char *value)
{
    const struct cli_option_info *option = &cli_options[id];
    void *field = (char *)cli + option->offset;
    const cli_option_set bit = (cli_option_set)1 << id;
    /* A later global option overrides that of an alias. */
    if (option->kind == CLI_KIND_TEXT && (cli->given & ~CLI_COMMON & bit) != 0) {
        fprintf(rk_stderr(), "rukun: %s can be given only once\n", word);
        return EXIT_USAGE;
    }
    cli->given |= bit;
    cli->typed[id] = word;
    char *end = NULL;
    if (option->kind != CLI_KIND_FLAG && option->kind != CLI_KIND_PATH &&
        !rk_slice_is_utf8(rk_slice_of_string(value)))
        return refuse(word, "UTF-8 text");
    switch (option->kind) {
    case CLI_KIND_FLAG: *(bool *)field = true; return EXIT_DONE;
    case CLI_KIND_PATH:
    case CLI_KIND_TEXT: memcpy(field, &value, sizeof(value)); return EXIT_DONE;
    case CLI_KIND_SPAN: return take_span(field, word, value);
    case CLI_KIND_FORM:
        *(bool *)field = strcmp(value, "json") == 0;
        if (*(bool *)field || strcmp(value, "table") == 0) return EXIT_DONE;
        return refuse(word, "json or table");
    case CLI_KIND_WORD: return take_word(field, option->value, word, value);
    case CLI_KIND_PAIRS: return take_pair(field, option, value);
    case CLI_KIND_TEXTS: return take_another(field, option, value);
    case CLI_KIND_SIZE_LIMIT: return take_size_limit(field, word, value);
    case CLI_KIND_COUNT_LIMIT:
        if (!is_no_limit(value)) break;
        *(uint64_t *)field = 0;
        return EXIT_DONE;
    case CLI_KIND_NUMBER:
    case CLI_KIND_PRIORITY: break;
    }
    errno = 0;
    unsigned long long number = strtoull(value, &end, 10);
    if (value[0] < '0' || value[0] > '9' || *end != '\0' || errno != 0)
        return refuse(word, "a non-negative integer");
    if (option->kind == CLI_KIND_PRIORITY && number > 9) return refuse(word, "0 to 9");
    if (option->kind == CLI_KIND_PRIORITY)
        *(int *)field = (int)number;
    else
        *(uint64_t *)field = number;
    return EXIT_DONE;
}

static bool is_named(const char *name, const char *word, size_t size)
{
    return strlen(name) == size && memcmp(name, word, size) == 0;
}

/* What to do instead of an option that similar tools have. NULL for any other word. */
static const char *equivalent(const char *word, size_t size)
{
    static const struct {
        const char *option, *advice;
    } table[] = {
        {"--token", "set RUKUN_TOKEN"}, {"--ca", "set RUKUN_CA"},
        {"--cacert", "set RUKUN_CA"},   {"--cert", "set RUKUN_CERT"},
        {"--key", "set RUKUN_KEY"},     {"--json", "use -o json"},
        {"--format", "use -o json"},    {"--server", "use --endpoints"},
        {"--host", "use --endpoints"},  {"--for", "use --duration"},
    };
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
        if (is_named(table[i].option, word, size)) return table[i].advice;
    return NULL;
}

static int refuse_unknown(const char *word, size_t size)
{
    const char *advice = equivalent(word, size);
    if (advice != NULL) {
        fprintf(rk_stderr(), "rukun: unknown option %.*s; %s\n", (int)size, word, advice);
        return EXIT_USAGE;
    }
    const char *near = NULL;
    uint32_t least = RK_NEAR_NONE;
    /* Each letter is near any other. */
    for (int id = 0; id < CLI_OPTIONS && size != 2; id++) {
        uint32_t far = rk_near_distance(rk_slice_of(word, size),
                                        rk_slice_of_string(cli_options[id].name));
        if (far >= least) continue;
        least = far;
        near = cli_options[id].name;
    }
    if (near != NULL)
        fprintf(rk_stderr(), "rukun: unknown option %s; did you mean %s?\n", word, near);
    else
        fprintf(rk_stderr(), "rukun: unknown option %s; %s\n", word,
                size == 2 ? "put -- before a command, or before a value that starts with -"
                          : "see rukun --help");
    return EXIT_USAGE;
}

/* "--shared" alone, or as scripts write it that have the word in a variable. */
static int take_flag(struct cli *cli, enum cli_option id, const char *word, const char *is)
{
    static const char *const words[] = {"true",  "yes", "on",  "1",
                                        "false", "no",  "off", "0"};
    enum { WORDS = sizeof(words) / sizeof(words[0]) };
    size_t at = 0;
    if (is == NULL) return take_value(cli, id, word, NULL);
    while (at < WORDS && strcmp(is, words[at]) != 0)
        at++;
    if (at == WORDS) return refuse(word, "true or false");
    return at < WORDS / 2 ? take_value(cli, id, word, NULL) : EXIT_DONE;
}

static int take_option(struct cli *cli, char **words, int count, int *at)
{
    char *word = words[*at];
    size_t size = strcspn(word, "=");
    for (int id = 0; id < CLI_OPTIONS; id++) {
        const struct cli_option_info *option = &cli_options[id];
        if (!is_named(option->name, word, size) && !is_named(option->alias, word, size))
            continue;
        if (option->kind == CLI_KIND_FLAG)
            return take_flag(cli, (enum cli_option)id, word,
                             word[size] == '=' ? word + size + 1 : NULL);
        if (word[size] == '=')
            return take_value(cli, (enum cli_option)id, word, word + size + 1);
        if (*at + 1 < count)
            return take_value(cli, (enum cli_option)id, word, words[++*at]);
        fprintf(rk_stderr(), "rukun: %s needs a value: %s %s\n", word, word, option->value);
        return EXIT_USAGE;
    }
    return refuse_unknown(word, size);
}

/* "-5", "-.5": no option begins so. */
static bool is_number(const char *word)
{
    char digit = word[1 + (word[1] == '.')];
    return digit >= '0' && digit <= '9';
}

int cli_parse(struct cli *cli, int count, char **words)
{
    cli->arguments = words;
    for (int i = 0; i < count; i++) {
        if (strcmp(words[i], "--") == 0) {
            cli->command = i + 1 < count ? &words[i + 1] : NULL;
            return EXIT_DONE;
        }
        if (words[i][0] != '-' || words[i][1] == '\0' || is_number(words[i])) {
            cli->arguments[cli->argument_count++] = words[i];
            continue;
        }
        int code = take_option(cli, words, count, &i);
        if (code != EXIT_DONE) return code;
    }
    return EXIT_DONE;
}
