/* rukun/jobset.h - job sets, which run a next step when all of their jobs have ended.
 * Part of rukun.h, which is the one to include. */
#ifndef RUKUN_JOBSET_H
#define RUKUN_JOBSET_H

#include "../rukun.h"

#ifdef __cplusplus
extern "C" {
#endif

struct rukun_follow_up;
struct rukun_publish_opts;

/* Like rukun_error, it never grows. */
typedef struct rukun_jobset_info {
    char state[16]; /* "open", "running", "complete", "cancelled" or "expired" */
    int has_ended;
    int created; /* this submit has created the set */
    uint64_t total, pending, done, dead, removed;
} rukun_jobset_info;

typedef struct rukun_submit_opts {
    uint32_t struct_size;
    /* Each step is NULL, or a message that is published once. */
    const struct rukun_follow_up *on_complete; /* no job is pending */
    const struct rukun_follow_up *on_success;  /* every job is done */
    const struct rukun_follow_up *on_abort;    /* the set is cancelled or has expired */
    uint64_t ttl_ms;  /* an unsealed set expires after this idle time; 0: 7 days */
    uint64_t keep_ms; /* how long the set and its results last after its end; 0: 7 days */
    /* NULL, or the options of every job. They cannot have publish_id, unique, fence or
     * jobset. Their tenant is also that of the set, and the default of its steps. If it is
     * NULL and the name contains the calling job's message_id, it is that job's tenant. */
    const struct rukun_publish_opts *jobs;
    /* NULL, or one key of 1 to 512 bytes for each job, such as its row ID. A repeat can
     * then have other jobs, in any order. Jobs with the same key are one job. */
    const char *const *keys;
    int key_by_data; /* not 0: a job's data and its occurrence are its key */
    int verify;      /* 1; 0: a repeat compares neither the jobs nor the next steps */
    const rukun_member *later; /* reserved for later versions */
} rukun_submit_opts;

static inline void rukun_submit_opts_init(rukun_submit_opts *opts)
{
    if (opts == NULL) return;
    memset(opts, 0, sizeof(*opts));
    opts->struct_size = (uint32_t)sizeof(*opts);
    opts->verify = 1;
}

/* Opens the set, adds any number of jobs and seals it. Until the seal, a repeat adds the
 * jobs that are missing. `info` may be NULL. In a handler's thread, a repeat for a sealed
 * set whose name contains the job's message_id fails only if the list has a new item.
 * RUKUN_EVERSION: the set has other jobs.  RUKUN_EINVAL: it is sealed with fewer.
 * RUKUN_EEXIST: it has other next steps, or another tenant.
 * RUKUN_EGONE: it is cancelled or has expired. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_jobset_submit(
    rukun_client *client, const char *topic, const char *name, const rukun_message *jobs,
    size_t count, const rukun_submit_opts *opts, rukun_jobset_info *info, rukun_error *err);

/* Sets `info` when the set has ended, or after wait_ms, which can be 0 or
 * RUKUN_WAIT_FOREVER. The wait outlasts outages. RUKUN_ENOENT: there is no such set. */
RUKUN_API RUKUN_MUST_CHECK rukun_status
rukun_jobset_wait(rukun_client *client, const char *topic, const char *name,
                  uint64_t wait_ms, rukun_jobset_info *info, rukun_error *err);

typedef struct rukun_jobset_result {
    const char *id;       /* the message ID */
    int64_t index;        /* in the order of adding; -1 if it joined in another way */
    const char *state;    /* "done", "dead", "removed" or "pending" */
    rukun_message result; /* of its ack, followed by a NUL; `data` is NULL without one */
    const char *reason;   /* why a dead job has failed */
} rukun_jobset_result;

/* Lists one page of the jobs in `state`, or with NULL of all that have ended.
 * RUKUN_EGONE: the results were evicted. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_jobset_results(
    rukun_list **out, rukun_client *client, const char *topic, const char *name,
    const char *state, const rukun_list_opts *opts, rukun_error *err);
RUKUN_API const rukun_jobset_result *rukun_list_jobset_result(const rukun_list *list,
                                                              size_t index);

/* Requeues the dead jobs. *moved (may be NULL) is also set after an error. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_jobset_redrive(rukun_client *client,
                                                             const char *topic,
                                                             const char *name,
                                                             uint64_t *moved,
                                                             rukun_error *err);
/* Removes the pending jobs. keep_ms: 0, or the time after which the set and its results are
 * deleted. `info` may be NULL. */
RUKUN_API RUKUN_MUST_CHECK rukun_status
rukun_jobset_cancel(rukun_client *client, const char *topic, const char *name,
                    uint64_t keep_ms, rukun_jobset_info *info, rukun_error *err);

#ifdef __cplusplus
}
#endif
#endif
