/* codec_check.h - compares the generated codecs with the general reader and writer. Each
 * function aborts on a difference, and returns false if the codec declined. */
#ifndef RK_TESTS_UNIT_API_CODEC_CHECK_H
#define RK_TESTS_UNIT_API_CODEC_CHECK_H

#include "api/encoding/codec.h"
#include "base/alloc.h"
#include "base/assert.h"

static inline void codec_flatten(struct rk_buf *out, const struct rk_request *request)
{
    rk_request_encode(out, request);
    rk_position_print(out, &request->position);
    rk_buf_append(out, request->given, sizeof(request->given));
}

static inline bool codec_check_request(enum rk_op op, struct rk_slice body,
                                       struct rk_arena *arena)
{
    struct rk_request one, other;
    struct rk_buf first = {0}, second = {0};
    if (!rk_codec_read_request(&one, op, body, arena)) return false;
    RK_ASSERT(rk_general_read_request(&other, op, body, arena, NULL) == RK_OK);
    codec_flatten(&first, &one);
    codec_flatten(&second, &other);
    RK_ASSERT(rk_slice_is_equal(rk_buf_slice(&first), rk_buf_slice(&second)));
    RK_ASSERT(rk_slice_is_equal(one.client, other.client) && one.seq == other.seq);
    RK_ASSERT(one.first_unanswered == other.first_unanswered);
    RK_ASSERT(one.deadline_ms == other.deadline_ms && one.forward == other.forward);
    RK_ASSERT(rk_slice_is_equal(one.id, other.id) && rk_slice_is_equal(one.key, other.key));
    RK_ASSERT(rk_slice_is_equal(one.resource, other.resource));
    rk_buf_fini(&first);
    rk_buf_fini(&second);
    return true;
}

/* The buffer has exactly that capacity, so that a sanitizer sees a write past its end. */
static inline bool codec_check_reply(const struct rk_reply *reply, size_t capacity,
                                     struct rk_arena *arena)
{
    struct rk_buf first = {.data = rk_malloc(capacity), .capacity = capacity}, second = {0};
    bool is_written = rk_codec_write_reply(&first, reply);
    if (is_written) RK_ASSERT(rk_general_write_reply(&second, reply, arena) == RK_OK);
    RK_ASSERT(first.size <= capacity);
    RK_ASSERT(rk_slice_is_equal(rk_buf_slice(&first), rk_buf_slice(&second)));
    rk_buf_fini(&first);
    rk_buf_fini(&second);
    return is_written;
}
#endif
