/* slot.c - the C worker of tests/bench/commits. The argument is its number of threads. */
#include <pthread.h>
#include <rukun.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { TOPICS_MAX = 8 };

static const char *topics[TOPICS_MAX + 1];
static struct timespec handler_time;

static rukun_status handle(rukun_work *work, void *context, rukun_error *err)
{
    (void)work;
    (void)context;
    (void)err;
    if (handler_time.tv_nsec != 0) (void)nanosleep(&handler_time, NULL);
    (void)puts("mark");
    (void)fflush(stdout);
    return RUKUN_OK;
}

static void *work(void *client)
{
    rukun_error err;
    rukun_error_init(&err);
    rukun_run_opts opts;
    rukun_run_opts_init(&opts);
    opts.topics = topics[1] != NULL ? topics : NULL;
    const char *order = getenv("ORDER");
    if (order != NULL && strcmp(order, "round_robin") == 0)
        opts.order = RUKUN_ORDER_ROUND_ROBIN;
    const char *topic = opts.topics == NULL ? topics[0] : NULL;
    if (rukun_queue_run(client, topic, handle, NULL, &opts, &err) != RUKUN_OK)
        (void)fprintf(stderr, "%s\n", err.message);
    _Exit(1);
}

int main(int argc, char **argv)
{
    char *names = getenv("TOPICS"), *handler_ms = getenv("HANDLER_MS"), *rest = NULL;
    if (argc != 2 || names == NULL || handler_ms == NULL) return 2;
    for (int i = 0; i < TOPICS_MAX; i++)
        topics[i] = strtok_r(i == 0 ? names : NULL, ",", &rest);
    handler_time.tv_nsec = strtol(handler_ms, NULL, 10) * 1000000;
    rukun_client *client = NULL;
    if (rukun_client_open(&client, NULL, NULL) != RUKUN_OK) return 1;
    for (long count = strtol(argv[1], NULL, 10); count > 1; count--) {
        pthread_t thread;
        if (pthread_create(&thread, NULL, work, client) != 0) return 1;
    }
    (void)work(client);
    return 0;
}
