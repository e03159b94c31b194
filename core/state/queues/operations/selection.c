#include "state/queues/operations/selection.h"

#include "state/queues/tenants/flow.h"

/* Messages that one request examines. A write must stop at the same one on every node, so
 * nothing else bounds it. */
enum { LOOKS_MAX = 8192 };

static struct rk_stretch all_of(const struct rk_topic *topic)
{
    return topic != NULL ? (struct rk_stretch){topic->purged_order, topic->order}
                         : (struct rk_stretch){0, 0};
}

void rk_selection_begin(struct rk_selection *out, const struct rk_machine *machine,
                        const struct rk_request *request, const struct rk_topic *first,
                        const struct rk_topic *second)
{
    *out = (struct rk_selection){.machine = machine,
                                 .request = request,
                                 .looks_left = rk_machine_step(machine, LOOKS_MAX)};
    if (request->group.size != 0) out->digest = rk_digest_of(request->group);
    if (!rk_selection_position_parse(&out->position, request->after))
        out->position = (struct rk_selection_position){{all_of(first), all_of(second)}};
    if (first == NULL) out->position.stretches[0] = all_of(NULL);
    if (second == NULL) out->position.stretches[1] = all_of(NULL);
}

bool rk_state_matches(const struct rk_request *request, struct rk_ref ref)
{
    static const uint8_t filters[] = {[RK_MESSAGE_READY] = RK_STATE_READY,
                                      [RK_MESSAGE_DELAYED] = RK_STATE_DELAYED,
                                      [RK_MESSAGE_IN_FLIGHT] = RK_STATE_IN_FLIGHT};
    return request->state == RK_STATE_ANY || request->state == filters[rk_ref_state(ref)];
}

/* False if the counts of the selected tenant rule out any match. */
static bool may_match(const struct rk_request *request, const struct rk_topic *topic)
{
    if (request->tenant.size == 0) return true;
    const struct rk_tenant *tenant = rk_tenant_find(topic, request->tenant);
    return tenant != NULL && rk_tenant_message_count(tenant) != 0;
}

static bool matches(const struct rk_selection *selection, struct rk_ref ref,
                    enum rk_walk_scope scope)
{
    const struct rk_slice tenant = selection->request->tenant;
    return rk_state_matches(selection->request, ref) &&
           (scope == RK_WALK_ALL || rk_ref_has_source(ref)) &&
           (tenant.size == 0 || rk_ref_has_tenant(selection->machine, ref, tenant));
}

void rk_selection_pass(struct rk_selection *selection, uint32_t at, uint64_t order)
{
    selection->position.stretches[at].after = order;
    selection->looks_left -= selection->looks_left != 0;
}

struct rk_ref rk_selection_next(struct rk_selection *selection, uint32_t at,
                                const struct rk_topic *topic, enum rk_walk_scope scope)
{
    struct rk_stretch *stretch = &selection->position.stretches[at];
    if (topic == NULL) return (struct rk_ref){0};
    if (stretch->after < topic->purged_order) stretch->after = topic->purged_order;
    struct rk_walk walk = {.topic = topic, .scope = scope, .order = stretch->after};
    if (!may_match(selection->request, topic)) stretch->after = stretch->end;
    while (stretch->after < stretch->end) {
        const struct rk_ref ref =
            selection->request->group.size != 0
                ? rk_group_next(topic, selection->digest, stretch->after)
                : rk_walk_next(&walk);
        if (!rk_ref_exists(ref) || rk_ref_order(ref) > stretch->end)
            stretch->after = stretch->end;
        else if (selection->looks_left == 0)
            break;
        else if (matches(selection, ref, scope))
            return ref;
        else
            rk_selection_pass(selection, at, rk_ref_order(ref));
    }
    return (struct rk_ref){0};
}

enum rk_status rk_selection_end(const struct rk_selection *selection,
                                struct rk_arena *arena, struct rk_reply *reply)
{
    const struct rk_stretch *stretches = selection->position.stretches;
    if (stretches[0].after >= stretches[0].end && stretches[1].after >= stretches[1].end)
        return RK_OK;
    reply->after = rk_selection_position_text(&selection->position, arena);
    return reply->after.size != 0 ? RK_OK : RK_ENOMEM;
}

/* --- queue.remove */

enum rk_status rk_queue_remove(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_topic *topic = rk_topic_find(machine, request->topic);
    struct rk_selection selection;
    if (!rk_request_has_selector(request))
        return rk_refuse(apply->reply, RK_ERROR(REJECTED));
    if (topic != NULL && request->dead && !topic->is_dead)
        topic = rk_topic_dead(machine, topic);
    rk_selection_begin(&selection, machine, request, topic, NULL);
    apply->reply->ok = true;
    for (;; apply->reply->count++) {
        const struct rk_ref ref = rk_selection_next(&selection, 0, topic, RK_WALK_ALL);
        if (!rk_ref_exists(ref) || apply->reply->count == request->limit) break;
        rk_selection_pass(&selection, 0, rk_ref_order(ref));
        enum rk_status status = rk_ref_delete(machine, apply, ref);
        if (status != RK_OK) return status;
    }
    return rk_selection_end(&selection, apply->arena, apply->reply);
}

/* --- queue.groups */

/* Why the message blocks its group. Empty: it does not. */
static struct rk_slice blockage_of(const struct rk_machine *machine, struct rk_ref ref)
{
    const struct rk_topic *topic = rk_ref_topic(ref);
    const struct rk_digest *group = rk_ref_group(ref);
    const char *state = NULL;
    if (group == NULL) return RK_SLICE_EMPTY;
    if (rk_ref_state(ref) == RK_MESSAGE_IN_FLIGHT)
        state = "in_flight";
    else if (rk_group_is_paused(topic, *group) ||
             rk_tenant_is_paused(rk_ref_tenant(machine, ref)))
        state = "paused";
    else if (rk_ref_state(ref) == RK_MESSAGE_DELAYED)
        state = "delayed";
    if (state == NULL || rk_ref_order(rk_group_next(topic, *group, topic->purged_order)) !=
                             rk_ref_order(ref))
        return RK_SLICE_EMPTY;
    return rk_slice_of_string(state);
}

static uint64_t count_group(struct rk_ref first)
{
    uint64_t count = 0;
    for (struct rk_ref ref = first; rk_ref_exists(ref) && count < RK_GROUP_COUNTED_MAX;
         count++)
        ref = rk_group_next(rk_ref_topic(first), *rk_ref_group(first), rk_ref_order(ref));
    return count;
}

/* Adds a line, unless the group is hidden. */
static enum rk_status add_group(struct rk_selection *selection, struct rk_ref ref,
                                struct rk_slice state, struct rk_arena *arena,
                                struct rk_reply *reply)
{
    enum { COUNTS_PER_LOOK = 4 }; /* so that a page of large groups is not too short */
    const struct rk_message *message;
    enum rk_status status = rk_ref_view(&message, selection->machine, ref, arena);
    if (status != RK_OK || rk_group_is_hidden(rk_message_group(message))) return status;
    struct rk_group_line *line = &reply->groups[reply->group_count++];
    *line =
        (struct rk_group_line){.group = rk_message_group(message),
                               .id = rk_message_id_text(selection->machine, message->topic,
                                                        message->object.id, 0, arena),
                               .state = state,
                               .reason = rk_message_header(message, RK_HEADER_REASON),
                               .tenant = rk_message_tenant(message),
                               .messages = count_group(ref)};
    uint32_t looks = (uint32_t)line->messages / COUNTS_PER_LOOK;
    selection->looks_left -= looks < selection->looks_left ? looks : selection->looks_left;
    return line->id.size != 0 ? RK_OK : RK_ENOMEM;
}

enum rk_status rk_queue_groups(struct rk_machine *machine, const struct rk_request *request,
                               uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    const struct rk_topic *topic = rk_topic_find(machine, request->topic);
    if (topic == NULL) return rk_topic_refuse_unknown(reply);
    reply->is_bulk = true;
    if (topic->groups.count == 0 && topic->cold.groups.root == NULL) return RK_OK;
    uint64_t limit = rk_list_limit(request);
    reply->groups = rk_arena_calloc(arena, limit, sizeof(*reply->groups));
    if (reply->groups == NULL) return RK_ENOMEM;
    struct rk_selection selection;
    struct rk_page_set pages = {0};
    struct rk_ref ref;
    rk_selection_begin(&selection, machine, request, topic, NULL);
    while (rk_ref_exists(ref = rk_selection_next(&selection, 0, topic, RK_WALK_ALL))) {
        const struct rk_slice state = blockage_of(machine, ref);
        if (state.size != 0) {
            bool is_hidden =
                ref.hot != NULL && rk_group_is_hidden(rk_message_group(ref.hot));
            if ((reply->group_count == limit && !is_hidden) ||
                !rk_page_set_add(&pages, ref))
                break;
            enum rk_status status = add_group(&selection, ref, state, arena, reply);
            if (status == RK_PAGE_LOST && reply->group_count != 0) break;
            if (status != RK_OK) return status;
        }
        rk_selection_pass(&selection, 0, rk_ref_order(ref));
    }
    return rk_selection_end(&selection, arena, reply);
}
