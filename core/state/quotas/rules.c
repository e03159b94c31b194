/* A sorted copy of the quotas, in which a binary search finds those that apply to a name.
 */
#include "state/quotas/quotas_internal.h"

#include "api/rights.h"
#include "base/alloc.h"
#include "base/hash.h"

/* Starts at a rule that is not greater than the name. Every prefix of the name that is not
 * greater than that rule is also a prefix of the rule. */
static int32_t enclosing(const struct rk_quota_rules *rules, int32_t at,
                         struct rk_slice name)
{
    while (at != RK_QUOTA_NONE && !rk_slice_has_prefix(name, rules->items[at].prefix))
        at = rules->items[at].parent;
    return at;
}

enum rk_status rk_quota_rules_copy(struct rk_quota_rules *out,
                                   const struct rk_quota_rules *rules)
{
    size_t size = rules->count * sizeof(*rules->items);
    *out = (struct rk_quota_rules){0};
    if (rules->count == 0) return RK_OK;
    for (uint32_t i = 0; i < rules->count; i++)
        size += rules->items[i].prefix.size;
    out->items = rk_malloc(size);
    if (out->items == NULL) return RK_ENOMEM;
    uint8_t *text = (uint8_t *)(out->items + rules->count);
    for (; out->count < rules->count; out->count++) {
        struct rk_quota_rule rule = rules->items[out->count];
        memcpy(text, rule.prefix.data, rule.prefix.size);
        rule.prefix.data = text;
        text += rule.prefix.size;
        rule.parent = enclosing(out, (int32_t)out->count - 1, rule.prefix);
        out->items[out->count] = rule;
        out->prefix_hash = rk_hash_seeded(rule.prefix, out->prefix_hash) | 1;
    }
    return RK_OK;
}

enum rk_status rk_quota_rules_init(struct rk_quota_rules *out,
                                   const struct rk_machine *machine)
{
    struct rk_names_walk walk;
    struct rk_quota_rules borrowed = {
        .items = rk_calloc(machine->quotas->count + 1, sizeof(*borrowed.items))};
    if (borrowed.items == NULL) return RK_ENOMEM;
    rk_names_walk_begin(&walk, &machine->quotas->by_prefix, RK_SLICE_EMPTY, RK_SLICE_EMPTY);
    for (struct rk_name_node *node; (node = rk_names_walk_next(&walk)) != NULL;) {
        const struct rk_quota *quota = RK_CONTAINER(node, struct rk_quota, order);
        borrowed.items[borrowed.count++] =
            (struct rk_quota_rule){.prefix = node->name,
                                   .bytes_max = quota->bytes_max,
                                   .objects_max = quota->objects_max};
    }
    enum rk_status status = rk_quota_rules_copy(out, &borrowed);
    rk_free(borrowed.items);
    return status;
}

void rk_quota_rules_fini(struct rk_quota_rules *rules)
{
    rk_free(rules->items);
    *rules = (struct rk_quota_rules){0};
}

int32_t rk_quota_rules_match(const struct rk_quota_rules *rules, struct rk_slice cache,
                             struct rk_slice name)
{
    uint8_t joined[2 * RK_NAME_MAX + 1];
    cache = rk_rights_space(cache);
    if (cache.size > 0 && cache.size + name.size < sizeof(joined)) {
        memcpy(joined, cache.data, cache.size);
        joined[cache.size] = '/';
        if (name.size > 0) memcpy(joined + cache.size + 1, name.data, name.size);
        name = rk_slice_of(joined, cache.size + 1 + name.size);
    }
    uint32_t low = 0, high = rules->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (rk_slice_compare(rules->items[middle].prefix, name) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return enclosing(rules, (int32_t)low - 1, name);
}
