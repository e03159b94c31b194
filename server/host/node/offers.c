#include "host/node/offers.h"

#include "base/mutant.h"
#include "host/node/node_internal.h"

enum {
    LEADERLESS_TIMEOUTS = 3,
    /* A leader that has the table sends it within this time, and its own log with it. */
    DELIVERY_MS = 2000,
};

static const struct rk_member *live_leader(const struct rk_node *node)
{
    const struct rk_member *leader = rk_node_leader(node, node->groups[0].of);
    return leader != NULL && rk_member_is_up(node, leader) ? leader : NULL;
}

void rk_offers_beat(struct rk_node *node)
{
    struct rk_offers *offers = &node->offers;
    uint64_t now = rk_loop_now(node->loop);
    if (live_leader(node) != NULL)
        offers->led_ms = now;
    else if (now - offers->led_ms >= node->loop->election_timeout_ms)
        offers->outage_ms = now;
}

static struct rk_offer *offer_of(struct rk_node *node, struct rk_slice table)
{
    struct rk_offers *offers = &node->offers;
    uint64_t digest = rk_hash(table) | 1;
    for (uint32_t i = 0; i < RK_HOST_PEERS_MAX; i++)
        if (offers->recent[i].digest == digest) return &offers->recent[i];
    struct rk_offer *offer = &offers->recent[offers->next++ % RK_HOST_PEERS_MAX];
    *offer = (struct rk_offer){.digest = digest, .since_ms = rk_loop_now(node->loop)};
    return offer;
}

bool rk_offers_accept(struct rk_node *node, const struct rk_member *from,
                      struct rk_slice table)
{
    const struct rk_loop *loop = node->loop;
    const struct rk_offers *offers = &node->offers;
    uint64_t now = rk_loop_now(loop);
    uint64_t wait_ms = (uint64_t)LEADERLESS_TIMEOUTS * loop->election_timeout_ms;
    if ((from != NULL && from == rk_node_leader(node, node->groups[0].of)) ||
        RK_MUTANT(any_table_taken))
        return true;
    struct rk_offer *offer = offer_of(node, table);
    if (offer->is_abandoned && !RK_MUTANT(abandoned_table_forgotten)) return false;
    rk_offers_beat(node);
    if (live_leader(node) == NULL)
        return now - (offers->led_ms != 0 ? offers->led_ms : loop->started_ms) >= wait_ms;
    /* Remembering the table keeps it out during a later outage too. */
    uint64_t from_ms =
        offer->since_ms > offers->outage_ms ? offer->since_ms : offers->outage_ms;
    if (offer->is_abandoned || now - from_ms < wait_ms + DELIVERY_MS) return false;
    offer->is_abandoned = true;
    rk_loop_log(loop, RK_LOG_ERROR,
                "ignoring a member table that this cluster has never had: a node from "
                "before a restore is running; stop it, and move its data directory away");
    return false;
}
