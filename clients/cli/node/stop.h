/* stop.h - decides from a survey whether a node can be stopped without losing the majority.
 *
 * The cluster's own verdict can be a second or two old. The other
 * voters must therefore also have responded to the survey as ready. */
#ifndef RUKUN_CLI_STOP_H
#define RUKUN_CLI_STOP_H

#include "cli/node/survey.h"

enum { STOP_WHY_SIZE = 400 };

/* node: an entry of the "nodes" of survey->cluster. trusts_cluster: a voter that this
 * machine cannot reach counts if the cluster reports it as up. If the result is false,
 * `why` receives the reason and a remedy. */
bool stop_is_safe(const struct survey *survey, const json_t *node, bool trusts_cluster,
                  char why[STOP_WHY_SIZE]);
/* Whether the cluster has one or two voters, all healthy, and no node joins or leaves.
 * Waiting then cannot make it safe to stop a voter. */
bool stop_is_never_safe(const struct survey *survey);
#endif
