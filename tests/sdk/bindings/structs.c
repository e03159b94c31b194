/* A program of version 0.1.0, built with its header: all its option structs end where
 * readable memory does, so a library that reads or writes more of them ends it. Arguments:
 * endpoints, a suffix for names. */
#include "../../compat/released/3c74fb4/rukun-0.1.0.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static char *border;

static void *at_border(size_t size)
{
    if (border == NULL) {
        size_t page = (size_t)sysconf(_SC_PAGESIZE);
        char *pages = mmap(NULL, 2 * page, PROT_READ | PROT_WRITE,
                           MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (pages == MAP_FAILED || mprotect(pages + page, page, PROT_NONE) != 0) abort();
        border = pages + page;
    }
    return border - size;
}

static void expect(const char *what, rukun_status status, const rukun_error *err)
{
    if (status == RUKUN_OK) return;
    printf("%s: %s: %s\n", what, rukun_status_name(status), err->message);
    exit(1);
}

int main(int count, char **words)
{
    if (count != 3) return 2;
    static rukun_error own;
    rukun_error_init(&own);
    rukun_options *options = at_border(sizeof(*options));
    rukun_options_init(options);
    options->endpoints = words[1];
    rukun_client *client = NULL;
    expect("open", rukun_client_open(&client, options, &own), &own);

    rukun_lock_opts *lock_opts = at_border(sizeof(*lock_opts));
    rukun_lock_opts_init(lock_opts);
    lock_opts->lock_delay_ms = 1;
    rukun_lock *lock = NULL;
    expect("lock", rukun_lock_acquire(&lock, client, words[2], lock_opts, &own), &own);

    rukun_publish_opts *publish_opts = at_border(sizeof(*publish_opts));
    rukun_publish_opts_init(publish_opts);
    publish_opts->priority = 9;
    rukun_message message = {"{}", 2, RUKUN_JSON};
    expect("publish",
           rukun_queue_publish(client, words[2], &message, publish_opts, NULL, &own), &own);
    expect(
        "publish many",
        rukun_queue_publish_many(client, words[2], &message, 1, publish_opts, NULL, &own),
        &own);
    rukun_consume_opts *consume_opts = at_border(sizeof(*consume_opts));
    rukun_consume_opts_init(consume_opts);
    consume_opts->visibility_ms = 30000;
    rukun_deliveries *deliveries = NULL;
    expect("consume",
           rukun_queue_consume(&deliveries, client, words[2], consume_opts, &own), &own);
    rukun_put_opts *put_opts = at_border(sizeof(*put_opts));
    rukun_put_opts_init(put_opts);
    put_opts->fence = rukun_lock_fence(lock);
    expect("put", rukun_cache_put(client, NULL, words[2], &message, put_opts, NULL, &own),
           &own);

    rukun_error *err = at_border(sizeof(*err));
    rukun_error_init(err);
    if (rukun_queue_ack(client, "nonsense", err) == RUKUN_OK) return 3;
    printf("%zu delivered, %s\n", rukun_deliveries_count(deliveries), err->message);
    rukun_deliveries_free(deliveries);
    rukun_lock_free(lock);
    rukun_client_free(client);
    return 0;
}
