/* Publish and PublishBatch.
 *
 * Subscribers differ in what they need: the raw message or the envelope, an ordering group
 * or a tenant, and their queue's delay. Each combination is a variant. A notification
 * becomes one native message per variant, whose RK_HEADER_DESTINATIONS lists the
 * subscribers that passed their filter policy. One queue.publish writes all of them
 * atomically. */
#include "rukund/sqs/sns/actions.h"

#include "base/hash.h"
#include "base/random.h"
#include "rukund/sqs/messages/message.h"
#include "rukund/sqs/messages/text.h"
#include "rukund/sqs/queues/names.h"
#include "rukund/sqs/queues/queue.h"
#include "rukund/sqs/sns/notification.h"
#include "rukund/sqs/sns/policy.h"
#include "rukund/sys/clock.h"

#include <stdio.h>

enum { BATCH_MAX = 10, ENTRY_ID_SIZE_MAX = 80, TRACE_SIZE_MAX = 4096 };

struct variant {
    bool is_raw, is_ordered;
    uint32_t delay_s;
};

struct subscriber {
    struct rk_slice name;
    uint32_t variant;
    json_t *policy; /* or NULL */
};

struct publish {
    const json_t *entries; /* NULL for Publish */
    struct rk_sns_notification notifications[BATCH_MAX];
    uint32_t count;
    struct subscriber *subscribers;
    struct variant *variants;
    uint32_t subscriber_count, variant_count;
    bool has_policies;
};

static uint32_t add_variant(struct publish *publish, struct variant variant)
{
    for (uint32_t i = 0; i < publish->variant_count; i++) {
        const struct variant *at = &publish->variants[i];
        if (at->is_raw == variant.is_raw && at->is_ordered == variant.is_ordered &&
            at->delay_s == variant.delay_s)
            return i;
    }
    publish->variants[publish->variant_count] = variant;
    return publish->variant_count++;
}

/* A deleted queue keeps its subscription but gets no copies, as in Amazon SNS. A subscriber
 * that was added through the native API gets the raw message. False: out of memory. */
static bool find_subscribers(struct publish *publish, struct rk_sqs_exchange *exchange,
                             const struct rk_sns_topic *topic)
{
    size_t count = topic->routes.count + 1;
    publish->subscribers =
        rk_arena_calloc(&exchange->arena, count, sizeof(struct subscriber));
    publish->variants = rk_arena_calloc(&exchange->arena, count, sizeof(struct variant));
    if (publish->subscribers == NULL || publish->variants == NULL) return false;
    for (uint32_t i = 0; i < topic->routes.count; i++) {
        struct subscriber subscriber = {.name = topic->routes.items[i].to};
        const json_t *entry = rk_sns_subscription(topic, subscriber.name);
        struct variant variant = {.is_raw = entry == NULL ||
                                            json_is_true(json_object_get(entry, "raw")),
                                  .is_ordered = topic->is_fifo};
        struct rk_sqs_queue queue;
        if (rk_sqs_queue_find(&queue, exchange, subscriber.name)) {
            variant.is_ordered = queue.is_fifo;
            variant.delay_s = queue.delay_s;
        } else if (entry != NULL) {
            continue;
        }
        const char *policy = json_string_value(json_object_get(entry, "policy"));
        if (policy != NULL) {
            subscriber.policy = rk_sqs_keep(exchange, json_loads(policy, 0, NULL));
            if (subscriber.policy == NULL) return false;
            publish->has_policies = true;
        }
        subscriber.variant = add_variant(publish, variant);
        publish->subscribers[publish->subscriber_count++] = subscriber;
    }
    return true;
}

/* Moves the text to the arena. False: out of memory. */
static bool take_text(struct rk_slice *out, struct rk_buf *text, struct rk_arena *arena)
{
    *out =
        text->size != 0 ? rk_arena_copy(arena, rk_buf_slice(text)) : RK_SLICE_LITERAL("");
    bool is_ok = rk_buf_check(text) == RK_OK && out->data != NULL;
    rk_buf_fini(text);
    return is_ok;
}

static bool list_destinations(struct rk_slice *out, struct rk_arena *arena,
                              const struct publish *publish, uint32_t variant,
                              const json_t *attributes)
{
    struct rk_buf list;
    rk_buf_init(&list);
    for (uint32_t i = 0; i < publish->subscriber_count; i++) {
        const struct subscriber *at = &publish->subscribers[i];
        if (at->variant == variant &&
            (at->policy == NULL || rk_sns_policy_matches(at->policy, attributes)))
            rk_destinations_add(&list, at->name);
    }
    return take_text(out, &list, arena);
}

/* Each variant is deduplicated by itself. Valid IDs have no spaces. */
static bool print_publish_id(struct rk_slice *out, struct rk_arena *arena,
                             const struct rk_sns_topic *topic,
                             const struct rk_sns_notification *notification,
                             struct variant variant)
{
    struct rk_buf id;
    rk_buf_init(&id);
    rk_buf_printf(&id, "%llu %d %d %u ", (unsigned long long)topic->created_index,
                  variant.is_raw, variant.is_ordered, variant.delay_s);
    if (rk_sns_is_word(json_object_get(topic->attributes, "FifoThroughputScope"),
                       "MessageGroup"))
        rk_buf_append_slice(&id, notification->group);
    rk_buf_u8(&id, ' ');
    rk_buf_append_slice(&id, notification->deduplication_id);
    return take_text(out, &id, arena);
}

/* A message without destinations is discarded, so it needs no body. */
static bool build_message(struct rk_message_in *out, struct rk_sqs_exchange *exchange,
                          const struct rk_sns_notification *notification,
                          struct variant variant, struct rk_slice destinations)
{
    const struct rk_sns_topic *topic = rk_sns_opened(exchange);
    const struct rk_sqs_attributes none = {.count = 0};
    struct rk_arena *arena = &exchange->arena;
    struct rk_slice body = destinations.size == 0 ? RK_SLICE_LITERAL("")
                           : variant.is_raw
                               ? rk_sqs_slice(notification->message)
                               : rk_sns_envelope(exchange, topic, notification);
    *out = (struct rk_message_in){.delay_ms = UINT64_C(1000) * variant.delay_s};
    if (body.data == NULL || rk_sqs_body_encode(&out->data, body, arena) != RK_OK ||
        rk_sqs_attributes_to_headers(&out->headers,
                                     variant.is_raw ? &notification->attributes : &none,
                                     arena) != RK_OK)
        return false;
    if (variant.is_ordered)
        out->group = notification->group;
    else if (!topic->is_fifo)
        out->tenant = notification->group;
    struct rk_slice trace = exchange->trace_id;
    if (trace.size != 0 && trace.size <= TRACE_SIZE_MAX && rk_sqs_is_text(trace))
        out->headers.items[out->headers.count++] =
            (struct rk_header){RK_SLICE_LITERAL(RK_SQS_HEADER_TRACE), trace};
    if (variant.is_ordered && topic->is_fifo)
        out->headers.items[out->headers.count++] =
            (struct rk_header){RK_SLICE_LITERAL(RK_SQS_HEADER_DEDUPLICATION_ID),
                               notification->deduplication_id};
    out->headers.items[out->headers.count++] =
        (struct rk_header){RK_SLICE_LITERAL(RK_HEADER_DESTINATIONS), destinations};
    return !topic->is_fifo ||
           print_publish_id(&out->publish_id, arena, topic, notification, variant);
}

/* Variants without destinations are left out, except to record a deduplication ID, or to
 * count a notification that matches no subscription as unrouted. False: out of memory. */
static bool add_messages(struct rk_request *request, struct rk_sqs_exchange *exchange,
                         const struct publish *publish,
                         const struct rk_sns_notification *notification)
{
    uint32_t first = request->message_count;
    json_t *attributes = NULL;
    if (publish->has_policies) {
        attributes = rk_sqs_keep(exchange, rk_sns_policy_input(&notification->attributes));
        if (attributes == NULL) return false;
    }
    for (uint32_t i = 0; i < publish->variant_count; i++) {
        struct rk_slice destinations;
        if (!list_destinations(&destinations, &exchange->arena, publish, i, attributes))
            return false;
        bool is_unrouted =
            i + 1 == publish->variant_count && request->message_count == first;
        if (destinations.size == 0 && !is_unrouted && !rk_sns_opened(exchange)->is_fifo)
            continue;
        if (!build_message(&request->messages[request->message_count++], exchange,
                           notification, publish->variants[i], destinations))
            return false;
    }
    return true;
}

/* The envelope needs the IDs before the publish. They derive from the request ID, so that
 * an SDK's retry returns the MessageId that the subscribers got. */
static void assign_ids(struct publish *publish, struct rk_sqs_exchange *exchange,
                       const struct rk_request *request)
{
    uint64_t seed = request->client.size != 0
                        ? rk_hash_seeded(request->client, request->seq)
                        : rk_random_next(exchange->services->random);
    uint64_t now_us = rk_clock_read_us(CLOCK_REALTIME);
    for (uint32_t i = 0; i < publish->count; i++) {
        struct rk_sns_notification *at = &publish->notifications[i];
        rk_sns_uuid(at->id, rk_hash_mix(seed, i));
        at->published_at = now_us / 1000;
        if (rk_sns_opened(exchange)->is_fifo)
            (void)snprintf(at->sequence_number, sizeof(at->sequence_number), "1%018llu%u",
                           (unsigned long long)now_us, i % BATCH_MAX);
    }
}

static json_t *result_of(const struct publish *publish, uint32_t i)
{
    const struct rk_sns_notification *at = &publish->notifications[i];
    return json_pack("{sO* ss ss*}", "Id",
                     json_object_get(json_array_get(publish->entries, i), "Id"),
                     "MessageId", at->id, "SequenceNumber",
                     at->sequence_number[0] != '\0' ? at->sequence_number : NULL);
}

static void respond(struct rk_sqs_exchange *exchange, const struct publish *publish)
{
    if (publish->entries == NULL) {
        rk_sqs_respond(exchange, result_of(publish, 0));
        return;
    }
    json_t *results = rk_sqs_keep(exchange, json_array());
    bool is_ok = true;
    for (uint32_t i = 0; i < publish->count; i++)
        is_ok &= json_array_append_new(results, result_of(publish, i)) == 0;
    rk_sqs_respond(exchange,
                   is_ok ? json_pack("{sO s[]}", "Successful", results, "Failed") : NULL);
}

static void on_published(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    if (reply->status == RK_OK)
        respond(exchange, *rk_sns_state(exchange));
    else
        rk_sqs_fail_reply(exchange, reply);
}

/* An invalid entry fails the whole batch, as in Amazon SNS. */
static bool parse(struct publish *publish, struct rk_sqs_exchange *exchange,
                  const struct rk_sns_topic *topic)
{
    const json_t *entries = json_object_get(exchange->input, "PublishBatchRequestEntries");
    size_t size = 0;
    publish->entries = entries;
    publish->count = entries != NULL ? (uint32_t)json_array_size(entries) : 1;
    for (uint32_t i = 0; i < publish->count; i++) {
        if (!rk_sns_notification_parse(&publish->notifications[i], exchange, topic,
                                       entries != NULL ? json_array_get(entries, i)
                                                       : exchange->input))
            return false;
        size += publish->notifications[i].size;
    }
    if (size <= rk_sns_size_max(exchange)) return true;
    if (entries == NULL) return RK_SNS_INVALID(exchange, "Message too long");
    rk_sqs_fail(exchange, RK_SQS_E_SNS_BATCH_REQUEST_TOO_LONG,
                "The length of all the messages put together is more than the limit.");
    return false;
}

static void publish_to(struct rk_sqs_exchange *exchange, struct rk_sns_topic *topic)
{
    struct publish *publish = rk_arena_calloc(&exchange->arena, 1, sizeof(*publish));
    if (publish == NULL || !find_subscribers(publish, exchange, topic)) {
        rk_sqs_respond(exchange, NULL);
        return;
    }
    if (!parse(publish, exchange, topic)) return;
    *rk_sns_state(exchange) = publish;
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_PUBLISH);
    rk_sqs_identify(exchange, &request);
    assign_ids(publish, exchange, &request);
    /* SNS discards the message, whereas a topic without subscriptions would store it. */
    if (publish->subscriber_count == 0) {
        if (rk_sqs_charge(exchange)) respond(exchange, publish);
        return;
    }
    request.topic = topic->native;
    request.is_bulk = true;
    request.messages =
        rk_arena_calloc(&exchange->arena, (size_t)publish->count * publish->variant_count,
                        sizeof(*request.messages));
    bool is_ok = request.messages != NULL;
    for (uint32_t i = 0; is_ok && i < publish->count; i++)
        is_ok = add_messages(&request, exchange, publish, &publish->notifications[i]);
    if (is_ok)
        rk_sqs_call(exchange, &request, on_published);
    else
        rk_sqs_respond(exchange, NULL);
}

void rk_sns_publish(struct rk_sqs_exchange *exchange)
{
    struct rk_slice target = rk_sqs_member(exchange->input, "TargetArn");
    bool has_target =
        target.data != NULL && json_object_get(exchange->input, "TopicArn") == NULL;
    if (json_object_get(exchange->input, "PhoneNumber") != NULL)
        (void)RK_SNS_INVALID(exchange, "PhoneNumber Reason: SMS is not supported");
    else if (has_target && memchr(target.data, '/', target.size) != NULL)
        (void)RK_SNS_INVALID(exchange,
                             "TargetArn Reason: Platform endpoints are not supported");
    else
        rk_sns_open_existing(exchange, has_target ? "TargetArn" : "TopicArn",
                             RK_OP_QUEUE_PUBLISH, publish_to);
}

static bool check_entry_id(struct rk_sqs_exchange *exchange, const json_t *entries,
                           size_t i)
{
    struct rk_slice id = rk_sqs_member(json_array_get(entries, i), "Id");
    bool is_long = id.size > ENTRY_ID_SIZE_MAX;
    if (!rk_sqs_is_label(id)) {
        rk_sqs_fail(exchange, RK_SQS_E_SNS_INVALID_BATCH_ENTRY_ID,
                    "The Id of a batch entry in the batch request %s: %.*s",
                    is_long ? "is too long" : "contains an impermissible character",
                    RK_SQS_QUOTE(id));
        return false;
    }
    for (size_t j = 0; j < i; j++) {
        if (!rk_slice_is_equal(id, rk_sqs_member(json_array_get(entries, j), "Id")))
            continue;
        rk_sqs_fail(exchange, RK_SQS_E_SNS_BATCH_ENTRY_IDS_NOT_DISTINCT,
                    "Two or more batch entries in the request have the same Id.");
        return false;
    }
    return true;
}

void rk_sns_publish_batch(struct rk_sqs_exchange *exchange)
{
    const json_t *entries = json_object_get(exchange->input, "PublishBatchRequestEntries");
    if (json_array_size(entries) == 0) {
        rk_sqs_fail(exchange, RK_SQS_E_SNS_EMPTY_BATCH_REQUEST,
                    "The batch request doesn't contain any entries.");
    } else if (json_array_size(entries) > BATCH_MAX) {
        rk_sqs_fail(exchange, RK_SQS_E_SNS_TOO_MANY_ENTRIES_IN_BATCH_REQUEST,
                    "The batch request contains more entries than permissible.");
    } else {
        for (size_t i = 0; i < json_array_size(entries); i++)
            if (!check_entry_id(exchange, entries, i)) return;
        rk_sns_open_existing(exchange, "TopicArn", RK_OP_QUEUE_PUBLISH, publish_to);
    }
}
