/* Findings about quotas, job sets, topics, schedules, locks and tokens. Work that waits can
 * be intended, so only a full quota and a stuck outbox are errors. */
#include "diagnosis/scan_internal.h"

#include "base/slot.h"
#include "diagnosis/bookkeeping.h"

#include <inttypes.h>

/* The arguments of "%.*s". */
#define TEXT(slice) (int)(slice).size, (slice).size > 0 ? (const char *)(slice).data : ""

enum {
    SHORT_TOKEN_MS = 7 * 86400000,
    OUTBOX_SLOW_MS = 5000,
    QUOTA_HIGH_PERCENT = 90,
    JOBSET_IDLE_MS = 600000,
    JOBSETS_PERCENT = 10, /* of the used memory, from which job sets are named */
};

static const struct {
    const char *name, *subject;
    size_t shown_max;
} checks[SCAN_CHECK_COUNT] = {
    [SCAN_QUOTAS] = {"quotas", "quotas", SCAN_RANKED_MAX},
    [SCAN_CACHES] = {"caches", "caches that cannot evict", SCAN_WARNINGS_MAX},
    [SCAN_JOBSETS] = {"jobsets", "the memory of job sets", SCAN_WARNINGS_MAX},
    [SCAN_ABANDONED_SETS] = {"abandoned_jobsets", "abandoned job sets", SCAN_WARNINGS_MAX},
    [SCAN_OUTBOXES] = {"outboxes", "outboxes", SCAN_RANKED_MAX},
    [SCAN_DEAD_LETTERS] = {"dead_letters", "dead letters", SCAN_WARNINGS_MAX},
    [SCAN_BACKLOGS] = {"backlogs", "backlogs without consumers", SCAN_WARNINGS_MAX},
    [SCAN_WORKERS] = {"workers", "busy or hung workers", SCAN_WARNINGS_MAX},
    [SCAN_LIMITS] = {"tenant_limits", "tenants at their limit", SCAN_WARNINGS_MAX},
    [SCAN_GROUPS] = {"groups", "blocked ordering groups", SCAN_WARNINGS_MAX},
    [SCAN_SCHEDULES] = {"schedules", "schedules", SCAN_WARNINGS_MAX},
    [SCAN_LOCKS] = {"locks", "lock waits", SCAN_WARNINGS_MAX},
    [SCAN_TOKENS] = {"tokens", "expiring tokens", SCAN_WARNINGS_MAX},
    [SCAN_TOPICS] = {"topics", "topics (dead letters, backlogs and outboxes)", 0},
};

void rk_data_skip(struct rk_scan *scan, enum scan_check check, const char *reason,
                  const char *why)
{
    if (scan->rankings[check].is_incomplete) return;
    scan->rankings[check].is_incomplete = true;
    rk_diagnosis_skip(scan->diagnosis, checks[check].name, reason, "%s: %s",
                      checks[check].subject, why);
}

/* Keeps the finding if it is among the worst of its check. Returns it borrowed, or NULL. */
__attribute__((format(printf, 3, 4))) static json_t *
report(struct rk_scan *scan, struct finding finding, const char *format, ...)
{
    struct scan_ranking *ranking = &scan->rankings[finding.check];
    struct rk_diagnosis *kept = &ranking->kept;
    size_t count = json_array_size(kept->findings), at = count;
    char what[RK_FINDING_TEXT_SIZE];
    va_list arguments;
    ranking->count++;
    for (; at > 0 && ranking->weights[at - 1] < finding.weight; at--)
        ranking->weights[at] = ranking->weights[at - 1];
    if (at == checks[finding.check].shown_max) return NULL;
    ranking->weights[at] = finding.weight;

    va_start(arguments, format);
    (void)vsnprintf(what, sizeof(what), format, arguments);
    va_end(arguments);
    json_t *added = rk_diagnosis_add(kept, checks[finding.check].name,
                                     finding.is_wrong ? RK_FINDING_WRONG : RK_FINDING_NOTE,
                                     NULL, finding.advice, "%s", what);
    rk_finding_set(kept, added, finding.kind, finding.name);
    /* It moves from the end to its rank, and may displace the last one. */
    kept->is_failed |= json_array_insert(kept->findings, at, added) != 0;
    (void)json_array_remove(kept->findings, count + 1);
    (void)json_array_remove(kept->findings, checks[finding.check].shown_max);
    return kept->is_failed ? NULL : added;
}

void rk_data_report(struct rk_scan *scan, struct finding finding, const char *what)
{
    report(scan, finding, "%s", what);
}

static void name_set(struct scan_name *out, struct rk_slice name)
{
    out->size = name.size < sizeof(out->bytes) ? name.size : sizeof(out->bytes);
    if (out->size > 0) memcpy(out->bytes, name.data, out->size);
}

static void add_budget(struct rk_scan *scan, struct rk_slice prefix, double used_size,
                       json_t *finding)
{
    if (scan->budget_count == SCAN_BUDGETS_MAX) {
        rk_data_skip(scan, SCAN_JOBSETS, "limit", "too many quotas are nearly full");
        return;
    }
    struct scan_budget *budget = &scan->budgets[scan->budget_count++];
    name_set(&budget->prefix, prefix);
    budget->used_size = used_size;
    budget->finding = json_incref(finding);
}

static void count_jobset(struct rk_scan *scan, const struct rk_jobset_line *set)
{
    for (size_t i = 0; i < scan->budget_count; i++) {
        struct scan_budget *budget = &scan->budgets[i];
        if (!rk_slice_has_prefix(set->topic, scan_name_slice(&budget->prefix))) continue;
        budget->sets_size += (double)set->bytes;
        if (set->ended_at != 0 && set->done == set->total)
            budget->evictable_size += (double)set->bytes;
        if ((double)set->bytes <= budget->largest_size) continue;
        budget->largest_size = (double)set->bytes;
        name_set(&budget->largest_topic, set->topic);
        name_set(&budget->largest_name, set->name);
    }
}

/* A full quota rejects nothing while finished sets hold over half of it, because they give
 * way. */
static void excuse_quota(struct rk_scan *scan, const struct scan_budget *budget)
{
    struct rk_diagnosis *kept = &scan->rankings[SCAN_QUOTAS].kept;
    if (budget->finding == NULL || budget->evictable_size * 2 <= budget->used_size) return;
    rk_finding_set(kept, budget->finding, "level", RK_SLICE_LITERAL("note"));
    rk_finding_set(
        kept, budget->finding, "advice",
        RK_SLICE_LITERAL("Writes succeed, because finished job sets are evicted. "
                         "Raise the limit to keep their results for longer."));
}

static void check_budget(struct rk_scan *scan, const struct scan_budget *budget)
{
    static const char advice[] =
        "Successful sets give way only as far as they are the cause. List the sets with "
        "rukun jobset list. Store smaller results, or keep finished sets for less time.";
    char all[RK_FIGURE_TEXT_SIZE], largest[RK_FIGURE_TEXT_SIZE];
    struct rk_slice prefix = scan_name_slice(&budget->prefix);
    struct rk_slice topic = scan_name_slice(&budget->largest_topic);
    struct rk_slice name = scan_name_slice(&budget->largest_name);
    const char *memory =
        scan->options.is_redis_full ? "the memory of Redis" : "each node's memory";
    if (budget->sets_size * 100 <= budget->used_size * JOBSETS_PERCENT) return;
    report(scan,
           (struct finding){SCAN_JOBSETS, budget->sets_size, false, "topic", topic, advice},
           "job sets hold %s of %s%.*s; the largest is %.*s in topic %.*s, with %s",
           rk_bytes_text(all, budget->sets_size),
           prefix.size > 0 ? "the quota of prefix " : memory, TEXT(prefix), TEXT(name),
           TEXT(topic), rk_bytes_text(largest, budget->largest_size));
}

void rk_data_check_abandoned(struct rk_scan *scan, const struct rk_reply *reply)
{
    for (uint32_t i = 0; i < reply->jobset_count; i++) {
        const struct rk_jobset_line *set = &reply->jobsets[i];
        /* Open sets come first, because they can still be resumed. */
        struct finding finding = {SCAN_ABANDONED_SETS,
                                  (double)set->idle_ms,
                                  false,
                                  "topic",
                                  set->topic,
                                  "Its creator may have died. Submit the jobs again to "
                                  "resume it, or run rukun jobset cancel."};
        char span[RK_FIGURE_TEXT_SIZE];
        if (set->ended_at != 0) {
            finding.advice =
                "Its creator never sealed it. Submit the jobs under another name, and "
                "delete this set with rukun jobset cancel --keep 1s.";
            report(scan, finding,
                   "job set %.*s in topic %.*s has expired unsealed, with %" PRIu64
                   " of %" PRIu64 " jobs done",
                   TEXT(set->name), TEXT(set->topic), set->done, set->total);
        } else if (set->idle_ms >= JOBSET_IDLE_MS) {
            report(scan, finding,
                   "job set %.*s in topic %.*s is not sealed, and no job was added for %s",
                   TEXT(set->name), TEXT(set->topic),
                   rk_span_text(span, (double)set->idle_ms));
        }
    }
}

/* A quota has two accounts, each with the same limits. */
struct account {
    const char *name;
    uint64_t bytes, objects;
    bool holds_sets;
    const char *advice;
};

/* Writes that would exceed a quota are rejected, so its usage may never reach the limit. It
 * counts as full if another object of the average size does not fit. */
static void check_usage(struct rk_scan *scan, const struct rk_quota_line *quota,
                        const struct account *account, bool is_bytes)
{
    double objects = (double)account->objects;
    double used = is_bytes ? (double)account->bytes : objects;
    double max = (double)(is_bytes ? quota->bytes_max : quota->objects_max);
    double needed = used + (objects > 0 ? used / objects : 0);
    bool is_full = needed > max;
    if (max == 0 || (!is_full && used * 100 < max * QUOTA_HIGH_PERCENT)) return;
    json_t *finding =
        report(scan,
               (struct finding){SCAN_QUOTAS, needed / max, is_full, "prefix", quota->prefix,
                                account->advice},
               "the %s of prefix %.*s is %s: %.0f of %.0f %s are used", account->name,
               TEXT(quota->prefix), is_full ? "full" : "nearly full", used, max,
               is_bytes ? "bytes" : "objects");
    if (is_bytes && account->holds_sets) add_budget(scan, quota->prefix, used, finding);
}

static void check_quota(struct rk_scan *scan, const struct rk_quota_line *quota)
{
    const struct account stored = {
        "quota", quota->bytes, quota->objects, true,
        "A full quota rejects writes that add data under the prefix. Consume or delete "
        "data there, or raise the limit with rukun quota set."};
    const struct account waiting = {
        "outbox allowance", quota->waiting_bytes, quota->waiting_objects, false,
        "A full allowance rejects publishes to the topics with the largest outboxes. "
        "Consume or purge the destinations that rukun queue outbox lists, or raise the "
        "limit with rukun quota set."};
    check_usage(scan, quota, &stored, true);
    check_usage(scan, quota, &stored, false);
    check_usage(scan, quota, &waiting, true);
    check_usage(scan, quota, &waiting, false);
    rk_data_keep_quota(scan, quota);
}

static void check_schedule(struct rk_scan *scan, const struct rk_schedule_line *one)
{
    static const char advice[] = "It skips its firings until that message is acknowledged "
                                 "or deleted. Check the consumers of the topic.";
    if (!one->blocked || one->paused) return;
    report(scan,
           (struct finding){SCAN_SCHEDULES, (double)one->skipped, false, "schedule",
                            one->name, advice},
           "schedule %.*s is blocked by its previous message in topic %.*s",
           TEXT(one->name), TEXT(one->topic));
}

/* A lock is stuck if a client waits, and nobody has got it for a long time. Waiters that
 * time out and retry may be between two attempts, so a recently abandoned wait counts too.
 * The candidates of an election wait by design. */
static void check_lock(struct rk_scan *scan, const struct rk_listed *lock)
{
    static const char advice[] =
        "Run rukun lock info for details. If the holder hangs, stop it or run rukun lock "
        "break. If standby processes wait by design, start the name with election/.";
    char span[RK_FIGURE_TEXT_SIZE];
    bool is_long_wait = lock->waited_ms >= SCAN_STUCK_LOCK_MS;
    uint64_t idle_ms = lock->newest_ms != 0 ? lock->newest_ms
                       : lock->held_ms != 0 ? lock->held_ms
                                            : lock->waited_ms;
    double age_ms = (double)(is_long_wait ? lock->waited_ms : idle_ms);
    bool is_abandoned = lock->abandoned_ms != 0 && lock->abandoned_ms < SCAN_STUCK_LOCK_MS;
    const char *what = is_long_wait             ? "has waited for"
                       : lock->waiter_count > 0 ? "waits for"
                                                : "gave up waiting for";
    if ((lock->waiter_count == 0 && !is_abandoned) || idle_ms < SCAN_STUCK_LOCK_MS ||
        rk_slice_has_prefix(lock->name, RK_SLICE_LITERAL("election/")))
        return;
    report(scan, (struct finding){SCAN_LOCKS, age_ms, false, "lock", lock->name, advice},
           "a client %s lock %.*s%s for %s%s%.*s", what, TEXT(lock->name),
           is_long_wait ? "" : ", which has been held", rk_span_text(span, age_ms),
           lock->owner.size > 0 ? "; its holder is " : "", TEXT(lock->owner));
}

/* A short-lived token is meant to expire. If a client still uses it, the refusals show
 * that. */
static void check_token(struct rk_scan *scan, const struct rk_right_out *token)
{
    static const char advice[] = "Run rukun token rotate, and give its clients the new "
                                 "secret. Revoke it if it is no longer used.";
    char span[RK_FIGURE_TEXT_SIZE];
    double begin_ms =
        (double)(token->rotated_at != 0 ? token->rotated_at : token->created_at);
    double left_ms = (double)token->expires_at - (double)scan->options.wall_ms;
    double lifetime_ms = (double)token->expires_at - begin_ms;
    if (token->expires_at == 0 || lifetime_ms <= SHORT_TOKEN_MS ||
        left_ms > RK_EXPIRY_WARNING_S * 1000.0 || left_ms * 5 > lifetime_ms)
        return;
    report(scan,
           (struct finding){SCAN_TOKENS, -left_ms, false, "token", token->name, advice},
           "token %.*s expires in %s", TEXT(token->name),
           rk_span_text(span, left_ms > 0 ? left_ms : 0));
}

static void look_up(struct rk_scan *scan, enum scan_check check,
                    const struct rk_topic_line *topic)
{
    struct scan_lookups *lookups = scan_lookups_of(scan, check);
    struct scan_lookup *items = lookups->items;
    uint64_t count = check == SCAN_OUTBOXES ? topic->stats.outbox : topic->stats.ready;
    if (lookups->count == SCAN_LOOKUPS_MAX) {
        rk_data_skip(scan, check, "limit", "only the largest were examined");
        if (count <= items[0].message_count) return;
        memmove(items, items + 1, --lookups->count * sizeof(*items));
    }
    size_t at = lookups->count++;
    for (; at > 0 && items[at - 1].message_count > count; at--)
        items[at] = items[at - 1];
    items[at] = (struct scan_lookup){.check = check,
                                     .message_count = count,
                                     .in_flight_count = topic->stats.in_flight,
                                     .oldest_ms = topic->oldest_ms};
    name_set(&items[at].topic, topic->name);
}

/* A topic's row includes the letters in TOPIC/dead, which is listed later. That row counts
 * only if the topic does not exist or the token may not list it. */
static uint64_t own_dead_letters(struct rk_scan *scan, const struct rk_topic_line *topic)
{
    const struct rk_topic_stats *stats = &topic->stats;
    struct rk_slice base = rk_topic_base(topic->name);
    const char *key = (const char *)base.data;
    if (base.size < topic->name.size)
        return json_object_deln(scan->counted, key, base.size) == 0
                   ? 0
                   : stats->ready + stats->delayed;
    if (stats->dead > 0)
        scan->diagnosis->is_failed |=
            json_object_setn_new_nocheck(scan->counted, key, base.size, json_true()) != 0;
    return stats->dead;
}

/* tests/faults/redis/test_memory_bound.py checks that no message grows by more. */
static void count_growth(struct rk_scan *scan, const struct rk_topic_stats *stats)
{
    enum { MESSAGE_SIZE = 700, JOB_SIZE = 560, LETTER_SIZE = 420 };
    uint64_t count = stats->ready + stats->delayed;
    scan->waiting_count += count;
    scan->growth_size +=
        count * (MESSAGE_SIZE + (stats->settings.keep_ms != 0 ? JOB_SIZE : 0) +
                 (stats->dead_topic.size != 0 ? LETTER_SIZE : 0));
}

static void check_growth(struct rk_scan *scan)
{
    char worst[RK_FIGURE_TEXT_SIZE], limit[RK_FIGURE_TEXT_SIZE];
    double max_size = (double)scan->options.redis_max_size;
    double worst_size = (double)(scan->options.redis_used_size + scan->growth_size);
    if (max_size == 0 || worst_size <= max_size || scan->waiting_count == 0) return;
    rk_diagnosis_add(scan->diagnosis, "redis_growth", RK_FINDING_NOTE, NULL,
                     "Make sure that Redis can get that much memory, or add reserve=1 to "
                     "--redis-url. See docs/operations/redis-engine.md.",
                     "if all %" PRIu64 " waiting messages fail, Redis can grow to %s, "
                     "which is %.1f times its maxmemory of %s",
                     scan->waiting_count, rk_bytes_text(worst, worst_size),
                     worst_size / max_size, rk_bytes_text(limit, max_size));
}

static void report_dead(struct rk_scan *scan, struct rk_slice topic, uint64_t count,
                        bool is_dead_topic)
{
    static const char advice[] = "Find the cause with rukun queue failures. Then redrive "
                                 "or delete the messages.";
    static const char holder_advice[] =
        "This is a dead_topic, so all its waiting messages count. If it needs a consumer, "
        "start one. Otherwise, find the cause with rukun queue failures, and redrive them.";
    scan->dead_count += count;
    report(scan,
           (struct finding){SCAN_DEAD_LETTERS, (double)count, false, "topic", topic,
                            is_dead_topic ? holder_advice : advice},
           "topic %.*s has %" PRIu64 " dead letter%s", TEXT(topic), count,
           count == 1 ? "" : "s");
}

static bool is_in_flight_limit(struct rk_slice limit)
{
    return rk_slice_is_equal(limit, RK_SLICE_LITERAL("in_flight_max")) ||
           rk_slice_is_equal(limit, RK_SLICE_LITERAL("tenant_in_flight_max"));
}

static void report_limit(struct rk_scan *scan, const struct rk_topic_line *topic)
{
    static const char advice[] = "More workers do not help. If the wait is not intended, "
                                 "raise the limit with rukun queue plan or configure.";
    static const char in_flight_advice[] =
        "More workers do not help. Check with rukun queue peek --state in_flight that its "
        "jobs do not hang, or raise the limit with rukun queue plan or configure.";
    char span[RK_FIGURE_TEXT_SIZE];
    bool is_named = topic->limited_tenant.size != 0;
    report(scan,
           (struct finding){SCAN_LIMITS, (double)topic->limited_ms, false, "topic",
                            topic->name,
                            is_in_flight_limit(topic->limit) ? in_flight_advice : advice},
           "in topic %.*s, the jobs %s%.*s wait for the limit %.*s; the oldest has waited "
           "for %s",
           TEXT(topic->name), is_named ? "of tenant " : "without a tenant",
           TEXT(topic->limited_tenant), TEXT(topic->limit),
           rk_span_text(span, (double)topic->limited_ms));
}

static void check_topic(struct rk_scan *scan, const struct rk_topic_line *topic)
{
    const struct rk_topic_stats *stats = &topic->stats;
    const struct rk_scan_options *options = &scan->options;
    struct rk_slice base = rk_topic_base(topic->name);
    count_growth(scan, stats);
    if (rk_topic_is_bookkeeping(base)) return;
    bool is_dead_queue = base.size < topic->name.size;
    bool holds_dead = !is_dead_queue && options->is_dead_topic != NULL &&
                      options->is_dead_topic(options->context, topic->name);
    uint64_t dead = own_dead_letters(scan, topic);
    if (holds_dead) dead += stats->ready + stats->delayed;
    if (dead > 0) report_dead(scan, topic->name, dead, holds_dead);
    if (stats->outbox > 0) look_up(scan, SCAN_OUTBOXES, topic);
    bool is_limited = topic->limited_ms >= SCAN_STUCK_MS;
    if (is_limited && !stats->paused) report_limit(scan, topic);
    /* Hung workers can be what keeps a tenant at its limit of jobs in flight. */
    struct rk_topic_line waiting = *topic;
    if (is_in_flight_limit(topic->limit) && topic->limited_ms > topic->oldest_ms)
        waiting.oldest_ms = topic->limited_ms;
    /* A consumer that is busy for long does not poll, but has a message in flight. */
    if (waiting.oldest_ms >= SCAN_STUCK_MS && !stats->paused && !is_dead_queue &&
        !holds_dead)
        look_up(scan, stats->in_flight == 0 ? SCAN_BACKLOGS : SCAN_WORKERS, &waiting);
    /* A message that waits for its group cannot be delivered, so it has no age here. */
    if (topic->oldest_ms < SCAN_STUCK_MS && !is_limited && stats->ready > 0 &&
        stats->in_flight + stats->delayed > 0 && !stats->paused && options->heads != NULL)
        look_up(scan, SCAN_GROUPS, topic);
}

static void check_outbox(struct rk_scan *scan, const struct rk_outbox_line *outbox)
{
    static const char advice[] =
        "The destination is probably full. Check rukun queue info and rukun quota list, "
        "then consume its messages or raise the limit. Purging the destination discards "
        "the waiting messages.";
    char span[RK_FIGURE_TEXT_SIZE];
    double age_ms = (double)outbox->oldest_ms;
    bool is_stuck = age_ms >= SCAN_STUCK_MS;
    if (age_ms < OUTBOX_SLOW_MS) return;
    report(
        scan,
        (struct finding){SCAN_OUTBOXES, age_ms, is_stuck, "topic", outbox->topic, advice},
        "the outbox from topic %.*s to %.*s is %s: it holds %" PRIu64
        " message%s, the oldest for %s",
        TEXT(outbox->topic), TEXT(outbox->to), is_stuck ? "stuck" : "delayed",
        outbox->count, outbox->count == 1 ? "" : "s", rk_span_text(span, age_ms));
}

void rk_data_begin(struct rk_scan *scan, const json_t *cluster)
{
    const json_t *nodes = json_object_get(cluster, "nodes");
    if (scan->options.is_redis_full)
        add_budget(scan, RK_SLICE_EMPTY, (double)scan->options.redis_used_size, NULL);
    if (document_is(cluster, "engine", "redis")) return; /* the nodes hold no job sets */
    for (size_t i = 0; i < json_array_size(nodes) && scan->budget_count == 0; i++) {
        const json_t *node = json_array_get(nodes, i);
        if (document_is_true(node, "up") && !document_is(node, "memory", "calm"))
            add_budget(scan, RK_SLICE_EMPTY, document_number(node, "memory_used"), NULL);
    }
}

void rk_data_check_page(struct rk_scan *scan, const struct rk_reply *reply)
{
    for (uint32_t i = 0; i < reply->quota_count; i++)
        check_quota(scan, &reply->quotas[i]);
    for (uint32_t i = 0; i < reply->schedule_count; i++)
        check_schedule(scan, &reply->schedules[i]);
    for (uint32_t i = 0; i < reply->listed_count; i++)
        check_lock(scan, &reply->listed[i]);
    for (uint32_t i = 0; i < reply->right_count; i++)
        check_token(scan, &reply->rights[i]);
    for (uint32_t i = 0; i < reply->jobset_count; i++)
        count_jobset(scan, &reply->jobsets[i]);
    /* queue.top repeats topics that queue.table has listed. */
    for (uint32_t i = 0; i < reply->topic_count; i++)
        if (rk_slice_compare(reply->topics[i].name, rk_buf_slice(&scan->after)) > 0)
            check_topic(scan, &reply->topics[i]);
}

void rk_data_check_outboxes(struct rk_scan *scan, const struct rk_reply *reply)
{
    for (uint32_t i = 0; i < reply->outbox_count; i++)
        check_outbox(scan, &reply->outboxes[i]);
    if (reply->after.size > 0)
        rk_data_skip(scan, SCAN_OUTBOXES, "limit", "a topic has too many destinations");
}

static bool starts_with_dead_letter(const struct rk_reply *first)
{
    if (first->status != RK_OK || first->message_count == 0) return false;
    const struct rk_headers *headers = &first->messages[0].headers;
    for (uint32_t i = 0; i < headers->count; i++)
        if (rk_slice_is_equal(headers->items[i].name, RK_SLICE_LITERAL("rukun-source")))
            return true;
    return false;
}

/* Once its sources are deleted, only its messages show that a topic was a dead_topic. */
void rk_data_check_backlog(struct rk_scan *scan, const struct scan_lookup *lookup,
                           const struct rk_reply *first)
{
    struct rk_slice topic = scan_name_slice(&lookup->topic);
    char span[RK_FIGURE_TEXT_SIZE];
    if (starts_with_dead_letter(first)) {
        report_dead(scan, topic, lookup->message_count, true);
        scan->diagnosis->is_failed |=
            json_object_setn_new_nocheck(scan->former_dead_topics, (const char *)topic.data,
                                         topic.size, json_true()) != 0;
        return;
    }
    report(scan,
           (struct finding){SCAN_BACKLOGS, (double)lookup->message_count, false, "topic",
                            topic,
                            "Start a consumer, or pause the topic if this is intended."},
           "topic %.*s has a backlog of %" PRIu64
           " and no consumers; the oldest message has waited for %s",
           TEXT(topic), lookup->message_count,
           rk_span_text(span, (double)lookup->oldest_ms));
}

void rk_data_report_workers(struct rk_scan *scan, const struct scan_lookup *lookup)
{
    static const char advice[] =
        "See the running jobs with rukun queue peek --state in_flight. If they hang, "
        "restart "
        "the workers and give their handlers a timeout. Otherwise, add workers.";
    struct rk_slice topic = scan_name_slice(&lookup->topic);
    char span[RK_FIGURE_TEXT_SIZE];
    report(scan,
           (struct finding){SCAN_WORKERS, (double)lookup->message_count, false, "topic",
                            topic, advice},
           "the workers of topic %.*s are busy or hung: they hold %" PRIu64
           " job%s and take no more; the oldest of %" PRIu64 " ready has waited for %s",
           TEXT(topic), lookup->in_flight_count, lookup->in_flight_count == 1 ? "" : "s",
           lookup->message_count, rk_span_text(span, (double)lookup->oldest_ms));
}

void rk_data_end(struct rk_scan *scan)
{
    struct rk_diagnosis *diagnosis = scan->diagnosis;
    for (size_t i = 0; i < scan->budget_count; i++) {
        excuse_quota(scan, &scan->budgets[i]);
        check_budget(scan, &scan->budgets[i]);
    }
    check_growth(scan);
    for (int i = 0; i < SCAN_CHECK_COUNT; i++) {
        const struct rk_diagnosis *kept = &scan->rankings[i].kept;
        uint64_t omitted = scan->rankings[i].count - json_array_size(kept->findings);
        diagnosis->is_failed |=
            kept->is_failed || json_array_extend(diagnosis->findings, kept->findings) != 0;
        if (omitted > 0)
            rk_diagnosis_add(diagnosis, checks[i].name, RK_FINDING_NOTE, NULL,
                             "Only the worst are listed. Resolve those to see the others.",
                             "%" PRIu64 " more finding%s about %s", omitted,
                             omitted == 1 ? "" : "s", checks[i].subject);
    }
}
