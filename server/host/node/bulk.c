#include "host/node/node_internal.h"

#include "api/contracts/cache_policy.h"
#include "api/delivery_id.h"
#include "api/jobset.h"
#include "api/log/kept.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* The least share of a cache that a group bounds (state/caches/caches.h has the same). */
#define SHARE_MIN (64u << 10)

/* Calls over several groups: ids and keys are dealt to their groups, lists and counters
 * are asked of every group; the answers are put together in the order of the request. */

/* A call over several groups. */
struct rk_gather_part {
    struct rk_call *call;       /* NULL: answered */
    struct rk_kept_reply reply; /* once answered; */
    enum rk_status status;      /* or why it could not be kept */
    struct rk_position_item position;
    uint64_t position_history;
    uint32_t *places; /* where its lines stand in the whole; NULL: lists */
    uint32_t place_count;
};

struct rk_gather {
    struct rk_list link; /* in node->gathers */
    struct rk_call *call;
    uint64_t limit;
    uint32_t part_count;
    uint32_t open_count;
    uint32_t line_count;
    bool is_bulk;
    struct rk_gather_part parts[];
};

static enum rk_status slot_of_id(struct rk_slice id, uint32_t *slot)
{
    struct rk_delivery_id delivery;
    enum rk_status status = rk_delivery_id_parse(&delivery, id);
    if (status != RK_OK) return status;
    if (delivery.slot >= RK_SLOT_COUNT) return RK_ERANGE;
    *slot = delivery.slot;
    return RK_OK;
}

static enum rk_status route_ids(struct rk_node *node, const struct rk_request *request,
                                uint32_t *group, struct rk_reply *error)
{
    /* An operation without a plural form has only `id`. */
    const struct rk_slice *ids = request->ids.count > 0 ? request->ids.items : &request->id;
    for (uint32_t i = 0; i == 0 || i < request->ids.count; i++) {
        uint32_t slot;
        enum rk_status status = slot_of_id(ids[i], &slot);
        if (status != RK_OK) {
            rk_host_reply_init(error, request->op);
            error->status = status;
            error->field = rk_slice_of_string(request->is_bulk ? "ids" : "id");
            snprintf(error->text, sizeof(error->text),
                     "%s: invalid message or delivery ID; pass an id that queue.publish or "
                     "queue.consume returned",
                     request->is_bulk ? "ids" : "id");
            return status;
        }
        uint32_t at = node->slots.group[slot];
        if (i > 0 && at != *group) {
            *group = RK_ROUTE_MANY;
            return RK_OK;
        }
        *group = at;
    }
    return RK_OK;
}

static uint32_t route_keys(const struct rk_node *node, const struct rk_request *request)
{
    uint32_t group = rk_slot_map_group(&node->slots, rk_request_key(request, 0));
    for (uint32_t i = 1; i < rk_request_key_count(request); i++)
        if (rk_slot_map_group(&node->slots, rk_request_key(request, i)) != group)
            return RK_ROUTE_MANY;
    return group;
}

enum rk_status rk_node_route(struct rk_node *node, const struct rk_request *request,
                             uint32_t *group, struct rk_reply *error)
{
    struct rk_loop *loop = node->loop;
    *group = 0;
    bool is_internal = rk_op_info(request->op)->is_internal;
    if (request->op == RK_OP_CLUSTER_TRANSFER ||
        (is_internal && RK_HAS(request, GROUP_ID))) {
        if (!RK_HAS(request, GROUP_ID)) {
            *group = RK_ROUTE_MANY;
        } else if (request->group_id > loop->group_count) {
            rk_host_reply_init(error, request->op);
            error->status = RK_ERANGE;
            error->field = RK_SLICE_LITERAL("group");
            snprintf(error->text, sizeof(error->text),
                     "group: %" PRIu64 " is outside the allowed range of 0 to %" PRIu32,
                     (uint64_t)request->group_id, loop->group_count);
            return RK_ERANGE;
        } else {
            *group = (uint32_t)request->group_id;
        }
        return RK_OK;
    }
    switch (rk_op_info(request->op)->group) {
    case RK_GROUP_ID:
        if (request->unique_key.size == 0) return route_ids(node, request, group, error);
        *group = rk_slot_map_group(&node->slots, rk_topic_base(request->topic));
        break;
    case RK_GROUP_TOPIC:
        *group = request->topic.size == 0
                     ? RK_ROUTE_MANY
                     : rk_slot_map_group(&node->slots, rk_topic_base(request->topic));
        break;
    case RK_GROUP_KEY: *group = route_keys(node, request); break;
    case RK_GROUP_NAME: *group = rk_slot_map_group(&node->slots, request->name); break;
    case RK_GROUP_ALL: *group = RK_ROUTE_MANY; break;
    case RK_GROUP_NONE:
    case RK_GROUP_ZERO: break;
    }
    return RK_OK;
}

/* --- splitting ----------------------------------------------------------------------- */

static void gather_free(struct rk_gather *gather)
{
    rk_list_remove(&gather->link);
    for (uint32_t i = 0; i < gather->part_count; i++) {
        rk_kept_drop(&gather->parts[i].reply);
        rk_free(gather->parts[i].places);
    }
    rk_free(gather);
}

static struct rk_gather *gather_new(struct rk_node *node, uint32_t part_count)
{
    struct rk_gather *gather =
        rk_calloc(1, sizeof(*gather) + part_count * sizeof(gather->parts[0]));
    if (gather == NULL) return NULL;
    gather->part_count = part_count;
    rk_list_push_back(&node->gathers, &gather->link);
    return gather;
}

static enum rk_status part_start(struct rk_gather *gather, uint32_t part,
                                 struct rk_group *group, const struct rk_request *request,
                                 uint64_t deadline_ms)
{
    struct rk_call *call;
    enum rk_status status = rk_call_new(&call, group, request);
    if (status != RK_OK) return status;
    call->gather = gather;
    call->part = part;
    gather->parts[part].call = call;
    gather->open_count++;
    rk_call_start(call, request, deadline_ms);
    return RK_OK;
}

static uint32_t group_of_line(const struct rk_node *node, const struct rk_request *request,
                              uint32_t line)
{
    uint32_t slot = 0;
    if (rk_op_info(request->op)->group == RK_GROUP_ID) {
        /* Checked by rk_node_route. */
        if (slot_of_id(request->ids.items[line], &slot) != RK_OK) return 1;
        return node->slots.group[slot];
    }
    return rk_slot_map_group(&node->slots, rk_request_key(request, line));
}

/* Replaces an array with a copy of the part's items. False: no memory. */
static bool pick(struct rk_arena *arena, void *array, uint32_t *count, size_t size,
                 const struct rk_gather_part *part)
{
    const uint8_t *all;
    if (*count == 0) return true;
    memcpy(&all, array, sizeof(all));
    uint8_t *items = rk_arena_alloc(arena, part->place_count * size);
    if (items == NULL) return false;
    for (uint32_t i = 0; i < part->place_count; i++)
        memcpy(items + i * size, all + part->places[i] * size, size);
    memcpy(array, &items, sizeof(items));
    *count = part->place_count;
    return true;
}

static bool share_pick(struct rk_arena *arena, struct rk_request *share,
                       const struct rk_gather_part *part)
{
    struct rk_strings *const lists[] = {&share->ids, &share->keys, &share->results};
    if (rk_request_needs_cache_ttl(share)) RK_SET(share, NUMBER); /* see request_log.c */
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        if (!pick(arena, &lists[i]->items, &lists[i]->count, sizeof(struct rk_slice), part))
            return false;
    return pick(arena, &share->entries, &share->entry_count, sizeof(*share->entries), part);
}

static enum rk_status deal_lines(struct rk_node *node, struct rk_gather **out,
                                 const struct rk_request *request, uint64_t deadline_ms)
{
    struct rk_loop *loop = node->loop;
    bool has_ids = rk_op_info(request->op)->group == RK_GROUP_ID;
    uint32_t line_count = has_ids ? request->ids.count : rk_request_key_count(request);
    uint32_t *groups = rk_arena_alloc(&loop->replies, line_count * sizeof(*groups));
    uint32_t counts[RK_HOST_GROUPS_MAX + 1] = {0};
    uint32_t part_count = 0;
    if (groups == NULL) return RK_ENOMEM;
    for (uint32_t i = 0; i < line_count; i++) {
        groups[i] = group_of_line(node, request, i);
        part_count += counts[groups[i]]++ == 0;
    }
    struct rk_gather *gather = *out = gather_new(node, part_count);
    if (gather == NULL) return RK_ENOMEM;
    gather->line_count = line_count;
    uint32_t at = 0;
    for (uint32_t id = 1; id <= loop->group_count; id++) {
        if (counts[id] == 0) continue;
        struct rk_request share = *request;
        struct rk_gather_part *part = &gather->parts[at];
        part->places = rk_malloc(counts[id] * sizeof(*part->places));
        if (part->places == NULL) return RK_ENOMEM;
        for (uint32_t i = 0; i < line_count; i++)
            if (groups[i] == id) part->places[part->place_count++] = i;
        if (!share_pick(&loop->replies, &share, part)) return RK_ENOMEM;
        enum rk_status status =
            part_start(gather, at++, node->groups[id].of, &share, deadline_ms);
        if (status != RK_OK) return status;
    }
    return RK_OK;
}

static enum rk_status deal_all(struct rk_node *node, struct rk_gather **out,
                               const struct rk_request *request, uint64_t deadline_ms)
{
    struct rk_loop *loop = node->loop;
    bool is_transfer = request->op == RK_OP_CLUSTER_TRANSFER;
    uint32_t first = is_transfer ? 0 : 1;
    struct rk_gather *gather = *out = gather_new(node, loop->group_count + 1 - first);
    if (gather == NULL) return RK_ENOMEM;
    /* A cache lives in all groups: each bounds its share. */
    struct rk_request share = *request;
    if (request->op == RK_OP_CACHE_CONFIGURE) share.bytes_max /= loop->group_count;
    if (request->op == RK_OP_CACHE_TOP) share.limit = RK_BATCH_MAX; /* to be added up */
    for (uint32_t id = first; id <= loop->group_count; id++) {
        enum rk_status status =
            part_start(gather, id - first, node->groups[id].of, &share, deadline_ms);
        if (status != RK_OK) return status;
    }
    return RK_OK;
}

static void gather_fail(struct rk_call *call, struct rk_gather *gather,
                        enum rk_status status)
{
    if (gather != NULL) {
        for (uint32_t i = 0; i < gather->part_count; i++)
            if (gather->parts[i].call != NULL) rk_call_free(gather->parts[i].call);
        gather_free(gather);
    }
    call->gather = NULL;
    rk_call_fail(call, status,
                 "out of memory, or too many requests are in flight; retry later");
}

static bool is_share_too_small(const struct rk_node *node, const struct rk_request *request)
{
    const struct rk_loop *loop = node->loop;
    return request->op == RK_OP_CACHE_CONFIGURE && request->bytes_max != 0 &&
           request->bytes_max / loop->group_count < SHARE_MIN;
}

void rk_node_gather(struct rk_node *node, uint64_t number, const struct rk_request *request,
                    uint64_t deadline_ms)
{
    struct rk_loop *loop = node->loop;
    struct rk_gather *gather = NULL;
    struct rk_call *call;
    struct rk_request none;
    memset(&none, 0, sizeof(none));
    none.op = RK_OP_CLUSTER_INFO; /* a whole has no request of its own */
    enum rk_status status = rk_call_new(&call, node->groups[0].of, &none);
    if (status == RK_OK) {
        status = rk_call_number(call, number);
        if (status != RK_OK) rk_call_free(call);
    }
    if (status != RK_OK) {
        struct rk_reply reply;
        rk_host_reply_init(&reply, request->op);
        reply.status = status;
        loop->io.reply(loop->io.context, number, &reply);
        return;
    }
    call->op = (uint8_t)request->op;
    call->state = RK_CALL_GATHER;
    if (is_share_too_small(node, request)) {
        rk_call_fail(call, RK_ERANGE,
                     "bytes_max: %" PRIu64 " is below the minimum of %" PRIu64
                     " (64 KiB per data group)",
                     request->bytes_max, (uint64_t)SHARE_MIN * loop->group_count);
        return;
    }
    enum rk_group_kind route = rk_op_info(request->op)->group;
    bool has_lines = route == RK_GROUP_ID || route == RK_GROUP_KEY;
    status = has_lines ? deal_lines(node, &gather, request, deadline_ms)
                       : deal_all(node, &gather, request, deadline_ms);
    if (status != RK_OK) {
        gather_fail(call, gather, status);
        return;
    }
    gather->call = call;
    gather->limit = request->limit;
    gather->is_bulk = request->is_bulk || request->tags.count != 0;
    call->gather = gather;
}

/* --- merging ------------------------------------------------------------------------- */

static int listed_compare(const void *a, const void *b)
{
    const struct rk_listed *first = a, *second = b;
    return rk_slice_compare(first->name, second->name);
}

/* Appends to an array; false: no memory. */
static bool join(struct rk_arena *arena, void *array, uint32_t *count, const void *more,
                 uint32_t more_count, size_t size)
{
    void *old;
    memcpy(&old, array, sizeof(old));
    if (more_count == 0) return true;
    uint8_t *items = rk_arena_alloc(arena, (size_t)(*count + more_count) * size);
    if (items == NULL) return false;
    if (*count > 0) memcpy(items, old, *count * size);
    memcpy(items + *count * size, more, more_count * size);
    memcpy(array, &items, sizeof(items));
    *count += more_count;
    return true;
}

static bool lists_add(struct rk_arena *arena, struct rk_reply *whole,
                      const struct rk_reply *part)
{
    if (part->after.size != 0 && /* it has more */
        (whole->after.size == 0 || rk_slice_compare(part->after, whole->after) < 0))
        whole->after = part->after;
    return join(arena, &whole->listed, &whole->listed_count, part->listed,
                part->listed_count, sizeof(*part->listed)) &&
           join(arena, &whole->topics, &whole->topic_count, part->topics, part->topic_count,
                sizeof(*part->topics)) &&
           join(arena, &whole->jobsets, &whole->jobset_count, part->jobsets,
                part->jobset_count, sizeof(*part->jobsets)) &&
           join(arena, &whole->caches, &whole->cache_count, part->caches, part->cache_count,
                sizeof(*part->caches));
}

static int table_compare(const void *a, const void *b)
{
    const struct rk_topic_line *first = a, *second = b;
    return rk_slice_compare(first->name, second->name);
}

/* A page of names: as many as were asked for, and where the next one begins. */
static uint32_t page_end(struct rk_reply *whole, uint64_t limit, uint32_t count,
                         const struct rk_slice *last)
{
    if (limit == 0 || count < limit) return count;
    if (count > limit || whole->after.size > 0) whole->after = *last;
    return (uint32_t)limit;
}

static void lists_finish(const struct rk_gather *gather, struct rk_reply *whole,
                         uint8_t cursor[RK_JOBSET_KEY_MAX])
{
    uint64_t limit = gather->limit;
    rk_jobset_pages_merge(whole, limit, cursor);
    if (whole->listed_count > 0) {
        qsort(whole->listed, whole->listed_count, sizeof(*whole->listed), listed_compare);
        whole->listed_count = page_end(whole, limit, whole->listed_count,
                                       &whole->listed[limit > 0 ? limit - 1 : 0].name);
    }
    if (whole->op == RK_OP_QUEUE_TABLE && whole->topic_count > 0) {
        qsort(whole->topics, whole->topic_count, sizeof(*whole->topics), table_compare);
        whole->topic_count = page_end(whole, limit, whole->topic_count,
                                      &whole->topics[limit > 0 ? limit - 1 : 0].name);
    } else {
        whole->topic_count = rk_topic_lines_sort(whole->topics, whole->topic_count, limit);
    }
    whole->cache_count = rk_cache_lines_sort(whole->caches, whole->cache_count, limit);
}

/* Counters add up; settings are those of whichever group has any. */
static bool stats_add(struct rk_arena *arena, struct rk_reply *whole,
                      const struct rk_reply *part)
{
    if (part->topic_stats != NULL) {
        struct rk_topic_stats *sum = rk_arena_calloc(arena, 1, sizeof(*sum));
        if (sum == NULL) return false;
        *sum = *part->topic_stats;
        if (whole->topic_stats != NULL) rk_topic_stats_merge(sum, whole->topic_stats);
        whole->topic_stats = sum;
    }
    if (part->cache_stats != NULL) {
        struct rk_cache_stats *sum = rk_arena_calloc(arena, 1, sizeof(*sum));
        if (sum == NULL) return false;
        *sum = *part->cache_stats;
        /* Groups can differ after a failed cache.configure. "none" must hold for all. */
        if (whole->cache_stats == NULL || rk_cache_policy_is_none(whole->policy))
            whole->policy = part->policy;
        if (whole->cache_stats != NULL) rk_cache_stats_merge(sum, whole->cache_stats);
        whole->cache_stats = sum;
    }
    return true;
}

static void lines_add(struct rk_reply *whole, const struct rk_gather_part *part,
                      const struct rk_reply *reply)
{
    for (uint32_t i = 0; i < part->place_count; i++) {
        if (whole->results != NULL && i < reply->result_count)
            whole->results[part->places[i]] = reply->results[i];
        if (whole->entries != NULL && i < reply->entry_count)
            whole->entries[part->places[i]] = reply->entries[i];
    }
}

static bool part_add(struct rk_arena *arena, struct rk_reply *whole,
                     const struct rk_gather_part *part, const struct rk_reply *reply)
{
    lines_add(whole, part, reply);
    whole->ok = whole->ok && reply->ok;
    whole->ack = whole->ack && reply->ack;
    whole->deleted = whole->deleted && reply->deleted;
    whole->count += reply->count;
    if (whole->op == RK_OP_TOPIC_USAGE) {
        whole->version += reply->version;
        whole->lease_ms += reply->lease_ms;
        whole->number_value += reply->number_value;
    }
    if (reply->visibility_ms > whole->visibility_ms)
        whole->visibility_ms = reply->visibility_ms;
    return lists_add(arena, whole, reply) && stats_add(arena, whole, reply);
}

static enum rk_status whole_init(struct rk_gather *gather, struct rk_arena *arena,
                                 struct rk_reply *whole)
{
    enum rk_op op = (enum rk_op)gather->call->op;
    rk_host_reply_init(whole, op);
    whole->is_bulk = gather->is_bulk;
    whole->ok = whole->ack = whole->deleted = true;
    if (gather->line_count == 0) return RK_OK;
    if (op == RK_OP_CACHE_GET) {
        whole->entries =
            rk_arena_calloc(arena, gather->line_count, sizeof(*whole->entries));
        whole->entry_count = gather->line_count;
        return whole->entries == NULL ? RK_ENOMEM : RK_OK;
    }
    whole->results = rk_arena_calloc(arena, gather->line_count, sizeof(*whole->results));
    whole->result_count = gather->line_count;
    return whole->results == NULL ? RK_ENOMEM : RK_OK;
}

/* The error of a part becomes the error of the whole. It is "not done" only if no part can
 * have taken effect. */
static void error_take(struct rk_reply *whole, const struct rk_reply *part,
                       bool may_be_done)
{
    enum rk_op op = whole->op;
    *whole = *part;
    whole->op = op;
    if (may_be_done) rk_reply_doubt(whole);
}

/* Where each group stood, so that later reads of the client see what this call did. */
static void positions_add(const struct rk_gather *gather, struct rk_arena *arena,
                          struct rk_reply *whole)
{
    struct rk_position_item *items =
        rk_arena_alloc(arena, gather->part_count * sizeof(*items));
    uint32_t count = 0;
    whole->position_history = 0;
    for (uint32_t i = 0; i < gather->part_count && items != NULL; i++) {
        const struct rk_gather_part *part = &gather->parts[i];
        if (part->position_history == 0) continue;
        whole->position_history = part->position_history;
        items[count++] = part->position;
    }
    if (count == 0) return;
    whole->positions = items;
    whole->position_count = count;
    whole->position_group = items[0].group;
    whole->position_index = items[0].index;
}

static void gather_finish(struct rk_loop *loop, struct rk_gather *gather)
{
    struct rk_call *call = gather->call;
    struct rk_reply whole, reply, failure;
    uint8_t cursor[RK_JOBSET_KEY_MAX];
    bool may_be_done = false, has_failed = false;
    enum rk_status status = whole_init(gather, &loop->replies, &whole);
    for (uint32_t i = 0; i < gather->part_count && status == RK_OK; i++) {
        struct rk_gather_part *part = &gather->parts[i];
        status = part->status;
        if (status == RK_OK) status = rk_kept_show(&reply, &part->reply, &loop->replies);
        if (status != RK_OK) break;
        if (reply.status != RK_OK) {
            if (reply.outcome == RK_OUTCOME_UNKNOWN) may_be_done = true;
            if (!has_failed || failure.outcome != RK_OUTCOME_UNKNOWN) failure = reply;
            has_failed = true;
        } else {
            may_be_done = true;
            if (!part_add(&loop->replies, &whole, part, &reply)) status = RK_ENOMEM;
        }
    }
    if (status != RK_OK) {
        /* All parts were answered: of writes nobody will know what was done. */
        rk_host_reply_init(&whole, (enum rk_op)call->op);
        whole.status = status;
        rk_reply_doubt(&whole);
    } else if (has_failed) {
        error_take(&whole, &failure, may_be_done);
    } else {
        lists_finish(gather, &whole, cursor);
    }
    if (whole.status != RK_OK) loop->metrics.calls_failed++;
    positions_add(gather, &loop->replies, &whole);
    call->gather = NULL;
    if (call->number != 0) loop->io.reply(loop->io.context, call->number, &whole);
    gather_free(gather);
    rk_call_free(call);
}

void rk_node_part_answered(struct rk_node *node, struct rk_call *call,
                           const struct rk_reply *reply)
{
    struct rk_gather *gather = call->gather;
    struct rk_gather_part *part = &gather->parts[call->part];
    part->status = rk_reply_keep(&part->reply, reply);
    part->position =
        (struct rk_position_item){reply->position_group, reply->position_index};
    part->position_history = reply->position_history;
    part->call = NULL;
    call->gather = NULL;
    rk_call_free(call);
    if (--gather->open_count == 0) gather_finish(node->loop, gather);
}

void rk_node_gather_drop(struct rk_call *call)
{
    struct rk_gather *gather = call->gather;
    for (uint32_t i = 0; i < gather->part_count; i++) {
        struct rk_call *part = gather->parts[i].call;
        if (part == NULL) continue;
        part->gather = NULL;
        rk_call_drop(part);
    }
    gather_free(gather);
    rk_call_free(call);
}

void rk_node_gathers_free(struct rk_node *node)
{
    while (!rk_list_is_empty(&node->gathers))
        gather_free(RK_CONTAINER(node->gathers.next, struct rk_gather, link));
}
