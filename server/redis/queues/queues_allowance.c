/* Divides what finished jobs and finished job sets keep on each master among its topics.
 *
 * A script sees only its own topic, so it cannot tell whether finished jobs or other data
 * have filled Redis. The node reads the sizes of all topics from the statistics, and passes
 * each script the allowance below which it must not evict. */
#include "redis/queues/queues_internal.h"

#include "policy/finished_sets.h"
#include "policy/pressure.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    READ_MS = 1000,
    READ_DEADLINE_MS = 5000,
    READ_TOPICS_MAX = 512,     /* the largest ones; the others are only counted */
    BACKLOGS_MAX = 64,         /* likewise, for the bytes of messages */
    REJECTED_MS = 2 * READ_MS, /* a rejection counts for this long */
};

/* `count` topics that each hold `bytes`. */
struct holding {
    uint64_t bytes, count;
};

/* Those of one master and one kind. */
struct holdings {
    struct holding items[READ_TOPICS_MAX + 1];
    size_t count;
    uint64_t bytes, topic_count; /* in all */
};

static void hold(struct holdings *all, uint64_t bytes, uint64_t count)
{
    RK_ASSERT(all->count <= READ_TOPICS_MAX);
    if (count == 0) return;
    all->items[all->count++] = (struct holding){bytes, count};
    all->bytes += bytes * count;
    all->topic_count += count;
}

static int holding_compare(const void *a, const void *b)
{
    const struct holding *left = a, *right = b;
    return (left->bytes > right->bytes) - (left->bytes < right->bytes);
}

/* Topics below an equal part keep what they have, and the larger ones divide the rest. The
 * largest topic always remains. Returns their part, or 0 without topics. */
static uint64_t divide(uint64_t reserve, struct holdings *all)
{
    uint64_t count = all->topic_count;
    if (count == 0) return 0;
    qsort(all->items, all->count, sizeof(*all->items), holding_compare);
    for (size_t i = 0; i + 1 < all->count && all->items[i].bytes <= reserve / count; i++) {
        reserve -= all->items[i].bytes * all->items[i].count;
        count -= all->items[i].count;
    }
    return reserve >= count ? reserve / count : 1;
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
                                           enum rk_ranking kind)
{
    struct rk_allowances *allowances = &store->queues->allowances[kind];
    uint64_t seen = rk_redis_masters_seen(store->redis);
    if (allowances->masters_seen != seen)
        memset(allowances->masters, 0, sizeof(allowances->masters));
    allowances->masters_seen = seen;
    return allowances;
}

/* The ranking that a read of the sizes is for. */
static enum rk_ranking kind_of(const struct rk_ask *job)
{
    const struct rk_allowances *allowances = job->context;
    return (enum rk_ranking)(allowances - job->store->queues->allowances);
}

static bool is_rejecting(const struct rk_allowances *allowances, uint32_t master)
{
    return rk_store_now() < allowances->masters[master].rejected_until_ms;
}

static bool has_rejection(const struct rk_store *store,
                          const struct rk_allowances *allowances)
{
    for (uint32_t master = 1; master <= rk_redis_node_count(store->redis); master++)
        if (is_rejecting(allowances, master)) return true;
    return false;
}

/* A line of the ranking. */
struct sized {
    struct rk_slice topic;
    uint32_t master;
    uint64_t bytes, shrunk_bytes, live_bytes;
};

/* The ranking, largest first. */
struct sizes {
    struct sized topics[READ_TOPICS_MAX];
    size_t count;
    uint64_t unread_count; /* on each master, if they are spread evenly */
};

static void divide_master(const struct rk_ask *job, const struct sizes *sizes,
                          uint32_t master)
{
    struct rk_allowances *allowances = allowances_of(job->store, kind_of(job));
    uint64_t reserve = allowances->masters[master].reserve;
    uint64_t *parts = allowances->masters[master].allowances;
    struct holdings held = {.count = 0}, shrunk = {.count = 0};
    uint64_t live_bytes = allowances->masters[master].message_bytes;
    for (size_t i = 0; i < sizes->count; i++) {
        const struct sized *line = &sizes->topics[i];
        /* The unread topics count as large as the last one read. */
        uint64_t count =
            (line->master == master) + (i + 1 == sizes->count ? sizes->unread_count : 0);
        hold(&held, line->bytes, count);
        hold(&shrunk, line->shrunk_bytes, count);
        live_bytes += line->live_bytes * count;
    }
    if (reserve == 0) return;
    if (kind_of(job) == RK_RANKING_JOBS) {
        parts[RK_RESERVE_JOBS] = divide(reserve, &held);
        return;
    }
    const struct rk_redis_server *server = rk_redis_master(job->store->redis, master);
    struct rk_set_shortage shortage = {
        .limit =
            server != NULL && server->maxmemory > reserve ? server->maxmemory : reserve,
        .capacity = reserve,
        .held = {held.bytes, shrunk.bytes},
        .live_bytes = live_bytes,
        .is_rejected = true};
    if (allowances->is_after_rejection)
        allowances->masters[master].can_give_way =
            rk_set_eviction_of(&shortage, 1).bytes != 0;
    shortage.is_rejected =
        allowances->is_after_rejection && is_rejecting(allowances, master);
    const struct rk_finished_sets kept = rk_sets_kept(&shortage);
    /* Results give way by halves, so that the topics with the most lose theirs first. */
    parts[RK_RESERVE_SPARE] = divide(
        kept.spare_bytes > held.bytes / 2 ? kept.spare_bytes : held.bytes / 2, &held);
    parts[RK_RESERVE_SHRUNK] = divide(kept.shrunk_bytes, &shrunk);
}

/* The topics that must give way may be idle, and the sweep would be slow to reach them. */
static void check_holders(struct rk_store *store, const struct sizes *sizes)
{
    const struct rk_allowances *allowances = allowances_of(store, RK_RANKING_SETS);
    for (size_t i = 0; i < sizes->count; i++) {
        const struct sized *line = &sizes->topics[i];
        const uint64_t *parts = allowances->masters[line->master].allowances;
        const struct rk_redis_server *server =
            parts[RK_RESERVE_SPARE] != 0 ? rk_redis_master(store->redis, line->master)
                                         : NULL;
        if (server == NULL || (line->bytes <= parts[RK_RESERVE_SPARE] &&
                               line->shrunk_bytes <= parts[RK_RESERVE_SHRUNK]))
            continue;
        if (is_rejecting(allowances, line->master))
            (void)rk_topic_note(store, line->topic,
                                false); /* at once, because writes wait */
        else if (server->memory_used > rk_redis_cache_limit(server))
            rk_topic_changed(store, rk_topic_make(store, line->topic));
    }
}

static void sizes_read(struct rk_ask *job, const struct redisReply *reply)
{
    struct rk_store *store = job->store;
    uint32_t master_count = rk_redis_node_count(store->redis);
    struct sizes sizes;
    sizes.count = rk_answer_rest(reply, RK_SIZES_END) / RK_SIZED_END;
    if (sizes.count > READ_TOPICS_MAX) sizes.count = READ_TOPICS_MAX;
    sizes.unread_count =
        master_count != 0 ? rk_answer_number(reply, RK_SIZES_UNREAD) / master_count : 0;
    for (size_t i = 0; i < sizes.count; i++) {
        size_t at = RK_SIZES_END + i * RK_SIZED_END;
        struct rk_slice name = rk_answer_text_at(reply, at + RK_SIZED_TOPIC);
        const struct rk_store_topic *topic = rk_topic_make(store, name);
        sizes.topics[i] = (struct sized){
            .topic = name,
            .master = topic != NULL ? master_of(store->redis, topic->key) : 0,
            .bytes = rk_answer_number(reply, at + RK_SIZED_BYTES),
            .shrunk_bytes = rk_answer_number(reply, at + RK_SIZED_SHRUNK_BYTES),
            .live_bytes = rk_answer_number(reply, at + RK_SIZED_LIVE_BYTES)};
    }
    for (uint32_t master = 1; master <= master_count; master++)
        divide_master(job, &sizes, master);
    if (kind_of(job) == RK_RANKING_SETS) check_holders(store, &sizes);
    rk_ask_answer(job, &(struct rk_reply){.status = RK_OK});
}

static void read_ended(struct rk_ask *job, const struct rk_reply *reply)
{
    struct rk_allowances *allowances = job->context;
    (void)reply; /* after a failure, the last allowances stay */
    bool is_outdated =
        !allowances->is_after_rejection && has_rejection(job->store, allowances);
    allowances->next_ms = rk_store_now() + (is_outdated ? 0 : READ_MS);
}

static void note_reserve(const struct rk_ask *call, enum rk_ranking kind, uint64_t reserve)
{
    struct rk_allowances *allowances = allowances_of(call->store, kind);
    uint32_t master = master_of(call->store->redis, call->topic->key);
    if (reserve == allowances->masters[master].reserve) return;
    allowances->masters[master].reserve = reserve;
    memset(allowances->masters[master].allowances, 0,
           sizeof(allowances->masters[master].allowances));
}

void rk_allowances_checked(const struct rk_ask *call, const struct redisReply *reply)
{
    uint64_t reserve = rk_answer_number(reply, RK_INFO_MAXMEMORY) / RK_JOBS_DIVISOR;
    if (rk_answer_number(reply, RK_INFO_JOBS_BYTES) != 0)
        note_reserve(call, RK_RANKING_JOBS, reserve);
    /* A topic without finished sets does not read the memory. */
    uint64_t capacity = rk_answer_number(reply, RK_INFO_SETS_CAPACITY);
    if (capacity != 0) note_reserve(call, RK_RANKING_SETS, capacity);
}

bool rk_allowances_rejected(struct rk_store *store, const struct rk_store_topic *topic)
{
    struct rk_allowances *allowances = allowances_of(store, RK_RANKING_SETS);
    uint32_t only = topic != NULL ? master_of(store->redis, topic->key) : 0;
    uint64_t now = rk_store_now();
    bool can_give_way = false;
    for (uint32_t master = 1; master <= rk_redis_node_count(store->redis); master++) {
        if (topic != NULL && master != only) continue;
        /* Only the first rejection brings the next read forward, which limits their rate.
         */
        if (!is_rejecting(allowances, master) && allowances->next_ms != UINT64_MAX) {
            allowances->next_ms = now;
            rk_store_tick_by(store, now);
        }
        /* That read will show whether the sets have grown since the last one. */
        if (!is_rejecting(allowances, master))
            allowances->masters[master].can_give_way =
                allowances->masters[master].reserve != 0;
        allowances->masters[master].rejected_until_ms = now + REJECTED_MS;
        can_give_way |= allowances->masters[master].can_give_way;
    }
    return can_give_way;
}

void rk_store_note_full(struct rk_store *store)
{
    (void)rk_allowances_rejected(store, NULL);
}

static void ranking_ask(struct rk_ask *job)
{
    static const char *const rankings[RK_RANKINGS] = {"jobs", "sets"};
    char limit[16];
    (void)snprintf(limit, sizeof(limit), "%d", READ_TOPICS_MAX);
    const struct rk_slice args[RK_TOP_END] = {
        [RK_INDEX_OP] = rk_slice_of_string(rankings[kind_of(job)]),
        [RK_TOP_LIMIT] = rk_slice_of_string(limit)};
    rk_figures_eval(job, args, RK_TOP_END, sizes_read);
}

/* The messages of the smaller topics count as evenly spread. */
static void backlogs_read(struct rk_ask *job, const struct redisReply *reply)
{
    struct rk_store *store = job->store;
    struct rk_allowances *allowances = allowances_of(store, RK_RANKING_SETS);
    uint32_t master_count = rk_redis_node_count(store->redis);
    uint64_t bytes[RK_REDIS_NODES_MAX + 1] = {0};
    struct rk_topic_stats sums;
    (void)rk_figures_sums(reply, &sums);
    uint64_t rest = sums.bytes + sums.outbox_bytes;
    for (size_t at = RK_FIGURES_END; at + 1 < reply->elements; at += 2) {
        const struct rk_store_topic *topic =
            rk_topic_make(store, rk_answer_text_at(reply, at));
        struct rk_topic_line line;
        if (topic == NULL || !rk_figures_line(reply, at + 1, &line)) continue;
        bytes[master_of(store->redis, topic->key)] +=
            line.stats.bytes + line.stats.outbox_bytes;
        rest = rk_excess(rest, line.stats.bytes + line.stats.outbox_bytes);
    }
    for (uint32_t master = 1; master <= master_count; master++)
        allowances->masters[master].message_bytes = bytes[master] + rest / master_count;
    ranking_ask(job);
}

static void read_start(struct rk_store *store, struct rk_allowances *allowances)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_TOP);
    struct rk_ask *job = rk_ask_own(store, &request, rk_store_now() + READ_DEADLINE_MS,
                                    read_ended, allowances);
    allowances->next_ms = job != NULL ? UINT64_MAX : rk_store_now() + READ_MS;
    if (job == NULL) return;
    if (kind_of(job) == RK_RANKING_SETS)
        rk_figures_top(job, BACKLOGS_MAX, backlogs_read);
    else
        ranking_ask(job);
}

static void changes_noted(struct rk_ask *job, const struct rk_reply *reply)
{
    if (reply->status == RK_OK)
        read_start(job->store, job->context);
    else
        read_ended(job, reply);
}

static void read_sizes(struct rk_store *store, enum rk_ranking kind, uint64_t now)
{
    struct rk_allowances *allowances = allowances_of(store, kind);
    if (now < allowances->next_ms) return;
    allowances->next_ms = now + READ_MS;
    bool has_limit = false;
    for (uint32_t master = 1; master <= rk_redis_node_count(store->redis); master++)
        has_limit |= allowances->masters[master].reserve != 0;
    if (!has_limit) return;
    allowances->is_after_rejection = has_rejection(store, allowances);
    if (!allowances->is_after_rejection) {
        read_start(store, allowances);
        return;
    }
    /* The statistics may lack the burst that has caused the rejection. */
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_STATS);
    struct rk_ask *job =
        rk_ask_own(store, &request, now + READ_DEADLINE_MS, changes_noted, allowances);
    if (job == NULL) return;
    allowances->next_ms = UINT64_MAX;
    rk_figures_start(job);
}

void rk_allowances_tick(struct rk_store *store, uint64_t now)
{
    read_sizes(store, RK_RANKING_JOBS, now);
    read_sizes(store, RK_RANKING_SETS, now);
}

void rk_args_allowance(struct rk_args *args, uint32_t at, const struct rk_ask *call,
                       enum rk_reserve kind)
{
    uint32_t master = master_of(call->store->redis, call->topic->key);
    enum rk_ranking ranking = kind == RK_RESERVE_JOBS ? RK_RANKING_JOBS : RK_RANKING_SETS;
    uint64_t bytes = allowances_of(call->store, ranking)->masters[master].allowances[kind];
    if (bytes != 0) rk_args_number(args, at, bytes);
}
