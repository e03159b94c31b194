/* What a remembered answer said. That of a consume holds its messages where they are: with
 * copies, workers who take a full backlog would need as much memory again. Records, and the
 * bytes that are counted, are the same either way. */
#include "state/idempotency/dedup.h"

#include "api/delivery_id.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "state/kernel/shared_values.h"

enum { HOLD_SIZE = 512 }; /* bytes of messages from which it is worth it */

static enum rk_status encode(struct rk_machine *machine, struct rk_answer_body *out,
                             const struct rk_reply *reply)
{
    rk_buf_reset(&machine->scratch);
    rk_reply_encode(&machine->scratch, reply);
    *out = (struct rk_answer_body){.bytes = rk_buf_slice(&machine->scratch)};
    return rk_buf_check(&machine->scratch);
}

/* Keeps only what the messages cannot tell again. A line without message_id marks that. */
static enum rk_status encode_stripped(struct rk_machine *machine,
                                      struct rk_answer_body *out,
                                      const struct rk_reply *reply)
{
    struct rk_reply stripped = *reply;
    stripped.messages = rk_calloc(reply->message_count, sizeof(*reply->messages));
    if (stripped.messages == NULL) return RK_ENOMEM;
    for (uint32_t i = 0; i < reply->message_count; i++) {
        const struct rk_delivery_out *line = &reply->messages[i];
        stripped.messages[i] =
            (struct rk_delivery_out){.id = line->id,
                                     .published_at = line->published_at,
                                     .first_delivered_at = line->first_delivered_at,
                                     .deliveries = line->deliveries,
                                     .failures = line->failures};
    }
    enum rk_status status = encode(machine, out, &stripped);
    rk_free(stripped.messages);
    return status;
}

static enum rk_status hold(struct rk_answer_body *out, const struct rk_reply *reply)
{
    *out = (struct rk_answer_body){0};
    out->held = rk_malloc(sizeof(*out->held));
    if (out->held != NULL && rk_reply_keep(out->held, reply) == RK_OK) return RK_OK;
    rk_free(out->held);
    out->held = NULL;
    return RK_ENOMEM;
}

enum rk_status rk_answer_body_make(struct rk_machine *machine, struct rk_answer_body *out,
                                   const struct rk_reply *reply)
{
    if (reply->message_count == 0) return encode(machine, out, reply);
    if (machine->version >= RK_RESOURCES_VERSION)
        return encode_stripped(machine, out, reply);
    return rk_reply_blob_size(reply) < HOLD_SIZE ? encode(machine, out, reply)
                                                 : hold(out, reply);
}

enum rk_status rk_response_refill(const struct rk_machine *machine, struct rk_reply *reply,
                                  struct rk_arena *arena)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < reply->message_count; i++) {
        struct rk_delivery_out line = reply->messages[i];
        enum rk_status status =
            line.message_id.size == 0
                ? machine->classes[RK_OBJECT_MESSAGE]->redeliver(machine, arena, &line)
                : RK_OK;
        if (status == RK_OK) reply->messages[count++] = line;
        if (status == RK_ESTALE) reply->count++;
        if (status != RK_OK && status != RK_EGONE && status != RK_ESTALE) return status;
    }
    if (count != reply->message_count) reply->found = true;
    reply->message_count = count;
    return RK_OK;
}

static enum rk_status strip(struct rk_machine *machine, struct rk_answer *answer,
                            struct rk_arena *arena)
{
    struct rk_answer_body body;
    struct rk_reply reply;
    if (answer->state != RK_ANSWER_GIVEN || answer->body_size < HOLD_SIZE) return RK_OK;
    rk_arena_reset(arena);
    enum rk_status status = rk_answer_show(&reply, answer, arena);
    if (status != RK_OK || reply.message_count == 0)
        return status == RK_ENOMEM ? status : RK_OK;
    status = rk_object_touch(machine, &answer->object);
    if (status == RK_OK) status = encode_stripped(machine, &body, &reply);
    return status == RK_OK ? rk_answer_give(machine, answer, body) : status;
}

enum rk_status rk_answers_strip(struct rk_machine *machine)
{
    struct rk_map_cursor cursor;
    struct rk_arena arena;
    enum rk_status status = RK_OK;
    rk_arena_init(&arena);
    rk_map_each (node, &machine->clients, &cursor) {
        const struct rk_client *client = RK_CONTAINER(node, struct rk_client, node);
        for (struct rk_answer *at = rk_answer_first(client); status == RK_OK && at != NULL;
             at = rk_answer_after(client, at->seq))
            status = strip(machine, at, &arena);
    }
    rk_arena_fini(&arena);
    return status;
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
    status = hold(out, &reply);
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
