/* queue.job and queue.finished: the state of jobs, from their records and messages. */
#include "base/slot.h"
#include "state/outbox/outboxes.h"
#include "state/queues/cold/cold.h"
#include "state/queues/jobs/job_record.h"
#include "state/queues/jobs/letters.h"

static struct rk_value value_of(const struct rk_job *job, enum rk_job_text which)
{
    struct rk_slice text = rk_job_text(job, which);
    if (text.size == 0) return (struct rk_value){.encoding = RK_ENCODING_NONE};
    return (struct rk_value){rk_slice_of(text.data + 1, text.size - 1), text.data[0]};
}

static enum rk_status tries_show(const struct rk_job *job, struct rk_arena *arena,
                                 struct rk_reply *reply)
{
    struct rk_reader reader;
    rk_reader_init(&reader, rk_job_text(job, RK_JOB_TRIED));
    reply->tries = rk_arena_calloc(arena, RK_JOB_TRIES, sizeof(*reply->tries));
    if (reply->tries == NULL) return RK_ENOMEM;
    while (rk_reader_left(&reader) != 0 && reply->try_count < RK_JOB_TRIES) {
        struct rk_try_out *line = &reply->tries[reply->try_count++];
        line->taken_at = rk_read_varint(&reader);
        line->ended_at = rk_read_varint(&reader);
        line->end = rk_read_u8(&reader) == RK_TRY_FAILED ? RK_SLICE_LITERAL("failed")
                                                         : RK_SLICE_LITERAL("timed_out");
        line->consumer = rk_read_blob(&reader);
        line->reason = rk_read_blob(&reader);
    }
    return RK_OK;
}

/* What the message itself knows; the last reason stands among its headers. */
static enum rk_status message_fill(const struct rk_machine *machine, struct rk_ref ref,
                                   struct rk_arena *arena, struct rk_job_out *out)
{
    struct rk_delivery_out line;
    const struct rk_message *message;
    enum rk_status status = rk_ref_view(&message, machine, ref, arena);
    if (status == RK_OK) status = rk_message_show(machine, message, false, arena, &line);
    if (status != RK_OK) return status;
    out->topic = rk_topic_name(message->topic);
    out->state = line.state;
    if (machine->version >= RK_COMPOSITION_VERSION) out->tenant = line.tenant;
    out->waiting_for = line.waiting_for;
    out->attempts = message->attempt;
    out->failures = message->failures;
    out->published_at = message->published_ms;
    for (uint32_t i = 0; i < line.headers.count; i++)
        if (rk_slice_is_equal(line.headers.items[i].name, RK_HEADER_REASON))
            out->reason = line.headers.items[i].value;
    return RK_OK;
}

static void job_fill(const struct rk_job *job, bool has_message, struct rk_job_out *out)
{
    if (!has_message) {
        out->topic = rk_job_text(job, RK_JOB_TOPIC);
        out->state = job->state == RK_JOB_DONE   ? RK_SLICE_LITERAL("done")
                     : job->state == RK_JOB_DEAD ? RK_SLICE_LITERAL("dead")
                                                 : RK_SLICE_LITERAL("removed");
        out->attempts = job->attempts;
        out->failures = job->failures;
        out->published_at = job->published_ms;
        out->reason = rk_job_text(job, RK_JOB_REASON);
        out->tenant = rk_job_text(job, RK_JOB_TENANT);
    }
    out->consumer = rk_job_text(job, RK_JOB_CONSUMER);
    out->taken_at = job->taken_ms;
    out->ended_at = job->ended_ms;
    out->progress = value_of(job, RK_JOB_PROGRESS);
    out->result = value_of(job, RK_JOB_RESULT);
}

/* The ID of the message with this number in the job's slot. Empty: no memory. */
static struct rk_slice id_text(const struct rk_machine *machine, const struct rk_job *job,
                               uint64_t number, struct rk_arena *arena)
{
    char text[RK_DELIVERY_ID_SIZE];
    const struct rk_delivery_id id = {
        .slot = (uint16_t)rk_slot_of_topic(rk_job_text(job, RK_JOB_TOPIC)),
        .history = machine->history,
        .message = number,
    };
    size_t size = rk_delivery_id_print(text, &id);
    return rk_arena_copy(arena, rk_slice_of(text, size));
}

static void show_calendar_times(const struct rk_machine *machine, struct rk_job_out *job,
                                struct rk_reply *reply)
{
    job->published_at = rk_calendar_timestamp(machine, job->published_at);
    job->taken_at = rk_calendar_timestamp(machine, job->taken_at);
    job->ended_at = rk_calendar_timestamp(machine, job->ended_at);
    for (uint32_t i = 0; i < reply->try_count; i++) {
        struct rk_try_out *line = &reply->tries[i];
        line->taken_at = rk_calendar_timestamp(machine, line->taken_at);
        line->ended_at = rk_calendar_timestamp(machine, line->ended_at);
    }
}

enum rk_status rk_queue_job(struct rk_machine *machine, const struct rk_request *request,
                            uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    struct rk_delivery_id id;
    if (request->unique_key.size != 0) {
        const struct rk_topic *topic = rk_topic_find(machine, request->topic);
        uint64_t number = rk_dedup_find_requested(machine, topic, request, now);
        if (number == 0 && rk_request_lacks_tenant(machine, topic, request))
            return rk_refuse(reply, RK_ERROR(KEY_NEEDS_TENANT));
        if (number == 0) return rk_refuse(reply, RK_ERROR(NO_KEY_HOLDER));
        id = (struct rk_delivery_id){topic->slot, machine->history, number, 0};
        reply->id = rk_message_id_text(machine, topic, number, 0, arena);
        if (reply->id.size == 0) return RK_ENOMEM;
    } else if (rk_delivery_id_parse(&id, request->id) != RK_OK) {
        return rk_refuse(reply, RK_ERROR(BAD_ID));
    }
    const struct rk_job *job = rk_job_find(machine, id.message);
    if (job != NULL && rk_job_is_dropped(job)) job = NULL;
    /* After keep_ms, the record only stands for a dead letter, or stops its return. */
    bool is_dead = job != NULL && job->state == RK_JOB_DEAD &&
                   machine->version >= RK_LIFECYCLE_VERSION;
    if (job != NULL && !is_dead && job->text_sizes[RK_JOB_ROUTE] != 0 &&
        (job->keep_ms == 0 || now >= job->ended_ms + job->keep_ms))
        job = NULL;
    const struct rk_ref ref = rk_message_find(machine, &id);
    bool has_message = rk_ref_exists(ref) && !rk_ref_is_purged(ref);
    if (id.history != machine->history ||
        ((job == NULL || rk_job_is_transient(job)) && !has_message))
        return request->unique_key.size != 0 ? rk_refuse(reply, RK_ERROR(NO_KEY_HOLDER))
                                             : rk_refuse(reply, RK_ERROR(NO_JOB));
    struct rk_job_out *out = rk_arena_calloc(arena, 1, sizeof(*out));
    if (out == NULL) return RK_ENOMEM;
    enum rk_status status = has_message ? message_fill(machine, ref, arena, out) : RK_OK;
    if (status == RK_OK && job != NULL) {
        job_fill(job, has_message, out);
        status = tries_show(job, arena, reply);
    }
    if (status == RK_OK && job != NULL && job->replaced_by != 0) {
        out->replaced_by = id_text(machine, job, job->replaced_by, arena);
        if (out->replaced_by.size == 0) return RK_ENOMEM;
    }
    /* Whoever may ask about some topics only has to name one, and hears of no other. */
    if (status == RK_OK && request->topic.size != 0 &&
        !rk_slice_is_equal(rk_topic_base(out->topic), rk_topic_base(request->topic)))
        return rk_refuse(reply, RK_ERROR(JOB_TOPIC));
    show_calendar_times(machine, out, reply);
    reply->job = out;
    return status;
}

/* A job that has a record needs no forwarding. Its dead letter may be about to go. */
enum rk_status rk_job_forwardings(struct rk_machine *machine,
                                  const struct rk_request *request, uint64_t now,
                                  struct rk_arena *arena, struct rk_reply *reply)
{
    struct rk_delivery_id id;
    (void)now;
    if (rk_delivery_id_parse(&id, request->id) != RK_OK || id.history != machine->history)
        return RK_OK;
    bool has_record = rk_job_find(machine, id.message) != NULL;
    return rk_forwardings_list(machine, id.slot, has_record ? UINT64_MAX : id.message,
                               arena, reply);
}

enum rk_status rk_job_of_letter(struct rk_machine *machine,
                                const struct rk_request *request, uint64_t now,
                                struct rk_arena *arena, struct rk_reply *reply)
{
    const struct rk_topic *topic = rk_topic_find(machine, request->topic);
    const struct rk_ref ref = rk_letter_find(machine, topic, request->id);
    const struct rk_message *message;
    (void)now;
    if (!rk_ref_exists(ref) || rk_ref_is_purged(ref)) return RK_OK;
    enum rk_status status = rk_ref_view(&message, machine, ref, arena);
    if (status != RK_OK) return status;
    struct rk_job_out *out = rk_arena_calloc(arena, 1, sizeof(*out));
    reply->id = rk_message_id_text(machine, topic, rk_ref_number(ref), 0, arena);
    if (out == NULL || reply->id.size == 0) return RK_ENOMEM;
    const struct rk_letter letter =
        rk_letter_parse(rk_message_header(message, RK_HEADER_LETTER));
    *out = (struct rk_job_out){.topic = rk_message_source(message),
                               .state = RK_SLICE_LITERAL("dead"),
                               .reason = rk_message_header(message, RK_HEADER_REASON),
                               .attempts = letter.attempts,
                               .failures = letter.failures,
                               .published_at = letter.published_at,
                               .ended_at = letter.failed_at};
    if (machine->version >= RK_COMPOSITION_VERSION)
        out->tenant = rk_message_tenant(message);
    reply->job = out;
    return RK_OK;
}

/* The link of the job that `after` names. NULL: it is no ended job of the topic. */
static const struct rk_list *cursor_link(const struct rk_machine *machine,
                                         const struct rk_request *request)
{
    struct rk_delivery_id id;
    if (rk_delivery_id_parse(&id, request->after) != RK_OK ||
        id.slot != rk_slot_of_topic(request->topic) || id.history != machine->history)
        return NULL;
    const struct rk_job *job = rk_job_find(machine, id.message);
    if (job == NULL || !rk_list_is_linked(&job->topic_ended) ||
        !rk_slice_is_equal(rk_job_text(job, RK_JOB_TOPIC), request->topic))
        return NULL;
    return &job->topic_ended;
}

enum rk_status rk_queue_finished(struct rk_machine *machine,
                                 const struct rk_request *request, uint64_t now,
                                 struct rk_arena *arena, struct rk_reply *reply)
{
    const struct rk_list *head = rk_jobs_ended_in(machine, request->topic), *link = head;
    if (request->after.size != 0) {
        link = cursor_link(machine, request);
        if (link == NULL) return rk_refuse(reply, RK_ERROR(CURSOR_GONE));
    }
    if (head == NULL) return RK_OK;
    reply->finished =
        rk_arena_calloc(arena, rk_list_limit(request), sizeof(*reply->finished));
    if (reply->finished == NULL) return RK_ENOMEM;
    for (uint32_t left = RK_FINISHED_EXAMINED_MAX;
         link->prev != head && left > 0 && reply->finished_count < rk_list_limit(request);
         left--) {
        link = link->prev;
        const struct rk_job *job = RK_CONTAINER_CONST(link, struct rk_job, topic_ended);
        if (rk_job_is_dropped(job) || job->keep_ms == 0 ||
            now >= job->ended_ms + job->keep_ms)
            continue;
        struct rk_job_out *out = &reply->finished[reply->finished_count++];
        job_fill(job, false, out);
        show_calendar_times(machine, out, reply);
        if (out->result.bytes.size > RK_FINISHED_RESULT_MAX)
            out->result = (struct rk_value){.encoding = RK_ENCODING_NONE};
        out->id = id_text(machine, job, job->number, arena);
        if (out->id.size == 0) return RK_ENOMEM;
    }
    if (link->prev == head) return RK_OK;
    const struct rk_job *last = RK_CONTAINER_CONST(link, struct rk_job, topic_ended);
    reply->after = id_text(machine, last, last->number, arena);
    return reply->after.size != 0 ? RK_OK : RK_ENOMEM;
}
