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
