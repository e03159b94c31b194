#include "rukund/runtime/documents.h"

#include "base/slot.h"
#include "rukund/runtime/events.h"
#include "rukund/runtime/services.h"
#include "state/calendar.h"
#include "state/routes.h"

#include <stdlib.h>

extern const uint8_t rk_ui_page[];
extern const uint32_t rk_ui_page_size;

struct rk_slice rk_document_ui(void)
{
    return rk_slice_of(rk_ui_page, rk_ui_page_size);
}

/* Appends the text as the next member of the open object or array. */
static void member(struct rk_buf *out, const char *text)
{
    uint8_t last = out->size > 0 ? out->data[out->size - 1] : '{';
    if (last != '{' && last != '[') rk_buf_append_string(out, ",");
    rk_buf_append_string(out, text);
}

static void text_field(struct rk_buf *out, const char *name, const char *value)
{
    member(out, "\"");
    rk_buf_printf(out, "%s\":", name);
    rk_json_text(out, value);
}

static void number_field(struct rk_buf *out, const char *name, uint64_t value)
{
    member(out, "\"");
    rk_buf_printf(out, "%s\":%llu", name, (unsigned long long)value);
}

static void bool_field(struct rk_buf *out, const char *name, bool value)
{
    member(out, "\"");
    rk_buf_printf(out, "%s\":%s", name, value ? "true" : "false");
}

static const char *const level_names[] = {
    [RK_LEVEL_CALM] = "calm", [RK_LEVEL_HIGH] = "high", [RK_LEVEL_FULL] = "full"};

/* What is not known is left out. */
static void print_figures(struct rk_buf *out, const struct rk_host_node_status *node)
{
    static const char *const names[RK_FIGURE_COUNT] = {
        [RK_FIGURE_MEMORY_USED] = "memory_used",
        [RK_FIGURE_MEMORY_BOUND] = "memory_bound",
        [RK_FIGURE_DISK_FREE] = "disk_free",
        [RK_FIGURE_DISK_SIZE] = "disk_size",
    };
    for (int i = 0; i <= RK_FIGURE_DISK_SIZE; i++) {
        /* Nothing is left on a full disk, which is to be said. */
        int known_by = i == RK_FIGURE_DISK_FREE ? RK_FIGURE_DISK_SIZE : i;
        if (node->figures[known_by] != 0) number_field(out, names[i], node->figures[i]);
    }
    if (node->figures[RK_FIGURE_DISK_LACKS_INODES] != 0)
        bool_field(out, "inodes_low", true);
    if (node->bounds[RK_ROOM_DISK] != 0)
        number_field(out, "disk_bound", node->bounds[RK_ROOM_DISK]);
    if (node->behind != UINT64_MAX) number_field(out, "behind", node->behind);
    if (node->knows_version != 0) number_field(out, "knows_version", node->knows_version);
    rk_buf_printf(out, ",\"clock_ms\":%lld", (long long)node->clock_ms);
}

static void print_health(struct rk_buf *out, const struct rk_host *host,
                         const struct rk_host_status *status, uint32_t at)
{
    char text[RK_HOST_PROBLEM_SIZE];
    if (status->group_count == 0) return; /* before bootstrap */
    text_field(out, "health", status->nodes[at].health);
    rk_host_node_problem(text, host, at);
    if (text[0] != '\0') text_field(out, "problem", text);
    if (status->nodes[at].is_impaired) bool_field(out, "impaired", true);
    bool can_stop = rk_host_can_stop(host, at, text);
    bool_field(out, "can_stop", can_stop);
    if (!can_stop) text_field(out, "stop_risk", text);
}

static void print_nodes(struct rk_buf *out, const struct rk_host *host,
                        const struct rk_host_status *status)
{
    rk_buf_append_string(out, ",\"nodes\":[");
    for (uint32_t i = 0; i < status->node_count; i++) {
        const struct rk_host_node_status *node = &status->nodes[i];
        if (strcmp(node->role, "removed") == 0) continue;
        member(out, "{");
        text_field(out, "name", node->name);
        number_field(out, "number", node->number);
        text_field(out, "http", node->http);
        text_field(out, "rpc", node->rpc);
        text_field(out, "peer", node->peer);
        text_field(out, "role", node->role);
        bool_field(out, "up", node->is_up);
        bool_field(out, "damaged", node->is_damaged);
        if (node->is_tls_unusable) bool_field(out, "tls_unusable", true);
        text_field(out, "memory", level_names[node->levels[RK_ROOM_MEMORY]]);
        text_field(out, "disk", level_names[node->levels[RK_ROOM_DISK]]);
        print_figures(out, node);
        print_health(out, host, status, i);
        rk_buf_append_string(out, "}");
    }
    rk_buf_append_string(out, "]");
}

/* The map has thousands of ranges and rarely changes, so its text is cached. */
static void print_slots(struct rk_buf *out, struct rk_documents *documents,
                        const struct rk_host_status *status)
{
    struct rk_buf *text = &documents->slots_text;
    const uint16_t *slots = status->group_count > 0 ? status->slots : NULL;
    uint64_t version = slots != NULL ? status->map_version : 0;
    if (text->size == 0 || text->is_failed || documents->slots_version != version) {
        rk_buf_reset(text);
        documents->slots_version = version;
        for (uint32_t first = 0, last = 0; slots != NULL && last < RK_SLOT_COUNT; last++) {
            if (last + 1 < RK_SLOT_COUNT && slots[last + 1] == slots[first]) continue;
            member(text, "[");
            rk_buf_printf(text, "%u,%u,%u]", first, last, slots[first]);
            first = last + 1;
        }
    }
    member(out, "\"slots\":[");
    rk_buf_append_slice(out, rk_buf_slice(text));
    rk_buf_append_string(out, "]");
    if (text->is_failed) out->is_failed = true;
}

static void print_cluster(struct rk_buf *out, const struct rk_services *services,
                          bool is_hello, bool has_slots)
{
    struct rk_host_status status;
    rk_engine_status(services->engine, &status);
    rk_buf_append_string(out, "{");
    text_field(out, "cluster", status.cluster);
    /* As in read positions. Empty until the cluster has bootstrapped. */
    rk_buf_append_string(out, ",\"history\":\"");
    if (status.history != 0) rk_buf_printf(out, "%llx", (unsigned long long)status.history);
    rk_buf_append_string(out, "\"");
    if (status.restored_at != 0) number_field(out, "restored_at", status.restored_at);
    bool_field(out, "quorum", status.has_quorum);
    number_field(out, "map_version", status.map_version);
    if (is_hello) {
        text_field(out, "node", status.name);
        rk_buf_append_string(out, ",\"protocol\":1,\"json\":true");
        if (rk_events_are_here(services, RK_PART_LOCKS))
            rk_buf_append_string(out, ",\"events\":true");
        else if (rk_events_are_here(services, RK_PART_DATA))
            rk_buf_append_string(out, ",\"changes\":true");
        /* Beyond these an RPC message ends its connection: clients refuse it themselves. */
        rk_buf_printf(out, ",\"message_bytes\":%llu,\"message_depth\":%d",
                      (unsigned long long)services->config->max_body_bytes,
                      RK_DEPTH_MAX + RK_FRAME_DEPTH);
    }
    text_field(out, "engine", services->engine->ops->name);
    rk_buf_append_string(out, ",\"durability\":\"");
    /* This text needs no JSON escapes. */
    services->engine->ops->print_durability(services->engine, out);
    rk_buf_append_string(out, "\"");
    text_field(out, "version", RK_VERSION);
    number_field(out, "members_version", status.members_version);
    bool_field(out, "reconciled", status.is_reconciled);
    text_field(out, "placement", status.placement.is_spread ? "spread" : "together");
    text_field(out, "placement_reason", status.placement.reason_text);
    print_nodes(out, services->host, &status);
    rk_buf_append_string(out, ",\"groups\":[");
    for (uint32_t i = 0; i < status.group_count; i++) {
        rk_buf_printf(out, "%s{\"id\":%u", i == 0 ? "" : ",", status.groups[i].id);
        text_field(out, "leader", status.groups[i].leader);
        number_field(out, "term", status.groups[i].term);
        number_field(out, "machine_version", status.groups[i].machine_version);
        rk_buf_append_string(out, "}");
    }
    rk_buf_append_string(out, "]");
    if (has_slots) print_slots(out, services->documents, &status);
    rk_buf_append_string(out, "}");
}

void rk_document_cluster(struct rk_buf *out, const struct rk_services *services,
                         bool is_hello)
{
    print_cluster(out, services, is_hello, true);
}

void rk_document_members(struct rk_buf *out, const struct rk_services *services)
{
    print_cluster(out, services, false, false);
}

static void print_group(struct rk_buf *out, const struct rk_host_group_status *group)
{
    text_field(out, "role", group->role);
    number_field(out, "term", group->term);
    text_field(out, "leader", group->leader);
    number_field(out, "commit", group->commit);
    number_field(out, "applied", group->applied);
}

void rk_document_raft(struct rk_buf *out, const struct rk_services *services)
{
    struct rk_host_status status;
    rk_engine_status(services->engine, &status);
    rk_buf_append_string(out, "{");
    text_field(out, "node", status.name);
    number_field(out, "number", status.number);
    text_field(out, "state", status.state);
    if (status.group_count > 0) print_group(out, &status.groups[0]);
    member(out, "\"groups\":[");
    for (uint32_t i = 0; i < status.group_count; i++) {
        const struct rk_host_group_status *group = &status.groups[i];
        rk_buf_printf(out, "%s{\"id\":%u", i == 0 ? "" : ",", group->id);
        print_group(out, group);
        number_field(out, "first_index", group->first_index);
        number_field(out, "last_index", group->last_index);
        number_field(out, "voters", group->voter_count);
        number_field(out, "learners", group->learner_count);
        number_field(out, "bytes", group->bytes);
        number_field(out, "objects", group->objects);
        number_field(out, "machine_version", group->machine_version);
        rk_buf_append_string(out, "}");
    }
    rk_buf_append_string(out, "]}");
}

/* The peers that this node cannot connect to, and the state of its TLS files. */
static void print_connectivity(struct rk_buf *out, const struct rk_documents *documents,
                               const struct rk_host_status *status)
{
    rk_buf_append_string(out, ",\"peer_errors\":[");
    for (uint32_t i = 0; i < status->node_count; i++) {
        const char *error =
            documents->peer_error(documents->context, status->nodes[i].name);
        if (error[0] == '\0') continue;
        member(out, "{");
        text_field(out, "node", status->nodes[i].name);
        text_field(out, "error", error);
        rk_buf_append_string(out, "}");
    }
    rk_buf_append_string(out, "]");
    if (documents->tls == NULL) return;
    const char *problem = rk_tls_problem(documents->tls).text;
    if (problem[0] != '\0') text_field(out, "tls_problem", problem);
    const struct rk_tls_life life = rk_tls_life(documents->tls);
    rk_buf_append_string(out, ",\"tls_expiry\":{");
    text_field(out, "file", life.file);
    rk_buf_printf(out, ",\"not_before\":%lld,\"not_after\":%lld}", (long long)life.begin,
                  (long long)life.end);
}

/* The full text may name any topic. */
static const char *loss_text(const char *full, const struct rk_who *viewer)
{
    if (rk_rights_have(viewer->rights.all, RK_OP_QUEUE_LIST) ||
        rk_rights_have(viewer->rights.all, RK_OP_QUEUE_DISCARD_LOST))
        return full;
    return "a segment file has no valid copy; a token that may list all topics gets the "
           "details";
}

static void print_backlog(struct rk_buf *out, struct rk_host *host,
                          const struct rk_host_status *status, const struct rk_who *viewer)
{
    const struct rk_host_backlog *store = &status->backlog;
    struct rk_node_backlog backlog;
    rk_node_backlog(&backlog, host, store);
    member(out, "\"backlog\":{");
    number_field(out, "memory_bytes", backlog.all.memory_bytes);
    number_field(out, "disk_bytes", store->file_bytes);
    number_field(out, "disk_messages", backlog.all.disk_messages);
    number_field(out, "disk_required", rk_host_metrics(host)->backlog_required_bytes);
    number_field(out, "segments", store->file_count);
    number_field(out, "segments_corrupt", store->corrupt_count);
    number_field(out, "segments_awaited", store->awaited_count);
    number_field(out, "groups_blocked", store->blocked_count);
    bool_field(out, "write_failed", store->is_failing);
    if (store->problem != NULL && store->problem[0] != '\0')
        text_field(out, "problem", store->problem);
    if (status->lost_segment != NULL && status->lost_segment[0] != '\0')
        text_field(out, "lost_segment", loss_text(status->lost_segment, viewer));
    bool_field(out, "can_spill", backlog.can_spill);
    rk_buf_append_string(out, "}");
}

/* Only a leader knows the time of its group. The one that is furthest off is reported. */
static void print_times(struct rk_buf *out, const struct rk_services *services)
{
    const struct rk_host *host = services->host;
    uint64_t wall_ms = rk_host_now(host).wall_ms;
    long long furthest = 0;
    for (uint32_t id = 0; id <= rk_host_group_count(host); id++) {
        if (!rk_host_leads(host, id)) continue;
        uint64_t time =
            rk_calendar_time(rk_host_machine(host, id), rk_host_group_time(host, id));
        long long ahead = (long long)(time - wall_ms);
        if (llabs(ahead) > llabs(furthest)) furthest = ahead;
    }
    number_field(out, "clock_at", wall_ms);
    rk_buf_printf(out, ",\"calendar_ms\":%lld", furthest);
    const struct rk_machine *machine = rk_host_machine(host, 0);
    if (machine != NULL && services->engine->ops->no_backup_reason == NULL)
        number_field(out, "last_backup_at", rk_machine_last_backup(machine));
}

static void print_missing_shard(void *context, const struct rk_missing_shard *shard)
{
    struct rk_buf *out = context;
    member(out, "{");
    text_field(out, "address", shard->address);
    text_field(out, "slots", shard->slots);
    text_field(out, "reason", shard->reason);
    bool_field(out, "locks", shard->has_locks);
    rk_buf_append_string(out, "}");
}

/* Why this node cannot store locks in Redis, which may be connected yet reject writes. */
static const char *lock_store_problem(const struct rk_host *host)
{
    struct rk_host_store_status store;
    return rk_host_store_status(host, &store) && rk_host_leads(host, 0) && !store.is_up
               ? store.reason
               : "";
}

bool rk_document_health(struct rk_buf *out, const struct rk_services *services,
                        const struct rk_who *viewer)
{
    const struct rk_pressure *pressure = services->pressure;
    struct rk_engine *engine = services->engine;
    struct rk_host_status status;
    rk_engine_status(engine, &status);
    bool is_ready = status.has_quorum && status.is_caught_up && !status.is_damaged &&
                    !services->reactor->is_stopping;
    rk_buf_printf(out, "{\"status\":\"%s\"", is_ready ? "ok" : "unavailable");
    if (viewer == NULL) {
        rk_buf_append_string(out, "}");
        return is_ready;
    }
    text_field(out, "node", status.name);
    text_field(out, "state", services->reactor->is_stopping ? "stopping" : status.state);
    bool_field(out, "quorum", status.has_quorum);
    rk_buf_printf(out, ",\"memory\":{\"level\":\"%s\",\"used\":%llu,\"bound\":%llu",
                  level_names[pressure->memory->level],
                  (unsigned long long)pressure->memory->used,
                  (unsigned long long)pressure->memory->bound);
    number_field(out, "fragmented", services->defrag->usage.fragmented_size);
    rk_buf_append_string(out, "}");
    struct rk_fs_space space;
    rk_disk_space(pressure->disk, &space);
    rk_buf_printf(out, ",\"disk\":{\"level\":\"%s\"", level_names[status.disk_level]);
    if (space.total_bytes != 0)
        rk_buf_printf(out, ",\"free\":%llu,\"size\":%llu",
                      (unsigned long long)space.free_bytes,
                      (unsigned long long)space.total_bytes);
    rk_buf_printf(out, ",\"bound\":%llu}", (unsigned long long)pressure->disk_bound);
    if (engine->ops->has_host_data) print_backlog(out, services->host, &status, viewer);
    print_connectivity(out, services->documents, &status);
    if (services->config->open_metrics && !rk_access_is_open(services->access))
        bool_field(out, "public_metrics", true);
    if (status.is_lone_copy) bool_field(out, "started_from_copy", true);
    if (status.dialed != NULL) text_field(out, "dialed_by_other_cluster", status.dialed);
    print_times(out, services);
    rk_refusals_print(out, &services->documents->refusals);
    struct rk_store_memory store = rk_engine_store_memory(engine);
    if (store.is_full) bool_field(out, "redis_full", true);
    if (store.is_policy_unknown) bool_field(out, "redis_policy_unknown", true);
    if (store.is_limit_unknown) bool_field(out, "redis_maxmemory_unknown", true);
    if (store.scripts_lack_info) bool_field(out, "redis_scripts_lack_info", true);
    if (engine->ops->missing_shards != NULL) {
        member(out, "\"missing_shards\":[");
        engine->ops->missing_shards(engine, print_missing_shard, out);
        rk_buf_append_string(out, "]");
    }
    const char *reason = engine->ops->reason != NULL ? engine->ops->reason(engine) : "";
    if (status.awaits_upgrade) reason = rk_host_start_problem(services->host);
    char problem[RK_HOST_PROBLEM_SIZE] = "";
    for (uint32_t i = 0; i < status.node_count; i++)
        if (status.nodes[i].is_impaired && status.nodes[i].number == status.number)
            rk_host_node_problem(problem, services->host, i);
    if (reason[0] == '\0')
        reason = status.has_quorum ? problem : lock_store_problem(services->host);
    if (reason[0] == '\0' && status.has_quorum && !status.is_caught_up)
        reason = "the node is catching up with the cluster";
    if (reason[0] != '\0') text_field(out, "reason", reason);
    rk_buf_append_string(out, "}");
    return is_ready;
}
