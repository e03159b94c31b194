/* error_texts.h - rewords the error texts of the state machine for users.
 *
 * Stored texts are replicated state and never change. The node that sends a response to a
 * client rewords it, so peers and idempotency records only ever see stored texts. The table
 * is in error_texts.def. */
#ifndef RK_STATE_ERROR_TEXTS_H
#define RK_STATE_ERROR_TEXTS_H

#include "api/reply.h"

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
};

void rk_error_context_init(struct rk_error_context *context,
                           const struct rk_request *request);

/* Replaces reply->text if it is a stored text, and leaves any other text unchanged. */
void rk_error_reword(struct rk_reply *reply, const struct rk_error_context *context);
#endif
