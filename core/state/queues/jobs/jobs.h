/* jobs.h - inside core/state: what became of messages, for topics that keep it.
 *
 * A job exists from the first delivery of its message on, while the message does and for
 * the topic's keep_ms after it. All of it since machine version 4. From version 13 on, a
 * topic without keep_ms has records too, for a dead_topic: see api/contracts/dead_letter.h.
 * With keep_ms, a delete before the first delivery then leaves a record as well. */
#ifndef RK_STATE_JOBS_H
#define RK_STATE_JOBS_H

#include "api/delivery_id.h"
#include "state/queues/cold/cold.h"
#include "state/resources.h"

enum {
    RK_JOB_BYTES = 384,       /* logical, beside its texts and values */
    RK_JOB_TRIES = 8,         /* that are kept; the oldest go */
    RK_JOBS_ENDED = 64 << 20, /* logical bytes of ended jobs, a group; the oldest go */
};

/* Stand in records. */
enum rk_job_state {
    RK_JOB_LIVE = 0,
    RK_JOB_DONE = 1,
    RK_JOB_REMOVED = 2,
    RK_JOB_DEAD = 3,
    RK_JOB_RETRACTED = 4, /* deleted while in a dead_topic; shown as removed */
};
enum rk_try_end { RK_TRY_FAILED = 0, RK_TRY_TIMED_OUT = 1 };

enum rk_job_text {
    RK_JOB_TOPIC,    /* where the message was handed out first */
    RK_JOB_CONSUMER, /* who has it, or had it last */
    RK_JOB_TRIED,    /* ended attempts: see job_attempts.c */
    RK_JOB_REASON,   /* of the last failure */
    RK_JOB_PROGRESS, /* encoding, then the value */
    RK_JOB_RESULT,   /* likewise */
    /* If it went to a dead_topic: its topic, a NUL, that one, and a NUL after a nack. */
    RK_JOB_ROUTE,
    RK_JOB_TENANT, /* since machine version 26 */
    RK_JOB_TEXTS
};

struct rk_job {
    struct rk_object object; /* first */
    struct rk_map_node node;
    struct rk_list ended;       /* by (ended_ms, id), in rk_queues.ended_jobs */
    struct rk_list topic_ended; /* likewise, among those of its topic */
    struct rk_job_topic *topic;
    struct rk_list topic_link;       /* by id */
    struct rk_tree_node tenant_node; /* with RK_JOB_TENANT: see jobs_topics.c */
    uint8_t key[8];                  /* the message's number */
    uint64_t number;
    uint64_t keep_ms;
    uint64_t published_ms, taken_ms, ended_ms; /* group time; the last two may be 0 */
    uint64_t released_ms; /* by rk_job_letter_ended, or 0; it is evicted as if it had ended
                             then */
    uint64_t replaced_by; /* the number of its successor, or 0 */
    uint32_t attempts, failures;
    uint64_t incarnation; /* with RK_JOB_ROUTE: the tie of a set's member, or 0 */
    uint32_t ordinal;
    uint32_t tenant_hash; /* derived */
    uint8_t state;        /* enum rk_job_state */
    bool is_pinned;       /* its dead letter exists, so it is not among the ended jobs */
    uint32_t text_sizes[RK_JOB_TEXTS];
    uint8_t *texts[RK_JOB_TEXTS]; /* blobs, held; the jobs of one ack share their result */
};

static inline struct rk_slice rk_job_text(const struct rk_job *job, enum rk_job_text which)
{
    return rk_slice_of(job->texts[which], job->text_sizes[which]);
}

/* The two topics of RK_JOB_ROUTE, which are empty if the job has none. */
struct rk_job_route {
    struct rk_slice from, to;
};
struct rk_job_route rk_job_route(const struct rk_job *job);

/* The record of the message with that number, or NULL. */
struct rk_job *rk_job_find(const struct rk_machine *machine, uint64_t number);

/* A delivery begins; the message's own counters are up to date. RK_ENOMEM, as all here. */
RK_MUST_CHECK enum rk_status rk_job_taken(struct rk_machine *machine,
                                          struct rk_apply *apply,
                                          const struct rk_message *message);
/* queue.delete is about to remove the message. A new record holds nothing of the message
 * itself, because a delete reads no page. */
RK_MUST_CHECK enum rk_status
rk_job_cancelled(struct rk_machine *machine, const struct rk_topic *topic, uint64_t number);
/* Removes the `waiting_for` of a touched message, if it has one. */
RK_MUST_CHECK enum rk_status rk_job_stop_waiting(struct rk_machine *machine,
                                                 struct rk_message *message);
/* A delivery of a touched message ended without an ack. */
RK_MUST_CHECK enum rk_status rk_job_failed(struct rk_machine *machine,
                                           struct rk_apply *apply,
                                           struct rk_message *message, enum rk_try_end end);
/* The last timeout of the message no longer counts. */
RK_MUST_CHECK enum rk_status rk_job_refunded(struct rk_machine *machine,
                                             const struct rk_message *message);

struct rk_job_ref {
    const struct rk_topic *topic;
    uint64_t number;
    struct rk_ref message; /* none: it has gone to a dead_topic */
    bool is_forwarded;     /* a dead letter that lives on in an outbox */
};

static inline struct rk_job_ref rk_job_at(struct rk_ref message)
{
    return (struct rk_job_ref){rk_ref_topic(message), rk_ref_number(message), message,
                               false};
}

static inline struct rk_job_ref rk_job_of(struct rk_message *message)
{
    return (struct rk_job_ref){
        message->topic, message->object.id, {message, NULL, 0}, false};
}

/* Who must learn of the end of a job: its set, or the source of a dead letter or a step. A
 * cold message has it in its run, so that a removal reads no page. */
struct rk_tie {
    uint64_t incarnation;   /* of the set, or 0 */
    struct rk_slice source; /* or empty; borrowed from the message or its run */
    uint64_t number; /* the ordinal in the set, or the number for the source's notice */
};
struct rk_tie rk_message_tie(const struct rk_machine *machine,
                             const struct rk_message *message);
struct rk_tie rk_job_tie(const struct rk_machine *machine, const struct rk_job_ref *job);

/* How the queues call the job sets, which are a layer above them. */
struct rk_jobset;
struct rk_set_hooks {
    /* The set that a publish names. NULL: the request is rejected. */
    struct rk_jobset *(*admit_publish)(const struct rk_machine *machine,
                                       struct rk_apply *apply);
    /* Stores message `at` of that request in the touched topic. `added` follows the last.
     */
    enum rk_status (*join)(struct rk_machine *machine, struct rk_apply *apply,
                           struct rk_jobset *set, uint32_t at, uint64_t *number);
    enum rk_status (*added)(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_jobset *set);
    /* False: the ack is rejected, because a follow-up cannot join its set. */
    bool (*admit_follow_ups)(const struct rk_machine *machine, struct rk_apply *apply,
                             const struct rk_job_ref *job);
    /* Whether an open set has a member with this key. */
    bool (*has_key)(struct rk_jobset *set, struct rk_slice key);
    /* The logical bytes of the job's set, or 0 if it is no member. */
    uint64_t (*set_bytes)(const struct rk_machine *machine, const struct rk_job_ref *job);
    /* Whether the job's set has been stopped, and has yet to remove it. */
    bool (*is_cancelled)(const struct rk_machine *machine, const struct rk_job_ref *job);
    /* A notice for the request's topic has this number with RK_NOTICE_STEP_BIT. */
    enum rk_status (*step_ended)(struct rk_machine *machine, struct rk_apply *apply,
                                 uint64_t number);
    /* Counts the job, and stores the follow-ups that join a set. */
    enum rk_status (*ended)(struct rk_machine *machine, struct rk_apply *apply,
                            const struct rk_job_ref *job, struct rk_tie tie,
                            enum rk_ending ending);
    /* A message from elsewhere was attached to a topic with sets. */
    enum rk_status (*arrived)(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_message *message);
    /* A message in <topic>/dead is delivered. */
    enum rk_status (*letter_taken)(struct rk_machine *machine, struct rk_message *message);
    /* Deletes a slice of the sets of a dropped topic, and sets *has_more if some are left.
     */
    enum rk_status (*sweep)(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_topic *topic, bool *has_more);
};

static inline bool rk_job_admits_follow_ups(const struct rk_machine *machine,
                                            struct rk_apply *apply, struct rk_job_ref job)
{
    return apply->request->message_count == 0 ||
           machine->queues->sets->admit_follow_ups(machine, apply, &job);
}

/* Every job ends here. It updates the job's record, frees its unique key, follows its tie
 * and reports the event. The caller then discards or moves the message. RK_JOB_DONE takes
 * the request's value as the result. A job that ended as RK_JOB_DEAD can be redriven, and
 * can end again. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_job_end(struct rk_machine *machine, struct rk_apply *apply,
                                        struct rk_job_ref job, enum rk_job_state state);

/* The message is about to end and move to the dead_topic `to`. *has_job: a record keeps
 * track of it. */
RK_MUST_CHECK enum rk_status rk_job_buried(struct rk_machine *machine,
                                           const struct rk_message *message,
                                           struct rk_slice to, bool *has_job);

/* A job that went from `topic` to the dead_topic `to`, and that nobody has acked or
 * deleted. It is RK_JOB_DEAD, or RK_JOB_REMOVED after its return under a new ID. */
struct rk_late_job {
    struct rk_job *job; /* NULL: the ID names no such job */
    struct rk_topic *topic;
    struct rk_slice to;
    bool is_nacked;
};
struct rk_late_job rk_job_find_late(const struct rk_machine *machine,
                                    const struct rk_delivery_id *id);
/* Ends the last delivery of such a job, as a nack does. This invalidates `late.to`. */
RK_MUST_CHECK enum rk_status rk_job_settle(struct rk_machine *machine,
                                           struct rk_late_job late);
/* The dead letter of the message with that ID asks to return. *is_done: it was acked or
 * deleted meanwhile. */
RK_MUST_CHECK enum rk_status rk_job_returned(struct rk_machine *machine, struct rk_slice id,
                                             bool *is_done);

/* The dead letter of the job has ended, so its record stays only for keep_ms or a late ack.
 */
RK_MUST_CHECK enum rk_status rk_job_letter_ended(struct rk_machine *machine,
                                                 struct rk_apply *apply, uint64_t number);

/* What a returning dead letter gets back. */
struct rk_job_identity {
    uint64_t number;       /* 0: it is a new job */
    uint64_t published_ms; /* 0: unknown */
    uint32_t attempts;
};
/* That dead letter is about to be stored in `topic`, or copied to subscribers if it is
 * NULL. `returned` is the value of RK_HEADER_RETURN. */
RK_MUST_CHECK enum rk_status rk_job_resume(struct rk_job_identity *out,
                                           struct rk_machine *machine,
                                           struct rk_apply *apply,
                                           const struct rk_topic *topic,
                                           struct rk_slice returned);
enum rk_status rk_queue_progress_one(struct rk_machine *machine, struct rk_apply *apply,
                                     struct rk_message *message);
enum rk_status rk_queue_job(struct rk_machine *machine, const struct rk_request *request,
                            uint64_t now, struct rk_arena *arena, struct rk_reply *reply);
enum rk_status rk_queue_finished(struct rk_machine *machine,
                                 const struct rk_request *request, uint64_t now,
                                 struct rk_arena *arena, struct rk_reply *reply);
/* RK_OP_FORWARDINGS and RK_OP_LETTER_FIND */
enum rk_status rk_job_forwardings(struct rk_machine *machine,
                                  const struct rk_request *request, uint64_t now,
                                  struct rk_arena *arena, struct rk_reply *reply);
enum rk_status rk_job_of_letter(struct rk_machine *machine,
                                const struct rk_request *request, uint64_t now,
                                struct rk_arena *arena, struct rk_reply *reply);
/* The oldest ended ones go until the others take `room` bytes, at most *steps of them,
 * which is counted down. */
RK_MUST_CHECK enum rk_status rk_jobs_give(struct rk_machine *machine, uint64_t room,
                                          uint32_t *steps);
/* The history ends, and with it all ids. */
RK_MUST_CHECK enum rk_status rk_jobs_retire(struct rk_machine *machine);

RK_MUST_CHECK enum rk_status rk_job_remove(struct rk_machine *machine, struct rk_job *job);

/* --- jobs_topics.c: the jobs of each topic name */

/* Lists the newest job under its topic. */
RK_MUST_CHECK enum rk_status rk_job_topic_join(struct rk_machine *machine,
                                               struct rk_job *job, struct rk_slice name);
/* Lists such a job under its tenant too. */
void rk_job_tenant_join(struct rk_job *job);
/* The job of a topic with the lowest number above `after`, among those of a tenant and of
 * the tenants with the same hash. NULL: there is none. */
struct rk_job *rk_job_of_tenant_after(const struct rk_machine *machine,
                                      struct rk_slice topic, struct rk_slice tenant,
                                      uint64_t after);
/* Removes a record. The ID of a pinned one still leads to its dead letter. */
RK_MUST_CHECK enum rk_status rk_job_evict(struct rk_machine *machine, struct rk_job *job);
/* Whether `a` precedes `b` among the ended jobs. */
bool rk_job_is_before(const struct rk_job *a, const struct rk_job *b);
/* Lists the job among the ended ones of its group and of its topic, or takes it out. */
void rk_job_ended_insert(struct rk_queues *queues, struct rk_job *job);
void rk_job_ended_remove(struct rk_job *job);
/* The head of the `topic_ended` links of a topic. NULL: it has no jobs. */
const struct rk_list *rk_jobs_ended_in(const struct rk_machine *machine,
                                       struct rk_slice name);
/* Pins or unpins a touched job that is not dropped. It gets a new object ID, and loses its
 * timer. */
RK_MUST_CHECK enum rk_status rk_job_pin(struct rk_machine *machine, struct rk_job *job,
                                        bool is_pinned);
/* Adds bytes to the job's topic, modulo 2^64, if it is listed under one. */
void rk_job_topic_count(struct rk_machine *machine, const struct rk_job *job,
                        uint64_t bytes);
uint64_t rk_job_topic_bytes(const struct rk_machine *machine, struct rk_slice name);
/* Removes about `bytes` of a topic's oldest jobs, except those in flight and `spared`, the
 * job that needs the space. Pinned ones go only without `spared`: if the oldest is spare,
 * then only spare ones go, and otherwise they go if no other can. A record is spare if it
 * only repeats what its dead letter carries. */
RK_MUST_CHECK enum rk_status rk_jobs_evict(struct rk_machine *machine, struct rk_slice name,
                                           uint64_t bytes, const struct rk_job *spared);
/* A topic whose oldest pinned record is spare. False: there is none. */
bool rk_jobs_spare_topic(const struct rk_machine *machine, struct rk_slice *out);
/* One of the eligible topics with the most job bytes. False: there is none. */
bool rk_jobs_largest_topic(const struct rk_machine *machine, rk_name_filter *is_eligible,
                           void *context, struct rk_slice *out);
void rk_job_topic_leave(struct rk_machine *machine, struct rk_job *job);
void rk_job_topics_free(struct rk_queues *queues);
/* The jobs of the topic are gone at once, and are removed in steps. */
RK_MUST_CHECK enum rk_status rk_jobs_drop(struct rk_machine *machine,
                                          struct rk_apply *apply, struct rk_slice name);
/* Its topic was dropped, and it is not removed yet. */
bool rk_job_is_dropped(const struct rk_job *job);

extern const struct rk_object_class rk_job_classes[], rk_job_drop_classes[];
#endif
