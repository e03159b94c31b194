#include "rukund/listener/listener.h"

#include "base/alloc.h"

#include <errno.h>
#include <event2/event.h>
#include <netdb.h>
#include <netinet/in.h>
#include <unistd.h>

enum {
    REFUSED_MAX = 64, /* that are told why at a time; others are closed at once */
    REFUSED_US = 1000000,
    REFUSED_AGAIN_MS = 1000,
    QUIET_US = 10000000,
};

struct rk_place {
    struct rk_map_node node; /* in strangers->places, by */
    struct rk_network network;
    uint32_t count;
};

/* --- who is counted ------------------------------------------------------------------ */

void rk_strangers_init(struct rk_strangers *strangers)
{
    rk_map_init(&strangers->places);
    rk_list_init(&strangers->refused);
}

static struct rk_place *place_of(struct rk_strangers *strangers,
                                 const struct rk_network *network)
{
    struct rk_slice key = rk_slice_of(network->bytes, sizeof(network->bytes));
    struct rk_map_node *node = rk_map_find(&strangers->places, key);
    if (node != NULL) return RK_CONTAINER(node, struct rk_place, node);
    struct rk_place *place = rk_calloc(1, sizeof(*place));
    if (place == NULL) return NULL;
    place->network = *network;
    place->node.key = rk_slice_of(place->network.bytes, sizeof(place->network.bytes));
    if (rk_map_insert(&strangers->places, &place->node) == RK_OK) return place;
    rk_free(place);
    return NULL;
}

bool rk_strangers_take(struct rk_listener *listener, struct rk_stranger *stranger, int fd)
{
    struct rk_strangers *strangers = &listener->listeners->strangers;
    const struct rk_services *services = listener->services;
    uint64_t most = services->config->max_strangers;
    struct rk_network network;
    if (rk_access_is_open(services->access)) return true;
    if (most > 0 && rk_network_of_peer(&network, fd) && !network.is_loopback) {
        struct rk_place *place = place_of(strangers, &network);
        if (place != NULL && place->count >= most) return false;
        if (place != NULL) place->count++;
        stranger->place = place;
    }
    stranger->until_us =
        rk_clock_us() + listener->protocol->first_request_ms * UINT64_C(1000);
    rk_list_push_back(&listener->silent, &stranger->link);
    return true;
}

void rk_strangers_leave(struct rk_strangers *strangers, struct rk_stranger *stranger)
{
    struct rk_place *place = stranger->place;
    rk_list_remove(&stranger->link);
    stranger->place = NULL;
    if (place == NULL || --place->count > 0) return;
    rk_map_remove(&strangers->places, &place->node);
    rk_free(place);
}

void rk_strangers_expire(struct rk_listener *listener)
{
    struct rk_list *link;
    while ((link = rk_list_first(&listener->silent)) != NULL) {
        struct rk_stranger *stranger = RK_CONTAINER(link, struct rk_stranger, link);
        if (stranger->until_us > listener->services->reactor->start_us) break;
        rk_list_remove(link);
        stranger->overdue(stranger);
    }
}

/* --- one too many -------------------------------------------------------------------- */

struct refusal {
    struct rk_list link; /* in strangers->refused */
    struct rk_strangers *strangers;
    struct event *event;
    int fd;
    struct rk_listener *listener;
    bool is_told;
    uint64_t until_us;
};

static void refusal_free(struct refusal *refusal)
{
    rk_list_remove(&refusal->link);
    refusal->strangers->refused_count--;
    if (refusal->event != NULL) event_free(refusal->event);
    (void)close(refusal->fd);
    rk_free(refusal);
}

static struct rk_slice rejection(struct rk_listener *listener)
{
    struct rk_buf *out = listener->services->reply_buf;
    struct rk_reply problem;
    rk_reply_problem(&problem, RK_OP_NONE, RK_EBUSY, NULL,
                     "too many unauthenticated connections from this address; authenticate "
                     "or close some, then retry");
    problem.retry_after_ms = REFUSED_AGAIN_MS;
    rk_buf_reset(out);
    if (listener->protocol->reject(listener, out, &problem) != RK_OK || out->is_failed)
        rk_buf_reset(out);
    return rk_buf_slice(out);
}

static void tell(const struct refusal *refusal, enum rk_tls_first first)
{
    /* A fatal alert, "user canceled": the one for what has nothing to do with TLS. */
    static const uint8_t alert[] = {21, 3, 1, 0, 2, 2, 90};
    struct rk_slice words = rk_slice_of(alert, sizeof(alert));
    if (first != RK_TLS_FIRST_TLS || refusal->listener->listeners->secure.tls == NULL)
        words = rejection(refusal->listener);
    (void)send(refusal->fd, words.data, words.size, MSG_NOSIGNAL);
    (void)shutdown(refusal->fd, SHUT_WR);
}

/* What comes is read until the other end closes: else the socket would be reset, and the
 * words lost. */
static void on_refused(evutil_socket_t fd, short what, void *context)
{
    struct refusal *refusal = context;
    char bytes[4096];
    bool is_over = (what & EV_TIMEOUT) != 0 || rk_clock_us() > refusal->until_us;
    enum rk_tls_first first =
        is_over || refusal->is_told ? RK_TLS_FIRST_END : rk_tls_peek(fd);
    if (first == RK_TLS_FIRST_NONE) return;
    if (first != RK_TLS_FIRST_END) {
        tell(refusal, first);
        refusal->is_told = true;
    }
    ssize_t size = is_over ? 0 : recv(fd, bytes, sizeof(bytes), 0);
    if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR)) refusal_free(refusal);
}

static void note(struct rk_strangers *strangers, const struct rk_services *services, int fd)
{
    struct sockaddr_storage address;
    socklen_t size = sizeof(address);
    char host[NI_MAXHOST] = "";
    uint64_t now_us = rk_clock_us();
    services->metrics->strangers_refused++;
    if (now_us < strangers->quiet_until_us) return;
    strangers->quiet_until_us = now_us + QUIET_US;
    if (getpeername(fd, (struct sockaddr *)&address, &size) == 0)
        (void)getnameinfo((struct sockaddr *)&address, size, host, sizeof(host), NULL, 0,
                          NI_NUMERICHOST);
    rk_log_event(services->log, RK_LOG_WARN,
                 "rejecting connections: too many unauthenticated connections from one "
                 "address (--max-unauthenticated-connections)",
                 RK_LOG_TEXT("address", host),
                 RK_LOG_NUMBER("max-strangers", services->config->max_strangers));
}

void rk_strangers_refuse(struct rk_listener *listener, int fd)
{
    struct rk_strangers *strangers = &listener->listeners->strangers;
    static const struct timeval patience = {REFUSED_US / 1000000, REFUSED_US % 1000000};
    struct refusal *refusal = NULL;
    note(strangers, listener->services, fd);
    if (strangers->refused_count < REFUSED_MAX) refusal = rk_calloc(1, sizeof(*refusal));
    if (refusal == NULL) {
        (void)close(fd);
        return;
    }
    refusal->strangers = strangers;
    refusal->fd = fd;
    refusal->listener = listener;
    refusal->until_us = rk_clock_us() + REFUSED_US;
    rk_list_push_back(&strangers->refused, &refusal->link);
    strangers->refused_count++;
    refusal->event = event_new(listener->services->reactor->base, fd, EV_READ | EV_PERSIST,
                               on_refused, refusal);
    if (refusal->event == NULL || event_add(refusal->event, &patience) != 0)
        refusal_free(refusal);
}

void rk_strangers_fini(struct rk_strangers *strangers)
{
    rk_list_each_safe (link, &strangers->refused)
        refusal_free(RK_CONTAINER(link, struct refusal, link));
    rk_map_fini(&strangers->places);
}
