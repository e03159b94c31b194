#include "cli/node/survey.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "c/src/net/cluster_id.h"
#include "c/src/net/here.h"

/* Enough for the nodes to reconnect, or to notice a failure, and to report it. */
static const struct timespec notice_time = {1, 200000000};

bool survey_is_bootstrapped(const json_t *cluster)
{
    return document_text(cluster, "cluster")[0] != '\0';
}

bool survey_is_allowed(const char *pin, const json_t *cluster)
{
    return rk_cluster_pin_allows(
        pin, document_text(cluster, "cluster"),
        json_integer_value(json_object_get(cluster, "restored_at")) > 0);
}

const json_t *survey_node(const struct survey *survey, const char *name)
{
    size_t i;
    json_t *node;
    json_array_foreach(json_object_get(survey->cluster, "nodes"), i, node)
    {
        if (strcmp(document_text(node, "name"), name) == 0) return node;
    }
    return NULL;
}

const char *survey_leader(const json_t *cluster)
{
    return document_text(json_array_get(json_object_get(cluster, "groups"), 0), "leader");
}

static size_t rank_of(const json_t *cluster)
{
    size_t i, up = 0;
    json_t *node;
    if (json_object_get(cluster, "nodes") == NULL) return 0;
    json_array_foreach(json_object_get(cluster, "nodes"), i, node)
    {
        up += document_is_true(node, "up");
    }
    bool is_leader = survey_leader(cluster)[0] != '\0' &&
                     strcmp(survey_leader(cluster), document_text(cluster, "node")) == 0;
    return 1 + up + (is_leader ? SURVEY_NODES_MAX : 0) +
           (survey_is_bootstrapped(cluster) ? 2 * SURVEY_NODES_MAX : 0);
}

/* Of equally good documents, the later one is taken. */
static void choose(struct survey *survey, json_t *cluster)
{
    if (rank_of(cluster) == 0 || rank_of(cluster) < rank_of(survey->cluster)) return;
    if (survey_is_bootstrapped(cluster) && !survey_is_allowed(survey->pin, cluster)) return;
    json_incref(cluster);
    json_decref(survey->cluster);
    survey->cluster = cluster;
}

static void ask_endpoints(struct survey *survey)
{
    probe_run(survey->endpoints, survey->endpoint_count, &survey->settings);
    for (size_t i = survey->endpoint_count; i-- > 0;)
        choose(survey, survey->endpoints[i].document);
}

/* librukun accepts an HTTP port where it expects an RPC port, and the reverse. */
static void try_other_protocol(struct survey *survey)
{
    struct probe *others = calloc(survey->endpoint_count + 1, sizeof(*others));
    if (others == NULL) return;
    for (size_t i = 0; i < survey->endpoint_count; i++) {
        const struct probe *first = &survey->endpoints[i];
        memcpy(others[i].address, first->address, sizeof(first->address));
        others[i].path = first->path == NULL ? "/cluster" : NULL;
        others[i].is_due = first->connection.failure == CONNECTION_SILENT ||
                           first->connection.failure == CONNECTION_BROKEN;
    }
    probe_run(others, survey->endpoint_count, &survey->settings);
    for (size_t i = 0; i < survey->endpoint_count; i++) {
        if (others[i].document != NULL || others[i].problem != NULL)
            survey->endpoints[i] = others[i];
        choose(survey, others[i].document);
    }
    free(others);
}

static size_t port_count(const struct survey *survey)
{
    size_t count = json_array_size(survey->nodes);
    return (count < SURVEY_NODES_MAX ? count : SURVEY_NODES_MAX) * SURVEY_PORTS;
}

/* The nodes' own documents are newer than the one that named them, so they replace it. */
static void ask_nodes(struct survey *survey)
{
    json_t *former = survey->cluster;
    survey->cluster = NULL;
    probe_run(survey->ports, port_count(survey), &survey->settings);
    for (size_t i = SURVEY_RPC; i < port_count(survey); i += SURVEY_PORTS) {
        json_t *own = survey->ports[i].document;
        if (!survey_is_bootstrapped(former) ||
            strcmp(document_text(own, "cluster"), document_text(former, "cluster")) == 0)
            choose(survey, own);
    }
    if (survey->cluster == NULL) survey->cluster = json_incref(former);
    json_decref(former);
}

/* The others may not have noticed yet that a node has just failed, returned or been
 * elected.
 */
static bool is_outdated(const struct survey *survey)
{
    const json_t *nodes = json_object_get(survey->cluster, "nodes");
    bool is_all_up = json_array_size(nodes) >= 3, is_any_needed = false;
    size_t i;
    json_t *node;
    json_array_foreach(nodes, i, node)
    {
        const char *health = document_text(node, "health");
        bool is_up = document_is_true(node, "up");
        if (survey_has_response(survey, document_text(node, "name"))
                ? health[0] != '\0' && strcmp(health, "ok") != 0
                : is_up)
            return true;
        is_all_up &= is_up;
        is_any_needed |= json_is_false(json_object_get(node, "can_stop"));
    }
    return is_all_up && is_any_needed;
}

/* A single node that responds at an RPC endpoint, but not at the address that it
 * advertises, is behind mapped ports. Clients need no other address, so the endpoints are
 * probed instead. */
static void use_mapped_ports(struct survey *survey)
{
    const char *addresses[SURVEY_PORTS] = {NULL};
    if (json_array_size(survey->nodes) != 1 ||
        probe_has_response(&survey->ports[SURVEY_RPC]))
        return;
    for (size_t i = 0; i < survey->endpoint_count; i++) {
        const struct probe *endpoint = &survey->endpoints[i];
        if (survey_is_bootstrapped(endpoint->document) &&
            strcmp(document_text(endpoint->document, "cluster"),
                   document_text(survey->cluster, "cluster")) == 0)
            addresses[endpoint->path != NULL ? SURVEY_HTTP : SURVEY_RPC] =
                endpoint->address;
    }
    if (addresses[SURVEY_RPC] == NULL) return;
    survey->lacks_mapped_http = addresses[SURVEY_HTTP] == NULL;
    for (int port = 0; port < SURVEY_PORTS; port++) {
        if (addresses[port] == NULL) continue;
        memcpy(survey->ports[port].address, addresses[port], RK_ADDRESS_SIZE);
        survey->ports[port].is_due = true;
    }
    ask_nodes(survey);
}

static void visit_nodes(struct survey *survey)
{
    survey->nodes = json_incref(json_object_get(survey->cluster, "nodes"));
    for (size_t i = 0; i < port_count(survey); i++) {
        struct probe *probe = &survey->ports[i];
        bool is_http = i % SURVEY_PORTS == SURVEY_HTTP;
        const json_t *node = json_array_get(survey->nodes, i / SURVEY_PORTS);
        (void)snprintf(probe->address, sizeof(probe->address), "%s",
                       document_text(node, is_http ? "http" : "rpc"));
        probe->path = is_http ? "/health" : NULL;
        probe->is_due = probe->address[0] != '\0';
    }
    ask_nodes(survey);
    use_mapped_ports(survey);
    if (!is_outdated(survey)) return;
    (void)nanosleep(&notice_time, NULL);
    for (size_t i = 0; i < port_count(survey); i++)
        survey->ports[i].is_due = survey->ports[i].document != NULL;
    ask_nodes(survey);
}

struct survey *survey_new(const char *endpoints, const char *cluster,
                          char error[CONNECTION_ERROR_SIZE])
{
    struct rk_endpoint endpoint;
    struct rk_endpoint_error invalid;
    if (endpoints == NULL) endpoints = getenv("RUKUN_ENDPOINTS");
    if (endpoints == NULL || endpoints[0] == '\0') endpoints = rk_endpoints_here();
    struct rk_slice list = rk_slice_of_string(endpoints);
    struct survey *survey = calloc(1, sizeof(*survey));
    (void)snprintf(error, CONNECTION_ERROR_SIZE, "out of memory");
    if (survey == NULL || !connection_settings_init(&survey->settings, endpoints, error)) {
        free(survey);
        return NULL;
    }
    while (survey->endpoint_count < SURVEY_ENDPOINTS_MAX &&
           rk_endpoint_take(&endpoint, &list, &invalid) == RK_OK) {
        struct probe *probe = &survey->endpoints[survey->endpoint_count++];
        memcpy(probe->address, endpoint.address, sizeof(probe->address));
        probe->path = endpoint.is_http ? "/cluster" : NULL;
        probe->is_due = true;
    }
    survey->pin = rk_cluster_pin(cluster);
    if (survey->endpoint_count == 0 || survey->pin == NULL) {
        (void)snprintf(error, CONNECTION_ERROR_SIZE, "%s",
                       survey->pin == NULL
                           ? RK_CLUSTER_PIN_INVALID
                           : "no endpoints given; set --endpoints or RUKUN_ENDPOINTS");
        survey_free(survey);
        return NULL;
    }
    ask_endpoints(survey);
    if (survey->cluster == NULL) try_other_protocol(survey);
    if (survey->cluster != NULL) visit_nodes(survey);
    return survey;
}

void survey_free(struct survey *survey)
{
    if (survey == NULL) return;
    for (size_t i = 0; i < survey->endpoint_count; i++)
        probe_fini(&survey->endpoints[i]);
    for (size_t i = 0; i < port_count(survey); i++)
        probe_fini(&survey->ports[i]);
    json_decref(survey->nodes);
    json_decref(survey->cluster);
    connection_settings_fini(&survey->settings);
    free(survey);
}

const struct probe *survey_probe(const struct survey *survey, const char *node,
                                 enum survey_port port)
{
    static const struct probe none;
    for (size_t i = 0; i < port_count(survey) / SURVEY_PORTS; i++)
        if (strcmp(document_text(json_array_get(survey->nodes, i), "name"), node) == 0)
            return &survey->ports[i * SURVEY_PORTS + port];
    return &none;
}

bool survey_has_response(const struct survey *survey, const char *node)
{
    return probe_has_response(survey_probe(survey, node, SURVEY_RPC)) ||
           probe_has_response(survey_probe(survey, node, SURVEY_HTTP));
}
