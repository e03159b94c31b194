/* Findings that only one node can make: its state, links, store and certificates. */
#include "diagnosis/diagnosis.h"

#include <math.h>
#include <stdio.h>
#include <time.h>

enum {
    FRAGMENTED_SHARE = 8, /* of the memory limit */
    GROWTH_PERCENT = 25,  /* a warning if the disk allows the backlog less growth */
    CALENDAR_APART_MS = 5000,
};

static const json_t *find_member(const json_t *cluster, const char *name)
{
    const json_t *nodes = json_object_get(cluster, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (document_is(json_array_get(nodes, i), "name", name))
            return json_array_get(nodes, i);
    return NULL;
}

static void check_links(struct rk_diagnosis *diagnosis, const json_t *cluster,
                        const json_t *health)
{
    const json_t *links = json_object_get(health, "peer_errors");
    for (size_t i = 0; i < json_array_size(links); i++) {
        const json_t *link = json_array_get(links, i);
        const char *name = document_text(link, "node");
        const json_t *node = find_member(cluster, name);
        if (node == NULL) continue;
        bool is_up = !document_is(cluster, "cluster", "") && document_is_true(node, "up");
        rk_diagnosis_add(
            diagnosis, "link", is_up ? RK_FINDING_NOTE : RK_FINDING_WRONG, name,
            "Check that the node runs, that its peer port is open, and with "
            "TLS that each certificate has its node's name and a CA that the "
            "other node trusts.",
            "node %s cannot connect to node %s at %s: %s", document_text(health, "node"),
            name, document_text(node, "peer"), document_text(link, "error"));
    }
}

static void check_redis(struct rk_diagnosis *diagnosis, const json_t *health)
{
    size_t i;
    const json_t *shard;
    if (document_is_true(health, "redis_full"))
        rk_diagnosis_add(
            diagnosis, "redis", RK_FINDING_WRONG, NULL,
            "Delete cache entries, consume or purge messages, or raise maxmemory.",
            "Redis is above 90%% of its maxmemory: cache writes are rejected, and "
            "at 100%% all writes that add data");
    if (document_is_true(health, "redis_policy_unknown"))
        rk_diagnosis_add(
            diagnosis, "redis", RK_FINDING_NOTE, NULL,
            "Allow the INFO command. If the server still hides the policy, set it to "
            "noeviction in your provider's settings.",
            "the maxmemory-policy of Redis cannot be read; any policy but noeviction "
            "silently loses messages and locks");
    if (document_is_true(health, "redis_maxmemory_unknown"))
        rk_diagnosis_add(
            diagnosis, "redis", RK_FINDING_WRONG, NULL,
            "Allow the INFO command. If the server still hides its limit, set "
            "--redis-maxmemory on every node to the memory limit of one master.",
            "the maxmemory of Redis is unknown, so caches can take the memory that queues "
            "and locks need");
    if (document_is_true(health, "redis_scripts_lack_info"))
        rk_diagnosis_add(
            diagnosis, "redis", RK_FINDING_NOTE, NULL,
            "Keep 10% of maxmemory free for bursts. With authentication, also keep a "
            "majority of nodes running. See docs/operations/redis-engine.md.",
            "Redis does not allow INFO in scripts: the memory rules use each node's own "
            "readings, which lag, and Redis cannot confirm permissions without a quorum");
    json_array_foreach(json_object_get(health, "missing_shards"), i, shard)
    {
        const char *address = document_text(shard, "address");
        rk_diagnosis_add(
            diagnosis, "redis", RK_FINDING_WRONG, NULL,
            "Restore the master and its replicas, or correct its configuration. See "
            "docs/operations/redis-engine.md.",
            "Redis shard %s%s(slots %s%s) is unavailable: %s", address,
            address[0] != '\0' ? " " : "", document_text(shard, "slots"),
            document_is_true(shard, "locks") ? ", with all locks" : "",
            document_text(shard, "reason"));
    }
}

static void check_state(struct rk_diagnosis *diagnosis, const json_t *cluster,
                        const json_t *health)
{
    const char *name = document_text(health, "node");
    const char *state = document_text(health, "state");
    const char *reason = document_text(health, "reason");
    bool is_bootstrapped = !document_is(cluster, "cluster", "");
    bool is_usual = state[0] == '\0' || strcmp(state, "running") == 0 ||
                    strncmp(state, "damaged", 7) == 0 ||
                    (!is_bootstrapped && strcmp(state, "joining") == 0);
    bool has_quorum = document_is_true(health, "quorum");
    /* With a quorum the node is catching up. Any other reason is about Redis. */
    const char *source = has_quorum || strncmp(reason, "Redis", 5) == 0 ? "" : "Redis: ";
    if (strncmp(state, "misplaced", 9) == 0)
        rk_diagnosis_add(diagnosis, "state", RK_FINDING_WRONG, name,
                         "Join it to that cluster with --name, --peers, an empty data "
                         "directory and rukun cluster replace, or change its addresses.",
                         "node %s rejects all requests, because its state is: %s", name,
                         state);
    else if (strncmp(state, "duplicate", 9) == 0)
        rk_diagnosis_add(diagnosis, "state", RK_FINDING_WRONG, name,
                         "Stop the copy, and the original returns by itself. See "
                         "docs/operations/volume-snapshots.md#a-copy-beside-its-original.",
                         "node %s rejects all requests, because its state is: %s", name,
                         state);
    else if (!is_usual)
        rk_diagnosis_add(diagnosis, "state", RK_FINDING_WRONG, name,
                         "Check its log, and see docs/operations/membership.md.",
                         "node %s is running, but its state is: %s", name, state);
    else if (reason[0] != '\0' && is_bootstrapped)
        rk_diagnosis_add(diagnosis, "readiness",
                         has_quorum ? RK_FINDING_NOTE : RK_FINDING_WRONG, name,
                         "Fix the cause. The node then recovers automatically.",
                         "node %s is not ready: %s%s", name, source, reason);
}

static void check_origin(struct rk_diagnosis *diagnosis, const json_t *health)
{
    const char *name = document_text(health, "node");
    const char *dialed = document_text(health, "dialed_by_other_cluster");
    if (document_is_true(health, "started_from_copy"))
        rk_diagnosis_add(diagnosis, "state", RK_FINDING_NOTE, name,
                         "See docs/operations/volume-snapshots.md for what can be lost. A "
                         "restart of the node ends this warning.",
                         "node %s started from a copy of its data directory, and lacks any "
                         "writes that the original accepted later",
                         name);
    if (dialed[0] != '\0')
        rk_diagnosis_add(diagnosis, "state", RK_FINDING_NOTE, name,
                         "Stop that node, or remove the member from its cluster. Make sure "
                         "that no client uses both clusters.",
                         "node %s %s", name, dialed);
}

static void check_fragmentation(struct rk_diagnosis *diagnosis, const json_t *health)
{
    const char *name = document_text(health, "node");
    const json_t *memory = json_object_get(health, "memory");
    double size = document_number(memory, "fragmented");
    char text[RK_FIGURE_TEXT_SIZE];
    if (size * FRAGMENTED_SHARE <= document_number(memory, "bound")) return;
    rk_bytes_text(text, size);
    rk_diagnosis_add(
        diagnosis, "fragmentation", RK_FINDING_NOTE, name,
        "The node defragments itself after large deletions. If this persists, restart it.",
        "node %s loses %s of memory to fragmentation", name, text);
}

#define LOSS_ADVICE "See docs/operations/troubleshooting.md#lost-messages."

/* A command at the end of the text gets its own field, which is never cut or wrapped. */
static void report_loss(struct rk_diagnosis *diagnosis, const char *name, const char *text)
{
    const char *end = strstr(text, " with: rukun queue discard-lost ");
    if (end == NULL) {
        rk_diagnosis_add(diagnosis, "segments", RK_FINDING_WRONG, name, LOSS_ADVICE,
                         "node %s: %s", name, text);
        return;
    }
    json_t *finding = rk_diagnosis_add(diagnosis, "segments", RK_FINDING_WRONG, name,
                                       LOSS_ADVICE " To delete them, run:", "node %s: %.*s",
                                       name, (int)(end - text), text);
    rk_finding_set(diagnosis, finding, "command",
                   rk_slice_of_string(end + strlen(" with: ")));
}

static void check_segments(struct rk_diagnosis *diagnosis, const char *name,
                           const json_t *backlog)
{
    static const char repair_advice[] =
        "The node fetches a copy from another node, so start any that are down. If this "
        "persists, see docs/operations/troubleshooting.md#corrupt-or-missing-segments.";
    const char *problem = document_text(backlog, "problem");
    const char *lost = document_text(backlog, "lost_segment");
    bool is_failing = document_is_true(backlog, "write_failed");
    bool has_cause = !is_failing && problem[0] != '\0';
    double corrupt = document_number(backlog, "segments_corrupt");
    double blocked = document_number(backlog, "groups_blocked");
    double awaited = document_number(backlog, "segments_awaited");
    if (is_failing)
        rk_diagnosis_add(
            diagnosis, "segments", RK_FINDING_WRONG, name,
            "Free space on the disk of its data directory, or repair the disk. The "
            "node keeps the messages in memory and retries.",
            "node %s cannot write segment files: %s", name, problem);
    if (corrupt > 0)
        rk_diagnosis_add(diagnosis, "segments", RK_FINDING_WRONG, name, repair_advice,
                         "node %s has %.0f corrupt or missing segment file%s%s%s", name,
                         corrupt, corrupt == 1 ? "" : "s", has_cause ? ": " : "",
                         has_cause ? problem : "");
    if (lost[0] != '\0') report_loss(diagnosis, name, lost);
    if (blocked > 0)
        rk_diagnosis_add(diagnosis, "segments", RK_FINDING_WRONG, name, repair_advice,
                         "%.0f Raft group%s on node %s cannot continue until a segment is "
                         "repaired",
                         blocked, blocked == 1 ? "" : "s", name);
    if (awaited > 0)
        rk_diagnosis_add(
            diagnosis, "segments", RK_FINDING_NOTE, name,
            "No action is needed while the number falls.",
            "node %s is catching up, and has %.0f segment file%s left to fetch", name,
            awaited, awaited == 1 ? "" : "s");
}

static void check_space(struct rk_diagnosis *diagnosis, const json_t *node,
                        const json_t *backlog)
{
    static const char advice[] =
        "Add consumers, purge or limit the largest topics, or enlarge the disk.";
    const char *name = document_text(node, "name"), *level = document_text(node, "disk");
    double size = document_number(backlog, "disk_bytes");
    double free_bytes = document_number(node, "disk_free");
    double required = document_number(backlog, "disk_required");
    char size_text[RK_FIGURE_TEXT_SIZE], free_text[RK_FIGURE_TEXT_SIZE],
        required_text[RK_FIGURE_TEXT_SIZE];
    if (size == 0 || free_bytes == 0) return;
    rk_bytes_text(size_text, size);
    rk_bytes_text(free_text, free_bytes);
    rk_bytes_text(required_text, required);
    if (strcmp(level, "high") == 0 && !document_is_true(backlog, "write_failed"))
        rk_diagnosis_add(diagnosis, "disk", RK_FINDING_WRONG, name, advice,
                         "the backlog (%s) has filled the disk of node %s (%s free, %s "
                         "required): publishes and cache writes are rejected",
                         size_text, name, free_text, required_text);
    else if (strcmp(level, "calm") == 0 &&
             (free_bytes - required) * 100 < size * GROWTH_PERCENT)
        rk_diagnosis_add(
            diagnosis, "disk", RK_FINDING_NOTE, name, advice,
            "the backlog (%s) is about to fill the disk of node %s (%s free, %s required)",
            size_text, name, free_text, required_text);
}

static void check_backlog(struct rk_diagnosis *diagnosis, const json_t *node,
                          const json_t *health)
{
    const json_t *backlog = json_object_get(health, "backlog");
    if (backlog == NULL || node == NULL) return;
    check_segments(diagnosis, document_text(node, "name"), backlog);
    check_space(diagnosis, node, backlog);
}

/* Only the leader of a group knows its time. */
static void check_calendar(struct rk_diagnosis *diagnosis, const json_t *health)
{
    double calendar_ms = document_number(health, "calendar_ms");
    char text[RK_FIGURE_TEXT_SIZE];
    if (fabs(calendar_ms) > CALENDAR_APART_MS)
        rk_diagnosis_add(
            diagnosis, "clock", RK_FINDING_NOTE, NULL,
            "Schedules and deliver_at are off by that much. The cluster corrects "
            "this when a majority's clocks agree.",
            "the cluster's calendar time is %s %s its leader's clock",
            rk_span_text(text, calendar_ms), calendar_ms > 0 ? "ahead of" : "behind");
}

/* A short-lived certificate is always near its expiry. That is wrong only in the last fifth
 * of its lifetime, which is also when the node starts to warn. */
void rk_diagnose_lifetime(struct rk_diagnosis *diagnosis, struct rk_lifetime cert,
                          int64_t now_s)
{
    const char *node = cert.node, *subject = cert.subject;
    const char *advice =
        cert.is_ca ? "Issue a new CA and new certificates. See rukun certs "
                     "rotate and docs/operations/tls.md."
                   : "Replace the file; no restart is needed. See rukun certs renew.";
    int64_t left = cert.end_s - now_s;
    bool is_early = now_s < cert.begin_s;
    time_t moment = (time_t)(is_early ? cert.begin_s : cert.end_s);
    struct tm parts;
    char date[40] = "";
    if (left > RK_EXPIRY_WARNING_S && !is_early) return;
    if (gmtime_r(&moment, &parts) != NULL)
        (void)strftime(date, sizeof(date), "%Y-%m-%d %H:%M UTC", &parts);
    if (is_early)
        rk_diagnosis_add(diagnosis, "certificate", RK_FINDING_WRONG, node,
                         "Check the clocks of this machine and of the issuer.",
                         "%s is not valid before %s", subject, date);
    else
        rk_diagnosis_add(diagnosis, "certificate",
                         left <= (cert.end_s - cert.begin_s) / 5 ? RK_FINDING_WRONG
                                                                 : RK_FINDING_NOTE,
                         node, advice, "%s %s on %s", subject,
                         left > 0 ? "expires soon," : "expired", date);
}

static void check_certificates(struct rk_diagnosis *diagnosis, const json_t *health,
                               int64_t now_s)
{
    const json_t *expiry = json_object_get(health, "tls_expiry");
    const char *name = document_text(health, "node");
    const char *problem = document_text(health, "tls_problem");
    char subject[400];
    if (problem[0] != '\0')
        rk_diagnosis_add(
            diagnosis, "tls", RK_FINDING_WRONG, name,
            "Replace the file; no restart is needed. See docs/operations/tls.md.",
            "node %s cannot use %s", name, problem);
    if (expiry == NULL) return;
    (void)snprintf(subject, sizeof(subject), "a certificate or CRL in %.250s on node %.64s",
                   document_text(expiry, "file"), name);
    const struct rk_lifetime cert = {
        .subject = subject,
        .node = name,
        .begin_s = (int64_t)document_number(expiry, "not_before"),
        .end_s = (int64_t)document_number(expiry, "not_after")};
    rk_diagnose_lifetime(diagnosis, cert, now_s);
}

static void check_exposure(struct rk_diagnosis *diagnosis, const json_t *health)
{
    const char *name = document_text(health, "node");
    if (document_is_true(health, "public_metrics"))
        rk_diagnosis_add(
            diagnosis, "exposure", RK_FINDING_NOTE, name,
            "Give Prometheus a token that allows cluster.metrics, and remove "
            "--public-metrics. "
            "With the Helm chart, set serviceMonitor.tokenSecret.",
            "node %s serves /metrics without a token, which makes the names of topics, "
            "caches and tokens public",
            name);
}

void rk_diagnose_node(struct rk_diagnosis *diagnosis, const json_t *cluster,
                      const json_t *health, int64_t now_s)
{
    check_state(diagnosis, cluster, health);
    check_origin(diagnosis, health);
    check_redis(diagnosis, health);
    check_links(diagnosis, cluster, health);
    check_fragmentation(diagnosis, health);
    check_backlog(diagnosis, find_member(cluster, document_text(health, "node")), health);
    check_calendar(diagnosis, health);
    check_certificates(diagnosis, health, now_s);
    check_exposure(diagnosis, health);
    rk_diagnose_refusals(diagnosis, health);
}
