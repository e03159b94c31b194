/* diagnosis.h - turns a survey into findings, for rukun doctor and rukun top. */
#ifndef RUKUN_CLI_DIAGNOSIS_H
#define RUKUN_CLI_DIAGNOSIS_H

#include "cli.h"
#include "cli/node/survey.h"

struct diagnosis {
    struct survey *survey;
    json_t *findings; /* [{level, node, what, advice}] */
    json_t *memory;   /* of quota.list; NULL: it is not known */
    bool is_reached;  /* something responded at an endpoint */
    const struct probe
        *misconfigured; /* no endpoint is usable, and this one fails for a TLS setting */
    bool is_serving;    /* requests can succeed, perhaps after an election */
};

/* False: a setting or the token is invalid, as err says, and there is nothing to free. */
bool diagnosis_init(struct diagnosis *out, const struct cli *cli, rukun_error *err);
void diagnosis_fini(struct diagnosis *diagnosis);
bool diagnosis_is_wrong(const json_t *finding);
/* Masks secrets and unprintable bytes in text from the network or from a certificate. */
void diagnosis_clean(char *text);

/* For the files that add findings. A repeated finding is dropped. node may be NULL. */
enum finding_level { FINDING_NOTE, FINDING_WRONG /* somebody has to act */ };
__attribute__((format(printf, 5, 6))) void
diagnosis_add(struct diagnosis *diagnosis, enum finding_level level, const char *node,
              const char *advice, const char *format, ...);
/* diagnosis_node.c: one entry of the cluster's "nodes". */
void diagnosis_check_node(struct diagnosis *diagnosis, const json_t *node);
/* What to do about a probe without a document. */
const char *diagnosis_advice(const struct probe *probe);
/* diagnosis_tls.c: expiry of the certificates of the nodes, the CAs and this client. */
void diagnosis_check_certificates(struct diagnosis *diagnosis);
/* jobs/diagnosis_jobs.c: outboxes and quotas. It opens the client. */
void diagnosis_check_jobs(struct diagnosis *diagnosis, struct cli *cli);
/* The page of a list that follows `previous`, which may be NULL. NULL: there is none. */
json_t *diagnosis_next_page(const struct cli *cli, const char *operation,
                            const json_t *previous);
/* jobs/diagnosis_stuck.c: backlogs without consumers, blocked schedules and lock waits. */
void diagnosis_check_stuck(struct diagnosis *diagnosis, const struct cli *cli);
/* Prints the largest holders of memory, unless all hold little. */
void diagnosis_print_memory(const struct diagnosis *diagnosis);
/* jobs/diagnosis_backlog.c: the segment files of a node, and the space left for more. */
void diagnosis_check_backlog(struct diagnosis *diagnosis, const json_t *node);
/* {nodes, topics}: the bytes in memory and on disk of each node and of the largest topics,
 * if the token may search all. NULL if no message is on disk. Call diagnosis_check_jobs
 * first.
 */
json_t *diagnosis_backlog(const struct diagnosis *diagnosis, const struct cli *cli);
void diagnosis_print_backlog(const json_t *backlog);
/* jobs/diagnosis_times.c: calendar time, and the age of the last backup. */
void diagnosis_check_times(struct diagnosis *diagnosis);
/* {at, age_ms}, or NULL if no backup is recorded. */
json_t *diagnosis_last_backup(const struct diagnosis *diagnosis);
void diagnosis_print_last_backup(const json_t *backup);
#endif
