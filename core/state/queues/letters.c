#include "state/queues/letters.h"

#include "base/assert.h"
#include "base/slot.h"
#include "state/outbox/outboxes.h"

#include <inttypes.h>
#include <stdio.h>

#define HEADER_SOURCE    RK_SLICE_LITERAL("rukun-source")
#define HEADER_SOURCE_ID RK_SLICE_LITERAL("rukun-source-id")

enum { ADDED_HEADERS_MAX = 3 };

/* A copy of the message for an outbox, with space for more headers. */
static enum rk_status copy_of(struct rk_message_in *out, const struct rk_message *message,
                              struct rk_arena *arena)
{
    struct rk_headers headers;
    *out = (struct rk_message_in){.data = {rk_message_data(message), message->encoding},
                                  .priority = message->priority,
                                  .group = rk_message_group(message),
                                  .tenant = rk_message_tenant(message)};
    if (out->data.encoding == RK_ENCODING_NONE) out->data.encoding = RK_ENCODING_RAW;
    enum rk_status status = rk_message_headers(&headers, message, arena);
    if (status != RK_OK) return status;
    out->headers.items =
        rk_arena_calloc(arena, headers.count + ADDED_HEADERS_MAX, sizeof(*headers.items));
    if (out->headers.items == NULL) return RK_ENOMEM;
    for (; out->headers.count < headers.count; out->headers.count++)
        out->headers.items[out->headers.count] = headers.items[out->headers.count];
    return RK_OK;
}

/* Makes it the last header, in place of an earlier one. An empty value changes nothing. */
static void put_last(struct rk_headers *headers, struct rk_slice name,
                     struct rk_slice value)
{
    if (value.size == 0) return;
    (void)rk_headers_take(headers, name);
    headers->items[headers->count++] = (struct rk_header){name, value};
}

/* --- becoming a dead letter */

/* The value of RK_HEADER_ORIGIN, given the one that the message has. Empty without memory.
 */
static struct rk_slice origin_of(const struct rk_machine *machine,
                                 const struct rk_message *message, struct rk_slice id,
                                 struct rk_slice old, struct rk_arena *arena)
{
    enum { DIGITS_MAX = 9 };
    uint64_t deliveries = 0;
    size_t at = 0;
    for (; at < old.size && at < DIGITS_MAX && old.data[at] >= '0' && old.data[at] <= '9';
         at++)
        deliveries = deliveries * 10 + (uint64_t)(old.data[at] - '0');
    struct rk_buf text;
    rk_buf_init(&text);
    if (at != 0 && at < old.size && old.data[at] == ' ') {
        rk_buf_printf(&text, "%" PRIu64, deliveries + message->deliveries);
        rk_buf_append(&text, old.data + at, old.size - at);
    } else {
        rk_buf_printf(&text, "%" PRIu32 " %.*s %" PRIu64 " %" PRIu64, message->deliveries,
                      (int)id.size, (const char *)id.data,
                      rk_calendar_timestamp(machine, message->published_ms),
                      rk_calendar_timestamp(machine, message->first_delivered_ms));
    }
    struct rk_slice value = rk_buf_check(&text) == RK_OK
                                ? rk_arena_copy(arena, rk_buf_slice(&text))
                                : RK_SLICE_EMPTY;
    rk_buf_fini(&text);
    return value;
}

static enum rk_status send_to_dead_topic(struct rk_machine *machine, struct rk_apply *apply,
                                         struct rk_message *message, struct rk_slice to)
{
    struct rk_message_in copy;
    struct rk_headers *headers = &copy.headers;
    struct rk_slice id =
        rk_message_id_text(machine, message->topic, message->object.id, 0, apply->arena);
    enum rk_status status =
        id.size != 0 ? copy_of(&copy, message, apply->arena) : RK_ENOMEM;
    if (status != RK_OK) return status;
    struct rk_slice origin = RK_SLICE_EMPTY;
    if (message->first_delivered_ms != 0) {
        origin = origin_of(machine, message, id, rk_headers_take(headers, RK_HEADER_ORIGIN),
                           apply->arena);
        if (origin.size == 0) return RK_ENOMEM;
    }
    copy.origin.is_dead_letter = true;
    put_last(headers, HEADER_SOURCE, rk_topic_name(message->topic));
    put_last(headers, HEADER_SOURCE_ID, id);
    put_last(headers, RK_HEADER_ORIGIN, origin);
    put_last(headers, RK_HEADER_LETTER, rk_message_header(message, RK_HEADER_LETTER));
    status = rk_topic_send(machine, message->topic, to, &copy, message);
    return status == RK_OK ? rk_message_remove(machine, apply, message) : status;
}

static enum rk_status move_to_dead_queue(struct rk_machine *machine, struct rk_apply *apply,
                                         struct rk_message *message)
{
    const struct rk_topic *topic = message->topic;
    struct rk_topic *dead = rk_topic_dead(machine, topic);
    enum rk_status status = RK_OK;
    if (dead == NULL) {
        struct rk_slice suffix = RK_TOPIC_DEAD_SUFFIX;
        uint8_t name[2 * RK_NAME_MAX];
        RK_ASSERT(topic->name_size + suffix.size <= sizeof(name));
        memcpy(name, topic->name, topic->name_size);
        memcpy(name + topic->name_size, suffix.data, suffix.size);
        status = rk_topic_enter(machine, rk_slice_of(name, topic->name_size + suffix.size),
                                0, &dead);
    }
    if (status == RK_OK) status = rk_object_touch(machine, &dead->object);
    if (status == RK_OK) status = rk_dedup_release(machine, message);
    if (status == RK_OK) status = rk_message_detach(machine, apply, message);
    if (status != RK_OK) return status;
    dead->published++;
    return rk_message_arrive(machine, apply, message, dead);
}

/* Records when and why the message failed. Only a nack has settled its last delivery. */
static enum rk_status note_failure(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_message *message)
{
    char text[24];
    size_t size = (size_t)snprintf(text, sizeof(text), "%" PRIu64 " ",
                                   rk_calendar_timestamp(machine, apply->now));
    enum rk_status status = RK_OK;
    if (!message->is_settled)
        status = rk_message_set_header(
            machine, message, (struct rk_header){RK_HEADER_REASON, RK_REASON_TIMEOUT});
    if (status != RK_OK) return status;
    return rk_message_set_header(
        machine, message, (struct rk_header){RK_HEADER_LETTER, rk_slice_of(text, size)});
}

enum rk_status rk_letter_bury(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_message *message)
{
    const struct rk_source *source = rk_source_find(machine, rk_topic_name(message->topic));
    struct rk_slice to = source != NULL ? source->routes.dead_topic : RK_SLICE_EMPTY;
    if (machine->version >= RK_WORKERS_VERSION) {
        enum rk_status status = note_failure(machine, apply, message);
        if (status != RK_OK) return status;
    }
    return to.size != 0 ? send_to_dead_topic(machine, apply, message, to)
                        : move_to_dead_queue(machine, apply, message);
}

/* --- returning */

/* Whether it has this reason from RK_WORKERS_VERSION. A redrive removes it, or it would
 * also explain the next nack without a reason. */
static bool has_timed_out(const struct rk_message *message)
{
    return rk_message_header(message, RK_HEADER_LETTER).size != 0 &&
           rk_slice_is_equal(rk_message_header(message, RK_HEADER_REASON),
                             RK_REASON_TIMEOUT);
}

enum rk_status rk_letter_revive(struct rk_machine *machine, struct rk_message *message)
{
    enum rk_status status = RK_OK;
    if (rk_message_header(message, RK_HEADER_LETTER).size == 0) return RK_OK;
    if (has_timed_out(message))
        status = rk_message_set_header(machine, message,
                                       (struct rk_header){.name = RK_HEADER_REASON});
    if (status != RK_OK) return status;
    return rk_message_set_header(machine, message,
                                 (struct rk_header){.name = RK_HEADER_LETTER});
}

enum rk_status rk_letter_send(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_message *message, struct rk_topic *from,
                              struct rk_slice to)
{
    struct rk_message_in copy;
    enum rk_status status = copy_of(&copy, message, apply->arena);
    if (status != RK_OK) return status;
    if (message->source_size != 0 && machine->version >= 9)
        (void)rk_headers_take(&copy.headers, RK_HEADER_ORIGIN);
    if (has_timed_out(message)) (void)rk_headers_take(&copy.headers, RK_HEADER_REASON);
    (void)rk_headers_take(&copy.headers, RK_HEADER_LETTER);
    status = rk_topic_send(machine, from, to, &copy, message);
    return status == RK_OK ? rk_message_remove(machine, apply, message) : status;
}
