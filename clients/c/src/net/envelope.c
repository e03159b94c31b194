#include "net/envelope.h"

void rk_envelope_uint(struct rk_buf *out, uint64_t value)
{
    if (value < 128)
        rk_pack_uint(out, value);
    else
        rk_pack_uint64(out, value);
}

void rk_envelope_request(struct rk_buf *out, uint64_t id, const char *method)
{
    rk_pack_array(out, 4);
    rk_pack_uint(out, 0);
    rk_envelope_uint(out, id);
    rk_pack_string(out, method);
    rk_pack_array(out, 1);
}

void rk_envelope_notification(struct rk_buf *out, const char *method)
{
    rk_pack_array(out, 3);
    rk_pack_uint(out, 2);
    rk_pack_string(out, method);
    rk_pack_array(out, 1);
}

static void skip(struct rk_slice *at, size_t size)
{
    *at = rk_slice_of(at->data + size, at->size - size);
}

bool rk_take_uint(struct rk_slice *at, uint64_t *out)
{
    struct rk_in in;
    if (rk_in_head(&in, at->data, at->size) != RK_OK || in.type != RK_IN_UINT) return false;
    *out = in.number;
    skip(at, in.raw.size);
    return true;
}

bool rk_take_header(struct rk_slice *at, enum rk_in_type type, uint32_t *count)
{
    struct rk_in in;
    if (rk_in_head(&in, at->data, at->size) != RK_OK || in.type != type) return false;
    *count = in.count;
    skip(at, in.head_size);
    return true;
}

bool rk_take_object(struct rk_slice *at, struct rk_slice *out)
{
    size_t size = 0;
    if (rk_msgpack_measure(*at, &size) != RK_OK) return false;
    *out = rk_slice_of(at->data, size);
    skip(at, size);
    return true;
}

struct rk_slice rk_text_of(struct rk_slice object)
{
    struct rk_in in;
    bool is_text =
        rk_in_head(&in, object.data, object.size) == RK_OK && in.type == RK_IN_TEXT;
    return is_text ? in.text : RK_SLICE_EMPTY;
}
