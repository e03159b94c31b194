/* Decides whether a connected master is impaired, and which commands it then still gets.
 *
 * A master is impaired while its configuration can lose data, or too few of its replicas
 * respond. Its shard then counts as missing (shards.h), and commands wait as if the master
 * were down. They are not sent, so they change nothing and do not block the connection in
 * WAIT. */
#include "redis/client/redis_internal.h"
#include "redis/client/shards.h"

#include <stdio.h>

static bool evicts(const struct rk_redis_link *link)
{
    const char *policy = link->server.policy;
    return !link->redis->allows_eviction && link->state == LINK_UP && policy[0] != '\0' &&
           strcmp(policy, "noeviction") != 0;
}

static void describe_configuration(char out[RK_REDIS_TEXT_MAX],
                                   const struct rk_redis_link *link)
{
    const struct rk_redis_io *io = &link->redis->io;
    out[0] = '\0';
    if (evicts(link))
        (void)snprintf(out, RK_REDIS_TEXT_MAX,
                       "Redis at %.120s has maxmemory-policy %s, which can evict data; set "
                       "it to noeviction",
                       link->server.address, link->server.policy);
    else if (io->judge_server != NULL && link->state == LINK_UP)
        io->judge_server(out, io->context, &link->server);
}

/* The operator is about to correct the configuration. */
static void check_again_soon(struct rk_redis_link *link)
{
    uint64_t at_us = rk_redis_now() + SECOND_US;
    if (at_us < link->facts_us) link->facts_us = at_us;
    if (link->facts_us < link->timer.at_us)
        rk_redis_wake_at(link->redis, &link->timer, link->facts_us);
}

bool rk_redis_link_judge(struct rk_redis_link *link)
{
    struct rk_redis *redis = link->redis;
    char impairment[RK_REDIS_TEXT_MAX];
    describe_configuration(impairment, link);
    link->is_unfit = impairment[0] != '\0';
    if (link->is_unfit)
        check_again_soon(link);
    else if (link->lacks_replicas)
        rk_redis_replicas_describe(impairment, link);
    bool has_changed = strcmp(impairment, link->impairment) != 0;
    (void)snprintf(link->impairment, sizeof(link->impairment), "%s", impairment);
    if (impairment[0] != '\0') {
        struct rk_list waiting;
        if (has_changed)
            rk_redis_log(redis, RK_REDIS_ERROR, "%s (server %s)", impairment,
                         link->server.address);
        rk_list_init(&waiting);
        rk_redis_link_take_waiting(link, &waiting);
        rk_redis_route_all(redis, &waiting);
    } else if (has_changed) {
        rk_redis_log(redis, RK_REDIS_INFO, "Redis at %s is no longer impaired",
                     link->server.address);
    }
    return has_changed;
}

/* Without replicas, a master still serves reads. Optional ones go elsewhere if they can,
 * because they would wait behind the WAIT that probes the replicas. */
bool rk_redis_link_blocks(const struct rk_redis_link *link,
                          const struct rk_redis_call *call)
{
    if (link->impairment[0] == '\0' || link->state != LINK_UP) return false;
    return link->is_unfit || call->wait_replicas != 0 ||
           (call->is_optional && rk_redis_outage(link->redis)[0] == '\0');
}
