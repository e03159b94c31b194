/* pile.c - limits the messages that accumulate in memory while nothing can spill.
 *
 * A message that is loaded from disk and then fails stays in memory. Only a delivery shows
 * whether a worker still fails, so the limit has to rise. It rises with the logarithm of
 * time, so that it does not reach the memory limit. */
#include "host/shard/shard_internal.h"

#include "base/slot.h"
#include "state/outbox.h"

enum {
    FIRST_PERIOD_MS = 16000, /* each later period is twice as long */
    PERIOD_DIVISOR = 32,     /* of the memory limit: the rise in each period */
    RESERVE_DIVISOR = 16,    /* of the same: for topics with a minor share */
    MINOR_DIVISOR = 4,       /* of the waiting messages in memory */
};

static uint64_t rise_bytes(uint64_t limit_bytes, uint64_t elapsed_ms)
{
    uint64_t step_bytes = limit_bytes / PERIOD_DIVISOR, period_ms = FIRST_PERIOD_MS;
    uint64_t bytes = 0;
    for (; elapsed_ms >= period_ms; period_ms *= 2) {
        elapsed_ms -= period_ms;
        bytes += step_bytes;
    }
    return bytes + (uint64_t)((double)step_bytes * (double)elapsed_ms / (double)period_ms);
}

void rk_pile_measure(struct rk_shard_account *account, uint64_t now)
{
    struct rk_pile *pile = &account->pile;
    uint64_t limit_bytes = account->outlook.limit_bytes;
    if (account->outlook.disk < RK_DISK_EXHAUSTED || limit_bytes == 0 ||
        account->spillable_bytes <= limit_bytes / RK_SPILL_DIVISOR) {
        *pile = (struct rk_pile){0};
        return;
    }
    if (pile->limit_bytes == 0) *pile = (struct rk_pile){now, account->hot_bytes, 0};
    pile->limit_bytes = pile->start_bytes + rise_bytes(limit_bytes, now - pile->start_ms);
}

/* The waiting messages in memory, with the topic's dead letters and outboxes. */
static uint64_t share_of(const struct rk_machine *machine, struct rk_slice topic)
{
    const struct rk_slice base = rk_topic_base(topic), suffix = RK_TOPIC_DEAD_SUFFIX;
    uint8_t name[2 * RK_NAME_MAX];
    struct rk_residency own, dead, outboxes;
    RK_ASSERT(base.size + suffix.size <= sizeof(name));
    memcpy(name, base.data, base.size);
    memcpy(name + base.size, suffix.data, suffix.size);
    (void)rk_machine_topic_residency(machine, base, &own);
    (void)rk_machine_topic_residency(machine, rk_slice_of(name, base.size + suffix.size),
                                     &dead);
    rk_machine_outbox_residency(machine, base, &outboxes);
    return own.spillable_bytes + dead.spillable_bytes + outboxes.spillable_bytes;
}

bool rk_pile_fits(const struct rk_group *group, struct rk_slice topic, uint64_t bytes)
{
    const struct rk_shard_account *account = &group->shard->account;
    uint64_t limit_bytes = account->pile.limit_bytes, memory = account->outlook.limit_bytes;
    if (limit_bytes == 0) return true;
    if (topic.size != 0 &&
        share_of(group->machine, topic) <= account->spillable_bytes / MINOR_DIVISOR)
        limit_bytes += memory / RESERVE_DIVISOR;
    bytes += account->hot_bytes + account->reserved.in_flight_bytes +
             account->reserved.spillable_bytes + account->applied.in_flight_bytes +
             account->applied.spillable_bytes;
    return bytes <= limit_bytes;
}
