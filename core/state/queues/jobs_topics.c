/* The jobs of each topic name, so that queue.drop finds them. Jobs outlive their topic, so
 * the lists are kept by name. */
#include "base/alloc.h"
#include "state/queues/jobs.h"

enum { DROP_BYTES = 256 }; /* logical, beside the name */

/* Exists while it has jobs or a drop is in progress. */
struct rk_job_topic {
    struct rk_object
        drop; /* in the machine while is_dropping; jobs with lower ids are gone */
    struct rk_map_node node;
    struct rk_list jobs; /* by id */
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
    if (rk_map_insert(&machine->queues->job_topics, &topic->node) == RK_OK) return topic;
    rk_free(topic);
    return NULL;
}

static void free_if_unused(struct rk_machine *machine, struct rk_job_topic *topic)
{
    if (topic->is_dropping || !rk_list_is_empty(&topic->jobs)) return;
    rk_map_remove(&machine->queues->job_topics, &topic->node);
    rk_free(topic);
}

enum rk_status rk_job_topic_join(struct rk_machine *machine, struct rk_job *job,
                                 struct rk_slice name)
{
    job->topic = find_or_add(machine, name);
    if (job->topic == NULL) return RK_ENOMEM;
    rk_list_push_back(&job->topic->jobs, &job->topic_link);
    return RK_OK;
}

void rk_job_topic_leave(struct rk_machine *machine, struct rk_job *job)
{
    rk_list_remove(&job->topic_link);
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

static struct rk_job *first_dropped(const struct rk_job_topic *topic)
{
    struct rk_list *link = rk_list_first(&topic->jobs);
    struct rk_job *job =
        link != NULL ? RK_CONTAINER(link, struct rk_job, topic_link) : NULL;
    return job != NULL && rk_job_is_dropped(job) ? job : NULL;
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
