#include "base/text/encoding.h"

#include <errno.h>
#include <iconv.h>

enum rk_status rk_encoding_decode(struct rk_buf *out, struct rk_slice file)
{
    if (!rk_encoding_is_utf16(file)) {
        rk_buf_append_slice(out, rk_encoding_skip_mark(file));
        return rk_buf_check(out);
    }
    size_t left_size = file.size, free_size = file.size / 2 * 3;
    if (rk_buf_reserve(out, free_size) != RK_OK) return RK_ENOMEM;
    iconv_t converter = iconv_open("UTF-8", "UTF-16");
    if ((intptr_t)converter == -1) return errno == EINVAL ? RK_EINVAL : RK_ENOMEM;
    union { /* iconv takes no const, but only reads its input */
        const uint8_t *bytes;
        char *chars;
    } from = {file.data};
    char *start = (char *)out->data + out->size, *to = start;
    bool is_valid = iconv(converter, &from.chars, &left_size, &to, &free_size) != SIZE_MAX;
    (void)iconv_close(converter);
    if (!is_valid || memchr(start, '\0', (size_t)(to - start)) != NULL) return RK_EINVAL;
    out->size += (size_t)(to - start);
    return RK_OK;
}
