/* value.c - values as people type and save them: JSON, texts, bytes. */
#include "cli.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/text/encoding.h"
#include "base/secrets/stderr.h"
#include "cli/terminal/progress.h"

static enum rk_status read_all(struct rk_buf *out, FILE *in)
{
    enum { PIECE = 65536 };
    for (;;) {
        if (rk_buf_reserve(out, PIECE) != RK_OK) return RK_ENOMEM;
        size_t size = fread(out->data + out->size, 1, PIECE, in);
        out->size += size;
        if (size < PIECE) return ferror(in) ? RK_EIO : RK_OK;
    }
}

static int refuse(const char *place, const char *why)
{
    progress_end();
    fprintf(rk_stderr(), "rukun: %s%s%s\n", place, place[0] != '\0' ? ": " : "", why);
    return EXIT_USAGE;
}

int cli_read(struct rk_buf *out, const struct cli *cli)
{
    const char *name = cli->file != NULL ? cli->file : "-";
    bool is_stdin = strcmp(name, "-") == 0;
    FILE *in = is_stdin ? stdin : fopen(name, "rb");
    enum rk_status status = in != NULL ? read_all(out, in) : RK_EIO;
    int problem = errno;
    if (in != NULL && !is_stdin) (void)fclose(in);
    if (status == RK_OK) return EXIT_DONE;
    fprintf(rk_stderr(), "rukun: %s: %s\n", is_stdin ? "standard input" : name,
            strerror(status == RK_ENOMEM ? ENOMEM : problem));
    return EXIT_ERROR;
}

/* The first line that is not valid UTF-8, or 0. A NUL is invalid, because UTF-16 without a
 * byte order mark would otherwise pass. */
static size_t foreign_line(struct rk_slice text)
{
    size_t line = 1, from = 0;
    for (size_t at = 0; at <= text.size; at++) {
        if (at < text.size && text.data[at] != '\n') continue;
        if (!rk_slice_is_utf8(rk_slice_of(text.data + from, at - from))) return line;
        line++;
        from = at + 1;
    }
    return 0;
}

static int refuse_encoding(const struct cli *cli, const char *place, const char *problem)
{
    char why[120];
    (void)snprintf(why, sizeof(why), "%s; save it as UTF-8%s", problem,
                   cli_has_option(cli->accepted, CLI_RAW) ? ", or send its bytes with --raw"
                                                          : "");
    return refuse(place, why);
}

int cli_decode(struct rk_buf *out, const struct cli *cli, struct rk_slice file,
               const char *place)
{
    enum rk_status status = rk_encoding_decode(out, file);
    if (status == RK_OK) return EXIT_DONE;
    if (status == RK_ENOMEM) return refuse(place, "out of memory");
    return refuse_encoding(cli, place, "invalid UTF-16");
}

static bool is_space(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

bool cli_is_blank(struct rk_slice text)
{
    size_t at = 0;
    while (at < text.size && is_space(text.data[at]))
        at++;
    return at == text.size;
}

/* Whoever begins so means JSON; a word such as 10.0.0.1 is a text without its quotes. */
static bool begins_as_json(struct rk_slice text)
{
    size_t at = 0;
    while (at < text.size && is_space(text.data[at]))
        at++;
    return at < text.size &&
           (text.data[at] == '{' || text.data[at] == '[' || text.data[at] == '"');
}

json_t *cli_unquote(const void **data, size_t *size)
{
    json_t *text = json_loadb(*data, *size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    if (json_is_string(text)) {
        *data = json_string_value(text);
        *size = json_string_length(text);
    }
    return text;
}

/* Whoever calls a file so means JSON, too: a comment before it is no text to send. */
static bool is_json_name(const char *name)
{
    static const char *const ends[] = {".json", ".jsonl", ".ndjson"};
    const char *end = name != NULL ? strrchr(name, '.') : NULL;
    for (size_t i = 0; end != NULL && i < sizeof(ends) / sizeof(ends[0]); i++)
        if (strcasecmp(end, ends[i]) == 0) return true;
    return false;
}

static int take_text(struct rk_buf *out, struct rk_slice text, const char *place)
{
    json_t *string = json_stringn(text.size > 0 ? (const char *)text.data : "", text.size);
    char *json = string != NULL ? json_dumps(string, JSON_ENCODE_ANY) : NULL;
    json_decref(string);
    if (json == NULL) return refuse(place, "out of memory");
    rk_buf_append_string(out, json);
    free(json);
    return EXIT_DONE;
}

int cli_take(struct rk_buf *out, rukun_encoding *encoding, const struct cli *cli,
             struct rk_slice text, const char *place)
{
    *encoding = cli->is_raw ? RUKUN_RAW : RUKUN_JSON;
    if (cli->is_raw) {
        rk_buf_append_slice(out, text);
        return EXIT_DONE;
    }
    size_t line = foreign_line(text);
    if (line != 0) {
        char problem[64];
        (void)snprintf(problem, sizeof(problem), "line %zu is not valid UTF-8", line);
        return refuse_encoding(cli, place, cli->is_lines ? "not valid UTF-8" : problem);
    }
    if (cli->is_text) return take_text(out, text, place);
    const rukun_message message = {text.size > 0 ? (const void *)text.data : "", text.size,
                                   RUKUN_JSON};
    rukun_error err;
    rukun_error_init(&err);
    if (rukun_message_check(&message, &err) == RUKUN_OK) {
        rk_buf_append_slice(out, text);
        return EXIT_DONE;
    }
    if (err.code == RUKUN_EINVAL && !begins_as_json(text) && !is_json_name(cli->file))
        return take_text(out, text, place);
    if (cli->is_lines && text.size == 1 && (text.data[0] == '[' || text.data[0] == '{'))
        return refuse(
            place,
            "--lines needs one JSON value per line; convert an array with jq -c '.[]'");
    /* Of a line that is a message its own number is known already. */
    static const char first[] = "JSON, line 1, ";
    bool is_line = cli->is_lines && strncmp(err.message, first, sizeof(first) - 1) == 0;
    bool may_be_text = err.code == RUKUN_EINVAL && cli_has_option(cli->accepted, CLI_TEXT);
    char why[400];
    (void)snprintf(why, sizeof(why), "%s%s",
                   err.message + (is_line ? sizeof(first) - 1 : 0),
                   may_be_text ? " (use --text to send it as a string)" : "");
    return refuse(place, why);
}

int cli_value_check(const struct cli *cli, int index)
{
    if (cli->file != NULL && cli->argument_count > index)
        return refuse("", "give either a VALUE argument or --file, not both");
    if (cli->is_raw && cli->is_text)
        return refuse("", "--raw and --text cannot be used together");
    return EXIT_DONE;
}

int cli_value(struct rk_buf *out, rukun_encoding *encoding, const struct cli *cli,
              int index)
{
    bool is_argument = cli->file == NULL && cli->argument_count > index;
    const char *place = is_argument ? "" : cli->file != NULL ? cli->file : "standard input";
    struct rk_buf file, text;
    rk_buf_init(&file);
    rk_buf_init(&text);
    int code = cli_value_check(cli, index);
    if (code != EXIT_DONE) return code;
    if (is_argument)
        rk_buf_append_string(&file, cli->arguments[index]);
    else
        code = cli_read(&file, cli);
    if (code == EXIT_DONE && !cli->is_raw)
        code = cli_decode(&text, cli, rk_buf_slice(&file), place);
    if (code == EXIT_DONE)
        code =
            cli_take(out, encoding, cli, rk_buf_slice(cli->is_raw ? &file : &text), place);
    if (code == EXIT_DONE && (out->is_failed || file.is_failed))
        code = refuse(place, "out of memory");
    rk_buf_fini(&file);
    rk_buf_fini(&text);
    return code;
}
