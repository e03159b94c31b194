/* settings.h - the attributes of queues: their validation, defaults and storage.
 *
 * A queue's definition is an object with these members:
 *
 *   summary       see rk_sqs_queue_summary; absent until the queue is created
 *   creation      only until then: see lifecycle.c
 *   attributes    the attributes that were set, except those that are topic settings
 *   tags
 *   created_at, modified_at, purged_at   ms since 1970
 *   epoch         the dedup_epoch
 *
 * "Changes" are attributes in their normal form, in which an empty string removes one.
 * Functions that return false or NULL have failed the exchange, and the exchange keeps the
 * objects that they return. */
#ifndef RK_RUKUND_SQS_QUEUES_SETTINGS_H
#define RK_RUKUND_SQS_QUEUES_SETTINGS_H

#include "rukund/sqs/queues/record.h"

/* A member of the changes of a new queue: its topic exists, and takes no default retention.
 */
#define RK_SQS_KEEPS_TTL "keeps_ttl"

/* Checks the attributes of a request, which may be NULL, and returns them as changes. */
json_t *rk_sqs_settings_parse(struct rk_sqs_exchange *exchange, struct rk_slice name,
                              json_t *given);
/* Checks the changes against the definition and other queues, and applies those that
 * belong in the definition. */
bool rk_sqs_settings_merge(struct rk_sqs_exchange *exchange, struct rk_sqs_record *queue,
                           json_t *changes);
/* Adds the other changes to a queue.configure request that has its topic. A new queue also
 * gets the defaults. */
bool rk_sqs_settings_configure(struct rk_request *request, struct rk_sqs_exchange *exchange,
                               const json_t *changes, bool is_new);
/* Stores the definition with its summary. */
void rk_sqs_settings_store(struct rk_sqs_exchange *exchange,
                           const struct rk_sqs_record *queue, rk_sqs_done done);
/* Gives the queue a new dedup_epoch. */
bool rk_sqs_settings_new_epoch(struct rk_sqs_exchange *exchange,
                               struct rk_sqs_record *queue);

/* Checks a list of attribute names. *needs_info: one of them needs queue.info. */
bool rk_sqs_settings_check_names(bool *needs_info, struct rk_sqs_exchange *exchange,
                                 struct rk_slice name, const json_t *names);
/* All attributes that have a value. `info` is the response to queue.info, or NULL to omit
 * the attributes that need it. */
json_t *rk_sqs_settings_report(struct rk_sqs_exchange *exchange,
                               const struct rk_sqs_record *queue,
                               const struct rk_reply *info);
/* The first attribute in the changes that differs from the report, or NULL. */
const char *rk_sqs_settings_difference(const json_t *report, const json_t *changes);
#endif
