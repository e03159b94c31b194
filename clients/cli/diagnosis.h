/* diagnosis.h - collects the nodes' diagnoses, for rukun doctor and rukun top. */
#ifndef RUKUN_CLI_DIAGNOSIS_H
#define RUKUN_CLI_DIAGNOSIS_H

#include "cli.h"
#include "cli/node/survey.h"
#include "diagnosis/diagnosis.h"

struct diagnosis {
    struct survey *survey;
    struct rk_diagnosis report; /* its texts are safe to print */
    /* No endpoint is usable, and this one fails for a TLS setting. */
    const struct probe *misconfigured;
    bool is_reached; /* something responded at an endpoint */
    bool is_serving; /* requests can succeed, perhaps after an election */
};

/* Surveys the nodes. False: a setting or the token is invalid, as err says, and there is
 * nothing to free. */
bool diagnosis_init(struct diagnosis *out, const struct cli *cli, rukun_error *err);
void diagnosis_fini(struct diagnosis *diagnosis);
/* Adds the scopes "node" and "cluster", and what this client has observed. */
void diagnosis_ask_nodes(struct diagnosis *diagnosis);
/* Adds the scope "data". It opens the client if the cluster serves requests. */
void diagnosis_ask_data(struct diagnosis *diagnosis, struct cli *cli);

/* reachability.c: adds what only this client can know, and removes the findings of the
 * nodes that it states more precisely. */
void diagnosis_check_reachability(struct diagnosis *diagnosis);
#endif
