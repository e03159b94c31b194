/* learn.c - endpoints that speak HTTP: asked for /cluster, which names the RPC ports, until
 * the cluster is known. */
#include "internal.h"

#include <event2/buffer.h>
#include <event2/http.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "fetch.h"

#define ANSWER_MS       2000
#define ANSWER_HASTY_MS 500 /* while the name has further addresses */
#define PAUSE_MS        250
#define BODY_MAX        (4 << 20)

struct rk_learner {
    struct rukun_client *client;
    char address[RK_ADDRESS_SIZE];
    struct rk_lookup *lookup;
    struct addrinfo *found; /* owned */
    struct addrinfo *next;
    struct evhttp_connection *connection; /* freed at the next tick, not in its callback */
    struct rk_fetch *fetch;               /* with TLS, likewise */
    bool is_asking;
    bool has_failed; /* at all addresses, once at least */
    uint64_t retry_ms;
    struct rk_mismatch mismatch;
};

bool rk_learn_add(struct rukun_client *client, const char *address)
{
    for (uint32_t i = 0; i < client->learner_count; i++)
        if (strcmp(client->learners[i]->address, address) == 0) return true;
    if (client->learner_count == RK_ENDPOINTS_MAX) return false;
    struct rk_learner *learner = rk_calloc(1, sizeof(*learner));
    if (learner == NULL) return false;
    learner->client = client;
    (void)snprintf(learner->address, sizeof(learner->address), "%s", address);
    client->learners[client->learner_count++] = learner;
    return true;
}

const char *rk_learn_address(const struct rk_learner *learner)
{
    return learner->address;
}

bool rk_learn_is_mismatch(const struct rk_learner *learner)
{
    return learner->mismatch.is_confirmed;
}

static void note(struct rk_learner *learner, const char *why)
{
    struct rukun_client *client = learner->client;
    pthread_mutex_lock(&client->lock);
    if (!rk_open_cause_is_kept(client))
        (void)snprintf(client->open_text, sizeof(client->open_text), "%s://%.80s: %.150s",
                       client->trust != NULL ? "https" : "http", learner->address, why);
    pthread_mutex_unlock(&client->lock);
}

/* Retrying does not help with a missing or invalid token, so opening the client fails. */
static void fail_login(struct rk_learner *learner, const char *why)
{
    struct rukun_client *client = learner->client;
    pthread_mutex_lock(&client->lock);
    (void)snprintf(client->open_text, sizeof(client->open_text), "%.70s: %.180s",
                   learner->address, why);
    client->open_status = RK_EAUTH;
    pthread_cond_broadcast(&client->changed);
    pthread_mutex_unlock(&client->lock);
}

/* code 0: none came, and why says more. */
static void take_answer(struct rk_learner *learner, int code, struct rk_slice text,
                        const char *why)
{
    struct rukun_client *client = learner->client;
    learner->is_asking = false;
    if (code != 200) {
        char status[200];
        json_t *problem = json_loadb((const char *)text.data, text.size, 0, NULL);
        const char *detail = json_string_value(json_object_get(problem, "detail"));
        (void)snprintf(status, sizeof(status), "GET /cluster returned %d%s%.150s", code,
                       detail != NULL ? ": " : "", detail != NULL ? detail : "");
        bool needs_tls = client->trust == NULL && code == 400 && detail != NULL &&
                         strstr(detail, "TLS") != NULL;
        if (code == 401)
            fail_login(learner, detail != NULL ? detail : status);
        else if (needs_tls || (code == 0 && rk_fetch_is_mismatch(learner->fetch)))
            rk_mismatch_report(&learner->mismatch, client, learner->found, learner->address,
                               needs_tls ? RK_MISMATCH_TLS_REQUIRED : why);
        else
            note(learner, code != 0 ? status : why);
        json_decref(problem);
        return;
    }
    if (rk_topology_take(client, text) == RK_OK)
        rk_route_want_refresh(client, rk_now_ms());
    else
        note(learner, "GET /cluster did not return a Rukun cluster document");
}

static void on_answer(struct evhttp_request *request, void *context)
{
    struct evbuffer *body =
        request != NULL ? evhttp_request_get_input_buffer(request) : NULL;
    struct rk_slice text = RK_SLICE_EMPTY;
    if (body != NULL)
        text = rk_slice_of(evbuffer_pullup(body, -1), evbuffer_get_length(body));
    take_answer(context, request != NULL ? evhttp_request_get_response_code(request) : 0,
                text, "no response");
}

/* Someone is there who speaks no HTTP, perhaps the node's other protocol. */
static void on_error(enum evhttp_request_error error, void *context)
{
    struct rk_learner *learner = context;
    struct rk_link *link = rk_link_of(learner->client, learner->address);
    (void)error;
    if (link != NULL) link->is_known = true;
}

static void on_fetched(void *context, int status, struct rk_slice body, const char *why)
{
    struct rk_learner *learner = context;
    if (status == 0) on_error(EVREQ_HTTP_INVALID_HEADER, learner);
    take_answer(learner, status, body, why);
}

static void ask_secure(struct rk_learner *learner, const struct addrinfo *to)
{
    learner->fetch =
        rk_fetch_new(learner->client, learner->address, to, ANSWER_MS, on_fetched, learner);
    learner->is_asking = learner->fetch != NULL;
}

static void ask(struct rk_learner *learner)
{
    const struct addrinfo *to = learner->next;
    char host[128], port[sizeof("65535")]; /* both are numeric */
    learner->next = to->ai_next;
    rk_mismatch_attempt(&learner->mismatch, to);
    if (learner->client->trust != NULL) {
        ask_secure(learner, to);
        return;
    }
    if (getnameinfo(to->ai_addr, to->ai_addrlen, host, sizeof(host), port, sizeof(port),
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0)
        return;
    learner->connection = evhttp_connection_base_new(learner->client->base, NULL, host,
                                                     (uint16_t)strtoul(port, NULL, 10));
    if (learner->connection == NULL) return;
    bool is_hasty = learner->next != NULL && !learner->has_failed;
    long limit_ms = is_hasty ? ANSWER_HASTY_MS : ANSWER_MS;
    struct timeval limit = {limit_ms / 1000, (limit_ms % 1000) * 1000};
    evhttp_connection_set_timeout_tv(learner->connection, &limit);
    evhttp_connection_set_max_body_size(learner->connection, BODY_MAX);
    struct evhttp_request *request = evhttp_request_new(on_answer, learner);
    if (request == NULL) return;
    evhttp_request_set_error_cb(request, on_error);
    evhttp_add_header(evhttp_request_get_output_headers(request), "Host", learner->address);
    char authorization[RK_FETCH_AUTHORIZATION_SIZE];
    rk_fetch_authorization(authorization, learner->client);
    if (authorization[0] != '\0')
        evhttp_add_header(evhttp_request_get_output_headers(request), "Authorization",
                          authorization);
    learner->is_asking = true; /* before the call, which may end it already */
    if (evhttp_make_request(learner->connection, request, EVHTTP_REQ_GET, "/cluster") != 0)
        learner->is_asking = false;
}

static void on_found(void *context, struct addrinfo *found, const char *why)
{
    struct rk_learner *learner = context;
    learner->lookup = NULL;
    learner->found = found;
    learner->next = found;
    if (found == NULL) note(learner, why);
}

static void hang_up(struct rk_learner *learner)
{
    if (learner->connection != NULL) evhttp_connection_free(learner->connection);
    learner->connection = NULL;
    rk_fetch_free(learner->fetch);
    learner->fetch = NULL;
    learner->is_asking = false;
}

static void reset(struct rk_learner *learner)
{
    hang_up(learner);
    rk_lookup_cancel(learner->lookup);
    learner->lookup = NULL;
    if (learner->found != NULL) freeaddrinfo(learner->found);
    learner->found = NULL;
    learner->next = NULL;
}

static void learner_tick(struct rk_learner *learner, uint64_t now)
{
    if (learner->is_asking || learner->lookup != NULL) return;
    hang_up(learner);
    if (learner->next == NULL && learner->found != NULL) {
        reset(learner);
        learner->has_failed = true;
        learner->retry_ms = now + PAUSE_MS;
    }
    if (learner->next == NULL && now >= learner->retry_ms) {
        struct rk_lookup *lookup = NULL;
        learner->retry_ms = now + PAUSE_MS;
        rk_lookup_start(&lookup, learner->client, learner->address, on_found, learner);
        if (lookup != NULL) learner->lookup = lookup;
    }
    if (learner->next != NULL) ask(learner);
}

void rk_learn_tick(struct rukun_client *client, uint64_t now)
{
    if (client->topology.group_count != 0) {
        rk_learn_stop(client);
        return;
    }
    for (uint32_t i = 0; i < client->learner_count; i++)
        learner_tick(client->learners[i], now);
}

void rk_learn_stop(struct rukun_client *client)
{
    for (uint32_t i = 0; i < client->learner_count; i++) {
        reset(client->learners[i]);
        rk_free(client->learners[i]);
    }
    client->learner_count = 0;
}
