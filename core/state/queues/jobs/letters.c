#include "state/queues/jobs/letters.h"

#include "base/assert.h"
#include "base/slot.h"
#include "state/outbox/outboxes.h"
#include "state/queues/jobs/jobs.h"

#include <inttypes.h>
#include <stdio.h>

#define HEADER_SOURCE RK_SLICE_LITERAL("rukun-source")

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
    (void)rk_headers_take(&headers, RK_HEADER_ATTEMPTS);
    (void)rk_headers_take(&headers, RK_HEADER_WAITING);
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

static struct rk_slice hidden_key(uint8_t out[1 + RK_DELIVERY_ID_SIZE], struct rk_slice id)
{
    out[0] = '\0';
    memcpy(out + 1, id.data, id.size);
    return rk_slice_of(out, 1 + id.size);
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
    put_last(headers, RK_HEADER_SOURCE_ID, id);
    put_last(headers, RK_HEADER_ORIGIN, origin);
    put_last(headers, RK_HEADER_LETTER, rk_message_header(message, RK_HEADER_LETTER));
    uint8_t key[1 + RK_DELIVERY_ID_SIZE];
    bool has_job = false;
    if (machine->version >= RK_WORKERS_VERSION)
        status = rk_job_buried(machine, message, to, &has_job);
    if (status == RK_OK)
        status = rk_job_end(machine, apply, rk_job_of(message),
                            has_job ? RK_JOB_DEAD : RK_JOB_REMOVED);
    if (status == RK_OK)
        status =
            rk_notice_add(apply, message->topic, rk_message_tie(machine, message), false);
    if (has_job) {
        copy.unique_key = hidden_key(key, id);
        copy.unique_scope = RK_UNIQUE_ACKED;
    }
    if (status == RK_OK)
        status = rk_outbox_send(machine, rk_topic_name(message->topic), to, &copy, message);
    return status == RK_OK ? rk_message_discard(machine, apply, message) : status;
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
    if (status == RK_OK)
        status = rk_job_end(machine, apply, rk_job_of(message), RK_JOB_DEAD);
    if (status == RK_OK) status = rk_message_detach(machine, apply, message);
    if (status != RK_OK) return status;
    dead->published++;
    return rk_message_arrive(machine, apply, message, dead);
}

/* The unique key to hold again after a return. A dead letter of another topic keeps that
 * topic's key, until it moves on to a second dead_topic. */
static struct rk_slice key_to_keep(const struct rk_machine *machine,
                                   const struct rk_message *message, bool moves_on)
{
    if (message->source_size != 0 && !moves_on)
        return rk_letter_parse(rk_message_header(message, RK_HEADER_LETTER)).unique_key;
    bool is_own = message->source_size == 0 && message->unique != NULL &&
                  rk_dedup_topic(machine, message->unique) == message->topic;
    return is_own ? rk_dedup_key(message->unique) : RK_SLICE_EMPTY;
}

enum { IDENTITY_SIZE = 48 };

/* A dead letter of another topic keeps its job's identity for as long as its key. */
static struct rk_slice identity_to_keep(char out[IDENTITY_SIZE],
                                        const struct rk_machine *machine,
                                        const struct rk_message *message, bool moves_on)
{
    if (machine->version < RK_IDENTITY_VERSION) return RK_SLICE_EMPTY;
    if (!moves_on) {
        const struct rk_slice kept =
            rk_letter_parse(rk_message_header(message, RK_HEADER_LETTER)).identity;
        return kept.size < IDENTITY_SIZE ? kept : RK_SLICE_EMPTY;
    }
    (void)snprintf(out, IDENTITY_SIZE, ",%" PRIu32 ",%" PRIu32 ",%" PRIu64,
                   (uint32_t)message->attempt, (uint32_t)message->failures,
                   rk_calendar_timestamp(machine, message->published_ms));
    return rk_slice_of_string(out);
}

/* Records when and why the message failed. Only a nack has settled its last delivery. */
static enum rk_status note_failure(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_message *message, bool moves_on)
{
    char text[24 + IDENTITY_SIZE + RK_NAME_MAX], digits[IDENTITY_SIZE];
    const struct rk_slice key = key_to_keep(machine, message, moves_on);
    const struct rk_slice identity = identity_to_keep(digits, machine, message, moves_on);
    size_t size = (size_t)snprintf(text, sizeof(text), "%" PRIu64,
                                   rk_calendar_timestamp(machine, apply->now));
    if (identity.size != 0) memcpy(text + size, identity.data, identity.size);
    size += identity.size;
    text[size++] = ' ';
    if (key.size != 0) memcpy(text + size, key.data, key.size);
    size += key.size;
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
        enum rk_status status = note_failure(machine, apply, message, to.size != 0);
        if (status != RK_OK) return status;
    }
    return to.size != 0 ? send_to_dead_topic(machine, apply, message, to)
                        : move_to_dead_queue(machine, apply, message);
}

enum rk_status rk_letter_time_out(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_message *message)
{
    if (machine->version < RK_WORKERS_VERSION || message->group == NULL ||
        rk_group_next(message->topic, message->group->digest, 0).hot == message)
        return rk_letter_bury(machine, apply, message);
    /* rk_group_unblock ends the wait. A timer of this kind keeps the message in memory. */
    rk_timer_start(machine, &message->object, apply->now, RK_OVERDUE_CHECK_MS);
    return rk_message_move(apply, message, RK_MESSAGE_DELAYED);
}

/* --- late acks and deletes */

/* Touches the job's topic, and sends a retraction after its dead letter. */
static enum rk_status retract(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_late_job late, bool is_recall)
{
    uint8_t key[1 + RK_DELIVERY_ID_SIZE];
    struct rk_slice id =
        rk_message_id_text(machine, late.topic, late.job->number, 0, apply->arena);
    if (id.size == 0) return RK_ENOMEM;
    struct rk_header headers[] = {{RK_HEADER_RECALL, RK_SLICE_LITERAL("1")},
                                  {RK_HEADER_RETRACT, hidden_key(key, id)}};
    const struct rk_message_in retraction = {
        .data.encoding = RK_ENCODING_RAW,
        .headers = {is_recall ? headers : headers + 1, is_recall ? 2 : 1}};
    enum rk_status status = rk_object_touch(machine, &late.topic->object);
    if (status != RK_OK) return status;
    return rk_outbox_send(machine, rk_topic_name(late.topic), late.to, &retraction, NULL);
}

static struct rk_job_ref ref_of(struct rk_late_job late)
{
    return (struct rk_job_ref){.topic = late.topic, .number = late.job->number};
}

/* Before machine version 16, the record itself expires at that time. */
static bool is_too_late(const struct rk_machine *machine, const struct rk_job *job)
{
    uint64_t age_ms = machine->time_ms - job->ended_ms;
    return machine->version >= RK_LIFECYCLE_VERSION && age_ms >= RK_LATE_ACK_MS &&
           age_ms >= job->keep_ms;
}

static enum rk_status ack_late(struct rk_machine *machine, struct rk_apply *apply,
                               struct rk_late_job late)
{
    const struct rk_request *request = apply->request;
    enum rk_status status = retract(machine, apply, late, false);
    if (status != RK_OK) return status;
    late.topic->acked++;
    if (request->ids.count == 1) status = rk_topic_send_all(machine, late.topic, request);
    return status == RK_OK ? rk_job_end(machine, apply, ref_of(late), RK_JOB_DONE) : status;
}

enum rk_status rk_letter_settle(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_result *result)
{
    const struct rk_request *request = apply->request;
    struct rk_delivery_id id;
    if (rk_delivery_id_parse(&id, result->id) != RK_OK) return RK_OK;
    const struct rk_late_job late = rk_job_find_late(machine, &id);
    if (late.job == NULL || late.is_nacked || id.attempt > late.job->attempts ||
        is_too_late(machine, late.job))
        return RK_OK;
    bool is_ack = request->op == RK_OP_QUEUE_ACK && !request->if_in_flight;
    bool is_open = id.attempt == late.job->attempts && late.job->state == RK_JOB_DEAD;
    result->status = is_ack && is_open ? RK_OK : RK_ESTALE;
    if (apply->command->is_kept && apply->topic.size == 0) {
        apply->topic = rk_arena_copy(apply->arena, rk_topic_name(late.topic));
        if (apply->topic.size == 0) return RK_ENOMEM;
    }
    if (result->status != RK_OK || !rk_job_admits_follow_ups(machine, apply, ref_of(late)))
        return RK_OK;
    return ack_late(machine, apply, late);
}

enum rk_status rk_letter_delete(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_result *result)
{
    struct rk_delivery_id id;
    if (rk_delivery_id_parse(&id, result->id) != RK_OK) return RK_OK;
    const struct rk_late_job late = rk_job_find_late(machine, &id);
    if (late.job == NULL || late.job->state != RK_JOB_DEAD) return RK_OK;
    result->status = RK_OK;
    enum rk_status status = retract(machine, apply, late, false);
    return status == RK_OK ? rk_job_end(machine, apply, ref_of(late), RK_JOB_RETRACTED)
                           : status;
}

enum rk_status rk_letter_recall(struct rk_machine *machine, struct rk_apply *apply,
                                const struct rk_topic *topic,
                                const struct rk_delivery_id *id)
{
    const struct rk_late_job late = rk_job_find_late(machine, id);
    if (late.job == NULL || late.topic != topic || late.is_nacked ||
        late.job->state != RK_JOB_DEAD || id->attempt != late.job->attempts)
        return RK_OK;
    enum rk_status status = retract(machine, apply, late, true);
    return status == RK_OK ? rk_job_settle(machine, late) : status;
}

struct rk_ref rk_letter_find(const struct rk_machine *machine, const struct rk_topic *topic,
                             struct rk_slice id)
{
    struct rk_delivery_id parsed;
    char text[RK_DELIVERY_ID_SIZE];
    uint8_t key[1 + RK_DELIVERY_ID_SIZE];
    if (topic == NULL || rk_delivery_id_parse(&parsed, id) != RK_OK)
        return (struct rk_ref){0};
    parsed.attempt = 0;
    id = rk_slice_of(text, rk_delivery_id_print(text, &parsed));
    return rk_dedup_holder(machine, topic, (struct rk_key){.name = hidden_key(key, id)});
}

struct rk_ref rk_letter_recalled(const struct rk_machine *machine,
                                 const struct rk_topic *topic,
                                 const struct rk_message_in *in)
{
    if (topic == NULL || !rk_is_recall(in) || in->headers.items[1].value.size > RK_NAME_MAX)
        return (struct rk_ref){0};
    return rk_dedup_holder(machine, topic,
                           (struct rk_key){.name = in->headers.items[1].value});
}

enum rk_status rk_letter_receive(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_topic *topic, const struct rk_message_in *in,
                                 bool *is_void)
{
    const struct rk_slice returned = rk_headers_last(in->headers, RK_HEADER_RETURN);
    const struct rk_slice key = rk_headers_last(in->headers, RK_HEADER_RETRACT);
    *is_void = key.size != 0;
    struct rk_letter unused;
    if (returned.size != 0)
        return rk_job_returned(machine, rk_identity_take(&unused, returned), is_void);
    if (key.size == 0 || key.size > RK_NAME_MAX) return RK_OK;
    const struct rk_ref ref = rk_dedup_holder(machine, topic, (struct rk_key){.name = key});
    if (!rk_ref_exists(ref)) return RK_OK;
    if (!rk_is_recall(in)) return rk_ref_remove(machine, apply, ref);
    /* As in a redrive, a message in flight stays. So does one that was not thawed. */
    if (ref.hot == NULL || ref.hot->state == RK_MESSAGE_IN_FLIGHT ||
        ref.hot->source_size == 0)
        return RK_OK;
    return rk_letter_send(machine, apply, ref.hot, topic, rk_message_source(ref.hot));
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

enum rk_status rk_letter_revive(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_message *message, struct rk_topic *home)
{
    const struct rk_slice letter = rk_message_header(message, RK_HEADER_LETTER);
    const struct rk_key key = {rk_letter_parse(letter).unique_key,
                               rk_message_tenant(message)};
    enum rk_status status = RK_OK;
    if (letter.size == 0) return RK_OK;
    if (home != NULL && key.name.size != 0 && message->unique == NULL &&
        rk_dedup_find(machine, home, true, key, apply->now) == 0)
        status = rk_dedup_remember(machine, apply, home, RK_UNIQUE_ACKED, key,
                                   message->object.id, message);
    if (status == RK_OK && has_timed_out(message))
        status = rk_message_set_header(machine, message,
                                       (struct rk_header){.name = RK_HEADER_REASON});
    if (status == RK_OK) status = rk_job_stop_waiting(machine, message);
    if (status != RK_OK) return status;
    return rk_message_set_header(machine, message,
                                 (struct rk_header){.name = RK_HEADER_LETTER});
}

/* The value of RK_HEADER_RETURN. RK_ENOMEM. */
static enum rk_status return_value(struct rk_slice *out, const struct rk_message *message,
                                   struct rk_slice identity, struct rk_arena *arena)
{
    const struct rk_slice id = *out = rk_message_header(message, RK_HEADER_SOURCE_ID);
    if (id.size == 0 || identity.size == 0) return RK_OK;
    uint8_t *bytes = rk_arena_alloc(arena, id.size + identity.size);
    if (bytes == NULL) return RK_ENOMEM;
    memcpy(bytes, id.data, id.size);
    memcpy(bytes + id.size, identity.data, identity.size);
    *out = rk_slice_of(bytes, id.size + identity.size);
    return RK_OK;
}

enum rk_status rk_letter_send(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_message *message, struct rk_topic *from,
                              struct rk_slice to)
{
    struct rk_message_in copy;
    enum rk_status status = copy_of(&copy, message, apply->arena);
    if (status != RK_OK) return status;
    if (rk_request_repairs(apply->request)) copy.data = apply->request->value;
    if (message->source_size != 0 && machine->version >= 9)
        (void)rk_headers_take(&copy.headers, RK_HEADER_ORIGIN);
    if (has_timed_out(message)) (void)rk_headers_take(&copy.headers, RK_HEADER_REASON);
    const struct rk_slice letter = rk_headers_take(&copy.headers, RK_HEADER_LETTER);
    if (letter.size != 0 && rk_slice_is_equal(to, rk_message_source(message))) {
        struct rk_slice value;
        status =
            return_value(&value, message, rk_letter_parse(letter).identity, apply->arena);
        put_last(&copy.headers, RK_HEADER_RETURN, value);
        copy.unique_key = rk_letter_parse(letter).unique_key;
        if (copy.unique_key.size != 0) copy.unique_scope = RK_UNIQUE_ACKED;
    } else {
        status =
            rk_notice_add(apply, message->topic, rk_message_tie(machine, message), false);
    }
    struct rk_job_ref job = rk_job_of(message);
    job.is_forwarded = true;
    if (status == RK_OK)
        status = rk_outbox_send(machine, rk_topic_name(from), to, &copy,
                                rk_request_repairs(apply->request) ? NULL : message);
    if (status == RK_OK) status = rk_job_end(machine, apply, job, RK_JOB_REMOVED);
    return status == RK_OK ? rk_message_discard(machine, apply, message) : status;
}
