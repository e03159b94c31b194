/* client.c - life of a client, its options, errors and the small public functions. */
#include "drive.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/token.h"
#include "net/here.h"
#include "options.h"
#include "pem/trust.h"

#define SESSION_TTL_MIN_MS 1000
#define SESSION_TTL_MAX_MS 3600000

const char *rukun_status_name(rukun_status status)
{
    return rk_status_info((enum rk_status)status)->wire;
}

const char *rukun_version(void)
{
    return RUKUN_VERSION_TEXT;
}

enum rk_status rk_error_set(rukun_error *err, enum rk_status status, const char *format,
                            ...)
{
    if (err == NULL || err->struct_size < sizeof(*err)) return status;
    rukun_error_init(err);
    err->code = (rukun_status)status;
    err->retryable = rk_status_info(status)->is_retryable;
    err->outcome = status == RK_EUNKNOWN ? RUKUN_OUTCOME_UNKNOWN : RUKUN_NOT_DONE;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(err->message, sizeof(err->message), format, args);
    va_end(args);
    (void)rk_token_mask(err->message, strlen(err->message));
    return status;
}

enum rk_status rk_error_of_api(rukun_error *err, const struct rk_api_error *error)
{
    (void)rk_error_set(err, error->status, "%s", error->text);
    if (err != NULL && err->struct_size >= sizeof(*err))
        (void)snprintf(err->field, sizeof(err->field), "%s", error->field);
    return error->status;
}

void rk_error_set_unknown(rukun_error *err)
{
    if (err != NULL && err->struct_size >= sizeof(*err))
        err->outcome = RUKUN_OUTCOME_UNKNOWN;
}

void rk_error_copy(rukun_error *err, const rukun_error *from)
{
    if (err != NULL && err->struct_size >= sizeof(*err)) *err = *from;
}

void rk_client_retain(struct rukun_client *client)
{
    atomic_fetch_add(&client->references, 1);
}

void rk_client_release(struct rukun_client *client)
{
    if (atomic_fetch_sub(&client->references, 1) != 1) return;
    rk_wakeup_fini(&client->wakeup);
    rk_trust_free(client->trust);
    rk_leases_fini(&client->leases);
    rk_keepalives_fini(&client->keepalives);
    pthread_mutex_destroy(&client->lock);
    pthread_cond_destroy(&client->changed);
    rk_drive_fini(&client->drive);
    rk_free(client);
}

enum rk_status rk_client_check(const struct rukun_client *client, rukun_error *err)
{
    if (client == NULL) return rk_error_set(err, RK_EINVAL, "client is NULL");
    if (client->process != rukun_process_id())
        return rk_error_set(err, RK_EFORK,
                            "client was opened in process %ld and used in process %ld; "
                            "open a new client after "
                            "fork()",
                            rk_process_pid(client->process), (long)getpid());
    return RK_OK;
}

void rk_client_wake(struct rukun_client *client)
{
    rk_wakeup_signal(&client->wakeup);
    rk_drive_want_back(client);
}

static const char *given(const char *option, const char *variable)
{
    const char *value = option != NULL ? option : getenv(variable);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

/* One client speaks TLS to all nodes or to none: asked for by an endpoint, or by naming
 * whom to trust where no endpoint says otherwise. */
static enum rk_status trust_take(struct rukun_client *client, const rukun_options *opts,
                                 const bool said[RK_TLS_NO + 1], rukun_error *err)
{
    const struct rk_trust_options trusted = {.ca = given(opts->ca, "RUKUN_CA"),
                                             .cert = given(opts->cert, "RUKUN_CERT"),
                                             .key = given(opts->key, "RUKUN_KEY"),
                                             .home = getenv("HOME")};
    char error[RK_TRUST_WHY_MAX];
    if (said[RK_TLS_YES] && said[RK_TLS_NO])
        return rk_error_set(
            err, RK_EINVAL,
            "endpoints: cannot mix TLS (tls://, https://) and plaintext (tcp://, http://)");
    if (said[RK_TLS_NO] || (!said[RK_TLS_YES] && trusted.ca == NULL)) return RK_OK;
    enum rk_status status = rk_trust_new(&client->trust, &trusted, error);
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
        struct rk_link *link = NULL;
        if (!endpoint.is_http) link = rk_link_of(client, endpoint.address);
        if (link != NULL) link->is_known = link->is_endpoint = true;
        if (link == NULL && !rk_learn_add(client, endpoint.address))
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
    client->is_forwarding = opts->forward != 0;
    client->interrupted = opts->interrupted;
    client->interrupted_context = opts->context;
    const char *typed = opts->token != NULL ? opts->token : getenv("RUKUN_TOKEN");
    struct rk_slice token = rk_token_trim(rk_slice_of_string(typed != NULL ? typed : ""));
    if (token.size >= sizeof(client->token))
        return rk_error_set(err, RK_ERANGE,
                            "token: longer than %zu bytes; check RUKUN_TOKEN",
                            sizeof(client->token) - 1);
    (void)snprintf(client->token, sizeof(client->token), "%.*s", (int)token.size,
                   (const char *)token.data);
    names_set(client, opts->name);
    const char *endpoints = opts->endpoints;
    if (endpoints == NULL) endpoints = getenv("RUKUN_ENDPOINTS");
    if (endpoints == NULL || *endpoints == '\0') endpoints = rk_endpoints_here();
    bool said[RK_TLS_NO + 1] = {false};
    enum rk_status status = endpoints_take(client, endpoints, said, err);
    return status == RK_OK ? trust_take(client, opts, said, err) : status;
}

static struct rukun_client *client_alloc(void)
{
    struct rukun_client *client = rk_calloc(1, sizeof(*client));
    if (client == NULL) return NULL;
    atomic_init(&client->references, 1);
    client->process = rukun_process_id();
    client->wakeup.fd = -1;
    client->next_seq = 1;
    client->next_rpc_id = 1;
    rk_drive_init(&client->drive);
    rk_list_init(&client->submitted);
    rk_list_init(&client->abandoned);
    rk_list_init(&client->unanswered);
    rk_list_init(&client->queued);
    rk_list_init(&client->found);
    rk_holds_init(&client->holds);
    rk_leases_init(&client->leases);
    rk_keepalives_init(&client->keepalives);
    rk_buf_init(&client->told.after);
    pthread_mutex_init(&client->lock, NULL);
    rk_cond_init(&client->changed);
    uint64_t seeds[2] = {0, 0};
    if (!rk_entropy(seeds, sizeof(seeds)))
        seeds[0] = rk_now_ms() ^ ((uint64_t)getpid() << 32);
    rk_random_init(&client->random, seeds[0]);
    (void)snprintf(client->id, sizeof(client->id), "c%016llx",
                   (unsigned long long)(seeds[1] ^ seeds[0]));
    return client;
}

/* (lock) Reports why no cluster document has arrived. */
static enum rk_status open_failure(const struct rukun_client *client, uint64_t deadline_ms,
                                   rukun_error *err)
{
    enum rk_status status =
        client->open_status == RK_OK ? RK_ECONNECT : client->open_status;
    const char *why = client->open_text[0] != '\0' ? client->open_text : "no response";
    if (status == RK_EAUTH && strstr(why, "RUKUN_TOKEN") == NULL)
        return rk_error_set(err, status, "%.220s; set RUKUN_TOKEN to a valid token", why);
    if (status == RK_EAUTH || status == RK_EPROTO || client->has_only_mismatches)
        return rk_error_set(err, status, "%s", why);
    return rk_error_set(err, status, "cannot connect within %llu ms: %s",
                        (unsigned long long)deadline_ms, why);
}

/* Until the first cluster document came or the deadline passed. */
static enum rk_status wait_for_cluster(struct rukun_client *client, rukun_error *err)
{
    uint64_t deadline_ms = rk_deadline_ms(client), until = rk_now_ms() + deadline_ms;
    if (until < deadline_ms) until = UINT64_MAX;
    enum rk_status status = RK_OK;
    pthread_mutex_lock(&client->lock);
    while (client->topology.group_count == 0 && client->open_status != RK_EAUTH &&
           client->open_status != RK_EPROTO && !client->has_only_mismatches) {
        uint64_t now = rk_now_ms();
        if (now >= until) break;
        uint64_t slice = until - now < 50 ? until - now : 50;
        rk_cond_wait_ms(&client->changed, &client->lock, slice);
        if (client->interrupted != NULL) {
            pthread_mutex_unlock(&client->lock);
            int is_interrupted = client->interrupted(client->interrupted_context);
            pthread_mutex_lock(&client->lock);
            if (is_interrupted) {
                status = rk_error_set(err, RK_ECANCELLED, "interrupted");
                break;
            }
        }
    }
    if (status == RK_OK && client->topology.group_count == 0)
        status = open_failure(client, deadline_ms, err);
    pthread_mutex_unlock(&client->lock);
    return status;
}

rukun_status rukun_client_open(rukun_client **out, const rukun_options *opts,
                               rukun_error *err)
{
    if (out == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "out is NULL");
    *out = NULL;
    rukun_options own;
    rukun_options_init(&own);
    enum rk_status status = RK_OPTIONS_TAKE(&own, opts, "options", err);
    if (status != RK_OK) return (rukun_status)status;
    struct rukun_client *client = client_alloc();
    if (client == NULL) return (rukun_status)rk_error_set(err, RK_ENOMEM, "out of memory");
    status = options_take(client, &own, err);
    if (status != RK_OK) goto fail;
    if (!rk_wakeup_init(&client->wakeup)) {
        status = rk_error_set(err, RK_ELIMIT, "cannot open a file descriptor: %s",
                              strerror(errno));
        goto fail;
    }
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
    status = wait_for_cluster(client, err);
    if (status != RK_OK) goto fail;
    *out = client;
    return RUKUN_OK;

fail:
    rukun_client_free(client);
    return (rukun_status)status;
}

void rukun_client_close(rukun_client *client)
{
    if (client == NULL || client->process != rukun_process_id()) return;
    pthread_mutex_lock(&client->lock);
    bool is_first = !client->is_closing;
    client->is_closing = true;
    pthread_mutex_unlock(&client->lock);
    if (!is_first) return;
    if (client->has_thread) {
        rk_client_wake(client);
        pthread_join(client->thread, NULL);
    }
    for (uint32_t i = 0; i < client->link_count; i++)
        rk_link_free(client->links[i]);
    client->link_count = 0;
    rk_learn_stop(client);
}

void rukun_client_free(rukun_client *client)
{
    if (client == NULL) return;
    /* After a fork the thread is not here: its memory is left to the process' end. */
    if (client->process != rukun_process_id()) return;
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
