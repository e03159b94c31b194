/* Upper bounds on what a request adds to the state, computed before it is proposed. */
#include "state/resources.h"

#include "api/delivery_id.h"
#include "base/mutant.h"
#include "base/slot.h"
#include "state/caches/caches.h"
#include "state/definitions.h"
#include "state/idempotency/dedup.h"
#include "state/jobsets/jobsets.h"
#include "state/limiters.h"
#include "state/limiters/table.h"
#include "state/queues/tenants/flow.h"
#include "state/queues/jobs/debounce.h"
#include "state/queues/jobs/letters.h"
#include "state/queues/outbox/outbox_queue.h"

enum {
    /* Logical bytes that cover one object of any kind without its names, and a stored
     * response with an error text. */
    OBJECT_BYTES = 1024,
    RESPONSE_BYTES = 1024,
    LINE_BYTES = 96, /* of a response's line with a delivery ID */
    /* A message's headers as a dead letter, its job record, and the outbox or topic that it
     * may create. */
    BURIAL_BYTES = 2 * OBJECT_BYTES + 6 * RK_NAME_MAX,
    /* What a response or record typically keeps, which is what a share is checked for. */
    KEPT_RESPONSE_BYTES = 256,
    KEPT_LINE_BYTES = 40,
    SMALL_RESULT_SIZE = 1024,
};

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static void add_record(struct rk_growth *growth, enum rk_holding kind, uint64_t bytes)
{
    growth->bytes += bytes;
    growth->record_bytes += bytes;
    growth->record_kinds |= 1u << kind;
}

static void add_fence(struct rk_growth *growth, const struct rk_request *request)
{
    if (RK_HAS(request, FENCE))
        add_record(growth, RK_HOLDS_FENCES,
                   OBJECT_BYTES + request->topic.size + request->cache.size +
                       request->key.size + request->fence_name.size);
}

/* The request's topic, or NULL if the request may create it. */
static const struct rk_topic *
use_topic(struct rk_growth *growth, const struct rk_machine *machine, struct rk_slice name)
{
    const struct rk_topic *topic = rk_topic_find(machine, name);
    if (topic == NULL) add_record(growth, RK_HOLDS_SETTINGS, RK_TOPIC_BYTES + name.size);
    return topic;
}

static uint64_t outbox_bytes_of(const struct rk_machine *machine, struct rk_slice topic)
{
    const struct rk_source *source = rk_source_find(machine, topic);
    return source != NULL ? source->bytes : 0;
}

/* An entry of any machine version, without the outbox. */
static uint64_t entry_bytes_of(const struct rk_message_in *message)
{
    return rk_publish_cost(message) + 2 * (RK_OUTBOX_ENTRY_BYTES - RK_MESSAGE_BYTES) +
           message->publish_id.size + message->unique_key.size;
}

static void add_copies(struct rk_growth *growth, const struct rk_machine *machine,
                       const struct rk_source *source, const struct rk_message_in *message)
{
    uint64_t copies = RK_MUTANT(fan_out_counted_once) ? 1 : source->routes.count;
    uint64_t each = entry_bytes_of(message);
    uint64_t own = machine->version < RK_RESOURCES_VERSION
                       ? RK_OUTBOX_ENTRY_BYTES + RK_NAME_MAX
                       : RK_MESSAGE_BYTES;
    growth->bytes += each + copies * own;
    growth->shared_bytes += (copies - 1) * each;
    growth->spillable_bytes += copies * rk_publish_cost(message);
}

static uint64_t key_bytes(const struct rk_message_in *message, struct rk_slice key)
{
    return RK_DEDUP_BYTES + 16 + key.size + message->tenant.size;
}

/* A new job record with its topic and its tenant. */
static uint64_t record_bytes(const struct rk_topic *topic)
{
    bool has_tenants = topic->flow != NULL && topic->flow->named_count != 0;
    return RK_JOB_BYTES + topic->name_size + 16 + (has_tenants ? RK_NAME_MAX : 0);
}

static void add_message(struct rk_growth *growth, const struct rk_message_in *message)
{
    uint64_t cost = rk_publish_cost(message);
    growth->bytes += cost;
    growth->spillable_bytes += cost;
    if (message->tenant.size != 0)
        growth->bytes += RK_TENANT_BYTES + RK_FLOW_BYTES + message->tenant.size;
    if (message->unique_scope == RK_UNIQUE_WINDOW)
        add_record(growth, RK_HOLDS_PUBLISH_IDS, key_bytes(message, message->unique_key));
    else if (message->unique_scope != RK_UNIQUE_NONE)
        growth->bytes += key_bytes(message, message->unique_key);
}

/* The rows and the headers of jobs that join a set. */
static void add_members(struct rk_growth *growth, struct rk_slice name, uint64_t count)
{
    enum { HEADER_BYTES = 40 }; /* without the name, but with padding */
    growth->spillable_bytes += count * (HEADER_BYTES + name.size);
    growth->bytes += count * (HEADER_BYTES + name.size + RK_ROW_BYTES) +
                     (count / RK_SET_PAGE_ROWS + 1) * RK_SET_PAGE_BYTES;
}

static void grow_by_opening(struct rk_growth *growth, const struct rk_machine *machine,
                            const struct rk_command *command,
                            const struct rk_request *request)
{
    size_t key_size = request->topic.size + 1 + request->name.size;
    growth->bytes += key_size; /* of the response */
    uint64_t now =
        command->stamp_ms > machine->time_ms ? command->stamp_ms : machine->time_ms;
    if (rk_jobset_find_reopened(machine, request, now) != NULL ||
        rk_jobset_is_marked(machine, request->topic, request->name, now)) {
        growth->purpose = RK_FOR_FREEING;
        return;
    }
    (void)use_topic(growth, machine, request->topic);
    growth->kind_bytes = machine->kind_bytes[RK_OBJECT_JOBSET];
    growth->bytes += RK_SET_BYTES + key_size + request->tenant.size +
                     (uint64_t)(request->on_abort != NULL ? RK_JOBSET_STEPS : RK_ON_ABORT) *
                         rk_jobset_step_bytes(command->request.size, key_size);
}

static void add_recall(struct rk_growth *growth, struct rk_ref letter)
{
    growth->bytes += BURIAL_BYTES + (letter.run != NULL ? rk_ref_cost(letter) : 0);
}

/* A replaced job and each obsolete letter can leave a record. */
static void add_debounce(struct rk_growth *growth, const struct rk_machine *machine,
                         const struct rk_topic *topic, enum rk_op op,
                         const struct rk_message_in *in)
{
    const struct rk_ref holder = rk_debounce_needed(machine, topic, op, in);
    if (holder.run != NULL) growth->bytes += rk_ref_cost(holder) + OBJECT_BYTES;
    if (machine->version < RK_COMPOSITION_VERSION || !in->replaces) return;
    growth->bytes += rk_debounce_cost(machine, in) - rk_publish_cost(in);
    if (topic == NULL || (topic->settings.keep_ms == 0 && machine->queues->jobs.count == 0))
        return;
    growth->bytes += (1 + (uint64_t)rk_debounce_letter_count(machine, topic, in)) *
                     (record_bytes(topic) + in->tenant.size + 16);
}

/* queue.publish and internal.deliver. */
static void grow_by_publish(struct rk_growth *growth, const struct rk_machine *machine,
                            const struct rk_request *request)
{
    const struct rk_topic *topic = use_topic(growth, machine, request->topic);
    const struct rk_source *source = rk_source_find(machine, request->topic);
    bool is_fanout = source != NULL && source->routes.count != 0;
    uint32_t count =
        is_fanout ? rk_fanout_batch_count(source, request) : request->message_count;

    for (const struct rk_message_in *in = request->messages; in < request->messages + count;
         in++) {
        if (in->origin.source.size != 0 &&
            (in == request->messages || in->origin.stream != in[-1].origin.stream ||
             !rk_slice_is_equal(in->origin.source, in[-1].origin.source)))
            growth->bytes += OBJECT_BYTES + request->topic.size + in->origin.source.size;
        if (request->op == RK_OP_DELIVER && rk_is_recall(in))
            add_recall(growth, rk_letter_recalled(machine, topic, in));
        if (request->op == RK_OP_DELIVER &&
            (in->ttl_ms == RK_OUTBOX_TTL_EXPIRED || rk_is_retraction(in)))
            continue;
        if (in->publish_id.size != 0)
            add_record(growth, RK_HOLDS_PUBLISH_IDS, key_bytes(in, in->publish_id));
        if (in->replaces || in->group.size != 0)
            add_debounce(growth, machine, topic, request->op, in);
        if (is_fanout)
            add_copies(growth, machine, source, in);
        else
            add_message(growth, in);
    }
    if (request->jobset.size != 0) add_members(growth, request->jobset, count);
    growth->bytes += (uint64_t)request->jobset_hashes.count * RK_ROW_HASH_BYTES;
    if (request->jobset_keys.count != 0)
        growth->bytes += (uint64_t)count * RK_SET_KEY_BYTES +
                         ((uint64_t)count / RK_SET_PAGE_ROWS + 1) * RK_SET_PAGE_BYTES;
    add_fence(growth, request);
    if (is_fanout) {
        growth->bytes += source->routes.count * (RK_TOPIC_BYTES + request->topic.size);
        growth->topic_bytes = source->bytes;
    } else if (topic != NULL) {
        growth->topic_bytes = topic->spillable_bytes;
        if (request->op == RK_OP_DELIVER) growth->topic_bytes += topic->cold.bytes;
    }
    if (request->op != RK_OP_DELIVER) return;
    growth->purpose = growth->spillable_bytes != 0 ? RK_FOR_MOVING : RK_FOR_FREEING;
    growth->is_starved =
        is_fanout || topic == NULL || topic->state_counts[RK_MESSAGE_READY] == 0;
}

/* The most that `count` messages take, if all but the last two stay below `bytes_max`. A
 * thawed message may bring its unique key. */
static uint64_t batch_bytes(const struct rk_topic *topic, uint64_t count,
                            uint64_t bytes_max)
{
    return smaller(count * topic->cost_max, bytes_max + 2 * (uint64_t)topic->cost_max);
}

static uint64_t thaw_bytes(const struct rk_machine *machine, const struct rk_topic *topic,
                           uint64_t count, uint64_t bytes_max)
{
    if (topic == NULL) return 0;
    count = smaller(count, topic->cold.count);
    uint64_t bytes = smaller(batch_bytes(topic, count, bytes_max), topic->cold.bytes);
    if (machine->queues->cold.uniques.root != NULL)
        bytes += count * (RK_DEDUP_BYTES + 16 + RK_NAME_MAX);
    return bytes;
}

static void grow_by_consume(struct rk_growth *growth, const struct rk_machine *machine,
                            const struct rk_request *request, uint64_t *line_count)
{
    const struct rk_topic *topic = rk_topic_find(machine, request->topic);
    growth->purpose = RK_FOR_FREEING;
    if (topic == NULL || topic->message_count == topic->state_counts[RK_MESSAGE_IN_FLIGHT])
        return;
    uint64_t count = smaller(RK_HAS(request, MAX) ? request->max : 1, topic->message_count);
    growth->purpose = RK_FOR_DRAINING;
    growth->in_flight_bytes = batch_bytes(topic, count, RK_CONSUME_COST_MAX);
    growth->thawed_bytes = thaw_bytes(machine, topic, count, RK_CONSUME_COST_MAX);
    growth->bytes += growth->thawed_bytes;
    growth->topic_bytes = topic->bytes - topic->cold.bytes - topic->spillable_bytes;
    *line_count = count;
    if (machine->version < RK_RESOURCES_VERSION)
        growth->shared_bytes += growth->in_flight_bytes + count * RK_MESSAGE_BYTES;
    /* Job records are not checked against a share, because they can be evicted once their
     * delivery has ended. A visibility timeout of 0 adds an attempt to each. */
    uint64_t jobs = count * (record_bytes(topic) + 112 +
                             2 * (request->consumer.size + RK_CLIENT_NAME_MAX));
    if (topic->settings.keep_ms != 0) growth->job_bytes = jobs;
    if (topic->settings.keep_ms != 0 || machine->queues->jobs.count != 0)
        growth->bytes += jobs;
}

static struct rk_ref find_message(const struct rk_machine *machine, struct rk_slice text)
{
    struct rk_delivery_id id;
    return rk_delivery_id_parse(&id, text) == RK_OK ? rk_message_find(machine, &id)
                                                    : (struct rk_ref){0};
}

/* The topic of a job that went to a dead_topic and can be acked or deleted, or NULL. */
static const struct rk_topic *late_topic(const struct rk_machine *machine,
                                         struct rk_slice text)
{
    struct rk_delivery_id id;
    return machine->queues->late_count != 0 && rk_delivery_id_parse(&id, text) == RK_OK
               ? rk_job_find_late(machine, &id).topic
               : NULL;
}

static void add_follow_ups(struct rk_growth *growth, const struct rk_machine *machine,
                           const struct rk_request *request)
{
    growth->purpose = RK_FOR_MOVING;
    growth->topic_bytes = outbox_bytes_of(machine, growth->name);
    growth->bytes += OBJECT_BYTES + growth->name.size;
    for (uint32_t i = 0; i < request->message_count; i++) {
        const struct rk_message_in *message = &request->messages[i];
        growth->spillable_bytes += rk_publish_cost(message);
        growth->bytes += entry_bytes_of(message) + message->topic.size;
        if (i == 0 || !rk_slice_is_equal(message->topic, message[-1].topic))
            growth->bytes += RK_TOPIC_BYTES + growth->name.size;
    }
}

/* What an ack or a nack leaves in job sets, where nothing can be evicted. */
static void grow_sets(struct rk_growth *growth, const struct rk_machine *machine,
                      const struct rk_request *request)
{
    bool is_ack = request->op == RK_OP_QUEUE_ACK;
    size_t size = is_ack ? request->value.bytes.size : request->reason.size;
    for (uint32_t i = 0; i < request->ids.count; i++) {
        struct rk_delivery_id id;
        uint64_t each = rk_row_value_bytes(
            i < request->results.count ? request->results.items[i].size : size);
        if (each == 0 || rk_delivery_id_parse(&id, request->ids.items[i]) != RK_OK)
            continue;
        struct rk_job_ref job = {.number = id.message,
                                 .message = rk_message_find(machine, &id)};
        job.topic = rk_ref_exists(job.message) ? rk_ref_topic(job.message)
                                               : rk_job_find_late(machine, &id).topic;
        const struct rk_jobset *set =
            job.topic != NULL ? rk_member_of(machine, job).set : NULL;
        if (set == NULL) continue;
        growth->bytes += each;
        if (growth->topic_bytes < set->value_bytes) growth->topic_bytes = set->value_bytes;
        if (is_ack) growth->purpose = RK_FOR_SET_RESULTS;
    }
    for (uint32_t i = 0; i < request->message_count; i++) {
        const struct rk_message_in *in = &request->messages[i];
        if (in->jobset.size == 0) continue;
        add_message(growth, in);
        add_members(growth, in->jobset, 1);
        if (in->publish_id.size != 0)
            add_record(growth, RK_HOLDS_PUBLISH_IDS, key_bytes(in, in->publish_id));
        const struct rk_topic *topic = rk_topic_find(machine, in->topic);
        if (topic != NULL && growth->topic_bytes < topic->bytes)
            growth->topic_bytes = topic->bytes;
        growth->purpose = RK_FOR_SET_RESULTS;
    }
}

/* Requests that name deliveries. One that has timed out may have become cold. */
static void grow_by_settling(struct rk_growth *growth, const struct rk_machine *machine,
                             const struct rk_command *command,
                             const struct rk_request *request)
{
    const struct rk_strings *ids = &request->ids;
    bool has_follow_ups = request->op == RK_OP_QUEUE_ACK && request->message_count != 0;
    bool has_text = request->reason.size != 0 ||
                    request->value.encoding != RK_ENCODING_NONE ||
                    request->results.count != 0;
    if (ids->count != 0 && (has_follow_ups || has_text || command->is_kept)) {
        const struct rk_ref first = find_message(machine, ids->items[0]);
        const struct rk_topic *topic =
            rk_ref_exists(first) ? rk_ref_topic(first) : late_topic(machine, ids->items[0]);
        if (topic != NULL) growth->name = rk_topic_name(topic);
        if (topic != NULL && has_follow_ups) add_follow_ups(growth, machine, request);
    }
    bool may_retract = request->op == RK_OP_QUEUE_ACK || request->op == RK_OP_QUEUE_DELETE;
    for (uint32_t i = 0; may_retract && i < ids->count; i++)
        if (late_topic(machine, ids->items[i]) != NULL) growth->bytes += BURIAL_BYTES;
    for (uint32_t i = 0; machine->queues->cold.segment_count != 0 && i < ids->count; i++) {
        const struct rk_ref ref = find_message(machine, ids->items[i]);
        if (ref.run != NULL) growth->bytes += rk_ref_cost(ref) + OBJECT_BYTES;
    }
    for (uint32_t i = 0; request->op == RK_OP_QUEUE_DELETE && i < ids->count; i++) {
        const struct rk_ref ref = find_message(machine, ids->items[i]);
        if (rk_ref_exists(ref) && rk_ref_topic(ref)->settings.keep_ms != 0)
            growth->bytes += record_bytes(rk_ref_topic(ref));
    }
    if (request->unique_key.size != 0)
        growth->bytes +=
            2 * (RK_JOB_BYTES + request->topic.size + request->tenant.size + 32);
    if (request->op == RK_OP_QUEUE_WAIT_FOR)
        growth->bytes += request->to.size + request->jobset.size + 48;
    bool is_progress = request->op == RK_OP_QUEUE_PROGRESS;
    if (is_progress) growth->bytes += ids->count * (RK_JOB_BYTES + RK_NAME_MAX + 32);
    if (request->op == RK_OP_QUEUE_NACK || request->op == RK_OP_QUEUE_EXTEND)
        growth->bytes += ids->count * (BURIAL_BYTES + 3 * request->reason.size);
    if (request->reason.size != 0) growth->purpose = RK_FOR_REASONS;
    growth->ends_jobs = request->op == RK_OP_QUEUE_ACK;
    growth->result_bytes = ids->count * request->reason.size;
    if (request->value.encoding != RK_ENCODING_NONE &&
        (machine->queues->jobs.count != 0 || is_progress)) {
        growth->result_bytes = request->value.bytes.size;
        growth->bytes += request->value.bytes.size + 16;
        growth->shared_bytes += ids->count * (request->value.bytes.size + 16);
        if (growth->purpose == RK_FOR_FREEING && growth->result_bytes > SMALL_RESULT_SIZE)
            growth->purpose = RK_FOR_RESULTS;
    }
    for (uint32_t i = 0; machine->queues->jobs.count != 0 && i < request->results.count;
         i++)
        growth->bytes += request->results.items[i].size + 16;
    if (machine->jobsets->ties.root != NULL) grow_sets(growth, machine, request);
}

static void grow_by_redrive(struct rk_growth *growth, const struct rk_machine *machine,
                            const struct rk_request *request)
{
    const struct rk_topic *named = rk_topic_find(machine, request->topic);
    const struct rk_topic *base = rk_topic_find(machine, rk_topic_base(request->topic));
    const struct rk_topic *dead =
        named != NULL && !named->is_dead ? rk_topic_dead(machine, named) : named;
    uint64_t count = request->limit != 0 ? request->limit : RK_BATCH_MAX;
    uint64_t bytes_max =
        machine->version < RK_RESOURCES_VERSION ? RK_THAW_BYTES_MAX : RK_REDRIVE_BYTES_MAX;
    if (request->ids.count != 0) count = request->ids.count;
    bool has_own =
        base != NULL && (request->ids.count != 0 || base->dead_letters.root != NULL ||
                         base->cold.count != 0);
    uint64_t held =
        (dead != NULL ? dead->message_count : 0) + (has_own ? base->message_count : 0);

    growth->spillable_bytes = thaw_bytes(machine, dead, count, bytes_max) +
                              (has_own ? thaw_bytes(machine, base, count, bytes_max) : 0);
    /* A debounced letter loads the holder of its key. */
    const struct rk_topic *to = rk_topic_find(machine, request->to);
    if (to != NULL && machine->version >= RK_COMPOSITION_VERSION && dead != NULL &&
        machine->queues->cold.uniques.root != NULL)
        growth->spillable_bytes += thaw_bytes(machine, to, smaller(count, held), bytes_max);
    growth->thawed_bytes = growth->spillable_bytes;
    growth->purpose = growth->thawed_bytes != 0 ? RK_FOR_DRAINING : RK_FOR_FREEING;
    growth->bytes += growth->spillable_bytes + 2 * BURIAL_BYTES +
                     smaller(count, held) * (2 * OBJECT_BYTES + 2 * request->topic.size);
    growth->topic_bytes = (base != NULL ? base->spillable_bytes : 0) +
                          outbox_bytes_of(machine, request->topic);
    if (!rk_request_repairs(request)) return;
    growth->bytes += request->value.bytes.size;
    growth->spillable_bytes += request->value.bytes.size;
    growth->purpose = RK_FOR_MOVING;
}

/* What has a control or messages can always be paused, limited and resumed. */
static void grow_by_control(struct rk_growth *growth, const struct rk_machine *machine,
                            const struct rk_request *request)
{
    uint8_t bytes[RK_CONTROL_NAME_MAX];
    const struct rk_slice name = rk_control_name(bytes, request);
    const struct rk_topic *topic = use_topic(growth, machine, request->topic);
    bool is_known =
        topic != NULL &&
        (name.size == 0 || rk_control_find(topic, name) != NULL ||
         (request->group.size != 0
              ? rk_ref_exists(rk_group_next(topic, rk_digest_of(request->group), 0))
              : rk_tenant_find(topic, request->tenant) != NULL));
    bool removes = request->op == RK_OP_QUEUE_PLAN
                       ? request->in_flight_max == 0 && request->rate_max == 0
                       : request->op == RK_OP_QUEUE_RESUME && topic != NULL;
    growth->purpose = is_known || removes ? RK_FOR_FREEING : RK_FOR_SETTINGS;
    if (growth->purpose == RK_FOR_SETTINGS)
        growth->kind_bytes = machine->kind_bytes[RK_OBJECT_CONTROL];
    growth->bytes += RK_FLOW_BYTES + RK_TENANT_BYTES;
    if (name.size != 0 || request->for_ms != 0)
        growth->bytes += RK_CONTROL_BYTES + name.size;
}

/* Each removed message may leave a job record. */
static void grow_by_removal(struct rk_growth *growth, const struct rk_machine *machine,
                            const struct rk_request *request)
{
    const struct rk_topic *topic = rk_topic_find(machine, request->topic);
    growth->bytes += OBJECT_BYTES;
    if (topic != NULL && topic->settings.keep_ms != 0)
        growth->bytes +=
            smaller(request->limit, topic->message_count) * record_bytes(topic);
}

/* The tags that a given cache has are free. Without one, all count, because earlier
 * requests in flight may remove them. */
static uint64_t entry_bytes(const struct rk_request *request, uint32_t at,
                            const struct rk_cache *cache)
{
    enum { COUNTER_SIZE = 24 };
    const struct rk_entry_in in = rk_request_entry(request, at);
    return rk_entry_cost(in.key.size, request->op == RK_OP_CACHE_ADD
                                          ? COUNTER_SIZE
                                          : in.value.bytes.size) +
           (in.tags.count != 0 ? rk_tags_cost(cache, in.tags) : 0);
}

static void grow_by_cache_write(struct rk_growth *growth, const struct rk_machine *machine,
                                const struct rk_request *request)
{
    const struct rk_cache *cache = rk_cache_find(machine, rk_cache_name_of(request));
    if (cache == NULL) add_record(growth, RK_HOLDS_SETTINGS, RK_CACHE_BYTES + RK_NAME_MAX);
    if (request->op == RK_OP_CACHE_CONFIGURE) {
        if (cache != NULL) growth->purpose = RK_FOR_FREEING;
        return;
    }
    for (uint32_t i = 0; i < rk_request_key_count(request); i++)
        growth->bytes += entry_bytes(request, i, NULL);
    bool is_counter =
        request->op == RK_OP_CACHE_ADD && rk_cache_keeps_counters(machine, cache);
    growth->is_evictable = !is_counter && (cache == NULL || rk_cache_evicts(cache));
    growth->is_allotted =
        cache != NULL && !rk_cache_evicts(cache) && cache->bytes_max != RK_CACHE_BYTES_MAX;
    add_fence(growth, request);
}

/* A cache gets these tables when it first removes or evicts an entry. Its logical size
 * counts both in full, but the table of versions begins small. */
static void add_cache_tables(struct rk_growth *growth, const struct rk_machine *machine,
                             const struct rk_request *request)
{
    const struct rk_cache *cache = rk_cache_find(machine, rk_cache_name_of(request));
    if (cache == NULL || !cache->floors.is_used) growth->shared_bytes += RK_FLOORS * 8;
    growth->shared_bytes +=
        RK_REMOVALS_BYTES +
        (1 + request->keys.count + request->tags.count + (uint64_t)request->entry_count) *
            RK_REMOVAL_BYTES;
    if (request->op == RK_OP_CACHE_INVALIDATE && request->tags.count != 0)
        growth->shared_bytes += RK_FLOORS * 8;
    if (cache != NULL && cache->ghosts == NULL &&
        (request->op == RK_OP_CACHE_CONFIGURE ||
         rk_cache_bytes(cache) + growth->bytes > cache->bytes_max))
        growth->bytes += RK_CACHE_GHOSTS * sizeof(*cache->ghosts);
}

/* A limiter that is in use has all its memory already. */
static void grow_by_take(struct rk_growth *growth, const struct rk_machine *machine,
                         const struct rk_request *request)
{
    if (rk_machine_periods(machine, request->name, 0, 0).other_count != 0) return;
    growth->purpose = RK_FOR_LOCKING;
    growth->bytes += RK_LIMITER_BYTES + request->name.size;
}

/* What is not a queue or cache request adds a few objects and the request's own texts. */
static void grow_by_other(struct rk_growth *growth, const struct rk_command *command,
                          const struct rk_request *request)
{
    uint64_t bytes = 2 * OBJECT_BYTES + 2 * command->request.size +
                     request->resource_count * (uint64_t)OBJECT_BYTES;
    if (request->op == RK_OP_SESSION_OPEN) {
        add_record(growth, RK_HOLDS_SESSIONS, bytes);
        growth->needs_owner = true;
    } else if (growth->purpose == RK_FOR_SETTINGS &&
               rk_op_info(request->op)->audit != RK_AUDIT_SECURITY) {
        add_record(growth, RK_HOLDS_SETTINGS, bytes);
    } else {
        growth->bytes += bytes;
    }
}

/* A small change, such as the time of an SQS purge in the definition of its queue. */
static bool changes_definition(const struct rk_machine *machine,
                               const struct rk_request *request)
{
    enum { GROWTH_MAX = 256 };
    const struct rk_definition *old =
        request->number < RK_DEFINITION_KIND_END
            ? rk_definition_find(machine, (enum rk_definition_kind)request->number,
                                 request->topic)
            : NULL;
    return old != NULL && request->value.bytes.size <= old->value.size + GROWTH_MAX;
}

static enum rk_purpose purpose_of(const struct rk_op_info *info)
{
    if (info->effect == RK_EFFECT_STORES) return RK_FOR_STORING;
    if (!info->grows) return RK_FOR_FREEING;
    return info->redis == RK_ON_REDIS_LOCKS ? RK_FOR_LOCKING : RK_FOR_SETTINGS;
}

static void name_of(struct rk_growth *growth, const struct rk_op_info *info,
                    const struct rk_request *request)
{
    switch (info->names) {
    case RK_NAMES_LOCK:
        growth->name = request->resource_count != 0 ? request->resources[0].resource
                                                    : request->resource;
        return;
    case RK_NAMES_CACHE:
        growth->cache = request->cache;
        growth->name = rk_request_key(request, 0);
        return;
    case RK_NAMES_NAME: growth->name = request->name; return;
    case RK_NAMES_IDS: return; /* the topic of the message counts */
    default: growth->name = request->topic;
    }
}

/* A client that confirms its responses keeps only those in flight. Administrative requests
 * are rare, and must work for a new client whatever the others have stored. */
static void add_response(struct rk_growth *growth, const struct rk_machine *machine,
                         const struct rk_command *command, const struct rk_op_info *info,
                         uint64_t line_count)
{
    if (command->client.size == 0) return;
    const struct rk_client *client = rk_client_find(machine, command->client);
    growth->bytes += RESPONSE_BYTES + line_count * LINE_BYTES;
    if (client == NULL) {
        growth->bytes += OBJECT_BYTES + RK_NAME_MAX;
        growth->needs_owner = true;
    }
    bool is_confirmed = !command->is_kept && command->first_unanswered != 0 &&
                        client != NULL && client->packs.root == NULL;
    if (RK_MUTANT(responses_uncharged)) return;
    if (!is_confirmed && !info->is_internal && (!info->is_noted || command->is_kept))
        growth->response_bytes = KEPT_RESPONSE_BYTES + line_count * KEPT_LINE_BYTES;
}

void rk_machine_growth(const struct rk_machine *machine, const struct rk_command *command,
                       const struct rk_request *request, struct rk_growth *out)
{
    const struct rk_op_info *info = rk_op_info(request->op);
    uint64_t line_count = request->ids.count + request->message_count +
                          request->keys.count + request->entry_count;
    *out = (struct rk_growth){.purpose = purpose_of(info)};
    name_of(out, info, request);
    if (request->op == RK_OP_QUEUE_PUBLISH && rk_publish_reports(request)) line_count *= 2;

    switch (request->op) {
    case RK_OP_QUEUE_PUBLISH:
    case RK_OP_DELIVER: grow_by_publish(out, machine, request); break;
    case RK_OP_QUEUE_CONSUME: grow_by_consume(out, machine, request, &line_count); break;
    case RK_OP_QUEUE_REDRIVE: grow_by_redrive(out, machine, request); break;
    case RK_OP_JOBSET_OPEN: grow_by_opening(out, machine, command, request); break;
    case RK_OP_QUEUE_CONFIGURE:
    case RK_OP_QUEUE_PAUSE:
    case RK_OP_QUEUE_RESUME:
    case RK_OP_QUEUE_PLAN: grow_by_control(out, machine, request); break;
    case RK_OP_QUEUE_REMOVE: grow_by_removal(out, machine, request); break;
    case RK_OP_CACHE_PUT:
    case RK_OP_CACHE_ADD:
    case RK_OP_CACHE_CONFIGURE: grow_by_cache_write(out, machine, request); break;
    case RK_OP_LIMIT_TAKE: grow_by_take(out, machine, request); break;
    case RK_OP_DEFINITION_PUT:
        if (changes_definition(machine, request)) out->purpose = RK_FOR_FREEING;
        grow_by_other(out, command, request);
        break;
    case RK_OP_ROUTES:
        out->bytes += RK_ROUTES_BYTES;
        out->changes_routes = true;
        grow_by_other(out, command, request);
        break;
    default:
        if (info->names == RK_NAMES_IDS)
            grow_by_settling(out, machine, command, request);
        else
            grow_by_other(out, command, request);
    }
    if (out->cache.size == 0 && info->names != RK_NAMES_CACHE &&
        info->names != RK_NAMES_LOCK)
        out->name = rk_topic_base(out->name);
    if (info->names == RK_NAMES_CACHE) add_cache_tables(out, machine, request);
    add_response(out, machine, command, info, line_count);
}

bool rk_machine_is_neutral(const struct rk_machine *machine,
                           const struct rk_request *request)
{
    if (request->op == RK_OP_QUEUE_ACK && request->ids.count == 1) {
        const struct rk_ref acked = find_message(machine, request->ids.items[0]);
        uint64_t added = 0;
        for (uint32_t i = 0; i < request->message_count; i++)
            added += rk_publish_cost(&request->messages[i]);
        struct rk_growth kept = {0};
        grow_sets(&kept, machine, request);
        /* Otherwise consumers could turn a whole backlog on disk into results in memory. */
        if (kept.bytes != 0 && machine->queues->cold.segment_count != 0) return false;
        return rk_ref_exists(acked) && added + kept.bytes <= rk_ref_cost(acked);
    }
    if (request->op != RK_OP_CACHE_PUT && request->op != RK_OP_CACHE_ADD) return false;
    const struct rk_cache *cache = rk_cache_find(machine, rk_cache_name_of(request));
    for (uint32_t i = 0; i < rk_request_key_count(request); i++) {
        const struct rk_entry *entry =
            cache != NULL ? rk_entry_find(cache, rk_request_key(request, i)) : NULL;
        if (entry == NULL || entry_bytes(request, i, cache) > entry->object.bytes)
            return false;
    }
    return !RK_HAS(request, FENCE);
}

void rk_machine_check_growth(struct rk_machine *machine)
{
    machine->checks_growth = true;
}
