#include "rukund/sqs/messages/message.h"

#include "api/api.h"
#include "api/encoding/out.h"
#include "api/contracts/message_clock.h"
#include "base/assert.h"
#include "base/hash.h"
#include "rukund/sqs/messages/text.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    MSGPACK_STR32 = 0xdb,
    MSGPACK_STR32_HEAD_SIZE = 5,
    HANDLE_HASH_SIZE = 4,
    HANDLE_SUFFIX_SIZE = 1 + 2 * HANDLE_HASH_SIZE,
};

enum rk_status rk_sqs_body_encode(struct rk_value *out, struct rk_slice body,
                                  struct rk_arena *arena)
{
    size_t size = MSGPACK_STR32_HEAD_SIZE + body.size;
    uint8_t *bytes = rk_arena_alloc(arena, size);
    if (bytes == NULL) return RK_ENOMEM;
    bytes[0] = MSGPACK_STR32;
    for (int i = 1; i < MSGPACK_STR32_HEAD_SIZE; i++)
        bytes[i] = (uint8_t)(body.size >> (32 - 8 * i));
    if (body.size != 0) memcpy(bytes + MSGPACK_STR32_HEAD_SIZE, body.data, body.size);
    *out = (struct rk_value){rk_slice_of(bytes, size), RK_ENCODING_MSGPACK};
    return RK_OK;
}

static bool is_json_string(struct rk_slice json)
{
    for (size_t i = 0; i < json.size; i++)
        if (json.data[i] > ' ') return json.data[i] == '"';
    return false;
}

/* RK_ECONVERT: the value has no text form. */
static enum rk_status content_of(struct rk_value *out, struct rk_value value,
                                 struct rk_arena *arena)
{
    enum rk_status status = RK_OK;
    if (value.encoding == RK_ENCODING_JSON && is_json_string(value.bytes))
        status = rk_value_convert(&value, value, RK_ENCODING_MSGPACK, arena);
    if (status == RK_OK) status = rk_value_convert(out, value, RK_ENCODING_RAW, arena);
    /* The raw form lacks a header only for strings and binary values. */
    if (status != RK_OK || value.encoding != RK_ENCODING_MSGPACK ||
        out->bytes.size < value.bytes.size)
        return status;
    return rk_value_convert(out, value, RK_ENCODING_JSON, arena);
}

enum rk_status rk_sqs_body_decode(struct rk_slice *out, bool *is_base64,
                                  struct rk_value value, struct rk_arena *arena)
{
    struct rk_value content;
    enum rk_status status = content_of(&content, value, arena);
    if (status == RK_ENOMEM) return status;
    *out = status == RK_OK ? content.bytes : value.bytes;
    *is_base64 = status != RK_OK || !rk_sqs_is_text(*out);
    if (!*is_base64) return RK_OK;

    struct rk_buf text;
    rk_buf_init(&text);
    rk_base64_write(&text, *out);
    *out = text.is_failed ? RK_SLICE_EMPTY : rk_arena_copy(arena, rk_buf_slice(&text));
    rk_buf_fini(&text);
    return out->data != NULL ? RK_OK : RK_ENOMEM;
}

struct rk_slice rk_sqs_message_id(char out[RK_SQS_MESSAGE_ID_SIZE],
                                  struct rk_slice native_id)
{
    static const uint8_t group_sizes[] = {4, 2, 2, 2, 6};
    uint8_t bytes[16];
    rk_put_u64(bytes, rk_hash_seeded(native_id, 1));
    rk_put_u64(bytes + 8, rk_hash_seeded(native_id, 2));
    bytes[6] = (bytes[6] & 0x0f) | 0x40; /* the version and variant that AWS uses */
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    size_t used = 0;
    for (size_t i = 0; i < sizeof(group_sizes); i++) {
        char *at = out + 2 * used + i;
        if (i != 0) at[-1] = '-';
        *rk_hex_encode(at, bytes + used, group_sizes[i], RK_HEX_LOWER) = '\0';
        used += group_sizes[i];
    }
    return rk_slice_of(out, RK_SQS_MESSAGE_ID_SIZE - 1);
}

struct rk_slice rk_sqs_sequence_number(char out[RK_SQS_SEQUENCE_NUMBER_SIZE],
                                       struct rk_slice native_id, bool is_of_redis)
{
    struct rk_delivery_id id;
    uint64_t number = 0;
    if (rk_delivery_id_parse(&id, native_id) == RK_OK) {
        id.message &= ~RK_FAN_OUT_BIT;
        number = rk_message_rank(&id, is_of_redis);
    }
    /* With a fixed width of 20 digits, as on AWS, the texts sort like the numbers. */
    (void)snprintf(out, RK_SQS_SEQUENCE_NUMBER_SIZE, "1%019" PRIu64, number);
    return rk_slice_of_string(out);
}

struct rk_slice rk_sqs_handle_print(char out[RK_SQS_HANDLE_SIZE], struct rk_slice queue,
                                    struct rk_slice delivery_id)
{
    RK_ASSERT(delivery_id.size < RK_DELIVERY_ID_SIZE);
    uint8_t hash[HANDLE_HASH_SIZE];
    rk_put_u32(hash, (uint32_t)rk_hash(queue));
    memcpy(out, delivery_id.data, delivery_id.size);
    out[delivery_id.size] = '-';
    *rk_hex_encode(out + delivery_id.size + 1, hash, sizeof(hash), RK_HEX_LOWER) = '\0';
    return rk_slice_of(out, delivery_id.size + HANDLE_SUFFIX_SIZE);
}

bool rk_sqs_handle_parse(struct rk_slice *out, struct rk_slice queue,
                         struct rk_slice handle)
{
    if (handle.size <= HANDLE_SUFFIX_SIZE) return false;
    *out = rk_slice_of(handle.data, handle.size - HANDLE_SUFFIX_SIZE);
    struct rk_delivery_id id;
    char expected[RK_SQS_HANDLE_SIZE];
    return rk_delivery_id_parse(&id, *out) == RK_OK && id.attempt != 0 &&
           rk_slice_is_equal(handle, rk_sqs_handle_print(expected, queue, *out));
}
