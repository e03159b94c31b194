#include "rukund/sqs/queues/settings.h"

#include "base/random.h"
#include "rukund/sqs/queues/queue.h"
#include "rukund/sqs/queues/redrive.h"

#include <inttypes.h>
#include <strings.h>

enum { DEDUP_WINDOW_MS = 300000, POLICY_SIZE_MAX = 8192 };

enum kind { READ_ONLY, NUMBER, BOOLEAN, CHOICE, CUSTOM };

enum {
    FIFO_ONLY = 1,
    OF_TOPIC = 2, /* read with queue.info, and changed with queue.configure */
};

struct attribute {
    const char *name;
    enum kind kind;
    unsigned flags;
    const char *fallback;    /* the default; NULL: none */
    uint32_t min, max;       /* NUMBER */
    const char *alternative; /* CHOICE: the value besides the default */
    bool (*normalize)(json_t **out, struct rk_sqs_exchange *exchange, struct rk_slice text);
};

static bool reject_value(struct rk_sqs_exchange *exchange, const char *name,
                         const char *reason)
{
    rk_sqs_fail(exchange, RK_SQS_E_INVALID_ATTRIBUTE_VALUE,
                "Invalid value for the parameter %s.%s%s", name,
                reason[0] != '\0' ? " Reason: " : "", reason);
    return false;
}

static bool reject_name(struct rk_sqs_exchange *exchange, struct rk_slice name)
{
    rk_sqs_fail(exchange, RK_SQS_E_INVALID_ATTRIBUTE_NAME, "Unknown Attribute %.*s.",
                RK_SQS_PRINT(name));
    return false;
}

/* Tokens and roles decide access. A statement that allows more can be stored without harm,
 * but ignoring one that denies would leave the queue more open than its owner believes. */
static bool normalize_policy(json_t **out, struct rk_sqs_exchange *exchange,
                             struct rk_slice text)
{
    if (text.size == 0) {
        *out = json_string("");
        return true;
    }
    /* The limit applies to the text without indentation. */
    json_t *policy =
        text.size <= 8 * POLICY_SIZE_MAX ? rk_sqs_json_parse(exchange, text) : NULL;
    const json_t *statements = json_object_get(policy, "Statement");
    if (!json_is_array(statements) && !json_is_object(statements))
        return reject_value(exchange, "Policy", "");
    size_t count = json_is_array(statements) ? json_array_size(statements) : 1;
    for (size_t i = 0; i < count; i++) {
        const json_t *statement =
            json_is_array(statements) ? json_array_get(statements, i) : statements;
        if (!rk_sqs_member_is(statement, "Effect", "Allow"))
            return reject_value(exchange, "Policy",
                                "Rukun does not enforce IAM policies, so the Effect of "
                                "every statement must be Allow. Restrict access with "
                                "tokens and roles.");
    }
    *out = rk_sqs_json_text(policy);
    if (json_string_length(*out) <= POLICY_SIZE_MAX) return true;
    json_decref(*out);
    return reject_value(exchange, "Policy", "The policy is larger than 8192 bytes.");
}

static bool normalize_key_id(json_t **out, struct rk_sqs_exchange *exchange,
                             struct rk_slice text)
{
    if (text.size != 0)
        return reject_value(exchange, "KmsMasterKeyId", RK_SQS_NO_ENCRYPTION);
    *out = json_string("");
    return true;
}

static const struct attribute attributes[] = {
    {.name = "QueueArn", .kind = READ_ONLY},
    {.name = "ApproximateNumberOfMessages", .kind = READ_ONLY, .flags = OF_TOPIC},
    {.name = "ApproximateNumberOfMessagesNotVisible", .kind = READ_ONLY, .flags = OF_TOPIC},
    {.name = "ApproximateNumberOfMessagesDelayed", .kind = READ_ONLY, .flags = OF_TOPIC},
    {.name = "CreatedTimestamp", .kind = READ_ONLY},
    {.name = "LastModifiedTimestamp", .kind = READ_ONLY},
    {"VisibilityTimeout", NUMBER, OF_TOPIC, "30", .min = 0, .max = 43200},
    {"MessageRetentionPeriod", NUMBER, OF_TOPIC, "345600", .min = 60, .max = 1209600},
    {"RedrivePolicy", CUSTOM, OF_TOPIC, .normalize = rk_sqs_redrive_normalize},
    {"RedriveAllowPolicy", CUSTOM, .normalize = rk_sqs_redrive_allow_normalize},
    {"MaximumMessageSize", NUMBER, 0, "1048576", .min = 1024, .max = 1048576},
    {"DelaySeconds", NUMBER, 0, "0", .min = 0, .max = 900},
    {"ReceiveMessageWaitTimeSeconds", NUMBER, 0, "0", .min = 0, .max = 20},
    {"FifoQueue", BOOLEAN, FIFO_ONLY, .fallback = "true"},
    {"ContentBasedDeduplication", BOOLEAN, FIFO_ONLY, .fallback = "false"},
    {"DeduplicationScope", CHOICE, FIFO_ONLY, "queue", .alternative = "messageGroup"},
    /* The rest have no effect. Encryption can only be turned off. */
    {"FifoThroughputLimit", CHOICE, FIFO_ONLY, "perQueue",
     .alternative = "perMessageGroupId"},
    {"Policy", CUSTOM, .normalize = normalize_policy},
    {"SqsManagedSseEnabled", BOOLEAN, .fallback = "false"},
    {"KmsMasterKeyId", CUSTOM, .normalize = normalize_key_id},
    {"KmsDataKeyReusePeriodSeconds", NUMBER, 0, "300", .min = 60, .max = 86400},
};

enum { ATTRIBUTE_COUNT = sizeof(attributes) / sizeof(attributes[0]) };

static const struct attribute *attribute_named(struct rk_slice name)
{
    for (const struct attribute *row = attributes; row < attributes + ATTRIBUTE_COUNT;
         row++) {
        if (rk_slice_is_equal(name, rk_slice_of_string(row->name))) return row;
    }
    return NULL;
}

static bool applies_to(const struct attribute *row, struct rk_slice queue)
{
    return (row->flags & FIFO_ONLY) == 0 || rk_sqs_name_is_fifo(queue);
}

/* The value in an object of attributes, or the default. */
static const char *value_of(const json_t *values, const char *name)
{
    const char *value = json_string_value(json_object_get(values, name));
    const char *fallback = attribute_named(rk_slice_of_string(name))->fallback;
    return value != NULL ? value : fallback != NULL ? fallback : "";
}

static uint32_t number_of(const json_t *values, const char *name)
{
    uint64_t number;
    (void)rk_sqs_number_parse(&number, rk_slice_of_string(value_of(values, name)));
    return (uint32_t)number;
}

static json_t *number_text(uint64_t number)
{
    return json_sprintf("%" PRIu64, number);
}

/* --- changes ------------------------------------------------------------------------- */

static bool is_word(struct rk_slice text, const char *word)
{
    return text.size == strlen(word) &&
           strncasecmp((const char *)text.data, word, text.size) == 0;
}

static bool normalize(json_t **out, struct rk_sqs_exchange *exchange,
                      const struct attribute *row, struct rk_slice text)
{
    uint64_t number;
    if (row->kind == CUSTOM) return row->normalize(out, exchange, text);
    if (row->kind == NUMBER) {
        if (!rk_sqs_number_parse(&number, text) || number < row->min || number > row->max)
            return reject_value(exchange, row->name, "");
        *out = number_text(number);
        return true;
    }
    const char *first = row->kind == BOOLEAN ? "true" : row->fallback;
    const char *second = row->kind == BOOLEAN ? "false" : row->alternative;
    if (!is_word(text, first) && !is_word(text, second))
        return reject_value(exchange, row->name, "");
    *out = json_string(is_word(text, first) ? first : second);
    return true;
}

static bool check_writable(struct rk_sqs_exchange *exchange, const struct attribute *row,
                           struct rk_slice name, struct rk_slice queue)
{
    if (row == NULL || row->kind == READ_ONLY) return reject_name(exchange, name);
    if (applies_to(row, queue)) return true;
    if (row->kind != CHOICE) return reject_name(exchange, name);
    rk_sqs_fail(exchange, RK_SQS_E_INVALID_ATTRIBUTE_NAME,
                "You can specify the %s only when FifoQueue is set to true.", row->name);
    return false;
}

json_t *rk_sqs_settings_parse(struct rk_sqs_exchange *exchange, struct rk_slice name,
                              json_t *given)
{
    json_t *changes = rk_sqs_keep(exchange, json_object());
    json_t *value, *normal;
    const char *key;
    if (changes == NULL) {
        rk_sqs_respond(exchange, NULL);
        return NULL;
    }
    json_object_foreach(given, key, value)
    {
        const struct attribute *row = attribute_named(rk_slice_of_string(key));
        if (!check_writable(exchange, row, rk_slice_of_string(key), name) ||
            !normalize(&normal, exchange, row, rk_sqs_slice(value)) ||
            !rk_sqs_member_set(exchange, changes, key, normal))
            return NULL;
    }
    if (rk_sqs_member_is(changes, "FifoQueue", "false"))
        (void)reject_value(exchange, "FifoQueue", "Modifying queue type is not supported.");
    else if (rk_sqs_member_is(changes, "SqsManagedSseEnabled", "true"))
        (void)reject_value(exchange, "SqsManagedSseEnabled", RK_SQS_NO_ENCRYPTION);
    else
        return changes;
    return NULL;
}

/* A queue may be its own dead-letter queue, but a topic may not. The effect is that of no
 * policy, so the definition holds such a policy only to report it. */
static bool merge_redrive(struct rk_sqs_exchange *exchange, struct rk_slice name,
                          json_t *stored, json_t *text)
{
    struct rk_sqs_redrive policy;
    if (text == NULL) return true;
    if (!rk_sqs_redrive_check_target(exchange, name, rk_sqs_slice(text)) ||
        !rk_sqs_redrive_parse(&policy, exchange, rk_sqs_slice(text)))
        return false;
    (void)json_object_del(stored, "RedrivePolicy");
    return !rk_slice_is_equal(policy.target, name) ||
           rk_sqs_member_set(exchange, stored, "RedrivePolicy", json_incref(text));
}

bool rk_sqs_settings_merge(struct rk_sqs_exchange *exchange, struct rk_sqs_record *queue,
                           json_t *changes)
{
    json_t *stored = json_object_get(queue->value, "attributes");
    for (const struct attribute *row = attributes; row < attributes + ATTRIBUTE_COUNT;
         row++) {
        json_t *value = json_object_get(changes, row->name);
        if (value == NULL || (row->flags & OF_TOPIC) != 0) continue;
        if (json_string_length(value) == 0)
            (void)json_object_del(stored, row->name);
        else if (!rk_sqs_member_set(exchange, stored, row->name, json_incref(value)))
            return false;
    }
    if (rk_sqs_member_is(stored, "FifoThroughputLimit", "perMessageGroupId") &&
        !rk_sqs_member_is(stored, "DeduplicationScope", "messageGroup"))
        return reject_value(exchange, "FifoThroughputLimit",
                            "perMessageGroupId requires the DeduplicationScope "
                            "messageGroup.");
    return merge_redrive(exchange, queue->name, stored,
                         json_object_get(changes, "RedrivePolicy")) &&
           rk_sqs_member_set(exchange, queue->value, "modified_at",
                             json_integer(rk_sqs_cluster_time(exchange->node)));
}

bool rk_sqs_settings_configure(struct rk_request *request, struct rk_sqs_exchange *exchange,
                               const json_t *changes, bool is_new)
{
    const json_t *redrive = json_object_get(changes, "RedrivePolicy");
    if (is_new || json_object_get(changes, "VisibilityTimeout") != NULL) {
        request->visibility_ms = number_of(changes, "VisibilityTimeout") * UINT64_C(1000);
        RK_SET(request, VISIBILITY_MS);
    }
    if (json_object_get(changes, "MessageRetentionPeriod") != NULL ||
        (is_new && json_object_get(changes, RK_SQS_KEEPS_TTL) == NULL)) {
        request->ttl_ms = number_of(changes, "MessageRetentionPeriod") * UINT64_C(1000);
        RK_SET(request, TTL_MS);
    }
    if (is_new) {
        request->dedup_ms = DEDUP_WINDOW_MS;
        RK_SET(request, DEDUP_MS);
    }
    if (is_new || redrive != NULL) RK_SET(request, DELIVERIES_MAX);
    if (redrive == NULL) return true;
    struct rk_sqs_redrive policy;
    if (!rk_sqs_redrive_parse(&policy, exchange, rk_sqs_slice(redrive))) return false;
    RK_SET(request, DEAD_TOPIC);
    if (!rk_slice_is_equal(policy.target, request->topic)) {
        request->dead_topic = policy.target;
        request->deliveries_max = policy.receives_max;
    }
    return true;
}

void rk_sqs_settings_store(struct rk_sqs_exchange *exchange,
                           const struct rk_sqs_record *queue, rk_sqs_done done)
{
    const json_t *stored = json_object_get(queue->value, "attributes");
    const struct rk_sqs_queue summary = {
        .has_content_deduplication =
            rk_sqs_member_is(stored, "ContentBasedDeduplication", "true"),
        .has_group_deduplication =
            rk_sqs_member_is(stored, "DeduplicationScope", "messageGroup"),
        .delay_s = number_of(stored, "DelaySeconds"),
        .wait_s = number_of(stored, "ReceiveMessageWaitTimeSeconds"),
        .message_size_max = number_of(stored, "MaximumMessageSize"),
        .dedup_epoch = (uint64_t)rk_sqs_member_number(queue->value, "epoch"),
    };
    rk_sqs_record_store(exchange, queue, rk_sqs_queue_summary(&summary), done);
}

bool rk_sqs_settings_new_epoch(struct rk_sqs_exchange *exchange,
                               struct rk_sqs_record *queue)
{
    uint64_t epoch = rk_random_below(exchange->services->random, UINT64_C(1) << 53);
    return rk_sqs_member_set(exchange, queue->value, "epoch",
                             json_integer((json_int_t)epoch));
}

/* --- reports ------------------------------------------------------------------------- */

bool rk_sqs_settings_check_names(bool *needs_info, struct rk_sqs_exchange *exchange,
                                 struct rk_slice name, const json_t *names)
{
    *needs_info = false;
    for (size_t i = 0; i < json_array_size(names); i++) {
        struct rk_slice wanted = rk_sqs_slice(json_array_get(names, i));
        const struct attribute *row = attribute_named(wanted);
        bool is_all = rk_slice_is_equal(wanted, RK_SLICE_LITERAL("All"));
        if (!is_all && (row == NULL || !applies_to(row, name)))
            return reject_name(exchange, wanted);
        /* A policy can name queues that a mere producer or consumer may not see. */
        *needs_info |= is_all || (row->flags & OF_TOPIC) != 0 || row->kind == CUSTOM;
    }
    return true;
}

static bool report_topic(struct rk_sqs_exchange *exchange, json_t *report,
                         const struct rk_topic_stats *stats)
{
    const struct {
        const char *name;
        uint64_t value;
    } rows[] = {
        {"ApproximateNumberOfMessages", stats->ready},
        {"ApproximateNumberOfMessagesNotVisible", stats->in_flight},
        {"ApproximateNumberOfMessagesDelayed", stats->delayed},
        {"VisibilityTimeout", (stats->settings.visibility_ms + 999) / 1000},
        {"MessageRetentionPeriod", (stats->settings.ttl_ms + 999) / 1000},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        if (!rk_sqs_member_set(exchange, report, rows[i].name, number_text(rows[i].value)))
            return false;
    const struct rk_sqs_redrive policy = {stats->dead_topic,
                                          stats->settings.deliveries_max};
    return policy.target.size == 0 || policy.receives_max == 0 ||
           rk_sqs_member_set(exchange, report, "RedrivePolicy",
                             rk_sqs_redrive_print(exchange, policy));
}

static json_t *seconds_text(const json_t *definition, const char *key)
{
    return number_text((uint64_t)rk_sqs_member_number(definition, key) / 1000);
}

json_t *rk_sqs_settings_report(struct rk_sqs_exchange *exchange,
                               const struct rk_sqs_record *queue,
                               const struct rk_reply *info)
{
    /* The topic is missing during a deletion, and after data loss in Redis. */
    static const struct rk_topic_stats missing = {.settings.visibility_ms = 30000,
                                                  .settings.ttl_ms = 345600000};
    const json_t *stored = json_object_get(queue->value, "attributes");
    json_t *report = rk_sqs_keep(
        exchange,
        json_pack("{s:o,s:o,s:o}", "QueueArn", rk_sqs_queue_arn(exchange, queue->name),
                  "CreatedTimestamp", seconds_text(queue->value, "created_at"),
                  "LastModifiedTimestamp", seconds_text(queue->value, "modified_at")));
    if (report == NULL) {
        rk_sqs_respond(exchange, NULL);
        return NULL;
    }
    if (info != NULL && info->status != RK_OK && info->status != RK_ENOENT) {
        rk_sqs_fail_reply(exchange, info);
        return NULL;
    }
    for (const struct attribute *row = attributes; row < attributes + ATTRIBUTE_COUNT;
         row++) {
        const char *value = value_of(stored, row->name);
        if (value[0] == '\0' || !applies_to(row, queue->name) ||
            (info == NULL && (row->flags & OF_TOPIC) != 0))
            continue;
        if (!rk_sqs_member_set(exchange, report, row->name, json_string(value)))
            return NULL;
    }
    if (json_object_get(report, "KmsMasterKeyId") == NULL)
        (void)json_object_del(report, "KmsDataKeyReusePeriodSeconds");
    if (info == NULL) return report;
    const struct rk_topic_stats *stats =
        info->status == RK_OK ? info->topic_stats : &missing;
    return report_topic(exchange, report, stats) ? report : NULL;
}

const char *rk_sqs_settings_difference(const json_t *report, const json_t *changes)
{
    for (const struct attribute *row = attributes; row < attributes + ATTRIBUTE_COUNT;
         row++) {
        const char *wanted = json_string_value(json_object_get(changes, row->name));
        /* A report omits the reuse period of a queue without a key. */
        bool is_omitted = row->kind == NUMBER && json_object_get(report, row->name) == NULL;
        if (wanted != NULL && !is_omitted &&
            strcmp(wanted, value_of(report, row->name)) != 0)
            return row->name;
    }
    return NULL;
}
