/* Which slot maps the guide of a Cluster accepts; see identity.h.
 *
 * A map that shares a node ID with the last one is accepted. For any other, the guide reads
 * rukun:meta and its copies. The server holds at most one of each, and none if it is a
 * replica, so the guide may need a detour to another master of that map. */
#include "redis/client/redis_internal.h"

#include "base/assert.h"
#include "base/hash.h"

#include <stdio.h>

struct master {
    uint64_t id;
    const struct redisReply *node;
    uint32_t own_slot; /* as in rk_redis_link */
    bool has_original; /* of rukun:meta */
};

/* A node is [host, port, ID, ...]. A proxy may leave the ID out. */
static bool id_read(uint64_t *out, const struct redisReply *node)
{
    if (node->type != REDIS_REPLY_ARRAY || node->elements < 2) return false;
    struct rk_slice id =
        node->elements > 2 ? rk_redis_text(node->element[2]) : RK_SLICE_EMPTY;
    *out = id.size != 0 ? rk_hash(id)
                        : rk_hash_seeded(rk_redis_text(node->element[0]),
                                         (uint64_t)node->element[1]->integer);
    return true;
}

/* A range is [first slot, last slot, master, replicas ...]. */
static void ids_read(struct rk_redis_ids *out, const struct redisReply *map)
{
    out->count = 0;
    for (size_t i = 0; i < map->elements; i++) {
        const struct redisReply *range = map->element[i];
        uint64_t id;
        for (size_t at = 2; range->type == REDIS_REPLY_ARRAY && at < range->elements; at++)
            if (id_read(&id, range->element[at])) rk_redis_ids_add(out, id);
    }
}

bool rk_redis_map_is_related(const struct rk_redis *redis, const struct redisReply *map)
{
    struct rk_redis_ids ids;
    ids_read(&ids, map);
    return rk_redis_ids_are_related(&ids, &redis->identity.known);
}

static uint32_t masters_read(struct master out[RK_REDIS_NODES_MAX],
                             const struct rk_redis *redis, const struct redisReply *map)
{
    char key[RK_REDIS_OWN_KEY_SIZE];
    uint32_t count = 0, meta_slot = rk_redis_slot(rk_redis_owner_key(key, redis));
    for (size_t i = 0; i < map->elements; i++) {
        const struct redisReply *node;
        uint32_t first, last, at = 0;
        uint64_t id;
        if (!rk_redis_map_range(map->element[i], &node, &first, &last) ||
            !id_read(&id, node))
            continue;
        while (at < count && out[at].id != id)
            at++;
        if (at == RK_REDIS_NODES_MAX) continue;
        if (at == count) out[count++] = (struct master){id, node, first, false};
        out[at].has_original |= first <= meta_slot && meta_slot <= last;
        for (uint32_t slot = first; slot <= last; slot++)
            if (redis->tags[slot] < redis->tags[out[at].own_slot]) out[at].own_slot = slot;
    }
    return count;
}

/* Every second detour goes to the master of rukun:meta. The others look for a copy on
 * another master, because that one may be down. */
static void detour_choose(struct rk_redis_link *guide, const struct master *masters,
                          uint32_t count)
{
    struct rk_redis_inquiry *inquiry = &guide->redis->identity.inquiry;
    inquiry->detour_port = 0;
    if (count == 0) return;
    uint32_t at = (uint32_t)rk_random_below(&guide->redis->random, count);
    for (uint32_t i = 0; i < count; i++)
        if (masters[i].has_original) at = i;
    if (inquiry->detour_count % 2 == 1 && count > 1)
        at = (at + 1 + (uint32_t)rk_random_below(&guide->redis->random, count - 1)) % count;
    if (!rk_redis_map_host(inquiry->detour_host, masters[at].node)) return;
    if (inquiry->detour_host[0] == '\0')
        memcpy(inquiry->detour_host, guide->host, sizeof(guide->host));
    inquiry->detour_port = (uint16_t)masters[at].node->element[1]->integer;
}

static bool is_in_url(const struct rk_redis_link *guide)
{
    const struct rk_redis_url *url = guide->redis->url;
    for (uint32_t i = 0; i < url->address_count; i++)
        if (url->addresses[i].port == guide->port &&
            strcmp(url->addresses[i].host, guide->host) == 0)
            return true;
    return false;
}

/* Returns false without memory. */
static bool inquire(struct rk_redis_link *guide, const struct redisReply *map)
{
    struct rk_redis *redis = guide->redis;
    struct rk_redis_inquiry *inquiry = &redis->identity.inquiry;
    struct master masters[RK_REDIS_NODES_MAX];
    uint32_t count = masters_read(masters, redis, map);
    detour_choose(guide, masters, count);
    if (!inquiry->is_detour) inquiry->is_from_url = is_in_url(guide);
    inquiry->copy_owner[0] = '\0';
    inquiry->pending_count = count + 1;
    for (uint32_t i = 0; i < count; i++) {
        char key[RK_REDIS_OWN_KEY_SIZE];
        (void)rk_redis_slot_key(key, redis, masters[i].own_slot, "meta");
        if (!rk_redis_owner_fetch(guide, key)) return false;
    }
    return rk_redis_owner_fetch_original(guide);
}

bool rk_redis_map_admit(struct rk_redis_link *guide, const struct redisReply *map)
{
    struct rk_redis *redis = guide->redis;
    struct rk_redis_identity *identity = &redis->identity;
    if (redis->io.judge_owner == NULL || map->elements == 0) return true;
    if (identity->inquiry.pending_count != 0) return false;
    ids_read(&identity->inquiry.ids, map);
    if (rk_redis_ids_are_related(&identity->inquiry.ids, &identity->known)) {
        rk_redis_identity_accept(redis, &identity->inquiry.ids);
        return true;
    }
    if (!inquire(guide, map)) rk_redis_link_fail(guide, "out of memory");
    return false;
}

bool rk_redis_map_detour(struct rk_redis_link *guide)
{
    struct rk_redis_inquiry *inquiry = &guide->redis->identity.inquiry;
    inquiry->pending_count = 0;
    inquiry->is_detour = inquiry->wants_detour;
    inquiry->wants_detour = false;
    if (!inquiry->is_detour) {
        guide->redis->identity.candidate_asked++;
        return false;
    }
    inquiry->detour_count++;
    memcpy(guide->host, inquiry->detour_host, sizeof(guide->host));
    guide->port = inquiry->detour_port;
    return true;
}

/* An open connection may lead to a server of the former Cluster. */
static void reconnect(struct rk_redis_link *link)
{
    if (link == NULL || link->state == LINK_OFF) return;
    if (link->state != LINK_RESTING)
        rk_redis_link_fail(link, "another Redis Cluster has replaced the former one");
    rk_redis_link_start(link, 0);
}

static void accept_map(struct rk_redis_link *guide)
{
    struct rk_redis *redis = guide->redis;
    if (redis->identity.known.count != 0)
        rk_redis_log(redis, RK_REDIS_WARN,
                     "changing to a Redis Cluster that shares no node with the former one");
    rk_redis_identity_accept(redis, &redis->identity.inquiry.ids);
    for (uint32_t i = 0; i < redis->node_count; i++) {
        reconnect(redis->nodes[i]);
        reconnect(redis->nodes[i]->listener);
    }
    reconnect(redis->pubsub);
    /* The loss of a master closes the guide if both have one address. */
    if (guide->state == LINK_UP) guide->role->up(guide);
}

/* `original` is the reply for rukun:meta, which overrules its copy. */
static void decide(struct rk_redis_link *guide, const struct redisReply *original)
{
    struct rk_redis *redis = guide->redis;
    struct rk_redis_inquiry *inquiry = &redis->identity.inquiry;
    char reason[RK_REDIS_TEXT_MAX] =
        "the Redis Cluster has no owner yet; waiting until no address leads to another one";
    struct rk_slice owner;
    bool is_present = false;
    bool is_read = rk_redis_owner_parse(&owner, &is_present, original);
    if (!is_present) owner = rk_slice_of_string(inquiry->copy_owner);
    enum rk_redis_owner verdict =
        owner.size != 0 || is_read
            ? redis->io.judge_owner(reason, redis->io.context, owner, NULL)
            : RK_REDIS_OWNER_UNDECIDED;
    bool may_claim = owner.size == 0 && verdict == RK_REDIS_OWNER_US;
    if (may_claim) verdict = RK_REDIS_OWNER_UNDECIDED;
    bool is_candidate = verdict == RK_REDIS_OWNER_UNDECIDED && inquiry->is_from_url;
    if (is_candidate) rk_redis_identity_propose(redis, &inquiry->ids);
    if (verdict == RK_REDIS_OWNER_US ||
        (is_candidate && may_claim && rk_redis_identity_is_settled(redis))) {
        accept_map(guide);
        return;
    }
    enum rk_redis_level level =
        redis->identity.known.count != 0 ? RK_REDIS_WARN : RK_REDIS_INFO;
    if (verdict == RK_REDIS_OWNER_OTHER) {
        level = RK_REDIS_ERROR;
        rk_redis_identity_reject(redis, reason);
    } else if (!is_read && owner.size == 0) {
        (void)snprintf(
            reason, sizeof(reason), "cannot check whose data Redis contains: %.200s",
            original->type == REDIS_REPLY_ERROR ? original->str : "unexpected response");
    }
    inquiry->wants_detour = !is_read && !inquiry->is_detour && inquiry->detour_port != 0;
    rk_redis_identity_retry(guide, level, reason);
}

void rk_redis_map_owner_read(struct rk_redis_link *guide, const struct redisReply *reply)
{
    struct rk_redis_inquiry *inquiry = &guide->redis->identity.inquiry;
    struct rk_slice owner;
    bool is_present;
    RK_ASSERT(inquiry->pending_count > 0);
    if (--inquiry->pending_count == 0)
        decide(guide, reply);
    else if (rk_redis_owner_parse(&owner, &is_present, reply) && owner.size != 0)
        (void)snprintf(inquiry->copy_owner, sizeof(inquiry->copy_owner), "%.*s",
                       (int)owner.size, (const char *)owner.data);
}
