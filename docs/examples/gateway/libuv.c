/* libuv.c - runs the gateway in a libuv loop. */
#include "gateway.h"

#include <stdlib.h>
#include <uv.h>

static struct gateway gateway;
static uv_timer_t timer;
static uv_poll_t readable;

/* The loop ends when it has no handles left. */
static void close_if_done(void)
{
    if (!gateway.is_done) return;
    uv_close((uv_handle_t *)&timer, NULL);
    uv_close((uv_handle_t *)&readable, NULL);
}

static void on_timer(uv_timer_t *handle)
{
    (void)handle;
    gateway_read(&gateway);
    close_if_done();
}

static void on_readable(uv_poll_t *handle, int status, int events)
{
    (void)handle;
    (void)status;
    (void)events;
    gateway_complete(&gateway);
    close_if_done();
}

int main(int argc, char **argv)
{
    gateway_open(&gateway, argc > 1 ? (int)strtol(argv[1], NULL, 10) : 200);
    uv_loop_t *loop = uv_default_loop();
    uv_timer_init(loop, &timer);
    uv_timer_start(&timer, on_timer, 1, 1);
    uv_poll_init(loop, &readable, rukun_completions_fd(gateway.completions));
    uv_poll_start(&readable, UV_READABLE, on_readable);
    uv_run(loop, UV_RUN_DEFAULT);
    uv_loop_close(loop);
    return gateway_close(&gateway);
}
