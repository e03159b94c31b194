/* route.c - which node gets a call: straight to the group's leader, a hint followed, the
 * cluster asked again when in doubt, and other nodes to forward when the leader cannot be
 * reached from here. */
#include "internal.h"

#include <stdio.h>
#include <string.h>

void rk_route_want_refresh(struct rukun_client *client, uint64_t at_ms)
{
    if (at_ms < client->refresh_ms) client->refresh_ms = at_ms;
}

static void connect_known(struct rukun_client *client, uint64_t now)
{
    for (uint32_t i = 0; i < client->link_count; i++)
        if (client->links[i]->is_known) rk_link_connect(client->links[i], now);
}

/* A node that is cut off from its peers still responds, but never names the new leader. The
 * client must therefore be able to ask nodes that it has not used so far. */
static void seek_leader(struct rukun_client *client, uint64_t now, uint64_t refresh_ms)
{
    connect_known(client, now);
    rk_route_want_refresh(client, refresh_ms);
}

/* Full jitter (Brooker, "Exponential backoff and jitter"). */
static uint64_t backoff(struct rk_call *call)
{
    uint32_t step = call->attempts < 6 ? call->attempts : 6;
    uint64_t span = (uint64_t)RK_RETRY_FIRST_MS << step;
    if (span > RK_RETRY_MAX_MS) span = RK_RETRY_MAX_MS;
    return 1 + rk_random_below(&call->client->random, span);
}

void rk_route_retry(struct rk_call *call, bool is_at_once)
{
    call->retry_ms = is_at_once ? 0 : rk_now_ms() + backoff(call);
    rk_io_queue(call);
}

static void note_refusal(struct rk_call *call, const struct rk_reply *reply)
{
    call->last_status = reply->status;
    (void)snprintf(call->last_text, sizeof(call->last_text), "%.40s%s%.170s",
                   call->last_node, call->last_node[0] != '\0' ? ": " : "",
                   reply->text[0] != '\0' ? reply->text : rk_status_text(reply->status));
}

/* Makes the next attempt a new request, so that the cluster does not repeat its response.
 * The earlier attempts must have had no effect. Returns false if the caller has given up.
 */
static bool renumber(struct rk_call *call)
{
    struct rukun_client *client = call->client;
    pthread_mutex_lock(&client->lock);
    if (call->is_abandoned) {
        pthread_mutex_unlock(&client->lock);
        return false;
    }
    rk_call_number(call);
    pthread_mutex_unlock(&client->lock);
    return true;
}

/* Whether a node cancelled this wait because a connection closed. It granted nothing. */
static bool is_broken_wait(const struct rk_call *call)
{
    bool can_wait = call->op == RK_OP_LOCK_ACQUIRE || call->op == RK_OP_QUEUE_CONSUME;
    return can_wait && call->attempts >= 2;
}

bool rk_route_is_held_back(const struct rk_call *call)
{
    return call->is_write && !call->is_resumable && call->last_status == RK_EBUSY &&
           call->unsure_count == 0;
}

/* An attempt that is in flight at the deadline would make the outcome unknown. The last
 * attempt is therefore sent early enough for its response to arrive. */
static void retry_busy(struct rk_call *call, struct rk_slice body, uint64_t now)
{
    if (!rk_route_is_held_back(call)) {
        rk_route_retry(call, false);
        return;
    }
    uint64_t margin = (call->deadline_ms - call->started_ms) / 4;
    if (margin > RK_RETRY_MAX_MS) margin = RK_RETRY_MAX_MS;
    margin += 2 * (now - call->sent_ms);
    if (now + margin >= call->deadline_ms || !renumber(call)) {
        rk_io_answer(call, true, body);
        return;
    }
    uint64_t last_ms = call->deadline_ms - margin;
    uint64_t due_ms = now + backoff(call);
    call->retry_ms = due_ms < last_ms ? due_ms : last_ms;
    rk_io_queue(call);
}

void rk_route_problem(struct rk_call *call, struct rk_slice body)
{
    struct rukun_client *client = call->client;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    memset(&reply, 0, sizeof(reply));
    enum rk_status status = rk_reply_from_msgpack(&reply, call->op, true, body, &arena);
    if (status != RK_OK) {
        rk_io_finish(call, RK_EPROTO, "cannot decode the node's response");
        rk_arena_fini(&arena);
        return;
    }
    if (reply.outcome != RK_OUTCOME_UNKNOWN && reply.status != RK_EUNKNOWN)
        call->unsure_count--;
    if (rk_fail_drop_reason(call, &reply)) {
        rk_route_retry(call, true);
        rk_arena_fini(&arena);
        return;
    }
    uint64_t now = rk_now_ms();
    switch (reply.status) {
    case RK_ENOTLEADER: {
        note_refusal(call, &reply);
        bool is_news = rk_topology_hint(client, call->group, reply.leader);
        if (!is_news) seek_leader(client, now, now + RK_REFRESH_MS / 2);
        rk_route_retry(call, is_news);
        break;
    }
    case RK_EUNAVAILABLE:
    case RK_EDROPPED:
    case RK_EUNKNOWN:
        note_refusal(call, &reply);
        seek_leader(client, now, now);
        rk_route_retry(call, false);
        break;
    case RK_EBUSY:
        note_refusal(call, &reply);
        retry_busy(call, body, now);
        break;
    case RK_ECANCELLED:
        if (is_broken_wait(call) && renumber(call)) {
            rk_route_retry(call, false);
            break;
        }
        rk_io_answer(call, true, body);
        break;
    default: rk_io_answer(call, true, body); break;
    }
    rk_arena_fini(&arena);
}

bool rk_route_denial(struct rk_call *call, struct rk_slice body)
{
    if (call->denied_until_ms == 0) return false;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply = {0};
    enum rk_status status = rk_reply_from_msgpack(&reply, call->op, false, body, &arena);
    rk_arena_fini(&arena);
    uint64_t due_ms = rk_now_ms() + reply.retry_after_ms;
    if (status != RK_OK || reply.granted || due_ms >= call->denied_until_ms) return false;
    /* The next attempt is a new request, or the leader would repeat the denial. */
    pthread_mutex_lock(&call->client->lock);
    rk_call_number(call);
    pthread_mutex_unlock(&call->client->lock);
    call->was_sent = false;
    call->unsure_count = call->attempts = 0;
    /* The jitter keeps the same waiter from always winning. */
    call->retry_ms = due_ms + backoff(call);
    rk_io_queue(call);
    return true;
}

void rk_route_end_all(struct rukun_client *client, const char *why)
{
    rk_list_each_safe (at, &client->queued) {
        struct rk_call *call = RK_CONTAINER(at, struct rk_call, link);
        bool is_unknown = call->was_sent && call->is_write;
        rk_io_finish(call, is_unknown ? RK_EUNKNOWN : RK_EAUTH, why);
    }
}

static bool is_removed(const struct rk_link *link)
{
    return link->node[0] != '\0' && rk_topology_node(link->client, link->node) == NULL;
}

static struct rk_link *any_ready(struct rukun_client *client, const struct rk_link *but)
{
    struct rk_link *removed = NULL;
    for (uint32_t i = 0; i < client->link_count; i++) {
        struct rk_link *link = client->links[(client->asked + i) % client->link_count];
        if (link == but || link->is_second || link->state != RK_LINK_READY) continue;
        if (!is_removed(link)) return link;
        removed = link;
    }
    return removed;
}

/* The link to the node that the call can go to now; NULL: later. */
static struct rk_link *pick_node(struct rk_call *call, uint64_t now, bool *may_forward)
{
    struct rukun_client *client = call->client;
    *may_forward = false;
    if (client->topology.group_count == 0) return NULL;
    if (call->group == UINT32_MAX) {
        *may_forward = client->is_forwarding;
        return any_ready(client, NULL);
    }
    const char *leader =
        call->group < RK_GROUPS_MAX ? client->topology.leaders[call->group] : "";
    const struct rk_node *node = rk_topology_node(client, leader);
    if (node == NULL) {
        seek_leader(client, now, now + RK_REFRESH_MS);
        return NULL;
    }
    struct rk_link *link = rk_link_of(client, node->rpc);
    if (link == NULL) return NULL;
    if (link->state == RK_LINK_READY) return link;
    rk_link_connect(link, now);
    rk_route_want_refresh(client, now + RK_REFRESH_MS);
    /* The others see the leader and this client does not: a broken path, so forward. */
    if (client->is_forwarding && link->down_ms != 0 && node->is_up &&
        now - link->down_ms > RK_UNREACHABLE_MS) {
        *may_forward = true;
        return any_ready(client, link);
    }
    return NULL;
}

/* What takes long to send, or may be too much for the node and end the connection, goes
 * beside what keeps the session alive. */
static struct rk_link *pick_large(struct rk_link *link, uint64_t now)
{
    struct rk_link *large = rk_link_second(link, &link->large);
    if (large == NULL || large->failures > 2) return link;
    if (large->state == RK_LINK_READY) return large;
    rk_link_connect(large, now);
    return NULL;
}

/* So do calls that wait, where there are many. */
static struct rk_link *pick_waiting(struct rk_link *link, uint64_t now)
{
    struct rk_link *first = link;
    if (link->wait_count < RK_WAITS_FIRST) return link;
    for (;;) {
        link = rk_link_second(link, &link->waits);
        if (link == NULL || link->failures > 2) return first;
        if (link->state != RK_LINK_READY) break;
        if (link->wait_count < RK_WAITS_MAX) return link;
    }
    rk_link_connect(link, now);
    return NULL;
}

static struct rk_link *pick(struct rk_call *call, uint64_t now, bool *may_forward)
{
    struct rk_link *link = pick_node(call, now, may_forward);
    if (link == NULL) return NULL;
    if (call->fields.size >= RK_CALL_LARGE) return pick_large(link, now);
    return call->is_wait ? pick_waiting(link, now) : link;
}

void rk_route_pump(struct rukun_client *client, uint64_t now)
{
    if (rk_list_is_empty(&client->queued)) return;
    rk_list_each_safe (at, &client->queued) {
        struct rk_call *call = RK_CONTAINER(at, struct rk_call, link);
        if (call->retry_ms > now) continue;
        bool may_forward = false;
        if (!rk_session_give(call)) continue;
        struct rk_link *link = pick(call, now, &may_forward);
        if (link != NULL) rk_link_send(link, call, may_forward);
    }
}

void rk_route_refresh(struct rukun_client *client, uint64_t now)
{
    if (now < client->refresh_ms) return;
    client->refresh_ms = now + RK_DOCUMENT_PERIOD_MS;
    bool has_asked = false, is_member = false;
    for (uint32_t i = 0; i < client->link_count; i++) {
        uint32_t place = (client->asked + 1 + i) % client->link_count;
        struct rk_link *link = client->links[place];
        if (link->is_second || link->state != RK_LINK_READY) continue;
        if (link->has_asked && now - link->asked_ms < RK_CONNECT_MS) continue;
        link->has_asked = false;
        rk_link_ask(link, now);
        client->asked = place;
        has_asked = true;
        is_member = !is_removed(link);
        break;
    }
    if (is_member && client->topology.group_count != 0) return;
    connect_known(client, now);
    if (!has_asked) rk_route_want_refresh(client, now + RK_REFRESH_MS);
}
