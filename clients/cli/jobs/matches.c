/* matches.c - pages through a topic for the messages that match --search and --reason. */
#include "cli/jobs/matches.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "cli/terminal/progress.h"

enum { PAGE = 1000, RESTARTS_MAX = 100, ID_DIGITS_MIN = 4 };

struct walk {
    const struct cli *cli;
    matches_visit visit;
    void *context;
    json_t *seen; /* the IDs of the visited messages, as keys */
    bool is_ended;
    rukun_selection selection;
};

static const char *header_of(const rukun_peeked *line, const char *name)
{
    for (const rukun_header *at = line->headers; at != NULL && at->name != NULL; at++)
        if (strcmp(at->name, name) == 0) return at->value;
    return "";
}

char *matches_reason(const rukun_peeked *line)
{
    static const char word[] =
        "-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    const char *reason = header_of(line, "rukun-reason");
    size_t line_size = strcspn(reason, "\r\n");
    if (line_size == 0) return strdup("(no reason)");
    char *name = strndup(reason, line_size), *to = name;
    if (name == NULL) return NULL;
    for (size_t at = 0; at < line_size;) {
        size_t size = strspn(reason + at, word), digit_count = 0;
        if (size == 0) size = 1;
        for (size_t i = at; i < at + size; i++)
            digit_count += reason[i] >= '0' && reason[i] <= '9';
        if (digit_count >= ID_DIGITS_MIN)
            *to++ = '*';
        else
            to = mempcpy(to, reason + at, size);
        at += size;
    }
    *to = '\0';
    return name;
}

bool matches_has_reason(const rukun_peeked *line, const char *wanted)
{
    const char *reason = header_of(line, "rukun-reason");
    size_t size = strcspn(reason, "\r\n");
    char *group = matches_reason(line);
    bool has_it = (size == strlen(wanted) && memcmp(reason, wanted, size) == 0) ||
                  (group != NULL && strcmp(group, wanted) == 0);
    free(group);
    return has_it;
}

static void visit_page(struct walk *walk, const rukun_list *page, bool needs_source)
{
    for (size_t i = 0; i < rukun_list_count(page) && !walk->is_ended; i++) {
        const rukun_peeked *line = rukun_list_peeked(page, i);
        if ((needs_source && header_of(line, "rukun-source")[0] == '\0') ||
            (walk->cli->reason != NULL && !matches_has_reason(line, walk->cli->reason)) ||
            json_object_get(walk->seen, line->message_id) != NULL)
            continue;
        (void)json_object_set_new(walk->seen, line->message_id, json_true());
        walk->is_ended = !walk->visit(walk->context, line);
    }
    progress_at(json_object_size(walk->seen), 0, "found");
}

/* A cursor is a message. If that is removed meanwhile, the walk starts again. Consumers and
 * TTLs remove the oldest messages first, so it usually repeats little. */
static rukun_status walk_queue(struct walk *walk, rukun_peek_opts opts, bool needs_source,
                               rukun_error *err)
{
    const char *start = opts.after;
    rukun_list *previous = NULL; /* owns the cursor */
    rukun_status status = RUKUN_OK;
    for (int restarts = 0; !walk->is_ended;) {
        rukun_list *page = NULL;
        opts.after = previous != NULL ? rukun_list_after(previous) : start;
        rukun_client *client = walk->cli->client;
        status = walk->selection.name != NULL
                     ? rukun_selection_peek(&page, client, &walk->selection, &opts, err)
                     : rukun_queue_peek(&page, client, walk->selection.topic, &opts, err);
        bool restarts_now =
            status == RUKUN_EGONE && previous != NULL && restarts++ < RESTARTS_MAX;
        rukun_list_free(previous);
        previous = page;
        if (restarts_now) continue;
        if (status != RUKUN_OK) break;
        visit_page(walk, page, needs_source);
        if (rukun_list_after(page) == NULL) break;
    }
    rukun_list_free(previous);
    return status != RUKUN_OK && cli_has_no_own_letters(walk->cli, err) ? RUKUN_OK : status;
}

static rukun_status walk_scope(struct walk *walk, enum matches_scope scope,
                               rukun_error *err)
{
    const struct cli *cli = walk->cli;
    rukun_peek_opts opts;
    cli_peek_opts(&opts, cli);
    opts.limit = PAGE;
    if (scope == MATCHES_MESSAGES) return walk_queue(walk, opts, false, err);
    const char *suffix = strrchr(cli->arguments[0], '/');
    opts.dead = true;
    rukun_status status = walk_queue(walk, opts, false, err);
    if (status != RUKUN_OK || cli->is_dead ||
        (suffix != NULL && strcmp(suffix, "/dead") == 0))
        return status;
    opts.dead = false; /* those that it has received as a dead_topic */
    return walk_queue(walk, opts, true, err);
}

int matches_check(rukun_selection *selection, const struct cli *cli)
{
    /* An unset shell variable must not select every message. */
    if (cli->search != NULL && cli->search[0] == '\0')
        return cli_misuse("--search must not be empty");
    if (cli->reason != NULL && cli->reason[0] == '\0')
        return cli_misuse("--reason must not be empty");
    return cli_selection(selection, cli);
}

int matches_walk(struct cli *cli, enum matches_scope scope, matches_visit visit,
                 void *context)
{
    rukun_selection selection = {0};
    int code = matches_check(&selection, cli);
    if (code != EXIT_DONE || cli_client(cli, &code) == NULL) return code;
    struct walk walk = {cli, visit, context, json_object(), false, selection};
    rukun_error err;
    rukun_error_init(&err);
    progress_begin("searching");
    rukun_status status = walk_scope(&walk, scope, &err);
    progress_end();
    json_decref(walk.seen);
    return status == RUKUN_OK ? EXIT_DONE : cli_fail(&err);
}
