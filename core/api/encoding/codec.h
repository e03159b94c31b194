/* codec.h - msgpack codecs that the compiler generates from the rows of operations.def.
 *
 * Each is a template that is inlined with one operation's constant tables. A codec handles
 * valid input in its usual form, and declines everything else. The general reader and
 * writer then do the work, so they alone define behavior and error messages.
 * Private to core/api. */
#ifndef RK_API_CODEC_H
#define RK_API_CODEC_H

#include "api/table.h"

/* Reads, validates and stores in one pass. False: declined, and *out is unspecified. */
bool rk_codec_read_request(struct rk_request *out, enum rk_op op, struct rk_slice body,
                           struct rk_arena *arena);
/* Appends within the buffer's capacity. False: declined, and the contents are unchanged. */
bool rk_codec_write_reply(struct rk_buf *out, const struct rk_reply *reply);

/* The general counterparts. */
enum rk_status rk_general_read_request(struct rk_request *out, enum rk_op op,
                                       struct rk_slice body, struct rk_arena *arena,
                                       struct rk_api_error *error);
enum rk_status rk_general_write_reply(struct rk_buf *out, const struct rk_reply *reply,
                                      struct rk_arena *arena);
#endif
