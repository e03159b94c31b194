/* Validation of published messages, with the error texts of Amazon SNS, and the envelope.
 */
#include "rukund/sqs/sns/notification.h"

#include "rukund/sqs/messages/text.h"

#include <openssl/sha.h>
#include <stdio.h>
#include <time.h>

enum { SUBJECT_CHARACTERS_MAX = 100 };

/* With MessageStructure=json, the message has one text per protocol. */
static bool parse_message(struct rk_sns_notification *out, struct rk_sqs_exchange *exchange,
                          const json_t *entry)
{
    const json_t *structure = json_object_get(entry, "MessageStructure");
    out->message = json_object_get(entry, "Message");
    out->size = json_string_length(out->message);
    if (out->size == 0) return RK_SNS_INVALID(exchange, "Empty message");
    if (out->size > rk_sns_size_max(exchange) || !rk_sns_is_word(structure, "json"))
        return true; /* the caller checks the size */
    json_t *texts = rk_sqs_keep(exchange, json_loadb(json_string_value(out->message),
                                                     out->size, JSON_ALLOW_NUL, NULL));
    if (!json_is_object(texts))
        return RK_SNS_INVALID(exchange,
                              "Message Structure - JSON message body failed to parse");
    if (!json_is_string(json_object_get(texts, "default")))
        return RK_SNS_INVALID(exchange,
                              "Message Structure - No default entry in JSON message body");
    out->message = json_object_get(texts, "sqs");
    if (!json_is_string(out->message)) out->message = json_object_get(texts, "default");
    return json_string_length(out->message) != 0 ||
           RK_SNS_INVALID(exchange, "Empty message");
}

static bool is_subject(struct rk_slice text)
{
    size_t count = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < ' ') return false;
        count += (text.data[i] & 0xc0) != 0x80;
    }
    return count != 0 && count <= SUBJECT_CHARACTERS_MAX;
}

static void reject_name(struct rk_sqs_exchange *exchange,
                        const struct rk_sqs_attribute_error *error)
{
    enum { NAME_SIZE_MAX = 256 };
    const char *name = (const char *)error->name.data; /* a key, so it ends with a NUL */
    const char *text = error->text;
    if (error->name.size > NAME_SIZE_MAX)
        text = "Length of message attribute name must be less than 256 bytes.";
    else if (name[0] == '.')
        text = "Invalid message attribute name starting with character '.' was found.";
    else if (name[0] != '\0' && name[error->name.size - 1] == '.')
        text = "Invalid message attribute name ending with character '.' was found.";
    else if (strstr(name, "..") != NULL)
        text = "Message attribute name can not have successive '.' character.";
    rk_sqs_fail(exchange, RK_SQS_E_SNS_INVALID_PARAMETER_VALUE, "%s", text);
}

static bool reject_attribute(struct rk_sqs_exchange *exchange, const json_t *value,
                             const struct rk_sqs_attribute_error *error)
{
    const enum rk_sqs_error code = RK_SQS_E_SNS_INVALID_PARAMETER_VALUE;
    bool is_binary = rk_slice_has_prefix(error->type, RK_SLICE_LITERAL("Binary"));
    if (error->fault == RK_SQS_ATTRIBUTE_BAD_NAME)
        reject_name(exchange, error);
    else if (error->fault != RK_SQS_ATTRIBUTE_NO_VALUE)
        rk_sqs_fail(exchange, code, "%s", error->text);
    else if (rk_sqs_member(value, is_binary ? "StringValue" : "BinaryValue").size != 0)
        rk_sqs_fail(exchange, code,
                    "The message attribute '%.*s' with type '%.*s' must use field '%s'.",
                    RK_SQS_QUOTE(error->name), RK_SQS_QUOTE(error->type),
                    is_binary ? "Binary" : "String");
    else
        rk_sqs_fail(exchange, code,
                    "The message attribute '%.*s' must contain non-empty message attribute "
                    "value for message attribute type '%.*s'.",
                    RK_SQS_QUOTE(error->name), RK_SQS_QUOTE(error->type));
    return false;
}

/* SNS allows more attributes than SQS, so they are parsed one at a time. */
static bool parse_attributes(struct rk_sqs_attributes *out,
                             struct rk_sqs_exchange *exchange, json_t *map)
{
    const char *name;
    json_t *value;
    if (json_object_size(map) > RK_SNS_ATTRIBUTES_MAX) {
        rk_sqs_fail(exchange, RK_SQS_E_SNS_INVALID_PARAMETER_VALUE,
                    "Number of message attributes [%zu] exceeds the allowed maximum [%d].",
                    json_object_size(map), RK_SNS_ATTRIBUTES_MAX);
        return false;
    }
    out->items =
        rk_arena_calloc(&exchange->arena, json_object_size(map) + 1, sizeof(*out->items));
    if (out->items == NULL) return rk_sns_no_memory(exchange);
    json_object_foreach(map, name, value)
    {
        struct rk_sqs_attribute_error error;
        struct rk_sqs_attributes parsed;
        json_t *one = rk_sqs_keep(exchange, json_pack("{sO}", name, value));
        enum rk_status status =
            one != NULL ? rk_sqs_attributes_parse(&parsed, one, &exchange->arena, &error)
                        : RK_ENOMEM;
        if (status == RK_EINVAL) return reject_attribute(exchange, value, &error);
        if (status != RK_OK) return rk_sns_no_memory(exchange);
        rk_sqs_attributes_insert(out, parsed.items);
    }
    return true;
}

static bool parse_ordering(struct rk_sns_notification *out,
                           struct rk_sqs_exchange *exchange,
                           const struct rk_sns_topic *topic, const json_t *entry)
{
    out->group = rk_sqs_member(entry, "MessageGroupId");
    out->deduplication_id = rk_sqs_member(entry, "MessageDeduplicationId");
    if (out->group.data != NULL && !rk_sqs_is_token(out->group))
        return RK_SNS_INVALID(exchange, "MessageGroupId");
    if (!topic->is_fifo)
        return out->deduplication_id.data == NULL ||
               RK_SNS_INVALID(exchange,
                              "MessageDeduplicationId Reason: The request includes "
                              "MessageDeduplicationId parameter that is not valid "
                              "for this topic type");
    if (out->group.data == NULL)
        return RK_SNS_INVALID(exchange,
                              "The MessageGroupId parameter is required for FIFO topics");
    if (out->deduplication_id.data != NULL)
        return rk_sqs_is_token(out->deduplication_id) ||
               RK_SNS_INVALID(exchange, "MessageDeduplicationId");
    if (!rk_sns_is_word(json_object_get(topic->attributes, "ContentBasedDeduplication"),
                        "true"))
        return RK_SNS_INVALID(
            exchange, "The topic should either have ContentBasedDeduplication enabled "
                      "or MessageDeduplicationId provided explicitly");
    struct rk_slice text = rk_sqs_member(entry, "Message");
    uint8_t digest[SHA256_DIGEST_LENGTH];
    char *hex = rk_arena_alloc(&exchange->arena, 2 * sizeof(digest) + 1);
    if (hex == NULL || SHA256(text.data, text.size, digest) == NULL)
        return rk_sns_no_memory(exchange);
    *rk_hex_encode(hex, digest, sizeof(digest), RK_HEX_LOWER) = '\0';
    out->deduplication_id = rk_slice_of_string(hex);
    return true;
}

bool rk_sns_notification_parse(struct rk_sns_notification *out,
                               struct rk_sqs_exchange *exchange,
                               const struct rk_sns_topic *topic, const json_t *entry)
{
    *out = (struct rk_sns_notification){.subject = json_object_get(entry, "Subject")};
    if (out->subject != NULL && !is_subject(rk_sqs_slice(out->subject)))
        return RK_SNS_INVALID(exchange, "Subject");
    if (!parse_message(out, exchange, entry) ||
        !parse_attributes(&out->attributes, exchange,
                          json_object_get(entry, "MessageAttributes")))
        return false;
    out->size += out->attributes.size;
    return parse_ordering(out, exchange, topic, entry);
}

struct rk_slice rk_sns_envelope(struct rk_sqs_exchange *exchange,
                                const struct rk_sns_topic *topic,
                                const struct rk_sns_notification *notification)
{
    const struct rk_sqs_attributes *attributes = &notification->attributes;
    json_t *map = attributes->count != 0 ? rk_sqs_keep(exchange, json_object()) : NULL;
    for (uint32_t i = 0; i < attributes->count; i++) {
        const struct rk_sqs_attribute *at = &attributes->items[i];
        json_t *value = json_pack("{ss% ss%}", "Type", at->type.data, at->type.size,
                                  "Value", at->text.data, at->text.size);
        if (json_object_setn_new(map, (const char *)at->name.data, at->name.size, value) !=
            0)
            return RK_SLICE_EMPTY;
    }
    time_t seconds = (time_t)(notification->published_at / 1000);
    struct tm utc;
    char date[32] = "";
    if (gmtime_r(&seconds, &utc) != NULL)
        (void)strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%S", &utc);
    json_t *envelope = json_pack(
        "{ss ss ss* so sO* sO so sO*}", "Type", "Notification", "MessageId",
        notification->id, "SequenceNumber",
        topic->is_fifo ? notification->sequence_number : NULL, "TopicArn",
        rk_sns_topic_arn(exchange, topic->name), "Subject", notification->subject,
        "Message", notification->message, "Timestamp",
        json_sprintf("%s.%03uZ", date, (unsigned)(notification->published_at % 1000)),
        "MessageAttributes", map);
    struct rk_slice text = rk_sns_dump(exchange, envelope);
    json_decref(envelope);
    return text;
}
