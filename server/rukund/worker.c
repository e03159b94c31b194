/* Starts the subsystems of a node in order, runs them, and stops them. */
#include "rukund/worker.h"

#include "rukund/peer/peers.h"
#include "rukund/protocols.h"
#include "rukund/reload.h"
#include "rukund/runtime/end_sync.h"
#include "rukund/runtime/findings.h"
#include "rukund/sys/crash_loop.h"
#include "rukund/sys/log_output.h"
#include "rukund/sys/readiness.h"
#include "rukund/sys/stop.h"

#include <event2/event.h>
#include <signal.h>
#include <unistd.h>

enum { STOP_US = 5000000 }; /* a graceful stop takes no longer */

static void on_alarm(void *context)
{
    struct rk_worker *worker = context;
    rk_listeners_resume(worker->listeners);
    rk_reactor_touch(&worker->reactor);
}

static void on_signal(void *context, int number)
{
    struct rk_worker *worker = context;
    if (worker->reactor.is_stopping) {
        rk_log_line(&worker->log, RK_LOG_WARN,
                    "received a second stop signal; exiting immediately");
        worker->reactor.is_over = true;
        return;
    }
    rk_log_event(&worker->log, RK_LOG_INFO, "stopping",
                 RK_LOG_TEXT("signal", number == SIGINT ? "SIGINT" : "SIGTERM"));
    worker->reactor.is_stopping = true;
    worker->stop_by_us = rk_clock_us() + STOP_US;
    rk_listeners_stop(worker->listeners);
    rk_reactor_touch(&worker->reactor);
    if (worker->services.broker != NULL) rk_broker_stop(worker->services.broker);
    rk_host_stop(worker->host);
}

static enum rk_status open_loop(struct rk_worker *worker)
{
    worker->reactor.base = event_base_new();
    if (worker->reactor.base == NULL) return RK_ENOMEM;
    rk_streams_init(&worker->streams, worker->reactor.base);
    enum rk_status status =
        rk_alarm_open(&worker->alarm, worker->reactor.base, on_alarm, worker);
    if (status == RK_OK) status = rk_worker_open_disk(worker);
    if (status == RK_OK) status = rk_budget_open(worker);
    if (status == RK_OK) status = rk_reload_new(&worker->reload, worker);
    if (status == RK_OK)
        status = rk_converter_new(&worker->services.converter, worker->reactor.base);
    if (status == RK_OK)
        status = rk_stop_new(&worker->stop, worker->reactor.base, &worker->log, on_signal,
                             worker);
    return status;
}

static bool open_listeners(struct rk_worker *worker)
{
    if (rk_listeners_open(worker->listeners) != RK_OK) return false;
    worker->peers = rk_listeners_find(worker->listeners, &rk_peer_protocol)->state;
    return true;
}

static void close_all(struct rk_worker *worker)
{
    worker->reactor.is_over = true; /* no turn begins any more, whatever ends now */
    rk_findings_free(worker->documents.findings);
    if (worker->host != NULL) rk_calls_end(&worker->calls);
    if (worker->streams.base != NULL) rk_streams_flush(&worker->streams);
    if (worker->engine.ops->close != NULL) worker->engine.ops->close(&worker->engine);
    rk_disk_free(worker->disk);
    rk_end_sync_free(worker->end_sync);
    rk_budget_close(worker);
    for (int i = 0; i < RK_HOST_LANES; i++)
        rk_background_free(worker->lanes[i]);
    rk_listeners_free(worker->listeners);
    worker->peers = NULL;
    rk_converter_free(worker->services.converter);
    rk_access_free(worker->services.access);
    rk_broker_free(worker->services.broker);
    rk_crash_loop_stop();
    if (worker->host != NULL) rk_host_close(worker->host);
    rk_alarm_close(&worker->alarm);
    rk_log_line(&worker->log, RK_LOG_INFO, "stopped");
    rk_stop_free(worker->stop);
    rk_reload_free(worker->reload);
    if (worker->reactor.base != NULL) {
        (void)event_base_loop(worker->reactor.base, EVLOOP_NONBLOCK); /* deferred frees */
        event_base_free(worker->reactor.base);
    }
    rk_calls_fini(&worker->calls);
    rk_callers_fini(&worker->metrics.clients);
    rk_callers_fini(&worker->metrics.tokens);
    rk_arena_fini(&worker->arena);
    rk_arena_fini(&worker->reply_arena);
    rk_buf_fini(&worker->scratch);
    rk_buf_fini(&worker->documents.slots_text);
    rk_buf_fini(&worker->reply_buf);
    rk_memory_close(&worker->memory);
    rk_log_fini(&worker->log);
}

int rk_worker_run(const struct rk_config *config)
{
    struct rk_worker worker;
    rk_worker_init(&worker, config);
    rk_log_output_start();
    rk_memory_open(&worker.memory, config->memory_bytes);
    (void)signal(SIGPIPE, SIG_IGN);
    /* As the first process of a container, the node inherits orphans, such as those of a
     * health check that was killed. This makes the kernel reap them. */
    (void)signal(SIGCHLD, SIG_IGN);
    worker.listeners = rk_listeners_new(&worker.services);
    rk_log_event(&worker.log, RK_LOG_INFO, "starting", RK_LOG_TEXT("version", RK_VERSION),
                 RK_LOG_TEXT("data", config->data),
                 RK_LOG_NUMBER("pid", (uint64_t)getpid()));
    rk_pressure_check_value_size(&worker.pressure);
    bool is_open = worker.listeners != NULL &&
                   rk_protocols_bind(worker.listeners, config) &&
                   rk_worker_open_data(&worker) && open_loop(&worker) == RK_OK &&
                   rk_secure_open(worker.listeners) &&
                   rk_worker_open_services(&worker) == RK_OK && open_listeners(&worker);
    if (is_open) {
        rk_readiness_report(&worker.log);
        rk_worker_loop(&worker);
    }
    close_all(&worker);
    rk_log_output_flush();
    return is_open ? 0 : 1;
}
