/* calls.h - calls ready to be submitted, and what their answers give: a function that
 * blocks and one that does not differ only in who waits. */
#ifndef RUKUN_CALLS_H
#define RUKUN_CALLS_H

#include "internal.h"

/* queue.c. An error leaves *out as it is. */
enum rk_status rk_publish_call(struct rk_call **out, struct rukun_client *client,
                               const char *topic, const rukun_message *message,
                               const rukun_publish_opts *opts, rukun_error *err);
enum rk_status rk_publish_many_call(struct rk_call **out, struct rukun_client *client,
                                    const char *topic, const rukun_message *messages,
                                    size_t count, const rukun_publish_opts *opts,
                                    rukun_error *err);
/* The message with its options and headers. It borrows from both, and from the arena. */
enum rk_status rk_message_fill(struct rk_message_in *out, const rukun_message *message,
                               const rukun_publish_opts *opts, struct rk_arena *arena,
                               rukun_error *err);
/* wait_ms instead of that in opts: at most RK_DEADLINE_MAX_MS / 2. */
enum rk_status rk_consume_call(struct rk_call **out, struct rukun_client *client,
                               const char *topic, const rukun_consume_opts *opts,
                               uint64_t wait_ms, rukun_error *err);
/* settle.c: ack, nack, extend, return. ms: of the delay (RUKUN_WAIT_FOREVER: the topic's),
 * or the timeout. */
enum rk_status rk_settle_call(struct rk_call **out, struct rukun_client *client,
                              enum rk_op op, const char *id, uint64_t ms, rukun_error *err);
enum rk_status rk_ack_publish_call(struct rk_call **out, struct rukun_client *client,
                                   const char *id, const rukun_message *job_result,
                                   const rukun_follow_up *follow_ups, size_t count,
                                   rukun_error *err);
/* failure.c: see rukun_queue_fail. */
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

/* cache.c */
enum rk_status rk_put_call(struct rk_call **out, struct rukun_client *client,
                           const char *cache, const char *key, const rukun_message *value,
                           const rukun_put_opts *opts, rukun_error *err);
enum rk_status rk_get_call(struct rk_call **out, struct rukun_client *client,
                           const char *cache, const char *key, rukun_error *err);
/* must_confirm: a majority is asked, however much this client has seen. */
enum rk_status rk_get_call_as(struct rk_call **out, struct rukun_client *client,
                              const char *cache, const char *key, bool must_confirm,
                              rukun_error *err);
enum rk_status rk_delete_call(struct rk_call **out, struct rukun_client *client,
                              const char *cache, const char *key, uint64_t if_version,
                              rukun_error *err);
enum rk_status rk_add_call(struct rk_call **out, struct rukun_client *client,
                           const char *cache, const char *key, int64_t delta,
                           int64_t initial, uint64_t ttl_ms, rukun_error *err);
/* Of an answer that found one; on RK_OK the call and the arena are the value's. */
enum rk_status rk_value_take(rukun_value **out, struct rk_call *call,
                             struct rk_arena *arena, struct rk_reply *reply,
                             rukun_error *err);

/* Any operation by its name, as JSON both ways. */
enum rk_status rk_named_call(struct rk_call **out, struct rukun_client *client,
                             const char *operation, const char *json, rukun_error *err);
enum rk_status rk_text_take(rukun_text **out, struct rk_arena *arena,
                            const struct rk_reply *reply, rukun_error *err);
#endif
