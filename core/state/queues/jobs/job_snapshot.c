/* Job records as objects of the state machine: their snapshot format and their expiry. */
#include "state/queues/jobs/job_record.h"

#include "base/containers/blob.h"
#include "base/hash.h"
#include "state/kernel/shared_values.h"
#include "state/kernel/snapshot.h"
#include "state/queues/relocate.h"
#include "state/record_sizes.h"

/* Added to the state in a record. */
enum { STORED_PINNED = 128, STORED_TENANT = 64, STORED_REPLACED = 32 };

static void job_encode(const struct rk_machine *machine, const struct rk_object *object,
                       struct rk_buf *out)
{
    const struct rk_job *job = (const void *)object;
    const struct rk_slice tenant = rk_job_text(job, RK_JOB_TENANT);
    rk_buf_varint(out, job->number);
    rk_buf_u8(out, job->state | (job->is_pinned ? STORED_PINNED : 0) |
                       (tenant.size != 0 ? STORED_TENANT : 0) |
                       (job->replaced_by != 0 ? STORED_REPLACED : 0));
    rk_buf_varint(out, job->keep_ms);
    rk_buf_varint(out, job->published_ms);
    rk_buf_varint(out, job->taken_ms);
    rk_buf_varint(out, job->ended_ms);
    rk_buf_varint(out, job->attempts);
    rk_buf_varint(out, job->failures);
    for (int i = 0; i < RK_JOB_RESULT; i++)
        rk_buf_blob(out, rk_job_text(job, (enum rk_job_text)i));
    rk_record_value(machine, out, rk_job_text(job, RK_JOB_RESULT),
                    job->texts[RK_JOB_RESULT]);
    if (tenant.size != 0) rk_buf_blob(out, tenant);
    if (job->replaced_by != 0) rk_buf_varint(out, job->replaced_by);
    if (rk_job_has_route(job)) rk_buf_blob(out, rk_job_text(job, RK_JOB_ROUTE));
    if (job->incarnation == 0 && job->released_ms == 0) return;
    rk_buf_varint(out, job->incarnation);
    rk_buf_varint(out, job->ordinal);
    rk_buf_varint(out, job->released_ms);
}

/* Follows rk_record_object and job_encode. */
size_t rk_record_unshared_size(struct rk_recent_results *recent, struct rk_slice record)
{
    enum { NUMBERS = 6 }; /* between the state and the texts */
    struct rk_reader reader;
    struct rk_slice result = RK_SLICE_EMPTY;
    rk_reader_init(&reader, record);
    if (record.size < RK_SHARED_VALUE_MIN || rk_read_u8(&reader) != RK_OBJECT_JOB)
        return record.size;
    (void)rk_read_varint(&reader);                               /* the ID */
    (void)rk_read_varint(&reader);                               /* the generation */
    if (rk_read_u8(&reader) != 0) (void)rk_read_varint(&reader); /* the timer */
    (void)rk_read_varint(&reader);                               /* the number */
    (void)rk_read_u8(&reader);                                   /* the state */
    for (int i = 0; i < NUMBERS; i++)
        (void)rk_read_varint(&reader);
    for (int i = 0; i <= RK_JOB_RESULT; i++)
        result = rk_read_blob(&reader);
    if (reader.is_failed || result.size < RK_SHARED_VALUE_MIN) return record.size;
    uint64_t hash = rk_hash(result), *seen = &recent->hashes[hash % RK_RECENT_RESULTS];
    bool is_shared = *seen == hash;
    *seen = hash;
    return record.size - (is_shared ? result.size : 0);
}

static enum rk_status text_restore(struct rk_machine *machine, struct rk_job *job,
                                   enum rk_job_text which, struct rk_slice text)
{
    if (which < RK_JOB_PROGRESS || which > RK_JOB_RESULT || text.size < RK_SHARED_VALUE_MIN)
        return rk_job_text_set(machine, job, which, text);
    uint8_t *blob = rk_shared_value(&machine->restored_values, text);
    if (blob == NULL) return RK_ENOMEM;
    rk_blob_hold(blob);
    rk_job_text_take(machine, job, which, blob, text.size);
    return RK_OK;
}

static enum rk_status job_restore(struct rk_machine *machine, struct rk_reader *body,
                                  uint64_t id, struct rk_object **out)
{
    struct rk_job fields = {.number = rk_read_varint(body), .state = rk_read_u8(body)};
    struct rk_slice texts[RK_JOB_TEXTS];
    fields.keep_ms = rk_read_varint(body);
    fields.published_ms = rk_read_varint(body);
    fields.taken_ms = rk_read_varint(body);
    fields.ended_ms = rk_read_varint(body);
    fields.attempts = rk_record_u32(body);
    fields.failures = rk_record_u32(body);
    for (int i = 0; i < RK_JOB_ROUTE; i++)
        texts[i] = rk_read_blob(body);
    bool has_tenant = (fields.state & STORED_TENANT) != 0; /* since machine version 26 */
    fields.state &= (uint8_t)~STORED_TENANT;
    texts[RK_JOB_TENANT] = has_tenant ? rk_read_blob(body) : RK_SLICE_EMPTY;
    if (has_tenant && texts[RK_JOB_TENANT].size == 0) return RK_EPROTO;
    if ((fields.state & STORED_REPLACED) != 0) { /* likewise */
        fields.state &= (uint8_t)~STORED_REPLACED;
        fields.replaced_by = rk_read_varint(body);
        if (fields.replaced_by == 0) return RK_EPROTO;
    }
    bool has_more = rk_reader_left(body) != 0; /* since machine version 13 */
    texts[RK_JOB_ROUTE] = has_more ? rk_read_blob(body) : RK_SLICE_EMPTY;
    if (rk_reader_left(body) != 0) { /* since machine version 17 */
        fields.incarnation = rk_read_varint(body);
        fields.ordinal = rk_record_u32(body);
        fields.released_ms = rk_read_varint(body);
        if (fields.incarnation == 0 && fields.released_ms == 0) return RK_EPROTO;
    }
    fields.is_pinned = has_more && fields.state == STORED_PINNED + RK_JOB_DEAD;
    if (fields.is_pinned) fields.state = RK_JOB_DEAD;
    enum rk_status status = rk_reader_check(body, true);
    if (status != RK_OK) return status;
    if (fields.state > RK_JOB_RETRACTED || texts[RK_JOB_TOPIC].size == 0 ||
        (has_more && (texts[RK_JOB_ROUTE].size == 0 || fields.state == RK_JOB_LIVE)))
        return RK_EPROTO;
    for (int i = RK_JOB_PROGRESS; i <= RK_JOB_RESULT; i++)
        if (texts[i].size != 0 &&
            (texts[i].data[0] == RK_ENCODING_NONE || texts[i].data[0] > RK_ENCODING_RAW))
            return RK_EPROTO;
    struct rk_job *job;
    status = rk_job_create(machine, fields.number, id, &job);
    if (status == RK_OK) job->is_pinned = fields.is_pinned;
    for (int i = 0; status == RK_OK && i < RK_JOB_TEXTS; i++)
        status = text_restore(machine, job, (enum rk_job_text)i, texts[i]);
    if (status != RK_OK) return status;
    job->state = fields.state;
    job->keep_ms = fields.keep_ms;
    job->published_ms = fields.published_ms;
    job->taken_ms = fields.taken_ms;
    job->ended_ms = fields.ended_ms;
    job->attempts = fields.attempts;
    job->failures = fields.failures;
    job->incarnation = fields.incarnation;
    job->ordinal = fields.ordinal;
    job->released_ms = fields.released_ms;
    job->replaced_by = fields.replaced_by;
    if (rk_job_is_evictable(job)) machine->queues->ended_bytes += job->object.bytes;
    *out = &job->object;
    return RK_OK;
}

static int by_end(const void *a, const void *b)
{
    const struct rk_job *left = *(struct rk_job *const *)a;
    const struct rk_job *right = *(struct rk_job *const *)b;
    return rk_job_is_before(left, right) ? -1 : 1;
}

static enum rk_status attach_restored(struct rk_machine *machine, struct rk_object *object)
{
    struct rk_job *job = RK_CONTAINER(object, struct rk_job, object);
    if (rk_job_is_evictable(job)) rk_job_ended_insert(machine->queues, job);
    return RK_OK;
}

static enum rk_status jobs_restored(struct rk_machine *machine)
{
    return rk_restore_attach(machine, RK_OBJECT_JOB, by_end, attach_restored);
}

static enum rk_status job_due(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_object *object)
{
    (void)apply;
    return rk_job_remove(machine, RK_CONTAINER(object, struct rk_job, object));
}

const struct rk_object_class rk_job_classes[] = {
    {RK_OBJECT_JOB, "job", job_encode, job_restore, .due = job_due, .free = rk_job_free,
     .restored = jobs_restored, .relocate = rk_job_relocate},
    {0},
};
