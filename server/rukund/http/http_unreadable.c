/* A consume whose response is JSON, but has messages without a JSON form.
 *
 * The response omits them, so that the other messages reach the worker. The node nacks each
 * with the reason. It then counts towards `deliveries_max` like any other failure, and a
 * worker that reads msgpack can still get it. */
#include "rukund/http/http_internal.h"

#include "api/encoding/out.h"

#include <stdio.h>

enum { PLACE_SIZE = 96, REASON_SIZE = 192 };

struct omitted {
    const struct rk_delivery_out *delivery; /* valid until the response is sent */
    struct rk_slice id;
    char reason[REASON_SIZE]; /* empty: an earlier message of its group is omitted */
};

static bool has_json_form(char reason[REASON_SIZE], struct rk_value value,
                          struct rk_buf *scratch)
{
    char place[PLACE_SIZE] = "";
    rk_buf_reset(scratch);
    struct rk_out out = {.buf = scratch};
    if (rk_value_write(&out, value, place, sizeof(place)) != RK_ECONVERT) return true;
    /* The place can end within a character of a key. */
    if (!rk_slice_is_utf8(rk_slice_of_string(place))) place[0] = '\0';
    (void)snprintf(reason, REASON_SIZE,
                   "not delivered to a JSON consumer: message%s; consume it as msgpack",
                   place);
    return false;
}

/* With `group_batch`, a message must not overtake an omitted one of its group. */
static bool is_blocked(const struct rk_delivery_out *delivery,
                       const struct omitted *omitted, uint32_t count)
{
    for (uint32_t i = 0; delivery->group.size > 0 && i < count; i++)
        if (rk_slice_is_equal(omitted[i].delivery->group, delivery->group) &&
            rk_slice_is_equal(omitted[i].delivery->topic, delivery->topic))
            return true;
    return false;
}

static void settle(struct rk_calls *calls, struct omitted *omitted)
{
    bool has_failed = omitted->reason[0] != '\0';
    struct rk_request request;
    rk_request_init(&request, has_failed ? RK_OP_QUEUE_NACK : RK_OP_QUEUE_RETURN);
    request.forward = true;
    request.id = omitted->id;
    request.ids = (struct rk_strings){&omitted->id, 1};
    request.reason = rk_slice_of_string(omitted->reason);
    RK_SET(&request, ID);
    RK_SET(&request, IDS);
    if (has_failed) RK_SET(&request, REASON);
    rk_calls_tell(calls, &request);
}

bool rk_http_omit_unreadable(struct http_request *in, const struct rk_reply *reply)
{
    if (reply->op != RK_OP_QUEUE_CONSUME) return false;
    struct rk_calls *calls = in->http->services->calls;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_delivery_out *kept =
        rk_arena_calloc(&arena, reply->message_count, sizeof(*kept));
    struct omitted *omitted =
        rk_arena_calloc(&arena, reply->message_count, sizeof(*omitted));
    struct rk_buf scratch;
    rk_buf_init(&scratch);
    struct rk_reply readable = *reply;
    readable.messages = kept;
    readable.message_count = 0;
    uint32_t count = 0;
    bool is_ok = kept != NULL && omitted != NULL;
    for (uint32_t i = 0; is_ok && i < reply->message_count; i++) {
        const struct rk_delivery_out *delivery = &reply->messages[i];
        if (!is_blocked(delivery, omitted, count) &&
            has_json_form(omitted[count].reason, delivery->message, &scratch)) {
            kept[readable.message_count++] = *delivery;
            continue;
        }
        omitted[count].delivery = delivery;
        omitted[count].id = rk_arena_copy(&arena, delivery->id);
        is_ok = omitted[count++].id.data != NULL;
    }
    rk_buf_fini(&scratch);
    is_ok = is_ok && count > 0;
    /* The response comes first, because another call can reuse the memory of `reply`. */
    if (is_ok) rk_http_reply_body(in, &readable);
    for (uint32_t i = 0; is_ok && i < count; i++)
        settle(calls, &omitted[i]);
    rk_arena_fini(&arena);
    return is_ok;
}
