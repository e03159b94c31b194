/* Findings about certificates that have expired, expire soon, or are not valid yet. */
#include "diagnosis.h"

#include <openssl/x509v3.h>
#include <stdlib.h>
#include <time.h>

#include "base/alloc.h"
#include "pem/pem.h"

enum { WARN_SECONDS = 14 * 86400, SUBJECT_SIZE = 400 };

static const char renew_advice[] =
    "Replace the file; no restart is needed. See rukun certs renew.";
static const char ca_advice[] = "Issue a new CA and new certificates. See rukun certs "
                                "rotate and docs/operations/tls.md.";

/* A short-lived certificate is always near its expiry. That is wrong only in the last fifth
 * of its lifetime, which is also when the node starts to warn. */
static void check_lifetime(struct diagnosis *diagnosis, const char *node,
                           const char *subject, const struct connection_certificate *cert,
                           const char *advice)
{
    int64_t now = (int64_t)time(NULL), left = cert->end - now;
    bool is_early = now < cert->begin;
    time_t moment = (time_t)(is_early ? cert->begin : cert->end);
    struct tm parts;
    char date[40] = "";
    if (left > WARN_SECONDS && !is_early) return;
    if (gmtime_r(&moment, &parts) != NULL)
        (void)strftime(date, sizeof(date), "%Y-%m-%d %H:%M UTC", &parts);
    if (is_early)
        diagnosis_add(diagnosis, FINDING_WRONG, node,
                      "Check the clocks of this machine and of the issuer.",
                      "%s is not valid before %s", subject, date);
    else
        diagnosis_add(diagnosis,
                      left <= (cert->end - cert->begin) / 5 ? FINDING_WRONG : FINDING_NOTE,
                      node, advice, "%s %s on %s", subject,
                      left > 0 ? "expires soon," : "expired", date);
}

static void check_ca(struct diagnosis *diagnosis, const struct connection_certificate *cert)
{
    char subject[SUBJECT_SIZE];
    (void)snprintf(subject, sizeof(subject), "the CA certificate \"%s\"", cert->name);
    check_lifetime(diagnosis, NULL, subject, cert, ca_advice);
}

/* node: NULL for an endpoint whose node is unknown. */
static void check_chain(struct diagnosis *diagnosis, const char *node,
                        const struct probe *probe)
{
    const struct connection *connection = &probe->connection;
    char subject[SUBJECT_SIZE];
    if (connection->chain_count == 0) return;
    (void)snprintf(subject, sizeof(subject), "the certificate of %s %.300s",
                   node != NULL ? "node" : "the node at",
                   node != NULL ? node : probe->address);
    check_lifetime(diagnosis, node, subject, &connection->chain[0], renew_advice);
    for (int i = 1; i < connection->chain_count; i++)
        check_ca(diagnosis, &connection->chain[i]);
}

/* A handshake does not show the node's peer certificate, its own CA file or its CRL. */
static void check_files(struct diagnosis *diagnosis, const char *node,
                        const struct probe *health)
{
    const json_t *expiry = json_object_get(health->document, "tls_expiry");
    const struct connection_certificate cert = {
        .begin = (int64_t)document_number(expiry, "not_before"),
        .end = (int64_t)document_number(expiry, "not_after")};
    char subject[SUBJECT_SIZE];
    if (expiry == NULL) return;
    for (int i = 0; i < health->connection.chain_count; i++)
        if (health->connection.chain[i].end == cert.end) return;
    (void)snprintf(subject, sizeof(subject), "a certificate or CRL in %.250s on node %.64s",
                   document_text(expiry, "file"), node);
    check_lifetime(diagnosis, node, subject, &cert, renew_advice);
}

static void check_client(struct diagnosis *diagnosis)
{
    const char *typed = getenv("RUKUN_CERT");
    char why[RK_PEM_WHY_MAX], subject[SUBJECT_SIZE];
    struct rk_pem pem = {0};
    if (typed == NULL || typed[0] == '\0') return;
    char *path = rk_pem_path(typed, getenv("HOME"));
    bool is_read = path != NULL && rk_pem_read(&pem, path, why) == RK_OK;
    for (int i = 0; is_read && i < sk_X509_num(pem.certs); i++) {
        struct connection_certificate cert;
        connection_describe(&cert, sk_X509_value(pem.certs, i));
        (void)snprintf(subject, sizeof(subject), "the client certificate %.300s", path);
        if (X509_check_ca(sk_X509_value(pem.certs, i)) != 0)
            check_ca(diagnosis, &cert);
        else
            check_lifetime(diagnosis, NULL, subject, &cert, renew_advice);
    }
    rk_pem_fini(&pem);
    rk_free(path);
}

void diagnosis_check_certificates(struct diagnosis *diagnosis)
{
    const struct survey *survey = diagnosis->survey;
    for (size_t i = 0; i < json_array_size(survey->nodes); i++) {
        const char *name = document_text(json_array_get(survey->nodes, i), "name");
        check_chain(diagnosis, name, survey_probe(survey, name, SURVEY_RPC));
        check_files(diagnosis, name, survey_probe(survey, name, SURVEY_HTTP));
        check_chain(diagnosis, name, survey_probe(survey, name, SURVEY_HTTP));
    }
    for (size_t i = 0; survey->cluster == NULL && i < survey->endpoint_count; i++)
        check_chain(diagnosis, NULL, &survey->endpoints[i]);
    if (survey->settings.trust != NULL) check_client(diagnosis);
}
