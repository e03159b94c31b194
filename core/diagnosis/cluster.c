/* Findings that any member can make: about the members, the groups and the backups. */
#include "diagnosis/diagnosis.h"

#include <stdio.h>

enum {
    CLOCK_APART_MS = 2000,
    BEHIND_MAX = 10000, /* entries */
    LOW_DISK = 4,       /* times the limit at which writes are rejected */
    BACKUP_AGE_MAX_MS = 36 * 3600 * 1000,
};

/* What the cluster reports about a node that runs. False: nothing that is handled here. */
static bool check_replication(struct rk_diagnosis *diagnosis, const json_t *node)
{
    static const struct {
        const char *health, *advice;
        enum rk_finding_level level;
    } findings[] = {
        {"one_way",
         "Nodes connect to each other in both directions. Check its --advertise-peer, the "
         "DNS record and the firewalls. Do not stop another node until this is fixed.",
         RK_FINDING_WRONG},
        {"partitioned",
         "Every node must reach every other node's peer port. Check the network between "
         "them, and their certificates.",
         RK_FINDING_WRONG},
        {"link_slow",
         "With round trips of two thirds of the election timeout or more, these nodes "
         "cannot elect a leader. Check the network, or raise --election-timeout-ms.",
         RK_FINDING_WRONG},
        {"outdated",
         "It catches up by itself once a majority of intact nodes, or all voters, are up. "
         "If the others are lost, see docs/operations/troubleshooting.md#no-majority.",
         RK_FINDING_WRONG},
        {"disk_hung", "Check the disk of its data directory, and the kernel log.",
         RK_FINDING_WRONG},
        {"paused", "Free disk space on it, raise its --memory-bytes, or delete data.",
         RK_FINDING_WRONG},
        {"disk_low", "Free space on the disk of its data directory.", RK_FINDING_WRONG},
        {"disk_slow", "Check the disk of its data directory, and what else uses it.",
         RK_FINDING_WRONG},
        {"throttled", "Check its CPU limit, and whether its machine swaps.",
         RK_FINDING_WRONG},
        {"behind",
         "This is normal after a restart. If it persists, check the node's disk and "
         "network.",
         RK_FINDING_NOTE},
    };
    for (size_t i = 0; i < sizeof(findings) / sizeof(findings[0]); i++) {
        if (strcmp(document_text(node, "health"), findings[i].health) != 0) continue;
        bool is_impaired = document_is_true(node, "impaired");
        rk_diagnosis_add(diagnosis, "replication",
                         is_impaired ? RK_FINDING_WRONG : findings[i].level,
                         document_text(node, "name"), findings[i].advice, "%s%s",
                         document_text(node, "problem"),
                         is_impaired ? "; it is set aside, so redundancy is reduced" : "");
        return true;
    }
    return false;
}

static void check_disk(struct rk_diagnosis *diagnosis, const json_t *node)
{
    const char *name = document_text(node, "name");
    double free_bytes = document_number(node, "disk_free");
    double limit = document_number(node, "disk_bound");
    char left[RK_FIGURE_TEXT_SIZE], all[RK_FIGURE_TEXT_SIZE], enough[RK_FIGURE_TEXT_SIZE];
    char figures[64] = "", advice[200];
    rk_bytes_text(left, free_bytes);
    rk_bytes_text(all, document_number(node, "disk_size"));
    rk_bytes_text(enough, 2 * limit); /* writes resume there at the latest */
    bool has_figures = document_number(node, "disk_size") > 0;
    if (has_figures)
        (void)snprintf(figures, sizeof(figures), " (%s of %s free)", left, all);
    if (document_is_true(node, "inodes_low")) {
        rk_diagnosis_add(diagnosis, "disk",
                         strcmp(document_text(node, "disk"), "calm") == 0
                             ? RK_FINDING_NOTE
                             : RK_FINDING_WRONG,
                         name, "Delete files of other programs on that disk; see df -i.",
                         "the disk of node %s is running out of inodes", name);
        return;
    }
    if (document_is(node, "disk", "high")) {
        rk_diagnosis_add(diagnosis, "disk", RK_FINDING_WRONG, name,
                         "Consume or purge messages, or enlarge the disk.",
                         "node %s cannot store more of the backlog%s", name, figures);
    } else if (strcmp(document_text(node, "disk"), "calm") != 0) {
        (void)snprintf(advice, sizeof(advice),
                       "Free space on the disk of its data directory%s%s%s, or enlarge the "
                       "disk. The node recovers automatically.",
                       limit > 0 ? " until " : "", limit > 0 ? enough : "",
                       limit > 0 ? " are free" : "");
        rk_diagnosis_add(
            diagnosis, "disk", RK_FINDING_WRONG, name, advice,
            "the disk of node %s is full%s: it falls behind, or writes that add "
            "data are rejected if no majority has space",
            name, figures);
    } else if (has_figures && free_bytes < LOW_DISK * limit) {
        rk_diagnosis_add(diagnosis, "disk", RK_FINDING_NOTE, name,
                         "Free space before the cluster rejects writes that add data.",
                         "the disk of node %s is nearly full%s", name, figures);
    }
}

static void check_memory(struct rk_diagnosis *diagnosis, const json_t *node)
{
    const char *name = document_text(node, "name"), *level = document_text(node, "memory");
    char used[RK_FIGURE_TEXT_SIZE], limit[RK_FIGURE_TEXT_SIZE];
    rk_bytes_text(used, document_number(node, "memory_used"));
    rk_bytes_text(limit, document_number(node, "memory_bound"));
    if (strcmp(level, "calm") != 0)
        rk_diagnosis_add(
            diagnosis, "memory",
            strcmp(level, "full") == 0 ? RK_FINDING_WRONG : RK_FINDING_NOTE, name,
            "Consume or purge messages (rukun top shows the largest topics), "
            "limit caches, or raise --memory-bytes.",
            "node %s is %s its memory limit (%s of %s): writes that add data are rejected",
            name, strcmp(level, "full") == 0 ? "at" : "near", used, limit);
}

/* Offsets are relative to the node that was asked, whose own clock may be the wrong one. So
 * the reference is the clock that most nodes agree with. */
static double usual_clock_ms(const json_t *nodes)
{
    double usual = 0;
    size_t i, k, most = 0;
    json_t *node, *other;
    json_array_foreach(nodes, i, node)
    {
        double offset = document_number(node, "clock_ms");
        size_t agreeing = 0;
        json_array_foreach(nodes, k, other)
        {
            double apart = document_number(other, "clock_ms") - offset;
            agreeing += document_is_true(other, "up") && apart <= CLOCK_APART_MS &&
                        apart >= -CLOCK_APART_MS;
        }
        if (agreeing <= most) continue;
        most = agreeing;
        usual = offset;
    }
    return usual;
}

static void check_pace(struct rk_diagnosis *diagnosis, const json_t *nodes,
                       const json_t *node)
{
    const char *name = document_text(node, "name");
    double ahead_ms = document_number(node, "clock_ms") - usual_clock_ms(nodes);
    if (ahead_ms > CLOCK_APART_MS || ahead_ms < -CLOCK_APART_MS)
        rk_diagnosis_add(diagnosis, "clock", RK_FINDING_WRONG, name,
                         "Synchronize the clocks with a time service (chrony, "
                         "systemd-timesyncd). A node whose clock is far off does not lead.",
                         "the clock of node %s is %.1f s %s that of other nodes", name,
                         (ahead_ms > 0 ? ahead_ms : -ahead_ms) / 1000,
                         ahead_ms > 0 ? "ahead of" : "behind");
    if (document_number(node, "behind") > BEHIND_MAX)
        rk_diagnosis_add(
            diagnosis, "lag", RK_FINDING_NOTE, name,
            "Replication lag is normal after a restart. If it grows, check the "
            "node's disk and network.",
            "node %s is %.0f log entries behind", name, document_number(node, "behind"));
}

static void check_member(struct rk_diagnosis *diagnosis, const json_t *cluster,
                         const json_t *node)
{
    const char *name = document_text(node, "name");
    bool is_up = document_is_true(node, "up");
    if (!check_replication(diagnosis, node) && !is_up &&
        !document_is(cluster, "cluster", ""))
        rk_diagnosis_add(diagnosis, "down", RK_FINDING_WRONG, name,
                         "Start the node, or check its log and the network.",
                         "node %s is down or partitioned", name);
    if (document_is_true(node, "damaged"))
        rk_diagnosis_add(
            diagnosis, "corruption", RK_FINDING_WRONG, name,
            "Run rukun cluster replace NAME, then start the node with an empty "
            "data directory. If the other nodes form no majority, see "
            "docs/operations/troubleshooting.md#no-majority.",
            "node %s has corrupt data and cannot vote or lead", name);
    if (!is_up) return; /* its statistics are stale */
    check_memory(diagnosis, node);
    check_disk(diagnosis, node);
    check_pace(diagnosis, json_object_get(cluster, "nodes"), node);
}

static void check_versions(struct rk_diagnosis *diagnosis, const json_t *nodes)
{
    double newest = 0;
    size_t i;
    json_t *node;
    json_array_foreach(nodes, i, node)
    {
        double version = document_number(node, "knows_version");
        if (version > newest) newest = version;
    }
    json_array_foreach(nodes, i, node)
    {
        double version = document_number(node, "knows_version");
        if (version > 0 && version < newest)
            rk_diagnosis_add(
                diagnosis, "version", RK_FINDING_NOTE, document_text(node, "name"),
                "Finish the rolling upgrade. New features become available when the last "
                "node is upgraded.",
                "node %s runs an older release: it supports state machine version "
                "%.0f, others %.0f",
                document_text(node, "name"), version, newest);
    }
}

struct tally {
    size_t voters, voters_up, joining;
    size_t outdated, corrupt; /* of the voters that are up */
};

static struct tally count_members(const json_t *cluster)
{
    const json_t *nodes = json_object_get(cluster, "nodes");
    struct tally tally = {0};
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        bool is_voter = document_is(node, "role", "voter");
        tally.voters += is_voter;
        tally.voters_up += is_voter && document_is_true(node, "up");
        tally.outdated += is_voter && document_is(node, "health", "outdated");
        tally.corrupt += is_voter && document_is(node, "health", "corrupt");
        tally.joining += document_is(node, "role", "joining");
    }
    return tally;
}

/* Nodes that join or leave vote in some groups, so the count alone can mislead. */
bool rk_diagnosis_has_majority(const json_t *cluster, const json_t *health)
{
    const struct tally tally = count_members(cluster);
    return tally.voters_up > tally.voters / 2 || document_is_true(health, "quorum");
}

static bool can_elect(const struct tally *tally)
{
    size_t voting = tally->voters_up - tally->corrupt;
    return voting == tally->voters || voting - tally->outdated > tally->voters / 2;
}

static void check_quorum(struct rk_diagnosis *diagnosis, const json_t *cluster,
                         const json_t *health)
{
    const struct tally tally = count_members(cluster);
    size_t i, leaderless = 0;
    json_t *group;
    json_array_foreach(json_object_get(cluster, "groups"), i, group)
    {
        leaderless += document_text(group, "leader")[0] == '\0';
    }
    if (!rk_diagnosis_has_majority(cluster, health))
        rk_diagnosis_add(
            diagnosis, "quorum", RK_FINDING_WRONG, NULL,
            "Restart or reconnect the missing nodes: more than half of the voters must "
            "reach each other. If they have lost their data, see "
            "docs/operations/troubleshooting.md#no-majority.",
            "no quorum, only %zu of %zu voters are up: the cluster accepts no writes",
            tally.voters_up, tally.voters);
    else if (leaderless > 0 && !can_elect(&tally))
        rk_diagnosis_add(
            diagnosis, "quorum", RK_FINDING_WRONG, NULL,
            "Restart or reconnect the missing nodes: a corrupt node does not vote, and an "
            "outdated one counts only if all voters do. If they have lost their data, see "
            "docs/operations/troubleshooting.md#no-majority.",
            "no quorum, only %zu of %zu voters are up with all their data: the cluster "
            "accepts no writes",
            tally.voters_up - tally.outdated - tally.corrupt, tally.voters);
    else if (leaderless > 0)
        rk_diagnosis_add(
            diagnosis, "quorum", RK_FINDING_WRONG, NULL,
            "An election takes a second or two. If this persists, check the nodes' logs.",
            "%zu of %zu Raft groups have no leader: requests to them are delayed",
            leaderless, i);
    if (json_is_false(json_object_get(cluster, "reconciled")))
        rk_diagnosis_add(
            diagnosis, "quorum", RK_FINDING_NOTE, NULL,
            "No action is needed. Follow the progress with rukun cluster info.",
            "a membership change is in progress");
    if (tally.voters == 1)
        rk_diagnosis_add(
            diagnosis, "quorum", RK_FINDING_NOTE, NULL,
            "A cluster of three nodes tolerates one failure. See rukun cluster add.",
            "the cluster is a single node: it has no redundancy");
    else if (tally.voters > 0 && tally.voters % 2 == 0)
        rk_diagnosis_add(
            diagnosis, "quorum", RK_FINDING_NOTE, NULL,
            "Add or remove a node to get an odd number of voters.",
            "the cluster has %zu voters, which tolerate no more failures than %zu",
            tally.voters, tally.voters - 1);
}

/* Scripts restart the next node as soon as doctor finds no error. A cluster that is meant
 * to tolerate a failure must therefore do so, or there has to be an error. */
void rk_diagnose_stop_risk(struct rk_diagnosis *diagnosis, const json_t *cluster,
                           const char *node, const char *why)
{
    const struct tally tally = count_members(cluster);
    if (tally.voters + tally.joining >= 3 && rk_diagnosis_is_ok(diagnosis))
        rk_diagnosis_add(diagnosis, "tolerance", RK_FINDING_WRONG, NULL,
                         "Do not stop a node until rukun cluster can-stop allows it.",
                         "the cluster would not survive the loss of node %s: %s", node,
                         why);
}

static bool is_settled(const json_t *cluster)
{
    const json_t *nodes = json_object_get(cluster, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        if (!document_is(node, "role", "learner") &&
            !(document_is(node, "role", "voter") && document_is(node, "health", "ok")))
            return false;
    }
    return document_is_true(cluster, "reconciled");
}

/* No node may stop until a new leader has reported the progress of its followers. If that
 * takes an election timeout, their health becomes "behind". */
static void check_tolerance(struct rk_diagnosis *diagnosis, const json_t *cluster)
{
    const json_t *nodes = json_object_get(cluster, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        if (!json_is_false(json_object_get(node, "can_stop"))) continue;
        if (document_is_true(node, "tls_unusable"))
            rk_diagnosis_add(diagnosis, "tolerance", RK_FINDING_WRONG,
                             document_text(node, "name"),
                             "Do not restart it until rukun cluster can-stop allows it.",
                             "%s", document_text(node, "stop_risk"));
        else if (is_settled(cluster) && count_members(cluster).voters >= 3)
            rk_diagnosis_skip(diagnosis, "tolerance", "unavailable",
                              "whether a node may stop: a leader has not yet confirmed "
                              "that its followers are up to date");
        else
            rk_diagnose_stop_risk(diagnosis, cluster, document_text(node, "name"),
                                  document_text(node, "stop_risk"));
        return;
    }
}

static void check_backup(struct rk_diagnosis *diagnosis, const json_t *health)
{
    char text[RK_FIGURE_TEXT_SIZE];
    double saved_at = document_number(health, "last_backup_at");
    double age_ms = document_number(health, "clock_at") - saved_at;
    if (saved_at > 0 && age_ms > BACKUP_AGE_MAX_MS)
        rk_diagnosis_add(
            diagnosis, "backup", RK_FINDING_NOTE, NULL,
            "Run the backup job by hand and read its error. Check its token and "
            "its free space.",
            "the last complete backup is %s old", rk_span_text(text, age_ms));
}

void rk_diagnose_cluster(struct rk_diagnosis *diagnosis, const json_t *cluster,
                         const json_t *health)
{
    const json_t *nodes = json_object_get(cluster, "nodes");
    if (document_is(cluster, "cluster", ""))
        rk_diagnosis_add(
            diagnosis, "quorum", RK_FINDING_WRONG, NULL,
            "A new cluster starts when all nodes in --peers reach each other. A "
            "node joins a running one after rukun cluster add or replace.",
            "the nodes that respond have not bootstrapped or joined a cluster");
    else
        check_quorum(diagnosis, cluster, health);
    for (size_t i = 0; i < json_array_size(nodes); i++)
        check_member(diagnosis, cluster, json_array_get(nodes, i));
    check_versions(diagnosis, nodes);
    check_backup(diagnosis, health);
    check_tolerance(diagnosis, cluster);
}
