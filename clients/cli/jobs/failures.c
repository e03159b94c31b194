/* failures.c - rukun queue failures, and queue redrive and purge with --search or --reason.
 *
 * A command finds all matches before it changes any. It can then say how many there are,
 * and never meets a message again that it has requeued and that has failed once more. */
#include "cli/jobs/matches.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/secrets/stderr.h"
#include "cli/terminal/progress.h"

enum { BATCH = 1000, GROUPS_DEFAULT = 100 };

static int out_of_memory(void)
{
    fprintf(rk_stderr(), "rukun: out of memory\n");
    return EXIT_ERROR;
}

static json_int_t number_of(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

static void set_number(json_t *object, const char *key, json_int_t number)
{
    (void)json_object_set_new(object, key, json_integer(number));
}

/* The topic's dead_topic as a JSON string for json_decref, or NULL. */
static json_t *ask_dead_topic(const struct cli *cli)
{
    rukun_error err;
    rukun_error_init(&err);
    json_t *info = cli_ask_topic(cli, "queue.info", cli->arguments[0], &err);
    json_t *dead_topic = json_incref(json_object_get(info, "dead_topic"));
    json_decref(info);
    return dead_topic;
}

bool cli_has_no_own_letters(const struct cli *cli, const rukun_error *err)
{
    if (err->code != RUKUN_EINVAL ||
        (strcmp(err->field, "dead") != 0 && strcmp(err->field, "topic") != 0))
        return false;
    json_t *dead_topic = ask_dead_topic(cli);
    bool has_one = dead_topic != NULL;
    json_decref(dead_topic);
    return has_one;
}

void cli_tell_dead_topic(const struct cli *cli)
{
    json_t *dead_topic = ask_dead_topic(cli);
    const char *name = json_string_value(dead_topic);
    if (name != NULL)
        fprintf(rk_stderr(),
                "rukun: warning: the dead letters of topic \"%s\" go to topic \"%s\", "
                "which this command does not search\n",
                cli->arguments[0], name);
    json_decref(dead_topic);
}

struct found {
    json_t *items; /* the groups by reason, or an array of IDs */
    uint64_t limit;
    bool is_failed;
    json_t *dead; /* the IDs that were in a <topic>/dead, as keys */
};

static bool add_to_group(void *context, const rukun_peeked *line)
{
    struct found *found = context;
    char *reason = matches_reason(line);
    if (reason != NULL && json_object_get(found->items, reason) == NULL)
        (void)json_object_set_new(found->items, reason,
                                  json_pack("{s:s}", "reason", reason));
    json_t *group = reason != NULL ? json_object_get(found->items, reason) : NULL;
    free(reason);
    found->is_failed = group == NULL;
    json_int_t at = (json_int_t)line->failed_at_ms;
    json_int_t first = number_of(group, "first_failed_at");
    set_number(group, "count", number_of(group, "count") + 1);
    if (at != 0 && (first == 0 || at < first)) set_number(group, "first_failed_at", at);
    if (at > number_of(group, "last_failed_at")) set_number(group, "last_failed_at", at);
    return !found->is_failed;
}

static int compare_groups(const void *a, const void *b)
{
    const json_t *first = *(json_t *const *)a, *second = *(json_t *const *)b;
    json_int_t difference = number_of(second, "count") - number_of(first, "count");
    if (difference != 0) return difference > 0 ? 1 : -1;
    return strcmp(json_string_value(json_object_get(first, "reason")),
                  json_string_value(json_object_get(second, "reason")));
}

static int print_groups(const struct cli *cli, json_t *groups, uint64_t limit)
{
    size_t count = 0;
    json_t **sorted = calloc(json_object_size(groups) + 1, sizeof(json_t *));
    if (sorted == NULL) return out_of_memory();
    for (void *at = json_object_iter(groups); at != NULL;
         at = json_object_iter_next(groups, at))
        sorted[count++] = json_object_iter_value(at);
    qsort(sorted, count, sizeof(json_t *), compare_groups);
    json_t *largest = json_array();
    for (size_t i = 0; i < count && i < limit; i++)
        (void)json_array_append(largest, sorted[i]);
    free(sorted);
    json_t *response = json_pack("{s:o}", "reasons", largest);
    char *text = json_dumps(response, JSON_COMPACT);
    json_decref(response);
    if (text == NULL) return out_of_memory();
    cli_print(cli, "queue.failures", text, strlen(text));
    free(text);
    (void)fflush(stdout);
    if (count > limit)
        fprintf(rk_stderr(), "rukun: there are %zu reasons; raise --limit to see all\n",
                count);
    return EXIT_DONE;
}

int cli_queue_failures(struct cli *cli)
{
    struct found found = {json_object(), cli->limit != 0 ? cli->limit : GROUPS_DEFAULT,
                          false, NULL};
    int code = matches_walk(cli, MATCHES_DEAD_LETTERS, add_to_group, &found);
    if (code == EXIT_DONE) {
        cli_tell_dead_topic(cli);
        code =
            found.is_failed ? out_of_memory() : print_groups(cli, found.items, found.limit);
    }
    json_decref(found.items);
    return code;
}

static bool add_id(void *context, const rukun_peeked *line)
{
    struct found *found = context;
    found->is_failed =
        json_array_append_new(found->items, json_string(line->message_id)) != 0 ||
        (strcmp(line->state, "dead") == 0 &&
         json_object_set_new(found->dead, line->message_id, json_true()) != 0);
    return !found->is_failed && json_array_size(found->items) != found->limit;
}

bool cli_confirm(const struct cli *cli, const char *question)
{
    char answer[16] = "";
    if (cli->is_yes || !isatty(STDIN_FILENO) || !isatty(STDERR_FILENO)) return true;
    fprintf(rk_stderr(), "%s [y/N] ", question);
    if (fgets(answer, sizeof(answer), stdin) != NULL && (answer[0] | ' ') == 'y')
        return true;
    fprintf(rk_stderr(), "rukun: canceled; nothing was changed\n");
    return false;
}

static bool is_confirmed(const struct cli *cli, const char *verb, size_t count)
{
    char question[1024]; /* a topic has up to 512 bytes */
    (void)snprintf(question, sizeof(question), "%s %zu matching message%s of topic \"%s\"?",
                   verb, count, count == 1 ? "" : "s", cli->arguments[0]);
    return count == 0 || cli_confirm(cli, question);
}

/* Adds the number of changed messages to `count`. False: err says why. */
static bool change_batch(json_int_t *count, const struct cli *cli, const char *operation,
                         const char *request, rukun_error *err)
{
    for (bool has_more = true; has_more;) {
        json_t *response = cli_ask(cli, operation, request, err);
        if (response == NULL) return false;
        const json_t *results = json_object_get(response, "results");
        for (size_t i = 0; i < json_array_size(results); i++)
            *count += json_is_true(json_object_get(json_array_get(results, i), "deleted"));
        *count += number_of(response, "count");
        has_more = json_is_true(json_object_get(response, "more"));
        json_decref(response);
    }
    return true;
}

/* Takes IDs of one kind from *at on. A dead letter keeps its ID when it is redriven, so its
 * delete states that it must still be dead. */
static char *batch_request(const struct cli *cli, bool is_redrive,
                           const struct found *found, size_t *at)
{
    json_t *batch = json_array();
    bool is_dead = false;
    for (; *at < json_array_size(found->items) && json_array_size(batch) < BATCH; ++*at) {
        json_t *id = json_array_get(found->items, *at);
        bool was_dead = json_object_get(found->dead, json_string_value(id)) != NULL;
        bool needs_dead = !is_redrive && (was_dead || cli->is_dead);
        if (json_array_size(batch) != 0 && needs_dead != is_dead) break;
        is_dead = needs_dead;
        (void)json_array_append(batch, id);
    }
    json_t *request =
        json_pack("{s:o, s:s*, s:s*, s:o*}", "ids", batch, "topic",
                  is_redrive ? cli->arguments[0] : NULL, "to", is_redrive ? cli->to : NULL,
                  "dead", is_dead ? json_true() : NULL);
    char *text = json_dumps(request, JSON_COMPACT);
    json_decref(request);
    return text;
}

static int change_all(const struct cli *cli, bool is_redrive, const struct found *found)
{
    size_t total = json_array_size(found->items);
    json_int_t count = 0;
    int code = EXIT_DONE;
    progress_begin(is_redrive ? "requeuing dead letters" : "deleting messages");
    for (size_t from = 0; from < total && code == EXIT_DONE;) {
        progress_at(from, total, "messages");
        char *request = batch_request(cli, is_redrive, found, &from);
        rukun_error err;
        if (request == NULL)
            code = out_of_memory();
        else if (!change_batch(&count, cli, is_redrive ? "queue.redrive" : "queue.delete",
                               request, &err))
            code = cli_fail(&err);
        free(request);
    }
    progress_end();
    if (code == EXIT_DONE)
        cli_print_count(cli, is_redrive ? "queue.redrive" : "queue.purge", count);
    if ((size_t)count < total)
        fprintf(rk_stderr(), "rukun: warning: %lld of %zu matches were %s%s\n",
                (long long)count, total, is_redrive ? "requeued" : "deleted",
                code != EXIT_DONE ? " before the error"
                : is_redrive
                    ? "; the others are in flight or gone, or their destination is full"
                    : "; the others are gone or were redriven");
    return code;
}

static int change_matches(struct cli *cli, bool is_redrive)
{
    struct found found = {json_array(), cli->limit, false, json_object()};
    /* A reason comes from `queue failures`, so it selects the same messages. */
    bool are_dead = is_redrive || cli->reason != NULL;
    int code = matches_walk(cli, are_dead ? MATCHES_DEAD_LETTERS : MATCHES_MESSAGES, add_id,
                            &found);
    if (code == EXIT_DONE && found.is_failed) code = out_of_memory();
    if (code == EXIT_DONE && (are_dead || cli->is_dead)) cli_tell_dead_topic(cli);
    if (code == EXIT_DONE)
        code = is_confirmed(cli, is_redrive ? "Requeue" : "Permanently delete",
                            json_array_size(found.items))
                   ? change_all(cli, is_redrive, &found)
                   : EXIT_ERROR;
    json_decref(found.dead);
    json_decref(found.items);
    return code;
}

int cli_queue_redrive_matches(struct cli *cli)
{
    return change_matches(cli, true);
}

int cli_queue_purge_matches(struct cli *cli)
{
    return change_matches(cli, false);
}
