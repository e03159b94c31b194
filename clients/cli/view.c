#include "view.h"

#include <stdlib.h>
#include <string.h>

#include "base/secrets/stderr.h"
#include "cli/terminal/screen.h"
#include "cli/terminal/table.h"

enum { LABEL_WIDTH = 16, TABLES_MAX = 3 };

#define FIELDS(...) ((const struct view_field[]){__VA_ARGS__, {NULL, NULL, CELL_TEXT}})
/* A value that is shown unchanged keeps the API's name, so that it can be looked up. */
#define SAME(key, kind)                                                                    \
    {                                                                                      \
        key, key, CELL_##kind                                                              \
    }
#define AS(key, label, kind)                                                               \
    {                                                                                      \
        key, label, CELL_##kind                                                            \
    }
#define LABEL_CLI(sharing, flag, label) label
#define CELL_PERIOD                     CELL_DURATION
#define SETTING(FIELD, name, unit, initial, range, since, cli, ...)                        \
    {#name, LABEL_##cli, CELL_##unit},

struct view_table {
    const char *key;
    const char *title; /* NULL: the table is the whole output */
    const char *empty; /* NULL: print nothing */
    const struct view_field *columns;
};

struct view {
    const char *operation;
    /* A sentence. $ stands for the first argument, @ for the second, # for the field
     * `count`, and the plural ending in (singular|plural) follows that number. */
    const char *sentence;
    const char *count;
    const char *otherwise; /* the sentence if the field "released" or "deleted" is false */
    const struct view_field *fields;
    struct view_table tables[TABLES_MAX];
};

static const struct view_field jobset_fields[] = {
    SAME("topic", TEXT),    SAME("name", TEXT),         SAME("tenant", TEXT),
    SAME("state", TEXT),    SAME("progress", TEXT),     SAME("total", COUNT),
    SAME("pending", COUNT), SAME("done", COUNT),        SAME("dead", COUNT),
    SAME("removed", COUNT), AS("bytes", "size", BYTES), SAME("created_at", TIME),
    SAME("ended_at", TIME), SAME("expires_at", TIME),   {NULL, NULL, CELL_TEXT}};

static const struct view views[] = {
    {"lock.list",
     .tables = {{"locks", NULL, "No locks.",
                 FIELDS(AS("resource", "LOCK", TEXT), AS("mode", "MODE", TEXT),
                        AS("fence", "FENCE", COUNT), AS("holders", "HOLDERS", COUNT),
                        AS("waiters", "WAITERS", COUNT),
                        AS("held_ms", "HELD FOR", DURATION),
                        AS("owner", "HOLDER", TEXT))}}},
    {"lock.info", .fields = FIELDS(SAME("resource", TEXT), SAME("mode", TEXT)),
     .tables = {{"holders", "Holders:", "No holders.",
                 FIELDS(AS("owner", "OWNER", TEXT), AS("mode", "MODE", TEXT),
                        AS("fence", "FENCE", COUNT), AS("count", "COUNT", COUNT),
                        AS("lease_left_ms", "EXPIRES IN", DURATION),
                        AS("session", "SESSION", TEXT))},
                {"holders", "Held by:", NULL,
                 FIELDS(AS("owner", "OWNER", TEXT), AS("granted_at", "SINCE", NEAR),
                        AS("session_name", "CLIENT", TEXT))},
                {"waiters", "Waiters:", "No waiters.",
                 FIELDS(AS("owner", "OWNER", TEXT), AS("mode", "MODE", TEXT),
                        AS("waited_ms", "WAITING FOR", DURATION),
                        AS("priority", "PRIORITY", COUNT))}}},
    {"lock.graph",
     .tables = {{"edges", NULL, "No client is waiting for a lock.",
                 FIELDS(AS("owner", "WAITER", TEXT), AS("resource", "LOCK", TEXT),
                        AS("by", "BLOCKED BY", TEXT))}}},
    {"lock.break", .sentence = "Broke lock $.", .otherwise = "Lock $ was not held."},
    {"queue.list",
     .tables = {{"topics", NULL, "No topics.",
                 FIELDS(AS("topic", "TOPIC", TEXT), AS("messages", "MESSAGES", COUNT))}}},
    {"queue.peek",
     .tables = {{"messages", NULL, "No messages.",
                 FIELDS(AS("message_id", "MESSAGE ID", TEXT), AS("state", "STATE", TEXT),
                        AS("attempt", "ATTEMPT", COUNT), AS("priority", "PRIORITY", COUNT),
                        AS("group", "GROUP", TEXT), AS("tenant", "TENANT", TEXT),
                        AS("unique_key", "KEY", TEXT),
                        AS("published_at", "PUBLISHED", NEAR), AS("due_at", "DUE", NEAR),
                        AS("failed_at", "FAILED", NEAR),
                        AS("message", "MESSAGE", PREVIEW))},
                {"waiting", "Waiting for job sets:", NULL,
                 FIELDS(AS("message_id", "MESSAGE ID", TEXT),
                        AS("set_progress", "PROGRESS", TEXT),
                        AS("awaited_set", "JOB SET", TEXT))}}},
    {"queue.failures",
     .tables = {{"reasons", NULL, "No dead letters found.",
                 FIELDS(AS("count", "COUNT", COUNT), AS("first_failed_at", "FIRST", NEAR),
                        AS("last_failed_at", "LAST", NEAR),
                        AS("reason", "REASON", TEXT))}}},
    {"queue.info",
     .fields =
         FIELDS(SAME("topic", TEXT), SAME("sqs", TEXT), SAME("ready", COUNT),
                SAME("delayed", COUNT), SAME("in_flight", COUNT), SAME("dead", COUNT),
                AS("bytes", "size", BYTES), SAME("paused", TEXT), SAME("resume_at", TIME),
                RK_TOPIC_SETTINGS(SETTING) SAME("dead_topic", TEXT), SAME("tenants", COUNT),
                SAME("plans", COUNT), SAME("pauses", COUNT), SAME("subscriptions", COUNT),
                SAME("outbox", COUNT), AS("outbox_bytes", "outbox_size", BYTES))},
    {"queue.stats",
     .fields =
         FIELDS(SAME("topic", TEXT), SAME("ready", COUNT), SAME("delayed", COUNT),
                SAME("in_flight", COUNT), SAME("dead", COUNT), AS("bytes", "size", BYTES),
                SAME("published", COUNT), SAME("delivered", COUNT), SAME("acked", COUNT),
                SAME("failed", COUNT), SAME("expired", COUNT), SAME("unrouted", COUNT),
                SAME("outbox", COUNT), AS("outbox_bytes", "outbox_size", BYTES),
                SAME("durability", LIST))},
    {"queue.remove", .sentence = "Deleted # job record(|s) from topic $.",
     .count = "count"},
    {"queue.job",
     .fields =
         FIELDS(SAME("id", TEXT), SAME("topic", TEXT), SAME("tenant", TEXT),
                SAME("state", TEXT), AS("awaited_set", "waiting_for", TEXT),
                SAME("set_progress", TEXT), SAME("waited_for", TEXT),
                SAME("replaced_by", TEXT), SAME("attempts", COUNT), SAME("failures", COUNT),
                SAME("published_at", TIME), SAME("consumer", TEXT), SAME("taken_at", TIME),
                SAME("ended_at", TIME), SAME("progress", PREVIEW), SAME("result", PREVIEW)),
     .tables = {{"tries", "Attempts:", NULL,
                 FIELDS(AS("consumer", "CONSUMER", TEXT), AS("taken_at", "DELIVERED", TIME),
                        AS("ended_at", "FINISHED", TIME), AS("end", "OUTCOME", TEXT),
                        AS("reason", "REASON", PREVIEW))}}},
    {"queue.pause", .sentence = "Paused topic $."},
    {"queue.resume", .sentence = "Resumed topic $."},
    {"queue.purge", .sentence = "Deleted # message(|s) from topic $.", .count = "count"},
    {"queue.discard_lost", .sentence = "Deleted # lost message(|s) from topic $.",
     .count = "count"},
    {"queue.drop", .sentence = "Deleted topic $ and # message(|s).", .count = "count",
     .otherwise = "Topic $ does not exist."},
    {"queue.redrive", .sentence = "Requeued # dead letter(|s) of topic $.",
     .count = "count"},
    {"queue.repair", .sentence = "Repaired and requeued job @."},
    {"queue.configure", .sentence = "Configured topic $."},
    {"queue.subscribe", .sentence = "Subscribed topic @ to $."},
    {"queue.unsubscribe", .sentence = "Unsubscribed topic @ from $.",
     .otherwise = "Topic @ is not subscribed to $."},
    {"queue.subscriptions",
     .tables = {{"subscriptions", NULL, "No subscriptions.",
                 FIELDS(AS("topic", "TOPIC", TEXT), AS("to", "TO", TEXT),
                        AS("created_at", "CREATED", MINUTE),
                        AS("filter", "FILTER", PREVIEW))}}},
    {"queue.tenants", .fields = FIELDS(AS("count", "tenants", COUNT)),
     .tables = {{"tenants", "Largest:", "No messages.",
                 FIELDS(AS("tenant", "TENANT", TEXT), AS("ready", "READY", COUNT),
                        AS("delayed", "DELAYED", COUNT),
                        AS("in_flight", "IN FLIGHT", COUNT), AS("bytes", "SIZE", BYTES))}}},
    {"queue.controls",
     .tables = {{"controls", NULL, "No plans or pauses.",
                 FIELDS(AS("tenant", "TENANT", TEXT), AS("group", "GROUP", TEXT),
                        AS("in_flight_max", "IN FLIGHT MAX", COUNT),
                        AS("rate_max", "RATE MAX", COUNT),
                        AS("rate_period_ms", "PER", DURATION), AS("paused", "PAUSED", TEXT),
                        AS("resume_at", "RESUMES", NEAR))}}},
    {"queue.groups",
     .tables = {{"groups", NULL, "No blocked groups.",
                 FIELDS(AS("group", "GROUP", TEXT), AS("tenant", "TENANT", TEXT),
                        AS("messages", "MESSAGES", COUNT), AS("id", "FIRST MESSAGE", TEXT),
                        AS("state", "STATE", TEXT), AS("reason", "REASON", PREVIEW))}}},
    {"queue.outbox",
     .tables = {{"outboxes", NULL, "No messages are waiting.",
                 FIELDS(AS("to", "TO", TEXT), AS("count", "MESSAGES", COUNT),
                        AS("bytes", "SIZE", BYTES), AS("oldest_ms", "OLDEST", DURATION))}}},
    {"queue.consumers",
     .tables = {{"consumers", NULL, "No recent consumers.",
                 FIELDS(AS("consumer", "CONSUMER", TEXT), AS("address", "ADDRESS", TEXT),
                        AS("waiting", "WAITING", COUNT),
                        AS("last_seen_at", "LAST SEEN", NEAR))}}},
    {"jobset.list",
     .tables = {{"jobsets", NULL, "No job sets.",
                 FIELDS(AS("topic", "TOPIC", TEXT), AS("name", "NAME", TEXT),
                        AS("tenant", "TENANT", TEXT), AS("state", "STATE", TEXT),
                        AS("progress", "PROGRESS", TEXT), AS("total", "TOTAL", COUNT),
                        AS("done", "DONE", COUNT), AS("dead", "DEAD", COUNT))}}},
    {"jobset.info", .fields = jobset_fields},
    {"jobset.cancel", .fields = jobset_fields},
    {"jobset.results",
     .tables = {{"results", NULL, "No such jobs.",
                 FIELDS(AS("index", "INDEX", COUNT), AS("id", "MESSAGE ID", TEXT),
                        AS("state", "STATE", TEXT),
                        AS("result", "RESULT OR REASON", PREVIEW))}}},
    {"jobset.redrive", .sentence = "Requeued # dead job(|s) of job set @.",
     .count = "count"},
    {"schedule.set", .sentence = "Saved schedule $.",
     .fields = FIELDS(SAME("next_at", TIME))},
    {"schedule.list",
     .tables = {{"schedules", NULL, "No schedules.",
                 FIELDS(AS("name", "NAME", TEXT), AS("topic", "TOPIC", TEXT),
                        AS("cron", "CRON", TEXT), AS("every_ms", "EVERY", DURATION),
                        AS("timezone", "ZONE", TEXT), AS("paused", "PAUSED", TEXT),
                        AS("next_at", "NEXT", NEAR), AS("last_at", "LAST", NEAR),
                        AS("fired", "FIRED", COUNT), AS("skipped", "SKIPPED", COUNT),
                        AS("blocked", "BLOCKED", ALARM))}}},
    {"schedule.pause", .sentence = "Paused schedule $."},
    {"schedule.resume", .sentence = "Resumed schedule $."},
    {"schedule.run", .sentence = "Ran schedule $.", .fields = FIELDS(SAME("id", TEXT))},
    {"schedule.delete", .sentence = "Deleted schedule $.",
     .otherwise = "Schedule $ does not exist."},
    {"limit.take", .fields = FIELDS(SAME("allowed", TEXT), SAME("remaining", COUNT),
                                    AS("retry_after_ms", "retry_after", DURATION))},
    {"quota.set", .sentence = "Saved the quota of prefix $."},
    {"quota.list",
     .tables = {{"quotas", NULL, "No quotas.",
                 FIELDS(AS("prefix", "PREFIX", TEXT), AS("bytes", "SIZE", BYTES),
                        AS("bytes_max", "SIZE MAX", BYTES_LIMIT),
                        AS("objects", "OBJECTS", COUNT),
                        AS("objects_max", "OBJECTS MAX", COUNT_LIMIT),
                        AS("waiting_objects", "WAITING", COUNT),
                        AS("waiting_bytes", "WAITING SIZE", BYTES))}}},
    {"quota.delete", .sentence = "Deleted the quota of prefix $.",
     .otherwise = "Prefix $ has no quota."},
    {"cache.stats",
     .fields = FIELDS(SAME("entries", COUNT), AS("bytes", "size", BYTES),
                      AS("bytes_max", "size_max", BYTES_LIMIT), SAME("hits", COUNT),
                      SAME("misses", COUNT), SAME("evicted", COUNT), SAME("expired", COUNT),
                      SAME("policy", TEXT), AS("node", "reads_counted_by", TEXT),
                      SAME("durability", LIST))},
    {"cache.drop", .sentence = "Deleted cache $ and # entr(y|ies).", .count = "count"},
    {"cluster.transfer", .sentence = "Requested a leadership transfer for Raft group $."},
    {"certs.list",
     .tables = {{"certificates", NULL, "No certificates.",
                 FIELDS(AS("name", "NAME", TEXT), AS("kind", "TYPE", TEXT),
                        AS("ends", "EXPIRES", TEXT), AS("names", "HOSTS", LIST))}}},
    {"token.list", .tables = {{"tokens", NULL, "No tokens.",
                               FIELDS(AS("name", "NAME", TEXT), AS("role", "ROLE", TEXT),
                                      AS("created_at", "CREATED", DATE),
                                      AS("expires_at", "EXPIRES", MINUTE),

                                      AS("former_until", "OLD SECRET UNTIL", MINUTE),
                                      AS("limits", "LIMITS", LIST))}}},
    {"token.revoke", .sentence = "Revoked token $."},
    {"role.list",
     .tables = {{"roles", NULL,
                 "No custom roles. The built-in roles are admin, observer and app.",
                 FIELDS(AS("name", "NAME", TEXT), AS("rules", "RULES", LIST))}}},
    {"role.set", .sentence = "Saved role $."},
    {"role.delete", .sentence = "Deleted role $."},
    {"audit.list",
     .tables = {{"notes", NULL, "No audit entries.",
                 FIELDS(AS("at", "TIME", NEAR), AS("token", "TOKEN", TEXT),
                        AS("operation", "OPERATION", TEXT), AS("name", "TARGET", TEXT),
                        AS("tenant", "TENANT", TEXT), AS("group", "GROUP", TEXT),
                        AS("from", "CLIENT", TEXT))}}},
};

static enum table_fit fit_of(enum cell_kind kind)
{
    if (kind == CELL_PREVIEW) return TABLE_PREVIEW;
    if (kind == CELL_LIST) return TABLE_LIST;
    return kind >= CELL_COUNT && kind <= CELL_DURATION_LIMIT ? TABLE_NUMBER : TABLE_WHOLE;
}

void view_print_fields(const struct view_field *fields, const json_t *object)
{
    int width = LABEL_WIDTH;
    for (const struct view_field *at = fields; at != NULL && at->key != NULL; at++)
        if (json_object_get(object, at->key) != NULL && (int)strlen(at->label) > width)
            width = (int)strlen(at->label);
    for (; fields != NULL && fields->key != NULL; fields++) {
        const json_t *value = json_object_get(object, fields->key);
        char *text = value != NULL ? cell_text(value, fields->kind) : NULL;
        if (text != NULL)
            table_print_field(fields->label, width, text, fit_of(fields->kind));
        free(text);
    }
}

/* The API returns raw bytes under KEY_base64. */
static char *field_text(const struct view_field *field, const json_t *object)
{
    char key[64], *text = NULL;
    const json_t *value = json_object_get(object, field->key);
    (void)snprintf(key, sizeof(key), "%s_base64", field->key);
    const char *bytes = json_string_value(json_object_get(object, key));
    if (value != NULL || bytes == NULL) return cell_text(value, field->kind);
    return asprintf(&text, "base64:%s", bytes) >= 0 ? text : NULL;
}

static bool has_column(const struct view_field *field, const json_t *objects)
{
    bool is_found = false;
    for (size_t i = 0; i < json_array_size(objects) && !is_found; i++) {
        const json_t *object = json_array_get(objects, i);
        if (field->kind == CELL_ALARM && json_is_false(json_object_get(object, field->key)))
            continue;
        if (json_object_get(object, field->key) != NULL) return true;
        char *text = field_text(field, object);
        is_found = text != NULL && strcmp(text, "-") != 0;
        free(text);
    }
    return is_found;
}

void view_print_table(const struct view_field *fields, const json_t *objects)
{
    const struct view_field *shown[TABLE_COLUMNS_MAX];
    struct table_column columns[TABLE_COLUMNS_MAX];
    size_t count = 0;
    for (; fields->key != NULL && count < TABLE_COLUMNS_MAX; fields++) {
        if (!has_column(fields, objects)) continue;
        shown[count] = fields;
        columns[count++] = (struct table_column){fields->label, fit_of(fields->kind)};
    }
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(objects); i++) {
        json_t *row = json_array();
        for (size_t k = 0; k < count; k++) {
            char *text = field_text(shown[k], json_array_get(objects, i));
            table_add(row, text != NULL ? text : "?");
            free(text);
        }
        (void)json_array_append_new(rows, row);
    }
    table_print(columns, count, rows);
    json_decref(rows);
}

static void print_sentence(const struct view *view, char *const *arguments,
                           const json_t *response)
{
    const json_t *value =
        view->count != NULL ? json_object_get(response, view->count) : NULL;
    double count = cell_number(value);
    bool is_missing = json_is_false(json_object_get(response, "released")) ||
                      json_is_false(json_object_get(response, "deleted"));
    const char *sentence = is_missing ? view->otherwise : view->sentence;
    for (const char *at = sentence; at != NULL && *at != '\0'; at++) {
        if (*at == '$' || *at == '@') {
            screen_write_name(arguments[*at == '@']);
        } else if (*at == '#') {
            printf("%.0f", count);
        } else if (*at == '(') {
            const char *ending = count == 1 ? at + 1 : strchr(at, '|') + 1;
            printf("%.*s", (int)strcspn(ending, "|)"), ending);
            at = strchr(at, ')');
        } else {
            (void)putchar(*at);
        }
    }
    printf("\n");
}

/* On standard error, so that a pipeline does not take it for a row. */
static void print_next_page(const char *after)
{
    /* Shells read escapes within $'...'. */
    bool has_break = strpbrk(after, "\r\n\037") != NULL;
    (void)fflush(stdout);
    fprintf(rk_stderr(), "rukun: there may be more results; continue with --after %s'",
            has_break ? "$" : "");
    while (*after != '\0') {
        int size = (int)strcspn(after, has_break ? "'\\\r\n\037" : "'");
        fprintf(rk_stderr(), "%.*s", size, after);
        after += size;
        if (*after == '\0') break;
        if (has_break)
            fprintf(rk_stderr(), "\\%03o", (unsigned)*after);
        else
            fprintf(rk_stderr(), "'\\''");
        after++;
    }
    fprintf(rk_stderr(), "'\n");
}

static void print_view(const struct cli *cli, const struct view *view,
                       const json_t *response)
{
    const char *after = json_string_value(json_object_get(response, "after"));
    if (view->sentence != NULL) print_sentence(view, cli->arguments, response);
    view_print_fields(view->fields, response);
    for (size_t i = 0; i < TABLES_MAX && view->tables[i].key != NULL; i++) {
        const struct view_table *table = &view->tables[i];
        const json_t *rows = json_object_get(response, table->key);
        if (json_array_size(rows) > 0) {
            if (table->title != NULL) printf("\n%s\n", table->title);
            view_print_table(table->columns, rows);
        } else if (table->empty != NULL && cli->prefix != NULL) {
            printf("Nothing matches the prefix.\n");
        } else if (table->empty != NULL) {
            printf("%s%s\n", table->title != NULL ? "\n" : "", table->empty);
        }
    }
    if (strcmp(view->operation, "queue.peek") == 0)
        view_print_failures(json_object_get(response, "messages"));
    if (strcmp(view->operation, "queue.job") == 0) view_print_reason(response);
    if (strcmp(view->operation, "quota.list") == 0 &&
        json_object_get(response, "memory") != NULL) {
        printf("\n");
        view_print_memory(json_object_get(response, "memory"), SIZE_MAX);
    }
    if (after != NULL && after[0] != '\0') print_next_page(after);
}

void view_print(const struct cli *cli, const char *operation, json_t *response)
{
    if (strcmp(operation, "cluster.info") == 0) {
        view_print_cluster(response);
        return;
    }
    if (strncmp(operation, "jobset.", strlen("jobset.")) == 0)
        view_prepare_jobsets(response);
    if (strcmp(operation, "queue.job") == 0 || strcmp(operation, "queue.peek") == 0)
        view_prepare_jobs(cli, response);
    for (size_t i = 0; i < sizeof(views) / sizeof(views[0]); i++) {
        if (strcmp(views[i].operation, operation) != 0) continue;
        print_view(cli, &views[i], response);
        return;
    }
    view_print_generic(response);
}
