/* The check that starts each connection to a master; see identity.h.
 *
 * In a Cluster, the server's slot map must be related to the one that the guide accepted.
 * Any other server must have this owner or none. */
#include "redis/client/redis_internal.h"

#include "base/hash.h"

#include <stdio.h>

bool rk_redis_owner_is_checked(const struct rk_redis_link *link)
{
    return link->redis->io.judge_owner != NULL && link != link->redis->guide;
}

struct rk_slice rk_redis_owner_key(char out[RK_REDIS_OWN_KEY_SIZE],
                                   const struct rk_redis *redis)
{
    (void)snprintf(out, RK_REDIS_OWN_KEY_SIZE, "%srukun:meta", redis->url->prefix);
    return rk_slice_of_string(out);
}

bool rk_redis_owner_fetch(struct rk_redis_link *link, const char *key)
{
    return rk_redis_link_say(link, CALL_OWNER, 4,
                             (const char *const[]){"HMGET", key, "cluster", "history"});
}

bool rk_redis_owner_fetch_original(struct rk_redis_link *link)
{
    char key[RK_REDIS_OWN_KEY_SIZE];
    (void)rk_redis_owner_key(key, link->redis);
    return rk_redis_owner_fetch(link, key);
}

bool rk_redis_owner_ask(struct rk_redis_link *link)
{
    if (!rk_redis_is_cluster(link->redis)) return rk_redis_owner_fetch_original(link);
    return rk_redis_link_say(link, CALL_OWNER, 2,
                             (const char *const[]){"CLUSTER", "SLOTS"});
}

bool rk_redis_owner_parse(struct rk_slice *owner, bool *is_present,
                          const struct redisReply *reply)
{
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2) return false;
    *owner = rk_redis_text(reply->element[0]);
    *is_present = owner->size != 0 || rk_redis_is_text(reply->element[1]);
    return true;
}

static uint64_t id_of(const struct rk_redis_link *link)
{
    return rk_hash_seeded(rk_slice_of_string(link->host), link->port);
}

void rk_redis_owner_note_sentinel(struct rk_redis *redis,
                                  const struct rk_redis_link *master)
{
    redis->identity.candidate_asked++;
    if (master != NULL)
        rk_redis_identity_propose(redis, &(struct rk_redis_ids){{id_of(master)}, 1});
}

static void fail_unreadable(struct rk_redis_link *link, const struct redisReply *reply)
{
    char advice[RK_REDIS_TEXT_MAX];
    enum rk_status status;
    if (reply->type != REDIS_REPLY_ERROR) {
        rk_redis_link_fail(link, "unexpected response to the check of the owner");
        return;
    }
    enum rk_redis_verdict verdict = rk_redis_judge(rk_redis_text(reply), &status);
    bool is_redirect = verdict == RK_REDIS_MOVED || verdict == RK_REDIS_ASK;
    link->is_denied = is_redirect || verdict == RK_REDIS_ANSWER;
    if (is_redirect) rk_redis_advise_url(advice, link, RK_REDIS_CLUSTER);
    if (is_redirect)
        rk_redis_link_fail(link, "%s", advice);
    else
        rk_redis_link_fail(link, "cannot check whose data Redis contains: %.200s",
                           reply->str);
}

static void retry(struct rk_redis_link *link, enum rk_redis_level level, const char *reason)
{
    rk_redis_identity_retry(link, level, reason);
    if (link->role->is_data) rk_redis_ask_guide(link->redis);
}

/* Where judge_owner allows it. A single server that has restarted empty cannot be told
 * from another empty one. */
static bool may_claim(const struct rk_redis_link *link)
{
    const struct rk_redis *redis = link->redis;
    return redis->guide == NULL || rk_redis_ids_have(&redis->identity.known, id_of(link)) ||
           (rk_redis_ids_have(&redis->identity.candidate, id_of(link)) &&
            rk_redis_identity_is_settled(redis));
}

static void judge(struct rk_redis_link *link, struct rk_slice owner)
{
    struct rk_redis *redis = link->redis;
    char reason[RK_REDIS_TEXT_MAX] = "";
    enum rk_redis_owner verdict = redis->io.judge_owner(
        reason, redis->io.context, owner, link->role->is_data ? &link->server : NULL);
    if (verdict == RK_REDIS_OWNER_OTHER) {
        if (link->role->is_data) rk_redis_identity_reject(redis, reason);
        retry(link, RK_REDIS_ERROR, reason);
    } else if (verdict == RK_REDIS_OWNER_UNDECIDED) {
        rk_redis_identity_retry(link, RK_REDIS_INFO, reason);
    } else if (owner.size == 0 && !may_claim(link)) {
        retry(link, redis->identity.known.count != 0 ? RK_REDIS_WARN : RK_REDIS_INFO,
              "the master has no owner yet; waiting until all Sentinels name it");
    } else if (link->role->is_data) {
        rk_redis_identity_accept(redis, &(struct rk_redis_ids){{id_of(link)}, 1});
    }
}

void rk_redis_owner_read(struct rk_redis_link *link, const struct redisReply *reply)
{
    struct rk_slice owner;
    bool is_present;
    if (rk_redis_is_cluster(link->redis) && reply->type == REDIS_REPLY_ARRAY) {
        if (rk_redis_map_is_related(link->redis, reply)) return;
        link->is_unrelated = true;
        rk_redis_link_fail(link, "the server belongs to another Redis Cluster, or to none");
    } else if (rk_redis_owner_parse(&owner, &is_present, reply)) {
        judge(link, owner);
    } else {
        fail_unreadable(link, reply);
    }
}
