/* conveniences.c - failed settlements, the time limit of a drain, and the small functions
 * that spare a program its own helpers.
 *
 *     client_conveniences ENDPOINT NODE_PID */
#include "check.h"

#include <pthread.h>
#include <semaphore.h>
#include <signal.h>

static const char *endpoints;
static rukun_client *other;

/* --- a failed job is never acked */

static rukun_status reported;

static void report(void *context, const rukun_work *work, const rukun_error *err)
{
    (void)context;
    if (work != NULL) reported = err->code;
}

static rukun_status settle_badly(rukun_work *work, void *context, rukun_error *err)
{
    const char *how = context;
    const rukun_message broken = rukun_message_json("{");
    char text[2000];
    rukun_text *response = NULL;
    rukun_client_drain(work->client);
    if (strcmp(how, "status") == 0) {
        (void)snprintf(err->message, sizeof(err->message), "database error");
        return RUKUN_EIO;
    }
    if (strcmp(how, "reject") == 0) {
        memset(text, 0xc3, sizeof(text) - 1);
        text[sizeof(text) - 1] = '\0';
        CHECK(rukun_queue_reject(work->client, work->id, text, err) == RUKUN_OK);
    } else if (strcmp(how, "result") == 0) {
        CHECK(rukun_queue_ack_publish(work->client, work->id, &broken, NULL, 0, NULL) != 0);
    } else if (strcmp(how, "call") == 0) {
        (void)snprintf(text, sizeof(text), "{\"id\":\"%s\",\"delay_ms\":-1}", work->id);
        CHECK(rukun_call(&response, work->client, "queue.nack", text, err) != RUKUN_OK);
    } else {
        CHECK(rukun_queue_snooze(work->client, work->id, UINT64_MAX - 1, err) != RUKUN_OK);
    }
    if (strcmp(how, "corrected") == 0) CHECK(rukun_work_ack(work, NULL, NULL, 0, err) == 0);
    return RUKUN_OK;
}

static rukun_queue_statistics run_badly(const char *how)
{
    rukun_client *client = open_client(endpoints);
    rukun_queue_statistics stats;
    rukun_run_opts opts;
    rukun_run_opts_init(&opts);
    opts.on_error = report;
    publish_job(client, how, "1");
    CHECK(rukun_queue_run(client, how, settle_badly, (void *)(uintptr_t)how, &opts, NULL) ==
          RUKUN_OK);
    rukun_queue_statistics_init(&stats);
    CHECK(rukun_queue_stats(client, how, &stats, NULL) == RUKUN_OK);
    CHECK(stats.published == 1 && stats.in_flight == 0);
    rukun_client_free(client);
    return stats;
}

static void test_failed_settlements(void)
{
    static const char *const failures[] = {"snooze", "result", "call"};
    for (size_t i = 0; i < sizeof(failures) / sizeof(failures[0]); i++) {
        CHECK(run_badly(failures[i]).acked == 0);
        take_job(other, failures[i], 1, "attempt to settle the job had failed");
    }
    CHECK(run_badly("reject").dead == 1);
    CHECK(run_badly("corrected").acked == 1);
    CHECK(run_badly("status").failed == 1 && reported == RUKUN_EIO);
}

/* --- workers */

static sem_t started, released;

static rukun_status hang(rukun_work *work, void *context, rukun_error *err)
{
    (void)context;
    CHECK(sem_post(&started) == 0 && sem_wait(&released) == 0);
    CHECK(rukun_work_check(work, err) == RUKUN_ECANCELLED);
    return RUKUN_OK; /* which must not ack the unfinished job */
}

static void *run_hanging(void *client)
{
    rukun_run_opts opts;
    rukun_run_opts_init(&opts);
    opts.on_error = report;
    CHECK(rukun_queue_run(client, "slow", hang, NULL, &opts, NULL) == RUKUN_OK);
    return NULL;
}

static void test_a_drain_requeues_at_its_limit(void)
{
    rukun_client *client = open_client(endpoints);
    pthread_t thread;
    publish_job(client, "slow", "1");
    CHECK(pthread_create(&thread, NULL, run_hanging, client) == 0);
    CHECK(sem_wait(&started) == 0);
    rukun_client_drain_within(client, 10);
    rukun_client_drain_within(client, RUKUN_WAIT_FOREVER);
    CHECK(rukun_client_drain_wait(client, NULL) == RUKUN_ETIMEOUT);
    take_job(other, "slow", 0, NULL);
    CHECK(sem_post(&released) == 0 && pthread_join(thread, NULL) == 0);
    CHECK(rukun_client_drain_wait(client, NULL) == RUKUN_OK);
    rukun_client_free(client);
}

/* The client's deadline is longer than this program may take. */
static void test_a_frozen_node_does_not_prolong_a_drain(pid_t node)
{
    rukun_client *client = open_client(endpoints);
    pthread_t thread;
    publish_job(client, "slow", "2");
    CHECK(pthread_create(&thread, NULL, run_hanging, client) == 0);
    CHECK(sem_wait(&started) == 0 && kill(node, SIGSTOP) == 0);
    rukun_client_drain_within(client, 10);
    CHECK(rukun_client_drain_wait(client, NULL) == RUKUN_ETIMEOUT);
    CHECK(sem_post(&released) == 0 && pthread_join(thread, NULL) == 0);
    CHECK(kill(node, SIGCONT) == 0);
    take_job(other, "slow", 0, NULL);
    rukun_client_free(client);
}

static rukun_status exceed_quota(rukun_work *work, void *context, rukun_error *err)
{
    const rukun_follow_up one = {"small/out", rukun_message_json("1"), NULL};
    const rukun_follow_up four[] = {one, one, one, one};
    (void)context;
    return rukun_work_ack(work, NULL, four, 4, err);
}

static void note_pending_ack(void *context, const rukun_work *work, const rukun_error *err)
{
    (void)context;
    if (work != NULL && strstr(err->message, "stays pending") != NULL)
        CHECK(sem_post(&started) == 0);
}

static void *run_over_quota(void *client)
{
    rukun_run_opts opts;
    rukun_run_opts_init(&opts);
    opts.on_error = note_pending_ack;
    CHECK(rukun_queue_run(client, "small/in", exceed_quota, NULL, &opts, NULL) == RUKUN_OK);
    return NULL;
}

static void test_a_drain_requeues_a_job_whose_ack_waits_for_space(void)
{
    rukun_client *client = open_client(endpoints);
    rukun_text *response = NULL;
    pthread_t thread;
    publish_job(client, "small/in", "1");
    CHECK(rukun_call(&response, other, "quota.set",
                     "{\"prefix\":\"small/\",\"objects_max\":1}", NULL) == RUKUN_OK);
    rukun_text_free(response);
    CHECK(pthread_create(&thread, NULL, run_over_quota, client) == 0);
    CHECK(sem_wait(&started) == 0);
    rukun_client_drain_within(client, 10);
    take_job(other, "small/in", 0, NULL);
    CHECK(pthread_join(thread, NULL) == 0);
    rukun_client_free(client);
}

static rukun_status note_topic(rukun_work *work, void *seen, rukun_error *err)
{
    (void)err;
    char *end = strchr(seen, '\0');
    *end = rukun_delivery_topic(work->deliveries, work->index)[0];
    if (strlen(seen) == 3) rukun_client_drain(work->client);
    return RUKUN_OK;
}

static void test_several_topics(void)
{
    static const char *const topics[] = {"urgent", "bulk", NULL};
    rukun_client *client = open_client(endpoints);
    char seen[4] = "";
    rukun_run_opts opts;
    rukun_run_opts_init(&opts);
    opts.topics = topics;
    publish_job(client, "bulk", "1");
    publish_job(client, "urgent", "2");
    publish_job(client, "urgent", "3");
    CHECK(rukun_queue_run(client, "bulk", note_topic, seen, &opts, NULL) == RUKUN_EINVAL);
    CHECK(rukun_queue_run(client, NULL, note_topic, seen, &opts, NULL) == RUKUN_OK);
    CHECK(strcmp(seen, "uub") == 0);
    rukun_client_free(client);
}

/* --- values */

static void check_text(const rukun_value *value, const char *text)
{
    size_t size = 0;
    const char *data = rukun_value_data(value, &size);
    CHECK(size == strlen(text) && strcmp(data, text) == 0);
}

static void test_values_end_in_nul(void)
{
    static const char *const keys[] = {"raw/1", "raw/2", "json"};
    const rukun_message values[] = {rukun_message_raw("one"), rukun_message_raw(""),
                                    rukun_message_json("[3]")};
    rukun_values *batch = NULL;
    rukun_near *near = NULL;
    CHECK(rukun_near_open(&near, other, "texts", NULL, NULL) == RUKUN_OK);
    for (size_t i = 0; i < 3; i++)
        CHECK(rukun_cache_put(other, "texts", keys[i], &values[i], NULL, NULL, NULL) == 0);
    CHECK(rukun_cache_get_many(&batch, other, "texts", keys, 3, NULL) == RUKUN_OK);
    for (size_t i = 0; i < 3; i++) {
        rukun_value *value = NULL;
        check_text(rukun_values_at(batch, i), values[i].data);
        while (!rukun_near_find(&value, near, keys[i])) {
            CHECK(rukun_near_get(&value, near, keys[i], NULL) == RUKUN_OK);
            check_text(value, values[i].data);
            rukun_value_free(value);
        }
        check_text(value, values[i].data);
        rukun_value_free(value);
    }
    rukun_values_free(batch);
    rukun_near_free(near);

    rukun_deliveries *jobs = NULL;
    CHECK(rukun_queue_publish(other, "texts", &values[0], NULL, NULL, NULL) == RUKUN_OK);
    CHECK(rukun_queue_consume(&jobs, other, "texts", NULL, NULL) == RUKUN_OK);
    CHECK(strcmp(rukun_delivery_data(jobs, 0, NULL), "one") == 0);
    rukun_deliveries_free(jobs);
    const rukun_message none = rukun_message_raw(NULL);
    CHECK(rukun_queue_publish(other, "texts", &none, NULL, NULL, NULL) == RUKUN_EINVAL);
}

static void test_invalidation(void)
{
    uint64_t count = 0;
    rukun_cache_statistics stats;
    rukun_cache_statistics_init(&stats);
    CHECK(rukun_cache_invalidate(other, "texts", "raw/", &count, NULL) == RUKUN_OK);
    CHECK(count == 2);
    while (stats.entries != 1) /* the Redis engine counts in the background */
        CHECK(rukun_cache_stats(other, "texts", &stats, NULL) == RUKUN_OK);
    CHECK(rukun_cache_invalidate(other, "texts", "", &count, NULL) == RUKUN_ERANGE);
    CHECK(rukun_cache_invalidate(other, "texts", NULL, &count, NULL) == 0 && count == 1);
}

static void test_batches(void)
{
    const char *const keys[] = {"a", "b"}, *const twice[] = {"a", "a"};
    const char *const tags[] = {"t", "u", NULL};
    const rukun_message values[] = {rukun_message_json("1"), rukun_message_raw("two")};
    uint64_t versions[2];
    rukun_values *found = NULL;
    rukun_put_opts opts;
    rukun_put_opts_init(&opts);
    opts.ttl_ms = 600000;
    opts.tags = tags;
    CHECK(rukun_cache_put_many(other, "many", keys, values, 2, &opts, versions, NULL) == 0);
    CHECK(rukun_cache_get_many(&found, other, "many", keys, 2, NULL) == RUKUN_OK);
    CHECK(rukun_value_version(rukun_values_at(found, 1)) == versions[1]);
    CHECK(strcmp(rukun_value_tag(rukun_values_at(found, 1), 1), "u") == 0);
    CHECK(rukun_value_tag(rukun_values_at(found, 1), 2) == NULL);
    rukun_values_free(found);
    CHECK(rukun_cache_put_many(other, "many", NULL, NULL, 0, NULL, NULL, NULL) == RUKUN_OK);
    CHECK(rukun_cache_put_many(other, "many", twice, values, 2, NULL, NULL, NULL) ==
          RUKUN_EINVAL);
    opts.if_absent = 1;
    CHECK(rukun_cache_put_many(other, "many", keys, values, 2, &opts, versions, NULL) ==
          RUKUN_EINVAL);
    CHECK(versions[0] == 0);
}

static rukun_status load(rukun_filling *filling, void *voided_key, rukun_error *err)
{
    const rukun_message cart = rukun_message_json("[]");
    if (voided_key != NULL) {
        CHECK(rukun_cache_put(other, NULL, voided_key, &cart, NULL, NULL, NULL) ==
              RUKUN_OK);
        CHECK(rukun_cache_delete(other, NULL, voided_key, 0, NULL, NULL) == RUKUN_OK);
    }
    return rukun_filling_set(filling, &cart, err);
}

static void test_the_version_of_a_filled_value(void)
{
    const rukun_message tea = rukun_message_json("[\"tea\"]");
    char voided[] = "voided";
    rukun_value *value = NULL;
    rukun_put_opts opts;
    rukun_put_opts_init(&opts);
    CHECK(rukun_cache_fill(&value, other, NULL, "cart", load, NULL, NULL, NULL) == 0);
    opts.if_version = rukun_value_version(value);
    rukun_value_free(value);
    CHECK(rukun_cache_put(other, NULL, "cart", &tea, &opts, NULL, NULL) == RUKUN_OK);
    CHECK(rukun_cache_put(other, NULL, "cart", &tea, &opts, NULL, NULL) == RUKUN_EVERSION);
    CHECK(rukun_cache_fill(&value, other, NULL, voided, load, voided, NULL, NULL) == 0);
    opts.if_version = rukun_value_version(value);
    rukun_value_free(value);
    CHECK(rukun_cache_put(other, NULL, voided, &tea, &opts, NULL, NULL) == RUKUN_EVERSION);
}

int main(int argc, char **argv)
{
    _Static_assert(RUKUN_VERSION_NUMBER >= 700, "the macros exist since 0.7.0");
    CHECK(argc == 3 && sem_init(&started, 0, 0) == 0 && sem_init(&released, 0, 0) == 0);
    CHECK(strcmp(rukun_version(), RUKUN_VERSION_STRING) == 0);
    endpoints = argv[1];
    other = open_client(endpoints);
    test_failed_settlements();
    test_a_drain_requeues_at_its_limit();
    test_a_drain_requeues_a_job_whose_ack_waits_for_space();
    test_several_topics();
    test_values_end_in_nul();
    test_invalidation();
    test_batches();
    test_the_version_of_a_filled_value();
    test_a_frozen_node_does_not_prolong_a_drain((pid_t)strtol(argv[2], NULL, 10));
    rukun_client_free(other);
    return 0;
}
