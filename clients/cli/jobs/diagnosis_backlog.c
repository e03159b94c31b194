/* diagnosis_backlog.c - the backlog on disk: findings about it, and its size by node and by
 * topic. Nodes with the Redis engine or of an older release do not report it. */
#include "cli/diagnosis.h"

#include <stdlib.h>
#include <string.h>

#include "cli/terminal/screen.h"
#include "cli/terminal/table.h"

enum {
    GROWTH_PERCENT = 25, /* a warning if the disk allows the backlog less growth */
    TOPICS_SHOWN = 10,
    SEARCH_STEPS_MAX = 500, /* each examines 2,000 topics */
    TABLE_PAGE = 1000,
};

static const json_t *backlog_of(const struct diagnosis *diagnosis, const json_t *node)
{
    const struct probe *health =
        survey_probe(diagnosis->survey, document_text(node, "name"), SURVEY_HTTP);
    return json_object_get(health->document, "backlog");
}

#define LOSS_ADVICE "See docs/operations/troubleshooting.md#lost-messages."

/* A command at the end of the text gets its own field, which is never cut or wrapped. */
static void report_loss(struct diagnosis *diagnosis, const char *name, const char *text)
{
    const char *end = strstr(text, " with: rukun queue discard-lost ");
    char *command = end != NULL ? strdup(strstr(end, "rukun")) : NULL;
    if (command == NULL) {
        diagnosis_add(diagnosis, FINDING_WRONG, name, LOSS_ADVICE, "node %s: %s", name,
                      text);
        return;
    }
    size_t at = json_array_size(diagnosis->findings);
    diagnosis_add(diagnosis, FINDING_WRONG, name,
                  LOSS_ADVICE " To delete them, run:", "node %s: %.*s", name,
                  (int)(end - text), text);
    diagnosis_clean(command);
    (void)json_object_set_new(json_array_get(diagnosis->findings, at), "command",
                              json_string(command));
    free(command);
}

static void check_segments(struct diagnosis *diagnosis, const char *name,
                           const json_t *backlog)
{
    static const char repair_advice[] =
        "The node fetches a copy from another node, so start any that are down. If this "
        "persists, see docs/operations/troubleshooting.md#corrupt-or-missing-segments.";
    const char *problem = document_text(backlog, "problem");
    const char *lost = document_text(backlog, "lost_segment");
    bool is_failing = document_is_true(backlog, "write_failed");
    bool has_cause = !is_failing && problem[0] != '\0';
    double corrupt = document_number(backlog, "segments_corrupt");
    double blocked = document_number(backlog, "groups_blocked");
    double awaited = document_number(backlog, "segments_awaited");
    if (is_failing)
        diagnosis_add(
            diagnosis, FINDING_WRONG, name,
            "Free space on the disk of its data directory, or repair the disk. The "
            "node keeps the messages in memory and retries.",
            "node %s cannot write segment files: %s", name, problem);
    if (corrupt > 0)
        diagnosis_add(diagnosis, FINDING_WRONG, name, repair_advice,
                      "node %s has %.0f corrupt or missing segment file%s%s%s", name,
                      corrupt, corrupt == 1 ? "" : "s", has_cause ? ": " : "",
                      has_cause ? problem : "");
    if (lost[0] != '\0') report_loss(diagnosis, name, lost);
    if (blocked > 0)
        diagnosis_add(diagnosis, FINDING_WRONG, name, repair_advice,
                      "%.0f Raft group%s on node %s cannot continue until a segment is "
                      "repaired",
                      blocked, blocked == 1 ? "" : "s", name);
    if (awaited > 0)
        diagnosis_add(diagnosis, FINDING_NOTE, name,
                      "No action is needed while the number falls.",
                      "node %s is catching up, and has %.0f segment file%s left to fetch",
                      name, awaited, awaited == 1 ? "" : "s");
}

static void check_space(struct diagnosis *diagnosis, const json_t *node,
                        const json_t *backlog)
{
    static const char advice[] =
        "Add consumers, purge or limit the largest topics, or enlarge the disk.";
    const char *name = document_text(node, "name"), *level = document_text(node, "disk");
    double size = document_number(backlog, "disk_bytes");
    double free_bytes = document_number(node, "disk_free");
    double required = document_number(backlog, "disk_required");
    char size_text[SCREEN_BYTES_SIZE], free_text[SCREEN_BYTES_SIZE],
        required_text[SCREEN_BYTES_SIZE];
    if (size == 0 || free_bytes == 0) return;
    screen_bytes(size_text, size);
    screen_bytes(free_text, free_bytes);
    screen_bytes(required_text, required);
    if (strcmp(level, "high") == 0 && !document_is_true(backlog, "write_failed"))
        diagnosis_add(diagnosis, FINDING_WRONG, name, advice,
                      "the backlog (%s) has filled the disk of node %s (%s free, %s "
                      "required): publishes and cache writes are rejected",
                      size_text, name, free_text, required_text);
    else if (strcmp(level, "calm") == 0 &&
             (free_bytes - required) * 100 < size * GROWTH_PERCENT)
        diagnosis_add(
            diagnosis, FINDING_NOTE, name, advice,
            "the backlog (%s) is about to fill the disk of node %s (%s free, %s required)",
            size_text, name, free_text, required_text);
}

void diagnosis_check_backlog(struct diagnosis *diagnosis, const json_t *node)
{
    const json_t *backlog = backlog_of(diagnosis, node);
    if (backlog == NULL) return;
    check_segments(diagnosis, document_text(node, "name"), backlog);
    check_space(diagnosis, node, backlog);
    /* A node that is not ready may not have applied the current version yet. */
    const struct probe *health =
        survey_probe(diagnosis->survey, document_text(node, "name"), SURVEY_HTTP);
    if (!document_is_true(backlog, "can_spill") &&
        strcmp(document_text(health->document, "status"), "ok") == 0)
        diagnosis_add(
            diagnosis, FINDING_NOTE, NULL,
            "Finish the rolling upgrade, and start or remove nodes that are down.",
            "the backlog must fit in memory: messages move to disk only when all "
            "nodes support state machine version 10");
}

/* --- sizes */

static json_t *usage_new(const char *kind, const char *name, const json_t *from)
{
    return json_pack("{s:s,s:O*,s:O*,s:O*}", kind, name, "memory_bytes",
                     json_object_get(from, "memory_bytes"), "disk_bytes",
                     json_object_get(from, "disk_bytes"), "disk_messages",
                     json_object_get(from, "disk_messages"));
}

static double usage_size(const json_t *usage)
{
    return document_number(usage, "memory_bytes") + document_number(usage, "disk_bytes");
}

static double outbox_size(const json_t *topic)
{
    return document_number(topic, "outbox_bytes");
}

/* Keeps the TOPICS_SHOWN largest topics, the largest first. */
static void topics_insert(json_t *topics, json_t *found, double (*size)(const json_t *))
{
    const char *name = document_text(found, "topic");
    if (size(found) == 0) return;
    size_t at = json_array_size(topics);
    for (size_t i = 0; i < at; i++)
        if (strcmp(document_text(json_array_get(topics, i), "topic"), name) == 0) return;
    while (at > 0 && size(json_array_get(topics, at - 1)) < size(found))
        at--;
    (void)json_array_insert(topics, at, found);
    (void)json_array_remove(topics, TOPICS_SHOWN);
}

struct scan {
    const char *operation, *sort, *prefix;
    uint64_t limit;
    double (*size)(const json_t *topic);
};

/* A failed request adds no topics, because the token may lack the permission. */
static void topics_scan(json_t *topics, const struct cli *cli, struct scan scan)
{
    json_t *page = NULL;
    for (int step = 0; step < SEARCH_STEPS_MAX; step++) {
        const char *after = json_string_value(json_object_get(page, "after"));
        if (step > 0 && after == NULL) break;
        struct cli_field fields[] = {{"limit", NULL, scan.limit, false},
                                     {"sort", scan.sort, 0, false},
                                     {"prefix", scan.prefix, 0, false},
                                     {"after", after, 0, false}};
        char *request = cli_object(fields, 4);
        rukun_error err;
        rukun_error_init(&err);
        json_decref(page);
        page = request != NULL ? cli_ask(cli, scan.operation, request, &err) : NULL;
        free(request);
        const json_t *found = json_object_get(page, "topics");
        for (size_t i = 0; i < json_array_size(found); i++)
            topics_insert(topics, json_array_get(found, i), scan.size);
    }
    json_decref(page);
}

/* The ranking by "bytes" counts neither dead letters nor outboxes. */
static json_t *largest_topics(const struct cli *cli)
{
    json_t *topics = json_array(), *sources = json_array(), *usages = json_array(), *topic;
    size_t i;
    topics_scan(topics, cli,
                (struct scan){"queue.find", "bytes", NULL, TOPICS_SHOWN, usage_size});
    topics_scan(topics, cli,
                (struct scan){"queue.find", "dead", NULL, TOPICS_SHOWN, usage_size});
    topics_scan(sources, cli,
                (struct scan){"queue.table", NULL, NULL, TABLE_PAGE, outbox_size});
    json_array_foreach(sources, i, topic)
    {
        const char *name = document_text(topic, "topic");
        topics_scan(topics, cli, (struct scan){"queue.find", "name", name, 1, usage_size});
    }
    json_array_foreach(topics, i, topic)
    {
        const char *name = document_text(topic, "topic");
        (void)json_array_append_new(usages, usage_new("topic", name, topic));
    }
    json_decref(topics);
    json_decref(sources);
    return usages;
}

json_t *diagnosis_backlog(const struct diagnosis *diagnosis, const struct cli *cli)
{
    json_t *nodes = json_array(), *node;
    bool is_on_disk = false;
    size_t i;
    json_array_foreach(json_object_get(diagnosis->survey->cluster, "nodes"), i, node)
    {
        const json_t *backlog = backlog_of(diagnosis, node);
        if (backlog == NULL) continue;
        is_on_disk |= document_number(backlog, "disk_messages") > 0;
        (void)json_array_append_new(
            nodes, usage_new("node", document_text(node, "name"), backlog));
    }
    if (!is_on_disk) {
        json_decref(nodes);
        return NULL;
    }
    json_t *topics = cli->client != NULL ? largest_topics(cli) : json_array();
    return json_pack("{s:o,s:o}", "nodes", nodes, "topics", topics);
}

static void print_usages(const json_t *usages, const char *kind, const char *heading)
{
    const struct table_column columns[] = {{heading, TABLE_WHOLE},
                                           {"IN MEMORY", TABLE_NUMBER},
                                           {"ONLY ON DISK", TABLE_NUMBER},
                                           {"MESSAGES ONLY ON DISK", TABLE_NUMBER}};
    if (json_array_size(usages) == 0) return;
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(usages); i++) {
        const json_t *usage = json_array_get(usages, i);
        char size[SCREEN_BYTES_SIZE], count[24];
        json_t *row = json_array();
        table_add(row, document_text(usage, kind));
        screen_bytes(size, document_number(usage, "memory_bytes"));
        table_add(row, size);
        screen_bytes(size, document_number(usage, "disk_bytes"));
        table_add(row, size);
        (void)snprintf(count, sizeof(count), "%.0f",
                       document_number(usage, "disk_messages"));
        table_add(row, count);
        (void)json_array_append_new(rows, row);
    }
    table_print(columns, sizeof(columns) / sizeof(columns[0]), rows);
    printf("\n");
    json_decref(rows);
}

void diagnosis_print_backlog(const json_t *backlog)
{
    print_usages(json_object_get(backlog, "nodes"), "node", "BACKLOG OF NODE");
    print_usages(json_object_get(backlog, "topics"), "topic", "LARGEST TOPICS");
}
