#include "transport/link.h"

#include <stdio.h>
#include <string.h>

void rk_failure_note(struct rukun_client *client, const char *address, const char *why)
{
    struct rk_failure *failure = &client->transport->failure;
    if (!failure->has_cluster && (failure->status == RK_EAUTH || failure->has_mismatch))
        return;
    pthread_mutex_lock(&client->lock);
    (void)snprintf(failure->text, sizeof(failure->text), "%.80s: %.170s", address, why);
    pthread_mutex_unlock(&client->lock);
}

void rk_failure_note_rejection(struct rukun_client *client, const char *address,
                               enum rk_status status, const char *why)
{
    struct rk_failure *failure = &client->transport->failure;
    if (!failure->has_cluster && failure->status == RK_EAUTH && status != RK_EAUTH) return;
    bool is_final = status == RK_EAUTH || status == RK_EPROTO;
    pthread_mutex_lock(&client->lock);
    if (is_final || !failure->has_mismatch)
        (void)snprintf(failure->text, sizeof(failure->text), "%.70s: %.180s", address, why);
    if (is_final) failure->final_ms = rk_now_ms();
    failure->status = status;
    pthread_cond_broadcast(&client->changed);
    pthread_mutex_unlock(&client->lock);
}

bool rk_failure_is_final(const struct rk_failure *failure, uint64_t since_ms)
{
    return !failure->has_cluster && failure->final_ms != 0 && failure->final_ms >= since_ms;
}

enum rk_status rk_failure_report(const struct rk_failure *failure, uint64_t waited_ms,
                                 rukun_error *err)
{
    enum rk_status status = failure->status == RK_OK ? RK_ECONNECT : failure->status;
    const char *why = failure->text[0] != '\0' ? failure->text : "no response";
    if (status == RK_EAUTH && strstr(why, "RUKUN_TOKEN") == NULL)
        return rk_error_set(err, status, "%.220s; set RUKUN_TOKEN to a valid token", why);
    if (status == RK_EAUTH || status == RK_EPROTO || failure->has_only_mismatches)
        return rk_error_set(err, status, "%s", why);
    if (failure->has_empty_variable)
        return rk_error_set(
            err, status,
            "cannot connect within %llu ms: %.140s; RUKUN_ENDPOINTS is empty, "
            "so the client tried the default ports",
            (unsigned long long)waited_ms, why);
    return rk_error_set(err, status, "cannot connect within %llu ms: %s",
                        (unsigned long long)waited_ms, why);
}
