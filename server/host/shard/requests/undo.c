#include "host/shard/lock_store/keeper.h"

enum { LOOKS_MAX = 500 }; /* at waits, in a tick */

/* Calls whose clients went away. What has not reached the log is forgotten; what may have
 * is undone: a wait is cancelled through the log, a grant nobody can learn of is released,
 * deliveries that no retry can receive are handed back uncounted. */

static void internal(struct rk_group *group, struct rk_request *request)
{
    struct rk_call *call;
    request->forward = true;
    enum rk_status status = rk_call_new(&call, group, request);
    if (status == RK_OK)
        rk_call_start(call, request, rk_call_deadline(group->loop, request));
    else
        rk_loop_log(group->loop, RK_LOG_WARN,
                    "group %u: cannot run %s for an abandoned request: %s", group->id,
                    rk_op_info(request->op)->name, rk_status_text(status));
}

void rk_group_cancel(struct rk_group *group, struct rk_slice client, uint64_t seq)
{
    struct rk_request request;
    memset(&request, 0, sizeof(request));
    request.op = RK_OP_CALL_CANCEL;
    request.target_client = client;
    request.target_seq = seq;
    RK_SET(&request, TARGET_CLIENT);
    RK_SET(&request, TARGET_SEQ);
    internal(group, &request);
}

/* It stays if its owner was told of it otherwise too: it may have asked more than once. */
static void give_back(struct rk_call *call, const struct rk_request *acquire,
                      uint64_t fence)
{
    struct rk_request request;
    memset(&request, 0, sizeof(request));
    request.op = RK_OP_LOCK_RETURN;
    request.resource = acquire->resources[0].resource; /* the grant goes as a whole */
    request.owner = acquire->owner;
    request.fence = fence;
    RK_SET(&request, RESOURCE);
    RK_SET(&request, OWNER);
    RK_SET(&request, FENCE);
    if (RK_HAS(acquire, SESSION)) {
        request.session = acquire->session;
        RK_SET(&request, SESSION);
    }
    internal(call->group, &request);
}

static void hand_back(struct rk_call *call, const struct rk_request *consume,
                      const struct rk_reply *reply)
{
    struct rk_request request;
    struct rk_slice ids[RK_BATCH_MAX];
    memset(&request, 0, sizeof(request));
    request.op = RK_OP_QUEUE_RETURN;
    request.topic = consume->topic;
    request.is_bulk = true;
    uint32_t count =
        reply->message_count < RK_BATCH_MAX ? reply->message_count : RK_BATCH_MAX;
    for (uint32_t i = 0; i < count; i++)
        ids[i] = reply->messages[i].id;
    request.ids.items = ids;
    request.ids.count = count;
    RK_SET(&request, TOPIC);
    RK_SET(&request, IDS);
    internal(call->group, &request);
}

void rk_call_undo(struct rk_call *call, const struct rk_reply *reply)
{
    struct rk_request request;
    bool is_grant = call->op == RK_OP_LOCK_ACQUIRE && reply->granted &&
                    call->lane != NULL; /* with an id of its own the client may ask again */
    bool is_delivery = call->op == RK_OP_QUEUE_CONSUME && reply->message_count > 0 &&
                       !call->keeps_deliveries;
    if (reply->status != RK_OK || (!is_grant && !is_delivery)) return;
    struct rk_arena arena;
    rk_arena_init(&arena);
    enum rk_status status =
        rk_request_decode(&request, rk_buf_slice(&call->request), &arena);
    if (status == RK_OK && is_grant) give_back(call, &request, reply->fence);
    if (status == RK_OK && is_delivery) hand_back(call, &request, reply);
    if (status != RK_OK)
        rk_loop_log(
            call->group->loop, RK_LOG_WARN,
            "group %u: cannot release the lock or messages of an abandoned request: %s",
            call->group->id, rk_status_text(status));
    rk_arena_fini(&arena);
}

/* Where calls are applied on each node the answer to the left call itself came before. In a
 * store only the leader applies them, and what it answers may be lost on the way. */
void rk_call_cancelled(const struct rk_call *cancel, const struct rk_reply *reply)
{
    struct rk_group *group = cancel->group;
    struct rk_request request;
    struct rk_call *left = NULL;
    struct rk_arena arena;
    rk_arena_init(&arena);
    if (rk_request_decode(&request, rk_buf_slice(&cancel->request), &arena) == RK_OK)
        left = rk_group_call_find(group, request.target_client, request.target_seq);
    while (left != NULL && !left->is_dropped)
        left = left->next_same;
    if (left != NULL && reply->status == RK_OK) {
        struct rk_reply outcome;
        rk_host_reply_init(&outcome, (enum rk_op)left->op);
        outcome.granted = reply->granted;
        outcome.fence = reply->fence;
        rk_call_answer(left, &outcome);
    } else if (left != NULL &&
               (reply->status == RK_EUNKNOWN || reply->status == RK_EUNAVAILABLE)) {
        rk_group_cancel(group, request.target_client, request.target_seq);
    }
    rk_arena_fini(&arena);
}

void rk_call_drop(struct rk_call *call)
{
    const struct rk_shard_outside *outside = &call->group->shard->outside;
    bool is_acquire = call->op == RK_OP_LOCK_ACQUIRE;
    bool is_consume = call->op == RK_OP_QUEUE_CONSUME;
    if (call->state == RK_CALL_FORWARDED &&
        (call->is_fill || call->op == RK_OP_TOPIC_WATCH))
        outside->forget(outside->context, call);
    if (call->state == RK_CALL_PARKED || call->state == RK_CALL_READING ||
        call->state == RK_CALL_MOVING || !call->is_write || call->sends == 0) {
        rk_call_free(call);
        return;
    }
    call->is_dropped = true;
    if (call->state == RK_CALL_FORWARDED && is_consume)
        outside->forget(outside->context, call);
    /* An acquire that does not wait and has an id of its own: its client may come back for
     * the answer, and its lease ends it if not. */
    if (is_acquire && (call->has_wait || call->lane != NULL))
        rk_group_cancel(call->group, rk_slice_of(call->key, call->client_size), call->seq);
}

/* What the groups led here remember of it goes; other nodes hear of it as well. Nobody
 * waits for that, and what is not said goes by its time. */
void rk_shard_client_closed(struct rk_shard *shard, struct rk_slice client)
{
    struct rk_loop *loop = shard->loop;
    struct rk_request request;
    if (client.size == 0 || client.size > RK_CLIENT_NAME_MAX) return;
    memset(&request, 0, sizeof(request));
    request.op = RK_OP_CALL_CLOSE;
    request.target_client = client;
    RK_SET(&request, TARGET_CLIENT);
    for (uint32_t id = 0; id <= loop->group_count; id++) {
        struct rk_group *group = shard->groups[id];
        bool is_kept = rk_keeper_owns(group, RK_OP_CALL_CLOSE);
        const struct rk_machine *machine =
            is_kept ? shard->keeper->machine : group->machine;
        if (!group->is_serving || machine == NULL || !rk_machine_can_serve(machine) ||
            !rk_machine_knows(machine, client))
            continue;
        if (is_kept) {
            internal(group, &request);
            continue;
        }
        rk_buf_reset(&loop->scratch);
        rk_request_encode(&loop->scratch, &request);
        rk_group_own(group, &loop->scratch);
    }
}

/* Of a call that was answered, which is nothing to be undone, and goes the same way. */
void rk_shard_note(struct rk_shard *shard, struct rk_request *request)
{
    if (rk_machine_can_serve(shard->groups[0]->machine))
        internal(shard->groups[0], request);
}

struct homeless {
    struct rk_group *group;
};

static void home_check(void *context, struct rk_slice client, uint64_t seq, uint64_t home)
{
    struct homeless *homeless = context;
    (void)home;
    if (rk_group_call_find(homeless->group, client, seq) != NULL) return;
    rk_group_cancel(homeless->group, client, seq);
}

/* At the leader every wait has a call: of a client here, or forwarded by its home. One
 * without, two seconds after the takeover, has lost its home. Some at a time, since very
 * many may wait. */
void rk_shard_homes_check(struct rk_shard *shard)
{
    struct rk_group *group = shard->groups[0];
    struct homeless homeless = {group};
    const struct rk_keeper *keeper = shard->keeper;
    if (!group->is_serving || (keeper != NULL && keeper->state != RK_KEEPER_SERVING))
        return;
    uint64_t since_ms = keeper != NULL ? keeper->lead_ms : group->lead_boot_ms;
    if (rk_loop_now(group->loop) - since_ms < RK_HOST_HOME_LOST_MS) return;
    rk_machine_waits_look(keeper != NULL ? keeper->machine : group->machine, LOOKS_MAX,
                          home_check, &homeless);
}
