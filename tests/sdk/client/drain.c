/* drain.c - what rukun_client_drain ends and what it spares, and fills without a value.
 *
 *     client_drain ENDPOINTS */
#include <pthread.h>
#include <rukun.h>
#include <rukun/election.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#define CHECK(condition)                                                                   \
    do {                                                                                   \
        if (!(condition)) {                                                                \
            (void)fprintf(stderr, "line %d: %s\n", __LINE__, #condition);                  \
            _Exit(1);                                                                      \
        }                                                                                  \
    } while (0)

static const rukun_message one = {"1", 1, RUKUN_JSON};
static rukun_client *client, *other;

static void drain(int number)
{
    (void)number;
    /* NOLINTNEXTLINE(bugprone-signal-handler): it is async-signal-safe */
    rukun_client_drain(client);
}

static void wait_for_text(const char *operation, const char *request, const char *text,
                          int is_wanted)
{
    for (int has_text = !is_wanted; has_text != is_wanted;) {
        rukun_text *response = NULL;
        CHECK(rukun_call(&response, other, operation, request, NULL) == RUKUN_OK);
        has_text = strstr(rukun_text_data(response), text) != NULL;
        rukun_text_free(response);
    }
}

static rukun_status consume(const char *topic, uint64_t wait_ms, size_t count)
{
    rukun_consume_opts opts;
    rukun_consume_opts_init(&opts);
    opts.wait_ms = wait_ms;
    rukun_deliveries *jobs = NULL;
    rukun_status status = rukun_queue_consume(&jobs, client, topic, &opts, NULL);
    CHECK(rukun_deliveries_count(jobs) == count);
    rukun_deliveries_free(jobs);
    return status;
}

static void *consume_forever(void *context)
{
    CHECK(consume("drain/idle", RUKUN_WAIT_FOREVER, 0) == RUKUN_ECANCELLED);
    return context;
}

static void *campaign(void *context)
{
    rukun_lock *leadership = NULL;
    CHECK(rukun_election_campaign(&leadership, client, "drain", "second", NULL, NULL) ==
          RUKUN_ECANCELLED);
    return context;
}

static rukun_status handle(rukun_work *work, void *context, rukun_error *err)
{
    CHECK(!rukun_client_is_draining(work->client));
    CHECK(raise(SIGTERM) == 0 && rukun_client_is_draining(work->client));
    ++*(int *)context;
    rukun_lock *leadership = NULL;
    CHECK(rukun_election_campaign(&leadership, client, "drain/own", "", NULL, err) ==
          RUKUN_OK);
    rukun_lock_free(leadership);
    return consume("drain/own", 0, 1);
}

static void test_drain(void)
{
    static const char election[] = "{\"resource\":\"election/drain\"}";
    rukun_lock *leadership = NULL;
    CHECK(rukun_election_campaign(&leadership, other, "drain", "first", NULL, NULL) ==
          RUKUN_OK);
    const char *const topics[] = {"drain/jobs", "drain/jobs", "drain/own"};
    for (int i = 0; i < 3; i++)
        CHECK(rukun_queue_publish(other, topics[i], &one, NULL, NULL, NULL) == RUKUN_OK);
    CHECK(consume("drain/idle", 0, 0) == RUKUN_OK);
    pthread_t consumer, candidate;
    CHECK(pthread_create(&consumer, NULL, consume_forever, NULL) == 0);
    CHECK(pthread_create(&candidate, NULL, campaign, NULL) == 0);
    wait_for_text("queue.consumers", "{\"topic\":\"drain/idle\"}", "\"waiting\":1", 1);
    wait_for_text("lock.info", election, "=second", 1);

    int handled_count = 0;
    (void)signal(SIGTERM, drain);
    for (int run = 0; run < 2; run++)
        CHECK(rukun_queue_run(client, "drain/jobs", handle, &handled_count, NULL, NULL) ==
              RUKUN_OK);
    CHECK(handled_count == 1);
    CHECK(pthread_join(consumer, NULL) == 0 && pthread_join(candidate, NULL) == 0);
    wait_for_text("lock.info", election, "=second", 0);
    wait_for_text("queue.stats", "{\"topic\":\"drain/jobs\"}", "\"acked\":1", 1);
    CHECK(consume("drain/jobs", 0, 0) == RUKUN_ECANCELLED);
    (void)campaign(NULL);
    CHECK(rukun_queue_publish(client, "drain/jobs", &one, NULL, NULL, NULL) == RUKUN_OK);
    rukun_lock_free(leadership);
}

struct source {
    const rukun_message *row; /* NULL: it is deleted */
    rukun_status status;
    int error_count;
};

static rukun_status read_row(rukun_filling *filling, void *context, rukun_error *err)
{
    const struct source *source = context;
    if (source->status != RUKUN_OK || source->row == NULL) return source->status;
    return rukun_filling_set(filling, source->row, err);
}

static void count_error(void *context, const rukun_error *err)
{
    CHECK(err->code != RUKUN_OK);
    ((struct source *)context)->error_count++;
}

/* Returns whether there is a value. */
static int fill(struct source *source, rukun_status expected)
{
    rukun_fill_opts opts;
    rukun_fill_opts_init(&opts);
    opts.ttl_ms = 1;
    opts.stale_if_error_ms = 600000;
    opts.on_error = count_error;
    rukun_value *value = NULL;
    CHECK(rukun_cache_fill(&value, other, NULL, "row", read_row, source, &opts, NULL) ==
          expected);
    int has_value = strcmp(rukun_value_data(value, NULL), "1") == 0;
    rukun_value_free(value);
    return has_value;
}

static void test_a_deleted_row_covers_for_no_failure(void)
{
    struct source source = {&one, RUKUN_OK, 0};
    CHECK(fill(&source, RUKUN_OK));
    source.row = NULL;
    while (fill(&source, RUKUN_OK))
        continue;
    source.status = RUKUN_EIO;
    CHECK(!fill(&source, RUKUN_EIO) && source.error_count == 0);
    rukun_client_close(other);
    source = (struct source){&one, RUKUN_OK, 0};
    CHECK(fill(&source, RUKUN_OK) && source.error_count == 1);
}

int main(int argc, char **argv)
{
    CHECK(argc == 2);
    rukun_options opts;
    rukun_options_init(&opts);
    opts.endpoints = argv[1];
    CHECK(rukun_client_open(&client, &opts, NULL) == RUKUN_OK);
    CHECK(rukun_client_open(&other, &opts, NULL) == RUKUN_OK);
    test_drain();
    test_a_deleted_row_covers_for_no_failure();
    rukun_client_free(client);
    rukun_client_free(other);
    return 0;
}
