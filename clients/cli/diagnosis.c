/* Findings about the endpoints and about the cluster as a whole. */
#include "diagnosis.h"

#include <stdarg.h>
#include <string.h>

#include "cli/node/stop.h"

enum { TEXT_SIZE = 700 };

void diagnosis_clean(char *text)
{
    cli_mask(text, strlen(text));
    for (char *at = text; *at != '\0'; at++)
        if (*at < ' ' || *at > '~') *at = '?';
}

void diagnosis_add(struct diagnosis *diagnosis, enum finding_level level, const char *node,
                   const char *advice, const char *format, ...)
{
    char what[TEXT_SIZE];
    size_t i;
    json_t *finding;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(what, sizeof(what), format, arguments);
    va_end(arguments);
    diagnosis_clean(what);
    json_array_foreach(diagnosis->findings, i, finding)
    {
        if (strcmp(document_text(finding, "what"), what) == 0) return;
    }
    (void)json_array_append_new(diagnosis->findings,
                                json_pack("{s:s,s:s?,s:s,s:s}", "level",
                                          level == FINDING_WRONG ? "wrong" : "note", "node",
                                          node, "what", what, "advice", advice));
}

bool diagnosis_is_wrong(const json_t *finding)
{
    return strcmp(document_text(finding, "level"), "wrong") == 0;
}

static bool is_node_address(const json_t *cluster, const char *address)
{
    size_t i;
    json_t *node;
    json_array_foreach(json_object_get(cluster, "nodes"), i, node)
    {
        if (strcmp(document_text(node, "rpc"), address) == 0 ||
            strcmp(document_text(node, "http"), address) == 0)
            return true;
    }
    return false;
}

/* The name of a node that no longer lists itself as a member, else NULL. */
static const char *removed_name(const json_t *hello)
{
    const char *name = document_text(hello, "node");
    size_t i;
    json_t *node;
    json_array_foreach(json_object_get(hello, "nodes"), i, node)
    {
        if (strcmp(document_text(node, "name"), name) == 0) return NULL;
    }
    return name[0] != '\0' && survey_is_bootstrapped(hello) ? name : NULL;
}

/* Endpoints that are a node's own address are reported with that node. */
static void check_endpoint(struct diagnosis *diagnosis, const struct probe *probe)
{
    const json_t *cluster = diagnosis->survey->cluster;
    const char *removed = removed_name(probe->document);
    if (is_node_address(cluster, probe->address)) return;
    if (probe->document == NULL && (cluster == NULL || probe_has_response(probe)))
        diagnosis_add(diagnosis, FINDING_WRONG, NULL, diagnosis_advice(probe),
                      "the endpoint %s cannot be used: %s%s", probe->address,
                      probe_error(probe), problem_hint(probe->problem));
    else if (probe->document == NULL)
        diagnosis_add(
            diagnosis, FINDING_NOTE, NULL,
            "Correct the address, or remove it from --endpoints or RUKUN_ENDPOINTS.",
            "the endpoint %s is unreachable: %s", probe->address, probe_error(probe));
    else if (strcmp(document_text(probe->document, "cluster"),
                    document_text(cluster, "cluster")) != 0)
        diagnosis_add(diagnosis, FINDING_WRONG, NULL,
                      "List only the nodes of one cluster as endpoints. To add a node, see "
                      "rukun cluster add.",
                      "the node at %s %s", probe->address,
                      survey_is_bootstrapped(probe->document)
                          ? "belongs to a different cluster"
                          : "has not joined the cluster");
    else if (removed != NULL)
        diagnosis_add(diagnosis,
                      diagnosis->survey->endpoint_count == 1 ? FINDING_WRONG : FINDING_NOTE,
                      NULL, "Stop it, and list only members as endpoints.",
                      "node %s at %s was removed from the cluster and serves no requests",
                      removed, probe->address);
}

static void check_versions(struct diagnosis *diagnosis, const json_t *nodes)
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
            diagnosis_add(
                diagnosis, FINDING_NOTE, document_text(node, "name"),
                "Finish the rolling upgrade. New features become available when the last "
                "node is upgraded.",
                "node %s runs an older release: it supports state machine version "
                "%.0f, others %.0f",
                document_text(node, "name"), version, newest);
    }
}

struct tally {
    size_t voters, voters_up;
    size_t healths;       /* nodes whose /health was read */
    size_t with_quorum;   /* of these */
    size_t without_store; /* of these: the engine does not serve, or lacks a shard */
};

static struct tally count_nodes(const struct survey *survey)
{
    struct tally tally = {0};
    size_t i;
    json_t *node;
    json_array_foreach(json_object_get(survey->cluster, "nodes"), i, node)
    {
        const json_t *health =
            survey_probe(survey, document_text(node, "name"), SURVEY_HTTP)->document;
        bool is_voter = strcmp(document_text(node, "role"), "voter") == 0;
        bool has_quorum = document_is_true(health, "quorum");
        tally.voters += is_voter;
        tally.voters_up += is_voter && document_is_true(node, "up");
        tally.healths += health != NULL;
        tally.with_quorum += has_quorum;
        tally.without_store +=
            (!has_quorum && document_text(health, "reason")[0] != '\0') ||
            json_array_size(json_object_get(health, "missing_shards")) > 0;
    }
    return tally;
}

static void check_cluster(struct diagnosis *diagnosis)
{
    const json_t *cluster = diagnosis->survey->cluster;
    const struct tally tally = count_nodes(diagnosis->survey);
    size_t i, leaderless = 0;
    json_t *group;
    json_array_foreach(json_object_get(cluster, "groups"), i, group)
    {
        leaderless += document_text(group, "leader")[0] == '\0';
    }
    /* Nodes that join or leave vote in some groups, so the count alone can mislead. */
    bool has_majority = tally.voters_up > tally.voters / 2 || tally.with_quorum > 0;
    diagnosis->is_serving =
        has_majority && (tally.healths == 0 || tally.without_store < tally.healths);
    if (!has_majority)
        diagnosis_add(
            diagnosis, FINDING_WRONG, NULL,
            "Restart or reconnect the missing nodes: more than half of the voters must "
            "reach each other.",
            "no quorum, only %zu of %zu voters are up: the cluster accepts no writes",
            tally.voters_up, tally.voters);
    else if (leaderless > 0)
        diagnosis_add(
            diagnosis, FINDING_WRONG, NULL,
            "An election takes a second or two. If this persists, check the nodes' logs.",
            "%zu of %zu Raft groups have no leader: requests to them are delayed",
            leaderless, i);
    if (json_is_false(json_object_get(cluster, "reconciled")))
        diagnosis_add(diagnosis, FINDING_NOTE, NULL,
                      "No action is needed. Follow the progress with rukun cluster info.",
                      "a membership change is in progress");
    if (tally.voters == 1)
        diagnosis_add(
            diagnosis, FINDING_NOTE, NULL,
            "A cluster of three nodes tolerates one failure. See rukun cluster add.",
            "the cluster is a single node: it has no redundancy");
    else if (tally.voters > 0 && tally.voters % 2 == 0)
        diagnosis_add(
            diagnosis, FINDING_NOTE, NULL,
            "Add or remove a node to get an odd number of voters.",
            "the cluster has %zu voters, which tolerate no more failures than %zu",
            tally.voters, tally.voters - 1);
}

/* Scripts restart the next node as soon as doctor finds no error. A cluster that is meant
 * to tolerate a failure must therefore do so, or there has to be an error. */
static void check_tolerance(struct diagnosis *diagnosis, const json_t *nodes)
{
    char why[STOP_WHY_SIZE];
    size_t i, voters = 0;
    json_t *each;
    json_array_foreach(diagnosis->findings, i, each)
    {
        if (diagnosis_is_wrong(each)) return;
    }
    json_array_foreach(nodes, i, each)
    {
        const char *role = document_text(each, "role");
        voters += strcmp(role, "voter") == 0 || strcmp(role, "joining") == 0;
    }
    json_array_foreach(nodes, i, each)
    {
        if (voters < 3 || stop_is_safe(diagnosis->survey, each, true, why)) continue;
        diagnosis_add(diagnosis, FINDING_WRONG, NULL,
                      "Do not stop a node until rukun cluster can-stop allows it.",
                      "the cluster would not survive the loss of node %s: %s",
                      document_text(each, "name"), why);
        return;
    }
}

/* The probe of an endpoint that rejected the token; NULL: none did. */
static const struct probe *find_login_failure(const struct survey *survey)
{
    for (size_t i = 0; survey->cluster == NULL && i < survey->endpoint_count; i++)
        if (strcmp(document_text(survey->endpoints[i].problem, "code"),
                   rukun_status_name(RUKUN_EAUTH)) == 0)
            return &survey->endpoints[i];
    return NULL;
}

static const struct probe *find_tls_failure(const struct survey *survey)
{
    for (size_t i = 0; survey->cluster == NULL && i < survey->endpoint_count; i++) {
        const struct probe *probe = &survey->endpoints[i];
        /* Only errors that a setting causes name a variable. */
        if (strstr(probe_error(probe), "RUKUN_") != NULL ||
            problem_hint(probe->problem)[0] != '\0')
            return probe;
    }
    return NULL;
}

bool diagnosis_init(struct diagnosis *out, const struct cli *cli, rukun_error *err)
{
    char error[CONNECTION_ERROR_SIZE];
    struct survey *survey = survey_new(cli->endpoints, cli->cluster, error);
    const struct probe *rejected = survey != NULL ? find_login_failure(survey) : NULL;
    rukun_error_init(err);
    if (survey == NULL || rejected != NULL) {
        err->code = rejected != NULL ? RUKUN_EAUTH : RUKUN_EINVAL;
        (void)snprintf(err->message, sizeof(err->message), "%s",
                       rejected != NULL ? probe_error(rejected) : error);
        survey_free(survey);
        return false;
    }
    *out = (struct diagnosis){.survey = survey,
                              .findings = json_array(),
                              .misconfigured = find_tls_failure(survey)};
    const json_t *nodes = json_object_get(survey->cluster, "nodes");
    bool is_bootstrapped = survey_is_bootstrapped(survey->cluster);
    if (survey->cluster != NULL && !is_bootstrapped)
        diagnosis_add(out, FINDING_WRONG, NULL,
                      "A new cluster starts when all nodes in --peers reach each other. A "
                      "node joins a running one after rukun cluster add or replace.",
                      "the nodes that respond have not bootstrapped or joined a cluster");
    for (size_t i = 0; i < json_array_size(nodes); i++)
        diagnosis_check_node(out, json_array_get(nodes, i));
    for (size_t i = 0; i < survey->endpoint_count; i++) {
        out->is_reached |= probe_has_response(&survey->endpoints[i]) ||
                           survey->endpoints[i].connection.failure == CONNECTION_BROKEN;
        check_endpoint(out, &survey->endpoints[i]);
    }
    diagnosis_check_certificates(out);
    diagnosis_check_times(out);
    check_versions(out, nodes);
    if (is_bootstrapped) check_cluster(out);
    if (is_bootstrapped) check_tolerance(out, nodes);
    return true;
}

void diagnosis_fini(struct diagnosis *diagnosis)
{
    survey_free(diagnosis->survey);
    json_decref(diagnosis->findings);
    json_decref(diagnosis->memory);
    *diagnosis = (struct diagnosis){0};
}
