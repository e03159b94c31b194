#include "net/envelope.h"

#include "api/api.h"

void rk_pack_text(struct rk_buf *out, const char *text, size_t size)
{
    if (size < 32) {
        rk_buf_u8(out, (uint8_t)(0xa0 | size));
    } else if (size < 256) {
        rk_buf_u8(out, 0xd9);
        rk_buf_u8(out, (uint8_t)size);
    } else {
        rk_buf_u8(out, 0xda);
        rk_buf_u8(out, (uint8_t)(size >> 8));
        rk_buf_u8(out, (uint8_t)size);
    }
    rk_buf_append(out, text, size);
}

void rk_pack_key(struct rk_buf *out, const char *key)
{
    rk_pack_text(out, key, strlen(key));
}

void rk_pack_uint(struct rk_buf *out, uint64_t value)
{
    if (value < 128) {
        rk_buf_u8(out, (uint8_t)value);
        return;
    }
    rk_buf_u8(out, 0xcf);
    for (int shift = 56; shift >= 0; shift -= 8)
        rk_buf_u8(out, (uint8_t)(value >> shift));
}

void rk_pack_map(struct rk_buf *out, uint32_t count)
{
    if (count < 16) {
        rk_buf_u8(out, (uint8_t)(0x80 | count));
        return;
    }
    rk_buf_u8(out, 0xde);
    rk_buf_u8(out, (uint8_t)(count >> 8));
    rk_buf_u8(out, (uint8_t)count);
}

void rk_pack_request(struct rk_buf *out, uint64_t id, const char *method)
{
    rk_buf_u8(out, 0x94);
    rk_buf_u8(out, 0);
    rk_pack_uint(out, id);
    rk_pack_key(out, method);
    rk_buf_u8(out, 0x91);
}

bool rk_take_uint(struct rk_slice *at, uint64_t *out)
{
    if (at->size == 0) return false;
    uint8_t first = at->data[0];
    size_t size = 0;
    if (first < 0x80) {
        *out = first;
    } else if (first >= 0xcc && first <= 0xcf) {
        size = (size_t)1 << (first - 0xcc);
        if (at->size < 1 + size) return false;
        *out = 0;
        for (size_t i = 0; i < size; i++)
            *out = *out << 8 | at->data[1 + i];
    } else {
        return false;
    }
    *at = rk_slice_of(at->data + 1 + size, at->size - 1 - size);
    return true;
}

bool rk_take_object(struct rk_slice *at, struct rk_slice *out)
{
    size_t size = 0;
    if (rk_msgpack_measure(*at, &size) != RK_OK) return false;
    *out = rk_slice_of(at->data, size);
    *at = rk_slice_of(at->data + size, at->size - size);
    return true;
}

struct rk_slice rk_text_of(struct rk_slice object)
{
    uint8_t first = object.size > 0 ? object.data[0] : 0;
    size_t head = 0;
    if ((first & 0xe0) == 0xa0) head = 1;
    if (first >= 0xd9 && first <= 0xdb) head = 1 + ((size_t)1 << (first - 0xd9));
    if (head == 0 || object.size < head) return RK_SLICE_EMPTY;
    return rk_slice_of(object.data + head, object.size - head);
}

bool rk_envelope_find(struct rk_slice map, const char *name, struct rk_slice *out)
{
    uint8_t first = map.size > 0 ? map.data[0] : 0;
    size_t head = (first & 0xf0) == 0x80 ? 1 : first == 0xde ? 3 : 5;
    if (map.size < head) return false;
    struct rk_slice at = rk_slice_of(map.data + head, map.size - head), key;
    while (rk_take_object(&at, &key) && rk_take_object(&at, out))
        if (rk_slice_is_equal(rk_text_of(key), rk_slice_of_string(name))) return true;
    return false;
}

struct rk_slice rk_map_text(struct rk_slice map, const char *name)
{
    struct rk_slice value;
    return rk_envelope_find(map, name, &value) ? rk_text_of(value) : RK_SLICE_EMPTY;
}

uint64_t rk_map_uint(struct rk_slice map, const char *name)
{
    struct rk_slice value;
    uint64_t number = 0;
    return rk_envelope_find(map, name, &value) && rk_take_uint(&value, &number) ? number
                                                                                : 0;
}

bool rk_map_has_true(struct rk_slice map, const char *name)
{
    struct rk_slice value;
    return rk_envelope_find(map, name, &value) && value.data[0] == 0xc3;
}
