/* Loads and reloads the TLS files, warns before they expire, and reports TLS failures. */
#include "rukund/listener/listener_internal.h"

#include <errno.h>
#include <event2/event.h>
#include <stdio.h>
#include <time.h>

enum {
    RELOAD_MS = 1000, /* between checks for changed files */
    REVIEW_MS = 10,
    WARN_SECONDS = 14 * 86400,
    AGAIN_SECONDS = 86400,
};

static void set_timer(struct rk_secure *secure)
{
    long ms = secure->is_reviewing ? REVIEW_MS : RELOAD_MS;
    struct timeval time = {ms / 1000, ms % 1000 * 1000};
    (void)event_add(secure->timer, &time);
}

/* Warnings start two weeks before expiry, but not before the last fifth of the lifetime. */
static void record_expiry(struct rk_listeners *listeners)
{
    struct rk_tls_life life = rk_tls_life(listeners->secure.tls);
    int64_t span = (life.end - life.begin) / 5;
    listeners->services->metrics->tls_certificate_end = (uint64_t)life.end;
    listeners->secure.warn_at = life.end - (span < WARN_SECONDS ? span : WARN_SECONDS);
}

static void warn_of_expiry(struct rk_listeners *listeners)
{
    struct rk_tls_life life = rk_tls_life(listeners->secure.tls);
    int64_t end = life.end, now = (int64_t)time(NULL);
    if (now < listeners->secure.warn_at) return;
    listeners->secure.warn_at = now + AGAIN_SECONDS;
    rk_log_event(listeners->services->log, RK_LOG_WARN,
                 end > now ? "TLS certificate expires soon; renew it"
                           : "TLS certificate has expired; renew it",
                 RK_LOG_TEXT("certificate", life.file),
                 RK_LOG_NUMBER("hours", end > now ? (uint64_t)(end - now) / 3600 : 0));
}

/* Each new problem is logged once. */
static void report_problem(struct rk_listeners *listeners)
{
    const struct rk_services *services = listeners->services;
    struct rk_secure *secure = &listeners->secure;
    struct rk_tls_problem problem = rk_tls_problem(secure->tls);
    bool is_unusable = problem.text[0] != '\0';
    services->metrics->tls_files_unusable = is_unusable;
    if (services->host != NULL) rk_host_set_tls_unusable(services->host, is_unusable);
    if (strcmp(problem.text, secure->logged) == 0) return;
    (void)snprintf(secure->logged, sizeof(secure->logged), "%s", problem.text);
    if (is_unusable)
        rk_log_event(
            services->log, RK_LOG_ERROR,
            problem.is_in_use
                ? "the TLS files in use fail verification; replace them"
                : "cannot load the new TLS files; keeping the previous certificates",
            RK_LOG_TEXT("reason", problem.text));
}

static bool refresh(struct rk_listeners *listeners)
{
    struct rk_secure *secure = &listeners->secure;
    const char *node = secure->has_peers ? listeners->services->config->name : NULL;
    bool is_new = rk_tls_refresh(secure->tls, node);
    report_problem(listeners);
    return is_new;
}

static void on_timer(evutil_socket_t fd, short what, void *context)
{
    struct rk_listeners *listeners = context;
    struct rk_secure *secure = &listeners->secure;
    (void)fd;
    (void)what;
    if (refresh(listeners)) {
        rk_log_event(listeners->services->log, RK_LOG_INFO, "TLS certificates reloaded",
                     RK_LOG_TEXT("certificate", listeners->services->config->tls_cert));
        record_expiry(listeners);
    }
    warn_of_expiry(listeners);
    if (!secure->is_reviewing) rk_tls_rest(secure->tls);
    secure->is_reviewing = rk_tls_review(secure->tls);
    set_timer(secure);
}

bool rk_secure_open(struct rk_listeners *listeners)
{
    const struct rk_config *config = listeners->services->config;
    struct rk_secure *secure = &listeners->secure;
    enum rk_config_tls mode = rk_config_tls(config);
    char error[RK_TLS_ERROR_MAX];
    if (mode == RK_CONFIG_TLS_OFF) {
        secure->clients = secure->peers = (struct rk_gate){.allows_plaintext = true};
        return true;
    }
    const struct rk_tls_files files = {
        .paths = {[RK_TLS_CERT] = config->tls_cert,
                  [RK_TLS_KEY] = config->tls_key,
                  [RK_TLS_CA] = config->tls_ca,
                  [RK_TLS_CRL] = config->tls_crl,
                  [RK_TLS_PEER_CERT] = config->tls_peer_cert,
                  [RK_TLS_PEER_KEY] = config->tls_peer_key,
                  [RK_TLS_PEER_CA] = config->tls_peer_ca},
        .is_client_named = strcmp(config->tls_clients, "required") == 0,
    };
    secure->timer =
        event_new(listeners->services->reactor->base, -1, 0, on_timer, listeners);
    if (secure->timer == NULL || rk_tls_new(&secure->tls, &files, error) != RK_OK) {
        rk_log_event(
            listeners->services->log, RK_LOG_ERROR, "cannot set up TLS",
            RK_LOG_TEXT("reason", secure->timer != NULL ? error : "out of memory"));
        return false;
    }
    bool allows_plaintext = mode == RK_CONFIG_TLS_PREFER;
    secure->clients =
        (struct rk_gate){secure->tls, RK_TLS_TAKES_CLIENT, allows_plaintext, NULL};
    secure->peers =
        (struct rk_gate){secure->tls, RK_TLS_TAKES_PEER, allows_plaintext, NULL};
    listeners->services->streams->shaken = rk_listeners_charge;
    listeners->services->streams->context = listeners;
    secure->has_peers = config->node_count > 1;
    (void)refresh(listeners);
    record_expiry(listeners);
    warn_of_expiry(listeners);
    set_timer(secure);
    return true;
}

void rk_secure_reload(struct rk_listeners *listeners)
{
    struct rk_secure *secure = &listeners->secure;
    if (secure->tls == NULL) return;
    rk_tls_mark_changed(secure->tls);
    secure->logged[0] = '\0';
    on_timer(-1, 0, listeners);
}

void rk_secure_refused(struct rk_listeners *listeners, const char *protocol,
                       const struct rk_stream *stream, int error_number)
{
    bool is_plain = error_number == EPROTONOSUPPORT;
    const char *reason = "the client sent plaintext, but this port requires TLS";
    if (!is_plain && (error_number != EPROTO || stream->tls == NULL)) return;
    if (!is_plain) reason = rk_tls_reason(stream->tls);
    listeners->services->metrics->tls_refused++;
    uint64_t now_us = rk_clock_us();
    if (now_us < listeners->secure.quiet_until_us[is_plain]) return;
    listeners->secure.quiet_until_us[is_plain] = now_us + RK_LISTENER_QUIET_US;
    rk_log_event(listeners->services->log, RK_LOG_WARN, "connection rejected",
                 RK_LOG_TEXT("door", protocol), RK_LOG_TEXT("reason", reason));
}
