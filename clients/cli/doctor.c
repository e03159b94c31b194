/* doctor.c - rukun doctor: reports what is wrong with the cluster, and what to do. */
#include "diagnosis.h"

#include <stdlib.h>

#include "base/secrets/stderr.h"
#include "cli/terminal/progress.h"
#include "cli/terminal/table.h"

enum { INDENT = 2 };

static void print_finding(const json_t *finding)
{
    int column = printf("%s: ", diagnosis_is_wrong(finding) ? "error" : "warning");
    table_wrap(stdout, document_text(finding, "what"), column, column);
    printf("%*s", INDENT, "");
    table_wrap(stdout, document_text(finding, "advice"), INDENT, INDENT);
    const char *command = document_text(finding, "command");
    if (command[0] != '\0') printf("%*s%s\n", 2 * INDENT, "", command);
}

/* Whether nothing is wrong. */
static bool report(const struct cli *cli, const struct diagnosis *diagnosis,
                   json_t *backlog)
{
    size_t i, wrong = 0;
    size_t nodes = json_array_size(json_object_get(diagnosis->survey->cluster, "nodes"));
    json_t *finding, *backup = diagnosis_last_backup(diagnosis);
    if (backlog != NULL && !cli->is_json && !cli->is_quiet)
        diagnosis_print_backlog(backlog);
    if (!cli->is_json && !cli->is_quiet) diagnosis_print_memory(diagnosis);
    if (backup != NULL && !cli->is_json && !cli->is_quiet)
        diagnosis_print_last_backup(backup);
    json_array_foreach(diagnosis->findings, i, finding)
    {
        wrong += diagnosis_is_wrong(finding);
        if (!cli->is_json) print_finding(finding);
    }
    if (cli->is_json) {
        json_t *all = json_pack("{s:b,s:O,s:O*,s:O*,s:O*}", "ok", wrong == 0, "findings",
                                diagnosis->findings, "backlog", backlog, "memory",
                                diagnosis->memory, "last_backup", backup);
        char *lines = json_dumps(all, JSON_INDENT(2));
        printf("%s\n", lines != NULL ? lines : "{}");
        free(lines);
        json_decref(all);
    } else if (wrong == 0 && !cli->is_quiet) {
        printf("Checked %zu node%s: no errors found.\n", nodes, nodes == 1 ? "" : "s");
    }
    json_decref(backup);
    return wrong == 0;
}

int cli_doctor(struct cli *cli)
{
    struct diagnosis diagnosis;
    rukun_error err;
    progress_begin("checking the nodes");
    bool is_done = diagnosis_init(&diagnosis, cli, &err);
    if (is_done) diagnosis_check_jobs(&diagnosis, cli);
    json_t *backlog = is_done ? diagnosis_backlog(&diagnosis, cli) : NULL;
    progress_end();
    if (!is_done) return cli_fail(&err);
    int code = report(cli, &diagnosis, backlog) ? EXIT_DONE : EXIT_ERROR;
    json_decref(backlog);
    if (!diagnosis.is_reached) {
        fprintf(rk_stderr(),
                "rukun: no node is reachable; start one, or correct --endpoints or "
                "RUKUN_ENDPOINTS\n");
        code = EXIT_UNAVAILABLE;
    }
    diagnosis_fini(&diagnosis);
    return code;
}
