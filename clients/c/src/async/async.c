/* async.c - the functions that start a call and return at once. */
#include "async/completions.h"
#include "lock/observe.h"
#include "queue/acks.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"

rukun_status rk_pending_begin(const struct rk_begin *begin, enum rk_gives gives,
                              enum rk_status status, rukun_error *err)
{
    if (begin->out != NULL) *begin->out = NULL;
    if (status != RK_OK) return (rukun_status)status;
    struct rukun_pending *pending = NULL;
    status = rk_pending_new(&pending, begin->client, begin->to, begin->context, err);
    if (status != RK_OK) {
        rk_call_free(begin->call);
        return (rukun_status)status;
    }
    pending->gives = gives;
    pending->call = begin->call;
    if (begin->out != NULL) *begin->out = pending;
    rk_pending_start(pending);
    return RUKUN_OK;
}

rukun_status rk_pending_begin_steps(const struct rk_begin *begin, struct rk_steps *steps,
                                    enum rk_gives gives, enum rk_status status,
                                    rukun_error *err)
{
    if (begin->out != NULL) *begin->out = NULL;
    struct rukun_pending *pending = NULL;
    struct rk_steps *moved = status == RK_OK ? rk_malloc(sizeof(*moved)) : NULL;
    if (status == RK_OK && moved == NULL) status = rk_steps_no_memory(steps);
    if (status == RK_OK)
        status =
            rk_pending_new(&pending, steps->client, begin->to, begin->context, &steps->err);
    if (status != RK_OK || moved == NULL) {
        rk_error_copy(err, &steps->err);
        rk_steps_fini(steps);
        rk_free(moved);
        return (rukun_status)status;
    }
    pending->gives = gives;
    pending->call = steps->call;
    steps->call = NULL;
    *moved = *steps;
    pending->steps = moved;
    if (begin->out != NULL) *begin->out = pending;
    rk_pending_start(pending);
    return RUKUN_OK;
}

/* --- locks */

static rukun_status acquire(const struct rk_begin *begin, const struct rk_wanted *wanted,
                            rukun_error *err)
{
    rukun_lock_opts own;
    struct rukun_pending *pending = NULL;
    if (begin->out != NULL) *begin->out = NULL;
    enum rk_status status =
        rk_pending_new(&pending, begin->client, begin->to, begin->context, err);
    if (status != RK_OK) return (rukun_status)status;
    pending->gives = RK_GIVES_LOCK;
    status = rk_lock_prepare(&pending->lock, begin->client, wanted, &own, err);
    if (status == RK_OK)
        status = rk_acquire_new(&pending->acquire, pending->lock, &own, rk_pending_acquired,
                                pending, err);
    if (status != RK_OK) {
        rk_pending_destroy(pending);
        return (rukun_status)status;
    }
    if (begin->out != NULL) *begin->out = pending;
    rk_pending_start(pending);
    return RUKUN_OK;
}

rukun_status rukun_lock_acquire_start(rukun_pending **out, rukun_client *client,
                                      const char *resource, const rukun_lock_opts *opts,
                                      rukun_completions *to, void *context,
                                      rukun_error *err)
{
    return acquire(&(struct rk_begin){out, client, to, context, NULL},
                   &(struct rk_wanted){resource, NULL, 0, opts, false}, err);
}

rukun_status rukun_lock_acquire_many_start(rukun_pending **out, rukun_client *client,
                                           const rukun_resource *resources, size_t count,
                                           const rukun_lock_opts *opts,
                                           rukun_completions *to, void *context,
                                           rukun_error *err)
{
    return acquire(&(struct rk_begin){out, client, to, context, NULL},
                   &(struct rk_wanted){NULL, resources, count, opts, false}, err);
}

rukun_status rukun_election_campaign_start(rukun_pending **out, rukun_client *client,
                                           const char *election, const char *value,
                                           const rukun_lock_opts *opts,
                                           rukun_completions *to, void *context,
                                           rukun_error *err)
{
    if (out != NULL) *out = NULL;
    struct rk_candidate candidate;
    enum rk_status status =
        rk_candidate_init(&candidate, client, election, value, opts, err);
    if (status != RK_OK) return (rukun_status)status;
    return rukun_lock_acquire_start(out, client, candidate.resource, &candidate.opts, to,
                                    context, err);
}

rukun_status rukun_lock_release_start(rukun_pending **out, rukun_lock *lock,
                                      rukun_completions *to, void *context,
                                      rukun_error *err)
{
    if (out != NULL) *out = NULL;
    if (lock == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "lock is NULL");
    struct rk_begin begin = {out, lock->client, to, context, NULL};
    enum rk_status status = rk_release_call(&begin.call, lock, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

static void pin(struct rukun_pending *pending, struct rukun_lock *lock)
{
    atomic_fetch_add(&lock->pins, 1);
    pending->pinned = lock;
}

/* status is the result of beginning the operation. */
static rukun_status start_extend(const struct rk_begin *begin, enum rk_status status,
                                 const struct rk_extend *extend, rukun_error *err)
{
    if (begin->out != NULL) *begin->out = NULL;
    if (status != RK_OK) return (rukun_status)status;
    struct rukun_pending *pending = NULL;
    status = rk_pending_new(&pending, extend->lock->client, begin->to, begin->context, err);
    if (status != RK_OK) return (rukun_status)status;
    pending->extend = *extend;
    pin(pending, extend->lock);
    status = rk_extend_call(&pending->call, &pending->extend, err);
    if (status != RK_OK) {
        rk_pending_destroy(pending);
        return (rukun_status)status;
    }
    if (begin->out != NULL) *begin->out = pending;
    rk_pending_start(pending);
    return RUKUN_OK;
}

rukun_status rukun_lock_extend_start(rukun_pending **out, rukun_lock *lock,
                                     uint64_t lease_ms, rukun_completions *to,
                                     void *context, rukun_error *err)
{
    struct rk_extend extend;
    enum rk_status status = rk_extend_begin(&extend, lock, lease_ms, err);
    return start_extend(&(struct rk_begin){out, NULL, to, context, NULL}, status, &extend,
                        err);
}

rukun_status rukun_lock_upgrade_start(rukun_pending **out, rukun_lock *lock,
                                      uint64_t wait_ms, rukun_completions *to,
                                      void *context, rukun_error *err)
{
    struct rk_extend extend;
    enum rk_status status = rk_extend_begin_upgrade(&extend, lock, wait_ms, err);
    return start_extend(&(struct rk_begin){out, NULL, to, context, NULL}, status, &extend,
                        err);
}

rukun_status rukun_election_resign_start(rukun_pending **out, rukun_lock *leadership,
                                         const char *successor, rukun_completions *to,
                                         void *context, rukun_error *err)
{
    if (successor == NULL || leadership == NULL)
        return rukun_lock_release_start(out, leadership, to, context, err);
    if (out != NULL) *out = NULL;
    struct rukun_pending *pending = NULL;
    enum rk_status status = rk_pending_new(&pending, leadership->client, to, context, err);
    if (status != RK_OK) return (rukun_status)status;
    pin(pending, leadership);
    status = rk_resign_new(&pending->resign, leadership, successor, err);
    if (status == RK_OK) status = rk_resign_call(&pending->call, pending->resign, err);
    if (status != RK_OK) {
        rk_pending_destroy(pending);
        return (rukun_status)status;
    }
    if (out != NULL) *out = pending;
    rk_pending_start(pending);
    return RUKUN_OK;
}

rukun_status rukun_lock_lost_start(rukun_pending **out, rukun_lock *lock,
                                   rukun_completions *to, void *context, rukun_error *err)
{
    if (out != NULL) *out = NULL;
    if (lock == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "lock is NULL");
    struct rukun_pending *pending = NULL;
    enum rk_status status = rk_pending_new(&pending, lock->client, to, context, err);
    if (status != RK_OK) return (rukun_status)status;
    pending->loss.lock = lock;
    if (out != NULL) *out = pending;
    rk_pending_start(pending);
    return RUKUN_OK;
}

static rukun_status observe(const struct rk_begin *begin, const char *election,
                            const struct rk_observation *wanted, rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, begin->client, false);
    return rk_pending_begin_steps(begin, &steps, RK_GIVES_NUMBER,
                                  rk_observe_begin(&steps, election, wanted), err);
}

rukun_status rukun_election_leader_start(rukun_pending **out, rukun_client *client,
                                         const char *election, rukun_completions *to,
                                         void *context, rukun_error *err)
{
    return observe(&(struct rk_begin){out, client, to, context, NULL}, election, NULL, err);
}

rukun_status rukun_election_observe_start(rukun_pending **out, rukun_client *client,
                                          const char *election, uint64_t after,
                                          uint64_t wait_ms, rukun_completions *to,
                                          void *context, rukun_error *err)
{
    return observe(&(struct rk_begin){out, client, to, context, NULL}, election,
                   &(struct rk_observation){after, wait_ms, false}, err);
}

rukun_status rukun_election_observe_with_vacancies_start(
    rukun_pending **out, rukun_client *client, const char *election, uint64_t after,
    uint64_t wait_ms, rukun_completions *to, void *context, rukun_error *err)
{
    return observe(&(struct rk_begin){out, client, to, context, NULL}, election,
                   &(struct rk_observation){after, wait_ms, true}, err);
}

/* --- queues */

rukun_status rukun_queue_publish_start(rukun_pending **out, rukun_client *client,
                                       const char *topic, const rukun_message *message,
                                       const rukun_publish_opts *opts,
                                       rukun_completions *to, void *context,
                                       rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_publish_call(&begin.call, client, topic, message, opts, false, err);
    return rk_pending_begin(&begin, RK_GIVES_IDS, status, err);
}

rukun_status rukun_queue_publish_detailed_start(rukun_pending **out, rukun_client *client,
                                                const char *topic,
                                                const rukun_message *message,
                                                const rukun_publish_opts *opts,
                                                rukun_completions *to, void *context,
                                                rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_publish_call(&begin.call, client, topic, message, opts, true, err);
    return rk_pending_begin(&begin, RK_GIVES_IDS, status, err);
}

rukun_status rukun_queue_publish_many_start(rukun_pending **out, rukun_client *client,
                                            const char *topic,
                                            const rukun_message *messages, size_t count,
                                            const rukun_publish_opts *opts,
                                            rukun_completions *to, void *context,
                                            rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_publish_many_call(&begin.call, client, topic, messages, count, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_IDS, status, err);
}

rukun_status rukun_queue_publish_messages_start(rukun_pending **out, rukun_client *client,
                                                const char *topic,
                                                const rukun_follow_up *messages,
                                                size_t count, rukun_completions *to,
                                                void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_publish_messages_call(&begin.call, client, topic, messages, count, err);
    return rk_pending_begin(&begin, RK_GIVES_IDS, status, err);
}

rukun_status rukun_queue_consume_start(rukun_pending **out, rukun_client *client,
                                       const char *topic, const rukun_consume_opts *opts,
                                       rukun_completions *to, void *context,
                                       rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_consume_call(&begin.call, client, topic, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_DELIVERIES, status, err);
}

rukun_status rukun_queue_ack_start(rukun_pending **out, rukun_client *client,
                                   const char *id, rukun_completions *to, void *context,
                                   rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_settle_call(&begin.call, client, RK_OP_QUEUE_ACK, id, 0, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_queue_ack_batched_start(rukun_pending **out, rukun_client *client,
                                           const char *id, rukun_completions *to,
                                           void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_ack_batched_call(&begin.call, client, id, err);
    if (status == RK_OK) rk_acks_hold_if_expected(client);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_queue_ack_publish_start(rukun_pending **out, rukun_client *client,
                                           const char *id, const rukun_message *job_result,
                                           const rukun_follow_up *follow_ups, size_t count,
                                           rukun_completions *to, void *context,
                                           rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_ack_publish_call(&begin.call, client, id, NULL, job_result,
                                                follow_ups, count, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_queue_nack_start(rukun_pending **out, rukun_client *client,
                                    const char *id, uint64_t delay_ms,
                                    rukun_completions *to, void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_settle_call(&begin.call, client, RK_OP_QUEUE_NACK, id, delay_ms, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_queue_fail_start(rukun_pending **out, rukun_client *client,
                                    const char *id, uint64_t delay_ms, const char *reason,
                                    rukun_completions *to, void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_fail_call(&begin.call, client, id, delay_ms, reason, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_queue_reject_start(rukun_pending **out, rukun_client *client,
                                      const char *id, const char *reason,
                                      rukun_completions *to, void *context,
                                      rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_reject_call(&begin.call, client, id, reason, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_queue_return_start(rukun_pending **out, rukun_client *client,
                                      const char *id, rukun_completions *to, void *context,
                                      rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_return_call(&begin.call, client, id, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_queue_snooze_start(rukun_pending **out, rukun_client *client,
                                      const char *id, uint64_t delay_ms,
                                      rukun_completions *to, void *context,
                                      rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_snooze_call(&begin.call, client, id, delay_ms, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_queue_postpone_start(rukun_pending **out, rukun_client *client,
                                        const char *id, uint64_t delay_ms,
                                        rukun_completions *to, void *context,
                                        rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_settle_call(&begin.call, client, RK_OP_QUEUE_RETURN, id, delay_ms, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_queue_extend_start(rukun_pending **out, rukun_client *client,
                                      const char *id, uint64_t visibility_ms,
                                      rukun_completions *to, void *context,
                                      rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_settle_call(&begin.call, client, RK_OP_QUEUE_EXTEND, id, visibility_ms, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

/* --- caches */

rukun_status rukun_cache_put_start(rukun_pending **out, rukun_client *client,
                                   const char *cache, const char *key,
                                   const rukun_message *value, const rukun_put_opts *opts,
                                   rukun_completions *to, void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_put_call(&begin.call, client, cache, key, value, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_VERSION, status, err);
}

rukun_status rukun_cache_get_start(rukun_pending **out, rukun_client *client,
                                   const char *cache, const char *key,
                                   rukun_completions *to, void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_get_call(&begin.call, client, cache, key, err);
    return rk_pending_begin(&begin, RK_GIVES_VALUE, status, err);
}

rukun_status rukun_cache_get_many_start(rukun_pending **out, rukun_client *client,
                                        const char *cache, const char *const *keys,
                                        size_t count, rukun_completions *to, void *context,
                                        rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_get_many_call(&begin.call, client, cache, keys, count, false, err);
    return rk_pending_begin(&begin, RK_GIVES_VALUES, status, err);
}

rukun_status rukun_cache_get_latest_start(rukun_pending **out, rukun_client *client,
                                          const char *cache, const char *key,
                                          rukun_completions *to, void *context,
                                          rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_get_call_as(&begin.call, client, cache, key, true, err);
    return rk_pending_begin(&begin, RK_GIVES_VALUE, status, err);
}

rukun_status rukun_cache_get_many_latest_start(rukun_pending **out, rukun_client *client,
                                               const char *cache, const char *const *keys,
                                               size_t count, rukun_completions *to,
                                               void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_get_many_call(&begin.call, client, cache, keys, count, true, err);
    return rk_pending_begin(&begin, RK_GIVES_VALUES, status, err);
}

static enum rk_status near_read_new(struct rk_near_read **out, struct rk_call **call,
                                    const struct rk_near_read *begun, rukun_error *err)
{
    size_t size = strlen(begun->key) + 1;
    struct rk_near_read *read = rk_malloc(sizeof(*read) + size);
    enum rk_status status = RK_ENOMEM;
    if (read == NULL)
        (void)rk_error_set(err, status, "out of memory");
    else
        status = rk_near_call(call, begun, err);
    if (status != RK_OK) {
        rk_free(read);
        return status;
    }
    *read = *begun;
    read->key = memcpy(read + 1, begun->key, size);
    *out = read;
    return RK_OK;
}

rukun_status rukun_near_get_start(rukun_pending **out, rukun_near *near, const char *key,
                                  rukun_completions *to, void *context, rukun_error *err)
{
    if (out != NULL) *out = NULL;
    if (near == NULL || key == NULL)
        return (rukun_status)rk_error_set(err, RK_EINVAL, "an argument is NULL");
    struct rukun_pending *pending = NULL;
    enum rk_status status = rk_pending_new(&pending, near->client, to, context, err);
    if (status != RK_OK) return (rukun_status)status;
    struct rk_near_read begun;
    pending->gives = RK_GIVES_VALUE;
    if (!rk_near_begin(&pending->value, &begun, near, key)) {
        status = near_read_new(&pending->read, &pending->call, &begun, err);
        if (status != RK_OK) {
            rk_near_release(near);
            rk_pending_destroy(pending);
            return (rukun_status)status;
        }
    }
    if (out != NULL) *out = pending;
    rk_pending_start(pending);
    return RUKUN_OK;
}

rukun_status rukun_cache_delete_start(rukun_pending **out, rukun_client *client,
                                      const char *cache, const char *key,
                                      uint64_t if_version, rukun_completions *to,
                                      void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_delete_call(&begin.call, client, cache, key, if_version, err);
    return rk_pending_begin(&begin, RK_GIVES_DELETED, status, err);
}

rukun_status rukun_cache_add_start(rukun_pending **out, rukun_client *client,
                                   const char *cache, const char *key, int64_t delta,
                                   int64_t initial, uint64_t ttl_ms, rukun_completions *to,
                                   void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_add_call(&begin.call, client, cache, key, delta, initial, ttl_ms, err);
    return rk_pending_begin(&begin, RK_GIVES_NUMBER, status, err);
}

rukun_status rukun_cache_put_many_start(rukun_pending **out, rukun_client *client,
                                        const char *cache, const char *const *keys,
                                        const rukun_message *values, size_t count,
                                        const rukun_put_opts *opts, rukun_completions *to,
                                        void *context, rukun_error *err)
{
    if (out != NULL) *out = NULL;
    struct rukun_pending *pending = NULL;
    enum rk_status status = rk_pending_new(&pending, client, to, context, err);
    if (status != RK_OK) return (rukun_status)status;
    status = rk_puts_new(&pending->puts, client, cache, keys, values, count, opts, err);
    if (status != RK_OK) {
        rk_pending_destroy(pending);
        return (rukun_status)status;
    }
    if (out != NULL) *out = pending;
    rk_pending_start(pending);
    return RUKUN_OK;
}

rukun_status rukun_cache_invalidate_start(rukun_pending **out, rukun_client *client,
                                          const char *cache, const char *prefix,
                                          rukun_completions *to, void *context,
                                          rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_invalidate_call(&begin.call, client, cache, prefix, err);
    return rk_pending_begin(&begin, RK_GIVES_COUNT, status, err);
}

rukun_status rukun_cache_invalidate_tags_start(rukun_pending **out, rukun_client *client,
                                               const char *cache, const char *const *tags,
                                               rukun_completions *to, void *context,
                                               rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_NOTHING,
                                  rk_invalidate_tags_begin(&steps, cache, tags), err);
}

/* --- all else */

rukun_status rukun_call_start(rukun_pending **out, rukun_client *client,
                              const char *operation, const char *request,
                              rukun_completions *to, void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_named_call(&begin.call, client, operation, request, err);
    return rk_pending_begin(&begin, RK_GIVES_TEXT, status, err);
}
