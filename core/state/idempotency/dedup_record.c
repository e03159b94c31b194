/* The records of clients and answers, and what becomes of them with their history. */
#include "state/idempotency/dedup.h"

#include "base/alloc.h"
#include "state/idempotency/archive.h"
#include "state/kernel/owners.h"
#include "state/kernel/snapshot.h"

static void encode_client(const struct rk_machine *machine, const struct rk_object *object,
                          struct rk_buf *out)
{
    (void)machine;
    const struct rk_client *client = RK_CONTAINER_CONST(object, struct rk_client, object);
    rk_buf_blob(out, client->node.key);
    rk_buf_varint(out, client->first_unanswered);
    rk_buf_varint(out, client->active_ms);
    if (client->until_ms != 0) rk_buf_varint(out, client->until_ms);
    struct rk_slice owner = rk_payer_name(client->owner);
    if (owner.size != 0) rk_buf_blob(out, owner);
}

static enum rk_status restore_client(struct rk_machine *machine, struct rk_reader *body,
                                     uint64_t id, struct rk_object **out)
{
    struct rk_slice name = rk_read_blob(body);
    uint64_t first_unanswered = rk_read_varint(body);
    uint64_t active_ms = rk_read_varint(body);
    bool has_end = rk_reader_left(body) != 0; /* since machine version 2 */
    uint64_t until_ms = has_end ? rk_read_varint(body) : 0;
    bool has_owner = rk_reader_left(body) != 0; /* since machine version 11 */
    struct rk_slice owner = has_owner ? rk_read_blob(body) : RK_SLICE_EMPTY;
    if (body->is_failed || has_end != (until_ms != 0) || has_owner != (owner.size != 0) ||
        owner.size > RK_OWNER_SIZE_MAX || name.size == 0 ||
        name.size > RK_CLIENT_NAME_MAX || rk_client_find(machine, name) != NULL)
        return RK_EPROTO;
    struct rk_client *client = rk_client_enter(machine, name, owner, id);
    if (client == NULL) return RK_ENOMEM;
    client->first_unanswered = first_unanswered;
    client->active_ms = active_ms;
    client->until_ms = until_ms;
    *out = &client->object;
    return RK_OK;
}

static bool is_consume(struct rk_apply *apply, const struct rk_answer *answer)
{
    struct rk_reply reply;
    return answer->state == RK_ANSWER_GIVEN &&
           rk_answer_show(&reply, answer, apply->arena) == RK_OK &&
           reply.op == RK_OP_QUEUE_CONSUME;
}

enum rk_status rk_dedup_retire(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_map_cursor cursor;
    enum rk_status status = machine->group == 0 ? rk_archives_clear(machine) : RK_OK;
    rk_map_each (node, &machine->clients, &cursor) {
        if (machine->group != 0 || status != RK_OK) break;
        struct rk_client *client = RK_CONTAINER(node, struct rk_client, node);
        status = rk_object_touch(machine, &client->object);
        if (status == RK_OK) status = rk_client_drop(machine, apply, client);
    }
    rk_list_each_safe (link, &machine->objects) {
        struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (status != RK_OK || object->kind != RK_OBJECT_ANSWER) continue;
        struct rk_answer *answer = RK_CONTAINER(object, struct rk_answer, object);
        rk_arena_reset(apply->arena);
        if (!is_consume(apply, answer)) continue;
        struct rk_client *client = answer->client;
        status = rk_answer_drop(machine, answer);
        if (machine->version >= 2) rk_client_watch(machine, client, apply->now);
    }
    return status;
}

static void encode_answer(const struct rk_machine *machine, const struct rk_object *object,
                          struct rk_buf *out)
{
    (void)machine;
    const struct rk_answer *answer = RK_CONTAINER_CONST(object, struct rk_answer, object);
    rk_buf_varint(out, answer->client->object.id);
    rk_buf_varint(out, answer->seq);
    rk_buf_u8(out, answer->state);
    if (answer->state == RK_ANSWER_PENDING) rk_buf_varint(out, answer->wait->id);
    if (answer->state == RK_ANSWER_GIVEN) rk_answer_body_put(out, answer);
    if (answer->until_ms == 0) return;
    rk_buf_varint(out, answer->until_ms);
    rk_buf_u8(out, answer->is_kept);
    if (answer->fingerprint != 0) rk_buf_u32(out, answer->fingerprint);
}

static enum rk_status restore_answer(struct rk_machine *machine, struct rk_reader *body,
                                     uint64_t id, struct rk_object **out)
{
    uint64_t client_id = rk_read_varint(body);
    uint64_t seq = rk_read_varint(body);
    uint8_t state = rk_read_u8(body);
    uint64_t wait_id = state == RK_ANSWER_PENDING ? rk_read_varint(body) : 0;
    struct rk_slice given = state == RK_ANSWER_GIVEN ? rk_read_blob(body) : RK_SLICE_EMPTY;
    bool has_end = rk_reader_left(body) != 0; /* since machine version 2 */
    uint64_t until_ms = has_end ? rk_read_varint(body) : 0;
    bool is_kept = has_end && rk_record_flags(body, 1) != 0;
    bool has_fingerprint = rk_reader_left(body) != 0; /* since machine version 23 */
    uint32_t fingerprint = has_fingerprint ? rk_read_u32(body) : 0;
    if (has_fingerprint && (fingerprint == 0 || state != RK_ANSWER_PENDING))
        return RK_EPROTO;
    struct rk_object *client = rk_object_find(machine, RK_OBJECT_CLIENT, client_id);
    struct rk_object *wait = rk_object_find(machine, RK_OBJECT_WAIT, wait_id);
    if (wait == NULL) wait = rk_object_find(machine, RK_OBJECT_SWEEP, wait_id);
    if (body->is_failed || has_end != (until_ms != 0) || client == NULL ||
        state < RK_ANSWER_GIVEN || state > RK_ANSWER_CANCELLED)
        return RK_EPROTO;
    if ((state == RK_ANSWER_PENDING) != (wait != NULL)) return RK_EPROTO;
    struct rk_client *owner = RK_CONTAINER(client, struct rk_client, object);
    if (rk_answer_find(owner, seq) != NULL) return RK_EPROTO;
    struct rk_answer_body said;
    enum rk_status status = rk_answer_body_restore(machine, &said, given);
    if (status != RK_OK) return status;
    struct rk_answer *answer =
        rk_answer_enter(machine, owner, seq, (enum rk_answer_state)state, said, id);
    if (answer == NULL) return RK_ENOMEM;
    answer->wait = wait;
    answer->until_ms = until_ms;
    answer->fingerprint = fingerprint;
    answer->is_kept = is_kept;
    if (is_kept && state == RK_ANSWER_GIVEN) {
        if (rk_heap_push(&machine->kept, &answer->kept) != RK_OK) return RK_ENOMEM;
        owner->kept_count++;
    }
    *out = &answer->object;
    return RK_OK;
}

static void free_answer(struct rk_object *object)
{
    rk_answer_free(RK_CONTAINER(object, struct rk_answer, object));
}

static enum rk_status answers_restored(struct rk_machine *machine)
{
    struct rk_map_cursor cursor;
    if (machine->version < 2) return RK_OK;
    for (size_t i = 0; i < machine->kept.count; i++) {
        const struct rk_answer *answer =
            RK_CONTAINER_CONST(rk_heap_at(&machine->kept, i), struct rk_answer, kept);
        if (!rk_timer_is_armed(&answer->object)) return RK_EPROTO;
    }
    rk_map_each (node, &machine->clients, &cursor) {
        const struct rk_client *client = RK_CONTAINER_CONST(node, struct rk_client, node);
        uint32_t held = client->pending_count + client->kept_count;
        bool is_held = held != 0 && held == client->answer_count;
        if (!is_held && !rk_timer_is_armed(&client->object)) return RK_EPROTO;
    }
    return RK_OK;
}

const struct rk_object_class rk_dedup_classes[] = {
    {RK_OBJECT_CLIENT, "client", encode_client, restore_client, .due = rk_client_due,
     .relocate = rk_client_relocate},
    {RK_OBJECT_ANSWER, "answer", encode_answer, restore_answer, .due = rk_answer_due,
     .free = free_answer, .restored = answers_restored, .relocate = rk_answer_relocate},
    {0},
};
