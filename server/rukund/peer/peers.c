/* The sending half: connections that this node makes. */
#include "rukund/peer/peers_internal.h"

#include "base/alloc.h"
#include "base/crc32c.h"
#include "state/members.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    BACKOFF_MIN_MS = 50,
    BACKOFF_MAX_MS = 1000,
    ATTEMPT_MS = 2000, /* for connecting and greeting together */
    /* A peer's machine is up and its port is closed. If the peer starts with an empty
     * directory, it must hear from this node before it bootstraps. */
    BACKOFF_CLOSED_PORT_MS = 150,
    BOOTSTRAP_WAIT_LOOPBACK_MS = 500,
    BOOTSTRAP_WAIT_MS = 3000,
};

_Static_assert((int)RK_NODE_NAME_MAX >= (int)RK_MEMBERS_NAME_MAX,
               "a link holds the name of any member");

/* What waits for a link takes this part of the bound of memory at most, or so much. */
enum { PENDING_SHARE = 16, PENDING_MIN = 16 << 20 };

static const size_t pending_max[RK_LINK_COUNT] = {
    [RK_LINK_CONTROL] = 4 << 20,
    [RK_LINK_BULK] = 64 << 20,
    [RK_LINK_SNAPSHOT] = 32 << 20,
};

static void head_write(uint8_t *at, struct rk_slice payload)
{
    rk_put_u32(at, (uint32_t)payload.size);
    rk_put_u32(at + 4, rk_crc32c(0, payload.data, payload.size));
}

void rk_peer_frame(struct rk_buf *out, struct rk_slice payload)
{
    if (rk_buf_reserve(out, PEER_FRAME_HEAD + payload.size) != RK_OK) return;
    head_write(rk_buf_extend(out, PEER_FRAME_HEAD), payload);
    rk_buf_append_slice(out, payload);
}

enum rk_status rk_peer_unframe(struct rk_slice *payload, size_t *used, struct rk_slice in,
                               size_t max)
{
    *used = PEER_FRAME_HEAD;
    if (in.size < PEER_FRAME_HEAD) return RK_EBUSY;
    uint32_t size = rk_take_u32(in.data);
    if (size > max) return RK_ESIZE;
    *used += size;
    if (in.size < *used) return RK_EBUSY;
    *payload = rk_slice_of(in.data + PEER_FRAME_HEAD, size);
    if (rk_crc32c(0, payload->data, size) != rk_take_u32(in.data + 4)) return RK_ECORRUPT;
    return RK_OK;
}

const char *rk_peer_link_name(enum rk_host_link link)
{
    static const char *const names[RK_LINK_COUNT] = {"control", "bulk", "snapshot"};
    return names[link];
}

static void set_timer(struct peer_out *out, uint64_t ms)
{
    struct timeval delay = {(time_t)(ms / 1000), (suseconds_t)(ms % 1000 * 1000)};
    (void)event_add(out->timer, &delay);
}

static void let_go(struct peer_out *out)
{
    rk_dns_cancel(out->resolving);
    out->resolving = NULL;
    if (out->connect != NULL) event_free(out->connect);
    out->connect = NULL;
    if (out->fd >= 0) (void)close(out->fd);
    out->fd = -1;
    rk_stream_close(&out->stream);
}

/* Each new reason is logged once: a peer that is down for hours is one line. */
static void log_reason(struct peer_out *out)
{
    if (out->link != RK_LINK_CONTROL || strcmp(out->reason, out->logged) == 0) return;
    memcpy(out->logged, out->reason, sizeof(out->logged));
    rk_log_event(out->peers->services->log, RK_LOG_WARN, "cannot connect to peer",
                 RK_LOG_TEXT("peer", out->node.name),
                 RK_LOG_TEXT("address", out->node.peer),
                 RK_LOG_TEXT("reason", out->reason));
}

static void note_down(struct peer_out *out)
{
    struct rk_metrics *metrics = out->peers->services->metrics;
    metrics->peer_links_up--;
    if (out->is_plain) metrics->peer_links_plain--;
}

/* For out->reason; is_ours: it says nothing about the peer. */
static void end(struct peer_out *out, bool is_ours)
{
    const struct rk_services *services = out->peers->services;
    bool was_up = out->state == OUT_UP;
    let_go(out);
    out->state = OUT_WAITING;
    if (was_up) {
        note_down(out);
        services->metrics->peer_link_losses++;
        out->attempts = 0;
        out->backoff_ms = 0;
        rk_log_event(services->log, RK_LOG_INFO, "peer connection lost",
                     RK_LOG_TEXT("peer", out->node.name),
                     RK_LOG_TEXT("link", rk_peer_link_name(out->link)),
                     RK_LOG_TEXT("reason", out->reason));
    } else if (out->source.is_dialed) {
        is_ours = true; /* the address was a guess */
    } else {
        out->attempts++;
        log_reason(out);
    }
    rk_peer_source_ended(&out->source);
    out->is_plain = false;
    rk_reactor_touch(services->reactor);
    rk_host_link_down(services->host, out->node.name, out->link, !was_up && !is_ours);
    uint32_t pause = out->backoff_ms;
    if (pause > 1) pause = pause / 2 + (uint32_t)rk_random_below(services->random, pause);
    out->backoff_ms = out->backoff_ms == 0 ? BACKOFF_MIN_MS : out->backoff_ms * 2;
    if (out->backoff_ms > BACKOFF_MAX_MS) out->backoff_ms = BACKOFF_MAX_MS;
    set_timer(out, pause);
}

__attribute__((format(printf, 2, 3))) static void fail(struct peer_out *out,
                                                       const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(out->reason, sizeof(out->reason), format, arguments);
    va_end(arguments);
    end(out, false);
}

static void fail_connect(struct peer_out *out, int error_number)
{
    if (error_number == ECONNREFUSED && out->link == RK_LINK_CONTROL &&
        out->backoff_ms > BACKOFF_CLOSED_PORT_MS)
        out->backoff_ms = BACKOFF_CLOSED_PORT_MS;
    fail(out, "%s", strerror(error_number));
}

void rk_peer_out_end(struct peer_out *out, const char *reason)
{
    (void)snprintf(out->reason, sizeof(out->reason), "%s", reason);
    end(out, true);
}

/* False: the attempt has ended, or it waits for a second response. */
static bool is_accepted(struct peer_out *out, const struct peer_response *response)
{
    out->hello.process = response->process;
    if (response->code != PEER_ACCEPTED && response->code != PEER_PENDING) {
        struct rk_slice text = response->text;
        rk_reactor_touch(out->peers->services->reactor);
        if (response->code == PEER_DUPLICATE)
            rk_host_duplicate_receive(out->peers->services->host, &out->hello,
                                      response->evidence);
        fail(out, "rejected by the peer: %.*s", (int)(text.size < 128 ? text.size : 128),
             (const char *)text.data);
        return false;
    }
    /* The peer may be waiting for this node's verdict on its own hello. */
    enum rk_hello_verdict verdict = rk_peer_judge(out->peers, &out->hello);
    if (verdict == RK_HELLO_TOO_OLD) {
        fail(out, RK_HELLO_TOO_OLD_FORMAT, out->node.name);
        return false;
    }
    bool is_incumbent = verdict == RK_HELLO_ACCEPTED;
    if (response->code == PEER_PENDING) return false;
    if (!is_incumbent)
        rk_peer_out_end(out, "a second process with the peer's name is at this address");
    return is_incumbent;
}

/* The only thing that is ever received here: the answer to the hello. */
static size_t on_answer(struct rk_stream *stream, struct rk_slice in)
{
    struct peer_out *out = RK_CONTAINER(stream, struct peer_out, stream);
    const struct rk_services *services = out->peers->services;
    struct peer_response response;
    struct rk_slice payload;
    size_t used = 0;
    if (out->state != OUT_GREETING) {
        fail(out, "the peer sent unexpected data");
        return 0;
    }
    enum rk_status status = rk_peer_unframe(&payload, &used, in, RK_PEERS_HELLO_MAX);
    if (status == RK_EBUSY) return 0;
    if (status != RK_OK || !rk_peer_response_decode(&response, payload)) {
        fail(out, "the address does not belong to a Rukun peer port");
        return 0;
    }
    if (!is_accepted(out, &response)) {
        if (out->state != OUT_GREETING) return 0;
        if (used < in.size) rk_stream_again(stream);
        return used;
    }
    (void)event_del(out->timer);
    out->state = OUT_UP;
    out->attempts = 0;
    out->backoff_ms = 0;
    out->logged[0] = '\0';
    rk_peer_source_connected(&out->source);
    services->metrics->peer_links_up++;
    if (out->is_plain) services->metrics->peer_links_plain++;
    rk_log_event(services->log, RK_LOG_INFO, "peer connection established",
                 RK_LOG_TEXT("peer", out->node.name),
                 RK_LOG_TEXT("link", rk_peer_link_name(out->link)));
    if (out->is_plain && out->link == RK_LINK_CONTROL)
        rk_log_event(services->log, RK_LOG_WARN, "connected to peer without TLS",
                     RK_LOG_TEXT("peer", out->node.name),
                     RK_LOG_TEXT("reason", out->tls_reason));
    rk_reactor_touch(services->reactor);
    rk_host_link_up(services->host, out->node.name, out->link);
    return used;
}

static void start(struct peer_out *out);

/* While TLS is only preferred, a peer that does not speak it yet, or has a certificate that
 * is no good, is reached all the same. */
static bool try_plain(struct peer_out *out, const char *reason)
{
    const struct rk_secure *secure = &out->peers->listeners->secure;
    if (out->state != OUT_GREETING || out->stream.tls == NULL ||
        !secure->peers.allows_plaintext)
        return false;
    (void)snprintf(out->tls_reason, sizeof(out->tls_reason), "%s", reason);
    let_go(out);
    out->is_plain = true;
    start(out);
    return true;
}

static struct peer_out *find_out(struct rk_peers *peers, const char *name,
                                 enum rk_host_link link)
{
    rk_list_each (at, &peers->outs) {
        struct peer_out *out = RK_CONTAINER(at, struct peer_out, link_out);
        if (out->link == link && strcmp(out->node.name, name) == 0) return out;
    }
    return NULL;
}

/* Only the control link always has traffic, so only it notices a path that drops packets.
 * An idle bulk link would stay up, and the host would forward requests into it. Every error
 * counts, because Linux reports a timeout as the last ICMP error if there was one. */
static void end_bulk_link(const struct peer_out *control)
{
    struct peer_out *bulk = find_out(control->peers, control->node.name, RK_LINK_BULK);
    if (bulk != NULL && bulk->state == OUT_UP)
        rk_peer_out_end(bulk, "the control link was lost");
}

static void on_gone(struct rk_stream *stream, int error_number)
{
    struct peer_out *out = RK_CONTAINER(stream, struct peer_out, stream);
    char reason[160] = "closed by the peer";
    if (out->link == RK_LINK_CONTROL && out->state == OUT_UP) end_bulk_link(out);
    if (error_number == EPROTO && stream->tls != NULL)
        (void)snprintf(reason, sizeof(reason), "%s", rk_tls_reason(stream->tls));
    else if (error_number != 0)
        (void)snprintf(reason, sizeof(reason), "%s", strerror(error_number));
    else if (out->state == OUT_GREETING && stream->tls == NULL)
        (void)snprintf(reason, sizeof(reason),
                       "closed by the peer during the handshake; it may require TLS");
    if (try_plain(out, reason)) return;
    if (out->is_plain && out->state == OUT_GREETING)
        fail(out, "%.70s; without TLS: %.70s", out->tls_reason, reason);
    else
        fail(out, "%s", reason);
}

/* The gate has already compared the identity with the peer's name. */
static rk_stream_reader *on_admitted(struct rk_stream *stream, struct rk_identity identity)
{
    (void)stream;
    (void)identity;
    return on_answer;
}

static const struct rk_stream_handler out_handler = {on_admitted, NULL, on_gone, NULL};

static void on_connected(evutil_socket_t fd, short what, void *context)
{
    struct peer_out *out = context;
    const struct rk_services *services = out->peers->services;
    int error = 0;
    socklen_t size = sizeof(error);
    (void)what;
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
    if (error != 0) {
        fail_connect(out, error);
        return;
    }
    rk_socket_tune(fd, (unsigned)services->config->election_timeout_ms * 3);
    struct rk_gate gate = out->peers->listeners->secure.peers;
    gate.role = RK_TLS_CALLS_PEER;
    gate.node = out->node.name;
    if (out->is_plain && gate.allows_plaintext) gate.tls = NULL;
    if (rk_stream_open(&out->stream, services->streams, fd, &gate, &out_handler) != RK_OK) {
        rk_peer_out_end(out, "out of memory");
        return;
    }
    out->fd = -1; /* the stream's now */
    event_free(out->connect);
    out->connect = NULL;
    out->state = OUT_GREETING;
    rk_peer_hello_send(out);
}

static void connect_to(struct peer_out *out, const struct addrinfo *addresses)
{
    uint32_t count = 0;
    for (const struct addrinfo *at = addresses; at != NULL; at = at->ai_next)
        count++;
    uint32_t pick = count > 0 ? out->attempts % count : 0;
    while (pick-- > 0)
        addresses = addresses->ai_next;
    if (addresses == NULL) {
        fail(out, "the host name does not resolve to an address");
        return;
    }
    out->state = OUT_CONNECTING;
    set_timer(out, ATTEMPT_MS);
    out->fd = socket(addresses->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (out->fd < 0) {
        rk_peer_out_end(out, strerror(errno));
        return;
    }
    if (connect(out->fd, addresses->ai_addr, (socklen_t)addresses->ai_addrlen) != 0 &&
        errno != EINPROGRESS) {
        fail_connect(out, errno);
        return;
    }
    out->connect = event_new(out->peers->services->reactor->base, out->fd, EV_WRITE,
                             on_connected, out);
    if (out->connect == NULL || event_add(out->connect, NULL) != 0)
        rk_peer_out_end(out, "out of memory");
}

static void on_resolved(void *context, const struct addrinfo *found, const char *why)
{
    struct peer_out *out = context;
    out->resolving = NULL;
    if (found != NULL)
        connect_to(out, found);
    else
        fail(out, "%s", why);
}

static void start(struct peer_out *out)
{
    const struct rk_services *services = out->peers->services;
    struct rk_address address;
    /* A node that moved tells its new address to those whom it reaches; one that all others
     * were told of by --peers is where that says. */
    bool is_other = out->configured[0] != '\0' && (out->attempts & 1) != 0;
    if (rk_address_parse(&address, is_other ? out->configured : out->node.peer) != RK_OK) {
        rk_peer_out_end(out, "the peer's address is unknown");
        return;
    }
    struct addrinfo *found = rk_dns_numeric(address.host, address.port);
    const char *source = found == NULL ? rk_peer_source_take(&out->source) : NULL;
    if (source != NULL) found = rk_dns_numeric(source, address.port);
    if (found != NULL) {
        connect_to(out, found);
        freeaddrinfo(found);
        return;
    }
    /* Names are looked up at each attempt, because containers move. */
    out->state = OUT_RESOLVING;
    set_timer(out, ATTEMPT_MS);
    out->resolving =
        rk_dns_start(services->reactor->base, address.host, address.port, on_resolved, out);
    if (out->resolving == NULL)
        fail(out, "cannot start the DNS lookup: %s", strerror(errno));
}

static void on_timer(evutil_socket_t fd, short what, void *context)
{
    struct peer_out *out = context;
    (void)fd;
    (void)what;
    if (out->state == OUT_WAITING)
        start(out);
    else if (out->state == OUT_RESOLVING)
        fail(out, "the DNS lookup has not finished yet");
    else if (out->state != OUT_UP)
        fail(out, "no response within %d ms", (int)ATTEMPT_MS);
}

/* --- who is connected ---------------------------------------------------------------- */

const char *rk_peers_error(struct rk_peers *peers, const char *name)
{
    const struct peer_out *out = find_out(peers, name, RK_LINK_CONTROL);
    return out != NULL ? out->logged : "";
}

static void out_free(struct peer_out *out)
{
    if (out->state == OUT_UP) note_down(out);
    let_go(out);
    if (out->timer != NULL) event_free(out->timer);
    rk_list_remove(&out->link_out);
    rk_free(out);
}

static enum rk_status out_new(struct rk_peers *peers, const char *name,
                              enum rk_host_link link)
{
    const struct rk_config *config = peers->services->config;
    struct peer_out *out = rk_calloc(1, sizeof(*out));
    if (out == NULL) return RK_ENOMEM;
    out->timer = event_new(peers->services->reactor->base, -1, 0, on_timer, out);
    if (out->timer == NULL) {
        rk_free(out);
        return RK_ENOMEM;
    }
    out->peers = peers;
    out->link = link;
    out->fd = -1;
    (void)snprintf(out->node.name, sizeof(out->node.name), "%s", name);
    for (uint32_t i = 0; i < config->node_count; i++)
        if (strcmp(config->nodes[i].name, name) == 0)
            memcpy(out->configured, config->nodes[i].peer, sizeof(out->configured));
    rk_list_push_back(&peers->outs, &out->link_out);
    return RK_OK;
}

/* A connection that stands is kept: what changed may be the spelling. */
static void out_follow(struct peer_out *out, const char *address)
{
    if (out->state == OUT_UP)
        rk_host_link_up(out->peers->services->host, out->node.name, out->link);
    if (strcmp(out->node.peer, address) == 0) return;
    (void)snprintf(out->node.peer, sizeof(out->node.peer), "%s", address);
    if (out->state != OUT_WAITING) return;
    out->backoff_ms = 0;
    set_timer(out, 0);
}

void rk_peers_wake(const struct peer_in *in)
{
    rk_list_each (at, &in->peers->outs) {
        struct peer_out *out = RK_CONTAINER(at, struct peer_out, link_out);
        if (strcmp(out->node.name, in->name) != 0) continue;
        /* An attempt at the old address would last until its timeout. */
        if (rk_peer_source_note(&out->source, in->stream.fd) &&
            (out->state == OUT_RESOLVING || out->state == OUT_CONNECTING)) {
            let_go(out);
            out->state = OUT_WAITING;
        }
        if (out->state != OUT_WAITING) continue;
        out->backoff_ms = 0;
        set_timer(out, 0);
    }
}

static bool has_node(const struct rk_host_status *status, const char *name)
{
    for (uint32_t i = 0; i < status->node_count; i++)
        if (strcmp(status->nodes[i].name, name) == 0) return true;
    return false;
}

/* Connects to new members and disconnects from removed ones. RK_ENOMEM: call again. */
static enum rk_status sync_members(struct rk_peers *peers)
{
    const struct rk_services *services = peers->services;
    uint64_t version = rk_host_members_version(services->host);
    struct rk_host_status status;
    if (version == peers->members_seen) return RK_OK;
    rk_host_status(services->host, &status);
    rk_list_each_safe (at, &peers->outs) {
        struct peer_out *out = RK_CONTAINER(at, struct peer_out, link_out);
        if (!has_node(&status, out->node.name)) out_free(out);
    }
    for (uint32_t i = 0; i < status.node_count; i++) {
        const struct rk_host_node_status *node = &status.nodes[i];
        if (strcmp(node->name, services->config->name) == 0) continue;
        for (int link = 0; link < RK_LINK_COUNT; link++) {
            struct peer_out *out = find_out(peers, node->name, (enum rk_host_link)link);
            if (out == NULL && out_new(peers, node->name, (enum rk_host_link)link) != RK_OK)
                return RK_ENOMEM; /* tried again in the next turn */
            out = find_out(peers, node->name, (enum rk_host_link)link);
            out_follow(out, node->peer);
        }
    }
    peers->listeners->secure.has_peers = !rk_list_is_empty(&peers->outs);
    peers->members_seen = version;
    return RK_OK;
}

static void prepare(struct rk_listener *listener)
{
    (void)sync_members(listener->state);
    rk_peers_settle(listener->state);
}

static enum rk_status open_peers(struct rk_listener *listener)
{
    struct rk_peers *peers = listener->state;
    peers->services = listener->services;
    peers->listeners = listener->listeners;
    rk_list_init(&peers->incoming);
    rk_list_init(&peers->outs);
    return sync_members(peers);
}

static void close_peers(struct rk_listener *listener)
{
    struct rk_peers *peers = listener->state;
    rk_list_each_safe (link, &peers->outs)
        out_free(RK_CONTAINER(link, struct peer_out, link_out));
    rk_list_each_safe (link, &peers->incoming)
        rk_peer_in_close(RK_CONTAINER(link, struct peer_in, link_in));
}

const struct rk_protocol rk_peer_protocol = {
    .name = "peers",
    .state_size = sizeof(struct rk_peers),
    .open = open_peers,
    .close = close_peers,
    .prepare = prepare,
    .adopt = rk_peer_accept,
};

uint32_t rk_peers_bootstrap_wait_ms(const struct rk_config *config)
{
    struct rk_address address;
    if (config->bootstrap_wait_ms != 0) return (uint32_t)config->bootstrap_wait_ms;
    bool is_loopback = rk_address_parse(&address, config->peer) == RK_OK &&
                       rk_address_is_loopback(&address);
    return is_loopback ? BOOTSTRAP_WAIT_LOOPBACK_MS : BOOTSTRAP_WAIT_MS;
}

static size_t pending_most(const struct rk_peers *peers, enum rk_host_link link)
{
    uint64_t share = peers->services->pressure->memory->limit / PENDING_SHARE;
    if (share < PENDING_MIN) share = PENDING_MIN;
    return share < pending_max[link] ? (size_t)share : pending_max[link];
}

_Static_assert((int)PEER_FRAME_HEAD == (int)RK_HOST_FRAME_ROOM, "a head fits exactly");

void rk_peers_send(struct rk_peers *peers, const char *name, enum rk_host_link link,
                   struct rk_buf *frame)
{
    struct rk_metrics *metrics = peers->services->metrics;
    struct peer_out *out = find_out(peers, name, link);
    struct rk_slice payload = rk_host_frame(frame);
    if (out == NULL || out->state != OUT_UP || payload.size > RK_HOST_FRAME_MAX ||
        rk_stream_pending(&out->stream) > pending_most(peers, link)) {
        metrics->peer_frames_lost++;
        return;
    }
    head_write(frame->data, payload);
    if (!rk_stream_give(&out->stream, frame)) {
        metrics->peer_frames_lost++;
        return;
    }
    /* The peer's disk can work while this node still answers its clients. */
    rk_stream_touch_first(&out->stream);
    metrics->peer_frames_sent++;
}
