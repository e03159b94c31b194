/* Certificates and keys in all the forms in which people have them: each is taken as the
 * clean file is, or refused for what it is. */
#include "pem/pem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

enum { ROOT, BETWEEN, LEAF, COUNT };

static struct {
    X509 *certs[COUNT];
    EVP_PKEY *keys[COUNT];
    char *cert_text[COUNT]; /* PEM */
    char *key_text;         /* of the leaf */
    char folder[32];
} made;

/* --- what is made --------------------------------------------------------------------- */

static X509 *sign(int which, int issuer)
{
    static const char *const names[] = {"root", "between", "leaf"};
    X509 *cert = X509_new();
    X509V3_CTX context;
    assert_int_equal(X509_set_version(cert, X509_VERSION_3), 1);
    assert_int_equal(ASN1_INTEGER_set(X509_get_serialNumber(cert), which + 1), 1);
    assert_non_null(X509_gmtime_adj(X509_getm_notBefore(cert), -3600));
    assert_non_null(X509_gmtime_adj(X509_getm_notAfter(cert), 86400));
    X509_NAME *name = X509_NAME_new();
    assert_int_equal(X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8,
                                                (const unsigned char *)names[which], -1, -1,
                                                0),
                     1);
    assert_int_equal(X509_set_subject_name(cert, name), 1);
    X509_NAME_free(name);
    X509 *by = issuer == which ? cert : made.certs[issuer];
    assert_int_equal(X509_set_issuer_name(cert, X509_get_subject_name(by)), 1);
    assert_int_equal(X509_set_pubkey(cert, made.keys[which]), 1);
    X509V3_set_ctx(&context, by, cert, NULL, NULL, 0);
    X509_EXTENSION *basic =
        X509V3_EXT_conf_nid(NULL, &context, NID_basic_constraints,
                            which == LEAF ? "critical,CA:FALSE" : "critical,CA:TRUE");
    assert_int_equal(X509_add_ext(cert, basic, -1), 1);
    X509_EXTENSION_free(basic);
    assert_true(X509_sign(cert, made.keys[issuer], EVP_sha256()) > 0);
    return cert;
}

static char *text_of(BIO *bio)
{
    char *data;
    long size = BIO_get_mem_data(bio, &data);
    char *text = calloc(1, (size_t)size + 1);
    assert_non_null(text);
    memcpy(text, data, (size_t)size);
    BIO_free(bio);
    return text;
}

static int make_all(void **state)
{
    (void)state;
    for (int i = 0; i < COUNT; i++) {
        made.keys[i] = EVP_EC_gen("P-256");
        made.certs[i] = sign(i, i == ROOT ? ROOT : i - 1);
        BIO *bio = BIO_new(BIO_s_mem());
        assert_int_equal(PEM_write_bio_X509(bio, made.certs[i]), 1);
        made.cert_text[i] = text_of(bio);
    }
    BIO *bio = BIO_new(BIO_s_mem());
    assert_int_equal(
        PEM_write_bio_PrivateKey(bio, made.keys[LEAF], NULL, NULL, 0, NULL, NULL), 1);
    made.key_text = text_of(bio);
    (void)snprintf(made.folder, sizeof(made.folder), "/tmp/test_pem-XXXXXX");
    assert_non_null(mkdtemp(made.folder));
    return 0;
}

static int free_all(void **state)
{
    (void)state;
    for (int i = 0; i < COUNT; i++) {
        X509_free(made.certs[i]);
        EVP_PKEY_free(made.keys[i]);
        free(made.cert_text[i]);
    }
    free(made.key_text);
    return rmdir(made.folder);
}

/* --- forms of a text -------------------------------------------------------------------
 */

/* Each character of `from` becomes the text `to`. */
static void replace(struct rk_buf *out, const char *text, char from, const char *to)
{
    for (; *text != '\0'; text++)
        if (*text == from)
            rk_buf_append_string(out, to);
        else
            rk_buf_u8(out, (uint8_t)*text);
}

static void as_is(struct rk_buf *out, const char *text)
{
    rk_buf_append_string(out, text);
}

static void with_mark(struct rk_buf *out, const char *text)
{
    rk_buf_append_string(out, "\xef\xbb\xbf");
    replace(out, text, '\n', "\r\n");
}

static void old_mac(struct rk_buf *out, const char *text)
{
    replace(out, text, '\n', "\r");
}

static void utf16(struct rk_buf *out, const char *text)
{
    rk_buf_append(out, "\xff\xfe", 2);
    for (; *text != '\0'; text++) {
        rk_buf_u8(out, (uint8_t)*text);
        rk_buf_u8(out, 0);
    }
}

static void indented(struct rk_buf *out, const char *text)
{
    rk_buf_append_string(out, "tls.pem: |\n    ");
    replace(out, text, '\n', "  \n    ");
}

static void with_words(struct rk_buf *out, const char *text)
{
    rk_buf_append_string(out, "Bag Attributes\n    friendlyName: n1\nsubject=CN = n1\n\n");
    rk_buf_append_string(out, text);
    rk_buf_append_string(out, "\nIssued by Ada, who can be reached at -4711.\n");
}

/* As `echo $CERT` has it, and a variable with escapes. */
static void one_line(struct rk_buf *out, const char *text)
{
    replace(out, text, '\n', " ");
}

static void escaped(struct rk_buf *out, const char *text)
{
    rk_buf_append_string(out, "\"");
    replace(out, text, '\n', "\\n");
    rk_buf_append_string(out, "\"");
}

static void encoded(struct rk_buf *out, const char *text)
{
    size_t size = strlen(text);
    assert_int_equal(rk_buf_reserve(out, size * 2), RK_OK);
    out->size = (size_t)EVP_EncodeBlock(out->data, (const unsigned char *)text, (int)size);
}

static void with_trailing_space(struct rk_buf *out, const char *text)
{
    replace(out, text, '\n', " \t\n");
    rk_buf_append_string(out, "\n\n");
}

static void (*const forms[])(struct rk_buf *, const char *) = {as_is, with_mark, with_words,
                                                               with_trailing_space};
enum { FORMS = sizeof(forms) / sizeof(forms[0]) };

static void test_forms(void **state)
{
    char text[16384], why[RK_PEM_WHY_MAX] = "";
    (void)state;
    (void)snprintf(text, sizeof(text), "%s%s%s", made.cert_text[LEAF], made.key_text,
                   made.cert_text[ROOT]);
    for (size_t i = 0; i < FORMS; i++) {
        struct rk_pem pem = {0};
        struct rk_buf file;
        rk_buf_init(&file);
        forms[i](&file, text);
        enum rk_status status = rk_pem_parse(&pem, rk_buf_slice(&file), why);
        if (status != RK_OK || sk_X509_num(pem.certs) != 2)
            fail_msg("form %zu: %s", i, why);
        assert_int_equal(X509_cmp(sk_X509_value(pem.certs, 0), made.certs[LEAF]), 0);
        assert_int_equal(X509_cmp(sk_X509_value(pem.certs, 1), made.certs[ROOT]), 0);
        assert_int_equal(EVP_PKEY_eq(pem.key, made.keys[LEAF]), 1);
        rk_pem_fini(&pem);
        rk_buf_fini(&file);
    }
}

static void assert_rejected(struct rk_slice file, const char *cause)
{
    char why[RK_PEM_WHY_MAX] = "";
    struct rk_pem pem = {0};
    if (rk_pem_parse(&pem, file, why) != RK_EINVAL || strstr(why, cause) == NULL)
        fail_msg("%zu bytes: expected \"%s\", got \"%s\"", file.size, cause, why);
    rk_pem_fini(&pem);
}

static void test_rejected_forms(void **state)
{
    static const struct {
        void (*save)(struct rk_buf *, const char *);
        const char *cause;
    } rows[] = {{old_mac, "on one line"}, {utf16, "is UTF-16"},
                {indented, "indented"},   {one_line, "on one line"},
                {escaped, "on one line"}, {encoded, "decode base64"}};
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct rk_buf file;
        rk_buf_init(&file);
        rows[i].save(&file, made.cert_text[ROOT]);
        assert_rejected(rk_buf_slice(&file), rows[i].cause);
        rk_buf_fini(&file);
    }
}

static void test_no_file_is_partly_loaded(void **state)
{
    char text[16384];
    (void)state;
    size_t second = strlen(made.cert_text[ROOT]);
    size_t size = (size_t)snprintf(text, sizeof(text), "%s%s", made.cert_text[ROOT],
                                   made.cert_text[BETWEEN]);
    for (size_t cut = second + strlen("-----BEGIN"); cut < size - 1; cut++)
        assert_rejected(rk_slice_of(text, cut), "truncated");
    /* The BEGIN line, the first DER byte and the END line of each block. */
    const size_t places[] = {0, 28, second - 3, second, second + 28, size - 3};
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
        char original = text[places[i]];
        text[places[i]] = 'A';
        assert_rejected(rk_slice_of(text, size), "corrupt");
        text[places[i]] = original;
    }
    unsigned char *end = (unsigned char *)text;
    size_t der_size = (size_t)i2d_X509(made.certs[ROOT], &end);
    assert_true(i2d_X509(made.certs[BETWEEN], &end) > 100);
    assert_rejected(rk_slice_of(text, der_size - 1), "valid DER");
    assert_rejected(rk_slice_of(text, der_size + 100), "valid DER");
}

static void test_bundles(void **state)
{
    PKCS7 *bundle = PKCS7_new();
    (void)state;
    assert_int_equal(PKCS7_set_type(bundle, NID_pkcs7_signed), 1);
    assert_int_equal(PKCS7_content_new(bundle, NID_pkcs7_data), 1);
    for (int i = 0; i < COUNT; i++)
        assert_int_equal(PKCS7_add_certificate(bundle, made.certs[i]), 1);
    for (int is_pem = 0; is_pem < 2; is_pem++) {
        char why[RK_PEM_WHY_MAX], *data;
        struct rk_pem pem = {0};
        BIO *bio = BIO_new(BIO_s_mem());
        assert_int_equal(
            is_pem ? PEM_write_bio_PKCS7(bio, bundle) : i2d_PKCS7_bio(bio, bundle), 1);
        size_t size = (size_t)BIO_get_mem_data(bio, &data);
        assert_int_equal(rk_pem_parse(&pem, rk_slice_of(data, size), why), RK_OK);
        assert_int_equal(sk_X509_num(pem.certs), COUNT);
        rk_pem_fini(&pem);
        BIO_free(bio);
    }
    PKCS7_free(bundle);
}

static void test_binary(void **state)
{
    char why[RK_PEM_WHY_MAX] = "";
    unsigned char *der = NULL;
    struct rk_pem pem = {0};
    (void)state;
    int size = i2d_X509(made.certs[LEAF], &der);
    assert_int_equal(rk_pem_parse(&pem, rk_slice_of(der, (size_t)size), why), RK_OK);
    assert_int_equal(X509_cmp(sk_X509_value(pem.certs, 0), made.certs[LEAF]), 0);
    rk_pem_fini(&pem);
    OPENSSL_free(der);
    der = NULL;
    size = i2d_PrivateKey(made.keys[LEAF], &der);
    assert_int_equal(rk_pem_parse(&pem, rk_slice_of(der, (size_t)size), why), RK_OK);
    assert_int_equal(EVP_PKEY_eq(pem.key, made.keys[LEAF]), 1);
    rk_pem_fini(&pem);
    OPENSSL_free(der);
}

/* --- files -----------------------------------------------------------------------------
 */

static const char *write_file(char path[64], const char *name, const char *text)
{
    (void)snprintf(path, 64, "%s/%s", made.folder, name);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
    return path;
}

static void test_order(void **state)
{
    static const int orders[][COUNT] = {{LEAF, BETWEEN, ROOT},
                                        {ROOT, BETWEEN, LEAF},
                                        {BETWEEN, LEAF, ROOT},
                                        {ROOT, LEAF, BETWEEN}};
    char text[16384], path[64], why[RK_PEM_WHY_MAX] = "";
    const char *wrong;
    (void)state;
    for (size_t i = 0; i < sizeof(orders) / sizeof(orders[0]); i++) {
        SSL_CTX *context = SSL_CTX_new(TLS_server_method());
        STACK_OF(X509) *chain = NULL;
        (void)snprintf(text, sizeof(text), "%s%s%s%s", made.cert_text[orders[i][0]],
                       made.cert_text[orders[i][1]], made.key_text,
                       made.cert_text[orders[i][2]]);
        (void)write_file(path, "all", text);
        if (rk_pem_use_pair(context, path, NULL, &wrong, why) != RK_OK) fail_msg("%s", why);
        assert_int_equal(X509_cmp(SSL_CTX_get0_certificate(context), made.certs[LEAF]), 0);
        assert_int_equal(SSL_CTX_get0_chain_certs(context, &chain), 1);
        assert_int_equal(sk_X509_num(chain), 2);
        assert_int_equal(X509_cmp(sk_X509_value(chain, 0), made.certs[BETWEEN]), 0);
        assert_int_equal(X509_cmp(sk_X509_value(chain, 1), made.certs[ROOT]), 0);
        SSL_CTX_free(context);
        assert_int_equal(unlink(path), 0);
    }
}

static char *locked_key(void)
{
    BIO *bio = BIO_new(BIO_s_mem());
    assert_int_equal(PEM_write_bio_PrivateKey(bio, made.keys[LEAF], EVP_aes_128_cbc(),
                                              (const unsigned char *)"secret", 6, NULL,
                                              NULL),
                     1);
    return text_of(bio);
}

static void test_refusals(void **state)
{
    char path[64], cut[400], *locked = locked_key();
    const struct {
        const char *text, *why;
    } rows[] = {
        {"", "is empty"},
        {"no certificate", "is neither PEM nor"},
        {made.cert_text[LEAF], "contains no key, only a certificate"},
        {locked, "contains no key, only a passphrase-protected key"},
        {cut, "truncated"},
        {"-----BEGIN PRIVATE KEY-----END PRIVATE KEY-----\n", "truncated"},
        {"-----BEGIN PRIVATE KEY-----\nMII*\n-----END PRIVATE KEY-----\n", "corrupt"},
        {"-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA\n-----END OPENSSH PRIVATE KEY-----\n",
         "contains no key, only an OpenSSH key"},
    };
    (void)state;
    (void)snprintf(cut, sizeof(cut), "%.150s", made.key_text);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char cert[64], why[RK_PEM_WHY_MAX] = "";
        const char *wrong = NULL;
        SSL_CTX *context = SSL_CTX_new(TLS_server_method());
        (void)write_file(cert, "cert", made.cert_text[LEAF]);
        (void)write_file(path, "key", rows[i].text);
        assert_int_equal(rk_pem_use_pair(context, cert, path, &wrong, why), RK_EINVAL);
        if (strstr(why, rows[i].why) == NULL) fail_msg("%s: %s", rows[i].why, why);
        assert_ptr_equal(wrong, path);
        assert_int_equal(unlink(path), 0);
        assert_int_equal(unlink(cert), 0);
        SSL_CTX_free(context);
    }
    free(locked);
}

static void test_other_key_and_folder(void **state)
{
    char cert[64], key[64], why[RK_PEM_WHY_MAX] = "";
    const char *wrong = NULL;
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    (void)state;
    (void)write_file(cert, "cert", made.cert_text[BETWEEN]);
    (void)write_file(key, "key", made.key_text);
    assert_int_equal(rk_pem_use_pair(context, cert, key, &wrong, why), RK_EINVAL);
    assert_string_equal(why, "does not match the certificate");
    assert_int_equal(rk_pem_use_ca(context, made.folder, why), RK_EINVAL);
    assert_string_equal(why, "is a directory; give the path of a file");
    assert_int_equal(rk_pem_use_ca(context, key, why), RK_EINVAL);
    assert_string_equal(why, "contains no certificate, only a key");
    assert_int_equal(rk_pem_use_lists(context, cert, why), RK_EINVAL);
    assert_string_equal(why, "contains no certificate revocation list, only a certificate");
    assert_int_equal(unlink(cert), 0);
    assert_int_equal(rk_pem_use_ca(context, cert, why), RK_EINVAL);
    assert_string_equal(why, "No such file or directory");
    assert_int_equal(unlink(key), 0);
    SSL_CTX_free(context);
}

static void test_a_path_is_not_expanded(void **state)
{
    char why[RK_PEM_WHY_MAX];
    struct rk_pem pem = {0};
    (void)state;
    assert_int_equal(rk_pem_read(&pem, "~/ca.pem", why), RK_EINVAL);
    assert_non_null(strstr(why, "~ and quotes are not expanded"));
}

static void add_name(X509_NAME *subject, const char *name, int size)
{
    assert_int_equal(X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8,
                                                (const unsigned char *)name, size, -1, 0),
                     1);
}

static void test_times_compare_to_now(void **state)
{
    (void)state;
    static const long offsets_s[] = {-2 * 86400L, -3600, 0, 3600, 2 * 86400L};
    ASN1_TIME *time = ASN1_TIME_new();
    assert_int_equal(rk_pem_compare_to_now(time), 0);
    for (size_t i = 0; i < sizeof(offsets_s) / sizeof(offsets_s[0]); i++) {
        assert_non_null(X509_gmtime_adj(time, offsets_s[i]));
        assert_int_equal(rk_pem_compare_to_now(time), offsets_s[i] > 0 ? 1 : -1);
    }
    ASN1_TIME_free(time);
}

/* What an authority signs without a look makes nobody somebody else. */
static void test_common_names(void **state)
{
    (void)state;
    static const struct {
        const char *first, *second;
        int size;
        const char *wanted;
    } cases[] = {
        {"shop", NULL, -1, "shop"},      {"root\0.org", NULL, 9, ""},
        {"shop", "root", -1, ""},        {"sh\xc3\xb6p", NULL, -1, "sh\xc3\xb6p"},
        {"root and more", NULL, -1, ""}, {NULL, NULL, 0, ""},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        X509 *cert = X509_new();
        X509_NAME *subject = X509_NAME_new();
        char name[10] = "before";
        if (cases[i].first != NULL) add_name(subject, cases[i].first, cases[i].size);
        if (cases[i].second != NULL) add_name(subject, cases[i].second, -1);
        assert_int_equal(X509_set_subject_name(cert, subject), 1);
        X509_NAME_free(subject);
        rk_pem_common_name(cert, name, sizeof(name));
        assert_string_equal(name, cases[i].wanted);
        X509_free(cert);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_forms),
        cmocka_unit_test(test_rejected_forms),
        cmocka_unit_test(test_no_file_is_partly_loaded),
        cmocka_unit_test(test_bundles),
        cmocka_unit_test(test_binary),
        cmocka_unit_test(test_order),
        cmocka_unit_test(test_refusals),
        cmocka_unit_test(test_other_key_and_folder),
        cmocka_unit_test(test_a_path_is_not_expanded),
        cmocka_unit_test(test_common_names),
        cmocka_unit_test(test_times_compare_to_now),
    };
    return cmocka_run_group_tests(tests, make_all, free_all);
}
