#include "state/queues/operations/selection.h"

#include "state/queues/jobs/jobs.h"
#include "state/queues/tenants/flow.h"

/* Messages that one request examines. A write must stop at the same one on every node, so
 * nothing else bounds it. */
enum { LOOKS_MAX = 8192 };

/* A search of the runs counts by the orders that it covers, which are the same on every
 * node.
 */
enum { ORDERS_PER_LOOK = 128, SEARCHED_ORDERS_MAX = 65536 };

void rk_selection_spend(struct rk_selection *selection, uint64_t looks)
{
    selection->looks_left -=
        looks < selection->looks_left ? (uint32_t)looks : selection->looks_left;
}

struct rk_ref rk_selection_search_cold(struct rk_selection *selection,
                                       struct rk_stretch *stretch,
                                       const struct rk_topic *topic, struct rk_ref found,
                                       struct rk_cold_filter filter)
{
    uint64_t last = stretch->after + SEARCHED_ORDERS_MAX;
    if (rk_ref_exists(found) && rk_ref_order(found) < last) last = rk_ref_order(found);
    found = rk_cold_search(topic, filter, stretch->after, last);
    if (rk_ref_exists(found)) last = rk_ref_order(found);
    rk_selection_spend(selection, (last - stretch->after) / ORDERS_PER_LOOK);
    struct rk_walk walk = {.topic = topic, .order = last - 1};
    return rk_ref_exists(found) ? found : rk_walk_next(&walk);
}

static struct rk_ref find_in_tenant(struct rk_selection *selection,
                                    struct rk_stretch *stretch,
                                    const struct rk_topic *topic)
{
    const struct rk_tenant *tenant = rk_tenant_find(topic, selection->request->tenant);
    const struct rk_ref hot = {.hot = rk_index_after(&tenant->messages, stretch->after)};
    const struct rk_cold_filter filter = {.flags = RK_SLOT_LIVE,
                                          .tenant_id = tenant->object.id};
    return tenant->cold_count != 0
               ? rk_selection_search_cold(selection, stretch, topic, hot, filter)
               : hot;
}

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
    if (request->tenant.size != 0 && machine->version >= RK_COMPOSITION_VERSION)
        out->find = find_in_tenant;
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
    rk_selection_spend(selection, 1);
}

static struct rk_ref next_candidate(struct rk_selection *selection,
                                    struct rk_stretch *stretch, struct rk_walk *walk)
{
    if (selection->request->group.size != 0)
        return rk_group_next(walk->topic, selection->digest, stretch->after);
    if (selection->find == NULL || walk->scope != RK_WALK_ALL) return rk_walk_next(walk);
    const struct rk_ref ref = selection->find(selection, stretch, walk->topic);
    if (rk_ref_exists(ref)) stretch->after = rk_ref_order(ref) - 1;
    return ref;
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
        const struct rk_ref ref = next_candidate(selection, stretch, &walk);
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

/* The stretch has the numbers of jobs instead of orders. */
static enum rk_status remove_records(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_selection selection = {.looks_left = rk_machine_step(machine, LOOKS_MAX)};
    struct rk_stretch *stretch = &selection.position.stretches[0];
    if (!rk_selection_position_parse(&selection.position, request->after))
        selection.position = (struct rk_selection_position){{{0, machine->object_id}}};
    selection.position.stretches[1] = all_of(NULL);
    apply->reply->ok = true;
    for (;;) {
        struct rk_job *job = rk_job_of_tenant_after(machine, request->topic,
                                                    request->tenant, stretch->after);
        if (job == NULL || job->number > stretch->end) stretch->after = stretch->end;
        if (stretch->after >= stretch->end || selection.looks_left == 0 ||
            apply->reply->count == request->limit)
            return rk_selection_end(&selection, apply->arena, apply->reply);
        rk_selection_pass(&selection, 0, job->number);
        if (job->state == RK_JOB_LIVE || rk_job_is_dropped(job) ||
            !rk_slice_is_equal(rk_job_text(job, RK_JOB_TENANT), request->tenant))
            continue;
        enum rk_status status = rk_job_evict(machine, job);
        if (status != RK_OK) return status;
        apply->reply->count++;
    }
}

enum rk_status rk_queue_remove(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_topic *topic = rk_topic_find(machine, request->topic);
    struct rk_selection selection;
    if (!rk_request_has_selector(request))
        return rk_refuse(apply->reply, RK_ERROR(REJECTED));
    if (request->finished) return remove_records(machine, apply);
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
