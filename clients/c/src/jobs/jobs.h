/* jobs.h - the calls about topics, schedules, rate limiters and quotas.
 *
 * A function that ends in _call builds a call for both the blocking and the non-blocking
 * interface. The others take that function's status, so that an error passes through. */
#ifndef RUKUN_JOBS_JOBS_H
#define RUKUN_JOBS_JOBS_H

#include "jobs/steps.h"
#include "queue/queue.h"
#include "util/unwind.h"

/* Sets a text field of a request unless the text is NULL. The request check reports a
 * required field that is missing. */
#define RK_SET_TEXT(request, FIELD, member, text)                                          \
    ((text) != NULL                                                                        \
         ? ((request)->member = rk_slice_of_string(text), RK_SET(request, FIELD))          \
         : (void)0)

/* request.c */
/* Starts a request with the name that the operation is about: its topic, name, prefix or
 * resource. The name may be NULL. */
void rk_request_about(struct rk_request *out, enum rk_op op, const char *name);
/* rk_call_new for a client that was not checked yet. */
enum rk_status rk_request_call(struct rk_call **out, rukun_client *client,
                               struct rk_request *request, rukun_error *err);
/* An operation that has only that name. */
enum rk_status rk_name_call(struct rk_call **out, rukun_client *client, enum rk_op op,
                            const char *name, rukun_error *err);
/* Sets `limit` and `after`. */
enum rk_status rk_page_fill(struct rk_request *request, const rukun_list_opts *opts,
                            rukun_error *err);
/* An operation that also has `limit` and `after`. */
enum rk_status rk_page_call(struct rk_call **out, rukun_client *client, enum rk_op op,
                            const char *name, const rukun_list_opts *opts,
                            rukun_error *err);

/* The scalars of a response; all zero after an error. */
struct rk_scalars {
    int deleted;
    bool more;
    uint64_t count;
    int64_t number;
    char id[RUKUN_ID_SIZE];
    rukun_limit_result limit;
};

/* Waits for the call and frees it. out may be NULL. */
rukun_status rk_wait_scalars(struct rk_scalars *out, enum rk_status status,
                             struct rk_call *call, rukun_error *err);
rukun_status rk_wait_deleted(int *deleted, enum rk_status status, struct rk_call *call,
                             rukun_error *err);
rukun_limit_result rk_limit_result(const struct rk_reply *reply);

/* list.c */
bool rk_job_has_ended(const struct rk_job_out *job);
/* Copies the items of the response. */
enum rk_status rk_listing_take(rukun_list **out, const struct rk_call *call,
                               const struct rk_reply *reply, rukun_error *err);
/* Waits for the call and frees it. */
rukun_status rk_wait_list(rukun_list **out, enum rk_status status, struct rk_call *call,
                          rukun_error *err);

/* topic.c */
enum rk_status rk_configure_call(struct rk_call **out, rukun_client *client,
                                 const char *topic, const rukun_topic_opts *opts,
                                 rukun_error *err);
enum rk_status rk_subscribe_call(struct rk_call **out, rukun_client *client,
                                 const char *topic, const char *to, const char *filter,
                                 bool force, rukun_error *err);
enum rk_status rk_unsubscribe_call(struct rk_call **out, rukun_client *client,
                                   const char *topic, const char *to, rukun_error *err);
enum rk_status rk_tenants_call(struct rk_call **out, rukun_client *client,
                               const char *topic, uint32_t limit, rukun_error *err);
/* These set fields of a request. */
enum rk_status rk_state_fill(struct rk_request *request, rukun_message_state state,
                             bool is_dead, rukun_error *err);
enum rk_status rk_peek_fill(struct rk_request *request, const rukun_peek_opts *opts,
                            rukun_error *err);
enum rk_status rk_peek_call(struct rk_call **out, rukun_client *client, const char *topic,
                            const rukun_peek_opts *opts, rukun_error *err);

/* awaited.c. A worker starts an awaited job even beside a suspect, which may be the one
 * that waits. */
struct rk_awaited {
    struct rk_list link;
    rukun_client *client;       /* NULL until it has begun */
    const char *message_id;     /* or NULL */
    const char *topic, *jobset; /* or NULL */
};

/* The client is checked. */
void rk_await_begin(struct rk_awaited *awaited, rukun_client *client);
/* For RK_GUARD, with a struct rk_awaited. */
void rk_await_end(void *context);
/* (lock) */
bool rk_is_awaited(rukun_client *client, const rukun_deliveries *deliveries, size_t index);

/* job.c */
enum rk_status rk_cancel_call(struct rk_call **out, rukun_client *client, const char *id,
                              rukun_error *err);
/* With a revision, the wait also ends when the job's differs. */
enum rk_status rk_job_call(struct rk_call **out, rukun_client *client, const char *id,
                           const char *revision, uint64_t wait_ms, rukun_error *err);

/* job_wait.c. The result is steps->list. */
enum rk_status rk_job_wait_begin(struct rk_steps *steps, const char *id, uint64_t wait_ms);

/* redrive.c: one request, for at most RK_BATCH_MAX messages. */
enum rk_status rk_redrive_call(struct rk_call **out, rukun_client *client,
                               const char *topic, const rukun_redrive_opts *opts,
                               rukun_error *err);

/* schedule.c */
enum rk_status rk_schedule_set_call(struct rk_call **out, rukun_client *client,
                                    const char *name, const char *topic,
                                    const rukun_message *message,
                                    const rukun_schedule_opts *opts, rukun_error *err);

/* stats.c */
enum rk_status rk_invalidate_call(struct rk_call **out, rukun_client *client,
                                  const char *cache, const char *prefix, rukun_error *err);

/* limit.c */
enum rk_status rk_limit_take_call(struct rk_call **out, rukun_client *client,
                                  const char *name, const rukun_limit_opts *opts,
                                  rukun_error *err);
enum rk_status rk_quota_set_call(struct rk_call **out, rukun_client *client,
                                 const char *prefix, const rukun_quota_opts *opts,
                                 rukun_error *err);
#endif
