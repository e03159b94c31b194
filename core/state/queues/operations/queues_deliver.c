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

/* --- hand-out */

bool rk_message_is_exhausted(const struct rk_message *message)
{
    const struct rk_topic *topic = message->topic;
    return topic->settings.deliveries_max != 0 && !topic->is_dead &&
           message->deliveries >= topic->settings.deliveries_max;
}

static enum rk_status visibility_over(struct rk_machine *machine, struct rk_apply *apply,
                                      struct rk_message *message);

static enum rk_status hand_out(struct rk_machine *machine, struct rk_apply *apply,
                               struct rk_message *message, uint64_t visibility_ms)
{
    enum rk_status status = rk_object_touch(machine, &message->object);
    if (status == RK_OK && message->topic->flow != NULL)
        status = rk_flow_charge(machine, message);
    if (status != RK_OK) return status;
    if (message->unique != NULL && message->unique->scope == RK_UNIQUE_QUEUED) {
        status = rk_dedup_release(machine, message);
        if (status != RK_OK) return status;
    }
    message->attempt++;
    message->deliveries++;
    message->is_settled = false;
    message->topic->delivered++;
    if (apply->request->group_batch && message->group != NULL)
        message->requeue_order = ++message->topic->order;
    if (apply->request->details && message->first_delivered_ms == 0)
        message->first_delivered_ms = apply->now;
    rk_timer_start(machine, &message->object, apply->now, visibility_ms);
    status = rk_job_taken(machine, apply, message);
    if (status == RK_OK && message->topic->is_dead)
        status = machine->queues->sets->letter_taken(machine, message);
    if (status != RK_OK) return status;
    return rk_message_move(apply, message, RK_MESSAGE_IN_FLIGHT);
}

static enum rk_status add_delivery(struct rk_machine *machine, struct rk_apply *apply,
                                   const struct rk_message *message)
{
    struct rk_delivery_out *out = &apply->reply->messages[apply->reply->message_count++];
    enum rk_status status = rk_message_show(machine, message, true, apply->arena, out);
    if (apply->request->report_failures) out->failures = message->failures;
    if (apply->request->details ||
        (apply->request->report_failures && machine->version >= RK_CONTROLS_VERSION))
        out->published_at = rk_calendar_timestamp(machine, message->published_ms);
    if (!apply->request->details) return status;
    out->first_delivered_at = rk_calendar_timestamp(machine, message->first_delivered_ms);
    out->deliveries = message->deliveries;
    return status;
}

/* The message that may follow this one in a batch of its group, or none. Limits, plans and
 * pauses apply to the first message of each group only, so they rule such batches out. */
static struct rk_ref next_in_group(const struct rk_machine *machine,
                                   const struct rk_message *message, uint64_t now)
{
    const struct rk_ref none = {0};
    if (message == NULL || message->group == NULL || rk_flow_has_limits(message->topic) ||
        rk_group_is_hidden(rk_message_group(message)))
        return none;
    const struct rk_ref next =
        rk_group_next(message->topic, message->group->digest, message->order);
    return rk_ref_exists(next) && rk_ref_state(next) == RK_MESSAGE_READY &&
                   !rk_ref_is_expired(next, now) &&
                   rk_tenant_control(rk_ref_tenant(machine, next)) == NULL
               ? next
               : none;
}

/* With a visibility timeout of 0, the very next consume must find the messages ready. Those
 * that would end wait for their timer, because the response borrows their bytes.
 */
static enum rk_status time_out_deliveries(struct rk_machine *machine,
                                          struct rk_apply *apply,
                                          const struct rk_topic *topic)
{
    const struct rk_reply *reply = apply->reply;
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < reply->message_count; i++) {
        struct rk_message *message =
            rk_message_in(machine, topic, reply->messages[i].id).hot;
        if (!rk_message_is_exhausted(message) && !rk_job_is_superseded(machine, message))
            status = visibility_over(machine, apply, message);
    }
    return status;
}

/* A large set removes its jobs in steps, and consumers must not get the rest meanwhile. */
static bool is_cancelled(const struct rk_machine *machine, struct rk_ref message)
{
    const struct rk_job_ref job = rk_job_at(message);
    return job.topic->jobsets.all != 0 && machine->version >= RK_SET_KEYS_VERSION &&
           machine->queues->sets->is_cancelled(machine, &job);
}

/* Adds deliveries to the response until it has `max` or is full. */
static enum rk_status deliver(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_topic *topic, uint64_t max, uint64_t visibility_ms)
{
    enum rk_status status = rk_object_touch(machine, &topic->object);
    while (status == RK_OK && apply->reply->message_count < max) {
        struct rk_message *message;
        struct rk_ref next = next_in_group(machine, apply->progress.last, apply->now);
        if (!rk_ref_exists(next)) {
            if (rk_topic_deliverable(topic, apply->now) == 0) break;
            next = rk_message_first_ready(topic);
        }
        if (rk_ref_is_expired(next, apply->now)) {
            topic->expired++;
            status = rk_ref_remove(machine, apply, next);
            continue;
        }
        if (is_cancelled(machine, next)) {
            if (apply->set_steps++ >= rk_machine_step(machine, RK_PURGE_SLICE)) break;
            status = rk_ref_remove(machine, apply, next);
            continue;
        }
        status = rk_ref_thaw(&message, machine, apply, next);
        if (status != RK_OK) break;
        apply->progress.bytes += message->data_size;
        if (machine->version >= 6) apply->progress.cost += message->object.bytes;
        if (apply->reply->message_count != 0 &&
            (apply->progress.bytes > RK_CONSUME_BYTES_MAX ||
             apply->progress.cost > RK_CONSUME_COST_MAX))
            break;
        status = hand_out(machine, apply, message, visibility_ms);
        if (status == RK_OK) status = add_delivery(machine, apply, message);
        if (apply->request->group_batch) apply->progress.last = message;
    }
    return status;
}

enum rk_status rk_queue_consume(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_reply *reply = apply->reply;
    reply->is_bulk = RK_HAS(request, MAX);
    struct rk_topic *topic = rk_topic_find(machine, request->topic);
    if (topic == NULL ||
        (!apply->is_resumed && rk_topic_deliverable(topic, apply->now) == 0)) {
        apply->is_forgotten = true;
        return RK_OK;
    }
    uint64_t max = RK_HAS(request, MAX) ? request->max : 1;
    if (max > RK_BATCH_MAX) max = RK_BATCH_MAX;
    if (max > topic->message_count) max = topic->message_count;
    uint64_t visibility_ms = RK_HAS(request, VISIBILITY_MS) ? request->visibility_ms
                                                            : topic->settings.visibility_ms;
    if (!apply->is_resumed)
        reply->messages = rk_arena_calloc(apply->arena, max + 1, sizeof(*reply->messages));
    if (reply->messages == NULL) return RK_ENOMEM;
    enum rk_status status = deliver(machine, apply, topic, max, visibility_ms);
    if (status == RK_PAGE_LOST)
        status = reply->message_count != 0 ? RK_OK : rk_refuse_lost(reply);
    if (status == RK_OK && visibility_ms == 0 && machine->version >= 9)
        status = time_out_deliveries(machine, apply, topic);
    apply->is_forgotten = reply->message_count == 0;
    return status;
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
    if (rk_job_is_superseded(machine, message))
        return rk_message_remove(machine, apply, message);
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
                   ? visibility_over(machine, apply, message)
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

static enum rk_status return_one(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_message *message)
{
    bool may_delay = machine->version >= RK_WORKERS_VERSION;
    if (rk_job_is_superseded(machine, message))
        return rk_message_remove(machine, apply, message);
    if (apply->request->snooze &&
        (message->state == RK_MESSAGE_IN_FLIGHT || apply->request->delay_ms != 0)) {
        /* The position of a ready message must not change. */
        enum rk_status status = message->state == RK_MESSAGE_READY
                                    ? rk_message_move(apply, message, RK_MESSAGE_DELAYED)
                                    : RK_OK;
        if (status != RK_OK) return status;
        message->requeue_order = RK_ORDER_SNOOZED;
        message->timeouts = 0;
    }
    return give_back(machine, apply, message, may_delay ? apply->request->delay_ms : 0);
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
    if (rk_job_is_superseded(machine, message))
        return rk_message_remove(machine, apply, message);
    return rk_message_is_exhausted(message)
               ? rk_letter_time_out(machine, apply, message)
               : rk_message_make_ready(machine, apply, message);
}

static enum rk_status visibility_over(struct rk_machine *machine, struct rk_apply *apply,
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
        return visibility_over(machine, apply, message);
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
