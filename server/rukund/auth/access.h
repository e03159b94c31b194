/* access.h - who may do what at the doors of this node.
 *
 * A door logs in whoever comes: by a token, or as one who has none. What a token allows is
 * what this node's copy of group 0 says; a change of it holds from the end of the turn in
 * which it was applied, and each login that it concerns is told. Loop thread only. */
#ifndef RK_RUKUND_ACCESS_H
#define RK_RUKUND_ACCESS_H

#include "api/contracts/stored_permissions.h"
#include "api/rights.h"
#include "base/containers/list.h"
#include "base/containers/map.h"
#include "rukund/auth/call.h"
#include "rukund/auth/keys.h"
#include "state/machine.h"

struct rk_tls_link;

enum { RK_ACCESS_NAME_MAX = 64, RK_ACCESS_TOKEN_MAX = 255 };

/* What one token may ask of this node; 0: as much as it likes. */
struct rk_limits {
    uint32_t calls; /* a second */
    uint32_t in_flight;
    uint32_t connections; /* RPC connections and HTTP event streams */
};

/* A token that was used here, or all who come without one. */
struct rk_who {
    struct rk_map_node node; /* by name */
    struct rk_list logins;
    struct rk_rights rights;
    uint64_t rules_hash;
    uint64_t narrowed_refresh; /* the last refresh that took a permission away */
    uint64_t id, serial;       /* as in struct rk_token_view */
    bool expires;
    struct rk_list replaced; /* in access->replaced: a later token has its name */
    struct rk_limits limits;
    struct rk_caller *caller; /* what it asks, for /metrics */
    uint64_t next_us;         /* when its calls are even with the limit */
    uint32_t in_flight, connections, streams;
    bool is_gone;  /* its token is; freed with the last call that it counts */
    bool is_known; /* false: has to log in first */
    char name[RK_ACCESS_NAME_MAX + 1];
    char role[RK_ACCESS_NAME_MAX + 1];
};

/* Embedded in what a door has for a connection or a call; zeroed before the first use.
 * Until it is held it is good for the event in which it was made. */
struct rk_login {
    struct rk_list link;
    struct rk_who *who;
    uint32_t secret;                       /* which one of the token's it was */
    int fd;                                /* from where; -1: not known */
    char key[RK_KEY_FINGERPRINT_SIZE + 1]; /* of its access key; "": it used none */
    bool is_certified;                     /* by a certificate instead of a secret */
    bool is_connection;                    /* counted as one, see rk_access_connect */
    bool is_stream;                        /* likewise, see rk_access_open_stream */
    /* The login's token, secret or key was revoked or has expired. NULL: nothing is to be
     * done. May free the login. */
    void (*ended)(struct rk_login *login);
    /* Optional, and set after rk_access_hold. The token's role has lost a permission. May
     * free the login. */
    void (*narrowed)(struct rk_login *login);
};

/* Who may hold a token that this node has not heard of yet: whether all is applied here
 * that was answered before is asked first. */
struct rk_doubt {
    struct rk_list link;
    int fd; /* from where it comes, to be set before; wrong tokens of late cost time */
    uint64_t asked, after_us, until_us;
    bool is_answered; /* false: the others were silent */
    /* To be looked at again, and now for good. May free it. */
    void (*settled)(struct rk_doubt *doubt);
};

struct rk_access_options { /* all pointers are borrowed */
    const struct rk_config *config;
    struct rk_log *log;
    struct rk_metrics *metrics;
    struct rk_reactor *reactor;
    struct rk_host *host;
    struct rk_arena *arena; /* of the request being decoded */
    bool has_messages;      /* the host stores the queues */
    void *context;
    /* Starts the call that creates the cluster's first token. */
    void (*start)(void *context, struct rk_call *call, struct rk_request *request);
    /* One of these ends the wait of rk_access_delegate. */
    void (*allow)(void *context, uint64_t number, const struct rk_request *request);
    void (*respond)(void *context, uint64_t number, const struct rk_reply *reply);
    /* Cancels a call of rk_access_watch, and responds with this error. */
    void (*reject)(void *context, struct rk_call *call, const struct rk_reply *reply);
    /* Some logins have lost a permission; see rk_access_has_lost. Their calls in flight
     * must end by this boot time. */
    void (*restrict_calls)(void *context, uint64_t until_ms);
    /* The topic of the job that a call waits for; empty if it is not known yet. */
    struct rk_slice (*awaited_topic)(void *context, const struct rk_call *call);
    /* Without has_messages: see struct rk_engine_ops. */
    void (*exchange_permissions)(struct rk_stored_permissions *out, void *context,
                                 uint64_t index);
};

/* How far this node can rely on its copy of the tokens and roles. */
enum rk_age {
    RK_AGE_CURRENT,
    RK_AGE_OPEN,        /* the copy needs no token, but may lack the first one */
    RK_AGE_UNCONFIRMED, /* the copy may lack a change; a confirmation can still arrive */
    RK_AGE_EXPIRED,     /* the copy lags, or the store cannot wait for a confirmation */
    RK_AGE_COUNT,
};

/* RK_EINVAL: the settings do not work, the log says why. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_access_new(struct rk_access **out,
                                           const struct rk_access_options *options);
void rk_access_free(struct rk_access *access); /* NULL is fine */
/* After each flush of the host. True: something ended, which the host has to hear. */
bool rk_access_run(struct rk_access *access);
/* The next run reads the admin token and the SQS keys again. */
void rk_access_reload(struct rk_access *access);

/* For one login, or with NULL for the node. */
enum rk_age rk_access_age(const struct rk_access *access, const struct rk_login *login);
/* For a copy that is not current; see struct rk_permissions_status. */
bool rk_access_is_isolated(const struct rk_access *access);
bool rk_access_is_hopeless(const struct rk_access *access);
/* The boot time from which the host must hold its clients' writes. 0: never. */
uint64_t rk_access_hold_from(const struct rk_access *access);
/* With an external store: sends it the permission change with this index of group 0.
 * Returns whether the store or every member has the change by now. */
bool rk_access_publish(struct rk_access *access, uint64_t index);
/* Whether the store also knows that the cluster has tokens, or needs not know it. */
bool rk_access_has_published_tokens(const struct rk_access *access, uint64_t index);
/* Whether every server of the store has responded lately, or nothing must be published. */
bool rk_access_can_publish(const struct rk_access *access);
/* Writes the error for a request that such a copy cannot authorize. */
void rk_access_reject_age(const struct rk_access *access, enum rk_op op,
                          struct rk_reply *reply);
/* During options.restrict_calls: whether the login has ended or lost a permission. */
bool rk_access_has_lost(const struct rk_access *access, const struct rk_login *login);

/* Who has no token (size 0) is let in, and told at the first call if he needs one.
 * RK_EBUSY: this node may have missed something; try again when rk_access_doubt has settled
 * it, with is_last. RK_EAUTH: the token is not known. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_access_login(struct rk_access *access, struct rk_login *out,
                                             struct rk_slice token, bool is_last);
/* Who shows no token, but a certificate: its common name stands for the token of that name.
 * As above; where there is none, one without a token. */
RK_MUST_CHECK enum rk_status rk_access_login_tls(struct rk_access *access,
                                                 struct rk_login *out,
                                                 const struct rk_tls_link *tls,
                                                 bool is_last);
/* The result of a login whose credentials are wrong: RK_EBUSY or RK_EAUTH as above, or
 * RK_OK where no token is needed. */
RK_MUST_CHECK enum rk_status rk_access_login_failed(struct rk_access *access, bool is_last);

enum rk_key_search {
    RK_KEY_FOUND,
    RK_KEY_UNKNOWN,    /* no token has a secret with this pair */
    RK_KEY_NO_FILE,    /* this node has no key file */
    RK_KEY_OTHER_FILE, /* its key file lacks the key that the pair comes from */
    RK_KEY_NO_MEMORY,
};
/* Looks up an AWS access key ID. The caller verifies the request with the pair, and may
 * keep both results for later requests. */
enum rk_key_search rk_access_find_key(struct rk_access *access, struct rk_key_owner *owner,
                                      struct rk_key_pair *pair, struct rk_slice id);
/* Logs in a client that proved to have the owner's pair. RK_EAUTH: the owner's secret or
 * key is no longer valid. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_access_login_key(struct rk_access *access,
                                                 struct rk_login *out,
                                                 const struct rk_key_owner *owner);

/* It lives on, until rk_access_logout. */
void rk_access_hold(struct rk_login *login, void (*ended)(struct rk_login *login));
void rk_access_logout(struct rk_login *login); /* also one that was never held */
void rk_access_doubt(struct rk_access *access, struct rk_doubt *doubt);
/* Counts a token that was refused, and says so in the reply. Unless is_certain it may be
 * good, and another node may know it. */
void rk_access_refuse(struct rk_access *access, int fd, bool is_certain,
                      struct rk_reply *reply);

/* Whether the call is allowed; if not, the reply says why. */
bool rk_access_allows(const struct rk_access *access, struct rk_call *call,
                      struct rk_request *request, struct rk_reply *reply);
/* If the call may wait, checks it again whenever its role changes, until rk_access_leave.
 * False: out of memory, as the reply says. */
bool rk_access_watch(struct rk_access *access, struct rk_call *call,
                     const struct rk_request *request, struct rk_reply *reply);
/* For a call with is_filtered: removes from the reply what its login may not see. What the
 * reply points to is not changed; the new parts are lent until the next use. */
void rk_access_filter(struct rk_access *access, const struct rk_call *call,
                      struct rk_reply *reply);
/* The same before there is a call, or for what is none: an operation, for some names at
 * least, or an enum rk_right. */
bool rk_access_allows_right(const struct rk_login *login, uint32_t right,
                            struct rk_reply *reply);

/* Whether the call manages tokens or roles for a token that lacks some rule, has limits or
 * expires, or asks for an access key. It must then go to the engine through
 * rk_access_delegate. */
bool rk_access_is_delegated(const struct rk_access *access, const struct rk_call *call);
/* Waits until this node's tokens and roles are current. Then it passes the call to the
 * engine, or rejects it if it grants or touches more than the caller has. It responds
 * to token.access_key itself. */
void rk_access_delegate(struct rk_access *access, struct rk_call *call,
                        const struct rk_request *request);

/* Overwrites the secrets of this cluster's tokens in `text`, whatever their format. */
void rk_access_mask(const struct rk_access *access, void *text, size_t size);

/* Puts the names by which the caller comes back to what is his out of the reach of others.
 * False: there is no memory for it. */
bool rk_access_own(const struct rk_access *access, const struct rk_call *call,
                   struct rk_request *request, struct rk_reply *reply);
/* Of the id of a client alone. */
bool rk_access_own_client(const struct rk_access *access, const struct rk_login *login,
                          struct rk_slice *client);

/* An operation that stands in the audit begins and ends; its answer is borrowed. */
void rk_access_note(struct rk_access *access, const struct rk_call *call,
                    const struct rk_request *request);
void rk_access_note_end(struct rk_access *access, const struct rk_call *call,
                        enum rk_status status);
/* Audits something that is not an operation: an enum rk_right. */
void rk_access_note_right(struct rk_access *access, const struct rk_login *login,
                          uint32_t right);

/* Whether an event is told to that login. */
bool rk_access_shows(const struct rk_login *login, const struct rk_event *event);
/* Whether the login may also learn the tag of an invalidation. */
bool rk_access_shows_tag(const struct rk_login *login, const struct rk_event *event);

/* "calls=100,in_flight=20,connections=5", in any order, some or none. RK_EINVAL. */
RK_MUST_CHECK enum rk_status rk_limits_parse(struct rk_limits *out, struct rk_slice text);
/* Whether the token may have one connection more: it is counted until the logout. */
bool rk_access_connect(struct rk_login *login, struct rk_reply *reply);
/* Whether the token may open an HTTP event stream. It is counted until the logout. */
bool rk_access_open_stream(struct rk_login *login, struct rk_reply *reply);
/* Charges a request that is not a call to the token's rate limit. */
bool rk_access_charge(const struct rk_login *login, struct rk_reply *reply);
/* Whether nobody needs a token. */
bool rk_access_is_open(const struct rk_access *access);
/* Whether the token may have one call more now; if not, the reply says when. */
bool rk_access_admit(const struct rk_access *access, struct rk_call *call,
                     struct rk_reply *reply);
/* The call is over. */
void rk_access_leave(struct rk_call *call);

/* Checks the fields. For token.create and rotate it makes the secret, of which the request
 * gets the hash. False: it is rejected, as the reply says. */
bool rk_access_prepare(struct rk_access *access, const struct rk_call *call,
                       struct rk_request *request, struct rk_reply *reply);
/* Adds the secret to the answer, which becomes an error where it has none. */
void rk_access_finish(struct rk_access *access, const struct rk_call *call,
                      struct rk_reply *reply);
void rk_access_forget(struct rk_access *access, const struct rk_call *call);
/* Whether a call needs the three: it changes a token or a role, or returns a secret. */
static inline bool rk_access_is_of_secrets(uint32_t op)
{
    return rk_op_info((enum rk_op)op)->role == RK_ROLE_CREDENTIALS ||
           op == RK_OP_TOKEN_ACCESS_KEY;
}
#endif
