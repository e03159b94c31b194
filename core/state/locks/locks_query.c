#include "state/locks/locks.h"
#include "state/calendar.h"
#include "state/tokens.h"

enum { INFO_WAITERS_MAX = 1000, INFO_HOLDERS_MAX = 1000 };

static bool is_named(const struct rk_hold *hold, const struct rk_request *request)
{
    const struct rk_session *session = hold->grant->owner->session;
    if (request->fence != 0 && hold->grant->fence != request->fence) return false;
    if (rk_grant_is_void(hold->grant)) return false;
    if (request->session.size == 0) return true;
    return session != NULL && rk_slice_is_equal(rk_session_id(session), request->session);
}

/* By this node's opinion: of use at the leader. */
static uint64_t lease_left(const struct rk_grant *grant, uint64_t now)
{
    uint64_t left_ms = UINT64_MAX;
    if (grant->owner->session != NULL)
        left_ms = rk_timer_left(&grant->owner->session->object, now);
    if (rk_timer_is_armed(&grant->object)) {
        uint64_t own_ms = rk_timer_left(&grant->object, now);
        if (own_ms < left_ms) left_ms = own_ms;
    }
    return left_ms;
}

enum rk_status rk_locks_query_check(struct rk_machine *machine,
                                    const struct rk_request *request, uint64_t now,
                                    struct rk_arena *arena, struct rk_reply *reply)
{
    (void)arena;
    const struct rk_lock *lock = rk_lock_find(machine, request->resource);
    struct rk_hold *hold =
        lock != NULL ? rk_hold_first(machine, lock, request->owner) : NULL;
    while (hold != NULL && !is_named(hold, request))
        hold = hold->next;
    reply->held = hold != NULL;
    if (hold == NULL) return RK_OK;
    reply->fence = hold->grant->fence;
    reply->mode = hold->mode;
    reply->lease_ms = lease_left(hold->grant, now);
    return RK_OK;
}

/* Without the nonce, from which the session's ID could be computed. Releases that added no
 * nonce stored the name alone. */
static struct rk_slice session_name(const struct rk_session *session)
{
    struct rk_slice name = rk_slice_of(session->name, session->name_size);
    /* To make space for the nonce, a long name may have been cut within a character. */
    while (name.size > 0 && !rk_slice_is_utf8(name))
        name.size--;
    uint8_t nonce[RK_SESSION_NONCE_DIGITS / 2];
    if (!rk_hex_decode(nonce, sizeof(nonce), name, RK_HEX_LOWER)) return name;
    return rk_slice_from(name, RK_SESSION_NONCE_DIGITS);
}

static enum rk_status list_holders(const struct rk_machine *machine,
                                   const struct rk_lock *lock, uint64_t now,
                                   struct rk_arena *arena, struct rk_reply *reply)
{
    uint32_t max =
        lock->hold_count < INFO_HOLDERS_MAX ? lock->hold_count : INFO_HOLDERS_MAX;
    reply->holders = rk_arena_calloc(arena, max, sizeof(struct rk_holder));
    if (reply->holders == NULL) return RK_ENOMEM;
    rk_list_each (link, &lock->holds) {
        const struct rk_hold *hold = rk_hold_at(link);
        const struct rk_session *session = hold->grant->owner->session;
        if (reply->holder_count == max) break;
        struct rk_holder *holder = &reply->holders[reply->holder_count++];
        *holder = (struct rk_holder){.owner = hold->grant->owner->name,
                                     .session = session != NULL ? rk_session_id(session)
                                                                : RK_SLICE_EMPTY,
                                     .mode = hold->mode,
                                     .fence = hold->grant->fence,
                                     .lease_left_ms = lease_left(hold->grant, now),
                                     .count = hold->grant->count};
        reply->mode = hold->mode;
        holder->granted_at = rk_calendar_timestamp(machine, hold->grant->granted_ms);
        if (session != NULL) holder->session_name = session_name(session);
    }
    return RK_OK;
}

enum rk_status rk_locks_query_info(struct rk_machine *machine,
                                   const struct rk_request *request, uint64_t now,
                                   struct rk_arena *arena, struct rk_reply *reply)
{
    reply->resource = request->resource;
    const struct rk_lock *lock = rk_lock_find(machine, request->resource);
    if (lock == NULL) return RK_OK;
    reply->held = lock->hold_count != 0;
    reply->fence = lock->fence;
    enum rk_status status = list_holders(machine, lock, now, arena, reply);
    if (status != RK_OK) return status;
    uint32_t max =
        lock->place_count < INFO_WAITERS_MAX ? lock->place_count : INFO_WAITERS_MAX;
    reply->waiters = rk_arena_calloc(arena, max, sizeof(struct rk_waiter));
    if (reply->waiters == NULL) return RK_ENOMEM;
    rk_list_each (link, &lock->places) {
        const struct rk_place *place = rk_place_at(link);
        const struct rk_wait *wait = place->wait;
        if (reply->waiter_count == max) break;
        reply->waiters[reply->waiter_count++] =
            (struct rk_waiter){.owner = wait->owner->name,
                               .mode = place->mode,
                               .waited_ms = now > wait->since_ms ? now - wait->since_ms : 0,
                               .priority = wait->priority};
    }
    return RK_OK;
}

struct rk_listed rk_lock_line(const struct rk_lock *lock)
{
    struct rk_list *first = rk_list_first(&lock->holds);
    return (struct rk_listed){.name = rk_lock_name(lock),
                              .mode = first != NULL ? rk_hold_at(first)->mode
                                                    : RK_MODE_EXCLUSIVE,
                              .holder_count = lock->hold_count,
                              .waiter_count = lock->place_count,
                              .fence = lock->fence};
}

/* At least 1, because a response leaves out 0. */
static uint64_t age_ms(uint64_t since_ms, uint64_t now)
{
    return now > since_ms ? now - since_ms : 1;
}

/* Upgrades are at the front. The other waiters follow in the order of their arrival. */
static uint64_t longest_wait_ms(const struct rk_lock *lock, uint64_t now)
{
    uint64_t since_ms = now;
    rk_list_each (link, &lock->places) {
        const struct rk_wait *wait = rk_place_at(link)->wait;
        if (wait->since_ms < since_ms) since_ms = wait->since_ms;
        if (!wait->is_upgrade) break;
    }
    return lock->place_count != 0 ? age_ms(since_ms, now) : 0;
}

void rk_lock_lines_add_ages(const struct rk_machine *machine, uint64_t now,
                            struct rk_reply *reply)
{
    for (uint32_t i = 0; i < reply->listed_count; i++) {
        struct rk_listed *line = &reply->listed[i];
        const struct rk_lock *lock = rk_lock_find(machine, line->name);
        struct rk_list *first = rk_list_first(&lock->holds);
        line->waited_ms = longest_wait_ms(lock, now);
        if (lock->abandoned_at != 0) line->abandoned_ms = age_ms(lock->abandoned_at, now);
        if (first == NULL) continue;
        const struct rk_grant *grant = rk_hold_at(first)->grant;
        line->owner = grant->owner->name;
        line->held_ms = age_ms(grant->granted_ms, now);
        if (lock->hold_count > 1)
            line->newest_ms = age_ms(rk_hold_at(lock->holds.prev)->grant->granted_ms, now);
    }
}

static struct rk_listed line_of(const struct rk_name_node *node)
{
    return rk_lock_line(RK_CONTAINER_CONST(node, struct rk_lock, order));
}

enum rk_status rk_locks_query_list(struct rk_machine *machine,
                                   const struct rk_request *request, uint64_t now,
                                   struct rk_arena *arena, struct rk_reply *reply)
{
    enum rk_status status =
        rk_list_page(reply, request, arena, &machine->locks->names, RK_BATCH_MAX, line_of);
    if (status == RK_OK) rk_lock_lines_add_ages(machine, now, reply);
    return status;
}

static void view_holders(const struct rk_lock *lock, struct rk_lock_view *out, uint32_t max)
{
    rk_list_each (link, &lock->holds) {
        const struct rk_hold *hold = rk_hold_at(link);
        const struct rk_grant *grant = hold->grant;
        if (out->owners_shown == max) break;
        if (out->owners_shown == 0) {
            out->mode = hold->mode;
            out->lease_ms = grant->terms.lease_ms;
            out->granted_ms = grant->granted_ms;
            if (grant->owner->session != NULL)
                out->session = rk_session_id(grant->owner->session);
        }
        out->owners[out->owners_shown++] = grant->owner->name;
    }
}

enum rk_status rk_machine_lock_view(const struct rk_machine *machine, uint64_t id,
                                    uint32_t max, struct rk_arena *arena,
                                    struct rk_lock_view *out)
{
    const struct rk_object *object = rk_object_find(machine, RK_OBJECT_LOCK, id);
    if (object == NULL) return RK_ENOENT;
    const struct rk_lock *lock = RK_CONTAINER_CONST(object, struct rk_lock, object);
    uint32_t owners = lock->hold_count < max ? lock->hold_count : max;
    uint32_t waiters = lock->place_count < max ? lock->place_count : max;
    *out = (struct rk_lock_view){.name = rk_lock_name(lock),
                                 .is_closed = lock->is_closed,
                                 .fence = lock->fence,
                                 .limit = lock->limit,
                                 .holder_count = lock->hold_count,
                                 .waiter_count = lock->place_count};
    out->owners = rk_arena_calloc(arena, owners + 1, sizeof(*out->owners));
    out->waiters = rk_arena_calloc(arena, waiters + 1, sizeof(*out->waiters));
    if (out->owners == NULL || out->waiters == NULL) return RK_ENOMEM;
    view_holders(lock, out, owners);
    rk_list_each (link, &lock->places) {
        if (out->waiters_shown == waiters) break;
        out->waiters[out->waiters_shown++] = rk_place_at(link)->wait->owner->name;
    }
    return RK_OK;
}
