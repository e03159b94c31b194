/* repeat.c - compares a job's list with the hashes of the set that it has sealed before.
 * The list may have become shorter since, but a new item would never run. */
#include "jobset/submission.h"

#include <stdlib.h>
#include <string.h>

#include "api/jobset.h"

static int hash_compare(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

/* The index of the first item that the set lacks. It is u->count if there is none, or if
 * the set does not have a hash for each of its jobs. */
static size_t find_new(struct rk_submission *u)
{
    size_t count = u->known.size / sizeof(uint64_t), index = 0;
    if (count < u->set.added) return u->count;
    if (count != 0) qsort(u->known.data, count, sizeof(uint64_t), hash_compare);
    for (; count != 0 && index < u->count; index++) {
        uint64_t hash = rk_member_hash_parse(u->hashes[index]);
        if (bsearch(&hash, u->known.data, count, sizeof(hash), hash_compare) == NULL) break;
    }
    return index;
}

static enum rk_status read_hashes(struct rk_steps *steps, struct rk_slice after,
                                  rk_step then)
{
    const struct rk_submission *u = steps->state;
    struct rk_request request;
    rk_set_request(&request, RK_OP_JOBSET_HASHES, u->topic, u->name);
    request.after = after;
    if (after.size != 0) RK_SET(&request, AFTER);
    return rk_steps_send(steps, &request, then);
}

static enum rk_status submit_anew(struct rk_steps *steps)
{
    ((struct rk_submission *)steps->state)->set = (struct rk_set_state){0};
    return rk_submission_add(steps);
}

static enum rk_status on_hashes(struct rk_steps *steps, enum rk_status status,
                                const struct rk_reply *reply)
{
    struct rk_submission *u = steps->state;
    if (status == RK_ENOENT || status == RK_EDENIED) return submit_anew(steps);
    if (status != RK_OK) return status;
    for (uint32_t i = 0; i < reply->ids.count; i++) {
        uint64_t hash = rk_member_hash_parse(reply->ids.items[i]);
        rk_buf_append(&u->known, &hash, sizeof(hash));
    }
    if (u->known.is_failed) return rk_steps_no_memory(steps);
    if (reply->after.size != 0) return read_hashes(steps, reply->after, on_hashes);
    size_t index = find_new(u);
    if (index == u->count) return rk_submission_end(steps);
    return rk_error_set(&steps->err, RK_EVERSION,
                        "job set \"%.64s\" was sealed by this job without the item at "
                        "index %zu; submit new items under another name, or pass keys "
                        "together with verify = 0 to ignore them",
                        u->name, index);
}

static enum rk_status on_state(struct rk_steps *steps, enum rk_status status,
                               const struct rk_reply *reply)
{
    struct rk_submission *u = steps->state;
    status = rk_set_state_take(&u->set, status, reply, &steps->err);
    const char *state = u->set.info.state;
    if (status == RK_ENOENT || status == RK_EDENIED || strcmp(state, "open") == 0 ||
        strcmp(state, "expired") == 0)
        return submit_anew(steps);
    if (status != RK_OK) return status;
    if (rk_submission_is_foreign(u, reply)) return submit_anew(steps);
    if (!u->must_verify || strcmp(state, "cancelled") == 0) return rk_submission_end(steps);
    return read_hashes(steps, RK_SLICE_EMPTY, on_hashes);
}

enum rk_status rk_submission_check_repeat(struct rk_steps *steps)
{
    const struct rk_submission *u = steps->state;
    struct rk_request request;
    rk_set_request(&request, RK_OP_JOBSET_INFO, u->topic, u->name);
    return rk_steps_send(steps, &request, on_state);
}
