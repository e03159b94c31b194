/* Keeps each shard channel subscribed on the master of its slot, through one listener
 * connection per master. Redis ends the subscription when the slot moves, which makes the
 * node read the slot map and subscribe at the new master. */
#include "redis/client/channels.h"

#include "base/assert.h"
#include "redis/client/redis_internal.h"

#include <stdio.h>

enum {
    SLOT_STEP = RK_REDIS_SLOTS / CHANNEL_SLOTS,
    BROADCAST_US = 2 * SECOND_US,
    NAMES_MAX = 4, /* subscriptions with shard channels */
};

static struct rk_redis_subscription *subscription_of(struct rk_list *link)
{
    return RK_CONTAINER(link, struct rk_redis_subscription, link);
}

static const char *name_of(char out[RK_REDIS_CHANNEL_SIZE], const struct rk_redis *redis,
                           const char *channel, uint32_t at)
{
    (void)snprintf(out, RK_REDIS_CHANNEL_SIZE, "%s:{%u}", channel,
                   redis->tags[(size_t)at * SLOT_STEP]);
    return out;
}

static void report_gap(struct rk_redis *redis)
{
    rk_list_each (at, &redis->subscriptions) {
        const struct rk_redis_subscription *subscription = subscription_of(at);
        if (subscription->gap != NULL) subscription->gap(subscription->context);
    }
}

/* --- subscribing ---------------------------------------------------------------------- */

/* Without memory, the next slot map tries again. */
static void subscribe(struct rk_redis_link *listener, uint32_t at)
{
    struct rk_redis *redis = listener->redis;
    char names[NAMES_MAX][RK_REDIS_CHANNEL_SIZE];
    const char *args[1 + NAMES_MAX] = {"SSUBSCRIBE"};
    uint32_t count = 0;
    rk_list_each (link, &redis->subscriptions) {
        RK_ASSERT(count < NAMES_MAX);
        args[1 + count] = name_of(names[count], redis, subscription_of(link)->channel, at);
        count++;
    }
    if (count != 0 && rk_redis_link_shout(listener, 1 + count, args))
        redis->channels[at].listener = listener;
}

/* A listener is complete while all channels that the map gives its master are confirmed.
 * Messages may have been lost whenever that changes. */
static void check_complete(struct rk_redis *redis)
{
    bool has_gap = false;
    for (uint32_t i = 0; i < redis->node_count; i++) {
        struct rk_redis_link *master = redis->nodes[i];
        bool is_heard = true;
        for (uint32_t at = 0; at < CHANNEL_SLOTS && is_heard; at++)
            is_heard = redis->slots[(size_t)at * SLOT_STEP] != master ||
                       (redis->channels[at].is_confirmed &&
                        redis->channels[at].listener == master->listener);
        has_gap |= is_heard != master->is_heard;
        master->is_heard = is_heard;
    }
    if (has_gap) report_gap(redis);
}

static void listener_new(struct rk_redis_link *master)
{
    master->listener = rk_redis_link_new(master->redis, &rk_redis_listener_role);
    if (master->listener == NULL) return;
    memcpy(master->listener->host, master->host, sizeof(master->host));
    master->listener->port = master->port;
    rk_redis_link_start(master->listener, 0);
}

/* A listener that was rejected asks for one channel only, to see if that has changed. */
void rk_redis_channels_follow(struct rk_redis *redis)
{
    if (!redis->has_channels) return;
    for (uint32_t i = 0; i < redis->node_count; i++)
        redis->nodes[i]->channel = CHANNEL_SLOTS;
    for (uint32_t at = 0; at < CHANNEL_SLOTS; at++) {
        struct rk_redis_link *master = redis->slots[(size_t)at * SLOT_STEP];
        if (master == NULL) continue;
        if (master->channel == CHANNEL_SLOTS) master->channel = at;
        if (master->listener == NULL) listener_new(master);
        struct rk_redis_link *listener = master->listener;
        if (redis->channels[at].listener == listener) continue;
        redis->channels[at] = (struct rk_redis_channel){NULL, false};
        if (listener != NULL && listener->state == LINK_UP &&
            (!listener->is_rejected || master->channel == at))
            subscribe(listener, at);
    }
    check_complete(redis);
}

static void forget_channels(struct rk_redis_link *listener)
{
    struct rk_redis *redis = listener->redis;
    for (uint32_t at = 0; at < CHANNEL_SLOTS; at++)
        if (redis->channels[at].listener == listener)
            redis->channels[at] = (struct rk_redis_channel){NULL, false};
}

void rk_redis_channels_drop(struct rk_redis_link *master)
{
    struct rk_redis_link *listener = master->listener;
    if (listener == NULL) return;
    master->listener = NULL;
    forget_channels(listener);
    listener->is_doomed = true;
    rk_list_push_back(&master->redis->leaving, &listener->in_doomed);
    rk_redis_link_leave(listener, "the server is no longer a master in the Redis Cluster");
}

/* --- the listener --------------------------------------------------------------------- */

static bool aim(struct rk_redis_link *listener)
{
    return listener->host[0] != '\0';
}

static void up(struct rk_redis_link *listener)
{
    listener->is_pushing = true;
    listener->tap_count = 0;
    rk_redis_channels_follow(listener->redis);
}

static void down(struct rk_redis_link *listener, bool was_up)
{
    if (!was_up) return;
    forget_channels(listener);
    check_complete(listener->redis);
    rk_redis_ask_guide(listener->redis);
}

/* The listener's channel in that slot, or NULL. */
static struct rk_redis_channel *channel_in(struct rk_redis_link *listener, uint32_t slot)
{
    struct rk_redis_channel *channel = &listener->redis->channels[slot / SLOT_STEP];
    return slot % SLOT_STEP == 0 && channel->listener == listener ? channel : NULL;
}

static void on_moved(struct rk_redis_link *listener, uint32_t slot)
{
    struct rk_redis_channel *channel = channel_in(listener, slot);
    if (channel == NULL) return;
    *channel = (struct rk_redis_channel){NULL, false};
    check_complete(listener->redis);
    rk_redis_ask_guide(listener->redis);
}

static void on_confirmed(struct rk_redis_link *listener, uint32_t slot)
{
    struct rk_redis_channel *channel = channel_in(listener, slot);
    if (channel == NULL || channel->is_confirmed) return;
    channel->is_confirmed = listener->redis->was_confirmed = true;
    if (listener->is_rejected) {
        listener->is_rejected = false;
        rk_redis_channels_follow(listener->redis);
    }
    check_complete(listener->redis);
}

static void on_error(struct rk_redis_link *listener, const struct redisReply *reply)
{
    struct rk_redis *redis = listener->redis;
    char host[RK_REDIS_HOST_MAX + 1];
    enum rk_status status;
    uint32_t slot;
    uint16_t port;
    enum rk_redis_verdict verdict = rk_redis_judge(rk_redis_text(reply), &status);
    if (verdict == RK_REDIS_MOVED &&
        rk_redis_read_redirect(rk_redis_text(reply), &slot, host, &port) == RK_OK) {
        on_moved(listener, slot);
        return;
    }
    if (verdict != RK_REDIS_ANSWER) {
        rk_redis_link_fail(listener, "%.200s", reply->str);
        return;
    }
    forget_channels(listener);
    listener->tap_count = 0;
    if (listener->is_rejected) return;
    if (rk_redis_channels_are_sharded(redis) || !redis->has_logged_broadcast)
        rk_redis_log(redis, RK_REDIS_WARN,
                     "notifications are broadcast to all Redis servers, because SSUBSCRIBE "
                     "needs Redis 7.0 and a permission: %.120s",
                     reply->str);
    listener->is_rejected = redis->has_logged_broadcast = true;
    check_complete(redis);
}

/* 0 if its server is no longer a master. */
static uint32_t master_of(const struct rk_redis_link *listener)
{
    uint32_t number = listener->redis->node_count;
    while (number > 0 && listener->redis->nodes[number - 1]->listener != listener)
        number--;
    return number;
}

static void on_tapped(struct rk_redis_link *listener, struct rk_slice payload)
{
    struct rk_redis_subscription *subscription = listener->redis->tapped;
    if (subscription == NULL) return;
    subscription->master = master_of(listener);
    subscription->tap(subscription->context, payload);
}

static void on_message(struct rk_redis_link *listener, struct rk_slice name,
                       struct rk_slice payload)
{
    struct rk_redis *redis = listener->redis;
    rk_list_each (at, &redis->subscriptions) {
        struct rk_redis_subscription *subscription = subscription_of(at);
        const struct rk_slice channel = rk_slice_of_string(subscription->channel);
        if (name.size <= channel.size || !rk_slice_has_prefix(name, channel) ||
            name.data[channel.size] != ':')
            continue;
        redis->stats.messages++;
        subscription->master = master_of(listener);
        subscription->message(subscription->context, payload);
        return;
    }
}

static void push(struct rk_redis_link *listener, const struct redisReply *reply)
{
    if (reply->type == REDIS_REPLY_ERROR) {
        on_error(listener, reply);
        return;
    }
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements < 3) return; /* PONG */
    const struct rk_slice kind = rk_redis_text(reply->element[0]);
    const struct rk_slice name = rk_redis_text(reply->element[1]);
    if (rk_slice_is_equal(kind, RK_SLICE_LITERAL("smessage")))
        on_message(listener, name, rk_redis_text(reply->element[2]));
    else if (rk_slice_is_equal(kind, RK_SLICE_LITERAL("message")))
        on_tapped(listener, rk_redis_text(reply->element[2]));
    else if (rk_slice_is_equal(kind, RK_SLICE_LITERAL("subscribe")))
        listener->tap_count -= listener->tap_count != 0;
    else if (rk_slice_is_equal(kind, RK_SLICE_LITERAL("ssubscribe")))
        on_confirmed(listener, rk_redis_slot(name));
    else if (rk_slice_is_equal(kind, RK_SLICE_LITERAL("sunsubscribe")))
        on_moved(listener, rk_redis_slot(name));
}

const struct link_role rk_redis_listener_role = {
    .name = "shard channel server",
    .aim = aim,
    .up = up,
    .down = down,
    .reply = push,
    .push = push,
};

/* --- the plain channel at each master ---------------------------------------------------
 */

bool rk_redis_hears_all(const struct rk_redis *redis)
{
    for (uint32_t i = 0; i < redis->node_count; i++) {
        const struct rk_redis_link *master = redis->nodes[i];
        if (master->listener == NULL || master->channel == CHANNEL_SLOTS ||
            !master->is_heard)
            return false;
    }
    return rk_redis_channels_are_sharded(redis);
}

bool rk_redis_channels_tap(struct rk_redis *redis,
                           struct rk_redis_subscription *subscription)
{
    if (!rk_redis_is_cluster(redis) || subscription == redis->tapped) return true;
    RK_ASSERT(subscription == NULL || (redis->tapped == NULL && rk_redis_hears_all(redis)));
    const char *const args[] = {
        subscription != NULL ? "SUBSCRIBE" : "UNSUBSCRIBE",
        (subscription != NULL ? subscription : redis->tapped)->channel};
    redis->tapped = subscription;
    for (uint32_t i = 0; i < redis->node_count; i++) {
        struct rk_redis_link *listener = redis->nodes[i]->listener;
        if (listener == NULL || listener->state != LINK_UP) continue;
        if (!rk_redis_link_shout(listener, 2, args)) return false;
        listener->tap_count += subscription != NULL;
    }
    return true;
}

bool rk_redis_channels_are_tapped(const struct rk_redis *redis)
{
    for (uint32_t i = 0; i < redis->node_count; i++) {
        const struct rk_redis_link *listener = redis->nodes[i]->listener;
        if (listener != NULL && listener->tap_count != 0) return false;
    }
    return true;
}

/* --- publishing ----------------------------------------------------------------------- */

void rk_redis_channels_start(struct rk_redis *redis)
{
    if (redis->has_channels || !rk_redis_is_cluster(redis)) return;
    redis->has_channels = true;
    rk_redis_channels_follow(redis);
    if (redis->pubsub->state == LINK_UP) /* for its faster PINGs */
        rk_redis_wake_at(redis, &redis->pubsub->timer, rk_redis_now());
}

bool rk_redis_channels_are_sharded(const struct rk_redis *redis)
{
    for (uint32_t i = 0; i < redis->node_count; i++) {
        const struct rk_redis_link *listener = redis->nodes[i]->listener;
        if (listener != NULL && listener->is_rejected) return false;
    }
    return redis->was_confirmed;
}

void rk_redis_channels_broadcast(struct rk_redis *redis)
{
    redis->broadcast_us = rk_redis_now() + BROADCAST_US;
}

/* Only the plain channel tells whether another node depends on broadcasts. */
bool rk_redis_is_broadcasting(const struct rk_redis *redis)
{
    if (!rk_redis_is_cluster(redis)) return false;
    uint64_t now = rk_redis_now();
    return now < redis->broadcast_us || redis->pubsub->state != LINK_UP ||
           now < redis->pubsub->up_us + BROADCAST_US ||
           !rk_redis_channels_are_sharded(redis);
}

struct rk_slice rk_redis_channel_for(char out[RK_REDIS_CHANNEL_SIZE],
                                     const struct rk_redis *redis, const char *channel,
                                     struct rk_slice key)
{
    const struct rk_redis_link *master =
        redis->has_channels ? redis->slots[rk_redis_slot(key)] : NULL;
    if (master != NULL && master->channel != CHANNEL_SLOTS &&
        !rk_redis_is_broadcasting(redis))
        channel = name_of(out, redis, channel, master->channel);
    return rk_slice_of_string(channel);
}

bool rk_redis_hears(const struct rk_redis *redis, struct rk_slice key)
{
    if (!redis->has_channels) return true;
    const struct rk_redis_link *master = redis->slots[rk_redis_slot(key)];
    return (master != NULL && master->is_heard) || !rk_redis_channels_are_sharded(redis);
}
