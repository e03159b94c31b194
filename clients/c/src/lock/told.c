/* told.c - events: what a node tells this client without being asked each time.
 *
 * The node that leads the locks is asked to tell, since it knows first, and since one that
 * was cut off from the others would go on saying nothing; the session's keepalives go to
 * the same node. Without events, each lock is checked periodically. */
#include "lock/locks.h"

#include <event2/bufferevent.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "net/envelope.h"

enum { QUESTIONS_MAX = 64 };

/* --- whether a lock is still held ---------------------------------------------------- */

struct question {
    struct rukun_client *client;
    uint64_t fence, epoch;
    bool is_renewal; /* its response also reports how much of max_hold is left */
    char session[80];
    char owner[RK_NAME_MAX + 1], resource[RK_NAME_MAX + 1];
};

static uint64_t period_ms(const struct rukun_client *client)
{
    return client->session_ttl_ms / RK_HOLDS_LOOKS;
}

static void question_done(struct rk_call *call, void *context)
{
    struct question *question = context;
    struct rukun_client *client = question->client;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    if (rk_call_decode(call, &arena, &reply) == RK_OK &&
        (reply.status == RK_OK || reply.status == RK_ENOTOWNER)) {
        struct rk_slice resource = rk_slice_of_string(question->resource);
        bool is_renewed = question->is_renewal && reply.status == RK_OK;
        pthread_mutex_lock(&client->lock);
        rk_holds_answer(&client->locks->holds, resource, question->fence, question->epoch,
                        is_renewed || reply.held);
        if (is_renewed)
            rk_holds_prolong(&client->locks->holds, resource, question->fence, rk_now_ms(),
                             call->started_ms + reply.lease_ms);
        pthread_mutex_unlock(&client->lock);
    }
    client->locks->told.questions--;
    rk_arena_fini(&arena);
    rk_call_free(call);
    rk_free(question);
}

/* Under any fence: that of a lock which was made exclusive is a later one. */
static void ask(struct question *question, uint64_t now)
{
    struct rukun_client *client = question->client;
    struct rk_request request;
    memset(&request, 0, sizeof(request));
    request.op = question->is_renewal ? RK_OP_LOCK_RENEW : RK_OP_LOCK_CHECK;
    request.resource = rk_slice_of_string(question->resource);
    RK_SET(&request, RESOURCE);
    request.owner = rk_slice_of_string(question->owner);
    RK_SET(&request, OWNER);
    if (question->session[0] != '\0') {
        request.session = rk_slice_of_string(question->session);
        RK_SET(&request, SESSION);
    }
    if (!question->is_renewal) request.consistency = RK_CONSISTENCY_LINEARIZABLE;
    request.forward = true;
    struct rk_call *call = NULL;
    if (rk_call_new(&call, client, &request, 0, NULL) != RK_OK) {
        rk_free(question);
        return;
    }
    call->deadline_ms = now + period_ms(client);
    call->done = question_done;
    call->done_context = question;
    client->locks->told.questions++;
    rk_io_queue(call);
}

static bool ask_next(struct rukun_client *client, uint64_t now)
{
    struct question next = {.client = client};
    pthread_mutex_lock(&client->lock);
    const struct rk_hold *hold =
        rk_holds_next(&client->locks->holds, now, now + period_ms(client));
    if (hold != NULL) {
        next.fence = hold->fence;
        next.is_renewal = rk_hold_needs_renewal(hold, now, now + client->session_ttl_ms);
        next.epoch = client->locks->holds.is_live ? client->locks->holds.epoch : 0;
        (void)snprintf(next.session, sizeof(next.session), "%s", hold->session);
        (void)snprintf(next.owner, sizeof(next.owner), "%s", hold->owner);
        (void)snprintf(next.resource, sizeof(next.resource), "%s", hold->resource);
    }
    pthread_mutex_unlock(&client->lock);
    if (hold == NULL) return false;
    struct question *question = rk_memdup(&next, sizeof(next));
    if (question != NULL) ask(question, now);
    return question != NULL;
}

uint64_t rk_told_next(struct rukun_client *client)
{
    uint64_t next = UINT64_MAX;
    if (client->locks->told.questions >= QUESTIONS_MAX) return next;
    pthread_mutex_lock(&client->lock);
    const struct rk_list *first = rk_list_first(&client->locks->holds.due);
    const struct rk_hold *hold =
        first != NULL ? RK_CONTAINER_CONST(first, struct rk_hold, link) : NULL;
    if (hold != NULL && !client->is_closing && hold->due_ms < next) next = hold->due_ms;
    pthread_mutex_unlock(&client->lock);
    return next;
}

/* --- who tells ----------------------------------------------------------------------- */

static void set_live(struct rukun_client *client, bool is_live)
{
    pthread_mutex_lock(&client->lock);
    client->locks->holds.is_live = is_live;
    pthread_mutex_unlock(&client->lock);
}

static struct rk_link *teller(struct rukun_client *client)
{
    const struct rk_node *node = rk_topology_node(client, client->topology->leaders[0]);
    struct rk_link *link = node != NULL ? rk_nodes_find(client, node) : NULL;
    return link != NULL && link->has_events ? link : NULL;
}

/* Locks with a lease of their own are known by their owners' common name. */
static void pack_wish(struct rk_buf *out, const struct rukun_client *client)
{
    const struct rk_told *told = &client->locks->told;
    char owner[sizeof(client->name) + sizeof(client->id) + 1];
    (void)snprintf(owner, sizeof(owner), "%s/%s", client->name, client->id);
    bool has_session = told->session[0] != '\0';
    rk_pack_map(out, 1 + (has_session ? 1 : 0) + told->after_count);
    rk_pack_string(out, "owner");
    rk_pack_string(out, owner);
    if (has_session) {
        rk_pack_string(out, "session");
        rk_pack_string(out, told->session);
    }
    rk_buf_append_slice(out, rk_buf_slice(&told->after));
}

static void forget_place(struct rk_told *told)
{
    rk_buf_reset(&told->after);
    told->after_count = 0;
}

static void leave(struct rukun_client *client)
{
    struct rk_link *link = client->locks->told.link;
    client->locks->told.link = NULL;
    set_live(client, false);
    if (link == NULL || link->state != RK_LINK_READY) return;
    struct rk_buf out;
    rk_buf_init(&out);
    rk_envelope_notification(&out, "events");
    rk_pack_map(&out, 0);
    if (rk_buf_check(&out) == RK_OK) rk_link_write(link, out.data, out.size);
    rk_buf_fini(&out);
}

static void begin(struct rukun_client *client, struct rk_link *link, const char *session)
{
    struct rk_told *told = &client->locks->told;
    /* Of another session nothing was told before: where it stood says nothing. */
    if (strcmp(told->session, session) != 0) forget_place(told);
    (void)snprintf(told->session, sizeof(told->session), "%s", session);
    struct rk_buf out;
    rk_buf_init(&out);
    rk_envelope_request(&out, RK_RPC_EVENTS, "events");
    pack_wish(&out, client);
    if (rk_buf_check(&out) == RK_OK && rk_link_write(link, out.data, out.size))
        told->link = link;
    rk_buf_fini(&out);
}

void rk_told_tick(struct rukun_client *client, uint64_t now)
{
    char session[sizeof(client->session->id)] = "";
    pthread_mutex_lock(&client->lock);
    if (client->session->state == RK_SESSION_OPEN) {
        client->locks->is_locking = true; /* before the first grant */
        memcpy(session, client->session->id, sizeof(session));
    }
    bool is_locking = client->locks->is_locking && !client->is_closing;
    pthread_mutex_unlock(&client->lock);
    if (!is_locking) return;
    /* After its end there is nothing else to tell until there is another one. */
    if (session[0] == '\0') memcpy(session, client->locks->told.session, sizeof(session));
    struct rk_link *link = teller(client);
    bool is_same = strcmp(client->locks->told.session, session) == 0;
    if (client->locks->told.link != NULL && (client->locks->told.link != link || !is_same))
        leave(client);
    if (link != NULL && client->locks->told.link == NULL) begin(client, link, session);
    while (client->locks->told.questions < QUESTIONS_MAX && ask_next(client, now)) {
    }
}

void rk_told_closed(struct rk_link *link)
{
    struct rukun_client *client = link->client;
    if (client->locks->told.link != link) return;
    client->locks->told.link = NULL;
    set_live(client, false);
}

void rk_told_reset(struct rukun_client *client)
{
    forget_place(&client->locks->told);
    pthread_mutex_lock(&client->lock);
    rk_holds_drop_all(&client->locks->holds);
    pthread_mutex_unlock(&client->lock);
}

/* --- what is told -------------------------------------------------------------------- */

/* The next node goes on from there. */
static void note_place(struct rk_told *told, const msgpack_object *event)
{
    struct rk_slice position;
    uint64_t ordinal;
    if (!rk_unpack_text(&position, rk_unpack_find(event, "position"))) return;
    forget_place(told);
    rk_pack_string(&told->after, "position");
    rk_pack_text(&told->after, position);
    told->after_count = 1;
    if (rk_unpack_uint(&ordinal, rk_unpack_find(event, "ordinal"))) {
        rk_pack_string(&told->after, "ordinal");
        rk_pack_uint(&told->after, ordinal);
        told->after_count = 2;
    }
    if (rk_buf_check(&told->after) != RK_OK) forget_place(told);
}

void rk_told_answer(struct rk_link *link, bool is_problem, const msgpack_object *body)
{
    struct rukun_client *client = link->client;
    if (client->locks->told.link != link) return; /* another one tells by now */
    if (is_problem) {
        link->has_events = false; /* until the next connection */
        client->locks->told.link = NULL;
        return;
    }
    note_place(&client->locks->told, body);
    pthread_mutex_lock(&client->lock);
    if (rk_unpack_is_true_at(body, "gap"))
        rk_holds_gap(&client->locks->holds, rk_unpack_uint_at(body, "fence"));
    client->locks->holds.is_live = true;
    pthread_mutex_unlock(&client->lock);
}

void rk_told_event(struct rk_link *link, const msgpack_object *event)
{
    struct rukun_client *client = link->client;
    struct rk_slice kind = rk_unpack_text_at(event, "kind");
    if (rk_slice_is_equal(kind, RK_SLICE_LITERAL("session.ended")))
        rk_session_ended(client, rk_unpack_text_at(event, "session"));
    pthread_mutex_lock(&client->lock);
    if (rk_slice_is_equal(kind, RK_SLICE_LITERAL("lock.lost")))
        rk_holds_lose(&client->locks->holds, rk_unpack_text_at(event, "resource"),
                      rk_unpack_text_at(event, "owner"),
                      rk_unpack_text_at(event, "session"),
                      rk_unpack_uint_at(event, "fence"));
    else if (rk_slice_is_equal(kind, RK_SLICE_LITERAL("gap")))
        rk_holds_gap(&client->locks->holds, rk_unpack_uint_at(event, "fence"));
    pthread_mutex_unlock(&client->lock);
    if (client->locks->told.link == link) note_place(&client->locks->told, event);
}
