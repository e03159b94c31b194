/* submit.c - adds a list of jobs to a set, so that a repeat adds none twice.
 *
 * The state of the set decides what happens to the list:
 * - The calling job's own sealed set gets none. It must have the hash of each item.
 * - A keyed set gets every job with its key, and skips those that it has.
 * - A set that was sealed with a digest gets none. The list is compared with the digest.
 * - Any other set gets the jobs after its position, if the checksums agree up to there. */
#include "jobset/submission.h"

#include <string.h>

enum {
    REQUEST_SIZE = 512 << 10,
    /* Divides a request that does not fit. It is large because RK_EBUSY takes a deadline.
     */
    SHRINK = 8,
};

static enum rk_status add_missing(struct rk_steps *steps);
static enum rk_status seal(struct rk_steps *steps);

static enum rk_status fail(struct rk_steps *steps, enum rk_status status, const char *text)
{
    const struct rk_submission *u = steps->state;
    return rk_error_set(&steps->err, status, "job set \"%.64s\" %s", u->name, text);
}

static bool is_open(const struct rk_submission *u)
{
    return strcmp(u->set.info.state, "open") == 0;
}

/* A job must be able to split although its backlog has used all space. Returns whether to
 * repeat the request, which then has use_reserve. */
static bool may_use_reserve(struct rk_steps *steps, enum rk_status status, bool is_batch)
{
    struct rk_submission *u = steps->state;
    u->uses_reserve = u->is_owned && status == RK_EFULL && !u->uses_reserve;
    /* A batch that does not fit is divided. */
    if (!u->uses_reserve && u->owner != NULL &&
        (status == RK_EBUSY || status == RK_EFULL) && !is_batch &&
        strcmp(steps->err.field, "use_reserve") != 0)
        u->owner->lacks_space = true;
    return u->uses_reserve;
}

/* --- opening */

bool rk_submission_is_foreign(const struct rk_submission *u, const struct rk_reply *reply)
{
    struct rk_slice tenant = reply->jobset->tenant;
    return u->tenant != NULL && tenant.size != 0 &&
           !rk_slice_is_equal(tenant, rk_slice_of_string(u->tenant));
}

static enum rk_status on_found(struct rk_steps *steps, enum rk_status status,
                               const struct rk_reply *reply)
{
    struct rk_submission *u = steps->state;
    uint64_t keyed_count = u->set.is_keyed ? u->set.added : 0;
    status = rk_set_state_take(&u->set, status, reply, &steps->err);
    if (status != RK_OK) return status;
    if (rk_submission_is_foreign(u, reply))
        return fail(steps, RK_EEXIST, "belongs to another tenant; use another name");
    if (strcmp(u->set.info.state, "cancelled") == 0)
        return fail(steps, RK_EGONE, "is cancelled; use another name");
    if (strcmp(u->set.info.state, "expired") == 0)
        return fail(steps, RK_EGONE, "is expired; use another name");
    if (u->set.added < keyed_count ||
        (u->incarnation != 0 && u->incarnation != u->set.incarnation))
        return fail(steps, RK_EVERSION, "has lost jobs that were added; submit it again");
    if (u->set.info.created) u->is_created = steps->has_effect = true;
    u->incarnation = u->set.incarnation;
    if (u->keys == NULL) u->set.is_keyed = false, u->set.digest = 0;
    return u->after_open(steps);
}

static enum rk_status on_opened(struct rk_steps *steps, enum rk_status status,
                                const struct rk_reply *reply)
{
    const struct rk_submission *u = steps->state;
    struct rk_request request = u->open;
    request.use_reserve = may_use_reserve(steps, status, false);
    if (request.use_reserve) return rk_steps_send(steps, &request, on_opened);
    if (status != RK_EEXIST || u->must_verify) return on_found(steps, status, reply);
    /* The set keeps its next steps. */
    rk_set_request(&request, RK_OP_JOBSET_INFO, u->topic, u->name);
    return rk_steps_send(steps, &request, on_found);
}

static enum rk_status open_set(struct rk_steps *steps,
                               enum rk_status (*then)(struct rk_steps *steps))
{
    struct rk_submission *u = steps->state;
    u->after_open = then;
    return rk_steps_send(steps, &u->open, on_opened);
}

enum rk_status rk_submission_add(struct rk_steps *steps)
{
    return open_set(steps, add_missing);
}

/* --- adding */

static void batch_fill(struct rk_submission *u)
{
    size_t size = 0, headers_size = 0;
    for (uint32_t i = 0; i < u->each.headers.count; i++)
        headers_size +=
            u->each.headers.items[i].name.size + u->each.headers.items[i].value.size;
    for (u->size = 0;
         u->first + u->size < u->count && u->size < u->request_max && size < REQUEST_SIZE;
         u->size++) {
        size_t index = u->first + u->size;
        const rukun_message *job = &u->jobs[index];
        u->batch[u->size] = u->each;
        u->batch[u->size].data =
            (struct rk_value){rk_slice_of(job->data, job->size), (uint8_t)job->encoding};
        size += job->size + headers_size + (u->keys ? u->keys[index].size : 0);
    }
}

static enum rk_status publish(struct rk_steps *steps, rk_step then)
{
    const struct rk_submission *u = steps->state;
    uint32_t size = (uint32_t)u->size;
    struct rk_request request = {.op = RK_OP_QUEUE_PUBLISH,
                                 .forward = true,
                                 .is_bulk = true,
                                 .use_reserve = u->uses_reserve,
                                 .messages = u->batch,
                                 .message_count = size,
                                 .added = u->set.added,
                                 .checksum = u->checksums[u->first + size],
                                 .incarnation = u->incarnation};
    RK_SET_TEXT(&request, TOPIC, topic, u->topic);
    RK_SET_TEXT(&request, JOBSET, jobset, u->name);
    RK_SET(&request, MESSAGES);
    RK_SET(&request, JOBSET_OFFSET);
    RK_SET(&request, JOBSET_CHECKSUM);
    RK_SET(&request, JOBSET_INCARNATION);
    if (u->set.is_keyed) {
        request.jobset_keys = (struct rk_strings){u->keys + u->first, size};
        RK_SET(&request, JOBSET_KEYS);
    }
    if (u->hashes != NULL) {
        request.jobset_hashes = (struct rk_strings){u->hashes + u->first, size};
        RK_SET(&request, JOBSET_HASHES);
    }
    return rk_steps_send(steps, &request, then);
}

/* If the set is still open, the rejection of the batch stands. */
static enum rk_status add_unless_open(struct rk_steps *steps)
{
    return is_open(steps->state) ? RK_EINVAL : add_missing(steps);
}

static enum rk_status on_published(struct rk_steps *steps, enum rk_status status,
                                   const struct rk_reply *reply)
{
    struct rk_submission *u = steps->state;
    if (may_use_reserve(steps, status, u->size > 1)) return publish(steps, on_published);
    if ((status == RK_EBUSY || status == RK_EFULL) && u->size > 1) {
        u->request_max = (u->size + SHRINK - 1) / SHRINK;
        return add_missing(steps);
    }
    /* Another run of the creator is ahead, or has sealed the set. */
    if (status == RK_EVERSION) return open_set(steps, add_missing);
    if (status == RK_EINVAL && u->set.is_keyed) return open_set(steps, add_unless_open);
    if (status != RK_OK) return status;
    steps->has_effect = true;
    u->next = u->first + u->size;
    u->set.added = u->set.is_keyed ? reply->count : u->set.added + u->size;
    u->set.checksum = u->checksums[u->next];
    return add_missing(steps);
}

static bool has_stored_prefix(const struct rk_submission *u)
{
    return u->set.added <= u->count &&
           (u->set.added == 0 || u->checksums[u->set.added] == u->set.checksum);
}

static enum rk_status add_missing(struct rk_steps *steps)
{
    struct rk_submission *u = steps->state;
    if (u->set.digest != 0) return seal(steps);
    bool is_checked = u->must_verify || (u->keys != NULL && is_open(u));
    if (!u->set.is_keyed && is_checked && !has_stored_prefix(u))
        return fail(steps, RK_EVERSION,
                    "has jobs from another list; pass the same jobs in the same order, "
                    "or cancel it and use another name; a list that can change needs "
                    "keys from its first run");
    u->first = u->set.is_keyed ? u->next : rk_sooner(u->set.added, u->count);
    batch_fill(u);
    return u->size != 0 ? publish(steps, on_published) : seal(steps);
}

/* --- sealing */

/* Fails unless the sealed set has the jobs of the whole list. */
static enum rk_status compare(struct rk_steps *steps)
{
    const struct rk_submission *u = steps->state;
    if (u->set.digest == 0 || u->set.digest == u->digest) return RK_OK;
    bool is_prefix = has_stored_prefix(u) || !u->must_verify;
    if (is_prefix && u->count > u->set.added)
        return fail(steps, RK_EINVAL,
                    "is sealed, and lacks some of these jobs; use another name");
    if (u->must_verify && !(is_prefix && u->count == u->set.added))
        return fail(steps, RK_EVERSION, "is sealed with other jobs; use another name");
    return RK_OK;
}

static enum rk_status on_sealed(struct rk_steps *steps, enum rk_status status,
                                const struct rk_reply *reply)
{
    struct rk_submission *u = steps->state;
    status = rk_set_state_take(&u->set, status, reply, &steps->err);
    /* Another run has added more. */
    if (status == RK_EVERSION && u->set.is_keyed) return open_set(steps, seal);
    return status == RK_OK ? rk_submission_end(steps) : status;
}

static enum rk_status seal(struct rk_steps *steps)
{
    const struct rk_submission *u = steps->state;
    enum rk_status status = compare(steps);
    if (status != RK_OK) return status;
    struct rk_request request;
    rk_set_request(&request, RK_OP_JOBSET_SEAL, u->topic, u->name);
    request.added = u->set.is_keyed || u->set.digest != 0 ? u->set.added : u->count;
    request.incarnation = u->incarnation;
    RK_SET(&request, ADDED);
    RK_SET(&request, INCARNATION);
    request.checksum = u->set.is_keyed ? u->digest : 0;
    return rk_steps_send(steps, &request, on_sealed);
}

enum rk_status rk_submission_end(struct rk_steps *steps)
{
    struct rk_submission *u = steps->state;
    rk_set_note_submit(steps->client, u->topic, u->name);
    u->set.info.created = u->is_created;
    steps->jobset = &u->set.info;
    return RK_OK;
}

enum rk_status rk_jobset_submit_begin(struct rk_steps *steps, const char *topic,
                                      const char *name, const rukun_message *jobs,
                                      size_t count, const rukun_submit_opts *opts)
{
    enum rk_status status = rk_submission_prepare(steps, topic, name, jobs, count, opts);
    if (status != RK_OK) return status;
    const struct rk_submission *u = steps->state;
    return u->hashes != NULL ? rk_submission_check_repeat(steps) : rk_submission_add(steps);
}

rukun_status rukun_jobset_submit(rukun_client *client, const char *topic, const char *name,
                                 const rukun_message *jobs, size_t count,
                                 const rukun_submit_opts *opts, rukun_jobset_info *info,
                                 rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    rukun_status status = rk_steps_run(
        &steps, rk_jobset_submit_begin(&steps, topic, name, jobs, count, opts), err);
    if (status == RUKUN_OK && info != NULL) *info = *steps.jobset;
    return status;
}
