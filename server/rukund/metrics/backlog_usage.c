#include "rukund/metrics/backlog_usage.h"

#include "base/assert.h"
#include "base/slot.h"
#include "host/host.h"
#include "state/backlog.h"
#include "state/outbox.h"

static void usage_add(struct rk_topic_usage *sum, const struct rk_residency *part)
{
    sum->memory_bytes += part->hot_bytes + part->index_bytes;
    sum->disk_bytes += part->disk_bytes;
    sum->disk_messages += part->cold_count;
}

void rk_node_backlog(struct rk_node_backlog *out, struct rk_host *host,
                     const struct rk_host_backlog *store)
{
    *out = (struct rk_node_backlog){.can_spill = true};
    out->all.memory_bytes = store->cache_bytes + store->unwritten_bytes;
    struct rk_machine *machine;
    uint64_t now;
    for (uint32_t id = 1; (machine = rk_host_figures(host, id, &now)) != NULL; id++) {
        struct rk_backlog_totals totals;
        rk_machine_backlog_totals(machine, &totals);
        usage_add(&out->all, &totals.all);
        if (rk_host_leads(host, id)) usage_add(&out->led, &totals.all);
        if (!rk_machine_can_serve(machine)) out->can_spill = false;
    }
}

void rk_topic_usage(struct rk_topic_usage *out, const struct rk_host *host,
                    struct rk_slice topic)
{
    const struct rk_slice suffix = RK_TOPIC_DEAD_SUFFIX;
    const struct rk_machine *machine =
        rk_host_machine(host, rk_host_group_of(host, rk_slot_of_topic(topic)));
    struct rk_residency part;
    uint8_t dead[2 * RK_NAME_MAX];
    *out = (struct rk_topic_usage){0};
    if (machine == NULL) return;
    if (rk_machine_topic_residency(machine, topic, &part)) usage_add(out, &part);
    rk_machine_outbox_residency(machine, topic, &part);
    usage_add(out, &part);
    if (rk_topic_base(topic).size != topic.size) return;

    RK_ASSERT(topic.size + suffix.size <= sizeof(dead));
    memcpy(dead, topic.data, topic.size);
    memcpy(dead + topic.size, suffix.data, suffix.size);
    if (rk_machine_topic_residency(machine, rk_slice_of(dead, topic.size + suffix.size),
                                   &part))
        usage_add(out, &part);
}
