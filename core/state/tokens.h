/* tokens.h - tokens and roles, in group 0: who may use the cluster, and for what.
 *
 * Of a token only a SHA-256 is kept. Which operations a role allows is decided by the nodes
 * that take calls (api/rights.h): here its rules are texts, so that the table of operations
 * may grow without the state of two programs going apart. From the first token on there is
 * always one that administers and does not end. */
#ifndef RK_STATE_TOKENS_H
#define RK_STATE_TOKENS_H

#include "state/machine.h"

/* The node that takes a session.open puts this many secret hex digits before the name. */
enum { RK_SESSION_NONCE_DIGITS = 32 };

enum {
    RK_TOKEN_HASH_SIZE = 32,
    RK_TOKEN_NAME_MAX = 64,
    RK_TOKEN_LIMITS_MAX = 100,
    RK_TOKENS_MAX = 10000,
    RK_ROLES_MAX = 1000,
    RK_NOTES_MAX = 10000, /* entries in each pool of the audit log: see audit.c */
};

#define RK_NOTE_MS (90 * UINT64_C(86400000)) /* and after so long */

/* Lent by the machine until the next apply. */
struct rk_token_view {
    struct rk_slice name, role, limits;
    uint64_t id;     /* differs for a later token with the same name */
    uint64_t serial; /* likewise; 0 if it was created before machine version 6 */
    uint64_t life_ms, expires_at; /* 0: it does not expire */
    uint32_t secret;       /* number of the present secret; the former one's is 1 less */
    const uint8_t *hash;   /* of it, RK_TOKEN_HASH_SIZE bytes */
    const uint8_t *former; /* NULL: no other is good */
    uint64_t former_until;
};

/* False: there is none. */
bool rk_machine_token(const struct rk_machine *machine, struct rk_slice name,
                      struct rk_token_view *out);
uint32_t rk_machine_token_count(const struct rk_machine *machine);
/* The rules of a role that was made here, a blob each; false: there is none. */
bool rk_machine_role(const struct rk_machine *machine, struct rk_slice name,
                     struct rk_reader *rules);
/* Changes whenever a token or a role did, and when the machine is another one. */
uint64_t rk_machine_rights_version(const struct rk_machine *machine);
/* No change after this log index has taken access away from a client. */
uint64_t rk_machine_restricted_index(const struct rk_machine *machine);

/* --- Snapshot records
 *
 * A later row for a record adds to the earlier ones. docs/internals/storage-format.md
 * has the fields that all records share.
 *
 * Record | From machine version | Fields:
 * - Token (kind 40) | 4 | `blob name, blob role, varint created, varint rotated, varint
 *   TTL, varint expires, varint secret number, 32 bytes SHA-256, blob limits, varint
 *   until`. If `until` is not 0, the 32-byte hash of the previous secret follows, which
 *   is valid until then.
 * - Role (kind 41) | 4 | `blob name, blob rules`, with one nested blob per rule
 * - Audit entry (kind 42) | 4 | `varint time, varint operation, blob token, blob name,
 *   blob source address`
 * - Token (kind 40), trailing fields | 6 | `varint`: the log index of its creation, if
 *   it was created at this version or later
 * - Audit entry | 26 | If either is set: `blob tenant, blob group` */

#endif
