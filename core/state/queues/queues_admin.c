#include "state/queues/flow.h"

/* The topic of the request, entered if it is new. *out is NULL when that was refused. */
static enum rk_status topic_ensure(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_topic **out)
{
    *out = rk_topic_find(machine, apply->request->topic);
    if (*out != NULL) return rk_object_touch(machine, &(*out)->object);
    if (apply->request->topic.size == 0) return rk_topic_refuse_unknown(apply->reply);
    if (rk_topics_are_full(machine, apply, "topic")) return RK_OK;
    return rk_topic_enter(machine, apply->request->topic, 0, out);
}

static void set_if(bool is_given, uint64_t *setting, uint64_t value)
{
    if (is_given) *setting = value;
}

static enum rk_status configure_flow(struct rk_machine *machine, struct rk_apply *apply,
                                     struct rk_topic *topic)
{
    const struct rk_request *request = apply->request;
    struct rk_flow_limits limits = rk_flow_limits_of(topic);
    set_if(RK_HAS(request, IN_FLIGHT_MAX), &limits.in_flight_max, request->in_flight_max);
    set_if(RK_HAS(request, RATE_MAX), &limits.rate_max, request->rate_max);
    set_if(RK_HAS(request, TENANT_IN_FLIGHT_MAX), &limits.tenant_in_flight_max,
           request->tenant_in_flight_max);
    set_if(RK_HAS(request, TENANT_RATE_MAX), &limits.tenant_rate_max,
           request->tenant_rate_max);
    bool had_limits = rk_flow_has_limits(topic);
    enum rk_status status = rk_flow_configure(machine, topic, &limits);
    if (status == RK_OK && had_limits) rk_topic_tell_ready(apply, topic);
    return status;
}

enum rk_status rk_queue_configure(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_topic *topic;
    enum rk_status status = topic_ensure(machine, apply, &topic);
    if (status != RK_OK || topic == NULL) return status;
    struct rk_topic_settings next = topic->settings;
    set_if(RK_HAS(request, VISIBILITY_MS), &next.visibility_ms, request->visibility_ms);
    set_if(RK_HAS(request, DELIVERIES_MAX), &next.deliveries_max, request->deliveries_max);
    set_if(RK_HAS(request, RETRY_MS), &next.retry_ms, request->retry_ms);
    set_if(RK_HAS(request, RETRY_MAX_MS), &next.retry_max_ms, request->retry_max_ms);
    set_if(RK_HAS(request, DEDUP_MS), &next.dedup_ms, request->dedup_ms);
    set_if(RK_HAS(request, TTL_MS), &next.ttl_ms, request->ttl_ms);
    set_if(RK_HAS(request, MESSAGES_MAX), &next.messages_max, request->messages_max);
    set_if(RK_HAS(request, BYTES_MAX), &next.bytes_max, request->bytes_max);
    if (machine->version >= 4)
        set_if(RK_HAS(request, KEEP_MS), &next.keep_ms, request->keep_ms);
    if (topic->is_dead) next.deliveries_max = 0;
    if (next.retry_max_ms < next.retry_ms)
        return rk_refuse(apply->reply, RK_ERANGE, "retry_max_ms",
                         "retry_max_ms %llu is below retry_ms %llu",
                         (unsigned long long)next.retry_max_ms,
                         (unsigned long long)next.retry_ms);
    topic->settings = next;
    rk_topic_watch(machine, topic);
    apply->reply->ok = true;
    return configure_flow(machine, apply, topic);
}

enum rk_status rk_queue_pause(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_topic *topic;
    enum rk_status status = topic_ensure(machine, apply, &topic);
    if (status != RK_OK || topic == NULL) return status;
    topic->is_paused = true;
    apply->reply->ok = true;
    return RK_OK;
}

enum rk_status rk_queue_resume(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_topic *topic = rk_topic_find(machine, apply->request->topic);
    if (topic == NULL) return rk_topic_refuse_unknown(apply->reply);
    enum rk_status status = rk_object_touch(machine, &topic->object);
    if (status != RK_OK) return status;
    topic->is_paused = false;
    rk_topic_watch(machine, topic);
    rk_topic_tell_ready(apply, topic);
    apply->reply->ok = true;
    return RK_OK;
}

/* In flight ones too: what their holders say later finds them gone. */
enum rk_status rk_queue_purge(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_topic *topic = rk_topic_find(machine, apply->request->topic);
    if (topic == NULL && machine->version < 2) return rk_topic_refuse_unknown(apply->reply);
    apply->reply->ok = true;
    if (topic == NULL) return RK_OK; /* as empty as it is to be */
    if (apply->request->dead && !topic->is_dead) topic = rk_topic_dead(machine, topic);
    if (topic == NULL) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &topic->object);
    if (status != RK_OK) return status;
    apply->reply->count = topic->message_count;
    rk_topic_purge(topic);
    return rk_topic_sweep(machine, apply, topic);
}
