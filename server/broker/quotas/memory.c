/* The `memory` list of quota.list: who holds what in this node's replicas. */
#include "broker/quotas/quotas.h"

#include "state/resources.h"

enum { TOKENS_MAX = 1000 }; /* further tokens count as the rest */

struct replicas {
    const struct rk_machine *items[RK_HOST_GROUPS_MAX + 2];
    uint32_t count;
};

/* With Redis, the locks of group 0 are in a machine of their own. */
static void replicas_init(struct replicas *out, struct rk_host *host)
{
    uint64_t time_ms;
    const struct rk_machine *locks = rk_host_figures(host, 0, &time_ms);
    out->count = 0;
    if (locks != NULL && locks != rk_host_machine(host, 0))
        out->items[out->count++] = locks;
    for (uint32_t group = 0; group <= rk_host_group_count(host); group++)
        if (rk_host_machine(host, group) != NULL)
            out->items[out->count++] = rk_host_machine(host, group);
}

static void line_add(struct rk_memory_line *line, const struct replicas *replicas,
                     struct rk_slice owner)
{
    for (uint32_t i = 0; i < replicas->count; i++)
        rk_machine_owner_holdings(replicas->items[i], owner, &line->holdings);
    line->bytes = rk_holdings_sum(&line->holdings, RK_HOLDS_MESSAGES, RK_HOLDING_COUNT);
}

/* Empty: there is none. */
static struct rk_slice token_owner_after(const struct replicas *replicas,
                                         struct rk_slice after)
{
    struct rk_slice first = RK_SLICE_EMPTY;
    for (uint32_t i = 0; i < replicas->count; i++) {
        struct rk_slice owner = rk_machine_token_owner_after(replicas->items[i], after);
        if (owner.size != 0 && (first.size == 0 || rk_slice_compare(owner, first) < 0))
            first = owner;
    }
    return first;
}

static bool add_others(struct rk_reply *reply, const struct replicas *replicas,
                       struct rk_arena *arena)
{
    struct rk_memory_line rest = {0};
    struct rk_slice owner = RK_SLICE_EMPTY;
    line_add(&rest, replicas, owner);
    for (uint32_t count = 0; (owner = token_owner_after(replicas, owner)).size != 0;
         count++) {
        struct rk_memory_line *line = &rest;
        if (count < TOKENS_MAX) {
            line = &reply->memory[reply->memory_count++];
            line->token = rk_arena_copy(arena, rk_slice_of(owner.data + 1, owner.size - 1));
            if (line->token.size != owner.size - 1) return false;
        }
        line_add(line, replicas, owner);
    }
    reply->memory[reply->memory_count++] = rest;
    return true;
}

bool rk_quotas_add_memory(struct rk_reply *reply, struct rk_broker *broker,
                          bool with_others, struct rk_arena *arena)
{
    struct replicas replicas;
    uint8_t owner[RK_OWNER_SIZE_MAX] = {RK_OWNER_PREFIX};
    _Static_assert(RK_OWNER_SIZE_MAX > (int)RK_NAME_MAX, "an owner can have any prefix");
    replicas_init(&replicas, rk_broker_host(broker));
    reply->memory =
        rk_arena_calloc(arena, reply->quota_count + 1 + (with_others ? TOKENS_MAX : 0),
                        sizeof(*reply->memory));
    if (reply->memory == NULL) return false;

    for (uint32_t i = 0; i < reply->quota_count; i++) {
        struct rk_memory_line *line = &reply->memory[reply->memory_count++];
        line->prefix = reply->quotas[i].prefix;
        memcpy(owner + 1, line->prefix.data, line->prefix.size);
        line_add(line, &replicas, rk_slice_of(owner, 1 + line->prefix.size));
    }
    return !with_others || add_others(reply, &replicas, arena);
}
