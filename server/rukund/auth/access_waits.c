/* Checks waiting requests again when their token's role changes. A request is borrowed, so
 * the names that it waits for are copied when it starts. */
#include "rukund/auth/access_internal.h"

#include "base/alloc.h"

struct rk_wait {
    struct rk_list link; /* in access->waits */
    struct rk_call *call;
    uint64_t rules_hash; /* of the role when the request was last checked */
    bool is_wide;        /* see rk_rights_are_wide */
    struct rk_buf names; /* blobs: the cache or nothing, then each lock, topic or key */
};

static void put_names(struct rk_buf *out, struct rk_strings names, struct rk_slice only)
{
    for (uint32_t i = 0; i < names.count; i++)
        rk_buf_blob(out, names.items[i]);
    if (names.count == 0) rk_buf_blob(out, only);
}

static void put_request(struct rk_buf *out, const struct rk_request *request)
{
    rk_buf_blob(out, rk_rights_space(request->cache));
    if (request->op == RK_OP_CACHE_GET) {
        put_names(out, request->keys, request->key);
    } else if (request->op == RK_OP_LOCK_ACQUIRE) {
        for (uint32_t i = 0; i < request->resource_count; i++)
            rk_buf_blob(out, request->resources[i].resource);
        if (request->resource_count == 0) rk_buf_blob(out, request->resource);
    } else {
        put_names(out, request->topics, request->topic);
    }
}

bool rk_access_watch(struct rk_access *access, struct rk_call *call,
                     const struct rk_request *request, struct rk_reply *reply)
{
    const struct rk_who *who = call->login->who;
    if (!call->is_wait || rk_rights_builtin(NULL, rk_slice_of_string(who->role)))
        return true;
    struct rk_wait *wait = rk_calloc(1, sizeof(*wait));
    if (wait != NULL) {
        wait->call = call;
        wait->rules_hash = who->rules_hash;
        wait->is_wide = rk_rights_are_wide(&who->rights);
        rk_buf_init(&wait->names);
        put_request(&wait->names, request);
        rk_list_push_back(&access->waits, &wait->link);
        call->wait = wait;
        if (!wait->names.is_failed) return true;
    }
    rk_reply_problem(reply, request->op, RK_ENOMEM, NULL,
                     "out of memory while reading the request; retry later");
    return false;
}

void rk_access_unwatch(struct rk_call *call)
{
    if (call->wait == NULL) return;
    rk_list_remove(&call->wait->link);
    rk_buf_fini(&call->wait->names);
    rk_free(call->wait);
    call->wait = NULL;
}

/* A wait for a job names only its ID. */
static bool may_await_job(const struct rk_access *access, const struct rk_call *call,
                          struct rk_reply *reply)
{
    const struct rk_who *who = call->login->who;
    enum rk_op op = (enum rk_op)call->op;
    if (rk_rights_have(who->rights.all, op)) return true;
    if (who->narrowed_refresh != access->refresh_count) return true;
    struct rk_slice topic = access->options.awaited_topic(access->options.context, call);
    if (topic.size > 0 && rk_rights_cover_topic(&who->rights, op, topic)) return true;
    if (topic.size > 0)
        rk_access_refuse_id(reply, op, who);
    else
        rk_reply_problem(reply, op, RK_EUNAVAILABLE, NULL,
                         "the role %s has changed; retry the request", who->role);
    return false;
}

static bool is_permitted(const struct rk_access *access, const struct rk_wait *wait,
                         struct rk_reply *reply)
{
    const struct rk_who *who = wait->call->login->who;
    enum rk_op op = (enum rk_op)wait->call->op;
    if ((op == RK_OP_QUEUE_JOB || op == RK_OP_QUEUE_WATCH) &&
        (rk_rights_have(who->rights.all, op) || rk_rights_have(who->rights.some, op)))
        return may_await_job(access, wait->call, reply);
    struct rk_reader names;
    rk_reader_init(&names, rk_buf_slice(&wait->names));
    struct rk_slice space = rk_read_blob(&names);
    while (rk_reader_left(&names) > 0) {
        struct rk_slice name = rk_read_blob(&names);
        if (op == RK_OP_QUEUE_CONSUME ? rk_rights_cover_topic(&who->rights, op, name)
                                      : rk_rights_cover(&who->rights, op, space, name))
            continue;
        rk_reply_problem(reply, op, RK_EDENIED, NULL,
                         "token %s has the role %s, which has changed and now lacks the "
                         "rule \"%s %.*s%s%.*s\"; add the rule or use another token",
                         who->name, who->role, rk_right_name(op),
                         (int)(space.size < 40 ? space.size : 40),
                         space.size > 0 ? (const char *)space.data : "",
                         space.size > 0 ? "/" : "", (int)(name.size < 80 ? name.size : 80),
                         (const char *)name.data);
        return false;
    }
    return true;
}

/* Whether the request may go on waiting. If not, the reply says why. */
static bool recheck(const struct rk_access *access, struct rk_wait *wait,
                    struct rk_reply *reply)
{
    struct rk_call *call = wait->call;
    const struct rk_who *who = call->login->who;
    wait->rules_hash = who->rules_hash;
    call->is_filtered |= !rk_rights_have(who->rights.all, call->op);
    if (!is_permitted(access, wait, reply)) return false;
    if (call->op != RK_OP_LOCK_ACQUIRE || wait->is_wide == rk_rights_are_wide(&who->rights))
        return true;
    /* rk_access_own maps the request's ID differently now, so its client could no longer
     * cancel it. */
    rk_reply_problem(reply, RK_OP_LOCK_ACQUIRE, RK_EUNAVAILABLE, NULL,
                     "the role %s has changed; retry the request", who->role);
    return false;
}

bool rk_access_waits_recheck(struct rk_access *access)
{
    struct rk_list unchecked;
    struct rk_reply reply;
    bool has_rejected = false;
    rk_list_init(&unchecked);
    rk_list_splice_back(&unchecked, &access->waits);
    while (!rk_list_is_empty(&unchecked)) {
        struct rk_wait *wait = RK_CONTAINER(unchecked.next, struct rk_wait, link);
        struct rk_call *call = wait->call;
        rk_list_remove(&wait->link);
        rk_list_push_back(&access->waits, &wait->link);
        /* The hash is 0 for any role that could not be loaded completely. */
        bool is_same =
            wait->rules_hash != 0 && wait->rules_hash == call->login->who->rules_hash;
        /* A request with a held response has completed while it was permitted. */
        if (is_same || (call->held != NULL && !call->is_withheld) ||
            recheck(access, wait, &reply))
            continue;
        access->options.reject(access->options.context, call, &reply);
        has_rejected = true;
    }
    return has_rejected;
}
