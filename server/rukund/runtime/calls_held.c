/* Responses that are sent later: large ones that wait for buffer space, in the order of
 * their arrival, and those that wait for the permissions. Their values are not copied. */
#include "rukund/runtime/calls.h"

#include "api/log/kept.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "host/permissions.h"
#include "rukund/runtime/services.h"

enum { LOOKS_MAX = 128 }; /* in a turn */

struct rk_held_answer {
    struct rk_list link; /* in calls->held, or its connection's list */
    struct rk_call *call;
    struct rk_kept_reply kept;
    uint64_t position_history, position_index;
    uint32_t position_group;
};

static bool keep(struct rk_list *list, struct rk_call *call, const struct rk_reply *reply)
{
    struct rk_held_answer *held = rk_malloc(sizeof(*held));
    if (held == NULL) return false;
    *held = (struct rk_held_answer){.call = call,
                                    .position_history = reply->position_history,
                                    .position_index = reply->position_index,
                                    .position_group = reply->position_group};
    if (rk_reply_keep(&held->kept, reply) != RK_OK) {
        rk_free(held);
        return false;
    }
    rk_list_push_back(list, &held->link);
    call->held = held;
    return true;
}

bool rk_calls_hold(struct rk_calls *calls, struct rk_call *call,
                   const struct rk_reply *reply)
{
    if ((rk_list_is_empty(&calls->held) && rk_buffers_may_grow(calls->services->buffers)) ||
        rk_reply_blob_size(reply) <= RK_BUFFERS_ANSWER)
        return false;
    return keep(&calls->held, call, reply);
}

bool rk_calls_withhold(struct rk_calls *calls, struct rk_call *call,
                       const struct rk_reply *reply)
{
    call->is_withheld = keep(&calls->withheld, call, reply);
    return call->is_withheld;
}

void rk_calls_release_withheld(struct rk_calls *calls)
{
    rk_list_each (link, &calls->withheld)
        RK_CONTAINER(link, struct rk_held_answer, link)->call->is_withheld = false;
    rk_list_splice_back(&calls->held, &calls->withheld);
}

static void fail_change(struct rk_calls *calls, struct rk_call *call)
{
    struct rk_reply reply;
    rk_reply_problem(
        &reply, (enum rk_op)call->op, RK_EUNAVAILABLE, NULL, "%s",
        "the change was applied, but Redis and a node are both unreachable, so "
        "that node may still use the old permissions; restore one of them");
    rk_call_mark_interrupted(call, &reply);
    rk_calls_finish(calls, call, &reply);
}

static bool have_all_members(struct rk_host *host)
{
    struct rk_host_status status;
    rk_host_status(host, &status);
    for (uint32_t i = 0; i < status.node_count; i++)
        if (!status.nodes[i].is_up && strcmp(status.nodes[i].role, "removed") != 0)
            return false;
    return true;
}

static bool can_publish(const struct rk_services *services)
{
    return services->engine->ops->reason(services->engine)[0] == '\0' &&
           rk_access_can_publish(services->access);
}

bool rk_calls_refuse_change(struct rk_calls *calls, struct rk_call *call)
{
    const struct rk_services *services = calls->services;
    struct rk_reply reply;
    if (services->engine->ops->has_host_data) return false;
    call->is_first_token =
        call->op == RK_OP_TOKEN_CREATE && rk_access_is_open(services->access);
    if ((!call->is_first_token && call->op != RK_OP_TOKEN_ROTATE) ||
        can_publish(services) || have_all_members(services->host))
        return false;
    rk_reply_problem(&reply, (enum rk_op)call->op, RK_EUNAVAILABLE, NULL, "%s",
                     "Redis and a node are both unreachable, so that node would keep using "
                     "the old permissions; restore one of them, and retry");
    reply.retry_after_ms = 1000;
    rk_calls_finish(calls, call, &reply);
    return true;
}

static bool publish(struct rk_calls *calls, const struct rk_call *call, uint64_t index)
{
    struct rk_access *access = calls->services->access;
    return rk_access_publish(access, index) &&
           (!call->is_first_token || rk_access_has_published_tokens(access, index));
}

bool rk_calls_hold_change(struct rk_calls *calls, struct rk_call *call,
                          const struct rk_reply *reply)
{
    const struct rk_services *services = calls->services;
    bool may_remove = call->op == RK_OP_TOKEN_REVOKE || call->op == RK_OP_ROLE_SET ||
                      call->op == RK_OP_TOKEN_ROTATE || call->is_first_token;
    if (!may_remove || reply->status != RK_OK || services->engine->ops->has_host_data)
        return false;
    RK_ASSERT(reply->position_group == 0 && reply->position_index != 0);
    if (publish(calls, call, reply->position_index)) return false;
    call->is_unpublished = keep(&calls->unpublished, call, reply);
    call->end_ms = rk_host_now(services->host).boot_ms + RK_PERMISSIONS_TTL_MS;
    if (!call->is_unpublished) fail_change(calls, call);
    return true;
}

void rk_calls_release_published(struct rk_calls *calls)
{
    rk_list_each_safe (link, &calls->unpublished) {
        struct rk_held_answer *held = RK_CONTAINER(link, struct rk_held_answer, link);
        if (publish(calls, held->call, held->position_index)) {
            rk_list_remove(link);
            rk_list_push_back(&calls->held, link);
        } else if (rk_host_now(calls->services->host).boot_ms >= held->call->end_ms) {
            fail_change(calls, held->call);
        }
    }
}

void rk_held_answer_free(struct rk_held_answer *held)
{
    if (held == NULL) return;
    rk_list_remove(&held->link);
    rk_kept_drop(&held->kept);
    rk_free(held);
}

static bool can_respond(const struct rk_calls *calls)
{
    return !rk_list_is_empty(&calls->held) && rk_buffers_may_grow(calls->services->buffers);
}

bool rk_calls_have_more(const struct rk_calls *calls)
{
    return can_respond(calls) || rk_calls_can_resume(calls);
}

void rk_calls_go_on(struct rk_calls *calls, struct rk_list *behind)
{
    rk_list_splice_back(&calls->held, behind);
}

/* Who has not taken one answer holds up nobody with further ones. */
static struct rk_held_answer *next_of(struct rk_calls *calls)
{
    for (int i = 0; i < LOOKS_MAX && !rk_list_is_empty(&calls->held); i++) {
        struct rk_held_answer *held =
            RK_CONTAINER(calls->held.next, struct rk_held_answer, link);
        struct rk_list *behind =
            held->call->behind != NULL ? held->call->behind(held->call) : NULL;
        if (behind == NULL) return held;
        rk_list_remove(&held->link);
        rk_list_push_back(behind, &held->link);
    }
    return NULL;
}

void rk_calls_run(struct rk_calls *calls)
{
    struct rk_arena arena;
    struct rk_reply reply;
    struct rk_held_answer *held = can_respond(calls) ? next_of(calls) : NULL;
    if (held == NULL) return;
    rk_arena_init(&arena);
    if (rk_kept_show(&reply, &held->kept, &arena) == RK_OK) {
        reply.position_history = held->position_history;
        reply.position_index = held->position_index;
        reply.position_group = held->position_group;
        held->call->held = NULL;
        rk_calls_finish(calls, held->call, &reply);
        rk_held_answer_free(held);
    }
    rk_arena_fini(&arena);
}
