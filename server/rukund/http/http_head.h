/* http_head.h - single headers in the bytes of a request's head, before anybody has parsed
 * it, and single cookies in theirs. Whoever connects can send these bytes. */
#ifndef RK_RUKUND_HTTP_HEAD_H
#define RK_RUKUND_HTTP_HEAD_H

#include "base/bytes.h"

/* The value of the first header of that name, with its colon ("cookie:"), without blanks
 * around; empty: there is none. */
struct rk_slice rk_head_find(struct rk_slice head, const char *name);
/* The value of a cookie in that of the header. */
struct rk_slice rk_cookie_find(struct rk_slice cookies, const char *name);
/* What stands behind "Bearer "; empty: it is something else. */
struct rk_slice rk_bearer_of(struct rk_slice authorization);
#endif
