/* The guide of a Cluster: asks one of the nodes which master has which slots. */
#include "redis/client/redis_internal.h"

#include "base/assert.h"

#include <stdio.h>

enum {
    ASK_AGAIN_US = 100000,
    DOUBT_US = 2 * SECOND_US,     /* asked again so soon: the node may know old things */
    REFRESH_US = 30 * SECOND_US,  /* while all is well */
    UNCOVERED_US = SECOND_US / 2, /* while a master is lost or unknown */
};

/* The masters that are known, then the addresses of the URL. */
static void aim_next(struct rk_redis_link *link)
{
    struct rk_redis *redis = link->redis;
    const struct rk_redis_url *url = redis->url;
    uint32_t at = redis->guide_at++ % (redis->node_count + url->address_count);
    if (at < redis->node_count) {
        memcpy(link->host, redis->nodes[at]->host, sizeof(link->host));
        link->port = redis->nodes[at]->port;
    } else {
        const struct rk_redis_address *address = &url->addresses[at - redis->node_count];
        (void)snprintf(link->host, sizeof(link->host), "%s", address->host);
        link->port = address->port;
    }
}

static void say_slots(struct rk_redis_link *link)
{
    if (!rk_redis_link_say(link, CALL_GUIDE, 2, (const char *const[]){"CLUSTER", "SLOTS"}))
        rk_redis_link_fail(link, "out of memory");
}

static void up(struct rk_redis_link *link)
{
    say_slots(link);
}

static void down(struct rk_redis_link *link, bool was_up)
{
    (void)link; /* the next attempt goes to the next node */
    (void)was_up;
}

static struct rk_redis_link *find_node(struct rk_redis *redis, const char *host,
                                       uint16_t port)
{
    for (uint32_t i = 0; i < redis->node_count; i++)
        if (redis->nodes[i]->port == port && strcmp(redis->nodes[i]->host, host) == 0)
            return redis->nodes[i];
    return NULL;
}

/* A lost master is asked only if all are lost, or if a rebuilt Cluster may be there. */
static bool aim(struct rk_redis_link *link)
{
    struct rk_redis *redis = link->redis;
    if (rk_redis_map_detour(link)) return true;
    for (uint32_t i = 0; i <= redis->node_count + redis->url->address_count; i++) {
        aim_next(link);
        const struct rk_redis_link *node = find_node(redis, link->host, link->port);
        if (node == NULL || node->is_unrelated || !rk_redis_link_is_lost(redis, node))
            break;
    }
    return true;
}

static bool has_all_masters(const struct rk_redis *redis)
{
    for (uint32_t i = 0; i < redis->node_count; i++)
        if (rk_redis_link_is_lost(redis, redis->nodes[i])) return false;
    return redis->is_covered;
}

struct rk_redis_link *rk_redis_cluster_node(struct rk_redis *redis, const char *host,
                                            uint16_t port)
{
    struct rk_redis_link *node = find_node(redis, host, port);
    if (node != NULL) return node;
    if (redis->node_count == RK_REDIS_NODES_MAX || strlen(host) > RK_REDIS_HOST_MAX)
        return NULL;
    node = rk_redis_link_new(redis, &rk_redis_master_role);
    if (node == NULL) return NULL;
    memcpy(node->host, host, strlen(host) + 1);
    node->port = port;
    redis->nodes[redis->node_count++] = node;
    redis->masters_seen++;
    rk_redis_link_start(node, 0);
    return node;
}

/* ---- the map ------------------------------------------------------------------------ */

/* [first slot, last slot, [host, port, ...], replicas ...] */
bool rk_redis_map_range(const struct redisReply *range, const struct redisReply **master,
                        uint32_t *first, uint32_t *last)
{
    if (range->type != REDIS_REPLY_ARRAY || range->elements < 3) return false;
    const struct redisReply *from = range->element[0];
    const struct redisReply *to = range->element[1];
    *master = range->element[2];
    if (from->type != REDIS_REPLY_INTEGER || to->type != REDIS_REPLY_INTEGER) return false;
    if (from->integer < 0 || to->integer < from->integer || to->integer >= RK_REDIS_SLOTS)
        return false;
    if ((*master)->type != REDIS_REPLY_ARRAY || (*master)->elements < 2) return false;
    const struct redisReply *host = (*master)->element[0];
    const struct redisReply *port = (*master)->element[1];
    if (port->type != REDIS_REPLY_INTEGER || port->integer < 1 ||
        port->integer > UINT16_MAX)
        return false;
    if (host->type != REDIS_REPLY_NIL && !rk_redis_is_text(host)) return false;
    *first = (uint32_t)from->integer;
    *last = (uint32_t)to->integer;
    return true;
}

/* [name, value, ...] behind host, port and id: there since Redis 7.0. */
static struct rk_slice address_of(const struct redisReply *master)
{
    return master->elements > 3 ? rk_redis_field(master->element[3], "ip") : RK_SLICE_EMPTY;
}

bool rk_redis_map_host(char out[RK_REDIS_HOST_MAX + 1], const struct redisReply *master)
{
    struct rk_slice host = rk_redis_text(master->element[0]);
    if (rk_slice_is_equal(host, rk_slice_of_string(RK_REDIS_HOST_NONE))) {
        host = address_of(master);
        if (host.size == 0) return false;
    }
    if (host.size > RK_REDIS_HOST_MAX) return false;
    if (host.size != 0) memcpy(out, host.data, host.size);
    out[host.size] = '\0';
    return true;
}

static void take_range(struct rk_redis_link *guide, const struct redisReply *master,
                       uint32_t first, uint32_t last)
{
    struct rk_redis *redis = guide->redis;
    char host[RK_REDIS_HOST_MAX + 1];
    if (!rk_redis_map_host(host, master)) return;
    struct rk_redis_link *node = rk_redis_cluster_node(
        redis, host[0] != '\0' ? host : guide->host, (uint16_t)master->element[1]->integer);
    if (node == NULL) return;
    if (!node->is_listed) node->own_slot = first;
    node->is_listed = true;
    for (uint32_t slot = first; slot <= last; slot++) {
        redis->slots[slot] = node;
        if (redis->tags[slot] < redis->tags[node->own_slot]) node->own_slot = slot;
    }
}

/* It is no master any more. What was sent to it is still answered, perhaps. */
static void drop_node(struct rk_redis *redis, uint32_t at)
{
    struct rk_redis_link *node = redis->nodes[at];
    redis->node_count--;
    memmove(&redis->nodes[at], &redis->nodes[at + 1],
            (redis->node_count - at) * sizeof(redis->nodes[0]));
    redis->stats.failovers++;
    redis->masters_seen++;
    rk_redis_channels_drop(node);
    node->is_doomed = true;
    rk_list_push_back(&redis->leaving, &node->in_doomed);
    rk_redis_link_leave(node, "the server is no longer a master in the Redis Cluster");
}

/* What waits at one link may belong to another by now. */
static void reroute(struct rk_redis *redis, struct rk_redis_link *link)
{
    struct rk_list waiting;
    rk_list_init(&waiting);
    rk_redis_link_take_waiting(link, &waiting);
    rk_redis_route_all(redis, &waiting);
}

/* A node that left the Cluster may live on, and no message reaches it any more. */
static void follow_messages(struct rk_redis *redis)
{
    struct rk_redis_link *pubsub = redis->pubsub;
    if (pubsub->state == LINK_OFF)
        rk_redis_link_start(pubsub, 0);
    else if (pubsub->state == LINK_UP && redis->node_count > 0 &&
             find_node(redis, pubsub->host, pubsub->port) == NULL)
        rk_redis_pubsub_move(redis,
                             "the server is no longer a master in the Redis Cluster");
}

static void take_map(struct rk_redis_link *guide, const struct redisReply *map)
{
    struct rk_redis *redis = guide->redis;
    for (uint32_t i = 0; i < redis->node_count; i++)
        redis->nodes[i]->is_listed = false;
    memset(redis->slots, 0, RK_REDIS_SLOTS * sizeof(struct rk_redis_link *));
    for (size_t i = 0; i < map->elements; i++) {
        const struct redisReply *master;
        uint32_t first, last;
        if (rk_redis_map_range(map->element[i], &master, &first, &last))
            take_range(guide, master, first, last);
    }
    redis->is_covered = true;
    for (uint32_t slot = 0; slot < RK_REDIS_SLOTS && redis->is_covered; slot++)
        redis->is_covered = redis->slots[slot] != NULL;
    for (uint32_t i = redis->node_count; i > 0; i--)
        if (!redis->nodes[i - 1]->is_listed) drop_node(redis, i - 1);
    for (uint32_t i = 0; i < redis->node_count; i++)
        reroute(redis, redis->nodes[i]);
}

static void reply(struct rk_redis_link *link, const struct redisReply *answer)
{
    struct rk_redis *redis = link->redis;
    if (answer->type == REDIS_REPLY_ERROR) {
        enum rk_status status;
        /* No Cluster, or not for this user. */
        link->is_denied = rk_redis_judge(rk_redis_text(answer), &status) == RK_REDIS_ANSWER;
        rk_redis_guide_fail(link, answer->str);
        return;
    }
    if (answer->type != REDIS_REPLY_ARRAY) {
        rk_redis_link_fail(link, "the server returned an invalid slot map");
        return;
    }
    /* A server that was removed from the Cluster knows no slots. Its map would erase the
     * addresses of the remaining masters, which the URL may not list. */
    if (answer->elements == 0 && redis->node_count > 0) {
        rk_redis_link_fail(link, "the server knows no slots; it may have left the Cluster");
        return;
    }
    if (!rk_redis_map_admit(link, answer)) return;
    take_map(link, answer);
    redis->guided_us = rk_redis_now();
    redis->guide_due_us =
        redis->guided_us + (has_all_masters(redis) ? REFRESH_US : UNCOVERED_US);
    rk_redis_wake_at(redis, &link->timer, redis->guided_us + ASK_AGAIN_US);
    follow_messages(redis);
    rk_redis_channels_follow(redis);
    rk_redis_note_state(redis);
    rk_redis_note_facts(redis);
    rk_redis_drain_queue(redis);
}

void rk_redis_masters_add(struct rk_redis *redis, const struct redisReply *map)
{
    uint64_t masters_seen = redis->masters_seen;
    for (size_t i = 0; map->type == REDIS_REPLY_ARRAY && i < map->elements; i++) {
        const struct redisReply *master;
        uint32_t first, last;
        if (!rk_redis_map_range(map->element[i], &master, &first, &last)) continue;
        char host[RK_REDIS_HOST_MAX + 1];
        /* Without a host, the responding server means its own, which is known. */
        if (rk_redis_map_host(host, master) && host[0] != '\0')
            (void)rk_redis_cluster_node(redis, host, (uint16_t)master->element[1]->integer);
    }
    if (redis->masters_seen != masters_seen) rk_redis_ask_guide(redis);
}

static bool is_range_known(struct rk_redis *redis, const struct rk_redis_link *responder,
                           const struct redisReply *range)
{
    enum { STEP = RK_REDIS_SLOTS / CHANNEL_SLOTS };
    const struct redisReply *master;
    char host[RK_REDIS_HOST_MAX + 1];
    uint32_t first, last;
    if (!rk_redis_map_range(range, &master, &first, &last) ||
        !rk_redis_map_host(host, master))
        return false;
    const struct rk_redis_link *node =
        find_node(redis, host[0] != '\0' ? host : responder->host,
                  (uint16_t)master->element[1]->integer);
    for (uint32_t slot = (first + STEP - 1) / STEP * STEP; slot <= last; slot += STEP)
        if (redis->slots[slot] != node) return false;
    return node != NULL;
}

bool rk_redis_map_check(struct rk_redis *redis, uint32_t number,
                        const struct redisReply *map)
{
    bool is_known = number <= redis->node_count && map->type == REDIS_REPLY_ARRAY;
    for (size_t i = 0; is_known && i < map->elements; i++)
        is_known = is_range_known(redis, redis->nodes[number - 1], map->element[i]);
    if (!is_known) rk_redis_ask_guide(redis);
    return is_known;
}

static void push(struct rk_redis_link *link, const struct redisReply *answer)
{
    (void)link;
    (void)answer; /* it subscribes to nothing */
}

static void ask(struct rk_redis_link *link)
{
    if (rk_redis_now() - link->redis->guided_us >= DOUBT_US) {
        say_slots(link);
        return;
    }
    rk_redis_link_stop(link, "trying the next server");
    rk_redis_link_start(link, 0);
}

const struct link_role rk_redis_cluster_role = {
    .name = "Cluster slot map source",
    .ask_again_us = ASK_AGAIN_US,
    .aim = aim,
    .up = up,
    .down = down,
    .reply = reply,
    .push = push,
    .ask = ask,
};
