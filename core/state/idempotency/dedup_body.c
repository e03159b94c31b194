/* What a remembered answer said. That of a consume holds its messages where they are: with
 * copies, workers who take a full backlog would need as much memory again. Records, and the
 * bytes that are counted, are the same either way. */
#include "state/idempotency/dedup.h"

#include "api/delivery_id.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "state/kernel/shared_values.h"

enum { HOLD_SIZE = 512 }; /* bytes of messages from which it is worth it */

enum rk_status rk_answer_body_make(struct rk_machine *machine, struct rk_answer_body *out,
                                   const struct rk_reply *reply)
{
    *out = (struct rk_answer_body){0};
    if (reply->message_count == 0 || rk_reply_blob_size(reply) < HOLD_SIZE) {
        rk_buf_reset(&machine->scratch);
        rk_reply_encode(&machine->scratch, reply);
        out->bytes = rk_buf_slice(&machine->scratch);
        return rk_buf_check(&machine->scratch);
    }
    out->held = rk_malloc(sizeof(*out->held));
    if (out->held != NULL && rk_reply_keep(out->held, reply) == RK_OK) return RK_OK;
    rk_free(out->held);
    out->held = NULL;
    return RK_ENOMEM;
}

/* The message is older than the answer, so it is restored already, if it is still there. */
static void find_blob(const struct rk_machine *machine, struct rk_delivery_out *delivery)
{
    struct rk_delivery_id id;
    if (rk_delivery_id_parse(&id, delivery->message_id) != RK_OK) return;
    struct rk_object *object = rk_object_find(machine, RK_OBJECT_MESSAGE, id.message);
    if (object == NULL) return;
    struct rk_slice payload = machine->classes[RK_OBJECT_MESSAGE]->payload(object);
    if (!rk_slice_is_equal(payload, delivery->message.bytes)) return;
    delivery->message.bytes = payload;
    delivery->blob = object;
}

/* A message that is gone may have been delivered many times. */
static enum rk_status share_blob(struct rk_machine *machine,
                                 struct rk_delivery_out *delivery)
{
    struct rk_slice *bytes = &delivery->message.bytes;
    find_blob(machine, delivery);
    if (delivery->blob != NULL || bytes->size < RK_SHARED_VALUE_MIN) return RK_OK;
    const uint8_t *blob = rk_shared_value(&machine->restored_values, *bytes);
    if (blob == NULL) return RK_ENOMEM;
    *bytes = rk_slice_of(blob, bytes->size);
    delivery->blob = blob;
    return RK_OK;
}

enum rk_status rk_answer_body_restore(struct rk_machine *machine,
                                      struct rk_answer_body *out, struct rk_slice bytes)
{
    struct rk_reply reply;
    *out = (struct rk_answer_body){.bytes = bytes};
    if (bytes.size < HOLD_SIZE) return RK_OK;
    rk_arena_reset(&machine->arena);
    enum rk_status status = rk_reply_decode(&reply, bytes, &machine->arena);
    if (status == RK_ENOMEM) return status;
    if (status != RK_OK || reply.entry_count > 0) return RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < reply.message_count; i++)
        status = share_blob(machine, &reply.messages[i]);
    if (status != RK_OK || rk_reply_blob_size(&reply) < HOLD_SIZE) return status;
    status = rk_answer_body_make(machine, out, &reply);
    if (status != RK_OK || rk_kept_size(out->held) == bytes.size) return status;
    rk_answer_held_free(out->held);
    return RK_EPROTO;
}

void rk_answer_held_free(struct rk_kept_reply *held)
{
    if (held != NULL) rk_kept_drop(held);
    rk_free(held);
}

enum rk_status rk_answer_show(struct rk_reply *out, const struct rk_answer *answer,
                              struct rk_arena *arena)
{
    if (answer->held != NULL) return rk_kept_show(out, answer->held, arena);
    return rk_reply_decode(out, rk_slice_of(answer->body, answer->body_size), arena);
}

void rk_answer_body_put(struct rk_buf *out, const struct rk_answer *answer)
{
    struct rk_arena arena;
    struct rk_reply reply;
    if (answer->held == NULL) {
        rk_buf_blob(out, rk_slice_of(answer->body, answer->body_size));
        return;
    }
    rk_arena_init(&arena);
    rk_buf_varint(out, answer->body_size);
    size_t start = out->size;
    if (rk_buf_reserve(out, answer->body_size) == RK_OK &&
        rk_kept_show(&reply, answer->held, &arena) == RK_OK)
        rk_reply_encode(out, &reply);
    else
        out->is_failed = true;
    RK_ASSERT(out->is_failed || out->size - start == answer->body_size);
    rk_arena_fini(&arena);
}
