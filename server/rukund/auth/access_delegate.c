/* Token and role management by a token that is not all-powerful. It may create, change or
 * remove only what has no more rules, no higher limits and no later expiry than itself.
 * Requests for access keys pass the same checks.
 *
 * The comparison uses this node's copy of group 0. A stale copy could lack the role or show
 * a weaker one, so the call first waits for a read barrier. */
#include "rukund/auth/access_internal.h"

#include "base/alloc.h"
#include "state/calendar.h"

#include <inttypes.h>

struct delegation {
    struct rk_list link; /* in access->delegations */
    struct rk_doubt barrier;
    struct rk_access *access;
    struct rk_call *call;
    struct rk_arena arena;
    struct rk_request request; /* points into the arena */
};

struct check {
    const struct rk_access *access;
    const struct rk_machine *machine;
    const struct rk_login *login;
    const struct rk_request *request;
    struct rk_reply *reply; /* says why a check failed */
};

/* --- the comparison ------------------------------------------------------------------ */

/* Takes over `wanted`. status: of collecting it. */
static bool has_rights(const struct check *check, struct rk_rights *wanted,
                       enum rk_status status, const char *field, bool may_name)
{
    const struct rk_who *who = check->login->who;
    struct rk_slice prefix = RK_SLICE_EMPTY;
    uint32_t op = 0;
    bool has_all = status == RK_OK && rk_rights_include(&who->rights, wanted, &op, &prefix);
    int shown = (int)(prefix.size < 80 ? prefix.size : 80);
    if (status != RK_OK)
        rk_reply_problem(check->reply, check->request->op, status, NULL,
                         "out of memory while reading the rules; retry later");
    else if (!has_all && may_name)
        rk_reply_problem(check->reply, check->request->op, RK_EDENIED, field,
                         "token %s cannot grant \"%s%s%.*s\": its role %s lacks that rule",
                         who->name, rk_right_name(op), shown > 0 ? " " : "", shown,
                         shown > 0 ? (const char *)prefix.data : "", who->role);
    else if (!has_all)
        rk_reply_problem(check->reply, check->request->op, RK_EDENIED, field,
                         "token %s cannot manage a role, or a token with a role, that "
                         "allows more than its own role %s",
                         who->name, who->role);
    rk_rights_fini(wanted);
    return has_all;
}

/* The error names no rule: the caller may not be allowed to read the role. */
static bool has_role(const struct check *check, struct rk_slice role, const char *field)
{
    struct rk_rights wanted = {.rule_count = 0};
    return has_rights(check, &wanted, rk_access_role(check->access, &wanted, role), field,
                      false);
}

static bool has_rules(const struct check *check, struct rk_strings rules)
{
    struct rk_rights wanted = {.rule_count = 0};
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < rules.count; i++)
        status = rk_rights_add(&wanted, rules.items[i], NULL);
    return has_rights(check, &wanted, status, "rules", true);
}

static bool has_limits(const struct check *check, struct rk_slice text, const char *field)
{
    const struct rk_limits *own = &check->login->who->limits;
    struct rk_limits wanted;
    if (rk_limits_parse(&wanted, text) != RK_OK) wanted = (struct rk_limits){0, 0, 0};
    const struct {
        const char *name;
        uint32_t own, wanted;
    } rows[] = {{"calls", own->calls, wanted.calls},
                {"in_flight", own->in_flight, wanted.in_flight},
                {"connections", own->connections, wanted.connections}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (rows[i].own == 0 || (rows[i].wanted != 0 && rows[i].wanted <= rows[i].own))
            continue;
        rk_reply_problem(check->reply, check->request->op, RK_EDENIED, field,
                         "token %s is limited to %s=%u, and can issue only tokens with "
                         "that limit or a lower one",
                         check->login->who->name, rows[i].name, rows[i].own);
        return false;
    }
    return true;
}

/* Group time follows the leader's clock, and advances only with log entries. */
static uint64_t now_ms(const struct rk_machine *machine)
{
    uint64_t own_ms = rk_calendar_group_time(machine, rk_clock_read_ms(CLOCK_REALTIME));
    return own_ms > rk_machine_time(machine) ? own_ms : rk_machine_time(machine);
}

static bool has_lifetime(const struct check *check, uint64_t life_ms, const char *field)
{
    struct rk_token_view own;
    if (!check->login->who->expires) return true;
    uint64_t now = now_ms(check->machine), left_ms = 0;
    if (rk_machine_token(check->machine, check->login->who->node.key, &own) &&
        own.expires_at > now)
        left_ms = own.expires_at - now;
    if (life_ms != 0 && life_ms <= left_ms) return true;
    rk_reply_problem(check->reply, check->request->op, RK_EDENIED, field,
                     "token %s expires in %" PRIu64
                     " ms, and cannot issue a secret that is valid for longer",
                     check->login->who->name, left_ms);
    return false;
}

static bool may_do(const struct check *check)
{
    const struct rk_request *request = check->request;
    struct rk_token_view token = {.id = 0};
    enum rk_op op = request->op;
    if (op == RK_OP_TOKEN_ACCESS_KEY) {
        if (rk_access_wants_own_key(check->access, check->login, request)) return true;
        op = RK_OP_TOKEN_ROTATE; /* which also reveals a secret of the token */
    }
    if (!rk_access_allows_right(check->login, op, check->reply)) return false;
    if (request->name.size == 0) {
        rk_reply_problem(check->reply, request->op, RK_EINVAL, "name",
                         "name: required in a request without a token; while "
                         "authentication is off, the SQS port accepts any credentials");
        return false;
    }
    if (request->op == RK_OP_ROLE_SET && !has_rules(check, request->rules)) return false;
    if (request->op == RK_OP_ROLE_SET || request->op == RK_OP_ROLE_DELETE)
        return has_role(check, request->name, "name");
    struct rk_reader rules;
    bool is_create = request->op == RK_OP_TOKEN_CREATE;
    bool exists = is_create ? rk_rights_builtin(NULL, request->role) ||
                                  rk_machine_role(check->machine, request->role, &rules)
                            : rk_machine_token(check->machine, request->name, &token);
    if (!exists) { /* not left to the leader, where it may exist by then */
        rk_reply_problem(check->reply, request->op, RK_ENOENT, is_create ? "role" : "name",
                         "the %s does not exist; check its name",
                         is_create ? "role" : "token");
        return false;
    }
    if (is_create)
        return has_role(check, request->role, "role") &&
               has_limits(check, request->limits, "limits") &&
               has_lifetime(check, request->ttl_ms, "ttl_ms");
    /* A rotation returns a secret, and restarts the token's lifetime. */
    return has_role(check, token.role, "name") &&
           (request->op == RK_OP_TOKEN_REVOKE ||
            (has_limits(check, token.limits, "name") &&
             has_lifetime(check, token.life_ms, "name")));
}

/* --- the wait for the barrier -------------------------------------------------------- */

static void delegation_free(struct delegation *delegation)
{
    rk_list_remove(&delegation->link);
    rk_list_remove(&delegation->barrier.link);
    rk_arena_fini(&delegation->arena);
    rk_free(delegation);
}

void rk_access_delegations_end(struct rk_access *access, const struct rk_call *call)
{
    rk_list_each_safe (link, &access->delegations) {
        struct delegation *delegation = RK_CONTAINER(link, struct delegation, link);
        if (call != NULL && delegation->call != call) continue;
        /* It never reached the engine, so the audit log must not record it as unknown. */
        if (call != NULL) rk_access_note_end(access, call, RK_EUNAVAILABLE);
        delegation_free(delegation);
    }
}

static void on_settled(struct rk_doubt *barrier)
{
    struct delegation *delegation = RK_CONTAINER(barrier, struct delegation, barrier);
    const struct rk_access_options *options = &delegation->access->options;
    const struct rk_request *request = &delegation->request;
    uint64_t number = delegation->call->number;
    struct rk_reply reply;
    const struct check check = {delegation->access, rk_access_machine(delegation->access),
                                delegation->call->login, request, &reply};
    bool is_current = barrier->is_answered && check.machine != NULL;
    rk_list_remove(&delegation->link); /* the call may end below */
    if (!is_current)
        rk_reply_problem(&reply, request->op, RK_EUNAVAILABLE, NULL,
                         "cannot check permissions: node %s cannot reach a majority; "
                         "retry, or use another node",
                         options->config->name);
    if (!is_current || !may_do(&check))
        options->respond(options->context, number, &reply);
    else if (request->op == RK_OP_TOKEN_ACCESS_KEY)
        rk_access_issue_key(delegation->access, delegation->call, request);
    else
        options->allow(options->context, number, request);
    delegation_free(delegation);
}

static enum rk_status copy_request(struct delegation *to, const struct rk_request *request)
{
    struct rk_buf bytes;
    rk_buf_init(&bytes);
    rk_request_encode(&bytes, request);
    struct rk_slice encoded = rk_arena_copy(&to->arena, rk_buf_slice(&bytes));
    bool is_whole = rk_buf_check(&bytes) == RK_OK && encoded.size == bytes.size;
    rk_buf_fini(&bytes);
    if (!is_whole) return RK_ENOMEM;
    enum rk_status status = rk_request_decode(&to->request, encoded, &to->arena);
    /* The log form lacks the fields of the call. */
    to->request.client = rk_arena_copy(&to->arena, request->client);
    to->request.caller = rk_arena_copy(&to->arena, request->caller);
    to->request.seq = request->seq;
    to->request.first_unanswered = request->first_unanswered;
    to->request.deadline_ms = request->deadline_ms;
    to->request.forward = request->forward;
    to->request.is_kept = request->is_kept;
    to->request.fingerprint = request->fingerprint;
    return to->request.client.size == request->client.size ? status : RK_ENOMEM;
}

bool rk_access_is_delegated(const struct rk_access *access, const struct rk_call *call)
{
    const struct rk_who *who = call->login->who;
    struct rk_slice prefix;
    uint32_t op;
    if (!rk_access_is_of_secrets(call->op)) return false;
    return call->op == RK_OP_TOKEN_ACCESS_KEY || who->expires ||
           (who->limits.calls | who->limits.in_flight | who->limits.connections) != 0 ||
           !rk_rights_include(&who->rights, &access->of_file.rights, &op, &prefix);
}

void rk_access_delegate(struct rk_access *access, struct rk_call *call,
                        const struct rk_request *request)
{
    struct delegation *delegation = rk_calloc(1, sizeof(*delegation));
    if (delegation != NULL) rk_arena_init(&delegation->arena);
    enum rk_status status =
        delegation != NULL ? copy_request(delegation, request) : RK_ENOMEM;
    if (status != RK_OK) {
        struct rk_reply reply;
        if (delegation != NULL) delegation_free(delegation);
        rk_reply_problem(&reply, request->op, status, NULL,
                         "cannot copy the request for the permission check; retry later");
        access->options.respond(access->options.context, call->number, &reply);
        return;
    }
    delegation->access = access;
    delegation->call = call;
    delegation->barrier = (struct rk_doubt){.settled = on_settled, .fd = -1};
    rk_list_push_back(&access->delegations, &delegation->link);
    rk_access_doubt(access, &delegation->barrier);
    delegation->barrier.after_us = 0; /* no delay: the token is known */
}
