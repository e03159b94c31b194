/* pack.h - appends msgpack to a buffer, with msgpack-c.
 *
 * Each item gets its shortest encoding unless its comment says otherwise. Without memory,
 * the buffer is marked as failed. */
#ifndef RK_API_PACK_H
#define RK_API_PACK_H

#include "base/bytes.h"

void rk_pack_nil(struct rk_buf *out);
void rk_pack_bool(struct rk_buf *out, bool value);
void rk_pack_uint(struct rk_buf *out, uint64_t value);
void rk_pack_uint64(struct rk_buf *out, uint64_t value); /* always 9 bytes */
void rk_pack_int(struct rk_buf *out, int64_t value);
void rk_pack_real(struct rk_buf *out, double value); /* always 9 bytes */
void rk_pack_text(struct rk_buf *out, struct rk_slice text);
void rk_pack_binary(struct rk_buf *out, struct rk_slice bytes);
void rk_pack_array(struct rk_buf *out, uint32_t count);
void rk_pack_map(struct rk_buf *out, uint32_t count);

static inline void rk_pack_string(struct rk_buf *out, const char *text)
{
    rk_pack_text(out, rk_slice_of_string(text));
}

/* Replaces the count in the array or map header at the offset, and keeps the header's size.
 * To reserve a header before the count is known, pack the largest possible count. */
void rk_pack_set_count(struct rk_buf *out, size_t offset, uint32_t count);
#endif
