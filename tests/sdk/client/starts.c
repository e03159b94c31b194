/* starts.c - the _start functions of operations with several requests, and the wait for the
 * loss of a lock. Each argument is overwritten as soon as its function has returned.
 *
 *     client_starts ENDPOINTS */
#include "check.h"

#include <poll.h>
#include <rukun/async.h>

enum { MANY = 2500 }; /* three requests */

static rukun_client *client;
static rukun_completions *queue;
static rukun_pending *started, *ended;
static rukun_error err; /* never initialized */

static char texts[4 * MANY][24];
static size_t text_count;

/* A text that is valid only until the next wait. */
static const char *lent(const char *prefix, int number)
{
    char *text = texts[text_count++];
    (void)snprintf(text, sizeof(texts[0]), number < 0 ? "%s" : "%s%d", prefix, number);
    return text;
}

static rukun_status next_result(void)
{
    struct pollfd fd = {rukun_completions_fd(queue), POLLIN, 0};
    memset(texts, '?', sizeof(texts));
    text_count = 0;
    rukun_pending_free(ended);
    while ((ended = rukun_completions_next(queue)) == NULL)
        CHECK(poll(&fd, 1, 60000) == 1);
    return rukun_pending_result(ended, &err);
}

#define START(function, ...)                                                               \
    CHECK(rukun_##function##_start(&started, __VA_ARGS__, queue, NULL, &err) == RUKUN_OK)
#define RUN(expected, function, ...)                                                       \
    do {                                                                                   \
        START(function, __VA_ARGS__);                                                      \
        CHECK(next_result() == (expected));                                                \
    } while (0)

static size_t listed_count(void)
{
    rukun_list *list = rukun_pending_list(ended);
    CHECK(list != NULL);
    size_t count = rukun_list_count(list);
    rukun_list_free(list);
    return count;
}

static rukun_deliveries *take_one(const char *topic)
{
    rukun_deliveries *jobs = NULL;
    CHECK(rukun_queue_consume(&jobs, client, topic, NULL, NULL) == RUKUN_OK);
    CHECK(rukun_deliveries_count(jobs) == 1);
    return jobs;
}

static void submit_many(const char *name)
{
    static rukun_message jobs[MANY];
    static const char *keys[MANY];
    for (int i = 0; i < MANY; i++) {
        jobs[i] = rukun_message_json(lent("", i));
        keys[i] = lent("key", i);
    }
    rukun_publish_opts each;
    rukun_publish_opts_init(&each);
    each.tenant = lent("acme", -1);
    const rukun_follow_up step = {lent("aborted", -1), rukun_message_json(lent("7", -1)),
                                  NULL};
    rukun_submit_opts opts;
    rukun_submit_opts_init(&opts);
    opts.jobs = &each;
    opts.keys = keys;
    opts.on_abort = &step;
    START(jobset_submit, client, lent("rows", -1), lent(name, -1), jobs, MANY, &opts);
    memset(jobs, 0, sizeof(jobs));
}

static void test_job_sets(void)
{
    submit_many("import");
    CHECK(next_result() == RUKUN_OK);
    CHECK(rukun_pending_jobset(ended)->created &&
          rukun_pending_jobset(ended)->total == MANY);
    submit_many("import");
    CHECK(next_result() == RUKUN_OK);
    CHECK(!rukun_pending_jobset(ended)->created &&
          rukun_pending_jobset(ended)->total == MANY);

    rukun_deliveries *jobs = take_one("rows");
    CHECK(strcmp(rukun_delivery_tenant(jobs, 0), "acme") == 0);
    RUN(RUKUN_OK, queue_return, client, rukun_delivery_id(jobs, 0));
    rukun_deliveries_free(jobs);
    jobs = take_one("rows");
    CHECK(rukun_delivery_failures(jobs, 0) == 0);
    RUN(RUKUN_OK, queue_reject, client, rukun_delivery_id(jobs, 0), lent("broken", -1));
    rukun_deliveries_free(jobs);
    RUN(RUKUN_OK, jobset_results, client, "rows", "import", "dead", NULL);
    CHECK(listed_count() == 1);
    RUN(RUKUN_OK, jobset_redrive, client, lent("rows", -1), lent("import", -1));
    CHECK(rukun_pending_number(ended) == 1);

    RUN(RUKUN_OK, jobset_wait, client, "rows", "import", 0);
    CHECK(rukun_pending_jobset(ended)->pending == MANY);
    START(jobset_wait, client, "rows", "import", RUKUN_WAIT_FOREVER);
    rukun_pending_cancel(started);
    CHECK(next_result() == RUKUN_ECANCELLED && rukun_pending_jobset(ended) == NULL);
    START(jobset_wait, client, lent("rows", -1), lent("import", -1), RUKUN_WAIT_FOREVER);
    START(jobset_cancel, client, "rows", "import", 0);
    for (int i = 0; i < 2; i++) {
        CHECK(next_result() == RUKUN_OK);
        CHECK(strcmp(rukun_pending_jobset(ended)->state, "cancelled") == 0);
    }
    take_job(client, "aborted", 0, NULL);
    submit_many("import");
    CHECK(next_result() == RUKUN_EGONE && err.code == RUKUN_EGONE);
}

static void test_tenants(void)
{
    submit_many("second");
    CHECK(next_result() == RUKUN_OK);
    const rukun_selection acme = {"rows", RUKUN_BY_TENANT, "acme"};
    rukun_deliveries *jobs = take_one("rows");
    CHECK(rukun_queue_reject(client, rukun_delivery_id(jobs, 0), NULL, NULL) == RUKUN_OK);
    rukun_deliveries_free(jobs);
    RUN(RUKUN_OK, selection_redrive, client, &acme, NULL);
    CHECK(rukun_pending_number(ended) == 1);
    RUN(RUKUN_OK, selection_peek, client, &acme, NULL);
    CHECK(listed_count() > 0);
    RUN(RUKUN_OK, tenant_counts, client, "rows", "acme");
    CHECK(listed_count() == 1);
    RUN(RUKUN_OK, queue_blocked_groups, client, "rows", NULL);
    CHECK(listed_count() == 0);

    rukun_plan_opts plan;
    rukun_plan_opts_init(&plan);
    CHECK(rukun_tenant_set_plan_start(&started, client, "rows", "bolt", &plan, queue, NULL,
                                      &err) == RUKUN_EINVAL &&
          started == NULL);
    plan.in_flight_max = 2;
    RUN(RUKUN_OK, tenant_set_plan, client, "rows", "bolt", &plan);
    RUN(RUKUN_OK, selection_pause, client, &acme, RUKUN_WAIT_FOREVER);
    RUN(RUKUN_OK, queue_controls, client, "rows", NULL);
    CHECK(listed_count() == 2);
    RUN(RUKUN_OK, tenant_remove_plan, client, "rows", "bolt");
    RUN(RUKUN_OK, selection_resume, client, &acme);
    RUN(RUKUN_OK, queue_controls, client, "rows", NULL);
    CHECK(listed_count() == 0);

    RUN(RUKUN_OK, queue_pause, client, "rows", RUKUN_WAIT_FOREVER);
    CHECK(rukun_queue_consume(&jobs, client, "rows", NULL, NULL) != RUKUN_OK ||
          rukun_deliveries_count(jobs) == 0);
    rukun_deliveries_free(jobs);
    RUN(RUKUN_OK, queue_resume, client, "rows");
    rukun_deliveries_free(take_one("rows"));
    RUN(RUKUN_OK, selection_remove, client,
        &(rukun_selection){lent("rows", -1), RUKUN_BY_TENANT, lent("acme", -1)}, NULL);
    CHECK(rukun_pending_number(ended) == MANY);
}

static uint64_t version_of(const char *key)
{
    rukun_value *value = NULL;
    CHECK(rukun_cache_get(&value, client, "pages", key, NULL) == RUKUN_OK);
    uint64_t version = value != NULL ? rukun_value_version(value) : 0;
    rukun_value_free(value);
    return version;
}

static void test_caches(void)
{
    static const char *keys[MANY];
    static rukun_message values[MANY];
    for (int i = 0; i < MANY; i++) {
        keys[i] = lent("key", i);
        values[i] = rukun_message_json(lent("", i));
    }
    const char *const tags[] = {"tag", NULL};
    rukun_put_opts opts;
    rukun_put_opts_init(&opts);
    opts.tags = tags;
    opts.ttl_ms = 600000;
    START(cache_put_many, client, "pages", keys, values, MANY, &opts);
    rukun_pending *batch = started;
    /* It waits for the last request of the batch. */
    uint64_t later = 0;
    CHECK(rukun_cache_put(client, "pages", "key2499", values, NULL, &later, NULL) ==
          RUKUN_OK);
    CHECK(next_result() == RUKUN_OK && ended == batch);
    CHECK(rukun_pending_version(ended, 1000) == version_of("key1000"));
    CHECK(rukun_pending_version(ended, MANY - 1) < later && later == version_of("key2499"));
    CHECK(rukun_pending_version(ended, MANY) == 0);
    RUN(RUKUN_OK, cache_put_many, client, "pages", NULL, NULL, 0, NULL);

    RUN(RUKUN_OK, cache_invalidate, client, "pages", "key100");
    CHECK(rukun_pending_number(ended) == 11 && version_of("key1") != 0);
    RUN(RUKUN_OK, cache_invalidate_tags, client, "pages", tags);
    CHECK(version_of("key1") == 0 && version_of("key2499") == later);
}

static void test_observers(void)
{
    RUN(RUKUN_ENOENT, election_leader, client, "boss");
    RUN(RUKUN_ETIMEOUT, election_observe, client, "boss", 0, 250);
    START(election_observe, client, "boss", 0, RUKUN_WAIT_FOREVER);
    rukun_pending_cancel(started);
    CHECK(next_result() == RUKUN_ECANCELLED && rukun_pending_leader(ended) == NULL);

    rukun_lock *leadership = NULL;
    START(election_observe, client, lent("boss", -1), 0, RUKUN_WAIT_FOREVER);
    CHECK(rukun_election_campaign(&leadership, client, "boss", "ada", NULL, NULL) ==
          RUKUN_OK);
    uint64_t fence = rukun_lock_fence(leadership);
    CHECK(next_result() == RUKUN_OK && strcmp(rukun_pending_leader(ended), "ada") == 0);
    CHECK(rukun_pending_number(ended) == (int64_t)fence);
    START(election_observe_with_vacancies, client, "boss", fence, RUKUN_WAIT_FOREVER);
    rukun_lock_free(leadership);
    CHECK(next_result() == RUKUN_OK && rukun_pending_number(ended) == 0);
}

static rukun_lock *watched_lock(const char *name, uint64_t lease_ms)
{
    rukun_lock *lock = NULL;
    rukun_lock_opts opts;
    rukun_lock_opts_init(&opts);
    opts.lease_ms = lease_ms;
    CHECK(rukun_lock_acquire(&lock, client, name, &opts, NULL) == RUKUN_OK);
    START(lock_lost, lock);
    CHECK(rukun_completions_next(queue) == NULL);
    return lock;
}

static void test_losses(void)
{
    rukun_lock *lock = watched_lock("released", 0);
    rukun_pending_cancel(started);
    CHECK(next_result() == RUKUN_ECANCELLED);
    START(lock_lost, lock);
    CHECK(rukun_lock_release(lock, NULL) == RUKUN_OK && next_result() == RUKUN_OK);
    RUN(RUKUN_OK, lock_lost, lock);
    rukun_lock_free(lock);

    rukun_lock_free(watched_lock("freed", 0));
    CHECK(next_result() == RUKUN_OK);

    lock = watched_lock("broken", 0);
    await_text(client, "lock.break", "{\"resource\":\"broken\"}", "{", 1);
    CHECK(next_result() == RUKUN_ELOST && rukun_lock_check(lock, NULL) == RUKUN_ELOST);
    RUN(RUKUN_ELOST, lock_lost, lock);
    rukun_lock_free(lock);

    /* The client's own clock ends this one. */
    lock = watched_lock("shortened", 600000);
    (void)!rukun_lock_extend(lock, 200, NULL);
    CHECK(next_result() == RUKUN_ELOST);
    rukun_lock_free(lock);
}

/* The queue is freed with one wait under way, and the client is closed with another. */
static void test_endings(void)
{
    rukun_lock *lock = watched_lock("left", 0);
    START(election_observe, client, "nobody", 0, RUKUN_WAIT_FOREVER);
    submit_many("left");
    rukun_completions_free(queue);
    CHECK(rukun_completions_new(&queue, NULL) == RUKUN_OK);
    START(lock_lost, lock);
    START(election_observe, client, "nobody", 0, RUKUN_WAIT_FOREVER);
    rukun_client_close(client);
    CHECK(next_result() == RUKUN_ECLOSED && next_result() == RUKUN_ECLOSED);
    rukun_lock_free(lock);
}

int main(int argc, char **argv)
{
    CHECK(argc == 2);
    client = open_client(argv[1]);
    CHECK(rukun_completions_new(&queue, NULL) == RUKUN_OK);
    test_job_sets();
    test_tenants();
    test_caches();
    test_observers();
    test_losses();
    test_endings();
    rukun_pending_free(ended);
    rukun_completions_free(queue);
    rukun_client_free(client);
    return 0;
}
