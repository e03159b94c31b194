#include "api/encoding/unreadable.h"

#include "api/encoding/out.h"

#include <stdio.h>

enum { PLACE_SIZE = 96 };

static bool has_json_form(struct rk_omitted *omitted, struct rk_value value,
                          struct rk_buf *scratch)
{
    char place[PLACE_SIZE] = "";
    rk_buf_reset(scratch);
    struct rk_out out = {.buf = scratch};
    if (rk_value_write(&out, value, place, sizeof(place)) != RK_ECONVERT) return true;
    /* The place can end within a character of a key. */
    if (!rk_slice_is_utf8(rk_slice_of_string(place))) place[0] = '\0';
    (void)snprintf(omitted->reason, sizeof(omitted->reason),
                   "not delivered to a JSON consumer: message%s; consume it as msgpack",
                   place);
    return false;
}

/* With `group_batch`, a message must not overtake an omitted one of its group. */
static bool is_blocked(const struct rk_delivery_out *delivery,
                       const struct rk_omitted *omitted, uint32_t count)
{
    for (uint32_t i = 0; delivery->group.size > 0 && i < count; i++)
        if (rk_slice_is_equal(omitted[i].delivery->group, delivery->group) &&
            rk_slice_is_equal(omitted[i].delivery->topic, delivery->topic))
            return true;
    return false;
}

void rk_omitted_settle_request(struct rk_request *out, struct rk_omitted *omitted)
{
    bool has_failed = omitted->reason[0] != '\0';
    rk_request_init(out, has_failed ? RK_OP_QUEUE_NACK : RK_OP_QUEUE_RETURN);
    out->forward = true;
    out->id = omitted->id;
    out->ids = (struct rk_strings){&omitted->id, 1};
    out->reason = rk_slice_of_string(omitted->reason);
    RK_SET(out, ID);
    RK_SET(out, IDS);
    if (has_failed) RK_SET(out, REASON);
}

bool rk_omit_unreadable(struct rk_omission *out, const struct rk_reply *reply,
                        struct rk_arena *arena)
{
    if (reply->op != RK_OP_QUEUE_CONSUME) return false;
    struct rk_delivery_out *kept =
        rk_arena_calloc(arena, reply->message_count, sizeof(*kept));
    *out = (struct rk_omission){
        .readable = *reply,
        .items = rk_arena_calloc(arena, reply->message_count, sizeof(*out->items))};
    out->readable.messages = kept;
    out->readable.message_count = 0;
    struct rk_buf scratch;
    rk_buf_init(&scratch);
    bool is_ok = kept != NULL && out->items != NULL;
    for (uint32_t i = 0; is_ok && i < reply->message_count; i++) {
        const struct rk_delivery_out *delivery = &reply->messages[i];
        struct rk_omitted *omitted = &out->items[out->count];
        if (!is_blocked(delivery, out->items, out->count) &&
            has_json_form(omitted, delivery->message, &scratch)) {
            kept[out->readable.message_count++] = *delivery;
            continue;
        }
        omitted->delivery = delivery;
        omitted->id = rk_arena_copy(arena, delivery->id);
        is_ok = omitted->id.data != NULL;
        out->count++;
    }
    rk_buf_fini(&scratch);
    return is_ok && out->count > 0;
}
