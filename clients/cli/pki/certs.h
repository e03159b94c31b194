/* certs.h - keys, certificates and authorities as files, for `rukun certs`. */
#ifndef RUKUN_CLI_CERTS_H
#define RUKUN_CLI_CERTS_H

#include <openssl/evp.h>
#include <openssl/x509v3.h>
#include <stdbool.h>

/* One certificate and its key; each is owned. */
struct certs_pair {
    X509 *cert;
    EVP_PKEY *key;
};

/* What is to be certified. */
struct certs_wish {
    const char *name;
    const char *usage;    /* extendedKeyUsage; NULL: an authority */
    GENERAL_NAMES *names; /* or NULL; borrowed */
    long days;
};

void certs_pair_fini(struct certs_pair *pair);
EVP_PKEY *certs_key_new(void);
/* Certifies pair->key; issuer: NULL, or itself. False: OpenSSL could not. */
bool certs_sign(struct certs_pair *pair, const struct certs_wish *wish,
                const struct certs_pair *issuer);
/* Nodes identify each other by a DNS name, even if it looks like an address. */
bool certs_add_node_name(GENERAL_NAMES *names, const char *name);
/* Adds a host name or an address, unless it is there already. */
bool certs_add_name(GENERAL_NAMES *names, const char *host);
bool certs_has_name(const GENERAL_NAMES *names, GENERAL_NAME *name);
/* One or a list, also as addresses of nodes: tls://db1:7500,10.0.0.1. Says what is none. */
bool certs_add_hosts(GENERAL_NAMES *names, const char *typed);
/* The list of revoked certificates with one more (NULL: none), for a hundred years; old:
 * NULL, or what is made longer. */
X509_CRL *certs_revoke(X509_CRL *old, X509 *cert, const struct certs_pair *issuer);

/* Files below a folder. What is written takes the place of a former file at once. All say
 * on stderr what is wrong. */
bool certs_load(struct certs_pair *pair, const char *folder, const char *name);
X509 *certs_load_cert(const char *folder, const char *name);
/* All certificates in NAME.KIND, none if there is no such file; NULL after an error. Freed
 * with certs_free_all. */
STACK_OF(X509) * certs_load_all(const char *folder, const char *name, const char *kind);
void certs_free_all(STACK_OF(X509) * certs);
EVP_PKEY *certs_load_key(const char *folder, const char *name);
bool certs_has(const char *folder, const char *name, const char *kind);
/* All files of a name. */
bool certs_remove(const char *folder, const char *name);
/* cert, and behind it the certificates in the file NAME.pem that is there already, if
 * has_former. */
bool certs_store_cert(const char *folder, const char *name, X509 *cert, bool has_former);
/* Adds a certificate that is being replaced to NAME.replaced, and drops expired ones. It
 * stays valid until it expires, so revoking NAME has to list it too. */
bool certs_keep_replaced(const char *folder, const char *name, X509 *cert);
bool certs_store_key(const char *folder, const char *name, const EVP_PKEY *key);
/* revoked.pem has a list of each authority, that of the newest first, which this is. */
X509_CRL *certs_load_list(const char *folder);
/* is_new: it stands before those that are there; else it replaces the first. */
bool certs_store_list(const char *folder, X509_CRL *list, bool is_new);
#endif
