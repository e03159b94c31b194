/* worker.c - the C worker of `./dev bench workers`. See worker_apps.py. */
#include <pthread.h>
#include <rukun.h>
#include <stdio.h>
#include <stdlib.h>

enum { CONCURRENCY = 8 };

static rukun_status handle(rukun_work *work, void *context, rukun_error *err)
{
    (void)context;
    (void)err;
    if (strstr(work->message.data, "true") != NULL) {
        (void)puts("mark");
        (void)fflush(stdout);
    }
    return RUKUN_OK;
}

static void *work(void *client)
{
    rukun_error err;
    rukun_error_init(&err);
    if (rukun_queue_run(client, "jobs-0", handle, NULL, NULL, &err) != RUKUN_OK)
        (void)fprintf(stderr, "%s\n", err.message);
    _Exit(1);
}

int main(void)
{
    rukun_options opts;
    rukun_options_init(&opts);
    opts.endpoints = getenv("URL");
    rukun_client *client = NULL;
    if (rukun_client_open(&client, &opts, NULL) != RUKUN_OK) return 1;
    for (int i = 1; i < CONCURRENCY; i++) {
        pthread_t thread;
        if (pthread_create(&thread, NULL, work, client) != 0) return 1;
    }
    (void)work(client);
    return 0;
}
