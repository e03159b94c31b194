/* The event loop. One iteration reads the input that is ready, flushes the host, then
 * writes once to each connection with output. Requests that arrive together therefore share
 * one disk sync and one frame per peer. Reads that need neither may be sent earlier. */
#include "rukund/worker.h"

#include "base/alloc.h"

#include <event2/event.h>

enum {
    DRAIN_US =
        1000000, /* at shutdown, for calls still open after the leadership transfer */
    FLUSH_US = RK_REACTOR_INPUT_US, /* for the host's flush */
    CPU_CLOCK_US = 500,
    POLLS_MAX = 16,      /* per iteration */
    SLICE_US = 1000,     /* per iteration, for a snapshot in progress */
    SLICE_RESTS = 3,     /* the pause after slices, as a multiple of their duration */
    FREE_SIZE = 2 << 20, /* of large blocks, returned to the system per iteration */
};

void rk_worker_begin(void *context)
{
    struct rk_worker *worker = context;
    rk_host_tick(worker->host, (struct rk_host_time){rk_clock_read_ms(CLOCK_BOOTTIME),
                                                     rk_clock_read_ms(CLOCK_REALTIME)});
    int64_t live = rk_alloc_live() + rk_disk_live(worker->disk) +
                   rk_converter_live(worker->services.converter);
    for (int i = 0; i < RK_HOST_LANES; i++)
        live += rk_background_live(worker->lanes[i]);
    rk_pressure_check(&worker->pressure, worker->reactor.start_us, live);
}

bool rk_worker_is_spent(void *context)
{
    const struct rk_worker *worker = context;
    bool is_short = worker->flush_us - worker->reactor.start_us >= RK_REACTOR_INPUT_US;
    return rk_clock_us() - worker->flush_us >= (is_short ? FLUSH_US / 2 : FLUSH_US);
}

/* A shutdown ends once this node leads no group and has no open call, or on timeout. */
static void check_stop(struct rk_worker *worker)
{
    uint64_t now = rk_clock_us();
    if (!rk_host_is_idle(worker->host) && now < worker->stop_by_us) return;
    if (worker->stop_by_us > now + DRAIN_US) worker->stop_by_us = now + DRAIN_US;
    bool is_busy = rk_calls_count(&worker->calls) > 0 ||
                   !rk_broker_has_stopped(worker->services.broker);
    if (is_busy && now < worker->stop_by_us) return;
    worker->reactor.is_over = true;
}

/* The time until the next slices of a snapshot are due. */
static uint64_t slice_delay_ms(const struct rk_worker *worker)
{
    enum rk_host_slices left = rk_host_slices(worker->host);
    if (left == RK_SLICES_NONE) return UINT64_MAX;
    uint64_t now_us = rk_clock_us();
    bool must_rest = left == RK_SLICES_MORE && now_us < worker->slice_us;
    return must_rest ? (worker->slice_us - now_us + 999) / 1000 : 0;
}

/* Returns true if work is due now. */
static bool arm_timer(struct rk_worker *worker)
{
    uint64_t now = rk_clock_read_ms(CLOCK_BOOTTIME);
    uint64_t next = rk_host_next_tick(worker->host);
    uint64_t broker_ms = rk_broker_next_run(worker->services.broker);
    if (broker_ms < next) next = broker_ms;
    uint64_t most = worker->reactor.is_stopping ? 10 : 1000;
    uint64_t delay = next > now ? next - now : 0;
    if (delay > most) delay = most;
    uint64_t slice_ms = slice_delay_ms(worker);
    if (delay > slice_ms) delay = slice_ms;
    uint64_t defrag_ms = rk_defrag_delay_ms(&worker->defrag);
    if (delay > defrag_ms) delay = defrag_ms;
    rk_alarm_set(&worker->alarm, now + (delay > 0 ? delay : most));
    return delay == 0;
}

/* Reading the CPU clock is a system call, so short iterations count their duration instead.
 * The result is too high by up to about CPU_CLOCK_US. */
static uint64_t cpu_time_us(struct rk_worker *worker, uint64_t wall_us)
{
    worker->unmeasured_us += wall_us;
    if (worker->unmeasured_us < CPU_CLOCK_US) return wall_us;
    uint64_t before_us = worker->cpu_us;
    worker->cpu_us = rk_clock_read_us(CLOCK_THREAD_CPUTIME_ID);
    worker->unmeasured_us = 0;
    return rk_smaller(wall_us, worker->cpu_us - before_us);
}

static void end_iteration(struct rk_worker *worker)
{
    uint64_t now_us = rk_clock_us(), wall_us = now_us - worker->reactor.start_us;
    rk_metrics_turn(&worker->metrics, now_us, wall_us, cpu_time_us(worker, wall_us));
    worker->reactor.copy_size = 0;
}

/* Snapshots get at most a quarter of the time. On a busy machine, the scheduler prefers
 * other threads to one that never sleeps. */
static void run_slices(struct rk_worker *worker)
{
    enum rk_host_slices left = rk_host_slices(worker->host);
    if (left == RK_SLICES_NONE) return;
    uint64_t start_us = rk_clock_us(), end_us = start_us;
    if (left == RK_SLICES_MORE && start_us < worker->slice_us) return;
    while (left != RK_SLICES_NONE && end_us < start_us + SLICE_US) {
        left = rk_host_slice(worker->host);
        end_us = rk_clock_us();
    }
    worker->slice_us = end_us + SLICE_RESTS * (end_us - start_us);
}

/* Polls again, so that requests that arrived meanwhile share the same sync and frames.
 * Responses that are ready, such as those to reads under a lease, leave before each
 * further poll. Their clients can then send more requests within this iteration. */
static void read_input(struct rk_worker *worker, bool is_busy)
{
    int flags = is_busy ? EVLOOP_NONBLOCK : 0;
    for (int i = 0; i < POLLS_MAX && !worker->reactor.is_late && !worker->reactor.is_over;
         i++) {
        uint64_t calls = rk_host_metrics(worker->host)->calls;
        if (i > 0) rk_streams_flush_early(&worker->streams);
        (void)event_base_loop(worker->reactor.base, EVLOOP_ONCE | flags);
        uint64_t taken = rk_host_metrics(worker->host)->calls - calls;
        /* A request that arrives alone is unlikely to be followed within microseconds. */
        if (taken == 0 || (taken == 1 && i == 0)) break;
        flags = EVLOOP_NONBLOCK;
    }
}

/* Serves the input that earlier iterations left in the buffers. */
static void read_buffered(struct rk_worker *worker)
{
    struct rk_reactor *reactor = &worker->reactor;
    if (reactor->has_light_input) rk_host_expedite(worker->host);
    reactor->has_light_input = false;
    rk_streams_look(&worker->streams, &reactor->is_late,
                    rk_reactor_bulk_max(reactor, rk_host_intake(worker->host)));
}

/* Access control and the broker react to what the host has applied. */
static void flush(struct rk_worker *worker)
{
    if (rk_broker_next_run(worker->services.broker) <= rk_host_now(worker->host).boot_ms)
        (void)rk_broker_run(worker->services.broker);
    worker->flush_us = rk_clock_us();
    rk_host_process(worker->host);
    bool has_calls = rk_access_run(worker->services.access);
    has_calls |= rk_broker_run(worker->services.broker);
    if (has_calls) rk_host_process(worker->host);
    rk_host_emit(worker->host);
}

static void flush_store(struct rk_worker *worker)
{
    struct rk_engine *engine = &worker->engine;
    engine->ops->flush(engine);
    rk_host_set_store_unusable(worker->host, engine->ops->reason(engine)[0] != '\0');
}

/* The slowest path starts first: peer frames, then the local disk, whose thread may take
 * over this CPU when it wakes, then responses. */
static void write_output(struct rk_worker *worker, enum rk_host_intake intake)
{
    rk_streams_flush_first(&worker->streams);
    if (worker->batch != NULL) rk_disk_write(worker->disk, worker->wal, worker->batch);
    worker->batch = NULL;
    if (intake == RK_INTAKE_SOME || intake == RK_INTAKE_BUSY)
        rk_streams_flush_due(&worker->streams);
    else
        rk_streams_flush(&worker->streams);
}

void rk_worker_loop(struct rk_worker *worker)
{
    worker->cpu_us = rk_clock_read_us(CLOCK_THREAD_CPUTIME_ID);
    enum rk_host_intake intake = RK_INTAKE_ALL;
    while (!worker->reactor.is_over) {
        bool is_busy =
            rk_alloc_turn(FREE_SIZE) || rk_streams_have_input(&worker->streams) ||
            rk_calls_have_more(&worker->calls) || rk_listeners_have_more(worker->listeners);
        is_busy |= intake != RK_INTAKE_BLOCKED && rk_streams_have_bulk(&worker->streams);
        is_busy |= arm_timer(worker);
        read_input(worker, is_busy);
        rk_reactor_touch(&worker->reactor);
        read_buffered(worker);
        rk_listeners_prepare(worker->listeners);
        run_slices(worker);
        rk_defrag_run(&worker->defrag, worker->host);
        rk_calls_prepare(&worker->calls);
        flush(worker);
        rk_answers_look(&worker->answers, worker->answers_most);
        rk_calls_turn_away(&worker->calls);
        rk_calls_run(&worker->calls);
        rk_listeners_run(worker->listeners);
        if (worker->engine.ops->flush != NULL) flush_store(worker);
        worker->reactor.is_open = worker->reactor.is_late = false;
        intake = rk_host_intake(worker->host);
        write_output(worker, intake);
        rk_buffers_run(&worker->buffers, worker->reactor.start_us);
        rk_budget_poll(worker);
        end_iteration(worker);
        if (worker->listeners->is_throttled) rk_listeners_resume(worker->listeners);
        if (worker->reactor.is_stopping) check_stop(worker);
    }
}
