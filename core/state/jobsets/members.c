/* How jobs join a set, end in it and return to it. */
#include "state/jobsets/jobsets.h"

#include "base/mutant.h"
#include "base/slot.h"

static const struct rk_member_ref NONE;

static struct rk_member_ref row_of(const struct rk_machine *machine,
                                   const struct rk_topic *topic, struct rk_tie tie)
{
    if (tie.incarnation == 0) return NONE;
    const struct rk_slice name = rk_topic_name(topic);
    struct rk_jobset *set = rk_jobset_find_incarnation(
        machine, topic->is_dead ? rk_topic_base(name) : name, tie.incarnation);
    if (set == NULL || tie.number >= set->total) return NONE;
    return (struct rk_member_ref){set, (uint32_t)tie.number};
}

static struct rk_member_ref member_by(const struct rk_machine *machine,
                                      const struct rk_job_ref *job, struct rk_tie tie)
{
    const struct rk_member_ref at = row_of(machine, job->topic, tie);
    return at.set != NULL && rk_row_at(at)->number == job->number ? at : NONE;
}

struct rk_member_ref rk_member_of(const struct rk_machine *machine, struct rk_job_ref job)
{
    return member_by(machine, &job, rk_job_tie(machine, &job));
}

struct rk_member_ref rk_member_named(const struct rk_machine *machine,
                                     struct rk_message *message)
{
    return row_of(machine, message->topic, rk_message_tie(machine, message));
}

static uint64_t set_bytes(const struct rk_machine *machine, const struct rk_job_ref *job)
{
    const struct rk_jobset *set = rk_member_of(machine, *job).set;
    return set != NULL ? rk_jobset_bytes(set) : 0;
}

static bool is_cancelled(const struct rk_machine *machine, const struct rk_job_ref *job)
{
    const struct rk_member_ref at = rk_member_of(machine, *job);
    return at.set != NULL && rk_jobset_is_stopped(at.set) &&
           rk_row_at(at)->ending == RK_ENDING_NONE;
}

/* Whether the ending changes the row. A dead job changes only by a late ack. */
static bool counts(struct rk_member_ref at, enum rk_ending ending)
{
    if (at.set == NULL) return false;
    const struct rk_set_row *row = rk_row_at(at);
    return row->ending == RK_ENDING_NONE ||
           (row->ending == RK_ENDING_DEAD && ending == RK_ENDING_DONE && !row->is_taken &&
            !rk_jobset_is_stopped(at.set));
}

/* --- joining */

static bool has_key(struct rk_jobset *set, struct rk_slice key)
{
    return rk_set_key_find(set, rk_member_key_of(key)) != NULL;
}

/* Stores a message with the header of the next row, unless it is a duplicate. */
static enum rk_status join(struct rk_machine *machine, struct rk_apply *apply,
                           struct rk_jobset *set, uint32_t at, uint64_t *number)
{
    const struct rk_request *request = apply->request;
    bool is_keyed = request->jobset_keys.count != 0, is_new = false;
    struct rk_member_key key = {0, 0};
    int32_t index = RK_HAS(request, JOBSET_OFFSET) ? (int32_t)(request->added + at) : -1;
    if (is_keyed) {
        key = rk_member_key_of(request->jobset_keys.items[at]);
        index = (int32_t)rk_set_key_count(set);
        const struct rk_set_row *row = rk_set_key_find(set, key);
        if (row != NULL) {
            *number = row->number;
            return RK_OK;
        }
    }
    uint8_t bytes[RK_JOBSET_TAG_MAX];
    const struct rk_jobset_tag tag = {set->incarnation, set->total, set->name};
    enum rk_status status = rk_topic_store(
        machine, apply, rk_jobset_topic(machine, set), &request->messages[at],
        rk_jobset_tag_print(bytes, tag), number, &is_new);
    if (status != RK_OK || !is_new) return status;
    const struct rk_strings *hashes = &request->jobset_hashes;
    status =
        rk_row_append(machine, set, *number, index,
                      hashes->count != 0 ? rk_member_hash_parse(hashes->items[at]) : 0);
    return status == RK_OK && is_keyed ? rk_set_key_add(machine, set, key) : status;
}

static enum rk_status added(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_jobset *set)
{
    const struct rk_request *request = apply->request;
    enum rk_status status = rk_object_touch(machine, &set->object);
    if (request->jobset_keys.count != 0) {
        if (set->added != rk_set_key_count(set)) set->checksum = request->checksum;
        apply->reply->count = set->added = rk_set_key_count(set);
    } else if (RK_HAS(request, JOBSET_OFFSET)) {
        set->added += request->message_count;
        set->checksum = request->checksum;
    }
    if (set->state == RK_JOBSET_OPEN) set->expires_ms = apply->now + set->ttl_ms;
    return status == RK_OK ? rk_jobset_settle(machine, apply, set) : status;
}

static bool refuses_count(struct rk_apply *apply, struct rk_jobset *set)
{
    const struct rk_request *request = apply->request;
    uint64_t count = request->message_count;
    count += set->total > request->added ? set->total : request->added;
    for (uint32_t i = 0; count > RK_JOBSET_JOBS_MAX && i < request->jobset_keys.count; i++)
        count -= has_key(set, request->jobset_keys.items[i]);
    if (count <= RK_JOBSET_JOBS_MAX) return false;
    (void)rk_refuse(apply->reply, RK_ERROR(JOBSET_FULL), RK_JOBSET_JOBS_MAX);
    return true;
}

static struct rk_jobset *admit_publish(const struct rk_machine *machine,
                                       struct rk_apply *apply)
{
    struct rk_jobset *set = rk_jobset_expect(machine, apply);
    if (set == NULL) return NULL;
    if (set->state != RK_JOBSET_OPEN) {
        (void)rk_refuse(apply->reply, RK_ERROR(JOBSET_SEALED));
        return NULL;
    }
    if (apply->request->jobset_keys.count != 0 && !rk_jobset_is_keyed(machine, set)) {
        (void)rk_refuse(apply->reply, RK_ERROR(JOBSET_KEYLESS));
        return NULL;
    }
    return rk_jobset_refuses_fanout(machine, apply) || refuses_count(apply, set) ? NULL
                                                                                 : set;
}

static bool admit_follow_ups(const struct rk_machine *machine, struct rk_apply *apply,
                             const struct rk_job_ref *job)
{
    const struct rk_member_ref acked = rk_member_of(machine, *job);
    struct rk_reply *reply = apply->reply;
    for (uint32_t i = 0; reply->status == RK_OK && i < apply->request->message_count; i++) {
        const struct rk_message_in *in = &apply->request->messages[i];
        if (in->jobset.size == 0) continue;
        struct rk_jobset *set = rk_jobset_find(machine, in->topic, in->jobset);
        if (!rk_slice_is_equal(in->topic, rk_topic_base(rk_topic_name(job->topic))))
            (void)rk_refuse(reply, RK_ERROR(JOBSET_FOLLOW_UP));
        else if (set == NULL)
            (void)rk_refuse(reply, RK_ERROR_IN(JOBSET_UNKNOWN, "jobset"));
        else if (rk_jobset_is_stopped(set))
            continue;
        else if (set->state != RK_JOBSET_OPEN &&
                 (acked.set != set || !counts(acked, RK_ENDING_DONE)))
            (void)rk_refuse(reply, RK_ERROR(JOBSET_SEALED));
        else
            (void)refuses_count(apply, set);
    }
    return reply->status == RK_OK;
}

static enum rk_status join_follow_ups(struct rk_machine *machine, struct rk_apply *apply)
{
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < apply->request->message_count; i++) {
        const struct rk_message_in *in = &apply->request->messages[i];
        struct rk_jobset *set =
            in->jobset.size != 0 ? rk_jobset_find(machine, in->topic, in->jobset) : NULL;
        uint64_t number;
        if (set == NULL || rk_jobset_is_stopped(set)) continue;
        status = rk_object_touch(machine, &rk_jobset_topic(machine, set)->object);
        if (status == RK_OK) status = join(machine, apply, set, i, &number);
        if (status == RK_OK) status = added(machine, apply, set);
    }
    return status;
}

/* --- ending and returning */

static struct rk_value value_of(const struct rk_request *request, enum rk_ending ending)
{
    struct rk_value value = {0};
    if (ending == RK_ENDING_DONE) value = request->value;
    if (ending == RK_ENDING_DEAD)
        value = (struct rk_value){request->op == RK_OP_QUEUE_NACK ? request->reason
                                                                  : RK_REASON_TIMEOUT,
                                  RK_ENCODING_RAW};
    return value.bytes.size <= RK_VALUE_MAX ? value : (struct rk_value){0};
}

/* The follow-ups join first, so that the set cannot complete without them. */
static enum rk_status ended(struct rk_machine *machine, struct rk_apply *apply,
                            const struct rk_job_ref *job, struct rk_tie tie,
                            enum rk_ending ending)
{
    enum rk_status status =
        ending == RK_ENDING_DONE ? join_follow_ups(machine, apply) : RK_OK;
    const struct rk_member_ref at = member_by(machine, job, tie);
    if (status != RK_OK || !counts(at, ending)) return status;
    if (RK_MUTANT(jobset_removal_uncounted) && ending == RK_ENDING_REMOVED) return RK_OK;
    if (RK_MUTANT(jobset_counted_twice) && job->message.hot != NULL &&
        job->message.hot->attempt > 1)
        at.set->counts[ending]++;
    status = rk_row_set(machine, at, ending, value_of(apply->request, ending));
    if (status != RK_OK || at.set->counts[RK_ENDING_NONE] != 0) return status;
    return rk_jobset_settle(machine, apply, at.set);
}

static enum rk_status arrived(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_message *message)
{
    const struct rk_member_ref at = rk_member_named(machine, message);
    if (at.set == NULL || rk_row_at(at)->ending != RK_ENDING_DEAD ||
        rk_jobset_is_stopped(at.set))
        return RK_OK;
    enum rk_status status = rk_row_set(machine, at, RK_ENDING_NONE, (struct rk_value){0});
    rk_row_at(at)->number = message->object.id;
    return status == RK_OK ? rk_jobset_settle(machine, apply, at.set) : status;
}

static enum rk_status letter_taken(struct rk_machine *machine, struct rk_message *message)
{
    const struct rk_member_ref at = rk_member_of(machine, rk_job_of(message));
    if (at.set == NULL) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &rk_page_at(at)->part.object);
    rk_row_at(at)->is_taken = true;
    return status;
}

const struct rk_set_hooks rk_jobset_hooks = {
    .admit_publish = admit_publish,
    .join = join,
    .added = added,
    .admit_follow_ups = admit_follow_ups,
    .has_key = has_key,
    .set_bytes = set_bytes,
    .is_cancelled = is_cancelled,
    .step_ended = rk_jobset_step_ended,
    .ended = ended,
    .arrived = arrived,
    .letter_taken = letter_taken,
    .sweep = rk_jobsets_sweep,
};
