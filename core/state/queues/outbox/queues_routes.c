/* The ways from a topic into its outboxes: fan-out, queue.ack with `publish`, dead letters
 * and redrive. */
#include "state/queues/outbox/outbox_queue.h"

enum rk_status rk_queue_routes(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_source *source;
    enum rk_status status = rk_source_ensure(&source, machine, request->topic);
    if (status == RK_OK && request->number >= source->version)
        status =
            rk_source_set_routes(machine, source, request->number, request->value.bytes);
    if (status == RK_ENOMEM) return status;
    rk_source_watch(machine, source);
    if (status != RK_OK) return rk_refuse(apply->reply, RK_ERROR(BAD_ROUTES));
    apply->reply->ok = true;
    struct rk_topic *topic = rk_topic_find(machine, request->topic);
    if (topic != NULL || !rk_source_is_used(source)) return RK_OK;
    return rk_topic_enter(machine, request->topic, 0, &topic);
}

/* A delay counts from the append. */
static struct rk_message_in without_delay(struct rk_message_in message, uint64_t now)
{
    if (message.deliver_at == 0 && message.delay_ms != 0)
        message.deliver_at = now + message.delay_ms;
    message.delay_ms = 0;
    message.origin.source = RK_SLICE_EMPTY;
    return message;
}

enum rk_status rk_topic_body_init(struct rk_outbox_body *out, struct rk_message_in message,
                                  const void *data_blob, uint64_t now)
{
    message = without_delay(message, now);
    return rk_outbox_body_init(out, &message, data_blob, rk_publish_cost(&message));
}

/* One message, in the form that the machine version appends to outboxes. */
struct copy {
    struct rk_outbox_body body;
    struct rk_outbox_payload payload;
};

static enum rk_status copy_init(struct copy *out, struct rk_machine *machine,
                                struct rk_message_in message, const void *data_blob)
{
    if (machine->version < RK_RESOURCES_VERSION)
        return rk_topic_body_init(&out->body, message, data_blob, machine->time_ms);
    bool is_delay = message.deliver_at == 0 && message.delay_ms != 0;
    message = without_delay(message, rk_calendar_time(machine, machine->time_ms));
    /* Marks it, so that its destination does not move it with the calendar. */
    if (machine->version >= RK_RECOVERY_VERSION) message.delay_ms = is_delay;
    message.origin.stream = machine->history;
    return rk_outbox_payload_init(&out->payload, &message);
}

static void copy_fini(struct copy *copy)
{
    rk_outbox_body_fini(&copy->body);
    rk_outbox_payload_fini(&copy->payload);
}

static enum rk_status copy_append(struct rk_machine *machine, struct rk_source *source,
                                  struct rk_slice to, const struct copy *copy)
{
    const struct rk_origin origin = rk_source_next_origin(machine, source);
    if (machine->version < RK_RESOURCES_VERSION)
        return rk_outbox_fill(machine, source, to, &copy->body, &origin, machine->time_ms);
    source->seq = origin.seq;
    return rk_outbox_enqueue(machine, source, to, &copy->payload, origin.seq,
                             machine->time_ms);
}

enum rk_status rk_outbox_send(struct rk_machine *machine, struct rk_slice topic,
                              struct rk_slice to, const struct rk_message_in *message,
                              const void *data_blob)
{
    struct rk_source *source;
    struct copy copy = {0};
    enum rk_status status = copy_init(&copy, machine, *message, data_blob);
    if (status == RK_OK) status = rk_source_ensure(&source, machine, topic);
    if (status == RK_OK) status = copy_append(machine, source, to, &copy);
    copy_fini(&copy);
    return status;
}

/* Removes RK_HEADER_DESTINATIONS from the headers and returns it, or NULL. */
static const struct rk_header *take_destinations(const struct rk_machine *machine,
                                                 struct rk_headers *headers)
{
    if (machine->version < 9 || !rk_destinations_are_listed(*headers)) return NULL;
    return &headers->items[--headers->count];
}

static bool gets_copy(const struct rk_machine *machine, const struct rk_route *route,
                      struct rk_headers headers, const struct rk_header *destinations)
{
    return rk_route_matches(route, headers, machine->version >= RK_SAFEGUARDS_VERSION) &&
           (destinations == NULL || rk_destinations_have(destinations->value, route->to));
}

uint32_t rk_fanout_count(const struct rk_machine *machine, const struct rk_source *source,
                         const struct rk_message_in *in)
{
    struct rk_headers headers = in->headers;
    const struct rk_header *destinations = take_destinations(machine, &headers);
    uint32_t count = 0;
    for (uint32_t i = 0; i < source->routes.count; i++)
        count += gets_copy(machine, &source->routes.items[i], headers, destinations);
    return count;
}

uint32_t rk_fanout_batch_count(const struct rk_source *source,
                               const struct rk_request *request)
{
    uint64_t copies = 0, size = 0;
    for (uint32_t i = 0; i < request->message_count; i++) {
        const struct rk_message_in *in = &request->messages[i];
        copies += source->routes.count;
        size += (in->data.bytes.size + rk_headers_size(in->headers)) * source->routes.count;
        if (i != 0 && (copies > RK_FANOUT_COPIES_MAX || size > RK_FANOUT_SIZE_MAX))
            return i;
    }
    return request->message_count;
}

enum rk_status rk_fanout(struct rk_machine *machine, const struct rk_topic *topic,
                         struct rk_source *source, const struct rk_message_in *in)
{
    struct rk_message_in message = *in;
    const struct rk_header *destinations = take_destinations(machine, &message.headers);
    message.publish_id = RK_SLICE_EMPTY;
    message.origin = (struct rk_origin){0};
    if (rk_headers_last(message.headers, RK_HEADER_LETTER).size != 0) {
        /* Subscribers get an ordinary copy of a dead letter. */
        message.headers.count--;
        message.unique_scope = RK_UNIQUE_NONE;
        message.unique_key = RK_SLICE_EMPTY;
        if (rk_group_is_hidden(message.group)) message.group = RK_SLICE_EMPTY;
    }
    if (message.ttl_ms == 0 && topic->settings.ttl_ms != 0)
        message.ttl_ms = rk_ttl_delay(machine, in) + topic->settings.ttl_ms;

    struct copy copy = {0};
    enum rk_status status = rk_object_touch(machine, &source->object);
    bool is_routed = false;
    for (uint32_t i = 0; status == RK_OK && i < source->routes.count; i++) {
        const struct rk_route *route = &source->routes.items[i];
        if (!gets_copy(machine, route, message.headers, destinations)) continue;
        if (!is_routed) status = copy_init(&copy, machine, message, NULL);
        is_routed = true;
        if (status == RK_OK) status = copy_append(machine, source, route->to, &copy);
    }
    copy_fini(&copy);
    rk_source_count_unrouted(machine, source, !is_routed);
    return status;
}

enum rk_status rk_topic_send_all(struct rk_machine *machine, struct rk_topic *topic,
                                 const struct rk_request *request)
{
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < request->message_count; i++) {
        struct rk_message_in message = request->messages[i];
        message.origin = (struct rk_origin){0};
        if (message.topic.size != 0 && message.jobset.size == 0)
            status = rk_outbox_send(machine, rk_topic_name(topic), message.topic, &message,
                                    NULL);
    }
    return status;
}
