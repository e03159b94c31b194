/* pem.h - loads certificates, keys and revocation lists from PEM, DER and PKCS #7 files.
 *
 * PEM blocks can be in any order, with other text between them. A file with a truncated or
 * corrupt block is rejected as a whole, with the cause. */
#ifndef RK_PEM_PEM_H
#define RK_PEM_PEM_H

#include "base/bytes.h"

#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <sys/stat.h>

enum {
    RK_PEM_FILE_MAX = 16 << 20,
    RK_PEM_WHY_MAX = 160,
};

/* What a file holds; zeroed before the first use. */
struct rk_pem {
    STACK_OF(X509) * certs;     /* in their order; owned, as all here */
    STACK_OF(X509_CRL) * lists; /* of revoked certificates */
    EVP_PKEY *key;              /* the first one */
    const char *other;          /* instead of a key, or of anything: what there is */
};

/* A file has at most RK_PEM_FILE_MAX bytes. Call rk_pem_fini after an error, too.
 * RK_EINVAL: why is the end of a sentence that begins with the file. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_pem_parse(struct rk_pem *out, struct rk_slice file,
                                          char why[RK_PEM_WHY_MAX]);
RK_MUST_CHECK enum rk_status rk_pem_read(struct rk_pem *out, const char *path,
                                         char why[RK_PEM_WHY_MAX]);
void rk_pem_fini(struct rk_pem *pem);

/* Which file it is and since when, to be compared as bytes with what it was before. */
struct rk_pem_seen {
    ino_t inode;
    off_t size;
    struct timespec changed;
};
/* Zeros where there is none. */
void rk_pem_look(struct rk_pem_seen *out, const char *path);

/* The path of a file with a secret, for a message. A path that names no file is withheld,
 * because it may be the secret itself. */
const char *rk_pem_shown_path(const char *path);

/* All of a file; as above. */
RK_MUST_CHECK enum rk_status rk_pem_load(struct rk_buf *out, const char *path,
                                         char why[RK_PEM_WHY_MAX]);

/* A certificate, those between it and its authority, and its key. key: NULL or "" where it
 * is in the same file. *wrong: which of the two is not as it should be. */
RK_MUST_CHECK enum rk_status rk_pem_use_pair(SSL_CTX *to, const char *cert, const char *key,
                                             const char **wrong, char why[RK_PEM_WHY_MAX]);
/* In seconds since 1970; 0 if the time is malformed. */
int64_t rk_pem_seconds(const ASN1_TIME *time);
/* Positive for a future time, negative for any other, and 0 for a malformed one. */
int rk_pem_compare_to_now(const ASN1_TIME *time);
/* The certificates and lists in a store, which must outlive the result. NULL if memory runs
 * out, which OpenSSL's functions treat as an empty stack. */
STACK_OF(X509_OBJECT) * rk_pem_objects_new(X509_STORE *store);
void rk_pem_objects_free(STACK_OF(X509_OBJECT) * objects);
/* Whose certificate it is, by its common name. "": it has none, or none that one can rely
 * on, as several of them, one that is too long, or one with a NUL in it. */
void rk_pem_common_name(const X509 *cert, char *out, size_t size);
/* The CAs to trust, and to list in a request for a client certificate. Each one is a trust
 * anchor, so an intermediate CA does not need its root. */
RK_MUST_CHECK enum rk_status rk_pem_use_ca(SSL_CTX *to, const char *path,
                                           char why[RK_PEM_WHY_MAX]);
/* Lists of revoked certificates, without which none is trusted from then on. */
RK_MUST_CHECK enum rk_status rk_pem_use_lists(SSL_CTX *to, const char *path,
                                              char why[RK_PEM_WHY_MAX]);
/* Makes verification with this store reject a certificate if a list in the store revokes it
 * or a CA above it. Delta, partitioned and indirect lists count too. */
void rk_pem_check_revocations(X509_STORE *store);
/* Whether a list in the store revokes this CA, or a CA above it in the store. Also true
 * if memory runs out. */
bool rk_pem_is_revoked(X509_STORE *store, X509 *ca);
#endif
