#include "net/fetch.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <netdb.h>

#include "base/alloc.h"
#include "net/channel.h"
#include "net/http.h"
#include "util/platform.h"

enum { RESPONSE_MAX = 4 << 20 };

struct rk_fetch {
    struct rk_fetch_options options;
    struct bufferevent *stream;
    struct rk_channel *channel; /* NULL: plaintext, or not connected yet */
    bool is_connected;
    bool is_sent;
    bool is_done;
    size_t received_size;
    struct rk_get_response response;
    bool is_timeout;
};

static void end(struct rk_fetch *fetch, int status, const char *why)
{
    if (fetch->is_done) return;
    fetch->is_done = true;
    (void)bufferevent_disable(fetch->stream, EV_READ | EV_WRITE);
    const struct rk_fetch_result result = {
        .status = status,
        .body = status != 0 ? rk_buf_slice(&fetch->response.body) : RK_SLICE_EMPTY,
        .why = why,
        .is_timeout = fetch->is_timeout,
        .was_connected = fetch->is_connected,
        .is_mismatch = fetch->channel != NULL && rk_channel_is_mismatch(fetch->channel)};
    fetch->options.done(fetch->options.context, &result);
}

static void send_request(struct rk_fetch *fetch)
{
    char request[RK_GET_REQUEST_SIZE];
    size_t size =
        rk_get_format(request, fetch->options.address, "/cluster", fetch->options.token);
    fetch->is_sent = fetch->channel != NULL
                         ? rk_channel_write(fetch->channel, request, size)
                         : bufferevent_write(fetch->stream, request, size) == 0;
    if (!fetch->is_sent) end(fetch, 0, "out of memory");
}

static void parse(struct rk_fetch *fetch, struct evbuffer *from)
{
    size_t size = evbuffer_get_length(from);
    struct rk_slice input = rk_slice_of(evbuffer_pullup(from, -1), size);
    fetch->received_size += size;
    if (size > 0 && input.data == NULL) end(fetch, 0, "out of memory");
    if (fetch->received_size > RESPONSE_MAX) end(fetch, 0, "the response exceeds 4 MiB");
    if (size > 0 && !fetch->is_done) {
        if (rk_get_parse(&fetch->response, input) != NULL)
            end(fetch, 0,
                fetch->response.body.is_failed ? "out of memory" : RK_GET_NOT_HTTP);
        else if (fetch->response.state == RK_GET_DONE)
            end(fetch, fetch->response.status, "");
    }
    (void)evbuffer_drain(from, size);
}

static void on_closed(struct rk_fetch *fetch, const char *why)
{
    enum rk_get_state state = fetch->response.state;
    if (fetch->received_size > 0 && state == RK_GET_HEADERS) why = RK_GET_NOT_HTTP;
    end(fetch, state == RK_GET_BODY_UNTIL_CLOSE ? fetch->response.status : 0, why);
}

static void on_read(struct bufferevent *stream, void *context)
{
    struct rk_fetch *fetch = context;
    if (fetch->channel == NULL) {
        parse(fetch, bufferevent_get_input(stream));
        return;
    }
    enum rk_status status = rk_channel_read(fetch->channel);
    parse(fetch, rk_channel_input(fetch->channel));
    if (status == RK_EPROTO)
        on_closed(fetch, rk_channel_reason(fetch->channel));
    else if (status == RK_OK && !fetch->is_sent)
        send_request(fetch);
}

static void on_event(struct bufferevent *stream, short what, void *context)
{
    struct rk_fetch *fetch = context;
    if ((what & BEV_EVENT_CONNECTED) != 0) {
        rk_socket_no_sigpipe(bufferevent_getfd(stream));
        fetch->is_connected = true;
        if (fetch->options.trust == NULL) {
            send_request(fetch);
            return;
        }
        fetch->channel =
            rk_channel_new(fetch->options.trust, fetch->options.address, stream);
        if (fetch->channel == NULL) end(fetch, 0, "out of memory");
    } else if ((what & BEV_EVENT_TIMEOUT) != 0) {
        fetch->is_timeout = true;
        on_closed(fetch, "no response");
    } else if ((what & BEV_EVENT_ERROR) != 0) {
        on_closed(fetch, evutil_socket_error_to_string(EVUTIL_SOCKET_ERROR()));
    } else {
        on_closed(fetch, "connection closed by the node");
    }
}

struct rk_fetch *rk_fetch_new(const struct rk_fetch_options *options,
                              const struct addrinfo *to)
{
    struct timeval limit = {(time_t)(options->timeout_ms / 1000),
                            (suseconds_t)(options->timeout_ms % 1000) * 1000};
    struct rk_fetch *fetch = rk_calloc(1, sizeof(*fetch));
    if (fetch == NULL) return NULL;
    fetch->options = *options;
    rk_get_init(&fetch->response);
    /* Deferred callbacks report an immediate failure from the loop, like any other. */
    fetch->stream = bufferevent_socket_new(options->base, -1,
                                           BEV_OPT_CLOSE_ON_FREE | BEV_OPT_DEFER_CALLBACKS);
    if (fetch->stream != NULL) {
        bufferevent_setcb(fetch->stream, on_read, NULL, on_event, fetch);
        bufferevent_set_timeouts(fetch->stream, &limit, &limit);
        bufferevent_enable(fetch->stream, EV_READ | EV_WRITE);
        if (bufferevent_socket_connect(fetch->stream, to->ai_addr, (int)to->ai_addrlen) ==
            0)
            return fetch;
    }
    rk_fetch_free(fetch);
    return NULL;
}

void rk_fetch_free(struct rk_fetch *fetch)
{
    if (fetch == NULL) return;
    rk_channel_free(fetch->channel);
    if (fetch->stream != NULL) bufferevent_free(fetch->stream);
    rk_get_fini(&fetch->response);
    rk_free(fetch);
}
