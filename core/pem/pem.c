#include "pem/pem.h"

#include "base/assert.h"
#include "base/text/encoding.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs7.h>
#include <stdio.h>
#include <string.h>

enum kind { CERT, LIST, BUNDLE, KEY, OTHER };

/* PEM labels by their ending; the first match applies. Other blocks are skipped, such as
 * the parameters that openssl writes before a key. */
static const struct label {
    const char *ending;
    enum kind kind;
    const char *other;
} labels[] = {
    {"ENCRYPTED PRIVATE KEY", OTHER,
     "a passphrase-protected key; remove the passphrase with: openssl pkey -in FILE -out "
     "NEW"},
    {"OPENSSH PRIVATE KEY", OTHER, "an OpenSSH key"},
    {"CERTIFICATE REQUEST", OTHER, "a certificate signing request; have a CA sign it"},
    {"PUBLIC KEY", OTHER, "a public key"},
    {"PRIVATE KEY", KEY, NULL},
    {"CERTIFICATE", CERT, NULL},
    {"X509 CRL", LIST, NULL},
    {"PKCS7", BUNDLE, NULL},
    {"PKCS #7 SIGNED DATA", BUNDLE, NULL},
    {"CMS", BUNDLE, NULL},
};

static bool add_cert(struct rk_pem *out, X509 *cert)
{
    if (cert == NULL) return false;
    if (out->certs == NULL) out->certs = sk_X509_new_null();
    if (out->certs != NULL && sk_X509_push(out->certs, cert) > 0) return true;
    X509_free(cert);
    return false;
}

static bool add_list(struct rk_pem *out, X509_CRL *list)
{
    if (list == NULL) return false;
    if (out->lists == NULL) out->lists = sk_X509_CRL_new_null();
    if (out->lists != NULL && sk_X509_CRL_push(out->lists, list) > 0) return true;
    X509_CRL_free(list);
    return false;
}

static bool add_key(struct rk_pem *out, EVP_PKEY *key)
{
    if (key == NULL) return false;
    if (out->key == NULL)
        out->key = key;
    else
        EVP_PKEY_free(key);
    return true;
}

static bool add_bundle(struct rk_pem *out, PKCS7 *bundle)
{
    if (bundle == NULL) return false;
    bool is_good = PKCS7_type_is_signed(bundle) && bundle->d.sign != NULL;
    for (int i = 0; is_good && i < sk_X509_num(bundle->d.sign->cert); i++)
        is_good = add_cert(out, X509_dup(sk_X509_value(bundle->d.sign->cert, i)));
    PKCS7_free(bundle);
    return is_good;
}

/* Decodes one DER object, and advances *at past it. */
static bool add(struct rk_pem *out, enum kind kind, const unsigned char **at, long size)
{
    switch (kind) {
    case CERT: return add_cert(out, d2i_X509_AUX(NULL, at, size));
    case LIST: return add_list(out, d2i_X509_CRL(NULL, at, size));
    case BUNDLE: return add_bundle(out, d2i_PKCS7(NULL, at, size));
    case KEY: return add_key(out, d2i_AutoPrivateKey(NULL, at, size));
    case OTHER: break;
    }
    return true;
}

static bool add_block(struct rk_pem *out, const char *name, const char *header,
                      const unsigned char *der, long size)
{
    /* A key in the traditional format declares its encryption in a header. */
    if (strstr(header, ",ENCRYPTED") != NULL) name = PEM_STRING_PKCS8;
    for (size_t i = 0; i < sizeof(labels) / sizeof(labels[0]); i++) {
        size_t name_size = strlen(name), ending_size = strlen(labels[i].ending);
        if (name_size < ending_size ||
            strcmp(name + name_size - ending_size, labels[i].ending) != 0)
            continue;
        if (labels[i].other != NULL) out->other = labels[i].other;
        return add(out, labels[i].kind, &der, size);
    }
    return true;
}

static size_t count_of(struct rk_slice file, const char *word)
{
    size_t count = 0;
    for (size_t at = 0; at < file.size; at++)
        count += rk_slice_has_prefix(rk_slice_from(file, at), rk_slice_of_string(word));
    return count;
}

/* Reads blocks until the end of the file or the first invalid one, and counts the valid. */
static size_t add_blocks(struct rk_pem *out, BIO *bio)
{
    for (size_t count = 0;; count++) {
        char *name, *header;
        unsigned char *der;
        long size;
        if (PEM_read_bio(bio, &name, &header, &der, &size) != 1) return count;
        bool is_valid = add_block(out, name, header, der, size);
        OPENSSL_free(name);
        OPENSSL_free(header);
        OPENSSL_clear_free(der, (size_t)size);
        if (!is_valid) return count;
    }
}

static enum rk_status parse_text(struct rk_pem *out, struct rk_slice file,
                                 char why[RK_PEM_WHY_MAX])
{
    BIO *bio = BIO_new_mem_buf(file.data, (int)file.size);
    if (bio == NULL) return RK_ENOMEM;
    size_t count = add_blocks(out, bio);
    BIO_free(bio);
    /* OpenSSL takes a block with a corrupt BEGIN line for a comment. */
    if (count == count_of(file, "-----BEGIN") && count == count_of(file, "-----END"))
        return RK_OK;
    (void)snprintf(
        why, RK_PEM_WHY_MAX,
        "has a PEM block that is truncated, corrupt, indented or on one line, has "
        "a blank line, or does not start on its own line; copy the file again");
    return RK_EINVAL;
}

static bool parse_der(struct rk_pem *out, struct rk_slice file)
{
    for (enum kind kind = CERT; kind < OTHER; kind++) {
        const unsigned char *at = file.data;
        if (add(out, kind, &at, (long)file.size)) return at == file.data + file.size;
    }
    return false;
}

enum rk_status rk_pem_parse(struct rk_pem *out, struct rk_slice file,
                            char why[RK_PEM_WHY_MAX])
{
    RK_ASSERT(file.size <= RK_PEM_FILE_MAX);
    enum rk_status status = RK_EINVAL;
    const char *reason = NULL;
    if (file.size == 0)
        reason = "is empty";
    else if (rk_encoding_is_utf16(file))
        reason = "is UTF-16; save it as UTF-8";
    else if (count_of(file, "-----BEGIN") > 0)
        status = parse_text(out, file, why);
    else if (parse_der(out, file))
        status = RK_OK;
    else
        reason = "is neither PEM nor valid DER; decode base64, or convert a .pfx with: "
                 "openssl pkcs12 -in FILE -nodes -out NEW";
    if (reason != NULL) (void)snprintf(why, RK_PEM_WHY_MAX, "%s", reason);
    ERR_clear_error();
    return status;
}

void rk_pem_fini(struct rk_pem *pem)
{
    sk_X509_pop_free(pem->certs, X509_free);
    sk_X509_CRL_pop_free(pem->lists, X509_CRL_free);
    EVP_PKEY_free(pem->key);
    memset(pem, 0, sizeof(*pem));
}
