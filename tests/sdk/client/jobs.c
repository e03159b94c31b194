/* jobs.c - calls every typed function of the job system against the cluster in
 * RUKUN_ENDPOINTS, blocking and non-blocking. It exits with 1 at the first failed check. */
#include "rukun.h"
#include "rukun/async.h"

#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { PATIENCE_MS = 30000, HOUR_MS = 3600000 };

static rukun_client *client;
static rukun_completions *completions;
static rukun_error err;

static void check_at(bool holds, int line, const char *text)
{
    if (holds) return;
    fprintf(stderr, "jobs.c:%d: %s (last error: %s)\n", line, text, err.message);
    exit(1);
}

#define CHECK(condition) check_at((condition), __LINE__, #condition)
#define OK(call)         check_at((call) == RUKUN_OK, __LINE__, #call)
/* Starts rukun_NAME_start and waits for its success. */
#define AWAIT(name, ...)                                                                   \
    (OK(rukun_##name##_start(NULL, client, __VA_ARGS__, completions, NULL, &err)),         \
     await(RUKUN_OK, __LINE__))

/* The next completed call, which stays valid until the one after it. */
static rukun_pending *await(rukun_status expected, int line)
{
    static rukun_pending *last;
    rukun_pending_free(last);
    struct pollfd fd = {rukun_completions_fd(completions), POLLIN, 0};
    while ((last = rukun_completions_next(completions)) == NULL)
        check_at(poll(&fd, 1, PATIENCE_MS) == 1, line, "the call completes");
    check_at(rukun_pending_result(last, &err) == expected, line, "the call's status");
    return last;
}

static bool is(const char *text, const char *expected)
{
    return text != NULL && strcmp(text, expected) == 0;
}

static bool has_data(const rukun_message *message, const char *expected)
{
    return message->size == strlen(expected) &&
           memcmp(message->data, expected, message->size) == 0;
}

static rukun_message json(const char *text)
{
    return (rukun_message){text, strlen(text), RUKUN_JSON};
}

static void publish(const char *topic, const char *text, const char *tenant,
                    const char *region)
{
    const rukun_header headers[] = {{"region", region}, {NULL, NULL}};
    rukun_publish_opts opts;
    rukun_publish_opts_init(&opts);
    opts.tenant = tenant;
    opts.headers = region != NULL ? headers : NULL;
    rukun_message message = json(text);
    OK(rukun_queue_publish(client, topic, &message, &opts, NULL, &err));
}

/* Waits for the topic's next message, which must have that data. */
static rukun_deliveries *receive(const char *topic, const char *text)
{
    rukun_consume_opts opts;
    rukun_consume_opts_init(&opts);
    opts.wait_ms = PATIENCE_MS;
    opts.consumer = "c-test";
    rukun_deliveries *jobs = NULL;
    OK(rukun_queue_consume(&jobs, client, topic, &opts, &err));
    rukun_message message = {0};
    message.data = rukun_delivery_data(jobs, 0, &message.size);
    check_at(has_data(&message, text), __LINE__, topic);
    CHECK(is(rukun_delivery_topic(jobs, 0), topic));
    return jobs;
}

static void drain(const char *topic, const char *text)
{
    rukun_deliveries *jobs = receive(topic, text);
    OK(rukun_queue_ack(client, rukun_delivery_id(jobs, 0), &err));
    rukun_deliveries_free(jobs);
}

static void reject(const char *topic, const char *text)
{
    rukun_deliveries *jobs = receive(topic, text);
    OK(rukun_queue_reject(client, rukun_delivery_id(jobs, 0), "no", &err));
    rukun_deliveries_free(jobs);
}

static bool info_has(const char *topic, const char *part)
{
    char request[64];
    (void)snprintf(request, sizeof(request), "{\"topic\":\"%s\"}", topic);
    rukun_text *text = NULL;
    OK(rukun_call(&text, client, "queue.info", request, &err));
    bool is_found = strstr(rukun_text_data(text), part) != NULL;
    rukun_text_free(text);
    return is_found;
}

static void await_info(const char *topic, const char *part)
{
    for (int waited_ms = 0; !info_has(topic, part); waited_ms += 10) {
        check_at(waited_ms < PATIENCE_MS, __LINE__, part);
        (void)poll(NULL, 0, 10);
    }
}

static void test_subscriptions(void)
{
    rukun_list *list = NULL, *next = NULL;
    OK(rukun_queue_subscribe(client, "c/orders", "c/eu", "{\"region\":\"eu\"}", &err));
    AWAIT(queue_subscribe, "c/orders", "c/all", NULL);
    CHECK(rukun_queue_subscribe(client, "c/all", "c/orders", NULL, &err) != RUKUN_OK);
    CHECK(strstr(err.message, "cycle") != NULL);
    CHECK(rukun_queue_subscribe(client, "c/a", "c/b", "{", &err) == RUKUN_EINVAL);
    CHECK(rukun_queue_subscribe(client, "c/a", NULL, NULL, &err) == RUKUN_EINVAL);
    CHECK(rukun_queue_subscribe(NULL, "c/a", "c/b", NULL, &err) == RUKUN_EINVAL);
    publish("c/orders", "1", NULL, "us");
    publish("c/orders", "2", NULL, "eu");
    drain("c/eu", "2");
    drain("c/all", "1");

    rukun_list_opts opts;
    rukun_list_opts_init(&opts);
    opts.limit = 1;
    OK(rukun_queue_subscriptions(&list, client, "c/orders", &opts, &err));
    opts.after = rukun_list_after(list);
    next = rukun_pending_list(AWAIT(queue_subscriptions, "c/orders", &opts));
    const rukun_subscription *all = rukun_list_subscription(list, 0),
                             *eu = rukun_list_subscription(next, 0);
    CHECK(is(all->topic, "c/orders") && is(all->to, "c/all") && all->filter == NULL);
    CHECK(is(eu->to, "c/eu") && is(eu->filter, "{\"region\":\"eu\"}") &&
          eu->created_at_ms > 0);
    CHECK(rukun_list_subscription(list, 1) == NULL && rukun_list_quota(list, 0) == NULL);
    rukun_list_free(list);
    rukun_list_free(next);

    int deleted = 1;
    CHECK(rukun_pending_number(AWAIT(queue_unsubscribe, "c/orders", "c/eu")) == 1);
    OK(rukun_queue_unsubscribe(client, "c/orders", "c/eu", &deleted, &err));
    CHECK(!deleted);
}

/* c/all still holds the second message of test_subscriptions. */
static void test_outbox(void)
{
    rukun_topic_opts opts;
    rukun_topic_opts_init(&opts);
    opts.messages_max = 1;
    await_info("c/all", "\"ready\":1");
    AWAIT(queue_configure, "c/all", &opts);
    publish("c/orders", "3", NULL, NULL);
    rukun_list *list = NULL;
    OK(rukun_queue_outbox(&list, client, "c/orders", NULL, &err));
    const rukun_outbox *outbox = rukun_list_outbox(list, 0);
    CHECK(is(outbox->to, "c/all") && outbox->count >= 1 && outbox->bytes > 0);
    rukun_list_free(list);
    list = rukun_pending_list(AWAIT(queue_outbox, "c/orders", NULL));
    CHECK(is(rukun_list_outbox(list, 0)->topic, "c/orders"));
    rukun_list_free(list);
}

static void test_settings_and_redrive(void)
{
    rukun_topic_opts opts;
    rukun_topic_opts_init(&opts);
    opts.deliveries_max = 0;
    opts.rate_max = 700;
    opts.tenant_in_flight_max = 3;
    opts.dead_topic = "c/failed";
    OK(rukun_queue_configure(client, "c/failed", NULL, &err));
    OK(rukun_queue_configure(client, "c/work", &opts, &err));
    CHECK(info_has("c/work", "\"deliveries_max\":0") &&
          info_has("c/work", "\"rate_max\":700"));
    publish("c/failed", "0", NULL, NULL);
    reject("c/failed", "0");
    for (int i = 0; i < 2; i++) {
        publish("c/work", "1", NULL, NULL);
        reject("c/work", "1");
    }
    await_info("c/failed", "\"ready\":2");
    uint64_t moved = 0;
    OK(rukun_queue_redrive(client, "c/failed", NULL, &moved, &err));
    CHECK(moved == 3); /* its own dead letter, and those of c/work */

    rukun_topic_opts_init(&opts);
    opts.rate_max = 0;
    opts.dead_topic = "";
    OK(rukun_queue_configure(client, "c/work", &opts, &err));
    CHECK(!info_has("c/work", "rate_max") && !info_has("c/work", "dead_topic"));
    CHECK(info_has("c/work", "\"tenant_in_flight_max\":3"));
    reject("c/work", "1");
    reject("c/work", "1");
    rukun_redrive_opts redrive;
    rukun_redrive_opts_init(&redrive);
    redrive.to = "c/elsewhere";
    redrive.limit = 1;
    OK(rukun_queue_redrive(client, "c/work", &redrive, &moved, &err));
    CHECK(moved == 1);
    CHECK(rukun_pending_number(AWAIT(queue_redrive, "c/work", &redrive)) == 1);
    drain("c/elsewhere", "1");
}

static void test_tenants_and_peek(void)
{
    rukun_list *list = NULL;
    publish("c/fair", "1", "big", "eu");
    publish("c/fair", "2", "big", NULL);
    publish("c/fair", "3", "small", NULL);
    OK(rukun_queue_tenants(&list, client, "c/fair", 1, &err));
    CHECK(rukun_list_count(list) == 1 && rukun_list_tenant_total(list) == 2);
    CHECK(is(rukun_list_tenant(list, 0)->name, "big") &&
          rukun_list_tenant(list, 0)->ready == 2);
    rukun_list_free(list);
    rukun_deliveries *jobs = receive("c/fair", "1");
    CHECK(is(rukun_delivery_tenant(jobs, 0), "big"));
    rukun_deliveries_free(jobs);
    drain("c/fair", "3");
    list = rukun_pending_list(AWAIT(queue_tenants, "c/fair", 0));
    CHECK(rukun_list_tenant(list, 0)->in_flight == 1);
    rukun_list_free(list);

    rukun_peek_opts opts;
    rukun_peek_opts_init(&opts);
    opts.state = RUKUN_STATE_IN_FLIGHT;
    OK(rukun_queue_peek(&list, client, "c/fair", &opts, &err));
    const rukun_peeked *line = rukun_list_peeked(list, 0);
    CHECK(rukun_list_count(list) == 1 && is(line->state, "in_flight") &&
          line->attempt == 1);
    CHECK(has_data(&line->message, "1") && is(line->tenant, "big") && line->group == NULL);
    CHECK(is(line->headers[0].value, "eu") && line->headers[1].name == NULL);
    CHECK(line->published_at_ms > 0 && line->due_at_ms > line->published_at_ms);
    rukun_list_free(list);
    list = rukun_pending_list(AWAIT(queue_peek, "c/fair", NULL));
    CHECK(rukun_list_count(list) == 2);
    rukun_list_free(list);
    rukun_peek_opts_init(&opts);
    opts.search = "2";
    OK(rukun_queue_peek(&list, client, "c/fair", &opts, &err));
    line = rukun_list_peeked(list, 0);
    CHECK(rukun_list_count(list) == 1 && has_data(&line->message, "2"));
    CHECK(line->failed_at_ms == 0);
    rukun_list_free(list);
}

static rukun_deliveries *take_briefly(const char *topic, int keepalive)
{
    rukun_consume_opts opts;
    rukun_consume_opts_init(&opts);
    opts.wait_ms = PATIENCE_MS;
    opts.visibility_ms = 100;
    opts.keepalive = keepalive;
    rukun_deliveries *jobs = NULL;
    OK(rukun_queue_consume(&jobs, client, topic, &opts, &err));
    CHECK(rukun_deliveries_count(jobs) == 1);
    return jobs;
}

/* Three deliveries time out, the first of them although it has a keepalive. */
static void test_timeouts(void)
{
    rukun_topic_opts settings;
    rukun_topic_opts_init(&settings);
    settings.deliveries_max = 4;
    OK(rukun_queue_configure(client, "c/alone", &settings, &err));
    publish("c/alone", "1", NULL, NULL);
    rukun_deliveries *first = take_briefly("c/alone", 1);
    rukun_keepalive *keepalive = rukun_delivery_keepalive(first, 0);
    rukun_keepalive_stop_after(keepalive, 150);
    for (int attempt = 2; attempt <= 4; attempt++) {
        rukun_deliveries *jobs = take_briefly("c/alone", 0);
        CHECK(rukun_delivery_alone(jobs, 0) == (attempt >= 3));
        CHECK(rukun_delivery_last_attempt(jobs, 0) == (attempt == 4));
        rukun_deliveries_free(jobs);
    }
    rukun_keepalive_free(keepalive);
    rukun_deliveries_free(first);
}

static void test_job_controls(void)
{
    rukun_topic_opts settings;
    rukun_topic_opts_init(&settings);
    settings.keep_ms = HOUR_MS;
    OK(rukun_queue_configure(client, "c/job", &settings, &err));
    publish("c/job", "1", NULL, NULL);
    rukun_deliveries *failed = receive("c/job", "1");
    const char *id = rukun_delivery_message_id(failed, 0);
    OK(rukun_queue_fail(client, rukun_delivery_id(failed, 0), 0, "no paper", &err));
    rukun_deliveries *snoozed = receive("c/job", "1");
    AWAIT(queue_snooze, rukun_delivery_id(snoozed, 0), HOUR_MS);
    rukun_deliveries_free(snoozed);

    rukun_list *list = rukun_pending_list(AWAIT(queue_status, id));
    const rukun_job *job = rukun_list_job(list);
    CHECK(is(job->topic, "c/job") && is(job->state, "delayed") && !job->has_ended);
    CHECK(job->failures == 1 && job->published_at_ms > 0 && job->result.data == NULL);
    const rukun_failure *failure = rukun_list_failure(list, 0);
    CHECK(is(failure->end, "failed") && is(failure->reason, "no paper"));
    rukun_list_free(list);

    OK(rukun_queue_wait_start(NULL, client, id, HOUR_MS, completions, NULL, &err));
    int deleted = 0;
    OK(rukun_queue_cancel(client, id, &deleted, &err));
    list = rukun_pending_list(await(RUKUN_OK, __LINE__));
    CHECK(deleted && is(rukun_list_job(list)->state, "removed"));
    CHECK(rukun_list_job(list)->has_ended && rukun_list_job(list)->ended_at_ms > 0);
    rukun_list_free(list);
    CHECK(rukun_pending_number(AWAIT(queue_cancel, id)) == 0);
    CHECK(rukun_queue_cancel(client, NULL, &deleted, &err) == RUKUN_EINVAL);
    CHECK(rukun_queue_wait(&list, client, NULL, 1, &err) == RUKUN_EINVAL);
    rukun_deliveries_free(failed);
}

/* Nodes report their consumers once per second. */
static void test_consumers(void)
{
    rukun_list *list = NULL;
    for (int waited_ms = 0; rukun_list_count(list) == 0; waited_ms += 10) {
        CHECK(waited_ms < PATIENCE_MS);
        (void)poll(NULL, 0, 10);
        rukun_list_free(list);
        OK(rukun_queue_consumers(&list, client, "c/fair", &err));
    }
    CHECK(is(rukun_list_consumer(list, 0)->name, "c-test"));
    rukun_list_free(list);
    list = rukun_pending_list(AWAIT(queue_consumers, "c/fair"));
    CHECK(rukun_list_consumer(list, 0)->last_seen_at_ms > 0);
    rukun_list_free(list);
}

static void test_several_topics_and_ack(void)
{
    const char *const topics[] = {"c/t1", "c/t2", "c/t3", "c/t4", NULL};
    rukun_consume_opts opts;
    rukun_consume_opts_init(&opts);
    opts.topics = topics;
    opts.wait_ms = PATIENCE_MS;
    opts.keepalive = 1;
    opts.visibility_ms = HOUR_MS;
    rukun_deliveries *jobs = NULL;
    CHECK(rukun_queue_consume(&jobs, client, "c/t1", &opts, &err) == RUKUN_EINVAL);
    OK(rukun_queue_consume_start(NULL, client, NULL, &opts, completions, NULL, &err));
    publish("c/t3", "1", NULL, NULL);
    jobs = rukun_pending_deliveries(await(RUKUN_OK, __LINE__));
    CHECK(is(rukun_delivery_topic(jobs, 0), "c/t3"));

    rukun_publish_opts tenant;
    rukun_publish_opts_init(&tenant);
    tenant.tenant = "acme";
    const rukun_follow_up next[] = {{"c/t4", json("2"), &tenant},
                                    {"c/t2", json("3"), NULL}};
    const char *id = rukun_delivery_id(jobs, 0);
    AWAIT(queue_ack_publish, id, NULL, next, 2);
    CHECK(rukun_queue_ack_publish(client, id, NULL, next, 2, &err) == RUKUN_EGONE);
    rukun_deliveries_free(jobs);
    for (int seen = 0; seen < 2; seen++) {
        OK(rukun_queue_consume(&jobs, client, NULL, &opts, &err));
        bool is_fourth = is(rukun_delivery_topic(jobs, 0), "c/t4");
        CHECK(is_fourth == is(rukun_delivery_tenant(jobs, 0), "acme"));
        OK(rukun_queue_ack_publish(client, rukun_delivery_id(jobs, 0), &next[0].message,
                                   NULL, 0, &err));
        rukun_deliveries_free(jobs);
    }
    opts.wait_ms = 0;
    opts.order = RUKUN_ORDER_ROUND_ROBIN;
    OK(rukun_queue_consume(&jobs, client, NULL, &opts, &err));
    CHECK(rukun_deliveries_count(jobs) == 0);
    rukun_deliveries_free(jobs);
    opts.topics = NULL;
    opts.order = (rukun_topic_order)3;
    CHECK(rukun_queue_consume(&jobs, client, "c/t4", &opts, &err) == RUKUN_ERANGE);
}

static void test_schedules(void)
{
    const rukun_header headers[] = {{"kind", "daily"}, {NULL, NULL}};
    const rukun_message message = json("[1]");
    rukun_schedule_opts opts;
    rukun_schedule_opts_init(&opts);
    CHECK(rukun_schedule_set(client, "c/a", "c/due", NULL, &opts, NULL, &err) ==
          RUKUN_EINVAL);
    opts.cron = "0 0 29 2 *";
    opts.timezone = "Asia/Jakarta";
    opts.missed = RUKUN_MISSED_ALL;
    opts.overlap = RUKUN_OVERLAP_SKIP;
    opts.headers = headers;
    opts.tenant = "acme";
    opts.priority = 7;
    uint64_t next_at_ms = 0;
    OK(rukun_schedule_set(client, "c/a", "c/due", &message, &opts, &next_at_ms, &err));
    rukun_list *list = NULL;
    OK(rukun_schedule_list(&list, client, "c/", NULL, &err));
    const rukun_schedule *line = rukun_list_schedule(list, 0);
    CHECK(is(line->cron, opts.cron) && is(line->timezone, opts.timezone) && !line->paused);
    CHECK(line->missed == opts.missed && line->overlap == opts.overlap &&
          line->priority == 7);
    CHECK(has_data(&line->message, "[1]") && is(line->headers[0].value, "daily"));
    CHECK(next_at_ms > 0 && line->next_at_ms == next_at_ms && is(line->tenant, "acme"));
    rukun_list_free(list);

    char id[RUKUN_ID_SIZE];
    OK(rukun_schedule_run(client, "c/a", id, &err));
    CHECK(id[0] == 'm');
    drain("c/due", "[1]");
    CHECK(*rukun_pending_id(AWAIT(schedule_run, "c/a"), 0) == 'm');
    AWAIT(schedule_pause, "c/a");
    list = rukun_pending_list(AWAIT(schedule_list, "c/", NULL));
    CHECK(rukun_list_schedule(list, 0)->paused);
    rukun_list_free(list);
    AWAIT(schedule_resume, "c/a");
    CHECK(rukun_pending_number(AWAIT(schedule_delete, "c/a")) == 1);
    CHECK(rukun_schedule_pause(client, "c/a", &err) == RUKUN_ENOENT);
    CHECK(rukun_schedule_resume(client, "c/a", &err) == RUKUN_ENOENT);

    rukun_schedule_opts_init(&opts);
    opts.every_ms = 100;
    CHECK(rukun_pending_number(AWAIT(schedule_set, "c/b", "c/tick", NULL, &opts)) > 0);
    drain("c/tick", "null");
    int deleted = 0;
    OK(rukun_schedule_delete(client, "c/b", &deleted, &err));
    CHECK(deleted);
}

static void test_limiter(void)
{
    rukun_limit_opts opts;
    rukun_limit_opts_init(&opts);
    rukun_limit_result result;
    CHECK(rukun_limit_take(client, "c/slow", &opts, &result, &err) == RUKUN_ERANGE);
    opts.rate = 1;
    opts.per_ms = HOUR_MS;
    opts.burst = 2;
    OK(rukun_limit_take(client, "c/slow", &opts, &result, &err));
    CHECK(result.allowed && result.remaining == 1);
    CHECK(rukun_pending_limit(AWAIT(limit_take, "c/slow", &opts))->allowed);
    opts.wait_ms = HOUR_MS / 2; /* too short, so the denial is returned without waiting */
    OK(rukun_limit_take(client, "c/slow", &opts, &result, &err));
    CHECK(!result.allowed && result.retry_after_ms > HOUR_MS / 2);

    rukun_pending *waiting = NULL;
    opts.wait_ms = RUKUN_WAIT_FOREVER;
    OK(rukun_limit_take_start(&waiting, client, "c/slow", &opts, completions, NULL, &err));
    opts.per_ms = 100;
    for (int i = 0; i < 4; i++) {
        OK(rukun_limit_take(client, "c/fast", &opts, &result, &err));
        CHECK(result.allowed);
    }
    CHECK(rukun_completions_next(completions) == NULL);
    rukun_pending_cancel(waiting);
    CHECK(rukun_pending_limit(await(RUKUN_ECANCELLED, __LINE__)) == NULL);
}

static void test_quotas_and_holders(void)
{
    rukun_quota_opts opts;
    rukun_quota_opts_init(&opts);
    opts.bytes_max = 1000000;
    OK(rukun_quota_set(client, "c/qa/", &opts, &err));
    opts.objects_max = 5;
    AWAIT(quota_set, "c/qb/", &opts);
    rukun_list *list = NULL;
    OK(rukun_quota_list(&list, client, "c/", NULL, &err));
    const rukun_quota *quota = rukun_list_quota(list, 1);
    CHECK(is(quota->prefix, "c/qb/") && quota->bytes_max == 1000000 &&
          quota->objects_max == 5);
    rukun_list_free(list);
    int deleted = 0;
    OK(rukun_quota_delete(client, "c/qa/", &deleted, &err));
    CHECK(deleted && rukun_pending_number(AWAIT(quota_delete, "c/qb/")) == 1);
    list = rukun_pending_list(AWAIT(quota_list, "c/", NULL));
    CHECK(list != NULL && rukun_list_count(list) == 0);
    rukun_list_free(list);

    rukun_lock *lock = NULL;
    char host[65] = "", name[128];
    CHECK(gethostname(host, sizeof(host) - 1) == 0);
    (void)snprintf(name, sizeof(name), "client_jobs.%ld@%s", (long)getpid(), host);
    OK(rukun_lock_acquire(&lock, client, "c/lock", NULL, &err));
    OK(rukun_lock_holders(&list, client, "c/lock", &err));
    const rukun_holder *holder = rukun_list_holder(list, 0);
    CHECK(holder->fence == rukun_lock_fence(lock) && holder->mode == RUKUN_EXCLUSIVE);
    CHECK(is(holder->session_name, name) && holder->granted_at_ms > 0);
    rukun_list_free(list);
    /* The result is not taken, so the next call frees it. */
    AWAIT(lock_holders, "c/lock");
    rukun_lock_free(lock);
}

int main(void)
{
    rukun_error_init(&err);
    OK(rukun_client_open(&client, NULL, &err));
    OK(rukun_completions_new(&completions, &err));
    test_limiter();
    test_schedules();
    test_tenants_and_peek();
    test_subscriptions();
    test_outbox();
    test_settings_and_redrive();
    test_several_topics_and_ack();
    test_quotas_and_holders();
    test_timeouts();
    test_job_controls();
    test_consumers();
    rukun_completions_free(completions);
    rukun_client_free(client);
    return 0;
}
