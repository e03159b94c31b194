#include "rukund/sqs/auth/signer.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdio.h>

enum { DIGEST_SIZE = 32, HEX_SIZE = 2 * DIGEST_SIZE, SECRET_MAX = 128 };

enum rk_status rk_signer_init(struct rk_signer *signer)
{
    char name[] = "SHA256";
    const OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, name, 0),
        OSSL_PARAM_construct_end()};
    EVP_MAC *hmac = EVP_MAC_fetch(NULL, "HMAC", NULL);
    signer->sha256 = EVP_MD_fetch(NULL, name, NULL);
    signer->digest = EVP_MD_CTX_new();
    signer->mac = hmac != NULL ? EVP_MAC_CTX_new(hmac) : NULL;
    EVP_MAC_free(hmac);
    rk_buf_init(&signer->text);
    return signer->sha256 != NULL && signer->digest != NULL && signer->mac != NULL &&
                   EVP_MAC_CTX_set_params(signer->mac, parameters) == 1
               ? RK_OK
               : RK_ENOMEM;
}

void rk_signer_fini(struct rk_signer *signer)
{
    EVP_MAC_CTX_free(signer->mac);
    EVP_MD_CTX_free(signer->digest);
    EVP_MD_free(signer->sha256);
    rk_buf_fini(&signer->text);
}

static bool hash(char out[HEX_SIZE], struct rk_signer *signer, struct rk_slice data)
{
    uint8_t digest[DIGEST_SIZE];
    if (EVP_DigestInit_ex2(signer->digest, signer->sha256, NULL) != 1 ||
        EVP_DigestUpdate(signer->digest, data.data, data.size) != 1 ||
        EVP_DigestFinal_ex(signer->digest, digest, NULL) != 1)
        return false;
    rk_hex_encode(out, digest, DIGEST_SIZE, RK_HEX_LOWER);
    return true;
}

/* `out` may be the key's memory. */
static bool mac(uint8_t out[DIGEST_SIZE], struct rk_signer *signer, struct rk_slice key,
                struct rk_slice data)
{
    size_t size;
    return EVP_MAC_init(signer->mac, key.data, key.size, NULL) == 1 &&
           EVP_MAC_update(signer->mac, data.data, data.size) == 1 &&
           EVP_MAC_final(signer->mac, out, &size, DIGEST_SIZE) == 1;
}

enum rk_status rk_signer_derive(uint8_t out[RK_SIGNING_KEY_SIZE], struct rk_signer *signer,
                                const char *secret, struct rk_slice scope)
{
    char first[SECRET_MAX];
    (void)snprintf(first, sizeof(first), "AWS4%s", secret);
    struct rk_slice key = rk_slice_of_string(first);
    bool is_ok = true;
    while (is_ok && scope.size > 0) {
        is_ok = mac(out, signer, key, rk_canonical_split(&scope, '/'));
        key = rk_slice_of(out, RK_SIGNING_KEY_SIZE);
    }
    OPENSSL_cleanse(first, sizeof(first));
    return is_ok ? RK_OK : RK_ENOMEM;
}

enum rk_status rk_signer_verify(struct rk_signer *signer, const struct rk_sigv4 *signature,
                                const uint8_t key[RK_SIGNING_KEY_SIZE])
{
    struct rk_buf *text = &signer->text;
    uint8_t digest[DIGEST_SIZE];
    char hex[HEX_SIZE];
    if (signature->signature.size != HEX_SIZE) return RK_EAUTH;
    if (!hash(hex, signer, rk_buf_slice(&signature->request->body))) return RK_ENOMEM;
    rk_buf_reset(text);
    rk_canonical_print(text, signature->request, &signature->query,
                       signature->signed_headers);
    rk_buf_append(text, hex, HEX_SIZE);
    if (rk_buf_check(text) != RK_OK || !hash(hex, signer, rk_buf_slice(text)))
        return RK_ENOMEM;

    rk_buf_reset(text);
    rk_buf_append_string(text, RK_SIGV4_ALGORITHM "\n");
    rk_buf_append_string(text, signature->timestamp);
    rk_buf_u8(text, '\n');
    rk_buf_append_slice(text, signature->scope);
    rk_buf_u8(text, '\n');
    rk_buf_append(text, hex, HEX_SIZE);
    if (rk_buf_check(text) != RK_OK ||
        !mac(digest, signer, rk_slice_of(key, RK_SIGNING_KEY_SIZE), rk_buf_slice(text)))
        return RK_ENOMEM;
    rk_hex_encode(hex, digest, DIGEST_SIZE, RK_HEX_LOWER);
    return CRYPTO_memcmp(hex, signature->signature.data, HEX_SIZE) == 0 ? RK_OK : RK_EAUTH;
}
