#include "host/shard/shard_internal.h"

#include "api/table.h"

/* Consumes that wait stand here, at the leader, and cost the log nothing: one is proposed
 * when its topic has a message for it. A watch (internal.topic_watch) waits in the same
 * line, or in those of several topics at once. When its turn comes, a message is reserved
 * for the consume that it leads to.
 *
 * The messages of a proposed publish count as ready, so a consume follows the publish into
 * the log and shares its commit. If it finds nothing after all, it waits again. */

enum {
    IDLE_TOPICS_MAX = 1024,
    RESERVE_MS = 100,
    /* The admission of a consume cannot see expected messages, so they must be small. */
    EXPECTED_SIZE_MAX = 64 << 10,
    LINGER_SYNC_MS_MIN = 2,
    LINGER_MS_MAX = 5,
};

static struct rk_topic *topic_find(const struct rk_group *group, struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&group->topics, name);
    return node == NULL ? NULL : RK_CONTAINER(node, struct rk_topic, node);
}

static struct rk_topic *topic_make(struct rk_group *group, struct rk_slice name)
{
    struct rk_topic *topic = topic_find(group, name);
    if (topic != NULL) return topic;
    topic = rk_calloc(1, sizeof(*topic) + name.size + 1);
    if (topic == NULL) return NULL;
    memcpy(topic->name, name.data, name.size);
    topic->node.key = rk_slice_of(topic->name, name.size);
    rk_list_init(&topic->woken);
    rk_list_init(&topic->parked);
    if (rk_map_insert(&group->topics, &topic->node) == RK_OK) return topic;
    rk_free(topic);
    return NULL;
}

static void topic_release(struct rk_group *group, struct rk_topic *topic)
{
    if (topic->in_log > 0 || topic->reserved > 0 || topic->expected > 0 ||
        !rk_list_is_empty(&topic->parked) || group->topics.count <= IDLE_TOPICS_MAX)
        return;
    rk_list_remove(&topic->woken);
    rk_map_remove(&group->topics, &topic->node);
    rk_free(topic);
}

void rk_group_topics_free(struct rk_group *group)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &group->topics, &cursor)
        rk_free(RK_CONTAINER(node, struct rk_topic, node));
}

bool rk_call_may_repeat(const struct rk_call *call)
{
    return call->may_repeat || (call->origin == NULL && call->lane == NULL) ||
           call->sends > 0;
}

static void into_log(struct rk_call *call, struct rk_topic *topic)
{
    const struct rk_group *group = call->group;
    topic->in_log++;
    rk_call_unpark(call);
    call->topic = topic;
    call->in_log = true;
    call->was_asked = true;
    call->min_index =
        rk_raft_last_index(group->raft) + group->own_count + group->batch_calls + 1;
    rk_call_propose(call);
}

/* It then joins so many topics. False without memory. */
static bool park(struct rk_call *call, uint32_t topic_count)
{
    call->places = rk_realloc_array(NULL, topic_count, sizeof(*call->places));
    if (call->places == NULL) return false;
    call->state = RK_CALL_PARKED;
    rk_list_remove(&call->link);
    rk_list_push_back(&call->group->parked, &call->parked_link);
    rk_call_wake_at(call,
                    call->wait_ms < call->deadline_ms ? call->wait_ms : call->deadline_ms);
    return true;
}

static void join(struct rk_call *call, struct rk_topic *topic)
{
    struct rk_place *place = &call->places[call->place_count++];
    *place = (struct rk_place){.call = call, .topic = topic};
    rk_list_push_back(&topic->parked, &place->link);
    topic->parked_count++;
}

static void park_on(struct rk_call *call, struct rk_topic *topic)
{
    if (park(call, 1)) {
        join(call, topic);
        return;
    }
    topic_release(call->group, topic);
    rk_call_fail(call, RK_ENOMEM, "out of memory");
}

static uint64_t ready_for(const struct rk_group *group, const struct rk_topic *topic)
{
    uint64_t ready =
        rk_machine_ready_count(group->machine, topic->node.key) + topic->expected;
    uint64_t promised = (uint64_t)topic->in_log + topic->reserved;
    return ready > promised ? ready - promised : 0;
}

/* Later reservations do not extend the time, so that unused ones cannot add up. */
static void reserve(struct rk_group *group, struct rk_topic *topic)
{
    if (topic->reserved++ > 0) return;
    topic->reserved_ms = rk_loop_now(group->loop) + RESERVE_MS;
    rk_list_push_back(&group->reserving, &topic->reserving);
}

static void wake(struct rk_group *group, struct rk_topic *topic)
{
    if (rk_list_is_empty(&topic->parked) || rk_list_is_linked(&topic->woken)) return;
    rk_list_push_back(&group->woken, &topic->woken);
    rk_group_activate(group);
}

static void unreserve(struct rk_topic *topic)
{
    if (topic->reserved > 0 && --topic->reserved == 0) rk_list_remove(&topic->reserving);
}

static bool has_reached_log(struct rk_group *group, struct rk_slice client, uint64_t seq)
{
    if (client.size == 0) return false;
    for (const struct rk_call *call = rk_group_call_find(group, client, seq); call != NULL;
         call = call->next_same)
        if (call->state == RK_CALL_PROPOSED) return true;
    return rk_machine_remembers(group->machine, client, seq);
}

/* An earlier attempt may have taken messages, which this one must then return. */
static bool may_have_response(const struct rk_call *call)
{
    return !call->was_asked && rk_call_may_repeat(call);
}

static bool needs_log(const struct rk_call *call, struct rk_slice topic)
{
    return rk_machine_ready_count(call->group->machine, topic) > 0 ||
           has_reached_log(call->group, rk_slice_of(call->key, call->client_size),
                           call->seq);
}

void rk_call_consume(struct rk_call *call, struct rk_slice name)
{
    struct rk_group *group = call->group;
    struct rk_topic *topic = topic_make(group, name);
    bool waits = call->wait_ms > rk_loop_now(group->loop);
    if (topic == NULL) {
        rk_call_fail(call, RK_ENOMEM, "out of memory");
        return;
    }
    if (!call->has_wait) unreserve(topic);
    if (rk_list_is_empty(&topic->parked) && ready_for(group, topic) > 0) {
        into_log(call, topic);
    } else if (waits && !may_have_response(call)) {
        park_on(call, topic);
    } else if (call->is_probe || topic->expected > 0 || needs_log(call, name)) {
        into_log(call, topic);
    } else {
        /* A read confirms that there is no message and no earlier attempt. */
        topic_release(group, topic);
        call->is_probe = true;
        rk_call_read(call);
    }
}

void rk_call_consume_probed(struct rk_call *call)
{
    struct rk_group *group = call->group;
    struct rk_request request;
    struct rk_reply reply;
    enum rk_status status =
        rk_request_decode(&request, rk_buf_slice(&call->request), &group->loop->arena);
    if (status != RK_OK) {
        rk_call_fail(call, status, "internal error: cannot decode the pending request");
    } else if (needs_log(call, request.topic)) {
        rk_call_route(call); /* is_probe stays: next time it goes into the log */
    } else if (call->wait_ms > rk_loop_now(group->loop)) {
        call->was_asked = true;
        rk_call_route(call);
    } else {
        rk_host_reply_init(&reply, RK_OP_QUEUE_CONSUME);
        reply.is_bulk = call->is_bulk;
        rk_call_answer(call, &reply);
    }
}

/* The messages that no earlier consume is waiting for. */
static uint64_t unclaimed_count(const struct rk_group *group, struct rk_slice name)
{
    const struct rk_topic *topic = topic_find(group, name);
    if (topic == NULL) return rk_machine_ready_count(group->machine, name);
    return rk_excess(ready_for(group, topic), topic->parked_count);
}

struct listed {
    struct rk_slice name, client;
};

/* The next topic of a watch's list. False: there is none. */
static bool read_listed(struct listed *out, struct rk_reader *in)
{
    if (rk_reader_left(in) == 0) return false;
    out->name = rk_read_blob(in);
    out->client = rk_read_blob(in);
    return !in->is_failed && out->client.size <= RK_CLIENT_NAME_MAX;
}

uint32_t rk_watch_topic_count(const struct rk_request *request)
{
    struct rk_reader in;
    struct listed listed;
    uint32_t count = 0;
    rk_reader_init(&in, request->value.bytes);
    while (count < RK_CONSUME_TOPICS_MAX && read_listed(&listed, &in))
        count++;
    return count;
}

static void park_on_topics(struct rk_call *call, const struct rk_request *request)
{
    struct rk_reader in;
    struct listed listed;
    uint32_t count = rk_watch_topic_count(request);
    bool is_parked = count > 0 && park(call, count);
    rk_reader_init(&in, request->value.bytes);
    while (is_parked && call->place_count < count && read_listed(&listed, &in)) {
        struct rk_topic *topic = topic_make(call->group, listed.name);
        if (topic == NULL) break;
        join(call, topic);
    }
    if (!is_parked || call->place_count < count)
        rk_call_fail(call, RK_ENOMEM, "out of memory");
}

/* `woken` is the topic in whose line the watch was first, or NULL. False without memory. */
static bool report_topics(struct rk_reply *out, struct rk_group *group,
                          const struct rk_request *request, const struct rk_topic *woken)
{
    struct rk_reader in;
    struct listed listed;
    struct rk_buf *lines = &group->loop->scratch;
    rk_host_reply_init(out, RK_OP_TOPIC_WATCH);
    rk_buf_reset(lines);
    rk_reader_init(&in, request->value.bytes);
    while (read_listed(&listed, &in)) {
        /* The watch's turn has reserved one message of the woken topic. */
        uint64_t count = woken != NULL && rk_slice_is_equal(listed.name, woken->node.key)
                             ? ready_for(group, woken) + 1
                             : unclaimed_count(group, listed.name);
        /* A watch that waits may be served in the middle of a suspended entry. */
        bool has_size = count > 0 && request->wait_ms == 0 &&
                        rk_machine_ready_count(group->machine, listed.name) > 0;
        rk_buf_varint(lines, count);
        rk_buf_varint(lines, has_reached_log(group, listed.client, request->target_seq));
        rk_buf_varint(lines,
                      has_size ? rk_machine_next_size(group->machine, listed.name) : 0);
        out->count += count;
    }
    if (rk_buf_check(lines) != RK_OK) return false;
    out->value = (struct rk_value){
        rk_arena_copy(&group->loop->replies, rk_buf_slice(lines)), RK_ENCODING_RAW};
    return out->value.bytes.size == lines->size;
}

bool rk_group_probe_now(struct rk_reply *out, struct rk_group *group,
                        const struct rk_request *request)
{
    return request->consistency == RK_CONSISTENCY_POSITION && rk_read_lease_covers(group) &&
           group->orphan_index <= rk_machine_index(group->machine) &&
           rk_machine_suspended(group->machine) == 0 &&
           report_topics(out, group, request, NULL);
}

static void watch_topics(struct rk_call *call, const struct rk_request *request,
                         const struct rk_topic *woken)
{
    struct rk_reply reply;
    if (!report_topics(&reply, call->group, request, woken))
        rk_call_fail(call, RK_ENOMEM, "out of memory");
    else if (reply.count == 0 && call->wait_ms > rk_loop_now(call->group->loop))
        park_on_topics(call, request);
    else
        rk_call_answer(call, &reply);
}

static void watch_topic(struct rk_call *call, const struct rk_request *request)
{
    struct rk_group *group = call->group;
    struct rk_topic *topic = topic_make(group, request->topic);
    struct rk_reply reply;
    if (topic == NULL) {
        rk_call_fail(call, RK_ENOMEM, "out of memory");
        return;
    }
    rk_host_reply_init(&reply, RK_OP_TOPIC_WATCH);
    reply.count = unclaimed_count(group, request->topic);
    reply.found = has_reached_log(group, request->target_client, request->target_seq);
    if (reply.count == 0 && !reply.found && call->wait_ms > rk_loop_now(group->loop)) {
        park_on(call, topic);
        return;
    }
    topic_release(group, topic);
    rk_call_answer(call, &reply);
}

static void pass_turn(struct rk_call *call, struct rk_slice name)
{
    struct rk_topic *topic = topic_find(call->group, name);
    struct rk_reply reply;
    if (topic != NULL) {
        unreserve(topic);
        wake(call->group, topic);
        topic_release(call->group, topic);
    }
    rk_host_reply_init(&reply, RK_OP_TOPIC_WATCH);
    rk_call_answer(call, &reply);
}

static void watch(struct rk_call *call, struct rk_topic *woken)
{
    struct rk_request request;
    enum rk_status status = rk_request_decode(&request, rk_buf_slice(&call->request),
                                              &call->group->loop->arena);
    if (status != RK_OK)
        rk_call_fail(call, status, "internal error: cannot decode the pending request");
    else if (!RK_HAS(&request, VALUE))
        watch_topic(call, &request);
    else if (request.value.bytes.size == 0)
        pass_turn(call, request.topic);
    else
        watch_topics(call, &request, woken);
}

void rk_call_watch(struct rk_call *call)
{
    watch(call, NULL);
}

void rk_call_unpark(struct rk_call *call)
{
    if (call->state != RK_CALL_PARKED) return;
    call->state = RK_CALL_ROUTING;
    rk_list_remove(&call->parked_link);
    while (call->place_count > 0) {
        struct rk_place *place = &call->places[--call->place_count];
        rk_list_remove(&place->link);
        place->topic->parked_count--;
        topic_release(call->group, place->topic);
    }
    rk_free(call->places);
    call->places = NULL;
    rk_call_wake_at(call, call->deadline_ms);
}

void rk_call_consumed(struct rk_call *call)
{
    struct rk_topic *topic = call->topic;
    rk_call_release(call);
    if (!call->in_log) return;
    call->in_log = false;
    call->topic = NULL;
    topic->in_log--;
    wake(call->group, topic);
    topic_release(call->group, topic);
}

void rk_group_topic_ready(struct rk_group *group, struct rk_slice name)
{
    if (group->topics.count == 0) return;
    struct rk_topic *topic = topic_find(group, name);
    if (topic != NULL) wake(group, topic);
}

void rk_call_expect_messages(struct rk_call *call)
{
    struct rk_group *group = call->group;
    struct rk_request request;
    if (rk_list_is_empty(&group->parked) || call->request.size > EXPECTED_SIZE_MAX ||
        rk_request_decode(&request, rk_buf_slice(&call->request), &group->loop->arena) !=
            RK_OK)
        return;
    struct rk_topic *topic = topic_find(group, request.topic);
    if (topic == NULL || rk_list_is_empty(&topic->parked)) return;
    RK_ASSERT(call->expected == 0);
    call->expected = rk_machine_ready_forecast(group->machine, &request);
    if (call->expected == 0) return;
    call->topic = topic;
    topic->expected += call->expected;
    wake(group, topic);
}

void rk_call_forget_messages(struct rk_call *call)
{
    if (call->expected == 0) return;
    call->topic->expected -= call->expected;
    call->expected = 0;
    topic_release(call->group, call->topic);
    call->topic = NULL;
}

/* The consume that follows a watch of another node arrives a round trip later. It would
 * miss the sync of the publish, and wait for a second one. If syncs are slow and the disk
 * is idle, the publish therefore waits for it, for half a sync at most. */
static void linger_start(struct rk_group *group)
{
    const struct rk_loop *loop = group->loop;
    if (group->linger_ms != 0 || loop->writing != NULL ||
        loop->last_write_ms < LINGER_SYNC_MS_MIN)
        return;
    group->linger_ms =
        rk_loop_now(loop) + rk_smaller((loop->last_write_ms + 1) / 2, LINGER_MS_MAX);
}

bool rk_group_lingers(struct rk_group *group)
{
    if (group->linger_ms == 0) return false;
    if (!group->is_serving || rk_list_is_empty(&group->reserving) ||
        rk_loop_now(group->loop) >= group->linger_ms)
        group->linger_ms = 0;
    return group->linger_ms != 0;
}

static void reservations_expire(struct rk_group *group)
{
    rk_list_each_safe (link, &group->reserving) {
        struct rk_topic *topic = RK_CONTAINER(link, struct rk_topic, reserving);
        if (topic->reserved_ms > rk_loop_now(group->loop)) return;
        rk_list_remove(link);
        topic->reserved = 0;
        wake(group, topic);
        topic_release(group, topic);
    }
}

static void wake_watch(struct rk_call *call, struct rk_topic *topic)
{
    struct rk_reply reply;
    rk_host_reply_init(&reply, RK_OP_TOPIC_WATCH);
    reply.count = ready_for(call->group, topic);
    if (call->origin != NULL && topic->expected > 0) linger_start(call->group);
    reserve(call->group, topic);
    rk_call_unpark(call);
    if (call->is_hint)
        watch(call, topic);
    else
        rk_call_answer(call, &reply);
}

void rk_group_topics_wake(struct rk_group *group)
{
    reservations_expire(group);
    while (!rk_list_is_empty(&group->woken)) {
        struct rk_topic *topic = RK_CONTAINER(group->woken.next, struct rk_topic, woken);
        if (!group->is_serving || rk_list_is_empty(&topic->parked) ||
            ready_for(group, topic) == 0) {
            rk_list_remove(&topic->woken);
            continue;
        }
        if (!rk_group_may_step(group, &group->wakes_left)) break;
        struct rk_call *call =
            RK_CONTAINER(topic->parked.next, struct rk_place, link)->call;
        if (call->op == RK_OP_TOPIC_WATCH) {
            wake_watch(call, topic);
            continue;
        }
        char why[RK_HOST_WHY_SIZE];
        if (rk_call_admit(call, why) != RK_PROCEED) {
            rk_call_unpark(call);
            rk_call_route(call); /* where it waits for memory or is rejected */
            continue;
        }
        into_log(call, topic);
    }
    if (group->batch_calls > 0) rk_group_propose(group);
}
