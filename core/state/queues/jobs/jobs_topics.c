/* The jobs of each topic name, for queue.drop and queue.finished. Jobs outlive their topic,
 * so the lists are kept by name. */
#include "base/alloc.h"
#include "base/assert.h"
#include "base/hash.h"
#include "state/outbox/outboxes.h"
#include "state/queues/jobs/jobs.h"
#include "state/queues/relocate.h"

enum {
    DROP_BYTES = 256, /* logical, beside the name */
    LARGEST_LOOKS = 256,
};

/* Exists while it has jobs or a drop is in progress. */
struct rk_job_topic {
    struct rk_object
        drop; /* in the machine while is_dropping; jobs with lower ids are gone */
    struct rk_map_node node;
    struct rk_list jobs, pinned; /* each by id */
    struct rk_list ended;        /* its part of rk_queues.ended_jobs */
    struct rk_tree by_tenant;    /* the jobs that have one, by its hash and their number */
    uint64_t bytes;              /* logical, of the jobs */
    uint64_t pinned_count;
    struct rk_rank rank; /* in rk_queues.by_job_bytes */
    bool is_dropping;
    uint8_t name[];
};

static struct rk_job_topic *find(const struct rk_machine *machine, struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&machine->queues->job_topics, name);
    return node != NULL ? RK_CONTAINER(node, struct rk_job_topic, node) : NULL;
}

/* NULL: no memory. */
static struct rk_job_topic *find_or_add(struct rk_machine *machine, struct rk_slice name)
{
    struct rk_job_topic *topic = find(machine, name);
    if (topic != NULL) return topic;
    topic = rk_calloc(1, sizeof(*topic) + name.size);
    if (topic == NULL) return NULL;
    memcpy(topic->name, name.data, name.size);
    topic->node.key = rk_slice_of(topic->name, name.size);
    rk_list_init(&topic->jobs);
    rk_list_init(&topic->pinned);
    rk_list_init(&topic->ended);
    if (rk_map_insert(&machine->queues->job_topics, &topic->node) == RK_OK) return topic;
    rk_free(topic);
    return NULL;
}

static void free_if_unused(struct rk_machine *machine, struct rk_job_topic *topic)
{
    if (topic->is_dropping || !rk_list_is_empty(&topic->jobs) ||
        !rk_list_is_empty(&topic->pinned))
        return;
    rk_map_remove(&machine->queues->job_topics, &topic->node);
    rk_free(topic);
}

static struct rk_list *list_of(const struct rk_job *job)
{
    return job->is_pinned ? &job->topic->pinned : &job->topic->jobs;
}

static struct rk_tree_key tenant_key(const struct rk_tree_node *node)
{
    const struct rk_job *job = RK_CONTAINER_CONST(node, struct rk_job, tenant_node);
    return (struct rk_tree_key){job->tenant_hash, job->number, 0};
}

static void topic_relocate(struct rk_relocation *move, struct rk_job_topic *from)
{
    if (from->is_dropping ||
        from->bytes / sizeof(struct rk_job) > RK_RELOCATE_REFERRERS_MAX)
        return;
    struct rk_job_topic *to = rk_relocate(move, from);
    if (to == NULL) return;
    rk_relink_map(&move->machine->queues->job_topics, &to->node, &from->node);
    rk_relink_list(&to->jobs, &from->jobs);
    rk_relink_list(&to->pinned, &from->pinned);
    rk_relink_list(&to->ended, &from->ended);
    rk_relink_list(&to->rank.link, &from->rank.link);
    rk_list_each (link, &to->jobs)
        RK_CONTAINER(link, struct rk_job, topic_link)->topic = to;
    rk_list_each (link, &to->pinned)
        RK_CONTAINER(link, struct rk_job, topic_link)->topic = to;
}

void rk_job_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_job *from = RK_CONTAINER(object, struct rk_job, object);
    for (int i = 0; i < RK_JOB_TEXTS; i++)
        from->texts[i] = rk_relocate_blob(move, from->texts[i]);
    if (list_of(from)->next == &from->topic_link) topic_relocate(move, from->topic);
    struct rk_job *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_map(&move->machine->queues->jobs, &to->node, &from->node);
    rk_relink_list(&to->ended, &from->ended);
    rk_relink_list(&to->topic_ended, &from->topic_ended);
    rk_relink_list(&to->topic_link, &from->topic_link);
    if (to->text_sizes[RK_JOB_TENANT] != 0)
        rk_relink_tree(&to->topic->by_tenant, &to->tenant_node, &from->tenant_node,
                       tenant_key);
}

enum rk_status rk_job_topic_join(struct rk_machine *machine, struct rk_job *job,
                                 struct rk_slice name)
{
    job->topic = find_or_add(machine, name);
    if (job->topic == NULL) return RK_ENOMEM;
    rk_list_push_back(list_of(job), &job->topic_link);
    job->topic->pinned_count += job->is_pinned;
    rk_job_topic_count(machine, job, job->object.bytes);
    return RK_OK;
}

void rk_job_tenant_join(struct rk_job *job)
{
    job->tenant_hash = (uint32_t)rk_hash(rk_job_text(job, RK_JOB_TENANT));
    rk_tree_insert(&job->topic->by_tenant, &job->tenant_node, tenant_key);
}

struct rk_job *rk_job_of_tenant_after(const struct rk_machine *machine,
                                      struct rk_slice topic, struct rk_slice tenant,
                                      uint64_t after)
{
    const struct rk_job_topic *jobs = find(machine, topic);
    const struct rk_tree_key from = {(uint32_t)rk_hash(tenant), after, 1};
    struct rk_tree_node *node =
        jobs != NULL ? rk_tree_seek(&jobs->by_tenant, from, tenant_key) : NULL;
    return node != NULL && tenant_key(node).a == from.a
               ? RK_CONTAINER(node, struct rk_job, tenant_node)
               : NULL;
}

/* Jobs that end in the same millisecond are in the order of their IDs, as after a restore.
 */
bool rk_job_is_before(const struct rk_job *a, const struct rk_job *b)
{
    uint64_t a_ms = a->released_ms > a->ended_ms ? a->released_ms : a->ended_ms;
    uint64_t b_ms = b->released_ms > b->ended_ms ? b->released_ms : b->ended_ms;
    return a_ms != b_ms ? a_ms < b_ms : a->object.id < b->object.id;
}

void rk_job_ended_insert(struct rk_queues *queues, struct rk_job *job)
{
    struct rk_list *in_group = queues->ended_jobs.prev, *in_topic = job->topic->ended.prev;
    for (; in_group != &queues->ended_jobs; in_group = in_group->prev) {
        const struct rk_job *other = RK_CONTAINER(in_group, struct rk_job, ended);
        if (!rk_job_is_before(job, other)) break;
        if (other->topic == job->topic) in_topic = other->topic_ended.prev;
    }
    rk_list_insert_between(&job->ended, in_group, in_group->next);
    rk_list_insert_between(&job->topic_ended, in_topic, in_topic->next);
}

void rk_job_ended_remove(struct rk_job *job)
{
    rk_list_remove(&job->ended);
    rk_list_remove(&job->topic_ended);
}

const struct rk_list *rk_jobs_ended_in(const struct rk_machine *machine,
                                       struct rk_slice name)
{
    const struct rk_job_topic *topic = find(machine, name);
    return topic != NULL ? &topic->ended : NULL;
}

/* The new ID keeps both lists in the order that a restore gives them. */
enum rk_status rk_job_pin(struct rk_machine *machine, struct rk_job *job, bool is_pinned)
{
    RK_ASSERT(!rk_job_is_dropped(job));
    enum rk_status status = rk_object_renew(machine, &job->object);
    if (status != RK_OK) return status;
    job->topic->pinned_count -= job->is_pinned;
    job->topic->pinned_count += is_pinned;
    job->is_pinned = is_pinned;
    rk_list_remove(&job->topic_link);
    rk_list_push_back(list_of(job), &job->topic_link);
    return RK_OK;
}

void rk_job_topic_count(struct rk_machine *machine, const struct rk_job *job,
                        uint64_t bytes)
{
    if (job->topic == NULL) return;
    job->topic->bytes += bytes;
    rk_ranks_put(&machine->queues->by_job_bytes, &job->topic->rank, job->topic->bytes);
}

void rk_job_topic_leave(struct rk_machine *machine, struct rk_job *job)
{
    rk_list_remove(&job->topic_link);
    if (job->text_sizes[RK_JOB_TENANT] != 0)
        rk_tree_remove(&job->topic->by_tenant, &job->tenant_node, tenant_key);
    job->topic->pinned_count -= job->is_pinned;
    rk_job_topic_count(machine, job, -(uint64_t)job->object.bytes);
    free_if_unused(machine, job->topic);
}

void rk_job_topics_free(struct rk_queues *queues)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &queues->job_topics, &cursor) {
        rk_map_remove(&queues->job_topics, node);
        rk_free(RK_CONTAINER(node, struct rk_job_topic, node));
    }
    rk_map_fini(&queues->job_topics);
}

uint64_t rk_job_topic_bytes(const struct rk_machine *machine, struct rk_slice name)
{
    const struct rk_job_topic *topic = find(machine, name);
    return topic != NULL ? topic->bytes : 0;
}

/* A worker may still report the progress or the result of a message in flight. */
static bool is_in_flight(const struct rk_machine *machine, const struct rk_job *job)
{
    const struct rk_message *message =
        (void *)rk_object_find(machine, RK_OBJECT_MESSAGE, job->number);
    return job->state == RK_JOB_LIVE && message != NULL &&
           message->state == RK_MESSAGE_IN_FLIGHT;
}

static bool has_evictable(const struct rk_machine *machine,
                          const struct rk_job_topic *topic)
{
    uint32_t left = rk_machine_step(machine, RK_PURGE_SLICE);
    rk_list_each (link, &topic->jobs) {
        if (left-- == 0) break;
        if (!is_in_flight(machine, RK_CONTAINER_CONST(link, struct rk_job, topic_link)))
            return true;
    }
    return false;
}

/* The oldest pinned record if it is spare, or else NULL. A dead letter cannot be found
 * while it is in an outbox, whose entries belong to the newest records. */
static struct rk_job *first_spare(const struct rk_machine *machine,
                                  const struct rk_job_topic *topic)
{
    if (machine->version < RK_IDENTITY_VERSION || topic->pinned_count <= RK_DEAD_JOBS_KEPT)
        return NULL;
    struct rk_job *job = RK_CONTAINER(topic->pinned.next, struct rk_job, topic_link);
    const struct rk_job_route route = rk_job_route(job);
    const struct rk_source *source = rk_source_find(machine, route.from);
    const struct rk_outbox *outbox =
        source != NULL ? rk_outbox_find(source, route.to) : NULL;
    uint64_t unsent = outbox != NULL ? outbox->entry_count : 0;
    bool is_spare = topic->pinned_count > RK_DEAD_JOBS_KEPT + unsent &&
                    job->ended_ms + job->keep_ms <= machine->time_ms;
    return is_spare ? job : NULL;
}

enum rk_status rk_job_evict(struct rk_machine *machine, struct rk_job *job)
{
    const struct rk_job_route route = rk_job_route(job);
    enum rk_status status = RK_OK;
    if (machine->version >= RK_IDENTITY_VERSION && job->is_pinned &&
        !rk_job_is_dropped(job) && route.from.size != 0 && route.from.size <= RK_NAME_MAX &&
        route.to.size <= RK_NAME_MAX)
        status = rk_forwarding_add(machine, route.from, route.to, job->number);
    return status == RK_OK ? rk_job_remove(machine, job) : status;
}

static enum rk_status evict_spare(struct rk_machine *machine, struct rk_job_topic *topic,
                                  uint64_t bytes)
{
    enum rk_status status = RK_OK;
    struct rk_job *job;
    for (uint32_t left = rk_machine_step(machine, RK_PURGE_SLICE);
         status == RK_OK && left > 0 && bytes > 0 &&
         (job = first_spare(machine, topic)) != NULL;
         left--) {
        bytes -= job->object.bytes < bytes ? job->object.bytes : bytes;
        status = rk_job_evict(machine, job);
    }
    return status;
}

enum rk_status rk_jobs_evict(struct rk_machine *machine, struct rk_slice name,
                             uint64_t bytes, const struct rk_job *spared)
{
    struct rk_job_topic *topic = find(machine, name);
    if (topic == NULL) return RK_OK;
    if (spared == NULL && first_spare(machine, topic) != NULL)
        return evict_spare(machine, topic, bytes);
    struct rk_list *list =
        spared != NULL || has_evictable(machine, topic) ? &topic->jobs : &topic->pinned;
    struct rk_list *link = rk_list_first(list);
    enum rk_status status = RK_OK;
    for (uint32_t left = rk_machine_step(machine, RK_PURGE_SLICE);
         status == RK_OK && link != NULL && left > 0 && bytes > 0; left--) {
        struct rk_job *job = RK_CONTAINER(link, struct rk_job, topic_link);
        link = link->next != list ? link->next : NULL; /* the last frees the topic */
        if (job == spared || is_in_flight(machine, job)) continue;
        bytes -= job->object.bytes < bytes ? job->object.bytes : bytes;
        status = rk_job_evict(machine, job);
    }
    return status;
}

bool rk_jobs_spare_topic(const struct rk_machine *machine, struct rk_slice *out)
{
    const struct rk_ranks *ranks = &machine->queues->by_job_bytes;
    const struct rk_rank *rank = NULL;
    for (int looks = 0;
         looks < LARGEST_LOOKS && (rank = rk_ranks_next(ranks, rank)) != NULL; looks++) {
        const struct rk_job_topic *topic =
            RK_CONTAINER_CONST(rank, struct rk_job_topic, rank);
        *out = topic->node.key;
        if (first_spare(machine, topic) != NULL) return true;
    }
    return false;
}

bool rk_jobs_largest_topic(const struct rk_machine *machine, rk_name_filter *is_eligible,
                           void *context, struct rk_slice *out)
{
    const struct rk_ranks *ranks = &machine->queues->by_job_bytes;
    const struct rk_rank *rank = NULL;
    for (int looks = 0;
         looks < LARGEST_LOOKS && (rank = rk_ranks_next(ranks, rank)) != NULL; looks++) {
        const struct rk_job_topic *topic =
            RK_CONTAINER_CONST(rank, struct rk_job_topic, rank);
        *out = topic->node.key;
        if (is_eligible(context, *out) &&
            (!rk_list_is_empty(&topic->pinned) || has_evictable(machine, topic)))
            return true;
    }
    return false;
}

bool rk_job_is_dropped(const struct rk_job *job)
{
    return job->topic->is_dropping && job->object.id < job->topic->drop.id;
}

static enum rk_status drop_begin(struct rk_machine *machine, struct rk_job_topic *topic,
                                 uint64_t id)
{
    memset(&topic->drop, 0, sizeof(topic->drop));
    enum rk_status status = rk_object_enter(machine, &topic->drop, RK_OBJECT_JOB_DROP, id);
    if (status != RK_OK) return status;
    rk_object_count(machine, &topic->drop, (uint32_t)(DROP_BYTES + topic->node.key.size));
    topic->is_dropping = true;
    return RK_OK;
}

static struct rk_job *first_dropped_in(const struct rk_list *list)
{
    struct rk_list *link = rk_list_first(list);
    struct rk_job *job =
        link != NULL ? RK_CONTAINER(link, struct rk_job, topic_link) : NULL;
    return job != NULL && rk_job_is_dropped(job) ? job : NULL;
}

static struct rk_job *first_dropped(const struct rk_job_topic *topic)
{
    struct rk_job *job = first_dropped_in(&topic->jobs);
    return job != NULL ? job : first_dropped_in(&topic->pinned);
}

static enum rk_status job_drop_due(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_object *object)
{
    struct rk_job_topic *topic = RK_CONTAINER(object, struct rk_job_topic, drop);
    for (uint32_t left = rk_machine_step(machine, RK_PURGE_SLICE);
         first_dropped(topic) != NULL; left--) {
        if (left == 0) {
            rk_timer_start(machine, object, apply->now, 0);
            return RK_OK;
        }
        enum rk_status status = rk_job_remove(machine, first_dropped(topic));
        if (status != RK_OK) return status;
    }
    rk_object_leave(machine, object);
    topic->is_dropping = false;
    free_if_unused(machine, topic);
    return RK_OK;
}

enum rk_status rk_jobs_drop(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_slice name)
{
    struct rk_job_topic *topic = find(machine, name);
    if (topic == NULL) return RK_OK;
    enum rk_status status = RK_OK;
    if (topic->is_dropping) { /* the new drop covers the jobs of the earlier one */
        status = rk_object_touch(machine, &topic->drop);
        if (status != RK_OK) return status;
        rk_object_leave(machine, &topic->drop);
    }
    status = drop_begin(machine, topic, 0);
    return status == RK_OK ? job_drop_due(machine, apply, &topic->drop) : status;
}

static void job_drop_encode(const struct rk_machine *machine,
                            const struct rk_object *object, struct rk_buf *out)
{
    (void)machine;
    rk_buf_blob(out, RK_CONTAINER_CONST(object, struct rk_job_topic, drop)->node.key);
}

static enum rk_status job_drop_restore(struct rk_machine *machine, struct rk_reader *body,
                                       uint64_t id, struct rk_object **out)
{
    struct rk_slice name = rk_read_blob(body);
    if (body->is_failed || name.size == 0 || name.size > RK_NAME_MAX) return RK_EPROTO;
    struct rk_job_topic *topic = find_or_add(machine, name);
    if (topic == NULL) return RK_ENOMEM;
    if (topic->is_dropping) return RK_EPROTO;
    *out = &topic->drop;
    return drop_begin(machine, topic, id);
}

/* Its memory goes with rk_job_topics_free. */
static void job_drop_free(struct rk_object *object)
{
    (void)object;
}

const struct rk_object_class rk_job_drop_classes[] = {
    {RK_OBJECT_JOB_DROP, "job drop", job_drop_encode, job_drop_restore, .due = job_drop_due,
     .free = job_drop_free},
    {0},
};
