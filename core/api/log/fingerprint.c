/* Hashes the log form of a copy of the request, in which each value is replaced by a hash
 * of its meaning. The log form follows the operation table, so it covers new fields too. */
#include "api/log/fingerprint.h"

#include "api/encoding/in.h"
#include "api/encoding/out.h"
#include "base/hash.h"

#include <math.h>

struct hasher {
    struct rk_arena *arena;
    bool is_out_of_memory;
};

static uint64_t hash_real(const struct rk_in *in)
{
    uint64_t bits;
    /* JSON numbers can differ in digits that a double lacks. */
    if (in->json != NULL && !rk_out_real_is(in->real, in->raw))
        return rk_hash_seeded(in->raw, RK_IN_REAL);
    /* Some encoders write 1.0 as 1. */
    if (fabs(in->real) < 0x1p63 && in->real == trunc(in->real))
        return rk_hash_mix(in->real < 0 ? RK_IN_NEGATIVE : RK_IN_UINT,
                           (uint64_t)(int64_t)in->real);
    memcpy(&bits, &in->real, sizeof(bits));
    return rk_hash_mix(RK_IN_REAL, bits);
}

/* The parsers limit the depth. A sum does not depend on the order of a map's pairs. */
static uint64_t hash_node(const struct rk_in *in)
{
    struct rk_in_walk walk;
    struct rk_slice key;
    struct rk_in item;
    uint64_t hash = 0;
    switch (in->type) {
    case RK_IN_NIL: return rk_hash_mix(in->type, 0);
    case RK_IN_BOOL:
    case RK_IN_UINT:
    case RK_IN_NEGATIVE: return rk_hash_mix(in->type, in->number);
    case RK_IN_REAL: return hash_real(in);
    case RK_IN_TEXT:
    case RK_IN_BYTES: return rk_hash_seeded(in->text, in->type);
    case RK_IN_EXT: return rk_hash_seeded(in->raw, in->type);
    default: break;
    }
    rk_in_walk_init(&walk, in);
    while (rk_in_next(&walk, &key, &item)) {
        if (walk.is_bad_key) return rk_hash_seeded(in->raw, in->type);
        hash = in->type == RK_IN_MAP ? hash + rk_hash_seeded(key, hash_node(&item))
                                     : rk_hash_mix(hash, hash_node(&item));
    }
    return rk_hash_mix(in->type, hash);
}

static uint64_t hash_value(struct hasher *hasher, struct rk_value value)
{
    struct rk_api_error error;
    struct rk_json json = {0};
    struct rk_in in;
    enum rk_status status = RK_EINVAL;
    if (value.encoding == RK_ENCODING_JSON)
        status = rk_in_open_json(&in, &json, value.bytes, &error);
    else if (value.encoding == RK_ENCODING_MSGPACK)
        status = rk_in_open_msgpack(&in, value.bytes, &error);
    uint64_t hash =
        status == RK_OK ? hash_node(&in) : rk_hash_seeded(value.bytes, RK_IN_BYTES);
    rk_json_close(&json);
    if (status == RK_ENOMEM) hasher->is_out_of_memory = true;
    return hash;
}

static struct rk_value value_of_hash(struct hasher *hasher, uint64_t hash)
{
    uint8_t bytes[sizeof(hash)];
    rk_put_u64(bytes, hash);
    struct rk_slice copy = rk_arena_copy(hasher->arena, rk_slice_of(bytes, sizeof(bytes)));
    if (copy.size == 0) hasher->is_out_of_memory = true;
    return (struct rk_value){copy, RK_ENCODING_RAW};
}

static void replace_value(struct hasher *hasher, struct rk_value *value)
{
    if (value->encoding != RK_ENCODING_NONE)
        *value = value_of_hash(hasher, hash_value(hasher, *value));
}

static uint64_t hash_headers(struct rk_headers headers)
{
    uint64_t hash = 0;
    for (uint32_t i = 0; i < headers.count; i++) {
        const struct rk_header *header = &headers.items[i];
        if (!rk_header_name_is(header->name, RK_SLICE_LITERAL("traceparent")) &&
            !rk_header_name_is(header->name, RK_SLICE_LITERAL("tracestate")))
            hash += rk_hash_seeded(header->value, rk_hash(header->name));
    }
    return hash;
}

static void replace_messages(struct hasher *hasher, struct rk_message_in **messages,
                             uint32_t count)
{
    if (*messages == NULL || count == 0) return;
    struct rk_message_in *copies = rk_arena_calloc(hasher->arena, count, sizeof(*copies));
    if (copies == NULL) {
        hasher->is_out_of_memory = true;
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        struct rk_message_in *copy = &copies[i];
        *copy = (*messages)[i];
        copy->data = value_of_hash(hasher, rk_hash_mix(hash_value(hasher, copy->data),
                                                       hash_headers(copy->headers)));
        copy->headers = (struct rk_headers){0};
    }
    *messages = copies;
}

static void replace_entries(struct hasher *hasher, struct rk_request *request)
{
    if (request->entry_count == 0) return;
    struct rk_entry_in *copies =
        rk_arena_calloc(hasher->arena, request->entry_count, sizeof(*copies));
    if (copies == NULL) {
        hasher->is_out_of_memory = true;
        return;
    }
    for (uint32_t i = 0; i < request->entry_count; i++) {
        copies[i] = request->entries[i];
        replace_value(hasher, &copies[i].value);
    }
    request->entries = copies;
}

enum rk_status rk_request_fingerprint(uint32_t *out, const struct rk_request *request,
                                      struct rk_arena *arena)
{
    struct hasher hasher = {.arena = arena};
    struct rk_request copy = *request;
    struct rk_buf bytes;
    copy.wait_ms = copy.fill_ms = 0;
    copy.present &= ~(RK_FIELD_BIT_WAIT_MS | RK_FIELD_BIT_FILL_MS);
    replace_value(&hasher, &copy.value);
    replace_value(&hasher, &copy.filter);
    replace_entries(&hasher, &copy);
    replace_messages(&hasher, &copy.messages, copy.message_count);
    replace_messages(&hasher, &copy.on_complete, 1);
    replace_messages(&hasher, &copy.on_success, 1);
    replace_messages(&hasher, &copy.on_abort, 1);
    if (hasher.is_out_of_memory) return RK_ENOMEM;

    rk_buf_init(&bytes);
    rk_request_encode(&bytes, &copy);
    enum rk_status status = rk_buf_check(&bytes);
    if (status == RK_OK) *out = (uint32_t)(rk_hash(rk_buf_slice(&bytes)) % UINT32_MAX) + 1;
    rk_buf_fini(&bytes);
    return status;
}
