#include "rukund/http/credentials.h"

#include <strings.h>

/* Up to a byte, which goes too; all there is without it. */
static struct rk_slice take_until(struct rk_slice *rest, uint8_t byte)
{
    const uint8_t *end = rest->size > 0 ? memchr(rest->data, byte, rest->size) : NULL;
    size_t size = end != NULL ? (size_t)(end - rest->data) : rest->size;
    struct rk_slice taken = rk_slice_of(rest->data, size);
    if (end != NULL) size++;
    *rest = rk_slice_of(rest->data + size, rest->size - size);
    return taken;
}

struct rk_slice rk_cookie_find(struct rk_slice cookies, const char *name)
{
    while (cookies.size > 0) {
        struct rk_slice value = take_until(&cookies, ';');
        struct rk_slice named = rk_slice_trim(take_until(&value, '='));
        if (rk_slice_is_equal(named, rk_slice_of_string(name))) return rk_slice_trim(value);
    }
    return RK_SLICE_EMPTY;
}

struct rk_slice rk_bearer_of(struct rk_slice authorization)
{
    static const char scheme[] = "Bearer ";
    if (authorization.size < sizeof(scheme) - 1 ||
        strncasecmp((const char *)authorization.data, scheme, sizeof(scheme) - 1) != 0)
        return RK_SLICE_EMPTY;
    return rk_slice_trim(rk_slice_from(authorization, sizeof(scheme) - 1));
}
