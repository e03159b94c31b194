#include "base/alloc.h"
#include "base/assert.h"
#include "api/delivery_id.h"
#include "state/figures.h"
#include "state/outbox/outboxes.h"
#include "state/queues/cold/cold.h"
#include "state/queues/tenants/flow.h"
#include "state/queues/jobs/jobs.h"
#include "state/queues/operations/selection.h"
#include "state/outbox.h"

enum {
    PEEK_LOOKS_MAX = 65536,   /* messages examined for one page with a state filter */
    PEEK_PROBES_MAX = 131072, /* likewise, runs searched */
};

struct rk_slice rk_message_id_text(const struct rk_machine *machine,
                                   const struct rk_topic *topic, uint64_t number,
                                   uint32_t attempt, struct rk_arena *arena)
{
    char text[RK_DELIVERY_ID_SIZE];
    struct rk_delivery_id id = {
        .slot = topic->slot,
        .history = machine->history,
        .message = number,
        .attempt = attempt,
    };
    size_t size = rk_delivery_id_print(text, &id);
    return rk_arena_copy(arena, rk_slice_of(text, size));
}

static struct rk_slice state_text(const struct rk_message *message)
{
    if (message->state == RK_MESSAGE_IN_FLIGHT) return RK_SLICE_LITERAL("in_flight");
    if (message->state == RK_MESSAGE_DELAYED) return RK_SLICE_LITERAL("delayed");
    return message->topic->is_dead ? RK_SLICE_LITERAL("dead") : RK_SLICE_LITERAL("ready");
}

/* Whether its current or next delivery is marked `alone`. */
static bool is_suspect(const struct rk_message *message)
{
    uint64_t max = message->topic->settings.deliveries_max;
    uint64_t delivery =
        (uint64_t)message->deliveries + (message->state != RK_MESSAGE_IN_FLIGHT);
    return message->timeouts >= RK_TIMEOUTS_ALONE ||
           (message->timeouts != 0 && max != 0 && delivery >= max);
}

enum rk_status rk_message_show(const struct rk_machine *machine,
                               const struct rk_message *message, bool is_delivery,
                               struct rk_arena *arena, struct rk_delivery_out *out)
{
    const struct rk_topic *topic = message->topic;
    *out = (struct rk_delivery_out){
        .message_id = rk_message_id_text(machine, topic, message->object.id, 0, arena),
        .message = {rk_message_data(message), message->encoding},
        .attempt = message->attempt,
        .priority = message->priority,
        .group = rk_message_group(message),
        .tenant = rk_message_tenant(message),
        .state = state_text(message),
        .blob = message->is_view ? NULL : message,
    };
    out->is_final = is_delivery && machine->version >= RK_CONTROLS_VERSION &&
                    rk_message_is_exhausted(message);
    if (is_delivery && message->timeouts != 0) {
        /* After one timeout, the last attempt must not depend on other jobs either. */
        out->last_attempt = rk_message_is_exhausted(message);
        out->alone = is_suspect(message);
    }
    out->id = is_delivery ? rk_message_id_text(machine, topic, message->object.id,
                                               message->attempt, arena)
                          : out->message_id;
    if (out->id.size == 0 || out->message_id.size == 0) return RK_ENOMEM;
    enum rk_status status = rk_message_headers(&out->headers, message, arena);
    return status == RK_OK ? rk_line_reveal(out, is_delivery, arena) : status;
}

enum rk_status rk_topic_refuse_unknown(struct rk_reply *reply)
{
    return rk_refuse(reply, RK_ERROR(NO_TOPIC));
}

struct rk_ref rk_message_in(const struct rk_machine *machine, const struct rk_topic *topic,
                            struct rk_slice text)
{
    const struct rk_ref none = {0};
    struct rk_delivery_id id;
    if (topic == NULL || rk_delivery_id_parse(&id, text) != RK_OK ||
        id.history != machine->history)
        return none;
    const struct rk_ref ref = rk_message_find(machine, &id);
    return rk_ref_exists(ref) && rk_ref_topic(ref) == topic && !rk_ref_is_purged(ref)
               ? ref
               : none;
}

/* Adds a line to the reply. */
static enum rk_status peek_line(const struct rk_machine *machine,
                                const struct rk_request *request,
                                const struct rk_message *message, struct rk_arena *arena,
                                struct rk_reply *reply)
{
    struct rk_delivery_out *line = &reply->messages[reply->message_count++];
    enum rk_status status = rk_message_show(machine, message, false, arena, line);
    if (request->report_failures) {
        line->failures = message->failures;
        line->alone = is_suspect(message);
    }
    if (machine->version < RK_COMPOSITION_VERSION)
        line->unique_key = RK_SLICE_EMPTY; /* an older node could not decode the line */
    else if (message->unique != NULL && !rk_key_is_hidden(rk_dedup_key(message->unique)))
        line->unique_key = rk_dedup_key(message->unique);
    line->published_at = rk_calendar_timestamp(machine, message->published_ms);
    const struct rk_timer *timer = &message->object.timer;
    if (message->state == RK_MESSAGE_READY) return status;
    line->due_at = timer->is_absolute ? timer->duration_ms : timer->deadline_ms;
    if (!timer->is_calendar) line->due_at = rk_calendar_time(machine, line->due_at);
    return status;
}

static enum rk_status peek_one(const struct rk_machine *machine,
                               const struct rk_topic *topic,
                               const struct rk_request *request, struct rk_arena *arena,
                               struct rk_reply *reply)
{
    const struct rk_ref ref = rk_message_in(machine, topic, request->id);
    const struct rk_message *message;
    if (!rk_ref_exists(ref)) return rk_refuse(reply, RK_ERROR(NO_MESSAGE));
    reply->messages = rk_arena_calloc(arena, 1, sizeof(*reply->messages));
    if (reply->messages == NULL) return RK_ENOMEM;
    enum rk_status status = rk_ref_view(&message, machine, ref, arena);
    return status == RK_OK ? peek_line(machine, request, message, arena, reply) : status;
}

static enum rk_message_state state_of(enum rk_state_filter filter)
{
    if (filter == RK_STATE_DELAYED) return RK_MESSAGE_DELAYED;
    return filter == RK_STATE_IN_FLIGHT ? RK_MESSAGE_IN_FLIGHT : RK_MESSAGE_READY;
}

/* What one response to a peek holds so far. */
struct peek_load {
    size_t bytes, cost;
    struct rk_page_set pages;
};

/* RK_ELIMIT: the response is full. */
static enum rk_status peek_add(const struct rk_machine *machine,
                               const struct rk_request *request, struct peek_load *load,
                               struct rk_ref ref, struct rk_arena *arena,
                               struct rk_reply *reply)
{
    const struct rk_message *message;
    if (!rk_page_set_add(&load->pages, ref)) return RK_ELIMIT;
    enum rk_status status = rk_ref_view(&message, machine, ref, arena);
    if (status != RK_OK) return status;
    load->bytes += message->data_size;
    load->cost += message->object.bytes;
    if (reply->message_count != 0 &&
        (load->bytes > RK_CONSUME_BYTES_MAX || load->cost > RK_CONSUME_COST_MAX))
        return RK_ELIMIT;
    return peek_line(machine, request, message, arena, reply);
}

/* In publish order, from the message after `after`. */
static enum rk_status peek_page(const struct rk_machine *machine,
                                const struct rk_topic *topic,
                                const struct rk_request *request, struct rk_arena *arena,
                                struct rk_reply *reply)
{
    struct rk_walk walk = {.topic = topic, .order = topic->purged_order};
    if (request->after.size != 0) {
        const struct rk_ref after = rk_message_in(machine, topic, request->after);
        if (!rk_ref_exists(after)) return rk_refuse(reply, RK_ERROR(CURSOR_GONE));
        walk.order = rk_ref_order(after);
    }
    bool is_filtered = request->state != RK_STATE_ANY;
    enum rk_message_state state = state_of((enum rk_state_filter)request->state);
    uint64_t all = is_filtered ? topic->state_counts[state] : topic->message_count;
    uint64_t limit = rk_list_limit(request) < all ? rk_list_limit(request) : all;
    reply->messages = rk_arena_calloc(arena, limit + 1, sizeof(*reply->messages));
    if (reply->messages == NULL) return RK_ENOMEM;
    struct peek_load load = {0};
    uint64_t last = 0; /* the number of the last message that was examined */
    for (int looks = 0;
         rk_ref_exists(rk_walk_next(&walk)) && reply->message_count < limit &&
         looks < PEEK_LOOKS_MAX && (looks == 0 || walk.probes < PEEK_PROBES_MAX);
         looks++) {
        enum rk_status status =
            rk_state_matches(request, walk.at)
                ? peek_add(machine, request, &load, walk.at, arena, reply)
                : RK_OK;
        if (status == RK_ELIMIT || (status == RK_PAGE_LOST && reply->message_count != 0))
            break;
        if (status != RK_OK) return status;
        last = rk_ref_number(walk.at);
    }
    if (!rk_ref_exists(walk.at) || reply->message_count == all) return RK_OK;
    reply->after = rk_message_id_text(machine, topic, last, 0, arena);
    return reply->after.size != 0 ? RK_OK : RK_ENOMEM;
}

/* The same with a selector. Its `after` is a position, or else the ID of a message. */
static enum rk_status peek_selected(const struct rk_machine *machine,
                                    const struct rk_topic *topic,
                                    const struct rk_request *request,
                                    struct rk_arena *arena, struct rk_reply *reply)
{
    struct rk_selection selection;
    struct rk_selection_position position;
    rk_selection_begin(&selection, machine, request, topic, NULL);
    if (request->after.size != 0 &&
        !rk_selection_position_parse(&position, request->after)) {
        const struct rk_ref after = rk_message_in(machine, topic, request->after);
        if (!rk_ref_exists(after)) return rk_refuse(reply, RK_ERROR(CURSOR_GONE));
        selection.position.stretches[0].after = rk_ref_order(after);
    }
    uint64_t limit = rk_list_limit(request);
    reply->messages = rk_arena_calloc(arena, limit, sizeof(*reply->messages));
    if (reply->messages == NULL) return RK_ENOMEM;
    struct peek_load load = {0};
    struct rk_ref ref;
    while (rk_ref_exists(ref = rk_selection_next(&selection, 0, topic, RK_WALK_ALL)) &&
           reply->message_count < limit) {
        enum rk_status status = peek_add(machine, request, &load, ref, arena, reply);
        if (status == RK_ELIMIT || (status == RK_PAGE_LOST && reply->message_count != 0))
            break;
        if (status != RK_OK) return status;
        rk_selection_pass(&selection, 0, rk_ref_order(ref));
    }
    return rk_selection_end(&selection, arena, reply);
}

enum rk_status rk_queue_peek(struct rk_machine *machine, const struct rk_request *request,
                             uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    reply->is_bulk = true;
    const struct rk_topic *topic = rk_topic_find(machine, request->topic);
    if (topic == NULL) return rk_topic_refuse_unknown(reply);
    if (request->dead && !topic->is_dead) topic = rk_topic_dead(machine, topic);
    if (request->id.size != 0) return peek_one(machine, topic, request, arena, reply);
    if (topic == NULL) return RK_OK;
    if (rk_request_has_selector(request))
        return peek_selected(machine, topic, request, arena, reply);
    return peek_page(machine, topic, request, arena, reply);
}

void rk_topic_stats_of(const struct rk_machine *machine, const struct rk_topic *topic,
                       struct rk_topic_stats *out)
{
    const struct rk_topic *dead = topic->is_dead ? topic : rk_topic_dead(machine, topic);
    *out = (struct rk_topic_stats){
        .ready = topic->state_counts[RK_MESSAGE_READY],
        .delayed = topic->state_counts[RK_MESSAGE_DELAYED],
        .in_flight = topic->state_counts[RK_MESSAGE_IN_FLIGHT],
        .dead = dead != NULL ? dead->message_count : 0,
        .bytes = topic->bytes,
        .published = topic->published,
        .delivered = topic->delivered,
        .acked = topic->acked,
        .failed = topic->failed,
        .expired = topic->expired,
        .paused = topic->is_paused,
        .jobsets_open = topic->jobsets.open,
        .jobsets_running = topic->jobsets.running,
        .settings = topic->settings,
        .tenants = topic->flow != NULL ? topic->flow->active_count : 0,
    };
    if (topic->controls != NULL) {
        uint64_t resume_at = rk_control_resume_at(rk_control_find(topic, RK_SLICE_EMPTY));
        out->plans = topic->controls->plan_count;
        out->pauses = topic->controls->pause_count;
        if (resume_at != 0) out->resume_at = rk_calendar_time(machine, resume_at);
    }
    const struct rk_source *source = rk_source_find(machine, rk_topic_name(topic));
    if (source == NULL) return;
    out->outbox = source->entry_count;
    out->outbox_bytes = source->bytes;
    out->unrouted = source->unrouted;
    out->subscriptions = source->routes.count;
    out->dead_topic = source->routes.dead_topic;
}

enum rk_status rk_queue_info(struct rk_machine *machine, const struct rk_request *request,
                             uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    const struct rk_topic *topic = rk_topic_find(machine, request->topic);
    if (topic == NULL) return rk_topic_refuse_unknown(reply);
    struct rk_topic_stats *stats = rk_arena_calloc(arena, 1, sizeof(*stats));
    if (stats == NULL) return RK_ENOMEM;
    rk_topic_stats_of(machine, topic, stats);
    reply->topic = rk_topic_name(topic);
    reply->topic_stats = stats;
    return RK_OK;
}

static struct rk_listed line_of(const struct rk_name_node *node)
{
    const struct rk_topic *topic = RK_CONTAINER_CONST(node, struct rk_topic, name_node);
    return (struct rk_listed){.name = node->name, .message_count = topic->message_count};
}

enum rk_status rk_queue_list(struct rk_machine *machine, const struct rk_request *request,
                             uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    const struct rk_queues *queues = machine->queues;
    reply->is_bulk = true;
    return rk_list_page(reply, request, arena, &queues->names, queues->topics.count,
                        line_of);
}

enum rk_status rk_queue_stats(struct rk_machine *machine, const struct rk_request *request,
                              uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    if (request->topic.size != 0) return rk_queue_info(machine, request, now, arena, reply);
    struct rk_topic_stats *stats = rk_arena_calloc(arena, 1, sizeof(*stats));
    if (stats == NULL) return RK_ENOMEM;
    uint64_t count;
    rk_machine_topic_totals(machine, stats, &count);
    reply->topic_stats = stats;
    return RK_OK;
}

uint64_t rk_machine_ready_count(const struct rk_machine *machine, struct rk_slice topic)
{
    const struct rk_topic *found = rk_topic_find(machine, topic);
    return found != NULL ? rk_topic_deliverable(found, machine->time_ms) : 0;
}

static uint64_t first_ready_size(struct rk_topic *topic)
{
    const struct rk_ref first = rk_message_first_ready(topic);
    return first.hot != NULL ? first.hot->data_size
                             : rk_run_cost(first.run, first.slot) - RK_MESSAGE_BYTES;
}

uint64_t rk_machine_next_size(const struct rk_machine *machine, struct rk_slice topic)
{
    struct rk_topic *found = rk_topic_find(machine, topic);
    RK_ASSERT(found != NULL && found->message_count > 0);
    uint64_t first = first_ready_size(found), average = found->bytes / found->message_count;
    return first > average ? first : average;
}

uint64_t rk_machine_delivery_size(const struct rk_machine *machine, struct rk_slice entry,
                                  struct rk_arena *arena)
{
    struct rk_command command;
    struct rk_request request;
    if (rk_command_decode(&command, entry) != RK_OK ||
        rk_request_op(command.request) != RK_OP_QUEUE_CONSUME ||
        rk_request_decode(&request, command.request, arena) != RK_OK)
        return 0;
    struct rk_topic *topic = rk_topic_find(machine, request.topic);
    uint64_t ready = topic != NULL ? rk_topic_deliverable(topic, command.stamp_ms) : 0;
    if (ready == 0) return 0;
    uint64_t first_size = first_ready_size(topic);
    uint64_t count = RK_HAS(&request, MAX) ? request.max : 1;
    uint64_t each = topic->bytes / topic->message_count;
    if (count > ready) count = ready;
    if (count * each > RK_CONSUME_BYTES_MAX) count = RK_CONSUME_BYTES_MAX / each;
    return count > 1 && count * each > first_size ? count * each : first_size;
}

enum rk_status rk_message_redeliver(const struct rk_machine *machine,
                                    struct rk_arena *arena, struct rk_delivery_out *line)
{
    const struct rk_delivery_out stored = *line;
    struct rk_delivery_id id;
    if (rk_delivery_id_parse(&id, line->id) != RK_OK || id.history != machine->history)
        return RK_EGONE;
    const struct rk_ref ref = rk_message_find(machine, &id);
    const struct rk_message *message = ref.hot;
    if (!rk_ref_exists(ref) || rk_ref_is_purged(ref)) return RK_EGONE;
    if (message == NULL || message->state != RK_MESSAGE_IN_FLIGHT ||
        message->attempt != id.attempt)
        return RK_ESTALE;
    enum rk_status status = rk_message_show(machine, message, true, arena, line);
    line->published_at = stored.published_at;
    line->first_delivered_at = stored.first_delivered_at;
    line->deliveries = stored.deliveries;
    line->failures = stored.failures;
    return status;
}

enum rk_status rk_message_usage(struct rk_machine *machine,
                                const struct rk_request *request, uint64_t now,
                                struct rk_arena *arena, struct rk_reply *reply)
{
    struct rk_delivery_id id;
    (void)now;
    (void)arena;
    if (rk_delivery_id_parse(&id, request->id) != RK_OK || id.history != machine->history)
        return RK_OK;
    const struct rk_ref ref = rk_message_find(machine, &id);
    bool has_message = rk_ref_exists(ref) && !rk_ref_is_purged(ref);
    const struct rk_topic *topic =
        has_message ? rk_ref_topic(ref) : rk_job_find_late(machine, &id).topic;
    if (topic == NULL) return RK_OK;
    const struct rk_job_ref job = {.topic = topic, .number = id.message, .message = ref};
    reply->version = machine->queues->sets->set_bytes(machine, &job);
    reply->ok = reply->version != 0;
    reply->found = true;
    reply->topic = rk_topic_name(topic);
    reply->count = has_message ? rk_ref_cost(ref) : 0;
    return RK_OK;
}

enum rk_status rk_machine_message_topic(const struct rk_machine *machine,
                                        const struct rk_delivery_id *id,
                                        struct rk_slice *topic)
{
    const struct rk_ref ref = rk_message_find(machine, id);
    const struct rk_topic *found =
        rk_ref_exists(ref) ? rk_ref_topic(ref) : rk_job_find_late(machine, id).topic;
    if (found == NULL)
        return (id->message & ~RK_FAN_OUT_BIT) > machine->object_id ? RK_EBUSY : RK_ENOENT;
    *topic = rk_topic_name(found);
    return RK_OK;
}
