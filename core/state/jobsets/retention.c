/* How long an ended set stays. It outlives its dead letters and its unacked steps. When
 * memory is short, successful sets first lose their rows, and are then replaced by
 * markers. */
#include "state/jobsets/jobsets.h"

#include "base/assert.h"
#include "state/outbox/outboxes.h"

enum {
    PAGE_STEPS =
        32, /* freeing a full page takes about as long as removing this many jobs */
    RECHECK_DIVISOR = 4, /* a set looks for its dead letters after this part of its age */
};

static bool awaits_steps(const struct rk_jobset *set)
{
    return !set->is_released &&
           memchr(set->step_states, RK_STEP_PUBLISHED, RK_JOBSET_STEPS) != NULL;
}

/* --- the indexes */

static struct rk_tree_key age_key(const struct rk_tree_node *node)
{
    const struct rk_jobset *set = RK_CONTAINER_CONST(node, struct rk_jobset, age_node);
    return (struct rk_tree_key){set->shelf, set->ended_ms, set->object.id};
}

static uint64_t topic_shelf(uint64_t topic_id, enum rk_shelf shelf)
{
    return 2 * topic_id + (shelf == RK_SHELF_SHRUNK);
}

static struct rk_tree_key topic_key(const struct rk_tree_node *node)
{
    const struct rk_jobset *set = RK_CONTAINER_CONST(node, struct rk_jobset, topic_node);
    return (struct rk_tree_key){topic_shelf(set->topic_id, (enum rk_shelf)set->shelf),
                                set->ended_ms, set->object.id};
}

static enum rk_shelf shelf_of(const struct rk_jobset *set)
{
    if (set->topic_id == 0) return RK_SHELF_NONE;
    if (set->state != RK_JOBSET_COMPLETE || set->counts[RK_ENDING_DEAD] != 0)
        return RK_SHELF_UNFINISHED;
    if (set->counts[RK_ENDING_DONE] != set->total || awaits_steps(set) ||
        set->retained_ms != 0)
        return RK_SHELF_NONE;
    return set->is_shrunk ? RK_SHELF_SHRUNK : RK_SHELF_SPARE;
}

/* This does not change while the set is on that shelf. Keys, and the rows of a shrunk set,
 * are left out, because they are being freed. */
static uint64_t shelved_bytes(const struct rk_jobset *set)
{
    uint64_t bytes = RK_SET_BYTES + set->name_node.name.size + set->tenant_size;
    if (set->shelf == RK_SHELF_SHRUNK) return bytes;
    uint64_t page_count = (set->total + RK_SET_PAGE_ROWS - 1) / RK_SET_PAGE_ROWS;
    return bytes + page_count * RK_SET_PAGE_BYTES + (uint64_t)set->total * RK_ROW_BYTES +
           set->value_bytes;
}

static struct rk_shelved_sets *topic_sums(const struct rk_machine *machine,
                                          const struct rk_jobset *set)
{
    struct rk_topic *topic =
        (void *)rk_object_find(machine, RK_OBJECT_TOPIC, set->topic_id);
    RK_ASSERT(topic != NULL); /* a topic with sets is not removed */
    return &topic->jobsets.shelved;
}

/* sign is 1 to add a spare or shrunk set to the sums, or UINT64_MAX. */
static void count_shelved(struct rk_machine *machine, const struct rk_jobset *set,
                          uint64_t sign)
{
    struct rk_shelved_sets *sums[] = {topic_sums(machine, set), &machine->jobsets->shelved};
    uint64_t bytes = shelved_bytes(set);
    for (size_t i = 0; i < sizeof(sums) / sizeof(sums[0]); i++) {
        uint64_t *sum =
            set->shelf == RK_SHELF_SPARE ? &sums[i]->spare_bytes : &sums[i]->shrunk_bytes;
        RK_ASSERT(sign == 1 || *sum >= bytes);
        *sum += sign * bytes;
    }
}

void rk_jobset_unshelve(struct rk_machine *machine, struct rk_jobset *set)
{
    struct rk_jobsets *sets = machine->jobsets;
    if (set->shelf == RK_SHELF_UNFINISHED) {
        rk_names_remove(&sets->unfinished, &set->unfinished_node);
    } else if (set->shelf != RK_SHELF_NONE) {
        count_shelved(machine, set, UINT64_MAX);
        rk_tree_remove(&sets->by_age, &set->age_node, age_key);
        rk_tree_remove(&sets->by_topic, &set->topic_node, topic_key);
    }
    set->shelf = RK_SHELF_NONE;
}

void rk_jobset_shelve(struct rk_machine *machine, struct rk_jobset *set)
{
    struct rk_jobsets *sets = machine->jobsets;
    enum rk_shelf shelf = shelf_of(set);
    if (shelf == set->shelf) return;
    rk_jobset_unshelve(machine, set);
    set->shelf = (uint8_t)shelf;
    if (shelf == RK_SHELF_UNFINISHED) {
        set->unfinished_node = (struct rk_name_node){.name = set->name_node.name};
        rk_names_insert(&sets->unfinished, &set->unfinished_node);
    } else if (shelf != RK_SHELF_NONE) {
        count_shelved(machine, set, 1);
        rk_tree_insert(&sets->by_age, &set->age_node, age_key);
        rk_tree_insert(&sets->by_topic, &set->topic_node, topic_key);
    }
}

/* Skips from topic to topic, so the time does not depend on the number of sets. */
enum rk_status rk_jobsets_usage(struct rk_reply *out, const struct rk_machine *machine,
                                struct rk_slice prefix, struct rk_arena *arena)
{
    uint8_t key[RK_JOBSET_KEY_MAX];
    struct rk_jobset_line largest[2] = {{.shrunk = false}, {.shrunk = true}};
    struct rk_slice after = RK_SLICE_EMPTY;
    const struct rk_name_node *node;
    while ((node = rk_names_next(&machine->jobsets->names, prefix, after)) != NULL) {
        const struct rk_jobset *set = RK_CONTAINER_CONST(node, struct rk_jobset, name_node);
        if (!rk_slice_has_prefix(rk_jobset_topic_name(set), prefix))
            break; /* it has the separator */
        const struct rk_shelved_sets *held = topic_sums(machine, set);
        const uint64_t bytes[2] = {held->spare_bytes, held->shrunk_bytes};
        out->version += held->spare_bytes;
        out->number_value += (int64_t)held->shrunk_bytes;
        for (int i = 0; i < 2; i++) {
            if (bytes[i] <= largest[i].bytes) continue;
            largest[i].bytes = bytes[i];
            largest[i].topic = rk_jobset_topic_name(set);
        }
        /* The byte after the separator ends the keys of this topic's sets. */
        after = rk_jobset_key(key, rk_jobset_topic_name(set), RK_SLICE_EMPTY);
        key[after.size - 1]++;
    }
    if (largest[0].bytes + largest[1].bytes == 0) return RK_OK;
    out->jobsets = rk_arena_alloc(arena, sizeof(largest));
    if (out->jobsets == NULL) return RK_ENOMEM;
    for (int i = 0; i < 2; i++)
        if (largest[i].bytes != 0) out->jobsets[out->jobset_count++] = largest[i];
    return RK_OK;
}

/* --- unacked steps and dead letters */

uint64_t rk_jobset_deadline(const struct rk_jobset *set)
{
    uint64_t limit_ms = set->ended_ms + RK_JOBSET_STEP_WAIT_MS;
    return awaits_steps(set) && limit_ms > set->expires_ms ? limit_ms : set->expires_ms;
}

bool rk_jobset_outlasts_keep(const struct rk_machine *machine, const struct rk_jobset *set,
                             uint64_t now)
{
    return machine->version >= RK_EDITS_VERSION && set->retained_ms > now &&
           set->retainer != RK_RETAINER_ANY && set->ended_ms != 0 && !set->is_released;
}

bool rk_jobset_is_past_keep(const struct rk_machine *machine, const struct rk_jobset *set,
                            uint64_t now)
{
    if (machine->version < RK_SET_KEYS_VERSION || set->is_released) return false;
    if (set->state == RK_JOBSET_COMPLETE) return now >= set->ended_ms + set->keep_ms;
    /* Its timer deletes a stopped set under the same conditions. */
    return set->owners.data != NULL && rk_jobset_is_stopped(set) &&
           now >= rk_jobset_deadline(set) && set->counts[RK_ENDING_NONE] == 0 &&
           set->steps[RK_ON_ABORT].size == 0;
}

struct rk_jobset *rk_jobset_find_reopened(const struct rk_machine *machine,
                                          const struct rk_request *request, uint64_t now)
{
    struct rk_jobset *set = rk_jobset_find(machine, request->topic, request->name);
    if (set == NULL || !rk_jobset_is_past_keep(machine, set, now)) return set;
    bool may_have_owner = set->owners.data == NULL || set->owners.size != 0;
    return may_have_owner && rk_jobset_outlasts_keep(machine, set, now) ? set : NULL;
}

enum rk_status rk_jobset_step_ended(struct rk_machine *machine, struct rk_apply *apply,
                                    uint64_t number)
{
    uint64_t step = number % 4;
    struct rk_jobset *set = rk_jobset_find_incarnation(machine, apply->request->topic,
                                                       (number & ~RK_NOTICE_STEP_BIT) / 4);
    if (set == NULL || step >= RK_JOBSET_STEPS ||
        set->step_states[step] != RK_STEP_PUBLISHED)
        return RK_OK;
    enum rk_status status = rk_object_touch(machine, &set->object);
    if (status != RK_OK) return status;
    set->step_states[step] = RK_STEP_FINISHED;
    return rk_jobset_settle(machine, apply, set);
}

/* A letter whose record was evicted counts as existing, for as long as its forwarding. */
static bool has_letter(const struct rk_machine *machine, struct rk_member_ref at)
{
    const struct rk_delivery_id id = {.slot = rk_jobset_topic(machine, at.set)->slot,
                                      .message = rk_row_at(at)->number};
    const struct rk_ref ref = rk_message_find(machine, &id);
    if (rk_ref_exists(ref)) return rk_ref_topic(ref)->is_dead && !rk_ref_is_purged(ref);
    const struct rk_job *job = rk_job_find(machine, id.message);
    return job != NULL
               ? job->is_pinned
               : rk_forwarding_covers(machine, rk_jobset_topic_name(at.set), id.message);
}

bool rk_jobset_outlives_letters(const struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_jobset *set)
{
    if (machine->version < RK_SET_KEYS_VERSION || set->state != RK_JOBSET_COMPLETE)
        return false;
    struct rk_member_ref at = {set, set->letters_from};
    for (; (at.ordinal = rk_row_next(at, 1u << RK_ENDING_DEAD)) < set->total;
         at.ordinal++) {
        set->letters_from = at.ordinal;
        if (!rk_jobset_take_steps(machine, apply, 1)) return true; /* and is due again */
        if (!has_letter(machine, at)) continue;
        uint64_t pause_ms = (apply->now - set->ended_ms) / RECHECK_DIVISOR;
        set->expires_ms = apply->now + (pause_ms > set->keep_ms ? pause_ms : set->keep_ms);
        return true;
    }
    return false;
}

/* --- eviction */

enum rk_status rk_jobset_free_rows(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_jobset *set)
{
    enum rk_status status = RK_OK;
    bool is_small = machine->version >= RK_SET_KEYS_VERSION && set->total < PAGE_STEPS;
    while (status == RK_OK && set->total != 0 &&
           rk_jobset_take_steps(machine, apply, is_small ? 1 : PAGE_STEPS))
        status = rk_rows_pop(machine, set);
    return status;
}

/* The sets of one shelf, in a topic or in the whole group. */
struct range {
    const struct rk_tree *tree;
    rk_tree_key_of key_of;
    uint64_t shelf; /* the first part of their keys */
};

static struct range range_of(const struct rk_machine *machine, const struct rk_topic *topic,
                             enum rk_shelf shelf)
{
    if (topic == NULL) return (struct range){&machine->jobsets->by_age, age_key, shelf};
    return (struct range){&machine->jobsets->by_topic, topic_key,
                          topic_shelf(topic->object.id, shelf)};
}

/* NULL if the node is not in the range. */
static struct rk_jobset *set_at(struct range range, struct rk_tree_node *node)
{
    if (node == NULL || range.key_of(node).a != range.shelf) return NULL;
    return range.key_of == age_key ? RK_CONTAINER(node, struct rk_jobset, age_node)
                                   : RK_CONTAINER(node, struct rk_jobset, topic_node);
}

/* The newest set that may be evicted, or NULL. */
static const struct rk_jobset *last_evictable(struct range range)
{
    struct rk_tree_key key = {range.shelf + 1, 0, 0};
    uint64_t bytes = 0;
    for (uint32_t kept = 0;; kept++) {
        struct rk_tree_node *node = rk_tree_below(range.tree, key, range.key_of);
        const struct rk_jobset *set = set_at(range, node);
        if (set == NULL) return NULL;
        bytes += rk_jobset_bytes(set);
        if (kept == RK_JOBSET_KEPT || bytes > RK_JOBSET_KEPT_SIZE) return set;
        key = range.key_of(node);
    }
}

/* Shrunk sets are deleted first. Sets without rows may never have been shrunk. */
static struct range range_to_reclaim(const struct rk_machine *machine,
                                     const struct rk_topic *topic, bool retain)
{
    const struct range shrunk = range_of(machine, topic, RK_SHELF_SHRUNK);
    return !retain && last_evictable(shrunk) != NULL
               ? shrunk
               : range_of(machine, topic, RK_SHELF_SPARE);
}

bool rk_jobsets_can_reclaim(const struct rk_machine *machine, bool retain)
{
    enum rk_shelf shelf = retain ? RK_SHELF_SPARE : RK_SHELF_SHRUNK;
    return machine->version >= RK_SET_KEYS_VERSION &&
           last_evictable(range_of(machine, NULL, shelf)) != NULL;
}

static enum rk_status shrink(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_jobset *set)
{
    enum rk_status status = rk_object_touch(machine, &set->object);
    if (status != RK_OK) return status;
    set->is_shrunk = true;
    set->shrunk_total = set->total;
    return rk_jobset_settle(machine, apply, set);
}

static enum rk_status evict(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_jobset *set)
{
    enum rk_status status = rk_jobset_mark(machine, set, apply->now);
    return status == RK_OK ? rk_jobset_delete(machine, apply, set) : status;
}

/* A drop that is in progress would also remove the set's marker. */
static bool awaits_drop(const struct rk_machine *machine, const struct rk_jobset *set)
{
    const struct rk_topic *topic = rk_jobset_topic(machine, set);
    return machine->version >= RK_SAFE_DEFAULTS_VERSION && topic != NULL &&
           topic->dropped != 0;
}

enum rk_status rk_jobsets_reclaim(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    const struct rk_topic *topic =
        request->topic.size != 0 ? rk_topic_find(machine, request->topic) : NULL;
    if (topic == NULL && request->topic.size != 0) return RK_OK;
    const struct range range = range_to_reclaim(machine, topic, request->retain);
    const struct rk_jobset *last = last_evictable(range);
    enum rk_status status = RK_OK;
    while (status == RK_OK && last != NULL && apply->reply->count < request->number &&
           rk_jobset_take_steps(machine, apply, 1)) {
        struct rk_jobset *set =
            set_at(range, rk_tree_seek(range.tree, (struct rk_tree_key){range.shelf, 0, 0},
                                       range.key_of));
        RK_ASSERT(set != NULL);
        if (!request->retain && awaits_drop(machine, set)) break;
        if (set == last) last = NULL;
        bool stays = request->retain && rk_jobset_topic(machine, set) != NULL;
        /* The page of a small set counts too, and an empty set is progress. */
        apply->reply->count +=
            stays ? rk_jobset_bytes(set) - set->object.bytes + RK_SET_PAGE_BYTES
                  : rk_jobset_bytes(set);
        status = stays ? shrink(machine, apply, set) : evict(machine, apply, set);
    }
    return status;
}
