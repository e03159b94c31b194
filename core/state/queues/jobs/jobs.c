/* The table of job records: lookup, creation, texts and removal. */
#include "state/queues/jobs/job_record.h"

#include "base/alloc.h"
#include "base/containers/blob.h"
#include "state/outbox/outboxes.h"

_Static_assert(sizeof(struct rk_job) <= RK_JOB_BYTES + RK_JOB_BYTES / 8,
               "logical bytes follow memory");

struct rk_job *rk_job_find(const struct rk_machine *machine, uint64_t number)
{
    uint8_t key[8];
    if (machine->queues->jobs.count == 0) return NULL;
    rk_put_u64(key, number);
    struct rk_map_node *node =
        rk_map_find(&machine->queues->jobs, rk_slice_of(key, sizeof(key)));
    return node != NULL ? RK_CONTAINER(node, struct rk_job, node) : NULL;
}

struct rk_job_route rk_job_route(const struct rk_job *job)
{
    struct rk_slice route = rk_job_text(job, RK_JOB_ROUTE);
    route.size -= rk_job_is_nacked(job);
    size_t size = route.size != 0 ? strnlen((const char *)route.data, route.size) : 0;
    if (size + 1 >= route.size) return (struct rk_job_route){0};
    return (struct rk_job_route){rk_slice_of(route.data, size),
                                 rk_slice_of(route.data + size + 1, route.size - size - 1)};
}

static void job_count(struct rk_machine *machine, struct rk_job *job)
{
    size_t size = 0;
    for (int i = 0; i < RK_JOB_TEXTS; i++)
        size += (job->text_sizes[i] + 15) / 16 * 16;
    if (rk_job_is_evictable(job)) machine->queues->ended_bytes -= job->object.bytes;
    rk_job_topic_count(machine, job, RK_JOB_BYTES + size - job->object.bytes);
    rk_object_count(machine, &job->object, (uint32_t)(RK_JOB_BYTES + size));
    if (rk_job_is_evictable(job)) machine->queues->ended_bytes += job->object.bytes;
}

void rk_job_text_take(struct rk_machine *machine, struct rk_job *job,
                      enum rk_job_text which, uint8_t *blob, size_t size)
{
    rk_blob_drop(job->texts[which]);
    job->texts[which] = blob;
    job->text_sizes[which] = (uint32_t)size;
    job_count(machine, job);
}

enum rk_status rk_job_text_set(struct rk_machine *machine, struct rk_job *job,
                               enum rk_job_text which, struct rk_slice text)
{
    uint8_t *copy = text.size != 0 ? rk_blob_new(text) : NULL;
    if (text.size != 0 && copy == NULL) return RK_ENOMEM;
    machine->queues->late_count -= rk_job_has_route(job);
    rk_job_text_take(machine, job, which, copy, text.size);
    machine->queues->late_count += rk_job_has_route(job);
    if (which == RK_JOB_TENANT && text.size != 0) rk_job_tenant_join(job);
    return which == RK_JOB_TOPIC ? rk_job_topic_join(machine, job, text) : RK_OK;
}

enum rk_status rk_job_note_tenant(struct rk_machine *machine, struct rk_job *job,
                                  struct rk_slice tenant)
{
    if (tenant.size == 0 || job->text_sizes[RK_JOB_TENANT] != 0 ||
        machine->version < RK_COMPOSITION_VERSION)
        return RK_OK;
    enum rk_status status = rk_object_touch(machine, &job->object);
    return status == RK_OK ? rk_job_text_set(machine, job, RK_JOB_TENANT, tenant) : status;
}

enum rk_status rk_job_value_set(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_job *job, enum rk_job_text which)
{
    const struct rk_value *value = &apply->request->value;
    if (value->encoding == RK_ENCODING_NONE) return RK_OK;
    if (apply->shared_value == NULL) {
        uint8_t *bytes = rk_blob_alloc(value->bytes.size + 1);
        if (bytes == NULL) return RK_ENOMEM;
        bytes[0] = value->encoding;
        if (value->bytes.size != 0) memcpy(bytes + 1, value->bytes.data, value->bytes.size);
        apply->shared_value = bytes;
    }
    rk_blob_hold(apply->shared_value);
    rk_job_text_take(machine, job, which, apply->shared_value, value->bytes.size + 1);
    return RK_OK;
}

enum rk_status rk_job_create(struct rk_machine *machine, uint64_t number, uint64_t id,
                             struct rk_job **out)
{
    struct rk_job *job = rk_calloc(1, sizeof(*job));
    if (job == NULL) return RK_ENOMEM;
    job->number = number;
    rk_put_u64(job->key, number);
    job->node.key = rk_slice_of(job->key, sizeof(job->key));
    enum rk_status status = rk_map_insert(&machine->queues->jobs, &job->node);
    if (status == RK_OK) {
        status = rk_object_enter(machine, &job->object, RK_OBJECT_JOB, id);
        if (status != RK_OK) rk_map_remove(&machine->queues->jobs, &job->node);
    }
    if (status != RK_OK) {
        rk_free(job);
        return status == RK_EEXIST ? RK_EPROTO : status;
    }
    job_count(machine, job);
    *out = job;
    return RK_OK;
}

void rk_job_free(struct rk_object *object)
{
    struct rk_job *job = RK_CONTAINER(object, struct rk_job, object);
    for (int i = 0; i < RK_JOB_TEXTS; i++)
        rk_blob_drop(job->texts[i]);
    rk_free(job);
}

enum rk_status rk_job_remove(struct rk_machine *machine, struct rk_job *job)
{
    enum rk_status status = rk_object_touch(machine, &job->object);
    if (status != RK_OK) return status;
    if (rk_job_is_evictable(job)) machine->queues->ended_bytes -= job->object.bytes;
    machine->queues->late_count -= rk_job_has_route(job);
    rk_job_ended_remove(job);
    rk_job_topic_leave(machine, job);
    rk_map_remove(&machine->queues->jobs, &job->node);
    rk_object_leave(machine, &job->object);
    rk_job_free(&job->object);
    return RK_OK;
}

enum rk_status rk_jobs_retire(struct rk_machine *machine)
{
    enum rk_status status = rk_forwardings_drop(machine, RK_SLICE_EMPTY);
    rk_list_each_safe (link, &machine->objects) {
        struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (status == RK_OK && object->kind == RK_OBJECT_JOB)
            status = rk_job_remove(machine, RK_CONTAINER(object, struct rk_job, object));
    }
    return status;
}
