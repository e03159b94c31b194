/* discovery.c - asks endpoints that speak HTTP for /cluster, which names the RPC ports. */
#include "topology/discovery.h"
#include "topology/health.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "net/fetch.h"

#define ANSWER_MS       2000
#define ANSWER_HASTY_MS 500 /* while the name has further addresses */
#define PAUSE_MS        250
#define TROUBLE_MS      250  /* after which the endpoints are asked again */
#define PROBE_MS        5000 /* between two looks for a larger cluster */

struct rk_learner {
    struct rukun_client *client;
    char address[RK_ADDRESS_SIZE];
    struct rk_lookup *lookup;
    struct addrinfo *found; /* owned */
    struct addrinfo *next;
    struct rk_fetch *fetch; /* freed at the next tick, not in its callback */
    bool is_asking;
    bool has_failed; /* at all addresses, once at least */
    uint64_t retry_ms;
    struct rk_mismatch mismatch;
    char token[RK_TOKEN_SIZE]; /* of the current request */
    uint64_t token_version;
};

struct rk_known_endpoint *rk_discovery_find(struct rukun_client *client,
                                            const char *address)
{
    struct rk_discovery *discovery = client->discovery;
    for (uint32_t i = 0; i < discovery->endpoint_count; i++)
        if (strcmp(discovery->endpoints[i].address, address) == 0)
            return &discovery->endpoints[i];
    return NULL;
}

static bool use_http(struct rukun_client *client, struct rk_known_endpoint *endpoint)
{
    if (endpoint->learner != NULL) return true;
    endpoint->learner = rk_calloc(1, sizeof(*endpoint->learner));
    if (endpoint->learner == NULL) return false;
    endpoint->learner->client = client;
    memcpy(endpoint->learner->address, endpoint->address, sizeof(endpoint->address));
    return true;
}

static bool use_rpc(struct rukun_client *client, const char *address)
{
    struct rk_link *link = rk_link_of(client, address);
    if (link != NULL) link->is_known = link->is_endpoint = true;
    return link != NULL;
}

bool rk_discovery_add(struct rukun_client *client, const struct rk_endpoint *endpoint)
{
    struct rk_discovery *discovery = client->discovery;
    struct rk_known_endpoint *known = rk_discovery_find(client, endpoint->address);
    if (known == NULL) known = &discovery->endpoints[discovery->endpoint_count++];
    (void)snprintf(known->address, sizeof(known->address), "%s", endpoint->address);
    return endpoint->is_http ? use_http(client, known) : use_rpc(client, known->address);
}

void rk_discovery_failed(struct rukun_client *client, const char *address, bool is_timeout)
{
    struct rk_known_endpoint *endpoint = rk_discovery_find(client, address);
    if (endpoint == NULL) return;
    endpoint->has_failed = true;
    endpoint->has_timed_out |= is_timeout;
}

/* The protocol of an endpoint is settled once a cluster has responded there. */
static bool is_protocol_open(const struct rk_known_endpoint *endpoint)
{
    return endpoint != NULL && endpoint->cluster[0] == '\0';
}

void rk_discovery_not_rpc(struct rk_link *link)
{
    struct rk_known_endpoint *endpoint = rk_discovery_find(link->client, link->address);
    if (is_protocol_open(endpoint)) (void)use_http(link->client, endpoint);
}

/* An endpoint may be tried over both RPC and HTTP. A mismatch in either one counts. */
static bool has_mismatch(const struct rukun_client *client,
                         const struct rk_known_endpoint *endpoint)
{
    for (uint32_t i = 0; i < client->transport->link_count; i++) {
        const struct rk_link *link = client->transport->links[i];
        if (link->mismatch.is_confirmed && strcmp(link->address, endpoint->address) == 0)
            return true;
    }
    return endpoint->learner != NULL && endpoint->learner->mismatch.is_confirmed;
}

void rk_discovery_mismatched(struct rukun_client *client)
{
    const struct rk_discovery *discovery = client->discovery;
    struct rk_failure *failure = &client->transport->failure;
    bool have_all = true;
    for (uint32_t i = 0; i < discovery->endpoint_count; i++)
        have_all &= has_mismatch(client, &discovery->endpoints[i]);
    pthread_mutex_lock(&client->lock);
    failure->has_only_mismatches = have_all;
    if (have_all) failure->final_ms = rk_now_ms();
    pthread_cond_broadcast(&client->changed);
    pthread_mutex_unlock(&client->lock);
}

static void note(struct rk_learner *learner, const char *why)
{
    char url[RK_ADDRESS_SIZE + 8];
    (void)snprintf(url, sizeof(url), "%s://%s",
                   learner->client->transport->trust != NULL ? "https" : "http",
                   learner->address);
    rk_failure_note(learner->client, url, why);
}

static void fail_login(struct rk_learner *learner, const char *why)
{
    if (!rk_token_renew(learner->client, learner->token_version))
        rk_failure_note_rejection(learner->client, learner->address, RK_EAUTH, why);
}

static void on_fetched(void *context, const struct rk_fetch_result *result)
{
    struct rk_learner *learner = context;
    struct rukun_client *client = learner->client;
    struct rk_slice text = result->body;
    int code = result->status;
    const char *why = client->transport->trust != NULL ? result->why : "no response";
    /* A port that does not speak HTTP may be the node's RPC port. */
    if (code == 0 && (client->transport->trust != NULL || result->was_connected) &&
        is_protocol_open(rk_discovery_find(client, learner->address)))
        (void)use_rpc(client, learner->address);
    learner->is_asking = false;
    if (result->is_timeout) rk_discovery_failed(client, learner->address, true);
    if (code != 200) {
        char status[200];
        json_t *problem = json_loadb((const char *)text.data, text.size, 0, NULL);
        const char *detail = json_string_value(json_object_get(problem, "detail"));
        (void)snprintf(status, sizeof(status), "GET /cluster returned %d%s%.150s", code,
                       detail != NULL ? ": " : "", detail != NULL ? detail : "");
        bool needs_tls = client->transport->trust == NULL && code == 400 &&
                         detail != NULL && strstr(detail, "TLS") != NULL;
        if (code == 401)
            fail_login(learner, detail != NULL ? detail : status);
        else if (needs_tls || (code == 0 && result->is_mismatch))
            rk_mismatch_report(&learner->mismatch, client, learner->found, learner->address,
                               needs_tls ? RK_MISMATCH_TLS_REQUIRED : why);
        else
            note(learner, code != 0 ? status : why);
        json_decref(problem);
        return;
    }
    const char *objection = rk_topology_take_json(client, learner->address, text);
    if (objection != NULL) note(learner, objection);
}

static void ask(struct rk_learner *learner)
{
    struct rukun_client *client = learner->client;
    const struct addrinfo *to = learner->next;
    learner->next = to->ai_next;
    rk_mismatch_attempt(&learner->mismatch, to);
    learner->token_version = rk_token_current(client, learner->token);
    bool is_hasty =
        client->transport->trust == NULL && learner->next != NULL && !learner->has_failed;
    const struct rk_fetch_options options = {.base = client->base,
                                             .trust = client->transport->trust,
                                             .token = learner->token,
                                             .address = learner->address,
                                             .timeout_ms =
                                                 is_hasty ? ANSWER_HASTY_MS : ANSWER_MS,
                                             .done = on_fetched,
                                             .context = learner};
    learner->fetch = rk_fetch_new(&options, to);
    learner->is_asking = learner->fetch != NULL;
    if (!learner->is_asking && client->transport->trust == NULL)
        note(learner, "no response");
}

static void on_found(void *context, struct addrinfo *found, const char *why)
{
    struct rk_learner *learner = context;
    learner->lookup = NULL;
    learner->found = found;
    learner->next = found;
    if (found != NULL) return;
    note(learner, why);
    rk_discovery_failed(learner->client, learner->address, false);
}

static void hang_up(struct rk_learner *learner)
{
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

static void learner_tick(struct rk_learner *learner, uint64_t now, uint64_t delay_ms)
{
    if (learner->is_asking || learner->lookup != NULL) return;
    hang_up(learner);
    if (learner->next == NULL && learner->found != NULL) {
        reset(learner);
        learner->has_failed = true;
        rk_discovery_failed(learner->client, learner->address, false);
        learner->retry_ms = now + PAUSE_MS;
    }
    if (learner->next == NULL && now >= learner->retry_ms + delay_ms) {
        struct rk_lookup *lookup = NULL;
        learner->retry_ms = now + PAUSE_MS;
        rk_lookup_start(&lookup, learner->client, learner->address, on_found, learner);
        if (lookup != NULL) learner->lookup = lookup;
    }
    if (learner->next != NULL) ask(learner);
}

void rk_discovery_tick(struct rukun_client *client, uint64_t now)
{
    const struct rk_discovery *discovery = client->discovery;
    uint64_t trouble_ms = client->health->trouble_ms;
    bool is_needed = client->topology->group_count == 0 ||
                     (trouble_ms != 0 && now >= trouble_ms + TROUBLE_MS);
    for (uint32_t i = 0; i < discovery->endpoint_count; i++) {
        struct rk_learner *learner = discovery->endpoints[i].learner;
        if (learner == NULL) continue;
        bool may_show_more =
            rk_join_is_provisional(client) &&
            strcmp(discovery->endpoints[i].cluster, client->topology->cluster) != 0;
        if (is_needed || may_show_more)
            learner_tick(learner, now, is_needed ? 0 : PROBE_MS);
        else
            reset(learner);
    }
}

void rk_discovery_stop(struct rukun_client *client)
{
    struct rk_discovery *discovery = client->discovery;
    for (uint32_t i = 0; i < discovery->endpoint_count; i++) {
        if (discovery->endpoints[i].learner != NULL) reset(discovery->endpoints[i].learner);
        rk_free(discovery->endpoints[i].learner);
    }
    discovery->endpoint_count = 0;
}
