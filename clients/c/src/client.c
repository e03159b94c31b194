/* client.c - opens and closes a client, and reads its options. */
#include "layers.h"
#include "exit.h"
#include "call/call.h"
#include "shared/options.h"
#include "topology/discovery.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "net/cluster_id.h"
#include "net/here.h"
#include "pem/trust.h"
#include "util/unwind.h"

#define SESSION_TTL_MIN_MS 1000
#define SESSION_TTL_MAX_MS 3600000

static const char *given(const char *option, const char *variable)
{
    const char *value = option != NULL ? option : getenv(variable);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

/* A client uses TLS for all nodes or for none. The endpoints' scheme decides. Without one,
 * a CA or a client certificate enables TLS. */
static enum rk_status trust_take(struct rukun_client *client, const rukun_options *opts,
                                 const bool said[RK_TLS_NO + 1], rukun_error *err)
{
    const struct rk_trust_options trusted = {.ca = given(opts->ca, "RUKUN_CA"),
                                             .cert = given(opts->cert, "RUKUN_CERT"),
                                             .key = given(opts->key, "RUKUN_KEY")};
    char error[RK_TRUST_WHY_MAX];
    if (said[RK_TLS_YES] && said[RK_TLS_NO])
        return rk_error_set(
            err, RK_EINVAL,
            "endpoints: cannot mix TLS (tls://, https://) and plaintext (tcp://, http://)");
    bool has_files = trusted.ca != NULL || trusted.cert != NULL || trusted.key != NULL;
    if (said[RK_TLS_NO] || (!said[RK_TLS_YES] && !has_files)) return RK_OK;
    struct rk_exit_watch watch;
    rk_exit_prepare();
    if (!rk_exit_hold(&watch))
        return rk_error_set(err, RK_ECLOSED, "the process is exiting");
    enum rk_status status = rk_trust_new(&client->transport->trust, &trusted, error);
    rk_exit_release(&watch);
    if (status == RK_OK) return RK_OK;
    if (status != RK_EINVAL) return rk_error_set(err, status, "%s", error);
    return rk_error_set(err, status, "%.220s; check %s", error,
                        strncmp(error, "ca:", 3) == 0 ? "RUKUN_CA"
                                                      : "RUKUN_CERT and RUKUN_KEY");
}

static enum rk_status endpoints_take(struct rukun_client *client, const char *text,
                                     bool said[RK_TLS_NO + 1], rukun_error *err)
{
    struct rk_slice list = rk_slice_of_string(text);
    struct rk_endpoint endpoint;
    struct rk_endpoint_error error;
    enum rk_status status;
    uint32_t count = 0;
    while ((status = rk_endpoint_take(&endpoint, &list, &error)) == RK_OK) {
        if (count++ == RK_ENDPOINTS_MAX)
            return rk_error_set(err, RK_EINVAL, "endpoints: at most %d are allowed",
                                RK_ENDPOINTS_MAX);
        said[endpoint.tls] = true;
        if (!rk_discovery_add(client, &endpoint))
            return rk_error_set(err, RK_ENOMEM, "out of memory");
    }
    if (status == RK_EINVAL)
        return rk_error_set(err, RK_EINVAL, "endpoints: %s", error.text);
    if (count == 0)
        return rk_error_set(
            err, RK_EINVAL,
            "endpoints: the list is empty; set RUKUN_ENDPOINTS to host:port");
    return RK_OK;
}

/* The session name is PROGRAM.PID@HOST, in parentheses after `name` if there is one. */
static void names_set(struct rukun_client *client, const char *name)
{
    char process[sizeof(client->name)], host[65] = "";
    (void)snprintf(process, sizeof(process), "%s.%ld", rk_program_name(), (long)getpid());
    (void)snprintf(client->name, sizeof(client->name), "%s", name != NULL ? name : process);
    if (gethostname(host, sizeof(host) - 1) != 0 ||
        !rk_slice_is_utf8(rk_slice_of_string(host)))
        host[0] = '\0';
    const char *at = host[0] != '\0' ? "@" : "";
    if (name != NULL && rk_slice_is_utf8(rk_slice_of_string(process)))
        (void)snprintf(client->session_name, sizeof(client->session_name), "%s (%s%s%s)",
                       client->name, process, at, host);
    else
        (void)snprintf(client->session_name, sizeof(client->session_name), "%s%s%s",
                       client->name, at, host);
}

static enum rk_status options_take(struct rukun_client *client, const rukun_options *opts,
                                   rukun_error *err)
{
    if (opts->session_ttl_ms < SESSION_TTL_MIN_MS ||
        opts->session_ttl_ms > SESSION_TTL_MAX_MS)
        return rk_error_set(err, RK_ERANGE,
                            "session_ttl_ms: %llu is out of range (%d to %d)",
                            (unsigned long long)opts->session_ttl_ms, SESSION_TTL_MIN_MS,
                            SESSION_TTL_MAX_MS);
    if (opts->deadline_ms < 1 || opts->deadline_ms > RK_DEADLINE_MAX_MS)
        return rk_error_set(err, RK_ERANGE, "deadline_ms: %llu is out of range (1 to %d)",
                            (unsigned long long)opts->deadline_ms, RK_DEADLINE_MAX_MS);
    client->session_ttl_ms = opts->session_ttl_ms;
    client->default_deadline_ms = opts->deadline_ms;
    if (opts->values != RUKUN_JSON && opts->values != RUKUN_MSGPACK)
        return rk_error_set(err, RK_ERANGE,
                            "values: must be RUKUN_JSON or RUKUN_MSGPACK, got %d",
                            (int)opts->values);
    client->values = (enum rk_encoding)opts->values;
    client->converts_cache_values = opts->unconverted_cache_values == 0;
    client->has_stale_reads = opts->stale_reads != 0;
    client->is_forwarding = opts->reserved != 0; /* see rukun_private.h */
    client->interrupted = opts->interrupted;
    client->must_connect = opts->must_connect != 0;
    client->on_state = opts->on_state;
    client->on_call = opts->on_call;
    client->on_token_needed = opts->on_token_needed;
    client->context = opts->context;
    enum rk_status status = rk_token_init(client, opts, err);
    if (status != RK_OK) return status;
    names_set(client, opts->name);
    const char *pin = rk_cluster_pin(opts->cluster);
    if (pin == NULL) return rk_error_set(err, RK_EINVAL, RK_CLUSTER_PIN_INVALID);
    (void)snprintf(client->discovery->pin, sizeof(client->discovery->pin), "%s", pin);
    const char *endpoints = opts->endpoints;
    const char *variable = getenv("RUKUN_ENDPOINTS");
    if (endpoints == NULL) endpoints = variable;
    if (endpoints == NULL || *endpoints == '\0') {
        endpoints = rk_endpoints_here();
        client->transport->failure.has_empty_variable =
            variable != NULL && *variable == '\0';
    }
    bool said[RK_TLS_NO + 1] = {false};
    status = endpoints_take(client, endpoints, said, err);
    return status == RK_OK ? trust_take(client, opts, said, err) : status;
}

/* Until the first cluster document came or the deadline passed. */
static enum rk_status wait_for_cluster(struct rukun_client *client, rukun_error *err)
{
    uint64_t deadline_ms = rk_deadline_ms(client), until = rk_now_ms() + deadline_ms;
    if (until < deadline_ms) until = UINT64_MAX;
    enum rk_status status = RK_OK;
    pthread_mutex_lock(&client->lock);
    const char *cluster = client->health->connection.cluster;
    while (cluster[0] == '\0' && !rk_failure_is_final(&client->transport->failure, 0)) {
        uint64_t now = rk_now_ms();
        if (now >= until) break;
        uint64_t slice = until - now < 50 ? until - now : 50;
        rk_cond_wait_ms(&client->changed, &client->lock, slice);
        if (client->interrupted != NULL) {
            pthread_mutex_unlock(&client->lock);
            int is_interrupted = client->interrupted(client->context);
            pthread_mutex_lock(&client->lock);
            if (is_interrupted) {
                status = rk_error_set(err, RK_ECANCELLED, "interrupted");
                break;
            }
        }
    }
    if (status == RK_OK && cluster[0] == '\0')
        status = rk_failure_report(&client->transport->failure, deadline_ms, err);
    pthread_mutex_unlock(&client->lock);
    return status;
}

static rukun_status open_client(rukun_client **out, const rukun_options *opts,
                                rukun_error *err)
{
    if (out == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "out is NULL");
    *out = NULL;
    rukun_options own;
    rukun_options_init(&own);
    enum rk_status status = RK_OPTIONS_TAKE(&own, opts, "options", err);
    if (status != RK_OK) return (rukun_status)status;
    struct rukun_client *client = rk_client_new();
    if (client == NULL) return (rukun_status)rk_error_set(err, RK_ENOMEM, "out of memory");
    status = options_take(client, &own, err);
    if (status != RK_OK) goto fail;
    if (!rk_wakeup_init(&client->wakeup)) {
        status = rk_error_set(err, RK_ELIMIT, "cannot open a file descriptor: %s",
                              strerror(errno));
        goto fail;
    }
    if (own.on_token_needed != NULL && own.token == NULL)
        own.on_token_needed(own.context, client);
    /* With all signals blocked: they are for threads that the program knows of. */
    sigset_t all, before;
    sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int failed = pthread_create(&client->thread, NULL, rk_io_main, client);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (failed != 0) {
        status = rk_error_set(err, RK_ELIMIT, "cannot start the I/O thread: %s",
                              strerror(failed));
        goto fail;
    }
    client->has_thread = true;
    if (!own.lazy) status = wait_for_cluster(client, err);
    if (status != RK_OK) goto fail;
    *out = client;
    return RUKUN_OK;

fail:
    rukun_client_free(client);
    return (rukun_status)status;
}

rukun_status rukun_client_open(rukun_client **out, const rukun_options *opts,
                               rukun_error *err)
{
    int state = rk_cancel_disable();
    rukun_status status = open_client(out, opts, err);
    rk_cancel_restore(state);
    return status;
}

/* After a fork the I/O thread does not exist, and at exit it may have stopped. The client's
 * memory then stays until the process ends. */
static bool has_io_thread(const rukun_client *client)
{
    return client != NULL && client->process == rukun_process_id() &&
           !rk_exit_affects(client);
}

void rukun_client_close(rukun_client *client)
{
    if (!has_io_thread(client)) return;
    pthread_mutex_lock(&client->lock);
    bool is_first = !client->is_closing;
    client->is_closing = true;
    pthread_mutex_unlock(&client->lock);
    if (!is_first) return;
    int state = rk_cancel_disable();
    if (client->has_thread) {
        rk_client_wake(client);
        pthread_join(client->thread, NULL);
    }
    for (uint32_t i = 0; i < client->transport->link_count; i++)
        rk_link_free(client->transport->links[i]);
    client->transport->link_count = 0;
    rk_discovery_stop(client);
    rk_cancel_restore(state);
}

void rukun_client_free(rukun_client *client)
{
    if (!has_io_thread(client)) return;
    rukun_client_close(client);
    rk_client_release(client);
}

void rukun_client_interrupt(rukun_client *client)
{
    if (rk_client_check(client, NULL) != RK_OK) return;
    pthread_mutex_lock(&client->lock);
    client->interrupts++;
    pthread_mutex_unlock(&client->lock);
}
