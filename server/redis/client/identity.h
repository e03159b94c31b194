/* identity.h - decides whether the server at an address is the one that holds the data.
 *
 * An address can pass to another server, as when Kubernetes reuses the IP of a pod. Every
 * new connection therefore starts with a check, and carries nothing else until it ends.
 *
 * The owner is the Rukun cluster that rukun:meta names. A deployment is what the URL leads
 * to: a Redis Cluster, known by its node IDs, or the master that the Sentinels name, known
 * by its address. Private to server/redis/client. */
#ifndef RK_REDIS_IDENTITY_H
#define RK_REDIS_IDENTITY_H

#include "redis/client/redis.h"

struct rk_redis_link;

enum { IDENTITY_IDS_MAX = 4 * RK_REDIS_NODES_MAX };

/* Hashes that identify one deployment. Two sets that share a member are related. */
struct rk_redis_ids {
    uint64_t items[IDENTITY_IDS_MAX];
    uint32_t count;
};

/* What the guide of a Cluster has read about the owner of an unrelated slot map. */
struct rk_redis_inquiry {
    struct rk_redis_ids ids; /* of that map */
    uint32_t pending_count;  /* of responses; the last one is for rukun:meta itself */
    char copy_owner[RK_REDIS_TEXT_MAX]; /* in a copy of rukun:meta; "": none was found */
    bool is_from_url;                   /* the map came from an address in the URL */
    /* A master of that map, which the guide asks next if this server cannot decide. */
    char detour_host[RK_REDIS_HOST_MAX + 1];
    uint16_t detour_port;
    uint32_t detour_count;
    bool wants_detour, is_detour;
};

struct rk_redis_identity {
    struct rk_redis_ids known;     /* the accepted deployment; empty: none yet */
    struct rk_redis_ids candidate; /* an unrelated one that no other cluster owns */
    uint64_t candidate_us;         /* since when nothing has contradicted it */
    uint32_t candidate_asked;      /* servers that the guide has tried since then */
    struct rk_redis_inquiry inquiry;
    char rejection[RK_REDIS_TEXT_MAX]; /* see rk_redis_rejection */
    uint64_t logged_us;
    uint64_t logged_text; /* its hash */
};

/* identity.c */
void rk_redis_ids_add(struct rk_redis_ids *ids, uint64_t id);
bool rk_redis_ids_have(const struct rk_redis_ids *ids, uint64_t id);
bool rk_redis_ids_are_related(const struct rk_redis_ids *a, const struct rk_redis_ids *b);
/* The guide has been directed to this deployment. */
void rk_redis_identity_propose(struct rk_redis *redis, const struct rk_redis_ids *ids);
/* Whether the candidate may be accepted although it has no owner. */
bool rk_redis_identity_is_settled(const struct rk_redis *redis);
void rk_redis_identity_accept(struct rk_redis *redis, const struct rk_redis_ids *ids);
/* Closes a connection whose server is not accepted, and tries again soon. */
void rk_redis_identity_retry(struct rk_redis_link *link, enum rk_redis_level level,
                             const char *reason);
/* Another cluster owns the server. */
void rk_redis_identity_reject(struct rk_redis *redis, const char *reason);

/* owner.c */
/* Whether the link's greeting includes the check. */
bool rk_redis_owner_is_checked(const struct rk_redis_link *link);
/* Sends the check. False without memory. */
bool rk_redis_owner_ask(struct rk_redis_link *link);
/* The name of rukun:meta, with the prefix. */
struct rk_slice rk_redis_owner_key(char out[RK_REDIS_OWN_KEY_SIZE],
                                   const struct rk_redis *redis);
/* Asks for the fields `cluster` and `history` of a key. False without memory. */
bool rk_redis_owner_fetch(struct rk_redis_link *link, const char *key);
bool rk_redis_owner_fetch_original(struct rk_redis_link *link);
/* Reads the response to a fetch. False: it is an error, or malformed. */
bool rk_redis_owner_parse(struct rk_slice *owner, bool *is_present,
                          const struct redisReply *reply);
/* Takes the reply to CALL_OWNER on any link but the guide. May close the link. */
void rk_redis_owner_read(struct rk_redis_link *link, const struct redisReply *reply);
/* A Sentinel has named this master, or has failed if `master` is NULL. */
void rk_redis_owner_note_sentinel(struct rk_redis *redis,
                                  const struct rk_redis_link *master);

/* cluster_identity.c */
/* Whether a response to CLUSTER SLOTS shares a node with the accepted map. */
bool rk_redis_map_is_related(const struct rk_redis *redis, const struct redisReply *map);
/* Whether the guide may use this map. If not, it starts to read the map's owner, and then
 * asks for the map again or moves to another server. */
bool rk_redis_map_admit(struct rk_redis_link *guide, const struct redisReply *map);
/* Takes the guide's reply to CALL_OWNER. */
void rk_redis_map_owner_read(struct rk_redis_link *guide, const struct redisReply *reply);
/* Starts an attempt of the guide. True: it has set the guide's address. */
bool rk_redis_map_detour(struct rk_redis_link *guide);

/* --- The owner check
 *
 * An address can pass to another server, as when Kubernetes reuses the IP address of a
 * pod. A new data or pub/sub connection therefore carries only a check, until that has
 * passed. The *owner* is the Rukun cluster that `rukun:meta` names.
 *
 * Deployment | A connection passes if:
 * - Single server | The server has this owner, or none.
 * - Sentinel | The master has this owner. Without an owner, it must have the address of
 *   the last accepted master, or be accepted as empty.
 * - Cluster | The server's slot map shares a node ID with the last accepted map.
 *
 * Unless its durability is `unchecked`, a node accepts no Redis without an owner once
 * `redis.record` in its data directory shows that the cluster has had one. A node that
 * was added after the bootstrap never accepts one.
 *
 * If a slot map shares no node ID with the last one, the node reads `rukun:meta` or a
 * copy from that Cluster. It accepts the map if it has this owner, or accepts it as
 * empty.
 *
 * A master or Cluster without an owner is accepted as empty when all of these hold:
 *
 * - The node has tried every Sentinel or Cluster address that it knows. None has led to
 *   the former deployment, or to a different one without an owner.
 * - That has lasted for 10 s, unless the node has accepted no deployment since it
 *   started.
 * - For a Cluster, an address in the URL leads to it.
 *
 * See also the design decision (docs/internals/decisions/redis.md). */

#endif
