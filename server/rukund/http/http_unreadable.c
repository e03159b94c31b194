/* Responds to a JSON consume without its unreadable messages, and ends their deliveries. */
#include "rukund/http/http_internal.h"

#include "api/encoding/unreadable.h"

bool rk_http_omit_unreadable(struct http_request *in, const struct rk_reply *reply)
{
    struct rk_calls *calls = in->http->services->calls;
    struct rk_omission omission;
    struct rk_arena arena;
    rk_arena_init(&arena);
    bool has_omitted = rk_omit_unreadable(&omission, reply, &arena);
    /* The response comes first, because another call can reuse the memory of `reply`. */
    if (has_omitted) rk_http_reply_body(in, &omission.readable);
    for (uint32_t i = 0; has_omitted && i < omission.count; i++) {
        struct rk_request request;
        rk_omitted_settle_request(&request, &omission.items[i]);
        rk_calls_tell(calls, &request);
    }
    rk_arena_fini(&arena);
    return has_omitted;
}
