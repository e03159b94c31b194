/* What becomes of a delivery: the requests that settle it, and its timeout. */
#include "base/alloc.h"
#include "base/assert.h"
#include "base/containers/blob.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "api/delivery_id.h"
#include "state/queues/cold/cold.h"
#include "state/queues/tenants/flow.h"
#include "state/queues/jobs/debounce.h"
#include "state/queues/jobs/jobs.h"
#include "state/queues/jobs/letters.h"

/* What a delivery id names now, or why it names nothing. */
struct named {
    enum rk_status status;
    struct rk_ref ref; /* with RK_OK */
    uint32_t attempt;
};

/* --- from ids to messages */

/* By message or delivery id, whatever the state. */
static struct named message_find(const struct rk_machine *machine, struct rk_slice text,
                                 bool is_delivery)
{
    struct rk_delivery_id id;
    enum rk_status status = rk_delivery_id_parse(&id, text);
    if (status != RK_OK) return (struct named){.status = status};
    if (is_delivery && id.attempt == 0) return (struct named){.status = RK_ERANGE};
    if (id.history != machine->history) return (struct named){.status = RK_EGONE};
    const struct rk_ref ref = rk_message_find(machine, &id);
    if (!rk_ref_exists(ref) || rk_ref_is_purged(ref))
        return (struct named){.status = RK_EGONE};
    return (struct named){RK_OK, ref, id.attempt};
}

/* A delivery that a call may still act on: the last one of its message, and not given back
 * since. One that timed out counts until the message is handed out again: what a late ack
 * says is then still true, and believing it saves a duplicate. Among the dead letters only
 * the ack is still of use. */
static enum rk_status delivery_check(const struct rk_message *message, uint32_t attempt,
                                     const struct rk_request *request)
{
    enum rk_op op = request->op;
    if (op == RK_OP_WAKE)
        return attempt == message->attempt && message->requeue_order == RK_ORDER_WAITING
                   ? RK_OK
                   : RK_ESTALE;
    bool is_stale = attempt < message->attempt || message->is_settled;
    if (is_stale && !RK_MUTANT(stale_ack)) return RK_ESTALE;
    if (attempt > message->attempt) return RK_EGONE;
    if (request->if_in_flight && message->state != RK_MESSAGE_IN_FLIGHT) return RK_ESTALE;
    if (op == RK_OP_QUEUE_ACK || message->state == RK_MESSAGE_IN_FLIGHT) return RK_OK;
    /* An extend puts it in flight again, and another delivery may have taken its place. */
    if (message->topic->is_dead || (op == RK_OP_QUEUE_EXTEND && !rk_flow_admits(message)))
        return RK_ESTALE;
    return RK_OK;
}

static const char *reason_of(enum rk_status status)
{
    switch (status) {
    case RK_ERANGE: return RK_ERROR_TEXT(BAD_DELIVERY_ID);
    case RK_ESTALE: return RK_ERROR_TEXT(STALE_DELIVERY);
    case RK_EGONE: return RK_ERROR_TEXT(MESSAGE_GONE);
    default: return RK_ERROR_TEXT(REJECTED);
    }
}

typedef enum rk_status (*settle_one)(struct rk_machine *machine, struct rk_apply *apply,
                                     struct rk_message *message);

/* Sets result->status for the delivery result->id. A cold message is not in flight, so its
 * delivery has timed out and may be treated as stale. */
static enum rk_status settle(struct rk_machine *machine, struct rk_apply *apply,
                             settle_one one, struct rk_result *result)
{
    const struct named named = message_find(machine, result->id, true);
    struct rk_message *message;
    result->status = named.status;
    if (named.status == RK_EGONE) return rk_letter_settle(machine, apply, result);
    if (named.status == RK_OK && !rk_ref_may_thaw(apply, named.ref))
        result->status = RK_ESTALE;
    if (result->status != RK_OK) return RK_OK;
    if (apply->command->is_kept && apply->topic.size == 0) {
        apply->topic = rk_arena_copy(apply->arena, rk_topic_name(rk_ref_topic(named.ref)));
        if (apply->topic.size == 0) return RK_ENOMEM;
    }

    enum rk_status status = rk_ref_thaw(&message, machine, apply, named.ref);
    if (status == RK_PAGE_LOST) {
        result->status = RK_PAGE_LOST;
        return RK_OK;
    }
    if (status != RK_OK) return status;
    result->status = delivery_check(message, named.attempt, apply->request);
    if (result->status != RK_OK ||
        !rk_job_admits_follow_ups(machine, apply, rk_job_of(message)))
        return RK_OK;
    status = rk_object_touch(machine, &message->topic->object);
    if (status == RK_OK) status = rk_object_touch(machine, &message->object);
    return status == RK_OK ? one(machine, apply, message) : status;
}

/* Settles one ID as if the request had that ID's result as its value. */
static enum rk_status settle_with(struct rk_machine *machine, struct rk_apply *apply,
                                  settle_one one, struct rk_result *result,
                                  struct rk_slice json)
{
    const struct rk_request *whole = apply->request;
    struct rk_request own = *whole;
    own.value = (struct rk_value){json, RK_ENCODING_JSON};
    apply->request = &own;
    enum rk_status status = settle(machine, apply, one, result);
    apply->request = whole;
    rk_blob_drop(apply->shared_value);
    apply->shared_value = NULL;
    return status;
}

/* Runs one over all ids. Single form: a failure is the answer; plural: a line an id.
 * *is_all: every id went through. */
static enum rk_status settle_all(struct rk_machine *machine, struct rk_apply *apply,
                                 settle_one one, bool *is_all)
{
    const struct rk_request *request = apply->request;
    uint32_t count = request->ids.count;
    if (!apply->is_resumed)
        apply->progress.results =
            rk_arena_calloc(apply->arena, count + 1, sizeof(struct rk_result));
    struct rk_result *results = apply->progress.results;
    if (results == NULL) return RK_ENOMEM;
    for (uint32_t *at = &apply->progress.at; *at < count; ++*at) {
        results[*at].id = request->ids.items[*at];
        enum rk_status status = *at < request->results.count
                                    ? settle_with(machine, apply, one, &results[*at],
                                                  request->results.items[*at])
                                    : settle(machine, apply, one, &results[*at]);
        if (status != RK_OK) return status;
    }
    if (apply->reply->status != RK_OK)
        return RK_OK; /* a job set has rejected a follow-up */
    *is_all = true;
    for (uint32_t i = 0; i < count; i++)
        if (results[i].status != RK_OK) *is_all = false;
    apply->reply->is_bulk = request->is_bulk;
    if (!request->is_bulk && count == 1 && results[0].status == RK_PAGE_LOST)
        return rk_refuse_lost(apply->reply);
    if (!request->is_bulk && count == 1 && results[0].status != RK_OK)
        return rk_refuse(apply->reply, results[0].status, "id", "%s",
                         reason_of(results[0].status));
    apply->reply->results = results;
    apply->reply->result_count = count;
    return RK_OK;
}

/* --- what becomes of a delivery */

static uint64_t backoff_ms(const struct rk_message *message)
{
    const struct rk_topic_settings *settings = &message->topic->settings;
    uint64_t delay_ms = settings->retry_ms;
    if (delay_ms == 0) return 0;
    for (uint32_t i = 1; i < message->failures && delay_ms < settings->retry_max_ms; i++)
        delay_ms *= 2;
    return delay_ms < settings->retry_max_ms ? delay_ms : settings->retry_max_ms;
}

/* Every node computes the same value. */
static uint64_t jitter_ms(const struct rk_message *message)
{
    uint8_t seed[8];
    rk_put_u64(seed, message->object.id);
    return rk_hash_seeded(rk_slice_of(seed, sizeof(seed)), message->attempt) %
           (message->topic->settings.retry_jitter_ms + 1);
}

static void count_failure(struct rk_message *message)
{
    if (message->failures != UINT32_MAX) message->failures++;
    message->topic->failed++;
}

static enum rk_status requeue(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_message *message, uint64_t delay_ms)
{
    if (delay_ms == 0) return rk_message_make_ready(machine, apply, message);
    uint64_t expires_at = rk_message_expiry(message);
    if (machine->version >= RK_WORKERS_VERSION && expires_at != 0) {
        uint64_t left_ms = expires_at > apply->now ? expires_at - apply->now : 0;
        if (delay_ms > left_ms) delay_ms = left_ms;
    }
    rk_timer_start_delay(machine, &message->object, apply->now, delay_ms);
    return rk_message_move(apply, message, RK_MESSAGE_DELAYED);
}

static enum rk_status ack_one(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_message *message)
{
    message->topic->acked++;
    enum rk_status status = rk_job_end(machine, apply, rk_job_of(message), RK_JOB_DONE);
    if (status == RK_OK && apply->request->message_count != 0 &&
        apply->request->ids.count == 1)
        status = rk_topic_send_all(machine, message->topic, apply->request);
    return status == RK_OK ? rk_message_discard(machine, apply, message) : status;
}

static enum rk_status nack_one(struct rk_machine *machine, struct rk_apply *apply,
                               struct rk_message *message)
{
    /* An expiry has counted the failure already when the message is no more in flight. */
    if (message->state == RK_MESSAGE_IN_FLIGHT) count_failure(message);
    message->is_settled = true;
    message->timeouts = 0;
    enum rk_status status = rk_job_failed(machine, apply, message, RK_TRY_FAILED);
    if (status == RK_OK && machine->version >= 3 && apply->request->reason.size != 0)
        status = rk_message_set_header(
            machine, message, (struct rk_header){RK_HEADER_REASON, apply->request->reason});
    if (status != RK_OK) return status;
    uint64_t successor = rk_debounce_successor(machine, message);
    if (successor != 0)
        return rk_debounce_end(machine, apply, (struct rk_ref){.hot = message}, successor);
    bool is_bury = apply->request->dead && !message->topic->is_dead;
    if (is_bury || rk_message_is_exhausted(message))
        return rk_letter_bury(machine, apply, message);
    uint64_t delay_ms = RK_HAS(apply->request, DELAY_MS)
                            ? apply->request->delay_ms
                            : backoff_ms(message) + jitter_ms(message);
    return requeue(machine, apply, message, delay_ms);
}

static enum rk_status extend_one(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_message *message)
{
    if (apply->request->visibility_ms == 0 && machine->version >= 9)
        return message->state == RK_MESSAGE_IN_FLIGHT
                   ? rk_message_time_out(machine, apply, message)
                   : RK_OK;
    rk_timer_start(machine, &message->object, apply->now, apply->request->visibility_ms);
    return rk_message_move(apply, message, RK_MESSAGE_IN_FLIGHT);
}

/* The delivery does not count, but its ID stays used, so the next one has a higher attempt.
 * One that has timed out was counted already, and can only be postponed. */
static enum rk_status give_back(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_message *message, uint64_t delay_ms)
{
    if (message->state == RK_MESSAGE_IN_FLIGHT) {
        message->deliveries--;
        message->topic->delivered--;
    } else if (delay_ms == 0) {
        return RK_OK;
    }
    message->is_settled = true;
    return requeue(machine, apply, message, delay_ms);
}

static enum rk_status snooze(struct rk_apply *apply, struct rk_message *message,
                             uint64_t requeue_order)
{
    /* The position of a ready message must not change. */
    enum rk_status status = message->state == RK_MESSAGE_READY
                                ? rk_message_move(apply, message, RK_MESSAGE_DELAYED)
                                : RK_OK;
    message->requeue_order = requeue_order;
    message->timeouts = 0;
    return status;
}

static enum rk_status return_one(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_message *message)
{
    bool may_delay = machine->version >= RK_WORKERS_VERSION;
    uint64_t successor = rk_debounce_successor(machine, message);
    if (successor != 0 && rk_message_header(message, RK_HEADER_WAITING).size == 0)
        return rk_debounce_end(machine, apply, (struct rk_ref){.hot = message}, successor);
    if (apply->request->snooze &&
        (message->state == RK_MESSAGE_IN_FLIGHT || apply->request->delay_ms != 0)) {
        enum rk_status status = snooze(apply, message, RK_ORDER_SNOOZED);
        if (status != RK_OK) return status;
    }
    return give_back(machine, apply, message, may_delay ? apply->request->delay_ms : 0);
}

/* See api/contracts/waiting.h. */
static enum rk_status wait_one(struct rk_machine *machine, struct rk_apply *apply,
                               struct rk_message *message)
{
    const struct rk_request *request = apply->request;
    uint8_t key[RK_JOBSET_KEY_MAX];
    const struct rk_header header = {RK_HEADER_WAITING,
                                     rk_jobset_key(key, request->to, request->jobset)};
    enum rk_status status = rk_message_set_header(machine, message, header);
    if (status == RK_OK) status = snooze(apply, message, RK_ORDER_WAITING);
    if (status != RK_OK) return status;
    return give_back(machine, apply, message,
                     request->delay_ms != 0 ? request->delay_ms : 1);
}

enum rk_status rk_message_retire(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_message *message)
{
    if (message->state != RK_MESSAGE_IN_FLIGHT || rk_message_is_purged(message))
        return RK_OK;
    enum rk_status status = rk_object_touch(machine, &message->topic->object);
    if (status == RK_OK) status = rk_object_touch(machine, &message->object);
    return status == RK_OK ? give_back(machine, apply, message, 0) : status;
}

enum rk_status rk_queue_ack(struct rk_machine *machine, struct rk_apply *apply)
{
    return settle_all(machine, apply, ack_one, &apply->reply->ack);
}

enum rk_status rk_queue_nack(struct rk_machine *machine, struct rk_apply *apply)
{
    return settle_all(machine, apply, nack_one, &apply->reply->ok);
}

enum rk_status rk_queue_extend(struct rk_machine *machine, struct rk_apply *apply)
{
    apply->reply->visibility_ms = apply->request->visibility_ms;
    return settle_all(machine, apply, extend_one, &apply->reply->ok);
}

enum rk_status rk_queue_progress(struct rk_machine *machine, struct rk_apply *apply)
{
    return settle_all(machine, apply, rk_queue_progress_one, &apply->reply->ok);
}

enum rk_status rk_queue_return(struct rk_machine *machine, struct rk_apply *apply)
{
    bool is_all = false;
    enum rk_status status = settle_all(machine, apply, return_one, &is_all);
    if (machine->version >= 3)
        apply->reply->ok = is_all;
    else
        apply->reply->status = RK_OK; /* only nodes asked, which do not look at it */
    return status;
}

enum rk_status rk_queue_wait_for(struct rk_machine *machine, struct rk_apply *apply)
{
    return settle_all(machine, apply, wait_one, &apply->reply->ok);
}

enum rk_status rk_queue_wake(struct rk_machine *machine, struct rk_apply *apply)
{
    return settle_all(machine, apply, rk_message_make_ready, &apply->reply->ok);
}

enum rk_status rk_ref_delete(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_ref ref)
{
    struct rk_topic *topic = rk_ref_topic(ref);
    enum rk_status status = rk_object_touch(machine, &topic->object);
    if (status == RK_OK) status = rk_job_cancelled(machine, topic, rk_ref_number(ref));
    return status == RK_OK ? rk_ref_remove(machine, apply, ref) : status;
}

static enum rk_status delete_by_key(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    const struct rk_topic *topic = rk_topic_find(machine, request->topic);
    uint64_t number = rk_dedup_find_requested(machine, topic, request, machine->time_ms);
    const struct rk_ref holder =
        number != 0 ? rk_topic_message(machine, topic, number) : (struct rk_ref){0};
    if (number == 0 && rk_request_lacks_tenant(machine, topic, request))
        return rk_refuse(apply->reply, RK_ERROR(KEY_NEEDS_TENANT));
    if (!rk_ref_exists(holder) || rk_ref_is_purged(holder))
        return rk_refuse(apply->reply, RK_ERROR(KEY_HOLDER_GONE));
    const struct rk_ref earlier =
        rk_debounce_predecessor(machine, holder, request->unique_key);
    enum rk_status status =
        rk_ref_exists(earlier) ? rk_ref_delete(machine, apply, earlier) : RK_OK;
    apply->reply->deleted = true;
    return status == RK_OK ? rk_ref_delete(machine, apply, holder) : status;
}

enum rk_status rk_queue_delete(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    if (request->unique_key.size != 0) return delete_by_key(machine, apply);
    uint32_t count = request->ids.count;
    struct rk_result *results = rk_arena_calloc(apply->arena, count + 1, sizeof(*results));
    if (results == NULL) return RK_ENOMEM;
    apply->reply->deleted = true;
    for (uint32_t i = 0; i < count; i++) {
        struct named named = message_find(machine, request->ids.items[i], false);
        if (named.status == RK_OK && request->dead && !rk_ref_topic(named.ref)->is_dead)
            named.status = RK_EGONE;
        results[i] =
            (struct rk_result){.id = request->ids.items[i], .status = named.status};
        enum rk_status status = named.status == RK_EGONE
                                    ? rk_letter_delete(machine, apply, &results[i])
                                    : RK_OK;
        if (status != RK_OK) return status;
        results[i].deleted = results[i].status == RK_OK;
        apply->reply->deleted = apply->reply->deleted && results[i].deleted;
        if (named.status != RK_OK) continue;
        status = rk_ref_delete(machine, apply, named.ref);
        if (status != RK_OK) return status;
    }
    apply->reply->is_bulk = request->is_bulk;
    if (!request->is_bulk && count == 1 && results[0].status != RK_OK)
        return rk_refuse(apply->reply, results[0].status, "id", "%s",
                         results[0].status == RK_EGONE ? RK_ERROR_TEXT(MESSAGE_GONE)
                                                       : RK_ERROR_TEXT(BAD_ID));
    apply->reply->results = results;
    apply->reply->result_count = count;
    return RK_OK;
}

static enum rk_status after_timeout(struct rk_machine *machine, struct rk_apply *apply,
                                    struct rk_message *message)
{
    uint64_t successor = rk_debounce_successor(machine, message);
    if (successor != 0)
        return rk_debounce_end(machine, apply, (struct rk_ref){.hot = message}, successor);
    return rk_message_is_exhausted(message)
               ? rk_letter_time_out(machine, apply, message)
               : rk_message_make_ready(machine, apply, message);
}

enum rk_status rk_message_time_out(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_message *message)
{
    count_failure(message);
    if (machine->version >= RK_WORKERS_VERSION && message->timeouts < RK_TIMEOUTS_ALONE)
        message->timeouts++;
    enum rk_status status = rk_job_failed(machine, apply, message, RK_TRY_TIMED_OUT);
    if (status != RK_OK) return status;
    if (RK_MUTANT(timed_out_dropped)) return rk_message_remove(machine, apply, message);
    return after_timeout(machine, apply, message);
}

enum rk_status rk_message_due(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_object *object)
{
    struct rk_message *message = RK_CONTAINER(object, struct rk_message, object);
    struct rk_topic *topic = message->topic;
    enum rk_status status = rk_object_touch(machine, &topic->object);
    if (status == RK_OK) status = rk_object_touch(machine, object);
    if (status != RK_OK) return status;
    if (rk_message_is_purged(message)) return rk_message_remove(machine, apply, message);
    if (message->state == RK_MESSAGE_IN_FLIGHT)
        return rk_message_time_out(machine, apply, message);
    if (rk_message_is_overdue(message)) return after_timeout(machine, apply, message);
    bool is_expired = rk_ref_is_expired((struct rk_ref){.hot = message}, apply->now);
    /* After a divergence, the entry may have been meant for a timer of another kind. */
    if ((message->state == RK_MESSAGE_DELAYED || rk_machine_has_diverged(machine)) &&
        !is_expired)
        return rk_message_make_ready(machine, apply, message);
    if (message->has_topic_ttl && !is_expired) { /* that TTL was raised */
        rk_message_time_expiry(machine, message);
        return RK_OK;
    }
    status = rk_topic_count_expired(machine, topic);
    return status == RK_OK ? rk_message_remove(machine, apply, message) : status;
}
