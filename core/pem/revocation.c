/* Applies certificate revocation lists (CRLs).
 *
 * OpenSSL checks a certificate against only one list of its issuer, and checks nothing at
 * or above the trust anchor. Every CA in a CA file is an anchor, so this file checks each
 * certificate up to its root, against all lists. */
#include "pem/pem.h"

#include "base/assert.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

enum { STEPS_MAX = 64 };

static bool has_signed(X509 *ca, X509 *cert)
{
    return X509_check_issued(ca, cert) == X509_V_OK &&
           X509_verify(cert, X509_get0_pubkey(ca)) == 1;
}

/* The CA that signed the certificate, or NULL. `presented` is the peer's chain, or NULL. It
 * can supply a CA that the operator has removed from the CA file. */
static X509 *find_issuer(const STACK_OF(X509_OBJECT) * all,
                         const STACK_OF(X509) * presented, X509 *cert)
{
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        X509 *ca = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
        if (ca != NULL && has_signed(ca, cert)) return ca;
    }
    for (int i = 0; i < sk_X509_num(presented); i++)
        if (has_signed(sk_X509_value(presented, i), cert))
            return sk_X509_value(presented, i);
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
static bool is_listed(const STACK_OF(X509_OBJECT) * all, X509 *cert, X509 *issuer)
{
    enum { ABSENT, REVOKED }; /* results of X509_CRL_get0_by_cert; 2 is removeFromCRL */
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

/* Whether `other` is another certificate for the same CA, such as a reissued one. */
static bool is_alternative(const X509 *other, const X509 *ca)
{
    return X509_cmp(other, ca) != 0 && X509_subject_name_cmp(other, ca) == 0 &&
           EVP_PKEY_eq(X509_get0_pubkey(other), X509_get0_pubkey(ca)) == 1;
}

static bool is_current(const X509 *cert)
{
    return rk_pem_compare_to_now(X509_get0_notBefore(cert)) < 0 &&
           rk_pem_compare_to_now(X509_get0_notAfter(cert)) > 0;
}

struct walk {
    STACK_OF(X509_OBJECT) * objects; /* of the store */
    const STACK_OF(X509) * presented;
    int steps_left; /* CAs that sign each other form a cycle */
};

static bool is_ca_revoked(struct walk *walk, X509 *ca);

static bool is_path_revoked(struct walk *walk, X509 *ca)
{
    if (X509_self_signed(ca, 0) == 1) return is_listed(walk->objects, ca, ca);
    X509 *issuer = find_issuer(walk->objects, walk->presented, ca);
    return is_listed(walk->objects, ca, issuer) ||
           (issuer != NULL && walk->steps_left-- > 0 && is_ca_revoked(walk, issuer));
}

/* A CA is revoked if one of its certificates is, and no current one is left. */
static bool is_ca_revoked(struct walk *walk, X509 *ca)
{
    const STACK_OF(X509_OBJECT) *all = walk->objects;
    bool is_revoked = is_path_revoked(walk, ca);
    if (!is_revoked && is_current(ca)) return false;
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        X509 *other = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
        if (other == NULL || !is_alternative(other, ca)) continue;
        if (is_path_revoked(walk, other))
            is_revoked = true;
        else if (is_current(other))
            return false;
    }
    return is_revoked;
}

bool rk_pem_is_revoked(X509_STORE *store, X509 *ca)
{
    (void)ERR_set_mark();
    struct walk walk = {rk_pem_objects_new(store), NULL, STEPS_MAX};
    bool is_revoked = walk.objects == NULL || is_ca_revoked(&walk, ca);
    rk_pem_objects_free(walk.objects);
    (void)ERR_pop_to_mark();
    return is_revoked;
}

static bool has_revoked_certificate(const X509_STORE_CTX *verification)
{
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(verification);
    int anchor = sk_X509_num(chain) - 1;
    RK_ASSERT(anchor >= 0);
    (void)ERR_set_mark();
    STACK_OF(X509_OBJECT) *all =
        rk_pem_objects_new(X509_STORE_CTX_get0_store(verification));
    struct walk walk = {all, X509_STORE_CTX_get0_untrusted(verification), STEPS_MAX};
    bool is_revoked = all == NULL || is_ca_revoked(&walk, sk_X509_value(chain, anchor));
    for (int i = 0; !is_revoked && i < anchor; i++)
        is_revoked = is_listed(all, sk_X509_value(chain, i), sk_X509_value(chain, i + 1));
    rk_pem_objects_free(all);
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
