/* Removes from a reply what the token may not see: names outside its prefixes, and the ids
 * of sessions. Lists are copied first, because a reply may be stored for retries. */
#include "rukund/auth/access_internal.h"

#include <stdio.h>

/* --- sessions ------------------------------------------------------------------------ */

/* An id is "s<number>-<secret>". This is the part up to and including the dash. */
static struct rk_slice public_part(struct rk_slice id)
{
    const uint8_t *dash = id.size > 0 ? memchr(id.data, '-', id.size) : NULL;
    return dash != NULL ? rk_slice_of(id.data, (size_t)(dash - id.data) + 1) : id;
}

enum rk_status rk_access_blind_sessions(struct rk_request *request, struct rk_arena *arena)
{
    struct rk_slice after = public_part(request->after);
    request->prefix = public_part(request->prefix);
    request->after = after;
    if (after.size == 0 || after.size == RK_NAME_MAX || after.data[after.size - 1] != '-')
        return RK_OK;
    uint8_t *behind = rk_arena_alloc(arena, after.size + 1);
    if (behind == NULL) return RK_ENOMEM;
    memcpy(behind, after.data, after.size);
    behind[after.size] = '~'; /* sorts after every secret */
    request->after = rk_slice_of(behind, after.size + 1);
    return RK_OK;
}

static bool filter_holders(struct rk_arena *arena, const struct rk_who *who,
                           struct rk_reply *reply)
{
    bool sees_names = rk_rights_have(who->rights.all, RK_OP_SESSION_LIST);
    struct rk_holder *holders =
        rk_arena_calloc(arena, reply->holder_count + 1, sizeof(*holders));
    if (holders == NULL) return false;
    for (uint32_t i = 0; i < reply->holder_count; i++) {
        holders[i] = reply->holders[i];
        holders[i].session = RK_SLICE_EMPTY;
        if (!sees_names) holders[i].session_name = RK_SLICE_EMPTY;
    }
    reply->holders = holders;
    return true;
}

/* --- names --------------------------------------------------------------------------- */

static bool filter_edges(struct rk_arena *arena, const struct rk_call *call,
                         struct rk_reply *reply)
{
    const struct rk_rights *rights = &call->login->who->rights;
    struct rk_wait_edge *edges = rk_arena_calloc(arena, reply->edge_count, sizeof(*edges));
    uint32_t count = 0;
    if (edges == NULL) return false;
    for (uint32_t i = 0; i < reply->edge_count; i++)
        if (rk_rights_cover(rights, call->op, RK_SLICE_EMPTY, reply->edges[i].resource))
            edges[count++] = reply->edges[i];
    if (reply->status == RK_EDEADLOCK && count < reply->edge_count)
        (void)snprintf(reply->text, sizeof(reply->text),
                       "deadlock detected; the cycle includes locks that this token has no "
                       "permission to see");
    reply->edges = edges;
    reply->edge_count = count;
    return true;
}

/* The engine has applied the prefix. That leaves the dead-letter topic "a/dead" under the
 * prefix "a/", although it belongs to the topic "a". */
static bool filter_listed(struct rk_arena *arena, const struct rk_call *call,
                          struct rk_reply *reply)
{
    const struct rk_rights *rights = &call->login->who->rights;
    struct rk_listed *lines =
        rk_arena_calloc(arena, reply->listed_count + 1, sizeof(*lines));
    uint32_t count = 0;
    if (lines == NULL) return false;
    for (uint32_t i = 0; i < reply->listed_count; i++) {
        lines[count] = reply->listed[i];
        if (call->op == RK_OP_SESSION_LIST)
            lines[count].name = public_part(lines[count].name);
        if (call->op != RK_OP_QUEUE_LIST ||
            rk_rights_cover_topic(rights, call->op, lines[count].name))
            count++;
    }
    if (call->op == RK_OP_SESSION_LIST) reply->after = public_part(reply->after);
    reply->listed = lines;
    reply->listed_count = count;
    return true;
}

static bool filter_topics(struct rk_arena *arena, const struct rk_call *call,
                          struct rk_reply *reply)
{
    const struct rk_rights *rights = &call->login->who->rights;
    struct rk_topic_line *lines =
        rk_arena_calloc(arena, reply->topic_count, sizeof(*lines));
    uint32_t count = 0;
    if (lines == NULL) return false;
    for (uint32_t i = 0; i < reply->topic_count; i++)
        if (rk_rights_cover_topic(rights, call->op, reply->topics[i].name))
            lines[count++] = reply->topics[i];
    reply->topics = lines;
    reply->topic_count = count;
    return true;
}

/* Without token.list, the tokens' lines become part of the last one, which has the rest. */
static bool filter_memory(struct rk_arena *arena, const struct rk_who *who,
                          struct rk_reply *reply)
{
    if (rk_rights_have(who->rights.all, RK_OP_TOKEN_LIST)) return true;
    struct rk_memory_line *lines =
        rk_arena_calloc(arena, reply->memory_count, sizeof(*lines));
    uint32_t count = 0;
    if (lines == NULL) return false;
    for (uint32_t i = 0; i < reply->memory_count; i++) {
        const struct rk_memory_line *line = &reply->memory[i];
        lines[count].prefix = line->prefix;
        lines[count].bytes += line->bytes;
        for (unsigned kind = 0; kind < RK_HOLDING_COUNT; kind++)
            lines[count].holdings.bytes[kind] += line->holdings.bytes[kind];
        count += line->token.size == 0;
    }
    reply->memory = lines;
    reply->memory_count = count;
    return true;
}

static bool is_foreign_message(const struct rk_call *call, const struct rk_reply *reply)
{
    if (reply->status == RK_EDENIED) /* as the Redis engine reports it */
        return rk_slice_is_equal(reply->field, RK_SLICE_LITERAL("id"));
    return reply->status == RK_OK && reply->job != NULL &&
           !rk_rights_cover_topic(&call->login->who->rights, call->op, reply->job->topic);
}

void rk_access_filter(struct rk_access *access, const struct rk_call *call,
                      struct rk_reply *reply)
{
    struct rk_arena *arena = &access->filtered;
    const struct rk_who *who = call->login->who;
    if (is_foreign_message(call, reply)) {
        uint8_t outcome = reply->outcome;
        rk_access_refuse_id(reply, (enum rk_op)call->op, who);
        reply->outcome = outcome;
        return;
    }
    rk_arena_reset(arena);
    bool has_sessions = reply->holder_count > 0 && !rk_access_sees_sessions(who);
    if ((has_sessions && !filter_holders(arena, who, reply)) ||
        (reply->edge_count > 0 && !filter_edges(arena, call, reply)) ||
        (reply->listed_count > 0 && !filter_listed(arena, call, reply)) ||
        (reply->memory_count > 0 && !filter_memory(arena, who, reply)) ||
        (reply->topic_count > 0 && !filter_topics(arena, call, reply)))
        rk_reply_problem(reply, (enum rk_op)call->op, RK_ENOMEM, NULL,
                         "out of memory while building the response; retry later");
    else if (reply->status == RK_OK && reply->after.size == 0)
        reply->after = rk_access_next_page(access, call);
}
