/* The retry of a consume shows that its deliveries have not reached the consumer.
 *
 * Those in flight get their whole visibility timeout again. Those that have timed out are
 * refunded, as if they had been returned in time. The Redis scripts have the same rules. */
#include "state/queues/cold/cold.h"
#include "state/queues/jobs/debounce.h"
#include "state/queues/jobs/jobs.h"
#include "state/queues/jobs/letters.h"

/* `home` is the topic that delivered the message, which may now be in its dead letters. */
static enum rk_status refund(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_message *message, struct rk_topic *home)
{
    message->deliveries -= message->deliveries != 0;
    message->failures -= message->failures != 0;
    if (message->timeouts != 0) message->timeouts--;
    message->is_settled = true;
    enum rk_status status = rk_job_refunded(machine, message);
    if (status == RK_OK) status = rk_object_touch(machine, &home->object);
    if (status != RK_OK) return status;
    if (message->topic == home) return rk_message_make_ready(machine, apply, message);

    status = rk_object_touch(machine, &message->topic->object);
    if (status == RK_OK) status = rk_message_detach(machine, apply, message);
    if (status == RK_OK && message->source_size == 0)
        status = rk_letter_revive(machine, apply, message, home);
    if (status == RK_OK) status = rk_message_arrive(machine, apply, message, home);
    return status == RK_OK ? rk_debounce_return(machine, apply, message) : status;
}

enum rk_status rk_message_collect(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_slice delivery)
{
    const struct rk_request *request = apply->request;
    struct rk_topic *home = rk_topic_find(machine, request->topic);
    struct rk_delivery_id id;
    if (home == NULL || rk_delivery_id_parse(&id, delivery) != RK_OK ||
        id.history != machine->history)
        return RK_OK;
    uint64_t visibility_ms = RK_HAS(request, VISIBILITY_MS) ? request->visibility_ms
                                                            : home->settings.visibility_ms;
    if (visibility_ms == 0) return RK_OK; /* the consumer asked for the timeout */

    const struct rk_ref ref = rk_message_find(machine, &id);
    if (!rk_ref_exists(ref)) return rk_letter_recall(machine, apply, home, &id);
    const struct rk_topic *topic = rk_ref_topic(ref);
    if (rk_ref_is_purged(ref) || (topic != home && topic != rk_topic_dead(machine, home)))
        return RK_OK;
    struct rk_message *message;
    enum rk_status status = rk_ref_thaw(&message, machine, apply, ref);
    if (status != RK_OK) return status == RK_PAGE_LOST ? RK_OK : status;
    if (message->is_settled || message->attempt != id.attempt) return RK_OK;
    status = rk_object_touch(machine, &message->object);
    if (status != RK_OK) return status;
    if (message->state != RK_MESSAGE_IN_FLIGHT)
        return refund(machine, apply, message, home);
    /* A delayed copy of the request must not shorten an extension. */
    if (message->object.timer.duration_ms <= visibility_ms)
        rk_timer_start(machine, &message->object, apply->now, visibility_ms);
    return RK_OK;
}
