/* Keeps a master's data connection and its pub/sub connection on the same server.
 *
 * A managed service moves an address to another server, and the old one may keep running.
 * Open connections then stay with it. So when one of the two connections is made again, the
 * other is too, unless both are known to lead to the same process. Subscribers see that as
 * a gap. A Sentinel names the new master, so its connections need none of this. */
#include "redis/client/redis_internal.h"

/* The other connection of the pair, or NULL. */
static struct rk_redis_link *partner_of(const struct rk_redis_link *link)
{
    const struct rk_redis *redis = link->redis;
    for (uint32_t i = 0; i < redis->node_count; i++) {
        struct rk_redis_link *master = redis->nodes[i];
        struct rk_redis_link *listener =
            redis->url->kind == RK_REDIS_SINGLE ? redis->pubsub : master->listener;
        if (link == master) return listener;
        if (link == listener) return master;
    }
    return NULL;
}

bool rk_redis_has_partner(const struct rk_redis_link *link)
{
    return partner_of(link) != NULL;
}

void rk_redis_partner_follow(struct rk_redis_link *link)
{
    struct rk_redis_link *partner = partner_of(link);
    bool was_following = link->is_following;
    link->is_following = false;
    if (was_following || partner == NULL || partner->state != LINK_UP) return;
    const char *own = link->server.run_id, *other = partner->server.run_id;
    bool may_differ = own[0] != '\0' && other[0] != '\0' ? strcmp(own, other) != 0
                                                         : partner->up_us < link->lost_us;
    if (!may_differ) return;
    partner->is_following = true;
    rk_redis_link_leave(partner, "the address may lead to another server now");
}
