#include "rukund/http/http_head.h"

#include "base/token.h"

#include <strings.h>

static struct rk_slice trim(struct rk_slice text)
{
    while (text.size > 0 && text.data[0] == ' ')
        text = rk_slice_of(text.data + 1, text.size - 1);
    while (text.size > 0 && text.data[text.size - 1] == ' ')
        text.size--;
    return text;
}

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

static bool begins(struct rk_slice text, const char *with, size_t size)
{
    return text.size >= size && strncasecmp((const char *)text.data, with, size) == 0;
}

struct rk_slice rk_head_find(struct rk_slice head, const char *name)
{
    size_t size = strlen(name);
    (void)take_until(&head, '\n'); /* the request line */
    while (head.size > 0) {
        struct rk_slice line = take_until(&head, '\n');
        if (!begins(line, name, size)) continue;
        if (line.data[line.size - 1] == '\r') line.size--;
        return trim(rk_slice_of(line.data + size, line.size - size));
    }
    return RK_SLICE_EMPTY;
}

struct rk_slice rk_cookie_find(struct rk_slice cookies, const char *name)
{
    while (cookies.size > 0) {
        struct rk_slice value = take_until(&cookies, ';');
        struct rk_slice named = trim(take_until(&value, '='));
        if (rk_slice_is_equal(named, rk_slice_of_string(name))) return trim(value);
    }
    return RK_SLICE_EMPTY;
}

struct rk_slice rk_bearer_of(struct rk_slice authorization)
{
    static const char scheme[] = "Bearer ";
    if (!begins(authorization, scheme, sizeof(scheme) - 1)) return RK_SLICE_EMPTY;
    return rk_token_trim(authorization);
}
