/* diagnosis.h - the rules that turn a node's documents into findings.
 *
 * docs/reference/diagnosis.md specifies the result. `cluster` is a document of GET /cluster
 * and `health` one of GET /health, from any release. scan.h has the rules about data. */
#ifndef RK_DIAGNOSIS_DIAGNOSIS_H
#define RK_DIAGNOSIS_DIAGNOSIS_H

#include "base/bytes.h"
#include "diagnosis/document.h"

enum { RK_FINDING_TEXT_SIZE = 2048, RK_FIGURE_TEXT_SIZE = 16 };

/* Certificates and tokens are reported from this long before they expire. */
enum { RK_EXPIRY_WARNING_S = 14 * 86400 };

enum rk_finding_level { RK_FINDING_NOTE, RK_FINDING_WRONG /* somebody has to act */ };

struct rk_diagnosis {
    json_t *findings;  /* [{level, node, what, advice, check}] */
    json_t *unchecked; /* [{check, reason, what}] */
    bool is_failed;    /* memory ran out, so the lists must not be reported */
};

void rk_diagnosis_init(struct rk_diagnosis *out);
void rk_diagnosis_fini(struct rk_diagnosis *diagnosis); /* a zeroed one is fine */
/* Returns the borrowed finding, or NULL without memory. node may be NULL. */
__attribute__((format(printf, 6, 7))) json_t *
rk_diagnosis_add(struct rk_diagnosis *diagnosis, const char *check,
                 enum rk_finding_level level, const char *node, const char *advice,
                 const char *format, ...);
/* Adds a text member to a finding, which may be NULL. */
void rk_finding_set(struct rk_diagnosis *diagnosis, json_t *finding, const char *key,
                    struct rk_slice text);
/* Records that a check did not run, or not completely. A repetition is dropped. */
__attribute__((format(printf, 4, 5))) void rk_diagnosis_skip(struct rk_diagnosis *diagnosis,
                                                             const char *check,
                                                             const char *reason,
                                                             const char *format, ...);
bool rk_finding_is_wrong(const json_t *finding);
bool rk_diagnosis_is_ok(const struct rk_diagnosis *diagnosis); /* nothing is wrong */

/* "1.5 MiB" and "2.0 h". Both return out. */
const char *rk_bytes_text(char out[RK_FIGURE_TEXT_SIZE], double size);
const char *rk_span_text(char out[RK_FIGURE_TEXT_SIZE], double ms);

/* The scope "node": what only the node of `health` knows. now_s is Unix time. */
void rk_diagnose_node(struct rk_diagnosis *diagnosis, const json_t *cluster,
                      const json_t *health, int64_t now_s);
void rk_diagnose_refusals(struct rk_diagnosis *diagnosis,
                          const json_t *health); /* a part of it */
/* The scope "cluster": the members and the groups. health may be NULL. */
void rk_diagnose_cluster(struct rk_diagnosis *diagnosis, const json_t *cluster,
                         const json_t *health);
bool rk_diagnosis_has_majority(const json_t *cluster, const json_t *health);
/* Reports that stopping the node would end the majority, unless an error explains that. */
void rk_diagnose_stop_risk(struct rk_diagnosis *diagnosis, const json_t *cluster,
                           const char *node, const char *why);

struct rk_lifetime {
    const char *subject;
    const char *node; /* or NULL */
    bool is_ca;
    int64_t begin_s, end_s;
};
/* Reports a certificate that has expired, expires soon, or is not valid yet. */
void rk_diagnose_lifetime(struct rk_diagnosis *diagnosis, struct rk_lifetime cert,
                          int64_t now_s);
#endif
