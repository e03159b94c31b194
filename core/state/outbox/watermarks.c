/* Watermarks, with which a destination recognizes a repeated delivery.
 *
 * Their TTL is a duration and not a point in time. A cluster that was down, or is restored
 * from an old backup, still needs them for the entries that its outboxes hold. */
#include "state/outbox/outboxes.h"

#include "base/alloc.h"

_Static_assert(sizeof(struct rk_watermark) <= RK_WATERMARK_BYTES,
               "logical bytes follow memory");

static enum rk_status watermark_enter(struct rk_watermark **out, struct rk_machine *machine,
                                      struct rk_slice key, uint64_t id)
{
    struct rk_map *watermarks = &machine->outboxes->watermarks;
    struct rk_watermark *watermark = rk_calloc(1, sizeof(*watermark) + key.size);
    if (watermark == NULL) return RK_ENOMEM;
    memcpy(watermark->key, key.data, key.size);
    watermark->node.key = rk_slice_of(watermark->key, key.size);
    enum rk_status status = rk_map_insert(watermarks, &watermark->node);
    if (status == RK_OK) {
        status = rk_object_enter(machine, &watermark->object, RK_OBJECT_WATERMARK, id);
        if (status != RK_OK) rk_map_remove(watermarks, &watermark->node);
    }
    if (status != RK_OK) {
        rk_free(watermark);
        return status == RK_EEXIST ? RK_EPROTO : status;
    }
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
    struct rk_map_node *node =
        rk_map_find(&machine->outboxes->watermarks, rk_buf_slice(key));
    if (node != NULL) *out = RK_CONTAINER(node, struct rk_watermark, node);
    enum rk_status status = node != NULL
                                ? rk_object_touch(machine, &(*out)->object)
                                : watermark_enter(out, machine, rk_buf_slice(key), 0);
    if (status == RK_OK) rk_timer_start(machine, &(*out)->object, machine->time_ms, ttl_ms);
    return status;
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
    rk_reader_init(&key, watermark->node.key);
    *origin = (struct rk_origin){.seq = watermark->seq};
    return key_read(&key, origin);
}

static enum rk_status watermark_due(struct rk_machine *machine, struct rk_apply *apply,
                                    struct rk_object *object)
{
    (void)apply;
    struct rk_watermark *watermark = RK_CONTAINER(object, struct rk_watermark, object);
    rk_map_remove(&machine->outboxes->watermarks, &watermark->node);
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
    rk_buf_append_slice(out, watermark->node.key);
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

const struct rk_object_class rk_watermark_classes[] = {
    {RK_OBJECT_WATERMARK, "watermark", watermark_encode, watermark_restore,
     .due = watermark_due},
    {0},
};
