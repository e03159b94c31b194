#include "host/shard/lock_store/keeper.h"

#include "base/mutant.h"
#include "host/backlog/backlog.h"

/* Reads. Most take a ReadIndex round: one for all reads of a group that came while the last
 * one was in flight. Keepalives and empty consumes are confirmed by the same rounds. A read
 * whose position is applied here needs none, but a default cache read only under a lease.
 */

/* What the caller has seen of this group; 0: nothing, or of another history. */
static uint64_t position_index(const struct rk_group *group,
                               const struct rk_request *request)
{
    if (request->consistency == RK_CONSISTENCY_LINEARIZABLE ||
        request->position.history == 0 ||
        request->position.history != rk_machine_history(group->machine))
        return 0;
    for (uint32_t i = 0; i < request->position.count; i++)
        if (request->position.items[i].group == group->id)
            return request->position.items[i].index;
    return 0;
}

static bool needs_no_round(const struct rk_group *group, const struct rk_request *request)
{
    if (request->consistency == RK_CONSISTENCY_LOCAL) return true;
    uint64_t index = position_index(group, request);
    /* A round covers every position of this history. One that is beyond its index dates
     * from before a restore, and means nothing. */
    if (index == 0 || group->loop->is_impaired ||
        (index > rk_machine_index(group->machine) && !RK_MUTANT(read_ignores_position)))
        return false;
    return request->op != RK_OP_CACHE_GET ||
           request->consistency == RK_CONSISTENCY_POSITION || rk_read_lease_covers(group);
}

/* The same for a first attempt without a call and for the later ones. Never 0. */
static uint64_t query_id(uint64_t number, const struct rk_call *call)
{
    return number != 0 || call == NULL ? 2 * number + 2 : 2 * rk_call_id(call) + 1;
}

/* False: a page of cold messages is not in memory yet. `id` names the query for the
 * page cache. */
static bool query(struct rk_group *group, uint64_t id, const struct rk_request *request,
                  struct rk_reply *reply)
{
    struct rk_loop *loop = group->loop;
    rk_backlog_query_begin(loop->backlog, id);
    enum rk_status status = rk_machine_query(group->machine, request, rk_group_time(group),
                                             &loop->replies, reply);
    rk_backlog_query_end(loop->backlog, status == RK_PAGE_MISSING);
    if (status == RK_PAGE_MISSING) return false;
    loop->metrics.reads++;
    if (status == RK_OK) return true;
    rk_host_reply_init(reply, request->op);
    reply->status = status;
    return true;
}

/* A restored group has a state before its new history has begun. Reads wait for that: ids
 * in their answers name it. */
static bool is_unborn(const struct rk_group *group)
{
    return rk_machine_history(group->machine) == 0;
}

static bool query_now(struct rk_reply *out, struct rk_group *group, uint64_t number,
                      const struct rk_request *request)
{
    if (rk_op_info(request->op)->effect == RK_EFFECT_LEADER)
        return request->op == RK_OP_TOPIC_WATCH && rk_group_probe_now(out, group, request);
    if (rk_keeper_owns(group, request->op) || is_unborn(group)) return false;
    if (rk_request_is_fill(request) && !rk_fill_is_done(group, request)) return false;
    return needs_no_round(group, request) &&
           query(group, query_id(number, NULL), request, out);
}

bool rk_group_read_now(struct rk_group *group, uint64_t number,
                       const struct rk_request *request)
{
    struct rk_loop *loop = group->loop;
    struct rk_reply reply;
    if (!query_now(&reply, group, number, request)) return false;
    reply.position_group = group->id;
    reply.position_index = rk_machine_index(group->machine);
    reply.position_history = rk_machine_history(group->machine);
    if (reply.status != RK_OK) loop->metrics.calls_failed++;
    loop->io.reply(loop->io.context, number, &reply);
    return true;
}

void rk_call_read(struct rk_call *call)
{
    call->state = RK_CALL_READING;
    call->min_index = UINT64_MAX;
    rk_list_remove(&call->link);
    rk_list_push_back(&call->group->reads_new, &call->link);
    rk_group_activate(call->group);
}

bool rk_call_is_plain_read(const struct rk_call *call)
{
    enum rk_op op = (enum rk_op)call->op;
    return !call->is_write && !call->is_fill &&
           rk_op_info(op)->effect != RK_EFFECT_LEADER && !rk_keeper_owns(call->group, op);
}

void rk_call_read_resume(struct rk_call *call)
{
    struct rk_group *group = call->group;
    rk_list_remove(&call->link);
    rk_group_activate(group);
    if (call->min_index == UINT64_MAX)
        rk_list_push_back(&group->reads_new, &call->link);
    else if (call->min_index == 0)
        rk_list_push_front(&group->reads_ready, &call->link);
    else
        rk_list_push_back(&group->reads_ready, &call->link);
}

/* A new read: those that this node may answer as it is need no round. */
void rk_call_read_start(struct rk_call *call, const struct rk_request *request)
{
    struct rk_group *group = call->group;
    /* An impaired replica may never reach the read index, so the leader serves the read. */
    if (group->loop->is_impaired && request->consistency != RK_CONSISTENCY_LOCAL) {
        rk_call_route(call);
        return;
    }
    bool is_ready = needs_no_round(group, request);
    rk_call_read(call);
    if (!is_ready) return;
    call->min_index = 0;
    rk_call_read_resume(call);
}

void rk_group_reads_start(struct rk_group *group)
{
    struct rk_loop *loop = group->loop;
    rk_group_reads_applied(group);
    if (rk_list_is_empty(&group->reads_new)) return;
    for (int i = 0; i < RK_HOST_READ_ROUNDS; i++) {
        struct rk_read_round *round = &group->rounds[i];
        if (round->request.id != 0) continue;
        if (!rk_read_index_send(&round->request, group)) return; /* next tick */
        round->led_ms = group->is_serving ? round->request.sent_ms : 0;
        rk_list_splice_back(&round->calls, &group->reads_new);
        loop->metrics.read_rounds++;
        return;
    }
}

void rk_call_keepalive(struct rk_call *call)
{
    struct rk_group *group = call->group;
    struct rk_shard *shard = group->shard;
    struct rk_loop *loop = group->loop;
    struct rk_request request;
    struct rk_reply reply;
    uint64_t ttl_ms = 0;
    enum rk_status status =
        rk_request_decode(&request, rk_buf_slice(&call->request), &loop->arena);
    bool is_kept = rk_keeper_owns(group, RK_OP_SESSION_KEEPALIVE);
    if (status == RK_OK)
        status = rk_machine_keepalive(
            is_kept ? shard->keeper->machine : group->machine, request.session,
            is_kept ? rk_keeper_time(shard->keeper) : rk_group_time(group), &ttl_ms);
    if (status == RK_EBUSY) {
        /* Its expiry is in the log: what that decides comes first. */
        rk_call_route(call);
        call->retry_ms = rk_loop_now(loop) + loop->tick_ms;
    } else if (status != RK_OK) {
        rk_call_fail(call, status, "%s",
                     status == RK_ESESSION
                         ? "the session has expired or was never opened; open a new session"
                         : "internal error: cannot decode the pending request");
    } else {
        rk_host_reply_init(&reply, RK_OP_SESSION_KEEPALIVE);
        reply.ok = true;
        reply.ttl_ms = ttl_ms;
        rk_call_answer(call, &reply);
    }
}

/* The read keeps its index. Any later state is as linearizable as the one at that index. */
static void await_page(struct rk_call *call)
{
    rk_list_push_back(&call->group->reads_paged, &call->link);
}

void rk_group_reads_retry(struct rk_group *group)
{
    rk_list_splice_back(group->reads_ready.next, &group->reads_paged);
}

/* A retry finds an earlier attempt by its call or by its idempotency record. An entry whose
 * call has ended has neither until it is applied. */
static bool awaits_orphans(struct rk_call *call)
{
    const struct rk_group *group = call->group;
    uint64_t index = rk_smaller(group->orphan_index, rk_raft_last_index(group->raft));
    if (index <= rk_machine_index(group->machine) || index <= call->min_index) return false;
    call->min_index = index;
    rk_call_read_resume(call);
    return true;
}

static void finish(struct rk_call *call)
{
    struct rk_group *group = call->group;
    struct rk_request request;
    struct rk_reply reply;
    if (rk_keeper_owns(group, (enum rk_op)call->op)) {
        rk_keeper_read(call);
        return;
    }
    if (call->op == RK_OP_SESSION_KEEPALIVE) {
        rk_call_keepalive(call);
        return;
    }
    bool is_probe = call->is_probe || call->op == RK_OP_TOPIC_WATCH;
    if (is_probe && awaits_orphans(call)) return;
    /* Message counts may show half of a suspended entry. */
    if (is_probe && rk_machine_suspended(group->machine) != 0) {
        await_page(call);
        return;
    }
    if (call->is_probe) {
        rk_call_consume_probed(call);
        return;
    }
    if (call->op == RK_OP_TOPIC_WATCH) {
        rk_call_watch(call);
        return;
    }
    if (call->is_fill) {
        rk_call_fill(call);
        return;
    }
    enum rk_status status =
        rk_request_decode(&request, rk_buf_slice(&call->request), &group->loop->arena);
    if (status != RK_OK) {
        rk_call_fail(call, status, "internal error: cannot decode the pending request");
        return;
    }
    if (call->op == RK_OP_LIMIT_TAKE) {
        rk_call_take(call, &request);
        return;
    }
    if (query(group, query_id(call->number, call), &request, &reply))
        rk_call_answer(call, &reply);
    else
        await_page(call);
}

/* A later index than its own round's is as good for a read. */
static void released(struct rk_group *group, struct rk_read_round *round, uint64_t index)
{
    rk_read_lease_extend(group, round);
    if (index > group->confirmed_index) group->confirmed_index = index;
    rk_list_splice_back(&group->reads_confirmed, &round->calls);
    rk_group_reads_applied(group);
}

void rk_group_reads_released(struct rk_group *group, const struct rk_raft_read_state *reads,
                             size_t count)
{
    const struct rk_shard_outside *outside = &group->shard->outside;
    for (size_t i = 0; i < count; i++) {
        outside->confirmed(outside->context, group, &reads[i]);
        rk_group_fresh_confirmed(group, &reads[i]);
        if (group->shard->keeper != NULL)
            rk_fenced_confirmed(&group->shard->keeper->fenced, &reads[i]);
        for (int k = 0; k < RK_HOST_READ_ROUNDS; k++) {
            struct rk_read_round *round = &group->rounds[k];
            if (!rk_read_index_complete(&round->request, &reads[i])) continue;
            if (reads[i].is_lost)
                rk_list_splice_back(&group->reads_new, &round->calls);
            else
                released(group, round, reads[i].index);
        }
    }
}

static bool is_applied(const struct rk_call *call)
{
    return !is_unborn(call->group) &&
           (call->min_index <= rk_machine_index(call->group->machine) ||
            RK_MUTANT(read_before_apply));
}

static void take_confirmed(struct rk_call *call)
{
    const struct rk_group *group = call->group;
    call->min_index = group->confirmed_index;
    rk_list_remove(&call->link);
    if (is_applied(call))
        finish(call);
    else
        rk_call_read_resume(call);
}

void rk_group_reads_applied(struct rk_group *group)
{
    while (!rk_list_is_empty(&group->reads_ready)) {
        struct rk_call *call = RK_CONTAINER(group->reads_ready.next, struct rk_call, link);
        if (!is_applied(call) || !rk_group_may_step(group, &group->reads_left)) break;
        rk_list_remove(&call->link);
        finish(call);
    }
    while (!rk_list_is_empty(&group->reads_confirmed) &&
           rk_group_may_step(group, &group->reads_left))
        take_confirmed(RK_CONTAINER(group->reads_confirmed.next, struct rk_call, link));
}

/* A round passed on to the leader may be lost on the way: ask again. */
void rk_group_reads_tick(struct rk_group *group)
{
    for (int i = 0; i < RK_HOST_READ_ROUNDS; i++) {
        struct rk_read_round *round = &group->rounds[i];
        if (rk_list_is_empty(&round->calls))
            round->request.id = 0;
        else if (!rk_read_index_send(&round->request, group))
            rk_list_splice_back(&group->reads_new, &round->calls);
    }
}
