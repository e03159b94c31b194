/* A tie links a job to its job set, a dead letter to the job that it came from, or a next
 * step to its set. When a letter or a step ends, a notice reports that through an outbox.
 */
#include "state/queues/jobs/jobs.h"

#include "base/slot.h"
#include "state/queues/jobs/letters.h"

/* The jobs of one source whose dead letters have ended in this entry. It is in the arena.
 */
struct rk_notice {
    struct rk_notice *next;
    struct rk_slice from, to;
    bool is_removed;
    uint8_t *numbers; /* the capacity is a power of two */
    size_t size;
};

static const struct rk_tie NONE;

static struct rk_tie letter_tie(const struct rk_machine *machine, struct rk_slice source,
                                struct rk_slice job_id)
{
    struct rk_delivery_id id;
    if (machine->version < RK_JOBSETS_VERSION ||
        rk_delivery_id_parse(&id, job_id) != RK_OK || id.history != machine->history)
        return NONE;
    return (struct rk_tie){.source = source, .number = id.message};
}

static struct rk_tie step_tie(struct rk_jobset_tag tag)
{
    if (tag.incarnation == 0) return NONE;
    return (struct rk_tie){.source = tag.name,
                           .number =
                               RK_NOTICE_STEP_BIT | tag.incarnation << 2 | tag.ordinal};
}

static struct rk_tie message_step_tie(const struct rk_message *message)
{
    return step_tie(rk_jobset_tag_parse(rk_message_tag(message, RK_HEADER_STEP)));
}

static bool is_step(struct rk_tie tie)
{
    return (tie.number & RK_NOTICE_STEP_BIT) != 0;
}

struct rk_tie rk_message_tie(const struct rk_machine *machine,
                             const struct rk_message *message)
{
    if (message->source_size != 0)
        return letter_tie(machine, rk_message_source(message),
                          rk_message_header(message, RK_HEADER_SOURCE_ID));
    const struct rk_jobset_tag tag =
        rk_jobset_tag_parse(rk_message_tag(message, RK_HEADER_JOBSET));
    if (tag.incarnation == 0) return message_step_tie(message);
    return (struct rk_tie){.incarnation = tag.incarnation, .number = tag.ordinal};
}

static struct rk_tie slot_tie(struct rk_ref ref)
{
    struct rk_reader reader;
    uint64_t at = rk_run_value(ref.run, RK_COLUMN_TIE, ref.slot);
    if (at == 0 || at > ref.run->ties.size) return NONE;
    rk_reader_init(&reader,
                   rk_slice_of(ref.run->ties.data + at - 1, ref.run->ties.size - at + 1));
    const struct rk_slice target = rk_read_blob(&reader);
    struct rk_tie tie = {.number = rk_run_value(ref.run, RK_COLUMN_TIE_NUMBER, ref.slot)};
    if ((ref.run->flags[ref.slot] & RK_SLOT_DEAD_LETTER) != 0 || is_step(tie))
        tie.source = target;
    else if (target.size == sizeof(uint64_t))
        tie.incarnation = rk_take_u64(target.data);
    return tie;
}

struct rk_tie rk_job_tie(const struct rk_machine *machine, const struct rk_job_ref *job)
{
    if (job->message.hot != NULL) return rk_message_tie(machine, job->message.hot);
    if (job->message.run != NULL) return slot_tie(job->message);
    const struct rk_job *record = rk_job_find(machine, job->number);
    if (record == NULL) return NONE;
    return (struct rk_tie){.incarnation = record->incarnation, .number = record->ordinal};
}

/* --- notices */

/* NULL without memory. */
static struct rk_notice *notice_for(struct rk_apply *apply, struct rk_slice from,
                                    struct rk_slice to, bool is_removed)
{
    struct rk_notice **at = &apply->notices;
    for (; *at != NULL; at = &(*at)->next)
        if ((*at)->is_removed == is_removed && rk_slice_is_equal((*at)->to, to) &&
            rk_slice_is_equal((*at)->from, from))
            return *at;
    *at = rk_arena_alloc(apply->arena, sizeof(**at));
    if (*at == NULL) return NULL;
    **at = (struct rk_notice){.from = rk_arena_copy(apply->arena, from),
                              .to = rk_arena_copy(apply->arena, to),
                              .is_removed = is_removed};
    return (*at)->from.size != 0 && (*at)->to.size != 0 ? *at : NULL;
}

static enum rk_status notice_add(struct rk_apply *apply, const struct rk_topic *topic,
                                 struct rk_tie tie, bool is_removed)
{
    if (tie.source.size == 0) return RK_OK;
    struct rk_notice *notice =
        notice_for(apply, rk_topic_base(rk_topic_name(topic)), tie.source, is_removed);
    if (notice == NULL) return RK_ENOMEM;
    size_t size = notice->size;
    if ((size & (size - 1)) == 0) {
        uint8_t *numbers =
            rk_arena_alloc(apply->arena, size != 0 ? 2 * size : sizeof(uint64_t));
        if (numbers == NULL) return RK_ENOMEM;
        if (size != 0) memcpy(numbers, notice->numbers, size);
        notice->numbers = numbers;
    }
    rk_put_u64(notice->numbers + size, tie.number);
    notice->size += sizeof(uint64_t);
    return RK_OK;
}

enum rk_status rk_notice_add(struct rk_apply *apply, const struct rk_topic *topic,
                             struct rk_tie tie, bool is_removed)
{
    return is_step(tie) ? RK_OK : notice_add(apply, topic, tie, is_removed);
}

/* In a dead_topic, the tie of a step is that of a dead letter. */
enum rk_status rk_notice_add_step(struct rk_apply *apply, const struct rk_job_ref *job,
                                  struct rk_tie tie)
{
    const struct rk_message *hot = job->message.hot;
    if (hot != NULL && hot->source_size != 0) tie = message_step_tie(hot);
    return is_step(tie) ? notice_add(apply, job->topic, tie, false) : RK_OK;
}

enum rk_status rk_notice_add_dropped(struct rk_apply *apply, const struct rk_topic *topic,
                                     const struct rk_message_in *in)
{
    return notice_add(apply, topic, step_tie(rk_step_tag(in->headers)), false);
}

enum rk_status rk_notice_add_unstored(const struct rk_machine *machine,
                                      struct rk_apply *apply, const struct rk_topic *topic,
                                      const struct rk_message_in *in, bool is_removed)
{
    for (uint32_t i = 0; in->origin.is_dead_letter && i < in->headers.count; i++) {
        const struct rk_header *header = &in->headers.items[i];
        if (rk_slice_is_equal(header->name, RK_HEADER_SOURCE_ID))
            return rk_notice_add(apply, topic,
                                 letter_tie(machine, in->origin.source, header->value),
                                 is_removed);
    }
    return RK_OK;
}

enum rk_status rk_notices_send(struct rk_machine *machine, struct rk_apply *apply)
{
    enum rk_status status = RK_OK;
    for (const struct rk_notice *at = apply->notices; status == RK_OK && at != NULL;
         at = at->next) {
        struct rk_header headers[] = {
            {RK_HEADER_NOTICE, at->is_removed ? RK_NOTICE_REMOVED : RK_NOTICE_HANDLED},
            {RK_HEADER_RETRACT, RK_SLICE_LITERAL("\0")}};
        const struct rk_message_in message = {
            .data = {{at->numbers, at->size}, RK_ENCODING_RAW}, .headers = {headers, 2}};
        status = rk_outbox_send(machine, at->from, at->to, &message, NULL);
    }
    return status;
}

enum rk_status rk_notice_receive(struct rk_machine *machine, struct rk_apply *apply,
                                 const struct rk_message_in *in)
{
    const struct rk_slice numbers = in->data.bytes;
    bool is_removed = rk_slice_is_equal(in->headers.items[0].value, RK_NOTICE_REMOVED);
    struct rk_delivery_id id = {.slot = (uint16_t)rk_slot_of_topic(apply->request->topic),
                                .history = machine->history};
    enum rk_status status = RK_OK;
    for (size_t at = 0; status == RK_OK && at + sizeof(uint64_t) <= numbers.size;
         at += sizeof(uint64_t)) {
        id.message = rk_take_u64(numbers.data + at);
        if ((id.message & RK_NOTICE_STEP_BIT) != 0) {
            status = machine->queues->sets->step_ended(machine, apply, id.message);
            continue;
        }
        const struct rk_late_job late = rk_job_find_late(machine, &id);
        if (is_removed && late.job != NULL && late.job->state == RK_JOB_DEAD)
            status =
                rk_job_end(machine, apply,
                           (struct rk_job_ref){.topic = late.topic, .number = id.message},
                           RK_JOB_RETRACTED);
        if (status == RK_OK) status = rk_job_letter_ended(machine, apply, id.message);
    }
    return status;
}
