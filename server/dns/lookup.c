#include "dns/lookup.h"

#include "base/assert.h"
#include "base/containers/list.h"

#include <errno.h>
#include <event2/event.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

enum {
    LOOKUPS_MAX = 256,  /* cancelled ones pile up while no name server responds */
    RESULT_KEEP_S = 60, /* of a cancelled lookup; a caller may try other hosts meanwhile */
};
static atomic_int lookup_count;
static _Thread_local struct rk_list cancelled; /* all zero until its first use */

/* Either thread may free it, so it is not in the loop's memory account. */
struct rk_dns_lookup {
    atomic_int references; /* of the loop and of the thread */
    int fd;                /* becomes readable when the result is there */
    struct rk_list link;   /* in `cancelled` */
    struct event *event;
    rk_dns_done *done;
    void *context;
    struct addrinfo *found;
    int system_error;          /* for EAI_SYSTEM */
    int error;                 /* of getaddrinfo */
    _Atomic time_t finished_s; /* 0: it runs; storing it publishes the three above */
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

static time_t now_s(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return now.tv_sec + 1; /* never 0 */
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
    lookup->error = resolve(&lookup->found, lookup->host, lookup->port, 0);
    lookup->system_error = errno;
    lookup->finished_s = now_s();
    (void)eventfd_write(lookup->fd, 1);
    release(lookup);
    return NULL;
}

static void on_finished(evutil_socket_t fd, short what, void *context)
{
    struct rk_dns_lookup *lookup = context;
    (void)fd;
    (void)what;
    RK_ASSERT(lookup->finished_s != 0);
    if (lookup->error == 0)
        lookup->done(lookup->context, lookup->found, NULL);
    else if (lookup->error == EAI_SYSTEM)
        lookup->done(lookup->context, NULL, strerror(lookup->system_error));
    else
        lookup->done(lookup->context, NULL, gai_strerror(lookup->error));
    event_free(lookup->event);
    release(lookup);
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

/* Returns NULL and sets errno if it cannot start. */
static struct rk_dns_lookup *lookup_new(const char *host, uint16_t port)
{
    size_t size = strlen(host) + 1;
    struct rk_dns_lookup *lookup = malloc(sizeof(*lookup) + size);
    if (lookup == NULL) return NULL;
    *lookup = (struct rk_dns_lookup){
        .references = 1, .fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), .port = port};
    int error = lookup->fd < 0 ? errno : 0;
    memcpy(lookup->host, host, size);
    if (++lookup_count > LOOKUPS_MAX) error = EAGAIN;
    if (error == 0) error = start_thread(lookup);
    if (error == 0) return lookup;
    release(lookup);
    errno = error;
    return NULL;
}

/* Takes a cancelled lookup of this address, if there is one, and frees outdated results. */
static struct rk_dns_lookup *resume(const char *host, uint16_t port)
{
    if (cancelled.next == NULL) rk_list_init(&cancelled);
    rk_list_each_safe (link, &cancelled) {
        struct rk_dns_lookup *lookup = RK_CONTAINER(link, struct rk_dns_lookup, link);
        time_t finished_s = lookup->finished_s;
        if (finished_s != 0 && now_s() - finished_s > RESULT_KEEP_S) {
            rk_list_remove(link);
            release(lookup);
        } else if (lookup->port == port && strcmp(lookup->host, host) == 0) {
            rk_list_remove(link);
            return lookup;
        }
    }
    return NULL;
}

struct rk_dns_lookup *rk_dns_start(struct event_base *base, const char *host, uint16_t port,
                                   rk_dns_done *done, void *context)
{
    struct rk_dns_lookup *lookup = resume(host, port);
    if (lookup == NULL) lookup = lookup_new(host, port);
    if (lookup == NULL) return NULL;
    lookup->done = done;
    lookup->context = context;
    lookup->event = event_new(base, lookup->fd, EV_READ, on_finished, lookup);
    if (lookup->event != NULL && event_add(lookup->event, NULL) == 0) return lookup;
    rk_dns_cancel(lookup);
    errno = ENOMEM;
    return NULL;
}

void rk_dns_cancel(struct rk_dns_lookup *lookup)
{
    if (lookup == NULL) return;
    if (lookup->event != NULL) event_free(lookup->event);
    rk_list_push_back(&cancelled, &lookup->link);
}
