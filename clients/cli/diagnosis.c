/* Requests GET /diagnosis from the nodes. If a node is too old for that, or its HTTP port
 * cannot be used, the node's rules run here, so that the exit code means the same. */
#include "diagnosis.h"

#include <stdlib.h>
#include <time.h>

#include "cli/node/stop.h"
#include "cli/process/spawn.h"
#include "cli/terminal/screen.h"
#include "diagnosis/scan.h"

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

static const struct probe *http_of(const struct survey *survey, size_t node)
{
    const char *name = document_text(json_array_get(survey->nodes, node), "name");
    return survey_probe(survey, name, SURVEY_HTTP);
}

/* The HTTP port of the node whose view the survey has chosen. */
static const struct probe *chosen_http(const struct survey *survey)
{
    return survey_probe(survey, document_text(survey->cluster, "node"), SURVEY_HTTP);
}

/* The same, unless only another node has a quorum. */
static const struct probe *serving_http(const struct survey *survey)
{
    const struct probe *chosen = chosen_http(survey);
    if (document_is_true(chosen->document, "quorum")) return chosen;
    for (size_t i = 0; i < json_array_size(survey->nodes); i++)
        if (document_is_true(http_of(survey, i)->document, "quorum"))
            return http_of(survey, i);
    return chosen;
}

static bool is_serving(const struct survey *survey)
{
    size_t count = 0, without_store = 0;
    for (size_t i = 0; i < json_array_size(survey->nodes); i++) {
        const json_t *health = http_of(survey, i)->document;
        count += health != NULL;
        without_store +=
            (!document_is_true(health, "quorum") && !document_is(health, "reason", "")) ||
            json_array_size(json_object_get(health, "missing_shards")) > 0;
    }
    return survey_is_bootstrapped(survey->cluster) &&
           (count == 0 || without_store < count) &&
           rk_diagnosis_has_majority(survey->cluster, serving_http(survey)->document);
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
                              .is_serving = is_serving(survey),
                              .misconfigured = find_tls_failure(survey)};
    rk_diagnosis_init(&out->report);
    for (size_t i = 0; i < survey->endpoint_count; i++)
        out->is_reached |= probe_has_response(&survey->endpoints[i]) ||
                           survey->endpoints[i].connection.failure == CONNECTION_BROKEN;
    return true;
}

void diagnosis_fini(struct diagnosis *diagnosis)
{
    survey_free(diagnosis->survey);
    rk_diagnosis_fini(&diagnosis->report);
    *diagnosis = (struct diagnosis){0};
}

/* Masks secrets and unprintable bytes in text from the network or from a certificate. */
static void clean_text(json_t *value)
{
    if (!json_is_string(value)) return;
    char *text = strdup(json_string_value(value));
    if (text != NULL) cli_mask(text, strlen(text));
    char *shown = text != NULL ? screen_visible(text) : NULL;
    if (json_string_set(value, shown) != 0) (void)json_string_set(value, "?");
    free(shown);
    free(text);
}

/* Several nodes may report the same. */
static void clean_list(json_t *list)
{
    for (size_t i = json_array_size(list); i-- > 0;) {
        const json_t *entry = json_array_get(list, i);
        size_t first = 0;
        while (!json_equal(json_array_get(list, first), entry))
            first++;
        clean_text(json_object_get(entry, "what"));
        clean_text(json_object_get(entry, "advice"));
        clean_text(json_object_get(entry, "command"));
        if (first < i) (void)json_array_remove(list, i);
    }
}

/* Unlike a node, the CLI prints a `node` of null. */
static void clean_report(struct rk_diagnosis *report)
{
    for (size_t i = 0; i < json_array_size(report->findings); i++) {
        json_t *finding = json_array_get(report->findings, i);
        if (json_object_get(finding, "node") == NULL)
            (void)json_object_set_new(finding, "node", json_null());
    }
    clean_list(report->findings);
    clean_list(report->unchecked);
}

static void prepare(struct probe *out, const struct probe *http, const char *path)
{
    *out = (struct probe){.path = path, .is_due = http->document != NULL};
    memcpy(out->address, http->address, sizeof(out->address));
}

/* Releases the probe. False: it has no diagnosis. */
static bool merge(struct rk_diagnosis *report, struct probe *probe)
{
    bool is_merged = json_array_extend(report->findings,
                                       json_object_get(probe->document, "findings")) == 0 &&
                     json_array_extend(report->unchecked,
                                       json_object_get(probe->document, "unchecked")) == 0;
    probe_fini(probe);
    return is_merged;
}

static void ask_members(struct rk_diagnosis *report, const struct survey *survey)
{
    size_t count = json_array_size(survey->nodes);
    struct probe *probes = calloc(count + 1, sizeof(*probes));
    report->is_failed |= probes == NULL;
    if (probes == NULL) return;
    for (size_t i = 0; i < count; i++)
        prepare(&probes[i], http_of(survey, i), "/diagnosis?scope=node");
    prepare(&probes[count], chosen_http(survey), "/diagnosis?scope=cluster");
    probe_run(probes, count + 1, &survey->settings);
    if (!merge(report, &probes[count]))
        rk_diagnose_cluster(report, survey->cluster, serving_http(survey)->document);
    for (size_t i = 0; i < count; i++) {
        const json_t *health = http_of(survey, i)->document;
        if (merge(report, &probes[i])) continue;
        if (json_object_get(health, "node") != NULL)
            rk_diagnose_node(report, survey->cluster, health, (int64_t)time(NULL));
        else
            rk_diagnosis_skip(
                report, "node", "unavailable",
                "the links, files and certificates of node %s: it sent no report",
                document_text(json_array_get(survey->nodes, i), "name"));
    }
    free(probes);
}

void diagnosis_ask_nodes(struct diagnosis *diagnosis)
{
    const struct survey *survey = diagnosis->survey;
    const json_t *nodes = json_object_get(survey->cluster, "nodes");
    char why[STOP_WHY_SIZE];
    if (survey->cluster != NULL) ask_members(&diagnosis->report, survey);
    diagnosis_check_reachability(diagnosis);
    /* `cluster can-stop` also requires that this client finds the other nodes ready. */
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        if (!stop_is_safe(survey, node, true, why))
            rk_diagnose_stop_risk(&diagnosis->report, survey->cluster,
                                  document_text(node, "name"), why);
    }
    clean_report(&diagnosis->report);
}

static void serve_request(struct rk_scan *scan, rukun_client *client,
                          const struct rk_request *request)
{
    struct rk_reply reply = {0};
    struct rk_arena arena;
    struct rk_buf body;
    rukun_text *text = NULL;
    rukun_error err;
    rukun_error_init(&err);
    rk_arena_init(&arena);
    rk_buf_init(&body);
    rk_request_to_json(&body, request);
    rk_buf_append(&body, "", 1);
    enum rk_status status = RK_ENOMEM;
    if (!body.is_failed)
        status = (enum rk_status)rukun_call(&text, client, rk_op_info(request->op)->name,
                                            (const char *)body.data, &err);
    if (status == RK_OK)
        status = rk_reply_from_json(
            &reply, request->op, false,
            rk_slice_of(rukun_text_data(text), rukun_text_size(text)), &arena);
    reply.op = request->op;
    reply.status = status;
    (void)snprintf(reply.text, sizeof(reply.text), "%.200s", err.message);
    rk_scan_take(scan, &reply);
    rukun_text_free(text);
    rk_buf_fini(&body);
    rk_arena_fini(&arena);
}

static void scan_here(struct diagnosis *diagnosis, rukun_client *client)
{
    const struct rk_scan_options options = {.cluster = diagnosis->survey->cluster,
                                            .has_quorum = client != NULL,
                                            .is_full = true,
                                            .now_ms = spawn_now_ms()};
    struct rk_scan *scan = rk_scan_new(&diagnosis->report, &options);
    struct rk_request request;
    diagnosis->report.is_failed |= scan == NULL;
    while (scan != NULL && rk_scan_next(&request, scan, spawn_now_ms()))
        serve_request(scan, client, &request);
    rk_scan_free(scan);
}

void diagnosis_ask_data(struct diagnosis *diagnosis, struct cli *cli)
{
    struct probe probe;
    rukun_options options;
    rukun_options_init(&options);
    options.endpoints = cli->endpoints;
    options.cluster = cli->cluster;
    options.deadline_ms = RK_SCAN_REQUEST_MS;
    if (!diagnosis->is_serving ||
        rukun_client_open(&cli->client, &options, NULL) != RUKUN_OK)
        cli->client = NULL;
    prepare(&probe, serving_http(diagnosis->survey), "/diagnosis?scope=data&full=true");
    probe.work_s = (RK_SCAN_FULL_MS + RK_SCAN_REQUEST_MS) / 1000;
    probe_run(&probe, 1, &diagnosis->survey->settings);
    if (!merge(&diagnosis->report, &probe)) scan_here(diagnosis, cli->client);
    clean_report(&diagnosis->report);
}
