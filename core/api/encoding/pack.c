#include "api/encoding/pack.h"

#include <msgpack.h>

static inline int append(void *context, const char *data, size_t size)
{
    struct rk_buf *out = context;
    if (out->capacity - out->size >= size && size > 0) {
        uint8_t *at = out->data + out->size;
        out->size += size;
        memcpy(at, data, size);
    } else {
        rk_buf_append(out, data, size);
    }
    return 0;
}

/* msgpack-c's packer is inline code. Flattening turns its callback into plain stores. */
#define FLAT        __attribute__((flatten))
#define PACKER(out) (&(msgpack_packer){out, append})

FLAT void rk_pack_nil(struct rk_buf *out)
{
    (void)msgpack_pack_nil(PACKER(out));
}

FLAT void rk_pack_bool(struct rk_buf *out, bool value)
{
    (void)(value ? msgpack_pack_true(PACKER(out)) : msgpack_pack_false(PACKER(out)));
}

FLAT void rk_pack_uint(struct rk_buf *out, uint64_t value)
{
    (void)msgpack_pack_uint64(PACKER(out), value);
}

FLAT void rk_pack_uint64(struct rk_buf *out, uint64_t value)
{
    (void)msgpack_pack_fix_uint64(PACKER(out), value);
}

FLAT void rk_pack_int(struct rk_buf *out, int64_t value)
{
    (void)msgpack_pack_int64(PACKER(out), value);
}

FLAT void rk_pack_real(struct rk_buf *out, double value)
{
    (void)msgpack_pack_double(PACKER(out), value);
}

FLAT void rk_pack_text(struct rk_buf *out, struct rk_slice text)
{
    (void)msgpack_pack_str(PACKER(out), text.size);
    (void)msgpack_pack_str_body(PACKER(out), text.data, text.size);
}

FLAT void rk_pack_binary(struct rk_buf *out, struct rk_slice bytes)
{
    (void)msgpack_pack_bin(PACKER(out), bytes.size);
    (void)msgpack_pack_bin_body(PACKER(out), bytes.data, bytes.size);
}

FLAT void rk_pack_array(struct rk_buf *out, uint32_t count)
{
    (void)msgpack_pack_array(PACKER(out), count);
}

FLAT void rk_pack_map(struct rk_buf *out, uint32_t count)
{
    (void)msgpack_pack_map(PACKER(out), count);
}

void rk_pack_set_count(struct rk_buf *out, size_t offset, uint32_t count)
{
    if (out->is_failed) return;
    uint8_t *header = out->data + offset;
    if (header[0] < 0xa0) { /* fixmap, fixarray */
        header[0] = (uint8_t)((header[0] & 0xf0) | count);
        return;
    }
    if ((header[0] & 1) != 0) { /* array 32, map 32 */
        *++header = (uint8_t)(count >> 24);
        *++header = (uint8_t)(count >> 16);
    }
    header[1] = (uint8_t)(count >> 8);
    header[2] = (uint8_t)count;
}
