#include "host/shard/lock_store/keeper.h"

#include <inttypes.h>
#include <stdio.h>

/* From the leadership of group 0 to the service: the store is claimed for the term and
 * read, what it is goes into the log, and only then is anybody served. The mark in the log
 * is how a later leader notices that the store lost what this one is about to write. */

enum {
    INLINE_RECORDS_MAX = 4096, /* a larger load runs on a worker thread */
    FENCE_STEP = 1 << 20,      /* of fences a second, as births count them */
};
static const uint64_t YEAR_2020 = 1577836800; /* in seconds since 1970 */
static const char MARK_KEY[] = "store";

enum rk_status rk_keeper_new(struct rk_shard *shard, uint32_t hold_ms)
{
    struct rk_keeper *keeper = rk_calloc(1, sizeof(*keeper));
    if (keeper == NULL) return RK_ENOMEM;
    keeper->shard = shard;
    keeper->loop = shard->loop;
    keeper->hold_span_ms = hold_ms;
    rk_lock_load_init(&keeper->load);
    rk_buf_init(&keeper->changed);
    rk_buf_init(&keeper->answers);
    rk_arena_init(&keeper->views);
    rk_list_init(&keeper->waiting);
    rk_list_init(&keeper->reads);
    shard->keeper = keeper;
    return RK_OK;
}

void rk_keeper_free(struct rk_keeper *keeper)
{
    if (keeper == NULL) return;
    rk_machine_free(keeper->machine);
    rk_lock_load_clear(&keeper->load);
    rk_buf_fini(&keeper->changed);
    rk_buf_fini(&keeper->answers);
    rk_arena_fini(&keeper->views);
    rk_free(keeper->changes);
    rk_free(keeper);
}

uint64_t rk_keeper_time(const struct rk_keeper *keeper)
{
    return keeper->base_ms + (rk_loop_now(keeper->loop) - keeper->base_boot_ms);
}

uint64_t rk_keeper_number(struct rk_keeper *keeper)
{
    uint64_t number;
    do {
        number = rk_hash_mix(keeper->loop->boot_id, keeper->term);
        number = rk_hash_mix(number, ++keeper->minted) >> 11;
    } while (number == 0);
    return number;
}

/* --- the leadership ------------------------------------------------------------------ */

void rk_keeper_lead(struct rk_keeper *keeper)
{
    keeper->state = RK_KEEPER_LOADING;
    keeper->term = rk_raft_term(keeper->shard->groups[0]->raft);
    keeper->is_asked = false;
    keeper->fenced = (struct rk_fenced){.is_confirmed = false};
    keeper->is_up = true; /* until the store says otherwise */
    keeper->is_full = false;
    keeper->again_ms = 0;
    keeper->pause_ms = RK_KEEPER_PAUSE_MS;
    keeper->reason[0] = '\0';
}

/* What is out may still be done by the store; its term decides whether. Calls in it are
 * sent back by rk_group_calls_unlead, as those that are in a lost log. */
static void give_up(struct rk_keeper *keeper)
{
    rk_machine_free(keeper->machine);
    keeper->machine = NULL;
    rk_lock_load_clear(&keeper->load);
    keeper->is_building = false;
    rk_buf_reset(&keeper->answers);
    keeper->number++;
    keeper->is_asked = keeper->has_batch = keeper->is_stored = false;
    keeper->is_changed = keeper->is_whole_due = keeper->is_rewriting = false;
    keeper->hold_ms = 0;
    keeper->applied = 0;
}

void rk_keeper_unlead(struct rk_keeper *keeper)
{
    struct rk_group *group = keeper->shard->groups[0];
    give_up(keeper);
    keeper->state = RK_KEEPER_OFF;
    rk_list_each_safe (link, &keeper->waiting)
        rk_call_route(RK_CONTAINER(link, struct rk_call, link));
    rk_list_splice_back(&group->unled_reads, &keeper->reads);
}

void rk_keeper_put_off(struct rk_keeper *keeper, enum rk_status status, const char *text)
{
    struct rk_loop *loop = keeper->loop;
    char reason[sizeof(keeper->reason)];
    snprintf(reason, sizeof(reason), "%.250s",
             text != NULL && text[0] != '\0' ? text : rk_status_text(status));
    if (keeper->is_up || strcmp(reason, keeper->reason) != 0)
        rk_loop_log(loop, RK_LOG_WARN, "locks: the lock store is unavailable: %s", reason);
    memcpy(keeper->reason, reason, sizeof(reason));
    keeper->is_up = false;
    keeper->again_ms = rk_loop_now(loop) + keeper->pause_ms;
    keeper->pause_ms *= 2;
    if (keeper->pause_ms > RK_KEEPER_PAUSE_MAX_MS)
        keeper->pause_ms = RK_KEEPER_PAUSE_MAX_MS;
    loop->metrics.store_failures++;
}

void rk_keeper_done(struct rk_keeper *keeper)
{
    if (!keeper->is_up)
        rk_loop_log(keeper->loop, RK_LOG_INFO, "locks: the lock store is available again");
    keeper->is_up = true;
    keeper->again_ms = 0;
    keeper->pause_ms = RK_KEEPER_PAUSE_MS;
    keeper->reason[0] = '\0';
}

/* A newer leader, or another history of the cluster, has the store: what this one decided
 * and the store does not have is nobody's. */
void rk_keeper_fenced(struct rk_keeper *keeper, const struct rk_host_store_answer *answer)
{
    const char *text = answer->text;
    rk_fenced_observe(&keeper->fenced, keeper->shard->groups[0], answer->holder);
    rk_loop_log(keeper->loop, RK_LOG_ERROR, "locks: %s",
                text != NULL && text[0] != '\0'
                    ? text
                    : "another leader has claimed the lock store");
    rk_keeper_put_off(keeper, RK_EFENCE, text);
    if (keeper->state == RK_KEEPER_LOADING) return;
    give_up(keeper);
    keeper->state = RK_KEEPER_LOADING;
    keeper->again_ms = rk_loop_now(keeper->loop) + keeper->loop->election_timeout_ms;
    rk_group_calls_unlead(keeper->shard->groups[0]);
}

/* --- the mark in the log ------------------------------------------------------------- */

/* MARK: varint term, fence, doubted, blob identity, varint is_holding (absent: 0); the
 * value of a cache entry of group 0. What follows is not looked at. */
static void mark_read(struct rk_keeper *keeper, struct rk_keeper_mark *out)
{
    struct rk_shard *shard = keeper->shard;
    struct rk_loop *loop = keeper->loop;
    struct rk_request request;
    struct rk_reply reply;
    struct rk_reader in;
    memset(out, 0, sizeof(*out));
    rk_request_init(&request, RK_OP_CACHE_GET);
    request.key = rk_slice_of_string(MARK_KEY);
    RK_SET(&request, KEY);
    if (rk_request_check(&request, NULL) != RK_OK ||
        rk_machine_query(shard->groups[0]->machine, &request,
                         rk_group_time(shard->groups[0]), &loop->replies,
                         &reply) != RK_OK ||
        !reply.found)
        return;
    rk_reader_init(&in, reply.value.bytes);
    uint64_t term = rk_read_varint(&in);
    uint64_t fence = rk_read_varint(&in);
    uint64_t doubted = rk_read_varint(&in);
    struct rk_slice identity = rk_read_blob(&in);
    uint64_t is_holding = rk_reader_left(&in) > 0 ? rk_read_varint(&in) : 0;
    if (in.is_failed || identity.size > sizeof(out->identity)) return;
    out->term = term;
    out->fence = fence;
    out->doubted = doubted;
    out->is_holding = is_holding != 0;
    out->identity_size = (uint8_t)identity.size;
    if (identity.size > 0) memcpy(out->identity, identity.data, identity.size);
}

static bool mark_is_equal(const struct rk_keeper_mark *a, const struct rk_keeper_mark *b)
{
    return a->term == b->term && a->fence == b->fence && a->doubted == b->doubted &&
           a->is_holding == b->is_holding && a->identity_size == b->identity_size &&
           memcmp(a->identity, b->identity, a->identity_size) == 0;
}

static void mark_propose(struct rk_keeper *keeper)
{
    struct rk_shard *shard = keeper->shard;
    struct rk_loop *loop = keeper->loop;
    struct rk_request request;
    struct rk_buf value;
    rk_buf_init(&value);
    rk_buf_varint(&value, keeper->mark.term);
    rk_buf_varint(&value, keeper->mark.fence);
    rk_buf_varint(&value, keeper->mark.doubted);
    rk_buf_blob(&value, rk_slice_of(keeper->mark.identity, keeper->mark.identity_size));
    rk_buf_varint(&value, keeper->mark.is_holding);
    rk_request_init(&request, RK_OP_CACHE_PUT);
    request.key = rk_slice_of_string(MARK_KEY);
    request.value.bytes = rk_buf_slice(&value);
    request.value.encoding = RK_ENCODING_RAW;
    RK_SET(&request, KEY);
    RK_SET(&request, VALUE);
    rk_buf_reset(&loop->scratch);
    if (rk_buf_check(&value) == RK_OK && rk_request_check(&request, NULL) == RK_OK)
        rk_request_encode(&loop->scratch, &request);
    if (loop->scratch.size > 0) rk_group_own(shard->groups[0], &loop->scratch);
    rk_buf_fini(&value);
    keeper->marked_ms = rk_loop_now(loop);
}

bool rk_keeper_is_marked(struct rk_keeper *keeper)
{
    struct rk_keeper_mark mark;
    if (keeper->is_marked) return true;
    mark_read(keeper, &mark);
    keeper->is_marked = mark_is_equal(&mark, &keeper->mark);
    if (!keeper->is_marked &&
        (keeper->marked_ms == 0 || rk_loop_now(keeper->loop) - keeper->marked_ms >= 1000))
        mark_propose(keeper);
    return keeper->is_marked;
}

void rk_keeper_mark_take(struct rk_keeper *keeper, struct rk_slice identity)
{
    struct rk_keeper_mark mark = {.term = keeper->term,
                                  .fence = keeper->lead_fence,
                                  .doubted = keeper->doubted,
                                  .is_holding =
                                      keeper->hold_ms != 0 || keeper->is_rewriting};
    if (identity.size > sizeof(mark.identity)) identity.size = sizeof(mark.identity);
    mark.identity_size = (uint8_t)identity.size;
    if (identity.size > 0) memcpy(mark.identity, identity.data, identity.size);
    if (mark_is_equal(&mark, &keeper->mark)) return;
    keeper->mark = mark;
    keeper->marked_ms = 0;
    keeper->is_marked = false;
}

/* --- loading ------------------------------------------------------------------------- */

static void claim(struct rk_keeper *keeper)
{
    struct rk_shard *shard = keeper->shard;
    struct rk_loop *loop = keeper->loop;
    struct rk_keeper_mark mark;
    mark_read(keeper, &mark);
    const struct rk_host_store_claim claim = {
        .number = ++keeper->number,
        .term = keeper->term,
        .history = rk_machine_history(shard->groups[0]->machine),
        .marked = mark.term};
    rk_lock_load_clear(&keeper->load);
    keeper->is_asked = true;
    keeper->asked_ms = rk_loop_now(loop);
    loop->io.store_claim(loop->io.context, &claim);
}

static bool is_awaited(const struct rk_keeper *keeper, uint64_t number)
{
    return keeper != NULL && keeper->is_asked && keeper->number == number;
}

void rk_shard_store_record(struct rk_shard *shard, uint64_t number, struct rk_slice record)
{
    struct rk_loop *loop = shard->loop;
    struct rk_keeper *keeper = shard->keeper;
    if (loop->is_dead || !is_awaited(keeper, number) || keeper->state != RK_KEEPER_LOADING)
        return;
    rk_lock_load_add(&keeper->load, record);
    keeper->asked_ms = rk_loop_now(loop);
}

/* What it says of the hold is new. */
static void mark_again(struct rk_keeper *keeper)
{
    const struct rk_keeper_mark was = keeper->mark;
    rk_keeper_mark_take(keeper, rk_slice_of(was.identity, was.identity_size));
}

/* --- the takeover -------------------------------------------------------------------- */

/* What the last leader left in the log is not what the store says. */
static const char *loss_of(const struct rk_keeper_mark *mark,
                           const struct rk_keeper_found *found)
{
    if (found->loss[0] != '\0') return found->loss;
    if (mark->term == 0) return NULL;
    if (!rk_slice_is_equal(rk_slice_of(found->identity, found->identity_size),
                           rk_slice_of(mark->identity, mark->identity_size)))
        return "Redis restarted or failed over since the previous leader";
    return NULL;
}

static void hold_begin(struct rk_keeper *keeper)
{
    struct rk_loop *loop = keeper->loop;
    if (keeper->hold_span_ms == 0) return;
    keeper->hold_ms = rk_loop_now(loop) + keeper->hold_span_ms;
    rk_machine_hold_grants(keeper->machine, true);
    rk_loop_log(loop, RK_LOG_ERROR, "locks: pausing grants for %" PRIu64 " ms",
                keeper->hold_span_ms);
}

void rk_keeper_rewrite(struct rk_keeper *keeper)
{
    RK_ASSERT(keeper->state == RK_KEEPER_SERVING);
    keeper->loop->metrics.store_regresses++;
    keeper->has_batch = false;
    keeper->is_whole_due = keeper->is_rewriting = true;
    mark_again(keeper);
}

void rk_keeper_hold_end(struct rk_keeper *keeper)
{
    if (keeper->hold_ms == 0 || rk_loop_now(keeper->loop) < keeper->hold_ms) return;
    rk_machine_hold_grants(keeper->machine, false);
    if (rk_keeper_birth(keeper, rk_machine_history(keeper->machine), 0) != RK_OK) return;
    keeper->hold_ms = 0;
    mark_again(keeper);
    rk_loop_log(keeper->loop, RK_LOG_INFO, "locks: grants resumed");
}

/* Above all that an earlier leader gave, whatever the store lost of it: those began at the
 * mark's or at the seconds of some birth since, the last of them this very second, and gave
 * fewer than a step in one. */
static uint64_t fence_floor(const struct rk_keeper *keeper,
                            const struct rk_keeper_mark *mark)
{
    uint64_t now = keeper->base_ms / 1000;
    uint64_t floor = now > YEAR_2020 ? (now - YEAR_2020 + 1) * FENCE_STEP : 0;
    uint64_t marked = mark->term != 0 ? mark->fence + FENCE_STEP : 0;
    return floor > marked ? floor : marked;
}

static enum rk_status take_over(struct rk_keeper *keeper)
{
    struct rk_shard *shard = keeper->shard;
    struct rk_loop *loop = keeper->loop;
    struct rk_group *group = shard->groups[0];
    struct rk_machine *machine = keeper->machine;
    struct rk_keeper_mark mark;
    mark_read(keeper, &mark);
    const char *loss = loss_of(&mark, &keeper->found);
    keeper->seq = keeper->found.seq;
    keeper->id = keeper->found.id;
    keeper->index = rk_machine_index(machine);
    keeper->base_boot_ms = rk_loop_now(loop);
    keeper->base_ms = rk_group_time(group);
    if (rk_machine_time(machine) > keeper->base_ms)
        keeper->base_ms = rk_machine_time(machine);
    rk_machine_lead(machine, keeper->base_ms);
    keeper->idle_ms = keeper->base_ms;
    uint64_t history = rk_machine_history(machine);
    if (loss != NULL) {
        rk_loop_log(loop, RK_LOG_ERROR, "locks: the lock store may have lost grants: %s",
                    loss);
        loop->metrics.store_regresses++;
        hold_begin(keeper);
    } else if (mark.is_holding) {
        /* In full: clocks of two leaders can not be compared. */
        rk_loop_log(loop, RK_LOG_INFO, "locks: the previous leader had paused grants");
        hold_begin(keeper);
    }
    /* Numbers of sessions that were lost must not name new ones. */
    if (loss != NULL || history == 0) history = rk_keeper_number(keeper);
    uint64_t floor = fence_floor(keeper, &mark);
    keeper->doubted = loss != NULL ? rk_machine_fence(machine) : mark.doubted;
    rk_machine_doubt_grants(machine, keeper->doubted);
    enum rk_status status = rk_keeper_birth(keeper, history, floor);
    keeper->lead_fence = rk_machine_fence(machine);
    return status;
}

static void load_finish(struct rk_keeper *keeper, struct rk_lock_load *load)
{
    const struct rk_keeper_found *found = &keeper->found;
    if (load->status != RK_OK) {
        rk_keeper_put_off(keeper, load->status, load->why);
        return;
    }
    keeper->machine = load->machine;
    load->machine = NULL;
    rk_keeper_done(keeper);
    enum rk_status status = take_over(keeper);
    if (status != RK_OK) {
        rk_machine_free(keeper->machine);
        keeper->machine = NULL;
        rk_keeper_put_off(keeper, status, NULL);
        return;
    }
    rk_keeper_mark_take(keeper, rk_slice_of(found->identity, found->identity_size));
    keeper->state = RK_KEEPER_MARKING;
}

static void found_copy(struct rk_keeper_found *out, const struct rk_host_store_found *found)
{
    size_t size = found->identity.size;
    if (size > sizeof(out->identity)) size = sizeof(out->identity);
    *out = (struct rk_keeper_found){
        .seq = found->seq, .id = found->id, .identity_size = (uint8_t)size};
    if (size > 0) memcpy(out->identity, found->identity.data, size);
    if (found->loss != NULL)
        (void)snprintf(out->loss, sizeof(out->loss), "%s", found->loss);
}

void rk_shard_store_loaded(struct rk_shard *shard,
                           const struct rk_host_store_answer *answer,
                           const struct rk_host_store_found *found)
{
    struct rk_loop *loop = shard->loop;
    struct rk_keeper *keeper = shard->keeper;
    if (loop->is_dead || !is_awaited(keeper, answer->number) ||
        keeper->state != RK_KEEPER_LOADING)
        return;
    keeper->is_sharded = answer->is_sharded;
    keeper->is_asked = false;
    if (answer->status != RK_OK) {
        if (answer->status == RK_EFENCE)
            rk_keeper_fenced(keeper, answer);
        else
            rk_keeper_put_off(keeper, answer->status, answer->text);
        return;
    }
    found_copy(&keeper->found, found);
    keeper->load.number = keeper->number;
    keeper->load.index = found->index;
    keeper->load.version = loop->machine_version;
    /* A leader that blocks its loop for an election timeout is replaced, and so is each
     * successor that does the same. */
    keeper->is_building = keeper->load.count > INLINE_RECORDS_MAX;
    if (keeper->is_building) return;
    rk_lock_load_run(&keeper->load);
    load_finish(keeper, &keeper->load);
}

bool rk_shard_lock_load_take(struct rk_shard *shard, struct rk_lock_load *out)
{
    struct rk_keeper *keeper = shard->keeper;
    if (keeper == NULL || !keeper->is_building || keeper->load.count == 0) return false;
    *out = keeper->load;
    rk_lock_load_init(&keeper->load);
    return true;
}

void rk_shard_lock_load_done(struct rk_shard *shard, struct rk_lock_load *load)
{
    struct rk_keeper *keeper = shard->keeper;
    if (keeper->is_building && keeper->number == load->number) {
        keeper->is_building = false;
        load_finish(keeper, load);
    }
    rk_lock_load_clear(load);
}

void rk_keeper_silence_check(struct rk_keeper *keeper)
{
    if (!keeper->is_asked ||
        rk_loop_now(keeper->loop) - keeper->asked_ms < RK_KEEPER_SILENCE_MS)
        return;
    keeper->is_asked = false;
    rk_keeper_put_off(keeper, RK_EUNKNOWN, "no response");
}

bool rk_keeper_start(struct rk_keeper *keeper)
{
    struct rk_shard *shard = keeper->shard;
    struct rk_loop *loop = keeper->loop;
    uint64_t now = rk_loop_now(loop);
    bool is_born = rk_machine_history(shard->groups[0]->machine) != 0;
    if (keeper->state == RK_KEEPER_LOADING && !keeper->is_asked && !keeper->is_building &&
        is_born && now >= keeper->again_ms)
        claim(keeper);
    if (keeper->state != RK_KEEPER_MARKING || !rk_keeper_is_marked(keeper)) return false;
    keeper->state = RK_KEEPER_SERVING;
    keeper->lead_ms = now;
    rk_loop_log(loop, RK_LOG_INFO,
                "locks: this node manages the lock store in term %" PRIu64
                ", from seq %" PRIu64,
                keeper->term, keeper->seq);
    return true;
}
