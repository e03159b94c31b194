/* Base64 with padding (RFC 4648, section 4). Each value has exactly one valid encoding. */
#include "api/encoding/out.h"

#include "base/assert.h"
#include "base/containers/arena.h"

#include <limits.h>
#include <openssl/evp.h>

void rk_base64_write(struct rk_buf *out, struct rk_slice bytes)
{
    RK_ASSERT(bytes.size <= INT_MAX / 4 * 3);
    uint8_t *to = rk_buf_extend(out, (bytes.size + 2) / 3 * 4 + 1);
    if (to == NULL) return;
    (void)EVP_EncodeBlock(to, bytes.data, (int)bytes.size);
    out->size--; /* OpenSSL appends a NUL */
}

enum rk_status rk_base64_decode(struct rk_slice *out, struct rk_slice text,
                                struct rk_arena *arena)
{
    *out = RK_SLICE_LITERAL("");
    if (text.size % 4 != 0 || text.size > INT_MAX) return RK_EINVAL;
    if (text.size == 0) return RK_OK;
    size_t size = text.size / 4 * 3;
    uint8_t *bytes = rk_arena_alloc(arena, size), expected[5];
    if (bytes == NULL) return RK_ENOMEM;
    /* OpenSSL skips spaces at both ends, reads '=' as zero anywhere, and ignores unused
     * bits. The size, the search and the comparison reject those inputs. */
    const uint8_t *last = text.data + text.size - 4;
    int padding = (last[2] == '=') + (last[3] == '=');
    if (EVP_DecodeBlock(bytes, text.data, (int)text.size) != (int)size ||
        memchr(text.data, '=', text.size - 4) != NULL)
        return RK_EINVAL;
    (void)EVP_EncodeBlock(expected, bytes + size - 3, 3 - padding);
    if (memcmp(expected, last, 4) != 0) return RK_EINVAL;
    *out = rk_slice_of(bytes, size - (size_t)padding);
    return RK_OK;
}
