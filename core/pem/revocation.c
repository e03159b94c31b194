/* Applies certificate revocation lists (CRLs).
 *
 * OpenSSL checks a certificate against only one list of its issuer, and checks nothing at
 * or above the trust anchor. Every CA in a CA file is an anchor, so this file checks each
 * certificate up to its root, against all lists. */
#include "pem/pem.h"

#include "base/assert.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

enum { ANCESTORS_MAX = 16 }; /* CAs that sign each other form a cycle */

/* The CA in the store that signed the certificate, or NULL. */
static X509 *stored_issuer(const X509_STORE *store, X509 *cert)
{
    const STACK_OF(X509_OBJECT) *all = X509_STORE_get0_objects(store);
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        X509 *ca = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
        if (ca != NULL && X509_check_issued(ca, cert) == X509_V_OK &&
            X509_verify(cert, X509_get0_pubkey(ca)) == 1)
            return ca;
    }
    return NULL;
}

/* Whether the list is from another CA with the same name as the certificate's issuer. If
 * the issuer is unknown, as when a CA file lacks the root, the key IDs decide. */
static bool is_from_namesake(X509_CRL *list, X509 *cert, X509 *issuer)
{
    if (X509_NAME_cmp(X509_CRL_get_issuer(list), X509_get_issuer_name(cert)) != 0)
        return false; /* an indirect list */
    if (issuer != NULL) return X509_CRL_verify(list, X509_get0_pubkey(issuer)) != 1;
    AUTHORITY_KEYID *signer =
        X509_CRL_get_ext_d2i(list, NID_authority_key_identifier, NULL, NULL);
    const ASN1_OCTET_STRING *key_id = X509_get0_authority_key_id(cert);
    bool is_other = signer != NULL && signer->keyid != NULL && key_id != NULL &&
                    ASN1_OCTET_STRING_cmp(signer->keyid, key_id) != 0;
    AUTHORITY_KEYID_free(signer);
    return is_other;
}

/* The newest list that names the certificate decides, because a delta list can release a
 * certificate that its base list has put on hold. */
static bool is_listed(const X509_STORE *store, X509 *cert, X509 *issuer)
{
    enum { ABSENT, REVOKED }; /* results of X509_CRL_get0_by_cert; 2 is removeFromCRL */
    const STACK_OF(X509_OBJECT) *all = X509_STORE_get0_objects(store);
    int64_t newest_s = INT64_MIN;
    bool is_revoked = false;
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        X509_CRL *list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(all, i));
        X509_REVOKED *entry = NULL;
        int found = list != NULL ? X509_CRL_get0_by_cert(list, &entry, cert) : ABSENT;
        if (found == ABSENT || is_from_namesake(list, cert, issuer)) continue;
        int64_t issued_s = rk_pem_seconds(X509_CRL_get0_lastUpdate(list));
        if (issued_s > newest_s || (issued_s == newest_s && found == REVOKED)) {
            newest_s = issued_s;
            is_revoked = found == REVOKED;
        }
    }
    return is_revoked;
}

bool rk_pem_is_revoked(const X509_STORE *store, X509 *ca)
{
    bool is_revoked = false;
    (void)ERR_set_mark();
    for (int i = 0; !is_revoked && ca != NULL && i < ANCESTORS_MAX; i++) {
        X509 *issuer = X509_self_signed(ca, 0) == 1 ? ca : stored_issuer(store, ca);
        is_revoked = is_listed(store, ca, issuer);
        ca = issuer != ca ? issuer : NULL;
    }
    (void)ERR_pop_to_mark();
    return is_revoked;
}

static bool has_revoked_certificate(const X509_STORE_CTX *verification)
{
    const X509_STORE *store = X509_STORE_CTX_get0_store(verification);
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(verification);
    int anchor = sk_X509_num(chain) - 1;
    RK_ASSERT(anchor >= 0);
    bool is_revoked = rk_pem_is_revoked(store, sk_X509_value(chain, anchor));
    (void)ERR_set_mark();
    for (int i = 0; !is_revoked && i < anchor; i++)
        is_revoked = is_listed(store, sk_X509_value(chain, i), sk_X509_value(chain, i + 1));
    (void)ERR_pop_to_mark();
    return is_revoked;
}

/* OpenSSL calls this for each error, and last with is_ok for the certificate at depth 0. */
static int on_verification_step(int is_ok, X509_STORE_CTX *verification)
{
    if (!is_ok || X509_STORE_CTX_get_error_depth(verification) > 0 ||
        !has_revoked_certificate(verification))
        return is_ok;
    X509_STORE_CTX_set_error(verification, X509_V_ERR_CERT_REVOKED);
    return 0;
}

/* The flag requires a current list from the issuer of the first certificate. The CAs above
 * that issuer need none, because roots are often offline. */
void rk_pem_check_revocations(X509_STORE *store)
{
    (void)X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK);
    X509_STORE_set_verify_cb(store, on_verification_step);
}
