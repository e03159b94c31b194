/* keys.h - AWS access key pairs for tokens.
 *
 * A signature is an HMAC, so a node needs the secret itself, but the cluster stores only
 * the hash of a token. A pair is therefore derived from that hash and from a key in the
 * node's --sqs-key-file, which is never stored with the data. Every node computes the same
 * pair, and a backup alone reveals none. Changing the derivation invalidates all pairs.
 *
 * An access key ID is "RK", the key's fingerprint, a tag, "-" and the token's name. The tag
 * is a MAC too, so only a client that was given an ID learns that its token exists. */
#ifndef RK_RUKUND_AUTH_KEYS_H
#define RK_RUKUND_AUTH_KEYS_H

#include "base/bytes.h"

enum {
    RK_KEYS_MAX = 4, /* in one file */
    RK_KEY_TEXT_MIN = 32,
    RK_KEY_SIZE = 32,
    RK_KEY_NAME_MAX = 64,  /* of a token */
    RK_KEY_HASH_SIZE = 32, /* likewise */
    RK_KEY_FINGERPRINT_SIZE = 8,
    RK_KEY_TAG_SIZE = 16,
    RK_KEY_ID_MAX = 2 + RK_KEY_FINGERPRINT_SIZE + RK_KEY_TAG_SIZE + 1 + RK_KEY_NAME_MAX,
    RK_KEY_SECRET_SIZE = 52, /* like a token's secret, so that it is masked like one */
    RK_KEYS_WHY_MAX = 160,
};

struct rk_key {
    uint8_t bytes[RK_KEY_SIZE];
    char fingerprint[RK_KEY_FINGERPRINT_SIZE + 1]; /* not secret */
};

/* New pairs come from the first key. The others only verify, which allows a rotation. */
struct rk_keys {
    struct rk_key items[RK_KEYS_MAX];
    uint32_t count;
};

/* One secret of one token. A pair is valid for exactly as long as that secret. */
struct rk_key_owner {
    char name[RK_KEY_NAME_MAX + 1];
    uint8_t hash[RK_KEY_HASH_SIZE];
    uint64_t serial; /* as in struct rk_token_view */
    uint32_t secret; /* likewise; 0 for the token of --admin-token-file */
    char key[RK_KEY_FINGERPRINT_SIZE + 1]; /* that a client's pair comes from */
};

struct rk_key_pair {
    char id[RK_KEY_ID_MAX + 1];
    char secret[RK_KEY_SECRET_SIZE + 1];
};

/* The parts of an access key ID, lent by it. */
struct rk_key_id {
    struct rk_slice fingerprint, name;
};

/* Parses a text file with one key per line. Byte-order marks, line ends, surrounding
 * spaces, empty lines and comments do not matter. RK_EINVAL: see `why`. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_keys_parse(struct rk_keys *out, struct rk_slice file,
                                           char why[RK_KEYS_WHY_MAX]);
/* NULL if there is none. */
const struct rk_key *rk_keys_find(const struct rk_keys *keys, struct rk_slice fingerprint);
/* RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_key_derive(struct rk_key_pair *out,
                                           const struct rk_key *key,
                                           const struct rk_key_owner *owner);
/* False if the text does not have the format of Rukun's IDs. */
bool rk_key_id_parse(struct rk_key_id *out, struct rk_slice text);
/* Writes 256 bits as RK_KEY_SECRET_SIZE lowercase base32 digits and a NUL. */
void rk_secret_print(char out[RK_KEY_SECRET_SIZE + 1], const uint8_t bits[RK_KEY_SIZE]);
#endif
