/* digest.h - inside core/state: a short stand-in for a key that users choose. */
#ifndef RK_STATE_DIGEST_H
#define RK_STATE_DIGEST_H

#include "base/bytes.h"

/* The first 128 bits of SHA-256, so finding two keys with the same digest takes about
 * 2^64 attempts. */
struct rk_digest {
    uint64_t a, b;
};

struct rk_digest rk_digest_of(struct rk_slice key);

static inline bool rk_digest_is_equal(struct rk_digest left, struct rk_digest right)
{
    return left.a == right.a && left.b == right.b;
}
#endif
