/* certs.c - rukun certs ...: certificates for those who have no authority of their own. */
#include "cli/pki/certs.h"

#include <dirent.h>
#include <errno.h>
#include <jansson.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/secrets/stderr.h"
#include "cli.h"
#include "pem/pem.h"

enum {
    DAYS = 365,
    ROOT_DAYS = 3650,
    DAYS_MOST = 36500,
    NAME_MAX_SIZE = 63,
    DAY_SECONDS = 86400
};

#define NODE_USAGE    "serverAuth,clientAuth"
#define CLIENT_USAGE  "clientAuth"
#define CERTS_OPTIONS CLI_BIT(FOLDER)

static const char *folder_of(const struct cli *cli)
{
    return cli->folder != NULL ? cli->folder : "certs";
}

static bool is_name(const char *name)
{
    size_t size = strlen(name);
    bool is_good = size > 0 && size <= NAME_MAX_SIZE && name[0] != '.' &&
                   strcmp(name, "ca") != 0 && strcmp(name, "revoked") != 0 &&
                   strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
                                "0123456789._-") == size;
    if (!is_good)
        fprintf(rk_stderr(),
                "rukun: invalid name: use 1 to 63 letters, digits, '.', '_' or '-', "
                "without a leading '.'; \"ca\" and \"revoked\" are reserved\n");
    return is_good;
}

/* A name, or the file of it that a shell completes; cut in place. */
static const char *name_of(const struct cli *cli, char *typed)
{
    char *slash = strrchr(typed, '/'), *name = slash != NULL ? slash + 1 : typed;
    size_t size = strlen(name);
    bool is_file = size > 4 && (strcmp(name + size - 4, ".pem") == 0 ||
                                strcmp(name + size - 4, ".key") == 0);
    if (is_file && !certs_has(folder_of(cli), name, "pem")) name[size - 4] = '\0';
    return name;
}

static bool is_life(const struct cli *cli)
{
    if (!CLI_HAS(cli, DAYS) || (cli->days > 0 && cli->days <= DAYS_MOST)) return true;
    fprintf(rk_stderr(), "rukun: invalid value \"%llu\" for --days: expected 1 to %d\n",
            (unsigned long long)cli->days, DAYS_MOST);
    return false;
}

static json_t *path_of(const struct cli *cli, const char *name, const char *extension)
{
    return json_sprintf("%s/%s.%s", folder_of(cli), name, extension);
}

/* Prints the list of paths with -o json, releases it, and returns the exit code. */
static int report(const struct cli *cli, bool is_good, json_t *files)
{
    if (is_good || json_array_size(files) > 0)
        cli_print_object(cli, json_pack("{s:b, s:O}", "ok", is_good, "files", files));
    json_decref(files);
    return is_good ? EXIT_DONE : EXIT_ERROR;
}

/* For a verb that writes one file, or two if `second` is not NULL. */
static int report_files(const struct cli *cli, bool is_good, json_t *first, json_t *second)
{
    json_t *files = json_pack("[o*, o*]", first, second);
    if (!is_good) json_array_clear(files);
    return report(cli, is_good, files);
}

/* --- the authority ------------------------------------------------------------------- */

static bool make_authority(struct certs_pair *out, const char *folder, bool has_former)
{
    unsigned char mark[4];
    char name[40];
    if (RAND_bytes(mark, sizeof(mark)) != 1) return false;
    (void)snprintf(name, sizeof(name), "Rukun CA %02x%02x%02x%02x", mark[0], mark[1],
                   mark[2], mark[3]);
    const struct certs_wish wish = {.name = name, .days = ROOT_DAYS};
    *out = (struct certs_pair){NULL, certs_key_new()};
    /* The certificate first: without its key the former pair is no pair any more, and says
     * so. */
    if (out->key != NULL && certs_sign(out, &wish, NULL) &&
        certs_store_cert(folder, "ca", out->cert, has_former) &&
        certs_store_key(folder, "ca", out->key))
        return true;
    certs_pair_fini(out);
    return false;
}

/* With --tls-crl, a node rejects every certificate of a CA that has no CRL. */
static bool add_empty_list(const char *folder, const struct certs_pair *issuer)
{
    X509_CRL *list = certs_revoke(NULL, NULL, issuer);
    bool is_good = list != NULL && certs_store_list(folder, list, true);
    X509_CRL_free(list);
    return is_good;
}

static bool load_authority(struct certs_pair *out, const char *folder)
{
    if (certs_has(folder, "ca", "key")) return certs_load(out, folder, "ca");
    fprintf(rk_stderr(),
            "rukun: %s/ca.key does not exist; run this where the CA was created, or pass "
            "its directory with --dir\n",
            folder);
    return false;
}

/* Loads the CA in order to sign. A certificate is useless once its CA has expired. */
static bool load_issuer(struct certs_pair *out, const char *folder)
{
    if (!load_authority(out, folder)) return false;
    int64_t left = rk_pem_seconds(X509_get0_notAfter(out->cert)) - (int64_t)time(NULL);
    if (left <= 0) {
        fprintf(rk_stderr(),
                "rukun: the CA in %s/ca.pem has expired; run rukun certs rotate\n", folder);
        certs_pair_fini(out);
    } else if (left < (int64_t)DAYS * DAY_SECONDS) {
        fprintf(rk_stderr(),
                "rukun: the CA in %s/ca.pem expires in %d days; run rukun certs rotate\n",
                folder, (int)(left / DAY_SECONDS));
    }
    return left > 0;
}

static bool open_authority(struct certs_pair *out, const char *folder)
{
    if (certs_has(folder, "ca", "pem") || certs_has(folder, "ca", "key"))
        return load_issuer(out, folder);
    if (mkdir(folder, 0755) != 0 && errno != EEXIST) {
        fprintf(rk_stderr(), "rukun: %s: %s\n", folder, strerror(errno));
        return false;
    }
    if (!make_authority(out, folder, false)) return false;
    fprintf(rk_stderr(), "rukun: created a new CA in %s/ca.pem\n", folder);
    fprintf(rk_stderr(),
            "rukun: keep %s/ca.key off the nodes: it can issue node and client "
            "certificates\n",
            folder);
    if (add_empty_list(folder, out)) return true;
    certs_pair_fini(out);
    return false;
}

static bool is_issued_by(X509 *issuer, X509 *cert)
{
    return X509_check_issued(issuer, cert) == X509_V_OK &&
           X509_verify(cert, X509_get0_pubkey(issuer)) == 1;
}

/* By the current CA, or by a former one that is not retired yet. */
static bool is_issued_here(const char *folder, X509 *cert)
{
    STACK_OF(X509) *cas = certs_load_all(folder, "ca", "pem");
    bool is_issued = false;
    for (int i = 0; i < sk_X509_num(cas); i++)
        is_issued |= is_issued_by(sk_X509_value(cas, i), cert);
    certs_free_all(cas);
    return is_issued;
}

static int certs_rotate(struct cli *cli)
{
    const char *folder = folder_of(cli);
    struct certs_pair former, issuer;
    if (!load_authority(&former, folder)) return EXIT_ERROR;
    /* This is the last chance to sign a CRL with the former key. */
    bool is_good = certs_has(folder, "revoked", "pem") || add_empty_list(folder, &former);
    certs_pair_fini(&former);
    if (!is_good || !make_authority(&issuer, folder, true)) return EXIT_ERROR;
    is_good = add_empty_list(folder, &issuer);
    certs_pair_fini(&issuer);
    fprintf(rk_stderr(), "rukun: %s/ca.pem now contains the new and the previous CA\n",
            folder);
    fprintf(rk_stderr(), "rukun: copy it to all nodes and clients, and revoked.pem to the "
                         "nodes that use --tls-crl\n");
    fprintf(rk_stderr(), "rukun: then run \"rukun certs renew\"\n");
    return report_files(cli, is_good, path_of(cli, "ca", "pem"),
                        path_of(cli, "revoked", "pem"));
}

/* --- nodes and clients --------------------------------------------------------------- */

static bool is_node(X509 *cert)
{
    return X509_check_purpose(cert, X509_PURPOSE_SSL_SERVER, 0) == 1;
}

/* The key stays, so only one file changes and a running node never sees a mismatch. */
static bool reissue(const struct cli *cli, const char *name, X509 *old,
                    GENERAL_NAMES *names, const struct certs_pair *issuer)
{
    const char *folder = folder_of(cli);
    long days = (long)((rk_pem_seconds(X509_get0_notAfter(old)) -
                        rk_pem_seconds(X509_get0_notBefore(old))) /
                       DAY_SECONDS);
    const struct certs_wish wish = {.name = name,
                                    .usage = is_node(old) ? NODE_USAGE : CLIENT_USAGE,
                                    .names = names,
                                    .days = cli->days != 0 ? (long)cli->days
                                            : days > 0     ? days
                                                           : 1};
    struct certs_pair pair = {NULL, NULL};
    if (certs_has(folder, name, "key"))
        (void)certs_load(&pair, folder, name);
    else
        pair.key = X509_get_pubkey(old);
    bool is_good = pair.key != NULL && certs_sign(&pair, &wish, issuer) &&
                   certs_keep_replaced(folder, name, old) &&
                   certs_store_cert(folder, name, pair.cert, false);
    if (is_good && !cli->is_json) printf("%s/%s.pem\n", folder, name);
    certs_pair_fini(&pair);
    return is_good;
}

/* Counts the names that `in` lacks, and prints them if there is a prefix. */
static int count_missing(GENERAL_NAMES *names, const GENERAL_NAMES *in, const char *prefix)
{
    int count = 0;
    BIO *out = prefix != NULL ? BIO_new_fp(rk_stderr(), BIO_NOCLOSE) : NULL;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        if (certs_has_name(in, sk_GENERAL_NAME_value(names, i))) continue;
        count++;
        if (out == NULL) continue;
        (void)BIO_puts(out, prefix);
        (void)GENERAL_NAME_print(out, sk_GENERAL_NAME_value(names, i));
        (void)BIO_puts(out, "\n");
    }
    BIO_free(out);
    return count;
}

/* The name has a certificate already. Only a node's hosts can be changed. */
static bool change_hosts(const struct cli *cli, GENERAL_NAMES *names)
{
    const char *folder = folder_of(cli), *name = cli->arguments[0];
    struct certs_pair issuer = {NULL, NULL};
    X509 *old = certs_load_cert(folder, name);
    if (old == NULL) return false;
    GENERAL_NAMES *former = X509_get_ext_d2i(old, NID_subject_alt_name, NULL, NULL);
    bool is_good = false;
    if (is_node(old) != (names != NULL))
        fprintf(rk_stderr(),
                "rukun: %s/%s.pem already exists and is a %s certificate; choose another "
                "name, or run "
                "rukun certs revoke %s first\n",
                folder, name, is_node(old) ? "node" : "client", name);
    else if (cli->argument_count == 1 ||
             count_missing(names, former, NULL) + count_missing(former, names, NULL) == 0)
        fprintf(rk_stderr(),
                "rukun: %s/%s.pem already exists; to extend it, run rukun certs renew "
                "%s%s; for a new key, run rukun certs revoke %s first\n",
                folder, name, name,
                names != NULL ? "; to change its hosts, pass the new list" : "", name);
    else
        is_good = load_issuer(&issuer, folder) && reissue(cli, name, old, names, &issuer);
    if (is_good) {
        (void)count_missing(former, names, "rukun: the certificate no longer lists ");
        fprintf(rk_stderr(), "rukun: copy %s/%s.pem to the node; its key is unchanged\n",
                folder, name);
    }
    certs_pair_fini(&issuer);
    GENERAL_NAMES_free(former);
    X509_free(old);
    return is_good;
}

/* names: NULL for a client. */
static int make(struct cli *cli, const char *usage, GENERAL_NAMES *names)
{
    const char *folder = folder_of(cli), *name = cli->arguments[0];
    const struct certs_wish wish = {.name = name,
                                    .usage = usage,
                                    .names = names,
                                    .days = cli->days != 0 ? (long)cli->days : DAYS};
    struct certs_pair issuer, pair = {NULL, NULL};
    if (!is_name(name) || !is_life(cli)) return EXIT_USAGE;
    bool has_key = certs_has(folder, name, "key"),
         has_cert = certs_has(folder, name, "pem");
    if (has_key && has_cert)
        return report_files(cli, change_hosts(cli, names), path_of(cli, name, "pem"), NULL);
    if (!open_authority(&issuer, folder)) return EXIT_ERROR;
    /* One of the two files was lost or moved away. */
    X509 *old = has_cert ? certs_load_cert(folder, name) : NULL;
    pair.key = has_key ? certs_load_key(folder, name) : certs_key_new();
    bool is_good = pair.key != NULL && certs_sign(&pair, &wish, &issuer) &&
                   (old == NULL || certs_keep_replaced(folder, name, old)) &&
                   (has_key || certs_store_key(folder, name, pair.key)) &&
                   certs_store_cert(folder, name, pair.cert, false);
    if (is_good && isatty(STDERR_FILENO))
        fprintf(rk_stderr(), "rukun: created %s/%s.pem%s\n", folder, name,
                has_key ? "" : " and its key");
    if (is_good && has_cert)
        fprintf(rk_stderr(),
                "rukun: %s/%s.key is a new key; copy it together with %s.pem\n", folder,
                name, name);
    X509_free(old);
    certs_pair_fini(&pair);
    certs_pair_fini(&issuer);
    return report_files(cli, is_good, path_of(cli, name, "pem"),
                        has_key ? NULL : path_of(cli, name, "key"));
}

static int certs_node(struct cli *cli)
{
    static const char *const own[] = {"localhost", "127.0.0.1", "::1"};
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    bool is_good = names != NULL;
    if (is_good) is_good = certs_add_node_name(names, cli->arguments[0]);
    int code = is_good ? EXIT_DONE : EXIT_ERROR;
    for (int i = 1; i < cli->argument_count && code == EXIT_DONE; i++)
        code = certs_add_hosts(names, cli->arguments[i]) ? EXIT_DONE : EXIT_USAGE;
    for (int i = 0; i < 3 && is_good; i++)
        is_good = certs_add_name(names, own[i]);
    if (code == EXIT_DONE) code = is_good ? make(cli, NODE_USAGE, names) : EXIT_ERROR;
    GENERAL_NAMES_free(names);
    return code;
}

static int certs_client(struct cli *cli)
{
    return make(cli, CLIENT_USAGE, NULL);
}

/* --- what is there ------------------------------------------------------------------- */

static int is_certificate_file(const struct dirent *entry)
{
    size_t size = strlen(entry->d_name);
    return size > 4 && strcmp(entry->d_name + size - 4, ".pem") == 0 &&
           strcmp(entry->d_name, "ca.pem") != 0 &&
           strcmp(entry->d_name, "revoked.pem") != 0;
}

/* A key may have been moved to its machine. Without it, a file counts only if this CA
 * issued it under that name: copies and bundles are not to be signed. */
static bool is_managed(const char *folder, const char *name)
{
    char subject[NAME_MAX_SIZE + 1] = "", path[1024], why[RK_PEM_WHY_MAX];
    struct rk_pem pem = {0};
    if (certs_has(folder, name, "key")) return true;
    (void)snprintf(path, sizeof(path), "%.900s/%.64s.pem", folder, name);
    X509 *cert = rk_pem_read(&pem, path, why) == RK_OK ? sk_X509_value(pem.certs, 0) : NULL;
    if (cert != NULL) rk_pem_common_name(cert, subject, sizeof(subject));
    bool is_ours =
        cert != NULL && strcmp(subject, name) == 0 && is_issued_here(folder, cert);
    rk_pem_fini(&pem);
    return is_ours;
}

static int find_names(struct dirent ***out, const char *folder)
{
    int all = scandir(folder, out, is_certificate_file, alphasort), count = 0;
    if (all < 0) fprintf(rk_stderr(), "rukun: %s: %s\n", folder, strerror(errno));
    for (int i = 0; i < all; i++) {
        struct dirent *entry = (*out)[i];
        entry->d_name[strlen(entry->d_name) - 4] = '\0';
        if (is_managed(folder, entry->d_name))
            (*out)[count++] = entry;
        else
            free(entry);
    }
    return all < 0 ? all : count;
}

static void free_names(struct dirent **names, int count)
{
    for (int i = 0; i < count; i++)
        free(names[i]);
    if (count >= 0) free(names);
}

static bool renew(const struct cli *cli, const char *name, const struct certs_pair *issuer,
                  bool is_forced, json_t *files)
{
    X509 *cert = certs_load_cert(folder_of(cli), name);
    if (cert == NULL) return false;
    int64_t begin = rk_pem_seconds(X509_get0_notBefore(cert));
    int64_t end = rk_pem_seconds(X509_get0_notAfter(cert));
    bool is_due = is_forced || (int64_t)time(NULL) > begin + (end - begin) / 3 * 2 ||
                  !is_issued_by(issuer->cert, cert);
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    bool is_good = !is_due || reissue(cli, name, cert, names, issuer);
    if (is_due && is_good) json_array_append_new(files, path_of(cli, name, "pem"));
    GENERAL_NAMES_free(names);
    X509_free(cert);
    return is_good;
}

static int certs_renew(struct cli *cli)
{
    const char *folder = folder_of(cli);
    struct certs_pair issuer;
    struct dirent **names = NULL;
    int count = cli->argument_count;
    if (!is_life(cli)) return EXIT_USAGE;
    if (!load_issuer(&issuer, folder)) return EXIT_ERROR;
    bool is_good = true, is_forced = count > 0;
    json_t *files = json_array();
    if (!is_forced) count = find_names(&names, folder);
    for (int i = 0; i < count; i++) {
        const char *name = is_forced ? name_of(cli, cli->arguments[i]) : names[i]->d_name;
        bool is_known = strcmp(name, "ca") != 0 && certs_has(folder, name, "pem");
        if (!is_known)
            fprintf(rk_stderr(),
                    "rukun: %s has no node or client named %s; rukun certs node NAME "
                    "HOST... sets a node's hosts, and rukun certs rotate replaces the CA\n",
                    folder, name);
        is_good &= is_known && renew(cli, name, &issuer, is_forced, files);
    }
    if (!is_forced) free_names(names, count);
    if (is_good && count >= 0 && json_array_size(files) == 0 && isatty(STDERR_FILENO))
        fprintf(rk_stderr(), "rukun: no certificate is due for renewal\n");
    certs_pair_fini(&issuer);
    return report(cli, is_good && count >= 0, files);
}

static int certs_retire(struct cli *cli)
{
    const char *folder = folder_of(cli);
    struct certs_pair issuer;
    struct dirent **names = NULL;
    if (!load_authority(&issuer, folder)) return EXIT_ERROR;
    int count = find_names(&names, folder);
    for (int i = 0; i < count; i++) {
        X509 *cert = certs_load_cert(folder, names[i]->d_name);
        if (cert != NULL && !is_issued_by(issuer.cert, cert))
            fprintf(
                rk_stderr(),
                "rukun: %s.pem was issued by a previous CA; run rukun certs renew %s and "
                "install the result before you distribute ca.pem\n",
                names[i]->d_name, names[i]->d_name);
        X509_free(cert);
    }
    free_names(names, count);
    bool is_good = certs_store_cert(folder, "ca", issuer.cert, false);
    certs_pair_fini(&issuer);
    return report_files(cli, is_good, path_of(cli, "ca", "pem"), NULL);
}

/* Lists all of the name's certificates that the current CA has issued. Former CAs have no
 * key here any more, so *has_former reports certificates that cannot be revoked. */
static bool list_revoked(const char *folder, const STACK_OF(X509) * certs,
                         const struct certs_pair *issuer, bool *has_former)
{
    bool has_list = certs_has(folder, "revoked", "pem");
    X509_CRL *list = has_list ? certs_load_list(folder) : certs_revoke(NULL, NULL, issuer);
    for (int i = 0; list != NULL && i < sk_X509_num(certs); i++) {
        X509 *cert = sk_X509_value(certs, i);
        if (is_issued_by(issuer->cert, cert))
            list = certs_revoke(list, cert, issuer);
        else
            *has_former |= is_issued_here(folder, cert);
    }
    bool is_good = list != NULL && certs_store_list(folder, list, !has_list);
    X509_CRL_free(list);
    return is_good;
}

static int certs_revoke_one(struct cli *cli)
{
    const char *folder = folder_of(cli), *name = name_of(cli, cli->arguments[0]);
    struct certs_pair issuer;
    bool has_former = false;
    if (!is_name(name)) return EXIT_USAGE;
    if (!load_authority(&issuer, folder)) return EXIT_ERROR;
    X509 *cert = certs_load_cert(folder, name);
    STACK_OF(X509) *certs = cert != NULL ? certs_load_all(folder, name, "replaced") : NULL;
    bool is_good = certs != NULL && sk_X509_push(certs, cert) > 0;
    if (!is_good) X509_free(cert);
    /* The files go, so that renew does not certify the key again. */
    is_good = is_good && list_revoked(folder, certs, &issuer, &has_former) &&
              certs_remove(folder, name);
    certs_free_all(certs);
    certs_pair_fini(&issuer);
    if (!is_good) return EXIT_ERROR;
    fprintf(rk_stderr(),
            "rukun: copy %s/revoked.pem to all nodes and set --tls-crl to it\n", folder);
    if (has_former)
        fprintf(
            rk_stderr(),
            "rukun: %s was removed, but its certificate from a previous CA stays valid "
            "until you finish the rotation: rukun certs renew, then rukun certs retire\n",
            name);
    return report(cli, !has_former, json_pack("[o*]", path_of(cli, "revoked", "pem")));
}

static json_t *row_of(const char *folder, const char *name, const char *separator)
{
    char end[32] = "", hosts[512] = "";
    X509 *cert = certs_load_cert(folder, name);
    if (cert == NULL) return NULL;
    time_t until = (time_t)rk_pem_seconds(X509_get0_notAfter(cert));
    struct tm parts;
    (void)strftime(end, sizeof(end), "%Y-%m-%d", gmtime_r(&until, &parts));
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    BIO *text = BIO_new(BIO_s_mem());
    for (int i = 0; text != NULL && i < sk_GENERAL_NAME_num(names); i++) {
        (void)BIO_puts(text, i > 0 ? separator : "");
        (void)GENERAL_NAME_print(text, sk_GENERAL_NAME_value(names, i));
    }
    int size = text != NULL ? BIO_read(text, hosts, sizeof(hosts) - 1) : 0;
    hosts[size > 0 ? size : 0] = '\0';
    json_t *row = json_pack("{s:s,s:s,s:s,s:s}", "name", name, "kind",
                            is_node(cert) ? "node" : "client", "ends", end, "names", hosts);
    BIO_free(text);
    GENERAL_NAMES_free(names);
    X509_free(cert);
    return row;
}

static int certs_list(struct cli *cli)
{
    struct dirent **names = NULL;
    int count = find_names(&names, folder_of(cli));
    if (count < 0) return EXIT_ERROR;
    json_t *rows = json_array();
    for (int i = 0; i < count; i++) {
        json_t *row = row_of(folder_of(cli), names[i]->d_name, cli->is_json ? " " : ", ");
        if (row != NULL) (void)json_array_append_new(rows, row);
    }
    json_t *all = json_pack("{s:o}", "certificates", rows);
    char *text = json_dumps(all, JSON_COMPACT);
    if (text != NULL) cli_print(cli, "certs.list", text, strlen(text));
    free(text);
    json_decref(all);
    free_names(names, count);
    return text != NULL ? EXIT_DONE : EXIT_ERROR;
}

const struct cli_command cli_certs_commands[] = {
    {"certs", "node", "NAME [HOST ...]", "create a node certificate, or change its hosts",
     CERTS_OPTIONS | CLI_BIT(DAYS), 1, 32, false, certs_node},
    {"certs", "client", "NAME", "create a client certificate",
     CERTS_OPTIONS | CLI_BIT(DAYS), 1, 1, false, certs_client},
    {"certs", "list", "", "list certificates and their expiry dates", CERTS_OPTIONS, 0, 0,
     false, certs_list},
    {"certs", "renew", "[NAME ...]", "renew certificates", CERTS_OPTIONS | CLI_BIT(DAYS), 0,
     256, false, certs_renew},
    {"certs", "revoke", "NAME", "revoke a certificate", CERTS_OPTIONS, 1, 1, false,
     certs_revoke_one},
    {"certs", "rotate", "", "create a new CA", CERTS_OPTIONS, 0, 0, false, certs_rotate},
    {"certs", "retire", "", "remove previous CAs from ca.pem", CERTS_OPTIONS, 0, 0, false,
     certs_retire},
    {NULL, NULL, NULL, NULL, 0, 0, 0, false, NULL},
};
