#include "state/locks/sessions.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/hash.h"
#include "state/kernel/owners.h"
#include "state/kernel/timers.h"
#include "state/locks/locks.h"

#include <stdlib.h>

enum {
    SESSION_BYTES = 256, /* logical, beside the name */
    SALT_DIGITS = 12,
    SALT_DIGITS_BEFORE = 6, /* before machine version 4 */
    TTL_DEFAULT_MS = 10000,
    LOCKS_SHOWN_MAX = 16384, /* in the response to a keepalive */
};

struct rk_session *rk_session_find(const struct rk_machine *machine, struct rk_slice id)
{
    struct rk_map_node *node = rk_map_find(&machine->locks->sessions, id);
    return node != NULL ? RK_CONTAINER(node, struct rk_session, node) : NULL;
}

/* Digits of Crockford's base 32, in lower case. Object ids are unique within a history;
 * the salt tells histories apart, so that an old id does not name a new session. Whoever
 * says the id of a session may end it: nodes put something into its name that nobody else
 * knows, and from machine version 4 on that is the salt. */
static size_t print_id(char *out, const struct rk_machine *machine, uint64_t id,
                       struct rk_slice name)
{
    bool is_secret = machine->version >= 4;
    int digit_count = is_secret ? SALT_DIGITS : SALT_DIGITS_BEFORE;
    static const char digits[] = "0123456789abcdefghjkmnpqrstvwxyz";
    size_t size = 0;
    out[size++] = 's';
    int shift = 60;
    while (shift > 0 && (id >> shift) == 0)
        shift -= 5;
    for (; shift >= 0; shift -= 5)
        out[size++] = digits[(id >> shift) & 31];
    out[size++] = '-';
    uint64_t salt = rk_hash_mix(rk_hash_mix(0, machine->history), id);
    if (is_secret) salt = rk_hash_seeded(name, salt);
    for (int i = 0; i < digit_count; i++)
        out[size++] = digits[(salt >> (5 * i)) & 31];
    out[size] = '\0';
    return size;
}

static struct rk_session *make_session(struct rk_slice name, uint64_t ttl_ms)
{
    struct rk_session *session = rk_calloc(1, sizeof(*session) + name.size);
    if (session == NULL) return NULL;
    rk_list_init(&session->grants);
    rk_list_init(&session->waits);
    session->ttl_ms = ttl_ms;
    session->name_size = (uint32_t)name.size;
    if (name.size != 0) memcpy(session->name, name.data, name.size);
    return session;
}

/* The object is entered and its id text is printed. */
static enum rk_status index_session(struct rk_machine *machine, struct rk_session *session,
                                    size_t id_size, struct rk_slice owner)
{
    enum rk_status status = rk_payer_retain(&session->owner, machine, owner);
    if (status != RK_OK) return status;
    session->node.key = rk_slice_of(session->id, id_size);
    session->order.name = session->node.key;
    rk_object_count(machine, &session->object, SESSION_BYTES + session->name_size);
    rk_payer_charge(session->owner, RK_HOLDS_SESSIONS, session->object.bytes);
    if (session->is_over) return RK_OK;
    status = rk_map_insert(&machine->locks->sessions, &session->node);
    if (status == RK_OK) rk_names_insert(&machine->locks->session_names, &session->order);
    return status;
}

static void unindex_session(struct rk_machine *machine, struct rk_session *session)
{
    rk_names_remove(&machine->locks->session_names, &session->order);
    rk_map_remove(&machine->locks->sessions, &session->node);
}

static enum rk_status apply_open(struct rk_machine *machine, struct rk_apply *apply)
{
    uint64_t ttl_ms = apply->request->ttl_ms;
    struct rk_session *session =
        make_session(apply->request->name, ttl_ms != 0 ? ttl_ms : TTL_DEFAULT_MS);
    if (session == NULL) return RK_ENOMEM;
    if (rk_object_enter(machine, &session->object, RK_OBJECT_SESSION, 0) != RK_OK) {
        rk_free(session);
        return RK_ENOMEM;
    }
    size_t id_size =
        print_id(session->id, machine, session->object.id, apply->request->name);
    enum rk_status status =
        index_session(machine, session, id_size, rk_apply_owner(machine, apply));
    if (status != RK_OK) return status;
    rk_timer_start(machine, &session->object, apply->now, session->ttl_ms);
    apply->reply->session = rk_session_id(session);
    apply->reply->ttl_ms = session->ttl_ms;
    return RK_OK;
}

enum rk_status rk_session_end(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_session *session, bool is_expired)
{
    enum rk_status status = rk_object_touch(machine, &session->object);
    if (status != RK_OK) return status;
    if (!session->is_over) {
        unindex_session(machine, session);
        session->is_over = true;
        session->is_expired = is_expired;
    }
    status = rk_locks_end_session(machine, apply, session);
    if (status != RK_OK) return status;
    if (session->grant_count != 0 || session->wait_count != 0) {
        rk_timer_start(machine, &session->object, apply->now, 0);
        return rk_locks_settle(machine, apply);
    }
    struct rk_event event = {.kind = RK_EVENT_SESSION_ENDED,
                             .session = rk_session_id(session)};
    rk_event_emit(apply, &event);
    rk_payer_charge(session->owner, RK_HOLDS_SESSIONS, -(uint64_t)session->object.bytes);
    rk_payer_release(machine, session->owner);
    rk_object_leave(machine, &session->object);
    rk_free(session);
    return rk_locks_settle(machine, apply);
}

static enum rk_status apply_close(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_session *session = rk_session_find(machine, apply->request->session);
    if (session == NULL) return rk_refuse(apply->reply, RK_ERROR(NO_SESSION));
    apply->reply->closed = true;
    return rk_session_end(machine, apply, session, false);
}

static enum rk_status session_due(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_object *object)
{
    return rk_session_end(machine, apply, RK_CONTAINER(object, struct rk_session, object),
                          true);
}

enum rk_status rk_session_renew(struct rk_machine *machine, struct rk_session *session,
                                uint64_t now)
{
    enum rk_status status = rk_object_touch(machine, &session->object);
    if (status != RK_OK) return status;
    rk_timer_start(machine, &session->object, now, session->ttl_ms);
    return RK_OK;
}

enum rk_status rk_machine_keepalive(struct rk_machine *machine, struct rk_slice id,
                                    uint64_t now, uint64_t *ttl_ms)
{
    struct rk_session *session = rk_session_find(machine, id);
    if (session == NULL) return RK_ESESSION;
    *ttl_ms = session->ttl_ms;
    return rk_timer_prolong(machine, &session->object, now, session->ttl_ms) ? RK_OK
                                                                             : RK_EBUSY;
}

static int by_fence(const void *a, const void *b)
{
    uint64_t left = ((const struct rk_result *)a)->version;
    uint64_t right = ((const struct rk_result *)b)->version;
    return left < right ? -1 : left > right;
}

enum rk_status rk_machine_session_locks(const struct rk_machine *machine,
                                        struct rk_slice id, struct rk_arena *arena,
                                        struct rk_reply *reply)
{
    const struct rk_session *session = rk_session_find(machine, id);
    RK_ASSERT(session != NULL);
    struct rk_result *lines =
        rk_arena_calloc(arena, 2 * (size_t)session->grant_count + 1, sizeof(*lines));
    if (lines == NULL) return RK_ENOMEM;
    uint32_t count = 0;
    rk_list_each (link, &session->grants) {
        const struct rk_grant *grant = RK_CONTAINER(link, struct rk_grant, session_link);
        if (rk_grant_is_void(grant)) continue;
        /* The response with the new token may itself wait for the store. */
        if (grant->former_fence != 0) lines[count++].version = grant->former_fence;
        lines[count++].version = grant->fence;
    }
    qsort(lines, count, sizeof(*lines), by_fence);
    bool is_cut = count > LOCKS_SHOWN_MAX;
    reply->results = lines;
    reply->result_count = is_cut ? LOCKS_SHOWN_MAX : count;
    reply->fence = is_cut ? lines[LOCKS_SHOWN_MAX].version - 1 : machine->fence;
    return RK_OK;
}

static struct rk_listed line_of(const struct rk_name_node *node)
{
    const struct rk_session *session = RK_CONTAINER_CONST(node, struct rk_session, order);
    return (struct rk_listed){.name = rk_session_id(session),
                              .ttl_ms = session->ttl_ms,
                              .holder_count = session->grant_count,
                              .waiter_count = session->wait_count};
}

static enum rk_status query_list(struct rk_machine *machine,
                                 const struct rk_request *request, uint64_t now,
                                 struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    return rk_list_page(reply, request, arena, &machine->locks->session_names, RK_BATCH_MAX,
                        line_of);
}

static void encode_session(const struct rk_machine *machine, const struct rk_object *object,
                           struct rk_buf *out)
{
    (void)machine;
    const struct rk_session *session =
        RK_CONTAINER_CONST(object, struct rk_session, object);
    rk_buf_blob(out, rk_session_id(session));
    rk_buf_varint(out, session->ttl_ms);
    rk_buf_blob(out, rk_slice_of(session->name, session->name_size));
    struct rk_slice owner = rk_payer_name(session->owner);
    if (session->is_over || owner.size != 0)
        rk_buf_u8(out, session->is_over + session->is_expired);
    if (owner.size != 0) rk_buf_blob(out, owner);
}

static enum rk_status restore_session(struct rk_machine *machine, struct rk_reader *body,
                                      uint64_t id, struct rk_object **out)
{
    struct rk_slice text = rk_read_blob(body);
    uint64_t ttl_ms = rk_read_varint(body);
    struct rk_slice name = rk_read_blob(body);
    bool has_state = rk_reader_left(body) > 0; /* since version 4 */
    uint8_t how = has_state ? rk_read_u8(body) : 0;
    bool is_over = how != 0;
    bool has_owner = rk_reader_left(body) > 0; /* since version 11 */
    struct rk_slice owner = has_owner ? rk_read_blob(body) : RK_SLICE_EMPTY;
    if (body->is_failed || how > 2 || has_state != (is_over || has_owner) ||
        has_owner != (owner.size != 0) || text.size == 0 ||
        text.size >= RK_SESSION_ID_MAX || name.size > RK_NAME_MAX ||
        rk_session_find(machine, text) != NULL)
        return RK_EPROTO;
    struct rk_session *session = make_session(name, ttl_ms);
    if (session == NULL) return RK_ENOMEM;
    memcpy(session->id, text.data, text.size);
    session->is_over = is_over;
    session->is_expired = how == 2;
    if (rk_object_enter(machine, &session->object, RK_OBJECT_SESSION, id) != RK_OK) {
        rk_free(session);
        return RK_ENOMEM;
    }
    *out = &session->object;
    return index_session(machine, session, text.size, owner);
}

static uint64_t session_ttl_ms(const struct rk_object *object)
{
    return RK_CONTAINER_CONST(object, struct rk_session, object)->ttl_ms;
}

const struct rk_op_handler rk_session_handlers[] = {
    {RK_OP_SESSION_OPEN, apply_open, NULL},
    {RK_OP_SESSION_CLOSE, apply_close, NULL},
    {RK_OP_SESSION_LIST, NULL, query_list},
    {RK_OP_NONE, NULL, NULL},
};

const struct rk_object_class rk_session_classes[] = {
    {RK_OBJECT_SESSION, "session", encode_session, restore_session, .due = session_due,
     .ttl_ms = session_ttl_ms, .relocate = rk_session_relocate},
    {0},
};
