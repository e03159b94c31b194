#include "redis/client/replicas.h"

#include "base/assert.h"
#include "base/hash.h"
#include "redis/client/redis_internal.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    RESPONSIVE_LAG_S = 1, /* a replica acknowledges once per second */
    SILENCE_MS = 5000,
    SAMPLE_GAP_US = SECOND_US / 2,
    STOCK_NODE_TIMEOUT_MS = 15000,
    STOCK_DOWN_AFTER_MS = 30000,
    /* The master's `lag` is in whole seconds, and Redis starts its own timeout later. */
    NODE_TIMEOUT_MARGIN_MS = 2000,
    LINE_SIZE = RK_REDIS_HOST_MAX + 128,
};

_Static_assert((OFFSET_SAMPLES_MAX - 1) * SAMPLE_GAP_US > SILENCE_MS * 1000,
               "the samples reach back far enough");

/* One line "slaveN:ip=...,port=...,state=...,offset=...,lag=..." of INFO. */
struct report {
    uint64_t id, offset, lag_s;
    bool is_online;
};

static uint64_t number_of(struct rk_slice text)
{
    char digits[24] = "";
    if (text.size == 0 || text.size >= sizeof(digits) || text.data[0] == '-') return 0;
    memcpy(digits, text.data, text.size);
    return strtoull(digits, NULL, 10);
}

static struct rk_slice value_of(const char *line, const char *name)
{
    const char *at = strstr(line, name);
    if (at == NULL) return RK_SLICE_EMPTY;
    at += strlen(name);
    return rk_slice_of(at, strcspn(at, ","));
}

static bool report_read(struct report *out, struct rk_slice info, uint32_t number)
{
    char name[16], line[LINE_SIZE];
    (void)snprintf(name, sizeof(name), "slave%u", number);
    struct rk_slice text = rk_redis_info_field(info, name);
    if (text.size == 0) return false;
    (void)snprintf(line, sizeof(line), "%.*s", (int)text.size, (const char *)text.data);
    *out = (struct report){
        .id = rk_hash_seeded(value_of(line, "ip="), number_of(value_of(line, ",port="))),
        .offset = number_of(value_of(line, ",offset=")),
        .lag_s = number_of(value_of(line, ",lag=")),
        .is_online =
            rk_slice_is_equal(value_of(line, ",state="), RK_SLICE_LITERAL("online")),
    };
    return true;
}

static uint64_t silence_limit_us(const struct rk_redis_link *master)
{
    uint64_t timeout_ms = master->replicas.node_timeout_ms;
    if (!rk_redis_is_cluster(master->redis)) return (uint64_t)SILENCE_MS * 1000;
    if (timeout_ms == 0) timeout_ms = STOCK_NODE_TIMEOUT_MS;
    return (timeout_ms + NODE_TIMEOUT_MARGIN_MS) * 1000;
}

static bool has_sentinels(const struct rk_redis_link *master)
{
    return master->redis->url->kind == RK_REDIS_SENTINEL;
}

static void uncount(struct rk_redis_replicas *replicas, uint32_t at)
{
    RK_ASSERT(at < replicas->counted_count);
    replicas->counted[at] = replicas->counted[--replicas->counted_count];
}

static void note_online(struct rk_redis_link *master, const struct report *report,
                        uint64_t now)
{
    struct rk_redis_replicas *replicas = &master->replicas;
    bool is_responsive = report->lag_s <= RESPONSIVE_LAG_S;
    uint32_t at = 0;
    replicas->responsive_count += is_responsive;
    while (at < replicas->counted_count && replicas->counted[at].id != report->id)
        at++;
    if (at == replicas->counted_count) {
        /* A master keeps listing a frozen replica that no longer counts. */
        if (at == REPLICAS_MAX || (has_sentinels(master) && !is_responsive)) return;
        replicas->counted[replicas->counted_count++] = (struct rk_redis_replica){
            .id = report->id, .down_after_ms = STOCK_DOWN_AFTER_MS};
    }
    struct rk_redis_replica *replica = &replicas->counted[at];
    replica->heard_us =
        report->lag_s < now / SECOND_US ? now - report->lag_s * SECOND_US : 0;
    replica->is_responsive = is_responsive;
    if (is_responsive) replica->voter_count = 0;
}

uint32_t rk_redis_replicas_required(const struct rk_redis_link *master)
{
    const struct rk_redis_replicas *replicas = &master->replicas;
    uint32_t count = replicas->counted_count;
    if (master->redis->url->wait != RK_REDIS_WAIT_ALL) return master->redis->url->wait;
    if (replicas->responsive_count > count) count = replicas->responsive_count;
    return replicas->linked_count > count ? replicas->linked_count : count;
}

/* Records the master's offset, and returns the one that it had SILENCE_MS ago, or 0. */
static uint64_t offset_sample(struct rk_redis_replicas *replicas, uint64_t offset,
                              uint64_t now)
{
    struct rk_redis_offset_sample *samples = replicas->samples;
    if (offset < samples[0].offset) /* it has restarted */
        memset(samples, 0, sizeof(replicas->samples));
    if (now - samples[0].at_us >= SAMPLE_GAP_US) {
        memmove(samples + 1, samples, sizeof(replicas->samples) - sizeof(*samples));
        samples[0] = (struct rk_redis_offset_sample){now, offset};
    }
    for (uint32_t i = 0; i < OFFSET_SAMPLES_MAX; i++)
        if (now - samples[i].at_us >= (uint64_t)SILENCE_MS * 1000) return samples[i].offset;
    return 0;
}

void rk_redis_replicas_read_info(struct rk_redis_link *master, struct rk_slice info)
{
    struct rk_redis_replicas *replicas = &master->replicas;
    uint64_t offset = number_of(rk_redis_info_field(info, "master_repl_offset"));
    uint64_t now = rk_redis_now(), offset_min = 0;
    struct report report;
    if (master->redis->url->kind == RK_REDIS_SINGLE) {
        replicas->counted_count = 0;
        offset_min = offset_sample(replicas, offset, now);
    }
    for (uint32_t i = 0; i < replicas->counted_count; i++)
        replicas->counted[i].is_responsive = false;
    replicas->responsive_count = 0;
    replicas->is_syncing = false;
    for (uint32_t i = 0; i < REPLICAS_MAX && report_read(&report, info, i); i++) {
        /* A replica that still loads its snapshot is listed as online, without an offset.
         */
        if (!report.is_online || (report.offset == 0 && offset != 0))
            replicas->is_syncing = true;
        else if (report.offset >= offset_min)
            note_online(master, &report, now);
    }
    for (uint32_t i = replicas->counted_count; i > 0 && !has_sentinels(master); i--)
        if (now - replicas->counted[i - 1].heard_us >= silence_limit_us(master))
            uncount(replicas, i - 1);
}

static bool has_given_up(const struct redisReply *listed)
{
    struct rk_slice flags = rk_redis_field(listed, "flags"); /* it ends with NUL */
    uint64_t unlinked_ms = number_of(rk_redis_field(listed, "master-link-down-time"));
    return (flags.size != 0 && strstr((const char *)flags.data, "s_down") != NULL) ||
           unlinked_ms > number_of(rk_redis_field(listed, "down-after-milliseconds"));
}

static bool is_linked_to(const struct redisReply *listed,
                         const struct rk_redis_link *master)
{
    return !has_given_up(listed) &&
           rk_slice_is_equal(rk_redis_field(listed, "master-link-status"),
                             RK_SLICE_LITERAL("ok")) &&
           rk_slice_is_equal(rk_redis_field(listed, "master-host"),
                             rk_slice_of_string(master->host)) &&
           number_of(rk_redis_field(listed, "master-port")) == master->port;
}

/* After SENTINEL FAILOVER, the former master keeps its role for some seconds. It receives
 * no writes meanwhile, but can be promoted again. */
static bool awaits_demotion(const struct redisReply *listed,
                            const struct rk_redis_link *master)
{
    return rk_slice_is_equal(rk_redis_field(listed, "flags"), RK_SLICE_LITERAL("slave")) &&
           rk_slice_is_equal(rk_redis_field(listed, "role-reported"),
                             RK_SLICE_LITERAL("master")) &&
           master->server.run_id[0] != '\0' &&
           !rk_slice_is_equal(rk_redis_field(listed, "runid"),
                              rk_slice_of_string(master->server.run_id));
}

/* A Sentinel that monitors a host name lists a former master twice: by name and by address.
 */
static uint32_t linked_count_of(const struct redisReply *list,
                                const struct rk_redis_link *master)
{
    uint32_t count = 0;
    for (size_t i = 0; i < list->elements; i++) {
        struct rk_slice run_id = rk_redis_field(list->element[i], "runid");
        bool is_counted = is_linked_to(list->element[i], master);
        for (size_t k = 0; is_counted && k < i; k++)
            is_counted =
                !is_linked_to(list->element[k], master) ||
                !rk_slice_is_equal(rk_redis_field(list->element[k], "runid"), run_id);
        count += is_counted;
    }
    /* Any replica that has the writes would be promoted first. */
    for (size_t i = 0; count == 0 && i < list->elements; i++)
        count = awaits_demotion(list->element[i], master);
    return count;
}

/* A Sentinel reports no down time for a replica that has not linked since its start, and
 * omits one with `replica-announced no`, although it can promote both. It can also know a
 * replica by another address than the master does. The master's last contact stands in for
 * that time. All replicas of a master have the same down-after-milliseconds. */
static bool votes_out(const struct redisReply *list, struct rk_redis_replica *replica)
{
    for (size_t i = 0; i < list->elements; i++) {
        const struct redisReply *listed = list->element[i];
        replica->down_after_ms =
            number_of(rk_redis_field(listed, "down-after-milliseconds"));
        if (replica->id != rk_hash_seeded(rk_redis_field(listed, "ip"),
                                          number_of(rk_redis_field(listed, "port"))))
            continue;
        struct rk_slice down_time = rk_redis_field(listed, "master-link-down-time");
        if (has_given_up(listed)) return true;
        if (down_time.size == 0 || down_time.data[0] != '-') return false;
    }
    return rk_redis_now() - replica->heard_us >= replica->down_after_ms * 1000;
}

static void vote(struct rk_redis_replica *replica, uint64_t voter, bool is_out)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < replica->voter_count; i++)
        if (replica->voters[i] != voter) replica->voters[count++] = replica->voters[i];
    if (is_out && count < REPLICA_VOTES_MAX) replica->voters[count++] = voter;
    replica->voter_count = count;
}

/* Several addresses can lead to one Sentinel. */
static uint64_t voter_of(const struct rk_redis_link *sentinel)
{
    return sentinel->server.run_id[0] != '\0'
               ? rk_hash(rk_slice_of_string(sentinel->server.run_id))
               : rk_hash_seeded(rk_slice_of_string(sentinel->host), sentinel->port);
}

void rk_redis_replicas_read_sentinel(struct rk_redis_link *sentinel,
                                     const struct redisReply *reply)
{
    struct rk_redis *redis = sentinel->redis;
    struct rk_redis_link *master = redis->nodes[0];
    struct rk_redis_replicas *replicas = &master->replicas;
    uint32_t sentinel_total =
        redis->sentinel_total != 0 ? redis->sentinel_total : redis->url->address_count;
    replicas->is_unlisted = reply->type != REDIS_REPLY_ARRAY;
    if (replicas->is_unlisted) return;
    replicas->linked_count = linked_count_of(reply, master);
    for (uint32_t i = replicas->counted_count; i > 0; i--) {
        struct rk_redis_replica *replica = &replicas->counted[i - 1];
        bool is_out = votes_out(reply, replica);
        vote(replica, voter_of(sentinel), is_out && !replica->is_responsive);
        if (replica->voter_count > sentinel_total / 2) uncount(replicas, i - 1);
    }
}

void rk_redis_replicas_describe(char out[RK_REDIS_TEXT_MAX],
                                const struct rk_redis_link *master)
{
    static const char *const remedies[] = {
        [RK_REDIS_SINGLE] = "it disconnects or is 5 s behind",
        [RK_REDIS_SENTINEL] =
            ("most Sentinels report it down; lower "
             "down-after-milliseconds and repl-timeout for shorter pauses"),
        [RK_REDIS_CLUSTER] =
            ("it times out; lower cluster-node-timeout and repl-timeout for "
             "shorter pauses"),
    };
    const struct rk_redis_url *url = master->redis->url;
    if (url->wait != RK_REDIS_WAIT_ALL)
        (void)snprintf(out, RK_REDIS_TEXT_MAX,
                       "Redis at %.120s has too few responding replicas for wait=%u; "
                       "restore or add a replica",
                       master->server.address, url->wait);
    else if (master->replicas.is_wait_rejected)
        (void)snprintf(
            out, RK_REDIS_TEXT_MAX,
            "Redis at %.80s has replicas, but rejects WAIT; allow that command, or "
            "add wait=0 to the URL, with which a failover can lose writes",
            master->server.address);
    else
        (void)snprintf(
            out, RK_REDIS_TEXT_MAX,
            "a replica of Redis at %.76s does not respond, so writes pause until "
            "it does, or %s",
            master->server.address,
            master->replicas.is_unlisted
                ? "the Sentinel user gets the permission +sentinel|replicas"
                : remedies[url->kind]);
}
