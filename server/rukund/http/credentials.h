/* credentials.h - finds a token in the value of an Authorization or Cookie header. */
#ifndef RK_RUKUND_HTTP_CREDENTIALS_H
#define RK_RUKUND_HTTP_CREDENTIALS_H

#include "base/bytes.h"

/* The value of the named cookie; empty if there is none. */
struct rk_slice rk_cookie_find(struct rk_slice cookies, const char *name);
/* The text after "Bearer "; empty for any other scheme. */
struct rk_slice rk_bearer_of(struct rk_slice authorization);
#endif
