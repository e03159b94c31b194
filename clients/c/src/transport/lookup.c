#include "transport/link.h"

#include <errno.h>
#include <signal.h>
#include <string.h>

#include "base/alloc.h"

struct rk_lookup {
    struct rk_list link;         /* in client->transport->found, once it is done (lock) */
    struct rukun_client *client; /* retained by the thread */
    char host[RK_ADDRESS_SIZE];
    char port[8];
    rk_lookup_done done; /* NULL: cancelled */
    void *context;
    struct addrinfo *found;
    int error; /* of getaddrinfo */
};

static int look_up(struct rk_lookup *lookup, int flags)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM,
                             .ai_flags = AI_NUMERICSERV | flags};
    return getaddrinfo(lookup->host, lookup->port, &hints, &lookup->found);
}

static void lookup_free(struct rk_lookup *lookup)
{
    if (lookup->found != NULL) freeaddrinfo(lookup->found);
    rk_free(lookup);
}

static void *thread_main(void *context)
{
    struct rk_lookup *lookup = context;
    struct rukun_client *client = lookup->client;
    rk_thread_name("rukun-lookup");
    lookup->error = look_up(lookup, 0);
    pthread_mutex_lock(&client->lock);
    bool is_late = client->is_closed;
    if (!is_late) rk_list_push_back(&client->transport->found, &lookup->link);
    pthread_mutex_unlock(&client->lock);
    if (is_late)
        lookup_free(lookup);
    else
        rk_client_wake(client);
    rk_client_release(client);
    return NULL;
}

/* With all signals blocked: they are for threads that the program knows of. */
static int thread_start(struct rk_lookup *lookup)
{
    pthread_attr_t attributes;
    pthread_t thread;
    sigset_t all, before;
    if (pthread_attr_init(&attributes) != 0) return ENOMEM;
    (void)pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    rk_client_retain(lookup->client);
    int error = pthread_create(&thread, &attributes, thread_main, lookup);
    if (error != 0) rk_client_release(lookup->client);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    (void)pthread_attr_destroy(&attributes);
    return error;
}

void rk_lookup_start(struct rk_lookup **out, struct rukun_client *client,
                     const char *address, rk_lookup_done done, void *context)
{
    const char *port = NULL;
    *out = NULL;
    struct rk_lookup *lookup = rk_calloc(1, sizeof(*lookup));
    if (lookup == NULL) {
        done(context, NULL, "out of memory");
        return;
    }
    lookup->client = client;
    if (!rk_address_split(address, lookup->host, &port) ||
        strlen(port) >= sizeof(lookup->port)) {
        rk_free(lookup);
        done(context, NULL, "invalid address");
        return;
    }
    memcpy(lookup->port, port, strlen(port) + 1);
    if (look_up(lookup, AI_NUMERICHOST) == 0) {
        struct addrinfo *found = lookup->found;
        rk_free(lookup);
        done(context, found, NULL);
        return;
    }
    lookup->done = done;
    lookup->context = context;
    int error = thread_start(lookup);
    if (error != 0) {
        rk_free(lookup);
        done(context, NULL, strerror(error));
        return;
    }
    *out = lookup;
}

void rk_lookup_cancel(struct rk_lookup *lookup)
{
    if (lookup != NULL) lookup->done = NULL;
}

void rk_lookup_take(struct rukun_client *client)
{
    for (;;) {
        pthread_mutex_lock(&client->lock);
        struct rk_list *link = rk_list_first(&client->transport->found);
        if (link != NULL) rk_list_remove(link);
        pthread_mutex_unlock(&client->lock);
        if (link == NULL) return;
        struct rk_lookup *lookup = RK_CONTAINER(link, struct rk_lookup, link);
        struct addrinfo *found = lookup->found;
        lookup->found = NULL;
        if (lookup->done != NULL)
            lookup->done(lookup->context, found,
                         found == NULL ? gai_strerror(lookup->error) : NULL);
        else if (found != NULL)
            freeaddrinfo(found);
        lookup_free(lookup);
    }
}
