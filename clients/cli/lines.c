/* lines.c - rukun queue publish --lines: each line of a file or a pipe is a message. */
#include "cli.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text/encoding.h"
#include "base/secrets/stderr.h"
#include "cli/terminal/progress.h"

enum {
    BATCH_MAX = 1000,
    BATCH_SIZE = 1 << 20, /* what makes a batch full */
    LINE_SIZE_MAX = 16 << 20,
    PIECE = 65536,
};

struct lines {
    struct cli *cli;
    const char *place;    /* the file's name */
    uint64_t number;      /* of the line */
    uint64_t all;         /* 0: nobody knows */
    uint64_t first;       /* line of the batch */
    uint64_t object_line; /* the last line with a JSON object; 0: none */
    uint64_t text_line;   /* the last line that is not JSON; 0: none */
    bool is_trial;        /* lines are only looked at */
    char end;             /* of a line */
    struct rk_buf input;  /* what is not yet a whole line */
    struct rk_buf values; /* of the batch, one behind the other */
    rukun_message batch[BATCH_MAX];
    size_t count;
};

static int send_batch(struct lines *lines)
{
    static char ids[BATCH_MAX * RUKUN_ID_SIZE];
    struct cli *cli = lines->cli;
    size_t count = lines->count, at = 0;
    if (count == 0) return EXIT_DONE;
    int code = EXIT_DONE;
    rukun_client *client = cli_client(cli, &code);
    if (client == NULL) return code;
    /* The buffer may have moved while it grew. */
    for (size_t i = 0; i < count; i++) {
        lines->batch[i].data = lines->values.data + at;
        at += lines->batch[i].size;
    }
    rukun_publish_opts opts;
    cli_publish_opts(&opts, cli);
    rukun_error err;
    rukun_error_init(&err);
    if (rukun_queue_publish_many(client, cli->arguments[0], lines->batch, count, &opts, ids,
                                 &err) != RUKUN_OK) {
        code = cli_fail(&err);
        fprintf(rk_stderr(),
                "rukun: %s: the lines before line %llu were published; the lines from "
                "there to line %llu %s; later lines were not sent\n",
                lines->place, (unsigned long long)lines->first,
                (unsigned long long)lines->number,
                err.outcome == RUKUN_OUTCOME_UNKNOWN ? "may have been published"
                                                     : "were not published");
        return code;
    }
    for (size_t i = 0; i < count && !cli->is_quiet; i++)
        printf(cli->is_json ? "{\"id\":\"%s\"}\n" : "%s\n", ids + i * RUKUN_ID_SIZE);
    (void)fflush(stdout);
    lines->count = 0;
    rk_buf_reset(&lines->values);
    return EXIT_DONE;
}

/* Text among JSON objects is a title, a comment or a corrupt line, and not a message. */
static int check_kind(struct lines *lines, struct rk_slice line, struct rk_slice value)
{
    if (lines->cli->is_text || lines->cli->is_raw) return EXIT_DONE;
    if (!rk_slice_is_equal(line, value))
        lines->text_line = lines->number;
    else if (rk_slice_trim(line).data[0] == '{')
        lines->object_line = lines->number;
    if (lines->text_line == 0 || lines->object_line == 0) return EXIT_DONE;
    progress_end();
    fprintf(rk_stderr(),
            "rukun: %s: line %llu is not JSON, but line %llu is a JSON object; correct or "
            "remove the line, or use --text to send every line as a string\n",
            lines->place, (unsigned long long)lines->text_line,
            (unsigned long long)lines->object_line);
    return EXIT_USAGE;
}

static int take_line(struct lines *lines, struct rk_slice line)
{
    char place[300];
    lines->number++;
    if (!lines->cli->is_raw && line.size > 0 && line.data[line.size - 1] == '\r')
        line.size--;
    /* Each of several concatenated files can start with a byte order mark. */
    if (!lines->cli->is_raw) line = rk_encoding_skip_mark(line);
    if (cli_is_blank(line)) return EXIT_DONE;
    (void)snprintf(place, sizeof(place), "%.250s, line %llu", lines->place,
                   (unsigned long long)lines->number);
    if (lines->is_trial) rk_buf_reset(&lines->values);
    size_t before = lines->values.size;
    rukun_encoding encoding = RUKUN_JSON;
    int code = cli_take(&lines->values, &encoding, lines->cli, line, place);
    if (code == EXIT_DONE)
        code = check_kind(lines, line, rk_slice_from(rk_buf_slice(&lines->values), before));
    if (code != EXIT_DONE || lines->is_trial) return code;
    if (lines->count == 0) lines->first = lines->number;
    lines->batch[lines->count++] =
        (rukun_message){NULL, lines->values.size - before, encoding};
    bool is_full = lines->count == BATCH_MAX || lines->values.size >= BATCH_SIZE;
    return is_full ? send_batch(lines) : EXIT_DONE;
}

/* All lines that have ended, and at the end of the input the last one. */
static int take_lines(struct lines *lines, bool is_end)
{
    struct rk_buf *input = &lines->input;
    size_t from = 0;
    int code = EXIT_DONE;
    while (code == EXIT_DONE && from < input->size) {
        const uint8_t *line = input->data + from;
        const uint8_t *end = memchr(line, lines->end, input->size - from);
        if (end == NULL && !is_end) break;
        size_t size = end != NULL ? (size_t)(end - line) : input->size - from;
        code = take_line(lines, rk_slice_of(line, size));
        from += size + (end != NULL);
    }
    if (from > 0) memmove(input->data, input->data + from, input->size - from);
    input->size -= from;
    if (input->size <= LINE_SIZE_MAX || code != EXIT_DONE) return code;
    fprintf(rk_stderr(), "rukun: %s: line %llu exceeds the maximum message size\n",
            lines->place, (unsigned long long)lines->number + 1);
    return EXIT_USAGE;
}

/* Some spreadsheets still save lines as old Macs did. */
static char line_end(const struct lines *lines, bool is_end)
{
    const struct rk_buf *input = &lines->input;
    size_t size = input->size - (input->size > 0 && !is_end); /* half of "\r\n" */
    bool has_return = size > 0 && memchr(input->data, '\r', size) != NULL;
    bool has_feed = size > 0 && memchr(input->data, '\n', size) != NULL;
    return has_return && !has_feed && !lines->cli->is_raw ? '\r' : '\n';
}

/* A mark at the beginning is left out; UTF-16 is read to its end first. */
static int begin(struct lines *lines, bool is_end, bool *is_begun)
{
    struct rk_buf text;
    bool is_utf16 = rk_encoding_is_utf16(rk_buf_slice(&lines->input));
    *is_begun = is_end || (!is_utf16 && lines->input.size > 3);
    if (lines->cli->is_raw || !*is_begun) return EXIT_DONE;
    rk_buf_init(&text);
    int code = cli_decode(&text, lines->cli, rk_buf_slice(&lines->input), lines->place);
    rk_buf_fini(&lines->input);
    lines->input = text;
    return code;
}

/* What is there goes out when nothing more comes for the moment. */
static bool is_idle(int fd)
{
    struct pollfd poll_fd = {fd, POLLIN, 0};
    return poll(&poll_fd, 1, 0) == 0;
}

/* Where the ids go to a terminal, they show it. */
static void tell(const struct lines *lines)
{
    if (lines->is_trial || (!lines->cli->is_quiet && isatty(STDOUT_FILENO))) return;
    progress_at(lines->number, lines->all, "lines");
}

static int run(struct lines *lines, int fd, bool is_file)
{
    int code = EXIT_DONE;
    bool is_begun = false, is_end = false;
    lines->number = 0;
    while (code == EXIT_DONE && !is_end) {
        if (rk_buf_reserve(&lines->input, PIECE) != RK_OK) return EXIT_ERROR;
        ssize_t size = read(fd, lines->input.data + lines->input.size, PIECE);
        if (size < 0 && errno == EINTR) continue;
        if (size < 0) {
            fprintf(rk_stderr(), "rukun: %s: %s\n", lines->place, strerror(errno));
            return EXIT_ERROR;
        }
        lines->input.size += (size_t)size;
        is_end = size == 0;
        bool is_first = !is_begun;
        if (!is_begun) code = begin(lines, is_end, &is_begun);
        /* From a pipe a line feed may be on its way. */
        if (is_first && (is_file || is_end)) lines->end = line_end(lines, is_end);
        if (code == EXIT_DONE && is_begun) code = take_lines(lines, is_end);
        if (code == EXIT_DONE && (is_end || is_idle(fd))) code = send_batch(lines);
        tell(lines);
    }
    return code;
}

static int run_argument(struct lines *lines, const char *text)
{
    lines->number = 0;
    rk_buf_reset(&lines->input);
    rk_buf_append_string(&lines->input, text);
    int code = take_lines(lines, true);
    return code == EXIT_DONE ? send_batch(lines) : code;
}

/* Of a file all lines are looked at before the first one is sent: all of them or none. */
int cli_publish_lines(struct cli *cli)
{
    static struct lines lines;
    lines = (struct lines){.cli = cli, .place = "standard input", .end = '\n'};
    bool is_argument = cli->file == NULL && cli->argument_count > 1;
    bool is_file = cli->file != NULL && strcmp(cli->file, "-") != 0;
    if (cli->publish_id != NULL) {
        fprintf(
            rk_stderr(),
            "rukun: --publish-id identifies one message and cannot be used with --lines\n");
        return EXIT_USAGE;
    }
    int code = cli_value_check(cli, 1);
    if (code != EXIT_DONE) return code;
    if (is_file) lines.place = cli->file;
    if (is_argument) lines.place = "VALUE";
    int fd = is_file ? open(cli->file, O_RDONLY | O_CLOEXEC) : STDIN_FILENO;
    if (fd < 0) {
        fprintf(rk_stderr(), "rukun: %s: %s\n", cli->file, strerror(errno));
        return EXIT_ERROR;
    }
    struct stat stat;
    off_t from = lseek(fd, 0, SEEK_CUR);
    bool is_regular = fstat(fd, &stat) == 0 && S_ISREG(stat.st_mode) && from >= 0;
    lines.is_trial = is_argument || is_regular;
    progress_begin("publishing");
    if (lines.is_trial) {
        code = is_argument ? run_argument(&lines, cli->arguments[1])
                           : run(&lines, fd, is_regular);
        if (is_regular && lseek(fd, from, SEEK_SET) < 0) code = EXIT_ERROR;
        lines.is_trial = false;
        lines.all = lines.number;
        rk_buf_reset(&lines.input);
        rk_buf_reset(&lines.values);
    }
    if (code == EXIT_DONE)
        code = is_argument ? run_argument(&lines, cli->arguments[1])
                           : run(&lines, fd, is_regular);
    progress_end();
    rk_buf_fini(&lines.input);
    rk_buf_fini(&lines.values);
    if (is_file) (void)close(fd);
    return code;
}
