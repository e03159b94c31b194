/* callbacks.c - the commands that call back into the driver: workers and cache fills. */
#include "driver.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;

void callback_control(struct command *command, json_t *message)
{
    const char *job = json_string_value(json_object_get(message, "job"));
    const char *op = json_string_value(json_object_get(message, "op"));
    pthread_mutex_lock(&mutex);
    if (strcmp(op, "stop") == 0)
        rukun_client_drain(command->client);
    else if (strcmp(op, "cancel") == 0)
        command->is_cancelled = true;
    else
        (void)json_object_set(command->resumes, job != NULL ? job : "", message);
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&mutex);
}

/* Writes the event, and returns the `resume` message. NULL: the command was cancelled. */
static json_t *call_harness(struct command *command, json_t *event, const char *job)
{
    int state;
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &state);
    send_event(command, event);
    json_t *resume;
    pthread_mutex_lock(&mutex);
    while ((resume = json_incref(json_object_get(command->resumes, job))) == NULL &&
           !command->is_cancelled)
        pthread_cond_wait(&changed, &mutex);
    (void)json_object_del(command->resumes, job);
    pthread_mutex_unlock(&mutex);
    (void)pthread_setcancelstate(state, NULL);
    return resume;
}

static rukun_status fail_with(rukun_error *err, const char *text)
{
    (void)snprintf(err->message, sizeof(err->message), "%s", text);
    return RUKUN_EIO;
}

static rukun_status ack_with_follow_ups(rukun_work *work, const struct command *resume,
                                        rukun_error *err)
{
    struct follow_ups all;
    follow_ups_of(&all, items_of(resume, "publish"));
    rukun_status status = rukun_work_ack(work, NULL, all.items, all.count, err);
    const char *reaction = text_of(resume, "on_full");
    if (status != RUKUN_EFULL || reaction == NULL) return RUKUN_OK;
    if (strcmp(reaction, "ack") == 0) return rukun_work_ack(work, NULL, NULL, 0, err);
    if (strcmp(reaction, "fail") == 0) return fail_with(err, "another error");
    return strcmp(reaction, "ignore") == 0 ? RUKUN_OK : status;
}

static void wait_for_job(struct command *command, const rukun_work *work, json_t *job)
{
    rukun_list *list = NULL;
    rukun_status status = rukun_queue_wait(
        &list, work->client, json_string_value(json_object_get(job, "message_id")),
        RUKUN_WAIT_FOREVER, NULL);
    send_event(command,
               json_pack("{s:s,s:s}", "waited", work->id, "state",
                         status == RUKUN_OK ? rukun_list_job(list)->state : "interrupted"));
    rukun_list_free(list);
}

static rukun_status wait_for_set(rukun_work *work, json_t *fields, rukun_error *err)
{
    const struct command all = {.request = fields};
    const json_t *submits = field_of(&all, "submit");
    rukun_status status = RUKUN_OK;
    for (size_t i = 0; status == RUKUN_OK && i < json_array_size(submits); i++) {
        const struct command own = {.request = json_array_get(submits, i)};
        size_t count = number_of(&own, "count", 0);
        rukun_message *jobs = calloc(count + 1, sizeof(*jobs));
        if (jobs == NULL) die("out of memory", "submit");
        for (size_t at = 0; at < count; at++)
            jobs[at] = (rukun_message){"null", 4, RUKUN_JSON};
        status = rukun_jobset_submit(work->client, text_of(&all, "topic"),
                                     text_of(&own, "name"), jobs, count, NULL, NULL, err);
        free(jobs);
    }
    if (status != RUKUN_OK || text_of(&all, "name") == NULL) return status;
    status =
        rukun_work_wait_for(work, text_of(&all, "topic"), text_of(&all, "name"), NULL, err);
    return status == RUKUN_EDEADLOCK && flag_of(&all, "optional") ? RUKUN_OK : status;
}

static rukun_status handle(rukun_work *work, void *context, rukun_error *err)
{
    struct command *command = context;
    if (flag_of(command, "quick")) return RUKUN_OK;
    if (flag_of(command, "echo")) return rukun_work_ack(work, &work->message, NULL, 0, err);
    struct job *job = job_keep(work->client, work->id, NULL, work);
    json_t *event = job_describe(work->deliveries, work->index);
    (void)json_object_set_new(event, "scope", json_string(middleware_scope()));
    const struct command resume = {.request = call_harness(command, event, work->id)};
    job->work = NULL;
    if (resume.request == NULL || flag_of(&resume, "crash")) pthread_exit(NULL);
    if (field_of(&resume, "fail") != NULL) return fail_with(err, text_of(&resume, "fail"));
    if (field_of(&resume, "snooze_ms") != NULL)
        return rukun_queue_snooze(work->client, work->id,
                                  number_of(&resume, "snooze_ms", 0), err);
    if (field_of(&resume, "publish") != NULL)
        return ack_with_follow_ups(work, &resume, err);
    if (field_of(&resume, "wait_for_set") != NULL)
        return wait_for_set(work, field_of(&resume, "wait_for_set"), err);
    if (field_of(&resume, "wait_for") != NULL)
        wait_for_job(command, work, field_of(&resume, "wait_for"));
    return RUKUN_OK;
}

static void log_job_error(void *context, const rukun_work *work, const rukun_error *err)
{
    (void)context, (void)work;
    (void)fprintf(stderr, "on_error: %s %s\n",
                  err->code == RUKUN_EIO ? "callback" : rukun_status_name(err->code),
                  err->message);
}

static void run_worker(struct command *command)
{
    const struct command limit = {.request = field_of(command, "limit")};
    rukun_limit_opts rate;
    rukun_limit_opts_init(&rate);
    rate.rate = number_of(&limit, "rate", 0);
    rate.per_ms = number_of(&limit, "per_ms", rate.per_ms);
    rukun_run_opts opts;
    rukun_run_opts_init(&opts);
    opts.visibility_ms = number_of(command, "visibility_ms", 0);
    opts.timeout_ms = number_of(command, "timeout_ms", 0);
    opts.limiter = text_of(&limit, "name");
    opts.limit = limit.request != NULL ? &rate : NULL;
    const char *topics[LIST_MAX + 1];
    opts.topics = texts_of(topics, command, "topics");
    if (flag_of(command, "on_error")) opts.on_error = log_job_error;
    struct layers layers;
    middleware_of(&opts, &layers, command);
    if (flag_of(command, "bad_options")) opts.struct_size = 0;
    rukun_error err;
    rukun_error_init(&err);
    if (rukun_queue_run(command->client, text_of(command, "topic"), handle, command, &opts,
                        &err) == RUKUN_OK)
        return;
    pthread_mutex_lock(&mutex);
    command->err = err;
    pthread_mutex_unlock(&mutex);
}

static void note_thread_end(void *context)
{
    pthread_mutex_lock(&mutex);
    ((struct command *)context)->thread_count--;
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&mutex);
}

static void *work_in_thread(void *context)
{
    pthread_cleanup_push(note_thread_end, context);
    run_worker(context);
    pthread_cleanup_pop(1);
    return NULL;
}

static rukun_status queue_run(struct command *command)
{
    pthread_t threads[LIST_MAX];
    uint64_t count = command->thread_count = number_of(command, "concurrency", 1);
    if (flag_of(command, "stopped")) rukun_client_drain(command->client);
    for (uint64_t i = 0; i < count; i++)
        if (i == LIST_MAX ||
            pthread_create(&threads[i], NULL, work_in_thread, command) != 0)
            die("cannot start a thread", "queue.run");
    pthread_mutex_lock(&mutex);
    while (command->thread_count != 0 && !command->is_cancelled)
        pthread_cond_wait(&changed, &mutex);
    pthread_mutex_unlock(&mutex);
    for (uint64_t i = 0; i < count && command->is_cancelled; i++)
        (void)pthread_cancel(threads[i]);
    for (uint64_t i = 0; i < count; i++)
        (void)pthread_join(threads[i], NULL);
    return command->err.code;
}

static rukun_status compute(rukun_filling *filling, void *context, rukun_error *err)
{
    const struct command resume = {.request = call_harness(context, json_object(), "")};
    if (resume.request == NULL) return RUKUN_ECANCELLED;
    if (field_of(&resume, "fail") != NULL) return fail_with(err, text_of(&resume, "fail"));
    if (field_of(&resume, "value") == NULL) return RUKUN_OK;
    rukun_message value = message_of(field_of(&resume, "value"));
    return rukun_filling_set(filling, &value, err);
}

static void log_error(void *context, const rukun_error *err)
{
    (void)context;
    (void)fprintf(stderr, "on_error: %s\n", err->message);
}

static rukun_status cache_fill(struct command *command)
{
    rukun_fill_opts opts;
    rukun_fill_opts_init(&opts);
    opts.ttl_ms = number_of(command, "ttl_ms", 0);
    opts.wait_ms = number_of(command, "wait_ms", opts.wait_ms);
    opts.stale_ms = number_of(command, "stale_ms", 0);
    opts.stale_if_error_ms = number_of(command, "stale_if_error_ms", 0);
    const char *tags[LIST_MAX + 1];
    opts.tags = texts_of(tags, command, "tags");
    if (flag_of(command, "on_error")) opts.on_error = log_error;
    if (flag_of(command, "bad_options")) opts.struct_size = 0;
    rukun_value *value = (rukun_value *)&opts; /* as if it were not initialized */
    rukun_status status =
        rukun_cache_fill(&value, command->client, text_of(command, "cache"),
                         text_of(command, "key"), compute, command, &opts, &command->err);
    if (status != RUKUN_OK && value != NULL)
        die("a failure has left a value", "cache.fill");
    if (status == RUKUN_EIO) command->code = "callback";
    if (status != RUKUN_OK || value == NULL) return status;
    size_t size = 0;
    const void *data = rukun_value_data(value, &size);
    result_set(command, "value", value_new(data, size, rukun_value_encoding(value)));
    result_set(command, "version", json_integer(rukun_value_version(value)));
    rukun_value_free(value);
    return RUKUN_OK;
}

const struct operation callback_operations[] = {
    {"queue.run", queue_run},
    {"cache.fill", cache_fill},
    {NULL, NULL},
};
