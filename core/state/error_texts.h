/* error_texts.h - the errors of the state machine, and their wording for users.
 *
 * Stored texts are replicated state and never change. The node that sends a response to a
 * client rewords it, so peers and idempotency records only ever see stored texts. The table
 * is in error_texts.def. */
#ifndef RK_STATE_ERROR_TEXTS_H
#define RK_STATE_ERROR_TEXTS_H

#include "api/reply.h"

/* Constants instead of an array, so that the compiler checks the values of each format. */
#define RK_ERROR_ROW(name, status, field, stored, shown)                                   \
    static const enum rk_status rk_error_status_##name = RK_##status;                      \
    static const char *const rk_error_field_##name = (field);                              \
    static const char rk_error_text_##name[] = stored;
#include "state/error_texts.def"
#undef RK_ERROR_ROW

/* The status, field and format of a row, as in rk_refuse(reply, RK_ERROR(NO_TOPIC)). */
#define RK_ERROR(name)           RK_ERROR_IN(name, rk_error_field_##name)
#define RK_ERROR_IN(name, field) rk_error_status_##name, field, RK_ERROR_TEXT(name)
#define RK_ERROR_TEXT(name)      rk_error_text_##name

enum { RK_ERROR_VALUE_MAX = 64 };

/* A longer value is omitted, not truncated: a partial secret could not be masked. */
struct rk_error_value {
    uint8_t size; /* 0: unknown */
    uint8_t bytes[RK_ERROR_VALUE_MAX];
};

/* The values of a request that its error may quote, kept after the request is freed. */
struct rk_error_context {
    struct rk_error_value name;  /* the lock, topic, key or name */
    struct rk_error_value value; /* of `field` */
    const char *field;           /* static */
    uint32_t message_cost;       /* of the largest message of a publish, or 0 */
};

void rk_error_context_init(struct rk_error_context *context,
                           const struct rk_request *request);

/* Replaces reply->text if it is a stored text, and leaves any other text unchanged.
 * Backpressure on a message that can never fit its topic becomes RK_ESIZE. */
void rk_error_reword(struct rk_reply *reply, const struct rk_error_context *context);
#endif
