/* The guide of a Sentinel group: asks the Sentinels in turn which server is the master, and
 * listens for +switch-master. What it says is checked against the server's own role. */
#include "redis/client/redis_internal.h"

#include "base/assert.h"

#include <stdio.h>
#include <stdlib.h>

enum { ASK_AGAIN_US = 250000 };

static bool is_address(const char *host, uint16_t port,
                       const struct rk_redis_sentinel *sentinel)
{
    return port == sentinel->port && strcmp(host, sentinel->host) == 0;
}

/* Returns 0 if the two texts are not a usable address. */
static uint16_t port_of(struct rk_slice host, struct rk_slice port_text)
{
    char digits[8] = "";
    if (port_text.size < sizeof(digits) && port_text.size > 0)
        memcpy(digits, port_text.data, port_text.size);
    unsigned long port = strtoul(digits, NULL, 10);
    if (host.size == 0 || host.size > RK_REDIS_HOST_MAX || port > UINT16_MAX ||
        memchr(host.data, '\0', host.size) != NULL)
        return 0;
    return (uint16_t)port;
}

/* In a full table, it replaces a Sentinel that has failed, or else a random one. */
static void discover(struct rk_redis *redis, struct rk_slice host, struct rk_slice port)
{
    const struct rk_redis_url *url = redis->url;
    struct rk_redis_sentinel found = {.port = port_of(host, port)};
    uint64_t at = rk_random_below(&redis->random, RK_REDIS_ADDRESSES_MAX);
    if (found.port == 0) return;
    memcpy(found.host, host.data, host.size);
    for (uint32_t i = 0; i < url->address_count; i++)
        if (is_address(url->addresses[i].host, url->addresses[i].port, &found)) return;
    for (uint32_t i = 0; i < redis->sentinel_count; i++) {
        if (is_address(found.host, found.port, &redis->sentinels[i])) return;
        if (redis->sentinels[i].has_failed) at = i;
    }
    if (redis->sentinel_count < RK_REDIS_ADDRESSES_MAX) at = redis->sentinel_count++;
    redis->sentinels[at] = found;
}

/* An error is ignored, because the Sentinel user may lack this permission. */
void rk_redis_sentinels_read(struct rk_redis *redis, const struct redisReply *reply)
{
    if (reply->type != REDIS_REPLY_ARRAY) return;
    redis->sentinel_total = (uint32_t)reply->elements + 1;
    for (size_t i = 0; i < reply->elements; i++)
        discover(redis, rk_redis_field(reply->element[i], "ip"),
                 rk_redis_field(reply->element[i], "port"));
}

void rk_redis_sentinel_replicas_read(struct rk_redis_link *link,
                                     const struct redisReply *reply)
{
    rk_redis_replicas_read_sentinel(link, reply);
    rk_redis_wait_recount(link->redis->nodes[0]);
}

/* Returns whether the link leads to a discovered Sentinel. */
static bool note_result(struct rk_redis_link *link, bool has_failed)
{
    struct rk_redis *redis = link->redis;
    redis->guide_failures = has_failed ? redis->guide_failures + 1 : 0;
    for (uint32_t i = 0; i < redis->sentinel_count; i++) {
        if (!is_address(link->host, link->port, &redis->sentinels[i])) continue;
        redis->sentinels[i].has_failed = has_failed;
        return true;
    }
    return false;
}

/* An announced address may be unusable from here, because of NAT or its certificate. After
 * a failure, it is therefore skipped while other Sentinels respond. */
static bool aim(struct rk_redis_link *link)
{
    struct rk_redis *redis = link->redis;
    uint32_t listed = redis->url->address_count, at;
    do {
        at = redis->guide_at++ % (listed + redis->sentinel_count);
    } while (at >= listed && redis->sentinels[at - listed].has_failed &&
             redis->guide_failures < listed);
    (void)snprintf(link->host, sizeof(link->host), "%s",
                   at < listed ? redis->url->addresses[at].host
                               : redis->sentinels[at - listed].host);
    link->port =
        at < listed ? redis->url->addresses[at].port : redis->sentinels[at - listed].port;
    return true;
}

/* All in one write, so that no switch falls between the answer and the subscription. */
static void up(struct rk_redis_link *link)
{
    const char *master = link->redis->url->master;
    link->is_pushing = true;
    if (!rk_redis_link_say(
            link, CALL_GUIDE, 3,
            (const char *const[]){"SENTINEL", "get-master-addr-by-name", master}) ||
        !rk_redis_link_say(link, CALL_SENTINELS, 3,
                           (const char *const[]){"SENTINEL", "sentinels", master}) ||
        (link->redis->url->wait == RK_REDIS_WAIT_ALL &&
         !rk_redis_link_say(link, CALL_REPLICAS, 3,
                            (const char *const[]){"SENTINEL", "replicas", master})) ||
        !rk_redis_link_shout(link, 2,
                             (const char *const[]){"SUBSCRIBE", "+switch-master"}) ||
        !rk_redis_link_shout(link, 2, (const char *const[]){"SUBSCRIBE", "+sentinel"}))
        rk_redis_link_fail(link, "out of memory");
}

static void down(struct rk_redis_link *link, bool was_up)
{
    (void)was_up; /* the next attempt goes to the next Sentinel */
    rk_redis_owner_note_sentinel(link->redis, NULL);
    if (note_result(link, true)) rk_redis_link_start(link, ASK_AGAIN_US);
}

static void take_master(struct rk_redis_link *guide, struct rk_slice host,
                        struct rk_slice port_text)
{
    struct rk_redis *redis = guide->redis;
    struct rk_redis_link *master = redis->nodes[0];
    unsigned long port = port_of(host, port_text);
    if (port == 0) {
        rk_redis_link_fail(guide, "Sentinel returned no usable master address");
        return;
    }
    redis->guided_us = rk_redis_now();
    (void)note_result(guide, false);
    bool is_same = strlen(master->host) == host.size && master->port == port &&
                   memcmp(master->host, host.data, host.size) == 0;
    if (is_same) {
        rk_redis_owner_note_sentinel(redis, master);
        /* Where a person must mend something, that link's own pauses hold. */
        if (!master->is_denied) rk_redis_link_start(master, ASK_AGAIN_US);
        return;
    }
    bool is_first = master->host[0] == '\0';
    if (!is_first) {
        redis->stats.failovers++;
        rk_redis_log(redis, RK_REDIS_WARN, "Sentinel reports a new master: %.*s:%lu",
                     (int)host.size, (const char *)host.data, port);
        rk_redis_link_stop(master, "another server became the master");
        rk_redis_note_state(redis);
    }
    memcpy(master->host, host.data, host.size);
    master->host[host.size] = '\0';
    master->port = (uint16_t)port;
    master->replicas = (struct rk_redis_replicas){.counted_count = 0};
    rk_redis_owner_note_sentinel(redis, master);
    rk_redis_link_start(master, 0);
    rk_redis_pubsub_move(redis, "another server became the master");
}

static void reply(struct rk_redis_link *link, const struct redisReply *answer)
{
    if (answer->type == REDIS_REPLY_ERROR)
        rk_redis_guide_fail(link, answer->str);
    else if (answer->type != REDIS_REPLY_ARRAY || answer->elements != 2 ||
             !rk_redis_is_text(answer->element[0]) || !rk_redis_is_text(answer->element[1]))
        rk_redis_link_fail(link,
                           "Sentinel has no master named %.100s; check the path of the URL",
                           link->redis->url->master);
    else
        take_master(link, rk_redis_text(answer->element[0]),
                    rk_redis_text(answer->element[1]));
}

/* +switch-master is "name old-host old-port host port", and +sentinel is
 * "sentinel id host port @ name ...". Only the first subscription is required. */
static void push(struct rk_redis_link *link, const struct redisReply *answer)
{
    if (link->confirmed++ == 0 && answer->type == REDIS_REPLY_ERROR) {
        rk_redis_link_fail(link, "%.200s", answer->str);
        return;
    }
    if (answer->type != REDIS_REPLY_ARRAY || answer->elements != 3 ||
        !rk_redis_is_text(answer->element[0]) || !rk_redis_is_text(answer->element[2]) ||
        !rk_slice_is_equal(rk_redis_text(answer->element[0]), RK_SLICE_LITERAL("message")))
        return;
    struct rk_slice text = rk_redis_text(answer->element[2]);
    struct rk_slice words[6] = {{0}};
    size_t count = 0;
    for (size_t at = 0, from = 0; at <= text.size && count < 6; at++) {
        if (at < text.size && text.data[at] != ' ') continue;
        words[count++] = rk_slice_of(text.data + from, at - from);
        from = at + 1;
    }
    struct rk_slice name = rk_slice_of_string(link->redis->url->master);
    if (count == 6 && rk_slice_is_equal(words[5], name))
        discover(link->redis, words[2], words[3]);
    if (count == 5 && rk_slice_is_equal(words[0], name))
        take_master(link, words[3], words[4]);
}

/* A Sentinel that listens for messages answers nothing else: the next one is asked. */
static void ask(struct rk_redis_link *link)
{
    rk_redis_link_stop(link, "trying the next server");
    rk_redis_link_start(link, 0);
}

const struct link_role rk_redis_sentinel_role = {
    .name = "Sentinel",
    .ask_again_us = ASK_AGAIN_US,
    .aim = aim,
    .up = up,
    .down = down,
    .reply = reply,
    .push = push,
    .ask = ask,
};
