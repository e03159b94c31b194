/* libevent.c - runs the gateway in a libevent loop. */
#include "gateway.h"

#include <event2/event.h>
#include <stdlib.h>

static struct event_base *base;

static void on_event(evutil_socket_t fd, short what, void *context)
{
    struct gateway *gateway = context;
    (void)fd;
    if (what & EV_TIMEOUT)
        gateway_read(gateway);
    else
        gateway_complete(gateway);
    if (gateway->is_done) event_base_loopbreak(base);
}

int main(int argc, char **argv)
{
    struct gateway gateway;
    gateway_open(&gateway, argc > 1 ? (int)strtol(argv[1], NULL, 10) : 200);
    base = event_base_new();
    struct event *timer = event_new(base, -1, EV_PERSIST, on_event, &gateway);
    struct event *readable = event_new(base, rukun_completions_fd(gateway.completions),
                                       EV_READ | EV_PERSIST, on_event, &gateway);
    event_add(timer, &(struct timeval){.tv_usec = 1000});
    event_add(readable, NULL);
    event_base_dispatch(base);
    event_free(readable); /* before its descriptor is closed */
    event_free(timer);
    event_base_free(base);
    return gateway_close(&gateway);
}
