/* The actions on SNS topics, their attributes and their tags. */
#include "rukund/sqs/sns/actions.h"

#include "rukund/sqs/messages/text.h"
#include "rukund/sqs/sns/topic.h"

enum {
    DEDUPLICATION_MS = 300000,
    ATTRIBUTE_SIZE_MAX = 30720,
    MESSAGE_SIZE_MIN = 1024,
    MESSAGE_SIZE_MAX = 1048576,
    TAGS_MAX = 50,
    TAG_KEY_SIZE_MAX = 4 * 128, /* SNS counts characters */
    TAG_VALUE_SIZE_MAX = 4 * 256,
};

#define MESSAGE_SIZE         "MaximumMessageSize"
#define MESSAGE_SIZE_DEFAULT "262144"

/* Only the first four have an effect. The others are stored. */
static const struct attribute {
    const char *name;
    bool is_fifo_only;
    const char *initial, *other; /* its only values, unless `other` is NULL */
} attributes[] = {
    {"FifoTopic", false, "false", "true"},
    {"ContentBasedDeduplication", true, "false", "true"},
    {"FifoThroughputScope", true, "Topic", "MessageGroup"},
    {MESSAGE_SIZE, false, MESSAGE_SIZE_DEFAULT, NULL},
    {"DisplayName", false, NULL, NULL},
    {"Policy", false, NULL, NULL},
    {"DeliveryPolicy", false, NULL, NULL},
    {"KmsMasterKeyId", false, NULL, NULL},
    {"SignatureVersion", false, "1", "2"},
    {"TracingConfig", false, "PassThrough", "Active"},
    /* Terraform sets the sample rates of every topic that it creates. */
    {"ApplicationSuccessFeedbackSampleRate", false, NULL, NULL},
    {"ApplicationSuccessFeedbackRoleArn", false, NULL, NULL},
    {"ApplicationFailureFeedbackRoleArn", false, NULL, NULL},
    {"FirehoseSuccessFeedbackSampleRate", false, NULL, NULL},
    {"FirehoseSuccessFeedbackRoleArn", false, NULL, NULL},
    {"FirehoseFailureFeedbackRoleArn", false, NULL, NULL},
    {"HTTPSuccessFeedbackSampleRate", false, NULL, NULL},
    {"HTTPSuccessFeedbackRoleArn", false, NULL, NULL},
    {"HTTPFailureFeedbackRoleArn", false, NULL, NULL},
    {"LambdaSuccessFeedbackSampleRate", false, NULL, NULL},
    {"LambdaSuccessFeedbackRoleArn", false, NULL, NULL},
    {"LambdaFailureFeedbackRoleArn", false, NULL, NULL},
    {"SQSSuccessFeedbackSampleRate", false, NULL, NULL},
    {"SQSSuccessFeedbackRoleArn", false, NULL, NULL},
    {"SQSFailureFeedbackRoleArn", false, NULL, NULL},
};

static const struct attribute *find_attribute(struct rk_slice name)
{
    for (size_t i = 0; i < sizeof(attributes) / sizeof(*attributes); i++)
        if (rk_slice_is_equal(name, rk_slice_of_string(attributes[i].name)))
            return &attributes[i];
    return NULL;
}

/* 0 if the text is not a valid size. */
static size_t message_size_of(struct rk_slice text)
{
    size_t size = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || size > MESSAGE_SIZE_MAX) return 0;
        size = size * 10 + (size_t)(text.data[i] - '0');
    }
    return size >= MESSAGE_SIZE_MIN && size <= MESSAGE_SIZE_MAX ? size : 0;
}

size_t rk_sns_size_max(const struct rk_sqs_exchange *exchange)
{
    struct rk_slice text = rk_sqs_member(rk_sns_opened(exchange)->attributes, MESSAGE_SIZE);
    size_t size =
        message_size_of(text.size != 0 ? text : RK_SLICE_LITERAL(MESSAGE_SIZE_DEFAULT));
    uint64_t node_max = exchange->services->config->max_value_bytes;
    return size < node_max ? size : (size_t)node_max;
}

/* Rukun does not evaluate policies, so it must not accept one that denies access. */
static bool check_policy(struct rk_sqs_exchange *exchange, struct rk_slice text)
{
    json_t *policy = rk_sqs_keep(exchange, json_loadb((const char *)text.data, text.size,
                                                      JSON_REJECT_DUPLICATES, NULL));
    if (!json_is_object(policy)) return RK_SNS_INVALID(exchange, "Policy Error: null");
    const json_t *statements = json_object_get(policy, "Statement");
    bool allows = json_is_array(statements) ||
                  rk_sns_is_word(json_object_get(statements, "Effect"), "Allow");
    for (size_t i = 0; i < json_array_size(statements); i++)
        allows &= rk_sns_is_word(json_object_get(json_array_get(statements, i), "Effect"),
                                 "Allow");
    return allows ||
           RK_SNS_INVALID(exchange, "Policy Reason: Rukun does not enforce IAM policies, "
                                    "so the Effect of every statement must be Allow. "
                                    "Restrict access with tokens and roles.");
}

/* Validates an attribute and sets it in `out`. Returns false after failing the exchange. */
static bool set_attribute(json_t *out, struct rk_sqs_exchange *exchange,
                          struct rk_slice name, const json_t *value)
{
    const struct attribute *attribute = find_attribute(name);
    struct rk_slice text = value != NULL ? rk_sqs_slice(value) : RK_SLICE_LITERAL("");
    if (attribute == NULL)
        return RK_SNS_INVALID(exchange, "AttributeName Reason: %.*s is not supported",
                              RK_SQS_QUOTE(name));
    if (attribute->is_fifo_only && !rk_sns_opened(exchange)->is_fifo)
        return RK_SNS_INVALID(exchange,
                              "Attributes Reason: %s is only valid for FIFO topics",
                              attribute->name);
    if (strcmp(attribute->name, MESSAGE_SIZE) == 0 && message_size_of(text) == 0)
        return RK_SNS_INVALID(
            exchange, "%s: Invalid value [%.*s]. Must be an integer from %d to %d.",
            MESSAGE_SIZE, RK_SQS_QUOTE(text), MESSAGE_SIZE_MIN, MESSAGE_SIZE_MAX);
    if (attribute->other != NULL) {
        bool is_other = rk_sns_is_word(value, attribute->other);
        if (!is_other && !rk_sns_is_word(value, attribute->initial))
            return RK_SNS_INVALID(exchange, "%s: Invalid value [%.*s]. Must be %s or %s.",
                                  attribute->name, RK_SQS_QUOTE(text), attribute->other,
                                  attribute->initial);
        text = rk_slice_of_string(is_other ? attribute->other : attribute->initial);
    }
    if (text.size > ATTRIBUTE_SIZE_MAX || !rk_sqs_is_text(text))
        return RK_SNS_INVALID(exchange, "%s", attribute->name);
    if (strcmp(attribute->name, "KmsMasterKeyId") == 0 && text.size != 0)
        return RK_SNS_INVALID(exchange, "KmsMasterKeyId Reason: " RK_SQS_NO_ENCRYPTION);
    if (strcmp(attribute->name, "Policy") == 0 && text.size != 0 &&
        !check_policy(exchange, text))
        return false;
    return rk_sqs_add_member(out, attribute->name, text) || rk_sns_no_memory(exchange);
}

/* Adds the input's Tags to `out`. Returns false after failing the exchange. */
static bool add_tags(json_t *out, struct rk_sqs_exchange *exchange)
{
    const json_t *tags = json_object_get(exchange->input, "Tags");
    for (size_t i = 0; i < json_array_size(tags) && json_object_size(out) <= TAGS_MAX;
         i++) {
        struct rk_slice key = rk_sqs_member(json_array_get(tags, i), "Key");
        struct rk_slice value = rk_sqs_member(json_array_get(tags, i), "Value");
        if (key.size == 0 || key.size > TAG_KEY_SIZE_MAX || !rk_sqs_is_text(key) ||
            value.size > TAG_VALUE_SIZE_MAX || !rk_sqs_is_text(value))
            return RK_SNS_INVALID(exchange, "Tags Reason: The tag %.*s is not valid",
                                  RK_SQS_QUOTE(key));
        for (size_t j = 0; j < i; j++)
            if (rk_slice_is_equal(key, rk_sqs_member(json_array_get(tags, j), "Key")))
                return RK_SNS_INVALID(exchange, "Duplicated keys are not allowed.");
        if (!rk_sqs_add_member(out, (const char *)key.data,
                               value.data != NULL ? value : RK_SLICE_LITERAL("")))
            return rk_sns_no_memory(exchange);
    }
    if (json_object_size(out) <= TAGS_MAX) return true;
    rk_sqs_fail(exchange, RK_SQS_E_SNS_TAG_LIMIT_EXCEEDED,
                "Could not complete request: tag quota of per resource exceeded");
    return false;
}

static void respond_with_arn(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    rk_sqs_respond(exchange,
                   json_pack("{so}", "TopicArn", rk_sns_topic_arn(exchange, topic->name)));
}

static void on_configured(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    if (reply->status != RK_OK)
        rk_sqs_fail_reply(exchange, reply);
    else if (strcmp(exchange->action, "CreateTopic") == 0)
        rk_sns_store(exchange, respond_with_arn);
    else
        rk_sns_store(exchange, rk_sns_finish);
}

/* queue.configure also subjects the change to the caller's limits and to the audit log. */
static void save(struct rk_sqs_exchange *exchange, const struct rk_sns_topic *topic)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_CONFIGURE);
    request.topic = topic->native;
    request.dedup_ms = DEDUPLICATION_MS;
    RK_SET(&request, DEDUP_MS);
    rk_sqs_call(exchange, &request, on_configured);
}

static bool check_same(struct rk_sqs_exchange *exchange, const struct rk_sns_topic *topic,
                       json_t *wanted, json_t *tags)
{
    const char *name;
    json_t *value;
    json_object_foreach(wanted, name, value)
    {
        const json_t *stored = json_object_get(topic->attributes, name);
        const char *initial = find_attribute(rk_slice_of_string(name))->initial;
        if (stored != NULL ? !json_equal(stored, value)
                           : !rk_sns_is_word(value, initial != NULL ? initial : ""))
            return RK_SNS_INVALID(
                exchange,
                "Attributes Reason: Topic already exists with different attributes");
    }
    json_object_foreach(
        tags, name,
        value) if (!json_equal(json_object_get(topic->tags, name),
                               value)) return RK_SNS_INVALID(exchange,
                                                             "Tags Reason: Topic already "
                                                             "exists with different tags");
    return true;
}

static void create(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    bool is_new = topic->version == 0;
    json_t *wanted = is_new ? topic->attributes : rk_sqs_keep(exchange, json_object());
    json_t *tags = is_new ? topic->tags : rk_sqs_keep(exchange, json_object());
    json_t *given = json_object_get(exchange->input, "Attributes"), *value;
    const char *name;
    json_object_foreach(given, name,
                        value) if (!set_attribute(wanted, exchange,
                                                  rk_slice_of_string(name), value)) return;
    if (!add_tags(tags, exchange)) return;
    bool wants_fifo = rk_sns_is_word(json_object_get(wanted, "FifoTopic"), "true");
    if (wants_fifo != topic->is_fifo && (is_new || wants_fifo)) {
        (void)RK_SNS_INVALID(exchange, "Topic Name");
    } else if (!is_new) {
        if (check_same(exchange, topic, wanted, tags) && rk_sqs_charge(exchange))
            respond_with_arn(exchange, topic);
    } else {
        if (!topic->is_fifo) (void)json_object_del(wanted, "FifoTopic");
        save(exchange, topic);
    }
}

void rk_sns_create_topic(struct rk_sqs_exchange *exchange)
{
    struct rk_slice name = rk_sqs_member(exchange->input, "Name");
    if (!rk_sns_is_name(name))
        (void)RK_SNS_INVALID(exchange, "Topic Name");
    else if (rk_sqs_member(exchange->input, "DataProtectionPolicy").size != 0)
        (void)RK_SNS_INVALID(exchange, "DataProtectionPolicy is not supported");
    else
        rk_sns_open(exchange, name, RK_OP_QUEUE_CONFIGURE, create);
}

static void remove_next(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic);

/* Removes subscriptions that were added during the deletion, unless there is a new topic.
 */
static void remove_late_ones(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    (topic->version == 0 ? remove_next : rk_sns_finish)(exchange, topic);
}

static void on_dropped(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    if (reply->status == RK_OK || reply->status == RK_ENOENT)
        rk_sns_reopen(exchange, remove_late_ones);
    else
        rk_sqs_fail_reply(exchange, reply);
}

static void on_removed(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    if (reply->status == RK_OK)
        remove_next(exchange, rk_sns_opened(exchange));
    else
        rk_sqs_fail_reply(exchange, reply);
}

/* queue.drop keeps subscriptions. They go first, so that a retry still finds the topic. */
static void remove_next(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    struct rk_request request;
    bool has_routes = topic->routes.count != 0;
    rk_request_init(&request, has_routes ? RK_OP_QUEUE_UNSUBSCRIBE : RK_OP_QUEUE_DROP);
    request.topic = topic->native;
    if (has_routes) {
        request.to = topic->routes.items[--topic->routes.count].to;
        rk_sqs_call_internal(exchange, &request, on_removed);
    } else if (topic->version != 0) {
        rk_sqs_call(exchange, &request, on_dropped);
    } else {
        rk_sns_finish(exchange, topic);
    }
}

static void delete_topic(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    (topic->version != 0 ? remove_next : rk_sns_finish)(exchange, topic);
}

void rk_sns_delete_topic(struct rk_sqs_exchange *exchange)
{
    struct rk_slice name;
    if (rk_sns_arn_parse(&name, exchange, "TopicArn") && rk_sqs_charge(exchange))
        rk_sns_open(exchange, name, RK_OP_QUEUE_DROP, delete_topic);
}

/* NextToken is the name of the last topic of a page. */
static void list_topics(struct rk_sqs_exchange *exchange)
{
    const struct rk_machine *machine = rk_sqs_machine(exchange->node);
    const struct rk_definition *at, *last = NULL;
    struct rk_slice after = rk_sqs_member(exchange->input, "NextToken");
    json_t *output = rk_sqs_keep(exchange, json_pack("{s[]}", "Topics"));
    json_t *topics = json_object_get(output, "Topics");
    bool is_ok = after.size == 0 || (after = rk_sns_native_name(exchange, after)).size != 0;
    for (; is_ok && (at = rk_definition_next(machine, RK_DEFINITION_SNS_TOPIC,
                                             RK_SLICE_EMPTY, after)) != NULL;
         after = at->topic) {
        if (!rk_sqs_allows(exchange, RK_OP_QUEUE_INFO, at->topic) &&
            !rk_sqs_allows(exchange, RK_OP_QUEUE_PUBLISH, at->topic))
            continue;
        if (last != NULL && json_array_size(topics) == RK_SNS_PAGE_MAX) {
            is_ok = rk_sqs_add_member(output, "NextToken", rk_sns_name_of(last));
            break;
        }
        last = at;
        json_t *arn = rk_sns_topic_arn(exchange, rk_sns_name_of(at));
        is_ok = json_array_append_new(topics, json_pack("{so}", "TopicArn", arn)) == 0;
    }
    rk_sqs_respond(exchange, is_ok ? json_incref(output) : NULL);
}

void rk_sns_list_topics(struct rk_sqs_exchange *exchange)
{
    if (rk_sqs_charge(exchange)) rk_sqs_sync(exchange, list_topics);
}

static void report_attributes(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    unsigned count = 0;
    for (uint32_t i = 0; i < topic->routes.count; i++)
        count += rk_sns_subscription(topic, topic->routes.items[i].to) != NULL;
    json_t *all = rk_sqs_keep(
        exchange,
        json_pack("{so ss ss so ss ss ss ss*}", "TopicArn",
                  rk_sns_topic_arn(exchange, topic->name), "Owner", RK_SQS_ACCOUNT,
                  "DisplayName", "", "SubscriptionsConfirmed", json_sprintf("%u", count),
                  "SubscriptionsPending", "0", "SubscriptionsDeleted", "0", "Policy",
                  "{\"Version\":\"2008-10-17\",\"Statement\":[]}",
                  "ContentBasedDeduplication", topic->is_fifo ? "false" : NULL));
    rk_sqs_respond(exchange, json_object_update(all, topic->attributes) == 0
                                 ? json_pack("{sO}", "Attributes", all)
                                 : NULL);
}

void rk_sns_get_topic_attributes(struct rk_sqs_exchange *exchange)
{
    if (rk_sqs_charge(exchange))
        rk_sns_open_existing(exchange, "TopicArn", RK_OP_QUEUE_INFO, report_attributes);
}

static void change_attribute(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    struct rk_slice name = rk_sqs_member(exchange->input, "AttributeName");
    if (rk_slice_is_equal(name, RK_SLICE_LITERAL("FifoTopic")))
        (void)RK_SNS_INVALID(exchange, "AttributeName");
    else if (set_attribute(topic->attributes, exchange, name,
                           json_object_get(exchange->input, "AttributeValue")))
        save(exchange, topic);
}

void rk_sns_set_topic_attributes(struct rk_sqs_exchange *exchange)
{
    rk_sns_open_existing(exchange, "TopicArn", RK_OP_QUEUE_CONFIGURE, change_attribute);
}

static void tag(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    if (add_tags(topic->tags, exchange)) save(exchange, topic);
}

void rk_sns_tag_resource(struct rk_sqs_exchange *exchange)
{
    rk_sns_open_existing(exchange, "ResourceArn", RK_OP_QUEUE_CONFIGURE, tag);
}

static void untag(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    const json_t *keys = json_object_get(exchange->input, "TagKeys");
    for (size_t i = 0; i < json_array_size(keys); i++)
        (void)json_object_del(topic->tags, json_string_value(json_array_get(keys, i)));
    save(exchange, topic);
}

void rk_sns_untag_resource(struct rk_sqs_exchange *exchange)
{
    rk_sns_open_existing(exchange, "ResourceArn", RK_OP_QUEUE_CONFIGURE, untag);
}

static void report_tags(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    json_t *tags = rk_sqs_keep(exchange, json_array()), *value;
    const char *key;
    bool is_ok = true;
    json_object_foreach(topic->tags, key, value) is_ok &=
        json_array_append_new(tags, json_pack("{sssO}", "Key", key, "Value", value)) == 0;
    rk_sqs_respond(exchange, is_ok ? json_pack("{sO}", "Tags", tags) : NULL);
}

void rk_sns_list_tags_for_resource(struct rk_sqs_exchange *exchange)
{
    if (rk_sqs_charge(exchange))
        rk_sns_open_existing(exchange, "ResourceArn", RK_OP_QUEUE_INFO, report_tags);
}
