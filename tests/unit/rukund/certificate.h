/* certificate.h - a self-signed certificate for tests. */
#ifndef RK_TESTS_CERTIFICATE_H
#define RK_TESTS_CERTIFICATE_H

#include "base/assert.h"

#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>

/* Writes a certificate and its key to one new file. path is a template for mkstemp. */
static inline void write_certificate(char *path)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *cert = X509_new();
    FILE *file = fdopen(mkstemp(path), "w");
    RK_ASSERT(key != NULL && cert != NULL && file != NULL);
    (void)X509_gmtime_adj(X509_getm_notBefore(cert), -3600);
    (void)X509_gmtime_adj(X509_getm_notAfter(cert), 864000);
    (void)X509_set_pubkey(cert, key);
    RK_ASSERT(X509_sign(cert, key, EVP_sha256()) > 0 && PEM_write_X509(file, cert) == 1 &&
              PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL) == 1);
    RK_ASSERT(fclose(file) == 0);
    X509_free(cert);
    EVP_PKEY_free(key);
}
#endif
