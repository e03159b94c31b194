/* The text of /metrics, collected from all subsystems. */
#include "rukund/runtime/services.h"

#include "rukund/runtime/findings.h"
#include "state/routes.h"

static void print_groups(struct rk_buf *out, const struct rk_host_status *status)
{
    enum column { LEADER, TERM, COMMIT, APPLIED, BYTES, OBJECTS, COLUMN_COUNT };
    static const char *const names[COLUMN_COUNT] = {
        [LEADER] = "rukun_group_leader",       [TERM] = "rukun_group_term",
        [COMMIT] = "rukun_group_commit_index", [APPLIED] = "rukun_group_applied_index",
        [BYTES] = "rukun_group_state_bytes",   [OBJECTS] = "rukun_group_state_objects",
    };
    for (int column = 0; column < COLUMN_COUNT; column++) {
        rk_metrics_head(out, names[column]);
        for (uint32_t i = 0; i < status->group_count; i++) {
            const struct rk_host_group_status *group = &status->groups[i];
            uint64_t value = column == LEADER    ? strcmp(group->role, "leader") == 0
                             : column == TERM    ? group->term
                             : column == COMMIT  ? group->commit
                             : column == APPLIED ? group->applied
                             : column == BYTES   ? group->bytes
                                                 : group->objects;
            rk_buf_printf(out, "%s{group=\"%u\"} %llu\n", names[column], group->id,
                          (unsigned long long)value);
        }
    }
}

static void print_members(struct rk_buf *out, const struct rk_host_status *status)
{
    static const char *const names[] = {"rukun_member_up", "rukun_member_healthy"};
    for (int column = 0; column < 2; column++) {
        rk_metrics_head(out, names[column]);
        for (uint32_t i = 0; status->group_count > 0 && i < status->node_count; i++) {
            const struct rk_host_node_status *node = &status->nodes[i];
            if (strcmp(node->role, "removed") == 0) continue;
            rk_buf_printf(out, "%s{member=\"", names[column]);
            rk_metrics_label(out, rk_slice_of_string(node->name));
            rk_buf_printf(out, "\"} %d\n",
                          column == 0 ? node->is_up : strcmp(node->health, "ok") == 0);
        }
    }
}

static void print_pressure(struct rk_buf *out, const struct rk_pressure *pressure)
{
    struct rk_fs_space space;
    rk_disk_space(pressure->disk, &space);
    rk_metrics_print_one(out, "rukun_disk_bound_bytes", pressure->disk_bound);
    if (space.total_bytes != 0) { /* 0 until the first measurement */
        rk_metrics_print_one(out, "rukun_disk_free_bytes", space.free_bytes);
        rk_metrics_print_one(out, "rukun_disk_size_bytes", space.total_bytes);
    }
    rk_metrics_print_one(out, "rukun_memory_used_bytes", pressure->memory->used);
    rk_metrics_print_one(out, "rukun_memory_bound_bytes", pressure->memory->bound);
    rk_metrics_print_one(out, "rukun_memory_level", pressure->memory->level);
}

static void print_state(struct rk_buf *out, const struct rk_services *services)
{
    struct rk_figures figures;
    uint32_t max = (uint32_t)services->config->metrics_names;
    rk_arena_reset(services->reply_arena);
    if (rk_figures_begin(&figures, services->host, max, services->reply_arena) != RK_OK) {
        out->is_failed = true;
        return;
    }
    services->engine->ops->figures(services->engine, &figures, max);
    rk_metrics_print_state(out, &figures);
    rk_consumers_print_metrics(out, &services->calls->consumers, max);
}

struct samples {
    struct rk_buf *out;
    const char *last_name;
};

static void print_sample(void *context, const struct rk_broker_sample *sample)
{
    struct samples *samples = context;
    struct rk_buf *out = samples->out;
    if (strcmp(samples->last_name, sample->name) != 0) rk_metrics_head(out, sample->name);
    samples->last_name = sample->name;
    rk_buf_append_string(out, sample->name);
    if (sample->label != NULL) {
        rk_buf_printf(out, "{%s=\"", sample->label);
        rk_metrics_label(out, sample->label_value);
        rk_buf_append_string(out, "\"}");
    }
    rk_buf_printf(out, " %llu\n", (unsigned long long)sample->value);
}

void rk_document_metrics(struct rk_buf *out, const struct rk_services *services)
{
    struct rk_metrics *metrics = services->metrics;
    struct rk_engine *engine = services->engine;
    struct rk_host_status status;
    rk_engine_status(engine, &status);
    rk_metrics_head(out, "rukun_build_info");
    rk_buf_printf(out, "rukun_build_info{version=\"%s\",engine=\"%s\"} 1\n", RK_VERSION,
                  engine->ops->name);
    rk_metrics_print_one(out, "rukun_quorum", status.has_quorum);
    rk_metrics_print_one(out, "rukun_disk_full", status.disk_level != RK_LEVEL_CALM);
    print_pressure(out, services->pressure);
    rk_metrics_print_one(out, "rukun_memory_fragmented_bytes",
                         services->defrag->usage.fragmented_size);
    rk_metrics_print_one(out, "rukun_memory_defrag_passes_total",
                         services->defrag->pass_count);
    rk_metrics_print_one(out, "rukun_answers_held_bytes", services->answers->left_size);
    rk_metrics_print_one(out, "rukun_slow_readers_cut_total",
                         services->answers->cut_count + services->buffers->cut_count);
    rk_metrics_print_one(out, "rukun_connection_buffers_bytes", services->buffers->size);
    rk_metrics_print_one(out, "rukun_connection_buffers_limit_bytes",
                         services->buffers->limit);
#define RK_METRIC(field, name) rk_metrics_print_one(out, name, metrics->field);
#include "rukund/metrics/metrics.def"
#undef RK_METRIC
    const struct rk_host_metrics *host = rk_host_metrics(services->host);
#define RK_HOST_METRIC(field, name) rk_metrics_print_one(out, name, host->field);
#define RK_HOST_METRIC_MS(field, name)                                                     \
    rk_metrics_head(out, name);                                                            \
    rk_buf_printf(out, "%s %.3f\n", name, (double)host->field / 1000);
#include "host/host_metrics.def"
#undef RK_HOST_METRIC_MS
#undef RK_HOST_METRIC
    rk_metrics_print_one(out, "rukun_stream_received_bytes_total",
                         services->streams->bytes_in);
    rk_metrics_print_one(out, "rukun_stream_sent_bytes_total",
                         services->streams->bytes_out);
    rk_metrics_print_one(out, "rukun_plain_connections_total",
                         services->streams->plain_count);
    rk_metrics_head(out, "rukun_log_lines_total");
    static const char *const levels[] = {"debug", "info", "warn", "error"};
    for (int i = 0; i < 4; i++)
        rk_buf_printf(out, "rukun_log_lines_total{level=\"%s\"} %llu\n", levels[i],
                      (unsigned long long)services->log->lines[i]);
    rk_metrics_print_one(out, "rukun_log_dropped_lines_total", services->log->drops);
    const struct rk_machine *settings = rk_host_machine(services->host, 0);
    if (settings != NULL && engine->ops->no_backup_reason == NULL)
        rk_metrics_print_one(out, "rukun_last_backup_timestamp_seconds",
                             rk_machine_last_backup(settings) / 1000);
    rk_findings_print(out, services->documents->findings);
    print_groups(out, &status);
    print_members(out, &status);
    rk_metrics_print_requests(out, metrics, (uint32_t)services->config->metrics_clients);
    print_state(out, services);
    rk_broker_metrics(services->broker, print_sample, &(struct samples){out, ""});
    rk_metrics_print_process(out);
    rk_metrics_print_one(out, "process_start_time_seconds", services->metrics->started_s);
    if (engine->ops->print_metrics != NULL) engine->ops->print_metrics(engine, out);
    /* Labels contain names that clients chose. */
    rk_access_mask(services->access, out->data, out->size);
}
