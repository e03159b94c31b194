/* What is said first on a new connection: who we are, and who are you. */
#include "redis/client/redis_internal.h"

#include <stdio.h>
#include <stdlib.h>

/* Before that a script that has asked for the time may not write. */
enum { OLDEST_REDIS = 5 };

static bool say_auth(struct rk_redis_link *link)
{
    const struct rk_redis_url *url = link->redis->url;
    bool is_sentinel = link->role == &rk_redis_sentinel_role;
    const char *user = is_sentinel ? url->sentinel_user : url->user;
    const char *password = is_sentinel ? url->sentinel_password : url->password;
    if (user[0] != '\0')
        return rk_redis_link_say(link, CALL_AUTH, 3,
                                 (const char *const[]){"AUTH", user, password});
    return password[0] == '\0' ||
           rk_redis_link_say(link, CALL_AUTH, 2, (const char *const[]){"AUTH", password});
}

bool rk_redis_greet(struct rk_redis_link *link)
{
    struct rk_redis *redis = link->redis;
    char db[16];
    bool is_checked = rk_redis_owner_is_checked(link);
    bool is_said = say_auth(link);
    link->kind = redis->url->kind;
    link->headroom = (struct rk_redis_headroom){.is_reading = false};
    link->server.run_id[0] = link->server.fsync[0] = '\0';
    link->server.hides_maxmemory = true;
    rk_redis_link_address(link->server.address, sizeof(link->server.address), link);
    if (is_said && !link->role->is_data &&
        (link == redis->guide || rk_redis_has_partner(link)))
        is_said = rk_redis_link_say(link, CALL_MODE, 1, (const char *const[]){"INFO"});
    /* Before SELECT, which a Cluster and a Sentinel reject less helpfully. */
    if (is_said && link->role->is_data) is_said = rk_redis_greet_again(link);
    if (is_said && (link->role->is_data || is_checked) && redis->url->db != 0) {
        (void)snprintf(db, sizeof(db), "%u", redis->url->db);
        is_said =
            rk_redis_link_say(link, CALL_SELECT, 2, (const char *const[]){"SELECT", db});
    }
    if (is_said && link->role->is_data)
        is_said = rk_redis_link_say(link, CALL_ROLE, 1, (const char *const[]){"ROLE"});
    if (is_said && is_checked) is_said = rk_redis_owner_ask(link);
    /* The last one: its answer, whatever it is, ends the greeting. */
    const char *name = redis->client_name != NULL ? redis->client_name : "";
    return is_said && rk_redis_link_say(link, CALL_NAME, 3,
                                        (const char *const[]){"CLIENT", "SETNAME", name});
}

bool rk_redis_greet_again(struct rk_redis_link *link)
{
    const struct rk_redis *redis = link->redis;
    bool needs_timeout =
        rk_redis_is_cluster(redis) && redis->url->wait == RK_REDIS_WAIT_ALL;
    /* Before Redis 7.0, CONFIG GET takes only one pattern. */
    return rk_redis_link_say(link, CALL_INFO, 1, (const char *const[]){"INFO"}) &&
           rk_redis_link_say(link, CALL_FSYNC, 3,
                             (const char *const[]){"CONFIG", "GET", "*append*"}) &&
           (!needs_timeout ||
            rk_redis_link_say(
                link, CALL_NODE_TIMEOUT, 3,
                (const char *const[]){"CONFIG", "GET", "cluster-node-timeout"}));
}

/* Valkey 8 renamed the field. */
static enum rk_redis_kind kind_of(struct rk_slice info)
{
    struct rk_slice mode = rk_redis_info_field(info, "redis_mode");
    if (mode.size == 0) mode = rk_redis_info_field(info, "server_mode");
    if (rk_slice_is_equal(mode, RK_SLICE_LITERAL("cluster"))) return RK_REDIS_CLUSTER;
    return rk_slice_is_equal(mode, RK_SLICE_LITERAL("sentinel")) ? RK_REDIS_SENTINEL
                                                                 : RK_REDIS_SINGLE;
}

void rk_redis_advise_url(char out[RK_REDIS_TEXT_MAX], const struct rk_redis_link *link,
                         enum rk_redis_kind kind)
{
    static const char *const names[] = {[RK_REDIS_SINGLE] = "a single Redis server",
                                        [RK_REDIS_SENTINEL] = "a Sentinel",
                                        [RK_REDIS_CLUSTER] = "a Redis Cluster node"};
    struct rk_redis_url right = *link->redis->url;
    right.kind = kind;
    right.master = "MASTER-NAME";
    if (kind == RK_REDIS_CLUSTER) right.db = 0;
    right.addresses[0] = (struct rk_redis_address){link->host, link->port};
    right.address_count = 1;
    size_t size = (size_t)snprintf(
        out, RK_REDIS_TEXT_MAX, "the server is %s; the URL must begin with ", names[kind]);
    rk_redis_url_print(out + size, RK_REDIS_TEXT_MAX - size, &right);
}

static void reject_kind(struct rk_redis_link *link, enum rk_redis_kind kind)
{
    char text[RK_REDIS_TEXT_MAX];
    rk_redis_advise_url(text, link, kind);
    link->is_denied = true;
    rk_redis_link_fail(link, "%s", text);
}

/* Some proxies serve a slot map but report another mode, so the mode alone rejects none. */
void rk_redis_guide_fail(struct rk_redis_link *link, const char *error)
{
    if (link->kind != link->redis->url->kind)
        reject_kind(link, link->kind);
    else
        rk_redis_link_fail(link, "%.200s", error);
}

static bool is_set(struct rk_slice info, const char *name)
{
    return rk_slice_is_equal(rk_redis_info_field(info, name), RK_SLICE_LITERAL("1"));
}

/* The append-only file is incomplete until the first rewrite after it was turned on, or
 * after a replica's full synchronization. INFO reports that rewrite like any other, so a
 * rewrite is harmless only if the node has seen this master without one. A promotion
 * changes the replication ID, unlike the run ID. On a connection that stays up, only a
 * master's first replica changes it. */
static void take_aof(struct rk_redis_link *link, struct rk_slice info)
{
    struct rk_redis_server *server = &link->server;
    struct rk_slice replid = rk_redis_info_field(info, "master_replid");
    bool is_rewriting =
        is_set(info, "aof_rewrite_in_progress") || is_set(info, "aof_rewrite_scheduled");
    bool was_complete =
        link->state == LINK_UP
            ? server->is_aof && !server->is_aof_incomplete
            : rk_slice_is_equal(replid, rk_slice_of_string(link->durable_replid));
    server->is_aof = is_set(info, "aof_enabled");
    server->is_aof_incomplete = is_rewriting && !was_complete;
    bool is_durable = server->is_aof && !server->is_aof_incomplete && !link->is_replica;
    (void)snprintf(link->durable_replid, sizeof(link->durable_replid), "%.*s",
                   is_durable ? (int)replid.size : 0, (const char *)replid.data);
}

static void take_mode(struct rk_redis_link *link, const struct redisReply *reply)
{
    bool is_replica, is_loading;
    if (!rk_redis_is_text(reply)) return;
    link->kind = kind_of(rk_redis_text(reply));
    rk_redis_read_info(&link->server, rk_redis_text(reply), &is_replica, &is_loading);
}

static void take_info(struct rk_redis_link *link, const struct redisReply *reply)
{
    bool is_loading = false;
    struct rk_redis_server *server = &link->server;
    if (!rk_redis_is_text(reply)) return;
    rk_redis_read_info(server, rk_redis_text(reply), &link->is_replica, &is_loading);
    rk_redis_headroom_read_info(link, rk_redis_text(reply));
    rk_redis_replicas_read_info(link, rk_redis_text(reply));
    take_aof(link, rk_redis_text(reply));
    enum rk_redis_kind kind = kind_of(rk_redis_text(reply));
    if (is_loading) {
        rk_redis_link_fail(link, "LOADING: Redis is loading its dataset");
    } else if (!server->is_valkey && server->version[0] != '\0' &&
               strtoul(server->version, NULL, 10) < OLDEST_REDIS) {
        link->is_denied = true;
        rk_redis_link_fail(link, "Redis %s is too old: %d.0 or newer is required",
                           server->version, OLDEST_REDIS);
    } else if (kind != RK_REDIS_SINGLE && kind != link->redis->url->kind) {
        reject_kind(link, kind);
    }
}

/* What a server says while it loads, runs a script or has too many clients passes by
 * itself. */
static bool needs_person(struct rk_slice text)
{
    static const char *const words[] = {"NOAUTH", "WRONGPASS", "NOPERM", "DENIED", "ERR"};
    if (rk_slice_has_prefix(text, RK_SLICE_LITERAL("ERR max number of clients")))
        return false;
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (rk_slice_has_prefix(text, rk_slice_of_string(words[i]))) return true;
    return false;
}

static bool is_yes(struct rk_slice word)
{
    return rk_slice_is_equal(word, RK_SLICE_LITERAL("yes"));
}

static void take_fsync(struct rk_redis_link *link, const struct redisReply *reply)
{
    struct rk_redis_server *server = &link->server;
    struct rk_slice word = rk_redis_field(reply, "appendfsync");
    /* Any other error passes, as while a script runs for long. */
    if (reply->type == REDIS_REPLY_ERROR && !needs_person(rk_redis_text(reply))) return;
    if (word.size >= sizeof(server->fsync)) word = RK_SLICE_EMPTY;
    if (word.size > 0) memcpy(server->fsync, word.data, word.size);
    server->fsync[word.size] = '\0';
    server->skips_fsync_in_rewrite =
        is_yes(rk_redis_field(reply, "no-appendfsync-on-rewrite"));
    if (server->run_id[0] == '\0') /* it allows no INFO */
        server->is_aof = is_yes(rk_redis_field(reply, "appendonly"));
}

static void take_node_timeout(struct rk_redis_link *link, const struct redisReply *reply)
{
    struct rk_slice digits = rk_redis_field(reply, "cluster-node-timeout");
    if (digits.size != 0) /* it ends with NUL */
        link->replicas.node_timeout_ms =
            (uint32_t)strtoul((const char *)digits.data, NULL, 10);
}

/* While it serves: who it is and whose data it follows stay as they were found, since they
 * are compared with what they were at the last connection. */
static void take_facts(struct rk_redis_link *link, const struct rk_redis_call *call,
                       const struct redisReply *reply)
{
    struct rk_redis_server fresh = {.policy = ""};
    bool is_loading;
    if (call->kind == CALL_FSYNC) {
        take_fsync(link, reply);
        if (rk_redis_link_judge(link)) rk_redis_drain_queue(link->redis);
        rk_redis_note_facts(link->redis);
        return;
    }
    if (call->kind == CALL_NODE_TIMEOUT) {
        take_node_timeout(link, reply);
        return;
    }
    if (call->kind == CALL_MEMORY) {
        rk_redis_headroom_read(link, reply);
        return;
    }
    /* An error says that it cannot tell now, as while a script runs for long. */
    if (!rk_redis_is_text(reply)) return;
    rk_redis_read_info(&fresh, rk_redis_text(reply), &link->is_replica, &is_loading);
    memcpy(link->server.policy, fresh.policy, sizeof(fresh.policy));
    rk_redis_headroom_read_info(link, rk_redis_text(reply));
    link->headroom.read_us = rk_redis_now();
    link->server.key_count = fresh.key_count;
    link->server.replicas = fresh.replicas;
    take_aof(link, rk_redis_text(reply));
    if (rk_redis_link_judge(link)) rk_redis_drain_queue(link->redis);
    if (link->is_replica) rk_redis_master_demoted(link);
}

static void take_role(struct rk_redis_link *link, const struct redisReply *reply)
{
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements == 0 ||
        !rk_redis_is_text(reply->element[0]))
        return;
    link->is_replica =
        !rk_slice_is_equal(rk_redis_text(reply->element[0]), RK_SLICE_LITERAL("master"));
}

/* Users who may not ask INFO or CLIENT can do without, and so can old servers. Without
 * CONFIG, impairment.c decides. */
static bool is_bearable(const struct rk_redis_call *call, struct rk_slice text)
{
    if (call->kind == CALL_FSYNC || call->kind == CALL_NODE_TIMEOUT ||
        call->kind == CALL_MODE)
        return true;
    if (call->kind == CALL_AUTH || call->kind == CALL_SELECT) return false;
    return rk_slice_has_prefix(text, RK_SLICE_LITERAL("NOPERM")) ||
           rk_slice_has_prefix(text, RK_SLICE_LITERAL("ERR unknown"));
}

static void fail_auth(struct rk_redis_link *link, const char *error)
{
    const struct rk_redis_url *url = link->redis->url;
    /* The error for an unknown command quotes its arguments. */
    if (strncmp(error, "ERR unknown", 11) == 0)
        rk_redis_link_fail(link, "the server has no AUTH command; remove the password");
    else if (link->role != &rk_redis_sentinel_role && url->password[0] == '\0')
        rk_redis_link_fail(link,
                           "%.140s (the URL has a user but no password; write a password "
                           "alone as :PASSWORD@HOST)",
                           error);
    else
        rk_redis_link_fail(link, "%.200s", error);
}

void rk_redis_greeted(struct rk_redis_link *link, const struct rk_redis_call *call,
                      const struct redisReply *reply)
{
    uint64_t epoch = link->epoch;
    if (link->state == LINK_UP) {
        take_facts(link, call, reply);
        return;
    }
    if (reply->type == REDIS_REPLY_ERROR) {
        struct rk_slice text = rk_redis_text(reply);
        if (!is_bearable(call, text)) {
            /* Only a person mends a wrong password or database: no haste, but loud. */
            link->is_denied = needs_person(text);
            if (call->kind == CALL_AUTH)
                fail_auth(link, reply->str);
            else
                rk_redis_link_fail(link, "%.200s", reply->str);
            return;
        }
    } else if (call->kind == CALL_MODE) {
        take_mode(link, reply);
    } else if (call->kind == CALL_INFO) {
        take_info(link, reply);
    } else if (call->kind == CALL_FSYNC) {
        take_fsync(link, reply);
    } else if (call->kind == CALL_NODE_TIMEOUT) {
        take_node_timeout(link, reply);
    } else if (call->kind == CALL_ROLE) {
        take_role(link, reply);
    }
    if (call->kind == CALL_NAME && link->epoch == epoch) rk_redis_link_is_up(link);
}
