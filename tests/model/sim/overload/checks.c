/* Inspects the nodes: what their topics hold, whether their running totals match a recount,
 * and whether they have returned their memory and disk space. */
#include "overload.h"

#include "base/assert.h"
#include "base/slot.h"
#include "host/node/node_internal.h"
#include "state/backlog.h"
#include "state/figures.h"
#include "state/quotas.h"
#include "state/resources.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    RETURN_US = 60 * SECOND_US,
    BUFFER_SLACK = 4 << 20, /* for WAL batches, calls and arenas, which are reused */
    STATE_SLACK = 64 << 10, /* audit entries, tokens, roles and quotas */
};

static bool is_healthy(const struct sim_node *node)
{
    return sim_node_is_up(node) && !node->sim->overload->nodes[node->at].is_faulty &&
           rk_host_machine(node->host, 0) != NULL;
}

struct rk_machine *topics_machine(struct sim *sim, uint32_t group, uint64_t *now_ms)
{
    struct rk_host *best = NULL;
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct rk_host *host = sim->nodes[i].host;
        if (!is_healthy(&sim->nodes[i])) continue;
        if (best == NULL || rk_machine_index(rk_host_machine(host, group)) >
                                rk_machine_index(rk_host_machine(best, group)))
            best = host;
    }
    RK_ASSERT(best != NULL);
    return rk_host_figures(best, group, now_ms);
}

const struct rk_topic_line *topics_list(struct sim *sim, const char *prefix,
                                        uint32_t *count)
{
    static struct rk_topic_line lines[TOPICS_MAX];
    *count = 0;
    for (uint32_t group = 1; group <= sim->config.groups; group++) {
        uint64_t now;
        struct rk_machine *machine = topics_machine(sim, group, &now);
        *count +=
            rk_machine_topics_page(machine, now, rk_slice_of_string(prefix), RK_SLICE_EMPTY,
                                   TOPICS_MAX - *count, lines + *count);
    }
    uint32_t kept = 0;
    for (uint32_t i = 0; i < *count; i++)
        if (rk_topic_base(lines[i].name).size == lines[i].name.size)
            lines[kept++] = lines[i];
    *count = kept;
    return lines;
}

static uint64_t message_count(const struct rk_topic_stats *stats)
{
    return stats->ready + stats->delayed + stats->in_flight + stats->dead;
}

const struct rk_outbox_line *topics_outboxes(struct sim *sim, uint32_t group,
                                             uint32_t *count)
{
    struct rk_request request;
    struct rk_reply reply;
    uint64_t now;
    struct rk_machine *machine = topics_machine(sim, group, &now);
    rk_arena_reset(&sim->arena);
    rk_request_init(&request, RK_OP_OUTBOX_LIST);
    RK_ASSERT(rk_machine_query(machine, &request, now, &sim->arena, &reply) == RK_OK);
    *count = reply.outbox_count;
    return reply.outboxes;
}

uint64_t topics_message_count(struct sim *sim)
{
    uint64_t sum = 0;
    for (uint32_t group = 1, count; group <= sim->config.groups; group++) {
        const struct rk_outbox_line *lines = topics_outboxes(sim, group, &count);
        for (uint32_t k = 0; k < count; k++)
            sum += lines[k].count;
    }
    for (uint32_t i = 0, count; i < HEAVY_TEAMS; i++) {
        const struct rk_topic_line *lines =
            topics_list(sim, sim->overload->plan.teams[i].prefix, &count);
        for (uint32_t k = 0; k < count; k++)
            sum += message_count(&lines[k].stats);
    }
    return sum;
}

static uint64_t state_bytes(const struct sim_node *node)
{
    uint64_t sum = 0;
    for (uint32_t group = 0; group <= node->sim->config.groups; group++)
        sum += rk_machine_bytes(rk_host_machine(node->host, group));
    return sum;
}

static void print_usage(FILE *out, const struct sim_node *node)
{
    const struct node_usage *usage = &node->sim->overload->nodes[node->at];
    struct rk_host_status status;
    rk_host_status(node->host, &status);
    fprintf(out,
            "%s%s: heap %" PRIu64 " (peak %" PRIu64 "), state %" PRIu64 ", disk %" PRIu64
            " (WAL %" PRIu64 ", segments %" PRIu64 ", dead %" PRIu64 ")\n",
            node->name, usage->is_faulty ? " (faulty)" : "", usage->heap_bytes,
            usage->peak_bytes, state_bytes(node), rk_memfs_used(node->disk),
            rk_host_metrics(node->host)->log_space, status.backlog.file_bytes,
            status.backlog.dead_bytes);
}

void check_trace_usage(const struct sim_node *node)
{
    if (!node->sim->is_verbose || rk_host_machine(node->host, 0) == NULL) return;
    printf("%.6f usage of ", (double)node->sim->now_us / SECOND_US);
    print_usage(stdout, node);
}

void check_print_state(struct sim *sim)
{
    uint32_t count;
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        if (!sim_node_is_up(&sim->nodes[i])) continue;
        sites_print(&sim->nodes[i]);
        (void)fflush(stdout);
        print_usage(stderr, &sim->nodes[i]);
    }
    const struct rk_topic_line *lines = topics_list(sim, "", &count);
    for (uint32_t i = 0; i < count; i++) {
        const struct rk_topic_stats *stats = &lines[i].stats;
        if (message_count(stats) == 0) continue;
        fprintf(stderr,
                "  %.*s: %" PRIu64 " ready, %" PRIu64 " delayed, %" PRIu64
                " in flight, %" PRIu64 " dead\n",
                (int)lines[i].name.size, (const char *)lines[i].name.data, stats->ready,
                stats->delayed, stats->in_flight, stats->dead);
    }
    for (uint32_t group = 1; group <= sim->config.groups; group++) {
        const struct rk_outbox_line *line = topics_outboxes(sim, group, &count);
        for (; count > 0; count--, line++)
            fprintf(stderr, "  %.*s -> %.*s: %" PRIu64 " in the outbox\n",
                    (int)line->topic.size, (const char *)line->topic.data,
                    (int)line->to.size, (const char *)line->to.data, line->count);
    }
}

/* --- the recount --------------------------------------------------------------------- */

/* A restore counts every object again. NULL: the node is taking a snapshot of its own. */
static struct rk_machine *restored_copy(struct rk_machine *machine, uint32_t group)
{
    const struct rk_machine_options options = {.struct_size = sizeof(options),
                                               .group = group};
    struct rk_machine *copy = NULL;
    struct rk_buf records;
    struct rk_reader reader;
    bool is_done = false;
    if (rk_machine_suspended(machine) != 0 || rk_machine_snapshot_begin(machine) != RK_OK)
        return NULL;
    rk_buf_init(&records);
    RK_ASSERT(rk_machine_snapshot_step(machine, &records, SIZE_MAX, &is_done) == RK_OK);
    rk_machine_snapshot_end(machine);
    RK_ASSERT(is_done && rk_machine_new(&copy, &options) == RK_OK);
    rk_reader_init(&reader, rk_buf_slice(&records));
    while (rk_reader_left(&reader) != 0)
        RK_ASSERT(rk_machine_restore(copy, rk_read_blob(&reader)) == RK_OK);
    RK_ASSERT(rk_machine_restore_finish(copy, rk_machine_index(machine)) == RK_OK);
    rk_buf_fini(&records);
    return copy;
}

static void expect_equal(const struct sim_node *node, const char *what, uint64_t total,
                         uint64_t recount)
{
    if (total != recount)
        sim_fail(node->sim, "accounts: %s has %" PRIu64 " %s, but a recount finds %" PRIu64,
                 node->name, total, what, recount);
}

static void expect_holdings(const struct sim_node *node, const char *owner,
                            const struct rk_holdings *total,
                            const struct rk_holdings *recount)
{
    char what[80];
    for (int kind = 0; kind < RK_HOLDING_COUNT; kind++) {
        (void)snprintf(what, sizeof(what), "bytes of kind %d for %s", kind, owner);
        expect_equal(node, what, total->bytes[kind], recount->bytes[kind]);
    }
}

/* A team's prefix and its token are separate owners. */
static void recount_owners(struct sim_node *node, struct rk_machine *machine,
                           struct rk_machine *copy)
{
    const struct team *teams = node->sim->overload->plan.teams;
    struct rk_holdings all = {{0}}, all_again = {{0}};
    struct rk_quota_rules rules;
    rk_machine_holdings(machine, &all);
    rk_machine_holdings(copy, &all_again);
    expect_holdings(node, "all owners", &all, &all_again);
    RK_ASSERT(rk_quota_rules_init(&rules, rk_host_machine(node->host, 0)) == RK_OK);
    while (rk_machine_count_usage(copy, &rules))
        continue;
    /* The node's own count is in progress only right after a change of the quotas. */
    bool is_counted = !rk_machine_count_usage(machine, &rules);
    rk_quota_rules_fini(&rules);
    for (uint32_t i = 0; is_counted && i < 2 * TEAM_COUNT; i++) {
        struct rk_holdings total = {{0}}, again = {{0}};
        char owner[16];
        (void)snprintf(owner, sizeof(owner), "%c%.8s",
                       i % 2 ? RK_OWNER_TOKEN : RK_OWNER_PREFIX, teams[i / 2].prefix);
        rk_machine_owner_holdings(machine, rk_slice_of_string(owner), &total);
        rk_machine_owner_holdings(copy, rk_slice_of_string(owner), &again);
        expect_holdings(node, owner, &total, &again);
    }
}

static void recount(struct sim_node *node, uint32_t group)
{
    struct rk_backlog_totals totals, again;
    uint64_t now;
    struct rk_machine *machine = rk_host_figures(node->host, group, &now);
    struct rk_machine *copy = restored_copy(machine, group);
    if (copy == NULL) return;
    node->sim->counts.hashes++;
    expect_equal(node, "bytes", rk_machine_bytes(machine), rk_machine_bytes(copy));
    expect_equal(node, "objects", rk_machine_object_count(machine),
                 rk_machine_object_count(copy));
    expect_equal(node, "bytes of responses", rk_machine_remembered_bytes(machine),
                 rk_machine_remembered_bytes(copy));
    rk_machine_backlog_totals(machine, &totals);
    rk_machine_backlog_totals(copy, &again);
    expect_equal(node, "hot bytes", totals.all.hot_bytes, again.all.hot_bytes);
    expect_equal(node, "spillable bytes", totals.all.spillable_bytes,
                 again.all.spillable_bytes);
    expect_equal(node, "cold bytes", totals.all.cold_bytes, again.all.cold_bytes);
    recount_owners(node, machine, copy);
    rk_machine_free(copy);
}

void check_accounts(struct sim *sim)
{
    struct sim_node *node = &sim->nodes[sim_below(sim, sim->config.nodes)];
    while (!is_healthy(node))
        node = &sim->nodes[(node->at + 1) % sim->config.nodes];
    for (uint32_t group = 0; group <= sim->config.groups; group++)
        recount(node, group);
}

/* --- the starting level -------------------------------------------------------------- */

void check_note_start(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct node_usage *usage = &sim->overload->nodes[i];
        usage->start_heap_bytes = usage->heap_bytes;
        usage->start_disk_bytes = rk_memfs_used(sim->nodes[i].disk);
        usage->start_state_bytes = state_bytes(&sim->nodes[i]);
    }
}

static bool is_above(char *out, size_t size, const char *what, uint64_t bytes,
                     uint64_t start, uint64_t slack)
{
    (void)snprintf(out, size,
                   "%s takes %" PRIu64 " bytes; it started with %" PRIu64
                   " and may keep %" PRIu64 " more",
                   what, bytes, start, slack);
    return bytes > start + slack;
}

/* A node keeps some buffers, recent events and a frame for each peer, and its WAL may have
 * any size up to its limit. */
static bool has_leftovers(const struct sim_node *node, char *out, size_t size)
{
    const struct sim_config *config = &node->sim->config;
    const struct node_usage *usage = &node->sim->overload->nodes[node->at];
    struct rk_host_status status;
    if (!is_healthy(node)) return is_above(out, size, "it is down, and", 1, 0, 0);
    uint64_t log_slack = rk_host_metrics(node->host)->log_limit + config->segment_bytes;
    uint64_t feed_slack = node->sim->overload->plan.memory_bytes / 16;
    rk_host_status(node->host, &status);
    return is_above(out, size, "its state", state_bytes(node), usage->start_state_bytes,
                    STATE_SLACK) ||
           is_above(out, size, "its backlog", status.backlog.file_bytes, 0, 0) ||
           is_above(out, size, "its heap", usage->heap_bytes, usage->start_heap_bytes,
                    BUFFER_SLACK + feed_slack +
                        (config->nodes - 1) * RK_HOST_FRAME_SPARE) ||
           is_above(out, size, "its disk", rk_memfs_used(node->disk),
                    usage->start_disk_bytes, log_slack);
}

void check_back_at_start(struct sim *sim)
{
    uint64_t end_us = sim->now_us + RETURN_US;
    char problem[200];
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        while (has_leftovers(&sim->nodes[i], problem, sizeof(problem))) {
            if (sim->now_us > end_us) {
                check_print_state(sim);
                sim_fail(sim, "leftovers: %s: %s", sim->nodes[i].name, problem);
            }
            sim_run_until(sim, sim->now_us + SECOND_US / 4);
        }
    }
}
