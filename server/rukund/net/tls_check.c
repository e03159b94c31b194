/* Tries a node's TLS files before it uses them.
 *
 * Files can parse and still cut a node off, and the open connections hide that until the
 * next restart. So the node verifies its own certificates as the other end would. */
#include "rukund/net/tls_internal.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

/* As the settings call them. */
static const char *const setting_names[RK_TLS_FILES] = {
    "tls-cert",      "tls-key",      "tls-ca",     "tls-crl",
    "tls-peer-cert", "tls-peer-key", "tls-peer-ca"};

enum rk_status rk_tls_blame(char error[RK_TLS_ERROR_MAX], const struct rk_tls_files *files,
                            enum rk_tls_file which, const char *why)
{
    const char *path = files->paths[which];
    if (which == RK_TLS_KEY || which == RK_TLS_PEER_KEY) path = rk_pem_shown_path(path);
    (void)snprintf(error, RK_TLS_ERROR_MAX, "%s: %.80s: %.150s", setting_names[which], path,
                   why);
    return RK_EINVAL;
}

/* Names of nodes are told apart by every byte, which those of hosts are not. */
bool rk_tls_has_name(X509 *cert, const char *node)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    size_t size = strlen(node);
    bool is_found = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names) && !is_found; i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type != GEN_DNS) continue;
        const ASN1_IA5STRING *text = name->d.dNSName;
        is_found = (size_t)ASN1_STRING_length(text) == size &&
                   memcmp(ASN1_STRING_get0_data(text), node, size) == 0;
    }
    GENERAL_NAMES_free(names);
    return is_found;
}

/* Clients have their own CAs, which the node need not know. */
static int accept_unknown_issuer(int is_ok, X509_STORE_CTX *store)
{
    switch (X509_STORE_CTX_get_error(store)) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN: return 1;
    default: return is_ok;
    }
}

/* Verifies the certificate of `own` with the CAs of `other`. purpose is "ssl_client" or
 * "ssl_server". Returns an X509_V code. */
static int verify_own(SSL_CTX *own, SSL_CTX *other, const char *purpose, bool is_peer)
{
    STACK_OF(X509) *chain = NULL;
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    int code = X509_V_ERR_OUT_OF_MEM;
    (void)SSL_CTX_get0_chain_certs(own, &chain);
    if (store != NULL &&
        X509_STORE_CTX_init(store, SSL_CTX_get_cert_store(other),
                            SSL_CTX_get0_certificate(own), chain) == 1 &&
        X509_STORE_CTX_set_default(store, purpose) == 1) {
        X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(store),
                                         SSL_CTX_get_security_level(other));
        if (!is_peer) { /* a client has no revocation lists */
            X509_STORE_CTX_set_verify_cb(store, accept_unknown_issuer);
            (void)X509_VERIFY_PARAM_clear_flags(X509_STORE_CTX_get0_param(store),
                                                X509_V_FLAG_CRL_CHECK);
        }
        bool is_valid = X509_verify_cert(store) == 1;
        code = X509_STORE_CTX_get_error(store);
        if (is_valid)
            code = X509_V_OK;
        else if (code == X509_V_OK)
            code = X509_V_ERR_UNSPECIFIED;
    }
    X509_STORE_CTX_free(store);
    return code;
}

static bool is_about_lists(int code)
{
    return code == X509_V_ERR_UNABLE_TO_GET_CRL || code == X509_V_ERR_CRL_HAS_EXPIRED ||
           code == X509_V_ERR_CRL_SIGNATURE_FAILURE;
}

static bool check_as_peer(SSL_CTX *const roles[RK_TLS_ROLES], const struct rk_tls *tls,
                          char error[RK_TLS_ERROR_MAX])
{
    SSL_CTX *accepting = roles[RK_TLS_TAKES_PEER], *dialing = roles[RK_TLS_CALLS_PEER];
    enum rk_tls_file file =
        rk_tls_file_for(&tls->files, true, RK_TLS_PEER_CERT, RK_TLS_CERT);
    char why[RK_PEM_WHY_MAX];
    int code = verify_own(accepting, dialing, "ssl_server", true);
    if (code == X509_V_OK) code = verify_own(dialing, accepting, "ssl_client", true);
    if (code != X509_V_OK)
        (void)snprintf(why, sizeof(why),
                       "other nodes would reject this node's certificate: %s",
                       code == X509_V_ERR_INVALID_PURPOSE
                           ? "its key usage must allow serverAuth and clientAuth"
                           : X509_verify_cert_error_string(code));
    else if (!rk_tls_has_name(SSL_CTX_get0_certificate(accepting), tls->node))
        (void)snprintf(why, sizeof(why),
                       "the certificate does not contain the node name %.64s as a DNS name",
                       tls->node);
    else
        return true;
    (void)rk_tls_blame(error, &tls->files, is_about_lists(code) ? RK_TLS_CRL : file, why);
    return false;
}

static bool check_as_client(SSL_CTX *own, const struct rk_tls *tls,
                            char error[RK_TLS_ERROR_MAX])
{
    char why[RK_PEM_WHY_MAX];
    int code = verify_own(own, own, "ssl_server", false);
    if (code == X509_V_OK) return true;
    (void)snprintf(why, sizeof(why), "clients would reject this node's certificate: %s",
                   code == X509_V_ERR_INVALID_PURPOSE
                       ? "its key usage must allow serverAuth"
                       : X509_verify_cert_error_string(code));
    (void)rk_tls_blame(error, &tls->files, RK_TLS_CERT, why);
    return false;
}

static STACK_OF(X509_OBJECT) * objects_new(const SSL_CTX *context)
{
    return rk_pem_objects_new(SSL_CTX_get_cert_store(context));
}

/* Without such a list, OpenSSL rejects every certificate of the CA. */
static bool has_current_list(const SSL_CTX *context, const X509 *ca)
{
    STACK_OF(X509_OBJECT) *all = objects_new(context);
    bool is_found = false;
    for (int i = 0; !is_found && i < sk_X509_OBJECT_num(all); i++) {
        X509_CRL *list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(all, i));
        const ASN1_TIME *end = list != NULL ? X509_CRL_get0_nextUpdate(list) : NULL;
        is_found =
            list != NULL &&
            X509_NAME_cmp(X509_CRL_get_issuer(list), X509_get_subject_name(ca)) == 0 &&
            (end == NULL || rk_pem_compare_to_now(end) > 0) &&
            X509_CRL_verify(list, X509_get0_pubkey(ca)) == 1;
    }
    rk_pem_objects_free(all);
    return is_found;
}

/* The lists also decide about certificates from other CAs than the node's own. */
static bool check_lists(const SSL_CTX *context, const SSL_CTX *previous,
                        const struct rk_tls *tls, char error[RK_TLS_ERROR_MAX])
{
    STACK_OF(X509_OBJECT) *all = objects_new(context);
    const char *why = all == NULL ? "out of memory" : NULL;
    for (int i = 0; why == NULL && i < sk_X509_OBJECT_num(all); i++) {
        const X509_CRL *list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(all, i));
        X509 *ca = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
        if (list != NULL && rk_pem_compare_to_now(X509_CRL_get0_lastUpdate(list)) >= 0)
            why = "a revocation list is not valid yet, and takes effect when it is; check "
                  "the clocks of this machine and of the issuer";
        else if (ca != NULL && previous != context && has_current_list(previous, ca) &&
                 !has_current_list(context, ca) &&
                 !rk_pem_is_revoked(SSL_CTX_get_cert_store(context), ca))
            why = "the revocation list of a trusted CA is missing or has expired, so all "
                  "certificates of that CA would be rejected";
    }
    rk_pem_objects_free(all);
    if (why != NULL) (void)rk_tls_blame(error, &tls->files, RK_TLS_CRL, why);
    return why == NULL;
}

bool rk_tls_check(SSL_CTX *const roles[RK_TLS_ROLES], const struct rk_tls *tls,
                  char error[RK_TLS_ERROR_MAX])
{
    enum { CLIENT = RK_TLS_TAKES_CLIENT, PEER = RK_TLS_TAKES_PEER };
    error[0] = '\0';
    bool is_usable = check_lists(roles[CLIENT], tls->roles[CLIENT], tls, error) &&
                     check_lists(roles[PEER], tls->roles[PEER], tls, error) &&
                     (tls->node == NULL || check_as_peer(roles, tls, error)) &&
                     check_as_client(roles[CLIENT], tls, error);
    ERR_clear_error();
    return is_usable;
}

bool rk_tls_is_own_revoked(SSL_CTX *const roles[RK_TLS_ROLES], const struct rk_tls *tls)
{
    enum { CLIENT = RK_TLS_TAKES_CLIENT, PEER = RK_TLS_TAKES_PEER };
    char ignored[RK_TLS_ERROR_MAX];
    bool is_revoked =
        check_lists(roles[CLIENT], tls->roles[CLIENT], tls, ignored) &&
        verify_own(roles[PEER], roles[PEER], "ssl_server", true) == X509_V_ERR_CERT_REVOKED;
    ERR_clear_error();
    return is_revoked;
}

static void note_begin(int64_t *next, const ASN1_TIME *begin)
{
    int64_t time_s = rk_pem_seconds(begin);
    if (time_s >= (int64_t)time(NULL) && time_s < *next) *next = time_s + 1;
}

int64_t rk_tls_next_begin(SSL_CTX *const roles[RK_TLS_ROLES])
{
    int64_t next = INT64_MAX;
    for (int role = 0; role < RK_TLS_ROLES; role++) {
        STACK_OF(X509_OBJECT) *all = objects_new(roles[role]);
        STACK_OF(X509) *chain = NULL;
        (void)SSL_CTX_get0_chain_certs(roles[role], &chain);
        note_begin(&next, X509_get0_notBefore(SSL_CTX_get0_certificate(roles[role])));
        for (int i = 0; i < sk_X509_num(chain); i++)
            note_begin(&next, X509_get0_notBefore(sk_X509_value(chain, i)));
        for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
            const X509_CRL *list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(all, i));
            const X509 *ca = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
            if (list != NULL) note_begin(&next, X509_CRL_get0_lastUpdate(list));
            if (ca != NULL) note_begin(&next, X509_get0_notBefore(ca));
        }
        rk_pem_objects_free(all);
    }
    return next;
}
