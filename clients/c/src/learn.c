/* learn.c - endpoints that speak HTTP: asked for /cluster, which names the RPC ports, until
 * the cluster is known, and again if it may have been replaced. */
#include "internal.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "net/fetch.h"

#define ANSWER_MS       2000
#define ANSWER_HASTY_MS 500 /* while the name has further addresses */
#define PAUSE_MS        250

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

static void on_fetched(void *context, const struct rk_fetch_result *result)
{
    struct rk_learner *learner = context;
    struct rukun_client *client = learner->client;
    struct rk_slice text = result->body;
    int code = result->status;
    const char *why = client->trust != NULL ? result->why : "no response";
    if (code == 0 && (client->trust != NULL || result->was_connected)) {
        /* The port does not speak HTTP, so it may be the node's RPC port. */
        struct rk_link *link = rk_link_of(client, learner->address);
        if (link != NULL) link->is_known = link->is_endpoint = true;
    }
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
        else if (needs_tls || (code == 0 && result->is_mismatch))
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

static void ask(struct rk_learner *learner)
{
    struct rukun_client *client = learner->client;
    const struct addrinfo *to = learner->next;
    learner->next = to->ai_next;
    rk_mismatch_attempt(&learner->mismatch, to);
    bool is_hasty = client->trust == NULL && learner->next != NULL && !learner->has_failed;
    const struct rk_fetch_options options = {.base = client->base,
                                             .trust = client->trust,
                                             .token = client->token,
                                             .address = learner->address,
                                             .timeout_ms =
                                                 is_hasty ? ANSWER_HASTY_MS : ANSWER_MS,
                                             .done = on_fetched,
                                             .context = learner};
    learner->fetch = rk_fetch_new(&options, to);
    learner->is_asking = learner->fetch != NULL;
    if (!learner->is_asking && client->trust == NULL) note(learner, "no response");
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

/* A node of another cluster may mean a restore, which only an endpoint can confirm. */
static bool is_needed(const struct rukun_client *client)
{
    if (client->topology.group_count == 0) return true;
    if (!client->has_met_other_cluster) return false;
    for (uint32_t i = 0; i < client->link_count; i++)
        if (client->links[i]->state == RK_LINK_READY) return false;
    return true;
}

void rk_learn_tick(struct rukun_client *client, uint64_t now)
{
    bool is_active = is_needed(client);
    for (uint32_t i = 0; i < client->learner_count; i++) {
        if (is_active)
            learner_tick(client->learners[i], now);
        else
            reset(client->learners[i]);
    }
}

void rk_learn_stop(struct rukun_client *client)
{
    for (uint32_t i = 0; i < client->learner_count; i++) {
        reset(client->learners[i]);
        rk_free(client->learners[i]);
    }
    client->learner_count = 0;
}
