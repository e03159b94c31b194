/* Rules with a prefix, where a call names nothing or only ids: lists are narrowed to what a
 * token may see, and messages are looked up. */
#include "rukund/auth/access_internal.h"

#include "api/delivery_id.h"
#include "base/alloc.h"
#include "base/slot.h"

/* Sorts behind every name that begins with what stands before it: U+10FFFF. */
static const struct rk_slice last_letter = {(const uint8_t *)"\xf4\x8f\xbf\xbf", 4};

/* --- lists --------------------------------------------------------------------------- */

static struct rk_slice prefix_of(const struct rk_right_rule *rule)
{
    return rk_slice_of(rule->prefix, rule->prefix_size);
}

/* It lists something that the request asks for and that no other rule lists, too. */
static bool is_of_list(const struct rk_rights *rights, uint32_t at,
                       const struct rk_request *request)
{
    struct rk_slice prefix = prefix_of(&rights->rules[at]);
    if (!rk_rights_have(rights->rules[at].ops, request->op) ||
        !rk_slice_has_prefix(prefix, request->prefix))
        return false;
    for (uint32_t i = 0; i < rights->rule_count; i++) {
        struct rk_slice other = prefix_of(&rights->rules[i]);
        if (i != at && rk_rights_have(rights->rules[i].ops, request->op) &&
            rk_slice_has_prefix(prefix, other) && (other.size < prefix.size || i < at))
            return false;
    }
    return true;
}

/* All names that begin so were told, if those up to `after` were. */
static bool is_past(struct rk_slice after, struct rk_slice prefix)
{
    if (rk_slice_compare(after, prefix) <= 0) return false;
    return !rk_slice_has_prefix(after, prefix) ||
           rk_slice_is_equal(
               rk_slice_of(after.data + prefix.size, after.size - prefix.size),
               last_letter);
}

/* The next rule in the order of names; UINT32_MAX: there is none behind `after`. */
static uint32_t next_rule(const struct rk_rights *rights, const struct rk_request *request,
                          struct rk_slice after)
{
    uint32_t next = UINT32_MAX;
    for (uint32_t i = 0; i < rights->rule_count; i++) {
        struct rk_slice prefix = prefix_of(&rights->rules[i]);
        if (is_past(after, prefix) || !is_of_list(rights, i, request)) continue;
        if (next == UINT32_MAX ||
            rk_slice_compare(prefix, prefix_of(&rights->rules[next])) < 0)
            next = i;
    }
    return next;
}

/* A page is of one rule; the place behind its last name leads to the next. */
bool rk_access_narrow(struct rk_call *call, struct rk_request *request)
{
    const struct rk_rights *rights = &call->login->who->rights;
    if (request->op != RK_OP_LOCK_LIST && request->op != RK_OP_QUEUE_LIST &&
        request->op != RK_OP_QUEUE_TABLE && request->op != RK_OP_SCHEDULE_LIST &&
        request->op != RK_OP_QUOTA_LIST &&
        (request->op != RK_OP_JOBSET_LIST || request->topic.size != 0))
        return false;
    uint32_t at = next_rule(rights, request, request->after);
    if (at == UINT32_MAX) return false;
    struct rk_slice prefix = prefix_of(&rights->rules[at]);
    call->narrowed = (uint16_t)(at + 1);
    for (uint32_t i = 0; i < rights->rule_count; i++)
        call->has_next |= is_of_list(rights, i, request) &&
                          rk_slice_compare(prefix_of(&rights->rules[i]), prefix) > 0;
    request->prefix = prefix;
    if (!rk_slice_has_prefix(request->after, prefix)) request->after = RK_SLICE_EMPTY;
    return true;
}

struct rk_slice rk_access_next_page(struct rk_access *access, const struct rk_call *call)
{
    const struct rk_rights *rights = &call->login->who->rights;
    if (!call->has_next || call->narrowed > rights->rule_count) return RK_SLICE_EMPTY;
    struct rk_slice prefix = prefix_of(&rights->rules[call->narrowed - 1]);
    uint8_t *after = rk_arena_alloc(&access->filtered, prefix.size + last_letter.size);
    if (after == NULL) return RK_SLICE_EMPTY;
    memcpy(after, prefix.data, prefix.size);
    memcpy(after + prefix.size, last_letter.data, last_letter.size);
    return rk_slice_of(after, prefix.size + last_letter.size);
}

/* --- messages by their ids ----------------------------------------------------------- */

/* RK_EBUSY: this node has not heard of the message yet. RK_ENOENT: it is gone, or the id is
 * none, which whoever carries the call out says. */
static enum rk_status topic_of(const struct rk_host *host, struct rk_slice text,
                               struct rk_slice *topic)
{
    struct rk_delivery_id id;
    if (rk_delivery_id_parse(&id, text) != RK_OK || id.slot >= RK_SLOT_COUNT)
        return RK_ENOENT;
    const struct rk_machine *machine =
        rk_host_machine(host, rk_host_group_of(host, id.slot));
    if (machine == NULL || rk_machine_history(machine) == 0) return RK_EBUSY;
    if (rk_machine_history(machine) != id.history) return RK_ENOENT;
    return rk_machine_message_topic(machine, &id, topic);
}

void rk_access_refuse_id(struct rk_reply *reply, enum rk_op op, const struct rk_who *who)
{
    rk_reply_problem(reply, op, RK_EDENIED, "id",
                     "token %s has the role %s, which lacks the rule \"%s\" for the "
                     "message's topic; add the rule or use another token",
                     who->name, who->role, rk_right_name(op));
}

bool rk_access_allows_ids(const struct rk_access *access, const struct rk_login *login,
                          const struct rk_request *request, struct rk_reply *reply)
{
    if (!access->options.has_messages) return true;
    for (uint32_t i = 0; i < request->ids.count; i++) {
        struct rk_slice topic;
        enum rk_status status =
            topic_of(access->options.host, request->ids.items[i], &topic);
        if (status == RK_EBUSY) {
            rk_reply_problem(reply, request->op, RK_EUNAVAILABLE, "id",
                             "the message has not been replicated to this node yet; retry");
            return false;
        }
        if (status == RK_OK && !rk_scope_has_topic(request->scope, topic)) {
            rk_access_refuse_id(reply, request->op, login->who);
            return false;
        }
    }
    return true;
}
