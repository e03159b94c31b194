/* Decides whether this node's copy of the permissions is recent enough to act on. The
 * leader confirms the copy; see host/permissions.h. An external store can confirm it too,
 * because a change is acknowledged only once the store or every member has it. */
#include "rukund/auth/access_internal.h"

#include "base/assert.h"

/* Every member publishes its changes, and the leader has confirmed the copy since the store
 * could last have lost one. */
static bool store_can_confirm(const struct rk_access *access)
{
    const struct rk_machine *machine = rk_access_machine(access);
    return !access->options.has_messages && machine != NULL &&
           rk_machine_can_serve(machine) &&
           access->confirmation.until_ms >=
               access->stored.since_ms + RK_PERMISSIONS_TTL_MS &&
           access->confirmation.index >= access->stored.newest;
}

bool rk_access_publish(struct rk_access *access, uint64_t index)
{
    RK_ASSERT(!access->options.has_messages);
    access->options.exchange_permissions(&access->stored, access->options.context, index);
    return access->is_optional || access->stored.published >= index ||
           access->confirmation.members_index >= index;
}

bool rk_access_has_published_tokens(const struct rk_access *access, uint64_t index)
{
    return access->is_optional || access->stored.has_tokens ||
           access->confirmation.members_index >= index;
}

bool rk_access_can_publish(const struct rk_access *access)
{
    return access->is_optional || (access->stored.asked_ms != 0 &&
                                   rk_host_now(access->options.host).boot_ms <
                                       access->stored.asked_ms + RK_PERMISSIONS_TTL_MS / 2);
}

bool rk_access_age_run(struct rk_access *access)
{
    struct rk_host *host = access->options.host;
    /* Other nodes may require tokens even if this one does not. */
    if (!access->options.has_messages)
        (void)rk_access_publish(access, rk_access_is_open(access) ? 0 : access->version);
    /* In this mode every caller has full access, so there is nothing to revoke. */
    if (access->is_optional) return false;
    access->confirmation = rk_host_permissions_check(host);
    access->checked_ms = rk_host_now(host).boot_ms;
    access->checked_us = access->options.reactor->start_us;
    access->stored_until_ms = store_can_confirm(access) && access->stored.asked_ms != 0
                                  ? access->stored.asked_ms + RK_PERMISSIONS_TTL_MS
                                  : 0;
    return access->confirmation.has_asked;
}

/* The host's clock includes a suspend, but stands still during an iteration, in which the
 * process may be frozen. */
static bool is_before(const struct rk_access *access, uint64_t until_ms)
{
    return rk_host_now(access->options.host).boot_ms < until_ms &&
           rk_clock_read_us(CLOCK_MONOTONIC_COARSE) <
               access->checked_us + (until_ms - access->checked_ms) * 1000;
}

/* Only a leader can end a token or a former secret, so the store never learns of that. */
static bool is_overdue(const struct rk_access *access, const struct rk_login *login)
{
    struct rk_token_view token;
    if (login == NULL ||
        !rk_machine_token(rk_access_machine(access), login->who->node.key, &token))
        return false;
    uint64_t now = rk_host_group_time(access->options.host, 0);
    bool uses_former = login->secret != token.secret && !login->is_certified;
    return (token.expires_at != 0 && token.expires_at <= now) ||
           (uses_former && token.former_until <= now);
}

enum rk_age rk_access_age(const struct rk_access *access, const struct rk_login *login)
{
    /* A node without groups serves nothing, and says why. */
    if (is_before(access, access->confirmation.until_ms) || access->is_optional ||
        rk_access_machine(access) == NULL ||
        (login != NULL && login->who == &access->of_file))
        return RK_AGE_CURRENT;
    if (access->confirmation.is_behind) return RK_AGE_EXPIRED;
    if (access->options.has_messages)
        return rk_access_is_open(access) ? RK_AGE_OPEN : RK_AGE_UNCONFIRMED;
    if (rk_access_is_open(access))
        return access->stored.has_tokens ? RK_AGE_EXPIRED : RK_AGE_CURRENT;
    if (!store_can_confirm(access) || is_overdue(access, login)) return RK_AGE_EXPIRED;
    return is_before(access, access->stored_until_ms) ? RK_AGE_CURRENT : RK_AGE_UNCONFIRMED;
}

uint64_t rk_access_hold_from(const struct rk_access *access)
{
    /* A node that lags has ended all writes but those of the admin token's file. */
    if (access->is_optional || access->confirmation.is_behind ||
        (!access->options.has_messages && rk_access_is_open(access)))
        return 0;
    uint64_t until_ms = access->confirmation.until_ms;
    if (access->stored_until_ms > until_ms) until_ms = access->stored_until_ms;
    return until_ms != 0 ? until_ms : 1;
}

bool rk_access_is_isolated(const struct rk_access *access)
{
    return access->options.has_messages && access->confirmation.is_isolated;
}

bool rk_access_is_hopeless(const struct rk_access *access)
{
    return access->confirmation.is_hopeless;
}

void rk_access_reject_age(const struct rk_access *access, enum rk_op op,
                          struct rk_reply *reply)
{
    rk_reply_problem(reply, op, RK_EUNAVAILABLE, NULL,
                     "cannot check permissions: node %s %s; retry, or use another node",
                     access->options.config->name,
                     access->confirmation.is_behind ? "lags behind the cluster"
                                                    : "cannot reach a majority");
    reply->retry_after_ms = 1000;
}

bool rk_access_has_lost(const struct rk_access *access, const struct rk_login *login)
{
    return login->who == &access->nobody ||
           login->who->narrowed_refresh == access->refresh_count;
}
