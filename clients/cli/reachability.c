/* Findings that only the client can make: which ports it reaches, which certificates it
 * sees, and how its clock compares. */
#include "diagnosis.h"

#include <math.h>
#include <stdlib.h>
#include <time.h>

#include "pem/trust.h"

enum {
    SUBJECT_SIZE = 400,
    MACHINE_APART_MS = 60000, /* the survey itself can take some seconds */
};

/* The index of a check's first finding about a node; SIZE_MAX: there is none. */
static size_t find(const struct diagnosis *diagnosis, const char *check, const char *node)
{
    for (size_t i = 0; i < json_array_size(diagnosis->report.findings); i++) {
        const json_t *finding = json_array_get(diagnosis->report.findings, i);
        if (document_is(finding, "check", check) && document_is(finding, "node", node))
            return i;
    }
    return SIZE_MAX;
}

static void drop(struct diagnosis *diagnosis, const char *check, const char *node)
{
    for (size_t at; (at = find(diagnosis, check, node)) != SIZE_MAX;)
        (void)json_array_remove(diagnosis->report.findings, at);
}

static const char *advice_for(const struct probe *probe, bool works_on_other_port)
{
    if (works_on_other_port && probe->connection.failure == CONNECTION_BROKEN)
        return "The node responds on its other port, so it may be at --max-connections. "
               "Look "
               "for an application that leaks clients, or raise the limit.";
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
    case CONNECTION_BROKEN:
        return "If connected clients work, the node may be at --max-connections. "
               "Otherwise, check the port, the endpoint's scheme and RUKUN_CA.";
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
            rk_diagnosis_add(
                &diagnosis->report, "connection", RK_FINDING_NOTE, name,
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
        rk_diagnosis_add(&diagnosis->report, "connection", RK_FINDING_WRONG, name,
                         advice_for(probe, survey_has_response(diagnosis->survey, name)),
                         "node %s%s %s at %s (%s): %s", name, state,
                         probe_has_response(probe) ? "cannot be used" : "is unreachable",
                         probe->address, port_names[port], reported);
    }
}

static void check_identity(struct diagnosis *diagnosis, const char *name)
{
    const struct probe *rpc = survey_probe(diagnosis->survey, name, SURVEY_RPC);
    if (survey_is_bootstrapped(rpc->document) &&
        strcmp(document_text(rpc->document, "cluster"),
               document_text(diagnosis->survey->cluster, "cluster")) != 0)
        rk_diagnosis_add(&diagnosis->report, "connection", RK_FINDING_WRONG, name,
                         "Check its --data, --peers and --advertise-rpc.",
                         "%s, the address of node %s, belongs to a different cluster",
                         rpc->address, name);
}

/* A node that has never told its client addresses to the node that was asked. That node may
 * itself be the outsider, so only a failed peer link shows that this one is missing. */
static void check_unknown(struct diagnosis *diagnosis, const json_t *node)
{
    const char *name = document_text(node, "name"), *peer = document_text(node, "peer");
    if (find(diagnosis, "link", name) != SIZE_MAX)
        rk_diagnosis_add(&diagnosis->report, "connection", RK_FINDING_WRONG, name,
                         "Start it with the same --peers, and open its peer port.",
                         "node %s (%s) is missing: the others have not heard from it", name,
                         peer);
    else
        rk_diagnosis_add(&diagnosis->report, "connection", RK_FINDING_NOTE, name,
                         "Check that it runs, and add it to --endpoints.",
                         "node %s (%s) was not checked: its client addresses are unknown",
                         name, peer);
}

static void check_node(struct diagnosis *diagnosis, const json_t *node)
{
    const struct survey *survey = diagnosis->survey;
    const char *name = document_text(node, "name");
    bool is_bootstrapped = survey_is_bootstrapped(survey->cluster);
    bool is_up = document_is_true(node, "up");
    bool has_response = survey_has_response(survey, name);
    bool has_address = survey_probe(survey, name, SURVEY_RPC)->address[0] != '\0';
    if (!is_up) drop(diagnosis, "down", name);
    if (!has_address && !is_up) {
        check_unknown(diagnosis, node);
        return;
    }
    check_ports(diagnosis, name, !is_up && !has_response);
    check_identity(diagnosis, name);
    bool is_explained = find(diagnosis, "state", name) != SIZE_MAX ||
                        find(diagnosis, "replication", name) != SIZE_MAX;
    if (has_response && is_bootstrapped && !is_up && !is_explained)
        rk_diagnosis_add(
            &diagnosis->report, "connection", RK_FINDING_WRONG, name,
            "Check the network between the peer ports, the nodes' certificates, "
            "and its log.",
            "node %s is running, but is partitioned from the other nodes", name);
    /* That nobody can connect to a node that is down needs no further lines. */
    if (has_response || is_up) return;
    drop(diagnosis, "link", name);
    drop(diagnosis, "replication", name);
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
        rk_diagnosis_add(&diagnosis->report, "connection", RK_FINDING_WRONG, NULL,
                         advice_for(probe, false), "the endpoint %s cannot be used: %s%s",
                         probe->address, probe_error(probe), problem_hint(probe->problem));
    else if (probe->document == NULL)
        rk_diagnosis_add(
            &diagnosis->report, "connection", RK_FINDING_NOTE, NULL,
            "Correct the address, or remove it from --endpoints or RUKUN_ENDPOINTS.",
            "the endpoint %s is unreachable: %s", probe->address, probe_error(probe));
    else if (strcmp(document_text(probe->document, "cluster"),
                    document_text(cluster, "cluster")) != 0)
        rk_diagnosis_add(
            &diagnosis->report, "connection", RK_FINDING_WRONG, NULL,
            "List only the nodes of one cluster as endpoints. To add a node, see "
            "rukun cluster add.",
            "the node at %s %s", probe->address,
            survey_is_bootstrapped(probe->document) ? "belongs to a different cluster"
                                                    : "has not joined the cluster");
    else if (removed != NULL)
        rk_diagnosis_add(
            &diagnosis->report, "connection",
            diagnosis->survey->endpoint_count == 1 ? RK_FINDING_WRONG : RK_FINDING_NOTE,
            NULL, "Stop it, and list only members as endpoints.",
            "node %s at %s was removed from the cluster and serves no requests", removed,
            probe->address);
}

static void check_lifetime(struct diagnosis *diagnosis, const char *node,
                           const char *subject, const struct connection_certificate *cert,
                           bool is_ca)
{
    const struct rk_lifetime lifetime = {subject, node, is_ca, cert->begin, cert->end};
    rk_diagnose_lifetime(&diagnosis->report, lifetime, (int64_t)time(NULL));
}

static void check_ca(struct diagnosis *diagnosis, const struct connection_certificate *cert)
{
    char subject[SUBJECT_SIZE];
    (void)snprintf(subject, sizeof(subject), "the CA certificate \"%s\"", cert->name);
    check_lifetime(diagnosis, NULL, subject, cert, true);
}

/* node: NULL for an endpoint whose node is unknown. */
static void check_chain(struct diagnosis *diagnosis, const char *node,
                        const struct probe *probe)
{
    const struct connection *connection = &probe->connection;
    char subject[SUBJECT_SIZE];
    if (connection->chain_count == 0) return;
    (void)snprintf(subject, sizeof(subject), "the certificate of %s %.300s",
                   node != NULL ? "node" : "the node at",
                   node != NULL ? node : probe->address);
    check_lifetime(diagnosis, node, subject, &connection->chain[0], false);
    for (int i = 1; i < connection->chain_count; i++)
        check_ca(diagnosis, &connection->chain[i]);
}

/* Whether the handshake showed the certificate that the node reports as expiring first. */
static bool shows_first_expiry(const struct probe *health)
{
    const json_t *expiry = json_object_get(health->document, "tls_expiry");
    for (int i = 0; i < health->connection.chain_count; i++)
        if (health->connection.chain[i].end ==
            (int64_t)document_number(expiry, "not_after"))
            return true;
    return false;
}

/* Only the chain that the client sends counts. Its file can have other certificates. */
static void check_client(struct diagnosis *diagnosis)
{
    SSL *ssl = rk_trust_begin(diagnosis->survey->settings.trust, "localhost");
    X509 *own = ssl != NULL ? SSL_get_certificate(ssl) : NULL;
    STACK_OF(X509) *chain = NULL;
    struct connection_certificate cert;
    char subject[SUBJECT_SIZE];
    if (own != NULL) {
        connection_describe(&cert, own);
        (void)snprintf(subject, sizeof(subject), "the client certificate %.300s",
                       getenv("RUKUN_CERT"));
        check_lifetime(diagnosis, NULL, subject, &cert, false);
        (void)SSL_get0_chain_certs(ssl, &chain);
    }
    for (int i = 0; i < sk_X509_num(chain); i++) {
        connection_describe(&cert, sk_X509_value(chain, i));
        check_ca(diagnosis, &cert);
    }
    SSL_free(ssl);
}

static void check_certificates(struct diagnosis *diagnosis)
{
    const struct survey *survey = diagnosis->survey;
    for (size_t i = 0; i < json_array_size(survey->nodes); i++) {
        const char *name = document_text(json_array_get(survey->nodes, i), "name");
        if (shows_first_expiry(survey_probe(survey, name, SURVEY_HTTP)))
            drop(diagnosis, "certificate", name);
        check_chain(diagnosis, name, survey_probe(survey, name, SURVEY_RPC));
        check_chain(diagnosis, name, survey_probe(survey, name, SURVEY_HTTP));
    }
    for (size_t i = 0; survey->cluster == NULL && i < survey->endpoint_count; i++)
        check_chain(diagnosis, NULL, &survey->endpoints[i]);
    if (survey->settings.trust != NULL) check_client(diagnosis);
}

/* A node whose clock differs from the others has its own finding. */
static void check_clocks(struct diagnosis *diagnosis)
{
    const struct survey *survey = diagnosis->survey;
    double now_ms = (double)time(NULL) * 1000, nearest = INFINITY;
    char text[RK_FIGURE_TEXT_SIZE];
    for (size_t i = 0; i < json_array_size(survey->nodes); i++) {
        const char *name = document_text(json_array_get(survey->nodes, i), "name");
        const json_t *health = survey_probe(survey, name, SURVEY_HTTP)->document;
        if (json_object_get(health, "clock_at") == NULL) continue;
        double ahead_ms = document_number(health, "clock_at") - now_ms;
        if (fabs(ahead_ms) < fabs(nearest)) nearest = ahead_ms;
    }
    if (isfinite(nearest) && fabs(nearest) > MACHINE_APART_MS)
        rk_diagnosis_add(
            &diagnosis->report, "clock", RK_FINDING_NOTE, NULL,
            "Synchronize the clocks with a time service. Schedules and deliver_at "
            "follow the nodes' clocks as soon as those are corrected.",
            "the nodes' clocks are %s %s the clock of this machine",
            rk_span_text(text, nearest), nearest > 0 ? "ahead of" : "behind");
}

void diagnosis_check_reachability(struct diagnosis *diagnosis)
{
    const struct survey *survey = diagnosis->survey;
    const json_t *nodes = json_object_get(survey->cluster, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++)
        check_node(diagnosis, json_array_get(nodes, i));
    for (size_t i = 0; i < survey->endpoint_count; i++)
        check_endpoint(diagnosis, &survey->endpoints[i]);
    check_certificates(diagnosis);
    check_clocks(diagnosis);
}
