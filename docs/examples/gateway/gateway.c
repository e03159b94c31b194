/* gateway.c - the calls of the gateway, and what follows from their results. */
#include "gateway.h"

#include <stdio.h>
#include <stdlib.h>

/* The context of a call says what it is for. */
static char acquiring, watching, publishing;

static bool check(struct gateway *gateway, rukun_status status, const rukun_error *err)
{
    if (status == RUKUN_OK) return true;
    (void)fprintf(stderr, "%s: %s\n", rukun_status_name(status), err->message);
    gateway->is_done = gateway->has_failed = true;
    return false;
}

void gateway_open(struct gateway *gateway, int count)
{
    *gateway = (struct gateway){.count = count};
    rukun_error err;
    rukun_options opts;
    rukun_options_init(&opts);
    opts.lazy = 1; /* connects in the background */
    rukun_status status = rukun_client_open(&gateway->client, &opts, &err);
    if (status == RUKUN_OK) status = rukun_completions_new(&gateway->completions, &err);
    if (status == RUKUN_OK)
        status = rukun_lock_acquire_start(NULL, gateway->client, "device-7", NULL,
                                          gateway->completions, &acquiring, &err);
    if (!check(gateway, status, &err)) exit(gateway_close(gateway));
}

void gateway_read(struct gateway *gateway)
{
    if (gateway->lock == NULL || gateway->started == gateway->count) return;
    char text[16];
    (void)snprintf(text, sizeof(text), "%d", gateway->started++);
    const rukun_message reading = rukun_message_json(text);
    rukun_error err;
    rukun_publish_opts opts;
    rukun_publish_opts_init(&opts);
    opts.group = "device-7";
    opts.fence = rukun_lock_fence(gateway->lock);
    check(gateway,
          rukun_queue_publish_start(NULL, gateway->client, "readings", &reading, &opts,
                                    gateway->completions, &publishing, &err),
          &err);
}

void gateway_complete(struct gateway *gateway)
{
    rukun_error err;
    for (rukun_pending *ended; (ended = rukun_completions_next(gateway->completions));) {
        const char *purpose = rukun_pending_context(ended);
        /* The watch ends with RUKUN_ELOST if the lock is lost. */
        bool is_ok = check(gateway, rukun_pending_result(ended, &err), &err);
        if (is_ok && purpose == &acquiring) {
            gateway->lock = rukun_pending_lock(ended);
            check(gateway,
                  rukun_lock_lost_start(NULL, gateway->lock, gateway->completions,
                                        &watching, &err),
                  &err);
        }
        if (is_ok && purpose == &publishing) gateway->stored++;
        if (gateway->stored == gateway->count) gateway->is_done = true;
        rukun_pending_free(ended);
    }
}

int gateway_close(struct gateway *gateway)
{
    printf("stored %d readings\n", gateway->stored);
    rukun_completions_free(gateway->completions);
    rukun_lock_free(gateway->lock);
    rukun_client_free(gateway->client);
    return gateway->has_failed;
}
