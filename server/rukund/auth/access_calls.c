/* What a call needs to be allowed, and the secrets that this node makes for some. */
#include "rukund/auth/access_internal.h"

#include "base/alloc.h"
#include "base/slot.h"
#include "state/routes.h"

#include <openssl/crypto.h>
#include <sys/random.h>

/* --- rights -------------------------------------------------------------------------- */

static void say_missing(struct rk_reply *reply, enum rk_op op, const struct rk_who *who,
                        uint32_t right, struct rk_slice name)
{
    if (!who->is_known) {
        rk_reply_problem(reply, op, RK_EAUTH, NULL,
                         "authentication required: set RUKUN_TOKEN, or send the header "
                         "Authorization: Bearer TOKEN");
        return;
    }
    int shown = (int)(name.size < 80 ? name.size : 80);
    rk_reply_problem(reply, op, RK_EDENIED, NULL,
                     "token %s has the role %s, which lacks the rule \"%s%s%.*s\"; add the "
                     "rule or use another token",
                     who->name, who->role, rk_right_name(right), shown > 0 ? " " : "",
                     shown, (const char *)name.data);
}

static bool refuse_memory(struct rk_reply *reply, enum rk_op op)
{
    rk_reply_problem(reply, op, RK_ENOMEM, NULL,
                     "out of memory while reading the request; retry later");
    return false;
}

/* For an operation that the role allows for some names only. */
static bool allows_names(const struct rk_access *access, struct rk_call *call,
                         struct rk_request *request, struct rk_reply *reply)
{
    const struct rk_who *who = call->login->who;
    struct rk_arena *arena = access->options.arena;
    struct rk_slice name = RK_SLICE_EMPTY;
    enum rk_op op = request->op;
    /* The topics of the messages count, not the topic that the request states. */
    bool is_by_ids = rk_op_info(op)->names == RK_NAMES_IDS && request->unique_key.size == 0;
    /* Their errors name a cycle or subscribers, but only the topics within the scope. */
    bool has_route = op == RK_OP_QUEUE_SUBSCRIBE || op == RK_OP_QUEUE_CONFIGURE ||
                     op == RK_OP_QUEUE_PAUSE || op == RK_OP_QUEUE_PLAN;
    bool is_of_job = op == RK_OP_QUEUE_JOB || op == RK_OP_QUEUE_WATCH;
    bool has_sources = op == RK_OP_QUEUE_REDRIVE && request->to.size == 0;
    if ((is_by_ids || has_route || is_of_job || has_sources || op == RK_OP_QUEUE_FIND) &&
        rk_rights_scope(&request->scope, &who->rights, op, arena) != RK_OK)
        return refuse_memory(reply, op);
    if (is_by_ids) return rk_access_allows_ids(access, call->login, request, reply);
    /* The names of these are in the reply, where rk_access_filter checks them. */
    if (op == RK_OP_LOCK_GRAPH || (is_of_job && request->topic.size == 0)) return true;
    if (rk_rights_cover_request(&who->rights, request, arena, &name) ||
        rk_access_narrow(call, request))
        return true;
    say_missing(reply, op, who, op, name);
    return false;
}

static bool allows_destinations(const struct rk_access *access, const struct rk_who *who,
                                struct rk_request *request, struct rk_reply *reply)
{
    struct rk_slice topic;
    if (!rk_rights_cover_destinations(&who->rights, request, &topic)) {
        say_missing(reply, request->op, who, RK_OP_QUEUE_PUBLISH, topic);
        return false;
    }
    bool is_repair = rk_request_repairs(request) && request->to.size == 0;
    if ((request->op != RK_OP_SCHEDULE_RUN && !is_repair) ||
        rk_rights_have(who->rights.all, RK_OP_QUEUE_PUBLISH))
        return true;
    if (is_repair && !rk_rights_have(who->rights.some, RK_OP_QUEUE_PUBLISH)) {
        say_missing(reply, request->op, who, RK_OP_QUEUE_PUBLISH, RK_SLICE_EMPTY);
        return false;
    }
    return rk_rights_scope(&request->scope, &who->rights, RK_OP_QUEUE_PUBLISH,
                           access->options.arena) == RK_OK ||
           refuse_memory(reply, request->op);
}

/* queue.wait_for reads and retains its job sets. */
static bool allows_sets(const struct rk_who *who, const struct rk_request *request,
                        struct rk_reply *reply)
{
    if (request->op != RK_OP_QUEUE_WAIT_FOR) return true;
    for (uint32_t i = 0; i <= request->other_topics.count; i++) {
        struct rk_slice topic = i == 0 ? request->to : request->other_topics.items[i - 1];
        if (rk_rights_cover_topic(&who->rights, RK_OP_JOBSET_INFO, topic)) continue;
        say_missing(reply, request->op, who, RK_OP_JOBSET_INFO, topic);
        return false;
    }
    return true;
}

/* Without `to`, a redrive writes to every topic whose dead_topic is the request's topic.
 * The engine also checks each message, because it may come from a former source. */
static bool allows_sources(const struct rk_access *access, const struct rk_who *who,
                           const struct rk_request *request, struct rk_reply *reply)
{
    if (request->op != RK_OP_QUEUE_REDRIVE || request->to.size > 0) return true;
    const struct rk_machine *machine = rk_access_machine(access);
    struct rk_slice base = rk_topic_base(request->topic);
    struct rk_routes_view source = {.topic = RK_SLICE_EMPTY};
    while (machine != NULL && rk_machine_routes_next(machine, source.topic, &source)) {
        if (!rk_slice_is_equal(rk_topic_base(source.dead_topic), base) ||
            rk_rights_cover_topic(&who->rights, request->op, source.topic))
            continue;
        rk_reply_problem(reply, request->op, RK_EDENIED, "topic",
                         "token %s has the role %s, which lacks the rule \"queue.redrive\" "
                         "for a topic that sends its dead letters here; set \"to\" or use "
                         "another token",
                         who->name, who->role);
        return false;
    }
    return true;
}

bool rk_access_allows(const struct rk_access *access, struct rk_call *call,
                      struct rk_request *request, struct rk_reply *reply)
{
    const struct rk_who *who = call->login->who;
    enum rk_op op = request->op;
    bool has_all = rk_rights_have(who->rights.all, op);
    bool is_blind = (op == RK_OP_LOCK_INFO || op == RK_OP_SESSION_LIST) &&
                    !rk_access_sees_sessions(who);
    request->caller = rk_slice_of_string(who->name);
    call->narrowed = 0;
    call->has_next = false;
    call->is_filtered = !has_all || is_blind || op == RK_OP_QUOTA_LIST;
    if (is_blind && op == RK_OP_SESSION_LIST &&
        rk_access_blind_sessions(request, access->options.arena) != RK_OK)
        return refuse_memory(reply, op);
    if (!has_all && !rk_rights_have(who->rights.some, op)) {
        say_missing(reply, op, who, op, RK_SLICE_EMPTY);
        return false;
    }
    return (has_all || (allows_names(access, call, request, reply) &&
                        allows_sources(access, who, request, reply))) &&
           allows_destinations(access, who, request, reply) &&
           allows_sets(who, request, reply);
}

bool rk_access_allows_right(const struct rk_login *login, uint32_t right,
                            struct rk_reply *reply)
{
    const struct rk_rights *rights = &login->who->rights;
    if (rk_rights_have(rights->all, right) || rk_rights_have(rights->some, right))
        return true;
    say_missing(reply, RK_OP_NONE, login->who, right, RK_SLICE_EMPTY);
    return false;
}

bool rk_access_shows_tag(const struct rk_login *login, const struct rk_event *event)
{
    return rk_rights_cover(&login->who->rights, RK_OP_CACHE_GET,
                           rk_rights_space(event->cache), event->tag);
}

bool rk_access_shows(const struct rk_login *login, const struct rk_event *event)
{
    const struct rk_rights *rights = &login->who->rights;
    const struct rk_slice none = RK_SLICE_EMPTY;
    switch (event->kind) {
    case RK_EVENT_INVALIDATE:
        /* Without a key, any entry with the prefix may be gone. */
        return event->key.size == 0
                   ? rk_rights_reach_cache(rights, RK_OP_CACHE_GET, event->cache,
                                           event->prefix)
                   : rk_rights_cover(rights, RK_OP_CACHE_GET, rk_rights_space(event->cache),
                                     event->key);
    case RK_EVENT_TOPIC_READY:
        return rk_rights_cover_topic(rights, RK_OP_QUEUE_CONSUME, event->topic) ||
               rk_rights_cover_topic(rights, RK_OP_QUEUE_INFO, event->topic);
    case RK_EVENT_LOCK_LOST:
        return rk_rights_cover(rights, RK_OP_LOCK_ACQUIRE, none, event->resource) ||
               rk_rights_cover(rights, RK_OP_LOCK_INFO, none, event->resource);
    case RK_EVENT_SESSION_ENDED: /* only its own client knows the ID */
    case RK_EVENT_MEMBERS: return true;
    default: return false;
    }
}

/* --- secrets ------------------------------------------------------------------------- */

/* A token on its way: only its hash goes into the log, and this waits for the answer. */
struct secret {
    struct rk_list link;
    const struct rk_call *call;
    char hash[2 * RK_TOKEN_HASH_SIZE + 1];
    char token[RK_ACCESS_TOKEN_MAX + 1];
};

static void secret_free(struct secret *secret)
{
    rk_list_remove(&secret->link);
    OPENSSL_cleanse(secret, sizeof(*secret));
    rk_free(secret);
}

enum rk_status rk_access_secret_make(char token[RK_ACCESS_TOKEN_MAX + 1],
                                     char hash[2 * RK_TOKEN_HASH_SIZE + 1],
                                     struct rk_slice name)
{
    uint8_t bits[RK_KEY_SIZE], digest[RK_TOKEN_HASH_SIZE];
    if (getrandom(bits, sizeof(bits), 0) != sizeof(bits)) return RK_EIO;
    size_t size = name.size < RK_ACCESS_NAME_MAX ? name.size : RK_ACCESS_NAME_MAX;
    memcpy(token, name.data, size);
    token[size++] = '.';
    rk_secret_print(token + size, bits);
    size += RK_KEY_SECRET_SIZE;
    OPENSSL_cleanse(bits, sizeof(bits));
    if (!rk_access_hash(digest, rk_slice_of(token, size))) return RK_EIO;
    *rk_hex_encode(hash, digest, sizeof(digest), RK_HEX_LOWER) = '\0';
    return RK_OK;
}

/* Else nobody could make the next one. */
static bool is_lockout(const struct rk_access *access, const struct rk_request *request)
{
    return request->op == RK_OP_TOKEN_CREATE && !access->has_file &&
           rk_access_token_count(access) == 0 &&
           (request->ttl_ms != 0 ||
            !rk_slice_is_equal(request->role, RK_SLICE_LITERAL("admin")));
}

static bool check_role(const struct rk_request *request, struct rk_reply *reply)
{
    struct rk_rights rights = {.rule_count = 0};
    struct rk_api_error error;
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < request->rules.count; i++)
        status = rk_rights_add(&rights, request->rules.items[i], &error);
    rk_rights_fini(&rights);
    if (status == RK_OK) return true;
    rk_reply_problem(reply, request->op, status, "rules", "%s",
                     status == RK_EINVAL
                         ? error.text
                         : "out of memory while reading the rules; retry later");
    return false;
}

/* A secret in one of these fields would reach the Raft log, and perhaps token.list. Names
 * that exist already stay usable. */
static bool check_fields(const struct rk_access *access, const struct rk_request *request,
                         struct rk_reply *reply)
{
    const struct rk_machine *machine = rk_access_machine(access);
    struct rk_token_view token;
    struct rk_reader rules;
    const char *field = NULL;
    bool is_known = machine != NULL && (rk_machine_token(machine, request->name, &token) ||
                                        rk_machine_role(machine, request->name, &rules));
    if (!is_known && rk_access_has_secret(access, request->name)) field = "name";
    is_known = machine != NULL && rk_machine_role(machine, request->role, &rules);
    if (!is_known && rk_access_has_secret(access, request->role)) field = "role";
    if (rk_access_has_secret(access, request->hash)) field = "hash";
    for (uint32_t i = 0; i < request->rules.count; i++)
        if (rk_access_has_secret(access, request->rules.items[i])) field = "rules";
    if (field == NULL) return true;
    rk_reply_problem(reply, request->op, RK_EINVAL, field,
                     "%s appears to contain a token secret; pass only the token's name, "
                     "which is the part before the last dot",
                     field);
    return false;
}

bool rk_access_prepare(struct rk_access *access, const struct rk_call *call,
                       struct rk_request *request, struct rk_reply *reply)
{
    if (!check_fields(access, request, reply)) return false;
    if (request->op == RK_OP_ROLE_SET) return check_role(request, reply);
    if (request->op == RK_OP_ROLE_DELETE || request->op == RK_OP_TOKEN_REVOKE ||
        request->op == RK_OP_TOKEN_ACCESS_KEY)
        return true;
    if (is_lockout(access, request)) {
        rk_reply_problem(reply, request->op, RK_EINVAL, "role",
                         "the first token must have the role admin and no expiry, because "
                         "creating it enables authentication");
        return false;
    }
    struct rk_limits limits;
    if (rk_limits_parse(&limits, request->limits) != RK_OK) {
        rk_reply_problem(
            reply, request->op, RK_EINVAL, "limits",
            "limits: expected one or more of calls=N,in_flight=N,connections=N");
        return false;
    }
    if (request->hash.size > 0) return true;
    struct secret *secret = rk_calloc(1, sizeof(*secret));
    enum rk_status status =
        secret == NULL ? RK_ENOMEM
                       : rk_access_secret_make(secret->token, secret->hash, request->name);
    if (status != RK_OK) {
        rk_free(secret);
        rk_reply_problem(reply, request->op, status, NULL,
                         "cannot generate a token secret; retry later");
        return false;
    }
    secret->call = call;
    rk_list_push_back(&access->secrets, &secret->link);
    request->hash = rk_slice_of_string(secret->hash);
    RK_SET(request, HASH);
    return true;
}

static struct secret *secret_of(struct rk_access *access, const struct rk_call *call)
{
    rk_list_each (link, &access->secrets) {
        struct secret *secret = RK_CONTAINER(link, struct secret, link);
        if (secret->call == call) return secret;
    }
    return NULL;
}

void rk_access_finish(struct rk_access *access, const struct rk_call *call,
                      struct rk_reply *reply)
{
    struct secret *secret = secret_of(access, call);
    if (secret == NULL || reply->status != RK_OK) return;
    if (rk_slice_is_equal(reply->hash, rk_slice_of_string(secret->hash))) {
        reply->token = rk_slice_of_string(secret->token);
        return;
    }
    /* The same call came before, with another secret, and that answer was lost. */
    rk_reply_problem(reply, (enum rk_op)call->op, RK_EEXIST, "name",
                     "an earlier attempt of this request succeeded, but the response with "
                     "the secret was lost; rotate the token to get a new secret");
}

void rk_access_forget(struct rk_access *access, const struct rk_call *call)
{
    rk_access_delegations_end(access, call);
    rk_list_each_safe (link, &access->secrets) {
        struct secret *secret = RK_CONTAINER(link, struct secret, link);
        if (call == NULL || secret->call == call) secret_free(secret);
    }
}
