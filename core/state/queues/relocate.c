/* Purged messages and runs stay, because their links are outdated and they are freed soon.
 */
#include "state/queues/relocate.h"

#include "state/queues/tenants/flow.h"
#include "state/queues/outbox/outbox_queue.h"

static void ready_relink(struct rk_ready *to, const struct rk_ready *from)
{
    for (int i = 0; i < RK_PRIORITY_COUNT; i++)
        rk_relink_list(&to->fifo[i], &from->fifo[i]);
}

static void heap_relocate(struct rk_relocation *move, struct rk_heap *heap)
{
    heap->nodes.first = rk_relocate_bytes(move, heap->nodes.first);
}

void rk_message_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_message *from = RK_CONTAINER(object, struct rk_message, object);
    if (rk_message_is_purged(from)) return;
    from->overrides = rk_relocate_bytes(move, from->overrides);
    if (from->is_shared) {
        void *data;
        memcpy(&data, from->bytes, sizeof(data));
        data = rk_relocate_blob(move, data);
        memcpy(from->bytes, &data, sizeof(data));
    }
    rk_order_group_relocate(move, from);
    struct rk_message *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_order_relink(to, from);
    rk_relink_list(&to->ready_link, &from->ready_link);
    struct rk_tenant *tenant = rk_tenant_find(to->topic, rk_message_tenant(to));
    struct rk_ready *ready = tenant != NULL ? tenant->ready : &to->topic->ready;
    rk_relink_heap(&ready->returned, &to->ready_node, &from->ready_node);
}

static struct rk_run *run_after(const struct rk_topic *topic, const struct rk_run *run)
{
    const struct rk_span_search all = {&topic->cold.runs, RK_WALK_ALL, 0, topic->order};
    struct rk_span *span = rk_span_next(&all, run != NULL ? &run->by_order : NULL);
    return span != NULL ? RK_CONTAINER(span, struct rk_run, by_order) : NULL;
}

static bool has_few_referrers(const struct rk_topic *topic)
{
    const struct rk_message *first = rk_topic_hot_after(topic, 0);
    uint64_t count =
        topic->message_count - topic->cold.count + topic->cold.index_bytes / RK_RUN_BYTES;
    return count <= RK_RELOCATE_REFERRERS_MAX &&
           (first == NULL || !rk_message_is_purged(first));
}

void rk_topic_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_topic *from = RK_CONTAINER(object, struct rk_topic, object);
    from->groups.slots = rk_relocate_bytes(move, from->groups.slots);
    heap_relocate(move, &from->ready.returned);
    if (!has_few_referrers(from)) return;
    struct rk_topic *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_map(&move->machine->queues->topics, &to->node, &from->node);
    rk_relink_names(&move->machine->queues->names, &to->name_node, &from->name_node);
    rk_relink_list(&to->windows, &from->windows);
    rk_relink_list(&to->changed, &from->changed);
    rk_relink_list(&to->by_size.link, &from->by_size.link);
    rk_relink_list(&to->by_traffic.link, &from->by_traffic.link);
    rk_relink_list(&to->by_spillable.link, &from->by_spillable.link);
    ready_relink(&to->ready, &from->ready);
    for (struct rk_message *at = rk_topic_hot_after(to, 0); at != NULL;
         at = rk_topic_hot_after(to, at->order))
        at->topic = to;
    for (struct rk_run *at = run_after(to, NULL); at != NULL; at = run_after(to, at))
        at->topic = to;
    if (to->outbox != NULL) to->outbox->queue = to;
    if (to->flow != NULL) to->flow->topic = to;
    struct rk_tenant *unnamed = rk_tenant_find(to, RK_SLICE_EMPTY);
    if (unnamed != NULL) unnamed->ready = &to->ready;
}

void rk_flow_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_flow *from = RK_CONTAINER(object, struct rk_flow, object);
    from->by_name.slots = rk_relocate_bytes(move, from->by_name.slots);
    heap_relocate(move, &from->returned);
    heap_relocate(move, &from->by_size);
    if (from->by_name.count > RK_RELOCATE_REFERRERS_MAX) return;
    struct rk_flow *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    to->topic->flow = to;
    for (int i = 0; i < RK_PRIORITY_COUNT; i++)
        rk_relink_list(&to->waiting[i], &from->waiting[i]);
    rk_relink_list(&to->tenants, &from->tenants);
    rk_list_each (link, &to->tenants)
        RK_CONTAINER(link, struct rk_tenant, link)->flow = to;
}

void rk_tenant_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_tenant *from = RK_CONTAINER(object, struct rk_tenant, object);
    rk_tenant_refresh(from);
    heap_relocate(move, &from->own_ready.returned);
    struct rk_tenant *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_map(&to->flow->by_name, &to->node, &from->node);
    rk_relink_list(&to->link, &from->link);
    rk_relink_list(&to->waiting_link, &from->waiting_link);
    rk_relink_heap(&to->flow->returned, &to->waiting_node, &from->waiting_node);
    rk_relink_heap(&to->flow->by_size, &to->size_node, &from->size_node);
    ready_relink(&to->own_ready, &from->own_ready);
    if (from->ready == &from->own_ready) to->ready = &to->own_ready;
}

static void lanes_relink(struct rk_machine *machine, struct rk_run *to, struct rk_run *from)
{
    for (uint32_t i = 0; i < to->lane_count; i++) {
        struct rk_lane *lane = &to->lanes[i];
        lane->run = to;
        if (lane->count == 0) continue;
        struct rk_tenant *tenant =
            (void *)rk_object_find(machine, RK_OBJECT_TENANT, lane->tenant_id);
        rk_ready_relink_lane(tenant != NULL ? tenant->ready : &to->topic->ready, lane,
                             &from->lanes[i]);
    }
}

static void keys_relink(struct rk_cold *cold, struct rk_run *to, struct rk_run *from)
{
    for (uint32_t slot = 0; slot < to->count; slot++) {
        if (to->groups != NULL && (to->flags[slot] & RK_SLOT_GROUP) != 0) {
            to->groups[slot].run = to;
            rk_relink_tree(&to->topic->cold.groups, &to->groups[slot].node,
                           &from->groups[slot].node, rk_cold_group_key);
        }
        if (to->uniques != NULL && (to->flags[slot] & RK_SLOT_UNIQUE) != 0) {
            to->uniques[slot].run = to;
            rk_relink_tree(&cold->uniques, &to->uniques[slot].node,
                           &from->uniques[slot].node, rk_cold_unique_key);
        }
    }
}

void rk_run_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_run *from = RK_CONTAINER(object, struct rk_run, object);
    if (rk_run_is_purged(from)) return;
    struct rk_run *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    struct rk_cold *cold = &move->machine->queues->cold;
    to->groups = rk_rebase(to, from, from->groups);
    to->uniques = rk_rebase(to, from, from->uniques);
    to->due_floors = rk_rebase(to, from, from->due_floors);
    to->flags = rk_rebase(to, from, from->flags);
    to->ties.data = rk_rebase(to, from, from->ties.data);
    rk_relink_list(&to->segment_link, &from->segment_link);
    rk_span_relink(&cold->runs, &to->by_id, &from->by_id);
    rk_span_relink(&to->topic->cold.runs, &to->by_order, &from->by_order);
    if (to->dead_letter_count != 0)
        rk_span_relink(&to->topic->cold.runs, &to->dead_letters, &from->dead_letters);
    lanes_relink(move->machine, to, from);
    keys_relink(cold, to, from);
    move->steps += to->count;
}
