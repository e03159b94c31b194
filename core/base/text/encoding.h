/* encoding.h - converts text files to UTF-8. Only a byte order mark selects UTF-16. */
#ifndef RK_BASE_ENCODING_H
#define RK_BASE_ENCODING_H

#include "base/bytes.h"

/* These two are inline, so that librukun needs no iconv. */
static inline bool rk_encoding_is_utf16(struct rk_slice file)
{
    return rk_slice_has_prefix(file, RK_SLICE_LITERAL("\xff\xfe")) ||
           rk_slice_has_prefix(file, RK_SLICE_LITERAL("\xfe\xff"));
}

/* The text after its UTF-8 byte order mark, if it has one. */
static inline struct rk_slice rk_encoding_skip_mark(struct rk_slice text)
{
    bool has_mark = rk_slice_has_prefix(text, RK_SLICE_LITERAL("\xef\xbb\xbf"));
    return has_mark ? rk_slice_from(text, 3) : text;
}

/* Appends the text without its byte order mark. UTF-16 is converted. Other text is copied,
 * and the caller validates it as UTF-8. RK_EINVAL: the UTF-16 is invalid or has a NUL, as
 * UTF-32 does, or the C library lacks the converter. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_encoding_decode(struct rk_buf *out, struct rk_slice file);
#endif
