/* topic.c - settings, subscriptions and inspection of topics. */
#include "jobs/jobs.h"

#include "shared/options.h"

enum rk_status rk_configure_call(struct rk_call **out, rukun_client *client,
                                 const char *topic, const rukun_topic_opts *opts,
                                 rukun_error *err)
{
    rukun_topic_opts own;
    rukun_topic_opts_init(&own);
    enum rk_status status = RK_OPTIONS_TAKE(&own, opts, "opts", err);
    if (status != RK_OK) return status;
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_CONFIGURE, topic);
    /* An older library accepts a later member only if it is 0. */
    if (own.retry_jitter_ms == 0) own.retry_jitter_ms = RUKUN_UNCHANGED;
    if (own.retry_jitter_ms == RUKUN_JITTER_OFF) own.retry_jitter_ms = 0;
    if (own.rate_period_ms == 0) own.rate_period_ms = RUKUN_UNCHANGED;
    if (own.tenant_rate_period_ms == 0) own.tenant_rate_period_ms = RUKUN_UNCHANGED;
#define GIVE(FIELD, name, ...)                                                             \
    if (own.name != RUKUN_UNCHANGED) {                                                     \
        request.name = own.name;                                                           \
        RK_SET(&request, FIELD);                                                           \
    }
    RK_TOPIC_SETTINGS(GIVE)
    RK_SET_TEXT(&request, DEAD_TOPIC, dead_topic, own.dead_topic);
    return rk_request_call(out, client, &request, err);
}

enum rk_status rk_subscribe_call(struct rk_call **out, rukun_client *client,
                                 const char *topic, const char *to, const char *filter,
                                 bool force, rukun_error *err)
{
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_SUBSCRIBE, topic);
    RK_SET_TEXT(&request, TO, to, to);
    request.force = force;
    if (filter != NULL) {
        struct rk_api_error problem;
        request.filter = (struct rk_value){rk_slice_of_string(filter), RK_ENCODING_JSON};
        RK_SET(&request, FILTER);
        if (rk_value_check(request.filter, &problem) != RK_OK)
            return rk_error_set(err, problem.status, "filter: %s", problem.text);
    }
    return rk_request_call(out, client, &request, err);
}

enum rk_status rk_unsubscribe_call(struct rk_call **out, rukun_client *client,
                                   const char *topic, const char *to, rukun_error *err)
{
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_UNSUBSCRIBE, topic);
    RK_SET_TEXT(&request, TO, to, to);
    return rk_request_call(out, client, &request, err);
}

enum rk_status rk_tenants_call(struct rk_call **out, rukun_client *client,
                               const char *topic, uint32_t limit, rukun_error *err)
{
    rukun_list_opts opts;
    rukun_list_opts_init(&opts);
    opts.limit = limit;
    return rk_page_call(out, client, RK_OP_QUEUE_TENANTS, topic, &opts, err);
}

enum rk_status rk_state_fill(struct rk_request *request, rukun_message_state state,
                             bool is_dead, rukun_error *err)
{
    static const uint8_t states[] = {RK_STATE_ANY, RK_STATE_READY, RK_STATE_DELAYED,
                                     RK_STATE_IN_FLIGHT};
    if ((unsigned)state > RUKUN_STATE_IN_FLIGHT)
        return rk_error_set(err, RK_ERANGE, "state: %d is out of range (0 to 3)",
                            (int)state);
    request->state = states[state];
    if (state != RUKUN_STATE_ANY) RK_SET(request, STATE);
    request->dead = is_dead;
    if (is_dead) RK_SET(request, DEAD);
    return RK_OK;
}

enum rk_status rk_peek_fill(struct rk_request *request, const rukun_peek_opts *opts,
                            rukun_error *err)
{
    rukun_peek_opts own;
    rukun_peek_opts_init(&own);
    enum rk_status status = RK_OPTIONS_TAKE(&own, opts, "opts", err);
    if (status != RK_OK) return status;
    RK_SET_TEXT(request, AFTER, after, own.after);
    RK_SET_TEXT(request, SEARCH, search, own.search);
    request->limit = own.limit;
    if (own.limit != 0) RK_SET(request, LIMIT);
    return rk_state_fill(request, own.state, own.dead != 0, err);
}

enum rk_status rk_peek_call(struct rk_call **out, rukun_client *client, const char *topic,
                            const rukun_peek_opts *opts, rukun_error *err)
{
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_PEEK, topic);
    enum rk_status status = rk_peek_fill(&request, opts, err);
    return status == RK_OK ? rk_request_call(out, client, &request, err) : status;
}

rukun_status rukun_queue_configure(rukun_client *client, const char *topic,
                                   const rukun_topic_opts *opts, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_configure_call(&call, client, topic, opts, err);
    return rk_wait_scalars(NULL, status, call, err);
}

rukun_status rukun_queue_subscribe(rukun_client *client, const char *topic, const char *to,
                                   const char *filter, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_subscribe_call(&call, client, topic, to, filter, false, err);
    return rk_wait_scalars(NULL, status, call, err);
}

rukun_status rukun_queue_force_subscribe(rukun_client *client, const char *topic,
                                         const char *to, const char *filter,
                                         rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_subscribe_call(&call, client, topic, to, filter, true, err);
    return rk_wait_scalars(NULL, status, call, err);
}

rukun_status rukun_queue_unsubscribe(rukun_client *client, const char *topic,
                                     const char *to, int *deleted, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_unsubscribe_call(&call, client, topic, to, err);
    return rk_wait_deleted(deleted, status, call, err);
}

rukun_status rukun_queue_subscriptions(rukun_list **out, rukun_client *client,
                                       const char *topic, const rukun_list_opts *opts,
                                       rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status =
        rk_page_call(&call, client, RK_OP_QUEUE_SUBSCRIPTIONS, topic, opts, err);
    return rk_wait_list(out, status, call, err);
}

rukun_status rukun_queue_tenants(rukun_list **out, rukun_client *client, const char *topic,
                                 uint32_t limit, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_tenants_call(&call, client, topic, limit, err);
    return rk_wait_list(out, status, call, err);
}

rukun_status rukun_queue_outbox(rukun_list **out, rukun_client *client, const char *topic,
                                const rukun_list_opts *opts, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status =
        rk_page_call(&call, client, RK_OP_QUEUE_OUTBOX, topic, opts, err);
    return rk_wait_list(out, status, call, err);
}

rukun_status rukun_queue_consumers(rukun_list **out, rukun_client *client,
                                   const char *topic, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_name_call(&call, client, RK_OP_QUEUE_CONSUMERS, topic, err);
    return rk_wait_list(out, status, call, err);
}

rukun_status rukun_queue_peek(rukun_list **out, rukun_client *client, const char *topic,
                              const rukun_peek_opts *opts, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_peek_call(&call, client, topic, opts, err);
    return rk_wait_list(out, status, call, err);
}
