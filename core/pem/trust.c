#include "pem/trust.h"

#include "base/alloc.h"
#include "pem/pem.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum file { CA, CERT, KEY, FILES };

struct rk_trust {
    char *paths[FILES]; /* NULL: none */
    struct rk_pem_seen seen[FILES];
    SSL_CTX *context;
    bool is_blind;
};

static void look(const struct rk_trust *trust, struct rk_pem_seen out[FILES])
{
    memset(out, 0, FILES * sizeof(*out));
    for (int i = 0; i < FILES; i++)
        if (trust->paths[i] != NULL) rk_pem_look(&out[i], trust->paths[i]);
}

static enum rk_status refuse(char why[RK_TRUST_WHY_MAX], enum file which, const char *path,
                             const char *reason)
{
    static const char *const names[FILES] = {"ca", "cert", "key"};
    (void)snprintf(why, RK_TRUST_WHY_MAX, "%s: %.80s: %.120s", names[which],
                   which == KEY ? rk_pem_shown_path(path) : path, reason);
    return RK_EINVAL;
}

/* A bundled OpenSSL, as in a wheel, knows only the paths of the distribution that built it.
 */
static bool use_system_cas(SSL_CTX *to)
{
    static const char *const bundles[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Alpine, Arch */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL */
        "/etc/pki/tls/certs/ca-bundle.crt",                  /* Amazon Linux */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/ssl/cert.pem",                                 /* Alpine, macOS */
    };
    bool has_own = getenv(X509_get_default_cert_file_env()) != NULL ||
                   getenv(X509_get_default_cert_dir_env()) != NULL ||
                   access(X509_get_default_cert_file(), F_OK) == 0 ||
                   access(X509_get_default_cert_dir(), F_OK) == 0;
    for (size_t i = 0; !has_own && i < sizeof(bundles) / sizeof(bundles[0]); i++)
        if (access(bundles[i], F_OK) == 0)
            return SSL_CTX_load_verify_locations(to, bundles[i], NULL) == 1;
    return SSL_CTX_set_default_verify_paths(to) == 1;
}

static enum rk_status load(SSL_CTX *to, const struct rk_trust *trust,
                           char why[RK_TRUST_WHY_MAX])
{
    char *const *paths = trust->paths;
    char reason[RK_PEM_WHY_MAX];
    const char *wrong;
    enum rk_status status = RK_OK;
    (void)SSL_CTX_set_min_proto_version(to, TLS1_2_VERSION);
    (void)SSL_CTX_set_options(to, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
    (void)SSL_CTX_set_mode(to, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_verify(to, trust->is_blind ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
    if (paths[CA] != NULL)
        status = rk_pem_use_ca(to, paths[CA], reason);
    else if (!trust->is_blind && !use_system_cas(to))
        return refuse(why, CA, "the system CA certificates", "cannot be read");
    if (status == RK_EINVAL) return refuse(why, CA, paths[CA], reason);
    if (status != RK_OK || paths[CERT] == NULL) return status;
    status = rk_pem_use_pair(to, paths[CERT], paths[KEY], &wrong, reason);
    if (status != RK_EINVAL) return status;
    return refuse(why, wrong == paths[CERT] ? CERT : KEY, wrong, reason);
}

enum rk_status rk_trust_refresh(struct rk_trust *trust, char why[RK_TRUST_WHY_MAX])
{
    struct rk_pem_seen now[FILES];
    look(trust, now);
    if (trust->context != NULL && memcmp(now, trust->seen, sizeof(now)) == 0) return RK_OK;
    memcpy(trust->seen, now, sizeof(now));
    ERR_clear_error();
    (void)snprintf(why, RK_TRUST_WHY_MAX, "out of memory");
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (context == NULL) return RK_ENOMEM;
    enum rk_status status = load(context, trust, why);
    SSL_CTX *old = status == RK_OK ? trust->context : context;
    if (status == RK_OK) trust->context = context;
    SSL_CTX_free(old);
    return status;
}

enum rk_status rk_trust_new(struct rk_trust **out, const struct rk_trust_options *options,
                            char why[RK_TRUST_WHY_MAX])
{
    const char *const typed[FILES] = {options->ca, options->cert, options->key};
    struct rk_trust *trust = rk_calloc(1, sizeof(*trust));
    enum rk_status status = trust != NULL ? RK_OK : RK_ENOMEM;
    (void)snprintf(why, RK_TRUST_WHY_MAX, "out of memory");
    for (int i = 0; i < FILES && status == RK_OK; i++) {
        if (typed[i] == NULL || typed[i][0] == '\0') continue;
        struct rk_slice path = rk_slice_trim(rk_slice_of_string(typed[i]));
        trust->paths[i] = rk_calloc(path.size + 1, 1);
        if (trust->paths[i] == NULL)
            status = RK_ENOMEM;
        else
            memcpy(trust->paths[i], path.data, path.size);
    }
    if (status == RK_OK && trust->paths[CERT] == NULL && trust->paths[KEY] != NULL) {
        (void)snprintf(why, RK_TRUST_WHY_MAX, "cert: required when key is set");
        status = RK_EINVAL;
    }
    if (status == RK_OK) {
        trust->is_blind = options->is_blind;
        status = rk_trust_refresh(trust, why);
    }
    if (status == RK_OK)
        *out = trust;
    else
        rk_trust_free(trust);
    return status;
}

void rk_trust_free(struct rk_trust *trust)
{
    if (trust == NULL) return;
    for (int i = 0; i < FILES; i++)
        rk_free(trust->paths[i]);
    SSL_CTX_free(trust->context);
    rk_free(trust);
}

/* Names are told to the other end, too, which may have a certificate for each. */
static bool expect(SSL *ssl, const char *host, bool is_blind)
{
    ASN1_OCTET_STRING *address = a2i_IPADDRESS(host);
    char name[256]; /* OpenSSL's macro takes no const */
    if (address != NULL) {
        ASN1_OCTET_STRING_free(address);
        return is_blind || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1;
    }
    ERR_clear_error(); /* of what it is not */
    int size = snprintf(name, sizeof(name), "%s", host);
    if (size < 0 || (size_t)size >= sizeof(name) ||
        SSL_set_tlsext_host_name(ssl, name) != 1)
        return false;
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return is_blind || X509_VERIFY_PARAM_set1_host(SSL_get0_param(ssl), host, 0) == 1;
}

SSL *rk_trust_begin(const struct rk_trust *trust, const char *host)
{
    SSL *ssl = SSL_new(trust->context);
    if (ssl == NULL) return NULL;
    if (expect(ssl, host, trust->is_blind)) {
        SSL_set_connect_state(ssl);
        return ssl;
    }
    SSL_free(ssl);
    return NULL;
}

bool rk_trust_is_rejection(int reason)
{
    return reason == SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED ||
           reason == SSL_R_TLSV1_ALERT_UNKNOWN_CA ||
           reason == SSL_R_TLSV1_ALERT_DECRYPT_ERROR ||
           (reason >= SSL_R_SSLV3_ALERT_BAD_CERTIFICATE &&
            reason <= SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN);
}
