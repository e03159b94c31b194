/* awaited.c - the jobs and job sets that the client's threads are waiting for. */
#include "jobs/jobs.h"

#include <string.h>

void rk_await_begin(struct rk_awaited *awaited, rukun_client *client)
{
    awaited->client = client;
    pthread_mutex_lock(&client->lock);
    rk_list_push_back(&client->awaited, &awaited->link);
    pthread_mutex_unlock(&client->lock);
}

void rk_await_end(void *context)
{
    struct rk_awaited *awaited = context;
    struct rukun_client *client = awaited->client;
    if (client == NULL) return;
    pthread_mutex_lock(&client->lock);
    rk_list_remove(&awaited->link);
    pthread_mutex_unlock(&client->lock);
}

static bool is_same(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

bool rk_is_awaited(rukun_client *client, const rukun_deliveries *deliveries, size_t index)
{
    rk_list_each (at, &client->awaited) {
        const struct rk_awaited *awaited = RK_CONTAINER(at, struct rk_awaited, link);
        if (is_same(awaited->message_id, rukun_delivery_message_id(deliveries, index)) ||
            (is_same(awaited->topic, rukun_delivery_topic(deliveries, index)) &&
             is_same(awaited->jobset, rukun_delivery_jobset(deliveries, index))))
            return true;
    }
    return false;
}
