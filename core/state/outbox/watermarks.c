/* Watermarks, with which a destination recognizes a repeated delivery.
 *
 * Their TTL is a duration and not a point in time. A cluster that was down, or is restored
 * from an old backup, still needs them for the entries that its outboxes hold. */
#include "state/outbox/outboxes.h"

#include "base/alloc.h"
#include "state/kernel/relocate.h"

_Static_assert(sizeof(struct rk_watermark) <= RK_WATERMARK_BYTES,
               "logical bytes follow memory");

static struct rk_watermark *watermark_at(struct rk_name_node *node)
{
    return node != NULL ? RK_CONTAINER(node, struct rk_watermark, name_node) : NULL;
}

static enum rk_status watermark_enter(struct rk_watermark **out, struct rk_machine *machine,
                                      struct rk_slice key, uint64_t id)
{
    struct rk_outboxes *outboxes = machine->outboxes;
    if (rk_names_find(&outboxes->watermarks, key) != NULL) return RK_EPROTO;
    struct rk_watermark *watermark = rk_calloc(1, sizeof(*watermark) + key.size);
    if (watermark == NULL) return RK_ENOMEM;
    if (rk_object_enter(machine, &watermark->object, RK_OBJECT_WATERMARK, id) != RK_OK) {
        rk_free(watermark);
        return RK_ENOMEM;
    }
    memcpy(watermark->key, key.data, key.size);
    watermark->name_node.name = rk_slice_of(watermark->key, key.size);
    rk_names_insert(&outboxes->watermarks, &watermark->name_node);
    rk_list_push_back(&outboxes->used_watermarks, &watermark->use_link);
    rk_object_count(machine, &watermark->object, (uint32_t)(RK_WATERMARK_BYTES + key.size));
    *out = watermark;
    return RK_OK;
}

enum rk_status rk_watermark_use(struct rk_watermark **out, struct rk_machine *machine,
                                struct rk_slice topic, const struct rk_origin *origin,
                                uint64_t ttl_ms)
{
    struct rk_buf *key = &machine->scratch;
    rk_buf_reset(key);
    rk_buf_blob(key, topic);
    rk_buf_blob(key, origin->source);
    rk_buf_varint(key, origin->stream);
    if (rk_buf_check(key) != RK_OK) return RK_ENOMEM;
    *out = watermark_at(rk_names_find(&machine->outboxes->watermarks, rk_buf_slice(key)));
    enum rk_status status = *out != NULL
                                ? rk_object_touch(machine, &(*out)->object)
                                : watermark_enter(out, machine, rk_buf_slice(key), 0);
    if (status != RK_OK) return status;
    rk_timer_start(machine, &(*out)->object, machine->time_ms, ttl_ms);
    rk_list_remove(&(*out)->use_link);
    rk_list_push_back(&machine->outboxes->used_watermarks, &(*out)->use_link);
    return RK_OK;
}

/* The watermark after `last`, or the first one, whose key starts with machine->scratch. */
static struct rk_watermark *next_with_prefix(const struct rk_machine *machine,
                                             const struct rk_watermark *last)
{
    return watermark_at(
        rk_names_next(&machine->outboxes->watermarks, rk_buf_slice(&machine->scratch),
                      last != NULL ? last->name_node.name : RK_SLICE_EMPTY));
}

enum rk_status rk_watermarks_raise(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    const struct rk_origin origin = {.source = request->name, .stream = machine->history};
    struct rk_watermark *watermark;
    enum rk_status status =
        rk_watermark_use(&watermark, machine, request->topic, &origin, RK_WATERMARK_MS);
    rk_buf_reset(&machine->scratch);
    rk_buf_blob(&machine->scratch, request->topic);
    rk_buf_blob(&machine->scratch, request->name);
    if (status == RK_OK) status = rk_buf_check(&machine->scratch);
    for (watermark = NULL;
         status == RK_OK && (watermark = next_with_prefix(machine, watermark)) != NULL;) {
        status = rk_object_touch(machine, &watermark->object);
        if (watermark->seq < request->number) watermark->seq = request->number;
    }
    apply->reply->ok = true;
    return status;
}

/* A delivery that is still in flight must find them. Any beyond one step expire as usual.
 */
enum rk_status rk_watermarks_drop(struct rk_machine *machine, struct rk_slice topic)
{
    struct rk_watermark *watermark = NULL;
    rk_buf_reset(&machine->scratch);
    rk_buf_blob(&machine->scratch, topic);
    enum rk_status status = rk_buf_check(&machine->scratch);
    for (uint32_t left = RK_PURGE_SLICE;
         status == RK_OK && left > 0 &&
         (watermark = next_with_prefix(machine, watermark)) != NULL;
         left--) {
        status = rk_object_touch(machine, &watermark->object);
        rk_timer_start(machine, &watermark->object, machine->time_ms, RK_NAMES_IDLE_MS);
    }
    return status;
}

uint32_t rk_watermarks_idle(const struct rk_machine *machine, uint64_t now,
                            struct rk_due_in *out, uint32_t max)
{
    uint32_t count = 0;
    rk_list_each (link, &machine->outboxes->used_watermarks) {
        const struct rk_object *object =
            &RK_CONTAINER_CONST(link, struct rk_watermark, use_link)->object;
        if (count == max || rk_timer_left(object, now) + RK_NAMES_IDLE_MS > RK_WATERMARK_MS)
            break;
        out[count++] = rk_object_due(object);
    }
    return count;
}

static struct rk_slice key_read(struct rk_reader *key, struct rk_origin *origin)
{
    struct rk_slice topic = rk_read_blob(key);
    origin->source = rk_read_blob(key);
    origin->stream = rk_read_varint(key);
    return topic;
}

struct rk_slice rk_watermark_topic(const struct rk_watermark *watermark,
                                   struct rk_origin *origin)
{
    struct rk_reader key;
    rk_reader_init(&key, watermark->name_node.name);
    *origin = (struct rk_origin){.seq = watermark->seq};
    return key_read(&key, origin);
}

static enum rk_status watermark_due(struct rk_machine *machine, struct rk_apply *apply,
                                    struct rk_object *object)
{
    (void)apply;
    struct rk_watermark *watermark = RK_CONTAINER(object, struct rk_watermark, object);
    rk_names_remove(&machine->outboxes->watermarks, &watermark->name_node);
    rk_list_remove(&watermark->use_link);
    rk_object_leave(machine, object);
    rk_free(watermark);
    return RK_OK;
}

static void watermark_encode(const struct rk_machine *machine,
                             const struct rk_object *object, struct rk_buf *out)
{
    (void)machine;
    const struct rk_watermark *watermark = (const void *)object;
    rk_buf_varint(out, watermark->seq);
    rk_buf_append_slice(out, watermark->name_node.name);
}

static enum rk_status watermark_restore(struct rk_machine *machine, struct rk_reader *body,
                                        uint64_t id, struct rk_object **out)
{
    struct rk_origin origin = {.seq = rk_read_varint(body)};
    struct rk_slice key = rk_slice_of(body->at, rk_reader_left(body));
    (void)key_read(body, &origin);
    struct rk_watermark *watermark;
    enum rk_status status = rk_reader_check(body, true);
    if (status == RK_OK) status = watermark_enter(&watermark, machine, key, id);
    if (status != RK_OK) return status;
    watermark->seq = origin.seq;
    *out = &watermark->object;
    return RK_OK;
}

static void watermark_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_watermark *from = RK_CONTAINER(object, struct rk_watermark, object);
    struct rk_watermark *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_names(&move->machine->outboxes->watermarks, &to->name_node, &from->name_node);
    rk_relink_list(&to->use_link, &from->use_link);
}

const struct rk_object_class rk_watermark_classes[] = {
    {RK_OBJECT_WATERMARK, "watermark", watermark_encode, watermark_restore,
     .due = watermark_due, .relocate = watermark_relocate},
    {0},
};
