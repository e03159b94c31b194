#include "transport/link.h"

#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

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

void rk_mismatch_report(struct rk_mismatch *mismatch, struct rukun_client *client,
                        const struct addrinfo *found, const char *endpoint, const char *why)
{
    struct rk_failure *failure = &client->transport->failure;
    if (failure->has_cluster) return;
    uint32_t address_count = 0;
    for (; found != NULL; found = found->ai_next)
        address_count++;
    mismatch->is_in_progress = false;
    mismatch->count++;
    mismatch->is_confirmed =
        mismatch->count >= ATTEMPTS_MIN && mismatch->count >= address_count;
    if (failure->status == RK_EAUTH) return;
    pthread_mutex_lock(&client->lock);
    (void)snprintf(failure->text, sizeof(failure->text), "%.70s: %.180s", endpoint, why);
    failure->has_mismatch = true;
    pthread_mutex_unlock(&client->lock);
    client->transport->events->mismatched(client);
}
