/* schedule.c - schedules. */
#include "jobs/jobs.h"

#include "shared/options.h"

static enum rk_status timing_fill(struct rk_request *request,
                                  const rukun_schedule_opts *opts, rukun_error *err)
{
    static const uint8_t missed[] = {RK_MISSED_ONCE, RK_MISSED_SKIP, RK_MISSED_ALL};
    if ((unsigned)opts->missed > RUKUN_MISSED_ALL)
        return rk_error_set(err, RK_ERANGE, "missed: %d is out of range (0 to 2)",
                            (int)opts->missed);
    if ((unsigned)opts->overlap > RUKUN_OVERLAP_SKIP)
        return rk_error_set(err, RK_ERANGE, "overlap: %d is out of range (0 to 1)",
                            (int)opts->overlap);
    RK_SET_TEXT(request, CRON, cron, opts->cron);
    RK_SET_TEXT(request, TIMEZONE, timezone, opts->timezone);
    request->every_ms = opts->every_ms;
    if (opts->every_ms != 0) RK_SET(request, EVERY_MS);
    request->missed = missed[opts->missed];
    RK_SET(request, MISSED);
    request->overlap =
        opts->overlap == RUKUN_OVERLAP_SKIP ? RK_OVERLAP_SKIP : RK_OVERLAP_ALLOW;
    RK_SET(request, OVERLAP);
    return RK_OK;
}

enum rk_status rk_schedule_set_call(struct rk_call **out, rukun_client *client,
                                    const char *name, const char *topic,
                                    const rukun_message *message,
                                    const rukun_schedule_opts *opts, rukun_error *err)
{
    static const rukun_message null = {"null", 4, RUKUN_JSON};
    rukun_schedule_opts own;
    rukun_schedule_opts_init(&own);
    enum rk_status status = RK_OPTIONS_TAKE(&own, opts, "opts", err);
    if (status != RK_OK) return status;
    rukun_publish_opts publish;
    rukun_publish_opts_init(&publish);
    publish.headers = own.headers;
    publish.group = own.group;
    publish.tenant = own.tenant;
    publish.ttl_ms = own.ttl_ms;
    publish.priority = own.priority;

    struct rk_request request;
    struct rk_message_in item;
    rk_request_about(&request, RK_OP_SCHEDULE_SET, name);
    RK_SET_TEXT(&request, TOPIC, topic, topic);
    request.messages = &item;
    request.message_count = 1;
    struct rk_arena arena;
    rk_arena_init(&arena);
    status = timing_fill(&request, &own, err);
    if (status == RK_OK)
        status = rk_message_fill(&item, message != NULL ? message : &null, &publish, NULL,
                                 &arena, err);
    if (status == RK_OK) status = rk_request_call(out, client, &request, err);
    rk_arena_fini(&arena);
    return status;
}

rukun_status rukun_schedule_set(rukun_client *client, const char *name, const char *topic,
                                const rukun_message *message,
                                const rukun_schedule_opts *opts, uint64_t *next_at_ms,
                                rukun_error *err)
{
    struct rk_call *call = NULL;
    struct rk_scalars response;
    enum rk_status built =
        rk_schedule_set_call(&call, client, name, topic, message, opts, err);
    rukun_status status = rk_wait_scalars(&response, built, call, err);
    if (next_at_ms != NULL) *next_at_ms = (uint64_t)response.number;
    return status;
}

rukun_status rukun_schedule_run(rukun_client *client, const char *name, char *id,
                                rukun_error *err)
{
    struct rk_call *call = NULL;
    struct rk_scalars response;
    enum rk_status built = rk_name_call(&call, client, RK_OP_SCHEDULE_RUN, name, err);
    rukun_status status = rk_wait_scalars(&response, built, call, err);
    if (id != NULL) memcpy(id, response.id, RUKUN_ID_SIZE);
    return status;
}

rukun_status rukun_schedule_pause(rukun_client *client, const char *name, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_name_call(&call, client, RK_OP_SCHEDULE_PAUSE, name, err);
    return rk_wait_scalars(NULL, status, call, err);
}

rukun_status rukun_schedule_resume(rukun_client *client, const char *name, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_name_call(&call, client, RK_OP_SCHEDULE_RESUME, name, err);
    return rk_wait_scalars(NULL, status, call, err);
}

rukun_status rukun_schedule_delete(rukun_client *client, const char *name, int *deleted,
                                   rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_name_call(&call, client, RK_OP_SCHEDULE_DELETE, name, err);
    return rk_wait_deleted(deleted, status, call, err);
}

rukun_status rukun_schedule_list(rukun_list **out, rukun_client *client, const char *prefix,
                                 const rukun_list_opts *opts, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status =
        rk_page_call(&call, client, RK_OP_SCHEDULE_LIST, prefix, opts, err);
    return rk_wait_list(out, status, call, err);
}
