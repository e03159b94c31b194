/* Unlike the EVP interface of OpenSSL 3, the older one neither allocates nor fails. */
#define OPENSSL_API_COMPAT 0x10101000L

#include "state/kernel/digest.h"

#include <openssl/sha.h>

struct rk_digest rk_digest_of(struct rk_slice key)
{
    uint8_t bytes[SHA256_DIGEST_LENGTH];
    SHA256_CTX context;
    (void)SHA256_Init(&context);
    (void)SHA256_Update(&context, key.data, key.size);
    (void)SHA256_Final(bytes, &context);
    return (struct rk_digest){rk_take_u64(bytes), rk_take_u64(bytes + 8)};
}
