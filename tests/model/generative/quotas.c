/* Checks that the usage counted entry by entry equals the usage of a restored machine. */
#include "generative.h"

#include "state/quotas/quotas_internal.h"

static struct rk_quota_rule items[] = {
    {.prefix = {(const uint8_t *)"n", 1}, .parent = RK_QUOTA_NONE},
    {.prefix = {(const uint8_t *)"n1", 2}, .parent = 0},
};
static struct rk_quota_rules rules; /* a copy of the items, with their hash */

void usage_count(struct rk_machine *machine)
{
    const struct rk_quota_rules model = {.items = items, .count = 2};
    if (rules.count == 0 && rk_quota_rules_copy(&rules, &model) != RK_OK)
        fail("the test is out of memory");
    while (rk_machine_count_usage(machine, &rules)) {
    }
}

struct usage {
    uint64_t objects, bytes;
};

static struct usage usage_of(struct rk_machine *machine, enum rk_op op,
                             struct rk_slice prefix)
{
    const struct rk_request request = {.op = op, .prefix = prefix};
    struct rk_arena arena;
    struct rk_reply reply;
    rk_arena_init(&arena);
    if (rk_machine_query(machine, &request, 0, &arena, &reply) != RK_OK || !reply.ok)
        fail("%s has no result", rk_op_info(op)->name);
    const struct usage usage = {reply.count, reply.topic_stats->bytes};
    rk_arena_fini(&arena);
    return usage;
}

void check_usage(struct rk_machine *machine, struct rk_machine *restored)
{
    static const enum rk_op ops[] = {RK_OP_TOPIC_USAGE, RK_OP_CACHE_USAGE,
                                     RK_OP_LOCK_USAGE};
    usage_count(machine);
    usage_count(restored);
    for (size_t i = 0; i < sizeof(ops) / sizeof(ops[0]); i++) {
        for (uint32_t j = 0; j < rules.count; j++) {
            struct usage kept = usage_of(machine, ops[i], items[j].prefix);
            struct usage fresh = usage_of(restored, ops[i], items[j].prefix);
            if (kept.objects != fresh.objects || kept.bytes != fresh.bytes)
                fail("%s differs after a restore", rk_op_info(ops[i])->name);
        }
    }
}
