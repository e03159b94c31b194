/* What files hold, given to TLS. */
#include "pem/pem.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

static enum rk_status refuse(char why[RK_PEM_WHY_MAX], const char *reason)
{
    unsigned long code = ERR_peek_error(); /* what the others follow from */
    const char *words = code != 0 ? ERR_reason_error_string(code) : NULL;
    if (reason == NULL) reason = words != NULL ? words : "cannot be used";
    (void)snprintf(why, RK_PEM_WHY_MAX, "%s", reason);
    ERR_clear_error();
    return RK_EINVAL;
}

/* What is wanted is not there: says what is. */
static enum rk_status lacks(char why[RK_PEM_WHY_MAX], const char *wanted,
                            const struct rk_pem *pem)
{
    const char *there = pem->other;
    if (there == NULL && sk_X509_num(pem->certs) > 0) there = "a certificate";
    if (there == NULL && pem->key != NULL) there = "a key";
    if (there == NULL && sk_X509_CRL_num(pem->lists) > 0)
        there = "a certificate revocation list";
    (void)snprintf(why, RK_PEM_WHY_MAX, "contains no %s%s%s", wanted,
                   there != NULL ? ", only " : "", there != NULL ? there : "");
    return RK_EINVAL;
}

/* A file can still have a certificate from before its renewal, with the same key. */
static bool is_missing_or_expired(const X509 *cert)
{
    return cert == NULL || rk_pem_compare_to_now(X509_get0_notAfter(cert)) < 0;
}

/* The certificate of the key. */
static X509 *own_of(const struct rk_pem *pem, const EVP_PKEY *key)
{
    X509 *own = NULL;
    for (int i = 0; is_missing_or_expired(own) && i < sk_X509_num(pem->certs); i++)
        if (X509_check_private_key(sk_X509_value(pem->certs, i), key) == 1)
            own = sk_X509_value(pem->certs, i);
    ERR_clear_error(); /* of those it is not */
    return own;
}

/* Who signed it, and so on: TLS wants them in this order. */
static bool add_chain(SSL_CTX *to, const struct rk_pem *pem, X509 *cert)
{
    for (int left = sk_X509_num(pem->certs); left > 0; left--) {
        X509 *issuer = NULL;
        for (int i = 0; is_missing_or_expired(issuer) && i < sk_X509_num(pem->certs); i++) {
            X509 *other = sk_X509_value(pem->certs, i);
            if (other != cert && X509_check_issued(other, cert) == X509_V_OK)
                issuer = other;
        }
        if (issuer == NULL || X509_check_issued(cert, cert) == X509_V_OK) return true;
        if (SSL_CTX_add1_chain_cert(to, issuer) != 1) return false;
        cert = issuer;
    }
    return true;
}

static enum rk_status use(SSL_CTX *to, const struct rk_pem *certs,
                          const struct rk_pem *keys, bool *is_key_wrong,
                          char why[RK_PEM_WHY_MAX])
{
    *is_key_wrong = false;
    if (sk_X509_num(certs->certs) <= 0) return lacks(why, "certificate", certs);
    *is_key_wrong = true;
    if (keys->key == NULL) return lacks(why, "key", keys);
    X509 *own = own_of(certs, keys->key);
    if (own == NULL) return refuse(why, "does not match the certificate");
    *is_key_wrong = false;
    if (SSL_CTX_use_certificate(to, own) != 1 || SSL_CTX_clear_chain_certs(to) != 1 ||
        !add_chain(to, certs, own))
        return refuse(why, NULL);
    *is_key_wrong = true;
    return SSL_CTX_use_PrivateKey(to, keys->key) == 1 ? RK_OK : refuse(why, NULL);
}

enum rk_status rk_pem_use_pair(SSL_CTX *to, const char *cert, const char *key,
                               const char **wrong, char why[RK_PEM_WHY_MAX])
{
    struct rk_pem certs = {0}, keys = {0};
    bool is_one = key == NULL || key[0] == '\0', is_key_wrong = false;
    *wrong = cert;
    enum rk_status status = rk_pem_read(&certs, cert, why);
    if (status == RK_OK && !is_one) {
        *wrong = key;
        status = rk_pem_read(&keys, key, why);
    }
    if (status == RK_OK) {
        status = use(to, &certs, is_one ? &certs : &keys, &is_key_wrong, why);
        *wrong = is_key_wrong && !is_one ? key : cert;
    }
    rk_pem_fini(&certs);
    rk_pem_fini(&keys);
    return status;
}

int64_t rk_pem_seconds(const ASN1_TIME *time)
{
    int days = 0, seconds = 0;
    ASN1_TIME *epoch = ASN1_TIME_set(NULL, 0);
    bool is_valid = epoch != NULL && ASN1_TIME_diff(&days, &seconds, epoch, time) == 1;
    ASN1_TIME_free(epoch);
    return is_valid ? (int64_t)days * 86400 + seconds : 0;
}

int rk_pem_compare_to_now(const ASN1_TIME *time)
{
    int days = 0, seconds = 0;
    if (ASN1_TIME_diff(&days, &seconds, NULL, time) != 1) return 0;
    return days > 0 || seconds > 0 ? 1 : -1;
}

/* OpenSSL 3.3 added X509_STORE_get1_objects, and 4.0 deprecates X509_STORE_get0_objects. */
STACK_OF(X509_OBJECT) * rk_pem_objects_new(X509_STORE *store)
{
#if OPENSSL_VERSION_PREREQ(3, 3)
    return X509_STORE_get1_objects(store);
#else
    return sk_X509_OBJECT_dup(X509_STORE_get0_objects(store));
#endif
}

void rk_pem_objects_free(STACK_OF(X509_OBJECT) * objects)
{
#if OPENSSL_VERSION_PREREQ(3, 3)
    sk_X509_OBJECT_pop_free(objects, X509_OBJECT_free);
#else
    sk_X509_OBJECT_free(objects);
#endif
}

void rk_pem_common_name(const X509 *cert, char *out, size_t size)
{
    const X509_NAME *subject = X509_get_subject_name(cert);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    unsigned char *text = NULL;
    out[0] = '\0';
    if (at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0) return;
    int length = ASN1_STRING_to_UTF8(
        &text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    if (length > 0 && (size_t)length < size && memchr(text, '\0', (size_t)length) == NULL) {
        memcpy(out, text, (size_t)length);
        out[length] = '\0';
    }
    OPENSSL_free(text);
    ERR_clear_error();
}

enum rk_status rk_pem_use_ca(SSL_CTX *to, const char *path, char why[RK_PEM_WHY_MAX])
{
    struct rk_pem pem = {0};
    X509_STORE *store = SSL_CTX_get_cert_store(to);
    enum rk_status status = rk_pem_read(&pem, path, why);
    if (status == RK_OK && sk_X509_num(pem.certs) <= 0)
        status = lacks(why, "certificate", &pem);
    for (int i = 0; status == RK_OK && i < sk_X509_num(pem.certs); i++) {
        X509 *cert = sk_X509_value(pem.certs, i);
        if (X509_STORE_add_cert(store, cert) != 1 || SSL_CTX_add_client_CA(to, cert) != 1)
            status = refuse(why, NULL);
    }
    if (status == RK_OK) (void)X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    rk_pem_fini(&pem);
    return status;
}

enum rk_status rk_pem_use_lists(SSL_CTX *to, const char *path, char why[RK_PEM_WHY_MAX])
{
    struct rk_pem pem = {0};
    X509_STORE *store = SSL_CTX_get_cert_store(to);
    enum rk_status status = rk_pem_read(&pem, path, why);
    if (status == RK_OK && sk_X509_CRL_num(pem.lists) <= 0)
        status = lacks(why, "certificate revocation list", &pem);
    for (int i = 0; status == RK_OK && i < sk_X509_CRL_num(pem.lists); i++)
        if (X509_STORE_add_crl(store, sk_X509_CRL_value(pem.lists, i)) != 1)
            status = refuse(why, NULL);
    if (status == RK_OK) rk_pem_check_revocations(store);
    rk_pem_fini(&pem);
    return status;
}
