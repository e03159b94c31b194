#include "mismatch.h"

#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "internal.h"

/* More than one, because a load balancer may pick another node for the next attempt. */
enum { ATTEMPTS_MIN = 3 };

/* "localhost" also resolves to ::1, where a node usually does not listen. */
static bool is_ipv6_loopback(const struct addrinfo *address)
{
    struct sockaddr_in6 ipv6;
    if (address->ai_family != AF_INET6) return false;
    memcpy(&ipv6, address->ai_addr, sizeof(ipv6));
    return IN6_IS_ADDR_LOOPBACK(&ipv6.sin6_addr);
}

void rk_mismatch_attempt(struct rk_mismatch *mismatch, const struct addrinfo *to)
{
    if (mismatch->is_in_progress) *mismatch = (struct rk_mismatch){0};
    mismatch->is_in_progress = !is_ipv6_loopback(to);
}

/* An endpoint may be tried over both RPC and HTTP. A mismatch in either one counts. */
static bool is_confirmed(const struct rukun_client *client, const char *endpoint)
{
    for (uint32_t i = 0; i < client->link_count; i++) {
        const struct rk_link *link = client->links[i];
        if (link->mismatch.is_confirmed && strcmp(link->address, endpoint) == 0)
            return true;
    }
    for (uint32_t i = 0; i < client->learner_count; i++) {
        const char *address = rk_learn_address(client->learners[i]);
        if (rk_learn_is_mismatch(client->learners[i]) && strcmp(address, endpoint) == 0)
            return true;
    }
    return false;
}

static bool are_all_confirmed(const struct rukun_client *client)
{
    for (uint32_t i = 0; i < client->link_count; i++)
        if (!is_confirmed(client, client->links[i]->address)) return false;
    for (uint32_t i = 0; i < client->learner_count; i++)
        if (!is_confirmed(client, rk_learn_address(client->learners[i]))) return false;
    return true;
}

void rk_mismatch_report(struct rk_mismatch *mismatch, struct rukun_client *client,
                        const struct addrinfo *found, const char *endpoint, const char *why)
{
    if (client->topology.group_count != 0) return;
    uint32_t address_count = 0;
    for (; found != NULL; found = found->ai_next)
        address_count++;
    mismatch->is_in_progress = false;
    mismatch->count++;
    mismatch->is_confirmed =
        mismatch->count >= ATTEMPTS_MIN && mismatch->count >= address_count;
    pthread_mutex_lock(&client->lock);
    if (client->open_status != RK_EAUTH) {
        (void)snprintf(client->open_text, sizeof(client->open_text), "%.70s: %.180s",
                       endpoint, why);
        client->has_mismatch = true;
        client->has_only_mismatches = are_all_confirmed(client);
        pthread_cond_broadcast(&client->changed);
    }
    pthread_mutex_unlock(&client->lock);
}

bool rk_open_cause_is_kept(const struct rukun_client *client)
{
    return client->topology.group_count == 0 &&
           (client->open_status == RK_EAUTH || client->has_mismatch);
}
