/* certs_make.c - what is in certificates. */
#include "cli/pki/certs.h"

#include <arpa/inet.h>
#include <openssl/bn.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include "base/secrets/stderr.h"

enum { SERIAL_BITS = 127, SKEW_SECONDS = 3600, LIST_DAYS = 36500 };

void certs_pair_fini(struct certs_pair *pair)
{
    X509_free(pair->cert);
    EVP_PKEY_free(pair->key);
    *pair = (struct certs_pair){NULL, NULL};
}

EVP_PKEY *certs_key_new(void)
{
    (void)prctl(PR_SET_DUMPABLE, 0); /* no core has it */
    return EVP_EC_gen("P-256");
}

static bool set_serial(X509 *cert)
{
    BIGNUM *number = BN_new();
    bool is_set = number != NULL &&
                  BN_rand(number, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
                  BN_to_ASN1_INTEGER(number, X509_get_serialNumber(cert)) != NULL;
    BN_free(number);
    return is_set;
}

static bool add(X509 *cert, X509 *issuer, int kind, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx_nodb(&context);
    X509V3_set_ctx(&context, issuer, cert, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, kind, value);
    bool is_added = extension != NULL && X509_add_ext(cert, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return is_added;
}

static bool add_all(X509 *cert, const struct certs_wish *wish, X509 *issuer)
{
    bool is_root = wish->usage == NULL;
    return add(cert, issuer, NID_basic_constraints,
               is_root ? "critical,CA:TRUE" : "critical,CA:FALSE") &&
           add(cert, issuer, NID_key_usage,
               is_root ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature") &&
           add(cert, issuer, NID_subject_key_identifier, "hash") &&
           (is_root || (add(cert, issuer, NID_authority_key_identifier, "keyid:always") &&
                        add(cert, issuer, NID_ext_key_usage, wish->usage))) &&
           (wish->names == NULL || sk_GENERAL_NAME_num(wish->names) == 0 ||
            X509_add1_ext_i2d(cert, NID_subject_alt_name, wish->names, 0, 0) == 1);
}

bool certs_sign(struct certs_pair *pair, const struct certs_wish *wish,
                const struct certs_pair *issuer)
{
    X509 *cert = X509_new();
    X509_NAME *name = X509_NAME_new();
    if (issuer == NULL) issuer = pair;
    bool is_good =
        cert != NULL && name != NULL && X509_set_version(cert, X509_VERSION_3) == 1 &&
        set_serial(cert) &&
        X509_gmtime_adj(X509_getm_notBefore(cert), -SKEW_SECONDS) != NULL &&
        X509_time_adj_ex(X509_getm_notAfter(cert), (int)wish->days, 0, NULL) != NULL &&
        X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8,
                                   (const unsigned char *)wish->name, -1, -1, 0) == 1 &&
        X509_set_subject_name(cert, name) == 1 &&
        X509_set_issuer_name(
            cert, issuer == pair ? name : X509_get_subject_name(issuer->cert)) == 1 &&
        X509_set_pubkey(cert, pair->key) == 1 &&
        add_all(cert, wish, issuer == pair ? cert : issuer->cert) &&
        X509_sign(cert, issuer->key, EVP_sha256()) > 0;
    X509_NAME_free(name);
    if (!is_good) {
        X509_free(cert);
        return false;
    }
    X509_free(pair->cert);
    pair->cert = cert;
    return true;
}

bool certs_has_name(const GENERAL_NAMES *names, GENERAL_NAME *name)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        if (GENERAL_NAME_cmp(sk_GENERAL_NAME_value(names, i), name) == 0) return true;
    return false;
}

static bool add_name(GENERAL_NAMES *names, int type, const char *text)
{
    GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, type, text, 0);
    bool is_known = name != NULL && certs_has_name(names, name);
    if (name != NULL && !is_known && sk_GENERAL_NAME_push(names, name) > 0) return true;
    GENERAL_NAME_free(name);
    return is_known;
}

bool certs_add_node_name(GENERAL_NAMES *names, const char *name)
{
    return add_name(names, GEN_DNS, name) && certs_add_name(names, name);
}

bool certs_add_name(GENERAL_NAMES *names, const char *host)
{
    unsigned char address[16];
    bool is_address =
        inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1;
    return add_name(names, is_address ? GEN_IPADD : GEN_DNS, host);
}

/* "https://db1:7400/" is about db1, and "[::1]:7500" about ::1. */
static char *cut_host(char *word)
{
    char *scheme = strstr(word, "://");
    if (scheme != NULL) {
        word = scheme + 3;
        word[strcspn(word, "/")] = '\0'; /* without one it is a network, and no host */
    }
    if (word[0] == '[') {
        word[strcspn(word, "]")] = '\0';
        return word + 1;
    }
    char *colon = strchr(word, ':');
    if (colon != NULL && strchr(colon + 1, ':') == NULL) *colon = '\0';
    size_t size = strlen(word);
    if (size > 1 && word[size - 1] == '.') word[size - 1] = '\0';
    return word;
}

static bool is_host(const char *host)
{
    unsigned char address[16];
    size_t size = strlen(host);
    if (inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1)
        return true;
    if (strncmp(host, "*.", 2) == 0) {
        host += 2;
        size -= 2;
    }
    /* Digits and dots alone are an address with a slip. */
    return size > 0 && size <= 253 && strspn(host, "0123456789.") < size &&
           strspn(host, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
                        "0123456789._-") == size;
}

bool certs_add_hosts(GENERAL_NAMES *names, const char *typed)
{
    char text[1024], *rest = text, *word;
    bool is_good = strlen(typed) < sizeof(text);
    (void)snprintf(text, sizeof(text), "%s", typed);
    while (is_good && (word = strsep(&rest, ", ;\t\r\n")) != NULL) {
        if (word[0] == '\0') continue;
        const char *host = cut_host(word);
        is_good = is_host(host) && certs_add_name(names, host);
    }
    if (!is_good)
        (void)fprintf(
            rk_stderr(),
            "rukun: invalid host: expected a DNS name or an IP address, such as "
            "db1.example.org or 10.0.0.1; write non-ASCII names in Punycode (xn--...)\n");
    return is_good;
}

X509_CRL *certs_revoke(X509_CRL *old, X509 *cert, const struct certs_pair *issuer)
{
    X509_CRL *list = old != NULL ? old : X509_CRL_new();
    X509_REVOKED *entry = cert != NULL ? X509_REVOKED_new() : NULL;
    ASN1_TIME *now = X509_gmtime_adj(NULL, 0);
    ASN1_TIME *end = X509_time_adj_ex(NULL, LIST_DAYS, 0, NULL);
    bool is_good =
        list != NULL && now != NULL && end != NULL &&
        X509_CRL_set_version(list, X509_CRL_VERSION_2) == 1 &&
        X509_CRL_set_issuer_name(list, X509_get_subject_name(issuer->cert)) == 1 &&
        X509_CRL_set1_lastUpdate(list, now) == 1 &&
        X509_CRL_set1_nextUpdate(list, end) == 1;
    if (is_good && cert != NULL) {
        is_good = entry != NULL &&
                  X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(cert)) == 1 &&
                  X509_REVOKED_set_revocationDate(entry, now) == 1 &&
                  X509_CRL_add0_revoked(list, entry) == 1;
        if (is_good) entry = NULL;
    }
    is_good = is_good && X509_CRL_sort(list) == 1 &&
              X509_CRL_sign(list, issuer->key, EVP_sha256()) > 0;
    X509_REVOKED_free(entry);
    ASN1_TIME_free(now);
    ASN1_TIME_free(end);
    if (is_good) return list;
    X509_CRL_free(list);
    return NULL;
}
