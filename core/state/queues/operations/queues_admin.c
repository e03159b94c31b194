#include "state/queues/tenants/flow.h"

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

enum rk_status rk_queue_configure(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_topic *topic;
    enum rk_status status = topic_ensure(machine, apply, &topic);
    if (status != RK_OK || topic == NULL) return status;
    struct rk_topic_settings next = topic->settings;
#define TAKE(FIELD, name, unit, initial, range, since, ...)                                \
    if (RK_HAS(request, FIELD) && machine->version >= RK_TOPIC_SETTING_##since)            \
        next.name = request->name;
    RK_TOPIC_SETTINGS(TAKE)
    if (topic->is_dead) next.deliveries_max = 0;
    next.rate_period_ms = rk_period_stored(next.rate_period_ms);
    next.tenant_rate_period_ms = rk_period_stored(next.tenant_rate_period_ms);
    if (next.retry_max_ms < next.retry_ms)
        return rk_refuse(apply->reply, RK_ERROR(BAD_RETRY),
                         (unsigned long long)next.retry_max_ms,
                         (unsigned long long)next.retry_ms);
    rk_topic_watch(machine, topic);
    apply->reply->ok = true;
    bool had_limits = rk_flow_has_limits(topic);
    status = rk_ttl_change(machine, topic, next.ttl_ms);
    if (status == RK_OK) status = rk_topic_configure(machine, topic, &next);
    if (status == RK_OK && had_limits) rk_topic_tell_ready(apply, topic);
    return status;
}

enum rk_status rk_queue_pause(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_topic *topic;
    enum rk_status status = topic_ensure(machine, apply, &topic);
    if (status != RK_OK || topic == NULL) return status;
    uint8_t bytes[RK_CONTROL_NAME_MAX];
    const struct rk_slice name = rk_control_name(bytes, apply->request);
    struct rk_control_state state = rk_control_state_of(topic, name);
    uint64_t until = apply->request->for_ms != 0 ? apply->now + apply->request->for_ms : 0;
    if (!state.is_paused || until == 0 || (state.resume_at != 0 && state.resume_at < until))
        state.resume_at = until;
    state.is_paused = true;
    apply->reply->ok = true;
    return rk_control_set(machine, apply, topic, name, state);
}

enum rk_status rk_queue_resume(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_topic *topic = rk_topic_find(machine, apply->request->topic);
    if (topic == NULL) return rk_topic_refuse_unknown(apply->reply);
    enum rk_status status = rk_object_touch(machine, &topic->object);
    if (status != RK_OK) return status;
    uint8_t bytes[RK_CONTROL_NAME_MAX];
    const struct rk_slice name = rk_control_name(bytes, apply->request);
    apply->reply->ok = true;
    return rk_control_set(
        machine, apply, topic, name,
        (struct rk_control_state){.plan = rk_control_state_of(topic, name).plan});
}

enum rk_status rk_queue_plan(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_topic *topic;
    apply->reply->ok = true;
    if (request->in_flight_max == 0 && request->rate_max == 0 &&
        rk_topic_find(machine, request->topic) == NULL)
        return RK_OK;
    enum rk_status status = topic_ensure(machine, apply, &topic);
    if (status != RK_OK || topic == NULL) return status;
    uint8_t bytes[RK_CONTROL_NAME_MAX];
    const struct rk_slice name = rk_control_name(bytes, request);
    struct rk_control_state state = rk_control_state_of(topic, name);
    state.plan =
        (struct rk_limits){request->in_flight_max,
                           {request->rate_max, rk_period_stored(request->rate_period_ms)}};
    return rk_control_set(machine, apply, topic, name, state);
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
