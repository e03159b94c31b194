/* Links that carry commands: each leads to one master. */
#include "redis/client/redis_internal.h"

static bool aim(struct rk_redis_link *link)
{
    const struct rk_redis_url *url = link->redis->url;
    if (url->kind == RK_REDIS_SINGLE) {
        memcpy(link->host, url->addresses[0].host, strlen(url->addresses[0].host) + 1);
        link->port = url->addresses[0].port;
    }
    return link->host[0] != '\0';
}

/* A server that may not tell its run id could be another one each time. */
static void note_process(struct rk_redis_link *link)
{
    const char *run_id = link->server.run_id;
    if (run_id[0] != '\0' && strcmp(run_id, link->run_before) == 0) return;
    memcpy(link->run_before, run_id, sizeof(link->run_before));
    link->redis->masters_seen++;
}

void rk_redis_master_demoted(struct rk_redis_link *link)
{
    rk_redis_ask_guide(link->redis);
    rk_redis_link_fail(link, "the server is a replica, not a master");
}

static void up(struct rk_redis_link *link)
{
    struct rk_redis *redis = link->redis;
    if (link->is_replica) {
        rk_redis_master_demoted(link);
        return;
    }
    note_process(link);
    if (link->listener != NULL) rk_redis_link_start(link->listener, 0);
    rk_redis_log(redis, RK_REDIS_INFO, "connected to the master %s, %s %s, run id %.8s",
                 link->server.address, link->server.is_valkey ? "Valkey" : "Redis",
                 link->server.version[0] != '\0' ? link->server.version
                                                 : "(unknown version)",
                 link->server.run_id[0] != '\0' ? link->server.run_id : "unknown");
    uint64_t epoch = link->epoch;
    link->lacks_replicas = false;
    (void)rk_redis_link_judge(link);
    if (redis->io.server != NULL) redis->io.server(redis->io.context, &link->server);
    rk_redis_note_state(redis);
    rk_redis_note_facts(redis);
    if (link->epoch != epoch) return;
    rk_redis_link_pump(link);
    rk_redis_drain_queue(redis);
}

static bool is_at(const struct rk_redis_link *link, const struct rk_redis_link *master)
{
    return link->state > LINK_RESTING && link->port == master->port &&
           strcmp(link->host, master->host) == 0;
}

/* Two links serve the whole Cluster, and would take longer to notice a frozen server. */
static void down(struct rk_redis_link *link, bool was_up)
{
    struct rk_redis_link *const shared[] = {link->redis->pubsub, link->redis->guide};
    for (int i = 0; was_up && link->redis->node_count > 1 && i < 2; i++)
        if (is_at(shared[i], link)) rk_redis_link_fail(shared[i], "%s", link->reason);
    /* The server that was rejected is gone, so commands wait again. */
    if (!rk_redis_is_cluster(link->redis)) link->redis->identity.rejection[0] = '\0';
    rk_redis_ask_guide(link->redis);
}

static void reply(struct rk_redis_link *link, const struct redisReply *answer)
{
    (void)link;
    (void)answer; /* nothing is asked here in the deployment's name */
}

const struct link_role rk_redis_master_role = {
    .name = "master",
    .is_data = true,
    .aim = aim,
    .up = up,
    .down = down,
    .reply = reply,
    .push = reply,
};

bool rk_redis_has_reserves(const struct rk_redis *redis)
{
    return redis->url->has_reserves;
}
