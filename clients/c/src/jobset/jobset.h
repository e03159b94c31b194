/* jobset.h - what the calls of job sets share. */
#ifndef RUKUN_JOBSET_JOBSET_H
#define RUKUN_JOBSET_JOBSET_H

#include "jobs/steps.h"
#include "jobs/jobs.h"

/* The state of a set, copied from a response. */
struct rk_set_state {
    rukun_jobset_info info;
    uint64_t added, checksum, incarnation, digest;
    bool is_keyed;
};

/* jobset.c */
void rk_set_request(struct rk_request *out, enum rk_op op, const char *topic,
                    const char *name);
/* Reads a response that describes a set, unless status is an error. An error leaves *out as
 * it is. */
enum rk_status rk_set_state_take(struct rk_set_state *out, enum rk_status status,
                                 const struct rk_reply *reply, rukun_error *err);
/* Sends a request, and does the same with its response. */
enum rk_status rk_set_call(struct rk_set_state *out, rukun_client *client,
                           struct rk_request *request, rukun_error *err);
/* The result is steps->jobset. */
enum rk_status rk_jobset_wait_begin(struct rk_steps *steps, const char *topic,
                                    const char *name, uint64_t wait_ms);
enum rk_status rk_jobset_cancel_begin(struct rk_steps *steps, const char *topic,
                                      const char *name, uint64_t keep_ms);
enum rk_status rk_jobset_results_call(struct rk_call **out, rukun_client *client,
                                      const char *topic, const char *name,
                                      const char *state, const rukun_list_opts *opts,
                                      rukun_error *err);

/* redrive.c. The result is steps->number. */
enum rk_status rk_jobset_redrive_begin(struct rk_steps *steps, const char *topic,
                                       const char *name);

/* submit.c. The result is steps->jobset. */
enum rk_status rk_jobset_submit_begin(struct rk_steps *steps, const char *topic,
                                      const char *name, const rukun_message *jobs,
                                      size_t count, const rukun_submit_opts *opts);

/* handler_sets.c */
enum { RK_UNOWNED_SETS_MAX = 256 };

/* An item of rk_handler.sets or rukun_client.unowned_sets. */
struct rk_set_name {
    struct rk_list link;
    const char *name;
    char topic[];
};

/* One run of a job's handler. */
struct rk_handler {
    const char *message_id;
    const char *tenant;  /* or NULL */
    struct rk_list sets; /* that it has submitted or waited for */
    bool lacks_space;    /* one of its own sets has met backpressure */
};

/* Marks the handler that the calling thread runs, or none. Returns the former mark. */
struct rk_handler *rk_handler_mark(struct rk_handler *handler);
/* NULL outside a handler. */
struct rk_handler *rk_handler_current(void);
/* Adds the set to those of the current handler, or else to the client's unowned ones. */
void rk_set_note_submit(struct rukun_client *client, const char *topic, const char *name);
/* A name is listed once. False: out of memory. */
bool rk_set_names_add(struct rk_list *names, const char *topic, const char *name);
void rk_set_names_remove(struct rk_list *names, const char *topic, const char *name);
void rk_set_names_free(struct rk_list *names);

/* keys.c: all SDKs compute the same; see docs/internals/sdk-formats.md. */
/* Fills out[0] to out[count - 1] with the keys of key_by_data, which are in the arena. */
enum rk_status rk_keys_by_data(struct rk_slice *out, const rukun_message *jobs,
                               size_t count, struct rk_arena *arena, rukun_error *err);
/* Fills out[0] to out[count - 1] with what a job's own set stores for these keys. */
enum rk_status rk_keys_hash(struct rk_slice *out, const struct rk_slice *keys, size_t count,
                            struct rk_arena *arena, rukun_error *err);
/* Identifies the keys in any order. */
enum rk_status rk_keys_digest(uint64_t *out, const struct rk_slice *keys, size_t count,
                              rukun_error *err);
#endif
