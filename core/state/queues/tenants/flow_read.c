/* queue.tenants: the tenants of a topic that have the most messages. */
#include "state/queues/tenants/flow.h"

#include "base/assert.h"

#include <stdlib.h>

bool rk_tenant_is_larger(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    const struct rk_tenant *left = RK_CONTAINER_CONST(a, struct rk_tenant, size_node);
    const struct rk_tenant *right = RK_CONTAINER_CONST(b, struct rk_tenant, size_node);
    if (left->ranked_count != right->ranked_count)
        return left->ranked_count > right->ranked_count;
    return rk_slice_compare(left->node.key, right->node.key) < 0;
}

void rk_tenant_rank(struct rk_tenant *tenant)
{
    struct rk_heap *heap = &tenant->flow->by_size;
    uint64_t count = rk_tenant_message_count(tenant);
    if (count == tenant->ranked_count) return;
    tenant->ranked_count = count;
    if (count == 0) {
        rk_heap_remove(heap, &tenant->size_node);
    } else if (rk_heap_has(&tenant->size_node)) {
        rk_heap_update(heap, &tenant->size_node);
    } else {
        enum rk_status status = rk_heap_push(heap, &tenant->size_node);
        RK_ASSERT(status == RK_OK); /* reserved when the tenant was created */
    }
}

static struct rk_tenant_line line_of(struct rk_slice name, const uint64_t state_counts[3],
                                     uint64_t bytes)
{
    return (struct rk_tenant_line){.tenant = name,
                                   .ready = state_counts[RK_MESSAGE_READY],
                                   .delayed = state_counts[RK_MESSAGE_DELAYED],
                                   .in_flight = state_counts[RK_MESSAGE_IN_FLIGHT],
                                   .bytes = bytes};
}

static int largest_first(const void *a, const void *b)
{
    const struct rk_tenant_line *left = a, *right = b;
    uint64_t left_count = left->ready + left->delayed + left->in_flight;
    uint64_t right_count = right->ready + right->delayed + right->in_flight;
    if (left_count != right_count) return left_count > right_count ? -1 : 1;
    return rk_slice_compare(left->tenant, right->tenant);
}

static void keep_largest(struct rk_reply *reply, uint64_t limit)
{
    qsort(reply->tenants, reply->tenant_count, sizeof(*reply->tenants), largest_first);
    if (reply->tenant_count > limit) reply->tenant_count = (uint32_t)limit;
}

/* The reply has space for 2 * limit lines, and is cut back whenever it is full. A tenant
 * that is too small rules out all below it in the heap. */
static void collect(struct rk_reply *reply, const struct rk_heap *heap, uint64_t limit)
{
    const struct rk_tenant_line *smallest = NULL;
    size_t pending[64] = {0}, count = heap->count != 0; /* at most one for each level */
    while (count != 0) {
        size_t at = pending[--count];
        const struct rk_tenant *tenant =
            RK_CONTAINER(rk_heap_at(heap, at), struct rk_tenant, size_node);
        struct rk_tenant_line line =
            line_of(tenant->node.key, tenant->state_counts, tenant->bytes);
        if (smallest != NULL && largest_first(&line, smallest) > 0) continue;
        for (size_t child = 2 * at + 1; child <= 2 * at + 2 && child < heap->count; child++)
            pending[count++] = child;
        reply->tenants[reply->tenant_count++] = line;
        if (reply->tenant_count < 2 * limit) continue;
        keep_largest(reply, limit);
        smallest = &reply->tenants[limit - 1];
    }
    keep_largest(reply, limit);
    reply->count = heap->count;
}

enum rk_status rk_queue_tenants(struct rk_machine *machine,
                                const struct rk_request *request, uint64_t now,
                                struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    const struct rk_topic *topic = rk_topic_find(machine, request->topic);
    if (topic == NULL) return rk_topic_refuse_unknown(reply);
    uint64_t limit = rk_list_limit(request);
    reply->is_bulk = true;
    reply->tenants = rk_arena_calloc(arena, 2 * limit, sizeof(*reply->tenants));
    if (reply->tenants == NULL) return RK_ENOMEM;
    if (request->tenant.size != 0) {
        const struct rk_tenant *tenant = rk_tenant_find(topic, request->tenant);
        if (tenant == NULL || rk_tenant_message_count(tenant) == 0) return RK_OK;
        reply->tenants[0] = line_of(tenant->node.key, tenant->state_counts, tenant->bytes);
        reply->count = reply->tenant_count = 1;
    } else if (topic->flow != NULL) {
        collect(reply, &topic->flow->by_size, limit);
    } else if (topic->message_count != 0) {
        reply->tenants[0] = line_of(RK_SLICE_EMPTY, topic->state_counts, topic->bytes);
        reply->count = reply->tenant_count = 1;
    }
    return RK_OK;
}
