#include "host/shard/lock_store/keeper.h"

#include "state/calendar.h"
#include "state/resources.h"

#include <inttypes.h>
#include <stdio.h>

/* While it serves: calls gather while a batch is out, are applied together when it is
 * stored, and what they changed is the next batch. Nothing is sent, and no answer leaves,
 * unless a majority was heard within an election timeout. Safety does not depend on that:
 * the store rejects the batch of a deposed leader by its term. */

bool rk_keeper_owns(const struct rk_group *group, enum rk_op op)
{
    const struct rk_op_info *info = rk_op_info(op);
    return group->id == 0 && group->shard->keeper != NULL && info != NULL &&
           info->redis == RK_ON_REDIS_LOCKS;
}

/* --- calls --------------------------------------------------------------------------- */

void rk_keeper_take(struct rk_call *call)
{
    struct rk_shard *shard = call->group->shard;
    struct rk_loop *loop = call->group->loop;
    uint64_t now = rk_loop_now(loop);
    rk_list_remove(&call->link);
    rk_list_push_back(&shard->keeper->waiting, &call->link);
    if (call->origin == NULL || call->deadline_ms <= now) return;
    /* Its origin should hear that it was not done before it gives up itself. */
    uint64_t margin = (call->deadline_ms - now) / 4;
    if (margin > RK_KEEPER_MARGIN_MS) margin = RK_KEEPER_MARGIN_MS;
    call->deadline_ms -= margin;
    rk_call_wake_at(call, call->deadline_ms);
}

void rk_keeper_refuse(struct rk_call *call)
{
    const struct rk_keeper *keeper = call->group->shard->keeper;
    bool may_be_done = call->is_write && keeper->machine != NULL &&
                       rk_call_is_repeated(call, keeper->machine);
    rk_call_fail(call, may_be_done ? RK_EUNKNOWN : RK_EUNAVAILABLE,
                 "timed out waiting for the lock store%s%.180s",
                 keeper->reason[0] != '\0' ? ": " : "", keeper->reason);
}

static bool is_idle(const struct rk_keeper *keeper)
{
    return keeper->state == RK_KEEPER_SERVING && !keeper->has_batch && !keeper->is_changed;
}

static void read_answer(struct rk_keeper *keeper, struct rk_call *call)
{
    struct rk_loop *loop = keeper->loop;
    struct rk_request request;
    struct rk_reply reply;
    if (call->op == RK_OP_SESSION_KEEPALIVE) {
        rk_call_keepalive(call);
        return;
    }
    enum rk_status status =
        rk_request_decode(&request, rk_buf_slice(&call->request), &loop->arena);
    rk_host_reply_init(&reply, (enum rk_op)call->op);
    if (status == RK_OK)
        status = rk_machine_query(keeper->machine, &request, rk_keeper_time(keeper),
                                  &loop->replies, &reply);
    loop->metrics.reads++;
    /* The lock machine follows the time of group 0, which has the calendar. */
    for (uint32_t i = 0; status == RK_OK && i < reply.holder_count; i++)
        reply.holders[i].granted_at =
            rk_calendar_timestamp(call->group->machine, reply.holders[i].granted_at);
    if (status != RK_OK)
        rk_call_fail(call, status, "%s", rk_status_text(status));
    else
        rk_call_answer(call, &reply);
}

/* A keepalive need not wait for the store, because a later leader restarts the TTL anyway.
 * That does not hold for a long TTL, whose elapsed part is stored. An error also waits,
 * because the end of the session may never be stored.
 *
 * A client learns of a broken lock through lock.check, which waits. During a stall, the
 * response therefore lists the session's locks. It needs no memory of earlier losses, so it
 * also covers those under a previous leader. A loss that is not stored yet does no harm. */
static bool keepalive_answer(struct rk_keeper *keeper, struct rk_call *call)
{
    struct rk_request request;
    struct rk_reply reply;
    if (call->op != RK_OP_SESSION_KEEPALIVE || keeper->state != RK_KEEPER_SERVING)
        return false;
    rk_host_reply_init(&reply, RK_OP_SESSION_KEEPALIVE);
    reply.ok = rk_request_decode(&request, rk_buf_slice(&call->request),
                                 &keeper->loop->arena) == RK_OK &&
               rk_machine_keepalive(keeper->machine, request.session,
                                    rk_keeper_time(keeper), &reply.ttl_ms) == RK_OK;
    if (!reply.ok || reply.ttl_ms >= RK_ELAPSED_FROM_MS) return false;
    if (rk_keeper_time(keeper) - keeper->idle_ms > RK_KEEPER_STALL_MS &&
        rk_machine_session_locks(keeper->machine, request.session, &keeper->loop->replies,
                                 &reply) != RK_OK)
        return false;
    rk_call_answer(call, &reply);
    return true;
}

void rk_keeper_read(struct rk_call *call)
{
    struct rk_keeper *keeper = call->group->shard->keeper;
    if (keeper->state == RK_KEEPER_OFF) {
        rk_call_route(call);
    } else if (is_idle(keeper)) {
        read_answer(keeper, call);
    } else if (!keepalive_answer(keeper, call)) {
        rk_list_remove(&call->link);
        rk_list_push_back(&keeper->reads, &call->link);
    }
}

static void reads_answer(struct rk_keeper *keeper)
{
    while (!rk_list_is_empty(&keeper->reads)) {
        struct rk_call *call = RK_CONTAINER(keeper->reads.next, struct rk_call, link);
        rk_list_remove(&call->link);
        read_answer(keeper, call);
    }
}

/* --- the machine --------------------------------------------------------------------- */

static void on_reply(void *context, struct rk_slice client, uint64_t seq,
                     const struct rk_reply *reply)
{
    struct rk_keeper *keeper = context;
    struct rk_reply said = *reply;
    struct rk_buf bytes;
    rk_buf_init(&bytes);
    if (said.status == RK_EUNAVAILABLE && keeper->hold_ms > rk_loop_now(keeper->loop))
        said.retry_after_ms = keeper->hold_ms - rk_loop_now(keeper->loop);
    rk_reply_encode(&bytes, &said);
    if (rk_buf_check(&bytes) != RK_OK) keeper->answers.is_failed = true;
    rk_buf_blob(&keeper->answers, client);
    rk_buf_varint(&keeper->answers, seq);
    rk_buf_blob(&keeper->answers, rk_buf_slice(&bytes));
    rk_buf_fini(&bytes);
}

static void on_pending(void *context, struct rk_slice client, uint64_t seq, uint64_t home)
{
    const struct rk_keeper *keeper = context;
    rk_group_on_pending(keeper->shard->groups[0], client, seq, home);
}

/* The next command to apply, in the loop's scratch. */
static enum rk_status prepare(struct rk_keeper *keeper, const struct rk_command *command)
{
    struct rk_buf *scratch = &keeper->loop->scratch;
    rk_buf_reset(scratch);
    rk_command_encode(scratch, command);
    return rk_buf_check(scratch);
}

static enum rk_status apply(struct rk_keeper *keeper)
{
    struct rk_loop *loop = keeper->loop;
    const struct rk_machine_output output = {keeper, on_reply, on_pending, NULL, NULL};
    enum rk_status status = rk_machine_apply(keeper->machine, ++keeper->index,
                                             rk_buf_slice(&loop->scratch), &output);
    if (status == RK_OK) status = rk_buf_check(&keeper->answers);
    keeper->is_changed = true;
    if (status != RK_OK)
        rk_loop_fatal(loop, status, "locks: cannot apply a request: %s",
                      rk_status_text(status));
    return status;
}

static enum rk_status own_apply(struct rk_keeper *keeper, const struct rk_request *request)
{
    struct rk_buf bytes;
    rk_buf_init(&bytes);
    rk_request_encode(&bytes, request);
    const struct rk_command command = {.stamp_ms = rk_keeper_time(keeper),
                                       .request = rk_buf_slice(&bytes)};
    enum rk_status status = rk_buf_check(&bytes);
    if (status == RK_OK) status = prepare(keeper, &command);
    if (status == RK_OK) status = apply(keeper);
    rk_buf_fini(&bytes);
    return status;
}

enum rk_status rk_keeper_birth(struct rk_keeper *keeper, uint64_t history,
                               uint64_t fence_floor)
{
    struct rk_request request;
    memset(&request, 0, sizeof(request));
    request.op = RK_OP_BIRTH;
    request.history = history;
    request.fence_floor = fence_floor; /* and the seconds of its stamp */
    if (request.fence_floor < keeper->loop->fence_floor)
        request.fence_floor = keeper->loop->fence_floor;
    RK_SET(&request, HISTORY);
    RK_SET(&request, FENCE_FLOOR);
    return own_apply(keeper, &request);
}

/* As in the embedded engine behaviour changes only once all members know it. */
static void version_follow(struct rk_keeper *keeper)
{
    uint32_t version = rk_machine_version(keeper->shard->groups[0]->machine);
    struct rk_request request;
    if (version <= rk_machine_version(keeper->machine)) return;
    memset(&request, 0, sizeof(request));
    request.op = RK_OP_MACHINE_VERSION;
    request.number = version;
    RK_SET(&request, NUMBER);
    (void)own_apply(keeper, &request);
}

static void due_apply(struct rk_keeper *keeper, uint64_t until)
{
    struct rk_buf request;
    uint64_t time = rk_keeper_time(keeper);
    uint64_t now = until > RK_HOST_DUE_LATE_MS ? until - RK_HOST_DUE_LATE_MS : 0;
    if (rk_machine_next_due(keeper->machine) > now) return;
    rk_buf_init(&request);
    while (!keeper->loop->is_dead &&
           rk_machine_changes_count(keeper->machine) < RK_KEEPER_OBJECTS_MAX) {
        rk_buf_reset(&request);
        /* One timer at a time, because each can change a thousand locks. */
        if (rk_machine_due(keeper->machine, now, 1, &request) == 0) break;
        const struct rk_command command = {.stamp_ms = time,
                                           .request = rk_buf_slice(&request)};
        /* Without memory they come again after a while, as entries that were lost. */
        if (rk_buf_check(&request) != RK_OK || prepare(keeper, &command) != RK_OK) break;
        (void)apply(keeper);
    }
    rk_buf_fini(&request);
}

/* False: no memory now. */
static bool call_apply(struct rk_keeper *keeper, struct rk_call *call)
{
    struct rk_group *group = call->group;
    struct rk_command command;
    rk_call_command(call, rk_keeper_time(keeper), &command);
    if (prepare(keeper, &command) != RK_OK) return false;
    call->state = RK_CALL_PROPOSED;
    rk_call_sent(call);
    rk_list_remove(&call->link);
    rk_list_push_back(&group->proposed, &call->link);
    keeper->applied++;
    return apply(keeper) == RK_OK;
}

/* For want of room in the store, or at this node. */
static bool is_refused(const struct rk_keeper *keeper, const struct rk_call *call,
                       char why[RK_HOST_WHY_SIZE])
{
    enum rk_op op = (enum rk_op)call->op;
    if (keeper->is_full && rk_op_info(op)->grows)
        (void)snprintf(why, RK_HOST_WHY_SIZE,
                       "write rejected: the lock store is full; free memory in Redis or "
                       "raise maxmemory");
    else if (rk_shard_admits_lock(keeper->shard, op, why))
        return false;
    return !rk_call_is_repeated(call, keeper->machine);
}

static void calls_apply(struct rk_keeper *keeper)
{
    char why[RK_HOST_WHY_SIZE];
    while (!rk_list_is_empty(&keeper->waiting) && keeper->applied < RK_KEEPER_CALLS_MAX &&
           rk_machine_changes_count(keeper->machine) < RK_KEEPER_OBJECTS_MAX &&
           !keeper->loop->is_dead) {
        struct rk_call *call = RK_CONTAINER(keeper->waiting.next, struct rk_call, link);
        if (is_refused(keeper, call, why))
            rk_call_fail(call, RK_EFULL, "%s", why);
        else if (!call_apply(keeper, call))
            return;
    }
}

/* --- batches ------------------------------------------------------------------------- */

static enum rk_status changes_fill(struct rk_keeper *keeper, uint32_t count)
{
    struct rk_machine_change change;
    struct rk_reader in;
    uint32_t at = 0;
    rk_arena_reset(&keeper->views);
    rk_reader_init(&in, rk_buf_slice(&keeper->changed));
    while (rk_machine_change_read(&in, &change)) {
        RK_ASSERT(at < count);
        struct rk_lock_view *view = NULL;
        if (change.id != 0 && change.record.size != 0) {
            struct rk_lock_view found;
            enum rk_status status = rk_machine_lock_view(
                keeper->machine, change.id, RK_HOST_STORE_SHOWN, &keeper->views, &found);
            if (status == RK_ENOMEM) return status;
            if (status == RK_OK) {
                view = rk_arena_alloc(&keeper->views, sizeof(*view));
                if (view == NULL) return RK_ENOMEM;
                *view = found;
            }
        }
        keeper->changes[at++] =
            (struct rk_host_store_change){change.kind, change.id, change.record, view};
    }
    keeper->batch.change_count = at;
    return RK_OK;
}

static enum rk_status changes_collect(struct rk_keeper *keeper)
{
    uint64_t count = 1 + rk_machine_changes_count(keeper->machine);
    if (count > keeper->change_capacity) {
        uint32_t capacity = keeper->change_capacity < 64 ? 64 : keeper->change_capacity;
        while (capacity < count)
            capacity *= 2;
        struct rk_host_store_change *changes =
            rk_realloc_array(keeper->changes, capacity, sizeof(*changes));
        if (changes == NULL) return RK_ENOMEM;
        keeper->changes = changes;
        keeper->change_capacity = capacity;
    }
    rk_buf_reset(&keeper->changed);
    enum rk_status status = rk_machine_changes_put(keeper->machine, &keeper->changed);
    return status == RK_OK ? changes_fill(keeper, (uint32_t)count) : status;
}

static void batch_send(struct rk_keeper *keeper)
{
    struct rk_loop *loop = keeper->loop;
    keeper->batch.number = ++keeper->number;
    keeper->is_asked = true;
    keeper->asked_ms = rk_loop_now(loop);
    loop->io.store_write(loop->io.context, &keeper->batch);
}

static struct rk_host_store_batch batch_base(const struct rk_keeper *keeper)
{
    return (struct rk_host_store_batch){
        .term = keeper->term,
        .history = rk_machine_history(keeper->shard->groups[0]->machine),
        .after_seq = keeper->seq,
        .after_id = keeper->id,
        .seq = keeper->seq,
        .id = keeper->id,
        .index = keeper->index,
        .changes = keeper->changes};
}

/* Without memory it is tried again; until then nothing is applied or read. */
static void batch_make(struct rk_keeper *keeper, bool is_whole)
{
    struct rk_loop *loop = keeper->loop;
    uint64_t seq = keeper->batch.seq > keeper->seq ? keeper->batch.seq : keeper->seq;
    keeper->batch = batch_base(keeper);
    keeper->batch.is_whole = is_whole;
    keeper->batch.seq = (is_whole ? seq : keeper->seq) + 1;
    keeper->batch.id = rk_keeper_number(keeper);
    if (changes_collect(keeper) != RK_OK) {
        rk_loop_log(loop, RK_LOG_WARN, "locks: out of memory for a batch");
        return;
    }
    keeper->batch.changes = keeper->changes;
    rk_machine_changes_taken(keeper->machine);
    keeper->has_batch = true;
    keeper->is_changed = false;
    loop->metrics.store_batches++;
    loop->metrics.store_changes += keeper->batch.change_count;
    batch_send(keeper);
}

/* Looks whether the store is there and still has what this leader wrote. */
static void store_check(struct rk_keeper *keeper)
{
    if (rk_loop_now(keeper->loop) - keeper->asked_ms < RK_KEEPER_CHECK_MS) return;
    keeper->batch = batch_base(keeper);
    keeper->has_batch = true;
    batch_send(keeper);
}

static void answers_leave(struct rk_keeper *keeper)
{
    struct rk_shard *shard = keeper->shard;
    struct rk_loop *loop = keeper->loop;
    struct rk_buf answers = keeper->answers;
    struct rk_reader in;
    rk_buf_init(&keeper->answers);
    rk_reader_init(&in, rk_buf_slice(&answers));
    while (rk_reader_left(&in) > 0) {
        struct rk_reply reply;
        struct rk_slice client = rk_read_blob(&in);
        uint64_t seq = rk_read_varint(&in);
        struct rk_slice bytes = rk_read_blob(&in);
        /* Without memory the client's retry finds it among the answers that are kept. */
        if (rk_reply_decode(&reply, bytes, &loop->arena) == RK_OK)
            rk_group_on_reply(shard->groups[0], client, seq, &reply);
    }
    rk_buf_reset(&answers);
    rk_buf_fini(&keeper->answers);
    keeper->answers = answers;
}

static void batch_done(struct rk_keeper *keeper)
{
    keeper->seq = keeper->batch.seq;
    keeper->id = keeper->batch.id;
    keeper->has_batch = keeper->is_stored = false;
    keeper->applied = 0;
    answers_leave(keeper);
}

/* The store is not where this leader left it, and nobody else may have written: it lost
 * what it had. This leader knows all of it and writes it back. */
static void store_lost(struct rk_keeper *keeper, const char *text)
{
    struct rk_loop *loop = keeper->loop;
    rk_loop_log(
        loop, RK_LOG_ERROR,
        "locks: the lock store lost writes (%s); rewriting the lock state from this leader",
        text != NULL && text[0] != '\0' ? text : "its state differs from the last write");
    rk_keeper_rewrite(keeper);
}

static void full_take(struct rk_keeper *keeper, const struct rk_host_store_answer *answer)
{
    struct rk_holdings held = {{0}};
    if (answer->bytes_max != 0) rk_machine_holdings(keeper->machine, &held);
    bool is_full =
        answer->is_full ||
        held.bytes[RK_HOLDS_LOCKS] + held.bytes[RK_HOLDS_SESSIONS] > answer->bytes_max;
    if (is_full && !keeper->is_full)
        rk_loop_log(keeper->loop, RK_LOG_WARN,
                    "locks: the lock store is full; rejecting writes that add data");
    if (!is_full && keeper->is_full)
        rk_loop_log(keeper->loop, RK_LOG_INFO,
                    "locks: the lock store has free memory again");
    keeper->is_full = is_full;
}

void rk_shard_stored(struct rk_shard *shard, const struct rk_host_store_answer *answer)
{
    struct rk_loop *loop = shard->loop;
    struct rk_keeper *keeper = shard->keeper;
    if (loop->is_dead || keeper == NULL || !keeper->is_asked ||
        keeper->number != answer->number || !keeper->has_batch)
        return;
    keeper->is_asked = false;
    keeper->is_sharded = answer->is_sharded;
    switch (answer->status) {
    case RK_OK:
        loop->metrics.store_ms += rk_loop_now(loop) - keeper->asked_ms;
        loop->metrics.store_answers++;
        rk_keeper_done(keeper);
        full_take(keeper, answer);
        keeper->is_stored = true;
        keeper->is_rewriting = false;
        if (answer->identity.size > 0) rk_keeper_mark_take(keeper, answer->identity);
        break;
    case RK_EFENCE: rk_keeper_fenced(keeper, answer); break;
    case RK_EVERSION: store_lost(keeper, answer->text); break;
    default: rk_keeper_put_off(keeper, answer->status, answer->text); break;
    }
}

/* --- a turn -------------------------------------------------------------------------- */

static void batch_go_on(struct rk_keeper *keeper)
{
    if (keeper->is_stored)
        batch_done(keeper);
    else if (!keeper->is_asked && rk_loop_now(keeper->loop) >= keeper->again_ms)
        batch_send(keeper);
}

/* Renewals wait for the previous batch, so they go before the timers that expired
 * meanwhile. */
static void serve(struct rk_keeper *keeper, bool has_waited)
{
    uint64_t now = rk_keeper_time(keeper), since = has_waited ? keeper->idle_ms : now;
    RK_ASSERT(since <= now);
    keeper->idle_ms = now;
    if (now - since > RK_KEEPER_STALL_MS)
        rk_machine_postpone_leases(keeper->machine, now, now - since - RK_KEEPER_STALL_MS);
    reads_answer(keeper);
    rk_keeper_hold_end(keeper);
    version_follow(keeper);
    due_apply(keeper, since);
    calls_apply(keeper);
    if (has_waited) due_apply(keeper, now);
}

void rk_keeper_run(struct rk_keeper *keeper)
{
    struct rk_shard *shard = keeper->shard;
    struct rk_loop *loop = keeper->loop;
    struct rk_group *group = shard->groups[0];
    if (keeper->state == RK_KEEPER_OFF || !rk_group_is_leader(group)) return;
    if (rk_fenced_campaign(&keeper->fenced, group)) return;
    rk_keeper_silence_check(keeper);
    if (keeper->state != RK_KEEPER_SERVING && !rk_keeper_start(keeper)) return;
    if (!rk_group_has_contact(group)) return;
    bool has_waited = keeper->has_batch;
    if (has_waited) batch_go_on(keeper);
    if (keeper->has_batch || keeper->state != RK_KEEPER_SERVING) return;
    bool is_marked = rk_keeper_is_marked(keeper);
    if (is_idle(keeper) && !keeper->is_whole_due) serve(keeper, has_waited);
    if (loop->is_dead) return;
    if (keeper->is_whole_due) {
        /* The mark proves that this node still leads, and warns a successor that reaches
         * a server without the rewrite. */
        if (!is_marked) return;
        if (rk_machine_changes_all(keeper->machine) != RK_OK) return;
        batch_make(keeper, true);
        if (keeper->has_batch) keeper->is_whole_due = false;
    } else if (keeper->is_changed) {
        batch_make(keeper, false);
    } else {
        store_check(keeper);
    }
}

uint64_t rk_keeper_due_ms(const struct rk_keeper *keeper)
{
    const struct rk_loop *loop = keeper->loop;
    if (!is_idle(keeper)) return UINT64_MAX;
    uint64_t due = rk_machine_next_due(keeper->machine);
    if (due == UINT64_MAX) return UINT64_MAX;
    uint64_t now = rk_keeper_time(keeper);
    due += RK_HOST_DUE_LATE_MS;
    return due > now ? rk_loop_now(loop) + (due - now) : rk_loop_now(loop) + loop->tick_ms;
}

bool rk_shard_store_status(const struct rk_shard *shard, struct rk_host_store_status *out)
{
    const struct rk_loop *loop = shard->loop;
    const struct rk_keeper *keeper = shard->keeper;
    memset(out, 0, sizeof(*out));
    if (keeper == NULL) return false;
    uint64_t now = rk_loop_now(loop);
    out->is_keeping = keeper->state == RK_KEEPER_SERVING;
    out->is_up = keeper->state != RK_KEEPER_OFF && keeper->is_up;
    out->is_full = out->is_keeping && keeper->is_full;
    out->is_holding = keeper->hold_ms != 0;
    out->hold_ms = keeper->hold_ms > now ? keeper->hold_ms - now : 0;
    out->seq = keeper->seq;
    out->reason = keeper->reason;
    if (keeper->state == RK_KEEPER_LOADING && keeper->reason[0] == '\0')
        out->reason = "loading lock state";
    if (keeper->machine == NULL) return true;
    out->objects = rk_machine_object_count(keeper->machine);
    return true;
}

bool rk_shard_has_store(const struct rk_shard *shard)
{
    const struct rk_keeper *keeper = shard->keeper;
    return keeper == NULL || keeper->state == RK_KEEPER_OFF ||
           (keeper->is_sharded && !keeper->is_up) ||
           (keeper->state == RK_KEEPER_SERVING && keeper->is_up);
}
