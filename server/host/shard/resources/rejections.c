/* rejections.c - the message of a write that admission rejects. */
#include "host/shard/resources/account.h"

#include <inttypes.h>
#include <stdio.h>

enum { OWNER_SHOWN_MAX = 40 };

static const struct {
    const char *name, *remedy;
} kinds[RK_HOLDING_COUNT] = {
    [RK_HOLDS_MESSAGES] = {"messages",
                           "consume and ack messages, or purge or drop a topic"},
    [RK_HOLDS_CACHES] = {"cache entries", "delete cache entries"},
    [RK_HOLDS_LOCKS] = {"locks", "release locks"},
    [RK_HOLDS_PUBLISH_IDS] = {"publish IDs",
                              "retry when publish IDs have expired, or drop their topic"},
    [RK_HOLDS_JOBS] = {"job records", "finish the jobs in flight, or drop their topic"},
    [RK_HOLDS_WATERMARKS] = {"relay watermarks", "drop unused topics"},
    [RK_HOLDS_FENCES] = {"stored fencing tokens", "retry in 10 minutes"},
    [RK_HOLDS_SETTINGS] = {"topics and settings",
                           "drop unused topics, caches or schedules"},
    [RK_HOLDS_SESSIONS] = {"sessions", "close sessions"},
    [RK_HOLDS_KEYED_RESPONSES] = {"idempotency records",
                                  "omit the Idempotency-Key, or retry in 10 minutes"},
    [RK_HOLDS_RESPONSES] = {"idempotency records",
                            "reuse clients, or retry when the records have expired"},
};

static const char *memory_remedy(const struct rk_shard_account *account, enum rk_op op,
                                 const struct rk_claim *claim)
{
    unsigned largest = 0;
    if (op == RK_OP_QUEUE_CONSUME &&
        (claim->resource == RK_RESOURCE_IN_FLIGHT || claim->standing == RK_HOLDS_MUCH))
        return "ack or nack the messages in flight";
    if (op != RK_OP_QUEUE_CONSUME && claim->amount > claim->limit / RK_LAST_REQUEST_DIVISOR)
        return op == RK_OP_QUEUE_REDRIVE ? "retry with a smaller limit"
                                         : "send less in one request, or delete data";
    if (claim->resource == RK_RESOURCE_SPILLABLE)
        return "retry later, or consume or purge the topic";
    for (unsigned kind = 1; kind < RK_HOLDING_COUNT; kind++)
        if (account->holdings.bytes[kind] > account->holdings.bytes[largest])
            largest = kind;
    return largest < RK_HOLDS_KEYED_RESPONSES
               ? kinds[largest].remedy
               : "retry when idempotency records have expired";
}

static const char *request_name(enum rk_op op)
{
    return op == RK_OP_QUEUE_CONSUME   ? "consume"
           : op == RK_OP_QUEUE_REDRIVE ? "redrive"
                                       : "write";
}

void rk_explain_disk(char why[RK_HOST_WHY_SIZE], const struct rk_outlook *outlook,
                     enum rk_op op)
{
    const struct rk_fullest *fullest = &outlook->by_disk;
    const char *lacking = fullest->lacks_inodes ? "inodes" : "disk space";
    bool is_consume = op == RK_OP_QUEUE_CONSUME;
    if (!is_consume && outlook->disk == RK_DISK_FREE)
        (void)snprintf(
            why, RK_HOST_WHY_SIZE,
            "write rejected: node %s lacks the %s for a copy for each subscriber; "
            "send less in one request, consume or purge messages, or add %s",
            fullest->node, lacking, lacking);
    else
        (void)snprintf(why, RK_HOST_WHY_SIZE,
                       "%s rejected: node %s is low on %s (--disk-reserve-bytes=%" PRIu64
                       "); %s, or add %s",
                       request_name(op), fullest->node, lacking, fullest->setting,
                       is_consume
                           ? "ack the messages in flight"
                           : "consume or purge messages, delete job sets or cache entries",
                       lacking);
}

void rk_explain_pile(char why[RK_HOST_WHY_SIZE], const struct rk_outlook *outlook,
                     enum rk_op op)
{
    (void)snprintf(why, RK_HOST_WHY_SIZE,
                   "%s rejected: node %s has no disk space for the jobs that have failed; "
                   "retry later, purge dead letters, or add disk space",
                   request_name(op), outlook->by_disk.node);
}

void rk_explain_memory(char why[RK_HOST_WHY_SIZE], const struct rk_shard_account *account,
                       enum rk_op op, const struct rk_claim *claim)
{
    const struct rk_fullest *fullest = &account->outlook.by_memory;
    (void)snprintf(why, RK_HOST_WHY_SIZE,
                   "%s rejected: node %s is near its memory limit (--memory-bytes=%" PRIu64
                   "); %s; quota.list shows what uses the memory",
                   request_name(op), fullest->node, fullest->setting,
                   memory_remedy(account, op, claim));
}

void rk_explain_records(char why[RK_HOST_WHY_SIZE], const struct rk_shard_account *account,
                        enum rk_op op, enum rk_holding kind, struct rk_slice owner)
{
    char of[OWNER_SHOWN_MAX + 16] = "";
    if (owner.size > 1 && owner.size - 1 <= OWNER_SHOWN_MAX)
        (void)snprintf(of, sizeof(of), " of %s \"%.*s\"",
                       owner.data[0] == RK_OWNER_PREFIX ? "prefix" : "token",
                       (int)owner.size - 1, (const char *)owner.data + 1);
    (void)snprintf(
        why, RK_HOST_WHY_SIZE,
        "%s rejected: the %s%s exceed their share of memory (--memory-bytes=%" PRIu64
        "); %s",
        request_name(op), kinds[kind].name, of, account->outlook.by_memory.setting,
        kinds[kind].remedy);
}
