#include "dns/lookup.h"

#include <errno.h>
#include <event2/event.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* Cancelled lookups pile up while no name server responds. */
enum { LOOKUPS_MAX = 256 };
static atomic_int lookup_count;

/* Either thread may free it, so it is not in the loop's memory account. */
struct rk_dns_lookup {
    atomic_int references; /* of the loop and of the thread */
    int fd;                /* becomes readable when the result is there */
    struct event *event;
    rk_dns_done *done;
    void *context;
    struct addrinfo *found;
    int system_error; /* for EAI_SYSTEM */
    atomic_int error; /* of getaddrinfo; storing it publishes the two above */
    uint16_t port;
    char host[];
};

static int resolve(struct addrinfo **out, const char *host, uint16_t port, int flags)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM,
                                   .ai_flags = AI_NUMERICSERV | flags};
    char service[8];
    (void)snprintf(service, sizeof(service), "%u", (unsigned)port);
    return getaddrinfo(host, service, &hints, out);
}

struct addrinfo *rk_dns_numeric(const char *host, uint16_t port)
{
    struct addrinfo *found = NULL;
    return resolve(&found, host, port, AI_NUMERICHOST) == 0 ? found : NULL;
}

static void release(struct rk_dns_lookup *lookup)
{
    if (atomic_fetch_sub(&lookup->references, 1) != 1) return;
    if (lookup->found != NULL) freeaddrinfo(lookup->found);
    if (lookup->fd >= 0) (void)close(lookup->fd);
    free(lookup);
    lookup_count--;
}

static void *run(void *context)
{
    struct rk_dns_lookup *lookup = context;
    int error = resolve(&lookup->found, lookup->host, lookup->port, 0);
    lookup->system_error = errno;
    lookup->error = error;
    (void)eventfd_write(lookup->fd, 1);
    release(lookup);
    return NULL;
}

static void on_finished(evutil_socket_t fd, short what, void *context)
{
    struct rk_dns_lookup *lookup = context;
    (void)fd;
    (void)what;
    if (lookup->error == 0)
        lookup->done(lookup->context, lookup->found, NULL);
    else if (lookup->error == EAI_SYSTEM)
        lookup->done(lookup->context, NULL, strerror(lookup->system_error));
    else
        lookup->done(lookup->context, NULL, gai_strerror(lookup->error));
    rk_dns_cancel(lookup);
}

/* Returns an error number. The thread gets no signals. */
static int start_thread(struct rk_dns_lookup *lookup)
{
    pthread_t thread;
    sigset_t all, before;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    lookup->references++;
    int error = pthread_create(&thread, NULL, run, lookup);
    if (error == 0)
        (void)pthread_detach(thread);
    else
        lookup->references--;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error;
}

static int begin(struct rk_dns_lookup *lookup, struct event_base *base)
{
    if (lookup_count > LOOKUPS_MAX) return EAGAIN;
    lookup->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (lookup->fd < 0) return errno;
    lookup->event = event_new(base, lookup->fd, EV_READ, on_finished, lookup);
    if (lookup->event == NULL || event_add(lookup->event, NULL) != 0) return ENOMEM;
    return start_thread(lookup);
}

struct rk_dns_lookup *rk_dns_start(struct event_base *base, const char *host, uint16_t port,
                                   rk_dns_done *done, void *context)
{
    size_t size = strlen(host) + 1;
    struct rk_dns_lookup *lookup = malloc(sizeof(*lookup) + size);
    if (lookup == NULL) return NULL;
    *lookup = (struct rk_dns_lookup){
        .references = 1, .fd = -1, .done = done, .context = context, .port = port};
    memcpy(lookup->host, host, size);
    lookup_count++;
    int error = begin(lookup, base);
    if (error == 0) return lookup;
    rk_dns_cancel(lookup);
    errno = error;
    return NULL;
}

void rk_dns_cancel(struct rk_dns_lookup *lookup)
{
    if (lookup == NULL) return;
    if (lookup->event != NULL) event_free(lookup->event);
    release(lookup);
}
