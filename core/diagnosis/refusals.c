/* Findings about the clients that a node keeps rejecting. */
#include "diagnosis/diagnosis.h"
#include "diagnosis/document.h"

static const struct {
    const char *member, *reason, *what, *advice;
} reasons[] = {
    {"refused_connections", "connection_limit", "connections at a limit",
     "Look for an application that leaks clients. Raise --max-connections, "
     "--max-unauthenticated-connections, the token's limit, or the node's memory or "
     "open files."},
    {"refused_logins", "invalid_token", "logins with an expired, revoked or unknown token",
     "Compare rukun token list with the clients' tokens, and give them current ones."},
    {"refused_publishes", "topic_full",
     "publishes to a full topic, or over a token's limit",
     "Find the topic with rukun queue top. Add consumers, or raise its messages_max or "
     "bytes_max."},
};

void rk_diagnose_refusals(struct rk_diagnosis *diagnosis, const json_t *health)
{
    const char *node = document_text(health, "node");
    for (size_t i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++) {
        double count = document_number(health, reasons[i].member);
        if (count == 0) continue;
        json_t *finding = rk_diagnosis_add(
            diagnosis, "refusals", RK_FINDING_NOTE, node, reasons[i].advice,
            "node %s keeps rejecting %s: %.0f in the last minute", node, reasons[i].what,
            count);
        rk_finding_set(diagnosis, finding, "reason", rk_slice_of_string(reasons[i].reason));
    }
}
