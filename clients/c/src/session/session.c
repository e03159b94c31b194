/* session.c - the one session of a client, opened with its first lock and kept alive by
 * the I/O thread. The client's own lease ends at send time + ttl - the drift bound. */
#include "session/session.h"

#include <stdio.h>
#include <string.h>

/* Fails the calls that wait for the session as session.open has failed. After an outage,
 * they keep waiting until their own deadlines. */
static void refuse_waiting(struct rk_call *opened)
{
    struct rukun_client *client = opened->client;
    rk_list_each_safe (at, &client->calls->queued) {
        struct rk_call *call = RK_CONTAINER(at, struct rk_call, link);
        if (call->session == NULL || call->session[0] != '\0') continue;
        if (opened->status == RK_EAUTH && rk_route_awaits_token(call, opened->text))
            continue;
        if (rk_status_is_outage(opened->status)) {
            call->last_status = opened->last_status;
            memcpy(call->last_text, opened->last_text, sizeof(call->last_text));
        } else if (opened->status == RK_OK) {
            rk_io_answer(call, true, rk_buf_slice(&opened->body));
        } else {
            rk_io_finish(call, opened->status, opened->text);
        }
    }
}

/* (lock) */
static void lose(struct rukun_client *client)
{
    client->session->state = RK_SESSION_LOST;
    client->session->number++;
    client->session->safe_until_ms = 0;
}

/* (lock) Also closes the session in the cluster. */
static void end(struct rukun_client *client)
{
    memcpy(client->session->ended_id, client->session->id,
           sizeof(client->session->ended_id));
    lose(client);
}

static void opened_done(struct rk_call *call, void *context)
{
    struct rukun_client *client = context;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    enum rk_status status = rk_call_decode(call, &arena, &reply);
    bool is_open = status == RK_OK && reply.status == RK_OK &&
                   reply.session.size < sizeof(client->session->id);
    pthread_mutex_lock(&client->lock);
    client->session->state = RK_SESSION_NONE;
    if (is_open) {
        memcpy(client->session->id, reply.session.data, reply.session.size);
        client->session->id[reply.session.size] = '\0';
        client->session->number++;
        client->session->ttl_ms = reply.ttl_ms;
        /* Counted from the first attempt: a retry is answered from the first one's record.
         */
        client->session->safe_until_ms = call->started_ms + rk_lease_safe_ms(reply.ttl_ms);
        client->session->state = RK_SESSION_OPEN;
        client->session->keepalive_ms = call->started_ms + reply.ttl_ms / 3;
        /* After an outage, too little of the lease may be left to renew it in time. */
        if (rk_now_ms() > call->started_ms + reply.ttl_ms / 2) end(client);
    }
    pthread_mutex_unlock(&client->lock);
    if (!is_open) {
        if (call->status == RK_OK && !call->is_problem) {
            call->status = RK_EPROTO;
            (void)snprintf(call->text, sizeof(call->text),
                           "the node's response has no session ID");
        }
        refuse_waiting(call);
    }
    rk_arena_fini(&arena);
    rk_call_free(call);
}

static enum rk_status open_session(struct rukun_client *client)
{
    struct rk_request request;
    memset(&request, 0, sizeof(request));
    request.op = RK_OP_SESSION_OPEN;
    request.ttl_ms = client->session_ttl_ms;
    RK_SET(&request, TTL_MS);
    request.name = rk_slice_of_string(client->session_name);
    RK_SET(&request, NAME);
    request.forward = true;
    return rk_call_background(client, &request, opened_done, client);
}

/* (lock) Ends a session whose lease is over by this clock. Whoever looks first decides, for
 * good: a lock that was once reported lost never comes back, whatever answer arrives. */
static void expire(struct rukun_client *client, uint64_t now)
{
    if (client->session->state != RK_SESSION_OPEN || now < client->session->safe_until_ms)
        return;
    end(client);
}

/* (lock) Whether the cluster may still have the previous session. A waiter that starts
 * again must not queue behind its own earlier grant, which would be reported as a deadlock.
 */
static bool awaits_close(struct rk_call *call)
{
    const struct rk_session *session = call->client->session;
    if (session->closing == NULL) return session->ended_id[0] != '\0';
    call->last_status = session->closing->last_status;
    memcpy(call->last_text, session->closing->last_text, sizeof(call->last_text));
    return true;
}

bool rk_session_give(struct rk_call *call)
{
    struct rukun_client *client = call->client;
    if (call->session[0] != '\0') return true;
    pthread_mutex_lock(&client->lock);
    expire(client, rk_now_ms());
    bool is_open = client->session->state == RK_SESSION_OPEN;
    bool is_closing = client->is_closing;
    bool is_wanted =
        !is_open && client->session->state != RK_SESSION_OPENING && !awaits_close(call);
    if (is_open) {
        memcpy(call->session, client->session->id, sizeof(client->session->id));
        *call->session_number = client->session->number;
    } else if (is_wanted && !is_closing) {
        client->session->state = RK_SESSION_OPENING;
    }
    pthread_mutex_unlock(&client->lock);
    if (is_closing) {
        rk_io_finish(call, RK_ECLOSED, "client is closed");
        return false;
    }
    if (!is_wanted || open_session(client) == RK_OK) return is_open;
    pthread_mutex_lock(&client->lock);
    client->session->state = RK_SESSION_NONE;
    pthread_mutex_unlock(&client->lock);
    rk_io_finish(call, RK_ENOMEM, "out of memory");
    return false;
}

uint64_t rk_session_left_ms(struct rukun_client *client, uint64_t number)
{
    pthread_mutex_lock(&client->lock);
    uint64_t now = rk_now_ms();
    expire(client, now);
    bool is_same =
        client->session->state == RK_SESSION_OPEN && client->session->number == number;
    uint64_t left_ms = is_same ? client->session->safe_until_ms - now : 0;
    pthread_mutex_unlock(&client->lock);
    return left_ms;
}

void rk_session_lose(struct rukun_client *client, uint64_t number)
{
    pthread_mutex_lock(&client->lock);
    if (client->session->state == RK_SESSION_OPEN && client->session->number == number)
        lose(client);
    pthread_mutex_unlock(&client->lock);
}

void rk_session_ended(struct rukun_client *client, struct rk_slice id)
{
    pthread_mutex_lock(&client->lock);
    if (client->session->state == RK_SESSION_OPEN &&
        rk_slice_is_equal(id, rk_slice_of_string(client->session->id)))
        lose(client);
    pthread_mutex_unlock(&client->lock);
}

static struct rk_request session_request(enum rk_op op, const char *id)
{
    struct rk_request request;
    memset(&request, 0, sizeof(request));
    request.op = op;
    request.session = rk_slice_of_string(id);
    RK_SET(&request, SESSION);
    request.forward = true;
    return request;
}

static void closed_done(struct rk_call *call, void *context)
{
    struct rk_session *session = context;
    session->closing = NULL;
    rk_call_free(call);
}

/* The cluster restarts the TTL after an outage, so the locks would stay held until then. */
static void close_session(struct rukun_client *client, const char *id)
{
    struct rk_request request = session_request(RK_OP_SESSION_CLOSE, id);
    struct rk_call *call = NULL;
    if (rk_call_new(&call, client, &request, 0, NULL) != RK_OK) return;
    client->session->closing = call;
    rk_call_start_persistent(call, closed_done, client->session);
}

static void keepalive_done(struct rk_call *call, void *context)
{
    struct rukun_client *client = context;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    enum rk_status status = rk_call_decode(call, &arena, &reply);
    if (status == RK_OK) status = reply.status;
    pthread_mutex_lock(&client->lock);
    client->session->is_keepalive_under_way = false;
    expire(client, rk_now_ms());
    if (client->session->state == RK_SESSION_OPEN &&
        client->session->number == client->session->keepalive_number) {
        uint64_t ttl_ms = client->session->ttl_ms;
        if (status == RK_OK) {
            uint64_t until = call->sent_ms + rk_lease_safe_ms(ttl_ms);
            if (until > client->session->safe_until_ms)
                client->session->safe_until_ms = until;
            client->session->keepalive_ms = call->sent_ms + ttl_ms / 3;
            rk_holds_keep(client->session->holds, rk_slice_of_string(client->session->id),
                          &reply);
        } else if (status == RK_ESESSION) {
            lose(client);
        } else {
            client->session->keepalive_ms = rk_now_ms() + RK_RETRY_FIRST_MS * 5;
        }
    }
    pthread_mutex_unlock(&client->lock);
    rk_arena_fini(&arena);
    rk_call_free(call);
}

void rk_session_tick(struct rukun_client *client, uint64_t now)
{
    char id[sizeof(client->session->id)];
    char ended_id[sizeof(client->session->ended_id)];
    pthread_mutex_lock(&client->lock);
    expire(client, now);
    bool is_due = client->session->state == RK_SESSION_OPEN &&
                  !client->session->is_keepalive_under_way && !client->is_closing &&
                  now >= client->session->keepalive_ms;
    memcpy(id, client->session->id, sizeof(id));
    memcpy(ended_id, client->session->ended_id, sizeof(ended_id));
    client->session->ended_id[0] = '\0';
    uint64_t deadline_ms = client->session->ttl_ms / 3;
    if (is_due) {
        client->session->is_keepalive_under_way = true;
        client->session->keepalive_number = client->session->number;
    }
    pthread_mutex_unlock(&client->lock);
    if (ended_id[0] != '\0') close_session(client, ended_id);
    if (!is_due) return;
    struct rk_request request = session_request(RK_OP_SESSION_KEEPALIVE, id);
    struct rk_call *call = NULL;
    if (rk_call_new(&call, client, &request, 0, NULL) != RK_OK) {
        pthread_mutex_lock(&client->lock);
        client->session->is_keepalive_under_way = false;
        client->session->keepalive_ms = now + RK_RETRY_MAX_MS;
        pthread_mutex_unlock(&client->lock);
        return;
    }
    call->deadline_ms = now + deadline_ms;
    call->done = keepalive_done;
    call->done_context = client;
    rk_io_queue(call);
}

uint64_t rk_session_next(struct rukun_client *client)
{
    uint64_t next = UINT64_MAX;
    pthread_mutex_lock(&client->lock);
    if (client->session->ended_id[0] != '\0') next = 0;
    if (client->session->state == RK_SESSION_OPEN) {
        next = client->session->safe_until_ms;
        if (!client->session->is_keepalive_under_way &&
            client->session->keepalive_ms < next)
            next = client->session->keepalive_ms;
    }
    pthread_mutex_unlock(&client->lock);
    return next;
}

void rk_session_close(struct rukun_client *client)
{
    rk_session_tick(client, rk_now_ms()); /* one that ran out is closed, too */
    char id[sizeof(client->session->id)];
    pthread_mutex_lock(&client->lock);
    bool is_open = client->session->state == RK_SESSION_OPEN;
    memcpy(id, client->session->id, sizeof(id));
    if (is_open) lose(client);
    pthread_mutex_unlock(&client->lock);
    if (is_open) close_session(client, id);
}
