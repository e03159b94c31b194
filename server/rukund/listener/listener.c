/* The listening sockets: binding, accepting, and the hooks of their protocols. */
#include "rukund/listener/listener_internal.h"

#include "base/alloc.h"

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

enum {
    DESCRIPTORS_RESERVED = 128,
    PLAIN_SIZE = 5 << 10, /* of memory, for a connection with a waiting request */
    TLS_SIZE = 24 << 10,
    HANDSHAKE_SIZE = 48 << 10,
};

static struct rk_listener *listener_at(struct rk_list *link)
{
    return RK_CONTAINER(link, struct rk_listener, link);
}

/* Returns how many descriptors clients may use. */
static int raise_descriptor_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return INT_MAX;
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= INT_MAX) return INT_MAX;
    int all = (int)limit.rlim_cur;
    return all - (all > 2 * DESCRIPTORS_RESERVED ? DESCRIPTORS_RESERVED : all / 2);
}

struct rk_listeners *rk_listeners_new(const struct rk_services *services)
{
    struct rk_listeners *listeners = rk_calloc(1, sizeof(*listeners));
    if (listeners == NULL) return NULL;
    listeners->services = services;
    listeners->descriptor_max = raise_descriptor_limit();
    rk_list_init(&listeners->all);
    rk_map_init(&listeners->sources);
    return listeners;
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

static void log_failure(const struct rk_listener *listener, const char *address,
                        const char *reason)
{
    rk_log_event(listener->services->log, RK_LOG_ERROR, "cannot listen",
                 RK_LOG_TEXT("for", listener->protocol->name),
                 RK_LOG_TEXT("address", address), RK_LOG_TEXT("reason", reason));
}

/* Parses the address into listener->bound. config.c makes the same checks earlier, but only
 * for the settings that it lists. No protocol may expose an unsecured node. */
static bool check_address(struct rk_listener *listener, const char *text)
{
    const struct rk_config *config = listener->services->config;
    const char *reason = NULL;
    if (rk_address_parse(&listener->bound, text) != RK_OK)
        reason = "not a valid HOST:PORT address";
    else if (!config->insecure && !rk_address_is_loopback(&listener->bound) &&
             rk_config_open_needs(config) != NULL)
        reason = "the address is reachable from other machines; enable TLS and "
                 "authentication, or pass --insecure";
    if (reason != NULL) log_failure(listener, text, reason);
    return reason == NULL;
}

/* Returns the socket, or -1 after logging the reason. */
static int bind_address(struct rk_listener *listener, const char *text)
{
    struct rk_log *log = listener->services->log;
    struct rk_address *address = &listener->bound;
    const char *what = listener->protocol->name;
    char port[8], shown[RK_ADDRESS_MAX];
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found = NULL;
    const char *reason = NULL;
    int fd = -1;
    if (!check_address(listener, text)) return -1;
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
        log_failure(listener, text, reason);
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
    rk_log_event(log, RK_LOG_INFO, "listening", RK_LOG_TEXT("for", what),
                 RK_LOG_TEXT("address", shown));
    return fd;
}

static bool advertise(struct rk_listener *listener,
                      const struct rk_listener_options *options)
{
    const struct rk_listener *first = listener_at(listener->listeners->all.next);
    struct rk_address address = listener->bound;
    if (options->advertise[0] != '\0') {
        (void)snprintf(listener->advertised, RK_ADDRESS_MAX, "%s", options->advertise);
        return true;
    }
    if (rk_address_is_any(&address) &&
        (first == listener || rk_address_parse(&address, first->advertised) != RK_OK)) {
        rk_log_event(listener->services->log, RK_LOG_ERROR,
                     "cannot advertise a wildcard listen address; set this setting to "
                     "an address that others can reach",
                     RK_LOG_TEXT("setting", options->advertise_setting));
        return false;
    }
    address.port = listener->bound.port;
    rk_address_print(listener->advertised, &address);
    return true;
}

bool rk_listeners_bind(struct rk_listeners *listeners,
                       const struct rk_listener_options *options)
{
    if (options->address[0] == '\0') return true;
    struct rk_listener *listener = rk_calloc(1, sizeof(*listener));
    if (listener == NULL) {
        rk_log_line(listeners->services->log, RK_LOG_ERROR, "cannot listen: out of memory");
        return false;
    }
    listener->protocol = options->protocol;
    listener->services = listeners->services;
    listener->listeners = listeners;
    listener->connections_max = options->connections_max;
    rk_list_init(&listener->connections);
    rk_list_init(&listener->silent);
    rk_list_push_back(&listeners->all, &listener->link);
    listener->metrics.name = options->protocol->name;
    rk_list_push_back(&listener->services->metrics->protocols, &listener->metrics.link);
    listener->fd = bind_address(listener, options->address);
    return listener->fd >= 0 && advertise(listener, options);
}

struct rk_listener *rk_listeners_find(struct rk_listeners *listeners,
                                      const struct rk_protocol *protocol)
{
    rk_list_each (link, &listeners->all)
        if (listener_at(link)->protocol == protocol) return listener_at(link);
    return NULL;
}

bool rk_listeners_admit_descriptor(struct rk_listeners *listeners, int fd)
{
    struct rlimit limit = {0};
    if (fd >= 0 && fd < listeners->descriptor_max) return true;
    uint64_t now_us = rk_clock_us();
    if (now_us < listeners->descriptors_quiet_until_us) return false;
    listeners->descriptors_quiet_until_us = now_us + RK_LISTENER_QUIET_US;
    (void)getrlimit(RLIMIT_NOFILE, &limit);
    rk_log_event(listeners->services->log, RK_LOG_WARN,
                 "not accepting more client connections for lack of file descriptors; "
                 "raise the limit of open files (ulimit -n, LimitNOFILE in systemd)",
                 RK_LOG_NUMBER("connections", listeners->client_count),
                 RK_LOG_NUMBER("limit", limit.rlim_cur));
    return false;
}

static bool is_out_of_descriptors(const struct rk_listener *listener)
{
    /* A new descriptor is always the lowest free one. */
    int lowest = fcntl(evconnlistener_get_fd(listener->socket), F_DUPFD_CLOEXEC, 0);
    if (lowest >= 0) (void)close(lowest);
    return !rk_listeners_admit_descriptor(listener->listeners, lowest);
}

bool rk_listeners_have_memory(struct rk_listeners *listeners)
{
    const struct rk_services *services = listeners->services;
    const struct rk_memory *memory = services->pressure->memory;
    bool has_tls = listeners->secure.tls != NULL;
    uint64_t size = has_tls ? TLS_SIZE : PLAIN_SIZE;
    uint64_t unread_size = has_tls ? HANDSHAKE_SIZE : PLAIN_SIZE;
    if (rk_memory_admits(memory, listeners->client_count * size,
                         listeners->unread_count * unread_size))
        return true;
    uint64_t now_us = rk_clock_us();
    if (now_us < listeners->memory_quiet_until_us) return false;
    listeners->memory_quiet_until_us = now_us + RK_LISTENER_QUIET_US;
    rk_log_event(services->log, RK_LOG_WARN,
                 "not accepting more client connections for lack of memory; close idle "
                 "connections, or raise --memory-bytes",
                 RK_LOG_NUMBER("connections", listeners->client_count),
                 RK_LOG_NUMBER("used", memory->used),
                 RK_LOG_NUMBER("bound", memory->bound));
    return false;
}

static void check_capacity(struct rk_listener *listener)
{
    listener->is_deferring =
        listener->protocol->defers_accept &&
        (is_out_of_descriptors(listener) || !rk_listeners_have_memory(listener->listeners));
    if (listener->is_deferring) (void)evconnlistener_disable(listener->socket);
}

void rk_listeners_charge(void *context)
{
    struct rk_listeners *listeners = context;
    const struct rk_services *services = listeners->services;
    rk_reactor_count(services->reactor);
    if (services->reactor->is_over || !services->reactor->is_late ||
        listeners->is_throttled)
        return;
    listeners->is_throttled = true;
    /* libevent keeps accepting until the listener is disabled. */
    rk_list_each (link, &listeners->all)
        if (listener_at(link)->socket != NULL)
            (void)evconnlistener_disable(listener_at(link)->socket);
}

void rk_listeners_resume(struct rk_listeners *listeners)
{
    listeners->is_throttled = false;
    rk_list_each (link, &listeners->all) {
        struct rk_listener *listener = listener_at(link);
        if (listener->socket == NULL) continue;
        if (listener->is_deferring) check_capacity(listener);
        if (!listener->is_deferring) (void)evconnlistener_enable(listener->socket);
    }
}

static void on_accept(struct evconnlistener *socket, evutil_socket_t fd,
                      struct sockaddr *address, int size, void *context)
{
    struct rk_listener *listener = context;
    (void)socket;
    (void)address;
    (void)size;
    if (listener->protocol->adopt != NULL) {
        listener->protocol->adopt(listener, fd);
        return;
    }
    rk_connection_accept(listener, fd);
    check_capacity(listener);
    rk_listeners_charge(listener->listeners);
}

/* Pauses until rk_listeners_resume instead of failing in every iteration. */
static void on_accept_failed(struct evconnlistener *socket, void *context)
{
    const struct rk_listener *listener = context;
    if (errno == EMFILE || errno == ENFILE)
        (void)rk_listeners_admit_descriptor(listener->listeners, -1);
    (void)evconnlistener_disable(socket);
}

enum rk_status rk_listeners_open(struct rk_listeners *listeners)
{
    rk_list_each (link, &listeners->all) {
        struct rk_listener *listener = listener_at(link);
        listener->socket = evconnlistener_new(
            listeners->services->reactor->base, on_accept, listener,
            LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, 0, listener->fd);
        if (listener->socket == NULL) return RK_ENOMEM;
        listener->fd = -1;
        evconnlistener_set_error_cb(listener->socket, on_accept_failed);
        listener->state = rk_calloc(1, listener->protocol->state_size);
        if (listener->state == NULL) return RK_ENOMEM;
        enum rk_status status = listener->protocol->open(listener);
        if (status != RK_OK) return status;
        (void)is_out_of_descriptors(listener); /* warns before the first client */
    }
    return RK_OK;
}

void rk_listeners_prepare(struct rk_listeners *listeners)
{
    rk_list_each (link, &listeners->all) {
        struct rk_listener *listener = listener_at(link);
        if (listener->protocol->prepare != NULL) listener->protocol->prepare(listener);
    }
}

void rk_listeners_run(struct rk_listeners *listeners)
{
    rk_list_each (link, &listeners->all) {
        struct rk_listener *listener = listener_at(link);
        rk_unauthenticated_expire(listener);
        if (listener->protocol->run != NULL) listener->protocol->run(listener);
    }
}

bool rk_listeners_have_more(const struct rk_listeners *listeners)
{
    rk_list_each (link, &listeners->all) {
        const struct rk_listener *listener = listener_at(link);
        if (listener->protocol->has_more != NULL && listener->protocol->has_more(listener))
            return true;
    }
    return false;
}

static void close_socket(struct rk_listener *listener)
{
    if (listener->socket != NULL) evconnlistener_free(listener->socket);
    if (listener->fd >= 0) (void)close(listener->fd);
    listener->socket = NULL;
    listener->fd = -1;
}

void rk_listeners_stop(struct rk_listeners *listeners)
{
    rk_list_each (link, &listeners->all)
        if (listener_at(link)->protocol->adopt == NULL) close_socket(listener_at(link));
}

void rk_listeners_free(struct rk_listeners *listeners)
{
    if (listeners == NULL) return;
    /* In reverse order: dropping a client's calls may send frames to peers. */
    while (!rk_list_is_empty(&listeners->all)) {
        struct rk_listener *listener = listener_at(listeners->all.prev);
        close_socket(listener);
        rk_list_each_safe (link, &listener->connections)
            rk_connection_close(RK_CONTAINER(link, struct rk_connection, link), false);
        if (listener->state != NULL && listener->protocol->close != NULL)
            listener->protocol->close(listener);
        rk_list_remove(&listener->metrics.link);
        rk_list_remove(&listener->link);
        rk_free(listener->state);
        rk_free(listener);
    }
    rk_map_fini(&listeners->sources);
    if (listeners->secure.timer != NULL) event_free(listeners->secure.timer);
    rk_tls_free(listeners->secure.tls);
    rk_free(listeners);
}
