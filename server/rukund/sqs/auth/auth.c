#include "rukund/sqs/auth/auth.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/hash.h"
#include "rukund/sqs/auth/signer.h"

#include <openssl/crypto.h>

enum {
    CACHE_SIZE = 256,
    CREDENTIAL_MAX = RK_KEY_ID_MAX + RK_SIGV4_REGION_MAX + 32,
};

_Static_assert((int)RK_SIGV4_REGION_MAX == (int)RK_SQS_REGION_MAX, "regions are copied");

/* Deriving it takes six MACs, and a client uses it for a day. The owner is checked on each
 * use, so entries need no invalidation. */
struct signing_key {
    struct rk_key_owner owner;
    uint8_t bytes[RK_SIGNING_KEY_SIZE];
    size_t credential_size; /* 0: unused */
    uint8_t credential[CREDENTIAL_MAX];
};

struct rk_sqs_auth {
    const struct rk_services *services;
    struct rk_signer signer;
    struct rk_arena arena;                /* for the query of one request */
    struct signing_key cache[CACHE_SIZE]; /* by the hash of the credential */
};

/* One request. */
struct attempt {
    struct rk_sqs_auth *auth;
    struct rk_connection *connection;
    struct rk_sqs_failure *failure;
    struct rk_sigv4 signature;
    enum rk_status parsed; /* the result of rk_sigv4_parse */
    bool is_head_only;     /* the body is unread, so the signature is not verified */
    bool has_key;          /* the access key ID has Rukun's format */
    bool may_be_new;       /* it is unknown here, but another node may know its token */
};

enum rk_status rk_sqs_auth_new(struct rk_sqs_auth **out, const struct rk_services *services)
{
    struct rk_sqs_auth *auth = rk_calloc(1, sizeof(*auth));
    if (auth == NULL) return RK_ENOMEM;
    auth->services = services;
    rk_arena_init(&auth->arena);
    enum rk_status status = rk_signer_init(&auth->signer);
    if (status == RK_OK)
        *out = auth;
    else
        rk_sqs_auth_free(auth);
    return status;
}

void rk_sqs_auth_free(struct rk_sqs_auth *auth)
{
    if (auth == NULL) return;
    rk_signer_fini(&auth->signer);
    rk_arena_fini(&auth->arena);
    OPENSSL_cleanse(auth->cache, sizeof(auth->cache));
    rk_free(auth);
}

static void parse(struct attempt *attempt, const struct rk_http_parser *request)
{
    struct rk_arena *arena = &attempt->auth->arena;
    struct rk_key_id id;
    rk_arena_reset(arena);
    attempt->parsed = rk_sigv4_parse(&attempt->signature, request, arena, attempt->failure);
    attempt->has_key = rk_key_id_parse(&id, attempt->signature.key_id);
}

static enum rk_status reject_key(struct attempt *attempt, enum rk_key_search result)
{
    const char *cause = result == RK_KEY_NO_FILE ? " This node has no --sqs-key-file."
                        : result == RK_KEY_OTHER_FILE
                            ? " The access key comes from a key that is not in this "
                              "node's --sqs-key-file."
                        : !attempt->has_key
                            ? " Get an access key with: rukun token aws-credentials"
                            : "";
    attempt->may_be_new = result == RK_KEY_UNKNOWN && attempt->has_key;
    (void)rk_sqs_reject(attempt->failure, RK_SQS_E_INVALID_CLIENT_TOKEN_ID,
                        "The security token included in the request is invalid.%s", cause);
    return RK_EAUTH;
}

static enum rk_status derive_key(struct signing_key *out, struct attempt *attempt)
{
    struct rk_sqs_auth *auth = attempt->auth;
    const struct rk_sigv4 *signature = &attempt->signature;
    struct rk_key_pair pair;
    enum rk_key_search result =
        rk_access_find_key(auth->services->access, &out->owner, &pair, signature->key_id);
    if (result == RK_KEY_NO_MEMORY) return RK_ENOMEM;
    if (result != RK_KEY_FOUND) return reject_key(attempt, result);
    enum rk_status status =
        rk_signer_derive(out->bytes, &auth->signer, pair.secret, signature->scope);
    OPENSSL_cleanse(&pair, sizeof(pair));
    RK_ASSERT(signature->credential.size <= CREDENTIAL_MAX);
    out->credential_size = signature->credential.size;
    memcpy(out->credential, signature->credential.data, out->credential_size);
    return status;
}

static struct signing_key *cache_slot(const struct attempt *attempt, bool *is_hit)
{
    struct rk_slice credential = attempt->signature.credential;
    struct signing_key *slot = &attempt->auth->cache[rk_hash(credential) % CACHE_SIZE];
    *is_hit =
        rk_slice_is_equal(credential, rk_slice_of(slot->credential, slot->credential_size));
    return slot;
}

/* *out is unchanged after an error. */
static enum rk_status verify(struct rk_login *out, struct attempt *attempt)
{
    struct rk_sqs_auth *auth = attempt->auth;
    int64_t now = (int64_t)(rk_clock_read_ms(CLOCK_REALTIME) / 1000);
    struct signing_key derived;
    struct rk_login login;
    bool is_hit;
    if (attempt->parsed != RK_OK ||
        !rk_sigv4_check_time(&attempt->signature, now, attempt->failure))
        return RK_EAUTH;
    struct rk_access *access = auth->services->access;
    struct signing_key *slot = cache_slot(attempt, &is_hit);
    /* For an outdated entry, the search finds the reason to report. */
    is_hit = is_hit && rk_access_login_key(access, &login, &slot->owner) == RK_OK;
    struct signing_key *key = is_hit ? slot : &derived;
    enum rk_status status = is_hit ? RK_OK : derive_key(&derived, attempt);
    if (status != RK_OK) return status;
    if (!is_hit) status = rk_access_login_key(access, &login, &derived.owner);
    if (status == RK_EAUTH) return reject_key(attempt, RK_KEY_UNKNOWN);
    if (status == RK_OK && !attempt->is_head_only)
        status = rk_signer_verify(&auth->signer, &attempt->signature, key->bytes);
    if (status == RK_EAUTH)
        (void)rk_sqs_reject(attempt->failure, RK_SQS_E_SIGNATURE_DOES_NOT_MATCH,
                            "The request signature we calculated does not match the "
                            "signature you provided. Check your AWS Secret Access Key and "
                            "signing method. Consult the service documentation for "
                            "details.");
    if (status != RK_OK) return status;
    if (!is_hit && !attempt->is_head_only) *slot = derived;
    *out = login;
    return RK_OK;
}

/* SDKs always sign, so a client with a certificate sends a dummy access key. */
static enum rk_status log_in_without_key(struct rk_login *out,
                                         const struct attempt *attempt, bool is_final)
{
    struct rk_access *access = attempt->auth->services->access;
    const struct rk_tls_link *tls = attempt->connection->identity.certificate;
    return tls != NULL && !attempt->has_key
               ? rk_access_login_tls(access, out, tls, is_final)
               : rk_access_login(access, out, RK_SLICE_EMPTY, is_final);
}

static enum rk_status log_in(struct rk_login *out, struct attempt *attempt, bool is_final)
{
    if (attempt->parsed == RK_ENOMEM) return RK_ENOMEM;
    enum rk_status status = log_in_without_key(out, attempt, is_final);
    if (status != RK_OK || attempt->parsed == RK_ENOENT ||
        (!attempt->has_key && out->who->is_known))
        return status;
    status = verify(out, attempt);
    if (status != RK_EAUTH) return status;
    return rk_access_login_failed(attempt->auth->services->access, is_final);
}

static enum rk_status authenticate(struct rk_login *out, struct attempt *attempt)
{
    struct rk_connection *connection = attempt->connection;
    struct rk_sqs_failure *failure = attempt->failure;
    struct rk_reply problem;
    enum rk_status status = log_in(out, attempt, connection->is_login_final);
    status = rk_connection_login_ended(connection, out, status, &problem);
    if (status == RK_EBUSY || (status == RK_OK && out->who->is_known)) return status;
    if (status == RK_OK)
        (void)rk_sqs_reject(failure, RK_SQS_E_MISSING_AUTHENTICATION_TOKEN,
                            "Request is missing Authentication Token");
    else if (status == RK_ENOMEM)
        (void)rk_sqs_reject(failure, RK_SQS_E_SERVICE_UNAVAILABLE,
                            "out of memory while verifying the signature; retry later");
    else if (attempt->may_be_new && problem.status == RK_EUNAVAILABLE)
        (void)rk_sqs_reject(failure, RK_SQS_E_SERVICE_UNAVAILABLE, "%s", problem.text);
    return status == RK_OK ? RK_EAUTH : status;
}

enum rk_status rk_sqs_auth_check_head(struct rk_sqs_auth *auth,
                                      struct rk_connection *connection,
                                      const struct rk_http_parser *request,
                                      struct rk_sqs_failure *failure)
{
    struct attempt attempt = {
        .auth = auth, .connection = connection, .failure = failure, .is_head_only = true};
    struct rk_login login = {.who = NULL};
    parse(&attempt, request);
    return authenticate(&login, &attempt);
}

enum rk_status rk_sqs_authenticate(struct rk_sqs_identity *out, struct rk_sqs_auth *auth,
                                   struct rk_connection *connection,
                                   const struct rk_http_parser *request,
                                   struct rk_sqs_failure *failure)
{
    struct attempt attempt = {.auth = auth, .connection = connection, .failure = failure};
    parse(&attempt, request);
    struct rk_slice region = attempt.signature.region;
    if (region.size > 0) memcpy(out->region, region.data, region.size);
    out->region[region.size] = '\0';
    return authenticate(&out->login, &attempt);
}
