/* The backlog by node and by topic, the holders of memory, and the last backup. */
#include "cli/usage.h"

#include <stdlib.h>

#include "cli/terminal/screen.h"
#include "cli/terminal/table.h"
#include "cli/view.h"
#include "diagnosis/diagnosis.h"

enum {
    TOPICS_SHOWN = 10,
    SEARCH_STEPS_MAX = 500, /* each examines 2,000 topics */
    TABLE_PAGE = 1000,
    HOLDERS_SHOWN = 10,
    HOLDER_SIZE_MIN = 1 << 20, /* the table is left out unless a holder has this much */
};

static const json_t *health_of(const struct survey *survey, const json_t *node)
{
    return survey_probe(survey, document_text(node, "name"), SURVEY_HTTP)->document;
}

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

static json_t *backlog_new(const struct survey *survey, const struct cli *cli)
{
    json_t *nodes = json_array(), *node;
    bool is_on_disk = false;
    size_t i;
    json_array_foreach(json_object_get(survey->cluster, "nodes"), i, node)
    {
        const json_t *backlog = json_object_get(health_of(survey, node), "backlog");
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

static json_t *last_backup_new(const struct survey *survey)
{
    double saved_at = 0, now_ms = 0;
    for (size_t i = 0; i < json_array_size(survey->nodes); i++) {
        const json_t *health = health_of(survey, json_array_get(survey->nodes, i));
        if (document_number(health, "last_backup_at") <= saved_at) continue;
        saved_at = document_number(health, "last_backup_at");
        now_ms = document_number(health, "clock_at");
    }
    if (saved_at == 0) return NULL;
    return json_pack("{s:I,s:I}", "at", (json_int_t)saved_at, "age_ms",
                     (json_int_t)(now_ms > saved_at ? now_ms - saved_at : 0));
}

static json_t *holders_new(const struct cli *cli)
{
    json_t *holders = NULL, *page = NULL;
    const char *after = NULL;
    do {
        struct cli_field fields[] = {{"limit", NULL, TABLE_PAGE, false},
                                     {"after", after, 0, false}};
        char *request = cli_object(fields, 2);
        rukun_error err;
        json_decref(page);
        page = request != NULL ? cli_ask(cli, "quota.list", request, &err) : NULL;
        free(request);
        if (holders == NULL)
            holders = json_incref(json_object_get(page, "memory"));
        else
            (void)json_array_extend(holders, json_object_get(page, "memory"));
        after = json_string_value(json_object_get(page, "after"));
    } while (after != NULL);
    json_decref(page);
    return holders;
}

json_t *usage_collect(const struct survey *survey, const struct cli *cli)
{
    return json_pack("{s:o*,s:o*,s:o*}", "backlog", backlog_new(survey, cli), "memory",
                     cli->client != NULL ? holders_new(cli) : NULL, "last_backup",
                     last_backup_new(survey));
}

static void print_holders(const json_t *holders)
{
    for (size_t i = 0; i < json_array_size(holders); i++) {
        if (document_number(json_array_get(holders, i), "bytes") < HOLDER_SIZE_MIN)
            continue;
        view_print_memory(holders, HOLDERS_SHOWN);
        printf("\n");
        return;
    }
}

void usage_print(const json_t *usage)
{
    const json_t *backlog = json_object_get(usage, "backlog");
    const json_t *backup = json_object_get(usage, "last_backup");
    char age[RK_FIGURE_TEXT_SIZE];
    print_usages(json_object_get(backlog, "nodes"), "node", "BACKLOG OF NODE");
    print_usages(json_object_get(backlog, "topics"), "topic", "LARGEST TOPICS");
    print_holders(json_object_get(usage, "memory"));
    if (backup != NULL)
        printf("Last backup: %s ago.\n",
               rk_span_text(age, document_number(backup, "age_ms")));
}
