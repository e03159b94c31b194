#include "rukund/net/tls_internal.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

enum { REVIEW_COUNT = 32 }; /* certificates looked at together: some milliseconds */

enum { RETRY_SECONDS = 60 }; /* for files that were rejected, as for lack of memory */

/* --- files ---------------------------------------------------------------------------- */

static void look(struct rk_pem_seen out[RK_TLS_FILES], const struct rk_tls_files *files)
{
    for (int i = 0; i < RK_TLS_FILES; i++)
        rk_pem_look(&out[i], files->paths[i]);
}

static enum rk_status load_trust(SSL_CTX *to, const struct rk_tls_files *files,
                                 bool is_peer, char error[RK_TLS_ERROR_MAX])
{
    char why[RK_PEM_WHY_MAX];
    enum rk_tls_file ca = rk_tls_file_for(files, is_peer, RK_TLS_PEER_CA, RK_TLS_CA);
    if (files->paths[ca][0] == '\0') return RK_OK;
    enum rk_status status = rk_pem_use_ca(to, files->paths[ca], why);
    if (status == RK_EINVAL) return rk_tls_blame(error, files, ca, why);
    if (status != RK_OK || files->paths[RK_TLS_CRL][0] == '\0') return status;
    status = rk_pem_use_lists(to, files->paths[RK_TLS_CRL], why);
    return status == RK_EINVAL ? rk_tls_blame(error, files, RK_TLS_CRL, why) : status;
}

static enum rk_status load_own(SSL_CTX *to, const struct rk_tls_files *files, bool is_peer,
                               char error[RK_TLS_ERROR_MAX])
{
    char why[RK_PEM_WHY_MAX];
    const char *wrong;
    enum rk_tls_file cert = rk_tls_file_for(files, is_peer, RK_TLS_PEER_CERT, RK_TLS_CERT);
    enum rk_tls_file key = cert == RK_TLS_PEER_CERT ? RK_TLS_PEER_KEY : RK_TLS_KEY;
    enum rk_status status =
        rk_pem_use_pair(to, files->paths[cert], files->paths[key], &wrong, why);
    if (status != RK_EINVAL) return status;
    return rk_tls_blame(error, files, wrong == files->paths[cert] ? cert : key, why);
}

static enum rk_status copy_own(SSL_CTX *to, SSL_CTX *from)
{
    STACK_OF(X509) *chain = NULL;
    (void)SSL_CTX_get0_chain_certs(from, &chain);
    return SSL_CTX_use_cert_and_key(to, SSL_CTX_get0_certificate(from),
                                    SSL_CTX_get0_privatekey(from), chain, 1) == 1
               ? RK_OK
               : RK_ENOMEM;
}

/* --- whom to trust -------------------------------------------------------------------- */

/* Between nodes more is asked than that an authority has signed: a client's certificate
 * makes no node, and one of another node not this one. */
static int verify(X509_STORE_CTX *store, void *context)
{
    (void)context;
    if (X509_verify_cert(store) != 1) return 0;
    const SSL *ssl =
        X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    const struct rk_tls_link *link = ssl != NULL ? SSL_get_app_data(ssl) : NULL;
    X509 *cert = X509_STORE_CTX_get0_cert(store);
    int error = X509_V_OK;
    if (link == NULL || X509_check_purpose(cert, X509_PURPOSE_SSL_SERVER, 0) != 1)
        error = X509_V_ERR_INVALID_PURPOSE;
    else if (link->node != NULL && !rk_tls_has_name(cert, link->node))
        error = X509_V_ERR_HOSTNAME_MISMATCH;
    if (error != X509_V_OK) X509_STORE_CTX_set_error(store, error);
    return error == X509_V_OK;
}

/* OpenSSL verifies no certificate when it resumes a session. A ticket therefore carries the
 * time until which a full handshake would succeed too. */
static int on_ticket_issued(SSL *ssl, void *context)
{
    const struct rk_tls_link *link = SSL_get_app_data(ssl);
    const STACK_OF(X509) *chain = SSL_get0_verified_chain(ssl);
    int64_t until = link->tls->life.end;
    (void)context;
    if (SSL_session_reused(ssl)) return 1; /* the session keeps its time */
    for (int i = 0; i < sk_X509_num(chain); i++) {
        int64_t end = rk_pem_seconds(X509_get0_notAfter(sk_X509_value(chain, i)));
        if (end < until) until = end;
    }
    /* A ticket cannot hold intermediate certificates, which rk_tls_review would need. */
    if (sk_X509_num(chain) > 2) until = 0;
    return SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), &until, sizeof(until));
}

static SSL_TICKET_RETURN on_ticket_offered(SSL *ssl, SSL_SESSION *session,
                                           const unsigned char *key, size_t key_size,
                                           SSL_TICKET_STATUS status, void *context)
{
    void *data = NULL;
    size_t size = 0;
    int64_t until = 0;
    (void)ssl;
    (void)key;
    (void)key_size;
    (void)context;
    if ((status == SSL_TICKET_SUCCESS || status == SSL_TICKET_SUCCESS_RENEW) &&
        SSL_SESSION_get0_ticket_appdata(session, &data, &size) == 1 &&
        size == sizeof(until))
        memcpy(&until, data, size);
    if ((int64_t)time(NULL) >= until) return SSL_TICKET_RETURN_IGNORE_RENEW;
    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE
                                        : SSL_TICKET_RETURN_USE_RENEW;
}

/* If `own` is not NULL, the certificate and key come from it instead of the files. */
static enum rk_status role_new(SSL_CTX **out, enum rk_tls_role role,
                               const struct rk_tls_files *files, SSL_CTX *own,
                               char error[RK_TLS_ERROR_MAX])
{
    static const unsigned char context[] = "rukun";
    bool calls = role == RK_TLS_CALLS_PEER, is_peer = role != RK_TLS_TAKES_CLIENT;
    bool has_ca = files->paths[RK_TLS_CA][0] != '\0';
    SSL_CTX *to = SSL_CTX_new(calls ? TLS_client_method() : TLS_server_method());
    if (to == NULL) return RK_ENOMEM;
    *out = to;
    (void)SSL_CTX_set_min_proto_version(to, TLS1_2_VERSION);
    (void)SSL_CTX_set_mode(to, SSL_MODE_ENABLE_PARTIAL_WRITE |
                                   SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                   SSL_MODE_RELEASE_BUFFERS);
    (void)SSL_CTX_set_options(to, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                      SSL_OP_CIPHER_SERVER_PREFERENCE |
                                      SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_read_ahead(to, 1);
    /* Tickets are good for clients that come back, until the files change. */
    (void)SSL_CTX_set_session_cache_mode(to, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_num_tickets(to, is_peer ? 0 : 1);
    if (is_peer)
        (void)SSL_CTX_set_options(to, SSL_OP_NO_TICKET);
    else
        (void)SSL_CTX_set_session_ticket_cb(to, on_ticket_issued, on_ticket_offered, NULL);
    (void)SSL_CTX_set_session_id_context(to, context, sizeof(context) - 1);
    int asked = is_peer || has_ca ? SSL_VERIFY_PEER : SSL_VERIFY_NONE;
    if (is_peer || files->is_client_named) asked |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    SSL_CTX_set_verify(to, asked, NULL);
    if (is_peer) SSL_CTX_set_cert_verify_callback(to, verify, NULL);
    enum rk_status status =
        own != NULL ? copy_own(to, own) : load_own(to, files, is_peer, error);
    return status == RK_OK ? load_trust(to, files, is_peer, error) : status;
}

static void note_life(struct rk_tls_life *life, const char *file, const ASN1_TIME *begin,
                      const ASN1_TIME *end)
{
    int64_t at = rk_pem_seconds(end);
    if (at < life->end) *life = (struct rk_tls_life){rk_pem_seconds(begin), at, file};
}

/* The node's own certificate, and the CAs from there up to the first trusted one. */
static void note_chain(struct rk_tls_life *life, SSL_CTX *of, const char *cert_file,
                       const char *ca_file)
{
    X509 *own = SSL_CTX_get0_certificate(of);
    STACK_OF(X509) *sent = NULL;
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    note_life(life, cert_file, X509_get0_notBefore(own), X509_get0_notAfter(own));
    (void)SSL_CTX_get0_chain_certs(of, &sent);
    if (store != NULL &&
        X509_STORE_CTX_init(store, SSL_CTX_get_cert_store(of), own, sent) == 1) {
        (void)X509_verify_cert(store); /* it builds the chain even if that is not valid */
        const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(store);
        for (int i = 1; i < sk_X509_num(chain); i++) {
            const X509 *ca = sk_X509_value(chain, i);
            note_life(life,
                      i < X509_STORE_CTX_get_num_untrusted(store) ? cert_file : ca_file,
                      X509_get0_notBefore(ca), X509_get0_notAfter(ca));
        }
    }
    X509_STORE_CTX_free(store);
    ERR_clear_error();
}

/* Whether the CA file has the list's issuer only as an expired or revoked CA. */
static bool is_of_retired_ca(X509_STORE *store, const STACK_OF(X509_OBJECT) * all,
                             const X509_CRL *list)
{
    bool is_retired = false;
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        X509 *ca = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
        if (ca == NULL ||
            X509_NAME_cmp(X509_get_subject_name(ca), X509_CRL_get_issuer(list)) != 0)
            continue;
        if (rk_pem_compare_to_now(X509_get0_notAfter(ca)) > 0 &&
            !rk_pem_is_revoked(store, ca))
            return false;
        is_retired = true;
    }
    return is_retired;
}

/* Of a role: none is trusted with a list that has ended, nor without an authority. */
static void note_lives(struct rk_tls_life *life, const struct rk_tls_files *files,
                       SSL_CTX *of, bool is_peer)
{
    const char *ca_file =
        files->paths[rk_tls_file_for(files, is_peer, RK_TLS_PEER_CA, RK_TLS_CA)];
    const X509 *last = NULL;
    note_chain(life, of,
               files->paths[rk_tls_file_for(files, is_peer, RK_TLS_PEER_CERT, RK_TLS_CERT)],
               ca_file);
    STACK_OF(X509_OBJECT) *all = rk_pem_objects_new(SSL_CTX_get_cert_store(of));
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        const X509_OBJECT *object = sk_X509_OBJECT_value(all, i);
        const X509 *cert = X509_OBJECT_get0_X509(object);
        const X509_CRL *list = X509_OBJECT_get0_X509_CRL(object);
        if (list != NULL && X509_CRL_get0_nextUpdate(list) != NULL &&
            !is_of_retired_ca(SSL_CTX_get_cert_store(of), all, list))
            note_life(life, files->paths[RK_TLS_CRL], X509_CRL_get0_lastUpdate(list),
                      X509_CRL_get0_nextUpdate(list));
        if (cert != NULL && (last == NULL || rk_pem_seconds(X509_get0_notAfter(cert)) >
                                                 rk_pem_seconds(X509_get0_notAfter(last))))
            last = cert;
    }
    if (last != NULL)
        note_life(life, ca_file, X509_get0_notBefore(last), X509_get0_notAfter(last));
    rk_pem_objects_free(all);
}

static bool is_same_file(const struct rk_pem_seen *one, const struct rk_pem_seen *other)
{
    return memcmp(one, other, sizeof(*one)) == 0;
}

static bool is_trust_file(int file)
{
    return file == RK_TLS_CA || file == RK_TLS_PEER_CA || file == RK_TLS_CRL;
}

/* Whether one of the files that were last seen is not in use. */
static bool has_new_files(const struct rk_tls *tls, bool is_trust_only)
{
    for (int i = 0; i < RK_TLS_FILES; i++)
        if ((!is_trust_only || is_trust_file(i)) &&
            !is_same_file(&tls->seen[i], &tls->loaded[i]))
            return true;
    return false;
}

static void retry_by(struct rk_tls *tls, int64_t time_s)
{
    if (time_s < tls->retry_s) tls->retry_s = time_s;
}

/* How many of the new contexts to use, starting with that for clients. Files that fail the
 * check are used only if there is nothing better to keep. */
static int usable_count(SSL_CTX *const roles[RK_TLS_ROLES], const struct rk_tls *tls,
                        bool is_trust_only, char error[RK_TLS_ERROR_MAX])
{
    _Static_assert(RK_TLS_TAKES_CLIENT == 0, "the context for clients comes first");
    char ignored[RK_TLS_ERROR_MAX];
    if (tls->roles[0] == NULL || rk_tls_check(roles, tls, error) ||
        !rk_tls_check(tls->roles, tls, ignored))
        return RK_TLS_ROLES;
    /* A list that revokes this node would stop a cluster whose nodes share a certificate.
     * The clients that it revokes must be rejected all the same. */
    return is_trust_only && !is_same_file(&tls->seen[RK_TLS_CRL], &tls->client_lists) &&
           rk_tls_is_own_revoked(roles, tls);
}

/* Loads all files, or only the CAs and lists. error can be set with RK_OK too. */
static enum rk_status load(struct rk_tls *tls, bool is_trust_only,
                           char error[RK_TLS_ERROR_MAX])
{
    SSL_CTX *roles[RK_TLS_ROLES] = {NULL};
    enum rk_status status = RK_OK;
    (void)snprintf(error, RK_TLS_ERROR_MAX, "out of memory");
    ERR_clear_error();
    for (int i = 0; i < RK_TLS_ROLES && status == RK_OK; i++)
        status = role_new(&roles[i], (enum rk_tls_role)i, &tls->files,
                          is_trust_only ? tls->roles[i] : NULL, error);
    if (status == RK_OK) retry_by(tls, rk_tls_next_begin(roles));
    int count = status == RK_OK ? usable_count(roles, tls, is_trust_only, error) : 0;
    for (int i = 0; i < RK_TLS_ROLES; i++) {
        SSL_CTX_free(i < count ? tls->roles[i] : roles[i]);
        if (i < count) tls->roles[i] = roles[i];
    }
    if (count == 0) return status != RK_OK ? status : RK_EINVAL;
    tls->client_lists = tls->seen[RK_TLS_CRL];
    for (int i = 0; count == RK_TLS_ROLES && i < RK_TLS_FILES; i++)
        if (!is_trust_only || is_trust_file(i)) tls->loaded[i] = tls->seen[i];
    tls->life = (struct rk_tls_life){0, INT64_MAX, ""};
    for (int i = 0; i < RK_TLS_ROLES; i++)
        note_lives(&tls->life, &tls->files, tls->roles[i], i != RK_TLS_TAKES_CLIENT);
    while (!rk_list_is_empty(&tls->links)) {
        struct rk_list *first = rk_list_first(&tls->links);
        rk_list_remove(first);
        rk_list_push_back(&tls->review, first);
    }
    return RK_OK;
}

enum rk_status rk_tls_new(struct rk_tls **out, const struct rk_tls_files *files,
                          char error[RK_TLS_ERROR_MAX])
{
    struct rk_tls *tls = rk_calloc(1, sizeof(*tls));
    (void)snprintf(error, RK_TLS_ERROR_MAX, "out of memory");
    if (tls == NULL) return RK_ENOMEM;
    rk_list_init(&tls->links);
    rk_list_init(&tls->review);
    rk_list_init(&tls->warm);
    rk_buf_init(&tls->sealed);
    tls->wires = rk_wire_method_new();
    enum rk_status status = tls->wires != NULL ? RK_OK : RK_ENOMEM;
    for (int i = 0; i < RK_TLS_FILES && status == RK_OK; i++) {
        const char *typed = files->paths[i] != NULL ? files->paths[i] : "";
        tls->own[i] = rk_strdup(typed);
        tls->files.paths[i] = tls->own[i];
        if (tls->own[i] == NULL) status = RK_ENOMEM;
    }
    tls->files.is_client_named = files->is_client_named;
    if (status == RK_OK) look(tls->seen, &tls->files);
    if (status == RK_OK) status = load(tls, false, error);
    if (status == RK_OK)
        *out = tls;
    else
        rk_tls_free(tls);
    return status;
}

/* Returns whether new files are in use. */
static bool try_files(struct rk_tls *tls)
{
    char ignored[RK_TLS_ERROR_MAX];
    if (!has_new_files(tls, false)) {
        (void)rk_tls_check(tls->roles, tls, tls->problem);
        return false;
    }
    /* A revocation must not wait for a broken certificate to be fixed. */
    return load(tls, false, tls->problem) == RK_OK ||
           (has_new_files(tls, true) && load(tls, true, ignored) == RK_OK);
}

bool rk_tls_refresh(struct rk_tls *tls, const char *node)
{
    struct rk_pem_seen seen[RK_TLS_FILES];
    int64_t now_s = (int64_t)time(NULL);
    look(seen, &tls->files); /* first, so that a change during the load is seen later */
    if (memcmp(seen, tls->seen, sizeof(seen)) == 0 && node == tls->node &&
        now_s < tls->retry_s)
        return false;
    memcpy(tls->seen, seen, sizeof(seen));
    tls->node = node;
    tls->retry_s = rk_tls_next_begin(tls->roles);
    bool is_new = try_files(tls);
    if (tls->life.end >= now_s) retry_by(tls, tls->life.end + 1);
    if (tls->problem[0] != '\0') retry_by(tls, now_s + RETRY_SECONDS);
    return is_new;
}

void rk_tls_mark_changed(struct rk_tls *tls)
{
    tls->retry_s = 0;
    tls->client_lists.size = -1;
    for (int i = 0; i < RK_TLS_FILES; i++)
        tls->loaded[i].size = -1;
}

struct rk_tls_problem rk_tls_problem(const struct rk_tls *tls)
{
    return (struct rk_tls_problem){tls->problem, !has_new_files(tls, false)};
}

void rk_tls_free(struct rk_tls *tls)
{
    if (tls == NULL) return;
    RK_ASSERT(rk_list_is_empty(&tls->links) && rk_list_is_empty(&tls->review));
    for (int i = 0; i < RK_TLS_ROLES; i++)
        SSL_CTX_free(tls->roles[i]);
    for (int i = 0; i < RK_TLS_FILES; i++)
        rk_free(tls->own[i]);
    BIO_meth_free(tls->wires);
    rk_buf_fini(&tls->sealed);
    rk_free(tls);
}

bool rk_tls_requires_certificate(const struct rk_tls *tls, enum rk_tls_role role)
{
    return role != RK_TLS_TAKES_CLIENT || tls->files.is_client_named;
}

struct rk_tls_life rk_tls_life(const struct rk_tls *tls)
{
    return tls->life;
}

/* An open connection outlasts the dates of its certificate, but not its trust. */
static bool is_still_good(const struct rk_tls_link *link)
{
    X509 *cert = SSL_get0_peer_certificate(link->ssl);
    if (cert == NULL) return true;
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    X509_STORE *trusted = SSL_CTX_get_cert_store(link->tls->roles[link->role]);
    bool is_good =
        store != NULL &&
        X509_STORE_CTX_init(store, trusted, cert, SSL_get_peer_cert_chain(link->ssl)) == 1;
    if (is_good) X509_STORE_CTX_set_flags(store, X509_V_FLAG_NO_CHECK_TIME);
    is_good = is_good && X509_verify_cert(store) == 1;
    X509_STORE_CTX_free(store);
    return is_good;
}

bool rk_tls_review(struct rk_tls *tls)
{
    for (int i = 0; i < REVIEW_COUNT; i++) {
        struct rk_list *first = rk_list_first(&tls->review);
        if (first == NULL) return false;
        struct rk_tls_link *link = RK_CONTAINER(first, struct rk_tls_link, link);
        rk_list_remove(first);
        rk_list_push_back(&tls->links, first);
        if (!is_still_good(link)) (void)shutdown(link->wire.fd, SHUT_RDWR);
    }
    return true;
}
