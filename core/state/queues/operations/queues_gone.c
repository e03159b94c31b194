/* Topics that go, by themselves or because somebody says so. */
#include "base/alloc.h"
#include "base/mutant.h"
#include "state/queues/tenants/flow.h"
#include "state/queues/jobs/jobs.h"
#include "state/queues/outbox/outbox_queue.h"

enum { PASS_MAX = 64 }; /* topics looked at for the next one that nobody watches */

bool rk_topics_are_full(const struct rk_machine *machine, struct rk_apply *apply,
                        const char *field)
{
    if (machine->version >= 2 || machine->queues->topics.count < RK_TOPICS_MAX)
        return false;
    return rk_refuse(apply->reply, RK_ERROR_IN(TOPICS_MAX, field), RK_TOPICS_MAX) == RK_OK;
}

/* Rises with all that happens to it; never 0. */
static uint64_t activity_of(const struct rk_topic *topic)
{
    return 1 + topic->order + topic->delivered + topic->acked + topic->failed +
           topic->expired;
}

static bool is_configured(const struct rk_topic *topic)
{
    const struct rk_topic_settings usual = rk_topic_settings_usual(topic->is_dead);
    return topic->is_paused || topic->controls != NULL ||
           memcmp(&topic->settings, &usual, sizeof(usual)) != 0;
}

/* Its dead letters are asked for by its name. */
static bool can_go(const struct rk_machine *machine, const struct rk_topic *topic)
{
    return topic->message_count == 0 && !rk_topic_has_purged(topic) &&
           !is_configured(topic) && topic->flow == NULL && topic->dropped == 0 &&
           topic->jobsets.all == 0 && rk_topic_dead(machine, topic) == NULL &&
           !rk_source_is_used(rk_source_find(machine, rk_topic_name(topic)));
}

void rk_topic_watch(struct rk_machine *machine, struct rk_topic *topic)
{
    if (machine->version < 2 || rk_timer_is_armed(&topic->object)) return;
    if (topic->mark == 0) topic->mark = activity_of(topic);
    rk_timer_start(machine, &topic->object, machine->time_ms, RK_NAMES_IDLE_MS);
}

/* Those that are older than machine version 2 are watched by nobody yet. One at a time is
 * woken, by the one before it in the order of names, so that no entry looks at all. Where
 * many newer ones stand in between the last of them carries on. */
static enum rk_status pass_on(struct rk_machine *machine, const struct rk_topic *from)
{
    struct rk_slice after = from != NULL ? rk_topic_name(from) : RK_SLICE_EMPTY;
    struct rk_topic *topic = NULL;
    for (int i = 0; i < PASS_MAX; i++) {
        struct rk_name_node *node =
            rk_names_next(&machine->queues->names, RK_SLICE_EMPTY, after);
        if (node == NULL) return RK_OK;
        topic = RK_CONTAINER(node, struct rk_topic, name_node);
        if (topic->mark == 0) break;
        after = node->name;
    }
    enum rk_status status = rk_object_touch(machine, &topic->object);
    if (status != RK_OK) return status;
    topic->mark = 0;
    rk_timer_start(machine, &topic->object, machine->time_ms, 0);
    return RK_OK;
}

enum rk_status rk_topics_begin(struct rk_machine *machine)
{
    return pass_on(machine, NULL);
}

static void counters_leave(struct rk_machine *machine, struct rk_topic *topic)
{
    struct rk_gone *gone = &machine->gone;
    gone->published += topic->is_dead ? 0 : topic->published;
    gone->delivered += topic->delivered;
    gone->acked += topic->acked;
    gone->failed += topic->failed;
    gone->expired += topic->expired;
    topic->published = topic->delivered = topic->acked = topic->failed = topic->expired = 0;
}

static enum rk_status topic_remove(struct rk_machine *machine, struct rk_topic *topic)
{
    enum rk_status status = topic->mark == 0 ? pass_on(machine, topic) : RK_OK;
    if (status == RK_OK) status = rk_object_touch(machine, &topic->object);
    if (status != RK_OK) return status;
    counters_leave(machine, topic);
    machine->queues->live_count -= !topic->is_dead;
    rk_names_remove(&machine->queues->names, &topic->name_node);
    rk_map_remove(&machine->queues->topics, &topic->node);
    rk_topic_leave(machine, topic);
    return RK_OK;
}

/* Removes a slice of what a purge or drop has left, and times the next. */
static enum rk_status sweep(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_topic *topic)
{
    bool has_more = false;
    enum rk_status status = rk_topic_sweep(machine, apply, topic);
    if (status == RK_OK) status = rk_windows_sweep(machine, topic, &has_more);
    if (status == RK_OK && topic->dropped != 0)
        status = rk_controls_sweep(machine, topic, &has_more);
    if (status == RK_OK && topic->dropped != 0)
        status = rk_tenants_sweep(machine, topic, &has_more);
    if (status == RK_OK && topic->dropped != 0 && topic->jobsets.all != 0)
        status = machine->queues->sets->sweep(machine, apply, topic, &has_more);
    if (has_more)
        rk_timer_start(machine, &topic->object, apply->now, 0);
    else
        topic->dropped = 0;
    return status;
}

enum rk_status rk_topic_due(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_object *object)
{
    struct rk_topic *topic = RK_CONTAINER(object, struct rk_topic, object);
    if (topic->outbox != NULL) return rk_outbox_queue_sweep(machine, apply, topic);
    enum rk_status status = sweep(machine, apply, topic);
    if (status != RK_OK || machine->version < 2) return status;
    bool is_first = topic->mark == 0;
    uint64_t activity = activity_of(topic);
    if (is_first) status = pass_on(machine, topic);
    if (status != RK_OK) return status;
    if (rk_topic_has_purged(topic) ||
        topic->dropped != 0) { /* it goes on with them at once */
        if (is_first) topic->mark = activity;
        return RK_OK;
    }
    if (!is_first && topic->mark == activity && can_go(machine, topic) &&
        !RK_MUTANT(topics_kept))
        return topic_remove(machine, topic);
    topic->mark = activity;
    if (!is_configured(topic)) rk_topic_watch(machine, topic);
    return RK_OK;
}

/* What is in flight, too: late acks find it gone. One with very many messages is empty at
 * once, and goes when their memory is given back. */
static enum rk_status topic_drop(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_topic *topic)
{
    enum rk_status status = rk_object_touch(machine, &topic->object);
    if (status != RK_OK) return status;
    apply->reply->count += topic->message_count;
    counters_leave(machine, topic);
    topic->is_paused = false;
    rk_topic_purge(topic);
    if (machine->version >= RK_RESOURCES_VERSION) topic->dropped = machine->object_id;
    rk_controls_drop(topic);
    struct rk_source *source = rk_source_find(machine, rk_topic_name(topic));
    if (source != NULL) {
        status = rk_object_touch(machine, &source->object);
        rk_source_reset_unrouted(machine, source);
    }
    if (status == RK_OK) status = rk_topic_reset(machine, topic);
    if (status == RK_OK) status = sweep(machine, apply, topic);
    if (status != RK_OK) return status;
    if (can_go(machine, topic)) return topic_remove(machine, topic);
    if (topic->mark != 0) topic->mark = activity_of(topic);
    rk_topic_watch(machine, topic);
    return RK_OK;
}

enum rk_status rk_queue_drop(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_topic *topic = rk_topic_find(machine, apply->request->topic);
    apply->reply->ok = true;
    struct rk_topic *dead = topic != NULL ? rk_topic_dead(machine, topic) : NULL;
    enum rk_status status = dead != NULL ? topic_drop(machine, apply, dead) : RK_OK;
    /* The topic may have gone by itself, and its jobs may still be there. */
    if (status == RK_OK && topic != NULL) status = topic_drop(machine, apply, topic);
    if (status == RK_OK && machine->version >= RK_RESOURCES_VERSION)
        status = rk_watermarks_drop(machine, apply->request->topic);
    if (status == RK_OK && apply->request->topic.size != 0)
        status = rk_forwardings_drop(machine, apply->request->topic);
    if (status != RK_OK || machine->version < 6) return status;
    return rk_jobs_drop(machine, apply, apply->request->topic);
}
