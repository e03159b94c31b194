/* queue.redrive: dead letters return to their topic, or move to another one. */
#include "state/queues/cold/cold.h"

#include "api/rights.h"
#include "base/slot.h"
#include "state/outbox/outboxes.h"
#include "state/queues/jobs/debounce.h"
#include "state/queues/jobs/letters.h"
#include "state/queues/operations/selection.h"

struct redrive {
    struct rk_machine *machine;
    struct rk_apply *apply;
    struct rk_topic *named; /* the topic of the request; it may be `dead`, or NULL */
    struct rk_topic *dead;  /* or NULL */
    struct rk_topic *base;  /* or NULL */
};

/* Whether a message can move without the relay. */
static bool is_direct(const struct redrive *redrive, struct rk_slice to)
{
    const struct rk_source *source = rk_source_find(redrive->machine, to);
    return rk_slot_of_topic(to) == rk_slot_of_topic(redrive->apply->request->topic) &&
           (source == NULL || source->routes.count == 0);
}

static size_t padded(size_t size)
{
    return (size + 15) / 16 * 16;
}

/* What the message will cost its destination, with any new data. */
static uint64_t cost_after(const struct redrive *redrive, const struct rk_message *message)
{
    const struct rk_request *request = redrive->apply->request;
    if (!rk_request_repairs(request) || redrive->machine->version < RK_EDITS_VERSION)
        return message->object.bytes;
    return RK_MESSAGE_BYTES +
           padded(request->value.bytes.size + rk_message_headers_size(message) +
                  message->group_size + message->tenant_size + message->source_size);
}

static bool is_full(const struct rk_topic *topic, uint64_t cost)
{
    const struct rk_topic_settings *settings = &topic->settings;
    return (settings->messages_max != 0 &&
            topic->message_count >= settings->messages_max) ||
           (settings->bytes_max != 0 && topic->bytes + cost > settings->bytes_max);
}

/* Replaces a touched message, which is in no topic, with one that has the request's data
 * and these fields. */
static enum rk_status replace(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_message **message, struct rk_message fields)
{
    struct rk_message *old = *message;
    struct rk_headers headers;
    enum rk_status status = rk_message_headers(&headers, old, apply->arena);
    if (status != RK_OK) return status;
    rk_buf_reset(&machine->scratch);
    rk_headers_encode(&machine->scratch, RK_SLICE_EMPTY, headers);
    if (machine->scratch.is_failed) return RK_ENOMEM;
    fields.published_ms = old->published_ms;
    fields.attempt = old->attempt;
    fields.priority = old->priority;
    fields.encoding = apply->request->value.encoding;
    const struct rk_message_parts parts = {.data = apply->request->value.bytes,
                                           .headers = rk_buf_slice(&machine->scratch),
                                           .group = rk_message_group(old),
                                           .tenant = rk_message_tenant(old),
                                           .source = rk_message_source(old)};
    uint64_t number = old->object.id;
    rk_object_leave(machine, &old->object);
    status = rk_message_enter(message, machine, &fields, &parts, number);
    rk_message_free(&old->object);
    return status;
}

static enum rk_status repair(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_message **message)
{
    enum rk_status status = rk_dedup_release(machine, *message);
    return status == RK_OK ? replace(machine, apply, message, (struct rk_message){0})
                           : status;
}

static bool is_editable(const struct rk_machine *machine, const struct rk_message *message)
{
    if (message->state == RK_MESSAGE_IN_FLIGHT) return false;
    bool is_new = message->state == RK_MESSAGE_READY && message->failures == 0;
    return machine->version >= (is_new ? RK_SAFEGUARDS_VERSION : RK_EDITS_VERSION);
}

/* Gives a ready or delayed job the request's data, and makes it ready. It keeps its place,
 * its counts and its unique key. Its earlier deliveries are void. */
static enum rk_status edit(const struct redrive *redrive, struct rk_message *message)
{
    struct rk_machine *machine = redrive->machine;
    struct rk_apply *apply = redrive->apply;
    struct rk_topic *topic = message->topic;
    if (apply->request->to.size != 0 || !is_editable(machine, message)) return RK_OK;
    if (!rk_scope_has_topic(apply->request->rules, rk_topic_name(topic))) return RK_EDENIED;
    uint64_t cost = cost_after(redrive, message), bytes_max = topic->settings.bytes_max;
    if (bytes_max != 0 && cost > message->object.bytes &&
        topic->bytes + cost > bytes_max + message->object.bytes)
        return RK_EBUSY;
    const struct rk_message fields = {.unique = message->unique,
                                      .order = message->order,
                                      .requeue_order = message->requeue_order,
                                      .first_delivered_ms = message->first_delivered_ms,
                                      .expires_at = message->expires_at,
                                      .has_topic_ttl = message->has_topic_ttl,
                                      .deliveries = message->deliveries,
                                      .failures = message->failures,
                                      .timeouts = message->timeouts,
                                      .state = RK_MESSAGE_DELAYED,
                                      .is_settled = true};
    enum rk_status status = rk_object_touch(machine, &message->object);
    if (status == RK_OK) status = rk_message_lift(machine, apply, message);
    if (status == RK_OK) status = replace(machine, apply, &message, fields);
    if (status == RK_OK) status = rk_message_attach(machine, apply, message, topic);
    apply->reply->count++;
    return status == RK_OK ? rk_message_make_ready(machine, apply, message) : status;
}

static enum rk_status revive(const struct redrive *redrive, struct rk_message *message,
                             struct rk_topic *to)
{
    struct rk_machine *machine = redrive->machine;
    struct rk_apply *apply = redrive->apply;
    enum rk_status status = rk_object_touch(machine, &message->object);
    if (status == RK_OK && to != redrive->base)
        status =
            rk_notice_add(apply, message->topic, rk_message_tie(machine, message), false);
    if (status == RK_OK) status = rk_message_detach(machine, apply, message);
    if (status == RK_OK && rk_request_repairs(apply->request))
        status = repair(machine, apply, &message);
    if (status != RK_OK) return status;
    /* A dead letter that also failed in its dead_topic returns there as a dead letter. */
    if (to != redrive->base) rk_message_forget_source(machine, message);
    if (message->source_size == 0)
        status = rk_letter_revive(machine, apply, message, to == redrive->base ? to : NULL);
    if (status != RK_OK) return status;
    message->deliveries = 0;
    message->failures = 0;
    message->timeouts = 0;
    message->first_delivered_ms = 0;
    message->is_settled = true;
    status = rk_message_arrive(machine, apply, message, to);
    return status == RK_OK ? rk_debounce_return(machine, apply, message) : status;
}

/* Whether it arrived as a dead letter in the topic that the request names. These always
 * leave through the outbox, as they do on the Redis engine. */
static bool has_arrived(const struct redrive *redrive, const struct rk_message *message)
{
    return message->topic == redrive->named && message->source_size != 0;
}

static struct rk_slice destination_of(const struct redrive *redrive,
                                      const struct rk_message *message)
{
    const struct rk_request *request = redrive->apply->request;
    if (request->to.size != 0) return request->to;
    if (has_arrived(redrive, message)) return rk_message_source(message);
    return rk_topic_base(request->topic);
}

/* RK_EBUSY: the entry has thawed enough. */
static enum rk_status thaw(struct rk_message **out, const struct redrive *redrive,
                           struct rk_ref ref)
{
    if (!rk_ref_may_thaw(redrive->apply, ref) ||
        (redrive->machine->version >= RK_RESOURCES_VERSION && ref.hot == NULL &&
         redrive->apply->thawed_bytes >= RK_REDRIVE_BYTES_MAX)) {
        redrive->apply->reply->more = true;
        return RK_EBUSY;
    }
    return rk_ref_thaw(out, redrive->machine, redrive->apply, ref);
}

/* The first message of an entry must move even if it has used up the limit on thawing. */
static enum rk_status thaw_rival(const struct redrive *redrive,
                                 const struct rk_message *letter, const struct rk_topic *to)
{
    struct rk_message *rival;
    const struct rk_ref ref = rk_debounce_rival(
        redrive->machine, to, rk_message_group(letter), rk_message_tenant(letter));
    if (ref.run == NULL) return RK_OK;
    enum rk_status status = redrive->apply->reply->count == 0
                                ? rk_ref_thaw(&rival, redrive->machine, redrive->apply, ref)
                                : thaw(&rival, redrive, ref);
    return status == RK_PAGE_LOST ? RK_OK : status;
}

/* Moves and counts a message, unless it is in flight. RK_EBUSY: its destination is full.
 * RK_EDENIED: the caller may not write there. */
static enum rk_status move(const struct redrive *redrive, struct rk_message *message)
{
    struct rk_machine *machine = redrive->machine;
    if (message->state == RK_MESSAGE_IN_FLIGHT) return RK_OK;
    struct rk_slice name = destination_of(redrive, message);
    if (!rk_scope_has_topic(redrive->apply->request->rules, name)) return RK_EDENIED;
    enum rk_status status;
    if (!has_arrived(redrive, message) && is_direct(redrive, name)) {
        struct rk_topic *to = rk_topic_find(machine, name);
        if (to != NULL && is_full(to, cost_after(redrive, message))) return RK_EBUSY;
        status = thaw_rival(redrive, message, to);
        if (status != RK_OK) return status;
        status = to == NULL ? rk_topic_enter(machine, name, 0, &to)
                            : rk_object_touch(machine, &to->object);
        if (status == RK_OK) status = revive(redrive, message, to);
    } else {
        struct rk_topic *from = redrive->named != NULL ? redrive->named : message->topic;
        status = rk_letter_send(machine, redrive->apply, message, from, name);
    }
    redrive->apply->reply->count++;
    return status;
}

/* Moves the messages after progress.order and up to end_order. */
static enum rk_status move_range(const struct redrive *redrive,
                                 const struct rk_topic *topic, enum rk_walk_scope scope,
                                 uint64_t end_order)
{
    struct rk_apply *apply = redrive->apply;
    uint64_t limit = apply->request->limit != 0 ? apply->request->limit : RK_BATCH_MAX;
    if (apply->progress.order < topic->purged_order)
        apply->progress.order = topic->purged_order;
    while (apply->reply->count < limit) {
        struct rk_walk walk = {
            .topic = topic, .scope = scope, .order = apply->progress.order};
        struct rk_message *message;
        if (!rk_ref_exists(rk_walk_next(&walk)) || walk.order > end_order) break;
        enum rk_status status = thaw(&message, redrive, walk.at);
        if (status == RK_OK) status = move(redrive, message);
        if (status != RK_OK) return status;
        apply->progress.order = walk.order;
    }
    return RK_OK;
}

/* Oldest first, until a destination is full. The topic's own dead letters come first, then
 * those that had arrived in it before this entry. */
static enum rk_status move_oldest(const struct redrive *redrive)
{
    struct rk_apply *apply = redrive->apply;
    struct rk_topic *named = redrive->named != redrive->dead ? redrive->named : NULL;
    enum rk_status status = RK_OK;
    if (!apply->is_resumed && named != NULL) apply->progress.end_order = named->order;
    if (apply->progress.at == 0 && redrive->dead != NULL) {
        status = move_range(redrive, redrive->dead, RK_WALK_ALL, UINT64_MAX);
        if (status == RK_OK) apply->progress.order = 0;
    }
    if (status == RK_OK && named != NULL) {
        apply->progress.at = 1;
        status =
            move_range(redrive, named, RK_WALK_DEAD_LETTERS, apply->progress.end_order);
    }
    return status == RK_EBUSY ? RK_OK : status;
}

/* RK_ELIMIT: a further match exceeds the request's limit. */
static enum rk_status move_stretch(const struct redrive *redrive, uint32_t at,
                                   const struct rk_topic *topic, enum rk_walk_scope scope)
{
    struct rk_apply *apply = redrive->apply;
    struct rk_selection *selection = apply->progress.selection;
    struct rk_ref ref;
    while (rk_ref_exists(ref = rk_selection_next(selection, at, topic, scope))) {
        uint64_t order = rk_ref_order(ref);
        struct rk_message *message;
        if (apply->reply->count == apply->request->limit) return RK_ELIMIT;
        enum rk_status status = thaw(&message, redrive, ref);
        if (status == RK_OK) status = move(redrive, message);
        if (status != RK_OK) return status;
        rk_selection_pass(selection, at, order);
    }
    return RK_OK;
}

/* The same for the dead letters of a tenant or a group. It returns a position instead of
 * `more`. */
static enum rk_status move_selected(const struct redrive *redrive)
{
    struct rk_apply *apply = redrive->apply;
    struct rk_reply *reply = apply->reply;
    struct rk_topic *named = redrive->named != redrive->dead ? redrive->named : NULL;
    if (!apply->is_resumed) {
        apply->progress.selection =
            rk_arena_alloc(apply->arena, sizeof(struct rk_selection));
        if (apply->progress.selection == NULL) return RK_ENOMEM;
        rk_selection_begin(apply->progress.selection, redrive->machine, apply->request,
                           redrive->dead, named);
    }
    apply->progress.selection->request = apply->request;
    enum rk_status status = move_stretch(redrive, 0, redrive->dead, RK_WALK_ALL);
    if (status == RK_OK) status = move_stretch(redrive, 1, named, RK_WALK_DEAD_LETTERS);
    if (status == RK_EBUSY && !reply->more && reply->count == 0) {
        reply->ok = false;
        return rk_refuse(reply, RK_ERROR(REDRIVE_FULL));
    }
    bool may_go_on = (status == RK_EDENIED || status == RK_PAGE_LOST) && reply->count != 0;
    if (status != RK_OK && status != RK_EBUSY && status != RK_ELIMIT && !may_go_on)
        return status;
    reply->more = false;
    return rk_selection_end(apply->progress.selection, apply->arena, reply);
}

/* A dead letter is moved. A delayed message of the topic itself becomes ready, unless the
 * caller wants it in another topic. */
static enum rk_status move_by_id(const struct redrive *redrive, struct rk_slice id)
{
    struct rk_machine *machine = redrive->machine;
    struct rk_ref ref = rk_message_in(machine, redrive->dead, id);
    bool is_dead = rk_ref_exists(ref);
    if (!is_dead) ref = rk_message_in(machine, redrive->base, id);
    if (!rk_ref_exists(ref) && machine->version >= RK_LIFECYCLE_VERSION)
        ref = rk_letter_find(machine, redrive->base, id);
    if (!rk_ref_exists(ref)) return RK_OK;
    struct rk_message *message;
    enum rk_status status = thaw(&message, redrive, ref);
    if (status != RK_OK) return status;
    if (is_dead || has_arrived(redrive, message)) return move(redrive, message);
    if (rk_request_repairs(redrive->apply->request)) return edit(redrive, message);
    struct rk_slice to = redrive->apply->request->to;
    bool is_for_other_topic = machine->version >= RK_SAFEGUARDS_VERSION && to.size != 0 &&
                              !rk_slice_is_equal(to, rk_topic_name(message->topic));
    if (message->state != RK_MESSAGE_DELAYED || is_for_other_topic) return RK_OK;
    redrive->apply->reply->count++;
    status = rk_object_touch(machine, &message->object);
    return status == RK_OK ? rk_message_make_ready(machine, redrive->apply, message)
                           : status;
}

static enum rk_status move_all(const struct redrive *redrive)
{
    const struct rk_strings *ids = &redrive->apply->request->ids;
    enum rk_status status = RK_OK;
    if (redrive->dead != NULL)
        status = rk_object_touch(redrive->machine, &redrive->dead->object);
    if (status == RK_OK && redrive->base != NULL)
        status = rk_object_touch(redrive->machine, &redrive->base->object);
    if (status == RK_OK && rk_request_has_selector(redrive->apply->request))
        return move_selected(redrive);
    if (status == RK_OK && ids->count == 0) return move_oldest(redrive);
    for (uint32_t *at = &redrive->apply->progress.at;
         status == RK_OK && *at < ids->count;) {
        status = move_by_id(redrive, ids->items[*at]);
        if (status == RK_EBUSY) status = RK_OK;
        if (status == RK_OK) ++*at;
    }
    return status;
}

enum rk_status rk_queue_redrive(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_slice base = rk_topic_base(request->topic);
    struct rk_slice to = request->to.size != 0 ? request->to : base;
    if (machine->version < 8 && rk_slot_of_topic(to) != rk_slot_of_topic(base))
        return rk_refuse(apply->reply, RK_ERROR(REDRIVE_TAG));
    if (rk_topic_base(to).size != to.size)
        return rk_refuse(apply->reply, RK_ERROR(REDRIVE_TO_DEAD));
    struct rk_topic *named = rk_topic_find(machine, request->topic);
    struct redrive redrive = {
        .machine = machine,
        .apply = apply,
        .named = named,
        .dead = named != NULL && !named->is_dead ? rk_topic_dead(machine, named) : named,
    };
    if (redrive.dead == NULL && rk_topic_find(machine, base) == NULL)
        return rk_topic_refuse_unknown(apply->reply);
    apply->reply->ok = true;
    /* The destination is created even if no message moves. */
    if ((redrive.dead != NULL || request->ids.count != 0) && is_direct(&redrive, to) &&
        rk_topic_find(machine, to) == NULL) {
        struct rk_topic *created;
        if (rk_topics_are_full(machine, apply, "to")) return RK_OK;
        enum rk_status status = rk_topic_enter(machine, to, 0, &created);
        if (status != RK_OK) return status;
    }
    redrive.base = rk_topic_find(machine, base);
    enum rk_status status = move_all(&redrive);
    if (status == RK_EDENIED)
        return apply->reply->count == 0 ? rk_refuse(apply->reply, RK_ERROR(REDRIVE_SOURCE))
                                        : RK_OK;
    if (status != RK_PAGE_LOST) return status;
    if (apply->reply->count == 0) return rk_refuse_lost(apply->reply);
    apply->reply->more = true; /* the next step reports the loss */
    return RK_OK;
}
