/* queue.consume: picks the next messages of a topic, and puts them in flight. */
#include "state/queues/cold/cold.h"
#include "state/queues/jobs/debounce.h"
#include "state/queues/jobs/jobs.h"
#include "state/queues/tenants/flow.h"

bool rk_message_is_exhausted(const struct rk_message *message)
{
    const struct rk_topic *topic = message->topic;
    return topic->settings.deliveries_max != 0 && !topic->is_dead &&
           message->deliveries >= topic->settings.deliveries_max;
}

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
        if (!rk_message_is_exhausted(message) &&
            rk_debounce_successor(machine, message) == 0)
            status = rk_message_time_out(machine, apply, message);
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
