/* submit.c - adds a list of jobs to a set, so that a repeat adds none twice.
 *
 * The state of the set decides what happens to the list:
 * - The calling job's own sealed set gets none. It must have the hash of each item.
 * - A keyed set gets every job with its key, and skips those that it has.
 * - A set that was sealed with a digest gets none. The list is compared with the digest.
 * - Any other set gets the jobs after its position, if the checksums agree up to there. */
#include "jobset/jobset.h"

#include <string.h>

#include "base/crc32c.h"
#include "shared/options.h"

enum {
    REQUEST_SIZE = 512 << 10,
    /* Divides a request that does not fit. It is large because RK_EBUSY takes a deadline.
     */
    SHRINK = 8,
    JOBS_MAX = 10000000,
};

struct submission {
    rukun_client *client;
    const char *topic, *name;
    const rukun_message *jobs;
    size_t count;
    rukun_submit_opts opts;
    rukun_error *err;
    struct rk_arena arena;
    struct rk_message_in each; /* the options of every job */
    struct rk_message_in steps[3];
    struct rk_message_in *batch;
    uint32_t *checksums;      /* [n] covers the first n jobs */
    struct rk_slice *keys;    /* NULL: it resumes only by position */
    struct rk_handler *owner; /* the calling job, if the set is named after it */
    struct rk_slice *hashes;  /* NULL unless it has an owner */
    uint64_t digest;
    struct rk_set_state set;
    uint64_t incarnation;
    size_t next; /* the first job that was not sent with its key */
    size_t request_max;
    bool is_created, has_added;
};

static enum rk_status fail(const struct submission *u, enum rk_status status,
                           const char *text)
{
    return rk_error_set(u->err, status, "job set \"%.64s\" %s", u->name, text);
}

static bool is_open(const struct submission *u)
{
    return strcmp(u->set.info.state, "open") == 0;
}

static enum rk_status step_fill(struct submission *u, struct rk_message_in *out,
                                const rukun_follow_up *step)
{
    if (step == NULL) return RK_OK;
    if (step->topic == NULL)
        return rk_error_set(u->err, RK_EINVAL, "the topic of a next step is NULL");
    enum rk_status status =
        rk_message_fill(out, &step->message, step->opts, &u->arena, u->err);
    out->topic = rk_slice_of_string(step->topic);
    return status;
}

static enum rk_status keys_fill(struct submission *u)
{
    if (u->opts.keys == NULL && !u->opts.key_by_data) return RK_OK;
    if (u->opts.keys != NULL && u->opts.key_by_data)
        return rk_error_set(u->err, RK_EINVAL, "set either keys or key_by_data, not both");
    u->keys = rk_arena_calloc(&u->arena, u->count + 1, sizeof(*u->keys));
    if (u->keys == NULL) return rk_error_set(u->err, RK_ENOMEM, "out of memory");
    for (size_t i = 0; u->opts.keys != NULL && i < u->count; i++) {
        if (u->opts.keys[i] == NULL)
            return rk_error_set(u->err, RK_EINVAL, "keys[%zu] is NULL", i);
        u->keys[i] = rk_slice_of_string(u->opts.keys[i]);
    }
    enum rk_status status =
        u->opts.key_by_data ? rk_keys_by_data(u->keys, u->jobs, u->count, &u->arena, u->err)
                            : RK_OK;
    return status == RK_OK ? rk_keys_digest(&u->digest, u->keys, u->count, u->err) : status;
}

static enum rk_status hashes_fill(struct submission *u)
{
    struct rk_handler *handler = rk_handler_current();
    const char *job = handler != NULL ? handler->message_id : NULL;
    if (job == NULL || strstr(u->name, job) == NULL) return RK_OK;
    u->owner = handler;
    struct rk_slice *hashes = rk_arena_calloc(&u->arena, u->count + 1, sizeof(*hashes));
    if (hashes == NULL) return rk_error_set(u->err, RK_ENOMEM, "out of memory");
    enum rk_status status =
        u->keys == NULL ? rk_keys_by_data(hashes, u->jobs, u->count, &u->arena, NULL)
                        : RK_OK;
    /* Such data has no portable form, so a repeat needs the same list, as in other sets. */
    if (status == RK_ECONVERT) return RK_OK;
    if (status != RK_OK) return rk_error_set(u->err, status, "out of memory");
    u->hashes = hashes;
    return rk_keys_hash(hashes, u->keys != NULL ? u->keys : hashes, u->count, &u->arena,
                        u->err);
}

/* Rejects what it can before the set exists. */
static enum rk_status prepare(struct submission *u)
{
    if (u->topic == NULL || u->name == NULL || (u->jobs == NULL && u->count != 0))
        return rk_error_set(u->err, RK_EINVAL, "topic, name or jobs is NULL");
    if (u->count > JOBS_MAX)
        return rk_error_set(u->err, RK_ERANGE, "jobs: %zu is out of range (0 to %d)",
                            u->count, JOBS_MAX);
    u->checksums = rk_arena_calloc(&u->arena, u->count + 1, sizeof(*u->checksums));
    u->batch = rk_arena_calloc(&u->arena, rk_sooner(u->count, RK_BATCH_MAX) + 1,
                               sizeof(*u->batch));
    if (u->checksums == NULL || u->batch == NULL)
        return rk_error_set(u->err, RK_ENOMEM, "out of memory");
    enum rk_status status = rk_message_fill(&u->each, &(rukun_message){"", 0, RUKUN_RAW},
                                            u->opts.jobs, &u->arena, u->err);
    if (status == RK_OK &&
        u->each.publish_id.size + u->each.unique_key.size + u->each.jobset.size != 0)
        return rk_error_set(u->err, RK_EINVAL,
                            "jobs: the options cannot have publish_id, unique or jobset");
    for (size_t i = 0; status == RK_OK && i < u->count; i++) {
        status = (enum rk_status)rukun_message_check(&u->jobs[i], u->err);
        if (status != RK_OK) break;
        /* The size separates the jobs, so that 1, 23 differs from 12, 3. */
        size_t size = u->jobs[i].size;
        const uint8_t head[] = {(uint8_t)size, (uint8_t)(size >> 8), (uint8_t)(size >> 16)};
        u->checksums[i + 1] = rk_crc32c(rk_crc32c(u->checksums[i], head, sizeof(head)),
                                        size != 0 ? u->jobs[i].data : "", size);
    }
    const rukun_follow_up *steps[] = {u->opts.on_complete, u->opts.on_success,
                                      u->opts.on_abort};
    for (int i = 0; status == RK_OK && i < 3; i++)
        status = step_fill(u, &u->steps[i], steps[i]);
    if (status == RK_OK) status = keys_fill(u);
    return status == RK_OK ? hashes_fill(u) : status;
}

/* *out: the calling job has sealed the set before. Its list may have become shorter since,
 * but a new item would never run. */
static enum rk_status check_repeat(bool *out, struct submission *u)
{
    struct rk_request request;
    struct rk_set_state set = {0};
    rukun_error problem;
    rukun_error_init(&problem);
    rk_set_request(&request, RK_OP_JOBSET_INFO, u->topic, u->name);
    enum rk_status status = rk_set_call(&set, u->client, &request, &problem);
    const char *state = set.info.state;
    if (strcmp(state, "open") == 0 || strcmp(state, "expired") == 0) return RK_OK;
    const struct rk_set_repeat repeat = {u->topic, u->name, set.added, u->hashes, u->count};
    size_t index = u->count;
    if (status == RK_OK && u->opts.verify && strcmp(state, "cancelled") != 0)
        status = rk_set_find_new(&index, u->client, &repeat, &problem);
    if (status == RK_ENOENT || status == RK_EDENIED) return RK_OK;
    if (status != RK_OK) {
        rk_error_copy(u->err, &problem);
        return status;
    }
    if (index != u->count)
        return rk_error_set(u->err, RK_EVERSION,
                            "job set \"%.64s\" was sealed by this job without the item at "
                            "index %zu; submit new items under another name, or pass keys "
                            "together with verify = 0 to ignore them",
                            u->name, index);
    u->set = set;
    *out = true;
    return RK_OK;
}

/* A job must be able to split although its backlog has used all space. Returns whether to
 * repeat the request, which then has use_reserve. */
static bool may_use_reserve(const struct submission *u, struct rk_request *request,
                            enum rk_status status)
{
    if (u->owner == NULL) return false;
    if (status == RK_EFULL && !request->use_reserve) {
        request->use_reserve = true;
        return true;
    }
    bool is_batch = request->message_count > 1; /* which is divided if it does not fit */
    if ((status == RK_EBUSY || status == RK_EFULL) && !is_batch &&
        strcmp(u->err->field, "use_reserve") != 0)
        u->owner->lacks_space = true;
    return false;
}

static enum rk_status open_set(struct submission *u)
{
    struct rk_request request;
    rk_set_request(&request, RK_OP_JOBSET_OPEN, u->topic, u->name);
#define TAKE(member, NAME, value)                                                          \
    if (u->opts.member != 0) {                                                             \
        request.member = (value);                                                          \
        RK_SET(&request, NAME);                                                            \
    }
    TAKE(on_complete, ON_COMPLETE, &u->steps[0])
    TAKE(on_success, ON_SUCCESS, &u->steps[1])
    TAKE(on_abort, ON_ABORT, &u->steps[2])
    TAKE(ttl_ms, TTL_MS, u->opts.ttl_ms)
    TAKE(keep_ms, KEEP_MS, u->opts.keep_ms)
#undef TAKE
    uint64_t keyed_count = u->set.is_keyed ? u->set.added : 0;
    enum rk_status status;
    do
        status = rk_set_call(&u->set, u->client, &request, u->err);
    while (may_use_reserve(u, &request, status));
    if (status == RK_EEXIST && !u->opts.verify) { /* the set keeps its steps */
        rk_set_request(&request, RK_OP_JOBSET_INFO, u->topic, u->name);
        status = rk_set_call(&u->set, u->client, &request, u->err);
    }
    if (status != RK_OK) return status;
    if (strcmp(u->set.info.state, "cancelled") == 0)
        return fail(u, RK_EGONE, "is cancelled; use another name");
    if (strcmp(u->set.info.state, "expired") == 0)
        return fail(u, RK_EGONE, "is expired; use another name");
    if (u->set.added < keyed_count ||
        (u->incarnation != 0 && u->incarnation != u->set.incarnation))
        return fail(u, RK_EVERSION, "has lost jobs that were added; submit it again");
    u->is_created = u->is_created || u->set.info.created;
    u->incarnation = u->set.incarnation;
    if (u->keys == NULL) u->set.is_keyed = false, u->set.digest = 0;
    return RK_OK;
}

static size_t batch_fill(struct submission *u, size_t first)
{
    size_t count = 0, size = 0, headers_size = 0;
    for (uint32_t i = 0; i < u->each.headers.count; i++)
        headers_size +=
            u->each.headers.items[i].name.size + u->each.headers.items[i].value.size;
    for (; first + count < u->count && count < u->request_max && size < REQUEST_SIZE;
         count++) {
        const rukun_message *job = &u->jobs[first + count];
        u->batch[count] = u->each;
        u->batch[count].data =
            (struct rk_value){rk_slice_of(job->data, job->size), (uint8_t)job->encoding};
        size += job->size + headers_size + (u->keys ? u->keys[first + count].size : 0);
    }
    return count;
}

static enum rk_status publish(struct submission *u, size_t first, size_t count)
{
    struct rk_request request = {.op = RK_OP_QUEUE_PUBLISH,
                                 .forward = true,
                                 .is_bulk = true,
                                 .messages = u->batch,
                                 .message_count = (uint32_t)count,
                                 .added = u->set.added,
                                 .checksum = u->checksums[first + count],
                                 .incarnation = u->incarnation};
    RK_SET_TEXT(&request, TOPIC, topic, u->topic);
    RK_SET_TEXT(&request, JOBSET, jobset, u->name);
    RK_SET(&request, MESSAGES);
    RK_SET(&request, JOBSET_OFFSET);
    RK_SET(&request, JOBSET_CHECKSUM);
    RK_SET(&request, JOBSET_INCARNATION);
    if (u->set.is_keyed) {
        request.jobset_keys = (struct rk_strings){u->keys + first, (uint32_t)count};
        RK_SET(&request, JOBSET_KEYS);
    }
    if (u->hashes != NULL) {
        request.jobset_hashes = (struct rk_strings){u->hashes + first, (uint32_t)count};
        RK_SET(&request, JOBSET_HASHES);
    }
    struct rk_reply reply;
    enum rk_status status;
    do {
        struct rk_call *call = NULL;
        status = rk_request_call(&call, u->client, &request, u->err);
        if (status == RK_OK) status = rk_call_wait_numbers(call, &reply, u->err);
    } while (may_use_reserve(u, &request, status));
    if (status != RK_OK) return status;
    u->has_added = true;
    u->next = first + count;
    u->set.added = u->set.is_keyed ? reply.count : u->set.added + count;
    u->set.checksum = u->checksums[first + count];
    return RK_OK;
}

static bool has_stored_prefix(const struct submission *u)
{
    return u->set.added <= u->count &&
           (u->set.added == 0 || u->checksums[u->set.added] == u->set.checksum);
}

static enum rk_status add_missing(struct submission *u)
{
    while (u->set.digest == 0) {
        size_t first = u->set.is_keyed ? u->next : rk_sooner(u->set.added, u->count);
        bool is_checked = u->opts.verify || (u->keys != NULL && is_open(u));
        if (!u->set.is_keyed && is_checked && !has_stored_prefix(u))
            return fail(u, RK_EVERSION,
                        "has jobs from another list; pass the same jobs in the same order, "
                        "or cancel it and use another name; a list that can change needs "
                        "keys from its first run");
        size_t count = batch_fill(u, first);
        if (count == 0) break;
        enum rk_status status = publish(u, first, count);
        if ((status == RK_EBUSY || status == RK_EFULL) && count > 1) {
            u->request_max = (count + SHRINK - 1) / SHRINK;
            continue;
        }
        /* Another run of the creator is ahead, or has sealed the set. */
        bool may_be_sealed = status == RK_EINVAL && u->set.is_keyed;
        if (status == RK_EVERSION || may_be_sealed) status = open_set(u);
        if (status == RK_OK && may_be_sealed && is_open(u)) status = RK_EINVAL;
        if (status != RK_OK) return status;
    }
    return RK_OK;
}

/* Fails unless the sealed set has the jobs of the whole list. */
static enum rk_status compare(const struct submission *u)
{
    if (u->set.digest == 0 || u->set.digest == u->digest) return RK_OK;
    bool is_prefix = has_stored_prefix(u) || !u->opts.verify;
    if (is_prefix && u->count > u->set.added)
        return fail(u, RK_EINVAL,
                    "is sealed, and lacks some of these jobs; use another name");
    if (u->opts.verify && !(is_prefix && u->count == u->set.added))
        return fail(u, RK_EVERSION, "is sealed with other jobs; use another name");
    return RK_OK;
}

static enum rk_status seal(struct submission *u)
{
    for (;;) {
        enum rk_status status = compare(u);
        if (status != RK_OK) return status;
        struct rk_request request;
        rk_set_request(&request, RK_OP_JOBSET_SEAL, u->topic, u->name);
        request.added = u->set.is_keyed || u->set.digest != 0 ? u->set.added : u->count;
        request.incarnation = u->incarnation;
        RK_SET(&request, ADDED);
        RK_SET(&request, INCARNATION);
        request.checksum = u->set.is_keyed ? u->digest : 0;
        status = rk_set_call(&u->set, u->client, &request, u->err);
        if (status != RK_EVERSION || !u->set.is_keyed) return status;
        status = open_set(u); /* another run has added more */
        if (status != RK_OK) return status;
    }
}

static void submission_fini(void *context)
{
    rk_arena_fini(&((struct submission *)context)->arena);
}

rukun_status rukun_jobset_submit(rukun_client *client, const char *topic, const char *name,
                                 const rukun_message *jobs, size_t count,
                                 const rukun_submit_opts *opts, rukun_jobset_info *info,
                                 rukun_error *err)
{
    rukun_error problem;
    rukun_error_init(&problem);
    struct submission u = {.client = client,
                           .topic = topic,
                           .name = name,
                           .jobs = jobs,
                           .count = count,
                           .err = &problem,
                           .request_max = RK_BATCH_MAX};
    rukun_submit_opts_init(&u.opts);
    rk_arena_init(&u.arena);
    RK_GUARD(guard, submission_fini, &u);
    enum rk_status status = RK_OPTIONS_TAKE(&u.opts, opts, "opts", u.err);
    if (status == RK_OK) status = prepare(&u);
    bool is_repeat = false;
    if (status == RK_OK && u.hashes != NULL) status = check_repeat(&is_repeat, &u);
    if (status == RK_OK && !is_repeat) status = open_set(&u);
    if (status == RK_OK && !is_repeat) status = add_missing(&u);
    if (status == RK_OK && !is_repeat) status = seal(&u);
    if (status != RK_OK) rk_error_copy(err, &problem);
    if (status != RK_OK && (u.is_created || u.has_added)) rk_error_set_unknown(err);
    if (status == RK_OK) rk_set_note_submit(client, topic, name);
    u.set.info.created = u.is_created;
    if (status == RK_OK && info != NULL) *info = u.set.info;
    return (rukun_status)status;
}
