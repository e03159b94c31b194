/* redrive.c - requeues dead letters, one page per request. */
#include "jobs/jobs.h"

#include "shared/options.h"

#define UNCOUNTED UINT64_MAX

static uint64_t min_of(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static enum rk_status call_with_ids(struct rk_call **out, rukun_client *client,
                                    struct rk_request request,
                                    const rukun_redrive_opts *opts, rukun_error *err)
{
    struct rk_slice ids[RK_BATCH_MAX + 1];
    uint32_t count = 0;
    for (; count <= RK_BATCH_MAX && opts->ids[count] != NULL; count++)
        ids[count] = rk_slice_of_string(opts->ids[count]);
    if (count == 0 || count > RK_BATCH_MAX)
        return rk_error_set(err, RK_ERANGE, "ids: pass 1 to %d message IDs", RK_BATCH_MAX);
    if (opts->limit != 0) return rk_error_set(err, RK_EINVAL, "pass either IDs or a limit");
    request.ids = (struct rk_strings){ids, count};
    request.is_bulk = true;
    RK_SET(&request, IDS);
    return rk_request_call(out, client, &request, err);
}

enum rk_status rk_redrive_call(struct rk_call **out, rukun_client *client,
                               const char *topic, const rukun_redrive_opts *opts,
                               rukun_error *err)
{
    rukun_redrive_opts own;
    rukun_redrive_opts_init(&own);
    enum rk_status status = RK_OPTIONS_TAKE(&own, opts, "opts", err);
    if (status != RK_OK) return status;
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_REDRIVE, topic);
    RK_SET_TEXT(&request, TO, to, own.to);
    if (own.ids != NULL) return call_with_ids(out, client, request, &own, err);
    request.limit = own.limit != 0 ? min_of(own.limit, RK_BATCH_MAX) : RK_BATCH_MAX;
    RK_SET(&request, LIMIT);
    return rk_request_call(out, client, &request, err);
}

/* The most dead letters that the topic can have now, or UNCOUNTED if the role does not
 * allow counting them. Those in a dead_topic count as ordinary messages. */
static enum rk_status count_dead(uint64_t *out, rukun_client *client, const char *topic,
                                 rukun_error *err)
{
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_INFO, topic);
    const char *suffix = topic != NULL ? strrchr(topic, '/') : NULL;
    if (suffix != NULL && strcmp(suffix, "/dead") == 0)
        request.topic.size -= strlen(suffix);
    struct rk_call *call = NULL;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    enum rk_status status = rk_request_call(&call, client, &request, err);
    if (status == RK_OK) status = rk_call_wait(call, &arena, &reply, err);
    *out = UNCOUNTED;
    if (status == RK_OK) {
        const struct rk_topic_stats *stats = reply.topic_stats;
        if (stats != NULL) *out = stats->dead + stats->ready + stats->delayed;
        rk_call_free(call);
    }
    rk_arena_fini(&arena);
    return status == RK_EDENIED || status == RK_ENOENT ? RK_OK : status;
}

/* Without the count from the start, messages that fail again at once would keep this loop
 * going forever. The first page that is not full is the last, unless it has `more`. */
static rukun_status move_pages(uint64_t *moved, rukun_client *client, const char *topic,
                               rukun_redrive_opts opts, uint64_t dead, rukun_error *err)
{
    uint64_t wanted = opts.limit != 0 ? min_of(opts.limit, dead) : dead;
    struct rk_scalars page;
    do {
        if (opts.ids == NULL)
            opts.limit = wanted > *moved ? min_of(wanted - *moved, RK_BATCH_MAX) : 1;
        struct rk_call *call = NULL;
        enum rk_status built = rk_redrive_call(&call, client, topic, &opts, err);
        rukun_status status = rk_wait_scalars(&page, built, call, err);
        if (status != RUKUN_OK) return status;
        *moved += page.count;
    } while (((opts.ids == NULL && page.count == opts.limit) || page.more) &&
             *moved < wanted);
    return RUKUN_OK;
}

rukun_status rukun_queue_redrive(rukun_client *client, const char *topic,
                                 const rukun_redrive_opts *opts, uint64_t *moved,
                                 rukun_error *err)
{
    rukun_redrive_opts own;
    rukun_redrive_opts_init(&own);
    uint64_t dead = UNCOUNTED, total = 0;
    enum rk_status status = RK_OPTIONS_TAKE(&own, opts, "opts", err);
    if (status == RK_OK && own.ids == NULL) status = count_dead(&dead, client, topic, err);
    if (status == RK_OK)
        status = (enum rk_status)move_pages(&total, client, topic, own, dead, err);
    if (status != RK_OK && total > 0) rk_error_set_unknown(err);
    if (moved != NULL) *moved = total;
    return (rukun_status)status;
}
