/* queue.publish, and internal.deliver, which publishes for the relay and the scheduler. */
#include "state/queues/queues.h"

#include "state/outbox/outboxes.h"
#include "state/queues/jobs/debounce.h"
#include "state/queues/jobs/jobs.h"
#include "state/queues/jobs/letters.h"

#include <inttypes.h>
#include <stdio.h>

/* A topic that messages are published to. */
struct target {
    struct rk_topic *topic;
    struct rk_source *source; /* or NULL */
    enum rk_op op;            /* of the request */
    bool is_fanout;
    uint64_t allowed_count;          /* of new messages that a delivery may still store */
    uint32_t replaced_count;         /* of the jobs that the request has replaced */
    uint8_t *duplicates;             /* the `value` of its response, or NULL */
    struct rk_job_identity identity; /* of the current message, if it is a returning job */
    struct rk_slice tag;             /* likewise, if it joins a job set */
    struct rk_jobset *set;           /* that a publish names, or NULL */
    const struct rk_slice *keys;     /* of its messages in that set, or NULL */
};

struct load {
    uint64_t count, bytes;
};

static struct target target_of(const struct rk_machine *machine,
                               const struct rk_request *request)
{
    struct rk_source *source = rk_source_find(machine, request->topic);
    return (struct target){.topic = rk_topic_find(machine, request->topic),
                           .op = request->op,
                           .source = source,
                           .is_fanout = source != NULL && source->routes.count != 0,
                           .allowed_count = UINT64_MAX};
}

static struct rk_key publish_id_of(const struct rk_message_in *in)
{
    return (struct rk_key){in->publish_id, in->tenant};
}

static struct rk_key unique_key_of(const struct rk_message_in *in)
{
    return (struct rk_key){in->unique_key, in->tenant};
}

/* The first message that this one repeats, by publish id or unique key; 0 if it is new.
 * Decided here, inside the log, so that two nodes cannot decide differently. With fan-out,
 * each destination checks the unique key. */
static uint64_t repeated(const struct rk_machine *machine, const struct target *target,
                         const struct rk_message_in *in, uint64_t now)
{
    uint64_t number = 0;
    if (in->publish_id.size != 0)
        number = rk_dedup_find(machine, target->topic, false, publish_id_of(in), now);
    if (number == 0 && in->unique_scope != RK_UNIQUE_NONE && !target->is_fanout &&
        !in->replaces && !rk_machine_has_diverged(machine))
        number = rk_dedup_find(machine, target->topic, true, unique_key_of(in), now);
    return number;
}

static bool expires_while_delayed(const struct rk_machine *machine, uint64_t now,
                                  const struct rk_message_in *in, uint64_t expires_at)
{
    if (machine->version < RK_WORKERS_VERSION || expires_at == 0) return false;
    return in->deliver_at != 0 ? in->deliver_at > rk_calendar_time(machine, expires_at)
                               : in->delay_ms > expires_at - now;
}

static void start_timer(struct rk_machine *machine, struct rk_apply *apply,
                        const struct rk_message_in *in, struct rk_message *message)
{
    if (expires_while_delayed(machine, apply->now, in, message->expires_at)) {
        message->state = RK_MESSAGE_DELAYED;
        rk_timer_start_at(machine, &message->object, message->expires_at);
    } else if (in->deliver_at > rk_calendar_time(machine, apply->now)) {
        /* The relay passes a delay as the time of its end, but it stays a duration. */
        bool is_delay = apply->request->op == RK_OP_DELIVER && in->delay_ms != 0;
        message->state = RK_MESSAGE_DELAYED;
        if (is_delay || machine->version < RK_RECOVERY_VERSION)
            rk_timer_start_at(machine, &message->object,
                              rk_calendar_group_time(machine, in->deliver_at));
        else
            rk_timer_start_calendar(machine, &message->object, in->deliver_at);
    } else if (in->deliver_at == 0 && in->delay_ms != 0) {
        message->state = RK_MESSAGE_DELAYED;
        rk_timer_start_delay(machine, &message->object, apply->now, in->delay_ms);
    } else if (message->expires_at != 0) {
        rk_timer_start_at(machine, &message->object, message->expires_at);
    }
}

enum rk_status rk_message_store(struct rk_message **out, struct rk_machine *machine,
                                struct rk_apply *apply, struct rk_message *fields,
                                const struct rk_message_in *in, struct rk_slice tag,
                                uint64_t number)
{
    struct rk_topic *topic = fields->topic;
    struct rk_buf *headers = &machine->scratch;
    rk_buf_reset(headers);
    rk_headers_encode(headers, tag, in->headers);
    if (headers->is_failed) return RK_ENOMEM;
    fields->expires_at = apply->now + in->ttl_ms;
    fields->priority =
        in->priority < RK_PRIORITY_COUNT ? in->priority : RK_PRIORITY_COUNT - 1;
    fields->encoding = in->data.encoding;
    if (in->ttl_ms == 0) rk_ttl_take(machine, fields, topic, rk_ttl_delay(machine, in));
    const struct rk_message_parts parts = {
        .data = in->data.bytes,
        .headers = rk_buf_slice(headers),
        .group = in->group,
        .tenant = in->tenant,
        .source = in->origin.is_dead_letter ? in->origin.source : RK_SLICE_EMPTY,
    };
    enum rk_status status = rk_message_enter(out, machine, fields, &parts, number);
    if (status != RK_OK) return status;
    start_timer(machine, apply, in, *out);
    return rk_message_attach(machine, apply, *out, topic);
}

static enum rk_status message_enter(struct rk_machine *machine, struct rk_apply *apply,
                                    const struct target *target,
                                    const struct rk_message_in *in, struct rk_message **out)
{
    const struct rk_job_identity *identity = &target->identity;
    struct rk_message fields = {
        .topic = target->topic,
        .order = ++target->topic->order,
        .published_ms = identity->published_ms != 0 ? identity->published_ms : apply->now,
        .attempt = identity->attempts,
        .is_settled = identity->number != 0,
    };
    struct rk_message_in debounced;
    uint8_t group[RK_GROUP_MAX];
    if (in->replaces) {
        debounced = *in;
        debounced.group =
            rk_debounce_group(group, machine, target->topic, unique_key_of(in));
        in = &debounced;
    }
    return rk_message_store(out, machine, apply, &fields, in, target->tag,
                            identity->number);
}

static enum rk_status publish_new(struct rk_machine *machine, struct rk_apply *apply,
                                  const struct target *target,
                                  const struct rk_message_in *in, uint64_t *number)
{
    target->topic->published++;
    if (target->is_fanout ||
        (machine->version >= 9 && rk_destinations_are_listed(in->headers))) {
        *number = ++machine->object_id; /* no message will have it */
        if (!target->is_fanout) return RK_OK;
        if (machine->version >= RK_SAFEGUARDS_VERSION) *number |= RK_FAN_OUT_BIT;
        enum rk_status status = rk_fanout(machine, target->topic, target->source, in);
        return status == RK_OK
                   ? rk_notice_add_unstored(machine, apply, target->topic, in, false)
                   : status;
    }
    struct rk_message *message;
    enum rk_status status = message_enter(machine, apply, target, in, &message);
    if (status == RK_OK && target->topic->jobsets.all != 0 &&
        apply->request->op == RK_OP_DELIVER)
        status = machine->queues->sets->arrived(machine, apply, message);
    if (status != RK_OK) return status;
    *number = message->object.id;
    if (in->unique_scope == RK_UNIQUE_NONE)
        return apply->request->op == RK_OP_DELIVER
                   ? rk_debounce_return(machine, apply, message)
                   : RK_OK;
    return rk_dedup_remember(machine, apply, target->topic,
                             (enum rk_unique_scope)in->unique_scope, unique_key_of(in),
                             *number, message);
}

/* With fan-out, each destination replaces its own job. */
static struct rk_debounce_plan plan_of(const struct rk_machine *machine,
                                       const struct target *target,
                                       const struct rk_message_in *in)
{
    return rk_debounce_plan(machine, target->is_fanout ? NULL : target->topic, target->op,
                            in);
}

static enum rk_status store_debounced(struct rk_machine *machine, struct rk_apply *apply,
                                      struct target *target, struct rk_message_in in,
                                      uint64_t *number)
{
    const struct rk_debounce_plan plan = plan_of(machine, target, &in);
    enum rk_status status = rk_debounce_stamp(&in, machine, apply);
    if (status != RK_OK) return status;
    if (plan.effect == RK_HOLDER_CHANGES && plan.holder.hot != NULL) {
        target->replaced_count++;
        *number = plan.holder.hot->object.id;
        return rk_debounce_replace(machine, apply, plan.holder.hot, &in);
    }
    /* It could not be thawed. */
    if (plan.effect == RK_HOLDER_CHANGES)
        status = rk_ref_remove(machine, apply, plan.holder);
    if (status == RK_OK) status = publish_new(machine, apply, target, &in, number);
    if (status != RK_OK || plan.effect != RK_HOLDER_ENDS) return status;
    target->replaced_count++;
    status = rk_job_cancelled(machine, target->topic, rk_ref_number(plan.holder));
    return status == RK_OK ? rk_debounce_end(machine, apply, plan.holder, *number) : status;
}

/* Stores a message that is no repeat. */
static enum rk_status store(struct rk_machine *machine, struct rk_apply *apply,
                            struct target *target, const struct rk_message_in *in,
                            uint64_t *number)
{
    if (!in->replaces || target->is_fanout)
        return publish_new(machine, apply, target, in, number);
    enum rk_status status = store_debounced(machine, apply, target, *in, number);
    return status == RK_OK
               ? rk_debounce_end_letters(machine, apply, target->topic, in, *number)
               : status;
}

/* One message, or the number of the one that it repeats or replaces. */
static enum rk_status publish_one(struct rk_machine *machine, struct rk_apply *apply,
                                  struct target *target, const struct rk_message_in *in,
                                  uint64_t *number)
{
    struct rk_topic *topic = target->topic;
    *number = repeated(machine, target, in, apply->now);
    enum rk_status status =
        *number == 0 ? store(machine, apply, target, in, number) : RK_OK;
    if (status != RK_OK || in->publish_id.size == 0) return status;
    /* Also when a unique key refused it: a later repeat gets the same answer. */
    if (rk_dedup_find(machine, topic, false, publish_id_of(in), apply->now) != 0)
        return RK_OK;
    return rk_dedup_remember(machine, apply, topic, RK_UNIQUE_NONE, publish_id_of(in),
                             *number, NULL);
}

enum rk_status rk_topic_store(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_topic *topic, const struct rk_message_in *in,
                              struct rk_slice tag, uint64_t *number, bool *is_new)
{
    struct target target = {.topic = topic, .tag = tag};
    uint64_t order = topic->order;
    enum rk_status status = publish_one(machine, apply, &target, in, number);
    *is_new = topic->order != order;
    return status;
}

/* What the topic holds, including the entries that wait in its outboxes. */
static struct load load_of(const struct target *target)
{
    const struct rk_source *source = target->source;
    return (struct load){
        target->topic->message_count +
            (source != NULL ? source->entry_count - source->retained.objects : 0),
        target->topic->bytes +
            (source != NULL ? source->bytes - source->retained.bytes : 0)};
}

/* Whether the messages are within the limits of the topic. If not, and reply is not NULL,
 * the request is rejected. */
static bool has_room(const struct rk_machine *machine, const struct target *target,
                     const struct rk_message_in *messages, uint32_t count,
                     struct rk_reply *reply)
{
    const struct rk_topic_settings *settings = &target->topic->settings;
    if ((settings->messages_max == 0 && settings->bytes_max == 0) ||
        rk_machine_has_diverged(machine))
        return true;
    struct load held = load_of(target), added = {0, 0};
    for (const struct rk_message_in *in = messages; in < messages + count; in++) {
        if (repeated(machine, target, in, machine->time_ms) != 0 ||
            (target->keys != NULL &&
             machine->queues->sets->has_key(target->set, target->keys[in - messages])))
            continue;
        const struct rk_ref old = plan_of(machine, target, in).holder;
        uint64_t cost =
            target->is_fanout ? rk_publish_cost(in) : rk_debounce_cost(machine, in);
        if (rk_ref_exists(old)) {
            uint64_t before = rk_ref_cost(old);
            added.bytes += cost > before ? cost - before : 0;
            continue;
        }
        uint64_t copies =
            target->is_fanout ? rk_fanout_count(machine, target->source, in) : 1;
        /* Otherwise a limit below the number of subscribers would reject every publish. */
        if (copies > 1 && count == 1 && held.count == 0) copies = 1;
        added.count += copies;
        added.bytes += copies * cost;
    }
    if (added.bytes == 0) return true;
    if (settings->messages_max != 0 && added.count != 0 &&
        held.count + added.count > settings->messages_max) {
        if (reply != NULL)
            (void)rk_refuse(reply, RK_ERROR(TOPIC_MESSAGES), (unsigned long long)held.count,
                            (unsigned long long)settings->messages_max);
        return false;
    }
    if (settings->bytes_max != 0 && held.bytes + added.bytes > settings->bytes_max) {
        if (reply != NULL)
            (void)rk_refuse(reply, RK_ERROR(TOPIC_BYTES), (unsigned long long)held.bytes,
                            (unsigned long long)settings->bytes_max);
        return false;
    }
    return true;
}

/* Loads the jobs that the request replaces, and the dead letters that it recalls. This
 * comes first, because it may wait for a page. It lowers *count if one entry cannot load
 * all. */
static enum rk_status thaw_needed(struct rk_machine *machine, struct rk_apply *apply,
                                  const struct target *target, uint32_t *count)
{
    const struct rk_topic *topic = target->topic;
    bool is_delivery = apply->request->op == RK_OP_DELIVER;
    if (machine->version < RK_JOBSETS_VERSION || topic == NULL || topic->cold.count == 0)
        return RK_OK;
    for (uint32_t *at = &apply->progress.at; *at < *count; ++*at) {
        const struct rk_message_in *in = &apply->request->messages[*at];
        struct rk_ref ref = rk_letter_recalled(machine, topic, in);
        if (!rk_ref_exists(ref) && !target->is_fanout)
            ref = rk_debounce_needed(machine, topic, target->op, in);
        struct rk_message *message;
        if (ref.run == NULL) continue;
        if (apply->thawed_bytes >=
            (is_delivery ? RK_REDRIVE_BYTES_MAX : RK_THAW_BYTES_MAX)) {
            *count = *at;
            break;
        }
        enum rk_status status = rk_ref_thaw(&message, machine, apply, ref);
        if (status != RK_OK && status != RK_PAGE_LOST) return status;
    }
    return RK_OK;
}

static enum rk_status publish_all(struct rk_machine *machine, struct rk_apply *apply,
                                  struct target *target)
{
    struct rk_jobset *set = target->set;
    const struct rk_set_hooks *sets = machine->queues->sets;
    const struct rk_request *request = apply->request;
    struct rk_topic *topic = target->topic;
    struct rk_slice *ids =
        rk_arena_calloc(apply->arena, request->message_count, sizeof(*ids));
    bool reports = rk_publish_reports(request);
    struct rk_result *results =
        reports ? rk_arena_calloc(apply->arena, request->message_count, sizeof(*results))
                : NULL;
    if (ids == NULL || (results == NULL && reports)) return RK_ENOMEM;
    enum rk_status status = rk_object_touch(machine, &topic->object);
    for (uint32_t i = 0; status == RK_OK && i < request->message_count; i++) {
        uint64_t number = 0, published = topic->published;
        uint32_t replaced_count = target->replaced_count;
        status = set != NULL
                     ? sets->join(machine, apply, set, i, &number)
                     : publish_one(machine, apply, target, &request->messages[i], &number);
        if (status != RK_OK) break;
        ids[i] = rk_message_id_text(machine, topic, number, 0, apply->arena);
        if (ids[i].size == 0) status = RK_ENOMEM;
        if (results == NULL) continue;
        results[i].id = ids[i];
        results[i].replaced = target->replaced_count != replaced_count;
        results[i].deleted = topic->published == published && !results[i].replaced;
    }
    if (status == RK_OK && set != NULL) status = sets->added(machine, apply, set);
    if (status != RK_OK) return status;
    if (results != NULL) rk_reply_duplicates(apply->reply, request, results);
    apply->reply->ok = true;
    apply->reply->is_bulk = request->is_bulk;
    apply->reply->id = ids[0];
    apply->reply->ids = (struct rk_strings){ids, request->message_count};
    return RK_OK;
}

/* Whether a publish can be stored whole. If not, it is rejected. */
static bool admits(const struct rk_machine *machine, struct rk_apply *apply,
                   const struct target *target)
{
    const struct rk_request *request = apply->request;
    for (uint32_t i = 0; i < request->message_count; i++) {
        const struct rk_message_in *in = &request->messages[i];
        if (!in->replaces || plan_of(machine, target, in).effect != RK_HOLDER_CONFLICTS ||
            repeated(machine, target, in, apply->now) != 0)
            continue;
        (void)rk_refuse(apply->reply, RK_ERROR(NOT_REPLACEABLE), (int)in->unique_key.size,
                        (const char *)in->unique_key.data);
        return false;
    }
    return has_room(machine, target, request->messages, request->message_count,
                    apply->reply);
}

enum rk_status rk_queue_publish(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    if (request->topic.size == 0 || request->message_count == 0)
        return rk_refuse(apply->reply, RK_ERROR(NO_MESSAGES));
    bool is_passed;
    enum rk_status status = rk_fence_check(machine, apply, RK_FENCE_TOPIC, request->topic,
                                           RK_SLICE_EMPTY, &is_passed);
    if (status != RK_OK || !is_passed) return status;
    struct rk_jobset *set = NULL;
    if (request->jobset.size != 0) {
        set = machine->queues->sets->admit_publish(machine, apply);
        if (set == NULL) return RK_OK;
    }

    struct target target = target_of(machine, request);
    target.set = set;
    if (set != NULL && request->jobset_keys.count != 0)
        target.keys = request->jobset_keys.items;
    if (target.topic == NULL) {
        if (rk_topics_are_full(machine, apply, "topic")) return RK_OK;
        status = rk_topic_enter(machine, request->topic, 0, &target.topic);
        if (status != RK_OK) return status;
    }
    /* Limits are checked before anything changes: all or nothing. */
    if (target.is_fanout &&
        rk_fanout_batch_count(target.source, request) < request->message_count)
        return rk_refuse(apply->reply, RK_ERROR(FANOUT_SIZE),
                         (unsigned long long)target.source->routes.count);
    if (!apply->is_resumed && !admits(machine, apply, &target)) return RK_OK;
    uint32_t thawed_count = request->message_count;
    status = thaw_needed(machine, apply, &target, &thawed_count);
    /* A thawed holder can turn out to be busy. */
    if (status == RK_OK && apply->thawed_bytes != 0 &&
        machine->version >= RK_COMPOSITION_VERSION && !admits(machine, apply, &target))
        return RK_OK;
    if (status == RK_OK) status = publish_all(machine, apply, &target);
    if (status != RK_OK) return status;
    return rk_fence_note(machine, apply, RK_FENCE_TOPIC, request->topic, RK_SLICE_EMPTY);
}

static bool is_same_stream(const struct rk_origin *a, const struct rk_origin *b)
{
    return a->stream == b->stream && rk_slice_is_equal(a->source, b->source);
}

/* Two kinds of messages would block their outbox forever, so they pass: one that exceeds
 * the limits by itself, and one that a topic with subscriptions has sent to itself, because
 * it is part of that topic's load. */
static bool must_wait(const struct rk_machine *machine, const struct target *target,
                      const struct rk_message_in *in)
{
    if (target->is_fanout &&
        rk_slice_is_equal(in->origin.source, rk_topic_name(target->topic)))
        return false;
    return load_of(target).count != 0 && !has_room(machine, target, in, 1, NULL);
}

/* Tells the scheduler that the unique key of the current message was taken. */
static enum rk_status report_duplicate(struct rk_apply *apply, struct target *target)
{
    uint32_t count = apply->request->message_count;
    if (target->duplicates == NULL)
        target->duplicates = rk_arena_calloc(apply->arena, count, 1);
    if (target->duplicates == NULL) return RK_ENOMEM;
    target->duplicates[apply->reply->count] = 1;
    apply->reply->value =
        (struct rk_value){rk_slice_of(target->duplicates, count), RK_ENCODING_RAW};
    return RK_OK;
}

/* A redrive never discards a message, so it returns without its key if that is taken. */
static struct rk_message_in as_returned(const struct rk_machine *machine,
                                        const struct target *target,
                                        struct rk_message_in in)
{
    in.headers.count--;
    if (target->is_fanout || repeated(machine, target, &in, machine->time_ms) != 0) {
        in.unique_scope = RK_UNIQUE_NONE;
        in.unique_key = RK_SLICE_EMPTY;
    }
    return in;
}

/* Gives the result of as_returned the identity of the job with that ID. */
static enum rk_status resume(struct rk_machine *machine, struct rk_apply *apply,
                             struct target *target, struct rk_message_in *in,
                             struct rk_slice id)
{
    enum { DIGITS_SIZE = 12 };
    enum rk_status status = rk_job_resume(&target->identity, machine, apply,
                                          target->is_fanout ? NULL : target->topic, id);
    if (status != RK_OK || target->identity.number == 0) return status;
    uint32_t count = in->headers.count;
    struct rk_header *items = rk_arena_calloc(apply->arena, count + 1, sizeof(*items));
    char *digits = rk_arena_alloc(apply->arena, DIGITS_SIZE);
    if (items == NULL || digits == NULL) return RK_ENOMEM;
    memcpy(items, in->headers.items, count * sizeof(*items));
    (void)snprintf(digits, DIGITS_SIZE, "%" PRIu32, target->identity.attempts);
    items[count] = (struct rk_header){RK_HEADER_ATTEMPTS, rk_slice_of_string(digits)};
    in->headers = (struct rk_headers){items, count + 1};
    return RK_OK;
}

/* RK_EBUSY: the topic is full. A repeated delivery does not create the topic again. */
static enum rk_status accept_one(struct rk_machine *machine, struct rk_apply *apply,
                                 struct target *target, const struct rk_message_in *in,
                                 struct rk_watermark *watermark)
{
    if (watermark != NULL && in->origin.seq <= watermark->seq) return RK_OK;
    if (rk_is_notice(in) && machine->version >= RK_JOBSETS_VERSION) {
        if (watermark != NULL) watermark->seq = in->origin.seq;
        return rk_notice_receive(machine, apply, in);
    }
    enum rk_status status =
        target->topic != NULL
            ? rk_object_touch(machine, &target->topic->object)
            : rk_topic_enter(machine, apply->request->topic, 0, &target->topic);
    bool is_void = false;
    if (status == RK_OK)
        status = rk_letter_receive(machine, apply, target->topic, in, &is_void);
    if (is_void && watermark != NULL) watermark->seq = in->origin.seq;
    if (status != RK_OK || is_void) return status;
    struct rk_message_in returned;
    const struct rk_slice job_id = rk_headers_last(in->headers, RK_HEADER_RETURN);
    if (job_id.size != 0) {
        returned = as_returned(machine, target, *in);
        in = &returned;
    }
    bool has_expired = in->ttl_ms == RK_OUTBOX_TTL_EXPIRED;
    if (!has_expired && must_wait(machine, target, in)) return RK_EBUSY;
    if (!has_expired && target->allowed_count != UINT64_MAX &&
        repeated(machine, target, in, apply->now) == 0) {
        if (target->allowed_count == 0) return RK_EBUSY;
        target->allowed_count--;
    }
    if (watermark != NULL) watermark->seq = in->origin.seq;
    if (has_expired && in->origin.is_dead_letter &&
        machine->version >= RK_DISCARDED_LETTERS_VERSION) {
        status = rk_notice_add_unstored(machine, apply, target->topic, in, true);
        return status == RK_OK ? rk_notice_add_dropped(apply, target->topic, in) : status;
    }
    if (has_expired) {
        target->topic->published++;
        target->topic->expired++;
        return rk_notice_add_dropped(apply, target->topic, in);
    }
    if (machine->version >= RK_WORKERS_VERSION && in->unique_scope != RK_UNIQUE_NONE &&
        repeated(machine, target, in, apply->now) != 0)
        status = report_duplicate(apply, target);
    target->identity = (struct rk_job_identity){0};
    if (status == RK_OK && job_id.size != 0)
        status = resume(machine, apply, target, &returned, job_id);
    uint64_t number, order = target->topic->order;
    if (status == RK_OK) status = publish_one(machine, apply, target, in, &number);
    if (status != RK_OK || target->topic->order != order) return status;
    return rk_notice_add_dropped(apply, target->topic, in);
}

enum rk_status rk_queue_accept(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    if (request->topic.size == 0) return rk_topic_refuse_unknown(apply->reply);
    struct target target = target_of(machine, request);
    /* Outboxes do not count here, or a topic could never receive its own entries. */
    if (!target.is_fanout) target.source = NULL;
    if (RK_HAS(request, OBJECTS_MAX)) target.allowed_count = request->objects_max;
    uint32_t count = target.is_fanout ? rk_fanout_batch_count(target.source, request)
                                      : request->message_count;
    struct rk_watermark *watermark = NULL;
    enum rk_status status = thaw_needed(machine, apply, &target, &count);
    uint64_t noticed_jobs = 0;
    for (uint32_t i = 0; status == RK_OK && i < count && noticed_jobs < RK_PURGE_SLICE;
         i++) {
        const struct rk_message_in *in = &request->messages[i];
        if (rk_is_notice(in)) noticed_jobs += in->data.bytes.size / sizeof(uint64_t);
        if (in->origin.source.size == 0)
            watermark = NULL;
        else if (i == 0 || !is_same_stream(&in->origin, &in[-1].origin))
            status = rk_watermark_use(&watermark, machine, request->topic, &in->origin,
                                      RK_WATERMARK_MS);
        if (status == RK_OK) status = accept_one(machine, apply, &target, in, watermark);
        apply->reply->count += status == RK_OK;
    }
    return status == RK_EBUSY ? RK_OK : status;
}
