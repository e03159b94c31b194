/* Divides each master's reserves for finished jobs and for job sets among its topics.
 *
 * A script sees only its own topic, so it cannot tell whether finished jobs or other data
 * have filled Redis. The node reads the sizes of all topics from the statistics, and passes
 * each script the allowance below which it must not evict. */
#include "redis/queues/queues_internal.h"

#include <stdio.h>

enum {
    READ_MS = 1000,
    READ_DEADLINE_MS = 5000,
    READ_TOPICS_MAX = 512, /* the largest ones; the others are only counted */
};

/* The part of a reserve that is left for `count` topics. */
struct division {
    uint64_t bytes, count;
};

/* Takes topics in ascending order of size. Those below an equal part keep what they have,
 * and the larger ones divide the rest. The largest topic always remains. */
static void divide(struct division *left, uint64_t size, uint64_t count)
{
    RK_ASSERT(count <= left->count);
    if (count == left->count || size > left->bytes / left->count) return;
    left->bytes -= size * count;
    left->count -= count;
}

/* The number of the key's master, or 0 if it is not connected. */
static uint32_t master_of(const struct rk_redis *redis, struct rk_slice key)
{
    const struct rk_redis_server *server = rk_redis_server_of(redis, key);
    uint32_t number = server != NULL ? rk_redis_node_count(redis) : 0;
    while (number != 0 && rk_redis_master(redis, number) != server)
        number--;
    return number;
}

/* Forgets the masters if their numbers have changed. */
static struct rk_allowances *allowances_of(const struct rk_store *store,
                                           enum rk_reserve kind)
{
    struct rk_allowances *allowances = &store->queues->allowances[kind];
    uint64_t seen = rk_redis_masters_seen(store->redis);
    if (allowances->masters_seen != seen)
        memset(allowances->masters, 0, sizeof(allowances->masters));
    allowances->masters_seen = seen;
    return allowances;
}

/* The reserve that a read of the sizes is for. */
static enum rk_reserve kind_of(const struct rk_ask *job)
{
    const struct rk_allowances *allowances = job->context;
    return (enum rk_reserve)(allowances - job->store->queues->allowances);
}

static void sizes_read(struct rk_ask *job, const struct redisReply *reply)
{
    struct rk_store *store = job->store;
    struct rk_allowances *allowances = allowances_of(store, kind_of(job));
    struct {
        uint32_t master;
        uint64_t size;
    } topics[READ_TOPICS_MAX]; /* the largest first */
    size_t count = rk_answer_rest(reply, RK_SIZES_END) / RK_SIZED_END;
    if (count > READ_TOPICS_MAX) count = READ_TOPICS_MAX;
    for (size_t i = 0; i < count; i++) {
        size_t at = RK_SIZES_END + i * RK_SIZED_END;
        const struct rk_store_topic *topic =
            rk_topic_make(store, rk_answer_text_at(reply, at + RK_SIZED_TOPIC));
        topics[i].master = topic != NULL ? master_of(store->redis, topic->key) : 0;
        topics[i].size = rk_answer_number(reply, at + RK_SIZED_BYTES);
    }
    uint32_t master_count = rk_redis_node_count(store->redis);
    for (uint32_t master = 1; master <= master_count; master++) {
        /* The unread topics count as evenly spread, and as large as the last one read. */
        uint64_t unread = rk_answer_number(reply, RK_SIZES_UNREAD) / master_count;
        struct division left = {.bytes = allowances->masters[master].reserve,
                                .count = unread};
        for (size_t i = 0; i < count; i++)
            left.count += topics[i].master == master;
        if (count != 0) divide(&left, topics[count - 1].size, unread);
        for (size_t i = count; i-- > 0;)
            if (topics[i].master == master) divide(&left, topics[i].size, 1);
        allowances->masters[master].allowance =
            left.count != 0 ? left.bytes / left.count : 0;
    }
    rk_ask_answer(job, &(struct rk_reply){.status = RK_OK});
}

static void read_ended(struct rk_ask *job, const struct rk_reply *reply)
{
    (void)reply; /* after a failure, the last allowances stay */
    job->store->queues->allowances[kind_of(job)].next_ms = rk_store_now() + READ_MS;
}

static void note_reserve(const struct rk_ask *call, enum rk_reserve kind, uint64_t reserve)
{
    struct rk_allowances *allowances = allowances_of(call->store, kind);
    uint32_t master = master_of(call->store->redis, call->topic->key);
    if (reserve == allowances->masters[master].reserve) return;
    allowances->masters[master].reserve = reserve;
    allowances->masters[master].allowance = 0;
}

void rk_allowances_checked(const struct rk_ask *call, const struct redisReply *reply)
{
    uint64_t reserve = rk_answer_number(reply, RK_INFO_MAXMEMORY) / RK_JOBS_DIVISOR;
    if (rk_answer_number(reply, RK_INFO_JOBS_BYTES) != 0)
        note_reserve(call, RK_RESERVE_JOBS, reserve);
    /* A topic without successful sets does not read the memory. */
    if (rk_answer_number(reply, RK_INFO_SETS) != 0 && reserve != 0)
        note_reserve(call, RK_RESERVE_SETS, reserve);
}

static void read_sizes(struct rk_store *store, enum rk_reserve kind, uint64_t now)
{
    static const char *const rankings[RK_RESERVES] = {"jobs", "sets"};
    struct rk_allowances *allowances = allowances_of(store, kind);
    if (now < allowances->next_ms) return;
    allowances->next_ms = now + READ_MS;
    bool has_limit = false;
    for (uint32_t master = 1; master <= rk_redis_node_count(store->redis); master++)
        has_limit |= allowances->masters[master].reserve != 0;
    if (!has_limit) return;

    struct rk_request request;
    char limit[16];
    rk_request_init(&request, RK_OP_QUEUE_TOP);
    struct rk_ask *job =
        rk_ask_own(store, &request, now + READ_DEADLINE_MS, read_ended, allowances);
    if (job == NULL) return;
    allowances->next_ms = UINT64_MAX;
    (void)snprintf(limit, sizeof(limit), "%d", READ_TOPICS_MAX);
    const struct rk_slice args[RK_TOP_END] = {[RK_INDEX_OP] =
                                                  rk_slice_of_string(rankings[kind]),
                                              [RK_TOP_LIMIT] = rk_slice_of_string(limit)};
    rk_figures_eval(job, args, RK_TOP_END, sizes_read);
}

void rk_allowances_tick(struct rk_store *store, uint64_t now)
{
    read_sizes(store, RK_RESERVE_JOBS, now);
    read_sizes(store, RK_RESERVE_SETS, now);
}

void rk_args_allowance(struct rk_args *args, uint32_t at, const struct rk_ask *call,
                       enum rk_reserve kind)
{
    uint32_t master = master_of(call->store->redis, call->topic->key);
    uint64_t bytes = allowances_of(call->store, kind)->masters[master].allowance;
    if (bytes != 0) rk_args_number(args, at, bytes);
}
