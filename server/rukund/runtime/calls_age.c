/* Keeps calls from acting on outdated permissions. A call passes through these stages:
 *
 *     new ------> RUNNING -------> ANSWERED
 *      |            ^   |             ^
 *      +-> PAUSED --+   +-> WITHHELD -+
 *
 * The age of the permissions decides each step, in `at_start` and the two tables. A call
 * fails if it is still PAUSED or WITHHELD at its `end_ms`, or if its token loses a
 * permission before it is ANSWERED. */
#include "rukund/runtime/calls.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "host/claims.h"
#include "host/permissions.h"
#include "rukund/runtime/services.h"

enum {
    RESUMES_MAX = 128,   /* per iteration */
    PAUSE_ELECTIONS = 3, /* election timeouts for which a call waits for a confirmation */
    PAUSE_MIN_MS = 3000,
};

enum stage { PAUSED, RUNNING, WITHHELD, ANSWERED };
enum verdict { PASS, HOLD, FAIL };

enum kind {
    READ,
    WAIT,   /* a long poll, which would lose its place if it ended */
    WRITE,  /* one that the host holds until the permissions are confirmed */
    UNHELD, /* any other call, which could take effect at any time */
    KIND_COUNT,
};

/* Whether a RUNNING call continues. The columns are READ, WAIT, WRITE and UNHELD. */
static const enum verdict in_flight[RK_AGE_COUNT][KIND_COUNT] = {
    [RK_AGE_CURRENT] = {PASS, PASS, PASS, PASS},
    [RK_AGE_OPEN] = {PASS, PASS, PASS, PASS},
    [RK_AGE_UNCONFIRMED] = {PASS, PASS, PASS, FAIL},
    [RK_AGE_EXPIRED] = {PASS, FAIL, FAIL, FAIL},
};

/* Whether its client gets the response. */
static const enum verdict on_response[RK_AGE_COUNT][KIND_COUNT] = {
    [RK_AGE_CURRENT] = {PASS, PASS, PASS, PASS},
    [RK_AGE_OPEN] = {PASS, HOLD, PASS, PASS},
    [RK_AGE_UNCONFIRMED] = {HOLD, HOLD, HOLD, FAIL},
    [RK_AGE_EXPIRED] = {FAIL, FAIL, FAIL, FAIL},
};

/* A call that has not been authorized yet. */
struct rk_paused_call {
    struct rk_list link; /* in calls->paused */
    struct rk_call *call;
    struct rk_buf bytes;
    struct rk_arena arena;
    struct rk_request request; /* points into the two */
};

/* The login on whose permissions the call depends, or NULL. */
static const struct rk_login *subject_of(const struct rk_call *call)
{
    return call->is_internal ? call->on_behalf : call->login;
}

static enum rk_age age_of(const struct rk_calls *calls, const struct rk_call *call)
{
    const struct rk_login *login = subject_of(call);
    return login != NULL ? rk_access_age(calls->services->access, login) : RK_AGE_CURRENT;
}

static bool is_read(const struct rk_call *call)
{
    return rk_op_info((enum rk_op)call->op)->effect == RK_EFFECT_READ;
}

static enum stage stage_of(const struct rk_call *call)
{
    RK_ASSERT(call->paused == NULL || call->held == NULL);
    RK_ASSERT(!call->is_withheld || call->held != NULL);
    if (call->paused != NULL) return PAUSED;
    if (call->held == NULL) return RUNNING;
    return call->is_withheld ? WITHHELD : ANSWERED;
}

static enum kind kind_of(const struct rk_calls *calls, const struct rk_call *call)
{
    const struct rk_op_info *info = rk_op_info((enum rk_op)call->op);
    /* rk_calls_restrict spares the first, and the host never holds the second. */
    if (rk_access_is_of_secrets(call->op) ||
        (call->op >= RK_OP_CLUSTER_ADD && call->op <= RK_OP_CLUSTER_REPLACE))
        return UNHELD;
    if (call->is_wait) return WAIT;
    if (is_read(call)) return READ;
    return info->is_write && calls->services->engine->ops->has_host_data ? WRITE : UNHELD;
}

static uint64_t now_ms(const struct rk_calls *calls)
{
    return rk_host_now(calls->services->host).boot_ms;
}

static void end_at(struct rk_calls *calls, struct rk_call *call, uint64_t end_ms)
{
    if (call->end_ms == 0 || end_ms < call->end_ms) call->end_ms = end_ms;
    if (end_ms < calls->sweep_ms) calls->sweep_ms = end_ms;
}

static void reject(struct rk_calls *calls, struct rk_call *call, bool has_started)
{
    struct rk_reply reply;
    rk_access_reject_age(calls->services->access, (enum rk_op)call->op, &reply);
    if (has_started && age_of(calls, call) == RK_AGE_CURRENT)
        rk_reply_problem(&reply, (enum rk_op)call->op, RK_EUNAVAILABLE, NULL,
                         "the token's permissions changed during the request; retry");
    if (has_started) rk_call_mark_interrupted(call, &reply);
    rk_calls_finish(calls, call, &reply);
}

/* --- new calls ----------------------------------------------------------------------- */

void rk_paused_call_free(struct rk_paused_call *paused)
{
    if (paused == NULL) return;
    rk_list_remove(&paused->link);
    rk_buf_fini(&paused->bytes);
    rk_arena_fini(&paused->arena);
    rk_free(paused);
}

static bool copy_request(struct rk_paused_call *to, const struct rk_request *from)
{
    struct rk_request *copy = &to->request;
    rk_broker_request_encode(&to->bytes, from);
    if (to->bytes.is_failed ||
        rk_broker_request_decode(copy, rk_buf_slice(&to->bytes), &to->arena) != RK_OK)
        return false;
    /* The encoding lacks the fields that never leave a node. */
    memcpy(copy->given, from->given, sizeof(copy->given));
    copy->has_wide_limits = from->has_wide_limits;
    copy->sort = from->sort;
    copy->contains = rk_arena_copy(&to->arena, from->contains);
    copy->below = rk_arena_copy(&to->arena, from->below);
    return copy->contains.size == from->contains.size &&
           copy->below.size == from->below.size;
}

static void pause_call(struct rk_calls *calls, struct rk_call *call,
                       const struct rk_request *request)
{
    uint64_t wait_ms = PAUSE_ELECTIONS * calls->services->config->election_timeout_ms;
    if (wait_ms < PAUSE_MIN_MS) wait_ms = PAUSE_MIN_MS;
    if (request->deadline_ms != 0 && request->deadline_ms < wait_ms)
        wait_ms = request->deadline_ms;
    if (!rk_calls_add(calls, call, request)) return;
    call->trace = NULL;
    call->paused = rk_calloc(1, sizeof(*call->paused));
    if (call->paused != NULL) {
        call->paused->call = call;
        rk_arena_init(&call->paused->arena);
        rk_list_push_back(&calls->paused, &call->paused->link);
    }
    if (call->paused != NULL && copy_request(call->paused, request))
        end_at(calls, call, now_ms(calls) + wait_ms);
    else
        reject(calls, call, false);
}

/* These calls show what /metrics shows, or are rejected anyway. */
static bool is_harmless(const struct rk_calls *calls, const struct rk_call *call)
{
    const struct rk_services *services = calls->services;
    return call->op == RK_OP_CLUSTER_INFO || call->op == RK_OP_QUEUE_HISTORY ||
           call->op == RK_OP_CACHE_HISTORY || services->reactor->is_stopping ||
           rk_host_out_of_service(services->host) != NULL || subject_of(call) == NULL ||
           (!call->is_internal && !call->login->who->is_known);
}

static enum verdict at_start(const struct rk_calls *calls, const struct rk_call *call)
{
    const struct rk_access *access = calls->services->access;
    enum rk_age age = age_of(calls, call);
    if (age == RK_AGE_CURRENT || is_harmless(calls, call)) return PASS;
    /* An isolated node can only read old data. The host fails everything else. */
    if (rk_access_is_isolated(access) && (age == RK_AGE_OPEN || is_read(call))) return PASS;
    /* Calls resume in order, so one whose own token is overdue would block the others. */
    if (rk_access_is_hopeless(access) || age > rk_access_age(access, NULL)) return FAIL;
    return HOLD;
}

bool rk_calls_age_start(struct rk_calls *calls, struct rk_call *call,
                        const struct rk_request *request)
{
    rk_reactor_touch(calls->services->reactor);
    enum verdict verdict = at_start(calls, call);
    if (verdict == HOLD) pause_call(calls, call, request);
    if (verdict == FAIL) reject(calls, call, false);
    return verdict == PASS;
}

bool rk_calls_can_resume(const struct rk_calls *calls)
{
    if (rk_list_is_empty(&calls->paused)) return false;
    const struct rk_call *call =
        RK_CONTAINER(calls->paused.next, struct rk_paused_call, link)->call;
    return at_start(calls, call) == PASS;
}

static void resume(struct rk_calls *calls, struct rk_paused_call *paused)
{
    struct rk_call *call = paused->call;
    struct rk_request *request = &paused->request;
    uint64_t waited_ms = (rk_clock_us() - call->started_us) / 1000;
    if (request->deadline_ms != 0)
        request->deadline_ms =
            request->deadline_ms > waited_ms ? request->deadline_ms - waited_ms : 1;
    RK_ASSERT(stage_of(call) == PAUSED);
    rk_list_remove(&paused->link);
    call->paused = NULL;
    rk_calls_remove(calls, call);
    rk_arena_reset(calls->services->arena);
    rk_calls_authorize(calls, call, request);
    rk_paused_call_free(paused);
}

/* --- calls in flight ----------------------------------------------------------------- */

void rk_calls_restrict(struct rk_calls *calls, uint64_t until_ms)
{
    for (uint32_t i = 0; i < calls->slot_count; i++) {
        struct rk_call *call = rk_calls_at(calls, i);
        if (call == NULL || subject_of(call) == NULL ||
            !rk_access_has_lost(calls->services->access, subject_of(call)))
            continue;
        /* These have their own check. A call that changes tokens completes with the change,
         * and its response may have the only copy of a secret. */
        if (call->wait != NULL || (stage_of(call) == PAUSED && !call->is_internal) ||
            rk_access_is_of_secrets(call->op))
            continue;
        end_at(calls, call, until_ms > 0 ? until_ms : 1);
    }
}

static bool must_end(const struct rk_calls *calls, const struct rk_call *call, uint64_t now)
{
    enum stage stage = stage_of(call);
    if (stage == ANSWERED) return false;
    if (call->end_ms != 0 && call->end_ms <= now) return true;
    return stage != PAUSED && in_flight[age_of(calls, call)][kind_of(calls, call)] == FAIL;
}

static void sweep(struct rk_calls *calls)
{
    uint64_t now = now_ms(calls);
    calls->sweep_ms = UINT64_MAX;
    for (uint32_t i = 0; i < calls->slot_count; i++) {
        struct rk_call *call = rk_calls_at(calls, i);
        if (call == NULL) continue;
        if (must_end(calls, call, now)) {
            uint64_t number = call->number;
            reject(calls, call, stage_of(call) != PAUSED);
            rk_broker_drop(calls->services->broker, number, false);
        } else if (call->end_ms != 0 && stage_of(call) != ANSWERED) {
            end_at(calls, call, call->end_ms);
        }
    }
}

/* The order matters. A confirmation brings the changes that the node has missed, so the
 * calls of revoked tokens end before any write or response is released. */
void rk_calls_age_run(struct rk_calls *calls)
{
    const struct rk_services *services = calls->services;
    enum rk_age age = rk_access_age(services->access, NULL);
    if (now_ms(calls) >= calls->sweep_ms || age > calls->age) sweep(calls);
    calls->age = age;
    if (age == RK_AGE_CURRENT) rk_calls_release_withheld(calls);
    rk_host_permissions_hold_writes(services->host, rk_access_hold_from(services->access));
    for (int i = 0; i < RESUMES_MAX && rk_calls_can_resume(calls); i++)
        resume(calls, RK_CONTAINER(calls->paused.next, struct rk_paused_call, link));
}

/* --- responses ----------------------------------------------------------------------- */

static bool shows_nothing_new(const struct rk_calls *calls, const struct rk_reply *reply)
{
    if (reply->status == RK_EUNAVAILABLE || reply->status == RK_EUNKNOWN) return true;
    return rk_access_is_isolated(calls->services->access) &&
           rk_host_permissions_cover(calls->services->host, reply);
}

bool rk_calls_age_answer(struct rk_calls *calls, struct rk_call *call,
                         const struct rk_reply *reply)
{
    RK_ASSERT(stage_of(call) == RUNNING);
    enum rk_age age = age_of(calls, call);
    if (age == RK_AGE_CURRENT) return true;
    enum verdict verdict = on_response[age][kind_of(calls, call)];
    if (verdict == PASS || shows_nothing_new(calls, reply)) return true;
    if (verdict == HOLD && rk_calls_withhold(calls, call, reply))
        end_at(calls, call, now_ms(calls) + RK_PERMISSIONS_TTL_MS);
    else
        reject(calls, call, true);
    return false;
}
