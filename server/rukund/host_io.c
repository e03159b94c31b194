/* Connects the host to the operating system.
 *
 * The host is deterministic, so it asks for every send, write and background job through
 * the callbacks of struct rk_host_io. This file implements them, and reports their results
 * to the host. */
#include "rukund/worker.h"

#include "rukund/http/http.h"
#include "rukund/peer/peers.h"
#include "rukund/remedy.h"
#include "rukund/rpc/rpc.h"
#include "rukund/runtime/end_sync.h"
#include "rukund/sys/crash_loop.h"
#include "rukund/sys/log_output.h"

#include <stdio.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

enum {
    WRITE_RESTS = 3, /* times as long as a block of a snapshot took on the disk */
    WRITE_REST_MAX_US = 200000,
};

static void io_send(void *context, const char *name, enum rk_host_link link,
                    struct rk_buf *frame)
{
    struct rk_worker *worker = context;
    if (worker->peers != NULL) rk_peers_send(worker->peers, name, link, frame);
}

static void io_write(void *context, struct rk_wal *wal, struct rk_wal_batch *batch)
{
    struct rk_worker *worker = context;
    worker->wal = wal;
    worker->batch = batch;
}

/* A quarter of the disk's time at most, as of the loop's. */
static void run_work(void *work)
{
    uint64_t start_us = rk_clock_us();
    rk_host_work_run(work);
    if (!rk_host_work_has_time(work)) return;
    uint64_t rest_us = WRITE_RESTS * (rk_clock_us() - start_us);
    if (rest_us > WRITE_REST_MAX_US) rest_us = WRITE_REST_MAX_US;
    const struct timespec rest = {0, (long)rest_us * 1000};
    (void)nanosleep(&rest, NULL);
}

static void io_work(void *context, struct rk_host_work *work)
{
    struct rk_worker *worker = context;
    rk_background_run(worker->lanes[rk_host_work_lane(work)], run_work, work);
}

static void on_work_done(void *context, void *work)
{
    struct rk_worker *worker = context;
    rk_reactor_touch(&worker->reactor);
    rk_host_work_done(worker->host, work);
}

static uint64_t io_boot_ms(void *context)
{
    (void)context;
    return rk_clock_read_ms(CLOCK_BOOTTIME);
}

static bool io_prefault(void *context, struct rk_prefault *prefault,
                        struct rk_prefault_need need)
{
    struct rk_worker *worker = context;
    return rk_reactor_prefault(&worker->reactor, prefault, need);
}

/* The node needs a log segment, the next one, and a snapshot of its largest group. */
static void say_free_space(struct rk_worker *worker)
{
    char text[128];
    uint64_t largest = 0;
    const struct rk_machine *machine;
    for (uint32_t id = 0;
         worker->host != NULL && (machine = rk_host_machine(worker->host, id)) != NULL;
         id++)
        if (rk_machine_bytes(machine) > largest) largest = rk_machine_bytes(machine);
    (void)snprintf(text, sizeof(text),
                   "the disk has no space for the log; free at least %llu MiB on it, then "
                   "start the node",
                   (unsigned long long)((largest + 2 * RK_WAL_SEGMENT_FIRST) >> 20) + 1);
    rk_log_event(&worker->log, RK_LOG_ERROR, text,
                 RK_LOG_TEXT("data", worker->config->data));
}

static void io_fatal(void *context, enum rk_status status, const char *text)
{
    struct rk_worker *worker = context;
    char advice[RK_HOST_ADVICE_SIZE], reason[1024];
    if (status == RK_ENOMEM && rk_pressure_replay_advice(&worker->pressure, advice)) {
        (void)snprintf(reason, sizeof(reason), "%s; to replay the log, %s", text, advice);
        text = reason;
    }
    rk_log_event(&worker->log, RK_LOG_ERROR, "fatal error; the node is exiting",
                 RK_LOG_TEXT("reason", text), RK_LOG_TEXT("code", rk_status_text(status)));
    if (status == RK_ECORRUPT) rk_remedy_log(&worker->log, worker->config);
    if (status == RK_EDENIED) rk_remedy_log_owner(&worker->log, worker->config->data);
    if (status == RK_EFULL) say_free_space(worker);
    /* An entry of a newer version needs an upgrade, not a recovery. */
    if (status != RK_EUNSUPPORTED) rk_crash_loop_dying();
    rk_log_output_flush();
    /* At once: nothing that was not durable may be acknowledged any more. */
    _exit(70);
}

static void on_written(void *context, enum rk_status status, const char *text)
{
    struct rk_worker *worker = context;
    if (status != RK_OK)
        rk_log_event(&worker->log, RK_LOG_ERROR, "cannot write the write-ahead log",
                     RK_LOG_TEXT("reason", text),
                     RK_LOG_TEXT("code", rk_status_text(status)));
    rk_reactor_touch(&worker->reactor);
    rk_host_written(worker->host, status);
    rk_end_sync_request(worker->end_sync);
}

static void on_reserve(void *context, enum rk_status status, const char *text)
{
    struct rk_worker *worker = context;
    if (status == RK_OK)
        rk_log_line(&worker->log, RK_LOG_INFO, "disk reserve restored");
    else
        rk_log_event(&worker->log, RK_LOG_WARN,
                     "cannot allocate the disk reserve (--disk-reserve-bytes)",
                     RK_LOG_TEXT("reason", text),
                     RK_LOG_TEXT("code", rk_status_text(status)));
}

static void io_store_claim(void *context, const struct rk_host_store_claim *claim)
{
    struct rk_worker *worker = context;
    worker->engine.ops->store_claim(&worker->engine, claim);
}

static void io_store_write(void *context, const struct rk_host_store_batch *batch)
{
    struct rk_worker *worker = context;
    worker->engine.ops->store_write(&worker->engine, batch);
}

/* A node gets its number when it bootstraps or joins a cluster. */
static enum rk_status check_bootstrap(struct rk_worker *worker)
{
    struct rk_host_status status;
    const char *error = rk_config_bootstrap_error(worker->config);
    if (error == NULL) return RK_OK;
    rk_host_status(worker->host, &status);
    if (status.number != 0) return RK_OK;
    rk_log_event(&worker->log, RK_LOG_ERROR, "cannot start without data",
                 RK_LOG_TEXT("reason", error));
    return RK_EINVAL;
}

enum rk_status rk_worker_open_host(struct rk_worker *worker)
{
    const struct rk_config *config = worker->config;
    struct rk_host_peer peers[RK_HOST_PEERS_MAX];
    struct rk_host_peer self = {
        config->name, rk_listeners_find(worker->listeners, &rk_peer_protocol)->advertised,
        rk_listeners_find(worker->listeners, &rk_http_protocol)->advertised,
        rk_listeners_find(worker->listeners, &rk_rpc_protocol)->advertised};
    uint32_t count = 0;
    for (uint32_t i = 0; i < config->node_count; i++) {
        bool is_self = strcmp(config->nodes[i].name, config->name) == 0;
        peers[count++] = is_self ? self
                                 : (struct rk_host_peer){config->nodes[i].name,
                                                         config->nodes[i].peer, "", ""};
    }
    if (count == 0) peers[count++] = self;
    const struct rk_host_memory memory = rk_budget_divide(worker);
    struct rk_host_options options = {
        .struct_size = sizeof(options),
        .name = config->name,
        .data = config->data,
        .cluster = config->cluster,
        .self = self,
        .peers = peers,
        .peer_count = count,
        .has_peers_setting = config->peers[0] != '\0',
        .group_count = (uint32_t)config->groups,
        .election_timeout_ms = (uint32_t)config->election_timeout_ms,
        .heartbeat_ms = (uint32_t)config->heartbeat_ms,
        .bootstrap_wait_ms = rk_peers_bootstrap_wait_ms(config),
        .placement = rk_config_placement(config),
        .spread_percent = (uint32_t)config->leader_spread_percent,
        .fence_floor = config->fence_floor,
        .snapshot_bytes = config->snapshot_bytes,
        .verify_ms = config->verify_seconds * 1000,
        .has_slices = true,
        .notes_newest = true,
        .may_shed_segments = true,
        .has_store = worker->engine.ops->store_write != NULL,
        .store_hold_ms = (uint32_t)config->redis_hold_ms,
        .side_bytes = memory.side_bytes,
        .uncommitted_bytes = memory.uncommitted_bytes,
        .bounds = {[RK_ROOM_DISK] = worker->pressure.disk_bound,
                   [RK_ROOM_MEMORY] = memory.limit_bytes},
        .fs = rk_fs_posix(),
    };
    if (getrandom(&options.seed, sizeof(options.seed), 0) != sizeof(options.seed))
        return RK_EIO;
    rk_random_init(&worker->random, options.seed ^ (uint64_t)getpid());
    struct rk_host_io io = {.context = worker,
                            .send = io_send,
                            .write = io_write,
                            .work = io_work,
                            .reply = rk_worker_reply,
                            .log = rk_worker_log,
                            .job_ended = rk_worker_job_ended,
                            .fatal = io_fatal,
                            .boot_ms = io_boot_ms,
                            .is_spent = rk_worker_is_spent,
                            .prefault = io_prefault,
                            .store_claim = io_store_claim,
                            .store_write = io_store_write};
    char error[256] = "";
    enum rk_status status = rk_host_open(&worker->host, &options, &io, error);
    if (status != RK_OK)
        rk_log_event(&worker->log, RK_LOG_ERROR, "cannot open the data directory",
                     RK_LOG_TEXT("data", config->data), RK_LOG_TEXT("reason", error),
                     RK_LOG_TEXT("code", rk_status_text(status)));
    if (status == RK_ECORRUPT) rk_remedy_log(&worker->log, worker->config);
    if (status == RK_EDENIED) rk_remedy_log_owner(&worker->log, config->data);
    if (status == RK_EFULL) say_free_space(worker);
    return status == RK_OK ? check_bootstrap(worker) : status;
}

enum rk_status rk_worker_open_disk(struct rk_worker *worker)
{
    static const char *const names[RK_HOST_LANES] = {"snapshot", "transfer", "background",
                                                     "backlog-read", "backlog-write"};
    struct rk_disk_options disk = {.base = worker->reactor.base,
                                   .fs = rk_fs_posix(),
                                   .data = worker->config->data,
                                   .reserve_bytes = worker->config->reserve_bytes,
                                   .context = worker,
                                   .written = on_written,
                                   .reserve = on_reserve,
                                   .failed = io_fatal};
    enum rk_status status = rk_disk_new(&worker->disk, &disk);
    if (status == RK_OK) status = rk_end_sync_new(&worker->end_sync, disk.fs, disk.data);
    for (int i = 0; status == RK_OK && i < RK_HOST_LANES; i++)
        status = rk_background_new(
            &worker->lanes[i], &(struct rk_background_options){
                                   worker->reactor.base, names[i], worker, on_work_done});
    return status;
}
