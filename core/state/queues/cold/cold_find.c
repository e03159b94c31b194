/* Searches that cover both hot and cold messages. */
#include "state/queues/cold/cold.h"

#include "base/mutant.h"

static const struct rk_ref NONE;

/* --- by ID */

static struct rk_ref run_find(struct rk_run *run, uint64_t number)
{
    for (uint32_t low = 0, high = run->count; low < high;) {
        uint32_t middle = (low + high) / 2;
        uint32_t slot = (uint32_t)rk_run_slot_by_id(run, middle);
        uint64_t found = rk_run_value(run, RK_COLUMN_ID, slot);
        if (found == number)
            return run->flags[slot] != 0 ? (struct rk_ref){NULL, run, slot} : NONE;
        if (found < number)
            low = middle + 1;
        else
            high = middle;
    }
    return NONE;
}

/* A message keeps its ID only within its hash slot, so only that slot's runs are searched.
 * An ID with another slot must then miss a hot message, too. Outbox entries have no ID. */
struct rk_ref rk_message_find(const struct rk_machine *machine,
                              const struct rk_delivery_id *id)
{
    struct rk_message *hot =
        (void *)rk_object_find(machine, RK_OBJECT_MESSAGE, id->message);
    if (hot != NULL && hot->topic->outbox != NULL) return NONE;
    if (hot != NULL)
        return machine->version < RK_BACKLOG_VERSION || hot->topic->slot == id->slot
                   ? (struct rk_ref){.hot = hot}
                   : NONE;
    const struct rk_span_search search = {&machine->queues->cold.runs, id->slot,
                                          id->message, id->message};
    for (struct rk_span *span = NULL; (span = rk_span_next(&search, span)) != NULL;) {
        struct rk_ref ref = run_find(RK_CONTAINER(span, struct rk_run, by_id), id->message);
        if (ref.run != NULL) return ref.run->topic->outbox == NULL ? ref : NONE;
    }
    return NONE;
}

struct rk_ref rk_topic_message(const struct rk_machine *machine,
                               const struct rk_topic *topic, uint64_t number)
{
    const struct rk_delivery_id id = {.slot = topic->slot, .message = number};
    const struct rk_ref ref = rk_message_find(machine, &id);
    return rk_ref_exists(ref) && rk_ref_topic(ref) == topic ? ref : NONE;
}

/* --- in publish order */

/* The first slot from `slot` on that belongs to the walk, or run->count. */
static uint32_t skip_others(const struct rk_walk *walk, const struct rk_run *run,
                            uint32_t slot)
{
    uint8_t flag = walk->scope == RK_WALK_ALL ? RK_SLOT_LIVE : RK_SLOT_DEAD_LETTER;
    while (slot < run->count && (run->flags[slot] & flag) == 0)
        slot++;
    return slot;
}

static uint32_t slot_after(const struct rk_run *run, uint64_t order)
{
    uint32_t low = 0, high = run->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (rk_run_order(run, middle) <= order)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void walk_seek(struct rk_walk *walk)
{
    const struct rk_topic *topic = walk->topic;
    bool is_all = walk->scope == RK_WALK_ALL;
    walk->at = NONE;
    if (!walk->skips_hot)
        walk->at.hot = is_all ? rk_topic_hot_after(topic, walk->order)
                              : rk_index_after(&topic->dead_letters, walk->order);
    uint64_t best = walk->at.hot != NULL ? walk->at.hot->order : UINT64_MAX;
    struct rk_span_search search = {&topic->cold.runs, walk->scope, walk->order + 1,
                                    UINT64_MAX};
    for (struct rk_span *span = NULL; (span = rk_span_next(&search, span)) != NULL;) {
        struct rk_run *run = is_all ? RK_CONTAINER(span, struct rk_run, by_order)
                                    : RK_CONTAINER(span, struct rk_run, dead_letters);
        uint32_t slot = skip_others(walk, run, slot_after(run, walk->order));
        walk->probes++;
        if (slot == run->count) continue;
        uint64_t order = rk_run_order(run, slot);
        if (order < best) {
            search.high = best;
            best = order;
            walk->at = (struct rk_ref){NULL, run, slot};
        } else if (order < search.high) {
            search.high = order;
        }
    }
    walk->until = search.high;
    walk->order = best;
}

struct rk_ref rk_walk_next(struct rk_walk *walk)
{
    const struct rk_run *run = walk->at.run;
    uint32_t slot = run != NULL ? skip_others(walk, run, walk->at.slot + 1) : 0;
    if (run != NULL && slot < run->count && rk_run_order(run, slot) < walk->until) {
        walk->at.slot = slot;
        walk->order = rk_run_order(run, slot);
    } else if (walk->order != UINT64_MAX) {
        walk_seek(walk);
    }
    return walk->at;
}

void rk_walk_skip_stretch(struct rk_walk *walk)
{
    walk->at.slot = slot_after(walk->at.run, walk->until) - 1;
    walk->order = rk_ref_order(walk->at);
}

/* --- by filter */

static bool lane_passes(const struct rk_lane *lane, struct rk_cold_filter filter)
{
    return (filter.tenant_id == 0 || lane->tenant_id == filter.tenant_id) &&
           !(filter.skips_debounced && lane->is_debounced);
}

static bool any_lane_passes(const struct rk_run *run, struct rk_cold_filter filter)
{
    for (uint32_t i = 0; i < run->lane_count; i++)
        if (lane_passes(&run->lanes[i], filter)) return true;
    return false;
}

struct rk_ref rk_cold_search(const struct rk_topic *topic, struct rk_cold_filter filter,
                             uint64_t after, uint64_t last)
{
    struct rk_ref found = NONE;
    struct rk_span_search search = {&topic->cold.runs, RK_WALK_ALL, after + 1, last};
    for (struct rk_span *span = NULL; (span = rk_span_next(&search, span)) != NULL;) {
        struct rk_run *run = RK_CONTAINER(span, struct rk_run, by_order);
        if ((filter.flags & RK_SLOT_GROUP) != 0 && run->groups == NULL) continue;
        struct rk_ref at = {NULL, run, slot_after(run, after)};
        uint32_t end = slot_after(run, search.high);
        if (end - at.slot > run->lane_count && !any_lane_passes(run, filter)) continue;
        while (at.slot < end && ((run->flags[at.slot] & filter.flags) != filter.flags ||
                                 !lane_passes(rk_slot_lane(at), filter)))
            at.slot++;
        if (at.slot == end) continue;
        found = at;
        search.high = rk_ref_order(at);
    }
    return found;
}

/* --- by key */

struct rk_tree_key rk_cold_group_key(const struct rk_tree_node *node)
{
    const struct rk_cold_key *key = RK_CONTAINER_CONST(node, struct rk_cold_key, node);
    return (struct rk_tree_key){key->digest.a, key->digest.b,
                                rk_run_order(key->run, (uint32_t)(key - key->run->groups))};
}

struct rk_tree_key rk_cold_unique_key(const struct rk_tree_node *node)
{
    const struct rk_cold_key *key = RK_CONTAINER_CONST(node, struct rk_cold_key, node);
    return (struct rk_tree_key){key->digest.a, key->digest.b, 0};
}

static const struct rk_cold_key *key_if(const struct rk_tree_node *node,
                                        struct rk_digest digest)
{
    if (node == NULL) return NULL;
    const struct rk_cold_key *key = RK_CONTAINER_CONST(node, struct rk_cold_key, node);
    return rk_digest_is_equal(key->digest, digest) ? key : NULL;
}

struct rk_ref rk_group_next(const struct rk_topic *topic, struct rk_digest digest,
                            uint64_t after)
{
    const struct rk_ref hot = {.hot = rk_group_hot_after(topic, digest, after)};
    const struct rk_tree_key from = {digest.a, digest.b, after + 1};
    const struct rk_cold_key *key =
        key_if(rk_tree_seek(&topic->cold.groups, from, rk_cold_group_key), digest);
    if (key == NULL || (hot.hot != NULL && RK_MUTANT(cold_group_ignored))) return hot;
    const struct rk_ref cold = {NULL, key->run, (uint32_t)(key - key->run->groups)};
    return hot.hot != NULL && hot.hot->order <= rk_ref_order(cold) ? hot : cold;
}

struct rk_ref rk_cold_unique_find(const struct rk_machine *machine, struct rk_slice key)
{
    const struct rk_tree *uniques = &machine->queues->cold.uniques;
    if (uniques->root == NULL) return NONE;
    const struct rk_digest digest = rk_digest_of(key);
    const struct rk_tree_key from = {digest.a, digest.b, 0};
    const struct rk_cold_key *found =
        key_if(rk_tree_seek(uniques, from, rk_cold_unique_key), digest);
    if (found == NULL) return NONE;
    return (struct rk_ref){NULL, found->run, (uint32_t)(found - found->run->uniques)};
}
