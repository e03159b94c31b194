/* queues.c - publishing, consuming, settling jobs, and subscriptions. */
#include "driver.h"

#include <stdlib.h>

static struct job *_Atomic newest;

static const struct job *job_find(const char *id)
{
    for (const struct job *job = newest; job != NULL; job = job->previous)
        if (strcmp(job->id, id) == 0) return job;
    die("unknown job", id);
}

rukun_client *job_client(const char *id)
{
    return job_find(id)->client;
}

struct job *job_keep(rukun_client *client, const char *id, rukun_keepalive *keepalive,
                     rukun_work *work)
{
    struct job *job = malloc(sizeof(*job));
    if (job == NULL) die("out of memory", "job");
    *job = (struct job){newest, strdup(id), client, keepalive, work};
    while (!atomic_compare_exchange_weak(&newest, &job->previous, job))
        continue;
    return job;
}

json_t *job_describe(const rukun_deliveries *deliveries, size_t index)
{
    json_t *headers = json_object();
    const char *name;
    for (size_t at = 0; (name = rukun_delivery_header_name(deliveries, index, at)); at++) {
        const char *value = rukun_delivery_header_value(deliveries, index, at);
        (void)json_object_set_new(headers, name, json_string(value));
    }
    size_t size = 0;
    const void *data = rukun_delivery_data(deliveries, index, &size);
    json_t *job = json_pack("{s:o,s:i,s:I,s:b}", "headers", headers, "priority",
                            rukun_delivery_priority(deliveries, index), "published_at",
                            (json_int_t)rukun_delivery_published_at_ms(deliveries, index),
                            "is_final", rukun_delivery_is_final(deliveries, index));
    const char *texts[][2] = {
        {"id", rukun_delivery_id(deliveries, index)},
        {"message_id", rukun_delivery_message_id(deliveries, index)},
        {"topic", rukun_delivery_topic(deliveries, index)},
        {"tenant", rukun_delivery_tenant(deliveries, index)},
        {"group", rukun_delivery_group(deliveries, index)},
    };
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        if (texts[i][1] != NULL)
            (void)json_object_set_new(job, texts[i][0], json_string(texts[i][1]));
    (void)json_object_set_new(job, "attempt",
                              json_integer(rukun_delivery_attempt(deliveries, index)));
    (void)json_object_set_new(job, "failures",
                              json_integer(rukun_delivery_failures(deliveries, index)));
    (void)json_object_set_new(
        job, "data", value_new(data, size, rukun_delivery_encoding(deliveries, index)));
    return job;
}

static void unique_of(rukun_publish_opts *opts, const struct command *command)
{
    opts->unique = text_of(command, "unique");
    opts->replace = flag_of(command, "replace");
    opts->delay_max_ms = number_of(command, "delay_max_ms", 0);
}

static rukun_status queue_publish(struct command *command)
{
    rukun_header headers[LIST_MAX + 1] = {0}, *header = headers;
    json_t *given = items_of(command, "headers"), *value;
    const char *name;
    json_object_foreach(given, name, value)
    {
        *header++ = (rukun_header){name, json_string_value(value)};
    }
    rukun_publish_opts opts;
    rukun_publish_opts_init(&opts);
    opts.publish_id = text_of(command, "publish_id");
    opts.delay_ms = number_of(command, "delay_ms", 0);
    opts.priority = (int)json_integer_value(field_of(command, "priority"));
    opts.group = text_of(command, "group");
    opts.tenant = text_of(command, "tenant");
    opts.jobset = text_of(command, "jobset");
    opts.headers = given != NULL ? headers : NULL;
    unique_of(&opts, command);
    opts.fence = number_of(command, "fence", 0);
    rukun_message message = message_of(field_of(command, "data"));
    char id[RUKUN_ID_SIZE];
    const char *topic = text_of(command, "topic");
    int duplicate = -1;
    rukun_status status =
        flag_of(command, "detailed")
            ? rukun_queue_publish_detailed(command->client, topic, &message, &opts, id,
                                           &duplicate, &command->err)
            : rukun_queue_publish(command->client, topic, &message, &opts, id,
                                  &command->err);
    if (duplicate >= 0) {
        result_set(command, "duplicate", json_boolean(duplicate == RUKUN_DUPLICATE));
        result_set(command, "replaced", json_boolean(duplicate == RUKUN_REPLACED));
    }
    if (status == RUKUN_OK) result_set(command, "message_id", json_string(id));
    return status;
}

static rukun_status publish_messages(char *ids, struct command *command,
                                     const rukun_message *messages, size_t count)
{
    struct follow_ups all;
    for (size_t i = 0; i < count; i++) {
        const struct command own = {.request = json_array_get(field_of(command, "own"), i)};
        rukun_publish_opts_init(&all.opts[i]);
        all.opts[i].publish_id = text_of(&own, "id");
        unique_of(&all.opts[i], &own);
        all.opts[i].priority = (int)number_of(&own, "priority", 0);
        all.items[i] = (rukun_follow_up){text_of(&own, "topic"), messages[i], &all.opts[i]};
    }
    return rukun_queue_publish_messages(
        command->client, text_of(command, "topic"), all.items, count,
        !json_is_false(field_of(command, "atomic")), ids, &command->err);
}

static rukun_status queue_publish_many(struct command *command)
{
    rukun_message messages[LIST_MAX];
    char ids[LIST_MAX * RUKUN_ID_SIZE];
    const json_t *items = items_of(command, "items");
    size_t count = json_array_size(items);
    for (size_t i = 0; i < count; i++)
        messages[i] = message_of(json_array_get(items, i));
    rukun_status status =
        field_of(command, "own") != NULL || field_of(command, "atomic") != NULL
            ? publish_messages(ids, command, messages, count)
            : rukun_queue_publish_many(command->client, text_of(command, "topic"), messages,
                                       count, NULL, ids, &command->err);
    if (status != RUKUN_OK) return status;
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list, json_string(ids + i * RUKUN_ID_SIZE));
    result_set(command, "message_ids", list);
    return RUKUN_OK;
}

static rukun_status queue_take(struct command *command)
{
    const char *topics[LIST_MAX + 1];
    rukun_consume_opts opts;
    rukun_consume_opts_init(&opts);
    opts.topics = texts_of(topics, command, "topics");
    opts.wait_ms = number_of(command, "wait_ms", RUKUN_WAIT_FOREVER);
    opts.max = (uint32_t)number_of(command, "max", opts.max);
    opts.visibility_ms = number_of(command, "visibility_ms", 0);
    opts.keepalive = flag_of(command, "keepalive");
    rukun_deliveries *deliveries = NULL;
    rukun_status status = rukun_queue_consume(
        &deliveries, command->client, text_of(command, "topic"), &opts, &command->err);
    if (status != RUKUN_OK) return status;
    json_t *jobs = json_array();
    for (size_t i = 0; i < rukun_deliveries_count(deliveries); i++) {
        (void)job_keep(command->client, rukun_delivery_id(deliveries, i),
                       rukun_delivery_keepalive(deliveries, i), NULL);
        (void)json_array_append_new(jobs, job_describe(deliveries, i));
    }
    result_set(command, "jobs", jobs);
    return RUKUN_OK;
}

void follow_ups_of(struct follow_ups *out, const json_t *items)
{
    out->count = json_array_size(items);
    for (size_t i = 0; i < out->count; i++) {
        const struct command item = {.request = json_array_get(items, i)};
        rukun_publish_opts_init(&out->opts[i]);
        unique_of(&out->opts[i], &item);
        out->opts[i].jobset = text_of(&item, "jobset");
        out->opts[i].tenant = tenant_of(&item);
        out->items[i] = (rukun_follow_up){
            text_of(&item, "topic"), message_of(field_of(&item, "data")), &out->opts[i]};
    }
}

static rukun_status job_ack(struct command *command)
{
    struct follow_ups all;
    follow_ups_of(&all, items_of(command, "publish"));
    json_t *value = field_of(command, "value");
    const rukun_message given = value != NULL ? message_of(value) : (rukun_message){0};
    const rukun_message *result = value != NULL ? &given : NULL;
    rukun_work *work = job_find(command->job)->work;
    if (work != NULL)
        return rukun_work_ack(work, result, all.items, all.count, &command->err);
    if (result == NULL && all.count == 0)
        return rukun_queue_ack(command->client, command->job, &command->err);
    return rukun_queue_ack_publish(command->client, command->job, result, all.items,
                                   all.count, &command->err);
}

static rukun_status job_progress(struct command *command)
{
    rukun_message value = message_of(field_of(command, "value"));
    rukun_work *work = job_find(command->job)->work;
    if (work != NULL) return rukun_work_progress(work, &value, &command->err);
    char request[LIST_MAX];
    (void)snprintf(request, sizeof(request), "{\"id\":\"%s\",\"value\":%s}", command->job,
                   (const char *)value.data);
    rukun_text *response = NULL;
    rukun_status status =
        rukun_call(&response, command->client, "queue.progress", request, &command->err);
    rukun_text_free(response);
    return status;
}

static rukun_status job_nack(struct command *command)
{
    uint64_t delay_ms = number_of(command, "delay_ms", RUKUN_WAIT_FOREVER);
    const char *reason = text_of(command, "reason");
    if (reason == NULL)
        return rukun_queue_nack(command->client, command->job, delay_ms, &command->err);
    return rukun_queue_fail(command->client, command->job, delay_ms, reason, &command->err);
}

static rukun_status job_reject(struct command *command)
{
    return rukun_queue_reject(command->client, command->job, text_of(command, "reason"),
                              &command->err);
}

static rukun_status job_release(struct command *command)
{
    return rukun_queue_return(command->client, command->job, &command->err);
}

static rukun_status job_snooze(struct command *command)
{
    return rukun_queue_snooze(command->client, command->job,
                              number_of(command, "delay_ms", 0), &command->err);
}

static rukun_status job_extend(struct command *command)
{
    return rukun_queue_extend(command->client, command->job,
                              number_of(command, "visibility_ms", 0), &command->err);
}

static rukun_status job_state(struct command *command)
{
    const struct job *job = job_find(command->job);
    const rukun_work *work = job->work;
    rukun_status loss = work != NULL ? rukun_work_check(work, NULL) : RUKUN_OK;
    if (job->keepalive != NULL) loss = rukun_keepalive_check(job->keepalive, NULL);
    result_set(command, "stopping", json_boolean(rukun_client_is_draining(job->client)));
    result_set(command, "lost", json_boolean(loss != RUKUN_OK));
    result_set(command, "cancelled", json_boolean(loss == RUKUN_EGONE));
    return RUKUN_OK;
}

static rukun_status queue_cancel(struct command *command)
{
    int deleted = 0;
    rukun_status status = rukun_queue_cancel(
        command->client, text_of(command, "message_id"), &deleted, &command->err);
    result_set(command, "existed", json_boolean(deleted));
    return status;
}

/* Frees the list. */
static void status_describe(struct command *command, rukun_list *list)
{
    const rukun_job *job = rukun_list_job(list);
    result_set(command, "state", json_string(job->state));
    result_set(command, "attempts", json_integer(job->attempts));
    result_set(command, "failures", json_integer(job->failures));
    if (job->reason != NULL) result_set(command, "reason", json_string(job->reason));
    if (job->message_id != NULL)
        result_set(command, "successor", json_string(job->message_id));
    if (job->replaced_by != NULL)
        result_set(command, "replaced_by", json_string(job->replaced_by));
    if (job->waiting_for_name != NULL)
        result_set(command, "waiting_for",
                   json_pack("{s:s, s:s}", "topic", job->waiting_for_topic, "name",
                             job->waiting_for_name));
    if (job->result.data != NULL)
        result_set(command, "result",
                   value_new(job->result.data, job->result.size, job->result.encoding));
    rukun_list_free(list);
}

static rukun_status queue_status(struct command *command)
{
    rukun_list *list = NULL;
    rukun_status status = rukun_queue_status(&list, command->client,
                                             text_of(command, "message_id"), &command->err);
    if (status == RUKUN_OK) status_describe(command, list);
    return status;
}

static rukun_status queue_wait(struct command *command)
{
    rukun_list *list = NULL;
    rukun_status status =
        rukun_queue_wait(&list, command->client, text_of(command, "message_id"),
                         number_of(command, "wait_ms", RUKUN_WAIT_FOREVER), &command->err);
    if (status == RUKUN_OK) status_describe(command, list);
    return status;
}

static rukun_status report_update(const rukun_job *job, void *context)
{
    rukun_message value =
        job->progress.data != NULL ? job->progress : (rukun_message){"null", 4, RUKUN_JSON};
    send_event(context, json_pack("{s:s,s:i,s:o}", "state", job->state, "attempts",
                                  (int)job->attempts, "progress",
                                  value_new(value.data, value.size, value.encoding)));
    return RUKUN_OK;
}

static rukun_status queue_updates(struct command *command)
{
    return rukun_queue_updates(command->client, text_of(command, "message_id"),
                               RUKUN_WAIT_FOREVER, report_update, command, &command->err);
}

static rukun_status queue_redrive(struct command *command)
{
    uint64_t moved = 0;
    rukun_status status = rukun_queue_redrive(command->client, text_of(command, "topic"),
                                              NULL, &moved, &command->err);
    result_set(command, "moved", json_integer(moved));
    return status;
}

static rukun_status queue_subscribe(struct command *command)
{
    char *filter = json_dumps(field_of(command, "filter"), 0);
    rukun_status status =
        (flag_of(command, "force") ? rukun_queue_force_subscribe : rukun_queue_subscribe)(
            command->client, text_of(command, "topic"), text_of(command, "to"), filter,
            &command->err);
    free(filter);
    return status;
}

static rukun_status queue_unsubscribe(struct command *command)
{
    int deleted = 0;
    rukun_status status =
        rukun_queue_unsubscribe(command->client, text_of(command, "topic"),
                                text_of(command, "to"), &deleted, &command->err);
    result_set(command, "deleted", json_boolean(deleted));
    return status;
}

static rukun_status queue_subscriptions(struct command *command)
{
    json_t *topics = json_array();
    result_set(command, "to", topics);
    rukun_list_opts opts;
    rukun_list_opts_init(&opts);
    rukun_list *page = NULL;
    do {
        rukun_list *previous = page; /* it owns opts.after */
        rukun_status status = rukun_queue_subscriptions(
            &page, command->client, text_of(command, "topic"), &opts, &command->err);
        rukun_list_free(previous);
        if (status != RUKUN_OK) return status;
        for (size_t i = 0; i < rukun_list_count(page); i++)
            (void)json_array_append_new(topics,
                                        json_string(rukun_list_subscription(page, i)->to));
        opts.after = rukun_list_after(page);
    } while (opts.after != NULL);
    rukun_list_free(page);
    return RUKUN_OK;
}

const struct operation queue_operations[] = {
    {"queue.publish", queue_publish},
    {"queue.publish_many", queue_publish_many},
    {"queue.take", queue_take},
    {"job.ack", job_ack},
    {"job.nack", job_nack},
    {"job.reject", job_reject},
    {"job.release", job_release},
    {"job.snooze", job_snooze},
    {"job.extend", job_extend},
    {"job.progress", job_progress},
    {"job.state", job_state},
    {"queue.cancel", queue_cancel},
    {"queue.status", queue_status},
    {"queue.wait", queue_wait},
    {"queue.updates", queue_updates},
    {"queue.redrive", queue_redrive},
    {"queue.subscribe", queue_subscribe},
    {"queue.unsubscribe", queue_unsubscribe},
    {"queue.subscriptions", queue_subscriptions},
    {NULL, NULL},
};
