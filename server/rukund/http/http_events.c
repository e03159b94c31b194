/* GET /events: server-sent events, as browsers and curl read them. The id of an event is a
 * position; with it a reader goes on at any node. */
#include "rukund/http/http_internal.h"

#include "base/alloc.h"
#include "host/claims.h"
#include "rukund/runtime/events.h"

#include <inttypes.h>

enum {
    BEAT_US = 5000000,
    OUT_MAX = 1 << 20, /* more is not kept for a slow reader: it is told of a gap */
    WRITE_TIMEOUT_MS = 60000,
};

struct http_stream {
    struct rk_list link; /* in http->streams, the next to beat first */
    struct rk_http *http;
    struct http_request *in;
    struct rk_subscriber listener;
    struct rk_buf out; /* events that are not in the connection's buffer yet */
    uint64_t beat_us;
};

static void stream_free(struct http_stream *stream)
{
    rk_events_end(&stream->http->events, &stream->listener);
    rk_list_remove(&stream->link);
    rk_buf_fini(&stream->out);
    rk_free(stream);
}

static void on_cancel(struct http_request *in)
{
    stream_free(in->context);
}

/* --- what is said -------------------------------------------------------------------- */

static void add_text(struct rk_buf *out, const char *name, struct rk_slice text)
{
    rk_buf_append_string(out, name);
    rk_json_string(out, text);
}

static void add_number(struct rk_buf *out, const char *name, uint64_t number)
{
    char text[24];
    (void)snprintf(text, sizeof(text), "%" PRIu64, number);
    rk_buf_append_string(out, name);
    rk_buf_append_string(out, text);
}

static void add_id(struct http_stream *stream)
{
    struct rk_position_item items[RK_HOST_GROUPS_MAX + 1];
    struct rk_position place;
    rk_events_place(&stream->http->events, &stream->listener, items, &place);
    rk_buf_append_string(&stream->out, "id: ");
    rk_position_print(&stream->out, &place);
    rk_buf_append_string(&stream->out, "\n");
}

/* A session's id is as good as its locks: only who named it reads it. */
static void add_data(struct rk_buf *out, const struct rk_event *event)
{
    switch (event->kind) {
    case RK_EVENT_LOCK_LOST:
        add_text(out, "{\"resource\":", event->resource);
        add_text(out, ",\"owner\":", event->owner);
        add_number(out, ",\"fence\":", event->fence);
        break;
    case RK_EVENT_INVALIDATE:
        add_text(out, "{\"cache\":", event->cache);
        if (event->key.size > 0) add_text(out, ",\"key\":", event->key);
        if (event->prefix.size > 0) add_text(out, ",\"prefix\":", event->prefix);
        if (event->tag.size > 0) add_text(out, ",\"tag\":", event->tag);
        add_number(out, ",\"version\":", event->version);
        rk_buf_append_string(out, event->is_stored ? ",\"stored\":true" : "");
        break;
    case RK_EVENT_TOPIC_READY: add_text(out, "{\"topic\":", event->topic); break;
    default: add_text(out, "{\"session\":", event->session); break;
    }
    rk_buf_append_string(out, "}\n\n");
}

static size_t pending(const struct http_stream *stream)
{
    return stream->out.size + rk_stream_pending(rk_http_stream(stream->in));
}

static bool on_event(struct rk_subscriber *listener, const struct rk_told *told)
{
    struct http_stream *stream = RK_CONTAINER(listener, struct http_stream, listener);
    struct rk_buf *out = &stream->out;
    /* After a gap it is to have read most of the rest, or the next one follows at once. */
    if (pending(stream) > (told->event != NULL ? OUT_MAX : OUT_MAX / 4)) return false;
    if (told->is_place) add_id(stream);
    rk_buf_append_string(out, "event: ");
    if (told->event == NULL) {
        rk_buf_append_string(out, "gap\ndata: {}\n\n");
        return true;
    }
    rk_buf_append_string(out, rk_event_name(told->event->kind));
    rk_buf_append_string(out, "\ndata: ");
    add_data(out, told->event);
    return true;
}

static void on_complete(struct rk_subscriber *listener, uint64_t age_us)
{
    struct http_stream *stream = RK_CONTAINER(listener, struct http_stream, listener);
    if (pending(stream) > OUT_MAX) return;
    add_id(stream);
    add_number(&stream->out, "event: complete\ndata: {\"age_ms\":", (age_us + 999) / 1000);
    rk_buf_append_string(&stream->out, "}\n\n");
}

/* --- sending ------------------------------------------------------------------------- */

/* Events wait here while the socket is full: the connection's buffer shrinks only when it
 * is empty. */
static void flush(struct http_request *in)
{
    struct http_stream *stream = in->context;
    struct rk_stream *socket = rk_http_stream(in);
    if (stream->out.is_failed) {
        rk_http_abort(in, false);
        return;
    }
    if (stream->out.size == 0) return;
    if (!socket->is_write_armed) {
        rk_http_write(in, rk_buf_slice(&stream->out));
        rk_buf_reset(&stream->out);
    }
    socket->held_size = stream->out.size;
    rk_stream_touch(socket);
}

/* The client can reconnect with its last event ID, if it still has permission. */
static void on_logged_out(struct rk_login *login)
{
    rk_http_abort(RK_CONTAINER(login, struct http_request, login), false);
}

static void on_narrowed(struct rk_login *login)
{
    struct http_stream *stream = RK_CONTAINER(login, struct http_request, login)->context;
    rk_events_interrupt(&stream->http->events, &stream->listener);
}

/* A reader that is gone is found by writing to it. */
static void beat(struct http_stream *stream, uint64_t now_us)
{
    stream->beat_us = now_us + BEAT_US;
    rk_list_remove(&stream->link);
    rk_list_push_back(&stream->http->streams, &stream->link);
    if (pending(stream) <= OUT_MAX) rk_buf_append_string(&stream->out, ":\n\n");
    rk_events_ask(&stream->http->events, &stream->listener);
}

void rk_http_events_run(struct rk_http *http)
{
    uint64_t now_us = http->services->reactor->start_us;
    rk_events_run(&http->events);
    if (rk_host_out_of_service(http->services->host) != NULL) {
        rk_list_each_safe (link, &http->streams)
            rk_http_abort(RK_CONTAINER(link, struct http_stream, link)->in, false);
    }
    if (rk_list_is_empty(&http->streams)) return;
    struct rk_list *first = rk_list_first(&http->streams);
    while (RK_CONTAINER(first, struct http_stream, link)->beat_us <= now_us) {
        beat(RK_CONTAINER(first, struct http_stream, link), now_us);
        first = rk_list_first(&http->streams);
    }
    rk_list_each_safe (link, &http->streams)
        flush(RK_CONTAINER(link, struct http_stream, link)->in);
}

/* --- a new reader -------------------------------------------------------------------- */

/* A parameter that may come several times. */
static bool read_names(struct http_request *in, struct rk_strings *out, const char *name)
{
    struct rk_slice wanted = rk_slice_of_string(name);
    (void)rk_http_field(in, name, name);
    out->items = rk_arena_calloc(in->http->services->arena, in->parameters.count + 1,
                                 sizeof(*out->items));
    if (out->items == NULL) return false;
    for (uint32_t i = 0; i < in->parameters.count; i++)
        if (rk_slice_is_equal(in->parameters.items[i].name, wanted))
            out->items[out->count++] = in->parameters.items[i].value;
    return true;
}

static bool read_wish(struct http_request *in, struct rk_event_wish *wish)
{
    const char *position = rk_http_field(in, "position", "Rukun-Position");
    const char *last = rk_http_header(in, "Last-Event-ID");
    const char *session = rk_http_field(in, "session", "Rukun-Session");
    const char *owner = rk_http_field(in, "owner", "Rukun-Owner");
    *wish = (struct rk_event_wish){.ordinal = UINT32_MAX};
    in->has_lists = true;
    if (!read_names(in, &wish->caches, "cache") ||
        !read_names(in, &wish->topics, "topic") || !read_names(in, &wish->locks, "lock")) {
        rk_http_problem(in, RK_ENOMEM, NULL,
                        "out of memory while reading the request; retry later");
        return false;
    }
    if (!rk_http_fields_check(in)) return false;
    if (session != NULL) wish->session = rk_slice_of_string(session);
    if (owner != NULL) wish->owner = rk_slice_of_string(owner);
    /* What a browser adds when it comes back is newer than the address. */
    if (last != NULL && last[0] != '\0') position = last;
    if (position != NULL && rk_position_parse(&wish->after, rk_slice_of_string(position),
                                              in->http->services->arena) != RK_OK) {
        rk_http_problem(in, RK_EINVAL, position == last ? "Last-Event-ID" : "position",
                        "\"%.60s\" is not a valid read position; pass it exactly as a "
                        "response or event returned it",
                        position);
        return false;
    }
    return true;
}

static void send_headers(struct http_request *in)
{
    rk_http_add_header(in, "X-Accel-Buffering", "no"); /* proxies: pass it on */
    rk_http_begin(in, 200, "text/event-stream", HTTP_SIZE_UNKNOWN);
    if (in->method == HTTP_HEAD) rk_http_end(in);
}

static void begin(struct http_request *in, const struct rk_event_wish *wish)
{
    struct rk_http *http = in->http;
    struct http_stream *stream = rk_calloc(1, sizeof(*stream));
    struct rk_event_start start;
    struct rk_reply refusal;
    if (stream == NULL) {
        rk_http_problem(in, RK_ENOMEM, NULL,
                        "out of memory while opening the event stream; retry later");
        return;
    }
    stream->http = http;
    stream->in = in;
    rk_access_hold(&in->login, on_logged_out);
    if (!rk_access_open_stream(&in->login, &refusal)) {
        stream_free(stream);
        /* A client that leaks streams would leak this connection too. */
        in->is_last = true;
        rk_http_refused(in);
        rk_http_reply(in, &refusal);
        return;
    }
    stream->listener.login = &in->login;
    stream->listener.told = on_event;
    stream->listener.complete = on_complete;
    rk_buf_init(&stream->out);
    enum rk_status status =
        rk_events_listen(&http->events, &stream->listener, wish, &start);
    if (status == RK_OK && in->method != HTTP_HEAD && stream->listener.name_count > 0) {
        if (wish->after.history != 0 && start.is_gap) {
            add_id(stream);
            rk_buf_append_string(&stream->out, "event: gap\ndata: {}\n\n");
        }
        rk_list_push_front(&http->streams, &stream->link); /* beats at once */
        send_headers(in);
        rk_socket_tune(rk_http_stream(in)->fd, WRITE_TIMEOUT_MS);
        in->context = stream;
        in->login.narrowed = on_narrowed;
        in->cancel = on_cancel;
        in->drained = flush;
        in->is_watched = true;
        return;
    }
    bool is_empty = stream->listener.name_count == 0;
    stream_free(stream);
    if (status != RK_OK)
        rk_http_problem(in, status, NULL, "%s", rk_events_refusal(status));
    else if (is_empty)
        rk_http_problem(in, RK_EINVAL, NULL,
                        "no subscription given; add at least one of cache=, topic=, lock=, "
                        "session= or owner=");
    else
        send_headers(in);
}

bool rk_http_events(struct http_request *in)
{
    struct rk_event_wish wish;
    if (strcmp(in->path, "/events") != 0) return false;
    if (!rk_http_allow(in, "GET, HEAD")) return true;
    if (!rk_events_are_here(in->http->services, RK_PART_DATA))
        rk_http_problem(in, RK_EUNSUPPORTED, NULL,
                        "event streams are not supported with Redis Cluster, which can "
                        "silently drop pub/sub messages between its nodes");
    else if (read_wish(in, &wish))
        begin(in, &wish);
    return true;
}
