/* The turns of the loop: what each does, and for how long. */
#include "rukund/runtime/worker.h"

#include "base/alloc.h"
#include "rukund/auth/access.h"

#include <event2/event.h>

enum {
    DRAIN_US = 1000000,             /* for calls still open after the hand-over of a stop */
    FLUSH_US = RK_REACTOR_INPUT_US, /* for the host's flush */
    LOOKS_MAX = 4,                  /* for input in one turn */
    SLICE_US = 1000,                /* of a turn, for the snapshot that is being taken */
    SLICE_RESTS = 3,     /* times as long as they took until the next ones, if not urgent */
    FREE_SIZE = 2 << 20, /* of large blocks go back to the system in a turn */
};

void rk_worker_begin(void *context)
{
    struct rk_worker *worker = context;
    rk_host_tick(worker->host, (struct rk_host_time){rk_clock_read_ms(CLOCK_BOOTTIME),
                                                     rk_clock_read_ms(CLOCK_REALTIME)});
    int64_t live =
        rk_alloc_live() + rk_disk_live(worker->disk) + rk_converter_live(worker->converter);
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

/* While stopping: over once nothing is led here and no call is open, or time is up. */
static void check_stop(struct rk_worker *worker)
{
    uint64_t now = rk_clock_us();
    if (!rk_host_is_idle(worker->host) && now < worker->stop_by_us) return;
    if (worker->stop_by_us > now + DRAIN_US) worker->stop_by_us = now + DRAIN_US;
    if (rk_calls_count(&worker->calls) > 0 && now < worker->stop_by_us) return;
    worker->reactor.is_over = true;
}

/* Until the next slices of a snapshot, if there are any. */
static uint64_t slice_delay_ms(const struct rk_worker *worker)
{
    uint64_t now_us = rk_clock_us();
    enum rk_host_slices left = rk_host_slices(worker->host);
    if (left == RK_SLICES_NONE) return UINT64_MAX;
    bool must_rest = left == RK_SLICES_MORE && now_us < worker->slice_us;
    return must_rest ? (worker->slice_us - now_us + 999) / 1000 : 0;
}

static void arm_timer(struct rk_worker *worker)
{
    uint64_t now = rk_clock_read_ms(CLOCK_BOOTTIME);
    uint64_t next = rk_host_next_tick(worker->host);
    uint64_t most = worker->reactor.is_stopping ? 10 : 1000;
    uint64_t delay = next > now ? next - now : 0;
    if (delay > most) delay = most;
    uint64_t slice_ms = slice_delay_ms(worker);
    if (delay > slice_ms) delay = slice_ms;
    if (delay == 0) worker->is_restless = true;
    rk_alarm_set(&worker->alarm, now + (delay > 0 ? delay : most));
}

static void end_turn(struct rk_worker *worker)
{
    uint64_t now_us = rk_clock_us();
    uint64_t cpu_us = rk_clock_read_us(CLOCK_THREAD_CPUTIME_ID);
    rk_metrics_turn(&worker->metrics, now_us, now_us - worker->reactor.start_us,
                    cpu_us - worker->cpu_us);
    worker->cpu_us = cpu_us;
    worker->reactor.copy_size = 0;
}

/* A quarter of the time at most: a loop that does not sleep any more is one that other
 * threads of a busy machine are let before. */
static void run_slices(struct rk_worker *worker)
{
    uint64_t start_us = rk_clock_us(), end_us = start_us;
    enum rk_host_slices left = rk_host_slices(worker->host);
    if (left == RK_SLICES_MORE && start_us < worker->slice_us) return;
    while (left != RK_SLICES_NONE && end_us < start_us + SLICE_US) {
        left = rk_host_slice(worker->host);
        end_us = rk_clock_us();
    }
    worker->slice_us = end_us + SLICE_RESTS * (end_us - start_us);
}

/* What came while the first calls were read shares their sync and their frames. */
static void take_input(struct rk_worker *worker)
{
    int flags = worker->is_restless ? EVLOOP_NONBLOCK : 0;
    for (int i = 0; i < LOOKS_MAX && !worker->reactor.is_late && !worker->reactor.is_over;
         i++) {
        uint64_t calls = rk_host_metrics(worker->host)->calls;
        (void)event_base_loop(worker->base, EVLOOP_ONCE | flags);
        if (rk_host_metrics(worker->host)->calls == calls) break;
        flags = EVLOOP_NONBLOCK;
    }
}

/* What has the longest way goes first: frames, which a peer has to sync and answer; then
 * the own disk, whose thread may take this processor when it wakes; then the answers. */
static void give_output(struct rk_worker *worker)
{
    rk_streams_flush_first(&worker->streams);
    if (worker->batch != NULL) rk_disk_write(worker->disk, worker->wal, worker->batch);
    worker->batch = NULL;
    rk_streams_flush(&worker->streams);
}

void rk_worker_loop(struct rk_worker *worker)
{
    worker->cpu_us = rk_clock_read_us(CLOCK_THREAD_CPUTIME_ID);
    while (!worker->reactor.is_over) {
        worker->is_restless = rk_alloc_turn(FREE_SIZE) ||
                              rk_streams_have_input(&worker->streams) ||
                              rk_calls_have_more(&worker->calls) ||
                              rk_listeners_have_more(worker->listeners) ||
                              rk_trim_is_running(&worker->memory.trim);
        arm_timer(worker);
        take_input(worker);
        rk_reactor_touch(&worker->reactor);
        rk_streams_look(&worker->streams, &worker->reactor.is_late);
        rk_listeners_prepare(worker->listeners);
        run_slices(worker);
        worker->flush_us = rk_clock_us();
        rk_host_flush(worker->host);
        if (rk_access_run(worker->access)) rk_host_flush(worker->host);
        rk_answers_look(&worker->answers, worker->answers_most);
        if (rk_host_is_removed(worker->host)) rk_calls_turn_away(&worker->calls);
        rk_calls_run(&worker->calls);
        rk_listeners_run(worker->listeners);
        worker->reactor.is_open = worker->reactor.is_late = false;
        give_output(worker);
        rk_buffers_run(&worker->buffers, worker->reactor.start_us);
        rk_trim_step(&worker->memory.trim);
        end_turn(worker);
        if (worker->listeners->is_throttled) rk_listeners_resume(worker->listeners);
        if (worker->reactor.is_stopping) check_stop(worker);
    }
}
