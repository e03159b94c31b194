/* jobs.c - the C producer and worker of tests/bench/jobs, which describes the arguments. */
#include <pthread.h>
#include <rukun.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static rukun_status handle(rukun_work *work, void *context, rukun_error *err)
{
    (void)context;
    (void)err;
    if (memmem(work->message.data, work->message.size, "true", 4) != NULL) (void)puts("");
    return RUKUN_OK;
}

static void *work(void *client)
{
    rukun_error err;
    if (rukun_queue_run(client, "jobs", handle, NULL, NULL, &err) != RUKUN_OK)
        (void)fprintf(stderr, "%s\n", err.message);
    _Exit(1);
}

static int produce(rukun_client *client, const char *text)
{
    char line[32], data[256];
    while (fgets(line, sizeof(line), stdin) != NULL) {
        for (long count = strtol(line, NULL, 10), i = 1; i <= count; i++) {
            int size = snprintf(data, sizeof(data), "{\"text\":\"%.200s\",\"mark\":%s}",
                                text, i == 1 || i == count ? "true" : "false");
            const rukun_message message = {data, (size_t)size, RUKUN_JSON};
            if (rukun_queue_publish(client, "jobs", &message, NULL, NULL, NULL) != RUKUN_OK)
                return 1;
        }
        (void)puts("");
    }
    return 0;
}

int main(int argc, char **argv)
{
    rukun_client *client = NULL;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    if (argc != 3 || rukun_client_open(&client, NULL, NULL) != RUKUN_OK) return 1;
    if (strcmp(argv[1], "produce") == 0) return produce(client, argv[2]);
    for (long count = strtol(argv[2], NULL, 10); count > 1; count--) {
        pthread_t thread;
        if (pthread_create(&thread, NULL, work, client) != 0) return 1;
    }
    (void)work(client);
    return 0;
}
