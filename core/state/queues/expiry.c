#include "state/queues/expiry.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "state/queues/queues.h"

enum { STEPS_BYTES = 208 }; /* logical */
_Static_assert(sizeof(struct rk_ttl_steps) <= STEPS_BYTES, "logical bytes follow memory");

uint64_t rk_ttl_delay(const struct rk_machine *machine, const struct rk_message_in *in)
{
    if (machine->version < RK_SAFEGUARDS_VERSION) return 0;
    if (in->deliver_at == 0) return in->delay_ms;
    uint64_t now = rk_calendar_time(machine, machine->time_ms);
    return in->deliver_at > now ? in->deliver_at - now : 0;
}

/* The step that covers a message, or NULL. */
static const struct rk_ttl_step *step_of(const struct rk_topic *topic, uint64_t order)
{
    const struct rk_ttl_steps *steps = topic->ttl_steps;
    for (uint64_t i = 0; steps != NULL && i < steps->count; i++)
        if (order <= steps->items[i].order) return &steps->items[i];
    return NULL;
}

void rk_ttl_take(const struct rk_machine *machine, struct rk_message *message,
                 const struct rk_topic *topic, uint64_t delay_ms)
{
    uint64_t ttl_ms = topic->settings.ttl_ms;
    /* A replaced job keeps its order, and a step extends it from that step's TTL. */
    const struct rk_ttl_step *step = ttl_ms != 0 ? step_of(topic, message->order) : NULL;
    if (step != NULL && machine->version >= RK_COMPOSITION_VERSION) ttl_ms = step->taken_ms;
    message->expires_at = ttl_ms != 0 ? machine->time_ms + delay_ms + ttl_ms : 0;
    message->has_topic_ttl = ttl_ms != 0 && machine->version >= RK_SAFEGUARDS_VERSION;
}

uint64_t rk_ttl_extend(const struct rk_topic *topic, uint64_t order, uint64_t expires_at)
{
    const struct rk_ttl_step *step = step_of(topic, order);
    if (step == NULL) return expires_at;
    return step->granted_ms != 0 ? expires_at + step->granted_ms - step->taken_ms : 0;
}

uint64_t rk_message_expiry(const struct rk_message *message)
{
    return message->has_topic_ttl
               ? rk_ttl_extend(message->topic, message->order, message->expires_at)
               : message->expires_at;
}

/* An older step has seen every TTL that a newer one has, so it has the longer grant. */
static void merge_oldest(struct rk_ttl_steps *steps)
{
    struct rk_ttl_step *items = steps->items;
    RK_ASSERT(steps->count >= 2);
    items[1].granted_ms = items[0].granted_ms;
    if (items[0].taken_ms < items[1].taken_ms) items[1].taken_ms = items[0].taken_ms;
    memmove(items, items + 1, --steps->count * sizeof(*items));
}

enum rk_status rk_ttl_change(struct rk_machine *machine, struct rk_topic *topic,
                             uint64_t ttl_ms)
{
    uint64_t old_ms = topic->settings.ttl_ms;
    if (machine->version < RK_SAFEGUARDS_VERSION || ttl_ms == old_ms) return RK_OK;
    struct rk_ttl_steps steps = {0};
    if (topic->message_count == 0) return rk_ttl_steps_store(machine, topic, &steps);
    if (topic->ttl_steps != NULL) steps = *topic->ttl_steps;
    if (old_ms != 0 &&
        (steps.count == 0 || steps.items[steps.count - 1].order < topic->order)) {
        if (steps.count == RK_TTL_STEPS_MAX) merge_oldest(&steps);
        steps.items[steps.count++] = (struct rk_ttl_step){topic->order, old_ms, old_ms};
    }
    for (struct rk_ttl_step *step = steps.items; step < steps.items + steps.count; step++)
        if (step->granted_ms != 0 && (ttl_ms == 0 || ttl_ms > step->granted_ms))
            step->granted_ms = ttl_ms;
    return rk_ttl_steps_store(machine, topic, &steps);
}

void rk_ttl_steps_encode(struct rk_buf *out, const struct rk_ttl_steps *steps)
{
    for (uint64_t i = 0; i < steps->count; i++) {
        rk_buf_varint(out, steps->items[i].order);
        rk_buf_varint(out, steps->items[i].taken_ms);
        rk_buf_varint(out, steps->items[i].granted_ms);
    }
}

enum rk_status rk_ttl_steps_decode(struct rk_ttl_steps *out, struct rk_reader *body)
{
    for (out->count = 0; rk_reader_left(body) != 0 && !body->is_failed; out->count++) {
        if (out->count == RK_TTL_STEPS_MAX) return RK_EPROTO;
        struct rk_ttl_step *step = &out->items[out->count];
        step->order = rk_read_varint(body);
        step->taken_ms = rk_read_varint(body);
        step->granted_ms = rk_read_varint(body);
        if (step->granted_ms != 0 && step->granted_ms < step->taken_ms) return RK_EPROTO;
    }
    return rk_reader_check(body, true);
}

enum rk_status rk_ttl_steps_store(struct rk_machine *machine, struct rk_topic *topic,
                                  const struct rk_ttl_steps *steps)
{
    uint32_t bytes = topic->object.bytes - (topic->ttl_steps != NULL ? STEPS_BYTES : 0);
    if (steps->count == 0) {
        rk_free(topic->ttl_steps);
        topic->ttl_steps = NULL;
    } else {
        if (topic->ttl_steps == NULL) topic->ttl_steps = rk_malloc(sizeof(*steps));
        if (topic->ttl_steps == NULL) return RK_ENOMEM;
        *topic->ttl_steps = *steps;
        bytes += STEPS_BYTES;
    }
    rk_object_count(machine, &topic->object, bytes);
    return RK_OK;
}
