/* peek.c - rukun queue peek. */
#include "cli/cli.h"

#include <jansson.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "base/secrets/stderr.h"
#include "cli/jobs/matches.h"

enum { LIMIT_DEFAULT = 100 };

static void set_number(json_t *object, const char *key, uint64_t number)
{
    if (number != 0) json_object_set_new(object, key, json_integer((json_int_t)number));
}

/* The members of a line of queue.peek other than its data. */
static json_t *members_of(const rukun_peeked *line)
{
    json_t *members = json_pack("{s:s*, s:s*, s:s*, s:I, s:s*, s:s*, s:s*}", "id", line->id,
                                "message_id", line->message_id, "state", line->state,
                                "attempt", (json_int_t)line->attempt, "group", line->group,
                                "tenant", line->tenant, "unique_key", line->unique_key);
    set_number(members, "priority", (uint64_t)line->priority);
    set_number(members, "published_at", line->published_at_ms);
    set_number(members, "due_at", line->due_at_ms);
    set_number(members, "failed_at", line->failed_at_ms);
    if (line->message.encoding == RUKUN_MSGPACK)
        json_object_set_new(members, "encoding", json_string("msgpack"));
    if (line->waiting_for_name != NULL)
        json_object_set_new(members, "waiting_for",
                            json_pack("{s:s*, s:s}", "topic", line->waiting_for_topic,
                                      "name", line->waiting_for_name));
    if (line->headers == NULL) return members;
    json_t *headers = json_object();
    for (const rukun_header *at = line->headers; at->name != NULL; at++)
        json_object_set_new(headers, at->name, json_string(at->value));
    json_object_set_new(members, "headers", headers);
    return members;
}

/* Appends the members of an object, without braces, and releases it. */
static void append_members(struct rk_buf *out, json_t *object)
{
    char *text = json_dumps(object, JSON_COMPACT | JSON_EMBED);
    if (text != NULL)
        rk_buf_append_string(out, text);
    else
        out->is_failed = true;
    free(text);
    json_decref(object);
}

/* The data bypasses jansson, which would round its numbers. */
static void append_line(struct rk_buf *out, const rukun_peeked *line)
{
    const rukun_message *message = &line->message;
    rk_buf_append_string(out, "{");
    append_members(out, members_of(line));
    if (message->encoding == RUKUN_JSON) {
        rk_buf_append_string(out, ",\"message\":");
        rk_buf_append(out, message->data, message->size);
    } else {
        if (message->encoding == RUKUN_MSGPACK)
            rk_buf_append_string(out, ",\"encoding\":\"msgpack\"");
        rk_buf_append_string(out, ",\"message_base64\":\"");
        if (rk_buf_reserve(out, message->size / 3 * 4 + 5) == RK_OK)
            out->size += (size_t)EVP_EncodeBlock(out->data + out->size, message->data,
                                                 (int)message->size);
        rk_buf_append_string(out, "\"");
    }
    rk_buf_append_string(out, "}");
}

/* A response of queue.peek that is built line by line. */
struct page {
    struct rk_buf text;
    uint64_t count, limit;
    char last_id[RUKUN_ID_SIZE];
};

static void page_init(struct page *page, const struct cli *cli)
{
    *page = (struct page){.limit = cli->limit != 0 ? cli->limit : LIMIT_DEFAULT};
    rk_buf_init(&page->text);
    rk_buf_append_string(&page->text, "{\"messages\":[");
}

/* False: the page is full. */
static bool page_add(void *context, const rukun_peeked *line)
{
    struct page *page = context;
    if (page->count++ > 0) rk_buf_append_string(&page->text, ",");
    append_line(&page->text, line);
    (void)snprintf(page->last_id, sizeof(page->last_id), "%s", line->message_id);
    return page->count < page->limit;
}

static int page_print(struct page *page, const struct cli *cli, const char *after)
{
    struct rk_buf *text = &page->text;
    rk_buf_append_string(text, "]");
    if (after != NULL) {
        rk_buf_append_string(text, ",");
        append_members(text, json_pack("{s:s}", "after", after));
    }
    rk_buf_append_string(text, "}");
    if (text->is_failed) {
        fprintf(rk_stderr(), "rukun: out of memory\n");
        return EXIT_ERROR;
    }
    cli_print(cli, "queue.peek", (const char *)text->data, text->size);
    return EXIT_DONE;
}

rukun_message_state cli_message_state(const struct cli *cli)
{
    static const char *const states[] = {"", "ready", "delayed", "in_flight"};
    for (int i = 0; cli->state != NULL && i <= RUKUN_STATE_IN_FLIGHT; i++)
        if (strcmp(cli->state, states[i]) == 0) return (rukun_message_state)i;
    return RUKUN_STATE_ANY;
}

void cli_peek_opts(rukun_peek_opts *opts, const struct cli *cli)
{
    rukun_peek_opts_init(opts);
    opts->limit = (uint32_t)cli->limit;
    opts->after = cli->after;
    opts->dead = cli->is_dead;
    opts->search = cli->search;
    opts->state = cli_message_state(cli);
}

static int peek_matches(struct cli *cli)
{
    struct page page;
    page_init(&page, cli);
    int code = matches_walk(cli, MATCHES_MESSAGES, page_add, &page);
    if (code == EXIT_DONE && cli->is_dead) cli_tell_dead_topic(cli);
    if (code == EXIT_DONE)
        code = page_print(&page, cli, page.count == page.limit ? page.last_id : NULL);
    rk_buf_fini(&page.text);
    return code;
}

/* The cursor of a selection is a position and not an ID, so no page is read in part. */
static int peek_selection(struct cli *cli)
{
    rukun_selection selection;
    int code = matches_check(&selection, cli);
    if (code != EXIT_DONE || cli_client(cli, &code) == NULL) return code;
    struct page page;
    page_init(&page, cli);
    rukun_peek_opts opts;
    cli_peek_opts(&opts, cli);
    rukun_list *list = NULL; /* owns the cursor */
    rukun_error err;
    rukun_error_init(&err);
    do {
        rukun_list *previous = list;
        uint64_t left = page.limit - page.count;
        opts.limit = left < UINT32_MAX ? (uint32_t)left : UINT32_MAX;
        if (rukun_selection_peek(&list, cli->client, &selection, &opts, &err) != RUKUN_OK &&
            !cli_has_no_own_letters(cli, &err))
            code = cli_fail(&err);
        rukun_list_free(previous);
        for (size_t i = 0; i < rukun_list_count(list); i++) {
            const rukun_peeked *line = rukun_list_peeked(list, i);
            if (cli->reason == NULL || matches_has_reason(line, cli->reason))
                (void)page_add(&page, line);
        }
        opts.after = rukun_list_after(list);
    } while (opts.after != NULL && page.count < page.limit);
    if (code == EXIT_DONE && cli->is_dead) cli_tell_dead_topic(cli);
    if (code == EXIT_DONE) code = page_print(&page, cli, opts.after);
    rukun_list_free(list);
    rk_buf_fini(&page.text);
    return code;
}

int cli_queue_peek(struct cli *cli)
{
    if (CLI_WANTS_SELECTION(cli)) return peek_selection(cli);
    if (CLI_WANTS_MATCHES(cli)) return peek_matches(cli);
    struct cli_field fields[] = {{"topic", cli->arguments[0], 0, false},
                                 {"limit", NULL, cli->limit, false},
                                 {"after", cli->after, 0, false},
                                 {"dead", NULL, 0, cli->is_dead},
                                 {"state", cli->state, 0, false}};
    return cli_call_with(cli, "queue.peek", fields, 5);
}
