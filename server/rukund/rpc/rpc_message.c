#include "rukund/rpc/rpc_message.h"

#include "api/api.h"

static uint64_t take_big_endian(struct rk_reader *reader, unsigned bytes)
{
    uint64_t value = 0;
    while (bytes-- > 0)
        value = value << 8 | rk_read_u8(reader);
    return value;
}

static uint64_t take_array(struct rk_reader *reader)
{
    uint8_t head = rk_read_u8(reader);
    if ((head & 0xf0) == 0x90) return head & 0x0f;
    if (head == 0xdc) return take_big_endian(reader, 2);
    if (head == 0xdd) return take_big_endian(reader, 4);
    reader->is_failed = true;
    return 0;
}

static uint64_t take_uint(struct rk_reader *reader)
{
    uint8_t head = rk_read_u8(reader);
    if (head < 0x80) return head;
    if (head >= 0xcc && head <= 0xcf) return take_big_endian(reader, 1u << (head - 0xcc));
    reader->is_failed = true;
    return 0;
}

static struct rk_slice take_text(struct rk_reader *reader)
{
    uint8_t head = rk_read_u8(reader);
    if ((head & 0xe0) == 0xa0) return rk_read_bytes(reader, head & 0x1f);
    if (head >= 0xd9 && head <= 0xdb)
        return rk_read_bytes(reader, (size_t)take_big_endian(reader, 1u << (head - 0xd9)));
    if (head >= 0xc4 && head <= 0xc6)
        return rk_read_bytes(reader, (size_t)take_big_endian(reader, 1u << (head - 0xc4)));
    reader->is_failed = true;
    return RK_SLICE_EMPTY;
}

enum rk_status rk_rpc_message_parse(struct rk_rpc_message *out, struct rk_slice bytes)
{
    struct rk_reader reader;
    memset(out, 0, sizeof(*out));
    rk_reader_init(&reader, bytes);
    uint64_t count = take_array(&reader);
    uint64_t kind = take_uint(&reader);
    if (reader.is_failed) return RK_EINVAL;
    if (!(kind == RK_RPC_REQUEST && count == 4) &&
        !(kind == RK_RPC_NOTIFICATION && count == 3))
        return RK_EINVAL;
    out->kind = (enum rk_rpc_kind)kind;
    if (kind == RK_RPC_REQUEST) out->id = take_uint(&reader);
    out->method = take_text(&reader);
    uint64_t params = take_array(&reader);
    if (reader.is_failed || params > 1) return RK_EINVAL;
    if (params == 1) out->params = rk_slice_of(reader.at, rk_reader_left(&reader));
    return RK_OK;
}

void rk_rpc_map_add_text(struct rk_buf *out, size_t at, const char *name,
                         struct rk_slice text)
{
    if (out->is_failed || at >= out->size) return;
    uint8_t head = out->data[at];
    if (head >= 0x80 && head < 0x8f) {
        out->data[at]++;
    } else if (head == 0x8f) {
        if (rk_buf_extend(out, 2) == NULL) return;
        memmove(out->data + at + 3, out->data + at + 1, out->size - at - 3);
        out->data[at] = 0xde;
        out->data[at + 1] = 0;
        out->data[at + 2] = 16;
    } else if (head == 0xde && out->data[at + 2] != UINT8_MAX) {
        out->data[at + 2]++;
    } else {
        return;
    }
    rk_pack_string(out, name);
    rk_pack_text(out, text);
}
