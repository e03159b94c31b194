/* The actions on SNS subscriptions. topic.h explains how they are stored. */
#include "rukund/sqs/sns/actions.h"

#include "base/hash.h"
#include "rukund/sqs/messages/text.h"
#include "rukund/sqs/queues/names.h"
#include "rukund/sqs/sns/policy.h"
#include "rukund/sqs/sns/topic.h"
#include "rukund/sys/clock.h"
#include "state/routes.h"

enum {
    /* An entry without a native subscription may belong to a Subscribe in progress. */
    UNUSED_ENTRY_MS = 60000,
    ENDPOINT_SIZE_MAX = 256,
};

/* The ID is derived, so that concurrent requests for one subscription return the same ARN.
 */
static void id_of(char out[RK_SNS_UUID_SIZE], const struct rk_sns_topic *topic,
                  struct rk_slice queue)
{
    rk_sns_uuid(out,
                rk_hash_seeded(queue, rk_hash_seeded(topic->name, topic->created_index)));
}

static json_t *arn_of(const struct rk_sqs_exchange *exchange,
                      const struct rk_sns_topic *topic, struct rk_slice queue)
{
    char id[RK_SNS_UUID_SIZE];
    id_of(id, topic, queue);
    return json_sprintf("arn:aws:sns:%s:" RK_SQS_ACCOUNT ":%.*s:%s", exchange->region,
                        RK_SQS_PRINT(topic->name), id);
}

/* Splits at the first colon. Returns false if there is none. */
static bool split(struct rk_slice *left, struct rk_slice *right, struct rk_slice text)
{
    const uint8_t *colon = text.size != 0 ? memchr(text.data, ':', text.size) : NULL;
    if (colon == NULL) return false;
    *left = rk_slice_of(text.data, (size_t)(colon - text.data));
    *right = rk_slice_of(colon + 1, text.size - left->size - 1);
    return true;
}

static void open_by_arn(struct rk_sqs_exchange *exchange, enum rk_op permission,
                        rk_sns_step step)
{
    struct rk_slice resource, name, id;
    if (!rk_sns_arn_parse(&resource, exchange, "SubscriptionArn")) return;
    if (split(&name, &id, resource) && id.size == RK_SNS_UUID_SIZE - 1)
        rk_sns_open(exchange, name, permission, step);
    else
        (void)RK_SNS_INVALID(exchange, "SubscriptionId");
}

/* After open_by_arn: the subscriber with that ARN, or an empty slice. */
static struct rk_slice find_queue(const struct rk_sqs_exchange *exchange,
                                  const struct rk_sns_topic *topic)
{
    struct rk_slice arn = rk_sqs_member(exchange->input, "SubscriptionArn");
    char id[RK_SNS_UUID_SIZE];
    for (uint32_t i = 0; i < topic->routes.count; i++) {
        struct rk_slice queue = topic->routes.items[i].to;
        id_of(id, topic, queue);
        if (memcmp(arn.data + arn.size - strlen(id), id, strlen(id)) == 0 &&
            rk_sns_subscription(topic, queue) != NULL)
            return queue;
    }
    return RK_SLICE_EMPTY;
}

static bool is_named(struct rk_slice name, const char *text)
{
    return rk_slice_is_equal(name, rk_slice_of_string(text));
}

static bool set_policy(json_t *entry, struct rk_sqs_exchange *exchange, const char *context,
                       struct rk_slice text)
{
    struct rk_sns_policy_error error;
    if (text.size == 0 || is_named(text, "{}")) {
        (void)json_object_del(entry, "policy");
        return true;
    }
    if (!rk_sns_policy_check(text, &error))
        return RK_SNS_INVALID(exchange, "%sFilterPolicy: %s", context, error.text);
    return rk_sqs_add_member(entry, "policy", text) || rk_sns_no_memory(exchange);
}

/* Validates an attribute and sets it in the entry. `context` starts the error text. Returns
 * false after failing the exchange. */
static bool set_attribute(json_t *entry, struct rk_sqs_exchange *exchange,
                          const char *context, struct rk_slice name, const json_t *value)
{
    struct rk_slice text = rk_sqs_slice(value);
    if (is_named(name, "FilterPolicy")) return set_policy(entry, exchange, context, text);
    if (is_named(name, "RawMessageDelivery")) {
        bool is_raw = rk_sns_is_word(value, "true");
        if (!is_raw && !rk_sns_is_word(value, "false"))
            return RK_SNS_INVALID(
                exchange,
                "%sRawMessageDelivery: Invalid value [%.*s]. Must be true or false.",
                context, RK_SQS_QUOTE(text));
        return json_object_set_new(entry, "raw", json_boolean(is_raw)) == 0 ||
               rk_sns_no_memory(exchange);
    }
    if (is_named(name, "FilterPolicyScope")) {
        if (is_named(text, "MessageBody"))
            return RK_SNS_INVALID(
                exchange,
                "%sFilterPolicyScope: MessageBody is not supported. Filter "
                "on MessageAttributes instead.",
                context);
        return is_named(text, "MessageAttributes") ||
               RK_SNS_INVALID(
                   exchange,
                   "%sFilterPolicyScope: Invalid value [%.*s]. Please use either "
                   "MessageBody or MessageAttributes",
                   context, RK_SQS_QUOTE(text));
    }
    if (is_named(name, "RedrivePolicy") || is_named(name, "DeliveryPolicy") ||
        is_named(name, "ReplayPolicy") || is_named(name, "SubscriptionRoleArn"))
        return text.size == 0 || RK_SNS_INVALID(exchange, "%s%.*s is not supported",
                                                context, RK_SQS_QUOTE(name));
    return RK_SNS_INVALID(exchange, "AttributeName");
}

static bool set_attributes(json_t *entry, struct rk_sqs_exchange *exchange)
{
    json_t *given = json_object_get(exchange->input, "Attributes"), *value;
    const char *name;
    /* The scope goes first, because a policy for the body would get a misleading error. */
    value = json_object_get(given, "FilterPolicyScope");
    if (value != NULL && !set_attribute(entry, exchange, "Attributes Reason: ",
                                        RK_SLICE_LITERAL("FilterPolicyScope"), value))
        return false;
    json_object_foreach(given, name,
                        value) if (!set_attribute(entry, exchange, "Attributes Reason: ",
                                                  rk_slice_of_string(name),
                                                  value)) return false;
    return true;
}

/* The queue that the input's Endpoint names, or an empty slice. */
static struct rk_slice endpoint_of(const struct rk_sqs_exchange *exchange)
{
    struct rk_slice arn = rk_sqs_member(exchange->input, "Endpoint"), queue;
    bool is_valid = arn.size <= ENDPOINT_SIZE_MAX && rk_sqs_is_text(arn) &&
                    rk_sqs_queue_arn_parse(&queue, arn) && rk_sqs_name_is_valid(queue);
    return is_valid ? queue : RK_SLICE_EMPTY;
}

static bool check_endpoint(struct rk_sqs_exchange *exchange,
                           const struct rk_sns_topic *topic)
{
    struct rk_slice protocol = rk_sqs_member(exchange->input, "Protocol");
    struct rk_slice queue = endpoint_of(exchange);
    if (!is_named(protocol, "sqs"))
        return RK_SNS_INVALID(exchange,
                              "Protocol Reason: %.*s is not supported. Rukun delivers only "
                              "to the protocol sqs.",
                              RK_SQS_QUOTE(protocol));
    if (queue.size == 0) return RK_SNS_INVALID(exchange, "SQS endpoint ARN");
    if (!rk_sqs_allows(exchange, RK_OP_QUEUE_PUBLISH, queue))
        return rk_sns_deny(exchange, RK_OP_QUEUE_PUBLISH, queue);
    if (!topic->is_fifo && rk_sqs_name_is_fifo(queue))
        return RK_SNS_INVALID(exchange,
                              "Invalid parameter: Endpoint Reason: FIFO SQS Queues "
                              "can not be subscribed to standard SNS topics");
    if (topic->routes.count < RK_TOPIC_SUBSCRIPTIONS_MAX ||
        rk_sns_is_subscribed(topic, queue))
        return true;
    rk_sqs_fail(exchange, RK_SQS_E_SNS_SUBSCRIPTION_LIMIT_EXCEEDED,
                "A topic can have at most %d subscriptions.", RK_TOPIC_SUBSCRIPTIONS_MAX);
    return false;
}

static void on_withdrawn(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    if (reply->status == RK_OK)
        rk_sqs_fail(exchange, RK_SQS_E_SNS_NOT_FOUND, "Topic does not exist");
    else
        rk_sqs_fail_reply(exchange, reply);
}

/* If the entry is gone, a DeleteTopic has run since it was written, and may have finished
 * too early to see the native subscription. */
static void confirm(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    struct rk_slice queue = endpoint_of(exchange);
    if (rk_sns_subscription(topic, queue) != NULL) {
        rk_sqs_respond(
            exchange, json_pack("{so}", "SubscriptionArn", arn_of(exchange, topic, queue)));
        return;
    }
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_UNSUBSCRIBE);
    request.topic = topic->native;
    request.to = queue;
    rk_sqs_call_internal(exchange, &request, on_withdrawn);
}

static void on_subscribed(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    if (reply->status == RK_OK)
        rk_sns_reopen(exchange, confirm);
    else
        rk_sqs_fail_reply(exchange, reply);
}

/* Also runs for an existing subscription, whose route may not be installed yet. */
static void subscribe_natively(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_SUBSCRIBE);
    request.topic = topic->native;
    request.to = endpoint_of(exchange);
    request.force = true; /* an SNS topic never delivers messages itself */
    rk_sqs_call(exchange, &request, on_subscribed);
}

static void remove_unused_entries(struct rk_sns_topic *topic, json_int_t now)
{
    const char *queue;
    json_t *entry;
    void *next;
    json_object_foreach_safe(topic->subscriptions, next, queue, entry)
    {
        json_int_t created_at = json_integer_value(json_object_get(entry, "created_at"));
        if (created_at < now - UNUSED_ENTRY_MS &&
            !rk_sns_is_subscribed(topic, rk_slice_of_string(queue)))
            (void)json_object_del(topic->subscriptions, queue);
    }
}

static void subscribe(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    if (!check_endpoint(exchange, topic)) return;
    struct rk_slice queue = endpoint_of(exchange);
    json_int_t now = (json_int_t)rk_clock_read_ms(CLOCK_REALTIME);
    json_t *old =
        rk_sns_is_subscribed(topic, queue) ? rk_sns_subscription(topic, queue) : NULL;
    json_t *entry = rk_sqs_keep(
        exchange,
        old != NULL ? json_copy(old)
                    : json_pack("{sO sb ss sI}", "endpoint",
                                json_object_get(exchange->input, "Endpoint"), "raw", false,
                                "principal", exchange->token_name, "created_at", now));
    if (!set_attributes(entry, exchange)) return;
    if (entry == NULL) {
        rk_sqs_respond(exchange, NULL);
    } else if (old == NULL) {
        remove_unused_entries(topic, now);
        if (json_object_setn(topic->subscriptions, (const char *)queue.data, queue.size,
                             entry) == 0)
            rk_sns_store(exchange, subscribe_natively);
        else
            rk_sqs_respond(exchange, NULL);
    } else if (json_equal(old, entry)) {
        subscribe_natively(exchange, topic);
    } else {
        (void)RK_SNS_INVALID(
            exchange,
            "Attributes Reason: Subscription already exists with different attributes");
    }
}

void rk_sns_subscribe(struct rk_sqs_exchange *exchange)
{
    rk_sns_open_existing(exchange, "TopicArn", RK_OP_QUEUE_SUBSCRIBE, subscribe);
}

static void on_unsubscribed(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    if (reply->status == RK_OK)
        rk_sqs_respond(exchange, json_object());
    else
        rk_sqs_fail_reply(exchange, reply);
}

static void unsubscribe(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_UNSUBSCRIBE);
    request.topic = topic->native;
    request.to = find_queue(exchange, topic);
    if (request.to.size != 0)
        rk_sqs_call(exchange, &request, on_unsubscribed);
    else if (rk_sqs_charge(exchange))
        rk_sns_finish(exchange, topic);
}

void rk_sns_unsubscribe(struct rk_sqs_exchange *exchange)
{
    open_by_arn(exchange, RK_OP_QUEUE_UNSUBSCRIBE, unsubscribe);
}

/* The members that listings and attributes have in common. */
static json_t *describe(const struct rk_sqs_exchange *exchange,
                        const struct rk_sns_topic *topic, struct rk_slice queue)
{
    return json_pack("{so ss ss sO so}", "SubscriptionArn", arn_of(exchange, topic, queue),
                     "Owner", RK_SQS_ACCOUNT, "Protocol", "sqs", "Endpoint",
                     json_object_get(rk_sns_subscription(topic, queue), "endpoint"),
                     "TopicArn", rk_sns_topic_arn(exchange, topic->name));
}

static bool require_queue(struct rk_slice *out, struct rk_sqs_exchange *exchange,
                          const struct rk_sns_topic *topic)
{
    *out = find_queue(exchange, topic);
    if (out->size == 0)
        rk_sqs_fail(exchange, RK_SQS_E_SNS_NOT_FOUND, "Subscription does not exist");
    return out->size != 0;
}

static void report_attributes(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    struct rk_slice queue;
    if (!require_queue(&queue, exchange, topic)) return;
    const json_t *entry = rk_sns_subscription(topic, queue);
    json_t *policy = json_object_get(entry, "policy");
    struct rk_slice principal = rk_sqs_member(entry, "principal");
    json_t *all = rk_sqs_keep(
        exchange, json_pack("{ss ss ss so sO* ss*}", "ConfirmationWasAuthenticated", "true",
                            "PendingConfirmation", "false", "RawMessageDelivery",
                            json_is_true(json_object_get(entry, "raw")) ? "true" : "false",
                            "SubscriptionPrincipal",
                            json_sprintf("arn:aws:iam::" RK_SQS_ACCOUNT ":%s%.*s",
                                         principal.size != 0 ? "user/" : "root",
                                         RK_SQS_QUOTE(principal)),
                            "FilterPolicy", policy, "FilterPolicyScope",
                            policy != NULL ? "MessageAttributes" : NULL));
    rk_sqs_respond(exchange,
                   json_object_update_new(all, describe(exchange, topic, queue)) == 0
                       ? json_pack("{sO}", "Attributes", all)
                       : NULL);
}

void rk_sns_get_subscription_attributes(struct rk_sqs_exchange *exchange)
{
    if (rk_sqs_charge(exchange))
        open_by_arn(exchange, RK_OP_QUEUE_SUBSCRIPTIONS, report_attributes);
}

static void change_attribute(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    struct rk_slice queue;
    if (!require_queue(&queue, exchange, topic)) return;
    if (!rk_sqs_allows(exchange, RK_OP_QUEUE_PUBLISH, queue)) {
        rk_sqs_fail(exchange, RK_SQS_E_SNS_AUTHORIZATION_ERROR,
                    "%s needs the permission queue.publish on the subscribed queue.",
                    exchange->action);
    } else if (set_attribute(rk_sns_subscription(topic, queue), exchange, "",
                             rk_sqs_member(exchange->input, "AttributeName"),
                             json_object_get(exchange->input, "AttributeValue"))) {
        /* First, because no step runs after the client disconnects. */
        rk_sqs_audit(exchange, RK_OP_QUEUE_SUBSCRIBE, topic->native);
        rk_sns_store(exchange, rk_sns_finish);
    }
}

void rk_sns_set_subscription_attributes(struct rk_sqs_exchange *exchange)
{
    if (rk_sqs_charge(exchange))
        open_by_arn(exchange, RK_OP_QUEUE_SUBSCRIBE, change_attribute);
}

/* A page of subscriptions. NextToken is "topic:queue" of its last one. */
struct page {
    json_t *output;
    struct rk_slice topic, queue; /* the last one so far */
    bool is_full;
};

/* These two return false after failing the exchange. */
static bool begin_page(struct page *out, struct rk_sqs_exchange *exchange)
{
    struct rk_slice token = rk_sqs_member(exchange->input, "NextToken");
    *out =
        (struct page){.output = rk_sqs_keep(exchange, json_pack("{s[]}", "Subscriptions"))};
    if (out->output == NULL) return rk_sns_no_memory(exchange);
    return token.size == 0 ||
           (split(&out->topic, &out->queue, token) && rk_sns_is_name(out->topic)) ||
           RK_SNS_INVALID(exchange, "NextToken");
}

static bool fill_page(struct page *page, struct rk_sqs_exchange *exchange,
                      const struct rk_sns_topic *topic)
{
    json_t *list = json_object_get(page->output, "Subscriptions");
    for (uint32_t i = 0; i < topic->routes.count; i++) {
        struct rk_slice queue = topic->routes.items[i].to;
        if (rk_sns_subscription(topic, queue) == NULL ||
            (rk_slice_is_equal(topic->name, page->topic) &&
             rk_slice_compare(queue, page->queue) <= 0))
            continue;
        if (json_array_size(list) == RK_SNS_PAGE_MAX) {
            page->is_full = true;
            json_t *token = json_sprintf("%.*s:%.*s", RK_SQS_PRINT(page->topic),
                                         RK_SQS_PRINT(page->queue));
            return json_object_set_new(page->output, "NextToken", token) == 0 ||
                   rk_sns_no_memory(exchange);
        }
        if (json_array_append_new(list, describe(exchange, topic, queue)) != 0)
            return rk_sns_no_memory(exchange);
        page->topic = topic->name;
        page->queue = queue;
    }
    return true;
}

static void list_of_topic(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    struct page page;
    if (begin_page(&page, exchange) && fill_page(&page, exchange, topic))
        rk_sqs_respond(exchange, json_incref(page.output));
}

void rk_sns_list_subscriptions_by_topic(struct rk_sqs_exchange *exchange)
{
    if (rk_sqs_charge(exchange))
        rk_sns_open_existing(exchange, "TopicArn", RK_OP_QUEUE_SUBSCRIPTIONS,
                             list_of_topic);
}

static void list_all(struct rk_sqs_exchange *exchange)
{
    const struct rk_machine *machine = rk_sqs_machine(exchange->node);
    const enum rk_definition_kind kind = RK_DEFINITION_SNS_TOPIC;
    struct page page;
    if (!begin_page(&page, exchange)) return;
    struct rk_slice start = RK_SLICE_EMPTY;
    if (page.topic.size != 0 &&
        (start = rk_sns_native_name(exchange, page.topic)).size == 0) {
        rk_sqs_respond(exchange, NULL);
        return;
    }
    const struct rk_definition *at =
        start.size != 0 ? rk_definition_find(machine, kind, start) : NULL;
    if (at == NULL) at = rk_definition_next(machine, kind, RK_SLICE_EMPTY, start);
    for (; at != NULL && !page.is_full;
         at = rk_definition_next(machine, kind, RK_SLICE_EMPTY, at->topic)) {
        struct rk_routes_view routes;
        struct rk_sns_topic topic;
        if (!rk_machine_routes_find(machine, at->topic, &routes) ||
            !rk_sqs_allows(exchange, RK_OP_QUEUE_SUBSCRIPTIONS, at->topic))
            continue;
        if (!rk_sns_load(&topic, exchange, rk_sns_name_of(at)) ||
            !fill_page(&page, exchange, &topic))
            return;
    }
    rk_sqs_respond(exchange, json_incref(page.output));
}

void rk_sns_list_subscriptions(struct rk_sqs_exchange *exchange)
{
    if (rk_sqs_charge(exchange)) rk_sqs_sync(exchange, list_all);
}
