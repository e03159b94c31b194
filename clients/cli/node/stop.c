#include "cli/node/stop.h"

#include <stdio.h>
#include <string.h>

enum { LAG_MAX = 1024 }; /* entries; used if the cluster reports only the lag */

static bool is_voter(const json_t *node)
{
    return strcmp(document_text(node, "role"), "voter") == 0;
}

/* Why the voter does not count, or NULL. */
static const char *fault_of(const struct survey *survey, const json_t *node,
                            bool trusts_cluster)
{
    const json_t *health =
        survey_probe(survey, document_text(node, "name"), SURVEY_HTTP)->document;
    if (!document_is_true(node, "up")) return "is down or partitioned";
    if (document_is_true(node, "damaged")) return "has corrupt data";
    if (json_object_get(node, "health") == NULL &&
        document_number(node, "behind") > LAG_MAX)
        return "is not up to date";
    if (health == NULL) return trusts_cluster ? NULL : "does not respond on its HTTP port";
    return strcmp(document_text(health, "status"), "ok") == 0 ? NULL : "is not ready";
}

bool stop_is_safe(const struct survey *survey, const json_t *node, bool trusts_cluster,
                  char why[STOP_WHY_SIZE])
{
    char cause[STOP_WHY_SIZE / 2] = "add a voter first";
    bool has_verdict = json_object_get(node, "can_stop") != NULL;
    size_t i, voters = 0, ready = 0;
    json_t *other;
    if (has_verdict && !document_is_true(node, "can_stop")) {
        (void)snprintf(why, STOP_WHY_SIZE, "%s", document_text(node, "stop_risk"));
        return false;
    }
    if (!document_is_true(node, "up") ||
        strcmp(document_text(node, "role"), "learner") == 0)
        return true;
    json_array_foreach(json_object_get(survey->cluster, "nodes"), i, other)
    {
        /* Without a verdict, a node that joins or leaves may have a vote in some group. */
        if (strcmp(document_text(other, "role"), "learner") == 0 ||
            (has_verdict && !is_voter(other)))
            continue;
        voters++;
        if (other == node) continue;
        const char *fault = is_voter(other) ? fault_of(survey, other, trusts_cluster)
                                            : "is joining or leaving";
        if (fault == NULL)
            ready++;
        else
            (void)snprintf(cause, sizeof(cause), "node %s %s; run rukun doctor",
                           document_text(other, "name"), fault);
    }
    if (ready > voters / 2 || (has_verdict && !is_voter(node))) return true;
    (void)snprintf(why, STOP_WHY_SIZE,
                   "the remaining voters would not form a majority (%zu of %zu): %s", ready,
                   voters, cause);
    return false;
}

bool stop_is_never_safe(const struct survey *survey)
{
    size_t i, voters = 0;
    json_t *node;
    json_array_foreach(json_object_get(survey->cluster, "nodes"), i, node)
    {
        if (strcmp(document_text(node, "role"), "learner") == 0) continue;
        if (!is_voter(node) || fault_of(survey, node, true) != NULL) return false;
        voters++;
    }
    return voters < 3;
}
