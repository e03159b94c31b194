/* admission.c - turns a write's growth into claims on the node's account. */
#include "host/shard/shard_internal.h"

#include "base/hash.h"

#include <stdio.h>

enum {
    /* Fractions of the memory limit. */
    PROPOSED_DIVISOR = 32,
    SMALL_REQUEST_DIVISOR = 4096,
    LITTLE_DIVISOR = 256, /* for a topic that holds little */
    LAST_DIVISOR = 32,    /* for all messages, if consuming those in memory frees nothing */

    LAST_WAITING_DIVISOR = 8, /* for waiting messages that a consume disregards */

    LITTLE_SPILLABLE_MAX = 1 << 20,
    LAST_REQUEST_PERCENT = 92, /* up to which a larger request may use the last reserve */
    CACHE_PACE_PERCENT = 74,
    RESULT_PACE_PERCENT = 90,
    REQUEST_COPIES = 2, /* in the log and on the way to disk and peers */
    DISK_COPIES = 3, /* of a relayed message: in the log, and in segments of two topics */
    FAN_OUT_MARGIN_FACTOR = 8, /* of a publish's copies, up to the disk's margin */
    TEAM_RESERVE_DIVISOR = 16, /* of that margin, for all teams that store little */
    SMALL_RESULT_SIZE = 1024,
    SMALL_REQUEST_SIZE = 64 << 10,
    WAIT_MAX_MS = 5000,
    /* For the last spill or eviction to show in every member's memory use. Waiting cache
     * writes hold memory too, so they give up first. */
    SETTLE_MS = 2000,
    CACHE_SETTLE_MS = 1000,
    EVICTING_MS = 150,
};

struct review {
    struct rk_call *call;
    struct rk_shard_account *account;
    struct rk_request request;
    struct rk_growth growth;
    struct rk_reservation needs, reserved;
    uint64_t now;
    bool may_wait;
    enum rk_verdict verdict;
    char *why;
};

static bool is_recent(const struct review *review, uint64_t time_ms, uint64_t span_ms)
{
    return review->may_wait && time_ms != 0 && review->now - time_ms <= span_ms;
}

static enum rk_verdict note(struct review *review, const struct rk_claim *claim,
                            enum rk_holding kind, struct rk_slice owner)
{
    enum rk_verdict verdict = rk_admit(claim);
    if (verdict == RK_REJECT && review->verdict != RK_REJECT)
        rk_explain_rejection(review->why, review->account, review->request.op, claim, kind,
                             owner);
    if (verdict > review->verdict) review->verdict = verdict;
    return verdict;
}

static enum rk_verdict check(struct review *review, const struct rk_claim *claim)
{
    return note(review, claim, RK_HOLDS_MESSAGES, RK_SLICE_EMPTY);
}

static uint64_t last_request_bytes(const struct review *review)
{
    const struct rk_shard_account *account = review->account;
    uint64_t least = account->outlook.limit_bytes / RK_LAST_REQUEST_DIVISOR;
    uint64_t end = rk_account_percent(account, LAST_REQUEST_PERCENT);
    uint64_t used = account->outlook.used_bytes + review->reserved.bytes;
    return end > used + least ? end - used : least;
}

/* A destination without ready messages must get some, or its outboxes could never drain. */
static enum rk_standing topic_standing(const struct review *review)
{
    const struct rk_shard_account *account = review->account;
    uint64_t limit = account->outlook.limit_bytes;
    if (review->growth.topic_bytes > limit / LITTLE_DIVISOR && !review->growth.is_starved)
        return RK_HOLDS_MUCH;
    bool delivers = review->growth.in_flight_bytes != 0;
    uint64_t bytes = delivers ? review->growth.bytes : review->needs.bytes;
    if (bytes > last_request_bytes(review)) return RK_HOLDS_LITTLE;
    /* A consumer cannot take the waiting messages of other topics instead. */
    uint64_t others = delivers && account->spillable_bytes <= limit / LAST_WAITING_DIVISOR
                          ? account->spillable_bytes
                          : 0;
    return account->hot_bytes - others + account->applied.in_flight_bytes <=
                   limit / LAST_DIVISOR
               ? RK_HOLDS_LAST
               : RK_HOLDS_LITTLE;
}

/* The copies of a fan-out share their memory but not their disk space, so one publish can
 * take more than the margin that is left when the disk counts as low. A large one must not
 * even reach that margin, because the writes of all other teams would then be rejected. */
static enum rk_disk_use disk_use_after(const struct review *review)
{
    const struct rk_shard_account *account = review->account;
    if (review->growth.shared_bytes == 0 || review->growth.spillable_bytes == 0 ||
        account->outlook.disk != RK_DISK_FREE)
        return account->outlook.disk;
    uint64_t bytes = review->growth.spillable_bytes + review->reserved.spillable_bytes +
                     account->applied.spillable_bytes + account->spillable_bytes;
    uint64_t margin = FAN_OUT_MARGIN_FACTOR * review->growth.spillable_bytes;
    if (margin > account->outlook.disk_margin) margin = account->outlook.disk_margin;
    return DISK_COPIES * bytes + margin > account->outlook.disk_bytes ? RK_DISK_LOW
                                                                      : RK_DISK_FREE;
}

/* A snapshot must hold the messages in flight, and they are written again if they time out.
 */
static bool outgrows_disk(const struct review *review)
{
    const struct rk_shard_account *account = review->account;
    uint64_t in_flight =
        account->hot_bytes - account->spillable_bytes + review->reserved.in_flight_bytes;
    return account->outlook.disk == RK_DISK_LOW && review->growth.thawed_bytes != 0 &&
           DISK_COPIES * in_flight > account->outlook.disk_bytes;
}

/* The log and dead segments of other teams can make a disk low although all quotas fit. A
 * team that stores little then goes on. Topics are no measure, since anyone can add more.
 */
static enum rk_standing team_standing(const struct review *review)
{
    const struct rk_group *group = review->call->group;
    const struct rk_shard_account *account = review->account;
    const struct rk_growth *growth = &review->growth;
    struct rk_slice prefix =
        rk_machine_quota_prefix(group->machine, growth->cache, growth->name);
    if (prefix.size == 0) return RK_HOLDS_MUCH;
    uint64_t bytes = growth->bytes + growth->shared_bytes;
    for (uint32_t id = 1; id <= group->loop->group_count; id++)
        bytes += rk_machine_stored_bytes(group->shard->groups[id]->machine, prefix);
    uint64_t reserve = account->outlook.disk_margin / TEAM_RESERVE_DIVISOR;
    return bytes <= reserve / (account->quotas.limited_count + 1) ? RK_HOLDS_LITTLE
                                                                  : RK_HOLDS_MUCH;
}

static void claim_disk(struct review *review)
{
    const struct rk_growth *growth = &review->growth;
    const struct rk_loop *loop = review->call->group->loop;
    struct rk_claim claim = {.resource = RK_RESOURCE_DISK,
                             .purpose = growth->purpose,
                             .amount = 1,
                             .limit = 100,
                             .used = outgrows_disk(review) ? RK_DISK_TIGHT
                                                           : disk_use_after(review)};
    if (claim.used == RK_DISK_FREE) return;
    if (growth->purpose == RK_FOR_DRAINING && growth->thawed_bytes == 0) return;
    claim.standing =
        growth->purpose == RK_FOR_STORING ? team_standing(review) : topic_standing(review);
    check(review, &claim);
    if (growth->thawed_bytes == 0 && growth->result_bytes <= SMALL_RESULT_SIZE &&
        review->call->request.size <= SMALL_REQUEST_SIZE)
        return;
    /* These take disk space before the old copies are gone, so they must not outrun the
     * compactions and snapshots. */
    check(review, &(struct rk_claim){
                      .resource = RK_RESOURCE_DISK,
                      .amount = 1,
                      .used = review->account->outlook.disk,
                      .pace = RK_DISK_LOW,
                      .is_being_freed =
                          is_recent(review, review->account->compacting_ms, SETTLE_MS) ||
                          (review->may_wait && loop->is_log_shrinking)});
}

static void claim_memory(struct review *review, enum rk_purpose purpose)
{
    struct rk_shard_account *account = review->account;
    const struct rk_growth *growth = &review->growth;
    uint64_t settle_ms = growth->is_evictable ? CACHE_SETTLE_MS : SETTLE_MS;
    bool is_result = purpose == RK_FOR_RESULTS;
    /* These writes must not outrun the evictions that make up for them. */
    bool is_paced = ((growth->is_evictable && purpose != RK_FOR_FREEING) || is_result) &&
                    is_recent(review, account->evicting_ms, EVICTING_MS);
    uint32_t pace_percent = is_result ? RESULT_PACE_PERCENT : CACHE_PACE_PERCENT;
    /* Delivering a message that is in memory already adds only its job record. */
    if (purpose == RK_FOR_DRAINING && growth->thawed_bytes + growth->job_bytes == 0) return;
    const struct rk_claim claim = {
        .resource = RK_RESOURCE_MEMORY,
        .purpose = purpose,
        .standing =
            growth->is_evictable || is_result ? RK_HOLDS_MUCH : topic_standing(review),
        .amount = purpose == RK_FOR_DRAINING && growth->thawed_bytes == 0
                      ? growth->job_bytes
                      : review->needs.bytes,
        .limit = account->outlook.limit_bytes,
        .used = account->outlook.used_bytes,
        .reserved = review->reserved.bytes + account->applied.bytes,
        .pace = is_paced ? rk_account_percent(account, pace_percent) : 0,
        .is_being_freed =
            is_recent(review, account->evicting_ms, settle_ms) ||
            is_recent(review, account->spilling_ms, settle_ms) ||
            (review->may_wait && rk_shard_can_evict(review->call->group->shard))};
    if (check(review, &claim) == RK_PROCEED) return;
    uint64_t ceiling = rk_claim_ceiling(&claim), total = claim.used + claim.amount;
    if (claim.amount < ceiling && total > ceiling &&
        total - ceiling > account->wanted_bytes)
        account->wanted_bytes = total - ceiling;
}

static void claim_messages(struct review *review, enum rk_purpose purpose)
{
    const struct rk_shard_account *account = review->account;
    const struct rk_growth *growth = &review->growth;
    uint64_t limit = account->outlook.limit_bytes, pace = account->spill_pace;
    if (growth->in_flight_bytes != 0)
        check(review,
              &(struct rk_claim){.resource = RK_RESOURCE_IN_FLIGHT,
                                 .purpose = purpose,
                                 .standing = topic_standing(review),
                                 .amount = growth->in_flight_bytes,
                                 .limit = limit,
                                 .used = account->hot_bytes - account->spillable_bytes,
                                 .reserved = review->reserved.in_flight_bytes +
                                             account->applied.in_flight_bytes});
    if (pace == 0 || purpose == RK_FOR_FREEING) return;
    /* Moving messages on goes before publishing new ones. */
    if (purpose != RK_FOR_STORING) pace += pace / 4;
    bool is_little = topic_standing(review) != RK_HOLDS_MUCH;
    /* Many small topics together can outrun the spills too. They wait, but are not
     * rejected. */
    bool is_paced = !is_little || growth->topic_bytes > LITTLE_SPILLABLE_MAX ||
                    account->spillable_bytes > pace + pace / 2 ||
                    account->outlook.disk != RK_DISK_FREE;
    check(
        review,
        &(struct rk_claim){
            .resource = RK_RESOURCE_SPILLABLE,
            .purpose = purpose,
            .standing = is_paced ? RK_HOLDS_MUCH : RK_HOLDS_LITTLE,
            .amount = growth->spillable_bytes != 0 ? growth->spillable_bytes
                                                   : growth->thawed_bytes,
            .limit = is_little ? 0 : limit,
            .used = account->spillable_bytes,
            .reserved = review->reserved.spillable_bytes + account->applied.spillable_bytes,
            .pace = pace,
            .is_being_freed = is_recent(review, account->spilling_ms, SETTLE_MS)});
}

static struct rk_slice prefix_owner(const struct review *review,
                                    uint8_t out[static RK_OWNER_SIZE_MAX])
{
    return rk_owner_make(out, RK_OWNER_PREFIX,
                         rk_machine_quota_prefix(review->call->group->machine,
                                                 review->growth.cache,
                                                 review->growth.name));
}

/* A keyed response belongs to one request, and so to its name. A client's other responses
 * and its sessions concern many names, so its token is charged for them. */
static struct rk_slice command_owner(const struct review *review)
{
    const struct rk_call *call = review->call;
    uint8_t *out = review->account->owner_bytes;
    struct rk_slice token = rk_slice_of(call->caller, call->caller_size);
    if (rk_machine_version(call->group->machine) < RK_RESOURCES_VERSION)
        return RK_SLICE_EMPTY;
    struct rk_slice owner =
        call->is_kept || token.size == 0 ? prefix_owner(review, out) : RK_SLICE_EMPTY;
    return owner.size != 0 ? owner : rk_owner_make(out, RK_OWNER_TOKEN, token);
}

/* All that has no owner is judged by kind, so that one kind of use does not stop the
 * others. So are stored responses, because their owner may have no way to delete them. */
static uint64_t held_by(const struct review *review, struct rk_slice owner,
                        enum rk_holding kind)
{
    const struct rk_holdings held =
        rk_shard_owner_holdings(review->call->group->shard, owner);
    if (owner.size == 0 || kind >= RK_HOLDS_KEYED_RESPONSES) return held.bytes[kind];
    return rk_holdings_sum(&held, RK_HOLDS_FIRST_RECORD, RK_HOLDS_KEYED_RESPONSES) -
           held.bytes[RK_HOLDS_JOBS];
}

static void claim_records(struct review *review, enum rk_holding kind, uint64_t amount)
{
    const struct rk_shard_account *account = review->account;
    uint8_t bytes[RK_OWNER_SIZE_MAX];
    struct rk_claim claim = {.resource = RK_RESOURCE_RECORDS,
                             .purpose = review->growth.purpose,
                             .amount = amount,
                             .limit = account->record_share.bytes,
                             .used = account->record_bytes,
                             .is_being_freed =
                                 is_recent(review, account->expiring_ms, SETTLE_MS)};
    if (rk_admit(&claim) == RK_PROCEED) return;
    struct rk_slice owner =
        kind >= RK_HOLDS_FIRST_OWNED ? command_owner(review) : prefix_owner(review, bytes);
    if (held_by(review, owner, kind) < account->record_share.guarantee)
        claim.standing = RK_HOLDS_LITTLE;
    note(review, &claim, kind, owner);
}

/* The records of jobs in flight cannot be evicted, so their texts count toward the share.
 */
static void claim_job_texts(struct review *review)
{
    const struct rk_shard_account *account = review->account;
    uint8_t bytes[RK_OWNER_SIZE_MAX];
    const struct rk_claim claim = {.resource = RK_RESOURCE_RECORDS,
                                   .purpose = RK_FOR_STORING,
                                   .amount = review->growth.result_bytes,
                                   .limit = account->record_share.bytes,
                                   .used = account->record_bytes +
                                           account->holdings.bytes[RK_HOLDS_JOBS]};
    if (review->growth.ends_jobs || rk_admit(&claim) == RK_PROCEED) return;
    struct rk_slice owner = prefix_owner(review, bytes);
    const struct rk_holdings held =
        rk_shard_owner_holdings(review->call->group->shard, owner);
    if (held.bytes[RK_HOLDS_JOBS] >= account->record_share.guarantee)
        note(review, &claim, RK_HOLDS_JOBS, owner);
}

/* The share of records is no use if other data has taken that memory. */
static void claim_response_memory(struct review *review, enum rk_holding kind)
{
    const struct rk_outlook *outlook = &review->account->outlook;
    struct rk_claim claim = {.resource = RK_RESOURCE_MEMORY,
                             .purpose = RK_FOR_RETRIES,
                             .amount = review->growth.response_bytes,
                             .limit = outlook->limit_bytes,
                             .used = outlook->used_bytes};
    if (rk_admit(&claim) == RK_PROCEED) return;
    struct rk_slice owner = command_owner(review);
    if (held_by(review, owner, kind) < outlook->limit_bytes / LITTLE_DIVISOR)
        claim.standing = RK_HOLDS_LITTLE;
    note(review, &claim, kind, owner);
}

static void claim_all_records(struct review *review)
{
    const struct rk_growth *growth = &review->growth;
    const struct rk_call *call = review->call;
    for (unsigned kind = RK_HOLDS_FIRST_RECORD; growth->record_kinds >> kind != 0; kind++)
        if ((growth->record_kinds >> kind & 1) != 0)
            claim_records(review, (enum rk_holding)kind, growth->record_bytes);
    if (growth->response_bytes == 0 || call->has_node_id) return;
    enum rk_holding kind = call->is_kept ? RK_HOLDS_KEYED_RESPONSES : RK_HOLDS_RESPONSES;
    claim_records(review, kind, growth->response_bytes);
    claim_response_memory(review, kind);
}

/* The number of copies of a message is known only when earlier route changes are applied.
 */
static void claim_log(struct review *review)
{
    uint64_t limit = review->account->outlook.limit_bytes;
    bool is_small = review->needs.bytes <= limit / SMALL_REQUEST_DIVISOR;
    /* Followers can commit entries while the leader's own disk falls behind. */
    uint64_t pending = rk_shard_unwritten_bytes(review->call->group->shard);
    if (pending < review->reserved.bytes) pending = review->reserved.bytes;
    check(review, &(struct rk_claim){.resource = RK_RESOURCE_PROPOSED,
                                     .purpose = review->growth.purpose,
                                     .standing = is_small ? RK_HOLDS_LITTLE : RK_HOLDS_MUCH,
                                     .amount = 1,
                                     .limit = limit / PROPOSED_DIVISOR,
                                     .reserved = pending});
    if (review->call->group->reserved.route_changes != 0 &&
        review->growth.spillable_bytes != 0 && review->verdict == RK_PROCEED)
        review->verdict = RK_WAIT;
}

static void measure(struct review *review)
{
    struct rk_call *call = review->call;
    struct rk_command command;
    rk_call_command(call, 0, &command);
    rk_machine_growth(call->group->machine, &command, &review->request, &review->growth);
    const struct rk_growth *growth = &review->growth;
    review->needs =
        (struct rk_reservation){/* A response with messages is a copy of them. */
                                .bytes = growth->bytes + growth->in_flight_bytes +
                                         REQUEST_COPIES * call->request.size,
                                .spillable_bytes = growth->spillable_bytes,
                                .in_flight_bytes = growth->in_flight_bytes,
                                .route_changes = growth->changes_routes};
}

static void claim_all(struct review *review)
{
    review->verdict = RK_PROCEED;
    claim_memory(review, review->growth.purpose);
    claim_messages(review, review->growth.purpose);
    if (review->verdict != RK_PROCEED &&
        rk_machine_is_neutral(review->call->group->machine, &review->request))
        review->verdict = RK_PROCEED;
    claim_disk(review);
    claim_all_records(review);
    if (review->growth.result_bytes != 0) claim_job_texts(review);
    claim_log(review);
}

/* Rather than fail, a nack goes without its reason, and a consume takes one message. False:
 * the request cannot ask for less, or no memory is left. */
static bool ask_for_less(struct review *review)
{
    struct rk_call *call = review->call;
    struct rk_buf shorter;
    if (review->growth.purpose == RK_FOR_REASONS) {
        RK_UNSET(&review->request, REASON);
        review->request.reason = RK_SLICE_EMPTY;
    } else if (review->growth.in_flight_bytes != 0 && review->request.max > 1 &&
               review->growth.bytes > last_request_bytes(review)) {
        review->request.max = 1;
    } else {
        return false;
    }
    rk_buf_init(&shorter);
    rk_request_encode(&shorter, &review->request);
    bool is_encoded = rk_buf_check(&shorter) == RK_OK;
    rk_buf_fini(is_encoded ? &call->request : &shorter);
    if (is_encoded) call->request = shorter;
    return is_encoded && rk_request_decode(&review->request, rk_buf_slice(&call->request),
                                           &call->group->loop->arena) == RK_OK;
}

static bool is_behind_waiter(const struct rk_call *call)
{
    const struct rk_waiters *waiters = &call->group->waiters;
    for (uint32_t i = 0; i < waiters->count; i++)
        if (waiters->hashes[i] == call->name_hash) return true;
    return false;
}

/* Consumes, acks and the relay have no order among the writes of clients. */
static uint64_t name_hash_of(const struct review *review)
{
    const struct rk_op_info *info = rk_op_info(review->request.op);
    if (info->is_internal || review->request.op == RK_OP_QUEUE_CONSUME) return 0;
    if (info->names == RK_NAMES_CACHE) return rk_hash_seeded(review->request.cache, 1) | 1;
    return info->names != RK_NAMES_IDS && review->request.topic.size != 0
               ? rk_hash_seeded(review->request.topic, 0) | 1
               : 0;
}

static void start_waiting(struct review *review)
{
    struct rk_call *call = review->call;
    struct rk_waiters *waiters = &call->group->waiters;
    uint64_t half_ms =
        call->deadline_ms > review->now ? (call->deadline_ms - review->now) / 2 : 0;
    if (call->memory_ms == 0)
        call->memory_ms = review->now + (half_ms < WAIT_MAX_MS ? half_ms : WAIT_MAX_MS);
    call->name_hash = name_hash_of(review);
    waiters->has_any = true;
    if (call->name_hash != 0 && waiters->count < RK_WAITING_NAMES_MAX &&
        !is_behind_waiter(call))
        waiters->hashes[waiters->count++] = call->name_hash;
}

enum rk_verdict rk_call_admit(struct rk_call *call, char why[RK_HOST_WHY_SIZE])
{
    struct rk_group *group = call->group;
    struct rk_shard_account *account = &group->shard->account;
    struct review review;
    if (is_behind_waiter(call)) return RK_WAIT;
    rk_shard_survey(group->shard);
    review.call = call;
    review.account = account;
    review.reserved = rk_group_reserved(group);
    review.now = rk_loop_now(group->loop);
    review.may_wait = call->memory_ms == 0 || review.now < call->memory_ms;
    review.why = why;
    if (rk_request_decode(&review.request, rk_buf_slice(&call->request),
                          &group->loop->arena) != RK_OK) {
        (void)snprintf(why, RK_HOST_WHY_SIZE,
                       "write rejected: the leader is out of memory; retry later");
        return RK_REJECT;
    }
    if (group->waiters.count != 0) call->name_hash = name_hash_of(&review);
    if (is_behind_waiter(call)) {
        start_waiting(&review);
        return RK_WAIT;
    }
    do {
        measure(&review);
        claim_all(&review);
    } while (review.verdict == RK_REJECT && ask_for_less(&review));

    /* A request that was applied before gets its stored response, and adds nothing. */
    if (review.verdict != RK_PROCEED && rk_call_is_repeated(call, group->machine))
        review.verdict = RK_PROCEED;
    if (review.verdict == RK_WAIT) start_waiting(&review);
    if (review.verdict != RK_PROCEED) return review.verdict;
    account->admitted = call;
    account->admitted_needs = review.needs;
    account->admitted_owner =
        review.growth.needs_owner ? command_owner(&review) : RK_SLICE_EMPTY;
    return RK_PROCEED;
}

bool rk_shard_admits_lock(struct rk_shard *shard, enum rk_op op, char why[RK_HOST_WHY_SIZE])
{
    const struct rk_shard_account *account = &shard->account;
    rk_shard_survey(shard);
    const struct rk_claim claims[] = {
        {.resource = RK_RESOURCE_DISK,
         .purpose = RK_FOR_LOCKING,
         .amount = 1,
         .limit = 100,
         .used = account->outlook.disk},
        {.resource = RK_RESOURCE_MEMORY,
         .purpose = RK_FOR_LOCKING,
         .amount = 1024,
         .limit = account->outlook.limit_bytes,
         .used = account->outlook.used_bytes},
    };
    for (size_t i = 0; rk_op_info(op)->grows && i < sizeof(claims) / sizeof(claims[0]);
         i++) {
        if (rk_admit(&claims[i]) == RK_PROCEED) continue;
        rk_explain_rejection(why, account, op, &claims[i], RK_HOLDS_LOCKS, RK_SLICE_EMPTY);
        return false;
    }
    return true;
}
