/* submission.c - checks the arguments of a submit, and derives its keys and checksums. */
#include "jobset/submission.h"

#include <string.h>

#include "base/crc32c.h"
#include "shared/options.h"

enum { JOBS_MAX = 10000000 };

static enum rk_status step_fill(struct rk_steps *steps, struct rk_message_in **out,
                                const rukun_follow_up *step)
{
    if (step == NULL) return RK_OK;
    if (step->topic == NULL)
        return rk_error_set(&steps->err, RK_EINVAL, "the topic of a next step is NULL");
    *out = rk_arena_calloc(&steps->arena, 1, sizeof(**out));
    if (*out == NULL) return rk_steps_no_memory(steps);
    const struct rk_submission *u = steps->state;
    enum rk_status status = rk_message_fill(*out, &step->message, step->opts, u->tenant,
                                            &steps->arena, &steps->err);
    (*out)->topic = rk_slice_of_string(step->topic);
    return status;
}

static enum rk_status open_fill(struct rk_steps *steps, const rukun_submit_opts *opts)
{
    struct rk_submission *u = steps->state;
    struct rk_request *open = &u->open;
    rk_set_request(open, RK_OP_JOBSET_OPEN, u->topic, u->name);
    RK_SET_TEXT(open, BY_TENANT, tenant, u->tenant);
    enum rk_status status = step_fill(steps, &open->on_complete, opts->on_complete);
    if (status == RK_OK) status = step_fill(steps, &open->on_success, opts->on_success);
    if (status == RK_OK) status = step_fill(steps, &open->on_abort, opts->on_abort);
    open->ttl_ms = opts->ttl_ms;
    open->keep_ms = opts->keep_ms;
    if (open->on_complete != NULL) RK_SET(open, ON_COMPLETE);
    if (open->on_success != NULL) RK_SET(open, ON_SUCCESS);
    if (open->on_abort != NULL) RK_SET(open, ON_ABORT);
    if (open->ttl_ms != 0) RK_SET(open, TTL_MS);
    if (open->keep_ms != 0) RK_SET(open, KEEP_MS);
    return status == RK_OK ? rk_steps_keep_request(steps, open) : status;
}

/* The calling job's handler if the set is named after it, or else NULL. */
static struct rk_handler *owner_of(const struct rk_submission *u)
{
    struct rk_handler *handler = rk_handler_current();
    const char *job = handler != NULL ? handler->message_id : NULL;
    return job != NULL && strstr(u->name, job) != NULL ? handler : NULL;
}

static enum rk_status each_fill(struct rk_steps *steps, const rukun_publish_opts *opts)
{
    struct rk_submission *u = steps->state;
    const struct rk_handler *owner = owner_of(u);
    enum rk_status status =
        rk_message_fill(&u->each, &(rukun_message){"", 0, RUKUN_RAW}, opts,
                        owner != NULL ? owner->tenant : NULL, &steps->arena, &steps->err);
    if (status != RK_OK) return status;
    u->tenant = (const char *)u->each.tenant.data; /* a whole C string */
    status = rk_steps_keep_text(steps, &u->tenant);
    if (status != RK_OK) return status;
    if (u->each.publish_id.size + u->each.unique_key.size + u->each.jobset.size != 0)
        return rk_error_set(&steps->err, RK_EINVAL,
                            "jobs: the options cannot have publish_id, unique or jobset");
    struct rk_message_in lent = u->each;
    struct rk_request sample;
    rk_request_about(&sample, RK_OP_QUEUE_PUBLISH, u->topic);
    sample.is_bulk = true;
    sample.messages = &lent;
    sample.message_count = 1;
    RK_SET(&sample, MESSAGES);
    status = rk_steps_keep_request(steps, &sample);
    u->each = sample.messages[0];
    return status;
}

static enum rk_status jobs_fill(struct rk_steps *steps, const rukun_message *jobs)
{
    struct rk_submission *u = steps->state;
    rukun_message *copies =
        steps->is_blocking ? NULL
                           : rk_arena_calloc(&steps->arena, u->count + 1, sizeof(*jobs));
    u->jobs = steps->is_blocking ? jobs : copies;
    u->checksums = rk_arena_calloc(&steps->arena, u->count + 1, sizeof(*u->checksums));
    u->batch = rk_arena_calloc(&steps->arena, rk_sooner(u->count, RK_BATCH_MAX) + 1,
                               sizeof(*u->batch));
    if (u->checksums == NULL || u->batch == NULL || (copies == NULL && !steps->is_blocking))
        return rk_steps_no_memory(steps);
    for (size_t i = 0; i < u->count; i++) {
        enum rk_status status = (enum rk_status)rukun_message_check(&jobs[i], &steps->err);
        size_t size = jobs[i].size;
        struct rk_slice data = rk_slice_of(size != 0 ? jobs[i].data : "", size);
        if (status == RK_OK) status = rk_steps_keep(steps, &data);
        if (status != RK_OK) return status;
        if (copies != NULL) copies[i] = (rukun_message){data.data, size, jobs[i].encoding};
        /* The size separates the jobs, so that 1, 23 differs from 12, 3. */
        const uint8_t head[] = {(uint8_t)size, (uint8_t)(size >> 8), (uint8_t)(size >> 16)};
        u->checksums[i + 1] =
            rk_crc32c(rk_crc32c(u->checksums[i], head, sizeof(head)), data.data, size);
    }
    return RK_OK;
}

static enum rk_status keys_fill(struct rk_steps *steps, const rukun_submit_opts *opts)
{
    struct rk_submission *u = steps->state;
    rukun_error *err = &steps->err;
    if (opts->keys == NULL && !opts->key_by_data) return RK_OK;
    if (opts->keys != NULL && opts->key_by_data)
        return rk_error_set(err, RK_EINVAL, "set either keys or key_by_data, not both");
    u->keys = rk_arena_calloc(&steps->arena, u->count + 1, sizeof(*u->keys));
    if (u->keys == NULL) return rk_steps_no_memory(steps);
    enum rk_status status = RK_OK;
    for (size_t i = 0; status == RK_OK && opts->keys != NULL && i < u->count; i++) {
        if (opts->keys[i] == NULL)
            return rk_error_set(err, RK_EINVAL, "keys[%zu] is NULL", i);
        u->keys[i] = rk_slice_of_string(opts->keys[i]);
        status = rk_steps_keep(steps, &u->keys[i]);
    }
    if (opts->key_by_data)
        status = rk_keys_by_data(u->keys, u->jobs, u->count, &steps->arena, err);
    return status == RK_OK ? rk_keys_digest(&u->digest, u->keys, u->count, err) : status;
}

static enum rk_status hashes_fill(struct rk_steps *steps)
{
    struct rk_submission *u = steps->state;
    struct rk_handler *handler = owner_of(u);
    if (handler == NULL) return RK_OK;
    u->is_owned = true;
    u->owner = steps->is_blocking ? handler : NULL;
    struct rk_slice *hashes = rk_arena_calloc(&steps->arena, u->count + 1, sizeof(*hashes));
    if (hashes == NULL) return rk_steps_no_memory(steps);
    enum rk_status status =
        u->keys == NULL ? rk_keys_by_data(hashes, u->jobs, u->count, &steps->arena, NULL)
                        : RK_OK;
    /* Such data has no portable form, so a repeat needs the same list, as in other sets. */
    if (status == RK_ECONVERT) return RK_OK;
    if (status != RK_OK) return rk_error_set(&steps->err, status, "out of memory");
    u->hashes = hashes;
    return rk_keys_hash(hashes, u->keys != NULL ? u->keys : hashes, u->count, &steps->arena,
                        &steps->err);
}

static void submission_fini(void *state)
{
    rk_buf_fini(&((struct rk_submission *)state)->known);
}

enum rk_status rk_submission_prepare(struct rk_steps *steps, const char *topic,
                                     const char *name, const rukun_message *jobs,
                                     size_t count, const rukun_submit_opts *opts)
{
    rukun_submit_opts own;
    rukun_submit_opts_init(&own);
    enum rk_status status = RK_OPTIONS_TAKE(&own, opts, "opts", &steps->err);
    if (status != RK_OK) return status;
    if (topic == NULL || name == NULL || (jobs == NULL && count != 0))
        return rk_error_set(&steps->err, RK_EINVAL, "topic, name or jobs is NULL");
    if (count > JOBS_MAX)
        return rk_error_set(&steps->err, RK_ERANGE, "jobs: %zu is out of range (0 to %d)",
                            count, JOBS_MAX);
    struct rk_submission *u = rk_steps_state(steps, sizeof(*u));
    if (u == NULL) return rk_steps_no_memory(steps);
    rk_buf_init(&u->known);
    steps->fini = submission_fini;
    u->topic = topic;
    u->name = name;
    u->count = count;
    u->must_verify = own.verify != 0;
    u->request_max = RK_BATCH_MAX;
    status = rk_steps_keep_text(steps, &u->topic);
    if (status == RK_OK) status = rk_steps_keep_text(steps, &u->name);
    if (status == RK_OK) status = each_fill(steps, own.jobs);
    if (status == RK_OK) status = jobs_fill(steps, jobs);
    if (status == RK_OK) status = open_fill(steps, &own);
    if (status == RK_OK) status = keys_fill(steps, &own);
    return status == RK_OK ? hashes_fill(steps) : status;
}
