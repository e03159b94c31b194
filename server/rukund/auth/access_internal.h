/* access_internal.h - what the files about access share. */
#ifndef RK_RUKUND_ACCESS_INTERNAL_H
#define RK_RUKUND_ACCESS_INTERNAL_H

#include "host/permissions.h"
#include "rukund/auth/access.h"
#include "rukund/auth/secret_file.h"
#include "rukund/config/config.h"
#include "rukund/metrics/metrics.h"
#include "rukund/net/reactor.h"
#include "rukund/sys/log.h"
#include "state/tokens.h"

/* Wrong tokens from an address, or from some that share the place. */
struct rk_failures {
    uint32_t count;
    uint64_t last_us;
};
enum { RK_FAILURES = 256 };

struct rk_access {
    struct rk_access_options options;
    struct rk_map whos;         /* tokens of the cluster that were used here */
    struct rk_list replaced;    /* struct rk_who, whose logins end in this iteration */
    struct rk_list delegations; /* struct delegation */
    struct rk_list waits;       /* struct rk_wait */
    struct rk_arena filtered;   /* of the last reply that was filtered */
    struct rk_who anyone;       /* without a token */
    struct rk_who nobody;       /* whose login ended */
    struct rk_who of_file;      /* the token of the setting admin-token-file */
    uint64_t version;           /* of the rights that were last looked at */
    uint64_t refresh_count;
    struct rk_permissions_status confirmation; /* by the leader */
    struct rk_stored_permissions stored;
    uint64_t stored_until_ms; /* boot time at which the store's confirmation expires */
    uint64_t checked_ms, checked_us; /* both of these were read; also by rk_clock_us */
    bool is_optional;                /* --auth-mode optional */
    struct rk_list doubts;           /* struct rk_doubt, the oldest first */
    struct rk_list secrets;          /* struct secret: made for calls that are under way */
    struct rk_list notes;            /* struct note: of calls that are under way, or done */
    struct rk_call first;            /* that makes the first token */
    struct rk_login first_login;
    uint64_t first_us; /* before which it is not tried again */
    struct rk_failures failures[RK_FAILURES];
    struct rk_secret_file token_file, key_file;
    uint64_t files_check_us; /* when they are checked for changes next */
    uint8_t file_hash[RK_TOKEN_HASH_SIZE];
    struct rk_keys keys;         /* of the setting sqs-key-file */
    uint64_t key_quiet_until_us; /* log rate limit for pairs from other keys */
    bool has_warned_of_keys;
    bool has_file;
    bool is_sure;     /* since the start it has heard what was applied before */
    uint64_t asked;   /* the question whether it has; 0: not asked yet */
    uint64_t sure_us; /* when it goes on without an answer */
};

/* Takes over the host's confirmation of the copy, whose changes must be in force by now.
 * True if the host has a request to send. */
bool rk_access_age_run(struct rk_access *access);
/* Gives the notes of what is done to the cluster; true if there were some. */
bool rk_access_notes_run(struct rk_access *access);
void rk_access_notes_free(struct rk_access *access);
/* How long the next token that nobody knows has to wait; counts one that was refused. */
uint64_t rk_access_penalty_us(const struct rk_access *access, int fd);
void rk_access_failed(struct rk_access *access, int fd);
/* A list of which the role allows some names: narrows the request to them. False: it is
 * not such a list, or nothing is left of it. */
bool rk_access_narrow(struct rk_call *call, struct rk_request *request);
/* The cursor that leads from the end of a narrowed list to its next rule; else empty. */
struct rk_slice rk_access_next_page(struct rk_access *access, const struct rk_call *call);
/* Whether the messages that a call names by id may be in allowed topics. The Redis engine
 * checks request->scope itself. If not, the reply says why. */
bool rk_access_allows_ids(const struct rk_access *access, const struct rk_login *login,
                          const struct rk_request *request, struct rk_reply *reply);
/* The error for a message of a topic that is not allowed. It does not name the topic. */
void rk_access_refuse_id(struct rk_reply *reply, enum rk_op op, const struct rk_who *who);
/* A session id is enough to close the session, so only tokens that may break every lock see
 * the ids of others. */
static inline bool rk_access_sees_sessions(const struct rk_who *who)
{
    return rk_rights_have(who->rights.all, RK_OP_LOCK_BREAK);
}
/* For the other tokens: keeps `prefix` and `after` of session.list from probing the secret
 * part of ids. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_access_blind_sessions(struct rk_request *request,
                                                      struct rk_arena *arena);
/* Adds the rules of a role. Unknown roles and rules add nothing. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_access_role(const struct rk_access *access,
                                            struct rk_rights *rights, struct rk_slice role);
/* Rejects the waiting calls that their roles no longer permit. True if there were some. */
bool rk_access_waits_recheck(struct rk_access *access);
void rk_access_unwatch(struct rk_call *call);
/* Forgets a call of rk_access_delegate; NULL: all. */
void rk_access_delegations_end(struct rk_access *access, const struct rk_call *call);
/* Whether the text is a valid token of this cluster, secret included. Also true if that
 * cannot be checked, so that the text is masked. */
bool rk_access_is_token(const struct rk_access *access, struct rk_slice text);
/* Whether a token, or something like one, is anywhere in the text. */
bool rk_access_has_secret(const struct rk_access *access, struct rk_slice text);
/* This node's copy of group 0, or NULL. */
const struct rk_machine *rk_access_machine(const struct rk_access *access);
/* "<name>.<256 random bits in base32>", and its hash in hex. RK_EIO. */
RK_MUST_CHECK enum rk_status rk_access_secret_make(char token[RK_ACCESS_TOKEN_MAX + 1],
                                                   char hash[2 * RK_TOKEN_HASH_SIZE + 1],
                                                   struct rk_slice name);
/* The node's record of a token, created on first use. NULL if out of memory. */
struct rk_who *rk_access_who(struct rk_access *access, const struct rk_token_view *token);
/* Reads the key file, if there is one. RK_EINVAL: the log says why. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_access_keys_load(struct rk_access *access);
/* Whether the key file has that key. True for "", which stands for no key. */
bool rk_access_has_key(const struct rk_access *access, const char *fingerprint);
/* For a node that requires tokens: warns once if its SQS port has no key file. */
void rk_access_keys_check(struct rk_access *access);
/* Whether token.access_key asks for the pair of the secret that the caller logged in with.
 * A certificate is not such a secret: the pair would outlast its revocation. */
bool rk_access_wants_own_key(const struct rk_access *access, const struct rk_login *login,
                             const struct rk_request *request);
/* Responds to a token.access_key that is allowed. The node must have group 0. */
void rk_access_issue_key(struct rk_access *access, const struct rk_call *call,
                         const struct rk_request *request);
/* Makes the first token where one is needed; true: it was begun. */
bool rk_access_first_run(struct rk_access *access);
/* SHA-256. False: OpenSSL failed, for example without memory. */
RK_MUST_CHECK bool rk_access_hash(uint8_t out[RK_TOKEN_HASH_SIZE], struct rk_slice token);
/* How many tokens the cluster has, as far as this node knows. */
uint32_t rk_access_token_count(const struct rk_access *access);
#endif
