/* account.c - measures what a node holds, and keeps the reservations of proposed calls. */
#include "host/shard/shard_internal.h"

#include "state/backlog.h"

#include <string.h>

enum { SURVEY_MS = 2 };

void rk_reservation_add(struct rk_reservation *sum, const struct rk_reservation *part,
                        uint64_t sign)
{
    sum->bytes += sign * part->bytes;
    sum->spillable_bytes += sign * part->spillable_bytes;
    sum->in_flight_bytes += sign * part->in_flight_bytes;
    sum->route_changes += (uint32_t)sign * part->route_changes;
}

void rk_shard_forget_survey(struct rk_shard *shard)
{
    shard->account.surveyed_ms = 0;
}

void rk_shard_survey(struct rk_shard *shard)
{
    struct rk_shard_account *account = &shard->account;
    uint64_t now = rk_loop_now(shard->loop);
    if (account->surveyed_ms != 0 && now - account->surveyed_ms < SURVEY_MS) return;
    account->surveyed_ms = now;
    account->outlook = shard->outside.outlook(shard->outside.context);
    account->holdings = (struct rk_holdings){{0}};
    account->hot_bytes = account->spillable_bytes = account->snapshot_bytes = 0;
    account->applied = (struct rk_reservation){0};
    uint64_t table_bytes = 0;
    for (uint32_t id = 0; id <= shard->loop->group_count; id++) {
        struct rk_group *group = shard->groups[id];
        struct rk_backlog_totals totals;
        rk_machine_holdings(group->machine, &account->holdings);
        table_bytes += rk_machine_cache_table_bytes(group->machine);
        rk_machine_backlog_totals(group->machine, &totals);
        uint64_t bytes = rk_machine_bytes(group->machine);
        if (bytes > account->snapshot_bytes) account->snapshot_bytes = bytes;
        account->hot_bytes += totals.all.hot_bytes;
        account->spillable_bytes += totals.all.spillable_bytes;
        if (group->waiters.has_any) rk_group_wake(group);
    }
    account->holdings.bytes[RK_HOLDS_SETTINGS] -= table_bytes;
    RK_ASSERT(account->spillable_bytes <= account->hot_bytes);
    rk_pile_measure(account, now);
    uint64_t revision = rk_machine_quotas_revision(shard->groups[0]->machine);
    if (revision != account->quotas_revision)
        account->quotas = rk_machine_quota_totals(shard->groups[0]->machine);
    account->quotas_revision = revision;
    account->record_bytes =
        rk_holdings_records(&account->holdings) - account->holdings.bytes[RK_HOLDS_JOBS];
    account->record_share =
        rk_record_share(account->outlook.limit_bytes, account->quotas.limited_count,
                        account->quotas.bytes_max);
    uint64_t lent = rk_smaller(account->lent_bytes, account->record_bytes);
    account->lent_bytes = lent + rk_excess(account->record_share.bytes, lent);
}

struct rk_reservation rk_group_reserved(const struct rk_group *group)
{
    const struct rk_shard *shard = group->shard;
    struct rk_reservation sum = shard->account.reserved;
    if (sum.bytes == group->reserved.bytes) return sum;
    /* A stalled group must not hold up the others. */
    for (uint32_t id = 0; id <= shard->loop->group_count; id++)
        if (id != group->id && shard->groups[id]->suspension.is_stalled)
            rk_reservation_add(&sum, &shard->groups[id]->reserved, UINT64_MAX);
    return sum;
}

void rk_call_reserve(struct rk_call *call, struct rk_command *command)
{
    struct rk_shard_account *account = &call->group->shard->account;
    RK_ASSERT(account->admitted == call && call->reservation.bytes == 0);
    account->admitted = NULL;
    command->owner = account->admitted_owner;
    call->reservation = account->admitted_needs;
    rk_reservation_add(&account->reserved, &call->reservation, 1);
    rk_reservation_add(&call->group->reserved, &call->reservation, 1);
}

void rk_call_release(struct rk_call *call)
{
    rk_call_forget_messages(call);
    if (call->reservation.bytes == 0) return;
    struct rk_shard_account *account = &call->group->shard->account;
    RK_ASSERT(call->reservation.bytes <= call->group->reserved.bytes &&
              call->group->reserved.bytes <= account->reserved.bytes);
    rk_reservation_add(&account->reserved, &call->reservation, UINT64_MAX);
    rk_reservation_add(&call->group->reserved, &call->reservation, UINT64_MAX);
    rk_reservation_add(&account->applied, &call->reservation, 1);
    call->reservation = (struct rk_reservation){0};
    if (call->group->waiters.has_any) rk_group_wake(call->group);
}

struct rk_slice rk_owner_make(uint8_t out[static RK_OWNER_SIZE_MAX], uint8_t letter,
                              struct rk_slice name)
{
    if (name.size == 0 || name.size >= RK_OWNER_SIZE_MAX) return RK_SLICE_EMPTY;
    out[0] = letter;
    memcpy(out + 1, name.data, name.size);
    return rk_slice_of(out, name.size + 1);
}

struct rk_slice rk_prefix_owner(uint8_t out[static RK_OWNER_SIZE_MAX],
                                const struct rk_group *group, struct rk_slice cache,
                                struct rk_slice name)
{
    struct rk_slice prefix = rk_machine_quota_prefix(group->machine, cache, name);
    return rk_owner_make(out, RK_OWNER_PREFIX, prefix);
}

struct rk_holdings rk_shard_owner_holdings(const struct rk_shard *shard,
                                           struct rk_slice owner)
{
    struct rk_holdings sum = {{0}};
    for (uint32_t id = 0; id <= shard->loop->group_count; id++)
        rk_machine_owner_holdings(shard->groups[id]->machine, owner, &sum);
    return sum;
}
