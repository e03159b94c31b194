#include "fetch.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "channel.h"
#include "internal.h"

enum { ANSWER_MAX = 4 << 20 };

struct rk_fetch {
    struct rukun_client *client;
    char address[RK_ADDRESS_SIZE];
    struct bufferevent *stream;
    struct rk_channel *channel; /* NULL: not connected yet */
    bool has_asked;
    bool is_done;
    rk_fetch_done done;
    void *context;
};

static void end(struct rk_fetch *fetch, int status, struct rk_slice body, const char *why)
{
    if (fetch->is_done) return;
    fetch->is_done = true;
    (void)bufferevent_disable(fetch->stream, EV_READ | EV_WRITE);
    fetch->done(fetch->context, status, body, why);
}

void rk_fetch_authorization(char out[RK_FETCH_AUTHORIZATION_SIZE],
                            const struct rukun_client *client)
{
    (void)snprintf(out, RK_FETCH_AUTHORIZATION_SIZE, "%s%s",
                   client->token[0] != '\0' ? "Bearer " : "", client->token);
    /* A line break would end the header. No valid token has one, so the node rejects it. */
    for (char *at = out; *at != '\0'; at++)
        if ((unsigned char)*at < ' ') *at = '?';
}

/* HTTP/1.0 has no chunks: the end of the connection is that of the answer. */
static void ask(struct rk_fetch *fetch)
{
    char authorization[RK_FETCH_AUTHORIZATION_SIZE];
    char request[RK_ADDRESS_SIZE + RK_FETCH_AUTHORIZATION_SIZE + 64];
    rk_fetch_authorization(authorization, fetch->client);
    int size =
        snprintf(request, sizeof(request), "GET /cluster HTTP/1.0\r\nHost: %s%s%s\r\n\r\n",
                 fetch->address, authorization[0] != '\0' ? "\r\nAuthorization: " : "",
                 authorization);
    fetch->has_asked = true;
    if (!rk_channel_write(fetch->channel, request, (size_t)size))
        end(fetch, 0, RK_SLICE_EMPTY, "out of memory");
}

static void take_answer(struct rk_fetch *fetch, const char *why)
{
    struct evbuffer *input = rk_channel_input(fetch->channel);
    struct evbuffer_ptr head = evbuffer_search(input, "\r\n\r\n", 4, NULL);
    size_t size = evbuffer_get_length(input);
    const char *text = (const char *)evbuffer_pullup(input, -1);
    if (head.pos < 0 || size < 12 || memcmp(text, "HTTP/1.", 7) != 0) {
        end(fetch, 0, RK_SLICE_EMPTY, size == 0 ? why : "the response is not HTTP");
        return;
    }
    size_t body = (size_t)head.pos + 4;
    end(fetch, (int)strtol(text + 9, NULL, 10), rk_slice_of(text + body, size - body), why);
}

static void on_read(struct bufferevent *stream, void *context)
{
    struct rk_fetch *fetch = context;
    (void)stream;
    enum rk_status status = rk_channel_read(fetch->channel);
    if (status == RK_EPROTO)
        take_answer(fetch, rk_channel_reason(fetch->channel));
    else if (evbuffer_get_length(rk_channel_input(fetch->channel)) > ANSWER_MAX)
        end(fetch, 0, RK_SLICE_EMPTY, "the response exceeds 4 MiB");
    else if (status == RK_OK && !fetch->has_asked)
        ask(fetch);
}

static void on_event(struct bufferevent *stream, short what, void *context)
{
    struct rk_fetch *fetch = context;
    if ((what & BEV_EVENT_CONNECTED) != 0) {
        rk_socket_no_sigpipe(bufferevent_getfd(stream));
        fetch->channel = rk_channel_new(fetch->client->trust, fetch->address, stream);
        if (fetch->channel == NULL) end(fetch, 0, RK_SLICE_EMPTY, "out of memory");
        return;
    }
    const char *why = "connection closed by the node";
    if ((what & BEV_EVENT_TIMEOUT) != 0)
        why = "no response";
    else if ((what & BEV_EVENT_ERROR) != 0)
        why = evutil_socket_error_to_string(EVUTIL_SOCKET_ERROR());
    if (fetch->channel != NULL)
        take_answer(fetch, why);
    else
        end(fetch, 0, RK_SLICE_EMPTY, why);
}

struct rk_fetch *rk_fetch_new(struct rukun_client *client, const char *address,
                              const struct addrinfo *to, uint64_t limit_ms,
                              rk_fetch_done done, void *context)
{
    struct timeval limit = {(time_t)(limit_ms / 1000),
                            (suseconds_t)(limit_ms % 1000) * 1000};
    struct rk_fetch *fetch = rk_calloc(1, sizeof(*fetch));
    if (fetch == NULL) return NULL;
    fetch->client = client;
    fetch->done = done;
    fetch->context = context;
    (void)snprintf(fetch->address, sizeof(fetch->address), "%s", address);
    /* What fails at once is told of in the loop, as all else. */
    fetch->stream = bufferevent_socket_new(client->base, -1,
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

bool rk_fetch_is_mismatch(const struct rk_fetch *fetch)
{
    return fetch != NULL && fetch->channel != NULL &&
           rk_channel_is_mismatch(fetch->channel);
}

void rk_fetch_free(struct rk_fetch *fetch)
{
    if (fetch == NULL) return;
    rk_channel_free(fetch->channel);
    if (fetch->stream != NULL) bufferevent_free(fetch->stream);
    rk_free(fetch);
}
