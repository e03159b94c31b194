/* check.h - what the C programs that test librukun share. */
#ifndef RK_TEST_CLIENT_CHECK_H
#define RK_TEST_CLIENT_CHECK_H

#include <rukun.h>
#include <stdio.h>
#include <stdlib.h>

#define CHECK(condition)                                                                   \
    do {                                                                                   \
        if (!(condition)) {                                                                \
            (void)fprintf(stderr, "line %d: %s\n", __LINE__, #condition);                  \
            _Exit(1);                                                                      \
        }                                                                                  \
    } while (0)

static inline rukun_client *open_client(const char *endpoints)
{
    rukun_client *client = NULL;
    rukun_options opts;
    rukun_options_init(&opts);
    opts.endpoints = endpoints;
    opts.deadline_ms = 60000;
    CHECK(rukun_client_open(&client, &opts, NULL) == RUKUN_OK);
    return client;
}

/* Repeats the request until its response contains the text, or no longer does. */
static inline void await_text(rukun_client *client, const char *operation,
                              const char *request, const char *text, int is_wanted)
{
    for (int has_text = !is_wanted; has_text != is_wanted;) {
        rukun_text *response = NULL;
        (void)!rukun_call(&response, client, operation, request, NULL);
        has_text = strstr(rukun_text_data(response), text) != NULL;
        rukun_text_free(response);
    }
}

/* Publishes one job to a topic that retries at once, and whose deliveries never time out.
 */
static inline void publish_job(rukun_client *client, const char *topic, const char *json)
{
    rukun_topic_opts settings;
    rukun_topic_opts_init(&settings);
    settings.visibility_ms = 3600000;
    settings.retry_ms = 1;
    CHECK(rukun_queue_configure(client, topic, &settings, NULL) == RUKUN_OK);
    rukun_message job = rukun_message_json(json);
    CHECK(rukun_queue_publish(client, topic, &job, NULL, NULL, NULL) == RUKUN_OK);
}

/* Waits for the topic's next job, and acks it after checking its failures and reason. */
static inline void take_job(rukun_client *client, const char *topic, uint32_t failures,
                            const char *reason)
{
    rukun_deliveries *jobs = NULL;
    rukun_consume_opts opts;
    rukun_consume_opts_init(&opts);
    opts.wait_ms = RUKUN_WAIT_FOREVER;
    CHECK(rukun_queue_consume(&jobs, client, topic, &opts, NULL) == RUKUN_OK);
    CHECK(rukun_delivery_failures(jobs, 0) == failures);
    const char *stored = rukun_delivery_header(jobs, 0, "rukun-reason");
    CHECK(reason == NULL ? stored == NULL : stored != NULL && strstr(stored, reason));
    CHECK(rukun_queue_ack(client, rukun_delivery_id(jobs, 0), NULL) == RUKUN_OK);
    rukun_deliveries_free(jobs);
}

/* Waits until the fill token of the key is free. */
static inline void await_fill_token(rukun_client *client, const char *key)
{
    char request[128];
    (void)snprintf(request, sizeof(request), "{\"key\":\"%s\",\"fill_ms\":100}", key);
    await_text(client, "cache.get", request, "fill_token", 1);
}
#endif
