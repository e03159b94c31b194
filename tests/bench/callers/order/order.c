/* order.c - the C program of `./dev bench order`.
 *
 *     order ENDPOINTS NAME WORK COUNT
 *
 * `group` and `key` start COUNT writes at once, and print the seconds until all have ended.
 * `publish`, `put` and `get` make COUNT blocking calls, one after the other. */
#include <poll.h>
#include <rukun.h>
#include <rukun/async.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static rukun_error err;

static void check(rukun_status status)
{
    if (status == RUKUN_OK) return;
    (void)fprintf(stderr, "%s\n", err.message);
    exit(1);
}

static double now_seconds(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void run(rukun_client *client, const char *name, const char *work, long count)
{
    const rukun_message data = rukun_message_json("{\"device\":7,\"celsius\":21.5}");
    rukun_completions *queue = NULL;
    rukun_publish_opts opts;
    rukun_publish_opts_init(&opts);
    opts.group = "device-7";
    check(rukun_completions_new(&queue, &err));
    long open = 0;
    for (long i = 0; i < count; i++) {
        rukun_value *value = NULL;
        if (strcmp(work, "group") == 0 && ++open)
            check(rukun_queue_publish_start(NULL, client, name, &data, &opts, queue, NULL,
                                            &err));
        else if (strcmp(work, "key") == 0 && ++open)
            check(rukun_cache_put_start(NULL, client, name, "k", &data, NULL, queue, NULL,
                                        &err));
        else if (strcmp(work, "publish") == 0)
            check(rukun_queue_publish(client, name, &data, &opts, NULL, &err));
        else if (strcmp(work, "put") == 0)
            check(rukun_cache_put(client, name, "k", &data, NULL, NULL, &err));
        else
            check(rukun_cache_get(&value, client, name, "k", &err));
        rukun_value_free(value);
    }
    struct pollfd fd = {rukun_completions_fd(queue), POLLIN, 0};
    while (open > 0 && poll(&fd, 1, -1) > 0) {
        for (rukun_pending *ended; (ended = rukun_completions_next(queue)) != NULL;
             open--) {
            check(rukun_pending_result(ended, &err));
            rukun_pending_free(ended);
        }
    }
    rukun_completions_free(queue);
}

int main(int argc, char **argv)
{
    if (argc != 5) return 2;
    rukun_error_init(&err); /* the last release needs it */
    rukun_client *client = NULL;
    rukun_options opts;
    rukun_options_init(&opts);
    opts.endpoints = argv[1];
    opts.deadline_ms = 120000;
    check(rukun_client_open(&client, &opts, &err));
    run(client, argv[2], argv[3], 1);
    double began = now_seconds();
    run(client, argv[2], argv[3], strtol(argv[4], NULL, 10));
    printf("%f\n", now_seconds() - began);
    rukun_client_free(client);
    return 0;
}
