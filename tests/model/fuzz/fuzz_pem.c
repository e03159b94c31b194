/* Files of certificates, keys and tokens as people may have saved them: what is taken is
 * taken the same when it is written cleanly. */
#include "fuzz.h"

#include "base/text/token.h"
#include "pem/pem.h"

#include <openssl/pem.h>

static void write_clean(BIO *out, const struct rk_pem *pem)
{
    for (int i = 0; i < sk_X509_num(pem->certs); i++)
        RK_ASSERT(PEM_write_bio_X509(out, sk_X509_value(pem->certs, i)) == 1);
    for (int i = 0; i < sk_X509_CRL_num(pem->lists); i++)
        RK_ASSERT(PEM_write_bio_X509_CRL(out, sk_X509_CRL_value(pem->lists, i)) == 1);
}

static void check_again(const struct rk_pem *pem)
{
    struct rk_pem again = {0};
    char why[RK_PEM_WHY_MAX], *text;
    BIO *clean = BIO_new(BIO_s_mem());
    write_clean(clean, pem);
    long size = BIO_get_mem_data(clean, &text);
    if (size > 0) {
        RK_ASSERT(rk_pem_parse(&again, rk_slice_of(text, (size_t)size), why) == RK_OK);
        RK_ASSERT(sk_X509_num(again.certs) == sk_X509_num(pem->certs));
        RK_ASSERT(sk_X509_CRL_num(again.lists) == sk_X509_CRL_num(pem->lists));
    }
    rk_pem_fini(&again);
    BIO_free(clean);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rk_pem pem = {0};
    struct rk_slice token, again;
    struct rk_slice file = rk_slice_of(data, size);
    char why[RK_PEM_WHY_MAX] = "";
    enum rk_status status = rk_pem_parse(&pem, file, why);
    RK_ASSERT(status != RK_EINVAL || why[0] != '\0');
    if (status == RK_OK) check_again(&pem);
    rk_pem_fini(&pem);
    if (rk_token_of_file(&token, file) == NULL) {
        RK_ASSERT(token.size > 0 && rk_token_parse(&again, token) == NULL);
        RK_ASSERT(rk_slice_is_equal(again, token));
    }
    return 0;
}
