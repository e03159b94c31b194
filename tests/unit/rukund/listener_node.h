/* listener_node.h - one listener on loopback, with the parts of a node that it needs. */
#ifndef RK_TESTS_LISTENER_NODE_H
#define RK_TESTS_LISTENER_NODE_H

#include "rukund/auth/access_internal.h"
#include "rukund/listener/listener.h"

#include <event2/event.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

static struct node {
    struct rk_config config;
    struct rk_log log;
    struct rk_metrics metrics;
    struct rk_reactor reactor;
    struct rk_streams streams;
    struct rk_buffers buffers;
    struct rk_calls calls;
    struct rk_access access;
    struct rk_buf text;
    struct rk_memory memory;
    struct rk_pressure pressure;
    struct rk_services services;
    struct rk_listeners *listeners;
    struct rk_listener *listener;
    uint64_t skew_us;  /* added to the time of each iteration */
    uint32_t bulk_max; /* for rk_streams_look */
} node;

static inline void begin(void *context)
{
    (void)context;
}

/* flags: arguments of rukund, up to a NULL. */
static inline void open_listener(const struct rk_listener_options *row,
                                 const char *const *flags)
{
    static char texts[16][64] = {"rukund"};
    char *arguments[16] = {texts[0]}, *const environment[] = {NULL};
    char error[RK_CONFIG_ERROR_MAX];
    int count = 1;
    for (; flags[count - 1] != NULL; count++) {
        (void)snprintf(texts[count], sizeof(texts[count]), "%s", flags[count - 1]);
        arguments[count] = texts[count];
    }
    memset(&node, 0, sizeof(node));
    node.bulk_max = UINT32_MAX;
    assert_int_equal(rk_config_load(&node.config, count, arguments, environment, error),
                     RK_OK);
    node.pressure.memory = &node.memory;
    node.services = (struct rk_services){.config = &node.config,
                                         .pressure = &node.pressure,
                                         .log = &node.log,
                                         .metrics = &node.metrics,
                                         .reactor = &node.reactor,
                                         .streams = &node.streams,
                                         .buffers = &node.buffers,
                                         .calls = &node.calls,
                                         .access = &node.access,
                                         .reply_buf = &node.text};
    node.reactor = (struct rk_reactor){.base = event_base_new(), .begin = begin};
    rk_log_init(&node.log, "error", false, "test");
    rk_list_init(&node.metrics.protocols);
    rk_callers_init(&node.metrics.clients);
    rk_callers_init(&node.metrics.tokens);
    rk_streams_init(&node.streams, node.reactor.base);
    rk_buffers_init(&node.buffers);
    rk_calls_init(&node.calls, &node.services);
    node.listeners = rk_listeners_new(&node.services);
    assert_true(rk_listeners_bind(node.listeners, row));
    assert_true(rk_secure_open(node.listeners));
    assert_int_equal(rk_listeners_open(node.listeners), RK_OK);
    node.listener = rk_listeners_find(node.listeners, row->protocol);
}

static inline int tear_down(void **state)
{
    (void)state;
    rk_listeners_free(node.listeners);
    event_base_free(node.reactor.base);
    rk_calls_fini(&node.calls);
    rk_callers_fini(&node.metrics.clients);
    rk_callers_fini(&node.metrics.tokens);
    rk_buf_fini(&node.text);
    rk_log_fini(&node.log);
    rk_config_fini(&node.config);
    return 0;
}

static inline void iterate(void)
{
    (void)event_base_loop(node.reactor.base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    node.reactor.start_us = rk_clock_us() + node.skew_us;
    rk_streams_look(&node.streams, &node.reactor.is_late, node.bulk_max);
    rk_listeners_run(node.listeners);
    node.reactor.is_open = node.reactor.is_late = false;
    rk_streams_flush(&node.streams);
    rk_listeners_resume(node.listeners);
}

#define ITERATE_UNTIL(condition)                                                           \
    for (uint64_t end_us = rk_clock_us() + 10000000; !(condition); iterate())              \
    assert_true(rk_clock_us() < end_us)

/* -1 if the connection is refused. */
static inline int connect_client(void)
{
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(node.listener->bound.port),
                             .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0 &&
        fcntl(fd, F_SETFL, O_NONBLOCK) == 0)
        return fd;
    (void)close(fd);
    return -1;
}
#endif
