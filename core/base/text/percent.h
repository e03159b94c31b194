/* percent.h - decodes the percent-encoding of URLs and forms (RFC 3986, section 2.1). */
#ifndef RK_BASE_PERCENT_H
#define RK_BASE_PERCENT_H

#include "base/bytes.h"
#include "base/containers/arena.h"

enum rk_plus { RK_PLUS_IS_LITERAL, RK_PLUS_IS_SPACE };

/* Decodes into the arena. A NUL follows the result, which has another one for each "%00".
 * RK_EINVAL: a '%' lacks its two hex digits, and *out has it unchanged. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_percent_decode(struct rk_slice *out, struct rk_slice text,
                                               enum rk_plus plus, struct rk_arena *arena);
#endif
