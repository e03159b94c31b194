/* queue.groups: the ordering groups whose first message cannot be delivered.
 *
 * Such a message is in flight, delayed or paused. The indexes lead to the first two kinds,
 * and the topic's pauses to the third. */
#include "state/queues/operations/selection.h"

#include "state/queues/tenants/flow.h"

struct search {
    struct rk_selection selection; /* first */
    struct rk_cold_filter filter;
    uint32_t tenant_count, head_count;
    const struct rk_tenant *tenants[RK_INDEXED_PAUSES_MAX]; /* that are paused */
    struct rk_ref heads[RK_INDEXED_PAUSES_MAX];             /* of the paused groups */
};

static struct rk_ref earlier(struct rk_ref a, struct rk_ref b)
{
    return !rk_ref_exists(b) || (rk_ref_exists(a) && rk_ref_order(a) < rk_ref_order(b)) ? a
                                                                                        : b;
}

static struct rk_ref find_blocking(struct rk_selection *selection,
                                   struct rk_stretch *stretch, const struct rk_topic *topic)
{
    const struct search *search = RK_CONTAINER(selection, struct search, selection);
    struct rk_ref found = {.hot = rk_index_after(&topic->blocking, stretch->after)};
    for (uint32_t i = 0; i < search->tenant_count; i++) {
        struct rk_message *next =
            rk_index_after(&search->tenants[i]->messages, stretch->after);
        found = earlier(found, (struct rk_ref){.hot = next});
    }
    for (uint32_t i = 0; i < search->head_count; i++)
        if (rk_ref_order(search->heads[i]) > stretch->after)
            found = earlier(found, search->heads[i]);
    return topic->cold.groups.root != NULL
               ? rk_selection_search_cold(selection, stretch, topic, found, search->filter)
               : found;
}

static void add_pause(struct search *search, const struct rk_topic *topic,
                      const struct rk_control *control)
{
    struct rk_control_line selector = {0};
    if (!rk_control_name_parse(&selector, control->name_node.name)) return;
    if (selector.group.size != 0) {
        const struct rk_ref head =
            rk_group_next(topic, rk_digest_of(selector.group), topic->purged_order);
        if (rk_ref_exists(head)) search->heads[search->head_count++] = head;
        return;
    }
    const struct rk_tenant *tenant = rk_tenant_find(topic, selector.tenant);
    if (tenant == NULL) return;
    search->tenants[search->tenant_count++] = tenant;
    if (tenant->cold_count != 0) search->filter.flags = RK_SLOT_GROUP;
}

static void search_begin(struct search *out, const struct rk_machine *machine,
                         const struct rk_request *request, const struct rk_topic *topic)
{
    const struct rk_controls *controls = topic->controls;
    *out = (struct search){
        .filter = {.flags = RK_SLOT_GROUP | RK_SLOT_DELAYED, .skips_debounced = true}};
    rk_selection_begin(&out->selection, machine, request, topic, NULL);
    if (controls != NULL && controls->pause_count != 0) {
        if (controls->pause_count > RK_INDEXED_PAUSES_MAX ||
            controls->by_key.count > RK_INDEXED_CONTROLS_MAX)
            return;
        rk_list_each (link, &controls->all) {
            const struct rk_control *control = RK_CONTAINER(link, struct rk_control, link);
            if (control->is_paused && !rk_control_is_dropped(control, topic))
                add_pause(out, topic, control);
        }
    }
    out->selection.find = find_blocking;
}

/* A run from before machine version 26 does not tell. */
static bool is_known_as_hidden(struct rk_ref ref)
{
    return ref.hot != NULL ? rk_group_is_hidden(rk_message_group(ref.hot))
                           : rk_slot_lane(ref)->is_debounced;
}

/* Why the message blocks its group. Empty: it does not. */
static struct rk_slice blockage_of(const struct rk_machine *machine, struct rk_ref ref)
{
    const struct rk_topic *topic = rk_ref_topic(ref);
    const struct rk_digest *group = rk_ref_group(ref);
    const char *state = NULL;
    if (group == NULL || is_known_as_hidden(ref)) return RK_SLICE_EMPTY;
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
    rk_selection_spend(selection, line->messages / COUNTS_PER_LOOK);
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
    struct search search;
    struct rk_selection *selection = &search.selection;
    struct rk_page_set pages = {0};
    struct rk_ref ref;
    search_begin(&search, machine, request, topic);
    while (rk_ref_exists(ref = rk_selection_next(selection, 0, topic, RK_WALK_ALL))) {
        const struct rk_slice state = blockage_of(machine, ref);
        if (state.size != 0) {
            if (reply->group_count == limit || !rk_page_set_add(&pages, ref)) break;
            enum rk_status status = add_group(selection, ref, state, arena, reply);
            if (status == RK_PAGE_LOST && reply->group_count != 0) break;
            if (status != RK_OK) return status;
        }
        rk_selection_pass(selection, 0, rk_ref_order(ref));
    }
    return rk_selection_end(selection, arena, reply);
}
