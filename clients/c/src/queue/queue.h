/* queue.h - builds the calls of queues and reads their responses, for both the blocking and
 * the non-blocking interface. */
#ifndef RUKUN_QUEUE_QUEUE_H
#define RUKUN_QUEUE_QUEUE_H

#include "call/call.h"

/* Checks the client and the argument `name`, and starts an empty request. */
enum rk_status rk_queue_request(struct rk_request *request, enum rk_op op,
                                rukun_client *client, const char *name, const char *text,
                                rukun_error *err);

/* publish.c and queue.c. An error leaves *out as it is. */
enum rk_status rk_publish_call(struct rk_call **out, struct rukun_client *client,
                               const char *topic, const rukun_message *message,
                               const rukun_publish_opts *opts, bool is_detailed,
                               rukun_error *err);
/* 0, RUKUN_DUPLICATE or RUKUN_REPLACED, for the response to a single publish. */
int rk_publish_outcome(const struct rk_reply *reply);
enum rk_status rk_publish_messages_call(struct rk_call **out, struct rukun_client *client,
                                        const char *topic, const rukun_follow_up *messages,
                                        size_t count, rukun_error *err);
enum rk_status rk_publish_many_call(struct rk_call **out, struct rukun_client *client,
                                    const char *topic, const rukun_message *messages,
                                    size_t count, const rukun_publish_opts *opts,
                                    rukun_error *err);
/* The message with its options and headers. It borrows from both, and from the arena.
 * inherited: NULL, or its tenant unless the options have one. */
enum rk_status rk_message_fill(struct rk_message_in *out, const rukun_message *message,
                               const rukun_publish_opts *opts, const char *inherited,
                               struct rk_arena *arena, rukun_error *err);
/* A long wait takes several requests; see rk_call_has_wait_left. */
enum rk_status rk_consume_call(struct rk_call **out, struct rukun_client *client,
                               const char *topic, const rukun_consume_opts *opts,
                               rukun_error *err);
/* The number of deliveries in the response of a consume that has ended. */
uint32_t rk_consume_count(const struct rk_call *call);
/* settle.c: ack, nack, extend, return. ms: of the delay (RUKUN_WAIT_FOREVER: the topic's),
 * or the timeout. */
enum rk_status rk_settle_call(struct rk_call **out, struct rukun_client *client,
                              enum rk_op op, const char *id, uint64_t ms, rukun_error *err);
enum rk_status rk_reject_call(struct rk_call **out, rukun_client *client, const char *id,
                              const char *reason, rukun_error *err);
enum rk_status rk_return_call(struct rk_call **out, rukun_client *client, const char *id,
                              rukun_error *err);
enum rk_status rk_snooze_call(struct rk_call **out, struct rukun_client *client,
                              const char *id, uint64_t delay_ms, rukun_error *err);
/* tenant: NULL, or the job's, which its follow-ups inherit. */
enum rk_status rk_ack_publish_call(struct rk_call **out, struct rukun_client *client,
                                   const char *id, const char *tenant,
                                   const rukun_message *job_result,
                                   const rukun_follow_up *follow_ups, size_t count,
                                   rukun_error *err);
/* failure.c. Copies the whole characters that fit into RK_REASON_MAX bytes, and returns
 * their size. Invalid bytes become question marks. */
size_t rk_reason_clean(char *out, const char *reason);
/* See rukun_queue_fail. */
enum rk_status rk_fail_call(struct rk_call **out, struct rukun_client *client,
                            const char *id, uint64_t delay_ms, const char *reason,
                            rukun_error *err);
/* out has room for RUKUN_ID_SIZE bytes. */
enum rk_status rk_id_take(char *out, struct rk_slice id, rukun_error *err);
/* On RK_OK the call and what is in the arena are the deliveries'. */
enum rk_status rk_deliveries_take(rukun_deliveries **out, struct rk_call *call,
                                  struct rk_arena *arena, const struct rk_reply *reply,
                                  rukun_error *err);
struct rk_call *rk_deliveries_call(const rukun_deliveries *deliveries);

/* Nobody takes the messages in this answer to a consume: others get them at once. done (may
 * be NULL) frees the call that tells so. False: there is nothing to tell, or no memory. */
bool rk_queue_hand_back(struct rukun_client *client, struct rk_slice body,
                        rk_call_done done, void *context);
#endif
