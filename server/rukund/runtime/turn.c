/* The turns of the loop: what each does, and for how long. */
#include "rukund/runtime/worker.h"

#include "base/alloc.h"
#include "rukund/auth/access.h"
#include "rukund/http/http.h"
#include "rukund/peer/peers.h"
#include "rukund/rpc/rpc.h"

#include <event2/event.h>
#include <time.h>

enum {
    DRAIN_US = 1000000, /* for calls still open after the hand-over of a stop */
    TURN_US = 1500,     /* of a turn, for calls and frames; at most as long for the flush */
    PREFAULT_US = 400,  /* for the pages of one large copy */
    LOOKS_MAX = 4,      /* for input in one turn */
    SLICE_US = 1000,    /* of a turn, for the snapshot that is being taken */
    SLICE_RESTS = 3,    /* times as long as they took until the next ones, if not urgent */
    FREE_SIZE = 2 << 20, /* of large blocks go back to the system in a turn */
    COPY_SIZE = 1 << 20, /* no large copy begins in a turn after so many bytes of them */
};

static uint64_t clock_ms(clockid_t id)
{
    struct timespec now;
    (void)clock_gettime(id, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static uint64_t clock_us(clockid_t id)
{
    struct timespec now;
    (void)clock_gettime(id, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

uint64_t rk_worker_us(void)
{
    return clock_us(CLOCK_MONOTONIC);
}

void rk_worker_touch(struct rk_worker *worker)
{
    if (worker->is_turn_open) return;
    worker->is_turn_open = true;
    worker->turn_us = rk_worker_us();
    rk_host_tick(worker->host,
                 (struct rk_host_time){clock_ms(CLOCK_BOOTTIME), clock_ms(CLOCK_REALTIME)});
    rk_worker_look(worker);
}

static void end_input(struct rk_worker *worker)
{
    worker->is_late = true;
    /* Events that are active already stay so, in their order. */
    (void)event_base_loopbreak(worker->base);
}

void rk_worker_pace(struct rk_worker *worker, uint64_t now_us)
{
    if (worker->is_turn_open && !worker->is_late && now_us - worker->turn_us >= TURN_US)
        end_input(worker);
}

void rk_worker_count(struct rk_worker *worker)
{
    if (worker->is_over) return; /* what a turn looks at is being closed */
    rk_worker_touch(worker);
    rk_worker_pace(worker, rk_worker_us());
}

/* A group sends no heartbeat while it waits, so a long turn is better than a long wait. */
bool rk_worker_prefault(void *context, struct rk_prefault *prefault,
                        struct rk_prefault_need need)
{
    struct rk_worker *worker = context;
    uint64_t now_us = rk_worker_us();
    if (prefault->since_us == 0) prefault->since_us = now_us;
    if (now_us - prefault->since_us < worker->config->heartbeat_ms * 1000) {
        if (worker->copy_size >= COPY_SIZE) return false;
        while (rk_prefault_step(prefault, need))
            if (rk_worker_us() - now_us >= PREFAULT_US) return false;
    }
    worker->copy_size += need.size;
    return true;
}

bool rk_worker_may_take(struct rk_worker *worker, struct rk_stream *stream, size_t size)
{
    const struct rk_prefault_need need = {.size = size, .count = 1};
    if (size < RK_PREFAULT_LEAST || worker->is_over) return true;
    rk_worker_touch(worker);
    end_input(worker);
    bool is_done = worker->streams.turn >= worker->take_turn &&
                   rk_worker_prefault(worker, &stream->prefault, need);
    if (is_done && size >= COPY_SIZE) worker->take_turn = worker->streams.turn + 2;
    if (is_done)
        rk_prefault_end(&stream->prefault);
    else
        rk_stream_again(stream);
    return is_done;
}

bool rk_worker_is_spent(void *context)
{
    const struct rk_worker *worker = context;
    bool is_short = worker->flush_us - worker->turn_us >= TURN_US;
    return rk_worker_us() - worker->flush_us >= (is_short ? TURN_US / 2 : TURN_US);
}

/* While stopping: over once nothing is led here and no call is open, or time is up. */
static void check_stop(struct rk_worker *worker)
{
    uint64_t now = rk_worker_us();
    if (!rk_host_is_idle(worker->host) && now < worker->stop_by_us) return;
    if (worker->stop_by_us > now + DRAIN_US) worker->stop_by_us = now + DRAIN_US;
    if (rk_calls_count(&worker->calls) > 0 && now < worker->stop_by_us) return;
    worker->is_over = true;
}

/* Until the next slices of a snapshot, if there are any. */
static uint64_t slice_delay_ms(const struct rk_worker *worker)
{
    uint64_t now_us = rk_worker_us();
    enum rk_host_slices left = rk_host_slices(worker->host);
    if (left == RK_SLICES_NONE) return UINT64_MAX;
    bool must_rest = left == RK_SLICES_MORE && now_us < worker->slice_us;
    return must_rest ? (worker->slice_us - now_us + 999) / 1000 : 0;
}

static void arm_timer(struct rk_worker *worker)
{
    uint64_t now = clock_ms(CLOCK_BOOTTIME);
    uint64_t next = rk_host_next_tick(worker->host);
    uint64_t most = worker->is_stopping ? 10 : 1000;
    uint64_t delay = next > now ? next - now : 0;
    if (delay > most) delay = most;
    uint64_t slice_ms = slice_delay_ms(worker);
    if (delay > slice_ms) delay = slice_ms;
    if (delay == 0) worker->is_restless = true;
    rk_alarm_set(&worker->alarm, now + (delay > 0 ? delay : most));
}

static void end_turn(struct rk_worker *worker)
{
    uint64_t now_us = rk_worker_us();
    uint64_t cpu_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
    rk_metrics_turn(&worker->metrics, now_us, now_us - worker->turn_us,
                    cpu_us - worker->cpu_us);
    worker->cpu_us = cpu_us;
    worker->copy_size = 0;
}

/* A quarter of the time at most: a loop that does not sleep any more is one that other
 * threads of a busy machine are let before. */
static void run_slices(struct rk_worker *worker)
{
    uint64_t start_us = rk_worker_us(), end_us = start_us;
    enum rk_host_slices left = rk_host_slices(worker->host);
    if (left == RK_SLICES_MORE && start_us < worker->slice_us) return;
    while (left != RK_SLICES_NONE && end_us < start_us + SLICE_US) {
        left = rk_host_slice(worker->host);
        end_us = rk_worker_us();
    }
    worker->slice_us = end_us + SLICE_RESTS * (end_us - start_us);
}

/* What came while the first calls were read shares their sync and their frames. */
static void take_input(struct rk_worker *worker)
{
    int flags = worker->is_restless ? EVLOOP_NONBLOCK : 0;
    for (int i = 0; i < LOOKS_MAX && !worker->is_late && !worker->is_over; i++) {
        uint64_t calls = rk_host_metrics(worker->host)->calls;
        (void)event_base_loop(worker->base, EVLOOP_ONCE | flags);
        if (rk_host_metrics(worker->host)->calls == calls) break;
        flags = EVLOOP_NONBLOCK;
        rk_http_relays_run(worker->http); /* before evhttp writes by itself */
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
    worker->cpu_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
    while (!worker->is_over) {
        worker->is_restless =
            rk_alloc_turn(FREE_SIZE) || rk_streams_have_input(&worker->streams) ||
            rk_calls_have_more(worker) || rk_rpc_has_more(worker->rpc) ||
            rk_http_has_more(worker->http) || rk_trim_is_running(&worker->memory.trim);
        arm_timer(worker);
        take_input(worker);
        rk_worker_touch(worker);
        rk_streams_look(&worker->streams, &worker->is_late);
        (void)rk_peers_sync(worker->peers);
        rk_http_backup_run(worker->http);
        run_slices(worker);
        worker->flush_us = rk_worker_us();
        rk_host_flush(worker->host);
        if (rk_access_run(worker->access)) rk_host_flush(worker->host);
        rk_strangers_run(&worker->strangers);
        rk_answers_look(&worker->answers, worker->answers_most);
        if (rk_host_is_removed(worker->host)) rk_calls_turn_away(worker);
        rk_calls_run(worker);
        rk_rpc_run(worker->rpc);
        rk_http_events_run(worker->http);
        rk_http_answers_run(worker->http);
        worker->is_turn_open = worker->is_late = false;
        rk_http_relays_run(worker->http);
        give_output(worker);
        rk_buffers_run(&worker->buffers, worker->turn_us);
        rk_trim_step(&worker->memory.trim);
        end_turn(worker);
        if (worker->has_callers) rk_worker_listen_again(worker);
        if (worker->is_stopping) check_stop(worker);
    }
}
