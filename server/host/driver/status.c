#include "host/driver/host_internal.h"

#include "host/claims.h"
#include "host/node/duplicate.h"
#include "host/node/misplaced.h"

#include <inttypes.h>
#include <stdio.h>

static const char *role_text(const struct rk_raft_members *learners, uint64_t number,
                             enum rk_raft_role role)
{
    for (uint32_t i = 0; i < learners->count; i++)
        if (learners->ids[i] == number) return "learner";
    switch (role) {
    case RK_RAFT_LEADER: return "leader";
    case RK_RAFT_CANDIDATE: return "candidate";
    case RK_RAFT_PRE_CANDIDATE: return "pre-candidate";
    default: return "follower";
    }
}

static void group_status(const struct rk_host *host, const struct rk_group *group,
                         struct rk_host_group_status *out)
{
    const struct rk_raft_conf_state *conf = rk_group_conf(group);
    const struct rk_machine *machine = rk_group_machine(group);
    struct rk_raft_status status;
    rk_raft_status(rk_group_raft(group), &status);
    const struct rk_member *leader = rk_node_member_by_number(host->node, status.leader);
    *out = (struct rk_host_group_status){
        .id = rk_group_id(group),
        .role = role_text(&conf->learners, host->loop.number, status.role),
        .leader = leader == NULL ? "" : leader->name,
        .term = status.hard_state.term,
        .commit = status.hard_state.commit,
        .applied = rk_machine_index(machine),
        .last_index = status.last_index,
        .first_index = status.first_index,
        .voter_count = conf->voters.count,
        .learner_count = conf->learners.count,
        .bytes = rk_machine_bytes(machine),
        .objects = rk_machine_object_count(machine),
        .machine_version = rk_machine_version(machine),
    };
}

/* A leader must hear a majority. A follower and its leader must hear each other. A node
 * that keeps locks in a store must also reach that. */
static bool has_quorum(const struct rk_host *host)
{
    const struct rk_node *node = host->node;
    if (!rk_shard_has_store(host->shard) || rk_node_needs_hung_member(node)) return false;
    for (uint32_t id = 0; id <= host->loop.group_count; id++) {
        const struct rk_group *group = rk_shard_group(host->shard, id);
        const struct rk_member *leader = rk_node_leader(node, group);
        if (leader == NULL || !rk_member_is_up(node, leader) || leader->is_deaf)
            return false;
        if (leader == rk_node_self(node) &&
            (!rk_group_is_serving(group) || !rk_node_has_contact(node, group)))
            return false;
    }
    return true;
}

static void nodes_fill(struct rk_host *host, struct rk_host_status *out)
{
    struct rk_host_node_status *nodes = host->node_status;
    for (uint32_t i = 0; i < rk_node_member_count(host->node); i++) {
        const struct rk_member *member = rk_node_member(host->node, i);
        nodes[i] = (struct rk_host_node_status){
            .name = member->name,
            .number = member->number,
            .http = member->http,
            .rpc = member->rpc,
            .peer = member->peer,
            .is_up = rk_health_are_linked(host->node, rk_node_self(host->node), member),
            .health = rk_health_name(rk_health_of(host->node, member)),
            .is_damaged = member->is_damaged,
            .is_tls_unusable =
                member->is_tls_unusable && rk_health_hears(host->node, member),
            .is_impaired =
                rk_member_is_impaired(member) && rk_health_hears(host->node, member),
            .levels = {member->condition.usage.levels[RK_ROOM_DISK],
                       member->condition.usage.levels[RK_ROOM_MEMORY]},
            .role = rk_member_role(host->node, member),
            .behind = rk_member_lag(host->node, member),
            .knows_version = member == rk_node_self(host->node) ? host->loop.machine_version
                                                                : member->machine_version,
            .clock_ms = member->wall_lead_ms,
        };
        memcpy(nodes[i].figures, member->condition.usage.figures, sizeof(nodes[i].figures));
        memcpy(nodes[i].bounds, member->condition.usage.bounds, sizeof(nodes[i].bounds));
    }
    out->nodes = nodes;
    out->node_count = rk_node_member_count(host->node);
}

static const char *state_text(struct rk_host *host)
{
    const char *damage = rk_files_damage(host->files);
    const char *refusal = rk_node_refusal(host->node);
    char remedy[RK_HOST_WHY_SIZE] = "";
    if (damage[0] != '\0') rk_files_damage_remedy(remedy, host->files);
    if (rk_node_is_stopping(host->node)) return "stopping";
    if (rk_node_is_removed(host->node)) return "removed";
    if (rk_duplicate_reason(host->node) != NULL)
        snprintf(host->state_text, sizeof(host->state_text), "duplicate: the node %s",
                 rk_duplicate_reason(host->node));
    else if (rk_node_misplaced(host->node) != NULL)
        snprintf(host->state_text, sizeof(host->state_text), "misplaced: the node %s",
                 rk_node_misplaced(host->node));
    else if (damage[0] != '\0')
        snprintf(host->state_text, sizeof(host->state_text), "damaged: %s; %.128s", damage,
                 remedy);
    else if (host->loop.is_running)
        return "running";
    else if (refusal[0] == '\0')
        return "joining";
    else
        snprintf(host->state_text, sizeof(host->state_text), "refused: %s", refusal);
    return host->state_text;
}

const char *rk_host_start_problem(struct rk_host *host)
{
    const char *too_old = rk_incumbent_too_old(host->node);
    if (too_old != NULL) {
        snprintf(host->problem_text, sizeof(host->problem_text), RK_HELLO_TOO_OLD_FORMAT,
                 too_old);
        return host->problem_text;
    }
    if (!host->loop.is_running) return rk_node_join_problem(host->node);
    return "the node has not caught up with the cluster since its start, which needs a "
           "majority of the nodes; retry, or use another node";
}

void rk_host_status(struct rk_host *host, struct rk_host_status *out)
{
    const struct rk_loop *loop = &host->loop;
    const struct rk_slot_map *slots = rk_node_slots(host->node);
    memset(out, 0, sizeof(*out));
    out->name = loop->name;
    out->number = loop->is_running ? loop->number : 0;
    out->is_damaged = rk_files_damage(host->files)[0] != '\0';
    out->cluster = "";
    out->slots = slots->group;
    out->state = state_text(host);
    out->lost_segment = rk_files_lost_segment(host->files);
    out->placement = rk_node_placement(host->node);
    rk_backlog_status(loop->backlog, &out->backlog);
    out->disk_level = rk_node_usage(host->node)->levels[RK_ROOM_DISK];
    nodes_fill(host, out);
    if (!loop->is_running) return;
    const struct rk_node_identity identity = rk_node_identity(host->node);
    snprintf(host->cluster_text, sizeof(host->cluster_text), "%016" PRIx64 "%016" PRIx64,
             identity.cluster.high, identity.cluster.low);
    out->dialed = rk_node_dialed(host->node);
    out->is_lone_copy = rk_witness_is_lone_copy(host->node);
    out->restored_at = identity.restored_at;
    out->cluster = host->cluster_text;
    out->history = rk_host_history(host);
    out->map_version = (uint32_t)slots->version;
    out->has_quorum = rk_host_out_of_service(host) == NULL && has_quorum(host);
    out->awaits_upgrade =
        !rk_node_is_caught_up(host->node) && rk_incumbent_too_old(host->node) != NULL;
    out->is_caught_up = rk_node_is_caught_up(host->node) && !loop->is_impaired;
    out->members_version = rk_node_table_version(host->node);
    out->is_reconciled = rk_node_is_reconciled(host->node);
    struct rk_host_group_status *groups = host->group_status;
    for (uint32_t id = 0; id <= loop->group_count; id++)
        group_status(host, rk_shard_group(host->shard, id), &groups[id]);
    out->groups = groups;
    out->group_count = loop->group_count + 1;
}

void rk_host_node_problem(char out[RK_HOST_PROBLEM_SIZE], const struct rk_host *host,
                          uint32_t at)
{
    _Static_assert((int)RK_HOST_PROBLEM_SIZE == (int)RK_HOST_WHY_SIZE, "the same buffer");
    const struct rk_member *member = rk_node_member(host->node, at);
    enum rk_health health = rk_health_of(host->node, member);
    out[0] = '\0';
    if (health != RK_HEALTH_OK) rk_health_print(out, host->node, member, health, false);
}

bool rk_host_can_stop(const struct rk_host *host, uint32_t at,
                      char why[RK_HOST_PROBLEM_SIZE])
{
    return rk_node_can_stop(host->node, rk_node_member(host->node, at), why);
}

/* --- groups -------------------------------------------------------------------------- */

/* NULL: before birth, or none of that number. */
static struct rk_group *group_of(const struct rk_host *host, uint32_t id)
{
    return host->loop.is_running && id <= host->loop.group_count
               ? rk_shard_group(host->shard, id)
               : NULL;
}

enum rk_status rk_host_group_hash(struct rk_host *host, uint32_t group, uint64_t *applied,
                                  uint64_t *out)
{
    const struct rk_group *found = group_of(host, group);
    if (found == NULL) return RK_ENOENT;
    *applied = rk_machine_index(rk_group_machine(found));
    return rk_machine_hash(rk_group_machine(found), out);
}

const struct rk_machine *rk_host_machine(const struct rk_host *host, uint32_t group)
{
    const struct rk_group *found = group_of(host, group);
    return found == NULL ? NULL : rk_group_machine(found);
}

struct rk_machine *rk_host_figures(struct rk_host *host, uint32_t group, uint64_t *now_ms)
{
    const struct rk_group *found = group_of(host, group);
    return found == NULL ? NULL : rk_group_figures(found, now_ms);
}

bool rk_host_defragment(struct rk_host *host, uint32_t group,
                        const struct rk_relocator *relocator, uint32_t steps)
{
    const struct rk_group *found = group_of(host, group);
    return found != NULL && rk_group_defragment(found, relocator, steps);
}

const struct rk_feed *rk_host_feed(const struct rk_host *host, uint32_t group)
{
    const struct rk_group *found = group_of(host, group);
    return found == NULL ? NULL : rk_group_feed(found);
}

bool rk_host_leads(const struct rk_host *host, uint32_t group)
{
    const struct rk_group *found = group_of(host, group);
    return found != NULL && rk_group_is_serving(found);
}

uint64_t rk_host_memory_limit(const struct rk_host *host)
{
    return rk_node_usage(host->node)->bounds[RK_ROOM_MEMORY];
}

uint32_t rk_host_group_count(const struct rk_host *host)
{
    return host->loop.group_count;
}

uint64_t rk_host_term(const struct rk_host *host, uint32_t group)
{
    const struct rk_group *found = group_of(host, group);
    return found == NULL ? 0 : rk_raft_term(rk_group_raft(found));
}

uint64_t rk_host_group_time(const struct rk_host *host, uint32_t group)
{
    const struct rk_group *found = group_of(host, group);
    return found == NULL ? 0 : rk_group_time(found);
}

bool rk_host_is_correcting(const struct rk_host *host, uint32_t group)
{
    const struct rk_group *found = group_of(host, group);
    return found != NULL && rk_group_is_correcting(found);
}

struct rk_host_time rk_host_now(const struct rk_host *host)
{
    return host->loop.now;
}

uint64_t rk_host_history(const struct rk_host *host)
{
    const struct rk_machine *machine = rk_host_machine(host, 0);
    return machine == NULL ? 0 : rk_machine_history(machine);
}

uint32_t rk_host_group_of(const struct rk_host *host, uint32_t slot)
{
    return slot < RK_SLOT_COUNT ? rk_node_slots(host->node)->group[slot] : 0;
}

/* --- the rest ------------------------------------------------------------------------ */

bool rk_host_replay(const struct rk_host *host, struct rk_host_replay *out)
{
    *out = (struct rk_host_replay){0};
    if (!host->loop.is_running || rk_node_is_caught_up(host->node)) return false;
    for (uint32_t id = 0; id <= host->loop.group_count; id++)
        rk_group_replay_add(rk_shard_group(host->shard, id), out);
    return true;
}

uint64_t rk_host_members_version(const struct rk_host *host)
{
    return rk_node_members_version(host->node);
}

bool rk_host_has_joined_later(const struct rk_host *host)
{
    struct rk_raft_conf_state first;
    if (!host->loop.is_running) return false;
    rk_node_first_conf(host->node, &first);
    return host->loop.number > first.voters.count;
}

const struct rk_host_metrics *rk_host_metrics(const struct rk_host *host)
{
    return &host->loop.metrics;
}

const uint64_t *rk_host_visits(const struct rk_host *host)
{
    return rk_shard_visits(host->shard);
}

bool rk_host_has_overlooked_work(const struct rk_host *host)
{
    return !host->loop.is_dead && rk_shard_has_overlooked_work(host->shard);
}
