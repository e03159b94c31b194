/* certs_files.c - certificates and keys in a folder: NAME.pem and NAME.key. */
#include "cli/pki/certs.h"

#include <errno.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/secrets/stderr.h"
#include "pem/pem.h"

enum { PATH_MAX_SIZE = 1024 };

static void path_of(char out[PATH_MAX_SIZE], const char *folder, const char *name,
                    const char *kind)
{
    (void)snprintf(out, PATH_MAX_SIZE, "%.900s/%.64s.%.8s", folder, name, kind);
}

/* As people may have saved it since; *out is zeroed. */
static bool read_file(struct rk_pem *out, const char *folder, const char *name,
                      const char *kind)
{
    char path[PATH_MAX_SIZE], why[RK_PEM_WHY_MAX] = "out of memory";
    path_of(path, folder, name, kind);
    if (rk_pem_read(out, path, why) == RK_OK) return true;
    (void)fprintf(rk_stderr(), "rukun: %s: %s\n", path, why);
    return false;
}

static void complain(const char *folder, const char *name, const char *kind)
{
    (void)fprintf(rk_stderr(),
                  "rukun: %s/%s.%s does not contain the expected certificate, key or CRL\n",
                  folder, name, kind);
}

bool certs_has(const char *folder, const char *name, const char *kind)
{
    char path[PATH_MAX_SIZE];
    path_of(path, folder, name, kind);
    return access(path, F_OK) == 0;
}

bool certs_remove(const char *folder, const char *name)
{
    char path[PATH_MAX_SIZE];
    path_of(path, folder, name, "key");
    bool is_gone = unlink(path) == 0 || errno == ENOENT;
    path_of(path, folder, name, "replaced");
    is_gone &= unlink(path) == 0 || errno == ENOENT;
    path_of(path, folder, name, "pem");
    return unlink(path) == 0 && is_gone;
}

X509 *certs_load_cert(const char *folder, const char *name)
{
    struct rk_pem pem = {0};
    if (!read_file(&pem, folder, name, "pem")) return NULL;
    X509 *cert = sk_X509_shift(pem.certs);
    rk_pem_fini(&pem);
    if (cert == NULL) complain(folder, name, "pem");
    return cert;
}

STACK_OF(X509) * certs_load_all(const char *folder, const char *name, const char *kind)
{
    struct rk_pem pem = {0};
    if (certs_has(folder, name, kind) && !read_file(&pem, folder, name, kind)) return NULL;
    STACK_OF(X509) *certs = pem.certs != NULL ? pem.certs : sk_X509_new_null();
    pem.certs = NULL;
    rk_pem_fini(&pem);
    return certs;
}

void certs_free_all(STACK_OF(X509) * certs)
{
    sk_X509_pop_free(certs, X509_free);
}

EVP_PKEY *certs_load_key(const char *folder, const char *name)
{
    struct rk_pem pem = {0};
    (void)prctl(PR_SET_DUMPABLE, 0); /* no core has the key */
    if (!read_file(&pem, folder, name, "key")) return NULL;
    EVP_PKEY *key = pem.key;
    pem.key = NULL;
    rk_pem_fini(&pem);
    if (key == NULL) complain(folder, name, "key");
    return key;
}

bool certs_load(struct certs_pair *pair, const char *folder, const char *name)
{
    *pair = (struct certs_pair){certs_load_cert(folder, name), NULL};
    if (pair->cert != NULL) pair->key = certs_load_key(folder, name);
    if (pair->key != NULL && X509_check_private_key(pair->cert, pair->key) == 1)
        return true;
    if (pair->key != NULL)
        (void)fprintf(rk_stderr(),
                      "rukun: %s/%s.key does not match the certificate %s.pem\n", folder,
                      name, name);
    certs_pair_fini(pair);
    return false;
}

/* A file beside the one that is meant, which finish_file puts in its place. */
static FILE *begin_file(char fresh[PATH_MAX_SIZE], const char *folder, mode_t mode)
{
    (void)snprintf(fresh, PATH_MAX_SIZE, "%.900s/.new-XXXXXX", folder);
    int fd = mkstemp(fresh);
    FILE *file = fd >= 0 && fchmod(fd, mode) == 0 ? fdopen(fd, "w") : NULL;
    if (file != NULL) return file;
    (void)fprintf(rk_stderr(), "rukun: %s: %s\n", folder, strerror(errno));
    if (fd >= 0) {
        (void)close(fd);
        (void)unlink(fresh);
    }
    return NULL;
}

static bool finish_file(FILE *file, bool is_good, const char *fresh, const char *path)
{
    is_good = is_good && fflush(file) == 0 && fsync(fileno(file)) == 0;
    is_good = (fclose(file) == 0) && is_good && rename(fresh, path) == 0;
    if (is_good) return true;
    (void)fprintf(rk_stderr(),
                  "rukun: cannot write %s; check the permissions and free space\n", path);
    (void)unlink(fresh);
    return false;
}

static bool copy_certs(FILE *to, const char *folder, const char *name)
{
    struct rk_pem former = {0};
    bool is_good = read_file(&former, folder, name, "pem");
    for (int i = 0; is_good && i < sk_X509_num(former.certs); i++)
        is_good = PEM_write_X509(to, sk_X509_value(former.certs, i)) == 1;
    rk_pem_fini(&former);
    return is_good;
}

bool certs_store_cert(const char *folder, const char *name, X509 *cert, bool has_former)
{
    char fresh[PATH_MAX_SIZE], path[PATH_MAX_SIZE];
    path_of(path, folder, name, "pem");
    FILE *file = begin_file(fresh, folder, 0644);
    if (file == NULL) return false;
    bool is_good = PEM_write_X509(file, cert) == 1;
    if (is_good && has_former) is_good = copy_certs(file, folder, name);
    return finish_file(file, is_good, fresh, path);
}

bool certs_keep_replaced(const char *folder, const char *name, X509 *cert)
{
    char fresh[PATH_MAX_SIZE], path[PATH_MAX_SIZE];
    path_of(path, folder, name, "replaced");
    STACK_OF(X509) *earlier = certs_load_all(folder, name, "replaced");
    FILE *file = earlier != NULL ? begin_file(fresh, folder, 0644) : NULL;
    bool is_good = file != NULL && PEM_write_X509(file, cert) == 1;
    for (int i = 0; is_good && i < sk_X509_num(earlier); i++)
        if (rk_pem_compare_to_now(X509_get0_notAfter(sk_X509_value(earlier, i))) >= 0)
            is_good = PEM_write_X509(file, sk_X509_value(earlier, i)) == 1;
    certs_free_all(earlier);
    return file != NULL && finish_file(file, is_good, fresh, path);
}

bool certs_store_key(const char *folder, const char *name, const EVP_PKEY *key)
{
    char fresh[PATH_MAX_SIZE], path[PATH_MAX_SIZE];
    path_of(path, folder, name, "key");
    FILE *file = begin_file(fresh, folder, 0600);
    if (file == NULL) return false;
    bool is_good = PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL) == 1;
    return finish_file(file, is_good, fresh, path);
}

X509_CRL *certs_load_list(const char *folder)
{
    struct rk_pem pem = {0};
    if (!read_file(&pem, folder, "revoked", "pem")) return NULL;
    X509_CRL *list = sk_X509_CRL_shift(pem.lists);
    rk_pem_fini(&pem);
    if (list == NULL) complain(folder, "revoked", "pem");
    return list;
}

bool certs_store_list(const char *folder, X509_CRL *list, bool is_new)
{
    char fresh[PATH_MAX_SIZE], path[PATH_MAX_SIZE];
    struct rk_pem former = {0};
    path_of(path, folder, "revoked", "pem");
    if (certs_has(folder, "revoked", "pem") &&
        !read_file(&former, folder, "revoked", "pem"))
        return false;
    FILE *file = begin_file(fresh, folder, 0644);
    bool is_good = file != NULL && PEM_write_X509_CRL(file, list) == 1;
    for (int i = is_new ? 0 : 1; is_good && i < sk_X509_CRL_num(former.lists); i++)
        is_good = PEM_write_X509_CRL(file, sk_X509_CRL_value(former.lists, i)) == 1;
    rk_pem_fini(&former);
    return file != NULL && finish_file(file, is_good, fresh, path);
}
