/* Topic statistics for metrics, queue.top and queue.table. They are not replicated.
 *
 * A topic is subtracted from the totals before it changes, and added again on demand. */
#include "state/queues/cold/cold.h"

#include "base/slot.h"
#include "state/figures.h"
#include "state/outbox.h"
#include "state/outbox/outboxes.h"
#include "state/queues/tenants/flow.h"

enum {
    BACKLOG_UNIT = 16,  /* smaller backlogs are normal in a busy queue and are not ranked */
    LOOKS = 16,         /* messages examined in each ready list to find the oldest */
    TENANT_LOOKS = 256, /* the same with tenants or cold messages, in publish order */
    PROBES_MAX = 4096,  /* runs searched for these */
};

/* sign is 1 to add, or UINT64_MAX to subtract. */
static void residency_add(struct rk_residency *sum, const struct rk_topic *topic,
                          uint64_t sign)
{
    sum->hot_bytes += sign * (topic->bytes - topic->cold.bytes);
    sum->spillable_bytes += sign * topic->spillable_bytes;
    sum->cold_count += sign * topic->cold.count;
    sum->cold_bytes += sign * topic->cold.bytes;
    sum->index_bytes += sign * topic->cold.index_bytes;
    sum->disk_bytes += sign * rk_cold_weight(topic->cold.count, topic->cold.bytes);
}

static void totals_add(struct rk_queues *queues, const struct rk_topic *topic,
                       uint64_t sign)
{
    struct rk_topic_stats *sum = &queues->totals;
    residency_add(&queues->residency, topic, sign);
    if (topic->outbox != NULL) return;
    sum->ready += topic->is_dead ? 0 : sign * topic->state_counts[RK_MESSAGE_READY];
    sum->dead += topic->is_dead ? sign * topic->message_count : 0;
    sum->delayed += sign * topic->state_counts[RK_MESSAGE_DELAYED];
    sum->in_flight += sign * topic->state_counts[RK_MESSAGE_IN_FLIGHT];
    sum->bytes += sign * topic->bytes;
    sum->published += topic->is_dead ? 0 : sign * topic->published;
    sum->delivered += sign * topic->delivered;
    sum->acked += sign * topic->acked;
    sum->failed += sign * topic->failed;
    sum->expired += sign * topic->expired;
    sum->jobsets_open += sign * topic->jobsets.open;
    sum->jobsets_running += sign * topic->jobsets.running;
    if (topic->controls == NULL) return;
    sum->plans += sign * topic->controls->plan_count;
    sum->pauses += sign * topic->controls->pause_count;
}

void rk_topic_uncount(struct rk_machine *machine, struct rk_topic *topic)
{
    struct rk_queues *queues = machine->queues;
    if (rk_list_is_linked(&topic->changed)) return;
    totals_add(queues, topic, UINT64_MAX);
    rk_list_push_back(&queues->changed, &topic->changed);
    queues->changed_count++;
}

static void count_again(struct rk_queues *queues, struct rk_topic *topic)
{
    uint64_t unit = topic->is_dead ? 1 : BACKLOG_UNIT;
    totals_add(queues, topic, 1);
    if (topic->outbox == NULL) {
        rk_ranks_put(&queues->by_size, &topic->by_size, topic->message_count / unit);
        rk_ranks_put(&queues->by_traffic, &topic->by_traffic,
                     topic->is_dead ? 0 : 1 + topic->published);
    }
    rk_ranks_put(&queues->by_spillable, &topic->by_spillable, topic->spillable_bytes);
    rk_list_remove(&topic->changed);
    queues->changed_count--;
}

void rk_topics_count_down(struct rk_machine *machine, uint32_t most)
{
    struct rk_queues *queues = machine->queues;
    while (queues->changed_count > most)
        count_again(queues, RK_CONTAINER(queues->changed.next, struct rk_topic, changed));
}

void rk_topic_forget_figures(struct rk_machine *machine, struct rk_topic *topic)
{
    rk_topic_uncount(machine, topic);
    rk_list_remove(&topic->changed);
    machine->queues->changed_count--;
    rk_ranks_remove(&topic->by_size);
    rk_ranks_remove(&topic->by_traffic);
    rk_ranks_remove(&topic->by_spillable);
}

void rk_machine_topic_totals(struct rk_machine *machine, struct rk_topic_stats *out,
                             uint64_t *count)
{
    const struct rk_gone *gone = &machine->gone;
    rk_topics_count_down(machine, 0);
    *out = machine->queues->totals;
    out->published += gone->published;
    out->delivered += gone->delivered;
    out->acked += gone->acked;
    out->failed += gone->failed;
    out->expired += gone->expired;
    out->outbox = machine->outboxes->entry_count;
    out->outbox_bytes = machine->outboxes->bytes;
    out->unrouted = machine->outboxes->unrouted + gone->unrouted;
    *count = machine->queues->live_count;
}

void rk_machine_backlog_totals(struct rk_machine *machine, struct rk_backlog_totals *out)
{
    const struct rk_queues *queues = machine->queues;
    rk_topics_count_down(machine, 0);
    *out = (struct rk_backlog_totals){queues->residency, queues->cold.segment_count,
                                      queues->cold.segment_bytes};
}

bool rk_machine_topic_residency(const struct rk_machine *machine, struct rk_slice topic,
                                struct rk_residency *out)
{
    const struct rk_topic *found = rk_spill_key_topic(machine, topic);
    *out = (struct rk_residency){0};
    if (found != NULL) residency_add(out, found, 1);
    return found != NULL;
}

void rk_machine_outbox_residency(const struct rk_machine *machine, struct rk_slice topic,
                                 struct rk_residency *out)
{
    const struct rk_source *source = rk_source_find(machine, topic);
    struct rk_names_walk walk;
    *out = (struct rk_residency){0};
    if (source == NULL || source->entry_count == 0) return;
    rk_names_walk_begin(&walk, &source->outboxes, RK_SLICE_EMPTY, RK_SLICE_EMPTY);
    for (struct rk_name_node *node; (node = rk_names_walk_next(&walk)) != NULL;) {
        const struct rk_outbox *outbox = RK_CONTAINER(node, struct rk_outbox, name_node);
        if (outbox->queue != NULL)
            residency_add(out, outbox->queue, 1);
        else
            out->hot_bytes += outbox->bytes;
    }
}

/* Counts the wait of a deliverable message in the line of its topic. */
static void note_wait(struct rk_topic_line *line, const struct rk_machine *machine,
                      struct rk_ref ref, uint64_t now)
{
    if (!rk_ref_exists(ref)) return;
    const struct rk_tenant *tenant = rk_ref_tenant(machine, ref);
    if (rk_tenant_is_paused(tenant)) return;
    uint64_t ready_ms =
        ref.hot != NULL ? ref.hot->ready_ms : rk_run_ready_at(machine, ref.run, ref.slot);
    uint64_t waited_ms = now > ready_ms ? now - ready_ms : 0;
    const char *limit = tenant != NULL && machine->version >= RK_COMPOSITION_VERSION
                            ? rk_tenant_limit_reached(tenant)
                            : NULL;
    if (limit == NULL && waited_ms > line->oldest_ms) line->oldest_ms = waited_ms;
    if (limit == NULL || waited_ms <= line->limited_ms) return;
    line->limited_tenant = tenant->node.key;
    line->limit = rk_slice_of_string(limit);
    line->limited_ms = waited_ms;
}

static bool is_poppable(struct rk_ref ref)
{
    return ref.hot != NULL ? rk_ready_has(ref.hot)
                           : (ref.run->flags[ref.slot] & RK_SLOT_POPPABLE) != 0;
}

static void note_waits(struct rk_topic_line *line, const struct rk_machine *machine,
                       const struct rk_topic *topic, uint64_t now)
{
    struct rk_ref ref = {0};
    for (int i = 0; i < RK_PRIORITY_COUNT; i++) {
        struct rk_list *link = topic->ready.fifo[i].next;
        for (int k = 0; k < LOOKS && link != &topic->ready.fifo[i];
             k++, link = link->next) {
            ref.hot = RK_CONTAINER(link, struct rk_message, ready_link);
            note_wait(line, machine, ref, now);
        }
    }
    for (uint32_t i = 0; i < topic->ready.returned.count && i < LOOKS; i++) {
        ref.hot = RK_CONTAINER(rk_heap_at(&topic->ready.returned, i), struct rk_message,
                               ready_node);
        note_wait(line, machine, ref, now);
    }
    if (topic->flow == NULL && topic->cold.count == 0) return;
    struct rk_walk walk = {.topic = topic, .order = topic->purged_order};
    for (int i = 0;
         i < TENANT_LOOKS && walk.probes < PROBES_MAX && rk_ref_exists(rk_walk_next(&walk));
         i++)
        if (is_poppable(walk.at)) note_wait(line, machine, walk.at, now);
    note_wait(line, machine, rk_message_first_ready(topic), now);
}

static void topic_show(const struct rk_machine *machine, const struct rk_topic *topic,
                       uint64_t now, struct rk_topic_line *out)
{
    *out = (struct rk_topic_line){.name = rk_topic_name(topic)};
    rk_topic_stats_of(machine, topic, &out->stats);
    note_waits(out, machine, topic, now);
}

/* A dead-letter queue is reported as its source topic, if that still exists. */
static struct rk_topic *shown_for(const struct rk_machine *machine, struct rk_topic *topic)
{
    if (!topic->is_dead) return topic;
    struct rk_topic *base = rk_topic_find(machine, rk_topic_base(rk_topic_name(topic)));
    return base != NULL ? base : topic;
}

static uint32_t take(const struct rk_machine *machine, struct rk_topic *topic, uint64_t now,
                     struct rk_topic_line *out)
{
    topic = shown_for(machine, topic);
    if (topic->shown_in == machine->queues->shown_count) return 0;
    topic->shown_in = machine->queues->shown_count;
    topic_show(machine, topic, now, out);
    out->name = rk_topic_base(out->name);
    return 1;
}

uint32_t rk_machine_largest_topics(struct rk_machine *machine, uint64_t now, uint32_t max,
                                   struct rk_topic_line *out)
{
    struct rk_queues *queues = machine->queues;
    uint32_t count = 0;
    rk_topics_count_down(machine, 0);
    queues->shown_count++;
    struct rk_rank *rank = rk_ranks_next(&queues->by_size, NULL);
    for (; rank != NULL && count < max; rank = rk_ranks_next(&queues->by_size, rank))
        count +=
            take(machine, RK_CONTAINER(rank, struct rk_topic, by_size), now, &out[count]);
    rank = rk_ranks_next(&queues->by_traffic, NULL);
    for (; rank != NULL && count < max; rank = rk_ranks_next(&queues->by_traffic, rank))
        count += take(machine, RK_CONTAINER(rank, struct rk_topic, by_traffic), now,
                      &out[count]);
    return count;
}

uint32_t rk_machine_topics_page(struct rk_machine *machine, uint64_t now,
                                struct rk_slice prefix, struct rk_slice after, uint32_t max,
                                struct rk_topic_line *out)
{
    const struct rk_names *names = &machine->queues->names;
    uint32_t count = 0;
    struct rk_name_node *node = rk_names_next(names, prefix, after);
    for (; node != NULL && count < max; node = rk_names_next(names, prefix, node->name))
        topic_show(machine, RK_CONTAINER(node, struct rk_topic, name_node), now,
                   &out[count++]);
    return count;
}

enum rk_status rk_queue_top(struct rk_machine *machine, const struct rk_request *request,
                            uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    uint32_t limit = (uint32_t)rk_list_limit(request);
    reply->is_bulk = true;
    reply->topics = rk_arena_calloc(arena, limit, sizeof(*reply->topics));
    if (reply->topics == NULL) return RK_ENOMEM;
    reply->topic_count = rk_machine_largest_topics(machine, now, limit, reply->topics);
    return RK_OK;
}

enum rk_status rk_queue_table(struct rk_machine *machine, const struct rk_request *request,
                              uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    uint32_t limit = (uint32_t)rk_list_limit(request);
    reply->is_bulk = true;
    reply->topics = rk_arena_calloc(arena, limit + 1, sizeof(*reply->topics));
    if (reply->topics == NULL) return RK_ENOMEM;
    reply->topic_count = rk_machine_topics_page(machine, now, request->prefix,
                                                request->after, limit + 1, reply->topics);
    if (reply->topic_count <= limit) return RK_OK;
    reply->topic_count = limit;
    reply->after = reply->topics[limit - 1].name;
    return RK_OK;
}

bool rk_topic_has_default_settings(const struct rk_topic_settings *settings)
{
    const struct rk_topic_settings usual = rk_topic_settings_usual(false);
    return settings->visibility_ms == usual.visibility_ms &&
           settings->deliveries_max == usual.deliveries_max &&
           settings->retry_ms == usual.retry_ms &&
           settings->retry_max_ms == usual.retry_max_ms &&
           settings->dedup_ms == usual.dedup_ms && settings->ttl_ms == usual.ttl_ms;
}
