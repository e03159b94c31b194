/* Connects the subsystems that a request passes through.
 *
 * Access control, the broker and the engine do not know each other. Each gets callbacks
 * that pass a request down to the next one, or a response back up. */
#include "rukund/worker.h"

#include "rukund/http/http.h"
#include "rukund/peer/peers.h"
#include "rukund/runtime/findings.h"
#include "rukund/sys/zoneinfo.h"
#include "storage/fs/reserve.h"

void rk_worker_reply(void *context, uint64_t call, const struct rk_reply *reply)
{
    struct rk_worker *worker = context;
    rk_broker_reply(worker->services.broker, call, reply);
}

void rk_worker_job_ended(void *context, const struct rk_delivery_id *id,
                         enum rk_ending ending)
{
    struct rk_broker *broker = ((struct rk_worker *)context)->services.broker;
    if (broker != NULL) rk_broker_job_ended(broker, id, ending);
}

void rk_worker_log(void *context, enum rk_log_level level, const char *text)
{
    struct rk_worker *worker = context;
    rk_log_line(&worker->log, level, text);
}

static void start_own_call(void *context, struct rk_call *call, struct rk_request *request)
{
    struct rk_worker *worker = context;
    struct rk_listener *http = rk_listeners_find(worker->listeners, &rk_http_protocol);
    rk_calls_start(&worker->calls, call, &http->metrics, request);
}

static void submit(void *context, uint64_t number, const struct rk_request *request)
{
    struct rk_worker *worker = context;
    rk_calls_submit(&worker->calls, number, request);
}

static void call_engine(void *context, uint64_t number, const struct rk_request *request)
{
    struct rk_worker *worker = context;
    worker->engine.ops->call(&worker->engine, number, request);
}

static void drop_call(void *context, uint64_t number, bool is_cancelled)
{
    struct rk_worker *worker = context;
    worker->engine.ops->drop(&worker->engine, number, is_cancelled);
}

static void respond(void *context, uint64_t number, const struct rk_reply *reply)
{
    struct rk_worker *worker = context;
    rk_calls_answer(&worker->calls, number, reply);
}

static void reject(void *context, struct rk_call *call, const struct rk_reply *reply)
{
    rk_calls_reject(&((struct rk_worker *)context)->calls, call, reply);
}

static void restrict_calls(void *context, uint64_t until_ms)
{
    rk_calls_restrict(&((struct rk_worker *)context)->calls, until_ms);
}

static struct rk_slice awaited_topic(void *context, const struct rk_call *call)
{
    return rk_broker_awaited_topic(((struct rk_worker *)context)->services.broker,
                                   call->number);
}

static void exchange_permissions(struct rk_stored_permissions *out, void *context,
                                 uint64_t index)
{
    struct rk_engine *engine = &((struct rk_worker *)context)->engine;
    engine->ops->exchange_permissions(out, engine, index);
}

static void topic_emptied(void *context, struct rk_slice topic)
{
    rk_broker_topic_emptied(((struct rk_worker *)context)->services.broker, topic);
}

static void outbox_ready(void *context, struct rk_slice topic, struct rk_slice to)
{
    struct rk_worker *worker = context;
    rk_broker_outbox_ready(worker->services.broker, topic, to);
}

static void routes_found(void *context, struct rk_slice topic, uint64_t version,
                         bool has_routes)
{
    struct rk_worker *worker = context;
    rk_broker_routes_found(worker->services.broker, topic, version, has_routes);
}

static const char *peer_error(void *context, const char *node)
{
    struct rk_worker *worker = context;
    return worker->peers != NULL ? rk_peers_error(worker->peers, node) : "";
}

enum rk_status rk_worker_open_services(struct rk_worker *worker)
{
    struct rk_services *services = &worker->services;
    struct rk_engine *engine = &worker->engine;
    services->host = engine->host = worker->pressure.host = worker->host;
    worker->answers.converter = services->converter;
    worker->pressure.disk = worker->disk;
    worker->documents.tls = worker->listeners->secure.tls;
    const struct rk_access_options access = {
        .config = worker->config,
        .log = &worker->log,
        .metrics = &worker->metrics,
        .reactor = &worker->reactor,
        .host = worker->host,
        .arena = &worker->arena,
        .has_messages = engine->ops->has_host_data,
        .context = worker,
        .start = start_own_call,
        .allow = submit,
        .respond = respond,
        .reject = reject,
        .restrict_calls = restrict_calls,
        .awaited_topic = awaited_topic,
        .exchange_permissions = exchange_permissions,
    };
    const struct rk_broker_options broker = {
        .host = worker->host,
        .io = {worker, call_engine, drop_call, respond, rk_worker_log},
        .has_store = !engine->ops->has_host_data,
        .read_zone = rk_zoneinfo_read,
    };
    enum rk_status status = rk_broker_new(&services->broker, &broker);
    if (status == RK_OK && engine->ops->open != NULL) status = engine->ops->open(engine);
    if (status == RK_OK) status = rk_access_new(&services->access, &access);
    if (status == RK_OK) status = rk_findings_new(&worker->documents.findings, services);
    return status;
}

void rk_worker_init(struct rk_worker *worker, const struct rk_config *config)
{
    memset(worker, 0, sizeof(*worker));
    worker->config = config;
    worker->reactor = (struct rk_reactor){.begin = rk_worker_begin,
                                          .context = worker,
                                          .copy_wait_us = config->heartbeat_ms * 1000};
    worker->engine = (struct rk_engine){
        .ops =
            strcmp(config->engine, "redis") == 0 ? &rk_engine_redis : &rk_engine_embedded,
        .config = config,
        .log = &worker->log,
        .reactor = &worker->reactor,
        .random = &worker->random,
        .buffers = &worker->buffers,
        .respond = rk_worker_reply,
        .outbox_ready = outbox_ready,
        .job_ended = rk_worker_job_ended,
        .topic_emptied = topic_emptied,
        .routes_found = routes_found,
        .context = worker,
    };
    worker->pressure = (struct rk_pressure){
        .log = &worker->log,
        .memory = &worker->memory,
        .buffers = &worker->buffers,
        .body_size_max = config->max_body_bytes,
        .value_size_max = config->max_value_bytes,
        .disk_bound =
            config->reserve_bytes != 0 ? config->reserve_bytes : RK_RESERVE_DEFAULT,
    };
    worker->documents = (struct rk_documents){.peer_error = peer_error, .context = worker};
    worker->services = (struct rk_services){
        .config = config,
        .log = &worker->log,
        .metrics = &worker->metrics,
        .random = &worker->random,
        .reactor = &worker->reactor,
        .streams = &worker->streams,
        .buffers = &worker->buffers,
        .answers = &worker->answers,
        .engine = &worker->engine,
        .calls = &worker->calls,
        .defrag = &worker->defrag,
        .documents = &worker->documents,
        .pressure = &worker->pressure,
        .arena = &worker->arena,
        .reply_arena = &worker->reply_arena,
        .reply_buf = &worker->reply_buf,
        .scratch = &worker->scratch,
    };
    rk_log_init(&worker->log, config->log_level, strcmp(config->log_format, "json") == 0,
                config->name);
    rk_calls_init(&worker->calls, &worker->services);
    rk_callers_init(&worker->metrics.clients);
    rk_callers_init(&worker->metrics.tokens);
    rk_list_init(&worker->metrics.protocols);
    worker->metrics.started_s = rk_clock_read_ms(CLOCK_REALTIME) / 1000;
    rk_buffers_init(&worker->buffers);
    rk_answers_all_init(&worker->answers);
    worker->answers.buffers = &worker->buffers;
    rk_arena_init(&worker->arena);
    rk_arena_init(&worker->reply_arena);
    rk_buf_init(&worker->scratch);
    rk_buf_init(&worker->reply_buf);
}
