/* Turns the charges of a write into claims for rk_admit, one for each part of an amount. */
#include "broker/quotas/write.h"

#include "base/assert.h"

#include <inttypes.h>

enum {
    RETRY_AFTER_MS = 1000,
    MUCH_SHARE = 8, /* a topic holds much of an allowance from this fraction on */
    FITS = -1,
};

static bool is_waiting(int part)
{
    return part >= 2;
}

static uint64_t share_of(uint64_t limit, uint64_t parts)
{
    return (limit + parts - 1) / parts;
}

static enum rk_purpose purpose_of(const struct write *write, const struct charge *charge,
                                  int part)
{
    if (write->area == RK_QUOTA_LOCKS) return RK_FOR_LOCKING;
    if (write->uses_reserve && write->op == RK_OP_JOBSET_OPEN) return RK_FOR_SPLITTING;
    if (charge->is_move || write->uses_reserve ||
        (write->op == RK_OP_DELIVER && is_waiting(part)))
        return RK_FOR_MOVING;
    return RK_FOR_STORING;
}

/* Everything that the quota has admitted since the lookup may have gone to the same topic.
 */
static enum rk_standing standing_of(const struct write *write, uint64_t limit, int part)
{
    if (write->is_last) return RK_HOLDS_LAST;
    if (write->feeds_drained_set) return RK_HOLDS_LITTLE;
    if (!is_waiting(part))
        return write->drained_count != 0 &&
                       write->drained_count == write->request->message_count
                   ? RK_HOLDS_LITTLE
                   : RK_HOLDS_MUCH;
    if (!write->knows_outboxes) return RK_HOLDS_MUCH;
    uint64_t held = write->outboxes.parts[part] +
                    write->charges[0].quota->admitted.parts[part] -
                    write->admitted_before.parts[part];
    return held < share_of(limit, MUCH_SHARE) ? RK_HOLDS_LITTLE : RK_HOLDS_MUCH;
}

bool rk_write_is_outdated(const struct write *write)
{
    for (uint32_t i = 0; write->knows_outboxes && i < write->charge_count; i++) {
        for (int part = 0; part < RK_AMOUNT_PARTS; part++) {
            uint64_t limit = write->charges[i].quota->max.parts[part];
            if (is_waiting(part) &&
                write->outboxes.parts[part] < share_of(limit, MUCH_SHARE) &&
                standing_of(write, limit, part) == RK_HOLDS_MUCH)
                return true;
        }
    }
    return false;
}

/* Workers need locks to drain a backlog, so an acquire competes only with other locks. */
static uint64_t used_of(const struct write *write, const struct rk_quota_state *quota,
                        int part)
{
    return write->area == RK_QUOTA_LOCKS
               ? quota->gauges[RK_QUOTA_LOCKS].measured.parts[part]
               : rk_quota_usage(quota).parts[part];
}

/* The copies or follow-ups of one request can exceed the whole allowance. Such a request
 * claims all of it, or it could never pass. */
static struct rk_claim claim_of(const struct write *write, const struct charge *charge,
                                int part)
{
    uint64_t limit = charge->quota->max.parts[part], amount = charge->cost.parts[part];
    uint64_t one_copy = write->one_copy.parts[part];
    if (is_waiting(part) && amount > limit) amount = one_copy > limit ? one_copy : limit;
    /* Acks stop below the last ceiling, so a message of any size can pass after them. */
    if (write->is_last && charge->is_move && !is_waiting(part) && amount != 0) amount = 1;
    return (struct rk_claim){.resource =
                                 is_waiting(part) ? RK_RESOURCE_WAITING : RK_RESOURCE_QUOTA,
                             .purpose = purpose_of(write, charge, part),
                             .standing = standing_of(write, limit, part),
                             .amount = amount,
                             .limit = limit,
                             .used = used_of(write, charge->quota, part)};
}

/* The first part that the last measurement rejects, or FITS. */
static int exceeded_part(const struct write *write, const struct charge *charge)
{
    for (int part = 0; part < RK_AMOUNT_PARTS; part++) {
        if (charge->cost.parts[part] == 0 || charge->quota->max.parts[part] == 0) continue;
        struct rk_claim claim = claim_of(write, charge, part);
        if (rk_admit(&claim) == RK_REJECT) return part;
    }
    return FITS;
}

bool rk_write_fits(const struct write *write)
{
    for (uint32_t i = 0; i < write->charge_count; i++)
        if (exceeded_part(write, &write->charges[i]) != FITS) return false;
    return true;
}

static struct rk_amount unmeasured_of(const struct rk_quota_state *quota)
{
    struct rk_amount sum = {0};
    for (int area = 0; area < RK_QUOTA_AREAS; area++) {
        rk_amount_add(&sum, quota->gauges[area].in_flight);
        rk_amount_add(&sum, quota->gauges[area].settled);
        rk_amount_add(&sum, quota->gauges[area].measuring);
    }
    return sum;
}

static void measure_settled(struct rk_quota_state *quota)
{
    for (int area = 0; area < RK_QUOTA_AREAS; area++)
        if (!rk_amount_is_zero(quota->gauges[area].settled))
            rk_gauge_want(&quota->gauges[area]);
}

/* Other nodes cannot see this node's reservations, so those stay within a slice. */
static enum rk_verdict judge_reserved(const struct write *write,
                                      const struct charge *charge)
{
    struct rk_amount unmeasured = unmeasured_of(charge->quota);
    enum rk_verdict verdict = RK_PROCEED;
    for (int part = 0; part < RK_AMOUNT_PARTS; part++) {
        if (charge->cost.parts[part] == 0 || charge->quota->max.parts[part] == 0 ||
            unmeasured.parts[part] == 0)
            continue;
        struct rk_claim claim = claim_of(write, charge, part);
        claim.reserved = unmeasured.parts[part];
        uint64_t ahead = claim.reserved + claim.amount;
        if (rk_admit(&claim) != RK_PROCEED ||
            ahead > share_of(claim.limit, RK_QUOTA_SLICES))
            verdict = RK_WAIT;
        /* Measuring at half of the slice keeps a steady producer from waiting. */
        if (verdict == RK_WAIT || ahead > share_of(claim.limit, 2 * RK_QUOTA_SLICES))
            measure_settled(charge->quota);
    }
    return verdict;
}

/* The lookup of an existing set clears its cost. */
static bool exceeds_markers(const struct write *write, const struct charge *charge)
{
    return write->op == RK_OP_JOBSET_OPEN && charge->cost.bytes != 0 &&
           rk_markers_are_full(charge->quota->relief.marker_bytes,
                               charge->quota->max.bytes);
}

static enum rk_verdict judge_charge(const struct write *write, const struct charge *charge)
{
    struct rk_quota_state *quota = charge->quota;
    if (rk_amount_is_zero(quota->max) || rk_amount_is_zero(charge->cost)) return RK_PROCEED;
    bool is_full = exceeded_part(write, charge) != FITS || exceeds_markers(write, charge);
    const struct rk_gauge *own = &quota->gauges[write->area];
    bool must_wait = own->epoch == 0 && !rk_gauge_scans(own);
    for (int area = 0; area < RK_QUOTA_AREAS; area++) {
        struct rk_gauge *gauge = &quota->gauges[area];
        if (rk_gauge_refresh(gauge) && !rk_gauge_is_slow(gauge)) must_wait = true;
        /* The client may have just freed space. */
        if (is_full && !rk_amount_is_zero(gauge->measured) &&
            rk_gauge_await(gauge, write->epoch))
            must_wait = true;
    }
    if (must_wait) return RK_WAIT;
    return is_full ? RK_REJECT : judge_reserved(write, charge);
}

enum rk_verdict rk_write_judge(const struct write *write, const struct charge **worst)
{
    enum rk_verdict verdict = RK_PROCEED;
    for (uint32_t i = 0; i < write->charge_count; i++) {
        enum rk_verdict one = judge_charge(write, &write->charges[i]);
        if (one <= verdict) continue;
        verdict = one;
        *worst = &write->charges[i];
    }
    return verdict;
}

/* The length of the prefix in an error, which must not split a UTF-8 sequence. */
static int shown_size(struct rk_slice prefix)
{
    size_t size = prefix.size < 80 ? prefix.size : 80;
    while (size > 0 && size < prefix.size && (prefix.data[size] & 0xc0) == 0x80)
        size--;
    return (int)size;
}

static const char *remedy_of(const struct rk_claim *claim, bool is_oversized)
{
    if (is_oversized || claim->amount > rk_claim_ceiling(claim))
        return "send less in one request";
    if (claim->resource == RK_RESOURCE_WAITING)
        return "consume or purge the destinations in queue.outbox";
    if (claim->purpose == RK_FOR_LOCKING) return "release locks under the prefix";
    return "consume or delete data under the prefix";
}

static const char *usage_text_of(const struct rk_claim *claim)
{
    if (claim->resource == RK_RESOURCE_WAITING) return "wait in outboxes";
    return claim->purpose == RK_FOR_LOCKING ? "are in use by locks" : "are in use";
}

/* Whether an ack would be rejected even if its quotas held nothing but its own message.
 * For a result, its job set stays too, because that cannot end without the ack. */
static bool can_never_fit(const struct write *write)
{
    bool feeds_own_topic = false; /* which is not drained before the ack */
    for (uint32_t i = 0; i < write->request->message_count; i++)
        feeds_own_topic |=
            rk_slice_is_equal(write->request->messages[i].topic, write->topic);
    for (uint32_t i = 0; i < write->charge_count; i++) {
        for (int part = 0; part < RK_AMOUNT_PARTS; part++) {
            struct rk_claim claim = claim_of(write, &write->charges[i], part);
            claim.used = write->acked.parts[part];
            if (part == 0 && write->request->message_count == 0)
                claim.used += write->set_bytes;
            claim.standing =
                (feeds_own_topic || write->request->message_count == 0) && !is_waiting(part)
                    ? RK_HOLDS_MUCH
                    : RK_HOLDS_LITTLE;
            if (rk_admit(&claim) == RK_REJECT) return true;
        }
    }
    return false;
}

void rk_write_rejection(struct rk_reply *out, const struct write *write,
                        const struct charge *charge)
{
    struct rk_slice prefix = charge->quota->prefix;
    if (exceeds_markers(write, charge)) {
        rk_broker_error(out, write->op, RK_EFULL, "keep_ms",
                        "quota \"%.*s\": the names of evicted job sets hold over a quarter "
                        "of bytes_max; shorten the keep of new sets, or raise bytes_max",
                        shown_size(prefix), (const char *)prefix.data);
        out->retry_after_ms = RETRY_AFTER_MS;
        return;
    }
    int part = exceeded_part(write, charge);
    RK_ASSERT(part != FITS);
    struct rk_claim claim = claim_of(write, charge, part);
    const char *unit = part % 2 == 0 ? "bytes" : "objects";
    bool is_oversized = write->op == RK_OP_QUEUE_ACK && can_never_fit(write);
    const char *field = NULL; /* tells a worker that waiting may never help */
    if (is_oversized) field = write->request->message_count != 0 ? "publish" : "value";
    if (write->uses_reserve && claim.amount > claim.limit) field = "use_reserve";
    rk_broker_error(out, write->op, RK_EFULL, field,
                    "quota \"%.*s\" exceeded: %" PRIu64 " of %" PRIu64
                    " %s %s and this write adds %" PRIu64 "; %s, or raise %s_max",
                    shown_size(prefix), (const char *)prefix.data, claim.used, claim.limit,
                    unit, usage_text_of(&claim), charge->cost.parts[part],
                    remedy_of(&claim, is_oversized), unit);
    out->retry_after_ms = RETRY_AFTER_MS;
}

void rk_write_timeout(struct rk_reply *out, const struct write *write)
{
    struct rk_slice prefix = write->charges[0].quota->prefix;
    rk_broker_error(out, write->op, RK_EUNAVAILABLE, NULL,
                    "the usage of quota \"%.*s\" was not measured before the deadline; "
                    "retry, or raise deadline_ms",
                    shown_size(prefix), (const char *)prefix.data);
}
