/* link.c - one RPC connection to a node: msgpack-rpc, pipelined, answered out of order. */
#include "transport/link.h"

#include <event2/bufferevent.h>
#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "net/envelope.h"
#include "base/stretch.h"

#define RECONNECT_FIRST_MS  20
#define RECONNECT_MAX_MS    500
#define HELLO_DOUBLINGS_MAX 3
/* What a node has not even received by then is not to reach it much later: it may have
 * forgotten that the same was asked elsewhere. */
#define SILENT_MS 30000

static void connect_next(struct rk_link *link, const char *why);
static void stream_ended(struct rk_link *link, short what);

static const struct rk_link_events *events_of(const struct rk_link *link)
{
    return link->client->transport->events;
}

/* --- life of a link */

static struct rk_link *link_new(struct rukun_client *client, const char *address)
{
    if (client->transport->link_count == RK_LINKS_MAX || strlen(address) >= RK_ADDRESS_SIZE)
        return NULL;
    struct rk_link *link = rk_calloc(1, sizeof(*link));
    if (link == NULL) return NULL;
    link->client = client;
    link->bounds = (struct rk_link_bounds){RK_MSGPACK_MAX, RK_DEPTH_MAX};
    (void)snprintf(link->address, sizeof(link->address), "%s", address);
    rk_list_init(&link->sent);
    rk_buf_init(&link->out);
    client->transport->links[client->transport->link_count++] = link;
    return link;
}

static bool is_unused(const struct rk_link *link)
{
    if (link->is_second || link->is_known) return false;
    if (link->large != NULL && link->large->state != RK_LINK_IDLE) return false;
    for (; link != NULL; link = link->waits)
        if (link->state != RK_LINK_IDLE) return false;
    return true;
}

static void readdress(struct rk_link *link, const char *address)
{
    (void)snprintf(link->address, sizeof(link->address), "%s", address);
    link->node[0] = '\0';
    link->retry_ms = link->down_ms = 0;
    link->failures = link->leaves = 0;
}

/* The link of an address that the cluster no longer has is reused, so that a client can
 * outlast any number of address changes. */
struct rk_link *rk_link_of(struct rukun_client *client, const char *address)
{
    struct rk_link *unused = NULL;
    for (uint32_t i = 0; i < client->transport->link_count; i++) {
        struct rk_link *link = client->transport->links[i];
        if (!link->is_second && strcmp(link->address, address) == 0) return link;
        if (is_unused(link)) unused = link;
    }
    if (unused == NULL) return link_new(client, address);
    if (unused->large != NULL) readdress(unused->large, address);
    for (struct rk_link *link = unused; link != NULL; link = link->waits)
        readdress(link, address);
    return unused;
}

struct rk_link *rk_link_second(const struct rk_link *link, struct rk_link **place)
{
    if (*place == NULL) *place = link_new(link->client, link->address);
    if (*place == NULL) return NULL;
    (*place)->is_second = true;
    if ((*place)->state != RK_LINK_READY)
        memcpy((*place)->node, link->node, sizeof(link->node));
    return *place;
}

static void close_stream(struct rk_link *link)
{
    rk_channel_free(link->channel);
    link->channel = NULL;
    link->close_count++;
    rk_input_stop(&link->input, link->client);
    if (link->stream != NULL) {
        /* The child of a fork may still have the descriptor: close alone sends no FIN. */
        (void)shutdown(bufferevent_getfd(link->stream), SHUT_WR);
        bufferevent_free(link->stream);
    }
    rk_process_socket_remove(link->socket_slot);
    link->socket_slot = 0;
    link->stream = NULL;
    rk_buf_fini(&link->out);
}

/* Ends the way to the node, at whatever point it is. */
static void hang_up(struct rk_link *link)
{
    rk_lookup_cancel(link->lookup);
    link->lookup = NULL;
    close_stream(link);
    if (link->found != NULL) freeaddrinfo(link->found);
    link->found = NULL;
    link->next = NULL;
}

void rk_link_free(struct rk_link *link)
{
    if (link == NULL) return;
    hang_up(link);
    rk_free(link);
}

void rk_link_close(struct rk_link *link, const char *why)
{
    struct rukun_client *client = link->client;
    if (link->state == RK_LINK_IDLE) return;
    hang_up(link);
    bool was_ready = link->state == RK_LINK_READY;
    link->state = RK_LINK_IDLE;
    link->has_asked = false;
    link->pinged_ms = link->reading_ms = 0;
    link->is_suspect = false;
    link->is_unauthorized = false;
    link->failing_ms = 0;
    link->has_rejected = link->lacks_quorum = false;
    uint64_t now = rk_now_ms();
    if (was_ready) link->failures = 0;
    uint64_t delay = (uint64_t)RECONNECT_FIRST_MS
                     << (link->failures < 6 ? link->failures : 6);
    if (delay > RECONNECT_MAX_MS) delay = RECONNECT_MAX_MS;
    link->failures++;
    link->retry_ms = now + delay / 2 + rk_random_below(&client->random, delay / 2 + 1);
    if (link->down_ms == 0) link->down_ms = now;
    rk_failure_note(client, link->address, why);
    events_of(link)->closed(link, was_ready, why);
}

static void send_hello(struct rk_link *link)
{
    struct rukun_client *client = link->client;
    struct rk_buf out;
    rk_buf_init(&out);
    rk_envelope_request(&out, RK_RPC_HELLO, "hello");
    char token[RK_TOKEN_SIZE];
    link->token_version = rk_token_current(client, token);
    bool has_token = token[0] != '\0';
    rk_pack_map(&out, has_token ? 4 : 3);
    rk_pack_string(&out, "protocol");
    rk_pack_uint(&out, 1);
    rk_pack_string(&out, "json");
    rk_pack_bool(&out, true);
    rk_pack_string(&out, "client");
    rk_pack_string(&out, client->name);
    if (has_token) {
        rk_pack_string(&out, "token");
        rk_pack_string(&out, token);
    }
    if (rk_buf_check(&out) == RK_OK) rk_link_write(link, out.data, out.size);
    rk_buf_fini(&out);
}

/* --- input */

static void hello_rejected(struct rk_link *link, struct rk_slice body)
{
    struct rk_arena arena;
    struct rk_reply reply = {0};
    rk_arena_init(&arena);
    if (rk_reply_from_msgpack(&reply, RK_OP_CLUSTER_INFO, true, body, &arena) != RK_OK) {
        reply.status = RK_EPROTO;
        (void)snprintf(reply.text, sizeof(reply.text), "the node rejected the handshake");
    }
    rk_arena_fini(&arena);
    rk_link_close(link, reply.text);
    if (reply.status == RK_EAUTH && rk_token_renew(link->client, link->token_version))
        return;
    rk_failure_note_rejection(link->client, link->address, reply.status, reply.text);
    link->is_unauthorized = reply.status == RK_EAUTH;
    if (link->is_unauthorized) events_of(link)->unauthorized(link, reply.text);
}

static void hello_take(struct rk_link *link, const msgpack_object *hello)
{
    struct rk_slice node = rk_unpack_text_at(hello, "node");
    uint64_t size = rk_unpack_uint_at(hello, "message_bytes");
    uint64_t depth = rk_unpack_uint_at(hello, "message_depth");
    if (node.size > 0)
        (void)snprintf(link->node, sizeof(link->node), "%.*s", (int)node.size,
                       (const char *)node.data);
    if (size > 0) link->bounds.message_size = size;
    if (depth > 0 && depth <= UINT32_MAX) link->bounds.message_depth = (uint32_t)depth;
    link->has_events = rk_unpack_is_true_at(hello, "events");
    link->has_changes = link->has_events || rk_unpack_is_true_at(hello, "changes");
}

static void hello_accepted(struct rk_link *link, struct rk_slice body)
{
    msgpack_unpacked hello;
    if (rk_unpack(&hello, body) == RK_OK) hello_take(link, &hello.data);
    msgpack_unpacked_destroy(&hello);
    const char *objection = events_of(link)->greeted(link, body);
    if (objection != NULL) {
        /* Another address of the same name may belong to a node of the cluster. */
        connect_next(link, objection);
        return;
    }
    link->state = RK_LINK_READY;
    link->is_unauthorized = false;
    link->slow_handshakes = 0;
    link->down_ms = 0;
    (void)event_remove_timer(link->input.event);
}

static void skip_mismatch(struct rk_link *link, const char *why)
{
    rk_mismatch_report(&link->mismatch, link->client, link->found, link->address, why);
    connect_next(link, why);
}

/* [1, nil, error, nil]: what came last was no message for this node, and it ends the
 * connection. One that does not tell its bounds in the hello tells that of the size here.
 */
static void refused(struct rk_link *link, struct rk_slice error)
{
    struct rk_arena arena;
    struct rk_reply reply;
    memset(&reply, 0, sizeof(reply));
    rk_arena_init(&arena);
    if (rk_reply_from_msgpack(&reply, RK_OP_CLUSTER_INFO, true, error, &arena) != RK_OK)
        (void)snprintf(reply.text, sizeof(reply.text), "the node rejected the request");
    size_t before = strcspn(reply.text, "0123456789");
    uint64_t bound = strtoull(reply.text + before, NULL, 10);
    if (reply.status == RK_ESIZE && bound > 0) {
        link->bounds.message_size = bound;
        events_of(link)->limited(link);
    }
    if (link->state == RK_LINK_HELLO && link->channel == NULL &&
        reply.status == RK_EPROTO && strstr(reply.text, "TLS") != NULL)
        skip_mismatch(link, RK_MISMATCH_TLS_REQUIRED);
    else
        rk_link_close(link, reply.text);
    rk_arena_fini(&arena);
}

/* [2, "event", [{...}]]; other notifications are for later versions. */
static bool take_notification(struct rk_link *link, struct rk_slice at)
{
    struct rk_slice method, params;
    if (!rk_take_object(&at, &method) || !rk_take_object(&at, &params)) return false;
    uint32_t count;
    if (!rk_slice_is_equal(rk_text_of(method), RK_SLICE_LITERAL("event")) ||
        !rk_take_header(&params, RK_IN_ARRAY, &count) || count != 1)
        return true;
    /* An unreadable event closes the connection, so that it is not lost unnoticed. */
    msgpack_unpacked event;
    bool is_read = rk_unpack(&event, params) == RK_OK;
    if (is_read) events_of(link)->notified(link, &event.data);
    msgpack_unpacked_destroy(&event);
    return is_read;
}

/* One object [1, id, error, result], or a notification. */
static bool take_message(struct rk_link *link, struct rk_slice message)
{
    struct rk_slice at = message;
    uint32_t count = 0;
    uint64_t kind = 0;
    uint64_t id = 0;
    if (!rk_take_header(&at, RK_IN_ARRAY, &count) || !rk_take_uint(&at, &kind))
        return false;
    if (kind == 2) return take_notification(link, at);
    struct rk_slice error;
    struct rk_slice result;
    if (at.size == 0) return false;
    bool has_id = at.data[0] != 0xc0;
    if (!has_id) at = rk_slice_of(at.data + 1, at.size - 1);
    if (kind != 1 || count != 4 || (has_id && !rk_take_uint(&at, &id)) ||
        !rk_take_object(&at, &error) || !rk_take_object(&at, &result))
        return false;
    if (!has_id) {
        refused(link, error);
        return true;
    }
    bool is_problem = error.size != 1 || error.data[0] != 0xc0;
    struct rk_slice body = is_problem ? error : result;
    if (id != RK_RPC_HELLO || link->state != RK_LINK_HELLO)
        return events_of(link)->responded(link, id, is_problem, body);
    if (is_problem)
        hello_rejected(link, body);
    else
        hello_accepted(link, body);
    return true;
}

/* What comes is larger than any answer that is read: its call ends, the connection and what
 * else it carries go on. */
static void refuse_answer(struct rk_link *link, struct rk_slice start)
{
    struct rk_slice at = rk_slice_of(start.data + 1, start.size - 1);
    uint64_t kind, id;
    if (rk_take_uint(&at, &kind) && rk_take_uint(&at, &id))
        events_of(link)->oversized(link, id);
}

/* One message of `left`; *one are the bytes that are used. RK_EBUSY: more are needed. */
static enum rk_status read_one(struct rk_link *link, struct rk_slice left, size_t *one)
{
    struct rk_msgpack_scan *scan = &link->scan;
    enum rk_status status = rk_msgpack_scan(scan, left, RK_ANSWER_MAX);
    if (status == RK_ESIZE && !link->is_skipping) {
        refuse_answer(link, left);
        link->is_skipping = true;
        status = RK_EBUSY;
    }
    if (link->is_skipping) {
        *one = scan->at;
        scan->at = 0;
        if (status == RK_OK) link->is_skipping = false;
        return status == RK_EBUSY && *one > 0 ? RK_OK : status;
    }
    if (status != RK_OK) return status;
    *scan = (struct rk_msgpack_scan){0};
    link->client->transport->message_count++;
    status = rk_msgpack_measure(left, one); /* its depth, too */
    if (status != RK_OK) return RK_EINVAL;
    return take_message(link, rk_slice_of(left.data, *one)) ? RK_OK : RK_EINVAL;
}

/* A message can close the link, so the buffer is kept out of the link meanwhile. */
static void take_messages(struct rk_link *link)
{
    uint64_t close_count = link->close_count;
    struct rk_buf bytes = link->input.bytes;
    rk_buf_init(&link->input.bytes);
    struct rk_slice left = rk_buf_slice(&bytes);
    enum rk_status status = RK_OK;
    while (left.size > 0 && status == RK_OK && link->close_count == close_count) {
        size_t one = 0;
        status = read_one(link, left, &one);
        if (status == RK_OK) left = rk_slice_from(left, one);
    }
    if (link->close_count != close_count) {
        rk_buf_fini(&bytes);
        return;
    }
    if (left.size > 0 && left.size < bytes.size) memmove(bytes.data, left.data, left.size);
    bytes.size = left.size;
    link->input.bytes = bytes;
    if (status == RK_OK || status == RK_EBUSY) return;
    /* An HTTP port that requires TLS responds to plaintext with an HTTP error. */
    events_of(link)->not_rpc(link);
    rk_link_close(link, "the response is not msgpack-rpc");
}

static void tls_failed(struct rk_link *link)
{
    char why[RK_CHANNEL_ERROR_MAX];
    (void)snprintf(why, sizeof(why), "%s", rk_channel_reason(link->channel));
    if (link->state == RK_LINK_READY)
        rk_link_close(link, why);
    else if (rk_channel_is_mismatch(link->channel))
        skip_mismatch(link, why);
    else
        connect_next(link, why);
}

static void on_readable(evutil_socket_t fd, short what, void *context)
{
    struct rk_link *link = context;
    (void)fd;
    uint64_t now = rk_now_ms(), close_count = link->close_count;
    enum rk_input_result result = rk_input_read(&link->input, link->channel, now);
    if (result == RK_INPUT_NONE) {
        if (what & EV_TIMEOUT) stream_ended(link, BEV_EVENT_TIMEOUT);
        return;
    }
    if (result == RK_INPUT_CLOSED || result == RK_INPUT_FAILED) {
        stream_ended(link, result == RK_INPUT_CLOSED ? BEV_EVENT_EOF : BEV_EVENT_ERROR);
        return;
    }
    rk_watch_heard(link, now);
    if (result == RK_INPUT_READ && !link->has_greeted) {
        link->has_greeted = true;
        send_hello(link);
    }
    take_messages(link);
    if (result == RK_INPUT_TLS_FAILED && link->close_count == close_count) tls_failed(link);
}

void rk_link_read(struct rk_link *link)
{
    on_readable(link->input.fd, EV_READ, link);
}

/* --- the way to a node: all addresses that its name has, one after the other */

/* With TLS the hello waits until hands are shaken. */
static void begin(struct rk_link *link, struct bufferevent *stream)
{
    struct rk_trust *trust = link->client->transport->trust;
    link->has_greeted = trust == NULL;
    if (trust == NULL) {
        send_hello(link);
        return;
    }
    link->channel = rk_channel_new(trust, link->address, stream);
    if (link->channel == NULL) connect_next(link, "out of memory");
}

static void on_event(struct bufferevent *stream, short what, void *context)
{
    struct rk_link *link = context;
    if (what & BEV_EVENT_CONNECTED) {
        int on = 1;
        long limit_ms = (long)rk_stretched_ms(RK_HELLO_MS) << link->slow_handshakes;
        struct timeval limit = {limit_ms / 1000, (limit_ms % 1000) * 1000};
        (void)setsockopt(bufferevent_getfd(stream), IPPROTO_TCP, TCP_NODELAY, &on,
                         sizeof(on));
        rk_socket_limit_unacknowledged(bufferevent_getfd(stream), SILENT_MS);
        link->state = RK_LINK_HELLO;
        bufferevent_set_timeouts(stream, NULL, NULL);
        if (rk_input_start(&link->input, link->client, bufferevent_getfd(stream), &limit,
                           on_readable, link))
            begin(link, stream);
        else
            connect_next(link, "out of memory");
        return;
    }
    stream_ended(link, what);
}

/* what: BEV_EVENT_EOF, BEV_EVENT_TIMEOUT, or BEV_EVENT_ERROR with errno. */
static void stream_ended(struct rk_link *link, short what)
{
    const char *why = "connection closed by the node";
    if (what & BEV_EVENT_TIMEOUT)
        why = link->state == RK_LINK_HELLO ? "no response" : "connection timed out";
    else if (what & BEV_EVENT_ERROR)
        why = evutil_socket_error_to_string(EVUTIL_SOCKET_ERROR());
    link->has_timed_out |= (what & BEV_EVENT_TIMEOUT) != 0;
    /* A node with a queue of TLS handshakes would otherwise work only on abandoned ones. */
    if ((what & BEV_EVENT_TIMEOUT) && link->state == RK_LINK_HELLO &&
        link->channel != NULL && link->slow_handshakes < HELLO_DOUBLINGS_MAX)
        link->slow_handshakes++;
    /* Whoever listens there may speak HTTP: a node has a port for each. */
    if (link->state == RK_LINK_HELLO && link->has_greeted) events_of(link)->not_rpc(link);
    if (link->state == RK_LINK_READY)
        rk_link_close(link, why);
    else
        connect_next(link, why);
}

/* An address that swallows what is sent to it costs little while others are left, unless
 * all of them have failed before. */
static struct timeval connect_limit(const struct rk_link *link)
{
    bool is_hasty = link->next != NULL && link->failures == 0;
    long limit_ms = is_hasty ? RK_CONNECT_HASTY_MS : (long)rk_stretched_ms(RK_CONNECT_MS);
    return (struct timeval){limit_ms / 1000, (limit_ms % 1000) * 1000};
}

static void connect_next(struct rk_link *link, const char *why)
{
    while (link->next != NULL) {
        const struct addrinfo *to = link->next;
        link->next = to->ai_next;
        rk_mismatch_attempt(&link->mismatch, to);
        close_stream(link);
        link->state = RK_LINK_CONNECTING;
        struct bufferevent *stream =
            bufferevent_socket_new(link->client->base, -1, BEV_OPT_CLOSE_ON_FREE);
        link->stream = stream;
        link->scan = (struct rk_msgpack_scan){0};
        link->is_skipping = false;
        why = "out of memory";
        if (stream == NULL) break;
        struct timeval limit = connect_limit(link);
        bufferevent_setcb(stream, NULL, NULL, on_event, link);
        bufferevent_set_timeouts(stream, NULL, &limit);
        bufferevent_enable(stream, EV_WRITE);
        int failed = bufferevent_socket_connect(stream, to->ai_addr, (int)to->ai_addrlen);
        if (link->stream != stream) return; /* on_event was told already */
        if (failed == 0) {
            rk_socket_no_sigpipe(bufferevent_getfd(stream));
            rk_process_socket_remove(link->socket_slot);
            link->socket_slot = rk_process_socket_add(bufferevent_getfd(stream));
            return;
        }
        why = evutil_socket_error_to_string(EVUTIL_SOCKET_ERROR());
    }
    rk_link_close(link, why);
}

static void on_found(void *context, struct addrinfo *found, const char *why)
{
    struct rk_link *link = context;
    link->lookup = NULL;
    link->found = found;
    link->next = found;
    /* After leaving a node, start at another address of the name. */
    for (uint32_t i = 0; found != NULL && link->failures <= 1 && i < link->leaves; i++)
        link->next = link->next->ai_next != NULL ? link->next->ai_next : found;
    connect_next(link, why);
}

void rk_link_connect(struct rk_link *link, uint64_t now)
{
    if (link->state != RK_LINK_IDLE || now < link->retry_ms) return;
    link->state = RK_LINK_CONNECTING;
    if (link->down_ms == 0) link->down_ms = now;
    struct rk_lookup *lookup = NULL;
    rk_lookup_start(&lookup, link->client, link->address, on_found, link);
    if (lookup != NULL) link->lookup = lookup;
}
