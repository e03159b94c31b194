/* notification.h - one published SNS message: its validation and its envelope. */
#ifndef RK_RUKUND_SQS_SNS_NOTIFICATION_H
#define RK_RUKUND_SQS_SNS_NOTIFICATION_H

#include "rukund/sqs/messages/attributes.h"
#include "rukund/sqs/sns/topic.h"

enum {
    RK_SNS_ATTRIBUTES_MAX = 50, /* each becomes one of a message's 64 headers */
};

/* It borrows from the exchange. */
struct rk_sns_notification {
    json_t *message; /* the string for SQS subscribers */
    json_t *subject; /* or NULL */
    struct rk_sqs_attributes attributes;
    struct rk_slice group, deduplication_id;
    size_t size;
    /* Set by the publisher. */
    char id[RK_SNS_UUID_SIZE];
    char sequence_number[24]; /* empty for a standard topic */
    uint64_t published_at;    /* ms since 1970 */
};

/* Reads the input of Publish or an entry of PublishBatch. Returns false after failing the
 * exchange. */
bool rk_sns_notification_parse(struct rk_sns_notification *out,
                               struct rk_sqs_exchange *exchange,
                               const struct rk_sns_topic *topic, const json_t *entry);

/* The body for subscribers without RawMessageDelivery; its data is NULL without memory. */
struct rk_slice rk_sns_envelope(struct rk_sqs_exchange *exchange,
                                const struct rk_sns_topic *topic,
                                const struct rk_sns_notification *notification);
#endif
