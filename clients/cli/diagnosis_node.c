/* Findings about one node: its ports, its links to the others, memory, disk and clock. */
#include "diagnosis.h"

#include <string.h>

#include "cli/terminal/screen.h"

enum {
    CLOCK_APART_MS = 2000,
    BEHIND_MAX = 10000,   /* entries */
    LOW_DISK = 4,         /* times the limit at which writes are rejected */
    FRAGMENTED_SHARE = 8, /* of the memory limit */
};

const char *diagnosis_advice(const struct probe *probe)
{
    if (strcmp(document_text(probe->problem, "code"), "unavailable") == 0)
        return "The node may have no quorum, or may not have bootstrapped. The token in "
               "its --admin-token-file works even then.";
    if (probe->problem != NULL)
        return "Check the endpoint's scheme, RUKUN_CA and RUKUN_TOKEN.";
    switch (probe->connection.failure) {
    case CONNECTION_SILENT:
        return "The port accepts connections, so the process may be paused, hung or "
               "overloaded. Resume or restart it.";
    case CONNECTION_UNTRUSTED:
        return "The certificate must be current, list this host, and be signed by a CA in "
               "RUKUN_CA. See rukun certs renew and rukun certs node.";
    case CONNECTION_REJECTED:
        return "Set RUKUN_CERT and RUKUN_KEY to a current certificate from a CA in the "
               "node's --tls-ca. See rukun certs client.";
    case CONNECTION_BROKEN: return "Check the port, the endpoint's scheme and RUKUN_CA.";
    default:
        return "Start the node, or check its log. If it runs, check the address "
               "(--advertise-rpc, --advertise-http) and the firewalls.";
    }
}

static void check_ports(struct diagnosis *diagnosis, const char *name, bool is_down)
{
    static const char *const port_names[SURVEY_PORTS] = {"RPC", "HTTP"};
    const char *reported = "";
    for (int port = 0; port < SURVEY_PORTS; port++) {
        const struct probe *probe =
            survey_probe(diagnosis->survey, name, (enum survey_port)port);
        if (probe->address[0] == '\0' || probe->document != NULL ||
            strcmp(probe_error(probe), reported) == 0)
            continue;
        if (diagnosis->survey->lacks_mapped_http && port == SURVEY_HTTP) {
            diagnosis_add(
                diagnosis, FINDING_NOTE, name,
                "Add it to --endpoints or RUKUN_ENDPOINTS, as http://HOST:PORT.",
                "the mapped HTTP port of node %s is unknown, so some checks were skipped",
                name);
            continue;
        }
        reported = probe_error(probe);
        const char *state = "";
        if (is_down)
            state = probe->connection.failure == CONNECTION_SILENT
                        ? " is down or paused: it"
                        : " is down or partitioned: it";
        diagnosis_add(diagnosis, FINDING_WRONG, name, diagnosis_advice(probe),
                      "node %s%s %s at %s (%s): %s", name, state,
                      probe_has_response(probe) ? "cannot be used" : "is unreachable",
                      probe->address, port_names[port], reported);
    }
}

/* Reports the other nodes' failures to connect to this one; false if there are none. */
static bool check_links(struct diagnosis *diagnosis, const json_t *node)
{
    const char *name = document_text(node, "name");
    bool is_up =
        survey_is_bootstrapped(diagnosis->survey->cluster) && document_is_true(node, "up");
    bool is_reported = false;
    size_t i, k;
    json_t *other, *link;
    json_array_foreach(diagnosis->survey->nodes, i, other)
    {
        const char *from = document_text(other, "name");
        const json_t *health = survey_probe(diagnosis->survey, from, SURVEY_HTTP)->document;
        json_array_foreach(json_object_get(health, "peer_errors"), k, link)
        {
            if (strcmp(document_text(link, "node"), name) != 0) continue;
            is_reported = true;
            diagnosis_add(diagnosis, is_up ? FINDING_NOTE : FINDING_WRONG, name,
                          "Check that the node runs, that its peer port is open, and with "
                          "TLS that each certificate has its node's name and a CA that the "
                          "other node trusts.",
                          "node %s cannot connect to node %s at %s: %s", from, name,
                          document_text(node, "peer"), document_text(link, "error"));
        }
    }
    return is_reported;
}

static void check_shards(struct diagnosis *diagnosis, const json_t *health)
{
    size_t i;
    const json_t *shard;
    json_array_foreach(json_object_get(health, "missing_shards"), i, shard)
    {
        const char *address = document_text(shard, "address");
        diagnosis_add(diagnosis, FINDING_WRONG, NULL,
                      "Restore the master, or promote its replica. See "
                      "docs/operations/redis-engine.md.",
                      "Redis shard %s%s(slots %s%s) is unavailable: %s", address,
                      address[0] != '\0' ? " " : "", document_text(shard, "slots"),
                      document_is_true(shard, "locks") ? ", with all locks" : "",
                      document_text(shard, "reason"));
    }
}

/* What the node's own /health says; false if that is nothing unusual. */
static bool check_health(struct diagnosis *diagnosis, const char *name)
{
    const json_t *health = survey_probe(diagnosis->survey, name, SURVEY_HTTP)->document;
    const char *state = document_text(health, "state");
    const char *reason = document_text(health, "reason");
    bool is_bootstrapped = survey_is_bootstrapped(diagnosis->survey->cluster);
    bool is_usual = state[0] == '\0' || strcmp(state, "running") == 0 ||
                    strncmp(state, "damaged", 7) == 0 ||
                    (!is_bootstrapped && strcmp(state, "joining") == 0);
    bool has_quorum = document_is_true(health, "quorum");
    /* With a quorum the node is catching up. Any other reason is about Redis. */
    const char *source = has_quorum || strncmp(reason, "Redis", 5) == 0 ? "" : "Redis: ";
    if (!is_usual)
        diagnosis_add(diagnosis, FINDING_WRONG, name,
                      "Check its log, and see docs/operations/membership.md.",
                      "node %s is running, but its state is: %s", name, state);
    else if (reason[0] != '\0' && is_bootstrapped)
        diagnosis_add(diagnosis, has_quorum ? FINDING_NOTE : FINDING_WRONG, name,
                      "Fix the cause. The node then recovers automatically.",
                      "node %s is not ready: %s%s", name, source, reason);
    if (document_is_true(health, "redis_full"))
        diagnosis_add(
            diagnosis, FINDING_WRONG, NULL,
            "Delete cache entries, consume or purge messages, or raise maxmemory.",
            "Redis is above 90%% of its maxmemory: cache writes are rejected, and "
            "at 100%% all writes that add data; above 110%%, topics with failing jobs "
            "deliver new ones slowly");
    check_shards(diagnosis, health);
    return !is_usual;
}

static void check_identity(struct diagnosis *diagnosis, const char *name)
{
    const struct probe *rpc = survey_probe(diagnosis->survey, name, SURVEY_RPC);
    if (survey_is_bootstrapped(rpc->document) &&
        strcmp(document_text(rpc->document, "cluster"),
               document_text(diagnosis->survey->cluster, "cluster")) != 0)
        diagnosis_add(diagnosis, FINDING_WRONG, name,
                      "Check its --data, --peers and --advertise-rpc.",
                      "%s, the address of node %s, belongs to a different cluster",
                      rpc->address, name);
}

/* A node that has never told its client addresses to the node that was asked. That node may
 * itself be the outsider, so only a failed peer link shows that this one is missing. */
static void check_unknown(struct diagnosis *diagnosis, const json_t *node)
{
    const char *name = document_text(node, "name"), *peer = document_text(node, "peer");
    if (check_links(diagnosis, node))
        diagnosis_add(diagnosis, FINDING_WRONG, name,
                      "Start it with the same --peers, and open its peer port.",
                      "node %s (%s) is missing: the others have not heard from it", name,
                      peer);
    else
        diagnosis_add(
            diagnosis, FINDING_NOTE, name, "Check that it runs, and add it to --endpoints.",
            "node %s (%s) was not checked: its client addresses are unknown", name, peer);
}

/* What the cluster reports about a node that runs. False: nothing that is handled here. */
static bool check_replication(struct diagnosis *diagnosis, const json_t *node)
{
    static const struct {
        const char *health, *advice;
        enum finding_level level;
    } findings[] = {
        {"one_way",
         "Nodes connect to each other in both directions. Check its --advertise-peer, the "
         "DNS record and the firewalls. Do not stop another node until this is fixed.",
         FINDING_WRONG},
        {"partitioned",
         "Every node must reach every other node's peer port. Check the network between "
         "them, and their certificates.",
         FINDING_WRONG},
        {"disk_hung", "Check the disk of its data directory, and the kernel log.",
         FINDING_WRONG},
        {"paused", "Free disk space on it, raise its --memory-bytes, or delete data.",
         FINDING_WRONG},
        {"disk_low", "Free space on the disk of its data directory.", FINDING_WRONG},
        {"disk_slow", "Check the disk of its data directory, and what else uses it.",
         FINDING_WRONG},
        {"throttled", "Check its CPU limit, and whether its machine swaps.", FINDING_WRONG},
        {"behind",
         "This is normal after a restart. If it persists, check the node's disk and "
         "network.",
         FINDING_NOTE},
    };
    for (size_t i = 0; i < sizeof(findings) / sizeof(findings[0]); i++) {
        if (strcmp(document_text(node, "health"), findings[i].health) != 0) continue;
        bool is_impaired = document_is_true(node, "impaired");
        diagnosis_add(diagnosis, is_impaired ? FINDING_WRONG : findings[i].level,
                      document_text(node, "name"), findings[i].advice, "%s%s",
                      document_text(node, "problem"),
                      is_impaired ? "; it is set aside, so redundancy is reduced" : "");
        return true;
    }
    return false;
}

static void check_state(struct diagnosis *diagnosis, const json_t *node)
{
    const struct survey *survey = diagnosis->survey;
    const char *name = document_text(node, "name");
    bool is_bootstrapped = survey_is_bootstrapped(survey->cluster);
    bool is_up = document_is_true(node, "up");
    bool has_response = survey_has_response(survey, name);
    bool has_address = survey_probe(survey, name, SURVEY_RPC)->address[0] != '\0';
    if (!has_address && !is_up) {
        check_unknown(diagnosis, node);
        return;
    }
    check_ports(diagnosis, name, !is_up && !has_response);
    check_identity(diagnosis, name);
    bool is_explained = check_health(diagnosis, name);
    if (has_response || is_up) is_explained |= check_replication(diagnosis, node);
    if (has_response && is_bootstrapped && !is_up && !is_explained)
        diagnosis_add(diagnosis, FINDING_WRONG, name,
                      "Check the network between the peer ports, the nodes' certificates, "
                      "and its log.",
                      "node %s is running, but is partitioned from the other nodes", name);
    /* That nobody can connect to a node that is down needs no further lines. */
    if (has_response || is_up) (void)check_links(diagnosis, node);
    if (document_is_true(node, "damaged"))
        diagnosis_add(diagnosis, FINDING_WRONG, name,
                      "Run rukun cluster replace NAME, then start the node with an empty "
                      "data directory (docs/operations/membership.md).",
                      "node %s has corrupt data and cannot vote or lead", name);
}

static void check_disk(struct diagnosis *diagnosis, const json_t *node)
{
    const char *name = document_text(node, "name");
    double free_bytes = document_number(node, "disk_free");
    double limit = document_number(node, "disk_bound");
    char left[SCREEN_BYTES_SIZE], all[SCREEN_BYTES_SIZE], enough[SCREEN_BYTES_SIZE];
    char figures[64] = "", advice[200];
    screen_bytes(left, free_bytes);
    screen_bytes(all, document_number(node, "disk_size"));
    screen_bytes(enough, 2 * limit); /* writes resume there at the latest */
    bool has_figures = document_number(node, "disk_size") > 0;
    if (has_figures)
        (void)snprintf(figures, sizeof(figures), " (%s of %s free)", left, all);
    if (document_is_true(node, "inodes_low")) {
        diagnosis_add(diagnosis,
                      strcmp(document_text(node, "disk"), "calm") == 0 ? FINDING_NOTE
                                                                       : FINDING_WRONG,
                      name, "Delete files of other programs on that disk; see df -i.",
                      "the disk of node %s is running out of inodes", name);
        return;
    }
    /* Only the backlog causes the level high, and diagnosis_check_backlog has the details.
     */
    if (strcmp(document_text(node, "disk"), "high") == 0 &&
        survey_probe(diagnosis->survey, name, SURVEY_HTTP)->document != NULL)
        return;
    if (strcmp(document_text(node, "disk"), "calm") != 0) {
        (void)snprintf(advice, sizeof(advice),
                       "Free space on the disk of its data directory%s%s%s, or enlarge the "
                       "disk. The node recovers automatically.",
                       limit > 0 ? " until " : "", limit > 0 ? enough : "",
                       limit > 0 ? " are free" : "");
        diagnosis_add(diagnosis, FINDING_WRONG, name, advice,
                      "the disk of node %s is full%s: it falls behind, or writes that add "
                      "data are rejected if no majority has space",
                      name, figures);
    } else if (has_figures && free_bytes < LOW_DISK * limit) {
        diagnosis_add(diagnosis, FINDING_NOTE, name,
                      "Free space before the cluster rejects writes that add data.",
                      "the disk of node %s is nearly full%s", name, figures);
    }
}

static void check_memory(struct diagnosis *diagnosis, const json_t *node)
{
    const char *name = document_text(node, "name"), *level = document_text(node, "memory");
    char used[SCREEN_BYTES_SIZE], limit[SCREEN_BYTES_SIZE];
    screen_bytes(used, document_number(node, "memory_used"));
    screen_bytes(limit, document_number(node, "memory_bound"));
    if (strcmp(level, "calm") != 0)
        diagnosis_add(
            diagnosis, strcmp(level, "full") == 0 ? FINDING_WRONG : FINDING_NOTE, name,
            "Consume or purge messages (rukun top shows the largest topics), "
            "limit caches, or raise --memory-bytes.",
            "node %s is %s its memory limit (%s of %s): writes that add data are rejected",
            name, strcmp(level, "full") == 0 ? "at" : "near", used, limit);
}

static void check_fragmentation(struct diagnosis *diagnosis, const char *name)
{
    const json_t *health = survey_probe(diagnosis->survey, name, SURVEY_HTTP)->document;
    const json_t *memory = json_object_get(health, "memory");
    double size = document_number(memory, "fragmented");
    char text[SCREEN_BYTES_SIZE];
    if (size * FRAGMENTED_SHARE <= document_number(memory, "bound")) return;
    screen_bytes(text, size);
    diagnosis_add(
        diagnosis, FINDING_NOTE, name,
        "The node defragments itself after large deletions. If this persists, restart it.",
        "node %s loses %s of memory to fragmentation", name, text);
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

static void check_pace(struct diagnosis *diagnosis, const json_t *node)
{
    const char *name = document_text(node, "name");
    double ahead_ms = document_number(node, "clock_ms") -
                      usual_clock_ms(json_object_get(diagnosis->survey->cluster, "nodes"));
    if (ahead_ms > CLOCK_APART_MS || ahead_ms < -CLOCK_APART_MS)
        diagnosis_add(diagnosis, FINDING_WRONG, name,
                      "Synchronize the clocks with a time service (chrony, "
                      "systemd-timesyncd). A node whose clock is far off does not lead.",
                      "the clock of node %s is %.1f s %s that of other nodes", name,
                      (ahead_ms > 0 ? ahead_ms : -ahead_ms) / 1000,
                      ahead_ms > 0 ? "ahead of" : "behind");
    if (document_number(node, "behind") > BEHIND_MAX)
        diagnosis_add(diagnosis, FINDING_NOTE, name,
                      "Replication lag is normal after a restart. If it grows, check the "
                      "node's disk and network.",
                      "node %s is %.0f log entries behind", name,
                      document_number(node, "behind"));
}

void diagnosis_check_node(struct diagnosis *diagnosis, const json_t *node)
{
    check_state(diagnosis, node);
    check_fragmentation(diagnosis, document_text(node, "name"));
    if (!document_is_true(node, "up")) return; /* its statistics are stale */
    check_memory(diagnosis, node);
    check_disk(diagnosis, node);
    diagnosis_check_backlog(diagnosis, node);
    check_pace(diagnosis, node);
}
