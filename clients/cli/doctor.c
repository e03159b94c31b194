/* doctor.c - rukun doctor: reports what is wrong with the cluster, and what to do. */
#include "diagnosis.h"

#include <stdlib.h>
#include <time.h>

#include "base/secrets/stderr.h"
#include "cli/usage.h"
#include "cli/terminal/progress.h"
#include "cli/terminal/table.h"

enum { INDENT = 2 };

static void print_finding(const json_t *finding)
{
    int column = printf("%s: ", rk_finding_is_wrong(finding) ? "error" : "warning");
    table_wrap(stdout, document_text(finding, "what"), column, column);
    printf("%*s", INDENT, "");
    table_wrap(stdout, document_text(finding, "advice"), INDENT, INDENT);
    const char *command = document_text(finding, "command");
    if (command[0] != '\0') printf("%*s%s\n", 2 * INDENT, "", command);
}

static void print_json(const struct rk_diagnosis *report, json_t *usage)
{
    json_t *all = json_pack("{s:b,s:O,s:O}", "ok", rk_diagnosis_is_ok(report), "findings",
                            report->findings, "unchecked", report->unchecked);
    (void)json_object_update(all, usage);
    char *lines = json_dumps(all, JSON_INDENT(2));
    printf("%s\n", lines != NULL ? lines : "{}");
    free(lines);
    json_decref(all);
}

static void print_text(const struct cli *cli, const struct diagnosis *diagnosis,
                       const json_t *usage)
{
    const struct rk_diagnosis *report = &diagnosis->report;
    size_t nodes = json_array_size(json_object_get(diagnosis->survey->cluster, "nodes"));
    size_t skipped = json_array_size(report->unchecked);
    if (!cli->is_quiet) usage_print(usage);
    for (size_t i = 0; i < json_array_size(report->findings); i++)
        print_finding(json_array_get(report->findings, i));
    for (size_t i = 0; i < skipped; i++) {
        const json_t *entry = json_array_get(report->unchecked, i);
        /* Scripts treat any output of --quiet as news, and these two reasons are permanent.
         */
        if (cli->is_quiet && (document_is(entry, "reason", "forbidden") ||
                              document_is(entry, "reason", "unsupported")))
            continue;
        int column = printf("not checked: ");
        table_wrap(stdout, document_text(entry, "what"), column, INDENT);
    }
    if (rk_diagnosis_is_ok(report) && !cli->is_quiet)
        printf("Checked %zu node%s: no errors found.%s\n", nodes, nodes == 1 ? "" : "s",
               skipped > 0 ? " Some checks could not run." : "");
}

static bool lacks_only_tolerance(const struct rk_diagnosis *report)
{
    for (size_t i = 0; i < json_array_size(report->findings); i++) {
        const json_t *finding = json_array_get(report->findings, i);
        if (rk_finding_is_wrong(finding) && !document_is(finding, "check", "tolerance"))
            return false;
    }
    return !rk_diagnosis_is_ok(report);
}

static bool was_interrupted(const struct rk_diagnosis *report)
{
    for (size_t i = 0; i < json_array_size(report->unchecked); i++) {
        const json_t *entry = json_array_get(report->unchecked, i);
        if (document_is(entry, "reason", "unavailable") &&
            !document_is(entry, "check", "node"))
            return rk_diagnosis_is_ok(report);
    }
    return false;
}

/* Nodes need a moment to confirm a new leader, and to notice why requests time out. An
 * inconclusive diagnosis is therefore repeated once. */
static bool diagnose(struct diagnosis *out, struct cli *cli, rukun_error *err)
{
    for (bool is_last = false;; is_last = true) {
        if (!diagnosis_init(out, cli, err)) return false;
        diagnosis_ask_nodes(out);
        if (is_last || !lacks_only_tolerance(&out->report)) {
            if (out->survey->cluster != NULL) diagnosis_ask_data(out, cli);
            if (is_last || !was_interrupted(&out->report)) return true;
        }
        rukun_client_close(cli->client);
        cli->client = NULL;
        diagnosis_fini(out);
        (void)nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
    }
}

int cli_doctor(struct cli *cli)
{
    struct diagnosis diagnosis;
    rukun_error err;
    progress_begin("checking the nodes");
    bool is_done = diagnose(&diagnosis, cli, &err);
    json_t *usage = is_done ? usage_collect(diagnosis.survey, cli) : NULL;
    progress_end();
    if (!is_done) return cli_fail(&err);
    if (cli->is_json)
        print_json(&diagnosis.report, usage);
    else
        print_text(cli, &diagnosis, usage);
    json_decref(usage);
    int code = rk_diagnosis_is_ok(&diagnosis.report) ? EXIT_DONE : EXIT_ERROR;
    if (diagnosis.report.is_failed)
        fprintf(rk_stderr(), "rukun: out of memory; the report is incomplete\n");
    if (!diagnosis.is_reached) {
        fprintf(rk_stderr(),
                "rukun: no node is reachable; start one, or correct --endpoints or "
                "RUKUN_ENDPOINTS\n");
        code = EXIT_UNAVAILABLE;
    }
    diagnosis_fini(&diagnosis);
    return code;
}
