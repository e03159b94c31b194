/* Predicts how many messages of a publish can be delivered as soon as it is applied.
 *
 * The leader uses this to propose waiting consumes right behind the publish. It ignores the
 * entries before the publish, and a wrong result costs only an entry or a commit. */
#include "state/queues/queues.h"

#include "state/outbox/outboxes.h"
#include "state/queues/tenants/flow.h"

static bool is_held_by_tenant(const struct rk_topic *topic, struct rk_slice name)
{
    const struct rk_control *control = rk_control_of_tenant(topic, name);
    const struct rk_tenant *tenant = rk_tenant_find(topic, name);
    return (control != NULL && control->is_paused) ||
           (tenant != NULL && rk_tenant_limit_reached(tenant) != NULL);
}

static bool is_held_by_group(const struct rk_topic *topic, const struct rk_message_in *in)
{
    struct rk_digest digest = rk_group_digest(in->group, in->tenant);
    return rk_group_is_paused(topic, digest) ||
           rk_group_hot_after(topic, digest, 0) != NULL;
}

static bool is_known(const struct rk_machine *machine, const struct rk_topic *topic,
                     bool is_unique, struct rk_key key)
{
    return key.name.size != 0 &&
           rk_dedup_find(machine, topic, is_unique, key, machine->time_ms) != 0;
}

static bool is_deliverable(const struct rk_machine *machine, const struct rk_topic *topic,
                           const struct rk_message_in *in)
{
    if (in->delay_ms != 0 || in->deliver_at != 0) return false;
    if (topic == NULL) return true;
    return !is_known(machine, topic, false, (struct rk_key){in->publish_id, in->tenant}) &&
           !is_known(machine, topic, true, (struct rk_key){in->unique_key, in->tenant}) &&
           (in->tenant.size == 0 || !is_held_by_tenant(topic, in->tenant)) &&
           (in->group.size == 0 || !is_held_by_group(topic, in));
}

uint32_t rk_machine_ready_forecast(const struct rk_machine *machine,
                                   const struct rk_request *publish)
{
    const struct rk_source *source = rk_source_find(machine, publish->topic);
    const struct rk_topic *topic = rk_topic_find(machine, publish->topic);
    if (source != NULL && source->routes.count != 0) return 0;
    if (topic != NULL && topic->is_paused) return 0;
    uint64_t limit = topic != NULL && topic->flow != NULL
                         ? rk_flow_headroom(topic->flow, machine->time_ms)
                         : UINT64_MAX;
    uint32_t count = 0;
    for (uint32_t i = 0; i < publish->message_count && count < limit; i++)
        count += is_deliverable(machine, topic, &publish->messages[i]);
    return count;
}
