/* submission.h - the state of a submit to a job set. submission.c prepares it, and
 * repeat.c and submit.c send its requests. */
#ifndef RUKUN_JOBSET_SUBMISSION_H
#define RUKUN_JOBSET_SUBMISSION_H

#include "jobset/jobset.h"

struct rk_submission {
    /* What submission.c prepares. */
    const char *topic, *name;
    const char *tenant; /* or NULL */
    const rukun_message *jobs;
    size_t count;
    bool must_verify;
    struct rk_request open;    /* of jobset.open */
    struct rk_message_in each; /* the options of every job */
    struct rk_message_in *batch;
    uint32_t *checksums;      /* [n] covers the first n jobs */
    struct rk_slice *keys;    /* NULL: it resumes only by position */
    bool is_owned;            /* the set is named after the calling job */
    struct rk_handler *owner; /* that job, if it waits for the submit */
    struct rk_slice *hashes;  /* NULL unless it is owned */
    uint64_t digest;

    struct rk_buf known; /* of repeat.c: the set's hashes, each a uint64_t */

    /* The progress of submit.c. */
    struct rk_set_state set;
    uint64_t incarnation;
    size_t next;        /* the first job that was not sent with its key */
    size_t first, size; /* of the batch in flight */
    size_t request_max;
    bool uses_reserve; /* the request in flight */
    enum rk_status (*after_open)(struct rk_steps *steps);
    bool is_created;
};

/* Sets steps->state, and rejects what it can before the set exists. */
enum rk_status rk_submission_prepare(struct rk_steps *steps, const char *topic,
                                     const char *name, const rukun_message *jobs,
                                     size_t count, const rukun_submit_opts *opts);
/* repeat.c. Continues with rk_submission_end if the calling job has sealed the set before,
 * and otherwise with rk_submission_add. */
enum rk_status rk_submission_check_repeat(struct rk_steps *steps);
/* submit.c. Opens the set, adds the jobs and seals it. */
enum rk_status rk_submission_add(struct rk_steps *steps);
/* Whether a successful response describes the set of another tenant. */
bool rk_submission_is_foreign(const struct rk_submission *u, const struct rk_reply *reply);
enum rk_status rk_submission_end(struct rk_steps *steps);
#endif
