/* thread.c - the I/O thread, from its start to the orderly close of the client. */
#include "layers.h"

#include "call/drive.h"
#include "exit.h"
#include "lock/loss_waits.h"
#include "session/session.h"
#include "topology/discovery.h"
#include "base/stretch.h"

#include <event2/event.h>
#include <stdio.h>

enum { CLOSE_MS = 1000 };

static void on_wake(evutil_socket_t fd, short what, void *context)
{
    const struct rukun_client *client = context;
    (void)fd;
    (void)what;
    rk_wakeup_clear(&client->wakeup);
}

static void on_timer(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    (void)context;
}

static void shut_down(struct rukun_client *client)
{
    const struct rk_transport *transport = client->transport;
    const struct rk_calls *calls = client->calls;
    rk_io_end_callers(client);
    rk_loss_waits_close(client);
    rk_session_close(client);
    uint64_t until = rk_now_ms() + rk_stretched_ms(CLOSE_MS);
    rk_io_turn(client, true);
    while (rk_now_ms() < until && calls->deadlines.count > 0)
        rk_io_once(client, until, true);
    /* A node would reject the calls that are still in flight after this notification. */
    pthread_mutex_lock(&client->lock);
    bool is_done = calls->deadlines.count == 0 && calls->next_seq > 1;
    pthread_mutex_unlock(&client->lock);
    for (uint32_t i = 0; i < transport->link_count && is_done; i++)
        rk_link_say_closed(transport->links[i]);
    pthread_mutex_lock(&client->lock);
    client->is_closed = true;
    pthread_mutex_unlock(&client->lock);
    rk_io_end_all(client);
    for (uint32_t i = 0; i < transport->link_count; i++)
        rk_link_close(transport->links[i], "closed");
    rk_discovery_stop(client);
    rk_lookup_take(client);
}

static void run(struct rukun_client *client)
{
    struct rk_exit_watch watch;
    rk_exit_watch_begin(&watch, client);
    rk_io_turn(client, true);
    while (!rk_client_is_closing(client)) {
        rk_exit_check(&watch);
        rk_io_once(client, rk_drive_lend(client) ? 0 : UINT64_MAX, true);
    }
    shut_down(client);
    rk_exit_watch_end(&watch);
}

static void fail_to_start(struct rukun_client *client)
{
    pthread_mutex_lock(&client->lock);
    client->is_closed = true;
    pthread_mutex_unlock(&client->lock);
    rk_failure_note_rejection(client, "librukun", RK_ENOMEM,
                              "cannot create the event loop");
    rk_io_end_all(client);
}

void *rk_io_main(void *context)
{
    struct rukun_client *client = context;
    struct event *wake = NULL;
    rk_thread_name("rukun-io");
    struct event_config *config = event_config_new();
    if (config != NULL) {
        event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK);
        client->base = event_base_new_with_config(config);
        event_config_free(config);
    }
    if (client->base != NULL) {
        wake = event_new(client->base, client->wakeup.fd, EV_READ | EV_PERSIST, on_wake,
                         client);
        client->timer = event_new(client->base, -1, 0, on_timer, client);
    }
    rk_standby_init(&client->drive.standby);
    (void)rk_standby_add(&client->drive.standby, client->wakeup.fd);
    if (wake != NULL && client->timer != NULL && event_add(wake, NULL) == 0)
        run(client);
    else
        fail_to_start(client);
    rk_health_close(client);
    rk_health_report(client);
    rk_standby_fini(&client->drive.standby);
    if (client->timer != NULL) event_free(client->timer);
    if (wake != NULL) event_free(wake);
    if (client->base != NULL) event_base_free(client->base);
    return NULL;
}
