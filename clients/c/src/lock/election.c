/* election.c - the leader is who holds a lock, and its value is a part of its owner's name:
 * so the two change together, and one question gives both. */
#include "lock/locks.h"
#include "shared/options.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

enum { VALUE_MAX = 400, LOOK_MS = 200, SLICE_MS = 50 };

#define PREFIX RK_ELECTION_PREFIX

static enum rk_status name_fill(char out[RK_NAME_MAX + 1], rukun_client *client,
                                const char *election, rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return status;
    if (election == NULL) return rk_error_set(err, RK_EINVAL, "election is NULL");
    int size = snprintf(out, RK_NAME_MAX + 1, PREFIX "%s", election);
    if (size > RK_NAME_MAX || election[0] == '\0')
        return rk_error_set(err, RK_ERANGE,
                            "election: the name must be 1 to %zu bytes long",
                            RK_NAME_MAX - strlen(PREFIX));
    return RK_OK;
}

enum rk_status rk_candidate_init(struct rk_candidate *out, rukun_client *client,
                                 const char *election, const char *value,
                                 const rukun_lock_opts *opts, rukun_error *err)
{
    enum rk_status status = name_fill(out->resource, client, election, err);
    if (status != RK_OK) return status;
    if (value == NULL) value = "";
    if (strlen(value) > VALUE_MAX)
        return rk_error_set(err, RK_ERANGE, "value: longer than %d bytes", VALUE_MAX);
    rukun_lock_opts *own = &out->opts;
    rukun_lock_opts_init(own);
    status = RK_OPTIONS_TAKE(own, opts, "opts", err);
    if (status != RK_OK) return status;
    if (own->mode != RUKUN_EXCLUSIVE || own->lease_ms != 0 || own->owner != NULL ||
        own->limit != 0 || own->reentrant)
        return rk_error_set(err, RK_EINVAL,
                            "an election does not accept the options mode, "
                            "lease, owner, limit and reentrant");
    pthread_mutex_lock(&client->lock);
    uint64_t number = ++client->locks->owner_count;
    pthread_mutex_unlock(&client->lock);
    (void)snprintf(out->owner, sizeof(out->owner), "%s.%llu=%s", client->id,
                   (unsigned long long)number, value);
    own->owner = out->owner;
    return RK_OK;
}

rukun_status rukun_election_campaign(rukun_lock **out, rukun_client *client,
                                     const char *election, const char *value,
                                     const rukun_lock_opts *opts, rukun_error *err)
{
    if (out == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "out is NULL");
    *out = NULL;
    struct rk_candidate candidate;
    enum rk_status status =
        rk_candidate_init(&candidate, client, election, value, opts, err);
    if (status != RK_OK) return (rukun_status)status;
    return rukun_lock_acquire(out, client, candidate.resource, &candidate.opts, err);
}

struct rk_slice rk_election_value(struct rk_slice owner)
{
    const uint8_t *sign = owner.size != 0 ? memchr(owner.data, '=', owner.size) : NULL;
    if (sign == NULL) return RK_SLICE_EMPTY;
    return rk_slice_of(sign + 1, owner.size - (size_t)(sign + 1 - owner.data));
}

enum rk_status rk_election_info_call(struct rk_call **out, rukun_client *client,
                                     const char *resource, rukun_error *err)
{
    struct rk_request request;
    memset(&request, 0, sizeof(request));
    request.op = RK_OP_LOCK_INFO;
    request.resource = rk_slice_of_string(resource);
    RK_SET(&request, RESOURCE);
    request.consistency = RK_CONSISTENCY_LINEARIZABLE;
    request.forward = true;
    return rk_call_new(out, client, &request, 0, err);
}

static enum rk_status leader_of(rukun_client *client, const char *name, char *leader,
                                uint64_t *fence, rukun_error *err)
{
    struct rk_arena arena;
    struct rk_reply reply;
    struct rk_call *call = NULL;
    rk_arena_init(&arena);
    *fence = 0;
    if (leader != NULL) leader[0] = '\0';
    enum rk_status status = rk_election_info_call(&call, client, name, err);
    if (status == RK_OK) status = rk_call_wait(call, &arena, &reply, err);
    if (status != RK_OK) call = NULL;
    if (status == RK_OK && reply.holder_count == 0)
        status = rk_error_set(err, RK_ENOENT, "election %.128s has no leader",
                              name + strlen(PREFIX));
    if (status == RK_OK) {
        *fence = reply.holders[0].fence;
        struct rk_slice value = rk_election_value(reply.holders[0].owner);
        if (leader != NULL && value.size < RUKUN_LEADER_SIZE)
            (void)snprintf(leader, RUKUN_LEADER_SIZE, "%.*s", (int)value.size,
                           (const char *)value.data);
    }
    rk_call_free(call);
    rk_arena_fini(&arena);
    return status;
}

rukun_status rukun_election_leader(rukun_client *client, const char *election, char *leader,
                                   uint64_t *fence, rukun_error *err)
{
    char name[RK_NAME_MAX + 1];
    uint64_t own;
    enum rk_status status = name_fill(name, client, election, err);
    if (status == RK_OK) status = leader_of(client, name, leader, &own, err);
    if (fence != NULL) *fence = status == RK_OK ? own : 0;
    return (rukun_status)status;
}

/* False: the caller was interrupted, or the client closed. */
static bool pause_for(struct rukun_client *client, uint64_t ms, uint64_t interrupts)
{
    uint64_t until = rk_now_ms() + ms;
    bool is_wanted = true;
    while (is_wanted && rk_now_ms() < until) {
        const struct timespec slice = {0, SLICE_MS * 1000000L};
        (void)nanosleep(&slice, NULL);
        pthread_mutex_lock(&client->lock);
        is_wanted = client->interrupts == interrupts && !client->is_closing;
        pthread_mutex_unlock(&client->lock);
        if (is_wanted && client->interrupted != NULL)
            is_wanted = client->interrupted(client->context) == 0;
    }
    return is_wanted;
}

static rukun_status observe(rukun_client *client, const char *election, uint64_t after,
                            uint64_t wait_ms, bool has_vacancies, char *leader,
                            uint64_t *fence, rukun_error *err)
{
    char name[RK_NAME_MAX + 1];
    enum rk_status status = name_fill(name, client, election, err);
    if (status != RK_OK) return (rukun_status)status;
    uint64_t started_ms = rk_now_ms(), own = 0;
    pthread_mutex_lock(&client->lock);
    uint64_t interrupts = client->interrupts;
    pthread_mutex_unlock(&client->lock);
    for (;;) {
        status = leader_of(client, name, leader, &own, err);
        if (fence != NULL) *fence = own;
        bool is_outage = rk_status_is_outage(status) ||
                         (status == RK_EAUTH && rk_token_may_be_late(client));
        if (status != RK_OK && status != RK_ENOENT && !is_outage)
            return (rukun_status)status;
        bool is_result = status == RK_OK || (status == RK_ENOENT && has_vacancies);
        if (is_result && own != after) return RUKUN_OK;
        uint64_t waited_ms = rk_now_ms() - started_ms;
        bool is_over = wait_ms != RUKUN_WAIT_FOREVER && waited_ms >= wait_ms;
        if (is_over && is_outage) return (rukun_status)status;
        if (is_over)
            return (rukun_status)rk_error_set(err, RK_ETIMEOUT,
                                              "the leader did not change within %llu ms",
                                              (unsigned long long)wait_ms);
        uint64_t left_ms = wait_ms - waited_ms;
        if (!pause_for(client, left_ms < LOOK_MS ? left_ms : LOOK_MS, interrupts))
            return (rukun_status)rk_error_set(err, RK_ECANCELLED,
                                              "cancelled by the caller");
    }
}

rukun_status rukun_election_observe(rukun_client *client, const char *election,
                                    uint64_t after, uint64_t wait_ms, char *leader,
                                    uint64_t *fence, rukun_error *err)
{
    return observe(client, election, after, wait_ms, false, leader, fence, err);
}

rukun_status rukun_election_observe_with_vacancies(rukun_client *client,
                                                   const char *election, uint64_t after,
                                                   uint64_t wait_ms, char *leader,
                                                   uint64_t *fence, rukun_error *err)
{
    return observe(client, election, after, wait_ms, true, leader, fence, err);
}
