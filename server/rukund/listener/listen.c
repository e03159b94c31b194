/* Listening sockets, their addresses, and what to do when no more connections can be taken.
 */
#include "rukund/runtime/worker.h"

#include <errno.h>
#include <event2/event.h>
#include <event2/listener.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

/* Its context is the owner's, so it can do no more than rest. */
static void on_accept_failed(struct evconnlistener *listener, void *context)
{
    (void)context;
    (void)evconnlistener_disable(listener);
}

void rk_worker_guard(struct rk_worker *worker, struct evconnlistener *listener)
{
    evconnlistener_set_error_cb(listener, on_accept_failed);
    for (int i = 0; i < RK_WORKER_LISTENERS; i++) {
        if (worker->listeners[i] != NULL) continue;
        worker->listeners[i] = listener;
        return;
    }
}

void rk_worker_unguard(struct rk_worker *worker, struct evconnlistener *listener)
{
    for (int i = 0; i < RK_WORKER_LISTENERS; i++)
        if (worker->listeners[i] == listener) worker->listeners[i] = NULL;
}

void rk_worker_raise_limits(struct rk_worker *worker)
{
    struct rlimit limit;
    worker->descriptor_max = INT_MAX;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= INT_MAX) return;
    int all = (int)limit.rlim_cur;
    worker->descriptor_max =
        all - (all > 2 * RK_WORKER_RESERVED ? RK_WORKER_RESERVED : all / 2);
}

bool rk_worker_is_crowded(const struct rk_worker *worker)
{
    if (worker->listeners[0] == NULL) return false;
    /* A new descriptor is the lowest that is free. */
    int lowest = fcntl(evconnlistener_get_fd(worker->listeners[0]), F_DUPFD_CLOEXEC, 0);
    if (lowest < 0) return true;
    (void)close(lowest);
    return lowest >= worker->descriptor_max;
}

void rk_worker_accepted(struct rk_worker *worker)
{
    rk_worker_count(worker);
    if (worker->reactor.is_over || !worker->reactor.is_late || worker->has_callers) return;
    worker->has_callers = true;
    /* libevent takes one connection after the other until its listener is disabled. */
    for (int i = 0; i < RK_WORKER_LISTENERS; i++)
        if (worker->listeners[i] != NULL)
            (void)evconnlistener_disable(worker->listeners[i]);
}

void rk_worker_listen_again(struct rk_worker *worker)
{
    worker->has_callers = false;
    if (worker->is_resting && rk_worker_is_crowded(worker)) return;
    worker->is_resting = false;
    for (int i = 0; i < RK_WORKER_LISTENERS; i++)
        if (worker->listeners[i] != NULL) (void)evconnlistener_enable(worker->listeners[i]);
}

/* Returns the socket, or -1 with errno set. */
static int listen_at(const struct addrinfo *address)
{
    int yes = 1, no = 0;
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return -1;
    /* [::] includes IPv4, whatever the system's default is. */
    if (address->ai_family == AF_INET6)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof(no));
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes)) == 0 &&
        bind(fd, address->ai_addr, address->ai_addrlen) == 0 && listen(fd, 512) == 0)
        return fd;
    int error_number = errno;
    (void)close(fd);
    errno = error_number;
    return -1;
}

static bool has_ipv6(void)
{
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0) (void)close(fd);
    return fd >= 0;
}

/* "", "*" and "::" mean every address of every family that the kernel has. */
static const char *host_to_bind(const struct rk_address *address)
{
    if (!rk_address_is_any(address) || strcmp(address->host, "0.0.0.0") == 0)
        return address->host;
    return has_ipv6() ? "::" : "0.0.0.0";
}

int rk_worker_listen(struct rk_worker *worker, const char *what, const char *text,
                     struct rk_address *address)
{
    char port[8], shown[RK_ADDRESS_MAX];
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found = NULL;
    const char *reason = NULL;
    int fd = -1;
    if (rk_address_parse(address, text) != RK_OK) return -1; /* checked with the settings */
    (void)snprintf(port, sizeof(port), "%u", (unsigned)address->port);
    int result = getaddrinfo(host_to_bind(address), port, &hints, &found);
    if (result != 0) {
        reason = gai_strerror(result);
    } else {
        fd = listen_at(found);
        if (fd < 0) reason = strerror(errno);
        freeaddrinfo(found);
    }
    if (reason != NULL) {
        rk_log_event(&worker->log, RK_LOG_ERROR, "cannot listen", RK_LOG_TEXT("for", what),
                     RK_LOG_TEXT("address", text), RK_LOG_TEXT("reason", reason));
        return -1;
    }
    struct sockaddr_storage bound;
    socklen_t size = sizeof(bound);
    char number[8];
    if (getsockname(fd, (struct sockaddr *)&bound, &size) == 0 &&
        getnameinfo((struct sockaddr *)&bound, size, NULL, 0, number, sizeof(number),
                    NI_NUMERICSERV) == 0)
        address->port = (uint16_t)strtoul(number, NULL, 10);
    rk_address_print(shown, address);
    rk_log_event(&worker->log, RK_LOG_INFO, "listening", RK_LOG_TEXT("for", what),
                 RK_LOG_TEXT("address", shown));
    return fd;
}

/* What others are told: as wished, else as bound, with the host that peers use where
 * every address is bound. */
static bool advertise(struct rk_worker *worker, char out[RK_ADDRESS_MAX], const char *wish,
                      const struct rk_address *bound, const char *setting)
{
    struct rk_address told = *bound, peer;
    if (wish[0] != '\0') {
        (void)snprintf(out, RK_ADDRESS_MAX, "%s", wish);
        return true;
    }
    if (rk_address_is_any(bound)) {
        if (worker->peer_address[0] == '\0' ||
            rk_address_parse(&peer, worker->peer_address) != RK_OK) {
            rk_log_event(&worker->log, RK_LOG_ERROR,
                         "cannot advertise a wildcard listen address; set this setting to "
                         "an address that others can reach",
                         RK_LOG_TEXT("setting", setting));
            return false;
        }
        memcpy(told.host, peer.host, sizeof(told.host));
    }
    rk_address_print(out, &told);
    return true;
}

bool rk_worker_advertise(struct rk_worker *worker, const struct rk_address *http,
                         const struct rk_address *rpc, const struct rk_address *peer)
{
    const struct rk_config *config = worker->config;
    const char *wish = config->advertise_peer;
    for (uint32_t i = 0; wish[0] == '\0' && i < config->node_count; i++)
        if (strcmp(config->nodes[i].name, config->name) == 0) wish = config->nodes[i].peer;
    return advertise(worker, worker->peer_address, wish, peer, "advertise-peer") &&
           advertise(worker, worker->http_address, config->advertise_http, http,
                     "advertise-http") &&
           advertise(worker, worker->rpc_address, config->advertise_rpc, rpc,
                     "advertise-rpc");
}
