/* redrive.c - requeues the dead jobs of a set, one page of its results at a time. */
#include "jobset/jobset.h"

#include <stdio.h>

struct redrive {
    const char *topic, *name;
    char dead_topic[RK_NAME_MAX + 1]; /* empty if there is none, or the token may not ask */
    /* Jobs that died before a dead_topic was set are in the topic's own dead-letter queue,
     * which is the second source of a page. */
    bool is_second_source;
    uint64_t wanted; /* the total when the page is done */
};

static enum rk_status on_page(struct rk_steps *steps, enum rk_status status,
                              const struct rk_reply *reply);
static enum rk_status on_moved(struct rk_steps *steps, enum rk_status status,
                               const struct rk_reply *reply);

static enum rk_status read_page(struct rk_steps *steps)
{
    const struct redrive *redrive = steps->state;
    rukun_list_opts opts;
    rukun_list_opts_init(&opts);
    opts.after = rukun_list_after(steps->list);
    if (steps->list != NULL && opts.after == NULL) return RK_OK;
    steps->then = on_page;
    return rk_jobset_results_call(&steps->call, steps->client, redrive->topic,
                                  redrive->name, "dead", &opts, &steps->err);
}

static enum rk_status move_page(struct rk_steps *steps)
{
    const struct redrive *redrive = steps->state;
    if (steps->number >= redrive->wanted) return read_page(steps);
    const char *ids[RK_BATCH_MAX + 1] = {0};
    for (size_t i = 0; i < rk_sooner(rukun_list_count(steps->list), RK_BATCH_MAX); i++)
        ids[i] = rukun_list_jobset_result(steps->list, i)->id;
    rukun_redrive_opts opts;
    rukun_redrive_opts_init(&opts);
    opts.ids = ids;
    steps->then = on_moved;
    return rk_redrive_call(&steps->call, steps->client,
                           redrive->is_second_source ? redrive->topic : redrive->dead_topic,
                           &opts, &steps->err);
}

static enum rk_status on_moved(struct rk_steps *steps, enum rk_status status,
                               const struct rk_reply *reply)
{
    struct redrive *redrive = steps->state;
    /* A dead_topic exists only after its first message. */
    if (status != RK_OK && status != RK_ENOENT) return status;
    if (status == RK_OK) steps->number += reply->count;
    steps->has_effect = steps->number != 0;
    if (status == RK_OK && reply->more) return move_page(steps);
    if (redrive->is_second_source) return read_page(steps);
    redrive->is_second_source = true;
    return move_page(steps);
}

static enum rk_status on_page(struct rk_steps *steps, enum rk_status status,
                              const struct rk_reply *reply)
{
    struct redrive *redrive = steps->state;
    rukun_list_free(steps->list);
    steps->list = NULL;
    if (status == RK_OK)
        status = rk_listing_take(&steps->list, steps->ended, reply, &steps->err);
    if (status != RK_OK) return status;
    redrive->wanted = steps->number + rukun_list_count(steps->list);
    redrive->is_second_source = redrive->dead_topic[0] == '\0';
    return move_page(steps);
}

static enum rk_status on_topic(struct rk_steps *steps, enum rk_status status,
                               const struct rk_reply *reply)
{
    struct redrive *redrive = steps->state;
    if (status != RK_OK && status != RK_EDENIED) return status;
    const struct rk_topic_stats *stats = status == RK_OK ? reply->topic_stats : NULL;
    if (stats != NULL && stats->dead_topic.size != 0)
        (void)snprintf(redrive->dead_topic, sizeof(redrive->dead_topic), "%.*s",
                       (int)stats->dead_topic.size, (const char *)stats->dead_topic.data);
    return read_page(steps);
}

enum rk_status rk_jobset_redrive_begin(struct rk_steps *steps, const char *topic,
                                       const char *name)
{
    struct redrive *redrive = rk_steps_state(steps, sizeof(*redrive));
    if (redrive == NULL) return rk_steps_no_memory(steps);
    if (name == NULL) return rk_error_set(&steps->err, RK_EINVAL, "name is NULL");
    redrive->topic = topic;
    redrive->name = name;
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_INFO, topic);
    enum rk_status status = rk_steps_keep_text(steps, &redrive->topic);
    if (status == RK_OK) status = rk_steps_keep_text(steps, &redrive->name);
    return status == RK_OK ? rk_steps_send(steps, &request, on_topic) : status;
}

rukun_status rukun_jobset_redrive(rukun_client *client, const char *topic, const char *name,
                                  uint64_t *moved, rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    rukun_status status =
        rk_steps_run(&steps, rk_jobset_redrive_begin(&steps, topic, name), err);
    if (moved != NULL) *moved = steps.number;
    return status;
}
