/* When an unrelated deployment replaces the accepted one; see identity.h.
 *
 * A deployment without an owner is either this cluster's Redis, rebuilt empty, or that of
 * another application. It is a candidate until the guide has tried every address without
 * finding another deployment. If one was accepted before, it also gets time to return. */
#include "redis/client/redis_internal.h"

#include "base/hash.h"

#include <stdio.h>

enum {
    PATIENCE_US = 10 * SECOND_US,
    RETRY_US = SECOND_US / 4,
    LOG_AGAIN_US = 60 * SECOND_US,
    LOG_OTHER_US = 5 * SECOND_US,
};

bool rk_redis_ids_have(const struct rk_redis_ids *ids, uint64_t id)
{
    for (uint32_t i = 0; i < ids->count; i++)
        if (ids->items[i] == id) return true;
    return false;
}

void rk_redis_ids_add(struct rk_redis_ids *ids, uint64_t id)
{
    if (ids->count < IDENTITY_IDS_MAX && !rk_redis_ids_have(ids, id))
        ids->items[ids->count++] = id;
}

bool rk_redis_ids_are_related(const struct rk_redis_ids *a, const struct rk_redis_ids *b)
{
    for (uint32_t i = 0; i < a->count; i++)
        if (rk_redis_ids_have(b, a->items[i])) return true;
    return false;
}

void rk_redis_identity_propose(struct rk_redis *redis, const struct rk_redis_ids *ids)
{
    struct rk_redis_identity *identity = &redis->identity;
    if (rk_redis_ids_are_related(ids, &identity->candidate)) return;
    identity->candidate = *ids;
    identity->candidate_us = rk_redis_now();
    identity->candidate_asked = 1;
}

static bool has_asked_all(const struct rk_redis *redis)
{
    uint32_t discovered =
        rk_redis_is_cluster(redis) ? redis->node_count : redis->sentinel_count;
    return redis->identity.candidate_asked >= redis->url->address_count + discovered;
}

bool rk_redis_identity_is_settled(const struct rk_redis *redis)
{
    const struct rk_redis_identity *identity = &redis->identity;
    return identity->candidate.count != 0 && has_asked_all(redis) &&
           (identity->known.count == 0 ||
            rk_redis_now() >= identity->candidate_us + PATIENCE_US);
}

void rk_redis_identity_accept(struct rk_redis *redis, const struct rk_redis_ids *ids)
{
    redis->identity.known = *ids;
    redis->identity.candidate.count = 0;
    redis->identity.rejection[0] = '\0';
}

/* The guide alternates between servers, so a new text must wait too. */
static void log_rarely(struct rk_redis_link *link, enum rk_redis_level level,
                       const char *reason)
{
    struct rk_redis_identity *identity = &link->redis->identity;
    char address[RK_REDIS_HOST_MAX + 16];
    uint64_t now = rk_redis_now();
    uint64_t text = rk_hash(rk_slice_of_string(reason));
    uint64_t pause_us = text == identity->logged_text ? LOG_AGAIN_US : LOG_OTHER_US;
    if (identity->logged_us != 0 && now < identity->logged_us + pause_us) return;
    identity->logged_text = text;
    identity->logged_us = now;
    rk_redis_link_address(address, sizeof(address), link);
    rk_redis_log(link->redis, level, "%s (server %s)", reason, address);
}

void rk_redis_identity_retry(struct rk_redis_link *link, enum rk_redis_level level,
                             const char *reason)
{
    struct rk_redis *redis = link->redis;
    const struct rk_redis_identity *identity = &redis->identity;
    /* Every first start on an empty Redis takes one round. */
    bool is_first_round = identity->known.count == 0 && redis->guide != NULL &&
                          redis->stats.connects < 2 * (uint64_t)redis->url->address_count;
    if (level != RK_REDIS_INFO) log_rarely(link, level, reason);
    rk_redis_link_stop(link, reason);
    rk_redis_link_start(link, is_first_round && link == redis->guide ? 0 : RETRY_US);
}

/* Where a guide has led to the data before, it is likely to find it again. */
void rk_redis_identity_reject(struct rk_redis *redis, const char *reason)
{
    struct rk_redis_identity *identity = &redis->identity;
    if (redis->guide != NULL && identity->known.count != 0) return;
    bool is_new = identity->rejection[0] == '\0';
    (void)snprintf(identity->rejection, sizeof(identity->rejection), "%s", reason);
    if (is_new) redis->io.rejected(redis->io.context);
}

const char *rk_redis_rejection(const struct rk_redis *redis)
{
    return redis->identity.rejection;
}
