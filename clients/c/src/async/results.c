/* results.c - the results of non-blocking calls. The thread that takes a call from its
 * queue decodes the response, so that the I/O thread need not. */
#include "async/completions.h"

#include "base/alloc.h"

static enum rk_status ids_take(struct rukun_pending *pending, struct rk_reply *reply,
                               rukun_error *err)
{
    struct rk_strings ids = reply->ids;
    if (ids.count == 0) ids = (struct rk_strings){&reply->id, 1};
    pending->ids = rk_calloc(ids.count, RUKUN_ID_SIZE);
    if (pending->ids == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    pending->id_count = ids.count;
    pending->number = pending->op == RK_OP_QUEUE_PUBLISH ? rk_publish_outcome(reply) : 0;
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < ids.count; i++)
        status = rk_id_take(pending->ids + (size_t)i * RUKUN_ID_SIZE, ids.items[i], err);
    return status;
}

static enum rk_status take(struct rukun_pending *pending, struct rk_arena *arena,
                           struct rk_reply *reply, rukun_error *err)
{
    enum rk_status status = RK_OK;
    struct rk_call *call = pending->call;
    switch (pending->gives) {
    case RK_GIVES_NOTHING:
    case RK_GIVES_LOCK: break;
    case RK_GIVES_DELIVERIES:
        status = rk_deliveries_take(&pending->deliveries, call, arena, reply, err);
        if (status == RK_OK) pending->call = NULL;
        break;
    case RK_GIVES_VALUE:
        if (pending->read != NULL)
            status = rk_near_take(&pending->value, pending->read, call, arena, reply, err);
        else if (reply->found)
            status = rk_value_take(&pending->value, call, arena, reply, err);
        if (pending->value != NULL) pending->call = NULL;
        break;
    case RK_GIVES_VALUES:
        status = rk_values_take(&pending->values, call, arena, reply, err);
        if (status == RK_OK) pending->call = NULL;
        break;
    case RK_GIVES_TEXT:
        status = rk_text_take(&pending->text, call, arena, reply, err);
        break;
    case RK_GIVES_IDS: status = ids_take(pending, reply, err); break;
    case RK_GIVES_VERSION: pending->number = (int64_t)reply->version; break;
    case RK_GIVES_NUMBER: pending->number = reply->number_value; break;
    case RK_GIVES_DELETED: pending->number = reply->deleted; break;
    case RK_GIVES_COUNT: pending->number = (int64_t)reply->count; break;
    case RK_GIVES_LIST: status = rk_listing_take(&pending->list, call, reply, err); break;
    case RK_GIVES_LIMIT: pending->limit = rk_limit_result(reply); break;
    }
    return status;
}

static void read_response(struct rukun_pending *pending)
{
    struct rk_arena arena;
    struct rk_reply reply;
    rukun_error err;
    rukun_error_init(&err);
    rk_arena_init(&arena);
    enum rk_status status = rk_call_result(pending->call, &arena, &reply, &err);
    if (status == RK_OK) {
        status = take(pending, &arena, &reply, &err);
        if (status != RK_OK && pending->call->is_write) rk_error_set_unknown(&err);
    }
    bool is_cancel =
        pending->gives == RK_GIVES_DELETED && pending->op == RK_OP_QUEUE_DELETE;
    if (is_cancel && status == RK_EGONE) status = RK_OK; /* as in rukun_queue_cancel */
    if (pending->extend.lock != NULL)
        status = rk_extend_finish(&pending->extend, status, pending->call, &reply, &err);
    if (pending->resign != NULL)
        status = rk_resign_finish(pending->resign, status, &reply, &err);
    if (rk_call_resume(pending->call)) {
        pending->call = NULL;
        rk_error_set_unknown(&err);
    }
    if (status != RK_OK) rk_pending_fail(pending, status, &err);
    rk_arena_fini(&arena);
    if (pending->gives == RK_GIVES_DELIVERIES) return; /* they may yet be given back */
    rk_call_free(pending->call);
    pending->call = NULL;
}

static void read_step(struct rukun_pending *pending)
{
    struct rk_steps *steps = pending->steps;
    struct rk_arena arena;
    struct rk_reply reply;
    rk_arena_init(&arena);
    enum rk_status status = rk_call_result(pending->call, &arena, &reply, &steps->err);
    if (pending->began_us != 0)
        rk_hook_report(pending->client, pending->call->op, pending->began_us, status,
                       &steps->err);
    pending->began_us = 0;
    status = rk_steps_advance(steps, pending->call, status, &reply);
    rk_call_free(pending->call);
    pending->call = NULL;
    rk_arena_fini(&arena);
    rukun_error err;
    if (rk_steps_end(steps, status, &err) != RK_OK) rk_pending_fail(pending, status, &err);
    pending->number = (int64_t)steps->number;
    if (status != RK_OK || steps->call != NULL || pending->gives != RK_GIVES_LIST) return;
    pending->list = steps->list;
    steps->list = NULL;
}

static void read_puts(struct rukun_pending *pending)
{
    rukun_error err;
    enum rk_status status = rk_puts_finish(pending->puts, &err);
    if (status != RK_OK) rk_pending_fail(pending, status, &err);
}

void rk_pending_read(struct rukun_pending *pending)
{
    if (pending->puts != NULL)
        read_puts(pending);
    else if (pending->steps != NULL)
        read_step(pending);
    else if (pending->call != NULL)
        read_response(pending);
}

void *rukun_pending_context(const rukun_pending *pending)
{
    return pending != NULL ? pending->context : NULL;
}

rukun_status rukun_pending_result(const rukun_pending *pending, rukun_error *err)
{
    if (pending == NULL)
        return (rukun_status)rk_error_set(err, RK_EINVAL, "pending is NULL");
    if (pending->err != NULL) {
        rk_error_copy(err, pending->err);
    } else if (pending->status != RK_OK) {
        (void)rk_error_set(err, pending->status, "%s", rk_status_text(pending->status));
        rk_error_set_unknown(err); /* there was no memory to keep the details */
    }
    return (rukun_status)pending->status;
}

rukun_lock *rukun_pending_lock(rukun_pending *pending)
{
    rukun_lock *lock = pending != NULL ? pending->lock : NULL;
    if (pending != NULL) pending->lock = NULL;
    return lock;
}

rukun_deliveries *rukun_pending_deliveries(rukun_pending *pending)
{
    rukun_deliveries *deliveries = pending != NULL ? pending->deliveries : NULL;
    if (pending != NULL) pending->deliveries = NULL;
    return deliveries;
}

rukun_value *rukun_pending_value(rukun_pending *pending)
{
    rukun_value *value = pending != NULL ? pending->value : NULL;
    if (pending != NULL) pending->value = NULL;
    return value;
}

rukun_values *rukun_pending_values(rukun_pending *pending)
{
    rukun_values *values = pending != NULL ? pending->values : NULL;
    if (pending != NULL) pending->values = NULL;
    return values;
}

rukun_text *rukun_pending_text(rukun_pending *pending)
{
    rukun_text *text = pending != NULL ? pending->text : NULL;
    if (pending != NULL) pending->text = NULL;
    return text;
}

rukun_list *rukun_pending_list(rukun_pending *pending)
{
    rukun_list *list = pending != NULL ? pending->list : NULL;
    if (pending != NULL) pending->list = NULL;
    return list;
}

const rukun_limit_result *rukun_pending_limit(const rukun_pending *pending)
{
    if (pending == NULL || pending->gives != RK_GIVES_LIMIT) return NULL;
    return pending->status == RK_OK ? &pending->limit : NULL;
}

const char *rukun_pending_id(const rukun_pending *pending, size_t index)
{
    if (pending == NULL || index >= pending->id_count) return "";
    return pending->ids + index * RUKUN_ID_SIZE;
}

int64_t rukun_pending_number(const rukun_pending *pending)
{
    return pending != NULL ? pending->number : 0;
}

uint64_t rukun_pending_version(const rukun_pending *pending, size_t index)
{
    const struct rk_puts *puts = pending != NULL ? pending->puts : NULL;
    return puts != NULL && index < puts->count ? puts->versions[index] : 0;
}

static const struct rk_steps *successful_steps(const rukun_pending *pending)
{
    return pending != NULL && pending->status == RK_OK ? pending->steps : NULL;
}

const rukun_jobset_info *rukun_pending_jobset(const rukun_pending *pending)
{
    const struct rk_steps *steps = successful_steps(pending);
    return steps != NULL ? steps->jobset : NULL;
}

const char *rukun_pending_leader(const rukun_pending *pending)
{
    const struct rk_steps *steps = successful_steps(pending);
    return steps != NULL ? steps->leader : NULL;
}
