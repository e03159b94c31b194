/* probe.h - asks single nodes for a status document. Unlike librukun, a probe needs neither
 * a bootstrapped cluster nor a majority, and it reports why a node did not respond. */
#ifndef RUKUN_CLI_PROBE_H
#define RUKUN_CLI_PROBE_H

#include <jansson.h>

#include "cli/node/connection.h"
#include "diagnosis/document.h"

#define CLI_TOKEN_HINT " (set RUKUN_TOKEN to a valid token)"

enum { PROBE_TIMEOUT_S = 3 };

struct probe {
    char address[RK_ADDRESS_SIZE];
    const char *path; /* an HTTP GET; NULL: the RPC hello, which returns the cluster */
    int work_s;       /* how much longer than PROBE_TIMEOUT_S the node may take */
    bool is_due;      /* probe_run runs it, and clears this */
    /* The result is a document, a problem document, or the connection's failure. */
    json_t *document;
    json_t *problem;
    struct connection connection;
};

/* Runs the probes that are due, in parallel. Earlier results of these are replaced. */
void probe_run(struct probe *probes, size_t count,
               const struct connection_settings *settings);
void probe_fini(struct probe *probe);
/* Whether a process there responded, if only with an error or a failed TLS handshake. */
bool probe_has_response(const struct probe *probe);
/* Why there is no document. */
const char *probe_error(const struct probe *probe);

/* A suffix for a problem document's detail that names the variable to set; may be "". */
const char *problem_hint(const json_t *problem);
#endif
